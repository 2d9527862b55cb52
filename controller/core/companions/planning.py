"""Adds the work on rules and vaults to a plan. It is kept apart from the steps for VMs, which never wait for it."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.companions import backup, data_collection, health_notes, records
from controller.core.companions.work import Work, name_of
from controller.core.lifecycle import naming_record as naming
from controller.core.model import tag_values, tags
from controller.core.model.companions import CompanionPlan
from controller.core.model.phrases import some
from controller.core.protection.limits import is_observe_only
from controller.core.requeue.next_observation import ACTING_SECONDS

if TYPE_CHECKING:
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.companions import CompanionStep
    from controller.core.model.steps import Plan

MOST_STEPS = 100
"""In one pass, so that it stays short. A deleted fleet has no limit, because its VMs are deleted in the same pass."""


def with_companions(context: PlanningContext, plan: Plan) -> Plan:
    """Return the plan with the steps, notes and records for rules and vaults."""
    fleet, observed, memory = context.fleet, context.observed, context.memory.companions
    if memory is not None and memory.pools:
        plan = health_notes.with_backend_health(context, memory, plan)
    is_uniform = observed.scale_set is not None and not observed.scale_set.flexible
    if memory is None or not memory.listings or is_observe_only(fleet):
        return plan
    # With refused names, the backups of another fleet's VMs could be taken for those of this one.
    if plan.is_managed_elsewhere or is_uniform or naming.refusal(fleet, observed):
        return plan
    every = dict.fromkeys((*records.recorded(fleet, observed.scale_set), *records.wanted(fleet)))
    usable = list(records.fitting(fleet, every))
    work = Work(fleet, observed, memory, plan, context.now, usable)
    if not fleet.absent:
        data_collection.plan_associations(work)
    backup.plan_backups(work)
    if not fleet.absent:
        _record_resources(work)
    problems = (
        *work.problems,
        *(
            f"{subject} has failed for {some(names)}, which is tried again: {error}"
            for (subject, error), names in work.failed.items()
        ),
    )
    steps = tuple(work.steps) if fleet.absent else _of_this_pass(work)
    changed = (one for one in work.records.items() if one[1] != tag_values.read(observed, one[0]))
    is_busy = bool(steps) or work.is_pending
    return replace(
        plan,
        companions=CompanionPlan(steps, problems, work.is_pending, plan.companions.unavailable),
        notes=(*plan.notes, *problems, *work.notes),
        records=(*plan.records, *changed),
        next_pass_seconds=min(plan.next_pass_seconds, ACTING_SECONDS)
        if is_busy
        else plan.next_pass_seconds,
    )


def _of_this_pass(work: Work) -> tuple[CompanionStep, ...]:
    """Give each rule and vault an equal share of a pass, so that one which refuses all requests does not keep out the others."""
    counts: Counter[str] = Counter()
    turns = []
    for position, step in enumerate(work.steps):
        counts[step.change.resource] += 1
        turns.append((counts[step.change.resource], position))
    if (later := len(turns) - MOST_STEPS) > 0:
        work.notes.append(f"monitoring or backup changes that follow in later passes: {later}")
    chosen = sorted(position for _, position in sorted(turns)[:MOST_STEPS])
    return tuple(work.steps[position] for position in chosen)


def _record_resources(work: Work) -> None:
    wanted = records.wanted(work.fleet)
    kept = (one for one in work.usable if one not in work.finished)
    entries = records.fitting(work.fleet, dict.fromkeys((*kept, *wanted)))
    work.records[tags.COMPANIONS] = " ".join(entries.values())
    if waiting := [name_of(one) for key, one in wanted.items() if key not in entries]:
        work.problems.append(
            f"the tag {tags.COMPANIONS} is full, so these are not used before others are removed: {some(waiting)}"
        )
