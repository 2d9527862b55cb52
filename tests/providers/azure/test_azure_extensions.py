"""Extensions and VM documents over ARM: requests, responses, and a fleet that gets its extensions."""

from __future__ import annotations

import base64
import gc
import json
import tracemalloc
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.context.planning_context import build_context
from controller.core.lifecycle.drift import find_drift
from controller.core.model.observed import Memory
from controller.engine.converge import EndReason, converge
from controller.engine.observe.fleet import observe_fleet
from controller.engine.reconciler import run_pass
from controller.spec.compile import compile_specs
from controller.spec.yaml.source import SourceFile
from providers.azure.http.request_limits import limits_of
from providers.azure.views import Vm, VmPage, decode, instance_of
from providers.base import (
    Extension,
    Failure,
    InstallExtension,
    ProvisioningState,
)
from providers.simulated.world.scenario import ExtensionFault
from tests.harness.fakes.emulated_azure import EmulatedCloud
from tests.harness.fakes.fake_arm import Reply, SentRequest, azure_setup
from tests.providers.azure.arm_documents import a_vm, an_instance_view, arm_with
from tests.providers.region_setup import REF, an_empty_region, run

if TYPE_CHECKING:
    from controller.engine.converge import Convergence
    from controller.spec.values import Fleet
    from providers.base import Document

SPEC = """
apiVersion: evenkeel/v1alpha1
kind: Fleet
metadata: {name: web}
spec:
  azure: {subscription: 00000000-0000-0000-0000-000000000000, resourceGroup: web-rg, location: westeurope}
  replicas: 3
  placement: {zones: ["1", "2", "3"]}
  sizes: [Standard_D2s_v5]
  template:
    image: {publisher: Canonical, offer: ubuntu-24_04-lts, sku: server, version: latest}
    adminUsername: azureuser
    sshPublicKeys: ["ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGV2ZW5rZWVsLWV4YW1wbGUta2V5LW5vdC1yZWFs ops"]
    osDisk: {storageAccountType: Premium_LRS, sizeGiB: 64, caching: ReadWrite}
    dataDisks: [{lun: 0, sizeGiB: 128, storageAccountType: Premium_LRS}]
    patching: {mode: AutomaticByPlatform, assessment: AutomaticByPlatform, reboot: IfRequired}
    security: {type: TrustedLaunch, secureBoot: true, vTpm: true, encryptionAtHost: true}
    terminateNotification: {timeoutMinutes: 5}
    userData: {inline: "hello"}
    network:
      subnet: /subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/web-rg/providers/Microsoft.Network/virtualNetworks/n/subnets/web
      outbound: natGateway
    extensions:
    - {name: agent, publisher: Example.Agents, type: AgentLinux, typeHandlerVersion: "1.0", settings: {level: info}}
    - {name: backup, publisher: Example.Agents, type: BackupLinux, typeHandlerVersion: "2.1"}
    health: {protocol: http, port: 8080, path: /healthz}
"""
MALFORMED_STATUS = {"code": "ProvisioningState/failed/1", "message": {"a": 1}, "time": 7}
EXTENSIONS = ["agent", "backup", "HealthExtension"]


def compile_fleet() -> Fleet:
    """Compile the spec."""
    compiled = compile_specs([SourceFile("web.yaml", SPEC.encode())])
    assert compiled.errors == ()
    (fleet,) = compiled.fleets
    return fleet


def reconcile(cloud: EmulatedCloud) -> Convergence:
    """Reconcile the fleet until it has converged or cannot continue."""
    return run(
        converge(
            [compile_fleet()],
            cloud.provider,
            cloud.region.clock,
            timeout_seconds=3600,
            on_pass=lambda _report: None,
        )
    )


def installations(cloud: EmulatedCloud) -> list[str]:
    """Return the requested extension installations as ``<vm>/<extension>``, in order."""
    paths = [sent.path for sent in cloud.transport.sent if sent.method == "PUT"]
    split_paths = [path.partition("/virtualMachines/")[2].split("/") for path in paths]
    return [f"{parts[0]}/{parts[2]}" for parts in split_paths if len(parts) == 3]


@pytest.mark.slow
def test_fleet_gets_its_extensions() -> None:
    """Each VM gets its three extensions in order; the next pass only reads."""
    cloud = EmulatedCloud()
    assert reconcile(cloud).end is EndReason.CONVERGED
    for number in (1, 2, 3):
        name = f"web-{number:06d}"
        assert [one for one in installations(cloud) if one.startswith(name)] == [
            f"{name}/{extension}" for extension in EXTENSIONS
        ]
    members = run(cloud.provider.observe(REF)).instances
    done = tuple(Extension(name, ProvisioningState.SUCCEEDED) for name in EXTENSIONS)
    assert [one.extensions for one in members] == [done] * 3
    assert [one.health.value for one in members] == ["Healthy"] * 3
    cloud.transport.sent.clear()
    report = run(run_pass(compile_fleet(), cloud.provider, cloud.region.clock))
    assert report.converged
    assert {sent.method for sent in cloud.transport.sent} == {"GET"}
    lists = [sent for sent in cloud.transport.sent if sent.path.endswith("/virtualMachines")]
    assert len(lists) == 1
    assert not any("/virtualMachines/" in sent.path for sent in cloud.transport.sent)


@pytest.mark.slow
def test_failed_extension_is_reported() -> None:
    """A failed extension is reported with Azure's code and message, and not installed again."""
    region = an_empty_region(extensions=(ExtensionFault("backup", instance="web-000002"),))
    cloud = EmulatedCloud(region)
    reconcile(cloud)
    before = len(installations(cloud))
    report = run(run_pass(compile_fleet(), cloud.provider, cloud.region.clock))
    assert len(installations(cloud)) == before == 8
    assert report.plan is not None
    assert any("extension backup failed" in note for note in report.plan.notes)
    assert report.observed is not None
    member = next(one for one in report.observed.members if one.name == "web-000002")
    extension = (member.instance.extensions or ())[-1]
    assert extension.failure is not None
    assert extension.failure.code == "VMExtensionProvisioningError"
    assert "exited with code 1" in extension.failure.message


def test_installation_is_one_put() -> None:
    """An installation is one PUT below the VM, with the location and the properties of the spec."""
    setup = azure_setup(arm_with(a_vm()))
    document: Document = {
        "publisher": "P",
        "type": "T",
        "typeHandlerVersion": "1.0",
        "settings": {"a": 1},
    }
    run(setup.provider.operate(REF, "web-000001", InstallExtension("agent", document)))
    (sent,) = setup.transport.sent
    path = f"{REF.instance_id('web-000001')}/extensions/agent"
    assert (sent.method, sent.path) == ("PUT", path)
    assert json.loads(sent.content) == {"location": "westeurope", "properties": document}
    assert sent.query["api-version"] == "2024-07-01"


def test_protected_settings_are_not_printed() -> None:
    """The representation of an installation does not contain protected settings."""
    secret: Document = {"protectedSettings": {"password": "hunter2"}, "settings": {"a": 1}}
    assert "hunter2" not in repr(InstallExtension("agent", secret))


def test_installation_counts_as_update() -> None:
    """An installation counts toward ARM's write limit and Compute's limit for VM updates."""
    path = f"{REF.instance_id('web-000001')}/extensions/agent"
    assert [limit.name for limit in limits_of("PUT", path)] == [
        "subscription-writes",
        "Microsoft.Compute/UpdateVMSubscriptionMaximum",
    ]


def read_extensions(**overrides: Any) -> tuple[Extension, ...] | None:
    """Return the extensions of a VM whose document has these parts."""
    return instance_of(decode(json.dumps(a_vm() | overrides).encode(), Vm)).extensions


def an_extension(name: str, state: str | None = None) -> dict[str, Any]:
    """An extension resource; without a state, as lists contain it."""
    row: dict[str, Any] = {"id": f"{REF.instance_id('web-000001')}/extensions/{name}"}
    return row | ({"properties": {"provisioningState": state}} if state else {})


def vm_properties(*extensions: dict[str, Any]) -> dict[str, Any]:
    """The properties of a VM whose guest agent reports these extensions."""
    properties: dict[str, Any] = a_vm()["properties"]
    return {
        "properties": properties | {"instanceView": an_instance_view(extensions=list(extensions))}
    }


def agent_status(code: str, **details: str) -> dict[str, Any]:
    """What the guest agent reports about one extension."""
    return {"name": "agent", "statuses": [{"code": code} | details]}


@pytest.mark.parametrize(
    ("overrides", "extensions"),
    [
        ({}, ()),
        ({"resources": [an_extension("agent")]}, (Extension("agent"),)),
        (
            {"resources": [an_extension("agent", "Succeeded")]},
            (Extension("agent", ProvisioningState.SUCCEEDED),),
        ),
        (
            {"resources": [an_extension("agent", "Wobbling")]},
            (Extension("agent", ProvisioningState.UPDATING),),
        ),
        (
            {
                "resources": [an_extension("agent")],
                **vm_properties(agent_status("ProvisioningState/succeeded")),
            },
            (Extension("agent", ProvisioningState.SUCCEEDED),),
        ),
        (
            {"resources": [an_extension("Agent")], **vm_properties({"name": "agent"})},
            (Extension("Agent"),),
        ),
        (
            {"resources": [an_extension("agent", "Failed")], **vm_properties({"name": "agent"})},
            (Extension("agent", ProvisioningState.FAILED),),
        ),
        (
            vm_properties(agent_status("ProvisioningState/failed/-5", message="no disk")),
            (
                Extension(
                    "agent",
                    ProvisioningState.FAILED,
                    Failure("VMExtensionProvisioningError", "no disk"),
                ),
            ),
        ),
        (
            {"resources": [{"id": f"{REF.instance_id('web-000001')}/runCommands/x"}]},
            (),
        ),
    ],
)
def test_extensions_are_read(overrides: dict[str, Any], extensions: tuple[Extension, ...]) -> None:
    """Names come from resources and guest agent; the state comes from the resource, or else from the agent."""
    assert read_extensions(**overrides) == extensions


def test_extension_failure_is_read_from_operation() -> None:
    """If the agent does not report why an extension failed, the operation that installed it is read once."""
    failed_vm = a_vm() | {"resources": [an_extension("agent", "Failed")]}
    arm = arm_with(failed_vm)
    error = {"code": "VMExtensionProvisioningTimeout", "message": "It did not finish in time."}

    def answer(sent: SentRequest) -> Reply:
        is_poll = "/operations/" in sent.path
        return Reply(200, {"status": "Failed", "error": error}) if is_poll else arm(sent)

    setup = azure_setup(answer)
    (before,) = run(setup.provider.observe(REF)).instances
    run(setup.provider.operate(REF, "web-000001", InstallExtension("agent", {})))
    after = [run(setup.provider.observe(REF)).instances[0] for _ in range(3)]
    assert before.extensions == (Extension("agent", ProvisioningState.FAILED),)
    failure = Failure("VMExtensionProvisioningTimeout", "It did not finish in time.")
    assert {one.extensions for one in after} == {
        (Extension("agent", ProvisioningState.FAILED, failure),)
    }
    assert sum("/operations/" in sent.path for sent in setup.transport.sent) == 1


def test_unknown_formats_are_ignored() -> None:
    """Parts of a VM document with an undocumented format are ignored."""
    malformed: dict[str, Any] = {"securityProfile": ["what"], "licenseType": "RHEL_BYOS"}
    vm = decode(json.dumps(a_vm(**malformed)).encode(), Vm)
    assert instance_of(vm).document == {
        "storageProfile": {"osDisk": {"managedDisk": {}}},
        "licenseType": "RHEL_BYOS",
    }
    overrides = vm_properties(
        agent_status("ProvisioningState/failed/1") | {"statuses": [MALFORMED_STATUS]}
    )
    (extension,) = read_extensions(**overrides) or ()
    assert extension == Extension("agent")


@pytest.mark.slow
def test_equal_vms_share_their_document() -> None:
    """Equal VMs share one document and one list of extensions: less than 4 KiB per VM for 1,000 VMs."""
    page = json.dumps({"value": [_vm_with_extension(number) for number in range(1000)]}).encode()
    gc.collect()
    tracemalloc.start()
    try:
        members = [instance_of(vm) for vm in decode(page, VmPage).value]
        gc.collect()
        size = tracemalloc.get_traced_memory()[0] / len(members)
    finally:
        tracemalloc.stop()
    assert size < 4096
    assert len({id(one.document) for one in members}) == 1
    assert len({id(one.extensions) for one in members}) == 1


def _vm_with_extension(number: int) -> dict[str, Any]:
    name = f"web-{number:06d}"
    row = {"id": f"{REF.instance_id(name)}/extensions/agent"}
    view = {"name": "agent", "statuses": [{"code": "ProvisioningState/succeeded"}]}
    return a_vm(name, instanceView=an_instance_view(extensions=[view])) | {"resources": [row]}


@pytest.mark.slow
def test_new_vm_has_no_drift() -> None:
    """A VM as Azure returns it has no drift from the template that created it."""
    cloud = EmulatedCloud()
    reconcile(cloud)
    fleet = compile_fleet()
    observation = run(observe_fleet(fleet, cloud.provider, cloud.region.clock))
    context = build_context(fleet, observation.observed, Memory(), observation.observed.observed_at)
    assert find_drift(context) == ()
    documents = {id(one.instance.document) for one in observation.observed.members}
    assert len(documents) == 1


@pytest.mark.slow
def test_guest_settings_reach_azure() -> None:
    """Patching, user data and the terminate notification of the spec are in the request that creates the VM."""
    cloud = EmulatedCloud()
    reconcile(cloud)
    path = REF.instance_id("web-000001")
    (creation,) = [
        sent for sent in cloud.transport.sent if (sent.method, sent.path) == ("PUT", path)
    ]
    properties = json.loads(creation.content)["properties"]
    assert base64.b64decode(properties["userData"]) == b"hello"
    assert properties["osProfile"]["linuxConfiguration"]["patchSettings"] == {
        "patchMode": "AutomaticByPlatform",
        "assessmentMode": "AutomaticByPlatform",
        "automaticByPlatformSettings": {"rebootSetting": "IfRequired"},
    }
    notice = properties["scheduledEventsProfile"]["terminateNotificationProfile"]
    assert notice == {"enable": True, "notBeforeTimeout": "PT5M"}
    assert "extensions" not in properties


@pytest.mark.slow
def test_manual_change_is_drift() -> None:
    """A manual change of a VM is reported as drift, field by field."""
    cloud = EmulatedCloud()
    reconcile(cloud)
    record = cloud.region.world.vms.member(REF, "web-000002")
    assert record is not None
    document: Any = json.loads(json.dumps(record.document))
    document["storageProfile"]["osDisk"]["diskSizeGB"] = 256
    document["storageProfile"]["dataDisks"][0]["caching"] = "ReadOnly"
    document["licenseType"] = "RHEL_BYOS"
    cloud.region.world.store(replace(record, document=document))
    report = run(run_pass(compile_fleet(), cloud.provider, cloud.region.clock, dry_run=True))
    assert report.plan is not None
    (drifted,) = report.plan.drift
    assert drifted.instance == "web-000002"
    assert [(one.path, one.found) for one in drifted.fields] == [
        ("storageProfile.dataDisks[0].caching", "ReadOnly"),
        ("storageProfile.osDisk.diskSizeGB", "256"),
    ]
