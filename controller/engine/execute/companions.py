"""Sends the steps for data collection rules and backup vaults."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.companions import reads
from providers.errors import CallError, Forbidden, ProviderError, Rejected
from providers.middleware import Middleware

if TYPE_CHECKING:
    from controller.core.model.companions import CompanionMemory, CompanionStep
    from controller.engine.system.clock import Clock
    from controller.spec.values import Fleet
    from providers.base import Provider


class CompanionWriter:
    """Sends the steps of one pass, and keeps their results in ``memory``."""

    def __init__(
        self, fleet: Fleet, provider: Provider, clock: Clock, memory: CompanionMemory
    ) -> None:
        self.memory = memory
        self._fleet = fleet
        self._provider = Middleware(provider)
        self._clock = clock
        self._broken: dict[str, str] = {}

    async def send(self, step: CompanionStep) -> bool:
        """Send a step once, unless its whole rule or vault has failed in this pass. Return whether it was sent.

        Raises ``ProviderError``.
        """
        change, now = step.change, self._clock.now
        if known := self._broken.get(change.resource):
            self.memory = reads.after_failure(self.memory, change, known, now, is_refused=False)
            return False
        try:
            await self._provider.change_companion(self._fleet.ref, change)
        except ProviderError as error:
            is_refused = isinstance(error, Rejected)
            self.memory = reads.after_failure(
                self.memory, change, str(error), now, is_refused=is_refused
            )
            if isinstance(error, CallError | Forbidden):
                self._broken[change.resource] = str(error)
            raise
        self.memory = reads.after_acceptance(self._fleet, self.memory, change, now)
        return True
