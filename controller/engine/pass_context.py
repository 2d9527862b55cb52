"""What one pass works with."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from controller.engine.middleware.earlier_reads import EarlierReads
    from controller.engine.observe.other_fleets import OtherFleets
    from controller.engine.services import Services
    from controller.engine.system.clock import Clock
    from providers.base import Provider


@dataclass(frozen=True, slots=True)
class PassContext:
    """Everything that a pass reads from. It does not change during the pass.

    ``others`` are the other fleets of this process. ``earlier`` has what a command need not read again.
    """

    provider: Provider
    clock: Clock
    services: Services
    others: OtherFleets | None = None
    earlier: EarlierReads | None = None
