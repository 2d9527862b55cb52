"""The eviction notices of a run. They enter a daemon behind the proof of their sender, which has stories of its own."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from controller.core.model.spot_notices import NoticeType
from controller.core.requeue.schedule import Urgency
from controller.engine.spot_notices.inbox import Inbox
from providers.simulated.world import events
from providers.simulated.world.scenario import Eviction

if TYPE_CHECKING:
    from controller.engine.system.clock import Clock
    from providers.base import ScaleSetRef
    from providers.simulated.world.records import InstanceRecord
    from tests.harness.simulation.process import Process
    from tests.harness.simulation.world import World

_REPEAT_SECONDS = 60
_VALID_SECONDS = 180
_OLD_ENOUGH_SECONDS = 7200.0
"""Early notices have no effect on a VM in its first hour."""


class Notices:
    """``sent`` are the names of the VMs that have had a notice, and its type."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._inboxes: dict[Process, Inbox] = {}
        self.sent: set[tuple[str, NoticeType]] = set()
        self._ends: dict[str, float] = {}

    def is_preempted(self, name: str, at: float) -> bool:
        """Whether a ``Preempt`` notice of a VM may have been valid at this time or since."""
        return at <= self._ends.get(name, -1.0)

    def inbox_of(self, process: Process, clock: Clock) -> Inbox:
        """Return the empty inbox of a new daemon."""
        inbox = Inbox(clock, early_percent=50)
        if self._world.options.traits.notices:
            self._inboxes[process] = inbox
        return inbox

    def announce(self, kind: NoticeType, ref: ScaleSetRef) -> bool:
        """Let some Spot VMs post a notice for minutes. Then Azure evicts them; after an early notice, it may not."""
        world, rng, now = self._world, self._world.rng, self._world.checker.moment(ref)
        spot = [now.vms[name] for name in sorted(now.proven) if now.vms[name].eviction_policy]
        for vm in rng.sample(spot, min(len(spot), rng.choice([1, 1, 2, 3]))):
            if kind is NoticeType.EARLY:
                world.region.world.store(
                    replace(vm, created_at=min(vm.created_at, -_OLD_ENOUGH_SECONDS))
                )
            self.sent.add((vm.name, kind))
            seconds = rng.choice([30, 150, 400])
            if kind is NoticeType.PREEMPT:
                end = world.now + seconds + _VALID_SECONDS
                self._ends[vm.name] = max(end, self._ends.get(vm.name, end))
            for delay in range(0, seconds, _REPEAT_SECONDS):
                world.later(delay, partial(self._post, vm, kind))
            if kind is NoticeType.PREEMPT or rng.random() < 0.5:
                world.later(seconds, partial(self._evict, vm.name))
        return bool(spot)

    def _post(self, sender: InstanceRecord, kind: NoticeType) -> None:
        world = self._world
        fleet, vm = world.spec_of(sender.ref), world.checker.record(sender.ref, sender.name)
        if fleet is None or vm is None or not events.can_be_evicted(vm):
            return
        for process, service in world.controllers.services.items():
            is_managed = service.store.fleet(fleet.ref.id.lower()) is not None
            inbox = self._inboxes.get(process)
            if is_managed and inbox and inbox.add(fleet, vm.unique_id, kind):
                service.daemon.queue.add(fleet.ref.id.lower(), Urgency.CHANGE)
                world.rates.notice_arrived(process, fleet.ref)

    def _evict(self, name: str) -> None:
        events.apply(self._world.region.world, Eviction(0, instance=name), self._world.now)
