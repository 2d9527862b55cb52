"""The ledger: what is left of a fleet after the proposals that the gate has admitted so far."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from controller.core.disruption.work import is_overdue
from controller.core.gate.counts import count_serving
from controller.core.gate.kept_promises import KeptPromises, being_restarted, for_scale_in_of
from controller.core.gate.proposal import WORK, Kind
from controller.core.gate.quorum import voting_group
from controller.core.model.availability import Answer, Phase
from controller.core.model.reasons import REPAIRS, Reason
from controller.core.model.tags import REPLACES
from controller.core.protection.approvals import is_scale_in_unapproved
from controller.core.scaling import last_proven, substitutes
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Mapping, Sequence
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.gate.counts import ServingCounts
    from controller.core.gate.proposal import Proposal
    from controller.core.gate.quorum import VotingGroup
    from controller.core.model.observed import Member
    from controller.core.model.reasons import Blocked
    from controller.core.scaling.victims import DeletionGuard


@dataclass(frozen=True, slots=True)
class TemplateOnTrial:
    """A rollout that has not passed its steps: the VMs that it has yet to replace, and the end of the bake time."""

    outdated: frozenset[str]
    baked_at: datetime | None


@dataclass(frozen=True, slots=True)
class Ledger:
    """The VMs that a fleet has left. In keys, a pool's name stands for the pool and None for the whole fleet.

    Attributes:
        context: The input of the plan.
        wanted: How many VMs should be available.
        counts: How many are.
        sizes: How many VMs each pool has, with those that the plan creates.
        voting_group: The voters; None without ``quorum``.
        keepers: The rules with which features keep VMs in a scale-in.
        promises: The VMs by pool and domain, in a scale-in that has to keep the quorum or ``spare: Zone``.
        admitted: The proposals so far, by VM name.
        inferred: How many of them delete a VM because of its state.
        out_of_service: VMs that served, and are being drained, restarted or replaced.
        short_domains: Domains in which a VM is being created.
        lasting: VMs that are not available and that nothing will bring back, by whether they may serve.
        uncreated: VMs that pools lack and cannot get now.
        on_trial: The pools whose new template is not proven yet.
        try_successor: Returns why the successor of a VM could not be created after some others have left.
        try_place: Returns which promise the place of its successor would weaken.
        try_going_first: Returns which promise is at risk if a VM goes before it has a successor.
        try_round: Returns what it waits for to leave together with others.
    """

    context: PlanningContext
    wanted: Mapping[str | None, int]
    counts: ServingCounts
    sizes: Counter[str]
    voting_group: VotingGroup | None = None
    keepers: tuple[DeletionGuard, ...] = ()
    promises: KeptPromises | None = None
    admitted: Mapping[str, Proposal] = field(default_factory=dict)
    inferred: int = 0
    out_of_service: tuple[Member, ...] = ()
    short_domains: frozenset[str] = frozenset()
    lasting: Counter[tuple[str | None, Answer]] = field(default_factory=Counter)
    uncreated: Counter[str] = field(default_factory=Counter)
    on_trial: Mapping[str, TemplateOnTrial] = field(default_factory=dict)
    try_successor: Callable[[str, Collection[str]], Blocked | None] = lambda _name, _leaving: None
    try_place: Callable[[Member, Reason], Blocked | None] = lambda _member, _reason: None
    try_going_first: Callable[[Member, Reason], Blocked | None] = lambda _member, _reason: None
    try_round: Callable[[Member], Blocked | None] = lambda _member: None

    @property
    def leaving(self) -> set[str]:
        """The VMs whose deletion is admitted."""
        return {name for name, proposal in self.admitted.items() if proposal.deletes}

    def after(self, proposal: Proposal) -> Ledger:
        """Return the ledger without the VM of a proposal. A second one for the same VM takes nothing more away."""
        member = proposal.member
        earlier = self.admitted.get(member.name)
        entry = replace(proposal, kind=proposal.kind | earlier.kind) if earlier else proposal
        admitted = {**self.admitted, member.name: entry}
        inferred = self.inferred + (Kind.INFERRED in proposal.kind)
        if earlier or Kind.CLEAN_UP in proposal.kind:
            return replace(self, admitted=admitted, inferred=inferred)
        sizes, pool = self.sizes, self.context.pools.get(member.name)
        if pool and proposal.deletes and member.name in self.counts.serving:
            sizes = sizes - Counter([pool.name])
        is_voter = pool is None or member.name in self.counts.serving
        return replace(
            self,
            admitted=admitted,
            inferred=inferred,
            sizes=sizes,
            counts=self.counts.without(member),
            voting_group=self.voting_group.without(member)
            if self.voting_group and is_voter
            else self.voting_group,
            keepers=tuple(keeper.without(member) for keeper in self.keepers),
            promises=self.promises.without(member)
            if self.promises and (pool or member.name in self.promises.places)
            else self.promises,
            out_of_service=self.out_of_service + (member,) * self._is_a_change(proposal),
        )

    def after_earlier_phase(self, proposal: Proposal) -> Ledger:
        """Return the ledger without a VM that an earlier phase of the plan has admitted.

        The victim of a scale-in never counts as serving. But until its deletion is approved, it stays in its pool and among the voters.
        """
        after = self.after(proposal)
        if proposal.kind is not Kind.SCALE_IN:
            return after
        if is_scale_in_unapproved(self.context):
            return replace(after, sizes=self.sizes, voting_group=self.voting_group)
        # Its deletion waits for work that has begun on another voter. Until then, a dead member still raises the majority.
        has_vote = self.context.health[proposal.member.name] is Answer.YES
        return after if has_vote else replace(after, voting_group=self.voting_group)

    def _is_a_change(self, proposal: Proposal) -> bool:
        """Whether other work has to wait for this one: it takes a voter, or a VM that served before its drain."""
        name = proposal.member.name
        record = self.context.disruption_records.get(name)
        if not (record and proposal.kind & WORK) or is_overdue(self.context, record):
            return False
        # A drain may make the probe fail.
        has_served = self.counts.serving.get(name) is not Answer.NO or (
            record.drained_at is not None and proposal.reason not in REPAIRS
        )
        return has_served or self.voting_group is not None


def open_ledger(context: PlanningContext, members: Sequence[Member] = ()) -> Ledger:
    """Return the ledger of these VMs. VMs of removed pools vote, but stand in for no VM of another pool."""
    wanted: dict[str | None, int] = {pool.name: pool.count for pool in context.fleet.pools}
    wanted[None] = context.fleet.count
    voters = (*members, *context.by_phase.outside)
    return Ledger(
        context,
        wanted,
        count_serving(context, members),
        Counter(context.pools[member.name].name for member in members),
        voting_group(context, voters) if context.fleet.quorum else None,
    )


def ledger_for_removed_pools(context: PlanningContext) -> Ledger:
    """Return the ledger for deleting the VMs of removed pools. Of the promises, only the quorum counts them."""
    by_phase = context.by_phase
    voters = (*by_phase.active, *by_phase.outside)
    promises = for_scale_in_of(context, voters) if context.fleet.quorum else None
    ledger = open_ledger(context, by_phase.active)
    counts = replace(ledger.counts, unseen=ledger.counts.unseen | _interrupted(context))
    return replace(ledger, counts=counts, promises=promises)


def ledger_for_scale_in(context: PlanningContext, counted: Sequence[Member]) -> Ledger:
    """Return the ledger for a scale-in of the ``counted`` VMs. Those that are being replaced serve until they are deleted."""
    names = {member.name for member in counted}
    replaced = [
        member
        for member in context.by_phase.active
        if member.name in context.decisions.replacing and member.name not in names
    ]
    only_substitutes = substitutes.guards(context, counted)
    keepers: tuple[DeletionGuard, ...] = (
        *only_substitutes,
        *last_proven.guards(context),
        *(keeper for rule in context.scale_in_rules if (keeper := rule(context))),
    )
    # Without its substitutes, a fleet is what it was before.
    is_as_before = only_substitutes and substitutes.are_all_surplus(context, counted)
    with_places = (*counted, *being_restarted(context))
    promises = None if is_as_before else for_scale_in_of(context, with_places)
    ledger = open_ledger(context, (*counted, *replaced))
    # A degraded one was in doubt before its hook closed it. A stricter floor now would undo its drain, again and again.
    closed = (vm.name for vm in counted if vm.is_closed)
    degraded = (name for name in closed if context.availability[name].phase is Phase.DEGRADED)
    unseen = ledger.counts.unseen | _interrupted(context)
    counts = replace(ledger.counts, unseen=unseen, unseen_in_doubt=frozenset(degraded))
    # A VM and its successor count once. Otherwise a VM that serves, or soon will, could go in place of one that is down.
    successors = {vm.instance.tags.get(REPLACES): vm.name for vm in counted}
    for member in (vm for vm in replaced if vm.name in successors):
        counts = counts.with_pair_as_one(member, successors[member.name])
    return replace(ledger, counts=counts, keepers=keepers, promises=promises)


def _interrupted(context: PlanningContext) -> set[str]:
    """Return the VMs that the floor keeps as if they served.

    Otherwise an edit could delete any VM that a restart, with its lower floor, has taken out, or take over its drain only to undo it.
    """
    return {name for name in context.disruption_records if _is_interrupted(context, name)}


def _is_interrupted(context: PlanningContext, name: str) -> bool:
    """Whether a marked VM is out of service only for the time of a drain or a restart."""
    record = context.disruption_records[name]
    was_taken_out = record.has_no_traffic or record.acted_at is not None
    if not was_taken_out or context.serving.get(name) is not Answer.NO:
        return False
    # A drain that a person has asked for has no end, but the VM has its traffic until the first request, and after the floor undoes it.
    # A VM that is still to be switched off gets its traffic back if the floor needs it.
    is_taken = record.is_by_person and (
        record.action is Action.DRAIN or record.acted_at is not None
    )
    stays_out = (is_taken or record.stays_drained) and not (
        record.may_be_refused or record.restoring
    )
    would_serve = context.health[name] is not Answer.NO and name not in context.unreached
    return would_serve and not stays_out
