"""A Terraform state and an ARM template with the same scale sets: ``db`` with two VMs, and ``web`` with a VM profile."""

from __future__ import annotations

from typing import Any

from tests.importing.existing_sets import (
    GROUP,
    KEY,
    MONITOR,
    NETWORK,
    SETS,
    SUBNET,
    UBUNTU,
    VMS,
    vm_model,
)

SECRET = "aHVudGVyMng="  # noqa: S105 -- it must appear in no output
POOL = f"{NETWORK}/loadBalancers/lb/backendAddressPools/all"
_COMMON = {
    "location": "West Europe",
    "source_image_reference": [UBUNTU],
    "source_image_id": None,
    "os_disk": [
        {
            "caching": "ReadWrite",
            "storage_account_type": "Premium_LRS",
            "disk_size_gb": 64,
            "diff_disk_settings": [],
        }
    ],
    "boot_diagnostics": [],
    "max_bid_price": -1,
    "priority": "Regular",
    "eviction_policy": "",
    "tags": {"team": "shop"},
}
_LOGIN = {
    "admin_username": "ops",
    "admin_ssh_key": [{"public_key": KEY}],
    "disable_password_authentication": True,
}
_MONITOR = {
    "name": "monitor",
    "publisher": MONITOR["publisher"],
    "type": MONITOR["type"],
    "type_handler_version": "1.0",
    "settings": '{"level": 2}',
    "protected_settings": SECRET,
}


def _of_vm(number: int) -> dict[str, dict[str, Any]]:
    vm, nic = f"{VMS}/db-{number}", f"{NETWORK}/networkInterfaces/db-{number}-nic"
    disk = f"{GROUP}/providers/Microsoft.Compute/disks/db-{number}-data"
    return {
        "linux_virtual_machine": _COMMON
        | _LOGIN
        | {"id": vm, "name": f"db-{number}", "size": "Standard_E4s_v5", "zone": str(number)}
        | {"virtual_machine_scale_set_id": f"{SETS}/db", "network_interface_ids": [nic], "custom_data": SECRET},
        "network_interface": {"id": nic, "ip_configuration": [{"subnet_id": SUBNET, "primary": True}]},
        "network_interface_backend_address_pool_association": {"network_interface_id": nic, "backend_address_pool_id": POOL},
        "managed_disk": {"id": disk, "storage_account_type": "Premium_LRS", "disk_size_gb": 256},
        "virtual_machine_data_disk_attachment": {"virtual_machine_id": vm, "managed_disk_id": disk, "lun": 0, "caching": "None", "create_option": "Attach"},
        "virtual_machine_extension": _MONITOR | {"id": f"{vm}/extensions/monitor"},
    }  # fmt: skip


def terraform_state() -> dict[str, Any]:
    """Return a state in the format of version 4."""
    zonal = {"location": "westeurope", "zones": ["1", "2", "3"], "platform_fault_domain_count": 1}
    web = _COMMON | zonal | {
        "id": f"{SETS}/web",
        "sku_name": "Standard_D2s_v5",
        "instances": 3,
        "priority": "Spot",
        "eviction_policy": "Delete",
        "priority_mix": [{"base_regular_count": 1, "regular_percentage_above_base": 50}],
        "os_profile": [{"linux_configuration": [_LOGIN], "windows_configuration": []}],
        "network_interface": [{"primary": True, "ip_configuration": [{"subnet_id": SUBNET, "load_balancer_backend_address_pool_ids": [POOL]}]}],
        "extension": [_MONITOR],
    }  # fmt: skip

    def resource(
        kind: str, name: str, instances: list[Any], mode: str = "managed"
    ) -> dict[str, Any]:
        return {
            "module": "module.shop",
            "mode": mode,
            "type": f"azurerm_{kind}",
            "name": name,
            "instances": instances,
        }

    kind = "orchestrated_virtual_machine_scale_set"
    resources = [
        resource(kind, "db", [{"attributes": zonal | {"id": f"{SETS}/db", "sku_name": ""}}]),
        resource(kind, "web", [{"attributes": web}]),
        resource(kind, "read", [{"attributes": zonal | {"id": f"{SETS}/only-read"}}], "data"),
        resource("monitor_autoscale_setting", "web", [{"attributes": {"id": "/busy", "name": "busy", "enabled": True, "target_resource_id": f"{SETS}/web"}}]),
        *(resource(one, "db", [{"index_key": at, "attributes": _of_vm(at + 1)[one]} for at in (0, 1)]) for one in _of_vm(1)),
    ]  # fmt: skip
    return {"version": 4, "terraform_version": "1.9.0", "resources": resources}


def arm_template() -> dict[str, Any]:
    """Return a template as Bicep compiles it: a module with symbolic names, loops and parameters."""
    model = vm_model(
        copy=[
            {
                "name": "dataDisks",
                "count": 2,
                "input": {
                    "lun": "[copyIndex('dataDisks')]",
                    "createOption": "Empty",
                    "diskSizeGB": "[variables('disk')]",
                },
            }
        ]
    )
    model["osProfile"] |= {"computerName": "db", "customData": "[base64(parameters('init'))]"}
    model["networkProfile"]["networkInterfaceConfigurations"][0]["name"] = (
        "[format('db-{0}-nic', copyIndex(1))]"
    )
    model["hardwareProfile"] = {"vmSize": "[parameters('size')]"}
    model["virtualMachineScaleSet"] = {
        "id": "[resourceId('Microsoft.Compute/virtualMachineScaleSets', 'db')]"
    }
    place = {"apiVersion": "2024-07-01", "location": "[parameters('location')]"}
    flexible = {"orchestrationMode": "Flexible", "platformFaultDomainCount": 1}
    loop = {"name": "vms", "count": "[parameters('count')]"}
    module = {
        "languageVersion": "2.0",
        "parameters": {"location": {}, "size": {}, "count": {"defaultValue": 2}, "init": {"defaultValue": SECRET}},
        "variables": {"disk": "[mul(variables('unit'), 2)]", "unit": 64},
        "resources": {
            "set": place | {"type": "Microsoft.Compute/virtualMachineScaleSets", "name": "db", "zones": ["1", "2", "3"], "properties": flexible},
            "off": place | {"type": "Microsoft.Compute/virtualMachineScaleSets", "name": "off", "condition": "[equals(1, 2)]"},
            "vms": place | {"type": "Microsoft.Compute/virtualMachines", "name": "[format('db-{0}', copyIndex(1))]", "copy": loop, "zones": ["[string(copyIndex(1))]"], "tags": "[parameters('tags')]", "properties": model},
            "monitors": place | {"type": "Microsoft.Compute/virtualMachines/extensions", "name": "[format('db-{0}/monitor', copyIndex(1))]", "copy": loop, "properties": MONITOR},
        },
    }  # fmt: skip
    module["parameters"]["tags"] = {}  # type: ignore[index]
    names = ("location", "size", "tags")
    deployment = {
        "expressionEvaluationOptions": {"scope": "inner"},
        "parameters": {one: {"value": f"[parameters('{one}')]"} for one in names},
        "template": module,
    }
    return {
        "parameters": {
            "location": {"defaultValue": "[resourceGroup().location]"},
            "size": {"type": "string"},
            "tags": {"defaultValue": {"team": "shop"}},
        },
        "resources": [
            {"type": "Microsoft.Resources/deployments", "name": "db", "properties": deployment}
        ],
    }
