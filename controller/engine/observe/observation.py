"""The value that goes from one read of a pass to the next."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.autoscale.decision import Decision
    from controller.core.model.observed import Memory, Observed
    from controller.spec.values import Fleet
    from providers.errors import ProviderError


@dataclass(frozen=True, slots=True)
class FleetObservation:
    """What has been read of a fleet so far, and the updated memory. The plan is made from the first three fields."""

    fleet: Fleet
    observed: Observed
    memory: Memory
    unconfirmed: ProviderError | None = None
    """The error of a failed search for VMs that the list does not show. No VM may be created or deleted then."""
    decisions: Mapping[str, Decision] = field(default_factory=dict)
    """The reasons for the counts, by pool name."""
    protection_read: frozenset[str] = frozenset()
    """The VMs whose instance protection has been read."""
