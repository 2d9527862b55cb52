"""Whole fleets against the emulator: a request has what Azure needs, and leaves alone what the spec does not own."""

from __future__ import annotations

import base64
import json
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.model import tags
from controller.spec.values import Action
from providers.errors import Conflict
from providers.slots import ResourceRequest, ResourceType
from tests.harness.fakes.emulated_azure import EmulatedCloud, send_to_emulator
from tests.harness.fakes.fake_arm import Reply, SentRequest
from tests.harness.running_fleet import NETWORK, NEW, RunningFleet, quick, template, vm
from tests.providers.region_setup import run

if TYPE_CHECKING:
    from providers.base import Provider
    from providers.simulated.region import SimulatedRegion

pytestmark = pytest.mark.slow

NIC = f"{NETWORK}/networkInterfaces/web-slot1-nic"
BY_PERSON, BY_SPEC = (f"{NETWORK}/networkSecurityGroups/{name}" for name in ("only-db", "web"))
SUBNET, (POOL,) = (template()["network"][key] for key in ("subnet", "loadBalancerBackendPools"))
DISK = {"lun": 0, "sizeGiB": 32, "storageAccountType": "Premium_LRS"}


class AzureFleet(RunningFleet):
    """A fleet of one VM, whose requests go through the Azure adapter."""

    cloud: EmulatedCloud

    def __init__(self, **spec: Any) -> None:
        update = quick(0, maxUnavailable=1)
        super().__init__(connect=self._connect, **{"replicas": 1, "update": update, **spec})
        self.cloud.transport.sent.clear()

    def _connect(self, region: SimulatedRegion) -> Provider:
        self.cloud = EmulatedCloud(region, throttle=False)
        return self.cloud.provider

    def as_person(self, method: str, path: str, body: object = None) -> Any:
        """Send a request to the network, as the portal would."""
        content = json.dumps(body).encode() if body else b""
        headers = {"Authorization": "Bearer any", "Content-Type": "application/json"}
        sent = SentRequest(method, path, {"api-version": "2023-11-01"}, headers, content)
        reply = send_to_emulator(self.cloud.emulator, sent)
        assert reply.status < 300, reply.content
        self.skip(1)
        return json.loads(reply.content)

    def changes(self, ending: str) -> list[SentRequest]:
        """The requests other than reads whose paths end with a text."""
        sent = self.cloud.transport.sent
        return [one for one in sent if one.method != "GET" and one.path.endswith(ending)]


def with_network(**network: Any) -> dict[str, Any]:
    return template(network={**template()["network"], **network}, dataDisks=[DISK])


def address_of(nic: Any) -> Any:
    return nic["properties"]["ipConfigurations"][0]["properties"]


def edited_by_a_person(*, is_of_release: bool = False, **network: Any) -> tuple[AzureFleet, Any]:
    """A slot whose NIC has got a tag, a static address, and a security group unless it has one."""
    web = AzureFleet(identity={}, template=with_network(**network))
    web.as_person("PUT", BY_PERSON, {"location": "westeurope", "properties": {}})
    nic = web.as_person("GET", NIC)
    nic["properties"].setdefault("networkSecurityGroup", {"id": BY_PERSON})
    address_of(nic)["privateIPAllocationMethod"] = "Static"
    nic["tags"]["CostCenter"] = "7"
    if is_of_release:
        del nic["tags"][tags.SLOT_NETWORK]
    return web, web.as_person("PUT", NIC, nic)


def after_edit(web: AzureFleet, edited: dict[str, Any]) -> Any:
    web.edit(template=edited)
    web.until(lambda: vm(2) in web.vms)
    return web.as_person("GET", NIC)


@pytest.mark.parametrize("is_of_release", [False, True], ids=["new", "0.2.0"])
def test_new_disk_only_tags_the_nic(*, is_of_release: bool) -> None:
    """A new data disk changes the tags of a slot's NIC with the tags API, and nothing else of it."""
    web, _ = edited_by_a_person(is_of_release=is_of_release)
    nic = after_edit(web, {**with_network(), "dataDisks": [DISK, {**DISK, "lun": 1}]})
    assert (
        web.changes(NIC),
        len(web.changes("-nic/providers/Microsoft.Resources/tags/default")),
    ) == ([], 1)
    assert (nic["tags"]["CostCenter"], nic["tags"][tags.SLOT_DISKS]) == ("7", "0 1")


@pytest.mark.parametrize("is_of_release", [False, True], ids=["new", "0.2.0"])
def test_edit_is_merged_into_the_nic(*, is_of_release: bool) -> None:
    """An edit of the network adds and removes the settings of the spec, and keeps those of a person."""
    web, before = edited_by_a_person(is_of_release=is_of_release, dnsServers=["10.0.0.53"])
    nic = after_edit(web, with_network(loadBalancerBackendPools=[], ipForwarding=True))
    properties, address = nic["properties"], address_of(nic)
    assert (properties["networkSecurityGroup"]["id"], nic["tags"]["CostCenter"]) == (BY_PERSON, "7")
    assert address["privateIPAllocationMethod"] == "Static"
    assert address["privateIPAddress"] == address_of(before)["privateIPAddress"]
    assert properties["enableIPForwarding"]
    assert not properties["dnsSettings"].get("dnsServers")
    assert not address.get("loadBalancerBackendAddressPools")
    assert [bool(one.headers.get("If-Match")) for one in web.changes(NIC)] == [True]


def test_nic_follows_the_spec() -> None:
    """A NIC loses the security group that the spec has lost, and its static address with its subnet."""
    web, _ = edited_by_a_person(networkSecurityGroup=BY_SPEC)
    nic = after_edit(web, with_network(subnet=f"{SUBNET}2"))
    assert "networkSecurityGroup" not in nic["properties"]
    assert address_of(nic)["subnet"]["id"] == f"{SUBNET}2"
    assert address_of(nic)["privateIPAllocationMethod"] == "Dynamic"
    assert address_of(nic)["loadBalancerBackendAddressPools"] == [{"id": POOL}]


def test_added_address_moves_with_the_nic() -> None:
    """An address that a person has added moves to the new subnet too, because Azure refuses a NIC in two subnets."""
    web, nic = edited_by_a_person()
    added = {"name": "added", "properties": {"subnet": {"id": SUBNET}}}
    nic["properties"]["ipConfigurations"].append(added)
    web.as_person("PUT", NIC, nic)
    addresses = after_edit(web, with_network(subnet=f"{SUBNET}2"))["properties"]["ipConfigurations"]
    assert [one["properties"]["subnet"]["id"] for one in addresses] == [f"{SUBNET}2"] * 2


def test_nic_that_changes_meanwhile_is_kept() -> None:
    """If a person changes a NIC between the read and the write, the write is refused."""
    web = AzureFleet(identity={}, template=with_network())
    emulated = web.cloud.transport.answer

    def answer(sent: SentRequest) -> Reply | Exception:
        if sent.method == "PUT":
            web.as_person("PUT", NIC, {**web.as_person("GET", NIC), "tags": {"a": "b"}})
        return emulated(sent)

    web.cloud.transport.answer = answer
    nic = ResourceType.NIC.id_of(web.fleet.ref, "web-slot1-nic")
    request = ResourceRequest(nic, {}, {"enableIPForwarding": True})
    with pytest.raises(Conflict):
        run(web.cloud.provider.put_slot_resource(web.fleet.ref, request))


@pytest.mark.parametrize(
    ("security", "sent"),
    [({}, None), ({"encryptionAtHost": True}, {"encryptionAtHost": True})],
)
def test_standard_security_is_not_sent(security: dict[str, Any], sent: object) -> None:
    """`security.type: Standard` is left out of the request, and the VM does not differ from its template."""
    web = AzureFleet(template=template(security={"type": "Standard", **security}))
    web.edit(replicas=2)
    web.converge()
    (creation,) = web.changes(vm(2))
    assert (creation.body["properties"].get("securityProfile"), web.plan.drift) == (sent, ())


def test_reimage_has_its_own_data() -> None:
    """A reimage sends the custom data that the VM was created with, and not that of the edited spec."""
    web = AzureFleet(
        replicas=2,
        template=template(customData={"inline": "first"}),
        update=quick(0, maxUnavailable=1, replace="Never"),
    )
    web.missing = 1
    web.edit(template=template(customData={"inline": "second"}))
    web.run(1)
    web.ask(vm(1), action=Action.REIMAGE)
    web.until(lambda: web.sent("reimage"))
    (sent,) = web.changes("/reimage")
    assert sent.body == {"osProfile": {"customData": base64.b64encode(b"first").decode()}}


def test_reimage_of_windows_has_a_password() -> None:
    """A reimage of a Windows VM sends a password, which the plan does not contain."""
    image = {
        "publisher": "MicrosoftWindowsServer",
        "offer": "WindowsServer",
        "sku": "2022-datacenter-g2",
    }
    web = AzureFleet(
        replicas=2, template={**template(os="Windows", sshPublicKeys=None), "image": image}
    )
    web.ask(vm(1), action=Action.REIMAGE)
    web.until(lambda: web.sent("reimage"))
    assert len(web.changes("/reimage")[0].body["osProfile"]["adminPassword"]) == 40
    assert [one.request.password for one in web.plan.operations] == [""]


def test_reimage_without_a_template_waits() -> None:
    """A VM whose template is neither in the spec nor stored is not reimaged, and the plan says what to do."""
    web = AzureFleet(replicas=3, update=None)
    web.edit(NEW)
    web.ask(vm(1), action=Action.REIMAGE)
    web.run(3)
    assert (web.sent("reimage"), web.waits) == ([], {"TemplateUnknown"})
    assert "evenkeel replace web/web-000001" in web.said


@pytest.mark.parametrize(
    ("ended", "words"),
    [
        (
            {"status": "Failed", "error": {"code": "Agent", "message": "no agent"}},
            "Failed; no agent",
        ),
        (
            {
                "status": "Succeeded",
                "properties": {
                    "output": {"status": "CompletedWithWarnings", "failedPatchCount": 2}
                },
            },
            "CompletedWithWarnings; 2 failed",
        ),
    ],
)
def test_patches_that_only_their_operation_reports(ended: dict[str, Any], words: str) -> None:
    """A failed installation stops the operation also if the instance view does not show it, and its result cannot be read at first."""
    web = AzureFleet(replicas=2)
    emulated, readable_from = web.cloud.transport.answer, web.minute + 9

    def answer(sent: SentRequest) -> Reply | Exception:
        if sent.path.endswith("/installPatches"):
            return Reply(202, None, {"Azure-AsyncOperation": "https://localhost/patching"})
        if sent.path != "/patching":
            return emulated(sent)
        return Reply(200, ended) if web.minute >= readable_from else Reply(503, None)

    web.cloud.transport.answer = answer
    web.edit(operations=[{"id": "kernel", "do": "InstallPatches", "members": "all"}])
    web.run(14)
    assert (len(web.names("installPatches")), web.stalled) == (1, "PatchesFailed")
    assert words in web.said
