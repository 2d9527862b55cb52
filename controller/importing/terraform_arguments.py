"""The arguments with which version 4 of the azurerm provider describes a resource as it is in Azure.

Terraform can generate them, but the provider refuses the result for VMs and disks. Each table maps an argument to its
path in the ARM document. What a table ``_…_KEPT`` finds is not written but ignored, so that Terraform leaves it alone.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from controller.importing.hcl import Block, Code, expression
from controller.importing.inventory import at, entries, mapping, present, text, unless
from controller.importing.secrets import is_secret

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.importing.inventory import Fields, Inventory, Resource

_RANDOM_PASSWORD = Code('"Aa1-${uuid()}"')
"""The provider needs a password, and Azure does not return it. A fixed one would be that of a VM that is replaced later."""

_SET = {
    "platform_fault_domain_count": "platformFaultDomainCount",
    "proximity_placement_group_id": "proximityPlacementGroup.id",
    "zone_balance": "zoneBalance",
}
_VM = {
    "size": "hardwareProfile.vmSize",
    "virtual_machine_scale_set_id": "virtualMachineScaleSet.id",
    "platform_fault_domain": "platformFaultDomain",
    "admin_username": "osProfile.adminUsername",
    "computer_name": "osProfile.computerName",
    "priority": "priority",
    "eviction_policy": "evictionPolicy",
    "max_bid_price": "billingProfile.maxPrice",
    "extensions_time_budget": "extensionsTimeBudget",
    "proximity_placement_group_id": "proximityPlacementGroup.id",
    "capacity_reservation_group_id": "capacityReservation.capacityReservationGroup.id",
    "dedicated_host_group_id": "hostGroup.id",
    "dedicated_host_id": "host.id",
    "encryption_at_host_enabled": "securityProfile.encryptionAtHost",
    "secure_boot_enabled": "securityProfile.uefiSettings.secureBootEnabled",
    "vtpm_enabled": "securityProfile.uefiSettings.vTpmEnabled",
}
_VM_KEPT = {
    "edge_zone": "extendedLocation",
    "user_data": "properties.userData",
    "secret": "properties.osProfile.secrets",
    "winrm_listener": "properties.osProfile.windowsConfiguration.winRM",
    "additional_unattend_content": "properties.osProfile.windowsConfiguration.additionalUnattendContent",
    "gallery_application": "properties.applicationProfile.galleryApplications",
    "os_image_notification": "properties.scheduledEventsProfile.osImageNotificationProfile",
}
_GUEST = {
    "disable_password_authentication": "disablePasswordAuthentication",
    "provision_vm_agent": "provisionVMAgent",
    "automatic_updates_enabled": "enableAutomaticUpdates",
    "timezone": "timeZone",
    "patch_mode": "patchSettings.patchMode",
    "patch_assessment_mode": "patchSettings.assessmentMode",
    "hotpatching_enabled": "patchSettings.enableHotpatching",
    "reboot_setting": "patchSettings.automaticByPlatformSettings.rebootSetting",
    "bypass_platform_safety_checks_on_user_schedule_enabled": "patchSettings.automaticByPlatformSettings.bypassPlatformSafetyChecksOnUserSchedule",
}
_CAPABILITIES = {
    "ultra_ssd_enabled": "ultraSSDEnabled",
    "hibernation_enabled": "hibernationEnabled",
}
_OS_DISK = {
    "caching": "caching",
    "disk_size_gb": "diskSizeGB",
    "write_accelerator_enabled": "writeAcceleratorEnabled",
    "disk_encryption_set_id": "managedDisk.diskEncryptionSet.id",
    "security_encryption_type": "managedDisk.securityProfile.securityEncryptionType",
    "secure_vm_disk_encryption_set_id": "managedDisk.securityProfile.diskEncryptionSet.id",
}
_EXTENSION = {
    "publisher": "publisher",
    "type": "type",
    "type_handler_version": "typeHandlerVersion",
    "auto_upgrade_minor_version": "autoUpgradeMinorVersion",
    "automatic_upgrade_enabled": "enableAutomaticUpgrade",
    "failure_suppression_enabled": "suppressFailures",
    "provision_after_extensions": "provisionAfterExtensions",
}
_VAULT = {"secret_url": "secretUrl", "source_vault_id": "sourceVault.id"}
_NIC = {
    "accelerated_networking_enabled": "enableAcceleratedNetworking",
    "ip_forwarding_enabled": "enableIPForwarding",
    "dns_servers": "dnsSettings.dnsServers",
    "internal_dns_name_label": "dnsSettings.internalDnsNameLabel",
}
_NIC_KEPT = {
    "edge_zone": "extendedLocation",
    "auxiliary_mode": "properties.auxiliaryMode",
    "auxiliary_sku": "properties.auxiliarySku",
}
_ADDRESS = {
    "name": "name",
    "primary": "properties.primary",
    "subnet_id": "properties.subnet.id",
    "private_ip_address_version": "properties.privateIPAddressVersion",
    "private_ip_address_allocation": "properties.privateIPAllocationMethod",
    "public_ip_address_id": "properties.publicIPAddress.id",
}
_PUBLIC_IP = {
    "sku": "sku.name",
    "sku_tier": "sku.tier",
    "zones": "zones",
    "allocation_method": "properties.publicIPAllocationMethod",
    "ip_version": "properties.publicIPAddressVersion",
    "idle_timeout_in_minutes": "properties.idleTimeoutInMinutes",
    "public_ip_prefix_id": "properties.publicIPPrefix.id",
    "domain_name_label": "properties.dnsSettings.domainNameLabel",
    "domain_name_label_scope": "properties.dnsSettings.domainNameLabelScope",
    "reverse_fqdn": "properties.dnsSettings.reverseFqdn",
    "ddos_protection_mode": "properties.ddosSettings.protectionMode",
    "ddos_protection_plan_id": "properties.ddosSettings.ddosProtectionPlan.id",
}
_PUBLIC_IP_KEPT = {"edge_zone": "extendedLocation", "ip_tags": "properties.ipTags"}
_DISK = {
    "zone": "zones.0",
    "storage_account_type": "sku.name",
    "disk_size_gb": "properties.diskSizeGB",
    "create_option": "properties.creationData.createOption",
    "source_resource_id": "properties.creationData.sourceResourceId",
    "performance_plus_enabled": "properties.creationData.performancePlus",
    "os_type": "properties.osType",
    "hyper_v_generation": "properties.hyperVGeneration",
    "disk_encryption_set_id": "properties.encryption.diskEncryptionSetId",
    "network_access_policy": "properties.networkAccessPolicy",
    "disk_access_id": "properties.diskAccessId",
    "on_demand_bursting_enabled": "properties.burstingEnabled",
    "optimized_frequent_attach_enabled": "properties.optimizedForFrequentAttach",
}
_DISK_KEPT = {
    "edge_zone": "extendedLocation",
    "image_reference_id": "properties.creationData.imageReference",
    "gallery_image_reference_id": "properties.creationData.galleryImageReference",
    "storage_account_id": "properties.creationData.storageAccountId",
    "upload_size_bytes": "properties.creationData.uploadSizeBytes",
    "encryption_settings": "properties.encryptionSettingsCollection",
    "trusted_launch_enabled": "properties.securityProfile",
    "security_type": "properties.securityProfile",
    "secure_vm_disk_encryption_set_id": "properties.securityProfile",
}
_ATTACHMENT = {
    "managed_disk_id": "managedDisk.id",
    "lun": "lun",
    "caching": "caching",
    "write_accelerator_enabled": "writeAcceleratorEnabled",
}


def of_scale_set(scale_set: Resource) -> Fields:
    """Describe a scale set without a VM profile, because its VMs are resources of their own.

    Changes are ignored: the provider's defaults for a profile would replace even an imported set that has none.
    """
    return (
        _head(scale_set)
        | present(zones=sorted(entries(scale_set, "zones")))
        | _arguments(at(scale_set, "properties"), _SET)
        | {"lifecycle": Block({"ignore_changes": Code("all")})}
    )


def of_vm(vm: Resource, inventory: Inventory) -> Fields:
    """Describe a Linux or Windows VM."""
    model = mapping(vm, "properties")
    login = mapping(model, "osProfile")
    guest = at(login, "linuxConfiguration") or at(login, "windowsConfiguration")
    has_password = bool(login) and not at(guest, "disablePasswordAuthentication")
    nics = entries(model, "networkProfile.networkInterfaces")
    nics.sort(key=lambda one: not at(one, "properties.primary"))
    diagnostics = mapping(model, "diagnosticsProfile.bootDiagnostics")
    notification = at(model, "scheduledEventsProfile.terminateNotificationProfile")
    others = present(
        zone=text(vm, "zones.0"),
        license_type=unless(text(model, "licenseType"), "None"),
        network_interface_ids=[text(one, "id") for one in nics],
        admin_password=_RANDOM_PASSWORD if has_password else None,
        admin_ssh_key=tuple(map(_ssh_key, entries(guest, "ssh.publicKeys"))),
        plan=_block(at(vm, "plan"), {one: one for one in ("name", "product", "publisher")}),
        identity=_identity(mapping(vm, "identity")),
        additional_capabilities=_block(at(model, "additionalCapabilities"), _CAPABILITIES),
        termination_notification=_block(
            notification, {"enabled": "enable", "timeout": "notBeforeTimeout"}
        ),
        boot_diagnostics=Block(present(storage_account_uri=text(diagnostics, "storageUri")))
        if at(diagnostics, "enabled")
        else None,
    )
    return (
        _head(vm)
        | _arguments(model, _VM)
        | _arguments(guest, _GUEST)
        | _storage(model, inventory)
        | others
        | _ignoring(*_kept(vm, _VM_KEPT), *(["admin_password"] if has_password else []))
    )


def _ssh_key(key: Resource) -> Block:
    user = text(key, "path").removeprefix("/home/").partition("/")[0]
    return Block({"username": user, "public_key": text(key, "keyData")})


def _identity(identity: Resource) -> Block | None:
    kind = ", ".join(one.strip() for one in text(identity, "type").split(","))
    # Azure returns `resourcegroups` in these ids, which the provider refuses.
    ids = [
        one.replace("/resourcegroups/", "/resourceGroups/")
        for one in mapping(identity, "userAssignedIdentities")
    ]
    return None if kind in {"", "None"} else Block(present(type=kind, identity_ids=ids))


def _storage(model: Resource, inventory: Inventory) -> Fields:
    disk, image = at(model, "storageProfile.osDisk"), at(model, "storageProfile.imageReference")
    ephemeral = _block(at(disk, "diffDiskSettings"), {"option": "option", "placement": "placement"})
    os_disk = _arguments(disk, _OS_DISK) | present(diff_disk_settings=ephemeral)
    if text(disk, "createOption").lower() == "attach":
        return {"os_managed_disk_id": text(disk, "managedDisk.id"), "os_disk": Block(os_disk)}
    # Azure does not show the type in a deallocated VM.
    stored = inventory.find(at(disk, "managedDisk"))
    kind = text(disk, "managedDisk.storageAccountType") or text(stored, "sku.name")
    ids = (text(image, one) for one in ("id", "sharedGalleryImageId", "communityGalleryImageId"))
    named = {one: one for one in ("publisher", "offer", "sku", "version")}
    image_id = next(filter(None, ids), "")
    return present(
        source_image_id=image_id,
        source_image_reference=None if image_id else _block(image, named),
        os_disk=Block(present(storage_account_type=kind) | os_disk),
    )


def of_extension(extension: Resource, vm_id: str) -> Fields:
    """Describe an extension. Settings that may have a secret are not written."""
    model = mapping(extension, "properties")
    settings = mapping(model, "settings")
    has_secret = at(settings, "script") or is_secret("", settings, ())
    is_written = bool(settings) and not has_secret
    others = present(
        settings=Code(f"jsonencode({expression(settings)})") if is_written else None,
        tags=mapping(extension, "tags"),
        protected_settings_from_key_vault=_block(
            at(model, "protectedSettingsFromKeyVault"), _VAULT
        ),
    )
    return (
        {"name": text(extension, "name").rpartition("/")[2], "virtual_machine_id": vm_id}
        | _arguments(model, _EXTENSION)
        | others
        | _ignoring(*([] if is_written else ["settings"]))
    )


def of_interface(nic: Resource) -> Fields:
    """Describe a network interface, without its associations."""
    addresses = tuple(map(_address, entries(nic, "properties.ipConfigurations")))
    return (
        _head(nic)
        | _arguments(at(nic, "properties"), _NIC)
        | {"ip_configuration": addresses}
        | _ignoring(*_kept(nic, _NIC_KEPT))
    )


def _address(address: Resource) -> Block:
    is_static = text(address, "properties.privateIPAllocationMethod").lower() == "static"
    static = {"private_ip_address": "properties.privateIPAddress"} if is_static else {}
    return Block(_arguments(address, _ADDRESS | static))


def of_public_ip(address: Resource) -> Fields:
    """Describe a public address."""
    kept = _kept(address, _PUBLIC_IP_KEPT)
    return _head(address) | _arguments(address, _PUBLIC_IP) | _ignoring(*kept)


def of_disk(disk: Resource) -> Fields:
    """Describe a managed disk."""
    is_private = text(disk, "properties.publicNetworkAccess").lower() == "disabled"
    return (
        _head(disk)
        | _arguments(disk, _DISK)
        | present(public_network_access_enabled=False if is_private else None)
        | _ignoring(*_kept(disk, _DISK_KEPT))
    )


def of_attachment(disk: Resource, vm_id: str) -> Fields:
    """Describe an entry of a VM's data disks. How it was once attached must not make Terraform attach it again."""
    return (
        {"virtual_machine_id": vm_id} | _arguments(disk, _ATTACHMENT) | _ignoring("create_option")
    )


def _head(resource: Resource) -> Fields:
    """The provider takes the name and the group from the id, and compares their letter case."""
    parts = text(resource, "id").split("/")
    return present(
        name=parts[-1],
        resource_group_name=at(parts, "4"),
        location=text(resource, "location"),
        tags=mapping(resource, "tags"),
    )


def _arguments(document: object, table: Mapping[str, str]) -> Fields:
    return present(**{name: at(document, path) for name, path in table.items()})


def _block(document: Any, table: Mapping[str, str]) -> Block | None:
    found = _arguments(document, table)
    return Block(found) if found else None


def _kept(resource: Resource, table: Mapping[str, str]) -> list[str]:
    return [name for name, value in _arguments(resource, table).items() if value != "None"]


def _ignoring(*names: str) -> Fields:
    return {"lifecycle": Block({"ignore_changes": list(map(Code, names))})} if names else {}
