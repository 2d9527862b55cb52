"""Conditions of a fleet from pass to pass, by the conventions of the Kubernetes API.

``compute_status`` gives the conditions of one observation. This module adds when each last changed, which generation
of the spec it is about, and what is known without an observation: then conditions are Unknown, never False.

``generation`` is 1 for the first spec of a fleet and grows by one with each different spec, valid or not.
``observed_generation`` is that of the spec in use: a fleet that is frozen on its last valid spec is behind. These are
``metadata.generation`` and ``observedGeneration`` in Kubernetes. They start at 1 again when the process restarts;
``digest`` identifies the spec itself.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from controller.core.acceptance.accepted_specs import FreezeReason
from controller.core.model.availability import Phase
from controller.core.model.conditions import (
    ROLLED_BACK,
    TYPES,
    WARNING_TYPES,
    Condition,
    ConditionStatus,
)
from controller.core.model.phrases import some
from controller.core.status.failing_requests import FailingRequest, RequestResults, failing_after
from controller.core.status.spec_match import (
    APPROVAL_NEEDED,
    AVAILABILITY_UNKNOWN,
    DRAINED,
    INSTANCES_NEED_PERSON,
)

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping
    from datetime import datetime

    from controller.core.acceptance.accepted_specs import AcceptedSpec
    from controller.core.status.status import Status


DIGEST_LETTERS = 12
"""Characters of a spec's digest that are shown."""

_INVALID = frozenset(
    {FreezeReason.SPEC_BROKEN, FreezeReason.CLAIMED_TWICE, FreezeReason.NAME_MOVED}
)
"""Freezes because the newest spec cannot be used."""

_TRANSIENT = frozenset(
    {FreezeReason.NOT_READ_YET, FreezeReason.SOURCE_UNREADABLE, FreezeReason.SOURCE_INCOMPLETE}
)
"""Freezes that may end without manual action, and during which the newest spec is unknown."""

_NEED_OBSERVATION = ("Ready", "Reconciling", "SpreadSatisfied", *TYPES[6:])
"""Conditions that are Unknown after a pass without an observation."""

_ABOUT_VMS = frozenset({*INSTANCES_NEED_PERSON, DRAINED})
"""Reasons of Stalled that need no attention by themselves: a person may have stopped or drained the VMs on purpose."""

_ATTENTION_REASONS = {
    Phase.UNHEALTHY: "InstancesUnhealthy",
    Phase.STOPPED: "InstancesStopped",
    Phase.RUNNING: AVAILABILITY_UNKNOWN,
}
_VM_REASONS = frozenset({*_ATTENTION_REASONS.values(), "InstancesFailed"})

NOT_OBSERVED_HERE = "NotLookedAt"
"""The reason of a pass that was skipped, for example because another process has the lease."""

CHANGES_STOPPED = "ChangesStopped"
"""The reason while this process makes no changes to any fleet."""


@dataclass(frozen=True, slots=True)
class StopCause:
    """Why a fleet is not reconciled or a pass failed.

    ``lasting``: it needs manual action. ``approvable``: an approval ends it.
    """

    reason: str
    detail: str
    lasting: bool = True
    approvable: bool = False


@dataclass(frozen=True, slots=True)
class PassFacts:
    """What is known about a fleet after a pass, or after a pass was skipped.

    ``digest`` is that of the spec in use, empty if there is none. ``spec_version`` identifies the newest spec, valid
    or not; None means the one in use. ``status`` is None without an observation; ``not_observed`` is then the reason.
    ``freeze`` is set if the spec source freezes the fleet. ``refused`` has conditions that follow from Azure's
    answers to changes, by type; they replace those of the observation. ``scaling`` has the conditions that only
    fleets with ``autoscale`` have. ``inability`` says why this process cannot act on the fleet. ``requests`` is None
    if the fleet needs none: it matches its spec, or this process leaves it alone.
    """

    digest: str = ""
    spec_version: str | None = None
    status: Status | None = None
    not_observed: StopCause | None = None
    freeze: StopCause | None = None
    throttled: StopCause | None = None
    stalled: StopCause | None = None
    refused: tuple[tuple[str, StopCause], ...] = ()
    scaling: tuple[Condition, ...] = ()
    inability: StopCause | None = None
    requests: RequestResults | None = None


@dataclass(frozen=True, slots=True)
class ConditionHistory:
    """All conditions of one fleet, with the generation of the newest spec and of the spec in use."""

    generation: int
    observed_generation: int
    digest: str
    spec_version: str
    conditions: tuple[Condition, ...]
    failing: tuple[FailingRequest, ...] = field(default=(), repr=False)

    def condition(self, name: str) -> Condition:
        """The condition of this type. Raises KeyError for an unknown type."""
        return {one.type: one for one in self.conditions}[name]

    @property
    def short_digest(self) -> str:
        """The first characters of the digest of the spec in use."""
        return self.digest[:DIGEST_LETTERS]


def conditions_after(
    before: ConditionHistory | None, facts: PassFacts, now: datetime
) -> ConditionHistory:
    """The conditions after a pass. ``before`` are those after the previous pass, None the first time.

    ``since`` of a condition changes only with its status, not with its reason or message.
    """
    newest = facts.digest if facts.spec_version is None else facts.spec_version
    generation = _generation(before, newest)
    in_use = facts.digest == newest
    observed = generation if in_use else (before.observed_generation if before else 0)
    known = {one.type: one for one in before.conditions} if before else {}
    failing = _failing(before, facts, now)
    current = {**_current(facts, failing), **_kept(facts, known), **_by_type(facts.scaling)}
    current |= _warnings_kept(facts, known)
    current["NeedsAttention"] = _needs_attention(facts, current, known.get("NeedsAttention"))
    return ConditionHistory(
        generation=generation,
        observed_generation=observed,
        digest=facts.digest,
        spec_version=newest,
        conditions=tuple(
            replace(
                current[name],
                since=_since(known.get(name), current[name], now),
                # SpecValid is about the newest spec, all other conditions are about the one in use.
                generation=generation if name == "SpecValid" else observed,
            )
            for name in dict.fromkeys((*TYPES, *current))
        ),
        failing=failing,
    )


def with_inability(before: ConditionHistory, why: StopCause, now: datetime) -> ConditionHistory:
    """The conditions when the process becomes unable to act between two passes, which can be hours apart."""
    found = _by_type(before.conditions)
    changes = _by_type(_unable(why, found["Reconciling"]))
    facts = PassFacts(inability=why)
    if "Stalled" in changes:
        changes["NeedsAttention"] = _needs_attention(facts, found | changes, None)
    for name, one in changes.items():
        since = _since(found[name], one, now)
        found[name] = replace(one, since=since, generation=before.observed_generation)
    return replace(before, conditions=tuple(found.values()))


def stop_cause(accepted_spec: AcceptedSpec) -> StopCause | None:
    """Why the spec source freezes a fleet; None if it is not frozen."""
    freeze = accepted_spec.freeze
    if freeze is None:
        return None
    return StopCause(
        freeze.reason.value,
        freeze.detail,
        lasting=freeze.reason not in _TRANSIENT,
        approvable=freeze.token is not None,
    )


def spec_version(accepted_spec: AcceptedSpec) -> str:
    """Text that identifies the newest spec of a fleet, valid or not. It changes with the spec."""
    digest = accepted_spec.fleet.spec_digest if accepted_spec.fleet else ""
    freeze = accepted_spec.freeze
    if freeze is None or freeze.reason in _TRANSIENT:
        return digest
    # An invalid spec has no digest, so its error identifies it.
    return f"{freeze.reason}: {freeze.detail}"


def changed(before: ConditionHistory | None, after: ConditionHistory) -> tuple[Condition, ...]:
    """Conditions whose status has changed; the first time, all that are not False."""
    if before is None:
        return tuple(one for one in after.conditions if one.status is not ConditionStatus.FALSE)
    known = {one.type: one.status for one in before.conditions}
    return tuple(one for one in after.conditions if known.get(one.type) is not one.status)


def _generation(before: ConditionHistory | None, spec_version: str) -> int:
    if before is None:
        return 1
    return before.generation if before.spec_version == spec_version else before.generation + 1


def _since(before: Condition | None, after: Condition, now: datetime) -> datetime:
    if before is None or before.since is None or before.status is not after.status:
        return now
    return before.since


def _failing(
    before: ConditionHistory | None, facts: PassFacts, now: datetime
) -> tuple[FailingRequest, ...]:
    """The requests that keep failing. Those for an earlier spec do not count, because the edit may be the remedy."""
    if facts.requests is None:
        return ()
    earlier = before.failing if before and before.digest == facts.digest else ()
    return failing_after(earlier, facts.requests, now)


def _current(facts: PassFacts, failing: Iterable[FailingRequest]) -> Mapping[str, Condition]:
    """The present conditions by type, without times. Later lines replace conditions of earlier ones."""
    found = _by_type(_observed(facts))
    overdue = next((request for request in failing if request.is_overdue), None)
    # These reasons have alerts of their own, and a rollback follows from failed creations.
    is_explained = found["Stalled"].reason in {APPROVAL_NEEDED, ROLLED_BACK}
    if overdue and facts.status is not None and not is_explained:
        words = f"each attempt since {overdue.first:%Y-%m-%d %H:%M} UTC has failed: {overdue.error}"
        found |= _by_type([_true("Stalled", StopCause(overdue.reason, words))])
    found |= _by_type([_spec_valid(facts), _throttled(facts)])
    found |= _by_type(_true(name, cause) for name, cause in facts.refused)
    if facts.freeze is not None:
        found |= _by_type(_frozen(facts.freeze, found["Ready"]))
    if facts.stalled is not None:
        found |= _by_type([_true("Stalled", facts.stalled)])
    if facts.inability is not None:
        found |= _by_type(_unable(facts.inability, found["Reconciling"]))
    return found


def _unable(why: StopCause, reconciling: Condition) -> Iterable[Condition]:
    """The conditions that change when the process with the lease cannot act."""
    if reconciling.status is ConditionStatus.TRUE:
        yield Condition("Reconciling", ConditionStatus.FALSE, why.reason, why.detail)
    if why.lasting:
        yield _true("Stalled", why)


def _kept(facts: PassFacts, before: Mapping[str, Condition]) -> Mapping[str, Condition]:
    """A failed observation does not end Stalled: the fleet still needs the same manual action."""
    stalled = before.get("Stalled")
    if not _is_passing_failure(facts):
        return {}
    if stalled is None or stalled.status is not ConditionStatus.TRUE:
        return {}
    needs_no_observation = stalled.reason in {before["Frozen"].reason, CHANGES_STOPPED}
    return {} if needs_no_observation else {"Stalled": stalled}


def _warnings_kept(facts: PassFacts, before: Mapping[str, Condition]) -> Mapping[str, Condition]:
    """A failed observation does not end an early warning."""
    if facts.not_observed is None or facts.not_observed.reason == NOT_OBSERVED_HERE:
        return {}
    return {name: one for name, one in before.items() if name in WARNING_TYPES}


def _is_passing_failure(facts: PassFacts) -> bool:
    """Whether the observation has failed for a temporary reason."""
    why = facts.not_observed
    is_failed = why is not None and not why.lasting and why.reason != NOT_OBSERVED_HERE
    return is_failed and facts.freeze is None


def _needs_attention(
    facts: PassFacts, current: Mapping[str, Condition], before: Condition | None
) -> Condition:
    """Whether a person has to act. Unlike Stalled, it includes unhealthy VMs, and is also true while other changes continue."""
    name, stalled = "NeedsAttention", current["Stalled"]
    if stalled.status is ConditionStatus.TRUE and stalled.reason not in _ABOUT_VMS:
        return Condition(name, ConditionStatus.TRUE, stalled.reason, "see Stalled")
    if facts.status is None:
        # A failed read must not restart the waiting time of an alert.
        is_kept = before is not None and before.reason in _VM_REASONS and _is_passing_failure(facts)
        return before if before and is_kept else current[name]
    found = [one for one in facts.status.problems if one.needs_person]
    if not found:
        return Condition(name, ConditionStatus.FALSE, "Clear", "no person has to act")
    reason = _ATTENTION_REASONS.get(found[0].phase, "InstancesFailed")
    names = some([one.instance for one in found])
    words = f"{names} {'needs' if len(found) == 1 else 'need'} a person"
    if unknown := next((problem for problem in found if problem.phase is Phase.RUNNING), None):
        words += f"; {unknown.instance}: {unknown.cause}"
    return Condition(name, ConditionStatus.TRUE, reason, words)


def _by_type(conditions: Iterable[Condition]) -> dict[str, Condition]:
    return {one.type: one for one in conditions}


def _observed(facts: PassFacts) -> Iterable[Condition]:
    """The conditions that need an observation, and Stalled."""
    if facts.status is not None:
        return facts.status.conditions
    why = (
        facts.not_observed
        or facts.freeze
        or StopCause("NotLookedYet", "the fleet has not been observed yet", lasting=False)
    )
    # The reason is the same for all of them, so only one has the full text.
    source = "Frozen" if why is facts.freeze else "Ready"
    unknown = [
        Condition(name, ConditionStatus.UNKNOWN, why.reason, f"not observed, see {source}")
        for name in _NEED_OBSERVATION
    ]
    if source == "Ready":
        unknown[0] = replace(unknown[0], message=why.detail)
    if why.lasting:
        return [*unknown, _true("Stalled", why)]
    words = "retried automatically"
    return [*unknown, Condition("Stalled", ConditionStatus.FALSE, "Moving", words)]


def _true(name: str, cause: StopCause) -> Condition:
    return Condition(name, ConditionStatus.TRUE, cause.reason, cause.detail)


def _spec_valid(facts: PassFacts) -> Condition:
    freeze = facts.freeze
    if freeze is not None and freeze.reason in _INVALID:
        words = "the newest spec cannot be used, see Frozen"
        return Condition("SpecValid", ConditionStatus.FALSE, freeze.reason, words)
    if not facts.digest:
        reason = freeze.reason if freeze is not None else "NoSpec"
        words = "no valid spec of this fleet is known"
        return Condition("SpecValid", ConditionStatus.UNKNOWN, reason, words)
    words = f"spec {facts.digest[:DIGEST_LETTERS]} is valid"
    return Condition("SpecValid", ConditionStatus.TRUE, "Valid", words)


def _throttled(facts: PassFacts) -> Condition:
    if facts.throttled is None:
        return Condition("Throttled", ConditionStatus.FALSE, "Clear", "no request was throttled")
    return _true("Throttled", facts.throttled)


def _frozen(freeze: StopCause, ready: Condition) -> Iterable[Condition]:
    """The conditions that change when a fleet is frozen. Only Frozen has the full reason."""
    yield _true("Frozen", freeze)
    words = "not reconciled while the fleet is frozen"
    yield Condition("Reconciling", ConditionStatus.FALSE, freeze.reason, words)
    if freeze.lasting:
        end = "the change is approved or undone" if freeze.approvable else "the cause is fixed"
        words = f"the fleet stays frozen until {end}"
        yield Condition("Stalled", ConditionStatus.TRUE, freeze.reason, words)
    if ready.status is ConditionStatus.TRUE:
        # The VMs match the last accepted spec, which is not the newest one, or may not be.
        status = ConditionStatus.FALSE if freeze.lasting else ConditionStatus.UNKNOWN
        words = f"{ready.message}, by the last accepted spec; see Frozen"
        yield Condition("Ready", status, freeze.reason, words)
