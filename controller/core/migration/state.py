"""The progress of a migration, what stops it, and how old VMs count against new ones.

The old VMs at the beginning are worth as much as the VMs that the fleet lacked then. So ten small VMs can give way to four large
ones, and the other way round. Replicas that are added later come on top, unless they correct a number that awaits an approval.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.disruption.windows import next_slot
from controller.core.migration.record import MAX_LEFT_OFF, Record, key_of, read_kept, read_record
from controller.core.model.reasons import Blocked, Prevented
from controller.core.model.tags import HOLD, MIGRATE_TO, parse_hold
from controller.core.protection.limits import is_large_deletion
from controller.spec.values import Direction
from providers.base import Health, LockLevel, PowerState, ProvisioningState

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping
    from datetime import datetime

    from controller.core.model.observed import Observed
    from controller.spec.values import Fleet, Migration
    from providers.migration import OldSet, OldVm

_OFF = frozenset(
    {PowerState.STOPPING, PowerState.STOPPED, PowerState.DEALLOCATING, PowerState.DEALLOCATED}
)


@dataclass(frozen=True, slots=True)
class State:
    """A migration at one observation. ``fleet`` has all its replicas and the budget of its spec.

    ``record`` is None if the migration has not begun and cannot begin. ``old`` is None if the old set is unknown.
    """

    fleet: Fleet
    migration: Migration
    record: Record | None
    old: OldSet | None
    obstacle: Blocked | None
    now: datetime

    @property
    def vms(self) -> tuple[OldVm, ...]:
        """The old VMs."""
        return self.old.vms if self.old else ()

    @property
    def marks(self) -> dict[str, datetime | None]:
        """The recorded marks of the old VMs that exist, by name."""
        found = self.record.marks if self.record else {}
        return {one.name: found[key] for one in self.vms if (key := key_of(one.name)) in found}

    @property
    def is_undone(self) -> bool:
        """Whether the way back has ended, and the spec asks for nothing else."""
        is_back = self.migration.direction is Direction.BACK
        return is_back and self.record is not None and self.record.is_undone

    def returnable(self) -> list[OldVm]:
        """Return the old VMs that are on, or that the way back would start."""
        left_off = self.record.left_off if self.record else frozenset()
        there = (
            one for one in self.vms if one.provisioning_state is not ProvisioningState.DELETING
        )
        return [one for one in there if is_on(one) or key_of(one.name) not in left_off]

    def works(self, vm: OldVm) -> bool:
        """Whether an old VM would serve if it was not drained."""
        is_probed = self.record is not None and self.record.is_probed
        is_healthy = vm.health is Health.HEALTHY or (vm.health is Health.UNKNOWN and not is_probed)
        is_ready = vm.provisioning_state in {
            ProvisioningState.SUCCEEDED,
            ProvisioningState.UPDATING,
        }
        return is_healthy and is_ready and vm.power_state is PowerState.RUNNING

    def serving(self) -> list[OldVm]:
        """Return the old VMs that certainly serve."""
        marks = self.marks
        return [
            one
            for one in self.vms
            if self.works(one) and all(one.traffic.values()) and one.name not in marks
        ]

    def old_needed(self, new: int) -> int:
        """Return how many old VMs are needed beside this many new ones."""
        old, span = self._scale()
        lacking = max(0, self.fleet.count - new)
        return min(old, -(-old * lacking // max(1, span)))

    def new_needed(self, on: int) -> int:
        """Return how many new VMs are needed beside this many old ones."""
        old, span = self._scale()
        return self.fleet.count - span * min(max(0, on), old) // max(1, old)

    def _scale(self) -> tuple[int, int]:
        record = self.record or Record("", 0, 0, 0)
        return record.old, max(0, self.fleet.count - own_vms(self.fleet, record))


def own_vms(fleet: Fleet, record: Record) -> int:
    """Return the number of VMs that replace no old one, which the way back keeps."""
    return record.new if record.worth is None else max(record.new, fleet.count - record.worth)


def is_on(vm: OldVm) -> bool:
    """Whether an old VM runs, or may."""
    return vm.power_state not in _OFF and vm.provisioning_state is not ProvisioningState.DELETING


def may_serve(vm: OldVm) -> bool:
    """Whether an old VM runs and is not known to be unhealthy, such as one with a failed extension."""
    is_there = vm.provisioning_state not in {ProvisioningState.CREATING, ProvisioningState.DELETING}
    return is_there and vm.power_state is PowerState.RUNNING and vm.health is not Health.UNHEALTHY


def needs_old_set(fleet: Fleet, observed: Observed) -> bool:
    """Whether a pass reads the old set."""
    if fleet.migration is None or fleet.absent:
        return False
    record = read_record(observed, fleet.migration)
    return not (record and record.is_done) or fleet.migration.direction is Direction.BACK


def read_state(fleet: Fleet, migration: Migration, observed: Observed, existing: int) -> State:
    """Combine the record with the observation. ``existing`` is the number of VMs that the fleet has."""
    record, old, now = read_record(observed, migration), observed.old_set, observed.observed_at
    if record and record.is_undone and existing > own_vms(fleet, record):
        # Azure may list a new VM only after the way back seemed to have ended.
        record = replace(record, is_undone=False)
    if not needs_old_set(fleet, observed):
        return State(fleet, migration, record, None, None, now)
    if old is None:
        if record and observed.old_set_error == "":
            gone = replace(record, on=0)
            is_back = migration.direction is Direction.BACK
            return State(
                fleet, migration, gone, None, _unread(migration, "") if is_back else None, now
            )
        return State(
            fleet, migration, record, None, _unread(migration, observed.old_set_error), now
        )
    obstacle = next(_obstacles(fleet, migration, old, is_new=record is None), None)
    on = sum(map(is_on, old.vms))
    if record is None and obstacle is None:
        off = [key_of(one.name) for one in old.vms if not is_on(one)][:MAX_LEFT_OFF]
        new = size_before(fleet, observed, existing)
        record = Record(key_of(migration.source), on, new, on, left_off=frozenset(off))
    if record is not None:
        is_probed = record.is_probed or any(one.health is not Health.UNKNOWN for one in old.vms)
        record = replace(record, old=max(record.old, on), on=on, is_probed=is_probed)
        record = _with_worth(fleet, migration, record)
    return State(fleet, migration, record, old, obstacle, now)


def size_before(fleet: Fleet, observed: Observed, existing: int) -> int:
    """Return the number of VMs that a fleet keeps until its migration begins. Those that it has lost meanwhile count."""
    return max(existing, min(fleet.count, read_kept(observed)))


def _with_worth(fleet: Fleet, migration: Migration, record: Record) -> Record:
    """Record what the old VMs are worth. It follows the spec while it is nothing, or so little that it awaits an approval."""
    is_untouched = record.on == record.old and not record.marks
    is_large = is_large_deletion(record.old - (record.worth or 0), record.old + record.new)
    # The way back ends what was accepted, but leaves the time of its last start.
    has_begun = record.accepted or record.last_begun
    is_open = is_untouched and migration.direction is not Direction.BACK
    if record.worth is not None and is_open and is_large and not has_begun:
        # An override is no correction: its VMs come on top.
        return replace(record, worth=max(0, fleet.replicas - record.new))
    if record.worth is None or (is_open and record.worth == 0):
        return replace(record, worth=max(0, fleet.count - record.new))
    return record


def _unread(migration: Migration, error: str | None) -> Blocked:
    words = "was not observed" if error is None else f"cannot be read: {error}"
    if error == "":
        words = "does not exist; correct or remove spec.migrateFrom"
    return Blocked(Prevented.OLD_SET, f"the old set {migration.name} {words}")


def _obstacles(
    fleet: Fleet, migration: Migration, old: OldSet, *, is_new: bool
) -> Iterator[Blocked]:
    name, source = f"the old set {migration.name}", migration.source
    if old.is_flexible:
        words = f"{name} has Flexible orchestration; take over its VMs with the command `import`"
        yield Blocked(Prevented.OLD_SET, words)
    wanted = f"{fleet.ref.resource_group}/{fleet.ref.name}"
    if _tag(old.tags, MIGRATE_TO).strip().lower() != wanted.lower():
        command = f"az tag update --operation Merge --tags '{MIGRATE_TO}={wanted}' --resource-id '{source}'"
        yield Blocked(
            Prevented.NO_CONSENT, f"the owner of {name} must allow the migration: `{command}`"
        )
    if old.autoscale is None:
        yield Blocked(
            Prevented.OLD_SET, f"the identity may not list the autoscale settings of {name}"
        )
    for setting in old.autoscale or ():
        command = f"az monitor autoscale update --enabled false --ids '{setting}'"
        yield Blocked(
            Prevented.OLD_SET, f"Azure autoscale would add and delete VMs of {name}: `{command}`"
        )
    if old.repairs_itself:
        command = f"az vmss update --enable-automatic-repairs false --ids '{source}'"
        yield Blocked(
            Prevented.OLD_SET, f"automatic repairs could delete drained VMs of {name}: `{command}`"
        )
    if old.locks is None:
        yield Blocked(Prevented.LOCKS_UNREADABLE, f"the locks of {name} could not be read")
    if unknown := [one.name for one in old.vms if one.power_state is PowerState.UNKNOWN]:
        words = f"Azure shows no power state for {unknown[0]} of {name}"
        yield Blocked(Prevented.POWER_UNKNOWN, words)
    # If all are off, as after a migration whose record was lost, the way back starts none anyway.
    if is_new and MAX_LEFT_OFF < sum(not is_on(one) for one in old.vms) < len(old.vms):
        words = f"more than {MAX_LEFT_OFF} VMs of {name} are off; delete or start them first"
        yield Blocked(Prevented.OLD_SET, words)


def _tag(found: Mapping[str, str], name: str) -> str:
    return next((value for key, value in found.items() if key.lower() == name), "")


def protection(state: State, vm: OldVm) -> Blocked | None:
    """Return what keeps an old VM running."""
    if lock := lock_on(state, vm, *LockLevel):
        return lock
    if vm.is_protected:
        return Blocked(Prevented.PROTECTED, "it has Azure's instance protection", vm.name)
    for found in (vm.tags, state.old.tags if state.old else {}):
        hold = parse_hold({name.lower(): value for name, value in found.items()}.get(HOLD))
        if hold and (hold.until is None or hold.until > state.now):
            return Blocked(Prevented.HELD, f"held by {hold.owner}", vm.name, hold.until)
    if vm.is_ephemeral:
        words = "its ephemeral OS disk would not survive a deallocation; delete the VM yourself"
        return Blocked(Prevented.OLD_SET, words, vm.name)
    return None


def lock_on(state: State, vm: OldVm, *levels: LockLevel) -> Blocked | None:
    """Return a lock of these levels on an old VM, above it or on its set."""
    ids = (f"{vm.id.lower()}/", f"{state.migration.source.lower()}/")
    for lock in (state.old.locks if state.old else None) or ():
        scope = lock.scope.rstrip("/")
        if lock.level in levels and any(one.startswith(f"{scope.lower()}/") for one in ids):
            return Blocked(
                Prevented.LOCKED, f"{lock.level} lock on {scope.rpartition('/')[2]}", vm.name
            )
    return None


def closed_window(state: State) -> Blocked | None:
    """Return that no work may begin now, because no window stays open for long enough."""
    update, drain = state.fleet.update, state.fleet.drain
    if update.windows is None:
        return None
    minutes = update.progress_deadline_minutes + (drain.timeout_minutes if drain else 0)
    opens = next_slot(update.windows, state.now, timedelta(minutes=minutes))
    if opens is not None and opens <= state.now:
        return None
    return Blocked(Prevented.WINDOW, "the migration waits for a maintenance window", until=opens)


def budget_of(fleet: Fleet) -> tuple[int, int]:
    """Return how many VMs old and new together may have in addition, and how many may be missing. Percentages are of all pools."""
    given = fleet.update.max_unavailable
    missing = given.rounded_down(fleet.count) if given else 0
    return max(fleet.update.max_surge.rounded_up(fleet.count), 0 if missing else 1), missing
