"""The check whether there is room for the schedules of the next day."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import pytest

from controller.engine.daemon.pass_events import events_of
from controller.engine.reconciler import reconcile_once
from providers.simulated.provider import SimulatedProvider
from providers.simulated.region import SimulatedRegion
from tests.harness.builders import NOW
from tests.harness.running_fleet import template
from tests.harness.scaling_fleet import ScalingFleet, fleet_of

if TYPE_CHECKING:
    from controller.spec.values import Fleet

pytestmark = pytest.mark.slow
FAMILY = "standardDSv5Family"


def daily(
    replicas: int, ready_at: str = "08:55", until: str = "10:00", **more: Any
) -> dict[str, Any]:
    schedule = {"name": "opening", "readyAt": ready_at, "until": until, "minReplicas": replicas}
    return {"minReplicas": 2, "maxReplicas": 40, "timeZone": "UTC", "schedules": [schedule], **more}


def warnings_of(vms: int, *fleets: Fleet) -> list[list[str]]:
    """The warnings in the plans of a dry run at 12:00, in a region with quota for this many VMs."""
    region = SimulatedRegion.fresh(NOW, seed=1)
    region.use(replace(region.scenario, quotas={FAMILY: 2 * vms}))
    reports = asyncio.run(
        reconcile_once(fleets, SimulatedProvider(region), region.clock, dry_run=True)
    )
    return [[note for note in one.plan.notes if note.startswith("warning")] for one in reports]


def test_shortage_is_reported_ahead() -> None:
    """A13: Quota for 20 of 32 VMs is a warning and an event a day ahead, and 20 VMs serve in time."""
    web = ScalingFleet(autoscale=daily(32), template=template(health=None))
    web.scenario(quotas={FAMILY: 40})
    web.skip(60)
    before, report = web.last, web.one_pass()
    (event,) = (one for one in events_of(report, before) if one.warning)
    assert (event.reason, f"warning: {event.message}") == ("Quota", web.plan.notes[0])
    assert "needs 32 VMs at 2026-11-22 08:55 UTC, but there is room for only 20" in event.message
    assert not any(one.warning for one in events_of(web.one_pass(), report))
    ready_at = 20 * 60 + 55
    web.skip(ready_at - 15 - web.minute)
    web.run(15)
    assert (len(web.serving), web.waits) == (20, {"Quota"})


def test_warning_ends_with_more_quota() -> None:
    """The warning ends within ten minutes after the quota was raised. Warm VMs are not counted twice."""
    web = ScalingFleet(autoscale=daily(6, warm={"members": 2}), template=template(health=None))
    web.scenario(quotas={FAMILY: 10})
    web.run(61)
    assert "room for only 5" in web.said
    web.scenario(quotas={FAMILY: 12})
    web.run(15)
    assert "warning" not in web.said


def test_fleets_share_the_quota() -> None:
    """A13: Two fleets that fit alone are both warned if their schedules overlap, and neither if they do not."""
    web, api = fleet_of(autoscale=daily(32)), fleet_of("api", autoscale=daily(20, "09:30", "11:00"))
    assert warnings_of(40, web) == [[]]
    (for_web,), (for_api,) = warnings_of(40, web, api)
    assert "only 20, after the VMs of other schedules (20 for api)" in for_web
    assert "only 8, after the VMs of other schedules (32 for web)" in for_api
    assert warnings_of(40, web, fleet_of("api", autoscale=daily(20, "20:00", "22:00"))) == [[], []]


def test_later_schedule_is_not_checked() -> None:
    """A schedule that begins in more than 24 hours gets no warning yet."""
    rules = daily(32)
    rules["schedules"][0]["date"] = "2026-11-23"
    assert warnings_of(20, fleet_of(autoscale=rules)) == [[]]
