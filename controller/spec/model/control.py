"""Scale-in, protection, guards, suspensions and quorum."""

from typing import Annotated, Literal

from pydantic import Discriminator, Tag

from controller.spec.model.base import ListOf, NonEmpty, SpecModel
from controller.spec.model.names import Count, InstanceName, Percent, Positive, Time


class ScaleIn(SpecModel):
    """How scale-in chooses the VMs to delete."""

    order: Literal["HealthFirst", "SpreadFirst"] = "HealthFirst"
    """`HealthFirst`: first delete VMs that are not serving. `SpreadFirst`: consider only an even spread."""
    age: Literal["Oldest", "Newest"] = "Oldest"
    """Which of two otherwise equal VMs is deleted first."""
    remove: ListOf[InstanceName] = ()
    """VMs that scale-in deletes before any other."""


class ProtectedInstance(SpecModel):
    """Protection of one instance from deletion."""

    name: InstanceName
    """Name of the VM."""
    owner: NonEmpty
    """Person or team that requires the protection."""
    until: Time | None = None
    """End of the protection. Absent: it ends when the entry is removed."""
    reason: NonEmpty
    """Reason for the protection."""


class Protection(SpecModel):
    """Instances that must not be deleted."""

    instances: ListOf[ProtectedInstance] = ()
    """Instances that Evenkeel does not delete."""
    manage_locks: bool = False
    """Create a `CanNotDelete` lock in Azure for each of them. No effect yet."""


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
    overrides: ListOf[Override] = ()
    """Guards that are temporarily disabled."""


class Quorum(SpecModel):
    """Makes the fleet a voting group, whose majority must be preserved."""

    voters: Positive | None = None
    """Number of VMs that vote. Absent: all replicas."""
    zone_loss_safe: Literal["Require", "Warn"] = "Warn"
    """If the loss of one zone could cost the majority: `Require` rejects the spec, `Warn` prints a warning."""
