"""Random faults, lag, missing capacity, crashes and concurrent processes, from a printed seed.

Each run has three spec edits. After each change of the region the VMs are counted: there are never
more than the larger of the old and the wanted number. When the faults stop, the fleet converges.
"""

from __future__ import annotations

import asyncio
import contextlib
from dataclasses import dataclass, replace
from random import Random
from typing import TYPE_CHECKING

import pytest

from controller.core.model.observed import Memory
from controller.engine.converge import EndReason
from controller.engine.reconciler import run_pass
from controller.spec.values import DeletionMode, EvictionPolicy, Spot
from providers.base import LockLevel, Priority
from providers.simulated.provider import SimulatedProvider
from providers.simulated.world.faults import Faults
from providers.simulated.world.scenario import (
    Call,
    CallFailure,
    CallFault,
    CapacityLimit,
    CreationFault,
    CreationOutcome,
    Eviction,
    ExtensionFault,
    LockFault,
)
from tests.engine.altered_provider import TurnTakingProvider
from tests.engine.reconcile_setup import a_provider, all_passes, run, web
from tests.harness.builders import REF
from tests.harness.crash import Crash, CrashingProvider, MemberCounter, When
from tests.harness.thorough import one_in

if TYPE_CHECKING:
    from controller.spec.values import Fleet
    from providers.base import Provider

pytestmark = pytest.mark.slow

ENDINGS = (
    CreationOutcome.ALLOCATION_FAILED,
    CreationOutcome.OS_TIMED_OUT,
    CreationOutcome.EXTENSION_FAILED,
)


@dataclass(frozen=True, slots=True)
class RandomRun:
    """The faults of one seed in one region."""

    rng: Random
    provider: SimulatedProvider
    watch: MemberCounter
    spot: Spot | None
    deletion: DeletionMode
    extensions: tuple[str, ...]
    broken: list[str]

    def fleet(self, replicas: int) -> Fleet:
        """The fleet with this number of VMs."""
        return web(replicas, spot=self.spot, deletion=self.deletion, extensions=self.extensions)


def a_call_fault(rng: Random) -> CallFault:
    """A call that fails a few times."""
    return CallFault(
        call=rng.choice([call for call in Call if call not in {Call.DELETE_GROUP, Call.TRAFFIC}]),
        error=rng.choice(list(CallFailure)),
        times=rng.choice([1, 1, 2, 5]),
        skip=rng.randrange(6),
        at=rng.choice([0, 60, 200]),
        retry_after=rng.choice([5, 30, 100]),
        applied=rng.random() < 0.5,
    )


def random_faults(seed: int, *, evictions: bool) -> RandomRun:
    """The faults of a seed. Without evictions only the controller deletes VMs, so no name may be used twice."""
    rng = Random(seed)
    spot = rng.choice([None, Spot(1, 50, eviction_policy=rng.choice(list(EvictionPolicy)))])
    scenario = {
        "list_lag": rng.choice([0, 0, 20, 60]),
        "creations": tuple(
            CreationFault(rng.choice(ENDINGS), rng.choice([1, 2, 4]), rng.randrange(4))
            for _ in range(rng.randrange(3))
        ),
        "evictions": tuple(
            Eviction(at=rng.uniform(60, 900), count=rng.choice([None, 1]))
            for _ in range(rng.randrange(3) if evictions else 0)
        ),
        "capacity": tuple(
            CapacityLimit(
                instances=rng.randrange(3),
                zone=rng.choice(["1", "2", None]),
                until=rng.choice([300.0, 1000.0]),
                priority=rng.choice([None, Priority.SPOT]),
            )
            for _ in range(rng.randrange(2))
        ),
        "extensions": tuple(
            ExtensionFault(rng.choice(["agent", "probe", None]), skip=rng.randrange(4))
            for _ in range(rng.randrange(2))
        ),
        "locks": tuple(
            LockFault(
                LockLevel.CAN_NOT_DELETE,
                instance=f"web-{rng.randrange(1, 9):06d}",
                at=rng.uniform(0, 900),
            )
            for _ in range(rng.randrange(3))
        ),
    }
    faults = [a_call_fault(rng) for _ in range(rng.randrange(6))]
    region = a_provider(*faults, seed=seed, **scenario).region
    watch = MemberCounter(REF)
    deletion = rng.choice([DeletionMode.BATCH, DeletionMode.BATCH, DeletionMode.SINGLE])
    extensions = rng.choice([(), ("agent",), ("agent", "probe")])
    provider = SimulatedProvider(region, on_change=watch)
    return RandomRun(rng, provider, watch, spot, deletion, extensions, [])


async def passes(random_run: RandomRun, fleet: Fleet, provider: Provider, count: int) -> None:
    """Make passes of one process with random pauses."""
    memory = Memory()
    clock = random_run.provider.region.clock
    for _ in range(count):
        report = await run_pass(fleet, provider, clock, memory=memory)
        memory = report.memory
        random_run.broken.extend(report.violations)
        random_run.broken.extend([report.incident.trace] if report.incident else [])
        await clock.sleep(random_run.rng.choice([1, 15, 15, 30]))


def run_processes(random_run: RandomRun, fleet: Fleet) -> None:
    """One process, or one that crashes repeatedly, or two that do not know of each other."""
    kind = random_run.rng.choice(["alone", "mortal", "rivals"])
    if kind == "alone":
        run(passes(random_run, fleet, random_run.provider, 20))
    elif kind == "mortal":
        for _ in range(4):
            at, when = random_run.rng.randrange(1, 8), random_run.rng.choice(list(When))
            with contextlib.suppress(Crash):
                run(passes(random_run, fleet, CrashingProvider(random_run.provider, at, when), 5))
    else:
        rivals = [TurnTakingProvider(random_run.provider, turns=random_run.rng) for _ in range(2)]

        async def both() -> None:
            await asyncio.gather(*(passes(random_run, fleet, rival, 12) for rival in rivals))

        run(both())


def check_run(random_run: RandomRun) -> None:
    """Edit the spec three times during faults, then let the fleet converge. Raises AssertionError."""
    region, watch = random_run.provider.region, random_run.watch
    fleet = random_run.fleet(0)
    for _ in range(3):
        fleet = random_run.fleet(random_run.rng.randrange(9))
        watch.running.clear()
        watch(region)
        run_processes(random_run, fleet)
        assert watch.highest <= max(watch.running[0], fleet.replicas)
    region.world.scenario = replace(region.scenario, failures=())
    region.world.faults = Faults(region.scenario)
    done = run(all_passes(fleet, random_run.provider, timeout_seconds=6 * 3600))
    assert random_run.broken == []
    assert done.end in {EndReason.CONVERGED, EndReason.BLOCKED}
    # A lock can keep a failed or evicted VM, which is replaced.
    watch(region)
    assert watch.running[-1] == fleet.replicas or done.end is EndReason.BLOCKED


@pytest.mark.parametrize("seed", one_in(5, range(5)))
def test_no_name_is_used_twice(seed: int) -> None:
    """If only the controller deletes VMs, no name is used twice, whatever else happens."""
    random_run = random_faults(seed, evictions=False)
    check_run(random_run)
    assert random_run.watch.reused == set()


@pytest.mark.parametrize("seed", one_in(5, range(100, 105)))
def test_evictions_cause_no_extra_vm(seed: int) -> None:
    """With evictions too, there is never a VM too many, and the fleet converges."""
    check_run(random_faults(seed, evictions=True))


@pytest.mark.slow
@pytest.mark.parametrize("first", one_in(7, range(1000, 1440, 20)))
def test_many_random_runs(first: int) -> None:
    """The same for 4 seeds, with ``make thorough`` for 440. A failing seed is printed."""
    for seed in one_in(20, range(first, first + 20), first // 20 % 2):
        print(f"seed {seed}")
        random_run = random_faults(seed, evictions=seed % 2 == 0)
        check_run(random_run)
        assert seed % 2 == 0 or random_run.watch.reused == set()
