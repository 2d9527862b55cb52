"""A fleet for which Azure fails one kind of request, with the conditions that a daemon keeps."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, cast

from controller.engine.daemon.simulation import FleetHistory
from providers.base import Failure, ScaleSetSnapshot
from providers.errors import Conflict, OutcomeUnknown, Rejected, Transient
from providers.middleware import Middleware
from providers.simulated.provider import SimulatedProvider
from tests.harness.running_fleet import RunningFleet, kinds_of

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from controller.core.model.conditions import Condition
    from controller.engine.system.clock import Clock
    from providers.errors import ProviderError
    from providers.middleware import Call, Change


DENIED = Rejected("RequestDisallowedByPolicy", "The resource was disallowed by policy.")
SERVER_ERROR = Transient("InternalServerError", "An unexpected error has occurred.")
BUSY = Conflict("AnotherOperationInProgress", "Another operation is in progress.")
SILENCE = OutcomeUnknown("NoAnswer", "The request was not answered.")


@dataclass(eq=False)
class _Failing(Middleware):
    """Fails one kind of request, or accepts and ignores it if there is no ``error``.

    ``fails_later``: a deletion is accepted, and then its VM shows the error.
    """

    clock: Clock
    kind: str = ""
    error: ProviderError | None = DENIED
    fails_later: bool = False
    loses_next_answer: bool = False
    _failures: dict[str, Failure] = field(default_factory=dict)

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        if self.loses_next_answer and "drain" in dict(kinds_of(change)).values():
            self.loses_next_answer = False
            await call_next()
            raise SILENCE
        if self.kind in {change.call, *dict(kinds_of(change)).values()}:
            if self.error is None:
                return cast("T", None)
            if not self.fails_later:
                raise self.error
            failure = Failure(self.error.code, self.error.message, self.clock.now)
            self._failures |= dict.fromkeys(change.names, failure)
            return cast("T", None)
        return await call_next()

    async def on_read[T](self, call: Call, call_next: Callable[[], Awaitable[T]]) -> T:
        if self.error and self.kind == call:
            raise self.error
        found = await call_next()
        if not isinstance(found, ScaleSetSnapshot):
            return found
        shown = (
            replace(instance, deletion_failure=self._failures.get(instance.name))
            for instance in found.instances
        )
        return replace(found, instances=tuple(shown))


class WatchedFleet(RunningFleet):
    """Fails requests of this ``kind`` once it has converged. ``azure`` can change that."""

    def __init__(self, kind: str, error: ProviderError | None, **spec: Any) -> None:
        self._history: FleetHistory | None = None
        super().__init__(connect=self._connect, drain={"timeoutMinutes": 2}, **spec)
        self.azure.kind, self.azure.error = kind, error

    def _connect(self, region: Any) -> _Failing:
        self.azure = _Failing(SimulatedProvider(region), region.clock)
        return self.azure

    def watch(self, minutes: float) -> list[Condition | None]:
        """Make passes for this long, and return ``Stalled`` after each; None where it is not true."""
        history = self._history = self._history or FleetHistory(self.fleet)
        history.fleet, first = self.fleet, len(self.passes)
        self.run(minutes)
        stalls = []
        for made in self.passes[first:]:
            history.add(made.report)
            stalled = history.condition_history.condition("Stalled")
            stalls.append(stalled if stalled.status == "True" else None)
        return stalls
