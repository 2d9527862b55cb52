"""What the hooks have answered, as far as this process remembers."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.disruption.disruption_records import records_by_name
from controller.core.disruption.pace import read_pace
from controller.core.model.availability import Phase
from controller.core.model.hooks import HookPhase, HookResult
from controller.core.model.reasons import Blocked, Prevented
from controller.core.model.serials import number_of
from providers.base import Health

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from controller.core.model.hooks import HookAnswer, HookCall
    from controller.core.model.observed import Memory, Observed
    from controller.spec.values import Fleet

_MAX_GAP = timedelta(minutes=15)
"""Two answers further apart say nothing about the time between them.

It must be well above the longest pause after a failed pass, or no quiet time would end while some other request keeps failing.
"""


def remember(memory: Memory, answers: Sequence[HookAnswer], observed: Observed) -> Memory:
    """Remember the answers of this pass, and earlier ones about VMs that are still drained or not cleaned up."""
    drained = records_by_name(observed)
    new = tuple(
        _with_quiet_time(
            replace(one, observed_at=observed.observed_at), last_answer(memory, one.call)
        )
        for one in answers
    )
    asked = {_subject(one.call) for one in answers}
    kept = (
        one
        for one in memory.hook_answers
        if one.call.member in drained or one.call.phase is HookPhase.GONE
        if _subject(one.call) not in asked
    )
    # A read by name may have shown a recovery. The next one may already show what a drain hook has done.
    called = {one.call.member for one in answers if one.call.phase is HookPhase.DRAIN}
    running = called - {vm.name for vm in observed.abnormal}
    running -= silent_in_drain(observed) if running and memory.not_serving_since else set()
    down = tuple(
        (name, phase, since)
        for name, phase, since in memory.not_serving_since
        if name not in running or phase is Phase.RUNNING
    )
    return replace(memory, hook_answers=(*kept, *new), not_serving_since=down)


def silent_in_drain(observed: Observed) -> set[str]:
    """Return the VMs for which drain hooks were called, and that report no health.

    One that was unhealthy before its drain keeps that time. Otherwise its next report would look like the work of a hook.
    """
    records = records_by_name(observed)
    called = {
        name
        for name, record in records.items()
        if record.drained_at and not (record.is_provisional or record.acted_at)
    }
    if not (called and read_pace(observed).drain_hooks):
        return set()
    no_report = {Health.UNKNOWN, Health.INITIALIZING}
    return called & {vm.name for vm in observed.owned if vm.instance.health in no_report}


def without_absent_voters(memory: Memory, calls: Sequence[HookCall]) -> Memory:
    """Forget the answers about voters that a plan does not ask about, so that their quiet time begins anew when they run again."""
    asked = set(map(_subject, calls))
    kept = tuple(
        answer
        for answer in memory.hook_answers
        if answer.call.phase is not HookPhase.ADMIT or _subject(answer.call) in asked
    )
    return memory if kept == memory.hook_answers else replace(memory, hook_answers=kept)


def _subject(call: HookCall) -> tuple[str, str, bool]:
    return call.hook, call.member or call.id, call.phase is HookPhase.ADMIT


def _with_quiet_time(answer: HookAnswer, before: HookAnswer | None) -> HookAnswer:
    if answer.result is not HookResult.DONE:
        return replace(answer, not_done_since=(before and before.not_done_since) or answer.at)
    since = (
        before.done_since if before and timedelta() <= answer.at - before.at <= _MAX_GAP else None
    )
    return replace(answer, done_since=since or answer.at)


def last_answer(memory: Memory, call: HookCall) -> HookAnswer | None:
    """Return the latest answer to a call; None if there is none."""
    same = (call.hook, call.phase, call.id)
    found = (
        one for one in memory.hook_answers if (one.call.hook, one.call.phase, one.call.id) == same
    )
    return next(found, None)


def is_done(answer: HookAnswer | None) -> bool:
    """Whether a hook has answered done, for as long as its definition asks."""
    if answer is None or answer.done_since is None:
        return False
    return (answer.at - answer.done_since).total_seconds() >= answer.quiet_seconds


def is_current(answer: HookAnswer | None, observed_at: datetime) -> bool:
    """Whether an answer was given in the pass with this observation."""
    return answer is not None and answer.observed_at == observed_at


def cancel_wait(
    fleet: Fleet, call: HookCall, answer: HookAnswer | None, since: datetime | None = None
) -> Blocked | None:
    """Return that a hook has not put a VM back into service. It has as long for that as a new VM has to become available.

    ``since`` is when that time began, if the scale set records it.
    """
    words = describe(call, answer)
    if answer is None:
        return Blocked(Prevented.DRAINING, words)
    if answer.result is HookResult.DONE:
        return None
    if answer.result is not HookResult.PENDING:
        return Blocked(Prevented.DRAIN_STUCK, words)
    waited = answer.at - min(since or answer.at, answer.not_done_since or answer.at)
    if waited >= timedelta(minutes=fleet.update.progress_deadline_minutes):
        return Blocked(Prevented.DRAIN_STUCK, f"undoing the drain is overdue: {words}")
    return Blocked(Prevented.DRAINING, words)


def reopening(fleet: Fleet, observed: Observed, memory: Memory) -> set[str]:
    """Return the VMs whose hooks are still undoing a drain after their work, and have time left for that."""
    answers = [
        answer
        for answer in memory.hook_answers
        if answer.call.phase is HookPhase.CANCEL and not is_done(answer)
    ]
    records = records_by_name(observed) if answers else {}
    since = dict(read_pace(observed).cancelling) if answers else {}
    starts = {vm.name: since.get(number_of(vm)) for vm in observed.owned if vm.name in records}
    found = set()
    for answer in answers:
        name = answer.call.member
        waits = cancel_wait(fleet, answer.call, answer, starts.get(name))
        is_in_time = waits is not None and waits.reason is Prevented.DRAINING
        if is_in_time and name in records and records[name].is_reopening:
            found.add(name)
    return found


def describe(call: HookCall, answer: HookAnswer | None) -> str:
    """Say what a hook has answered."""
    hook = f"hook {call.hook}"
    if answer is None or is_done(answer):
        return f"{hook} must answer"
    if answer.result is HookResult.DONE:
        return f"{hook} must answer done for {answer.quiet_seconds} seconds"
    if answer.result is HookResult.UNDEFINED and answer.message:
        return answer.message
    state = {HookResult.PENDING: "is not done", HookResult.FAILED: "failed"}.get(
        answer.result, "is not defined"
    )
    return f"{hook} {state}: {answer.message}" if answer.message else f"{hook} {state}"
