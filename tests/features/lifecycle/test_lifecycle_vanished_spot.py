"""Spot VMs that Azure deletes when it evicts them."""

from __future__ import annotations

import pytest

from controller.core.model import tags
from tests.harness.running_fleet import RunningFleet

pytestmark = pytest.mark.slow


def _spot_fleet() -> RunningFleet:
    web = RunningFleet(spot={"evictionPolicy": "Delete"})
    web.missing = 3
    return web


def _run(web: RunningFleet, minutes: int, *, remembers: bool) -> None:
    for _ in range(minutes):
        if not remembers:
            web.new_process()
        web.one_pass()
        web.skip(1)


def _evictions(web: RunningFleet) -> list[tuple[str | None, int]]:
    known = (*web.memory.unavailable, *web.memory.half_open)
    return [(offering.zone, offering.failures) for offering in known]


@pytest.mark.parametrize("remembers", [True, False], ids=["daemon", "one-shot runs"])
def test_young_vm_that_disappears_was_evicted(remembers: bool) -> None:
    """Each young VM that disappears is one more failure of its zone, also if each pass is made by a new process."""
    web = _spot_fleet()
    for _ in range(2):
        (name,) = (name for name, record in web.vms.items() if record.zone == "3")
        web.evict(name)
        _run(web, 5, remembers=remembers)
    assert _evictions(web) == [("3", 2)]


@pytest.mark.parametrize("remembers", [True, False], ids=["daemon", "one-shot runs"])
def test_scale_in_is_no_eviction(remembers: bool) -> None:
    """A young VM that Evenkeel has deleted is no failure, also when the fleet grows again."""
    web = _spot_fleet()
    for replicas in (2, 3):
        web.edit(replicas=replicas)
        _run(web, 4, remembers=remembers)
    assert (len(web.sent("delete")), _evictions(web)) == (1, [])


def test_old_vm_may_disappear() -> None:
    """After their first hour, VMs cost no write of the tag, and their eviction is no failure, also for a new process."""
    web = _spot_fleet()
    young = web.tags[tags.UNAVAILABLE_SIZES]
    web.skip(61)
    web.run(1)
    assert web.tags[tags.UNAVAILABLE_SIZES] == young
    web.evict(min(web.vms))
    web.new_process()
    web.run(3)
    assert _evictions(web) == []
    assert not set(young.split(",")) & set(web.tags[tags.UNAVAILABLE_SIZES].split(","))


def test_expired_entries_give_way() -> None:
    """On a scale set with 50 tags, entries of VMs that are no longer young make room for a new tag of the spec."""
    web = _spot_fleet()
    web.skip(61)
    others = {f"other-{number}": "x" for number in range(tags.TAG_LIMIT - len(web.tags))}
    web.write_tags({**web.tags, **others})
    web.edit(tags={"team": "web"})
    web.run(3)
    assert (web.tags.get("team"), tags.UNAVAILABLE_SIZES in web.tags) == ("web", False)
