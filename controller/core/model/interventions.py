"""Pauses, resumptions and approvals that a person has given through a daemon that cannot write the spec.

They are tags of the scale set, so that every process that observes the fleet follows them: ``pause;t1b2c3;oana;rbad+night``.
A pause lasts until it is resumed. What allows changes has the digest of the spec, and ends with the next edit.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.core.model import tag_values
from controller.core.model.tags import APPROVAL, FLEET, PAUSE, VALUE_LIMIT

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime

    from controller.core.model.observed import Observed
    from controller.spec.values import Fleet
    from providers.base import ScaleSet

PAUSED, RESUMED = "pause", "resume"
_MAX_OWNER = 100
_DIGEST_LENGTH = 12


@dataclass(frozen=True, slots=True)
class Intervention:
    """``what`` is ``PAUSED``, ``RESUMED`` or the token of an approval. ``spec`` identifies the spec that it is for; empty: any."""

    what: str
    owner: str
    reason: str = ""
    at: datetime | None = None
    spec: str = ""

    @property
    def text(self) -> str:
        """The value of its tag. A long reason is shortened."""
        fields = {
            "s": self.spec,
            "t": tag_values.format_time(self.at) if self.at else "",
            "o": tag_values.escape(self.owner, _MAX_OWNER),
        }
        start = self.what + "".join(f";{key}{text}" for key, text in fields.items() if text)
        reason = tag_values.escape(self.reason, VALUE_LIMIT - len(start) - 2)
        return f"{start};r{reason}" if reason else start


def spec_of(fleet: Fleet) -> str:
    """Identify a spec in an intervention."""
    return fleet.spec_digest[:_DIGEST_LENGTH]


def pause_of(fleet: Fleet, scale_set: ScaleSet | None) -> Intervention | None:
    """Return the pause or the resumption in force. A tag that cannot be read is a pause."""
    return _pause_in(fleet, scale_set.tags) if scale_set else None


def _pause_in(fleet: Fleet, tags: Mapping[str, str]) -> Intervention | None:
    found = parse(tags.get(PAUSE))
    if found is not None and found.what == RESUMED:
        return found if found.spec == spec_of(fleet) else None
    return found and replace(found, what=PAUSED)


def approval_of(fleet: Fleet, scale_set: ScaleSet | None) -> Intervention | None:
    """Return the approval that was given for this spec."""
    found = parse(scale_set.tags.get(APPROVAL)) if scale_set else None
    return found if found and found.spec == spec_of(fleet) else None


def with_interventions(fleet: Fleet, scale_set: ScaleSet | None) -> Fleet:
    """Return the fleet as if its spec had the pause and the approval of its scale set."""
    if scale_set is None or not (PAUSE in scale_set.tags or APPROVAL in scale_set.tags):
        return fleet
    fleet = with_pause(fleet, scale_set.tags)
    tokens = (fleet.approval or "").split()
    if (approval := approval_of(fleet, scale_set)) and approval.what not in tokens:
        fleet = replace(fleet, approval=" ".join((*tokens, approval.what)))
    return fleet


def with_pause(fleet: Fleet, tags: Mapping[str, str]) -> Fleet:
    """Return the fleet as if its spec had the pause or the resumption in these tags of its scale set."""
    pause = _pause_in(fleet, tags)
    if pause is None:
        return fleet
    is_paused = pause.what == PAUSED
    return replace(fleet, suspended=is_paused, paused_by=pause.owner, pause_reason=pause.reason)


def pause_to_keep(observed: Observed) -> str:
    """Return the tag of a pause, to remember it; empty if there is none.

    A resumption leaves the name of the fleet on the scale set. Without that tag, it could not be told from a loss.
    """
    tags = observed.scale_set.tags if observed.scale_set else {}
    found = parse(tags.get(PAUSE))
    return tags[PAUSE] if found and found.what != RESUMED and FLEET in tags else ""


def may_have_lost_pause(observed: Observed) -> bool:
    """Whether the scale set has neither a pause nor the name that a resumption would have left."""
    found = observed.scale_set
    return found is not None and FLEET not in found.tags and PAUSE not in found.tags


def with_kept_pause(fleet: Fleet, observed: Observed, kept: str) -> Observed:
    """Give a scale set that has lost the tags of Evenkeel the pause that it had, so that only a person ends one."""
    found = observed.scale_set
    if not (kept and found and may_have_lost_pause(observed)):
        return observed
    tags = {**found.tags, FLEET: fleet.name, PAUSE: kept}
    return replace(observed, scale_set=replace(found, tags=tags), has_lost_pause=True)


def without_ended(fleet: Fleet, tags: Mapping[str, str]) -> Mapping[str, str]:
    """Remove what was given for another spec, so that it does not apply again when an edit is reverted."""
    found = ((name, parse(tags.get(name))) for name in (PAUSE, APPROVAL))
    ended = {name for name, one in found if one and one.spec not in {"", spec_of(fleet)}}
    return {name: text for name, text in tags.items() if name not in ended} if ended else tags


def parse(value: str | None) -> Intervention | None:
    """Read the value of a tag; None without one."""
    if value is None:
        return None
    what, *parts = value.split(";")
    fields = {part[:1]: part[1:] for part in parts}
    time = fields.get("t", "")
    return Intervention(
        what,
        tag_values.unescape(fields.get("o", "")) or "unknown",
        tag_values.unescape(fields.get("r", "")),
        tag_values.parse_time(time) if re.fullmatch(tag_values.TIME, time) else None,
        fields.get("s", ""),
    )
