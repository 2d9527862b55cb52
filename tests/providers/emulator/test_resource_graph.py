"""Resource Graph: the queries with which clients find VMs, and errors for all others."""

from __future__ import annotations

from typing import Any

import pytest

from providers.emulator.resources.kql_rows import COLUMNS
from tests.harness.call_counts import count_calls
from tests.harness.fakes.arm_clients import (
    SCALE_SET,
    VMS,
    Answer,
    Client,
    a_client,
    a_client_with_scale_set,
)

PATH = "/providers/Microsoft.ResourceGraph/resources"
IN_SCALE_SET = f"where type =~ 'Microsoft.Compute/virtualMachines' and properties.virtualMachineScaleSet.id =~ '{SCALE_SET.upper()}'"


def query_resources(client: Client, query: str, **options: Any) -> Answer:
    """Send a query."""
    body: dict[str, Any] = {"query": query}
    if options:
        body["options"] = {
            f"${name}" if name != "resultFormat" else name: options[name] for name in options
        }
    return client.send("POST", PATH, body, version="2021-03-01")


def test_vms_of_a_scale_set() -> None:
    """The VMs of a scale set are found with their power states, without regard to case."""
    client = a_client_with_scale_set(instances=3)
    power = "power = properties.extended.instanceView.powerState.code"
    answer = query_resources(
        client, f"Resources | {IN_SCALE_SET} | project name, zones, {power} | order by name asc"
    )
    assert answer.json["totalRecords"] == answer.json["count"] == 3
    assert answer.json["data"][0] == {
        "name": "web-000001",
        "zones": ["1"],
        "power": "PowerState/running",
    }


@pytest.mark.parametrize(
    ("query", "data"),
    [
        (
            "resources | where type == 'microsoft.compute/virtualmachinescalesets' | project name",
            [{"name": "web"}],
        ),
        (
            "Resources | where name in~ ('WEB-000001', 'other') | project name",
            [{"name": "web-000001"}],
        ),
        ("Resources | where name startswith 'web-0' | count", [{"Count": 6}]),
        ("Resources | where name contains '000002' and type endswith 'x'", []),
        ("Resources | where tolower(name) == 'web' | project id", [{"id": SCALE_SET}]),
        (
            "Resources | where type has 'virtualMachines' | summarize total = count() by location",
            [{"location": "westeurope", "total": 2}],
        ),
        ("Resources | where name =~ 'a | b and c' | count", [{"Count": 0}]),
        ("Resources | where type !~ 'x' | order by id desc | limit 0", []),
    ],
)
def test_supported_queries(query: str, data: list[dict[str, object]]) -> None:
    """Filters, projections and counts work as in Azure."""
    answer = query_resources(a_client_with_scale_set(instances=2), query)
    assert answer.status == 200, answer.text
    assert answer.json.get("data") == data


@pytest.mark.parametrize(
    ("query", "needle"),
    [
        ("", "no 'query'"),
        ("AdvisorResources | count", "the table 'AdvisorResources' is not supported"),
        (
            "Resources | join kind=leftanti (Resources) on id",
            "the join 'leftanti' is not supported",
        ),
        ("Resources | where name == other", "there is no column 'other'"),
        ("Resources | project name | where type == 'a'", "there is no column 'type'"),
        ("Resources | where name = 'a'", "'=' is not supported at this place"),
        ("Resources | parse id with a", "the operator 'parse' is not supported"),
        ("Resources | limit many", "'many' is not a number of rows"),
        ("Resources | project hash(id)", "the function 'hash' is not supported"),
        ("Resources | project strlen()", "does not take 0 arguments"),
        ("Resources | where name matches regex '('", "the regular expression"),
        ("Resources" + " | extend name = strcat(name, name)" * 20, "more than 2000 operations"),
        pytest.param("Resources | where " + "(" * 500, "too many levels", id="deep"),
    ],
)
def test_refused_queries(query: str, needle: str) -> None:
    """The error for an unsupported query names the unsupported part."""
    answer = query_resources(a_client_with_scale_set(), query)
    assert (answer.status, answer.code) == (400, "BadRequest")
    assert needle in answer.json["error"]["details"][0]["message"]


def test_pages_and_tables() -> None:
    """``$skip`` and ``$top`` select a page; a table has columns and rows."""
    client = a_client_with_scale_set(instances=3)
    query = f"Resources | {IN_SCALE_SET} | order by name asc | project name"
    page = query_resources(client, query, skip=1, top=1).json
    assert (page["totalRecords"], page["resultTruncated"]) == (3, "true")
    assert page["data"] == [{"name": "web-000002"}]
    table = query_resources(client, query, resultFormat="table").json["data"]
    assert table["columns"] == [{"name": "name", "type": "string"}]
    assert table["rows"] == [["web-000001"], ["web-000002"], ["web-000003"]]


def test_only_requested_subscriptions() -> None:
    """Only the subscriptions of the request are searched."""
    client = a_client_with_scale_set(instances=1)
    body = {"query": "Resources | count", "subscriptions": ["99999999-0000-0000-0000-000000000000"]}
    answer = client.send("POST", PATH, body, version="2021-03-01")
    assert answer.json["data"] == [{"Count": 0}]
    assert client.get(VMS).json["value"] != []


def test_further_pages_need_an_id() -> None:
    """Only rows with a column ``id`` come with a token for the next page."""
    client = a_client_with_scale_set(instances=3)
    query = f"Resources | {IN_SCALE_SET} | order by name asc | project id, name"
    token = query_resources(client, query, top=2).json["$skipToken"]
    rest = query_resources(client, query, top=2, skipToken=token).json
    assert ([row["name"] for row in rest["data"]], "$skipToken" in rest) == (["web-000003"], False)
    assert "$skipToken" not in query_resources(client, query.replace("id, ", ""), top=2).json
    assert query_resources(client, query, skipToken="other").status == 400


def test_quota_of_queries() -> None:
    """The sixteenth query within five seconds is refused."""
    client = a_client()
    statuses = [query_resources(client, "Resources | count").status for _ in range(16)]
    assert statuses == [200] * 15 + [429]


VM_ROWS = "Resources | where type =~ 'microsoft.compute/virtualmachines'"
NICS = "Resources | where type endswith 'networkinterfaces' | mv-expand ip = properties.ipConfigurations"
LANGUAGE: dict[str, list[list[object]]] = {
    "where name == 'web' or name !has 'web' and id endswith '/net' | project name": [
        ["web"],
        ["net"],
    ],
    "Resources | summarize count() by type | top 1 by type asc": [["microsoft.compute/disks", 3]],
    f"{VM_ROWS} | extend z = toint(zones[0]), d = z * 2 | where d > 2 | summarize sum(d), avg(z), min(z)": [
        [10, 2.5, 2]
    ],
    f"{VM_ROWS} | distinct tostring(properties.storageProfile.osDisk.osType)": [["Linux"]],
    f"{VM_ROWS} | summarize make_set(resourceGroup), dcount(name), countif(name has '000001')": [
        [["web-rg"], 3, 1]
    ],
    f"{VM_ROWS} | where tags['team'] =~ 'BLUE' and isnull(tags.Team) | project split(name, '-')[-1]": [
        ["000002"]
    ],
    f"{VM_ROWS} | where properties.timeCreated > ago(1h) and now() > datetime(2020-01-01) | count": [
        [3]
    ],
    f"{VM_ROWS} | where name matches regex @'\\d3$' | project iff(isempty(kind), strcat(name, '!'), '')": [
        ["web-000003!"]
    ],
    f"{VM_ROWS} | where name !in ('web-000001') // two are left\n| mv-expand tags | project bag_keys(tags)": [
        [["team"]],
        [None],
    ],
    f"{VM_ROWS} | project vm = tolower(id), name | join kind=leftouter ({NICS} | project ip, "
    "owner = tolower(properties.virtualMachine.id)) on $left.vm == $right.owner "
    "| summarize dcount(tostring(ip.properties.privateIPAddress))": [[3]],
    f"{VM_ROWS} | project resourceGroup | join (ResourceContainers | project resourceGroup, location) on resourceGroup "
    "| project-away resourceGroup1 | project-rename place = location": [["web-rg", "westeurope"]],
    f"ResourceContainers | project name | union ({VM_ROWS} | take 1 | project name) | count": [[3]],
}


@pytest.mark.slow
def test_language() -> None:
    """Each query has its rows."""
    client = a_client_with_scale_set(instances=3)
    client.send("PATCH", f"{VMS}/web-000002", {"tags": {"team": "blue"}})
    found = {one: query_resources(client, one, resultFormat="table").json for one in LANGUAGE}
    assert {
        query: one.get("data", one).get("rows", one) for query, one in found.items()
    } == LANGUAGE


def test_names_of_columns() -> None:
    """Columns without a name get the one that Azure gives them."""
    client = a_client_with_scale_set(instances=1)
    query = f"{VM_ROWS} | summarize count(), max(name) by tostring(properties.hardwareProfile.vmSize), strlen(name)"
    names = ["properties_hardwareProfile_vmSize", "Column1", "count_", "max_name"]
    assert list(query_resources(client, query).json["data"][0]) == names
    assert list(query_resources(client, VM_ROWS).json["data"][0]) == list(COLUMNS)


@pytest.mark.slow
@pytest.mark.parametrize(
    "query",
    [
        "Resources | summarize count() by type, location",
        f"{VM_ROWS} | extend os = properties.storageProfile | where tags.a != 'b' | order by name | take 1",
    ],
)
def test_queries_build_few_documents(query: str) -> None:
    """A further VM costs a query less than half of what its documents cost."""

    def cost(text: str) -> int:
        few, many = (a_client_with_scale_set(instances=number) for number in (2, 8))
        query_resources(few, text)
        query_resources(many, text)
        return count_calls(lambda: query_resources(many, text)) - count_calls(
            lambda: query_resources(few, text)
        )

    rows = VM_ROWS if query.startswith(VM_ROWS) else "Resources"
    assert cost(query) < cost(f"{rows} | where isnull(properties)") / 2
