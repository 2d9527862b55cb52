"""Short phrases that several outputs share."""

from __future__ import annotations

from functools import lru_cache
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from datetime import datetime


NONE = "<none>"
UNMANAGED = "unmanaged"


def counted(count: int, word: str) -> str:
    """Return a count with its noun: ``1 VM``, ``2 VMs``."""
    return f"{count} {word}" if count == 1 else f"{count} {word}s"


def moment(when: datetime) -> str:
    """Return a time to the minute: ``2026-11-21 12:00 UTC``."""
    return f"{when:%Y-%m-%d %H:%M} UTC"


@lru_cache(maxsize=64)  # the rows of a plan share a few texts
def place_of(zone: str | None, fault_domain: int | None) -> str:
    """Return ``zone 2`` or ``FD 0``; empty if Azure chooses the fault domain."""
    if zone is not None:
        return f"zone {zone}"
    return "" if fault_domain is None else f"FD {fault_domain}"


def place_word(zone: str | None, fault_domain: int | None) -> str:
    """Return ``1`` for a zone and ``FD0`` for a fault domain, as in the column ZONE/FD."""
    if zone is not None:
        return zone
    return NONE if fault_domain is None else f"FD{fault_domain}"


def lock_word(obstacle: tuple[str, str] | None, *, owned: bool) -> str:
    """Return one word for what prevents a deletion. ``obstacle`` is its reason with the detail."""
    if not owned:
        return UNMANAGED
    if obstacle is None:
        return NONE
    reason, detail = obstacle
    # The detail of a lock starts with its level, which is more precise than the reason.
    first = detail.partition(" ")[0]
    return first if first in {"CanNotDelete", "ReadOnly"} else reason


def state_word(
    phase: str,
    *,
    out_of_service: bool,
    warm: bool = False,
    quarantined: bool = False,
    is_unknown: bool = False,
) -> str:
    """Return the column STATE of a VM: ``Running``, or ``Running,OutOfService`` if it is drained or being restarted."""
    # The phase of such a VM is Running only because it may run.
    phase = "Unknown" if is_unknown else phase
    if quarantined:
        return f"{phase},Quarantined"
    if warm:
        return "Warm" if phase in {"Stopped", "Evicted"} else f"{phase},Warm"
    return f"{phase},OutOfService" if out_of_service else phase
