"""What the state that Azure shows says about a VM: its phase and whether it has ever run. Also the values of availability.

Nothing of this is stored. ``lifecycle/availability.py`` decides whether a VM is available, from the phase and the other
sources. An answer can be "unknown": each rule defines what that means for it.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import timedelta
from enum import StrEnum
from typing import TYPE_CHECKING

from providers.azure_errors import (
    AllocationFailure,
    allocation_failure,
    blamed_extension,
    is_extension_failure,
    vm_was_started,
)
from providers.base import Health, PowerState, Priority, ProvisioningState

if TYPE_CHECKING:
    from datetime import datetime

    from providers.base import Instance

MAX_FAILED_CREATION_AGE = timedelta(hours=1)
"""A failed VM of at most this age that is not running counts as a creation that never succeeded.

Azure stops provisioning after 20 minutes at most. An older VM may have run, and may have data on its disks.
"""

CREATION_TIMEOUT = timedelta(minutes=30)
"""A creation that takes longer has failed: Azure gives the guest 20 minutes, and allocating a host takes less."""

SHORTEST_RUN = timedelta(minutes=2)
"""An estimate of the time to create a VM, deallocate it and fail to start it again.

Azure reports a failed creation and a failed start with the same codes, and documents the power state after neither.
"""

MAX_DOUBTFUL_CREATION_AGE = timedelta(days=15)
"""An older VM has run, even if Azure shows its creation as failed or unfinished: otherwise it would have been replaced.

That is time for two weekly runs.
"""


class Answer(StrEnum):
    """The answer to a question about a VM, as far as Azure's report gives one."""

    YES = "Yes"
    UNKNOWN = "Unknown"
    NO = "No"


class Phase(StrEnum):
    """The phase of a VM in one pass."""

    CREATING = "Creating"
    RUNNING = "Running"
    UNHEALTHY = "Unhealthy"
    DEGRADED = "Degraded"
    STOPPED = "Stopped"
    EVICTED = "Evicted"
    FAILED_CREATE = "FailedCreate"
    HUNG = "Hung"
    FAILED = "Failed"
    DELETING = "Deleting"


class AvailabilityState(StrEnum):
    """Only an available VM counts as serving, and only an unavailable one is repaired."""

    AVAILABLE = "Available"
    STARTING = "Starting"
    UNAVAILABLE = "Unavailable"
    UNKNOWN = "Unknown"


class AvailabilitySource(StrEnum):
    """What gives evidence about a VM."""

    AZURE = "Azure"
    EXTENSIONS = "Extensions"
    HEALTH = "HealthExtension"
    ADMIT_HOOK = "AdmitHook"
    BACKEND_HEALTH = "BackendHealth"
    IDLE_METRIC = "IdleMetric"


@dataclass(frozen=True, slots=True)
class Availability:
    """The availability of one VM in one pass. Drains do not change it.

    Attributes:
        state: The result.
        phase: What Azure alone shows.
        source: The first source that does not confirm the VM; None if it is available.
        cause: What that source says, as a sentence that names it.
        since: Since when it is known not to be available; None if no time counts against it.
        is_unheard: The source confirms too few VMs to say anything about this one.
        overdue_at: When a VM that stays unknown needs a person; None in other states.
    """

    state: AvailabilityState
    phase: Phase = Phase.RUNNING
    source: AvailabilitySource | None = None
    cause: str = ""
    since: datetime | None = None
    is_unheard: bool = False
    overdue_at: datetime | None = None

    @property
    def is_available(self) -> bool:
        """Whether every source that applies confirms the VM."""
        return self.state is AvailabilityState.AVAILABLE

    @property
    def is_starting(self) -> bool:
        """Whether no source objects, and one may still answer in time."""
        return self.state is AvailabilityState.STARTING

    @property
    def is_unavailable(self) -> bool:
        """Whether Azure's own state or the health extension says that the VM does not work."""
        return self.state is AvailabilityState.UNAVAILABLE

    @property
    def is_unknown(self) -> bool:
        """Whether another source does not confirm the VM, or one is silent past the deadline or cannot be read."""
        return self.state is AvailabilityState.UNKNOWN

    @property
    def is_unconfirmed(self) -> bool:
        """Whether Azure shows no failure, and yet the VM is starting or unknown."""
        return self.phase is Phase.RUNNING and (self.is_starting or self.is_unknown)

    def is_overdue(self, now: datetime) -> bool:
        """Whether the VM has been unknown beyond the grace period."""
        return self.overdue_at is not None and self.overdue_at <= now


AVAILABLE = Availability(AvailabilityState.AVAILABLE)

NOT_SERVING = frozenset(
    {
        Phase.UNHEALTHY,
        Phase.STOPPED,
        Phase.EVICTED,
        Phase.FAILED_CREATE,
        Phase.HUNG,
        Phase.FAILED,
    }
)
"""Phases of VMs that a scale-in deletes first under HealthFirst."""

FAILED_OR_EVICTED = frozenset({Phase.FAILED_CREATE, Phase.HUNG, Phase.EVICTED})
"""Phases of VMs that do not run and are replaced by new ones."""

LEAVING = frozenset({Phase.DELETING, *FAILED_OR_EVICTED})
"""Phases of VMs that are no longer a part of the fleet, although they still exist."""

UNHEALTHY_PHASES = frozenset({Phase.UNHEALTHY, Phase.DEGRADED, Phase.FAILED})
"""Phases that count as unhealthy for the meltdown guard.

Failed creations and evicted VMs do not count: deleting them loses nothing.
"""

_ON = frozenset({PowerState.RUNNING, PowerState.STARTING})
_OFF = frozenset({PowerState.STOPPING, PowerState.STOPPED})
_DEALLOCATED = frozenset({PowerState.DEALLOCATING, PowerState.DEALLOCATED})
_FAILED = frozenset({ProvisioningState.FAILED, ProvisioningState.CANCELED})


def classify(instance: Instance, now: datetime) -> Phase:
    """Return the phase of a VM at ``now``."""
    state = instance.provisioning_state
    # The usual case.
    if state is ProvisioningState.SUCCEEDED and instance.power_state in _ON:
        return _running_phase(instance)
    if state is ProvisioningState.DELETING:
        return Phase.DELETING
    if state is ProvisioningState.CREATING:
        return Phase.HUNG if _is_hung(instance, now) else Phase.CREATING
    if state in _FAILED and not is_provisioned(instance):
        return _failed_phase(instance, now)
    if instance.power_state in _DEALLOCATED:
        return Phase.EVICTED if _is_evicted(instance) else Phase.STOPPED
    return Phase.STOPPED if instance.power_state in _OFF else _running_phase(instance)


def is_provisioned(instance: Instance) -> bool:
    """Whether the last operation on a VM has succeeded, or has failed only for extensions that the spec does not have."""
    if instance.provisioning_state not in _FAILED:
        return instance.provisioning_state is ProvisioningState.SUCCEEDED
    failure = instance.failure
    if failure is None or not is_extension_failure(failure.code) or has_failed_extension(instance):
        return False
    foreign = {
        found.name.lower(): found.state for found in instance.extensions or () if found.is_foreign
    }
    blamed = blamed_extension(failure.message)
    return blamed.lower() in foreign if blamed else not _FAILED.isdisjoint(foreign.values())


def has_failed_extension(instance: Instance) -> bool:
    """Whether an extension of a VM has failed, other than one that the spec does not have."""
    return any(
        extension.state in _FAILED and not extension.is_foreign
        for extension in instance.extensions or ()
    )


def is_also_degraded(instance: Instance, now: datetime) -> bool:
    """Whether an unhealthy VM also shows a failed operation or extension, which may be much older."""
    states = (instance.provisioning_state, *(found.state for found in instance.extensions or ()))
    return not _FAILED.isdisjoint(states) and classify(instance, now) is Phase.UNHEALTHY


def is_degraded_since_creation(instance: Instance, now: datetime) -> bool:
    """Whether a VM may be running, but the failure that Azure shows for it is that of its creation."""
    return classify(instance, now) is Phase.DEGRADED and _failed_at_creation(instance)


def is_normal(instance: Instance) -> bool:
    """Whether Azure shows a VM as running at any time of a pass, and shows no failure. Most VMs do, so searches for others skip it."""
    return (
        instance.provisioning_state is ProvisioningState.SUCCEEDED
        and instance.power_state is PowerState.RUNNING
        and instance.failure is None
        and instance.health is not Health.INITIALIZING
        and _running_phase(instance) is Phase.RUNNING
    )


def serves(instance: Instance, now: datetime) -> Answer:
    """Whether a VM serves as far as Azure alone shows, without the spec: for the guard, and before a VM has a pool.

    Unknown: it is running but an operation or extension has failed, its health is not known yet, or Azure shows no
    power state.
    """
    phase = classify(instance, now)
    if phase is Phase.RUNNING:
        is_initializing = instance.health is Health.INITIALIZING
        is_on = instance.power_state is PowerState.RUNNING
        return Answer.YES if is_on and not is_initializing else Answer.UNKNOWN
    return Answer.UNKNOWN if phase is Phase.DEGRADED else Answer.NO


def ever_ran(instance: Instance, now: datetime) -> Answer:
    """Whether a failed VM has ever run, so that its disks may contain data."""
    if instance.power_state in _ON or _was_started(instance) or _failed_after_creation(instance):
        return Answer.YES
    is_young = _is_young(instance, now)
    creation_failed = is_young or _failed_at_creation(instance)
    if creation_failed and _was_not_allocated(instance):
        return Answer.NO
    if instance.power_state is not PowerState.UNKNOWN:
        return Answer.NO if is_young else Answer.YES
    is_doubtful = creation_failed and not _is_long_kept(instance, now)
    return Answer.UNKNOWN if is_doubtful or instance.created_at is None else Answer.YES


def surely_never_ran(instance: Instance, now: datetime) -> bool:
    """Whether the creation of a VM has certainly failed, at most ``MAX_FAILED_CREATION_AGE`` ago."""
    return _is_young(instance, now) and ever_ran(instance, now) is Answer.NO


def is_surely_off(instance: Instance, now: datetime) -> bool:
    """Whether a failed or evicted VM certainly does not run, so that it can be replaced while it still exists."""
    # The usual case.
    if instance.power_state is PowerState.RUNNING:
        return False
    phase = classify(instance, now)
    never_ran = phase is Phase.FAILED_CREATE and ever_ran(instance, now) is Answer.NO
    return phase is Phase.EVICTED or never_ran


def is_off(instance: Instance, now: datetime) -> bool:
    """Whether a VM does no work: it is stopped or deallocated, or has not begun to run."""
    is_new = classify(instance, now) in {Phase.CREATING, Phase.FAILED_CREATE, Phase.HUNG}
    return instance.power_state in {PowerState.STOPPED, PowerState.DEALLOCATED} or (
        is_new and instance.power_state is not PowerState.RUNNING
    )


def is_being_stopped(instance: Instance) -> bool:
    """Whether a Spot VM is being deallocated or changed. It may be evicted, or resized by a person within a minute."""
    is_updating = instance.provisioning_state is ProvisioningState.UPDATING
    is_changing = instance.power_state is PowerState.DEALLOCATING or (
        is_updating and instance.power_state is PowerState.DEALLOCATED
    )
    return instance.priority is Priority.SPOT and is_changing


def depends_on_unknown_power(instance: Instance) -> bool:
    """Whether a missing power state is the only sign that a VM does not run."""
    return instance.power_state is PowerState.UNKNOWN and not _was_not_allocated(instance)


def _running_phase(instance: Instance) -> Phase:
    if instance.health is Health.UNHEALTHY:
        return Phase.UNHEALTHY
    # In recorded Azure responses the VM itself is Succeeded although one of its extensions has failed.
    if instance.extensions and has_failed_extension(instance):
        return Phase.DEGRADED
    return Phase.RUNNING


def _is_evicted(instance: Instance) -> bool:
    """Whether Azure evicted a deallocated VM. It deletes VMs with the policy Delete, so a person stopped such a one."""
    policy = instance.document.get("evictionPolicy") if instance.document else None
    is_spot = instance.priority is Priority.SPOT
    return is_spot and policy != "Delete" and not is_being_stopped(instance)


def is_past_creation_timeout(instance: Instance, now: datetime) -> bool:
    """Whether the creation of a VM should have ended by now; False if its age is unknown."""
    return instance.created_at is not None and now - instance.created_at > CREATION_TIMEOUT


def _is_hung(instance: Instance, now: datetime) -> bool:
    """Whether a creation exceeds its timeout. VMs that run or have run never count as hung."""
    has_run = instance.power_state is PowerState.RUNNING or _is_long_kept(instance, now)
    return is_past_creation_timeout(instance, now) and not has_run


def _is_long_kept(instance: Instance, now: datetime) -> bool:
    if instance.power_state is PowerState.CREATING:
        # It has never started. A lock or a limit may have kept it.
        return False
    created = instance.created_at
    return created is not None and now - created > MAX_DOUBTFUL_CREATION_AGE


def _failed_phase(instance: Instance, now: datetime) -> Phase:
    ran = ever_ran(instance, now)
    if ran is not Answer.YES:
        return Phase.FAILED_CREATE
    # Without a power state it may be running.
    if instance.power_state in _ON or instance.power_state is PowerState.UNKNOWN:
        return Phase.UNHEALTHY if instance.health is Health.UNHEALTHY else Phase.DEGRADED
    is_deallocated = instance.power_state in _DEALLOCATED
    return Phase.EVICTED if is_deallocated and _is_evicted(instance) else Phase.FAILED


def _is_young(instance: Instance, now: datetime) -> bool:
    created = instance.created_at
    return created is not None and timedelta(0) <= now - created <= MAX_FAILED_CREATION_AGE


def _failed_at_creation(instance: Instance) -> bool:
    """Whether the failure that Azure shows is that of the creation."""
    time_to_failure = _time_to_failure(instance)
    return time_to_failure is not None and time_to_failure <= _time_to_create(instance)


def _failed_after_creation(instance: Instance) -> bool:
    """Whether the failure that Azure shows is that of a later operation, such as a resize or a start."""
    time_to_failure = _time_to_failure(instance)
    return time_to_failure is not None and time_to_failure > _time_to_create(instance)


def _time_to_create(instance: Instance) -> timedelta:
    """Return for how long a failure counts as that of the creation. A failed start leaves a VM deallocated, with the same error."""
    return SHORTEST_RUN if instance.power_state in _DEALLOCATED else CREATION_TIMEOUT


def _time_to_failure(instance: Instance) -> timedelta | None:
    failure, created = instance.failure, instance.created_at
    if failure is None or failure.at is None or created is None:
        return None
    return failure.at - created


def _was_not_allocated(instance: Instance) -> bool:
    failure = instance.failure
    return failure is not None and allocation_failure(failure.code) is not AllocationFailure.OTHER


def _was_started(instance: Instance) -> bool:
    """Whether its error says so, or an extension was installed, which only the agent in a running VM can do."""
    if any(
        extension.state is ProvisioningState.SUCCEEDED for extension in instance.extensions or ()
    ):
        return True
    return instance.failure is not None and vm_was_started(instance.failure.code)
