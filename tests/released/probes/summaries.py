"""The parts of the program's JSON documents that do not depend on its wording."""

from __future__ import annotations

from typing import Any

_FLEET = ["status", "ready", "desired", "updated", "spread", "spot", "exists", "labels", "sizes"]
_INSTANCE = [
    "fleet",
    "zone",
    "faultDomain",
    "size",
    "priority",
    "state",
    "health",
    "owned",
    "updated",
    "deletable",
    "createdAt",
    "pool",
]


def fleets(document: Any) -> dict[str, Any]:
    """Each fleet of ``get fleets`` with its counts and conditions."""
    return {
        one["name"]: {key: one.get(key) for key in _FLEET}
        | {"conditions": {c["type"]: f"{c['status']} {c['reason']}" for c in one["conditions"]}}
        for one in document["items"]
    }


def instances(document: Any) -> dict[str, Any]:
    """Each VM of ``get instances`` with its state, and why it cannot be deleted or has failed."""
    return {
        one["name"]: {key: one.get(key) for key in _INSTANCE}
        | {
            "obstacle": (one["obstacle"] or {}).get("reason"),
            "failure": (one["failure"] or {}).get("code"),
        }
        for one in document["items"]
    }


def events(document: Any) -> dict[str, Any]:
    """Events of ``get events`` without their messages."""
    found = {f"{e['type']} {e['reason']} {e['fleet']} {e['object']}" for e in document["items"]}
    return {"at least": sorted(found)}


def plans(document: Any) -> dict[str, Any]:
    """What a plan counts, its steps, and the reasons of what is blocked."""
    return {
        one["fleet"]: {
            **{key: one[key] for key in ("desired", "observed", "unchanged")},
            "steps": sorted(
                " ".join(str(step.get(key)) for key in ("action", "instance", "zone", "reason"))
                for step in one["steps"]
                # After an upgrade, VMs get tags with what the scale set already records.
                if step.get("reason") != "RecordCopied"
            ),
            "blocked": sorted({str(blocked["reason"]) for blocked in one["blocked"]}),
        }
        for one in document["fleets"]
    }


def observation(document: Any) -> dict[str, Any]:
    """What ``observe`` shows of each fleet: VMs with tags, locks, serial numbers, tags of the scale set."""
    return {
        name: {
            "members": {one["name"]: one["tags"] for one in fleet["instances"]},
            "locks": sorted(f"{lock['level']} {lock['scope']}" for lock in fleet["locks"]),
            "serials": fleet.get("serials"),
            "tags": fleet["group"] and fleet["group"]["tags"],
        }
        for name, fleet in document["fleets"].items()
    }


def names(document: Any) -> list[str]:
    """The names of the items of a list."""
    return sorted(one["name"] for one in document["items"])
