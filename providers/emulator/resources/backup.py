"""Protected VMs in Recovery Services vaults (Backup REST API 2024-04-01). Vaults and policies cannot be edited."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from providers.companions import POLICIES, VAULTS, BackupItem, Protection, is_id_of, parent_of
from providers.documents import mapping_in
from providers.emulator.http.errors import ArmError
from providers.emulator.http.ids import ref_in
from providers.emulator.http.messages import Reply
from providers.emulator.http.paging import paged
from providers.emulator.http.routes import Route, segments
from providers.simulated import backup, companion_faults

if TYPE_CHECKING:
    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request

_VAULT = f"/subscriptions/{{subscription}}/resourceGroups/{{group}}/providers/{VAULTS}/{{vault}}"
_CONTAINERS = "backupFabrics/Azure/protectionContainers"
_ITEM = f"{_VAULT}/{_CONTAINERS}/{{container}}/protectedItems/{{item}}"
_VM = "Microsoft.Compute/virtualMachines"


def get_vault(emulator: Emulator, request: Request) -> Reply:
    """Show a vault."""
    vault = _vault(request)
    companion_faults.check_read(emulator.world, vault)
    return Reply(200, _vault_document(emulator, vault))


def list_vaults(emulator: Emulator, request: Request) -> Reply:
    """List the vaults of a subscription that have items."""
    start = f"/subscriptions/{request.params['subscription']}/".lower()
    found = [one for one in backup.vaults(emulator.world) if one.startswith(start)]
    return paged(emulator, request, found, lambda vault: _vault_document(emulator, vault))


def list_items(emulator: Emulator, request: Request) -> Reply:
    """List the items of a vault."""
    vault = _vault(request)
    found = {one.vm.lower(): one for one in backup.items(emulator.world, vault)}
    return paged(emulator, request, list(found), lambda key: _document(vault, found[key]))


def put_item(emulator: Emulator, request: Request) -> Reply:
    """Start to protect a VM, or to stop that."""
    vault, properties = _vault(request), mapping_in(request.document(), "properties")
    vm, policy = str(properties.get("sourceResourceId")), str(properties.get("policyId") or "")
    state = properties.get("protectionState")
    protection = next((one for one in Protection if one == state), Protection.ACTIVE)
    is_vm = properties.get("protectedItemType") == _VM and is_id_of(_VM, vm)
    if not is_vm or _path(vault, vm).lower() != request.path.lower():
        raise ArmError(400, "BMSUserErrorInvalidInput", "The names do not match the source VM.")
    has_policy = is_id_of(POLICIES, policy) and parent_of(policy).lower() == vault.lower()
    if protection is Protection.ACTIVE and not has_policy:
        raise ArmError(400, "BMSUserErrorInvalidInput", "policyId is no policy of this vault.")
    backup.change(emulator.world, vault, BackupItem(vm, protection, policy))
    operation = f"{request.origin}{request.path}/operationsStatus/{segments(vm)[1]}"
    url = f"{operation}?api-version={request.api_version}"
    return Reply(202, headers={"Azure-AsyncOperation": url, "Retry-After": "60"})


def get_status(emulator: Emulator, request: Request) -> Reply:
    """Show how far the last change of an item is. The name of its operation is the subscription of the VM."""
    vault, operation = _vault(request), request.params["operation"]
    companion_faults.check_read(emulator.world, vault)
    group, _, name = request.params["item"].split(";", 2)[-1].partition(";")
    vm = f"/subscriptions/{operation}/resourceGroups/{group}/providers/{_VM}/{name}"
    has_ended, failure = backup.result(emulator.world, vault, vm)
    body: dict[str, object] = {
        "name": operation,
        "status": "Succeeded" if has_ended else "InProgress",
    }
    if failure:
        body |= {"status": "Failed", "error": {"code": failure.code, "message": failure.message}}
    return Reply(200, body)


def list_jobs(emulator: Emulator, request: Request) -> Reply:
    """List the last job of each item that has ended. Of a filter, only the operation applies."""
    vault, jobs = _vault(request), {}
    companion_faults.check_read(emulator.world, vault)
    wanted = re.search(r"operation eq '(\w+)'", request.query.get("$filter", ""))
    for vm, stops, failure in backup.ended_changes(emulator.world, vault):
        operation, name = "DisableBackup" if stops else "ConfigureBackup", segments(vm)[-1]
        errors = [{"errorTitle": failure.code, "errorString": failure.message}] if failure else []
        properties = {
            "jobType": "AzureIaaSVMJob",
            "backupManagementType": "AzureIaasVM",
            "entityFriendlyName": name,
            "containerName": f"iaasvmcontainerv2;{segments(vm)[3]};{name}",
            "operation": operation,
            "status": "Failed" if failure else "Completed",
            "errorDetails": errors,
        }
        if wanted is None or wanted[1] == operation:
            jobs[vm] = {"type": f"{VAULTS}/backupJobs", "properties": properties}
    return paged(emulator, request, list(jobs), jobs.__getitem__)


def _vault(request: Request) -> str:
    return f"{ref_in(request).resource_group_id}/providers/{VAULTS}/{request.params['vault']}"


def _vault_document(emulator: Emulator, vault: str) -> dict[str, object]:
    state = "Unlocked" if backup.is_immutable(emulator.world, vault) else "Disabled"
    settings = {"immutabilitySettings": {"state": state}}
    return {
        "id": vault,
        "name": segments(vault)[-1],
        "type": VAULTS,
        "location": emulator.settings.location,
        "properties": {"provisioningState": "Succeeded", "securitySettings": settings},
    }


def _path(vault: str, vm: str) -> str:
    name = f"iaasvmcontainerv2;{segments(vm)[3]};{segments(vm)[-1]}"
    return f"{vault}/{_CONTAINERS}/IaasVMContainer;{name}/protectedItems/VM;{name}"


def _document(vault: str, item: BackupItem) -> dict[str, object]:
    path = _path(vault, item.vm)
    return {
        "id": path,
        "name": path.rpartition("/")[2],
        "type": f"{VAULTS}/backupFabrics/protectionContainers/protectedItems",
        "properties": {
            "friendlyName": segments(item.vm)[-1],
            "backupManagementType": "AzureIaasVM",
            "workloadType": "VM",
            "protectedItemType": _VM,
            "sourceResourceId": item.vm,
            "virtualMachineId": item.vm,
            "policyId": item.policy,
            "protectionState": str(item.protection),
        },
    }


ROUTES = (
    Route("GET", f"/subscriptions/{{subscription}}/providers/{VAULTS}", list_vaults),
    Route("GET", _VAULT, get_vault),
    Route("GET", f"{_VAULT}/backupProtectedItems", list_items),
    Route("GET", f"{_VAULT}/backupJobs", list_jobs),
    Route("PUT", _ITEM, put_item),
    Route("GET", f"{_ITEM}/operationsStatus/{{operation}}", get_status),
)
