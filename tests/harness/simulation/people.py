"""The people who look after the fleets of a run: their mistakes in edits, and what they do when a fleet has stopped."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.autoscale.counts import most_replicas
from controller.core.model.reasons import Prevented
from controller.core.model.tag_values import joined
from controller.core.model.tags import (
    FLEET,
    OWNER,
    POOL,
    RELEASED,
    REPLACES,
    REPLICAS,
    SLOT,
    SUBSTITUTE_FOR,
    owner_mark,
)
from controller.spec.values import Action
from providers.base import Health, PowerOperation, PowerState, Priority
from providers.simulated.world import events
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.scenario import ForeignEdit
from tests.harness.simulation.approval_tokens import tokens_for
from tests.harness.simulation.ground_truth import SET_UP_SECONDS
from tests.harness.simulation.invariants.outcomes import waits_for_wave
from tests.harness.simulation.moments import pool_of, recorded_count, version_of
from tests.harness.simulation.options import Event

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Mapping

    from providers.base import ScaleSetRef
    from tests.harness.simulation.spec_text import DesiredFleet
    from tests.harness.simulation.world import World

_OFF = frozenset({Phase.STOPPED, Phase.DEALLOCATED, Phase.START_FAILED})
_BLOCKS = (
    *("drain", "repair", "rebalance", "spare_zone", "cost", "update", "workers", "warm"),
    "managed_locks",
)
_NEED_NEW_TEMPLATE = frozenset(
    {
        "RolledBack",
        "RolloutStuck",
        "NoProgress",
        "TemplateUnknown",
        "NeedsReplacement",
        "Undone",
        "Outdated",
    }
)
_NAME_SILENT_VMS = frozenset({"AvailabilityUnknown", "Availability", "NotServing"})
"""Obstacles whose messages name the VMs without a health report."""
_LIMITS = ("cost", "zone_cap", "zone_share", "block", "migration", "off_hours")
_ENOUGH_FOR_A_POOL = 3


class People:
    """Makes mistakes and removes obstacles."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._before_mistake: dict[str, DesiredFleet] = {}
        self.mistakes: dict[Event, Callable[[ScaleSetRef], object]] = {
            Event.TYPO: self._drop_digit,
            Event.BLOCK_LOST: self._lose_block,
            Event.METRICS_LOST: self._lose_metrics,
        }
        self._remedies = {
            "UnknownMember": self._release_strangers,
            "CannotDeallocate": self._let_adopted_vms_go,
            "TemplateUnknown": self._replace_instead_of_reimage,
        }

    # ---- mistakes

    def intended(self, ref: ScaleSetRef) -> DesiredFleet:
        """Return the spec without its mistakes."""
        return self._before_mistake.get(ref.name, self._world.desired[ref.name])

    def _commit_mistake(self, ref: ScaleSetRef, wrong: DesiredFleet) -> bool:
        intended = self.intended(ref)
        is_made = wrong != self._world.desired[ref.name] and self._world.actors.commit_spec(wrong)
        if is_made:
            self._before_mistake[ref.name] = intended
        return is_made

    def _drop_digit(self, ref: ScaleSetRef) -> bool:
        desired = self._world.desired[ref.name]
        fewer = desired.traits.number(desired.replicas // 10)
        return self._commit_mistake(ref, replace(desired, replicas=fewer))

    def _lose_block(self, ref: ScaleSetRef) -> bool:
        desired = self._world.desired[ref.name]
        blocks = [name for name in _BLOCKS if name in desired.traits.names]
        traits = desired.traits.without(self._world.rng.sample(blocks, min(1, len(blocks))))
        return self._commit_mistake(ref, replace(desired, traits=traits))

    def _lose_metrics(self, ref: ScaleSetRef) -> bool:
        return self._commit_mistake(ref, replace(self._world.desired[ref.name], has_metrics=False))

    # ---- remedies

    @property
    def have_work(self) -> bool:
        """Whether something is left that could make a fleet change later: a lasting condition, a bad template, a VM that is kept."""
        world = self._world
        return (
            world.lasting.are_in_force
            or any(map(self._has_bad_template, world.refs))
            or any(now.held or now.broken_warm for now in map(world.checker.moment, world.refs))
        )

    def remove_obstacles(self, obstacles: Mapping[str, str], *, again: bool) -> None:
        """End all that can stop a fleet. If one has stopped ``again``, its spec gets more room too."""
        world = self._world
        world.lasting.forget()
        world.end_faults(ends_illnesses=True)
        self._restore_owners()
        for ref in world.refs:
            obstacle = self._first_cause(ref, obstacles[ref.name])
            world.events.undo_commands(ref)
            world.events.remove_protections(ref)
            self._repair_vms(ref)
            if remedy := self._remedies.get(obstacle):
                remedy(ref)
            if again and obstacle in _NAME_SILENT_VMS:
                self._replace_unfinished_vms(ref)
            if again and obstacle:
                self._give_up_vms(ref)
            self._undo_mistakes(ref)
            self._allow_zones_of_slots(ref)
            if obstacle == "IdentityMismatch":
                self._restore_pools(ref)
            needs_template = obstacle in _NEED_NEW_TEMPLATE or self._has_bad_template(ref)
            if needs_template:
                self._allow_replacements(ref)
                world.events.correct_template(ref)
            may_need_room = not needs_template or self._rollout_exceeds_limit(ref, obstacle)
            # The corrected template gets its turn only within the hour, and the VMs that the limit refuses are missing now.
            may_need_room |= obstacle == "CostLimit" and bool(
                self._waiting(ref, Prevented.PER_HOUR)
            )
            may_need_room |= obstacle == "CostLimit" and self._keeps_only_slot(ref)
            may_need_room |= obstacle == "DomainCap" and (
                self._keeps_count_of_override(ref) or self._moves_to_degraded_vms(ref)
            )
            if again and may_need_room and obstacle not in {"", "ApprovalNeeded"}:
                self._make_room(world.refs[0] if obstacle == "Wave" else ref)
            elif again and self._is_at_cap(ref, obstacle):
                # No template helps an override above the caps. These stay: they have room for the count of the spec.
                world.events.cancel_overrides(ref)
        self.approve_specs()

    def _first_cause(self, ref: ScaleSetRef, obstacle: str) -> str:
        """No edit helps a fleet that lacks its earlier template while the first wave has no VM to try the new one."""
        world = self._world
        if obstacle != "TemplateUnknown" or not waits_for_wave(world.controllers.last_reports(ref)):
            return obstacle
        return "Wave" if world.ending.situation(world.refs[0]).asleep else obstacle

    def _keeps_only_slot(self, ref: ScaleSetRef) -> bool:
        """Whether one slot has a VM, which may serve and so waits for another one."""
        members = list(self._world.checker.moment(ref).members)
        if not self._world.desired[ref.name].traits.slots or len(members) != 1:
            return False
        (vm,) = self._world.region.observe(ref, members).instances
        may_serve = vm.power_state is PowerState.RUNNING and vm.health is not Health.UNHEALTHY
        return may_serve and vm.name in self._waiting(ref, Prevented.AVAILABILITY)

    def _is_at_cap(self, ref: ScaleSetRef, obstacle: str) -> bool:
        """Whether the fleet is stalled by its cap on VMs. A stuck rollout names that in its message."""
        is_named = obstacle == "RolloutStuck" and bool(self._waiting(ref, Prevented.DOMAIN_CAP))
        return obstacle == "DomainCap" or (is_named and self._count_exceeds_caps(ref))

    def _count_exceeds_caps(self, ref: ScaleSetRef) -> bool:
        """Whether the recorded counts ask for more VMs than the caps allow."""
        fleet, now = self._world.spec_of(ref), self._world.checker.moment(ref)
        assert fleet is not None
        count = sum(recorded_count(pool, now) or pool.replicas for pool in fleet.pools)
        cap = fleet.placement.cap(count)
        zones = set(fleet.placement.zones) - fleet.placement.excluded
        return cap is not None and count > cap * len(zones)

    def _keeps_count_of_override(self, ref: ScaleSetRef) -> bool:
        """Whether a count is still above ``replicas`` after its override has ended. It does not fall in a meltdown."""
        fleet, now = self._world.spec_of(ref), self._world.checker.moment(ref)
        assert fleet is not None
        has_override = "!" in joined(now.set_tags, REPLICAS)
        fixed = (pool for pool in fleet.pools if not (pool.autoscale or has_override))
        broken = now.members.keys() - now.proven
        is_meltdown = 100 * len(broken) > fleet.limits.unhealthy_percent * len(now.members)
        return is_meltdown and any(
            (recorded_count(pool, now) or 0) > pool.replicas for pool in fixed
        )

    def _moves_to_degraded_vms(self, ref: ScaleSetRef) -> bool:
        """Whether a move between pools has filled the caps with new VMs that may serve, and that the floor keeps."""
        members = self._world.checker.moment(ref).members
        kept = (members.get(name or "") for name in self._waiting(ref, Prevented.AVAILABILITY))
        degraded = {vm.name for vm in kept if vm and vm.life.phase is Phase.DEGRADED}
        return bool(degraded) and (self._is_moving(ref) or self._is_moving(ref, without=degraded))

    def _rollout_exceeds_limit(self, ref: ScaleSetRef, obstacle: str) -> bool:
        """Whether no template helps: the cost limit refuses voters, the VMs that an edit moves between pools, or Regular successors."""
        world, desired = self._world, self._world.desired[ref.name]
        fleet, vms = world.spec_of(ref), world.checker.moment(ref).members.values()
        if obstacle != "RolloutStuck":
            return bool(desired.traits.quorum or self._is_moving(ref)) and obstacle == "CostLimit"
        pools = (pool_of(fleet, vm) for vm in vms if fleet and vm.priority is Priority.SPOT)
        has_dearer = any(pool and pool.spot is None for pool in pools)
        return has_dearer and bool(self._waiting(ref, Prevented.COST_LIMIT))

    def _is_moving(self, ref: ScaleSetRef, without: Collection[str] = ()) -> bool:
        """Whether a pool is removed, or has more VMs than its spec allows while another one lacks some."""
        fleet, now = self._world.spec_of(ref), self._world.checker.moment(ref)
        assert fleet is not None
        # A successor or substitute is no surplus that an edit has left.
        single = (
            vm
            for vm in now.members.values()
            if now.members.keys().isdisjoint(map(vm.tags.get, (REPLACES, SUBSTITUTE_FOR)))
            if vm.name not in without
        )
        pools = [pool_of(fleet, vm) for vm in single]
        sizes = Counter(pool.name for pool in pools if pool)
        has_surplus = any(sizes[pool.name] > most_replicas(pool) for pool in fleet.pools)
        lacks = any(
            sizes[pool.name] < (recorded_count(pool, now) or pool.replicas) for pool in fleet.pools
        )
        return None in pools or (has_surplus and lacks)

    def approve_specs(self) -> None:
        """Commit approvals of everything that the specs ask for."""
        world = self._world
        world.fix_specs()
        for fleet in [world.repository.known[digest] for digest in world.digests_now]:
            world.approvals.add(fleet.spec_digest)
            tokens = tokens_for(world.region, fleet, every=True)
            world.desired[fleet.ref.name] = replace(world.desired[fleet.ref.name], approval=tokens)
        world.fix_specs()

    def _undo_mistakes(self, ref: ScaleSetRef) -> None:
        if before := self._before_mistake.pop(ref.name, None):
            desired = self._world.desired[ref.name]
            traits = replace(before.traits, pools=desired.traits.pools)
            corrected = replace(desired, replicas=before.replicas, traits=traits, has_metrics=True)
            self._world.actors.commit_spec(corrected)

    def _allow_replacements(self, ref: ScaleSetRef) -> None:
        desired = self._world.desired[ref.name]
        traits = desired.traits.without(["never_replaces", "on_delete"])
        if traits != desired.traits:
            self._world.actors.commit_spec(replace(desired, traits=traits))

    def _restore_pools(self, ref: ScaleSetRef) -> None:
        """Put the pools that edits have removed back into the spec, without replicas."""
        desired, pools = self._world.desired[ref.name], self._world.options.traits.pools
        if removed := pools - desired.traits.pools:
            shares = (*desired.numbers.values(), *[0] * removed)
            traits = replace(desired.traits, pools=pools)
            self._world.actors.commit_spec(replace(desired, shares=shares, traits=traits))

    def _allow_zones_of_slots(self, ref: ScaleSetRef) -> None:
        """Exclude or give up no zone any longer, if the fleet reports that a slot can get no VM."""
        world, desired = self._world, self._world.desired[ref.name]
        lacks_domain = desired.lost_zone and desired.traits.min_domains == 3
        reasons = (Prevented.SLOT, Prevented.SPREAD) if lacks_domain else (Prevented.SLOT,)
        if self._waiting(ref, *reasons) and (desired.traits.excluded or desired.lost_zone):
            traits = desired.traits.without(["excluded"])
            world.actors.commit_spec(replace(desired, traits=traits, lost_zone=""))

    def _waiting(self, ref: ScaleSetRef, *reasons: Prevented) -> set[str | None]:
        """Return the VMs of which the last passes report that they wait for one of these reasons; None stands for a missing one."""
        plans = [report.plan for report in self._world.controllers.last_reports(ref) if report.plan]
        waits = [(blocked.instance, blocked) for plan in plans for blocked in plan.blocked]
        waits += [(work.instance, work.waits) for plan in plans for work in plan.disruptions]
        return {name for name, wait in waits if wait and wait.reason in reasons}

    def _make_room(self, ref: ScaleSetRef) -> None:
        """Remove the limits and overrides of a fleet, and give each pool so many VMs that it can do without one."""
        desired = self._world.desired[ref.name]
        counts = tuple(max(count, _ENOUGH_FOR_A_POOL) for count in desired.numbers.values())
        traits = desired.traits.without(_LIMITS)
        replicas = traits.number(sum(counts))
        self._world.record.hit("spec got more room")
        self._world.events.cancel_overrides(ref)
        self._world.actors.commit_spec(
            replace(desired, replicas=replicas, shares=counts, traits=traits)
        )

    def _has_bad_template(self, ref: ScaleSetRef) -> bool:
        world = self._world
        versions = [version_of(vm) for vm in world.checker.moment(ref).members.values()]
        desired = world.desired[ref.name]
        versions += desired.versions[: len(desired.numbers)]
        return any(map(world.events.outcomes_of, versions))

    def _repair_vms(self, ref: ScaleSetRef) -> None:
        """Start and repair VMs. Evenkeel does that only with ``repair``, and never for one that a person has stopped."""
        world, region = self._world, self._world.region.world
        now = world.checker.moment(ref)
        for vm in (now.members | now.broken_warm).values():
            repaired = replace(vm, problem=None, health=Health.HEALTHY)
            if vm.life.phase in _OFF:
                world.checker.by_people.add(vm.name.lower())
                world.checker.note_foreign_change(vm.name)
                region.begin(repaired, Phase.STARTING, world.now)
            elif vm.life.phase is Phase.DEGRADED and not world.events.outcomes_of(version_of(vm)):
                region.begin(repaired, Phase.RUNNING, world.now)
            elif vm.health is not Health.HEALTHY:
                region.store(replace(vm, health=Health.HEALTHY))

    def _give_up_vms(self, ref: ScaleSetRef) -> None:
        """Deallocate and replace VMs with a bad template that may have a job, or a vote in a group without a majority."""
        world, now = self._world, self._world.checker.moment(ref)
        traits, broken = world.options.traits, now.members.keys() - now.healthy
        if not (traits.quorum and 2 * len(broken) >= len(now.members)):
            kept = self._waiting(ref, Prevented.DRAIN_STUCK, Prevented.IDLE_UNKNOWN)
            broken &= kept if traits.workers else set()
        for name in sorted(broken):
            if world.events.outcomes_of(version_of(now.vms[name])):
                edit = ForeignEdit(0, name, operation=PowerOperation.DEALLOCATE)
                world.actors.edit_vm(now.vms[name], edit)
                world.events.request(Action.REPLACE, ref, name)

    def _replace_unfinished_vms(self, ref: ScaleSetRef) -> None:
        """Replace old VMs that never got their extensions, because the record of that or their template is lost."""
        world, now = self._world, self._world.checker.moment(ref)
        unfinished = now.members.keys() & now.healthy - now.proven
        is_lost = world.may_lack_templates or world.ending.situation(ref).lost_records
        for name in sorted(unfinished) if is_lost else ():
            if now.at - now.vms[name].created_at > SET_UP_SECONDS:
                world.events.request(Action.REPLACE, ref, name)

    def _replace_instead_of_reimage(self, ref: ScaleSetRef) -> None:
        """Replace the VMs that cannot be reimaged without their template, as the message advises."""
        waiting = self._waiting(ref, Prevented.TEMPLATE_UNKNOWN)
        for name, record in self._world.checker.disruption_records_of(ref).items():
            if record.action is Action.REIMAGE and name in waiting:
                self._world.events.request(Action.REPLACE, ref, name)

    def _release_strangers(self, ref: ScaleSetRef) -> None:
        """Say that the VMs which others have created are not to be managed."""
        world = self._world
        for vm in world.checker.members(ref):
            if OWNER not in vm.tags and vm.name.lower() not in world.checker.adopted:
                released = ForeignEdit(0, vm.name, {OWNER: RELEASED})
                events.apply(world.region.world, released, world.now)

    def _let_adopted_vms_go(self, ref: ScaleSetRef) -> None:
        """Name the adopted VMs in ``scaleIn.remove``, so that a scale-in which keeps disks may delete them."""
        desired = self._world.desired[ref.name]
        self._world.actors.commit_spec(replace(desired, remove=desired.adopt))

    def _restore_owners(self) -> None:
        """Restore lost owner tags, and delete copies of VMs that claim a slot."""
        region = self._world.region.world
        for vm in list(region.vms):
            if FLEET in vm.tags and OWNER not in vm.tags:
                restored = ForeignEdit(0, vm.name, {OWNER: owner_mark(vm.ref)})
                events.apply(region, restored, self._world.now)
                # It has missed the renaming of its pool, which may have other VMs by now.
                spec = self._world.spec_of(vm.ref)
                if spec and vm.tags.get(POOL, "") not in {"", *(pool.name for pool in spec.pools)}:
                    self._world.checker.by_people.add(vm.name.lower())
            elif vm.name.lower() in self._world.checker.copies and SLOT in vm.tags:
                region.vms.drop(vm)
