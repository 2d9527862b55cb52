"""What Azure's error codes mean, read from ``azure_errors.tsv``: one table for the provider, the planner and the commands.

Sources: Azure's error pages, recorded traffic, texts reported by users, and the published figures of a large production
controller (family quota 94.5 % of all failed creations, zonal allocation 2.7 %, allocation 1.2 %, SKU not available
0.8 %, over-constrained 0.4 %).
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path

from providers import errors


class AllocationFailure(StrEnum):
    """What lacks capacity after a failed creation: a zone, the region, the size or a quota."""

    ZONE_FULL = "ZoneFull"
    REGION_FULL = "RegionFull"
    OVERCONSTRAINED_ZONE = "OverconstrainedZone"
    OVERCONSTRAINED = "Overconstrained"
    NOT_AVAILABLE = "NotAvailable"
    QUOTA = "Quota"
    OTHER = "Other"


@dataclass(frozen=True, slots=True)
class AzureError:
    """One row of the table. An empty ``code`` or ``text``, or ``status`` 0, fits every answer.

    ``kind`` None: an answer of this kind is ``Rejected``, unless a later row fits. ``cause`` and ``remedy`` are
    for people, and empty where nothing has to be done.
    """

    code: str
    text: str
    status: int
    kind: type[errors.ProviderError] | None
    shortage: AllocationFailure | None
    cause: str
    remedy: str

    def has_text(self, message: str) -> bool:
        """Whether a message contains this row's text, regardless of case."""
        return self.text.lower() in message.lower()


def allocation_failure(code: str) -> AllocationFailure:
    """Classify an Azure error code; an unknown one is ``OTHER``, which is remembered only for minutes.

    Also accepts the values of ``AllocationFailure``, which are stored in tags.
    """
    return _SHORTAGES.get(code, AllocationFailure.OTHER)


def vm_was_started(code: str) -> bool:
    """Whether a VM that failed with this Azure code was started before, so that it may be running."""
    return code.startswith(_STARTED)


def is_extension_failure(code: str) -> bool:
    """Whether a VM shows this Azure code because one of its extensions has failed."""
    return code.startswith("VMExtension")


def blamed_extension(message: str) -> str | None:
    """Return the name of the extension that Azure gives as the cause of a VM's failure. Not every message has one."""
    found = re.search(r"when processing extension '([^']+)'", message)
    return found[1] if found else None


def explained_error(code: str, message: str = "") -> AzureError | None:
    """Return the first row with a cause that fits an error, None if nothing is known about it."""
    return next(
        (
            row
            for row in AZURE_ERRORS
            if row.cause and row.code in {"", code} and row.has_text(message)
        ),
        None,
    )


_COLUMNS = 7


def _read_table() -> tuple[AzureError, ...]:
    text = Path(__file__).with_suffix(".tsv").read_text(encoding="utf-8")
    lines = (line for line in text.splitlines() if not line.startswith("#"))
    return tuple(
        _row(*line.split("\t"), *[""] * (_COLUMNS - 1 - line.count("\t"))) for line in lines
    )


def _row(
    code: str, text: str, status: str, kind: str, shortage: str, cause: str, remedy: str
) -> AzureError:
    return AzureError(
        code=code,
        text=text,
        status=int(status or 0),
        kind=getattr(errors, kind) if kind else None,
        shortage=AllocationFailure(shortage) if shortage else None,
        cause=cause,
        remedy=remedy,
    )


AZURE_ERRORS = _read_table()

_SHORTAGES = {one.value: one for one in AllocationFailure} | {
    row.code: row.shortage for row in AZURE_ERRORS if row.shortage
}
_STARTED = ("OSProvisioning", "VMExtension", "VMAgent")
"""Prefixes of codes that Azure uses only after the VM was allocated to a host and started."""
