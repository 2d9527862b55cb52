"""Rules for ``overlay``: it can set every property of a VM that the controller does not set."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.spec.azure.unsupported import FEATURES, unsupported_parameter, unsupported_value
from controller.spec.error_codes import Code
from controller.spec.rules.view import Finding, templates_of

if TYPE_CHECKING:
    from collections.abc import Iterator

    from pydantic import JsonValue

    from controller.spec.model.fleet import FleetDocument
    from controller.spec.yaml.nodes import Path

_SET_BY_CONTROLLER = {
    "hardwareProfile": "`sizes`",
    "priority": "`spot`",
    "evictionPolicy": "`spot.evictionPolicy`",
    "billingProfile": "`spot.maxPrice`",
    "virtualMachineScaleSet": "`azure.scaleSet`",
    "platformFaultDomain": "`placement.faultDomains`",
    "zones": "`placement.zones`",
    "availabilitySet": "the scale set",
    "location": "`azure.location`",
    "identity": "`template.identity`",
    "tags": "`spec.tags`",
    "name": "the controller",
    "computerName": "the controller",
}
"""Fields of the PUT request of a VM that the controller sets, and where their values come from."""


def findings(document: FleetDocument) -> Iterator[Finding]:
    """Yield the findings for the overlay of each template."""
    allowed = {code for code, name in FEATURES.items() if name in document.spec.azure.allow}
    for path, template in templates_of(document):
        place = (*path, "overlay")
        for name in template.overlay:
            if name in _SET_BY_CONTROLLER:
                yield _set_by_controller((*place, name), name)
        profile = template.overlay.get("osProfile")
        if isinstance(profile, dict) and "computerName" in profile:
            yield _set_by_controller((*place, "osProfile", "computerName"), "computerName")
        for finding in _unsupported(place, template.overlay):
            if finding.code not in allowed:
                yield finding


def _set_by_controller(path: Path, name: str) -> Finding:
    return Finding(
        Code.OVERLAY_OWNED,
        path,
        f"`{name}` cannot be set in `overlay`",
        f"it is set by {_SET_BY_CONTROLLER[name]}",
        at_key=True,
    )


def _unsupported(path: Path, value: JsonValue) -> Iterator[Finding]:
    if isinstance(value, list):
        for index, item in enumerate(value):
            yield from _unsupported((*path, index), item)
    elif isinstance(value, dict):
        parent = str(path[-1]).lower()
        for name, below in value.items():
            key = "sku" if (parent, name) == ("sku", "name") else name
            problem = unsupported_parameter(name) or unsupported_value(key, below)
            if problem is not None:
                yield Finding(
                    problem.code,
                    (*path, name),
                    problem.message,
                    problem.help,
                    problem.notes,
                    at_key=True,
                )
            elif name != "settings":
                yield from _unsupported((*path, name), below)
