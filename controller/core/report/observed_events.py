"""Events that one observation and its plan show. The daemon adds what changed between two passes."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.cleanup.orphan_deletion import marked_since
from controller.core.members import extensions
from controller.core.model.phase import Phase, classify
from controller.core.model.reasons import Reason
from controller.core.report.events import Event, EventReason

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from controller.core.model.observed import Observed
    from controller.core.model.steps import Create, Plan
    from providers.base import Instance


def observed_events(observed: Observed, plan: Plan) -> tuple[Event, ...]:
    """Events of one fleet, the oldest first; those without a time are true now and come last."""
    found = [
        *_of_instances(plan.fleet, observed),
        *blocked_events(plan),
        *_of_orphans(plan.fleet, observed),
    ]
    return tuple(
        sorted(
            found, key=lambda event: (event.at is None, str(event.at), event.subject, event.reason)
        )
    )


def blocked_events(plan: Plan, at: datetime | None = None) -> Iterator[Event]:
    """One event for each change that the plan could not include."""
    for one in dict.fromkeys(plan.blocked):
        subject = one.instance or plan.fleet
        yield Event(plan.fleet, subject, one.reason, one.detail, warning=True, at=at)


def failure_text(instance: Instance) -> str:
    """Code and message of the failed operation or extension of a VM, in one line; empty if nothing failed."""
    failure = instance.failure or extensions.failure_of(instance)
    return "" if failure is None else f"{failure.code}: {' '.join(failure.message.split())}"


def offering_text(one: Instance | Create) -> str:
    """Priority, size and place of a VM: ``Spot Standard_D2s_v5 in zone 1``."""
    place = f" in zone {one.zone}" if one.zone is not None else ""
    if one.zone is None and one.fault_domain is not None:
        place = f" in FD {one.fault_domain}"
    return f"{one.priority} {one.size}{place}"


def _of_instances(fleet: str, observed: Observed) -> Iterator[Event]:
    for member in observed.members:
        instance = member.instance
        phase = classify(instance, observed.observed_at)
        if instance.created_at is not None:
            words = offering_text(instance)
            yield Event(fleet, instance.name, EventReason.CREATED, words, at=instance.created_at)
        failure = instance.failure or extensions.failure_of(instance)
        if failure is not None:
            words = failure_text(instance)
            yield Event(fleet, instance.name, phase, words, warning=True, at=failure.at)
        if phase is Phase.DELETING:
            yield Event(fleet, instance.name, EventReason.DELETING, "being deleted")


def _of_orphans(fleet: str, observed: Observed) -> Iterator[Event]:
    for one in observed.orphans or ():
        since = marked_since(one, observed.observed_at)
        if since is not None:
            words = f"the VM of this {one.kind} no longer exists"
            yield Event(fleet, one.name, Reason.LEFT_OVER, words, at=since)
