"""Scale-in, protection, guards, suspensions and quorum."""

from typing import Annotated, Literal

from pydantic import BeforeValidator, Discriminator, Field, Tag

from controller.spec.model.autoscale import MetricName
from controller.spec.model.base import ListOf, NonEmpty, NonEmptyListOf, SpecModel
from controller.spec.model.names import Count, HookName, InstanceName, Percent, Positive, Time
from controller.spec.model.placement import Zone


class ScaleIn(SpecModel):
    """How scale-in chooses the VMs to delete."""

    order: Literal["HealthFirst", "SpreadFirst"] = "HealthFirst"
    """`HealthFirst`: first delete VMs that are not serving. `SpreadFirst`: consider only an even spread."""
    age: Literal["Oldest", "Newest"] | None = None
    """Which of two otherwise equal VMs is deleted first. Absent: `Oldest`, or `Newest` with `autoscale`."""
    remove: ListOf[InstanceName] = ()
    """VMs that scale-in deletes before any other."""
    idle_first: MetricName | None = None
    """Name of a metric with a value for each VM, such as its running jobs. Scale-in removes only VMs for which it is 0, after `drain` has closed them."""
    quiet_seconds: Annotated[int, Field(ge=10, le=3600)] = 120
    """How long `idleFirst` must be 0 before a VM is drained, and again afterwards."""
    how: Literal["Delete", "Deallocate"] = "Delete"
    """`Deallocate`: scale-in keeps the VMs with their disks, and scale-out starts them again. It requires `autoscale`."""


class ProtectedInstance(SpecModel):
    """Protection of one VM from deletion."""

    name: InstanceName
    """Name of the VM."""
    owner: NonEmpty
    """Person or team that requires the protection."""
    until: Time | None = None
    """End of the protection. Absent: it ends when the entry is removed."""
    reason: NonEmpty
    """Reason for the protection."""


class Protection(SpecModel):
    """VMs that must not be deleted."""

    instances: ListOf[ProtectedInstance] = ()
    """VMs that Evenkeel does not delete."""
    manage_locks: bool = False
    """Create a `CanNotDelete` lock in Azure for each of them, and remove it when the protection ends. It needs the role `lock-role.json`."""


class Override(SpecModel):
    """Disables one guard until a given time."""

    guard: Literal["maxDelete", "meltdown", "overshoot"]
    """Guard to disable."""
    owner: NonEmpty
    """Person or team responsible."""
    until: Time
    """Time at which the guard is enabled again."""
    reason: NonEmpty
    """Reason for disabling the guard."""


class Suspension(SpecModel):
    """Suspends one process until a given time."""

    process: Literal["create", "delete", "drift", "repair", "rebalance", "maintenance", "sweep"]
    """Process to suspend. `drift` stops rollouts and expiry. `maintenance` stops platform maintenance and `operations`."""
    owner: NonEmpty
    """Person or team responsible."""
    reason: NonEmpty
    """Reason for the suspension."""
    until: Time
    """Time at which the process resumes."""


def _form(value: object) -> str:
    return "[list]" if isinstance(value, list | tuple) else "[flag]"


Suspend = Annotated[
    Annotated[bool, Tag("[flag]")] | Annotated[ListOf[Suspension], Tag("[list]")],
    Discriminator(_form),
]
"""All processes or a list of them. The tag selects one form, so that a wrong value causes only one error."""


class Limits(SpecModel):
    """Guards against unwanted changes."""

    max_delete: Count | None = None
    """Maximum number of presumably failed VMs and orphaned resources deleted in one pass. Absent: 10 %, at least 1."""
    overshoot: Positive = 2
    """If the creation of more VMs than this number and than `replicas` failed, and they cannot be deleted, no VMs are created."""
    unhealthy_percent: Percent = 20
    """If a larger percentage of the VMs is unhealthy, VMs are deleted only when the spec requests it."""
    max_hourly_cost: Annotated[float, Field(gt=0, le=1_000_000_000)] | None = None
    """Changes that would raise the hourly cost above this amount are blocked. Needs a price file, and has its currency."""
    overrides: ListOf[Override] = ()
    """Guards that are temporarily disabled."""


def _as_text(value: object) -> object:
    return str(value) if type(value) is int else value


SlotKey = Annotated[str, BeforeValidator(_as_text, json_schema_input_type=int | str)]


class Quorum(SpecModel):
    """Makes the fleet a voting group, whose majority must be preserved."""

    voters: Positive | None = None
    """Number of VMs that vote. Absent: all replicas."""
    zone_loss_safe: Literal["Require", "Warn"] = "Warn"
    """If the loss of one zone could cost the majority: `Require` rejects the spec, `Warn` prints a warning."""
    admit: HookName | None = None
    """Name of a hook that says whether a VM votes. Absent: each VM that serves counts as a voter."""


class SlotIdentity(SpecModel):
    """Gives each VM a numbered slot, whose data disks, address and host name the next VM gets."""

    keep: NonEmptyListOf[Literal["dataDisks", "address", "hostName"]] = (
        "dataDisks",
        "address",
        "hostName",
    )
    """What belongs to the slot. `address` keeps the NICs with their private addresses."""
    other_zone: Literal["Never", "Snapshot"] = "Never"
    """`Snapshot`: disks in `lostZones` are copied to another zone. `Never`: their slots wait for their zone."""
    lost_zones: ListOf[Zone] = ()
    """Zones that a person has given up. They get no new VMs, and their VMs are replaced in other zones."""
    start_empty: ListOf[SlotKey] = ()
    """Slots, such as `2` or `data/2`, that may get empty disks in place of missing ones and of those in `lostZones`."""
