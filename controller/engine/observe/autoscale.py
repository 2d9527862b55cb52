"""Decides the counts of a fleet's pools between the observation and the plan."""

from __future__ import annotations

import math
from dataclasses import dataclass, field, replace
from functools import partial
from typing import TYPE_CHECKING

from controller.core.autoscale import counts
from controller.core.autoscale.deciding import decide_counts
from controller.core.model.existing_set import as_it_exists
from controller.core.model.metric_samples import IDLE_FIRST
from controller.core.placement import network_preflight
from controller.core.plan import observe_context
from controller.core.protection.limits import is_observe_only
from controller.engine.observe.retries import read_with_retries

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime

    from controller.core.autoscale.decision import Decision
    from controller.core.model.observed import Memory, Observed
    from controller.engine.observe.observation import FleetObservation
    from controller.engine.pass_context import PassContext
    from controller.engine.services import SampleSource
    from controller.engine.system.clock import Clock
    from controller.spec.values import Fleet
    from providers.base import Provider


@dataclass(frozen=True, slots=True)
class Counted:
    """The observation with the counts to plan for, the updated memory, and the decisions by pool name."""

    observed: Observed
    memory: Memory
    decisions: Mapping[str, Decision] = field(default_factory=dict)


async def read_counts(context: PassContext, observation: FleetObservation) -> FleetObservation:
    """Decide the counts from the latest metrics, and give them to the pools. Raises ``ProviderError``."""
    fleet, before, samples = observation.fleet, observation.observed, context.services.samples
    counted = count_pools(fleet, with_jobs(fleet, before, samples), observation.memory, samples)
    observed = await read_network(fleet, context.provider, context.clock, before, counted.observed)
    return replace(
        observation,
        fleet=counts.with_counts(fleet, observed),
        observed=observed,
        memory=counted.memory,
        decisions=counted.decisions,
    )


async def read_network(
    fleet: Fleet, provider: Provider, clock: Clock, before: Observed, counted: Observed
) -> Observed:
    """Read the parts of the network that are needed only because a count has been raised. Raises ``ProviderError``."""
    if counted is before:
        return counted
    network = network_preflight.question(fleet, counted, counted.observed_at)
    if network in {None, network_preflight.question(fleet, before, before.observed_at)}:
        return counted
    ref = as_it_exists(fleet, counted.scale_set).ref
    read = partial(provider.catalog, ref.subscription, ref.location, network)
    return replace(counted, catalog=await read_with_retries(read, clock))


def count_pools(
    fleet: Fleet, observed: Observed, memory: Memory, source: SampleSource | None
) -> Counted:
    """Decide the counts of pools with ``autoscale`` or an override. Other fleets only remember their ``replicas``."""
    if is_observe_only(fleet) or not counts.read_counts(fleet, observed):
        return Counted(observed, _with_replicas(fleet, observed, memory))
    context = observe_context(fleet, observed, memory, observed.observed_at)
    decided = decide_counts(context, None if source is None else partial(source.samples, fleet))
    return Counted(
        replace(observed, decided_counts=decided.tag_value),
        _with_replicas(fleet, observed, replace(memory, scaling=decided.remembered)),
        decided.decisions,
    )


def with_jobs(fleet: Fleet, observed: Observed, source: SampleSource | None) -> Observed:
    """Add what has been read of the metric of ``scaleIn.idleFirst``, in all pools."""
    if source is None or not fleet.scale_in.idle_metric:
        return observed
    found = [one for pool in fleet.pools if (one := source.samples(fleet, pool).get(IDLE_FIRST))]
    if not found:
        return observed
    members = {name: value for one in found for name, value in one.members.items()}
    sought = {name: since for one in found for name, since in one.sought.items()}
    worst = next((one for one in found if one.problem), found[0])
    return replace(observed, jobs=replace(worst, members=members, sought=sought))


def decisions_at(
    fleet: Fleet, observed: Observed, memory: Memory, source: SampleSource, now: datetime
) -> Mapping[str, Decision]:
    """Return what a pass at ``now`` would decide if it observed the same as an earlier one. Nothing is read."""
    return count_pools(fleet, replace(observed, observed_at=now), memory, source).decisions


def seconds_to_next_change(decisions: Mapping[str, Decision], now: datetime, longest: int) -> int:
    """Return the wait until a count can change without a new sample, at most ``longest``."""
    times = (one.next_change for one in decisions.values())
    waits = (math.ceil((one - now).total_seconds()) for one in times if one and one > now)
    return min((longest, *waits))


def _with_replicas(fleet: Fleet, observed: Observed, memory: Memory) -> Memory:
    """Remember the ``replicas`` of the spec, until ``evenkeel-replicas`` has a count for a pool that got ``autoscale``."""
    known = {} if counts.stored_text(observed) else dict(memory.scaling.replicas)
    known |= {pool.name: pool.replicas for pool in fleet.pools if pool.autoscale is None}
    return replace(memory, scaling=replace(memory.scaling, replicas=tuple(known.items())))
