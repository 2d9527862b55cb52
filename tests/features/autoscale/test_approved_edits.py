"""An edit of ``autoscale`` that lowers the count needs the approval of a large deletion; demand that falls does not."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from controller.core.model import tags
from controller.core.model.observed import Removal
from controller.core.plan import plan
from controller.core.protection.large_removal import is_requested, removal_of
from tests.harness.scaling_fleet import TARGET, ScalingFleet, autoscale

pytestmark = pytest.mark.slow

FAIR = {"name": "fair", "date": "2099-01-05", "readyAt": "08:00", "until": "18:00"}
LOST_METRICS = autoscale(metrics=[], schedules=[FAIR | {"minReplicas": 6}])


def with_target(factor: int) -> dict[str, Any]:
    return autoscale(metrics=[{"name": "load", "targetPerMember": TARGET * factor}])


def busy(members: int = 16) -> ScalingFleet:
    web = ScalingFleet(members, autoscale=autoscale())
    web.reach(members)
    web.forget()
    return web


@pytest.mark.parametrize("edited", [LOST_METRICS, with_target(10)], ids=["lost", "typo"])
def test_edit_waits_and_can_be_reverted(edited: dict[str, Any]) -> None:
    """The count stays while the edit waits, also for a new process, and reverting it keeps all VMs."""
    web = busy()
    web.edit(autoscale=edited)
    web.run(20)
    web.new_process()
    web.run(20)
    assert (web.stalled, web.recorded()) == ("ApprovalNeeded", 16)
    assert web.as_command(dry_run=True).plan.approval == web.plan.approval
    web.edit(autoscale=autoscale())
    web.run(3)
    assert (web.requests, web.plan.approval) == ([], None)


def test_approval_works_once() -> None:
    """After the approval the pool shrinks to the end, and the token does not approve the same edit again."""
    web = busy()
    web.edit(autoscale=with_target(4))
    web.until(lambda: web.plan.awaits_approval, 5)
    web.approve()
    web.reach(4)
    web.edit(autoscale=autoscale())
    web.reach(16)
    web.edit(autoscale=with_target(4))
    web.until(lambda: web.plan.awaits_approval, 5)


def test_lower_minimum() -> None:
    """Lowering a `minReplicas` that holds the count is an edit, also if no daemon has seen the earlier one."""
    web = ScalingFleet(None, autoscale=autoscale(16))
    web.needs = 1
    web.edit(autoscale=autoscale(2))
    web.run(20)
    assert (web.requests, web.stalled) == ([], "ApprovalNeeded")


def test_demand_that_falls() -> None:
    """Demand that falls needs no approval, also together with a higher minimum or under a tag of version 0.2.0."""
    web = busy()
    web.write_tags(web.tags | {tags.REPLICAS: "e3b0=16/16"})
    web.run(2)
    web.needs = 1
    web.edit(autoscale=autoscale(3))
    web.until(lambda: web.sent("delete"), 40)
    assert not any(one.report.plan.approval for one in web.passes)


def test_small_edits_add_up() -> None:
    """An edit that is too small for an approval counts for other fleets, and waits if their sum is large."""
    web = busy(10)
    web.edit(autoscale=with_target(5))
    web.one_pass()
    seen, now, groups = web.last.observed, web.region.clock.now, frozenset({"source"})
    assert is_requested(web.fleet, seen, web.plan)
    together = replace(seen, others=(Removal(groups, 10, 8),))
    assert plan(web.fleet, together, web.memory, now).approval.in_large_removal
    web.run(2)
    assert web.plan.approval is None
    assert removal_of(web.fleet, web.preview().observed, groups, now).removed == 8


class Spare(ScalingFleet):
    """A fleet with `spare: Zone`."""

    def ceiling(self) -> int:
        """How many VMs may run."""
        return 6


def test_override_gets_spare_vms() -> None:
    """An override from 2 to 4 replicas in three zones gives 6 VMs, of which 2 are spare."""
    web = Spare(replicas=2, spare="Zone")
    web.scale(4)
    web.reach(6)
    wanted = web.plan.counts[""]
    assert (wanted.written, wanted.override, wanted.spare, wanted.count) == (2, 4, 2, 6)
    assert "adds 2 VMs to 4 replicas" in web.said
