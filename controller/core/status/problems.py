"""The unhealthy, stopped, failed and unknown VMs of a fleet: the cause, since when, and whether a person has to act."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.disruption.disruption_records import records_by_name
from controller.core.lifecycle import extensions
from controller.core.model.availability import FAILED_OR_EVICTED, NOT_SERVING, Phase
from controller.core.model.conditions import ConditionStatus
from controller.core.protection.limits import is_observe_only
from controller.core.status.remedies import remedy_of
from controller.core.status.status import MemberProblem
from providers.base import PowerState

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from controller.core.model.availability import Availability
    from controller.core.model.observed import Member, Observed
    from controller.core.model.steps import Plan
    from controller.core.status.status import Status
    from controller.spec.values import Fleet
    from providers.base import Failure, Instance

PROBLEM_PHASES = NOT_SERVING | {Phase.DEGRADED}

_FAILED = frozenset({Phase.FAILED, Phase.DEGRADED, Phase.FAILED_CREATE})


def with_problems(
    status: Status,
    fleet: Fleet,
    observed: Observed,
    plan: Plan,
    first_seen: Iterable[tuple[str, Phase, datetime]] = (),
) -> Status:
    """Add the problems of single VMs to a status, those that need a person first.

    ``first_seen`` says when VMs were first observed in a phase. Of several times for one VM, the earliest counts.
    """
    now = observed.observed_at
    problematic = {
        name: judged
        for name, judged in plan.not_available.items()
        if judged.phase in PROBLEM_PHASES or judged.is_unknown
    }
    found = (
        [member for member in observed.owned if member.name in problematic] if problematic else []
    )
    if not found:
        return status
    earliest = {(name, phase): at for name, phase, at in sorted(first_seen, reverse=True)}
    # The scale set's tag says since when a VM has not served, but not in which state.
    records = records_by_name(observed)
    is_ready = any(
        one.type == "Ready" and one.status is ConditionStatus.TRUE for one in status.conditions
    )
    problems = []
    for member in found:
        record, judged = records.get(member.name), problematic[member.name]
        phase = judged.phase
        on_request = phase is Phase.STOPPED and record is not None and record.is_by_person
        seen = judged.since if judged.is_unconfirmed else earliest.get((member.name, phase))
        problem = _problem(member, judged, seen, now, on_request)
        remedy = remedy_of(fleet, plan, member, now, on_request=on_request)
        # An evicted or failed VM that is kept does no harm if another one has taken its place.
        is_replaced = is_ready and phase in FAILED_OR_EVICTED
        needs_person = remedy.needs_person and not (is_observe_only(fleet) or is_replaced)
        problems.append(replace(problem, remedy=remedy.words, needs_person=needs_person))
    problems.sort(key=lambda one: (not one.needs_person, one.instance))
    return replace(status, problems=tuple(problems))


def failure_of(instance: Instance) -> Failure | None:
    """Return why the last operation on a VM, or one of its extensions, has failed."""
    return instance.failure or extensions.failure_of(instance)


def _problem(
    member: Member, judged: Availability, seen: datetime | None, now: datetime, on_request: bool
) -> MemberProblem:
    instance, phase = member.instance, judged.phase
    failure = failure_of(instance) if phase in _FAILED else None
    began = instance.created_at if phase is Phase.HUNG else failure and failure.at
    return MemberProblem(
        instance=member.name,
        phase=phase,
        cause=_cause(instance, judged, failure, on_request=on_request),
        since=began or (seen if seen and seen < now else None),
        is_exact=began is not None,
        failure=failure,
    )


def _cause(
    instance: Instance, judged: Availability, failure: Failure | None, *, on_request: bool
) -> str:
    if failure is not None:
        return f"{failure.code}: {' '.join(failure.message.split())}"
    if judged.phase in _FAILED:
        return "its last operation failed, and Azure gives no reason"
    if judged.phase is not Phase.STOPPED:
        return judged.cause
    is_deallocated = instance.power_state in {PowerState.DEALLOCATED, PowerState.DEALLOCATING}
    if on_request:
        return f"a person ran the command `{'deallocate' if is_deallocated else 'stop'}`"
    if is_deallocated:
        return "it was deallocated; Azure's activity log says by whom"
    return "it has shut down or was powered off; Azure still charges for it"
