"""Three daemons share the fleets, and the one with the most is killed, at ten moments.

Starting the daemons costs more than a takeover. So they are started once, and each kill takes place in a forked copy
of this process.
"""

from __future__ import annotations

import asyncio
import gc
import multiprocessing
import sys
from dataclasses import dataclass
from statistics import median
from typing import TYPE_CHECKING

from benchmarks.scale.table import Row
from benchmarks.scale.virtual_azure import VirtualAzure
from tests.harness.virtual_time import VirtualLoop

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from benchmarks.scale.table import Size
    from benchmarks.scale.virtual_azure import VirtualDaemon

LOSSES = 10
MOMENTS, SECONDS_APART = 10, 3.1
"""They fall on different points of each cycle: summaries (30 s), renewals (15 s and 5 s), and reads of the leases (5 s)."""


@dataclass(frozen=True, slots=True)
class Takeover:
    """The seconds from a kill until others held its fleets, had requested all lost VMs, and had observed all fleets."""

    fleets: int
    held: float
    replaced: float
    observed: float
    throttled: int


async def _start(azure: VirtualAzure, size: Size) -> list[VirtualDaemon]:
    daemons = [azure.start(f"state-{number}") for number in range(3)]

    def are_shared() -> bool:
        held = [one.held for one in daemons]
        observed = sum(one.last_plan_report is not None for each in held for one in each)
        return all(held) and observed == size.fleets

    await azure.until(are_shared, step=5)
    # Long enough for Azure's buckets to fill again.
    await azure.clock.sleep(240)
    return daemons


async def _kill(azure: VirtualAzure, daemons: list[VirtualDaemon]) -> Takeover:
    killed, *others = sorted(daemons, key=lambda one: -len(one.held))
    states, since, started = killed.held, azure.clock.now, azure.clock.elapsed
    keys = {one.key for one in states}
    killed.kill()
    # The last ones by name, which would have their first pass last.
    damaged = [one.name for one in states[-LOSSES:]]
    for name in damaged:
        azure.lose_vm(name)
    replaced = asyncio.gather(*map(azure.seconds_to_creation, damaged))
    held = await azure.until(
        lambda: keys <= {one.key for each in others for one in each.held}, step=1
    )

    def is_observed(key: str) -> bool:
        reports = (one.service.store.fleet(key).last_plan_report for one in others)
        return any(one is not None and one.ended_at > since for one in reports)

    await azure.until(lambda: all(map(is_observed, keys)), step=1)
    observed = azure.clock.elapsed - started
    return Takeover(len(keys), held, max(await replaced), observed, azure.requests["throttled"])


def _in_a_copy(work: Callable[[], Takeover]) -> Takeover:
    """Do the work in a fork of this process, which itself stays as it is."""
    # Otherwise each copy would spend much of its time on searching the same objects for garbage.
    gc.freeze()
    forking = multiprocessing.get_context("fork")
    results = forking.SimpleQueue()
    copy = forking.Process(target=lambda: results.put(work()))
    copy.start()
    copy.join()
    if copy.exitcode:
        raise RuntimeError(f"the process of a takeover ended with {copy.exitcode}")
    return results.get()


def measure(size: Size, directory: Path) -> Iterator[Row]:
    """Start three daemons at once, wait until each fleet is observed, and kill one."""
    # With Python's default, collecting garbage takes a third of the run.
    gc.set_threshold(50_000)
    azure, found = VirtualAzure(size, directory), []
    with asyncio.Runner(loop_factory=lambda: VirtualLoop(azure.region.clock)) as runner:
        try:
            daemons = runner.run(_start(azure, size))
            for _ in range(MOMENTS):
                found.append(_in_a_copy(lambda: runner.run(_kill(azure, daemons))))
                print(found[-1], file=sys.stderr)
                runner.run(azure.clock.sleep(SECONDS_APART))
        finally:
            runner.run(azure.stop())
    yield Row(f"kill → its {found[0].fleets:,} fleets held, worst", max(one.held for one in found))
    yield Row("kill → lost VMs requested, median", median(one.replaced for one in found))
    yield Row("kill → lost VMs requested, worst", max(one.replaced for one in found))
    yield Row("kill → all fleets observed, worst", max(one.observed for one in found))
    yield Row("answers with status 429", max(one.throttled for one in found), "")
