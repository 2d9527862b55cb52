"""How soon one daemon reacts within Azure's request limits: to its start, to lost VMs, to commands and to edits."""

from __future__ import annotations

import asyncio
import statistics
from typing import TYPE_CHECKING

from benchmarks.large_region import fleet_name
from benchmarks.scale.table import Row
from benchmarks.scale.virtual_azure import VirtualAzure
from controller.core.model.manager import DELIVERY_TIME

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Iterable, Sequence
    from pathlib import Path

    from benchmarks.scale.table import Size

LOSSES = 20
LOSS_SECONDS = 7.0
"""The time between two losses, which spreads them over the interval of the summaries."""


async def seconds_to_replacements(azure: VirtualAzure, fleets: Sequence[str]) -> list[float]:
    """Let each fleet lose a VM, one after the other, and return the seconds until each replacement is requested."""
    waits = []
    for name in fleets:
        azure.lose_vm(name)
        waits.append(asyncio.create_task(azure.seconds_to_creation(name)))
        await azure.clock.sleep(LOSS_SECONDS)
    return await asyncio.gather(*waits)


async def _rows(azure: VirtualAzure, size: Size) -> AsyncIterator[Row]:
    names = [fleet_name(number) for number in range(size.fleets)]
    daemon = azure.start()
    seconds = await azure.until(lambda: daemon.count_observed() == size.fleets)
    yield Row("start → all fleets observed", seconds)

    observed_at = azure.clock.elapsed
    await azure.clock.sleep(60)
    waits = await seconds_to_replacements(azure, names[2 : -3 : max(1, size.fleets // LOSSES)])
    yield Row("lost VM → replacement requested, median", statistics.median(waits))
    yield Row("lost VM → replacement requested, worst", max(waits))

    azure.request_replacement(names[1])
    seconds = await azure.seconds_to_change(names[1])
    yield Row("`evenkeel replace` → first change", seconds)

    # A new process waits for a spec that was recorded in the last five minutes, so one fleet is left out here.
    await azure.clock.sleep(
        max(0.0, observed_at + DELIVERY_TIME.total_seconds() - azure.clock.elapsed)
    )
    # Twenty seconds later the budget for changes is in full use.
    azure.edit([*names[:-2], names[-1]], size.members, "  tags: {team: platform}\n")
    await azure.clock.sleep(20)
    azure.edit(names[-1:], size.members + 1)
    seconds = await azure.seconds_to_change(names[-1])
    yield Row("edit after a commit to all fleets → first change", seconds)

    await daemon.stop()
    azure.edit(names[-2:-1], size.members + 1)
    azure.start()
    seconds = await azure.seconds_to_creation(names[-2])
    yield Row("spec edited while down → VM requested", seconds)
    yield Row("answers with status 429", azure.requests["throttled"], "")


def measure(size: Size, directory: Path) -> Iterable[Row]:
    """Start a daemon, take VMs away, edit all specs and then one, and restart it."""

    async def story(azure: VirtualAzure) -> list[Row]:
        return [row async for row in _rows(azure, size)]

    return VirtualAzure(size, directory).run(story)
