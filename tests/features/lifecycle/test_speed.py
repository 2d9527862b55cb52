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
from controller.cli.simulate.run_simulation import START
from controller.core.context.pending_deletions import after_clock_change
from controller.core.disruption import bound
from controller.core.model.observed import Memory
from controller.core.model.waits import ABOUT_TO_SERVE
from controller.core.plan import plan
from controller.engine.converge import EndReason, converge
from controller.engine.execute.outcome import Verb
from controller.engine.setup.services import simulation_services
from controller.formats.views.observed_fleet import ObservedFleet
from controller.formats.views.rollout_picture import rollout_pictures
from providers.simulated.provider import SimulatedProvider
from providers.simulated.region import SimulatedRegion
from tests.harness.running_fleet import NEW, RunningFleet, pools, quick, template
from tests.harness.thorough import THOROUGH, one_in

if TYPE_CHECKING:
    from collections.abc import Callable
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


def every(web: RunningFleet, seconds: int, is_reached: Callable[[], object]) -> None:
    """Make passes at a short interval until a condition holds, which must be within half an hour."""
    for _ in range(1800 // seconds):
        web.region.clock.advance(seconds)
        web.one_pass()
        if is_reached():
            return
    pytest.fail(web.transcript())


def test_late_pass_does_not_shorten_a_drain() -> None:
    """If the process restarts between the record of a drain and its first request, connections still get the whole timeout."""
    web = RunningFleet(drain={"timeoutMinutes": 2})
    web.edit(replicas=2)
    every(web, 1, lambda: web.disruption_records)
    (record,) = web.disruption_records.values()
    web.region.clock.advance((record.drained_at - web.region.clock.now).total_seconds() + 50)
    web.new_process()
    every(web, 5, lambda: len(web.vms) == 2)
    assert web.requests[-1].minute - web.sent("drain")[0].minute >= 2


def test_clock_change_ends_exact_times() -> None:
    """After the clock was set, a process knows only the stored minutes, and nothing of how long Azure has been working."""
    web = RunningFleet(update=quick())
    web.edit(NEW)
    every(web, 25, lambda: web.memory.exact_times)
    memory = after_clock_change(web.memory, web.memory.epoch + 1, web.last.ended_at)
    assert web.memory.waits
    assert (memory.exact_times, memory.waits) == ((), ())


@pytest.mark.slow
def test_growing_pool_does_not_hold_a_rollout() -> None:
    """A pool that gets another VM every 20 seconds delays a round of the rollout of another pool by a minute at most."""
    edited, update = pools(a=18, b=6), {"maxSurge": 1, "maxUnavailable": 8, "steps": []}
    web = RunningFleet(**edited, placement={"zones": ["1"]}, update=update)
    web.missing = 8
    edited["pools"][0]["template"] = template(NEW)
    for number in range(24):
        edited["pools"][1]["replicas"] += number % 2 == 0
        web.edit(**edited)
        every(web, 10, lambda: True)
    plans = (one.report.plan for one in web.passes)
    held = [any(one.waits == ABOUT_TO_SERVE for one in made.disruptions) for made in plans]
    assert 0 < sum(held) * 10 <= 60


@pytest.mark.slow
def test_pause_does_not_count_as_a_round() -> None:
    """After a pause of a day, the expected end of a rollout is still within minutes of the real one."""
    web = RunningFleet(replicas=7, update=quick(maxSurge=1))
    web.edit(NEW)
    web.until(lambda: web.images[NEW] == 2 and len(web.vms) == 7)
    web.command("pause")
    web.skip(24 * 60)
    web.command("resume")
    web.forget()
    web.converge()
    ends = [end for one in web.passes if (end := end_in(one.report))]
    assert max(abs(end - web.last.ended_at) for end in ends) <= timedelta(minutes=10)


@pytest.mark.slow
def test_fleets_keep_their_own_times() -> None:
    """Each of four fleets that one command rolls out takes about as many passes as a fleet alone."""

    async def passes_for_each(number: int) -> float:
        region = SimulatedRegion.fresh(START, seed=0)
        services, reports = simulation_services(region.clock), []
        for is_edited in (False, True):
            reports.clear()
            case = Case("rollout", {"update": {"steps": []}})
            fleets = [fleet_of(case, 3, is_edited=is_edited, name=name) for name in "abcd"[:number]]
            result = await converge(
                fleets,
                SimulatedProvider(region),
                region.clock,
                timeout_seconds=3600,
                on_pass=reports.append,
                services=services,
            )
            assert result.end is EndReason.CONVERGED
        return len(reports) / number

    assert asyncio.run(passes_for_each(4)) <= 1.25 * asyncio.run(passes_for_each(1))
