"""Conditions of a fleet, as in the Kubernetes API: their types, and the reasons that commands rely on."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from datetime import datetime


TYPES = (
    "Ready",
    "Reconciling",
    "Stalled",
    "SpecValid",
    "SpreadSatisfied",
    "Throttled",
    "QuotaBlocked",
    "CapacityBlocked",
    "Locked",
    "Frozen",
    "NeedsAttention",
)
"""The conditions that every fleet has, in this order."""

WARNING_TYPES = ("Retiring", "ImageMissing", "HeadroomLow", "CertificateExpiring")
"""The conditions of early warnings. A fleet has them only while they are not false."""

ACTIVE, LIMITED = "ScalingActive", "ScalingLimited"
"""The conditions that only fleets with ``autoscale`` have."""

ROLLED_BACK = "RolledBack"
"""Why a fleet does not match its spec after a failed rollout."""

OBSERVE_ONLY = "ObserveOnly"
"""Why a fleet is not stalled although nothing is changed: the spec suspends or releases it."""


class ConditionStatus(StrEnum):
    """The three values of a condition."""

    TRUE = "True"
    FALSE = "False"
    UNKNOWN = "Unknown"


@dataclass(frozen=True, slots=True)
class Condition:
    """One condition of a fleet. ``reason`` is one CamelCase word, ``message`` a sentence.

    ``since`` is when ``status`` last changed, ``generation`` the generation of the spec that the condition is about.
    Both need a history of passes, which ``controller.core.status.conditions`` keeps; without one they are None.
    """

    type: str
    status: ConditionStatus
    reason: str
    message: str
    since: datetime | None = None
    generation: int | None = None
