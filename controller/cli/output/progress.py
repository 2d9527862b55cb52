"""The progress of ``reconcile --until-converged``.

On a terminal each fleet has a line that is redrawn. Otherwise each change is a new line with the elapsed time; without
changes, the last line is repeated at growing intervals.
"""

from __future__ import annotations

from collections import Counter
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from controller.cli.output.columns import pad
from controller.cli.output.zone_picture import compact, current_rows
from controller.core.context import hook_answers
from controller.core.disruption.disruption_notes import is_watched
from controller.core.model.disruptions import Stage
from controller.core.model.hooks import HookPhase, HookResult
from controller.core.model.interventions import with_interventions
from controller.core.model.phrases import some
from controller.core.model.reasons import Reason
from controller.core.model.steps import Tag
from controller.core.rollout.rollout_notes import describe_end
from controller.engine.execute.outcome import Verb
from controller.formats.views.age import human_duration
from controller.formats.views.observed_fleet import ObservedFleet
from controller.formats.views.phrases import counted
from controller.spec.values import Action
lazy from controller.cli.output.live_view import live_view  # rich is slow to import

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping
    from datetime import datetime

    from controller.cli.output.screen import Screen
    from controller.cli.output.zone_picture import DomainRow
    from controller.core.model.disruptions import Disruption
    from controller.core.model.hooks import HookAnswer
    from controller.core.model.steps import Plan
    from controller.engine.pass_report import PassReport
    from controller.spec.values import Fleet

FIRST_REPEAT_SECONDS, MAX_REPEAT_SECONDS = 30, 600
"""An unchanged line is repeated after 30 s; each further interval is twice as long, up to 10 minutes."""

_DOING = {
    Action.RESTART: "restarting {}",
    Action.REDEPLOY: "redeploying {}",
    Action.PERFORM_MAINTENANCE: "moving {} for maintenance",
    Action.INSTALL_PATCHES: "patching {}",
    Action.UPDATE: "updating {} in place",
    Action.REIMAGE: "reimaging {}",
    Action.START: "starting {}",
    Action.STOP: "stopping {}",
    Action.DEALLOCATE: "deallocating {}",
}


@dataclass(frozen=True, slots=True)
class _Line:
    """The last line printed for a fleet, its time, and the seconds after which it is repeated."""

    progress: FleetProgress
    at: datetime
    repeat_after: int


@dataclass(slots=True)
class LineProgress:
    """Prints one line for each change of a fleet."""

    fleets: Mapping[str, Fleet]
    screen: Screen
    write: Callable[[str], None]
    started: datetime
    _last: dict[str, _Line] = field(default_factory=dict)

    def note(self, report: PassReport) -> None:
        """Print the result of a pass, if it differs from the last line or that has to be repeated."""
        progress = fleet_progress(report, self.fleets[report.fleet])
        last = self._last.get(report.fleet)
        repeat_after = FIRST_REPEAT_SECONDS
        if last is not None and last.progress == progress:
            if (report.ended_at - last.at).total_seconds() < last.repeat_after:
                return
            repeat_after = min(last.repeat_after * 2, MAX_REPEAT_SECONDS)
        self._last[report.fleet] = _Line(progress, report.ended_at, repeat_after)
        elapsed = human_duration((report.ended_at - self.started).total_seconds())
        head = f"{elapsed:>6}  {pad(report.fleet, max(map(len, self.fleets)))}  "
        self.write(head + progress.text(self.screen, len(head)))


@dataclass(slots=True)
class DrainAnswers:
    """The last answer of each hook about each drained or deleted VM. A drain goes on at its timeout, and then nothing else shows them."""

    _last: dict[tuple[str, str, str], HookAnswer] = field(default_factory=dict)

    def note(self, report: PassReport) -> None:
        """Add the answers of a pass."""
        for one in report.memory.hook_answers:
            if one.call.phase in {HookPhase.DRAIN, HookPhase.GONE}:
                self._last[report.fleet, one.call.member, one.call.hook] = one

    def warnings(self) -> Iterator[str]:
        """Describe the hooks that have not answered done, equal answers together."""
        names: dict[tuple[str, str], list[str]] = {}
        for (fleet, member, _), one in self._last.items():
            if one.result is not HookResult.DONE:
                names.setdefault((fleet, hook_answers.describe(one.call, one)), []).append(member)
        for (fleet, words), members in names.items():
            yield f"{fleet}: the last answer about {some(members)}: {words}"


@dataclass(frozen=True, slots=True)
class FleetProgress:
    """Ready and desired VMs, a picture of the zones, and what is in progress."""

    counts: str
    rows: tuple[DomainRow, ...]
    activity: str

    def text(self, screen: Screen, indent: int) -> str:
        """Return the text for a line that starts after ``indent`` columns, wrapped if it is too long."""
        plain = f"{self.counts}  {compact(self.rows, replace(screen, colour=False))}"
        if indent + len(plain) + 2 + len(self.activity) <= screen.width:
            return f"{self.counts}  {compact(self.rows, screen)}  {self.activity}"
        below = screen.wrap(self.activity, " " * min(indent, 8))
        return f"{self.counts}  {compact(self.rows, screen)}\n{below}"


def fleet_progress(report: PassReport, fleet: Fleet) -> FleetProgress:
    """Return the progress of a fleet after a pass."""
    if report.plan is None or report.observed is None or report.status is None:
        why = next(iter(report.error_messages), "unknown reason")
        return FleetProgress("?", (), f"could not be observed: {why}")
    rows = current_rows(report.plan, ObservedFleet(fleet, report.observed))
    counts = f"{report.status.ready}/{report.plan.desired}"
    return FleetProgress(counts, rows, activity(report, report.plan, fleet))


def activity(report: PassReport, plan: Plan, fleet: Fleet) -> str:
    """Describe what a pass has started, what is in progress, what prevents the rest, and when rollouts will end."""
    end = describe_end(plan.rollouts, report.ended_at)
    return "; ".join(filter(None, (_activity(report, plan, fleet), end)))


def _activity(report: PassReport, plan: Plan, fleet: Fleet) -> str:
    parts = _in_progress(report, plan)
    refused = [outcome.error.code for outcome in report.outcomes if outcome.error is not None]
    if refused:
        parts.append(f"{len(refused)} rejected ({', '.join(dict.fromkeys(refused))})")
    if report.awaits_approval:
        parts.append("waiting for approval")
    elif plan.obstacles:
        parts.append(
            f"{counted(len(plan.obstacles), 'change')} blocked "
            f"({', '.join(dict.fromkeys(str(one.reason) for one in plan.obstacles))})"
        )
    if parts:
        return ", ".join(parts) + _rollout_progress(plan)
    if report.converged:
        scale_set = report.observed.scale_set if report.observed else None
        return "suspended" if with_interventions(fleet, scale_set).suspended else "matches its spec"
    reasons = report.status.mismatches if report.status else ()
    if reasons:
        return next(
            (one.message for one in reasons if one.message), "waiting until the VMs are ready"
        )
    if plan.warming or any(step.reason is Reason.WARM_POOL for step in plan.steps):
        return "preparing the warm pool"
    return "waiting for the result of earlier requests"


def _in_progress(report: PassReport, plan: Plan) -> list[str]:
    """Describe what a pass has started, together with what was in progress before."""
    # A VM can get several extensions in one pass.
    started: dict[Verb, set[str | None]] = {}
    for outcome in report.outcomes:
        if outcome.accepted:
            started.setdefault(outcome.verb, set()).add(outcome.instance)
    deleting = started.get(Verb.DELETE, set()) | set(plan.deleting)
    creating = (started.get(Verb.CREATE, set()) | set(plan.creating)) - deleting
    operated = {step.instance for step in plan.operations}
    installed = started.get(Verb.OPERATE, set()) - operated
    installing = (installed | set(plan.installing)) - deleting
    copies = {
        step.instance
        for step in plan.steps
        if isinstance(step, Tag) and step.reason is Reason.RECORD_COPIED
    }
    texts = (
        (creating, "creating {}", "VM"),
        (deleting, "deleting {}", "VM"),
        (started.get(Verb.TAG, set()) - copies, "tagging {}", "VM"),
        (started.get(Verb.LOCK, set()), "changing {}", "lock"),
        (installing, "installing extensions on {}", "VM"),
        (started.get(Verb.SWEEP, set()), "cleaning up {}", "orphaned resource"),
    )
    found = [text.format(counted(len(names), noun)) for names, text, noun in texts if names]
    work = Counter(_doing(one) for one in plan.disruptions if one.instance not in deleting)
    return found + [text.format(counted(count, "VM")) for text, count in work.items() if text]


def _doing(one: Disruption) -> str:
    """Return what is being done with a VM, with a place for their number; empty if nothing is, or a person must act."""
    if one.needs_person or is_watched(one):
        return ""
    if one.stage is Stage.IN_PROGRESS:
        return _DOING.get(one.action, "")
    return {Stage.DRAINING: "draining {}", Stage.RESTORING: "putting {} back into service"}.get(
        one.stage, ""
    )


def _rollout_progress(plan: Plan) -> str:
    """Return ``; 2 of 6 up to date`` while rollouts are running, or the same about a rollback."""
    found = [one for one in plan.rollouts if one.outdated and not one.idle]
    done, desired = (
        sum(min(one.updated, one.desired) for one in found),
        sum(one.desired for one in found),
    )
    what = "rolled back" if all(one.is_rolled_back for one in found) else "up to date"
    return f"; {done} of {desired} {what}" if found else ""


@contextmanager
def progress(
    fleets: Mapping[str, Fleet], screen: Screen, write: Callable[[str], None], started: datetime
) -> Iterator[Callable[[PassReport], None]]:
    """Return the callback for ``converge``: it updates a live view on a terminal, and prints lines otherwise."""
    if not screen.live:
        yield LineProgress(fleets, screen, write, started).note
        return
    with live_view(fleets, screen, started) as note:
        yield note
