"""``spec.operations``: actions that are taken once on each VM, in the order of the spec and of the serial numbers or domains.

A VM that is protected, off, warm, in quarantine or busy with something else is passed over, and gets the operation later.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.context.planning_context import once_per_context
from controller.core.disruption import maintenance
from controller.core.disruption.candidate import Candidate, Effect, begun
from controller.core.disruption.operations_record import (
    Reach,
    key_of_operation,
    needs_of,
    read_operations,
    tag_value,
)
from controller.core.disruption.order import has_several_places
from controller.core.lifecycle import tag_copies
from controller.core.model.availability import Phase, classify
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.serials import serial_of
from controller.core.model.tags import NEEDS
from controller.core.protection import disruption_blockers
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.model.observed import Member
    from controller.spec.values import FleetOperation

MAX_PASSED = 20
"""How many VMs can be passed over at a time. The tag ``evenkeel-operation`` has to list them."""

_LATER = Blocked(Prevented.BUDGET, "other VMs come first")
_TOO_MANY = Blocked(
    Prevented.BUDGET, f"{MAX_PASSED} VMs that come first cannot get the operation now"
)


def find_operations(context: PlanningContext) -> Iterator[Candidate]:
    """Yield the VMs on which an operation of the spec is in progress, or is still to be made."""
    requested = {
        one.name: (one, record)
        for one, record in begun(context, Reason.OPERATION)
        if record.acted_at
    }
    yield from filter(
        None, (_in_progress(context, one, record) for one, record in requested.values())
    )
    untagged = _untagged_outside_service(context)
    beyond = _beyond_the_list(context, untagged)
    hindered = sum(bool(tag_copies.obstacle(context, vm, {NEEDS: ""})) for vm in untagged)
    for position, (member, operation) in enumerate(_in_turn(context)):
        if member.name in requested:
            continue
        found = replace(_candidate(member, operation.action, operation.id), position=position)
        found = maintenance.unless_broken(context, found)
        if obstacle := _obstacle(context, member, operation.action):
            found = found.hindered(obstacle, Effect.FORBIDS)
            hindered += 1
        elif hindered > MAX_PASSED:
            found = found.hindered(_TOO_MANY, Effect.DELAYS, needs_person=True)
        elif member.name in beyond or context.availability[member.name].is_starting:
            found = found.hindered(_LATER, Effect.DELAYS)
        yield found


def _in_turn(context: PlanningContext) -> Sequence[tuple[Member, FleetOperation]]:
    """Return the VMs in the order in which they get their next operation. With several at a time, one domain follows the other."""
    if not has_several_places(context.fleet):
        return _next_operations(context)
    position, domain_of = context.fleet.operations.index, context.topology.domain_of
    return sorted(_next_operations(context), key=lambda its: (position(its[1]), domain_of(its[0])))


def _beyond_the_list(context: PlanningContext, outside: Sequence[Member]) -> set[str]:
    """Return the VMs that must wait, because the scale set could not list all with a lower number whose own tags say nothing."""
    passed, found = len(outside), set()
    for member, operation in _next_operations(context):
        if passed > MAX_PASSED:
            found.add(member.name)
        passed += key_of_operation(operation) not in needs_of(member)
    return found


def _untagged_outside_service(context: PlanningContext) -> list[Member]:
    """Return the warm and other VMs that will be passed over, and that the scale set must list until their own tags say so."""
    found = {
        member.name: member
        for operation in context.fleet.operations
        for member in _remaining(context, operation)
        if key_of_operation(operation) not in needs_of(member)
    }
    for member in context.by_phase.active if found else ():
        found.pop(member.name, None)
    return list(found.values())


def _candidate(member: Member, action: Action, name: str) -> Candidate:
    why = f"spec.operations asks for it: {name}" if name else "spec.operations asked for it"
    return Candidate(member, Reason.OPERATION, why, action, is_scheduled=True)


def _in_progress(
    context: PlanningContext, member: Member, record: DisruptionRecord
) -> Candidate | None:
    asking = _asking(context, member, record.action)
    if maintenance.failed_patches(context, member, record):
        # An operation with a new id is the way to try again, so only one that the VM has had stops there.
        reach, serial = _reach(context), _serial(member)
        asking = [one for one in asking if not reach[key_of_operation(one)].is_needed(serial)]
    found = maintenance.unfinished(
        context, _candidate(member, record.action, asking[-1].id if asking else ""), record
    )
    # Removing the operation from the spec ends the wait for a VM that it has broken.
    return found if found and (asking or found.effect is Effect.NONE) else None


def _asking(context: PlanningContext, member: Member, action: Action) -> list[FleetOperation]:
    return [
        one for one in context.fleet.operations if one.action is action and _includes(one, member)
    ]


def _includes(operation: FleetOperation, member: Member) -> bool:
    names = operation.members
    return not member.adopted and (
        names is None or member.name.lower() in {name.lower() for name in names}
    )


def _obstacle(context: PlanningContext, member: Member, action: Action) -> Blocked | None:
    """Return why a VM is passed over for now."""
    found = disruption_blockers.protection(
        context, member, action
    ) or disruption_blockers.switched_off(context, member)
    record = context.disruption_records.get(member.name)
    phase = classify(member.instance, context.now)
    if found := found or maintenance.off_after_failure(context, member):
        return found
    is_busy = record is not None and record.reason not in {Reason.OPERATION, Reason.DRAIN_ENDED}
    if (
        record
        and record.reason is Reason.MAINTENANCE
        and record.acted_at
        and not record.has_no_traffic
    ):
        # The record stays for a day after the maintenance if Azure still offers it.
        is_busy = maintenance.is_unfinished(context, member, record)
    return (
        Blocked(Prevented.IN_PROGRESS, "other work on it comes first")
        if is_busy or phase is Phase.CREATING
        else None
    )


@once_per_context
def _reach(context: PlanningContext) -> Mapping[str, Reach]:
    """Return how far each operation of the spec is, by its key."""
    recorded = read_operations(context.observed)
    found = {
        key: recorded.get(key) or _unrecorded(context)
        for key in map(key_of_operation, context.fleet.operations)
    }
    for member, record in begun(context, Reason.OPERATION):
        if record.acted_at is None and context.disruption_records[member.name].acted_at is not None:
            serial = serial_of(member.name) or 0
            keys = map(key_of_operation, reversed(_asking(context, member, record.action)))
            if key := next((key for key in keys if not found[key].is_needed(serial)), None):
                found[key] = found[key].again(serial)
    return found


def _unrecorded(context: PlanningContext) -> Reach:
    """A new operation includes all present VMs. After a loss of the scale set's tags, one that no VM asks for has ended."""
    if context.observed.serials is None:
        return Reach()
    return Reach(0, context.open_serials.serials.next - 1)


def _remaining(context: PlanningContext, operation: FleetOperation) -> Sequence[Member]:
    """Return all VMs that still need an operation, whatever their role or power state, by serial number."""
    key = key_of_operation(operation)
    is_maintenance = operation.action is Action.PERFORM_MAINTENANCE

    def find(facts: PlanningContext) -> Sequence[Member]:
        reach = _reach(facts)[key]
        found = (
            member
            for member in (() if reach.is_complete else facts.observed.managed)
            if reach.is_needed(_serial(member))
            and _includes(operation, member)
            and classify(member.instance, facts.now) is not Phase.DELETING
            and (not is_maintenance or maintenance.is_offered(facts, member))
        )
        return sorted(found, key=_serial)

    return context.cached((_remaining, key), find)


def _serial(member: Member) -> int:
    return serial_of(member.name) or 0


@once_per_context
def _next_operations(context: PlanningContext) -> Sequence[tuple[Member, FleetOperation]]:
    """Return each VM in service that needs an operation with the first that it needs, in the order in which they get it."""
    found: dict[str, tuple[Member, FleetOperation]] = {}
    for operation in context.fleet.operations:
        for member in _remaining(context, operation):
            found.setdefault(member.name, (member, operation))
    active = {member.name for member in context.by_phase.active} if found else set()
    return [pair for name, pair in found.items() if name in active]


def _requested(context: PlanningContext, draft: PlanDraft, operation: FleetOperation) -> set[int]:
    """Return the serial numbers of the VMs for which the plan requests an operation."""
    names = tag_copies.operated_vms(draft)
    return {
        _serial(member)
        for member, its in _next_operations(context)
        if its is operation and member.name in names
    }


def new_tag_value(context: PlanningContext, draft: PlanDraft) -> str:
    """Return the value of ``evenkeel-operation`` after the requests of the plan."""
    entries = dict(_reach(context))
    for operation in context.fleet.operations:
        key, remaining = key_of_operation(operation), _remaining(context, operation)
        # VMs that are missing may only be missing in the list.
        if done := _requested(context, draft, operation):
            entries[key] = entries[key].after(done, [*map(_serial, remaining)])
        elif not remaining and len(context.by_phase.active) >= context.fleet.count:
            entries[key] = Reach()
    # Other operations stay on record, so that undoing an edit neither repeats nor ends them.
    others = {
        key: one for key, one in read_operations(context.observed).items() if key not in entries
    }
    return tag_value(context.observed, entries | others)


def outdated_tags(
    context: PlanningContext, draft: PlanDraft
) -> Iterator[tuple[Member, str | None]]:
    """Yield the VMs whose tag ``evenkeel-needs`` is wrong after the requests of the plan, with its new value."""
    needs: dict[str, set[str]] = {}
    for operation in context.fleet.operations:
        done = _requested(context, draft, operation)
        for member in _remaining(context, operation):
            if _serial(member) not in done:
                needs.setdefault(member.name, set()).add(key_of_operation(operation))
    removed = read_operations(context.observed).keys() - _reach(context).keys()
    for member in context.observed.managed:
        if member.name in needs or NEEDS in member.instance.tags:
            present = set(needs_of(member))
            wanted = needs.get(member.name, set()) | (present & removed)
            if wanted != present and classify(member.instance, context.now) is not Phase.DELETING:
                yield member, " ".join(sorted(wanted)) or None
