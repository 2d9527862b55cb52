"""Checks and sentences that the actions for single VMs share."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.disruption import disruption_records, remaining_budget
from controller.core.disruption.backend_pool_tag import recorded_pools
from controller.core.disruption.quarantine_record import read_entries
from controller.core.model.availability import Phase, classify
from controller.core.model.reasons import Reason
from controller.core.model.suggestions import suggest
from controller.core.model.tags import LEAVING
from controller.core.placement.network_preflight import backend_pools_in
from controller.core.protection.data_disks import data_disks_deleted_with
from controller.core.rollout import advance
from controller.engine.actions.requests import ActionError
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.model.observed import Member

WHO_ACTS = f"The daemon starts within a minute. Without a daemon, run {suggest('reconcile --until-converged')}."

DELETE_DISKS = "to delete these disks and their data, add --delete-data-disks"

_SPARE = 48
"""Characters of ``evenkeel-leaving`` that requests leave free.

A disruption record grows when its turn comes, and repairs need records, too.
"""


def find_member(
    context: PlanningContext,
    name: str,
    *,
    must_stay: bool = True,
    may_be_warm: bool = False,
    may_be_quarantined: bool = False,
) -> Member:
    """Return a managed VM by its name. Raises ``ActionError``; with ``must_stay`` also if it is being deleted."""
    title = context.fleet.title
    found = next(
        (one for one in context.observed.members if one.name.lower() == name.lower()), None
    )
    if found is None:
        raise ActionError(f"fleet {title} has no VM {name}")
    if not found.owned:
        raise ActionError(
            f"{name} is in the scale set of fleet {title}, but is not managed by it",
            hint=f"to manage it, add it to spec.adopt of {title}",
        )
    if found in context.observed.warm and not may_be_warm:
        count = sum(pool.count - pool.spare_in_force for pool in context.fleet.pools) + 1
        raise ActionError(
            f"{found.name} is in the warm pool of fleet {title}, so only a scale-out starts it",
            hint=f"to add a VM: {suggest('scale --for 1h', title, more=['--min', str(count)])}",
        )
    if found in context.observed.quarantined and not (may_be_warm or may_be_quarantined):
        raise ActionError(
            f"{found.name} is in quarantine",
            hint=f"to put it back into service: {suggest('quarantine --cancel', title, found.name)}",
        )
    if must_stay and classify(found.instance, context.now) is Phase.DELETING:
        raise ActionError(f"{found.name} is being deleted")
    return found


def has_room(context: PlanningContext, wanted: Sequence[DisruptionRecord]) -> bool:
    """Whether ``evenkeel-leaving`` has room for these disruption records, also when the work on their VMs advances."""
    members = {disruption_records.key_of(one): one for one in context.observed.owned}

    def length(record: DisruptionRecord) -> int:
        grows = record.key in members and record.reason is not None and not record.waits
        return max(
            len(record.text) + 1,
            remaining_budget.full_length(context, members[record.key], record.action)
            if grows
            else 0,
        )

    before = sum(map(length, disruption_records.read_records(context.observed)))
    return sum(map(length, wanted)) <= max(before, remaining_budget.tag_room(context) - _SPARE)


def records_value(context: PlanningContext, wanted: Sequence[DisruptionRecord]) -> dict[str, str]:
    """Return the tag ``evenkeel-leaving`` with these disruption records. Raises ``ActionError`` if it has no room for them."""
    if not has_room(context, wanted):
        raise ActionError(
            f"too many VMs of {context.fleet.title} have requests: the tag {LEAVING} is full",
            hint="wait until some are carried out, or withdraw some with --cancel",
        )
    return {LEAVING: disruption_records.format_records(wanted)}


def with_record(
    context: PlanningContext, member: Member, record: DisruptionRecord | None
) -> dict[str, str]:
    """Return the tag ``evenkeel-leaving`` with another disruption record in place of that of a VM, or without it."""
    key = disruption_records.key_of(member)
    found = (
        record if one.key == key else one
        for one in disruption_records.read_records(context.observed)
    )
    return {LEAVING: disruption_records.format_records(filter(None, found))}


def find_request(context: PlanningContext, member: Member) -> DisruptionRecord | None:
    """Return the disruption record of a VM as a command sees it: a request that a scale-in has deferred still stands."""
    record = context.disruption_records.get(member.name)
    return record and record.as_requested


def overridden(context: PlanningContext, member: Member, action: Action) -> Iterator[str]:
    """Say which request for a VM is lost by a new one: each VM has one disruption record."""
    record = find_request(context, member)
    quarantine = read_entries(context.observed).get(disruption_records.key_of(member))
    if quarantine and quarantine.is_draining and action is not Action.DRAIN:
        yield f"This takes the place of the quarantine of {member.name}."
    if (
        record is None
        or record.action is action
        or record.acted_at
        or record.action is Action.DRAIN
        or (record.drained_at and record.is_by_person and not record.waits)
    ):
        return
    if record.is_command or record.reason is Reason.OPERATION:
        yield f"This takes the place of the earlier request for {member.name} ({record.action})."


def lost_zone(context: PlanningContext, member: Member) -> Iterator[str]:
    """Say that the spec asks for the replacement of a VM, which no command ends."""
    if (zone := member.instance.zone) in context.fleet.lost_zones:
        yield f"{member.name} is still to be replaced, and other work on it waits, while identity.lostZones names zone {zone}."


def next_pass(context: PlanningContext) -> str:
    """Say when a recorded request is carried out."""
    if advance.is_stopped(context):
        return f"Nothing happens while {context.fleet.title} is paused or its spec removes it."
    return WHO_ACTS


def data_disks_at_risk(member: Member) -> str | None:
    """Say which data disks would be deleted with a VM; None if certainly none."""
    disks = data_disks_deleted_with(member.instance)
    if disks is None:
        return "its disks are unknown"
    return f"its data disks would be deleted with it: {', '.join(disks)}" if disks else None


def traffic_warning(context: PlanningContext, member: Member) -> Iterator[str]:
    """Warn if a drain cannot stop the traffic of a VM."""
    pool, drain = context.pools.get(member.name), context.fleet.drain
    template = member.template or (pool.template if pool else None)
    has_pool = recorded_pools(context.fleet, member) or (template and backend_pools_in(template))
    if not has_pool and not (drain and drain.hooks):
        yield "Warning: it has no backend pool and the spec has no drain.hooks, so its traffic does not stop."
