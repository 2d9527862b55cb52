"""The JSON documents of observed fleets, instances and events, as ``get -o json`` prints them."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.status.observed_events import observed_events
from controller.formats.documents.fleet_document import condition_entry
from controller.formats.text import time_text
from controller.formats.views.fleet_view import fleet_facts, instance_documents

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.core.model.events import Event
    from controller.formats.views.fleet_view import FleetView, UnseenFleet
    from controller.formats.views.tables import Item
    from providers.base import Json


def items_of(
    kind: str, fleet_views: Sequence[FleetView], unseen: Sequence[UnseenFleet] = ()
) -> list[Item]:
    """Return one document for each fleet, instance or event. Fleets that could not be observed come last."""
    documents = {"fleets": _fleet_items, "instances": _instance_items, "events": _event_items}[kind]
    items = [document for fleet_view in fleet_views for document in documents(fleet_view)]
    if kind == "fleets":
        items += [_unseen_item(one) for one in unseen]
    return items


def event_entry(event: Event) -> dict[str, Json]:
    """Return an event as a document."""
    return {
        "at": time_text(event.at) if event.at else None,
        "type": event.type,
        "reason": str(event.reason),
        "fleet": event.fleet,
        "object": event.subject,
        "message": event.message,
    }


def _fleet_items(fleet_view: FleetView) -> list[Item]:
    conditions = [condition_entry(one) for one in fleet_view.conditions]
    return [{**fleet_facts(fleet_view).document(), "conditions": conditions}]


def _unseen_item(one: UnseenFleet) -> Item:
    conditions = [condition_entry(each) for each in one.conditions]
    return {"name": one.name, "status": one.status, "conditions": conditions}


def _instance_items(fleet_view: FleetView) -> list[Item]:
    return [*instance_documents(fleet_view)]


def _event_items(fleet_view: FleetView) -> list[Item]:
    found = (
        *fleet_view.deletions,
        *observed_events(fleet_view.observed_fleet.observed, fleet_view.plan),
    )
    # Events without a time are true now.
    return [
        event_entry(one) for one in sorted(found, key=lambda one: (one.at is None, str(one.at)))
    ]
