"""Replaces VMs that are marked: new ones are created beside them, and each is deleted when enough others serve.

A marked VM does not count towards its pool, so the planner creates another one as if it was already deleted: in the zone that
suits the spread, and within the limits of the spec. Until then it serves. How many VMs are replaced at a time is limited for
each pool, and the marks are stored, so that this holds for several controllers and after a restart.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.core.model.phase import Answer, Phase, classify
from controller.core.model.steps import Blocked, Delete, Prevented, Reason, Victim
from controller.core.model.tags import REPLACES
from controller.core.protection import suspension
from controller.core.protection.deletion_blockers import DeletionBlocker
from controller.core.replace import marking, repair, rollout
from controller.core.replace.budget import budget_of
from controller.core.replace.marks import key_of
from controller.core.safety import limits
from controller.core.safety.availability import count_serving
from controller.core.safety.quorum import voting_group
from controller.core.scale import early_deletion, scaling
from controller.spec.values import Process

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.core.model.steps import Approval
    from controller.core.scale.victims import DeletionGuard
    from controller.spec.values import Pool

_NO_SUCCESSOR = DeletionBlocker(
    Prevented.AVAILABILITY, "it is kept because no VM can be created in its place yet"
)
_NOT_APPROVED = DeletionBlocker(
    Prevented.APPROVAL, "it is kept because the deletion of surplus VMs is not approved"
)
_WHY = {
    Reason.ASKED: "its replacement was requested",
    Reason.DRIFTED: "its template or size is outdated",
    Reason.UNHEALTHY: "it is unhealthy",
}


def find_marked(context: PlanningContext) -> dict[str, Reason]:
    """Return the VMs that are being replaced and the reasons, by VM name.

    VMs that must not be deleted, or that do not exist any more, are not among them.
    """
    marks = marking.present_marks(context)
    if not marks or suspension.active(context.fleet, Process.CREATE, context.now):
        return {}
    by_key = {key_of(one): one for one in context.by_phase.staying if one.owned}
    room = Counter(
        {pool.name: budget_of(context.fleet, pool).total for pool in context.fleet.pools}
    )
    outdated = {one.name for one in rollout.all_outdated(context)}
    found: dict[str, Reason] = {}
    for mark in marks:
        member = by_key.get(mark.key)
        if member is None or mark.reason is None or mark.waits:
            continue
        if mark.reason is Reason.DRIFTED and member.name not in outdated:
            continue
        is_repaired = mark.reason is Reason.UNHEALTHY
        if is_repaired and not repair.is_certainly_unhealthy(context, member):
            continue
        pool = context.pools[member.name].name
        if context.blockers.may_delete(member.name) and room[pool] > 0:
            found[member.name] = mark.reason
            room[pool] -= 1
    return found


def counted_as_deleted(context: PlanningContext) -> frozenset[str]:
    """Return the VMs in whose place others are created before they are deleted, as many as each pool may have in addition.

    If a pool has too many VMs, these are the ones that a scale-in would otherwise delete in addition.
    """
    present = Counter(context.pools[one.name].name for one in context.by_phase.staying)
    room = {
        pool.name: max(budget_of(context.fleet, pool).surge, present[pool.name] - pool.replicas)
        for pool in context.fleet.pools
    }
    found: list[str] = []
    for name in context.replacing:
        pool = context.pools[name].name
        if room[pool] > 0:
            room[pool] -= 1
            found.append(name)
    return frozenset(found)


def delete_replaced(
    context: PlanningContext,
    draft: PlanDraft,
    staying: Sequence[Member],
    needed_approval: Callable[[PlanDraft], Approval | None],
) -> None:
    """Delete marked VMs as soon as enough others serve, and report the others."""
    marked = context.replacing
    draft.blocked += _protected(context)
    if not marked:
        return
    deleted = {one.name for one in draft.deleted}
    present = [one for one in staying if one.name not in deleted]
    members = marking.by_urgency(context, [one for one in present if one.name in marked])
    rules = _rules(context, draft, present, members, needed_approval)
    successors = {one.instance.tags.get(REPLACES): one.name for one in present}
    victims: dict[Reason, list[Victim]] = {}
    for member in members:
        blocker = rules.blocker(member)
        if blocker:
            draft.waiting.append(
                Blocked(blocker.reason, blocker.detail, member.name, blocker.until)
            )
            continue
        rules.delete(member)
        successor = successors.get(member.name)
        why = _WHY[marked[member.name]] + (f"; {successor} replaces it" if successor else "")
        victims.setdefault(marked[member.name], []).append(Victim(member.name, why))
        draft.deleted.append(member)
    for reason, chosen in victims.items():
        is_inferred = reason is Reason.UNHEALTHY
        draft.steps.append(Delete(reason, tuple(chosen), inferred=is_inferred))


@dataclass(slots=True)
class _Rules:
    """What keeps a marked VM for now, while a plan chooses which ones it deletes.

    ``left`` counts the VMs of each pool after this plan, ``inferred_left`` the automatic deletions that it may still make.
    ``unapproved`` are VMs that nothing replaces, and whose deletion waits for an approval. ``early``: some VMs are deleted
    before others serve, to make room.
    """

    context: PlanningContext
    guards: list[DeletionGuard]
    left: Counter[str]
    inferred_left: int
    unapproved: frozenset[str]
    early: bool

    def blocker(self, member: Member) -> DeletionBlocker | None:
        """Why a VM is kept; None if it may be deleted."""
        for guard in self.guards:
            if blocker := guard.blocker(member):
                return blocker
        pool = self.context.pools[member.name]
        least = pool.replicas - budget_of(self.context.fleet, pool).missing
        if not self.early and self.left[pool.name] <= least:
            return _NO_SUCCESSOR
        if member.name in self.unapproved:
            return _NOT_APPROVED
        if self._is_inferred(member) and self.inferred_left <= 0:
            words = limits.max_delete_words(self.context.fleet.limits)
            return DeletionBlocker(Prevented.MAX_DELETE, words)
        return None

    def delete(self, member: Member) -> None:
        """Take a deletion into account."""
        self.guards = [guard.without(member) for guard in self.guards]
        self.left[self.context.pools[member.name].name] -= 1
        self.inferred_left -= self._is_inferred(member)

    def _is_inferred(self, member: Member) -> bool:
        return self.context.replacing[member.name] is Reason.UNHEALTHY


def _rules(
    context: PlanningContext,
    draft: PlanDraft,
    present: Sequence[Member],
    members: Sequence[Member],
    needed_approval: Callable[[PlanDraft], Approval | None],
) -> _Rules:
    """Return the rules before the first deletion. VMs that nothing replaces are added to the requested deletions."""
    early = _missing_early(context, draft, present)
    left = Counter(context.pools[one.name].name for one in present)
    left.update({pool.name: len(placed.choices) for pool, placed in draft.placed})
    surplus = _without_substitute(context, members, present)
    draft.explicit += [Victim(name, "the spec wants fewer VMs") for name in sorted(surplus)]
    approval = needed_approval(draft) if surplus else None
    is_unapproved = approval is not None and not (approval.given or approval.removes_pool)
    return _Rules(
        context=context,
        guards=_guards(context, present, early),
        left=left,
        inferred_left=_inferred_left(context, draft),
        unapproved=frozenset(surplus) if is_unapproved else frozenset(),
        early=bool(early),
    )


def _inferred_left(context: PlanningContext, draft: PlanDraft) -> int:
    """Return how many more VMs this plan may delete because of their state."""
    guards = context.fleet.limits
    if limits.overridden(guards, "maxDelete", context.now):
        return len(context.by_phase.staying)
    deletes = (step for step in draft.steps if isinstance(step, Delete) and step.inferred)
    return limits.inferred_cap(guards, context.size) - sum(len(one.victims) for one in deletes)


def _protected(context: PlanningContext) -> Iterator[Blocked]:
    """Yield the VMs that are not replaced because they must not be deleted."""
    for name in marking.find_waiting(context):
        blocker = context.blockers.by_name.get(name)
        if blocker:
            yield Blocked(blocker.reason, blocker.detail, name, blocker.until)


def _without_substitute(
    context: PlanningContext, marked: Sequence[Member], present: Sequence[Member]
) -> frozenset[str]:
    """Return the marked VMs whose deletion makes their pool smaller, as that of other surplus VMs does."""
    unfilled = _unfilled(context, present)
    succeeded = {one.instance.tags.get(REPLACES) for one in present}
    found: list[str] = []
    for member in marked:
        if member.name not in succeeded:
            pool = context.pools[member.name].name
            if unfilled[pool] <= 0:
                found.append(member.name)
            unfilled[pool] -= 1
    return frozenset(found)


def _unfilled(context: PlanningContext, present: Sequence[Member]) -> Counter[str]:
    """Return how many VMs each pool lacks without those that are being replaced."""
    others = [one for one in present if one.name not in context.replacing]
    lacking = Counter({pool.name: pool.replicas for pool in context.fleet.pools})
    lacking.subtract(context.pools[one.name].name for one in others)
    return lacking


def _guards(context: PlanningContext, present: Sequence[Member], early: int) -> list[DeletionGuard]:
    """Return the rules that keep marked VMs until others serve.

    VMs that do not serve and are not being replaced are not waited for, or one of them would stop every replacement.
    """
    availability = count_serving(context, present)
    stuck: dict[str | None, int] = {
        pool.name: _stuck(context, context.members_of(pool, present), pool)
        for pool in context.fleet.pools
    }
    missing: dict[str | None, int] = {
        pool.name: budget_of(context.fleet, pool).missing for pool in context.fleet.pools
    }
    stuck[None], missing[None] = sum(stuck.values()), sum(missing.values())
    # The last one that serves is deleted first only if the spec allows that all are missing.
    least = {
        name: max(
            min(1, max(0, wanted - missing[name])),
            wanted - stuck[name] - max(early, missing[name]),
        )
        for name, wanted in availability.desired.items()
    }
    guards: list[DeletionGuard] = [replace(availability, desired=least)]
    if context.fleet.quorum is not None:
        guards.append(voting_group(context, present))
    return guards


def _stuck(context: PlanningContext, members: Sequence[Member], pool: Pool) -> int:
    """Count VMs that do not serve and are not being created or replaced, up to a few.

    The successors of others are awaited, however long they take: their template may be broken.
    """
    if limits.is_meltdown(context.fleet, context.by_phase):
        return 0
    outdated = {one.name for one in rollout.all_outdated(context)}
    if outdated:
        members = [one for one in members if one.name in outdated]
    off = sum(
        context.serving[one.name] is Answer.NO
        and one.name not in context.replacing
        and one.instance.tags.get(REPLACES) not in context.replacing
        and classify(one.instance, context.now) is not Phase.CREATING
        for one in members
    )
    return min(off, max(1, pool.replicas // early_deletion.ONE_IN))


def _missing_early(context: PlanningContext, draft: PlanDraft, present: Sequence[Member]) -> int:
    """Return how many VMs are deleted before others serve, because these need their room."""
    is_creating = any(placed.choices for _, placed in draft.placed) or context.by_phase.creating
    is_forbidden = context.fleet.quorum or context.fleet.update.max_unavailable is not None
    if is_creating or is_forbidden or not early_deletion.lacks_room(draft.blocked):
        return 0
    marked = [one for one in present if one.name in context.replacing]
    others = [one for one in present if one.name not in context.replacing]
    if not scaling.makes_room(context, others, marked):
        return 0
    return max(1, context.fleet.replicas // early_deletion.ONE_IN)
