"""Asks the ``admit`` hook about each voter, and lets new voters join one at a time."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.context import hook_answers
from controller.core.gate.quorum import majority
from controller.core.model import tag_values, tags
from controller.core.model.hooks import HookResult
from controller.core.model.reasons import Blocked, Prevented
from controller.core.protection import admitted

if TYPE_CHECKING:
    from datetime import datetime

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.hooks import HookAnswer


def ask_voters(context: PlanningContext, draft: PlanDraft) -> None:
    """Add the calls of the hook, the new value of its tag, and the VMs that wait for it to a plan."""
    text = admitted.new_tag_value(context)
    if text != tag_values.read(context.observed, tags.ADMITTED):
        draft.records[tags.ADMITTED] = text
    for member in context.by_phase.live if context.fleet.admit_hook else ():
        if not admitted.is_asked(member):
            continue
        call = admitted.call_for(context, member)
        draft.hook_calls.append(call)
        if not admitted.counts(context, member) and member not in draft.deleted:
            answer = admitted.present_answer(context, member)
            words, until = hook_answers.describe(call, answer), _needs_person_at(context, answer)
            draft.unadmitted.append(Blocked(Prevented.NOT_ADMITTED, words, member.name, until))


def _needs_person_at(context: PlanningContext, answer: HookAnswer | None) -> datetime | None:
    """Return when the wait for a voter is overdue. Without a majority no VM counts as failed, so nothing else would end it."""
    if answer is None or answer.not_done_since is None or not admitted.lacks_majority(context):
        return None
    if answer.result is HookResult.UNDEFINED:
        return context.now
    return answer.not_done_since + timedelta(minutes=context.fleet.update.progress_deadline_minutes)


def creation_limit(context: PlanningContext) -> tuple[int, Blocked] | None:
    """Return how many voters may be created now, and why no more; None if there is no limit.

    Without a majority no new voter can be admitted, so a new group, or one that has lost most voters, gets all at once.
    """
    if not context.fleet.admit_hook:
        return None
    present = (*context.by_phase.active, *context.by_phase.outside)
    joining = [one.name for one in context.by_phase.creating]
    joining += [one.name for one in present if admitted.is_joining(context, one)]
    # Those that join have no vote yet: one voter and a new VM have not lost their majority.
    voters = [one for one in present if one.name not in joining]
    if sum(admitted.counts(context, one) for one in voters) < majority(len(voters)):
        return None
    first = joining[0] if joining else "another new VM"
    words = f"{first} must be admitted first: only one voter joins at a time"
    return int(not joining), Blocked(Prevented.NOT_ADMITTED, words)


def limit_creations(context: PlanningContext, draft: PlanDraft) -> None:
    """Keep only as many of the placed VMs as may join now."""
    limit = creation_limit(context) if draft.placed else None
    if limit is None:
        return
    room, waits = limit
    for index, (pool, placed) in enumerate(draft.placed):
        kept = placed.choices[:room]
        room -= len(kept)
        draft.placed[index] = pool, replace(placed, choices=kept)
        draft.blocked += [waits] * (len(placed.choices) - len(kept))
        draft.reachable.subtract(one.cell.domain for one in placed.choices[len(kept) :])
