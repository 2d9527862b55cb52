"""The guard's rules for a quorum with an ``admit`` hook. It reads ``evenkeel-admitted`` on its own."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.guard import disruption
from controller.core.model.hooks import HookPhase
from controller.core.model.reasons import Reason
from providers.base import Health, PowerState, ProvisioningState

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from controller.core.guard.proposal import Proposal
    from controller.core.model.observed import Member, Memory, Observed
    from controller.core.model.steps import Plan

_TAGS = ("evenkeel-admitted", *(f"evenkeel-admitted-{part}" for part in (2, 3, 4)))
_WITHOUT_VOTE = frozenset({Reason.TOMBSTONE, Reason.FAILED_CREATE, Reason.EVICTED})
_CHANGING = frozenset({ProvisioningState.CREATING, ProvisioningState.DELETING})


def check(proposal: Proposal) -> Iterator[str]:
    """One voter is replaced or restarted at a time, and a majority of admitted voters runs without those that are taken."""
    fleet, observed, plan = proposal.fleet, proposal.observed, proposal.plan
    if not fleet.admit_hook or not fleet.count:
        return
    restarted = disruption.restarted_names(plan)
    deletes = (step for step in plan.deletes if step.reason not in _WITHOUT_VOTE)
    taken = restarted | {victim.instance for step in deletes for victim in step.victims}
    running = [member for member in observed.owned if _runs(member)]
    voters = _admitted(observed) & {member.name for member in running}
    may_vote = voters | {
        member.name for member in running if member.instance.health is not Health.UNHEALTHY
    }
    left, needed = len(voters - taken), fleet.count // 2 + 1
    if taken & may_vote and left < needed:
        yield f"only {left} admitted voters would be left; a majority is {needed}"
    records = disruption.read_records(observed)
    changed = (restarted | disruption.replaced_names(plan)) & voters
    # A voter whose drain has begun is already out of service.
    begun = sorted(name for name in changed if "@" not in records.get(name, ""))
    if len(begun) > 1:
        yield f"the voters {' and '.join(begun)} would be changed at the same time"
    for member in observed.owned if begun else ():
        if member.instance.provisioning_state is ProvisioningState.DELETING:
            yield f"the voter {begun[0]} would be changed while {member.name} is being deleted"


def check_confirmed(proposal: Proposal) -> Iterator[str]:
    """A voter is taken out of service only if the hook has answered in this pass. The tag ``evenkeel-admitted`` alone may be outdated."""
    yield from unconfirmed(proposal.plan, proposal.memory, proposal.now)


def unconfirmed(plan: Plan, memory: Memory, now: datetime) -> tuple[str, ...]:
    """Return why a plan must not be carried out: it changes a voter, and no hook was called in the pass at ``now``."""
    calls = [call for call in plan.hook_calls if call.phase is HookPhase.ADMIT]
    answered = {
        (answer.call.hook, answer.call.id)
        for answer in memory.hook_answers
        if answer.call.phase is HookPhase.ADMIT and answer.observed_at == now
    }
    is_confirmed = any((call.hook, call.id) in answered for call in calls)
    changes_voter = plan.deletes or plan.operations or any(step.stops for step in plan.traffic)
    if not calls or is_confirmed or not changes_voter:
        return ()
    words = (
        f"a voter would be changed, but hook {calls[0].hook} has not confirmed the others in this pass; "
        "repeat the command without --apply"
    )
    return (words,)


def _runs(member: Member) -> bool:
    found = member.instance
    return found.power_state is PowerState.RUNNING and found.provisioning_state not in _CHANGING


def _admitted(observed: Observed) -> set[str]:
    found = observed.scale_set.tags if observed.scale_set else {}
    keys = {key.lstrip("0") for name in _TAGS for key in found.get(name, "").split()}
    return {one.name for one in observed.owned if disruption.key_of(one) in keys}
