"""Passes each request about one fleet on to the daemon that has its lease.

That is every route with ``{fleet}`` in its path. Its handler runs at the holder, and sees the request as the client has sent
it, so the holder checks the token or the user of an action. It takes the client of an action for a proxy only with a voucher.
"""

from __future__ import annotations

from contextlib import nullcontext
from dataclasses import dataclass
from typing import TYPE_CHECKING
from urllib.parse import quote

from aiohttp import web

from controller.formats.redact import redact_text
from controller.formats.views.missing_fleets import WARNING, outdated_sentences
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
    from contextlib import AbstractAsyncContextManager

    from aiohttp.typedefs import Handler, Middleware

    from controller.engine.daemon.state_store import FleetState, StateStore
    from controller.web.identity import Access
    from controller.web.replicas import Replicas
    from controller.web.vouchers import Vouchers
    from providers.leases import Holder

ACTION_SECONDS = 30.0
"""Time for the answer to an action, for which the holder observes the fleet and may change it."""

MAX_BODY_BYTES = 1024 * 1024

_FLEET, _HOST, _CLIENT = "Evenkeel-Fleet", "Evenkeel-Host", "Evenkeel-Client"
_VOUCHER = "Evenkeel-Voucher"
_NO_PROXY = " through another daemon"
"""Added to the address of a client, so that it is not that of a trusted proxy."""
_READS = frozenset({"GET", "HEAD"})
_NOT_PASSED = frozenset(
    name.lower()
    for name in (
        *("Connection", "Keep-Alive", "TE", "Trailer", "Transfer-Encoding", "Upgrade", "Expect"),
        *("Host", "Content-Length", "Cookie", "Proxy-Authorization"),
        *(SECRET, ANSWERED, _FLEET, _HOST, _CLIENT, _VOUCHER),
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
    vouchers: Vouchers | None = None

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
            return await self._answer(request, state, handler)
        except NoAnswerError as error:
            return self._no_answer(request, state.key if state else "", error)

    async def _from_replica(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        if "fleet" not in request.match_info:
            return await handler(request)
        key, state = request.headers.get(_FLEET, ""), self._fleet(request)
        host = request.headers.get(_HOST, "")
        headers = [*_passed(request.headers), ("Host", host)]
        try:
            self.replicas.check_is_here(state if state and state.key == key else None)
            as_sent = request.clone(headers=headers, host=host, remote=await self._client(request))
            return await self._answer(as_sent, state, handler)
        except NoAnswerError as error:
            return self._no_answer(request, key, error)

    async def _client(self, request: web.Request) -> str:
        """Return the address of the client for which another daemon asks."""
        client, voucher = request.headers.get(_CLIENT, ""), request.headers.get(_VOUCHER, "")
        if not self._needs_voucher(request, client):
            return client
        is_proven = self.vouchers is not None and await self.vouchers.is_valid(voucher)
        return client if is_proven else client + _NO_PROXY

    def _needs_voucher(self, request: web.Request, client: str) -> bool:
        """Whether a request is an action for a user whom a trusted proxy names."""
        access = self.access
        if access is None or request.method in _READS:
            return False
        return access.header in request.headers and access.is_proxy(client)

    def _voucher(self, request: web.Request, client: str) -> AbstractAsyncContextManager[str]:
        if self.vouchers is not None and self._needs_voucher(request, client):
            return self.vouchers.issued()
        return nullcontext("")

    async def _answer(
        self, request: web.Request, state: FleetState | None, handler: Handler
    ) -> web.StreamResponse:
        """Answer here, with a warning if this process does not observe the fleet now."""
        why = self.replicas.why_outdated(state) if state else ""
        response = await handler(request)
        if state and why:
            [sentence] = outdated_sentences([(state.label, why)])
            response.headers[WARNING] = quote(redact_text(sentence), safe=" :/", errors="replace")
        return response

    def _fleet(self, request: web.Request) -> FleetState | None:
        name, view = request.match_info.get("fleet"), self.store.view()
        if name is None:
            return None
        return view.only_fleet(name) if "action" in request.match_info else view.fleet(name)

    async def _pass_on(
        self, request: web.Request, state: FleetState, holder: Holder
    ) -> web.Response:
        # The holder takes a user from a header only if both daemons trust the client as a proxy.
        is_proxy = self.access is not None and self.access.is_proxy(request.remote)
        client = f"{request.remote}{'' if is_proxy else _NO_PROXY}"
        own = {_FLEET: state.key, _HOST: request.headers.get("Host", ""), _CLIENT: client}
        body = await _read_body(request)
        async with self._voucher(request, client) as voucher:
            question = Question(
                request.method,
                _target(request, state),
                body,
                [*_passed(request.headers), *own.items(), (_VOUCHER, voucher)],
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
