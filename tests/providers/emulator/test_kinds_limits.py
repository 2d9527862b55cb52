"""Answers at the limits of what is emulated."""

from __future__ import annotations

import pytest

from providers.simulated.world.scenario import MetricValue
from tests.harness.fakes.arm_clients import (
    IMAGE,
    RESOURCE_GROUP,
    SCALE_SET,
    SUBSCRIPTION_ID,
    VM,
    a_scale_set,
    a_vm,
)
from tests.providers.emulator.owner import Owner

pytestmark = pytest.mark.slow


def test_empty_lists() -> None:
    """Real types that are not emulated have empty lists; made-up types and missing groups are errors."""
    owner = Owner(resources=(RESOURCE_GROUP,))
    for scope in (SUBSCRIPTION_ID, RESOURCE_GROUP):
        assert owner.names(f"{scope}/providers/microsoft.storage/storageAccounts") == []
        assert (
            "Microsoft.Storage/jars"
            in owner.get(f"{scope}/providers/Microsoft.Storage/jars").message
        )
    assert owner.names("/providers/Microsoft.Management/managementGroups") == []
    zones = f"{RESOURCE_GROUP}/providers/Microsoft.Network/dnsZones"
    assert owner.refusal("PUT", zones, {}) == "InvalidResourceType"
    assert Owner(strict=True).refusal("GET", zones) == "ResourceGroupNotFound"


def test_attaching_and_detaching_vms() -> None:
    """Moving a VM into or out of a scale set is refused as not emulated."""
    owner = Owner()
    owner.do("PUT", SCALE_SET, a_scale_set())
    owner.do("PUT", VM, a_vm())
    owner.vm(f"{VM}-alone")
    for path, wanted in ((VM, None), (f"{VM}-alone", SCALE_SET)):
        body = {"properties": {"virtualMachineScaleSet": {"id": wanted}}}
        assert owner.refusal("PATCH", path, body) == "NotEmulated"


def test_ephemeral_vm_is_not_deallocated() -> None:
    """A VM with an ephemeral OS disk cannot be deallocated."""
    owner, disk = Owner(), {"createOption": "FromImage", "diffDiskSettings": {"option": "Local"}}
    owner.vm(storageProfile={"imageReference": IMAGE, "osDisk": disk})
    assert owner.refusal("POST", f"{VM}/deallocate") == "OperationNotAllowed"


def test_ephemeral_disk_has_a_type() -> None:
    """An ephemeral OS disk is shown as Standard_LRS, without which Terraform cannot describe its VM."""
    owner, disk = Owner(), {"createOption": "FromImage", "diffDiskSettings": {"option": "Local"}}
    owner.vm(storageProfile={"imageReference": IMAGE, "osDisk": disk})
    shown = owner.properties(VM)["storageProfile"]["osDisk"]
    assert shown["managedDisk"]["storageAccountType"] == "Standard_LRS"


def test_image_architecture() -> None:
    """An Arm64 image needs an Arm64 size."""
    owner, storage = Owner(), {"imageReference": IMAGE | {"sku": "server-arm64"}}
    assert (
        owner.refusal("PUT", VM, a_vm(in_scale_set=False, storageProfile=storage)) == "BadRequest"
    )
    assert (
        owner.vm(size="Standard_D2ps_v5", storageProfile=storage)["provisioningState"]
        == "Succeeded"
    )


def test_public_ipv6_address() -> None:
    """A public IP address of version 6 gets an address of that version."""
    path = f"{RESOURCE_GROUP}/providers/Microsoft.Network/publicIPAddresses/six"
    made = Owner().put(path, publicIPAddressVersion="IPv6", publicIPAllocationMethod="Static")
    assert made["ipAddress"].startswith("2001:db8:")


def test_metrics_as_az_asks() -> None:
    """An interval that was encoded twice, as az does, is read."""
    owner = Owner(metrics=(MetricValue("Percentage CPU", 5),))
    span = "2026-01-01T01%3A00%3A00%2F2026-01-01T02%3A00%3A00"
    answer = owner.get(
        f"{VM}/providers/Microsoft.Insights/metrics", timespan=span, metricnames="Percentage CPU"
    )
    assert answer.json["timespan"] == "2026-01-01T01:00:00Z/2026-01-01T02:00:00Z"
