"""Scale sets of all kinds get a valid spec that adopts their VMs and changes nothing else."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import Any

import pytest

from controller.importing.inventory import CannotImportError, UnsuitableError
from providers.errors import Forbidden, ProviderError
from tests.harness.fakes.fake_arm import Reply, SentRequest, an_error
from tests.harness.thorough import one_in
from tests.importing.existing_sets import (
    GROUP,
    MONITOR,
    NETWORK,
    SETS,
    SPOT,
    UBUNTU,
    VMS,
    Shop,
    comments,
    parsed,
    vm_model,
)

pytestmark = pytest.mark.slow

WINDOWS = {
    "publisher": "MicrosoftWindowsServer",
    "offer": "WindowsServer",
    "sku": "2022-datacenter-g2",
    "version": "latest",
}


@pytest.fixture
def shop() -> Shop:
    """The scale set ``db`` without a VM profile, and its VM ``db-1``."""
    made = Shop()
    made.scale_set("db")
    made.vm("db-1")
    return made


def storage(**parts: Any) -> dict[str, Any]:
    return {"storageProfile": vm_model(**parts)["storageProfile"]}


def test_stopped_vms_stay_stopped(shop: Shop) -> None:
    """Stopped and deallocated VMs are adopted and counted, and the spec says that they do not run."""
    for name, action in (("db-2", "powerOff"), ("db-3", "deallocate")):
        shop.vm(name)
        shop.power(name, action)
    spec = shop.imported("db")
    assert "Adopted, but not running: db-2, db-3" in comments(spec.text)
    assert "VMs differ" not in spec.text
    shop.check_adoption(spec, 3)


def test_deallocated_vm_has_its_disk_read(shop: Shop) -> None:
    """Azure shows no size and type for the disk of a deallocated VM, so they are read from the disk."""

    def as_deallocated(sent: SentRequest, reply: Reply) -> Reply:
        if not sent.path.endswith("/db-1"):
            return reply
        vm = json.loads(reply.content)
        disk = vm["properties"]["storageProfile"]["osDisk"]
        del disk["diskSizeGB"], disk["managedDisk"]["storageAccountType"]
        return replace(reply, body=vm)

    shop.alter = as_deallocated
    disk = parsed(shop.imported("db").text)["spec"]["template"]["osDisk"]
    assert disk == {"storageAccountType": "Premium_LRS", "sizeGiB": 64}


def test_evicted_vms_are_not_adopted(shop: Shop) -> None:
    """A deallocated Spot VM would be replaced, so it stays unmanaged. The Spot mix is derived from the others."""
    for name in ("db-2", "db-3", "db-4"):
        shop.vm(name, **SPOT)
    shop.power("db-4", "deallocate")
    spec = shop.imported("db")
    assert (spec.fleet.replicas, parsed(spec.text)["spec"]["spot"]["baseRegular"]) == (3, 1)
    assert "Not adopted and not counted in `replicas`: db-4" in comments(spec.text)
    assert "1 Regular and 2 Spot VMs exist. The mix is derived" in comments(spec.text)
    shop.check_adoption(spec, 3)


def test_released_vm_stays_released(shop: Shop) -> None:
    """A VM that a person has marked as unmanaged is not adopted."""
    shop.vm("db-2", tags={"evenkeel-owner": "none"})
    shop.check_adoption(shop.imported("db"), 1)


def test_read_only_lock_gets_a_warning(shop: Shop) -> None:
    """Only the VM whose tags cannot be changed is named."""
    shop.vm("db-2")
    for name, level in (("db-1", "CanNotDelete"), ("db-2", "ReadOnly")):
        shop.send(
            "PUT",
            f"{VMS}/{name}/providers/Microsoft.Authorization/locks/keep",
            {"properties": {"level": level}},
        )
    assert "from changing the tags of db-2." in comments(shop.imported("db").text)


def test_differences_are_named(shop: Shop) -> None:
    """The template is that of most VMs. The odd one is named with its values, and is not changed."""
    disk = {"createOption": "FromImage", "diskSizeGB": 128, "deleteOption": "Delete"}
    shop.vm("db-0", **storage(osDisk=disk, imageReference=UBUNTU | {"sku": "minimal"}))
    shop.vm("db-2")
    spec = shop.imported("db")
    assert parsed(spec.text)["spec"]["template"]["osDisk"]["sizeGiB"] == 64
    assert "VMs differ: osDisk.sizeGiB is 128 on db-0." in comments(spec.text)
    assert 'VMs differ: image.sku is "minimal" on db-0.' in comments(spec.text)
    assert [one.instance for one in shop.check_adoption(spec, 3).drift] == ["db-0"]


def test_attached_disk_is_no_drift(shop: Shop) -> None:
    """A VM with an attached disk matches its spec, which says that new VMs get an empty one."""

    def as_attached(_sent: SentRequest, reply: Reply) -> Reply:
        return replace(reply, body=reply.content.replace(b'"Empty"', b'"Attach"'))

    shop.scale_set("app")
    shop.vm("app-1", **storage(dataDisks=[{"lun": 0, "createOption": "Empty", "diskSizeGB": 8}]))
    shop.alter = as_attached
    spec = shop.imported("app")
    assert "LUN 0 is an existing disk that was attached" in spec.text
    assert not shop.check_adoption(spec, 1).drift


@pytest.mark.parametrize("size", ["Standard_D4s_v5", "Standard_D2s_v5"])
def test_linux_and_windows_get_pools(shop: Shop, size: str) -> None:
    """Each system gets a pool. If the sizes cannot tell their VMs apart, the spec says what to check."""
    login = {"adminUsername": "ops", "adminPassword": "Not-a-real-0ne!"}
    image = WINDOWS | {"sku": "2022-datacenter-smalldisk-g2"}
    shop.vm("db-0", size=size, osProfile=login, **storage(imageReference=image))
    spec = shop.imported("db")
    systems = {
        one["template"].get("os"): one["sizes"] for one in parsed(spec.text)["spec"]["pools"]
    }
    assert systems == {"Windows": [size], None: ["Standard_D2s_v5"]}
    is_ambiguous = size == "Standard_D2s_v5"
    assert ("check the tag evenkeel-pool" in comments(spec.text)) is is_ambiguous
    assert not shop.check_adoption(spec, 2).drift or is_ambiguous


def test_new_vms_equal_the_imported(shop: Shop) -> None:
    """A VM that Evenkeel creates from the spec of a detailed VM is imported as exactly the same template."""
    model = vm_model(
        dataDisks=[{"lun": 2, "createOption": "Empty", "diskSizeGB": 32, "caching": "ReadOnly"}]
    )
    nic = model["networkProfile"]["networkInterfaceConfigurations"][0]["properties"]
    nic |= {
        "enableIPForwarding": True,
        "networkSecurityGroup": {"id": f"{NETWORK}/networkSecurityGroups/apps"},
    }
    address = {"idleTimeoutInMinutes": 10, "dnsSettings": {"domainNameLabel": "shop-app-1"}}
    nic["ipConfigurations"][0]["properties"] |= {
        "publicIPAddressConfiguration": {
            "name": "app-1-ip",
            "sku": {"name": "Standard"},
            "properties": address,
        },
        "loadBalancerBackendAddressPools": [
            {"id": f"{NETWORK}/loadBalancers/lb/backendAddressPools/all"}
        ],
    }
    security = {
        "securityType": "TrustedLaunch",
        "uefiSettings": {"secureBootEnabled": True, "vTpmEnabled": True},
    }
    shop.scale_set("app")
    shop.vm("app-1", **model, securityProfile=security, licenseType="UBUNTU_PRO")
    probe = {
        "publisher": "Microsoft.ManagedServices",
        "type": "ApplicationHealthLinux",
        "typeHandlerVersion": "1.0",
    }
    shop.extension(
        "app-1",
        "probe",
        probe
        | {
            "settings": {"protocol": "tcp", "port": 22, "intervalInSeconds": 9, "numberOfProbes": 2}
        },
    )
    shop.extension(
        "app-1", "monitor", MONITOR | {"settings": {"level": [1, {"a": "b"}], "ratio": 1e-12}}
    )
    spec = shop.imported("app")
    template = parsed(spec.text)["spec"]["template"]
    assert template["network"]["publicIp"] == {
        "idleTimeoutMinutes": 10,
        "domainNameLabel": "shop-{name}",
    }
    assert template["health"] == {"protocol": "tcp", "port": 22, "intervalSeconds": 9, "probes": 2}
    assert template["extensions"][0]["settings"] == {"level": [1, {"a": "b"}], "ratio": 1e-12}
    assert not shop.check_adoption(spec, 1).drift
    larger = replace(spec.fleet, pools=(replace(spec.fleet.pools[0], replicas=2),))
    for _ in range(3):
        shop.one_pass(replace(spec, fleet=larger))
    again = shop.imported("app")
    assert (again.fleet.replicas, parsed(again.text)["spec"]["template"]) == (2, template)
    assert "VMs differ" not in again.text


def test_empty_set_uses_its_profile(shop: Shop) -> None:
    """Without VMs the template is the VM profile, and without that nothing can be imported."""
    shop.scale_set("Web_2", capacity=0, virtualMachineProfile=SPOT)
    spec = shop.imported("web_2")
    assert (spec.fleet.name, spec.fleet.ref.name, spec.fleet.replicas) == ("web-2", "Web_2", 0)
    assert "The template is taken from the VM profile of the scale set" in spec.text
    shop.check_adoption(spec, 0)
    shop.scale_set("empty")
    with pytest.raises(UnsuitableError, match="neither a VM profile nor a VM"):
        shop.imported("empty")


@pytest.mark.parametrize("enabled", one_in(2, [True, False]))
def test_autoscale_gets_a_warning(shop: Shop, enabled: bool) -> None:
    """An enabled autoscale setting is reported with the command that turns it off. The set keeps tags and profile."""
    shop.scale_set("web", capacity=2, tags={"team": "shop"})
    setting = f"{GROUP}/providers/Microsoft.Insights/autoscaleSettings/busy"
    model = {"enabled": enabled, "targetResourceUri": f"{SETS}/web".upper()}
    shop.send("PUT", setting, {"location": "westeurope", "properties": model})
    before, spec = shop.send("GET", f"{SETS}/web"), shop.imported("web")
    assert (f"az monitor autoscale update --enabled false --ids {setting}`" in spec.text) is enabled
    assert "autoscale" not in shop.imported("db").text
    shop.check_adoption(spec, 2)
    after = shop.send("GET", f"{SETS}/web")
    assert (after["sku"], after["properties"], after["tags"]["team"]) == (
        before["sku"],
        before["properties"],
        "shop",
    )


def test_secrets_are_not_copied(shop: Shop) -> None:
    """Secrets in settings, tags and user data are named, but their values appear nowhere."""
    shop.scale_set("app")
    shop.vm("app-1", tags={"dbPassword": "hunter2x"}, userData="aHVudGVyMng=")
    settings = {"workspaceKey": "hunter2x", "run": "setup --password hunter2x", "port": 80}
    shop.extension("app-1", "monitor", MONITOR | {"settings": settings})
    spec = shop.imported("app")
    assert parsed(spec.text)["spec"]["template"]["extensions"][0]["settings"] == {"port": 80}
    assert [one for one in ("hunter2x", "aHVudGVyMng", "***") if one in spec.text] == []
    said = (
        '"workspaceKey" of "monitor"',
        '"run" of "monitor"',
        'tag "dbPassword"',
        "User data is set",
        "custom data",
    )
    assert [one for one in said if one not in comments(spec.text)] == []


def test_tags_stay_text(shop: Shop) -> None:
    """Tags that look like YAML keep their values. One that no spec can have is left out with a comment."""
    odd = [
        "no",
        "1e3",
        "007",
        "a: b # c",
        'x"\n  suspend: true',
        "\ta\r",
        "*a",
        " ",
        "",
        "日本\\n",
        "- [a]",
    ]
    tags = {f"t{index}": value for index, value in enumerate(odd)} | {"on": "x", "a #b:": "y"}
    shop.scale_set("app")
    shop.vm(
        "app-1", tags=tags | {"built": "${BUILD}", "hidden": "\u202eab", "only\nstate: Absent": "1"}
    )
    shop.vm("app-2", tags=tags | {"built": "${BUILD}", "hidden": "\u202eab"})
    spec = shop.imported("app")
    assert (spec.fleet.tags, spec.fleet.absent) == (tags, False)
    assert "spec.tags.built is left out" in comments(spec.text)
    assert "spec.tags.hidden is left out" in comments(spec.text)
    assert r'"only\nstate: Absent"' in comments(spec.text)
    shop.check_adoption(spec, 2)


def test_restricted_size_is_allowed(shop: Shop) -> None:
    """A size that specs must allow is allowed, because a VM has it."""

    def as_specialty(_sent: SentRequest, reply: Reply) -> Reply:
        return replace(
            reply,
            body=reply.content.replace(
                b'"vmSize":"Standard_D2s_v5"', b'"vmSize":"Standard_L8s_v3"'
            ),
        )

    shop.alter = as_specialty
    assert parsed(shop.imported("db").text)["spec"]["azure"]["allow"] == ["SpecialtySizes"]


def test_set_of_kubernetes_is_refused(shop: Shop) -> None:
    """A scale set that AKS manages is not imported."""
    shop.scale_set("aks", capacity=1, tags={"aks-managed-poolName": "a"})
    with pytest.raises(UnsuitableError, match="belongs to Azure Kubernetes Service"):
        shop.imported("aks")


def test_other_steps_suspend_the_fleet(shop: Shop) -> None:
    """If the plan would delete a VM, here an evicted one that Evenkeel has created, the spec is suspended."""
    shop.scale_set("web", capacity=1, virtualMachineProfile=SPOT)
    spec = shop.imported("web")
    larger = replace(spec.fleet, pools=(replace(spec.fleet.pools[0], replicas=2),))
    for _ in range(3):
        shop.one_pass(replace(spec, fleet=larger))
    shop.power("web-000001", "deallocate")
    again = shop.imported("web")
    assert "manages this scale set already" in comments(again.text)
    assert (again.fleet.suspended, shop.one_pass(again).steps) == (True, ())


@pytest.mark.parametrize(
    "failure",
    one_in(3, [an_error(500, "InternalError"), Reply(200, {}), Reply(200, b'{"value": [')], 1),
)
def test_each_failed_read_fails_the_import(shop: Shop, failure: Reply) -> None:
    """Whichever resource or list cannot be read, there is no spec."""
    shop.imported("db")
    needed = ("/virtualmachine", "/networkinterfaces/", "/subnets/", "/autoscalesettings")
    paths = {one.path for one in shop.sent if any(part in one.path.lower() for part in needed)}
    assert len(paths) == 9
    for path in paths:
        shop.alter = lambda sent, reply, path=path: failure if sent.path == path else reply  # type: ignore[misc]
        with pytest.raises(ProviderError):
            shop.imported("db")


@pytest.mark.parametrize("path", [VMS, f"{SETS}/db/virtualMachines"])
def test_short_list_fails_the_import(shop: Shop, path: str) -> None:
    """If one of Azure's two lists lacks a VM, there is no spec."""
    shop.alter = lambda sent, reply: Reply(200, {"value": []}) if sent.path == path else reply
    with pytest.raises(ProviderError, match="lists of VMs differ in db-1"):
        shop.imported("db")


def test_capacity_reveals_short_lists(shop: Shop) -> None:
    """If both lists have fewer VMs than the capacity, there is a spec only on request."""
    shop.scale_set("web", capacity=2)
    shop.alter = lambda sent, reply: (
        Reply(200, {"value": []}) if sent.path.endswith("/virtualMachines") else reply
    )
    with pytest.raises(CannotImportError, match="a capacity of 2, but Azure lists 0 VMs"):
        shop.imported("web")
    assert shop.imported("web", check_capacity=False).fleet.replicas == 0


def test_missing_permissions(shop: Shop) -> None:
    """A subnet or autoscale settings that may not be read get a comment. A network interface is needed."""

    def forbid(*parts: str) -> None:
        refusal = an_error(403, "AuthorizationFailed")
        shop.alter = lambda sent, reply: (
            refusal if any(one in sent.path for one in parts) else reply
        )

    forbid("/subnets/", "/autoscalesettings")
    said = comments(shop.imported("db").text)
    assert "the subnet could not be read" in said
    assert "autoscale settings could not be read (AuthorizationFailed)" in said
    forbid("/networkInterfaces/")
    with pytest.raises(Forbidden):
        shop.imported("db")


def test_recorded_names_are_kept(shop: Shop) -> None:
    """A scale set whose spec was lost gets the `template.naming` of its tag, because any other one is refused."""
    record = "vm-web-{serial} WEB{serial}"
    shop.scale_set("web", capacity=1, virtualMachineProfile=SPOT, tags={"evenkeel-naming": record})
    spec = shop.imported("web")
    assert [one.reason for one in shop.one_pass(spec).blocked] == []
    assert spec.fleet.naming.record == record
