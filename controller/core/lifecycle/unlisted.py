"""Find VMs that may exist although the list does not show them, so that they are read by name.

Azure's list of VMs may lag behind or be incomplete, and still look complete. So all VMs that could exist and are not in
the list are read by name: those with open serial numbers, those of the last observation, and those whose numbers were
assigned since then by any controller. Numbers assigned earlier are only known to a process that has seen the complete
fleet once. Until then, NICs and disks show which VMs are missing.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.autoscale.counts import with_counts
from controller.core.cleanup import orphans
from controller.core.lifecycle import naming_record as naming
from controller.core.model import tags
from controller.core.model.serials import (
    member_name,
    missing_names,
    read_open_serials,
    seen_names,
    serial_of,
)
from controller.core.model.unclaimed import find_unclaimed
from providers.base import ProvisioningState

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.core.cleanup.orphans import OrphanNames
    from controller.core.model.observed import Memory, Observed
    from controller.spec.values import Fleet
    from providers.base import OrphanedResource, OrphanQuery

MAX_NAMES = 1000
"""How many serial numbers that were assigned between two observations are read by name: a full scale set."""


def forget_if_outdated(fleet: Fleet, observed: Observed, memory: Memory) -> Memory:
    """Forget which VMs are known if more than ``MAX_NAMES`` numbers were assigned since the last observation."""
    if len(_serials_since(fleet, observed, memory)) <= MAX_NAMES:
        return memory
    return replace(memory, all_known_below=None, orphans_searched_at=None)


def names_to_read(fleet: Fleet, observed: Observed, memory: Memory) -> tuple[str, ...]:
    """Return the names to read before planning: VMs that may be missing in the list or already deleted."""
    listed = {member.name.lower() for member in observed.members}
    since = (
        member_name(fleet.vm_prefix, number) for number in _serials_since(fleet, observed, memory)
    )
    known = (*(memory.members or ()), *(name for name in fleet.adopt if name not in memory.adopt))
    unlisted = (name for name in (*known, *since) if name.lower() not in listed)
    names = (*missing_names(fleet, observed), *_deleting(observed), *unlisted)
    return tuple({name.lower(): name for name in names}.values())


def search_query(
    fleet: Fleet, observed: Observed, searched: OrphanNames, memory: Memory
) -> OrphanQuery:
    """Return which NICs and disks to list. Until the complete fleet is known, its VMs may have any earlier name."""
    query = orphans.orphan_query(searched)
    if memory.all_known_below is not None:
        return query
    known = tuple(f"{name}-" for name in _fleet_names(fleet, observed, ()))
    return replace(query, prefix="", likely_prefixes=known, owner=tags.owner_mark(fleet.ref))


def names_after_search(
    fleet: Fleet,
    observed: Observed,
    memory: Memory,
    searched: OrphanNames,
    found: Sequence[OrphanedResource],
) -> tuple[str, ...]:
    """Return the names to read after a search for NICs and disks: VMs that have some, and are not in the list.

    Azure's lists can all be incomplete for a while. If the search is, these are all VMs that may exist.
    """
    if memory.all_known_below is not None:
        return orphans.unlisted_owners(searched, found)
    searches = [replace(searched, fleet=name) for name in _fleet_names(fleet, observed, found)]
    names = [name for one in searches for name in orphans.unlisted_owners(one, found)]
    shows_any = any(one.owner(resource) for one in searches for resource in found)
    is_complete = shows_any and all(
        orphans.is_search_complete(one, observed, found) for one in searches
    )
    may_change = observed.managed or (_may_create(fleet, observed) and not fleet.absent)
    if may_change and not is_complete:
        for one in searches:
            names += recent_names(replace(fleet, name=one.fleet, naming=None), observed, memory)
    return tuple(dict.fromkeys(names))


def _may_create(fleet: Fleet, observed: Observed) -> bool:
    return with_counts(fleet, observed).count > 0 or any(pool.autoscale for pool in fleet.pools)


def _fleet_names(fleet: Fleet, observed: Observed, found: Sequence[OrphanedResource]) -> list[str]:
    """Return the name of the fleet, and earlier ones that its scale set, VMs and disks show. VMs keep theirs."""
    set_tags = observed.scale_set.tags if observed.scale_set else {}
    vms = [one.name for one in observed.managed if tags.ADOPTED not in one.instance.tags]
    vms += [one.name.partition("_")[0] for one in found if tags.is_owned(fleet.ref, one.tags)]
    earlier = (name.rpartition("-")[0] for name in vms if serial_of(name))
    return sorted({fleet.vm_prefix, tags.vm_prefix(fleet, set_tags) or fleet.name, *earlier})


def recent_names(fleet: Fleet, observed: Observed, memory: Memory) -> tuple[str, ...]:
    """Return the last ``MAX_NAMES`` names that the list does not show. Empty if the complete fleet is known."""
    if memory.all_known_below is not None:
        return ()
    floor = read_open_serials(fleet, observed).serials.floor
    listed = {member.name.lower() for member in observed.members}
    names = (member_name(fleet.vm_prefix, n) for n in range(max(1, floor - MAX_NAMES), floor))
    return tuple(name for name in names if name.lower() not in listed)


def remember(fleet: Fleet, observed: Observed, memory: Memory) -> Memory:
    """Remember the observed VMs.

    The observation is complete if an earlier one was, or if there is a VM for each serial number.
    """
    if naming.refusal(fleet, observed):
        return memory  # VMs were looked for under the wrong names.
    window = read_open_serials(fleet, observed)
    complete = memory.all_known_below is not None or orphans.all_members_present(fleet, observed)
    # VMs that have lost their tags count against creations, so a list without them must not be believed either.
    unclaimed = find_unclaimed(fleet, observed, window, observed.observed_at)
    # Another process may have reserved and requested the same numbers, if the scale set was deleted and created again.
    answered = (
        memory.answered_creates if memory.answered_reservation == observed.reserved_at else ()
    )
    # The same holds for VMs that this pass adopts.
    adopted = {name.lower() for name in fleet.adopt}
    others = (vm for vm in observed.members if not vm.owned) if adopted else ()
    counted = (*observed.managed, *unclaimed, *(vm for vm in others if vm.name.lower() in adopted))
    return replace(
        memory,
        members=tuple([member.name for member in counted]),
        adopt=frozenset(fleet.adopt),
        created=seen_names(fleet, observed, memory.created),
        answered_creates=tuple(name for name in answered if window.is_open(name)),
        all_known_below=window.serials.floor if complete else None,
    )


def _serials_since(fleet: Fleet, observed: Observed, memory: Memory) -> range:
    """Return the numbers that were closed since the last observation: others may have created their VMs."""
    if memory.all_known_below is None or observed.serials is None:
        return range(0)
    serials = read_open_serials(fleet, observed).serials
    # If the numbers are lower than before, the scale set was deleted and created again under the same name.
    return range(
        memory.all_known_below if memory.all_known_below <= serials.next else 1, serials.floor
    )


def _deleting(observed: Observed) -> tuple[str, ...]:
    """Return the VMs that the list shows as being deleted. One that is deleted would block writes of the scale set."""
    return tuple(
        member.name
        for member in observed.members
        if not member.is_normal and member.instance.provisioning_state is ProvisioningState.DELETING
    )
