"""What keeps a marked VM in service for now: the availability floor, the majority of voters, and work in another zone."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.cost.planning import allowance_after
from controller.core.disruption import marking, rebalance
from controller.core.disruption.budget import budget_of, fleet_budget
from controller.core.disruption.candidate import Effect
from controller.core.disruption.causes import find_candidates
from controller.core.disruption.disruption_records import without_traffic
from controller.core.disruption.work import needs_substitute
from controller.core.model.availability import Answer, Phase, classify, depends_on_unknown_power
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.tags import REPLACES
from controller.core.model.topology import REGION
from controller.core.protection import disruption_blockers, limits
from controller.core.protection.min_serving import count_serving
from controller.core.protection.quorum import voting_group
from controller.core.rollout.failures import grace_period
from controller.core.rollout.members import may_have_broken_template
from controller.core.scaling import early_deletion, scaling
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.candidate import Candidate
    from controller.core.disruption.work import Work
    from controller.core.model.observed import Member
    from controller.core.protection.min_serving import Availability


class Floor:
    """The VMs that serve, while a plan chooses which ones it takes out of service.

    Marked VMs that are drained count as serving at first, so that it is checked again whether the fleet can do without them.
    """

    def __init__(
        self, context: PlanningContext, draft: PlanDraft, present: Sequence[Member]
    ) -> None:
        works = marking.select(context).active
        drained = (
            one
            for one in works
            if one.record.has_no_traffic and not (one.record.acted_at or one.record.stays_drained)
        )
        serving = {
            **context.serving,
            **{
                name: Answer.NO
                for name, record in context.disruption_records.items()
                if record.has_no_traffic
            },
            **{one.member.name: context.health[one.member.name] for one in drained},
        }
        counted = replace(context, serving=serving)
        self._context = context
        self._serving = serving
        self.desired = _desired(context, draft, present)
        self._replicas = _replicas(context)
        self.early = _missing_early(context, draft, present)
        self._stuck, unknown = _stuck(context, present)
        availability = replace(count_serving(counted, present), desired=self.desired)
        self._availability = _with_unknown(availability, unknown)
        # VMs that this plan deletes, and those of removed pools, are members of the group until they are gone.
        voters = (*context.by_phase.active, *context.by_phase.outside)
        self._voters = voting_group(counted, voters) if context.fleet.quorum else None
        self._taken = [
            one.member
            for one in works
            if one.record.acted_at and one.record.action is not Action.UPDATE and _was_serving(one)
        ]
        self._taken += _drained_for_requests(context)
        self._lacking = {context.topology.domain_of(one) for one in context.by_phase.creating}
        self._lacking.update(
            choice.cell.domain for _, placed in draft.placed for choice in placed.choices
        )
        if context.fleet.identity:
            # A slot lacks its VM from the deletion on, also while its disks are prepared.
            self._lacking.update(map(context.topology.domain_of, context.by_phase.deleting))
            self._lacking.update(draft.awaited_in)

    def shortage(self, work: Work) -> Blocked | None:
        """Return that too few others serve, or vote; None if the fleet can do without the VM."""
        member = work.member
        found = replace(self._availability, desired=self._least(work)).blocker(member)
        if found is None and self._voters:
            # A voter that is drained or restarted stays a member of the group.
            is_drained = self._context.fleet.drain is not None and self._voters.desired > 1
            stays = work.record.action is not Action.REPLACE or is_drained
            size = max(self._voters.desired, self._voters.left * stays)
            found = replace(self._voters, changing="", desired=size).blocker(member)
        if found is None or work.record.action is Action.REPLACE:
            return Blocked(found.reason, found.detail) if found else None
        return Blocked(
            found.reason, found.detail.replace("one is deleted", "one is taken out of service")
        )

    def has_other(self, member: Member) -> bool:
        """Whether another VM of its pool serves."""
        least = {name: min(1, wanted) for name, wanted in self._availability.desired.items()}
        return replace(self._availability, desired=least).blocker(member) is None

    def other_work(self, work: Work) -> Blocked | None:
        """Return that another voter, or a VM in another zone, comes first; None if none does."""
        member, topology = work.member, self._context.topology
        changing = self._voters and (self._voters.changing or (self._taken and self._taken[0].name))
        if changing:
            return Blocked(
                Prevented.QUORUM,
                f"{changing} is being changed, and only one voter may change at a time",
            )
        if self._serving[member.name] is Answer.NO or topology.kind == REGION:
            return None
        busy = set(map(topology.domain_of, self._taken))
        if self._lacking and self._is_missed(member):
            busy |= self._lacking
        own = topology.domain_of(member)
        if not busy or busy == {own}:
            return None
        other = topology.name(min(busy - {own}))
        return Blocked(
            Prevented.OTHER_ZONE,
            f"VMs in {other} are being changed; one {topology.noun} is changed at a time",
        )

    def take(self, work: Work, *, begins: bool = True) -> None:
        """Count a VM as out of service. Unless ``begins``, it only is not back yet."""
        member = work.member
        self._availability = self._availability.without(member)
        if self._voters:
            self._voters = self._voters.without(member)
        # A drain may make the probe fail.
        has_served = self._serving[member.name] is not Answer.NO or (
            work.record.drained_at is not None and _was_serving(work)
        )
        if begins and (self._voters or has_served):
            self._taken.append(member)

    def _is_missed(self, member: Member) -> bool:
        """Whether fewer VMs than desired serve without a VM."""
        desired = {
            name: wanted - self._stuck[name] for name, wanted in self._availability.desired.items()
        }
        return replace(self._availability, desired=desired).blocker(member) is not None

    def may_be_missing(self, name: str | None, number: int) -> int:
        """Return how many of ``number`` VMs a pool, or the fleet (None), can do without.

        Those that a cost limit blocks are missing already. One is left, so that work without a surge can end.
        """
        blocked = self._replicas[name] - self.desired[name]
        return max(min(1, number), number - blocked)

    def _least(self, work: Work) -> dict[str | None, int]:
        fleet, reason, action = self._context.fleet, work.candidate.reason, work.record.action
        missing: dict[str | None, int] = {
            one.name: budget_of(fleet, one).missing for one in fleet.pools
        }
        missing[None] = fleet_budget(fleet).missing
        desired, early, stuck = self._availability.desired, self.early, self._stuck
        if reason in rebalance.REASONS or reason is Reason.EVICTION_NOTICE:
            return {
                name: max(min(1, wanted), wanted - stuck[name]) for name, wanted in desired.items()
            }
        if action is Action.DRAIN:
            missing[None] = fleet.count  # Like the command, count each pool alone.
        if not needs_substitute(self._context, reason, action):
            # A person's request and a voting group count every missing VM. Other work would wait for ever for a stopped one.
            lasting = stuck if work.candidate.is_scheduled and not fleet.quorum else Counter()
            return {
                name: max(
                    1, wanted - lasting[name] - self.may_be_missing(name, max(1, missing[name]))
                )
                for name, wanted in desired.items()
            }
        # The last one that serves is taken first only if the spec allows that all are missing.
        return {
            name: max(
                min(1, wanted, max(0, self._replicas[name] - missing[name])),
                wanted - stuck[name] - self.may_be_missing(name, max(early, missing[name])),
            )
            for name, wanted in desired.items()
        }


def _replicas(context: PlanningContext) -> dict[str | None, int]:
    found: dict[str | None, int] = {pool.name: pool.count for pool in context.fleet.pools}
    return {**found, None: context.fleet.count}


def _desired(
    context: PlanningContext, draft: PlanDraft, present: Sequence[Member]
) -> dict[str | None, int]:
    """Return the replicas of each pool and of the fleet (None), as far as the cost limits allow them.

    If a VM waited for more, it would stay beside its substitute, and the fleet would be above its limit.
    """
    found, pools = _replicas(context), context.fleet.pools
    if context.fleet.quorum or not draft.limited_pools:
        return found
    allowed = allowance_after(context, draft)
    found |= {name: allowed.count(name) for name in draft.limited_pools}
    # The surplus VMs of a pool that has become smaller serve in place of the blocked ones.
    surplus = sum(max(0, len(context.members_of(one, present)) - one.count) for one in pools)
    total = sum(found[one.name] for one in pools) + min(surplus, allowed.released.total())
    return {**found, None: min(total, context.fleet.count)}


def _drained_for_requests(context: PlanningContext) -> Iterator[Member]:
    """Yield the VMs whose drain a person's request takes over in this pass."""
    for one in marking.select(context).new:
        record = context.disruption_records.get(one.member.name)
        if record and record.waits and record.drained_at and not record.stays_drained:
            yield one.member


def _was_serving(work: Work) -> bool:
    return (
        work.candidate.reason not in {Reason.UNHEALTHY, Reason.STOPPED}
        and work.record.action is not Action.START
    )


def _with_unknown(availability: Availability, unknown: Mapping[str | None, int]) -> Availability:
    """Do not wait for VMs that may serve to do so certainly, if nothing will change them."""
    more = Counter({(name, Answer.YES): number for name, number in unknown.items()})
    present, every = Counter(availability.present), Counter(availability.with_unanswered)
    present.update(more)
    every.update(more)
    return replace(availability, present=present, with_unanswered=every)


def _stuck(
    context: PlanningContext, present: Sequence[Member]
) -> tuple[Counter[str | None], Counter[str | None]]:
    """Count the VMs that are not waited for, by pool and for the fleet: those that do not serve, and those that may.

    Otherwise one of them would stop every replacement.
    """
    off: Counter[str | None] = Counter()
    unknown: Counter[str | None] = Counter()
    for member in present:
        answer = context.serving[member.name]
        if answer is not Answer.YES and _is_stuck(context, member):
            (off if answer is Answer.NO else unknown).update(
                (context.pools[member.name].name, None)
            )
    return off, unknown


def _is_stuck(context: PlanningContext, member: Member) -> bool:
    candidate = find_candidates(context).get(member.name)
    if member.name in context.decisions.replacing:
        return False
    if member.name not in context.disruption_records and member.name in without_traffic(
        context.observed
    ):
        return True
    if candidate and _is_next(context, candidate):
        return False
    if disruption_blockers.is_off_on_purpose(context, member):
        return True
    found, now = member.instance, context.now
    is_young = may_have_broken_template(member, now)
    # A substitute is not one of the desired VMs, so the floor is no lower without it.
    before = found.tags.get(REPLACES)
    is_successor = before in context.decisions.replacing or (is_young and before in context.pools)
    is_kept = (
        candidate and candidate.reason is Reason.DRIFTED and candidate.effect >= Effect.FORBIDS
    )
    is_young = is_young and not is_kept
    if is_young or is_successor or limits.is_meltdown(context.fleet, context.by_phase):
        return False
    is_settled = classify(found, now) not in {
        Phase.CREATING,
        Phase.RUNNING,
    } and not depends_on_unknown_power(found)
    return is_settled and now >= context.since(member) + grace_period(context.fleet)


def _is_next(context: PlanningContext, one: Candidate) -> bool:
    """Whether a VM that does not serve is being worked on, or will be without waiting for others."""
    is_due_later = one.obstacle is not None and one.obstacle.reason in {
        Prevented.GRACE_PERIOD,
        Prevented.COOLDOWN,
    }
    is_repaired = one.reason in {Reason.UNHEALTHY, Reason.STOPPED} and is_due_later
    # A late creation request delays the deletion of a VM only for some minutes.
    is_delayed = one.obstacle is not None and one.obstacle.reason is Prevented.OPEN_SERIAL
    return (
        one.effect is Effect.NONE
        or is_repaired
        or is_delayed
        or (
            one.effect < Effect.FORBIDS
            and one.has_begun(context.disruption_records.get(one.member.name))
        )
    )


def _missing_early(context: PlanningContext, draft: PlanDraft, present: Sequence[Member]) -> int:
    """Return how many VMs are taken out of service before others serve, because there is no room for these."""
    is_creating = any(placed.choices for _, placed in draft.placed) or context.by_phase.creating
    is_forbidden = context.fleet.quorum or context.fleet.update.max_unavailable is not None
    if is_creating or is_forbidden or not early_deletion.lacks_room(draft.blocked):
        return 0
    has_begun = any(record.drained_at for record in context.disruption_records.values())
    if draft.giving_way and not has_begun:
        return 0
    marked = [one for one in present if one.name in context.decisions.replacing]
    others = [one for one in present if one.name not in context.decisions.replacing]
    if not scaling.creatable(context, others, marked):
        return 0
    return max(1, context.fleet.count // early_deletion.ONE_IN)
