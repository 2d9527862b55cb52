"""Which voters the ``admit`` hook has confirmed.

The tag ``evenkeel-admitted`` of the scale set lists them, for the guard and for commands, which call no hooks. The hook is
asked again in each pass, and a voter is taken out of service only on the answers of that pass.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from controller.core.context import hook_answers
from controller.core.context.planning_context import once_per_context
from controller.core.disruption.disruption_records import key_of
from controller.core.model import tag_values, tags
from controller.core.model.hooks import HookCall, HookPhase, HookResult
from controller.core.stateful.names import slot_key
from providers.base import PowerState, ProvisioningState
from providers.moved import forward

if TYPE_CHECKING:
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.hooks import HookAnswer
    from controller.core.model.observed import Member


def call_for(context: PlanningContext, member: Member) -> HookCall:
    """Return the call that asks whether a VM votes."""
    pool = context.pools.get(member.name)
    return HookCall(
        context.fleet.admit_hook,
        HookPhase.ADMIT,
        f"{member.name}-admit",
        member.name,
        pool.name if pool else member.pool or "",
        slot=slot_key(context.fleet, member.instance),
    )


def is_asked(member: Member) -> bool:
    """Whether a VM can vote as far as Azure shows: it has been created, and runs."""
    found = member.instance
    is_created = found.provisioning_state is not ProvisioningState.CREATING
    return is_created and found.power_state is PowerState.RUNNING


def present_answer(context: PlanningContext, member: Member) -> HookAnswer | None:
    """Return what the hook has answered about a VM in this pass; None if it was not called."""
    answer = hook_answers.last_answer(context.memory, call_for(context, member))
    return answer if hook_answers.is_current(answer, context.now) else None


@once_per_context
def recorded(context: PlanningContext) -> frozenset[str]:
    """Return the names of the VMs that ``evenkeel-admitted`` lists."""
    keys = set(tag_values.read(context.observed, tags.ADMITTED).split())
    return frozenset(one.name for one in context.observed.owned if key_of(one) in keys)


def counts(context: PlanningContext, member: Member) -> bool:
    """Whether a VM is recorded as a voter, and nothing in this pass contradicts that."""
    answer = present_answer(context, member)
    is_denied = answer is not None and answer.result is not HookResult.DONE
    return member.name in recorded(context) and is_asked(member) and not is_denied


def joins_by(context: PlanningContext, member: Member) -> datetime:
    """Return until when other voters wait for the admission of a VM; now if its age is unknown."""
    created = member.instance.created_at
    deadline = timedelta(minutes=context.fleet.update.progress_deadline_minutes)
    return created + deadline if created else context.now


def is_joining(context: PlanningContext, member: Member) -> bool:
    """Whether a new VM runs and may still be admitted in time."""
    is_young = context.now < joins_by(context, member)
    is_leaving = (
        member.name in context.disruption_records
        and not context.disruption_records[member.name].waits
    )
    return is_young and is_asked(member) and not is_leaving and not counts(context, member)


@once_per_context
def lacks_majority(context: PlanningContext) -> bool:
    """Whether the hook confirms no majority. Then it is down, or the group is, and that is no fault of a new VM."""
    if not context.fleet.admit_hook:
        return False
    return 2 * sum(counts(context, one) for one in context.by_phase.live) <= context.fleet.count


def new_tag_value(context: PlanningContext) -> str:
    """Return the value of ``evenkeel-admitted`` after this pass. ``quietSeconds`` applies only to VMs that are not in it yet."""
    voters = (
        one
        for one in (context.by_phase.live if context.fleet.admit_hook else ())
        if counts(context, one) or hook_answers.is_done(present_answer(context, one))
    )
    return " ".join(map(key_of, voters))


if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
