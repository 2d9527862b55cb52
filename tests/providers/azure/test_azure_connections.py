"""The Azure provider with real sockets: the SDK's transport, timeouts and broken connections."""

from __future__ import annotations

import asyncio
import gzip
import json
import socket
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from dataclasses import replace

import pytest

from providers.azure.http.pipeline import ConnectionOptions, Endpoint
from providers.azure.http.rate_limits import Rates
from providers.azure.provider import AzureProvider
from providers.base import SingleDelete
from providers.errors import OutcomeUnknown, ProviderError, Transient
from tests.harness.fakes.fake_arm import FakeClock
from tests.providers.azure.arm_documents import a_scale_set
from tests.providers.region_setup import REF, ZONAL, a_request, run

Handler = Callable[[asyncio.StreamReader, asyncio.StreamWriter], Awaitable[None]]

ACCEPTED = b"HTTP/1.1 202 Accepted\r\nContent-Length: 0\r\n\r\n"
CUT_LIST = b'HTTP/1.1 200 OK\r\nContent-Length: 400\r\n\r\n{"value": [{"name": "web'
CUT_REFUSAL = b'HTTP/1.1 409 Conflict\r\nContent-Length: 400\r\n\r\n{"error": {"code": "Co'
NO_HTTP = b"SSH-2.0-OpenSSH_9.2\r\n"


class RawServer:
    """A server that reads one request, writes these bytes and closes the connection."""

    def __init__(self, reply: bytes) -> None:
        self.reply = reply
        self.requests: list[str] = []

    async def __call__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        head = await reader.readuntil(b"\r\n\r\n")
        self.requests.append(head.split(b"\r\n")[0].decode())
        length = [
            line for line in head.lower().split(b"\r\n") if line.startswith(b"content-length")
        ]
        if length:
            await reader.readexactly(int(length[0].split(b":")[1]))
        writer.write(self.reply)
        await writer.drain()
        writer.close()


@asynccontextmanager
async def connected_provider(handler: Handler) -> AsyncIterator[AzureProvider]:
    """Connect the provider to a server on a free port."""
    server = await asyncio.start_server(handler, "127.0.0.1", 0)
    port = server.sockets[0].getsockname()[1]
    clock = FakeClock()
    options = ConnectionOptions(Rates(clock, published_limits=False), clock)
    provider = AzureProvider(Endpoint(f"http://127.0.0.1:{port}"), options)
    try:
        yield provider
    finally:
        await provider.close()
        server.close()
        await server.wait_closed()


def call_provider[T](server: Handler, call: Callable[[AzureProvider], Awaitable[T]]) -> T:
    """Make one call of a provider that is connected to this server."""

    async def connect() -> T:
        async with connected_provider(server) as provider:
            return await call(provider)

    return run(connect())


def test_deletion_is_one_request() -> None:
    """A deletion is one request; the call returns when it is accepted."""
    server = RawServer(ACCEPTED)
    call_provider(server, lambda provider: provider.delete(REF, ["web-000001", "web-000002"]))
    (line,) = server.requests
    assert line.startswith(f"POST {REF.id}/delete?")
    assert "forceDeletion=false" in line


@pytest.mark.parametrize(
    ("reply", "read", "mutation"),
    [
        pytest.param(b"", Transient, OutcomeUnknown, id="closed"),
        pytest.param(CUT_LIST, Transient, None, id="cut in a 200"),
        pytest.param(CUT_REFUSAL, Transient, OutcomeUnknown, id="cut in a refusal"),
        pytest.param(NO_HTTP, Transient, OutcomeUnknown, id="not HTTP"),
    ],
)
def test_broken_connections_raise_errors(
    reply: bytes, read: type[ProviderError], mutation: type[ProviderError] | None
) -> None:
    """After a broken connection a read has failed, and the outcome of a change is unknown."""
    with pytest.raises(read):
        call_provider(RawServer(reply), lambda provider: provider.observe(REF))
    server = RawServer(reply)
    if mutation is None:
        call_provider(server, lambda provider: provider.delete(REF, ["web-000001"]))
    else:
        with pytest.raises(mutation):
            call_provider(server, lambda provider: provider.delete(REF, ["web-000001"]))
    assert len(server.requests) == 1


def test_retry_after_may_be_a_date() -> None:
    """The body of an accepted change is read even if its Retry-After is a date, so no second request is needed."""
    body = json.dumps(a_scale_set()).encode()
    head = b"HTTP/1.1 201 Created\r\nRetry-After: Sat, 21 Nov 2026 12:00:10 GMT\r\n"
    server = RawServer(head + b"Content-Length: %d\r\n\r\n" % len(body) + body)
    call_provider(server, lambda provider: provider.put_group(REF, ZONAL, etag=None))
    assert len(server.requests) == 1


def test_changes_are_not_repeated() -> None:
    """If a connection breaks that was used before, a change is not sent again on another one."""
    requests: list[str] = []

    async def answer_once(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Answer the first request, and close the connection after reading the second."""
        for reply in (ACCEPTED, b""):
            head = await reader.readuntil(b"\r\n\r\n")
            requests.append(head.split(b" ")[0].decode())
            writer.write(reply)
        writer.close()

    async def delete_two(provider: AzureProvider) -> None:
        await provider.operate(REF, "web-000001", SingleDelete())
        await provider.operate(REF, "web-000002", SingleDelete())

    with pytest.raises(OutcomeUnknown):
        call_provider(answer_once, delete_two)
    assert requests == ["DELETE", "DELETE"]


@pytest.mark.slow
def test_endless_answers_are_cut() -> None:
    """An answer that is longer than any of Azure's is an error, and does not fill the memory."""

    async def write_on(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b"HTTP/1.1 200 OK\r\n\r\n")
        with suppress(ConnectionError):
            while True:
                writer.write(b" " * 2**20)
                await writer.drain()

    with pytest.raises(Transient, match="more than 67,108,864 bytes"):
        call_provider(write_on, lambda provider: provider.protected_instances(REF, ["web-000001"]))


def test_compressed_responses_are_decoded() -> None:
    """A response with gzip encoding is decoded."""
    body = gzip.compress(json.dumps({"value": [], "properties": {}}).encode())
    head = f"HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\nContent-Length: {len(body)}\r\n\r\n"
    snapshot = call_provider(
        RawServer(head.encode() + body), lambda provider: provider.observe(REF)
    )
    assert snapshot.instances == ()


def test_refused_connection_sent_nothing() -> None:
    """If no connection is possible, a change is Transient, because nothing was sent."""
    clock = FakeClock()
    options = ConnectionOptions(Rates(clock), clock)

    async def create(port: int) -> None:
        provider = AzureProvider(Endpoint(f"http://127.0.0.1:{port}"), options)
        try:
            await provider.create(REF, a_request())
        finally:
            await provider.close()

    with socket.socket() as not_listening:
        not_listening.bind(("127.0.0.1", 0))
        with pytest.raises(Transient, match="no connection to Azure"):
            run(create(not_listening.getsockname()[1]))


def test_closed_provider_can_be_reopened() -> None:
    """A closed provider can be used again in another event loop."""
    handler = RawServer(ACCEPTED)
    clock = FakeClock()
    options = ConnectionOptions(Rates(clock, published_limits=False), clock)
    provider = AzureProvider(Endpoint("http://127.0.0.1:8"), options)

    async def delete() -> None:
        server = await asyncio.start_server(handler, "127.0.0.1", 0)
        port = server.sockets[0].getsockname()[1]
        provider._endpoint = Endpoint(f"http://127.0.0.1:{port}")
        try:
            await provider.delete(REF, ["web-000001"])
        finally:
            await provider.close()
            server.close()
            await server.wait_closed()

    run(delete())
    run(delete())
    assert len(handler.requests) == 2


def compressed(status: str, body: bytes) -> RawServer:
    """A server that says that this body is compressed."""
    head = f"HTTP/1.1 {status}\r\nContent-Encoding: gzip\r\nContent-Length: {len(body)}\r\n\r\n"
    return RawServer(head.encode() + body)


@pytest.mark.slow
def test_compressed_answers_have_the_same_limit() -> None:
    """A small answer that is longer than the limit when it is decompressed is an error."""
    server = compressed("200 OK", gzip.compress(b"{}" + b" " * 2**26, compresslevel=1))
    with pytest.raises(Transient, match="more than 67,108,864 bytes"):
        call_provider(server, lambda provider: provider.protected_instances(REF, ["web-000001"]))


def test_damaged_compression_is_a_lost_body() -> None:
    """If a body cannot be decompressed, a read has failed, and a change with the status 202 is accepted."""
    with pytest.raises(Transient):
        call_provider(compressed("200 OK", b"{}{}"), lambda provider: provider.observe(REF))
    server = compressed("202 Accepted", b"{}{}")
    call_provider(server, lambda provider: provider.delete(REF, ["web-000001"]))


def test_silent_requests_leave_connections_to_others() -> None:
    """While a hundred requests wait for their answers, one for another scale set is sent and answered."""
    silent: list[asyncio.StreamWriter] = []
    all_wait = asyncio.Event()

    async def answer_deletions(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if (await reader.readuntil(b"\r\n\r\n")).startswith(b"DELETE"):
            writer.write(ACCEPTED)
            writer.close()
            return
        silent.append(writer)
        if len(silent) == 100:
            all_wait.set()

    async def delete_meanwhile(provider: AzureProvider) -> None:
        far = replace(REF, name="far", location="northeurope")
        reads = (provider.protected_instances(far, ["far-000001"]) for _ in range(100))
        waiting = asyncio.gather(*reads)
        try:
            await all_wait.wait()
            async with asyncio.timeout(20):
                await provider.operate(REF, "web-000001", SingleDelete())
        finally:
            waiting.cancel()
            await asyncio.gather(waiting, return_exceptions=True)
            for writer in silent:
                writer.close()

    call_provider(answer_deletions, delete_meanwhile)
