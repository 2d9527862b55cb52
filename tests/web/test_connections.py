"""Connections to the HTTP server: silent clients cannot use up the file descriptors of the daemon."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import TYPE_CHECKING

import pytest
from aiohttp import web

from controller.web.server import ServerSettings, StatusServer

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    type Connect = Callable[[bytes], Awaitable[asyncio.StreamReader]]

_OK = b"HTTP/1.1 200 OK\r\n"


def request(path: str) -> bytes:
    """Return a request without a body."""
    return f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode()


def with_server(settings: ServerSettings, script: Callable[[Connect], Awaitable[None]]) -> None:
    """Run a server whose requests to ``/wait`` never end. The script connects, sends and gets the stream of answers."""

    async def live(_request: web.Request) -> web.Response:
        return web.Response(text="ok")

    async def wait(_request: web.Request) -> web.Response:
        await asyncio.Event().wait()
        raise AssertionError

    async def story() -> None:
        routes = (web.get("/livez", live), web.get("/wait", wait))
        server = await StatusServer.start("127.0.0.1", 0, routes, settings)
        writers: list[asyncio.StreamWriter] = []

        async def connect(content: bytes) -> asyncio.StreamReader:
            reader, writer = await asyncio.open_connection("127.0.0.1", server.port)
            writers.append(writer)
            writer.write(content)
            return reader

        try:
            async with asyncio.timeout(30):
                await script(connect)
        finally:
            for writer in writers:
                writer.close()
                with suppress(ConnectionError):
                    await writer.wait_closed()
            await server.stop()

    asyncio.run(story())


def test_silent_clients_are_replaced() -> None:
    """Many silent connections do not keep the server from answering: the oldest are closed."""

    async def script(connect: Connect) -> None:
        silent = [await connect(b"") for _ in range(50)]
        assert await (await connect(request("/livez"))).readline() == _OK
        for closed in silent[:40]:
            assert await closed.read() == b""

    with_server(ServerSettings(max_connections=8), script)


@pytest.mark.slow
def test_busy_connections_outlive_idle_ones() -> None:
    """When there are too many connections, those without a request are closed first."""

    async def script(connect: Connect) -> None:
        busy = asyncio.create_task((await connect(request("/wait"))).read())
        for _ in range(10):
            assert await (await connect(request("/livez"))).readline() == _OK
        assert not busy.done()
        busy.cancel()

    with_server(ServerSettings(max_connections=3), script)


def test_idle_connections_are_closed() -> None:
    """A connection is closed if no complete request arrives in time."""

    async def script(connect: Connect) -> None:
        for start in (b"", request("/livez")[:20]):
            assert await (await connect(start)).read() == b""

    with_server(ServerSettings(idle_seconds=0.05), script)
