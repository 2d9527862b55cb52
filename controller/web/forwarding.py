"""Passes each request about one fleet on to the daemon that has its lease.

That is every route with ``{fleet}`` in its path. Its handler runs at the holder, and sees the request as the client has sent
it, so the holder checks the token or the user of an action.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING
from urllib.parse import quote

from aiohttp import web

from controller.web.api import json_response
from controller.web.replicas import (
    ANSWERED,
    READ_SECONDS,
    SECRET,
    MissingFleet,
    NoAnswerError,
    Question,
    ask,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from aiohttp.typedefs import Handler, Middleware

    from controller.engine.daemon.state_store import FleetState, StateStore
    from controller.web.identity import Access
    from controller.web.replicas import Replicas
    from providers.leases import Holder

ACTION_SECONDS = 30.0
"""Time for the answer to an action, for which the holder observes the fleet and may change it."""

MAX_BODY_BYTES = 1024 * 1024

_FLEET, _HOST, _CLIENT = "Evenkeel-Fleet", "Evenkeel-Host", "Evenkeel-Client"
_READS = frozenset({"GET", "HEAD"})
_NOT_PASSED = frozenset(
    name.lower()
    for name in (
        *("Connection", "Keep-Alive", "TE", "Trailer", "Transfer-Encoding", "Upgrade", "Expect"),
        *("Host", "Content-Length", "Cookie", "Proxy-Authorization"),
        *(SECRET, ANSWERED, _FLEET, _HOST, _CLIENT),
    )
)
"""Headers of one connection, the credentials of a proxy, and those that only daemons may send."""


@dataclass(frozen=True, slots=True)
class Forwarding:
    """Both ends of a forwarded request. ``error_page`` returns the page that says why there is no answer."""

    replicas: Replicas
    store: StateStore
    error_page: Callable[[web.Request, str], web.Response]
    access: Access | None = None

    def middleware(self) -> Middleware:
        """Return what the server puts in front of all handlers."""

        @web.middleware
        async def forward(request: web.Request, handler: Handler) -> web.StreamResponse:
            if SECRET not in request.headers:
                return await self._from_client(request, handler)
            if not self.replicas.is_from_replica(request):
                raise web.HTTPMisdirectedRequest(text="the request is for another daemon\n")
            try:
                response = await self._from_replica(request, handler)
            except web.HTTPException as error:
                error.headers[ANSWERED] = "true"
                raise
            response.headers[ANSWERED] = "true"
            return response

        return forward

    async def _from_client(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        state = self._fleet(request)
        try:
            if state and (holder := self.replicas.holder(state)):
                return await self._pass_on(request, state, holder)
            return await handler(request)
        except NoAnswerError as error:
            return self._no_answer(request, state.key if state else "", error)

    async def _from_replica(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        if "fleet" not in request.match_info:
            return await handler(request)
        key, state = request.headers.get(_FLEET, ""), self._fleet(request)
        host, client = request.headers.get(_HOST, ""), request.headers.get(_CLIENT, "")
        headers = [*_passed(request.headers), ("Host", host)]
        try:
            self.replicas.check_is_here(state if state and state.key == key else None)
            return await handler(request.clone(headers=headers, host=host, remote=client))
        except NoAnswerError as error:
            return self._no_answer(request, key, error)

    def _fleet(self, request: web.Request) -> FleetState | None:
        name = request.match_info.get("fleet")
        return None if name is None else self.store.view().fleet(name)

    async def _pass_on(
        self, request: web.Request, state: FleetState, holder: Holder
    ) -> web.Response:
        # The holder takes a user from a header only if both daemons trust the client as a proxy.
        is_proxy = self.access is not None and self.access.is_proxy(request.remote)
        client = f"{request.remote}{'' if is_proxy else ' through another daemon'}"
        own = {_FLEET: state.key, _HOST: request.headers.get("Host", ""), _CLIENT: client}
        question = Question(
            request.method,
            _target(request, state),
            await _read_body(request),
            [*_passed(request.headers), *own.items()],
            READ_SECONDS if request.method in _READS else ACTION_SECONDS,
        )
        answer = await ask(holder, question)
        return web.Response(status=answer.status, body=answer.body, headers=_passed(answer.headers))

    def _no_answer(self, request: web.Request, key: str, error: NoAnswerError) -> web.Response:
        label = request.match_info["fleet"]
        words = f"no answer for fleet {label}: {error}"
        if request.method not in _READS:
            in_doubt = "the action may have been carried out: check the fleet before you repeat it"
            words += f"; {in_doubt if error.may_have_arrived else 'nothing was done'}"
        if not request.path.startswith("/api/"):
            return self.error_page(request, words)
        missing = MissingFleet(label, key, str(error))
        return json_response({"error": words, "missing": [missing.document()]}, status=503)


def _passed(headers: Mapping[str, str]) -> list[tuple[str, str]]:
    return [(name, value) for name, value in headers.items() if name.lower() not in _NOT_PASSED]


def _target(request: web.Request, state: FleetState) -> str:
    """Return the path and query of a request with the label of its fleet, since a name can fit several."""
    resource = request.match_info.route.resource
    names = {**request.match_info, "fleet": state.label}
    parts = {name: quote(value, safe="", errors="replace") for name, value in names.items()}
    path = resource.canonical.format(**parts) if resource else request.rel_url.raw_path
    return f"{path}?{request.rel_url.raw_query_string}"


async def _read_body(request: web.Request) -> bytes:
    if "Content-Encoding" in request.headers:
        raise web.HTTPUnsupportedMediaType(text="send the body without compression\n")
    return await request.clone(client_max_size=MAX_BODY_BYTES).read()
