"""The successor is checked before a VM that works is removed, and claims on quota, addresses and capacity have one order."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import pytest

from controller.core import guard
from controller.core.model import tags
from controller.core.model.reasons import Reason
from controller.core.model.steps import Delete, Victim
from controller.engine.reconciler import reconcile_once
from controller.formats.views.disruption_rows import substitute_sentences
from controller.formats.views.observed_fleet import ObservedFleet
from providers.base import LockLevel, SubnetFacts
from providers.simulated.provider import SimulatedProvider
from providers.simulated.world.scenario import CapacityLimit, NotOffered
from tests.harness.running_fleet import (
    NETWORK,
    NEW,
    SIZES,
    RunningFleet,
    pools,
    quick,
    template,
    vm,
)
from tests.harness.scaling_fleet import ScalingFleet, autoscale, fleet_of

if TYPE_CHECKING:
    from providers.base import Catalog

pytestmark = pytest.mark.slow

OTHER, LARGE = "Standard_D2as_v5", "Standard_D4s_v5"
FAMILY, OTHER_FAMILY = "standardDSv5Family", "standardDASv5Family"
DRAIN = {"timeoutMinutes": 1}
DISKS = template(dataDisks=[{"lun": 0, "sizeGiB": 64, "storageAccountType": "Premium_LRS"}])
SLOTS = {"identity": {}, "template": DISKS}
RESTART = [{"id": "kernel", "do": "Restart", "members": "all"}]


class _FullSubnet(SimulatedProvider):
    """The subnet ``full`` has no free address."""

    async def catalog(self, *arguments: Any) -> Catalog:
        found = await super().catalog(*arguments)
        if found.network is None:
            return found
        full = SubnetFacts(nat_gateway=True, free_addresses=0)
        subnets = {
            name: full if name.endswith("/full") else facts
            for name, facts in found.network.subnets.items()
        }
        return replace(found, network=replace(found.network, subnets=subnets))


class _WithKeptVms(RunningFleet):
    """A fleet that may have a VM in quarantine besides its surge."""

    def ceiling(self) -> int:
        return super().ceiling() + 1


def _in_subnet(name: str, image: str = "1.0.0") -> dict[str, Any]:
    subnet = f"{NETWORK}/virtualNetworks/shop/subnets/{name}"
    return template(image, network={**template()["network"], "subnet": subnet})


def _with_pool(spec: dict[str, Any], index: int, **fields: Any) -> dict[str, Any]:
    spec["pools"][index] |= fields
    return spec


@pytest.mark.parametrize(
    ("spec", "scenario", "reason"),
    [
        ({}, {"quotas": {OTHER_FAMILY: 0}}, "Quota"),
        ({"drain": DRAIN}, {"quotas": {OTHER_FAMILY: 0}}, "Quota"),
        ({"update": quick(maxUnavailable=1, maxSurge=0)}, {"quotas": {OTHER_FAMILY: 0}}, "Quota"),
        ({"update": quick()}, {"quotas": {FAMILY: 6, OTHER_FAMILY: 0}}, "Quota"),
        ({}, {"not_offered": (NotOffered(OTHER),)}, "NotOffered"),
    ],
)
def test_size_that_cannot_be_had(
    spec: dict[str, Any], scenario: dict[str, Any], reason: str
) -> None:
    """No VM is drained or deleted for a size that is known to be unavailable, and the fleet is stalled for that reason."""
    web = RunningFleet(**{"update": quick(maxUnavailable=1), **spec})
    web.scenario(**scenario)
    web.edit(sizes=[OTHER])
    web.run(20)
    assert (web.sent("drain", "delete"), reason in web.waits) == ([], True)
    assert web.stalled in {reason, "RolloutStuck"}
    web.scenario(quotas={}, not_offered=())
    web.converge()


def test_spot_size_beyond_the_quota() -> None:
    """A Spot VM is kept if the quota that it frees is too small for its successor."""
    web = RunningFleet(spot={}, update=quick(maxUnavailable=1))
    web.scenario(quotas={"lowPriorityCores": 6})
    web.edit(sizes=[LARGE])
    web.run(20)
    assert web.sent("delete") == []


def test_removals_share_the_room() -> None:
    """If the quota has room for one successor, one VM is deleted first although three may be missing."""
    update = {"maxUnavailable": 3, "maxSurge": 0, "steps": [{"members": 3, "bakeMinutes": 1}]}
    web = RunningFleet(replicas=6, update=update)
    web.scenario(quotas={OTHER_FAMILY: 2})
    web.edit(sizes=[OTHER])
    web.run(30)
    assert (len(web.sent("delete")), len(web.serving)) == (1, 6)


def test_other_pool_goes_on() -> None:
    """A pool whose new size has no quota keeps its VMs while another one is rolled out."""
    web = RunningFleet(update=quick(maxUnavailable="50%"), **pools(front=2, back=2))
    web.scenario(quotas={OTHER_FAMILY: 0})
    web.edit(**_with_pool(pools(NEW, front=2, back=2), 0, sizes=[OTHER]))
    web.run(40)
    assert sorted(web.names("delete")) == [vm(3), vm(4)]


def test_surplus_outlasts_its_unready_successor() -> None:
    """A marked VM stays for the missing VM of another pool if its own pool is emptied before its successor serves."""
    web = RunningFleet(update=quick(), **_with_pool(pools(front=1, back=1), 1, sizes=[OTHER]))
    web.scenario(quotas={OTHER_FAMILY: 2})

    def edit(**replicas: int) -> None:
        web.edit(**_with_pool(pools(NEW, **replicas), 1, sizes=[OTHER], template=template()))

    edit(front=1, back=1)
    web.until(lambda: web.sent("create"))
    edit(front=0, back=2)
    web.one_pass()
    web.run(15)
    assert len(web.serving) == 2


def test_guard_counts_no_deleted_substitute() -> None:
    """The guard does not excuse the missing VM of another pool for a substitute that the same plan deletes."""
    spec = _with_pool(pools(front=1, back=1), 1, sizes=[OTHER])
    web = RunningFleet(update=quick(maxUnavailable=0), **spec)
    web.scenario(quotas={OTHER_FAMILY: 2})
    web.ask(vm(1))
    web.until(lambda: web.sent("create"))
    web.edit(**_with_pool(pools(front=0, back=2), 1, sizes=[OTHER]))
    report = web.preview()
    both = Delete(Reason.ASKED, (Victim(vm(1), ""), Victim(vm(3), "")), inferred=False)
    seen, made = report.observed, replace(report.plan, steps=(both,))
    found = guard.check(web.fleet, seen, made, seen.observed_at)
    assert "only 1 running VMs would be left after replacements; 2 are desired" in found


def test_edit_to_a_full_subnet() -> None:
    """A VM is kept if its successor needs an address in another subnet, which is full."""
    web = RunningFleet(connect=_FullSubnet, update=quick(maxUnavailable=1))
    web.edit(template=_in_subnet("full"))
    web.run(20)
    assert (web.sent("delete", "create"), web.stalled) == ([], "SubnetFull")


def test_rollout_within_a_full_subnet() -> None:
    """The address that a VM frees counts for its successor."""
    web = RunningFleet(connect=_FullSubnet, update=quick(maxUnavailable=1))
    web.provider, checked = SimulatedProvider(web.region), web.provider
    web.edit(template=_in_subnet("full"))
    web.converge()
    web.provider = checked
    web.edit(template=_in_subnet("full", NEW))
    web.until(lambda: web.sent("delete"), minutes=10)


@pytest.mark.parametrize("surge", [0, 1])
def test_refused_size(surge: int) -> None:
    """Once Azure has refused the new size, no further VM is deleted for it."""
    web = RunningFleet(replicas=6, update=quick(maxUnavailable=1, maxSurge=surge))
    web.scenario(capacity=(CapacityLimit(0, size=OTHER),))
    web.edit(sizes=[OTHER])
    web.run(90)
    assert len({vm(serial) for serial in range(1, 7)} & web.serving) >= 5


def test_surge_shrinks_to_what_has_worked() -> None:
    """If Azure has hosts for one more VM, a surge of four is not requested again for each VM."""
    update = {"maxSurge": 4, "steps": [{"members": 8, "bakeMinutes": 1}]}
    web = RunningFleet(replicas=8, update=update)
    web.scenario(capacity=(CapacityLimit(9, size=SIZES[0]),))
    web.edit(NEW)
    web.converge(180)
    assert len(web.sent("create")) <= 8 + 6, web.transcript()


@pytest.mark.parametrize(("update", "restarts"), [({}, 3), ({"maxUnavailable": 0}, 0)])
def test_no_helper_under_a_group_lock(update: dict[str, Any], restarts: int) -> None:
    """Under a delete lock on the group VMs restart without a helper, or wait if none may be missing."""
    web = RunningFleet(update=update)
    web.missing = min(1, restarts)
    web.region.add_lock(LockLevel.CAN_NOT_DELETE, web.fleet.ref.resource_group_id)
    web.edit(operations=RESTART)
    web.run(40)
    assert (web.sent("create"), len(web.sent("restart"))) == ([], restarts)
    assert web.stalled == (None if restarts else "Locked")


def test_missing_vms_before_replacements() -> None:
    """The last of a quota goes to the missing VM of a later pool, not to the substitute of an earlier one."""
    web = RunningFleet(update=quick(maxUnavailable=0), **pools(front=2, back=2))
    web.scenario(quotas={FAMILY: 8})
    web.ask(vm(1))
    web.run(3)
    web.edit(**pools(front=2, back=3))
    web.scenario(quotas={FAMILY: 10})
    assert [step.pool for step in web.one_pass().plan.creates] == ["back"]


def _warm_beside(back: int, size: str = SIZES[0]) -> dict[str, Any]:
    spec = _with_pool(pools(front=2, back=back), 1, sizes=[size])
    del spec["pools"][0]["replicas"]
    return _with_pool(spec, 0, autoscale=autoscale(2, 8, warm={"members": 3}))


@pytest.mark.parametrize(("size", "deleted"), [(SIZES[0], 2), (OTHER, 0)])
def test_warm_vms_give_way(size: str, deleted: int) -> None:
    """As many warm VMs are deleted as the missing VMs of another pool need, and none if that would not help."""
    web = ScalingFleet(2, **_warm_beside(1, size))
    web.scenario(quotas={FAMILY: 12 if deleted else 10, OTHER_FAMILY: 2})
    web.edit(**_warm_beside(3, size))
    web.run(20)
    assert (len(web.sent("delete")), len(web.serving)) == (deleted, 3 + deleted)


def test_vms_that_keep_their_disks() -> None:
    """Deallocated VMs that keep their disks do not give way, and do not stop a replacement that frees its own quota."""
    web = ScalingFleet(4, autoscale=autoscale(), scaleIn={"how": "Deallocate"})
    web.scale(3)
    web.converge()
    web.scenario(quotas={FAMILY: 8})
    web.missing, asked = 1, min(web.serving)
    web.ask(asked)
    web.converge(30)
    assert web.names("delete") == [asked]


@pytest.mark.parametrize(
    "scenario", [{"quotas": {FAMILY: 8}}, {"capacity": (CapacityLimit(4, size=SIZES[0]),)}]
)
def test_kept_failure_gives_way(scenario: dict[str, Any]) -> None:
    """A VM of keepFailed is deleted early if a missing VM needs its quota or its host."""
    repair = {"actions": ["Replace"], "graceMinutes": 1, "keepFailed": {"hours": 5}}
    web = _WithKeptVms(repair=repair, drain=DRAIN)
    web.region.make_unhealthy(vm(1))
    web.until(lambda: web.last.observed.quarantined and web.last.converged)
    web.scenario(**scenario)
    web.edit(replicas=4)
    web.converge(60)
    assert (vm(1) in web.names("delete"), len(web.serving)) == (True, 4)


@pytest.mark.parametrize("spec", [SLOTS, {"update": quick(maxUnavailable=1, maxSurge=0)}])
def test_quota_is_kept_for_the_successor(spec: dict[str, Any]) -> None:
    """A fleet that waits for quota does not get that of a replaced VM, even if each pass is made by a new process."""
    web, api = RunningFleet(**spec), fleet_of("api", replicas=2)
    web.missing = 1
    web.scenario(quotas={"cores": 6})
    web.ask(vm(1))
    for _ in range(12):
        web.skip(2)
        asyncio.run(reconcile_once([api, web.fleet], web.provider, web.region.clock))
    assert (len(web.serving), vm(1) in web.vms, tags.SUCCESSORS in web.tags) == (3, False, False)


@pytest.mark.parametrize(
    ("spec", "quota", "started"), [({}, 8, 4), ({}, 12, 2), ({}, 16, 0), (SLOTS, 8, 4)]
)
def test_held_vms_are_started(spec: dict[str, Any], quota: int, started: int) -> None:
    """After the eviction of a whole fleet, those VMs are started again whose replacements lack quota, and none is deleted."""
    web = RunningFleet(replicas=4, spot={}, **spec)
    web.scenario(quotas={"lowPriorityCores": quota})
    web.skip(90)
    for name in web.vms:
        web.evict(name)
    web.run(20)
    assert (len(web.sent("start")), web.sent("delete"), len(web.serving)) == (started, [], 4)


def test_start_without_capacity() -> None:
    """A held VM that Azure cannot start is kept, and tried again after some minutes."""
    web = RunningFleet(spot={})
    web.skip(90)
    for name in web.vms:
        web.evict(name)
    web.scenario(quotas={"lowPriorityCores": 6}, capacity=(CapacityLimit(0),))
    web.run(20)
    assert len(web.sent("start")) <= 3 * 4
    web.scenario(capacity=())
    web.run(20)
    assert web.serving == {vm(1), vm(2), vm(3)}


@pytest.mark.parametrize("is_locked", [False, True])
def test_plan_announces_helpers(*, is_locked: bool) -> None:
    """The plan announces additional VMs for a restart, except under a lock that would keep them."""
    web = RunningFleet()
    if is_locked:
        web.region.add_lock(LockLevel.CAN_NOT_DELETE, web.fleet.ref.resource_group_id)
    web.edit(operations=RESTART)
    report = web.one_pass()
    seen = ObservedFleet(web.fleet, web.preview().observed)
    assert bool(list(substitute_sentences(seen, report.plan))) is not is_locked
