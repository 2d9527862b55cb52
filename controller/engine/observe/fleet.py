"""Observes one fleet: first its scale set and VMs, then what its features need, in the order of ``READERS``.

Failed reads that a plan depends on are retried a few times. After that the error is raised, and the pass ends without
changes. A list that contradicts itself counts as a failed read.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, cast

from controller.core.cleanup import orphan_deletion, orphans, owned_by_deleted
from controller.core.context import failed_deletions, memory_updates, pending_deletions
from controller.core.disruption import reads
from controller.core.lifecycle import extensions, health_reads, set_up_record, unlisted
from controller.core.migration.record import read_record
from controller.core.migration.state import needs_old_set
from controller.core.model import tags, unavailable_offerings, young_spot
from controller.core.model.existing_set import as_it_exists
from controller.core.model.interventions import with_interventions, with_kept_pause
from controller.core.model.observed import Memory
from controller.core.model.snapshots import read_snapshot, update_members
from controller.core.placement import network_preflight
from controller.core.warm_pool import record as warm_pool
from controller.engine.observe.autoscale import read_counts
from controller.engine.observe.companions import read_companions
from controller.engine.observe.gone_vms import read_gone
from controller.engine.observe.image_versions import read_image_versions
from controller.engine.observe.observation import FleetObservation
from controller.engine.observe.quota_ahead import read_forecast
from controller.engine.observe.retries import read_with_retries
from controller.engine.observe.stateful import read_slots
from controller.engine.observe.surroundings import read_backend_pools, read_images
from controller.engine.observe.templates import read_templates
from controller.engine.observe.waves import read_waves
from providers.base import OrphanQuery
from providers.errors import Forbidden, ProviderError, Rejected, Transient
from providers.middleware import reads_parts
from providers.migration import old_set_control
from providers.moved import forward

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping, Sequence
    from datetime import datetime

    from controller.core.cleanup.orphans import OrphanNames
    from controller.core.model.observed import Observed
    from controller.engine.pass_context import PassContext
    from controller.engine.system.clock import Clock
    from controller.spec.values import Fleet
    from providers.base import Catalog, OrphanedResource, Provider, ScaleSet, ScaleSetSnapshot
    from providers.observation import PartReader


@dataclass(frozen=True, slots=True)
class Reader:
    """What a feature adds to the observation. By default every fleet needs it."""

    name: str
    read: Callable[[PassContext, FleetObservation], Awaitable[FleetObservation]]
    is_needed: Callable[[Fleet], bool] = lambda _: True


async def read_notices(context: PassContext, observation: FleetObservation) -> FleetObservation:
    """Add the eviction notices that VMs have sent to this process."""
    received = context.services.notices
    notices = received(observation.fleet) if received else None
    if not notices:
        return observation
    return replace(observation, observed=replace(observation.observed, notices=notices))


async def read_evictions(context: PassContext, observation: FleetObservation) -> FleetObservation:
    """Add to the memory which young Spot VMs exist, and which have disappeared. It sends no request."""
    memory = young_spot.after_observation(
        observation.memory, observation.observed, observation.fleet.count, context.clock.now
    )
    return replace(observation, memory=memory)


READERS = (
    Reader("earlier templates", read_templates),
    Reader("eviction notices", read_notices),
    # It may find VMs that the list lacked, so it precedes all that counts them.
    Reader("gone VMs", read_gone, lambda fleet: bool(fleet.gone_hooks)),
    # From here on, the replicas of the fleet are the counts in force.
    Reader("counts", read_counts),
    Reader("evictions", read_evictions),
    Reader("images", read_images, lambda fleet: fleet.update.rolling),
    Reader("image versions", read_image_versions, lambda fleet: bool(fleet.update.image)),
    Reader("waves", read_waves),
    Reader("backend pools", read_backend_pools),
    Reader("companions", read_companions),
    Reader(
        "quota forecast", read_forecast, lambda fleet: any(pool.autoscale for pool in fleet.pools)
    ),
    Reader("slots", read_slots, lambda fleet: bool(fleet.identity)),
)
"""The reads that follow the list of VMs. Each sees the results of those above it, and sends only the requests that are due."""


async def observe(context: PassContext, fleet: Fleet, memory: Memory) -> FleetObservation:
    """Read everything that the first plan of a pass needs. Raises ``ProviderError``."""
    try:
        observation = await observe_fleet(fleet, context.provider, context.clock, memory=memory)
    except ProviderError:
        if context.others is not None:
            context.others.add_failure(fleet)
        raise
    for reader in READERS:
        if reader.is_needed(observation.fleet):
            observation = await reader.read(context, observation)
    return observation


async def observe_fleet(
    fleet: Fleet, provider: Provider, clock: Clock, *, memory: Memory | None = None
) -> FleetObservation:
    """List the VMs and the catalog, then read VMs by name where the list may be outdated.

    ``memory`` is that of the previous pass of this process. Raises the ``ProviderError`` of the first read that failed
    after all retries.
    """
    ref = fleet.ref

    async def read_list() -> ScaleSetSnapshot:
        return _validated(await provider.observe(ref))

    snapshot = await read_with_retries(read_list, clock)
    observed = replace(
        read_snapshot(ref, snapshot),
        clock_since=memory.clock_since if memory else None,
        exact_times=memory.exact_times if memory else (),
    )
    observed = with_kept_pause(fleet, observed, memory.pause if memory else "")
    fleet = with_interventions(fleet, observed.scale_set)
    observed = await read_old_set(fleet, provider, clock, observed)
    # The network matters only for creations, so it is read only if VMs are missing.
    network = network_preflight.question(fleet, observed, observed.observed_at)

    location = as_it_exists(fleet, observed.scale_set).ref.location

    async def read_catalog() -> Catalog:
        return await provider.catalog(ref.subscription, location, network)

    observed = replace(observed, catalog=await read_with_retries(read_catalog, clock))
    known = unlisted.forget_if_outdated(fleet, observed, memory or Memory())
    unreported = health_reads.unreported(fleet, observed)
    names = tuple(
        dict.fromkeys(
            (
                *unlisted.names_to_read(fleet, observed, known),
                *reads.names_to_read(fleet, observed, known),
                *health_reads.names_to_read(unreported, known, observed.observed_at),
            )
        )
    )
    if names:
        found = await observe_members(fleet, provider, clock, names=names)
        observed = update_members(ref, observed, found, names)
    observed = set_up_record.with_remembered(observed, known)
    observed, known = health_reads.with_reports(observed, known, unreported, names)
    observed = warm_pool.with_recovered(fleet, extensions.as_owned_by(fleet, observed))
    remembered = update_memory(observed, known, clock.now)
    observation = await _read_orphans(
        fleet, provider, clock, FleetObservation(fleet, observed, remembered)
    )
    return replace(
        observation, memory=unlisted.remember(fleet, observation.observed, observation.memory)
    )


async def read_old_set(
    fleet: Fleet, provider: Provider, clock: Clock, observed: Observed
) -> Observed:
    """Read the old set of a migration. A lasting refusal stops only the migration; other errors are raised."""
    migration = fleet.migration
    if migration is None or not needs_old_set(fleet, observed):
        return observed
    # A drain must be undone also if it has been removed from the spec.
    record = read_record(observed, migration)
    traffic = fleet.drain is not None or bool(record and record.marks)
    try:
        read = partial(
            old_set_control(provider).old_set, fleet.ref, migration.source, traffic=traffic
        )
        return replace(observed, old_set=await read_with_retries(read, clock), old_set_error="")
    except (Forbidden, Rejected) as error:
        return replace(observed, old_set_error=str(error))


async def _read_orphans(
    fleet: Fleet, provider: Provider, clock: Clock, observation: FleetObservation
) -> FleetObservation:
    """Search for orphaned resources if that is due. If they cannot be read, none are deleted.

    A new process cannot tell from memory whether a VM list is complete. It searches in every pass
    until a search has succeeded.
    """
    names_to_search = orphans.names_to_search(fleet, observation.observed)
    now = clock.now
    is_known = observation.memory.all_known_below is not None
    if names_to_search is None or (fleet.absent and is_known):
        return observation
    searched_now = replace(observation, memory=replace(observation.memory, orphans_searched_at=now))
    if not orphans.is_search_due(fleet, observation.observed, observation.memory, now):
        # A complete fleet is searched within an hour, so short commands need not do it. After a lost VM it is due at once.
        searched_since = observation.memory.orphans_searched_at or now - orphans.SEARCH_INTERVAL
        return replace(
            observation, memory=replace(observation.memory, orphans_searched_at=searched_since)
        )
    try:
        updated, listed = await _read_resource_lists(
            fleet, provider, clock, searched_now, names_to_search
        )
    except ProviderError as error:
        if is_known:
            return searched_now
        return replace(observation, unconfirmed=error)
    if listed is None:
        return updated
    return await _read_found_orphans(fleet, provider, clock, updated, listed)


async def _read_resource_lists(
    fleet: Fleet,
    provider: Provider,
    clock: Clock,
    observation: FleetObservation,
    names_to_search: OrphanNames,
) -> tuple[FleetObservation, tuple[OrphanedResource, ...] | None]:
    """List network interfaces, disks and addresses, and read the VMs that they belong to by name.

    A VM list may be incomplete without any sign of it; these lists come from other services.
    If Azure refuses to list them, all VMs that may exist are read by name once.
    """
    listed: tuple[OrphanedResource, ...] | None = None
    with suppress(Forbidden, Rejected):
        query = unlisted.search_query(
            fleet, observation.observed, names_to_search, observation.memory
        )
        listed = (await provider.observe(fleet.ref, (), query)).orphans
    names = unlisted.names_after_search(
        fleet, observation.observed, observation.memory, names_to_search, listed or ()
    )
    updated = replace(
        observation, memory=replace(observation.memory, all_known_below=names_to_search.floor)
    )
    if not names:
        return updated, listed
    found = await observe_members(fleet, provider, clock, names=names)
    return replace(
        updated, observed=update_members(fleet.ref, updated.observed, found, names)
    ), listed


async def _read_found_orphans(
    fleet: Fleet,
    provider: Provider,
    clock: Clock,
    observation: FleetObservation,
    listed: Sequence[OrphanedResource],
) -> FleetObservation:
    """Add the orphaned resources from the lists, after reading each that may be deleted. Unchanged after an error."""
    names_to_search, now = orphans.orphan_names(fleet, observation.observed), clock.now
    if names_to_search is None or observation.observed.locks is None:
        return observation
    found = orphans.find_orphans(fleet, names_to_search, listed, observation.memory)
    observed = replace(observation.observed, orphans=found)
    # A short list does not show that Azure has deleted what it lacks.
    if orphans.is_search_complete(names_to_search, observed, listed):
        memory = owned_by_deleted.after_search(observation.memory, names_to_search.present, listed)
        observation = replace(observation, memory=memory)
    asked = orphan_deletion.to_confirm(observed, names_to_search, now)
    if not asked:
        return replace(observation, observed=observed)
    try:
        confirmed = await observe_orphans(fleet, provider, clock, asked)
    except ProviderError:
        return observation
    return replace(observation, observed=orphan_deletion.with_confirmed(observed, confirmed))


async def observe_orphans(
    fleet: Fleet, provider: Provider, clock: Clock, asked: Mapping[str, str]
) -> ScaleSetSnapshot:
    """Read orphaned resources one by one, with their present locks. Raises ``ProviderError``."""

    async def read() -> ScaleSetSnapshot:
        return await provider.observe(fleet.ref, (), OrphanQuery(named=asked))

    return await read_with_retries(read, clock)


async def observe_each_member(
    fleet: Fleet, provider: Provider, clock: Clock, observed: Observed, only: Sequence[str] = ()
) -> Observed:
    """Read each managed VM by name, or ``only`` these, because the VM list may lag behind deletions.

    A scale-in planned with VMs that no longer exist would delete too many others. Returns ``observed`` itself if the
    list was right, so that its plan is not made again. Raises ``ProviderError``.
    """
    names = only or [member.name for member in observed.owned]
    found = await observe_members(fleet, provider, clock, names=names)
    fresh = extensions.as_owned_by(fleet, update_members(fleet.ref, observed, found, names))
    return observed if _vm_facts(fresh) == _vm_facts(observed) else fresh


def _vm_facts(observed: Observed) -> object:
    """Return what a read of single VMs can change, including the fields that ``==`` of a VM leaves out."""
    instances = (member.instance for member in observed.members)
    uncompared = [(vm.unique_id, vm.is_brief, vm.host_name) for vm in instances]
    return observed.members, observed.locks, uncompared


async def observe_members(
    fleet: Fleet, provider: Provider, clock: Clock, *, names: Sequence[str]
) -> ScaleSetSnapshot:
    """Read VMs one by one: without lag, and with their present locks.

    Without names it reads only the scale set. Raises ``ProviderError``.
    """

    async def read() -> ScaleSetSnapshot:
        return await provider.observe(fleet.ref, tuple(names))

    return await read_with_retries(read, clock)


async def observe_scale_set(fleet: Fleet, provider: Provider, clock: Clock) -> ScaleSet | None:
    """Read the scale set, without its locks if the provider can. Raises ``ProviderError``."""
    if not reads_parts(provider):
        return (await observe_members(fleet, provider, clock, names=())).scale_set
    reader = cast("PartReader", provider)
    return await read_with_retries(partial(reader.observe_scale_set, fleet.ref), clock)


def update_memory(observed: Observed, memory: Memory | None, now: datetime) -> Memory:
    """Combine what this process remembers with the tags of the scale set and with failed or deleted VMs."""
    set_tags = observed.scale_set.tags if observed.scale_set else {}
    known = unavailable_offerings.decode(set_tags.get(tags.UNAVAILABLE_SIZES), now)
    remembered = unavailable_offerings.remember(memory or Memory(), known, now)
    learned = unavailable_offerings.learn_from_failures(remembered, observed, now)
    pending = pending_deletions.remember(learned, observed, now)
    pending = memory_updates.after_observation(pending, observed, now)
    return owned_by_deleted.after_observation(
        failed_deletions.remember(pending, observed, now), observed
    )


def _validated(snapshot: ScaleSetSnapshot) -> ScaleSetSnapshot:
    """Raise ``Transient`` for a list that cannot be complete, because a missing VM must not count as deleted."""
    names = [instance.name.lower() for instance in snapshot.instances]
    if not snapshot.complete:
        raise Transient("ShortList", "the VM list is incomplete")
    if len(set(names)) < len(names):
        raise Transient("TornList", "the VM list contains a name twice")
    if snapshot.scale_set is None and names:
        raise Transient("TornList", "VMs are listed, but their scale set is not")
    return snapshot


if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
