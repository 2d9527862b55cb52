"""Read provider snapshots: which VMs the fleet owns, their holds, and the serial numbers of the scale set.

Unknown stays unknown: locks that could not be read are None, never an empty list.
"""

from __future__ import annotations

from dataclasses import replace
from operator import attrgetter
from typing import TYPE_CHECKING

from controller.core.model import tags
from controller.core.model.observed import Member, Observed, Serials
from controller.core.model.serials import serial_of
from controller.core.model.set_up import is_being_set_up, is_set_up, parse_set_up

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from providers.base import Catalog, Instance, ScaleSetRef, ScaleSetSnapshot


def read_snapshot(
    ref: ScaleSetRef, snapshot: ScaleSetSnapshot, catalog: Catalog | None = None
) -> Observed:
    """Convert a snapshot of a scale set into an observation."""
    scale_set = snapshot.scale_set
    if scale_set is not None:
        scale_set = replace(scale_set, tags=tags.lower_case(scale_set.tags))
    set_tags = scale_set.tags if scale_set else {}
    return Observed(
        observed_at=snapshot.observed_at,
        exists=scale_set is not None,
        members=_members(ref, snapshot),
        locks=snapshot.locks,
        serials=parse_serials(set_tags.get(tags.SERIALS)),
        reserved_at=tags.parse_time(set_tags.get(tags.RESERVED_AT)),
        retried_at=tags.parse_time(set_tags.get(tags.RETRIED_AT)),
        scale_set=scale_set,
        catalog=catalog,
    )


def update_members(
    ref: ScaleSetRef, observed: Observed, found: ScaleSetSnapshot, names: Iterable[str] = ()
) -> Observed:
    """Replace members by what a later read of single VMs found, and the locks by those of that read.

    ``names`` are the VMs that were asked for. One that was not found does not exist, even if a list that lags
    behind still shows it. A VM that the list does not show is added with ``listed`` False.
    """
    listed = {member.name.lower() for member in observed.members if member.listed}
    read = {name.lower() for name in (*names, *(one.name for one in found.instances))}
    templates = {member.fingerprint: member.template for member in observed.members}
    set_up = set_up_vms(observed)
    # Azure shows the protection only in a read of its own.
    protected = {member.name for member in observed.members if member.instance.protected}
    fresh = tuple(
        replace(
            one,
            instance=replace(one.instance, protected=True)
            if one.name in protected
            else one.instance,
            listed=one.name.lower() in listed,
            template=templates.get(one.fingerprint),
            set_up=one.set_up or (one.name, one.instance.created_at) in set_up,
        )
        for one in _members(ref, found)
    )
    others = tuple(member for member in observed.members if member.name.lower() not in read)
    members = tuple(sorted(others + fresh, key=lambda member: member.name))
    return replace(observed, members=members, locks=found.locks)


def set_up_vms(observed: Observed) -> frozenset[tuple[str, datetime | None]]:
    """Return the names and creation times of the VMs that have had all their extensions."""
    return frozenset((vm.name, vm.instance.created_at) for vm in observed.members if vm.set_up)


def parse_serials(value: str | None) -> Serials | None:
    """Parse the value ``floor/next`` of ``evenkeel-serials``. Return None if it is missing or invalid.

    Without the tag, new numbers start above the highest one in any VM name, so no number of a visible VM is reused.
    """
    first, _, second = (value or "").partition("/")
    if not (first.isdecimal() and second.isdecimal()):
        return None
    found = Serials(int(first), int(second))
    return found if found.is_plausible else None


def read_member(
    ref: ScaleSetRef,
    instance: Instance,
    *,
    owned: bool | None = None,
    set_up: bool = False,
) -> Member:
    """Read the tags of one VM. If ``owned`` is None, they decide whether the fleet owns it."""
    return _member(tags.owner_mark(ref), instance, owned=owned, set_up=set_up)


def _member(owner: str, instance: Instance, *, owned: bool | None, set_up: bool) -> Member:
    found = tags.lower_case(instance.tags)
    if found is not instance.tags:
        instance = replace(instance, tags=found)
    is_ours = found.get(tags.OWNER) == owner and not is_copy(instance)
    hold, cost = found.get(tags.HOLD), found.get(tags.DELETION_COST)
    return Member(
        instance,
        is_ours if owned is None else owned,
        found.get(tags.POOL),
        found.get(tags.TEMPLATE),
        None if hold is None else tags.parse_hold(hold),
        tags.parse_cost(cost) if cost else 0,
        True,  # noqa: FBT003 -- listed; with a keyword, this call takes a third longer
        set_up,
    )


def is_copy(instance: Instance) -> bool:
    """Whether a VM has the tags of another one, because it was created as a copy of it with its tags."""
    adopted, serial = instance.tags.get(tags.ADOPTED), instance.tags.get(tags.SERIAL)
    if adopted is not None:
        return adopted.lower() != instance.name.lower()
    return serial is not None and serial != str(serial_of(instance.name))


def _members(ref: ScaleSetRef, snapshot: ScaleSetSnapshot) -> tuple[Member, ...]:
    set_tags = tags.lower_case(snapshot.scale_set.tags) if snapshot.scale_set else {}
    known = parse_set_up(set_tags.get(tags.SET_UP))
    now, owner = snapshot.observed_at, tags.owner_mark(ref)
    members = (
        _member(owner, found, owned=None, set_up=is_set_up(found, known, now))
        for found in snapshot.instances
    )
    judged = (
        replace(vm, is_new=True)
        if not vm.set_up and is_being_set_up(vm.instance, known, now)
        else vm
        for vm in members
    )
    return tuple(sorted(judged, key=attrgetter("name")))
