"""Network resources that Azure refuses are refused, and questions about addresses, rules and routes are answered."""

from __future__ import annotations

from random import Random
from typing import Any

import pytest

from tests.harness.fakes.arm_clients import (
    RESOURCE_GROUP,
    SUBSCRIPTION_ID,
    VM,
    Answer,
    Client,
    a_client,
    a_vm,
)
from tests.providers.emulator.network_bodies import SSH_RULE
from tests.providers.emulator.test_arm_fuzz import damaged

pytestmark = pytest.mark.slow

NETWORK = f"{RESOURCE_GROUP}/providers/Microsoft.Network"
REGION = f"{SUBSCRIPTION_ID}/providers/Microsoft.Network/locations/westeurope"
VNET, NSG, LB, NIC = (
    "virtualNetworks/v",
    "networkSecurityGroups/g",
    "loadBalancers/lb",
    "networkInterfaces/n",
)
SUBNET, POOL = f"{VNET}/subnets/s", f"{LB}/backendAddressPools/be"


def to(path: str) -> dict[str, str]:
    """A reference."""
    return {"id": f"{NETWORK}/{path}"}


def named(name: str, **properties: Any) -> list[dict[str, Any]]:
    """A list with one child."""
    return [{"name": name, "properties": properties}]


def put(client: Client, path: str, properties: Any, **top: Any) -> Answer:
    """Create or change a resource or child."""
    answer = client.send(
        "PUT", f"{NETWORK}/{path}", {"location": "westeurope", "properties": properties} | top
    )
    client.wait()
    return answer


def shown(client: Client, path: str) -> Any:
    """The properties of a resource or child."""
    return client.get(f"{NETWORK}/{path}").json["properties"]


def nic(address: str | None = None, subnet: str = SUBNET, **more: Any) -> dict[str, Any]:
    """The properties of a NIC."""
    static = {"privateIPAllocationMethod": "Static", "privateIPAddress": address} if address else {}
    return {"ipConfigurations": named("ip", subnet=to(subnet), **static, **more)}


WEB = {
    "protocol": "Tcp",
    "frontendPort": 80,
    "backendPort": 80,
    "frontendIPConfiguration": to(f"{LB}/frontendIPConfigurations/f"),
    "backendAddressPool": to(POOL),
}


@pytest.fixture
def client() -> Client:
    """A client's own group with a network, a security group, an internal load balancer, and a NIC at 10.0.0.5."""
    client = a_client()
    client.send("PUT", RESOURCE_GROUP, {"location": "westeurope"})
    balancer = {
        "frontendIPConfigurations": named("f", subnet=to(SUBNET)),
        "backendAddressPools": named("be"),
        "loadBalancingRules": named("web", **WEB),
    }
    subnets = named("s", addressPrefix="10.0.0.0/24", networkSecurityGroup=to(NSG))
    for path, properties in (
        (NSG, {"securityRules": named("ssh", **SSH_RULE)}),
        (VNET, {"addressSpace": {"addressPrefixes": ["10.0.0.0/16"]}, "subnets": subnets}),
        ("publicIPAddresses/p", {"dnsSettings": {"domainNameLabel": "taken"}}),
        ("routeTables/t", {}),
        (LB, balancer),
        (
            NIC,
            nic(
                publicIPAddress=to("publicIPAddresses/p"),
                loadBalancerBackendAddressPools=[to(POOL)],
            ),
        ),
    ):
        assert put(client, path, properties).status == 201
    return client


@pytest.mark.parametrize(
    ("path", "properties", "code"),
    [
        (f"{SUBNET}2", {"addressPrefix": "10.0.0.128/25"}, "NetcfgSubnetRangesOverlap"),
        (f"{SUBNET}2", {"addressPrefix": "10.9.0.0/24"}, "NetcfgSubnetRangeOutsideVnet"),
        (f"{SUBNET}2", {"addressPrefixes": ["10.0.1.0/30"]}, "NetcfgInvalidSubnet"),
        (f"{SUBNET}2", {"addressPrefix": "10.0.1.7/24"}, "InvalidCIDRNotation"),
        (f"{SUBNET}2", {"addressPrefix": "10.0.1"}, "InvalidAddressPrefixFormat"),
        (f"{SUBNET}2", {}, "AddressPrefixStringCannotBeNullOrEmpty"),
        (SUBNET, {"addressPrefix": "10.0.1.0/24"}, "InUseSubnetCannotBeUpdated"),
        (
            VNET,
            {"addressSpace": {"addressPrefixes": ["10.1.0.0/16"]}},
            "NetcfgSubnetRangeOutsideVnet",
        ),
        (f"{VNET}.", {}, "InvalidResourceName"),
        (f"{NSG}/securityRules/r", SSH_RULE, "SecurityRuleConflict"),
        (f"{NSG}2", {"securityRules": named("a", **SSH_RULE) * 2}, "DuplicateResourceName"),
        (f"{NSG}/securityRules/r", SSH_RULE | {"priority": 99}, "SecurityRuleInvalidPriority"),
        (
            f"{NSG}/securityRules/r",
            SSH_RULE | {"destinationPortRange": "70000"},
            "SecurityRuleInvalidPortRange",
        ),
        (
            f"{NSG}/securityRules/r",
            SSH_RULE | {"sourceAddressPrefix": "1.2.3"},
            "SecurityRuleInvalidAddressPrefix",
        ),
        (
            f"{NSG}/securityRules/r",
            SSH_RULE | {"sourcePortRange": None},
            "SecurityRuleParametersMissing",
        ),
        (f"{NIC}2", nic("10.0.0.5"), "PrivateIPAddressInUse"),
        (f"{NIC}2", nic("10.0.0.4"), "PrivateIPAddressInUse"),
        (f"{NIC}2", nic("10.0.0.3"), "PrivateIPAddressInReservedRange"),
        (f"{NIC}2", nic("10.0.1.9"), "PrivateIPAddressNotInSubnet"),
        (f"{NIC}2", nic("ten"), "InvalidIPAddressFormat"),
        (f"{NIC}2", nic(subnet=f"{SUBNET}2"), "InvalidResourceReference"),
        (f"{NIC}2", nic(publicIPAddress=to("publicIPAddresses/p")), "PublicIPAddressInUse"),
        (f"{NIC}2", {}, "NetworkInterfaceMustHaveAtLeastOneIpConfiguration"),
        ("publicIPAddresses/q", {"dnsSettings": {"domainNameLabel": "taken"}}, "DnsRecordInUse"),
        (
            "publicIPAddresses/q",
            {"dnsSettings": {"domainNameLabel": "No_"}},
            "InvalidDomainNameLabel",
        ),
        ("publicIPAddresses/q", {"idleTimeoutInMinutes": 31}, "PublicIpIdleTimeoutIsOutOfRange"),
        (
            "publicIPAddresses/p",
            {"publicIPAllocationMethod": "Dynamic"},
            "StandardAndStandardV2SkuPublicIPAddressesMustBeStatic",
        ),
        (f"{LB}/probes/p", {"protocol": "Http", "port": 80}, "ProbeRequestPathIsRequired"),
        (f"{LB}/probes/p", {"protocol": "Tcp", "port": 0}, "PortValueIsOutOfRange"),
        (
            f"{LB}/loadBalancingRules/r",
            WEB | {"backendPort": 81},
            "RulesUseSameFrontendPortAndProtocol",
        ),
        (
            f"{LB}/loadBalancingRules/r",
            WEB | {"frontendPort": 81},
            "RulesUseSameBackendPortProtocolAndPool",
        ),
        (
            f"{LB}/loadBalancingRules/web",
            WEB | {"probe": to(f"{LB}/probes/x")},
            "InvalidResourceReference",
        ),
        (
            "routeTables/t/routes/r",
            {"addressPrefix": "0.0.0.0/0", "nextHopType": "VirtualAppliance"},
            "MissingNextHopIpAddress",
        ),
    ],
)
def test_invalid_resources(client: Client, path: str, properties: Any, code: str) -> None:
    """An invalid resource or child is refused with status 400, and nothing changes."""
    before = dict(client.emulator.world.documents)
    refused = put(client, path, properties)
    assert (refused.status, refused.code, client.emulator.world.documents) == (400, code, before)


def test_regions_and_zones(client: Client) -> None:
    """A NIC cannot use a subnet of another region, and an address has only the region's zones, for good."""
    assert put(client, f"{NIC}2", nic(), location="northeurope").code == "InvalidResourceReference"
    assert put(client, "publicIPAddresses/q", {}, zones=["4"]).code == "InvalidAvailabilityZone"
    assert (
        put(client, "publicIPAddresses/p", {}, zones=["1"]).code
        == "ResourceAvailabilityZonesCannotBeModified"
    )


def test_valid_changes(client: Client) -> None:
    """A subnet in use can grow, a priority can be used in each direction, and a NIC can make its address static."""
    assert put(client, SUBNET, {"addressPrefix": "10.0.0.0/23"}).status == 200
    assert (
        put(client, f"{NSG}/securityRules/out", SSH_RULE | {"direction": "outbound"}).status == 201
    )
    assert put(client, NIC, nic("10.0.0.5")).status == 200


def test_balancer_and_its_users(client: Client) -> None:
    """A pool shows its rules and cannot be deleted under them; a deleted balancer frees its NICs and its address."""
    assert shown(client, POOL)["loadBalancingRules"] == [to(f"{LB}/loadBalancingRules/web")]
    assert shown(client, f"{LB}/frontendIPConfigurations/f")["privateIPAddress"] == "10.0.0.4"
    assert [
        one["name"] for one in client.get(f"{NETWORK}/{LB}/networkInterfaces").json["value"]
    ] == ["n"]
    assert client.send("DELETE", f"{NETWORK}/{POOL}").code == "InvalidResourceReference"
    client.send("DELETE", f"{NETWORK}/{LB}")
    assert shown(client, f"{NIC}/ipConfigurations/ip")["loadBalancerBackendAddressPools"] == []
    assert put(client, f"{NIC}2", nic("10.0.0.4")).status == 201


def test_outbound_rule_needs_the_snat(client: Client) -> None:
    """An outbound rule can use the frontend of a load balancing rule only after that has disabled its SNAT."""
    outbound = {"protocol": "All", "frontendIPConfigurations": [WEB["frontendIPConfiguration"]]}
    assert "MustDisableSNAT" in put(client, f"{LB}/outboundRules/out", outbound).code
    put(client, f"{LB}/loadBalancingRules/web", WEB | {"disableOutboundSnat": True})
    assert put(client, f"{LB}/outboundRules/out", outbound).status == 201


def test_free_addresses(client: Client) -> None:
    """A used or reserved address is not available, and that of a removed configuration is."""

    def check(address: str) -> Any:
        return client.get(f"{NETWORK}/{VNET}/CheckIPAddressAvailability", ipAddress=address).json

    assert check("10.0.0.0")["availableIPAddresses"] == [f"10.0.0.{last}" for last in range(6, 11)]
    assert [check(one)["available"] for one in ("10.0.0.5", "10.0.0.9")] == [False, True]
    put(client, NIC, {"ipConfigurations": named("other", subnet=to(SUBNET))})
    assert check("10.0.0.5")["available"]
    assert not client.get(f"{REGION}/CheckDnsNameAvailability", domainNameLabel="taken").json[
        "available"
    ]


def test_prefixes_have_ranges(client: Client) -> None:
    """Public IP prefixes get ranges that do not overlap."""
    for name, length in (("a", 31), ("b", 30)):
        put(client, f"publicIPPrefixes/{name}", {"prefixLength": length})
    ranges = [shown(client, f"publicIPPrefixes/{name}")["ipPrefix"] for name in "ab"]
    assert ranges == ["198.19.128.0/31", "198.19.128.4/30"]


def test_effective_rules_and_routes(client: Client) -> None:
    """The NIC of a running VM has the rules and routes of its subnet; one without a VM has none."""
    rules, routes = (
        f"{NETWORK}/{NIC}/effectiveNetworkSecurityGroups",
        f"{NETWORK}/{NIC}/effectiveRouteTable",
    )
    assert client.send("POST", routes).code == "NicMustBeAttachedToRunningVmToGetEffectiveRoutes"
    put(client, "routeTables/t/routes/r", {"addressPrefix": "0.0.0.0/0", "nextHopType": "None"})
    put(client, SUBNET, shown(client, SUBNET) | {"routeTable": to("routeTables/t")})
    client.send(
        "PUT", VM, a_vm(in_scale_set=False, networkProfile={"networkInterfaces": [to(NIC)]})
    )
    client.wait()
    (group,) = client.send("POST", rules).json["value"]
    first, *defaults = group["effectiveSecurityRules"]
    assert (group["association"], first["destinationPortRange"], len(defaults)) == (
        {"subnet": to(SUBNET)},
        "22-22",
        6,
    )
    rows = client.send("POST", routes).json["value"]
    states = [
        (row["source"], row["state"]) for row in rows if row["addressPrefix"] == ["0.0.0.0/0"]
    ]
    assert states == [("Default", "Invalid"), ("User", "Active")]


def test_usages_count_resources(client: Client) -> None:
    """The usages of a region count its resources."""
    rows = client.get(f"{REGION}/usages").json["value"]
    assert {row["name"]["value"]: row["currentValue"] for row in rows}["VirtualNetworks"] == 1


@pytest.mark.parametrize("seed", range(2))
def test_damaged_network_bodies(client: Client, seed: int) -> None:
    """A resource that is sent back with random damage is accepted or refused, and can still be read."""
    print("seed", seed)
    random, statuses = Random(seed), set()
    bodies = {
        path: client.get(f"{NETWORK}/{path}").json
        for path in (NSG, VNET, LB, NIC, SUBNET, "publicIPAddresses/p")
    }
    for _ in range(100):
        path = random.choice(list(bodies))
        statuses.add(client.send("PUT", f"{NETWORK}/{path}", damaged(bodies[path], random)).status)
        assert client.get(f"{NETWORK}/{path}").status in {200, 404}
    assert {200, 400} <= statuses <= {200, 201, 400}
