"""A dry run over many fleets: the calls and the memory that each further fleet takes."""

from __future__ import annotations

import gc
import tracemalloc
from typing import TYPE_CHECKING

import pytest

from benchmarks.large_region import compiled, filled_emulator, filled_region, write_specs
from controller.engine.reconciler import reconcile_once
from tests.cli.command_line import Shell
from tests.harness.call_counts import counting_calls
from tests.harness.fakes.emulated_azure import EmulatedCloud
from tests.providers.region_setup import run

if TYPE_CHECKING:
    from pathlib import Path

    from controller.engine.pass_report import PassReport

pytestmark = pytest.mark.slow


def test_reports_share_their_memory(tmp_path: Path) -> None:
    """The report of a further fleet keeps less than 2 KiB for each VM, and shares the VM sizes of the region."""
    write_specs(tmp_path, 3, 50)
    first, *others = compiled(tmp_path)
    cloud = EmulatedCloud(filled_region(3, 50), throttle=False)
    filled_emulator(cloud.region)

    async def passes() -> list[PassReport]:
        clock = cloud.region.clock
        before = await reconcile_once([first], cloud.provider, clock, dry_run=True)
        tracemalloc.start()
        return [*before, *await reconcile_once(others, cloud.provider, clock, dry_run=True)]

    try:
        reports = run(passes())
        catalogs = {id(one.observed.catalog.sizes) for one in reports}
        assert [len(one.observed.members) for one in reports] == [50] * 3
        gc.collect()
        kept = tracemalloc.get_traced_memory()[0]
        del reports[1:]
        gc.collect()
        freed = kept - tracemalloc.get_traced_memory()[0]
    finally:
        tracemalloc.stop()
    assert 100 * 500 < freed < 100 * 2048
    assert len(catalogs) == 1


def test_calls_grow_linearly(tmp_path: Path) -> None:
    """In a dry run, the last ten of 21 fleets take no more calls than the ten before them."""

    def calls(fleets: int) -> int:
        write_specs(tmp_path / "specs", fleets, 2)
        with counting_calls() as counted:
            ran = Shell(tmp_path).run("reconcile", str(tmp_path / "specs"), "--dry-run")
        assert f"Plan: {2 * fleets} to add" in ran.out
        return counted[0]

    _, one, eleven, twenty_one = map(calls, (1, 1, 11, 21))
    assert twenty_one - eleven < (eleven - one) * 1.05
