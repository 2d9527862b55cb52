"""The health of a fleet as the status page shows it: a status, its cause, the remedy and the next step."""

from __future__ import annotations

from dataclasses import dataclass, replace
from enum import IntEnum
from typing import TYPE_CHECKING

from controller.core.model.conditions import ROLLED_BACK, ConditionStatus
from controller.core.model.phrases import until_approved
from controller.core.model.suggestions import suggest
from controller.core.protection.suspension import describe_pause
from controller.core.rollout.rollout_notes import describe, describe_all
from controller.core.status.inability import DRY_RUN
from controller.core.status.spec_match import (
    DRAINED,
    INSTANCES_NEED_PERSON,
    will_change,
)
from controller.engine.execute.outcome import Verb
from controller.engine.pass_report import Verdict
from controller.formats.views.phrases import counted
from controller.formats.views.plan_rows import blocked_sentences, has_later_changes
from controller.formats.views.remedies import fleet_remedy

if TYPE_CHECKING:
    from controller.core.acceptance.accepted_specs import Freeze
    from controller.core.model.conditions import Condition
    from controller.core.model.steps import Approval, Plan
    from controller.core.status.status import Status
    from controller.engine.daemon.state_store import FleetState
    from controller.engine.pass_report import PassReport


class HealthLevel(IntEnum):
    """Severity, the most severe first. The names in lower case are CSS classes."""

    ERROR = 0
    APPROVAL = 1
    WARNING = 2
    UNKNOWN = 3
    PROGRESSING = 4
    HEALTHY = 5
    SUSPENDED = 6

    @property
    def is_problem(self) -> bool:
        """Whether the fleet is blocked or needs a person."""
        return self <= HealthLevel.WARNING


SYMBOLS = {
    HealthLevel.ERROR: "✕",
    HealthLevel.APPROVAL: "?",
    HealthLevel.WARNING: "!",
    HealthLevel.UNKNOWN: "…",
    HealthLevel.PROGRESSING: "↻",
    HealthLevel.HEALTHY: "✓",
    HealthLevel.SUSPENDED: "‖",
}
"""Shown beside the status, so that the level does not depend on colour alone."""


@dataclass(frozen=True, slots=True)
class FleetHealth:
    """Status of a fleet in one or two words, and sentences that explain it.

    ``message`` is the cause, ``remedy`` what a person can do, ``next_step`` what the daemon does. Each may be empty.
    """

    level: HealthLevel
    status: str
    message: str = ""
    remedy: str = ""
    next_step: str = ""


def health_of(state: FleetState) -> FleetHealth:
    """Return the health of a fleet. A freeze takes precedence over the result of the last pass."""
    freeze = state.accepted_spec.freeze
    if freeze is not None:
        return _frozen(freeze)
    report = state.report
    if report is None:
        message = state.next_pass_reason or "waiting for the first pass"
        return FleetHealth(HealthLevel.UNKNOWN, "Not observed", message)
    if report.incident is not None or report.violations:
        return FleetHealth(HealthLevel.ERROR, "Failed", report.error_messages[0])
    if report.plan is None or report.status is None:
        return _unobserved(report)
    return _with_scaling(state, _with_attention(state, _planned(state, report, report.plan)))


def accepted_in(report: PassReport | None) -> frozenset[str]:
    """Return the names of VMs whose creation or deletion was accepted in a pass."""
    outcomes = report.outcomes if report else ()
    return frozenset(
        outcome.instance
        for outcome in outcomes
        if outcome.accepted and outcome.instance and outcome.verb in {Verb.CREATE, Verb.DELETE}
    )


def _with_attention(state: FleetState, health: FleetHealth) -> FleetHealth:
    """Say that VMs need a person, also while other changes continue, and not if they were stopped on purpose."""
    found = _condition(state, "NeedsAttention")
    if found is None:
        return health
    if found.status is ConditionStatus.TRUE and health.level > HealthLevel.APPROVAL:
        message = health.message or found.message
        return replace(health, level=HealthLevel.ERROR, status="Needs attention", message=message)
    if found.status is ConditionStatus.FALSE and health.status == "Stalled":
        return replace(health, level=HealthLevel.WARNING, status="Not ready", next_step="")
    return health


def _with_scaling(state: FleetState, health: FleetHealth) -> FleetHealth:
    """Warn if a fleet without other problems does not follow its demand."""
    for name, status, words in (
        ("ScalingActive", ConditionStatus.FALSE, "Metric missing"),
        ("ScalingLimited", ConditionStatus.TRUE, "At maximum"),
    ):
        found = _condition(state, name)
        if found is not None and found.status is status and health.level > HealthLevel.WARNING:
            return FleetHealth(HealthLevel.WARNING, words, found.message)
    return health


def _frozen(freeze: Freeze) -> FleetHealth:
    # The detail of a freeze includes its remedy.
    level = HealthLevel.APPROVAL if freeze.token else HealthLevel.ERROR
    return FleetHealth(level, "Frozen", f"{freeze.reason}: {freeze.detail}")


def _unobserved(report: PassReport) -> FleetHealth:
    message = report.error_messages[0] if report.error_messages else "the provider returned no data"
    next_step = "no changes until the fleet can be observed"
    if report.verdict is Verdict.THROTTLED:
        return FleetHealth(HealthLevel.WARNING, "Throttled", message, next_step=next_step)
    return FleetHealth(HealthLevel.ERROR, "Observation failed", message, next_step=next_step)


def _planned(state: FleetState, report: PassReport, plan: Plan) -> FleetHealth:
    if plan.approval is not None and not plan.approval.given:
        return _needs_approval(state.label, plan.approval, until_approved(plan))
    if report.observe_only:
        return _observed_only(state)
    stalled = _condition(state, "Stalled")
    if stalled is not None and stalled.status is ConditionStatus.TRUE:
        next_step = "no changes until this is resolved"
        remedy = fleet_remedy(state.label, plan, report.status, stalled.reason, stalled.message)
        status = "Rolled back" if stalled.reason == ROLLED_BACK else "Stalled"
        # Scaling and repairs continue.
        next_step = (
            "" if stalled.reason in {ROLLED_BACK, DRAINED, *INSTANCES_NEED_PERSON} else next_step
        )
        return FleetHealth(HealthLevel.ERROR, status, stalled.message, remedy, next_step)
    if report.error_messages:
        status = "Throttled" if report.verdict is Verdict.THROTTLED else "Request failed"
        return FleetHealth(HealthLevel.WARNING, status, report.error_messages[0])
    if plan.obstacles:
        return _blocked(state, plan, report.status)
    return _progress(state, plan)


def _needs_approval(label: str, approval: Approval, next_step: str) -> FleetHealth:
    command = suggest("approve", label)
    return FleetHealth(
        HealthLevel.APPROVAL,
        "Needs approval",
        approval.why,
        f"review and approve the plan {approval.token} with {command}, or undo the edit",
        next_step,
    )


def _observed_only(state: FleetState) -> FleetHealth:
    fleet = state.accepted_spec.fleet
    if fleet is not None and fleet.absent:
        message = "the spec has `state: Absent` and `deletionPolicy: Retain`; the VMs are kept"
        return FleetHealth(HealthLevel.SUSPENDED, "Retained", message)
    return FleetHealth(HealthLevel.SUSPENDED, "Suspended", describe_pause(fleet) if fleet else "")


def _blocked(state: FleetState, plan: Plan, status: Status | None) -> FleetHealth:
    first, *others = blocked_sentences(plan)
    message = f"{first} (and {len(others)} more)" if others else first
    next_step = _changes(state, plan) or "continues automatically once this is resolved"
    remedy = fleet_remedy(state.label, plan, status, plan.obstacles[0].reason, first)
    return FleetHealth(HealthLevel.WARNING, "Blocked", message, remedy, next_step)


def _progress(state: FleetState, plan: Plan) -> FleetHealth:
    ready = _condition(state, "Ready")
    if ready is not None and ready.status is ConditionStatus.TRUE:
        return FleetHealth(HealthLevel.HEALTHY, "Ready")
    changes, rollout = _changes(state, plan), describe_all(plan)
    replacements = "VMs are to be replaced" if has_later_changes(plan) else ""
    if (changes or rollout or replacements) and state.report is not None and state.report.dry_run:
        next_step = (state.inability or DRY_RUN).detail
        if not state.has_lease:
            next_step = "no changes are made until this process has the lease"
        elif state.is_early_report:
            next_step = "this process has just got the lease; a pass follows"
        message = changes or rollout or replacements
        return FleetHealth(HealthLevel.WARNING, "Not reconciled", message, next_step=next_step)
    if rollout and will_change(plan):
        return FleetHealth(*_of_rollouts(plan), rollout, next_step=changes)
    if changes:
        return FleetHealth(HealthLevel.PROGRESSING, "Reconciling", changes)
    return _unchanged(state, rollout)


def _of_rollouts(plan: Plan) -> tuple[HealthLevel, str]:
    """Return level and status of a fleet with rollouts whose VMs change. Work that has begun also ends in a pause."""
    if any(one.is_rolled_back for one in plan.rollouts):
        return HealthLevel.WARNING, "Rolling back"
    if all(one.state == "Paused" for one in plan.rollouts if describe(one)):
        return HealthLevel.WARNING, "Rollout waits"
    return HealthLevel.PROGRESSING, "Rolling out"


def _unchanged(state: FleetState, rollout: str) -> FleetHealth:
    """Return the health of a fleet that does not match its spec although no VM is created or deleted right now."""
    if rollout:
        return FleetHealth(HealthLevel.WARNING, "Rollout waits", rollout)
    reconciling, ready = _condition(state, "Reconciling"), _condition(state, "Ready")
    if reconciling is not None and reconciling.status is ConditionStatus.TRUE:
        return FleetHealth(HealthLevel.PROGRESSING, "Reconciling", reconciling.message)
    return FleetHealth(HealthLevel.WARNING, "Not ready", ready.message if ready else "")


def _changes(state: FleetState, plan: Plan) -> str:
    """Return planned and running changes, such as ``2 VMs to create, 6 to delete``; empty if there are none."""
    accepted = accepted_in(state.last_plan_report)
    creates = {step.instance for step in plan.creates}
    victims = set(plan.victims)
    counts = (
        (len(creates - accepted), "to create"),
        (len(victims - accepted), "to delete"),
        (len(plan.creating) + len(creates & accepted), "being created"),
        (len(plan.deleting) + len(victims & accepted), "being deleted"),
    )
    first, *others = [(count, text) for count, text in counts if count] or [(0, "")]
    if not first[0]:
        return ""
    parts = [
        f"{counted(first[0], 'VM')} {first[1]}",
        *(f"{count} {text}" for count, text in others),
    ]
    return ", ".join(parts)


def _condition(state: FleetState, name: str) -> Condition | None:
    return next((one for one in state.conditions if one.type == name), None)
