"""New VMs when a domain is full or lacks capacity: Relax uses other domains, Block waits."""

from __future__ import annotations

from collections import Counter
from datetime import timedelta
from typing import Any

import pytest

from controller.core.model import tags
from controller.core.model.observed import Memory, UnavailableOffering
from controller.core.model.reasons import Blocked, Prevented
from controller.core.model.steps import Plan
from controller.core.plan import plan
from controller.spec.values import Placement, Spot, WhenUnsatisfiable
from providers.base import Priority
from tests.harness.builders import D2S, NOW, a_fleet, a_member, a_pool, members_in, observed

ZONES = ("1", "2", "3")
SOON, LATE = NOW + timedelta(minutes=10), NOW + timedelta(hours=1)
BLOCK, RELAX = WhenUnsatisfiable.BLOCK, WhenUnsatisfiable.RELAX


def full(*zones: str | None, until: Any = LATE) -> Memory:
    """Remembered refusals of zones without capacity."""
    return Memory(tuple(UnavailableOffering(zone, D2S, None, until, "ZoneFull") for zone in zones))


def placed(
    replicas: int,
    present: dict[str, int],
    memory: Memory,
    *,
    spot: Spot | None = None,
    **rules: Any,
) -> Plan:
    placement = Placement(**{"zones": ZONES, **rules})
    fleet = a_fleet(replicas, spot=spot, placement=placement)
    return plan(fleet, observed(members_in(present)), memory, NOW)


def after(made: Plan) -> tuple[int, ...]:
    return tuple(made.spread.after.values())


@pytest.mark.parametrize(
    ("rule", "wanted", "blocked"),
    [(RELAX, (3, 0, 3), 0), (BLOCK, (1, 0, 1), 4)],
)
def test_zone_without_capacity(
    rule: WhenUnsatisfiable, wanted: tuple[int, ...], blocked: int
) -> None:
    """If zone 2 of 3 has no capacity, Relax fills the others, and Block stops at maxSkew."""
    made = placed(6, {}, full("2"), when_unsatisfiable=rule)
    assert (after(made), len(made.blocked)) == (wanted, blocked)


def test_block_reports_cause_and_end() -> None:
    """A VM that waits under Block is reported with the zone that lacks capacity and the time to try again."""
    made = placed(3, {}, full("2", until=SOON), when_unsatisfiable=BLOCK)
    words = (
        "adding a VM in any available zone would exceed maxSkew 1; "
        "no Regular capacity for Standard_D2s_v5 in zone 2 (ZoneFull)"
    )
    assert made.blocked == (Blocked(Prevented.SPREAD, words, until=SOON),)


@pytest.mark.parametrize(
    ("present", "max_skew", "wanted"),
    [
        ({}, 1, (1, 0, 1)),
        ({}, 2, (2, 0, 2)),
        ({"1": 3, "2": 1, "3": 1}, 1, (3, 1, 2)),
        ({"1": 2, "2": 2, "3": 2}, 1, (3, 2, 3)),
        ({"2": 5}, 1, (4, 5, 4)),
    ],
)
def test_block_stops_at_skew(
    present: dict[str, int], max_skew: int, wanted: tuple[int, ...]
) -> None:
    """Under Block VMs are added while each zone that gains one is within maxSkew of the emptiest."""
    made = placed(13, present, full("2"), when_unsatisfiable=BLOCK, max_skew=max_skew)
    assert after(made) == wanted


def test_block_with_capacity() -> None:
    """If all zones have capacity, Block and Relax give the same plan."""
    relaxed = placed(7, {"1": 1}, Memory())
    assert placed(7, {"1": 1}, Memory(), when_unsatisfiable=BLOCK).steps == relaxed.steps


def test_block_with_few_domains() -> None:
    """With fewer zones than minDomains the emptiest counts as 0, so that Block stops at maxSkew."""
    made = placed(6, {}, Memory(), zones=("1", "2"), min_domains=3, when_unsatisfiable=BLOCK)
    assert after(made) == (1, 1)
    assert [(one.reason, one.detail) for one in made.blocked] == [
        (Prevented.SPREAD, "adding a VM in any available zone would exceed maxSkew 1")
    ] * 4


def test_cap_and_skew_are_reported_together() -> None:
    """If a cap excludes one zone and the skew the other, the plan names both and how to make room."""
    wanted, zones = {"a": 1, "b": 1, "c": 2}, {"a": "1", "b": "1", "c": "3"}
    pools = tuple(a_pool(number, name=name) for name, number in wanted.items())
    rules = Placement(zones=("1", "3"), max_per_domain=2, when_unsatisfiable=BLOCK)
    present = observed(
        [
            a_member(serial, zone, tags={tags.POOL: pool})
            for serial, (pool, zone) in enumerate(zones.items(), 1)
        ]
    )
    made = plan(a_fleet(pools=pools, placement=rules), present, Memory(), NOW)
    assert made.steps == ()
    assert [(one.reason, one.detail) for one in made.blocked] == [
        (
            Prevented.SPREAD,
            "the cap on VMs is reached in zone 1, and adding a VM elsewhere would exceed maxSkew 1; raise the cap or use `whenUnsatisfiable: Relax`",
        )
    ]


def test_no_capacity_anywhere() -> None:
    """If no zone has capacity, the reported time is when the first refusal ends."""
    memory = Memory((*full("1", "3").unavailable, *full("2", until=SOON).unavailable))
    made = placed(2, {}, memory)
    words = "no Regular capacity for Standard_D2s_v5 in zone 2 (ZoneFull)"
    assert made.blocked == (Blocked(Prevented.NO_CAPACITY, words, until=SOON),) * 2
    assert (made.creates, made.next_pass_seconds) == ((), 300)


def test_next_pass_is_when_refusal_ends() -> None:
    """The next pass is when the refusal ends, if that is earlier than usual."""
    made = placed(1, {}, full(None, until=NOW + timedelta(seconds=100)))
    assert made.next_pass_seconds == 100
    assert made.blocked[0].detail == "no Regular capacity for Standard_D2s_v5 (ZoneFull)"


@pytest.mark.parametrize("rule", WhenUnsatisfiable)
def test_all_zones_excluded(rule: WhenUnsatisfiable) -> None:
    """If all zones are excluded, no VM is created, and each is reported as blocked."""
    made = placed(2, {}, Memory(), excluded=frozenset(ZONES), when_unsatisfiable=rule)
    words = "no zone is eligible: each is excluded or offers none of the sizes"
    assert made.blocked == (Blocked(Prevented.NOT_OFFERED, words),) * 2
    assert (made.spread.after, made.spread.skew_after) == ({}, 0)


def test_full_zone_is_explained() -> None:
    """The reason for a zone that is not the emptiest names the emptier one and why it is not used."""
    made = placed(4, {"1": 1, "3": 2}, full("2"))
    assert made.creates[0].why == (
        "zone 1 has the fewest VMs of the available zones (1); "
        "zone 2 has 0, but no Regular capacity for Standard_D2s_v5 in zone 2 (ZoneFull)"
    )


def test_zone_without_spot_capacity() -> None:
    """If a zone has no Spot capacity, it gets Regular VMs, and other zones get the Spot VMs."""
    memory = Memory((UnavailableOffering("1", D2S, Priority.SPOT, LATE, "ZoneFull"),))
    made = placed(6, {}, memory, spot=Spot(0, 50))
    spot = Counter(step.zone for step in made.creates if step.priority is Priority.SPOT)
    assert (after(made), spot["1"]) == ((2, 2, 2), 0)


def test_priorities_stay_mixed_in_zones() -> None:
    """With half Spot on two zones, both zones get five of each, also if VMs are added one by one."""
    found = members_in({})
    for wanted in range(1, 21):
        placement = Placement(zones=("1", "2"))
        made = plan(
            a_fleet(wanted, spot=Spot(0, 50), placement=placement), observed(found), Memory(), NOW
        )
        (step,) = made.creates
        found = (*found, *members_in({step.zone or "": 1}, first=wanted, priority=step.priority))
    counts = Counter((one.instance.zone, one.instance.priority) for one in found)
    assert set(counts.values()) == {5}
