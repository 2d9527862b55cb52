"""Adds what earlier passes have stored to the report of a pass."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.status.problems import with_problems
from controller.engine.audit.known_store import KnownStore

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from controller.core.audit.known_vms import KnownFleet
    from controller.engine.pass_report import PassReport
    from controller.spec.values import Fleet


def with_stored(
    fleets: Sequence[Fleet], reports: Sequence[PassReport], trail: Path, *, simulated: bool
) -> list[PassReport]:
    """Add what the writers of a trail have stored to the reports of a command that only reads."""
    store = KnownStore(trail, simulated=simulated)
    return [
        with_known(fleet, report, store.read(fleet.ref.id.lower()))
        for fleet, report in zip(fleets, reports, strict=True)
    ]


def with_known(fleet: Fleet, report: PassReport, known: KnownFleet) -> PassReport:
    """Add the latest deleted VMs, since when VMs have been in their states, and the correlation ids of their failures."""
    status, observed, plan = report.status, report.observed, report.plan
    deletions = tuple(replace(one, fleet=fleet.title) for one in known.deletions)
    if status is None or observed is None or plan is None or not status.problems:
        return replace(report, deletions=deletions)
    first_seen = (*report.memory.not_serving_since, *known.first_seen(observed.observed_at))
    problems = tuple(
        replace(one, correlation_id=known.correlation_id(one.instance, one.failure))
        for one in with_problems(status, fleet, observed, plan, first_seen).problems
    )
    return replace(report, status=replace(status, problems=problems), deletions=deletions)
