"""Calls hooks and stores templates only while this process may change the fleet."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.core.model.hooks import HookAnswer, HookResult
from providers.errors import LeaseLost

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from controller.core.model.hooks import HookCall
    from controller.engine.services import HookRunner, Services, TemplateStore
    from controller.engine.system.clock import Clock
    from controller.spec.values import Fleet, PoolVersion
    from providers.base import ScaleSetRef

CHECK_SECONDS = 1.0
"""How often the right is checked while hooks run. They may take longer than a short lease lasts."""

type Refusal = Callable[[ScaleSetRef], str | None]
"""Returns why a fleet may not be changed now, or None."""


def fenced_services(services: Services, refusal: Refusal, clock: Clock) -> Services:
    """Return services that change nothing while there is a refusal. Templates can always be read."""
    hooks, templates = services.hooks, services.templates
    return replace(
        services,
        hooks=None if hooks is None else _FencedHooks(hooks, refusal, clock),
        templates=None if templates is None else _FencedTemplates(templates, refusal),
    )


@dataclass(frozen=True, slots=True)
class _FencedHooks:
    """A refusal cancels running calls. They count as pending, because the hook has not failed."""

    hooks: HookRunner
    refusal: Refusal
    clock: Clock

    async def call(self, fleet: Fleet, calls: Sequence[HookCall]) -> tuple[HookAnswer, ...]:
        if (why := self.refusal(fleet.ref)) is not None:
            return self._pending(calls, f"not called: {why}")
        running = asyncio.create_task(self.hooks.call(fleet, calls))
        try:
            while why is None:
                await asyncio.wait([running], timeout=CHECK_SECONDS)
                if running.done():
                    return running.result()
                why = self.refusal(fleet.ref)
        finally:
            if running.cancel():
                await asyncio.wait([running])
        return self._pending(calls, f"cancelled: {why}")

    def _pending(self, calls: Sequence[HookCall], message: str) -> tuple[HookAnswer, ...]:
        return tuple(HookAnswer(one, HookResult.PENDING, self.clock.now, message) for one in calls)


@dataclass(frozen=True, slots=True)
class _FencedTemplates:
    templates: TemplateStore
    refusal: Refusal

    async def read(self, ref: ScaleSetRef) -> tuple[PoolVersion, ...]:
        return await self.templates.read(ref)

    async def write(self, ref: ScaleSetRef, versions: Sequence[PoolVersion]) -> None:
        if (why := self.refusal(ref)) is not None:
            raise LeaseLost("Withheld", why)
        await self.templates.write(ref, versions)
