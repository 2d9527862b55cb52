"""The cloud's own protection of instances from scale-in."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol, runtime_checkable

if TYPE_CHECKING:
    from collections.abc import Sequence

    from providers.base import ScaleSetRef


@runtime_checkable
class ProtectionReader(Protocol):
    """A provider that can read the cloud's own protection of instances. Providers need not have this method."""

    async def protected_instances(
        self, ref: ScaleSetRef, names: Sequence[str]
    ) -> frozenset[str] | None:
        """Return which of these instances the cloud protects from scale-in; None if that cannot be read."""
        ...
