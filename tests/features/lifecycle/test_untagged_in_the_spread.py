"""A VM that has lost its tags keeps its place in its pool, so new VMs are spread around it."""

from __future__ import annotations

from typing import Any

import pytest

from controller.core.model import tags
from providers.base import SingleDelete, TagChange
from tests.features.lifecycle.test_promises import Web
from tests.harness.running_fleet import NEW, pools, quick, vm
from tests.harness.slot_fleet import SlotFleet

pytestmark = pytest.mark.slow


def _remove_tags(web: Web, *names: str) -> None:
    for name in names:
        web.by_hand(name, TagChange(dict.fromkeys(web.vms[name].tags)))


@pytest.mark.parametrize("lost", [1, 2, 3])
@pytest.mark.parametrize("spec", [{}, pools(a=3, b=0)], ids=["plain", "pools"])
def test_lost_vm_returns_to_its_zone(lost: int, spec: dict[str, Any]) -> None:
    """A lost voter is replaced in the zone that has none, although the other two have no tags."""
    web = Web(quorum={"zoneLossSafe": "Require"}, **spec)
    _remove_tags(web, *web.vms.keys() - {vm(lost)})
    web.by_hand(vm(lost), SingleDelete())
    web.until(lambda: web.sent("create"))
    assert web.zones == {"1": 1, "2": 1, "3": 1}


def test_untagged_vms_count_against_the_cap() -> None:
    """No VM is created in a zone that VMs without tags fill up to ``maxPerZone``."""
    web = Web(placement={"zones": ["1", "2", "3"], "maxPerZone": 1})
    web.fill(web.vms[vm(3)].zone)
    _remove_tags(web, vm(1), vm(2))
    web.by_hand(vm(3), SingleDelete())
    web.run(20)
    assert web.fullest == 1


def test_successor_waits_for_its_zone() -> None:
    """The successor of a voter that went first waits for its full zone, also while the other voters have no tags."""
    update = quick(0, maxSurge=0, maxUnavailable=1)
    web = Web(quorum={"zoneLossSafe": "Require"}, update=update)
    web.edit(NEW)
    web.until(lambda: web.disruption_records)
    (first,) = web.disruption_records
    web.fill(web.vms[first].zone, minutes=30)
    web.until(lambda: web.sent("delete"))
    _remove_tags(web, *web.serving)
    web.until(lambda: len(web.serving) == 3)
    assert web.zones == {"1": 1, "2": 1, "3": 1}


def test_new_slot_gets_the_empty_zone() -> None:
    """A further slot is placed in the zone that has no VM, although the others have lost their owner tag."""
    web = SlotFleet(replicas=2)
    for name in web.vms:
        web.by_hand(name, TagChange({tags.OWNER: None}))
    web.edit(replicas=3)
    web.until(lambda: web.sent("create"))
    assert web.zones == {"1": 1, "2": 1, "3": 1}


def test_successor_goes_where_it_may_stay() -> None:
    """A successor does not leave its zone to an untagged VM of another pool: it would then be found to weaken ``maxSkew``."""
    web = Web(update=quick(), **pools(a=2, b=2))
    zone = web.vms[vm(4)].zone
    assert web.vms[vm(2)].zone == zone
    _remove_tags(web, vm(2))
    web.missing = 1
    web.ask(vm(4))
    web.run(20)
    assert (web.names("delete"), web.vms[vm(5)].zone) == ([vm(4)], zone)


def test_untagged_vm_lets_a_vacancy_move() -> None:
    """The place of a VM that went first is filled in another zone, if its own is full and an untagged VM is left there."""
    web = Web(update=quick(0, maxSurge=0, maxUnavailable=1), **pools(a=2, b=2))
    zone = web.vms[vm(4)].zone
    web.missing = 2
    web.ask(vm(4))
    web.until(lambda: web.sent("delete"))
    _remove_tags(web, vm(2))
    web.fill(zone)
    web.run(60)
    assert (len(web.serving), web.zones[zone]) == (4, 1)
