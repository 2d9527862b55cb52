"""Follows the true state of the fleets of a run, and checks the requests that disrupt a VM against it."""

from __future__ import annotations

import re
from collections import Counter
from dataclasses import dataclass, field, replace
from itertools import combinations
from math import inf
from typing import TYPE_CHECKING

from controller.core.cost.record import parse_record
from controller.core.disruption.disruption_records import parse_records
from controller.core.disruption.operations_record import key_of_operation
from controller.core.model import tag_values, tags
from controller.core.model.serials import serial_of
from controller.core.rollout.progress import parse_progress, word
from controller.spec.values import Action, Direction
from providers.base import (
    Health,
    InstallPatches,
    InstanceRequest,
    PowerOperation,
    ScaleSetRequest,
    SetUserData,
    TrafficChange,
)
from providers.operations import Reimage
from providers.simulated.world import health
from providers.simulated.world.capacity import zone_is_down
from providers.simulated.world.lifecycle import Phase
from tests.harness.simulation import neighbour
from tests.harness.simulation.ground_truth import SET_UP_SECONDS
from tests.harness.simulation.invariant_checks import InvariantChecker
from tests.harness.simulation.invariants import disruptions, features
from tests.harness.simulation.invariants.deletions import SERVING
from tests.harness.simulation.invariants.disruptions import REPLACED, Disruption
from tests.harness.simulation.moments import (
    DEALLOCATED,
    REGULAR_PRICE,
    Moment,
    domain_of,
    first_name,
    image_in,
    image_on,
    is_being_updated,
    is_in_lost_zone,
    limits_of,
    pool_of,
    recorded_count,
    roles_of,
    slot_number,
    with_fewest_vms,
    with_latest_image,
    with_most_vms,
)
from tests.harness.simulation.old_set import old_ref
from tests.harness.simulation.process import PROCESS

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Mapping, Sequence

    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.rollout.progress import Progress
    from controller.spec.values import Fleet, Pool
    from providers.base import ScaleSetRef
    from providers.simulated.world.records import InstanceRecord
    from tests.harness.simulation.change import Change
    from tests.harness.simulation.process import Process
    from tests.harness.simulation.world import World

_BESIDE_POOL = frozenset({"WarmPool", "ZoneLoss", "QuarantineEnded"})
"""Reasons for VMs that take no place of their own in a pool."""
_ACTIONS = {
    PowerOperation.START: Action.START,
    PowerOperation.POWER_OFF: Action.STOP,
    PowerOperation.DEALLOCATE: Action.DEALLOCATE,
    PowerOperation.RESTART: Action.RESTART,
    PowerOperation.REDEPLOY: Action.REDEPLOY,
    PowerOperation.REIMAGE: Action.REIMAGE,
    PowerOperation.PERFORM_MAINTENANCE: Action.PERFORM_MAINTENANCE,
}
_ACTIONS_BY_TYPE = {
    Reimage: Action.REIMAGE,
    InstallPatches: Action.INSTALL_PATCHES,
    SetUserData: Action.UPDATE,
}
_UNTRACED = frozenset({tags.SERIALS, tags.RESERVED_AT, tags.REQUESTED, tags.MANAGER, tags.SET_UP})


@dataclass(slots=True)
class _Pass:
    """The true states at the observations of a pass, and the VMs that it has taken out of service."""

    moments: list[Moment] = field(default_factory=list)
    taken: set[str] = field(default_factory=set)
    old_serving: frozenset[str] = frozenset()
    """The VMs of a migration's old set that served when the pass last read it."""
    written: list[Moment] = field(default_factory=list)
    """The states after its own writes to the scale set. Without leases, another process can overwrite the count that it recorded."""
    is_over: bool = False


class DisruptionChecker(InvariantChecker):
    """Checks the invariants of all changes, and those of disruptions and of single features.

    Attributes:
        stopped: The time at which a person stopped each VM.
        asked: The requests of people.
        wiped: The fleets whose scale set has lost its tags.
        disrupted: The VMs that served when work on them began.
        updated_at: When the last request of a change in place was sent for each VM.
        before_update: The fleet at the last observation before the change in place of each VM.
        updated_while_down: The VMs that did not work at the last observation before their change in place.
        seen_unhealthy: Those that did not work at some observation.
        created_with: The digest of the spec for which each VM was created.
        began_to_work: When each VM that has worked at some time was created.
        approved_victims: The VMs that a scale-in has marked under an approved spec, and not given back since.
        scaled_in_early: The VMs that a scale-in has deleted before they served.
        workers_scaled_in: The workers that a scale-in has deleted while all VMs in the fullest zone of their pool were busy.
        drained_scaled_in: The VMs that a person had drained, and that a scale-in has deleted while all serving VMs were needed.
        places_given_up: For each fleet, how many places were waiting for a successor when a lower count ended them.
        old_vms_taken: The VMs of a migration's old set that a process has drained or deallocated at some time.
        drains_begun: The start of the pass that last began the drain of each VM.
        cancelled_drains: The drains of people that were cancelled beside other work, each as its VM and its recorded start.
        slot_parts: The disks and the NIC of the last VM that was requested for each slot.
        last_disks: The disk of the last VM that each slot has had.
        most_billed: The most that each fleet has cost, or has begun to create within its limit. Lost VMs are replaced up to that.
        moved_between_pools: How many VMs each fleet has got while an edit was taking others from a pool.
        parted: The VMs of each fleet that an edit has put into another pool than their successors or substitutes.
    """

    replacements = REPLACED | _BESIDE_POOL

    def __init__(self, world: World) -> None:
        super().__init__(world)
        self.stopped: dict[str, float] = {}
        self.asked: set[tuple[str, Action]] = set()
        self.wiped: set[str] = set()
        self.disrupted: set[str] = set()
        self.updated_at: dict[str, float] = {}
        self.before_update: dict[str, Moment] = {}
        self.updated_while_down: set[str] = set()
        self.seen_unhealthy: set[str] = set()
        self.last_unhealthy: set[str] = set()
        self.created_with: dict[str, str] = {}
        self.began_to_work: dict[str, float] = {}
        self.images_that_worked: set[tuple[str, str]] = set()
        self.images_not_tried: set[tuple[str, str]] = set()
        self.first_on_record: dict[tuple[str, str], tuple[float, Progress]] = {}
        self.deletions_requested: set[str] = set()
        self.old_vms_taken: set[str] = set()
        self._lost_under_reused_name: set[str] = set()
        self.approved_victims: dict[str, set[str]] = {}
        self.scaled_in_early: set[str] = set()
        self.workers_scaled_in: set[str] = set()
        self.drained_scaled_in: set[str] = set()
        self.places_given_up: Counter[str] = Counter()
        self._counts_with_vacancy: dict[str, dict[str, int]] = {}
        self.drains_begun: dict[str, float] = {}
        self.cancelled_drains: set[tuple[str, object]] = set()
        self.last_disks: dict[tuple[str, str], str] = {}
        self.slot_parts: dict[tuple[str, str, str], list[tuple[str, bool]]] = {}
        self.most_billed: dict[str, float] = {}
        self.moved_between_pools: Counter[str] = Counter()
        self.parted: dict[str, set[str]] = {}
        self._without_place: set[str] = set()
        self._broke: set[str] = set()
        self._quarantined: set[str] = set()
        self._operated: dict[str, float] = {}
        self._passes: dict[tuple[Process, str], _Pass] = {}
        self._operations: Counter[tuple[str, Action]] = Counter()
        self._rollouts: dict[str, str] = {}
        self._first_spreads: dict[str, tuple[Fleet, Moment]] = {}

    # ---- the true state

    def disruption_records_of(
        self, ref: ScaleSetRef, of: Mapping[str, str] | None = None
    ) -> dict[str, DisruptionRecord]:
        """Return the disruption records of existing VMs by name: those on the scale set, or those in the tags ``of``."""
        text = tag_values.joined(self.tags_of(ref) if of is None else of, tags.LEAVING)
        vms = [one.name for one in self.members(ref)] if text else []
        # The key of an adopted VM is its name.
        names = {str(serial_of(name)): name for name in vms} | {name.lower(): name for name in vms}
        return {names[one.key]: one for one in parse_records(text) if one.key in names}

    def progress_of(self, ref: ScaleSetRef) -> dict[str, Progress]:
        """Return the rollouts on a scale set."""
        return parse_progress(tag_values.joined(self.tags_of(ref), tags.ROLLOUT))

    def tags_wiped(self, ref: ScaleSetRef) -> None:
        """A scale set has lost its tags: with them the highest serial number, who has stopped a VM, and which new VMs were set up."""
        self.wiped.add(ref.name)
        self.deleted_by.clear()
        for one in self.members(ref):
            # A stopped Spot VM that is deallocated by now looks like any evicted one.
            if one.life.phase in {Phase.STOPPING, Phase.STOPPED} or one.eviction_policy:
                self.stopped.pop(one.name, None)
            if self.world.now - one.created_at <= SET_UP_SECONDS:
                self.remembered_by[one.name.lower()] = self._daemon_that_remembers(ref, one.name)

    def _daemon_that_remembers(self, ref: ScaleSetRef, name: str) -> Process | None:
        """Return the only process of the run, if its last pass saw that a VM was set up."""
        options, controllers = self.world.options, self.world.controllers
        if options.controllers != 1 or options.one_shots:
            return None
        seen = [report.observed for report in controllers.last_reports(ref) if report.observed]
        knows = any(vm.name == name and vm.set_up for found in seen for vm in found.members)
        return next(iter(controllers.services)) if knows else None

    def moment(self, ref: ScaleSetRef) -> Moment:
        """Return the fleet as it is now."""
        world = self.world
        world.region.world.run_due_events()
        vms = {vm.name: vm for vm in self.active_members(ref)}
        healthy = frozenset(name for name, vm in vms.items() if self.works(vm))
        for name in healthy - self.began_to_work.keys():
            self.began_to_work[name] = vms[name].created_at
            self.fastest_startup = min(self.fastest_startup, world.now - vms[name].created_at)
            if ref == world.refs[0]:
                self.images_that_worked.add(image_on(vms[name]))
        old = (vm for vm in self.members(old_ref(ref)) if vm.life.phase not in DEALLOCATED)
        set_tags = self.tags_of(ref)
        now = Moment(
            at=world.now,
            vms=vms,
            healthy=healthy,
            proven=frozenset(name for name in healthy if self.is_set_up(vms[name])),
            drained=frozenset(name for name, vm in vms.items() if self._is_drained(vm)),
            disruption_records=self.disruption_records_of(ref),
            progress=self.progress_of(ref),
            set_tags=set_tags,
            roles=roles_of(vms.values(), set_tags),
            old_vms={vm.name: self._serves(vm) for vm in old},
            has_old_set=old_ref(ref).id.lower() in world.region.world.sets,
        )
        if world.options.traits.waves and ref == world.refs[0]:
            self._note_untried_images(now)
        elif world.options.traits.waves:
            self.moment(world.refs[0])
        return now

    def _note_untried_images(self, first_wave: Moment) -> None:
        """Later waves begin with an image that the first is not about to try, and are not stopped again. An invalid spec holds them."""
        world = self.world
        specs = world.repository.specs_of(world.repository.now)
        latest = world.events.latest_image
        fleets = [with_latest_image(fleet, lambda _: latest) for fleet in specs.fleets]
        first = [fleet for fleet in fleets if fleet.ref.name == world.refs[0].name]
        if first or not specs.broken:
            wanted = {image_in(pool.template.document) for fleet in fleets for pool in fleet.pools}
            tried = {image for fleet in first for image in self._images_tried(fleet, first_wave)}
            self.images_not_tried |= wanted - tried

    def _images_tried(self, fleet: Fleet, now: Moment) -> Iterator[tuple[str, str]]:
        """A fleet tries no image without rollouts, while it is to be deleted, or in a pool without VMs of its own."""
        fleet = with_most_vms(fleet, [now])
        for pool in fleet.pools if fleet.update.rolling and not fleet.absent else ():
            own = [name.lower() for name, vm in now.vms.items() if pool_of(fleet, vm) is pool]
            is_empty = not (pool.replicas or (own and fleet.scale_in.deallocates))
            running = {name for name in own if name not in now.roles}
            is_usual = len(running) >= (pool.autoscale.min_replicas if pool.autoscale else 0)
            is_adopted = running and running <= self.adopted and not fleet.replaces_adopted
            if not (is_empty or (is_adopted and (is_usual or not fleet.scale_in.deallocates))):
                yield image_in(pool.template.document)

    def is_operated(self, vm: InstanceRecord) -> bool:
        """Whether a restart or the like that a controller has requested is in progress."""
        is_ours = bool(vm.operations) and vm.operations[-1].at == self._operated.get(vm.name)
        return is_ours and vm.life.due is not None

    def works(self, vm: InstanceRecord) -> bool:
        """Whether the application of a VM works. Without a probe, nobody can know more than that the VM runs."""
        world, scenario = self.world, self.world.region.scenario
        is_shown_running = vm.life.phase is Phase.RESTARTING and not self.is_operated(vm)
        if not (vm.life.phase in SERVING or is_shown_running):
            return False
        if zone_is_down(scenario, vm.zone, world.now):
            return False
        if not (world.options.traits.health and self._has_template(vm)):
            return True
        is_healthy = health.of(vm, scenario, world.now) is Health.HEALTHY
        return is_healthy and not world.lasting.is_silent(vm)

    def _has_template(self, vm: InstanceRecord) -> bool:
        return "osProfile" in vm.document

    def _is_drained(self, vm: InstanceRecord) -> bool:
        return bool(vm.down_in) or vm.name in self.world.hooks.drained

    def is_set_up(self, vm: InstanceRecord) -> bool:
        """Whether a VM runs and has the extensions that it is going to get."""
        traits = self.world.options.traits
        own = [found for found in vm.extensions if found.name != neighbour.EXTENSION]
        installed = sum(found.due <= self.world.now and not found.problem for found in own)
        is_linux = "linuxConfiguration" in str(vm.document.get("osProfile"))
        needed = traits.health + (traits.extension and is_linux)
        is_left_alone = vm.name.lower() in self.without_extensions or not self._has_template(vm)
        if installed < needed:
            needed = min(needed, max(self._extension_counts(vm), default=needed))
        return vm.life.phase is Phase.RUNNING and (is_left_alone or installed >= needed)

    def _extension_counts(self, vm: InstanceRecord) -> Iterator[int]:
        """Count the extensions in each spec with the template of a VM. A truncated file can be a valid spec without them."""
        for spec in self.world.specs_of(vm.ref):
            for pool in spec.pools:
                if pool.template.fingerprint == vm.tags.get(tags.TEMPLATE):
                    yield len(pool.template.document.get("extensions", ()))

    def remember_spread(self, fleet: Fleet) -> None:
        """Remember a fleet before the faults."""
        self._first_spreads[fleet.ref.name] = fleet, self.moment(fleet.ref)

    def lost_vms(self, fleet: Fleet, now: Moment) -> set[str]:
        """Return the VMs that are gone after an eviction notice or without a request, and those that a person has put into quarantine.

        Their successors go wherever there is room.
        """
        noticed = {name for name, _ in self.world.notices.sent}
        lost = noticed | (self.began_to_work.keys() - self.deletions_requested)
        gone = (lost - now.vms.keys()) | self._lost_under_reused_name
        quarantined = self._quarantined - now.members.keys()
        gone |= {name for name in quarantined if (name, Action.DRAIN) in self.asked}
        return {name for name in gone if name.startswith(f"{fleet.ref.name}-")}

    def spread_to_keep(self, fleet: Fleet, now: Moment) -> Moment | None:
        """Return the fleet before the faults, if since then only lost VMs and those that work were replaced, and it has as many again.

        A scale-in cannot always choose. A VM that was deleted first may get no successor that works; neither one that waits
        beside its own successor nor one that has never worked fills that gap.
        """
        first, before = self._first_spreads.get(fleet.ref.name, (fleet, now))
        seen, name = self.world.record.sometimes, fleet.ref.name

        def wanted(spec: Fleet) -> object:
            goes_back = spec.migration is not None and spec.migration.direction is Direction.BACK
            return (
                spec.placement,
                goes_back,
                [(pool.replicas, pool.autoscale) for pool in spec.pools],
            )

        is_edited = any(wanted(spec) != wanted(first) for spec in self.world.specs_of(fleet.ref))
        has_broken_vms = (self._broke | self._changed_by_others) - self.lost_vms(fleet, now)
        is_reset = name in self.wiped or self.names_reset or seen["deleted as Tombstone"]
        succeeded = {vm.tags.get(tags.REPLACES) for vm in now.members.values()}
        # The additional VM of finished work leaves a place empty while its zone is full: docs/concepts/placement.md, "Promises".
        has_empty_place = "=" in now.set_tags.get(tags.VACATED, "")
        doubled = now.members if has_empty_place else now.disruption_records
        is_complete = succeeded.isdisjoint(doubled) and (
            len(now.members) == len(before.members) == with_most_vms(first, [before]).replicas
        )
        # A VM that an override has added does not fill that place.
        is_short = len(now.members) < with_fewest_vms(fleet, [now]).replicas
        is_complete &= not (has_empty_place and is_short)
        is_complete &= now.members.keys() <= self.began_to_work.keys()
        # A warm VM is started in the zone that it has.
        has_scaled = (
            self.world.workload.extra or seen["deleted as ScaleIn"] or before.roles or now.roles
        )
        is_autoscaled = first.pools[0].autoscale and has_scaled
        was_smaller = any(
            asked.count < pool.replicas and not asked.is_minimum
            for pool in with_most_vms(first, [before]).pools
            for asked in self.world.events.overrides.get((name, first_name(pool.name)), ())
        )
        if off_hours := self.world.options.traits.off_hours:
            # VMs that were only deallocated and started again have kept their zones.
            has_new_vms = any(
                self.began_to_work.get(vm, 0) >= 60 * off_hours["from"] for vm in now.members
            )
            was_smaller |= has_new_vms and off_hours["running"] < len(before.members)
        has_other_count = (
            is_autoscaled or was_smaller or first.limits.max_hourly_cost or self.adopted
        )
        is_excused = is_edited or has_broken_vms or is_reset or has_other_count
        return before if is_complete and before is not now and not is_excused else None

    # ---- passes

    def pass_started(self, process: Process, ref: ScaleSetRef) -> None:
        """Forget the previous pass when the list is answered: a daemon also lists a scale set while a pass is running."""
        super().pass_started(process, ref)
        self._passes.setdefault((process, ref.name), _Pass()).is_over = True

    def old_set_answered(self, process: Process, names: Collection[str]) -> None:
        """Remember the true state of the VMs of an old set."""
        for ref in self.world.refs:
            read = [vm for vm in self.members(old_ref(ref)) if vm.name in names]
            if read and (this := self._passes.get((process, ref.name))):
                this.old_serving = frozenset(vm.name for vm in read if self._serves(vm))

    def old_vms_seen(self, ref: ScaleSetRef) -> frozenset[str]:
        """Return the VMs of an old set that served when the current pass last read it."""
        return self._passes[PROCESS.get(), ref.name].old_serving

    def _serves(self, vm: InstanceRecord) -> bool:
        return self.works(vm) and not self._is_drained(vm)

    def observation_answered(
        self, process: Process, ref: ScaleSetRef, began: Moment | None = None
    ) -> None:
        """Remember the true state. A slow answer can show the one in which its observation ``began``."""
        super().observation_answered(process, ref)
        moment = self.moment(ref)
        this = self._passes.get((process, ref.name))
        if this is None or this.is_over:
            this = self._passes[process, ref.name] = _Pass()
            if began and moment.at - began.at >= 1:
                # The process knows the time, so only the state is old.
                this.moments.append(replace(began, at=moment.at))
        this.moments.append(moment)
        for key, entry in moment.progress.items():
            self.first_on_record.setdefault((ref.name, key), (moment.at, entry))
        self.most_billed[ref.name] = max(self.most_billed.get(ref.name, 0), len(moment.vms))
        if tags.COST in moment.set_tags:
            self._note_ended_places(ref, moment)
        down = (name for name in moment.vms.keys() - moment.healthy if name in self.began_to_work)
        self._broke |= {name for name in down if not self.is_operated(moment.vms[name])}
        self._quarantined |= {name for name, role in moment.roles.items() if role.startswith("@")}
        unchanged = {name for name, vm in moment.vms.items() if not is_being_updated(vm)}
        self.before_update |= dict.fromkeys(unchanged, moment)
        self.updated_while_down = (self.updated_while_down | unchanged) - (
            unchanged & moment.proven
        )
        self.last_unhealthy = (self.last_unhealthy | moment.vms.keys()) - moment.healthy
        self.seen_unhealthy |= {
            name
            for name in moment.members.keys() - moment.proven
            if moment.at - moment.vms[name].created_at > 120 or moment.vms[name].problem
        }

    def highest_limit(self, ref: ScaleSetRef) -> float:
        """Return the highest cost limit that a fleet has had."""
        limits = (spec.limits.max_hourly_cost for spec in self.world.specs_of(ref))
        return max(inf if limit is None else float(limit) for limit in limits)

    def added_vms(self, ref: ScaleSetRef) -> set[str]:
        """Return the VMs that people have adopted or started, and whose places may still exceed the cost limit."""
        added = {name for name in self.by_people if name.startswith(f"{ref.name}-")}
        added.update(name for spec in self.world.specs_of(ref) for name in spec.adopt)
        return added - self._without_place

    def _note_ended_places(self, ref: ScaleSetRef, now: Moment) -> None:
        """A lost VM keeps its place, so that ends only when the VMs and also the recorded places fit the limit."""
        recorded = parse_record(tag_values.joined(now.set_tags, tags.COST)).total()
        existing = {vm.name for vm in self.members(ref)}
        if max(len(existing), recorded) * REGULAR_PRICE <= self.highest_limit(ref):
            self._without_place |= (self.added_vms(ref) & self.began_to_work.keys()) - existing

    def _moments(self, process: Process, ref: ScaleSetRef) -> list[Moment]:
        """Return the true states at the observations of the pass, and now."""
        return [*self._passes[process, ref.name].moments, self.moment(ref)]

    def wanted(self, process: Process, fleet: Fleet) -> dict[str, int]:
        """Return the fewest VMs that each pool may have wanted during the pass."""
        return super().wanted(process, self._with_fewest_vms(process, fleet))

    def _with_fewest_vms(self, process: Process, fleet: Fleet) -> Fleet:
        written = self._passes[process, fleet.ref.name].written
        return with_fewest_vms(fleet, [*self._moments(process, fleet.ref), *written])

    def allowed(self, process: Process, change: Change, fleet: Fleet) -> dict[str, int]:
        """I1: a pool may have one more VM for each marked one, up to ``maxSurge``, besides substitutes and VMs with a role.

        A scale-in may first create as many as the promise of its count lacks in emptier zones.
        """
        moments, found = self._moments(process, fleet.ref), {}
        reason = change.intent.reasons[change.names[0]] if change.intent else ""
        # A scale-in moves VMs for the count that its own pass has recorded.
        fleet = with_most_vms(fleet, moments[-1:] if reason == "ScaleIn" else moments)
        is_beside = reason in _BESIDE_POOL
        # The migration has all of ``maxUnavailable``: docs/guides/migration.md, "How it proceeds".
        is_migrating = bool(fleet.migration and moments[0].old_vms)
        for pool in fleet.pools:
            own = [
                (at, vm) for at in moments for vm in at.vms.values() if pool_of(fleet, vm) is pool
            ]
            marked = {
                vm.name
                for at, vm in own
                if (record := at.disruption_records.get(vm.name))
                if record.reason in REPLACED and not record.is_by_person
            }
            # Under a cost limit, the additional VM of finished work can stay until a cheaper one that is lost is replaced.
            if self.world.options.traits.cost is not None:
                assert isinstance(change.request, InstanceRequest)
                kind = (change.request.size.lower(), change.request.priority)
                unlike = (vm for _, vm in own if (vm.size.lower(), vm.priority) != kind)
                marked |= {vm.tags.get(tags.REPLACES) for vm in unlike} & {vm.name for _, vm in own}
            marked = marked or _with_misplaced_helper(fleet, pool, change, moments)
            beside = {vm.name for at, vm in own if vm.name in at.roles}
            # A VM that was created for another purpose may stand in for one of a lost zone, without the tag of a substitute.
            growing = own if fleet.grows_after_zone_loss else ()
            lost = {vm.name for at, vm in growing if self._is_in_lost_zone(vm, at)}
            tagged = {vm.name for _, vm in own if tags.SUBSTITUTE_FOR in vm.tags}
            beside |= max(tagged, lost, key=len)
            # A slot that is wanted gets its VM also while the scale-in of higher ones has to wait.
            beside |= {vm.name for _, vm in own if slot_number(vm) > pool.replicas}
            surge = min(len(marked), max(is_migrating, limits_of(fleet, pool).surge))
            # VMs for the same purpose may be requested at the same time.
            more = len(beside) + is_beside * max(2, pool.replicas)
            if reason == "ScaleIn":
                more += max(_room_for_moves(fleet, pool, at) for at in moments[:-1])
                surge = max(
                    surge, *(_room_for_base(fleet, pool, change, at) for at in moments[:-1])
                )
            found[first_name(pool.name)] = pool.replicas + surge + more
        return found

    def _is_in_lost_zone(self, vm: InstanceRecord, at: Moment) -> bool:
        """Whether its zone is down, or it has broken by itself in the only zone where two VMs and half of all have.

        A VM that is shown without a power state looks like one of a zone that is down.
        """
        unseen = {name for name in at.vms if self.world.actors.rare.hides_power(name, at.at)}
        if vm.name in at.healthy - unseen:
            return False
        broken = ((at.vms.keys() - at.healthy) & self._broke) | unseen
        every = Counter(other.zone for other in at.vms.values())
        down = Counter(at.vms[name].zone for name in broken)
        failing = [zone for zone, count in down.items() if count >= max(2, every[zone] / 2)]
        is_suspect = vm.name in broken and failing == [vm.zone]
        return is_suspect or zone_is_down(self.world.region.scenario, vm.zone, at.at)

    def _scaling_in(self, fleet: Fleet, moments: Sequence[Moment], name: str) -> None:
        if any(name not in moment.proven for moment in moments):
            self.scaled_in_early.add(name)
        if fleet.scale_in.idle_metric:
            fullest = _in_fullest_zones(fleet, moments[-1], name)
            busy = self.world.workload.busy_before(self.drains_begun.get(name, self.world.now))
            if fullest and name not in fullest and fullest <= busy:
                self.workers_scaled_in.add(name)
        is_asked = (name, Action.DRAIN) in self.asked
        if is_asked and _goes_for_serving_vm(fleet, moments[-1], name):
            self.drained_scaled_in.add(name)

    def sending(self, process: Process, change: Change) -> None:
        """Check a change, for each VM that it disrupts."""
        super().sending(process, change)
        intent = change.intent
        if intent is None or intent.fleet is None:
            return
        if isinstance(change.request, ScaleSetRequest):
            self._records_written(process, intent.fleet, change.request.tags)
            if self.world.options.arm and self._is_overtaken(change):
                return
            self._note_places_given_up(intent.fleet, change.request.tags)
        moments = self._moments(process, change.ref)
        records = moments[-1].disruption_records.items()
        change.kept_drained = moments[-1].drained & {
            name for name, record in records if record.stays_drained
        }
        self.moved_between_pools[change.ref.name] += features.is_move_between_pools(
            self, change, intent.fleet, moments
        )
        self.parted.setdefault(change.ref.name, set()).update(
            features.parted_originals(intent.fleet, moments[-1])
        )
        for invariant, check in features.CHECKS:
            self.world.report_all(invariant, check(self, change, intent.fleet, moments))
        for name, action in _disrupted_by(change).items():
            if action is Action.REPLACE and intent.reasons[name] == "ScaleIn":
                self._scaling_in(intent.fleet, moments, name)
            one = self._disruption(process, intent.fleet, name, action, intent.reasons[name])
            if one is not None:
                self._check(one)
                if action is Action.UPDATE:
                    self.updated_at[name] = self.world.now
                else:
                    self._passes[process, change.ref.name].taken.add(name)
                if action is Action.REPLACE:
                    self.deletions_requested.add(name)

    def _is_overtaken(self, change: Change) -> bool:
        """Whether Azure will reject a write for its ETag. The adapter may have read the scale set long before its observation ended."""
        found = self.world.region.world.sets.get(change.ref.id.lower())
        return bool(found and change.etag) and change.etag != found.shown_etag

    def _disruption(
        self, process: Process, fleet: Fleet, name: str, action: Action, reason: str
    ) -> Disruption | None:
        moments, taken = (
            self._moments(process, fleet.ref),
            self._passes[process, fleet.ref.name].taken,
        )
        vm, fewest = moments[-1].vms.get(name), self._with_fewest_vms(process, fleet)
        if vm is None or pool_of(fleet, vm) is None or fleet.absent:
            return None
        # In a zone that a person has given up, a VM without a power state counts as off: docs/concepts/stateful.md.
        if is_in_lost_zone(fleet, vm) and self.world.actors.rare.hides_power(name, moments[0].at):
            moments = [replace(at, proven=at.proven - {name}) for at in moments]
        return Disruption(vm, action, reason, fewest, moments, frozenset(taken))

    def _check(self, one: Disruption) -> None:
        self.world.record.hit(f"{one.action} as {one.reason}")
        if one.action is not Action.UPDATE and not any(
            record.drained_at for record in one.disruption_records
        ):
            self._note_start(one)
        for invariant, check in disruptions.CHECKS:
            self.world.report_all(invariant, check(self, one))

    def _note_start(self, one: Disruption) -> None:
        self.disrupted.discard(one.vm.name)
        if one.was_healthy and one.reason in REPLACED - {"Unhealthy", "Failed"}:
            self.disrupted.add(one.vm.name)

    def _records_written(self, process: Process, fleet: Fleet, written: Mapping[str, str]) -> None:
        """A drain begins with the write that records its start."""
        world, before = self.world, self.tags_of(fleet.ref)
        if any(written.get(name) != before.get(name) for name in (tags.SERIALS, tags.RETRIED_AT)):
            self._creations_begun(fleet, written)
        if tags.SERIALS not in before:
            self._forget_operations(fleet)
            self._undo_unknown_hooks(fleet)
        for name in sorted((before.keys() | written.keys()) - _UNTRACED):
            if before.get(name) != written.get(name):
                world.record.line(world.now, process.name, "writes", name, written.get(name))
        records = self.disruption_records_of(fleet.ref, written)
        victims = {name for name, record in records.items() if record.reason == "ScaleIn"}
        if not world.approved(fleet):
            victims &= self.approved_victims.get(fleet.ref.name, set())
        self.approved_victims[fleet.ref.name] = victims
        for name, record in records.items():
            one = record.drained_at and self._disruption(
                process, fleet, name, Action.DRAIN, str(record.reason)
            )
            if one and not any(earlier.drained_at for earlier in one.disruption_records):
                self.drains_begun[name] = min(one.moments[0].at, self._begun(one))
                self._note_start(one)
                for words in disruptions.begins_in_window(self, one):
                    world.report("I34", words)
            elif one:
                # The VM lacked its tags when its drain was recorded.
                self.drains_begun.setdefault(name, one.moments[0].at)

    def _undo_unknown_hooks(self, fleet: Fleet) -> None:
        """Only the lost tags named a hook that the spec no longer has, so people undo its drains: docs/reference/tags.md."""
        for vm in () if fleet.drain and fleet.drain.hooks else self.members(fleet.ref):
            self.world.hooks.forget(vm.name)

    def _forget_operations(self, fleet: Fleet) -> None:
        """When lost tags are written again, nothing shows an operation that the spec lacks and that no VM still needs."""
        vms = self.members(fleet.ref)
        needed = " ".join(vm.tags.get(tags.NEEDS, "") for vm in vms)
        for spec in self.world.specs_of(fleet.ref):
            for operation in spec.operations:
                if operation not in fleet.operations and key_of_operation(operation) not in needed:
                    for vm in vms:
                        del self._operations[vm.name, operation.action]

    def _creations_begun(self, fleet: Fleet, written: Mapping[str, str]) -> None:
        """A pass reserves names or retries one. What fits its limit may be created later, although the request is lost and the limit falls."""
        name, limit = fleet.ref.name, fleet.limits.max_hourly_cost
        wanted = with_most_vms(fleet, [replace(self.moment(fleet.ref), set_tags=written)]).replicas
        allowed = min(wanted, inf if limit is None else float(limit))
        self.most_billed[name] = max(self.most_billed.get(name, 0), allowed)

    def _begun(self, one: Disruption) -> float:
        """Another process may have begun the same drain since this one has observed the fleet."""
        now, name = one.moments[-1], one.vm.name
        has_begun = name in now.disruption_records and now.disruption_records[name].drained_at
        return self.drains_begun.get(name, now.at) if has_begun else now.at

    def _applied(self, process: Process, change: Change, before: list[InstanceRecord]) -> None:
        super()._applied(process, change, before)
        if change.verb == "create" and all(vm.name != change.names[0] for vm in before):
            self._forget_earlier_vm(change.names[0])
            fleet = change.intent and change.intent.fleet
            self.created_with[change.names[0]] = fleet.spec_digest if fleet else ""
            if self.record(change.ref, change.names[0]):
                self.world.report_all("I41", features.new_vm_finds_data(self, change))
        if change.ref.name in self.wiped and tags.SERIALS not in self.tags_of(change.ref):
            self.deleted_by.clear()
        for name, action in _disrupted_by(change).items():
            if action in {Action.REPLACE, Action.DRAIN, Action.UPDATE}:
                continue
            record = self.record(change.ref, name)
            if record and record.operations:
                self._operated[name] = record.operations[-1].at
            if change.intent and change.intent.reasons[name] == "Operation":
                self._operation_runs_once(change.ref, name, action)
        if isinstance(change.request, TrafficChange) and change.request.restore:
            self.world.record.hit("traffic restored")
        if isinstance(change.request, ScaleSetRequest):
            self._note_rollouts(change.ref)
            self._note_write(process, change.ref)

    def _note_write(self, process: Process, ref: ScaleSetRef) -> None:
        if this := self._passes.get((process, ref.name)):
            this.written.append(self.moment(ref))

    def _note_places_given_up(self, fleet: Fleet, written: Mapping[str, str]) -> None:
        # A command can lower the count between two writes.
        highest = self._counts_with_vacancy.setdefault(fleet.ref.name, {})
        places = self.tags_of(fleet.ref).get(tags.VACATED, "").count("=")
        if not places:
            highest.clear()
            return
        is_given_up = written.get(tags.VACATED) != self.tags_of(fleet.ref)[tags.VACATED]
        now, name = self.moment(fleet.ref), fleet.ref.name
        after, empty = replace(now, set_tags=written), 0
        # A VM and its successor have one place, and a failed creation has none.
        placed = [vm for vm in now.members.values() if vm.life.phase is not Phase.CREATE_FAILED]
        replaced = {vm.tags.get(tags.REPLACES) for vm in placed}
        staying = [vm for vm in placed if vm.name not in replaced]
        for pool in fleet.pools:
            counts = (recorded_count(pool, at) for at in (now, after))
            old, new = (pool.replicas if count is None else count for count in counts)
            highest[pool.name] = max(old, highest.get(pool.name, 0))
            if not is_given_up:
                continue
            present = sum(pool_of(fleet, vm) is pool for vm in staying)
            empty += max(0, highest[pool.name] - max(new, present))
        # A write may be repeated.
        self.places_given_up[name] = max(self.places_given_up[name], empty)

    def _forget_earlier_vm(self, name: str) -> None:
        """Names are used again after a scale set or its tags were lost. A new VM has nothing of the one that had its name."""
        if name in self.began_to_work and name not in self.deletions_requested:
            self._lost_under_reused_name.add(name)
        self.world.hooks.forget(name)
        self._quarantined.discard(name)
        for names in (self.world.workload.busy, self.disrupted, self.deletions_requested):
            names.discard(name)
        for times in (self.stopped, self.began_to_work, self.drains_begun):
            times.pop(name, None)
        for action in Action:
            self.asked.discard((name, action))
            del self._operations[name, action]

    def _note_rollouts(self, ref: ScaleSetRef) -> None:
        for key, progress in self.progress_of(ref).items():
            state = f"Paused {word(progress.pause)}" if progress.pause else word(progress.state)
            if self._rollouts.get(ref.name + key, "Idle") != state:
                self.world.record.hit(f"rollout {state}")
            self._rollouts[ref.name + key] = state

    def _operation_runs_once(self, ref: ScaleSetRef, name: str, action: Action) -> None:
        """I32: each entry of ``operations`` is carried out at most once on a VM."""
        self._operations[name, action] += 1
        specs = self.world.specs_of(ref)
        entries = (one for spec in specs for one in spec.operations if one.action is action)
        asked = {one.id for one in entries if not one.members or name in one.members}
        if self._operations[name, action] > len(asked):
            self.world.report("I32", f"{name} gets {action} once more than {sorted(asked)} ask for")


def _with_misplaced_helper(
    fleet: Fleet, pool: Pool, creation: Change, moments: Sequence[Moment]
) -> set[str]:
    """Return one VM whose additional VM is in a fuller domain than the new one: docs/concepts/placement.md, "Promises"."""
    assert isinstance(creation.request, InstanceRequest)
    target, weights = domain_of(creation.request), fleet.placement.weights
    for at in moments:
        own = [vm for vm in at.members.values() if pool_of(fleet, vm) is pool]
        counts = Counter(map(domain_of, own))
        for vm in (vm for vm in own if vm.tags.get(tags.REPLACES) in at.members):
            there, here = (counts[name] / weights.get(name, 1) for name in (domain_of(vm), target))
            if there > here:
                return {vm.tags[tags.REPLACES]}
    return set()


def _room_for_base(fleet: Fleet, pool: Pool, creation: Change, at: Moment) -> int:
    """Allow the first successor of a drained VM that ``baseRegular`` needs, beside the surplus that the floor or a protection keeps."""
    assert isinstance(creation.request, InstanceRequest)
    own = [vm for vm in at.members.values() if pool_of(fleet, vm) is pool]
    records = {
        vm.name: at.disruption_records[vm.name] for vm in own if vm.name in at.disruption_records
    }
    drained = {name for name, record in records.items() if record.stays_drained}
    leaving = {name for name in drained if records[name].asks_for_successor}
    regular = {vm.name for vm in own if vm.priority == creation.request.priority == "Regular"}
    succeeded = {vm.tags.get(tags.REPLACES) for vm in own if vm.name in at.proven}
    is_successor = creation.request.tags.get(tags.REPLACES) in (leaving & regular) - succeeded
    lacks_base = pool.spot and len((regular & at.proven) - leaving) < pool.spot.base_regular
    surplus = max(len(drained), len(own) - pool.replicas)
    return surplus + 1 if is_successor and lacks_base else 0


def _room_for_moves(fleet: Fleet, pool: Pool, at: Moment) -> int:
    """Return by how many VMs a pool may exceed its count while a scale-in moves VMs: docs/concepts/placement.md, "Promises"."""
    group = fleet.pools if fleet.quorum else [pool]
    count = sum(part.replicas for part in group)
    most_in_zone = (count - 1) // 2 if fleet.quorum else pool.spare
    vms = {
        part.name: [vm for vm in at.members.values() if pool_of(fleet, vm) is part]
        for part in group
    }
    for part in group:
        # VMs with the former name of a pool cannot stay once others have its places.
        renamed = [vm for vm in vms[part.name] if vm.tags.get(tags.POOL, "") == part.name]
        if sum(vm.name in at.proven for vm in renamed) >= part.replicas > 0:
            vms[part.name] = renamed
    present = len(at.members) if fleet.quorum else len(vms[pool.name])
    wanted = sum(min(len(vms[part.name]), part.replicas) for part in group)
    stored = re.findall(r"(\S*)>(\d+)", at.set_tags.get(tags.VACATED, ""))
    sizes = (size for name, size in stored if fleet.quorum or name == pool.name)
    is_scaling_in = present != wanted or any(int(size) > count for size in sizes)
    if not (is_scaling_in and most_in_zone):
        return 0
    zones = set(map(domain_of, at.members.values())) - fleet.placement.excluded

    def may_stay(full: Collection[str]) -> int:
        """No more VMs can stay than fill these zones, and than the pools have and want in the others."""
        others = {name for name in at.proven if domain_of(at.vms[name]) in zones.difference(full)}
        return most_in_zone * len(full) + sum(kept(part, others) for part in group)

    def kept(part: Pool, names: Collection[str]) -> int:
        """Spot VMs get only the places that ``baseRegular`` leaves."""
        regular = [vm for vm in vms[part.name] if vm.priority == "Regular"]
        base = min(part.spot.base_regular if part.spot else 0, part.replicas, len(regular))
        with_spot = sum(vm.name in names for vm in regular) + part.replicas - base
        return min(part.replicas, sum(vm.name in names for vm in vms[part.name]), with_spot)

    choices = (full for size in range(len(zones) + 1) for full in combinations(zones, size))
    moves = min(count - min(map(may_stay, choices)), max(1, limits_of(fleet, pool).surge))
    return max(0, len(vms[pool.name]) - pool.replicas) + moves


def _in_fullest_zones(fleet: Fleet, moment: Moment, name: str) -> set[str]:
    """Return the VMs in the fullest zones of the pool of this one."""
    if name not in moment.members:
        return set()
    pool = pool_of(fleet, moment.members[name])
    own = [vm for vm in moment.members.values() if pool_of(fleet, vm) is pool]
    zones = Counter(map(domain_of, own))
    return {vm.name for vm in own if zones[domain_of(vm)] == max(zones.values())}


def _goes_for_serving_vm(fleet: Fleet, moment: Moment, name: str) -> bool:
    """Whether a drained VM is outside the fullest zones of its pool, in which all VMs serve and are needed."""
    fullest, serving = _in_fullest_zones(fleet, moment, name), moment.healthy - moment.drained
    if not fullest or name in fullest or name not in moment.drained or not fullest <= serving:
        return False
    fleet = with_most_vms(fleet, [moment])
    pool = pool_of(fleet, moment.members[name])
    own = {vm.name for vm in moment.members.values() if pool_of(fleet, vm) is pool}
    return pool is not None and len(own & serving) <= pool.replicas


def _disrupted_by(change: Change) -> dict[str, Action]:
    """Return what a change does to each VM that it may take out of service."""
    request = change.request
    if change.deletes:
        return dict.fromkeys(change.names, Action.REPLACE)
    if isinstance(request, TrafficChange):
        return dict.fromkeys(request.stop, Action.DRAIN)
    if isinstance(request, PowerOperation):
        return {change.names[0]: _ACTIONS[request]}
    action = _ACTIONS_BY_TYPE.get(type(request))
    return {change.names[0]: action} if action else {}
