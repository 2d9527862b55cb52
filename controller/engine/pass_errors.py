"""Makes the errors of a pass part of its report, and decides when to try again."""

from __future__ import annotations

import hashlib
import math
import traceback
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.engine.pass_report import Incident
from providers.errors import ProviderError, Throttled

if TYPE_CHECKING:
    from collections.abc import Awaitable, Iterable

    from controller.engine.execute.outcome import Outcome
    from controller.engine.pass_report import PassReport
    from controller.engine.system.clock import Clock


AFTER_FAILURE_SECONDS = 30
"""When to make the next pass after a failed one."""


async def attempt(step: Awaitable[PassReport], before: PassReport, clock: Clock) -> PassReport:
    """Await a step of a pass. If it raises an exception, return the report from ``before`` it with the error."""
    try:
        return await step
    except ProviderError as error:
        wait = _wait_after(error, clock)
        return replace(before, ended_at=clock.now, error=error, next_pass_seconds=wait)
    except Exception as error:  # noqa: BLE001 -- an error of one fleet must not affect others
        return replace(
            before,
            ended_at=clock.now,
            incident=incident_of(before.fleet, error),
            next_pass_seconds=AFTER_FAILURE_SECONDS,
        )


def throttled_waits(outcomes: Iterable[Outcome], clock: Clock) -> list[int]:
    """Return the seconds that each throttled request has to wait."""
    errors = [outcome.error for outcome in outcomes]
    return [_wait_after(error, clock) for error in errors if isinstance(error, Throttled)]


def _wait_after(error: ProviderError, clock: Clock) -> int:
    if not isinstance(error, Throttled):
        return AFTER_FAILURE_SECONDS
    return max(1, math.ceil((error.until - clock.now).total_seconds()))


def incident_of(fleet: str, error: Exception) -> Incident:
    """Describe an unexpected exception. The same error has the same id."""
    trace = "".join(traceback.format_exception(error))
    identity = hashlib.sha256(f"{fleet}|{trace}".encode()).hexdigest()[:8]
    sentence = (
        f"internal error (incident {identity}, {type(error).__name__}): the pass over {fleet} was cancelled; "
        "other fleets are not affected. Please report it with the details that -v prints"
    )
    return Incident(identity, sentence, trace)
