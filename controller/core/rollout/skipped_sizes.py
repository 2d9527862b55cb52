"""Records the VMs whose size a rollout had to leave. After its end, nothing else tells them from VMs that a person has resized."""

from __future__ import annotations

from dataclasses import replace
from itertools import groupby
from typing import TYPE_CHECKING

from controller.core.model.serials import serial_of
from controller.core.rollout import members
from controller.core.rollout.progress import MAX_COUNTED, State

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.core.rollout.progress import Progress
    from controller.spec.values import Pool


def as_done(context: PlanningContext, pool: Pool, ending: Progress) -> Progress:
    """Return the progress of a rollout that ends in this pass, with the VMs whose size it leaves."""
    # A revert leaves the sizes of VMs that are set aside, unless an earlier rollout has skipped them.
    is_edit = ending.good != ending.target or ending.oldest
    aside = (
        vm
        for vm in _set_aside(context, pool)
        if is_edit or ending.has_skipped(serial_of(vm.name) or 0)
    )
    skipped = _ranges(context, pool, (*members.outdated(context, pool, ending), *aside), State.DONE)
    return replace(
        ending, state=State.DONE, failed=0, counted=(), is_new=False, steps="", skipped=skipped
    )


def with_joining(
    context: PlanningContext, pool: Pool, progress: Progress, joining: Iterable[Member]
) -> Progress:
    """List the ``joining`` VMs for replacement if the pool does not have their size."""
    recorded = (
        vm
        for vm in (*members.with_untagged(context, pool), *_set_aside(context, pool))
        if progress.has_skipped(serial_of(vm.name) or 0)
    )
    return replace(progress, skipped=_ranges(context, pool, (*joining, *recorded), progress.state))


def without_resized(context: PlanningContext, pool: Pool, progress: Progress) -> Progress:
    """Forget the VMs that have a listed size by now. A short list alone changes nothing."""
    present = (
        (*members.with_untagged(context, pool), *_set_aside(context, pool))
        if progress.skipped
        else ()
    )
    recorded = [vm for vm in present if progress.has_skipped(serial_of(vm.name) or 0)]
    if not any(members.has_size(pool, vm) for vm in recorded):
        return progress
    return replace(progress, skipped=_ranges(context, pool, recorded, progress.state))


def _set_aside(context: PlanningContext, pool: Pool) -> list[Member]:
    """Return the warm and quarantined VMs of a pool. A rollout passes them over, and they may serve again."""
    return [vm for vm in context.observed.with_role if context.pool_of(vm) is pool]


def _ranges(
    context: PlanningContext, pool: Pool, vms: Iterable[Member], state: State
) -> tuple[range, ...]:
    """Return ranges with those of some VMs whose size is not listed, and no resized VM of the pool. Numbers are never used again."""
    chosen = {serial_of(vm.name) for vm in vms if not members.has_size(pool, vm)}
    if not chosen:
        return ()
    own = [
        vm for vm in (*context.observed.managed, *context.unclaimed) if context.pool_of(vm) is pool
    ]
    found = _runs(own, chosen)
    if len(found) > MAX_COUNTED and state is not State.DONE:
        # Pools that grew in turns have mixed numbers. Until the rollout ends, ranges may include VMs with a listed size.
        found = _runs([vm for vm in own if not members.has_size(pool, vm)], chosen)
    return tuple(range(serials[0], serials[-1] + 1) for serials in found[:MAX_COUNTED])


def _runs(vms: Iterable[Member], chosen: Collection[int | None]) -> list[list[int]]:
    """Return the chosen serial numbers, in groups that none of the other VMs interrupts."""
    serials = sorted(filter(None, (serial_of(vm.name) for vm in vms)))
    return [list(run) for is_chosen, run in groupby(serials, key=chosen.__contains__) if is_chosen]
