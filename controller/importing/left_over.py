"""The properties that do not matter for new VMs, and the report of all others that the mapping has not taken."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.importing.inventory import flag
from controller.importing.source import Remark
from controller.importing.supplied_values import set_options

if TYPE_CHECKING:
    from controller.importing.source import Source

NOT_IMPORTED = "not imported"

# Each entry is the end of a path, without the indexes of lists.
STATE = (
    *("etag", "provisioningState", "instanceView", "timeCreated", "systemData", "resourceGuid"),
    *("uniqueId", "vmId", "identity.principalId", "identity.tenantId", "sku.tier"),
    *("enableVMAgentPlatformUpdates", "macAddress", "virtualMachine.id", "hostedWorkloads"),
    *("appliedDnsServers", "internalDomainNameSuffix", "internalFqdn", "dnsSettings.fqdn"),
    *("vnetEncryptionSupported", "defaultOutboundConnectivityEnabled", "allowPort25Out"),
    *("ipConfiguration.id", "properties.ipAddress", "properties.privateIPAddress"),
)
"""What Azure reports, and no request sets."""
OF_ONE_VM = (
    *("computerName", "computerNamePrefix", "osDisk.name", "dataDisks.name", "networkApiVersion"),
    *("virtualMachineScaleSet.id", "availabilitySet.id", "properties.platformFaultDomain"),
)
"""Names and places, which Evenkeel chooses for each new VM."""
_ORIGINS = ("createOption", "imageReference", "galleryImageReference", "sourceUniqueId")
OF_A_DISK = (
    *("managedBy", "zones", "properties.diskState", "properties.diskSizeBytes"),
    *("properties.osType", "properties.hyperVGeneration", "properties.purchasePlan"),
    *("properties.supportedCapabilities", "properties.supportsHibernation"),
    *("properties.securityProfile", "properties.LastOwnershipUpdateTime"),
    *(f"properties.creationData.{name}" for name in _ORIGINS),
)
"""Whole paths in a managed disk, whose values follow from its image and its VM."""
DEFAULTS = {
    "singlePlacementGroup": "false",
    "overprovision": "false",
    "doNotRunExtensionsOnOverprovisionedVMs": "false",
    "constrainedMaximumCapacity": "false",
    "scaleInPolicy.forceDeletion": "false",
    "enableAutomaticOSUpgrade": "false",
    "disableAutomaticRollback": "false",
    "skuProfile.allocationStrategy": "Prioritized",
    "requireGuestProvisionSignal": "true",
    "osDisk.createOption": "FromImage",
    "diffDiskSettings.option": "Local",
    "toBeDetached": "false",
    "enableHotpatching": "false",
    "bypassPlatformSafetyChecksOnUserSchedule": "false",
    "autoUpgradeMinorVersion": "true",
    "enableAutomaticUpgrade": "false",
    "suppressFailures": "false",
    "deleteOption": "Delete",
    "disableTcpStateTracking": "false",
    "enableFpga": "false",
    "nicType": "Standard",
    "auxiliaryMode": "None",
    "auxiliarySku": "None",
    "privateIPAllocationMethod": "Dynamic",
    "publicIPAllocationMethod": "Static",
    "publicIPAddressVersion": "IPv4",
    "ddosSettings.protectionMode": "VirtualNetworkInherited",
    "encryption.type": "EncryptionAtRestWithPlatformKey",
    "networkAccessPolicy": "AllowAll",
    "publicNetworkAccess": "Enabled",
    "burstingEnabled": "false",
    "maxShares": "1",
    "performancePlus": "false",
    "logicalSectorSize": "4096",
}
"""Values that new VMs get in any case."""
SWITCHED = (
    *("automaticRepairsPolicy", "spotRestorePolicy", "resilientVMCreationPolicy"),
    *("resilientVMDeletionPolicy", "terminateNotificationProfile", "bootDiagnostics"),
    *("encryptionSettings", "encryptionSettingsCollection"),
)
"""Features whose settings do not matter while they are turned off."""

_ALWAYS = frozenset(path.lower() for path in (*STATE, *OF_ONE_VM))
_DEFAULTS = frozenset((path.lower(), value.lower()) for path, value in DEFAULTS.items())
_SWITCHED = frozenset(name.lower() for name in SWITCHED)


def remarks_on(source: Source, field: str) -> list[Remark]:
    """Return all that an account has to say: the remarks of the mapping, unknown values, and what was not taken."""
    unknown = [
        Remark(field, f"a value is unknown; give it with `{set_options([value])}`", path, path)
        for path, value in source.account.unknown.items()
    ]
    rest = [Remark(field, NOT_IMPORTED, part.path) for part in source.left_over(_is_harmless)]
    return list(dict.fromkeys((*source.account.remarks, *unknown, *rest)))


def _is_harmless(part: Source) -> bool:
    names = [name.lower() for name in part.place if not name.isdecimal()]
    ends = {".".join(names[-1:]), ".".join(names[-2:])}
    if ends & _SWITCHED:
        return False in (flag(part.value, "enabled"), flag(part.value, "enable"))
    if ends & _ALWAYS:
        return True
    is_plain = isinstance(part.value, str | int)
    return is_plain and any((end, str(part.value).lower()) in _DEFAULTS for end in ends)
