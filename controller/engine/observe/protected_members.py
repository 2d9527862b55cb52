"""Reads Azure's instance protection of the VMs that a plan deletes, that a rollout waits for, or whose part of a cost limit it gives away.

Azure shows the protection only for one VM at a time, so it is read for the candidates: of deletions, as many as one batch has. Others are
read only after some were found protected. Without the permission to read it, deletions continue as if there were none.
"""

from __future__ import annotations

from collections import Counter
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, cast

from controller.core.cost.record import parse_record
from controller.core.model import tag_values, tags
from controller.core.model.disruptions import Stage
from controller.core.model.reasons import Reason
from controller.core.protection.disruption_blockers import LASTING
from controller.core.scaling.batches import MAX_DELETE_BATCH, delete_batch
from controller.engine.observe.retries import read_with_retries
from controller.spec.values import Action
from providers.errors import ProviderError
from providers.protection import ProtectionReader

if TYPE_CHECKING:
    from collections.abc import Collection

    from controller.core.model.observed import Observed
    from controller.core.model.steps import Plan
    from controller.engine.observe.observation import FleetObservation
    from controller.engine.pass_context import PassContext


def needs_protection(context: PassContext, observation: FleetObservation, planned: Plan) -> bool:
    """Whether the plan takes a VM whose protection has not been read, and the provider can read it."""
    unread = _candidates(observation, planned) - observation.protection_read
    # Most plans take no VM, and the check of a protocol is slow.
    return bool(unread) and isinstance(context.provider, ProtectionReader)


async def read_protection(
    context: PassContext, observation: FleetObservation, planned: Plan
) -> FleetObservation:
    """Add to the observation which of these VMs are protected. Raises ``ProviderError``."""
    fleet, observed = observation.fleet, observation.observed
    unread = _candidates(observation, planned) - observation.protection_read
    unread |= _likely_next(observation, unread)
    reader = cast("ProtectionReader", context.provider)
    read = partial(reader.protected_instances, fleet.ref, sorted(unread))
    protected = await read_with_retries(read, context.clock)
    return replace(
        observation,
        observed=_marked(observed, protected) if protected else observed,
        protection_read=observation.protection_read | unread,
    )


def _candidates(observation: FleetObservation, planned: Plan) -> frozenset[str]:
    # VMs are read when they are marked or drained, so that no other VM is created for one that must stay.
    begun = (
        one.instance
        for one in planned.disruptions
        if one.action in {Action.REPLACE, Action.REIMAGE} and planned.leaving is not None
        if one.action is Action.REIMAGE
        or one.stage is Stage.DRAINING
        or (one.stage is Stage.MARKED and one.instance not in planned.replacing)
    )
    parked = (
        one.instance
        for one in planned.operations
        if one.reason is Reason.WARM_POOL and one.action is Action.DEALLOCATE
    )
    deleted = (*planned.victims[:MAX_DELETE_BATCH], *delete_batch(observation.fleet, planned))
    return frozenset((*deleted, *begun, *parked, *_freeing_money(observation.observed, planned)))


def _likely_next(observation: FleetObservation, candidates: frozenset[str]) -> frozenset[str]:
    """Return one more VM of a candidate's pool for each that was found protected, so that a protected pool needs few plans.

    Plans mostly take VMs in the order of their age, so these are the ones with the nearest serial numbers.
    """
    owned, known = observation.observed.owned, observation.protection_read | candidates
    protected = Counter(vm.pool for vm in owned if vm.instance.protected)
    positions = {vm.pool: index for index, vm in enumerate(owned) if vm.name in candidates}
    likely: list[str] = []
    for pool, position in positions.items():
        by_distance = sorted(
            (abs(index - position), vm.name)
            for index, vm in enumerate(owned)
            if vm.pool == pool and vm.name not in known
        )
        likely += [name for _, name in by_distance[: protected[pool]]]
    return frozenset(likely)


def needs_awaited(context: PassContext, observation: FleetObservation, planned: Plan) -> bool:
    """Whether a rollout waits for VMs that may all be protected, and the provider can read that."""
    return bool(_awaited(observation, planned)) and isinstance(context.provider, ProtectionReader)


async def read_awaited(
    context: PassContext, observation: FleetObservation, planned: Plan
) -> FleetObservation:
    """Read the VMs of each such rollout until one is not protected. The plan takes none of them, so a failed read does not stop it."""
    reader = cast("ProtectionReader", context.provider)
    read, protected = set(observation.protection_read), set[str]()
    with suppress(ProviderError):
        for names in _awaited(observation, planned):
            # The batches double, because mostly the first VM is not protected.
            start = 0
            while batch := names[start : 2 * start + 1]:
                request = partial(reader.protected_instances, observation.fleet.ref, batch)
                found = await read_with_retries(request, context.clock) or ()
                read.update(batch)
                protected.update(found)
                if len(found) < len(batch):
                    break
                start += len(batch)
    observed = _marked(observation.observed, protected) if protected else observation.observed
    return replace(observation, observed=observed, protection_read=frozenset(read))


def _awaited(observation: FleetObservation, planned: Plan) -> list[list[str]]:
    """Return the VMs to replace of each rollout that takes none now. If all of them are protected, it is held or done."""
    drifted = [work for work in planned.disruptions if work.reason is Reason.DRIFTED]
    running = {rollout.pool for rollout in planned.rollouts if rollout.is_running}
    waiting = running - {work.pool for work in drifted if work.stage is not Stage.PENDING}
    by_pool: dict[str, list[str]] = {}
    for work in drifted:
        is_kept = work.waits and work.waits.reason in LASTING
        if work.pool in waiting and work.action is Action.REPLACE and not is_kept:
            by_pool.setdefault(work.pool, []).append(work.instance)
    return [names for names in by_pool.values() if observation.protection_read.isdisjoint(names)]


def _freeing_money(observed: Observed, planned: Plan) -> list[str]:
    """Return the VMs of pools that shrink, if the plan gives another pool a part of a cost limit. They go only after it is spent."""
    recorded = dict(planned.records).get(tags.COST)
    if not recorded:
        return []
    before, after = (
        Counter(part.pool for part in parse_record(value).elements())
        for value in (tag_values.read(observed, tags.COST), recorded)
    )
    before = before or Counter(vm.pool or "" for vm in observed.owned)
    shrinking = before - after if after - before else ()
    return [vm.name for vm in observed.owned if (vm.pool or "") in shrinking]


def _marked(observed: Observed, protected: Collection[str]) -> Observed:
    names = {name.lower() for name in protected}
    members = tuple(
        replace(one, instance=replace(one.instance, protected=True))
        if one.name.lower() in names
        else one
        for one in observed.members
    )
    return replace(observed, members=members)
