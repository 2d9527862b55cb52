"""The VMs of a Uniform scale set, which exist only below it and are addressed by number.

Recorded: ``test_vmss_vms`` and ``test_vmss_create_and_modify``. The region has them as VMs named ``<scale set>_<number>``.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from providers.documents import mapping_in, mappings_in
from providers.emulator.compute.vm_bodies import vm_document
from providers.emulator.compute.vm_changes import store, updated_vm
from providers.emulator.compute.vm_disks import storage_profile
from providers.emulator.compute.vm_requests import wanted_vm
from providers.emulator.compute.vm_views import instance_view
from providers.emulator.http.errors import ArmError, entity_missing
from providers.emulator.http.messages import Reply
from providers.emulator.http.routes import Route
from providers.emulator.scale_sets.capacity import active_members
from providers.emulator.scale_sets.set_bodies import KIND, model_of, set_document, unique_id
from providers.emulator.scale_sets.sets import existing_set, not_for_flexible
from providers.emulator.scale_sets.upgrades import is_latest
from providers.simulated.old_sets import instance_id, vm_id
from providers.simulated.world import locks
from providers.simulated.world.scenario import Call

if TYPE_CHECKING:
    from collections.abc import Sequence

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request
    from providers.simulated.world.records import InstanceRecord, ScaleSetRecord

_UPDATE_DOMAINS = 5
_POLICY = ("protectFromScaleIn", "protectFromScaleSetActions")


def chosen(emulator: Emulator, record: ScaleSetRecord, ids: Sequence[str]) -> list[InstanceRecord]:
    """The VMs with these numbers that are not being deleted; all for ``*``. Raises ``ArmError`` for other names."""
    if not all(one.isdecimal() or one == "*" for one in ids):
        raise not_a_number()
    return [one for one in active_members(emulator, record) if {"*", instance_id(one)} & set(ids)]


def check_numbers(emulator: Emulator, record: ScaleSetRecord, ids: Sequence[str]) -> None:
    """Raise ``ArmError`` (400) if a Uniform scale set has no VM with one of these numbers."""
    for one in ids:
        if (
            one.isdecimal()
            and emulator.world.vms.member(record.ref, f"{record.ref.name}_{one}") is None
        ):
            raise not_active(one)


def not_a_number() -> ArmError:
    """A request names a VM where Azure wants its number."""
    text = "Virtual Machine Scale Set VM instanceId must be a number."
    return ArmError(400, "InvalidParameter", text, target="instanceId")


def not_active(name: str) -> ArmError:
    """A batch request names a VM that does not exist."""
    text = (
        f"The provided instanceId {name} is not an active Virtual Machine Scale Set VM instanceId."
    )
    return ArmError(400, "InvalidParameter", text, target="instanceIds")


def existing_vm(emulator: Emulator, request: Request) -> InstanceRecord:
    """The VM of a request: by number in a Uniform scale set, by name in a Flexible one. Raises ``ArmError``."""
    record, name = existing_set(emulator, request), request.params["member"]
    if record.is_uniform:
        chosen(emulator, record, [name])
        name = f"{record.ref.name}_{name}"
    found = emulator.world.vms.member(record.ref, name)
    if found is None:
        raise entity_missing()
    return found


def numbered_vm(emulator: Emulator, request: Request) -> InstanceRecord:
    """The VM of a request that only Uniform scale sets support. Raises ``ArmError``."""
    record = existing_set(emulator, request)
    if not record.is_uniform:
        raise not_for_flexible(f"virtualMachines.{request.method}", record)
    return existing_vm(emulator, request)


def document(emulator: Emulator, request: Request, vm: InstanceRecord) -> dict[str, object]:
    """The document of a VM, with its instance view if the request expands that."""
    record = emulator.world.existing_set(vm.ref)
    plain = vm_document(emulator, vm, request.api_version)
    of_set = mapping_in(set_document(emulator, record, request.api_version), "properties")
    network = mapping_in(mapping_in(of_set, "virtualMachineProfile"), "networkProfile")
    properties = {
        "latestModelApplied": is_latest(emulator, vm),
        "modelDefinitionApplied": "VirtualMachineScaleSet",
        "networkProfileConfiguration": network,
        **mapping_in(plain, "properties"),
    }
    properties.pop("virtualMachineScaleSet", None)
    nics = mappings_in(mapping_in(properties, "networkProfile"), "networkInterfaces")
    properties["networkProfile"] = {"networkInterfaces": [{"id": one["id"]} for one in nics]}
    properties |= protection(emulator, vm)
    if request.query.get("$expand", "").lower() == "instanceview":
        properties["instanceView"] = _view(emulator, vm)
    return plain | {
        "id": vm_id(vm),
        "type": f"{KIND}/virtualMachines",
        "tags": dict(vm.tags),
        "instanceId": instance_id(vm),
        "sku": {"name": vm.size, "tier": vm.size.partition("_")[0]},
        "properties": properties,
    }


def view(emulator: Emulator, request: Request) -> Reply:
    """Show the instance view of a VM."""
    return Reply(200, _view(emulator, numbered_vm(emulator, request)), indented=True)


def change(emulator: Emulator, request: Request) -> InstanceRecord:
    """Change the instance protection and the data disks of a VM. Its other properties stay."""
    vm = existing_vm(emulator, request)
    locks.check_write(emulator.world.locks(), request.path)
    sent = mapping_in(request.document(), "properties")
    disks = mapping_in(sent, "storageProfile").get("dataDisks")
    if disks is not None and disks != storage_profile(vm)["dataDisks"]:
        newer = updated_vm(
            emulator, vm, wanted_vm({"properties": {"storageProfile": {"dataDisks": disks}}})
        )
        vm = vm if newer is None else store(emulator, vm, newer)
    if "protectionPolicy" in sent:
        policy = {name: mapping_in(sent, "protectionPolicy").get(name) is True for name in _POLICY}
        emulator.documents.put(
            vm.id, (emulator.documents.get(vm.id) or {}) | {"protectionPolicy": policy}
        )
        vm = emulator.world.store(replace(vm, protected=any(policy.values()), etag=vm.etag + 1))
    return vm


def protection(emulator: Emulator, vm: InstanceRecord) -> dict[str, object]:
    """The property ``protectionPolicy`` of a VM; empty if it never had one."""
    stored = mapping_in(emulator.documents.get(vm.id) or {}, "protectionPolicy")
    if any(stored.values()) != vm.protected:
        # The scenario has changed the protection.
        stored = dict(zip(_POLICY, (vm.protected, False), strict=True))
    return {"protectionPolicy": stored} if stored else {}


def _view(emulator: Emulator, vm: InstanceRecord) -> dict[str, object]:
    record, number = emulator.world.existing_set(vm.ref), int(instance_id(vm))
    domains = int(str(model_of(emulator, record).properties["platformFaultDomainCount"]))
    return instance_view(emulator, vm) | {
        "placementGroupId": unique_id(record),
        "platformUpdateDomain": number % _UPDATE_DOMAINS,
        "platformFaultDomain": number % domains,
    }


_SET = f"/subscriptions/{{subscription}}/resourceGroups/{{group}}/providers/{KIND}/{{name}}"
_VM = f"{_SET}/virtualMachines/{{member}}"

ROUTES = (Route("GET", f"{_VM}/instanceView", view, ("GetVMScaleSetVM",), call=Call.OBSERVE),)
