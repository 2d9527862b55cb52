"""What people and Azure do once in a run. Commands write the tags that those of ``evenkeel`` write."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Any

from controller.core.autoscale import overrides
from controller.core.disruption import disruption_records, power, reimage
from controller.core.model import manager, tag_values, tags
from controller.core.model.autoscale import Override
from controller.core.model.interventions import PAUSED, Intervention
from controller.core.model.observed import Memory
from controller.core.model.snapshots import read_snapshot
from controller.core.model.spot_notices import NoticeType
from controller.core.plan import observe_context
from controller.core.rollout import advance, control, versions, wave_turn
from controller.engine.actions import quarantine
from controller.engine.actions.requests import ActionError, ActionRequest, Person
from controller.engine.actions.table import ActionName
from controller.spec.values import Action, Process
from providers.base import PowerOperation, Priority
from providers.errors import ProviderError
from providers.simulated import old_sets
from providers.simulated.world import events
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.scenario import (
    BadTemplate,
    CapacityLimit,
    Cure,
    Eviction,
    ForeignEdit,
    RefusedChange,
    TemplateOutcome,
    ZoneOutage,
)
from tests.harness.simulation import neighbour
from tests.harness.simulation.event_loop import pass_time
from tests.harness.simulation.invariants.counts import AskedCount
from tests.harness.simulation.moments import (
    domain_of,
    first_name,
    image_in,
    is_large_edit,
    with_latest_image,
)
from tests.harness.simulation.options import Event
from tests.harness.simulation.spec_text import HEADROOM, LATEST, with_replicas

if TYPE_CHECKING:
    from collections.abc import Callable

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.spec.values import Pool
    from providers.base import ScaleSetRef
    from providers.simulated.world.records import InstanceRecord
    from tests.harness.simulation.spec_text import Version
    from tests.harness.simulation.world import World

_OLD_SECONDS = 40 * 86_400.0
_INTERRUPTION_SECONDS = (60.0, 600.0, 2400.0)
"""How long a pause outlasts the faults. Deadlines of rollouts, drains and creations pass meanwhile."""
_WEEK_MINUTES = 7 * 24 * 60
_OPERATIONS = ("Restart", "Restart", "Redeploy", "InstallPatches")


class Events:
    """Performs the events. ``bad`` has the outcome of each image version and user data that does not work.

    ``overrides`` are all that people have set, by the names of fleet and pool. ``latest_image`` is the version that
    was published last. ``undone`` has the versions of the image whose rollouts people have undone, by the name of the fleet.
    ``promoted`` has the fleets and images whose wait for an earlier wave they have ended.
    """

    def __init__(self, world: World) -> None:
        self._world = world
        self._rng = world.rng
        # Published versions must be higher than those that images have from the start.
        self._edits = 3000 if world.options.traits.follows_image else 1
        self.latest_image = f"{self._edits}.0.0"
        self._before: dict[str, tuple[Version, ...]] = {}
        self._same_vm = ""
        self._skipped: set[str] = set()
        self._paused: set[str] = set()
        self.bad: dict[str, TemplateOutcome] = {}
        self.happened: set[Event] = set()
        self.promoted: set[tuple[str, tuple[str, str]]] = set()
        self.undone: dict[str, set[str]] = {}
        self.overrides: dict[tuple[str, str], list[AskedCount]] = {}
        never, command = TemplateOutcome.NEVER_HEALTHY, self._rollout_command
        self._actions: dict[Event, Callable[[ScaleSetRef], object]] = {
            Event.GOOD_IMAGE: partial(self._edit_image, None),
            Event.BAD_IMAGE: partial(self._edit_image, never),
            Event.LATE_IMAGE: partial(self._edit_image, TemplateOutcome.BECOMES_UNHEALTHY),
            Event.UNBOOTABLE_IMAGE: partial(self._edit_image, TemplateOutcome.PROVISIONING_FAILS),
            Event.GOOD_DATA: partial(self._edit_data, None),
            Event.BAD_DATA: partial(self._edit_data, never),
            Event.REFUSED_DATA: self._edit_refused_data,
            Event.SIZE_WITHOUT_QUOTA: self._edit_size,
            Event.RENAME: self._rename_and_edit,
            Event.EDIT_UNDONE: self._undo_edit,
            Event.SCALE: self._scale,
            Event.ZONE_EXCLUDED: self._toggle_zone,
            Event.OPERATION: self._add_operation,
            Event.ADOPTION: lambda _: world.actors.rare.adopt(),
            Event.PROTECTION: self._protect,
            Event.PROTECTION_REMOVED: self.remove_protections,
            Event.SUSPENSION: self._suspend,
            Event.FLEET_PAUSED: partial(self._set_paused, is_paused=True),
            Event.FLEET_RESUMED: partial(self._set_paused, is_paused=False),
            Event.GUARD_LIFTED: self._lift_guard,
            Event.ZONE_GIVEN_UP: self._toggle_lost_zone,
            Event.MIGRATION_TURNED: self._turn_migration,
            Event.IMAGE_SKIPPED: self._skip_image,
            Event.TAGS_EDITED: self._edit_tags,
            Event.REMOVAL: self._toggle_removal,
            Event.NO_METRIC: self._silence_metric,
            Event.UNHEALTHY_VM: self._make_unhealthy,
            Event.UNHEALTHY_ZONE: self._make_zone_unhealthy,
            Event.LOST_ZONE: self._lose_zone,
            Event.LOAD: self._change_load,
            Event.SHUTDOWN: partial(self._switch_off, PowerOperation.POWER_OFF),
            Event.MAINTENANCE: self._offer_maintenance,
            Event.OLD_AGE: self._grow_old,
            Event.NO_SPOT: self._evict_without_capacity,
            Event.PREEMPT_NOTICE: partial(world.notices.announce, NoticeType.PREEMPT),
            Event.EARLY_NOTICE: partial(world.notices.announce, NoticeType.EARLY),
            Event.FULL_QUOTA: self._use_up_quota,
            Event.STOP: self._stop,
            Event.DEALLOCATE: partial(self._switch_off, PowerOperation.DEALLOCATE),
            Event.DRAIN: partial(self.request, Action.DRAIN),
            Event.REPLACE: partial(self.request, Action.REPLACE),
            Event.RESTART: partial(self.request, Action.RESTART),
            Event.REDEPLOY: partial(self.request, Action.REDEPLOY),
            Event.REIMAGE: partial(self.request, Action.REIMAGE),
            Event.QUARANTINE: partial(self._quarantine, cancels=False),
            Event.QUARANTINE_CANCELLED: partial(self._quarantine, cancels=True),
            Event.PAUSE_TAG: self._toggle_pause_tag,
            Event.AFTER_DRAIN: self._follow_drain,
            Event.REPLACE_CANCELLED: self._cancel_replacement,
            Event.COMMANDS_UNDONE: self.undo_commands,
            Event.PAUSE: partial(command, control.Command.PAUSE),
            Event.UNDO: partial(command, control.Command.UNDO),
            Event.PROMOTE: self._promote,
            Event.RESTART_ROLLOUT: partial(command, control.Command.RESTART),
            Event.OVERRIDE: self._override,
            Event.OVERRIDE_CANCELLED: partial(self._override, cancels=True),
            Event.TAGS_WIPED: self._wipe_tags,
            Event.NEIGHBOUR: world.neighbour.add_things,
            **world.people.mistakes,
            **world.lasting.actions,
        }

    async def run(self) -> None:
        """Perform each event at its time. An action returns False if it is not possible then."""
        world, began = self._world, self._world.now
        for at, event in world.options.events:
            await pass_time(max(0.0, began + at - world.now))
            world.region.world.run_due_events()
            ref = world.random_fleet()
            is_there = ref.id.lower() in world.region.world.sets and world.spec_of(ref)
            if is_there and self._actions[event](ref) is not False:
                self.happened.add(event)
                world.record.hit(f"event {event}")
                world.record.line(world.now, "people", event, ref.name)

    # ---- edits

    def outcomes_of(self, version: Version) -> set[TemplateOutcome]:
        """Return how the VMs of a version fail; nothing if they work."""
        image = self.latest_image if version.image == LATEST else version.image
        return {self.bad[part] for part in (image, version.user_data) if part in self.bad}

    def _commit(self, ref: ScaleSetRef, **changes: Any) -> bool:
        """Commit an edit. With waves, it is one of a default that all fleets share."""
        world = self._world
        names = sorted(world.desired) if world.options.traits.waves else [ref.name]
        if world.desired[ref.name].traits.update is None:
            return False
        world.record.line(world.now, "edit", changes)
        return world.actors.commit_spec(
            *(replace(world.desired[name], **changes) for name in names)
        )

    def _edited(self, ref: ScaleSetRef, **changes: Any) -> tuple[Version, ...]:
        """Return the versions after an edit of the first pool, or of all."""
        before = self._before[ref.name] = self._world.desired[ref.name].versions
        count = self._rng.choice([1, len(before)])
        return (*(replace(version, **changes) for version in before[:count]), *before[count:])

    def _next_image(self) -> str:
        self._edits += 1
        return f"{self._edits}.0.0"

    def _edit_image(self, outcome: TemplateOutcome | None, ref: ScaleSetRef) -> bool:
        image = self._next_image()
        if outcome:
            self.bad[image] = outcome
            after = self._rng.choice([120.0, 200.0, 400.0])
            self._world.region.add(BadTemplate(image=image, outcome=outcome, after=after))
        desired = self._world.desired[ref.name]
        if desired.traits.follows_image and desired.versions[0].image == LATEST:
            self._publish(image)
            return True
        return self._commit(ref, versions=self._edited(ref, image=image))

    def _publish(self, image: str) -> None:
        self.latest_image = image
        self._world.region.publish_image(image)

    def _edit_data(self, outcome: TemplateOutcome | None, ref: ScaleSetRef) -> bool:
        text = f"data-{self._next_image()}-of-users"
        if outcome:
            self.bad[text] = outcome
            self._world.region.add(BadTemplate(contains=text, outcome=outcome))
        return self._commit(ref, versions=self._edited(ref, user_data=text))

    def _edit_refused_data(self, ref: ScaleSetRef) -> bool:
        self._world.actors.change_scenario(refused_changes=(RefusedChange(),))
        return self._edit_data(None, ref)

    def _edit_size(self, ref: ScaleSetRef) -> bool:
        self._world.lasting.take_quota()
        return self._commit(ref, versions=self._edited(ref, has_scarce_size=True))

    def _rename_and_edit(self, ref: ScaleSetRef) -> bool:
        traits = self._world.desired[ref.name].traits
        # The disks of a slot have the name of its pool.
        if traits.slots or not traits.pools:
            return False
        versions = self._edited(ref, image=self._next_image())
        return self._commit(ref, versions=versions, has_renamed_pool=True)

    def _undo_edit(self, ref: ScaleSetRef) -> bool:
        before = self._before.pop(ref.name, None)
        return before is not None and self._commit(ref, versions=before)

    def _scale(self, ref: ScaleSetRef) -> None:
        world = self._world
        desired = world.desired[ref.name]
        others = [n for n in range(1, world.options.max_replicas + 1) if n != desired.replicas]
        # Shrunken options can allow only one VM.
        world.actors.commit_spec(with_replicas(desired, self._rng.choice(others or [2]), self._rng))
        world.record.line(world.now, "edit", world.desired[ref.name].numbers)

    def _toggle_zone(self, ref: ScaleSetRef) -> None:
        desired, one = self._world.desired[ref.name], self.choose_vm(ref)
        zone = "" if desired.traits.excluded or one is None else domain_of(one)
        traits = replace(desired.traits, excluded=zone)
        self._world.actors.commit_spec(replace(desired, traits=traits))

    def _add_operation(self, ref: ScaleSetRef) -> bool:
        before = self._world.desired[ref.name].operations
        count = 2 * self._world.options.traits.named_operations
        names = {vm.name for _ in range(count) if (vm := self.choose_vm(ref))}
        added = (f"op-{len(before)}", self._rng.choice(_OPERATIONS), tuple(sorted(names)))
        return self._commit(ref, operations=(*before, added))

    def _protect(self, ref: ScaleSetRef) -> bool:
        world, vm = self._world, self.choose_vm(ref)
        desired, end = world.desired[ref.name], world.region.clock.at(world.now // 1 + 240)
        until = self._rng.choice(["", "", end.isoformat()])
        return vm is not None and world.actors.commit_spec(
            replace(desired, protected=(*desired.protected, (vm.name, until)))
        )

    def _suspend(self, ref: ScaleSetRef) -> bool:
        world, desired = self._world, self._world.desired[ref.name]
        process = self._rng.choice([*Process, *[Process.CREATE, Process.DELETE] * 2])
        suspended = dict(desired.suspended) | {process.value: self._in_some_minutes()}
        return world.actors.commit_spec(replace(desired, suspended=tuple(suspended.items())))

    def _lift_guard(self, ref: ScaleSetRef) -> bool:
        desired = self._world.desired[ref.name]
        guard = self._rng.choice(["maxDelete", "meltdown", "meltdown", "overshoot"])
        lifted = dict(desired.lifted) | {guard: self._in_some_minutes()}
        return self._world.actors.commit_spec(replace(desired, lifted=tuple(lifted.items())))

    def _in_some_minutes(self) -> str:
        until = self._world.region.clock.at(self._world.now + self._rng.uniform(120, 1200))
        return f"{until:%Y-%m-%dT%H:%M:%SZ}"

    def _set_paused(self, ref: ScaleSetRef, *, is_paused: bool) -> bool:
        desired = self._world.desired[ref.name]
        return desired.is_paused != is_paused and self._world.actors.commit_spec(
            replace(desired, is_paused=is_paused)
        )

    def _turn_migration(self, ref: ScaleSetRef) -> bool:
        desired = self._world.desired[ref.name]
        others = [way for way in ("", "Paused", "Back", "Back") if way != desired.direction]
        return self._world.actors.commit_spec(replace(desired, direction=self._rng.choice(others)))

    def _skip_image(self, ref: ScaleSetRef) -> bool:
        skipped = self._world.desired[ref.name].skipped
        self._skipped.add(self.latest_image)
        return self._commit(ref, skipped=(*skipped, self.latest_image))

    def _edit_tags(self, ref: ScaleSetRef) -> bool:
        desired = self._world.desired[ref.name]
        return self._world.actors.commit_spec(replace(desired, tag_value=f"{desired.tag_value}+"))

    def _toggle_removal(self, ref: ScaleSetRef) -> bool:
        desired = self._world.desired[ref.name]
        return self._world.actors.commit_spec(replace(desired, absent=not desired.absent))

    def _toggle_lost_zone(self, ref: ScaleSetRef) -> bool:
        """Give up a zone, which may still work, or take that back."""
        world, vm = self._world, self.choose_vm(ref)
        desired = world.desired[ref.name]
        if desired.lost_zone:
            return world.actors.commit_spec(replace(desired, lost_zone=""))
        if vm is None or vm.zone is None:
            return False
        if self._rng.random() < 0.5:
            self._let_zone_fail(vm.zone)
        return world.actors.commit_spec(replace(desired, lost_zone=vm.zone))

    def remove_protections(self, ref: ScaleSetRef) -> bool:
        """Remove all entries of ``protection.instances``."""
        desired = self._world.desired[ref.name]
        return bool(desired.protected) and self._world.actors.commit_spec(
            replace(desired, protected=())
        )

    # ---- Azure

    def choose_vm(self, ref: ScaleSetRef) -> InstanceRecord | None:
        """Return a member that runs: a random one, or with ``same_vm`` the previous one."""
        members = self._world.checker.moment(ref).members.values()
        running = [vm for vm in members if vm.life.phase is Phase.RUNNING]
        if not running:
            return None
        chosen = self._rng.choice([vm for vm in running if vm.name == self._same_vm] or running)
        if self._world.options.same_vm:
            self._same_vm = chosen.name
        return chosen

    def _lose_zone(self, ref: ScaleSetRef) -> bool:
        if self._world.options.traits.fault_domains:
            return self._make_zone_unhealthy(ref)
        self._let_zone_fail(self._rng.choice("123"))
        return True

    def _let_zone_fail(self, zone: str) -> None:
        now = self._world.now
        self._world.region.add(ZoneOutage(zone, now, now + self._rng.uniform(200, 900)))

    def _change_load(self, ref: ScaleSetRef) -> None:
        self._world.workload.extra[ref.name] = self._rng.choice([-2, -1, 1, 2, HEADROOM + 1])

    def _silence_metric(self, _ref: ScaleSetRef) -> None:
        self._world.workload.silent_since = self._world.now

    def _make_unhealthy(self, ref: ScaleSetRef) -> bool:
        one, cure = self.choose_vm(ref), self._rng.choice([None, None, Cure.RESTART, Cure.REDEPLOY])
        if one:
            seconds = self._rng.choice([100.0, 400.0, 700.0])
            self._world.region.make_unhealthy(one.name, seconds=seconds, cured_by=cure)
            self._world.record.line(self._world.now, "unhealthy", one.name, seconds, cure)
        return one is not None

    def _make_zone_unhealthy(self, ref: ScaleSetRef) -> bool:
        if (one := self.choose_vm(ref)) is None:
            return False
        seconds, members = self._rng.uniform(100, 500), self._world.checker.members(ref)
        beside = [vm.name for vm in members if domain_of(vm) == domain_of(one)]
        for name in [None] if one.zone else beside:
            self._world.region.make_unhealthy(name, zone=one.zone, seconds=seconds)
        return True

    def _offer_maintenance(self, ref: ScaleSetRef) -> bool:
        if one := self.choose_vm(ref):
            self._world.region.offer_maintenance(self._rng.choice([one.name, one.name, None]))
        return one is not None

    def _grow_old(self, ref: ScaleSetRef) -> None:
        chosen = filter(None, [self.choose_vm(ref), self.choose_vm(ref)])
        for one in filter(self._world.checker.is_set_up, chosen):
            self._world.region.world.store(replace(one, created_at=-_OLD_SECONDS))
        # An outdated list would show a later time of creation, which in Azure means another VM.
        self._world.past_lists.pop(ref.id, None)

    def _evict_without_capacity(self, _ref: ScaleSetRef) -> None:
        world = self._world
        limit = CapacityLimit(0, priority=Priority.SPOT, since=world.now, until=world.now + 200)
        world.actors.change_scenario(capacity=(*world.region.scenario.capacity, limit))
        events.apply(world.region.world, Eviction(0), world.now)

    def _use_up_quota(self, _ref: ScaleSetRef) -> None:
        regular = [one for one in self._world.region.world.vms if one.priority is not Priority.SPOT]
        self._world.actors.limit_cores(2 * len(regular))

    def _switch_off(self, operation: PowerOperation, ref: ScaleSetRef) -> bool:
        one = self.choose_vm(ref)
        # A deallocated Spot VM looks evicted.
        if one is None or one.priority is Priority.SPOT:
            return False
        self._world.actors.edit_vm(one, ForeignEdit(0, one.name, operation=operation))
        if operation is PowerOperation.DEALLOCATE:
            self._world.checker.stopped[one.name] = self._world.now
        return True

    def _wipe_tags(self, ref: ScaleSetRef) -> None:
        self.store_set_tags(ref, dict(neighbour.TAGS))
        self._world.checker.tags_wiped(ref)

    # ---- commands

    def store_set_tags(self, ref: ScaleSetRef, new: dict[str, str]) -> None:
        """Replace the tags of a scale set."""
        region = self._world.region.world
        found = region.sets[ref.id.lower()]
        region.sets[found.key] = replace(found, tags=new, etag=found.etag + 1)
        region.changes += 1

    def _write(self, ref: ScaleSetRef, name: str, value: str) -> None:
        self.store_set_tags(
            ref, tag_values.with_value(self._world.checker.tags_of(ref), name, value)
        )
        self._world.record.line(self._world.now, "command", name, value)

    def _context(self, ref: ScaleSetRef) -> PlanningContext:
        world = self._world
        names = [one.name for one in world.checker.members(ref)]
        observed = read_snapshot(ref, replace(world.region.observe(ref, names), complete=True))
        observed = versions.with_versions(observed, world.stored_templates(ref))
        fleet = world.spec_of(ref)
        assert fleet is not None
        if fleet.migration:
            old_set = old_sets.read(world.region.world, fleet.migration.source, traffic=True)
            observed = replace(observed, old_set=old_set, old_set_error="")
        return observe_context(fleet, observed, Memory(), observed.observed_at)

    def _member(self, ref: ScaleSetRef, context: PlanningContext, name: str = "") -> Member | None:
        if not name and (chosen := self.choose_vm(ref)):
            name = chosen.name
        return next((member for member in context.observed.owned if member.name == name), None)

    def request(self, action: Action, ref: ScaleSetRef, name: str = "") -> bool:
        """Ask for an action on a VM, by default a random one. Return whether the command accepts that."""
        context = self._context(ref)
        member = self._member(ref, context, name)
        if member is None or (
            action is not Action.REPLACE and power.refusal(context, member, action)
        ):
            return False
        if action is Action.REIMAGE and reimage.obstacle(context, member):
            return False
        asked = disruption_records.request(
            disruption_records.read_records(context.observed), [member], action
        )
        self._write(ref, tags.LEAVING, disruption_records.format_records(asked))
        self._world.checker.asked.add((member.name, action))
        return True

    def _follow_drain(self, ref: ScaleSetRef) -> bool:
        records = self._context(ref).disruption_records
        drained = [name for name, record in records.items() if record.action is Action.DRAIN]
        action = self._rng.choice([Action.REPLACE, Action.REPLACE, Action.RESTART])
        return bool(drained) and self.request(action, ref, drained[0])

    def _cancel_replacement(self, ref: ScaleSetRef) -> bool:
        context = self._context(ref)
        marked = [
            vm
            for vm in context.by_phase.active
            if (record := context.disruption_records.get(vm.name)) and record.asks_for_successor
        ]
        if not marked:
            return False
        kept = [self._rng.choice(marked)]
        left = disruption_records.withdraw(disruption_records.read_records(context.observed), kept)
        left = power.with_stops(left, power.stopped_among(kept), context.now)
        self._write(ref, tags.LEAVING, disruption_records.format_records(left))
        return True

    def _quarantine(self, ref: ScaleSetRef, *, cancels: bool) -> bool:
        world, context = self._world, self._context(ref)
        kept = [name for name, role in world.checker.moment(ref).roles.items() if "@" in role]
        running = self.choose_vm(ref)
        names = kept if cancels else [running.name] if running else []
        if not names:
            return False
        asked = ActionRequest(
            action=ActionName.QUARANTINE,
            person=Person("ops", "token"),
            instance=self._rng.choice(names),
            seconds=None if cancels else self._rng.choice([120.0, 600.0, 172_800.0]),
            cancel=cancels,
            delete_data_disks=True,
        )
        try:
            written = quarantine.new_tags(asked, context)
        except ActionError:
            return False
        for name, value in written.items():
            self._write(ref, name, value)
        if cancels:
            world.checker.by_people.add(asked.instance)
        else:
            world.checker.asked.add((asked.instance, Action.DRAIN))
        return True

    def _toggle_pause_tag(self, ref: ScaleSetRef) -> None:
        if tags.PAUSE in self._world.checker.tags_of(ref):
            self._resume(ref)
            return
        pause = Intervention(PAUSED, "ops", "an audit", self._world.region.clock.now, "")
        self._write(ref, tags.PAUSE, pause.text)
        self._paused.add(ref.name)

    def _resume(self, ref: ScaleSetRef) -> None:
        """Like the action, leave the name of the fleet. Otherwise a daemon takes the pause for lost, and writes it again."""
        self._paused.discard(ref.name)
        if ref.id.lower() not in self._world.region.world.sets:
            return
        if tags.FLEET not in self._world.checker.tags_of(ref):
            self._write(ref, tags.FLEET, ref.name)
        self._write(ref, tags.PAUSE, "")

    def _stop(self, ref: ScaleSetRef) -> bool:
        world, context = self._world, self._context(ref)
        member = self._member(ref, context)
        if member is None or power.refusal(context, member, Action.STOP):
            return False
        before = world.checker.tags_of(ref).get(tags.LEAVING, "")
        marked = power.records_before_request(context, member, Action.STOP)
        self._write(ref, tags.LEAVING, disruption_records.format_records(marked))
        world.checker.note_foreign_change(member.name)
        try:
            world.region.operate(ref, member.name, PowerOperation.POWER_OFF)
        except ProviderError:
            # The command takes its record back.
            self._write(ref, tags.LEAVING, before)
        else:
            world.checker.stopped[member.name] = world.now
        return True

    def _override(self, ref: ScaleSetRef, *, cancels: bool = False) -> bool:
        """Set or cancel an override. People do not confirm one that deletes many VMs."""
        world, rng, context = self._world, self._rng, self._context(ref)
        pool = rng.choice(context.fleet.pools)
        replicas = max(0, world.workload.need(ref, pool.name) + rng.choice([-2, -1, 1, 2]))
        until = 60.0 * (world.now // 60 + rng.choice([3, 8, _WEEK_MINUTES]))
        wanted = Override(replicas, world.region.clock.at(until), is_minimum=rng.random() < 0.3)
        objections = (overrides.refusal, overrides.needed_consent)
        is_refused = not cancels and any(check(context, pool, wanted) for check in objections)
        if is_refused or (cancels and not overrides.override_of(context, pool)):
            return False
        asked = self._replace_override(context, pool, None if cancels else wanted)
        if not cancels:
            count = replicas + -(-replicas // 2) * bool(pool.spare)
            record = manager.parse(world.checker.tags_of(ref).get(tags.MANAGER))
            is_in_use = record is None or record.is_for(context.fleet.spec_digest)
            known = pool.replicas if is_in_use else None
            had = len(world.checker.moment(ref).members)
            takes = is_in_use and not is_large_edit(had, context.fleet.replicas)
            asked.append(AskedCount(count, wanted.is_minimum, world.now, until, known, takes))
        return True

    def _replace_override(
        self, context: PlanningContext, pool: Pool, wanted: Override | None
    ) -> list[AskedCount]:
        """Write an override or its end, and return the earlier ones of the pool, which end now."""
        ref = context.fleet.ref
        written = overrides.with_override(context, pool, wanted)
        self._write(ref, tags.REPLICAS, written[tags.REPLICAS])
        asked = self.overrides.setdefault((ref.name, first_name(pool.name)), [])
        for earlier in asked:
            earlier.until = min(earlier.until, self._world.now)
        return asked

    def _rollout_command(self, command: control.Command, ref: ScaleSetRef) -> bool:
        context = self._context(ref)
        if control.refusal(context, command):
            return False
        for name, value in control.tags_after_command(context, command).items():
            self._write(ref, name, value)
        if command is control.Command.UNDO:
            rollouts = advance.advance(context).values()
            self.undone.setdefault(ref.name, set()).update(found.image for found in rollouts)
        return True

    def _promote(self, ref: ScaleSetRef) -> bool:
        """The command refuses an edit that no pass has recorded yet."""
        context = self._context(ref)
        rollouts = advance.advance(context)
        recorded = {found.target for found in self._world.checker.progress_of(ref).values()}
        is_recorded = all(found.target in recorded for found in rollouts.values())
        if not (is_recorded and self._rollout_command(control.Command.PROMOTE, ref)):
            return False
        if control.waits_for_others(context):
            self._write(ref, tags.WAVE, wave_turn.promoted(context, rollouts))
            pools = with_latest_image(context.fleet, lambda _: self.latest_image).pools
            self.promoted.update((ref.name, image_in(pool.template.document)) for pool in pools)
        return True

    # ---- after the faults

    async def end_interruptions(self) -> None:
        """After some time, resume the fleets and their migrations, repair the metric, and publish an image that is not skipped."""
        world = self._world
        if world.options.traits.turns and self._rng.random() < 0.5:
            # Few migrations get far while the faults last.
            await pass_time(900.0)
            world.actors.commit_spec(replace(world.desired[world.refs[0].name], direction="Back"))
        stopped = [one for one in world.desired.values() if one.is_paused or one.direction]
        # A version that ``skip`` has rolled back is not tried again, even if that edit is reverted.
        has_skipped = self.latest_image in self._skipped
        if (
            stopped
            or has_skipped
            or Event.PAUSE_TAG in self.happened
            or world.workload.silent_since < inf
        ):
            await pass_time(self._rng.choice(_INTERRUPTION_SECONDS))
        world.workload.silent_since = inf
        for desired in stopped:
            world.actors.commit_spec(replace(desired, is_paused=False, direction=""))
        for ref in world.refs:
            if ref.name in self._paused or tags.PAUSE in world.checker.tags_of(ref):
                self._resume(ref)
        if has_skipped:
            self._publish(self._next_image())

    def undo_commands(self, ref: ScaleSetRef) -> None:
        """Start the VMs that people have stopped, cancel their drains, and end their pause."""
        checker = self._world.checker
        checker.stopped.clear()
        records = checker.disruption_records_of(ref).items()
        checker.cancelled_drains |= {
            (name, one.drained_at) for name, one in records if one.has_lasting_drain
        }
        if any(
            one.is_by_person or one.stays_drained
            for one in checker.disruption_records_of(ref).values()
        ):
            context = self._context(ref)
            found = [
                replace(one, stays_drained=False)
                for one in disruption_records.read_records(context.observed)
            ]
            left = (one.ended() if one.is_by_person else one for one in found)
            self._write(ref, tags.LEAVING, disruption_records.format_records(filter(None, left)))
        if any(one.pause == "p" for one in checker.progress_of(ref).values()):
            self._rollout_command(control.Command.RESUME, ref)

    def cancel_overrides(self, ref: ScaleSetRef) -> None:
        """End the overrides of all pools."""
        for pool in self._context(ref).fleet.pools if self.overrides else ():
            if overrides.override_of(context := self._context(ref), pool):
                self._replace_override(context, pool, None)

    def correct_template(self, ref: ScaleSetRef) -> None:
        """Give all pools a new template that works."""
        before = self._world.desired[ref.name].versions
        corrected = replace(before[0], image=self._next_image(), user_data="corrected")
        if self._commit(ref, versions=(corrected,) * len(before)):
            self._world.record.hit("template corrected")
