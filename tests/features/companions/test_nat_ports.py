"""Inbound NAT rules that give each VM of a backend pool a port."""

from __future__ import annotations

import asyncio
import json
from typing import TYPE_CHECKING, Any

import pytest

from controller.engine.observe.nat_ports import read_ports
from controller.spec.used_groups import used_resources
from providers.errors import Rejected
from providers.simulated.world import attachments
from providers.simulated.world.companions import NatRange
from tests.features.companions.companion_fleet import ARM_FIRST, CompanionFleet, short
from tests.harness.fakes.emulated_azure import EmulatedCloud, send_to_emulator
from tests.harness.fakes.fake_arm import SentRequest
from tests.harness.running_fleet import NETWORK, NEW, quick, vm
from tests.harness.slot_fleet import SlotFleet, with_disks
from tests.providers.region_setup import a_request

if TYPE_CHECKING:
    from tests.cli.command_line import Shell

pytestmark = pytest.mark.slow

BALANCER = f"{NETWORK}/loadBalancers/shop"
POOL = f"{BALANCER}/backendAddressPools/web"


def with_emulator(**spec: Any) -> tuple[CompanionFleet, Any]:
    """A fleet behind the emulator, and a function that writes a network resource as `az` would."""
    clouds = []
    fleet = CompanionFleet(
        lambda region: (clouds.append(EmulatedCloud(region)), clouds[0].provider)[1], **spec
    )

    def put(path: str, **body: Any) -> None:
        query, headers = {"api-version": "2023-11-01"}, {"authorization": "Bearer az"}
        reply = send_to_emulator(
            clouds[0].emulator, SentRequest("PUT", path, query, headers, json.dumps(body).encode())
        )
        assert reply.status in {200, 201}, reply
        fleet.skip(2)

    return fleet, put


def ports_of(fleet: CompanionFleet) -> dict[str, Any]:
    return asyncio.run(read_ports(fleet.fleet, fleet.provider, fleet.preview().observed))


@ARM_FIRST
def test_vms_without_port_wait(connect: Any) -> None:
    """N1: With 10 ports for 12 replicas, 10 VMs are created, no request is refused, and the plan says why 2 wait."""
    fleet = CompanionFleet(connect, replicas=1)
    fleet.scenario(nat_rules=(NatRange("ssh", POOL, 50000, 50009),))
    fleet.skip(2)
    fleet.edit(replicas=12)
    fleet.run(8)
    assert len(fleet.vms) == 10
    assert not any(one.error for each in fleet.passes for one in each.report.outcomes)
    assert [one.reason for one in fleet.plan.blocked] == ["NoNatPort"] * 2
    assert "rule ssh has ports for 10 VMs" in fleet.plan.blocked[0].detail
    document = next(iter(fleet.vms.values())).document
    with pytest.raises(Rejected, match="port range"):
        fleet.region.create(fleet.fleet.ref, a_request(vm(50), document=document))


def test_rollout_counts_its_extra_vms() -> None:
    """N1: A rollout without a port for an extra VM says so, and deletes first only if the spec does not forbid that."""
    fleet = CompanionFleet(update=quick(maxUnavailable=0))
    fleet.scenario(nat_rules=(NatRange("ssh", POOL, 50000, 50002),))
    fleet.edit(NEW)
    fleet.run(10)
    assert "NoNatPort" in fleet.waits
    assert not fleet.sent("create", "delete")
    fleet.missing = 1
    fleet.edit(update=quick())
    fleet.converge()
    assert fleet.images == {NEW: 3}


def test_port_is_shown_and_stays(shell: Shell) -> None:
    """N2: `get instances` shows the port of each VM, which stays when other VMs are deleted."""
    rule = f"{{name: ssh, pool: {POOL}, firstPort: 50000, lastPort: 50009, address: 20.1.2.3}}"
    options = ("--scenario", shell.scenario(f"{{natRules: [{rule}]}}"))

    def converge(replicas: int) -> dict[str, int]:
        spec = shell.spec(replicas=replicas)
        text = (shell.folder / spec).read_text()
        shell.write(spec, f"{text}      loadBalancerBackendPools: [{POOL}]\n")
        assert shell.run("reconcile", spec, "--until-converged", *options).code == 0
        found = shell.run("get", "instances", "--specs", spec, "--ports", "-o", "json", *options)
        return {one["name"]: one["ports"][0]["port"] for one in found.document["items"]}

    before = converge(4)
    after = converge(3)
    assert (len(set(before.values())), len(after)) == (4, 3)
    assert after.items() < before.items()
    assert max(after.values()) == 50003
    wide = shell.run("get", "instances", "--specs", shell.spec(), "-o", "wide", *options)
    assert "PORTS" not in wide.out
    converge(3)
    wide = shell.run("get", "instances", "--specs", "specs", "-o", "wide", *options)
    assert "ssh 20.1.2.3:50003" in wide.out


def test_rule_made_over_arm() -> None:
    """N2: The ports of a rule that was created over ARM are read with the public address of its frontend."""
    fleet, put = with_emulator(replicas=2)
    address, frontend = (
        f"{NETWORK}/publicIPAddresses/shop",
        f"{BALANCER}/frontendIPConfigurations/public",
    )
    put(address, location="westeurope", properties={"publicIPAllocationMethod": "Static"})
    frontends = [{"name": "public", "properties": {"publicIPAddress": {"id": address}}}]
    put(BALANCER, location="westeurope", properties={"frontendIPConfigurations": frontends})
    rule = {"frontendPortRangeStart": 50000, "frontendPortRangeEnd": 50099, "backendPort": 22}
    targets = {"frontendIPConfiguration": {"id": frontend}, "backendAddressPool": {"id": POOL}}
    put(f"{BALANCER}/inboundNatRules/ssh", properties=rule | targets)
    (first,), (second,) = ports_of(fleet).values()
    assert {first.port, second.port} == {50000, 50001}
    assert first.address.count(".") == 3


def test_version_1_is_reported() -> None:
    """N3: A load balancer with only a rule of version 1 is reported with the end date when VMs are created, and blocks none."""
    fleet, put = with_emulator(replicas=1)
    put(f"{BALANCER}/inboundNatRules/ssh-1", properties={"frontendPort": 50001, "backendPort": 22})
    fleet.edit(replicas=2)
    fleet.one_pass()
    assert "inbound NAT rule ssh-1 of load balancer shop has version 1" in fleet.said
    assert "30 September 2027" in fleet.said
    assert fleet.names("create") == [vm(2)]


def test_released_field_stays_a_warning(shell: Shell) -> None:
    """N3: A spec with `inboundNatRules` is valid, with a warning that names the rule for a backend pool."""
    spec = shell.spec()
    text = (shell.folder / spec).read_text()
    shell.write(spec, f"{text}      inboundNatRules: [{BALANCER}/inboundNatRules/ssh]\n")
    ran = shell.run("validate", spec)
    assert ran.code == 0
    assert "create the rule for a backend pool" in " ".join((ran.out + ran.err).split())


@ARM_FIRST
def test_slot_needs_no_second_port(connect: Any) -> None:
    """N1, E6: The NIC of a slot stays in its pool, so its next VM needs no free port, and passes the probe."""
    fleet = CompanionFleet(
        connect,
        replicas=2,
        identity={"keep": ["address"]},
        update=quick(maxSurge=0, maxUnavailable=1),
    )
    fleet.scenario(nat_rules=(NatRange("ssh", POOL, 50000, 50001),))
    fleet.edit(NEW)
    fleet.converge()
    assert fleet.images == {NEW: 2}


def rules_of(fleet: SlotFleet) -> dict[str, list[str]]:
    """The names of the NAT rules that the NIC of each slot has joined."""
    found = {}
    for slot in fleet.slots:
        nic = attachments.stored(
            fleet.region.world, f"{NETWORK}/networkInterfaces/web-slot{slot}-nic"
        )
        address = nic["properties"]["ipConfigurations"][0]["properties"]
        found[slot] = [short(one["id"]) for one in address.get("loadBalancerInboundNatRules", ())]
    return found


def with_rules(*names: str) -> dict[str, Any]:
    """A template whose NIC joins these NAT rules."""
    found = with_disks()
    found["network"]["inboundNatRules"] = [f"{BALANCER}/inboundNatRules/{one}" for one in names]
    return found


def test_nics_of_slots_join_their_rules() -> None:
    """Each slot gets its own rule, only the first one a rule without `{slot}`, and none a rule that serves a pool."""
    fleet = SlotFleet(replicas=0, template=with_rules("ssh-{slot}", "admin", "all"))
    fleet.scenario(nat_rules=(NatRange("all", POOL, 50000, 50009),))
    fleet.edit(replicas=2)
    fleet.converge()
    assert rules_of(fleet) == {"1": ["ssh-1", "admin"], "2": ["ssh-2"]}


@ARM_FIRST
def test_edit_of_rules_replaces_no_vm(connect: Any) -> None:
    """A new rule, like one that an earlier version ignored, replaces no VM, is reported as drift, and is joined before the next VM of the slot."""
    fleet = SlotFleet(connect=connect, replicas=2)
    fleet.edit(template=with_rules("ssh-{slot}"))
    fleet.run(5)
    assert not fleet.sent("create", "delete")
    assert [one.fields[0].wanted for one in fleet.plan.drift] == ["ssh-1", "ssh-2"]
    fleet.ask(*fleet.vms)
    fleet.converge()
    assert rules_of(fleet) == {"1": ["ssh-1"], "2": ["ssh-2"]}
    assert "version 1" not in fleet.said
    fleet.edit(template=with_rules())
    assert [one.fields[0].wanted for one in fleet.preview().plan.drift] == ["none", "none"]
    fleet.ask(fleet.slots["2"].name)
    fleet.until(lambda: len(fleet.plan.drift) == 1 and len(fleet.slots) == 2 and fleet.last.settled)
    assert rules_of(fleet)["2"] == []


def test_ignored_rule_uses_no_group() -> None:
    """Without slots the rules are ignored, so their resource group need not be allowed."""
    fleet = CompanionFleet(replicas=0, template=with_rules("ssh"))
    assert f"{BALANCER}/inboundNatRules/ssh" not in used_resources(fleet.fleet)


def test_rule_for_a_pool_is_no_drift() -> None:
    """A rule for a backend pool, which version 0.2.0 asked for in this field, leaves a running fleet as it is."""
    fleet = SlotFleet(replicas=1)
    fleet.scenario(nat_rules=(NatRange("all", POOL, 50000, 50009),))
    fleet.edit(template=with_rules("all"))
    assert fleet.one_pass().converged
