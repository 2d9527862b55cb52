"""Delete and replace VMs that do not run and never will: failed creations and evicted Spot VMs.

A creation has certainly failed if the VM is young and off, or was not allocated. All other deletions are inferred: an
evicted VM looks like one that a person deallocated, a VM without a power state may run, and a creation that exceeds its
timeout may still succeed. Inferred deletions are limited in number and stop while many VMs are unhealthy. There are none
in a domain where VMs that are provisioned have no power state either, and none of adopted VMs.

A VM that is certainly off is replaced even if it cannot be deleted yet, so that locks and limits cost no capacity. If
all VMs of a fleet were deallocated at once, a person may have done that. They are replaced too, but get a hold for a
day; if they are started again, the scale-in deletes their replacements. Those that leave their replacements no room are
started again.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.context.memory_updates import failure_of
from controller.core.gate.gate import Gate
from controller.core.gate.proposal import Kind, Proposal
from controller.core.gate.steps import add_operation
from controller.core.model.availability import (
    CREATION_TIMEOUT,
    Answer,
    Phase,
    classify,
    depends_on_unknown_power,
    is_being_stopped,
    is_surely_off,
    surely_never_ran,
)
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.steps import Tag
from controller.core.model.tags import HOLD
from controller.core.protection import suspension
from controller.core.protection.locks import read_only_lock
from controller.core.rollout import advance, members
from controller.core.rollout.progress import State
from controller.core.scaling import scaling
from controller.spec.values import Action, Process
from providers.base import PowerOperation, PowerState, ProvisioningState

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence
    from datetime import datetime

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member

SWITCHED_OFF_TOGETHER = 3
"""If at least this many VMs are all that a fleet has, and all are deallocated, a person may have done that."""
_OFF = frozenset({Phase.EVICTED, Phase.STOPPED, Phase.FAILED, Phase.FAILED_CREATE})
HOLD_AFTER_SWITCH_OFF = timedelta(days=1)
_NEXT_START = timedelta(minutes=5)
"""A held VM that Azure could not start is tried again after this time."""
_HOLDER = "evenkeel"
"""The owner in the holds of such VMs."""


def plan_removal(context: PlanningContext, draft: PlanDraft) -> None:
    """Delete failed VMs, and decide which of the others keep their places in their pools: those that may still run."""
    draft.active = context.by_phase.active
    if not context.by_phase.failed:
        return
    gate, switched_off = Gate.for_clean_up(context, draft), _is_switched_off(context)
    is_complete = not any(is_being_stopped(vm.instance) for vm in context.by_phase.active)
    admitted: list[Proposal] = []
    counted: list[Member] = []
    replaced: list[Member] = []
    held: list[Member] = []
    for member in context.by_phase.failed:
        proposal = _proposal(context, member)
        if _is_unwanted(context, member):
            counted.append(member)
        elif switched_off and _may_hold(context, member):
            if is_complete:
                held.append(member)
            elif _has_room(context, member, counted):
                # While others are still being stopped, it is too early to replace any.
                counted.append(member)
            else:
                replaced.append(member)
        elif refusal := _doubt(context, member) or gate.admit(proposal):
            is_off = is_surely_off(member.instance, context.now)
            (replaced if is_off else counted).append(member)
            # It is replaced, so the fleet matches its spec without the deletion.
            draft.blocked.append(replace(refusal, instance=member.name, optional=is_off))
        else:
            admitted.append(proposal)
    draft.add_steps(_holds(context, held))
    admitted.sort(key=lambda each: (each.reason is Reason.EVICTED, Kind.INFERRED in each.kind))
    gate.delete(admitted)
    draft.active = sorted((*context.by_phase.active, *counted), key=lambda vm: vm.name)
    draft.decisions = replace(draft.decisions, undeleted_failures=(*replaced, *held))


def _has_room(context: PlanningContext, member: Member, counted: Sequence[Member]) -> bool:
    """Whether an evicted VM can keep its place without making another VM surplus."""
    pool, by_phase = context.pools[member.name], context.by_phase
    others = {
        vm.name: vm for vm in (*by_phase.active, *filter(context.counts, by_phase.failed), *counted)
    }
    return len(context.members_of(pool, others.values())) < pool.count


def start_held_vms(context: PlanningContext, draft: PlanDraft, counted: Sequence[Member]) -> bool:
    """Start evicted VMs that Evenkeel holds, as far as they use the room of their own replacements.

    Return whether there are such VMs. The hold keeps their disks, so they cannot be deleted for that room.
    """
    held = [vm for vm in context.decisions.undeleted_failures if is_held_by_us(context, vm)]
    if not held:
        return False
    fitting = scaling.creatable(context, counted, ())
    lacking = scaling.creatable(context, counted, held) - fitting
    # A slot gets no other VM while its own exists, whatever room there is.
    number = len(held) if lacking > 0 and context.fleet.identity else max(0, lacking)
    why = "it was evicted, and uses the quota or address that its replacement would need"
    for member in _missed(context, draft, counted, held)[:number]:
        if _may_start(context, member):
            proposal = Proposal(member, Kind.DECIDED, Reason.ALL_STOPPED, why, Action.START)
            add_operation(draft, proposal, "start", PowerOperation.START)
    return number > 0


def _missed(
    context: PlanningContext, draft: PlanDraft, counted: Sequence[Member], held: Sequence[Member]
) -> list[Member]:
    """Return as many held VMs of each pool as it lacks after this plan."""
    present = Counter(context.pools[vm.name].name for vm in counted)
    for pool, placed in draft.placed:
        present[pool.name] += len(placed.choices)
    return [
        vm
        for pool in context.fleet.pools
        for vm in context.members_of(pool, held)[: max(0, pool.count - present[pool.name])]
    ]


def is_held_by_us(context: PlanningContext, member: Member) -> bool:
    """Whether a VM is deallocated, and Evenkeel's hold on it has not ended."""
    until = member.hold.until if member.hold else None
    is_deallocated = member.instance.power_state is PowerState.DEALLOCATED
    return is_deallocated and _has_our_hold(member) and until is not None and until > context.now


def _may_start(context: PlanningContext, member: Member) -> bool:
    """Whether nobody else holds a VM, and its last start has not just failed."""
    failure, request = (
        member.instance.failure,
        failure_of(context.memory, member.name, Action.START),
    )
    ends = [request.until, request.at + _NEXT_START] if request else []
    ends += [failure.at + _NEXT_START] if failure and failure.at else []
    is_held_by_spec = member.name.lower() in map(str.lower, context.fleet.holds)
    lock = read_only_lock(context.fleet.ref.instance_id(member.name), context.observed.locks)
    return not (is_held_by_spec or lock) and all(end <= context.now for end in ends)


def end_holds(context: PlanningContext, draft: PlanDraft) -> None:
    """End the holds of VMs that were started again, so that they get new ones if all are deallocated again.

    While there are too many VMs, the holds have to stay: the scale-in must delete the replacements.
    """
    active, ref = context.by_phase.active, context.fleet.ref
    held = [one for one in active if one.hold and _has_our_hold(one)]
    if not held:
        return
    present = Counter(context.pools[one.name].name for one in active)
    as_desired = {pool.name for pool in context.fleet.pools if present[pool.name] <= pool.count}
    for member in held:
        is_over = context.pools[member.name].name in as_desired or context.blockers.may_delete(
            member.name
        )
        if (
            context.serving[member.name] is Answer.YES
            and is_over
            and member not in draft.deleted
            and read_only_lock(ref.instance_id(member.name), context.observed.locks) is None
        ):
            why = "it was started again, so that its hold is no longer needed"
            draft.add_step(Tag(member.name, {HOLD: None}, Reason.ALL_STOPPED, why))


def reason_of(context: PlanningContext, failed_member: Member) -> Reason:
    """Return why a failed VM is deleted."""
    phase = classify(failed_member.instance, context.now)
    return Reason.EVICTED if phase is Phase.EVICTED else Reason.FAILED_CREATE


def _is_unwanted(context: PlanningContext, failed_member: Member) -> bool:
    """Whether the spec wants no VM in the pool of a failed VM, so that its deletion is a scale-in."""
    is_hung = classify(failed_member.instance, context.now) is Phase.HUNG
    if is_hung and context.fleet.scale_in.deallocates:
        return False  # It cannot be deallocated.
    is_empty = context.pools[failed_member.name].wanted.desired == 0
    may_delete = context.blockers.may_delete(failed_member.name)
    is_evicted = reason_of(context, failed_member) is Reason.EVICTED
    return is_empty and may_delete and (is_evicted or _is_inferred(context, failed_member))


def _is_switched_off(context: PlanningContext) -> bool:
    """Whether all VMs of a fleet are off, and at least ``SWITCHED_OFF_TOGETHER`` of them look evicted."""
    phases = [classify(one.instance, context.now) for one in context.by_phase.live]
    stopping = sum(is_being_stopped(one.instance) for one in context.by_phase.active)
    together = phases.count(Phase.EVICTED) + stopping
    return together >= SWITCHED_OFF_TOGETHER and set(phases) <= _OFF


def _may_hold(context: PlanningContext, member: Member) -> bool:
    """Whether to hold an evicted VM. A VM that was held for a day and not started is not held again.

    Otherwise a fleet whose quota has no room for replacements would stay down.
    """
    is_evicted = classify(member.instance, context.now) is Phase.EVICTED
    return is_evicted and context.blockers.may_delete(member.name) and not _has_our_hold(member)


def _has_our_hold(member: Member) -> bool:
    """Whether Evenkeel has put a VM on hold, because all VMs were deallocated at once."""
    return member.hold is not None and member.hold.owner == _HOLDER


def _end_of_new_hold(now: datetime) -> datetime:
    # Full hours, so that a plan that is made again a moment later is the same.
    return (now + HOLD_AFTER_SWITCH_OFF).replace(minute=0, second=0, microsecond=0)


def _holds(context: PlanningContext, evicted: Iterable[Member]) -> Iterator[Tag]:
    until = _end_of_new_hold(context.now)
    value = f"owner={_HOLDER};until={until.isoformat()};reason=all VMs were deallocated at once"
    then = "and replaced, or started if there is no room; if it is started again, its replacement is deleted"
    if context.fleet.identity:
        value += ", and its slot waits: start or delete it"
        then = "and its slot gets no other VM before; start it, or delete it with `az vm delete`"
    why = f"all VMs of the fleet were deallocated at once, maybe by a person: it is kept until {until:%Y-%m-%d %H:%M} UTC, {then}"
    for member in evicted:
        yield Tag(member.name, {HOLD: value}, Reason.ALL_STOPPED, why)


def _proposal(context: PlanningContext, failed_member: Member) -> Proposal:
    kind, reason = Kind.CLEAN_UP, reason_of(context, failed_member)
    if _is_inferred(context, failed_member):
        is_no_loss = reason is Reason.FAILED_CREATE and _is_dispensable(context, failed_member)
        kind |= Kind.INFERRED if is_no_loss else Kind.INFERRED | Kind.SYMPTOM
    return Proposal(failed_member, kind, reason, _why(context, failed_member, reason))


def _is_dispensable(context: PlanningContext, member: Member) -> bool:
    """Whether a failed creation has never started, or has a template that a rollout is replacing anyway.

    It is deleted even in a meltdown, because it may hold the place that a corrected template needs.
    """
    if member.instance.power_state is PowerState.CREATING:
        return True
    pool = context.pools[member.name]
    progress = advance.advance(context).get(pool.name)
    if progress is None or progress.state is not State.ROLLING:
        return False
    is_suspended = suspension.active(context.fleet, Process.DRIFT, context.now)
    is_stopped = progress.pause or progress.waits or is_suspended
    return not is_stopped and members.is_outdated(pool, member)


def _doubt(context: PlanningContext, failed_member: Member) -> Blocked | None:
    """Return why the state of a failed VM is no reason to propose its deletion."""
    if not context.blockers.may_delete(failed_member.name):
        return None  # The gate names the lock or hold.
    if failed_member.adopted:
        why = "it was adopted, and Evenkeel deletes adopted VMs only if a spec asks for it"
        return Blocked(Prevented.NOT_OURS, why)
    other = _other_without_power_state(context, failed_member)
    if other is None or not _is_inferred(context, failed_member):
        return None
    why = (
        f"Azure shows no power state for it, nor for {other} in the same domain, which is provisioned; "
        "it may be running"
    )
    return Blocked(Prevented.POWER_UNKNOWN, why)


def _is_inferred(context: PlanningContext, failed_member: Member) -> bool:
    """Whether the state of a VM does not prove that it never ran."""
    is_hung = classify(failed_member.instance, context.now) is Phase.HUNG
    return is_hung or not surely_never_ran(failed_member.instance, context.now)


def _other_without_power_state(context: PlanningContext, failed_member: Member) -> str | None:
    """Return a provisioned VM without power state in the same domain, if the missing state is the only sign of failure."""
    if not depends_on_unknown_power(failed_member.instance):
        return None
    domain = context.topology.domain_of(failed_member)
    others = (
        one.name
        for one in context.observed.owned
        if one.instance.provisioning_state is ProvisioningState.SUCCEEDED
        and one.instance.power_state is PowerState.UNKNOWN
        and context.topology.domain_of(one) == domain
    )
    return next(others, None)


def _why(context: PlanningContext, failed_member: Member, reason: Reason) -> str:
    if reason is Reason.EVICTED:
        return "Azure evicted it, and it is deallocated"
    if classify(failed_member.instance, context.now) is Phase.HUNG:
        return f"it has been Creating for more than {CREATION_TIMEOUT.seconds // 60} minutes"
    failure = failed_member.instance.failure
    if failure is None:
        return "its creation failed"
    return f"its creation failed: {failure.code}"
