"""Admits proposals one by one, and is the only way from a proposal to a step that takes a VM out of service."""

from __future__ import annotations

from dataclasses import dataclass, replace
from functools import reduce
from typing import TYPE_CHECKING

from controller.core.gate import rules
from controller.core.gate.ledger import Ledger, open_ledger
from controller.core.gate.proposal import Kind, Proposal
from controller.core.model.reasons import Reason
from controller.core.protection.deletion_blockers import DeletionBlocker

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.core.model.reasons import Blocked

_OF_NON_MEMBERS = frozenset({Reason.WARM_POOL, Reason.QUARANTINE})


class Gate:
    """The gate for one phase of a plan. Its ledger already lacks the VMs that earlier phases were allowed to take."""

    def __init__(self, draft: PlanDraft, ledger: Ledger) -> None:
        self._draft = draft
        self.ledger = reduce(Ledger.after_earlier_phase, draft.admitted.values(), ledger)

    @classmethod
    def for_clean_up(cls, context: PlanningContext, draft: PlanDraft) -> Gate:
        """Return the gate for VMs from which the spec wants no service, so that none has to be counted."""
        return cls(draft, open_ledger(context))

    def refusal(self, proposal: Proposal) -> Blocked | None:
        """Return why a proposal would be refused now."""
        return rules.refusal(self.ledger, proposal)

    def admit(self, proposal: Proposal) -> Blocked | None:
        """Enter a proposal in the ledger, or return why it is refused."""
        refusal = self.refusal(proposal)
        if refusal is None:
            self.ledger = self.ledger.after(proposal)
            self._draft.admitted[proposal.member.name] = self.ledger.admitted[proposal.member.name]
        return refusal

    def admit_or_report(self, proposal: Proposal, *, optional: bool = False) -> bool:
        """Admit a proposal, or add the refusal to the plan. ``optional``: the fleet matches its spec without it."""
        if refusal := self.admit(proposal):
            self._draft.blocked.append(
                replace(refusal, instance=proposal.member.name, optional=optional)
            )
        return refusal is None

    def delete(self, admitted: Sequence[Proposal]) -> None:
        """Delete admitted VMs in one batch for each reason. ``steps.add_deletions`` builds the steps."""
        if admitted:
            self._draft.add_batch([proposal.member.name for proposal in admitted])
            self._draft.deleted += [
                proposal.member for proposal in admitted if proposal.reason not in _OF_NON_MEMBERS
            ]

    def admit_and_delete(
        self, proposals: Iterable[Proposal], *, optional: bool = False
    ) -> list[Member]:
        """Delete those of these VMs that are admitted, and return them. Report the others."""
        admitted = [each for each in proposals if self.admit_or_report(each, optional=optional)]
        self.delete(admitted)
        return [proposal.member for proposal in admitted]


@dataclass(frozen=True, slots=True)
class ScaleInTrial:
    """Asks the rules on behalf of the search for victims, which tries many choices and admits none."""

    ledger: Ledger
    early: int = 0

    def blocker(self, member: Member) -> DeletionBlocker | None:
        """Why a VM must not be deleted in addition to the others; None if it may be."""
        refusal = rules.refusal(self.ledger, self._proposal(member))
        return DeletionBlocker(refusal.reason, refusal.detail, refusal.until) if refusal else None

    def without(self, member: Member) -> ScaleInTrial:
        """Return the trial after the deletion of a VM."""
        return ScaleInTrial(self.ledger.after(self._proposal(member)), self.early)

    def _proposal(self, member: Member) -> Proposal:
        return Proposal(member, Kind.SCALE_IN, Reason.SCALE_IN, early=self.early)
