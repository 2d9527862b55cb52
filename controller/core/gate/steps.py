"""Builds the steps that delete, deallocate, restart and drain VMs. No other module does, and none without an admission."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.context import failed_deletions
from controller.core.gate.proposal import Kind
from controller.core.model.steps import Delete, Operate, Traffic, Victim
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.gate.proposal import Proposal
    from controller.core.model.reasons import Reason
    from providers.base import Operation

_KEEP_IN_SERVICE = frozenset({Action.START, Action.UPDATE})


def add_deletions(context: PlanningContext, draft: PlanDraft) -> None:
    """Add the steps for the batches of the draft. A deletion that has failed recently waits, and no other VM goes in its place."""
    postponed = {
        member.name: blocked
        for member in draft.deleted
        if (blocked := failed_deletions.blocker(context, member.name))
    }
    draft.blocked += postponed.values()
    draft.deleted = [member for member in draft.deleted if member.name not in postponed]
    draft.fill_batches(
        lambda names: _deletions(draft.admitted[name] for name in names if name not in postponed)
    )


def _deletions(admitted: Iterable[Proposal]) -> Iterator[Delete]:
    victims: dict[tuple[Reason, bool], list[Victim]] = {}
    for proposal in admitted:
        if proposal.deletes:
            victim = Victim(proposal.member.name, proposal.why, proposal.runner_up)
            victims.setdefault((proposal.reason, Kind.INFERRED in proposal.kind), []).append(victim)
    for (reason, is_inferred), batch in victims.items():
        yield Delete(reason, tuple(batch), is_inferred)


def instead_of_deletion(draft: PlanDraft, name: str, action: Action) -> None:
    """Drain or deallocate a VM whose deletion is admitted. That needs no other admission: the fleet can do without it."""
    draft.admitted[name] = replace(draft.admitted[name], action=action)


def add_operation(draft: PlanDraft, proposal: Proposal, what: str, request: Operation) -> None:
    """Add a request for a VM that stays. ``what`` names it."""
    name = proposal.member.name
    if proposal.action not in _KEEP_IN_SERVICE:
        _require_admission(draft, name)
    draft.add_step(Operate(name, proposal.action, what, proposal.reason, proposal.why, request))


def stop_traffic(draft: PlanDraft, name: str, backend_pools: tuple[str, ...]) -> None:
    """Stop new connections to an admitted VM."""
    admitted = _require_admission(draft, name)
    draft.add_step(
        Traffic(name, backend_pools, stops=True, reason=admitted.reason, why=admitted.why)
    )


def allow_traffic(
    draft: PlanDraft, name: str, backend_pools: tuple[str, ...], reason: Reason
) -> None:
    """Allow new connections to a VM again."""
    why = "its drain is undone"
    draft.add_step(Traffic(name, backend_pools, stops=False, reason=reason, why=why))


def _require_admission(draft: PlanDraft, name: str) -> Proposal:
    if name not in draft.admitted:
        raise LookupError(f"{name} would be taken out of service, but has not passed the gate")
    return draft.admitted[name]
