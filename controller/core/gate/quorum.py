"""The majority of a voting group, such as an etcd cluster.

The VMs of all pools vote in one group. A VM may be deleted if the healthy VMs that remain are a majority of all
that remain, and of the desired number: when voters move to another pool, some of the old ones stay until the new
ones are ready. A VM that does not serve has no vote to lose, so it may always be deleted, unless it is only drained or restarted.
Only one voter changes at a time, so no VM is deleted while another is being created or deleted.

With an ``admit`` hook, only VMs that it confirms count as healthy, and a new voter changes until it is admitted.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.core.disruption.candidate import present_records
from controller.core.disruption.maintenance import is_request_overdue
from controller.core.model.availability import Answer
from controller.core.model.reasons import REPAIRS, Blocked, Prevented
from controller.core.protection import admitted
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member


def majority(voters: int) -> int:
    """Number of votes that are a majority of ``voters``."""
    return voters // 2 + 1


@dataclass(frozen=True, slots=True)
class VotingGroup:
    """The voters that are left, while a plan chooses which VMs it deletes.

    ``serving`` says of each VM whether it serves, ``healthy`` and ``left`` count voters. ``changing`` is a voter that
    is being created or deleted, or empty. ``drained`` has the health of the voters that are drained and not broken.
    """

    serving: Mapping[str, Answer]
    desired: int
    healthy: int
    left: int
    changing: str
    drained: Mapping[str, Answer]
    joins_by: datetime | None = None
    """When a new voter, if that is the one which is changing, has had its time to be admitted."""
    failed_deletions: frozenset[str] = frozenset()
    """The voters whose deletion Azure has accepted and then failed."""

    def other_change(self) -> Blocked | None:
        """Return that a voter is being created or deleted."""
        words = (
            f"{self.changing} is being created or deleted, and only one voter may change at a time"
        )
        return Blocked(Prevented.QUORUM, words, until=self.joins_by) if self.changing else None

    def shortage(self, member: Member, *, stays: bool) -> Blocked | None:
        """Return that the other healthy voters are no majority. If the VM ``stays``, it is still a member of the group."""
        is_drained = member.name in self.drained
        if self.serving[member.name] is Answer.NO and not is_drained:
            return None
        after = self.without(member)
        # A drain may leave a VM its vote. If this one has one to lose, the other drained ones have theirs, too.
        others = sum(one is Answer.YES for one in after.drained.values()) if is_drained else 0
        words = _too_few(
            after.healthy + others, self.left - 1, max(self.desired, self.left * stays)
        )
        return Blocked(Prevented.QUORUM, words) if words else None

    def without(self, member: Member) -> VotingGroup:
        """Return the group after the deletion of a voter. If that has failed before, it still counts as a member."""
        healthy = self.healthy - (self.serving[member.name] is Answer.YES)
        drained = {name: one for name, one in self.drained.items() if name != member.name}
        stays = self.desired > 0 and member.name in self.failed_deletions
        left = self.left if stays else self.left - 1
        return replace(self, healthy=healthy, left=left, drained=drained)


def voting_group(context: PlanningContext, voters: Sequence[Member]) -> VotingGroup:
    """Return the voting group of a fleet."""
    by_phase = context.by_phase
    # A VM whose deletion is stuck may still vote, so it counts however long that takes.
    changing = (*by_phase.creating, *by_phase.deleting, *by_phase.stuck_deleting)
    down = (vm for vm in by_phase.live if context.serving[vm.name] is Answer.NO)
    may_vote = {vm.name: Answer.UNKNOWN for vm in down if _may_vote(context, vm)}
    group = VotingGroup(
        serving={**context.serving, **may_vote},
        desired=context.fleet.count,
        healthy=sum(context.serving[member.name] is Answer.YES for member in voters),
        left=len(voters),
        changing=changing[0].name if changing else "",
        drained={},
        failed_deletions=frozenset(failed.instance for failed in context.memory.failed_deletes),
    )
    if not context.fleet.admit_hook:
        return replace(group, drained=_drained(context, voters))
    if not context.fleet.count:
        # The last voters cannot be a majority of those that the database knows, and the spec wants none.
        return replace(group, serving=dict.fromkeys(context.serving, Answer.NO))
    joining = (one for one in voters if admitted.is_joining(context, one))
    if new := None if changing else next(joining, None):
        return replace(group, changing=new.name, joins_by=admitted.joins_by(context, new))
    return group


def _may_vote(context: PlanningContext, member: Member) -> bool:
    """Whether a VM that does not serve may have a vote to lose. With an ``admit`` hook, a drained or recorded one has."""
    is_member = context.fleet.admit_hook and (
        member.name in admitted.recorded(context) or context.health[member.name] is not Answer.NO
    )
    return is_member or _is_restarting(context, member)


def _is_restarting(context: PlanningContext, member: Member) -> bool:
    """Whether a VM is expected back from a request."""
    record = present_records(context).get(member.name)
    if record is None or record.acted_at is None or record.is_by_person:
        return False
    if context.health[member.name] is not Answer.NO:
        return record.is_in_progress(member.instance, context.now)
    if record.was_down or record.reason in REPAIRS or record.action is Action.UPDATE:
        return False
    # The probe fails until the application has started.
    return not is_request_overdue(context, member, record)


def _drained(context: PlanningContext, voters: Sequence[Member]) -> dict[str, Answer]:
    records = context.disruption_records
    return {
        one.name: Answer.UNKNOWN if one.is_closed else context.health[one.name]
        for one in voters
        if one.name in records and records[one.name].has_no_traffic
        if context.serving[one.name] is Answer.NO and context.health[one.name] is not Answer.NO
        if not records[one.name].is_in_progress(one.instance, context.now)
    }


def _too_few(healthy: int, left: int, wanted: int) -> str:
    """Why the remaining healthy voters are no majority; empty if they are, or if no voters are left or desired."""
    size = max(left, wanted)
    if healthy >= majority(size) or not size:
        return ""
    if left >= wanted:
        return f"{healthy} of the {left} remaining voters would be healthy; a majority is {majority(left)}"
    return f"{healthy} of {wanted} desired voters would remain and be healthy; a majority is {majority(wanted)}"
