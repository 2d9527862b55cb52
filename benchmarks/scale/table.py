"""The size of the benchmark, and its results."""

from __future__ import annotations

from dataclasses import dataclass

from benchmarks.page import amount


@dataclass(frozen=True, slots=True)
class Size:
    """The number of fleets, and of the VMs of each."""

    fleets: int = 1000
    members: int = 100

    def __str__(self) -> str:
        return f"{self.fleets:,} fleets of {self.members} VMs"

    @property
    def for_three(self) -> Size:
        """The size for three daemons: three times as many fleets, each with a tenth of the VMs."""
        return Size(3 * self.fleets, max(2, self.members // 10))


@dataclass(frozen=True, slots=True)
class Row:
    """One measured number."""

    what: str
    value: float
    unit: str = "s"

    @property
    def cells(self) -> tuple[str, str]:
        """The title, and the value with its unit."""
        return self.what, f"{amount(self.value)} {self.unit}".strip()
