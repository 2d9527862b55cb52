"""The daemon's HTTP server. It only answers read requests, unless the actions of the status page are on."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, cast

from aiohttp import web

from controller.web.allowed_hosts import AllowedHosts, refusal
from controller.web.encoding import compress

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable

    from aiohttp.typedefs import Middleware

    type _Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]

SECURITY_HEADERS = {
    "Cache-Control": "no-store",
    # Allows only this server's style and script, and forbids framing.
    "Content-Security-Policy": "default-src 'none'; style-src 'self'; script-src 'self'; "
    "connect-src 'self'; img-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'",
    "Cross-Origin-Opener-Policy": "same-origin",
    "Referrer-Policy": "no-referrer",
    "X-Content-Type-Options": "nosniff",
    "X-Frame-Options": "DENY",
}
"""Headers of every response."""

MAX_CONNECTIONS = 128
"""Twice the event streams that can be open. For a further connection, the oldest idle one is closed."""

IDLE_SECONDS = 75.0
"""A connection without a complete request for this long is closed."""

_BACKLOG = 16
"""Connections that the system accepts ahead of the server. They may exceed the maximum for a moment."""

_SHUTDOWN_SECONDS = 1.0
_COMPRESSED_TYPES = frozenset({"application/json", "text/plain"})


@dataclass(frozen=True, slots=True)
class ServerSettings:
    """Whom the server answers, how many connections it keeps open, and what requests pass before their handler."""

    hosts: AllowedHosts = field(default_factory=AllowedHosts)
    max_connections: int = MAX_CONNECTIONS
    idle_seconds: float = IDLE_SECONDS
    middlewares: tuple[Middleware, ...] = ()


class StatusServer:
    """An HTTP server on one address."""

    def __init__(
        self, runner: web.AppRunner, listener: asyncio.Server, host: str, port: int
    ) -> None:
        self._runner = runner
        self._listener = listener
        self.host = host
        self.port = port

    @classmethod
    async def start(
        cls,
        host: str,
        port: int,
        routes: Iterable[web.RouteDef],
        settings: ServerSettings | None = None,
    ) -> StatusServer:
        """Start listening; port 0 selects a free port. Raises ``OSError`` if the address cannot be used."""
        settings = settings or ServerSettings()
        connections = _Connections(settings.max_connections)
        runner = web.AppRunner(
            application(routes, settings.hosts, connections.track, settings.middlewares),
            access_log=None,
            handle_signals=False,
            shutdown_timeout=_SHUTDOWN_SECONDS,
            keepalive_timeout=settings.idle_seconds,
        )
        await runner.setup()
        accept = partial(connections.accept, cast("web.Server", runner.server))
        try:
            listener = await asyncio.get_running_loop().create_server(
                accept, host, port, backlog=_BACKLOG
            )
        except OSError:
            await runner.cleanup()
            raise
        return cls(runner, listener, host, int(listener.sockets[0].getsockname()[1]))

    @property
    def url(self) -> str:
        """The server's URL."""
        host = f"[{self.host}]" if ":" in self.host else self.host
        return f"http://{host}:{self.port}"

    async def stop(self) -> None:
        """Stop listening and close open connections."""
        self._listener.close()
        await self._runner.cleanup()


class _Connections:
    """The open connections. Idle ones are closed if there are too many, so that the daemon keeps its file descriptors."""

    def __init__(self, limit: int) -> None:
        self._limit = limit
        self._busy: set[web.RequestHandler] = set()

    def accept(self, server: web.Server) -> web.RequestHandler:
        """Return the protocol of a new connection."""
        connected = [one for one in server.connections if one.transport is not None]
        excess = len(connected) + 1 - self._limit
        if excess > 0:
            # The list starts with the oldest. Without idle ones, the oldest with a request is closed.
            for one in sorted(connected, key=self._busy.__contains__)[:excess]:
                one.force_close()
        return server()

    def track(self, handler: _Handler) -> _Handler:
        """Return a handler that marks its connection as busy."""

        async def tracked(request: web.Request) -> web.StreamResponse:
            self._busy.add(request.protocol)
            try:
                return await handler(request)
            finally:
                self._busy.discard(request.protocol)

        return tracked


def _untracked(handler: _Handler) -> _Handler:
    return handler


def application(
    routes: Iterable[web.RouteDef],
    hosts: AllowedHosts | None = None,
    track: Callable[[_Handler], _Handler] = _untracked,
    middlewares: Iterable[Middleware] = (),
) -> web.Application:
    """Return an aiohttp application with these routes. ``track`` wraps the handler of each request."""
    allowed = hosts or AllowedHosts()

    @web.middleware
    async def answer(request: web.Request, handler: _Handler) -> web.StreamResponse:
        host = request.headers.get("Host", "")
        if not allowed.accept(host):
            raise web.HTTPMisdirectedRequest(text=f"{refusal(host)}\n")
        return await track(handler)(request)

    app = web.Application(client_max_size=0, middlewares=[_with_headers, answer, *middlewares])
    app.add_routes(routes)
    return app


@web.middleware
async def _with_headers(request: web.Request, handler: _Handler) -> web.StreamResponse:
    try:
        response = await handler(request)
    except web.HTTPException as error:
        error.headers.update(SECURITY_HEADERS)
        raise
    if not response.prepared:
        response.headers.update(SECURITY_HEADERS)
    # Not the pages of actions: the length of a compressed page can betray the token in its form.
    if isinstance(response, web.Response) and response.content_type in _COMPRESSED_TYPES:
        compress(request, response)
    return response
