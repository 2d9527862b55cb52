"""An emulator that a thread of this process serves, and what clients need to use it."""

from __future__ import annotations

import asyncio
import json
import threading
from collections.abc import Mapping
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple, Self

from providers.emulator.certificate import make_certificates
from providers.emulator.deployments.runs import deployments_of
from providers.emulator.http.emulator import Settings
from providers.emulator.pipeline import answer
from providers.emulator.server import ScaledClock, Server
from providers.emulator.services import make_emulator
from providers.simulated import scenario_file
from providers.simulated.region import SimulatedRegion
from providers.simulated.world.scenario import Scenario

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from datetime import datetime

    from aiohttp import web

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Reply, Request

_CLIENT_ID = "22222222-2222-2222-2222-222222222222"

_STEP_SECONDS = 5.0
# An operation that a scenario keeps from ending is reported as running after half an hour.
_MAX_STEPS = 360


@dataclass(frozen=True, slots=True)
class Options:
    """The arguments of the marker ``azure_compute``.

    Attributes:
        scenario: A scenario file, or the ``spec`` of one.
        speed: Seconds of the region per real second.
        skip_waits: A client that polls an operation gets its result at once, and the clock advances.
        throttle: Requests above Azure's rate limits are refused.
        strict: Only resources that were created or that the scenario lists exist.
        unhelpful: Each open question about Azure gets the least helpful answer.
    """

    scenario: str | Path | Mapping[str, object] | None = None
    seed: int = 0
    speed: float = 1.0
    skip_waits: bool = True
    throttle: bool = False
    strict: bool = False
    unhelpful: bool = False


class AzureCompute:
    """A running emulator. Clients must trust the certificate in ``ca_file``."""

    def __init__(
        self, emulator: Emulator, loop: asyncio.AbstractEventLoop, port: int, ca_file: Path
    ) -> None:
        self._emulator = emulator
        self._loop = loop
        self.url = f"https://localhost:{port}"
        self.ca_file = str(ca_file)
        self.subscription = emulator.settings.subscription
        self.tenant = emulator.settings.tenant
        self.location = emulator.settings.location
        self.credential = Credential()
        self.async_credential = AsyncCredential()

    @property
    def client_options(self) -> dict[str, Any]:
        """Keyword arguments for a management client of the Azure SDK for Python."""
        return {
            "base_url": self.url,
            "credential_scopes": [f"{self.url}/.default"],
            "connection_verify": self.ca_file,
            # Otherwise requests would go to a proxy that the environment names.
            "use_env_settings": False,
        }

    def client[Client](self, kind: Callable[..., Client], **options: object) -> Client:
        """Create a management client, such as ``ComputeManagementClient``; also one from an ``aio`` module."""
        credential = self.async_credential if hasattr(kind, "__aenter__") else self.credential
        return kind(
            credential=credential,
            subscription_id=self.subscription,
            **self.client_options | options,
        )

    @property
    def environment(self) -> dict[str, str]:
        """Variables for other processes: where the emulator is, whom to log in as, and which CA to trust."""
        login = {
            "SUBSCRIPTION_ID": self.subscription,
            "TENANT_ID": self.tenant,
            "CLIENT_ID": _CLIENT_ID,
            "CLIENT_SECRET": "any",
        }
        return {
            "AZURE_EMULATOR_URL": self.url,
            "ARM_METADATA_HOSTNAME": self.url.removeprefix("https://"),
            **{
                f"{prefix}_{name}": one
                for prefix in ("AZURE", "ARM")
                for name, one in login.items()
            },
            **dict.fromkeys(
                ("REQUESTS_CA_BUNDLE", "SSL_CERT_FILE", "NODE_EXTRA_CA_CERTS"), self.ca_file
            ),
        }

    def advance(self, seconds: float) -> datetime:
        """Advance the region's clock, and return its time. Raises ``ValueError`` for a negative number."""
        if not 0 <= seconds < 1e9:
            raise ValueError(f"cannot advance by {seconds} seconds; give a number from 0 to 1e9")

        async def between_requests() -> datetime:
            advance(self._emulator, seconds)
            return self._emulator.region.clock.now

        return asyncio.run_coroutine_threadsafe(between_requests(), self._loop).result()


@contextmanager
def running(options: Options, directory: Path, now: datetime) -> Iterator[AzureCompute]:
    """Serve a new region on a free port of this machine. Raises ``ScenarioError`` for an invalid scenario."""
    scenario = _scenario(options.scenario)
    scenario = replace(scenario, strict=scenario.strict or options.strict)
    region = SimulatedRegion.fresh(now.replace(microsecond=0), seed=options.seed, scenario=scenario)
    settings = Settings(throttle=options.throttle, speed=options.speed, unhelpful=options.unhelpful)
    emulator = make_emulator(region, settings)
    ca_file, context = make_certificates(directory, "localhost", now)
    loop = asyncio.new_event_loop()
    thread = threading.Thread(target=loop.run_forever, name="azure_compute", daemon=True)
    respond = answer_without_waiting if options.skip_waits else answer
    server = Server(emulator, clock=ScaledClock(emulator, loop.time), respond=respond)
    thread.start()
    try:
        start = server.start("127.0.0.1", 0, context)
        runner, port = asyncio.run_coroutine_threadsafe(start, loop).result()
        try:
            yield AzureCompute(emulator, loop, port, ca_file)
        finally:
            asyncio.run_coroutine_threadsafe(_stop(runner), loop).result()
    finally:
        loop.call_soon_threadsafe(loop.stop)
        thread.join()
        loop.close()


async def _stop(runner: web.AppRunner) -> None:
    # A client that was not closed would not answer the goodbye of TLS, and its socket would stay open.
    for connection in runner.server.connections if runner.server else ():
        if connection.transport is not None:
            connection.transport.abort()
    await runner.cleanup()


def _scenario(given: str | Path | Mapping[str, object] | None) -> Scenario:
    if given is None:
        return Scenario()
    if not isinstance(given, Mapping):
        return scenario_file.read_scenario(Path(given))
    document = {
        "apiVersion": scenario_file.API_VERSION,
        "kind": scenario_file.KIND,
        "spec": dict(given),
    }
    return scenario_file.parse_scenario(json.dumps(document), "scenario")


class Token(NamedTuple):
    """What the SDKs call an ``AccessToken``. ``expires_on`` is in seconds since 1970."""

    token: str = "emulator"  # noqa: S105 -- any text is accepted
    expires_on: int = 2**33


class Credential:
    """For synchronous clients."""

    def get_token(self, *_scopes: str, **_options: object) -> Token:
        """Return a token that does not expire."""
        return Token()

    def close(self) -> None:
        """Do nothing; there is no connection."""

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_error: object) -> None:
        self.close()


class AsyncCredential:
    """For the clients in the ``aio`` modules."""

    async def get_token(self, *_scopes: str, **_options: object) -> Token:
        """Return a token that does not expire."""
        return Token()

    async def close(self) -> None:
        """Do nothing; there is no connection."""

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_error: object) -> None:
        await self.close()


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
