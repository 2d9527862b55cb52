"""Backend pools of load balancers: which VMs are in them, and their admin state. A VM is in the pools that its NICs name."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from providers.base import Health
from providers.documents import mapping_in
from providers.errors import pool_without_probe
from providers.simulated.world import attachments, error_texts, health, locks
from providers.simulated.world.capacity import zone_is_down
from providers.simulated.world.documents import references
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.resources import is_nic
from providers.simulated.world.scenario import PoolProblem

if TYPE_CHECKING:
    from collections.abc import Iterable

    from providers.base import ScaleSetRef, TrafficChange
    from providers.simulated.world.records import InstanceRecord
    from providers.simulated.world.world import World


def pools_of(world: World, record: InstanceRecord) -> set[str]:
    """The ARM ids of the pools that a VM is in, in lower case."""
    named = {one.lower() for one in references(mapping_in(record.document, "networkProfile"))}
    # The emulator stores NICs that were created before their VM.
    for nic in [one for one in named if is_nic(one)]:
        named |= {one.lower() for one in references(world.documents.get(nic, {}))}
    return {one for one in named if "/loadbalancers/" in one and "/backendaddresspools/" in one}


def problems(world: World, pool: str) -> set[PoolProblem]:
    """What the scenario says is wrong with a pool now."""
    names = {None, pool.lower(), pool.lower().rpartition("/")[2]}
    return {
        fault.problem
        for fault in world.scenario.backend_pools
        if (fault.pool and fault.pool.lower()) in names
        and fault.since <= world.clock.elapsed < fault.until
    }


def check_read(world: World, pool: str) -> None:
    """Raise ``Forbidden`` or ``NotFound`` if a pool cannot be read."""
    found, scenario = problems(world, pool), world.scenario
    if PoolProblem.FORBIDDEN in found:
        raise error_texts.pool_forbidden(pool, "read")
    is_known = pool.lower() in world.documents or pool.lower() in map(str.lower, scenario.resources)
    if PoolProblem.MISSING in found or (scenario.strict and not is_known):
        raise error_texts.pool_missing(pool)


def check_write(world: World, pool: str) -> None:
    """Raise ``Forbidden`` or ``Locked`` if a pool that can be read cannot be changed."""
    if PoolProblem.WRITE_FORBIDDEN in problems(world, pool):
        raise error_texts.pool_forbidden(pool, "write")
    locks.check_write(world.locks(), pool)


def traffic(world: World, ref: ScaleSetRef, pool: str, names: Iterable[str]) -> dict[str, bool]:
    """For each of these instances that is in the pool, whether its admin state allows new connections."""
    check_read(world, pool)
    found = {name: world.vms.member(ref, name) for name in names}
    return {
        name: pool.lower() not in record.down_in
        for name, record in found.items()
        if record is not None and pool.lower() in pools_of(world, record)
    }


def change_traffic(world: World, ref: ScaleSetRef, change: TrafficChange) -> None:
    """Set admin states. A change that is already made needs no permission to write."""
    wanted = dict.fromkeys(change.restore, True) | dict.fromkeys(change.stop, False)
    present = traffic(world, ref, change.pool, wanted)
    changed = {name: wanted[name] for name in present if present[name] != wanted[name]}
    if not all(changed.values()) and PoolProblem.NO_PROBE in problems(world, change.pool):
        raise pool_without_probe(change.pool)
    if changed:
        check_write(world, change.pool)
    for name, is_allowed in changed.items():
        record = world.vms.member(ref, name)
        if record is not None:
            set_down(world, record, change.pool, is_down=not is_allowed)
    for nic in (one for parts in change.restore.values() for one in parts):
        if change.pool.lower() in attachments.note(world, nic, "down"):
            check_write(world, change.pool)
            attachments.set_nic_down(world, nic, change.pool, is_down=False)


def set_down(world: World, record: InstanceRecord, pool: str, *, is_down: bool) -> None:
    """Set the admin state of a VM in a pool to Down or None."""
    others = tuple(one for one in record.down_in if one != pool.lower())
    world.store(replace(record, down_in=(*others, pool.lower()) if is_down else others))


def gets_connections(world: World, record: InstanceRecord, pool: str | None) -> bool:
    """Whether a VM runs, is healthy, and is not Down in the pool; with ``pool`` None, in any of its pools."""
    now, pools = world.clock.elapsed, pools_of(world, record)
    if pool is not None:
        pools &= {pool.lower()}
    is_reached = bool(pools - set(record.down_in)) or (pool is None and not pools)
    return (
        is_reached
        and record.life.phase in {Phase.RUNNING, Phase.DEGRADED}
        and not zone_is_down(world.scenario, record.zone, now)
        and health.of(record, world.scenario, now) is Health.HEALTHY
    )
