"""What a daemon shows of a fleet while its last observation says nothing about the newest spec or the present."""

from __future__ import annotations

from dataclasses import replace
from enum import StrEnum
from typing import Any

from controller.cli.output.describe_text import sections_of
from controller.cli.output.screen import Screen
from controller.core.acceptance.accepted_specs import AcceptedSpec, Freeze, FreezeReason, key_of
from controller.core.status.conditions import conditions_after, spec_version, stop_cause
from controller.engine.daemon.pass_facts import facts_of
from controller.engine.daemon.state_store import FleetState, StateSnapshot
from controller.engine.pass_report import PassReport
from controller.web.api import fleet_item, fleet_view_of
from controller.web.gauges import MetricsSnapshot, StateCollector
from controller.web.pages import Pages
from providers.errors import Transient
from tests.harness.builders import NOW
from tests.harness.recount.raw_states import RawState
from tests.harness.recount.recount import Numbers
from tests.harness.recount.surfaces import one_pass

_PAGES = Pages()
_WIDE = Screen(width=200)


class DaemonProblem(StrEnum):
    """Why the last observation is outdated."""

    BROKEN_SPEC = "the newest spec is invalid"
    UNREACHABLE = "Azure cannot be reached"
    HELD_ELSEWHERE = "another daemon has the lease"


def expected(problem: DaemonProblem) -> Numbers:
    """Return what each surface has to show, whatever the VMs were like."""
    return {
        "is ready": False,
        "has numbers": problem is not DaemonProblem.HELD_ELSEWHERE,
        "names its time": problem is DaemonProblem.UNREACHABLE,
    }


def shown(state: RawState, problem: DaemonProblem) -> dict[str, Numbers]:
    """Return what each surface shows after a pass over ``state``, and ``problem`` since."""
    fleet, report = one_pass(state)
    accepted = AcceptedSpec(key_of(fleet), fleet.name, "/specs", fleet, None, "git:1", NOW)
    history = conditions_after(None, facts_of(report, fleet.spec_digest), NOW)
    last = report
    if problem is DaemonProblem.BROKEN_SPEC:
        accepted = replace(accepted, freeze=Freeze(FreezeReason.SPEC_BROKEN, "replica: unknown"))
        version = spec_version(accepted)
        facts = facts_of(
            report, fleet.spec_digest, freeze=stop_cause(accepted), spec_version=version
        )
        history = conditions_after(history, facts, NOW)
    if problem is DaemonProblem.UNREACHABLE:
        error = Transient("ExpiredToken", "the secret has expired")
        last = PassReport(fleet.name, 2, NOW, 30, error=error)
        history = conditions_after(history, facts_of(last, fleet.spec_digest), NOW)
    has_lease = problem is not DaemonProblem.HELD_ELSEWHERE
    found = FleetState(
        accepted, fleet.name, last, report, history, next_pass_at=NOW, has_lease=has_lease
    )
    return _surfaces(found, StateSnapshot(1, NOW, accepted=True, fleets=(found,)))


def _surfaces(state: FleetState, view: StateSnapshot) -> dict[str, Numbers]:
    samples = [
        sample
        for family in StateCollector(lambda: MetricsSnapshot(view, 0, 0)).collect()
        for sample in family.samples
    ]
    ready = [one.value for one in samples if one.labels.get("type") == "Ready"]
    metrics: Numbers = {
        "is ready": 1 in ready,
        "has numbers": any(one.name == "evenkeel_fleet_ready_instances" for one in samples),
    }
    if not state.has_lease:
        return {"metrics": metrics}
    item: Any = fleet_item(state)
    [condition] = [one for one in item["conditions"] if one["type"] == "Ready"]
    return {
        "metrics": metrics,
        "get": {"is ready": item["status"] == "Ready"},
        "describe": {"names its time": "up to date, as last observed at 20" in _description(state)},
        "conditions": {"is ready": condition["status"] == "True"},
        "page": {"is ready": "The fleet matches its spec" in _PAGES.index(view, NOW)},
    }


def _description(state: FleetState) -> str:
    view = fleet_view_of(state)
    assert view is not None
    return "\n".join(
        line for _, lines in sections_of(view, _WIDE, all_instances="") for line in lines
    )
