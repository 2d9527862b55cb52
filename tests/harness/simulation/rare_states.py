"""States that a fleet reaches in years, or by an unusual action of people, as events of a run.

VMs that fail a resize or a start long after their creation, single VMs without a power state, a fleet that is switched off
for the night, copied VMs, lost tags, adopted VMs, removed extensions, pools that are exchanged or removed, and errors of
Azure that are in no list.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.model import tags
from controller.core.model.serials import serial_of
from controller.core.model.set_up import parse_set_up
from providers.base import PowerState, ScaleSetSnapshot
from providers.errors import Rejected
from providers.simulated.world import events
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.records import PlannedFailure, Problem
from providers.simulated.world.scenario import ForeignInstance
from tests.harness.simulation.options import Fault
from tests.harness.simulation.spec_text import DesiredFleet

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.base import ScaleSetRef
    from providers.simulated.world.records import InstanceRecord
    from tests.harness.simulation.world import World

_YEARS_SECONDS = 400 * 86_400.0
_OWN_IMAGE = "providers/Microsoft.Compute/images/own"
_OWN_VMS = "db"
_UNLISTED = "NewlyInventedErrorOfAzure"
_LOWEST_FOR_NIGHT = 3
"""A fleet with fewer VMs does not look switched off."""

_Identity = tuple[str, float]


def _identity(vm: InstanceRecord) -> _Identity:
    """A scale set that has lost its tags can give the name of a deleted VM to a new one."""
    return vm.key, vm.created_at


class RareStates:
    """Performs the events, and ends what they have left when the faults end.

    ``commit`` commits a changed spec.
    """

    def __init__(self, world: World, commit: Callable[[DesiredFleet], object]) -> None:
        self._world = world
        self._commit = commit
        self._power_hidden: dict[str, float] = {}
        self._shown_without_power: dict[str, float] = {}
        self._lost_tags: dict[_Identity, Mapping[str, str]] = {}
        self._switched_off: set[_Identity] = set()
        self._own = 0
        self.actions: dict[Fault, Callable[[], None]] = {
            Fault.OLD_VM_FAILS: self.fail_old_vm,
            Fault.POWER_HIDDEN: self.hide_power_states,
            Fault.SWITCHED_OFF: self.switch_off,
            Fault.COPIED: self.copy_vm,
            Fault.TAGS_LOST: self.lose_tags,
            Fault.ADOPTION: self.adopt,
            Fault.EXTENSION_REMOVED: self.remove_extension,
            Fault.POOLS: self.edit_pools,
        }

    # ---- Azure

    def fail_old_vm(self) -> None:
        """A VM that has run for a year fails a resize, and still runs, or fails a start, and is off."""
        one = self._choose()
        if one is None or not self._world.checker.is_set_up(one):
            return
        now, is_resize = self._world.now, self._world.rng.random() < 0.5
        problem = Problem("OverconstrainedAllocationRequest", "The size is not available.", now)
        old = replace(one, created_at=now - _YEARS_SECONDS, problem=problem)
        self._world.checker.note_foreign_change(one.name)
        phase = Phase.DEGRADED if is_resize else Phase.START_FAILED
        self._world.region.world.begin(old, phase, now)

    def hide_power_states(self) -> None:
        """Azure shows no power state of one to three VMs for some minutes."""
        rng = self._world.rng
        for one in filter(None, [self._choose() for _ in range(rng.randint(1, 3))]):
            self._power_hidden[one.name.lower()] = self._world.now + rng.uniform(30, 900)

    def hides_power(self, name: str, since: float) -> bool:
        """Whether a VM was shown without a power state at or after a time."""
        shown_at = self._shown_without_power.get(name.lower())
        return shown_at is not None and shown_at >= since

    def as_shown(self, seen: ScaleSetSnapshot) -> ScaleSetSnapshot:
        """Return an observation without the power states that Azure does not show now."""
        now = self._world.now
        hidden = {name for name, until in self._power_hidden.items() if until > now}
        if not hidden or not self._world.faults_enabled:
            return seen
        listed = {one.name.lower() for one in seen.instances}
        self._shown_without_power |= dict.fromkeys(hidden & listed, now)
        shown = (
            replace(one, power_state=PowerState.UNKNOWN) if one.name.lower() in hidden else one
            for one in seen.instances
        )
        return replace(seen, instances=tuple(shown))

    def refuse_creation(self) -> None:
        """Refuse a creation with a code that is in no list."""
        raise Rejected(_UNLISTED, "The request cannot be completed.")

    def let_creation_fail(self, ref: ScaleSetRef, name: str, code: str = _UNLISTED) -> None:
        """Let a creation that was accepted fail, by default with a code that is in no list."""
        world = self._world.region.world
        record = world.vms.member(ref, name)
        if record is not None and record.life.phase is Phase.CREATING:
            problem = Problem(code, "The request cannot be completed.", self._world.now)
            fate = PlannedFailure(Phase.CREATING, Phase.CREATE_FAILED, problem)
            world.begin(replace(record, fate=fate), Phase.CREATING, self._world.now)

    # ---- people and VMs

    def switch_off(self) -> None:
        """Switch off all VMs of a fleet, and start them again later."""
        ref = self._world.random_fleet()
        there = [one for one in self._running() if one.ref == ref]
        if len(there) < _LOWEST_FOR_NIGHT:
            return
        for one in there:
            self._switched_off.add(_identity(one))
            self._world.checker.note_foreign_change(one.name)
            self._world.region.world.begin(one, Phase.DEALLOCATING, self._world.now)
        self._world.later(self._world.rng.uniform(120, 1800), self.switch_on)

    def switch_on(self) -> None:
        """Start all VMs that were switched off."""
        world = self._world.region.world
        world.run_due_events()
        for record in list(world.vms):
            if _identity(record) in self._switched_off and record.life.phase is not Phase.DELETING:
                self._world.checker.by_people.add(record.name.lower())
                world.begin(record, Phase.STARTING, self._world.now)
        self._switched_off.clear()

    def copy_vm(self) -> None:
        """Copy a VM with its tags into the same scale set."""
        one = self._choose()
        if one is None or one.name.lower() in self._world.checker.copies:
            return
        self._own += 1
        name = f"{one.name}-copy{self._own}"
        self._world.checker.copies.add(name.lower())
        self._join(one.ref, name, one.tags)

    def lose_tags(self) -> None:
        """A nightly job replaces the tags of a VM or of a whole fleet. A user restores them later."""
        one, rng = self._choose(), self._world.rng
        if one is None:
            return
        is_whole = rng.random() < 0.5
        for record in [r for r in self._running() if r.ref == one.ref] if is_whole else [one]:
            self._lost_tags.setdefault(_identity(record), record.tags)
            self._store(record, {"cost-centre": "4711"})
        self._world.later(rng.uniform(60, 1200), self.restore_tags)

    def restore_tags(self) -> None:
        """Restore all lost tags."""
        for record in list(self._world.region.world.vms):
            if _identity(record) in self._lost_tags:
                self._store(record, {**record.tags, **self._lost_tags[_identity(record)]})
                self._world.checker.note_pool(record.ref, record.name)
        self._lost_tags.clear()

    def adopt(self) -> None:
        """A person creates a VM in a scale set and has it adopted, in half of the cases in addition to the others."""
        world = self._world
        desired = world.desired[world.rng.choice(sorted(world.desired))]
        ref = next(one for one in world.refs if one.name == desired.scale_set)
        # A VM without the disks of a slot would stop its fleet until a person removes it.
        is_possible = not (desired.traits.quorum or desired.traits.slots)
        if ref.id.lower() not in world.region.world.sets or not is_possible:
            return
        self._own += 1
        name = f"{_OWN_VMS}{self._own}"
        self._join(ref, name, {})
        vm = world.region.world.vms.member(ref, name)
        if vm and world.options.traits.replaces_adopted:
            # Only what Azure shows is compared, so without an image it may be up to date.
            storage = {"imageReference": {"id": f"{ref.resource_group_id}/{_OWN_IMAGE}"}}
            world.region.world.store(
                replace(vm, document={**vm.document, "storageProfile": storage})
            )
        more = world.rng.randrange(2) if desired.replicas else 0
        world.checker.adopted.add(name)
        world.checker.by_people.add(name)
        self._commit(
            replace(desired, adopt=(*desired.adopt, name), replicas=desired.replicas + more)
        )

    def remove_extension(self) -> None:
        """Remove the extensions of a VM that has had all of them."""
        one = self._choose()
        # Without its probe, a VM would never count as serving again.
        if one is None or not one.extensions or self._world.options.traits.health:
            return
        world, serial = self._world.region.world, serial_of(one.name)
        known = parse_set_up(world.sets[one.ref.id.lower()].tags.get(tags.SET_UP))
        if known and serial and serial < known.below and serial not in known.pending:
            self._world.checker.without_extensions.add(one.name.lower())
            world.store(replace(one, extensions=(), etag=one.etag + 1))

    # ---- people and specs

    def edit_pools(self) -> None:
        """Exchange the numbers of the pools, or remove the last one."""
        world = self._world
        desired = world.desired[world.rng.choice(sorted(world.desired))]
        numbers = tuple(desired.numbers.values())
        if len(numbers) < 2 or not sum(numbers):
            return
        if world.rng.random() < 0.5 or desired.traits.quorum or not sum(numbers[:-1]):
            self._commit(replace(desired, shares=numbers[::-1]))
            return
        left = replace(desired.traits, pools=len(numbers) - 1)
        self._commit(replace(desired, shares=numbers[:-1], replicas=sum(numbers[:-1]), traits=left))

    # ---- the end of the faults

    def end(self) -> None:
        """Start what was switched off, and restore lost tags."""
        self.switch_on()
        self.restore_tags()

    # ---- helpers

    def _running(self) -> list[InstanceRecord]:
        self._world.region.world.run_due_events()
        there = sorted(self._world.region.world.vms, key=lambda one: one.key)
        return [
            one
            for one in there
            if one.life.phase is Phase.RUNNING and tags.is_owned(one.ref, one.tags)
        ]

    def _choose(self) -> InstanceRecord | None:
        found = self._running()
        return self._world.rng.choice(found) if found else None

    def _store(self, record: InstanceRecord, new: Mapping[str, str]) -> None:
        self._world.region.world.store(replace(record, tags=new, etag=record.etag + 1))

    def _join(self, ref: ScaleSetRef, name: str, own: Mapping[str, str]) -> None:
        world = self._world
        event = ForeignInstance(0, name, zone=world.rng.choice("123"), scale_set=ref.name, tags=own)
        events.apply(world.region.world, event, world.now)
        # Only the list shows a VM that no process has created.
        world.last_late_arrival = max(world.last_late_arrival, world.now + world.options.list_lag)
