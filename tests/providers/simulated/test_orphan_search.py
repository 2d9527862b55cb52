"""The search for NICs, disks and addresses finds what a fleet needs, without work for the VMs of other fleets."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from benchmarks.large_region import compiled, filled_region, write_specs
from controller.core.model import tags
from controller.engine.reconciler import reconcile_once
from providers.base import OrphanQuery
from providers.simulated.orphans import NARROW_FROM_VMS
from providers.simulated.provider import SimulatedProvider
from providers.simulated.region_file import encode
from providers.simulated.world.records import OrphanRecord, Resource
from tests.harness.call_counts import count_calls
from tests.providers.region_setup import REF, VM_WITH_PUBLIC_IP, a_region, a_request, run
from tests.providers.simulated.test_streamed_region import streamed

if TYPE_CHECKING:
    from pathlib import Path

    from providers.base import ScaleSetRef
    from providers.simulated.region import SimulatedRegion

MEMBERS = 25
FLEETS = NARROW_FROM_VMS // MEMBERS + 1


def names_found(region: SimulatedRegion, ref: ScaleSetRef, query: OrphanQuery) -> list[str]:
    """The names of the resources that a search finds, without the random part of those of disks."""
    return [one.name.partition("_")[0] for one in region.observe(ref, (), query).orphans]


def a_disk(ref: ScaleSetRef, name: str) -> str:
    """The id of a disk in the resource group."""
    return f"{ref.resource_group_id}/providers/Microsoft.Compute/disks/{name}"


def test_resources_with_other_names() -> None:
    """A search finds disks with any name and resources of VMs with shorter names, oldest VM first, also after changes."""
    region, query = a_region(instances=1), OrphanQuery("WEB-")
    assert names_found(region, REF, query) == ["web-000001-nic", "web-000001"]
    region.create(REF, a_request("web", document=VM_WITH_PUBLIC_IP))
    disk = {"storageProfile": {"osDisk": {"name": "Web-data"}}}
    region.create(REF, a_request("other", document=disk))
    region.create(REF, a_request("web-000000"))
    region.world.vms.drop(region.vm("web-000001"))
    expected = ["web-nic", "web-ip", "Web-data", "web-000000-nic", "web-000000"]
    assert names_found(region, REF, query) == expected
    named = OrphanQuery(named={a_disk(REF, "web-DATA"): "other", a_disk(REF, "web-dat"): "other"})
    assert names_found(region, REF, named) == ["Web-data"]
    assert names_found(region, replace(REF, resource_group="web"), query) == []


def test_addresses_of_shared_documents(tmp_path: Path) -> None:
    """VMs that were read with shared documents show the public IP addresses that they declare."""
    region = a_region(instances=1)
    for name in ("web-000002", "web-000003"):
        region.create(REF, a_request(name, document=VM_WITH_PUBLIC_IP))
    found = names_found(streamed(tmp_path, encode(region)), REF, OrphanQuery("web-"))
    assert [name for name in found if name.endswith("-ip")] == ["web-000002-ip", "web-000003-ip"]


@pytest.mark.slow
def test_large_region_lists_earlier_names() -> None:
    """In a large region, a first search finds the likely names and all that are named like a disk of the owner."""
    region = filled_region(FLEETS, MEMBERS)
    world, ref = region.world, region.vm("f0000-000001").ref
    owned = {tags.OWNER: tags.owner_mark(ref)}
    query = OrphanQuery(likely_prefixes=("F0001-",), owner=owned[tags.OWNER])

    def fleets_found() -> dict[str, int]:
        fleets = [name.partition("-")[0] for name in names_found(region, ref, query)]
        return {name: fleets.count(name) for name in fleets}

    assert fleets_found() == {"f0000": 2 * MEMBERS, "f0001": 2 * MEMBERS}
    world.vms.put(replace(region.vm("f0002-000007"), tags=owned))
    odd = Resource(a_disk(ref, "odd-000001_disk2"), kept=True)
    world.vms.put(replace(region.vm("f0003-000001"), tags=owned, resources=(odd,)))
    for name, marks in (("old-000001_a", owned), ("old-000002_a", {}), ("foreign-000001_a", {})):
        world.orphans[a_disk(ref, name).lower()] = OrphanRecord(a_disk(ref, name), "", 0, 0, marks)
    whole = dict.fromkeys(("f0000", "f0001", "f0002"), 2 * MEMBERS)
    assert fleets_found() == {**whole, "odd": 1, "old": 2}


@pytest.mark.slow
def test_gaps_cost_little(tmp_path: Path) -> None:
    """In a dry run, one fleet that lost a VM adds few calls for each other VM, and many such fleets add no more each."""
    write_specs(tmp_path, FLEETS, MEMBERS)
    fleets = compiled(tmp_path)

    def calls(gaps: int) -> int:
        region, reports = filled_region(FLEETS, MEMBERS), []
        for fleet in fleets[:gaps]:
            region.world.vms.drop(region.vm(f"{fleet.name}-000002"))
        passes = reconcile_once(fleets, SimulatedProvider(region), region.clock, dry_run=True)
        count = count_calls(lambda: reports.extend(run(passes)))
        assert sum(len(one.plan.creates) for one in reports) == gaps
        return count

    calls(1)
    none, one, every = calls(0), calls(1), calls(FLEETS)
    assert (one - none) / (FLEETS * MEMBERS) < 45
    assert (every - none) / (FLEETS * MEMBERS) < 350
