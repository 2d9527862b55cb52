"""The part of a run after its faults: the work must end, and hours later nothing may be written."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model import tags
from controller.core.model.availability import CREATION_TIMEOUT
from controller.core.model.disruptions import Stage
from controller.core.model.reasons import Prevented, Reason
from controller.core.model.serials import LATE_REQUEST
from controller.core.model.snapshots import parse_serials
from controller.core.model.tag_values import joined
from controller.core.model.unavailable_offerings import HALF_OPEN_TIME
from controller.core.rollout.progress import Pause, State
from tests.harness.simulation.event_loop import pass_time
from tests.harness.simulation.invariants import authorization, convergence, counts, outcomes
from tests.harness.simulation.invariants.outcomes import Situation
from tests.harness.simulation.moments import version_of, with_latest_image
from tests.harness.simulation.options import Event

if TYPE_CHECKING:
    from controller.engine.pass_report import PassReport
    from controller.spec.values import Pool
    from providers.base import ScaleSetRef
    from tests.harness.simulation.moments import Moment
    from tests.harness.simulation.world import World

_CHECK_SECONDS = 45.0
_STOPPED_SECONDS = 480.0
"""A fleet whose VMs have not changed for this long has stopped: bake times and grace periods are shorter."""
_NOTICED_SECONDS = 120.0
"""By then a process has read a new commit, and lists show a change."""
_METRIC_SECONDS = 90.0
"""By then the workload has published the jobs of a VM that works again, and a daemon has sampled them."""
_VISITS = 5
"""How often people may have to act. Each approval is valid once, and one obstacle can hide the next."""
_SEARCH_SECONDS = 4500.0
"""Time in which a daemon searches for orphaned resources and marks them."""
_HOURS_UNTIL_QUIET = (2, 11, 1, 1, 1, 1)
"""Hours between passes after the work. The first ones may remove records that have expired."""
_QUIET_HOURS = 25


class Ending:
    """Waits for the fleets of a run, and checks their outcomes. ``changed_at`` is when the VMs of each last changed."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._states: dict[str, object] = {}
        self._existing: dict[str, set[str]] = {}
        self._gone_at = 0.0
        self._counts_at_rest: dict[str, dict[str, int]] = {}
        self._is_refused_at_rest: dict[str, bool] = {}
        self._stalls: dict[str, PassReport] = {}
        self.changed_at: dict[str, float] = {}
        self.began = float("inf")

    @property
    def idle_seconds(self) -> float:
        """For how long no VM has changed, has gone or was requested, and no person has acted; 0 until the faults end."""
        if self._world.faults_enabled or not self.changed_at:
            return 0.0
        created_at = self._world.checker.last_creation
        return self._world.now - max(created_at, self._gone_at, *self.changed_at.values())

    async def converge(self) -> None:
        """End the faults, and wait until all fleets match their specs.

        People act only when every fleet has stopped, so each obstacle has to be reported first.
        """
        world = self._world
        world.heal()
        await world.events.end_interruptions()
        for visit in range(_VISITS + 1):
            obstacles = await self._wait_for_rest()
            if obstacles is None:
                return
            if not (any(obstacles.values()) or world.people.have_work):
                world.reverted.clear()
                return
            if visit < _VISITS:
                world.record.line(world.now, "people", "remove", obstacles)
                world.people.remove_obstacles(obstacles, again=visit > 0)
        world.report("I20", f"people have removed all obstacles, and it stops again: {obstacles}")

    def _limit_seconds(self, members: int) -> float:
        """Time limit for all work: the sum of the longest waits and half of it again, and time to replace each VM."""
        world = self._world
        waits = LATE_REQUEST + CREATION_TIMEOUT + HALF_OPEN_TIME
        longest = waits.total_seconds() + 3600 + 2 * world.options.resync + 15 * 60
        update = world.options.traits.update or {}
        each_vm = 30 + 900 * world.options.traits.health
        # Repair replaces no VM in its first hour, and stops only after three replacements have failed.
        is_bad_image_kept = Event.LATE_IMAGE in world.events.happened or bool(
            world.events.bad and world.options.traits.on_delete
        )
        repairs_in_vain = world.options.traits.repair and is_bad_image_kept
        # With ``perHour``, a VM may need one turn for maintenance or an operation, and one for the rollout.
        most_vms = max(world.checker.most_billed.values(), default=0)
        paced = max(4, 2 * most_vms / update["perHour"]) if "perHour" in update else 0
        hours = paced + 3 * bool(repairs_in_vain)
        # Pools share one surge, so all their VMs take turns.
        return 1.5 * longest + each_vm * max(world.options.max_replicas, members) + 3600 * hours

    async def _wait_for_rest(self) -> dict[str, str] | None:
        """Wait until all fleets rest, and return the obstacle of each, which is empty if it matches its spec."""
        world = self._world
        self.began = world.now
        self._stalls.clear()
        self.changed_at = dict.fromkeys(world.desired, world.now)
        # After an override the count falls step by step, and a rollout replaces the VMs that it still has.
        most_places = dict.fromkeys(world.desired, 0)
        while not world.finished.is_set():
            situations = [self.situation(ref) for ref in world.refs]
            found: dict[str, str | None] = {}
            for it in situations:
                name, noticed = it.fleet.ref.name, self.began + _NOTICED_SECONDS
                most_places[name] = max(most_places[name], it.places)
                world.report_all("I38", outcomes.few_creations(it, noticed, most_places[name]))
                self._note_stall(it)
                is_paused = any(one.pause for one in situations[0].now.progress.values())
                holds_wave = any(found.values()) or is_paused or situations[0].wakes_by_itself
                found[name] = self._obstacle(it, earlier=holds_wave)
            if None not in found.values():
                for it in situations:
                    self._check_rest(it, found[it.fleet.ref.name] or "")
                rest = {name: obstacle or "" for name, obstacle in found.items()}
                return None if world.finished.is_set() else rest
            members = max(len(it.now.members) for it in situations)
            if world.now - self.began > self._limit_seconds(members):
                self._report_unfinished(
                    next(it for it in situations if found[it.fleet.ref.name] is None)
                )
            await pass_time(_CHECK_SECONDS)
        return None

    def situation(self, ref: ScaleSetRef) -> Situation:
        """Return a fleet as it is now, and note when its VMs have changed."""
        world = self._world
        fleet, now = world.spec_of(ref), world.checker.moment(ref)
        assert fleet is not None, world.desired[ref.name].text.decode()
        versions = {name: version_of(vm) for name, vm in now.vms.items() if name in now.proven}
        state = (now.proven, versions, now.drained, now.old_vms)
        if self._states.get(ref.name) != state:
            self._states[ref.name], self.changed_at[ref.name] = state, world.now
        # Failed creations are no part of that state, and a quorum fleet needs a pass to delete each.
        if self._existing.get(ref.name, set()) - now.vms.keys():
            self._gone_at = world.now
        self._existing[ref.name] = set(now.vms)
        fleet = with_latest_image(fleet, lambda pool: self._due_version(ref, now, pool))
        return outcomes.situation(world, fleet, now)

    def _due_version(self, ref: ScaleSetRef, now: Moment, pool: Pool) -> str:
        """Return the latest version of a followed image, unless a pause keeps it waiting, or it was rolled back with good reason."""
        events = self._world.events
        latest = events.latest_image
        has_failed = f":{latest}!" in joined(now.set_tags, tags.IMAGES)
        is_given_up = has_failed and latest in {*events.bad, *events.undone.get(ref.name, ())}
        own = now.rollout(pool)
        if own is None or own.state not in {State.IDLE, State.DONE}:
            return latest
        return own.image if own.image and (is_given_up or own.pause is Pause.ASKED) else latest

    def _obstacle(self, it: Situation, *, earlier: bool) -> str | None:
        """Return None while a fleet has work to do. ``earlier``: a fleet before it has stopped, or sleeps until a known time."""
        world, ref = self._world, it.fleet.ref
        # A plan that was made while the windows were closed, or a process was suspended, may not show all work.
        opens = 60.0 * world.options.closed[1] if world.options.closed else 0.0
        since = max(self.changed_at[ref.name] - _CHECK_SECONDS, self.began, opens)
        resumes = ((one.until - world.start).total_seconds() for one in it.fleet.suspensions)
        since = max(since, counts.last_change(world), *resumes)
        reports = self._reports(ref, max(since, world.last_late_arrival))
        if not reports or any(outcomes.inexcusable(it, reports)):
            return None
        if not any(outcomes.differences(it)) and outcomes.is_reported_as_done(it, reports):
            return "" if self._reports(ref, world.checker.last_write) else None
        if world.now - since < _STOPPED_SECONDS:
            return None
        if earlier and outcomes.waits_for_wave(reports):
            return "Wave"
        return outcomes.true_stall(it, reports) or outcomes.stop_on_purpose(it, reports) or None

    def _note_stall(self, it: Situation) -> None:
        """Remember the last report of a stall that was made well after the last change by people, in Azure or of the count."""
        world, ref = self._world, it.fleet.ref
        recoveries = (
            ill.until for ill in world.region.scenario.unhealthy if ill.until <= world.now
        )
        changed = max(self.began, world.last_late_arrival, *recoveries)
        self._stalls = {
            name: report
            for name, report in self._stalls.items()
            if report.observed and report.observed.observed_at > world.region.clock.at(changed)
        }
        lag = _NOTICED_SECONDS + _METRIC_SECONDS * world.options.traits.workers
        for report in self._reports(ref, changed + lag):
            earlier = self._stalls.get(ref.name)
            if earlier and earlier.status.desired != report.status.desired:
                del self._stalls[ref.name]
            if outcomes.lacks_vm_during_suspension(it.fleet, report):
                continue
            if outcomes.grows_after_quarantine(report) or outcomes.quarantine_begins_late(report):
                continue
            if outcomes.lacks_template_of_other_daemon(world, report):
                continue
            if outcomes.claims_stall(report, follows_load=bool(world.options.traits.autoscale)):
                self._stalls[ref.name] = report

    def _reports(self, ref: ScaleSetRef, since: float) -> list[PassReport]:
        """Return the last passes over a fleet if all were made after a time, without those that leave it to another process."""
        found = self._world.controllers.last_reports(ref)
        own = [report for report in found if not (report.plan and report.plan.is_managed_elsewhere)]
        moment = self._world.region.clock.at(max(since, self._world.controllers.misdated_until))
        is_fresh = all(
            report.status and report.observed and report.observed.observed_at > moment
            for report in own or found
        )
        return own or found if is_fresh else []

    def _check_rest(self, it: Situation, obstacle: str) -> None:
        world = self._world
        world.record.hit(f"ended with {obstacle or 'all work done'}")
        self._counts_at_rest[it.fleet.ref.name] = {pool.name: most for pool, _, most in it.ranges}
        plans = (report.plan for report in world.controllers.last_reports(it.fleet.ref))
        blocked = (found for plan in plans if plan for found in plan.blocked)
        self._is_refused_at_rest[it.fleet.ref.name] = any(
            found.reason is Prevented.REFUSED and found.optional and found.until
            for found in blocked
        )
        if not obstacle and (stall := self._stalls.get(it.fleet.ref.name)):
            world.report_all("I37", outcomes.stall_does_not_end_by_itself(it, stall))
        world.report_all("I36", outcomes.bad_template_is_not_proven(it))
        reports = world.controllers.last_reports(it.fleet.ref)
        asked = (report.plan.approval for report in reports if report.plan)
        is_held = any(one and one.holds_scale_in and not one.given for one in asked)
        waits = obstacle == "ApprovalNeeded" and is_held
        world.report_all("I42", outcomes.costs_are_within_limit(it, awaits_approval=waits))
        world.report_all("I44", world.neighbour.losses())
        if before := world.checker.spread_to_keep(it.fleet, it.now):
            world.record.hit("promises checked")
            world.report_all("I39", outcomes.promises_are_kept(it, before))

    def _report_unfinished(self, it: Situation) -> None:
        world, ref = self._world, it.fleet.ref
        said = []
        for report in world.controllers.last_reports(ref):
            if report.plan is None or report.status is None:
                said.append(str(report.error))
                continue
            conditions = (outcomes.condition(report, name) for name in ("Ready", "Stalled"))
            said += [f"{one.type}={one.status} {one.reason}: {one.message}" for one in conditions]
            said += [
                f"{work.instance} {work.reason} {work.stage}: {work.waits and work.waits.detail}"
                for work in report.plan.disruptions
            ]
            said += [f"{blocked.reason}: {blocked.detail}" for blocked in report.plan.blocked]
        invariant, words = next(outcomes.differences(it), ("I21", "it matches its spec"))
        has_stopped = world.now - self.changed_at[ref.name] > _STOPPED_SECONDS
        if found := next(outcomes.inexcusable(it, self._reports(ref, self.began)), None):
            invariant, words = found
        elif ref.name in world.reverted:
            invariant = "I18"
        elif has_stopped and world.people.have_work:
            invariant = "I37"
        world.report(invariant, f"{ref.name} after {world.now - self.began:.0f} s: {words}; {said}")

    async def check_orphans_are_marked(self) -> None:
        """I22: give the daemons time to find what their deletions have left behind."""
        world = self._world
        await world.until(
            lambda: not any(convergence.orphans_are_marked(world.checker)), _SEARCH_SECONDS
        )
        world.report_all("I22", convergence.orphans_are_marked(world.checker))

    async def check_calm(self) -> None:
        """I20: hours later no VM is changed; and when records have expired, nothing is written for a day."""
        world = self._world
        hosts = [machine.name for machine in world.controllers.machines]
        world.report_all("I17", convergence.audit_chains_intact(world.checker, hosts))
        for host in hosts:
            world.report_all("I24", authorization.no_false_results(world.checker, host))
        if any(map(self._may_begin_work, world.refs)):
            return
        world.record.hit("calm checked")
        if not await self._passes_until_quiet():
            world.report("I20", f"writes do not end within {sum(_HOURS_UNTIL_QUIET)} hours")
        elif await self._pass_after(_QUIET_HOURS) and await self._pass_after(1):
            world.report("I20", "writes begin again a day after they have ended")
        for ref in world.refs:
            for invariant, words in outcomes.differences(self.situation(ref)):
                world.report(invariant, f"a day after the work has ended, {words}")
        reports = world.controllers.reports
        world.report_all("I22", convergence.no_orphans(world.checker))
        world.report_all("I22", convergence.backups_match_vms(world.checker))
        world.report_all("I22", convergence.vms_are_monitored(world.checker))
        world.report_all("I40", convergence.deleted_vms_are_cleaned_up(world.checker))
        world.report_all("I21", convergence.reports_converged(reports))
        world.report_all("I16", convergence.no_phantom_drift(world.checker, reports))

    async def _passes_until_quiet(self) -> bool:
        for number, hours in enumerate(_HOURS_UNTIL_QUIET):
            if not await self._pass_after(hours) and number:
                return True
        return False

    async def _pass_after(self, hours: int) -> bool:
        """Make a pass some hours later, and return whether it writes. Orphans are deleted one at a time, so it repeats for them."""
        world, sweeps = self._world, -1
        await pass_time(hours * 3600.0)
        before = self._lasting_writes
        while sweeps != world.record.sometimes["sent sweep"] and not world.finished.is_set():
            await pass_time(3600.0 * (sweeps >= 0))
            sweeps = world.record.sometimes["sent sweep"]
            if begun := _begun(await world.controllers.one_pass()):
                world.report("I20", f"new work after the work has ended: {begun}")
        return self._lasting_writes != before

    @property
    def _lasting_writes(self) -> int:
        record = self._world.record
        return record.writes_without_renewals - record.sometimes["sent sweep"]

    def _may_begin_work(self, ref: ScaleSetRef) -> bool:
        """Whether rebalancing or a short warm pool waits for a refused size or request, or a creation that may still arrive.

        Or a VM waits for the end of its quarantine. A maintenance that Azure still offers after one attempt is tried again a
        day later. The autoscaler may have lowered a count just before its daemon was stopped.
        """
        at_rest = self._counts_at_rest.get(ref.name, {})
        if any(most < at_rest.get(pool.name, 0) for pool, _, most in self.situation(ref).ranges):
            return True
        fleet, now = self._world.spec_of(ref), self._world.checker.moment(ref)
        serials = parse_serials(now.set_tags.get(tags.SERIALS))
        waits = not {tags.UNAVAILABLE_SIZES, tags.RETRIED_AT}.isdisjoint(now.set_tags)
        waits |= serials is not None and serials.floor < serials.next
        waits |= self._is_refused_at_rest.get(ref.name, False)
        is_quarantined = any("@" in role for role in now.roles.values())
        tried = [
            name
            for name, record in now.disruption_records.items()
            if record.acted_at and record.reason is Reason.MAINTENANCE
        ]
        shown = self._world.region.observe(ref, tried).instances if tried else ()
        is_offered = any(vm.maintenance_until for vm in shown)
        pools = fleet.pools if fleet else ()
        lacks_warm = len(now.roles) < sum(
            one.autoscale.warm_members for one in pools if one.autoscale
        )
        is_wanted = lacks_warm or bool(fleet and fleet.rebalance)
        return is_quarantined or is_offered or (waits and is_wanted)


def _begun(reports: tuple[PassReport, ...]) -> list[object]:
    plans = [report.plan for report in reports if report.plan]
    steps = [step for plan in plans for step in (*plan.creates, *plan.deletes, *plan.operations)]
    marking = (work for plan in plans if plan.leaving for work in plan.disruptions)
    return [*steps, *(work for work in marking if work.stage is Stage.MARKED)]
