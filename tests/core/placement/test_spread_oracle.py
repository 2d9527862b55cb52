"""The planner compared with brute force on random small fleets: it is never worse in any criterion."""

from __future__ import annotations

import random
from collections import Counter
from collections.abc import Mapping
from dataclasses import replace
from itertools import product

import pytest

from controller.core import guard
from controller.core.model.observed import Member, Memory
from controller.core.model.steps import Plan
from controller.core.placement import spot_mix
from controller.core.placement.spread import (
    Cell,
    CellLimits,
    DeletePreference,
    Layout,
    grow,
    shrink,
)
from controller.core.plan import plan
from controller.spec.values import Fleet, Limits, Placement, Spot
from providers.base import Priority
from tests.harness import spread_oracle
from tests.harness.builders import (
    NOW,
    REF,
    a_fleet,
    a_lock,
    a_member,
    a_pool,
    observed,
)
from tests.harness.random_fleets import created_member
from tests.harness.spread_oracle import Place
from tests.harness.thorough import THOROUGH, one_in

CASES = 250 if THOROUGH else 80
SEEDS = [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in one_in(5, range(1, 6)))]
PRIORITIES = tuple(Priority)
REGULAR = Priority.REGULAR


def cell_at(place: Place) -> Cell:
    priority, *domains = place
    return Cell(Priority(priority), *domains)


def cells_of(counts: Mapping[Place, int]) -> dict[Cell, int]:
    return {cell_at(place): number for place, number in counts.items()}


def some_zones(rng: random.Random) -> tuple[str, ...]:
    return tuple(str(n) for n in range(1, rng.randint(2, 4) + 1))


def some_members(
    rng: random.Random, zones: tuple[str, ...], priorities: tuple[Priority, ...]
) -> list[Member]:
    places = [
        (priority, zone)
        for priority in priorities
        for zone in zones
        for _ in range(rng.randint(0, 3))
    ]
    rng.shuffle(places)
    return [
        a_member(serial, zone, priority=priority)
        for serial, (priority, zone) in enumerate(places, start=1)
    ]


def some_fleet(
    rng: random.Random, zones: tuple[str, ...], members: int, spot: Spot | None
) -> Fleet:
    desired = max(0, members + rng.randint(-5, 5))
    excluded = frozenset({zones[-1]}) if len(zones) > 2 and rng.random() < 0.3 else frozenset()
    placement = Placement(zones=zones, excluded=excluded)
    return a_fleet(desired, spot=spot, placement=placement, ref=replace(REF, name=f"s{members}"))


def place_counts(members: list[Member], zones: tuple[str, ...]) -> dict[Place, int]:
    found = Counter((one.instance.priority, one.instance.zone or "") for one in members)
    return {(priority, zone): found[priority, zone] for priority in PRIORITIES for zone in zones}


def after_plan(made: Plan, members: list[Member], counts: dict[Place, int]) -> dict[Place, int]:
    by_name = {member.name: member for member in members}
    after = dict(counts)
    for name in made.victims:
        deleted = by_name[name].instance
        after[deleted.priority, deleted.zone or ""] -= 1
    for create in made.creates:
        after[create.priority, create.zone or ""] += 1
    return after


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("mixed", [False, True], ids=["regular", "mixed"])
def test_plan_equals_optimum(seed: int, *, mixed: bool) -> None:
    """Plans for random fleets with locks, excluded zones and a Spot mix are as good as the best possible ones."""
    rng = random.Random(f"plan {seed} {mixed}")
    for case in range(CASES):
        zones = some_zones(rng)
        spot = Spot(rng.randint(0, 3), rng.choice([0, 25, 50, 100])) if mixed else None
        members = some_members(rng, zones, PRIORITIES if mixed else PRIORITIES[:1])
        fleet = some_fleet(rng, zones, len(members), spot)
        locked = {member.name for member in members if rng.random() < 0.3}
        seen = observed(members, locks=[a_lock(name) for name in locked])
        made = plan(fleet, seen, Memory(), NOW)
        where = f"seed {seed} case {case}"
        assert guard.check(fleet, seen, made, NOW) == (), where
        check_against_oracle(fleet, made, members, locked, where)


def check_against_oracle(
    fleet: Fleet, made: Plan, members: list[Member], locked: set[str], where: str
) -> None:
    zones = fleet.placement.zones
    eligible = [zone for zone in zones if zone not in fleet.placement.excluded]
    counts = place_counts(members, zones)
    after = after_plan(made, members, counts)
    change = fleet.replicas - len(members)
    if change > 0:
        present = Counter(member.instance.priority for member in members)
        wanted = spot_mix.split_by_priority(fleet.pools[0], present, change)
        room = {place: change if place[1] in eligible else 0 for place in counts}
        assert sum(after.values()) == fleet.replicas, where
        assert spread_oracle.score(after, eligible) == spread_oracle.best_growth(
            counts, room, wanted, eligible
        ), where
    elif change < 0:
        free = place_counts([member for member in members if member.name not in locked], zones)
        spot = fleet.pools[0].spot
        base = min(spot.base_regular, fleet.replicas) if spot else 0
        regular = spread_oracle.total(counts, REGULAR) - base
        deletable = spread_oracle.total(free, Priority.SPOT) + min(
            max(0, regular), spread_oracle.total(free, REGULAR)
        )
        units = min(-change, deletable)
        target = spot_mix.targets(spot, fleet.replicas)
        best = spread_oracle.best_loss(counts, free, units, eligible, target, max(0, regular))
        assert spread_oracle.loss_score(after, eligible, target) == best, where
        assert len(made.blocked) == -change - units, where
        assert made.spread.skew_after == spread_oracle.skew(after, eligible), where


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_limited_cells_equal_optimum(seed: int) -> None:
    """With random limits in each cell, the new VMs are spread as evenly as the limits allow."""
    rng = random.Random(f"ceilings {seed}")
    for case in range(CASES):
        zones = some_zones(rng)
        counts: dict[Place, int] = {
            (priority, zone): rng.randint(0, 3) for priority in PRIORITIES for zone in zones
        }
        room = {place: rng.randint(0, 3) for place in counts}
        to_add = {
            priority: min(rng.randint(0, 4), sum(n for p, n in room.items() if p[0] == priority))
            for priority in PRIORITIES
        }
        layout = Layout(cells_of(counts), zones)
        cells = cells_of(room)
        chosen = grow(layout, CellLimits(cells, to_add), sum(to_add.values()))
        gained: Counter[Place] = Counter((cell.priority, cell.domain) for cell in chosen)
        after = {place: number + gained[place] for place, number in counts.items()}
        best = spread_oracle.best_growth(counts, room, to_add, zones)
        assert spread_oracle.score(after, zones) == best, f"seed {seed} case {case}"


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("direction", ["grow", "shrink"])
def test_two_levels_equal_optimum(seed: int, direction: str) -> None:
    """Over zones and their fault domains, zones are spread best first, then fault domains."""
    rng = random.Random(f"levels {seed} {direction}")
    for case in range(CASES):
        zones = some_zones(rng)[:3]
        counts: dict[Place, int] = {
            (REGULAR, zone, inner): rng.randint(0, 3) for zone in zones for inner in ("0", "1")
        }
        free = {place: rng.randint(0, number) for place, number in counts.items()}
        layout = Layout(cells_of(counts), zones)
        where = f"seed {seed} case {case}"
        if direction == "grow":
            units = rng.randint(0, 5)
            room = {cell_at(place): units for place in counts}
            chosen = Counter(grow(layout, CellLimits(room, {REGULAR: units}), units))
            after = {place: n + chosen[cell_at(place)] for place, n in counts.items()}
            room_by_place = dict.fromkeys(counts, units)
            best = spread_oracle.best_growth(counts, room_by_place, {REGULAR: units}, zones)
            assert spread_oracle.score(after, zones) == best, where
        else:
            units = rng.randint(0, sum(free.values()))
            rows = {
                cell_at(place): [DeletePreference(3)] * number for place, number in free.items()
            }
            lost = Counter(shrink(layout, rows, {}, units))
            after = {place: n - lost[cell_at(place)] for place, n in counts.items()}
            assert spread_oracle.loss_score(after, zones, {}) == spread_oracle.best_loss(
                counts, free, units, zones, {}
            ), where


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_interrupted_plan_is_even(seed: int) -> None:
    """If a plan is interrupted after any of its creations, the zones are as even as possible."""
    rng = random.Random(f"beginnings {seed}")
    for case in range(40):
        zones = some_zones(rng)
        members = some_members(rng, zones, PRIORITIES[:1])
        fleet = a_fleet(len(members) + 6, placement=Placement(zones=zones))
        made = plan(fleet, observed(members), Memory(), NOW)
        counts = place_counts(members, zones)
        for cut in range(1, 7):
            begun = after_plan(replace(made, steps=made.creates[:cut]), members, counts)
            room = dict.fromkeys(counts, cut)
            best = spread_oracle.best_growth(counts, room, {REGULAR: cut}, zones)
            assert spread_oracle.score(begun, zones) == best, f"seed {seed} case {case} cut {cut}"


def converged(fleet: Fleet, members: list[Member]) -> list[Member]:
    """The VMs of a fleet after as many plans as it needs: some VMs are deleted only when others serve."""
    while (made := plan(fleet, observed(members), Memory(), NOW)).steps:
        members = [member for member in members if member.name not in made.victims]
        members += [created_member(step, made) for step in made.creates]
    return members


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_each_pool_is_spread_evenly(seed: int) -> None:
    """Two pools of a fleet are each spread as evenly as possible."""
    rng = random.Random(f"pools {seed}")
    for case in range(40):
        zones = ("1", "2", "3")
        pools = tuple(a_pool(rng.randint(0, 7), name=name) for name in ("linux", "windows"))
        fleet = a_fleet(pools=pools, limits=Limits(overshoot=100))
        members = [
            replace(a_member(serial, rng.choice(zones)), pool=rng.choice(["linux", "windows"]))
            for serial in range(1, rng.randint(1, 9))
        ]
        in_the_end = converged(fleet, members)
        for pool in pools:
            after = Counter(m.instance.zone or "" for m in in_the_end if m.pool == pool.name)
            before = Counter(m.instance.zone for m in members if m.pool == pool.name)
            counts: dict[Place, int] = {(REGULAR, zone): before[zone] for zone in zones}
            change = pool.replicas - sum(counts.values())
            left: dict[Place, int] = {(REGULAR, zone): after[zone] for zone in zones}
            if change >= 0:
                best = spread_oracle.best_growth(
                    counts, dict.fromkeys(counts, change), {REGULAR: change}, zones
                )
                assert spread_oracle.score(left, zones) == best, f"seed {seed} case {case}"
            else:
                best = spread_oracle.best_loss(counts, counts, -change, zones, {})
                assert spread_oracle.loss_score(left, zones, {}) == best, f"seed {seed} case {case}"


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_pools_together_are_spread_evenly(seed: int) -> None:
    """Of all ways that spread each pool best, the plan chooses one that spreads the whole fleet best."""
    rng = random.Random(f"sets {seed}")
    zones = ("1", "2", "3")
    for case in range(50):
        names = ["a", "b", "c"][: rng.randint(2, 3)]
        pools = tuple(a_pool(rng.randint(0, 5), name=name) for name in names)
        members = [
            replace(a_member(serial, rng.choice(zones)), pool=rng.choice(names))
            for serial in range(1, rng.randint(1, 10))
        ]
        fleet = a_fleet(pools=pools, limits=Limits(overshoot=100))
        after = Counter(member.instance.zone for member in converged(fleet, members))
        choices = [best_of_pool(pool.replicas, pool.name, members, zones) for pool in pools]
        best = min(
            sum(sum(column) ** 2 for column in zip(*combination, strict=True))
            for combination in product(*choices)
        )
        assert sum(after[zone] ** 2 for zone in zones) == best, f"seed {seed} case {case}"


def best_of_pool(
    replicas: int, name: str, members: list[Member], zones: tuple[str, ...]
) -> list[tuple[int, ...]]:
    """Every most even distribution that a pool can have after its change."""
    before = Counter(member.instance.zone for member in members if member.pool == name)
    change = replicas - before.total()
    places: list[Place] = [(REGULAR, zone) for zone in zones]
    room = {place: change if change > 0 else before[place[1]] for place in places}
    sign = 1 if change > 0 else -1
    found = [
        tuple(before[place[1]] + sign * way[place] for place in places)
        for way in spread_oracle.ways(places, room, abs(change))
    ]
    least = min(sum(number**2 for number in way) for way in found)
    return [way for way in found if sum(number**2 for number in way) == least]


def test_priorities_are_mixed_in_zones() -> None:
    """With half Spot on two zones, both zones get half of each priority."""
    fleet = a_fleet(20, spot=Spot(0, 50), placement=Placement(zones=("1", "2")))
    made = plan(fleet, observed(), Memory(), NOW)
    found = Counter((create.priority, create.zone) for create in made.creates)
    assert found == {(priority, zone): 5 for priority in Priority for zone in ("1", "2")}
