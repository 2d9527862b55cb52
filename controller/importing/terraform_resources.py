"""Converts resources of Terraform's azurerm provider to the ARM documents that Azure has for them.

Each table maps a path in the ARM document to a path in the attributes. ``a|b`` are the names in different versions of
the provider. A block is a list with one entry. The names of attributes that are not converted go into the key
``terraform`` of the document, where they are reported like any other property that a spec lacks. Unknown values of a plan
that no single property stands for go into the key ``unknown``.
"""

from __future__ import annotations

import json
import re
from functools import partial
from typing import TYPE_CHECKING

from controller.importing.inventory import (
    AUTOSCALE,
    AVAILABILITY_SETS,
    SETS,
    VMS,
    CannotImportError,
    at,
    put,
    text,
)
from controller.importing.source import Source
from controller.importing.vm_template import BESIDE_THE_PROFILE
from providers.arm_templates.values import Unknown

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence

    from controller.importing.inventory import Fields, Resource

    _ByType = Mapping[str, Sequence[Resource]]

_TOP = {"id": "id", "name": "name", "location": "location", "tags": "tags"}
_PLAN = {f"plan.{one}": f"plan.0.{one}" for one in ("name", "product", "publisher")}
_DISK = {
    "lun": "lun",
    "caching": "caching",
    "createOption": "create_option",
    "sourceResource.id": "source_resource_id",
    "diskSizeGB": "disk_size_gb",
    "writeAcceleratorEnabled": "write_accelerator_enabled",
    "diffDiskSettings.option": "diff_disk_settings.0.option",
    "diffDiskSettings.placement": "diff_disk_settings.0.placement",
    "managedDisk.id": "managed_disk_id",
    "managedDisk.storageAccountType": "storage_account_type",
    "managedDisk.diskEncryptionSet.id": "disk_encryption_set_id",
    "managedDisk.securityProfile.securityEncryptionType": "security_encryption_type",
}
_MODEL = {
    **{
        f"storageProfile.imageReference.{one}": f"source_image_reference.0.{one}"
        for one in ("publisher", "offer", "sku", "version")
    },
    "storageProfile.diskControllerType": "disk_controller_type",
    "hardwareProfile.vmSize": "size",
    "virtualMachineScaleSet.id": "virtual_machine_scale_set_id",
    "availabilitySet.id": "availability_set_id",
    "priority": "priority",
    "evictionPolicy": "eviction_policy",
    "billingProfile.maxPrice": "max_bid_price",
    "licenseType": "license_type",
    "userData": "user_data|user_data_base64",
    "osProfile.customData": "custom_data|os_profile.0.custom_data",
    "extensionsTimeBudget": "extensions_time_budget",
    "proximityPlacementGroup.id": "proximity_placement_group_id",
    "capacityReservation.capacityReservationGroup.id": "capacity_reservation_group_id",
    "hostGroup.id": "dedicated_host_group_id|host_group_id",
    "host.id": "dedicated_host_id",
    "osProfile.allowExtensionOperations": "allow_extension_operations|extension_operations_enabled",
    "additionalCapabilities.ultraSSDEnabled": "additional_capabilities.0.ultra_ssd_enabled",
    "additionalCapabilities.hibernationEnabled": "additional_capabilities.0.hibernation_enabled",
    "securityProfile.encryptionAtHost": "encryption_at_host_enabled",
    "diagnosticsProfile.bootDiagnostics.storageUri": "boot_diagnostics.0.storage_account_uri",
    "scheduledEventsProfile.terminateNotificationProfile.enable": "termination_notification.0.enabled",
    "scheduledEventsProfile.terminateNotificationProfile.notBeforeTimeout": "termination_notification.0.timeout",
}
_GUEST = {
    "disablePasswordAuthentication": "disable_password_authentication",
    "enableAutomaticUpdates": "automatic_updates_enabled|enable_automatic_updates",
    "timeZone": "timezone",
    "provisionVMAgent": "provision_vm_agent",
    "patchSettings.patchMode": "patch_mode",
    "patchSettings.assessmentMode": "patch_assessment_mode",
    "patchSettings.enableHotpatching": "hotpatching_enabled",
    "patchSettings.automaticByPlatformSettings.rebootSetting": "reboot_setting",
    "patchSettings.automaticByPlatformSettings.bypassPlatformSafetyChecksOnUserSchedule": "bypass_platform_safety_checks_on_user_schedule_enabled",
}
_SET = {
    "zones": "zones",
    "sku.name": "sku_name|sku",
    "sku.capacity": "instances",
    "properties.platformFaultDomainCount": "platform_fault_domain_count",
    "properties.zoneBalance": "zone_balance",
    "properties.skuProfile.allocationStrategy": "sku_profile.0.allocation_strategy",
    "properties.upgradePolicy.mode": "upgrade_mode",
    "properties.automaticRepairsPolicy.enabled": "automatic_instance_repair.0.enabled",
    "properties.automaticRepairsPolicy.gracePeriod": "automatic_instance_repair.0.grace_period",
    "properties.automaticRepairsPolicy.repairAction": "automatic_instance_repair.0.action",
    "properties.priorityMixPolicy.baseRegularPriorityCount": "priority_mix.0.base_regular_count",
    "properties.priorityMixPolicy.regularPriorityPercentageAboveBase": "priority_mix.0.regular_percentage_above_base",
}
_EXTENSION = {
    "id": "id",
    "name": "name",
    "properties.publisher": "publisher",
    "properties.type": "type",
    "properties.typeHandlerVersion": "type_handler_version",
    "properties.autoUpgradeMinorVersion": "auto_upgrade_minor_version|auto_upgrade_minor_version_enabled",
    "properties.enableAutomaticUpgrade": "automatic_upgrade_enabled",
    "properties.forceUpdateTag": "force_update_tag|force_extension_execution_on_change",
    "properties.suppressFailures": "failure_suppression_enabled",
    "properties.provisionAfterExtensions": "provision_after_extensions|extensions_to_provision_after_vm_creation",
    "properties.protectedSettings": "protected_settings",
    "properties.protectedSettingsFromKeyVault.secretUrl": "protected_settings_from_key_vault.0.secret_url",
    "properties.protectedSettingsFromKeyVault.sourceVault.id": "protected_settings_from_key_vault.0.source_vault_id",
}
_NIC = {
    "tags": "tags",
    "id": "id",
    "properties.primary": "primary",
    "properties.enableAcceleratedNetworking": "accelerated_networking_enabled|enable_accelerated_networking",
    "properties.enableIPForwarding": "ip_forwarding_enabled|enable_ip_forwarding",
    "properties.networkSecurityGroup.id": "network_security_group_id",
    "properties.dnsSettings.dnsServers": "dns_servers",
}
_ADDRESS = {
    "primary": "primary",
    "subnet.id": "subnet_id",
    "privateIPAddressVersion": "private_ip_address_version|version",
    "privateIPAllocationMethod": "private_ip_address_allocation",
    "publicIPAddress.id": "public_ip_address_id",
}
_PUBLIC_IP = {
    "id": "id",
    "name": "name",
    "tags": "tags",
    "zones": "zones",
    "sku.name": "sku",
    "sku.tier": "sku_tier",
    "properties.publicIPAllocationMethod": "allocation_method",
    "properties.publicIPAddressVersion": "ip_version|version",
    "properties.ddosSettings.protectionMode": "ddos_protection_mode",
    "properties.idleTimeoutInMinutes": "idle_timeout_in_minutes",
    "properties.publicIPPrefix.id": "public_ip_prefix_id",
    "properties.dnsSettings.domainNameLabel": "domain_name_label",
}
_MANAGED_DISK = {
    "id": "id",
    "tags": "tags",
    "zones": "zone",
    "sku.name": "storage_account_type",
    "properties.diskSizeGB": "disk_size_gb",
    "properties.creationData.createOption": "create_option",
    "properties.encryption.diskEncryptionSetId": "disk_encryption_set_id",
    "properties.networkAccessPolicy": "network_access_policy",
    "properties.tier": "tier",
    "properties.diskIOPSReadWrite": "disk_iops_read_write",
    "properties.diskMBpsReadWrite": "disk_mbps_read_write",
}
ASSOCIATIONS = {
    "loadBalancerBackendAddressPools": ("load_balancer_backend_address_pool_ids", "backend_address_pool", "backend_address_pool_id"),
    "applicationGatewayBackendAddressPools": ("application_gateway_backend_address_pool_ids", "application_gateway_backend_address_pool", "backend_address_pool_id"),
    "applicationSecurityGroups": ("application_security_group_ids", "application_security_group", "application_security_group_id"),
    "loadBalancerInboundNatRules": ("load_balancer_inbound_nat_rules_ids", "nat_rule", "nat_rule_id"),
}  # fmt: skip
"""The attribute in a scale set; for a single interface, the kind of association and its attribute."""
_OTHERS = {
    "azurerm_public_ip": ("", _PUBLIC_IP),
    "azurerm_managed_disk": ("", _MANAGED_DISK),
    "azurerm_monitor_data_collection_rule_association": ("Microsoft.Insights/dataCollectionRuleAssociations", _TOP | {"properties.dataCollectionRuleId": "data_collection_rule_id"}),
    # The last entry for a subnet counts, as a NAT gateway has priority in Azure.
    "azurerm_subnet": ("", {"id": "id"}),
    "azurerm_subnet_route_table_association": ("", {"id": "subnet_id", "properties.routeTable.id": "route_table_id"}),
    "azurerm_subnet_nat_gateway_association": ("", {"id": "subnet_id", "properties.natGateway.id": "nat_gateway_id"}),
    "azurerm_monitor_autoscale_setting": (AUTOSCALE, _TOP | {"properties.enabled": "enabled", "properties.targetResourceUri": "target_resource_id"}),
    "azurerm_availability_set": (AVAILABILITY_SETS, _TOP | {"properties.platformFaultDomainCount": "platform_fault_domain_count"}),
}  # fmt: skip
_ATTACHMENTS = (
    "azurerm_virtual_machine_data_disk_attachment",
    "azurerm_virtual_machine_implicit_data_disk_from_source",
)
_CONVERTED = re.compile(
    r"azurerm_(?:(?:linux|windows|orchestrated)_virtual_machine\w*|virtual_machine(?:_scale_set)?_extension"
    r"|network_interface(?:_(?:\w*backend_address_pool|\w*security_group|nat_rule)_association)?)"
)
"""The types that the functions below convert."""
_HARMLESS = frozenset(
    """id name location resource_group_name timeouts unique_id virtual_machine_id virtual_machine_scale_set_id
    principal_id tenant_id computer_name computer_name_prefix username network_api_version platform_fault_domain
    os_managed_disk_id private_ip_address private_ip_addresses public_ip_addresses ip_address fqdn mac_address
    applied_dns_servers internal_domain_name_suffix platform_update_domain_count managed
    vm_agent_platform_updates_enabled""".split()  # noqa: SIM905 -- five lines instead of 26
)
"""Attributes that are names, or that Azure reports."""
_ON_BY_DEFAULT = frozenset({"public_network_access_enabled"})
"""A state has false or 0 for all other attributes that are not set."""


def arm_resources(by_type: _ByType) -> list[Resource]:
    """Convert the resources that describe scale sets and their VMs. ``by_type`` has their attributes."""
    found: list[Resource] = [
        # They are reported if they refer to a scale set or a VM.
        {"type": kind, "id": at(one, "id"), "name": at(one, "name") or kind, "properties": one}
        for kind, resources in by_type.items()
        if kind.startswith(("azurerm_", "azapi_"))
        and not (kind in _OTHERS or kind in _ATTACHMENTS or _CONVERTED.fullmatch(kind))
        for one in resources
    ]

    def add(name: str, convert: Callable[[Source], Fields], **more: str) -> None:
        found.extend(_accounted(one, convert) | more for one in by_type.get(name, ()))

    for name, (kind, table) in _OTHERS.items():
        add(name, partial(_converted, table=table), type=kind)
    add("azurerm_orchestrated_virtual_machine_scale_set", _scale_set)
    add("azurerm_virtual_machine_extension", _extension)
    add("azurerm_virtual_machine_scale_set_extension", _extension, type=f"{SETS}/extensions")
    add("azurerm_network_interface", partial(_interface, by_type=by_type))
    for system in ("linux", "windows"):
        add(f"azurerm_{system}_virtual_machine", partial(_vm, system=system, by_type=by_type))
        uniform = partial(_scale_set, uniform_system=system)
        add(f"azurerm_{system}_virtual_machine_scale_set", uniform)
    return found


def _accounted(attributes: Resource, convert: Callable[[Source], Fields]) -> Fields:
    source = Source.of(attributes)
    found = convert(source)
    put(found, "terraform", {part.path: True for part in source.left_over(_is_harmless)})
    put(found, "unknown", source.account.unknown)
    return found


def _is_harmless(part: Source) -> bool:
    name = part.place[-1] if part.place else ""
    # In a VM this is its address, and in a scale set a block.
    is_address = name == "public_ip_address" and isinstance(part.value, str)
    return name in _HARMLESS or is_address or part.value == (name in _ON_BY_DEFAULT)


def _converted(attributes: Source, table: Mapping[str, str]) -> Fields:
    found: Fields = {}
    for path, names in table.items():
        values = [_value(attributes, name) for name in names.split("|")]
        put(found, path, next((one for one in values if one not in (None, "")), None))
    return found


def _value(attributes: Source, name: str) -> object:
    """Take a value. One that a plan does not know goes into the document as it is."""
    part = attributes[name]
    if not isinstance(part.value, Unknown):
        return part.whole()
    part.skip("")
    return part.value


def _head(attributes: Source, kind: str) -> Fields:
    found = {
        "type": kind,
        **_converted(attributes, _TOP | _PLAN | {"identity.type": "identity.0.type"}),
    }
    identities = _texts(attributes, "identity.0.identity_ids")
    put(found, "identity.userAssignedIdentities", {one: {} for one in identities})
    return found


def _texts(attributes: Source, name: str) -> list[str]:
    return [entry.text() for entry in attributes.entries(name)]


def _model(attributes: Source, guest: Source, system: str) -> Fields:
    """Convert what a VM and a VM profile have in common."""
    model = _converted(attributes, _MODEL)
    image = attributes.text("source_image_id")
    galleries = {
        "/sharedgalleries/": "sharedGalleryImageId",
        "/communitygalleries/": "communityGalleryImageId",
    }
    key = next((one for start, one in galleries.items() if image.lower().startswith(start)), "id")
    put(model, f"storageProfile.imageReference.{key}", image)
    put(model, "storageProfile.osDisk", _converted(attributes["os_disk.0"], _DISK))
    put(model, "storageProfile.osDisk.osType", system)
    put(model, "diagnosticsProfile.bootDiagnostics.enabled", bool(attributes["boot_diagnostics"]))
    put(model, "osProfile.adminUsername", guest.text("admin_username"))
    put(model, "osProfile.adminPassword", _value(guest, "admin_password"))
    put(model, "osProfile.secrets", guest.whole("secret"))
    put(model, f"osProfile.{system}Configuration", _converted(guest, _GUEST))
    keys = [{"keyData": one.text("public_key")} for one in guest.entries("admin_ssh_key")]
    put(model, "osProfile.linuxConfiguration.ssh.publicKeys", keys)
    uefi = {"secureBootEnabled": "secure_boot_enabled", "vTpmEnabled": "vtpm_enabled"}
    if any(_converted(attributes, uefi).values()):
        is_confidential = attributes["os_disk.0.security_encryption_type"]
        kind = "ConfidentialVM" if is_confidential else "TrustedLaunch"
        put(model, "securityProfile.securityType", kind)
        put(model, "securityProfile.uefiSettings", _converted(attributes, uefi))
    return model


def _vm(attributes: Source, system: str, by_type: _ByType) -> Fields:
    model = _model(attributes, attributes, system)
    attachments = [one for kind in _ATTACHMENTS for one in by_type.get(kind, ())]
    disks = [
        _accounted(one, partial(_converted, table=_DISK))
        for one in _naming(attachments, "virtual_machine_id", attributes)
    ]
    put(model, "storageProfile.dataDisks", disks)
    nics = [{"id": one} for one in _texts(attributes, "network_interface_ids")]
    put(model, "networkProfile.networkInterfaces", nics)
    zones = list(filter(None, [attributes.text("zone")]))
    return {**_head(attributes, VMS), "zones": zones, "properties": model}


def _scale_set(attributes: Source, uniform_system: str = "") -> Fields:
    """A Uniform scale set has its operating system in its type, and the settings for it among its own attributes."""
    found = _head(attributes, SETS) | _converted(attributes, _SET)
    put(found, "properties.orchestrationMode", "Uniform" if uniform_system else "Flexible")
    sizes = [{"name": one} for one in _texts(attributes, "sku_profile.0.vm_sizes")]
    put(found, "properties.skuProfile.vmSizes", sizes)
    rule = attributes.text("scale_in.0.rule") or attributes.text("scale_in_policy")
    put(found, "properties.scaleInPolicy.rules", [rule] if rule else None)
    if not at(found, "sku.name"):
        # The provider has defaults for these, although there is no VM profile to which they apply.
        attributes.skip("priority", "max_bid_price", "extension_operations_enabled", "extensions_time_budget", "extension")  # fmt: skip
        return found
    system = "windows" if attributes["os_profile.0.windows_configuration"] else "linux"
    guest = attributes[f"os_profile.0.{system}_configuration.0"]
    model = _model(attributes, guest or attributes, uniform_system or system)
    disks = [_converted(one, _DISK) for one in attributes.entries("data_disk")]
    put(model, "storageProfile.dataDisks", disks)
    nics = [_interface(one, {}) for one in attributes.entries("network_interface")]
    put(model, "networkProfile.networkInterfaceConfigurations", nics)
    extensions = [_extension(one) for one in attributes.entries("extension")]
    put(model, "extensionProfile.extensions", extensions)
    for name in BESIDE_THE_PROFILE:
        put(found, f"properties.{name}", model.pop(name, None))
    put(found, "properties.virtualMachineProfile", model)
    return found


def _extension(attributes: Source) -> Fields:
    found = {"type": f"{VMS}/extensions", **_converted(attributes, _EXTENSION)}
    try:
        put(found, "properties.settings", json.loads(attributes.text("settings") or "{}"))
    except ValueError:
        name = attributes.text("name")
        raise CannotImportError(f"the settings of the extension {name} are not JSON") from None
    return found


def _interface(attributes: Source, by_type: _ByType) -> Fields:
    def associated(kind: str, name: str) -> list[object]:
        found = by_type.get(f"azurerm_network_interface_{kind}_association", ())
        return [at(one, name) for one in _naming(found, "network_interface_id", attributes)]

    nic = _converted(attributes, _NIC)
    for group in associated("security_group", "network_security_group_id"):
        put(nic, "properties.networkSecurityGroup.id", group)
    addresses = []
    for block in attributes.entries("ip_configuration"):
        address = _converted(block, _ADDRESS)
        public = _converted(block["public_ip_address.0"], _PUBLIC_IP)
        put(address, "publicIPAddressConfiguration", public)
        for path, (inline, kind, name) in ASSOCIATIONS.items():
            ids = (*_texts(block, inline), *associated(kind, name))
            put(address, path, [{"id": one} for one in ids])
        addresses.append({"properties": address})
    put(nic, "properties.ipConfigurations", addresses)
    return nic


def _naming(resources: Sequence[Resource], name: str, target: Source) -> Iterator[Resource]:
    """Yield the resources whose attribute ``name`` is the id of ``target``."""
    return (one for one in resources if text(one, name).lower() == target.text("id").lower())
