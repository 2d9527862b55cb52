"""``goneHooks``: hooks are called for each VM that no longer exists, until they answer done.

The scale set records which VMs are not cleaned up, so a process that starts later makes the calls that were missed.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.context import hook_answers
from controller.core.lifecycle.gone_record import GoneRecord, format_record, parse_record
from controller.core.model import tag_values, tags
from controller.core.model.hooks import HookCall, HookPhase, HookResult
from controller.core.model.phrases import some
from controller.core.model.reasons import Blocked, Prevented
from controller.core.model.serials import read_open_serials
from controller.core.model.steps import DeleteSet

if TYPE_CHECKING:
    from datetime import datetime

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.hooks import HookAnswer
    from controller.core.model.observed import Memory, Observed
    from controller.spec.values import Fleet

MAX_PER_PASS = 20
"""VMs for which hooks are called in one pass. Each costs a request, and a process for each hook."""
RETRY = timedelta(minutes=1)


def missing_names(fleet: Fleet, observed: Observed) -> frozenset[str]:
    """Return the recorded VMs that the observation does not show. A VM with an open serial number may still be created."""
    window = read_open_serials(fleet, observed).serials
    record = parse_record(tag_values.read(observed, tags.GONE), window.next)
    present = {one.name.lower() for one in observed.members}
    names = record.names_below(window.floor) if record else ()
    return frozenset(name for name in names if name.lower() not in present)


def remembered(fleet: Fleet, memory: Memory, missing: frozenset[str]) -> Memory:
    """Keep only the names of VMs whose hooks are done, and forget those that the record no longer has."""
    cleaned = _cleaned(fleet, memory) & missing
    waiting = missing - cleaned
    answers = tuple(
        one
        for one in memory.hook_answers
        if one.call.phase is not HookPhase.GONE
        or (one.call.member in waiting and one.call.hook in fleet.gone_hooks)
    )
    return replace(memory, cleaned_up=cleaned, hook_answers=answers)


def due(memory: Memory, missing: frozenset[str], now: datetime) -> tuple[str, ...]:
    """Return the VMs to call hooks for now. Those that were not tried come first, so that failing ones delay no others."""
    tried = {one.call.member: one.at for one in _answers(memory)}
    waiting = missing - memory.cleaned_up
    again = (name for name in waiting & tried.keys() if abs(now - tried[name]) >= RETRY)
    ordered = (*sorted(waiting - tried.keys()), *sorted(again, key=lambda one: (tried[one], one)))
    return ordered[:MAX_PER_PASS]


def clean_up(context: PlanningContext, draft: PlanDraft) -> None:
    """Add the calls and the new record to the plan. The scale set, which has the record, is deleted only after the last call."""
    fleet, observed = context.fleet, context.observed
    if fleet.absent and not observed.exists:
        return
    missing = missing_names(fleet, observed)
    cleaned = _cleaned(fleet, context.memory) & missing
    _record(context, draft, cleaned)
    for name in (one for one in observed.gone if one in missing):
        calls = (HookCall(hook, HookPhase.GONE, f"{name}-gone", name) for hook in fleet.gone_hooks)
        draft.hook_calls += (call for call in calls if not _was_done(context, call))
    if waiting := missing - cleaned:
        keeps_set = any(isinstance(step, DeleteSet) for step in draft.steps)
        draft.blocked.append(_waiting(context, waiting, keeps_set=keeps_set))
        draft.withdraw_steps(DeleteSet)


def _answers(memory: Memory) -> list[HookAnswer]:
    return [one for one in memory.hook_answers if one.call.phase is HookPhase.GONE]


def _cleaned(fleet: Fleet, memory: Memory) -> frozenset[str]:
    done = {(a.call.member, a.call.hook) for a in _answers(memory) if a.result is HookResult.DONE}
    return memory.cleaned_up | {
        name for name, _ in done if all((name, hook) in done for hook in fleet.gone_hooks)
    }


def _was_done(context: PlanningContext, call: HookCall) -> bool:
    """Whether a hook has answered done in an earlier pass. The calls of this pass stay in its plan."""
    answer = hook_answers.last_answer(context.memory, call)
    is_done = answer is not None and answer.result is HookResult.DONE
    return is_done and not hook_answers.is_current(answer, context.now)


def _record(context: PlanningContext, draft: PlanDraft, cleaned: frozenset[str]) -> None:
    window, stored = context.open_serials, tag_values.read(context.observed, tags.GONE)
    floor, end = window.serials.floor, window.serials.next
    before = parse_record(stored, end)
    managed = [one.name for one in (*context.observed.managed, *context.adopting)]
    is_complete = before and before.prefix == window.prefix and all(map(before.covers, managed))
    if is_complete and not cleaned:
        return
    later = GoneRecord(window.prefix, floor, frozenset())
    names = (before.names_below(floor) if before else frozenset()) - cleaned
    names |= {name for name in managed if not later.covers(name)}
    text = format_record(replace(later, names=names), end)
    if text != stored:
        draft.records[tags.GONE] = text
    after = parse_record(text, end) or later
    if lost := sorted(name for name in managed if not after.covers(name)):
        words = "the tags of the scale set have no room for their names"
        draft.notes.append(f"goneHooks will not be called for {some(lost)}: {words}")


def _waiting(context: PlanningContext, names: frozenset[str], *, keeps_set: bool) -> Blocked:
    answers = (one for one in _answers(context.memory) if one.call.member in names)
    last = next((one for one in answers if one.result is not HookResult.DONE), None)
    words = f"goneHooks are not done for {some(sorted(names))}"
    words += f": {hook_answers.describe(last.call, last)}" if last else ""
    if keeps_set:
        words = f"the scale set is kept because {words}"
    is_stuck = keeps_set and last is not None and last.result is not HookResult.PENDING
    until = None if is_stuck else context.now + RETRY
    return Blocked(Prevented.CLEANUP, words, until=until, optional=not keeps_set)
