"""The phases of a VM: how long each takes, what follows, and which states Azure shows.

Phases with a ``Transition`` end on their own; the others last until an operation ends them. Durations are ranges in
seconds.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

from providers.base import PowerOperation, PowerState, ProvisioningState


class Phase(StrEnum):
    """Phase of a VM. Azure shows each as a provisioning state and a power state."""

    CREATING = "creating"
    PROVISIONING_OS = "provisioningOS"
    RUNNING = "running"
    CREATE_FAILED = "createFailed"
    DEGRADED = "degraded"
    STARTING = "starting"
    START_FAILED = "startFailed"
    STOPPING = "stopping"
    STOPPED = "stopped"
    DEALLOCATING = "deallocating"
    DEALLOCATED = "deallocated"
    RESTARTING = "restarting"
    REDEPLOYING = "redeploying"
    REIMAGING = "reimaging"
    MAINTAINING = "maintaining"
    PATCHING = "patching"
    DELETING = "deleting"
    DELETED = "gone"


@dataclass(frozen=True, slots=True)
class Transition:
    """What follows a phase that ends on its own: phase ``to``, after ``seconds`` (a range)."""

    to: Phase
    seconds: tuple[float, float]


# Azure publishes no durations. Create: ten nodes were ready in 55 s (karpenter-provider-azure#67).
# Delete: 27 to 40 s in recorded traffic, up to minutes in reports.
TRANSITIONS = {
    # The VM gets a host and starts to boot. A lack of capacity is reported here, after the creation was accepted.
    Phase.CREATING: Transition(Phase.PROVISIONING_OS, (25, 35)),
    # The guest agent reports ready. Together with the line above: 40 to 60 s.
    Phase.PROVISIONING_OS: Transition(Phase.RUNNING, (15, 25)),
    # Start of a stopped or deallocated VM. A deallocated one needs capacity again.
    Phase.STARTING: Transition(Phase.RUNNING, (20, 40)),
    # The guest shuts down; the host stays reserved and billed.
    Phase.STOPPING: Transition(Phase.STOPPED, (10, 30)),
    # The host is released. Also used for evicted Spot VMs with policy Deallocate.
    Phase.DEALLOCATING: Transition(Phase.DEALLOCATED, (30, 60)),
    # The guest reboots on the same host.
    Phase.RESTARTING: Transition(Phase.RUNNING, (20, 40)),
    # The VM moves to another host of the same zone or fault domain.
    Phase.REDEPLOYING: Transition(Phase.RUNNING, (60, 120)),
    # The OS disk is recreated from the image.
    Phase.REIMAGING: Transition(Phase.RUNNING, (60, 120)),
    # Platform maintenance that was started early.
    Phase.MAINTAINING: Transition(Phase.RUNNING, (60, 180)),
    # Updates of the guest are installed, with a reboot.
    Phase.PATCHING: Transition(Phase.RUNNING, (180, 300)),
    # The VM is deleted, together with the resources whose delete option is Delete.
    Phase.DELETING: Transition(Phase.DELETED, (30, 60)),
}

AZURE_STATES = {
    Phase.CREATING: (ProvisioningState.CREATING, PowerState.CREATING),
    Phase.PROVISIONING_OS: (ProvisioningState.CREATING, PowerState.RUNNING),
    Phase.RUNNING: (ProvisioningState.SUCCEEDED, PowerState.RUNNING),
    # No host was found: the VM resource exists with its NIC and disks, but without a power state.
    Phase.CREATE_FAILED: (ProvisioningState.FAILED, PowerState.UNKNOWN),
    # The last operation failed but the VM runs (extension failed, OS provisioning timed out).
    Phase.DEGRADED: (ProvisioningState.FAILED, PowerState.RUNNING),
    Phase.STARTING: (ProvisioningState.UPDATING, PowerState.STARTING),
    Phase.START_FAILED: (ProvisioningState.FAILED, PowerState.DEALLOCATED),
    Phase.STOPPING: (ProvisioningState.UPDATING, PowerState.STOPPING),
    Phase.STOPPED: (ProvisioningState.SUCCEEDED, PowerState.STOPPED),
    Phase.DEALLOCATING: (ProvisioningState.UPDATING, PowerState.DEALLOCATING),
    Phase.DEALLOCATED: (ProvisioningState.SUCCEEDED, PowerState.DEALLOCATED),
    Phase.RESTARTING: (ProvisioningState.UPDATING, PowerState.RUNNING),
    Phase.REDEPLOYING: (ProvisioningState.UPDATING, PowerState.STARTING),
    Phase.REIMAGING: (ProvisioningState.UPDATING, PowerState.STARTING),
    Phase.MAINTAINING: (ProvisioningState.UPDATING, PowerState.RUNNING),
    Phase.PATCHING: (ProvisioningState.UPDATING, PowerState.RUNNING),
    Phase.DELETING: (ProvisioningState.DELETING, PowerState.UNKNOWN),
}

# VMs in these phases have no host and use no capacity. They still count against quota.
WITHOUT_HOST = frozenset({Phase.CREATE_FAILED, Phase.START_FAILED, Phase.DEALLOCATED})

# A zone outage makes VMs in these phases fail.
STARTING_UP = frozenset({Phase.CREATING, Phase.PROVISIONING_OS, Phase.STARTING})

_UP = frozenset({Phase.RUNNING, Phase.DEGRADED})
_DOWN = frozenset({Phase.STOPPED, Phase.DEALLOCATED, Phase.START_FAILED})


@dataclass(frozen=True, slots=True)
class PowerRule:
    """A power operation: the phases in which Azure accepts it, and the phase that it starts."""

    within: frozenset[Phase]
    to: Phase


POWER_RULES = {
    PowerOperation.START: PowerRule(_DOWN, Phase.STARTING),
    PowerOperation.POWER_OFF: PowerRule(_UP, Phase.STOPPING),
    PowerOperation.DEALLOCATE: PowerRule(
        _UP | {Phase.STOPPED, Phase.CREATE_FAILED}, Phase.DEALLOCATING
    ),
    PowerOperation.RESTART: PowerRule(_UP, Phase.RESTARTING),
    PowerOperation.REDEPLOY: PowerRule(_UP | {Phase.STOPPED}, Phase.REDEPLOYING),
    PowerOperation.REIMAGE: PowerRule(_UP | {Phase.STOPPED}, Phase.REIMAGING),
    PowerOperation.PERFORM_MAINTENANCE: PowerRule(_UP, Phase.MAINTAINING),
}

INSTALL_PATCHES = "installPatches"
PATCH_RULE = PowerRule(_UP, Phase.PATCHING)

# After these operations a VM runs on another host.
NEW_HOST: frozenset[str] = frozenset(
    {PowerOperation.REDEPLOY, PowerOperation.PERFORM_MAINTENANCE, PowerOperation.DEALLOCATE}
)

# In these phases the operation is accepted and changes nothing.
UNCHANGED_IN = {
    PowerOperation.START: frozenset({Phase.RUNNING}),
    PowerOperation.POWER_OFF: frozenset({Phase.STOPPED}),
    PowerOperation.DEALLOCATE: frozenset({Phase.DEALLOCATED}),
}
