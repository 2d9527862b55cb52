"""Values of ``providers.base`` as version 0.1.0 built them, for providers written against it."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.base import ScaleSetSnapshot

if TYPE_CHECKING:
    from datetime import datetime

    from providers.base import Instance, Lock, OrphanedResource, ScaleSet


class GroupSnapshot(ScaleSetSnapshot):
    """A snapshot whose fields ``scale_set`` and ``orphans`` are given as ``group`` and ``leftovers``."""

    def __init__(
        self,
        observed_at: datetime,
        group: ScaleSet | None,
        instances: tuple[Instance, ...],
        locks: tuple[Lock, ...] | None,
        complete: bool = True,
        leftovers: tuple[OrphanedResource, ...] | None = None,
    ) -> None:
        super().__init__(observed_at, group, instances, locks, complete, leftovers)

    @property
    def group(self) -> ScaleSet | None:
        """The scale set."""
        return self.scale_set

    @property
    def leftovers(self) -> tuple[OrphanedResource, ...] | None:
        """The orphaned resources."""
        return self.orphans
