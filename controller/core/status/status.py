"""The status of one fleet after a pass: conditions as in the Kubernetes API, and Azure's SLA for its placement.

Computed from the plan and the observation of the same pass. What was not observed is Unknown. A fleet is Ready if it
matches its spec, as ``controller.core.status.spec_match`` defines it.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.core.autoscale.counts import with_counts
from controller.core.disruption import disruption_notes
from controller.core.disruption.budget import budget_of
from controller.core.model.availability import Phase, classify
from controller.core.model.conditions import Condition, ConditionStatus
from controller.core.model.disruptions import Stage
from controller.core.model.existing_set import as_it_exists
from controller.core.model.phrases import counted, planned_changes, some
from controller.core.model.reasons import Prevented, Reason
from controller.core.model.topology import FAULT_DOMAIN, ZONE
from controller.core.protection.suspension import active, describe_pause
from controller.core.rollout import rollout_notes
from controller.core.status.sla import Sla, compute_sla
from controller.core.status.spec_match import (
    CANNOT_BE_CHANGED,
    MIGRATING,
    OUTDATED,
    find_mismatches,
    is_released,
    running_vms,
    will_change,
)
from controller.core.status.stalled import stalled_condition
from controller.spec.values import Process
from providers.moved import forward

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from datetime import datetime

    from controller.core.model.observed import Observed
    from controller.core.model.reasons import Blocked
    from controller.core.model.steps import Plan
    from controller.core.status.spec_match import Mismatch, Running
    from controller.spec.values import Fleet
    from providers.base import Failure

CAPACITY = frozenset(
    {Prevented.NO_CAPACITY, Prevented.NOT_OFFERED, Prevented.SPREAD, Prevented.PROBING}
)
"""Obstacles that end when Azure has capacity again."""
_LOCKS = frozenset(
    {Prevented.LOCKED, Prevented.LOCKS_UNREADABLE, Prevented.HELD, Prevented.PROTECTED}
)
_FREEZES = frozenset(
    {
        Prevented.OVERSHOOT,
        Prevented.MELTDOWN,
        Prevented.QUORUM,
        Prevented.UNIFORM_SET,
        Prevented.IDENTITY,
        Prevented.NAMING,
        Prevented.OTHER_CONTROLLER,
        Prevented.SUSPENDED,
        Prevented.TOMBSTONE_HOLD,
    }
)
_NOT_READY = {
    Phase.RUNNING: "not serving yet",
    Phase.CREATING: "being created",
    Phase.DELETING: "being deleted",
    Phase.FAILED_CREATE: "left from a failed creation",
}


@dataclass(frozen=True, slots=True)
class MemberProblem:
    """A VM that is unhealthy, stopped or has failed.

    ``since`` is when that state began if ``is_exact``, and otherwise when it was first observed; None if that is now.
    ``remedy`` says what a person has to do if ``needs_person``, and otherwise what happens next. ``correlation_id`` is that
    of the request which led to ``failure``, if it is known.
    """

    instance: str
    phase: Phase
    cause: str
    since: datetime | None = None
    is_exact: bool = False
    remedy: str = ""
    needs_person: bool = False
    failure: Failure | None = None
    correlation_id: str = ""


@dataclass(frozen=True, slots=True)
class Status:
    """The status of a fleet after a pass.

    ``desired``, ``observed`` and ``ready`` (certainly serving) count VMs; ``prevented`` counts blocked changes.
    ``missing`` counts VMs that certainly do not serve, over all pools, unless the spec suspends their creation or
    allows it during a replacement.
    ``mismatches`` say why the fleet does not match its spec; they are empty if it does. ``problems`` are the VMs that do
    not work; ``controller.core.status.problems`` adds them. ``unreached`` counts the ready VMs that a rollout does not take as available,
    because their load balancer does not show them as healthy.
    """

    fleet: str
    desired: int
    observed: int
    ready: int
    conditions: tuple[Condition, ...]
    sla: Sla
    prevented: int = 0
    missing: int = 0
    mismatches: tuple[Mismatch, ...] = ()
    problems: tuple[MemberProblem, ...] = ()
    unreached: int = 0

    @property
    def mismatch(self) -> str:
        """Why the fleet does not match its spec; empty if it does."""
        ready = next((one for one in self.conditions if one.type == "Ready"), None)
        return ready.message if ready and self.mismatches else ""

    @property
    def summary(self) -> str:
        """One word for machines: Ready, Stalled, Reconciling, Blocked, Outdated, Unknown, or NotReady.

        Outdated: all VMs run, but some differ from the spec, and Evenkeel does not replace them.
        """
        known = {one.type: one for one in self.conditions}
        for name in ("Ready", "Stalled", "Reconciling"):
            if known[name].status is ConditionStatus.TRUE:
                return name
        if self.prevented:
            return "Blocked"
        if known["Ready"].status is ConditionStatus.UNKNOWN:
            return "Unknown"
        return "Outdated" if known["Ready"].reason in {OUTDATED, CANNOT_BE_CHANGED} else "NotReady"


def compute_status(fleet: Fleet, observed: Observed, plan: Plan) -> Status:
    """Compute the status of a fleet from the observation and the plan of one pass."""
    written, fleet = fleet, with_counts(as_it_exists(fleet, observed.scale_set), observed)
    running = running_vms(fleet, observed, plan)
    mismatches = find_mismatches(written, observed, plan, running)
    stalled = stalled_condition(fleet, plan, mismatches, observed.observed_at)
    unavailable = plan.companions.unavailable
    return Status(
        fleet=fleet.title,
        desired=plan.desired,
        observed=plan.observed,
        ready=len(running.certain),
        unreached=sum(one.name in unavailable for one in running.certain) if unavailable else 0,
        missing=_missing(fleet, running, plan, observed.observed_at),
        mismatches=mismatches,
        conditions=(
            _ready(fleet, observed, plan, running, mismatches),
            _migrating(plan, stalled)
            or _reconciling(plan, is_stalled=stalled.status is ConditionStatus.TRUE),
            stalled,
            _spread(fleet, observed, plan),
            _blocked_by(
                "QuotaBlocked", _with_waits(plan), {Prevented.QUOTA}, "quota blocks no change"
            ),
            _blocked_by(
                "CapacityBlocked", _with_waits(plan), CAPACITY, "capacity blocks no change"
            ),
            _blocked_by("Locked", _with_waits(plan), _LOCKS, "no lock or hold blocks a change"),
            _frozen(fleet, plan),
        ),
        sla=compute_sla(fleet, observed, running),
        prevented=len(plan.obstacles),
    )


def _missing(fleet: Fleet, running: Running, plan: Plan, now: datetime) -> int:
    if fleet.absent or fleet.suspended or active(fleet, Process.CREATE, now):
        return 0
    by_pool = running.by_pool
    # While VMs are replaced, the spec allows that some are missing.
    replacing = {running.pools[name].name for name in plan.replacing if name in running.pools}
    replacing |= {
        one.pool for one in plan.disruptions if one.stage not in {Stage.PENDING, Stage.RESTING}
    }
    replacing |= {one.pool for one in plan.rollouts if one.outdated and not (one.idle or one.held)}
    allowed = {
        pool.name: budget_of(fleet, pool).missing if pool.name in replacing else 0
        for pool in fleet.pools
    }
    return sum(max(0, pool.count - allowed[pool.name] - by_pool[pool.name]) for pool in fleet.pools)


def _ready(
    fleet: Fleet, observed: Observed, plan: Plan, running: Running, mismatches: Sequence[Mismatch]
) -> Condition:
    words = f"{counted(len(running.certain), 'VM')} ready, {plan.desired} desired"
    if is_released(fleet):
        words = "the fleet is no longer managed, and its VMs are kept"
    known = [one for one in mismatches if not one.unknown]
    first = next(iter(known or mismatches), None)
    reasons = [one.message for one in mismatches if one.message]
    if first is not None and not reasons:
        reasons = list(_differences(observed, plan, running))
    message = "; ".join(dict.fromkeys([words, *reasons]))
    if first is None:
        suspended = "; not reconciled while suspended" if fleet.suspended else ""
        return Condition("Ready", ConditionStatus.TRUE, "AsDesired", message + suspended)
    status = ConditionStatus.FALSE if known else ConditionStatus.UNKNOWN
    return Condition("Ready", status, first.reason, message)


def _differences(observed: Observed, plan: Plan, running: Running) -> Iterator[str]:
    """Say why the number of ready VMs is not the desired one, or is so only by chance."""
    surplus = plan.observed - plan.desired
    if surplus:
        why = f" because of {plan.obstacles[0].reason}" if plan.obstacles else ""
        yield f"{counted(abs(surplus), 'VM')} {'too many' if surplus > 0 else 'missing'}{why}"
    apart = {member.name for member in (*running.certain, *observed.warm, *observed.quarantined)}
    by_state: dict[str, list[str]] = {}
    for member in (member for member in observed.owned if member.name not in apart):
        phase = classify(member.instance, observed.observed_at)
        is_out = phase is Phase.RUNNING and member.name not in plan.not_available
        state = "out of service" if is_out else _NOT_READY.get(phase, phase.lower())
        by_state.setdefault(state, []).append(member.name)
    for state, names in by_state.items():
        yield f"{some(names)} {'is' if len(names) == 1 else 'are'} {state}"


def _migrating(plan: Plan, stalled: Condition) -> Condition | None:
    is_running = plan.migration and plan.migration.is_running and stalled.reason == "Moving"
    if not (plan.migration and (is_running or plan.is_migrating)):
        return None
    return Condition("Reconciling", ConditionStatus.TRUE, MIGRATING, plan.migration.message)


def _reconciling(plan: Plan, *, is_stalled: bool) -> Condition:
    changing = len({*plan.creating, *plan.deleting, *plan.installing})
    if plan.scale_set_deleting:
        words = "the scale set is being deleted"
        return Condition("Reconciling", ConditionStatus.TRUE, "UnderWay", words)
    # Deletions that wait for approval make no progress.
    planned = planned_changes(plan)
    rollout = rollout_notes.describe_all(plan)
    running = [one for one in plan.rollouts if (one.outdated or one.proving) and not one.idle]
    if running and will_change(plan) and not is_stalled:
        words = "; ".join(filter(None, [rollout, planned]))
        reason = "RollingBack" if all(one.is_rolled_back for one in running) else "RollingOut"
        return Condition("Reconciling", ConditionStatus.TRUE, reason, words)
    if planned:
        return Condition("Reconciling", ConditionStatus.TRUE, "StepsPlanned", planned)
    if changing:
        words = f"changes to {counted(changing, 'VM')} in progress"
        return Condition("Reconciling", ConditionStatus.TRUE, "UnderWay", words)
    if words := _between_replacements(plan):
        return Condition("Reconciling", ConditionStatus.TRUE, "UnderWay", words)
    words = rollout or "no changes planned or in progress"
    if plan.awaits_approval:
        words = "no changes are made before the plan is approved"
    return Condition("Reconciling", ConditionStatus.FALSE, "NothingToDo", words)


def _between_replacements(plan: Plan) -> str:
    """Say what is being replaced, drained or restarted while no VM is created or deleted; empty if nothing is."""
    if plan.obstacles:
        return ""
    continues = will_change(plan)
    found = Counter(
        disruption_notes.done_to(one)
        for one in plan.disruptions
        if continues
        and one.is_outstanding
        and not one.needs_person
        and not (one.waits and one.waits.instance)
        if one.stage is not Stage.PENDING or one.reason is not Reason.DRIFTED
    )
    if found:
        return ", ".join(f"{counted(number, 'VM')} to be {what}" for what, number in found.items())
    # Before and after the replacement of a VM, only its record changes.
    return "" if plan.leaving is None else "the scale set records the work on VMs"


def _spread(fleet: Fleet, observed: Observed, plan: Plan) -> Condition:
    spread = plan.spread
    if spread.domain not in {ZONE, FAULT_DOMAIN}:
        return Condition(
            "SpreadSatisfied",
            ConditionStatus.UNKNOWN,
            "MaxSpreading",
            "with max spreading Azure does not report where the VMs are",
        )
    words = f"skew {spread.skew_before}, maximum {spread.wanted_skew}"
    if spread.skew_before <= spread.wanted_skew:
        return Condition("SpreadSatisfied", ConditionStatus.TRUE, "WithinSkew", words)
    leaving = disruption_notes.with_successor(plan.disruptions)
    skew = disruption_notes.skew_without(fleet, observed, spread.before, leaving)
    if leaving and skew <= spread.wanted_skew:
        words = f"skew {skew} without VMs that are being replaced, maximum {spread.wanted_skew}"
        return Condition("SpreadSatisfied", ConditionStatus.TRUE, "WithinSkew", words)
    return Condition("SpreadSatisfied", ConditionStatus.FALSE, "SkewExceeded", words)


def _frozen(fleet: Fleet, plan: Plan) -> Condition:
    if fleet.suspended:
        return Condition(
            "Frozen", ConditionStatus.TRUE, Prevented.SUSPENDED.value, describe_pause(fleet)
        )
    return _blocked_by("Frozen", plan.blocked, _FREEZES, "not frozen")


def _with_waits(plan: Plan) -> list[Blocked]:
    """The blocked changes, and what the work on VMs waits for: the VM of a slot is kept while no other could be created."""
    listed = {(blocked.instance, blocked.reason) for blocked in plan.blocked}
    waits = (
        work.waits
        for work in plan.disruptions
        if work.waits and (work.instance, work.waits.reason) not in listed
    )
    return [*plan.blocked, *waits]


def _blocked_by(
    name: str,
    blocked: Sequence[Blocked],
    reasons: set[Prevented] | frozenset[Prevented],
    otherwise: str,
) -> Condition:
    """A condition that is True if a change is blocked for one of ``reasons``, else False with ``otherwise``."""
    found = [one for one in blocked if one.reason in reasons]
    if not found:
        return Condition(name, ConditionStatus.FALSE, "Clear", otherwise)
    more = f" (and {len(found) - 1} more)" if len(found) > 1 else ""
    return Condition(name, ConditionStatus.TRUE, found[0].reason.value, found[0].message + more)


if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
