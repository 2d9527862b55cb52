"""Tags store times rounded up to the minute. A time that is stored already has passed, so a process knows it more exactly.

Without this, each bake time, drain and restart would last up to a minute longer than the spec says. A new process has only the tags.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.disruption.disruption_records import parse_records
from controller.core.model import tag_values, tags
from controller.core.rollout.progress import parse_progress

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping
    from datetime import datetime

    from controller.core.model.observed import Memory, Observed
    from controller.spec.values import Fleet


def after_pass(
    memory: Memory, fleet: Fleet, observed: Observed, stored: Mapping[str, str], now: datetime
) -> Memory:
    """Remember since when the scale set has had each time in its ``stored`` tags. ``now`` is after the requests of the pass."""
    # A time that was removed and is written again is a new one.
    before = observed.scale_set.tags if observed.scale_set and memory.exact_times else {}
    kept = {tag_values.key_of_time(*time) for time in _times(fleet, before)}
    known = {key: seen for key, seen in memory.exact_times if key in kept}
    keys = (
        (key, known.get(key, now))
        for subject, moment in _times(fleet, stored)
        if (key := tag_values.key_of_time(subject, moment)) in known or now < moment
    )
    return replace(memory, exact_times=tuple(keys))


def _times(fleet: Fleet, stored: Mapping[str, str]) -> Iterator[tuple[str, datetime]]:
    for progress in parse_progress(tag_values.joined(stored, tags.ROLLOUT)).values():
        if progress.serving_since:
            yield f"{progress.key}:{progress.step}", progress.serving_since
    # Hooks have been told the stored deadline.
    has_hooks = fleet.drain is not None and bool(fleet.drain.hooks)
    for record in parse_records(tag_values.joined(stored, tags.LEAVING)):
        if record.is_by_person:
            # Its end is not written, so the next command would see work that this process calls done.
            continue
        if record.drained_at and not (record.is_provisional or has_hooks):
            yield f"{record.key}@", record.drained_at
        if record.acted_at and record.is_requested:
            yield f"{record.key}/{record.action}", record.acted_at
