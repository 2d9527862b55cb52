"""The steps of a rollout: how many VMs may have the new template, and when the next step starts.

After the steps of the spec comes one for all remaining VMs, with the bake time of the last.
"""

from __future__ import annotations

import hashlib
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.context import hook_answers
from controller.core.disruption.budget import budget_of, fleet_budget
from controller.core.lifecycle import backend_health
from controller.core.model import tag_values
from controller.core.model.availability import (
    CREATION_TIMEOUT,
    UNHEALTHY_PHASES,
    Answer,
    Phase,
    classify,
)
from controller.core.model.hooks import HookCall, HookPhase
from controller.core.model.reasons import Blocked, Prevented
from controller.core.model.tags import REPLACES
from controller.core.protection import disruption_blockers, limits
from controller.core.rollout import in_place, members, outage, skipped_sizes
from controller.core.rollout.progress import State
from controller.core.scaling import scaling
from controller.core.stateful.names import has_surplus_slot
from controller.spec.values import Action, Share, UpdateStep

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.core.rollout.progress import Progress
    from controller.spec.values import Fleet, Pool

_ALL = Share(100, is_percentage=True)
AFTER_THE_OTHERS = Blocked(
    Prevented.ROLLOUT_STEP, "it did not serve before, so it is updated when the others have been"
)
_NO_ROOM = frozenset(
    {
        Prevented.QUOTA,
        Prevented.NO_CAPACITY,
        Prevented.PROBING,
        Prevented.SPREAD,
        Prevented.SUBNET_FULL,
        Prevented.NO_NAT_PORT,
        Prevented.DOMAIN_CAP,
        Prevented.SET_LIMIT,
        Prevented.COST_LIMIT,
    }
)
_BROKEN = frozenset({Phase.UNHEALTHY, Phase.DEGRADED, Phase.FAILED})
_SPOT_TOLERANCE = 10
"""One in ten Spot VMs may be missing when a bake time starts, or a large pool would never have all at once."""


def present_step(fleet: Fleet, progress: Progress) -> UpdateStep | None:
    """Return the step that a rollout is in; None if it has passed all, or has none."""
    steps = fleet.update.steps
    if progress.state is not State.ROLLING or progress.step > len(steps):
        return None
    if progress.step < len(steps):
        return steps[progress.step]
    return UpdateStep(_ALL, steps[-1].bake_minutes if steps else 0)


def allowed(fleet: Fleet, pool: Pool, progress: Progress) -> int:
    """Return how many VMs may have the new template in the present step."""
    step = present_step(fleet, progress)
    if step is None:
        return pool.count
    # An empty pool proves nothing, so at least one VM is needed.
    return max(1, min(pool.count, step.members.rounded_up(pool.count)))


def may_change(context: PlanningContext, pool: Pool, progress: Progress) -> int:
    """Return how many outdated VMs may be changed now or are being changed, by the step of the rollout."""
    outdated = members.outdated(context, pool, progress)
    others = _unknown(context, pool, progress) + count_out_of_service(context, pool, progress)
    kept = _reachable(context, pool) - others - allowed(context.fleet, pool, progress)
    if kept <= 0:
        return len(outdated)
    return max(0, _count_places(context, outdated) - kept)


def _count_places(context: PlanningContext, vms: Iterable[Member]) -> int:
    """Count the VMs that are among the replicas of their pool. That of a surplus slot is not, however long it is kept."""
    return sum(not has_surplus_slot(context.fleet, vm.instance) for vm in vms)


def _reachable(context: PlanningContext, pool: Pool) -> int:
    """Return how many VMs a pool can have: its replicas, without those for which Azure has no quota or capacity."""

    def count(facts: PlanningContext) -> int:
        present = len(members.active(facts, pool)) + len(
            facts.members_of(pool, facts.by_phase.deleting)
        )
        if present >= pool.count:
            return pool.count
        changes = scaling.scale(facts, facts.by_phase.active)
        blocked = (one for change in changes if change.pool is pool for one in change.blocked)
        return max(present, pool.count - sum(one.reason in _NO_ROOM for one in blocked))

    return context.cached((_reachable, pool.name), count)


def _unknown(context: PlanningContext, pool: Pool, progress: Progress) -> int:
    """Count the VMs with an unknown template, which are neither changed nor count as new."""
    known = (*members.outdated(context, pool, progress), *members.updated(context, pool, progress))
    return _count_places(context, members.active(context, pool)) - _count_places(context, known)


def skipped(context: PlanningContext, pool: Pool, progress: Progress) -> dict[str, Blocked]:
    """Return the outdated VMs without which the rollout ends, with the reason: most are protected or switched off."""
    key = (skipped, *members.identity(pool, progress))
    return context.cached(key, lambda facts: _skipped(facts, pool, progress))


def _skipped(context: PlanningContext, pool: Pool, progress: Progress) -> dict[str, Blocked]:
    found: dict[str, Blocked] = {}
    for one in members.outdated(context, pool, progress):
        action = in_place.action_for(context, pool, progress, one)
        blocked = disruption_blockers.switched_off(context, one) or disruption_blockers.protection(
            context, one, action
        )
        if blocked and blocked.reason in disruption_blockers.LASTING:
            found[one.name] = blocked
        elif action is Action.UPDATE and _comes_last(context, pool, progress, one):
            found[one.name] = AFTER_THE_OTHERS
    return found


def _comes_last(context: PlanningContext, pool: Pool, progress: Progress, member: Member) -> bool:
    """Whether a VM is changed in place only when the rollout is done: it was broken before, and would count as a failure.

    If many are broken, the change may be their repair.
    """
    if (
        progress.state is not State.ROLLING
        or not progress.is_new
        or context.health[member.name] is Answer.YES
    ):
        return False
    has_begun = members.is_half_changed(member) or in_place.is_being_replaced(context, member)
    is_awaited = member.instance.tags.get(REPLACES) in context.disruption_records or (
        members.may_have_broken_template(member, context.now)
        and _has_replacements(context, pool, progress)
    )
    if has_begun or is_awaited or classify(member.instance, context.now) not in UNHEALTHY_PHASES:
        return False
    others_serve = any(
        context.health[one.name] is Answer.YES for one in members.active(context, pool)
    )
    return others_serve and not limits.is_meltdown(context.fleet, context.by_phase)


def _has_replacements(context: PlanningContext, pool: Pool, progress: Progress) -> bool:
    """Whether a rollout replaces any VM, which then waits until enough others serve."""
    return any(
        in_place.action_for(context, pool, progress, one) is Action.REPLACE
        for one in members.outdated(context, pool, progress)
    )


def is_held(context: PlanningContext, pool: Pool, progress: Progress) -> bool:
    """Whether most VMs are outdated and none of them can be changed, so that the others prove nothing yet."""
    old = len(members.outdated(context, pool, progress))
    new = len(members.updated(context, pool, progress))
    return old > new and old == len(skipped(context, pool, progress))


def after_steps(context: PlanningContext, pool: Pool, progress: Progress) -> Progress:
    """Start the next step if the VMs of the present one have served long enough, and end the rollout after the last."""
    if not pool.count:
        return replace(progress, serving_since=None)
    new = [
        one for one in members.updated(context, pool, progress) if members.is_healthy(context, one)
    ]
    progress = _next_step(context, pool, _skip_proven(context, pool, progress, new), len(new))
    old = len(members.outdated(context, pool, progress))
    if present_step(context.fleet, progress) or old > len(skipped(context, pool, progress)):
        return progress
    # A revert has no steps, and a person can skip them. Done would count as a trial of the template, and let later waves begin.
    is_done = new or (progress.is_revert and old and not progress.was_good_untried)
    return skipped_sizes.as_done(context, pool, progress) if is_done else progress


def count_out_of_service(context: PlanningContext, pool: Pool, progress: Progress) -> int:
    """Count the up-to-date VMs that are switched off, or older and down for long. Others take their places in a step."""
    long_ago = context.now - outage.LONGEST_OUTAGE_OF_ONE
    down = (vm for vm in _older_and_down(context, pool, progress) if context.since(vm) <= long_ago)
    return count_off(context, pool, progress) + _count_places(context, down)


def count_off(context: PlanningContext, pool: Pool, progress: Progress) -> int:
    """Count the up-to-date VMs that a person has switched off."""
    off = (
        one
        for one in members.updated(context, pool, progress)
        if context.health[one.name] is not Answer.YES
        if disruption_blockers.is_off_on_purpose(context, one)
    )
    return _count_places(context, off)


def _needed(context: PlanningContext, pool: Pool, progress: Progress) -> int:
    """Return how many new VMs must serve in the present step. VMs that the rollout leaves alone are not waited for."""
    names = {*skipped(context, pool, progress), *_behind_last_proven(context, pool, progress)}
    left_alone = (one for one in members.outdated(context, pool, progress) if one.name in names)
    others = (
        _count_places(context, (*left_alone, *_older_and_down(context, pool, progress)))
        + _unknown(context, pool, progress)
        + count_off(context, pool, progress)
    )
    return max(1, min(allowed(context.fleet, pool, progress), _reachable(context, pool) - others))


def awaited_older(context: PlanningContext, pool: Pool, progress: Progress) -> list[Member]:
    """Return the up-to-date VMs from before a rollout that do not serve and keep their places in a step, as in an outage."""
    left_out = {vm.name for vm in _older_and_down(context, pool, progress)}
    return [
        vm
        for vm in members.updated(context, pool, progress)
        if context.health[vm.name] is not Answer.YES and not members.is_new(vm, progress)
        if vm.name not in left_out and not disruption_blockers.is_off_on_purpose(context, vm)
    ]


def _older_and_down(context: PlanningContext, pool: Pool, progress: Progress) -> list[Member]:
    """Return the up-to-date VMs that may stay down for good: they cannot fail, no repair has begun, and it is no outage."""
    marked = {name for name, record in context.disruption_records.items() if not record.waits}
    older = [vm for vm in members.active(context, pool) if not members.is_new(vm, progress)]
    overdue = _overdue_on_their_own(context, older)
    down = [
        vm
        for vm in members.updated(context, pool, progress)
        if context.health[vm.name] is Answer.NO or vm.name in overdue
        if not members.is_new(vm, progress)
        if vm.name not in marked and not disruption_blockers.is_off_on_purpose(context, vm)
    ]
    return [] if down and outage.affects_old_vms(context, pool) else down


def _overdue_on_their_own(context: PlanningContext, group: Sequence[Member]) -> set[str]:
    """Return the VMs that have been degraded or silent for too long, unless many became so together, for a common cause."""
    in_doubt = (vm for vm in group if context.health[vm.name] is Answer.UNKNOWN)
    starts = [context.availability[vm.name].since for vm in in_doubt]

    def is_one_of_many(member: Member) -> bool:
        began, near = context.since(member), outage.LONGEST_OUTAGE_OF_ONE
        together = sum(start is None or abs(start - began) <= near for start in starts)
        return together > 1 and 100 * together > outage.OUTAGE_PERCENT * len(group)

    # A source that says nothing at all may return.
    return {
        vm.name
        for vm in group
        if (found := context.availability[vm.name]).is_overdue(context.now) and not found.is_unheard
        if not is_one_of_many(vm)
    }


def _behind_last_proven(context: PlanningContext, pool: Pool, progress: Progress) -> set[str]:
    """Return the silent old VMs that need the surge of the last one that serves. That one is kept until the step ends.

    The step can do without them only if there are as many new VMs.
    """
    old, new = members.outdated(context, pool, progress), members.updated(context, pool, progress)
    marked = {name for name, record in context.disruption_records.items() if not record.waits}
    silent = {vm.name for vm in old if context.availability[vm.name].is_overdue(context.now)}
    if not 0 < len(silent - marked) <= len(new):
        return set()
    has_surge = (
        len(members.active(context, pool)) < pool.count + budget_of(context.fleet, pool).surge
        and len(context.by_phase.active) < context.fleet.count + fleet_budget(context.fleet).surge
    )
    proven = {vm.name for vm in old if context.health[vm.name] is Answer.YES}
    proven.difference_update(skipped(context, pool, progress))
    have_successors = proven <= {vm.instance.tags.get(REPLACES) for vm in new}
    return silent - marked if proven and have_successors and not has_surge else set()


def _skip_proven(
    context: PlanningContext, pool: Pool, progress: Progress, new: Sequence[Member]
) -> Progress:
    """Skip steps whose VMs have served for long already, as after an edit was made a second time."""
    while (step := present_step(context.fleet, progress)) and not step.gate:
        long_ago = context.now - CREATION_TIMEOUT - timedelta(minutes=step.bake_minutes)
        # The age of a VM that was updated in place says nothing about its template.
        created = (one.instance.created_at for one in new if not progress.is_new)
        proven = sum(moment is not None and moment < long_ago for moment in created)
        if proven < _needed(context, pool, progress):
            break
        progress = next_step(context.fleet, pool, progress)
    return progress


def _next_step(context: PlanningContext, pool: Pool, progress: Progress, new: int) -> Progress:
    step = present_step(context.fleet, progress)
    if step is None:
        return progress
    needed, since = _needed(context, pool, progress), progress.serving_since
    # If most of these VMs were lost, the others have not been tried long enough.
    unread = _count_unread(context, pool, progress)
    if 2 * (new + unread) < needed or _has_unhealthy(context, pool, progress):
        return replace(progress, serving_since=None)
    if unread:
        return progress
    if since is None and new < needed - (needed // _SPOT_TOLERANCE if pool.spot else 0):
        return progress
    # The tag ``evenkeel-rollout`` stores minutes, and a bake time must not be cut short.
    start = tag_values.next_minute(context.now) if step.bake_minutes else context.now
    since = tag_values.not_later(since, context.now) or start.replace(second=0, microsecond=0)
    progress = replace(progress, serving_since=since)
    end, gate = baked_at(context.fleet, progress), gate_call(context, pool, progress)
    answer = hook_answers.last_answer(context.memory, gate) if gate else None
    has_agreed = hook_answers.is_done(answer) and hook_answers.is_current(answer, context.now)
    if end is None or end > context.now or (gate and not has_agreed):
        return progress
    return next_step(context.fleet, pool, progress)


def _count_unread(context: PlanningContext, pool: Pool, progress: Progress) -> int:
    """Count the new VMs whose backend pool does not answer. They neither end a bake time nor start it again."""
    names = set(backend_health.unproven(context)) - backend_health.failing_probe(context)
    return sum(one.name in names for one in members.updated(context, pool, progress))


def _has_unhealthy(context: PlanningContext, pool: Pool, progress: Progress) -> bool:
    """Whether a VM that is older than the bake time is unhealthy, so that the time starts when it has recovered."""
    since, down = progress.serving_since or context.now, backend_health.failing_probe(context)
    return any(
        context.health[one.name] is not Answer.YES
        and (one.name in down or classify(one.instance, context.now) in _BROKEN)
        and members.is_new(one, progress)
        and (one.instance.created_at or since) <= since
        for one in members.updated(context, pool, progress)
    )


def next_step(fleet: Fleet, pool: Pool, progress: Progress) -> Progress:
    """End the present step. The step for the remaining VMs is left out if none remain."""
    was_all = allowed(fleet, pool, progress) >= pool.count
    following = progress.step + 1
    following += was_all and following == len(fleet.update.steps)
    return replace(progress, step=following, serving_since=None, steps=_digest(fleet))


def _digest(fleet: Fleet) -> str:
    shares = [(step.members.number, step.members.is_percentage) for step in fleet.update.steps]
    return hashlib.sha256(repr(shares).encode()).hexdigest()[:3]


def after_edit_of_steps(context: PlanningContext, pool: Pool, progress: Progress) -> Progress:
    """If the steps were edited, continue with the first that allows the VMs which are up to date, so that no gate is left out."""
    fleet = context.fleet
    if progress.state is not State.ROLLING:
        return progress
    if not progress.is_new and progress.good == progress.target and not progress.oldest:
        # An edit that was undone has no steps, however many the spec has now.
        return replace(progress, step=len(fleet.update.steps) + 1)
    if progress.steps in {"", _digest(fleet)}:
        return progress
    new, last = len(members.updated(context, pool, progress)), len(fleet.update.steps)
    fitting = (
        number
        for number in range(last)
        if allowed(fleet, pool, replace(progress, step=number)) >= new
    )
    return replace(progress, step=next(fitting, last), serving_since=None, steps=_digest(fleet))


def baked_at(fleet: Fleet, progress: Progress) -> datetime | None:
    """Return when the VMs of the present step will have served for long enough; None if they do not all serve yet."""
    step = present_step(fleet, progress)
    if step is None or progress.serving_since is None:
        return None
    return progress.serving_since + timedelta(minutes=step.bake_minutes)


def gate_call(context: PlanningContext, pool: Pool, progress: Progress) -> HookCall | None:
    """Return the call of the gate that the present step waits for; None if it has none, or its bake time is not over."""
    step, end = present_step(context.fleet, progress), baked_at(context.fleet, progress)
    if step is None or not step.gate or end is None or end > context.now or progress.pause:
        return None
    number = progress.step + 1
    identity = f"{progress.key}-{progress.target}-{progress.first}-{number}"
    return HookCall(step.gate, HookPhase.GATE, identity, pool=pool.name, step=number)
