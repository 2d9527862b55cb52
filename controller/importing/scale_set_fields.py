"""Converts the settings of the scale set itself: placement and scale-in, and what else changes its VMs."""

from __future__ import annotations

import shlex
from collections import Counter
from typing import TYPE_CHECKING

from controller.importing.commented_yaml import quoted
from controller.importing.inventory import entries, flag, text
from controller.importing.source import Source
from controller.importing.vm_template import OF_THE_PROFILE
from providers.arm_templates.values import Unknown
from providers.migration import is_availability_set

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.importing.inventory import Fields, Inventory
    from controller.importing.valid_spec import Draft
    from controller.importing.vm_template import VmTemplate

_AGES = {"NewestVM": "Newest", "OldestVM": "Oldest", "Default": "Newest"}
"""Azure's default rule deletes the VM with the highest instance id."""


def open_account(inventory: Inventory) -> Source:
    """Return the scale set, without the parts that its VM profile, the tags and the warnings account for."""
    scale_set = Source.of(inventory.scale_set).resource()
    scale_set.skip("tags", "properties.orchestrationMode")
    scale_set.number("sku.capacity")
    if scale_set["properties.virtualMachineProfile"]:
        scale_set.skip(*OF_THE_PROFILE)
    if is_availability_set(text(inventory.scale_set, "id")):
        scale_set.skip("sku")
    if text(scale_set.value, "properties.upgradePolicy.mode").lower() == "manual":
        scale_set.skip("properties.upgradePolicy.mode", "properties.upgradePolicy.rollingUpgradePolicy")  # fmt: skip
    return scale_set


def add_placement(draft: Draft, scale_set: Source, vms: Sequence[VmTemplate]) -> None:
    """Add ``placement``. A scale set with ``zoneBalance`` creates no VM rather than an uneven spread."""
    listed, place = scale_set.whole("zones"), ("spec", "placement")
    zones = sorted(map(str, listed)) if isinstance(listed, list) else []
    domains = scale_set.number("properties.platformFaultDomainCount") or 1
    places = (next(iter(entries(one.vm, "zones")), "none") for one in vms)
    used = Counter("unknown" if isinstance(zone, Unknown) else str(zone) for zone in places)
    is_outside = bool(used.keys() - set(zones or ["none"]))
    counts = {zone: used[zone] for zone in sorted({*(zones or ["none"]), *used})}
    if max(counts.values()) - min(counts.values()) > 1 or is_outside:
        spread = ", ".join(f"{count} in zone {zone}" for zone, count in counts.items())
        words = f"VMs are spread unevenly: {spread.replace('in zone none', 'without a zone')}. None is moved"
        # New VMs do not get a zone that the scale set lacks.
        (draft.remarks if is_outside else draft.comments).append((place, words))
    if zones and domains > 1:
        words = (
            f"the scale set also has {domains} fault domains, which a spec with zones cannot say"
        )
        scale_set["properties.platformFaultDomainCount"].report("placement", words)
    fields: Fields = {"zones": zones} if zones else {"faultDomains": domains if domains > 1 else "max"}  # fmt: skip
    if scale_set.flag("properties.zoneBalance") and zones:
        fields["whenUnsatisfiable"] = "Block"
        draft.comments.append(((*place, "whenUnsatisfiable"), "The scale set has `zoneBalance`"))
    draft.spec["placement"] = fields


def add_scale_in(draft: Draft, scale_set: Source) -> None:
    """Add ``scaleIn``, so that the same VMs are deleted first as before."""
    rule = scale_set.choice("properties.scaleInPolicy.rules.0", *_AGES)
    if rule:
        draft.spec["scaleIn"] = {"age": _AGES[rule]}
        words = f"The `scaleInPolicy` of the scale set is {rule}"
        draft.comments.append((("spec", "scaleIn"), words))


def other_managers(inventory: Inventory, scale_set: Source) -> Iterator[str]:
    """Say what else changes the VMs, and how to stop it."""
    model, ids = scale_set["properties"], shlex.quote(inventory.ref.id)
    for setting in inventory.autoscale:
        off = (
            f"az monitor autoscale update --enabled false --ids {shlex.quote(text(setting, 'id'))}"
        )
        yield (
            f"Azure's autoscale setting {quoted(text(setting, 'name'))} changes the number of VMs, and Evenkeel would "
            f"replace each VM that it deletes. Turn it off before you apply this spec: `{off}`"
        )
    if flag(model.value, "automaticRepairsPolicy.enabled"):
        yield (
            "Azure repairs the VMs automatically, and Evenkeel does not manage those that it creates. Use `spec.repair` "
            f"instead: `az vmss update --enable-automatic-repairs false --ids {ids}`"
        )
    if text(model.value, "upgradePolicy.mode").lower() in {"automatic", "rolling"}:
        yield (
            "Azure upgrades the VMs when the scale set is edited. Turn that off: "
            f"`az vmss update --set upgradePolicy.mode=Manual --ids {ids}`"
        )
    if model["virtualMachineProfile"]:
        yield (
            "Evenkeel does not use the VM profile of the scale set. From now on change `replicas`, and not the "
            "capacity in Azure: VMs that Azure creates stay unmanaged"
        )
