"""Routes of the status page: HTML pages, static files, and an event stream that announces changes.

Each page is rendered and compressed at most once a second for all readers, so that open pages do not slow down the daemon.
"""

from __future__ import annotations

import asyncio
import gzip
from dataclasses import dataclass
from importlib.resources import files
from typing import TYPE_CHECKING

from aiohttp import web

from controller.web.descriptions import find_deletions
from controller.web.encoding import accepts_gzip
from controller.web.fleet_cards import fleet_rows
from controller.web.fleet_pages import select_page
from controller.web.other_replicas import OtherReplicas
from controller.web.pages import NoSuchPageError, Pages
from controller.web.replicas import ALONE
from controller.web.view_cache import SharedView

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from controller.core.model.waves import Policy
    from controller.engine.audit.deletion_lookup import DeletionLookup
    from controller.engine.daemon.state_store import StateSnapshot, StateStore
    from controller.engine.system.clock import Clock, MonotonicClock
    from controller.web.action_offers import Offers
    from controller.web.other_replicas import Elsewhere
    from controller.web.replicas import Replicas

MAX_STREAMS = 64
"""Open event streams. Further pages work, but have to be reloaded by hand."""

KEEPALIVE_SECONDS = 15.0
"""Interval between comments on an idle stream, which keep proxies from closing it."""

POLL_SECONDS = 2.0
"""While other daemons have fleets, pages are loaded again this often: a stream does not know the changes there."""

_TYPES = {".css": "text/css", ".js": "text/javascript", ".svg": "image/svg+xml"}
_MAX_QUERY_LENGTH = 200
_GZIP_LEVEL = 4
"""Compresses a page of 120 kB to a tenth in 2 ms; higher levels take 10 ms and gain little."""


@dataclass(frozen=True, slots=True)
class _CachedPage:
    """A rendered page, with the version of the state store and the second that it is valid for."""

    version: int
    second: int
    html: bytes
    gzipped: bytes


class StatusPages:
    """The routes of the status page.

    ``clock`` is the time of the fleets, which differs from real time in a simulated region; ``monotonic_clock`` measures
    real time. ``pace`` is the number of seconds that pass on ``clock`` in one second of real time.
    """

    def __init__(  # noqa: PLR0913 -- all but three are optional
        self,
        store: StateStore,
        clock: Clock,
        monotonic_clock: MonotonicClock,
        pace: float = 1.0,
        deletions: DeletionLookup | None = None,
        offers: Offers | None = None,
        *,
        replicas: Replicas = ALONE,
        waves: Policy | None = None,
    ) -> None:
        self._deletions = deletions
        self._shared = SharedView(store, monotonic_clock)
        self._monotonic_clock = monotonic_clock
        self._clock = clock
        self._pages = Pages(pace, offers, waves)
        self._replicas = replicas
        self._others = OtherReplicas(
            replicas, store, monotonic_clock, lambda state: self._pages.card(state, clock.now)
        )
        self._static = {
            file.name: file.read_bytes()
            for file in files("controller.web").joinpath("static").iterdir()
        }
        self._cache: dict[tuple[str, ...], _CachedPage] = {}
        self._streams = 0
        self._is_compiled = False
        self._compiling = asyncio.Lock()

    def routes(self) -> Sequence[web.RouteDef]:
        """Return all routes."""
        return (
            web.get("/", self._index),
            web.get("/rollouts", self._rollouts),
            web.get("/fleets/{fleet}", self._fleet),
            web.get("/fleets/{fleet}/{instance}", self._instance),
            web.get("/static/{name}", self._file),
            web.get("/events", self._stream),
            *self._others.routes(),
        )

    def render(self, template: str, /, **values: object) -> str:
        """Return a page of an action. It is for one person, and is not kept."""
        return self._pages.action(template, self._shared.view, self._clock.now, **values)

    def no_answer(self, request: web.Request, why: str) -> web.Response:
        """Return the page which says that no daemon answers for a fleet."""
        return self._error(request, 503, "No answer", why)

    async def prepare(self) -> None:
        """Compile the templates of the start page, unless that was done. Other tasks run meanwhile."""
        async with self._compiling:
            if not self._is_compiled:
                await asyncio.to_thread(self._pages.compile_templates)
                self._is_compiled = True

    async def _index(self, request: web.Request) -> web.Response:
        await self.prepare()
        query, status, page = _query(request), _query(request, "status"), _page_number(request)
        view = self._shared.view

        def shown(elsewhere: Elsewhere) -> list[str]:
            rows = select_page(fleet_rows(view, elsewhere), query, status, page).rows
            return [row.state.key for row in rows]

        others = await self._others.read(shown)
        response = self._page(
            request,
            ("/", query, status, str(page)),
            lambda _: self._pages.index(
                view, self._clock.now, query, status, page, elsewhere=others
            ),
        )
        if self._shared.view.is_blank:
            # Monitoring must not take a page without fleets for one without problems.
            response.set_status(503)
        return response

    async def _rollouts(self, request: web.Request) -> web.Response:
        others = await self._others.read()
        return self._page(
            request,
            ("/rollouts",),
            lambda view: self._pages.rollouts(view, self._clock.now, others),
        )

    async def _fleet(self, request: web.Request) -> web.Response:
        name, query = request.match_info["fleet"], _query(request)
        return self._page(
            request,
            ("/fleets", name, query),
            lambda view: self._pages.fleet(view, self._clock.now, name, query),
        )

    async def _instance(self, request: web.Request) -> web.Response:
        name, instance = request.match_info["fleet"], request.match_info["instance"]
        found = await find_deletions(self._deletions, self._shared.view, name, instance)
        return self._page(
            request,
            ("/instances", name, instance),
            lambda view: self._pages.instance(view, self._clock.now, name, instance, found),
        )

    async def _file(self, request: web.Request) -> web.Response:
        name = request.match_info["name"]
        content = self._static.get(name)
        if content is None:
            return self._not_found(request, "file not found")
        kind = _TYPES.get(name[name.rfind(".") :], "application/octet-stream")
        response = web.Response(body=content, content_type=kind, charset="utf-8")
        response.enable_compression()
        return response

    async def _stream(self, request: web.Request) -> web.StreamResponse:
        if self._streams >= MAX_STREAMS:
            raise web.HTTPServiceUnavailable(text="too many open pages; reload manually\n")
        stream = web.StreamResponse(headers={"Content-Type": "text/event-stream; charset=utf-8"})
        self._streams += 1
        try:
            await stream.prepare(request)
            await self._announce_changes(stream)
        except ConnectionError:
            pass  # The page was closed.
        finally:
            self._streams -= 1
        return stream

    async def _announce_changes(self, stream: web.StreamResponse) -> None:
        """Send the version of the view, and each new one, until the daemon shuts down or the client disconnects."""
        # The page may be older than its stream, so the current version is sent first.
        version = self._shared.view.version
        await stream.write(f"event: changed\ndata: {version}\n\n".encode())
        while not self._shared.stopping:
            seconds, when_idle = (
                (POLL_SECONDS, b"event: changed\ndata: elsewhere\n\n")
                if self._replicas.keys_elsewhere(self._shared.view.fleets)
                else (KEEPALIVE_SECONDS, b": keepalive\n\n")
            )
            try:
                view = await asyncio.wait_for(self._shared.changed(version), seconds)
            except TimeoutError:
                await stream.write(when_idle)
                continue
            version = view.version
            await stream.write(f"event: changed\ndata: {version}\n\n".encode())

    def _page(
        self, request: web.Request, key: tuple[str, ...], render: Callable[[StateSnapshot], str]
    ) -> web.Response:
        view, second = self._shared.view, int(self._monotonic_clock.elapsed)
        cached = self._cache.get(key)
        if cached is None or (cached.version, cached.second) != (view.version, second):
            try:
                html = render(view).encode()
            except NoSuchPageError as error:
                return self._not_found(request, str(error))
            gzipped = gzip.compress(html, _GZIP_LEVEL, mtime=0)
            cached = _CachedPage(view.version, second, html, gzipped)
            # Pages of earlier seconds are out of date.
            self._cache = {k: v for k, v in self._cache.items() if v.second == second}
            self._cache[key] = cached
        if not accepts_gzip(request):
            return _html_response(cached.html)
        response = _html_response(cached.gzipped)
        response.headers.update({"Content-Encoding": "gzip", "Vary": "Accept-Encoding"})
        return response

    def _not_found(self, request: web.Request, why: str) -> web.Response:
        return self._error(request, 404, "Not found", why)

    def _error(self, request: web.Request, status: int, title: str, why: str) -> web.Response:
        # A slash that is part of a name is encoded in the raw path.
        depth = request.rel_url.raw_path.count("/") - 1
        text = self._pages.missing(self._shared.view, self._clock.now, why, depth, title)
        return _html_response(text.encode(), status)


def _html_response(body: bytes, status: int = 200) -> web.Response:
    return web.Response(body=body, status=status, content_type="text/html", charset="utf-8")


def _query(request: web.Request, name: str = "q") -> str:
    return request.query.get(name, "")[:_MAX_QUERY_LENGTH]


def _page_number(request: web.Request) -> int:
    given = _query(request, "page")
    return int(given) if given.isascii() and given.isdecimal() else 1
