"""The notices that are in force. VMs repeat them while Azure shows them, so they need not survive a restart."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.model.spot_notices import Notices, NoticeType

if TYPE_CHECKING:
    from datetime import datetime

    from controller.engine.system.clock import Clock
    from controller.spec.values import Fleet

LIFETIME = timedelta(minutes=3)
"""How long a notice counts after it was last posted."""


class Inbox:
    """The notices of all fleets."""

    def __init__(self, clock: Clock, early_percent: int) -> None:
        self._clock = clock
        self._early_percent = early_percent
        self._posted: dict[str, dict[tuple[str, NoticeType], datetime]] = {}

    def add(self, fleet: Fleet, vm_id: str, kind: NoticeType) -> bool:
        """Keep a notice, and return whether it is new."""
        posted = self._in_force(fleet)
        self._posted[fleet.ref.id.lower()] = posted | {(vm_id, kind): self._clock.now}
        return (vm_id, kind) not in posted

    def of(self, fleet: Fleet) -> Notices | None:
        """Return the notices of a fleet, with the more urgent one of each VM; None without any."""
        posted = sorted(self._in_force(fleet), key=lambda one: one[1] is NoticeType.PREEMPT)
        return Notices(dict(posted), self._early_percent) if posted else None

    def _in_force(self, fleet: Fleet) -> dict[tuple[str, NoticeType], datetime]:
        now, posted = self._clock.now, self._posted.get(fleet.ref.id.lower(), {})
        return {key: at for key, at in posted.items() if abs(now - at) < LIFETIME}
