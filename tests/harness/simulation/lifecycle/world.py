"""A lifecycle world: the fleets are created, events and faults occur, the work must end, and then nothing may be written."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.model import tags
from controller.core.model.disruptions import Stage
from controller.core.model.reasons import Prevented
from controller.core.requeue.schedule import next_pass
from controller.core.rollout import versions
from controller.core.rollout.progress import State, word
from controller.core.rollout.versions import find_version
from controller.engine.daemon import service, worker
from controller.engine.observe.template_stores import MemoryTemplateStore
from controller.engine.services import Services
from providers.base import Health
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.scenario import TemplateOutcome
from tests.harness.simulation import repairs
from tests.harness.simulation.bugs.bug import Bug, apply_bug
from tests.harness.simulation.event_loop import pass_time
from tests.harness.simulation.invariants import authorization, convergence
from tests.harness.simulation.lifecycle import endings
from tests.harness.simulation.lifecycle.checker import LifecycleChecker
from tests.harness.simulation.lifecycle.events import Events
from tests.harness.simulation.lifecycle.hooks import SimulatedHooks
from tests.harness.simulation.lifecycle.settings import LifecycleSpec, Version
from tests.harness.simulation.lifecycle.truth import version_in
from tests.harness.simulation.options import Coordination, Fault
from tests.harness.simulation.process import start_task
from tests.harness.simulation.spec_repository import with_replicas
from tests.harness.simulation.world import Result, World

if TYPE_CHECKING:
    from pathlib import Path

    from controller.core.model.steps import Plan
    from controller.core.requeue.schedule import NextPass, PassSummary, Resync
    from controller.engine.daemon.state_store import FleetState
    from controller.engine.pass_report import PassReport
    from controller.spec.values import Fleet, PoolVersion
    from providers.base import ScaleSetRef
    from tests.harness.simulation.options import Options
    from tests.harness.simulation.spec_repository import DesiredFleet
    from tests.harness.simulation.world import Script

_START_SECONDS = 900.0
_CHECK_SECONDS = 30.0
_VISIT_SECONDS = 900.0
"""How often people look after the fleets when the faults have ended."""
_STOPPED_SECONDS = 480.0
"""A fleet without writes for this long has stopped: every deadline, bake time and grace period is shorter."""
_LONGEST_PAUSE = 600.0
_NOT_SHARED = "ended with daemons that do not share their templates"
_CALM_HOURS = (2, 11, 1, 1, 1, 1)
"""Hours between passes after the work. The first ones may remove records that have expired, or begin a drain that waited."""
_NEED_FIXED_SPECS = (Fault.REVERTED, Fault.RESTORED, Fault.SOURCE_GONE)
_OFF = frozenset({Phase.STOPPED, Phase.DEALLOCATED})


class LifecycleWorld(World):
    """A world whose specs have lifecycle blocks.

    ``has_proven_bad_template``: a template that fails late has passed its steps before it failed.
    """

    checker: LifecycleChecker

    def __init__(self, options: Options, directory: Path) -> None:
        super().__init__(options, directory)
        assert options.lifecycle is not None
        self.lifecycle = options.lifecycle
        self.heartbeat_seconds = 600.0
        self.checker = LifecycleChecker(self)
        self.hooks = SimulatedHooks(self, self.lifecycle.hooks)
        self.events = Events(self)
        self.has_proven_bad_template = False
        self.may_lack_templates = options.coordination is Coordination.NONE
        self._stores: dict[str, MemoryTemplateStore] = {}
        self._rollouts: dict[str, str] = {}
        self._healed_at = float("inf")

    # ---- what processes use

    def services(self, host: str) -> Services:
        """Return the hooks, and the store of a host's templates: with leases, all hosts share one."""
        is_shared = self.options.coordination is Coordination.LEASED
        key = "host-0" if is_shared or host == "quiet" else host
        return Services(self.hooks, self._stores.setdefault(key, MemoryTemplateStore()))

    def forget_host(self, host: str) -> None:
        """A host loses its templates with its state directory."""
        super().forget_host(host)
        if self.options.coordination is not Coordination.LEASED:
            self._stores.pop(host, None)
            self.may_lack_templates = True

    def stored_templates(self, ref: ScaleSetRef) -> tuple[PoolVersion, ...]:
        """Return the templates that a command on the first host finds."""
        return self._stores.get("host-0", MemoryTemplateStore()).versions.get(ref.id.lower(), ())

    def _next_pass(self, summary: PassSummary, resync: Resync, fraction: float) -> NextPass:
        """Schedule passes less often than a daemon does, and after the faults the rarer the longer nothing is written."""
        found = next_pass(summary, resync, fraction)
        idle = self.now - max(self._healed_at, self.checker.last_write)
        least = max(self.lifecycle.pace * (1 + fraction / 4), min(idle / 2, _LONGEST_PAUSE))
        return replace(found, seconds=max(found.seconds, least))

    # ---- the true state

    @property
    def pool_was_refused(self) -> bool:
        """Whether Azure may have refused a request for the backend pool."""
        seen = self.record.sometimes
        return bool(seen[f"fault {Fault.FORBIDDEN}"] or seen["refused Locked"])

    def specs_of(self, ref: ScaleSetRef) -> list[Fleet]:
        """Return all specs that a fleet has had."""
        return [one for one in self.repository.known.values() if one.ref.name == ref.name]

    def spec_of(self, ref: ScaleSetRef) -> Fleet:
        """Return the present spec of a fleet."""
        specs = self.repository.specs_of(self.repository.now)
        assert not specs.broken, specs
        return next(one for one in specs.fleets if one.ref.name == ref.name)

    def states_of(self, ref: ScaleSetRef) -> list[FleetState]:
        """Return what the daemons that manage a fleet report about it."""
        states = (one.store.fleet(ref.id.lower()) for one in self.controllers.services.values())
        return [
            one
            for one in states
            if one and one.has_lease and one.report and one.report.plan
            if not one.report.plan.is_managed_elsewhere
        ]

    def note_rollouts(self, ref: ScaleSetRef) -> None:
        """Count the states that rollouts enter, and notice when a template that fails late has passed its steps."""
        for key, progress in self.checker.progress_of(ref).items():
            state = f"Paused {word(progress.pause)}" if progress.pause else word(progress.state)
            if self._rollouts.get(ref.name + key, "Idle") != state:
                self.record.hit(f"rollout {state}")
            self._rollouts[ref.name + key] = state
            if self.events.bad and not self.has_proven_bad_template:
                proven = {progress.good, progress.target if progress.state is State.DONE else ""}
                self.has_proven_bad_template = any(
                    versions.digest_of(versions.version_of(pool)) in proven
                    for spec in self.specs_of(ref)
                    for pool in spec.pools
                    if self.events.bad.get(version_in(pool).image)
                    is TemplateOutcome.BECOMES_UNHEALTHY
                )

    # ---- the run

    def first_spec(self, desired_fleet: DesiredFleet) -> DesiredFleet:
        """Add the lifecycle blocks."""
        spec = LifecycleSpec(self.lifecycle.blocks, (Version(),) * (self.options.traits.pools or 1))
        sized = with_replicas(desired_fleet, self.lifecycle.replicas, self.rng)
        return replace(sized, lifecycle=spec)

    async def run(self, script: Script | None = None) -> Result:
        """Run all phases."""
        slower = ((worker, "next_pass", self._next_pass), (service, "CHECK_SECONDS", 120.0))
        with apply_bug(Bug("daemons wake up less often", slower)):
            self._first_specs()
            self.faults_enabled = False
            self.controllers.start()
            await self._until(self._has_started, _START_SECONDS)
            await self.inject_faults(lambda _: self._play(script))
            after = None if self.record.violations else await self.converge()
            await self.controllers.stop()
            if not self.record.violations:
                await self._check_calm()
        return Result(self.options, self.record, self.now, after)

    def _has_started(self) -> bool:
        return all(
            len(self.checker.moment(ref).proven) == self.desired[ref.name].replicas
            for ref in self.refs
        )

    async def _play(self, script: Script | None) -> None:
        scripted = start_task(None, script(self)) if script else None
        try:
            await self.events.run()
            if scripted:
                await scripted
        finally:
            if scripted:
                scripted.cancel()

    def heal(self) -> None:
        """End the faults. Bad templates stay bad, and unhealthy VMs recover at their own time."""
        was = self.region.scenario
        lasting = replace(
            self._no_faults,
            bad_templates=was.bad_templates,
            unhealthy=was.unhealthy,
            maintenance=was.maintenance,
        )
        repairs.end_faults(self, lasting)
        if any(map(self.options.strength, _NEED_FIXED_SPECS)):
            self.approve_specs()
        self.controllers.heal()
        self._healed_at = self.now
        self._visit()

    def _visit(self) -> None:
        """People repair what others have broken, approve what waits for them, and may undo their commands."""
        region = self.region.world
        for ref in self.refs if self.lifecycle.people_return else ():
            self.events.undo_commands(ref)
        if any(plan.awaits_approval for ref in self.refs for plan in self._plans(ref)):
            self.approve_specs()
        repairs.restore_owners(self)
        for one in list(region.vms):
            is_left = one.name in self.checker.stopped or not self.checker.has_foreign_change(
                one.name
            )
            is_evicted = one.life.phase is Phase.DEALLOCATED and one.eviction_policy == "Deallocate"
            is_bad = one.image_version in self.events.bad
            if one.life.phase is Phase.DEGRADED and not is_bad:
                region.begin(replace(one, problem=None), Phase.RUNNING, self.now)
            elif one.life.phase in _OFF and not (is_left or is_evicted):
                self.checker.by_people.add(one.name.lower())
                region.begin(replace(one, health=Health.HEALTHY), Phase.STARTING, self.now)
            elif one.health is not Health.HEALTHY:
                region.store(replace(one, health=Health.HEALTHY))

    async def converge(self) -> float | None:
        """End the faults and wait until all work has ended. If people return, they correct what has stopped."""
        self.heal()
        obstacles = await self._wait_for_rest()
        for ref in self.refs if obstacles and self.lifecycle.people_return else ():
            if obstacles[ref.name]:
                self.record.hit("template corrected")
                self.events.correct_template(ref)
                self.checker.last_write = self.now
                obstacles = await self._wait_for_rest() or dict.fromkeys(obstacles, "")
        for obstacle in (obstacles or {}).values():
            self.record.hit(f"ended with {obstacle or 'all work done'}")
        return None if self.record.violations else self.now - self._healed_at

    async def _wait_for_rest(self) -> dict[str, str] | None:
        """Wait until all fleets rest, and return the obstacle of each; None after a violation."""
        limit = self.bound_seconds() + 3600 * 4 * ("perHour" in self.lifecycle.blocks["update"])
        # Voters are replaced one at a time, in up to six passes each.
        limit += 600 * self.lifecycle.replicas * bool(self.options.traits.quorum)
        end, visit = self.now + limit, self.now + _VISIT_SECONDS / 6
        while self.now < end and not self.finished.is_set():
            found = {ref.name: self._rest(ref) for ref in self.refs}
            if None not in found.values():
                return {name: obstacle or "" for name, obstacle in found.items()}
            if self.now >= visit:
                self._visit()
                visit = self.now + _VISIT_SECONDS
            await pass_time(_CHECK_SECONDS)
        for ref in () if self.finished.is_set() else self.refs:
            if self._disagree_on_template(ref):
                self.record.hit(_NOT_SHARED)
            elif self._rest(ref) is None:
                self._report_unfinished(ref, limit)
        return None

    def _disagree_on_template(self, ref: ScaleSetRef) -> bool:
        """Whether only some daemons have the earlier template of a rollout or rollback, so that it need not end: docs/rollouts.md, "Limits"."""
        now = self.checker.moment(ref)
        rollouts = (now.rollout(pool) for pool in self.spec_of(ref).pools)
        wanted = [
            one.good for one in rollouts if one and one.state in {State.ROLLING, State.ROLLED_BACK}
        ]
        seen = [one.report.observed for one in self.states_of(ref) if one.report]
        return self.options.coordination is Coordination.NONE and any(
            len({find_version(one.versions, digest) is None for one in seen if one}) > 1
            for digest in wanted
        )

    def _rest(self, ref: ScaleSetRef) -> str | None:
        """Return None while a fleet has work to do; otherwise its obstacle, which is empty if all work is done."""
        since = max(self.checker.last_write, self._healed_at, self.last_late_arrival)
        # A plan that was made while the windows were closed may not show all work.
        opens = 60.0 * self.lifecycle.closed[1] if self.lifecycle.closed else 0.0
        plans = self._plans(ref, max(since, opens))
        if not plans:
            return None
        fleet, now = self.spec_of(ref), self.checker.moment(ref)
        if any(endings.without_traffic(self, now)):
            return None
        left = endings.left_by_people(self, now)
        work = [
            one
            for plan in plans
            for one in plan.disruptions
            if one.stage is not Stage.RESTING and one.instance not in left
        ]
        if any(map(_goes_on, plans)):
            return None
        if not work and not any(endings.unfinished(self, fleet, now)):
            return ""
        is_timed = any(one.waits and one.waits.until for one in work)
        if self.now - since < _STOPPED_SECONDS or (is_timed and not self._has_bad_vms(ref)):
            return None
        obstacle = endings.true_obstacle(self, fleet, now)
        return obstacle if obstacle and endings.says_why(self, fleet) else None

    def _plans(self, ref: ScaleSetRef, since: float = 0.0) -> list[Plan]:
        """Return the latest plans of the daemons, if they were made after a time."""
        reports = (one.report for one in self.states_of(ref) if one.report)
        moment = self.region.clock.at(since)
        return [
            one.plan
            for one in reports
            if one.plan and one.observed and one.observed.observed_at > moment
        ]

    def _report_unfinished(self, ref: ScaleSetRef, limit: float) -> None:
        fleet, now = self.spec_of(ref), self.checker.moment(ref)
        found = [("I31", words) for words in endings.without_traffic(self, now)]
        found += endings.unfinished(self, fleet, now)
        plans = self._plans(ref)
        said = [
            f"{one.instance} {one.reason} {one.stage}: {one.waits and one.waits.detail}"
            for plan in plans
            for one in plan.disruptions
        ] + [note for plan in plans for note in plan.notes]
        invariant, words = found[0] if found else ("I20", "work goes on")
        self.report(invariant, f"after {limit:.0f} s: {words}; daemons say {said}")

    async def _check_calm(self) -> None:
        """I20: hours later no VM is changed; and when records have expired, nothing at all is written."""
        hosts = [machine.name for machine in self.controllers.machines]
        self._report_all("I17", convergence.audit_chains_intact(self.checker, hosts))
        for host in hosts:
            self._report_all("I24", authorization.no_false_results(self.checker, host))
        moments = [(self.spec_of(ref), self.checker.moment(ref)) for ref in self.refs]
        for fleet, now in moments:
            self._report_all("I36", endings.bad_template_is_not_proven(self, fleet, now))
        if self.record.sometimes[_NOT_SHARED] or any(
            endings.may_fail(self, *one) for one in moments
        ):
            return
        if any(self._has_bad_vms(ref) or self._may_rebalance(ref) for ref in self.refs):
            return
        self.record.hit("calm checked")
        for number, hours in enumerate(_CALM_HOURS):
            await pass_time(hours * 3600.0)
            before = self._lasting_writes
            if begun := _begun(await self.controllers.one_pass()):
                self.report("I20", f"new work after the work has ended: {begun}")
            if number and self._lasting_writes == before:
                return
        self.report("I20", f"writes do not end within {sum(_CALM_HOURS)} hours after the work")

    @property
    def _lasting_writes(self) -> int:
        """The number of writes, without those that remove orphaned resources, one in each pass."""
        return self.record.writes_without_renewals - self.record.sometimes["sent sweep"]

    def _may_rebalance(self, ref: ScaleSetRef) -> bool:
        """Whether rebalancing may begin later, when a refused size is tried again or a repeated creation is confirmed."""
        waits = not {tags.UNAVAILABLE_SIZES, tags.RETRIED_AT}.isdisjoint(self.checker.tags_of(ref))
        return waits and self.spec_of(ref).rebalance is not None

    def _has_bad_vms(self, ref: ScaleSetRef) -> bool:
        """Whether VMs with a bad template are left, which may fail or be repaired at any time."""
        vms = self.checker.active_members(ref)
        return any(endings.is_bad(self, one) for one in vms)


def _goes_on(plan: Plan) -> bool:
    is_unconfirmed = any(one.reason is Prevented.OPEN_SERIAL for one in plan.blocked)
    return bool(plan.steps or plan.creating or plan.leaving is not None or is_unconfirmed)


def _begun(reports: tuple[PassReport, ...]) -> list[object]:
    plans = [one.plan for one in reports if one.plan]
    steps = [step for plan in plans for step in (*plan.creates, *plan.deletes, *plan.operations)]
    marking = (one for plan in plans if plan.leaving for one in plan.disruptions)
    return [*steps, *(one for one in marking if one.stage is Stage.MARKED)]
