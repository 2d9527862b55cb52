"""When a fleet is reconciled next: urgency, backoff after failures, and regular resyncs.

Durations are in seconds. A ``fraction`` is a random number in [0, 1) that the caller draws.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from enum import IntEnum

from controller.core.requeue.next_observation import LONGEST_WAIT_SECONDS

LONGEST_BACKOFF_SECONDS = 300.0
JITTER = 0.2
"""Largest share of a wait that is added at random, so that fleets are not all reconciled at the same moment."""

PROMOTION_SECONDS = 30.0
"""A fleet that is due becomes one degree more urgent each time this long, so that no fleet waits forever."""

_URGENT_RETRIES = 3
"""Failures in a row after which a retry is no more urgent than a resync."""


class Urgency(IntEnum):
    """Why a fleet is reconciled. Smaller values come first."""

    CHANGE = 0
    FOLLOW_UP = 1
    RESYNC = 2


def rank(urgency: Urgency, overdue_seconds: float) -> int:
    """Priority of a fleet that has been due for this long. Smaller values come first."""
    return max(0, int(urgency) - int(max(0.0, overdue_seconds) // PROMOTION_SECONDS))


def backoff_seconds(failures: int, fraction: float) -> float:
    """Wait after this many failed passes in a row: 2, 4, 8 … up to 300 seconds, plus jitter."""
    if failures < 1:
        return 0.0
    # Larger exponents do not change the result, and could overflow.
    pause = min(2.0 ** min(failures, 16), LONGEST_BACKOFF_SECONDS)
    return pause * (1 + JITTER * fraction)


def with_jitter(seconds: float, fraction: float) -> float:
    """The wait plus jitter. It is never shorter than ``seconds``."""
    return seconds * (1 + JITTER * fraction)


@dataclass(frozen=True, slots=True)
class Resync:
    """The interval at which idle fleets are observed.

    ``wanted`` is the configured interval, ``seconds`` the one in use. ``why`` explains the difference; it is empty
    if there is none.
    """

    wanted: float
    seconds: float
    why: str = ""


@dataclass(frozen=True, slots=True)
class PassSummary:
    """The results of a pass that decide when the next one is.

    ``next_pass_seconds`` is the wait that the plan or Azure's ``Retry-After`` asks for. ``in_progress``: VMs are
    being created or deleted. ``failures`` counts failed passes in a row, including this one. ``is_timed``: an answer is due
    after that wait.
    """

    next_pass_seconds: float
    in_progress: bool = False
    failures: int = 0
    is_timed: bool = False


@dataclass(frozen=True, slots=True)
class NextPass:
    """Time and reason of the next pass. ``failing`` fleets may not take up all workers."""

    urgency: Urgency
    seconds: float
    why: str
    failing: bool = False


def next_pass(summary: PassSummary, resync: Resync, fraction: float) -> NextPass:
    """Decide when a fleet is reconciled next. Jitter makes each wait a little longer, never shorter."""
    # The answers of different fleets are due at different times anyway.
    wait = with_jitter(summary.next_pass_seconds, 0 if summary.is_timed else fraction)
    if summary.failures:
        pause = max(wait, backoff_seconds(summary.failures, fraction))
        urgency = Urgency.FOLLOW_UP if summary.failures <= _URGENT_RETRIES else Urgency.RESYNC
        return NextPass(urgency, pause, _failed(summary.failures), failing=True)
    # A pass that only wrote tags counts as a change, but nothing is left to wait for.
    if summary.in_progress and summary.next_pass_seconds < LONGEST_WAIT_SECONDS:
        return NextPass(Urgency.FOLLOW_UP, wait, "changes are in progress")
    regular = with_jitter(resync.seconds, fraction)
    if summary.next_pass_seconds < LONGEST_WAIT_SECONDS and wait < regular:
        return NextPass(Urgency.FOLLOW_UP, wait, "blocked changes may be possible then")
    return NextPass(Urgency.RESYNC, regular, resync.why or "regular resync")


def spread(resync: Resync, fraction: float) -> Resync:
    """The interval after the first pass of a fleet. First passes are close together, and the next ones must not be."""
    return replace(resync, seconds=resync.wanted + fraction * (resync.seconds - resync.wanted))


def _failed(failures: int) -> str:
    return "the last pass failed" if failures == 1 else f"the last {failures} passes failed"
