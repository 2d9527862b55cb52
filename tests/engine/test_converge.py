"""Passes are repeated until there is nothing left to do, or until waiting does not help."""

from __future__ import annotations

import asyncio
from datetime import timedelta
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.requeue.polling import SETTLED_SECONDS
from controller.engine.converge import Convergence, EndReason, converge
from controller.engine.execute.outcome import Verb
from controller.engine.pass_report import Verdict
from controller.engine.reconciler import reconcile_once
from controller.spec.values import SizeChoice
from providers.base import LockLevel, ScaleSetRef
from providers.middleware import Call as ProviderCall
from providers.middleware import Change, Middleware
from providers.simulated.provider import SimulatedProvider
from providers.simulated.world.scenario import (
    Call,
    CallFailure,
    CallFault,
    CapacityLimit,
    CreationFault,
    CreationOutcome,
    LockFault,
    Window,
)
from tests.engine.reconcile_setup import A_WHILE, a_provider, converged_provider, one_pass, run, web
from tests.harness.builders import NOW, REF, SUBSCRIPTION
from tests.harness.crash import live_members
from tests.harness.virtual_time import LoopClock, run_in_time_of

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection, Sequence
    from datetime import datetime

    from controller.engine.pass_report import PassReport
    from controller.spec.values import Fleet
    from providers.base import OrphanQuery, Provider, ScaleSetSnapshot

pytestmark = pytest.mark.slow


def converge_all(
    provider: SimulatedProvider, *fleets: Fleet, timeout_seconds: float = 3600
) -> tuple[Convergence, list[PassReport]]:
    """The result for the fleets, and the report of each pass."""
    passes: list[PassReport] = []
    done = run(
        converge(
            fleets,
            provider,
            provider.region.clock,
            timeout_seconds=timeout_seconds,
            on_pass=passes.append,
        )
    )
    return done, passes


def test_fleet_converges() -> None:
    """A new fleet converges within minutes, each pass is reported, and the last one has nothing to do."""
    done, passes = converge_all(a_provider(), web(6))
    assert done.end is EndReason.CONVERGED
    assert [report.number for report in passes] == list(range(1, done.rounds + 1))
    assert done.reports == (passes[-1],)
    assert passes[-1].converged
    assert done.seconds < 180


def test_last_pass_follows_at_once() -> None:
    """If only the tags of the scale set were updated, the last pass follows at once."""
    provider = a_provider()
    one_pass(web(6), provider)
    provider.region.clock.advance(A_WHILE)
    _done, passes = converge_all(provider, web(6))
    settling, last = passes
    assert [outcome.verb for outcome in settling.outcomes] == [Verb.SETTLE]
    assert last.converged
    assert (last.ended_at - settling.ended_at).total_seconds() == SETTLED_SECONDS


def test_converged_fleet_takes_one_pass() -> None:
    """A converged fleet takes one pass and no time."""
    done, passes = converge_all(converged_provider(web(6)), web(6))
    assert (done.end, done.rounds, done.seconds) == (EndReason.CONVERGED, 1, 0)
    assert passes[0].outcomes == ()


@pytest.mark.parametrize(("before", "after"), [(6, 3), (3, 6), (0, 1), (12, 12)])
def test_no_change_is_left_in_progress(before: int, after: int) -> None:
    """At the end no VM is being created or deleted, and no serial number is pending."""
    done, _ = converge_all(converged_provider(web(before)), web(after))
    plan = done.reports[0].plan
    assert plan is not None
    assert (done.end, plan.observed) == (EndReason.CONVERGED, after)
    assert (plan.creating, plan.deleting, plan.reservation.open) == ((), (), False)


LOCKED = tuple(
    LockFault(LockLevel.CAN_NOT_DELETE, instance=f"web-{serial:06d}") for serial in range(1, 7)
)
FULL = CapacityLimit(instances=0, until=1e9)


@pytest.mark.parametrize(
    ("scenario", "replicas", "end", "verdict"),
    [
        ({"locks": LOCKED}, 3, EndReason.BLOCKED, Verdict.BLOCKED),
        ({"locks_unreadable": (Window(since=200),)}, 3, EndReason.BLOCKED, Verdict.BLOCKED),
        ({"quotas": {"cores": 12}}, 9, EndReason.BLOCKED, Verdict.BLOCKED),
    ],
)
def test_blocked_fleet_ends_early(
    scenario: dict[str, Any], replicas: int, end: EndReason, verdict: Verdict
) -> None:
    """If the remaining changes are blocked for an unknown time, the command does not wait for the timeout."""
    provider = converged_provider(web(6), **scenario)
    provider.region.clock.advance(300)
    done, _ = converge_all(provider, web(replicas), timeout_seconds=86_400)
    assert (done.end, done.reports[0].verdict) == (end, verdict)
    assert done.seconds <= 600


def test_large_deletion_ends_early() -> None:
    """A deletion that needs approval does not wait for the timeout."""
    done, _ = converge_all(converged_provider(web(40)), web(5), timeout_seconds=86_400)
    assert (done.end, done.rounds) == (EndReason.BLOCKED, 1)
    assert done.reports[0].awaits_approval


@pytest.mark.slow
def test_retry_before_the_deadline_is_awaited() -> None:
    """Capacity that can be tried again before the deadline is awaited."""
    full = CapacityLimit(instances=2, until=1800.0)
    done, _ = converge_all(a_provider(capacity=(full,)), web(4), timeout_seconds=3 * 3600)
    assert done.end is EndReason.CONVERGED
    assert done.seconds > 1800


@pytest.mark.slow
def test_retry_after_the_deadline_is_not_awaited() -> None:
    """Capacity that can be tried again only after the deadline is not awaited."""
    provider = a_provider(capacity=(CapacityLimit(instances=0),))
    done, _ = converge_all(provider, web(2), timeout_seconds=1800)
    assert done.end is EndReason.BLOCKED
    assert done.seconds < 1800
    assert live_members(provider.region, REF) == ()


def test_rejected_template_is_a_failure() -> None:
    """A template that is rejected repeatedly is a failure, long before the timeout."""
    fleet = web(2, sizes=(SizeChoice("Standard_D2s_v99", 0),))
    done, passes = converge_all(a_provider(), fleet, timeout_seconds=86_400)
    assert done.end is EndReason.FAILED
    assert done.reports[0].verdict is Verdict.FAILED
    assert len(passes) < 10


def test_unreachable_provider_is_a_failure() -> None:
    """A provider that does not answer for several passes is a failure, long before the timeout."""
    unreachable = CallFault(Call.OBSERVE, CallFailure.TRANSIENT, times=10_000)
    done, _ = converge_all(a_provider(unreachable), web(2), timeout_seconds=86_400)
    assert (done.end, done.reports[0].verdict) == (EndReason.FAILED, Verdict.UNREACHABLE)
    assert done.seconds < 300


def test_short_outage_is_awaited() -> None:
    """A provider that answers again in time is awaited."""
    weak = CallFault(Call.OBSERVE, CallFailure.TRANSIENT, times=6)
    done, _ = converge_all(a_provider(weak), web(2))
    assert done.end is EndReason.CONVERGED


def test_retry_after_is_respected() -> None:
    """No request is sent before the ``Retry-After`` time, however long that is."""
    slow = CallFault(Call.CREATE, CallFailure.THROTTLED, retry_after=900.0)
    done, passes = converge_all(a_provider(slow), web(2))
    assert done.end is EndReason.CONVERGED
    times = [report.ended_at for report in passes]
    assert times[1] - times[0] >= timedelta(seconds=900)


def test_endless_creation_ends_with_the_timeout() -> None:
    """A creation that never ends is awaited until the timeout."""
    stuck = CreationFault(CreationOutcome.STUCK)
    done, _ = converge_all(a_provider(creations=(stuck,)), web(2), timeout_seconds=600)
    assert done.end is EndReason.TIMEOUT
    assert 600 <= done.seconds < 660


def test_timeout_zero_makes_a_pass() -> None:
    """At least one pass is made, however short the timeout."""
    done, _ = converge_all(a_provider(), web(2), timeout_seconds=0)
    assert (done.end, done.rounds) == (EndReason.TIMEOUT, 1)
    assert done.reports[0].changed


class SilentProvider(Middleware):
    """A provider that never answers a call."""

    def __init__(self, inner: Provider, silent: Collection[ProviderCall]) -> None:
        super().__init__(inner)
        self._silent = silent

    async def on_read[T](self, call: ProviderCall, call_next: Callable[[], Awaitable[T]]) -> T:
        return await self._answer(call, call_next)

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        return await self._answer(change.call, call_next)

    async def _answer[T](self, call: ProviderCall, call_next: Callable[[], Awaitable[T]]) -> T:
        if call in self._silent:
            await asyncio.Event().wait()
        return await call_next()


@pytest.mark.parametrize("call", [ProviderCall.LIST, ProviderCall.CATALOG, ProviderCall.CREATE])
def test_calls_end_with_the_timeout(call: ProviderCall) -> None:
    """If the cloud does not answer, a command ends soon after its timeout, whatever it waits for."""
    region = a_provider().region
    clock = LoopClock(region.clock)
    done = run_in_time_of(
        region.clock,
        converge(
            [web(1)],
            SilentProvider(SimulatedProvider(region), {call}),
            clock,
            timeout_seconds=30,
            on_pass=lambda _report: None,
        ),
    )
    assert done.end is EndReason.TIMEOUT
    assert 30 <= done.seconds < 45


def test_silent_region_delays_no_other() -> None:
    """A command observes a fleet at once, although twenty fleets of another region get no answer."""
    region = a_provider().region
    observed: dict[str, float] = {}

    class OneSilentRegion(Middleware):
        async def observe(
            self,
            ref: ScaleSetRef,
            names: Sequence[str] | None = None,
            leftovers: OrphanQuery | None = None,
        ) -> ScaleSetSnapshot:
            if ref.location == "northeurope":
                await clock.sleep(60)
            observed.setdefault(ref.name, clock.elapsed)
            return await super().observe(ref, names, leftovers)

    clock = LoopClock(region.clock)
    far = [
        web(1, name=f"far{n}", ref=ScaleSetRef(SUBSCRIPTION, "far-rg", f"far{n}", "northeurope"))
        for n in range(20)
    ]
    fleets = [*far, web(1)]
    run_in_time_of(
        region.clock,
        reconcile_once(fleets, OneSilentRegion(SimulatedProvider(region)), clock, dry_run=True),
    )
    assert observed["web"] < min(observed["far0"], 10)


def test_timeout_ignores_clock_changes() -> None:
    """A command whose machine sets its clock back by an hour still ends after its timeout."""
    region = a_provider(creations=(CreationFault(CreationOutcome.STUCK),)).region

    class CorrectedClock(LoopClock):
        @property
        def now(self) -> datetime:
            return super().now - timedelta(hours=1 if self.elapsed > 100 else 0)

    done = run_in_time_of(
        region.clock,
        converge(
            [web(1)],
            SimulatedProvider(region),
            CorrectedClock(region.clock),
            timeout_seconds=600,
            on_pass=lambda _report: None,
        ),
    )
    assert done.end is EndReason.TIMEOUT
    assert region.clock.elapsed < 700


def test_no_fleets_converge_at_once() -> None:
    """Without fleets there is nothing to do."""
    done, passes = converge_all(a_provider())
    assert (done.end, done.reports, passes) == (EndReason.CONVERGED, (), [])


def test_fleets_wait_in_parallel() -> None:
    """Several fleets take no longer than the slowest of them."""
    fleets = [
        web(3, name=name, ref=ScaleSetRef(SUBSCRIPTION, f"{name}-rg", name, "westeurope"))
        for name in ("a", "b", "c", "d")
    ]
    done, passes = converge_all(a_provider(), *fleets)
    assert done.end is EndReason.CONVERGED
    assert done.seconds < 180
    assert [report.fleet for report in passes[:4]] == ["a", "b", "c", "d"]
    assert [report.fleet for report in done.reports] == ["a", "b", "c", "d"]


def test_freed_quota_helps_a_stuck_fleet() -> None:
    """A fleet without quota continues when the scale-in of another one frees some."""
    big, small = (
        web(3, name=name, ref=ScaleSetRef(SUBSCRIPTION, f"{name}-rg", name, "westeurope"))
        for name in ("big", "small")
    )
    provider = a_provider(quotas={"cores": 8})
    converge_all(provider, big)
    less = web(1, name="big", ref=big.ref)
    done, _ = converge_all(provider, small, less)
    assert done.end is EndReason.CONVERGED
    assert len(live_members(provider.region, small.ref)) == 3
    assert provider.region.clock.now - NOW < timedelta(hours=1)
