"""Values of ``update.image`` and ``repair.keepFailed``."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class FollowedImage:
    """New versions of an image are rolled out at this age, except those in ``skip``."""

    min_age_days: int
    skip: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True)
class KeepFailed:
    """How many failed VMs are kept for analysis, and for how long."""

    members: int
    hours: int
