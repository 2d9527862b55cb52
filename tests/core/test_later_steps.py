"""The forecast of later passes: everything that a change of a spec leads to."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta

import pytest

from controller.core.later_steps import _plans, with_later_steps
from controller.core.model.observed import Memory, Observed
from controller.core.model.steps import Create, Delete, DeleteSet, Plan, Sweep
from controller.core.plan import plan
from controller.core.rollout.progress import Pause
from controller.formats.views.plan_rows import totals_of
from controller.spec.values import Fleet, Process, Share, Suspension, UpdateStep
from tests.core.cleanup.ending_fleets import DELETED, observed_fleet
from tests.core.cleanup.orphan_observations import an_orphan, cleaning_fleet, observed_with
from tests.core.disruption.test_repair import ONE_FAILING, fleet_of
from tests.core.rollout.test_rollout import SIX, edited_pool, progress, rolling, with_tags
from tests.harness.builders import NOW, a_catalog, a_fleet, a_lock, a_member, members_in, observed


def forecast(fleet: Fleet, seen: Observed) -> Plan:
    """Return the plan for this pass with the steps of later passes."""
    return with_later_steps(fleet, seen, Memory(), plan(fleet, seen, Memory(), NOW))


def later(made: Plan) -> list[str]:
    """Return the names of what later passes create and delete, such as ``-web-000001``."""
    found: list[str] = []
    for step in made.later:
        match step:
            case Create():
                found.append(f"+{step.instance}")
            case Delete():
                found += [f"-{victim.instance}" for victim in step.victims]
            case DeleteSet():
                found.append("-scale set")
            case Sweep():
                found.append(f"-{step.name}")
            case _:
                found.append("?")
    return found


def test_deleted_fleet_ends_after_its_hold_time() -> None:
    """A spec that deletes its fleet first only marks the scale set; all VMs and the set are deleted later."""
    made = forecast(DELETED, observed_fleet())
    assert made.victims == ()
    assert later(made) == ["-web-000001", "-web-000002", "-web-000003", "-scale set"]
    assert (made.unchanged, totals_of([made]).unchanged) == (3, 0)


def test_marked_orphans_are_deleted_later() -> None:
    """An orphaned NIC is only marked in this pass, and deleted after 30 minutes."""
    made = forecast(cleaning_fleet(), observed_with(an_orphan("web-000001-nic")))
    assert later(made) == ["-web-000001-nic"]


def test_held_vm_is_deleted_later() -> None:
    """If all VMs but the wanted ones are held until tomorrow, the deletion of the others is a later step."""
    until = (NOW + timedelta(days=1)).strftime("%Y-%m-%dT%H:%M:%SZ")
    held = {"evenkeel-hold": f"owner=ana;until={until}"}
    members = [a_member(serial, "1", tags=held) for serial in (1, 2)]
    made = forecast(a_fleet(1), observed(members))
    assert (made.victims, len(later(made))) == ((), 1)


def test_matching_fleet_has_no_later_steps() -> None:
    """A fleet that matches its spec has no later steps, nor has one whose plan is finished in one pass."""
    seen = observed(members_in({"1": 2, "2": 2, "3": 2}))
    assert forecast(a_fleet(6), seen).later == ()
    assert forecast(a_fleet(5), seen).later == ()
    assert forecast(a_fleet(7), seen).later == ()


def test_forecast_keeps_within_the_quota() -> None:
    """If the quota has room for two of four VMs, the other two are blocked, and no later pass creates them."""
    seen = observed([], catalog=a_catalog({"standardDSv5Family": (4, 0)}))
    made = forecast(a_fleet(4), seen)
    assert (len(made.creates), later(made)) == (2, [])


def test_suspended_deletions_are_not_forecast() -> None:
    """A deletion that a suspended fleet does not make has no known time, so it is no later step."""
    seen = observed(members_in({"1": 2, "2": 2, "3": 2}))
    assert forecast(replace(a_fleet(3), suspended=True), seen).later == ()


def suspended(fleet: Fleet, process: Process) -> Fleet:
    """Return the fleet with a process that is suspended for a day."""
    return replace(
        fleet, suspensions=(Suspension(process, "ana", "audit", NOW + timedelta(days=1)),)
    )


EDITED = with_tags(observed(SIX), progress())
LONG_STEP = (UpdateStep(Share(1), 1440),)
CHANGES = {
    "long step": (rolling(steps=LONG_STEP), EDITED, 6, 6),
    "deletions first": (
        rolling(steps=LONG_STEP, max_surge=Share(0), max_unavailable=Share(2)),
        EDITED,
        6,
        6,
    ),
    "suspended rollout": (suspended(rolling(), Process.DRIFT), EDITED, 6, 6),
    "paused": (rolling(), with_tags(EDITED, progress(pause=Pause.ASKED)), 6, 6),
    "paused with a lock": (
        rolling(),
        with_tags(observed(SIX, locks=[a_lock("web-000001")]), progress(pause=Pause.ASKED)),
        5,
        5,
    ),
    "no quota": (
        rolling(max_unavailable=Share(0)),
        replace(EDITED, catalog=a_catalog({"cores": (12, 12)})),
        6,
        6,
    ),
    "suspended creations": (suspended(a_fleet(8), Process.CREATE), observed(SIX), 2, 0),
    "repair": (fleet_of(9), observed(ONE_FAILING), 1, 1),
    "suspended repair": (suspended(fleet_of(9), Process.REPAIR), observed(ONE_FAILING), 1, 1),
}


@pytest.mark.parametrize("name", CHANGES)
def test_summary_counts_changes_that_wait(name: str) -> None:
    """The summary counts each VM that is created or deleted, however long that takes."""
    fleet, seen, created, deleted = CHANGES[name]
    totals = totals_of([forecast(fleet, seen)])
    assert (totals.create, totals.delete) == (created, deleted)


@pytest.mark.slow
def test_long_rollout_is_counted_completely() -> None:
    """A rollout of hundreds of passes names each old and each new VM exactly once."""
    seen = with_tags(observed(members_in({"1": 30, "2": 30, "3": 30})), progress())
    made = forecast(rolling(edited_pool(90), max_surge=Share(1)), seen)
    expected = (f"{'-' if serial <= 90 else '+'}web-{serial:06d}" for serial in range(1, 181))
    assert sorted(later(made)) == sorted(expected)


def test_empty_scale_set_is_a_change() -> None:
    """The summary of a new fleet without VMs names its scale set."""
    totals = totals_of([forecast(a_fleet(0), replace(observed([]), exists=False, scale_set=None))])
    assert not totals.nothing
    assert totals.line.endswith("1 empty scale set to create.")


def test_many_holds_need_few_forecast_passes() -> None:
    """The forecast of a rollout does not make a pass for the end of each hold."""
    ends = {serial: NOW + timedelta(hours=serial) for serial in range(1, 121)}
    members = [
        a_member(serial, str(serial % 3 + 1), tags={"evenkeel-hold": f"until={end.isoformat()}"})
        for serial, end in ends.items()
    ]
    fleet, seen = rolling(edited_pool(120)), with_tags(observed(members), progress())
    plans = list(_plans(fleet, seen, Memory(), plan(fleet, seen, Memory(), NOW)))
    assert len(plans) < 40
    assert (totals_of(plans).create, totals_of(plans).delete) == (120, 120)
