"""The values that fields of a spec can choose from. ``controller.spec.values`` offers them too."""

from enum import StrEnum


class WhenUnsatisfiable(StrEnum):
    """What to do if VMs cannot be spread within ``max_skew``."""

    RELAX = "Relax"
    BLOCK = "Block"


class EvictionPolicy(StrEnum):
    """What Azure does with an evicted Spot VM."""

    DELETE = "Delete"
    DEALLOCATE = "Deallocate"


class SizeAllocation(StrEnum):
    """How to choose among the VM sizes that are available."""

    RANKED = "Ranked"
    CAPACITY_SPREAD = "CapacitySpread"


class VictimOrder(StrEnum):
    """Whether scale-in starts with VMs that are not serving, or considers only the spread."""

    HEALTH_FIRST = "HealthFirst"
    SPREAD_FIRST = "SpreadFirst"


class VictimAge(StrEnum):
    """Which of two otherwise equal VMs scale-in deletes first."""

    OLDEST = "Oldest"
    NEWEST = "Newest"


class DeletionMode(StrEnum):
    """``BATCH``: one POST request for all VMs. ``SINGLE``: one DELETE for each, which ARM rejects under a lock."""

    BATCH = "Batch"
    SINGLE = "Single"


class DeletionPolicy(StrEnum):
    """What happens to the VMs of a deleted fleet."""

    RETAIN = "Retain"
    DELETE = "Delete"


class Process(StrEnum):
    """Processes that a spec can suspend."""

    CREATE = "create"
    DELETE = "delete"
    DRIFT = "drift"
    REPAIR = "repair"
    REBALANCE = "rebalance"
    SWEEP = "sweep"
    MAINTENANCE = "maintenance"


class Action(StrEnum):
    """What is done with a VM. Specs can name the first five."""

    REPLACE = "Replace"
    RESTART = "Restart"
    REDEPLOY = "Redeploy"
    PERFORM_MAINTENANCE = "PerformMaintenance"
    INSTALL_PATCHES = "InstallPatches"
    UPDATE = "Update"
    REIMAGE = "Reimage"
    START = "Start"
    STOP = "Stop"
    DEALLOCATE = "Deallocate"
    DRAIN = "Drain"


class OnFailure(StrEnum):
    """What a rollout does if its new VMs fail."""

    ROLLBACK = "Rollback"
    PAUSE = "Pause"


class ReplacePolicy(StrEnum):
    """Whether a rollout replaces VMs, or changes them in place."""

    WHERE_NEEDED = "WhereNeeded"
    ALWAYS = "Always"
    NEVER = "Never"
