"""Availability sets and Uniform scale sets: Azure cannot convert them, so their spec is that of a new fleet that migrates."""

from __future__ import annotations

import re
import shlex
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.model.phrases import some
from controller.core.model.tags import MIGRATE_TO
from controller.importing.commented_yaml import quoted
from controller.importing.inventory import (
    AVAILABILITY_SETS,
    SETS,
    UnsuitableError,
    at,
    entries,
    flag,
    mapping,
    number,
    set_ref,
    text,
)
from providers.migration import is_availability_set

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.importing.inventory import Inventory, Resource
    from controller.importing.valid_spec import Draft
    from providers.base import ScaleSetRef

_SUFFIX = "-flex"
_ONLY_OF_OLD_SETS = frozenset({"platformupdatedomaincount", "virtualmachines", "statuses"})


def any_set_ref(arm_id: str, location: str = "") -> ScaleSetRef | None:
    """Parse the ARM id of a scale set or an availability set; None if it is another text."""
    return set_ref(re.sub(f"(?i)/{re.escape(AVAILABILITY_SETS)}/", f"/{SETS}/", arm_id), location)


def set_id(ref: ScaleSetRef, kind: str) -> str:
    """Return the ARM id of the scale set or the availability set with this name."""
    return f"{ref.resource_group_id}/providers/{kind}/{ref.name}"


def kind_of(arm_id: str) -> str:
    """Return the type of the set with this id."""
    return AVAILABILITY_SETS if is_availability_set(arm_id) else SETS


def is_old(resource: Resource) -> bool:
    """Whether a set is an availability set or has Uniform orchestration, which is Azure's default."""
    # Flexible was called "VM" in its preview.
    mode = text(resource, "properties.orchestrationMode").lower()
    if not mode and not is_availability_set(text(resource, "id")):
        # Only a Flexible scale set can do without a VM profile, so templates need not name its mode.
        return bool(at(resource, "properties.virtualMachineProfile") or at(resource, "sku"))
    return mode not in {"flexible", "vm"}


def successor(old: Inventory, name: str) -> Inventory:
    """Return an old set as the Flexible scale set of the fleet ``name``. Raises ``UnsuitableError``."""
    source, model = text(old.scale_set, "id"), dict(mapping(old.scale_set, "properties"))
    if is_availability_set(source):
        if not old.vms:
            raise UnsuitableError(
                f"no VM of the availability set {old.ref.name} was found, so there is nothing to migrate"
            )
        model = {key: one for key, one in model.items() if key.lower() not in _ONLY_OF_OLD_SETS}
    else:
        # A Uniform scale set can have five fault domains, and a Flexible one at most three.
        model["platformFaultDomainCount"] = 1
    is_taken = name == old.ref.name.lower()
    ref = replace(old.ref, name=f"{name}{_SUFFIX}" if is_taken else name)
    scale_set = {**old.scale_set, "properties": model | {"orchestrationMode": "Flexible"}}
    warnings = (*old.warnings, *_lacking_vms(old))
    return replace(
        old, ref=ref, scale_set=scale_set, migrate_from=source, not_adopted={}, warnings=warnings
    )


def add_migration(draft: Draft, inventory: Inventory) -> None:
    """Make a draft migrate from the old set, and say what must happen first."""
    draft.spec["migrateFrom"] = inventory.migrate_from
    words = "The fleet grows while the old VMs are deallocated, a few at a time. None of them is deleted"
    draft.comments.append((("spec", "migrateFrom"), words))
    if not is_availability_set(inventory.migrate_from):
        capacity = number(inventory.scale_set, "sku.capacity")
        draft.spec["replicas"] = capacity or 0
        if capacity is None:
            draft.warnings.append("The capacity of the old set is unknown: set `replicas`")
    draft.warnings += _before_migration(draft, inventory)


def _lacking_vms(inventory: Inventory) -> Iterator[str]:
    known = {text(vm, "id").lower() for vm in inventory.vms}
    listed = (text(vm, "id") for vm in entries(inventory.scale_set, "properties.virtualMachines"))
    if names := [quoted(one.rpartition("/")[2]) for one in listed if one.lower() not in known]:
        yield f"The file lacks {some(names)} of the old set, so the spec has too few VMs. Add them and import again"


def _before_migration(draft: Draft, inventory: Inventory) -> Iterator[str]:
    ref, source = inventory.ref, shlex.quote(inventory.migrate_from)
    templates = [at(one, "template") for one in entries(draft.spec, "pools") or [draft.spec]]
    if any(at(one, "dataDisks") for one in templates):
        yield "The migration copies no data: new VMs do not get the data disks of the old ones"
    if not all(at(one, "health") for one in templates):
        yield "Add `template.health`. Without it or a load balancer, an old VM is deallocated as soon as a new one runs"
    for setting in inventory.autoscale:
        yield (
            f"Azure's autoscale setting {quoted(text(setting, 'name'))} is not imported: add `autoscale` after the "
            "migration, which waits until the setting is off: "
            f"`az monitor autoscale update --enabled false --ids {shlex.quote(text(setting, 'id'))}`"
        )
    if flag(inventory.scale_set, "properties.automaticRepairsPolicy.enabled"):
        yield (
            "The migration waits until Azure's automatic repairs are off. Use `spec.repair` instead: "
            f"`az vmss update --enable-automatic-repairs false --ids {source}`"
        )
    if inventory.file:
        yield (
            f"If Terraform or a template deploys the old set, give it the tag {MIGRATE_TO} there. "
            "Remove the old set there when you no longer need to go back"
        )
    consent = shlex.quote(f"{MIGRATE_TO}={ref.resource_group}/{ref.name}")
    yield (
        "Azure cannot convert the old set, so this spec migrates to new VMs. None is created until the owner of "
        f"the old set allows it: `az tag update --operation Merge --tags {consent} --resource-id {source}`"
    )
