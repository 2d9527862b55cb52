"""``goneHooks`` are called for every VM that no longer exists, until they answer done."""

from __future__ import annotations

import random
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.lifecycle.gone_record import GoneRecord, format_record, parse_record
from controller.core.model import tag_values
from controller.core.model.hooks import HookPhase, HookResult
from providers import operations
from providers.simulated.provider import SimulatedProvider
from providers.simulated.world.scenario import Call, CallFailure, CallFault, ForeignInstance
from tests.harness.running_fleet import RunningFleet, vm

if TYPE_CHECKING:
    from providers.base import ScaleSetSnapshot

pytestmark = pytest.mark.slow


def fleet(answers: object = HookResult.DONE, **spec: Any) -> RunningFleet:
    return RunningFleet({"forget": answers}, **{"goneHooks": ["forget"], **spec})


def called(web: RunningFleet, hook: str = "forget") -> list[str]:
    calls = [one.call for one in web.hooks.called if one.call.hook == hook]
    assert all((one.phase, one.id) == (HookPhase.GONE, f"{one.member}-gone") for one in calls)
    return [one.member for one in calls]


def test_every_end() -> None:
    """A scale-in, an eviction and a person's deletion without a daemon each lead to one call, also after a restart."""
    web = fleet(replicas=4, spot={"evictionPolicy": "Delete"})
    web.edit(replicas=3, scaleIn={"remove": [vm(1)]})
    web.converge()
    assert called(web) == [vm(1)]
    web.evict(vm(2))
    web.by_hand(vm(3), operations.SingleDelete())
    web.skip(600)
    web.new_process()
    web.converge()
    web.new_process()
    web.run(2)
    assert called(web) == [vm(1), vm(2), vm(3)]


def test_until_done() -> None:
    """Only the hook that is not done is called again, also by a new process, and the fleet is ready meanwhile."""
    web = fleet(HookResult.FAILED, goneHooks=["forget", "other"])
    web.hooks.scripts["other"] = HookResult.DONE
    web.edit(replicas=2, scaleIn={"remove": [vm(1)]})
    web.until(lambda: len(called(web)) == 3)
    assert (web.last.converged, web.stalled, called(web, "other")) == (True, None, [vm(1)])
    (blocked,) = web.plan.blocked
    assert blocked.detail == f"goneHooks are not done for {vm(1)}: hook forget failed"
    web.new_process()
    web.hooks.scripts["forget"] = HookResult.DONE
    web.run(12)
    assert (called(web), web.plan.blocked) == ([vm(1)] * 4, ())


def test_added_with_a_scale_in() -> None:
    """A VM that is deleted by the edit that adds the hook is cleaned up; earlier ones are not."""
    web = fleet(goneHooks=None)
    web.edit(replicas=2, scaleIn={"remove": [vm(1)]})
    web.converge()
    assert "evenkeel-gone" not in web.tags
    web.edit(replicas=1, scaleIn={"remove": [vm(2)]}, goneHooks=["forget"])
    web.converge()
    assert called(web) == [vm(2)]


def test_adopted_vm_is_recorded_before_deletion() -> None:
    """An adopted VM is cleaned up although the scale set could not be updated from its adoption until its scale-in."""
    web = fleet(replicas=2)
    web.scenario(foreign_instances=(ForeignInstance(web.region.clock.elapsed + 1, "db", zone="3"),))
    web.skip(3)
    web.scenario(failures=(CallFault(Call.PUT_GROUP, CallFailure.SERVER_ERROR, times=99),))
    web.edit(replicas=3, adopt=["db"])
    web.one_pass()
    web.edit(replicas=2, adopt=None, scaleIn={"remove": ["db"]})
    web.run(5)
    web.scenario(failures=())
    web.run(10)
    assert (web.names("delete"), called(web)) == (["db"], ["db"])


@dataclass
class ShortList:
    """A provider whose list lacks the first VM."""

    inner: SimulatedProvider

    def __getattr__(self, name: str) -> object:
        return getattr(self.inner, name)

    async def observe(self, ref: Any, names: Any = None, leftovers: Any = None) -> ScaleSetSnapshot:
        found = await self.inner.observe(ref, names, leftovers)
        shown = tuple(one for one in found.instances if names or one.name != vm(1))
        return replace(found, instances=shown)


def test_vm_that_is_only_unlisted() -> None:
    """No hook is called for a VM that exists although the list lacks it."""
    web = fleet()
    web.provider = ShortList(SimulatedProvider(web.region))
    web.new_process()
    web.run(2)
    assert (called(web), len(web.vms)) == ([], 3)


def test_dry_run_and_rename() -> None:
    """A dry run only announces the call, which names the VM as it was called before the fleet's rename."""
    web = fleet()
    web.metadata["name"] = "shop"
    web.edit(azure={**web.spec["azure"], "scaleSet": "web"}, replicas=4)
    web.converge()
    for name in (vm(1), "shop-000004"):
        web.by_hand(name, operations.SingleDelete())
    web.skip(10)
    assert (len(web.preview().plan.hook_calls), called(web)) == (2, [])
    web.converge()
    assert called(web) == ["shop-000004", vm(1)]


def test_deleted_fleet() -> None:
    """The scale set, which has the record, is deleted only when the hooks are done for all VMs."""
    web = fleet(HookResult.FAILED)
    web.missing = 3
    web.edit(state="Absent", deletionPolicy="Delete")
    web.until(lambda: web.stalled == "Cleanup")
    assert (web.vms, bool(web.tags)) == ({}, True)
    web.hooks.scripts["forget"] = HookResult.DONE
    web.converge()
    assert (set(called(web)), web.tags) == ({vm(1), vm(2), vm(3)}, {})


@pytest.mark.parametrize("count", [0, 1, 30, 1000])
def test_record(count: int) -> None:
    """The record fits into its tags and loses no name; it has others only if it is full."""
    print("seed", count)
    rng = random.Random(count)
    names = {*map(vm, rng.sample(range(1, 5000), count)), "db1", "old-000007"}
    text = format_record(GoneRecord("web", 5000, frozenset(names)), 5000)
    found = parse_record(text, 5000).names
    assert len(tag_values.split(text)) <= 2
    assert found > names if count == 1000 else found == names
