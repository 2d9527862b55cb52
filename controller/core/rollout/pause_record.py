"""Who has paused rollouts, and why, in a tag of the scale set: ``all;t1b2c3;oana;rerrors``, or with the key of one pool.

Only the latest pause is recorded. No decision depends on it, so it is left out if there is no room for another tag.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model import interventions, tag_values
from controller.core.model.phrases import paused_by
from controller.core.model.tags import ROLLOUT, ROLLOUT_PAUSE, TAG_LIMIT
from controller.core.rollout.progress import Pause, key_of_pool, parse_progress

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime

_ALL = "all"


def describe(tags: Mapping[str, str], key: str) -> str:
    """``paused by ana: errors``, for the pool with this key; empty unless a known person has paused it."""
    record = interventions.parse(tags.get(ROLLOUT_PAUSE))
    if record is None or record.what not in {_ALL, key} or key not in _paused(tags):
        return ""
    return paused_by(record.owner, record.reason)


def without_ended(tags: Mapping[str, str]) -> dict[str, str]:
    """Remove the record of a pause that has ended, so that a later one is not blamed on the same person."""
    is_in_force = ROLLOUT_PAUSE in tags and any(describe(tags, key) for key in _paused(tags))
    return {name: text for name, text in tags.items() if name != ROLLOUT_PAUSE or is_in_force}


def after_command(
    found: Mapping[str, str], progress: str, pool: str | None, asked: tuple[str, str, datetime]
) -> str:
    """Return the record when a command writes ``progress``; empty for none. ``asked`` has person, reason and time."""
    tags = without_ended(tag_values.with_value(found, ROLLOUT, progress))
    if _paused(tags) <= _paused(found) or len(tags.keys() | {ROLLOUT_PAUSE}) > TAG_LIMIT:
        return tags.get(ROLLOUT_PAUSE, "")
    return interventions.Intervention(key_of_pool(pool) if pool else _ALL, *asked).text


def _paused(tags: Mapping[str, str]) -> set[str]:
    entries = parse_progress(tag_values.joined(tags, ROLLOUT))
    return {
        key
        for key, entry in entries.items()
        if entry.pause is Pause.ASKED and not entry.is_pause_assumed
    }
