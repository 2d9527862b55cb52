"""The report of a pass: what was observed, planned and done, and a verdict."""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import StrEnum
from typing import TYPE_CHECKING

from controller.core.model.observed import Memory
from controller.core.requeue.polling import only_waits
from controller.engine.execute.outcome import Verb
from controller.engine.system.memo import Memo
from providers.errors import (
    ClockSkew,
    Forbidden,
    LeaseHeld,
    LeaseLost,
    Locked,
    OfferingError,
    OutcomeUnknown,
    ProviderError,
    QuotaExceeded,
    Throttled,
    Transient,
)

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping
    from datetime import datetime

    from controller.core.autoscale.decision import Decision
    from controller.core.early_warnings.findings import Finding
    from controller.core.model.events import Event
    from controller.core.model.observed import Observed
    from controller.core.model.steps import Plan
    from controller.core.status.status import Status
    from controller.engine.execute.outcome import Outcome


class Verdict(StrEnum):
    """The result of a pass, the worst last. Commands turn it into an exit code."""

    NOTHING = "nothing to do"
    CHANGES = "changes"
    BLOCKED = "blocked"
    UNREACHABLE = "provider unreachable"
    THROTTLED = "throttled"
    FAILED = "failed"


@dataclass(frozen=True, slots=True)
class Incident:
    """An unexpected exception. ``id`` identifies ``trace`` in the log; users see only the sentence."""

    id: str
    sentence: str
    trace: str


@dataclass(frozen=True, slots=True)
class PassReport:
    """One pass over one fleet.

    ``observed`` and ``plan`` are None if the observation failed; ``error`` or ``incident`` then say
    why. ``memory`` is passed to the next pass of this process. ``violations`` are the safety rules
    that the plan would have broken; such a plan is not executed. ``observe_only``: the fleet is
    suspended or no longer managed, so not even its tags are updated. With an audit trail,
    ``deletions`` are the events of the latest deleted VMs, and ``new_deletions`` those to report now.
    ``decisions`` explain the counts that this pass has decided, by pool name. ``warnings`` are the early warnings in
    the notes of ``plan`` and the conditions of ``status``. ``fallbacks`` are those that this process has not reported before.
    ``is_timed``: an answer is due after ``next_pass_seconds``, so the next pass should come neither sooner nor later.
    """

    fleet: str
    number: int
    ended_at: datetime
    next_pass_seconds: int
    dry_run: bool = False
    observe_only: bool = False
    observed: Observed | None = None
    memory: Memory = field(default_factory=Memory)
    plan: Plan | None = None
    status: Status | None = None
    outcomes: tuple[Outcome, ...] = ()
    violations: tuple[str, ...] = ()
    error: ProviderError | None = None
    incident: Incident | None = None
    deletions: tuple[Event, ...] = ()
    new_deletions: tuple[Event, ...] = ()
    decisions: Mapping[str, Decision] = field(default_factory=dict)
    warnings: tuple[Finding, ...] = ()
    fallbacks: tuple[str, ...] = ()
    is_timed: bool = False
    memo: Memo = field(default_factory=Memo, init=False, repr=False, compare=False)

    @property
    def changed(self) -> bool:
        """Whether the platform accepted any change."""
        return any(outcome.accepted for outcome in self.outcomes)

    @property
    def in_flight(self) -> bool:
        """Whether VMs are being created, deleted, extended, drained or restarted, or the scale set is being deleted."""
        plan = self.plan
        return plan is not None and bool(
            plan.creating
            or plan.deleting
            or plan.installing
            or plan.warming
            or plan.is_migrating
            or plan.scale_set_deleting
            or any(one.is_in_flight for one in plan.disruptions)
        )

    @property
    def blocked(self) -> bool:
        """Whether changes are blocked or waiting for approval."""
        return self.plan is not None and (bool(self.plan.obstacles) or self.awaits_approval)

    @property
    def awaits_approval(self) -> bool:
        """Whether a deletion in the plan is waiting for approval."""
        return self.plan is not None and self.plan.awaits_approval

    @property
    def lease_lost(self) -> bool:
        """Whether a change was not sent because this process no longer held the lease."""
        return any(isinstance(error, LeaseLost) for error in self._errors())

    @property
    def settled(self) -> bool:
        """Whether there was nothing to do, and no change is in progress or has an unknown outcome."""
        plan = self.plan
        if plan is None or self.violations or self.incident:
            return False
        unsettled = plan.unsettled and not self.observe_only
        unsettled = unsettled or bool(plan.companions.steps) or plan.companions.is_pending
        return not (plan.steps or self.in_flight or plan.undecided or unsettled or self.outcomes)

    @property
    def only_tags_updated(self) -> bool:
        """Whether the pass only updated the tags of the scale set."""
        plan = self.plan
        quiet = plan is not None and not plan.steps and not self.in_flight and not self.blocked
        return quiet and self.changed and {one.verb for one in self.outcomes} == {Verb.SETTLE}

    @property
    def matches_spec(self) -> bool:
        """Whether the fleet matches its spec, and at most the tags of its scale set need an update."""
        is_quiet = self.plan is not None and only_waits(self.plan) and not self.in_flight
        return is_quiet and self.status is not None and not self.status.mismatches

    @property
    def converged(self) -> bool:
        """Whether the fleet matches its spec, and no change is in progress or has an unknown outcome."""
        return self.settled and self.status is not None and not self.status.mismatches

    @property
    def needs_person(self) -> bool:
        """Whether Evenkeel has nothing to change, and only a person can make the fleet match its spec."""
        found = self.status.mismatches if self.status else ()
        return self.settled and bool(found) and all(one.lasting for one in found)

    @property
    def verdict(self) -> Verdict:
        """The worst result in this pass, or else whether changes remain."""
        found = {
            _verdict_of(one.error) if one.has_failed else Verdict.CHANGES
            for one in self.outcomes
            if one.error is not None
        }
        if self.error is not None:
            found.add(failure_verdict(self.error))
        if self.incident or self.violations:
            found.add(Verdict.FAILED)
        if self.blocked or any(one.is_refused_lock for one in self.outcomes):
            found.add(Verdict.BLOCKED)
        if self.plan is not None and (
            self.plan.steps or self.plan.companions.steps or self.changed
        ):
            found.add(Verdict.CHANGES)
        order = tuple(Verdict)
        return max(found, key=order.index, default=Verdict.NOTHING)

    @property
    def error_messages(self) -> tuple[str, ...]:
        """Human-readable errors of this pass; empty if there were none."""
        lines = [f"the plan would break a safety rule: {rule}" for rule in self.violations]
        if self.error is not None:
            lines.append(str(self.error))
        if self.incident is not None:
            lines.append(self.incident.sentence)
        lines += [
            f"{outcome.instance or 'the scale set'}: {outcome.sentence}"
            for outcome in self.outcomes
            if outcome.is_reported
        ]
        return tuple(lines)

    def _errors(self) -> Iterable[ProviderError]:
        return (outcome.error for outcome in self.outcomes if outcome.error is not None)


def _verdict_of(error: ProviderError) -> Verdict:
    """Return the verdict for a failed action."""
    match error:
        case OfferingError() | QuotaExceeded() | Locked():
            return Verdict.BLOCKED
        case Throttled() | LeaseHeld() | LeaseLost():
            return Verdict.THROTTLED
        case Transient() | OutcomeUnknown():
            return Verdict.UNREACHABLE
        case _:
            return Verdict.FAILED


def failure_verdict(error: ProviderError) -> Verdict:
    """Return the verdict for a failed observation, or for a failed request to the lease store.

    Missing read permission and an unusable date count as an unreachable provider.
    """
    if isinstance(error, Forbidden | ClockSkew):
        return Verdict.UNREACHABLE
    found = _verdict_of(error)
    return found if found in {Verdict.THROTTLED, Verdict.UNREACHABLE} else Verdict.FAILED
