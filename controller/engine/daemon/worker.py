"""One pass of the daemon over one fleet: check the lease, reconcile, record the result, schedule the next pass.

Errors are recorded in the state of the fleet and do not affect others.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import timedelta
from typing import TYPE_CHECKING, Protocol

from controller.core.acceptance.accepted_specs import superseded
from controller.core.acceptance.first_part import is_harmless
from controller.core.context.memory_updates import after_handover
from controller.core.context.pending_deletions import after_clock_change, after_interrupted_pass
from controller.core.lifecycle import health_reads
from controller.core.model import manager
from controller.core.model.observed import Memory
from controller.core.model.tags import MANAGER
from controller.core.requeue.schedule import (
    NextPass,
    PassSummary,
    Urgency,
    next_pass,
    spread,
    with_jitter,
)
from controller.core.scaling.deletion_check import is_disruptive
from controller.engine.daemon.ability import note_observation, probe, update_inability
from controller.engine.execute.manager_record import LastPass, after_pass, remove_records
from controller.engine.execute.outcome import Verb
from controller.engine.hooks.fenced import fenced_services
from controller.engine.hooks.waiting import with_waiting
from controller.engine.lease.shards import reporter_key
from controller.engine.middleware.lease_fence import with_lease
from controller.engine.middleware.request_gate import gated_provider
from controller.engine.middleware.retry_after import RetryAfterMiddleware
from controller.engine.pass_errors import AFTER_FAILURE_SECONDS
from controller.engine.pass_history import record_pass
from controller.engine.pass_notes import with_fallbacks
from controller.engine.pass_report import PassReport
from controller.engine.reconciler import (
    apply_plan,
    repeat_if_overtaken,
    run_pass,
    with_deletions_of,
)
from controller.engine.services import NO_SERVICES, NoSamples, Services
from providers.errors import Transient

if TYPE_CHECKING:
    import random
    from collections.abc import Awaitable, Callable

    from controller.core.acceptance.accepted_specs import AcceptedSpec
    from controller.core.requeue.schedule import Resync
    from controller.engine.daemon.recorder import EventRecorder
    from controller.engine.daemon.state_store import FleetState, StateStore
    from controller.engine.daemon.work_queue import QueueEntry, WorkQueue
    from controller.engine.hooks.waiting import Waiting
    from controller.engine.lease.fleet_lease import FleetLease
    from controller.engine.middleware.read_budget import ReadBudgets
    from controller.engine.middleware.retry_after import RetryAfterTimes
    from controller.engine.middleware.slow_start import SlowStarts
    from controller.engine.observe.other_fleets import OtherFleets
    from controller.engine.reconciler import ProviderWrapper
    from controller.engine.system.clock import DaemonClock, MonotonicClock
    from controller.spec.values import Controller, Fleet
    from providers.base import Provider, ScaleSetRef

PASS_SECONDS = 900.0
"""Timeout of a pass. Its longest regular wait, for a new scale set, is a tenth of that."""

PROBE_SECONDS = 60.0
"""Timeout of the observation that shows whether a fleet that was given up can be reached again."""

SETTLE_SECONDS = 3.5
"""How long after an edit VMs are deleted or disrupted at the earliest.

One change of many specs can arrive file by file, and whether it removes many VMs shows only when all of them have been read.
"""
MAX_SETTLE_SECONDS = 30.0
"""While further edits are being read, a pass waits up to this time. If its own edit has not settled by then, it changes nothing."""
_READING_POLL_SECONDS = 0.25

_PROGRESS = frozenset({Verb.CREATE, Verb.DELETE, Verb.TAG})
"""Actions that bring a fleet closer to its spec. A reserved serial number alone does not."""


class FleetWatch(Protocol):
    """Notices changes of many fleets without a pass over each."""

    def is_watched(self, key: str, fleet: Fleet, report: PassReport) -> bool:
        """Whether a change of the fleet after this pass would be noticed, so that its passes can be rare."""
        ...

    async def run(self, deps: Dependencies, queue: WorkQueue, warn: Callable[[str], None]) -> None:
        """Queue the fleets that have changed, until cancelled. ``warn`` gets problems, as a sentence."""
        ...


@dataclass(frozen=True, slots=True)
class Dependencies:
    """What a pass of the daemon needs.

    ``wrap_provider`` puts the audit trail between a plan and the cloud. ``problem`` returns why no
    fleet may be changed, or None; ``change_refusal`` also returns the reason of a shutdown. ``rng``
    draws the jitter. ``others`` are all fleets, to add up their removals. ``controller`` describes
    this one, and ``descends`` returns whether the revision of a spec is newer than another one.
    ``clock_epoch`` changes when a new time of day is accepted. ``clock`` is that of the cloud, and
    ``monotonic_clock`` that of this machine; a simulated region may run faster. ``apply`` executes a plan.
    """

    provider: Provider
    wrap_provider: ProviderWrapper | None
    clock: DaemonClock
    monotonic_clock: MonotonicClock
    rng: random.Random
    fleet_lease: FleetLease
    store: StateStore
    budgets: ReadBudgets
    slow_starts: SlowStarts
    retry_after: RetryAfterTimes
    recorder: EventRecorder
    problem: Callable[[], str | None]
    change_refusal: Callable[[], str | None]
    dry_run: bool = False
    clock_epoch: Callable[[], int] = lambda: 0
    others: OtherFleets | None = None
    controller: Controller | None = None
    descends: Callable[[AcceptedSpec, str], Awaitable[bool]] | None = None
    services: Services = NO_SERVICES
    apply: Callable[..., Awaitable[PassReport]] = apply_plan
    watch: FleetWatch | None = None


async def reconcile_fleet(
    deps: Dependencies, entry: QueueEntry, waiting: Waiting
) -> NextPass | None:
    """Make one pass over the fleet of a queue entry. Return None if the fleet no longer exists.

    The pass calls its hooks within ``waiting``.
    """
    state = deps.store.fleet(entry.key)
    if state is None:
        return None
    if state.accepted_spec.fleet is None:
        # A process that has a spec and the lease reports the fleet; otherwise one of the daemons without a spec does.
        key = entry.key if deps.fleet_lease.holder_of(entry.key) else reporter_key(entry.key)
        holder, tenure = deps.fleet_lease.holder_of(key), deps.fleet_lease.tenure(key)
        deps.store.update_fleet(entry.key, lease_holder=holder, has_lease=tenure > 0, tenure=tenure)
        return _skip_pass(deps, state, "its spec is not known")
    # The revision is written to the audit trail and to the tags of new VMs.
    fleet = replace(
        state.accepted_spec.fleet,
        revision=state.accepted_spec.revision,
        in_force_since=state.accepted_spec.in_force_since,
        label=state.label,
        controller=deps.controller
        and replace(
            deps.controller,
            edited_at=state.changed_at,
            read_at=state.read_at,
            previous_spec=state.previous_spec,
        ),
    )
    refusal = deps.fleet_lease.pass_refusal(entry.key)
    deps.store.update_fleet(
        entry.key,
        lease_holder=deps.fleet_lease.holder_of(entry.key),
        has_lease=refusal is None,
    )
    is_observed = refusal is None or deps.fleet_lease.expects(entry.key)
    deps.budgets.set_held(entry.key, is_held=is_observed)
    if refusal is not None:
        if not is_observed:
            if state.unreachable:
                with suppress(TimeoutError):
                    async with asyncio.timeout(PROBE_SECONDS):
                        await probe(deps, state, fleet)
            return _skip_pass(deps, state, refusal)
        # Also if the lease arrives during the pass: its last holder may change the fleet after this observation.
        deps = replace(deps, dry_run=True)
    services = _fenced(deps, state, with_waiting(deps.services, waiting))
    services = replace(services, samples=services.samples or NoSamples())
    tenure = deps.fleet_lease.tenure(entry.key)
    scheduled = await _run_pass(replace(deps, services=services), entry, state, fleet)
    deps.store.update_fleet(entry.key, is_early_report=refusal is not None, tenure=tenure)
    return scheduled


def _fenced(deps: Dependencies, state: FleetState, services: Services) -> Services:
    """Put the checks of a change in front of the services."""
    lease = deps.fleet_lease

    def refusal(_ref: ScaleSetRef) -> str | None:
        # Other changes are sent for some more seconds, but a hook may take longer than the shutdown.
        if deps.store.view().stopping:
            return "the daemon is shutting down; the next process continues"
        why = deps.change_refusal() or _superseded(deps, state)
        return why or lease.write_refusal(state.key, lease.mutation_seconds)

    return fenced_services(services, refusal, deps.clock)


def _skip_pass(deps: Dependencies, state: FleetState, why: str) -> NextPass:
    """Skip a fleet until the next resync. A change of its spec or lease schedules a pass earlier."""
    deps.recorder.pass_skipped(state, why)
    pause = with_jitter(deps.budgets.resync(state.key).seconds, deps.rng.random())
    return _schedule_next(deps, state, NextPass(Urgency.RESYNC, pause, why), failures=0)


async def _run_pass(
    deps: Dependencies, entry: QueueEntry, state: FleetState, fleet: Fleet
) -> NextPass:
    gate = gated_provider(
        deps.provider,
        entry.key,
        fleet_lease=deps.fleet_lease,
        slow_start=deps.slow_starts.of(fleet.ref),
        retry_after=deps.retry_after,
        clock=deps.clock,
        change_refusal=lambda: deps.change_refusal() or _superseded(deps, state),
    )
    deps.store.update_fleet(entry.key, working=True)
    known = state.report.memory if state.report else Memory()
    known = after_clock_change(known, deps.clock_epoch(), deps.clock.now)
    is_same_tenure = 0 < state.tenure == deps.fleet_lease.tenure(entry.key)
    known = known if is_same_tenure else after_handover(known, deps.clock.now)
    started: list[PassReport] = []
    ended: list[PassReport] = []

    async def plan_and_act(memory: Memory) -> PassReport:
        ended.append(await _plan_and_act(deps, gate, state, fleet, memory, started=started))
        return ended[-1]

    try:
        with deps.fleet_lease.working_on(entry.key):
            async with asyncio.timeout(PASS_SECONDS):
                report = await repeat_if_overtaken(plan_and_act, known)
    except TimeoutError:
        victims = [name for one in started if one.plan for name in one.plan.victims]
        memory = started[-1].memory if started else known
        report = _timed_out(
            deps, state, fleet, after_interrupted_pass(memory, victims, deps.clock.now)
        )
        report = with_deletions_of(report, ended)
    finally:
        deps.store.update_fleet(entry.key, working=False)
        deps.budgets.charge(entry.key, entry.urgency, gate.pages)
    report = with_fallbacks(report, deps.services)
    return _record_report(
        deps, state, report, _note_pass(deps, state, fleet, report, gate.last_pages)
    )


async def _plan_and_act(
    deps: Dependencies,
    provider: Provider,
    state: FleetState,
    fleet: Fleet,
    known: Memory,
    *,
    started: list[PassReport],
) -> PassReport:
    """Plan and execute. The planned report is added to ``started`` before anything is sent."""

    async def plan(fleet: Fleet) -> PassReport:
        return await run_pass(
            fleet,
            provider,
            deps.clock,
            dry_run=True,
            memory=known,
            number=state.passes + 1,
            others=deps.others,
            services=deps.services,
        )

    fleet = replace(fleet, is_frozen=state.accepted_spec.still_scales)
    planned = await plan(fleet)
    if planned.plan is not None and planned.plan.is_managed_elsewhere:
        fleet = await _read_older_revision(deps, state, fleet, planned)
        planned = await plan(fleet)
    while _waits_for_edits(deps, state, planned) and await _has_waited(deps, state, planned):
        planned = await plan(fleet)
    frozen = state.accepted_spec.freeze is not None and not fleet.is_frozen
    if deps.dry_run or deps.problem() is not None:
        return planned
    is_early = _waits_for_edits(deps, state, planned) or _needs_whole_edit(deps, state, planned)
    if frozen or is_early or _superseded(deps, state):
        return await record_pass(fleet, planned, provider, deps.clock, deps.wrap_provider)
    started.append(planned)
    return await deps.apply(
        fleet,
        planned,
        provider,
        deps.clock,
        wrap_provider=deps.wrap_provider,
        services=deps.services,
    )


async def _has_waited(deps: Dependencies, state: FleetState, planned: PassReport) -> bool:
    """Wait for further edits. Return False if the spec was replaced, or if the daemon stops and reads no more of them."""
    while _waits_for_edits(deps, state, planned):
        if deps.store.view().stopping or _superseded(deps, state):
            return False
        await deps.monotonic_clock.sleep(_READING_POLL_SECONDS)
    return True


def _waits_for_edits(deps: Dependencies, state: FleetState, planned: PassReport) -> bool:
    """Whether a plan follows an edit so closely that further edits may still withdraw it."""
    age = deps.monotonic_clock.elapsed - state.edited_at
    if planned.plan is None or age >= MAX_SETTLE_SECONDS:
        return False
    if is_disruptive(planned.plan) and (age < SETTLE_SECONDS or deps.store.is_behind()):
        return True
    return _needs_whole_edit(deps, state, planned)


def _needs_whole_edit(deps: Dependencies, state: FleetState, planned: PassReport) -> bool:
    """Whether the spec may be the first part of an edit, and its plan could do harm in that case."""
    spec = state.accepted_spec
    # A frozen fleet only grows, and its source may never settle.
    if spec.freeze is not None or not deps.store.is_unsettled(spec.root, state.edited_at):
        return False
    return planned.plan is not None and not is_harmless(planned.plan)


async def _read_older_revision(
    deps: Dependencies, state: FleetState, fleet: Fleet, planned: PassReport
) -> Fleet:
    """Add the revision that another controller uses, if that of this spec descends from it."""
    scale_set = planned.observed.scale_set if planned.observed else None
    record = manager.parse(scale_set.tags.get(MANAGER)) if scale_set else None
    if record is None or fleet.controller is None or deps.descends is None:
        return fleet
    if not await deps.descends(state.accepted_spec, record.revision):
        return fleet
    older = frozenset({record.revision})
    return replace(fleet, controller=replace(fleet.controller, older_revisions=older))


def _superseded(deps: Dependencies, started: FleetState) -> str | None:
    """Return why a running pass may send no more changes, or None if its spec is still the accepted one."""
    state = deps.store.fleet(started.key)
    return superseded(started.accepted_spec, state.accepted_spec if state is not None else None)


def _note_pass(
    deps: Dependencies, state: FleetState, fleet: Fleet, report: PassReport, pages: int | None
) -> Resync:
    """Update the read budget after a pass, and return the time until the fleet's next resync."""
    budgets, key = deps.budgets, state.key
    is_first = budgets.is_first(key)
    observed = report.observed
    if pages and observed:
        pages += health_reads.as_pages(report.memory, observed.observed_at)
    budgets.set_observed(key, len(observed.members) if observed else None, pages)
    budgets.set_watched(
        key, is_watched=bool(deps.watch and deps.watch.is_watched(key, fleet, report))
    )
    deps.store.set_resync(budgets.scope(key), budgets.longest_resync(budgets.scope(key)))
    resync = budgets.resync(key)
    return spread(resync, deps.rng.random()) if is_first and resync.why else resync


def _record_report(
    deps: Dependencies, state: FleetState, report: PassReport, resync: Resync
) -> NextPass:
    if deps.fleet_lease.tenure(state.key) != state.tenure:
        # What has changed since the last observation may be the work of another process.
        state = replace(state, last_plan_report=None)
    # An edit during the pass has reset the failures, so that those at its start may be outdated.
    latest = deps.store.fleet(state.key) or state
    failures = latest.failures + 1 if has_failed(report) else 0
    deps.store.update_fleet(
        state.key,
        report=report,
        last_plan_report=state.last_plan_report if report.plan is None else report,
        passes=report.number,
    )
    note_observation(deps, state, report)
    deps.recorder.pass_finished(replace(state, inability=update_inability(deps, state.key)), report)
    scheduled = next_pass(summary_of(report, failures), resync, deps.rng.random())
    return _schedule_next(deps, state, scheduled, failures=failures)


def _schedule_next(
    deps: Dependencies, state: FleetState, scheduled: NextPass, *, failures: int
) -> NextPass:
    deps.store.update_fleet(
        state.key,
        next_pass_at=deps.clock.now + timedelta(seconds=scheduled.seconds),
        next_pass_reason=scheduled.why,
        failures=failures,
    )
    return scheduled


def summary_of(report: PassReport, failures: int) -> PassSummary:
    """Return what decides the time of the next pass. ``failures`` counts the failed passes in a row."""
    return PassSummary(report.next_pass_seconds, is_in_progress(report), failures, report.is_timed)


def has_failed(report: PassReport) -> bool:
    """Whether a pass made no progress because of an error: a failed read, a refused plan, or only failed actions."""
    if report.plan is None or report.violations:
        return True
    progress = any(one.accepted and one.verb in _PROGRESS for one in report.outcomes)
    was_cut_short = report.error is not None or report.incident is not None
    return not progress and (was_cut_short or any(one.has_failed for one in report.outcomes))


def is_in_progress(report: PassReport) -> bool:
    """Whether changes are in progress that another observation will show."""
    if report.plan is None or report.in_flight:
        return report.plan is not None
    waits = report.awaits_approval and not report.changed
    return not (report.dry_run or report.settled or waits)


def _timed_out(deps: Dependencies, state: FleetState, fleet: Fleet, memory: Memory) -> PassReport:
    error = Transient(
        "Timeout",
        f"the pass was cancelled after {PASS_SECONDS / 60:.0f} minutes; the next one continues",
    )
    return PassReport(
        fleet=fleet.title,
        number=state.passes + 1,
        ended_at=deps.clock.now,
        next_pass_seconds=AFTER_FAILURE_SECONDS,
        error=error,
        memory=memory,
    )


async def end_records(deps: Dependencies, seconds: float) -> dict[str, str]:
    """Remove the records of this controller from all fleets that it may change, as ``remove_records`` does."""
    if deps.controller is None or deps.dry_run or deps.problem() is not None:
        return {}
    passes = []
    for state in deps.store.view().fleets:
        spec, last = state.accepted_spec, state.last_plan_report
        if spec.fleet is None or last is None or not state.has_lease:
            continue
        fleet = replace(
            spec.fleet, controller=deps.controller, revision=spec.revision, label=state.label
        )
        provider = after_pass(fleet, last, deps.provider, deps.wrap_provider)
        provider = with_lease(provider, deps.fleet_lease, deps.clock)
        provider = RetryAfterMiddleware(provider, deps.retry_after, state.key)
        passes.append(LastPass(fleet, last, provider))
    return await remove_records(passes, seconds)
