"""What a pass uses besides the cloud: the operator's hooks, and the store of earlier templates."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.core.model.hooks import HookAnswer, HookCall
    from controller.spec.values import Fleet, PoolVersion
    from providers.base import ScaleSetRef


class HookRunner(Protocol):
    """Calls hooks."""

    async def call(self, fleet: Fleet, calls: Sequence[HookCall]) -> tuple[HookAnswer, ...]:
        """Make all calls in parallel, and return an answer for each within 20 seconds. Raises nothing."""
        ...


class TemplateStore(Protocol):
    """Keeps the templates and sizes that the pools of a fleet had before, for rollbacks. They may contain secrets."""

    async def read(self, ref: ScaleSetRef) -> tuple[PoolVersion, ...]:
        """Return what was written last; nothing if nothing was. Raises ``ProviderError`` if that is unknown."""
        ...

    async def write(self, ref: ScaleSetRef, versions: Sequence[PoolVersion]) -> None:
        """Replace what is stored, as a whole or not at all. Raises ``ProviderError``."""
        ...


@dataclass(frozen=True, slots=True)
class Services:
    """Without ``hooks``, none is called. Without ``templates``, only this process remembers earlier ones."""

    hooks: HookRunner | None = None
    templates: TemplateStore | None = None


NO_SERVICES = Services()
