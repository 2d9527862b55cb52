"""How many Regular and Spot VMs a pool should have, and the priority of new ones."""

from __future__ import annotations

import pytest

from controller.core.placement.spot_mix import split_by_priority, targets
from controller.spec.values import Spot
from providers.base import Priority
from tests.harness.builders import a_pool

REGULAR, SPOT = Priority.REGULAR, Priority.SPOT


@pytest.mark.parametrize(
    ("members", "base", "percent", "regular"),
    [
        (41, 10, 50, 25),
        (3, 5, 100, 3),
        (5, 5, 100, 5),
        (6, 5, 100, 6),
        (6, 5, 0, 5),
        (7, 5, 50, 6),
        (0, 5, 50, 0),
    ],
)
def test_spot_mix_formula(members: int, base: int, percent: int, regular: int) -> None:
    """The base is Regular, and of the rest a percentage, rounded down."""
    spot = Spot(base_regular=base, regular_percentage_above_base=percent)
    assert targets(spot, members) == {REGULAR: regular, SPOT: members - regular}


def test_without_spot_all_are_regular() -> None:
    """A pool without Spot settings has only Regular VMs."""
    assert targets(None, 4) == {REGULAR: 4, SPOT: 0}


@pytest.mark.parametrize(
    ("regular", "spot", "units", "added"),
    [
        (0, 0, 4, {REGULAR: 3, SPOT: 1}),
        (2, 0, 2, {REGULAR: 1, SPOT: 1}),
        (4, 0, 1, {REGULAR: 0, SPOT: 1}),
        (0, 4, 2, {REGULAR: 2, SPOT: 0}),
        (9, 0, 1, {REGULAR: 0, SPOT: 1}),
    ],
)
def test_new_vms_restore_mix(
    regular: int, spot: int, units: int, added: dict[Priority, int]
) -> None:
    """New VMs get the priority that is missing, and never more than are wanted in total."""
    pool = a_pool(9, spot=Spot(base_regular=2, regular_percentage_above_base=50))
    assert split_by_priority(pool, {REGULAR: regular, SPOT: spot}, units) == added
    present = {one: number for one, number in ((REGULAR, regular), (SPOT, spot)) if number}
    assert split_by_priority(pool, present, units) == added
