"""Evaluates the Python expressions that situations give to ``vms`` and ``await-daemon``."""

from __future__ import annotations

import json
from datetime import datetime
from pathlib import Path
from typing import Any, NamedTuple

TRAIL = Path("trail.jsonl")


class Request(NamedTuple):
    """A request for a VM in the audit trail, ``minute`` minutes after the trail began."""

    minute: float
    call: str
    vm: str | None
    operation: str | None


def read_requests() -> list[Request]:
    """Return the requests in trail.jsonl, without a last line that is still being written."""
    lines = TRAIL.read_text(encoding="utf-8").split("\n")[:-1] if TRAIL.exists() else []
    rows = [json.loads(line) for line in lines]
    times = [datetime.fromisoformat(row["at"]) for row in rows]
    return [
        Request(
            minute=round((at - times[0]).total_seconds() / 60, 1),
            call=row["call"],
            vm=cause.get("target"),
            operation=row.get("request", {}).get("operation"),
        )
        for row, at in zip(rows, times, strict=True)
        if row.get("kind") == "intent"
        for cause in row.get("because", [])
    ]


def evaluate(expression: str, instances: list[dict[str, Any]], **more: object) -> object:
    """Return the value of an expression about the items of ``get instances``. The README lists its names."""
    vms = [vm for vm in instances if vm["state"] != "Deleting"]
    up = [vm for vm in vms if vm["state"] == "Running" and vm["health"] == "Healthy"]
    names = {
        "vms": vms,
        "up": up,
        "zones": [sum(vm["zone"] == zone for vm in up) for zone in "123"],
        "serials": [int(vm["name"][-6:]) for vm in vms],
        "requests": read_requests(),
    }
    return eval(expression, names | more)  # noqa: S307 -- the project's own cases
