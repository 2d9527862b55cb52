"""What is known about an existing scale set, as ARM documents, and how their values are read."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

from providers.base import ScaleSetRef

type Resource = Mapping[str, Any]
type Fields = dict[str, Any]
"""A part of a spec, with the names that it has in YAML."""

SETS = "Microsoft.Compute/virtualMachineScaleSets"
AVAILABILITY_SETS = "Microsoft.Compute/availabilitySets"
VMS = "Microsoft.Compute/virtualMachines"
RULE_ASSOCIATIONS = "/providers/Microsoft.Insights/dataCollectionRuleAssociations"
AUTOSCALE = "Microsoft.Insights/autoscalesettings"
EVICTED = "Evenkeel would replace deallocated Spot VMs. Start them and import again, or delete them"
"""Why such VMs are not adopted."""

_SET_ID = re.compile(
    rf"/subscriptions/([^/]+)/resourceGroups/([^/]+)/providers/{re.escape(SETS)}/([^/]+)/?",
    re.IGNORECASE,
)


class CannotImportError(Exception):
    """No spec can be written. ``hint`` says what to do."""

    def __init__(self, message: str, hint: str = "") -> None:
        super().__init__(message)
        self.hint = hint


class UnsuitableError(CannotImportError):
    """The scale set was read, but it is not one that Evenkeel can manage."""


@dataclass(frozen=True, slots=True)
class Inventory:
    """A scale set and its VMs.

    Attributes:
        vms: Each has its extensions in ``resources``.
        related: Network interfaces, addresses, subnets, load balancers and disks by their ids in lower case.
        autoscale: Azure's autoscale settings for this scale set.
        file: The file that all this was read from; empty if Azure was read.
        not_adopted: Why a VM must stay unmanaged, by its name.
        warnings: What the user must know about the source.
        unknown: Values of the file that could not be evaluated.
        secrets: Texts that a state or template marks as secret.
        addresses: Whether each resource of a Terraform state is a part of this scale set, by its address.
        migrate_from: The id of the old set that all this describes, if ``ref`` is the scale set that succeeds it.
        associated: Other resources that refer to the scale set or its VMs.
        is_declaration: Whether the source would show custom data and protected settings, as a template does.
        declared: What a file says about a scale set that was read from Azure.
    """

    ref: ScaleSetRef
    scale_set: Resource
    vms: tuple[Resource, ...] = ()
    related: Mapping[str, Resource] = field(default_factory=dict)
    autoscale: tuple[Resource, ...] = ()
    file: str = ""
    not_adopted: Mapping[str, str] = field(default_factory=dict)
    warnings: tuple[str, ...] = ()
    unknown: tuple[str, ...] = ()
    secrets: frozenset[str] = field(default=frozenset(), repr=False)
    addresses: Mapping[str, bool] = field(default_factory=dict)
    migrate_from: str = ""
    associated: tuple[Resource, ...] = ()
    is_declaration: bool = False
    declared: Inventory | None = None

    def find(self, reference: object) -> Resource:
        """Return the resource that a reference such as ``{"id": ...}`` names; empty if it is not known."""
        return self.related.get(text(reference, "id").lower(), {})

    def own_ids(self) -> Iterator[str]:
        """Yield the ids of the set and of its VMs with their disks, interfaces and public addresses. Some can be empty."""
        yield text(self.scale_set, "id") or self.ref.id
        for vm in self.vms:
            yield text(vm, "id")
            storage = at(vm, "properties.storageProfile")
            for disk in (at(storage, "osDisk"), *entries(storage, "dataDisks")):
                yield text(disk, "managedDisk.id")
            for nic in entries(vm, "properties.networkProfile.networkInterfaces"):
                yield text(nic, "id")
                for address in entries(self.find(nic), "properties.ipConfigurations"):
                    yield text(address, "properties.publicIPAddress.id")


def set_ref(arm_id: str, location: str = "") -> ScaleSetRef | None:
    """Parse the ARM id of a scale set; None if it is another text."""
    found = _SET_ID.fullmatch(arm_id)
    short = "".join(location.split()).lower()
    return ScaleSetRef(found[1], found[2], found[3], short) if found else None


def at(document: object, path: str) -> Any:
    """Return the value at a path such as ``properties.osProfile``; None if there is none.

    Case is ignored, as ARM does. A number selects an entry of a list.
    """
    for name in path.split("."):
        if isinstance(document, list) and name.isdecimal():
            document = document[int(name)] if int(name) < len(document) else None
        elif not isinstance(document, Mapping):
            return None
        elif name in document:
            document = document[name]
        else:
            lower = name.lower()
            document = next((one for key, one in document.items() if key.lower() == lower), None)
    return document


def text(document: object, path: str) -> str:
    """Return the text at a path; empty if there is none."""
    found = at(document, path)
    return found if isinstance(found, str) else ""


def number(document: object, path: str) -> int | None:
    """Return the whole number at a path, which templates may write as text; None if there is none."""
    found = str(at(document, path))
    return int(found) if re.fullmatch(r"[0-9]{1,9}", found) else None


def flag(document: object, path: str) -> bool | None:
    """Return the truth value at a path, which templates may write as text; None if there is none."""
    return {"true": True, "false": False}.get(str(at(document, path)).lower())


def mapping(document: object, path: str) -> Resource:
    """Return the mapping at a path; empty if there is none."""
    found = at(document, path)
    return found if isinstance(found, Mapping) else {}


def entries(document: object, path: str) -> list[Any]:
    """Return the entries of the list at a path; empty if there is none."""
    found = at(document, path)
    return [one for one in found if one is not None] if isinstance(found, list) else []


def put(document: Fields, path: str, value: Any) -> None:
    """Set the value at a path, unless it is empty."""
    if value in (None, "", [], {}):
        return
    *above, last = path.split(".")
    for name in above:
        document = document.setdefault(name, {})
    document[last] = value


def present(**fields: Any) -> Fields:
    """Return the fields that have a value. False and 0 are values."""
    return {name: value for name, value in fields.items() if value not in (None, "", [], {})}


def unless(value: Any, default: object) -> Any:
    """Return a value, or None if it is the default of its field."""
    return None if value == default else value


def is_autoscale_of(setting: Resource, ref: ScaleSetRef) -> bool:
    """Whether an autoscale setting is enabled and changes this scale set."""
    target = text(setting, "properties.targetResourceUri")
    return target.lower() == ref.id.lower() and flag(setting, "properties.enabled") is not False
