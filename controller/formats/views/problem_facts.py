"""Unhealthy, stopped and failed VMs as all outputs show them."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.formats.text import time_text
from controller.formats.views.age import human_duration

if TYPE_CHECKING:
    from datetime import datetime

    from controller.core.status.status import MemberProblem
    from providers.base import Json


def state_words(problem: MemberProblem, now: datetime) -> str:
    """Return the state of a VM with its duration: ``Failed for 5m``, ``Stopped for at least 2h``."""
    # A running VM is a problem only if its availability is unknown.
    state = "Unknown" if problem.phase == "Running" else problem.phase
    if problem.since is None:
        return f"{state} for an unknown time"
    duration = human_duration(max(0.0, (now - problem.since).total_seconds()))
    return f"{state} for {'' if problem.is_exact else 'at least '}{duration}"


def cause_words(problem: MemberProblem) -> str:
    """Return the cause, with the correlation id of the failed request if that is known."""
    found = f" (correlation id {problem.correlation_id})" if problem.correlation_id else ""
    return problem.cause + found


def problem_entry(problem: MemberProblem) -> dict[str, Json]:
    """Return a problem as JSON. Unless ``sinceIsExact``, the state may have begun before ``since``."""
    return {
        "instance": problem.instance,
        "state": str(problem.phase),
        "cause": problem.cause,
        "since": time_text(problem.since) if problem.since else None,
        "sinceIsExact": problem.is_exact,
        "needsPerson": problem.needs_person,
        "remedy": problem.remedy,
        "correlationId": problem.correlation_id or None,
    }
