"""Requests that get no answer for minutes, and refusals that last for days, in virtual time."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest
from azure.core.exceptions import ServiceResponseTimeoutError

from providers.azure.http.pipeline import ConnectionOptions, Endpoint
from providers.azure.http.rate_limits import Limit, LimitScope, Rates
from providers.azure.http.transport import READ_SECONDS
from providers.azure.provider import AzureProvider
from providers.base import NetworkFacts, NetworkQuestion
from providers.errors import Throttled, Transient
from providers.simulated.world.clock import VirtualClock
from tests.harness.fakes.fake_arm import ARM, NOW, FakeClock, FakeTransport, Reply
from tests.harness.virtual_time import LoopClock, run_in_time_of
from tests.providers.region_setup import REF, run

if TYPE_CHECKING:
    from azure.core.rest import AsyncHttpResponse, HttpRequest


def provider_with_silent(path: str, clock: VirtualClock) -> AzureProvider:
    """A provider whose requests end with a timeout if their URL contains ``path``. All lists are empty."""
    waiting = LoopClock(clock)

    class Silent(FakeTransport):
        async def send(self, request: HttpRequest, **options: Any) -> AsyncHttpResponse:
            if path not in request.url:
                return await super().send(request, **options)
            await waiting.sleep(READ_SECONDS)
            raise ServiceResponseTimeoutError("read")

    transport = Silent(lambda _: Reply(200, {"value": [], "properties": {}}))
    options = ConnectionOptions(Rates(waiting, published_limits=False), waiting)
    return AzureProvider(Endpoint(ARM), options, transports=lambda _endpoint: transport)


def test_silence_ends_reads_of_large_fleet() -> None:
    """If Azure stops answering, reading 1,000 VMs by name fails after two timeouts, not after one for every sixteen VMs."""
    clock = VirtualClock(NOW)
    provider = provider_with_silent("/virtualMachines/", clock)
    names = [f"web-{serial:06d}" for serial in range(1000)]
    with pytest.raises(Transient):
        run_in_time_of(clock, provider.observe(REF, names))
    assert clock.elapsed < 3 * READ_SECONDS


def test_silent_network_is_left_out() -> None:
    """If subnets cannot be read in twenty seconds, a pass continues without them."""
    clock = VirtualClock(NOW)
    provider = provider_with_silent("/Microsoft.Network/", clock)
    subnet = f"{REF.resource_group_id}/providers/Microsoft.Network/virtualNetworks/a/subnets/b"
    question = NetworkQuestion((subnet,))
    catalog = run_in_time_of(clock, provider.catalog(REF.subscription, REF.location, question))
    assert clock.elapsed < 21
    assert catalog.network == NetworkFacts()


def test_throttling_may_last_for_days() -> None:
    """After thousands of 429 answers in a row, the next request still waits for a minute."""
    clock, scope, limits = FakeClock(), LimitScope("a", "b"), [Limit("reads", 250, 25)]
    rates = Rates(clock)

    async def be_refused() -> None:
        for _ in range(2000):
            await clock.sleep(60)
            rates.block(scope, limits, clock.now)
        await rates.acquire(scope, limits, max_wait=59)

    with pytest.raises(Throttled):
        run(be_refused())
