"""Stories about VMs that a renamed pool had no place for."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any

import pytest

from controller.core import guard
from controller.core.lifecycle.pool_changes import MAX_TAGS_PER_PASS
from controller.core.model import tag_values, tags
from controller.core.rollout.progress import MAX_COUNTED, State, parse_progress
from providers import middleware
from providers.base import LockLevel, PowerOperation, Priority, SingleDelete
from providers.errors import OutcomeUnknown
from providers.middleware import Change, Middleware
from providers.operations import TagChange
from providers.simulated.world.scenario import (
    BadTemplate,
    Call,
    CallFailure,
    CallFault,
    CapacityLimit,
    CreationFault,
    CreationOutcome,
)
from tests.features.lifecycle.test_promises import Web
from tests.harness.running_fleet import NEW, OLD, SIZES, RunningFleet, pools, quick, template, vm
from tests.harness.scaling_fleet import ScalingFleet, autoscale

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection


pytestmark = pytest.mark.slow


def test_failed_creation_holds_no_place() -> None:
    """A VM that was left out of a renamed pool takes the place of a creation that hangs, and no new VM does."""
    web = Web(**pools(blue=3))
    web.edit(**pools(front=2))
    web.run(2)
    web.scenario(creations=(CreationFault(CreationOutcome.STUCK),))
    web.ask(vm(1))
    web.until(lambda: vm(4) in web.vms)
    web.by_hand(vm(1), SingleDelete())
    web.run(40)
    assert (web.names("create"), web.serving) == ([vm(4)], {vm(2), vm(3)})


def test_resized_vm_follows_in_later_pass() -> None:
    """A VM of an unlisted size that gets its tag later than the others keeps its place in a renamed and edited pool."""
    web = RunningFleet(**pools(blue=3))
    web.region.world.store(replace(web.region.vm(vm(3)), size="Standard_D4s_v5"))
    web.lock(vm(3), LockLevel.READ_ONLY)
    web.edit(**pools(NEW, front=3))
    web.run(5)
    assert web.vms[vm(1)].tags[tags.POOL] == "front"
    assert web.names("create") == []


def renamed_without_tags(*others: dict[str, Any]) -> RunningFleet:
    """Return a fleet whose scale set has the new name of its pool on record, while the VM still has the former one."""
    web = RunningFleet(**pools() | {"pools": [*pools(blue=1)["pools"], *others]}, update=quick())
    web.scenario(failures=(CallFault(Call.OPERATE, CallFailure.TRANSIENT, times=1000),))
    web.edit(pools=[*pools(front=1)["pools"], *others])
    web.one_pass()
    assert web.vms[vm(1)].tags[tags.POOL] == "blue"
    web.scenario(failures=())
    return web


def test_second_edit_during_rename_starts_rollout() -> None:
    """A VM that goes to an empty pool with another size, before it has the tag of its renamed pool, is replaced there."""
    large = pools(large=0)["pools"][0] | {"sizes": ["Standard_D4s_v5"]}
    web = renamed_without_tags(large)
    web.edit(pools=[*pools(front=0)["pools"], large | {"replicas": 1}])
    web.converge()
    assert [found.size for found in web.vms.values()] == ["Standard_D4s_v5"]


def test_interrupted_rename_replaces_no_resized_vm() -> None:
    """A size that a person has changed is only reported, also if the VM gets the tag of its renamed pool late."""
    web = renamed_without_tags()
    web.region.world.store(replace(web.region.vm(vm(1)), size="Standard_D4s_v5"))
    web.run(30)
    assert (web.vms[vm(1)].tags[tags.POOL], web.names("create")) == ("front", [])


def test_interrupted_rename_starts_no_rollout() -> None:
    """Outdated VMs that no rollout is for stay, also if they get the tag of their renamed pool late."""
    web = RunningFleet(**pools(blue=3), update=quick())
    web.edit(**pools(NEW, blue=3))
    web.one_pass()
    web.command("pause")
    web.run(10)
    web.write_tags({})
    web.new_process()
    web.run(30)
    web.forget()
    web.scenario(failures=(CallFault(Call.OPERATE, CallFailure.TRANSIENT, times=1000),))
    web.edit(**pools(NEW, front=3))
    web.one_pass()
    web.scenario(failures=())
    web.run(45)
    assert web.names("create", "delete") == []


def test_former_name_is_used_again() -> None:
    """A new pool with the former name of a paused one gets its own image."""
    web = RunningFleet(**pools(blue=2), update=quick())
    web.command("pause")
    web.edit(**pools(front=2))
    web.one_pass()
    web.edit(pools=[*pools(front=2)["pools"], *pools(NEW, blue=4)["pools"]])
    web.run(10)
    assert web.images[NEW] == 4


def test_former_name_keeps_no_failure() -> None:
    """The rollback of a renamed pool is forgotten when it is merged into another, although a locked VM has the first name."""
    other = pools(other=1)["pools"]
    web = RunningFleet(**pools(blue=2, other=1), update=quick())
    web.missing = 2  # The harness counts the locked VM under its former name.
    web.lock(vm(1), LockLevel.READ_ONLY)
    web.edit(**pools(front=2, other=1))
    web.run(3)
    web.edit(pools=[*pools(NEW, front=2)["pools"], *other])
    web.run(1)
    web.command("undo")
    web.run(20)
    web.edit(**pools(other=3))
    web.run(40)
    entries = parse_progress(tag_values.joined(web.tags, tags.ROLLOUT))
    assert {entry.state for entry in entries.values()} == {State.IDLE}


def test_second_rename_keeps_undo() -> None:
    """A rollout that is undone before the VMs have the tags of their renamed pool stays undone after another rename."""
    web = RunningFleet(**pools(blue=3), update=quick())
    web.scenario(failures=(CallFault(Call.OPERATE, CallFailure.TRANSIENT, times=1000),))
    web.edit(**pools(NEW, front=3))
    web.one_pass()
    web.command("undo")
    web.run(2)
    web.edit(**pools(NEW, back=3))
    web.scenario(failures=())
    web.run(45)
    assert web.serving == {vm(1), vm(2), vm(3)}


def test_pool_lost_during_rename_keeps_undo() -> None:
    """A pool that a merge loses before its VMs have its new name is still undone when it is back."""
    other = pools(other=1)["pools"][0] | {"sizes": ["Standard_D4s_v5"]}
    web = RunningFleet(**pools() | {"pools": [*pools(blue=3)["pools"], other]}, update=quick())
    web.edit(pools=[*pools(NEW, blue=3)["pools"], other])
    web.one_pass()
    web.command("undo")
    web.run(15)
    web.scenario(failures=(CallFault(Call.OPERATE, CallFailure.TRANSIENT, times=1000),))
    web.edit(pools=[*pools(NEW, front=3)["pools"], other])
    web.one_pass()
    web.edit(pools=[other])
    web.run(2)
    web.scenario(failures=())
    web.edit(pools=[*pools(NEW, front=4)["pools"], other])
    web.run(20)
    assert web.images == {OLD: 5}


def test_twins_renamed_at_once_keep_a_pause() -> None:
    """If two equal pools are renamed together, the VMs of the paused one are not replaced, whichever pool they join."""
    web = RunningFleet(**pools(a=2, b=2), update=quick())
    web.missing = 4  # The harness counts VMs under their former names.
    paused = {name for name in web.vms if web.region.vm(name).tags[tags.POOL] == "b"}
    web.command("pause", "b")
    web.edit(**pools(NEW, a=2, b=2))
    web.one_pass()
    web.edit(**pools(NEW, c=2, d=2))
    web.run(40)
    assert paused <= web.serving


def test_merged_pause_keeps_undo() -> None:
    """An undone rollout stays undone if its pool is merged with a smaller, paused one."""
    web = RunningFleet(**pools(a=4, b=1), update=quick())
    web.missing = 5  # The harness counts VMs under their former names.
    web.command("pause", "b")
    web.edit(**pools(NEW, a=4, b=1))
    web.one_pass()
    web.command("undo", "a")
    web.run(15)
    web.edit(**pools(NEW, c=5))
    web.run(10)
    assert (web.rollout.state, web.images) == ("RolledBack", {OLD: 5})


def test_merged_pause_keeps_proven_image() -> None:
    """A merged pool is rolled back to the image of most of its VMs, not to that of a small, paused pool."""
    both = [*pools(NEW, a=4)["pools"], *pools(OLD, b=1)["pools"]]
    web = RunningFleet(**pools() | {"pools": both}, update=quick())
    web.missing = 5  # The harness counts VMs under their former names.
    web.region.add(BadTemplate(image="3.0.0"))
    web.command("pause", "b")
    web.edit(**pools("3.0.0", a=4, b=1))
    web.one_pass()
    web.edit(**pools("3.0.0", c=5))
    web.run(3)
    web.command("resume", "c")
    web.run(90)
    assert web.images[NEW] >= 4


def test_locked_vm_stops_no_rollback() -> None:
    """A bad image is rolled back in a renamed pool, although a lock keeps one VM from getting the new name."""
    web = RunningFleet(**pools(blue=2), update=quick(0))
    web.missing = 2  # The harness counts the locked VM under its former name.
    web.region.add(BadTemplate(image=NEW))
    web.edit(**pools(NEW, blue=2))
    web.until(lambda: web.sent("create"))
    web.lock(vm(2), LockLevel.READ_ONLY)
    web.edit(**pools(NEW, front=2))
    web.run(70)
    assert web.images == {OLD: 2}


def test_guard_ignores_unfit_locked_vm() -> None:
    """The guard rejects a plan that leaves too few VMs, although a removed pool has left a locked VM of another size."""
    other = pools(other=1)["pools"][0] | {"sizes": ["Standard_D4s_v5"]}
    web = RunningFleet(**pools() | {"pools": [*pools(a=3)["pools"], other]})
    (left,) = (name for name, found in web.vms.items() if found.tags[tags.POOL] == "other")
    web.lock(left, LockLevel.READ_ONLY)
    web.edit(**pools(a=3))
    web.run(10)
    wants_three = web.fleet
    web.edit(**pools(a=2))
    seen = web.preview()
    violations = guard.check(wants_three, seen.observed, seen.plan, seen.observed.observed_at)
    assert "the fleet would be left with 2 VMs; the spec wants 3" in violations


def test_renamed_pool_is_resumed() -> None:
    """The pause of a pool does not come back from its former name, which its VMs still have."""
    web = RunningFleet(**pools(blue=1), update=quick())
    web.command("pause")
    web.scenario(failures=(CallFault(Call.OPERATE, CallFailure.TRANSIENT, times=1000),))
    web.edit(**pools(front=1))
    web.one_pass()
    web.command("resume", "front")
    web.run(2)
    web.scenario(failures=())
    web.edit(**pools(NEW, front=1))
    web.run(30)
    assert web.images == {NEW: 1}


def test_resized_vm_is_tagged_first() -> None:
    """A VM of an unlisted size stays in a renamed and edited pool that grows, and that is too large to be tagged in one pass."""
    count = MAX_TAGS_PER_PASS + 1
    web = RunningFleet(**pools(blue=count))
    web.region.world.store(replace(web.region.vm(vm(count)), size="Standard_D4s_v5"))
    web.edit(**pools(NEW, front=count + 1))
    web.run(4)
    assert web.names("create") == [vm(count + 1)]


def test_regular_base_follows_its_pool() -> None:
    """The Regular VMs of a Spot pool that is renamed and resized stay with it, although a new pool has their size."""
    (mixed,), (other,) = pools(blue=2)["pools"], pools(NEW, db=1)["pools"]
    mixed |= {"spot": {"baseRegular": 1}}
    web = RunningFleet(**pools() | {"pools": [mixed]})
    web.edit(pools=[mixed | {"name": "front", "sizes": ["Standard_D4s_v5"]}, other])
    web.run(1)
    assert {web.vms[vm(serial)].tags[tags.POOL] for serial in (1, 2)} == {"front"}


def test_successor_stays_out_of_neighbour() -> None:
    """A successor in a pool that is renamed and edited does not join an empty Spot pool that only has its template."""
    burst = pools(burst=0)["pools"][0] | {"sizes": ["Standard_D4s_v5"], "spot": {}}
    web = RunningFleet(update=quick(), **pools() | {"pools": [*pools(steady=1)["pools"], burst]})
    web.ask(vm(1))
    web.until(lambda: web.sent("create"))
    web.edit(pools=[*pools(NEW, front=1)["pools"], burst | {"replicas": 1}])
    web.run(1)
    assert web.vms[vm(2)].tags[tags.POOL] == "front"


def test_regular_pool_joins_no_mix() -> None:
    """The VMs of a Regular pool that is renamed and edited do not join an empty Spot pool because it has a Regular base."""
    burst = pools(burst=0)["pools"][0] | {"sizes": ["Standard_D4s_v5"], "spot": {"baseRegular": 1}}
    web = RunningFleet(update=quick(), **pools() | {"pools": [*pools(steady=2)["pools"], burst]})
    web.edit(pools=[*pools(NEW, front=2)["pools"], burst | {"replicas": 2}])
    web.run(1)
    assert {web.vms[vm(serial)].tags[tags.POOL] for serial in (1, 2)} == {"front"}


def test_fallback_follows_its_pool() -> None:
    """A VM that is Regular for lack of Spot capacity stays with its renamed and resized pool, although a new pool has its size."""
    (mixed,), (other,) = pools(blue=1)["pools"], pools(NEW, db=1)["pools"]
    mixed |= {"spot": {"fallbackToRegular": True}}
    web = RunningFleet(**pools() | {"pools": [mixed]})
    web.scenario(capacity=(CapacityLimit(0, priority=Priority.SPOT),))
    web.edit(pools=[mixed | {"replicas": 2}])
    web.converge()
    before = set(web.vms)
    web.edit(pools=[mixed | {"name": "front", "replicas": 2, "sizes": ["Standard_D4s_v5"]}, other])
    web.run(1)
    assert {web.vms[name].tags[tags.POOL] for name in before} == {"front"}


def test_regular_share_follows_its_spot_vm() -> None:
    """If only the Spot VM of a renamed and resized mix has got the new name, the Regular one follows, and joins no new pool."""
    (mixed,), (other,) = pools(blue=2)["pools"], pools(NEW, db=1)["pools"]
    mixed |= {"spot": {"baseRegular": 1}}
    web = RunningFleet(**pools() | {"pools": [mixed]})
    names = {one.priority: name for name, one in web.vms.items()}
    web.by_hand(names[Priority.SPOT], TagChange({tags.POOL: "front", tags.FORMER_POOL: "blue"}))
    web.edit(pools=[mixed | {"name": "front", "sizes": ["Standard_D4s_v5"]}, other])
    web.run(1)
    assert web.vms[names[Priority.REGULAR]].tags[tags.POOL] == "front"


def test_vm_without_owner_displaces_no_member() -> None:
    """A stopped VM that has lost its owner does not take the one place of a renamed pool from the VM that serves."""
    web = Web(**pools(a=2, b=1))
    web.missing = 1
    web.by_hand(vm(2), PowerOperation.POWER_OFF)
    web.by_hand(vm(2), TagChange({tags.OWNER: None}))
    web.edit(**pools(renamed=1, b=1))
    web.run(5)
    assert web.vms[vm(1)].tags[tags.POOL] == "renamed"


@pytest.mark.parametrize("count", [3, 4])
def test_new_vm_displaces_no_untagged_vm(count: int) -> None:
    """VMs whose tags cannot be written stay in their renamed pool when a rollout or a scale-out adds a VM with another image."""
    web = RunningFleet(**pools(blue=3), update=quick())
    web.scenario(failures=(CallFault(Call.OPERATE, CallFailure.TRANSIENT, times=1000),))
    web.edit(**pools(NEW, front=count))
    web.run(4)
    assert web.names("create") == [vm(4)]
    web.scenario(failures=())
    web.converge()
    assert web.images == {NEW: count}


def test_locked_vms_stay_in_growing_pool() -> None:
    """VMs under a ReadOnly lock stay in a pool that is renamed, edited and enlarged at once."""
    web = RunningFleet(**pools(blue=2))
    web.lock(vm(1), LockLevel.READ_ONLY)
    web.lock(vm(2), LockLevel.READ_ONLY)
    web.edit(**pools(NEW, front=3))
    web.run(20)
    assert (web.names("create"), web.plan.approval) == ([vm(3)], None)


@pytest.mark.parametrize("image", [OLD, NEW], ids=["first-template", "after-rollout"])
def test_merge_replaces_other_sizes(image: str) -> None:
    """If two pools are merged under a new name, a rollout replaces the VMs whose size only one of them had."""
    web = _small_and_large(2, 2)
    web.edit(pools=[*pools(image, blue=2)["pools"], _large(image, large=2)])
    web.converge()
    web.forget()
    unlisted = {name for name, found in web.vms.items() if found.size not in SIZES}
    web.edit(**pools(image, front=4))
    web.run(30)
    assert (set(web.names("delete")), len(web.serving)) == (unlisted, 4)


def _large(image: str = OLD, **replicas: int) -> dict[str, Any]:
    return pools(image, **replicas)["pools"][0] | {"sizes": ["Standard_D4s_v5"]}


def _small_and_large(small: int, large: int) -> RunningFleet:
    both = [*pools(blue=small)["pools"], _large(large=large)]
    return RunningFleet(**pools() | {"pools": both}, update=quick())


def test_renamed_pools_exchange_no_vms() -> None:
    """Two pools that differ only in their sizes keep their own VMs when both are renamed."""
    web = _small_and_large(3, 3)
    web.edit(pools=[*pools(front=3)["pools"], _large(back=3)])
    web.run(20)
    placed = {(found.tags[tags.POOL], found.size) for found in web.vms.values()}
    assert placed == {("front", SIZES[0]), ("back", "Standard_D4s_v5")}
    assert web.sent("create", "delete") == []


def test_merge_continues_change_of_size() -> None:
    """A pool that is merged while it gets the size of the other one gets it for all of its VMs."""
    web = _small_and_large(3, 3)
    web.edit(**pools(blue=3, large=3))
    web.until(lambda: web.sent("delete"))
    web.edit(**pools(front=6))
    web.run(40)
    assert [found.size for found in web.vms.values()] == 6 * SIZES


def _grown_in_turns() -> RunningFleet:
    """Return two pools whose serial numbers alternate more often than a record has ranges."""
    web = _small_and_large(1, 1)
    for count in range(2, MAX_COUNTED + 2):
        web.edit(pools=[*pools(blue=count)["pools"], _large(large=count)])
        web.converge()
    return web


def test_merge_of_pools_with_mixed_numbers() -> None:
    """A merge replaces all VMs of the dropped size, also if the pools have grown in turns."""
    web = _grown_in_turns()
    unlisted = {name for name, found in web.vms.items() if found.size not in SIZES}
    web.edit(**pools(front=len(web.vms)))
    web.run(60)
    assert set(web.names("delete")) == unlisted


def test_merge_waits_for_untagged_vm() -> None:
    """A VM of the dropped size that has no owner during a merge is replaced when it has one again."""
    web = _small_and_large(2, 2)
    owner = web.vms[vm(4)].tags[tags.OWNER]
    web.by_hand(vm(4), TagChange({tags.OWNER: None}))
    web.edit(**pools(front=4))
    web.run(20)
    web.by_hand(vm(4), TagChange({tags.OWNER: owner}))
    web.run(30)
    assert [found.size for found in web.vms.values()] == 4 * SIZES


@dataclass(eq=False)
class _HeldBack(Middleware):
    """Gives no answer to creations, and keeps them for a later arrival."""

    creations: list[Callable[[], Awaitable[object]]] = field(default_factory=list)

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        if change.call is not middleware.Call.CREATE:
            return await call_next()
        self.creations.append(call_next)
        raise OutcomeUnknown("Timeout", "the request timed out")


def _edit_before_arrival(web: RunningFleet, *edits: dict[str, Any]) -> None:
    """Make a pass after each edit. The first creation reaches Azure only then."""
    direct, web.missing = web.provider, 1
    web.provider = late = _HeldBack(direct)
    for spec in edits:
        web.edit(**spec)
        web.one_pass()
    web.provider = direct
    asyncio.run(late.creations[0]())


@pytest.mark.parametrize("name", ["blue", "front"])
def test_merge_replaces_late_vm(name: str) -> None:
    """A VM of the dropped size is replaced, although its creation arrives only after its empty pool was merged."""
    web = _small_and_large(0, 0)
    grown = {"pools": [*pools(blue=0)["pools"], _large(large=1)]}
    _edit_before_arrival(web, grown, pools(**{name: 1}))
    assert web.vms[vm(1)].tags[tags.POOL] == "large"
    web.run(40)
    assert [found.size for found in web.vms.values()] == SIZES


@pytest.mark.parametrize("image", [OLD, NEW])
def test_late_vm_of_renamed_pool(image: str) -> None:
    """A VM whose creation arrives after its empty pool was renamed is replaced only if the image was edited too."""
    web = RunningFleet(**pools(blue=0), update=quick())
    _edit_before_arrival(web, pools(blue=1), pools(image, front=1))
    web.run(40)
    assert (web.images, vm(1) in web.vms) == ({image: 1}, image == OLD)


def test_late_vm_of_unnamed_pool() -> None:
    """A VM of a dropped size is replaced, although its creation arrives only after the fleet was given a pool."""
    web = RunningFleet(replicas=0, sizes=_large(large=0)["sizes"], update=quick())
    _edit_before_arrival(web, {"replicas": 1}, pools(front=1))
    web.run(40)
    assert [found.size for found in web.vms.values()] == SIZES


def test_late_vm_rolls_no_idle_pool() -> None:
    """A late VM with an earlier image starts no rollout in a pool whose own VMs had that before ``update`` was added."""
    web = RunningFleet(**pools(blue=3))
    (edited,) = pools(NEW, blue=3)["pools"]
    web.edit(pools=[edited])
    web.run(3)
    web.edit(update=quick())
    web.run(3)
    _edit_before_arrival(web, {"pools": [edited, *pools(green=1)["pools"]]}, pools(NEW, blue=4))
    web.run(20)
    assert (web.sent("delete"), web.states) == ([], {"Idle"})


@pytest.mark.parametrize("is_resizing", [False, True])
def test_removed_pool_outlasts_lost_tags(*, is_resizing: bool) -> None:
    """VMs that have no tags while an empty pool takes the place of theirs get its size when their tags are back."""
    web = _small_and_large(0, 2)
    if is_resizing:
        web.hold(*web.vms)
        web.edit(pools=[*pools(blue=0)["pools"], _large(large=2) | {"sizes": ["Standard_D8s_v5"]}])
        web.run(3)
        web.hold(*web.vms, value=None)
    before = {name: dict(found.tags) for name, found in web.vms.items()}
    for name, own in before.items():
        web.by_hand(name, TagChange(dict.fromkeys(own)))
    web.edit(**pools(blue=2))
    web.run(5)
    for name, own in before.items():
        web.by_hand(name, TagChange(own))
    web.run(30)
    assert [found.size for found in web.vms.values()] == 2 * SIZES


@pytest.mark.parametrize("spot_vms", [2, 5])
def test_spot_pool_keeps_its_vms(spot_vms: int) -> None:
    """A Regular pool that is renamed and gets another size sends no VMs to the renamed Spot pool with its former size."""
    base, cheap, back = pools(base=2, cheap=2, back=spot_vms)["pools"]
    web = RunningFleet(**pools() | {"pools": [base, cheap | {"spot": {}}]})
    web.edit(pools=[_large(front=2), back | {"spot": {}}])
    web.run(3)
    placed = {(found.tags[tags.POOL], found.priority) for found in web.vms.values()}
    assert placed == {("front", Priority.REGULAR), ("back", Priority.SPOT)}


def test_untagged_vm_keeps_no_foreign_entry() -> None:
    """A resized VM without its tags does not make a later pool inherit the pause and the template of a removed one."""
    web = _small_and_large(2, 0)
    web.command("pause", "large")
    web.region.world.store(replace(web.region.vm(vm(1)), size="Standard_D8s_v5"))
    web.by_hand(vm(1), TagChange({tags.OWNER: None}))
    web.edit(**pools(blue=2))
    web.run(10)
    web.edit(pools=[*pools(blue=2)["pools"], *pools(NEW, api=2)["pools"]])
    web.run(10)
    assert (web.images[NEW], web.plan.rollouts[1].state) == (2, "Idle")


def test_removed_pool_starts_no_rollout() -> None:
    """A VM without an owner starts no rollout in another pool while its own waits for the approval of its removal."""
    web = _small_and_large(2, 2)
    web.by_hand(vm(4), TagChange({tags.OWNER: None}))
    web.edit(**pools(blue=2))
    web.run(10)
    assert web.states == {"Idle"}


def test_merge_leaves_later_resized_vm() -> None:
    """A VM that a person resizes after a merge stays, although held VMs with numbers on both sides are still due."""
    web = _grown_in_turns()
    web.hold(*(name for name, found in web.vms.items() if found.size not in SIZES))
    web.edit(**pools(front=len(web.vms)))
    web.settle("Done")
    resized = sorted(name for name, found in web.vms.items() if found.size in SIZES)[4]
    web.region.world.store(replace(web.region.vm(resized), size="Standard_D8s_v5"))
    web.run(15)
    assert web.sent("delete") == []


@pytest.mark.parametrize("mix", [{"fallbackToRegular": True}, {"baseRegular": 1}])
def test_renamed_mix_keeps_its_regular_vm(mix: dict[str, Any]) -> None:
    """The only VM of a renamed Spot mix is Regular, and does not join a new Regular pool that would replace it for its size."""
    (mixed,) = pools(blue=1)["pools"]
    mixed |= {"spot": mix}
    web = RunningFleet(**pools() | {"pools": [mixed | {"replicas": 0}]}, update=quick())
    web.scenario(capacity=(CapacityLimit(0, priority=Priority.SPOT),))
    web.edit(pools=[mixed])
    web.converge()
    (name,) = web.vms
    web.edit(pools=[mixed | {"name": "front", "replicas": 2}, _large(batch=3)])
    web.run(1)
    assert web.vms[name].tags[tags.POOL] == "front"


def test_later_pool_inherits_no_merged_entry() -> None:
    """While a VM of a merged pool has no owner, a new pool gets neither the pause nor the template of that pool."""
    web = RunningFleet(**pools(blue=2, green=1), update=quick())
    web.command("pause", "green")
    web.by_hand(vm(3), TagChange({tags.OWNER: None}))
    web.edit(**pools(blue=3))
    web.run(10)
    web.edit(pools=[*pools(blue=3)["pools"], *pools(NEW, api=2)["pools"]])
    web.run(10)
    assert (web.images[NEW], web.plan.rollouts[1].state) == (2, "Idle")


@pytest.mark.parametrize(("before", "after"), [({}, {"spot": {}}), ({"spot": {}}, {})])
def test_renamed_pool_changes_its_priority(before: dict[str, Any], after: dict[str, Any]) -> None:
    """The VMs join the pool with their template and size, not a new one that has their priority and would replace them."""
    blue, front = pools(blue=2, front=4)["pools"]
    web = RunningFleet(**pools() | {"pools": [blue | before]}, update=quick())
    names = list(web.vms)
    web.edit(pools=[front | after, _large(batch=2) | before])
    web.run(1)
    assert {web.vms[name].tags[tags.POOL] for name in names} == {"front"}


@pytest.mark.parametrize("mix", [{"fallbackToRegular": True}, {"baseRegular": 1}])
def test_growing_mix_takes_no_foreign_vm(mix: dict[str, Any]) -> None:
    """The VMs of a Regular pool that is renamed and resized stay together, although a renamed mix has their size and room."""
    base, cheap, back = pools(base=3, cheap=2, back=3)["pools"]
    web = RunningFleet(**pools() | {"pools": [base, cheap | {"spot": mix}]})
    web.edit(pools=[_large(front=3), back | {"spot": mix}])
    web.run(1)
    assert {web.vms[vm(serial)].tags[tags.POOL] for serial in (1, 2, 3)} == {"front"}


def test_resized_pools_keep_their_priorities() -> None:
    """Spot VMs do not join a renamed Regular pool that gets their size, if its own VMs have no other place."""
    (base,), spot = pools(base=2)["pools"], {"spot": {}}
    web = RunningFleet(**pools() | {"pools": [_large(cheap=2) | spot, base]})
    web.edit(pools=[_large(front=2), _large(back=2) | spot | {"sizes": ["Standard_D8s_v5"]}])
    web.run(1)
    placed = {(found.tags[tags.POOL], found.priority) for found in web.vms.values()}
    assert placed == {("front", Priority.REGULAR), ("back", Priority.SPOT)}


@pytest.mark.parametrize("has_twin", [False, True])
def test_vm_left_out_keeps_its_entry(*, has_twin: bool) -> None:
    """A VM whose renamed pool has no place for it before it gets its tag is updated when it joins a pool with another image."""
    others = pools(twin=1)["pools"] if has_twin else []
    web = renamed_without_tags(*others)
    web.missing = 1  # The harness counts the VM under its former name.
    web.edit(pools=[*pools(front=0)["pools"], *others])
    web.run(2)
    web.edit(pools=[*pools(front=0)["pools"], *others, *pools(NEW, back=1)["pools"]])
    web.run(30)
    assert (web.images[NEW], web.images[OLD]) == (1, len(others))


def _with_vm_left_out(web: RunningFleet, *others: dict[str, Any]) -> None:
    """Rename the pool ``blue`` of three VMs to ``front`` and shrink it, while a lock keeps the third VM under the former name."""
    web.missing = 5  # The harness counts the VMs under their former names.
    web.lock(
        max(n for n, one in web.vms.items() if one.tags[tags.POOL] == "blue"), LockLevel.READ_ONLY
    )
    for replicas in (3, 2):
        web.edit(pools=[*others, *pools(front=replicas)["pools"]])
        web.run(3)


def test_vm_left_out_loses_no_pause() -> None:
    """A pause of the renamed pool holds when the rename is reverted, although a VM without a pool has kept the former name."""
    web = RunningFleet(**pools(blue=3), update=quick())
    _with_vm_left_out(web)
    web.command("pause", "front")
    web.edit(**pools(NEW, front=2))
    web.run(3)
    web.edit(**pools(NEW, blue=3))
    web.run(40)
    assert not web.sent("delete")


@pytest.mark.parametrize("has_twin", [False, True])
def test_vm_left_out_restores_no_pause(*, has_twin: bool) -> None:
    """A pool that is resumed after its rename stays so when it takes the last VM back, also beside an equal pool that is paused."""
    others = pools(twin=1)["pools"] if has_twin else []
    web = RunningFleet(**pools() | {"pools": [*others, *pools(blue=3)["pools"]]}, update=quick())
    web.command("pause")
    _with_vm_left_out(web, *others)
    web.command("resume", "front")
    web.run(3)
    web.edit(pools=[*others, *pools(NEW, front=3)["pools"]])
    web.run(40)
    assert web.images[NEW] == 2


def test_vm_left_out_follows_no_twin() -> None:
    """The pause of a renamed pool survives a further rename, although no VM shows which of two equal pools has its entry."""
    twin = pools(twin=1)["pools"]
    web = RunningFleet(**pools() | {"pools": [*twin, *pools(blue=3)["pools"]]}, update=quick())
    locked = [name for name, one in web.vms.items() if one.tags[tags.POOL] == "blue"]
    for name in sorted(locked)[:-1]:
        web.lock(name, LockLevel.READ_ONLY)
    _with_vm_left_out(web, *twin)
    web.command("pause", "front")
    web.run(3)
    for name in locked:
        web.region.remove_lock(web.fleet.ref.instance_id(name))
    web.edit(pools=[*twin, *pools(NEW, last=3)["pools"]])
    web.run(30)
    assert web.images == {OLD: 4}


def test_vm_left_out_takes_no_foreign_pause() -> None:
    """A VM that its renamed pool has left out is updated in a new pool, although a pool that had an equal entry is paused."""
    twin = pools(twin=1)["pools"]
    web = RunningFleet(**pools() | {"pools": [*twin, *pools(blue=3)["pools"]]}, update=quick())
    _with_vm_left_out(web, *twin)
    web.region.remove_lock(web.fleet.ref.instance_id(vm(4)))
    web.command("pause", "twin")
    web.run(3)
    web.edit(pools=[*twin, *pools(front=2)["pools"], *pools(NEW, back=1)["pools"]])
    web.run(40)
    assert web.images == {OLD: 3, NEW: 1}


def _fail_creations(web: RunningFleet, count: int) -> None:
    now = web.region.clock.elapsed
    web.scenario(creations=(CreationFault(CreationOutcome.ALLOCATION_FAILED, count, at=now),))


@pytest.mark.parametrize(
    ("before", "after", "minutes"), [(1, 1, 5), (1, 1, 120), (2, 1, 5), (2, 0, 5)]
)
def test_failed_creations_follow_a_rename(before: int, after: int, minutes: int) -> None:
    """A pool whose only VMs are failed creations is renamed without an approval, also if it shrinks."""
    web = RunningFleet(**pools(blue=0, other=1))
    _fail_creations(web, before)
    web.edit(**pools(blue=before, other=1))
    web.until(lambda: web.sent("create"))
    web.skip(minutes)
    web.edit(**pools(front=after, other=1))
    web.converge(30)
    assert len(web.names("delete")) == before


@pytest.mark.parametrize("unrelated", [{}, {"batch": 1}])
def test_old_failure_needs_its_approval(unrelated: dict[str, int]) -> None:
    """A failed creation that is too old to prove that it never ran is not guessed into a pool without VMs, and deleted there."""
    web = RunningFleet(**pools(blue=0, other=1))
    _fail_creations(web, 1)
    web.edit(**pools(blue=1, other=1))
    web.until(lambda: web.sent("create"))
    web.skip(120)
    web.edit(pools=pools(front=0, other=1)["pools"] + pools(NEW, **unrelated)["pools"])
    web.run(10)
    assert (web.names("delete"), web.stalled) == ([], "ApprovalNeeded")
    web.approve()
    web.converge(30)


class _KeepingFleet(ScalingFleet):
    """The deallocated VMs of one pool use no surge of another."""

    def ceiling(self) -> int:
        return super().ceiling() + len(self.deallocated)


def test_failed_creation_misleads_no_kept_vm() -> None:
    """Kept VMs go to the renamed pool with their template, although a failed creation of another pool has their size."""

    def scaled(**least: int) -> list[dict[str, Any]]:
        return [
            {"name": name, "sizes": SIZES, "template": template(image), "autoscale": rules}
            for (name, count), image in zip(least.items(), (OLD, NEW), strict=True)
            for rules in [autoscale(count, 4, stabilizationMinutes=1)]
        ]

    spec = pools() | {"pools": scaled(blue=0, green=2)}
    web = _KeepingFleet(0, **spec, scaleIn={"how": "Deallocate"}, update=quick())
    web.missing, kept = 2, set(web.vms)
    web.edit(pools=scaled(blue=0, green=0))
    web.run(40)
    _fail_creations(web, 1)
    web.edit(pools=scaled(blue=1, green=0))
    web.until(lambda: web.sent("create"))
    web.skip(5)
    web.edit(pools=scaled(front=1, back=2))
    web.run(30)
    assert {name for name in web.serving if web.vms[name].tags[tags.POOL] == "back"} == kept


def test_failed_creation_beside_another_rename() -> None:
    """Two pools are renamed without an approval, although the only VM of one is a failed creation."""
    web = RunningFleet(**pools(blue=0, green=1))
    _fail_creations(web, 1)
    web.edit(**pools(blue=1, green=1))
    web.until(lambda: web.sent("create"))
    web.skip(5)
    web.edit(**pools(front=1, back=1))
    web.run(30)
    assert (web.stalled, web.names("delete")) == (None, [vm(2)])


def _with_untagged_original(lost: Collection[str] = (), **spec: Any) -> RunningFleet:
    """A fleet whose last VM has lost some tags, or else all, just when its successor began to serve."""
    web = RunningFleet(**spec, update=quick(), drain={"timeoutMinutes": 3})
    last = len(web.vms)
    web.ask(vm(last))
    web.until(lambda: vm(last + 1) in web.serving)
    web.by_hand(vm(last), TagChange(dict.fromkeys(lost or web.vms[vm(last)].tags)))
    web.forget()
    return web


@pytest.mark.parametrize("left", [{"a": 2}, {"a": 2, "c": 0}, {"c": 0}])
def test_successor_follows_no_untagged_vm(left: dict[str, int]) -> None:
    """If a pool is removed while a VM that lost its tags has a successor, that waits for the approval and displaces no VM."""
    web = _with_untagged_original(**pools(a=2, b=2))
    web.edit(**pools(**left))
    web.run(20)
    assert (web.stalled, web.requests) == ("ApprovalNeeded", [])


@pytest.mark.parametrize("replicas", [3, 4])
def test_successor_follows_into_no_full_pool(replicas: int) -> None:
    """If only some VMs of a removed pool fit into another one, the successor of a VM without an owner displaces none there."""
    web = _with_untagged_original([tags.OWNER], **pools(a=2, b=3))
    web.edit(**pools(a=replicas))
    web.run(20)
    assert (web.stalled, web.sent("drain", "delete")) == ("ApprovalNeeded", [])


def test_successor_keeps_place_for_its_original() -> None:
    """A successor that fills another pool is followed only by the VM that it replaces, so that pool loses none of its own."""
    spec = pools(NEW, a=2, b=3)
    spec["pools"][1]["template"] = template(OLD)
    web = RunningFleet(**spec, update=quick(), drain={"timeoutMinutes": 3})
    web.ask(vm(5))
    web.edit(**pools(NEW, a=2, b=3))
    web.until(lambda: vm(6) in web.serving)
    web.edit(**pools(NEW, a=3))
    web.run(30)
    assert (web.stalled, web.names("delete")) == ("ApprovalNeeded", [vm(5)])


def _split_from_its_original(minutes: int) -> RunningFleet:
    """A fleet in which a withdrawn successor has become the only VM of pool d, while its original went to pool c."""
    web = RunningFleet(**pools(x=2, a=3), update=quick(), drain={"timeoutMinutes": 3})
    web.ask(vm(5))
    web.until(lambda: vm(6) in web.vms)
    web.withdraw(vm(5))
    web.edit(**pools(x=2, c=3, d=1))
    web.until(lambda: web.vms[vm(6)].tags[tags.POOL] == "d")
    web.run(minutes)
    return web


def test_successor_in_another_pool_loses_tag() -> None:
    """A successor that a split gives to another pool than its original is an ordinary VM there."""
    assert tags.REPLACES not in _split_from_its_original(30).vms[vm(6)].tags


@pytest.mark.parametrize(
    ("left", "stalled"),
    [
        ({"x": 5, "d": 1}, None),
        ({"x": 2, "e": 3, "d": 1}, None),
        ({"x": 2, "c": 3, "e": 1}, None),
        ({"x": 2, "c": 3}, "ApprovalNeeded"),
        ({"x": 2, "d": 1}, "ApprovalNeeded"),
    ],
)
def test_parted_vms_share_no_place(left: dict[str, int], stalled: str | None) -> None:
    """An edit right after a split does not bring a successor and its original together again, which would cost a VM."""
    web = _split_from_its_original(0)
    web.edit(**pools(**left))
    web.run(30)
    assert (web.stalled, web.names("create"), web.sent("delete")) == (stalled, [vm(6)], [])


def test_two_renames_are_no_split() -> None:
    """A successor that a lock has kept from the tags of two renames still shares the place of its original."""
    web = RunningFleet(**pools(a=3), update=quick(), drain={"timeoutMinutes": 3})
    web.ask(vm(3))
    web.until(lambda: vm(4) in web.vms)
    web.lock(vm(4), LockLevel.READ_ONLY)
    web.edit(**pools(c=3))
    web.one_pass()
    web.edit(**pools(e=3))
    web.run(20)
    web.region.remove_lock(web.fleet.ref.instance_id(vm(4)))
    web.run(40)
    assert (web.stalled, web.names("create"), web.names("delete")) == (None, [vm(4)], [vm(3)])


def test_undone_split_continues_replacement() -> None:
    """If a split is undone at once, a successor and its original share their place again."""
    web = RunningFleet(**pools(a=3), update=quick(), drain={"timeoutMinutes": 3})
    web.edit(**pools(NEW, a=3))
    web.until(lambda: vm(4) in web.vms)
    web.edit(pools=[*pools(main=3)["pools"], *pools(NEW, canary=1)["pools"]])
    web.run(1)
    web.edit(**pools(NEW, a=3))
    web.run(60)
    assert (web.stalled, len(web.sent("create")), web.images) == (None, 3, {NEW: 3})


def test_successor_follows_no_adopted_vm() -> None:
    """A VM that is adopted into another pool does not take its successor along, past the approval for their removed pool."""
    spec = pools(a=4, b=1)
    spec["pools"][1] |= {"sizes": ["Standard_D4s_v5"], "template": template(NEW)}
    web = _with_untagged_original(**spec)
    web.edit(**pools(a=5), adopt=[vm(5)])
    web.run(20)
    assert (web.stalled, web.sent("drain", "delete")) == ("ApprovalNeeded", [])


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ({"a": 2, "b": 1}, {"a": 2, "c": 1}),
        ({"a": 2, "b": 1}, {"a": 3}),
        ({"a": 2, "b": 1}, {"c": 2, "d": 1}),
        ({"b": 2}, {"c": 1, "d": 1}),
    ],
)
def test_successor_of_untagged_vm_is_renamed(before: dict[str, int], after: dict[str, int]) -> None:
    """The successor of a VM that lost its tags gets the place of that VM in a renamed, merged or split pool."""
    web = _with_untagged_original(**pools(**before))
    web.edit(**pools(**after))
    web.run(20)
    found = [one.tags[tags.POOL] for one in web.vms.values() if tags.POOL in one.tags]
    assert {name: found.count(name) for name in found} == after
    assert (web.stalled, web.sent("create", "delete")) == ("UnknownMember", [])
