"""The Azure provider connected to an emulated ARM, in one process and in simulated time."""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from providers.azure.http.pipeline import ConnectionOptions, Endpoint
from providers.azure.http.rate_limits import Rates
from providers.azure.provider import AzureProvider
from providers.emulator.http.emulator import Emulator
from providers.emulator.http.emulator import Settings as EmulatorSettings
from providers.emulator.http.envelope import content_of
from providers.emulator.http.messages import Request
from providers.emulator.pipeline import answer
from providers.emulator.services import make_emulator
from tests import recorder
from tests.harness.fakes.fake_arm import FakeTransport, Reply, SentRequest
from tests.harness.fakes.region_controls import RegionControls
from tests.providers.region_setup import an_empty_region

if TYPE_CHECKING:
    from providers.emulator.http.messages import Reply as Answer
    from providers.simulated.region import SimulatedRegion

ORIGIN = "https://localhost"


def send_to_emulator(emulator: Emulator, sent: SentRequest) -> Reply:
    """Send a request of the provider to the emulator and return the response."""
    request = Request(
        method=sent.method,
        path=sent.path,
        query={name.lower(): value for name, value in sent.query.items()},
        headers={name.lower(): value for name, value in sent.headers.items()},
        content=sent.content,
        origin=ORIGIN,
    )
    reply = answer(emulator, request)
    recorder.keep("adapter", request, reply)
    return Reply(reply.status, _content(reply), reply.headers)


def _content(reply: Answer) -> bytes:
    """Return the body without the emulator's indentation, which takes a quarter of its time."""
    if isinstance(reply.body, dict | list):
        return msgspec.json.encode(reply.body)
    return content_of(reply)


class EmulatedCloud(RegionControls):
    """The Azure provider connected to an emulated ARM, with control over the region behind it."""

    def __init__(
        self,
        region: SimulatedRegion | None = None,
        *,
        throttle: bool = True,
        unhelpful: bool = False,
        options: ConnectionOptions | None = None,
    ) -> None:
        super().__init__(region or an_empty_region())
        settings = EmulatorSettings(speed=0, throttle=throttle, unhelpful=unhelpful)
        self.emulator = make_emulator(self.region, settings)
        self.transport = FakeTransport(self._answer)
        default = ConnectionOptions(
            Rates(self.region.clock, published_limits=False), self.region.clock
        )
        self.options = options or default
        self.provider = AzureProvider(
            Endpoint(ORIGIN), self.options, transports=lambda _endpoint: self.transport
        )

    def _answer(self, sent: SentRequest) -> Reply:
        return send_to_emulator(self.emulator, sent)
