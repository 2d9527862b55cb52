"""For an approval, a VM and its substitute or successor count once."""

from __future__ import annotations

import pytest

from controller.core.model.tags import SUBSTITUTE_FOR
from controller.core.protection.large_removal import removal_of
from providers.operations import PowerOperation
from tests.features.lifecycle.test_zone_loss import GROW, Web
from tests.harness.running_fleet import NEW, RunningFleet, quick

pytestmark = pytest.mark.slow

NO_DELETIONS = [{"process": "delete", "owner": "ops", "reason": "audit", "until": "2099-01-01"}]


def _fleet(replicas: int) -> Web:
    web = Web(replicas=replicas)
    web.ceiling, web.floor = lambda: 99, lambda _: 0
    return web


def _with_five_substitutes() -> Web:
    """A fleet of 15 VMs that has lost a zone for ten minutes, and in which deletions are suspended."""
    web = _fleet(15)
    web.edit(suspend=NO_DELETIONS)
    web.lose_zone(10, "unhealthy")
    web.grow()
    return web


@pytest.mark.parametrize(("replicas", "left"), [(5, 5), (4, 20)])
def test_substitutes_are_no_part_of_edit(replicas: int, left: int) -> None:
    """Beside five substitutes, an edit that takes 10 of 15 VMs passes, and one that takes 11 waits."""
    web = _with_five_substitutes()
    web.run(25)
    web.edit(replicas=replicas, suspend=None)
    web.run(15)
    assert len(web.vms) == left


def test_substitutes_do_not_enlarge_the_total() -> None:
    """An edit from 36 VMs to 24 waits for an approval also beside twelve substitutes."""
    web = _fleet(36)
    web.lose_zone(15, "unhealthy")
    web.grow()
    web.edit(replicas=24)
    web.run(30)
    assert (len(web.vms) >= 36, web.stalled) == (True, "ApprovalNeeded")


def test_successors_do_not_enlarge_the_total() -> None:
    """An edit from 36 VMs to 24 waits for an approval also beside twelve successors of a rollout."""
    web = RunningFleet(replicas=36, update=quick(maxSurge=12, steps=[]))
    web.ceiling = lambda: 99
    web.edit(NEW)
    web.until(lambda: len(web.vms) == 48)
    web.edit(replicas=24)
    web.run(30)
    assert (len(web.vms) >= 36, web.stalled) == (True, "ApprovalNeeded")


def test_substitutes_hide_no_earlier_edit() -> None:
    """Edits from 30 VMs to 21 and to 14 are added up, also if a zone fails between them."""
    web = _fleet(30)
    web.edit(replicas=21)
    web.converge()
    web.lose_zone(15, "unhealthy")
    web.until(lambda: len(web.vms) == 28, 10)
    web.run(3)
    web.edit(replicas=14)
    web.run(40)
    assert (len(web.vms) >= 21, web.stalled) == (True, "ApprovalNeeded")


def test_substitutes_enlarge_no_later_edit() -> None:
    """Edits from 15 VMs to 11 and to 8 are small together, also if substitutes went with the first."""
    web = _with_five_substitutes()
    web.run(25)
    web.edit(replicas=11, suspend=None)
    web.run(5)
    web.edit(replicas=8)
    web.run(10)
    assert (len(web.vms), any(one.report.plan.approval for one in web.passes)) == (8, False)


def test_kept_substitutes_count_beside_lost_vm() -> None:
    """After a raised count has kept the substitutes, an edit from 20 VMs to 6 waits, also if one VM never came back."""
    web = _with_five_substitutes()
    web.hold(min(web.in_zone))
    web.by_hand(min(web.in_zone), PowerOperation.DEALLOCATE)
    web.run(25)
    web.edit(replicas=20, suspend=None)
    web.run(60)
    web.edit(replicas=6)
    web.run(15)
    assert (len(web.serving), web.stalled) == (20, "ApprovalNeeded")


def _shrunk_then_excluded(replicas: int) -> Web:
    """A fleet that was lowered to 20 VMs during an outage, and whose spec has just excluded the failed zone."""
    web = _fleet(replicas)
    web.lose_zone(how="unhealthy")
    web.grow()
    web.edit(replicas=20)
    web.run(5)
    web.edit(placement={"zones": ["1", "2", "3"], "exclude": ["2"]})
    return web


def test_edit_and_excluded_zone_add_up() -> None:
    """An edit that deletes 10 of 30 VMs during an outage, and the exclusion of the failed zone with 10 more, are added up."""
    web = _shrunk_then_excluded(30)
    web.run(15)
    assert (len(web.original - web.vms.keys()), web.stalled) == (10, "ApprovalNeeded")


def test_undone_exclusion_deletes_nothing() -> None:
    """Edits from 24 VMs to 20 and to 17 need no approval, although the exclusion of a failed zone has waited for one in between."""
    web = _shrunk_then_excluded(24)
    web.run(2)
    assert web.stalled == "ApprovalNeeded"
    web.edit(placement={"zones": ["1", "2", "3"]})
    web.run(2)
    web.edit(replicas=17)
    web.run(10)
    assert web.plan.approval is None


def test_repair_of_lost_vm_frees_no_place() -> None:
    """The deletion of a VM that never came back gives the held substitute of another one no place, so no healthy VM goes for it."""
    web = Web(replicas=9, repair={**GROW, "actions": ["Replace"]})
    broken = min(web.in_zone)
    web.region.make_unhealthy(broken)
    web.lose_zone(10)
    web.grow()
    web.hold(
        max(name for name, vm in web.vms.items() if vm.tags.get(SUBSTITUTE_FOR, broken) != broken)
    )
    web.run(40)
    assert set(web.names("delete")) & web.original == {broken}


@pytest.mark.parametrize("held", [0, 2, 6])
def test_other_fleets_count_an_excluded_zone(held: int) -> None:
    """The six lost VMs of an excluded zone add to the deletions of other fleets, unless they are held."""
    web = _fleet(18)
    web.lose_zone(how="unhealthy")
    web.grow()
    web.hold(*sorted(web.in_zone)[:held])
    web.edit(placement={"zones": ["1", "2", "3"], "exclude": ["2"]})
    found = removal_of(web.fleet, web.preview().observed, frozenset(), web.region.clock.now)
    assert (found.removed, found.before) == (6 - held, 24)


def test_other_fleets_ignore_zone_in_meltdown() -> None:
    """The lost VMs of an excluded zone stay while their substitutes are unhealthy too, and are no deletion for other fleets."""
    web = _fleet(18)
    web.lose_zone(how="unhealthy")
    web.grow()
    for name in web.vms.keys() - web.original:
        web.region.make_unhealthy(name)
    web.run(1)
    web.edit(placement={"zones": ["1", "2", "3"], "exclude": ["2"]})
    web.run(10)
    found = removal_of(web.fleet, web.preview().observed, frozenset(), web.region.clock.now)
    assert (len(web.vms), found.removed) == (24, 0)
