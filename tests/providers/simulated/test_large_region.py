"""A region with many fleets: the work for one request does not grow with the other fleets."""

from __future__ import annotations

from dataclasses import replace
from random import Random
from typing import TYPE_CHECKING

import pytest

from benchmarks.large_region import compiled, filled_emulator, filled_region, write_specs
from controller.engine.reconciler import reconcile_once
from providers.base import OrphanQuery
from providers.emulator.http.emulator import Settings
from providers.simulated.provider import SimulatedProvider
from providers.simulated.region_file import RegionFileError, decode, encode, open_region
from tests.harness.call_counts import count_calls
from tests.harness.fakes.arm_clients import Client
from tests.providers.region_setup import REF, a_region, a_request, instance_names, run
from tests.providers.simulated.test_region_file import SCENARIO, random_changes

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.slow

SUBSCRIPTION = f"/subscriptions/{Settings().subscription}"
GROUP = f"{SUBSCRIPTION}/resourceGroups/many-rg"
NETWORK = f"{SUBSCRIPTION}/resourceGroups/net-rg/providers/Microsoft.Network/virtualNetworks"


def a_client_with_fleets(fleets: int, members: int) -> Client:
    """A client of an emulator with converged fleets."""
    return Client(filled_emulator(filled_region(fleets, members), Settings(throttle=False)))


def test_filled_region_is_converged(tmp_path: Path) -> None:
    """A pass over the fleets of a filled region finds all VMs and nothing to do."""
    region = filled_region(3, 4)
    write_specs(tmp_path, 3, 4)
    reports = run(reconcile_once(compiled(tmp_path), SimulatedProvider(region), region.clock))
    assert [(len(one.observed.members), one.plan.steps) for one in reports] == [(4, ())] * 3


def test_work_does_not_grow_with_other_fleets() -> None:
    """Reading a fleet, its orphaned resources, a disk, a NIC and a subnet takes as many calls beside 2 fleets as beside 20."""

    def calls(fleets: int) -> int:
        client = a_client_with_fleets(fleets, 5)
        region = client.emulator.region
        vm = region.vm("f0001-000001")
        paths = [*(part.id for part in vm.resources), f"{NETWORK}/f0001-net/subnets/s"]

        def work() -> None:
            assert len(region.observe(vm.ref, None, OrphanQuery("f0001-")).orphans) == 10
            assert [client.get(path).status for path in paths] == [200] * 3

        work()
        work()
        return count_calls(work)

    assert calls(20) <= calls(2) * 1.05


def test_resources_come_in_pages() -> None:
    """The pages of a group's resources contain each resource once, and the first builds only its own rows."""
    small, client = a_client_with_fleets(2, 5), a_client_with_fleets(12, 5)
    for region in (small.emulator.region, client.emulator.region):
        region.use(replace(region.scenario, page_size=10))
    pages = [client.get(f"{GROUP}/resources").json]
    while "nextLink" in pages[-1]:
        pages.append(client.follow(pages[-1]["nextLink"]).json)
    ids = [row["id"].lower() for page in pages for row in page["value"]]
    assert (len(pages), len(ids), ids) == (20, 12 + 3 * 60, sorted(set(ids)))
    small.get(f"{GROUP}/resources")
    few, many = (count_calls(lambda c=one: c.get(f"{GROUP}/resources")) for one in (small, client))
    assert many < few * 1.5


def test_page_has_1000_resources() -> None:
    """Unless the scenario sets a page size, a page of resources has 1,000 rows."""
    client = a_client_with_fleets(34, 10)
    first = client.get(f"{GROUP}/resources").json
    last = client.follow(first["nextLink"]).json
    assert (len(first["value"]), len(last["value"]), "nextLink" in last) == (1000, 54, False)


@pytest.mark.parametrize("seed", range(3))
def test_appended_changes_give_the_same_region(tmp_path: Path, seed: int) -> None:
    """After each save of random changes, the file of a large region contains exactly the region."""
    print(f"seed {seed}")
    random, region = Random(seed), a_region(seed=seed, instances=12, **SCENARIO)
    path, appended = tmp_path / "region.json", 0
    with open_region(path, append_from=1) as file:
        for _ in range(15):
            random_changes(region, random, steps=3)
            file.save(region)
            text = path.read_text(encoding="utf-8")
            assert encode(decode(text)) == encode(region)
            appended += not text.endswith("\n]}\n")
    assert 0 < appended < 14


def test_change_is_appended_and_survives_a_crash(tmp_path: Path) -> None:
    """A command appends only its change; a line that a crash cut short is ignored and removed by the next save."""
    path = tmp_path / "region.json"
    settled = a_region(instances=20)
    settled.observe(REF)
    path.write_text(before := encode(settled), encoding="utf-8")
    for name in ("first", "lost", "third"):
        with open_region(path, append_from=1) as file:
            region = file.load()
            region.create(REF, a_request(name))
            file.save(region)
        text = path.read_text(encoding="utf-8")
        if name == "lost":
            assert text.startswith(before)
            assert len(text) < len(before) * 1.2
            path.write_text(text[:-5], encoding="utf-8")
    assert {"first", "lost", "third"} & set(instance_names(decode(text))) == {"first", "third"}


def test_damaged_change_is_reported() -> None:
    """A complete line after the document that is not a change is reported."""
    with pytest.raises(RegionFileError, match="the file is damaged"):
        decode(encode(a_region(instances=1)) + '{"region": 1}\n')
