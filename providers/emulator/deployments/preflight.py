"""Checks before a template is deployed: resource types, and what is recorded of Compute: zones and quotas.

All other errors appear when the resource is created, and make the deployment fail.
"""

from __future__ import annotations

from collections import defaultdict
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING

from providers import regions
from providers.base import Priority, ScaleSetRef
from providers.documents import mapping_in
from providers.emulator.http.errors import ArmError
from providers.simulated.world import error_texts
from providers.sizes import size_facts

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from providers.base import SizeFacts
    from providers.emulator.deployments.template_resources import TemplateResource
    from providers.emulator.http.emulator import Emulator

    type Planned = tuple[TemplateResource, Mapping[str, object]]

_VM = "microsoft.compute/virtualmachines"
_SET = "microsoft.compute/virtualmachinescalesets"


def check_preflight(emulator: Emulator, resources: Sequence[Planned]) -> None:
    """Raise ``ArmError`` (400) if a resource type is not emulated, or if Compute would refuse a resource."""
    for wanted in {wanted.kind.lower(): wanted for wanted, _ in resources}.values():
        _check_type(emulator, wanted)
    machines = [(wanted, body) for wanted, body in resources if wanted.kind.lower() in {_VM, _SET}]
    for wanted, body in machines:
        _check_zone(wanted, body)
    _check_quota(emulator, machines)


def _check_type(emulator: Emulator, wanted: TemplateResource) -> None:
    with suppress(ArmError):
        if emulator.router.find("PUT", wanted.id) is not None:
            return
    is_known = wanted.kind.partition("/")[0].lower() in emulator.router.namespaces
    raise ArmError(
        400,
        "InvalidResourceType" if is_known else "InvalidResourceNamespace",
        f"The resource '{wanted.name}' has the type '{wanted.kind}', which does not exist or is not emulated. "
        "Remove it from the template, or give it a condition.",
        gateway=True,
    )


def _check_zone(wanted: TemplateResource, body: Mapping[str, object]) -> None:
    region = regions.region(wanted.location)
    if region is None or region.zones or not body.get("zones"):
        return
    raise ArmError(
        400,
        "InvalidTemplateDeployment",
        f"The template deployment failed with error: 'The resource with id: '{wanted.id}' failed validation "
        f"with message: 'The resource '{wanted.kind}/{wanted.name}' does not support availability zones at "
        f"location '{region.location}'.'.'.",
        gateway=True,
    )


def _check_quota(emulator: Emulator, machines: Iterable[Planned]) -> None:
    cores: defaultdict[tuple[str, str, Priority], int] = defaultdict(int)
    for wanted, body in machines:
        for size, priority, count in _asked(emulator, wanted, body):
            cores[(wanted.location, size.name, priority)] += size.vcpus * count
    for (location, name, priority), needed in cores.items():
        facts = size_facts(name)
        region = regions.region(location)
        if facts is None or region is None or not needed:
            continue
        ref = ScaleSetRef(emulator.settings.subscription, "", "", region.location)
        total = replace(facts, vcpus=needed)
        usage = emulator.world.vms.usage
        shortage = usage.check(ref, total, priority, emulator.region.scenario)
        if shortage is not None:
            raise _quota_error(error_texts.quota_exceeded(shortage, region.location).message)


def _asked(
    emulator: Emulator, wanted: TemplateResource, body: Mapping[str, object]
) -> list[tuple[SizeFacts, Priority, int]]:
    properties = mapping_in(body, "properties")
    sku = mapping_in(body, "sku")
    is_set = wanted.kind.lower() == _SET
    profile = mapping_in(properties, "virtualMachineProfile") if is_set else properties
    priority = Priority.SPOT if str(profile.get("priority")) == "Spot" else Priority.REGULAR
    size = sku.get("name") if is_set else mapping_in(properties, "hardwareProfile").get("vmSize")
    facts = size_facts(str(size))
    existing = emulator.world.vms.get(wanted.id.lower()) or emulator.world.sets.get(
        wanted.id.lower()
    )
    if facts is None or existing is not None:
        return []
    # A capacity that is unknown or invalid is checked when the scale set is created.
    capacity = str(sku.get("capacity")) if is_set else "1"
    return [(facts, priority, int(capacity))] if capacity.isdecimal() and len(capacity) < 9 else []


def _quota_error(message: str) -> ArmError:
    return ArmError(
        400,
        "InvalidTemplateDeployment",
        "The template deployment is not valid according to the validation procedure. See inner errors for "
        "details.",
        details=({"code": "QuotaExceeded", "message": message},),
        gateway=True,
    )
