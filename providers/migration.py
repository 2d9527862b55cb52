"""The values for an *old set*: a Uniform scale set or an availability set whose work a fleet takes over.

A provider supports them with the methods of ``OldSetControl``. None of these deletes or reconfigures a VM.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import StrEnum
from typing import TYPE_CHECKING, Protocol, runtime_checkable

from providers.base import Health, PowerState, ProvisioningState
from providers.errors import Rejected
from providers.moved import forward

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.base import Lock, Provider, ScaleSetRef


@dataclass(frozen=True, slots=True)
class OldVm:
    """A VM of an old set.

    Attributes:
        domain: Its zone, or else its fault domain; empty if neither is known.
        is_protected: Whether it has either kind of Azure's instance protection.
        is_ephemeral: Whether its OS disk is local, and would be lost by a deallocation.
        nics: ARM ids of its network interfaces.
        pools: ARM ids of the load balancers' backend pools that it is in, in lower case.
        traffic: Whether each pool that balances connections may send it new ones. Empty unless it was requested.
    """

    name: str
    id: str
    power_state: PowerState
    provisioning_state: ProvisioningState = ProvisioningState.SUCCEEDED
    health: Health = Health.UNKNOWN
    size: str = ""
    domain: str = ""
    is_protected: bool = False
    is_ephemeral: bool = False
    tags: Mapping[str, str] = field(default_factory=dict)
    nics: tuple[str, ...] = ()
    pools: tuple[str, ...] = ()
    traffic: Mapping[str, bool] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class OldSet:
    """An old set with all its VMs.

    Attributes:
        locks: All locks at, above and below its resource group; None if they could not be read.
        autoscale: ARM ids of the enabled autoscale settings for it; None if they could not be read.
        repairs_itself: Whether Azure's automatic repairs are enabled.
        is_flexible: Whether it is a scale set with Flexible orchestration. Its VMs are not read then.
        traffic_error: Why a backend pool cannot be read; empty if all can.
    """

    tags: Mapping[str, str] = field(default_factory=dict)
    vms: tuple[OldVm, ...] = ()
    locks: tuple[Lock, ...] | None = ()
    autoscale: tuple[str, ...] | None = ()
    repairs_itself: bool = False
    is_flexible: bool = False
    traffic_error: str = ""


class OldVmAction(StrEnum):
    """What can be done to a VM of an old set. Each action can be repeated, and undone by another one."""

    DEALLOCATE = "deallocate"
    START = "start"
    STOP_TRAFFIC = "stopTraffic"
    ALLOW_TRAFFIC = "allowTraffic"


@dataclass(frozen=True, slots=True)
class OldVmChange:
    """One action for a VM as it was read. ``pools`` are the backend pools of a change of traffic."""

    set_id: str
    vm: OldVm
    action: OldVmAction
    pools: tuple[str, ...] = ()


def is_availability_set(set_id: str) -> bool:
    """Whether the ARM id of an old set is that of an availability set."""
    return set_id.lower().split("/")[-2:-1] == ["availabilitysets"]


@runtime_checkable
class OldSetControl(Protocol):
    """A provider that supports migrations. Providers need not have these methods."""

    async def old_set(self, ref: ScaleSetRef, set_id: str, *, traffic: bool) -> OldSet | None:
        """Return the old set for the fleet ``ref``; None if it does not exist. Raises an error if VMs are missing in the answer."""
        ...

    async def change_old_vm(self, ref: ScaleSetRef, change: OldVmChange) -> None:
        """Start the action."""
        ...


def old_set_control(provider: Provider) -> OldSetControl:
    """Return a provider with its methods for migrations. Raises ``Rejected`` if it has none."""
    if not isinstance(provider, OldSetControl):
        raise Rejected(
            "MigrationNotSupported", "this provider cannot migrate; remove spec.migrateFrom"
        )
    return provider


if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
