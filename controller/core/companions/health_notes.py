"""Says which VMs wait for a load balancer or gateway, and marks the work as stuck when only a person can end that."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.lifecycle import backend_health
from controller.core.model.disruptions import Stage
from controller.core.model.phrases import some
from controller.core.model.reasons import Blocked, Prevented
from controller.core.rollout import advance, rollout_notes, steps
from controller.core.rollout.failures import progress_deadline
from controller.core.status.lasting_waits import goes_on

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.companions import CompanionMemory, PoolHealth
    from controller.core.model.disruptions import PoolRollout
    from controller.core.model.steps import Plan

_IGNORE = "set update.backendHealth: Ignore"


def with_backend_health(context: PlanningContext, memory: CompanionMemory, plan: Plan) -> Plan:
    """Return the plan with notes about backend pools, and with the waits for them that do not end by themselves."""
    wanted, names = (
        backend_health.to_prove(context.fleet, context.observed),
        backend_health.unproven(context),
    )
    waiting = {name: [one.lower() for one in wanted[name]] for name in sorted(names)}
    notes = dict(_notes(memory, waiting))
    overdue = _overdue(context, memory, waiting)
    causes = {name: notes[key] for name, key in overdue.items() if key in notes}
    continues = goes_on(plan, context.now)
    plan = _with_stuck_rollouts(context, memory, plan, causes, continues=continues)
    plan = plan if continues else _with_stuck_replacements(context, plan, causes)
    companions = replace(plan.companions, unavailable=context.unreached.union(waiting))
    plan = replace(plan, companions=companions)
    said = [*(one.waits for one in plan.rollouts), *(one.detail for one in plan.blocked)]
    return replace(plan, notes=(*plan.notes, *(one for one in notes.values() if one not in said)))


def _notes(memory: CompanionMemory, waiting: Mapping[str, list[str]]) -> Iterator[tuple[str, str]]:
    """Yield the pools that cannot be read or do not show new VMs as healthy, each with a sentence."""
    for key, pool in memory.pools.items():
        names = [name for name, keys in waiting.items() if key in keys]
        title = f"backend pool {'/'.join(key.split('/')[-3::2])}"
        if pool.healthy is None:
            effect = f"these new VMs do not count as available: {some(names)}; correct that, or {_IGNORE}"
            effect = effect if names else "new VMs count as available by their own health"
            yield key, f"the health of {title} cannot be read ({pool.error}); {effect}"
        elif down := [name for name in names if name not in pool.healthy]:
            cause = "" if pool.healthy else "; no VM passes its probe"
            remedy = f"check the probe and the network rules, or {_IGNORE} if not all VMs are meant to pass it"
            words = f"{title} does not show these new VMs as healthy, so they do not count as available: {some(down)}"
            yield key, f"{words}{cause}; {remedy}"


def _overdue(
    context: PlanningContext, memory: CompanionMemory, waiting: Mapping[str, list[str]]
) -> dict[str, str]:
    """Return the VMs that are past their progress deadline, each with a pool that it waits for."""
    long_ago = context.now - progress_deadline(context.fleet)

    def keeps(key: str, pool: PoolHealth, name: str) -> bool:
        if pool.healthy is not None:
            return name not in pool.healthy
        is_needed = name in memory.down_since or context.fleet.update.backend_health == "Required"
        return is_needed if pool.is_lasting else memory.unread_since[key] <= long_ago

    return {
        one.name: key
        for one in context.by_phase.active
        if one.name in waiting and (one.instance.created_at or long_ago) <= long_ago
        for key in waiting[one.name]
        if key in memory.pools and keeps(key, memory.pools[key], one.name)
    }


def _is_running(one: PoolRollout) -> bool:
    return bool(one.outdated or one.proving) and not one.idle


def _with_stuck_rollouts(
    context: PlanningContext,
    memory: CompanionMemory,
    plan: Plan,
    causes: Mapping[str, str],
    *,
    continues: bool,
) -> Plan:
    rollouts, notes = [], plan.notes
    for before in plan.rollouts:
        after = before
        if _is_running(before) and not (before.held or before.stuck):
            own = [name for name in causes if context.pools[name].name == before.pool]
            if memory.at_fault.intersection(own):
                # Only a process that keeps running knows for how long a probe has failed.
                words = "the daemon or `reconcile --until-converged` counts a VM that keeps failing its probe as failed"
                notes = (*notes, words)
            elif not continues and (
                words := causes[own[0]] if own else _kept_unreached(context, before)
            ):
                after = replace(before, waits=words, until=None, stuck=True)
                old, new = rollout_notes.describe(before), rollout_notes.describe(after)
                notes = tuple(new if one == old else one for one in notes)
        rollouts.append(after)
    return replace(plan, rollouts=tuple(rollouts), notes=tuple(dict.fromkeys(notes)))


def _kept_unreached(context: PlanningContext, rollout: PoolRollout) -> str:
    """Say that a rollout lacks a VM which gets no traffic and cannot be replaced; empty if it does not."""
    if not context.unreached or rollout.until:
        return ""
    for pool, progress in advance.running(context):
        skipped = steps.skipped(context, pool, progress) if pool.name == rollout.pool else {}
        for name in sorted(context.unreached & skipped.keys()):
            return f"{name} fails the probe of its backend pool, and cannot be replaced: {skipped[name].detail}"
    return ""


def _with_stuck_replacements(
    context: PlanningContext, plan: Plan, causes: Mapping[str, str]
) -> Plan:
    """Outside of rollouts no VM counts as failed, so a replacement or a migration would wait for ever."""
    rolling = {one.pool for one in plan.rollouts if _is_running(one)}
    names = [name for name in causes if context.pools[name].name not in rolling]
    is_replacing = any(one.stage is Stage.MARKED and one.waits for one in plan.disruptions)
    is_migrating = plan.migration is not None and plan.migration.state == "Forward"
    if not (names and (is_replacing or is_migrating)):
        return plan
    blocked = (*plan.blocked, Blocked(Prevented.NOT_SERVING, causes[names[0]]))
    return replace(plan, blocked=blocked)
