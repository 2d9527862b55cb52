"""Failing options are shrunk and saved."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from tests.harness.simulation.drawing import draw
from tests.harness.simulation.kept_seeds import keep, kept_seeds, varied
from tests.harness.simulation.options import Coordination, Fault, Options
from tests.harness.simulation.planted import planted
from tests.harness.simulation.shrinking import Broken, broken_by, shrink
from tests.harness.simulation.spec_traits import Traits

NO_LIMIT = 1e9
SEED_OF_A_PLANTED_BUG = 0


def large_options() -> Options:
    """Return options with many faults and large values."""
    faults = dict.fromkeys(list(Fault)[::3], 0.1)
    wide = replace(
        draw(1, plain=True),
        coordination=Coordination.LEASED,
        controllers=3,
        fleets=2,
        max_replicas=16,
        one_shots=True,
    )
    return replace(wide, faults=faults, seconds=2400.0, list_lag=30.0, resync=300.0)


def test_only_needed_faults_are_left() -> None:
    """Only the two faults that are needed together are left, and all other options have their smallest values."""
    needed = set(list(large_options().faults)[2:9:6])

    def run_it(options: Options) -> Broken:
        return Broken("I1", 500.0) if needed <= set(options.faults) else Broken("")

    found = shrink(large_options(), run_it, limit_seconds=NO_LIMIT)
    assert set(found.options.faults) == needed
    assert len(needed) == 2
    assert found.options.seconds <= 501
    assert (found.options.controllers, found.options.fleets, found.options.max_replicas) == (
        1,
        1,
        1,
    )
    assert not found.options.one_shots
    assert found.options.list_lag == 0


def test_traits_are_removed_first() -> None:
    """Traits without influence are removed first. A trait that is needed stays, with its smallest value."""
    tried: list[Traits] = []

    def run_it(options: Options) -> Broken:
        tried.append(options.traits)
        return Broken("I1" if options.traits.pools else "")

    options = replace(
        large_options(), traits=Traits(quorum="Warn", pools=3, block=True, max_delete=2)
    )
    found = shrink(options, run_it, limit_seconds=NO_LIMIT)
    assert found.options.traits == Traits(pools=2)
    assert tried[1] == Traits()
    assert found.options.faults == {}


def test_other_violations_are_ignored() -> None:
    """Smaller options with another violation are not used."""

    def run_it(options: Options) -> Broken:
        return Broken("I1" if options.fleets == 2 else "I4", 2400.0)

    found = shrink(large_options(), run_it, limit_seconds=NO_LIMIT)
    assert found.broken.what == "I1"
    assert found.options.fleets == 2


def test_time_is_limited() -> None:
    """Without any time left, the options are returned unchanged after one run."""
    found = shrink(large_options(), lambda _: Broken("I1", 5.0), limit_seconds=0.0)
    assert (found.options, found.tried) == (large_options(), 1)


def test_passing_options_are_not_shrunk() -> None:
    """Options without a violation are not shrunk."""
    found = shrink(large_options(), lambda _: Broken(""), limit_seconds=NO_LIMIT)
    assert (found.options, found.tried) == (large_options(), 1)


def test_invalid_features_end_their_run() -> None:
    """A run whose options allow no valid spec ends with an error."""
    options = replace(draw(7, plain=True), traits=Traits(update={"maxSurge": -1}))
    assert broken_by(options).what == "RuntimeError"


@pytest.mark.slow
def test_planted_bug_is_shrunk() -> None:
    """With a planted bug, the shrunk options violate the same invariant with fewer faults in less time."""
    options = draw(SEED_OF_A_PLANTED_BUG, plain=True)
    with planted("one-member-too-many"):
        found = shrink(options, limit_seconds=20.0)
        assert found.broken.what
        assert broken_by(options).what == found.broken.what == broken_by(found.options).what
    print(f"{found.tried} runs tried\n{found.options.text}")
    assert len(found.options.faults) < len(options.faults)
    assert found.options.seconds < options.seconds


def test_second_finding_gets_its_own_file(tmp_path: Path) -> None:
    """If a seed finds a second bug, it is saved in a new file with both options."""
    options = replace(draw(7), traits=Traits(pools=2, zone_cap=1))
    smaller = replace(draw(7), faults={})
    first = keep(options, "the first", tmp_path)
    second = keep(options, "the second", tmp_path, shrunken=smaller)
    assert first != second
    assert {one.found: one.runs for one in kept_seeds(tmp_path)} == {
        "the first": (options,),
        "the second": (options, smaller),
    }


@pytest.mark.slow
def test_saved_options_are_varied() -> None:
    """A varied seed has saved options with its own random numbers, and the same ones each time."""
    saved = [replace(options, seed=0) for kept in kept_seeds() for options in kept.runs]
    drawn = [varied(seed) for seed in range(5)]
    assert [options.seed for options in drawn] == list(range(5))
    assert all(replace(options, seed=0) in saved for options in drawn)
    assert drawn[3] == varied(3) != replace(drawn[4], seed=3)
