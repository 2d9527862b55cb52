"""Protected VMs in Recovery Services vaults. Shapes: Recovery Services Backup REST API 2024-04-01.

Azure accepts a change at once. If it fails later, its operation says why, so this process keeps the URLs of operations. For other
processes, the jobs of the vault say it.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

from providers.azure.companion_requests import checked, checked_name, remember, whole_list
from providers.azure.http.responses import fault_of
from providers.azure.views import decode
from providers.companions import POLICIES, VAULTS, BackupItem, Protect, Protection, Vault
from providers.documents import mapping_in, mappings_in
from providers.errors import CallError, Forbidden, ProviderError, Throttled, Transient

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from providers.azure.http.pipeline import Connection
    from providers.base import ScaleSetRef
    from providers.companions import StopProtection

_QUERY = {"api-version": "2024-04-01"}
_ONLY_VMS = {**_QUERY, "$filter": "backupManagementType eq 'AzureIaasVM' and itemType eq 'VM'"}
_VM = "Microsoft.Compute/virtualMachines"
_JOBS = ("ConfigureBackup", "DisableBackup")
_MOST_OPERATIONS = 50
"""Read in one call; the next one continues."""
_ENDED = {one.lower(): one for one in (Protection.SUSPENDED, Protection.STOPPED)}
"""In all other states, such as IRPending before the first backup, the policy is in force."""


class Backups:
    """Reads and changes vaults."""

    def __init__(self) -> None:
        self._operations: dict[str, str] = {}
        self._disk_choices: dict[str, dict[str, Mapping[str, Any]]] = {}
        """By vault and VM: the ``extendedProperties`` that were last read, such as the disks that a person has excluded."""

    async def read(self, connection: Connection, ref: ScaleSetRef, vault: str) -> Vault:
        """Read the items of a vault, whether it is immutable, and which changes have failed."""
        path = f"{checked(VAULTS, vault)}/backupProtectedItems"
        rows = await whole_list(connection, path, _ONLY_VMS, ref.location)
        items = tuple(filter(None, (_item(mapping_in(row, "properties")) for row in rows)))
        self._disk_choices[vault.lower()] = _disk_choices(rows)
        is_immutable = await _is_immutable(connection, ref, vault)
        prefix = _key(ref, vault, "")
        keys = [key for key in self._operations if key.startswith(prefix)]
        keys = keys[:_MOST_OPERATIONS]
        found = await asyncio.gather(*(self._result(connection, ref, key) for key in keys))
        results = zip(keys, found, strict=True)
        failures = {key.removeprefix(prefix): failure for key, failure in results if failure}
        return Vault(items, is_immutable, failures, await _failed_jobs(connection, ref, vault))

    async def change(
        self, connection: Connection, ref: ScaleSetRef, wanted: Protect | StopProtection
    ) -> None:
        """Start to protect a VM, or to stop that. Neither deletes recovery points."""
        vm = f"iaasvmcontainerv2;{ref.resource_group};{checked_name(wanted.instance)}"
        containers = f"{checked(VAULTS, wanted.resource)}/backupFabrics/Azure/protectionContainers"
        source = ref.instance_id(wanted.instance)
        properties: dict[str, object] = {"protectedItemType": _VM, "sourceResourceId": source}
        if choice := self._disk_choices.get(wanted.resource.lower(), {}).get(source.lower()):
            properties["extendedProperties"] = choice
        if isinstance(wanted, Protect):
            properties["policyId"] = checked(POLICIES, wanted.policy)
        else:
            properties["protectionState"] = str(wanted.protection)
        answer = await connection.change(
            "PUT",
            f"{containers}/IaasVMContainer;{vm}/protectedItems/VM;{vm}",
            _QUERY,
            region=ref.location,
            body={"properties": properties},
        )
        if operation := answer.headers.get("azure-asyncoperation"):
            remember(self._operations, _key(ref, wanted.resource, wanted.instance), operation)

    async def _result(self, connection: Connection, ref: ScaleSetRef, key: str) -> str | None:
        """Return why an operation has failed, and forget it when it has ended or is no longer known."""
        try:
            answer = await connection.get(self._operations[key], region=ref.location)
            status = str(decode(answer.body, dict[str, Any]).get("status")).lower()
        except CallError, Throttled:
            return None
        except ProviderError:
            self._operations.pop(key, None)
            return None
        if status in {"succeeded", "failed", "canceled"}:
            self._operations.pop(key, None)
        if status not in {"failed", "canceled"}:
            return None
        fault = fault_of(answer)
        return f"{fault.code}: {fault.message}"


def _key(ref: ScaleSetRef, vault: str, name: str) -> str:
    return f"{vault} {ref.id} {name}".lower()


def _item(properties: Mapping[str, Any]) -> BackupItem | None:
    # A database inside a VM has the same source, and is an item of another type.
    if str(properties.get("protectedItemType", _VM)).lower() != _VM.lower():
        return None
    vm = properties.get("sourceResourceId") or properties.get("virtualMachineId")
    state = properties.get("protectionState")
    if not isinstance(state, str):
        raise Transient("TornList", "an item of the vault has no protectionState")
    protection = _ENDED.get(state.lower(), Protection.ACTIVE)
    return BackupItem(str(vm), protection, str(properties.get("policyId") or "")) if vm else None


def _disk_choices(rows: Iterable[Mapping[str, Any]]) -> dict[str, Mapping[str, Any]]:
    found = {}
    for properties in (mapping_in(row, "properties") for row in rows):
        item, choice = _item(properties), mapping_in(properties, "extendedProperties")
        if item and choice:
            found[item.vm.lower()] = choice
    return found


async def _failed_jobs(connection: Connection, ref: ScaleSetRef, vault: str) -> dict[str, str]:
    """Return why the last job that started or stopped a protection has failed, by VM.

    Jobs only explain a change that is still missing, so one page is enough, and no change waits for them.
    """
    jobs: list[Mapping[str, Any]] = []
    for operation in _JOBS:
        wanted = f"backupManagementType eq 'AzureIaasVM' and operation eq '{operation}'"
        try:
            answer = await connection.get(
                f"{vault}/backupJobs", {**_QUERY, "$filter": wanted}, region=ref.location
            )
            rows = mappings_in(decode(answer.body, dict[str, Any]), "value")
        except ProviderError:
            return {}
        jobs += (mapping_in(row, "properties") for row in rows)
    last = {
        str(one.get("entityFriendlyName")).lower(): one
        for one in sorted(jobs, key=lambda one: str(one.get("startTime")))
        if one.get("status") != "InProgress" and _may_be_in_group(one, ref)
    }
    return {name: _why_failed(one) for name, one in last.items() if one.get("status") == "Failed"}


def _may_be_in_group(job: Mapping[str, Any], ref: ScaleSetRef) -> bool:
    """Whether the container of a job, which ends with ``;GROUP;VM``, names no other resource group."""
    groups = str(job.get("containerName")).lower().split(";")[-2:-1]
    return groups in ([], [ref.resource_group.lower()])


def _why_failed(job: Mapping[str, Any]) -> str:
    for one in mappings_in(job, "errorDetails"):
        return f"{one.get('errorTitle') or one.get('errorCode')}: {one.get('errorString')}"
    return "see the failed job with `az backup job list`"


async def _is_immutable(connection: Connection, ref: ScaleSetRef, vault: str) -> bool | None:
    try:
        answer = await connection.get(vault, _QUERY, region=ref.location)
    except Forbidden:
        return None
    properties = mapping_in(decode(answer.body, dict[str, Any]), "properties")
    if not properties:
        raise Transient("TornAnswer", f"Azure's answer has no properties for {vault}")
    settings = mapping_in(mapping_in(properties, "securitySettings"), "immutabilitySettings")
    return str(settings.get("state")).lower() in {"unlocked", "locked"}
