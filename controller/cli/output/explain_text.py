"""The text of ``explain``: what is planned for a fleet or an instance, and why."""

from __future__ import annotations

from dataclasses import asdict
from typing import TYPE_CHECKING

from controller.cli.output.describe_text import pairs, scaling_lines
from controller.cli.output.history_text import problem_pairs
from controller.cli.output.plan_text import disruption_lines
from controller.core.model.reasons import Reason
from controller.core.protection.adopted_commands import WHY
from controller.core.rollout.rollout_notes import TAGS_LOST, has_lost_tags
from controller.formats.views.disruption_entries import disruption_of, lifecycle_entries
from controller.formats.views.error_explanations import explain_failure
from controller.formats.views.fleet_view import fleet_facts
from controller.formats.views.instance_facts import (
    deletable_words,
    drift_of,
    replacement_words,
)
from controller.formats.views.phrases import place_of
from controller.formats.views.plan_rows import (
    MEANINGS,
    PlanView,
    blocked_sentences,
    has_later_changes,
    rows_of,
)
from controller.formats.views.problem_facts import problem_entry, state_words
from controller.formats.views.tables import cells

if TYPE_CHECKING:
    from controller.cli.output.screen import Screen
    from controller.core.status.status import MemberProblem
    from controller.formats.views.fleet_view import FleetView
    from controller.formats.views.instance_facts import InstanceFacts
    from controller.formats.views.plan_rows import Row
    from providers.base import Json


def explain_fleet_text(fleet_view: FleetView, screen: Screen, *, next_pass: str = "") -> str:
    """Explain the plan of a fleet, with the alternative to each choice. ``next_pass`` comes from the daemon."""
    plan = fleet_view.plan
    lines = [f"{plan.fleet}: {fleet_facts(fleet_view).words}."]
    view = PlanView(plan, fleet_view.observed_fleet)
    rows = rows_of(view)
    if scaling := scaling_lines(fleet_view, screen):
        lines += ["", *scaling, *([] if rows else [""])]
    if not rows:
        lines.append(
            "No changes in this pass." if has_later_changes(plan) else "No changes planned."
        )
    for row in rows:
        lines += ["", *_row_lines(row, screen)]
    blocked = blocked_sentences(plan)
    if blocked:
        lines += ["", "Blocked changes:"]
        lines += [screen.wrap(text, "    ", first="  ! ") for text in blocked]
    if plan.approval and not plan.approval.given:
        lines += ["", screen.wrap(f"Waiting for approval: {plan.approval.why}", "  ", first="")]
    if work := disruption_lines(view, screen):
        lines += ["", "Work on VMs:", *work]
    notes = [*_lost_tags(fleet_view), *view.notes]
    if notes:
        lines += ["", *(screen.wrap(note, "      ", first="Note: ") for note in notes)]
    return "\n".join([*lines, *_next_pass(next_pass, screen)]) + "\n"


def explain_instance_text(
    fleet_view: FleetView, name: str, screen: Screen, *, next_pass: str = ""
) -> str:
    """Explain whether an instance can be deleted, and what is planned for it.

    Raises LookupError if the fleet has no such instance and none is planned.
    """
    facts, row = find_instance(fleet_view, name)
    lines = [screen.wrap(_identity(fleet_view, facts, row), "  ", first="")]
    lines += pairs(
        [
            *_problem_pairs(fleet_view, name),
            ("address", (facts and facts.address) or ""),
            ("host name", (facts and facts.host_name) or ""),
            ("image version", (facts and facts.image_version) or ""),
            *_drift_pairs(fleet_view, name),
            ("can be deleted", deletable_words(facts) if facts else ""),
            ("planned change", _planned(fleet_view, name, facts, row)),
            ("reason", row.why if row else _why_unchanged(facts)),
            ("stage", _stage(facts)),
            ("alternative", row.runner_up if row else ""),
            ("alternative to", _alternative_to(fleet_view, name)),
        ],
        screen,
    )
    if facts and facts.failure:
        error = explain_failure(facts.failure.code, facts.failure.message)
        lines += ["", *(screen.wrap(text, "    ", first="  ") for text in error)]
    return "\n".join([*lines, *_next_pass(next_pass, screen)]) + "\n"


def find_instance(fleet_view: FleetView, name: str) -> tuple[InstanceFacts | None, Row | None]:
    """Return an instance and its row in the plan; the case of the name does not matter."""
    wanted = name.lower()
    facts = [one for one in fleet_view.instances if one.name.lower() == wanted]
    rows = [
        row
        for row in rows_of(PlanView(fleet_view.plan, fleet_view.observed_fleet))
        if row.name.lower() == wanted
    ]
    if not facts and not rows:
        raise LookupError(name)
    return (facts[0] if facts else None), (rows[0] if rows else None)


def explain_document(fleet_view: FleetView, name: str | None) -> dict[str, Json]:
    """Return the explanation as JSON. Raises LookupError like ``explain_instance_text``."""
    rows = rows_of(PlanView(fleet_view.plan, fleet_view.observed_fleet))
    document: dict[str, Json] = {
        "fleet": fleet_view.plan.fleet,
        "blocked": list(blocked_sentences(fleet_view.plan, by_instance=True)),
        "notes": [*_lost_tags(fleet_view), *fleet_view.plan.notes],
        "lookAgainSeconds": fleet_view.plan.next_pass_seconds,
    }
    if name is None:
        steps: dict[str, Json] = {"steps": [_row_document(row) for row in rows]}
        return document | steps | lifecycle_entries(fleet_view.plan) | fleet_view.scaling_entry()
    facts, row = find_instance(fleet_view, name)
    problem, fields = (
        _problem(fleet_view, name),
        drift_of(fleet_view.observed_fleet, fleet_view.plan, name),
    )
    return document | {
        "problem": problem_entry(problem) if problem else None,
        "instance": facts.document() if facts else None,
        "mayBeDeleted": bool(facts and facts.owned and facts.obstacle is None),
        "rule": deletable_words(facts) if facts else None,
        "step": _row_document(row) if row else None,
        **({"drift": [asdict(field) for field in fields]} if fields else {}),
        **(disruption_of(fleet_view.plan, facts.name) if facts else {}),
    }


def _drift_pairs(fleet_view: FleetView, name: str) -> list[tuple[str, str]]:
    seen = fleet_view.observed_fleet
    fields = drift_of(seen, fleet_view.plan, name)
    found = [("differs in", "; ".join(field.text for field in fields))] if fields else []
    named = (member for member in seen.observed.owned if member.name.lower() == name.lower())
    if found and any(member.is_exempt(seen.fleet) for member in named):
        found.append(("adopted", WHY["restart"]))
    return found


def _lost_tags(fleet_view: FleetView) -> list[str]:
    return [TAGS_LOST] if has_lost_tags(fleet_view.observed_fleet.observed) else []


def _row_document(row: Row) -> dict[str, Json]:
    return {
        "action": MEANINGS[row.symbol],
        "instance": row.name,
        "reason": row.reason,
        "why": row.why,
        "runnerUp": row.runner_up,
    }


def _row_lines(row: Row, screen: Screen) -> list[str]:
    place = f" in {row.place}" if row.place else ""
    lines = [f"{row.symbol} {row.name}: {MEANINGS[row.symbol]}{place} ({row.reason})"]
    lines.append(screen.wrap(row.why, "    ", first="    "))
    if row.runner_up:
        lines.append(screen.wrap(f"alternative: {row.runner_up}", "    ", first="    "))
    return lines


def _identity(fleet_view: FleetView, facts: InstanceFacts | None, row: Row | None) -> str:
    fleet = fleet_view.plan.fleet
    if facts is None:
        name = row.name if row else ""
        if row is not None and row.reason == Reason.LEFT_OVER:
            return f"{name}: orphaned resource of a deleted VM of fleet {fleet}."
        return f"{name}: does not exist yet, planned for fleet {fleet}."
    place = place_of(facts.zone, facts.fault_domain) or "an unknown fault domain"
    state = cells("instances", facts.document(), fleet_view.observed_fleet.observed.observed_at)[
        "STATE"
    ]
    return f"{facts.name}: {facts.priority} {facts.size} in {place}, {state}, fleet {fleet}."


def _planned(fleet_view: FleetView, name: str, facts: InstanceFacts | None, row: Row | None) -> str:
    if row is not None:
        return f"{MEANINGS[row.symbol]} ({row.reason})"
    replacement = replacement_words(fleet_view.plan, facts)
    if replacement:
        return replacement
    blocked = any((one.instance or "").lower() == name.lower() for one in fleet_view.plan.blocked)
    return "none, because its deletion is blocked" if blocked else "none"


def _stage(facts: InstanceFacts | None) -> str:
    """How far the work on a VM is, with the words of the JSON output and the metrics."""
    found = facts.work if facts else None
    if found is None:
        return ""
    return f"{found.stage}; waits: {found.waits.reason}" if found.waits else found.stage


def _why_unchanged(facts: InstanceFacts | None) -> str:
    """Why a later pass changes a VM; empty if none does."""
    return f"{facts.work.reason}: {facts.work.why}" if facts and facts.work else ""


def _problem(fleet_view: FleetView, name: str) -> MemberProblem | None:
    found = (one for one in fleet_view.status.problems if one.instance.lower() == name.lower())
    return next(found, None)


def _problem_pairs(fleet_view: FleetView, name: str) -> list[tuple[str, str]]:
    problem, now = _problem(fleet_view, name), fleet_view.observed_fleet.observed.observed_at
    return [("state", state_words(problem, now)), *problem_pairs(problem)] if problem else []


def _alternative_to(fleet_view: FleetView, name: str) -> str:
    """Return the instances that the plan has chosen just before this one."""
    rows = rows_of(PlanView(fleet_view.plan, fleet_view.observed_fleet))
    return ", ".join(row.name for row in rows if name.lower() in row.runner_up.lower())


def _next_pass(when: str, screen: Screen) -> list[str]:
    return ["", screen.wrap(f"Next pass: {when}.", "  ", first="")] if when else []
