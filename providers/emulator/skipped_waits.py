"""Lets the region's time pass instead of real time."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from providers.emulator.deployments.runs import deployments_of
from providers.emulator.pipeline import answer

if TYPE_CHECKING:
    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Reply, Request

_STEP_SECONDS = 5.0
# An operation that a scenario keeps from ending is reported as running after half an hour.
_MAX_STEPS = 360


def answer_without_waiting(emulator: Emulator, request: Request) -> Reply:
    """Answer a request. If it polls an operation, advance the clock until that has ended."""
    reply = answer(emulator, request)
    for _ in range(_MAX_STEPS if request.method == "GET" else 0):
        if not _asks_to_wait(reply):
            break
        emulator.region.clock.advance(_STEP_SECONDS)
        reply = answer(emulator, request)
    if not _asks_to_wait(reply):
        return reply
    # Some SDKs wait before their first poll. With 0 they would wait for their default of 30 seconds.
    return replace(reply, headers={**reply.headers, "Retry-After": "1"})


def _asks_to_wait(reply: Reply) -> bool:
    return reply.status < 300 and "Retry-After" in reply.headers


def advance(emulator: Emulator, seconds: float) -> None:
    """Advance the clock. While a deployment is running it moves in steps, so that each resource starts in time."""
    deployments = deployments_of(emulator)
    while seconds > 0:
        deployments.run_due_steps()
        step = min(seconds, _STEP_SECONDS) if deployments.is_active else seconds
        emulator.region.clock.advance(step)
        emulator.world.run_due_events()
        seconds -= step
