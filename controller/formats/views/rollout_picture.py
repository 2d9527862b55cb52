"""A rollout as the status page shows it: a progress bar, its steps, and its VMs by zone.

Kinds of VMs differ in their sign as well as in colour, for readers who cannot distinguish the colours.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING

from controller.core.model.availability import Phase
from controller.core.model.disruptions import Stage
from controller.core.model.pools import read_pools
from controller.core.model.serials import serial_of
from controller.core.model.suggestions import suggest
from controller.core.rollout.rollout_notes import after_rollback, describe, describe_end
from controller.formats.views.domains import domains_of
from controller.formats.views.instance_facts import instances_of
from controller.formats.views.phrases import counted
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping

    from controller.core.model.disruptions import PoolRollout
    from controller.core.model.steps import Plan
    from controller.formats.views.domains import Domain
    from controller.formats.views.instance_facts import InstanceFacts
    from controller.formats.views.observed_fleet import ObservedFleet
    from controller.spec.values import Fleet

MAX_TILES = 40
"""With more VMs in a zone, each zone is a bar."""


class Kind(StrEnum):
    """What a VM is to a rollout, in the order in which VMs are drawn. The values are CSS classes."""

    NEW = "new"
    EARLIER = "earlier"
    STARTING = "starting"
    UPDATING = "updating"
    FAILED = "failed"
    DRAINING = "draining"
    LEAVING = "leaving"
    UNWANTED = "unwanted"
    OLD = "old"
    OTHER = "other"


LOOKS: Mapping[Kind, tuple[str, str]] = {
    Kind.NEW: ("✓", "new, serving"),
    Kind.EARLIER: ("✓", "earlier template, serving"),
    Kind.STARTING: ("…", "starting"),
    Kind.UPDATING: ("↻", "being updated"),
    Kind.FAILED: ("✕", "failed or unhealthy"),
    Kind.DRAINING: ("↓", "draining or out of service"),
    Kind.LEAVING: ("\N{MINUS SIGN}", "being deleted"),
    Kind.UNWANTED: ("!", "to be rolled back"),
    Kind.OLD: ("○", "old"),
    Kind.OTHER: ("?", "stopped or adopted"),
}
"""The sign and the label of each kind."""

_BY_PHASE = {
    Phase.DELETING: Kind.LEAVING,
    Phase.CREATING: Kind.STARTING,
    Phase.STOPPED: Kind.OTHER,
}


@dataclass(frozen=True, slots=True)
class Tile:
    """One VM. ``number`` is its serial number; empty if it has none."""

    name: str
    number: str
    kind: Kind


@dataclass(frozen=True, slots=True)
class Segment:
    """The VMs of one kind in a bar. ``start`` and ``count`` are numbers of VMs."""

    kind: Kind
    start: int
    count: int


@dataclass(frozen=True, slots=True)
class Group:
    """The VMs of a zone or fault domain, or of the whole pool."""

    label: str
    tiles: tuple[Tile, ...]

    @property
    def segments(self) -> tuple[Segment, ...]:
        """The parts of its bar."""
        counts, found, start = Counter(one.kind for one in self.tiles), [], 0
        for kind in (one for one in Kind if counts[one]):
            found.append(Segment(kind, start, counts[kind]))
            start += counts[kind]
        return tuple(found)

    @property
    def description(self) -> str:
        """Text for screen readers, such as ``zone 1: 2 new, serving; 1 old``."""
        parts = "; ".join(f"{one.count} {LOOKS[one.kind][1]}" for one in self.segments)
        return f"{self.label}: {parts or 'empty'}"


@dataclass(frozen=True, slots=True)
class StepView:
    """One step. ``state`` is ``passed``, ``present`` or ``ahead``."""

    size: str
    conditions: str
    state: str


@dataclass(frozen=True, slots=True)
class RolloutPicture:
    """The rollout of one pool. ``level`` is a CSS class; ``waits`` is empty if it waits for nothing, ``end`` if that is unknown."""

    rollout: PoolRollout
    title: str
    level: str
    waits: str
    steps: tuple[StepView, ...]
    zones: tuple[Group, ...]
    total: Group
    end: str = ""

    @property
    def done(self) -> int:
        """The number of VMs that have the template that they should have, at most the desired one."""
        return min(self.rollout.updated, self.rollout.desired)

    @property
    def largest(self) -> int:
        """The number of VMs in the fullest zone."""
        return max((len(one.tiles) for one in self.zones), default=0)

    @property
    def crowded(self) -> bool:
        """Whether there are too many VMs to show each."""
        return self.largest > MAX_TILES


def rollout_pictures(
    seen: ObservedFleet, plan: Plan, accepted: frozenset[str]
) -> tuple[RolloutPicture, ...]:
    """Return a picture of each rollout that is not complete.

    ``accepted`` are the VMs whose creation or deletion Azure has accepted since the observation.
    """
    shown = [one for one in plan.rollouts if describe(one)]
    if not shown:
        return ()
    domains = domains_of(seen, plan)
    return tuple(
        _picture(seen, one, domains, dict(_kinds(seen, plan, one, accepted))) for one in shown
    )


def _picture(
    seen: ObservedFleet, one: PoolRollout, domains: Iterable[Domain], kinds: Mapping[str, Kind]
) -> RolloutPicture:
    zones = tuple(_group(domain, kinds) for domain in domains)
    title, level = _title(one)
    return RolloutPicture(
        rollout=one,
        title=title,
        level=level,
        waits=_waits(one),
        steps=() if one.is_rolled_back else _steps(seen.fleet, one),
        zones=zones,
        total=Group("all VMs", tuple(tile for zone in zones for tile in zone.tiles)),
        end=describe_end([one], seen.observed.observed_at),
    )


def _group(domain: Domain, kinds: Mapping[str, Kind]) -> Group:
    order = list(Kind)
    names = (vm.name for vm in domain.vms if vm.name in kinds)
    tiles = (Tile(name, str(serial_of(name) or ""), kinds[name]) for name in names)
    return Group(domain.label, tuple(sorted(tiles, key=lambda one: order.index(one.kind))))


def _title(one: PoolRollout) -> tuple[str, str]:
    if one.is_rolled_back:
        why = "new VMs failed" if one.cause else "a person undid the rollout"
        return f"{'Rolling' if one.outdated else 'Rolled'} back: {why}", "error"
    if one.stuck:
        return "Rollout is stuck", "error"
    if one.held:
        return "Rollout is paused" if one.state == "Paused" else "Rollout waits", "warning"
    return (
        "Rollout waits for other fleets" if one.state == "Waiting" else "Rolling out",
        "progressing",
    )


def _waits(one: PoolRollout) -> str:
    """Return what a rollout waits for, without what its title says."""
    if one.is_rolled_back and not one.outdated:
        return after_rollback(one)
    if one.pause or (one.state == "Paused" and not one.cause):
        who = f"{one.pause}; " if one.pause else ""
        return f"{who}a person must continue it with {suggest('rollout resume', one.fleet)}"
    return one.waits


def _steps(fleet: Fleet, one: PoolRollout) -> tuple[StepView, ...]:
    steps = fleet.update.steps
    parts = [
        (
            max(1, min(one.desired, step.members.rounded_up(one.desired))),
            step.bake_minutes,
            step.gate,
        )
        for step in steps
    ]
    parts.append((one.desired, steps[-1].bake_minutes if steps else 0, ""))
    present = {"Done": len(parts) + 1, "Waiting": 0}.get(one.state, one.step)
    return tuple(
        StepView(
            f"all {counted(size, 'VM')}" if size == one.desired > 1 else counted(size, "VM"),
            ", ".join(filter(None, (f"bake {bake} min" if bake else "", gate and f"gate {gate}"))),
            "passed" if number < present else "present" if number == present else "ahead",
        )
        for number, (size, bake, gate) in enumerate(parts, 1)
    )


def _kinds(
    seen: ObservedFleet, plan: Plan, rollout: PoolRollout, accepted: frozenset[str]
) -> Iterator[tuple[str, Kind]]:
    """Yield the kind of each VM of a pool."""
    pools = read_pools(seen.fleet, seen.observed)
    outdated = set(plan.rolling)
    deleted = accepted & set(plan.victims)
    for step in plan.creates:
        if step.pool == rollout.pool and step.instance in accepted:
            yield step.instance, Kind.STARTING
    for one in instances_of(seen, plan):
        if one.name in pools and pools[one.name].name == rollout.pool:
            busy = Kind.LEAVING if one.name in deleted else _busy(one)
            kind = _by_template(one, rollout, is_outdated=one.name in outdated)
            is_starting = kind in {Kind.NEW, Kind.EARLIER} and not one.ready
            yield one.name, busy or (Kind.STARTING if is_starting else kind)


def _busy(facts: InstanceFacts) -> Kind | None:
    """Return the kind of a VM that does not simply run; None if it does."""
    if facts.phase is not Phase.RUNNING:
        return _BY_PHASE.get(facts.phase, Kind.FAILED)
    work = facts.work
    if work and work.action is Action.UPDATE and work.stage is Stage.IN_PROGRESS:
        return Kind.UPDATING
    is_draining = facts.out_of_service or (work is not None and work.stage is Stage.DRAINING)
    return Kind.DRAINING if is_draining else None


def _by_template(facts: InstanceFacts, rollout: PoolRollout, *, is_outdated: bool) -> Kind:
    if rollout.is_rolled_back:
        return Kind.UNWANTED if is_outdated or facts.updated else Kind.EARLIER
    if facts.updated:
        return Kind.NEW
    return Kind.OTHER if facts.adopted and not is_outdated else Kind.OLD
