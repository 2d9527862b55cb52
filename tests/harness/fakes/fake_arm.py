"""A fake ARM behind the transport interface of azure-core: a function from request to response."""

from __future__ import annotations

import json
from collections.abc import AsyncIterator, Callable, Mapping, MutableMapping
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Any
from urllib.parse import parse_qsl, urlsplit

from azure.core.exceptions import HttpResponseError, IncompleteReadError
from azure.core.pipeline.transport import AsyncHttpTransport
from azure.core.rest import AsyncHttpResponse, HttpRequest
from azure.core.utils import case_insensitive_dict

from providers.azure.http.pipeline import ConnectionOptions, Endpoint
from providers.azure.http.rate_limits import Rates
from providers.azure.provider import AzureProvider

ARM = "https://management.azure.com"
NOW = datetime(2026, 11, 21, 12, 0, tzinfo=UTC)


@dataclass(frozen=True)
class SentRequest:
    """One request as the transport received it."""

    method: str
    path: str
    query: Mapping[str, str]
    headers: Mapping[str, str]
    content: bytes = b""

    @property
    def body(self) -> Any:
        """The body as JSON, or None if there is none."""
        return json.loads(self.content) if self.content else None

    @property
    def request_line(self) -> str:
        """Method and path below the resource provider, such as ``PUT virtualMachines/web-000001``."""
        return f"{self.method} {self.path.rpartition('/providers/Microsoft.Compute/')[2]}"


@dataclass(frozen=True)
class Reply:
    """A response of the fake. ``torn``: the connection ends in the middle of the body."""

    status: int = 200
    body: Any = None
    headers: Mapping[str, str] = field(default_factory=dict)
    cut_off: bool = False

    @property
    def content(self) -> bytes:
        """The body as bytes."""
        if isinstance(self.body, bytes):
            return self.body
        return b"" if self.body is None else json.dumps(self.body).encode()


Responder = Callable[[SentRequest], Reply | Exception]


class FakeClock:
    """A clock that advances only in ``sleep``."""

    def __init__(self, now: datetime = NOW) -> None:
        self.now = now
        self.slept: list[float] = []

    @property
    def elapsed(self) -> float:
        return (self.now - NOW).total_seconds()

    async def sleep(self, seconds: float) -> None:
        self.slept.append(seconds)
        self.now += timedelta(seconds=seconds)


class FakeTransport(AsyncHttpTransport[HttpRequest, AsyncHttpResponse]):
    """Passes each request to a function and returns its response."""

    def __init__(self, answer: Responder) -> None:
        self.answer = answer
        self.sent: list[SentRequest] = []
        self.closed = 0

    async def open(self) -> None:
        """Do nothing."""

    async def close(self) -> None:
        self.closed += 1

    async def __aexit__(self, *_reason: object) -> None:
        await self.close()

    async def send(self, request: HttpRequest, **_options: Any) -> AsyncHttpResponse:
        parts = urlsplit(request.url)
        content = request.content
        sent = SentRequest(
            request.method,
            parts.path,
            dict(parse_qsl(parts.query)),
            dict(request.headers),
            content.encode() if isinstance(content, str) else bytes(content or b""),
        )
        self.sent.append(sent)
        reply = self.answer(sent)
        if isinstance(reply, Exception):
            raise reply
        return FakeResponse(request, reply)


class FakeResponse(AsyncHttpResponse):
    """A response with the interface that the SDK reads."""

    def __init__(self, request: HttpRequest, reply: Reply) -> None:
        self._request = request
        self._reply = reply

    @property
    def request(self) -> HttpRequest:
        return self._request

    @property
    def status_code(self) -> int:
        return self._reply.status

    @property
    def headers(self) -> MutableMapping[str, str]:
        return case_insensitive_dict(self._reply.headers)

    @property
    def reason(self) -> str:
        return "fake reason"

    @property
    def content_type(self) -> str | None:
        return "application/json"

    @property
    def is_closed(self) -> bool:
        return True

    @property
    def is_stream_consumed(self) -> bool:
        return True

    @property
    def encoding(self) -> str | None:
        return "utf-8"

    @encoding.setter
    def encoding(self, value: str | None) -> None:
        raise NotImplementedError

    @property
    def url(self) -> str:
        return self._request.url

    @property
    def content(self) -> bytes:
        if self._reply.cut_off:
            raise HttpResponseError("the body was not read")
        return self._reply.content

    def text(self, encoding: str | None = None) -> str:
        return self.content.decode(encoding or "utf-8")

    def json(self) -> Any:
        return json.loads(self.content)

    def raise_for_status(self) -> None:
        raise NotImplementedError

    async def read(self) -> bytes:
        if self._reply.cut_off:
            raise IncompleteReadError("the body ended early", response=self)
        return self.content

    async def iter_raw(self, **_options: Any) -> AsyncIterator[bytes]:
        yield await self.read()

    async def iter_bytes(self, **_options: Any) -> AsyncIterator[bytes]:
        yield await self.read()

    async def close(self) -> None:
        """Do nothing."""

    async def __aexit__(self, *_reason: object) -> None:
        """Do nothing."""


@dataclass
class AzureSetup:
    """The Azure provider connected to a fake ARM."""

    provider: AzureProvider
    transport: FakeTransport
    clock: FakeClock

    @property
    def request_lines(self) -> list[str]:
        """Method and path of each request, in order."""
        return [sent.request_line for sent in self.transport.sent]


def azure_setup(
    answer: Responder,
    *,
    read_only: bool = False,
    published_limits: bool = False,
    is_single_pass: bool = False,
) -> AzureSetup:
    """Connect the Azure provider to a fake ARM that accepts any token."""
    transport, clock = FakeTransport(answer), FakeClock()
    options = ConnectionOptions(
        Rates(clock, published_limits=published_limits),
        clock,
        read_only=read_only,
        correlation="c-1",
        is_single_pass=is_single_pass,
    )
    provider = AzureProvider(Endpoint(ARM), options, transports=lambda _endpoint: transport)
    return AzureSetup(provider, transport, clock)


def an_error(status: int, code: str, message: str = "", **headers: str) -> Reply:
    """An error response in Azure's format. Underscores in header names become hyphens."""
    converted = {name.replace("_", "-"): value for name, value in headers.items()}
    return Reply(status, {"error": {"code": code, "message": message}}, converted)
