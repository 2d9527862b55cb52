"""Events in a story: actions of people and of Azure while the controller runs."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace
from datetime import timedelta
from typing import Any

from controller.core.model import tags
from controller.spec.values import DeletionPolicy, Placement, Process, ScaleIn, Suspension
from providers.base import (
    Health,
    InstanceRequest,
    LockLevel,
    PowerOperation,
    Priority,
    ScaleSetRequest,
    TagChange,
)
from providers.simulated.world import events
from providers.simulated.world.scenario import Eviction, ForeignEdit
from tests.harness.builders import D2S
from tests.harness.simulation.approval_tokens import tokens_for
from tests.harness.stories.story_setup import Environment, place_of, with_replicas

Apply = Callable[[Environment], str]


@dataclass(frozen=True, slots=True)
class Trigger:
    """A call of the controller: the n-th of its kind in a pass."""

    call: str
    occurrence: int


@dataclass(frozen=True, slots=True)
class StoryEvent:
    """An event at a time in seconds from the start of the story. ``apply`` performs it and returns its description.

    With a ``trigger`` it happens in the middle of a pass, before the next such call after its time.
    """

    at: float
    apply: Apply
    trigger: Trigger | None = None


def scale(at: float, replicas: int, pool: str = "") -> StoryEvent:
    """Edit the replicas in the spec."""

    def apply(env: Environment) -> str:
        fleet = env.fleet
        before = next(one.replicas for one in fleet.pools if one.name == pool)
        env.set_spec(with_replicas(fleet, replicas, pool))
        where = f" in pool {pool}" if pool else ""
        return f"the spec is edited: replicas {before} -> {replicas}{where}"

    return StoryEvent(at, apply)


def edit_spec(at: float, words: str, **over: Any) -> StoryEvent:
    """Edit other fields of the spec."""

    def apply(env: Environment) -> str:
        env.set_spec(replace(env.fleet, **over))
        return f"the spec is edited: {words}"

    return StoryEvent(at, apply)


def mark_absent(at: float, hold_minutes: int = 10) -> StoryEvent:
    """Set ``state: Absent`` and ``deletionPolicy: Delete``."""

    def apply(env: Environment) -> str:
        ended = replace(
            env.fleet,
            absent=True,
            deletion_policy=DeletionPolicy.DELETE,
            deletion_hold_minutes=hold_minutes,
            spec_digest=f"{hold_minutes}absent".ljust(64, "0"),
        )
        env.set_spec(ended)
        return "the spec is edited: state: Absent, deletionPolicy: Delete"

    return StoryEvent(at, apply)


def suspend(at: float, process: str, seconds: float) -> StoryEvent:
    """Suspend creations or deletions for some seconds."""

    def apply(env: Environment) -> str:
        until = env.region.clock.now + timedelta(seconds=seconds)
        one = Suspension(Process(process), "ana", "audit", until)
        env.set_spec(replace(env.fleet, suspensions=(one,)))
        return f"the spec is edited: ana suspends {process} until {until:%H:%M:%S}"

    return StoryEvent(at, apply)


def cancel_deletion(at: float) -> StoryEvent:
    """Set ``state: Present``."""

    def apply(env: Environment) -> str:
        env.set_spec(replace(env.fleet, absent=False, spec_digest="present".ljust(64, "0")))
        return "the spec is edited: state: Present"

    return StoryEvent(at, apply)


def name_victim(at: float, zone: str) -> StoryEvent:
    """List a VM of this zone in ``scaleIn.remove``."""

    def apply(env: Environment) -> str:
        (record,) = env.choose(zone, 1)
        env.set_spec(replace(env.fleet, scale_in=ScaleIn(remove=(record.name,))))
        return f"the spec is edited: scaleIn.remove names {record.name}"

    return StoryEvent(at, apply)


def exclude_zones(at: float, *zones: str) -> StoryEvent:
    """Exclude zones from the placement."""

    def apply(env: Environment) -> str:
        placement: Placement = replace(env.fleet.placement, excluded=frozenset(zones))
        env.set_spec(replace(env.fleet, placement=placement))
        return f"the spec is edited: zone {', '.join(zones)} is excluded"

    return StoryEvent(at, apply)


def approve(at: float) -> StoryEvent:
    """Approve the plan in the spec."""

    def apply(env: Environment) -> str:
        env.set_spec(replace(env.fleet, approval=tokens_for(env.region, env.fleet)))
        return "the plan is approved"

    return StoryEvent(at, apply)


def lock_vms(at: float, zone: str | None, count: int, trigger: Trigger | None = None) -> StoryEvent:
    """Lock some VMs of a zone (CanNotDelete)."""

    def apply(env: Environment) -> str:
        chosen = env.choose(zone, count)
        for record in chosen:
            env.region.add_lock(LockLevel.CAN_NOT_DELETE, record.id)
        return f"locked (CanNotDelete): {', '.join(sorted(one.name for one in chosen))}"

    return StoryEvent(at, apply, trigger)


def lock_resource_group(at: float, level: LockLevel = LockLevel.CAN_NOT_DELETE) -> StoryEvent:
    """Lock the resource group."""

    def apply(env: Environment) -> str:
        env.region.add_lock(level, env.fleet.ref.resource_group_id)
        return f"the resource group is locked ({level.value})"

    return StoryEvent(at, apply)


def remove_locks(at: float) -> StoryEvent:
    """Remove all locks."""

    def apply(env: Environment) -> str:
        for lock in list(env.region.world.own_locks):
            env.region.remove_lock(lock.scope, lock.name)
        return "all locks are removed"

    return StoryEvent(at, apply)


def hold_vm(at: float, zone: str, seconds: float) -> StoryEvent:
    """Put a hold on a VM for some seconds."""

    def apply(env: Environment) -> str:
        (record,) = env.choose(zone, 1)
        until = env.region.clock.now + timedelta(seconds=seconds)
        words = f"owner=ana;until={until.isoformat(timespec='seconds')};reason=debugging"
        _edit(env, ForeignEdit(0, record.name, tags={tags.HOLD: words}))
        return f"{record.name} gets a hold until {until:%H:%M:%S}"

    return StoryEvent(at, apply)


def evict_spot(at: float, zone: str) -> StoryEvent:
    """Evict all Spot VMs of a zone."""

    def apply(env: Environment) -> str:
        env.region.world.run_due_events()
        eviction = Eviction(at=at, zone=zone)
        events.apply(env.region.world, eviction, env.region.clock.elapsed)
        return f"Azure evicts all Spot VMs in zone {zone}"

    return StoryEvent(at, apply)


def report_unhealthy(at: float, count: int) -> StoryEvent:
    """Let some VMs be reported as unhealthy."""

    def apply(env: Environment) -> str:
        chosen = env.choose(None, count)
        for record in chosen:
            _edit(env, ForeignEdit(0, record.name, health=Health.UNHEALTHY))
        return f"{', '.join(sorted(one.name for one in chosen))} are unhealthy"

    return StoryEvent(at, apply)


def report_healthy(at: float) -> StoryEvent:
    """Let all VMs be reported as healthy."""

    def apply(env: Environment) -> str:
        for record in env.active_members(env.fleet.ref):
            _edit(env, ForeignEdit(0, record.name, health=Health.HEALTHY))
        return "all VMs are healthy again"

    return StoryEvent(at, apply)


def delete_vm(at: float, zone: str) -> StoryEvent:
    """Delete a VM outside Evenkeel."""

    def apply(env: Environment) -> str:
        (record,) = env.choose(zone, 1)
        env.region.delete_one(env.fleet.ref, record.name)
        return f"{record.name} is deleted in the portal"

    return StoryEvent(at, apply)


def hang_deletion(at: float, zone: str) -> StoryEvent:
    """Delete a VM outside Evenkeel, and let the deletion hang."""

    def apply(env: Environment) -> str:
        (record,) = env.choose(zone, 1)
        env.region.delete_one(env.fleet.ref, record.name)
        leaving = env.region.world.vms.find(env.fleet.ref, record.name)
        assert leaving is not None
        # With another turn, the scheduled end of the deletion does not apply.
        life = replace(leaving.life, due=None, turn=env.region.world.next_turn())
        env.region.world.store(replace(leaving, life=life))
        return f"{record.name} is deleted in the portal, and the deletion hangs"

    return StoryEvent(at, apply)


def change_power(at: float, name: str, operation: PowerOperation) -> StoryEvent:
    """Start or stop a VM outside Evenkeel."""

    def apply(env: Environment) -> str:
        env.region.operate(env.fleet.ref, name, operation)
        return f"{name}: {operation.value} is requested"

    return StoryEvent(at, apply)


def add_foreign_vm(at: float, name: str, zone: str) -> StoryEvent:
    """Add a foreign VM to the scale set."""

    def apply(env: Environment) -> str:
        request = InstanceRequest(name, zone, None, D2S, Priority.REGULAR, {"team": "data"}, {})
        env.region.create(env.fleet.ref, request)
        return f"the foreign VM {name} is added to the scale set, in zone {zone}"

    return StoryEvent(at, apply)


def tag_scale_set(at: float) -> StoryEvent:
    """Change a tag of the scale set, which interrupts a running batch deletion."""

    def apply(env: Environment) -> str:
        ref = env.fleet.ref
        group = env.region.observe(ref).scale_set
        if group is None:
            return "the scale set cannot be tagged, because it does not exist"
        written = {**group.tags, "cost-centre": f"{at:.0f}"}
        request = ScaleSetRequest(group.zones, group.fault_domain_count, written)
        env.region.put_set(ref, request, etag=group.etag)
        return "a tag of the scale set is changed"

    return StoryEvent(at, apply)


def hold_orphan(at: float, name: str) -> StoryEvent:
    """Put a hold on an orphaned resource."""

    def apply(env: Environment) -> str:
        for key, left in env.region.world.orphans.items():
            if left.id.endswith(f"/{name}"):
                env.region.sweep(key, TagChange({tags.HOLD: "owner=ana;reason=forensics"}))
        return f"{name} gets a hold"

    return StoryEvent(at, apply)


def add_nat_gateway(at: float) -> StoryEvent:
    """Add a NAT gateway to all known subnets."""

    def apply(env: Environment) -> str:
        scenario = env.region.scenario
        subnets = tuple(replace(one, nat_gateway=True) for one in scenario.subnets)
        env.region.use(replace(scenario, subnets=subnets))
        return "the subnet gets a NAT gateway"

    return StoryEvent(at, apply)


def rename_fleet(at: float, name: str) -> StoryEvent:
    """Rename the fleet; its scale set stays the same."""

    def apply(env: Environment) -> str:
        before = env.fleet.name
        env.set_spec(replace(env.fleet, name=name, spec_digest=name.rjust(64, "0")))
        return f"the spec is edited: metadata.name {before} -> {name}"

    return StoryEvent(at, apply)


def _edit(env: Environment, edit: ForeignEdit) -> None:
    env.region.world.run_due_events()
    events.apply(env.region.world, edit, env.region.clock.elapsed)


def counts_by_place(env: Environment) -> str:
    """Return the VMs of the first fleet by zone or fault domain, the largest number first, such as ``2/2/1``."""
    counts: dict[str, int] = {}
    for record in env.active_members(env.fleet.ref):
        counts[place_of(record)] = counts.get(place_of(record), 0) + 1
    return "/".join(str(number) for number in sorted(counts.values(), reverse=True))
