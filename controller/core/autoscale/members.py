"""What the autoscaler needs to know about the VMs of a pool, above all for which of them it adds others."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.disruption import marking
from controller.core.disruption.work import needs_substitute
from controller.core.model.autoscale import Members
from controller.core.model.availability import Answer, AvailabilitySource
from controller.core.model.tags import REPLACES, SUBSTITUTE_FOR
from controller.core.protection import limits
from controller.core.zone_loss import lost

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.spec.values import Pool


def members_of(
    context: PlanningContext, pool: Pool, existing: int, highest: int, starting: Collection[str]
) -> Members:
    """Describe the VMs of a pool. Those in ``starting`` have not served since they were created or started."""
    fleet = context.fleet
    stuck = _stuck(context, pool, starting)
    zones = len(context.topology.eligible)
    in_one_zone = max(context.domains(stuck).values(), default=0)
    is_zone_lost = zones > 1 and 2 * in_one_zone > len(stuck)
    is_meltdown = limits.is_meltdown(fleet, context.by_phase)
    return Members(
        existing=existing,
        stuck=len(stuck),
        meltdown=is_meltdown and not limits.overridden(fleet.limits, "meltdown", context.now),
        frozen=fleet.is_frozen,
        highest=highest,
        zones=zones,
        lost_with_zone=in_one_zone if is_zone_lost else 0,
        is_being_replaced=existing < highest and _is_being_replaced(context, pool),
    )


def takes_load(context: PlanningContext, member: Member) -> bool:
    """Whether the value of a VM is a part of the demand, and no other VM is needed for it.

    If a hook or metric confirms hardly any VM, it would confirm no added one either, and must not hide the demand.
    """
    found, serves = context.availability[member.name], context.serving[member.name]
    is_source_broken = found.is_unheard and found.source is not AvailabilitySource.AZURE
    return serves is Answer.YES or (serves is Answer.UNKNOWN and is_source_broken)


def _stuck(context: PlanningContext, pool: Pool, starting: Collection[str]) -> list[Member]:
    """Return the VMs that are down, and for which nothing else makes up."""
    members = context.members_of(pool, context.by_phase.active)
    down = [
        member for member in members if member.name not in starting if _is_down(context, member)
    ]
    if not down:
        return []  # Each sample of a metric comes here, and the selection of work is half a plan.
    excused = {*_in_work(context), *_paired(context), *_in_failed_zone(context)}
    return [member for member in down if member.name not in excused]


def _is_down(context: PlanningContext, member: Member) -> bool:
    """Whether a VM is unavailable, unknown or drained."""
    found = context.availability[member.name]
    is_out = found.is_unknown or context.serving[member.name] is Answer.NO
    return is_out and not (found.is_starting or takes_load(context, member))


def _in_work(context: PlanningContext) -> Iterator[str]:
    """Yield the VMs that Evenkeel is replacing, restarting or removing.

    One that a person takes out of service counts only once that is done: a higher count would raise the floor, and undo it.
    """
    selection = marking.select(context)
    if not context.fleet.is_frozen:
        yield from (candidate.member.name for candidate in selection.new)
    works = (*selection.active, *marking.drains_before_requests(context))
    yield from (work.member.name for work in works)
    records = context.disruption_records.items()
    yield from (name for name, record in records if record.serves_if_needed)


def _paired(context: PlanningContext) -> Iterator[str]:
    """Yield the VMs that have a successor or substitute, and those of these whose original does the work."""
    for member in context.by_phase.active:
        replaced = member.instance.tags.get(REPLACES, "")
        # A successor keeps its tag, so only the record tells that the replacement is still in progress.
        record = context.disruption_records.get(replaced)
        is_successor = record is not None and needs_substitute(
            context, record.reason, record.action
        )
        original = replaced if is_successor else member.instance.tags.get(SUBSTITUTE_FOR, "")
        if original in context.serving:
            yield member.name if _holds_place(context, original) else original


def _holds_place(context: PlanningContext, name: str) -> bool:
    """Whether a VM serves, or is only drained for its replacement. A higher count would undo that drain, and then fall again."""
    record = context.disruption_records.get(name)
    is_replaced = record is not None and record.asks_for_successor and not record.stays_drained
    return (context.health if is_replaced else context.serving)[name] is Answer.YES


def _in_failed_zone(context: PlanningContext) -> Iterator[str]:
    """Yield the VMs that ``zoneLoss: Grow`` makes up for, also during its grace period: they would be added twice."""
    if context.fleet.grows_after_zone_loss:
        yield from context.lost
        yield from (member.name for down in lost.failed_zones(context).values() for member in down)


def _is_being_replaced(context: PlanningContext, pool: Pool) -> bool:
    """Whether VMs of a pool may be missing only until their successors are created."""
    # The last VM of a rollout may have been deleted first. Nothing tells its pool any more.
    if context.memory.scaling.members - context.serving.keys():
        return True
    selection = marking.select(context)
    changing = (
        *context.by_phase.deleting,
        *(work.member for work in selection.active),
        *(candidate.member for candidate in selection.new),
        *(candidate.member for candidate, _ in selection.pending),
    )
    return bool(context.members_of(pool, changing))
