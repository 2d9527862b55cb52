"""The operator's waves, and the limit of fleets that roll out at once."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from collections.abc import Mapping


class Selector(Protocol):
    """Selects fleets."""

    def matches(self, labels: Mapping[str, str]) -> bool:
        """Whether a fleet with these labels is selected."""
        ...


@dataclass(frozen=True, slots=True)
class Wave:
    """Fleets that roll out together. Later waves wait until all of them have been done for ``bake``."""

    selector: Selector
    bake: timedelta = timedelta()
    text: str = ""
    """The selector as it was written."""


@dataclass(frozen=True, slots=True)
class Policy:
    """Waves in their order, and the most fleets that roll out at once; None: no limit."""

    waves: tuple[Wave, ...] = ()
    max_rolling: int | None = None

    def wave_of(self, labels: Mapping[str, str]) -> int:
        """Return the first wave that selects a fleet, from 0. Fleets that none selects come after the last."""
        found = (number for number, one in enumerate(self.waves) if one.selector.matches(labels))
        return next(found, len(self.waves))

    def bake_of(self, wave: int) -> timedelta:
        """Return how long a wave must have been done."""
        return self.waves[wave].bake if wave < len(self.waves) else timedelta()

    def selector_of(self, wave: int) -> str:
        """Say which fleets a wave has."""
        text = self.waves[wave].text if wave < len(self.waves) else ""
        return text or ("other fleets" if wave else "all fleets")

    def name_of(self, wave: int) -> str:
        """Return how messages call a wave: ``wave 1 (env=dev)``."""
        return f"wave {wave + 1} ({self.selector_of(wave)})"
