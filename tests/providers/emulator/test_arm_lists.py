"""Lists of VMs and scale sets, and their pages."""

from __future__ import annotations

import pytest

from tests.harness.fakes.arm_clients import (
    COMPUTE,
    RESOURCE_GROUP,
    SCALE_SET,
    SCALE_SET_FILTER,
    SCALE_SETS,
    SUBSCRIPTION_ID,
    VMS,
    Client,
    a_client,
    a_client_with_scale_set,
    a_vm,
)

IN_SUBSCRIPTION = f"{SUBSCRIPTION_ID}/providers/Microsoft.Compute/virtualMachines"
IN_LOCATION = f"{SUBSCRIPTION_ID}/providers/Microsoft.Compute/locations/westeurope/virtualMachines"


def names_by_page(client: Client, path: str, **query: str) -> list[list[str]]:
    """Return the names in a list, page by page."""
    response = client.get(path, **query)
    pages = [[row["name"] for row in response.json["value"]]]
    while "nextLink" in response.json:
        response = client.follow(response.json["nextLink"])
        pages.append([row["name"] for row in response.json["value"]])
    return pages


@pytest.mark.parametrize("path", [VMS, IN_SUBSCRIPTION, IN_LOCATION])
def test_list_at_every_scope(path: str) -> None:
    """VMs are listed by resource group, subscription and location."""
    client = a_client_with_scale_set(instances=2)
    assert names_by_page(client, path) == [["web-000001", "web-000002"]]


def test_list_filtered_by_scale_set() -> None:
    """A filter by scale set returns only its instances."""
    client = a_client_with_scale_set(instances=2)
    client.send("PUT", f"{VMS}/loner", a_vm(in_scale_set=False))
    assert names_by_page(client, VMS, filter=SCALE_SET_FILTER) == [["web-000001", "web-000002"]]
    assert names_by_page(client, VMS) == [["loner", "web-000001", "web-000002"]]


def test_filtered_ids_are_in_upper_case() -> None:
    """In a filtered list, the ids of VMs and scale sets have their resource group in upper case."""
    client = a_client_with_scale_set(instances=1)
    (row,) = client.get(VMS, filter=SCALE_SET_FILTER).json["value"]
    upper_case = COMPUTE.replace("web-rg", "WEB-RG")
    assert row["id"] == f"{upper_case}/virtualMachines/web-000001"
    properties = row["properties"]
    assert properties["virtualMachineScaleSet"]["id"] == f"{upper_case}/virtualMachineScaleSets/web"
    assert RESOURCE_GROUP in properties["storageProfile"]["osDisk"]["managedDisk"]["id"]
    (plain,) = client.get(VMS).json["value"]
    assert plain["id"].startswith(RESOURCE_GROUP)


@pytest.mark.parametrize(
    "text",
    [
        f"'virtualMachineScaleSet/id' eq '{SCALE_SET}-none'",
        "'virtualMachineScaleSet/id' eq 'nonsense'",
    ],
)
def test_filter_for_missing_scale_set(text: str) -> None:
    """A filter for a scale set that does not exist returns an empty list."""
    response = a_client_with_scale_set(instances=1).get(VMS, filter=text)
    assert (response.status, response.json) == (200, {"value": []})


def test_other_filters_are_refused() -> None:
    """Other filters are refused."""
    client = a_client_with_scale_set()
    assert client.get(VMS, filter="name eq 'web'").code == "InvalidParameter"
    assert client.get(VMS, filter="startswith(name, 'web')").code == "InvalidFilterInQueryString"


def test_expanded_list() -> None:
    """Only a filtered list can be expanded with instance views."""
    client = a_client_with_scale_set(instances=1)
    (row,) = client.get(VMS, filter=SCALE_SET_FILTER, expand="instanceView").json["value"]
    codes = [status["code"] for status in row["properties"]["instanceView"]["statuses"]]
    assert codes == ["ProvisioningState/succeeded", "PowerState/running"]
    refused = client.get(VMS, expand="instanceView")
    assert (refused.status, refused.json["error"]["target"]) == (400, "$expand")


def test_status_only() -> None:
    """``statusOnly`` returns states and fault domain, but not the VM's configuration."""
    client = a_client_with_scale_set(zonal=False)
    client.send("PUT", f"{VMS}/web-000001", a_vm(zone=None, platformFaultDomain=1))
    client.wait()
    (row,) = client.get(IN_SUBSCRIPTION, statusOnly="true").json["value"]
    properties = row["properties"]
    assert set(properties) == {"provisioningState", "vmId", "instanceView"}
    assert properties["instanceView"]["platformFaultDomain"] == 1


def test_pages() -> None:
    """With a page size, each row is in exactly one page, and the last page has no link."""
    client = a_client_with_scale_set(instances=5, page_size=2)
    assert names_by_page(client, VMS, filter=SCALE_SET_FILTER) == [
        ["web-000001", "web-000002"],
        ["web-000003", "web-000004"],
        ["web-000005"],
    ]


def test_empty_pages_come_first() -> None:
    """A scenario can add empty pages at the start of a list."""
    client = a_client_with_scale_set(instances=2, empty_pages=2)
    assert names_by_page(client, VMS) == [[], [], ["web-000001", "web-000002"]]


def test_pages_during_deletions() -> None:
    """If a VM is deleted between two pages, no other VM is missing or repeated."""
    client = a_client_with_scale_set(instances=4, page_size=2)
    first = client.get(VMS)
    client.send("DELETE", f"{VMS}/web-000001")
    client.wait()
    second = client.follow(first.json["nextLink"])
    assert [row["name"] for row in second.json["value"]] == ["web-000003", "web-000004"]


def test_invalid_skip_token() -> None:
    """An invalid skip token is refused."""
    refused = a_client_with_scale_set(instances=1).send(
        "GET", VMS, query={"$skiptoken": "nonsense"}
    )
    assert (refused.status, refused.json["error"]["target"]) == (400, "$skiptoken")


def test_outdated_list() -> None:
    """A list can be outdated; a VM that is read by name is not."""
    client = a_client_with_scale_set(list_lag=30.0)
    client.send("PUT", f"{VMS}/web-000001", a_vm())
    assert names_by_page(client, VMS) == [[]]
    assert client.get(f"{VMS}/web-000001").status == 200
    client.wait(30)
    assert names_by_page(client, VMS) == [["web-000001"]]


def test_empty_list_has_arm_format() -> None:
    """An empty list has ARM's compact format and does not count toward Compute's limits."""
    client = a_client(resources=(RESOURCE_GROUP,))
    for path in (VMS, SCALE_SETS):
        response = client.get(path)
        assert response.text == '{"value":[]}'
        assert "x-ms-ratelimit-remaining-resource" not in response.headers


@pytest.mark.parametrize(
    "path",
    [
        SCALE_SETS,
        f"{SUBSCRIPTION_ID}/providers/Microsoft.Compute/virtualMachineScaleSets",
        f"{SUBSCRIPTION_ID}/providers/Microsoft.Compute/locations/West Europe/virtualMachineScaleSets",
    ],
)
def test_scale_sets_at_every_scope(path: str) -> None:
    """Scale sets are listed by resource group, subscription and location."""
    assert names_by_page(a_client_with_scale_set(), path) == [["web"]]


@pytest.mark.slow
def test_instance_list_of_scale_set() -> None:
    """The scale set's own instance list has no properties, and 120 rows per page."""
    client = a_client_with_scale_set(zonal=False)
    for number in range(121):
        client.send("PUT", f"{VMS}/web-{number:06d}", a_vm(zone=None))
    pages = names_by_page(client, f"{SCALE_SET}/virtualMachines")
    assert [len(page) for page in pages] == [120, 1]
    row = client.get(f"{SCALE_SET}/virtualMachines").json["value"][0]
    assert row == {
        "name": "web-000000",
        "id": f"{SCALE_SET}/virtualMachines/web-000000",
        "type": "Microsoft.Compute/virtualMachineScaleSets/virtualMachines",
        "location": "westeurope",
        "instanceId": "web-000000",
        "zones": [None],
    }
