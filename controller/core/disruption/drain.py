"""Takes a VM out of service, and puts it back.

First its load balancers stop sending new connections. Then the hooks are called until they are done. Without hooks, existing
connections get the whole timeout. Each step is observed again in each pass, so a new process continues where another stopped.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.context import hook_answers
from controller.core.context.memory_updates import failure_of, unconfirmed_traffic
from controller.core.disruption import closed_vms, drain_hooks
from controller.core.disruption.hung import (
    PROBE_DELAY,
    awaits_record_of_recovery,
    earliest_request,
    failed_before_drain,
    hung_vms,
)
from controller.core.disruption.pace import read_pace
from controller.core.model import tag_values
from controller.core.model.availability import Answer, is_off
from controller.core.model.hooks import HookCall, HookPhase, HookResult
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.serials import number_of
from controller.core.model.tags import created_from
from controller.core.placement.network_preflight import backend_pools_in
from controller.core.scaling.idle_workers import after_drain
from controller.core.stateful.names import slot_key
from controller.spec.values import Action, Drain

if TYPE_CHECKING:
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.candidate import Candidate
    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.model.observed import Member

_ONLY_TRAFFIC = Drain(timeout_minutes=0)
_OF_BROKEN_VMS = frozenset({Reason.UNHEALTHY, Reason.FAILED})
_IGNORE_JOBS = frozenset({*_OF_BROKEN_VMS, Reason.STOPPED, Reason.POOL_REMOVED})
"""Repairs do not wait for ``idleFirst``, and its metric is not read for a pool that the spec no longer has."""
_BEGINS = "the drain begins"
_AWAITS_PROBE = Blocked(Prevented.IN_PROGRESS, "it must pass its health probe again")


@dataclass(frozen=True, slots=True)
class DrainState:
    """What a drain, or its undoing, waits for (None: it is complete), and what this pass does for it.

    ``stops`` and ``allows`` are the backend pools to change. ``refused`` says why a load balancer cannot take part.
    """

    waits: Blocked | None = None
    stops: tuple[str, ...] = ()
    allows: tuple[str, ...] = ()
    calls: tuple[HookCall, ...] = ()
    refused: str = ""


BEGINNING = DrainState(Blocked(Prevented.DRAINING, _BEGINS))


@dataclass(frozen=True, slots=True)
class _Pools:
    """The backend pools of a VM that are not as they should be.

    ``to_change`` are changed now. ``unread`` says why one is unknown for now, ``refused`` why one cannot be changed at all.
    """

    to_change: tuple[str, ...]
    unread: str
    refused: str
    has_any: bool


def is_needed(context: PlanningContext, member: Member) -> bool:
    """Whether a VM is drained before it is deleted or restarted: the spec has ``drain``, and the VM may be running."""
    return context.fleet.drain is not None and not is_off(member.instance, context.now)


def is_out_of_service(context: PlanningContext, member: Member) -> bool:
    """Whether its backend pools show that a VM gets no new connections. One without any may serve until it is deleted."""
    pools = _pools(context, member, enabled=False)
    return pools.has_any and not (pools.to_change or pools.unread or pools.refused)


def is_traffic_known(context: PlanningContext, member: Member) -> bool:
    """Whether all backend pools of a VM were read. One that was not may have stopped its connections."""
    pools = map(context.observed.backend_pools.get, _possible_pools(context, member))
    return all(pool is not None and not pool.error for pool in pools)


def unread_pool(context: PlanningContext, member: Member) -> Blocked | None:
    """Return that a drain cannot begin, because the floor may have counted VMs that get no connections."""
    record = context.disruption_records.get(member.name)
    if record and record.has_no_traffic:
        return None
    has_failed = any(pool.error for pool in context.observed.backend_pools.values())
    unread = has_failed and _pools(context, member, enabled=False).unread
    return Blocked(Prevented.DRAINING, unread) if unread and is_needed(context, member) else None


def draining(
    context: PlanningContext, one: Candidate, record: DisruptionRecord
) -> tuple[DisruptionRecord, DrainState]:
    """Return the new record of a VM whose drain is stored, and how far the drain is.

    Its time runs from when connections are stopped and the hooks are called, however late that pass comes.
    """
    member = one.member
    if is_off(member.instance, context.now):
        return replace(record, is_provisional=False), DrainState()
    if record.is_provisional and record.drained_at and context.now > record.drained_at:
        record = _started_now(context, record)
    if not one.is_imminent and (too_early := _too_early(context, member, record)):
        return record, too_early
    pools = _pools(context, member, enabled=False)
    if pools.to_change:
        waits = Blocked(Prevented.DRAINING, "new connections are being stopped")
        return record, DrainState(waits, stops=pools.to_change)
    if pools.unread:
        return record, DrainState(Blocked(Prevented.DRAINING, pools.unread))
    state = replace(_after_traffic(context, one, record, pools), refused=pools.refused)
    if state.waits is None and must_be_idle(context, one, record):
        was_down = _was_down(context, one)
        state = replace(
            state, waits=after_drain(context, member, record, state.calls, was_down=was_down)
        )
    is_known = all(hook_answers.last_answer(context.memory, call) for call in state.calls)
    if record.action is Action.DRAIN and context.fleet.drain and context.fleet.drain.hooks:
        # Commands that only read call no hooks. For them, the record has the result of the last calls.
        if is_known:
            record = replace(record, hooks_are_done=state.waits is None)
        elif record.hooks_are_done:
            state = replace(state, waits=None)
    return replace(record, is_provisional=False) if is_known else record, state


def _too_early(
    context: PlanningContext, member: Member, record: DisruptionRecord
) -> DrainState | None:
    """Return that a drain waits, because a failure which its hooks caused now would count as one from before."""
    earliest = earliest_request(context, record)
    if context.now < earliest:
        return DrainState(Blocked(Prevented.DRAINING, _BEGINS, until=earliest))
    return BEGINNING if awaits_record_of_recovery(context, member, record) else None


def is_unfinished(context: PlanningContext, one: Candidate, record: DisruptionRecord) -> bool:
    """Whether a recorded drain still has connections to stop, or hooks to call before its deadline."""
    _, state = draining(context, one, replace(record, action=Action.DRAIN))
    awaits_hooks = state.calls and state.waits and state.waits.until
    return bool(record.is_provisional or state.stops or awaits_hooks)


def _started_now(context: PlanningContext, record: DisruptionRecord) -> DisruptionRecord:
    """Return the record of a drain whose time begins now. Its hooks may have been called before a crash, so it keeps its id."""
    first, start = record.first_drained_at, tag_values.next_minute(context.now)
    postponed = (
        (start - first) // timedelta(minutes=1) if first and drain_hooks.of_spec(context) else 0
    )
    return replace(record, drained_at=start, postponed=postponed)


def must_be_idle(context: PlanningContext, one: Candidate, record: DisruptionRecord) -> bool:
    """Whether the drain ends only when the metric of ``idleFirst`` has shown the VM idle. An eviction does not wait for that."""
    if not context.fleet.scale_in.idle_metric or record.action is Action.DRAIN:
        return False
    return not (
        one.is_imminent or one.reason in _IGNORE_JOBS or one.member.name in hung_vms(context)
    )


def _was_down(context: PlanningContext, one: Candidate) -> bool:
    """Whether a VM is certainly broken. One that fails its probe only since its drain may do so because of a hook."""
    is_repaired = one.reason in _OF_BROKEN_VMS or one.member.name in hung_vms(context)
    return is_repaired or failed_before_drain(context, one.member)


def _after_traffic(
    context: PlanningContext, one: Candidate, record: DisruptionRecord, pools: _Pools
) -> DrainState:
    drain, started, member = (
        context.fleet.drain or _ONLY_TRAFFIC,
        record.drained_at or context.now,
        one.member,
    )
    deadline = started + timedelta(minutes=drain.timeout_minutes)
    is_down = context.health[member.name] is Answer.NO
    # An idle VM that is not closed can get a job at any moment.
    must_close = must_be_idle(context, one, record)
    is_late = context.now >= deadline and not (drain.waits or must_close)
    is_over = is_late or _was_down(context, one)
    if drain.hooks:
        identity = f"{member.name}-{tag_values.format_start(record.first_drained_at or started)}"
        calls = tuple(
            _call(context, member, hook, HookPhase.DRAIN, identity, deadline)
            for hook in drain.hooks
        )
        # The probe of a VM that a person has drained counts, but its failure proves nothing here either.
        is_dead = is_down and not closed_vms.may_be_closed(context.observed, member, context.now)
        return _by_hooks(context, record, calls, deadline, is_over=is_over, is_dead=is_dead)
    if is_over or not pools.has_any:
        return DrainState()
    if context.now < deadline:
        words = pools.refused or "existing connections get time to end"
        return DrainState(Blocked(Prevented.DRAINING, words, until=deadline))
    is_stuck = pools.refused and not is_down
    return DrainState(Blocked(Prevented.DRAIN_STUCK, pools.refused) if is_stuck else None)


def _by_hooks(
    context: PlanningContext,
    record: DisruptionRecord,
    calls: tuple[HookCall, ...],
    deadline: datetime,
    *,
    is_over: bool,
    is_dead: bool,
) -> DrainState:
    """Only answers of this pass count, because a VM may have got new work since an earlier one."""
    answers = {call: hook_answers.last_answer(context.memory, call) for call in calls}
    if record.action is Action.DRAIN and all(map(hook_answers.is_done, answers.values())):
        return DrainState()
    for call, answer in answers.items():
        words = hook_answers.describe(call, answer)
        if answer and answer.result is HookResult.UNDEFINED:
            return DrainState(Blocked(Prevented.DRAIN_STUCK, words), calls=calls)
        is_done = hook_answers.is_done(answer)
        has_failed = answer is not None and answer.result is HookResult.FAILED
        is_excused = is_over or (is_dead and has_failed and context.now >= deadline)
        if hook_answers.is_current(answer, context.now) and (is_excused or is_done):
            continue
        if context.now >= deadline and answer and not (is_over or answer.result is HookResult.DONE):
            return DrainState(
                Blocked(Prevented.DRAIN_STUCK, f"the drain is overdue: {words}"), calls=calls
            )
        until = deadline if context.now < deadline and not is_over else None
        return DrainState(Blocked(Prevented.DRAINING, words, until=until), calls=calls)
    return DrainState(calls=calls)


def restoring(context: PlanningContext, member: Member) -> DrainState:
    """Return how far a VM is back in service. Its hooks come first, so that it gets no connections before it is ready."""
    calls = tuple(
        _call(context, member, hook, HookPhase.CANCEL, f"{member.name}-cancel")
        for hook in drain_hooks.to_cancel(context, member)
    )
    if calls and is_off(member.instance, context.now):
        return DrainState(Blocked(Prevented.SWITCHED_OFF, "its drain is undone when it runs again"))
    since = dict(read_pace(context.observed).cancelling).get(number_of(member))
    for call in calls:
        answer = hook_answers.last_answer(context.memory, call)
        is_undefined = answer is not None and answer.result is HookResult.UNDEFINED
        # A hook that neither the spec nor the config file has any more cannot be waited for.
        if is_undefined and call.hook not in drain_hooks.of_spec(context):
            continue
        if waits := hook_answers.cancel_wait(context.fleet, call, answer, since):
            return DrainState(waits, calls=calls)
    state = _allowing_traffic(context, member)
    if state.waits:
        return state
    if member.is_closed:
        until = closed_vms.reopens_by(context.observed, member, context.now)
        return DrainState(replace(_AWAITS_PROBE, until=until))
    if drain_hooks.may_hide_cure(context, member):
        until = _cancelled_at(context, calls, since) + PROBE_DELAY
        if context.now < until:
            # With the calls, the scale set keeps the time for the next process.
            return DrainState(replace(_AWAITS_PROBE, until=until), calls=calls)
    return state


def _cancelled_at(
    context: PlanningContext, calls: tuple[HookCall, ...], first_call: datetime | None
) -> datetime:
    """Return when the last hook was done. A new process knows only when they were first called."""
    if context.memory.is_first_pass:
        return first_call or context.now
    answers = (hook_answers.last_answer(context.memory, call) for call in calls)
    times = (answer.done_since for answer in answers if answer and answer.done_since)
    return max(times, default=first_call or context.now)


def _allowing_traffic(context: PlanningContext, member: Member) -> DrainState:
    pools = _pools(context, member, enabled=True)
    if pools.to_change:
        waits = Blocked(Prevented.DRAINING, "new connections are being allowed")
        return DrainState(waits, allows=pools.to_change)
    if pools.unread:
        return DrainState(Blocked(Prevented.DRAINING, pools.unread))
    late = unconfirmed_traffic(context.memory, member.name)
    if late and context.now < late.until:
        words = "a request to stop its connections had no answer, and may still arrive"
        return DrainState(Blocked(Prevented.DRAINING, words, until=late.until))
    may_be_down = read_pace(context.observed).may_have_stopped_traffic or any(
        pool.enabled.get(member.name) is False for pool in context.observed.backend_pools.values()
    )
    is_stuck = bool(pools.refused) and may_be_down
    return DrainState(Blocked(Prevented.DRAIN_STUCK, pools.refused) if is_stuck else None)


def _call(
    context: PlanningContext,
    member: Member,
    hook: str,
    phase: HookPhase,
    identity: str,
    deadline: datetime | None = None,
) -> HookCall:
    pool = context.pools.get(member.name)
    return HookCall(
        hook,
        phase,
        identity,
        member.name,
        pool.name if pool else member.pool or "",
        deadline=deadline,
        slot=slot_key(context.fleet, member.instance),
    )


def _pools(context: PlanningContext, member: Member, *, enabled: bool) -> _Pools:
    """Compare the backend pools of a VM with what they should do."""
    known = context.observed.backend_pools
    to_change: list[str] = []
    unread = refused = ""
    has_any = False
    for key in _possible_pools(context, member):
        found, name = known.get(key), f"backend pool {key.rpartition('/')[2]}"
        failure = failure_of(context.memory, key, Action.DRAIN)
        if found is None or (found.error and not found.is_lasting):
            unread = f"{name} could not be read" + (f": {found.error}" if found else "")
        elif found.error:
            refused = f"{name} cannot be read: {found.error}"
        elif found.enabled.get(member.name, enabled) is not enabled:
            if failure and failure.until > context.now:
                refused = f"{name} cannot be changed: {failure.detail}"
            else:
                to_change.append(key)
        has_any |= found is None or bool(found.error) or member.name in found.enabled
    return _Pools(tuple(to_change), unread, refused, has_any)


def _possible_pools(context: PlanningContext, member: Member) -> list[str]:
    """Return the backend pools of a VM's template, and others that it is found in. A VM of unknown origin may be in any."""
    known, pool = context.observed.backend_pools, context.pools.get(member.name)
    template = member.template or (pool.template if pool else None)
    own = [key.lower() for key in backend_pools_in(template)] if template else []
    is_certain = template and not member.adopted and created_from(template, member.fingerprint)
    # A VM that is found in its own backend pool ignores others with a lasting error, or its drain would never end.
    is_in_own = any(member.name in known[key].enabled for key in own if key in known)
    others = (
        key
        for key, found in known.items()
        if member.name in found.enabled or not (is_certain or (is_in_own and found.is_lasting))
    )
    return list(dict.fromkeys((*own, *others)))
