"""A fleet that migrates from an old set, which is made with plain requests to the emulator.

After each request, the true state of the region is checked: old and new VMs that get connections stay above a floor.
"""

from __future__ import annotations

import json
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from providers.emulator.http.emulator import Settings
from providers.emulator.services import make_emulator
from providers.middleware import Call, Middleware
from providers.simulated import old_sets
from providers.simulated.provider import SimulatedProvider
from providers.simulated.world import backend_pools
from providers.simulated.world.lifecycle import Phase
from tests.harness.builders import SUBSCRIPTION
from tests.harness.fakes.emulated_azure import EmulatedCloud, send_to_emulator
from tests.harness.fakes.fake_arm import SentRequest
from tests.harness.running_fleet import NETWORK, RunningFleet
from tests.importing.existing_sets import vm_model

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from providers.emulator.http.emulator import Emulator
    from providers.middleware import Change


GROUP = f"/subscriptions/{SUBSCRIPTION}/resourceGroups/web-rg"
COMPUTE = f"{GROUP}/providers/Microsoft.Compute"
UNIFORM = f"{COMPUTE}/virtualMachineScaleSets/legacy"
AVAILABILITY_SET = f"{COMPUTE}/availabilitySets/legacy"
BALANCER = f"{NETWORK}/loadBalancers/shop"
POOL = f"{BALANCER}/backendAddressPools/web"
CONSENT = {"evenkeel-migrate-to": "web-rg/web"}
_PLACE = {"location": "westeurope"}
_HEALTH = {
    "publisher": "Microsoft.ManagedServices",
    "type": "ApplicationHealthLinux",
    "typeHandlerVersion": "1.0",
    "settings": {"protocol": "http", "port": 8080, "requestPath": "/healthz"},
}


@dataclass
class Owner:
    """The owner of the old set, who uses the emulator."""

    emulator: Emulator

    def send(
        self, method: str, path: str, body: Any = None, *, status: int = 0, **query: str
    ) -> Any:
        """Send a request that succeeds, or has this status."""
        version = "2023-11-01" if NETWORK in path else "2024-07-01"
        content = b"" if body is None else json.dumps(body).encode()
        sent = SentRequest(
            method,
            path,
            {"api-version": version, **query},
            {"Authorization": "Bearer any"},
            content,
        )
        reply = send_to_emulator(self.emulator, sent)
        assert reply.status == status if status else reply.status < 300, reply
        return json.loads(reply.content or "null")

    def settle(self) -> None:
        """Let all operations end."""
        self.emulator.region.clock.advance(600)

    def network(self) -> None:
        """Create the subnet, and a load balancer with a rule and a probe."""
        subnet = {
            "addressPrefix": "10.0.0.0/24",
            "natGateway": {"id": f"{NETWORK}/natGateways/out"},
        }
        network = {
            "addressSpace": {"addressPrefixes": ["10.0.0.0/16"]},
            "subnets": [{"name": "web", "properties": subnet}],
        }
        self.send("PUT", f"{NETWORK}/virtualNetworks/shop", _PLACE | {"properties": network})
        rule = {"backendAddressPool": {"id": POOL}, "probe": {"id": f"{BALANCER}/probes/http"}}
        balancer = {
            "backendAddressPools": [{"name": "web"}],
            "probes": [{"name": "http", "properties": {"protocol": "Tcp", "port": 8080}}],
            "loadBalancingRules": [{"name": "http", "properties": rule}],
        }
        self.send("PUT", BALANCER, _PLACE | {"sku": {"name": "Standard"}, "properties": balancer})

    def uniform(self, count: int, tags: Any = CONSENT, **more: Any) -> None:
        """Create the Uniform scale set ``legacy`` in three zones."""
        profile = _model() | {
            "extensionProfile": {"extensions": [{"name": "health", "properties": _HEALTH}]}
        }
        profile["osProfile"]["computerNamePrefix"] = "legacy"
        properties = {"orchestrationMode": "Uniform", "virtualMachineProfile": profile, **more}
        sku = {"name": "Standard_D2s_v5", "capacity": count}
        self.send(
            "PUT",
            UNIFORM,
            _PLACE | {"zones": ["1", "2", "3"], "tags": tags, "sku": sku, "properties": properties},
        )
        self.settle()

    def availability_set(
        self, count: int, tags: Any = CONSENT, path: str = AVAILABILITY_SET
    ) -> None:
        """Create an availability set. That named ``legacy`` has the VMs ``legacy_0`` and so on."""
        name = path.rpartition("/")[2]
        self.send("PUT", path, _PLACE | {"tags": tags, "sku": {"name": "Aligned"}})
        for number in range(count):
            model = _model() | {
                "hardwareProfile": {"vmSize": "Standard_D2s_v5"},
                "availabilitySet": {"id": path},
            }
            model["osProfile"]["computerName"] = f"{name}{number}"
            self.send(
                "PUT", f"{COMPUTE}/virtualMachines/{name}_{number}", _PLACE | {"properties": model}
            )
        self.settle()

    def autoscale(self, *, enabled: bool) -> None:
        """Write an autoscale setting for the Uniform scale set, in another resource group."""
        path = f"/subscriptions/{SUBSCRIPTION}/resourceGroups/ops/providers/Microsoft.Insights/autoscaleSettings/cpu"
        self.send(
            "PUT",
            path,
            _PLACE | {"properties": {"enabled": enabled, "targetResourceUri": UNIFORM.upper()}},
        )


def _model() -> dict[str, Any]:
    model = vm_model()
    (nic,) = model["networkProfile"]["networkInterfaceConfigurations"]
    nic["properties"]["ipConfigurations"][0]["properties"] = {
        "subnet": {"id": f"{NETWORK}/virtualNetworks/shop/subnets/web"},
        "loadBalancerBackendAddressPools": [{"id": POOL}],
    }
    return model


@dataclass(eq=False)
class _Watched(Middleware):
    fleet: MigratingFleet

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        fleet, before = self.fleet, self.fleet.total_serving
        result = await call_next()
        if change.call is Call.MIGRATE:
            fleet.old_requests.append((str(change.request.action), change.names[0]))
        else:
            fleet.record_request(change)
        after = fleet.total_serving
        assert after >= min(before, fleet.least), (
            f"{change.call} {change.names} leaves {after} serving"
        )
        fleet.lowest, fleet.highest = (
            min(fleet.lowest, after),
            max(fleet.highest, len(fleet.old_on) + len(fleet.vms)),
        )
        return result


class MigratingFleet(RunningFleet):
    """The fleet ``web`` before its first pass, and ``old`` VMs in the set ``source``. Keywords are fields of the spec.

    ``least`` is the floor of old and new VMs together. ``through_sdk``: the passes use the Azure provider and the emulator.
    """

    def __init__(
        self,
        old: int = 3,
        source: str = UNIFORM,
        *,
        through_sdk: bool = False,
        hooks: Any = None,
        **spec: Any,
    ) -> None:
        self._is_set_up = False
        super().__init__(hooks, **{"migrateFrom": source, "replicas": old, **spec})
        self._is_set_up, self.source = True, source
        self.cloud = EmulatedCloud(self.region, throttle=False) if through_sdk else None
        self.owner = Owner(
            self.cloud.emulator
            if self.cloud
            else make_emulator(self.region, Settings(speed=0, throttle=False))
        )
        self.owner.network()
        (self.owner.uniform if source == UNIFORM else self.owner.availability_set)(old)
        self.provider = _Watched(
            self.cloud.provider if self.cloud else SimulatedProvider(self.region), self
        )
        self.old_requests: list[tuple[str, str]] = []
        self.least, self.lowest, self.highest = min(old, self.fleet.replicas), old, old

    def converge(self, minutes: float = 240) -> None:
        """Make passes until the fleet matches its spec, but none before the old set exists."""
        if self._is_set_up:
            super().converge(minutes)

    @property
    def old_on(self) -> set[str]:
        """The old VMs that are not deallocated, or being so."""
        self.region.world.run_due_events()
        off = {Phase.DEALLOCATING, Phase.DEALLOCATED}
        return {
            one.name
            for one in old_sets.members(self.region.world, self.source)
            if one.life.phase not in off
        }

    @property
    def old_serving(self) -> set[str]:
        """The old VMs that get connections."""
        world = self.region.world
        world.run_due_events()
        return {
            one.name
            for one in old_sets.members(world, self.source)
            if backend_pools.gets_connections(world, one, None)
        }

    @property
    def total_serving(self) -> int:
        """The number of old and new VMs that get connections."""
        return len(self.old_serving) + len(self.serving)

    def old_names(self, action: str) -> list[str]:
        """The old VMs of the accepted requests with this action, in order."""
        return [name for kind, name in self.old_requests if kind == action]
