"""Plain-text descriptions of fleets, for ``evenkeel describe --server`` and ``explain --server``.

The command line supplies the texts, so the daemon prints the same as a local command.
"""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Protocol

from aiohttp import web

from controller.engine.audit.deletion_lookup import HistoryUnknownError
from controller.formats.documents.rollout_history import history_document
from controller.formats.redact import redact_text
from controller.formats.views.deletion_facts import deletions_document, deletions_entry
from controller.web.api import fleet_not_found, fleet_view_of, json_response
from controller.web.replicas import NoAnswerError

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from datetime import datetime

    from controller.core.audit.deletions import Deletion
    from controller.engine.audit.deletion_lookup import DeletionLookup
    from controller.engine.daemon.state_store import FleetState, StateSnapshot, StateStore
    from controller.engine.system.clock import Clock
    from providers.base import Json

MIN_WIDTH, DEFAULT_WIDTH, MAX_WIDTH = 60, 80, 200
"""Width of the client's terminal in columns."""


class DescriptionSource(Protocol):
    """Texts about a fleet in the state store. ``width`` is that of the client's terminal, in columns."""

    def describe(
        self, state: FleetState, view: StateSnapshot, now: datetime, width: int, address: str
    ) -> str:
        """Return the text of ``evenkeel describe FLEET``. Its commands query the daemon at ``address``."""
        ...

    def explain(self, state: FleetState, instance: str, now: datetime, width: int) -> str:
        """Return the text of ``evenkeel explain`` for a fleet, or for one VM unless ``instance`` is empty.

        Raises LookupError for an unknown VM.
        """
        ...

    def deletions(self, found: Sequence[Deletion], width: int) -> str:
        """Return the text of ``evenkeel explain`` about the deletion of a VM."""
        ...

    def rollout(self, state: FleetState, width: int) -> tuple[str, Mapping[str, Json]]:
        """Return the text and the document of ``evenkeel rollout status``. Raises LookupError if there is no plan."""
        ...

    def explanation(self, state: FleetState, instance: str) -> Mapping[str, Json]:
        """Return the JSON document of ``evenkeel explain``. Raises LookupError for an unknown VM."""
        ...


def description_routes(
    store: StateStore,
    clock: Clock,
    descriptions: DescriptionSource,
    lookup: DeletionLookup | None = None,
) -> tuple[web.RouteDef, ...]:
    """Return the routes of ``describe`` and ``explain``."""

    async def describe(request: web.Request) -> web.Response:
        view, name = store.view(), request.match_info["fleet"]
        state = view.fleet(name)
        if state is None:
            return fleet_not_found(view, name)
        # The client may use a proxy, so only it knows its URL for this daemon.
        address = request.query.get("server", "") or str(request.url.origin())
        return _text_response(
            descriptions.describe(state, view, clock.now, _width(request), address)
        )

    async def explain(request: web.Request) -> web.Response:
        view, name = store.view(), request.match_info["fleet"]
        instance = request.query.get("instance", "")
        state = view.fleet(name)
        found = await find_deletions(lookup, view, name, instance)
        answer = _explanation(request, descriptions, state, found, clock.now)
        if answer is not None:
            return answer
        if state is None:
            return fleet_not_found(view, name)
        error = f"fleet {name} has no VM {instance}, and none is planned"
        return json_response({"error": error}, status=404)

    return (
        web.get("/api/v1/fleets/{fleet}/rollout", partial(_rollout, store, descriptions)),
        web.get("/api/v1/fleets/{fleet}/rollout/history", partial(_history, store)),
        web.get("/api/v1/fleets/{fleet}/describe", describe),
        web.get("/api/v1/fleets/{fleet}/explain", explain),
    )


async def find_deletions(
    lookup: DeletionLookup | None, view: StateSnapshot, fleet: str, instance: str
) -> Sequence[Deletion]:
    """Return what the audit trail says about the deletion of a VM, also if the daemon has no spec of its fleet.

    Raises ``NoAnswerError``.
    """
    if lookup is None or not instance:
        return ()
    state = view.fleet(fleet)
    try:
        if state is None:
            return await lookup.find(fleet, instance, None)
        return await lookup.find(state.key, instance, state.last_plan_report)
    except HistoryUnknownError as error:
        raise NoAnswerError(str(error)) from error


def _explanation(
    request: web.Request,
    descriptions: DescriptionSource,
    state: FleetState | None,
    found: Sequence[Deletion],
    now: datetime,
) -> web.Response | None:
    """Explain the plan of a fleet or VM, and the deletion of that VM. None if nothing is known of either."""
    instance, width = request.query.get("instance", ""), _width(request)
    as_text = request.query.get("form") == "text"
    history = descriptions.deletions(found, width) if found and as_text else ""
    with suppress(LookupError):
        if state is not None and as_text:
            text = descriptions.explain(state, instance, now, width)
            return _text_response("\n".join(filter(None, [text, history])))
        if state is not None:
            more = deletions_entry(found) if instance else {}
            return json_response({**descriptions.explanation(state, instance), **more})
    if not found:
        return None
    return _text_response(history) if as_text else json_response(deletions_document(found))


async def _rollout(
    store: StateStore, descriptions: DescriptionSource, request: web.Request
) -> web.Response:
    view, name = store.view(), request.match_info["fleet"]
    state = view.fleet(name)
    if state is None:
        return fleet_not_found(view, name)
    try:
        text, document = descriptions.rollout(state, _width(request))
    except LookupError as error:
        return json_response({"error": str(error)}, status=404)
    return _text_response(text) if request.query.get("form") == "text" else json_response(document)


async def _history(store: StateStore, request: web.Request) -> web.Response:
    view, name = store.view(), request.match_info["fleet"]
    state = view.fleet(name)
    if state is None:
        return fleet_not_found(view, name)
    if (fleet_view := fleet_view_of(state)) is None:
        error = f"fleet {state.label} has not been observed yet"
        return json_response({"error": error}, status=404)
    seen = fleet_view.observed_fleet
    return json_response(history_document(seen.fleet, seen.observed))


def _width(request: web.Request) -> int:
    given = request.query.get("width", "")
    # The length limit keeps int() fast on hostile input.
    if not (given.isascii() and given.isdecimal() and len(given) < 8):
        return DEFAULT_WIDTH
    return min(MAX_WIDTH, max(MIN_WIDTH, int(given)))


def _text_response(text: str) -> web.Response:
    return web.Response(text=redact_text(text), content_type="text/plain", charset="utf-8")
