"""How the work on a fleet must end: it matches its spec, or it has stopped for a true reason, which is reported."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field, replace
from datetime import timedelta
from functools import cached_property
from typing import TYPE_CHECKING

from controller.core.cost.record import parse_record
from controller.core.disruption.disruption_records import records_by_name
from controller.core.disruption.operations_record import key_of_operation, parse_operations
from controller.core.disruption.quarantine_record import read_entries
from controller.core.disruption.streaks import parse_streaks
from controller.core.model import tag_values, tags
from controller.core.model.conditions import ConditionStatus
from controller.core.model.disruptions import Stage
from controller.core.model.hooks import HookResult
from controller.core.model.reasons import Prevented, Reason
from controller.core.model.serials import serial_of
from controller.core.protection.data_disks import has_data_disks
from controller.core.rollout.image_history import order
from controller.core.rollout.progress import Pause, State
from controller.core.stateful.names import DiskName, Slot
from controller.spec.values import Action, WhenUnsatisfiable
from providers.base import Priority
from providers.simulated.world import attachments
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.scenario import TemplateOutcome
from tests.harness.simulation.invariants.counts import wrong_count
from tests.harness.simulation.moments import (
    DEALLOCATED,
    REGULAR_PRICE,
    domain_of,
    is_being_updated,
    is_in_lost_zone,
    least_cost,
    limits_of,
    pool_of,
    protected_by,
    recorded_count,
    slot_number,
    version_in,
    version_of,
    with_fewest_vms,
    with_most_vms,
)
from tests.harness.simulation.old_set import old_ref
from tests.harness.simulation.options import Coordination, Event, Fault
from tests.harness.simulation.spec_text import MANAGED_LOCK, SCARCE_FAMILY

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping

    from controller.core.model.conditions import Condition
    from controller.core.model.steps import Plan
    from controller.engine.pass_report import PassReport
    from controller.spec.values import Fleet, Pool
    from providers.simulated.world.records import InstanceRecord
    from tests.harness.simulation.moments import Moment
    from tests.harness.simulation.world import World

_OFF = frozenset({Phase.STOPPED, Phase.DEALLOCATED})
_REBALANCING = frozenset({Reason.MISPLACED, Reason.SPOT_RETURN})
_PACING = frozenset({Prevented.PER_HOUR, Prevented.COOLDOWN})
_WITHOUT_PLACE = frozenset({Prevented.PROMISE, Prevented.SPREAD, Prevented.PROBING})
_OF_REFUSALS = frozenset({"NoCapacity", "Quota", "FailedCreate"})
_NEVER_CHANGED = frozenset({"Outdated", "CannotBeChanged"})
"""Reasons of ``Ready`` for VMs that differ from a spec which does not ask for their replacement."""


@dataclass
class Situation:
    """A fleet after the faults: its spec, and its true state. ``now`` lacks the ``remains``."""

    world: World
    fleet: Fleet
    now: Moment
    remains: Mapping[str, InstanceRecord] = field(default_factory=dict)

    def members_of(self, pool: Pool) -> dict[str, InstanceRecord]:
        """Return the VMs of a pool."""
        members = self.now.members.items()
        return {name: vm for name, vm in members if pool_of(self.fleet, vm) is pool}

    @cached_property
    def ranges(self) -> list[tuple[Pool, int, int]]:
        """Each pool with the fewest and the most VMs that it may have."""
        fewest, most = (count(self.fleet, [self.now]) for count in (with_fewest_vms, with_most_vms))
        pools = zip(self.fleet.pools, fewest.pools, most.pools, strict=True)
        return [(pool, low.replicas, high.replicas) for pool, low, high in pools]

    @property
    def places(self) -> int:
        """The number of VMs that the fleet may want now, by its autoscaling or its counts."""
        limits = (pool.autoscale.max_replicas for pool in self.fleet.pools if pool.autoscale)
        return sum(limits) or sum(max(pool.replicas, most) for pool, _, most in self.ranges)

    @cached_property
    def left_by_people(self) -> set[str]:
        """The VMs that people have stopped or drained with a command."""
        checker, now = self.world.checker, self.now
        records = now.disruption_records
        asked = {name for name, action in checker.asked if action is Action.DRAIN}
        # A later request for the VM does not end the drain: only ``--cancel`` does.
        lasting = {
            name for name, record in records.items() if record.is_by_person or record.stays_drained
        }
        drained = asked & lasting
        stopped = checker.stopped.keys() & now.vms.keys()
        return drained | {name for name in stopped if now.vms[name].life.phase in _OFF}

    @cached_property
    def protected(self) -> set[str]:
        """The VMs that the spec protects."""
        return protected_by(self.fleet, self.world.region.clock.now) & self.now.vms.keys()

    @cached_property
    def outdated(self) -> set[str]:
        """The members that a rollout has to change. One that has joined from another pool may differ only by its size."""
        return {
            name
            for pool in self.fleet.pools
            for name, vm in self.members_of(pool).items()
            if self.fleet.update.rolling
            if self.fleet.replaces_adopted or name not in self.world.checker.adopted
            if version_of(vm) != version_in(pool) or vm.size not in {one.name for one in pool.sizes}
        }

    @property
    def empty_slots(self) -> list[str]:
        """The wanted slots without a member. A VM in a surplus slot takes the place of none."""
        return [
            f"{pool.name}/{number}".lstrip("/")
            for pool, fewest, _ in (self.ranges if self.fleet.identity else ())
            for number in range(1, fewest + 1)
            if number not in map(slot_number, self.members_of(pool).values())
        ]

    @property
    def lacks_vms(self) -> bool:
        """Whether a member does not work, or a pool has too few."""
        working = self.now.proven - self.now.drained
        is_short = any(len(self.members_of(pool)) < most for pool, _, most in self.ranges)
        return is_short or bool(self.now.members.keys() - working)

    @property
    def has_surplus(self) -> bool:
        """Whether the spec wants fewer VMs than there are."""
        pools = (
            len(self.members_of(pool)) > min(pool.replicas, most) for pool, _, most in self.ranges
        )
        outside = (pool_of(self.fleet, vm) is None for vm in self.now.vms.values())
        return any(pools) or any(outside) or bool(self.now.old_vms)

    @property
    def has_remains_of_removed_pool(self) -> bool:
        """Whether one of the remains is in no pool of the spec, so that its deletion needs an approval."""
        return any(pool_of(self.fleet, vm) is None for vm in self.remains.values())

    @property
    def asleep(self) -> list[Pool]:
        """The pools that keep their disks and run none but adopted VMs, so that their rollout cannot try its template."""
        staying = set() if self.fleet.replaces_adopted else self.world.checker.adopted
        idle = (
            pool
            for pool, _, most in self.ranges
            if self.fleet.scale_in.deallocates and pool.autoscale
            if not most or most < pool.autoscale.min_replicas
            if most <= len(self.members_of(pool).keys() & staying)
        )
        return [
            pool
            for pool in idle
            if (found := self.now.rollout(pool))
            if found.state is State.ROLLING or found.is_untried
        ]

    @property
    def wakes_by_itself(self) -> bool:
        """Whether a pool is asleep that a schedule starts, or that only off hours or an override keep at 0."""
        rules = filter(None, (pool.autoscale for pool in self.asleep))
        has_end = any(found.min_replicas or found.schedules or found.off_hours for found in rules)
        return has_end or bool(self.asleep and self.world.events.overrides)

    @property
    def cannot_spare_vm(self) -> bool:
        """Whether a VM is missing already, or a pool or a voting group is too small to do without one."""
        has_few_voters = self.fleet.quorum is not None and self.fleet.replicas < 3
        return self.lacks_vms or has_few_voters or any(low <= 1 for _, low, _ in self.ranges)

    @property
    def lost_records(self) -> bool:
        """Whether the scale set has lost its tags, or was for some time managed by a spec without ``update``."""
        specs = self.world.specs_of(self.fleet.ref)
        is_wiped = self.fleet.ref.name in self.world.checker.wiped
        return is_wiped or not all(spec.update.rolling for spec in specs)

    @property
    def was_undone(self) -> bool:
        """Whether a person has undone a rollout of this fleet."""
        return self.fleet.ref.name in self.world.events.undone

    @property
    def had_failures(self) -> bool:
        """Whether VMs have failed or were refused, which may have been the fault of their template."""
        seen, checker = self.world.record.sometimes, self.world.checker
        failures = seen["deleted as FailedCreate"] or seen["refused Rejected"]
        return bool(failures or checker.seen_unhealthy or self.lacks_vms)


def situation(world: World, fleet: Fleet, now: Moment) -> Situation:
    """Return a fleet without its remains: failed creations and evicted VMs that a lock or a hold keeps. Others take their places."""
    held = now.held | protected_by(fleet, world.region.clock.now)
    remains = {
        name: vm
        for name, vm in now.members.items()
        if world.lasting.locked or name in held
        if vm.life.phase is Phase.CREATE_FAILED
        or (vm.life.phase in DEALLOCATED and vm.eviction_policy == "Deallocate")
    }
    others = {name: vm for name, vm in now.vms.items() if name not in remains}
    return Situation(
        world, fleet, replace(now, vms=others, drained=now.drained.difference(remains)), remains
    )


def differences(it: Situation) -> Iterator[tuple[str, str]]:
    """I20, I31, I35, I45: each pool has its VMs, which serve and run the template of the spec, and all work has ended."""
    now, fleet = it.now, it.fleet
    for name in sorted(now.members.keys() - now.proven):
        yield "I20", f"{name} does not serve: {now.vms[name].life.phase}"
    for name in sorted(now.members.keys() & now.drained):
        yield "I31", f"{name} gets no traffic"
    for name, vm in now.members.items():
        if pool_of(fleet, vm) is None or is_in_lost_zone(fleet, vm):
            yield "I20", f"{name} is in no pool of the spec, or in a zone that it gives up"
    for pool, fewest, most in it.ranges:
        if not fewest <= len(members := it.members_of(pool)) <= most:
            yield "I20", f"pool {pool.name!r} wants {fewest} to {most} and has {sorted(members)}"
        yield from (("I35", words) for words in _unfinished_rollout(it, pool))
        yield from (("I45", words) for words in wrong_count(it.world, fleet, pool, now))
        yield from (("I20", words) for words in _unfinished_warm_pool(it, pool))
    yield from (("I20", f"slot {slot} has no VM") for slot in it.empty_slots)
    if fleet.operations and _has_unfinished_operation(it):
        yield "I20", "the operations are not complete"
    if fleet.migration and now.old_vms:
        yield "I20", f"the old VMs {sorted(now.old_vms)} are on"
    limit = fleet.limits.max_hourly_cost
    if limit is not None and len(now.vms) < min(limit, sum(most for *_, most in it.ranges)) // 1:
        yield "I20", f"the cost limit allows more than {sorted(now.vms)}"


def _has_unfinished_operation(it: Situation) -> bool:
    """A fleet does not wait for warm and quarantined VMs, or for its remains: docs/concepts/disruptions.md, "Operations"."""
    now, vms = it.now, {**it.now.vms, **it.remains}
    named = {key_of_operation(entry): entry.members for entry in it.fleet.operations}
    for key, reach in parse_operations(now.set_tags.get(tags.OPERATIONS, "")).items():
        if key not in named:
            # A removed operation stays on record, in case the edit is undone.
            continue
        needing = {name for name in vms if reach.is_needed(serial_of(name) or -1)}
        if 0 in reach.passed:
            needing |= {name for name, vm in vms.items() if tags.NEEDS in vm.tags}
        needing.intersection_update(named[key] or vms)
        if not (reach.is_complete or (needing and needing <= {*now.roles, *it.remains})):
            return True
    return False


def inexcusable(it: Situation, reports: Iterable[PassReport]) -> Iterator[tuple[str, str]]:
    """I14, I31, I36: the differences that no obstacle explains."""
    now = it.now
    # A drained VM that the spec does not want may wait for the approval of a later edit.
    records = now.disruption_records.items() if it.has_surplus else ()
    excused = it.left_by_people | {name for name, one in records if one.reason is Reason.SCALE_IN}
    for name in sorted((now.members.keys() & now.proven & now.drained) - excused):
        yield "I31", f"{name} works and gets no traffic"
    # Nothing is changed while the spec does not fit the slots: docs/concepts/stateful.md. The locks are checked once it does.
    stalls = {condition(report, "Stalled").reason for report in reports if report.status}
    if not (stalls == {"IdentityMismatch"} and _has_slot_without_pool(it)):
        yield from (("I14", words) for words in _wrong_locks(it))
    for pool in it.fleet.pools:
        if _must_be_rolled_back(it, pool):
            yield "I36", f"the rollout of {version_in(pool)} goes on, although its VMs do not work"


def _wrong_locks(it: Situation) -> Iterator[str]:
    """With ``manageLocks``, each protected VM has a lock of Evenkeel's, and nothing else has one."""
    locks, name = it.world.region.world.own_locks, MANAGED_LOCK + it.fleet.ref.name
    locked = {lock.scope.rpartition("/")[2] for lock in locks if lock.name == name}
    if not it.protected <= locked <= protected_by(it.fleet, it.world.region.clock.now):
        yield f"{sorted(locked)} have a lock, and {sorted(it.protected)} are protected"
    elif locked:
        it.world.record.sometimes["lock kept"] = 1


def _must_be_rolled_back(it: Situation, pool: Pool) -> bool:
    """Whether a rollout is trying a bad template on a VM, and nothing else could explain that the VM does not work."""
    world, progress, members = it.world, it.now.rollout(pool), it.members_of(pool)
    if progress is None or progress.state is not State.ROLLING or progress.pause:
        return False
    # ``rollout restart`` begins the trial again, with new VMs.
    trying = members.keys() - it.outdated - world.checker.adopted - _to_restart(it, pool)
    is_bad = TemplateOutcome.NEVER_HEALTHY in world.events.outcomes_of(version_in(pool))
    # A VM whose change in place a hold, a request or a scale-in has stopped halfway does not show whether the whole template works.
    records = it.now.disruption_records.items()
    taken = {
        *it.now.held,
        *it.protected,
        *(name for name, one in records if one.reason in {Reason.ASKED, Reason.SCALE_IN}),
    }
    halted = {name for name in trying & taken if is_being_updated(members[name])}
    # Neither does one whose drain for a scale-in is recorded: a hook may have made its probe fail.
    wanted = next(min(pool.replicas, most) for own, _, most in it.ranges if own is pool)
    if it.fleet.drain and it.fleet.drain.hooks and len(members) > wanted:
        halted |= {
            name for name, one in records if one.reason is Reason.SCALE_IN and one.drained_at
        }
    is_tried = any(
        members[name].life.phase is Phase.RUNNING
        for name in trying - world.checker.without_extensions - it.left_by_people - halted
    )
    has_way_back = progress.good != progress.target and not world.may_lack_templates
    others_work = it.now.members.keys() - trying <= it.now.proven
    return is_bad and is_tried and has_way_back and others_work and not it.lost_records


def _to_restart(it: Situation, pool: Pool) -> set[str]:
    """Return the members that ``rollout restart`` has yet to replace."""
    progress = it.now.rollout(pool)
    oldest = progress.oldest if progress and progress.state in {State.ROLLING, State.DONE} else 0
    is_done = progress is not None and progress.state is State.DONE
    left_alone = it.world.checker.adopted if is_done and not it.fleet.replaces_adopted else ()
    members = it.members_of(pool).keys() - left_alone
    return {name for name in members if (serial_of(name) or 0) < oldest}


def _unfinished_rollout(it: Situation, pool: Pool) -> Iterator[str]:
    if not it.fleet.update.rolling:
        return
    members, progress = it.members_of(pool), it.now.rollout(pool)
    for name in sorted(members.keys() & it.outdated):
        yield f"{name} runs {version_of(members[name])} on {members[name].size}"
    for name in sorted(members.keys() - it.world.checker.adopted):
        if not it.fleet.tags.items() <= members[name].tags.items():
            yield f"{name} lacks tags of the spec"
    can_be_proven = bool(members.keys() - it.world.checker.adopted)
    if progress and progress.state is State.ROLLING and can_be_proven:
        yield f"the rollout has not ended: {progress.text}"


def _unfinished_warm_pool(it: Situation, pool: Pool) -> Iterator[str]:
    rules, count = pool.autoscale, recorded_count(pool, it.now)
    if rules is None:
        return
    warm = [
        vm
        for name, vm in it.now.vms.items()
        if name in it.now.roles and pool_of(it.fleet, vm) is pool and "@" not in it.now.roles[name]
    ]
    if (
        running := {vm.name for vm in warm if vm.life.phase not in DEALLOCATED}
        - it.now.broken_warm.keys()
    ):
        yield f"the warm VMs {sorted(running)} are not deallocated"
    wanted = min(rules.warm_members, rules.max_replicas - (count or 0))
    is_exact = not (it.world.options.traits.keeps_disks or it.fleet.limits.max_hourly_cost)
    is_exact = is_exact and not (len(warm) < wanted and _fills_caps(it, wanted))
    is_exact = is_exact and not (len(warm) < wanted and _has_given_up_template(it, pool))
    if is_exact and not it.world.lasting.are_in_force and count is not None and len(warm) != wanted:
        yield f"pool {pool.name!r} wants {wanted} warm VMs and has {len(warm)}"


def _has_given_up_template(it: Situation, pool: Pool) -> bool:
    """Whether the template of a pool is bad, and a warm pool reports the wait after failed VMs that the scale set records."""
    now = it.world.region.clock.now
    streaks = parse_streaks(tag_values.joined(it.now.set_tags, tags.DISRUPTIONS).split(), now)
    plans = (report.plan for report in it.world.controllers.last_reports(it.fleet.ref))
    waits = (blocked for plan in plans if plan for blocked in plan.blocked)
    ends = {wait.until for wait in waits if "the warm pool is not refilled" in wait.detail}
    is_bad = it.world.events.outcomes_of(version_in(pool))
    return bool(is_bad) and any(streak.continues_at in ends for streak in streaks)


def _fills_caps(it: Situation, warm: int) -> bool:
    """Whether each open zone has as many VMs as it may have once this number of warm VMs is started."""
    where, present = it.fleet.placement, Counter(vm.zone for vm in it.now.vms.values())
    cap, zones = where.cap(len(it.now.members) + warm), set(where.zones) - where.excluded
    if not (cap and zones):
        return False
    with_room = {zone for zone in zones if present[zone] < cap}
    if where.when_unsatisfiable is WhenUnsatisfiable.BLOCK:
        # A zone at its cap can be the emptiest for its weight, and so limit the others.
        least = min(present[zone] / where.weights.get(zone, 1) for zone in zones)
        loads = {zone: (present[zone] + 1) / where.weights.get(zone, 1) for zone in with_room}
        with_room = {zone for zone, load in loads.items() if load - least <= where.max_skew}
    return not with_room


def _is_full(it: Situation) -> bool:
    return bool(it.world.lasting.full_zones)


def _has_no_quota(it: Situation) -> bool:
    return bool(it.world.lasting.quotas)


def _is_locked(it: Situation) -> bool:
    return bool(it.world.lasting.locked)


def _is_capped(it: Situation) -> bool:
    return it.fleet.placement.cap(it.fleet.replicas) is not None


def _lacks_survivors(it: Situation) -> bool:
    """Whether a scale-in must leave VMs that outlast the loss of a zone, and some of those that could do not work."""
    is_promised = it.fleet.quorum is not None or any(pool.spare for pool in it.fleet.pools)
    return is_promised and it.has_surplus and it.lacks_vms


def _has_disk_in_excluded_zone(it: Situation) -> bool:
    """Whether a disk ties its slot to a zone without new VMs. One that may be copied or given up does not."""
    region, identity, ref = it.world.region.world, it.fleet.identity, it.fleet.ref
    # The disks of a slot are created before its first VM is requested.
    prepared = {
        (ref.name, pool.name, str(number)): [(DiskName(Slot(pool.name, number), 0).id(ref), False)]
        for pool, _, most in it.ranges
        for number in range(1, most + 1)
    }
    return any(
        attachments.stored(region, part.lower()).get("zones") == [zone]
        for (name, pool, number), parts in (prepared | it.world.checker.slot_parts).items()
        if name == ref.name
        for zone in it.fleet.placement.excluded
        if not (identity and identity.leaves(f"{pool}/{number}".lstrip("/"), zone))
        for part, _ in parts
    )


def _slots_exceed_open_zones(it: Situation) -> bool:
    """Whether a VM is in a zone that is given up, and the other zones have no room for all slots."""
    where, count = it.fleet.placement, sum(fewest for _, fewest, _ in it.ranges)
    cap, zones = where.cap(count), set(where.zones) - where.excluded
    must_move = any(is_in_lost_zone(it.fleet, vm) for vm in it.now.members.values())
    exceeds_caps = cap is not None and count > cap * len(zones)
    return must_move and (exceeds_caps or any(_pools_short_of_zones(it)))


def _pools_short_of_zones(it: Situation) -> Iterator[tuple[Pool, int]]:
    """Yield each pool that ``minDomains`` with ``Block`` leaves too little room without the lost zones, and that room."""
    where = it.fleet.placement
    zones = set(where.zones) - where.excluded
    blocks = where.when_unsatisfiable is WhenUnsatisfiable.BLOCK
    if it.fleet.lost_zones and blocks and len(zones) < where.min_domains:
        room = where.max_skew * sum(where.weights.get(zone, 1) for zone in zones)
        yield from ((pool, room) for pool, fewest, _ in it.ranges if fewest > room)


def _has_filled_too_few_zones(it: Situation) -> bool:
    """Whether a VM is missing, and a pool has used all room that ``minDomains`` leaves it."""
    excluded = it.fleet.placement.excluded
    return it.lacks_vms and any(
        sum(vm.zone not in excluded for vm in it.members_of(pool).values()) >= room
        for pool, room in _pools_short_of_zones(it)
    )


def _successor_lacks_room(it: Situation) -> bool:
    pools = [
        pool
        for pool in it.fleet.pools
        if it.outdated & it.members_of(pool).keys() or _to_restart(it, pool)
    ]
    if pools and _has_disk_in_excluded_zone(it):
        return True
    quotas = it.world.lasting.quotas
    return any(
        "cores" in quotas or (SCARCE_FAMILY in quotas and version_in(pool).has_scarce_size)
        for pool in pools
    )


def _has_slot_without_pool(it: Situation) -> bool:
    return any(tags.SLOT in vm.tags and not pool_of(it.fleet, vm) for vm in it.now.vms.values())


def _keeps_unwanted_vm(it: Situation) -> bool:
    """Whether a protected VM may be surplus, or a person has asked for its replacement or a new OS disk."""
    kept = it.protected | it.now.held
    asked = it.world.checker.asked
    is_asked = any((name, Action.REPLACE) in asked for name in kept)
    is_asked |= any((name, Action.REIMAGE) in asked for name in kept & _awaiting_reimage(it))
    is_asked |= any(
        is_in_lost_zone(it.fleet, it.now.vms[name]) for name in kept & it.now.vms.keys()
    )
    held = replace(it.now, vms=it.remains).held | protected_by(it.fleet, it.world.region.clock.now)
    keeps_pool = any(name in held and not pool_of(it.fleet, vm) for name, vm in it.remains.items())
    slots = (vm.tags.get(tags.SLOT) for name, vm in it.remains.items() if name in held)
    keeps_slot = any(slot in it.empty_slots for slot in slots)
    return is_asked or keeps_pool or keeps_slot or bool(kept and it.has_surplus)


def _may_not_replace(it: Situation) -> bool:
    restarted = (_to_restart(it, pool) for pool in it.fleet.pools)
    to_roll_back = (
        it.members_of(pool)
        for pool in it.fleet.pools
        if (progress := it.now.rollout(pool)) and progress.state is State.ROLLED_BACK
    )
    has_work = it.outdated or any(restarted) or any(to_roll_back) or _is_cut_off(it)
    return it.fleet.update.replace == "Never" and bool(has_work)


def _is_cut_off(it: Situation) -> bool:
    """Whether a host lacks an earlier template of a half-changed VM. It cannot tell that only the last tag is missing."""
    changing = filter(is_being_updated, it.now.members.values())
    needed = {part for vm in changing for part in vm.tags[tags.TEMPLATE].split(">")}
    needed -= {pool.template.fingerprint for pool in it.fleet.pools}
    stores = it.world.template_stores.values()
    stored = [store.versions.get(it.fleet.ref.id.lower(), ()) for store in stores] or [()]
    lacking = (needed - {version.template.fingerprint for version in known} for known in stored)
    return it.world.may_lack_templates and any(lacking)


def _awaiting_reimage(it: Situation) -> set[str]:
    records = it.now.disruption_records.items()
    unsent = ((name, record) for name, record in records if record.acted_at is None)
    requests = ((name, record) for name, record in unsent if record.reason is Reason.ASKED)
    return {name for name, record in requests if record.action is Action.REIMAGE}


def _reimages_earlier_template(it: Situation) -> bool:
    """Whether a person's reimage needs a template that a spec without ``update`` has not kept."""
    are_kept = all(spec.update.rolling for spec in it.world.specs_of(it.fleet.ref))
    waiting = _awaiting_reimage(it)
    return not are_kept and any(
        name in waiting and version_of(vm) != version_in(pool)
        for pool in it.fleet.pools
        for name, vm in it.members_of(pool).items()
    )


def _has_strangers(it: Situation) -> bool:
    return len(it.world.checker.members(it.fleet.ref)) > len(it.now.vms)


def _has_other_controller(it: Situation) -> bool:
    options = it.world.options
    lost = options.strength(Fault.STATE_LOST) or options.strength(Fault.RESTORED)
    return options.controllers > 1 or bool(lost)


def _old_set_is_gone(it: Situation) -> bool:
    return old_ref(it.fleet.ref).id.lower() not in it.world.region.world.sets


TRUE_IF: Mapping[str, Callable[[Situation], bool]] = {
    "ApprovalNeeded": lambda it: it.has_surplus or it.has_remains_of_removed_pool,
    "Quota": _has_no_quota,
    "NoCapacity": _is_full,
    "Spread": lambda it: _is_full(it) or _is_capped(it) or _has_filled_too_few_zones(it),
    "Promise": lambda it: _is_full(it) or _is_capped(it) or _lacks_survivors(it),
    "DomainCap": _is_capped,
    "Locked": _is_locked,
    "Overshoot": _is_locked,
    "CostLimit": lambda it: it.fleet.limits.max_hourly_cost is not None,
    "OldSet": lambda it: _old_set_is_gone(it) or not any(most for *_, most in it.ranges),
    "UnknownMember": _has_strangers,
    "IdentityMismatch": lambda it: _has_strangers(it) or _has_slot_without_pool(it),
    "SlotUnusable": lambda it: (
        _has_strangers(it) or _has_disk_in_excluded_zone(it) or _slots_exceed_open_zones(it)
    ),
    "OtherController": _has_other_controller,
    "TemplateUnknown": lambda it: it.world.may_lack_templates or _reimages_earlier_template(it),
    "NeedsReplacement": lambda it: (
        Event.REFUSED_DATA in it.world.events.happened or _may_not_replace(it)
    ),
    "CannotDeallocate": lambda it: bool(it.world.checker.adopted),
    "RolledBack": lambda it: it.had_failures or it.was_undone,
    "RolloutStuck": lambda it: it.had_failures or _successor_lacks_room(it) or _may_not_replace(it),
    "Wave": lambda it: bool(it.world.ending.situation(it.world.refs[0]).asleep),
    "Paused": lambda it: it.lost_records and bool(it.world.checker.adopted),
    "Held": lambda it: it.lacks_vms or _keeps_unwanted_vm(it),
    "Protected": lambda it: (
        any(vm.protected for vm in it.world.checker.members(it.fleet.ref))
        and (it.lacks_vms or _keeps_unwanted_vm(it))
    ),
    "InstancesDrained": lambda it: bool(it.now.drained or it.left_by_people),
    "NoProgress": lambda it: it.had_failures,
    **dict.fromkeys(("Availability", "Quorum"), lambda it: it.cannot_spare_vm),
    **dict.fromkeys(
        (
            *("InstancesStopped", "InstancesFailed", "InstancesUnhealthy"),
            *("AvailabilityUnknown", "NotAdmitted", "IdleUnknown", "DrainStuck"),
            *("ReplacementStuck", "RepairFailed", "Meltdown", "ZoneSuspect", "SwitchedOff"),
            "NotServing",
        ),
        lambda it: it.lacks_vms,
    ),
}
"""I37: when each reason of ``Stalled`` is true. ``Deadlock`` never is: no work may wait for other work in a circle."""


def true_stall(it: Situation, reports: Iterable[PassReport]) -> str:
    """Return the reason for which a report says that the fleet is stalled, if it is true; otherwise nothing."""
    for report in reports:
        stalled = condition(report, "Stalled")
        is_true = TRUE_IF.get(stalled.reason, lambda _: False)
        if stalled.status is ConditionStatus.TRUE and is_true(it):
            return stalled.reason
        # A single pass cannot know for how long a VM has not worked.
        needs_attention = report.status and any(vm.needs_person for vm in report.status.problems)
        if needs_attention and it.lacks_vms and not it.world.options.controllers:
            return "NeedsAttention"
    return ""


def claims_stall(report: PassReport, *, follows_load: bool) -> bool:
    """Whether a report says that the fleet is stalled, and not just until what has failed is tried again."""
    stalled, memory = condition(report, "Stalled"), report.memory
    is_trying = memory.half_open and report.plan and _tries_to_create(report.plan)
    if memory.half_open and report.plan and stalled.reason in _OF_REFUSALS:
        is_trying = is_trying or _marks_for_successor(report.plan)
    # Nothing tells a fleet that Azure has room again. It tries when it has forgotten the refusal.
    lacks_place = memory.half_open and stalled.reason in _WITHOUT_PLACE
    has_failed = memory.unavailable or is_trying or lacks_place or memory.failed_requests
    has_failed = has_failed or (
        stalled.reason == Prevented.DRAIN_STUCK
        and any(answer.result is HookResult.FAILED for answer in memory.hook_answers)
    )
    awaits_retry = has_failed or _has_failed_read(report) or stalled.reason == Prevented.NO_PROGRESS
    # Nobody knows when a job ends that has outlasted its drain: docs/concepts/workers.md.
    awaits_job = "the drain is overdue: it is busy" in stalled.message
    return stalled.status is ConditionStatus.TRUE and not (
        awaits_retry or awaits_job or (follows_load and _awaits_load(report))
    )


def _awaits_load(report: PassReport) -> bool:
    """Whether a fleet lacks a template until an earlier wave tries it. Without a person, only a scale-out there does that."""
    waits = (rollout.waits or "" for rollout in (report.plan.rollouts if report.plan else ()))
    is_untried = any("no VM has served with its template" in words for words in waits)
    return is_untried and condition(report, "Stalled").reason == Prevented.TEMPLATE_UNKNOWN


def _tries_to_create(plan: Plan) -> bool:
    """The next attempt may need the slot or the quota of the failed creation, so deleting that is a part of it.

    So is the wait before that deletion, until no earlier request for the VM can arrive.
    """
    makes_room = any(step.reason is Reason.FAILED_CREATE for step in plan.deletes)
    delayed = {one.instance for one in plan.blocked if one.reason is Prevented.OPEN_SERIAL}
    makes_room |= plan.overshoot_frozen and not delayed.isdisjoint(plan.undeleted_failures)
    return bool(plan.creates or plan.creating or makes_room)


def _marks_for_successor(plan: Plan) -> bool:
    """The attempt at a successor begins one pass earlier, with the mark of its VM."""
    marked = (work for work in plan.disruptions if work.stage is Stage.MARKED)
    return plan.leaving is not None and any(
        work.action is Action.REPLACE and not (work.waits or work.successor) for work in marked
    )


def _has_failed_read(report: PassReport) -> bool:
    """Whether a backend pool or the metric of jobs could not be read. A ``Retry-After`` or a wrong clock outlasts the faults."""
    companions, jobs = report.memory.companions, report.observed and report.observed.jobs
    return bool((companions and companions.unread_since) or (jobs and jobs.problem))


def stall_does_not_end_by_itself(done: Situation, stall: PassReport) -> Iterator[str]:
    """I37: a fleet that has reached its spec without a person or a change in Azure was not stalled, unless its count has changed."""
    assert stall.plan is not None
    assert stall.observed is not None
    said, at = condition(stall, "Stalled"), stall.observed.observed_at - done.world.start
    is_still_refused = said.reason == Prevented.QUOTA and _has_spot_helper_instead(done)
    # That a creation will fail, and leave nothing to approve, is a change in Azure.
    has_lost_creation = said.reason == "ApprovalNeeded" and any(
        name not in done.now.members and name not in done.world.checker.began_to_work
        for name in stall.plan.creating
    )
    if stall.plan.desired == len(done.now.members) and not (is_still_refused or has_lost_creation):
        yield (
            f"{done.fleet.ref.name} has reached its spec by itself, "
            f"but was stalled at {at.total_seconds():.0f} s: {said.reason}: {said.message}"
        )


def lacks_vm_during_suspension(fleet: Fleet, stall: PassReport) -> bool:
    """Whether a stall names a broken VM that the fleet needs, whose rollout stays suspended: docs/concepts/disruptions.md."""
    plan, said = stall.plan, condition(stall, "Stalled")
    if plan is None or stall.observed is None:
        return False
    soon = stall.observed.observed_at + timedelta(minutes=10)
    is_suspended = any(
        one.process in {"create", "delete", "drift"} and one.until > soon
        for one in fleet.suspensions
    )
    is_broken = said.reason in {"RepairFailed", "InstancesUnhealthy"}
    is_outdated = any(name in said.message for name in plan.rolling if name in plan.not_available)
    return is_suspended and is_broken and is_outdated and plan.observed <= plan.desired


def grows_after_quarantine(stall: PassReport) -> bool:
    """Whether the cost limit refuses more VMs than it has ever allowed, beside a quarantine. That is a stall: docs/concepts/cost.md."""
    plan, observed = stall.plan, stall.observed
    if not (plan and observed and observed.scale_set and observed.quarantined):
        return False
    allowed = parse_record(tag_values.joined(observed.scale_set.tags, tags.COST)).total()
    is_at_limit = condition(stall, "Stalled").reason == Prevented.COST_LIMIT
    return is_at_limit and allowed <= plan.observed < plan.desired


def quarantine_begins_late(stall: PassReport) -> bool:
    """Whether an approval is asked for beside a quarantine whose drain has not begun for ten minutes: docs/concepts/reliability.md."""
    observed = stall.observed
    if observed is None or condition(stall, "Stalled").reason != "ApprovalNeeded":
        return False
    long_ago, entries = observed.observed_at - timedelta(minutes=10), read_entries(observed)
    return any(
        record.first_drained_at and record.first_drained_at <= long_ago
        for record in records_by_name(observed).values()
        if record.key in entries and record.action is Action.DRAIN and record.is_provisional
    )


def lacks_template_of_other_daemon(world: World, stall: PassReport) -> bool:
    """Whether a daemon without leases cannot change VMs in place, and cannot know that another will: docs/concepts/leases.md."""
    said, options = condition(stall, "Stalled"), world.options
    has_own_store = options.coordination is Coordination.NONE and options.controllers > 1
    lacks_it = said.reason == Prevented.NEEDS_REPLACEMENT and "is not stored here" in said.message
    cannot_reimage = (
        said.reason == Prevented.TEMPLATE_UNKNOWN and "a new OS disk needs" in said.message
    )
    return has_own_store and (lacks_it or cannot_reimage)


def _has_spot_helper_instead(it: Situation) -> bool:
    """Whether the additional VM of a restart has kept the place of a Regular VM above the base, for which there is still no quota."""
    for pool in it.fleet.pools if _has_no_quota(it) else ():
        members = it.members_of(pool)
        spot = {name for name, vm in members.items() if vm.priority is Priority.SPOT}
        if pool.spot and any(it.world.checker.created_for.get(name) in members for name in spot):
            above_base = max(0, len(members) - pool.spot.base_regular)
            wanted = above_base - above_base * pool.spot.regular_percentage_above_base // 100
            if wanted < len(spot) <= above_base:
                return True
    return False


def stop_on_purpose(it: Situation, reports: Iterable[PassReport]) -> str:
    """Return how people have stopped the work on a fleet. It need not be stalled then, but is ready only if it matches its spec.

    None of these keeps missing VMs from being created.
    """
    is_short = any(len(it.members_of(pool)) < fewest for pool, fewest, _ in it.ranges)
    rollouts = [progress for pool in it.fleet.pools if (progress := it.now.rollout(pool))]
    happened = it.world.events.happened
    left = (
        it.left_by_people | it.protected | (it.world.lasting.protected.keys() & it.now.vms.keys())
    )
    unfinished = (it.outdated - _between_versions(it)) | (it.now.members.keys() - it.now.proven)
    for report in () if is_short else reports:
        assert report.plan is not None
        is_only_noted = _explains_other_versions(it, report.plan)
        is_ready = condition(report, "Ready").status is ConditionStatus.TRUE
        if is_ready and any(differences(it)) and not is_only_noted:
            continue
        # Expiry and the like can wait for the end of a lock. Other work that it stops is ``Stalled``.
        is_locked = _is_locked(it) and condition(report, "Locked").status is ConditionStatus.TRUE
        if is_locked and not any(differences(it)):
            return "Locked"
        if Event.PAUSE in happened and any(found.pause is Pause.ASKED for found in rollouts):
            return "Paused"
        if it.was_undone and any(found.is_undone for found in rollouts):
            return "Undone"
        if left and unfinished <= left and not _work_on_others(report.plan, left):
            return "StoppedByPerson"
        is_forgotten = it.lost_records and any(
            _precedes_record(it, pool) for pool in it.fleet.pools
        )
        if is_forgotten and (is_only_noted or condition(report, "Ready").reason == "Outdated"):
            return "Outdated"
    return ""


def _explains_other_versions(it: Situation, plan: Plan) -> bool:
    """Whether VMs differ only by a version of ``latest`` from a time without ``update``: docs/concepts/rollouts.md.

    A note must say so, or that a pause keeps back the version which will replace them.
    """

    def is_noted(image: str, pinned: str) -> bool:
        is_earlier = order(image) < order(pinned)
        phrase = (
            "an earlier version of the image"
            if is_earlier
            else "waits for `evenkeel rollout resume"
        )
        return any(phrase in note for note in plan.notes)

    explained = {
        name
        for pool in it.fleet.pools
        if (found := it.now.rollout(pool)) and found.state is State.IDLE
        if found.image == version_in(pool).image
        for name, vm in it.members_of(pool).items()
        if replace(version_of(vm), image=found.image) == version_in(pool) != version_of(vm)
        if is_noted(version_of(vm).image, found.image)
    }
    return it.lost_records and 0 < len(explained) == len(list(differences(it)))


def _precedes_record(it: Situation, pool: Pool) -> bool:
    """Whether no edit of a pool is on record, and its outdated VMs are older than the record.

    An edit is known as one only by the record of the previous template: docs/concepts/rollouts.md. Adopted VMs need none.
    """
    found = it.now.rollout(pool)
    if found is None or found.state is State.IDLE:
        return found is not None
    outdated = it.outdated & it.members_of(pool).keys()
    was_no_edit = found.state is State.DONE and found.good == found.target
    # No record is needed for a size: without an edit, a person may have resized the VM.
    resized = replace(version_in(pool), has_scarce_size=not version_in(pool).has_scarce_size)
    ends = {name: found.first for name in outdated if version_of(it.now.vms[name]) == resized}
    are_older = all(0 < (serial_of(name) or 0) < ends.get(name, found.before) for name in outdated)
    return bool(was_no_edit and outdated and are_older)


def _between_versions(it: Situation) -> set[str]:
    """Return the VMs with the version of a followed image that is being rolled out. A later one follows when that has ended."""
    return {
        name
        for pool in it.fleet.pools
        if (found := it.now.rollout(pool)) and found.is_followed and found.state is State.ROLLING
        for name, vm in it.members_of(pool).items()
        if version_of(vm) == replace(version_in(pool), image=found.image)
    }


def waits_for_wave(reports: Iterable[PassReport]) -> bool:
    """Whether a fleet reports that its rollout waits for an earlier wave."""
    plans = (report.plan for report in reports if report.plan)
    return any(rollout.state == "Waiting" for plan in plans for rollout in plan.rollouts)


def is_reported_as_done(it: Situation, reports: Iterable[PassReport]) -> bool:
    """I21: whether all reports say that the fleet is ready, as far as its spec asks for changes, and that no work is left."""
    # VMs that the cost limit withholds keep a fleet from being ready.
    is_withheld = any(len(it.members_of(pool)) < most for pool, _, most in it.ranges)
    for report in reports:
        assert report.plan is not None
        ready = condition(report, "Ready")
        is_stalled = condition(report, "Stalled").status is ConditionStatus.TRUE
        is_ready = ready.status is ConditionStatus.TRUE or ready.reason in _NEVER_CHANGED
        is_ready &= not is_stalled
        is_ready &= it.remains.keys() | it.now.broken_warm.keys() <= {
            blocked.instance for blocked in report.plan.blocked
        }
        has_work = _work_on_others(report.plan, _left_to_azure(it, report.plan))
        if is_withheld or not is_ready or goes_on(report.plan) or has_work:
            return False
    return True


def condition(report: PassReport, name: str) -> Condition:
    """Return a condition of a pass that has a plan."""
    assert report.status is not None
    return next(found for found in report.status.conditions if found.type == name)


def goes_on(plan: Plan) -> bool:
    """Whether a plan changes something, or waits for a change that Azure has accepted."""
    is_unconfirmed = any(blocked.reason is Prevented.OPEN_SERIAL for blocked in plan.blocked)
    steps = [step for step in plan.steps if step not in plan.held]
    return bool(steps or plan.creating or plan.leaving is not None or is_unconfirmed)


def _left_to_azure(it: Situation, plan: Plan) -> set[str]:
    """Return the VMs whose maintenance is not started, and said so: one of two voters, or the only VM of a pool without a helper."""
    fleet = it.fleet
    has_state = fleet.quorum is not None or has_data_disks(fleet)
    gets_no_helper = fleet.identity or (has_state and fleet.update.max_unavailable is None)
    by_pool = (it.members_of(pool) for pool in fleet.pools if gets_no_helper)
    needed = {name: Prevented.AVAILABILITY for vms in by_pool if len(vms) == 1 for name in vms}
    if fleet.quorum and len(it.now.members) == 2:
        needed = dict.fromkeys(it.now.members, Prevented.QUORUM) | needed
    return {
        work.instance
        for work in plan.disruptions
        if work.reason is Reason.MAINTENANCE and work.stage is Stage.PENDING
        if work.waits and work.waits.reason is needed.get(work.instance)
    }


def _work_on_others(plan: Plan, left: Iterable[str]) -> bool:
    """Whether VMs are being worked on or wait for it. Rebalancing may wait for a better place for good, but not for a time."""
    return any(
        work.stage is not Stage.RESTING and work.instance not in left
        for work in plan.disruptions
        if not (work.reason in _REBALANCING and work.stage is Stage.PENDING)
        or (work.waits and work.waits.reason in _PACING and work.waits.until)
    )


def bad_template_is_not_proven(it: Situation) -> Iterator[str]:
    """I36: the rollout of a template whose VMs never become healthy is never done."""
    for pool in it.fleet.pools:
        progress, version = it.now.rollout(pool), version_in(pool)
        is_bad = TemplateOutcome.NEVER_HEALTHY in it.world.events.outcomes_of(version)
        runs_it = any(version_of(vm) == version for vm in it.members_of(pool).values())
        is_done = progress is not None and progress.state is State.DONE
        had_good_one = it.fleet.update.rolling and it.fleet.ref.name not in it.world.checker.wiped
        if is_bad and runs_it and is_done and had_good_one:
            yield f"the rollout of {version} is done, although no VM works with it"


def few_creations(it: Situation, since: float, places: int) -> Iterator[str]:
    """I38: without faults or edits, each place gets at most two new VMs that work, and one more for each operation.

    A version of a followed image is a rollout of its own, after that of an edit: docs/concepts/rollouts.md.
    """
    worked = it.world.checker.began_to_work
    new = [name for name, at in worked.items() if at > since and name.startswith(it.fleet.ref.name)]
    has_maintenance = Event.MAINTENANCE in it.world.events.happened
    follows_image = it.world.options.traits.follows_image
    most = places * (2 + len(it.fleet.operations) + has_maintenance + follows_image) + 2
    # Repair pauses only after three replacements have failed, and then tries again: docs/concepts/disruptions.md.
    failing = (
        it.world.events.outcomes_of(version_in(one)) for one in it.fleet.pools if one.replicas
    )
    if it.fleet.repair:
        most += 3 * sum(TemplateOutcome.BECOMES_UNHEALTHY in found for found in failing)
    if len(new) > most:
        yield f"{len(new)} new VMs for {places} places: {new}"


def costs_are_within_limit(it: Situation, *, awaits_approval: bool) -> Iterator[str]:
    """I42: a fleet that has always had a cost limit has not grown beyond the highest one. A voting group keeps its size.

    No VM is deleted for a limit, so a place may stay that people have added, or that existed twice in a move between pools,
    or whose name was requested for two pools: docs/concepts/leases.md, "Late requests".
    """
    checker, ref = it.world.checker, it.fleet.ref
    highest, cost = (
        checker.highest_limit(ref),
        least_cost(it.fleet, [it.now], it.now.members.values()),
    )
    places = len(checker.added_vms(ref)) + checker.moved_between_pools[ref.name]
    places += len(checker.parted.get(ref.name, ()))
    contested = checker.requested_for_two_pools.items()
    highest += sum(price for name, price in contested if name.startswith(f"{ref.name}-"))
    # The successor and the substitute of one deleted VM count once, and both stay while another VM does not work.
    members, not_deleted = it.now.members, {None, *it.now.vms}
    broken = members.keys() - it.now.proven
    replaced, substituted = (
        Counter(vm.tags.get(tag) for vm in members.values())
        for tag in (tags.REPLACES, tags.SUBSTITUTE_FOR)
    )
    # So do two successors, while one of them waits for its repair.
    retried = {members[name].tags.get(tags.REPLACES) for name in broken}
    shared = {*(replaced & substituted), *(name for name in retried if replaced[name] > 1)}
    places += min(len(shared - not_deleted), len(broken))
    if awaits_approval:
        # No scale-in removes the second successor of a deleted VM meanwhile.
        places += sum(replaced[name] - 1 for name in replaced.keys() - not_deleted)
    if cost > highest + REGULAR_PRICE * places and it.fleet.quorum is None:
        yield f"{sorted(it.now.members)} cost at least {cost}, and the limit is {highest}"


def promises_are_kept(it: Situation, before: Moment) -> Iterator[str]:
    """I39: replacing VMs that work makes no promise about zones worse. ``before`` is a time with the same VMs wanted.

    Each lost VM may have moved: its zone has one less, and another one more. If the count falls at the end of an override, so
    may a VM that was deleted before its successor served, but only for ``maxSkew``: docs/concepts/placement.md. The same holds for
    a drained VM that goes in place of a serving one, and an idle worker in place of a busy one: docs/concepts/workers.md.
    """
    # A migration is remembered while its first VMs are still being created.
    never_worked = before.members.keys() - it.world.checker.began_to_work.keys()
    moved = len(it.world.checker.lost_vms(it.fleet, it.now) | never_worked)
    early = sum(vm.startswith(f"{it.fleet.ref.name}-") for vm in it.world.checker.scaled_in_early)
    early += it.world.checker.places_given_up[it.fleet.ref.name]
    unreplaced = min(early, limits_of(it.fleet, None).missing) if it.world.events.overrides else 0
    instead = it.world.checker.workers_scaled_in | it.world.checker.drained_scaled_in
    swapped = sum(vm.startswith(f"{it.fleet.ref.name}-") for vm in instead)
    swapped = swapped if it.world.events.overrides else 0
    was, now = (dict(_broken_promises(it.fleet, moment)) for moment in (before, it.now))
    for promise, excess in now.items():
        allowed = 2 * (moved + unreplaced + swapped) if promise.startswith("maxSkew") else moved
        if excess > max(0, was.get(promise, 0)) + allowed:
            zones = [Counter(map(domain_of, at.members.values())) for at in (before, it.now)]
            yield f"{promise} is worse than before: {dict(zones[0])} became {dict(zones[1])}"


def _broken_promises(fleet: Fleet, moment: Moment) -> Iterator[tuple[str, int]]:
    """Yield each promise with the number of VMs by which it is broken."""
    placement, vms = fleet.placement, list(moment.members.values())
    domains = placement.zones or map(str, range(placement.fault_domains))
    zones = [zone for zone in domains if zone not in placement.excluded]

    def counts(of: Iterable[InstanceRecord]) -> list[int]:
        found = Counter(map(domain_of, of))
        return [found[zone] for zone in zones]

    survivors = len(vms) - max(counts(vms))
    if fleet.quorum:
        yield "the majority after the loss of a zone", len(vms) // 2 + 1 - survivors
    if spare := sum(pool.spare for pool in fleet.pools):
        yield "spare: Zone", fleet.replicas - spare - survivors
    for pool in () if placement.weights else fleet.pools:
        in_zones = counts(vm for vm in vms if pool_of(fleet, vm) is pool)
        yield f"maxSkew of pool {pool.name!r}", max(in_zones) - min(in_zones) - placement.max_skew
