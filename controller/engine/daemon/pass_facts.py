"""Translates the report of a pass into the facts from which ``controller.core.status`` computes conditions."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model.events import EventReason
from controller.core.status.conditions import PassFacts, StopCause
from controller.engine.daemon.error_reasons import reason_of
from controller.engine.daemon.request_results import request_results
from providers.errors import (
    ClockSkew,
    Forbidden,
    Locked,
    NotFound,
    NotRecorded,
    OfferingError,
    ProviderError,
    QuotaExceeded,
    Throttled,
)

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.engine.pass_report import PassReport

_CONDITIONS: tuple[tuple[type[ProviderError], str], ...] = (
    (QuotaExceeded, "QuotaBlocked"),
    (OfferingError, "CapacityBlocked"),
    (Locked, "Locked"),
)
"""The condition that an error of the platform sets."""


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
        requests=None if freeze else request_results(report),
    )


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


def _refusals(report: PassReport) -> Iterator[tuple[str, StopCause]]:
    for outcome in report.outcomes:
        for kind, name in _CONDITIONS:
            if isinstance(outcome.error, kind):
                yield (
                    name,
                    StopCause(reason_of(outcome.error).value, outcome.sentence, lasting=False),
                )
