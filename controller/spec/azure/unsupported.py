"""Parameters that Flexible orchestration does not support, wherever users may write them.

First come the thirteen parameters of the section "Unsupported parameters" on Microsoft's page
"Flexible orchestration", in its order and with Azure's spellings; then what the feature tables of
that page exclude, and secrets. The case of names is ignored. VM sizes, the second of the thirteen,
are checked in ``rules.sizes``.
"""

from __future__ import annotations

from dataclasses import dataclass

from controller.spec.error_codes import Code
from controller.spec.yaml.source import Problem


@dataclass(frozen=True, slots=True)
class UnsupportedParameter:
    """An unsupported parameter: its spellings, the reason, and what to use instead."""

    code: Code
    names: str
    message: str
    remedy: str
    note: str = ""


FEATURES = {
    Code.DEDICATED_HOST: "DedicatedHosts",
    Code.SPECIALTY_SIZE: "SpecialtySizes",
    Code.ULTRA_DISK: "UltraDisks",
    Code.WRITE_ACCELERATOR: "WriteAccelerator",
}
"""Features that ``spec.azure.allow`` can allow, by the code of their rejection."""

_TABLE = (
    UnsupportedParameter(
        Code.SINGLE_PLACEMENT_GROUP,
        "singlePlacementGroup",
        "Flexible orchestration does not support single placement groups",
        "remove the line; Evenkeel always sends `singlePlacementGroup: false`",
        "Azure's error: InvalidParameter. The value 'True' of parameter 'singlePlacementGroup' is "
        "not allowed. Allowed values are: False.",
    ),
    UnsupportedParameter(
        Code.ULTRA_DISK,
        "diskIOPSReadWrite diskMBpsReadWrite ultraSSDEnabled ultraSSD ultraDisk",
        "Ultra disks (`diskIOPSReadWrite`, `diskMBpsReadWrite`) are not allowed by default",
        "use `storageAccountType: PremiumV2_LRS`, or set `storageAccountType: UltraSSD_LRS` and add "
        "`UltraDisks` to `spec.azure.allow`",
    ),
    UnsupportedParameter(
        Code.OVERPROVISION,
        "overprovision overProvision doNotRunExtensionsOnOverprovisionedVMs overprovisioning",
        "Flexible orchestration does not support overprovisioning",
        "remove the line; exactly `replicas` VMs are created",
    ),
    UnsupportedParameter(
        Code.AUTOMATIC_OS_UPGRADE,
        "automaticOSUpgradePolicy automaticOSUpgrade enableAutomaticOSUpgrade osUpgradePolicy "
        "autoOSUpgrade",
        "Flexible orchestration does not support automatic OS image upgrades",
        "remove the line and set `image.version`; with `spec.update`, editing it replaces the VMs",
        "To patch the guest OS, use `template.patching`.",
    ),
    UnsupportedParameter(
        Code.LOAD_BALANCER_PROBE,
        "healthProbe healthProbeId loadBalancerProbe probeId",
        "a load balancer probe cannot be the source of application health",
        "use the Application Health extension: `template.health: {protocol: http, port: 80, path: /}`",
    ),
    UnsupportedParameter(
        Code.UPGRADE_POLICY,
        "upgradePolicy upgradeMode rollingUpgradePolicy upgradePolicyMode",
        "a Flexible scale set does not support upgrade policies",
        "remove the line; to replace VMs when their template is edited, use `spec.update`",
    ),
    UnsupportedParameter(
        Code.DEDICATED_HOST,
        "host hostId hostGroup hostGroupId dedicatedHost dedicatedHostGroup dedicatedHostGroupId",
        "dedicated hosts are not allowed by default",
        "to reserve capacity, use `template.capacityReservationGroup`; to use dedicated hosts, set "
        "`template.dedicatedHostGroup` and add `DedicatedHosts` to `spec.azure.allow`",
    ),
    UnsupportedParameter(
        Code.UNMANAGED_DISK,
        "vhd vhdUri vhdContainers blobUri unmanaged unmanagedDisk useUnmanagedDisk uri "
        "managedDiskEnabled storageContainer",
        "Flexible orchestration supports only managed disks",
        "remove the line; create an image in a compute gallery from the VHD, and set `image.id`",
    ),
    UnsupportedParameter(
        Code.SCALE_IN_POLICY,
        "scaleInPolicy",
        "Flexible orchestration does not support Azure's scale-in policies",
        "use `spec.scaleIn`, such as `{order: HealthFirst, age: Oldest}`",
    ),
    UnsupportedParameter(
        Code.INSTANCE_PROTECTION,
        "protectionPolicy protectFromScaleIn protectFromScaleSetActions instanceProtection",
        "Azure's instance protection belongs to an existing VM, not to a template",
        "list the VM in `spec.protection.instances`, or protect the VM in Azure, which Evenkeel respects",
    ),
    UnsupportedParameter(
        Code.BASIC_LOAD_BALANCER,
        "loadBalancerSku networkSku basicLoadBalancer",
        "Flexible orchestration does not support Basic load balancers or Basic public IP addresses",
        "remove the line; in `network.loadBalancerBackendPools`, use pools of a Standard load "
        "balancer",
    ),
    UnsupportedParameter(
        Code.NAT_POOL,
        "inboundNatPools inboundNatPool natPools natPool loadBalancerInboundNatPools natBackendPort",
        "Flexible orchestration does not support inbound NAT pools",
        "remove the line; create an inbound NAT rule for a backend pool of the load balancer, and "
        "list that pool",
    ),
    UnsupportedParameter(
        Code.WRITE_ACCELERATOR,
        "writeAcceleratorEnabled writeAccelerator enableWriteAccelerator",
        "Write Accelerator is not allowed by default",
        "remove the line, or set `writeAccelerator: true` for the disk and add `WriteAccelerator` to "
        "`spec.azure.allow`",
    ),
    UnsupportedParameter(
        Code.SYSTEM_IDENTITY,
        "systemAssigned systemAssignedIdentity",
        "Flexible orchestration supports only user-assigned identities",
        "add a user-assigned identity to `identity.userAssigned`",
    ),
    UnsupportedParameter(
        Code.CREDENTIAL_INLINE,
        "adminPassword password adminPasswordSecret protectedSettings clientSecret sasToken "
        "accountKey connectionString secret secrets privateKey",
        "a spec must not contain secrets",
        "use `sshPublicKeys`, a managed identity, or `protectedSettingsFromKeyVault`",
        "Azure accepts administrator passwords only as plain text, so a spec cannot refer to one. "
        "Each Windows VM gets a random password that is not stored.",
    ),
)

_BY_NAME = {name.lower(): row for row in _TABLE for name in row.names.split()}

ULTRA = next(row for row in _TABLE if row.code is Code.ULTRA_DISK)
BASIC = next(row for row in _TABLE if row.code is Code.BASIC_LOAD_BALANCER)

_VALUES = {
    ("storageaccounttype", "ultrassd_lrs"): ULTRA,
    ("sku", "basic"): BASIC,
}


def _problem(row: UnsupportedParameter, label: str) -> Problem:
    notes = (row.note,) if row.note else ()
    return Problem(row.code, row.message, label=label, help=row.remedy, notes=notes)


def unsupported_parameter(name: str) -> Problem | None:
    """Return why the parameter ``name`` is not supported; None if it is not in the table."""
    row = _BY_NAME.get(name.lower())
    return _problem(row, f"`{name}`") if row is not None else None


def unsupported_value(name: str, value: object) -> Problem | None:
    """Return why ``value`` is not supported for the parameter ``name``; None if it is not in the table."""
    if not isinstance(value, str):
        return None
    row = _VALUES.get((name.lower(), value.lower()))
    return _problem(row, f"`{name}: {value}`") if row is not None else None
