"""Control of a simulated region by the tests that every provider must pass."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from providers.base import PowerOperation
from providers.simulated.world.scenario import (
    Call,
    CallFailure,
    CallFault,
    CapacityLimit,
    DeletionFault,
    ExtensionFault,
    KnownSubnet,
)
from tests.providers.region_setup import REF

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from providers.base import LockLevel
    from providers.simulated.region import SimulatedRegion


class RegionControls:
    """Implements the methods of ``tests.providers.cloud_under_test.Cloud`` with the region's scenario."""

    def __init__(self, region: SimulatedRegion) -> None:
        self.region = region
        self.ref = REF

    def advance(self, seconds: float) -> None:
        self.region.clock.advance(seconds)

    def delay_list(self, seconds: float) -> None:
        self._change_scenario(list_lag=seconds)

    def lose_response(self, *, applied: bool) -> None:
        fault = CallFault(Call.CREATE, CallFailure.OUTCOME_UNKNOWN, applied=applied)
        self._change_scenario(failures=(fault,))

    def remove_capacity(self) -> None:
        self._change_scenario(capacity=(CapacityLimit(instances=0),))

    def limit_quota(self, vcpus: int) -> None:
        self._change_scenario(quotas={"standardDSv5Family": vcpus})

    def add_lock(self, level: LockLevel, scope: str) -> None:
        self.region.add_lock(level, scope)

    def leave_orphans(self) -> None:
        self._change_scenario(deletions=(DeletionFault(times=99),))

    def set_network(self, resources: Sequence[str], subnets: Mapping[str, bool]) -> None:
        known = tuple(KnownSubnet(name, nat_gateway=gateway) for name, gateway in subnets.items())
        self._change_scenario(strict=True, resources=tuple(resources), subnets=known)

    def deallocate(self, name: str) -> None:
        self.region.operate(self.ref, name, PowerOperation.DEALLOCATE)

    def fail_extension(self, name: str) -> None:
        self._change_scenario(extensions=(ExtensionFault(name),))

    def _change_scenario(self, **settings: object) -> None:
        self.region.use(replace(self.region.scenario, **settings))
