"""Roles and pending operations when tags are lost or cannot be written, and when pools are renamed."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.disruption import reads
from controller.core.lifecycle.tag_copies import MAX_PER_PASS
from controller.core.model import tag_values, tags
from controller.spec.values import Action
from providers.base import LockLevel, PowerOperation, TagChange
from providers.errors import Forbidden, ProviderError, Throttled
from providers.middleware import Call, Middleware
from providers.operations import RemoveExtension
from providers.simulated.world.scenario import BadTemplate
from tests.features.waves.test_quarantine import quarantined_fleet, request_quarantine
from tests.features.workers.test_kept_disks import (
    ALL,
    KEEP,
    NIGHT_BEGINS,
    at_night,
    before_night,
    morning,
)
from tests.harness.running_fleet import (
    NEW,
    OLD,
    SIZES,
    SUBSCRIPTION,
    RunningFleet,
    pools,
    quick,
    template,
    vm,
)
from tests.harness.scaling_fleet import ScalingFleet, autoscale

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from providers.middleware import Change

pytestmark = pytest.mark.slow
RESTART = [{"id": "december", "do": "Restart", "members": "all"}]
FOREIGN = {"owner": "storefront"}
MANAGED_IMAGE = (
    f"/subscriptions/{SUBSCRIPTION}/resourceGroups/web-rg/providers/Microsoft.Compute/images/web"
)


def role(web: RunningFleet, name: str) -> str | None:
    return web.region.vm(name).tags.get(tags.ROLE)


def quarantined(web: RunningFleet) -> list[str]:
    return [member.name for member in web.last.observed.quarantined]


def lose_tags(web: RunningFleet) -> None:
    web.write_tags(FOREIGN)
    web.new_process()


@dataclass(eq=False)
class _NoVmTags(Middleware):
    error: ProviderError | None = None

    async def on_change(self, change: Change, call_next: Callable[[], Awaitable[Any]]) -> Any:
        if isinstance(change.request, TagChange):
            raise self.error or Forbidden("AuthorizationFailed", "the role lacks the permission")
        return await call_next()


class _NoScaleSetWrites(Middleware):
    async def on_change(self, change: Change, call_next: Callable[[], Awaitable[Any]]) -> Any:
        if change.call is Call.PUT_GROUP:
            raise Forbidden("AuthorizationFailed", "the role lacks the permission")
        return await call_next()


def pass_without_scale_set(web: RunningFleet) -> None:
    """Make a pass that changes VMs but not the scale set, and continue with a new process."""
    working, web.provider = web.provider, _NoScaleSetWrites(web.provider)
    web.one_pass()
    web.provider = working
    web.new_process()


@pytest.mark.parametrize("spec", [{}, {"drain": {"timeoutMinutes": 1}}], ids=["plain", "drain"])
def test_quarantine_outlasts_the_tags(spec: dict[str, Any]) -> None:
    """After the scale set has lost its tags, the VM stays without traffic, and is deleted when its time ends."""
    web = quarantined_fleet(**spec)
    listed = web.tags[tags.QUARANTINE]
    web.forget()
    lose_tags(web)
    web.run(10)
    assert (web.requests, web.tags[tags.QUARANTINE]) == ([], listed)
    web.skip(48 * 60)
    web.run(3)
    assert web.names("delete") == [vm(1)]


@pytest.mark.parametrize("is_drained", [False, True])
def test_request_outlasts_the_tags(*, is_drained: bool) -> None:
    """A quarantine that was only requested when the tags were lost still begins."""
    web = RunningFleet()
    web.missing = 1
    request_quarantine(web, vm(1), hours=48)
    if is_drained:
        web.one_pass()
    else:
        # As the command does.
        requested = "quarantined;until=2030-01-01T00:00Z;requested"
        web.by_hand(vm(1), TagChange({tags.ROLE: requested}))
    lose_tags(web)
    web.until(lambda: web.last.converged and web.sent("create"), 15)
    assert (quarantined(web), web.serving) == ([vm(1)], {vm(2), vm(3), vm(4)})
    assert web.kinds(vm(1)) == ["drain"]


def test_lost_drain_of_waiting_quarantine() -> None:
    """A quarantine is requested again after a loss of the tags. If the fleet needs the VM by then, it gets its traffic back."""
    web = RunningFleet(replicas=2)
    web.missing = 1
    request_quarantine(web, vm(1), hours=48)
    web.one_pass()
    assert web.serving == {vm(2)}
    web.by_hand(vm(2), PowerOperation.DEALLOCATE)
    web.skip(5)
    lose_tags(web)
    web.run(10)
    assert web.serving == {vm(1)}


def test_scale_set_decides() -> None:
    """A role that a lock keeps in the tag of the VM has no effect after the quarantine was cancelled, and is removed later."""
    web = quarantined_fleet()
    web.edit(replicas=4)
    web.lock(vm(1), LockLevel.READ_ONLY)
    request_quarantine(web, vm(1))
    web.run(10)
    assert (quarantined(web), bool(role(web, vm(1)))) == ([], True)
    assert "a ReadOnly lock forbids changing tags" in web.said
    web.region.remove_lock(web.fleet.ref.instance_id(vm(1)))
    web.converge()
    assert (role(web, vm(1)), quarantined(web)) == (None, [])


@pytest.mark.parametrize("days", [0, 3])
def test_restored_role_after_a_cancel(days: int) -> None:
    """A tool that restores the tags of a VM does not bring back its cancelled quarantine, before or after its end."""
    web = quarantined_fleet()
    earlier = role(web, vm(1))
    web.edit(replicas=4)
    request_quarantine(web, vm(1))
    web.converge()
    web.skip(days * 24 * 60)
    web.forget()
    web.by_hand(vm(1), TagChange({tags.ROLE: earlier}))
    web.run(5)
    assert (web.requests, role(web, vm(1))) == ([], None)
    web.edit(replicas=3, scaleIn={"remove": [vm(1)]})
    web.converge()
    web.run(5)
    assert tags.QUARANTINE not in web.tags


def test_expired_role_deletes_nothing_at_once() -> None:
    """A serving VM whose own tag has a quarantine that is over is drained, replaced and kept for an hour."""
    web = RunningFleet()
    web.missing = 1
    web.by_hand(vm(1), TagChange({tags.ROLE: "quarantined;until=2020-01-01T00:00Z"}))
    web.run(30)
    assert (web.kinds(vm(1)), web.serving) == (["drain"], {vm(2), vm(3), vm(4)})
    web.run(45)
    assert web.names("delete") == [vm(1)]


@pytest.mark.parametrize("stale", ["warm", "kept;drained"])
def test_stale_warm_role(stale: str) -> None:
    """A serving VM that gets an old warm role back stays a member, and loses the tag."""
    web = RunningFleet()
    web.by_hand(vm(1), TagChange({tags.ROLE: stale}))
    web.run(5)
    assert (web.requests, role(web, vm(1))) == ([], None)


def test_vm_without_role_tag() -> None:
    """A VM that only the scale set lists, as version 0.2.0 leaves it, keeps its role and gets the tag."""
    web = quarantined_fleet()
    before = role(web, vm(1))
    web.by_hand(vm(1), TagChange({tags.ROLE: None}))
    web.forget()
    web.run(3)
    assert (web.requests, quarantined(web), role(web, vm(1))) == ([], [vm(1)], before)


@pytest.mark.parametrize("obstacle", ["full", "refused"])
def test_tag_cannot_be_written(obstacle: str) -> None:
    """If the VM cannot get the tag, the quarantine works without it, and plans say so."""
    web = RunningFleet()
    web.missing = 1
    if obstacle == "full":
        room = tags.TAG_LIMIT - len(web.region.vm(vm(1)).tags)
        web.by_hand(vm(1), TagChange({f"t{number}": "x" for number in range(room)}))
    else:
        web.provider = _NoVmTags(web.provider)
    request_quarantine(web, vm(1), hours=48)
    web.until(lambda: web.last.converged and web.sent("create"), 15)
    assert (quarantined(web), role(web, vm(1))) == ([vm(1)], None)
    assert "only the tags of the scale set record" in web.said


def test_tags_of_the_vms_are_replaced() -> None:
    """Kept VMs that have lost all their tags are kept VMs again when they are adopted."""
    web = at_night()
    for name in ALL:
        web.by_hand(name, TagChange(dict.fromkeys(web.region.vm(name).tags)))
    web.run(3)
    web.edit(adopt=sorted(ALL))
    web.run(3)
    morning(web)
    assert (web.serving, web.sent("create", "delete")) == (ALL, [])


def test_no_role_without_its_record() -> None:
    """VMs get no role while the scale set cannot record their deallocation, so they are still deallocated afterwards."""
    web = before_night()
    web.skip(NIGHT_BEGINS - web.minute)
    pass_without_scale_set(web)
    assert [role(web, name) for name in ALL] == [None] * 3
    web.until(lambda: web.deallocated == ALL, 5)


def test_kept_vms_without_their_field() -> None:
    """VMs keep their disks if the tags are lost after ``scaleIn.how`` was removed from the spec."""
    web = at_night()
    web.edit(autoscale=None, replicas=0, scaleIn=None)
    lose_tags(web)
    web.run(5)
    web.edit(replicas=3)
    web.reach(3)
    assert (web.serving, web.sent("create", "delete")) == (ALL, [])
    assert {role(web, name) for name in ALL} == {None}


def test_warm_vm_is_not_guessed() -> None:
    """After the loss of the tags, the warm VM is the one that was warm, and not a newer one that a person has deallocated."""
    web = ScalingFleet(3, autoscale=autoscale(least=3, warm={"members": 1}))
    web.needs, web.missing = None, 1
    web.by_hand(vm(1), PowerOperation.DEALLOCATE)
    web.by_hand(vm(4), TagChange({tags.HOLD: "owner=ops"}))
    web.skip(5)
    lose_tags(web)
    web.run(3)
    assert web.tags[tags.WARM] == "4"


def partly_off(size: int, running: int, **spec: Any) -> ScalingFleet:
    web = ScalingFleet(autoscale={"minReplicas": size, "maxReplicas": size}, scaleIn=KEEP, **spec)
    web.edit(autoscale={"minReplicas": running, "maxReplicas": size})
    web.scale(running, minutes=24 * 60)
    web.run(1)
    if web.plan.approval:
        web.approve()
    web.reach(running)
    return web


@pytest.mark.parametrize("loses_tags", [False, True])
def test_kept_vms_get_the_operation(*, loses_tags: bool) -> None:
    """VMs that were deallocated during an operation get it when they run again, and no VM gets it twice."""
    web = partly_off(4, 2, update={"maxSurge": 0, "maxUnavailable": 1})
    web.edit(operations=RESTART)
    web.converge()
    assert len(web.sent("restart")) == 2
    if loses_tags:
        lose_tags(web)
        web.converge()
    web.scale(4)
    web.reach(4)
    assert sorted(web.names("restart")) == [vm(1), vm(2), vm(3), vm(4)]
    assert not any(tags.NEEDS in record.tags for record in web.vms.values())


def test_more_vms_than_the_record_can_list() -> None:
    """Many kept VMs get each of several operations once, although the scale set has no room for their numbers."""
    web = partly_off(30, 3, update={"maxSurge": 0, "maxUnavailable": 15})
    web.edit(operations=[{**RESTART[0], "id": f"restart-{number}"} for number in range(4)])
    web.converge()
    assert ",0" in tag_values.joined(web.tags, tags.OPERATIONS)
    web.scale(30, minutes=24 * 60)
    web.reach(30, minutes=300)
    assert sorted(web.names("restart")) == sorted([vm(serial) for serial in range(1, 31)] * 4)


@pytest.mark.parametrize("is_removed", [False, True])
def test_operation_outlasts_the_tags(*, is_removed: bool) -> None:
    """After the scale set has lost its tags, an operation goes on with the VMs that have not had it, also if the spec lacked it then."""
    web = RunningFleet(update={"maxSurge": 0, "maxUnavailable": 1})
    web.edit(operations=RESTART)
    web.until(lambda: web.sent("restart"))
    lose_tags(web)
    if is_removed:
        web.edit(operations=None)
        web.converge()
        web.edit(operations=RESTART)
    web.converge()
    assert web.names("restart") == [vm(1), vm(2), vm(3)]


def test_operation_waits_for_the_tag() -> None:
    """While the tag that asks for an operation cannot be removed, the operation is not requested."""
    web = RunningFleet(update={"maxSurge": 0, "maxUnavailable": 1})
    web.edit(operations=RESTART)
    web.one_pass()
    working, web.provider = web.provider, _NoVmTags(web.provider)
    web.run(10)
    assert web.sent("restart") == []
    web.provider = working
    web.converge()
    assert sorted(web.names("restart")) == [vm(1), vm(2), vm(3)]


def test_operations_without_the_tag() -> None:
    """VMs whose tags can never be changed get each of several operations once."""
    web = RunningFleet(update={"maxSurge": 0, "maxUnavailable": 1})
    web.provider = _NoVmTags(web.provider)
    web.edit(operations=[{**RESTART[0], "id": f"restart-{number}"} for number in range(2)])
    web.converge()
    assert sorted(web.names("restart")) == sorted([vm(1), vm(2), vm(3)] * 2)


def test_copies_delay_no_creation() -> None:
    """A missing VM is created in a pass in which Azure throttles the copies of records."""
    web = RunningFleet(update={"maxSurge": 0, "maxUnavailable": 1})
    throttled = Throttled("TooManyRequests", "try again later", until=web.region.clock.now)
    web.provider = _NoVmTags(web.provider, throttled)
    web.edit(replicas=4, operations=RESTART)
    web.one_pass()
    assert web.names("create") == [vm(4)]


def test_operation_after_a_quarantine() -> None:
    """A VM that was in quarantine during an operation gets it when it is back in service."""
    web = quarantined_fleet()
    web.edit(operations=RESTART, update={"maxSurge": 0, "maxUnavailable": 1})
    web.converge()
    assert vm(1) not in web.names("restart")
    web.edit(replicas=4)
    request_quarantine(web, vm(1))
    web.converge()
    assert web.names("restart").count(vm(1)) == 1


def kept_pool(name: str, running: int = 3, image: str = OLD) -> dict[str, Any]:
    """Return a pool of three VMs, of which a schedule lets some run."""
    always = {"name": "always", "from": "00:00", "until": "24:00", "running": running}
    rules = {"minReplicas": 3, "maxReplicas": 3, "schedules": [always] if running < 3 else []}
    return {"name": name, "autoscale": rules, "sizes": SIZES, "template": template(image)}


class _WithKeptVms(ScalingFleet):
    """The pool ``blue`` has three VMs, of which ``running`` are not deallocated."""

    def __init__(self, running: int, *others: dict[str, Any], **spec: Any) -> None:
        super().__init__(**pools() | {"pools": [kept_pool("blue"), *others]}, scaleIn=KEEP, **spec)
        self.edit(pools=[kept_pool("blue", running), *others])
        self.until(lambda: self.last.converged and len(self.deallocated) == 3 - running)

    def ceiling(self) -> int:
        return super().ceiling() + len(self.deallocated)


@pytest.mark.parametrize("running", [0, 1])
@pytest.mark.parametrize("is_locked", [False, True])
def test_kept_vms_follow_their_pool(running: int, *, is_locked: bool) -> None:
    """Kept VMs are started for their pool after it was renamed, also one that was locked when the others got the new name."""
    web = _WithKeptVms(running)
    last = max(web.deallocated)
    if is_locked:
        web.lock(last, LockLevel.READ_ONLY)
    web.edit(pools=[kept_pool("front", running)])
    web.as_command()
    web.run(3)
    assert web.sent("start") == []
    if is_locked:
        web.region.remove_lock(web.fleet.ref.instance_id(last))
    web.edit(pools=[kept_pool("front")])
    web.reach(3)
    assert (web.serving, web.sent("create", "delete")) == (ALL, [])


def test_count_follows_kept_vms() -> None:
    """A renamed pool keeps its override, also while all its VMs are deallocated."""
    web = _WithKeptVms(0)
    web.scale(3)
    web.edit(pools=[kept_pool("front", 0)])
    web.reach(3, minutes=10)
    assert web.serving == ALL


def test_kept_vms_of_a_removed_pool() -> None:
    """Kept VMs of a removed pool join no other pool, although it has the same template and lacks VMs."""
    web = _WithKeptVms(0, kept_pool("green"))
    kept = web.deallocated
    web.edit(pools=[kept_pool("green") | {"autoscale": {"minReplicas": 5, "maxReplicas": 5}}])
    web.reach(5)
    assert web.deallocated == kept


@pytest.mark.parametrize("running", [0, 1])
def test_renamed_and_edited_while_off(running: int) -> None:
    """The rollout of a pool that is renamed and edited reaches its kept VMs when they run."""
    web = _WithKeptVms(running, update=quick(0))
    web.edit(pools=[kept_pool("front", running, NEW)])
    web.run(3)
    web.edit(pools=[kept_pool("front", image=NEW)])
    web.until(lambda: web.last.converged and web.images == {NEW: 3})


@pytest.mark.parametrize("crashes", [False, True])
def test_renamed_and_edited(*, crashes: bool) -> None:
    """One of two pools is renamed and edited at once and is rolled out, also if the VMs get the name before the scale set does."""
    web = RunningFleet(update=quick(0), **pools(back=1, blue=2))
    web.edit(pools=[*pools(back=1)["pools"], *pools(NEW, front=2)["pools"]])
    if crashes:
        pass_without_scale_set(web)
    web.converge()
    assert web.images == {OLD: 1, NEW: 2}


def test_renamed_pool_leaves_a_vm_behind() -> None:
    """A renamed and edited pool is rolled out if one VM got the name before the scale set did, and another kept the former one."""
    web = RunningFleet(update=quick(0, maxSurge=2), **pools(blue=2))
    web.edit(**pools(NEW, front=1))
    pass_without_scale_set(web)
    web.until(lambda: web.images[NEW], 20)


def test_renamed_and_edited_without_replicas() -> None:
    """A pool that is renamed and edited while it wants no VM is rolled out when its VMs join it."""
    web = RunningFleet(update=quick(0), **pools(blue=1))
    web.edit(**pools(NEW, front=0))
    web.run(2)
    web.edit(**pools(NEW, front=1))
    web.until(lambda: web.images == {NEW: 1}, 20)


@pytest.mark.parametrize("name", ["front", "blue"])
def test_pause_reaches_a_removed_pool(name: str) -> None:
    """A pause holds for VMs that are in no pool of the spec, when they join a renamed pool or their own comes back."""
    web = RunningFleet(update=quick(0), **pools(blue=1))
    web.edit(**pools(NEW, front=0))
    web.run(2)
    web.command("pause")
    web.run(2)
    web.edit(**pools(NEW, **{name: 1}))
    web.run(10)
    assert web.images == {OLD: 1}
    web.command("resume")
    web.until(lambda: web.images == {NEW: 1}, 20)


@pytest.mark.parametrize("free", [1, 2, 3])
def test_rollout_with_few_free_tags(free: int) -> None:
    """A rollout that deletes VMs first ends although the scale set has no room for all records about their successors."""
    web = RunningFleet(update=quick(0, maxSurge=0, maxUnavailable=1))
    room = tags.TAG_LIMIT - len(web.tags) - free
    web.write_tags(web.tags | {f"policy-{number}": "x" for number in range(room)})
    web.edit(NEW)
    web.converge()
    assert web.images == {NEW: 3}


def test_untagged_vms_cost_few_reads() -> None:
    """However many kept VMs lack the tag with their role, a pass reads only as many by name as it can tag."""
    web = partly_off(25, 1)
    for name in web.deallocated:
        web.by_hand(name, TagChange({tags.ROLE: None}))
    seen = web.preview()
    assert len(reads.names_to_read(web.fleet, seen.observed, seen.memory)) == MAX_PER_PASS


@pytest.mark.parametrize("image", [NEW, "3.0.0"])
def test_successor_follows_renamed_pool(image: str) -> None:
    """If a pool is renamed during its rollout, the additional VM belongs to it too, and no approval is needed."""
    web = RunningFleet(update=quick(0), **pools(back=1, blue=2))
    web.edit(pools=[*pools(back=1)["pools"], *pools(NEW, blue=2)["pools"]])
    web.until(lambda: len(web.vms) == 4)
    web.edit(pools=[*pools(back=1)["pools"], *pools(image, front=2)["pools"]])
    assert web.preview().plan.approval is None
    web.converge()
    assert web.images == {OLD: 1, image: 2}


def test_rename_while_vms_lack_tags() -> None:
    """A pool that is renamed and edited while its VMs have lost their tags gets its rollout when they have them back."""
    web = RunningFleet(update=quick(), **pools(a=2))
    before = dict(web.vms)
    for record in before.values():
        web.region.world.store(replace(record, tags={}))
    web.edit(**pools(NEW, b=2))
    web.run(5)
    for record in before.values():
        web.region.world.store(record)
    web.converge()
    assert web.images == {NEW: 2}


def test_untagged_vm_hides_no_rename() -> None:
    """A renamed and edited pool gets its rollout although a VM without tags has its only place, and the other VM waits outside."""
    web = RunningFleet(update=quick(), **pools(a=2))
    web.missing, before = 2, web.vms[vm(1)]
    web.region.world.store(replace(before, tags={}))
    web.edit(**pools(NEW, b=1))
    web.run(5)
    web.region.world.store(before)
    web.edit(**pools(NEW, b=2))
    web.converge()
    assert web.images == {NEW: 2}


def test_untagged_vm_renames_no_pool() -> None:
    """A new pool of another size does not go back to the template of a removed one, although a VM of that has lost its tags."""
    web = RunningFleet(update=quick(), **pools(a=2))
    web.missing, before = 3, web.vms[vm(1)]
    web.ceiling = lambda: 9
    web.region.world.store(replace(before, tags={}))
    web.region.add(BadTemplate(image=NEW))
    other = pools(NEW, b=3)
    other["pools"][0]["sizes"] = ["Standard_D4s_v5"]
    web.edit(**other)
    web.run(2)
    web.region.world.store(before)
    web.run(40)
    new = (one for one in web.vms.values() if one.tags[tags.POOL] == "b")
    assert {(one.size, one.image_version) for one in new} == {("Standard_D4s_v5", NEW)}


def test_higher_number_outlasts_open_ones() -> None:
    """If the restored tag has open numbers and lacks that of a VM, no later VM gets the name of this one."""
    web = RunningFleet(replicas=3)
    web.write_tags(web.tags | {tags.SERIALS: "2/3"})
    web.new_process()
    web.edit(replicas=2, scaleIn={"remove": [vm(3)]})
    web.one_pass()
    web.skip(10)
    web.edit(replicas=3, scaleIn=None)
    web.converge()
    assert (web.names("delete"), web.names("create")) == ([vm(3)], [vm(4)])


def test_renaming_of_mixed_pool_continues() -> None:
    """If only the VM with one template has got the new name of its pool, that with another follows without an approval."""
    web = RunningFleet(**pools(blue=1))
    web.edit(**pools(NEW, blue=2))
    web.until(lambda: len(web.serving) == 2)
    web.lock(vm(1), LockLevel.READ_ONLY)
    web.edit(**pools("3.0.0", front=2))
    web.run(5)
    assert web.vms[vm(2)].tags[tags.POOL] == "front"
    assert (web.plan.approval, len(web.vms)) == (None, 2)


def test_extensions_follow_lost_tags() -> None:
    """A new VM that lacks its tags while the others get their extensions gets its own when it has the tags back."""
    web = RunningFleet(replicas=1)
    web.edit(replicas=3)
    web.until(lambda: vm(3) in web.vms)
    before = web.vms[vm(2)].tags
    web.region.world.store(replace(web.vms[vm(2)], tags={}))
    web.run(10)
    web.region.world.store(replace(web.region.vm(vm(2)), tags=before))
    web.run(5)
    assert web.kinds(vm(2)) == ["create", "install"]


@pytest.mark.parametrize("surge", [0, 3])
def test_rollout_does_not_empty_removed_pool(surge: int) -> None:
    """VMs for which a renamed pool has no room do not go one by one in its rollout, but wait for their approval."""
    web = RunningFleet(**pools(blue=3), update=quick(maxSurge=surge, maxUnavailable=1))
    web.edit(**pools(NEW, front=2))
    web.run(60)
    assert (web.stalled, vm(3) in web.serving) == ("ApprovalNeeded", True)
    web.approve()
    web.converge()
    assert web.images == {NEW: 2}


def test_approved_scale_in_spares_removed_pool() -> None:
    """While an approved scale-in of another pool lasts, a rollout frees no place for a VM of a removed pool."""
    web = RunningFleet(**pools(jobs=13, blue=3), update=quick(maxSurge=0, maxUnavailable=1))
    blue = {name for name, found in web.vms.items() if found.tags[tags.POOL] == "blue"}
    web.hold(*web.vms.keys() - blue)
    edited = pools(jobs=1)
    edited["pools"] += pools(NEW, front=2)["pools"]
    web.edit(**edited)
    web.run(2)
    web.approve()
    web.run(30)
    assert max(blue) in web.serving


def test_old_tag_opens_no_deleted_number() -> None:
    """If an old tag with an open number is put back, the names of the VMs that were deleted since are not used again."""
    web = RunningFleet(replicas=5)
    web.edit(replicas=3, scaleIn={"remove": [vm(3), vm(4)]})
    web.converge()
    web.write_tags(web.tags | {tags.SERIALS: "2/3"})
    web.new_process()
    web.edit(replicas=4, scaleIn=None)
    web.run(3)
    assert web.names("create") == [vm(6)]


@pytest.mark.parametrize("minutes", [0, 3])
def test_lost_tags_revive_no_approval(minutes: int) -> None:
    """A token that was shown after one loss of the tags is valid, but does not approve the same deletion after the next loss."""
    web = RunningFleet(replicas=12)
    for _ in range(2):
        web.edit(replicas=12)
        web.converge()
        web.write_tags({})
        web.run(minutes)
        web.edit(replicas=1)
        web.one_pass()
        assert web.plan.awaits_approval
        web.approve()
        web.converge()


@pytest.mark.parametrize("left", [0, 1])
def test_small_fleet_revives_no_approval(left: int) -> None:
    """A used token stays used if the fleet has the same VMs at each loss of the tags, or none."""
    web = RunningFleet(replicas=left)
    for _ in range(2):
        web.write_tags({})
        web.edit(replicas=12)
        web.converge()
        web.edit(replicas=left, scaleIn={"remove": sorted(web.vms)[left:]})
        web.one_pass()
        assert web.plan.awaits_approval
        web.approve()
        web.converge()


@pytest.mark.parametrize("action", [Action.RESTART, Action.STOP, Action.DRAIN])
def test_pool_is_lost_during_a_request(action: Action) -> None:
    """A VM whose pool is lost during a drain serves again, unless the drain itself was asked for, and the request outlasts that."""
    web = RunningFleet(**pools(a=2, b=2), drain={"timeoutMinutes": 10})
    web.missing, name = 2, next(name for name, one in web.vms.items() if one.tags[tags.POOL] == "b")
    web.ask(name, action=action)
    web.until(lambda: name not in web.serving)
    web.edit(**pools(a=2))
    web.run(5)
    assert (name in web.serving) is (action is not Action.DRAIN)
    web.edit(**pools(a=2, b=2))
    web.run(20)
    assert (name in web.serving) is (action is Action.RESTART)
    assert web.names("restart") == [name] * (action is Action.RESTART)


def test_started_vm_of_lost_pool_serves() -> None:
    """A VM that was stopped by a command and is started in the portal serves again, also while its pool is lost."""
    web = RunningFleet(**pools(a=2, b=2), drain={"timeoutMinutes": 1})
    web.missing, name = 2, next(name for name, one in web.vms.items() if one.tags[tags.POOL] == "b")
    web.ask(name, action=Action.STOP)
    web.run(10)
    web.edit(**pools(a=2))
    web.by_hand(name, PowerOperation.START)
    web.run(15)
    assert name in web.serving
    web.edit(**pools(a=2, b=2))
    web.converge()
    assert web.names("powerOff") == [name]


def _with_reused_name(**spec: Any) -> tuple[RunningFleet, dict[str, str]]:
    """Return a fleet that has just created VM 2 for the second time, and the tags that described the first one."""
    web = RunningFleet(replicas=2, **spec)
    web.run(3)
    old_tags = dict(web.tags)
    web.edit(replicas=1)
    web.region.delete_one(web.fleet.ref, vm(2))
    web.skip(1)
    lose_tags(web)
    web.run(3)
    web.edit(replicas=2)
    web.one_pass()
    return web, old_tags


@pytest.mark.parametrize("image", [template()["image"], {"id": MANAGED_IMAGE}])
def test_old_tags_and_a_later_vm(image: dict[str, str]) -> None:
    """A VM with the name of an earlier one gets its extensions although old tags come back."""
    web, old_tags = _with_reused_name(template=template() | {"image": image})
    web.write_tags(old_tags)
    web.run(10)
    assert web.region.vm(vm(2)).extensions


def test_old_tags_repeat_no_installation() -> None:
    """If old tags come back after such a VM has been in use, an extension that a person has removed is not installed again."""
    web, old_tags = _with_reused_name()
    web.run(10)
    web.skip(60)
    web.by_hand(vm(2), RemoveExtension("HealthExtension"))
    web.run(3)
    web.forget()
    web.write_tags(old_tags)
    web.run(10)
    assert web.sent("install") == []


def test_old_tags_are_corrected_at_once() -> None:
    """The next pass records what it has found out about such a VM, so that its age does not decide again."""
    web, old_tags = _with_reused_name()
    web.run(10)
    web.skip(60)
    correct = web.tags[tags.SET_UP]
    web.write_tags(old_tags)
    web.run(2)
    assert web.tags[tags.SET_UP] == correct != old_tags[tags.SET_UP]


def test_vm_from_an_old_disk() -> None:
    """A VM that a person has rebuilt from its disk, with its name and tags, does not run its first-boot scripts again."""
    web = RunningFleet()
    web.run(3)
    found, now = web.region.vm(vm(2)), web.region.clock.elapsed
    storage = {"storageProfile": {"osDisk": {"createOption": "Attach"}}}
    rebuilt = replace(found, created_at=now, extensions=(), document={**found.document, **storage})
    web.region.world.store(rebuilt)
    web.run(10)
    assert not web.region.vm(vm(2)).extensions
