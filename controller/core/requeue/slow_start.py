"""How many VM creations may be in progress at once.

``elapsed`` is a monotonic time in seconds.
"""

from __future__ import annotations

from dataclasses import dataclass

FIRST_CREATIONS = 4.0
MOST_CREATIONS = 64.0
"""Creations that may be in progress at once: at the start, and at most."""

FORGOTTEN_SECONDS = 300.0
"""After this long without a creation the window starts again at its first size."""


@dataclass(frozen=True, slots=True)
class SlowStartWindow:
    """The number of creations that may be in progress at once, as in TCP's slow start.

    Each accepted creation adds one, so the number doubles from round to round. A failed one halves it. ``at`` is
    the time of the last change.
    """

    size: float = FIRST_CREATIONS
    at: float = 0.0

    def before(self, elapsed: float) -> SlowStartWindow:
        """The window for a creation that starts now."""
        return self if elapsed - self.at < FORGOTTEN_SECONDS else SlowStartWindow(at=elapsed)

    def accepted(self, elapsed: float) -> SlowStartWindow:
        """The window after an accepted creation."""
        return SlowStartWindow(min(MOST_CREATIONS, self.size + 1), elapsed)

    def failed(self, elapsed: float) -> SlowStartWindow:
        """The window after a server error, a timeout or a request to slow down."""
        return SlowStartWindow(max(1.0, self.size / 2), elapsed)
