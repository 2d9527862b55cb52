"""Workloads of the benchmarks. Each function prepares its input and returns the call to measure."""

from __future__ import annotations

import json
import re
import sys
import tracemalloc
from collections.abc import Callable
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from tempfile import mkdtemp

from controller.core.disruption.disruption_records import DisruptionRecord, format_records
from controller.core.model import tags
from controller.core.model.observed import Memory, Observed, Serials
from controller.core.model.reasons import Reason
from controller.core.model.snapshots import read_member
from controller.core.plan import plan
from controller.core.rollout.progress import Progress, State, key_of_pool
from controller.core.rollout.versions import digest_of, version_of
from controller.spec.values import Fleet, Placement, Pool, SizeChoice, Template, Update
from providers.base import (
    Instance,
    PowerState,
    Priority,
    ProvisioningState,
    ScaleSet,
    ScaleSetRef,
)

NOW = datetime(2026, 11, 21, 12, 0, tzinfo=UTC)
SIZE = "Standard_D2s_v5"
ZONES = ("1", "2", "3")
Work = Callable[[], object]


def reference() -> Work:
    """A fixed piece of plain Python, to compare machines."""

    def work() -> int:
        total = 0
        for number in range(400_000):
            total = (total * 31 + number) % 1_000_003
        return total

    return work


def plan_1000_creations() -> Work:
    """Plan 1,000 creations in an empty fleet."""
    fleet = a_fleet("web", 1000)
    empty = observed_fleet(fleet, 0)
    return lambda: plan(fleet, empty, Memory(), NOW)


def plan_1000_vms() -> Work:
    """Plan a fleet of 1,000 VMs without changes."""
    fleet = a_fleet("web", 1000)
    full = observed_fleet(fleet, 1000)
    return lambda: plan(fleet, full, Memory(), NOW)


def plan_500_deletions() -> Work:
    """Plan to scale a fleet in from 1,000 VMs to 500."""
    fleet = a_fleet("web", 500)
    full = observed_fleet(fleet, 1000)
    return lambda: plan(fleet, full, Memory(), NOW)


def plan_rollout() -> Work:
    """Plan a rollout with 1,000 VMs: half of them are new, and 50 old ones are due for deletion."""
    fleet = replace(a_fleet("web", 950), update=Update(rolling=True))
    seen = observed_fleet(fleet, 1000)
    old = [replace(one, fingerprint="v1:old") for one in seen.members[:500]]
    (pool,) = fleet.pools
    progress = Progress(key_of_pool(pool.name), digest_of(version_of(pool)), State.ROLLING)
    disruption_tag = format_records(
        DisruptionRecord(str(serial), Reason.DRIFTED) for serial in range(1, 51)
    )
    set_tags = {tags.ROLLOUT: progress.text, tags.LEAVING: disruption_tag}
    scale_set = ScaleSet("", ProvisioningState.SUCCEEDED, ZONES, 1, set_tags)
    seen = replace(seen, members=(*old, *seen.members[500:]), scale_set=scale_set)
    return lambda: plan(fleet, seen, Memory(), NOW)


def plan_1000_fleets() -> Work:
    """Plan 1,000 fleets of 100 VMs without changes."""
    fleets = [a_fleet(f"fleet{number}", 100) for number in range(1000)]
    seen = [observed_fleet(fleet, 100) for fleet in fleets]
    return lambda: [plan(f, o, Memory(), NOW) for f, o in zip(fleets, seen, strict=True)]


def validate_500_specs() -> Work:
    """Parse and validate 500 specs. The time to import the parser is not measured."""
    from controller.sources.spec_files import read_sources
    from controller.spec.compile import compile_specs

    folder = write_specs(500)

    def work() -> object:
        read = read_sources([str(folder)])
        checked = compile_specs(read.files)
        if len(checked.fleets) != 500:
            sys.exit(f"expected 500 fleets, got {len(checked.fleets)}")
        return checked

    return work


def write_specs(count: int) -> Path:
    """Write copies of the example spec with different names to a new directory."""
    text = Path("specs/web.yaml").read_text(encoding="utf-8")
    folder = Path(mkdtemp(prefix="evenkeel-bench-"))
    for number in range(count):
        named = re.sub(r"^  name: web\b", f"  name: web{number}", text, count=1, flags=re.MULTILINE)
        (folder / f"web{number}.yaml").write_text(named, encoding="utf-8")
    return folder


def a_fleet(name: str, replicas: int) -> Fleet:
    """Return a fleet in three zones."""
    template = Template(document={"osProfile": {"adminUsername": "ops"}}, fingerprint="v1:0")
    return Fleet(
        name=name,
        ref=ScaleSetRef("00000000-0000-0000-0000-000000000000", "rg", name, "westeurope"),
        placement=Placement(zones=ZONES),
        pools=(Pool("", replicas, (SizeChoice(SIZE, 0),), template),),
        spec_digest="0" * 64,
    )


def observed_fleet(fleet: Fleet, members: int) -> Observed:
    """Return an observation of running VMs, spread evenly over the zones."""
    first = Instance(
        name="",
        zone="1",
        fault_domain=None,
        size=SIZE,
        priority=Priority.REGULAR,
        provisioning_state=ProvisioningState.SUCCEEDED,
        power_state=PowerState.RUNNING,
        created_at=NOW - timedelta(days=1),
        tags={tags.OWNER: tags.owner_mark(fleet.ref), tags.TEMPLATE: "v1:0"},
    )
    instances = (
        replace(first, name=f"{fleet.name}-{serial:06d}", zone=ZONES[serial % 3])
        for serial in range(1, members + 1)
    )
    return Observed(
        observed_at=NOW,
        exists=True,
        members=tuple(read_member(fleet.ref, instance) for instance in instances),
        locks=(),
        serials=Serials(members + 1, members + 1),
    )


def decode_1000_vms() -> Work:
    """Decode a page of 1,000 VMs with instance views, in the format of the Compute API."""
    body = vm_list_page(1000)
    # The first call imports the adapter, which is not measured.
    _decode(vm_list_page(1))
    return lambda: _decode(body)


def memory_per_vm(count: int) -> float:
    """Return the memory in KiB that a decoded VM takes."""
    body = vm_list_page(count)
    _decode(body)
    tracemalloc.start()
    kept = _decode(body)
    held, _peak = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    return held / 1024 / len(kept)


def vm_list_page(count: int) -> bytes:
    """Return a page of the VM list with instance views, indented like responses of the Compute API."""
    return json.dumps({"value": [_listed_vm(n) for n in range(count)]}, indent=2).encode()


def _decode(body: bytes) -> list[Instance]:
    from providers.azure.views import VmPage, decode, instances_of

    return list(instances_of(decode(body, VmPage).value, {}))


_EXTENSIONS = ("AzureMonitorLinuxAgent", "HealthExtension")


def _os_profile(name: str) -> dict[str, object]:
    key = {"path": "/home/azureuser/.ssh/authorized_keys", "keyData": "ssh-rsa " + "A" * 550}
    return {
        "computerName": name,
        "adminUsername": "azureuser",
        "linuxConfiguration": {
            "disablePasswordAuthentication": True,
            "provisionVMAgent": True,
            "ssh": {"publicKeys": [key]},
            "patchSettings": {"patchMode": "ImageDefault", "assessmentMode": "ImageDefault"},
        },
        "secrets": [],
        "allowExtensionOperations": True,
    }


def _disk(group: str, name: str) -> dict[str, object]:
    own = f"{group}/Microsoft.Compute/disks/{name}_Disk_1"
    return {
        "createOption": "FromImage",
        "caching": "ReadWrite",
        "managedDisk": {"storageAccountType": "Premium_LRS", "id": own},
        "deleteOption": "Delete",
        "diskSizeGB": 64,
    }


def _listed_vm(number: int) -> dict[str, object]:
    """Return a VM as the Compute API lists it, with many fields that Evenkeel does not read."""
    name = f"web-{number:06d}"
    group = "/subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/WEB-RG/providers"
    code = {"code": "ProvisioningState/succeeded", "level": "Info", "time": f"{NOW:%FT%T}+00:00"}
    message = {"displayStatus": "Ready", "message": "m" * 300}
    return {
        "name": name,
        "id": f"{group}/Microsoft.Compute/virtualMachines/{name}",
        "location": "westeurope",
        "zones": [str(1 + number % 3)],
        "tags": {f"evenkeel-{key}": "x" * 20 for key in ("owner", "fleet", "serial", "place")},
        "etag": '"3"',
        "resources": [
            {"id": f"{group}/Microsoft.Compute/virtualMachines/{name}/extensions/{extension}"}
            for extension in _EXTENSIONS
        ],
        "properties": {
            "hardwareProfile": {"vmSize": SIZE},
            "provisioningState": "Succeeded",
            "virtualMachineScaleSet": {
                "id": f"{group}/Microsoft.Compute/virtualMachineScaleSets/web"
            },
            "osProfile": _os_profile(name),
            "storageProfile": {
                "imageReference": {
                    "publisher": "Canonical",
                    "offer": "ubuntu-24_04-lts",
                    "sku": "server",
                    "version": "latest",
                    "exactVersion": "24.04.202611200",
                },
                "osDisk": {"osType": "Linux", "name": f"{name}_OsDisk_1", **_disk(group, name)},
                "dataDisks": [{"lun": 0, "name": f"{name}_lun_0", **_disk(group, name)}],
            },
            "securityProfile": {
                "uefiSettings": {"secureBootEnabled": True, "vTpmEnabled": True},
                "securityType": "TrustedLaunch",
            },
            "diagnosticsProfile": {"bootDiagnostics": {"enabled": True}},
            "networkProfile": {
                "networkInterfaces": [{"id": f"{group}/Microsoft.Network/networkInterfaces/{name}"}]
            },
            "timeCreated": "2026-11-21T11:28:49.0518122+00:00",
            "instanceView": {
                "vmAgent": {"statuses": [code | message]},
                "disks": [{"name": f"{name}_OsDisk_1", "statuses": [code]}] * 2,
                "extensions": [
                    {"name": extension, "statuses": [code | message]} for extension in _EXTENSIONS
                ],
                "vmHealth": {"status": {"code": "HealthState/healthy", "level": "Info"}},
                "statuses": [code | message, {"code": "PowerState/running", "level": "Info"}],
            },
        },
    }
