"""The record of what a pass has found: VMs that no longer exist, new failures, results of patches, and changed drift."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.audit.known_vms import ALL_FIELDS, failure_identity
from controller.core.audit.mentions import by_vm
from controller.core.audit.records import REFUSED
from controller.core.disruption.disruption_records import records_by_name
from controller.core.model.tag_values import next_minute
from controller.core.status.problems import failure_of
from controller.formats.documents.observation import patches_entry
from controller.formats.text import time_text

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from datetime import datetime

    from controller.core.audit.known_vms import KnownFleet
    from controller.core.audit.records import Excerpt
    from controller.core.model.observed import Observed
    from providers.base import Failure, Json

MAX_OPERATION_TIME = timedelta(hours=2)
"""A later failure does not belong to a request. Azure gives an extension 90 minutes, and other operations less."""

_CLOCK_DIFFERENCE = timedelta(seconds=30)
_CALLS = ("create", "operate", "delete")


def gone_rows(known: KnownFleet, names: Sequence[str], *, other_process: bool) -> list[Json]:
    """Return what was last known of VMs that no longer exist. ``other_process``: one with another trail may have deleted them."""
    rows: list[Json] = []
    for name in names:
        one = known.vms[name]
        row: dict[str, Json] = {
            "target": name,
            "lastSeenAt": time_text(known.seen_at) if known.seen_at else None,
            "state": str(one.phase),
            "priority": one.priority,
            "evictionPolicy": one.eviction_policy,
            "requested": one.requested,
            "deletionFailed": one.deletion_failed,
            "otherProcess": other_process and not (one.requested or one.has_successor),
        }
        rows.append({key: value for key, value in row.items() if value})
    return rows


def new_failures(known: KnownFleet, observed: Observed) -> dict[str, Failure]:
    """Return the failures of known VMs that are not recorded yet."""
    found = (
        (one.name, one.instance.deletion_failure or failure_of(one.instance))
        for one in observed.members
        if one.name in known.vms
    )
    return {
        name: one for name, one in found if one and failure_identity(one) != known.vms[name].failure
    }


def with_failures(
    known: KnownFleet, failures: Mapping[str, Failure], excerpt: Excerpt, key: str, now: datetime
) -> tuple[KnownFleet, list[Json]]:
    """Note failures as recorded, and return their rows, each with the correlation id of the last request before it."""
    vms, parts = dict(known.vms), by_vm(excerpt, failures)
    rows: list[Json] = []
    for name, failure in failures.items():
        correlation = _correlation_id(parts[name], key, name, failure.at or now)
        vms[name] = replace(
            vms[name], failure=failure_identity(failure), correlation_id=correlation
        )
        rows.append(
            {
                "target": name,
                "code": failure.code,
                "message": failure.message,
                "at": time_text(failure.at) if failure.at else None,
                "correlationId": correlation or None,
            }
        )
    return replace(known, vms=vms), rows


def with_patch_results(known: KnownFleet, observed: Observed) -> tuple[KnownFleet, list[Json]]:
    """Note the results of requested installations of patches as recorded, and return the rows of the new ones."""
    records, noted = records_by_name(observed), {}
    rows: list[Json] = []
    for member in (one for one in observed.owned if one.name in records and one.name in known.vms):
        record = records[member.name]
        if result := record.patch_result(member.instance):
            # Other processes know only the stored minute.
            requested = record.acted_at and next_minute(record.acted_at)
            identity = f"{requested} {result.status} {result.installed} {result.failed}"
            if identity != known.vms[member.name].patches:
                noted[member.name] = replace(known.vms[member.name], patches=identity)
                rows.append({"target": member.name, **patches_entry(result)})
    return replace(known, vms={**known.vms, **noted}) if noted else known, rows


def drift_entry(counts: Mapping[str, int]) -> Json:
    """Return the counts of ``drift_counts`` as they are recorded."""
    fields: list[Json] = [{"path": path, "instances": n} for path, n in counts.items() if path]
    return {"instances": counts.get(ALL_FIELDS, 0), "fields": fields}


def _correlation_id(excerpt: Excerpt, key: str, name: str, failed_at: datetime) -> str:
    for one in reversed(excerpt.entries):
        is_own = one.text("scaleSet") == key and any(one.is_call(call, name) for call in _CALLS)
        if not is_own or one.outcome == REFUSED or one.part("request").get("operation") == "tag":
            continue
        if one.at and -_CLOCK_DIFFERENCE <= failed_at - one.at <= MAX_OPERATION_TIME:
            return one.correlation_id
    return ""
