"""Translates the report of a pass into the facts from which ``controller.core.status`` computes conditions."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model.events import EventReason
from controller.core.model.reasons import Prevented, Reason
from controller.core.model.unavailable_offerings import is_for_capacity
from controller.core.status.conditions import PassFacts, StopCause
from controller.core.status.failing_requests import RequestResults
from controller.engine.execute.outcome import PASS_ENDING_ERRORS, Verb
from providers.errors import (
    ClockSkew,
    Forbidden,
    LeaseHeld,
    LeaseLost,
    Locked,
    NoCapacity,
    NotFound,
    NotOffered,
    NotRecorded,
    OfferingError,
    OutcomeUnknown,
    ProviderError,
    QuotaExceeded,
    Throttled,
    Transient,
)

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.model.events import AnyReason
    from controller.engine.execute.outcome import Outcome
    from controller.engine.pass_report import PassReport

_REASONS: tuple[tuple[type[ProviderError], AnyReason], ...] = (
    (Throttled, EventReason.THROTTLED),
    (NotRecorded, EventReason.NOT_RECORDED),
    (LeaseHeld, EventReason.LEASE_LOST),
    (LeaseLost, EventReason.LEASE_LOST),
    (Transient, EventReason.UNREACHABLE),
    (OutcomeUnknown, EventReason.OUTCOME_UNKNOWN),
    (NoCapacity, Prevented.NO_CAPACITY),
    (NotOffered, Prevented.NOT_OFFERED),
    (QuotaExceeded, Prevented.QUOTA),
    (Locked, Prevented.LOCKED),
    (Forbidden, EventReason.FORBIDDEN),
    (NotFound, EventReason.NOT_FOUND),
    (ClockSkew, EventReason.CLOCK_SKEW),
)
"""The reason in events and conditions for each error. All others are ``Refused``."""

_CONDITIONS: tuple[tuple[type[ProviderError], str], ...] = (
    (QuotaExceeded, "QuotaBlocked"),
    (OfferingError, "CapacityBlocked"),
    (Locked, "Locked"),
)
"""The condition that an error of the platform sets."""

_CHANGES_OF_VMS = frozenset({Verb.CREATE, Verb.DELETE, Verb.TAG, Verb.OPERATE, Verb.MIGRATE})


def facts_of(
    report: PassReport,
    digest: str,
    *,
    freeze: StopCause | None = None,
    spec_version: str | None = None,
) -> PassFacts:
    """Return the facts of a pass over the spec with this ``digest``.

    ``freeze`` says why the fleet is frozen, if it is; ``spec_version`` then identifies its newest
    spec.
    """
    return PassFacts(
        digest=digest,
        spec_version=spec_version,
        status=report.status,
        not_observed=_not_observed(report),
        freeze=freeze,
        throttled=_first(report, Throttled),
        stalled=_stalled(report),
        refused=tuple(_refusals(report)),
        requests=None if freeze or _has_no_work(report) else _request_results(report),
    )


def reason_of(error: ProviderError) -> AnyReason:
    """Return the reason for an error of the platform, as in events and conditions."""
    for kind, reason in _REASONS:
        if isinstance(error, kind):
            return reason
    return EventReason.REFUSED


def _errors(report: PassReport) -> Iterator[ProviderError]:
    if report.error is not None:
        yield report.error
    yield from (one.error for one in report.outcomes if one.error is not None)


def _first(report: PassReport, kind: type[ProviderError]) -> StopCause | None:
    found = next((error for error in _errors(report) if isinstance(error, kind)), None)
    return None if found is None else StopCause(reason_of(found).value, str(found), lasting=False)


def _not_observed(report: PassReport) -> StopCause | None:
    """Return why the observation failed. Missing permissions and missing resources need manual action."""
    if report.status is not None:
        return None
    if report.incident is not None:
        return StopCause(EventReason.INTERNAL_ERROR.value, report.incident.sentence)
    error = report.error
    if error is None:
        return None
    lasting = (
        isinstance(error, Forbidden | NotFound | ClockSkew)
        or reason_of(error) is EventReason.REFUSED
    )
    return StopCause(reason_of(error).value, f"the observation failed: {error}", lasting=lasting)


def _stalled(report: PassReport) -> StopCause | None:
    """Return which problem of a pass needs manual action, if any."""
    if report.violations:
        return StopCause(EventReason.GUARD_REFUSED.value, report.violations[0])
    if report.incident is not None:
        return StopCause(EventReason.INTERNAL_ERROR.value, report.incident.sentence)
    refused = _first(report, NotRecorded) or _first(report, Forbidden)
    return None if refused is None else StopCause(refused.reason, refused.detail)


def _has_no_work(report: PassReport) -> bool:
    is_waiting = report.blocked or (report.plan is not None and bool(report.plan.disruptions))
    return report.matches_spec or (report.settled and not is_waiting)


def _request_results(report: PassReport) -> RequestResults:
    failed: dict[str, tuple[str, str]] = {}
    accepted: set[Verb] = set()
    failed_later = _failed_after_acceptance(report)
    for outcome in report.outcomes:
        name = outcome.instance or "the scale set"
        if outcome.error is not None and _holds_up_fleet(outcome):
            words = f"{outcome.verb} {name}: {outcome.sentence}"
            failed[outcome.verb] = (reason_of(outcome.error).value, words)
        elif outcome.accepted and outcome.verb is Verb.DELETE and name in failed_later:
            reason, words = failed_later[name]
            failed[reason] = (reason, f"{name}: {words}")
        elif outcome.accepted:
            accepted.add(outcome.verb)
    # After a failed creation, the next one is only another attempt.
    attempts = {Verb.CREATE} if report.memory.unavailable or report.memory.half_open else set()
    has_changed_vms = bool((accepted - attempts) & _CHANGES_OF_VMS)
    return RequestResults(failed, frozenset(accepted), has_changed_vms)


def _failed_after_acceptance(report: PassReport) -> dict[str, tuple[str, str]]:
    """Return the VMs whose creation or deletion Azure accepted and then failed, with a reason and words. Both are deleted next."""
    if report.plan is None or report.observed is None:
        return {}
    deletes = (step for step in report.plan.deletes if step.reason is Reason.FAILED_CREATE)
    found = {
        victim.instance: (Reason.FAILED_CREATE.value, victim.why)
        for step in deletes
        for victim in step.victims
    }
    for member in report.observed.members if found else ():
        if member.instance.failure and is_for_capacity(member.instance.failure.code):
            found.pop(member.name, None)
    stuck = report.memory.failed_deletes
    return found | {delete.instance: (Prevented.STUCK.value, delete.detail) for delete in stuck}


def _holds_up_fleet(outcome: Outcome) -> bool:
    """Whether a request that the fleet needs has failed. Lack of capacity and throttling have their own conditions."""
    is_aside = outcome.verb in {Verb.COMPANION, Verb.SWEEP} or outcome.is_refused_lock
    is_known = isinstance(outcome.error, (OfferingError, *PASS_ENDING_ERRORS))
    return outcome.is_reported and not (is_aside or is_known)


def _refusals(report: PassReport) -> Iterator[tuple[str, StopCause]]:
    for outcome in report.outcomes:
        for kind, name in _CONDITIONS:
            if isinstance(outcome.error, kind):
                yield (
                    name,
                    StopCause(reason_of(outcome.error).value, outcome.sentence, lasting=False),
                )
