"""What Spot VMs have reported about their eviction."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Mapping


class NoticeType(StrEnum):
    """The ``EventType`` of Azure's Scheduled Events."""

    PREEMPT = "Preempt"
    EARLY = "SpotRebalanceRecommendation"


@dataclass(frozen=True, slots=True)
class Notices:
    """The notices of a fleet by the unique id of the VM, and the share of the fleet that early ones may replace in an hour."""

    by_vm: Mapping[str, NoticeType]
    early_percent: int
