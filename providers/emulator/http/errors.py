"""Errors as HTTP answers: the status for each of Azure's codes, and the format of the body.

Two formats are recorded. ARM itself sends compact bodies and the header ``x-ms-failure-cause: gateway``; Compute
sends indented ones without that header.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from math import ceil
from typing import TYPE_CHECKING

from providers.arm_templates.errors import TemplateError
from providers.errors import (
    Conflict,
    Forbidden,
    Locked,
    NotFound,
    NotOffered,
    OutcomeUnknown,
    ProviderError,
    QuotaExceeded,
    Throttled,
    Transient,
)

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime


class ArmError(ProviderError):
    """An error answer.

    Attributes:
        details: Further errors inside this one.
        gateway: Whether ARM itself answers, without a request to a service.
        retry_after: Delay in seconds of the region.
        implied: Whether the missing resource is created when a request refers to it.
    """

    def __init__(
        self,
        status: int,
        code: str,
        message: str,
        *,
        target: str | None = None,
        details: tuple[Mapping[str, object], ...] = (),
        gateway: bool = False,
        retry_after: float | None = None,
    ) -> None:
        super().__init__(code, message)
        self.status = status
        self.target = target
        self.details = details
        self.gateway = gateway
        self.retry_after = retry_after
        self.implied = False

    def body(self) -> dict[str, object]:
        """The JSON body."""
        error: dict[str, object] = {"code": self.code, "message": self.message}
        if self.target is not None:
            error["target"] = self.target
        if self.details:
            error["details"] = [dict(detail) for detail in self.details]
        if any(detail.get("code") == "TooManyRequests" for detail in self.details):
            error["innererror"] = {"internalErrorCode": "TooManyRequestsReceived"}
        return {"error": error}


@dataclass(frozen=True, slots=True)
class _HttpForm:
    status: int
    gateway: bool = False


# Codes whose status does not follow from the error class. Status 400 is recorded for a NIC in use.
_BY_CODE = {
    "OperationNotAllowed": _HttpForm(409),
    "PropertyChangeNotAllowed": _HttpForm(409),
    "InvalidParameter": _HttpForm(400),
    "InvalidResourceLocation": _HttpForm(409, gateway=True),
    "LocationNotAvailableForResourceType": _HttpForm(400, gateway=True),
    "ResourceTypeNotSupportAvailabilityZones": _HttpForm(400, gateway=True),
    "InternalServerError": _HttpForm(500),
    "PreconditionFailed": _HttpForm(412),
    "NicInUse": _HttpForm(400),
    "NicReservedForAnotherVm": _HttpForm(400),
}
_BY_KIND: tuple[tuple[type[ProviderError], _HttpForm], ...] = (
    (Locked, _HttpForm(409, gateway=True)),
    (NotFound, _HttpForm(404, gateway=True)),
    (Conflict, _HttpForm(409)),
    (NotOffered, _HttpForm(409)),
    (QuotaExceeded, _HttpForm(409)),
    (Forbidden, _HttpForm(403, gateway=True)),
    (Transient, _HttpForm(503)),
    (OutcomeUnknown, _HttpForm(504, gateway=True)),
)

# Compute sends the name of the invalid parameter or property also as target.
_TARGET = re.compile(r"\b(?:parameter|property) '?([A-Za-z][\w.]*)'?")
_WITH_TARGET = frozenset({"InvalidParameter", "PropertyChangeNotAllowed"})


def arm_error_of(error: ProviderError, now: datetime) -> ArmError:
    """Convert an error of the region to an error answer."""
    if isinstance(error, ArmError):
        return error
    if isinstance(error, TemplateError):
        return ArmError(400, error.code, error.message, gateway=True)
    if isinstance(error, Throttled):
        return ArmError(
            429,
            "OperationNotAllowed",
            error.message,
            details=({"code": "TooManyRequests", "message": error.message},),
            retry_after=max(1, ceil((error.until - now).total_seconds())),
        )
    form = _form_of(error)
    found = _TARGET.search(error.message) if error.code in _WITH_TARGET else None
    return ArmError(
        form.status,
        error.code,
        error.message,
        target=found[1] if found else None,
        gateway=form.gateway,
    )


def _form_of(error: ProviderError) -> _HttpForm:
    form = _BY_CODE.get(error.code)
    if form is not None:
        return form
    kinds = (form for kind, form in _BY_KIND if isinstance(error, kind))
    return next(kinds, _HttpForm(400))


def entity_missing() -> ArmError:
    """Compute's own 404 for something that was deleted recently; recorded after the deletion of a VM."""
    return ArmError(404, "NotFound", "The entity was not found in this Azure location.")


def resource_missing(kind: str, name: str, group: str) -> ArmError:
    """ARM's 404. ``kind`` is namespace and type; ``name`` can include the names of parents."""
    return ArmError(
        404,
        "ResourceNotFound",
        f"The Resource '{kind}/{name}' under resource group '{group}' was not found. For more details "
        "please go to https://aka.ms/ARMResourceNotFoundFix",
        gateway=True,
    )


def group_missing(group: str) -> ArmError:
    """ARM's 404 for a resource group."""
    text = f"Resource group '{group}' could not be found."
    return ArmError(404, "ResourceGroupNotFound", text, gateway=True)


def group_being_deleted(group: str) -> ArmError:
    """A change in a resource group that is being deleted. The text is ARM's; it was not recorded for this project."""
    return ArmError(
        409,
        "ResourceGroupBeingDeleted",
        f"The resource group '{group}' is in deprovisioning state and cannot perform this operation.",
        gateway=True,
    )


def invalid_query_value(parameter: str, value: str) -> ArmError:
    """A query parameter has an invalid value."""
    text = f"The value '{value}' of parameter '{parameter}' is invalid."
    return ArmError(400, "InvalidParameter", text, target=parameter)


def required(parameter: str) -> ArmError:
    """A parameter is missing. Recorded for ``platformFaultDomainCount``."""
    text = f"Required parameter '{parameter}' is missing (null)."
    return ArmError(400, "InvalidParameter", text, target=parameter)


def property_fixed(path: str) -> ArmError:
    """A property cannot be changed. Recorded for ``priority``."""
    text = f"Changing property '{path}' is not allowed."
    return ArmError(409, "PropertyChangeNotAllowed", text, target=path)
