"""A hook runner whose answers a test determines."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from controller.core.model.hooks import HookAnswer, HookResult
from controller.engine.hooks.hook_definition import not_defined

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from datetime import datetime

    from controller.core.model.hooks import HookCall
    from controller.engine.system.clock import Clock
    from controller.spec.values import Fleet


@dataclass(frozen=True, slots=True)
class Called:
    """A call that was made."""

    at: datetime
    fleet: str
    call: HookCall


@dataclass
class ScriptedHooks:
    """Answers by the name of the hook, after ``seconds`` on the clock. Other names are undefined.

    A script is a result, a function of the call, or a list with the results for each id and phase, whose last one is
    repeated. Tests may change ``scripts`` between passes.
    """

    clock: Clock
    scripts: dict[str, HookResult | list[HookResult] | Callable[[HookCall], HookResult]]
    seconds: float = 0.0
    quiet_seconds: int = 0
    message: str = ""
    called: list[Called] = field(default_factory=list)

    async def call(self, fleet: Fleet, calls: Sequence[HookCall]) -> tuple[HookAnswer, ...]:
        results = [self._result(fleet.name, one) for one in calls]
        if calls and self.seconds:
            await self.clock.sleep(self.seconds)
        return tuple(map(self._answer, calls, results, strict=True))

    def _result(self, fleet: str, call: HookCall) -> HookResult:
        script = self.scripts.get(call.hook, HookResult.UNDEFINED)
        if isinstance(script, list):
            before = sum(
                (one.fleet, one.call.hook, one.call.id, one.call.phase)
                == (fleet, call.hook, call.id, call.phase)
                for one in self.called
            )
            script = script[min(before, len(script) - 1)]
        self.called.append(Called(self.clock.now, fleet, call))
        return script if isinstance(script, HookResult) else script(call)

    def _answer(self, call: HookCall, result: HookResult) -> HookAnswer:
        if result is HookResult.UNDEFINED:
            return HookAnswer(call, result, self.clock.now, not_defined(call.hook))
        return HookAnswer(call, result, self.clock.now, self.message, self.quiet_seconds)
