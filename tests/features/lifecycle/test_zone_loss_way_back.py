"""Stories about substitutes of ``repair.zoneLoss: Grow`` that are replaced, stay for good, or meet a second failure."""

from __future__ import annotations

from dataclasses import replace

import pytest

from controller.core.model.spot_notices import Notices, NoticeType
from controller.core.model.tags import SUBSTITUTE_FOR
from providers.simulated.world.scenario import ZoneOutage
from tests.features.lifecycle.test_zone_loss import GROW, Web
from tests.harness.running_fleet import NEW, quick
from tests.harness.thorough import THOROUGH

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("cause", ["notice"] + ["request"] * THOROUGH)
def test_replaced_substitute(cause: str) -> None:
    """The successor of a substitute is a substitute too, so no original VM is deleted on the way back."""
    web = Web(replicas=3, spot={"evictionPolicy": "Delete"} if cause == "notice" else None)
    web.lose_zone(12)
    web.grow()
    (first,) = web.names("create")
    if cause == "notice":
        notices = Notices({web.vms[first].unique_id: NoticeType.PREEMPT}, 10)
        web.services = replace(web.services, notices=lambda _: notices)
    else:
        web.ask(first)
    web.until(lambda: len(web.sent("delete")) == 2, 30)
    assert (len(web.sent("create")), set(web.vms)) == (2, web.original)


def test_rollout_leaves_starting_substitutes() -> None:
    """A rollout that waits for the zone does not take a substitute that is still starting for a broken VM."""
    web = Web(update=quick(maxSurge=3))
    web.lose_zone()
    web.edit(NEW)
    web.until(lambda: web.sent("create"), 10)
    for _ in range(5):
        web.skip(1 / 3)
        web.one_pass()
    assert (len(web.names("create")), web.names("delete"), web.disruption_records) == (2, [], {})


def test_dry_run_beside_a_daemon() -> None:
    """In each minute of an outage and after it, a new process plans the same creations and deletions as the running one."""
    web = Web(replicas=3, repair={"graceMinutes": 3, "zoneLoss": "Grow"})
    web.skip(-web.region.clock.now.second / 60 % 1)
    web.lose_zone(7.5)
    for _ in range(14):
        web.skip(1)
        dry, real = web.preview().plan, web.one_pass().plan
        assert (dry.creates, dry.victims) == (real.creates, real.victims), web.transcript()
    assert len(web.sent("create", "delete")) == 2


def test_substitute_that_stays() -> None:
    """A substitute for which a scale-out has made room is an ordinary VM: a later hiccup of the original changes nothing."""
    web = Web(replicas=3)
    web.lose_zone(6)
    web.grow()
    web.skip(10)
    web.new_process()
    web.one_pass()
    web.skip(4)
    web.edit(replicas=4)
    web.new_process()
    passes = len(web.passes)
    web.converge()
    assert {step.reason for one in web.passes[passes:] for step in one.report.plan.steps} == {
        "SubstituteKept"
    }
    web.forget()
    web.region.make_unhealthy(min(web.in_zone), seconds=90)
    web.run(4)
    assert web.requests == []
    assert not any(SUBSTITUTE_FOR in one.tags for one in web.vms.values())


@pytest.mark.parametrize("replicas", [3] + [6] * THOROUGH)
def test_one_zone_after_the_other(replicas: int) -> None:
    """If another zone fails when the first is back, the substitutes stay substitutes, and only they are deleted in the end."""
    web = Web(replicas=replicas)
    web.lose_zone(7)
    web.grow()
    start = web.region.clock.elapsed
    web.region.add(ZoneOutage("3", start + 150, start + 600))
    web.missing = replicas
    web.run(20)
    assert set(web.vms) == web.original


def test_recovery_between_two_passes() -> None:
    """The grace period begins when the zone is first seen to work, however long ago it was last seen to fail."""
    web = Web(replicas=3, repair={"graceMinutes": 3, "zoneLoss": "Grow"})
    web.lose_zone(12)
    web.grow()
    web.skip(12)
    web.one_pass()
    back = web.minute
    web.until(lambda: web.sent("delete"), 10)
    assert web.sent("delete")[0].minute >= back + 3


def test_substitute_in_the_second_zone() -> None:
    """A substitute that is down gets none of its own while its VM serves again, and no original VM is deleted later."""
    web = Web()
    web.lose_zone(7)
    web.grow()
    first = web.names("create")
    start = web.region.clock.elapsed
    web.region.add(ZoneOutage("3", start + 150, start + 600))
    web.missing = 6
    web.skip(5)
    web.run(15)
    named = {step.substitute_for for one in web.passes for step in one.report.plan.creates}
    assert (named & set(first), set(web.vms)) == (set(), web.original)


def _with_second_substitute(unhealthy: float, outage: float) -> tuple[Web, str, str]:
    """Return a fleet in which a VM has stayed unhealthy and the zone of its substitute has failed, that VM, and that substitute."""
    web = Web(replicas=9, repair={**GROW, "actions": ["Restart"]})
    web.missing = 9
    web.lose_zone(6)
    web.grow()
    first = next(name for name in web.names("create") if web.vms[name].zone == "3")
    original = web.vms[first].tags[SUBSTITUTE_FOR]
    web.hold(original)
    web.region.make_unhealthy(original, seconds=60 * unhealthy)
    web.until(lambda: len(web.vms) == 10, 15)
    web.forget()
    now = web.region.clock.elapsed
    web.region.add(ZoneOutage("3", now, now + 60 * outage))
    web.until(lambda: len(web.sent("create")) == 4, 6)
    web.run(2)
    return web, original, first


@pytest.mark.parametrize(
    "end", ["substitute gone"] + ["VM first", "zone first", "VM gone"] * THOROUGH
)
def test_substitute_of_a_substitute(end: str) -> None:
    """If a VM stays unhealthy and the zone of its substitute fails, only substitutes are deleted, whichever returns first."""
    web, original, first = _with_second_substitute(*(30, 8) if end == "zone first" else (16, 20))
    gone = {"substitute gone": first, "VM gone": original}.get(end)
    if gone:
        web.region.delete_one(web.fleet.ref, gone)
    web.new_process()
    web.converge(40)
    assert set(web.vms) == (
        web.original - {original} | {first} if gone == original else web.original
    ), web.transcript()
    assert len(web.sent("create")) == 4


def test_zone_of_a_substitute_is_back() -> None:
    """A zone whose only VM is a substitute must work for the grace period, too, also if a new process takes over."""
    web = Web(replicas=2, repair={**GROW, "graceMinutes": 5, "actions": ["Restart"]})
    web.missing = 2
    web.lose_zone(9)
    web.until(lambda: web.sent("create"), 8)
    web.grow()
    (original,), (first,) = web.in_zone, web.names("create")
    web.hold(original)
    web.region.make_unhealthy(original, seconds=3600)
    web.run(4)
    now, back = web.region.clock.elapsed, web.minute + 10
    web.region.add(ZoneOutage(web.vms[first].zone, now, now + 600))
    web.until(lambda: len(web.sent("create")) == 2, 8)
    web.until(lambda: web.minute >= back + 1)
    web.new_process()
    web.until(lambda: web.sent("delete"), 10)
    (deleted,) = web.sent("delete")
    assert (deleted.name, deleted.minute >= back + 5) == (web.names("create")[1], True)
