"""The sizes of new VMs, and how many fit into the quotas."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core.model.observed import Memory, UnavailableOffering
from controller.core.model.reasons import Prevented
from controller.core.model.steps import Plan
from controller.core.placement.offerings import QuotaBudget
from controller.core.plan import plan
from controller.spec.values import Fleet, SizeAllocation, SizeChoice, Spot
from providers.base import Catalog, Priority
from tests.harness.builders import D2AS, D2S, NOW, a_catalog, a_fleet, a_member, a_pool, observed

BOTH = (SizeChoice(D2S, 0), SizeChoice(D2AS, 1))
DS, DAS, CORES, LOW = (
    "standardDSv5Family",
    "standardDASv5Family",
    "cores",
    "lowPriorityCores",
)
HOUR = NOW + timedelta(hours=1)


def two_sizes(replicas: int, **over: Any) -> Fleet:
    return a_fleet(pools=(a_pool(replicas, **{"sizes": BOTH, **over}),))


def planned(
    fleet: Fleet, catalog: Catalog | None = None, *unavailable: UnavailableOffering
) -> Plan:
    return plan(fleet, observed(catalog=catalog), Memory(unavailable), NOW)


def sizes(made: Plan) -> Counter[str]:
    return Counter(step.size for step in made.creates)


@pytest.mark.parametrize(
    ("ranks", "chosen"), [((0, 1), D2S), ((1, 0), D2AS), ((5, 5), D2S), ((7, 2), D2AS)]
)
def test_lowest_rank_is_preferred(ranks: tuple[int, int], chosen: str) -> None:
    """The size with the lowest rank is preferred; of equal ranks the first in the spec."""
    choices = (SizeChoice(D2S, ranks[0]), SizeChoice(D2AS, ranks[1]))
    made = planned(two_sizes(2, sizes=choices))
    assert sizes(made) == {chosen: 2}
    assert "capacity" not in made.creates[0].why


@pytest.mark.parametrize(
    ("weights", "wanted"),
    [((1, 1), {D2S: 3, D2AS: 3}), ((2, 1), {D2S: 4, D2AS: 2}), ((1, 5), {D2S: 1, D2AS: 5})],
)
def test_capacity_spread_follows_weights(weights: tuple[int, int], wanted: dict[str, int]) -> None:
    """Under CapacitySpread the VMs are distributed over the sizes by weight."""
    choices = tuple(replace(one, weight=weight) for one, weight in zip(BOTH, weights, strict=True))
    fleet = two_sizes(6, sizes=choices, size_allocation=SizeAllocation.CAPACITY_SPREAD)
    assert sizes(planned(fleet)) == wanted


@pytest.mark.parametrize("written", [D2S, D2S.upper()])
def test_capacity_spread_counts_existing_vms(written: str) -> None:
    """Existing VMs count towards the distribution, in whatever case Azure writes their size."""
    fleet = two_sizes(4, size_allocation=SizeAllocation.CAPACITY_SPREAD)
    members = [a_member(n, "1", size=written) for n in (1, 2)]
    made = plan(fleet, observed(members), Memory(), NOW)
    assert sizes(made) == {D2AS: 2}


def test_refused_size_is_replaced() -> None:
    """If a size was refused in a zone, the next one is used there, and the explanation says why."""
    refused = UnavailableOffering("1", D2S, Priority.REGULAR, HOUR, "ZoneFull")
    made = planned(two_sizes(3), None, refused)
    assert {step.zone: step.size for step in made.creates} == {"1": D2AS, "2": D2S, "3": D2S}
    (step,) = [step for step in made.creates if step.zone == "1"]
    assert step.why.endswith("; no Regular capacity for Standard_D2s_v5 in zone 1 (ZoneFull)")


def test_sizes_follow_catalog() -> None:
    """A size is used only in zones that offer it. A zone with another size of the fleet is still used."""
    made = planned(two_sizes(3), a_catalog(d2s=frozenset({"2"})))
    assert {step.zone: step.size for step in made.creates} == {"1": D2AS, "2": D2S, "3": D2AS}


def test_zone_without_any_size() -> None:
    """A zone that offers no size of the fleet is not eligible and gets no VM."""
    catalog = a_catalog(d2s=frozenset({"1", "2"}))
    made = planned(a_fleet(4), catalog)
    assert Counter(step.zone for step in made.creates) == {"1": 2, "2": 2}
    assert list(made.spread.after) == ["1", "2"]


def with_facts(**over: Any) -> Catalog:
    """The catalog of the builders with other properties of the first size."""
    catalog = a_catalog()
    facts = {**catalog.sizes, D2S: replace(catalog.sizes[D2S], **over)}
    return replace(catalog, sizes=facts)


@pytest.mark.parametrize(
    ("facts", "spot", "words"),
    [
        (
            {"unavailable": "NotAvailableForSubscription"},
            None,
            f"{D2S} is not offered to this subscription (NotAvailableForSubscription)",
        ),
        ({"spot": False}, Spot(), f"{D2S} is not offered as Spot"),
    ],
)
def test_size_not_offered_is_reported(facts: dict[str, Any], spot: Spot | None, words: str) -> None:
    """If a size is not offered to the subscription, or not as Spot, the VM is blocked with Azure's reason."""
    made = planned(a_fleet(1, spot=spot), with_facts(**facts))
    assert [(one.reason, one.detail) for one in made.blocked] == [(Prevented.NOT_OFFERED, words)]


def test_restricted_zone_is_not_eligible() -> None:
    """A zone that is restricted for the subscription is treated as if it did not offer the size."""
    made = planned(a_fleet(2), with_facts(restricted_zones=frozenset({"3"})))
    assert sorted(step.zone or "" for step in made.creates) == ["1", "2"]


def test_unknown_size_is_requested() -> None:
    """A size that is not in the catalog is requested anyway."""
    made = planned(two_sizes(3, sizes=(SizeChoice("Standard_D2s_v9", 0),)), a_catalog())
    assert sizes(made) == {"Standard_D2s_v9": 3}


def test_family_quota_for_three() -> None:
    """If the quota allows 3 of 10 VMs, three are created evenly, and seven are reported as blocked."""
    made = planned(a_fleet(10), a_catalog({DS: (10, 4)}))
    assert sorted(step.zone or "" for step in made.creates) == ["1", "2", "3"]
    words = f"Regular: {DS}: 0 of 10 vCPUs left after this plan"
    assert [(one.reason, one.detail) for one in made.blocked] == [(Prevented.QUOTA, words)] * 7


@pytest.mark.parametrize(
    ("quotas", "spot", "wanted"),
    [
        ({DS: (4, 0)}, None, {D2S: 2, D2AS: 4}),
        ({DS: (0, 0)}, None, {D2AS: 6}),
        ({CORES: (4, 0)}, None, {D2S: 2}),
        ({DS: (0, 0), DAS: (2, 0)}, None, {D2AS: 1}),
        ({LOW: (4, 0)}, Spot(), {D2S: 2}),
        ({DS: (0, 0), CORES: (0, 0)}, Spot(), {D2S: 6}),
        ({LOW: (4, 9)}, Spot(), {}),
    ],
)
def test_quota_by_priority(
    quotas: dict[str, tuple[int, int]], spot: Spot | None, wanted: dict[str, int]
) -> None:
    """Regular VMs count against the quotas of family and region, Spot VMs only against the low-priority quota."""
    made = planned(two_sizes(6, spot=spot), a_catalog(quotas))
    assert sizes(made) == wanted
    assert len(made.blocked) == 6 - sum(wanted.values())


def test_quota_is_shared_by_pools() -> None:
    """Quota that one pool uses is not available to the next."""
    pools = (a_pool(3, name="linux"), a_pool(3, name="windows"))
    made = planned(a_fleet(pools=pools), a_catalog({DS: (8, 0)}))
    assert Counter(step.pool for step in made.creates) == {"linux": 3, "windows": 1}
    assert [one.detail for one in made.blocked] == [
        f"Regular: {DS}: 0 of 8 vCPUs left after this plan"
    ] * 2


def test_missing_spot_quota_allows_regular() -> None:
    """Without Spot quota the Regular VMs of the mix are still created."""
    made = planned(a_fleet(6, spot=Spot(0, 50)), a_catalog({LOW: (0, 0)}))
    assert Counter(step.priority for step in made.creates) == {Priority.REGULAR: 3}
    assert [one.reason for one in made.blocked] == [Prevented.QUOTA] * 3


@pytest.mark.parametrize(
    ("closed", "fallback", "priorities"),
    [
        (("1", "2", "3"), True, {Priority.REGULAR: 3}),
        (("1", "2", "3"), False, {}),
        (("1", "2"), True, {Priority.SPOT: 3}),
    ],
)
def test_spot_falls_back(
    closed: tuple[str, ...], fallback: bool, priorities: dict[Priority, int]
) -> None:
    """Spot VMs are replaced by Regular ones if the spec allows it and no zone has Spot capacity."""
    refused = [UnavailableOffering(zone, D2S, Priority.SPOT, HOUR, "ZoneFull") for zone in closed]
    made = planned(a_fleet(3, spot=Spot(fallback_to_regular=fallback)), None, *refused)
    assert Counter(step.priority for step in made.creates) == priorities


@pytest.mark.parametrize(
    ("base", "percent", "members", "regular"),
    [
        (10, 50, 41, 25),
        (0, 50, 3, 1),
        (0, 0, 5, 0),
        (0, 100, 5, 5),
        (7, 50, 5, 5),
        (5, 0, 5, 5),
        (2, 50, 6, 4),
        (0, 33, 0, 0),
    ],
)
def test_azure_mix_formula(base: int, percent: int, members: int, regular: int) -> None:
    """As in Azure, the base is Regular, and of the rest a percentage, rounded down."""
    made = planned(a_fleet(members, spot=Spot(base, percent)))
    found = Counter(step.priority for step in made.creates)
    assert (found[Priority.REGULAR], found[Priority.SPOT]) == (regular, members - regular)


def test_new_vms_restore_mix() -> None:
    """New VMs restore the Spot mix as far as possible, and a note reports the rest."""
    members = [a_member(n, "1", priority=Priority.SPOT) for n in range(1, 6)]
    made = plan(a_fleet(6, spot=Spot(0, 50)), observed(members), Memory(), NOW)
    assert [step.priority for step in made.creates] == [Priority.REGULAR]
    assert "5 of 6 VMs will be Spot instead of 3; later scaling corrects this" in made.notes


@pytest.mark.parametrize(
    ("name", "words"),
    [(DS, f"{DS}: 6 of 10 vCPUs left after this plan"), ("unlimited", "unlimited")],
)
def test_quota_description(name: str, words: str) -> None:
    """A quota is described with what remains of it; one without a limit only by its name."""
    assert QuotaBudget(a_catalog({DS: (10, 4)})).describe(name) == words


@pytest.mark.parametrize(
    ("first", "second", "zones"), [(100, 0, [4, 5]), (100, 2, [1, 4, 4]), (12, 0, [3, 3])]
)
def test_zone_without_quota_stops_no_other(first: int, second: int, zones: list[int]) -> None:
    """If the only size that a zone offers has no quota, the VMs are created in the other zones."""
    catalog = a_catalog({DS: (first, 0), DAS: (second, 0)}, d2s=frozenset({"1", "2"}))
    made = planned(two_sizes(9), catalog)
    assert sorted(Counter(step.zone for step in made.creates).values()) == zones
    assert [one.reason for one in made.blocked] == [Prevented.QUOTA] * (9 - sum(zones))
    assert DAS in made.creates[-1].why


def test_zone_without_offers_keeps_vms() -> None:
    """A zone in which Azure no longer offers the size keeps its share of the existing VMs."""
    members = [a_member(serial, str(serial % 3 + 1)) for serial in range(1, 10)]
    seen = observed(members, catalog=a_catalog(d2s=frozenset({"1", "2"})))
    victims = plan(a_fleet(6), seen, Memory(), NOW).victims
    assert {one.instance.zone for one in members if one.name in victims} == {"1", "2", "3"}
