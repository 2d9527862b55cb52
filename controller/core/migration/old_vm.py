"""The next step for one marked VM of the old set: on its way out of service, or back into it.

Out: no new connections, the hooks or the timeout, deallocation, and then the admin state is reset, so that nothing of the drain
remains. Back: start, the hooks, connections.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.context import hook_answers
from controller.core.context.memory_updates import failure_of
from controller.core.gate import old_set
from controller.core.migration.record import key_of
from controller.core.migration.state import lock_on
from controller.core.model import tag_values
from controller.core.model.hooks import HookCall, HookPhase, HookResult
from controller.core.model.reasons import Blocked, Prevented
from controller.spec.values import Action
from providers.base import LockLevel, PowerState, ProvisioningState
from providers.migration import OldVmAction

if TYPE_CHECKING:
    from datetime import datetime

    from controller.core.migration.state import State
    from controller.core.model.disruptions import Migrate
    from controller.core.model.observed import Memory
    from controller.spec.values import Drain
    from providers.migration import OldVm

_CHANGING = frozenset({PowerState.STARTING, PowerState.STOPPING, PowerState.DEALLOCATING})


@dataclass(frozen=True, slots=True)
class Next:
    """What a pass does for a marked VM, or what it waits for. With neither, the mark ends.

    ``since`` is the start of its drain, and ``id_time`` the time in the ``id`` of its hook calls.
    """

    step: Migrate | None = None
    waits: Blocked | None = None
    calls: tuple[HookCall, ...] = ()
    since: datetime | None = None
    id_time: datetime | None = None

    @property
    def is_finished(self) -> bool:
        """Whether the mark ends."""
        return self.step is None and self.waits is None


@dataclass(frozen=True, slots=True)
class MarkedVm:
    """An old VM with a recorded mark. ``may_be_drained``: its backend pools may have been changed."""

    state: State
    memory: Memory
    vm: OldVm
    may_be_drained: bool = False

    def leave(self, why: str) -> Next:
        """Continue to take a VM that is on out of service."""
        drain = self.state.fleet.drain
        drained = self._drain(drain, why) if drain else Next()
        if not drained.is_finished:
            return drained
        off = self._power(OldVmAction.DEALLOCATE, why)
        return replace(drained, step=off.step, waits=off.waits)

    def stay_off(self) -> Next:
        """Finish the work on a VM that is off."""
        if self.vm.power_state in _CHANGING:
            return self._waits(Prevented.IN_PROGRESS, f"it is {self.vm.power_state}")
        # A refusal must not stop the migration: the VM is off either way.
        pools, _ = self._pools(enabled=True)
        return (
            Next(self._step(OldVmAction.ALLOW_TRAFFIC, "it is off, so its drain ends", pools))
            if pools
            else Next()
        )

    def start(self) -> Next:
        """Start a VM that is off."""
        if lock := lock_on(self.state, self.vm, LockLevel.READ_ONLY):
            return Next(waits=lock)
        return self._power(OldVmAction.START, "the spec has `migration: Back`")

    def restore(self) -> Next:
        """Put a VM that is on back into service. Its hooks come first, so that it gets no connections before it is ready."""
        if self.vm.power_state is not PowerState.RUNNING:
            return self._waits(Prevented.IN_PROGRESS, f"it is {self.vm.power_state}")
        calls = self._calls(HookPhase.CANCEL, "cancel", None)
        for call in calls:
            answer = hook_answers.last_answer(self.memory, call)
            if waits := hook_answers.cancel_wait(self.state.fleet, call, answer):
                return Next(waits=replace(waits, instance=self.vm.name), calls=calls)
        pools, refused = self._pools(enabled=True)
        if pools:
            return Next(
                self._step(OldVmAction.ALLOW_TRAFFIC, "it is needed again", pools), calls=calls
            )
        if refused and (self.may_be_drained or not all(self.vm.traffic.values())):
            return self._waits(Prevented.DRAIN_STUCK, refused)
        return Next(calls=calls)

    def _drain(self, drain: Drain, why: str) -> Next:
        now, record = self.state.now, self.state.record
        recorded = record.ids.get(key_of(self.vm.name)) if record else None
        id_time = recorded or tag_values.next_minute(now)
        begins = Next(id_time=id_time if drain.hooks else None)
        pools, refused = self._pools(enabled=False)
        if pools:
            return replace(begins, step=self._step(OldVmAction.STOP_TRAFFIC, why, pools))
        if drain.hooks and not recorded:
            return replace(
                begins, waits=Blocked(Prevented.DRAINING, "the drain begins", self.vm.name)
            )
        since = tag_values.not_later(self.state.marks[self.vm.name], now) or tag_values.next_minute(
            now
        )
        deadline = since + timedelta(minutes=drain.timeout_minutes)
        calls = self._calls(HookPhase.DRAIN, tag_values.format_time(id_time), deadline)
        waits = self._hook_wait(drain, calls, deadline)
        if not calls and (refused or self.vm.traffic) and now < deadline:
            waits = Blocked(
                Prevented.DRAINING,
                refused or "existing connections get time to end",
                self.vm.name,
                deadline,
            )
        elif not calls and refused and drain.waits:
            waits = Blocked(Prevented.DRAIN_STUCK, refused, self.vm.name)
        return replace(begins, waits=waits, calls=calls, since=since)

    def _hook_wait(
        self, drain: Drain, calls: tuple[HookCall, ...], deadline: datetime
    ) -> Blocked | None:
        """Only answers of this pass count, because a VM may have got new work since an earlier one."""
        now, name = self.state.now, self.vm.name
        for call in calls:
            answer = hook_answers.last_answer(self.memory, call)
            words, is_done = hook_answers.describe(call, answer), hook_answers.is_done(answer)
            is_overdue = (
                answer is not None and now >= deadline and answer.result is not HookResult.DONE
            )
            if (answer and answer.result is HookResult.UNDEFINED) or (is_overdue and drain.waits):
                return Blocked(Prevented.DRAIN_STUCK, words, name)
            is_over = now >= deadline and not drain.waits
            if not (hook_answers.is_current(answer, now) and (is_done or is_over)):
                return Blocked(
                    Prevented.DRAINING, words, name, deadline if now < deadline else None
                )
        return None

    def _calls(
        self, phase: HookPhase, suffix: str, deadline: datetime | None
    ) -> tuple[HookCall, ...]:
        drain, vm = self.state.fleet.drain, self.vm
        return tuple(
            HookCall(
                hook, phase, f"{vm.name}-{suffix}", vm.name, deadline=deadline, member_id=vm.id
            )
            for hook in (drain.hooks if drain else ())
        )

    def _pools(self, *, enabled: bool) -> tuple[tuple[str, ...], str]:
        """Return the backend pools to change now, and why others cannot be read or changed."""
        pools = tuple(pool for pool, found in self.vm.traffic.items() if found is not enabled)
        if pools and (refusal := self._refusal(Action.DRAIN)):
            return (), refusal.detail
        return pools, self.state.old.traffic_error if self.state.old and self.vm.pools else ""

    def _power(self, action: OldVmAction, why: str) -> Next:
        refusal = self._refusal(failure_kind(action))
        return Next(waits=refusal) if refusal else Next(self._step(action, why))

    def _refusal(self, action: Action) -> Blocked | None:
        failure = failure_of(self.memory, failure_subject(self.vm, action), action)
        if failure is None or failure.until <= self.state.now:
            return None
        if not (failure.is_refusal or self.vm.provisioning_state is ProvisioningState.FAILED):
            return None  # Azure has accepted the request, and shows no failure.
        return Blocked(Prevented.REFUSED, failure.detail, self.vm.name, failure.until)

    def _step(self, action: OldVmAction, why: str, pools: tuple[str, ...] = ()) -> Migrate:
        return old_set.step(self.state, self.vm, action, why, pools)

    def _waits(self, reason: Prevented, words: str) -> Next:
        return Next(waits=Blocked(reason, words, self.vm.name))


def failure_kind(action: OldVmAction) -> Action:
    """Return the action under which a refused request is remembered."""
    kinds = {OldVmAction.DEALLOCATE: Action.DEALLOCATE, OldVmAction.START: Action.START}
    return kinds.get(action, Action.DRAIN)


def failure_subject(vm: OldVm, action: Action) -> str:
    """Return the subject under which it is remembered."""
    return f"{vm.id.lower()}/{action}"
