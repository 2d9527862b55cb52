"""The picture of zones: one letter for each VM, or for several in a large fleet."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from controller.cli.output.screen import Screen
from controller.cli.output.zone_picture import (
    DomainRow,
    Letter,
    compact,
    current_rows,
    draw,
    planned_rows,
    scale_of,
)
from controller.formats.views.observed_fleet import ObservedFleet
from controller.spec.values import Hold
from providers.base import Health, ProvisioningState
from tests.cli.output import example_plans

if TYPE_CHECKING:
    from controller.core.model.observed import Member

PIPE = Screen()
R, S = Letter.REGULAR, Letter.SPOT


def letters_in_zone_1(observed_fleet: ObservedFleet) -> tuple[Letter, ...]:
    """Return the letters of a fleet that has VMs only in zone 1."""
    plan = example_plans.plan(before={"1": 1}, after={"1": 1})
    (row,) = current_rows(plan, observed_fleet)
    return row.before


def test_picture_before_and_after() -> None:
    """Locked VMs are L, planned ones are small letters, and dots fill shorter bars."""
    view = example_plans.scale_out_view()
    assert draw(planned_rows(view.plan, view.observed_fleet), PIPE) == [
        "            before        after",
        "    zone 1  SL  2      →  SL  2",
        "    zone 2  R·  1      →  Rr  2",
        "    zone 3  R·  1      →  Rs  2",
    ]


def test_picture_without_change() -> None:
    """Without changes there is one column."""
    rows = [DomainRow("zone 1", (R, R), (R, R)), DomainRow("zone 2", (S,), (S,))]
    assert draw(rows, PIPE) == ["    zone 1  RR  2", "    zone 2  S·  1"]


@pytest.mark.parametrize(
    ("found", "expected"),
    [
        (example_plans.member(1), "R"),
        (example_plans.member(1, spot=True), "S"),
        (example_plans.member(1, health=Health.UNHEALTHY), "!"),
        (example_plans.member(1, state=ProvisioningState.CREATING), "r"),
        (example_plans.member(1, state=ProvisioningState.DELETING), "-"),
        (example_plans.member(1, state=ProvisioningState.FAILED), "!"),
    ],
)
def test_letter_of_a_vm(found: Member, expected: str) -> None:
    """The letter shows the priority of a VM, or its problem."""
    seen = ObservedFleet(example_plans.fleet(), example_plans.observed(found))
    assert letters_in_zone_1(seen) == (Letter(expected),)


def test_lock_overrides_priority() -> None:
    """A locked Spot VM has the letter for locked."""
    seen = ObservedFleet(
        example_plans.fleet(),
        example_plans.observed(example_plans.member(1, spot=True), locked=("web-000001",)),
    )
    assert letters_in_zone_1(seen) == (Letter.LOCKED,)


def test_letter_of_a_held_vm() -> None:
    """A VM with a hold in the spec has the letter for held."""
    held = example_plans.fleet(holds={"web-000001": Hold("db-team", "restore running")})
    seen = ObservedFleet(held, example_plans.observed(example_plans.member(1)))
    assert letters_in_zone_1(seen) == (Letter.HELD,)


def test_large_fleet_is_scaled() -> None:
    """A picture of a thousand VMs fits into 80 columns, has its scale, and still shows a single lock."""
    row = (R,) * 333 + (Letter.LOCKED,)
    rows = [DomainRow(f"zone {number}", row, (*row, Letter.NEW_REGULAR)) for number in (1, 2, 3)]
    lines = draw(rows, PIPE)
    assert max(map(len, lines)) <= 80
    assert lines[-1] == "    each letter stands for up to 16 VMs"
    assert all("L" in line for line in lines[1:4])


def test_smallest_scale() -> None:
    """The scale is the smallest with which all bars fit."""
    assert [scale_of([DomainRow("zone 1", (R,) * count, ())]) for count in (24, 25, 48, 49)] == [
        1,
        2,
        2,
        3,
    ]


def test_compact_picture() -> None:
    """The compact picture has the letters of each domain, and a dot for an empty one."""
    rows = [DomainRow("zone 1", (R, S), ()), DomainRow("zone 2", (), ())]
    assert compact(rows, PIPE) == "1 RS  2 ·"
