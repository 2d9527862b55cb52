"""Lifecycle of VMs in the simulated region: durations, states and operations."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from providers.base import (
    Health,
    InstallExtension,
    LockLevel,
    PowerOperation,
    ProvisioningState,
    TagChange,
)
from providers.errors import Conflict, Locked, NotFound
from providers.simulated.world.lifecycle import AZURE_STATES, POWER_RULES, TRANSITIONS, Phase
from providers.simulated.world.scenario import (
    Allocation,
    CapacityLimit,
    CreationFault,
    CreationOutcome,
    ExtensionFault,
    ZoneOutage,
)
from tests.providers.region_setup import (
    MAX_SPREAD,
    REF,
    SETTLE_SECONDS,
    VM_DOCUMENT,
    a_region,
    a_request,
    a_spot_request,
    read_instance,
    states_of,
)

if TYPE_CHECKING:
    from providers.base import InstanceRequest


def test_every_phase_has_a_state() -> None:
    """Every phase has a state in Azure, and every transition leads to a known phase."""
    assert set(AZURE_STATES) == set(Phase) - {Phase.DELETED}
    assert {edge.to for edge in TRANSITIONS.values()} <= set(Phase)
    assert set(POWER_RULES) == set(PowerOperation)


def test_creation_steps() -> None:
    """A new VM is creating, then running during OS provisioning, then Succeeded."""
    region = a_region()
    region.create(REF, a_request())
    observed = [states_of(region)]
    for seconds in (36, 24):
        region.clock.advance(seconds)
        observed.append(states_of(region))
    assert observed == [("Creating", "creating"), ("Creating", "running"), ("Succeeded", "running")]


@pytest.mark.parametrize("seed", range(5))
def test_creation_duration(seed: int) -> None:
    """With any seed, a VM is ready after 40 to 60 seconds."""
    region = a_region(seed=seed)
    region.create(REF, a_request())
    region.clock.advance(39.9)
    state_before = read_instance(region).provisioning_state
    region.clock.advance(20.2)
    assert (state_before, read_instance(region).provisioning_state) == (
        ProvisioningState.CREATING,
        ProvisioningState.SUCCEEDED,
    )


@pytest.mark.parametrize(
    ("operation", "during", "after"),
    [
        (PowerOperation.POWER_OFF, ("Updating", "stopping"), ("Succeeded", "stopped")),
        (PowerOperation.DEALLOCATE, ("Updating", "deallocating"), ("Succeeded", "deallocated")),
        (PowerOperation.RESTART, ("Updating", "running"), ("Succeeded", "running")),
        (PowerOperation.REDEPLOY, ("Updating", "starting"), ("Succeeded", "running")),
        (PowerOperation.REIMAGE, ("Updating", "starting"), ("Succeeded", "running")),
        (PowerOperation.PERFORM_MAINTENANCE, ("Updating", "running"), ("Succeeded", "running")),
        (PowerOperation.START, ("Succeeded", "running"), ("Succeeded", "running")),
    ],
)
def test_operations(
    operation: PowerOperation, during: tuple[str, str], after: tuple[str, str]
) -> None:
    """Each power operation has its states during and after it."""
    region = a_region(instances=1)
    region.offer_maintenance()
    region.operate(REF, "web-000001", operation)
    assert states_of(region) == during
    region.clock.advance(180)
    assert states_of(region) == after


def test_deallocated_starts_again() -> None:
    """A deallocated VM can be started again."""
    region = a_region(instances=1)
    for operation in (PowerOperation.DEALLOCATE, PowerOperation.START):
        region.operate(REF, "web-000001", operation)
        region.clock.advance(SETTLE_SECONDS)
    assert states_of(region) == ("Succeeded", "running")


def test_start_needs_capacity() -> None:
    """A deallocated VM stays deallocated if there is no capacity to start it."""
    region = a_region(instances=1, capacity=(CapacityLimit(0, since=100),))
    region.operate(REF, "web-000001", PowerOperation.DEALLOCATE)
    region.clock.advance(100)
    region.operate(REF, "web-000001", PowerOperation.START)
    region.clock.advance(SETTLE_SECONDS)
    failure = read_instance(region).failure
    assert states_of(region) == ("Failed", "deallocated")
    assert failure is not None
    assert failure.code == "ZonalAllocationFailed"


@pytest.mark.parametrize(
    ("before", "operation", "text"),
    [
        (PowerOperation.RESTART, PowerOperation.POWER_OFF, "another operation is in progress"),
        (PowerOperation.DEALLOCATE, PowerOperation.DEALLOCATE, "another operation is in progress"),
    ],
)
def test_concurrent_operation_conflicts(
    before: PowerOperation, operation: PowerOperation, text: str
) -> None:
    """A VM with an operation in progress refuses another one."""
    region = a_region(instances=1)
    region.operate(REF, "web-000001", before)
    with pytest.raises(Conflict, match=text):
        region.operate(REF, "web-000001", operation)


def test_stopped_cannot_restart() -> None:
    """A stopped VM cannot be restarted; the error names its power state."""
    region = a_region(instances=1)
    region.operate(REF, "web-000001", PowerOperation.POWER_OFF)
    region.clock.advance(SETTLE_SECONDS)
    with pytest.raises(Conflict, match="since it is stopped"):
        region.operate(REF, "web-000001", PowerOperation.RESTART)


@pytest.mark.parametrize(
    ("operation", "operation_name"),
    [(PowerOperation.START, "start"), (TagChange({"a": "1"}), "Update VM")],
)
def test_deleted_vm_refuses_operations(
    operation: PowerOperation | TagChange, operation_name: str
) -> None:
    """A VM that is being deleted refuses operations with Azure's message."""
    region = a_region(instances=1)
    region.delete_members(REF, ["web-000001"])
    with pytest.raises(Conflict) as refusal:
        region.operate(REF, "web-000001", operation)
    assert str(refusal.value) == (
        f"OperationNotAllowed: Operation '{operation_name}' is not allowed on VM 'web-000001' since the VM is marked "
        "for deletion. You can only retry the Delete operation (or wait for an ongoing one to complete)."
    )


def test_missing_vm_text() -> None:
    """An operation on a missing VM is refused with Azure's message."""
    with pytest.raises(NotFound) as refusal:
        a_region().operate(REF, "web-000001", PowerOperation.START)
    assert str(refusal.value) == (
        "ResourceNotFound: The Resource 'Microsoft.Compute/virtualMachines/web-000001' under resource group "
        "'web-rg' was not found. For more details please go to https://aka.ms/ARMResourceNotFoundFix"
    )


def test_read_only_lock_prevents_operations() -> None:
    """A ReadOnly lock prevents power operations."""
    region = a_region(instances=1)
    region.add_lock(LockLevel.READ_ONLY, REF.instance_id("web-000001"))
    with pytest.raises(Locked, match="cannot perform write operation"):
        region.operate(REF, "web-000001", PowerOperation.RESTART)


ALLOCATION_FAILURES = [
    (a_request(), None, "ZonalAllocationFailed"),
    (a_spot_request(), None, "OverconstrainedZonalAllocationRequest"),
    (a_request(), Allocation.ALLOCATION_FAILED, "AllocationFailed"),
]


@pytest.mark.parametrize(("request_", "named_code", "code"), ALLOCATION_FAILURES)
def test_no_capacity(request_: InstanceRequest, named_code: Allocation | None, code: str) -> None:
    """Without capacity an accepted VM fails with the error code for its zone and priority."""
    region = a_region(capacity=(CapacityLimit(0, failure=named_code),))
    region.create(REF, request_)
    region.clock.advance(SETTLE_SECONDS)
    failure = read_instance(region).failure
    assert states_of(region) == ("Failed", "unknown")
    assert failure is not None
    assert failure.code == code


@pytest.mark.parametrize(
    ("request_", "code"),
    [
        (a_request(zone=None), "AllocationFailed"),
        (a_spot_request(zone=None), "OverconstrainedAllocationRequest"),
    ],
)
def test_no_regional_capacity(request_: InstanceRequest, code: str) -> None:
    """A regional VM fails with the regional error code."""
    region = a_region(MAX_SPREAD, capacity=(CapacityLimit(0),))
    region.create(REF, request_)
    region.clock.advance(SETTLE_SECONDS)
    failure = read_instance(region).failure
    assert failure is not None
    assert failure.code == code


def test_zonal_failure_text() -> None:
    """The message of a zonal allocation failure is Azure's."""
    region = a_region(capacity=(CapacityLimit(0),))
    region.create(REF, a_request())
    region.clock.advance(SETTLE_SECONDS)
    failure = read_instance(region).failure
    assert failure is not None
    assert failure.message == (
        "Allocation failed. We do not have sufficient capacity for the requested VM size in this zone. "
        "Read more about improving likelihood of allocation success at http://aka.ms/allocation-guidance"
    )


def test_limited_capacity() -> None:
    """With capacity for two VMs the third fails; a deletion makes room for another one."""
    region = a_region(instances=3, capacity=(CapacityLimit(2, size="Standard_D2s_v5"),))
    provisioning_states = [each.provisioning_state.value for each in region.observe(REF).instances]
    region.delete_members(REF, ["web-000001"])
    region.clock.advance(SETTLE_SECONDS)
    region.create(REF, a_request("web-000004"))
    region.clock.advance(SETTLE_SECONDS)
    assert provisioning_states == ["Succeeded", "Succeeded", "Failed"]
    assert states_of(region, "web-000004") == ("Succeeded", "running")


@pytest.mark.parametrize(
    ("outcome", "code"),
    [
        (CreationOutcome.OS_TIMED_OUT, "OSProvisioningTimedOut"),
        (CreationOutcome.EXTENSION_FAILED, "VMExtensionProvisioningError"),
    ],
)
def test_failed_but_running(outcome: CreationOutcome, code: str) -> None:
    """A VM whose guest or extension fails is Failed, but running."""
    region = a_region(creations=(CreationFault(outcome),))
    region.create(REF, a_request())
    region.clock.advance(1300)
    failure = read_instance(region).failure
    assert states_of(region) == ("Failed", "running")
    assert failure is not None
    assert failure.code == code


def test_stuck_creation() -> None:
    """A stuck creation never ends, but its VM can be deleted."""
    region = a_region(creations=(CreationFault(CreationOutcome.STUCK),))
    region.create(REF, a_request())
    region.clock.advance(86_400)
    assert states_of(region) == ("Creating", "creating")
    region.delete_members(REF, ["web-000001"])
    region.clock.advance(SETTLE_SECONDS)
    assert region.observe(REF).instances == ()


def test_zone_outage() -> None:
    """During a zone outage, VMs have no power state and creations fail; afterwards VMs are as before."""
    region = a_region(instances=1, zone_outages=(ZoneOutage("1", since=100, until=400),))
    region.clock.advance(40)
    region.create(REF, a_request("web-000002"))
    region.create(REF, a_request("web-000003", zone="2"))
    region.clock.advance(SETTLE_SECONDS)
    during = [states_of(region, f"web-00000{number}") for number in (1, 2, 3)]
    region.clock.advance(300)
    assert during == [
        ("Succeeded", "unknown"),
        ("Failed", "unknown"),
        ("Succeeded", "running"),
    ]
    assert states_of(region) == ("Succeeded", "running")


def test_outage_fails_creation() -> None:
    """A creation in progress fails when the outage of its zone begins."""
    region = a_region(zone_outages=(ZoneOutage("1", since=80),))
    region.create(REF, a_request())
    region.clock.advance(SETTLE_SECONDS)
    failure = read_instance(region).failure
    assert failure is not None
    assert failure.code == "ZonalAllocationFailed"


def test_health_needs_an_extension() -> None:
    """A VM has a health state only with the Application Health extension."""
    region = a_region(instances=2)
    probe = InstallExtension("probe", {"type": "ApplicationHealthLinux"})
    region.operate(REF, "web-000002", probe)
    starting = read_instance(region, "web-000002").health
    region.clock.advance(SETTLE_SECONDS)
    assert read_instance(region).health is Health.UNKNOWN
    assert (starting, read_instance(region, "web-000002").health) == (
        Health.UNKNOWN,
        Health.HEALTHY,
    )


def test_creation_installs_no_extension() -> None:
    """Extensions in the document of a creation are ignored."""
    region = a_region()
    with_extension = {**VM_DOCUMENT, "extensions": [{"name": "probe", "properties": {}}]}
    region.create(REF, a_request(document=with_extension))
    region.clock.advance(SETTLE_SECONDS)
    instance = read_instance(region)
    assert instance.extensions == ()
    assert instance.document is not None
    assert "extensions" not in instance.document


def test_failed_extension_does_not_affect_vm() -> None:
    """A failed installation affects neither the VM nor the next installation."""
    region = a_region(instances=1, extensions=(ExtensionFault("agent"),))
    for name in ("agent", "probe"):
        region.operate(REF, "web-000001", InstallExtension(name, {"protectedSettings": {"k": "s"}}))
        region.clock.advance(SETTLE_SECONDS)
    failed, succeeded = read_instance(region).extensions or ()
    assert (failed.name, failed.state, succeeded.state) == (
        "agent",
        ProvisioningState.FAILED,
        ProvisioningState.SUCCEEDED,
    )
    assert failed.failure is not None
    assert "processing extension 'agent' of VM 'web-000001'" in failed.failure.message
    assert states_of(region) == ("Succeeded", "running")
    assert "protectedSettings" not in repr(region.world.vms.member(REF, "web-000001"))
