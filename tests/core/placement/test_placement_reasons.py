"""The explanation of each new VM: why its domain, which was second-best, and why not the preferred size."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace

from controller.core.model.observed import Memory, UnavailableOffering
from controller.core.model.topology import EVERYWHERE, FAULT_DOMAIN, REGION, ZONE, Topology
from controller.core.placement.offerings import PoolOfferings, QuotaBudget
from controller.core.placement.placement import PlacementRequest, place
from controller.core.placement.placement_reasons import Explainer
from controller.core.placement.spread import Cell, Layout
from controller.core.placement.successor_places import within
from controller.spec.values import Placement, Pool, SizeChoice
from providers.base import Catalog, Priority
from tests.harness.builders import D2AS, D2S, NOW, a_catalog, a_pool

REGULAR, SPOT = Priority.REGULAR, Priority.SPOT
FIRST, SECOND = SizeChoice(D2S, 0), SizeChoice(D2AS, 1)
TWO_SIZES = a_pool(6, sizes=(FIRST, SECOND))


def full(zone: str | None, size: str = D2S) -> UnavailableOffering:
    """A refusal because of missing capacity that still applies."""
    return UnavailableOffering(zone, size, None, NOW, "ZoneFull")


def an_explainer(
    counts: dict[Cell, int],
    domains: tuple[str, ...],
    *unavailable: UnavailableOffering,
    kind: str = ZONE,
    pool: Pool | None = None,
    catalog: Catalog | None = None,
    weights: dict[str, int] | None = None,
) -> Explainer:
    """An explainer for VMs in these cells. Of equal domains the first one is preferred."""
    order = {name: rank for rank, name in enumerate(domains)}
    inner = tuple(dict.fromkeys(cell.fault_domain for cell in counts))
    layout = Layout(counts, domains, weights=weights or {}, order=order)
    offers = PoolOfferings(pool or a_pool(), catalog, Memory(unavailable))
    return Explainer(Topology(kind, domains, inner, order), layout, offers)


def in_domains(*names_and_counts: tuple[str, int]) -> dict[Cell, int]:
    """This number of Regular VMs in each domain."""
    return {Cell(REGULAR, name): count for name, count in names_and_counts}


def test_all_domains_are_compared() -> None:
    """The emptiest domain is compared with each other one, in the order of the fleet."""
    counts = in_domains(("0", 3), ("1", 2), ("2", 1), ("3", 4))
    words = an_explainer(counts, ("0", "1", "2", "3"), kind=FAULT_DOMAIN)
    assert words.explain(Cell(REGULAR, "2"), FIRST) == (
        "fault domain 2 has the fewest VMs (1; others 3, 2 and 4)",
        "fault domain 1 has 2 VMs",
    )


def test_runner_up_has_fewest_vms() -> None:
    """The second-best domain is the one with the fewest VMs, regardless of its position."""
    words = an_explainer(in_domains(("1", 5), ("2", 1), ("3", 2)), ("1", "2", "3"))
    assert words.explain(Cell(REGULAR, "2"), FIRST)[1] == "zone 3 has 2 VMs"


def test_runner_up_of_equal_domains() -> None:
    """Of equal domains the next in the order of the fleet is the second-best."""
    words = an_explainer(in_domains(("2", 1), ("3", 1), ("1", 1)), ("2", "3", "1"))
    runner_up = "zone 3 is equal; this fleet prefers zone 2"
    assert words.explain(Cell(REGULAR, "2"), FIRST)[1] == runner_up


def test_runner_up_has_more_of_priority() -> None:
    """VMs of a priority are counted over all fault domains of a zone."""
    counts = {
        Cell(SPOT, "1", "0"): 1,
        Cell(SPOT, "1", "1"): 1,
        Cell(REGULAR, "2", "0"): 2,
        Cell(SPOT, "2", "1"): 0,
    }
    words = an_explainer(counts, ("1", "2"))
    runner_up = "zone 1 has as many VMs, but more Spot ones (2 instead of 0)"
    assert words.explain(Cell(SPOT, "2", "1"), FIRST)[1] == runner_up


def test_placed_vms_are_counted() -> None:
    """VMs that the plan has placed before are counted, also by priority."""
    counts = {Cell(priority, zone): 1 for priority in (REGULAR, SPOT) for zone in ("1", "2")}
    words = an_explainer(counts, ("1", "2"))
    for cell in (Cell(SPOT, "1"), Cell(REGULAR, "2")):
        words.count(cell)
    assert words.explain(Cell(SPOT, "2"), FIRST) == (
        "zones are equal (3 VMs each)",
        "zone 1 has as many VMs, but more Spot ones (2 instead of 1)",
    )


def test_unavailable_domains_are_explained() -> None:
    """Emptier domains that cannot take a VM are named with their VMs and the reason."""
    words = an_explainer(
        in_domains(("1", 0), ("2", 1), ("3", 2)), ("1", "2", "3"), full("1"), full("2")
    )
    assert words.explain(Cell(REGULAR, "3"), FIRST) == (
        (
            "zone 3 has the fewest VMs of the available zones (2); "
            "zone 1 has 0, but no Regular capacity for Standard_D2s_v5 in zone 1 (ZoneFull); "
            "zone 2 has 1, but no Regular capacity for Standard_D2s_v5 in zone 2 (ZoneFull)"
        ),
        "",
    )


def test_domain_with_available_size() -> None:
    """A domain in which one size is available does not lack capacity: its cap is reached."""
    words = an_explainer(in_domains(("1", 0), ("2", 1)), ("1", "2"), full("1"), pool=TWO_SIZES)
    assert words.explain(Cell(REGULAR, "2"), FIRST)[0] == (
        "zone 2 has the fewest VMs of the available zones (1); zone 1 has 0, but its cap is reached"
    )


def test_fault_domains_ignore_zone_offers() -> None:
    """The offers of zones do not affect the fault domains of a scale set without zones."""
    counts = in_domains(("0", 0), ("1", 1))
    catalog = a_catalog(d2s=frozenset({"3"}), d2as=frozenset({"3"}))
    words = an_explainer(counts, ("0", "1"), kind=FAULT_DOMAIN, pool=TWO_SIZES, catalog=catalog)
    assert words.explain(Cell(REGULAR, "1"), SECOND) == (
        (
            "fault domain 1 has the fewest VMs of the available fault domains (1); "
            "fault domain 0 has 0, but its cap is reached"
        ),
        "",
    )


def test_max_spreading_has_no_runner_up() -> None:
    """If Azure spreads the VMs, the explanation says so, and there is no second-best domain."""
    counts = in_domains((EVERYWHERE, 2))
    words = an_explainer(counts, (EVERYWHERE,), full(None), kind=REGION, pool=TWO_SIZES)
    why = "Azure chooses the fault domain (max spreading)"
    assert words.explain(Cell(REGULAR, EVERYWHERE), FIRST) == (why, "")
    full_words = "no Regular capacity for Standard_D2s_v5 (ZoneFull)"
    assert words.explain(Cell(REGULAR, EVERYWHERE), SECOND) == (f"{why}; {full_words}", "")


def test_pool_is_named() -> None:
    """In a fleet with several pools the explanation names the pool whose VMs are counted."""
    counts = in_domains(("1", 0), ("2", 1))
    words = an_explainer(counts, ("1", "2"), pool=a_pool(2, name="linux"))
    assert words.explain(Cell(REGULAR, "1"), FIRST)[0] == (
        "zone 1 has the fewest VMs of pool linux (0; zone 2 has 1)"
    )


def test_equal_weights_are_not_mentioned() -> None:
    """Weights are mentioned only if they differ."""
    counts = in_domains(("1", 0), ("2", 1))
    weighted = an_explainer(counts, ("1", "2"), weights={"2": 2}).explain(Cell(REGULAR, "1"), FIRST)
    assert weighted[0] == "zone 1 has the fewest VMs for its weight (0; zone 2 has 1)"
    unweighted = an_explainer(counts, ("1", "2"), weights={"2": 1}).explain(
        Cell(REGULAR, "1"), FIRST
    )
    assert unweighted[0] == "zone 1 has the fewest VMs (0; zone 2 has 1)"


def test_second_size_is_explained() -> None:
    """If a VM does not get the preferred size, the explanation says why."""
    only = in_domains(("1", 0))
    words = an_explainer(only, ("1",), full("1"), pool=TWO_SIZES)
    assert words.explain(Cell(REGULAR, "1"), SECOND) == (
        (
            "zone 1 is the only eligible zone; "
            "no Regular capacity for Standard_D2s_v5 in zone 1 (ZoneFull)"
        ),
        "",
    )
    open_words = an_explainer(only, ("1",), pool=TWO_SIZES)
    assert open_words.explain(Cell(REGULAR, "1"), SECOND)[0] == "zone 1 is the only eligible zone"


def test_preferred_size_is_not_explained() -> None:
    """If a VM gets the preferred size, the explanation does not mention sizes."""
    words = an_explainer(in_domains(("1", 0)), ("1",), full("1"), pool=TWO_SIZES)
    assert words.explain(Cell(REGULAR, "1"), FIRST)[0] == "zone 1 is the only eligible zone"


def test_preferred_size_has_lowest_rank() -> None:
    """The preferred size is the one with the lowest rank, regardless of the order in the spec."""
    pool = replace(TWO_SIZES, sizes=(SECOND, FIRST))
    words = an_explainer(in_domains(("1", 0)), ("1",), full("1"), pool=pool)
    assert words.explain(Cell(REGULAR, "1"), SECOND)[0].endswith("in zone 1 (ZoneFull)")


def test_avoided_zone_has_no_cap() -> None:
    """A zone that is avoided without a cap is explained with that reason, for new VMs and for blocked ones."""
    topology = Topology(ZONE, ("1", "2"), ("",), {"1": 0, "2": 1})
    layout = Layout(in_domains(("1", 0), ("2", 1)), topology.eligible, order=topology.order)
    offers = PoolOfferings(a_pool(), None, Memory())
    capped = PlacementRequest(a_pool(), Placement(), topology, layout, offers, Counter(), {"2": 1})
    placed = place(within(capped, {"1": 0, "2": 5}, "it is avoided"), 2, QuotaBudget(None))
    assert placed.choices[0].why.endswith("zone 1 has 0, but it is avoided")
    assert [blocked.detail for blocked in placed.blocked] == [
        "the cap on VMs is reached in zone 2; zone 1 is left out: it is avoided"
    ]
