"""Rules for the existing NICs that a VM names. The codes are from memory."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.documents import mapping_in, mappings_in
from providers.emulator.http.errors import ArmError
from providers.emulator.http.ids import same_location
from providers.emulator.http.resource_rules import reference_missing
from providers.emulator.network.references import is_implied
from providers.emulator.network.usage import check_nics_free
from providers.simulated.world.lifecycle import Phase

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.simulated.world.records import InstanceRecord


def nic_ids(document: Mapping[str, object]) -> set[str]:
    """The ids of the NICs in the properties of a VM, in lower case."""
    return {str(nic.get("id")).lower() for nic in _nics(document)}


def check_nics(
    emulator: Emulator, vm_id: str, location: str, document: Mapping[str, object]
) -> None:
    """Raise ``ArmError`` if a NIC does not exist in the VM's region, or if the primary one is not clear."""
    nics = _nics(document)
    for nic_id in (str(nic.get("id")) for nic in nics):
        found = emulator.network.get(nic_id)
        if found is None and (emulator.region.scenario.strict or is_implied(emulator, nic_id)):
            continue
        if found is None or not same_location(str(found["location"]), location):
            raise reference_missing(nic_id, vm_id)
    primary = sum(bool(mapping_in(nic, "properties").get("primary")) for nic in nics)
    if len(nics) > 1 and primary != 1:
        text = f"Virtual machine {vm_id} must have one network interface set as the primary."
        raise ArmError(400, "VirtualMachineMustHaveOneNetworkInterfaceAsPrimary", text)


def check_changed_nics(
    emulator: Emulator, record: InstanceRecord, document: Mapping[str, object]
) -> None:
    """Raise ``ArmError`` if a VM cannot get the NICs of its new properties."""
    before, wanted = nic_ids(record.document), nic_ids(document)
    if wanted == before:
        return
    if not wanted:
        text = f"Virtual machine {record.id} must have at least one network interface."
        raise ArmError(400, "VirtualMachineMustHaveAtLeastOneNetworkInterface", text)
    check_nics(emulator, record.id, record.ref.location, document)
    added = [nic for nic in _nics(document) if str(nic.get("id")).lower() not in before]
    check_nics_free(emulator, {"networkProfile": {"networkInterfaces": added}}, record.id)
    if record.life.phase is not Phase.DEALLOCATED:
        raise ArmError(
            400,
            "AddingOrDeletingNetworkInterfacesOnARunningVirtualMachineNotSupported",
            f"Virtual machine {record.id} is running. Deallocate it to add or remove network interfaces.",
        )


def _nics(document: Mapping[str, object]) -> list[Mapping[str, object]]:
    return mappings_in(mapping_in(document, "networkProfile"), "networkInterfaces")
