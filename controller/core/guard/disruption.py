"""The guard's rules about VMs that are replaced, drained or restarted. It reads the tags with the disruption records on its own."""

from __future__ import annotations

import re
from collections import Counter
from typing import TYPE_CHECKING

from controller.core.guard import stateful
from controller.core.model.availability import Phase, classify
from controller.core.model.reasons import Reason
from controller.core.model.spot_notices import NoticeType
from controller.spec.values import Action
from providers.base import PowerState
from providers.documents import mapping_in, mappings_in

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.guard.proposal import Proposal
    from controller.core.model.observed import Member, Observed
    from controller.core.model.steps import Operate, Plan
    from controller.spec.values import Fleet

_WITHOUT_RECORD = frozenset(
    {Reason.SCALE_IN, Reason.POOL_REMOVED, Reason.TOMBSTONE, Reason.FAILED_CREATE, Reason.EVICTED}
)
_WITHOUT_DRAIN = frozenset({Reason.TOMBSTONE, Reason.FAILED_CREATE, Reason.EVICTED})
_UNASKED = frozenset(
    {
        Reason.DRIFTED,
        Reason.EXPIRED,
        Reason.FAILED,
        Reason.UNHEALTHY,
        Reason.STOPPED,
        Reason.MISPLACED,
        Reason.SPOT_RETURN,
    }
)
_TAGS = ("evenkeel-leaving", "evenkeel-leaving-2", "evenkeel-leaving-3", "evenkeel-leaving-4")
# Capital letters are requests that wait.
_ENTRY = re.compile(r"([^:]+(?=:)|\d+):?([A-Za-z].*)")
_REPLACEMENT = re.compile(r"[aufdepsn](?!/)")
_WITH_SUBSTITUTE = re.compile(r"[aufdepsn](?!/)|[om]/")


def check(proposal: Proposal) -> Iterator[str]:
    """A VM is replaced, drained or restarted only if the scale set already named it for that when it was observed."""
    members = proposal.for_members
    fleet, observed, plan = members.fleet, members.observed, members.plan
    records = read_records(observed)
    for name in sorted(replaced_names(plan)):
        if not _REPLACEMENT.match(records.get(name, "")):
            yield f"{name} would be replaced, but the scale set does not name it yet"
    for step in plan.operations:
        record = records.get(step.instance, "")
        is_recorded = record[:1].islower() and record[1:2] == "/"
        if not (is_recorded or _starts_held_vm(observed, step)):
            yield f"{step.instance} would get the request to {step.what}, but the scale set does not name it yet"
    for change in plan.traffic:
        if change.stops and "@" not in records.get(change.instance, ""):
            yield f"{change.instance} would be drained, but the scale set does not record that yet"
    if fleet.drain is not None:
        yield from _undrained(observed, plan, records)


def check_adopted(proposal: Proposal) -> Iterator[str]:
    """Rollouts, repair and rebalancing touch an adopted VM only if the spec allows it, and never change it in place or lose its data."""
    fleet, plan = proposal.fleet, proposal.plan
    adopted = {vm.name: vm for vm in proposal.observed.owned if vm.adopted}
    deletes = (step for step in plan.deletes if step.reason in _UNASKED)
    replaced = {victim.instance for step in deletes for victim in step.victims} & adopted.keys()
    operations = [step for step in plan.operations if step.instance in adopted]
    repaired = {step.instance for step in operations if step.reason in _UNASKED}
    for name in () if fleet.replaces_adopted else sorted(replaced | repaired):
        yield f"{name} would be replaced or repaired, but it is adopted and adoptionPolicy is Keep"
    for step in operations:
        if step.action is Action.UPDATE:
            yield f"{step.instance} would be changed in place, but it is adopted"
    for name in () if fleet.update.discards_data_disks else sorted(replaced):
        document = adopted[name].instance.document
        disks = mappings_in(mapping_in(document or {}, "storageProfile"), "dataDisks")
        if document is None or any(disk.get("deleteOption") == "Delete" for disk in disks):
            yield f"{name} would be replaced, but it is adopted and may have data disks that go with it"


def _starts_held_vm(observed: Observed, step: Operate) -> bool:
    """Whether a request starts a deallocated VM that Evenkeel itself holds. That takes nothing out of service."""
    return step.action is Action.START and any(
        vm.name == step.instance and vm.instance.power_state is PowerState.DEALLOCATED
        for vm in observed.owned
        if vm.hold and vm.hold.owner == "evenkeel"
    )


def _undrained(observed: Observed, plan: Plan, records: dict[str, str]) -> Iterator[str]:
    names = {
        one.instance
        for step in plan.deletes
        if step.reason not in _WITHOUT_DRAIN
        for one in step.victims
    }
    names = names | {step.instance for step in plan.operations if step.action is not Action.UPDATE}
    for member in observed.owned:
        is_running = member.instance.power_state is PowerState.RUNNING
        if member.name in names and is_running and "@" not in records.get(member.name, ""):
            yield f"{member.name} would be deleted or restarted without a drain"


def replaced_names(plan: Plan) -> set[str]:
    """Return the VMs that a plan deletes because others replace them."""
    return {
        one.instance
        for step in plan.deletes
        if step.reason not in _WITHOUT_RECORD
        for one in step.victims
    }


def restarted_names(plan: Plan) -> set[str]:
    """Return the VMs whose service a request of a plan interrupts."""
    harmless = {Action.UPDATE, Action.START}
    return {step.instance for step in plan.operations if step.action not in harmless}


def read_records(observed: Observed) -> dict[str, str]:
    """Return the disruption record of each VM without its key, by name."""
    found = observed.scale_set.tags if observed.scale_set else {}
    entries = (_ENTRY.fullmatch(one) for name in _TAGS for one in found.get(name, "").split())
    records = {one[1].lower().lstrip("0"): one[2] for one in reversed([*entries]) if one}
    return {
        one.name: records[key]
        for one in observed.owned
        if records and (key := key_of(one)) in records
    }


def is_preempted(observed: Observed, member: Member) -> bool:
    """Whether a VM has reported that Azure is about to evict it."""
    notices = observed.notices.by_vm if observed.notices else {}
    return notices.get(member.instance.unique_id or "") is NoticeType.PREEMPT


def allowed_surplus(fleet: Fleet, observed: Observed) -> Counter[str]:
    """Return by how many VMs each pool may exceed its replicas while others are replaced or restarted."""
    if fleet.identity:
        return stateful.surplus(fleet, observed)
    records = {
        name: record
        for name, record in read_records(observed).items()
        if _WITH_SUBSTITUTE.match(record)
    }
    marked = [
        one
        for one in observed.owned
        if one.name in records
        and classify(one.instance, observed.observed_at) is not Phase.DELETING
    ]
    present = Counter(one.pool or "" for one in marked)
    # A drain that does not end gives up its place in the budget, and its VM has a substitute.
    drained = sum("@" in records[one.name] for one in marked) if fleet.drain else 0
    surge = fleet.update.max_surge
    pools = {
        pool.name: max(
            1, (pool.count * surge.number + 99) // 100 if surge.is_percentage else surge.number
        )
        for pool in fleet.pools
    }
    # VMs of a renamed pool may belong to any.
    others = sum(number for name, number in present.items() if name not in pools)
    return Counter(
        {name: min(present[name] + others, most + drained) for name, most in pools.items()}
    )


def allowed_missing(fleet: Fleet) -> int:
    """Return how many VMs may be missing while others are replaced."""
    share = fleet.update.max_unavailable
    if share is None or not share.is_percentage:
        return share.number if share else 0
    least = 1 if fleet.identity else 0
    return sum(max(least, pool.count * share.number // 100) for pool in fleet.pools)


def key_of(member: Member) -> str:
    """Return how the tags of the scale set name a VM."""
    number = member.name.rpartition("-")[2]
    is_numbered = number.isdecimal() and not member.adopted
    return str(int(number)) if is_numbered else member.name.lower().lstrip("0")
