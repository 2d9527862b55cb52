"""Migrations from start to end, and back, in virtual time. The harness checks the floor after each request."""

from __future__ import annotations

from datetime import timedelta

import pytest

from controller.core.autoscale.overrides import with_override
from controller.core.model.autoscale import Override
from controller.core.model.hooks import HookPhase, HookResult
from controller.core.plan import observe_context
from providers.simulated.world.scenario import PoolFault, PoolProblem
from tests.harness.migrating_fleet import AVAILABILITY_SET, UNIFORM, MigratingFleet
from tests.harness.running_fleet import NEW, pools, quick, template

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("through_sdk", [False, True])
@pytest.mark.parametrize("source", [UNIFORM, AVAILABILITY_SET], ids=["uniform", "availability"])
def test_there_and_back(source: str, *, through_sdk: bool) -> None:
    """Three VMs serve all the time, and at most four run; the old ones are drained, kept, and serve again after the way back."""
    fleet = MigratingFleet(3, source, through_sdk=through_sdk, drain={"timeoutMinutes": 1})
    fleet.converge()
    assert (len(fleet.serving), fleet.old_on, fleet.plan.migration.state) == (3, set(), "Complete")
    actions = [kind for kind, name in fleet.old_requests if name == "legacy_1"]
    assert actions == ["stopTraffic", "deallocate", "allowTraffic"]
    fleet.edit(migration="Back")
    fleet.converge()
    assert (fleet.vms, len(fleet.old_serving), fleet.plan.migration.state) == ({}, 3, "Undone")
    assert (fleet.lowest, fleet.highest) == (3, 4)


@pytest.mark.parametrize(("old", "new"), [(6, 2), (2, 5)])
def test_sets_of_other_sizes(old: int, new: int) -> None:
    """The capacity that the old VMs had is kept at every pass, whether each new VM is worth more or less than an old one."""
    fleet = MigratingFleet(old, replicas=new)

    def is_done() -> bool:
        assert len(fleet.old_serving) * new + len(fleet.serving) * old >= old * new
        return fleet.last.converged

    fleet.until(is_done)
    assert (len(fleet.serving), fleet.old_on) == (new, set())
    fleet.edit(migration="Back")
    fleet.until(is_done)
    assert (fleet.vms, len(fleet.old_serving)) == ({}, old)


def test_budget_without_surge() -> None:
    """With maxUnavailable and no surge, old VMs go first, two of one zone at a time."""
    fleet = MigratingFleet(6, update={"maxSurge": 0, "maxUnavailable": 2})
    fleet.least = 4
    fleet.converge()
    assert (fleet.lowest, fleet.highest, len(fleet.serving)) == (4, 6, 6)
    assert [fleet.region.vm(name).zone for name in fleet.old_names("deallocate")] == list("112233")


def test_pools_grow_together() -> None:
    """Each pool gets its part of the new VMs."""
    fleet = MigratingFleet(4, **pools(a=2, b=2))
    fleet.until(lambda: len(fleet.serving) == 2)
    assert fleet.serving_by_pool() == {"a": 1, "b": 1, None: 2}
    fleet.converge()
    assert fleet.old_on == set()


def test_broken_template_costs_no_old_vm() -> None:
    """While the first new VM does not serve, no other is created and no old one is touched; the way back removes it."""
    fleet = MigratingFleet()
    fleet.region.make_unhealthy("web-000001")
    fleet.run(30)
    assert (list(fleet.vms), fleet.old_requests) == (["web-000001"], [])
    assert (
        "0 of 3 new VMs serve, 3 of 3 old VMs are on; it waits for new VMs to serve" in fleet.said
    )
    fleet.edit(migration="Back")
    fleet.converge()
    assert (fleet.vms, fleet.old_requests) == ({}, [])


def test_way_back_waits_for_old_vms() -> None:
    """A new VM stays for an old one that does not serve again, which stalls the fleet in the end; one that was off stays off."""
    fleet = MigratingFleet(4, replicas=3)
    fleet.owner.send("POST", f"{UNIFORM}/virtualMachines/3/deallocate")
    fleet.owner.settle()
    fleet.converge()
    fleet.region.make_unhealthy("legacy_0")
    fleet.edit(migration="Back")
    fleet.until(lambda: len(fleet.serving) == 1)
    assert fleet.stalled is None
    fleet.run(30)
    assert (len(fleet.serving), fleet.old_on) == (1, {"legacy_0", "legacy_1", "legacy_2"})
    assert (fleet.stalled, "legacy_0 of the old set does not serve" in fleet.said) == (
        "OldSet",
        True,
    )


def test_old_set_is_deleted() -> None:
    """If the owner deletes the old set, the fleet gets all its VMs, and keeps them when the way back is asked for."""
    fleet = MigratingFleet()
    fleet.until(lambda: len(fleet.old_on) == 2)
    fleet.owner.send("DELETE", UNIFORM)
    fleet.owner.settle()
    fleet.converge()
    fleet.edit(migration="Back")
    fleet.run(5)
    assert (len(fleet.serving), fleet.stalled) == (3, "OldSet")


def test_hooks_and_pause() -> None:
    """A drain hook gets the old VM's id and holds its deallocation; a pause undoes the drain."""
    drain = {"hooks": ["sessions"], "onFailure": "Wait", "timeoutMinutes": 2}
    script = {
        "sessions": lambda call: (
            HookResult.PENDING if call.phase is HookPhase.DRAIN else HookResult.DONE
        )
    }
    fleet = MigratingFleet(hooks=script, drain=drain)
    fleet.until(lambda: fleet.stalled == "DrainStuck")
    assert fleet.hooks.called[0].call.member_id == f"{UNIFORM}/virtualMachines/0"
    fleet.edit(migration="Paused")
    fleet.until(lambda: fleet.last.needs_person)
    assert fleet.old_requests == [("stopTraffic", "legacy_0"), ("allowTraffic", "legacy_0")]
    assert (fleet.hooks.called[-1].call.phase, len(fleet.vms)) == (HookPhase.CANCEL, 1)
    fleet.hooks.scripts["sessions"], fleet.hooks.quiet_seconds = HookResult.DONE, 90
    fleet.edit(migration=None)
    fleet.converge()
    assert fleet.old_on == set()


def test_drain_keeps_its_id() -> None:
    """If a process dies after the first call of a drain hook, the next one uses the same id, and allows the whole timeout."""
    drain = {"hooks": ["sessions"], "timeoutMinutes": 5}
    fleet, recorded = MigratingFleet(1, drain=drain), {}
    fleet.hooks.scripts["sessions"] = lambda _: recorded.update(fleet.tags) or HookResult.PENDING
    fleet.until(lambda: fleet.hooks.called)
    fleet.write_tags(recorded)
    fleet.new_process()
    fleet.skip(10)
    fleet.run(5)
    assert fleet.old_on
    fleet.converge()
    assert len({called.call.id for called in fleet.hooks.called}) == 1


def test_failed_new_vm_undoes_the_drain() -> None:
    """An old VM gets connections again when the VM that serves in its place stops serving."""
    fleet = MigratingFleet(drain={"timeoutMinutes": 10})
    fleet.until(lambda: fleet.old_requests)
    fleet.region.make_unhealthy("web-000001")
    fleet.run(15)
    assert (len(fleet.old_serving), fleet.old_names("deallocate")) == (3, [])


def test_unreadable_pool_undoes_no_drain() -> None:
    """An old VM gets its connections back although the backend pool cannot be read when the migration is paused."""
    fleet = MigratingFleet(1, drain={"timeoutMinutes": 10})
    fleet.until(lambda: fleet.old_requests)
    fleet.scenario(backend_pools=(PoolFault(PoolProblem.FORBIDDEN),))
    fleet.edit(migration="Paused")
    fleet.run(2)
    fleet.scenario(backend_pools=())
    fleet.until(lambda: fleet.old_serving, 15)


def test_older_role_can_go_back() -> None:
    """A migration that could never read the backend pool has not changed it, so its way back does not wait for that."""
    fleet = MigratingFleet(1, drain={"timeoutMinutes": 1})
    fleet.scenario(backend_pools=(PoolFault(PoolProblem.FORBIDDEN),))
    fleet.until(lambda: fleet.old_names("deallocate"), 20)
    fleet.edit(migration="Back")
    fleet.until(lambda: fleet.plan.migration.state == "Undone", 20)


def test_windows_and_pace() -> None:
    """Nothing begins in a closed window, and perHour spaces the old VMs; the way back waits for neither."""
    fleet = MigratingFleet()
    now = fleet.region.clock.now
    closed = {
        "from": f"{now - timedelta(hours=1):%Y-%m-%dT%H:%M}",
        "until": f"{now + timedelta(hours=1):%Y-%m-%dT%H:%M}",
    }
    fleet.edit(update={"perHour": 1, "windows": {"deny": [closed]}})
    fleet.run(50)
    assert (fleet.vms, fleet.waits) == ({}, {"Window"})
    fleet.run(45)
    assert (len(fleet.old_on), fleet.waits) == (2, {"PerHour"})
    fleet.edit(migration="Back")
    fleet.converge(15)
    assert len(fleet.old_serving) == 3


def test_pace_is_no_refused_creation() -> None:
    """A rollout whose step has served long enough just when the next old VM may go is not stalled until then."""
    update = {"perHour": 2, "steps": [{"members": 1, "bakeMinutes": 23}]}
    fleet = MigratingFleet(6, replicas=2, update=update)
    # Both waits end in the same minute only at this pace.
    fleet.pass_seconds = 60
    fleet.until(lambda: len(fleet.serving) == 2 and fleet.waits == {"PerHour"})
    fleet.region.clock.advance(60 - fleet.region.clock.now.second)
    fleet.edit(template=template(NEW))
    fleet.run(20)
    assert fleet.plan.rollouts[0].until == fleet.plan.blocked[0].until
    assert fleet.stalled is None


def test_lost_record_keeps_the_floor() -> None:
    """After the tags of the scale set are lost, the migration begins again from the VMs that exist."""
    fleet = MigratingFleet(4)
    fleet.until(lambda: len(fleet.old_on) == 2)
    fleet.write_tags({name: text for name, text in fleet.tags.items() if "migration" not in name})
    fleet.converge()
    assert (fleet.lowest, fleet.old_on) == (4, set())


def test_existing_fleet_keeps_its_vms() -> None:
    """A fleet that has VMs before the migration is not shrunk by it, nor below them by the way back."""
    fleet = MigratingFleet(2, migrateFrom=None)
    fleet.converge()
    before = set(fleet.vms)
    fleet.edit(migrateFrom=UNIFORM, replicas=4)
    fleet.least = 4
    fleet.converge()
    fleet.edit(migration="Back")
    fleet.converge()
    assert (len(fleet.vms), len(fleet.old_serving)) == (len(before), 2)


def test_old_set_is_left_alone_afterwards() -> None:
    """An old VM that its owner starts after the migration stays on, and the old set is no longer read."""
    fleet = MigratingFleet(1)
    fleet.converge()
    fleet.owner.send("POST", f"{UNIFORM}/start")
    fleet.run(10)
    assert (fleet.old_on, fleet.last.converged, fleet.last.observed.old_set) == (
        {"legacy_0"},
        True,
        None,
    )


def test_unhealthy_old_vms_go_first() -> None:
    """Old VMs that do not serve do not stop the migration, and the one that serves is the last to go."""
    fleet = MigratingFleet()
    fleet.region.make_unhealthy("legacy_1")
    fleet.region.make_unhealthy("legacy_2")
    fleet.converge()
    assert fleet.old_names("deallocate") == ["legacy_1", "legacy_2", "legacy_0"]


def test_rollout_during_a_migration() -> None:
    """An edit of the template in the middle reaches the new VMs, and both kinds of work share one maxUnavailable."""
    fleet = MigratingFleet(4, update=quick(maxSurge=0, maxUnavailable=1))
    fleet.least, fleet.missing = 3, 4
    fleet.until(lambda: len(fleet.serving) == 2)
    fleet.edit(NEW)
    fleet.converge()
    assert (fleet.images, fleet.old_on, fleet.lowest) == ({NEW: 4}, set(), 3)


def test_override_during_a_migration() -> None:
    """An override of the count raises the number that the migration grows the fleet to."""
    fleet = MigratingFleet(2)
    fleet.until(lambda: len(fleet.old_on) == 1)
    seen, now = fleet.preview(), fleet.region.clock.now
    context = observe_context(fleet.fleet, seen.observed, seen.memory, now)
    override = Override(3, now + timedelta(hours=5), "ana", "a sale", is_minimum=False)
    fleet.write_tags(fleet.tags | with_override(context, context.fleet.pools[0], override))
    fleet.converge()
    assert (len(fleet.serving), fleet.old_on, fleet.lowest) == (3, set(), 2)
