"""Turns an answer of Azure that is not a success into an error of ``providers.errors``.

Status, code and text count together, because one code can mean several things: ``OperationNotAllowed`` is a quota,
a VM that is being deleted, or a disk in use. An unknown code becomes ``Rejected``, which stops only one action,
unless its status is that of a server error.
"""

from __future__ import annotations

import re
from http import HTTPStatus
from typing import TYPE_CHECKING

from providers.azure.http.responses import fault_of
from providers.azure.http.retry_after import retry_at
from providers.azure_errors import AZURE_ERRORS
from providers.errors import NotFound, OutcomeUnknown, QuotaExceeded, Rejected, Throttled, Transient

if TYPE_CHECKING:
    from datetime import datetime

    from providers.azure.http.responses import Answer, Fault
    from providers.azure_errors import AzureError
    from providers.errors import ProviderError

_QUOTA_NAME = re.compile(r"exceeding approved (?P<name>.+?) quota", re.IGNORECASE | re.DOTALL)
_REGIONAL = "cores"
_LOW_PRIORITY = "lowPriorityCores"


def error_of(answer: Answer, *, mutation: bool, now: datetime) -> ProviderError:
    """Return the error that an answer stands for.

    ``mutation``: the request would have changed something. If Azure gave up on it, the outcome is unknown; for a
    read the error is only ``Transient``.
    """
    fault = fault_of(answer)
    row = row_for(fault)
    # Proxies have statuses of their own, such as 524, for a request that they have passed on.
    unknown = OutcomeUnknown if fault.status >= HTTPStatus.INTERNAL_SERVER_ERROR else Rejected
    kind = row.kind if row and row.kind else unknown
    code = row.code if row and row.code else fault.code
    if kind is Throttled:
        return Throttled(code, fault.message, until=retry_at(answer.headers, fault, now))
    if kind is QuotaExceeded:
        return QuotaExceeded(code, fault.message, quota=quota_name(fault.message))
    if kind is NotFound and not fault.codes:
        # Azure names an error code. Without one, a proxy or gateway did not find the path, and the resource may exist.
        return Transient(code, f"the answer does not come from Azure: {fault.message}")
    if kind is OutcomeUnknown and not mutation:
        return Transient(code, fault.message)
    return kind(code, fault.message)


def row_for(fault: Fault) -> AzureError | None:
    """Return the first row of the table that says what kind of error this is. Codes count at every level of it."""
    return next(
        (
            row
            for row in AZURE_ERRORS
            if row.kind
            and row.status in {0, fault.status}
            and (not row.code or row.code in fault.codes)
            and row.has_text(fault.text)
        ),
        None,
    )


def quota_name(message: str) -> str:
    """Name of the exceeded quota as in the usage report: ``standardDASv5Family``, ``cores``, ``lowPriorityCores``.

    Azure's older texts name no quota and mean the total of the region.
    """
    match = _QUOTA_NAME.search(message)
    if match is None:
        return _REGIONAL
    words = match["name"].removesuffix(" Cores").removesuffix(" vCPUs").strip()
    folded = "".join(words.split()).replace("-", "").lower()
    if "lowpriority" in folded or "spot" in folded:
        return _LOW_PRIORITY
    return _REGIONAL if folded.startswith("totalregional") else words
