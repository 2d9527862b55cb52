"""The quorum guard: a voting group keeps its majority, and changes one voter at a time."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from controller.core.gate.quorum import majority
from controller.core.model.observed import Memory
from controller.core.model.reasons import Prevented
from controller.core.model.steps import Plan
from controller.core.plan import plan
from controller.core.scaling import batches
from controller.spec.values import Placement, Quorum, ScaleIn, VictimOrder
from providers.base import Health, ProvisioningState
from tests.harness.builders import NOW, a_fleet, a_lock, a_member, a_pool, members_in, observed

UNHEALTHY: dict[str, Any] = {"health": Health.UNHEALTHY}


def shrunk(healthy: int, unhealthy: int, left: int, **more: Any) -> Plan:
    """The plan for a smaller voting group. Healthy VMs are chosen first, because spread counts before health."""
    members = [*members_in({"1": healthy})]
    members += [a_member(50 + n, **UNHEALTHY) for n in range(unhealthy)]
    members += [a_member(90, **more)] if more else []
    scale_in = ScaleIn(VictimOrder.SPREAD_FIRST)
    fleet = a_fleet(left, quorum=Quorum(), scale_in=scale_in, placement=Placement(("1",)))
    return plan(fleet, observed(members), Memory(), NOW)


@pytest.mark.parametrize(
    ("voters", "votes"), [(0, 1), (1, 1), (2, 2), (3, 2), (4, 3), (5, 3), (9, 5)]
)
def test_majority_of_voters(voters: int, votes: int) -> None:
    """A majority is more than half."""
    assert majority(voters) == votes


@pytest.mark.parametrize(
    ("healthy", "unhealthy", "left", "gone"),
    [
        (5, 0, 3, 2),
        (5, 0, 0, 5),
        (3, 2, 4, 1),
        (4, 1, 4, 1),
        (4, 1, 3, 2),
        (2, 1, 2, 1),
        (1, 2, 1, 2),
        (3, 0, 3, 0),
    ],
)
def test_majority_is_kept(healthy: int, unhealthy: int, left: int, gone: int) -> None:
    """Unhealthy voters are deleted, and healthy ones as long as those that remain are a majority of all that remain."""
    made = shrunk(healthy, unhealthy, left)
    assert len(made.victims) == gone
    assert len(made.blocked) == healthy + unhealthy - left - gone


@pytest.mark.parametrize("pools", [("", ""), ("front", "back")])
def test_voter_that_is_needed_is_kept(pools: tuple[str, str]) -> None:
    """A healthy voter is not deleted while two others are unhealthy and locked, in whichever pool."""
    members = [replace(one, pool=pools[0]) for one in members_in({"1": 3})]
    members += [replace(a_member(n, **UNHEALTHY), pool=pools[1]) for n in (8, 9)]
    wanted = {pools[1]: 0, pools[0]: 2}
    fleet = a_fleet(
        quorum=Quorum(), pools=tuple(a_pool(number, name=name) for name, number in wanted.items())
    )
    seen = observed(members, locks=[a_lock("web-000008"), a_lock("web-000009")])
    made = plan(fleet, seen, Memory(), NOW)
    assert made.victims == ()
    assert [one.detail for one in made.blocked if one.reason is Prevented.QUORUM] == [
        "2 of the 4 remaining voters would be healthy; a majority is 3"
    ]


@pytest.mark.parametrize(
    ("state", "kept"),
    [
        (ProvisioningState.CREATING, ["web-000090", "web-000001", "web-000002"]),
        (ProvisioningState.DELETING, ["web-000001", "web-000002"]),
    ],
)
def test_one_change_at_a_time(state: ProvisioningState, kept: list[str]) -> None:
    """While a voter is being created or deleted, no other one is deleted, and each that is kept is reported."""
    made = shrunk(5, 0, 3, provisioning_state=state)
    assert made.victims == ()
    words = "web-000090 is being created or deleted, and only one voter may change at a time"
    assert {one.detail for one in made.blocked} == {words}
    assert [one.instance for one in made.blocked] == kept


def test_batch_is_one_voter() -> None:
    """Of several voters that may be deleted, one is deleted per pass."""
    fleet = a_fleet(3, quorum=Quorum())
    made = plan(fleet, observed(members_in({"1": 2, "2": 2, "3": 1})), Memory(), NOW)
    assert len(made.victims) == 2
    assert batches.delete_batch(fleet, made) == made.victims[:1]


@pytest.mark.parametrize(("new", "deleted"), [(0, 0), (1, 1), (5, 5)])
def test_old_voters_stay_until_new_ones_exist(new: int, deleted: int) -> None:
    """When all voters move to another pool, an old one is deleted for each new one that is healthy."""
    members = [replace(one, pool="old") for one in members_in({"1": 2, "2": 2, "3": 1})]
    members += [replace(a_member(10 + n, str(n % 3 + 1)), pool="new") for n in range(new)]
    pools = (a_pool(0, name="old"), a_pool(5, name="new"))
    made = plan(a_fleet(pools=pools, quorum=Quorum()), observed(members), Memory(), NOW)
    assert (len(made.victims), len(made.creates)) == (deleted, 5 - new)


def test_fleet_without_quorum() -> None:
    """Without a quorum the same VMs are deleted."""
    fleet = a_fleet(1)
    made = plan(
        fleet, observed([a_member(1, **UNHEALTHY), *members_in({"1": 1}, first=2)]), Memory(), NOW
    )
    assert made.victims == ("web-000001",)
