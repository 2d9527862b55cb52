"""What Azure's report says about a VM: its phase, whether it serves, and whether it has ever run."""

from __future__ import annotations

from datetime import datetime, timedelta

import pytest

from controller.core.model.availability import (
    CREATION_TIMEOUT,
    FAILED_OR_EVICTED,
    MAX_FAILED_CREATION_AGE,
    NOT_SERVING,
    UNHEALTHY_PHASES,
    Answer,
    Phase,
    classify,
    ever_ran,
    is_being_stopped,
    serves,
    surely_never_ran,
)
from providers.base import Extension, Failure, Health, PowerState, Priority, ProvisioningState
from tests.harness.builders import NOW, an_instance

SPOT, REGULAR = Priority.SPOT, Priority.REGULAR
SUCCEEDED, FAILED = ProvisioningState.SUCCEEDED, ProvisioningState.FAILED
ON = (PowerState.RUNNING, PowerState.STARTING)
DEALLOCATED = (PowerState.DEALLOCATING, PowerState.DEALLOCATED)
UPDATING = ProvisioningState.UPDATING
PROVISIONED = (SUCCEEDED, UPDATING, ProvisioningState.MIGRATING)
MINUTE, DAY = timedelta(minutes=1), timedelta(days=1)


@pytest.mark.parametrize("power", PowerState)
@pytest.mark.parametrize("priority", Priority)
@pytest.mark.parametrize("health", Health)
def test_provisioned_vms(power: PowerState, priority: Priority, health: Health) -> None:
    """The phase of a provisioned VM follows from its power state, then its health; a deallocated Spot VM is evicted."""
    for state in PROVISIONED:
        if power in {*DEALLOCATED, PowerState.STOPPING, PowerState.STOPPED}:
            is_settled = power is PowerState.DEALLOCATED and state is not UPDATING
            wanted = Phase.EVICTED if priority is SPOT and is_settled else Phase.STOPPED
        else:
            wanted = Phase.UNHEALTHY if health is Health.UNHEALTHY else Phase.RUNNING
        found = an_instance(
            provisioning_state=state, power_state=power, priority=priority, health=health
        )
        assert classify(found, NOW) is wanted


@pytest.mark.parametrize("power", PowerState)
@pytest.mark.parametrize("priority", Priority)
@pytest.mark.parametrize("state", [FAILED, ProvisioningState.CANCELED])
@pytest.mark.parametrize(
    "age",
    [timedelta(0), MAX_FAILED_CREATION_AGE, MAX_FAILED_CREATION_AGE + timedelta(seconds=1), None],
)
def test_failed_vms(
    power: PowerState, priority: Priority, state: ProvisioningState, age: timedelta | None
) -> None:
    """A failed VM is degraded if it may run, and a failed creation if it is young or nothing is known about it."""
    is_young = age is not None and age <= MAX_FAILED_CREATION_AGE
    power_unknown = power is PowerState.UNKNOWN
    if power not in ON and (is_young or (power_unknown and age is None)):
        wanted = Phase.FAILED_CREATE
    elif power in ON or power_unknown:
        wanted = Phase.DEGRADED
    elif priority is SPOT and power is PowerState.DEALLOCATED:
        wanted = Phase.EVICTED
    else:
        wanted = Phase.FAILED
    found = an_instance(
        provisioning_state=state,
        power_state=power,
        priority=priority,
        created_at=None if age is None else NOW - age,
    )
    assert classify(found, NOW) is wanted


@pytest.mark.parametrize("power", PowerState)
@pytest.mark.parametrize(
    ("state", "wanted"),
    [
        (ProvisioningState.CREATING, Phase.CREATING),
        (ProvisioningState.DELETING, Phase.DELETING),
    ],
)
def test_vms_in_transition(power: PowerState, state: ProvisioningState, wanted: Phase) -> None:
    """A VM that is being created or deleted has that phase, whatever else Azure shows, and does not serve."""
    found = an_instance(
        provisioning_state=state,
        power_state=power,
        priority=SPOT,
        health=Health.UNHEALTHY,
        created_at=NOW,
    )
    assert (classify(found, NOW), serves(found, NOW)) == (wanted, Answer.NO)


@pytest.mark.parametrize("power", PowerState)
@pytest.mark.parametrize("age", [CREATION_TIMEOUT, CREATION_TIMEOUT + timedelta(seconds=1), None])
def test_hung_creations(power: PowerState, age: timedelta | None) -> None:
    """A creation is hung if it exceeds the timeout and the VM does not run. An unknown age never counts."""
    found = an_instance(
        provisioning_state=ProvisioningState.CREATING,
        power_state=power,
        created_at=None if age is None else NOW - age,
    )
    is_hung = age is not None and age > CREATION_TIMEOUT and power is not PowerState.RUNNING
    assert classify(found, NOW) is (Phase.HUNG if is_hung else Phase.CREATING)


@pytest.mark.parametrize("created", [NOW + timedelta(minutes=1), NOW + timedelta(days=400)])
def test_future_creation_time_is_ignored(created: datetime) -> None:
    """A VM whose creation time is in the future does not count as young."""
    found = an_instance(
        provisioning_state=FAILED, power_state=PowerState.STOPPED, created_at=created
    )
    assert classify(found, NOW) is Phase.FAILED


@pytest.mark.parametrize("power", [PowerState.RUNNING, PowerState.UNKNOWN])
def test_unhealthy_vm_after_failed_resize(power: PowerState) -> None:
    """An old VM whose resize failed certainly does not serve if its health is reported as unhealthy."""
    found = an_instance(
        provisioning_state=FAILED,
        power_state=power,
        health=Health.UNHEALTHY,
        created_at=NOW - timedelta(days=400),
    )
    assert classify(found, NOW) is Phase.UNHEALTHY
    assert serves(found, NOW) is Answer.NO


def test_groups_of_phases() -> None:
    """Evicted VMs and failed creations do not count as unhealthy, so that many of them do not stop their deletion."""
    assert FAILED_OR_EVICTED <= NOT_SERVING
    assert not FAILED_OR_EVICTED & UNHEALTHY_PHASES
    assert not {Phase.RUNNING, Phase.CREATING, Phase.DELETING, Phase.DEGRADED} & NOT_SERVING


@pytest.mark.parametrize(
    ("state", "power"),
    [(UPDATING, PowerState.DEALLOCATED), (SUCCEEDED, PowerState.DEALLOCATING)],
)
def test_spot_vm_being_resized_is_not_evicted(state: ProvisioningState, power: PowerState) -> None:
    """A Spot VM that is being deallocated or changed may only be resized, so it does not count as evicted yet."""
    found = an_instance(provisioning_state=state, power_state=power, priority=SPOT)
    assert (classify(found, NOW), is_being_stopped(found)) == (Phase.STOPPED, True)


@pytest.mark.parametrize(("policy", "wanted"), [("Deallocate", "Evicted"), ("Delete", "Stopped")])
def test_azure_deletes_vms_with_the_policy_delete(policy: str, wanted: str) -> None:
    """A deallocated Spot VM whose eviction policy is Delete was stopped by a person."""
    found = an_instance(
        priority=SPOT, power_state=PowerState.DEALLOCATED, document={"evictionPolicy": policy}
    )
    assert classify(found, NOW) == wanted


@pytest.mark.parametrize(
    ("power", "health", "answer"),
    [
        (PowerState.RUNNING, Health.UNKNOWN, Answer.YES),
        (PowerState.RUNNING, Health.HEALTHY, Answer.YES),
        (PowerState.RUNNING, Health.INITIALIZING, Answer.UNKNOWN),
        (PowerState.RUNNING, Health.UNHEALTHY, Answer.NO),
        (PowerState.STARTING, Health.UNKNOWN, Answer.UNKNOWN),
        (PowerState.UNKNOWN, Health.UNKNOWN, Answer.UNKNOWN),
        (PowerState.STOPPED, Health.UNKNOWN, Answer.NO),
        (PowerState.DEALLOCATED, Health.UNKNOWN, Answer.NO),
    ],
)
def test_which_vms_serve(power: PowerState, health: Health, answer: Answer) -> None:
    """Only a VM that is reported as running, and not as unhealthy, certainly serves."""
    assert serves(an_instance(power_state=power, health=health), NOW) is answer


def test_running_vm_with_a_failure_may_serve() -> None:
    """It is unknown whether a running VM serves if an operation or an extension has failed on it."""
    agent = Extension("agent", FAILED)
    for found in (an_instance(provisioning_state=FAILED), an_instance(extensions=(agent,))):
        assert serves(found, NOW) is Answer.UNKNOWN


@pytest.mark.parametrize(
    ("age", "power", "code", "failed_after", "answer"),
    [
        (5 * MINUTE, PowerState.UNKNOWN, "ZonalAllocationFailed", None, Answer.NO),
        (5 * MINUTE, PowerState.STOPPED, "InternalError", None, Answer.NO),
        (5 * MINUTE, PowerState.UNKNOWN, "InternalError", None, Answer.UNKNOWN),
        (5 * MINUTE, PowerState.UNKNOWN, "VMExtensionProvisioningError", None, Answer.YES),
        (5 * MINUTE, PowerState.RUNNING, "InternalError", None, Answer.YES),
        (DAY, PowerState.UNKNOWN, "AllocationFailed", None, Answer.YES),
        (DAY, PowerState.UNKNOWN, "AllocationFailed", MINUTE, Answer.NO),
        (DAY, PowerState.UNKNOWN, "AllocationFailed", DAY, Answer.YES),
        (DAY, PowerState.UNKNOWN, "InternalError", MINUTE, Answer.UNKNOWN),
        (DAY, PowerState.DEALLOCATED, "InternalError", MINUTE, Answer.YES),
        (50 * MINUTE, PowerState.DEALLOCATED, "AllocationFailed", 40 * MINUTE, Answer.YES),
        (5 * MINUTE, PowerState.DEALLOCATED, "AllocationFailed", 4 * MINUTE, Answer.YES),
        (5 * MINUTE, PowerState.DEALLOCATED, "AllocationFailed", MINUTE, Answer.NO),
        (None, PowerState.UNKNOWN, "AllocationFailed", None, Answer.UNKNOWN),
        (None, PowerState.STOPPED, "AllocationFailed", None, Answer.YES),
    ],
)
def test_which_failed_vms_have_run(
    age: timedelta | None,
    power: PowerState,
    code: str,
    failed_after: timedelta | None,
    answer: Answer,
) -> None:
    """A VM that fails a resize or a start has run. Only the failure of its creation shows that it has not."""
    created = None if age is None else NOW - age
    failed_at = None if created is None or failed_after is None else created + failed_after
    found = an_instance(
        provisioning_state=FAILED,
        power_state=power,
        created_at=created,
        failure=Failure(code, "", failed_at),
    )
    assert ever_ran(found, NOW) is answer
    is_young = age is not None and age <= MAX_FAILED_CREATION_AGE
    assert surely_never_ran(found, NOW) is (is_young and answer is Answer.NO)


@pytest.mark.parametrize(
    ("state", "phase"),
    [(ProvisioningState.SUCCEEDED, Phase.FAILED), (FAILED, Phase.FAILED_CREATE)],
)
def test_installed_extension_shows_a_run(state: ProvisioningState, phase: Phase) -> None:
    """A young VM whose start has failed is no failed creation if an extension was installed on it."""
    found = an_instance(
        provisioning_state=FAILED,
        power_state=PowerState.DEALLOCATED,
        created_at=NOW - 2 * MINUTE,
        failure=Failure("AllocationFailed", "", NOW),
        extensions=(Extension("agent", state),),
    )
    assert classify(found, NOW) is phase


@pytest.mark.parametrize("state", [FAILED, ProvisioningState.CREATING])
@pytest.mark.parametrize(("days", "is_replaced"), [(7, True), (365, False)])
def test_long_kept_vm_is_no_failed_creation(
    state: ProvisioningState, days: int, *, is_replaced: bool
) -> None:
    """A VM whose creation never succeeded for Azure, but that was kept for long, survives a missing power state."""
    created = NOW - days * DAY
    found = an_instance(
        provisioning_state=state,
        power_state=PowerState.UNKNOWN,
        created_at=created,
        failure=Failure("InternalOperationError", "", at=created) if state is FAILED else None,
    )
    assert (classify(found, NOW) in FAILED_OR_EVICTED) is is_replaced


def test_vm_that_never_started_stays_hung() -> None:
    """A hanging creation that a lock kept for weeks is still hung if its power state shows that it never started."""
    found = an_instance(
        provisioning_state=ProvisioningState.CREATING,
        power_state=PowerState.CREATING,
        created_at=NOW - 20 * DAY,
    )
    assert classify(found, NOW) is Phase.HUNG
