"""Adds the work on the old set to a plan: which old VMs are next, and what the migration waits for.

A VM is first marked in the record. Only a later pass, which has observed the mark, sends requests for it.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.autoscale.counts import new_vms
from controller.core.disruption import marking
from controller.core.disruption.pace import read_pace
from controller.core.gate.old_set import OldSetGate
from controller.core.migration import share
from controller.core.migration.old_vm import MarkedVm, Next
from controller.core.migration.record import (
    Accepted,
    key_of,
    most_marks,
    read_kept,
    read_record,
    tags_of,
    with_kept,
)
from controller.core.migration.state import (
    budget_of,
    closed_window,
    is_on,
    lock_on,
    own_vms,
    protection,
    read_state,
    size_before,
)
from controller.core.model import tag_values
from controller.core.model.availability import Answer
from controller.core.model.disruptions import MigrationProgress
from controller.core.model.phrases import counted, some
from controller.core.model.reasons import Blocked, Prevented
from controller.core.model.tags import MIGRATION, MIGRATION_ACCEPTED, TAG_LIMIT
from controller.core.placement.network_preflight import backend_pools_in
from controller.core.protection import suspension
from controller.core.protection.approvals import is_scale_in_unapproved, needed_approval
from controller.core.protection.requested_removal import old_vms
from controller.core.rollout.failures import progress_deadline
from controller.spec.values import Direction, Process
from providers.base import Health, LockLevel, PowerState, ProvisioningState
from providers.migration import OldVmAction

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.migration.record import Record
    from controller.core.migration.state import State
    from controller.spec.values import Fleet
    from providers.migration import OldVm

_PASSING = frozenset({Prevented.DRAINING, Prevented.IN_PROGRESS})
_STARTABLE = frozenset({PowerState.DEALLOCATED, PowerState.STOPPED})
_NO_REPLICAS = "the fleet has no replicas that could replace old VMs"
_NOT_APPROVED = Blocked(
    Prevented.APPROVAL, "the old VMs stay in service until the smaller number of VMs is approved"
)


@dataclass(slots=True)
class _Work:
    """What a pass does for each marked VM, the VMs that it marks, and why it marks no others."""

    marked: dict[str, Next]
    new: Sequence[OldVm] = ()
    waits: Sequence[Blocked] = ()


def is_in_use(context: PlanningContext) -> bool:
    """Whether the spec has a migration, or the scale set still has the record of one."""
    scale_set = context.observed.scale_set
    return bool(context.fleet.migration or (scale_set and MIGRATION in scale_set.tags))


def migrate(context: PlanningContext, draft: PlanDraft, *, acts: bool = True) -> None:
    """Add the steps, the record and the progress of the migration. Unless it ``acts``, only the progress."""
    fleet = share.whole(context.fleet)
    if fleet.migration is None or fleet.absent:
        draft.notes += _left_behind(fleet, read_record(context.observed))
        if acts and read_kept(context.observed):
            draft.records[MIGRATION] = with_kept(context.observed, 0)
        return
    vms = new_vms(fleet, context.observed)
    existing, size = vms.present, vms.size(fleet.migration, context.observed)
    state = read_state(fleet, fleet.migration, context.observed, size)
    new = _serving(context, draft)
    work = _decide(context, state, new) if acts else _Work({})
    record = state.record
    if record and acts:
        record = _next_record(state, record, work, existing)
        record = replace(record, accepted=_accepted(context, state, record, work))
    waits = [*filter(None, (one.waits for one in work.marked.values())), *work.waits]
    draft.add_steps(filter(None, (one.step for one in work.marked.values())))
    draft.hook_calls += (call for one in work.marked.values() for call in one.calls)
    draft.blocked += [one for one in waits if one.reason not in _PASSING]
    kept = size_before(fleet, context.observed, size)
    wanted = tags_of(record) if record else {MIGRATION: with_kept(context.observed, kept)}
    is_writable = acts and (context.observed.exists or draft.steps)
    changed = _changed_tags(context, wanted) if is_writable else {}
    draft.records |= changed
    is_moving = bool(changed) or any(one.reason in _PASSING for one in waits)
    draft.migration = _progress(
        replace(state, record=record), new, existing, waits, is_moving=is_moving
    )
    draft.notes += (draft.migration.message, *_other_pools(state), *_left_off(state))


def _changed_tags(context: PlanningContext, wanted: Mapping[str, str]) -> dict[str, str]:
    """Return the tags to write. The accepted numbers are left out if they have no room, or each pass would seem to make progress."""
    found = context.observed.scale_set.tags if context.observed.scale_set else {}
    has_room = MIGRATION_ACCEPTED in found or len(found) < TAG_LIMIT
    return {
        name: text
        for name, text in wanted.items()
        if text != tag_values.read(context.observed, name)
        if has_room or name != MIGRATION_ACCEPTED
    }


def _left_behind(fleet: Fleet, record: Record | None) -> Iterator[str]:
    if record is None:
        return
    if fleet.absent and fleet.migration and (record.marks or record.on < record.old):
        yield "deleting the fleet does not put old VMs back into service; for that, set `migration: Back` with `state: Present` first"
    elif record.marks and not fleet.absent:
        yield (
            f"spec.migrateFrom was removed while {counted(len(record.marks), 'old VM')} may have been drained; "
            "add it again with `migration: Paused` to put them back into service"
        )


def _serving(context: PlanningContext, draft: PlanDraft) -> int:
    """Count the new VMs that serve, and that no other work is about to take out of service."""
    # Some records only remember work that has ended. An adoption may still fail.
    resting = {work.member.name for work in marking.select(context).resting}
    marked = context.disruption_records.keys() - resting
    busy = {*draft.admitted, *marked, *(vm.name for vm in context.adopting)}
    return sum(
        context.serving[one.name] is Answer.YES and one.name not in busy
        for one in context.by_phase.active
    )


def _decide(context: PlanningContext, state: State, new: int) -> _Work:
    marks = state.marks
    drained = read_pace(context.observed).may_have_stopped_traffic
    marked = [
        MarkedVm(state, context.memory, one, drained) for one in state.vms if one.name in marks
    ]
    direction = state.migration.direction
    if state.is_undone:
        return _Work({})
    if direction is Direction.BACK and not state.obstacle:
        # VMs that the scale-in drains still count for the surge.
        present = sum(context.health[one.name] is Answer.YES for one in context.by_phase.active)
        return _back(state, marked, present)
    stop = state.obstacle or suspension.block(state.fleet, Process.DELETE, state.now)
    if not (stop or state.fleet.count) and any(map(is_on, state.vms)):
        is_overridden = any(pool.wanted.override == 0 for pool in state.fleet.pools)
        remedy = "cancel the override" if is_overridden else "raise `replicas`"
        stop = Blocked(Prevented.OLD_SET, f"{_NO_REPLICAS}; {remedy}")
    if not stop and direction is Direction.FORWARD and is_scale_in_unapproved(context):
        stop = _NOT_APPROVED
    if stop or direction is Direction.PAUSED:
        undone = {one.vm.name: one.restore() if is_on(one.vm) else one.stay_off() for one in marked}
        return _Work(undone, waits=[stop] if stop else [])
    return _forward(state, marked, new)


def _forward(state: State, marked: Sequence[MarkedVm], new: int) -> _Work:
    """Take old VMs out of service, as far as the ``new`` VMs that serve can replace them."""
    gate = OldSetGate.open(state, (old.vm for old in marked), new)
    why = f"{counted(new, 'VM')} of the fleet and the other old VMs serve in its place"
    work = _Work({old.vm.name: _way_forward(old, gate, why) for old in marked})
    unmarked = [vm for vm in state.vms if is_on(vm) and vm.name not in work.marked]
    protected = {vm.name: blocked for vm in unmarked if (blocked := protection(state, vm))}
    free = [vm for vm in unmarked if vm.name not in protected]
    if not free:
        work.waits = list(protected.values())
    elif pause := closed_window(state) or _per_hour(state):
        work.waits = [pause]
    else:
        work.new = _next_vms(state, free, gate, [old.vm for old in marked])
    return work


def _way_forward(old: MarkedVm, gate: OldSetGate, why: str) -> Next:
    if not is_on(old.vm):
        return old.stay_off()
    return old.leave(why) if gate.admit(old.vm) else old.restore()


def _next_vms(
    state: State, free: Sequence[OldVm], gate: OldSetGate, marked: Sequence[OldVm]
) -> list[OldVm]:
    """Choose VMs that do not serve first, then those of one zone or fault domain: the one with the most."""
    is_paced = state.fleet.update.per_hour is not None
    room = min(most_marks(state.record), 1 if is_paced else sum(budget_of(state.fleet))) - len(
        marked
    )
    sizes = Counter(one.domain for one in free)
    domain = marked[0].domain if marked else min(sizes, key=lambda one: (-sizes[one], one))
    idle = [one for one in free if one.name not in gate.serving]
    serving = [one for one in free if one.name in gate.serving and one.domain == domain]
    chosen: list[OldVm] = []
    for one in (*sorted(idle, key=_order), *sorted(serving, key=_order)):
        if len(chosen) < room and gate.admit(one):
            chosen.append(one)
    return chosen


def _order(vm: OldVm) -> tuple[int, str]:
    return len(vm.name), vm.name


def _per_hour(state: State) -> Blocked | None:
    limit = state.fleet.update.per_hour
    last = tag_values.not_later(state.record.last_begun if state.record else None, state.now)
    if not (limit and last) or (until := last + timedelta(hours=1) / limit) <= state.now:
        return None
    return Blocked(
        Prevented.PER_HOUR, f"update.perHour allows {limit} old VMs an hour", until=until
    )


def _back(state: State, marked: Sequence[MarkedVm], new: int) -> _Work:
    """Start old VMs a budget ahead of the new ones that they replace, and at once for new ones that do not serve."""
    work = _Work({one.vm.name: _way_back(one) for one in marked})
    off = sorted(_startable(state), key=_order)
    locked = {one.name: lock for one in off if (lock := lock_on(state, one, LockLevel.READ_ONLY))}
    free = [one for one in off if one.name not in locked and one.name not in work.marked]
    coming = sum(_is_coming(one, work.marked.get(one.name)) for one in state.vms)
    wanted = state.old_needed(new - sum(budget_of(state.fleet))) - coming
    work.new = free[: max(0, min(wanted, most_marks(state.record) - len(marked)))]
    work.waits = [] if free else [*locked.values(), *_shortage(state)]
    if not (marked or work.new):
        work.waits = [*work.waits, *_not_back(state, new)]
    return work


def _not_back(state: State, new: int) -> Iterator[Blocked]:
    """Yield that old VMs do not serve although they have had time to start, if some of the ``new`` VMs stay for them."""
    started = tag_values.not_later(state.record.last_begun if state.record else None, state.now)
    if started and state.now < started + progress_deadline(state.fleet):
        return
    kept = min(new, state.new_needed(len(state.serving())))
    if kept > state.new_needed(len(state.returnable())) and (down := _down(state)):
        verb, them = ("does", "it") if len(down) == 1 else ("do", "them")
        yield Blocked(
            Prevented.OLD_SET,
            f"{some(down)} of the old set {verb} not serve, so the fleet keeps VMs for {them}; repair {them}",
        )


def _down(state: State) -> list[str]:
    return [vm.name for vm in state.vms if is_on(vm) and not state.works(vm)]


def _is_coming(vm: OldVm, marked: Next | None) -> bool:
    """Whether an old VM serves or is on its way. Others are started in place of one that is not."""
    if marked:
        return marked.waits is None or marked.waits.reason in _PASSING
    has_failed = vm.provisioning_state is ProvisioningState.FAILED
    return is_on(vm) and vm.health is not Health.UNHEALTHY and not has_failed


def _shortage(state: State) -> Iterator[Blocked]:
    """Yield why the old VMs cannot take back all their work."""
    record, left = state.record, len(state.returnable())
    if record and not record.old and record.left_off:
        yield Blocked(
            Prevented.OLD_SET,
            f"no old VM is recorded as on before the migration, as after a loss of the tag {MIGRATION}; "
            "start the old VMs yourself, then lower `replicas`",
        )
    elif (
        record
        and left < record.old
        and (kept := state.new_needed(left) - own_vms(state.fleet, record)) > 0
    ):
        yield Blocked(
            Prevented.OLD_SET,
            f"only {left} of {record.old} old VMs are left, so the fleet keeps {counted(kept, 'VM')} for the others; "
            "add VMs to the old set, or remove spec.migrateFrom",
        )


def _way_back(one: MarkedVm) -> Next:
    if is_on(one.vm):
        return one.restore()
    return one.start() if one.vm.power_state in _STARTABLE else one.stay_off()


def _startable(state: State) -> list[OldVm]:
    is_recorded = state.record is not None and state.record.old > 0
    return [one for one in state.returnable() if is_recorded and one.power_state in _STARTABLE]


def _accepted(
    context: PlanningContext, state: State, record: Record, work: _Work
) -> Accepted | None:
    """Return the numbers that are accepted after this pass. Only an approval allows more old VMs, or fewer new ones for them."""
    if state.migration.direction is Direction.BACK or record.is_done:
        return None
    worth = min(record.old, record.worth or 0)
    wanted = min(worth, max(0, state.fleet.replicas - record.new))
    approval = needed_approval(context)
    is_approved = approval is not None and approval.given and approval.holds_scale_in
    # An approval that was asked for without the old VMs, as during a pause, does not cover them.
    if is_approved and old_vms(context):
        going = sum(key_of(vm.name) in record.marks and not is_on(vm) for vm in state.vms)
        return Accepted(record.old, wanted, record.on + going)
    if record.accepted is None:
        return Accepted(record.old, worth, record.on) if work.new else None
    # An edit that is reverted needs a new approval when it comes again.
    new = max(record.accepted.new, min(wanted, record.accepted.old))
    # Only the migration uses them up. Others may be started again, or are only missing from one answer.
    finished = {name for name, step in work.marked.items() if step.is_finished}
    switched_off = sum(vm.name in finished and not is_on(vm) for vm in state.vms)
    return replace(record.accepted, new=new, on=max(0, record.accepted.on - switched_off))


def _next_record(state: State, record: Record, work: _Work, existing: int) -> Record:
    # An answer without VMs may be wrong, so it ends neither a drain nor the reading of the old set.
    if not state.vms:
        return record
    marks = {key_of(name): one.since for name, one in work.marked.items() if not one.is_finished}
    marks |= dict.fromkeys(key_of(one.name) for one in work.new)
    is_back = state.migration.direction is Direction.BACK
    is_paced = bool(work.new and state.fleet.update.per_hour and not is_back)
    is_started = any(
        old.step and old.step.action is OldVmAction.START for old in work.marked.values()
    )
    is_whole = len(state.vms) >= record.old and not state.obstacle
    following = replace(
        record,
        marks=marks,
        ids={key_of(name): one.id_time for name, one in work.marked.items()},
        is_done=is_whole
        and state.migration.direction is Direction.FORWARD
        and not (record.on or marks),
        last_begun=tag_values.next_minute(state.now)
        if is_paced or is_started
        else record.last_begun,
        # One that was started later is like any other.
        left_off=record.left_off - {key_of(one.name) for one in state.vms if is_on(one)},
    )
    name = _state_name(replace(state, record=following), existing)
    return replace(following, is_undone=name == "Undone")


def _progress(
    state: State, new: int, existing: int, waits: Sequence[Blocked], *, is_moving: bool
) -> MigrationProgress:
    record, migration, replicas = state.record, state.migration, state.fleet.count
    name = _state_name(state, existing)
    words = f"{new} of {replicas} new VMs serve"
    if record is not None:
        words += f", {record.on} of {record.old} old VMs are on"
    if name == "Complete" and not (state.vms or (record and record.is_done)):
        words = "Azure shows no old VMs; remove spec.migrateFrom"
    elif name == "Complete":
        words = "the old VMs are off; delete them when you no longer need to go back"
    elif name in {"Forward", "Back"}:
        words += _waits_for(state, waits)
    title = {"Forward": "in progress", "Back": "being undone", "Waiting": "not started"}.get(
        name, name.lower()
    )
    return MigrationProgress(
        source=migration.source,
        state=name,
        message=f"the migration from {migration.name} is {title}: {words}",
        old_on=record.on if record else None,
        old_total=record.old if record else None,
        new_serving=new,
        new_total=replicas,
        is_moving=is_moving,
    )


def _state_name(state: State, existing: int) -> str:
    record, direction = state.record, state.migration.direction
    if record is None:
        return "Waiting"
    if direction is not Direction.BACK:
        is_over = direction is Direction.FORWARD and not (
            record.on or state.marks or state.obstacle
        )
        return "Complete" if record.is_done or is_over else direction.value
    is_off = record.on < min(record.old, len(state.returnable()))
    is_left = state.marks or state.obstacle or is_off or existing > own_vms(state.fleet, record)
    is_over = not (is_left or next(_shortage(state), None))
    return "Undone" if state.is_undone or is_over else direction.value


def _waits_for(state: State, waits: Sequence[Blocked]) -> str:
    if waits:
        first = waits[0]
        subject = f"{first.instance}: " if first.instance else ""
        return (
            f"; {subject}{first.detail}"
            if first.reason in _PASSING
            else f"; it is blocked ({first.reason})"
        )
    if state.marks:
        return f"; next: {', '.join(state.marks)}"
    if state.migration.direction is not Direction.BACK:
        return "; it waits for new VMs to serve"
    down = _down(state)
    return f"; it waits for {some(down) if down else 'old VMs'} to serve, and for the scale-in"


def _left_off(state: State) -> Iterator[str]:
    count = sum(not is_on(one) for one in state.vms) - sum(
        not is_on(one) for one in state.returnable()
    )
    if count and state.migration.direction is Direction.BACK:
        were = "was" if count == 1 else "were"
        yield f"the way back does not start {counted(count, 'old VM')} that {were} off when the migration was first recorded"


def _other_pools(state: State) -> Iterator[str]:
    own = {one.lower() for pool in state.fleet.pools for one in backend_pools_in(pool.template)}
    for pool in sorted({pool for one in state.vms if is_on(one) for pool in one.pools} - own):
        yield f"old VMs are in backend pool {pool.rpartition('/')[2]}, which no template of the fleet names"
