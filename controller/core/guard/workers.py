"""The guard's rules about idle VMs and kept disks. They share no code with the planner's."""

from __future__ import annotations

import re
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING

from controller.core.guard import disruption
from controller.core.model import tag_values
from controller.core.model.availability import Answer, is_degraded_since_creation, serves
from controller.core.model.reasons import Reason
from controller.core.model.roles import read_list
from controller.core.model.serials import number_of
from controller.core.model.tags import DISRUPTIONS
from controller.spec.values import Action, Process
from providers.base import Health, PowerState

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.guard.proposal import Proposal
    from controller.core.model.observed import Member, Observed
    from controller.core.model.steps import Plan

_KEPT = re.compile(r"(?:^| )([0-9]+)d?k")
_DRAINED = re.compile(r"@([0-9a-z]{5})")
_DOWN_SINCE = re.compile(r"[?%]([0-9]+):([0-9a-z]{5})")
_VOLUNTARY = frozenset(
    {
        Reason.ASKED,
        Reason.OPERATION,
        Reason.MAINTENANCE,
        Reason.DRIFTED,
        Reason.EXPIRED,
        Reason.MISPLACED,
        Reason.SPOT_RETURN,
        Reason.EVICTION_NOTICE,
    }
)


def deleted_disks(proposal: Proposal) -> Iterator[str]:
    """With ``how: Deallocate``, and after it, a scale-in deletes only the VMs that ``scaleIn.remove`` names."""
    fleet, observed, plan = proposal.fleet, proposal.observed, proposal.plan
    if not plan.deletes:
        return
    listed = read_list(observed, "evenkeel-warm")
    kept = set(_KEPT.findall(listed))
    names = _removed(plan, Reason.SCALE_IN) if fleet.scale_in.deallocates else set()
    warm = _removed(plan, Reason.WARM_POOL)
    names |= {name for name in warm if name.rpartition("-")[2].lstrip("0") in kept}
    for name in sorted(names):
        if not fleet.scale_in.names(name):
            yield f"{name} would be deleted, but its disks are to be kept"


def lost_jobs(proposal: Proposal) -> Iterator[str]:
    """A running VM is scaled in, replaced or restarted only if it has been idle for the quiet time since its drain began."""
    members = proposal.for_members
    fleet, observed, plan, now = members.fleet, members.observed, members.plan, members.now
    if not fleet.scale_in.idle_metric:
        return
    records = disruption.read_records(observed)
    # Repair may end the job of a VM that hangs, so a scale-in may, too.
    scaled_in = _removed(plan, Reason.SCALE_IN) - _due_for_repair(members)
    names = scaled_in | _disrupted(observed, plan)
    quiet, series = timedelta(seconds=fleet.scale_in.quiet_seconds), observed.jobs
    for member in observed.members:
        if member.name not in names or member.instance.power_state is not PowerState.RUNNING:
            continue
        value = series.members.get(member.name) if series else None
        drained = _DRAINED.search(records.get(member.name, ""))
        if not (series and value and value.idle_since and drained):
            yield f"{member.name} would be removed or restarted, but is not known to be closed and idle"
            continue
        stored = datetime.fromtimestamp(int(drained[1], 36) * 60, UTC)
        closed_at = tag_values.exact(observed, f"{disruption.key_of(member)}@", stored) or stored
        is_after_drain = value.at - quiet >= closed_at
        is_quiet = is_after_drain and value.at - value.idle_since >= quiet
        if not is_quiet or now - value.at > series.max_age:
            yield f"{member.name} would be removed or restarted, but has not been idle since its drain for long enough"


def _due_for_repair(proposal: Proposal) -> set[str]:
    """Return the VMs that have been unhealthy for the grace period of a repair that is not suspended."""
    fleet, observed, now = proposal.fleet, proposal.observed, proposal.now
    suspended = {suspension.process for suspension in fleet.suspensions if suspension.until > now}
    if fleet.repair is None or Process.REPAIR in suspended:
        return set()
    long_ago = now - timedelta(minutes=fleet.repair.grace_minutes)
    remembered = {name for name, _, since in proposal.memory.not_serving_since if since <= long_ago}
    recorded = {
        serial
        for serial, minute in _DOWN_SINCE.findall(tag_values.read(observed, DISRUPTIONS))
        if int(minute, 36) * 60 <= long_ago.timestamp()
    }
    return {
        vm.name
        for vm in observed.abnormal
        if vm.instance.health is Health.UNHEALTHY
        and (vm.name in remembered or str(number_of(vm)) in recorded)
    }


def _disrupted(observed: Observed, plan: Plan) -> set[str]:
    """Return the VMs that are replaced or restarted although they may serve and are not about to be evicted."""
    names = {name for reason in _VOLUNTARY for name in _removed(plan, reason)}
    names |= {
        step.instance
        for step in plan.operations
        if step.reason in _VOLUNTARY and step.action not in {Action.UPDATE, Action.START}
    }
    return {
        one.name
        for one in observed.members
        if one.name in names
        and not one.is_closed  # It may be dead, and then the metric never shows it idle.
        and serves(one.instance, observed.observed_at) is not Answer.NO
        and not _never_took_work(observed, one)
        and not disruption.is_preempted(observed, one)
    }


def _never_took_work(observed: Observed, member: Member) -> bool:
    """Whether the creation of a VM has failed, and the metric shows other VMs but not this one."""
    shown = observed.jobs.members if observed.jobs else {}
    is_missing = bool(shown) and member.name not in shown
    return is_missing and is_degraded_since_creation(member.instance, observed.observed_at)


def _removed(plan: Plan, reason: Reason) -> set[str]:
    steps = (one for one in plan.deletes if one.reason is reason)
    return {one.instance for step in steps for one in step.victims}
