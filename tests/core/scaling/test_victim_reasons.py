"""The reason of each victim: how its zone compares at that moment, and how it differs from the next VM."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.model.observed import Memory
from controller.core.plan import plan
from controller.spec.values import Placement, Spot
from tests.harness.builders import (
    NOW,
    a_fleet,
    a_lock,
    a_member,
    a_mixed_member,
    members_in,
    observed,
)

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.core.model.observed import Member
    from controller.spec.values import Fleet

ONE_ZONE, TWO_ZONES = Placement(zones=("1",)), Placement(zones=("1", "2"))


def reasons(fleet: Fleet, members: Sequence[Member], *locked: str) -> list[tuple[str, str]]:
    """Each victim of a plan with its reason, in the order of deletion."""
    seen = observed(members, locks=[a_lock(name) for name in locked])
    steps = plan(fleet, seen, Memory(), NOW).deletes
    return [(victim.instance, victim.why) for step in steps for victim in step.victims]


def test_deleted_vms_are_not_counted() -> None:
    """Each reason has the number of VMs in the zone without the victims before."""
    fleet = a_fleet(3, placement=TWO_ZONES)
    assert reasons(fleet, members_in({"1": 4, "2": 1})) == [
        (
            "web-000001",
            "zone 1 has the most VMs (4; zone 2 has 1); web-000001 is the first by name",
        ),
        (
            "web-000002",
            "zone 1 has the most VMs (3; zone 2 has 1); web-000002 is the first by name",
        ),
    ]


def test_all_surplus_vms_have_that_reason() -> None:
    """Each victim of the priority with too many VMs has this reason, including the last one."""
    priorities = ["Regular", "Spot", "Spot", "Spot", "Spot"]
    members = [a_mixed_member(n, "1", priority) for n, priority in enumerate(priorities, 1)]
    fleet = a_fleet(2, spot=Spot(0, 50), placement=ONE_ZONE)
    assert reasons(fleet, members) == [
        (f"web-00000{number}", "there are too many Spot VMs") for number in (2, 3, 4)
    ]


def test_victim_is_compared_with_next_vm() -> None:
    """A victim is compared with the VM that would be deleted next."""
    old = [replace(a_member(n), fingerprint="v1:old") for n in (1, 2)]
    fleet = a_fleet(2, placement=ONE_ZONE)
    assert reasons(fleet, [*old, a_member(3)]) == [
        ("web-000001", "web-000001 is the first by name")
    ]


def test_last_deletable_vm() -> None:
    """The last deletable VM of a zone is not compared with others."""
    fleet = a_fleet(1, placement=ONE_ZONE)
    assert reasons(fleet, members_in({"1": 3}), "web-000001") == [
        ("web-000002", "web-000002 is the first by name"),
        ("web-000003", "web-000003 is the only deletable VM"),
    ]


def test_fullest_zone_by_weight_is_locked() -> None:
    """If weights differ, the fullest zone is the one furthest above its share."""
    placement = Placement(zones=("1", "2", "3"), weights={"1": 4, "3": 2})
    members = members_in({"1": 3, "2": 2, "3": 3})
    locked = [member.name for member in members[3:]]
    assert reasons(a_fleet(7, placement=placement), members, *locked) == [
        (
            "web-000001",
            (
                "zone 2 is fuller, but none of its VMs can be deleted; "
                "web-000001 is the first by name"
            ),
        )
    ]


def test_zone_with_larger_weight() -> None:
    """The zone with the most VMs is not the fullest if its weight is large enough."""
    placement = Placement(zones=("1", "2"), weights={"1": 4})
    assert reasons(a_fleet(3, placement=placement), members_in({"1": 3, "2": 1}), "web-000004") == [
        (
            "web-000001",
            (
                "zone 2 is fuller, but none of its VMs can be deleted; "
                "web-000001 is the first by name"
            ),
        )
    ]
