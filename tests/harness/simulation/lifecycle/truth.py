"""The true state of a lifecycle world. Only the parsing of tags and specs is shared with the controller."""

from __future__ import annotations

import base64
from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.core.disruption.disruption_records import parse_records
from controller.core.model import tag_values, tags
from controller.core.model.serials import serial_of
from controller.core.rollout.progress import key_of_pool, parse_progress
from providers.base import Health
from providers.simulated.world import health
from providers.simulated.world.capacity import zone_is_down
from providers.simulated.world.lifecycle import Phase
from tests.harness.simulation.invariant_checks import InvariantChecker
from tests.harness.simulation.lifecycle.settings import Version

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.rollout.progress import Progress
    from controller.spec.values import Action, Fleet, Pool, Share
    from providers.base import ScaleSetRef
    from providers.simulated.world.records import InstanceRecord
    from tests.harness.simulation.lifecycle.world import LifecycleWorld

_UP = frozenset({Phase.RUNNING, Phase.DEGRADED})


@dataclass(frozen=True, slots=True)
class Moment:
    """A fleet at one time.

    Attributes:
        at: The time.
        vms: The managed VMs that are not being deleted, by name.
        healthy: Those whose application works. A VM that others restart counts, because Azure shows it as running.
        proven: Healthy VMs that run without an error, and whose health probe is installed.
        drained: Those that a load balancer or a hook has taken out of service.
        disruption_records: The records on the scale set, by name of the VM.
        progress: The rollouts on the scale set, by key of the pool.
    """

    at: float
    vms: Mapping[str, InstanceRecord]
    healthy: frozenset[str]
    proven: frozenset[str]
    drained: frozenset[str]
    disruption_records: Mapping[str, DisruptionRecord]
    progress: Mapping[str, Progress]

    @property
    def serving(self) -> frozenset[str]:
        """The VMs that answer new connections."""
        return self.healthy - self.drained

    def rollout(self, pool: Pool) -> Progress | None:
        """Return the rollout of a pool."""
        return self.progress.get(key_of_pool(pool.name))


@dataclass(frozen=True, slots=True)
class Limits:
    """How many VMs a pool or a fleet wants, may have in addition, and may lack."""

    wanted: int
    surge: int
    missing: int


class LifecycleTruth(InvariantChecker):
    """The true state, with what people have asked for.

    ``stopped`` has the time at which a person stopped each VM, ``asked`` their requests, ``wiped`` the fleets whose
    scale set has lost its tags, ``operated`` the time of the controllers' last restart or the like of each VM.
    """

    world: LifecycleWorld

    def __init__(self, world: LifecycleWorld) -> None:
        super().__init__(world)
        self.stopped: dict[str, float] = {}
        self.asked: set[tuple[str, Action]] = set()
        self.wiped: set[str] = set()
        self.operated: dict[str, float] = {}
        self._last: dict[str, tuple[object, Moment]] = {}

    def tags_of(self, ref: ScaleSetRef) -> Mapping[str, str]:
        """Return the tags of a scale set."""
        found = self.world.region.world.sets.get(ref.id.lower())
        return found.tags if found else {}

    def disruption_records_of(
        self, ref: ScaleSetRef, of: Mapping[str, str] | None = None
    ) -> dict[str, DisruptionRecord]:
        """Return the disruption records of existing VMs by name: those on the scale set, or those in the tags ``of``."""
        text = tag_values.joined(self.tags_of(ref) if of is None else of, tags.LEAVING)
        names = {str(serial_of(one.name)): one.name for one in self.members(ref)} if text else {}
        return {names[one.key]: one for one in parse_records(text) if one.key in names}

    def progress_of(self, ref: ScaleSetRef) -> dict[str, Progress]:
        """Return the rollouts on a scale set."""
        return parse_progress(tag_values.joined(self.tags_of(ref), tags.ROLLOUT))

    def tags_wiped(self, ref: ScaleSetRef) -> None:
        """A scale set has lost its tags: with them the highest serial number, and who has stopped a VM."""
        self.wiped.add(ref.name)
        self.deleted_by.clear()
        for one in self.members(ref):
            if one.life.phase in {Phase.STOPPING, Phase.STOPPED}:
                self.stopped.pop(one.name, None)

    def moment(self, ref: ScaleSetRef) -> Moment:
        """Return the fleet as it is now."""
        region, now = self.world.region.world, self.world.now
        region.run_due_events()
        vms = {one.name: one for one in self.active_members(ref)}
        healthy = frozenset(name for name, one in vms.items() if self._works(one, now))
        hooked = self.world.hooks.drained
        return Moment(
            at=now,
            vms=vms,
            healthy=healthy,
            proven=frozenset(name for name in healthy if _is_probed(vms[name], now)),
            drained=frozenset(name for name, one in vms.items() if one.down_in or name in hooked),
            disruption_records=self.disruption_records_of(ref),
            progress=self.progress_of(ref),
        )

    def is_operated(self, one: InstanceRecord) -> bool:
        """Whether a restart or the like that a controller has requested is in progress."""
        is_ours = bool(one.operations) and one.operations[-1].at == self.operated.get(one.name)
        return is_ours and one.life.due is not None

    def _works(self, one: InstanceRecord, now: float) -> bool:
        scenario = self.world.region.scenario
        is_shown_running = one.life.phase is Phase.RESTARTING and not self.is_operated(one)
        return (
            (one.life.phase in _UP or is_shown_running)
            and not zone_is_down(scenario, one.zone, now)
            and health.of(one, scenario, now) is Health.HEALTHY
        )


def _is_probed(one: InstanceRecord, now: float) -> bool:
    is_installed = any(probe.due <= now and not probe.problem for probe in one.extensions)
    return one.life.phase is Phase.RUNNING and is_installed


def pool_of(fleet: Fleet, one: InstanceRecord) -> Pool:
    """Return the pool of a VM. Lifecycle worlds never remove or rename one."""
    name = one.tags.get(tags.POOL, "")
    return next((pool for pool in fleet.pools if pool.name == name), fleet.pools[0])


def version_of(one: InstanceRecord) -> Version:
    """Return what a VM runs."""
    return Version(str(one.image_version), _decoded(one.document.get("userData")))


def version_in(pool: Pool) -> Version:
    """Return what the spec asks for."""
    document = pool.template.document
    image = document["storageProfile"]["imageReference"]["version"]  # type: ignore[index]  # nested JSON
    return Version(str(image), _decoded(document.get("userData")))


def _decoded(user_data: object) -> str:
    return base64.b64decode(str(user_data or "")).decode()


def limits_of(fleet: Fleet, pool: Pool | None) -> Limits:
    """Return the limits of a pool, or of the whole fleet: a percentage applies to each pool, a number to the fleet."""
    surge, missing = fleet.update.max_surge, fleet.update.max_unavailable
    pools = fleet.pools if pool is None else [pool]
    lacking = [_share(missing, one.replicas, up=False) for one in pools]
    more = [
        max(_share(surge, one.replicas, up=True), not lacks)
        for one, lacks in zip(pools, lacking, strict=True)
    ]
    found = Limits(
        sum(one.replicas for one in pools),
        sum(more) if surge.is_percentage else max(more),
        sum(lacking) if missing and missing.is_percentage else max(lacking),
    )
    is_voting = fleet.quorum is not None
    return Limits(found.wanted, min(1, found.surge), min(1, found.missing)) if is_voting else found


def _share(share: Share | None, replicas: int, *, up: bool) -> int:
    if share is None or not share.is_percentage:
        return share.number if share else 0
    return (replicas * share.number + 99 * up) // 100
