"""Run commands, boot logs, availability sets, placement groups and derived network properties in the emulator."""

from __future__ import annotations

import pytest

from providers.simulated.world.scenario import CommandOutput
from tests.harness.fakes.arm_clients import COMPUTE, RESOURCE_GROUP, VM, VMS
from tests.providers.emulator.owner import Owner

pytestmark = pytest.mark.slow

NETWORK = f"{RESOURCE_GROUP}/providers/Microsoft.Network"
OUTPUTS = (
    CommandOutput(contains="uptime", instance="other", stdout="down"),
    CommandOutput(contains="uptime", stdout="up 3 days\n", stderr="late", exit_code=3),
)


def test_run_command_prints_the_scenario() -> None:
    """A command on a running VM ends with the first output of the scenario that matches, or with none."""
    owner, path = Owner(run_commands=OUTPUTS), f"{VM}/runCommand"
    owner.vm()
    results = [
        owner.do("POST", path, {"commandId": "RunShellScript", "script": [line]})
        for line in ("uptime", "true")
    ]
    assert [one["value"][0]["message"] for one in results] == [
        "Enable succeeded: \n[stdout]\nup 3 days\n\n[stderr]\nlate",
        "Enable succeeded: \n[stdout]\n\n[stderr]\n",
    ]
    assert owner.refusal("POST", path, {"commandId": "RunPowerShellScript"}) == "NotFound"
    owner.do("POST", f"{VM}/powerOff")
    assert owner.refusal("POST", path, {"commandId": "RunShellScript"}) == "OperationNotAllowed"
    assert owner.refusal("POST", f"{VM}/assessPatches") == "OperationNotAllowed"


def test_managed_run_command() -> None:
    """A managed command shows its exit code but not its secrets, and is deleted with its VM."""
    owner, path = Owner(run_commands=OUTPUTS), f"{VM}/runCommands/job"
    owner.vm()
    assert "runAsPassword" not in owner.put(
        path, source={"script": "uptime"}, runAsPassword="secret"
    )
    view = owner.properties(path, expand="instanceView")["instanceView"]
    assert (view["executionState"], view["exitCode"], view["output"]) == (
        "Failed",
        3,
        "up 3 days\n",
    )
    owner.do("DELETE", VM)
    owner.vm()
    assert owner.names(f"{VM}/runCommands") == []


def test_boot_log() -> None:
    """With boot diagnostics, the serial log names the operations of the VM."""
    owner, path = Owner(), f"{VM}/retrieveBootDiagnosticsData"
    owner.vm()
    assert owner.refusal("POST", path) == "OperationNotAllowed"
    owner.do(
        "PATCH", VM, {"properties": {"diagnosticsProfile": {"bootDiagnostics": {"enabled": True}}}}
    )
    owner.do("POST", f"{VM}/restart")
    urls = owner.do("POST", path)
    lines = owner.follow(urls["serialConsoleLogBlobUri"]).text.splitlines()
    assert [line.split()[1] for line in lines[1:]] == ["create", "restart"]
    assert owner.follow(urls["consoleScreenshotBlobUri"]).code == "NotEmulated"


def test_availability_set_spreads_its_vms() -> None:
    """VMs get the domains of their availability set in turn, and their placement group lists them all."""
    owner, group, spread = (
        Owner(),
        f"{COMPUTE}/proximityPlacementGroups/near",
        f"{COMPUTE}/availabilitySets/as",
    )
    owner.put(group)
    near = {"proximityPlacementGroup": {"id": group}}
    body = {
        "location": "westeurope",
        "sku": {"name": "Aligned"},
        "properties": {"platformFaultDomainCount": 2, **near},
    }
    owner.do("PUT", spread, body)
    for name in "abc":
        owner.vm(f"{VMS}/{name}", availabilitySet={"id": spread}, **near)
    views = [owner.get(f"{VMS}/{name}/instanceView").json for name in "abc"]
    assert [(one["platformFaultDomain"], one["platformUpdateDomain"]) for one in views] == [
        (0, 0),
        (1, 1),
        (0, 2),
    ]
    members = owner.properties(group)
    assert (len(members["virtualMachines"]), members["availabilitySets"]) == (3, [{"id": spread}])
    assert owner.refusal("DELETE", group) == "OperationNotAllowed"
    assert owner.refusal("PATCH", spread, {"sku": {"name": "Classic"}}) == "OperationNotAllowed"
    assert owner.refused_put(f"{spread}2", platformUpdateDomainCount=21) == "InvalidParameter"
    assert "Standard_D4s_v5" in owner.names(f"{VMS}/a/vmSizes")


def test_peering_states() -> None:
    """A peering is Initiated, then Connected when the other side exists, and Disconnected when that is deleted."""
    owner = Owner()
    left, right = (f"{NETWORK}/virtualNetworks/{name}" for name in ("left", "right"))
    there, back = f"{left}/virtualNetworkPeerings/there", f"{right}/virtualNetworkPeerings/back"
    for number, network in enumerate((left, right)):
        owner.put(network, addressSpace={"addressPrefixes": [f"10.{number}.0.0/16"]})
    states = [owner.put(there, remoteVirtualNetwork={"id": right})["peeringState"]]
    states.append(owner.put(back, remoteVirtualNetwork={"id": left})["peeringState"])
    states.append(owner.properties(there)["peeringState"])
    owner.do("DELETE", back)
    assert [*states, owner.properties(there)["peeringState"]] == [
        "Initiated",
        "Connected",
        "Connected",
        "Disconnected",
    ]


def test_host_name_and_default_rules() -> None:
    """An address with a label has a host name, and a security group has six rules that cannot be changed."""
    owner, group = Owner(), f"{NETWORK}/networkSecurityGroups/g"
    address = owner.put(f"{NETWORK}/publicIPAddresses/p", dnsSettings={"domainNameLabel": "shop"})
    assert address["dnsSettings"]["fqdn"] == "shop.westeurope.cloudapp.azure.com"
    assert len(owner.put(group, defaultSecurityRules=[])["defaultSecurityRules"]) == 6
    assert owner.properties(f"{group}/defaultSecurityRules/DenyAllInBound")["priority"] == 65500
    assert owner.send("DELETE", f"{group}/defaultSecurityRules/DenyAllInBound").status == 405
