"""Azure's instance protection, which a pass sees only for the VMs that it is about to take."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any

import pytest

from providers.simulated.world.records import DeletedInstance
from providers.simulated.world.scenario import BadTemplate
from tests.features.cost.priced import OTHER, PricedFleet
from tests.harness.running_fleet import NEW, OLD, RunningFleet, pools, quick, vm

if TYPE_CHECKING:
    from collections.abc import Callable

pytestmark = pytest.mark.slow


def protect(web: RunningFleet, *names: str) -> None:
    for name in names:
        web.region.world.store(replace(web.vms[name], protected=True))


def _rollout_behind_a_request(**spec: Any) -> RunningFleet:
    """Return a fleet whose rollout has marked a VM, because the one that a person wants replaced is protected."""
    update = quick(0) | {"maxSurge": 0, "maxUnavailable": 1, "backendHealth": "Ignore"}
    web = RunningFleet(update=update, **spec)
    protect(web, vm(1))
    web.ask(vm(1))
    web.edit(NEW)
    web.until(lambda: vm(2) in web.disruption_records)
    return web


@pytest.mark.parametrize("drain", [None, {"timeoutMinutes": 2}])
def test_second_choice_counts_no_deleted_vm(drain: dict[str, int] | None) -> None:
    """The VM that takes the turn of a protected one keeps serving while the list still shows a deleted VM."""
    web = _rollout_behind_a_request(drain=drain)
    world, lost = web.region.world, web.vms[vm(3)]
    world.vms.drop(lost)
    world.recently_deleted.append(DeletedInstance(lost, web.region.clock.elapsed + 600))

    web.run(2)

    assert web.names("drain", "delete") == []


def test_protection_outlasts_the_read_by_name() -> None:
    """The rollout replaces the other VMs, and the request for the protected one never begins."""
    web = _rollout_behind_a_request()

    web.until(lambda: web.images[NEW] == 2)

    assert not any(vm(1) in done.disruption_records for done in web.passes)


@pytest.mark.parametrize(
    ("counts", "kept"), [({"a": 0, "b": 3}, 1), ({"a": 1, "b": 2}, 2), ({"b": 3}, 2)]
)
def test_protected_vm_frees_no_money(counts: dict[str, int], kept: int) -> None:
    """An edit that moves VMs to another pool creates none with the part of the cost limit that a protected VM keeps."""
    before, after = pools(a=2, b=1), pools(**counts)
    before["pools"][-1]["sizes"] = after["pools"][-1]["sizes"] = [OTHER]
    web = PricedFleet(3, **before)
    web.missing = 2
    protect(web, *[vm(1), vm(2)][:kept])
    web.edit(**after)
    if web.one_pass().plan.awaits_approval:
        web.approve()

    web.run(20)

    assert (len(web.serving), len(web.sent("create"))) == (3, 2 - kept)
    assert web.stalled


@pytest.mark.parametrize("keep", [protect, RunningFleet.hold, RunningFleet.lock])
def test_stall_names_the_vm(keep: Callable[[RunningFleet, str], None]) -> None:
    """If a requested replacement is forbidden, the conditions name that VM and count it once."""
    web = RunningFleet()
    web.ask(vm(2))
    keep(web, vm(2))
    web.until(lambda: web.stalled)
    messages = {found.type: found.message for found in web.last.status.conditions}
    assert messages["Stalled"].startswith(f"{vm(2)}: ")
    assert messages["Locked"] == messages["Stalled"]


LIKE_A_HOLD = pytest.mark.parametrize("keep", [protect, RunningFleet.hold])


def _with_image(web: RunningFleet, image: str) -> list[str]:
    return [name for name, found in web.vms.items() if found.image_version == image]


def _free(web: RunningFleet, *names: str) -> None:
    for name in names:
        web.region.world.store(replace(web.vms[name], protected=False))
    web.hold(*names, value=None)


@LIKE_A_HOLD
def test_held_rollout_rests(keep: Callable[..., None]) -> None:
    """If the old VMs are kept during a bake time, the rollout is held in each pass until they are free."""
    web = RunningFleet(update=quick(5))
    web.edit(NEW)
    web.until(lambda: web.images == {NEW: 1, OLD: 2})
    old = _with_image(web, OLD)
    keep(web, *old)
    web.run(15)
    web.forget()

    web.run(30)

    rollouts = [done.report.plan.rollouts[0] for done in web.passes]
    assert all(rollout.held and rollout.state == "Rolling" for rollout in rollouts)
    assert web.requests == []
    _free(web, *old)
    web.converge()


@LIKE_A_HOLD
def test_held_majority_keeps_the_last_bake_time(keep: Callable[..., None]) -> None:
    """If most VMs are kept during the last bake time, they still get one when they follow."""
    web = RunningFleet(replicas=4, update=quick(10))
    web.hold(vm(1), vm(2))
    web.edit(NEW)
    web.until(lambda: web.images == {NEW: 2, OLD: 3})
    web.run(5)
    old = _with_image(web, OLD)
    keep(web, *old)
    web.run(25)
    _free(web, *old)
    web.until(lambda: web.rollout.state == "Done")
    assert web.minute >= web.sent("create")[-1].minute + 10, web.transcript()


@LIKE_A_HOLD
def test_kept_minority_ends_outside_the_window(keep: Callable[..., None]) -> None:
    """A rollout whose only old VM is kept is done after its bake time, also if the window has closed by then."""
    web = RunningFleet(replicas=3, update=quick(10))
    keep(web, vm(1))
    web.edit(NEW)
    web.until(lambda: web.images == {NEW: 2, OLD: 1})
    web.edit(update=quick(10, windows={"deny": [{"from": "2020-01-01", "until": "2040-01-01"}]}))
    web.run(60)
    assert web.rollout.state == "Done", web.transcript()


@LIKE_A_HOLD
def test_kept_vm_ends_a_rollback(keep: Callable[..., None]) -> None:
    """A VM that fails later is not blamed on a rollback that has only a kept VM left."""
    web = RunningFleet(update=quick(30))
    web.edit(NEW)
    web.until(lambda: web.images == {NEW: 1, OLD: 2})
    keep(web, *_with_image(web, NEW))
    web.command("undo")
    web.run(10)
    web.region.add(BadTemplate(image=OLD, since=web.region.clock.elapsed))
    web.missing = 3
    web.edit(replicas=6)
    web.run(50)
    assert web.stalled == "RolledBack", web.transcript()
