"""The guard's rules for a fleet with ``identity``. It reads the names of disks and the tags on its own."""

from __future__ import annotations

import re
from collections import Counter
from typing import TYPE_CHECKING

from controller.core.model.reasons import Reason

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.guard.proposal import Proposal
    from controller.core.model.observed import Member, Observed
    from controller.core.model.steps import Create
    from controller.spec.values import Fleet

_TAG = "evenkeel-slot"
_PART = re.compile(r"-slot(\d+)-(?:nic|lun\d+(?:-copy\d+)?)$", re.IGNORECASE)
_DISK = re.compile(r"(.*/disks/.*-slot\d+-lun\d+)(?:-copy(\d+))?$", re.IGNORECASE)


def check(proposal: Proposal) -> Iterator[str]:
    """A slot gets one VM, which attaches the latest disks that were read. No deletion takes them along."""
    fleet, observed, plan = proposal.fleet, proposal.observed, proposal.plan
    if fleet.identity is None:
        return
    for key, times in Counter(step.slot for step in plan.creates).items():
        if times > 1:
            yield f"slot {key} would get {times} VMs"
    for step in plan.creates:
        yield from _slot(fleet, observed, step)
        yield from _attached(observed, step)
    members = {member.name: member for member in observed.owned}
    for deletion in plan.deletes:
        for member in filter(None, (members.get(victim.instance) for victim in deletion.victims)):
            for part in filter(_PART.search, member.instance.owned_resources):
                kind = "disk" if _DISK.match(part) else "NIC"
                yield f"{member.name} would be deleted together with a {kind} of its slot"
            if deletion.reason is Reason.SCALE_IN and not _is_surplus(fleet, member):
                yield f"{member.name} would be scaled in, but the spec wants its slot"


def surplus(fleet: Fleet, observed: Observed) -> Counter[str]:
    """Count the VMs of each pool whose slots the spec no longer wants. Wanted slots are filled before they are deleted."""
    return Counter(one.pool or "" for one in observed.owned if _is_surplus(fleet, one))


def _is_surplus(fleet: Fleet, member: Member) -> bool:
    parts = {one: found[1] for one in member.instance.resources if (found := _PART.search(one))}
    nics = [number for one, number in parts.items() if not _DISK.match(one)]
    tagged = member.instance.tags.get(_TAG, "").rpartition("/")[2]
    numbers = nics or list(parts.values())
    number = numbers[0] if numbers and tagged not in numbers else tagged
    replicas = sum(pool.count for pool in fleet.pools if pool.name == (member.pool or ""))
    return number.isdecimal() and int(number) > replicas


def _slot(fleet: Fleet, observed: Observed, step: Create) -> Iterator[str]:
    pool, _, number = step.slot.rpartition("/")
    replicas = sum(one.count for one in fleet.pools if one.name == pool == step.pool)
    if not (number.isdecimal() and 1 <= int(number) <= replicas):
        yield f"{step.instance} would be created without a slot that the spec wants"
    if not step.attached:
        yield f"{step.instance} would be created without a disk or NIC of its slot"
    attached = {one.lower() for one in step.attached}
    for member in observed.members:
        has_parts = not attached.isdisjoint(map(str.lower, member.instance.resources))
        if has_parts or member.instance.tags.get(_TAG) == step.slot:
            yield f"{step.instance} would be created in slot {step.slot}, which {member.name} has"


def _attached(observed: Observed, step: Create) -> Iterator[str]:
    read = {one.id.lower(): one for one in observed.slots.get(step.slot, ())}
    disks = [(found[1], int(found[2] or 0)) for found in map(_DISK.match, read) if found]
    for resource_id in step.attached:
        what = f"{step.instance} would get {resource_id.rpartition('/')[2]}"
        found, disk = read.get(resource_id.lower()), _DISK.match(resource_id.lower())
        if found is None or found.used_by:
            yield f"{what}, which was not read or is in use"
        elif found.zone not in {None, step.zone}:
            yield f"{what}, which is in another zone"
        if disk and any(name == disk[1] and copy > int(disk[2] or 0) for name, copy in disks):
            yield f"{what}, of which there is a later copy"
