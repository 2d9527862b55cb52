"""Chooses the VMs that are replaced next, and writes them into the tag with the marks."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.context.planning_context import once_per_context
from controller.core.model.phase import Answer
from controller.core.model.steps import Reason
from controller.core.model.tags import LEAVING, VALUE_LIMIT
from controller.core.protection import suspension
from controller.core.replace import repair, rollout
from controller.core.replace.budget import budget_of
from controller.core.replace.marks import Mark, format_marks, key_of, parse_marks
from controller.core.safety import limits
from controller.spec.values import Process

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member


@once_per_context
def present_marks(context: PlanningContext) -> tuple[Mark, ...]:
    """Return the marks in the tag."""
    scale_set = context.observed.scale_set
    return parse_marks(scale_set.tags.get(LEAVING)) if scale_set else ()


@once_per_context
def new_tag_value(context: PlanningContext) -> str | None:
    """Return the new value of the tag with the marks; None if it stays as it is.

    Marks whose VM or reason no longer exists are removed. If a VM must not be deleted any more, its mark waits, and another VM
    is replaced first.
    """
    if context.fleet.absent or limits.is_observe_only(context.fleet):
        return None
    before, found = present_marks(context), _found(context)
    if not before and not found:
        return None
    by_key = {key_of(one): one for one in context.by_phase.live if one.owned}
    # Marks of newer versions stay as they are.
    kept = [
        mark
        for mark in before
        if mark.reason is None
        or (mark.key in by_key and (mark.reason is Reason.ASKED or mark.key in found))
    ]
    known = {mark.key for mark in kept}
    kept += [Mark(key, reason, waits=True) for key, reason in found.items() if key not in known]
    started = set(_first_in_line(context, by_key, kept))
    # Only requests must be stored while they wait. Other reasons are found again in the next pass.
    after = [
        mark if mark.reason is None else replace(mark, waits=mark.key not in started)
        for mark in kept
        if mark.key in started or mark.reason in {None, Reason.ASKED}
    ]
    text = format_marks(after)
    if len(text) > VALUE_LIMIT:
        text = text[: VALUE_LIMIT + 1].rpartition(" ")[0]
    return None if text == format_marks(before) else text


@once_per_context
def find_waiting(context: PlanningContext) -> tuple[str, ...]:
    """Return the VMs whose replacement was requested, but that are not replaced yet."""
    value = new_tag_value(context)
    after = present_marks(context) if value is None else parse_marks(value)
    if not any(mark.waits for mark in after):
        return ()
    by_key = {key_of(one): one.name for one in context.by_phase.live if one.owned}
    return tuple(
        by_key[mark.key] for mark in after if mark.reason and mark.waits and mark.key in by_key
    )


def by_urgency(
    context: PlanningContext,
    members: Iterable[Member],
    waits: Callable[[Member], bool] = lambda _: False,
) -> list[Member]:
    """Return VMs in the order in which they are replaced: by whether they serve, then evenly from all domains."""
    order = (Answer.NO, Answer.UNKNOWN, Answer.YES)
    left = context.domains(context.by_phase.staying)
    groups: dict[tuple[int, bool], dict[str, list[Member]]] = {}
    for one in sorted(members, key=lambda one: one.name, reverse=True):
        group = groups.setdefault((order.index(context.serving[one.name]), waits(one)), {})
        group.setdefault(context.topology.domain_of(one), []).append(one)
    found: list[Member] = []
    for _, domains in sorted(groups.items(), key=lambda group: group[0]):
        while domains:
            # The fullest domain comes first, so that the spread stays even when several are replaced together.
            fullest = min(domains, key=lambda name: (-left[name], domains[name][-1].name))
            found.append(domains[fullest].pop())
            left[fullest] -= 1
            if not domains[fullest]:
                del domains[fullest]
    return found


def _found(context: PlanningContext) -> dict[str, Reason]:
    """Return the VMs that should be replaced automatically, by their keys."""
    if not (context.fleet.update.rolling or context.fleet.repair):
        return {}
    marked = {mark.key for mark in present_marks(context) if mark.reason is Reason.UNHEALTHY}
    unhealthy = [key_of(one) for one in repair.find_unhealthy(context)]
    # A marked VM is replaced until it serves again.
    unhealthy += [
        key_of(one)
        for one in context.by_phase.staying
        if context.fleet.repair
        and key_of(one) in marked
        and repair.is_certainly_unhealthy(context, one)
    ]
    outdated = dict.fromkeys(_outdated(context), Reason.DRIFTED)
    return outdated | dict.fromkeys(unhealthy, Reason.UNHEALTHY)


def _outdated(context: PlanningContext) -> dict[str, Member]:
    """Return the VMs that a rollout may replace in its present step, by their keys."""
    found: dict[str, Member] = {}
    progress = rollout.advance(context)
    marked = {mark.key for mark in present_marks(context) if not mark.waits}
    for pool in context.fleet.pools:
        if pool.name not in progress:
            continue
        old = {key_of(one): one for one in rollout.outdated(context, pool, progress[pool.name])}
        count = rollout.may_mark(context, pool, progress[pool.name])
        started = {key: one for key, one in old.items() if key in marked}
        found |= started
        if not rollout.obstacle(context, pool, progress[pool.name]):
            others = [
                one
                for key, one in old.items()
                if key not in started and context.blockers.may_delete(one.name)
            ]
            chosen = by_urgency(context, others)[: max(0, count - len(started))]
            found |= {key_of(one): one for one in chosen}
    return found


def _first_in_line(
    context: PlanningContext, by_key: dict[str, Member], marks: Sequence[Mark]
) -> Iterator[str]:
    """Yield the keys of the VMs that may be replaced now: first those that do not serve, then those that were started."""
    if suspension.active(context.fleet, Process.CREATE, context.now):
        return
    waits = {
        mark.key: mark.waits
        for mark in marks
        if mark.reason
        and mark.key in by_key
        and by_key[mark.key].name in context.pools
        and context.blockers.may_delete(by_key[mark.key].name)
    }
    room = Counter(
        {pool.name: budget_of(context.fleet, pool).total for pool in context.fleet.pools}
    )
    members = [by_key[key] for key in waits]
    for member in by_urgency(context, members, lambda one: waits[key_of(one)]):
        pool = context.pools[member.name].name
        if room[pool] > 0:
            room[pool] -= 1
            yield key_of(member)
