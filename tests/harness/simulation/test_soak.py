"""Long runs, and the growth of memory, tasks and files."""

from __future__ import annotations

from dataclasses import replace

import pytest

from tests.harness.simulation.planted import planted
from tests.harness.simulation.soak import DayStats, SoakResult, options_of, soak
from tests.harness.simulation.spec_repository import SpecRepository
from tests.harness.simulation.spec_text import DesiredFleet
from tests.harness.thorough import THOROUGH


def growing(tasks: int) -> SoakResult:
    """Return measurements of thirty days, in which the number of tasks grows after the tenth day."""
    days = range(1, 31)
    return SoakResult(
        [DayStats(day, 1, 1, 1000 if day < 11 else day * tasks, 9, 1, 1) for day in days]
    )


def test_growth_is_measured() -> None:
    """The growth per day excludes the first days."""
    assert growing(3).slope(lambda one: one.tasks) == pytest.approx(3)
    assert growing(3).slope(lambda one: one.files) == 0
    assert SoakResult().slope(lambda one: one.tasks) == 0


@pytest.mark.slow
def test_two_days() -> None:
    """In two days no invariant is violated, the audit trail is complete, and tasks and open files do not grow."""
    result = soak(replace(options_of(0), fleets=2 if THOROUGH else 1), 2)
    assert result.violations == []
    assert [one.day for one in result.days] == [1, 2]
    assert all(one.endswith("whole") for one in result.trails)
    assert len({one.files for one in result.days}) == 1
    assert len({one.tasks for one in result.days}) == 1


@pytest.mark.slow
def test_violation_ends_the_run() -> None:
    """With a planted bug, the run ends on the first day and reports the violation."""
    with planted("no-intent-recorded"):
        result = soak(options_of(0), 2)
    assert result.days == []
    assert result.violations != []


def test_new_specs_are_known_after_forgetting() -> None:
    """Forgetting old specs keeps the dictionary that the invariants use, and new specs are added to it."""
    repository = SpecRepository()
    known = repository.known
    first, second = DesiredFleet("web", "web", 1), DesiredFleet("web", "web", 2)
    repository.commit({"web.yaml": first.text}, 0.0)
    repository.commit({"web.yaml": second.text}, 1.0)
    repository.forget_history()
    assert [fleet.replicas for fleet in known.values()] == [2]
    repository.commit({"web.yaml": first.text}, 2.0)
    assert sorted(fleet.replicas for fleet in known.values()) == [1, 2]
