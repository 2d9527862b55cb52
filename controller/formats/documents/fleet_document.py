"""The JSON document of one fleet, as ``describe -o json`` prints it and the daemon serves it."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.formats.documents.plan_document import plan_document
from controller.formats.text import time_text
from controller.formats.views.fleet_view import fleet_facts, instance_documents
from controller.formats.views.problem_facts import problem_entry

if TYPE_CHECKING:
    from controller.core.model.conditions import Condition
    from controller.formats.views.fleet_view import FleetView
    from providers.base import Json


def fleet_document(fleet_view: FleetView) -> dict[str, Json]:
    """Return a fleet's status, plan and instances."""
    status, facts = fleet_view.status, fleet_facts(fleet_view)
    fleet = fleet_view.observed_fleet.fleet
    entries = plan_document([fleet_view.plan], {})["fleets"]
    return {
        "fleet": status.fleet,
        "source": fleet.source,
        "scaleSet": fleet.ref.id,
        "specDigest": fleet.spec_digest,
        "status": {
            "summary": facts.status,
            "desired": facts.desired,
            "observed": facts.current,
            "ready": facts.ready,
            "updated": facts.updated,
            "observedAt": time_text(fleet_view.observed_fleet.observed.observed_at),
            "conditions": [condition_entry(one) for one in fleet_view.conditions],
            "problems": [problem_entry(one) for one in status.problems],
            "sla": {
                "percent": status.sla.percent,
                "message": status.sla.words,
                "worstLoss": status.sla.worst_loss,
            },
        },
        "plan": entries[0] if isinstance(entries, list) else None,
        "instances": [*instance_documents(fleet_view)],
        **fleet_view.scaling_entry(),
    }


def condition_entry(one: Condition) -> dict[str, Json]:
    """Return a condition with Kubernetes' keys. Time and generation are omitted if unknown."""
    entry: dict[str, Json] = {
        "type": one.type,
        "status": str(one.status),
        "reason": one.reason,
        "message": one.message,
    }
    if one.since is not None:
        entry["lastTransitionTime"] = time_text(one.since)
        entry["observedGeneration"] = one.generation
    return entry
