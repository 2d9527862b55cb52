"""Commands check on a change as soon as Azure's ``Retry-After`` suggests, and read the VM sizes beside the VMs."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from itertools import pairwise
from typing import TYPE_CHECKING

import pytest

from controller.core.requeue.polling import Polling, ready_seconds, settled_seconds
from controller.engine.converge import EndReason, converge
from controller.engine.reconciler import reconcile_once
from controller.engine.services import Services
from providers.azure.http.pipeline import ConnectionOptions
from providers.azure.http.rate_limits import Rates
from providers.simulated.region import SimulatedRegion
from tests.harness.builders import a_fleet, a_pool
from tests.harness.fakes.emulated_azure import EmulatedCloud
from tests.harness.virtual_time import LoopClock, run_in_time_of
from tests.providers.region_setup import START

if TYPE_CHECKING:
    from tests.harness.fakes.fake_arm import Reply, SentRequest

VM_LIST, SIZES = "GET virtualMachines", "GET skus"


class Azure:
    """An emulated ARM that accepts changes with this ``Retry-After``, and the times of all requests."""

    def __init__(self, retry_after: str = "10") -> None:
        region = SimulatedRegion.fresh(START, seed=7)
        self.clock = LoopClock(region.clock)
        rates = Rates(self.clock, published_limits=False)
        self.options = ConnectionOptions(rates, self.clock, early_sizes=True)
        self.cloud = EmulatedCloud(region, throttle=False, options=self.options)
        self.requests: list[tuple[str, float]] = []
        answer = self.cloud.transport.answer

        def recorded(sent: SentRequest) -> Reply | Exception:
            last = sent.path.rpartition("/")[2]
            self.requests.append((f"{sent.method} {last}", region.clock.elapsed))
            reply = answer(sent)
            assert not isinstance(reply, Exception)
            if "Retry-After" not in reply.headers:
                return reply
            return replace(reply, headers={**reply.headers, "Retry-After": retry_after})

        self.cloud.transport.answer = recorded

    def create(self, replicas: int, printing: float = 0.0) -> None:
        """Reconcile a new fleet until it has converged. Each report takes ``printing`` seconds."""
        work = converge(
            [a_fleet(pools=(a_pool(replicas),))],
            self.cloud.provider,
            self.clock,
            timeout_seconds=600,
            on_pass=lambda _report: self.cloud.advance(printing),
            services=Services(suggested_wait=self.options.suggested_wait.seconds),
        )
        assert run_in_time_of(self.cloud.region.clock, work).end is EndReason.CONVERGED

    def times(self, request: str) -> list[float]:
        """Return when a request was sent."""
        return [at for line, at in self.requests if line == request]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("retry_after", "first_check", "waits"),
    [
        ("1", 0.1, [1, 2, 4, 8, 15]),
        ("10", 2.5, [15, 15]),
        ("soon", 2, [15, 15]),
    ],
)
def test_waits_follow_retry_after(retry_after: str, first_check: float, waits: list[float]) -> None:
    """The scale set and its VMs are checked early only if Azure suggests a short wait."""
    azure = Azure(retry_after)
    azure.create(2)
    created = azure.times("PUT web")[0]
    checked = next(at for at in azure.times("GET web") if at > created)
    assert checked - created == pytest.approx(first_check)
    lists = [*azure.times("PUT web-000002"), *azure.times(VM_LIST)]
    found = [round(later - earlier, 2) for earlier, later in pairwise(lists)]
    assert found[: len(waits)] == waits


@pytest.mark.slow
def test_wait_begins_with_the_last_change() -> None:
    """What the command does after its last change does not delay the first check."""
    azure = Azure("1")
    azure.create(1, printing=0.25)
    assert azure.times(VM_LIST)[0] - azure.times("PUT web-000001")[0] == pytest.approx(1)


@pytest.mark.slow
def test_requests_for_fifty_vms() -> None:
    """At Azure's speed, fifty VMs run after at most 65 seconds, four lists of VMs and 65 requests."""
    azure = Azure()
    azure.create(50)
    assert azure.requests[-1][1] <= 65
    assert len(azure.times(VM_LIST)) <= 4
    assert len(azure.requests) <= 65


def test_waits_learn_from_the_previous_change() -> None:
    """After a change that was still in progress after seven seconds, the next one is first checked after eight."""
    polling = Polling().after_pass(changed=True, in_progress=False)
    for _ in range(3):
        polling = polling.after_wait(polling.wait_seconds(1))
        polling = polling.after_pass(changed=False, in_progress=True)
    polling = polling.after_wait(polling.wait_seconds(1))
    assert polling.waited == 15
    assert polling.after_pass(changed=True, in_progress=False).wait_seconds(1) == 8


def test_scale_set_is_checked_in_small_steps() -> None:
    """After the shortest suggestion, an update that takes 0.06 seconds is seen after 0.07, and one of three needs 12 checks."""
    checks = [0.0]
    while checks[-1] < 3:
        checks.append(checks[-1] + ready_seconds(1, checks[-1], is_new=False))
    assert checks[1:3] == pytest.approx([0.05, 0.07])
    assert len(checks[1:]) == 12


def test_wait_after_an_update_of_tags() -> None:
    """The pass after an update of the tags waits a second, or less if Azure suggests a short wait."""
    assert [settled_seconds(one) for one in (None, 0, 1, 10)] == [1, 0.25, 0.25, 1]


@pytest.mark.slow
def test_sizes_are_read_early_and_once() -> None:
    """Three fleets that start together share one list of sizes, which is requested before any list of VMs."""
    azure, plain = Azure(), a_fleet(pools=(a_pool(1),))
    fleets = [replace(plain, name=name, ref=replace(plain.ref, name=name)) for name in "abc"]
    work = reconcile_once(fleets, azure.cloud.provider, azure.clock, dry_run=True)
    reports = run_in_time_of(azure.cloud.region.clock, work)
    assert all(one.observed and one.observed.catalog.sizes for one in reports)
    lines = [line for line, _ in azure.requests]
    assert lines.count(SIZES) == 1
    assert lines.index(SIZES) < lines.index(VM_LIST)


def test_closing_cancels_the_early_read() -> None:
    """No task remains when the provider is closed before a pass has asked for the sizes."""
    azure = Azure()

    async def observe_and_close() -> int:
        observing = asyncio.ensure_future(azure.cloud.provider.observe(a_fleet().ref))
        await asyncio.sleep(0)
        observing.cancel()
        await azure.cloud.provider.close()
        await asyncio.gather(observing, return_exceptions=True)
        return len(asyncio.all_tasks())

    assert run_in_time_of(azure.cloud.region.clock, observe_and_close()) == 1
