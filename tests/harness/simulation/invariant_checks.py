"""Checks each change of a run against the invariants, when it is sent and when it arrives.

The invariants are functions in ``tests/harness/simulation/invariants``, and their docstrings state them. They do not
use the planner, the guard or the lease fence; only the parsing of tags and specs is shared with the controller.
docs/development/testing.md lists the invariants.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from typing import TYPE_CHECKING

from controller.core.model import tags
from controller.engine.execute.outcome import Verb
from providers.errors import ProviderError
from providers.simulated.world.lifecycle import Phase
from tests.harness.simulation.ground_truth import GroundTruth
from tests.harness.simulation.invariants import (
    authorization,
    backoff,
    commits,
    convergence,
    counts,
    deletions,
    extensions,
    isolation,
    reporting,
    serving,
    task_limit,
)
from tests.harness.simulation.invariants import names as by_name
from tests.harness.simulation.options import Fault

if TYPE_CHECKING:
    from controller.core.status.conditions import ConditionHistory
    from controller.engine.pass_report import PassReport
    from providers.base import ScaleSetRef, ScaleSetSnapshot
    from providers.simulated.world.records import InstanceRecord
    from tests.harness.simulation.change import Change
    from tests.harness.simulation.process import Process
    from tests.harness.simulation.world import World


LARGE_FLEET = 30


class InvariantChecker(GroundTruth):
    """Checks all changes and reports of one run."""

    def __init__(self, world: World) -> None:
        super().__init__(world)
        self.last_write = self.last_creation = 0.0
        self._failed_creations = backoff.FailedCreations(self)

    def observation_arrived(
        self, process: Process, ref: ScaleSetRef, names: Sequence[str] | None
    ) -> None:
        """An observation has reached the region. If it covers all VMs, remember them as counted by the process."""
        there = frozenset(one.name for one in self.active_members(ref))
        view = self.view(process, ref)
        # A read of the victims alone is no count, even if others have just deleted all other VMs.
        lost = view.counted - there - set(names or ())
        is_recent = self.world.now - view.counted_at <= deletions.OBSERVATION_SECONDS
        if names is None or (there <= set(names) and not (lost and is_recent)):
            view.counted_at, view.counted = self.world.now, there

    def pass_started(self, process: Process, ref: ScaleSetRef) -> None:
        """A process has started a pass by reading the list of a fleet."""
        view = self.view(process, ref)
        view.pass_started_at = self.world.now
        view.true_counts.clear()
        self.follow_stored_conditions(process, ref)

    def follow_stored_conditions(self, process: Process, ref: ScaleSetRef) -> None:
        """Conditions also change between and during passes, when the process becomes unable to act."""
        service = self.world.controllers.services.get(process)
        state = service.store.fleet(ref.id.lower()) if service else None
        if state and state.condition_history:
            self._follow_conditions(process, ref, state.condition_history)

    def _follow_conditions(
        self, process: Process, ref: ScaleSetRef, reported: ConditionHistory
    ) -> None:
        before = self.last_reported.get((process, ref.name))
        for words in reporting.generations_increase(before, reported):
            self.world.report("I21", f"{process.name} of {ref.name}: {words}")
        self.set_last_reported(process, ref, reported)

    def observation_answered(self, process: Process, ref: ScaleSetRef) -> None:
        """The region has answered an observation. Remember the true counts."""
        self.had_quota |= bool(self.world.region.scenario.quotas)
        if self.world.observations_are_exact:
            self.view(process, ref).true_counts.append(self.counts(ref))

    def freeze_reported(self, process: Process, ref: ScaleSetRef, freeze: str) -> None:
        """A process has reported why a fleet is frozen by its source; empty if it is not frozen."""
        self.view(process, ref).freeze = (self.world.now, freeze)
        isolation.others_not_frozen(self, process, ref, freeze)

    def pass_reported(
        self, process: Process, ref: ScaleSetRef, report: PassReport, reported: ConditionHistory
    ) -> None:
        """A daemon has reported a pass. Check its report and conditions."""
        task_limit.few_tasks(self, process)
        for one in commits.one_commit_per_source(self, process):
            self.world.report("I7", f"{process.name}: {one}")
        view = self.view(process, ref)
        for one in reporting.report_errors(self, report, reported, view):
            self.world.report("I21", f"{process.name} of {ref.name}: {one}")
        if fleet := self.world.repository.known.get(reported.digest):
            self.world.report_all("I45", counts.schedule_begins_in_time(self.world, fleet, report))
            self.world.report_all("I45", counts.fallback_applies(self.world, fleet, report))
        self._follow_conditions(process, ref, reported)
        view.pass_ended_at = self.world.now
        deleted = (one for one in report.outcomes if one.verb is Verb.DELETE and one.accepted)
        for name in (str(one.instance).lower() for one in deleted):
            self.reported_deletions[name] = process
            self.deleted_were_created.setdefault(name, 0.0)

    def set_last_reported(
        self, process: Process, ref: ScaleSetRef, reported: ConditionHistory | None
    ) -> None:
        """Remember the last reported conditions of a fleet; None after a restart."""
        if reported is None:
            self.last_reported.pop((process, ref.name), None)
        else:
            self.last_reported[process, ref.name] = reported

    def observation_received(
        self,
        process: Process,
        ref: ScaleSetRef,
        names: Sequence[str] | None,
        found: ScaleSetSnapshot,
        at: float,
    ) -> None:
        """A process has received an observation, which was made at the time ``at``."""
        self._failed_creations.observed(process, ref, found)
        view = self.view(process, ref)
        for name in [one.name for one in self.members(ref)] if names is None else names:
            if self.ignored_deletions.get(name.lower()) is process:
                del self.ignored_deletions[name.lower()]
        if names is None:
            return
        seen = {one.name.lower(): tags.is_owned(ref, one.tags) for one in found.instances}
        for name in names:
            view.read_by_name[name.lower()] = (at, seen.get(name.lower(), False))
        view.locks_at = at
        view.locks_known = found.locks is not None

    def deletion_ignored(self, process: Process, change: Change) -> None:
        """Azure has accepted a deletion and will not carry it out. The process cannot know until its next observation."""
        self.ignored_deletions |= {name.lower(): process for name in change.names}

    def fence_passed(self, process: Process, change: Change) -> None:
        """A change has passed the controller's own checks."""
        change.fenced_at = self.world.now
        active = self.active_members(change.ref)
        change.active = frozenset(one.name for one in active)
        change.running = frozenset(one.name for one in active if one.life.phase is Phase.RUNNING)
        change.true_counts = tuple(self.view(process, change.ref).true_counts)
        authorization.lease_is_held(self, process, change)

    def sending(self, process: Process, change: Change) -> None:
        """A process sends a change."""
        self.last_write = self.world.now
        self.world.record.writes += 1
        self.world.record.renewals += convergence.renews_record(self, change)
        self.world.record.hit(f"sent {change.verb}")
        authorization.intent_before_effect(self, process, change)
        authorization.intent_is_complete(self, process, change)
        commits.spec_is_in_commit(self, change)
        isolation.only_valid_specs(self, process, change)
        if change.verb == "operate":
            extensions.only_on_new_vms(self, process, change)
        if change.deletes:
            change.pools = dict(self.pools)
            if change.intent and change.intent.fleet:
                change.wanted = self.wanted(process, change.intent.fleet)
                self.deletions_sent[change.ref.id] = (self.world.now, change.wanted)
                surplus = (vm for vm in change.names if change.intent.reasons.get(vm) == "ScaleIn")
                self.wanted_at_deletion |= dict.fromkeys(surplus, change.wanted)
            deletions.note_replacements(self, change)
            deletions.one_zone_at_a_time(self, change)
            deletions.only_own_vms_deleted(self, process, change)
            deletions.locks_respected(self, process, change)
            deletions.instance_protection_respected(self, process, change)
            deletions.deletion_has_reason(self, process, change)
            deletions.large_deletions_approved(self, change)
            serving.served_vms_stay(self, change)
            serving.side_effects_approved(self, change)
        authorization.no_double_claims(self, change)
        authorization.no_older_revision(self, change)
        deletions.no_creation_while_absent(self, change)
        deletions.suspensions_respected(self, change)
        self._failed_creations.retries_back_off(process, change)
        if change.verb == "create" and change.intent and change.intent.fleet:
            self.last_creation = self.world.now
            change.wanted = self.wanted(process, change.intent.fleet)
            sent = self.creations_sent.setdefault(change.ref.id, [])
            sent.append(
                (self.world.now, change, self.allowed(process, change, change.intent.fleet))
            )

    async def applying[T](
        self, process: Process, change: Change, action: Callable[[], Awaitable[T]]
    ) -> T:
        """Apply a change to the region, and check the result."""
        self.world.region.world.run_due_events()
        before = self.members(change.ref)
        try:
            found = await action()
        except ProviderError:
            if self.world.was_applied():
                self._applied(process, change, before)
            raise
        self._applied(process, change, before)
        return found

    def _applied(self, process: Process, change: Change, before: list[InstanceRecord]) -> None:
        """Check a change that was applied. ``before`` are the VMs that existed before it."""
        self.world.record.hit(f"applied {change.verb}")
        # If a proxy repeats a request, Azure refuses the second one, and the controller cannot know that the first was ours.
        if change.intent and not self.world.options.strength(Fault.REPEATED):
            self.evidence[process.host].applied(change.intent)
        if change.verb == "create":
            self.note_pool(change.ref, change.names[0])
            by_name.no_surplus_members(self, change)
            by_name.no_reused_names(self, change)
            self.created.add(change.names[0].lower())
            self.created_for[change.names[0]] = change.request.tags.get(tags.REPLACES)
            self.deleted_without_host.discard(change.names[0].lower())
            if len(before) + 1 >= LARGE_FLEET:
                self.world.record.sometimes[f"runs with {LARGE_FLEET} or more VMs in a fleet"] = 1
        if change.verb == "operate":
            self.note_new_pool(change)
        if change.deletes:
            deletions.scale_in_keeps_replicas(
                self, process, change, {record.name: record for record in before}
            )
            serving.enough_keep_serving(self, change)
            # A request that arrives after others have deleted everything deletes nothing.
            deleted = {one.name.lower() for one in before} & {one.lower() for one in change.names}
            # In a new scale set it can hit a VM that has the same name, which is then requested again.
            meant = {one.name.lower() for one in before if one.created_at <= change.fenced_at}
            self.deleted_by |= dict.fromkeys(deleted & meant, process.name)
            self.deleted_were_created |= {
                vm.name.lower(): vm.created_at for vm in before if vm.name.lower() in deleted
            }
            if self.world.options.arm:
                creating = {vm.name.lower() for vm in before if vm.life.phase is Phase.CREATING}
                self.deleted_without_host |= deleted & creating
            if process.dead:
                self.deleted_after_crash |= deleted
        if change.verb == "deleteGroup":
            deletions.only_empty_sets_deleted(self, change, before)
            # A new scale set of the same name starts with new serial numbers (decision 0030).
            own = f"{change.ref.name.lower()}-"
            self.without_extensions -= {n for n in self.without_extensions if n.startswith(own)}
            self.deleted_by = {
                name: who for name, who in self.deleted_by.items() if not name.startswith(own)
            }
