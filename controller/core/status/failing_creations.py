"""Finds creations that have failed for so long that a person should look. Evenkeel keeps trying.

Each attempt looks like progress in its plan. The scale set records the failures before it, so a single pass knows them too.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.disruption.disruption_notes import PROGRESS_DEADLINE
from controller.core.model import unavailable_offerings
from controller.core.model.disruptions import Stage
from controller.core.model.reasons import REFUSED, Reason
from controller.core.model.serials import serial_of
from controller.core.model.steps import Create
from controller.core.model.unavailable_offerings import (
    HUNG,
    covers,
    is_for_capacity,
    is_for_template,
    last_failure,
    place_of,
    read_record,
)
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Observed, UnavailableOffering
    from controller.core.model.steps import Plan
    from controller.spec.values import Pool


def recorded_refusals(observed: Observed) -> tuple[UnavailableOffering, ...]:
    """Return the failed creations that the scale set records, and that still restrict a plan."""
    # The tag still has a refusal in the pass that sees a new VM run in spite of it.
    current = unavailable_offerings.in_effect(read_record(observed), observed, observed.observed_at)
    return (*current.unavailable, *current.half_open)


def creations_keep_failing(observed: Observed) -> bool:
    """Whether several creations have failed, and none has succeeded since."""
    refusals = recorded_refusals(observed)
    return sum(refusal.failures for refusal in refusals) > 1 and not _has_new_vm(observed, refusals)


def _has_new_vm(observed: Observed, refusals: Sequence[UnavailableOffering]) -> bool:
    """A VM that was created since the last failure, of whichever size and wherever, is progress."""
    failed_at = max(map(last_failure, refusals))
    is_present = unavailable_offerings.has_new_vm(observed.managed, failed_at)
    return is_present or _was_created_and_deleted(observed, failed_at)


def _was_created_and_deleted(observed: Observed, since: datetime) -> bool:
    """Whether the last VM was requested after the last failure on record, and has come and gone."""
    serials, requested_at = observed.serials, observed.reserved_at
    if (
        serials is None
        or serials.floor < serials.next
        or not (requested_at and requested_at > since)
    ):
        return False
    return all(serial_of(vm.name) != serials.next - 1 for vm in observed.members)


def lack_of_capacity(observed: Observed, plan: Plan) -> UnavailableOffering | None:
    """Return the size and place that have long had no capacity, unless a plan tries something else or nothing."""
    full = next(filter(_is_long_full, recorded_refusals(observed)), None)
    if full and (plan.creating or plan.creates):
        only_retries = all(_refusals_of_attempts(observed, plan, read_record(observed).unavailable))
        return full if only_retries else None
    return full if _is_delayed(plan) else None


def _is_delayed(plan: Plan) -> bool:
    """Whether a creation waits. A VM that is kept for lack of a successor is left to ``lasting_waits``: others may go on."""
    return any(blocked.reason in REFUSED and not blocked.instance for blocked in plan.obstacles)


def _is_long_full(refusal: UnavailableOffering) -> bool:
    # Each delay is twice the one before, so together they have lasted about twice the last.
    is_old = unavailable_offerings.delay(refusal.failures) * 2 > PROGRESS_DEADLINE
    return is_old and is_for_capacity(refusal.code)


def find_retried_refusal(context: PlanningContext, plan: Plan) -> UnavailableOffering | None:
    """Return the series of failures that the plan of a new process only continues.

    An older process knows better: it has seen whether other work made progress in between.
    """
    if not context.memory.is_first_pass:
        return None
    fleet, observed = context.fleet, context.observed
    refusals = recorded_refusals(observed)
    lasting = [
        refusal
        for refusal in (*filter(_is_long_full, refusals), *_repeated_hangs(observed, refusals))
        if any(_asks_for(pool, refusal) for pool in fleet.pools)
    ]
    if not (lasting and only_creates(plan)) or _may_try_another_size(context, plan, refusals):
        return None
    if _has_new_vm(observed, refusals):
        return None
    attempts = _refusals_of_attempts(observed, plan, lasting, _around_attempts(context, plan))
    if attempts:
        return attempts[0] if all(attempts) else None
    delays = (refusal for refusal in lasting if refusal.until > observed.observed_at)
    return next(delays, None) if _is_delayed(plan) else None


def _asks_for(pool: Pool, refusal: UnavailableOffering) -> bool:
    """Whether a pool still has the size and the template that have failed."""
    has_size = refusal.size.lower() in _sizes(pool)
    return has_size and is_for_template(refusal, pool.template.fingerprint)


def _sizes(pool: Pool) -> set[str]:
    return {size.name.lower() for size in pool.sizes}


def _may_try_another_size(
    context: PlanningContext, plan: Plan, refusals: Sequence[UnavailableOffering]
) -> bool:
    """Whether the next pass chooses the size of a successor, and its pool has one that was not refused."""
    if plan.creating or plan.creates:
        return False
    names = _around_attempts(context, plan)
    pools = filter(None, map(context.pools.get, names))
    refused = {refusal.size.lower() for refusal in refusals}
    return any(_sizes(pool) - refused for pool in pools)


def _repeated_hangs(
    observed: Observed, refusals: Sequence[UnavailableOffering]
) -> list[UnavailableOffering]:
    """Return the sizes whose creations have hung twice in a row. They count for all zones, because trying each takes hours."""
    if not any(refusal.code == HUNG for refusal in refusals):
        return []
    return [
        replace(refusal, zone=None)
        for refusal in (*refusals, *read_record(observed).unavailable)
        if refusal.code == HUNG and refusal.failures > 1
    ]


def only_creates(plan: Plan) -> bool:
    """Whether no work is in flight, and no step does more than create a VM or delete one whose creation has failed."""
    return not any(work.is_in_flight for work in plan.disruptions) and all(
        isinstance(step, Create) or step.reason is Reason.FAILED_CREATE for step in plan.steps
    )


def _refusals_of_attempts(
    observed: Observed,
    plan: Plan,
    refusals: Sequence[UnavailableOffering],
    around: Sequence[str] = (),
) -> list[UnavailableOffering | None]:
    """Return the refusal that each creation of a member tries again, or None for one that tries something else.

    Without a creation, the VMs ``around`` the attempts show what the next ones ask for.
    """
    creates = [step for step in plan.creates if step.reason is not Reason.WARM_POOL]
    repeated = [[refusal for refusal in refusals if tries(step, refusal)] for step in creates]
    names = plan.creating if plan.creating or creates else around
    repeated += [
        [refusal for refusal in refusals if covers(refusal, observed.catalog, member)]
        for member in observed.owned
        if member.name in names
    ]
    return [found[0] if found else None for found in repeated]


def _around_attempts(context: PlanningContext, plan: Plan) -> list[str]:
    """Return the VMs whose successors are requested in the next pass, or else the failed creations that are to be repeated."""
    waiting = [
        work for work in plan.disruptions if work.action is Action.REPLACE and work.is_outstanding
    ]
    marked = [
        work.instance for work in waiting if work.stage is Stage.MARKED and not work.successor
    ]
    needs_vm = waiting or len(context.by_phase.active) < plan.desired
    return marked or list(plan.victims if needs_vm else ())


def tries(step: Create, refusal: UnavailableOffering) -> bool:
    """Whether a creation asks for the size and the place that were refused."""
    is_in_place = refusal.zone in {None, place_of(step.zone, step.fault_domain)}
    return is_in_place and refusal.size.lower() == step.size.lower()
