"""Sentences that compare the VMs of one domain with the others."""

from __future__ import annotations

import pytest

from controller.core.model.topology import FAULT_DOMAIN, ZONE, Topology
from controller.core.placement.domain_comparison import DomainComparison
from controller.core.placement.spread import Layout

ZONES = ("1", "2", "3")


def a_comparison(*weights: int, pool: str = "", kind: str = ZONE) -> DomainComparison:
    """A comparison of as many domains as there are weights."""
    domains = ZONES[: len(weights)]
    layout = Layout({}, domains, weights=dict(zip(domains, weights, strict=True)))
    return DomainComparison(Topology(kind, domains, ("",), {}), layout, pool)


@pytest.mark.parametrize(
    ("counts", "most", "fewest"),
    [
        ((2, 2, 2), "zones are equal (2 VMs each)", "zones are equal (2 VMs each)"),
        ((1, 1, 1), "zones are equal (1 VM each)", "zones are equal (1 VM each)"),
        ((3, 2, 1), "zone 1 has the most VMs (3; others 2 and 1)", None),
        ((3, 3, 1), "no zone has more VMs than zone 1 (3; others 3 and 1)", None),
        ((0, 2, 1), None, "zone 1 has the fewest VMs (0; others 2 and 1)"),
        ((1, 1, 2), None, "no zone has fewer VMs than zone 1 (1; others 1 and 2)"),
    ],
)
def test_zone_is_compared(counts: tuple[int, ...], most: str | None, fewest: str | None) -> None:
    """Equal zones are said to be equal, and a tie with some zones is not called the most or fewest."""
    members = dict(zip(ZONES, counts, strict=True))
    comparison = a_comparison(1, 1, 1)
    assert most in {None, comparison.most(members, "1")}
    assert fewest in {None, comparison.fewest(members, "1")}


def test_two_domains_are_named() -> None:
    """With two domains the other one is named."""
    assert a_comparison(1, 1, kind=FAULT_DOMAIN).most({"1": 3, "2": 1}, "1") == (
        "fault domain 1 has the most VMs (3; fault domain 2 has 1)"
    )


def test_weights_are_considered() -> None:
    """If weights differ, domains are compared by VMs for their weight."""
    comparison = a_comparison(2, 1, 1)
    assert comparison.most({"1": 4, "2": 2, "3": 2}, "1") == (
        "zones are equal for their weights (4, 2 and 2 VMs)"
    )
    assert comparison.most({"1": 4, "2": 3, "3": 2}, "2") == (
        "zone 2 has the most VMs for its weight (3; others 4 and 2)"
    )


def test_pool_is_named() -> None:
    """In a fleet with several pools the pool is named."""
    comparison = a_comparison(1, 1, pool="linux")
    assert comparison.most({"1": 1, "2": 1}, "1") == "zones are equal (1 VM of pool linux each)"
    assert comparison.fewest({"1": 0, "2": 1}, "1") == (
        "zone 1 has the fewest VMs of pool linux (0; zone 2 has 1)"
    )
