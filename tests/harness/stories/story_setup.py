"""The environment of a story: a simulated region with VMs, and the specs."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import timedelta
from random import Random

from controller.core.lifecycle.extensions import template_extensions
from controller.core.model import tags
from controller.core.model.reasons import Reason
from controller.core.model.steps import Create
from controller.engine.execute.instance_requests import instance_request
from controller.spec.values import Fleet
from providers.base import InstallExtension, Priority, ScaleSetRef, ScaleSetRequest
from providers.simulated.region import SimulatedRegion
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.records import InstanceRecord
from providers.simulated.world.scenario import Scenario
from tests.harness.builders import D2S, NOW

START_SECONDS = 7200.0
"""Time from the start of the region to the start of the story, so that the first VMs are not new."""


def after(seconds: float) -> float:
    """Convert seconds of the story to seconds of the region, as scenarios count them."""
    return START_SECONDS + seconds


@dataclass(frozen=True, slots=True)
class InitialVM:
    """A VM that exists at the start: its zone or fault domain, priority and pool."""

    place: str
    priority: str = "Regular"
    pool: str = ""


def initial_vms(
    places: Mapping[str, int], priority: str = "Regular", pool: str = ""
) -> tuple[InitialVM, ...]:
    """Return this number of VMs in each zone or fault domain."""
    return tuple(
        InitialVM(place, priority, pool) for place, count in places.items() for _ in range(count)
    )


@dataclass(slots=True)
class Environment:
    """The region and the specs, which survive a process. Fleets are stored by the id of their scale set.

    ``frozen`` maps scale sets to the problem of their spec, ``spec_changed_at`` to the time of the last edit, in seconds of
    the region. Edits of a fleet that is being deleted do not count. ``random`` is set in shuffled runs; otherwise the
    first of several equal VMs is chosen.
    """

    region: SimulatedRegion
    fleets: dict[str, Fleet]
    random: Random | None = None
    frozen: dict[str, str] = field(default_factory=dict)
    files: dict[str, str] = field(default_factory=dict)
    spec_changed_at: dict[str, float] = field(default_factory=dict)

    @property
    def fleet(self) -> Fleet:
        """The first fleet."""
        return next(iter(self.fleets.values()))

    @property
    def active(self) -> list[Fleet]:
        """The fleets that are not frozen."""
        return [fleet for key, fleet in self.fleets.items() if key not in self.frozen]

    @property
    def seconds(self) -> float:
        """Seconds since the start of the story."""
        return self.region.clock.elapsed - START_SECONDS

    def set_spec(self, fleet: Fleet) -> None:
        """Add or replace the spec of a scale set."""
        key = fleet.ref.id.lower()
        before = self.fleets.get(key)
        is_same_request = before is not None and before.absent and fleet.absent
        if before is None or (before.spec_digest != fleet.spec_digest and not is_same_request):
            self.spec_changed_at[key] = self.region.clock.elapsed
        self.fleets[key] = fleet

    def records(self, ref: ScaleSetRef) -> list[InstanceRecord]:
        """Return all VMs in a scale set, including those being deleted."""
        self.region.world.run_due_events()
        return self.region.world.vms.members(ref)

    def active_members(self, ref: ScaleSetRef) -> list[InstanceRecord]:
        """Return the managed VMs that are not being deleted."""
        return [
            record
            for record in self.records(ref)
            if tags.is_owned(ref, record.tags) and record.life.phase is not Phase.DELETING
        ]

    def choose(self, place: str | None, count: int) -> list[InstanceRecord]:
        """Return ``count`` VMs of the first fleet in a zone or fault domain (None: anywhere), the oldest or random ones."""
        found = [
            one for one in self.active_members(self.fleet.ref) if place in {None, place_of(one)}
        ]
        if self.random is not None:
            self.random.shuffle(found)
        return found[:count]


def place_of(record: InstanceRecord) -> str:
    """Return the zone of a VM, or its fault domain if there are no zones."""
    return record.zone or str(record.fault_domain)


def create_environment(
    fleets: Sequence[tuple[Fleet, Sequence[InitialVM]]],
    scenario: Scenario,
    *,
    seed: int,
    random: Random | None = None,
) -> Environment:
    """Create the region and the initial VMs, and advance the time to the start of the story.

    A fleet without VMs has no scale set yet.
    """
    start = NOW - timedelta(seconds=START_SECONDS)
    region = SimulatedRegion.fresh(start, seed=seed, scenario=scenario)
    env = Environment(region, {}, random)
    for fleet, vms in fleets:
        env.set_spec(fleet)
        if vms:
            _create_vms(region, fleet, _order(vms, random))
    region.clock.advance(START_SECONDS - region.clock.elapsed)
    region.world.run_due_events()
    return env


def _order(vms: Sequence[InitialVM], random: Random | None) -> list[InitialVM]:
    """Order the VMs by turns of the zones, or randomly in shuffled runs."""
    if random is not None:
        return random.sample(list(vms), len(vms))
    turns: dict[str, int] = {}
    ranked: list[tuple[int, int, InitialVM]] = []
    for index, vm in enumerate(vms):
        turns[vm.place] = turns.get(vm.place, 0) + 1
        ranked.append((turns[vm.place], index, vm))
    return [vm for _, _, vm in sorted(ranked, key=lambda row: row[:2])]


def _create_vms(region: SimulatedRegion, fleet: Fleet, vms: Sequence[InitialVM]) -> None:
    where = fleet.placement
    following = len(vms) + 1
    words = {
        tags.SERIALS: f"{following}/{following}",
        tags.OWNER: tags.owner_mark(fleet.ref),
        tags.FLEET: fleet.name,
    }
    request = ScaleSetRequest(where.zones, 1 if where.zones else where.fault_domains, words)
    region.put_set(fleet.ref, request, etag=None)
    for serial, vm in enumerate(vms, start=1):
        region.clock.advance(10.0)
        region.create(fleet.ref, instance_request(fleet, _creation(fleet, serial, vm)))
    _install_extensions(region, fleet)


def _install_extensions(region: SimulatedRegion, fleet: Fleet) -> None:
    """Install the extensions of the template on each running VM."""
    wanted = [entry for pool in fleet.pools for entry in template_extensions(pool)]
    if not wanted:
        return
    region.clock.advance(120.0)
    region.world.run_due_events()
    for record in region.world.vms.members(fleet.ref):
        if record.life.phase is Phase.RUNNING:
            for name, document in wanted:
                region.operate(fleet.ref, record.name, InstallExtension(name, document))


def _creation(fleet: Fleet, serial: int, vm: InitialVM) -> Create:
    zonal = bool(fleet.placement.zones)
    spread = not zonal and fleet.placement.fault_domains > 1
    pool = next(pool for pool in fleet.pools if pool.name == vm.pool)
    size = pool.sizes[0].name if pool.sizes else D2S
    return Create(
        instance=f"{fleet.name}-{serial:06d}",
        pool=vm.pool,
        zone=vm.place if zonal else None,
        fault_domain=int(vm.place) if spread else None,
        size=size,
        priority=Priority(vm.priority),
        reason=Reason.SCALE_OUT,
        why="",
    )


def with_replicas(fleet: Fleet, replicas: int, pool: str = "") -> Fleet:
    """Return the spec with other replicas in one pool, and with another digest."""
    pools = tuple(
        replace(one, replicas=replicas) if one.name == pool else one for one in fleet.pools
    )
    return replace(fleet, pools=pools, spec_digest=f"{pool}{replicas}".rjust(64, "0"))
