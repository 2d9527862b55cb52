"""A running fleet with rules and vaults, in the simulated region or behind the Azure adapter and the emulator."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import pytest

from providers.middleware import Middleware
from providers.simulated import backup, data_collection
from providers.simulated.provider import SimulatedProvider
from providers.simulated.world.companions import ServiceFault, ServiceProblem
from tests.harness.builders import SUBSCRIPTION
from tests.harness.fakes.emulated_azure import EmulatedCloud
from tests.harness.running_fleet import RunningFleet
from tests.harness.thorough import one_in

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from providers.base import Provider
    from providers.middleware import Change
    from providers.simulated.region import SimulatedRegion


GROUP = f"/subscriptions/{SUBSCRIPTION}/resourceGroups"
RULE = f"{GROUP}/ops/providers/Microsoft.Insights/dataCollectionRules/vminsights"
VAULT = f"{GROUP}/ops/providers/Microsoft.RecoveryServices/vaults/main"
BACKUP = {"vault": VAULT, "policy": "daily"}


def through_arm(region: SimulatedRegion) -> Provider:
    """The Azure adapter in front of the emulator."""
    return EmulatedCloud(region).provider


_PROVIDERS = [pytest.param(SimulatedProvider, id="region"), pytest.param(through_arm, id="arm")]
BOTH = pytest.mark.parametrize("connect", one_in(2, _PROVIDERS))
"""Both providers in a thorough run, otherwise the simulated one."""
ARM_FIRST = pytest.mark.parametrize("connect", one_in(2, _PROVIDERS, 1))
"""Both providers in a thorough run, otherwise the Azure adapter."""


class Crash(BaseException):
    """The end of the process."""


@dataclass(eq=False)
class _Crashing(Middleware):
    left: int = 0

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        del change
        result = await call_next()
        self.left -= 1
        if not self.left:
            raise Crash
        return result


class CompanionFleet(RunningFleet):
    """Adds the true state of rules and vaults, their faults, and crashes."""

    def __init__(self, connect: Any = SimulatedProvider, **spec: Any) -> None:
        super().__init__(connect=connect, **spec)

    def associated(self, rule: str = RULE) -> dict[str, str]:
        """The VM of each association with a rule, by ``VM/NAME``. The rule must be readable."""
        found = data_collection.associations(self.region.world, rule)
        return {f"{short(one.vm)}/{one.name}": short(one.vm) for one in found}

    def backups(self, vault: str = VAULT) -> dict[str, str]:
        """The policy of each protected VM, or the state of its item."""
        return {
            short(one.vm): short(one.policy) if one.protection == "Protected" else one.protection
            for one in backup.items(self.region.world, vault)
        }

    def fail(self, problem: str | None, resource: str | None = None) -> None:
        """Give all services, or one, this problem from now on; None ends it."""
        faults = (ServiceFault(ServiceProblem(problem), resource),) if problem else ()
        self.scenario(services=faults)

    def crash_after(self, changes: int, minutes: float) -> bool:
        """Make passes until this many changes were sent, then lose the process. Return whether it came to that."""
        provider, self.provider = self.provider, _Crashing(self.provider, changes)
        try:
            self.run(minutes)
        except Crash:
            self.new_process()
            return True
        finally:
            self.provider = provider
        return False


def short(resource: str) -> str:
    """The name in an ARM id."""
    return resource.rpartition("/")[2]
