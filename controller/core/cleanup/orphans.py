"""Finds NICs, disks and public IP addresses that deleted VMs left behind.

A resource is orphaned if Azure should have deleted it with its VM. Its name and its tags do not show that, because a
person may have detached it to keep it. So they only serve to find resources that are reported.

A VM name can be used again. Then a disk is from an earlier VM if it is older than the present one.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field, replace
from datetime import timedelta
from functools import lru_cache
from typing import TYPE_CHECKING

from controller.core.cleanup import owned_by_deleted
from controller.core.model import tags
from controller.core.model.observed import MAX_SERIAL
from controller.core.model.serials import member_name
from controller.core.protection.limits import is_observe_only
from providers.base import OrphanKind, OrphanQuery, ProvisioningState

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from datetime import datetime

    from controller.core.model.observed import Memory, Observed
    from controller.spec.values import Fleet
    from providers.base import OrphanedResource

SEARCH_INTERVAL = timedelta(minutes=10)
"""Time between two searches by one process. Each search lists the resource group once."""
COMPLETE_SEARCH_INTERVAL = timedelta(hours=1)
"""The same while every serial number has its VM: only earlier VMs of the same names can have left anything."""

# A second serial number is part of the name of another fleet, which is called like a VM of this one.
_OTHER_RESOURCE = re.compile(r"-(?!\d{6,9}(?:[-_]|$))[a-z0-9][a-z0-9._-]*", re.IGNORECASE)
_AFTER_FLEET = re.compile(r"-(\d{6,9})([-_].*)")


@dataclass(frozen=True, slots=True)
class OrphanNames:
    """Names by which orphaned resources are found: those of ``fleet`` with serial numbers below ``floor``.

    ``present`` are the names of existing VMs, in lower case. ``own`` are the ids of the NICs and disks of each
    existing VM whose disks Azure shows; other disks with its name may be from an earlier VM.
    """

    fleet: str
    floor: int
    present: frozenset[str]
    own: Mapping[str, frozenset[str]] = field(default_factory=dict)

    def missing_owner(self, resource: OrphanedResource) -> str | None:
        """The VM that a resource belonged to and that no longer exists; None if there is none."""
        owner = self.owner(resource)
        return None if owner is None or owner.lower() in self.present else owner

    def former_owner(self, resource: OrphanedResource) -> str | None:
        """The VM that may have left a resource behind, or an earlier VM of the same name; None if neither."""
        owner = self.owner(resource)
        if owner is None or owner.lower() not in self.present:
            return owner
        own = self.own.get(owner.lower())
        is_foreign = own is not None and resource.id.lower() not in own
        return owner if is_foreign and resource.kind is OrphanKind.DISK else None

    def serial(self, vm: str) -> int | None:
        """The serial number in the name of a VM; None if it is not named after the fleet."""
        found = _split(self.fleet, f"{vm}-")
        return None if found is None else found[1]

    def owner(self, resource: OrphanedResource) -> str | None:
        """The VM after which a resource is named, whether it exists or not; None for other names."""
        found = _split(self.fleet, resource.name)
        if found is None:
            return None
        owner, serial, rest = found
        if not 1 <= serial < self.floor:
            return None
        # Names of VMs have no underscore, so the first one in the name of a disk ends that of its VM.
        is_disk = resource.kind is OrphanKind.DISK
        named = rest.startswith("_") if is_disk else _OTHER_RESOURCE.fullmatch(rest)
        return owner if named else None


def orphan_names(fleet: Fleet, observed: Observed) -> OrphanNames | None:
    """Names to search for; None when there can be no orphaned resources or none may be deleted.

    Without a scale set and its serial numbers nothing is known about former VMs.
    """
    floor = _floor(fleet, observed)
    if floor is None:
        return None
    return OrphanNames(fleet.vm_prefix, floor, _present(observed), _own(observed))


def names_to_search(fleet: Fleet, observed: Observed) -> OrphanNames | None:
    """Names to search for VMs that the list lacks; None if no VM may be created or deleted.

    If the scale set has lost its tags, its serial numbers are unknown, and VMs with any number may exist.
    The result has no ``own``, which only ``find_orphans`` needs.
    """
    if is_observe_only(fleet) or not observed.exists:
        return None
    floor = _floor(fleet, observed) or MAX_SERIAL + 1
    return OrphanNames(fleet.vm_prefix, floor, _present(observed))


def _floor(fleet: Fleet, observed: Observed) -> int | None:
    serials = observed.serials
    if fleet.suspended or fleet.absent or not observed.exists:
        return None
    return serials.floor if serials is not None and serials.is_plausible else None


def _present(observed: Observed) -> frozenset[str]:
    return frozenset([member.name.lower() for member in observed.members])


def _own(observed: Observed) -> dict[str, frozenset[str]]:
    shown = {
        member.name.lower(): frozenset(one.lower() for one in member.instance.resources)
        for member in observed.managed
    }
    return {name: ids for name, ids in shown.items() if any("/disks/" in one for one in ids)}


def is_search_due(fleet: Fleet, observed: Observed, memory: Memory, now: datetime) -> bool:
    """Whether to list orphaned resources now.

    Only the process that deleted a VM knows what belonged to it, so it searches as soon as the VM has disappeared.
    """
    if owned_by_deleted.has_new_loss(memory, observed):
        return True
    searched = memory.orphans_searched_at
    complete = all_members_present(fleet, observed)
    if searched is None:
        return not complete
    return now - searched >= (COMPLETE_SEARCH_INTERVAL if complete else SEARCH_INTERVAL)


def all_members_present(fleet: Fleet, observed: Observed) -> bool:
    """Whether every settled serial number has its VM. True if there is no scale set, False if the numbers are unknown."""
    serials = observed.serials
    if not observed.exists:
        return True
    if serials is None or not serials.is_plausible:
        return False
    if len(observed.members) < serials.floor - 1:
        return False
    names, prefix = _present(observed), fleet.vm_prefix.lower()
    return names.issuperset([prefix + end for end in _name_ends(serials.floor)])


@lru_cache(maxsize=16)
def _name_ends(floor: int) -> tuple[str, ...]:
    return tuple(member_name("", serial) for serial in range(1, floor))


def orphan_query(names_to_search: OrphanNames) -> OrphanQuery:
    """The query that lists every resource that may be orphaned."""
    return OrphanQuery(prefix=f"{names_to_search.fleet}-")


def is_search_complete(
    names_to_search: OrphanNames, observed: Observed, found: Sequence[OrphanedResource]
) -> bool:
    """Whether the search shows a NIC or disk of every VM that is known to exist, and of at least one VM.

    Azure's lists may lag behind. A search that lacks these VMs may lack others, too.
    """
    owners = {owner.lower() for one in found if (owner := names_to_search.owner(one)) is not None}
    known = {
        member.name.lower()
        for member in observed.managed
        if (serial := names_to_search.serial(member.name)) is not None
        and serial < names_to_search.floor
        and member.instance.provisioning_state is ProvisioningState.SUCCEEDED
        and tags.ADOPTED not in member.instance.tags
    }
    # The VMs of a renamed fleet keep their names.
    present = tuple(member.name for member in observed.managed)
    return known <= owners and bool(owners or any(one.name.startswith(present) for one in found))


def unlisted_owners(
    names_to_search: OrphanNames, found: Sequence[OrphanedResource]
) -> tuple[str, ...]:
    """Names of VMs that have NICs or disks in ``found`` and are missing from the list of VMs.

    They were deleted, or the list of VMs was incomplete.
    """
    return tuple(
        sorted(
            {owner for one in found if (owner := names_to_search.missing_owner(one)) is not None}
        )
    )


def find_orphans(
    fleet: Fleet,
    names_to_search: OrphanNames,
    found: Sequence[OrphanedResource],
    memory: Memory,
) -> tuple[OrphanedResource, ...]:
    """Resources in ``found`` that deleted VMs of this fleet may have left behind, ordered by id.

    Those with a ``deleted_vm`` are certain: their mark or ``memory`` says that Azure should have deleted them with that
    VM, and their tags do not contradict it. The others are only reported.
    """
    owned = dict(memory.owned_by_deleted)
    orphans: list[OrphanedResource] = []
    for one in found:
        owner = names_to_search.former_owner(one)
        if owner is None:
            continue
        mark = tags.parse_orphan_mark(one.tags) if tags.is_owned(fleet.ref, one.tags) else None
        vm = mark.vm if mark else owned.get(one.id.lower())
        if vm is not None and vm.lower() in {owner.lower(), owned_by_deleted.EARLIER_VM}:
            orphans.append(replace(one, deleted_vm=owner if _has_our_tag(fleet, one) else None))
        elif _may_be_ours(fleet, one):
            orphans.append(replace(one, deleted_vm=None))
    return tuple(sorted(orphans, key=lambda one: one.id.lower()))


def _has_our_tag(fleet: Fleet, resource: OrphanedResource) -> bool:
    """Whether ``evenkeel-owner`` permits deleting a resource. A user may have removed or changed it to keep the resource.

    Only disks get the tag when they are created.
    """
    has_none = resource.kind is not OrphanKind.DISK and tags.OWNER not in resource.tags
    return has_none or tags.is_owned(fleet.ref, resource.tags)


def _may_be_ours(fleet: Fleet, resource: OrphanedResource) -> bool:
    """Whether Evenkeel may have created a resource. A disk has its VM's tags then; a NIC or an address has none."""
    if resource.kind is OrphanKind.DISK:
        return tags.is_owned(fleet.ref, resource.tags)
    return resource.tags.keys() <= {tags.LEFT_OVER, tags.HOLD}


@lru_cache(maxsize=4096)  # each plan asks for the same names
def _split(fleet: str, name: str) -> tuple[str, int, str] | None:
    """VM name, serial number and rest: ``("web-000003", 3, "-nic")`` for ``web-000003-nic``."""
    found = _AFTER_FLEET.match(name, len(fleet))
    if found is None or name[: len(fleet)].lower() != fleet.lower():
        return None
    return name[: found.end(1)], int(found[1]), found[2]
