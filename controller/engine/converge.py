"""Repeats passes until all fleets are converged, or until waiting does not help.

In each round all fleets that are not converged take a pass; then the command waits for the first of
them. A fleet is stuck when its remaining changes are blocked and nothing known ends that before the
deadline.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, replace
from datetime import timedelta
from enum import StrEnum
from typing import TYPE_CHECKING

from controller.core.autoscale.counts import with_counts
from controller.core.context.hook_answers import last_answer
from controller.core.disruption.disruption_notes import PROGRESS_DEADLINE
from controller.core.early_warnings import headroom
from controller.core.model.hooks import HookPhase, HookResult
from controller.core.model.reasons import Prevented
from controller.core.model.steps import Create, EnsureSet
from controller.core.protection.limits import is_observe_only
from controller.core.requeue.polling import Polling, only_waits, settled_seconds
from controller.core.status.spec_match import will_change
from controller.engine.execute.outcome import Verb
from controller.engine.middleware.deadline import Deadline
from controller.engine.middleware.earlier_reads import EarlierReads, Read
from controller.engine.observe.other_fleets import fleets_of_command
from controller.engine.pass_report import Verdict
from controller.engine.reconciler import reconcile_once
from controller.engine.services import NO_SERVICES, Services
from providers.middleware import reads_parts

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence
    from datetime import datetime

    from controller.core.model.observed import Observed
    from controller.core.model.steps import Plan
    from controller.engine.pass_report import PassReport
    from controller.engine.reconciler import ProviderWrapper
    from controller.engine.system.clock import DaemonClock
    from controller.spec.values import Fleet
    from providers.base import Provider

MAX_IDLE_PASSES = 3
"""After this many passes in a row that should have changed a fleet and did not, it counts as stuck."""

_RECORDS = frozenset({Verb.ENSURE_SET, Verb.RESERVE, Verb.SETTLE})
"""Actions that only prepare creations or record their outcome."""

_CREATION = _RECORDS | {Verb.CREATE}

_TOLERANCE = 0.001
"""Seconds by which sums of times may differ."""
_TURN_TIME = timedelta(minutes=5)
"""How long a fleet may take to begin after the fleets that it waits for are done."""
_FAILED = frozenset({Verdict.FAILED, Verdict.UNREACHABLE})


class EndReason(StrEnum):
    """Why ``converge`` has ended."""

    CONVERGED = "converged"
    BLOCKED = "blocked"
    TIMEOUT = "timeout"
    FAILED = "failed"


@dataclass(frozen=True, slots=True)
class Convergence:
    """The last report of each fleet, in the order of the fleets, and why no further pass was made."""

    reports: tuple[PassReport, ...]
    end: EndReason
    rounds: int
    seconds: float


async def converge(  # noqa: PLR0913 -- optional parameters are keywords
    fleets: Sequence[Fleet],
    provider: Provider,
    clock: DaemonClock,
    *,
    timeout_seconds: float,
    on_pass: Callable[[PassReport], None],
    wrap_provider: ProviderWrapper | None = None,
    services: Services = NO_SERVICES,
    beside: Sequence[Fleet] = (),
) -> Convergence:
    """Make passes until each fleet is converged or stuck, or until the timeout.

    ``on_pass`` gets the report of each pass. At least one pass is made. A call that gets no answer ends at the
    timeout. ``wrap_provider`` is as in ``run_pass``. The fleets ``beside`` are not changed, but their deletions count.
    """
    provider = Deadline(provider, clock, timeout_seconds)
    # The time of day may be changed during the passes, so the time limit is measured with the monotonic clock.
    end_at = clock.elapsed + timeout_seconds
    history = _Progress(fleets, reuses_reads=reads_parts(provider))
    # Fleets that are converged count, although they take no further pass.
    others = fleets_of_command((*fleets, *beside), provider, clock)
    due = history.open
    while True:
        history.rounds += 1
        memories = {name: report.memory for name, report in history.latest.items()}
        reports = await reconcile_once(
            due,
            provider,
            clock,
            memories=memories,
            earlier=history.earlier,
            number=history.rounds,
            wrap_provider=wrap_provider,
            others=others,
            services=services,
        )
        for report in reports:
            history.note(report)
            on_pass(report)
        left = end_at - clock.elapsed
        end = history.end(clock.now + timedelta(seconds=left), is_over=left <= 0)
        if end is not None and left > 0 and any(one not in due for one in history.open):
            # What this round has done may let a fleet continue that took no part in it.
            due = history.open
            continue
        if end is not None:
            seconds = timeout_seconds - left
            return Convergence(history.reports, end, history.rounds, seconds)
        suggested = services.suggested_wait()
        wait = min(history.wait_seconds(reports, suggested, clock.elapsed), max(1.0, left))
        due = history.due(clock.elapsed + wait)
        # Azure's wait began with the last change, before the warnings were looked up and the reports printed.
        passed = 0.0 if suggested is None else _seconds_since(reports, clock.now)
        await clock.sleep(wait - min(passed, wait))
        history.note_wait(wait)


def _seconds_since(reports: Sequence[PassReport], now: datetime) -> float:
    return max(0.0, (now - max(one.ended_at for one in reports)).total_seconds())


class _Progress:
    """The last report of each fleet."""

    def __init__(self, fleets: Sequence[Fleet], *, reuses_reads: bool) -> None:
        self.fleets = fleets
        self.earlier = {one.title: EarlierReads(_first_read(one)) for one in fleets if reuses_reads}
        self._named = {fleet.title: fleet for fleet in fleets}
        self.rounds = 0
        self.latest: dict[str, PassReport] = {}
        self._idle: Counter[str] = Counter()
        self._polling = {fleet.title: Polling() for fleet in fleets}
        self._rejected: Counter[str] = Counter()
        self._due_at: dict[str, float] = {}
        self._active_at: datetime | None = None
        self._unchanged: dict[str, tuple[datetime, list[tuple[str, str]] | None]] = {}

    @property
    def open(self) -> list[Fleet]:
        """Fleets that need another pass, including stuck ones, because another fleet may free capacity."""
        return [
            fleet
            for fleet in self.fleets
            if fleet.title not in self.latest or not self.latest[fleet.title].converged
        ]

    @property
    def reports(self) -> tuple[PassReport, ...]:
        """The last report of each fleet."""
        return tuple(self.latest[fleet.title] for fleet in self.fleets)

    def note(self, report: PassReport) -> None:
        """Add a report."""
        if earlier := self.earlier.get(report.fleet):
            read = _next_read(report, self.latest.get(report.fleet))
            earlier.allow(read)
            if read is not Read.EVERYTHING and report.observed is not None:
                earlier.needs_quota = _has_headroom_check(
                    self._named[report.fleet], report.observed
                )
        self.latest[report.fleet] = report
        has_acted = any(one.accepted and one.verb not in _RECORDS for one in report.outcomes)
        self._polling[report.fleet] = self._polling[report.fleet].after_pass(
            changed=has_acted, in_progress=report.in_flight
        )
        self._idle[report.fleet] = self._idle[report.fleet] + 1 if _is_in_vain(report) else 0
        # Passes between two attempts only wait for the next one, and neither count nor reset.
        if has_acted:
            self._rejected[report.fleet] = 0
        elif report.verdict is Verdict.FAILED:
            self._rejected[report.fleet] += 1

    def end(self, deadline: datetime, *, is_over: bool) -> EndReason | None:
        """Return why to stop now, or None to continue. ``is_over``: the deadline has passed."""
        waiting = [report for report in self.latest.values() if not report.converged]
        if not waiting:
            return EndReason.CONVERGED
        queued = [report for report in waiting if waits_for_other_fleets(report)]
        others = (report for report in waiting if not waits_for_other_fleets(report))
        if self._are_queued_in_vain(
            queued, deadline, is_active=not all(self._is_stuck(one, deadline) for one in others)
        ):
            failed = any(report.verdict in _FAILED for report in waiting)
            return EndReason.FAILED if failed else EndReason.BLOCKED
        return EndReason.TIMEOUT if is_over else None

    def _are_queued_in_vain(
        self, queued: Sequence[PassReport], deadline: datetime, *, is_active: bool
    ) -> bool:
        """Whether no other fleet advances, and those that wait for other fleets do not get their turn before the deadline."""
        now = max(report.ended_at for report in self.latest.values())
        ends = (end for report in queued if report.plan for end in report.plan.continues_at)
        is_due = _any_before((end for end in ends if end > now), deadline)
        if is_active or is_due or self._active_at is None or any(one.changed for one in queued):
            self._active_at = now
        return not is_active and (not queued or now - self._active_at >= _TURN_TIME)

    def wait_seconds(
        self, reports: Sequence[PassReport], suggested: float | None, elapsed: float
    ) -> float:
        """Note when the fleets of a round need another pass, and return the seconds until the first of all open ones does."""
        waits = {title: max(0.0, due_at - elapsed) for title, due_at in self._due_at.items()}
        for report in reports:
            waits[report.fleet] = self._wait_seconds(report.fleet, suggested)
            self._due_at[report.fleet] = elapsed + waits[report.fleet]
        return min(waits[fleet.title] for fleet in self.open)

    def due(self, elapsed: float) -> list[Fleet]:
        """Return the fleets of the next round. One whose answer is due at a known time goes alone, and all others together."""
        ready = {one.title for one in self.open if self._due_at[one.title] <= elapsed + _TOLERANCE}
        untimed = {one.title for one in self.open if not self.latest[one.title].is_timed}
        titles = ready | untimed if ready & untimed else ready
        # No fleet is ready in the last round before the timeout.
        return [one for one in self.open if one.title in titles or not titles]

    def _wait_seconds(self, title: str, suggested: float | None) -> float:
        report, earlier = self.latest[title], self.earlier.get(title)
        if earlier and earlier.next_read is Read.NOTHING:
            return 0.0
        if earlier and earlier.is_reused and _has_unsent_tags(report):
            # The scale set has changed since it was read.
            return settled_seconds(suggested)
        return _wait_seconds(report, self._polling[title], suggested)

    def note_wait(self, seconds: float) -> None:
        """Add a wait between two rounds."""
        self._polling = {name: one.after_wait(seconds) for name, one in self._polling.items()}

    def _is_stuck(self, report: PassReport, deadline: datetime) -> bool:
        """Whether another pass before the deadline would probably change nothing."""
        plan = report.plan
        if report.lease_lost or self._rejected[report.fleet] >= MAX_IDLE_PASSES:
            return True
        if report.verdict is Verdict.THROTTLED:
            wait = timedelta(seconds=report.next_pass_seconds)
            return report.ended_at + wait > deadline
        if plan is None or report.violations:
            return self._is_idle(report)
        has_progress = report.changed and not _only_recorded_its_wait(report, plan)
        if has_progress or report.in_flight or plan.undecided:
            return False
        return report.awaits_approval or self._needs_manual_action(report, plan, deadline)

    def _needs_manual_action(self, report: PassReport, plan: Plan, deadline: datetime) -> bool:
        """Whether a fleet without progress needs a person."""
        if plan.steps:
            return self._is_idle(report)
        ends = [end for end in plan.continues_at if end > report.ended_at]
        if _waits_for_window(plan, deadline):
            return True
        goes_on = (plan.awaits_start or _any_before(ends, deadline)) and will_change(plan)
        if goes_on or _waits_for_gate(report, plan):
            return False
        if plan.obstacles:
            return self._is_blocked(report, plan, deadline)
        if _any_before(ends, deadline) or (ends and will_change(plan)):
            # A rollout observes its new VMs or is suspended until then, or an unhealthy VM gets time to recover.
            return False
        return report.needs_person or self._is_overdue(report)

    def _is_overdue(self, report: PassReport) -> bool:
        """Whether a fleet without changes has not come closer to its spec for too long, for example with unhealthy VMs."""
        mismatches = report.status.mismatches if report.status else ()
        reasons = [(one.reason, one.message) for one in mismatches]
        since, before = self._unchanged.get(report.fleet, (report.ended_at, None))
        if before != reasons:
            since = report.ended_at
        self._unchanged[report.fleet] = (since, reasons)
        return report.ended_at - since >= PROGRESS_DEADLINE

    def _is_idle(self, report: PassReport) -> bool:
        return self._idle[report.fleet] >= MAX_IDLE_PASSES

    def _is_blocked(self, report: PassReport, plan: Plan, deadline: datetime) -> bool:
        """Whether the remaining changes are blocked permanently. Pending serial numbers resolve on their own; locks do not."""
        reasons = {blocked.reason for blocked in plan.obstacles}
        if Prevented.OPEN_SERIAL in reasons:
            return False
        if Prevented.LOCKS_UNREADABLE in reasons:
            return self._is_idle(report)
        ends = [blocked.until for blocked in plan.obstacles if blocked.until is not None]
        return not _any_before(ends, deadline)


def _is_in_vain(report: PassReport) -> bool:
    """Whether a pass could not observe or act. One that only waits, for new VMs or a bake time, is no failed attempt."""
    plan = report.plan
    if plan is None or report.violations:
        return True
    is_unreadable = any(one.reason is Prevented.LOCKS_UNREADABLE for one in plan.obstacles)
    return bool(plan.steps or is_unreadable) and not report.changed


def _wait_seconds(report: PassReport, polling: Polling, suggested: float | None) -> float:
    if report.only_tags_updated:
        return settled_seconds(suggested)
    in_progress = (report.changed or report.in_flight) and report.verdict is not Verdict.THROTTLED
    if not in_progress or (report.is_timed and _knows_its_times(report)):
        return report.next_pass_seconds
    return min(report.next_pass_seconds, polling.wait_seconds(suggested))


def _knows_its_times(report: PassReport) -> bool:
    """Whether the fleet has shown how long its present work takes. Until then, Azure's suggestion is all there is."""
    running = [wait for wait in report.memory.waits if wait.since]
    return bool(running) and all(wait.usual is not None for wait in running)


def _first_read(fleet: Fleet) -> Read:
    """A wrong answer that the scale set is missing must lead only to its creation, and not remove stored templates."""
    is_harmless = not (fleet.absent or is_observe_only(fleet) or fleet.update.rolling)
    return Read.SCALE_SET_FIRST if is_harmless else Read.EVERYTHING


def _next_read(report: PassReport, before: PassReport | None) -> Read:
    """Return what has to be read after a pass. After any surprise, that is everything."""
    plan = report.plan
    is_expected = all(one.accepted and one.verb in _CREATION for one in report.outcomes)
    if plan is None or report.error_messages or not is_expected:
        return Read.EVERYTHING
    if report.only_tags_updated and report.matches_spec:
        # The update has shown that the scale set was unchanged. If the next pass updates it again, something is wrong.
        return Read.EVERYTHING if before and before.only_tags_updated else Read.NOTHING
    others = tuple(step for step in plan.steps if not isinstance(step, EnsureSet | Create))
    is_creating = bool(plan.creates or plan.creating)
    return Read.VMS if is_creating and only_waits(replace(plan, steps=others)) else Read.EVERYTHING


def _has_headroom_check(fleet: Fleet, observed: Observed) -> bool:
    return bool(headroom.needs(with_counts(fleet, observed), observed, None))


def _has_unsent_tags(report: PassReport) -> bool:
    return any(
        one.verb is Verb.SETTLE and not (one.accepted or one.error) for one in report.outcomes
    )


def waits_for_other_fleets(report: PassReport) -> bool:
    """Whether all that is left to do in a fleet waits for a wave, or for other fleets to finish."""
    plan = report.plan
    if (
        plan is None
        or plan.steps
        or plan.obstacles
        or report.in_flight
        or report.awaits_approval
        or report.verdict in _FAILED
    ):
        return False
    waits = [one.waits for one in plan.disruptions if one.is_outstanding]
    reasons = {Prevented.WAVE, Prevented.FLEETS_ROLLING}
    return bool(waits) and all(one and one.reason in reasons for one in waits)


def _waits_for_gate(report: PassReport, plan: Plan) -> bool:
    """Whether a gate, or the hook of a voter that is not admitted, has asked to be called again."""
    waiting = {one.instance for one in plan.unadmitted}
    answers = (
        last_answer(report.memory, call)
        for call in plan.hook_calls
        if call.phase is HookPhase.GATE
        or (call.phase is HookPhase.ADMIT and call.member in waiting)
    )
    return any(one and one.result in {HookResult.PENDING, HookResult.DONE} for one in answers)


def _only_recorded_its_wait(report: PassReport, plan: Plan) -> bool:
    """Whether a pass stored that a deletion waits for approval, and nothing that the next one would act on."""
    has_other_records = plan.leaving is not None or plan.rollout is not None or plan.records
    is_only_tag = all(outcome.verb is Verb.SETTLE for outcome in report.outcomes)
    return report.awaits_approval and bool(plan.scaled_in) and is_only_tag and not has_other_records


def _waits_for_window(plan: Plan, deadline: datetime) -> bool:
    """Whether all remaining work waits for a window that opens after the deadline."""
    waits = [one.waits for one in plan.disruptions if one.is_outstanding]
    is_closed = any(one and one.reason is Prevented.WINDOW for one in waits)
    return is_closed and not _any_before(plan.continues_at, deadline)


def _any_before(moments: Iterable[datetime], deadline: datetime) -> bool:
    return any(moment <= deadline for moment in moments)
