"""An edit of ``autoscale`` that lowers the count needs the approval of a large deletion; demand that falls does not."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core.autoscale import overrides
from controller.core.model import tags
from controller.core.model.autoscale import Override
from controller.core.model.observed import Removal
from controller.core.plan import observe_context, plan
from controller.core.protection.large_removal import is_requested, parse, removal_of
from providers.base import LockLevel, TagChange
from providers.operations import SingleDelete
from tests.harness.running_fleet import RunningFleet, pools, vm
from tests.harness.scaling_fleet import TARGET, ScalingFleet, autoscale

pytestmark = pytest.mark.slow

FAIR = {"name": "fair", "date": "2099-01-05", "readyAt": "08:00", "until": "18:00"}
LOST_METRICS = autoscale(metrics=[], schedules=[FAIR | {"minReplicas": 6}])


def with_target(factor: float) -> dict[str, Any]:
    return autoscale(metrics=[{"name": "load", "targetPerMember": TARGET * factor}])


def busy(members: int = 16) -> ScalingFleet:
    web = ScalingFleet(members, autoscale=autoscale())
    web.reach(members)
    web.forget()
    return web


@pytest.mark.parametrize("edited", [LOST_METRICS, with_target(10)], ids=["lost", "typo"])
def test_edit_waits_and_can_be_reverted(edited: dict[str, Any]) -> None:
    """The count stays while the edit waits, also for a new process, and reverting it keeps all VMs."""
    web = busy()
    web.edit(autoscale=edited)
    web.run(20)
    web.new_process()
    web.run(20)
    assert (web.stalled, web.recorded()) == ("ApprovalNeeded", 16)
    assert web.as_command(dry_run=True).plan.approval == web.plan.approval
    web.edit(autoscale=autoscale())
    web.run(3)
    assert (web.requests, web.plan.approval) == ([], None)


@pytest.mark.parametrize("restarts", [False, True])
def test_lost_tags_approve_nothing(*, restarts: bool) -> None:
    """An edit still waits after a tool has removed the tags of the scale set."""
    web = busy()
    web.edit(autoscale=LOST_METRICS)
    web.run(2)
    web.write_tags({})
    if restarts:
        web.new_process()
    web.run(20)
    assert (web.requests, web.stalled) == ([], "ApprovalNeeded")


def test_lost_vms_approve_nothing() -> None:
    """An edit still waits while VMs are missing that the count brings back."""
    web = busy()
    web.edit(autoscale=with_target(4))
    web.run(2)
    for name in sorted(web.vms)[:4]:
        web.region.delete_one(web.fleet.ref, name)
    web.skip(5)
    web.run(20)
    assert (len(web.vms), web.sent("delete"), web.stalled) == (16, [], "ApprovalNeeded")


def test_lost_tags_are_no_edit() -> None:
    """A daemon that has seen the tags follows falling demand without an approval after they are lost."""
    web = busy()
    web.needs = 1
    web.run(2)
    web.write_tags({})
    web.until(lambda: web.sent("delete"), 40)
    assert not any(done.report.plan.approval for done in web.passes)


def test_restored_tags_are_no_growth() -> None:
    """A count that fell while the VMs lacked their tags does not rise again when they have them back."""
    web = busy()
    owner = web.tags[tags.OWNER]
    for name in web.vms:
        web.by_hand(name, TagChange({tags.OWNER: None}))
    web.needs = 1
    web.scale(2)
    web.run(3)
    for name in web.vms:
        web.by_hand(name, TagChange({tags.OWNER: owner}))
    web.one_pass()
    assert web.recorded() == 2


def test_approval_works_once() -> None:
    """After the approval the pool shrinks to the end, and the token does not approve the same edit again."""
    web = busy()
    web.edit(autoscale=with_target(4))
    web.until(lambda: web.plan.awaits_approval, 5)
    web.approve()
    web.reach(4)
    web.edit(autoscale=autoscale())
    web.reach(16)
    web.edit(autoscale=with_target(4))
    web.until(lambda: web.plan.awaits_approval, 5)


def test_lower_minimum() -> None:
    """Lowering a `minReplicas` that holds the count is an edit, also if no daemon has seen the earlier one."""
    web = ScalingFleet(None, autoscale=autoscale(16))
    web.needs = 1
    web.edit(autoscale=autoscale(2))
    web.run(20)
    assert (web.requests, web.stalled) == ([], "ApprovalNeeded")


def test_demand_that_falls() -> None:
    """Demand that falls needs no approval, also together with a higher minimum or under a tag of version 0.2.0."""
    web = busy()
    web.write_tags(web.tags | {tags.REPLICAS: "e3b0=16/16"})
    web.run(2)
    web.needs = 1
    web.edit(autoscale=autoscale(3))
    web.until(lambda: web.sent("delete"), 40)
    assert not any(one.report.plan.approval for one in web.passes)


def test_small_edits_add_up() -> None:
    """An edit that is too small for an approval counts for other fleets, and waits if their sum is large."""
    web = busy(10)
    web.edit(autoscale=with_target(5))
    web.one_pass()
    seen, now, groups = web.last.observed, web.region.clock.now, frozenset({"source"})
    assert is_requested(web.fleet, seen, web.plan)
    together = replace(seen, others=(Removal(groups, 10, 8),))
    assert plan(web.fleet, together, web.memory, now).approval.in_large_removal
    web.run(2)
    assert web.plan.approval is None
    assert removal_of(web.fleet, web.preview().observed, groups, now).removed == 8


class Spare(ScalingFleet):
    """A fleet with `spare: Zone`."""

    def ceiling(self) -> int:
        """How many VMs may run."""
        return 6


def test_override_gets_spare_vms() -> None:
    """An override from 2 to 4 replicas in three zones gives 6 VMs, of which 2 are spare."""
    web = Spare(replicas=2, spare="Zone")
    web.scale(4)
    web.reach(6)
    wanted = web.plan.counts[""]
    assert (wanted.written, wanted.override, wanted.spare, wanted.count) == (2, 4, 2, 6)
    assert "adds 2 VMs to 4 replicas" in web.said


def test_only_vm_is_not_spare() -> None:
    """If `spare: Zone` is added during an override to one VM, that VM is the replica."""
    web = Spare(replicas=3)
    web.scale(1)
    web.reach(1)
    web.edit(replicas=2, spare="Zone")
    web.one_pass()
    wanted = web.plan.counts[""]
    assert (wanted.override, wanted.spare) == (1, 0)


@pytest.mark.parametrize("is_minimum", [False, True])
@pytest.mark.parametrize("restarts", [False, True])
def test_edit_during_an_override(*, is_minimum: bool, restarts: bool) -> None:
    """An override that holds the count does not hide an edit, which would delete the VMs when it ends."""
    web = busy()
    web.scale(16, 5, is_minimum=is_minimum)
    web.edit(autoscale=with_target(10))
    if restarts:
        web.new_process()
    web.run(25)
    assert (web.requests, web.stalled) == ([], "ApprovalNeeded")


def peak(web: ScalingFleet, minutes: int) -> list[dict[str, Any]]:
    now = web.region.clock.now
    start, end = now - timedelta(minutes=1), now + timedelta(minutes=minutes)
    return [
        {"name": "peak", "readyAt": f"{start:%H:%M}", "until": f"{end:%H:%M}", "minReplicas": 16}
    ]


def test_edit_during_a_schedule() -> None:
    """Metrics that are lost while a schedule holds the count need the approval, too."""
    web = busy()
    schedules = peak(web, 8)
    web.edit(autoscale=autoscale(schedules=schedules))
    web.run(2)
    web.edit(autoscale=autoscale(schedules=schedules, metrics=[]))
    web.run(30)
    assert (web.requests, web.stalled) == ([], "ApprovalNeeded")


def test_small_edit_during_a_schedule() -> None:
    """The VMs that only a schedule wants are not taken for a part of the edit."""
    web = busy()
    schedules = peak(web, 8)
    web.edit(autoscale=autoscale(schedules=schedules))
    web.run(2)
    web.needs = 4
    web.edit(autoscale=with_target(2) | {"schedules": schedules})
    web.until(lambda: web.sent("delete"), 40)
    assert not any(one.report.plan.approval for one in web.passes)


@pytest.mark.parametrize(
    "edited",
    [autoscale(schedules=[FAIR | {"minReplicas": 6}]), with_target(0.5)],
    ids=["added schedule", "lower target"],
)
def test_edit_that_lowers_nothing(edited: dict[str, Any]) -> None:
    """While the count follows falling demand, an edit that can only raise it needs no approval."""
    web = busy()
    web.needs = 1
    web.run(2)
    web.edit(autoscale=edited)
    web.until(lambda: web.sent("delete"), 40)
    assert not any(one.report.plan.approval for one in web.passes)


@pytest.mark.parametrize("restarts", [False, True])
def test_autoscale_in_place_of_replicas(*, restarts: bool) -> None:
    """Rules that leave far fewer VMs than the `replicas` before them need the approval."""
    web = ScalingFleet(16, replicas=16)
    web.edit(replicas=None, autoscale=LOST_METRICS)
    if restarts:
        web.new_process()
    web.run(25)
    assert (web.requests, web.stalled) == ([], "ApprovalNeeded")


def test_autoscale_in_place_of_overridden_replicas() -> None:
    """An override for the `replicas` before them does not let such rules pass without the approval."""
    web = ScalingFleet(16, replicas=16)
    web.scale(16, 5)
    web.edit(replicas=None, autoscale=LOST_METRICS)
    web.run(35)
    assert (web.requests, web.stalled) == ([], "ApprovalNeeded")


@pytest.mark.parametrize(
    ("spec", "edit", "deleted"),
    [({"replicas": 16}, {"replicas": 1}, 15), (pools(a=6, b=10), pools(a=0, b=1), 6)],
    ids=["one pool", "two pools"],
)
def test_override_while_an_edit_waits(spec: Any, edit: Any, deleted: int) -> None:
    """An override needs consent if its end would carry out a part of an edit that waits for approval."""
    web = ScalingFleet(**spec)
    web.edit(**edit)
    seen, now = web.preview(), web.region.clock.now
    context = observe_context(web.fleet, seen.observed, seen.memory, now)
    keeping = Override(16, now + timedelta(hours=1), "ana", "test", is_minimum=False)
    consent = overrides.needed_consent(context, context.fleet.pools[0], keeping)
    assert (consent or "").startswith(f"{deleted} of 16 VMs would be deleted when the override")


def test_override_takes_a_removed_pool() -> None:
    """An override needs consent if VMs of a removed pool would join for it, and be deleted at its end."""
    web = ScalingFleet(**pools(a=3, b=1))
    web.edit(**pools(renamed=0, b=1))
    seen, now = web.preview(), web.region.clock.now
    context = observe_context(web.fleet, seen.observed, seen.memory, now)
    wanted = Override(2, now + timedelta(hours=1))
    consent = overrides.needed_consent(context, context.fleet.pools[0], wanted)
    assert (consent or "").startswith("2 of 3 VMs would be deleted when the override")


def test_autoscaled_override_takes_a_removed_pool() -> None:
    """An override of an autoscaled pool needs consent if VMs of a removed pool would join for it."""
    spec = pools(b=1, a=3)
    scaled = spec["pools"][0]
    scaled["autoscale"] = autoscale(scaled.pop("replicas"), 10)
    web = ScalingFleet(1, **spec)
    web.edit(pools=[scaled])
    seen, now = web.preview(), web.region.clock.now
    context = observe_context(web.fleet, seen.observed, seen.memory, now)
    wanted = Override(4, now + timedelta(hours=1))
    consent = overrides.needed_consent(context, context.fleet.pools[0], wanted)
    assert (consent or "").startswith("3 of 4 VMs would be deleted when the override")


@pytest.mark.parametrize(("replicas", "override"), [(1, 16), (16, 1)])
def test_override_counts_vms_without_tags(replicas: int, override: int) -> None:
    """An override needs consent if it, or its end, would delete many VMs once these have their tags back."""
    web = ScalingFleet(replicas=16)
    web.edit(replicas=replicas)
    for record in web.vms.values():
        web.region.world.store(replace(record, tags={}))
    seen, now = web.preview(), web.region.clock.now
    context = observe_context(web.fleet, seen.observed, seen.memory, now)
    wanted = Override(override, now + timedelta(hours=1))
    consent = overrides.needed_consent(context, context.fleet.pools[0], wanted)
    assert (consent or "").startswith("15 of 16 VMs would be deleted")


@pytest.mark.parametrize("is_edit_first", [False, True])
def test_withdrawn_override_approves_nothing(*, is_edit_first: bool) -> None:
    """An override down to what an edit leaves does not approve that edit, if it is cancelled before its VMs are gone."""
    web = busy()
    web.hold(*web.vms)
    if is_edit_first:
        web.edit(autoscale=with_target(10))
        web.run(2)
    web.scale(2)
    web.edit(autoscale=with_target(10))
    web.run(2)
    web.scale(None)
    web.hold(*web.vms, value=None)
    web.run(20)
    assert (web.sent("delete"), web.stalled) == ([], "ApprovalNeeded")


def minimums(**least: int) -> dict[str, Any]:
    spec = pools(**least)
    for pool in spec["pools"]:
        pool["autoscale"] = {"minReplicas": pool.pop("replicas"), "maxReplicas": 8}
    return spec


@pytest.mark.parametrize("minutes", [2, 20])
@pytest.mark.parametrize(("second", "waits"), [(5, False), (4, True)])
def test_edits_of_two_pools_add_up(second: int, minutes: int, *, waits: bool) -> None:
    """What one pool has lost for a small edit, or has yet to lose, counts towards the next edit of another pool."""
    web = ScalingFleet(**minimums(a=8, b=8))
    web.edit(**minimums(a=1, b=8))
    web.run(minutes)
    web.edit(**minimums(a=1, b=second))
    web.run(35)
    assert web.plan.awaits_approval == waits
    if waits:
        web.approve()
    web.until(lambda: len(web.vms) == 1 + second, 180)


def test_forgotten_edit_with_a_removed_pool() -> None:
    """An edit that waits with a removed pool records no deletion, and holds other fleets only for 30 minutes."""
    web, groups = ScalingFleet(**minimums(a=8, b=2)), frozenset({"source"})
    web.edit(**minimums(a=3))
    web.run(35)
    assert removal_of(web.fleet, web.last.observed, groups, web.region.clock.now).removed == 0
    assert (web.stalled, parse(web.tags[tags.SCALED_IN]).before) == ("ApprovalNeeded", 0)


def test_lost_vm_approves_no_edit() -> None:
    """An edit that would delete eleven VMs still waits when one of them is lost, until it is approved."""
    web = RunningFleet(replicas=15)
    web.edit(replicas=4)
    web.one_pass()
    web.by_hand(vm(1), SingleDelete())
    assert web.stalls_of_single_passes(3) == ["ApprovalNeeded"] * 3
    assert not web.sent("delete")
    web.approve()
    web.converge()
    assert len(web.vms) == 4


def test_wait_without_room_for_its_tag() -> None:
    """One pool grows while the scale-in of another waits, although the scale set has no room to record that."""
    web = RunningFleet(**pools(a=15, b=1), update={"maxSurge": 11})
    web.write_tags(web.tags | {f"other-{n}": "x" for n in range(tags.TAG_LIMIT - len(web.tags))})
    web.edit(**pools(a=4, b=3))
    web.run(5)
    assert (len(web.vms), web.stalled, web.last.error_messages) == (18, "ApprovalNeeded", ())


def test_wait_under_a_read_only_lock() -> None:
    """No write is tried that the lock would refuse."""
    web = RunningFleet(replicas=15)
    web.region.add_lock(LockLevel.READ_ONLY, web.fleet.ref.id)
    web.edit(replicas=4)
    assert (web.one_pass().outcomes, web.stalled) == ((), "ApprovalNeeded")


@pytest.mark.parametrize("pool", ["a", "b"])
def test_loss_beside_removed_pool_approves_nothing(pool: str) -> None:
    """A scale-in that is large only with a removed pool still waits after the loss of a VM, also of the last one of that pool."""
    web = RunningFleet(**pools(a=14, b=1, c=1))
    web.edit(**pools(a=4, c=1))
    web.one_pass()
    lost = next(name for name, record in web.vms.items() if record.tags[tags.POOL] == pool)
    web.by_hand(lost, SingleDelete())
    assert web.stalls_of_single_passes(3) == ["ApprovalNeeded"] * 3
    assert not web.sent("delete")
    web.approve()
    web.converge()
    assert len(web.vms) == 5


@pytest.mark.parametrize("passes", [0, 2])
def test_token_outlasts_the_removed_pool(passes: int) -> None:
    """The token that was shown for the edit still approves it after the last VM of the removed pool is lost."""
    web = RunningFleet(**pools(a=14, b=1, c=1))
    web.edit(**pools(a=4, c=1))
    web.one_pass()
    token = web.plan.approval.token
    lost = next(name for name, record in web.vms.items() if record.tags[tags.POOL] == "b")
    web.by_hand(lost, SingleDelete())
    web.stalls_of_single_passes(passes)
    web.metadata["annotations"] = {"evenkeel/approve": token}
    web.edit()
    web.converge(20)
    assert len(web.vms) == 5


def test_reverted_edit_begins_no_period() -> None:
    """Two scale-ins add up although the 30 minutes after an edit that removed nothing end between them."""

    def spec(rules: dict[str, Any], replicas: int) -> dict[str, Any]:
        both = pools(a=1, b=replicas)
        del both["pools"][0]["replicas"]
        both["pools"][0]["autoscale"] = rules
        return both

    web = ScalingFleet(8, **spec(autoscale(), 20))
    web.reach(28)
    web.edit(**spec(with_target(2), 20))
    web.run(1)
    for replicas, minutes in ((20, 26), (12, 6), (4, 5)):
        web.edit(**spec(autoscale(), replicas))
        web.run(minutes)
    assert (len(web.vms), web.stalled) == (20, "ApprovalNeeded")
