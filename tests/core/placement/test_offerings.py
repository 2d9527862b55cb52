"""Available VM sizes: what Azure offerings, refusals, trials, and quotas."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core.model.observed import Memory, UnavailableOffering
from controller.core.model.reasons import Blocked, Prevented
from controller.core.model.unavailable_offerings import HALF_OPEN_TIME
from controller.core.placement.offerings import PoolOfferings, QuotaBudget, half_open_block
from controller.spec.values import SizeChoice
from providers.base import Catalog, Priority, SizeFacts
from tests.harness.builders import D2AS, D2S, NOW, a_catalog, a_pool

REGULAR, SPOT = Priority.REGULAR, Priority.SPOT
D4S = "Standard_D4s_v5"
FIRST, SECOND = SizeChoice(D2S, 0), SizeChoice(D2AS, 1)
FAMILY, OTHER_FAMILY, CORES, LOW = (
    "standardDSv5Family",
    "standardDASv5Family",
    "cores",
    "lowPriorityCores",
)
LATER = NOW + timedelta(minutes=9)


def facts(size: str = D2S) -> SizeFacts:
    """The properties of a size in the catalog of the builders."""
    return a_catalog().sizes[size]


def a_refusal(zone: str | None = "1", size: str = D2S, **over: Any) -> UnavailableOffering:
    """A refusal of a size in a zone, for both priorities."""
    return replace(UnavailableOffering(zone, size, None, LATER, "ZoneFull"), **over)


def offerings(
    *unavailable: UnavailableOffering,
    half_open: tuple[UnavailableOffering, ...] = (),
    trials: dict[UnavailableOffering, tuple[str | None, Priority]] | None = None,
    catalog: Catalog | None = None,
) -> PoolOfferings:
    """The two sizes of a pool, with remembered refusals."""
    pool = a_pool(6, sizes=(FIRST, SECOND))
    return PoolOfferings(pool, catalog, Memory(unavailable, half_open=half_open), trials or {})


@pytest.mark.parametrize(
    ("limits", "priority", "lacking"),
    [
        ({FAMILY: (4, 2)}, REGULAR, None),
        ({FAMILY: (3, 2)}, REGULAR, FAMILY),
        ({FAMILY: (4, 2), CORES: (3, 2)}, REGULAR, CORES),
        ({FAMILY: (0, 0), CORES: (0, 0)}, SPOT, None),
        ({LOW: (1, 0)}, SPOT, LOW),
        ({LOW: (1, 0)}, REGULAR, None),
        ({}, REGULAR, None),
    ],
)
def test_quota_must_cover_all_vcpus(
    limits: dict[str, tuple[int, int]], priority: Priority, lacking: str | None
) -> None:
    """A VM fits if all its vCPUs are within the quotas of its priority, which may be used up completely."""
    assert QuotaBudget(a_catalog(limits)).lacking(facts(), priority) == lacking


def test_each_vm_uses_quota() -> None:
    """Each VM in the plan takes its vCPUs from all quotas of its priority, and the rest is reported."""
    budget = QuotaBudget(a_catalog({FAMILY: (10, 3), CORES: (100, 0)}))
    words = []
    while budget.lacking(facts(), REGULAR) is None:
        budget.take(facts(), REGULAR)
        words.append(budget.describe(FAMILY))
    assert words == [f"{FAMILY}: {left} of 10 vCPUs left after this plan" for left in (5, 3, 1)]
    assert budget.taken == {FAMILY: 6, CORES: 6}
    assert (budget.describe("unheard"), QuotaBudget(None).describe(FAMILY)) == ("unheard", FAMILY)


def test_copied_budget_is_independent() -> None:
    """A copy of the budget starts with the same use, and does not change the original."""
    budget = QuotaBudget(a_catalog({LOW: (6, 0)}))
    budget.take(facts(), SPOT)
    copied = budget.copy()
    copied.take(facts(), SPOT)
    assert (budget.taken[LOW], copied.taken[LOW]) == (2, 4)


def test_trials_are_collected() -> None:
    """All refusals that the plan tries are remembered, also without a catalog."""
    one, other = a_refusal("1"), a_refusal("2")
    budget = QuotaBudget(None)
    budget.take(None, REGULAR, (one,))
    budget.take(None, REGULAR, (other,))
    budget.take(None, REGULAR)
    assert budget.tried == {one, other}


@pytest.mark.parametrize(
    ("change", "zone", "priority", "words"),
    [
        (
            {"unavailable": "NotAvailableForSubscription"},
            "1",
            REGULAR,
            "is not offered to this subscription (NotAvailableForSubscription)",
        ),
        ({"zones": frozenset({"2"})}, "1", REGULAR, "is not offered in zone 1"),
        ({"restricted_zones": frozenset({"1"})}, "1", REGULAR, "is not offered in zone 1"),
        ({"spot": False}, "1", SPOT, "is not offered as Spot"),
        ({"spot": False}, "1", REGULAR, None),
        ({"zones": frozenset()}, None, REGULAR, None),
    ],
)
def test_reason_for_missing_offer(
    change: dict[str, Any], zone: str | None, priority: Priority, words: str | None
) -> None:
    """A size that Azure does not offer has a reason. A scale set without zones needs no zone."""
    catalog = a_catalog()
    catalog = replace(catalog, sizes={D2S: replace(facts(), **change)})
    found = offerings(catalog=catalog).refusal(FIRST, zone, priority)
    assert found == (Blocked(Prevented.NOT_OFFERED, f"{D2S} {words}") if words else None)


@pytest.mark.parametrize(
    ("where", "words"),
    [
        ("1", f"no Regular capacity for {D2S} in zone 1 (ZoneFull)"),
        (None, f"no Regular capacity for {D2S} (ZoneFull)"),
    ],
)
def test_refusal_is_reported_with_end(where: str | None, words: str) -> None:
    """A remembered refusal is reported with its zone, error code and end."""
    found = offerings(a_refusal(where)).refusal(FIRST, "1", REGULAR)
    assert found == Blocked(Prevented.NO_CAPACITY, words, until=LATER)
    assert offerings(a_refusal("2")).refusal(FIRST, "1", REGULAR) is None


def test_refusal_includes_larger_sizes() -> None:
    """A refusal that includes larger sizes applies to them, also when it is half-open."""
    large = replace(facts(), name=D4S, vcpus=4)
    catalog = a_catalog()
    catalog = replace(catalog, sizes={**catalog.sizes, D4S: large})
    refusal, choice = a_refusal(includes_larger=True), SizeChoice(D4S, 0)
    found = offerings(refusal, catalog=catalog).refusal(choice, "1", REGULAR)
    assert found is not None
    assert found.reason is Prevented.NO_CAPACITY
    assert offerings(half_open=(refusal,), catalog=catalog).tries(choice, "1", REGULAR) == (
        refusal,
    )


def test_half_open_size_has_one_place() -> None:
    """A half-open size is available only in the zone and for the priority of its trial."""
    one = a_refusal(None)
    found = offerings(half_open=(one,), trials={one: ("2", REGULAR)})
    assert found.refusal(FIRST, "2", REGULAR) is None
    for zone, priority in (("1", REGULAR), ("2", SPOT)):
        assert found.refusal(FIRST, zone, priority) == Blocked(
            Prevented.PROBING,
            f"Azure refused {D2S} (ZoneFull); one VM is created as a test, and others follow when it runs",
            until=LATER + HALF_OPEN_TIME,
        )
    assert found.refusal(SECOND, "1", REGULAR) is None


def test_half_open_reason_names_zone() -> None:
    """The reason of a waiting VM names the zone if only one refused."""
    assert half_open_block(FIRST, a_refusal("3")).detail.startswith(
        f"Azure refused {D2S} in zone 3 ("
    )


def test_half_open_refusal_of_other_zone() -> None:
    """The half-open refusal of one zone does not apply to others."""
    found = offerings(half_open=(a_refusal("1"),))
    assert found.refusal(FIRST, "1", REGULAR) is not None
    assert found.refusal(FIRST, "2", REGULAR) is None
    assert (found.tries(FIRST, "1", REGULAR), found.tries(FIRST, "2", REGULAR)) == (
        (a_refusal("1"),),
        (),
    )


def test_first_half_open_refusal_is_reported() -> None:
    """Of several half-open refusals the first that is not tried here is reported."""
    here, both, late = a_refusal("1"), a_refusal(None), a_refusal("1", code="Again")
    found = offerings(half_open=(here, both, late), trials={here: ("1", REGULAR)})
    block = found.refusal(FIRST, "1", REGULAR)
    assert block == half_open_block(FIRST, both)


def test_trial_requires_all_sizes_half_open() -> None:
    """A zone in which another size is available, or none, is not on trial."""
    first, second = a_refusal("1"), a_refusal("1", D2AS)
    trials: dict[UnavailableOffering, tuple[str | None, Priority]] = dict.fromkeys(
        (first, second), ("1", REGULAR)
    )
    assert offerings(half_open=(first, second), trials=trials).is_trial("1", REGULAR)
    assert not offerings(half_open=(first,), trials=trials).is_trial("1", REGULAR)
    assert offerings(second, half_open=(first,), trials=trials).is_trial("1", REGULAR)
    assert not offerings(a_refusal("1"), a_refusal("1", D2AS)).is_trial("1", REGULAR)


def test_refusal_that_ends_first_is_reported() -> None:
    """Of all sizes the refusal that ends first is reported; one without an end only if none has an end."""
    catalog = a_catalog(d2s=frozenset({"2"}))
    late, soon = a_refusal("1", D2AS, until=LATER + timedelta(hours=1)), a_refusal("1")
    found = offerings(late, soon).first_refusal("1", REGULAR)
    assert found is not None
    assert found.until == LATER
    mixed = offerings(a_refusal("1", D2AS), catalog=catalog).first_refusal("1", REGULAR)
    assert mixed is not None
    assert (mixed.reason, mixed.until) == (Prevented.NO_CAPACITY, LATER)
    permanent = offerings(catalog=a_catalog(d2s=frozenset(), d2as=frozenset()))
    assert permanent.first_refusal("1", REGULAR) == permanent.refusal(FIRST, "1", REGULAR)
    assert offerings().first_refusal("1", REGULAR) is None


def test_next_size_is_used() -> None:
    """If the preferred size is being tried or its quota is exhausted, the next size is used."""
    refusal = a_refusal("1")
    found = offerings(half_open=(refusal,), trials={refusal: ("1", REGULAR)})
    assert found.choose("1", REGULAR, QuotaBudget(None), Counter()) == FIRST
    assert (
        found.choose("1", REGULAR, QuotaBudget(None, tried=frozenset({refusal})), Counter())
        == SECOND
    )
    elsewhere = QuotaBudget(None, tried=frozenset({a_refusal("2")}))
    assert found.choose("1", REGULAR, elsewhere, Counter()) == FIRST
    catalog = a_catalog({FAMILY: (0, 0)})
    assert (
        offerings(catalog=catalog).choose("1", REGULAR, QuotaBudget(catalog), Counter()) == SECOND
    )


def test_quota_of_preferred_size_is_named() -> None:
    """If quotas exclude all sizes, that of the preferred one is named; if a trial does, none is."""
    catalog = a_catalog({FAMILY: (0, 0), OTHER_FAMILY: (0, 0)})
    found = offerings(catalog=catalog)
    assert found.choose("1", REGULAR, QuotaBudget(catalog), Counter()) == FAMILY
    both = (a_refusal("1"), a_refusal("1", D2AS))
    tried = offerings(half_open=both, trials=dict.fromkeys(both, ("1", REGULAR)))
    assert tried.choose("1", REGULAR, QuotaBudget(None, tried=frozenset(both)), Counter()) == ""
