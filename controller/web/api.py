"""The daemon's state as JSON under ``/api/v1``.

The documents are those of ``evenkeel get`` and ``describe`` with ``-o json``. The key ``daemon`` of each fleet adds what
only a running daemon knows, such as its last and next pass.
"""

from __future__ import annotations

import zlib
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING

from aiohttp import web

from controller.formats.documents.fleet_document import condition_entry, fleet_document
from controller.formats.text import time_text
from controller.formats.views.fleet_view import (
    NOT_SEEN,
    FleetFacts,
    FleetView,
    fleet_facts,
    instance_documents,
)
from controller.formats.views.instance_facts import Endpoints, totals_of
from controller.formats.views.missing_fleets import missing_sentences
from controller.formats.views.observed_fleet import ObservedFleet
from controller.web.encoding import send
from controller.web.event_rows import EventRow, event_reader, with_rows
from controller.web.gathering import Gathering, Topic, topic_routes
from controller.web.list_answer import Items, encoded, list_text, selected_items
from controller.web.list_query import BadQueryError, Position, read_query
from controller.web.replicas import ALONE
from controller.web.server import SECURITY_HEADERS
from controller.web.slices import in_slices
from providers.moved import forward

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.core.status.event_log import LoggedEvent
    from controller.engine.daemon.state_store import FleetState, StateSnapshot, StateStore
    from controller.engine.pass_report import PassReport
    from controller.engine.system.clock import Clock
    from controller.web.replicas import Replicas
    from providers.base import Document, Json

API_VERSION = "evenkeel/v1alpha1"
SPECS_NOT_READ = "the specs have not been read yet"

FLEET_FIELDS = ("name", "status", "location", "exists")
INSTANCE_FIELDS = (
    *("name", "state", "health", "zone", "faultDomain", "size", "priority", "pool"),
    *("owned", "updated", "deletable", "ready", "address", "hostName", "imageVersion"),
)
"""The keys of items that ``fieldSelector`` can name."""

_Object = dict[str, "Json"]
_HEADERS = {**SECURITY_HEADERS, "Content-Type": "application/json; charset=utf-8"}


def api_routes(
    store: StateStore, clock: Clock, replicas: Replicas = ALONE
) -> tuple[web.RouteDef, ...]:
    """Return the routes of the JSON API."""
    fleets = Topic(
        "fleets", Items, lambda: partial(fleet_text, is_behind=store.is_behind()), fleet_work
    )
    instances = Topic(
        "instances",
        Items,
        lambda: _instance_texts,
        _instance_work,
        _desired_vms,
        needs_observation=True,
    )
    events = Topic("events", list[EventRow], lambda: event_reader(store.view()))
    lists = _Lists(store, clock, replicas)

    async def fleet(request: web.Request) -> web.Response:
        view, name = store.view(), request.match_info["fleet"]
        state = view.fleet(name)
        if state is None:
            return fleet_not_found(view, name)
        return json_response(fleet_details(state, view, is_behind=store.is_behind()))

    async def daemon(request: web.Request) -> web.Response:
        del request
        return json_response(daemon_document(store.view()))

    return (
        web.get("/api/v1/fleets", partial(lists.items, fleets, FLEET_FIELDS)),
        web.get("/api/v1/fleets/{fleet}", fleet),
        web.get("/api/v1/instances", partial(lists.items, instances, INSTANCE_FIELDS)),
        web.get("/api/v1/events", partial(lists.events, events)),
        web.get("/api/v1/daemon", daemon),
        *topic_routes(replicas, store, fleets, instances, events),
    )


@dataclass(frozen=True, slots=True)
class _Lists:
    """Answers with lists. One that may be incomplete has an ``error`` that says why.

    The status is 200 and ``items`` is present also then, because programs for earlier versions rely on both.
    """

    store: StateStore
    clock: Clock
    replicas: Replicas

    async def items(
        self, topic: Topic[Items], fields: Sequence[str], request: web.Request
    ) -> web.StreamResponse:
        """Answer with the fleets or VMs that a request selects."""
        try:
            query = read_query(request, fields)
        except BadQueryError as error:
            return json_response({"error": str(error)}, status=400)
        head = self._head() | ({"error": SPECS_NOT_READ} if self.store.view().is_blank else {})
        gathering = Gathering(self.replicas, self.store)
        groups = selected_items(self.store, query, gathering, topic)
        text = list_text(head, groups, query.limit, partial(_missing, gathering))
        return await send(request, text, _HEADERS)

    async def events(
        self, topic: Topic[list[EventRow]], request: web.Request
    ) -> web.StreamResponse:
        """Answer with the events of all fleets, or of the one with the label in ``fleet``."""
        view, label = self.store.view(), request.query.get("fleet")
        keys = self.replicas.keys_elsewhere(
            one for one in view.fleets if label in {None, one.label}
        )
        gathering = Gathering(self.replicas, self.store)
        rows = {state.label: found async for state, found in gathering.each(topic, keys)}
        events = with_rows(view.log.events if label is None else view.log.of(label), rows)
        found = in_slices(events, lambda _: 1)
        groups = ([(Position(), encoded(event_item(event)))] async for event in found)
        text = list_text(self._head(), groups, 0, partial(_missing, gathering))
        return await send(request, text, _HEADERS)

    def _head(self) -> _Object:
        """The keys of a list besides its items. ``at`` is the daemon's time; clients compute ages from it."""
        return {"apiVersion": API_VERSION, "kind": "List", "at": time_text(self.clock.now)}


def _missing(gathering: Gathering) -> _Object:
    missing = gathering.missing.values()
    entries: _Object = {
        "error": "; ".join(missing_sentences((one.label, one.why) for one in missing)),
        "missing": [one.document() for one in missing],
        "outdated": [one.document() for one in gathering.outdated.values()],
    }
    return {key: value for key, value in entries.items() if value}


def fleet_work(state: FleetState) -> int:
    """Estimate the work of ``fleet_text``, as for ``in_slices``."""
    return 1 if "item" in state.memo else 10 + _vms_of(state) // 10


def _instance_work(state: FleetState) -> int:
    is_rendered = state.last_plan_report is not None and "instances" in state.last_plan_report.memo
    return 1 + _vms_of(state) // (10 if is_rendered else 1)


def _desired_vms(state: FleetState) -> int:
    return 1 + (state.accepted_spec.fleet.replicas if state.accepted_spec.fleet else 0)


def _vms_of(state: FleetState) -> int:
    observed = state.last_plan_report.observed if state.last_plan_report else None
    return len(observed.members) if observed else 0


def fleet_text(state: FleetState, *, is_behind: bool) -> Items:
    """Return a fleet as the JSON of a list. It is rendered once for each state."""
    text = state.memo.get("item", lambda: encoded(fleet_item(state)))
    # Rendering all fleets again whenever specs are being read would take seconds.
    if is_behind:
        text = text.replace(b'"specPending": false', b'"specPending": true')
    return [("", text)]


def _instance_texts(state: FleetState) -> Items:
    """Return the VMs of a fleet as JSON. They are rendered once for each observation, and kept compressed."""

    def render() -> tuple[list[str], bytes]:
        items = sorted(instance_items(state), key=lambda item: str(item["name"]))
        lines = b"\n".join(map(encoded, items))
        return [str(item["name"]) for item in items], zlib.compress(lines, 1)

    report = state.last_plan_report
    if report is None:
        return []
    names, packed = report.memo.get(
        "instances", render, (state.accepted_spec.fleet, state.label, state.addresses)
    )
    return list(zip(names, zlib.decompress(packed).splitlines(), strict=True))


def fleet_item(state: FleetState, *, is_behind: bool = False) -> _Object:
    """Return a fleet as ``get fleets`` prints it, with its conditions and the daemon's status."""
    facts, fleet = facts_in(state), state.accepted_spec.fleet
    labels: _Object = {"labels": dict(fleet.labels)} if fleet else {}
    line = facts.document() if facts else {"name": state.name, "status": NOT_SEEN, **labels}
    # A frozen fleet may match its last valid spec, but "Ready" would hide that changes are stopped.
    frozen: _Object = {} if state.accepted_spec.freeze is None else {"status": "Frozen"}
    return {
        **line,
        "name": state.name,
        **frozen,
        **({} if state.label == state.name else {"label": state.label}),
        "scaleSet": state.key,
        "conditions": [condition_entry(one) for one in state.conditions],
        "daemon": daemon_status(state, is_behind=is_behind),
    }


def facts_in(state: FleetState) -> FleetFacts | None:
    """Return the numbers of a fleet; None without an observation. Its VMs are counted once for each."""
    fleet_view, report = fleet_view_of(state), state.last_plan_report
    if fleet_view is None or report is None:
        return None
    count = partial(totals_of, fleet_view.observed_fleet)
    return fleet_facts(fleet_view, report.memo.get("totals", count, state.accepted_spec.fleet))


def fleet_details(state: FleetState, view: StateSnapshot, *, is_behind: bool = False) -> _Object:
    """Return a fleet as ``describe`` prints it, with its events and the daemon's status."""
    fleet_view = fleet_view_of(state)
    observed: _Object = {"fleet": state.name} if fleet_view is None else fleet_document(fleet_view)
    return {
        **observed,
        "fleet": state.name,
        "scaleSet": state.key,
        "conditions": [condition_entry(one) for one in state.conditions],
        "daemon": daemon_status(state, is_behind=is_behind),
        "events": [event_item(event) for event in view.log.of(state.label)],
    }


def instance_items(state: FleetState) -> list[_Object]:
    """Return the VMs of a fleet as ``get instances`` prints them."""
    fleet_view = fleet_view_of(state)
    if fleet_view is None:
        return []
    return [*instance_documents(fleet_view)]


def fleet_view_of(state: FleetState) -> FleetView | None:
    """Return the last observation of a fleet with its plan; None without an observation or a valid spec."""
    report, fleet = state.last_plan_report, state.accepted_spec.fleet
    if report is None or fleet is None or not (report.observed and report.plan and report.status):
        return None
    return FleetView(
        ObservedFleet(replace(fleet, label=state.label), report.observed),
        report.plan,
        report.status,
        state.condition_history,
        decisions=report.decisions,
        forecast=report.memory.scaling.forecast,
        endpoints=Endpoints(state.addresses),
    )


def daemon_status(state: FleetState, *, is_behind: bool = False) -> _Object:
    """Return what only the daemon knows of a fleet: source, freeze, lease holder, last and next pass.

    ``specPending`` is true while a spec may have changed and no pass was made since. ``is_behind``: specs are being read.
    """
    accepted_spec = state.accepted_spec
    freeze = accepted_spec.freeze
    return {
        "source": accepted_spec.root,
        "revision": accepted_spec.revision,
        "since": time_text(accepted_spec.since),
        "specPending": is_behind or state.has_new_spec,
        "freeze": None
        if freeze is None
        else {"reason": str(freeze.reason), "detail": freeze.detail, "token": freeze.token},
        "holder": state.lease_holder,
        "working": state.working,
        "passes": state.passes,
        "failures": state.failures,
        "lastPass": None if state.report is None else _pass_document(state.report),
        "observedAt": time_text(state.last_plan_report.observed.observed_at)
        if state.last_plan_report and state.last_plan_report.observed
        else None,
        "nextLook": None if state.next_pass_at is None else time_text(state.next_pass_at),
        "why": state.next_pass_reason,
    }


def event_item(logged: LoggedEvent) -> _Object:
    """Return an event as ``get events`` prints it, with its count and first occurrence."""
    event = logged.event
    return {
        "at": time_text(logged.last),
        "firstAt": time_text(logged.first),
        "count": logged.count,
        "type": event.type,
        "reason": str(event.reason),
        "fleet": event.fleet,
        "object": event.subject,
        "message": event.message,
    }


def daemon_document(view: StateSnapshot) -> _Object:
    """Return the status of the daemon: spec sources, problems that stop all changes, resync intervals."""
    return {
        "startedAt": time_text(view.started_at),
        "version": view.version,
        "dryRun": view.dry_run,
        "provider": "simulated" if view.simulated else "azure",
        "stopping": view.stopping,
        "ready": view.ready,
        "trouble": list(view.problems),
        "warnings": list(view.warnings),
        "fleets": len(view.fleets),
        "sources": [
            {
                "root": one.root,
                "revision": one.revision,
                "since": time_text(one.since),
                "waiting": one.unapproved_revision,
                "trouble": None if one.error is None else one.error.message,
            }
            for one in view.sources
        ],
        "resync": [
            {"place": place, "wanted": one.wanted, "seconds": round(one.seconds, 1), "why": one.why}
            for place, one in view.resyncs
        ],
    }


def _pass_document(report: PassReport) -> _Object:
    return {
        "number": report.number,
        "endedAt": time_text(report.ended_at),
        "verdict": str(report.verdict),
        "dryRun": report.dry_run,
        "trouble": list(report.error_messages),
    }


def fleet_not_found(view: StateSnapshot, name: str) -> web.Response:
    """Return the 404 response for an unknown fleet. While no fleets are known yet, its error says so."""
    error = SPECS_NOT_READ if view.is_blank else f"fleet {name!r} not found"
    return json_response({"error": error}, status=404)


def json_response(document: Document, *, status: int = 200) -> web.Response:
    """Return a JSON response with secrets redacted."""
    return web.Response(status=status, body=encoded(document) + b"\n", headers=_HEADERS)


if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
