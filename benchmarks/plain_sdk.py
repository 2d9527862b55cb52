"""What is compared with: a plain loop over the synchronous azure-mgmt-compute, as a typical script does it.

    python benchmarks/plain_sdk.py run|list|fill|shrink URL CA-FILE SUBSCRIPTION GROUP COUNT

``run`` creates a scale set, requests COUNT VMs and waits until they run; ``list`` lists the VMs with their
instance views, and exits with 1 unless there are COUNT. ``fill`` lists them, requests those of the first COUNT that are
missing, and waits; ``shrink`` lists them, deletes all but COUNT, and waits.
"""

from __future__ import annotations

import sys
from typing import Any

from azure.core.credentials import AccessToken
from azure.mgmt.compute import ComputeManagementClient

LOCATION = "westeurope"


class AnyToken:
    """A credential for the emulator, which accepts any token."""

    def get_token(self, *_scopes: str, **_options: object) -> AccessToken:
        """Return a token."""
        return AccessToken("any", 4_000_000_000)


def main() -> int:
    """Run the command in the first argument."""
    verb, url, ca_file, subscription, group, count = sys.argv[1:]
    client: Any = ComputeManagementClient(
        AnyToken(),
        subscription,
        base_url=url,
        credential_scopes=[f"{url}/.default"],
        connection_verify=ca_file,
    )
    place = f"/subscriptions/{subscription}/resourceGroups/{group}/providers"
    scale_set = f"{place}/Microsoft.Compute/virtualMachineScaleSets/web"
    if verb == "list":
        return 0 if _count(client, group, scale_set) == int(count) else 1
    if verb == "fill":
        _fill(client, group, place, scale_set, int(count))
        return 0
    if verb == "shrink":
        _shrink(client, group, scale_set, int(count))
        return 0
    _create(client, group, place, scale_set, int(count))
    return 0


def _create(client: Any, group: str, place: str, scale_set: str, count: int) -> None:
    properties = {"orchestrationMode": "Flexible", "platformFaultDomainCount": 1}
    body = {"location": LOCATION, "zones": ["1", "2", "3"], "properties": properties}
    client.virtual_machine_scale_sets.begin_create_or_update(group, "web", body).result()
    pollers = [
        client.virtual_machines.begin_create_or_update(
            group, f"web-{number:06d}", _vm(number, place, scale_set)
        )
        for number in range(1, count + 1)
    ]
    for poller in pollers:
        poller.result()


def _fill(client: Any, group: str, place: str, scale_set: str, count: int) -> None:
    present = set(_names(client, group, scale_set))
    pollers = [
        client.virtual_machines.begin_create_or_update(group, name, _vm(number, place, scale_set))
        for number in range(1, count + 1)
        if (name := f"web-{number:06d}") not in present
    ]
    for poller in pollers:
        poller.result()


def _shrink(client: Any, group: str, scale_set: str, count: int) -> None:
    surplus = _names(client, group, scale_set)[count:]
    pollers = [client.virtual_machines.begin_delete(group, name) for name in surplus]
    for poller in pollers:
        poller.result()


def _names(client: Any, group: str, scale_set: str) -> list[str]:
    chosen = f"'virtualMachineScaleSet/id' eq '{scale_set}'"
    return sorted(vm.name for vm in client.virtual_machines.list(group, filter=chosen))


def _count(client: Any, group: str, scale_set: str) -> int:
    found = client.virtual_machines.list(
        group, filter=f"'virtualMachineScaleSet/id' eq '{scale_set}'", expand="instanceView"
    )
    return sum(vm.provisioning_state == "Succeeded" for vm in found)


def _vm(number: int, place: str, scale_set: str) -> dict[str, Any]:
    subnet = {"id": f"{place}/Microsoft.Network/virtualNetworks/net/subnets/web"}
    address = {"name": "ip", "properties": {"subnet": subnet}}
    card = {"primary": True, "deleteOption": "Delete", "ipConfigurations": [address]}
    image = {"publisher": "Canonical", "offer": "ubuntu-24_04-lts", "sku": "server"}
    properties = {
        "hardwareProfile": {"vmSize": "Standard_D2s_v5"},
        "storageProfile": {
            "imageReference": image | {"version": "latest"},
            "osDisk": {"createOption": "FromImage", "deleteOption": "Delete"},
        },
        "osProfile": {
            "computerName": f"web-{number:06d}",
            "adminUsername": "azureuser",
            "adminPassword": "Any-Password-1",
        },
        "networkProfile": {
            "networkApiVersion": "2020-11-01",
            "networkInterfaceConfigurations": [{"name": "nic", "properties": card}],
        },
        "virtualMachineScaleSet": {"id": scale_set},
    }
    return {"location": LOCATION, "zones": [str(number % 3 + 1)], "properties": properties}


if __name__ == "__main__":
    sys.exit(main())
