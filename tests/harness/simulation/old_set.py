"""The Uniform scale set from which a simulated fleet migrates."""

from __future__ import annotations

from dataclasses import replace
from functools import cache
from typing import TYPE_CHECKING

from controller.core.model.tags import MIGRATE_TO
from providers.base import InstanceRequest, Priority, ProvisioningState
from providers.simulated.world import instances
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.records import ScaleSetRecord
from tests.harness.simulation.spec_text import BACKEND_POOL

if TYPE_CHECKING:
    from providers.base import ScaleSetRef
    from providers.simulated.world.world import World as RegionWorld

_ADDRESS = {"name": "ip", "properties": {"loadBalancerBackendAddressPools": [{"id": BACKEND_POOL}]}}
_NIC = {"name": "nic", "properties": {"ipConfigurations": [_ADDRESS]}}
_AGE_SECONDS = 100 * 86_400.0


@cache
def old_ref(ref: ScaleSetRef) -> ScaleSetRef:
    """Return the old set of a fleet."""
    return replace(ref, name=f"old{ref.name}")


def create_old_set(region: RegionWorld, ref: ScaleSetRef, size: int) -> None:
    """Create the old set of a fleet, with its owner's consent and with VMs behind the fleet's load balancer."""
    old, consent = old_ref(ref), {MIGRATE_TO: f"{ref.resource_group}/{ref.name}"}
    region.sets[old.id.lower()] = ScaleSetRecord(
        old, ("1", "2", "3"), 1, consent, ProvisioningState.SUCCEEDED, is_uniform=True
    )
    for number in range(size):
        request = InstanceRequest(
            name=f"{old.name}_{number}",
            zone=str(number % 3 + 1),
            fault_domain=None,
            size="Standard_D2s_v5",
            priority=Priority.REGULAR,
            tags={},
            document={"networkProfile": {"networkInterfaceConfigurations": [_NIC]}},
        )
        vm = instances.accepted(old, request, at=-_AGE_SECONDS, lag=0.0, rng=region.rng)
        region.begin(vm, Phase.RUNNING, 0.0)
