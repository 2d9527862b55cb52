"""Changes that Azure keeps refusing are reported, and those that it does not answer end their pass soon."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

import pytest

from controller.engine.converge import converge
from controller.engine.daemon.pass_events import events_of
from controller.engine.daemon.worker import has_failed
from controller.engine.pass_report import Verdict
from controller.engine.reconciler import run_pass
from controller.spec.values import DeletionMode, Fleet
from providers.errors import Conflict, OutcomeUnknown, ProviderError
from providers.middleware import Call, Change, Middleware
from providers.simulated.world.scenario import Call as SimulatedCall
from providers.simulated.world.scenario import CallFailure
from tests.engine.reconcile_setup import a_provider, converged_provider, fail, run, web
from tests.harness.virtual_time import LoopClock, run_in_time_of

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from controller.engine.pass_report import PassReport
    from controller.engine.system.clock import Clock


NO_ANSWER = OutcomeUnknown("NoAnswer", "no answer came")


def retagged(replicas: int = 8) -> Fleet:
    """The fleet with a name for its pool, which changes a tag of each VM."""
    return replace(web(), pools=(replace(web(replicas).pools[0], name="blue"),))


@dataclass(eq=False)
class Failing(Middleware):
    """Each ``call`` ends with ``error`` after ``seconds``."""

    clock: Clock
    call: Call
    error: ProviderError
    seconds: float = 0
    sent: int = 0

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        if change.call is not self.call:
            return await call_next()
        self.sent += 1
        await self.clock.sleep(self.seconds)
        raise self.error


@pytest.mark.parametrize(
    ("fleet", "call"),
    [(web(9), Call.PUT_GROUP), (web(7), Call.DELETE), (retagged(), Call.OPERATE)],
    ids=["reservation", "deletion", "tags"],
)
def test_conflicts_are_reported(fleet: Fleet, call: Call) -> None:
    """A change that another operation prevents fails its pass, with Azure's code in the log and in an event."""
    provider = converged_provider(web(8))
    clock, code = provider.region.clock, "ResourceUpdateBlockedOnPlatformUpdate"
    report = run(run_pass(fleet, Failing(provider, clock, call, Conflict(code, "blocked")), clock))
    assert (report.verdict, has_failed(report)) == (Verdict.FAILED, True)
    assert code in report.error_messages[0]
    assert any(one.warning and code in one.message for one in events_of(report))


@pytest.mark.parametrize(
    "fleet", [retagged(), web(1, deletion=DeletionMode.SINGLE)], ids=["tags", "deletions"]
)
def test_silence_ends_a_pass(fleet: Fleet) -> None:
    """After three changes in a row without an answer, the other VMs do not wait for a timeout each."""
    provider = converged_provider(web(8))
    silent = Failing(provider, provider.region.clock, Call.OPERATE, NO_ANSWER)
    report = run(run_pass(fleet, silent, provider.region.clock))
    assert (silent.sent, report.verdict) == (3, Verdict.UNREACHABLE)


@pytest.mark.parametrize("seconds", [8, 60])
def test_slow_changes_end_at_the_timeout(seconds: float) -> None:
    """A command with a time limit ends soon after it, however many slow changes its pass has left."""
    provider = converged_provider(web(20))
    clock = LoopClock(provider.region.clock)
    slow = Failing(provider, clock, Call.OPERATE, OutcomeUnknown("BadGateway", ""), seconds)
    passes = converge([retagged(20)], slow, clock, timeout_seconds=20, on_pass=lambda _: None)
    assert run_in_time_of(provider.region.clock, passes).seconds <= 60


@pytest.mark.slow
def test_wait_outlasts_an_outage() -> None:
    """Passes that only check on new VMs are no failed attempts, so a short outage after them does not end the command."""
    provider = a_provider()
    clock, world = provider.region.clock, provider.region.world
    usual, verdicts = world.scenario, []

    def with_outage(report: PassReport) -> None:
        verdicts.append(report.verdict)
        outage = (fail(SimulatedCall.OBSERVE, CallFailure.TRANSIENT, times=99),)
        provider.region.use(replace(usual, failures=outage * (len(verdicts) == 4)))

    done = run(converge([web(1)], provider, clock, timeout_seconds=3600, on_pass=with_outage))
    assert (verdicts.count(Verdict.UNREACHABLE), done.end.value) == (1, "converged")


def test_error_after_the_plan_is_failure() -> None:
    """A pass that ends with an error between its plan and its changes is retried at growing intervals like any failed one."""
    provider = converged_provider(web(8))
    planned = run(run_pass(web(7), provider, provider.region.clock, dry_run=True))
    assert (has_failed(planned), has_failed(replace(planned, error=NO_ANSWER))) == (False, True)
