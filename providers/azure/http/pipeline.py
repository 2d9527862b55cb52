"""Sends requests with the SDK's client and a pipeline of selected policies.

Left out: retries (the next reconcile pass observes again and decides), redirects, the registration of resource
providers (which would change the subscription), and the immediate decoding of bodies. Host check first, so that no
token is sent to another host; then the check for read-only runs; rate limits last, directly before the network.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field
from importlib import import_module
from typing import TYPE_CHECKING, Any, Protocol, Self
from urllib.parse import urlencode

from azure.core import AsyncPipelineClient, AzureClouds
from azure.core.credentials import AccessToken
from azure.core.pipeline import policies
from azure.core.pipeline.policies import SansIOHTTPPolicy
from azure.core.rest import AsyncHttpResponse, HttpRequest
from azure.mgmt.core.policies import AsyncARMChallengeAuthenticationPolicy
lazy from azure.mgmt.compute.aio import ComputeManagementClient  # only changes need the SDK

from providers import clock_skew
from providers.azure.fallbacks import Fallbacks
from providers.azure.http.errors import error_of
from providers.azure.http.policies import (
    REGION,
    ChangeCorrelation,
    EmulatorToken,
    HostPin,
    InOrder,
    RateLimit,
    ReadOnly,
    Recorder,
    RequestId,
)
from providers.azure.http.proxies import proxies_for
from providers.azure.http.rate_limits import MAX_WAIT_SECONDS
from providers.azure.http.retry_after import parse_date
from providers.azure.http.transport import READS, http_transport
from providers.azure.http.transport_errors import answer_of, arm_errors

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from azure.core.credentials_async import AsyncTokenCredential
    from azure.core.pipeline import PipelineRequest, PipelineResponse
    from azure.core.pipeline.transport import AsyncHttpTransport

    from providers.azure.http.rate_limits import Clock, Rates
    from providers.azure.http.responses import Answer
    from providers.plain_requests import Exchange

CALL_SECONDS = 120.0
"""The maximum duration of a call, however slowly data arrive."""

USER_AGENT = "evenkeel"

_ACCEPTED = frozenset({200, 201, 202})


class SuggestedWait(SansIOHTTPPolicy[HttpRequest, AsyncHttpResponse]):
    """A policy that keeps the header of the last accepted change that had one."""

    def __init__(self) -> None:
        self._seconds: float | None = None

    def seconds(self) -> float | None:
        """Return the suggested wait; None before the first one."""
        return self._seconds

    def on_response(
        self,
        request: PipelineRequest[HttpRequest],
        response: PipelineResponse[HttpRequest, AsyncHttpResponse],
    ) -> None:
        """Note the header, if it is a number of seconds."""
        answer = response.http_response
        text = answer.headers.get("Retry-After", "").strip()
        is_accepted = request.http_request.method not in READS and answer.status_code in _ACCEPTED
        if is_accepted and text.isdecimal():
            self._seconds = float(text)


@dataclass(frozen=True, slots=True)
class Endpoint:
    """An ARM endpoint and how to authenticate.

    ``credential`` creates a credential for each connection; None for an emulator, which accepts any token.
    ``ca_file`` is the CA of the server's certificate; None for the system's CAs.
    """

    url: str
    scopes: tuple[str, ...] = ("https://management.azure.com/.default",)
    credential: Callable[[], AsyncTokenCredential] | None = None
    ca_file: str | None = None


@dataclass(frozen=True, slots=True)
class ConnectionOptions:
    """Options of a connection.

    Attributes:
        read_only: Whether requests that could change something are refused.
        correlation: Sent as ``x-ms-correlation-request-id``, which Azure's activity log shows.
        max_wait: Maximum number of seconds that a call waits for rate limits.
        suggested_wait: Gets the ``Retry-After`` headers of accepted changes.
        early_sizes: Whether the VM sizes are read at the same time as a list of VMs, because a pass needs both.
        lists_scale_sets: Whether many fleets may share a list of their scale sets. Only for a dry run: it may be outdated.
        is_single_pass: Whether no later pass can fetch a slow result, so that this one waits for it.
        fallbacks: Gets each fallback that is used.
        on_exchange: Gets each request with its answer.
    """

    rates: Rates
    clock: Clock
    read_only: bool = False
    correlation: str | None = None
    max_wait: float = MAX_WAIT_SECONDS
    suggested_wait: SuggestedWait = field(default_factory=SuggestedWait)
    early_sizes: bool = False
    lists_scale_sets: bool = False
    is_single_pass: bool = False
    fallbacks: Fallbacks = field(default_factory=Fallbacks)
    on_exchange: Callable[[Exchange], None] | None = None


class Transports(Protocol):
    """Creates the transport of a connection."""

    def __call__(self, endpoint: Endpoint) -> AsyncHttpTransport[HttpRequest, AsyncHttpResponse]:
        """Create a transport that is not open yet."""
        ...


class Connection:
    """Clients for all subscriptions, with one transport and one credential. Use it in one event loop only."""

    def __init__(
        self, endpoint: Endpoint, options: ConnectionOptions, transports: Transports | None = None
    ) -> None:
        self.clock = options.clock
        self.fallbacks = options.fallbacks
        self.is_single_pass = options.is_single_pass
        self._endpoint = endpoint
        self._options = options
        self._transport = transports(endpoint) if transports else http_transport(endpoint.ca_file)
        self._credential: AsyncTokenCredential = (
            endpoint.credential() if endpoint.credential else NoCredential()
        )
        self._clients: dict[str, ComputeManagementClient] = {}
        # All clients have the same policies, and with them the same token.
        self._policies = self._new_policies()
        self._plain: AsyncPipelineClient[HttpRequest, AsyncHttpResponse] = AsyncPipelineClient(
            endpoint.url, policies=self._policies, transport=self._transport
        )

    def compute(self, subscription: str) -> ComputeManagementClient:
        """The SDK's client for a subscription. It is large, so it is imported at the first change."""
        if subscription not in self._clients:
            self._clients[subscription] = ComputeManagementClient(
                self._credential,
                subscription,
                base_url=self._endpoint.url,
                # URL and scopes are given here; otherwise the SDK would read them from the environment.
                cloud_setting=AzureClouds.AZURE_PUBLIC_CLOUD,
                credential_scopes=list(self._endpoint.scopes),
                policies=self._policies,
                transport=self._transport,
            )
        return self._clients[subscription]

    async def get(
        self, path: str, query: Mapping[str, str] | None = None, *, region: str
    ) -> Answer:
        """Send a GET request. Raises ``ProviderError`` if it does not succeed.

        ``path`` is a path or a whole URL, such as a ``nextLink``.
        """
        answer = await self.get_any(path, query, region=region)
        if answer.is_success:
            return answer
        raise error_of(answer, mutation=False, now=self.clock.now)

    async def get_any(
        self, path: str, query: Mapping[str, str] | None = None, *, region: str
    ) -> Answer:
        """Send a GET request and return the answer, whatever its status.

        Raises ``ProviderError`` if there is no answer, and ``ClockSkew`` if its date differs from this machine's
        clock.
        """
        url = f"{path}?{urlencode(query)}" if query else path
        with arm_errors(mutation=False, now=lambda: self.clock.now):
            async with asyncio.timeout(CALL_SECONDS):
                answer = await self._send(HttpRequest("GET", url), region)
        # An emulator has a clock of its own, which may run faster.
        dated = parse_date(answer.headers.get("date", "")) if self._endpoint.credential else None
        if dated is not None:
            clock_skew.check(self.clock.now, dated)
        return answer

    async def query(
        self, path: str, query: Mapping[str, str], body: Mapping[str, object]
    ) -> Answer:
        """Send a POST request that only reads and belongs to no region. Raises ``ProviderError`` if it does not succeed."""
        request = HttpRequest("POST", f"{path}?{urlencode(query)}", json=body)
        with arm_errors(mutation=False, now=lambda: self.clock.now):
            async with asyncio.timeout(CALL_SECONDS):
                answer = await self._send(request, region="")
        if answer.is_success:
            return answer
        raise error_of(answer, mutation=False, now=self.clock.now)

    async def change(
        self,
        method: str,
        path: str,
        query: Mapping[str, str],
        *,
        region: str,
        body: Mapping[str, object] | None = None,
        etag: str | None = None,
    ) -> Answer:
        """Send a request that changes something, once. Raises ``ProviderError`` if it is not accepted.

        For operations that the SDK's compute client does not have. ``etag`` is sent as ``If-Match``.
        """
        headers = {} if etag is None else {"If-Match": etag}
        request = HttpRequest(method, f"{path}?{urlencode(query)}", json=body, headers=headers)
        with arm_errors(mutation=True, now=lambda: self.clock.now):
            async with asyncio.timeout(CALL_SECONDS):
                answer = await self._send(request, region)
        if answer.is_success:
            return answer
        raise error_of(answer, mutation=True, now=self.clock.now)

    async def close(self) -> None:
        """Close the transport and the credential."""
        await self._transport.close()
        await self._credential.close()

    async def _send(self, request: HttpRequest, region: str) -> Answer:
        request.url = self._whole_url(request.url)
        options: dict[str, Any] = {REGION: region}
        return answer_of(await self._plain.send_request(request, stream=False, **options))

    def _whole_url(self, url: str) -> str:
        """Add the endpoint to a path. The SDK's way takes a twentieth of the time of a request."""
        base = self._endpoint.url
        if url.startswith("/subscriptions/") and "{" not in url and "?" not in base:
            return base.rstrip("/") + url
        return self._plain.format_url(url)

    def _new_policies(self) -> list[Any]:
        options = self._options
        headers = policies.HeadersPolicy()
        if options.correlation:
            headers.add_header("x-ms-correlation-request-id", options.correlation)
        guard = [ReadOnly()] if options.read_only else []
        return [
            InOrder(
                HostPin(self._endpoint.url),
                *guard,
                RequestId(),
                headers,
                ChangeCorrelation(),
                options.suggested_wait,
                policies.UserAgentPolicy(base_user_agent=USER_AGENT),
            ),
            self._authentication(),
            InOrder(
                policies.CustomHookPolicy(),
                policies.ProxyPolicy(proxies=proxies_for(self._endpoint.url)),
            ),
            RateLimit(options.rates, options.clock, max_wait=options.max_wait),
            *([Recorder(options.on_exchange)] if options.on_exchange else []),
        ]

    def _authentication(self) -> object:
        if self._endpoint.credential is None:
            return EmulatorToken()
        return AsyncARMChallengeAuthenticationPolicy(self._credential, *self._endpoint.scopes)


class NoCredential:
    """Replaces the credential that the SDK requires, for emulators."""

    async def get_token(self, *_scopes: str, **_options: Any) -> AccessToken:
        """Return a fixed token."""
        return AccessToken("emulator", 2**31)

    async def close(self) -> None:
        """Do nothing: there are no connections."""

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_reason: object) -> None:
        await self.close()


def import_sdk() -> None:
    """Import the SDK's client now instead of at the first change."""
    import_module("azure.mgmt.compute.aio")
