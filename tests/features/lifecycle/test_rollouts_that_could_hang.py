"""Rollouts that end, or stop with a reason, although people or lost records get in their way."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta

import pytest

from controller.core.model import tags
from controller.engine.observe.template_stores import MemoryTemplateStore
from controller.spec.values import Action
from providers.base import Health, InstanceRequest, Priority, SingleDelete
from providers.simulated.world.scenario import (
    BadTemplate,
    CreationFault,
    CreationOutcome,
    TemplateOutcome,
)
from tests.harness.running_fleet import (
    IMAGE,
    NEW,
    OLD,
    SIZES,
    RunningFleet,
    pools,
    quick,
    template,
    vm,
)
from tests.harness.slot_fleet import SlotFleet
from tests.harness.tangled_fleet import set_health

pytestmark = pytest.mark.slow


def create_foreign(web: RunningFleet, name: str, zone: str) -> None:
    """Create a VM with an image that no template has."""
    document = {"storageProfile": {"imageReference": {**IMAGE, "version": "0.9.0"}}}
    request = InstanceRequest(name, zone, None, SIZES[0], Priority.REGULAR, {}, document)
    web.region.create(web.fleet.ref, request)
    web.skip(5)


def test_rollout_ends_with_its_adopted_vm() -> None:
    """A rollout that an adopted VM has started ends when that VM is gone, and only an older one is left."""
    web = RunningFleet(replicas=1)
    web.edit(NEW, update=quick(), adoptionPolicy="Replace")
    web.services = replace(web.services, templates=MemoryTemplateStore())
    web.new_process()
    web.run(2)
    web.command("pause")
    create_foreign(web, "anna", "1")
    web.edit(adopt=["anna"])
    web.run(3)
    assert web.rollout.state == "Paused"
    web.by_hand("anna", SingleDelete())
    web.command("resume")
    web.run(10)
    assert (web.rollout.state, web.images) == ("Idle", {OLD: 1})


def test_slots_keep_record_of_removed_pool() -> None:
    """If a pool with slots is removed by mistake and comes back with an edit, that edit is rolled out."""
    web = RunningFleet(identity={"keep": ["address"]}, update=quick(0), **pools(a=0, b=1))
    web.missing = 1
    web.edit(**pools(a=1))
    web.run(3)
    assert web.stalled == "IdentityMismatch"
    web.edit(**pools(NEW, a=0, b=1))
    web.run(30)
    assert web.images == {NEW: 1}


def test_stopped_vm_is_no_second_try() -> None:
    """A failed VM that cannot be replaced pauses the rollout, also if a person has stopped another new one."""
    web = RunningFleet(replicas=2, update=quick(steps=[], maxSurge=2, onFailure="Pause"))
    web.region.add(BadTemplate(image=NEW))
    web.edit(NEW)
    web.until(lambda: len(web.sent("install")) == 2)
    web.ask(vm(3), action=Action.STOP)
    web.run(2)
    until = (web.region.clock.now + timedelta(hours=2)).isoformat()
    web.edit(suspend=[{"process": "delete", "owner": "ops", "reason": "audit", "until": until}])
    web.run(40)
    assert web.rollout.state == "Paused", web.transcript()


def test_unapproved_victim_gets_its_extensions() -> None:
    """A new VM whose deletion waits for an approval is set up meanwhile."""
    web = RunningFleet(replicas=1)
    web.edit(replicas=2)
    web.until(lambda: web.sent("create"))
    create_foreign(web, "anna", "3")
    web.edit(adopt=["anna"])
    web.run(10)
    assert (web.stalled, web.kinds(vm(2))) == ("ApprovalNeeded", ["create", "install"])


@pytest.mark.parametrize(
    ("unhealthy", "budget"), [((4, 5, 6), {}), ((6,), {"maxSurge": 0, "maxUnavailable": 1})]
)
def test_earlier_half_change_takes_no_place(
    unhealthy: tuple[int, ...], budget: dict[str, int]
) -> None:
    """In a meltdown or not, a VM with a part of an earlier edit does not keep the unhealthy ones from the new template."""
    web = RunningFleet(replicas=6, update=quick(**budget))
    first = web.vms[vm(1)]
    halved = {tags.TEMPLATE: f"{first.tags[tags.TEMPLATE]}>v1:0123456789abcdef"}
    web.region.world.store(replace(first, tags={**first.tags, **halved}))
    web.missing = 3
    for serial in unhealthy:
        web.region.make_unhealthy(vm(serial))
    web.run(12)
    web.edit(NEW)
    web.run(10)
    assert web.images[NEW]


def test_renamed_pool_keeps_vms_from_neighbour() -> None:
    """The VMs of a pool that is renamed and edited get its rollout, although an empty Spot pool has their template."""
    spot = {"name": "burst", "sizes": ["Standard_D4s_v5"], "spot": {}, "template": template()}
    before, after = pools(steady=1), pools(NEW, front=1)
    web = RunningFleet(
        update=quick(), **before | {"pools": [*before["pools"], spot | {"replicas": 0}]}
    )
    web.missing = 1
    web.edit(pools=[*after["pools"], spot | {"replicas": 1}])
    web.run(1)
    assert (web.vms[vm(1)].tags[tags.POOL], web.rollout.state) == ("front", "Rolling")


def test_second_try_succeeds_excluded_vm() -> None:
    """The second try is made although its VM replaces one in an excluded zone, and the only even place is that of the first."""
    web = RunningFleet(replicas=2, update=quick(), placement={"zones": ["1", "2", "3"]})
    web.missing = 1
    down, excluded = (web.vms[vm(serial)].zone for serial in (1, 2))
    web.region.make_unhealthy(vm(1))
    web.run(12)
    web.region.add(BadTemplate(image=NEW))
    web.edit(placement={"zones": ["1", "2", "3"], "exclude": [excluded]}, rebalance={})
    web.until(lambda: web.sent("create"))
    web.edit(NEW)
    web.until(lambda: web.rollout.state == "RolledBack")
    assert down in {request.zone for request in web.sent("create")}


def test_corrected_template_ends_a_meltdown() -> None:
    """Creations that hang in a meltdown, before and after the template is corrected, do not stop the rollout."""
    web = RunningFleet(replicas=1, update=quick())
    web.missing = 4
    fails = TemplateOutcome.PROVISIONING_FAILS
    web.scenario(bad_templates=(BadTemplate(OLD, outcome=fails, since=web.region.clock.elapsed),))
    web.edit(replicas=4)
    web.run(25)
    web.scenario(creations=(CreationFault(CreationOutcome.STUCK, 2, at=web.region.clock.elapsed),))
    web.edit(replicas=5)
    web.run(5)
    assert "of 5 VMs are unhealthy, so no VM" in web.said
    web.edit(NEW)
    web.converge()
    assert web.images == {NEW: 5}


@pytest.mark.parametrize("is_suspended", [False, True])
def test_meltdown_frees_the_surge(*, is_suspended: bool) -> None:
    """Restarts that a meltdown or a person has stopped leave the additional VM to the rollout that cures another pool."""
    web = RunningFleet(**pools(a=2, b=0), update=quick(steps=[], maxSurge=1, maxUnavailable=0))
    web.missing = 4
    web.scenario(bad_templates=(BadTemplate(NEW, outcome=TemplateOutcome.PROVISIONING_FAILS),))
    web.ceiling = lambda: 8  # The first additional VM stays in place of those in doubt.
    first = pools(a=2)["pools"]
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": [vm(1)]}])
    web.until(lambda: web.sent("create"))
    web.edit(pools=first + pools(NEW, b=4)["pools"])
    web.until(lambda: "VMs are unhealthy" in web.said)
    suspension = {"process": "maintenance", "owner": "ops", "reason": "x", "until": "2099-01-01"}
    web.edit(pools=first + pools("3.0.0", b=4)["pools"], suspend=[suspension] * is_suspended)
    web.until(lambda: NEW not in web.images, 120)
    web.edit(suspend=None)
    web.converge()
    assert (web.images, web.names("restart")) == ({OLD: 2, "3.0.0": 4}, [vm(1)])


def test_trial_beside_surge_of_other_pool() -> None:
    """The additional VM of a halted restart does not keep another pool from trying a corrected template in a suspect zone."""
    web = RunningFleet(**pools(a=2, b=4), update=quick(steps=[], maxSurge=1, maxUnavailable=0))
    web.missing = 6
    broken = [name for name, found in web.vms.items() if found.tags[tags.POOL] == "b"]
    restarted = min(web.vms.keys() - broken)
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": [restarted]}])
    web.until(lambda: web.sent("create"))
    for name in broken:
        set_health(web, name, Health.UNHEALTHY)
    web.run(20)
    web.edit(pools=pools(a=2)["pools"] + pools(NEW, b=4)["pools"])
    web.converge(90)
    assert web.images == {OLD: 2, NEW: 4}


def test_corrected_template_frees_a_slot() -> None:
    """A creation that failed unseen is kept in a meltdown, until the rollout of a corrected template runs and needs its slot."""
    web = SlotFleet(replicas=1, update=quick(steps=[{"members": 1}]))
    web.missing = 5
    fails = TemplateOutcome.PROVISIONING_FAILS
    web.scenario(bad_templates=(BadTemplate(OLD, outcome=fails, since=web.region.clock.elapsed),))
    web.edit(replicas=4)
    web.run(25)
    refused = CreationFault(CreationOutcome.ALLOCATION_FAILED, at=web.region.clock.elapsed)
    web.scenario(creations=(refused,))
    web.edit(replicas=5)
    web.until(lambda: vm(5) in web.vms)
    web.skip(1500)
    web.run(30)
    assert (web.stalled, web.sent("delete")) == ("Meltdown", [])
    until = "2030-01-01T00:00:00Z"
    web.edit(NEW, suspend=[{"process": "drift", "owner": "ops", "reason": "x", "until": until}])
    web.run(10)
    assert not web.sent("delete")
    web.edit(suspend=None)
    web.converge(240)
    assert web.images == {NEW: 5}
