"""Asks the autoscaler for the count of each pool.

Only a process with samples decides about pools with ``autoscale``. Every process returns a pool with ``replicas`` to that
number after an override.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.autoscale import counts, edits
from controller.core.autoscale.decide import decide
from controller.core.autoscale.members import members_of
from controller.core.autoscale.replicas import KEPT_STARTUPS, basis_of, parse_counts
from controller.core.model.autoscale import State
from controller.core.model.availability import CREATION_TIMEOUT, Answer, Phase, classify
from controller.core.rollout.progress import key_of_pool
from controller.spec.values import Autoscale

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping
    from datetime import datetime

    from controller.core.autoscale.decision import Decision
    from controller.core.autoscale.replicas import PoolCount
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.metric_samples import Series
    from controller.core.model.observed import Member, ScalingMemory
    from controller.spec.values import Pool

type SamplesOf = Callable[[Pool], Mapping[str, Series]]
"""Returns the samples of a pool by the name of the metric."""

_CLOCK_DIFFERENCE = timedelta(minutes=1)
_LONGEST_GAP = timedelta(minutes=6)
"""After a longer time without an observation, it is too uncertain when a VM began to serve."""


@dataclass(frozen=True, slots=True)
class Decided:
    """The value of ``evenkeel-replicas``, what to remember, and the decisions by pool name."""

    tag_value: str
    remembered: ScalingMemory
    decisions: Mapping[str, Decision]


def decide_counts(context: PlanningContext, samples_of: SamplesOf | None) -> Decided:
    """Decide the counts of a fleet. Without ``samples_of``, pools with ``autoscale`` keep theirs."""
    fleet, observed = context.fleet, context.observed
    entries, existing = counts.read_counts(fleet, observed), counts.count_members(fleet, observed)
    remembered = after_observation(context)
    starting = {name for name, _ in remembered.starting}
    decisions: dict[str, Decision] = {}
    followed: list[Autoscale] = []
    for pool in (one for one in fleet.pools if one.name in entries):
        entries[pool.name] = _with_last_basis(context, pool, entries[pool.name])
        if pool.autoscale and samples_of is None:
            continue
        entry = _with_last_replicas(context, pool, entries[pool.name])
        entry, remembered = _with_startups(context, pool, entry, remembered)
        decision = decide(
            pool.autoscale or Autoscale.fixed(pool.replicas),
            samples_of(pool) if samples_of and pool.autoscale else {},
            entry.state,
            members_of(context, pool, existing[pool.name], entry.highest, starting),
            context.now,
        )
        if pool.autoscale:
            known = (pool.autoscale, *context.memory.scaling.rules)
            earlier = next((rules for rules in known if basis_of(rules) == entry.basis), None)
            entry, decision = edits.judge(pool.autoscale, earlier, entry, decision)
            followed += filter(None, [pool.autoscale, earlier])
        decisions[pool.name] = decision
        # The plan records a lowered maximum when its deletions are approved.
        entries[pool.name] = entry if decision.is_edit else entry.with_state(decision.state)
    text = counts.tag_value(fleet, observed, entries)
    return Decided(text, replace(remembered, rules=tuple(followed), counts=text), decisions)


def _with_last_basis(context: PlanningContext, pool: Pool, entry: PoolCount) -> PoolCount:
    """If the scale set has lost its tags, a process that has seen them knows which rules the count follows."""
    if context.observed.serials or counts.stored_text(context.observed):
        return entry
    last = parse_counts(context.memory.scaling.counts).get(key_of_pool(pool.name))
    return replace(entry, basis=last.basis) if last and last.basis else entry


def _with_last_replicas(context: PlanningContext, pool: Pool, entry: PoolCount) -> PoolCount:
    """Begin with the ``replicas`` of the previous spec if the pool lacks some of these VMs."""
    last = dict(context.memory.scaling.replicas).get(pool.name, 0)
    stored = parse_counts(counts.stored_text(context.observed))
    if last <= entry.count or key_of_pool(pool.name) in stored:
        return entry
    return entry.with_state(State(last))


def _with_startups(
    context: PlanningContext, pool: Pool, entry: PoolCount, remembered: ScalingMemory
) -> tuple[PoolCount, ScalingMemory]:
    """Move measured times into the entry when no VM is starting, so that a scale-out needs one write for all."""
    own = [duration for name, duration in remembered.startups if name == pool.name]
    is_starting = any(context.pools[name] is pool for name, _ in remembered.starting)
    if is_starting and len(own) < KEPT_STARTUPS:
        return entry, remembered
    others = tuple(one for one in remembered.startups if one[0] != pool.name)
    return entry.with_startups(own), replace(remembered, startups=others)


def after_observation(context: PlanningContext) -> ScalingMemory:
    """Remember which VMs are starting, and the times of those that have begun to serve."""
    known, now = context.memory.scaling, context.now
    before = dict(known.starting)
    is_recent = known.observed_at is not None and abs(now - known.observed_at) <= _LONGEST_GAP
    deadline = max(
        CREATION_TIMEOUT, timedelta(minutes=context.fleet.update.progress_deadline_minutes)
    )
    starting, measured = [], []
    for member in context.by_phase.active:
        pool = context.pools[member.name]
        since = before.get(member.name) or _first_seen(context, member)
        if since is None or pool.autoscale is None or now - since > deadline:
            continue
        if context.health[member.name] is not Answer.YES:
            starting.append((member.name, since))
        elif is_recent and since == member.instance.created_at and since < now:
            measured.append((pool.name, now - since))
    return replace(
        known,
        observed_at=now,
        members=frozenset(one.name for one in context.observed.owned),
        starting=tuple(starting),
        startups=(*known.startups, *measured),
    )


def _first_seen(context: PlanningContext, member: Member) -> datetime | None:
    """Return since when a VM is starting that was no member at the last observation; None for others.

    That is the time of its creation only if it certainly has not served since.
    """
    known, created = context.memory.scaling, member.instance.created_at
    if member.name in known.members or member.adopted:
        return None
    is_new = (
        created is not None
        and known.observed_at is not None
        and created >= known.observed_at - _CLOCK_DIFFERENCE
    )
    if is_new or classify(member.instance, context.now) is Phase.CREATING:
        return created or context.now
    if known.observed_at is not None:
        return context.now  # It comes from the warm pool.
    # A new process does not give a VM its time again: it may have served, and failed since.
    return min(created + _CLOCK_DIFFERENCE, context.now) if created else None
