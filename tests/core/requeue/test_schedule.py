"""When a fleet is reconciled next."""

from __future__ import annotations

import pytest

from controller.core.requeue.next_observation import LONGEST_WAIT_SECONDS
from controller.core.requeue.schedule import (
    LONGEST_BACKOFF_SECONDS,
    NextPass,
    PassSummary,
    Resync,
    Urgency,
    backoff_seconds,
    next_pass,
    rank,
    with_jitter,
)


@pytest.mark.parametrize("failures", range(1, 40))
def test_backoff_doubles_up_to_five_minutes(failures: int) -> None:
    """After k failures the wait is min(2^k, 300) seconds, plus at most a fifth."""
    least = min(2.0**failures, 300.0)
    for fraction in (0.0, 0.5, 0.999):
        assert least <= backoff_seconds(failures, fraction) <= 1.2 * least
    assert backoff_seconds(10_000, 0.0) == LONGEST_BACKOFF_SECONDS


def test_no_failure_no_backoff() -> None:
    """A fleet whose last pass succeeded has no backoff."""
    assert backoff_seconds(0, 0.9) == 0


def test_waiting_raises_urgency() -> None:
    """A fleet that has been due for a minute is as urgent as a changed one, so changes cannot starve it."""
    assert [rank(Urgency.RESYNC, seconds) for seconds in (0, 29, 30, 60, 6000)] == [2, 2, 1, 0, 0]
    assert rank(Urgency.CHANGE, -5) == 0


def test_jitter_only_adds() -> None:
    """Jitter makes a wait longer, never shorter."""
    assert with_jitter(100, 0.0) == 100
    assert 100 < with_jitter(100, 0.999) < 121


@pytest.mark.parametrize(
    ("failures", "urgency"), [(1, Urgency.FOLLOW_UP), (3, Urgency.FOLLOW_UP), (4, Urgency.RESYNC)]
)
def test_failing_fleet_loses_urgency(failures: int, urgency: Urgency) -> None:
    """A failing fleet is retried urgently three times, then like a resync, and is marked as failing."""
    found = next_pass(PassSummary(5.0, failures=failures), Resync(60.0, 60.0), 0.0)
    assert (found.urgency, found.failing) == (urgency, True)


@pytest.mark.parametrize(
    ("summary", "seconds", "urgency", "why"),
    [
        (PassSummary(15.0, in_progress=True), 15.0, Urgency.FOLLOW_UP, "changes are in progress"),
        (PassSummary(90.0, in_progress=True), 90.0, Urgency.FOLLOW_UP, "changes are in progress"),
        (PassSummary(300.0, in_progress=True), 60.0, Urgency.RESYNC, "regular resync"),
        (PassSummary(20.0), 20.0, Urgency.FOLLOW_UP, "blocked changes may be possible then"),
        (PassSummary(60.0), 60.0, Urgency.RESYNC, "regular resync"),
        (PassSummary(900.0), 60.0, Urgency.RESYNC, "regular resync"),
        (PassSummary(30.0, failures=1), 30.0, Urgency.FOLLOW_UP, "the last pass failed"),
        (PassSummary(1.0, failures=2), 4.0, Urgency.FOLLOW_UP, "the last 2 passes failed"),
    ],
)
def test_next_pass_has_time_and_reason(
    summary: PassSummary, seconds: float, urgency: Urgency, why: str
) -> None:
    """The result of a pass decides when and why the next one takes place."""
    failing = summary.failures > 0
    wanted = NextPass(urgency, seconds, why, failing=failing)
    assert next_pass(summary, Resync(60.0, 60.0), 0.0) == wanted
    assert next_pass(summary, Resync(60.0, 60.0), 0.5).seconds == pytest.approx(seconds * 1.1)


def test_longer_resync_interval_is_explained() -> None:
    """A lengthened resync interval gives its reason, and does not delay a retry of blocked changes."""
    resync = Resync(60.0, 9_999.0, "too many fleets")
    at_rest = next_pass(PassSummary(LONGEST_WAIT_SECONDS), resync, 0.0)
    assert at_rest == NextPass(Urgency.RESYNC, 9_999.0, "too many fleets")
    blocked = next_pass(PassSummary(LONGEST_WAIT_SECONDS - 1), resync, 0.0)
    assert (blocked.urgency, blocked.seconds) == (
        Urgency.FOLLOW_UP,
        LONGEST_WAIT_SECONDS - 1,
    )
