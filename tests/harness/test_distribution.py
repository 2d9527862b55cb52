"""Long tests are distributed evenly, and run first."""

from __future__ import annotations

from random import Random

import pytest

from tests.harness.distribution import Cost, distribute, part_sizes


def in_own_files(seconds: list[float]) -> list[Cost]:
    return [Cost(one, str(at)) for at, one in enumerate(seconds)]


def parts_of(seconds: list[float], workers: int) -> list[list[float]]:
    """Return the durations of the tests that each worker gets."""
    order = distribute(in_own_files(seconds), workers)
    sizes = part_sizes(len(seconds), workers)
    return [[seconds[order.pop(0)] for _ in range(size)] for size in sizes]


def test_long_tests_are_distributed() -> None:
    """Each worker begins with long tests, the longest first, and all workers have a similar amount of work."""
    seconds = [0.0] * 10 + [9.0, 20.0, 7.0, 4.0] + [0.0] * 6
    assert parts_of(seconds, 2) == [[20.0] + [0.0] * 9, [9.0, 7.0, 4.0] + [0.0] * 7]


def test_short_tests_keep_their_order() -> None:
    """Short tests keep their order, so that module fixtures are created once."""
    assert distribute(in_own_files([0, 3, 0, 0, 5, 0, 0]), 2) == [4, 0, 2, 1, 3, 5, 6]
    assert distribute(in_own_files([0] * 5), 2) == [0, 1, 2, 3, 4]


def test_waiting_tests_go_to_extra_workers() -> None:
    """Two of five workers begin with tests that compute, although those that wait are longer."""
    costs = [*(Cost(50, file, waits=True) for file in "abcdef"), *in_own_files([9, 8, 7, 6])]
    assert distribute(costs, 5) == [6, 9, 7, 8, 0, 3, 1, 4, 2, 5]


def test_small_files_stay_together() -> None:
    """The long tests of a file run in one worker, unless they take more than a minute together."""
    short = in_own_files([0] * 4)
    assert distribute([Cost(30, "a"), Cost(30, "a"), *short], 2) == [0, 1, 2, 3, 4, 5]
    assert distribute([Cost(31, "a"), Cost(30, "a"), *short], 2) == [0, 2, 3, 1, 4, 5]


@pytest.mark.parametrize("workers", range(1, 6))
def test_every_test_runs_once(workers: int) -> None:
    """Each test is given to exactly one worker, and the parts have the same size."""
    rng = Random(workers)
    for count in range(40):
        seconds = [rng.choice((0.0, 0.0, 0.0, 3.0, 60.0)) for _ in range(count)]
        costs = [Cost(one, rng.choice("abc"), rng.random() < 0.3) for one in seconds]
        assert sorted(distribute(costs, workers)) == list(range(count))
        sizes = part_sizes(count, workers)
        assert (sum(sizes), max(sizes) - min(sizes) <= 1) == (count, True)
