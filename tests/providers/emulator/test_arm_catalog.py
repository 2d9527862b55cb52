"""Sizes, quotas and images of a subscription."""

from __future__ import annotations

from typing import Any

import pytest

from providers.simulated.world.scenario import NotOffered
from tests.harness.fakes.arm_clients import (
    RESOURCE_GROUP,
    SUBSCRIPTION_ID,
    VM,
    a_client,
    a_client_with_scale_set,
    a_vm,
)

COMPUTE = f"{SUBSCRIPTION_ID}/providers/Microsoft.Compute"


def sizes_in(location: str, **scenario: Any) -> dict[str, dict[str, Any]]:
    """Return the rows of the Resource SKUs list of a location by name."""
    answer = a_client(**scenario).get(f"{COMPUTE}/skus", filter=f"location eq '{location}'")
    return {row["name"]: row for row in answer.json["value"]}


@pytest.mark.slow
def test_size_with_its_facts() -> None:
    """A size has zones, a family and capabilities as strings."""
    row = sizes_in("westeurope")["Standard_D2s_v5"]
    facts = {entry["name"]: entry["value"] for entry in row["capabilities"]}
    assert (row["family"], row["size"], row["tier"]) == ("standardDSv5Family", "D2s_v5", "Standard")
    assert sorted(row["locationInfo"][0]["zones"]) == ["1", "2", "3"]
    expected = {"vCPUs": "2", "MemoryGB": "8", "PremiumIO": "True", "CpuArchitectureType": "x64"}
    assert {name: facts[name] for name in expected} == expected
    assert row["restrictions"] == []


def test_restricted_sizes() -> None:
    """A size can be restricted in some zones or in the whole location."""
    offers = (NotOffered("Standard_D2s_v5", ("2",)), NotOffered("Standard_D4s_v5"))
    sizes = sizes_in("westeurope", not_offered=offers)
    (zonal,) = sizes["Standard_D2s_v5"]["restrictions"]
    assert (zonal["type"], zonal["restrictionInfo"]["zones"]) == ("Zone", ["2"])
    (regional,) = sizes["Standard_D4s_v5"]["restrictions"]
    assert (regional["type"], regional["reasonCode"]) == ("Location", "NotAvailableForSubscription")
    assert "zones" not in regional["restrictionInfo"]


def test_fault_domains_of_a_location() -> None:
    """The SKU ``Aligned`` has the location's number of fault domains, as a string."""
    counts = {}
    for location in ("westeurope", "swedencentral"):
        (capability,) = sizes_in(location)["Aligned"]["capabilities"]
        counts[location] = capability
    assert counts == {
        "westeurope": {"name": "MaximumPlatformFaultDomainCount", "value": "3"},
        "swedencentral": {"name": "MaximumPlatformFaultDomainCount", "value": "2"},
    }


def test_sizes_without_zones() -> None:
    """In a location without zones, sizes have none."""
    assert sizes_in("westus")["Standard_D2s_v5"]["locationInfo"][0]["zones"] == []


def test_sizes_without_a_filter() -> None:
    """Without a filter, the list covers the region's location and those of existing groups and VMs."""
    client = a_client()
    client.send("PUT", RESOURCE_GROUP.replace("web", "west"), {"location": "westus"})
    client.send("PUT", VM, a_vm(in_scale_set=False, zone=None) | {"location": "eastus"})
    rows = client.get(f"{COMPUTE}/skus").json["value"]
    locations = {row["locations"][0] for row in rows}
    assert {location.lower() for location in locations} == {"westeurope", "westus", "eastus"}


def test_other_filters_of_sizes() -> None:
    """The SKU list can be filtered only by location."""
    refused = a_client().get(f"{COMPUTE}/skus", filter="name eq 'x'")
    assert (refused.status, refused.code) == (400, "InvalidParameter")


def test_quota_in_use() -> None:
    """The usage report counts cores by family, in total, and for Spot."""
    client = a_client_with_scale_set(instances=1, quotas={"cores": 64})
    client.send("PUT", f"{VM}-spot", a_vm(priority="Spot"))
    rows = client.get(f"{COMPUTE}/locations/westeurope/usages").json["value"]
    used = {row["name"]["value"]: (row["currentValue"], row["limit"]) for row in rows}
    assert used["cores"] == (2, 64)
    assert used["lowPriorityCores"] == (2, 100_000)
    assert used["standardDSv5Family"] == (2, 100_000)


def test_usages_of_unknown_location() -> None:
    """The usage report of an unknown location is an error."""
    assert a_client().get(f"{COMPUTE}/locations/atlantis/usages").status == 400


def test_older_size_list() -> None:
    """The older list of sizes has numbers, and only sizes that are available."""
    client = a_client(not_offered=(NotOffered("Standard_D4s_v5"),))
    rows = client.get(f"{COMPUTE}/locations/westeurope/vmSizes").json["value"]
    sizes = {row["name"]: row["memoryInMB"] for row in rows}
    assert (sizes["Standard_D2s_v5"], "Standard_D4s_v5" in sizes) == (8192, False)


def test_versions_of_an_image() -> None:
    """The version list of an image contains the version that ``latest`` refers to."""
    client = a_client_with_scale_set(instances=1)
    image = client.get(VM).json["properties"]["storageProfile"]["imageReference"]
    versions = (
        f"{COMPUTE}/locations/westeurope/publishers/Canonical/artifacttypes/vmimage/offers/ubuntu-24_04-lts"
        "/skus/server/versions"
    )
    (newest,) = client.get(versions).json
    assert newest["name"] == image["exactVersion"]
    version = client.get(f"{versions}/{newest['name']}").json
    assert version["properties"]["osDiskImage"]["operatingSystem"] == "Linux"
