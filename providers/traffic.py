"""Takes instances out of a load balancer's backend pool, and puts them back."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol, runtime_checkable

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from providers.base import Instance, ScaleSetRef


@dataclass(frozen=True, slots=True)
class TrafficChange:
    """Stop new connections to some instances of a load balancer's backend pool, and allow them again to others.

    ``pool`` is the ARM id of the pool. Both mappings have the ``resources`` of each instance, by its name. Existing
    connections stay. Instances that are not in the pool are ignored.
    """

    pool: str
    stop: Mapping[str, tuple[str, ...]]
    restore: Mapping[str, tuple[str, ...]]

    @property
    def names(self) -> tuple[str, ...]:
        """The names of all instances, those to stop first."""
        return tuple({**self.stop, **self.restore})


@runtime_checkable
class TrafficControl(Protocol):
    """A provider that can take instances out of load balancers. Providers need not have these methods."""

    async def traffic(
        self, ref: ScaleSetRef, pool: str, instances: Sequence[Instance]
    ) -> Mapping[str, bool]:
        """Return whether a backend pool may send new connections to each of these instances that is in it, by name."""
        ...

    async def change_traffic(self, ref: ScaleSetRef, change: TrafficChange) -> None:
        """Change one backend pool with one request that overwrites no change by others."""
        ...
