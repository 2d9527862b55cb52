"""Scale sets and VMs that are made with plain requests to the emulator, as another tool would make them."""

from __future__ import annotations

import json
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from controller.engine.reconciler import reconcile_once
from controller.importing.adoption_check import checked
from controller.importing.fleet_spec import describe, fleet_name
from controller.importing.reading import Reader
from controller.spec.yaml.nodes import to_python
from controller.spec.yaml.syntax import compose
from providers.azure.http.pipeline import ConnectionOptions, Endpoint
from providers.azure.http.rate_limits import Rates
from providers.azure.provider import AzureProvider
from providers.base import ScaleSetRef
from tests.harness.fakes.emulated_azure import ORIGIN, EmulatedCloud, send_to_emulator
from tests.harness.fakes.fake_arm import FakeTransport, Reply, SentRequest
from tests.providers.region_setup import run

if TYPE_CHECKING:
    from collections.abc import Callable

    from controller.core.model.steps import Plan
    from controller.importing.valid_spec import ImportedSpec
    from providers.emulator.http.emulator import Emulator

SUBSCRIPTION = "00000000-0000-0000-0000-000000000000"
GROUP = f"/subscriptions/{SUBSCRIPTION}/resourceGroups/shop-rg"
SETS = f"{GROUP}/providers/Microsoft.Compute/virtualMachineScaleSets"
VMS = f"{GROUP}/providers/Microsoft.Compute/virtualMachines"
NETWORK = f"{GROUP}/providers/Microsoft.Network"
SUBNET = f"{NETWORK}/virtualNetworks/shop/subnets/apps"
KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGV2ZW5rZWVsLWV4YW1wbGUta2V5LW5vdC1yZWFs ops"
UBUNTU = {
    "publisher": "Canonical",
    "offer": "ubuntu-24_04-lts",
    "sku": "server",
    "version": "latest",
}
SPOT = {"priority": "Spot", "evictionPolicy": "Deallocate", "billingProfile": {"maxPrice": -1}}
MONITOR = {
    "publisher": "Microsoft.Azure.Monitor",
    "type": "AzureMonitorLinuxAgent",
    "typeHandlerVersion": "1.0",
    "autoUpgradeMinorVersion": True,
}


def vm_model(**storage: Any) -> dict[str, Any]:
    """Return what a VM and a VM profile have in common."""
    address = {"name": "ip", "properties": {"subnet": {"id": SUBNET}}}
    nic = {"primary": True, "deleteOption": "Delete", "ipConfigurations": [address]}
    keys = [{"path": "/home/ops/.ssh/authorized_keys", "keyData": KEY}]
    disk = {
        "createOption": "FromImage",
        "caching": "ReadWrite",
        "deleteOption": "Delete",
        "diskSizeGB": 64,
    }
    return {
        "storageProfile": {
            "imageReference": UBUNTU,
            "osDisk": {**disk, "managedDisk": {"storageAccountType": "Premium_LRS"}},
            **storage,
        },
        "osProfile": {
            "adminUsername": "ops",
            "linuxConfiguration": {
                "disablePasswordAuthentication": True,
                "ssh": {"publicKeys": keys},
            },
        },
        "networkProfile": {
            "networkApiVersion": "2020-11-01",
            "networkInterfaceConfigurations": [{"name": "nic", "properties": nic}],
        },
    }


def parsed(text: str) -> Any:
    """Return the first document of a YAML text."""
    root = compose(text).documents[0].root
    assert root is not None
    return to_python(root)


def comments(text: str) -> str:
    """Return the comments of a spec as one line."""
    lines = (line.strip() for line in text.splitlines())
    return " ".join(line[1:].strip() for line in lines if line.startswith("#"))


@dataclass
class Shop:
    """The resource group ``shop-rg`` on an emulator. ``alter`` can change the answers that Evenkeel gets."""

    emulator: Emulator = field(default_factory=lambda: EmulatedCloud(throttle=False).emulator)
    alter: Callable[[SentRequest, Reply], Reply] = lambda _sent, reply: reply
    sent: list[SentRequest] = field(default_factory=list)

    def send(self, method: str, path: str, body: Any = None, version: str = "2024-07-01") -> Any:
        content = b"" if body is None else json.dumps(body).encode()
        headers = {"Authorization": "Bearer any", "Content-Type": "application/json"}
        reply = send_to_emulator(
            self.emulator, SentRequest(method, path, {"api-version": version}, headers, content)
        )
        assert reply.status < 300, reply
        return json.loads(reply.content or "null")

    def settle(self) -> None:
        """Let all operations end."""
        self.emulator.region.clock.advance(600)

    def __post_init__(self) -> None:
        subnet = {
            "addressPrefix": "10.0.0.0/24",
            "natGateway": {"id": f"{NETWORK}/natGateways/out"},
        }
        body = {
            "addressSpace": {"addressPrefixes": ["10.0.0.0/16"]},
            "subnets": [{"name": "apps", "properties": subnet}],
        }
        self.send(
            "PUT",
            f"{NETWORK}/virtualNetworks/shop",
            {"location": "westeurope", "properties": body},
            "2023-11-01",
        )

    def scale_set(
        self, name: str, *, capacity: int | None = None, tags: Any = None, **more: Any
    ) -> None:
        """Create a zonal scale set. With a ``capacity`` it has a VM profile, and creates its VMs itself."""
        model = {"orchestrationMode": "Flexible", "platformFaultDomainCount": 1, **more}
        body = {
            "location": "westeurope",
            "zones": ["1", "2", "3"],
            "tags": tags or {},
            "properties": model,
        }
        if capacity is not None:
            profile = vm_model() | model.get("virtualMachineProfile", {})
            profile["osProfile"]["computerNamePrefix"] = "vm"
            model["virtualMachineProfile"] = profile
            body["sku"] = {"name": "Standard_D2s_v5", "capacity": capacity}
        self.send("PUT", f"{SETS}/{name}", body)
        self.settle()

    def vm(
        self, name: str, zone: int = 1, size: str = "Standard_D2s_v5", tags: Any = None, **more: Any
    ) -> None:
        """Create a VM in the scale set that its name begins with."""
        model = vm_model() | more
        model["osProfile"]["computerName"] = name
        model["networkProfile"]["networkInterfaceConfigurations"][0]["name"] = f"{name}-nic"
        model["hardwareProfile"] = {"vmSize": size}
        model["virtualMachineScaleSet"] = {"id": f"{SETS}/{name.rpartition('-')[0]}"}
        body = {
            "location": "westeurope",
            "zones": [str(zone)],
            "tags": tags or {},
            "properties": model,
        }
        self.send("PUT", f"{VMS}/{name}", body)
        self.settle()

    def extension(self, vm: str, name: str, model: Any) -> None:
        self.send(
            "PUT", f"{VMS}/{vm}/extensions/{name}", {"location": "westeurope", "properties": model}
        )
        self.settle()

    def power(self, vm: str, action: str) -> None:
        self.send("POST", f"{VMS}/{vm}/{action}")
        self.settle()

    def twelve_vms(self) -> None:
        """``web`` has a VM profile and a Spot mix. ``db`` has none, uneven zones and two sizes."""
        mix = {"baseRegularPriorityCount": 2, "regularPriorityPercentageAboveBase": 25}
        extensions = {
            "extensionProfile": {"extensions": [{"name": "monitor", "properties": MONITOR}]}
        }
        self.scale_set(
            "web",
            capacity=7,
            tags={"team": "shop"},
            priorityMixPolicy=mix,
            virtualMachineProfile=SPOT | extensions,
        )
        self.scale_set("db")
        data = [{"lun": 0, "createOption": "Empty", "diskSizeGB": 256, "deleteOption": "Detach"}]
        for number, zone in enumerate((1, 1, 1, 2, 3), start=1):
            size = "Standard_E8s_v5" if number == 1 else "Standard_E4s_v5"
            tags = {"team": "shop", "role": "primary" if number == 1 else "replica"}
            self.vm(
                f"db-{number}",
                zone,
                size,
                tags,
                storageProfile=vm_model(dataDisks=data)["storageProfile"],
            )
            if number != 4:
                self.extension(f"db-{number}", "monitor", MONITOR)

    def provider(self) -> AzureProvider:
        def answer(sent: SentRequest) -> Reply:
            self.sent.append(sent)
            return self.alter(sent, send_to_emulator(self.emulator, sent))

        clock = self.emulator.region.clock
        options = ConnectionOptions(Rates(clock, published_limits=False), clock)
        return AzureProvider(Endpoint(ORIGIN), options, transports=lambda _: FakeTransport(answer))

    def imported(self, name: str, *, check_capacity: bool = True) -> ImportedSpec:
        """Import a scale set, in the time of the region."""
        reader = Reader(self.provider(), self.emulator.region.clock)

        async def work() -> ImportedSpec:
            ref = ScaleSetRef(SUBSCRIPTION, "shop-rg", name, "")
            found = await reader.inventory(ref, check_capacity=check_capacity)
            return await checked(describe(found, fleet_name(found)), reader.provider, reader.clock)

        return run(work())

    def one_pass(self, spec: ImportedSpec) -> Plan:
        [report] = run(reconcile_once([spec.fleet], self.provider(), self.emulator.region.clock))
        self.settle()
        assert report.plan is not None, report
        return report.plan

    def state(self) -> dict[str, Any]:
        """Return all about the VMs that an adoption must keep: everything but Evenkeel's tags."""
        found = {}
        for row in self.send("GET", VMS)["value"]:
            vm = self.send("GET", f"{VMS}/{row['name']}")
            statuses = self.send("GET", f"{VMS}/{row['name']}/instanceView")["statuses"]
            tags = {
                key: one
                for key, one in vm.get("tags", {}).items()
                if not key.startswith("evenkeel-")
            }
            found[row["name"]] = (
                vm["properties"],
                vm.get("resources"),
                tags,
                [one["code"] for one in statuses],
            )
        return found

    def check_adoption(self, spec: ImportedSpec, count: int) -> Plan:
        """The first pass adopts this many VMs and changes only tags. Return the next plan, which has no steps."""
        before = self.state()
        self.sent.clear()
        assert not spec.fleet.suspended, spec.text
        assert [str(step.reason) for step in self.one_pass(spec).steps] == ["Adopt"] * count
        after = self.one_pass(spec)
        changes = [one for one in self.sent if one.method != "GET"]
        assert {one.method for one in changes} <= {"PATCH"}
        assert [list(one.body) for one in changes if "/virtualMachines/" in one.path] == [
            ["tags"]
        ] * count
        assert (after.steps, self.state()) == ((), before)
        return after
