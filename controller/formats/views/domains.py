"""The VMs of a fleet grouped by zone or fault domain, for the pictures of the terminal and of the status page."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING

from controller.core.disruption.disruption_records import out_of_service
from controller.core.model.availability import (
    AVAILABLE,
    Phase,
    classify,
    is_surely_off,
)
from controller.core.model.reasons import Prevented, Reason
from controller.core.model.steps import Tag
from controller.core.model.topology import EVERYWHERE, FAULT_DOMAIN, ZONE
from controller.spec.values import Action
from providers.base import Priority

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from datetime import datetime

    from controller.core.model.observed import Member
    from controller.core.model.steps import Create, Plan, SpreadReport
    from controller.core.protection.deletion_blockers import DeletionBlockers
    from controller.formats.views.observed_fleet import ObservedFleet


class VmKind(StrEnum):
    """What a picture shows of a VM, in the order in which VMs are drawn.

    A VM has the first that applies of: being deleted, drained, not deletable, being created, not ready, its priority.
    """

    REGULAR = "regular"
    SPOT = "spot"
    LOCKED = "locked"
    HELD = "held"
    NOT_READY = "not-ready"
    DRAINED = "drained"
    NEW_REGULAR = "new-regular"
    NEW_SPOT = "new-spot"
    DELETING = "deleting"


NEW_KINDS = {Priority.REGULAR: VmKind.NEW_REGULAR, Priority.SPOT: VmKind.NEW_SPOT}
_LOCKED = frozenset({Prevented.LOCKED, Prevented.LOCKS_UNREADABLE})
_HELD = frozenset({Prevented.HELD, Prevented.PROTECTED, Prevented.QUORUM})
_DOMAINS = {ZONE: "zone", FAULT_DOMAIN: "fault domain"}


@dataclass(frozen=True, slots=True)
class PlacedVm:
    """One VM in its domain.

    ``kind`` None: Evenkeel does not manage it. ``planned``: it does not exist yet. ``chosen``: the plan deletes it.
    ``detail``: why it is to be created, or what prevents its deletion. ``off``: it failed or was evicted, and is replaced, so
    that it does not count. ``adopted_as``: its kind after the plan has adopted it.
    """

    name: str
    kind: VmKind | None
    size: str
    priority: Priority
    detail: str = ""
    planned: bool = False
    chosen: bool = False
    off: bool = False
    adopted_as: VmKind | None = None


@dataclass(frozen=True, slots=True)
class Domain:
    """One zone or fault domain with its VMs. ``label`` is ``zone 1``, ``fault domain 0`` or ``region``."""

    name: str
    label: str
    vms: tuple[PlacedVm, ...]


def domains_of(observed_fleet: ObservedFleet, plan: Plan) -> tuple[Domain, ...]:
    """Group existing and planned VMs: eligible domains first, then those where VMs exist besides."""
    return tuple(
        Domain(domain.name, domain.label, (*domain.vms, *map(_created, creates)))
        for domain, creates in domains_and_creations(observed_fleet, plan)
    )


def domains_and_creations(
    observed_fleet: ObservedFleet, plan: Plan
) -> list[tuple[Domain, list[Create]]]:
    """Like ``domains_of``, with the steps in place of the VMs that they create. That is enough to count them."""
    rows: dict[str, list[PlacedVm]] = defaultdict(list)
    if observed_fleet.observed.members:
        for domain, vm in (*_existing(observed_fleet, plan), *_started(observed_fleet, plan)):
            rows[domain].append(vm)
    creates: dict[str, list[Create]] = defaultdict(list)
    existing, for_warm_pool = (
        {one.name for one in observed_fleet.observed.members},
        Reason.WARM_POOL,
    )
    for step in plan.creates:
        if step.instance not in existing and step.reason is not for_warm_pool:
            creates[_domain_of_new(step)].append(step)
    return [
        (Domain(name, domain_label(plan.spread, name), tuple(rows[name])), creates[name])
        for name in domains_in_order(plan.spread, {*rows, *creates})
    ]


def domains_in_order(spread: SpreadReport, others: Iterable[str]) -> tuple[str, ...]:
    """Names of the domains to draw: eligible ones, those outside the placement, then any ``others``."""
    return tuple(dict.fromkeys([*spread.before, *spread.outside, *sorted(others)]))


def domain_label(spread: SpreadReport, domain: str) -> str:
    """``zone 1``, ``fault domain 0`` or ``region``, with a remark if the domain is not in the fleet's placement."""
    if spread.domain not in _DOMAINS:
        return "region"
    label = f"{_DOMAINS[spread.domain]} {domain}"
    return label if domain in spread.before else f"{label} (outside)"


def _existing(observed_fleet: ObservedFleet, plan: Plan) -> Iterator[tuple[str, PlacedVm]]:
    observed, blockers = observed_fleet.observed, observed_fleet.blockers()
    topology, victims = observed_fleet.topology(), frozenset(plan.victims)
    out = out_of_service(observed)
    tagged = {step.instance for step in plan.steps if isinstance(step, Tag)}
    apart = {member.name for member in observed.warm + observed.quarantined}
    for member in (one for one in observed.members if one.name not in apart):
        is_drawn = member.owned or member.name in tagged
        kind = _kind_of(member, observed.observed_at, blockers, out, plan) if is_drawn else None
        blocker = blockers.by_name.get(member.name)
        yield (
            topology.domain_of(member),
            PlacedVm(
                name=member.name,
                kind=kind if member.owned else None,
                size=member.instance.size,
                priority=member.instance.priority,
                detail=blocker.detail if blocker and member.owned else "",
                chosen=member.name in victims,
                off=is_surely_off(member.instance, observed.observed_at),
                adopted_as=None if member.owned else kind,
            ),
        )


def _started(observed_fleet: ObservedFleet, plan: Plan) -> Iterator[tuple[str, PlacedVm]]:
    started = {one.instance for one in plan.operations if one.action is Action.START}
    for member in (one for one in observed_fleet.observed.warm if one.name in started):
        found, why = member.instance, "it is started from the warm pool"
        vm = PlacedVm(
            member.name, NEW_KINDS[found.priority], found.size, found.priority, why, planned=True
        )
        yield observed_fleet.topology().domain_of(member), vm


def _created(step: Create) -> PlacedVm:
    kind = NEW_KINDS[step.priority]
    return PlacedVm(step.instance, kind, step.size, step.priority, step.why, planned=True)


def _domain_of_new(step: Create) -> str:
    if step.zone is not None:
        return step.zone
    return EVERYWHERE if step.fault_domain is None else str(step.fault_domain)


def _kind_of(
    member: Member, now: datetime, blockers: DeletionBlockers, out: frozenset[str], plan: Plan
) -> VmKind:
    phase = classify(member.instance, now)
    if phase is Phase.DELETING or (phase is Phase.RUNNING and member.name in out):
        return VmKind.DELETING if phase is Phase.DELETING else VmKind.DRAINED
    blocker = blockers.by_name.get(member.name)
    if blocker and blocker.reason in _LOCKED:
        return VmKind.LOCKED
    if blocker and blocker.reason in _HELD:
        return VmKind.HELD
    if phase is Phase.CREATING:
        return NEW_KINDS[member.instance.priority]
    found = plan.not_available.get(member.name, AVAILABLE)
    # Every VM starts, so that is not drawn as a problem.
    if phase is not Phase.RUNNING or found.is_unknown or found.is_unavailable:
        return VmKind.NOT_READY
    return VmKind.SPOT if member.instance.priority is Priority.SPOT else VmKind.REGULAR
