"""Follows the requests of a lifecycle world, and checks those that disrupt a VM."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from controller.core.model import tags
from controller.spec.values import Action
from providers.base import (
    InstallPatches,
    PowerOperation,
    ScaleSetRequest,
    SetUserData,
    TrafficChange,
)
from providers.operations import Reimage
from tests.harness.simulation.lifecycle import disruptions
from tests.harness.simulation.lifecycle.disruptions import REPLACED, Disruption
from tests.harness.simulation.lifecycle.truth import LifecycleTruth, limits_of, pool_of

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.spec.values import Fleet
    from providers.base import ScaleSetRef
    from providers.simulated.world.records import InstanceRecord
    from tests.harness.simulation.change import Change
    from tests.harness.simulation.lifecycle.truth import Moment
    from tests.harness.simulation.lifecycle.world import LifecycleWorld
    from tests.harness.simulation.process import Process

_ACTIONS = {
    PowerOperation.START: Action.START,
    PowerOperation.POWER_OFF: Action.STOP,
    PowerOperation.DEALLOCATE: Action.DEALLOCATE,
    PowerOperation.RESTART: Action.RESTART,
    PowerOperation.REDEPLOY: Action.REDEPLOY,
    PowerOperation.REIMAGE: Action.REIMAGE,
    PowerOperation.PERFORM_MAINTENANCE: Action.PERFORM_MAINTENANCE,
}
_UNTRACED = frozenset({tags.SERIALS, tags.RESERVED_AT, tags.REQUESTED, tags.MANAGER, tags.SET_UP})


@dataclass(slots=True)
class _Pass:
    """The true states at the observations of a pass, and the VMs that it has taken out of service."""

    moments: list[Moment] = field(default_factory=list)
    taken: set[str] = field(default_factory=set)
    is_over: bool = False


class LifecycleChecker(LifecycleTruth):
    """Checks the invariants of other runs, and those of disruptions.

    ``disrupted`` are the VMs that served when work on them began, ``seen_unhealthy`` those that did not work at some
    observation, ``drains_begun`` the start of the pass that last began the drain of each VM.
    """

    replacements = REPLACED

    def __init__(self, world: LifecycleWorld) -> None:
        super().__init__(world)
        self.disrupted: set[str] = set()
        self.seen_unhealthy: set[str] = set()
        self.last_unhealthy: set[str] = set()
        self.deletions_requested: set[str] = set()
        self.drains_begun: dict[str, float] = {}
        self.had_quota = False
        self._passes: dict[tuple[Process, str], _Pass] = {}
        self._operations: Counter[tuple[str, Action]] = Counter()

    def pass_started(self, process: Process, ref: ScaleSetRef) -> None:
        """Forget the previous pass when the list is answered: a daemon also lists a scale set while a pass is running."""
        super().pass_started(process, ref)
        self._passes.setdefault((process, ref.name), _Pass()).is_over = True

    def observation_answered(self, process: Process, ref: ScaleSetRef) -> None:
        """Remember the true state."""
        super().observation_answered(process, ref)
        moment = self.moment(ref)
        this = self._passes.get((process, ref.name))
        if this is None or this.is_over:
            this = self._passes[process, ref.name] = _Pass()
        this.moments.append(moment)
        self.had_quota |= bool(self.world.region.scenario.quotas)
        self.last_unhealthy = (self.last_unhealthy | moment.vms.keys()) - moment.healthy
        self.seen_unhealthy |= {
            name
            for name in moment.vms.keys() - moment.proven
            if moment.at - moment.vms[name].created_at > 120 or moment.vms[name].problem
        }

    def allowed(self, process: Process, fleet: Fleet) -> dict[str, int]:
        """I1: a pool may have one more VM for each marked one, up to ``maxSurge``."""
        moments, found = self._passes[process, fleet.ref.name].moments, {}
        for pool, (key, wanted) in zip(fleet.pools, self.wanted(fleet).items(), strict=True):
            marked = {
                name
                for moment in moments
                for name, record in moment.disruption_records.items()
                if name in moment.vms and pool_of(fleet, moment.vms[name]) is pool
                if record.reason in REPLACED and not record.is_by_person
            }
            found[key] = wanted + min(len(marked), limits_of(fleet, pool).surge)
        return found

    def sending(self, process: Process, change: Change) -> None:
        """Check a change, for each VM that it disrupts."""
        super().sending(process, change)
        intent = change.intent
        if intent is None or intent.fleet is None:
            return
        if isinstance(change.request, ScaleSetRequest):
            self._records_written(process, intent.fleet, change.request.tags)
        for name, action in _disrupted_by(change).items():
            one = self._disruption(process, intent.fleet, name, action, intent.reasons[name])
            if one is not None:
                self._check(one)
                if action is not Action.UPDATE:
                    self._passes[process, change.ref.name].taken.add(name)
                if action is Action.REPLACE:
                    self.deletions_requested.add(name)

    def _disruption(
        self, process: Process, fleet: Fleet, name: str, action: Action, reason: str
    ) -> Disruption | None:
        now, this = self.moment(fleet.ref), self._passes[process, fleet.ref.name]
        if name not in now.vms:
            return None
        moments = [*this.moments, now]
        return Disruption(now.vms[name], action, reason, fleet, moments, frozenset(this.taken))

    def _check(self, one: Disruption) -> None:
        self.world.record.hit(f"{one.action} as {one.reason}")
        if one.action is not Action.UPDATE and not any(
            record.drained_at for record in one.disruption_records
        ):
            self._note_start(one)
        for invariant, check in disruptions.CHECKS:
            for words in check(self, one):
                self.world.report(invariant, words)

    def _note_start(self, one: Disruption) -> None:
        self.disrupted.discard(one.vm.name)
        if one.was_healthy and one.reason in REPLACED - {"Unhealthy", "Failed"}:
            self.disrupted.add(one.vm.name)

    def _records_written(self, process: Process, fleet: Fleet, written: Mapping[str, str]) -> None:
        """A drain begins with the write that records its start."""
        world, before = self.world, self.tags_of(fleet.ref)
        for name in sorted((before.keys() | written.keys()) - _UNTRACED):
            if before.get(name) != written.get(name):
                world.record.line(world.now, process.name, "writes", name, written.get(name))
        for name, record in self.disruption_records_of(fleet.ref, written).items():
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

    def _begun(self, one: Disruption) -> float:
        """Another process may have begun the same drain since this one has observed the fleet."""
        now, name = one.moments[-1], one.vm.name
        has_begun = name in now.disruption_records and now.disruption_records[name].drained_at
        return self.drains_begun.get(name, now.at) if has_begun else now.at

    def _applied(self, process: Process, change: Change, before: list[InstanceRecord]) -> None:
        super()._applied(process, change, before)
        if change.ref.name in self.wiped and tags.SERIALS not in self.tags_of(change.ref):
            self.deleted_by.clear()
        for name, action in _disrupted_by(change).items():
            if action in {Action.REPLACE, Action.DRAIN, Action.UPDATE}:
                continue
            record = self.record(change.ref, name)
            if record and record.operations:
                self.operated[name] = record.operations[-1].at
            if change.intent and change.intent.reasons[name] == "Operation":
                self._operation_runs_once(change.ref, name, action)
        if isinstance(change.request, TrafficChange) and change.request.restore:
            self.world.record.hit("traffic restored")
        if isinstance(change.request, ScaleSetRequest):
            self.world.note_rollouts(change.ref)

    def _operation_runs_once(self, ref: ScaleSetRef, name: str, action: Action) -> None:
        """I32: each entry of ``operations`` is carried out at most once on a VM."""
        self._operations[name, action] += 1
        specs = self.world.specs_of(ref)
        asked = {one.id for spec in specs for one in spec.operations if one.action is action}
        if self._operations[name, action] > len(asked):
            self.world.report("I32", f"{name} gets {action} once more than {sorted(asked)} ask for")


def _disrupted_by(change: Change) -> dict[str, Action]:
    """Return what a change does to each VM that it may take out of service."""
    request = change.request
    if change.deletes:
        return dict.fromkeys(change.names, Action.REPLACE)
    if isinstance(request, TrafficChange):
        return dict.fromkeys(request.stop, Action.DRAIN)
    if isinstance(request, PowerOperation):
        return {change.names[0]: _ACTIONS[request]}
    if isinstance(request, Reimage):
        return {change.names[0]: Action.REIMAGE}
    if isinstance(request, InstallPatches):
        return {change.names[0]: Action.INSTALL_PATCHES}
    return {change.names[0]: Action.UPDATE} if isinstance(request, SetUserData) else {}
