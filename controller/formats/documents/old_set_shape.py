"""The shape of a migration's old set in an observation document."""

from __future__ import annotations

from pydantic import Field

from controller.formats.documents.reading import Shape
from providers.base import Health, Lock, LockLevel, PowerState, ProvisioningState
from providers.migration import OldSet, OldVm


class _LockShape(Shape):
    level: LockLevel
    scope: str


class _VmShape(Shape):
    name: str
    id: str
    power_state: PowerState
    provisioning_state: ProvisioningState
    health: Health
    size: str = ""
    domain: str = ""
    is_protected: bool = False
    is_ephemeral: bool = False
    tags: dict[str, str] = Field(default_factory=dict)
    nics: tuple[str, ...] = ()
    pools: tuple[str, ...] = ()
    traffic: dict[str, bool] = Field(default_factory=dict)


class OldSetShape(Shape):
    """A Uniform scale set or an availability set."""

    tags: dict[str, str]
    vms: tuple[_VmShape, ...]
    locks: tuple[_LockShape, ...] | None
    autoscale: tuple[str, ...] | None
    repairs_itself: bool = False
    is_flexible: bool = False
    traffic_error: str = ""

    def value(self) -> OldSet:
        """Return the controller's value."""
        locks = None if self.locks is None else tuple(Lock(**dict(one)) for one in self.locks)
        return OldSet(
            **{**dict(self), "vms": tuple(OldVm(**dict(one)) for one in self.vms), "locks": locks}
        )
