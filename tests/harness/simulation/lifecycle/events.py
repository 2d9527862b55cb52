"""What people and Azure do in a lifecycle world. Commands write the tags that those of ``evenkeel`` write."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any

from controller.core.disruption import disruption_records, power
from controller.core.model import tag_values, tags
from controller.core.model.observed import Memory
from controller.core.model.snapshots import read_snapshot
from controller.core.plan import observe_context
from controller.core.rollout import control, versions
from controller.spec.values import Action
from providers.base import PowerOperation, Priority
from providers.errors import ProviderError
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
)
from tests.harness.simulation.event_loop import pass_time
from tests.harness.simulation.lifecycle.settings import Event
from tests.harness.simulation.spec_repository import with_replicas

if TYPE_CHECKING:
    from collections.abc import Callable

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from providers.base import ScaleSetRef
    from providers.simulated.world.records import InstanceRecord
    from tests.harness.simulation.lifecycle.settings import LifecycleSpec, Version
    from tests.harness.simulation.lifecycle.world import LifecycleWorld

_OLD_SECONDS = 40 * 86_400.0
_OPERATIONS = ("Restart", "Restart", "Redeploy", "InstallPatches")


class Events:
    """Performs the events. ``bad`` has the outcome of each image version and user data that does not work."""

    def __init__(self, world: LifecycleWorld) -> None:
        self._world = world
        self._rng = world.rng
        self._edits = 1
        self._before: dict[str, tuple[Version, ...]] = {}
        self.bad: dict[str, TemplateOutcome] = {}
        self.happened: set[Event] = set()
        never, command = TemplateOutcome.NEVER_HEALTHY, self._rollout_command
        self._actions: dict[Event, Callable[[ScaleSetRef], object]] = {
            Event.GOOD_IMAGE: partial(self._edit_image, None),
            Event.BAD_IMAGE: partial(self._edit_image, never),
            Event.LATE_IMAGE: partial(self._edit_image, TemplateOutcome.BECOMES_UNHEALTHY),
            Event.UNBOOTABLE_IMAGE: partial(self._edit_image, TemplateOutcome.PROVISIONING_FAILS),
            Event.GOOD_DATA: partial(self._edit_data, None),
            Event.BAD_DATA: partial(self._edit_data, never),
            Event.REFUSED_DATA: self._edit_refused_data,
            Event.EDIT_UNDONE: self._undo_edit,
            Event.SCALE: self._scale,
            Event.ZONE_EXCLUDED: self._toggle_zone,
            Event.OPERATION: self._add_operation,
            Event.UNHEALTHY_VM: self._make_unhealthy,
            Event.UNHEALTHY_ZONE: self._make_zone_unhealthy,
            Event.SHUTDOWN: partial(self._switch_off, PowerOperation.POWER_OFF),
            Event.MAINTENANCE: self._offer_maintenance,
            Event.OLD_AGE: self._grow_old,
            Event.NO_SPOT: self._evict_without_capacity,
            Event.FULL_QUOTA: self._use_up_quota,
            Event.STOP: self._stop,
            Event.DEALLOCATE: partial(self._switch_off, PowerOperation.DEALLOCATE),
            Event.DRAIN: partial(self._request, Action.DRAIN),
            Event.REPLACE: partial(self._request, Action.REPLACE),
            Event.RESTART: partial(self._request, Action.RESTART),
            Event.PAUSE: partial(command, control.Command.PAUSE),
            Event.UNDO: partial(command, control.Command.UNDO),
            Event.RESTART_ROLLOUT: partial(command, control.Command.RESTART),
            Event.TAGS_WIPED: self._wipe_tags,
        }

    async def run(self) -> None:
        """Perform each event at its time. An action returns False if it is not possible then."""
        world, began = self._world, self._world.now
        for at, event in world.lifecycle.events:
            await pass_time(max(0.0, began + at - world.now))
            world.region.world.run_due_events()
            ref = world.random_fleet()
            if ref.id.lower() in world.region.world.sets and self._actions[event](ref) is not False:
                self.happened.add(event)
                world.record.hit(f"event {event}")
                world.record.line(world.now, "people", event, ref.name)

    # ---- edits

    def _spec(self, ref: ScaleSetRef) -> LifecycleSpec:
        spec = self._world.desired[ref.name].lifecycle
        assert spec is not None
        return spec

    def _commit(self, ref: ScaleSetRef, **changes: Any) -> None:
        spec = replace(self._spec(ref), **changes)
        self._world.actors.commit_spec(replace(self._world.desired[ref.name], lifecycle=spec))

    def _edit(self, ref: ScaleSetRef, **changes: str) -> None:
        """Edit the template of the first pool, or of all."""
        before = self._before[ref.name] = self._spec(ref).versions
        count = self._rng.choice([1, len(before)])
        edited = (replace(one, **changes) for one in before[:count])
        self._commit(ref, versions=(*edited, *before[count:]))
        self._world.record.line(self._world.now, "edit", *changes.values(), f"pools: {count}")

    def _edit_image(self, outcome: TemplateOutcome | None, ref: ScaleSetRef) -> None:
        self._edits += 1
        image = f"{self._edits}.0.0"
        if outcome:
            self.bad[image] = outcome
            after = self._rng.choice([120.0, 200.0, 400.0])
            self._world.region.add(BadTemplate(image=image, outcome=outcome, after=after))
        self._edit(ref, image=image)

    def _edit_data(self, outcome: TemplateOutcome | None, ref: ScaleSetRef) -> None:
        self._edits += 1
        text = f"edit-{self._edits}-of-data"
        if outcome:
            self.bad[text] = outcome
            self._world.region.add(BadTemplate(contains=text, outcome=outcome))
        self._edit(ref, user_data=text)

    def _edit_refused_data(self, ref: ScaleSetRef) -> None:
        self._world.actors.change_scenario(refused_changes=(RefusedChange(),))
        self._edit_data(None, ref)

    def _undo_edit(self, ref: ScaleSetRef) -> bool:
        before = self._before.pop(ref.name, None)
        if before:
            self._commit(ref, versions=before)
        return before is not None

    def _scale(self, ref: ScaleSetRef) -> None:
        world = self._world
        desired = world.desired[ref.name]
        others = [n for n in range(1, world.options.max_replicas + 1) if n != desired.replicas]
        world.actors.commit_spec(with_replicas(desired, self._rng.choice(others), self._rng))
        world.record.line(world.now, "edit", world.desired[ref.name].numbers)

    def _toggle_zone(self, ref: ScaleSetRef) -> None:
        desired, one = self._world.desired[ref.name], self._choose(ref)
        zone = "" if desired.traits.excluded or one is None else str(one.zone)
        traits = replace(desired.traits, excluded=zone)
        self._world.actors.commit_spec(replace(desired, traits=traits))

    def _add_operation(self, ref: ScaleSetRef) -> None:
        before = self._spec(ref).operations
        added = (f"op-{len(before)}", self._rng.choice(_OPERATIONS))
        self._commit(ref, operations=(*before, added))

    # ---- Azure

    def _choose(self, ref: ScaleSetRef) -> InstanceRecord | None:
        active = self._world.checker.active_members(ref)
        running = [one for one in active if one.life.phase is Phase.RUNNING]
        return self._rng.choice(running) if running else None

    def _make_unhealthy(self, ref: ScaleSetRef) -> bool:
        one, cure = self._choose(ref), self._rng.choice([None, None, Cure.RESTART, Cure.REDEPLOY])
        if one:
            seconds = self._rng.choice([100.0, 400.0, 700.0])
            self._world.region.make_unhealthy(one.name, seconds=seconds, cured_by=cure)
            self._world.record.line(self._world.now, "unhealthy", one.name, seconds, cure)
        return one is not None

    def _make_zone_unhealthy(self, ref: ScaleSetRef) -> bool:
        if one := self._choose(ref):
            self._world.region.make_unhealthy(zone=one.zone, seconds=self._rng.uniform(100, 500))
        return one is not None

    def _offer_maintenance(self, ref: ScaleSetRef) -> bool:
        if one := self._choose(ref):
            self._world.region.offer_maintenance(self._rng.choice([one.name, one.name, None]))
        return one is not None

    def _grow_old(self, ref: ScaleSetRef) -> None:
        for one in filter(None, [self._choose(ref), self._choose(ref)]):
            self._world.region.world.store(replace(one, created_at=-_OLD_SECONDS))

    def _evict_without_capacity(self, _ref: ScaleSetRef) -> None:
        world = self._world
        limit = CapacityLimit(0, priority=Priority.SPOT, since=world.now, until=world.now + 200)
        world.actors.change_scenario(capacity=(*world.region.scenario.capacity, limit))
        events.apply(world.region.world, Eviction(0), world.now)

    def _use_up_quota(self, _ref: ScaleSetRef) -> None:
        regular = [one for one in self._world.region.world.vms if one.priority is not Priority.SPOT]
        self._world.actors.change_scenario(quotas={"cores": 2 * len(regular)})

    def _switch_off(self, operation: PowerOperation, ref: ScaleSetRef) -> bool:
        one = self._choose(ref)
        # A deallocated Spot VM looks evicted.
        if one is None or one.priority is Priority.SPOT:
            return False
        self._world.actors.edit_vm(one, ForeignEdit(0, one.name, operation=operation))
        if operation is PowerOperation.DEALLOCATE:
            self._world.checker.stopped[one.name] = self._world.now
        return True

    def _wipe_tags(self, ref: ScaleSetRef) -> None:
        self._store(ref, {})
        self._world.checker.tags_wiped(ref)

    # ---- commands

    def _store(self, ref: ScaleSetRef, new: dict[str, str]) -> None:
        region = self._world.region.world
        found = region.sets[ref.id.lower()]
        region.sets[found.key] = replace(found, tags=new, etag=found.etag + 1)
        region.changes += 1

    def _write(self, ref: ScaleSetRef, name: str, value: str) -> None:
        self._store(ref, tag_values.with_value(self._world.checker.tags_of(ref), name, value))
        self._world.record.line(self._world.now, "command", name, value)

    def _context(self, ref: ScaleSetRef) -> PlanningContext:
        world = self._world
        names = [one.name for one in world.checker.members(ref)]
        observed = read_snapshot(ref, replace(world.region.observe(ref, names), complete=True))
        observed = versions.with_versions(observed, world.stored_templates(ref))
        return observe_context(world.spec_of(ref), observed, Memory(), observed.observed_at)

    def _member(self, ref: ScaleSetRef, context: PlanningContext) -> Member | None:
        one = self._choose(ref)
        return next((m for m in context.observed.owned if one and m.name == one.name), None)

    def _request(self, action: Action, ref: ScaleSetRef) -> bool:
        context = self._context(ref)
        member = self._member(ref, context)
        if member is None or (
            action is not Action.REPLACE and power.refusal(context, member, action)
        ):
            return False
        asked = disruption_records.request(
            disruption_records.read_records(context.observed), [member], action
        )
        self._write(ref, tags.LEAVING, disruption_records.format_records(asked))
        self._world.checker.asked.add((member.name, action))
        return True

    def _stop(self, ref: ScaleSetRef) -> bool:
        world, context = self._world, self._context(ref)
        member = self._member(ref, context)
        if member is None or power.refusal(context, member, Action.STOP):
            return False
        marked = power.records_before_request(context, member, Action.STOP)
        self._write(ref, tags.LEAVING, disruption_records.format_records(marked))
        world.checker.note_foreign_change(member.name)
        with suppress(ProviderError):
            world.region.operate(ref, member.name, PowerOperation.POWER_OFF)
            world.checker.stopped[member.name] = world.now
        return True

    def _rollout_command(self, command: control.Command, ref: ScaleSetRef) -> bool:
        context = self._context(ref)
        if control.refusal(context, command):
            return False
        self._write(ref, tags.ROLLOUT, control.after_command(context, command))
        return True

    # ---- after the faults

    def undo_commands(self, ref: ScaleSetRef) -> None:
        """Start the VMs that people have stopped, cancel their drains, and end their pause."""
        checker = self._world.checker
        checker.stopped.clear()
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

    def correct_template(self, ref: ScaleSetRef) -> None:
        """Give all pools a new template that works."""
        self._edits += 1
        image, count = f"{self._edits}.0.0", len(self._spec(ref).versions)
        version = replace(self._spec(ref).versions[0], image=image, user_data="corrected")
        self._commit(ref, versions=(version,) * count)
        self._world.record.line(self._world.now, "people", "correct the template", image)
