"""What a pass has to read in addition while VMs are marked, or a rollout may need an earlier template or image."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.context.planning_context import count_active
from controller.core.disruption import disruption_records
from controller.core.disruption.backend_pool_tag import recorded_pools
from controller.core.disruption.operations_record import key_of_operation, read_operations
from controller.core.disruption.pace import read_pace
from controller.core.disruption.quarantine_record import lost_requests
from controller.core.lifecycle import tag_copies
from controller.core.model import roles, tag_values
from controller.core.model.serials import member_name, read_open_serials
from controller.core.model.tags import ROLE
from controller.core.model.unclaimed import find_unclaimed
from controller.core.placement.network_preflight import backend_pools_in
from controller.core.protection.limits import is_observe_only
from controller.core.rollout import versions
from controller.core.rollout.member_tags import differing_tags
from controller.core.rollout.progress import State, key_of_pool, read_progress
from controller.core.warm_pool import record as warm_pool
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.model.observed import Member, Memory, Observed
    from controller.spec.values import Fleet
    from providers.base import Document

STORE_RETRY_INTERVAL = timedelta(minutes=1)
_LIST_LAG = timedelta(minutes=5)


def names_to_read(fleet: Fleet, observed: Observed, memory: Memory) -> tuple[str, ...]:
    """Return the VMs to read by name, because a list may show them as they were before a request, or not at all."""
    found = disruption_records.read_records(observed)
    members = {disruption_records.key_of(one): one for one in observed.members} if found else {}
    changing = [
        members[record.key].name
        for record in found
        if record.key in members
        and record.action is not Action.REPLACE
        and not record.waits
        and not record.is_by_person
    ]
    # The record of a VM that no longer exists is removed. That must not happen to one that is only missing in the list.
    unlisted = [
        member_name(fleet.vm_prefix, int(record.key)) if record.key.isdecimal() else record.key
        for record in found
        if record.reason
        and record.key not in members
        and (record.has_no_traffic or record.action is not Action.REPLACE)
    ]
    recent = {
        name for name, _, moment in memory.tagged if observed.observed_at - moment < _LIST_LAG
    }
    tagged = [
        one.name for one in observed.owned if one.name in recent and differing_tags(fleet, one)
    ]
    copied = _with_doubtful_role(fleet, observed)
    return (*changing, *unlisted, *tagged, *copied, *warm_pool.names_to_read(fleet, observed))


def _with_doubtful_role(fleet: Fleet, observed: Observed) -> list[str]:
    """An old role in the list would be taken for the truth as soon as the scale set no longer contradicts it."""
    outdated = [member for member, _ in roles.outdated_tags(observed)]
    stale = [member.name for member in outdated if ROLE in member.instance.tags]
    # Reading these only saves a second write, and their tags may never be writable.
    untagged = [member.name for member in outdated if ROLE not in member.instance.tags]
    ended = (member_name(fleet.vm_prefix, serial) for serial in roles.ended_serials(observed))
    return [*stale, *untagged[: tag_copies.MAX_PER_PASS], *ended]


def has_lost_tags(observed: Observed) -> bool:
    """Whether only the backend pools still show which VMs were drained."""
    return observed.exists and observed.serials is None


def backends_to_read(fleet: Fleet, observed: Observed) -> tuple[Member, ...]:
    """Return the VMs to look for in backend pools."""
    if not has_lost_tags(observed):
        return observed.owned
    serials = read_open_serials(fleet, observed)
    return (*observed.owned, *find_unclaimed(fleet, observed, serials, observed.observed_at))


def maybe_drained(fleet: Fleet, observed: Observed) -> frozenset[str]:
    """Return the VMs that a hook may have drained without a record. Nothing shows which, so after a loss of the tags that is all.

    A fleet that is only observed calls no hook, so the doubt would last and none of its VMs would count as ready.
    """
    can_cancel = fleet.drain and fleet.drain.hooks and not is_observe_only(fleet)
    if not (can_cancel and tag_values.may_be_lost(observed)):
        return frozenset()
    return frozenset(member.name for member in backends_to_read(fleet, observed))


def backend_pools_to_read(fleet: Fleet, observed: Observed) -> tuple[str, ...]:
    """Return the backend pools to read: all that are in use, if a VM is or may be drained."""
    found = disruption_records.read_records(observed)
    has_drain = any(record.has_no_traffic or record.is_drain_wanted for record in found)
    is_drained = has_drain or lost_requests(observed)
    may_be_drained = is_drained or read_pace(observed).undrained or has_lost_tags(observed)
    # Work must know which VMs get no connections, also while it waits for them.
    may_begin = len(observed.owned) > fleet.count or found or _awaits_restart(fleet, observed)
    # A command drains a VM also if the spec has no ``drain``.
    if not (may_be_drained or (fleet.drain and may_begin)):
        return ()
    in_use = (
        *(recorded_pools(fleet, member) for member in observed.owned),
        *map(backend_pools_in, versions.known_templates(fleet, observed)),
    )
    return tuple({pool.lower(): pool for pools in in_use for pool in pools}.values())


def _awaits_restart(fleet: Fleet, observed: Observed) -> bool:
    """Whether an operation or a maintenance is still to come. While the floor forbids it, its VM has no record."""
    reach = read_operations(observed) if fleet.operations else {}
    keys = reach.keys() & map(key_of_operation, fleet.operations)
    return not all(reach[key].is_complete for key in keys) or (
        fleet.update.is_given and any(vm.instance.maintenance_until for vm in observed.owned)
    )


def is_store_due(observed: Observed, memory: Memory) -> bool:
    """Whether to read the stored templates: once, and again while the scale set refers to one that this process lacks."""
    if memory.versions is None or memory.versions_read_at is None:
        return True
    is_recent = abs(observed.observed_at - memory.versions_read_at) < STORE_RETRY_INTERVAL
    return not is_recent and (
        bool(memory.store_error) or versions.lacks_version(observed, memory.versions)
    )


def image_check_interval(observed: Observed, memory: Memory) -> timedelta:
    """Return how long an image is known to exist: an hour, but a minute if a rollback may be near or creations are refused."""
    is_rolling = any(one.state is State.ROLLING for one in read_progress(observed).values())
    is_urgent = memory.unavailable or (
        is_rolling and (memory.not_serving_since or memory.unconfirmed_since)
    )
    return timedelta(minutes=1 if is_urgent else 60)


def images_to_check(fleet: Fleet, observed: Observed) -> dict[str, Document]:
    """Return the images that new VMs may get in place of the one that the spec names, by their keys."""
    return {versions.image_key(image): image for image in _images(fleet, observed)}


def _images(fleet: Fleet, observed: Observed) -> Iterator[Document]:
    recorded, present = (
        read_progress(observed),
        count_active(fleet, observed, observed.observed_at),
    )
    has_disruptions = any(
        not record.waits and not record.is_by_person
        for record in disruption_records.read_records(observed)
    )
    for pool in fleet.pools:
        progress = recorded.get(key_of_pool(pool.name))
        if progress is None:
            continue
        is_edited = not versions.has_digest(versions.version_of(pool), progress.target)
        if not (
            is_edited
            or has_disruptions
            or progress.state is State.ROLLING
            or present[pool.name] < pool.count
        ):
            continue
        is_over = progress.state in {State.IDLE, State.DONE} and not is_edited
        for digest, version in (
            (progress.target, progress.image),
            (progress.good, progress.good_image),
        ):
            found = versions.find_version(observed.versions, digest)
            if found and (not is_over or (version and digest == progress.target)):
                yield versions.image_of(found.template, version)
