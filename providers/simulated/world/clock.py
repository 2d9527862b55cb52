"""The virtual clock of the region. It advances only when a caller advances it."""

from __future__ import annotations

from datetime import datetime, timedelta


class VirtualClock:
    """A clock in UTC that started at ``start`` and has run for ``elapsed`` seconds."""

    def __init__(self, start: datetime, elapsed: float = 0.0) -> None:
        if start.utcoffset() != timedelta(0):
            raise ValueError(f"the clock needs an aware start in UTC, not {start!r}")
        self.start = start
        self.elapsed = elapsed

    @property
    def now(self) -> datetime:
        """The current time."""
        return self.at(self.elapsed)

    def at(self, elapsed: float) -> datetime:
        """The time ``elapsed`` seconds after the start."""
        return self.start + timedelta(seconds=elapsed)

    def advance(self, seconds: float) -> None:
        """Let this many seconds pass. Raises ``ValueError`` for a negative number."""
        if seconds < 0:
            raise ValueError(f"a clock cannot advance by {seconds} seconds")
        self.elapsed += seconds

    def advance_to(self, moment: datetime) -> None:
        """Advance to ``moment``; do nothing if it is past."""
        self.elapsed = max(self.elapsed, (moment - self.start).total_seconds())

    async def sleep(self, seconds: float) -> None:
        """Advance the clock and return at once."""
        self.advance(max(0.0, seconds))
