"""Rollouts, operations, scale-ins and repairs take little longer than their budget allows, and rollouts say when they will end."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from datetime import timedelta
from itertools import groupby
from typing import TYPE_CHECKING, Any

import pytest

from benchmarks.rollouts import CASES, Case, bound_of, fleet_of, measure
from controller.cli.handlers.rollout_status import status_of
from controller.cli.output.progress import fleet_progress
from controller.cli.output.rollout_text import status_document, status_lines
from controller.cli.output.screen import Screen
from controller.cli.simulate.rollout_bound import region_times
from controller.core.disruption import bound
from controller.core.model.observed import Memory
from controller.core.plan import plan
from controller.engine.execute.outcome import Verb
from controller.formats.views.observed_fleet import ObservedFleet
from controller.formats.views.rollout_picture import rollout_pictures
from tests.harness.thorough import THOROUGH, one_in

if TYPE_CHECKING:
    from datetime import datetime

    from controller.engine.pass_report import PassReport

THIRD = Case("rollout", {"update": {"maxSurge": 3}})
OTHER_SPECS = (
    {"deletion": "Single"},
    {"update": {"maxSurge": 2, "maxUnavailable": 2}},
    {"update": {"maxSurge": "100%", "steps": []}},
    {"update": {"maxSurge": 2, "steps": [{"members": "50%", "bakeMinutes": 0}]}},
    {"update": {"maxSurge": 0, "maxUnavailable": 2}, "deletion": "Single"},
    {"update": {"maxSurge": 4}, "drain": {"timeoutMinutes": 1}, "deletion": "Single"},
    {"update": {"maxSurge": 4}, "drain": {"hooks": ["sessions"], "timeoutMinutes": 5}},
    {"quorum": {}},
)


def passes_of(case: Case, vms: int) -> list[PassReport]:
    """Return the passes of a daemon from the event of a case until its end."""
    reports: list[PassReport] = []
    asyncio.run(measure(case, vms, as_daemon=True, on_pass=reports.append))
    return reports


def sent(report: PassReport, verb: Verb) -> list[str]:
    """Return the VMs for which Azure has accepted a kind of request in a pass."""
    return [one.instance or "" for one in report.outcomes if one.accepted and one.verb is verb]


def end_in(report: PassReport) -> datetime | None:
    """Return the expected end in the plan of a pass."""
    assert report.plan is not None
    return report.plan.rollouts[0].expected_end


@pytest.fixture(scope="module")
def rollout() -> list[PassReport]:
    """The passes of a rollout of 13 VMs: one, and then four rounds of three."""
    return passes_of(THIRD, 13)


@pytest.mark.parametrize("zones", [[34, 33, 33], [300, 300, 300]])
def test_default_budget_allows_about_31_minutes(zones: list[int]) -> None:
    """One first VM, two bake times and ten rounds need about 31 minutes, whatever the size of the fleet."""
    fleet = fleet_of(CASES["surge"], sum(zones), is_edited=True)
    assert round(bound_of(CASES["surge"], fleet, zones, sum(zones)) / 60) == 31


def test_bound_of_one_zone_is_plain_arithmetic() -> None:
    """Without zones to wait for, the bound is the first VM, two bake times, and ten starts and deletions."""
    fleet = fleet_of(CASES["surge"], 100, is_edited=True)
    times = replace(region_times(), creation=60, extension=15, deletion=45)
    assert bound.rollout(fleet, fleet.pools[0], [100], times) == 75 + 2 * 300 + 10 * (75 + 45)


@pytest.mark.slow
@pytest.mark.parametrize(
    "name", list(CASES) if THOROUGH else ["surge", "operation", "scale-in", "repair"]
)
def test_ten_vms_are_close_to_their_bound(name: str) -> None:
    """The work on a fleet of ten VMs takes no less than its bound, and at most 1.15 times as long."""
    found = asyncio.run(measure(CASES[name], 10))
    assert found.bound <= found.seconds <= 1.15 * found.bound


@pytest.mark.slow
@pytest.mark.parametrize(("seed", "fields"), one_in(4, list(enumerate(OTHER_SPECS))))
def test_no_rollout_beats_its_bound(seed: int, fields: dict[str, Any]) -> None:
    """Other budgets, steps, drains and ways to delete take no less than their bounds either."""
    found = asyncio.run(measure(Case("rollout", fields), 7, seed=seed))
    assert found.bound <= found.seconds <= 1.6 * found.bound, f"seed {seed}"


@pytest.mark.slow
def test_one_zone_is_finished_before_the_next(rollout: list[PassReport]) -> None:
    """A rollout with several places deletes all old VMs of a zone before any of the next."""
    assert rollout[0].observed is not None
    zones = {vm.name: vm.instance.zone for vm in rollout[0].observed.members}
    deleted = [zones[name] for report in rollout for name in sent(report, Verb.DELETE)]
    assert [zone for zone, _ in groupby(deleted)] == ["1", "2", "3"]


@pytest.mark.slow
def test_vms_of_a_round_leave_together(rollout: list[PassReport]) -> None:
    """The VMs of a round whose successors start within seconds of each other are deleted in one batch."""
    batches = [len(names) for report in rollout if (names := sent(report, Verb.DELETE))]
    assert batches[:2] == [1, 3]


@pytest.mark.slow
def test_bake_time_is_exact(rollout: list[PassReport]) -> None:
    """The second step begins five minutes after the first new VM was seen to serve: not sooner, and not at the next full minute."""
    serves = next(report for report in rollout if sent(report, Verb.DELETE))
    second = next(one for one in rollout if one.plan and one.plan.rollouts[0].step == 2)
    assert serves.ended_at.second
    assert second.ended_at - serves.ended_at == timedelta(minutes=5)


@pytest.mark.slow
def test_drain_lasts_its_whole_timeout() -> None:
    """Connections get their five minutes from when new ones are stopped, and only seconds more."""
    reports = passes_of(CASES["scale-in"], 5)
    stopped, deleted = (
        next(report.ended_at for report in reports if sent(report, verb))
        for verb in (Verb.TRAFFIC, Verb.DELETE)
    )
    assert 300 <= (deleted - stopped).total_seconds() <= 305


@pytest.mark.slow
def test_expected_end_is_close(rollout: list[PassReport]) -> None:
    """There is no expected end until a round has been seen, and afterwards it is within three minutes of the real one."""
    first_step = [one for one in rollout if one.plan and one.plan.rollouts[0].step == 1]
    assert not any(map(end_in, first_step))
    ends = [end for report in rollout if (end := end_in(report))]
    assert len(ends) > len(rollout) / 2
    assert max(abs(end - rollout[-1].ended_at) for end in ends) <= timedelta(minutes=3)
    assert end_in(rollout[-1]) is None


@pytest.mark.slow
def test_all_outputs_show_the_same_end(rollout: list[PassReport]) -> None:
    """The status, its JSON, the progress line and the page name the same end, which a new process finds too."""
    fleet, report = fleet_of(THIRD, 13, is_edited=True), next(filter(end_in, rollout))
    end, observed = end_in(report), report.observed
    assert end is not None
    assert observed is not None
    assert report.plan is not None
    words, status = f"expected to end at {end:%H:%M} UTC", status_of(fleet, report)
    assert words in "\n".join(status_lines(status, Screen(width=200)))
    assert f"'expectedEnd': '{end:%Y-%m-%dT%H:%M}:00Z'" in str(status_document(status))
    assert fleet_progress(report, fleet).activity.endswith(words)
    (picture,) = rollout_pictures(ObservedFleet(fleet, observed), report.plan, frozenset())
    assert picture.end == words
    fresh = plan(fleet, replace(observed, exact_times=()), Memory(), observed.observed_at)
    assert fresh.rollouts[0].expected_end == end


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fields", "minutes"),
    [
        ({"suspend": True}, 0),
        ({"update": {"maxSurge": 3, "perHour": 100}}, 0),
        (
            {
                "update": {
                    "maxSurge": 3,
                    "windows": {"allow": [{"days": ["Sun"], "from": "01:00", "until": "05:00"}]},
                }
            },
            0,
        ),
        ({}, 10),
    ],
)
def test_unknown_end_is_absent(
    rollout: list[PassReport], fields: dict[str, Any], minutes: int
) -> None:
    """A rollout that is suspended, limited by the hour, outside its window or long without progress has no expected end."""
    report = next(filter(end_in, rollout))
    fleet = fleet_of(Case("rollout", {**THIRD.fields, **fields}), 13, is_edited=True)
    assert report.observed is not None
    now = report.ended_at + timedelta(minutes=minutes)
    found = plan(fleet, replace(report.observed, observed_at=now), report.memory, now)
    assert found.rollouts[0].outdated
    assert found.rollouts[0].expected_end is None
