"""Network resources that are in use, and NICs of VMs."""

from __future__ import annotations

import pytest

from providers.simulated.world.scenario import CapacityLimit
from tests.harness.fakes.arm_clients import (
    LOCKS,
    RESOURCE_GROUP,
    VM,
    VMS,
    Client,
    a_client,
    a_client_with_scale_set,
    a_vm,
)
from tests.providers.emulator.network_bodies import (
    NAT_GATEWAY,
    NETWORK,
    NIC,
    NICS,
    POOL,
    PUBLIC_IP,
    ROUTE_TABLE,
    SECURITY_GROUP,
    SUBNET,
    VNET,
    a_network,
    a_nic,
    a_resource,
    a_vm_with_nics,
    addresses_of,
    create,
    inline_nics,
)

INLINE_NIC = f"{NICS}/web-000001-nic"


def client_with_network() -> Client:
    """Return a client with one network resource of each kind, and a NIC that uses them."""
    client = a_client()
    for path in (SECURITY_GROUP, ROUTE_TABLE, NAT_GATEWAY, PUBLIC_IP):
        create(client, path, a_resource())
    links = {"natGateway": {"id": NAT_GATEWAY}, "routeTable": {"id": ROUTE_TABLE}}
    create(client, VNET, a_network(links=links))
    nic = a_nic(publicIPAddress={"id": PUBLIC_IP})
    nic["properties"]["networkSecurityGroup"] = {"id": SECURITY_GROUP}
    create(client, NIC, nic)
    return client


@pytest.mark.parametrize(
    ("path", "code", "user"),
    [
        (VNET, "InUseSubnetCannotBeDeleted", f"{NIC}/ipConfigurations/first"),
        (SUBNET, "InUseSubnetCannotBeDeleted", f"{NIC}/ipConfigurations/first"),
        (PUBLIC_IP, "PublicIPAddressCannotBeDeleted", f"{NIC}/ipConfigurations/first"),
        (SECURITY_GROUP, "InUseNetworkSecurityGroupCannotBeDeleted", NIC),
        (ROUTE_TABLE, "InUseRouteTableCannotBeDeleted", SUBNET),
        (NAT_GATEWAY, "InUseNatGatewayCannotBeDeleted", SUBNET),
    ],
)
def test_resources_in_use_are_not_deleted(path: str, code: str, user: str) -> None:
    """A resource that is in use cannot be deleted; the error names its user."""
    client = client_with_network()
    answer = client.send("DELETE", path)
    assert (answer.status, answer.code) == (400, code)
    assert user in answer.message
    assert client.get(path).status == 200


def test_unused_resources_are_deleted() -> None:
    """Resources can be deleted when they are no longer used."""
    client = client_with_network()
    for path in (NIC, SECURITY_GROUP, PUBLIC_IP, VNET, ROUTE_TABLE, NAT_GATEWAY):
        answer = client.send("DELETE", path)
        assert (answer.status, answer.text) == (202, ""), path
        assert client.follow(answer.headers["location"]).status == 202
        client.wait(30)
        assert client.follow(answer.headers["location"]).status == 204
        assert client.get(path).status == 404
        assert client.send("DELETE", path).status == 204


def test_used_subnet_cannot_be_removed() -> None:
    """A network cannot be changed so that it loses a subnet that is in use."""
    client = client_with_network()
    body = a_network()
    body["properties"]["subnets"] = []
    answer = client.send("PUT", VNET, body)
    assert (answer.status, answer.code) == (400, "InUseSubnetCannotBeDeleted")


@pytest.mark.parametrize(("level", "method"), [("CanNotDelete", "DELETE"), ("ReadOnly", "PUT")])
def test_locks_on_networks(level: str, method: str) -> None:
    """A lock on a resource group also applies to its network resources."""
    client = a_client()
    create(client, VNET, a_network())
    body = {"properties": {"level": level}}
    assert client.send("PUT", f"{RESOURCE_GROUP}/{LOCKS}/keep", body).status == 201
    answer = client.send(method, VNET, a_network())
    assert (answer.status, answer.code) == (409, "ScopeLocked")


def test_nic_of_a_vm_is_kept() -> None:
    """A NIC cannot be deleted until its VM is deleted."""
    client = a_client()
    create(client, NIC, a_nic())
    create(client, VM, a_vm_with_nics(NIC))
    client.wait()
    properties = client.get(NIC).json["properties"]
    assert (properties["virtualMachine"], properties["primary"]) == ({"id": VM}, True)
    assert client.send("DELETE", NIC).code == "NicInUse"
    client.send("DELETE", VM)
    assert client.send("DELETE", NIC).code == "NicInUse"
    client.wait()
    assert client.send("DELETE", NIC).status == 202


@pytest.mark.parametrize(("option", "status"), [("Delete", 404), ("Detach", 200), (None, 200)])
def test_delete_option_of_existing_nic(option: str | None, status: int) -> None:
    """An existing NIC is deleted with its VM only if its delete option says so."""
    client = a_client()
    create(client, NIC, a_nic())
    create(client, VM, a_vm_with_nics(NIC, option=option))
    client.wait()
    client.send("DELETE", VM)
    client.wait()
    assert client.get(NIC).status == status


@pytest.mark.parametrize(("option", "remaining"), [("Delete", []), ("Detach", ["web-000001-nic"])])
def test_inline_nic_is_a_resource(option: str, remaining: list[str]) -> None:
    """A NIC that is declared inside a VM is a resource with its own delete option."""
    client = a_client_with_scale_set()
    create(client, VM, a_vm(networkProfile=inline_nics(option=option)))
    assert addresses_of(client, INLINE_NIC) == ["10.0.0.4"]
    assert client.get(INLINE_NIC).json["properties"]["virtualMachine"] == {"id": VM}
    assert [row["name"] for row in client.get(NICS).json["value"]] == ["web-000001-nic"]
    client.wait()
    client.send("DELETE", VM)
    client.wait()
    assert [row["name"] for row in client.get(NICS).json["value"]] == remaining


def test_inline_nic_creates_its_pool() -> None:
    """The pool and subnet of an inline NIC are created and refer to it."""
    client = a_client_with_scale_set()
    create(client, VM, a_vm(networkProfile=inline_nics()))
    user = [{"id": f"{INLINE_NIC}/ipConfigurations/first"}]
    assert client.get(POOL).json["properties"]["backendIPConfigurations"] == user
    assert client.get(SUBNET).json["properties"]["ipConfigurations"] == user


def test_inline_public_address() -> None:
    """A public address that is declared inside a VM is deleted with it."""
    client = a_client_with_scale_set()
    create(client, VM, a_vm(networkProfile=inline_nics(public=True)))
    address = client.get(INLINE_NIC).json["properties"]["ipConfigurations"][0]["properties"]
    public_ip = client.get(address["publicIPAddress"]["id"]).json
    assert (public_ip["name"], public_ip["zones"]) == ("web-000001-public", ["1"])
    assert public_ip["properties"]["ipAddress"] == "198.18.0.4"
    client.wait()
    client.send("DELETE", VM)
    client.wait()
    assert client.get(f"{NETWORK}/publicIPAddresses").json["value"] == []


def test_vms_have_different_addresses() -> None:
    """Each VM gets its own address; addresses of deleted VMs are used again."""
    client = a_client_with_scale_set()
    for number in range(1, 21):
        create(client, f"{VMS}/web-{number:06d}", a_vm(networkProfile=inline_nics()))
    client.wait()
    addresses = [addresses_of(client, f"{NICS}/web-{number:06d}-nic")[0] for number in range(1, 21)]
    assert addresses == [f"10.0.0.{number}" for number in range(4, 24)]
    client.send("DELETE", f"{VMS}/web-000003")
    client.wait()
    create(client, f"{VMS}/web-000021", a_vm(networkProfile=inline_nics()))
    assert addresses_of(client, f"{NICS}/web-000021-nic") == ["10.0.0.6"]


def test_nic_of_failed_creation_is_reserved() -> None:
    """After a failed creation its NIC is reserved for three minutes, even if the VM is deleted."""
    client = a_client_with_scale_set(capacity=(CapacityLimit(0, zone="1"),))
    create(client, VM, a_vm(networkProfile=inline_nics(option="Detach")))
    client.wait(60)
    assert client.state_of(VM) == "Failed"
    client.send("DELETE", VM)
    client.wait(80)
    answer = client.send("DELETE", INLINE_NIC)
    assert (answer.status, answer.code) == (400, "NicReservedForAnotherVm")
    client.wait(180)
    assert client.send("DELETE", INLINE_NIC).status == 202
    assert client.get(INLINE_NIC).status == 404


def test_nic_has_one_vm() -> None:
    """A NIC of one VM cannot be used by another one."""
    client = a_client()
    create(client, NIC, a_nic())
    create(client, VM, a_vm_with_nics(NIC))
    answer = client.send("PUT", f"{VMS}/other", a_vm_with_nics(NIC))
    assert (answer.status, answer.code) == (400, "NicInUse")
    assert client.get(f"{VMS}/other").status == 404


def test_reserved_nic_is_for_its_vm() -> None:
    """After a failed creation its NIC can be used again only by a VM with the same name."""
    client = a_client_with_scale_set(capacity=(CapacityLimit(0, zone="1"),))
    create(client, NIC, a_nic())
    create(client, VM, a_vm_with_nics(NIC))
    client.wait(60)
    client.send("DELETE", VM)
    client.wait(80)
    body = a_vm_with_nics(NIC) | {"zones": ["2"]}
    assert client.send("PUT", f"{VMS}/other", body).code == "NicReservedForAnotherVm"
    assert client.send("PUT", VM, body).status == 201
