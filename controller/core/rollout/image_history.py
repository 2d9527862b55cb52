"""The versions of followed images, in a tag of the scale set: ``3f2a:1.2.0+1b2c3 3f2a:1.3.0!1b4d0 3f2a:1.4.0@1b5e1``.

Each entry has a digest of the image, a version, and when it was first seen (``@``), was proven (``+``) or failed (``!``).
"""

from __future__ import annotations

import hashlib
import re
from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING

from controller.core.model import tag_values
from controller.core.model.tags import IMAGES
from controller.core.rollout import versions
from controller.core.rollout.progress import IMAGE_VERSION

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.spec.values import Template

_ENTRY = re.compile(rf"([0-9a-f]{{4}}):({IMAGE_VERSION})([@+!])({tag_values.TIME})")


class Result(StrEnum):
    """What a fleet knows about a version."""

    SEEN = "@"
    PROVEN = "+"
    FAILED = "!"


@dataclass(frozen=True, slots=True)
class Entry:
    """One version of one image."""

    image: str
    version: str
    result: Result
    at: datetime

    @property
    def text(self) -> str:
        """The entry in ``evenkeel-images``."""
        return f"{self.image}:{self.version}{self.result}{tag_values.format_time(self.at)}"


def image_id(template: Template) -> str:
    """Identify the image of a template."""
    key = versions.image_key(versions.image_of(template))
    return hashlib.sha256(key.encode()).hexdigest()[:4]


def order(version: str) -> tuple[int, ...]:
    """Return a key by which later versions are greater, as for Azure's ``latest``."""
    return tuple(map(int, re.findall(r"[0-9]+", version)))


def parse_history(value: str, now: datetime) -> list[Entry]:
    """Parse ``evenkeel-images``. Invalid entries are left out."""
    return [
        Entry(
            one[1],
            one[2],
            Result(one[3]),
            tag_values.not_later(tag_values.parse_time(one[4]), now) or now,
        )
        for one in map(_ENTRY.fullmatch, value.split())
        if one
    ]


def read_history(context: PlanningContext) -> list[Entry]:
    """Return the entries that the scale set has, for all images."""
    return parse_history(tag_values.read(context.observed, IMAGES), context.now)


def format_history(entries: Iterable[Entry]) -> str:
    """Return the value of ``evenkeel-images``. If there is no room for all entries, the last ones are left out."""
    return " ".join(tag_values.split(" ".join(one.text for one in entries))[: tag_values.MAX_PARTS])


def of_image(entries: Iterable[Entry], image: str) -> list[Entry]:
    """Return the entries of an image, the lowest version first."""
    return sorted(
        (one for one in entries if one.image == image), key=lambda one: order(one.version)
    )


def has_failed(entries: Iterable[Entry], version: str) -> bool:
    """Whether the last rollout of a version has failed or was undone."""
    return any(one.version == version and one.result is Result.FAILED for one in entries)


def proven_at(entries: Iterable[Entry], version: str) -> datetime | None:
    """Return since when all VMs have had a version or a later one; None if they have not."""
    proven = (one for one in entries if one.result is Result.PROVEN)
    return min((one.at for one in proven if order(one.version) >= order(version)), default=None)
