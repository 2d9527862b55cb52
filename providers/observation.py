"""Reads besides ``Provider.observe``: a part of one scale set, and the list of all scale sets."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol, runtime_checkable

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.base import ScaleSet, ScaleSetRef, ScaleSetSnapshot


@runtime_checkable
class PartReader(Protocol):
    """A provider whose ``observe`` has parts that cost fewer requests. Providers need not have these methods."""

    async def observe_scale_set(self, ref: ScaleSetRef) -> ScaleSet | None:
        """Read only the scale set; None if it does not exist."""
        ...

    async def observe_instances(
        self, ref: ScaleSetRef, known: ScaleSetSnapshot
    ) -> ScaleSetSnapshot:
        """List the instances. The scale set and the locks of its resource group are those of ``known``."""
        ...


@runtime_checkable
class ScaleSetLister(Protocol):
    """A provider that can list the scale sets of a subscription. Providers need not have this method."""

    async def scale_sets(self, subscription: str) -> Mapping[ScaleSetRef, Mapping[str, str]]:
        """Return the tags of each scale set that the identity may read."""
        ...
