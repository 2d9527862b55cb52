"""Draining, repair, rebalancing and operations on running VMs."""

from typing import Annotated, Literal

from pydantic import BeforeValidator, Discriminator, Field, Tag

from controller.spec.error_codes import Code
from controller.spec.model.base import NonEmptyListOf, SpecModel, field_error
from controller.spec.model.names import HookNames, InstanceName, OperationId


class Drain(SpecModel):
    """Takes a VM out of service before it is deleted or restarted: it leaves its load balancer pools, then hooks run."""

    timeout_minutes: Annotated[int, Field(ge=1, le=1440)] = 10
    """How long the hooks may take; required with `hooks`. Without hooks, how long open connections get to finish."""
    hooks: HookNames = ()
    """Names of hooks that must report that the VM is drained. Hooks are defined in the operator's configuration file."""
    on_failure: Literal["Continue", "Wait"] = "Continue"
    """What happens if the VM is not drained at the timeout. `Continue`: go on as if it were. `Wait`: keep it, unless it is unhealthy."""


class KeepFailed(SpecModel):
    """Keeps failed VMs for analysis after they were drained and replaced. They get no traffic and do not count."""

    members: Annotated[int, Field(ge=1, le=10)] = 1
    """How many VMs are kept. If another one fails, the earliest is deleted."""
    hours: Annotated[int, Field(ge=1, le=720)] = 24
    """How long each is kept."""


class Repair(SpecModel):
    """Repairs VMs whose application does not answer. Absent: they are only reported."""

    actions: NonEmptyListOf[Literal["Restart", "Redeploy", "Replace"]] | None = None
    """What is tried, in this order: `Restart`, `Redeploy` (move it to another host), `Replace`. Absent: all three, but without `Redeploy` if that would erase an ephemeral OS disk or the local disk of one of the fleet's sizes."""
    grace_minutes: Annotated[int, Field(ge=1, le=1440)] = 10
    """How long a VM must have been unhealthy before each action."""
    zone_loss: Literal["Wait", "Grow"] = "Wait"
    """What happens if a zone has failed for `graceMinutes`. `Wait`: nothing. `Grow`: substitutes run in the other zones until it recovers."""
    keep_failed: KeepFailed | None = None
    """Keeps the last VMs that a repair or a rollout has replaced because they failed. Requires `drain`. Absent: they are deleted."""


class Rebalance(SpecModel):
    """Replaces VMs to restore the spread and the Spot mix. The new VM is always created first."""

    cooldown_minutes: Annotated[int, Field(ge=1, le=10_080)] = 60
    """How long the fleet must have been unchanged, or without Spot evictions and refusals, before VMs are replaced."""
    return_to_spot: bool = True
    """Replace Regular VMs that were created because no Spot VM was available."""


def _check_all(value: object) -> object:
    if isinstance(value, str) and value.lower() != "all":
        remedy = f"write `all` for all VMs, or `[{value}]` for a VM with this name"
        raise field_error(Code.WRONG_TYPE, "`members` must be `all` or a list of VMs", remedy)
    return value


def _form(value: object) -> str:
    return "[flag]" if isinstance(value, str) else "[list]"


Members = Annotated[
    Annotated[Literal["all"], BeforeValidator(_check_all), Tag("[flag]")]
    | Annotated[NonEmptyListOf[InstanceName], Tag("[list]")],
    Discriminator(_form),
]
"""All VMs or a list of them. The tag selects one form, so that a wrong value causes only one error."""


class Operation(SpecModel):
    """An action that is taken once on each VM, a few VMs at a time."""

    id: OperationId
    """Unique name of the operation. To repeat it, change the id."""
    do: Literal["Restart", "Redeploy", "PerformMaintenance", "InstallPatches"]
    """The action. `Redeploy` erases ephemeral OS disks and local disks."""
    members: Members
    """`all`, or the names of VMs."""
