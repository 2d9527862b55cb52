"""A dry run on saved observations. It returns the same report as a pass, without a provider."""

from __future__ import annotations

from dataclasses import replace
from datetime import UTC, datetime
from typing import TYPE_CHECKING

from controller.core.lifecycle import backend_health, extensions
from controller.core.model import tag_values, tags
from controller.core.plan import plan
from controller.core.protection import limits
from controller.core.protection.large_removal import removal_of
from controller.core.rollout import rollout_notes, versions
from controller.core.status import status
from controller.core.status.problems import with_problems
from controller.core.warm_pool import record
from controller.engine.observe.fleet import update_memory
from controller.engine.pass_report import PassReport
from controller.formats.documents.observation import missing_fleet_error
from providers.errors import NotFound

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from controller.core.model.observed import Observed, Removal
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet
    from providers.base import ScaleSetRef

_ONE_SOURCE = frozenset({"source"})
_NO_TEMPLATES = (
    "a saved observation has no earlier templates, so this plan shows no updates in place and no rollback; "
    "plan without --observed to see them"
)
_NO_PROBES = "a saved observation has no health of backend pools, so this plan assumes that new VMs pass their probes"
_NO_LIMITS = (
    "cost limits are not applied to a saved observation; plan without --observed to see them"
)
_NEVER = datetime.min.replace(tzinfo=UTC)


def replay(fleets: Sequence[Fleet], observations: Mapping[str, Observed]) -> tuple[PassReport, ...]:
    """Plan each fleet from its saved observation, at the time of that observation.

    A fleet without an observation fails; the others do not.
    """
    removals = _removals(fleets, observations)
    return tuple(
        _replayed(
            fleet,
            replace(
                observations[fleet.title],
                others=tuple(removal for ref, removal in removals if ref != fleet.ref),
            ),
        )
        if fleet.title in observations
        else _without_observation(fleet, observations)
        for fleet in fleets
    )


def _removals(
    fleets: Sequence[Fleet], observations: Mapping[str, Observed]
) -> tuple[tuple[ScaleSetRef, Removal], ...]:
    """Return the removals of all observed fleets, whose specs count as one source."""
    return tuple(
        (one.ref, removal_of(one, seen, _ONE_SOURCE, seen.observed_at))
        for one in fleets
        if (seen := observations.get(one.title)) is not None
    )


def _without_observation(fleet: Fleet, observations: Mapping[str, Observed]) -> PassReport:
    when = min((one.observed_at for one in observations.values()), default=_NEVER)
    error = NotFound("NotObserved", missing_fleet_error(fleet.title, observations))
    return PassReport(fleet.title, 1, when, 0, dry_run=True, error=error)


def _replayed(fleet: Fleet, observed: Observed) -> PassReport:
    now = observed.observed_at
    observed = record.with_recovered(fleet, observed)
    memory = update_memory(observed, None, now)
    if fleet.update.rolling:
        observed = versions.with_versions(observed, versions.with_those_of_spec(fleet, ()))
    observed = extensions.as_owned_by(fleet, observed)
    decided = plan(fleet, observed, memory, now)
    if backend_health.to_prove(fleet, observed):
        decided = replace(decided, notes=(*decided.notes, _NO_PROBES))
    if fleet.limits.max_hourly_cost is not None or tag_values.read(observed, tags.COST):
        decided = replace(decided, notes=(*decided.notes, _NO_LIMITS))
    decided = _with_caveat(decided)
    return PassReport(
        fleet=fleet.title,
        number=1,
        ended_at=now,
        next_pass_seconds=decided.next_pass_seconds,
        dry_run=True,
        observe_only=limits.is_observe_only(fleet),
        observed=observed,
        memory=memory,
        plan=decided,
        status=with_problems(
            status.compute_status(fleet, observed, decided), fleet, observed, decided
        ),
    )


def _with_caveat(decided: Plan) -> Plan:
    """Say that earlier templates are unknown to this plan, in place of the claim that they are not stored."""
    if not decided.rolling:
        return decided
    notes = (one for one in decided.notes if f"{rollout_notes.NOT_STORED}:" not in one)
    return replace(decided, notes=(*notes, _NO_TEMPLATES))
