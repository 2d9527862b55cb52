"""Counts and overrides when pools are removed or renamed, limits change, or an override ends early."""

from __future__ import annotations

from typing import Any

import pytest

from controller.core.model import manager, tags
from providers.base import LockLevel, PowerOperation, TagChange
from providers.simulated.world.scenario import ForeignInstance
from tests.harness.crash import Crash, CrashingProvider, When
from tests.harness.running_fleet import NEW, SIZES, quick, template
from tests.harness.scaling_fleet import ScalingFleet, autoscale

pytestmark = pytest.mark.slow


def pool(name: str, **more: Any) -> dict[str, Any]:
    return {"name": name, "sizes": SIZES, "template": template(), **more}


def with_pools(*pools: dict[str, Any]) -> ScalingFleet:
    return ScalingFleet(3, replicas=None, sizes=None, template=None, pools=list(pools))


@pytest.mark.parametrize("loses_tag", [False, True])
def test_removed_pool_is_not_taken_over(loses_tag: bool) -> None:
    """The VMs of a removed pool wait for an approval, although an autoscaled pool with their template has room for them."""
    scaled = pool("a", autoscale=autoscale())
    web = with_pools(scaled, pool("b", replicas=6))
    if loses_tag:
        web.write_tags({name: text for name, text in web.tags.items() if name != tags.REPLICAS})
    web.edit(pools=[scaled])
    web.run(25)
    assert (web.requests, web.recorded("a"), web.plan.awaits_approval) == ([], 3, True)


@pytest.mark.parametrize(
    "size", [{"autoscale": autoscale()}, {"replicas": 3}], ids=["auto", "fixed"]
)
def test_renamed_pool_keeps_its_override(size: dict[str, Any]) -> None:
    """A pool keeps its override under a new name, also if the process crashes while it changes the tags of the VMs."""
    web = with_pools(pool("a", **size))
    web.scale(6, minutes=600)
    web.reach(6)
    web.forget()
    web.edit(pools=[pool("b", **size)])
    healthy = web.provider
    web.provider = CrashingProvider(healthy, at=3, when=When.AFTER)
    with pytest.raises(Crash):
        web.run(5)
    web.provider = healthy
    web.new_process()
    web.run(25)
    assert (web.sent("delete", "create"), web.recorded("b"), web.last.converged) == ([], 6, True)


@pytest.mark.parametrize("is_cancelled", [False, True])
def test_ended_override_deletes_nothing(is_cancelled: bool) -> None:
    """An override that ends or is cancelled before a pass has followed it deletes no VM while the metric is missing."""
    web = ScalingFleet(6, autoscale=autoscale())
    web.needs = None
    web.scale(2, minutes=60)
    if is_cancelled:
        web.scale(None)
    else:
        web.skip(61)
    web.run(10)
    assert (web.requests, web.recorded()) == ([], 6)


def test_minimum_above_the_override() -> None:
    """If ``minReplicas`` is raised above an override, the fleet converges with it, and the tag is not written again."""
    web = ScalingFleet(3, autoscale=autoscale())
    web.scale(3, minutes=600)
    web.edit(autoscale=autoscale(least=5))
    web.reach(5, minutes=15)
    web.run(5)
    assert web.last.outcomes == ()


def test_quorum_ends_the_override() -> None:
    """A fleet that gets ``quorum`` during an override has the ``replicas`` of its spec."""
    web = ScalingFleet(replicas=3)
    web.scale(2, minutes=600)
    web.reach(2)
    web.edit(quorum={})
    web.reach(3, minutes=15)
    assert web.recorded() is None


def test_pool_that_comes_back_is_unchanged() -> None:
    """A pool that a merge has lost for a while still has its override and its warm VMs."""
    both = [pool("a", autoscale=autoscale(least=3, warm={"members": 1})), pool("b", replicas=1)]
    web = with_pools(*both)
    web.scale(3, minutes=600)
    web.edit(pools=both[1:])
    web.run(5)
    web.edit(pools=both)
    web.run(5)
    assert (web.requests, web.decision.cause) == ([], "Override")


@pytest.mark.parametrize("warm", [0, 2])
def test_restored_tags_stop_no_vm(warm: int) -> None:
    """If a tool restores the tags from before a small scale-out, all VMs keep serving until the metric needs fewer."""
    web = ScalingFleet(3, autoscale=autoscale(least=3, warm={"members": warm}))
    earlier, web.needs = web.tags, 5
    web.reach(5)
    serving, web.needs = web.serving, None
    web.write_tags(earlier)
    web.run(10)
    assert (web.serving, web.recorded()) == (serving, 5)
    web.needs = 4
    web.reach(4, minutes=30)


def test_leftover_substitutes_raise_no_count() -> None:
    """The substitutes of work that an edit has ended, along with its large surge, do not count as a scale-out."""
    web = ScalingFleet(8, autoscale=autoscale(), update=quick(maxSurge="100%", steps=[]))
    web.reach(8)
    web.edit(operations=[{"id": "restart", "do": "Restart", "members": "all"}])
    web.until(lambda: len(web.vms) == 16)
    web.hold(*web.vms)
    web.edit(operations=None, update=None)
    web.needs = None
    web.run(10)
    web.hold(*web.vms, value=None)
    web.run(10)
    assert (web.recorded(), len(web.vms)) == (8, 8)


def test_restarted_spot_vms_raise_no_count() -> None:
    """Spot VMs that were deallocated before a scale-in, and that a person starts after it, do not count as a scale-out."""
    web = ScalingFleet(6, autoscale=autoscale(least=1), spot={"evictionPolicy": "Deallocate"})
    web.reach(6)
    off = sorted(web.vms)[1:]
    web.hold(*off)
    web.scale(1, minutes=600)
    for name in off:
        web.evict(name)
    web.run(10)
    for name in off:
        web.by_hand(name, PowerOperation.START)
    web.run(5)
    assert (web.recorded(), web.decision.cause) == (1, "Override")


@pytest.mark.parametrize("added", [1, 8])
def test_adopted_vms_raise_no_count(added: int) -> None:
    """However many VMs a full pool adopts, its override holds, and none is deleted without an approval."""
    web = ScalingFleet(3, autoscale=autoscale())
    web.scale(3, minutes=600)
    names, soon = [f"db{number}" for number in range(added)], web.region.clock.elapsed + 1
    web.scenario(foreign_instances=tuple(ForeignInstance(soon, name, zone="3") for name in names))
    web.skip(3)
    web.edit(adopt=names)
    web.run(30)
    assert (web.sent("delete"), web.recorded(), web.decision.cause) == ([], 3, "Override")
    assert f"set minReplicas to {3 + added} to keep all" in web.said


def test_override_below_adopted_vms() -> None:
    """If only an override leaves no room for an adopted VM, the advice is not to set ``replicas`` to what it is."""
    web = ScalingFleet(replicas=3)
    web.scenario(foreign_instances=(ForeignInstance(web.region.clock.elapsed + 1, "db", zone="3"),))
    web.skip(3)
    web.edit(adopt=["db"], replicas=4)
    web.run(3)
    web.scale(2)
    web.run(3)
    assert "set the override to 4 to keep all" in web.said


def scale_with_other_spec(
    web: ScalingFleet, replicas: int, minutes: float = 10, *, is_minimum: bool = False
) -> None:
    """Set an override while a daemon has recorded another spec."""
    now = web.region.clock.now
    record = manager.ManagerRecord("daemon", "host", "0" * 8, "", now, now + manager.VALID_FOR)
    web.write_tags(web.tags | {tags.MANAGER: manager.format_record(record)})
    web.scale(replicas, minutes=minutes, is_minimum=is_minimum)
    web.write_tags({name: value for name, value in web.tags.items() if name != tags.MANAGER})


@pytest.mark.parametrize(("asked", "edited", "left"), [(30, 1, 30), (30, 14, 14), (30, 16, 16)])
def test_unknown_edit_keeps_its_approval(asked: int, edited: int, left: int) -> None:
    """An override that is set without knowing an edit of replicas applies, but its end carries out no large edit."""
    web = ScalingFleet(replicas=16)
    scale_with_other_spec(web, asked)
    web.edit(replicas=edited)
    web.run(8)
    assert len(web.vms) == asked
    web.run(150)
    assert len(web.vms) == left


def test_large_override_hides_no_edit() -> None:
    """The many VMs that an override from another spec has added do not make the removal of all earlier ones look small."""
    web = ScalingFleet(replicas=12)
    scale_with_other_spec(web, 42)
    web.edit(replicas=1)
    web.run(4)
    web.edit(replicas=0)
    web.run(30)
    assert (web.names("delete"), web.plan.awaits_approval) == ([], True)


@pytest.mark.parametrize("is_own", [False, True], ids=["other spec", "own spec"])
def test_override_hides_no_edit_elsewhere(*, is_own: bool) -> None:
    """The VMs that an override adds to one pool do not make the removal of all VMs of another look small."""
    web = with_pools(pool("a", replicas=2), pool("b", replicas=12))
    web.edit(update=quick(maxSurge="100%"))
    if not is_own:
        scale_with_other_spec(web, 30)
    web.edit(pools=[pool("a", replicas=2), pool("b", replicas=0)])
    web.one_pass()
    if is_own:
        web.scale(30)
    web.run(8)
    assert (web.names("delete"), web.plan.awaits_approval) == ([], True)


def test_small_unknown_edit_needs_no_approval() -> None:
    """The way back from a large override needs no approval because of a small edit that its author did not know."""
    web = ScalingFleet(replicas=4)
    scale_with_other_spec(web, 16)
    web.edit(replicas=3)
    web.run(15)
    assert (web.plan.desired < 16, web.plan.approval) == (True, None)


def test_edit_ends_override_of_other_spec() -> None:
    """An edit of replicas ends an override also while an earlier edit, which its author did not know, waits for approval."""
    web = ScalingFleet(replicas=12)
    scale_with_other_spec(web, 13, minutes=600)
    web.edit(replicas=1)
    web.run(3)
    assert web.plan.awaits_approval
    web.edit(replicas=20)
    web.run(10)
    assert len(web.vms) == 20


def test_minimum_of_other_spec_hides_no_edit() -> None:
    """Edits from 2 VMs to 20 and back are no part of a minimum that was set while another edit waited for approval."""
    other = pool("b", replicas=1, template=template(NEW))
    web = with_pools(pool("a", replicas=2), other)
    web.edit(pools=[pool("a", replicas=2)])
    scale_with_other_spec(web, 3, minutes=15, is_minimum=True)
    web.run(2)
    web.edit(pools=[pool("a", replicas=20)])
    web.run(6)
    web.edit(pools=[pool("a", replicas=2)])
    web.run(2)
    web.edit(pools=[pool("a", replicas=2), other])
    web.run(90)
    assert (len(web.vms), web.plan.awaits_approval) == (21, True)


def test_reverted_edit_needs_no_approval() -> None:
    """An override that was extended while an unknown edit waited needs no approval once the edit is reverted."""
    web = ScalingFleet(replicas=16)
    scale_with_other_spec(web, 30)
    web.edit(replicas=1)
    web.run(5)
    scale_with_other_spec(web, 30)
    web.edit(replicas=16)
    web.run(3)
    assert web.plan.approval is None


def test_unknown_edit_counts_all_pools() -> None:
    """An edit that is large only for two pools together waits, although one of them has an override from another spec."""
    web = with_pools(pool("a", replicas=8), pool("b", replicas=8))
    scale_with_other_spec(web, 8)
    web.edit(pools=[pool("a", replicas=1), pool("b", replicas=1)])
    web.run(60)
    assert web.names("delete") == []


def test_second_override_from_other_spec_applies() -> None:
    """The VMs that a first override has added are not taken for a large edit when another spec sets a second one."""
    web = ScalingFleet(replicas=2)
    web.scale(14)
    web.reach(14)
    scale_with_other_spec(web, 15)
    web.reach(15, 10)
    web.reach(2)


def test_revert_keeps_override_of_other_spec() -> None:
    """An override outlasts the revert of an edit that its author did not know, and that was never carried out."""
    web = ScalingFleet(replicas=16)
    scale_with_other_spec(web, 24, minutes=600)
    web.edit(replicas=1)
    web.run(8)
    web.edit(replicas=16)
    web.run(8)
    assert (len(web.vms), web.names("delete")) == (24, [])


@pytest.mark.parametrize("times", [1, 2], ids=["set", "extended"])
def test_autoscaled_override_hides_no_edit(times: int) -> None:
    """The VMs that an override adds to an autoscaled pool do not make the removal of all VMs of another look small."""
    scaled = pool("a", autoscale=autoscale())
    web = with_pools(scaled, pool("b", replicas=12))
    for _ in range(times):
        web.scale(30)
        web.run(8)
    web.edit(pools=[scaled, pool("b", replicas=0)])
    web.run(8)
    assert (web.names("delete"), web.plan.awaits_approval) == ([], True)


def test_override_hides_no_series_of_edits() -> None:
    """Edits that are large together wait, as they do without an override."""
    web = with_pools(pool("a", replicas=2), pool("b", replicas=20))
    web.scale(45)
    web.run(8)
    for replicas in (14, 8, 2):
        web.edit(pools=[pool("a", replicas=2), pool("b", replicas=replicas)])
        web.run(4)
    assert (len(web.names("delete")), web.plan.awaits_approval) == (6, True)


def test_override_between_edits_hides_no_series() -> None:
    """Edits that are large together wait, also if an override is set between them."""
    web = with_pools(pool("a", replicas=2), pool("b", replicas=20))
    web.edit(pools=[pool("a", replicas=2), pool("b", replicas=11)])
    web.run(4)
    web.scale(15)
    web.run(6)
    web.edit(pools=[pool("a", replicas=2), pool("b", replicas=2)])
    web.run(4)
    assert (len(web.names("delete")), web.plan.awaits_approval) == (9, True)


def test_demand_above_minimum_counts() -> None:
    """A minimum of 4 has not added the 40 VMs that the load needs, so an edit that takes 12 of 52 VMs needs no approval."""
    scaled = pool("a", autoscale=autoscale())
    web = with_pools(scaled, pool("b", replicas=12))
    web.scale(4, minutes=600, is_minimum=True)
    web.needs = 40
    web.reach(52)
    web.edit(pools=[scaled, pool("b", replicas=0)])
    web.run(8)
    assert (len(web.names("delete")), web.plan.awaits_approval) == (12, False)


def test_untagged_vm_hides_no_series() -> None:
    """One VM without its tags does not make VMs that the autoscaler removed long ago count as left."""
    scaled = pool("a", autoscale=autoscale())
    web = with_pools(scaled, pool("b", replicas=21))
    web.missing = 1
    stray = next(name for name, one in web.vms.items() if one.tags[tags.POOL] == "b")
    web.by_hand(stray, TagChange({tags.OWNER: None}))
    web.edit(pools=[scaled, pool("b", replicas=20)])
    web.needs = 20
    web.run(10)
    web.needs = 3
    web.run(180)
    web.forget()
    for replicas in (11, 2):
        web.edit(pools=[scaled, pool("b", replicas=replicas)])
        web.run(4)
    assert (len(web.names("delete")), web.plan.awaits_approval) == (9, True)


def test_locked_helpers_raise_no_count() -> None:
    """The additional VMs of restarts are not taken for demand when a locked fleet gets ``autoscale`` and its metric is unknown."""
    web = ScalingFleet(None, replicas=6, update=quick(maxSurge=2, maxUnavailable=1))
    web.edit(operations=[{"id": "restart-1", "do": "Restart", "members": "all"}])
    web.until(lambda: web.sent("create"))
    web.region.add_lock(LockLevel.CAN_NOT_DELETE, web.fleet.ref.id.partition("/providers/")[0])
    web.edit(replicas=None, autoscale=autoscale())
    web.run(1)
    assert web.plan.desired == 6
