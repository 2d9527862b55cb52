"""Random actions of other people and of Azure: on VMs and the region, and on the specs."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from controller.core.model import tags
from controller.sources.base import SourceErrorCode
from providers.base import Health, LockLevel, PowerOperation
from providers.simulated.world import events
from providers.simulated.world.faults import Faults
from providers.simulated.world.scenario import (
    CapacityLimit,
    CreationFault,
    CreationOutcome,
    DeletionFault,
    Eviction,
    ForeignEdit,
    ForeignInstance,
    Scenario,
    ZoneOutage,
)
from tests.harness.crash import is_off
from tests.harness.simulation.approval_tokens import tokens_for
from tests.harness.simulation.event_loop import pass_time
from tests.harness.simulation.options import Fault
from tests.harness.simulation.process import exponential
from tests.harness.simulation.rare_states import RareStates
from tests.harness.simulation.spec_repository import SECOND
from tests.harness.simulation.spec_text import DesiredFleet, with_replicas

if TYPE_CHECKING:
    from providers.simulated.world.records import InstanceRecord
    from tests.harness.simulation.world import World

_CREATION_FAILURES = (
    CreationOutcome.ALLOCATION_FAILED,
    CreationOutcome.OS_TIMED_OUT,
    CreationOutcome.EXTENSION_FAILED,
    CreationOutcome.STUCK,
)


class OtherActors:
    """Performs each action at the rate that the options set."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._locks = 0
        self.rare = RareStates(world, self.commit_spec)
        self.actions: dict[Fault, Callable[[], None]] = {
            Fault.LOCK: self.lock,
            Fault.HOLD: self.hold,
            Fault.FOREIGN_EDIT: self.foreign_edit,
            Fault.FOREIGN_VM: self.foreign_vm,
            Fault.EVICTION: self.evict,
            Fault.ZONE_OUTAGE: self.zone_outage,
            Fault.CAPACITY: self.limit_capacity,
            Fault.QUOTA: self.limit_quota,
            Fault.CREATION: self.fail_creations,
            Fault.ORPHANS: self.leave_orphans,
            Fault.GROUP_DELETED: self.delete_group,
            Fault.AUTOSCALER: self.autoscale,
            Fault.EDIT: self.edit,
            Fault.TORN: self.truncate_file,
            Fault.VANISHED: self.delete_file,
            Fault.REVERTED: self.force_push_old_commit,
            Fault.OVERLAPPING: self.claim_twice,
            Fault.SOURCE_GONE: self.break_source,
            Fault.TOMBSTONE: self.toggle_deletion,
            **self.rare.actions,
        }

    async def repeat(self, fault: Fault, action: Callable[[], None]) -> None:
        """Repeat one kind of action at random intervals."""
        world = self._world
        while True:
            await pass_time(exponential(world.rng, world.options.strength(fault)))
            action()
            world.record.hit(f"fault {fault}")
            world.record.line(world.now, "people", fault)

    # ---- in the region

    def lock(self) -> None:
        """Create a lock on a random scope, and delete it after some time."""
        world = self._world
        ref = world.random_fleet()
        scopes = [ref.resource_group_id, ref.id]
        for record in self._members():
            scopes += [record.id, *(part.id for part in record.resources)]
        level = world.rng.choice([LockLevel.CAN_NOT_DELETE] * 3 + [LockLevel.READ_ONLY])
        scope = world.rng.choice(scopes[2:] or scopes) if world.rng.random() < 0.8 else scopes[0]
        self._locks += 1
        name = f"lock-{self._locks}"
        world.region.add_lock(level, scope, name)
        world.lock_times[name] = world.now
        world.later(world.rng.uniform(10, 600), lambda: world.region.remove_lock(scope, name))

    def hold(self) -> None:
        """Put a hold on a VM, with or without an end."""
        record = self._random_member()
        if record is not None:
            end = self._world.region.clock.at(self._world.now + self._world.rng.uniform(60, 900))
            words = self._world.rng.choice(
                [
                    "owner=ops",
                    f"owner=ops;until={end.isoformat()};reason=debugging",
                    "owner=x;until=?",
                ]
            )
            self.edit_vm(record, ForeignEdit(0, record.name, {tags.HOLD: words}))

    def foreign_edit(self) -> None:
        """Stop, restart, tag or delete a VM, make it unhealthy, or remove its owner tag."""
        record = self._random_member()
        if record is None:
            return
        rng = self._world.rng
        edit = rng.choice(
            [
                ForeignEdit(0, record.name, delete=True),
                ForeignEdit(0, record.name, health=Health.UNHEALTHY),
                ForeignEdit(0, record.name, operation=PowerOperation.POWER_OFF),
                ForeignEdit(0, record.name, operation=PowerOperation.DEALLOCATE),
                ForeignEdit(0, record.name, operation=PowerOperation.RESTART),
                ForeignEdit(0, record.name, {"cost-centre": str(rng.randrange(9))}),
                ForeignEdit(0, record.name, {tags.OWNER: None}),
            ]
        )
        self.edit_vm(record, edit)

    def foreign_vm(self) -> None:
        """Add a foreign VM to a scale set, in some cases with a name like ours."""
        world = self._world
        ref = world.random_fleet()
        name = world.rng.choice(["jumpbox", f"{ref.name}-000900", f"{ref.name}-vm"])
        events.apply(world.region.world, ForeignInstance(0, name, scale_set=ref.name), world.now)

    def autoscale(self) -> None:
        """Act as a second autoscaler on the same scale set: add foreign VMs, or delete any VMs."""
        world, rng = self._world, self._world.rng
        ref, count = world.random_fleet(), self._world.rng.randrange(1, 4)
        there = [record for record in self._members() if record.ref == ref]
        if rng.random() < 0.5:
            for record in rng.sample(there, min(count, len(there))):
                self.edit_vm(record, ForeignEdit(0, record.name, delete=True))
            return
        for _ in range(count):
            name = f"{ref.name}_{rng.getrandbits(32):08x}"
            events.apply(
                world.region.world, ForeignInstance(0, name, scale_set=ref.name), world.now
            )

    def evict(self) -> None:
        """Evict Spot VMs: one, those of a zone, or all."""
        rng = self._world.rng
        zone = rng.choice([None, None, "1", "2"])
        event = Eviction(0, zone=zone, count=rng.choice([None, 1, 2]))
        events.apply(self._world.region.world, event, self._world.now)

    def zone_outage(self) -> None:
        """Let a zone fail for some minutes."""
        now, rng = self._world.now, self._world.rng
        outage = ZoneOutage(rng.choice("123"), now, now + rng.uniform(60, 900))
        self.change_scenario(zone_outages=(*self._scenario.zone_outages, outage))

    def limit_capacity(self) -> None:
        """Limit the capacity of a zone or of the region for some minutes."""
        now, rng = self._world.now, self._world.rng
        limit = CapacityLimit(
            instances=rng.randrange(3),
            zone=rng.choice(["1", "2", None]),
            since=now,
            until=now + rng.uniform(60, 900),
        )
        self.change_scenario(capacity=(*self._scenario.capacity, limit))

    def limit_quota(self) -> None:
        """Reduce the core quota of the subscription."""
        self.limit_cores(self._world.rng.choice([2, 6, 10]))

    def limit_cores(self, cores: int) -> None:
        """Set the core quota, unless it is 0 for good."""
        self.change_scenario(quotas={"cores": cores, **self._world.lasting.quotas})

    def fail_creations(self) -> None:
        """Let the next creations fail."""
        rng = self._world.rng
        fault = CreationFault(
            rng.choice(_CREATION_FAILURES), rng.choice([1, 2, 4]), at=self._world.now
        )
        self.change_scenario(creations=(fault,))

    def leave_orphans(self) -> None:
        """Let the next deletions leave NICs and disks behind."""
        fault = DeletionFault(self._world.rng.choice([1, 3]), at=self._world.now)
        self.change_scenario(deletions=(fault,))

    def delete_group(self) -> None:
        """Delete everything in the resource group."""
        world = self._world.region.world
        for record in list(world.vms):
            world.vms.drop(record)
        world.sets.clear()
        world.orphans.clear()
        world.changes += 1
        self._world.checker.reset_names()

    # ---- in the specs

    def edit(self) -> None:
        """Edit the replicas of a spec, or only an annotation."""
        world = self._world
        desired_fleet = self._random_fleet()
        rng = world.rng
        if rng.random() < 0.2:
            changed = replace(desired_fleet, annotation=f"edit {len(world.repository.commits)}")
        else:
            number = rng.randrange(world.options.max_replicas + 1)
            changed = replace(with_replicas(desired_fleet, number, rng), absent=False)
        self._commit_and_maybe_approve(changed)

    def toggle_deletion(self) -> None:
        """Change a fleet to ``state: Absent``, or back."""
        desired_fleet = self._random_fleet()
        self.commit_spec(replace(desired_fleet, absent=not desired_fleet.absent))

    def truncate_file(self) -> None:
        """Commit a truncated file."""
        world = self._world
        files = dict(world.repository.now.files)
        if not files:
            return
        name = world.rng.choice(sorted(files))
        text = files[name]
        files[name] = text[: world.rng.randrange(max(1, len(text)))]
        self._world.commit(files)
        self._fix_specs_later()

    def delete_file(self) -> None:
        """Delete a file."""
        files = dict(self._world.repository.now.files)
        if not files:
            return
        files.pop(self._world.rng.choice(sorted(files)))
        self._world.commit(files)
        self._fix_specs_later()

    def claim_twice(self) -> None:
        """Commit a second spec for the same scale set, with another name and other replicas."""
        desired_fleet = self._random_fleet()
        other = with_replicas(desired_fleet, self._world.rng.randrange(3), self._world.rng)
        other = replace(other, name=f"{desired_fleet.name}{SECOND}")
        self._world.commit({**self._world.repository.now.files, "zz-copy.yaml": other.text})
        self._fix_specs_later()

    def force_push_old_commit(self) -> None:
        """Make an old commit the current one, as a forced push does."""
        world = self._world
        world.repository.force_push(
            world.rng.randrange(world.repository.oldest, len(world.repository.commits))
        )
        world.record_commit()
        world.notify_watchers()
        self._fix_specs_later()

    def break_source(self) -> None:
        """Make the source unreadable for some time."""
        world, rng = self._world, self._world.rng
        codes = [SourceErrorCode.UNSETTLED, SourceErrorCode.MISSING, SourceErrorCode.UNREADABLE]
        world.repository.error = rng.choice(codes)
        world.notify_watchers()

        def back() -> None:
            world.repository.error = None
            world.notify_watchers()

        world.later(rng.uniform(5, 300), back)

    def _fix_specs_later(self) -> None:
        self._world.later(self._world.rng.uniform(30, 400), self._world.fix_specs)

    def _commit_and_maybe_approve(self, desired_fleet: DesiredFleet) -> None:
        """Commit a spec and, in half of the cases, the approval of the removals that it causes."""
        if not self.commit_spec(desired_fleet):
            return
        world = self._world
        fleet = next(
            (
                f
                for f in world.repository.known.values()
                if f.spec_digest in world.digests_now and f.ref.name == desired_fleet.scale_set
            ),
            None,
        )
        if fleet is not None and world.rng.random() < 0.5:
            approved = replace(
                desired_fleet,
                approval=tokens_for(world.region, fleet, every=True),
            )
            world.approvals.add(fleet.spec_digest)
            self.commit_spec(approved)

    def commit_spec(self, *changed: DesiredFleet) -> bool:
        """Commit changed specs, and return whether that was done: people do not commit what ``validate`` rejects."""
        world = self._world
        if not all(map(world.repository.accepts, changed)):
            return False
        world.desired |= {desired.scale_set: desired for desired in changed}
        files = {f"{desired.scale_set}.yaml": desired.text for desired in changed}
        self._world.commit({**world.repository.now.files, **files})
        return True

    def _random_fleet(self) -> DesiredFleet:
        world = self._world
        return world.desired[world.rng.choice(sorted(world.desired))]

    # ---- helpers

    def _members(self) -> list[InstanceRecord]:
        vms = (vm for vm in self._world.region.world.vms if vm.ref.name in self._world.desired)
        return sorted(vms, key=lambda one: one.key)

    def _random_member(self) -> InstanceRecord | None:
        found = self._members()
        return self._world.rng.choice(found) if found else None

    def edit_vm(self, record: InstanceRecord, edit: ForeignEdit) -> None:
        if edit.tags.get(tags.HOLD) is None:
            self._world.checker.note_foreign_change(record.name)
        if edit.operation and is_off(record):
            # It no longer shows its failure, and a pass may already be creating another VM in its place.
            self._world.checker.by_people.add(record.name.lower())
        events.apply(self._world.region.world, edit, self._world.now)

    @property
    def _scenario(self) -> Scenario:
        return self._world.region.scenario

    def change_scenario(self, **changes: Any) -> None:
        self.use_scenario(replace(self._scenario, **changes))

    def use_scenario(self, scenario: Scenario) -> None:
        region = self._world.region
        region.world.run_due_events()
        region.world.scenario = scenario
        region.world.faults = Faults(scenario)
