"""The guard's rules about warm pools. It parses their list on its own, and hides their VMs from the rules for members."""

from __future__ import annotations

import re
from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.guard.disruption import read_records
from controller.core.model.reasons import Reason
from controller.core.model.roles import read_list
from controller.core.model.steps import Create, Delete, Operate, Victim
from controller.spec.values import Action, Process
from providers.base import PowerState, ProvisioningState

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping
    from datetime import datetime

    from controller.core.guard.proposal import Proposal
    from controller.core.model.observed import Member, Observed
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet

_TAG = "evenkeel-warm"
_ENTRY = re.compile(r"([0-9]{1,8})(d?k?(?:n|-|\+(?:[0-9a-z]{5})?)?)")
_OFF = frozenset({PowerState.DEALLOCATED, PowerState.DEALLOCATING})
_LEAVING = frozenset(
    {ProvisioningState.DELETING, ProvisioningState.FAILED, ProvisioningState.CANCELED}
)


def for_members(fleet: Fleet, observed: Observed, plan: Plan) -> tuple[Observed, Plan]:
    """Return observation and plan without warm VMs. A member that goes into a warm pool counts as deleted by a scale-in."""
    before, after = _entries(observed, plan)
    if fleet.absent or not (before or after):
        return observed, plan
    warm = {
        one.name
        for one in observed.members
        if _is_ours(one)
        and (
            _key(one.name) in before
            or (_key(one.name) in after and one.instance.power_state in _OFF)
        )
    }
    members = tuple(one for one in observed.members if one.name not in warm)
    taken = tuple(
        Victim(one.name, "") for one in members if _is_ours(one) and _key(one.name) in after
    )
    steps = [step for step in plan.steps if step.reason is not Reason.WARM_POOL]
    steps += [Delete(Reason.SCALE_IN, taken, inferred=False)] if taken else []
    return replace(observed, members=members), replace(plan, steps=tuple(steps))


def check(proposal: Proposal) -> Iterator[str]:
    """Only listed VMs are created, started, deallocated or deleted for a warm pool, and no more than the spec wants."""
    rest = proposal.without_quarantine
    fleet, observed, plan, now = rest.fleet, rest.observed, rest.plan, rest.now
    steps = [step for step in plan.steps if step.reason is Reason.WARM_POOL]
    if not steps:
        return
    before, after = _entries(observed, plan)
    ours = {member.name: member for member in observed.members if _is_ours(member)}
    for step in steps:
        if isinstance(step, Delete):
            yield from _deletions(step, ours, after)
        elif isinstance(step, Create) and after.get(_key(step.instance)) != "n":
            yield f"{step.instance} would be created for the warm pool without being listed"
        elif isinstance(step, Operate):
            why = _objection(step, ours.get(step.instance), before, after)
            why = why or _prohibition(fleet, step, ours[step.instance], before, now)
            if why:
                yield f"{step.instance} would get the request to {step.what}, but {why}"
    yield from _numbers(fleet, observed, plan)


def _deletions(step: Delete, ours: Mapping[str, Member], after: Mapping[str, str]) -> Iterator[str]:
    for name in (victim.instance for victim in step.victims):
        is_off = name in ours and ours[name].instance.power_state in _OFF
        if not (is_off and _key(name) in after):
            yield f"{name} would be deleted as a warm VM, but is not one"


def _objection(
    step: Operate, member: Member | None, before: Mapping[str, str], after: Mapping[str, str]
) -> str | None:
    if member is None or step.action not in {Action.START, Action.DEALLOCATE}:
        return "that is not a valid request for a warm VM of this fleet"
    key, is_start = _key(member.name), step.action is Action.START
    if ("+" if is_start else "-") not in after.get(key, ""):
        return "the scale set would not record that"
    is_warm = member.instance.power_state in _OFF
    return "it is not deallocated" if is_start and not is_warm and key not in before else None


def _prohibition(
    fleet: Fleet, step: Operate, member: Member, before: Mapping[str, str], now: datetime
) -> str | None:
    if step.action is Action.START:
        is_suspended = any(
            one.process is Process.CREATE and one.until > now for one in fleet.suspensions
        )
        return "creations are suspended" if is_suspended else None
    by_spec = (hold for name, hold in fleet.holds.items() if name.lower() == member.name.lower())
    if any(one and (one.until is None or one.until > now) for one in (member.hold, *by_spec)):
        return "it is held"
    is_undrained = fleet.drain is not None and before.get(_key(member.name)) == "n"
    return "it is not drained" if is_undrained else None


def _numbers(fleet: Fleet, observed: Observed, plan: Plan) -> Iterator[str]:
    """No warm pool gets more VMs than the spec wants, no more are started than are desired, and all fit into the scale set."""
    before, after = _entries(observed, plan)
    remaining = [member for member in observed.members if _remains(member, plan)]
    created = Counter(step.pool for step in plan.creates if step.reason is Reason.WARM_POOL)
    requests = {
        step.instance: step.action for step in plan.operations if step.reason is Reason.WARM_POOL
    }
    marked = set(read_records(observed))
    for pool in fleet.pools:
        members = [member for member in remaining if (member.pool or "") == pool.name]
        warm = created[pool.name] + sum(_stays_warm(member, after) for member in members)
        wanted_warm = pool.autoscale.warm_members if pool.autoscale else 0
        if created[pool.name] and warm > wanted_warm:
            yield f"the warm pool would have {warm} VMs, which is more than the spec wants"
        started = {member.name for member in members if requests.get(member.name) is Action.START}
        # A VM that is being replaced shares its place with its successor.
        succeeded = {member.instance.tags.get("evenkeel-replaces") for member in members} & marked
        staying = (member for member in members if member.name not in succeeded)
        active = sum(member.name in started or _is_active(member, before) for member in staying)
        if started and active > pool.count:
            yield f"{active} VMs would run after warm ones are started; {pool.count} are desired"
    limit = 600 if fleet.managed_image else 1000
    if created and len(observed.members) + len(plan.creates) > limit:
        yield "the warm pool would exceed Azure's limit for a scale set"


def _remains(member: Member, plan: Plan) -> bool:
    """Whether a VM of the fleet has not failed, and is not deleted."""
    is_leaving = member.name in plan.victims or member.instance.provisioning_state in _LEAVING
    return member.owned and not is_leaving


def _stays_warm(member: Member, after: Mapping[str, str]) -> bool:
    """Whether ``evenkeel-warm`` lists a VM after the plan, and not as being started."""
    entry = after.get(_key(member.name))
    return _is_ours(member) and entry is not None and "+" not in entry


def _is_active(member: Member, before: Mapping[str, str]) -> bool:
    """Whether a VM runs and is not in a warm pool."""
    return _key(member.name) not in before and member.instance.power_state is PowerState.RUNNING


def _entries(observed: Observed, plan: Plan) -> tuple[dict[str, str], dict[str, str]]:
    """Return what follows each serial number in ``evenkeel-warm``, before and after the plan."""
    before, after = (
        {one[1].lstrip("0"): one[2] for one in map(_ENTRY.fullmatch, text.split()) if one}
        for text in (read_list(observed, _TAG), read_list(observed, _TAG, dict(plan.records)))
    )
    return before, after


def _is_ours(member: Member) -> bool:
    is_deleting = member.instance.provisioning_state is ProvisioningState.DELETING
    return member.owned and not member.adopted and not is_deleting


def _key(name: str) -> str:
    return name.rpartition("-")[2].lstrip("0")
