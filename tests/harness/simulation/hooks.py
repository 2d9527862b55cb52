"""The operator's hooks in a run, and what they have done to the VMs."""

from __future__ import annotations

from dataclasses import replace
from math import inf
from typing import TYPE_CHECKING

from controller.core.model.hooks import HookAnswer, HookPhase, HookResult
from providers.base import Health
from providers.simulated.world import health
from providers.simulated.world.lifecycle import Phase
from tests.harness.simulation.event_loop import pass_time
from tests.harness.simulation.options import Fault, Hooks
from tests.harness.simulation.process import PROCESS

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.core.model.hooks import HookCall
    from controller.spec.values import Fleet
    from providers.base import ScaleSetSnapshot
    from tests.harness.simulation.world import World

_SLOW_SECONDS = 100.0


class SimulatedHooks:
    """Answers calls. ``drained`` are the VMs that a hook has taken out of service, and each process's last answer: whether it was done.

    ``cleaned_up`` are the VMs whose ``Gone`` hook is done.
    """

    def __init__(self, world: World) -> None:
        self._world = world
        self._kind = world.options.hooks
        self._first_calls: dict[str, float] = {}
        self._closed: dict[str, float] = {}
        self._called: dict[str, float] = {}
        self._not_reopened: set[str] = set()
        self._broken_before: set[str] = set()
        self._unhealthy_before: set[str] = set()
        self.drained: dict[str, dict[object, bool]] = {}
        self.cleaned_up: set[str] = set()

    def is_closed(self, name: str) -> bool:
        """Whether a hook has closed a VM for new jobs."""
        return name in self._closed

    def hides_recovery(self, name: str) -> bool:
        """Whether a VM did not work when its drain hook was first called, and no probe can show since then that it does."""
        return self._world.options.hooks_fail_probe and name in self._broken_before

    def prolongs_failed_probe(self, name: str) -> bool:
        """Whether a hook hides the recovery of a VM that reported itself unhealthy. One that was only silent keeps its drain."""
        return self.hides_recovery(name) and name in self._unhealthy_before

    def has_left_closed(self, name: str) -> bool:
        """Whether a VM still fails its probe by a hook whose drain had ended before its restart, because ``Cancel`` has failed."""
        return self._world.options.hooks_fail_probe and name in self._not_reopened

    def as_shown(self, seen: ScaleSetSnapshot) -> ScaleSetSnapshot:
        """Return an observation in which the drained VMs fail their probes, if the hooks of this run work like that."""
        if not (self._world.options.hooks_fail_probe and self.drained):
            return seen
        shown = (
            replace(vm, health=Health.UNHEALTHY)
            if vm.name in self.drained and vm.health is Health.HEALTHY
            else vm
            for vm in seen.instances
        )
        return replace(seen, instances=tuple(shown))

    def forget(self, name: str) -> None:
        """Undo what hooks have done to the VM of this name."""
        self.drained.pop(name, None)
        self._closed.pop(name, None)
        self._called.pop(name, None)
        self._not_reopened.discard(name)
        self._broken_before.discard(name)
        self._unhealthy_before.discard(name)

    async def call(self, fleet: Fleet, calls: Sequence[HookCall]) -> tuple[HookAnswer, ...]:
        """Make the calls. The process may be killed before it gets the answers."""
        world, process = self._world, PROCESS.get()
        assert process is not None
        await process.checkpoint()
        results = [self._result(fleet, one) for one in calls]
        is_slow = world.faults_enabled and self._kind is Hooks.SLOW
        await pass_time(world.rng.uniform(0.1, 19 if is_slow else 1))
        await process.checkpoint()
        world.maybe_kill(process, Fault.CRASH_ANSWERED)
        now = world.region.clock.now
        return tuple(HookAnswer(*pair, now) for pair in zip(calls, results, strict=True))

    def _drain(self, name: str, result: HookResult) -> None:
        self.drained.setdefault(name, {})[PROCESS.get()] = result is HookResult.DONE
        self._called.setdefault(name, self._world.now)
        if result is HookResult.DONE:
            self._closed.setdefault(name, self._world.now)

    def _cancel(self, fleet: Fleet, name: str, result: HookResult, operated_at: float) -> None:
        ended_at = self._closed.get(name, inf)
        if fleet.drain and not fleet.drain.waits:
            # With ``onFailure: Continue``, the timeout ends a drain too.
            ended_at = min(ended_at, self._called.get(name, inf) + 60 * fleet.drain.timeout_minutes)
        if result is HookResult.DONE:
            self.forget(name)
        elif result is HookResult.FAILED and operated_at >= ended_at:
            self._not_reopened.add(name)

    def _result(self, fleet: Fleet, call: HookCall) -> HookResult:
        world, result = self._world, HookResult.DONE
        vm = world.checker.record(fleet.ref, call.member)
        works = vm is not None and world.checker.works(vm)
        if call.phase is HookPhase.ADMIT:
            return HookResult.DONE if works else HookResult.PENDING
        if call.phase is HookPhase.GONE and vm:
            world.report("I40", f"a hook is told that {call.member} is gone, but it exists")
        waited = world.now - self._first_calls.setdefault(f"{fleet.name} {call.id}", world.now)
        kind = self._kind if world.faults_enabled else Hooks.DONE
        if kind is Hooks.SLOW and waited < _SLOW_SECONDS:
            result = HookResult.PENDING
        elif kind is Hooks.FAILING or (kind is Hooks.FLAKY and world.rng.random() < 0.5):
            result = HookResult.FAILED
        if call.phase is HookPhase.DRAIN:
            has_started = vm and vm.life.phase is Phase.RUNNING and world.checker.is_set_up(vm)
            if has_started and not (works or call.member in self.drained):
                self._broken_before.add(call.member)
                if vm and health.of(vm, world.region.scenario, world.now) is Health.UNHEALTHY:
                    self._unhealthy_before.add(call.member)
            self._drain(call.member, result)
        elif call.phase is HookPhase.CANCEL:
            self._cancel(
                fleet, call.member, result, vm.operations[-1].at if vm and vm.operations else -inf
            )
        elif call.phase is HookPhase.GONE and result is HookResult.DONE:
            self.cleaned_up.add(call.member)
        world.record.hit(f"hook {call.phase} {result}")
        world.record.line(world.now, "hook", call.phase, call.member, result)
        return result
