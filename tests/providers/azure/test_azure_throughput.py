"""Time for a thousand creations within Azure's rate limits, and the number of requests for deletions.

The limit is ARM's token bucket for writes: 200 requests at once, then ten per second. Time is simulated. The
requests go through the Azure provider and SDK to an emulated ARM that throttles.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

import pytest

from controller.engine.converge import EndReason, converge
from controller.engine.lease.fleet_lease import NoLease, key_of
from controller.engine.middleware.request_gate import gated_provider
from controller.engine.middleware.retry_after import RetryAfterTimes
from controller.engine.middleware.slow_start import SlowStart
from providers.azure.http.pipeline import ConnectionOptions
from providers.azure.http.rate_limits import Rates
from providers.simulated.region import SimulatedRegion
from providers.simulated.world.scenario import Scenario
from tests.harness.builders import a_fleet, a_pool
from tests.harness.fakes.emulated_azure import EmulatedCloud
from tests.harness.simulation.approval_tokens import tokens_for
from tests.harness.thorough import one_in
from tests.harness.virtual_time import LoopClock, run_in_time_of
from tests.providers.region_setup import START

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.engine.converge import Convergence
    from controller.spec.values import Fleet
    from providers.base import Provider
    from tests.harness.fakes.fake_arm import Reply, SentRequest

pytestmark = pytest.mark.slow

BURST, PER_SECOND = 200, 10
LARGE_QUOTAS = {"cores": 5000, "standardDSv5Family": 5000}


@dataclass(frozen=True)
class Response:
    """One response: seconds since the region's start, method and path, and status."""

    at: float
    request_line: str
    status: int


class Recorder:
    """An emulated ARM that throttles like Azure, and a record of all its responses."""

    def __init__(self, *, reserve: float) -> None:
        region = SimulatedRegion.fresh(START, seed=7, scenario=Scenario(quotas=LARGE_QUOTAS))
        self.clock = LoopClock(region.clock)
        options = ConnectionOptions(Rates(self.clock, reserve=reserve), self.clock)
        self.cloud = EmulatedCloud(region, throttle=True, options=options)
        self.responses: list[Response] = []
        self._answer = self.cloud.transport.answer
        self.cloud.transport.answer = self._record

    def _record(self, sent: SentRequest) -> Reply | Exception:
        reply = self._answer(sent)
        assert not isinstance(reply, Exception)
        self.responses.append(
            Response(self.cloud.region.clock.elapsed, sent.request_line, reply.status)
        )
        return reply

    def reconcile(self, fleets: Sequence[Fleet], provider: Provider | None = None) -> Convergence:
        """Reconcile until the fleets have converged."""
        return run_in_time_of(
            self.cloud.region.clock,
            converge(
                fleets,
                provider or self.cloud.provider,
                self.clock,
                timeout_seconds=3600,
                on_pass=lambda _report: None,
            ),
        )

    def responses_to(self, request: str) -> list[Response]:
        """Return the responses to requests that start with this text."""
        return [each for each in self.responses if each.request_line.startswith(request)]


def several_fleets(count: int, replicas: int) -> list[Fleet]:
    """Return fleets in the same subscription and region."""
    plain = a_fleet(pools=(a_pool(replicas),))
    refs = [replace(plain.ref, name=f"web{number}") for number in range(count)]
    return [replace(plain, name=ref.name, ref=ref) for ref in refs]


@pytest.mark.parametrize(("fleets", "replicas"), one_in(3, [(20, 50), (1, 1000), (4, 250)]))
def test_thousand_creations_use_the_limit(fleets: int, replicas: int) -> None:
    """A thousand creations take at most 1.05 times the minimum that ARM's limit allows, without a 429."""
    recorder = Recorder(reserve=0.0)
    done = recorder.reconcile(several_fleets(fleets, replicas))
    created = recorder.responses_to("PUT virtualMachines/")
    took = created[-1].at - created[0].at
    bound = (1000 - BURST) / PER_SECOND
    print(f"{took:.1f} s for 1,000 creations; the bound is {bound:.0f} s; {done.rounds} rounds")
    assert done.end is EndReason.CONVERGED
    assert Counter(each.status for each in created) == {201: 1000}
    assert {each.status for each in recorder.responses} <= {200, 201, 202, 404}
    assert took <= 1.05 * bound


@pytest.mark.slow
@pytest.mark.parametrize("members", one_in(2, [200, 1000]))
def test_deletions_are_sent_in_batches(members: int) -> None:
    """Half of a fleet is deleted in batches of fifty, without single deletions and without a 429."""
    recorder = Recorder(reserve=0.0)
    recorder.reconcile(several_fleets(1, members))
    (smaller,) = several_fleets(1, members // 2)
    approved = replace(smaller, approval=tokens_for(recorder.cloud.region, smaller))
    before = len(recorder.responses)
    done = recorder.reconcile([approved])
    del recorder.responses[:before]
    posts = recorder.responses_to("POST virtualMachineScaleSets/")
    print(f"{len(posts)} batches in {done.rounds} rounds, {done.seconds:.0f} s")
    assert done.end is EndReason.CONVERGED
    assert len(recorder.cloud.region.observe(approved.ref).instances) == members // 2
    assert len(posts) <= members // 100
    assert {each.status for each in posts} <= {200, 202}
    assert not recorder.responses_to("DELETE ")
    assert 429 not in {each.status for each in recorder.responses}


@pytest.mark.slow
def test_life_of_the_largest_fleet() -> None:
    """A thousand VMs are created without the reserved fifth of the limit, then only read, and then reduced."""
    recorder = Recorder(reserve=0.2)
    recorder.reconcile(several_fleets(1, 1000))
    check_reserve_stays_unused(recorder)
    check_next_pass_only_reads(recorder)
    check_scale_in_with_all_checks(recorder)


def check_reserve_stays_unused(recorder: Recorder) -> None:
    """The creations have left a fifth of the limit to other clients."""
    created = recorder.responses_to("PUT virtualMachines/")
    took = created[-1].at - created[0].at
    print(f"{took:.1f} s for 1,000 creations with a fifth left to others")
    assert took == pytest.approx((1000 - 0.8 * BURST) / PER_SECOND, rel=0.1)
    assert 429 not in {each.status for each in recorder.responses}


def check_next_pass_only_reads(recorder: Recorder) -> None:
    """A pass over the existing VMs reads one page and changes nothing."""
    recorder.responses.clear()
    done = recorder.reconcile(several_fleets(1, 1000))
    assert (done.end, done.rounds) == (EndReason.CONVERGED, 1)
    assert {each.request_line.partition(" ")[0] for each in recorder.responses} == {"GET"}
    assert len(recorder.responses_to("GET virtualMachines")) == 1
    assert len(recorder.responses) <= 6


def check_scale_in_with_all_checks(recorder: Recorder) -> None:
    """The fleet shrinks with the checks of the daemon, although reading each VM takes longer than an observation is valid."""
    (smaller,) = several_fleets(1, 960)
    gate = gated_provider(
        recorder.cloud.provider,
        key_of(smaller.ref),
        fleet_lease=NoLease(),
        slow_start=SlowStart(recorder.clock),
        retry_after=RetryAfterTimes(recorder.clock),
        clock=recorder.clock,
        change_refusal=lambda: None,
    )
    done = recorder.reconcile([smaller], gate)
    print(f"{done.seconds:.0f} s in {done.rounds} rounds")
    assert done.end is EndReason.CONVERGED
    assert len(recorder.cloud.region.observe(smaller.ref).instances) == 960
    assert 429 not in {each.status for each in recorder.responses}
