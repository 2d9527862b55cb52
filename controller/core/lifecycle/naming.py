"""Name new VMs: first after open serial numbers without a VM, then after new ones."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from functools import partial
from itertools import chain, count, product, repeat
from typing import TYPE_CHECKING

from controller.core.context.planning_context import Source
from controller.core.gate.kept_promises import being_replaced
from controller.core.lifecycle import failed_instances
from controller.core.lifecycle.pool_changes import former_names
from controller.core.model import serials
from controller.core.model.reasons import Reason
from controller.core.model.serials import member_name
from controller.core.model.steps import Create, Reservation
from controller.core.model.tags import REPLACES
from controller.core.model.topology import FAULT_DOMAIN, ZONE
from controller.core.rollout.versions import digest_of
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.core.placement.placement import PlacementChoice, PlacementResult
    from controller.core.placement.spread import Cell
    from controller.spec.values import Pool

_FROM_SPEC, _SCALE_OUT = Source(), Reason.SCALE_OUT


def add_creations(context: PlanningContext, draft: PlanDraft) -> None:
    """Add a step for each VM that the draft has placed."""
    draft.add_steps(creations(context, draft.placed, draft.deleted, draft.started))


def creations(
    context: PlanningContext,
    placed: Sequence[tuple[Pool, PlacementResult]],
    deleted: Sequence[Member] = (),
    started: Sequence[Member] = (),
) -> list[Create]:
    """Return a step with a name for each placed VM. The plan deletes the VMs ``deleted``, and takes ``started`` from warm pools."""
    if not placed:
        return []
    steps: list[Create] = []
    names = _names(context, sum(len(choices.choices) for _, choices in placed))
    failed = {member.name for member in context.by_phase.failed}
    active = (*context.by_phase.active, *started)
    for pool, choices in placed:
        replaced = [
            member
            for member in (*deleted, *context.decisions.undeleted_failures)
            if context.pools[member.name] is pool and member.name in failed
        ]
        marked = _without_successor(context, pool, active, choices.choices, len(replaced))
        is_special = any(choice.is_earlier or choice.is_move for choice in choices.choices)
        if not (replaced or marked or is_special):
            steps += _additions(context, pool, choices.choices, names)
            continue
        # Only the tag of a substitute tells a later scale-in which VMs are surplus.
        substitutes = min(len(marked), _lacking_substitutes(context, pool, active))
        matches = _matches(context, pool, choices.choices, replaced, marked, substitutes)
        # A VM beyond the count succeeds none, except a drained one that ``baseRegular`` needs.
        moves = (number for number, choice in enumerate(choices.choices) if choice.is_move)
        matches.update(
            zip(moves, context.members_of(pool, context.decisions.in_base), strict=False)
        )
        for number, choice in enumerate(choices.choices):
            steps.append(_create(context, pool, choice, next(names), matches.get(number)))
    former = former_names(context)
    return (
        [replace(step, former_pool=former.get(step.pool, "")) for step in steps]
        if former
        else steps
    )


def _matches(
    context: PlanningContext,
    pool: Pool,
    choices: Sequence[PlacementChoice],
    failed: list[Member],
    marked: list[Member],
    substitutes: int,
) -> dict[int, Member]:
    """Return the failed or marked VM that each new VM replaces, by its position among the choices.

    ``substitutes`` of the new VMs are for marked ones.
    """
    numbers = [number for number, choice in enumerate(choices) if not choice.is_move]
    placed = {number: choices[number].cell for number in numbers}
    found = _keeping_the_mix(context, placed, marked) if len(marked) <= substitutes else {}
    marked = [vm for vm in marked if vm not in found.values()]
    # A marked VM is kept unless its successor has a right place, and its own domain always is one.
    # VMs of the same priority are paired first, so that the Spot mix survives if one replacement is withdrawn.
    for any_priority, number in product((False, True), reversed(numbers)):
        cell = choices[number].cell
        at_home = [
            vm
            for vm in marked
            if context.topology.domain_of(vm) == cell.domain
            if any_priority or (vm.instance.priority is cell.priority and not _stays(context, vm))
        ]
        if at_home and number not in found and len(found) < substitutes:
            for_good = [vm for vm in at_home if not _stays(context, vm)]
            found[number] = _replaced_by(choices[number], for_good or at_home)
            marked.remove(found[number])
    others = {number: placed[number] for number in numbers if number not in found}
    returning = _in_vacant_places(context, pool, others)
    for number in returning[: len(failed)]:
        found[number] = _replaced_by(choices[number], failed)
    free = (number for number in others if number not in returning)
    lost = len(numbers) - substitutes
    for position, number in enumerate(free, len(returning)):
        if candidates := (failed or marked) if position < lost else marked:
            found[number] = _replaced_by(choices[number], candidates)
    return found


def _in_vacant_places(context: PlanningContext, pool: Pool, cells: Mapping[int, Cell]) -> list[int]:
    """Return the positions of the new VMs that take the places of VMs which were deleted first.

    If one also succeeded a VM of another domain, the place of that would be empty without a record, and be filled anywhere.
    """
    awaited, found = context.decisions.awaited, list[int]()
    vacant = Counter(awaited.vacant if awaited else ())
    for number, cell in cells.items():
        if vacant[pool.name, cell.domain]:
            vacant[pool.name, cell.domain] -= 1
            found.append(number)
    return found


def _keeping_the_mix(
    context: PlanningContext, cells: Mapping[int, Cell], marked: Sequence[Member]
) -> dict[int, Member]:
    """Pair each VM that is only restarted with a new VM of its own priority, by the position of that among the choices.

    That VM is deleted again. If it had the other priority, the successors that remain would change the Spot mix.
    """
    found: dict[int, Member] = {}
    is_mixed = len({cell.priority for cell in cells.values()}) > 1
    for vm in (vm for vm in marked if is_mixed and _stays(context, vm)):
        priority, home = vm.instance.priority, context.topology.domain_of(vm)
        alike = (number for number, cell in cells.items() if cell.priority is priority)
        free = [number for number in alike if number not in found]
        at_home = [number for number in free if cells[number].domain == home]
        if free:
            found[(at_home or free)[0]] = vm
    return found


def _additions(
    context: PlanningContext,
    pool: Pool,
    choices: Sequence[PlacementChoice],
    names: Iterator[tuple[str, bool]],
) -> list[Create]:
    """The usual case, as ``_create`` but faster: VMs from the template of the spec that replace none."""
    places = {cell: _place(context, cell) for cell in {one.cell for one in choices}}
    image_version = context.decisions.sources.get(pool.name, _FROM_SPEC).image_version
    steps = []
    # ``choices`` must come first, so that no name is skipped at their end.
    for one, (name, retry) in zip(choices, names, strict=False):
        (zone, inner), size, priority = places[one.cell], one.size.name, one.cell.priority
        steps.append(
            Create(
                name,
                pool.name,
                zone,
                inner,
                size,
                priority,
                _SCALE_OUT,
                one.why,
                one.runner_up,
                None,
                retry,
                "",
                image_version,
            )
        )
    return steps


def _place(context: PlanningContext, cell: Cell) -> tuple[str | None, int | None]:
    """Return the zone and the fault domain of a cell."""
    kind = context.topology.kind
    inner = cell.domain if kind == FAULT_DOMAIN else cell.fault_domain
    return cell.domain if kind == ZONE else None, int(inner) if inner else None


def _lacking_substitutes(context: PlanningContext, pool: Pool, active: Sequence[Member]) -> int:
    """Return how many more VMs of a pool are being replaced than were created in place of one that still exists."""
    if not context.decisions.replacing:
        return 0
    members = context.members_of(pool, active)
    names = {member.name for member in members}
    # The successor of a marked VM that still counts is not free for another one.
    taken = being_replaced(context) - context.decisions.replacing.keys()
    originals = names - taken
    substitutes = sum(member.instance.tags.get(REPLACES) in originals for member in members)
    return max(0, len(names & context.decisions.replacing.keys()) - substitutes)


def _without_successor(
    context: PlanningContext,
    pool: Pool,
    active: Sequence[Member],
    choices: Sequence[PlacementChoice],
    failed: int,
) -> list[Member]:
    """Return the VMs that are being replaced, have no successor yet, and may get one of the new VMs that ``failed`` ones leave."""
    replacing = context.decisions.replacing
    replaced = {vm.instance.tags.get(REPLACES) for vm in active if vm.name not in replacing}
    waiting = replacing.keys() - replaced
    members = context.members_of(pool, active)
    marked = [vm for vm in members if vm.name in waiting]
    # A substitute shares its place with the original, or with another successor of that. Its own successor would have a further
    # place once it is gone, so that is only a VM that no other one waits for.
    occupied = {vm.name for vm in members} | (replaced - {None})
    substitutes = [vm for vm in marked if vm.instance.tags.get(REPLACES) in occupied]
    others = [vm for vm in marked if vm.instance.tags.get(REPLACES) not in occupied]
    # A VM whose promises no new VM would keep comes last, and leaves its turn to a substitute.
    unserved = _unserved_domains(context, pool, choices)
    suited = [vm for vm in others if context.topology.domain_of(vm) not in unserved]
    unsuited = [vm for vm in others if context.topology.domain_of(vm) in unserved]
    not_waited_for = max(0, len(choices) - failed - len(others)) + len(unsuited)
    return suited + substitutes[:not_waited_for] + unsuited


def _unserved_domains(
    context: PlanningContext, pool: Pool, choices: Sequence[PlacementChoice]
) -> set[str]:
    """Return the domains in which VMs wait for a successor, and each of the new VMs would weaken a promise as that."""
    awaited, targets = context.decisions.awaited, {choice.cell.domain for choice in choices}
    if awaited is None:
        return set()
    breaks = partial(awaited.broken_by_move, pool.name)
    origins = set(awaited.origins_of(pool.name))
    return {origin for origin in origins if all(breaks(origin, target) for target in targets)}


def reserve(context: PlanningContext, creates: Sequence[Create]) -> Reservation:
    """Return the serial numbers to write into ``evenkeel-serials`` before the creations are sent."""
    tag = context.open_serials.serials
    new = [int(create.instance.rpartition("-")[2]) for create in creates if not create.retry]
    floor_to = tag.next if context.open_serials.can_close else tag.floor
    reserve_to = max(new, default=tag.next - 1) + 1
    # While another controller repeats requests, it is unknown which of them may still arrive.
    late_retries = context.open_serials.late_retries_until is not None
    answered = set() if late_retries else set(context.memory.answered_creates)
    retries = [one for one in creates if one.retry]
    is_retried = any(one.instance not in answered for one in retries)
    return Reservation(
        floor=tag.floor,
        next=tag.next,
        floor_to=floor_to,
        reserve_to=reserve_to,
        retried=is_retried,
        late=context.open_serials.all_listed and late_retries,
        unrecorded=bool(retries) and not is_retried,
    )


def _names(context: PlanningContext, wanted: int) -> Iterator[tuple[str, bool]]:
    reused = sorted(_open_names(context)[:wanted])
    # While numbers are open under an earlier name of the fleet, new VMs get that name, too.
    prefix = (
        context.fleet.vm_prefix if context.open_serials.can_close else context.open_serials.prefix
    )
    taken = {member.name.lower() for member in context.observed.members}
    names = map(member_name, repeat(prefix), count(context.open_serials.serials.next))
    # Others may have added a VM with such a name to the scale set.
    free = (name for name in names if name.lower() not in taken) if taken else names
    return chain(((name, True) for name in reused), ((name, False) for name in free))


def _open_names(context: PlanningContext) -> list[str]:
    """Return the names of open numbers without a VM, those for which a request may be on its way first.

    These are the numbers that any controller requested last. Numbers whose VM existed once come last.
    """
    requested, existed = (
        serials.last_requested(context.observed, context.now),
        set(context.memory.created),
    )

    def rank(serial: int) -> tuple[bool, bool]:
        return serial not in requested, context.open_serials.name(serial) in existed

    return [
        context.open_serials.name(serial)
        for serial in sorted(context.open_serials.missing, key=rank)
    ]


def _replaced_by(choice: PlacementChoice, replaced: list[Member]) -> Member:
    """Return the failed VM that a new VM replaces, preferably one of the same priority, and remove it from the list."""
    priority = choice.cell.priority
    same = (index for index, one in enumerate(replaced) if one.instance.priority is priority)
    return replaced.pop(next(same, 0))


def _reason(context: PlanningContext, replaced: Member) -> Reason:
    return context.decisions.replacing.get(replaced.name) or failed_instances.reason_of(
        context, replaced
    )


def _stays(context: PlanningContext, member: Member) -> bool:
    """Whether a VM gets a substitute only for the time of a restart or another operation."""
    record = (
        context.disruption_records.get(member.name)
        if member.name in context.decisions.replacing
        else None
    )
    return record is not None and record.action is not Action.REPLACE


def _create(
    context: PlanningContext,
    pool: Pool,
    choice: PlacementChoice,
    name: tuple[str, bool],
    replaced: Member | None,
) -> Create:
    zone, fault_domain = _place(context, choice.cell)
    source = context.decisions.sources.get(pool.name, _FROM_SPEC)
    earlier = source.earlier if choice.is_earlier else None
    otherwise = Reason.SCALE_IN if choice.is_move else _SCALE_OUT
    return Create(
        name[0],
        pool.name,
        zone,
        fault_domain,
        choice.size.name,
        choice.cell.priority,
        _reason(context, replaced) if replaced and not choice.is_move else otherwise,
        f"{choice.why}; it gets the last proven template" if earlier else choice.why,
        choice.runner_up,
        replaces=replaced.name if replaced else None,
        is_temporary=replaced is not None and _stays(context, replaced),
        retry=name[1],
        version=digest_of(earlier) if earlier else "",
        image_version=source.earlier_image_version if earlier else source.image_version,
    )
