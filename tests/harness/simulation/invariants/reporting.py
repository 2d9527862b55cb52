"""Conditions that a daemon reports, compared with its observation, its plan and the true state."""

from __future__ import annotations

from collections import Counter
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.acceptance.accepted_specs import FreezeReason
from controller.core.disruption.disruption_records import key_of, records_by_name
from controller.core.disruption.quarantine_record import read_entries
from controller.core.lifecycle.extensions import has_health_extension
from controller.core.model.availability import Phase, classify, is_surely_off
from controller.core.model.conditions import ConditionStatus
from controller.core.model.disruptions import Stage
from controller.core.model.reasons import Prevented
from controller.core.model.steps import Sweep
from controller.core.model.tags import ADOPTED, LEAVING, PAUSE, POOL, REPLACES, SUBSTITUTE_FOR
from providers.base import Health, PowerState

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.model.observed import Member, Observed
    from controller.core.model.steps import Plan, Step
    from controller.core.status.conditions import ConditionHistory
    from controller.engine.pass_report import PassReport
    from providers.base import Instance
    from tests.harness.simulation.change import FleetView
    from tests.harness.simulation.ground_truth import GroundTruth

_NEED_OBSERVATION = ("Ready", "SpreadSatisfied", "QuotaBlocked", "CapacityBlocked", "Locked")
"""Conditions that need an observation. For the last three, an error from Azure is enough."""
_CONDITION_OF = {
    Prevented.QUOTA: "QuotaBlocked",
    Prevented.NO_CAPACITY: "CapacityBlocked",
    Prevented.PROBING: "CapacityBlocked",
    Prevented.LOCKED: "Locked",
    Prevented.LOCKS_UNREADABLE: "Locked",
    Prevented.HELD: "Locked",
    Prevented.PROTECTED: "Locked",
    Prevented.MELTDOWN: "Frozen",
    Prevented.OVERSHOOT: "Frozen",
    Prevented.QUORUM: "Frozen",
    Prevented.SUSPENDED: "Frozen",
    Prevented.TOMBSTONE_HOLD: "Frozen",
}
"""The condition that reports each blocked change."""
_NOT_CHANGED = frozenset({"Outdated", "CannotBeChanged"})
"""Reasons why a fleet is not ready although all VMs run: they differ from the spec in something that Evenkeel never changes."""
_OUT_OF_SERVICE = frozenset({Stage.DRAINING, Stage.IN_PROGRESS, Stage.RESTORING})
_WHILE_READY = frozenset({"WarmPool", "QuarantineEnded"})
"""Reasons of steps for VMs that are no members."""
_INABILITIES = frozenset({"ChangesStopped", "Unreachable"})
"""Reasons of a process that cannot act."""
_FREEZES = frozenset(str(one) for one in FreezeReason)


def ready_matches_observation(
    truth: GroundTruth, report: PassReport, reported: ConditionHistory, view: FleetView
) -> Iterator[str]:
    """I21: Ready is True exactly when the desired number of VMs runs and nothing is planned, in progress or blocked."""
    fleet, seen, plan = (
        truth.world.repository.known.get(reported.digest),
        report.observed,
        report.plan,
    )
    condition = reported.condition("Ready")
    ready = condition.status
    is_paused = seen and seen.scale_set and PAUSE in seen.scale_set.tags
    if fleet is None or seen is None or plan is None or fleet.suspended or is_paused:
        return
    if fleet.absent and fleet.deletion_policy != "Delete":
        # Evenkeel stops managing the fleet and keeps its VMs, which is what the spec asks for.
        return
    # The outcome of a run shows whether the count is right.
    has_own_count = fleet.migration or fleet.limits.max_hourly_cost or fleet.pools[0].autoscale
    has_own_count = has_own_count or truth.world.events.overrides
    wanted = plan.desired if has_own_count else 0 if fleet.absent else fleet.replicas
    phases = [classify(one.instance, seen.observed_at) for one in seen.owned]
    running = phases.count(Phase.RUNNING)
    absent = [
        phase is Phase.DELETING or _is_replaced(one.instance, phase)
        for one, phase in zip(seen.owned, phases, strict=True)
    ]
    present = absent.count(False)
    # A VM that is starting or has no power state is not replaced, but it does not count as Ready.
    # A spec that was cut off may have lost its probe.
    has_probe = any(has_health_extension(pool.template) for pool in fleet.pools)
    unclear = {
        one.name
        for one, phase in zip(seen.owned, phases, strict=True)
        if phase is Phase.RUNNING
        if one.instance.power_state is not PowerState.RUNNING
        or (has_probe and not one.adopted and one.instance.health is not Health.HEALTHY)
    }
    waits = plan.creating or plan.deleting or plan.installing or plan.obstacles
    waits = waits or plan.scale_set_deleting
    # Orphaned resources are deleted while the fleet is ready.
    steps = [one for one in _changes(plan) if not isinstance(one, Sweep)]
    expected = running >= wanted == present and not (
        steps or waits or plan.awaits_approval or unclear
    )
    if truth.world.options.traits.pools and not fleet.absent:
        in_spec = {pool.name: pool.replicas for pool in fleet.pools}
        pools = [one.pool or "" for one in seen.owned]
        there = [pool for pool, is_absent in zip(pools, absent, strict=True) if not is_absent]
        expected = expected and Counter(there) == +Counter(in_spec)
    if reported.condition("Frozen").reason in _FREEZES:
        expected = False
    if condition.reason in _NOT_CHANGED and running >= wanted:
        expected = False
    traits = truth.world.options.traits
    has_other_sources = traits.admit or traits.workers or traits.keep_failed or traits.slots
    has_records = seen.scale_set and LEAVING in seen.scale_set.tags
    if _has_lifecycle_work(plan) or has_records or has_own_count or has_other_sources:
        # Such work may keep a fleet from being ready although all VMs run. With a substitute, one more may exist.
        taken = {one.instance for one in plan.disruptions if one.stage in _OUT_OF_SERVICE}
        serving = running - len(taken | unclear)
        is_outstanding = any(step.reason not in _WHILE_READY for step in steps)
        is_outstanding |= any(one.is_outstanding for one in plan.disruptions)
        if ready is ConditionStatus.TRUE and (serving < wanted or is_outstanding):
            yield f"Ready is True: {serving} serve, {wanted} wanted, and {plan.disruptions} go on"
        return
    if (ready is ConditionStatus.TRUE) is not expected and not plan.stuck:
        yield f"Ready is {ready}: {running} of {present} run, {wanted} wanted, {len(plan.steps)} steps: {condition.message}"
    # A VM that is off and was replaced may stay, if the plan says why.
    replaced = {one.name for one, is_absent in zip(seen.owned, absent, strict=True) if is_absent}
    kept = len(replaced & {blocked.instance for blocked in plan.blocked})
    is_true = any(runs == wanted >= exist - kept for runs, exist in view.true_counts)
    if ready is ConditionStatus.TRUE and view.true_counts and not is_true:
        yield f"Ready is True: {wanted} wanted, and the true counts were {view.true_counts}(running, existing)"


def _changes(plan: Plan) -> list[Step]:
    """Return the steps, without those that only copy records of the scale set to VMs, or set up a warm VM."""
    steps = (step for step in plan.steps if step.reason != "RecordCopied")
    return [step for step in steps if getattr(step, "instance", None) not in plan.warming]


def _has_lifecycle_work(plan: Plan) -> bool:
    """Whether VMs are marked or wait for it, or a rollout has not ended well. This needs a lifecycle block or a command."""
    rollouts = (one for one in plan.rollouts if one.state not in {"Idle", "Done"} or one.outdated)
    is_migrating = plan.migration is not None and plan.migration.is_running
    return bool(is_migrating or plan.disruptions or plan.leaving is not None or any(rollouts))


def _is_replaced(found: Instance, phase: Phase) -> bool:
    """Whether a VM was evicted or refused, so that it is replaced even if it cannot be deleted."""
    if phase is not Phase.FAILED_CREATE:
        return phase is Phase.EVICTED
    refused = found.failure is not None and "Allocation" in found.failure.code
    return refused or found.power_state is not PowerState.UNKNOWN


def unseen_is_unknown(
    _: GroundTruth, report: PassReport, reported: ConditionHistory, __: FleetView
) -> Iterator[str]:
    """I21: conditions that need an observation are Unknown without one, unless an error from Azure proves them."""
    if report.status is not None:
        return
    for name in _NEED_OBSERVATION:
        status = reported.condition(name).status
        if status is ConditionStatus.FALSE or (
            status is ConditionStatus.TRUE and name in _NEED_OBSERVATION[:2]
        ):
            yield f"{name} is {status}, without an observation"


def plan_is_reported(
    truth: GroundTruth, report: PassReport, reported: ConditionHistory, _: FleetView
) -> Iterator[str]:
    """I21: a plan with steps is reported as Reconciling, a blocked change by its condition, a missing approval as Stalled."""
    plan = report.plan
    if plan is None or report.violations or report.incident:
        return
    held = reported.condition("Frozen").reason in {str(one) for one in FreezeReason}
    moving = report.in_flight or any(step not in plan.held for step in _changes(plan))
    held |= reported.condition("Reconciling").reason in _INABILITIES
    is_reconciling = reported.condition("Reconciling").status is ConditionStatus.TRUE
    # Between two steps of such work, nothing is planned or in flight.
    is_waiting = _has_lifecycle_work(plan) and all(step in plan.held for step in _changes(plan))
    is_warming = plan.warming or any(step.reason == "WarmPool" for step in plan.steps)
    if not (held or is_waiting or is_warming) and is_reconciling is not moving:
        yield f"Reconciling is {reported.condition('Reconciling').status} with {len(plan.steps)} steps"
    for blocked in plan.blocked:
        name = _CONDITION_OF.get(blocked.reason)
        if name and reported.condition(name).status is not ConditionStatus.TRUE:
            yield f"{blocked.reason} is blocked, but {name} is not True"
    # Failed creations are deleted without an approval, and I37 finds a fleet that stays as it is.
    now = report.observed.observed_at
    counted = (vm.instance for vm in _counted(report.observed))
    failed = sum(classify(vm, now) in {Phase.FAILED_CREATE, Phase.HUNG} for vm in counted)
    surplus = plan.observed - plan.desired
    is_large = plan.desired > 0 and _is_large(surplus, plan.desired)
    becomes_small = is_large and not _is_large(surplus - failed, plan.desired)
    fleet = truth.world.repository.known.get(reported.digest)
    hook_minutes = fleet.drain.timeout_minutes if fleet and fleet.drain and fleet.drain.hooks else 0
    quarantined = _entering_quarantine(plan, report.observed, hook_minutes)
    leaving = failed + len(quarantined)
    needs_person = report.awaits_approval and not (0 < surplus <= leaving or becomes_small)
    needs_person = needs_person and not _room_is_made_for_adopted(
        plan, report.observed, quarantined
    )
    needs_person = needs_person and not _only_failures_exceed_spec(plan, report.observed)
    if needs_person and reported.condition("Stalled").status is not ConditionStatus.TRUE:
        yield "an approval is missing, but Stalled is not True"


def _counted(observed: Observed) -> list[Member]:
    """Return the VMs that an approval is about. Failed ones that are off are not among them, nor are VMs that are being deleted."""
    now = observed.observed_at
    present = (vm for vm in observed.owned if classify(vm.instance, now) is not Phase.DELETING)
    return [vm for vm in present if not is_surely_off(vm.instance, now)]


def _only_failures_exceed_spec(plan: Plan, observed: Observed) -> bool:
    """Whether only failed creations are beyond what the spec leaves. The rest of the surplus is that of lower demand."""
    if plan.approval is None or "spec.adopt" in plan.approval.why:
        return False
    now, failures = observed.observed_at, {Phase.FAILED_CREATE, Phase.HUNG}
    counted = _counted(observed)
    failed = {vm.name for vm in counted if classify(vm.instance, now) in failures}
    staying = [vm for vm in counted if vm.name not in failed - _protected(plan)]
    left = Counter({pool: count.left for pool, count in plan.counts.items()})
    before, after = (Counter(vm.pool or "" for vm in vms) - left for vms in (counted, staying))
    return bool(left and before) and not after


def _protected(plan: Plan) -> set[str | None]:
    protections = {Prevented.LOCKED, Prevented.HELD, Prevented.PROTECTED}
    return {one.instance for one in plan.blocked if one.reason in protections}


def _entering_quarantine(plan: Plan, observed: Observed, hook_minutes: int) -> set[str]:
    """Return the members whose quarantine was requested, and whose drain is moving. It has ten minutes to begin, and ten after the time of its hooks."""
    requested = {vm.name for vm in observed.owned if key_of(vm) in read_entries(observed)}
    long_ago = observed.observed_at - timedelta(minutes=10)
    requested -= {
        name
        for name, record in records_by_name(observed).items()
        if record.drained_at
        if (
            record.first_drained_at <= long_ago
            if record.is_provisional
            else record.drained_at + timedelta(minutes=hook_minutes) <= long_ago
        )
    }
    # Its turn comes when the work on other VMs is done. I37 finds a fleet that has stopped.
    is_busy = any(step not in plan.held for step in _changes(plan)) or any(
        (
            plan.creating,
            plan.deleting,
            plan.awaits_start,
            *(work.is_in_flight for work in plan.disruptions),
        )
    )
    passing = {Prevented.AVAILABILITY, Prevented.BUDGET, Prevented.OTHER_ZONE} if is_busy else ()
    unseen = _just_lost_power_state(plan, observed)
    moving = (
        work
        for work in plan.disruptions
        if work.is_in_flight
        or work.waits is None
        or work.waits.reason in passing
        or (work.waits.reason is Prevented.AVAILABILITY and work.instance in unseen)
    )
    return requested & {work.instance for work in moving if work.action == "Drain"}


def _just_lost_power_state(plan: Plan, observed: Observed) -> set[str]:
    """Return the VMs for which Azure has shown no power state for less than ten minutes. That may pass without a person."""
    long_ago = observed.observed_at - timedelta(minutes=10)
    hidden = {vm.name for vm in observed.owned if vm.instance.power_state is PowerState.UNKNOWN}
    states = plan.not_available.items()
    return hidden & {name for name, found in states if found.since and found.since > long_ago}


def _room_is_made_for_adopted(plan: Plan, observed: Observed, quarantined: set[str]) -> bool:
    """Whether the pools with adopted VMs are too large only by failed creations, quarantines and substitutes, and others shrink little."""
    if plan.approval is None or "spec.adopt" not in plan.approval.why:
        return False
    now, failures = observed.observed_at, {Phase.FAILED_CREATE, Phase.HUNG}
    counted = _counted(observed)
    kept = _protected(plan)
    if not plan.held:
        # An approval would delete nothing, so the fleet only waits for the end of these holds.
        ending = (one for one in plan.blocked if one.reason is Prevented.HELD and one.until)
        kept -= {one.instance for one in ending}
    # A quarantine deletes nothing, so a delete lock does not stop it.
    kept -= quarantined - {one.instance for one in plan.blocked if "ReadOnly" in one.detail}
    free = (vm for vm in counted if vm.name not in kept)
    going = {vm.name for vm in counted if classify(vm.instance, now) in failures} | quarantined
    freed = Counter(vm.pool or "" for vm in free if vm.name in going)
    wanted = Counter({pool: count.desired for pool, count in plan.counts.items()})
    new_tags = (step.tags for step in plan.steps if step.reason == "Adopt")
    joining = [tags.get(POOL) or "" for tags in new_tags if ADOPTED in tags]
    surplus = Counter(vm.pool or "" for vm in counted) + Counter(joining) - wanted
    adopted = (vm.pool or "" for vm in counted if ADOPTED in vm.instance.tags)
    full = {*adopted, *joining} & surplus.keys()
    if full.isdisjoint(freed) or not surplus.keys() <= wanted.keys():
        return False
    staying = [vm for vm in counted if vm.name not in going]
    left = surplus - freed - _substitutes(staying)
    return full.isdisjoint(left) and not _is_large(left.total(), plan.desired)


def _substitutes(vms: list[Member]) -> Counter[str]:
    """Count by pool the VMs for which another VM of the pool was created. One of the two goes without an approval."""
    named = {
        (vm.pool, vm.instance.tags.get(tag)) for vm in vms for tag in (REPLACES, SUBSTITUTE_FOR)
    }
    return Counter(vm.pool or "" for vm in vms if (vm.pool, vm.name) in named)


def _is_large(removed: int, left: int) -> bool:
    return removed > 10 and removed * 100 > 30 * (removed + left)


def conditions_have_reasons(
    _: GroundTruth, __: PassReport, reported: ConditionHistory, ___: FleetView
) -> Iterator[str]:
    """I21: every condition has a reason and a message, and names the generation of its spec."""
    for one in reported.conditions:
        if not one.reason or not one.message:
            yield f"{one.type} is {one.status} without a reason or message"
        about = reported.generation if one.type == "SpecValid" else reported.observed_generation
        if one.generation != about:
            yield f"{one.type} has generation {one.generation}, not {about}"
    if reported.observed_generation > reported.generation or (
        reported.digest == reported.spec_version
    ) > (reported.observed_generation == reported.generation):
        yield f"generation {reported.generation} is current, {reported.observed_generation} observed"


def freeze_is_reported(
    _: GroundTruth, __: PassReport, reported: ConditionHistory, view: FleetView
) -> Iterator[str]:
    """I21: a fleet frozen by its source is reported as Frozen with that reason, from the first pass after the freeze."""
    since, freeze = view.freeze
    frozen = reported.condition("Frozen")
    # A pass reports the state at its start, which was after the end of the previous pass.
    if since >= view.pass_ended_at:
        return
    if freeze and (frozen.status is not ConditionStatus.TRUE or frozen.reason != freeze):
        yield f"frozen as {freeze}, but reported as {frozen.status} {frozen.reason}"
    if not freeze and frozen.reason in _FREEZES:
        yield f"no longer frozen, but reported as frozen by {frozen.reason}"


CHECKS = (
    ready_matches_observation,
    unseen_is_unknown,
    plan_is_reported,
    conditions_have_reasons,
    freeze_is_reported,
)


def report_errors(
    truth: GroundTruth, report: PassReport, reported: ConditionHistory, view: FleetView
) -> Iterator[str]:
    """I21: return all errors in the reported conditions of a fleet."""
    for sentence in CHECKS:
        yield from sentence(truth, report, reported, view)


def generations_increase(before: ConditionHistory | None, after: ConditionHistory) -> Iterator[str]:
    """I21: generations never decrease, and the time of a condition changes only with its status."""
    if before is None:
        return
    if (
        after.generation < before.generation
        or after.observed_generation < before.observed_generation
    ):
        yield f"generation {before.generation} is followed by {after.generation}"
    was = {one.type: one for one in before.conditions}
    for one in after.conditions:
        # The conditions of autoscaling appear with the first spec that has it.
        known = was.get(one.type, one)
        if known.status is one.status and known.since != one.since:
            yield f"{one.type} stays {one.status}, but its time has changed"
