"""The old VMs of a migration count for the approval of an edit."""

from __future__ import annotations

from datetime import timedelta

import pytest

from controller.core.autoscale.overrides import needed_consent
from controller.core.model.autoscale import Override
from controller.core.plan import observe_context
from tests.harness.migrating_fleet import MigratingFleet
from tests.harness.scaling_fleet import ScalingFleet

pytestmark = pytest.mark.slow


def test_edit_during_a_migration() -> None:
    """After an edit from 16 replicas to 2, no further old VM is switched off until that is approved."""
    web = MigratingFleet(16)
    web.until(lambda: web.old_names("deallocate"))
    assert not any(one.report.plan.approval for one in web.passes)
    on = web.old_on
    web.edit(replicas=2)
    web.run(10)
    assert (web.old_on, web.sent("delete"), web.stalled) == (on, [], "ApprovalNeeded")
    web.least = 2
    web.approve()
    web.converge()
    assert (web.old_on, len(web.serving)) == (set(), 2)


def test_migration_to_far_fewer_vms() -> None:
    """A migration from 16 VMs to 2 begins after one approval, and needs no second one."""
    web = MigratingFleet(16, replicas=2)
    web.run(10)
    assert (web.old_requests, web.stalled) == ([], "ApprovalNeeded")
    web.approve()
    web.converge()
    assert (web.old_on, len(web.serving)) == (set(), 2)


@pytest.mark.parametrize(("replicas", "override"), [(2, 15), (16, 2)])
def test_override_counts_old_vms(replicas: int, override: int) -> None:
    """An override needs consent if it, or its end, leaves far fewer VMs than the old scale set has."""
    web = MigratingFleet(16, replicas=replicas)
    seen, now = web.one_pass(), web.region.clock.now
    context = observe_context(web.fleet, seen.observed, seen.memory, now)
    wanted = Override(override, now + timedelta(hours=1))
    consent = needed_consent(context, context.fleet.pools[0], wanted)
    assert (consent or "").startswith("14 of 16 VMs would be deleted")


@pytest.mark.parametrize("before", ["Paused", "Back"])
def test_override_hides_no_old_vms(before: str) -> None:
    """A migration whose 16 replicas were edited to 2 waits for one approval, also if it continues under an override of 15."""
    web = MigratingFleet(16, migration="Paused")
    web.run(2)
    web.edit(migration=before, replicas=2)
    web.run(5)
    ScalingFleet.scale(web, 15, minutes=600)
    web.run(5)
    web.edit(migration="Forward")
    web.run(15)
    assert (web.old_requests, web.stalled) == ([], "ApprovalNeeded")
    assert web.plan.approval.why.startswith("14 of 16 VMs would be deleted")
    web.least = 15
    web.approve()
    web.converge()
    assert (web.old_on, len(web.serving)) == (set(), 15)


def test_low_override_while_paused() -> None:
    """An override of 2 needs consent while a migration of 16 VMs is paused, because nothing asks when that continues."""
    web = MigratingFleet(16, migration="Paused")
    seen, now = web.one_pass(), web.region.clock.now
    context = observe_context(web.fleet, seen.observed, seen.memory, now)
    consent = needed_consent(context, context.fleet.pools[0], Override(2, now + timedelta(hours=1)))
    assert (consent or "").startswith("14 of 16 VMs would be deleted")


def test_way_back() -> None:
    """The way back deletes none of 12 new VMs before its approval, although it would delete few at a time."""
    web = MigratingFleet(12, update={"maxSurge": 4})
    web.converge()
    web.edit(migration="Back")
    web.run(8)
    assert (web.sent("delete"), web.stalled) == ([], "ApprovalNeeded")
    web.approve()
    web.converge()
    assert (web.vms, len(web.old_serving)) == ({}, 12)
