"""The crash points of one short story reveal planted bugs that only a crash can show."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.harness.crashpoints.planted import BUGS
from tests.harness.crashpoints.process import LockMode
from tests.harness.crashpoints.sweep import cases_of, run_case, run_without_crash
from tests.harness.simulation.bugs.bug import apply_bug
from tests.harness.stories.all_stories import ALL_STORIES

# A process that is killed directly after opening a file does not close it.
pytestmark = pytest.mark.filterwarnings("ignore:unclosed file:ResourceWarning")

SLUG = "a-fleet-is-created"

SHOWS = {
    "recorded-after-change": "I2",
    "saved-specs-in-place": "sources.json cannot be used (it is incomplete)",
    "head-written-first": "is missing",
    "incomplete-record-removed": "no note about an incomplete record",
}
"""A part of the first error that each bug causes."""


@pytest.fixture(autouse=True)
def _without_cached_runs() -> Iterator[None]:
    """Clear the cached run without a crash before and after each test, because the bugs change it."""
    run_without_crash.cache_clear()
    yield
    run_without_crash.cache_clear()


def first_error() -> str:
    """Return the first error of any single crash; empty if there is none."""
    verdicts = (run_case(SLUG, case.plan) for case in cases_of(SLUG, LockMode.FILE))
    return next((str(one) for one in verdicts if one.errors), "")


@pytest.mark.slow
@pytest.mark.parametrize("name", BUGS)
def test_planted_bug_is_found(name: str) -> None:
    """Some crash reveals the bug, and the error names the problem."""
    with apply_bug(BUGS[name]):
        error = first_error()
    print(error)
    assert SHOWS[name] in error, BUGS[name].description
    assert "Traceback" not in error, "the planted code no longer fits the controller"


def test_story_has_no_errors_without_bugs() -> None:
    """The story exists and has no errors without the bugs."""
    assert SLUG in {one.slug for one in ALL_STORIES}
    reference = run_without_crash(SLUG, LockMode.FILE)
    assert (reference.errors, reference.violations) == ((), ())
