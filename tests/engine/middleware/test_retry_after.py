"""A throttled kind of request is not sent before its ``Retry-After`` time, whatever starts the next pass."""

from __future__ import annotations

from dataclasses import dataclass, field
from datetime import timedelta
from typing import TYPE_CHECKING

import pytest

from controller.core.acceptance.accepted_specs import Freeze, FreezeReason
from providers import middleware
from providers.errors import Forbidden, Throttled, Transient
from providers.simulated.world.scenario import Call, CallFailure, CallFault
from tests.engine.daemon.daemon_setup import (
    DaemonSetup,
    RecordingProvider,
    accepted_spec,
    accepted_specs,
    fleet_named,
    run_daemon,
)
from tests.engine.reconcile_setup import a_provider
from tests.harness.thorough import one_in

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from providers.middleware import Change

pytestmark = pytest.mark.slow


QUARTER = 900.0


def throttled(call: Call, *, skip: int = 0) -> CallFault:
    """One call that is throttled for a quarter of an hour."""
    return CallFault(call, CallFailure.THROTTLED, skip=skip, retry_after=QUARTER)


def test_edit_does_not_repeat_a_throttled_list() -> None:
    """A fleet whose list request was throttled is not listed earlier because its spec is edited."""

    async def script(setup: DaemonSetup) -> None:
        setup.daemon.accept(accepted_specs(fleet_named("web")))
        await setup.clock.sleep(10)
        for replicas in (4, 5, 6):
            setup.daemon.accept(accepted_specs(fleet_named("web", replicas)))
            await setup.clock.sleep(60)
        await setup.until(lambda: setup.converged("web"))

    setup, _ = run_daemon(script, a_provider(throttled(Call.OBSERVE)))
    first, second, *_ = (at for at, _ in setup.provider.lists)
    assert second - first >= QUARTER - 1
    assert len(list(setup.region.world.vms)) == 6


def test_throttled_creations_do_not_delay_deletions() -> None:
    """While creations wait for their time, VMs that an edit removes are deleted at once."""

    async def script(setup: DaemonSetup) -> float:
        setup.daemon.accept(accepted_specs(fleet_named("web")))
        await setup.until(lambda: setup.converged("web"))
        setup.daemon.accept(accepted_specs(fleet_named("web", 5)))
        await setup.clock.sleep(120)
        setup.provider.writes.clear()
        began = setup.clock.elapsed
        setup.daemon.accept(accepted_specs(fleet_named("web", 1)))
        await setup.until(lambda: any(verb == "delete" for _, _, verb in setup.provider.writes))
        return setup.clock.elapsed - began

    setup, took = run_daemon(script, a_provider(throttled(Call.CREATE, skip=3)))
    assert took < 60
    assert "create" not in {verb for _, _, verb in setup.provider.writes}


@dataclass(eq=False)
class ThrottlingProvider(RecordingProvider):
    """Takes a second for each creation. Those of ``slow`` are throttled after the first; others fail.

    So slow start allows one creation at a time, and the creations of a wave wait for each other.
    """

    throttled_at: list[float] = field(default_factory=list)

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        self.writes.append((self.clock.elapsed, change.ref.name, change.call))
        if change.call is middleware.Call.CREATE:
            await self.clock.sleep(1)
            if change.ref.name != "slow":
                raise Transient("InternalServerError", "not now")
            if change.names[0] > "slow-000001":
                self.throttled_at.append(self.clock.elapsed)
                until = self.clock.now + timedelta(seconds=QUARTER)
                raise Throttled("TooManyRequests", "wait", until=until)
        return await call_next()


@pytest.mark.parametrize("seed", one_in(4, range(4)))
def test_waiting_creations_respect_retry_after(seed: int) -> None:
    """A creation that waits in the slow start is not sent if another one of its fleet is throttled meanwhile."""
    print(f"seed {seed}")
    fleets = [fleet_named(f"web-{number}", 20) for number in range(20)]

    async def script(setup: DaemonSetup) -> None:
        setup.daemon.accept(accepted_specs(fleet_named("slow", 20), *fleets))
        await setup.clock.sleep(300)

    setup, _ = run_daemon(script, seed=seed, around=ThrottlingProvider)
    assert isinstance(setup.provider, ThrottlingProvider)
    sent = [at for at, name, verb in setup.provider.writes if (name, verb) == ("slow", "create")]
    assert len(sent) > 1
    assert max(sent) < min(setup.provider.throttled_at)


def test_failing_fleet_keeps_its_pause() -> None:
    """When all fleets are to be observed again, a failing one is not observed before its pause is over."""
    fault = CallFault(Call.OBSERVE, CallFailure.TRANSIENT, times=10_000)

    async def script(setup: DaemonSetup) -> tuple[int, int]:
        setup.daemon.accept(accepted_specs(accepted_spec(fleet_named("web"))))
        await setup.clock.sleep(3600)
        before = setup.state("web").passes
        for _ in range(20):
            setup.daemon.reconcile_all()
            await setup.clock.sleep(1)
        return before, setup.state("web").passes

    _, (before, after) = run_daemon(script, a_provider(fault))
    assert after - before <= 1


class FailingProvider(RecordingProvider):
    """Answers each read with an error after a second."""

    async def on_read[T](self, call: middleware.Call, call_next: Callable[[], Awaitable[T]]) -> T:
        del call, call_next
        await self.clock.sleep(1)
        raise Forbidden("AuthorizationFailed", "the identity may not read this scale set")


def test_resync_during_a_failing_pass_waits() -> None:
    """When all fleets are to be observed again during a pass that then fails, its pause is kept."""

    async def script(setup: DaemonSetup) -> None:
        setup.daemon.accept(accepted_specs(fleet_named("web")))
        await setup.until(lambda: setup.state("web").working)
        setup.daemon.reconcile_all()
        await setup.clock.sleep(1800)

    setup, _ = run_daemon(script, around=FailingProvider)
    first, second = (at for at, _ in setup.provider.lists[:2])
    # A second for the answer, and the pause after a first failure.
    assert second - first >= 1 + 2


@pytest.mark.parametrize("working", [True, False])
def test_frozen_failing_fleet_keeps_its_pause(working: bool) -> None:
    """A fleet that is frozen during or after a failed pass is not observed before its pause is over."""
    web = fleet_named("web")
    freeze = Freeze(FreezeReason.SOURCE_UNREADABLE, "specs cannot be read")

    async def script(setup: DaemonSetup) -> None:
        setup.daemon.accept(accepted_specs(web))
        await setup.until(lambda: setup.state("web").working)
        await setup.until(lambda: setup.state("web").working is working)
        setup.daemon.accept(accepted_specs(accepted_spec(web, freeze)))
        await setup.clock.sleep(1800)

    setup, _ = run_daemon(script, around=FailingProvider)
    first, second = (at for at, _ in setup.provider.lists[:2])
    assert second - first >= 1 + 2
