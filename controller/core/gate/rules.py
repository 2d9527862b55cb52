"""Why a VM may be taken out of service now: no row of ``RULES`` objects.

Each rule looks at one proposal and at the ledger, which already lacks the VMs that were admitted before. So two features can never
spend the same spare VM.

Whether work on a VM is due at all is decided before: by ``disruption/causes.py`` (windows, outages, cost limits) and by the places in
``disruption/remaining_budget.py``. It asks about protections, promises and successors too, so that no VM is created in vain.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from functools import cache
from typing import TYPE_CHECKING

from controller.core.context import failed_deletions
from controller.core.disruption.budget import budget_of
from controller.core.disruption.work import is_overdue, successors
from controller.core.gate import floor
from controller.core.gate.proposal import WORK, Kind
from controller.core.lifecycle import adoption
from controller.core.model.availability import Answer, is_off
from controller.core.model.pools import read_pools
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.topology import REGION
from controller.core.protection import disruption_blockers, limits
from controller.core.protection.approvals import is_scale_in_unapproved, needed_approval
from controller.core.protection.creation_stop import incomplete_template
from controller.core.stateful.names import has_surplus_slot
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Callable

    from controller.core.context.planning_context import PlanningContext
    from controller.core.gate.ledger import Ledger
    from controller.core.gate.proposal import Proposal


@dataclass(frozen=True, slots=True)
class Rule:
    """A row of ``RULES``: the function that may object, and the kinds of proposals that it judges."""

    objection: Callable[[Ledger, Proposal], Blocked | None]
    kinds: Kind


def refusal(ledger: Ledger, proposal: Proposal) -> Blocked | None:
    """Return the first objection to a proposal; None if its VM may be taken out of service."""
    for rule in rules_for(proposal.kind):
        if objection := rule.objection(ledger, proposal):
            return objection
    return None


@cache
def rules_for(kind: Kind) -> tuple[Rule, ...]:
    """Return the rows of ``RULES`` that judge a kind of proposal."""
    return tuple(rule for rule in RULES if rule.kinds & kind)


def _protected(ledger: Ledger, proposal: Proposal) -> Blocked | None:
    """Locks, holds and suspensions."""
    context, member = ledger.context, proposal.member
    if not proposal.deletes:
        is_asked = proposal.reason is Reason.ASKED
        return disruption_blockers.protection(context, member, proposal.action, is_asked=is_asked)
    blocker = context.blockers.by_name.get(member.name)
    return Blocked(blocker.reason, blocker.detail, until=blocker.until) if blocker else None


def _is_pool_removal_approved(context: PlanningContext) -> bool:
    """Whether the VMs of removed pools may go. The approval of a scale-in does not say that."""
    approval = needed_approval(context)
    return approval is not None and approval.removes_pool and approval.given


def _approved(ledger: Ledger, proposal: Proposal) -> Blocked | None:
    """No other reason deletes the VMs that an unapproved edit would remove. The plan shows a scale-in itself, and holds it."""
    context, name = ledger.context, proposal.member.name
    if proposal.kind is Kind.POOL_REMOVAL:
        is_given = _is_pool_removal_approved(context)
        return None if is_given else Blocked(Prevented.APPROVAL, f"{proposal.why}, so it is kept")
    if not (proposal.deletes and is_scale_in_unapproved(context)):
        return None
    pool = context.pools[name].name
    # The floor is that of the edit, so it does not keep a VM until its successor serves.
    successor = successors(context).get(name)
    is_replaced = successor is not None and (
        _serves_now(ledger, successor) or context.health[name] is Answer.NO
    )
    # Without the adopted VM, the surplus would look like that of a scale-in which needs no approval.
    is_cause = adoption.surplus(context) and adoption.is_added(context, proposal.member)
    if context.fleet.identity:
        is_surplus = has_surplus_slot(context.fleet, proposal.member.instance)
    else:
        is_surplus = ledger.sizes[pool] > ledger.wanted[pool]
    if (is_replaced and not is_cause) or not is_surplus:
        return None
    words = "it is kept because the deletion of surplus VMs is not approved"
    return Blocked(Prevented.APPROVAL, words)


def _serves_now(ledger: Ledger, name: str) -> bool:
    """The ledger counts a drained VM as serving until its own work is admitted, which may come later in the plan."""
    record = ledger.context.disruption_records.get(name)
    return ledger.counts.serving[name] is Answer.YES and not (record and record.has_no_traffic)


def _no_place_for_removed_pool(ledger: Ledger, proposal: Proposal) -> Blocked | None:
    """A VM that may work is not deleted if one of a removed pool would take its place.

    That one would be replaced next, and so be deleted without the approval that its pool waits for.
    """
    context, member = ledger.context, proposal.member
    outside = context.by_phase.outside
    if not (outside and proposal.deletes) or context.health[member.name] is Answer.NO:
        return None
    if _is_pool_removal_approved(context):
        return None
    others = [vm for vm in context.observed.owned if vm.name != member.name]
    joined = read_pools(context.fleet, context.observed, others, context.now)
    joining = next((vm.name for vm in outside if vm.name in joined), None)
    words = f"{joining} would take its place, and the deletion of {joining} is not approved"
    return Blocked(Prevented.APPROVAL, words) if joining else None


def _left_to_its_work(ledger: Ledger, proposal: Proposal) -> Blocked | None:
    """A scale-in that waits for approval takes no VM that other work has drained: that work would stop, and leave it drained."""
    context, member = ledger.context, proposal.member
    record = context.disruption_records.get(member.name)
    if not (record and record.has_no_traffic and is_scale_in_unapproved(context)):
        return None
    is_on_purpose = record.is_wanted_out or record.reason is Reason.SCALE_IN
    if is_on_purpose or is_off(member.instance, context.now):
        return None
    return Blocked(Prevented.IN_PROGRESS, "the scale-in chooses when it has its traffic again")


def _failed_recently(ledger: Ledger, proposal: Proposal) -> Blocked | None:
    """A deletion that Azure could not carry out is repeated only after a delay."""
    name = proposal.member.name
    return failed_deletions.blocker(ledger.context, name) if proposal.deletes else None


def _meltdown(ledger: Ledger, _: Proposal) -> Blocked | None:
    """If many VMs are unhealthy, the cause is not a single VM, and the state of none is a reason to delete it."""
    context = ledger.context
    is_overridden = limits.overridden(context.fleet.limits, "meltdown", context.now)
    if is_overridden or not limits.is_meltdown(context.fleet, context.by_phase):
        return None
    return Blocked(Prevented.MELTDOWN, limits.meltdown_note(context))


def _max_delete(ledger: Ledger, _: Proposal) -> Blocked | None:
    """``limits.maxDelete`` bounds what a wrong inference can destroy in one pass."""
    context = ledger.context
    has_room = ledger.inferred < limits.inferred_cap(context.fleet.limits, context.size)
    if has_room or limits.overridden(context.fleet.limits, "maxDelete", context.now):
        return None
    return Blocked(Prevented.MAX_DELETE, limits.max_delete_words(context.fleet.limits))


def _floor(ledger: Ledger, proposal: Proposal) -> Blocked | None:
    """As many others are available as are wanted, less ``maxUnavailable`` or those that are missing for good, whichever is more.

    A scale-in leaves all that are wanted. Removing a VM that does not serve costs no availability.
    """
    return _for_action(floor.shortage(ledger, proposal), proposal)


def _kept_by_feature(ledger: Ledger, proposal: Proposal) -> Blocked | None:
    """A scale-in keeps busy workers, the originals of substitutes, and so on: see ``ledger_for_scale_in``."""
    for keeper in ledger.keepers:
        if blocker := keeper.blocker(proposal.member):
            return Blocked(blocker.reason, blocker.detail, until=blocker.until)
    return None


def _majority(ledger: Ledger, proposal: Proposal) -> Blocked | None:
    """The healthy voters that remain are a majority."""
    voters = ledger.voting_group
    if voters is None:
        return None
    is_work = bool(proposal.kind & WORK)
    is_drained = ledger.context.fleet.drain is not None and voters.desired > 1
    # A voter that is drained or restarted stays a member of the group.
    stays = is_work and (is_drained or not proposal.deletes)
    return _for_action(voters.shortage(proposal.member, stays=stays), proposal)


def _promises(ledger: Ledger, proposal: Proposal) -> Blocked | None:
    """After a scale-in, the quorum and ``spare: Zone`` of the new count survive the loss of a domain."""
    return ledger.promises.blocker(proposal.member) if ledger.promises else None


def _successor_in_place(ledger: Ledger, proposal: Proposal) -> Blocked | None:
    """The successor of a VM that works is where it weakens neither the quorum, nor ``spare: Zone``, nor ``maxSkew``."""
    return ledger.try_place(proposal.member, proposal.reason) if proposal.deletes else None


def _own_successor(ledger: Ledger, proposal: Proposal) -> Blocked | None:
    """A VM that works goes before it has a successor only if neither a lack of capacity nor another VM in its place may weaken a promise."""
    if not proposal.deletes or proposal.early:
        return None
    return ledger.try_going_first(proposal.member, proposal.reason)


def _for_action(found: Blocked | None, proposal: Proposal) -> Blocked | None:
    if found is None or proposal.deletes:
        return found
    words = found.detail.replace("one is deleted", "one is taken out of service")
    return replace(found, detail=words)


def _adopted_first(ledger: Ledger, proposal: Proposal) -> Blocked | None:
    """No VM gives way to one whose adoption may still fail. A scale-in that waits for approval is shown all the same."""
    context = ledger.context
    pool = context.pools.get(proposal.member.name)
    joining = context.members_of(pool, context.adopting) if pool else context.adopting
    if not joining or is_scale_in_unapproved(context):
        return None
    return Blocked(Prevented.IN_PROGRESS, f"it is kept until {joining[0].name} has been adopted")


def _successor_is_described(ledger: Ledger, proposal: Proposal) -> Blocked | None:
    """No VM makes way for one that an incomplete template cannot create, not even a VM that is off: it has its disks."""
    has_failed = proposal.reason in {Reason.EVICTED, Reason.FAILED_CREATE}
    if not proposal.deletes or not (has_failed or proposal.kind & WORK):
        return None
    return incomplete_template(ledger.context.pools[proposal.member.name])


def _has_successor(ledger: Ledger, proposal: Proposal) -> Blocked | None:
    """A VM is replaced only if its pool keeps its size, apart from ``maxUnavailable``."""
    context, name = ledger.context, proposal.member.name
    # A slot gets its next VM only after this deletion.
    if not proposal.deletes or proposal.early or context.fleet.identity:
        return None
    pool = context.pools[name]
    missing = budget_of(context.fleet, pool).missing
    is_down, successor = context.health[name] is Answer.NO, successors(context).get(name)
    # A successor that is broken too gets its own only after this deletion.
    if is_down and successor and successor not in ledger.admitted:
        return None  # A dead VM does not make up for the other VMs that its pool lacks.
    if is_down and name not in context.decisions.replacing:
        # Other work has the surge, and may be waiting for this pool. The next VM follows when this one has a successor.
        missing = max(1, missing)
    least = ledger.wanted[pool.name] - missing
    words = "it is kept because no VM can be created in its place yet"
    return Blocked(Prevented.AVAILABILITY, words) if ledger.sizes[pool.name] <= least else None


def _successor_fits(ledger: Ledger, proposal: Proposal) -> Blocked | None:
    """A VM that works goes before its successor exists only if quota, sizes and subnets let that one be created."""
    return ledger.try_successor(proposal.member.name, ledger.leaving) if proposal.deletes else None


def _last_proven(ledger: Ledger, proposal: Proposal) -> Blocked | None:
    """If there is room for it, one VM with the earlier template serves until the new one has passed its steps."""
    context, member = ledger.context, proposal.member
    if proposal.reason is not Reason.DRIFTED or not proposal.deletes:
        return None
    pool = context.pools[member.name]
    trial = ledger.on_trial.get(pool.name)
    # The room of a VM that this plan deletes goes to a successor in the next one.
    freed = sum(context.pools.get(name) is pool for name in ledger.leaving)
    # A slot has no room for a second VM, however many others are surplus.
    has_room = not context.fleet.identity and 0 < pool.count < ledger.sizes[pool.name] + freed

    def works(name: str) -> bool:
        return context.health[name] is Answer.YES or name in ledger.counts.unseen

    if trial is None or not (has_room and works(member.name)):
        return None
    if any(map(works, trial.outdated - ledger.leaving - {member.name})):
        return None
    words = "it is the last VM with the earlier template, and is kept until the new ones have passed the last step"
    return Blocked(Prevented.ROLLOUT_STEP, words, until=trial.baked_at)


def _one_voter(ledger: Ledger, _: Proposal) -> Blocked | None:
    """Only one voter changes at a time, whether it is available or not. Of the victims of a scale-in, a pass takes only the first."""
    if ledger.voting_group is None:
        return None
    if ledger.voting_group.changing or not ledger.out_of_service:
        return ledger.voting_group.other_change()
    words = (
        f"{ledger.out_of_service[0].name} is being changed, and only one voter may change at a time"
    )
    return Blocked(Prevented.QUORUM, words)


def _one_domain(ledger: Ledger, proposal: Proposal) -> Blocked | None:
    """VMs that serve are disrupted in one zone at a time: applications that keep a copy in each tolerate the loss of one."""
    member, topology = proposal.member, ledger.context.topology
    if ledger.counts.serving[member.name] is Answer.NO or topology.kind == REGION:
        return None
    busy = set(map(topology.domain_of, ledger.out_of_service))
    if ledger.short_domains and floor.is_missed(ledger, member):
        busy |= ledger.short_domains
    others = busy - {topology.domain_of(member)}
    if not others:
        return None
    words = f"VMs in {topology.name(min(others))} are being changed; one {topology.noun} is changed at a time"
    return Blocked(Prevented.OTHER_ZONE, words)


def scale_in_first(ledger: Ledger, proposal: Proposal) -> Blocked | None:
    """While a scale-in drains or deletes a voter, no work on another one that may vote begins."""
    context = ledger.context
    if ledger.voting_group is None or context.health[proposal.member.name] is Answer.NO:
        return None
    names = [name for name, earlier in ledger.admitted.items() if earlier.kind is Kind.SCALE_IN]
    # The VMs of removed pools are proposed later, so only their records show that it is their turn.
    names += [vm.name for vm in context.by_phase.outside if vm.name in context.marked_for_scale_in]
    records = filter(None, map(context.disruption_records.get, names))
    if (
        not names
        or is_scale_in_unapproved(context)
        or any(is_overdue(context, rec) for rec in records)
    ):
        return None
    words = f"a scale-in deletes {names[0]} first; only one voter may change at a time"
    return Blocked(Prevented.QUORUM, words)


def _keeps_drain_of_scale_in(ledger: Ledger, proposal: Proposal) -> Blocked | None:
    """No work begins that would make a scale-in undo its drain: they could take turns for ever. A drain by a person takes no turns."""
    context, member = ledger.context, proposal.member
    if proposal.action is Action.DRAIN or context.health[member.name] is Answer.NO:
        return None
    victims = sorted(
        name
        for name, record in context.disruption_records.items()
        if name in ledger.admitted and ledger.admitted[name].kind is Kind.SCALE_IN
        if record.drained_at and not is_overdue(context, record)
        if context.health[name] is not Answer.NO
    )
    if not victims or is_scale_in_unapproved(context):
        return None
    words = f"a scale-in deletes {victims[0]} first, and needs all other VMs to serve until then"
    is_needed = ledger.counts.shortage(member, lambda pool, _: ledger.wanted[pool])
    return Blocked(Prevented.BUDGET, words) if is_needed else None


def _with_its_round(ledger: Ledger, proposal: Proposal) -> Blocked | None:
    """A batch deletion holds up all other work, so it waits some seconds for the work that is about to be possible."""
    return ledger.try_round(proposal.member) if proposal.deletes else None


_SHRINKING = Kind.SCALE_IN | Kind.POOL_REMOVAL

RULES = (
    # What a person has forbidden comes first: it does not end by waiting, so it is the reason to show.
    Rule(_protected, Kind.CLEAN_UP | _SHRINKING | WORK),
    Rule(_approved, Kind.POOL_REMOVAL | WORK),
    Rule(_no_place_for_removed_pool, WORK),
    Rule(_successor_is_described, Kind.CLEAN_UP | WORK),
    Rule(_failed_recently, Kind.CLEAN_UP),
    Rule(_meltdown, Kind.SYMPTOM),
    Rule(_max_delete, Kind.INFERRED),
    # What the fleet must keep. These are asked again in each pass of a drain.
    Rule(_floor, Kind.SCALE_IN | WORK),
    Rule(floor.stands_in, Kind.POOL_REMOVAL),
    Rule(_kept_by_feature, Kind.SCALE_IN),
    Rule(_left_to_its_work, Kind.SCALE_IN),
    Rule(_one_voter, _SHRINKING),
    Rule(_majority, _SHRINKING | WORK),
    Rule(_promises, _SHRINKING),
    # What it must get in return.
    Rule(_adopted_first, _SHRINKING),
    Rule(_has_successor, Kind.DISRUPTION),
    Rule(_successor_fits, WORK),
    Rule(_successor_in_place, WORK),
    Rule(_own_successor, WORK),
    Rule(_last_proven, WORK),
    # Whose turn it is. These come last, because they end by themselves and would hide a reason that does not.
    Rule(_one_voter, Kind.DISRUPTION),
    Rule(_one_domain, Kind.DISRUPTION | Kind.RECORDED),
    Rule(scale_in_first, Kind.DISRUPTION),
    Rule(_keeps_drain_of_scale_in, Kind.DISRUPTION),
    Rule(_with_its_round, Kind.DISRUPTION),
)
"""The plan shows the first objection."""
