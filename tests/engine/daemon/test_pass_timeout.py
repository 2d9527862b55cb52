"""A pass that hangs is cancelled. What was known before it is kept, and its requests may still arrive."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.core.model.observed import Memory
from controller.engine.daemon.worker import PASS_SECONDS
from providers import middleware
from tests.engine.daemon.daemon_setup import (
    DaemonSetup,
    RecordingProvider,
    accepted_specs,
    fleet_named,
    run_daemon,
)

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable


@dataclass(eq=False)
class HangingProvider(RecordingProvider):
    """Lists or deletions hang once ``hanging_call`` names them."""

    hanging_call: middleware.Call | None = None

    async def on_read[T](self, call: middleware.Call, call_next: Callable[[], Awaitable[T]]) -> T:
        if call is self.hanging_call:
            await self.clock.sleep(10 * PASS_SECONDS)
        return await super().on_read(call, call_next)

    async def on_change[T](
        self, change: middleware.Change, call_next: Callable[[], Awaitable[T]]
    ) -> T:
        if change.call is self.hanging_call:
            await self.clock.sleep(10 * PASS_SECONDS)
        return await super().on_change(change, call_next)


def memory(setup: DaemonSetup) -> Memory:
    """What the daemon remembers of the fleet ``web``."""
    report = setup.state("web").report
    assert report is not None
    return report.memory


def after_timeout(call: middleware.Call, replicas: int) -> tuple[Memory, Memory]:
    """What is remembered before and after a pass for this number of VMs hangs in this call."""

    async def script(setup: DaemonSetup) -> tuple[Memory, Memory]:
        setup.daemon.accept(accepted_specs(fleet_named("web")))
        await setup.until(lambda: setup.converged("web"))
        before = memory(setup)
        assert isinstance(setup.provider, HangingProvider)
        setup.provider.hanging_call = call
        setup.daemon.accept(accepted_specs(fleet_named("web", replicas)))
        await setup.until(lambda: setup.state("web").failures > 0)
        return before, memory(setup)

    return run_daemon(script, around=HangingProvider)[1]


def test_timeout_keeps_what_was_known() -> None:
    """Known VMs and serial numbers are kept after a timeout; creations no longer count as answered."""
    before, after = after_timeout(middleware.Call.LIST, 5)
    assert before.members
    assert after.members == before.members
    assert (after.all_known_below, after.created) == (before.all_known_below, before.created)
    assert after.answered_creates == ()


def test_deletion_may_arrive_after_a_timeout() -> None:
    """VMs to be deleted by a pass that timed out count as deleted, so the next pass selects no others."""
    before, after = after_timeout(middleware.Call.DELETE, 2)
    assert before.unanswered_deletes == ()
    assert len(after.unanswered_deletes) == 1
    assert after.members == before.members
