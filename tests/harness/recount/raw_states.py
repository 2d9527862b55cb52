"""Random states of one fleet, as plain rows: what its spec asks for, and the VMs that Azure shows.

Half of them are a few changes away from a fleet that matches its spec, because most faults show only there.
"""

from __future__ import annotations

import random
from dataclasses import dataclass, replace

ZONES = ("1", "2", "3")
ELSEWHERE = "4"
"""A zone that is not in the spec."""
RUNNING = "running"
CONDITIONS = (
    RUNNING,
    "stopped",
    "deallocated",
    "unhealthy",
    "half broken",
    "broken",
    "creating",
    "deleting",
    "without power state",
)
"""Half broken VMs run although an operation has failed; broken ones do not run."""

POOLS = ("front", "db")


@dataclass(frozen=True, slots=True)
class RawPool:
    """A pool of the spec."""

    name: str
    replicas: int
    spot: bool = False


@dataclass(frozen=True, slots=True)
class RawVm:
    """A VM of the scale set. ``team`` is the value of a tag that the spec sets to ``a``. ``held``: it may not be deleted."""

    serial: int
    pool: str
    zone: str
    spot: bool = False
    condition: str = RUNNING
    older_template: bool = False
    adopted: bool = False
    managed: bool = True
    team: str = "a"
    held: bool = False


@dataclass(frozen=True, slots=True)
class RawState:
    """A spec and the VMs that exist.

    ``ends``: the spec now asks for the deletion of the fleet. ``elsewhere``: it names another region than the scale set has.
    ``rolling``: the spec asks for rollouts.
    """

    pools: tuple[RawPool, ...]
    vms: tuple[RawVm, ...]
    suspended: bool = False
    ends: bool = False
    elsewhere: bool = False
    rolling: bool = False


def random_state(rng: random.Random) -> RawState:
    """Return a fleet that matches its spec, with up to four random changes."""
    names = rng.choice([("",), ("",), POOLS])
    pools = tuple(RawPool(name, rng.randrange(5), spot=rng.random() < 0.2) for name in names)
    places = [pool for pool in pools for _ in range(pool.replicas)]
    first = rng.randrange(3)
    vms = tuple(
        RawVm(serial, pool.name, ZONES[(first + serial) % 3], spot=pool.spot)
        for serial, pool in enumerate(places, start=1)
    )
    kind = rng.random()
    state = RawState(
        pools, vms, suspended=kind < 0.1, ends=kind > 0.95, elsewhere=0.2 < kind < 0.25
    )
    for _ in range(rng.choice([0, 1, 1, 2, 4])):
        state = _changed(state, rng)
    return state


def _changed(state: RawState, rng: random.Random) -> RawState:
    """Return the state after one change, of the spec or of a VM."""
    if rng.random() < 0.3:
        number = rng.randrange(len(state.pools))
        pools = list(state.pools)
        pools[number] = replace(pools[number], replicas=rng.randrange(6))
        return replace(state, pools=tuple(pools))
    if not state.vms or rng.random() < 0.2:
        pool = rng.choice(state.pools)
        added = RawVm(_unused_serial(state), pool.name, rng.choice(ZONES), spot=pool.spot)
        return replace(state, vms=(*state.vms, added))
    if rng.random() < 0.1:
        return replace(state, vms=(*state.vms, _replaced(state, rng)))
    victim = rng.randrange(len(state.vms))
    vm = state.vms[victim]
    changes = (
        replace(vm, condition=rng.choice(CONDITIONS)),
        replace(vm, condition=rng.choice(CONDITIONS)),
        replace(vm, older_template=True),
        replace(vm, adopted=True),
        replace(vm, managed=False),
        replace(vm, team="b"),
        replace(vm, held=True),
        replace(vm, zone=ELSEWHERE),
        None,
    )
    after = rng.choice(changes)
    rest = (*state.vms[:victim], *state.vms[victim + 1 :])
    return replace(state, vms=(*rest, after) if after else rest)


def _replaced(state: RawState, rng: random.Random) -> RawVm:
    """Return an evicted VM that is no longer needed. It stays if the fleet is suspended, or if it is held or adopted."""
    return RawVm(
        _unused_serial(state),
        rng.choice(state.pools).name,
        rng.choice(ZONES),
        spot=True,
        condition="deallocated",
        older_template=rng.random() < 0.3,
        adopted=rng.random() < 0.3,
        team=rng.choice("ab"),
        held=rng.random() < 0.5,
    )


def _unused_serial(state: RawState) -> int:
    return max((vm.serial for vm in state.vms), default=0) + 7
