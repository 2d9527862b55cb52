"""A paused rollback stalls its fleet unless the work on its last VMs has begun and goes on. A stuck drain does not go on."""

from __future__ import annotations

from itertools import groupby

import pytest

from controller.core.model.hooks import HookResult
from providers.base import Health
from providers.simulated.world.scenario import CreationFault, CreationOutcome
from tests.features.lifecycle.test_promises import Web
from tests.harness.running_fleet import NEW, quick, template, vm
from tests.harness.tangled_fleet import set_health

pytestmark = pytest.mark.slow

SKIPPED = "30.0.1"
WAITING_DRAIN = {"timeoutMinutes": 5, "hooks": ["leave"], "onFailure": "Wait"}


def _with_new_version(updated: int) -> Web:
    """Four VMs, of which some have a new version of a followed image."""
    update = quick(maxSurge=2, image={"follow": True, "minAgeDays": 0})
    update["steps"] = [{"members": updated, "bakeMinutes": 120}]
    web = Web(replicas=4, update=update, template=template("latest"), drain={"timeoutMinutes": 5})
    web.region.publish_image(SKIPPED)
    web.until(lambda: len(web.sent("delete")) == updated)
    web.run(3)
    web.forget()
    return web


def _skip(web: Web) -> None:
    update = web.spec["update"]
    web.edit(update=update | {"image": update["image"] | {"skip": [SKIPPED]}})


def _stalls(web: Web, minutes: int) -> list[str | None]:
    """Make passes, and return each change of the reason of ``Stalled``."""
    seen: list[str | None] = []
    end = web.minute + minutes
    web.until(lambda: seen.append(web.stalled) or web.minute >= end, minutes + 10)
    return [reason for reason, _ in groupby(seen)]


@pytest.mark.parametrize(("updated", "stalled"), [(2, None), (3, "RolledBack")])
def test_paused_rollback_that_ends_by_itself(updated: int, stalled: str | None) -> None:
    """A paused rollback of a skipped version stalls its fleet only if the replacement of some VM has not begun."""
    web = _with_new_version(updated)
    _skip(web)
    web.until(lambda: web.sent("create"))
    web.command("pause")
    assert _stalls(web, 30) == [stalled]
    assert web.images[SKIPPED] == updated - 2


def test_change_in_place_ends_in_pause() -> None:
    """A paused rollback stalls nothing while it changes its last VM in place."""
    web = Web(replicas=4, update=quick(120), drain={"timeoutMinutes": 5})
    web.edit(template=template(userData={"inline": "second"}))
    web.run(25)
    web.command("undo")
    web.until(lambda: any(work.stage == "InProgress" for work in web.plan.disruptions))
    web.command("pause")
    web.one_pass()
    assert (web.rollout.outdated, web.stalled) == (1, None)


def test_stall_outlasts_another_deletion() -> None:
    """If one of two successors never serves, the stall goes on while the other VM is deleted."""
    web = _with_new_version(2)
    _skip(web)
    web.until(lambda: web.sent("create"))
    web.command("pause")
    web.region.make_unhealthy(web.names("create")[0])
    assert _stalls(web, 30) == [None, "RolledBack"]


def test_retries_in_full_zones_end_no_stall() -> None:
    """A VM whose successor is refused again and again has not begun to leave."""
    web = _with_new_version(1)
    web.fill("1", "2", "3")
    web.ask(vm(5))
    web.run(1)
    _skip(web)
    web.run(1)
    web.command("pause")
    assert None not in _stalls(web, 180)[1:]
    assert web.stalled


def test_failures_stall_before_the_next_successor() -> None:
    """A rollback that hung creations have paused is stalled at once, although one more is being created."""
    web = _with_new_version(1)
    hangs = CreationFault(CreationOutcome.STUCK, times=99, at=web.region.clock.elapsed)
    web.scenario(creations=(hangs,))
    _skip(web)
    web.until(lambda: "the rollback is paused" in web.said)
    assert web.stalled == "RolloutStuck"


def test_interrupted_drain_stalls_no_paused_rollback() -> None:
    """A VM that returns to service because another one has become unhealthy is still being replaced."""
    web = Web(replicas=4, update=quick(120), drain={"timeoutMinutes": 5})
    web.edit(NEW)
    web.until(lambda: web.sent("delete"))
    web.run(3)
    web.forget()
    web.command("undo")
    web.missing = 1
    web.until(lambda: web.sent("drain"))
    web.command("pause")
    web.region.make_unhealthy(vm(2))
    assert _stalls(web, 8) == [None]
    assert web.sent("restore")


def test_suspension_keeps_a_paused_rollback_stalled() -> None:
    """The stall does not come and go while a drain is undone because deletions are suspended."""
    web = _with_new_version(1)
    _skip(web)
    web.until(lambda: web.sent("drain"))
    web.command("pause")
    until = f"{web.region.clock.at(2 * 86400):%FT%TZ}"
    web.edit(suspend=[{"process": "delete", "owner": "ops", "reason": "audit", "until": until}])
    assert _stalls(web, 30) == ["RolledBack"]


@pytest.mark.parametrize("health", [Health.HEALTHY, Health.UNKNOWN])
@pytest.mark.parametrize(("is_paused", "stalled"), [(True, "RolledBack"), (False, "DrainStuck")])
def test_stuck_drain_stalls_a_rollback(health: Health, stalled: str, *, is_paused: bool) -> None:
    """The overdue drain of its last VM stalls a rollback, also while the successor is silent."""
    web = Web({"leave": HookResult.DONE}, replicas=4, update=quick(120), drain=WAITING_DRAIN)
    web.edit(NEW)
    web.until(lambda: web.sent("delete"))
    web.run(3)
    web.forget()
    web.hooks.scripts["leave"] = HookResult.PENDING
    set_health(web, vm(5), Health.UNKNOWN)
    web.missing = 2
    web.command("undo")
    web.until(lambda: web.sent("drain"))
    if is_paused:
        web.command("pause")
    set_health(web, vm(6), health)
    web.run(60)
    assert "DrainStuck" in web.waits
    assert web.stalled == stalled


def test_bake_time_hides_no_stuck_drain() -> None:
    """An overdue drain stalls a rollout at once, although its first step has two hours to go."""
    web = Web({"leave": HookResult.PENDING}, replicas=4, update=quick(120), drain=WAITING_DRAIN)
    web.edit(NEW)
    web.until(lambda: web.sent("drain"))
    assert _stalls(web, 30) == [None, "DrainStuck"]


@pytest.mark.parametrize("late", [0, 1])
def test_other_drain_hides_no_stuck_one(late: int) -> None:
    """A paused rollback is stalled when one of two drains is overdue, whichever has begun later."""
    update = quick(maxSurge=2, progressDeadlineMinutes=60)
    update["steps"] = [{"members": 2, "bakeMinutes": 120}]
    drain = WAITING_DRAIN | {"timeoutMinutes": 30}
    web = Web({"leave": HookResult.DONE}, replicas=6, update=update, drain=drain)
    web.missing = 2
    web.edit(NEW)
    web.until(lambda: len(web.sent("delete")) == 2)
    web.run(3)
    web.forget()
    web.hooks.scripts["leave"] = HookResult.PENDING
    web.command("undo")
    web.until(lambda: len(web.sent("create")) == 2)
    successor = web.names("create")[late]
    set_health(web, successor, Health.UNKNOWN)
    web.until(lambda: web.sent("drain"))
    web.run(20)
    set_health(web, successor, Health.HEALTHY)
    web.until(lambda: len(set(web.names("drain"))) == 2)
    web.command("pause")
    assert _stalls(web, 15) == [None, "RolledBack"]
