"""Gives each slot without a VM a new one: in the zone of its disks, or where the spread wants one if it has none."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.core.lifecycle import naming
from controller.core.model import serials, unavailable_offerings
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.steps import NextVm
from controller.core.model.topology import REGION, ZONE
from controller.core.placement import network_preflight, placement
from controller.core.placement.offerings import PoolOfferings
from controller.core.placement.spread import Cell
from controller.core.protection import admission
from controller.core.protection.creation_stop import creation_stop
from controller.core.rollout import advance
from controller.core.rollout.progress import State
from controller.core.scaling.new_budget import new_budget
from controller.core.stateful import inventory as inventories
from controller.core.stateful import nat_rules
from controller.core.stateful.preparation import Preparation
from controller.core.stateful.reads import vacant_slots
from controller.spec.values import WhenUnsatisfiable
from providers.base import Priority
from providers.slots import ResourceState

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.placement.placement import PlacementChoice
    from controller.core.stateful.inventory import Inventory
    from controller.spec.values import Pool


@dataclass(frozen=True, slots=True)
class _Vacancy:
    """A slot without a VM. ``version`` is its pool with the template and sizes that the next VM gets."""

    pool: Pool
    version: Pool
    inventory: Inventory


def fill_slots(context: PlanningContext, draft: PlanDraft, pools: Sequence[Pool]) -> None:
    """Add the steps that prepare the slots without a VM, and create VMs in those that are ready."""
    filler = _Filler(context, draft)
    # Slots that are bound to a zone come first, so that new ones are spread around them.
    for vacancy in sorted(
        _vacancies(context, draft, pools), key=lambda one: not one.inventory.needed
    ):
        filler.fill(vacancy)
    filler.create()


def _vacancies(
    context: PlanningContext, draft: PlanDraft, pools: Sequence[Pool]
) -> Iterator[_Vacancy]:
    vacant = vacant_slots(context.fleet, context.observed)
    for pool in pools:
        source = context.decisions.sources.get(pool.name)
        for index, slot in enumerate(one for one in vacant if one.pool == pool.name):
            version = pool
            if source and source.allowed is not None and index >= source.allowed:
                if source.earlier is None:
                    draft.blocked += filter(None, [source.blocked])
                    continue
                version = replace(
                    pool, template=source.earlier.template, sizes=source.earlier.sizes
                )
            if slot.key in context.observed.slots:
                found = inventories.take_inventory(context, slot, version.template)
                yield _Vacancy(pool, version, found)
            else:
                # Its VM disappeared during this pass. The next one reads its disks.
                draft.preparing.append(slot.host_name(context.fleet))


class _Filler:
    """Decides about one slot after the other, and counts the places and the quota that they take."""

    def __init__(self, context: PlanningContext, draft: PlanDraft) -> None:
        self._context = context
        self._draft = draft
        self._budget = new_budget(context, context.by_phase.active)
        self._taken: list[tuple[str, Cell]] = []
        self._ready: list[tuple[_Vacancy, PlacementChoice]] = []

    def fill(self, vacancy: _Vacancy) -> None:
        """Prepare a slot, find it ready for a VM, or say why it gets none."""
        context, inventory = self._context, vacancy.inventory
        found = (
            creation_stop(context, vacancy.version)
            or network_preflight.creation_blocker(context, vacancy.version)
            or inventories.obstacle(context, inventory)
            or _late_request(context, inventory)
            or self._place(vacancy)
        )
        if isinstance(found, Blocked):
            self._draft.blocked.append(found)
            cells = (
                Cell(Priority.REGULAR, zone, context.topology.inner[0]) for zone in inventory.zones
            )
            self._taken += [(vacancy.pool.name, cell) for cell in cells]
            return
        self._taken.append((vacancy.pool.name, found.cell))
        kind, domain = context.topology.kind, found.cell.domain
        place = "" if kind == REGION else domain
        steps = Preparation(
            context.fleet, inventory, domain if kind == ZONE else None, place
        ).steps()
        is_busy = any(
            one.used_by or one.state is not ResourceState.READY for one in inventory.needed
        )
        if is_busy or steps:
            next_vm = self._next_vm(vacancy, found)
            if not is_busy:
                self._draft.add_steps(replace(step, next_vm=next_vm) for step in steps)
            self._draft.awaited_in.add(domain)
            self._draft.preparing.append(inventory.slot.host_name(context.fleet))
        else:
            self._ready.append((vacancy, found))

    def _next_vm(self, vacancy: _Vacancy, choice: PlacementChoice) -> NextVm | None:
        """Return the VM of a slot if it has an unproven template. A move can be refused whatever the template is."""
        progress = advance.advance(self._context).get(vacancy.pool.name)
        is_rolling = progress is not None and progress.state is State.ROLLING
        moves = any(one.moves for one in vacancy.inventory.disks)
        if moves or not is_rolling or vacancy.version is not vacancy.pool:
            return None
        place = self._context.topology.place_of(choice.cell.domain)
        template = vacancy.pool.template
        within = unavailable_offerings.within(template.document)
        return NextVm(place, choice.size.name, choice.cell.priority, template.fingerprint, within)

    def _place(self, vacancy: _Vacancy) -> PlacementChoice | Blocked:
        inventory, topology = vacancy.inventory, self._context.topology
        bound = next(iter(inventory.zones), None)
        home = bound or inventory.last_place
        where = f"slot {inventory.slot.key}"
        result = self._in(vacancy, (home,)) if home and home in topology.eligible else None
        if result and result.choices:
            why = f"{'its disks are' if bound else 'it was'} in {topology.name(home or '')}"
            return replace(result.choices[0], why=f"{where}: {why}", runner_up="")
        awaited = self._context.decisions.awaited
        is_successor = awaited is not None and home in awaited.origins_of(vacancy.pool.name)
        if not (result and (bound or is_successor)):
            result = self._in(vacancy, topology.eligible)
        if result.choices:
            return replace(result.choices[0], why=f"{where}: {result.choices[0].why}")
        return replace(result.blocked[0], detail=f"{where}: {result.blocked[0].detail}")

    def _in(self, vacancy: _Vacancy, domains: tuple[str, ...]) -> placement.PlacementResult:
        """Place one VM in one of these domains. A slot returns to its own whatever the spread and the caps say."""
        context, pool = self._context, vacancy.pool
        is_free = domains == context.topology.eligible and not vacancy.inventory.zones
        active = (*context.by_phase.active, *context.unclaimed_in_pools)
        others = context.domains(one for one in active if context.pools[one.name] is not pool)
        others.update(cell.domain for name, cell in self._taken if name != pool.name)
        layout = context.layout(pool, active, others)
        counts = Counter(layout.counts)
        counts.update(cell for name, cell in self._taken if name == pool.name)
        layout = replace(layout, counts=counts, eligible=domains)
        where = context.fleet.placement
        request = placement.PlacementRequest(
            pool=vacancy.version,
            placement=where
            if is_free
            else replace(where, when_unsatisfiable=WhenUnsatisfiable.RELAX),
            topology=replace(context.topology, eligible=domains),
            layout=layout,
            offers=PoolOfferings(
                vacancy.version,
                context.observed.catalog,
                context.memory,
                members=context.observed.managed,
            ),
            sizes=self._sizes(pool),
            domain_room=_room(context, layout.by_domain() + others) if is_free else {},
        )
        return placement.place(request, 1, self._budget)

    def _sizes(self, pool: Pool) -> Counter[str]:
        members = self._context.members_of(pool, self._context.by_phase.active)
        planned = (choice.size.name for one, choice in self._ready if one.pool is pool)
        return Counter(name.lower() for name in (*(one.instance.size for one in members), *planned))

    def create(self) -> None:
        """Add the creations for the slots that are ready."""
        context, draft, ready = self._context, self._draft, self._ready
        if limit := admission.creation_limit(context):
            draft.blocked += [limit[1]] * len(ready[limit[0] :])
            ready = ready[: limit[0]]
        for one, choice in ready:
            chosen = replace(choice, is_earlier=one.version is not one.pool)
            draft.placed.append((one.pool, placement.PlacementResult((chosen,), ())))
        creates = naming.creations(context, draft.placed)
        for (one, _), step in zip(ready, creates, strict=True):
            disks = (disk.name.id(context.fleet.ref) for disk in one.inventory.disks)
            was_used = any(
                disk.slot == one.inventory.slot for disk in inventories.recorded(context)
            )
            # Azure reserves the NIC of a failed creation for some minutes, and refuses the next VM until then.
            draft.preparing += [step.instance] * step.retry
            draft.add_step(
                replace(
                    step,
                    slot=one.inventory.slot.key,
                    attached=(*disks, *one.inventory.nics),
                    nat_rules=nat_rules.digest(context.fleet, one.inventory.slot, context.observed),
                    replaces=None,
                    reason=Reason.SLOT_EMPTY if was_used else Reason.SCALE_OUT,
                )
            )


def _late_request(context: PlanningContext, inventory: Inventory) -> Blocked | None:
    """A request on its way could still start a VM on the disks, whose writes the snapshot would lack."""
    begins = any(one.moves and one.snapshot is None for one in inventory.disks)
    window = context.open_serials
    until = serials.late_requests_until(context.observed, context.now) if window.missing else None
    if not begins or until is None:
        return None
    words = f"slot {inventory.slot.key}: its disks are copied after an earlier request for a VM has expired"
    return Blocked(Prevented.OPEN_SERIAL, words, until=until)


def _room(context: PlanningContext, present: Counter[str]) -> dict[str, int]:
    cap = context.fleet.placement.cap(context.fleet.count)
    if cap is None:
        return {}
    return {name: max(0, cap - present[name]) for name in context.topology.eligible}
