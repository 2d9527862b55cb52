"""The state of the region, and the changes that happen over time.

Nothing runs in the background: ``run_due_events`` applies everything that was due by now, in order.
"""

from __future__ import annotations

import heapq
from dataclasses import replace
from typing import TYPE_CHECKING

from providers.base import ProvisioningState
from providers.simulated.world import attachments, error_texts, events, locks, resources
from providers.simulated.world.capacity import zone_is_down
from providers.simulated.world.faults import Faults, failed_allocation
from providers.simulated.world.lifecycle import STARTING_UP, TRANSITIONS, Phase
from providers.simulated.world.records import (
    CurrentPhase,
    DeletedInstance,
    LockRecord,
    PastOperation,
)
from providers.simulated.world.scenario import Allocation
from providers.simulated.world.vm_index import VmIndex

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from providers.base import ScaleSetRef
    from providers.simulated.world.clock import VirtualClock
    from providers.simulated.world.records import (
        InstanceRecord,
        OrphanRecord,
        PlannedFailure,
        ScaleSetRecord,
    )
    from providers.simulated.world.rng import SeededRng
    from providers.simulated.world.saved_state import Saved
    from providers.simulated.world.scenario import Scenario

    type TransitionListener = Callable[[str, InstanceRecord | ScaleSetRecord | None, float], None]

_EVENT = "event:"
_REMEMBERED_VMS = 1000


class World:
    """The state of the region.

    Attributes:
        recently_deleted: Deleted VMs that lists may still contain.
        operations_of_deleted: The operations that the last deleted VMs had, by name in lower case.
        documents: JSON documents of resources that only the emulator knows, by key.
        on_transition: Called when a VM or scale set changes its phase, with its key, its new record (None: deleted)
            and the time.
        changes: Number of changes so far, including those by the passage of time.
        turn: Sequence number of the last change.
        pending: Indexes of the scenario's events whose time has not come.
        waiting: Indexes of events whose time has come but whose target does not exist yet.
    """

    def __init__(self, clock: VirtualClock, rng: SeededRng, scenario: Scenario) -> None:
        self.clock = clock
        self.rng = rng
        self.scenario = scenario
        self.faults = Faults(scenario)
        self.vms = VmIndex()
        self.sets: dict[str, ScaleSetRecord] = {}
        self.recently_deleted: list[DeletedInstance] = []
        self.orphans: dict[str, OrphanRecord] = {}
        self.own_locks: list[LockRecord] = []
        self.documents: dict[str, Mapping[str, object]] = {}
        self.operations_of_deleted: dict[str, tuple[str, ...]] = {}
        self.on_transition: TransitionListener | None = None
        self.changes = 0
        self.turn = 0
        self.events = events.planned(scenario)
        self.pending = list(range(len(self.events)))
        self.waiting: list[int] = []
        self._agenda: list[tuple[float, int, str]] = []
        self.rebuild_agenda()

    def rebuild_agenda(self) -> None:
        """Rebuild the agenda from the current state."""
        first = -len(self.events)
        self._agenda = [
            (self.events[index].at, first + index, f"{_EVENT}{index}") for index in self.pending
        ]
        for record in self.vms:
            if record.life.due is not None:
                self._agenda.append((record.life.due, record.life.turn, record.key))
        for scale_set in self.sets.values():
            if scale_set.due is not None:
                self._agenda.append((scale_set.due, scale_set.turn, scale_set.key))
        heapq.heapify(self._agenda)

    def restore(self, saved: Saved, records: Mapping[str, InstanceRecord]) -> None:
        """Load a saved state and the VMs, by key. The clock and the random numbers are restored by the caller."""
        self.turn, self.changes = saved.turn, saved.changes
        self.vms = VmIndex.of(records)
        self.sets = {record.key: record for record in saved.sets}
        self.recently_deleted = list(saved.ghosts)
        self.orphans = {orphan.id.lower(): orphan for orphan in saved.leftovers}
        self.own_locks = list(saved.locks)
        self.documents = dict(saved.documents)
        self.operations_of_deleted = dict(saved.operations_of_deleted)
        counts = (saved.calls, saved.creations, saved.installations, saved.deletions)
        self.faults = Faults(self.scenario, *counts)
        self.pending, self.waiting = list(saved.pending), list(saved.waiting)
        self.rebuild_agenda()

    def use(self, scenario: Scenario) -> None:
        """Replace the scenario. Its times count from the region's start.

        Events that the old scenario has in common with the new one and that have happened do not happen again. New
        events whose time has passed happen at once. Counts of faults start again at zero. The same scenario changes
        nothing.
        """
        if scenario == self.scenario:
            return
        self.run_due_events()
        still_open = {*self.pending, *self.waiting}
        over = [event for index, event in enumerate(self.events) if index not in still_open]
        self.scenario = scenario
        self.faults = Faults(scenario)
        self.events = events.planned(scenario)
        self.pending = [index for index, event in enumerate(self.events) if event not in over]
        self.waiting = []
        self.changes += 1
        self.rebuild_agenda()

    def run_due_events(self) -> None:
        """Apply everything that was due by now."""
        now = self.clock.elapsed
        while self._agenda and self._agenda[0][0] <= now:
            due, turn, key = heapq.heappop(self._agenda)
            if key.startswith(_EVENT):
                self._happen(int(key.removeprefix(_EVENT)), due)
            else:
                self._step(key, turn, due)
        if self.recently_deleted:
            self.recently_deleted = [
                deleted for deleted in self.recently_deleted if deleted.until > now
            ]
        self.waiting = [
            index for index in self.waiting if not events.apply(self, self.events[index], now)
        ]

    def next_turn(self) -> int:
        """A new sequence number. Changes that are due at the same time happen in this order."""
        self.turn += 1
        self.changes += 1
        return self.turn

    def begin(self, record: InstanceRecord, phase: Phase, at: float) -> InstanceRecord:
        """Start a phase of a VM and schedule its end."""
        due = self._end_of(phase, record.fate, at)
        life = CurrentPhase(phase, due, self.next_turn())
        begun = self.store(replace(record, life=life, etag=record.etag + 1))
        self._notify(begun.key, begun, at)
        return begun

    def begin_operation(
        self, record: InstanceRecord, operation: str, phase: Phase, at: float
    ) -> None:
        """Start the phase of an operation, and add the operation to the VM's history."""
        history = (*record.operations, PastOperation(operation, at))
        self.begin(replace(record, operations=history), phase, at)

    def store(self, record: InstanceRecord) -> InstanceRecord:
        """Store a VM."""
        self.changes += 1
        self.vms.put(record)
        if record.life.due is not None:
            heapq.heappush(self._agenda, (record.life.due, record.life.turn, record.key))
        return record

    def store_set(self, record: ScaleSetRecord, seconds: tuple[float, float] | None) -> None:
        """Store a scale set. Its state ends after ``seconds`` (a range), or never (None)."""
        turn = self.next_turn()
        due = None if seconds is None else self.clock.elapsed + self.rng.uniform(*seconds)
        record = replace(record, due=due, turn=turn)
        self.sets[record.key] = record
        if due is not None:
            heapq.heappush(self._agenda, (due, turn, record.key))

    def existing_set(self, ref: ScaleSetRef) -> ScaleSetRecord:
        """The scale set. Raises ``NotFound``."""
        record = self.sets.get(ref.id.lower())
        if record is None:
            raise error_texts.resource_missing(
                "virtualMachineScaleSets", ref.name, ref.resource_group
            )
        return record

    def preempt(self, ref: ScaleSetRef) -> None:
        """Cancel a running batch deletion of a scale set: VMs that still exist return to their former phase."""
        for record in self.vms.members(ref):
            if record.batch is None or record.former is None:
                continue
            former = record.former
            due = None if former.due is None else max(former.due, self.clock.elapsed)
            life = CurrentPhase(former.phase, due, self.next_turn())
            returned = self.store(replace(record, life=life, batch=None, former=None))
            self._notify(returned.key, returned, self.clock.elapsed)

    def locks(self) -> list[LockRecord]:
        """All current locks, including those of the scenario."""
        now = self.clock.elapsed
        found = list(self.own_locks)
        for number, fault in enumerate(self.scenario.locks, start=1):
            if not fault.at <= now < fault.until:
                continue
            scopes = (
                [fault.scope]
                if fault.scope is not None
                else [
                    record.id
                    for record in self.vms
                    if fault.instance is not None
                    and record.name.casefold() == fault.instance.casefold()
                ]
            )
            found += [LockRecord(f"scenario-{number}", fault.level, scope) for scope in scopes]
        return found

    def _end_of(self, phase: Phase, fate: PlannedFailure | None, at: float) -> float | None:
        edge = TRANSITIONS.get(phase)
        if edge is None:
            return None
        seconds = self.rng.uniform(*edge.seconds)
        if fate is not None and fate.after is phase:
            if fate.to is None:
                return None
            seconds = fate.seconds or seconds
        return at + seconds

    def _happen(self, index: int, at: float) -> None:
        self.changes += 1
        self.pending.remove(index)
        if not events.apply(self, self.events[index], at):
            self.waiting.append(index)

    def _step(self, key: str, turn: int, at: float) -> None:
        record = self.vms.get(key)
        if record is not None and record.life.turn == turn:
            self._advance(record, at)
        scale_set = self.sets.get(key)
        if scale_set is not None and scale_set.turn == turn:
            self._advance_set(scale_set, at)

    def _advance(self, record: InstanceRecord, at: float) -> None:
        phase, fate = record.life.phase, record.fate
        if phase is Phase.DELETING:
            self._remove(record, at)
            return
        if phase in STARTING_UP and zone_is_down(self.scenario, record.zone, at):
            after = Phase.STARTING if phase is Phase.STARTING else Phase.CREATING
            fate = replace(failed_allocation(Allocation.ZONAL, after), after=phase)
        to, problem = TRANSITIONS[phase].to, None
        if fate is not None and fate.after is phase and fate.to is not None:
            to = fate.to
            problem = replace(fate.problem, at=at) if fate.problem is not None else None
        if to is not Phase.PROVISIONING_OS:
            fate = None
        self.begin(replace(record, fate=fate, problem=problem), to, at)

    def _remove(self, record: InstanceRecord, at: float) -> None:
        self.next_turn()
        existing_locks = self.locks()
        locked = frozenset(
            resource.id
            for resource in record.resources
            if locks.is_delete_locked(existing_locks, resource.id)
        )
        everything = self.faults.keeps_all_resources(record, at)
        for orphan in resources.remaining_after(record, locked, at, everything=everything):
            self.orphans[orphan.id.lower()] = orphan
        attachments.release(self, record, at)
        self.vms.drop(record)
        self._remember_operations(record)
        self.recently_deleted.append(DeletedInstance(record, at + self.scenario.list_lag))
        self._touch(record.ref)
        self._notify(record.key, None, at)

    def _remember_operations(self, record: InstanceRecord) -> None:
        remembered = self.operations_of_deleted
        if record.operations:
            remembered[record.name.lower()] = tuple(one.operation for one in record.operations)
        if len(remembered) > _REMEMBERED_VMS:
            del remembered[next(iter(remembered))]

    def _touch(self, ref: ScaleSetRef) -> None:
        # Azure changes the scale set's etag when a batch deletion is complete.
        scale_set = self.sets.get(ref.id.lower())
        if scale_set is not None and not any(member.batch for member in self.vms.members(ref)):
            self.sets[scale_set.key] = replace(scale_set, etag=scale_set.etag + 1)

    def _advance_set(self, record: ScaleSetRecord, at: float) -> None:
        self.next_turn()
        if record.state is ProvisioningState.DELETING:
            del self.sets[record.key]
        else:
            state = ProvisioningState.SUCCEEDED
            self.sets[record.key] = replace(record, state=state, due=None, etag=record.etag + 1)
        self._notify(record.key, self.sets.get(record.key), at)

    def _notify(self, key: str, record: InstanceRecord | ScaleSetRecord | None, at: float) -> None:
        if self.on_transition is not None:
            self.on_transition(key, record, at)
