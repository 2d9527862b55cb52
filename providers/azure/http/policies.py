"""Policies of the SDK's pipeline: check the host, refuse changes in read-only runs, respect rate limits."""

from __future__ import annotations

import re
from contextlib import suppress
from typing import TYPE_CHECKING, Any
from urllib.parse import urlsplit
from uuid import uuid4

from azure.core.exceptions import AzureError
from azure.core.pipeline.policies import AsyncHTTPPolicy, SansIOHTTPPolicy
from azure.core.rest import AsyncHttpResponse, HttpRequest

from providers.azure.http.rate_limits import (
    MAX_WAIT_BEFORE_DELETION,
    MAX_WAIT_SECONDS,
    LimitScope,
    is_single_limit_exhausted,
    remaining,
)
from providers.azure.http.request_limits import limits_of, subscription_of
from providers.azure.http.responses import Answer, fault_of
from providers.azure.http.retry_after import retry_at
from providers.azure.http.transport import READS
from providers.azure.http.transport_errors import answer_of
from providers.correlation import current_correlation
from providers.errors import Rejected
from providers.plain_requests import Exchange

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from azure.core.pipeline import PipelineRequest, PipelineResponse

    from providers.azure.http.rate_limits import Clock, Limit, Rates

REGION = "evenkeel_region"
"""Request option: the region whose rate limits the request counts against."""

_PORTS = {"https": ":443", "http": ":80"}
_CORRELATION = "x-ms-correlation-request-id"
_MAX_ID_LENGTH = 64
_TOO_MANY = 429
_READING_POST = re.compile(
    r"/providers/Microsoft\.ResourceGraph/resources|.*/providers/Microsoft\.Network/"
    r"(loadBalancers/[^/]+/loadBalancingRules/[^/]+/health|applicationGateways/[^/]+/backendhealth)",
    re.IGNORECASE,
)
_ARM_LIMITS = "subscription-"


class InOrder(SansIOHTTPPolicy[HttpRequest, AsyncHttpResponse]):
    """Several policies that never wait, as one. The SDK would start three coroutines for each of them."""

    def __init__(self, *policies: SansIOHTTPPolicy[Any, Any]) -> None:
        self._policies = policies

    def on_request(self, request: PipelineRequest[HttpRequest]) -> None:
        """Pass the request to each policy, the first one first."""
        for policy in self._policies:
            policy.on_request(request)

    def on_response(
        self,
        request: PipelineRequest[HttpRequest],
        response: PipelineResponse[HttpRequest, AsyncHttpResponse],
    ) -> None:
        """Pass the response to each policy, the last one first."""
        for policy in reversed(self._policies):
            policy.on_response(request, response)


class RequestId(SansIOHTTPPolicy[HttpRequest, AsyncHttpResponse]):
    """Gives each request a random id. The SDK's is slower to make, and contains the MAC address of this machine."""

    def on_request(self, request: PipelineRequest[HttpRequest]) -> None:
        """Add the header."""
        request.http_request.headers["x-ms-client-request-id"] = str(uuid4())


class ChangeCorrelation(SansIOHTTPPolicy[HttpRequest, AsyncHttpResponse]):
    """Sends the correlation id of a recorded change in place of that of the process, and notes the id in Azure's answer."""

    def on_request(self, request: PipelineRequest[HttpRequest]) -> None:
        """Set the header."""
        if found := current_correlation():
            request.http_request.headers[_CORRELATION] = found.sent

    def on_response(
        self,
        request: PipelineRequest[HttpRequest],
        response: PipelineResponse[HttpRequest, AsyncHttpResponse],
    ) -> None:
        """Note the id of a request that changes something."""
        found = current_correlation()
        if found and request.http_request.method not in READS:
            found.answered = response.http_response.headers.get(_CORRELATION, "")[:_MAX_ID_LENGTH]


class HostPin(SansIOHTTPPolicy[HttpRequest, AsyncHttpResponse]):
    """Refuses requests to any host but the configured one, so that no token is sent elsewhere.

    Answers contain links (``nextLink``, operations) that might point to another host.
    """

    def __init__(self, endpoint: str) -> None:
        self._origin = _origin(endpoint)

    def on_request(self, request: PipelineRequest[HttpRequest]) -> None:
        """Raise ``Rejected`` for another host."""
        origin = _origin(request.http_request.url)
        if origin != self._origin:
            raise Rejected(
                "ForeignHost",
                f"Azure's answer contains a link to {origin}; requests are sent only to {self._origin}",
            )


def _origin(url: str) -> str:
    """Scheme, host and port of a URL. The port is left out if it is that of the scheme."""
    parts = urlsplit(url)
    netloc = parts.netloc.lower()
    port = _PORTS.get(parts.scheme)
    return f"{parts.scheme}://{netloc.removesuffix(port) if port else netloc}"


class ReadOnly(SansIOHTTPPolicy[HttpRequest, AsyncHttpResponse]):
    """Refuses all requests but GET, HEAD, queries and those for backend health before they are sent."""

    def on_request(self, request: PipelineRequest[HttpRequest]) -> None:
        """Raise ``Rejected`` for a request that could change something."""
        method = request.http_request.method
        path = urlsplit(request.http_request.url).path
        if method not in READS and not (method == "POST" and _READING_POST.fullmatch(path)):
            raise Rejected("ReadOnly", f"{method} request refused: this run is read-only")


class EmulatorToken(SansIOHTTPPolicy[HttpRequest, AsyncHttpResponse]):
    """Sends a fixed token, for emulators. The SDK would refuse to send one over plain HTTP."""

    def on_request(self, request: PipelineRequest[HttpRequest]) -> None:
        """Add the header."""
        request.http_request.headers["Authorization"] = "Bearer emulator"


class Recorder(AsyncHTTPPolicy[HttpRequest, AsyncHttpResponse]):
    """Passes each request with its answer to a function, without the headers of the request, which have the token."""

    def __init__(self, record: Callable[[Exchange], None]) -> None:
        super().__init__()
        self._record = record

    async def send(
        self, request: PipelineRequest[HttpRequest]
    ) -> PipelineResponse[HttpRequest, AsyncHttpResponse]:
        """Send the request, and read the whole answer."""
        response = await self.next.send(request)
        # The caller decides what a lost body means.
        with suppress(AzureError):
            await response.http_response.read()
        sent, answer = request.http_request, answer_of(response.http_response)
        content = sent.content.encode() if isinstance(sent.content, str) else sent.content or b""
        self._record(
            Exchange(sent.method, sent.url, content, answer.status, answer.headers, answer.body)
        )
        return response


class RateLimit(AsyncHTTPPolicy[HttpRequest, AsyncHttpResponse]):
    """Waits for rate limits before each request, and updates them from the headers of each answer."""

    def __init__(self, rates: Rates, clock: Clock, *, max_wait: float = MAX_WAIT_SECONDS) -> None:
        super().__init__()
        self._max_wait = max_wait
        self._rates = rates
        self._clock = clock

    async def send(
        self, request: PipelineRequest[HttpRequest]
    ) -> PipelineResponse[HttpRequest, AsyncHttpResponse]:
        """Send the request when the rate limits allow it. Raises ``Throttled`` instead of waiting too long."""
        region = request.context.options.pop(REGION, "")
        sent = request.http_request
        path = urlsplit(sent.url).path
        limits = limits_of(sent.method, path)
        scope = LimitScope(subscription_of(path), region)
        await self._rates.acquire(scope, limits, max_wait=self._wait(sent.method, path))
        response = await self.next.send(request)
        headers = {name.lower(): value for name, value in response.http_response.headers.items()}
        self._rates.update(scope, limits, headers)
        if response.http_response.status_code == _TOO_MANY:
            # The body may contain a later time; the caller evaluates it.
            until = retry_at(headers, fault_of(Answer(_TOO_MANY, headers)), self._clock.now)
            self._rates.block(scope, exhausted_limits(limits, headers), until)
        else:
            self._rates.accepted(scope, limits)
        return response

    def _wait(self, method: str, path: str) -> float:
        deletes = method == "DELETE" or (method == "POST" and path.lower().endswith("/delete"))
        return MAX_WAIT_BEFORE_DELETION if deletes else self._max_wait


def exhausted_limits(limits: Sequence[Limit], headers: Mapping[str, str]) -> tuple[Limit, ...]:
    """The limits that a 429 answer refers to: those that are used up, or else the most specific ones.

    None if the limit of a single VM or scale set is used up, because other requests need not wait for that.
    """
    remaining_requests = remaining(headers)
    empty = tuple(limit for limit in limits if remaining_requests.get(limit.name, 1.0) <= 0)
    if empty or is_single_limit_exhausted(headers):
        return empty
    narrow = tuple(limit for limit in limits if not limit.name.startswith(_ARM_LIMITS))
    return narrow or tuple(limits)
