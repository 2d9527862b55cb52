"""The requests of the Azure provider to rules, vaults and health reports, with answers in the form of Microsoft's examples."""

from __future__ import annotations

import json
from typing import Any

import pytest

from providers.companions import (
    Associate,
    BackupItem,
    Dissociate,
    Protect,
    Protection,
    StopProtection,
)
from providers.errors import Rejected, Transient
from tests.harness.fakes.emulated_azure import EmulatedCloud
from tests.harness.fakes.fake_arm import ARM, Reply, SentRequest, azure_setup
from tests.providers.azure.test_azure_role import ROLE, action_of
from tests.providers.cloud_under_test import create_instance, create_scale_set
from tests.providers.region_setup import POOL, REF, run

PROVIDERS = f"{REF.resource_group_id}/providers"
RULE = f"{PROVIDERS}/Microsoft.Insights/dataCollectionRules/vminsights"
VAULT = f"{PROVIDERS}/Microsoft.RecoveryServices/vaults/main"
GATEWAY_POOL = f"{PROVIDERS}/Microsoft.Network/applicationGateways/shop/backendAddressPools/web"
VM = "web-000001"

IMPLIED_ACTIONS = {
    "Microsoft.Insights/dataCollectionRules/read": "the rule of an association",
    "Microsoft.RecoveryServices/vaults/backupPolicies/read": "the policy of an item",
    "Microsoft.RecoveryServices/vaults/backupOperations/read": "operations that Azure serves at the vault",
    "Microsoft.RecoveryServices/vaults/backupFabrics/protectionContainers/protectedItems/read": "an item",
}
"""Not sent in this test. Azure checks them with the requests that are."""
NAMED_OTHERWISE = {
    "Microsoft.Insights/dataCollectionRules/associations/read": "Microsoft.Insights/dataCollectionRuleAssociations/read"
}


def test_roles_of_services_are_exact() -> None:
    """The three roles allow what the provider sends beyond the operator's role, and none can delete a backup."""
    cloud = EmulatedCloud()
    create_scale_set(cloud)
    instances, provider = [create_instance(cloud, VM)], cloud.provider
    cloud.transport.sent.clear()
    for call in (
        provider.change_companion(REF, Associate(VM, RULE, "a")),
        provider.associations(REF, RULE),
        provider.change_companion(REF, Dissociate(VM, RULE, "a")),
        provider.change_companion(REF, Protect(VM, VAULT, f"{VAULT}/backupPolicies/daily")),
        provider.vault(REF, VAULT),
        provider.vm_exists(REF, VM),
        provider.backend_health(REF, POOL, instances),
        provider.backend_health(REF, GATEWAY_POOL, instances),
        provider.nat_ports(REF, POOL, instances),
    ):
        run(call)

    def actions(*roles: str) -> set[str]:
        files = (ROLE.with_name(f"{one}.json") for one in roles)
        return {action for file in files for action in json.loads(file.read_text())["Actions"]}

    sent = {NAMED_OTHERWISE.get(one, one) for one in map(action_of, cloud.transport.sent)}
    allowed = actions("monitoring-role", "backup-role", "health-role")
    assert allowed == (sent - actions("role")) | set(IMPLIED_ACTIONS)
    assert not any(one.endswith(("/delete", "/action")) for one in actions("backup-role"))


@pytest.mark.parametrize(
    "resource",
    [
        f"{RULE}/../../../Microsoft.Compute/virtualMachines/db",
        f"{VAULT}?x=",
        f"{VAULT}%2F..",
        f"{PROVIDERS}/Microsoft.Insights/dataCollectionRules/..",
        f"{PROVIDERS}/Microsoft.KeyVault/vaults/main",
        f"{PROVIDERS}/Microsoft.Web/sites/shop/backendAddressPools/web",
        f"{RULE}\n",
    ],
    ids=range(7),
)
def test_other_ids_cause_no_request(resource: str) -> None:
    """An id of another type, or with more than one path, is refused before any request."""
    setup = azure_setup(lambda _: Reply(200, {}))
    provider = setup.provider
    for call in (
        provider.associations(REF, resource),
        provider.vault(REF, resource),
        provider.backend_health(REF, resource, ()),
        provider.nat_ports(REF, resource, ()),
        provider.change_companion(REF, Associate(VM, resource, "a")),
        provider.change_companion(REF, Dissociate(VM, RULE, resource)),
        provider.change_companion(REF, Protect(VM, VAULT, resource)),
        provider.change_companion(REF, StopProtection(VM, resource, Protection.STOPPED)),
    ):
        with pytest.raises(Rejected):
            run(call)
    assert setup.transport.sent == []


def test_only_the_last_job_counts() -> None:
    """A failed job is reported unless a later one has ended, or it is that of a VM with the same name in another group."""
    own = f"iaasvmcontainerv2;{REF.resource_group}"
    jobs = [
        ("mended", own, "02", "Completed"),
        ("mended", own, "01", "Failed"),
        ("retried", own, "02", "InProgress"),
        ("retried", own, "01", "Failed"),
        ("namesake", "iaasvmcontainerv2;other", "01", "Failed"),
    ]
    rows = [
        {
            "entityFriendlyName": name,
            "containerName": f"{group};{name}",
            "startTime": f"2026-01-{day}T10:00:00Z",
            "status": status,
        }
        for name, group, day, status in jobs
    ]

    def answer(sent: SentRequest) -> Reply:
        found = rows if sent.path.endswith("/backupJobs") else []
        return Reply(200, {"value": [{"properties": one} for one in found], "properties": {"a": 1}})

    found = run(azure_setup(answer).provider.vault(REF, VAULT))
    assert found.failed_jobs == {"retried": "see the failed job with `az backup job list`"}


def test_databases_in_vms_are_left_out() -> None:
    """A vault's item for a database inside a VM is not taken for the VM, and a first backup that is pending counts as protected."""
    source = {"sourceResourceId": REF.instance_id(VM), "policyId": "p"}
    rows = [
        {
            **source,
            "protectedItemType": "AzureVmWorkloadSQLDatabase",
            "protectionState": "Protected",
        },
        {
            **source,
            "protectedItemType": "Microsoft.Compute/virtualMachines",
            "protectionState": "IRPending",
        },
    ]

    def answer(sent: SentRequest) -> Reply:
        if sent.path == VAULT:
            return Reply(403, {"error": {"code": "AuthorizationFailed", "message": "no"}})
        return Reply(200, {"value": [{"properties": one} for one in rows]})

    found = run(azure_setup(answer).provider.vault(REF, VAULT))
    assert (found.items, found.is_immutable) == (
        (BackupItem(REF.instance_id(VM), Protection.ACTIVE, "p"),),
        None,
    )


@pytest.mark.parametrize(
    "second",
    [
        Reply(404, {"error": {"code": "ResourceNotFound", "message": "no"}}),
        Reply(200, {}),
        Reply(200, b"{"),
    ],
)
def test_broken_list_is_no_list(second: Reply) -> None:
    """A list whose second page is missing or damaged is an error that says nothing about its rule."""
    first = Reply(200, {"value": [], "nextLink": f"{ARM}/next"})
    setup = azure_setup(lambda sent: second if sent.path == "/next" else first)
    with pytest.raises(Transient):
        run(setup.provider.associations(REF, RULE))


def test_throttled_vault_delays_no_vm() -> None:
    """After a 429 of a vault, requests to it wait, and those for VMs do not."""

    def answer(sent: SentRequest) -> Reply:
        error = {"error": {"code": "TooManyRequests", "message": "later"}}
        return Reply(429, error, {"Retry-After": "600"}) if VAULT in sent.path else Reply(200, {})

    setup = azure_setup(answer)
    for _ in range(2):
        with pytest.raises(Transient):
            run(setup.provider.vault(REF, VAULT))
    assert run(setup.provider.vm_exists(REF, VM))
    assert (len(setup.transport.sent), setup.clock.slept) == (2, [])


def test_slow_health_is_fetched_later() -> None:
    """A read-only run may ask a gateway, and a result that takes long is fetched by the next call without asking again."""
    cloud = EmulatedCloud()
    create_scale_set(cloud)
    instance = create_instance(cloud, VM)
    nic = next(one for one in instance.resources if "networkInterfaces" in one)

    def settings(health: str) -> dict[str, Any]:
        return {
            "servers": [{"ipConfiguration": {"id": f"{nic}/ipConfigurations/a"}, "health": health}]
        }

    pools = [
        {
            "backendAddressPool": {"id": GATEWAY_POOL},
            "backendHttpSettingsCollection": [settings("Up")],
        },
        {
            "backendAddressPool": {"id": f"{GATEWAY_POOL}2"},
            "backendHttpSettingsCollection": [settings("Down")],
        },
    ]

    def answer(sent: SentRequest) -> Reply:
        if sent.method == "POST" or setup.clock.elapsed < 30:
            return Reply(202, headers={"Location": f"{ARM}/result"})
        return Reply(200, {"backendAddressPools": pools})

    setup = azure_setup(answer, read_only=True)
    with pytest.raises(Transient, match="not reported the health yet"):
        run(setup.provider.backend_health(REF, GATEWAY_POOL, [instance]))
    assert run(setup.provider.backend_health(REF, GATEWAY_POOL, [instance])) == {VM}
    assert [one.method for one in setup.transport.sent].count("POST") == 1


@pytest.mark.parametrize(
    ("reason", "passes"),
    [("Up_Probe_Success", True), ("Up_Probe_AllDownIsUp", False), ("Up_Admin", False)],
)
def test_up_without_a_passed_probe(reason: str, *, passes: bool) -> None:
    """An address that is Up although its probe is ignored does not count as passing it."""
    cloud = EmulatedCloud()
    create_scale_set(cloud)
    instance = create_instance(cloud, VM)
    nic = next(one for one in instance.resources if "networkInterfaces" in one)
    address = {"networkInterfaceIPConfigurationId": f"{nic}/ipConfigurations/a", "state": "Up"}
    report = Reply(200, {"loadBalancerBackendAddresses": [{**address, "reason": reason}]})
    emulated = cloud.transport.answer
    cloud.transport.answer = lambda sent: report if sent.method == "POST" else emulated(sent)
    assert run(cloud.provider.backend_health(REF, POOL, [instance])) == ({VM} if passes else set())


def test_backup_keeps_excluded_disks() -> None:
    """A change of a VM's backup sends back the disks that a person has excluded from it."""
    choice = {"diskExclusionProperties": {"diskLunList": [1], "isInclusionList": False}}
    item = {"sourceResourceId": REF.instance_id(VM), "protectionState": "Protected"}
    rows = [{"properties": {**item, "extendedProperties": choice}}]
    setup = azure_setup(lambda _: Reply(200, {"value": rows, "properties": {"a": 1}}))
    run(setup.provider.vault(REF, VAULT))
    run(setup.provider.change_companion(REF, Protect(VM, VAULT, f"{VAULT}/backupPolicies/new")))
    assert setup.transport.sent[-1].body["properties"]["extendedProperties"] == choice
