"""Outcomes of executing a plan: one for each action, in the order of the actions."""

from __future__ import annotations

from dataclasses import dataclass, replace
from enum import StrEnum
from typing import TYPE_CHECKING

from controller.engine.services import NO_SERVICES, Services
from providers.errors import (
    PRECONDITION_FAILED,
    Conflict,
    Forbidden,
    LeaseLost,
    NotRecorded,
    Throttled,
)

if TYPE_CHECKING:
    from controller.core.model.observed import Memory, Observed
    from controller.core.model.steps import Plan
    from controller.engine.system.clock import Clock
    from controller.spec.values import Fleet
    from providers.base import Provider, ScaleSet
    from providers.errors import ProviderError

PASS_ENDING_ERRORS = (Throttled, LeaseLost, NotRecorded)
"""After one of these errors a pass sends nothing more, because the next request would fail as well."""

MAX_UNANSWERED = 3
"""After this many single changes in a row without an answer a pass sends no more, because each waits for its timeout."""

_UNANSWERED = frozenset({"NoAnswer", "ConnectionFailed", "TooSlowForTheLease", "Timeout"})
_EXPECTED_CONFLICTS = frozenset({PRECONDITION_FAILED, "LookTooOld", "NicReservedForAnotherVm"})
"""Conflicts that a later pass resolves. Others come from operations that may last for hours."""


class Verb(StrEnum):
    """The kind of an action."""

    ENSURE_SET = "ensureSet"
    RESERVE = "reserve"
    TAG = "tag"
    LOCK = "lock"
    DELETE = "delete"
    CREATE = "create"
    SETTLE = "settle"
    MARK = "mark"
    APPROVE = "approve"
    DELETE_SET = "deleteSet"
    OPERATE = "operate"
    SWEEP = "sweep"
    TRAFFIC = "traffic"
    MIGRATE = "migrate"
    COMPANION = "companion"
    PREPARE = "prepare"


@dataclass(frozen=True, slots=True)
class Outcome:
    """The outcome of one action. ``instance`` is None for actions on the scale set.

    If ``accepted`` is False, ``error`` is the platform's refusal or a missing answer. Without an
    error the action was not sent, and ``sentence`` says why. ``has_old_etag``: the resource has changed since it was read.
    """

    verb: Verb
    instance: str | None
    accepted: bool
    sentence: str
    error: ProviderError | None = None
    has_old_etag: bool = False

    @property
    def is_reported(self) -> bool:
        """Whether it has an error that belongs into the log and the events."""
        is_expected = isinstance(self.error, Conflict) and self.error.code in _EXPECTED_CONFLICTS
        return self.error is not None and not is_expected

    @property
    def has_failed(self) -> bool:
        """Whether its error counts against the pass. Extensions and orphaned resources often have to wait for their VM."""
        waits = isinstance(self.error, Conflict) and self.verb in {
            Verb.OPERATE,
            Verb.SWEEP,
            Verb.TRAFFIC,
            Verb.MIGRATE,
        }
        # A rule, a vault or the role for locks must not delay the work on VMs.
        is_aside = self.verb is Verb.COMPANION or self.is_refused_lock
        return self.is_reported and not waits and not is_aside

    @property
    def is_refused_lock(self) -> bool:
        """Whether the identity may not change a lock. That blocks only this change."""
        return self.verb is Verb.LOCK and isinstance(self.error, Forbidden)


@dataclass(frozen=True, slots=True)
class ExecutionContext:
    """What is needed to execute a plan. ``services`` tell how long to wait for the scale set.

    ``is_finished``: the fleet matches its spec, and only the tags of its scale set may need an update.
    """

    fleet: Fleet
    observed: Observed
    plan: Plan
    provider: Provider
    clock: Clock
    services: Services = NO_SERVICES
    is_finished: bool = False


@dataclass(frozen=True, slots=True)
class Progress:
    """The state of a pass while it is executed. Each step gets one and returns the next.

    ``scale_set`` is the last known state of the scale set. ``reserved``: the serial numbers of the
    plan may be used. ``deleting``: a batch deletion may be in progress, so the scale set must not
    be updated. ``stopped``: nothing more may be sent in this pass. ``never_created`` are names
    whose creation was certainly refused.
    """

    memory: Memory
    scale_set: ScaleSet | None
    outcomes: tuple[Outcome, ...] = ()
    reserved: bool = False
    deleting: bool = False
    stopped: bool = False
    never_created: frozenset[str] = frozenset()

    def with_outcomes(self, *outcomes: Outcome) -> Progress:
        """Return the state with more outcomes."""
        return replace(self, outcomes=self.outcomes + outcomes)

    def with_failure(self, outcome: Outcome) -> Progress:
        """Return the state after a single change has failed. It is stopped if the platform no longer answers."""
        last = (*self.outcomes, outcome)[-MAX_UNANSWERED:]
        silent = sum(one.error is not None and one.error.code in _UNANSWERED for one in last)
        is_over = silent == MAX_UNANSWERED
        return self.stopped_with(outcome) if is_over else self.with_outcomes(outcome)

    def stopped_with(self, *outcomes: Outcome) -> Progress:
        """Return the state with more outcomes, after which nothing is sent."""
        return replace(self.with_outcomes(*outcomes), stopped=True)


def accepted(verb: Verb, instance: str | None, sentence: str) -> Outcome:
    """The platform accepted the action."""
    return Outcome(verb, instance, accepted=True, sentence=sentence)


def refused(verb: Verb, instance: str | None, error: ProviderError) -> Outcome:
    """The platform refused the action or did not answer."""
    is_old = isinstance(error, Conflict) and error.code == PRECONDITION_FAILED
    return Outcome(
        verb, instance, accepted=False, sentence=str(error), error=error, has_old_etag=is_old
    )


def not_sent(verb: Verb, instance: str | None, why: str) -> Outcome:
    """The action was not sent."""
    return Outcome(verb, instance, accepted=False, sentence=why)
