"""Converts resources of Terraform's azurerm provider to the ARM documents that Azure has for them.

Each table maps a path in the ARM document to a path in the attributes. ``a|b`` are the names in different versions of
the provider. A block is a list with one entry.
"""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any

from controller.importing.inventory import (
    AUTOSCALE,
    AVAILABILITY_SETS,
    SETS,
    VMS,
    CannotImportError,
    at,
    entries,
    mapping,
    text,
)

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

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
    "galleryApplications": "gallery_application",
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
    "winRM": "winrm_listener",
    "additionalUnattendContent": "additional_unattend_content",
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
    "properties.upgradePolicy.mode": "upgrade_mode",
    "properties.automaticRepairsPolicy.enabled": "automatic_instance_repair.0.enabled",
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
    "properties.suppressFailures": "failure_suppression_enabled",
    "properties.provisionAfterExtensions": "provision_after_extensions|extensions_to_provision_after_vm_creation",
    "properties.protectedSettings": "protected_settings",
    "properties.protectedSettingsFromKeyVault.secretUrl": "protected_settings_from_key_vault.0.secret_url",
    "properties.protectedSettingsFromKeyVault.sourceVault.id": "protected_settings_from_key_vault.0.source_vault_id",
}
_NIC = {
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
    "sku.name": "sku",
    "properties.idleTimeoutInMinutes": "idle_timeout_in_minutes",
    "properties.publicIPPrefix.id": "public_ip_prefix_id",
    "properties.dnsSettings.domainNameLabel": "domain_name_label",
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
    "azurerm_managed_disk": ("", {"id": "id", "sku.name": "storage_account_type", "properties.diskSizeGB": "disk_size_gb"}),
    "azurerm_subnet_nat_gateway_association": ("", {"id": "subnet_id", "properties.natGateway.id": "nat_gateway_id"}),
    "azurerm_monitor_autoscale_setting": (AUTOSCALE, _TOP | {"properties.enabled": "enabled", "properties.targetResourceUri": "target_resource_id"}),
    "azurerm_availability_set": (AVAILABILITY_SETS, _TOP | {"properties.platformFaultDomainCount": "platform_fault_domain_count"}),
}  # fmt: skip


def arm_resources(by_type: _ByType) -> list[Resource]:
    """Convert the resources that describe scale sets and their VMs. ``by_type`` has their attributes."""
    found: list[Resource] = [
        {"type": kind, **_converted(one, table)}
        for name, (kind, table) in _OTHERS.items()
        for one in by_type.get(name, ())
    ]
    found += map(_scale_set, by_type.get("azurerm_orchestrated_virtual_machine_scale_set", ()))
    found += map(_extension, by_type.get("azurerm_virtual_machine_extension", ()))
    found += (
        _extension(one) | {"type": f"{SETS}/extensions"}
        for one in by_type.get("azurerm_virtual_machine_scale_set_extension", ())
    )
    found += (_interface(one, by_type) for one in by_type.get("azurerm_network_interface", ()))
    for system in ("linux", "windows"):
        vms = by_type.get(f"azurerm_{system}_virtual_machine", ())
        found += (_vm(one, system, by_type) for one in vms)
        uniform = by_type.get(f"azurerm_{system}_virtual_machine_scale_set", ())
        found += (_scale_set(one, system) for one in uniform)
    return found


def _converted(attributes: Resource, table: Mapping[str, str]) -> Fields:
    found: Fields = {}
    for path, names in table.items():
        values = (at(attributes, name) for name in names.split("|"))
        _put(found, path, next((one for one in values if one not in (None, "")), None))
    return found


def _put(document: Fields, path: str, value: Any) -> None:
    if value in (None, "", [], {}):
        return
    *above, last = path.split(".")
    for name in above:
        document = document.setdefault(name, {})
    document[last] = value


def _head(attributes: Resource, kind: str) -> Fields:
    found = {
        "type": kind,
        **_converted(attributes, _TOP | _PLAN | {"identity.type": "identity.0.type"}),
    }
    identities = entries(attributes, "identity.0.identity_ids")
    _put(found, "identity.userAssignedIdentities", {str(one): {} for one in identities})
    return found


def _model(attributes: Resource, guest: Resource, system: str) -> Fields:
    """Convert what a VM and a VM profile have in common."""
    model = _converted(attributes, _MODEL)
    image = text(attributes, "source_image_id")
    galleries = {
        "/sharedgalleries/": "sharedGalleryImageId",
        "/communitygalleries/": "communityGalleryImageId",
    }
    key = next((one for start, one in galleries.items() if image.lower().startswith(start)), "id")
    _put(model, f"storageProfile.imageReference.{key}", image)
    _put(model, "storageProfile.osDisk", _converted(mapping(attributes, "os_disk.0"), _DISK))
    _put(model, "storageProfile.osDisk.osType", system)
    _put(
        model,
        "diagnosticsProfile.bootDiagnostics.enabled",
        bool(at(attributes, "boot_diagnostics")),
    )
    _put(model, "osProfile.adminUsername", at(guest, "admin_username"))
    _put(model, "osProfile.secrets", at(guest, "secret"))
    _put(model, f"osProfile.{system}Configuration", _converted(guest, _GUEST))
    keys = [{"keyData": at(one, "public_key")} for one in entries(guest, "admin_ssh_key")]
    _put(model, "osProfile.linuxConfiguration.ssh.publicKeys", keys)
    uefi = {"secureBootEnabled": "secure_boot_enabled", "vTpmEnabled": "vtpm_enabled"}
    if any(_converted(attributes, uefi).values()):
        is_confidential = at(attributes, "os_disk.0.security_encryption_type")
        _put(
            model,
            "securityProfile.securityType",
            "ConfidentialVM" if is_confidential else "TrustedLaunch",
        )
        _put(model, "securityProfile.uefiSettings", _converted(attributes, uefi))
    return model


def _vm(attributes: Resource, system: str, by_type: _ByType) -> Fields:
    model = _model(attributes, attributes, system)
    attachments = [
        *by_type.get("azurerm_virtual_machine_data_disk_attachment", ()),
        *by_type.get("azurerm_virtual_machine_implicit_data_disk_from_source", ()),
    ]
    disks = [
        _converted(one, _DISK) for one in _naming(attachments, "virtual_machine_id", attributes)
    ]
    _put(model, "storageProfile.dataDisks", disks)
    nics = [{"id": one} for one in entries(attributes, "network_interface_ids")]
    _put(model, "networkProfile.networkInterfaces", nics)
    zones = list(filter(None, [text(attributes, "zone")]))
    return {**_head(attributes, VMS), "zones": zones, "properties": model}


def _scale_set(attributes: Resource, uniform_system: str = "") -> Fields:
    """A Uniform scale set has its operating system in its type, and the settings for it among its own attributes."""
    found = _head(attributes, SETS) | _converted(attributes, _SET)
    _put(found, "properties.orchestrationMode", "Uniform" if uniform_system else "Flexible")
    sizes = [{"name": one} for one in entries(attributes, "sku_profile.0.vm_sizes")]
    _put(found, "properties.skuProfile.vmSizes", sizes)
    if not at(found, "sku.name"):
        return found
    system = "windows" if at(attributes, "os_profile.0.windows_configuration") else "linux"
    guest = mapping(attributes, f"os_profile.0.{system}_configuration.0")
    model = _model(attributes, guest or attributes, uniform_system or system)
    disks = [_converted(one, _DISK) for one in entries(attributes, "data_disk")]
    _put(model, "storageProfile.dataDisks", disks)
    nics = [_interface(one, {}) for one in entries(attributes, "network_interface")]
    _put(model, "networkProfile.networkInterfaceConfigurations", nics)
    _put(
        model,
        "extensionProfile.extensions",
        list(map(_extension, entries(attributes, "extension"))),
    )
    _put(found, "properties.virtualMachineProfile", model)
    return found


def _extension(attributes: Resource) -> Fields:
    found = {"type": f"{VMS}/extensions", **_converted(attributes, _EXTENSION)}
    try:
        _put(found, "properties.settings", json.loads(text(attributes, "settings") or "{}"))
    except ValueError:
        name = text(attributes, "name")
        raise CannotImportError(f"the settings of the extension {name} are not JSON") from None
    return found


def _interface(attributes: Resource, by_type: _ByType) -> Fields:
    def associated(kind: str, name: str) -> list[str]:
        found = by_type.get(f"azurerm_network_interface_{kind}_association", ())
        return [text(one, name) for one in _naming(found, "network_interface_id", attributes)]

    nic = _converted(attributes, _NIC)
    for group in associated("security_group", "network_security_group_id"):
        _put(nic, "properties.networkSecurityGroup.id", group)
    addresses = []
    for block in entries(attributes, "ip_configuration"):
        address = _converted(block, _ADDRESS)
        _put(
            address,
            "publicIPAddressConfiguration",
            _converted(mapping(block, "public_ip_address.0"), _PUBLIC_IP),
        )
        for path, (inline, kind, name) in ASSOCIATIONS.items():
            _put(
                address,
                path,
                [{"id": one} for one in (*entries(block, inline), *associated(kind, name))],
            )
        addresses.append({"properties": address})
    _put(nic, "properties.ipConfigurations", addresses)
    return nic


def _naming(resources: Sequence[Resource], name: str, target: Resource) -> Iterator[Resource]:
    """Yield the resources whose attribute ``name`` is the id of ``target``."""
    return (one for one in resources if text(one, name).lower() == text(target, "id").lower())
