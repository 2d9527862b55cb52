"""Prints the result of ``reconcile``: a plan, the outcome of one pass, or the final state."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from controller.cli.handlers.observe_fleets import fleet_views_of
from controller.cli.output.plan_markdown import plan_markdown
from controller.cli.output.plan_text import approval_lines, fleet_head, plan_text
from controller.cli.output.zone_picture import current_rows, draw
from controller.core.model.conditions import WARNING_TYPES, ConditionStatus
from controller.core.model.reasons import Prevented
from controller.core.model.steps import Create, Delete
from controller.core.status.spec_match import APPROVAL_NEEDED
from controller.engine.converge import EndReason, waits_for_other_fleets
from controller.engine.execute.outcome import Verb
from controller.formats.documents.plan_document import plan_document
from controller.formats.redact import ByName
from controller.formats.views.age import human_duration
from controller.formats.views.observed_fleet import ObservedFleet
from controller.formats.views.phrases import counted, moment
from controller.formats.views.plan_rows import (
    PlanView,
    Unplanned,
    blocked_sentences,
    notes_of,
    without_blocked,
)

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from datetime import datetime

    from controller.cli.output.printer import Printer
    from controller.cli.output.screen import Screen
    from controller.core.model.steps import Plan
    from controller.engine.converge import Convergence
    from controller.engine.execute.outcome import Outcome
    from controller.engine.pass_report import PassReport
    from controller.formats.views.fleet_view import FleetView
    from controller.spec.values import Fleet
    from providers.base import Json

_DONE = {
    Verb.ENSURE_SET: "scale set",
    Verb.CREATE: "creation",
    Verb.DELETE: "deletion",
    Verb.TAG: "tag change",
    Verb.LOCK: "lock change",
    Verb.MARK: "deletion mark",
    Verb.APPROVE: "recorded approval",
    Verb.DELETE_SET: "scale set deletion",
    Verb.OPERATE: "extension installation",
    Verb.TRAFFIC: "backend pool change",
    Verb.MIGRATE: "old VM change",
    Verb.PREPARE: "disk or NIC request",
    Verb.SWEEP: "orphaned resource",
    Verb.COMPANION: "monitoring or backup change",
}

_ENDS = {
    EndReason.CONVERGED: "Converged: all fleets match their specs",
    EndReason.BLOCKED: "Stopped",
    EndReason.TIMEOUT: "Timed out: some changes are not complete yet",
    EndReason.FAILED: "Stopped: a fleet failed repeatedly",
}


@dataclass(frozen=True, slots=True)
class Result:
    """The result of a command.

    ``errors`` has the reason for each fleet that has no plan, ``removed`` the fleets whose specs were removed.
    """

    fleets: tuple[Fleet, ...]
    reports: tuple[PassReport, ...]
    dry_run: bool
    errors: Mapping[str, str] = field(default_factory=dict)
    ended: Convergence | None = None
    removed: tuple[Unplanned, ...] = ()

    @property
    def plans(self) -> tuple[Plan, ...]:
        """All plans."""
        return tuple(report.plan for report in self.reports if report.plan is not None)

    @property
    def views(self) -> tuple[PlanView, ...]:
        """All plans with their observations."""
        known = {fleet.title: fleet for fleet in self.fleets}
        return tuple(
            PlanView(
                report.plan, ObservedFleet(known[report.fleet], report.observed), report.status
            )
            for report in self.reports
            if report.plan is not None and report.observed is not None
        )

    @property
    def unplanned(self) -> tuple[Unplanned, ...]:
        """The fleets without a plan."""
        return self.removed + tuple(Unplanned(fleet, why) for fleet, why in self.errors.items())


def print_result(result: Result, printer: Printer, *, command: str, paths: str = "") -> None:
    """Print the result to stdout in the selected format."""
    if printer.output in {"json", "yaml"}:
        printer.document(document(result))
    elif printer.output == "markdown":
        printer.data(
            plan_markdown(result.views, unplanned=result.unplanned, command=command, paths=paths)
        )
    elif result.ended is not None:
        printer.data(end_text(result, result.ended, printer.out, command=command))
    else:
        text = plan_text(
            result.views,
            printer.out,
            unplanned=result.unplanned,
            command=command,
            verbose=printer.verbose > 0,
        )
        printer.data(text + done_text(result, printer.out))


def document(result: Result) -> dict[str, Json]:
    """Return the plan document. After a pass that could change something, it also has the ``outcomes`` of each fleet."""
    made = plan_document(result.plans, result.errors, result.fleets)
    if result.removed:
        made["removed"] = [{"fleet": one.fleet, "why": one.why} for one in result.removed]
    if result.dry_run:
        return made
    outcomes = ByName(
        {report.fleet: [_outcome(one) for one in report.outcomes] for report in result.reports}
    )
    end: dict[str, Json] = {} if result.ended is None else {"ended": str(result.ended.end)}
    return made | {"outcomes": outcomes} | end


def done_text(result: Result, screen: Screen) -> str:
    """Return the changes that the platform accepted; empty after a dry run."""
    if result.dry_run:
        return ""
    lines = [
        screen.wrap(f"{report.fleet}: {words}", "    ", first="")
        for report in result.reports
        if (words := accepted_words(report))
    ]
    outcomes = [one for report in result.reports for one in report.outcomes]
    if any(one.accepted and one.verb in _DONE for one in outcomes):
        lines.append("To wait until all changes are complete, add --until-converged.")
    elif any(isinstance(step, Create | Delete) for plan in result.plans for step in plan.later):
        lines.append(
            "No VM was changed yet. For the later passes, reconcile with --until-converged."
        )
    return "\n" + "\n".join(lines) + "\n" if lines else ""


def accepted_words(report: PassReport) -> str:
    """Return counts such as ``accepted: 1 scale set, 6 creations; rejected: 1``; empty if there were no changes."""
    outcomes = report.outcomes
    accepted = [one for one in outcomes if one.accepted]
    operated = {step.instance for step in report.plan.operations} if report.plan else set()
    operations = sum(one.verb is Verb.OPERATE and one.instance in operated for one in accepted)
    parts = change_counts(Counter(one.verb for one in accepted), operations)
    refused = sum(one.error is not None for one in outcomes)
    unsent = sum(not one.accepted and one.error is None for one in outcomes)
    if not (parts or refused or unsent):
        return ""
    words = f"accepted: {', '.join(parts) or 'nothing'}"
    words += f"; rejected: {refused}" if refused else ""
    return words + (f"; not sent: {unsent}" if unsent else "")


def change_counts(changes: Counter[Verb], operations: int) -> list[str]:
    """Return counts such as ``1 scale set`` and ``6 creations``.

    ``operations`` are restarts and the like, which have the same verb as the installation of an extension.
    """
    changes = changes - Counter({Verb.OPERATE: operations})
    counts = [
        *((changes[verb], noun) for verb, noun in _DONE.items()),
        (operations, "VM operation"),
    ]
    return [counted(count, noun) for count, noun in counts if count]


def end_text(result: Result, ended: Convergence, screen: Screen, *, command: str) -> str:
    """Return the final state of each fleet, and why no more passes were made."""
    blocks = [
        _final_state(fleet_view, screen, command)
        for fleet_view in fleet_views_of(result.fleets, result.reports)
    ]
    blocks += [
        [f"{name}", screen.wrap(f"! {why}", "    ", first="  ")]
        for name, why in result.errors.items()
    ]
    end = _ENDS[ended.end]
    if ended.end is EndReason.BLOCKED:
        end = f"Stopped: {_why_stopped(result.reports)}"
    elif result.errors and ended.end is EndReason.CONVERGED:
        names = ", ".join(result.errors)
        end = f"Converged, except for {names}" if result.reports else "No fleet was reconciled"
    passes = f"{ended.rounds} pass{'' if ended.rounds == 1 else 'es'}"
    sentence = f"{end} ({passes}, {human_duration(ended.seconds)})."
    return "\n\n".join("\n".join(block) for block in [*blocks, [screen.wrap(sentence)]]) + "\n"


def _why_stopped(reports: Sequence[PassReport]) -> str:
    """Say what each fleet that has not converged waits for: ``web does not match its spec and needs your action``."""
    by_words: dict[tuple[str, str], list[str]] = {}
    for report in reports:
        if not report.converged:
            by_words.setdefault(_awaited(report), []).append(report.fleet)
    return "; ".join(
        (for_one if len(names) == 1 else for_several).format(", ".join(names))
        for (for_one, for_several), names in by_words.items()
    )


def _awaited(report: PassReport) -> tuple[str, str]:
    """Return the words for one fleet that waits like this one, and for several."""
    if report.plan and any(rollout.stuck for rollout in report.plan.rollouts):
        return (
            "the rollout of {} is stuck and needs your action",
            "the rollouts of {} are stuck and need your action",
        )
    if waits_for_other_fleets(report):
        return "{} waits for other fleets", "{} wait for other fleets"
    if timed := _timed_waits(report):
        end = min(timed)
        what = "for a window that opens at" if timed[end] is Prevented.WINDOW else "until"
        words = f"{what} {moment(end)}, after the timeout"
        return f"{{}} waits {words}", f"{{}} wait {words}"
    return (
        "{} does not match its spec and needs your action",
        "{} do not match their specs and need your action",
    )


def _timed_waits(report: PassReport) -> dict[datetime, Prevented]:
    """Return when the waits of a fleet end, with their reasons; nothing if it needs a person."""
    plan, status = report.plan, report.status
    if plan is None or status is None or status.summary == "Stalled" or report.needs_person:
        return {}
    outstanding = [work for work in plan.disruptions if work.is_outstanding]
    has_no_end = any(blocked.until is None for blocked in plan.obstacles)
    if has_no_end or any(work.needs_person for work in outstanding):
        return {}
    waits = (*plan.obstacles, *(work.waits for work in outstanding if work.waits))
    return {wait.until: wait.reason for wait in waits if wait.until}


def _final_state(fleet_view: FleetView, screen: Screen, command: str) -> list[str]:
    view = PlanView(fleet_view.plan, fleet_view.observed_fleet)
    lines = fleet_head(view, screen)
    lines += draw(current_rows(fleet_view.plan, fleet_view.observed_fleet), screen)
    lines += [screen.wrap(one, "    ", first="  ! ") for one in blocked_sentences(fleet_view.plan)]
    if mismatch := without_blocked(fleet_view.plan, fleet_view.status.mismatch):
        if not _is_explained(fleet_view):
            lines.append(screen.wrap(f"! {mismatch}", "    ", first="  "))
        lines += [
            screen.wrap(note, "        ", first="  Note: ")
            for note in notes_of(fleet_view.plan)
            if note not in mismatch
        ]
    else:
        problems = fleet_view.plan.companions.problems
        lines += [screen.wrap(one, "    ", first="  ! ") for one in problems]
        lines += [
            screen.wrap(f"warning: {one.message}", "        ", first="  Note: ")
            for one in fleet_view.status.conditions
            if one.type in WARNING_TYPES and one.status is ConditionStatus.TRUE
        ]
    if fleet_view.plan.approval and not fleet_view.plan.approval.given:
        lines += approval_lines(fleet_view.plan.approval, view, screen, command)
    return lines


def _is_explained(fleet_view: FleetView) -> bool:
    """Whether the counts, the blocked changes and the approval say everything about why a fleet does not match its spec."""
    status, plan = fleet_view.status, fleet_view.plan
    printed = {str(one.reason) for one in plan.obstacles}
    if plan.awaits_approval:
        printed.add(APPROVAL_NEEDED)
    others = [one for one in status.mismatches if one.message and one.reason not in printed]
    return status.ready == plan.observed and bool(printed) and not others


def _outcome(outcome: Outcome) -> dict[str, Json]:
    return {
        "verb": str(outcome.verb),
        "instance": outcome.instance,
        "accepted": outcome.accepted,
        "sentence": outcome.sentence,
    }
