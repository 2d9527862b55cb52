"""Sentences about VMs that are replaced, drained or restarted, and about what that waits for."""

from __future__ import annotations

import re
from collections import Counter
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.context.memory_updates import failure_of
from controller.core.disruption.work import is_drained_by_others
from controller.core.model.disruptions import Stage
from controller.core.model.phrases import counted, some, time_of_day
from controller.core.model.reasons import REPAIRS, REPLACEMENTS, Prevented, Reason
from controller.core.model.topology import read_topology
from controller.core.placement import spread
from controller.core.protection.data_disks import data_disks_deleted_in, data_disks_deleted_with
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator, Mapping
    from datetime import datetime

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.disruptions import Disruption
    from controller.core.model.observed import Member, Observed
    from controller.core.model.reasons import Blocked
    from controller.spec.values import Fleet

PROGRESS_DEADLINE = timedelta(minutes=10)
"""How long VMs may take to become ready when there is nothing to change, as in a Deployment of Kubernetes."""

_DONE_TO = {
    Action.REPLACE: "replaced",
    Action.RESTART: "restarted",
    Action.REDEPLOY: "redeployed",
    Action.PERFORM_MAINTENANCE: "moved to a maintained host",
    Action.INSTALL_PATCHES: "patched",
    Action.UPDATE: "updated in place",
    Action.REIMAGE: "reimaged",
    Action.START: "started",
    Action.STOP: "stopped",
    Action.DEALLOCATE: "deallocated",
    Action.DRAIN: "drained",
}
_ENDS = {
    Prevented.DRAINING: "; the drain times out at",
    Prevented.WINDOW: "; the next one opens at",
    Prevented.COOLDOWN: "; the wait ends at",
    Prevented.NO_PROGRESS: "; the next attempt is at",
    Prevented.IN_PROGRESS: "; the wait ends at",
    Prevented.PER_HOUR: "; the next VM follows at",
}
"""What the time of a wait means, where "until" would mislead."""
_SCALE_IN = frozenset({Reason.SCALE_IN, Reason.POOL_REMOVED})


def done_to(one: Disruption) -> str:
    """Return what happens to a VM, as the word after "is": ``replaced``, ``restarted``."""
    if one.reason is Reason.DRAIN_ENDED:
        return "out of service" if one.stage is Stage.RESTING else "put back into service"
    if one.stage is Stage.RESTING and one.waits and one.waits.reason is Prevented.PATCHES_FAILED:
        return "not fully patched"
    if one.is_kept:
        return _DONE_TO[Action.DEALLOCATE]
    return "deleted" if one.reason in _SCALE_IN else _DONE_TO[one.action]


def describe(one: Disruption, now: datetime | None, *, plural: bool = False) -> str:
    """Say what happens to a VM and what that waits for, without its name: ``is being replaced; ...``."""
    verb, waits = "are" if plural else "is", _waits(one, now, plural=plural)
    if one.stage is Stage.RESTORING:
        return f"{verb} being put back into service{waits}"
    if one.stage is Stage.RESTING or is_watched(one):
        is_lasting = one.reason in {Reason.ASKED, Reason.DRAIN_ENDED}
        return (
            f"{verb} {done_to(one)}{waits}"
            if is_lasting
            else f"{'were' if plural else 'was'} {done_to(one)}{waits}"
        )
    if one.stage is Stage.DRAINING and one.action is not Action.DRAIN:
        return f"{verb} being drained, to be {done_to(one)}{waits}"
    if one.stage is not Stage.PENDING:
        is_next = one.stage is Stage.MARKED and one.action is not Action.REPLACE
        return f"{verb} {'next to be' if is_next else 'being'} {done_to(one)}{waits}"
    if one.reason in REPAIRS:
        return _repair(one, now, plural=plural)
    return f"{verb} {done_to(one)} later ({one.reason}){waits}"


def is_watched(one: Disruption) -> bool:
    """Whether a repair was made, and the VM is given time to recover."""
    has_grace = one.waits is not None and one.waits.reason is Prevented.GRACE_PERIOD
    return has_grace and one.stage is Stage.IN_PROGRESS


def wait_words(one: Disruption, now: datetime | None, *, plural: bool = False) -> str:
    """Say what the work on a VM waits for, and until when; empty if it does not wait."""
    if one.waits is None:
        return ""
    words, until = one.waits.detail, one.waits.until
    if one.waits.reason is Prevented.PAUSED:
        words = re.sub("^it ", "the rollout ", words)
    elif plural:
        words = re.sub("^it ", "each ", words)
    if until is None or (now is not None and until <= now):
        return words
    end = _ENDS.get(one.waits.reason, ", until")
    return f"{words}{end} {time_of_day(until, now)}"


def is_forbidden(one: Disruption) -> bool:
    """Whether something on the VM itself, such as a lock, prevents the work and has no end."""
    return one.waits is not None and one.waits.instance is not None and one.waits.until is None


def _waits(one: Disruption, now: datetime | None, *, plural: bool) -> str:
    return f"; {wait_words(one, now, plural=plural)}" if one.waits else ""


def _repair(one: Disruption, now: datetime | None, *, plural: bool) -> str:
    verb, subject = ("are", "they") if plural else ("is", "it")
    state = f"{verb} stopped" if one.reason is Reason.STOPPED else f"{verb} unhealthy"
    if one.waits and one.waits.reason is Prevented.GRACE_PERIOD and one.waits.until:
        recovers, when = "recover" if plural else "recovers", time_of_day(one.waits.until, now)
        when = f", starting at {when}" if plural else f" at {when}"
        return f"{state}; unless {subject} {recovers}, {subject} {verb} {done_to(one)}{when}"
    return f"{state}, and {verb} {done_to(one)} later{_waits(one, now, plural=plural)}"


def notes(context: PlanningContext, draft: PlanDraft) -> Iterator[str]:
    """Describe the VMs that wait, data disks that replacements delete, and VMs that others have drained."""
    yield from waiting_notes(draft.disruptions, draft.blocked, context.now)
    yield from _data_disks(context, draft)
    owned = context.observed.owned if context.observed.backend_pools else ()
    if others := sorted(vm.name for vm in owned if is_drained_by_others(context, vm)):
        yield f"a load balancer sends no connections to {some(others)}, which Evenkeel has not drained"
    yield from _backend_pools(context)


def _backend_pools(context: PlanningContext) -> Iterator[str]:
    for key, pool in context.observed.backend_pools.items():
        name, failure = key.rpartition("/")[2], failure_of(context.memory, key, Action.DRAIN)
        if pool.is_lasting:
            yield f"drains cannot stop the connections of backend pool {name}, which cannot be read: {pool.error}"
        elif failure and failure.is_refusal:
            yield f"drains cannot stop the connections of backend pool {name}, which cannot be changed: {failure.detail}"


def waiting_notes(
    disruptions: Iterable[Disruption], blocked: Iterable[Blocked], now: datetime
) -> Iterator[str]:
    """Describe the VMs that wait, those with the same reasons together. A rollout has one note for all its later VMs."""
    named = {one.instance for one in blocked}
    groups: dict[tuple[object, ...], list[Disruption]] = {}
    for one in disruptions:
        is_later = one.stage is Stage.PENDING and one.reason is Reason.DRIFTED
        if one.waits and not is_later and one.instance not in named:
            key = (one.stage, one.reason, done_to(one), one.waits.reason, one.waits.detail)
            groups.setdefault(key, []).append(one)
    for group in groups.values():
        first = min(group, key=lambda one: (one.waits and one.waits.until) or now)
        names = sorted(one.instance for one in group)
        yield f"{some(names)} {describe(first, now, plural=len(group) > 1)}"


def _data_disks(context: PlanningContext, draft: PlanDraft) -> Iterator[str]:
    replaced = {
        one.instance
        for one in draft.disruptions
        if one.action is Action.REPLACE and one.reason in REPLACEMENTS and not is_forbidden(one)
    }
    members = (one for one in context.observed.members if one.name in replaced) if replaced else ()
    disks = {one.name: found for one in members if (found := _disks_of(context, one))}
    if disks:
        names = [f"{disk} of {name}" for name, found in sorted(disks.items()) for disk in found]
        lost = "it" if len(names) == 1 else "them"
        what = f"{counted(len(names), 'data disk')} and the data on {lost}"
        yield f"replacing {counted(len(disks), 'VM')} deletes {what}: {some(names)}"


def _disks_of(context: PlanningContext, member: Member) -> tuple[str, ...]:
    """Return the data disks that are deleted with a VM. If Azure has not shown them, they are those of its template."""
    found, pool = data_disks_deleted_with(member.instance), context.pools.get(member.name)
    template = member.template or (pool.template if pool else None)
    if found is None and template:
        found = data_disks_deleted_in(template.document)
    return tuple(one.replace("{name}", member.name) for one in found or ())


def skew_without(
    fleet: Fleet, observed: Observed, counts: Mapping[str, int], leaving: Collection[str]
) -> int:
    """Return the skew of VMs by domain without some of them, such as those whose successors exist."""
    topology, where = read_topology(fleet, observed.catalog), fleet.placement
    gone = Counter(topology.domain_of(one) for one in observed.owned if one.name in leaving)
    layout = spread.Layout({}, tuple(counts), where.weights)
    return spread.skew(Counter(counts) - gone, layout, where.min_domains)


def with_successor(disruptions: Iterable[Disruption]) -> set[str]:
    """Return the VMs beside which another one was created, so that one of the two is deleted."""
    return {one.instance for one in disruptions if one.successor}
