"""Names and locations of all fields, used for suggestions in diagnostics."""

from functools import cache
from typing import get_args
lazy from collections.abc import Iterator

from controller.spec.model.base import SpecModel, field_aliases
from controller.spec.model.capacity import SizeRequirements
from controller.spec.model.fleet import FleetDocument
lazy from controller.spec.yaml.nodes import Path

SYNONYMS = {
    "capacity": "replicas",
    "count": "replicas",
    "instances": "replicas",
    "instanceCount": "replicas",
    "size": "sizes",
    "vmSize": "sizes",
    "vmSizes": "sizes",
    "zone": "zones",
    "availabilityZones": "zones",
    "platformFaultDomainCount": "faultDomains",
    "faultDomainCount": "faultDomains",
    "zoneBalance": "whenUnsatisfiable",
    "priorityMixPolicy": "spot",
    "priority": "spot",
    "baseRegularPriorityCount": "baseRegular",
    "regularPriorityPercentageAboveBase": "regularPercentageAboveBase",
    "allocationStrategy": "sizeAllocation",
    "virtualMachineProfile": "template",
    "profile": "template",
    "imageReference": "image",
    "osType": "os",
    "diskSizeGB": "sizeGiB",
    "diskSizeGiB": "sizeGiB",
    "sizeGB": "sizeGiB",
    "retain": "deleteOption",
    "sshKeys": "sshPublicKeys",
    "publicKeys": "sshPublicKeys",
    "userAssignedIdentities": "userAssigned",
    "enableAcceleratedNetworking": "acceleratedNetworking",
    "publicIPAddressConfiguration": "publicIp",
    "terminateNotificationProfile": "terminateNotification",
    "notBeforeTimeout": "timeoutMinutes",
    "patchSettings": "patching",
    "patchMode": "mode",
    "securityProfile": "security",
    "securityType": "type",
    "diagnosticsProfile": "bootDiagnostics",
    "applicationHealth": "health",
    "strategy": "update",
    "updateStrategy": "update",
    "rollout": "update",
    "automaticRepairsPolicy": "repair",
    "gracePeriod": "graceMinutes",
    "repairAction": "actions",
    "maintenanceWindows": "windows",
    "to": "until",
    "end": "until",
    "start": "from",
    "tz": "timeZone",
    "action": "do",
    "expireAfter": "expireAfterDays",
    "maxAgeDays": "expireAfterDays",
    "timeout": "timeoutMinutes",
    "cooldown": "cooldownMinutes",
    "autoscaling": "autoscale",
    "autoscaler": "autoscale",
    "min": "minReplicas",
    "minimum": "minReplicas",
    "minSize": "minReplicas",
    "minReplicaCount": "minReplicas",
    "max": "maxReplicas",
    "maximum": "maxReplicas",
    "maxSize": "maxReplicas",
    "maxReplicaCount": "maxReplicas",
    "target": "targetPerMember",
    "targetValue": "targetPerMember",
    "averageValue": "targetPerMember",
    "averageUtilization": "targetPerMember",
    "threshold": "targetPerMember",
    "from": "readyAt",
    "stabilizationWindowSeconds": "stabilizationMinutes",
    "warmPool": "warm",
    "standbyPool": "warm",
    "paused": "suspend",
    "regularPercentage": "regularPercentageAboveBase",
}
"""Names in Azure and in other controllers for fields that have a different name in specs."""


def models_in(annotation: object) -> Iterator[type[SpecModel]]:
    """Yield the models in a type, each followed by those in its fields. A model can occur several times."""
    if isinstance(annotation, type) and issubclass(annotation, SpecModel):
        yield annotation
        for field in annotation.model_fields.values():
            yield from models_in(field.annotation)
    for argument in get_args(annotation):
        yield from models_in(argument)


@cache
def _children(model: type[SpecModel]) -> dict[str, type[SpecModel] | None]:
    return {
        alias: next(models_in(model.model_fields[name].annotation), None)
        for name, alias in field_aliases(model).items()
    }


def fields_at(path: Path) -> tuple[str, ...]:
    """Return the fields that the mapping at ``path`` can have; empty if it can have any key."""
    if path[-1:] == ("sizes",):
        return tuple(_children(SizeRequirements))
    model: type[SpecModel] | None = FleetDocument
    for step in path:
        if isinstance(step, str):
            model = _children(model).get(step) if model is not None else None
    return tuple(_children(model)) if model is not None else ()


def _places(model: type[SpecModel], prefix: str) -> Iterator[tuple[str, str]]:
    for alias, below in _children(model).items():
        yield alias, prefix
        if below is not None and not prefix.endswith("pools"):
            yield from _places(below, f"{prefix}.{alias}" if prefix else alias)


@cache
def field_locations() -> dict[str, tuple[str, ...]]:
    """Return, for each field name, the dotted paths of the mappings that have it."""
    found: dict[str, list[str]] = {}
    for alias, place in _places(FleetDocument, ""):
        found.setdefault(alias, []).append(place)
    return {alias: tuple(places) for alias, places in found.items()}
