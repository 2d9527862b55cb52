"""Repair: VMs that have been unhealthy for a while are replaced, if the spec has ``repair``.

Azure does not show since when a VM is unhealthy, so a process remembers when it first observed that. After a restart, the
time starts again.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.model.phase import Answer, Phase, classify, depends_on_unknown_power
from controller.core.model.tags import REPLACES
from controller.core.protection import suspension
from controller.core.safety import limits
from controller.spec.values import Process

if TYPE_CHECKING:
    from collections import Counter
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member, Memory, Observed

SECOND_TRY = timedelta(hours=1)
"""A VM that was created in place of another one is not replaced before this age: the cause is probably not the VM."""


def remember(memory: Memory, observed: Observed, now: datetime) -> Memory:
    """Remember since when each managed VM is unhealthy."""
    known = dict(memory.unhealthy_since)
    names = sorted(
        one.name for one in observed.owned if classify(one.instance, now) is Phase.UNHEALTHY
    )
    return replace(memory, unhealthy_since=tuple((name, known.get(name, now)) for name in names))


def find_unhealthy(context: PlanningContext) -> tuple[Member, ...]:
    """Return the VMs that repair replaces, as many as the limits of the fleet allow."""
    due = find_due_times(context)
    found = [
        one
        for one in context.by_phase.unhealthy
        if one.name in due and due[one.name] <= context.now
    ]
    return tuple(found[: limits.inferred_cap(context.fleet.limits, len(context.by_phase.staying))])


def find_due_times(context: PlanningContext) -> dict[str, datetime]:
    """Return from when repair replaces each unhealthy VM, by name. VMs that it leaves alone have no entry."""
    fleet, since = context.fleet, dict(context.memory.unhealthy_since)
    if fleet.repair is None or obstacle(context):
        return {}
    grace = timedelta(minutes=fleet.repair.grace_minutes)
    suspect = _suspect_domains(context)
    return {
        one.name: due
        for one in context.by_phase.unhealthy
        if is_certainly_unhealthy(context, one)
        and not one.adopted
        and context.topology.domain_of(one) not in suspect
        and (due := _old_enough(one, since.get(one.name, context.now) + grace))
    }


def is_certainly_unhealthy(context: PlanningContext, member: Member) -> bool:
    """Whether a VM runs and does not answer. Without a power state, its zone may have an outage."""
    is_unhealthy = classify(member.instance, context.now) is Phase.UNHEALTHY
    return is_unhealthy and not depends_on_unknown_power(member.instance)


def obstacle(context: PlanningContext) -> str:
    """Return why no VM is repaired for now, or an empty text."""
    suspended = suspension.active(context.fleet, Process.REPAIR, context.now)
    if suspended:
        return suspension.describe(suspended)
    if limits.is_meltdown(context.fleet, context.by_phase) and not limits.overridden(
        context.fleet.limits, "meltdown", context.now
    ):
        return limits.unhealthy_words(context)
    return ""


def _old_enough(member: Member, due: datetime) -> datetime | None:
    """Postpone the repair of a VM that has replaced another one; None if its age is unknown."""
    if REPLACES not in member.instance.tags:
        return due
    created = member.instance.created_at
    return max(due, created + SECOND_TRY) if created else None


def _suspect_domains(context: PlanningContext) -> frozenset[str]:
    """Return domains in which at least half of the VMs, and two, do not serve: the cause is probably the domain."""
    every = context.domains(context.by_phase.staying)
    down: Counter[str] = context.domains(
        one for one in context.by_phase.staying if context.serving[one.name] is Answer.NO
    )
    if len(every) == 1:
        return frozenset()
    return frozenset(name for name, count in down.items() if count > 1 and 2 * count >= every[name])
