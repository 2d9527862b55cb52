"""Reading a scale set over ARM: complete lists or an error, current instances by name, locks or None."""

from __future__ import annotations

from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any

import pytest

from providers.base import (
    Health,
    Instance,
    Lock,
    LockLevel,
    PowerState,
    Priority,
    ProvisioningState,
)
from providers.errors import CallError, Rejected, Transient
from tests.harness.fakes.fake_arm import ARM, Reply, Responder, SentRequest, an_error, azure_setup
from tests.providers.azure.arm_documents import (
    LOCKS_PATH,
    OPERATION,
    a_lock,
    a_scale_set,
    a_view_row,
    a_vm,
    an_instance_view,
    arm_with,
)
from tests.providers.region_setup import REF, a_request, run

VMS_PATH = "/providers/Microsoft.Compute/virtualMachines"


def read_snapshot(answer: Responder, names: list[str] | None = None) -> Any:
    """Return the snapshot that the provider reads from this ARM."""
    return run(azure_setup(answer).provider.observe(REF, names))


def read_vm(**properties: Any) -> Instance:
    """Return a listed instance whose VM has these properties."""
    (instance,) = read_snapshot(arm_with(a_vm(**properties))).instances
    return instance  # type: ignore[no-any-return]  # ``read`` returns Any


def arm_with_pages(*pages: Any) -> Callable[[SentRequest], Reply]:
    """An ARM that returns the instance list in these pages."""
    arm, remaining = arm_with(), list(pages)

    def answer(sent: SentRequest) -> Reply:
        if sent.path.endswith(VMS_PATH):
            page = remaining.pop(0)
            return page if isinstance(page, Reply) else Reply(200, page)
        return arm(sent)

    return answer


def test_list_is_filtered_by_scale_set() -> None:
    """The instances are listed by one request, filtered by scale set and with instance views."""
    setup = azure_setup(arm_with(a_vm()))
    run(setup.provider.observe(REF))
    (request,) = [sent for sent in setup.transport.sent if sent.path.endswith(VMS_PATH)]
    assert request.query == {
        "api-version": "2024-07-01",
        "$filter": f"'virtualMachineScaleSet/id' eq '{REF.id}'",
        "$expand": "instanceView",
    }


def test_vm_becomes_an_instance() -> None:
    """A listed VM becomes an instance with all its fields."""
    snapshot = read_snapshot(arm_with(a_vm()))
    assert snapshot.complete
    assert snapshot.instances == (
        Instance(
            name="web-000001",
            zone="1",
            fault_domain=None,
            size="Standard_D2s_v5",
            priority=Priority.REGULAR,
            provisioning_state=ProvisioningState.SUCCEEDED,
            power_state=PowerState.RUNNING,
            created_at=datetime(2026, 11, 21, 11, 28, 49, 51812, tzinfo=UTC),
            tags={"evenkeel-fleet": "web"},
            resources=(
                f"{REF.resource_group_id}/nics/web-000001",
                f"{REF.resource_group_id}/disks/web-000001",
            ),
            document={"storageProfile": {"osDisk": {"managedDisk": {}}}},
            extensions=(),
            identity_ids=(),
        ),
    )


@pytest.mark.parametrize(
    ("code", "state"),
    [
        ("PowerState/running", PowerState.RUNNING),
        ("PowerState/deallocated", PowerState.DEALLOCATED),
        ("PowerState/hibernated", PowerState.UNKNOWN),
        ("ProvisioningState/succeeded", PowerState.UNKNOWN),
    ],
)
def test_power_state_is_read(code: str, state: PowerState) -> None:
    """The power state comes from the instance view; a missing or new one is unknown."""
    assert read_vm(instanceView=an_instance_view(code)).power_state is state


@pytest.mark.parametrize(
    ("text", "state"),
    [
        ("Creating", ProvisioningState.CREATING),
        ("deleting", ProvisioningState.DELETING),
        ("Accepted", ProvisioningState.UPDATING),
    ],
)
def test_unknown_state_is_updating(text: str, state: ProvisioningState) -> None:
    """Provisioning states are read in any case; a new one counts as Updating, so the VM is not changed."""
    assert read_vm(provisioningState=text).provisioning_state is state


def test_health_and_domain_are_read() -> None:
    """Health and fault domain come from the instance view; priority Low means Spot."""
    view = an_instance_view(
        platformFaultDomain=2,
        vmHealth={"status": {"code": "HealthState/unhealthy", "level": "Info"}},
    )
    instance = read_vm(instanceView=view, priority="Low")
    assert (instance.health, instance.fault_domain) == (Health.UNHEALTHY, 2)
    assert instance.priority is Priority.SPOT


def test_rich_unknown_is_a_report() -> None:
    """Azure's state Unknown says that the application does not answer, and differs from a missing report."""
    views = (
        an_instance_view(vmHealth={"status": {"code": "HealthState/unknown"}}),
        an_instance_view(),
    )
    found = [read_vm(instanceView=view).health for view in views]
    assert found == [Health.UNHEALTHY, Health.UNKNOWN]


def test_unique_id_of_spot_vms() -> None:
    """Only Spot VMs keep their vmId, in lower case."""
    found = [read_vm(priority=one, vmId="E2F9").unique_id for one in ("Spot", "Regular")]
    assert found == ["e2f9", None]


def test_failure_names_its_code() -> None:
    """The reason of a failed VM is the code after ProvisioningState/failed."""
    status = {
        "code": "ProvisioningState/failed/ZonalAllocationFailed",
        "message": "Allocation failed.",
        "time": "2026-11-21T11:30:00.1234567-08:00",
    }
    failure = read_vm(provisioningState="Failed", instanceView={"statuses": [status]}).failure
    assert failure is not None
    assert (failure.code, failure.message) == ("ZonalAllocationFailed", "Allocation failed.")
    assert failure.at == datetime(2026, 11, 21, 19, 30, 0, 123457, tzinfo=UTC)


def test_failure_is_read_from_operation() -> None:
    """If a failed VM has no reason, the operation that created it is read once."""
    failed = a_vm(
        provisioningState="Failed", instanceView=an_instance_view("ProvisioningState/failed")
    )
    arm = arm_with(failed)
    error = {"code": "AllocationFailed", "message": "No capacity."}

    def answer(sent: SentRequest) -> Reply:
        if "/operations/" in sent.path:
            return Reply(200, {"status": "Failed", "error": error})
        return arm(sent)

    setup = azure_setup(answer)
    run(setup.provider.create(REF, a_request()))
    reasons = [run(setup.provider.observe(REF)).instances[0].failure for _ in range(2)]
    assert [reason.code for reason in reasons if reason] == ["AllocationFailed"] * 2
    polls = [sent for sent in setup.transport.sent if "/operations/" in sent.path]
    assert [sent.query["s"] for sent in polls] == ["sig"]


def test_failure_without_reason_has_a_code() -> None:
    """A failed VM without a known reason has the code ProvisioningFailed."""
    failed = a_vm(
        provisioningState="Failed", instanceView=an_instance_view("ProvisioningState/failed")
    )
    (instance,) = read_snapshot(arm_with(failed)).instances
    assert instance.failure.code == "ProvisioningFailed"


def test_missing_resource_group_is_no_error() -> None:
    """Without the resource group there are no scale set, instances or locks, and no error."""
    snapshot = read_snapshot(lambda _sent: an_error(404, "ResourceGroupNotFound", "Not found."))
    assert (snapshot.scale_set, snapshot.instances, snapshot.locks) == (None, (), ())


def test_vms_of_other_scale_sets_are_ignored() -> None:
    """A listed VM of another scale set is ignored, despite the filter."""
    other = a_vm("api-000001", virtualMachineScaleSet={"id": REF.id.replace("/web", "/api")})
    assert [each.name for each in read_snapshot(arm_with(other, a_vm())).instances] == [
        "web-000001"
    ]


def test_uniform_scale_set_is_recognized() -> None:
    """A Uniform scale set is reported as not Flexible."""
    uniform = a_scale_set(
        properties={"provisioningState": "Succeeded", "orchestrationMode": "Uniform"}
    )
    arm = arm_with()
    snapshot = read_snapshot(lambda sent: Reply(200, uniform) if sent.path == REF.id else arm(sent))
    assert snapshot.scale_set is not None
    assert not snapshot.scale_set.flexible


def test_pages_are_followed() -> None:
    """Links to the next page are followed unchanged, also after an empty page."""
    link = f"{ARM}:443{REF.resource_group_id}{VMS_PATH}?$skiptoken=a%2fb%3d"
    setup = azure_setup(
        arm_with_pages(
            {"value": [a_vm("web-000001")], "nextLink": link},
            {"value": [], "nextLink": link},
            {"value": [a_vm("web-000002")]},
        )
    )
    snapshot = run(setup.provider.observe(REF))
    assert [each.name for each in snapshot.instances] == ["web-000001", "web-000002"]
    tokens = [
        sent.query.get("$skiptoken")
        for sent in setup.transport.sent
        if sent.path.endswith(VMS_PATH)
    ]
    assert tokens == [None, "a/b=", "a/b="]


@pytest.mark.parametrize(
    "link", ["https://evil.example/next", "https://management.azure.com:80/next", "https://[x"]
)
def test_foreign_links_are_refused(link: str) -> None:
    """A link to another host or scheme is not followed, and no token is sent there."""
    setup = azure_setup(arm_with_pages({"value": [], "nextLink": link}))
    with pytest.raises((Rejected, Transient)):
        run(setup.provider.observe(REF))
    assert {sent.headers["Authorization"] for sent in setup.transport.sent} == {"Bearer emulator"}
    assert len([sent for sent in setup.transport.sent if sent.path == "/next"]) == 0


@pytest.mark.parametrize(
    "page",
    [
        pytest.param({}, id="no value"),
        pytest.param({"value": None}, id="null value"),
        pytest.param({"value": [{"name": "web-000001"}]}, id="row without id"),
        pytest.param({"value": [a_vm(), a_vm("WEB-000001")]}, id="named twice"),
        pytest.param(b"", id="empty body"),
        pytest.param(b'{"value": [{"name": "web', id="cut off"),
        pytest.param(b"<html>busy</html>", id="not JSON"),
        pytest.param(Reply(200, {"value": []}, cut_off=True), id="torn connection"),
    ],
)
def test_incomplete_list_is_an_error(page: Any) -> None:
    """An incomplete list is an error."""
    with pytest.raises(Transient):
        read_snapshot(arm_with_pages(page))


@pytest.mark.parametrize("status", [404, 500, 429])
def test_missing_page_is_an_error(status: int) -> None:
    """If a later page cannot be read, the whole list is an error."""
    link = f"{ARM}{REF.resource_group_id}{VMS_PATH}?p=2"
    pages = arm_with_pages({"value": [a_vm()], "nextLink": link}, an_error(status, "Any"))
    with pytest.raises(CallError):
        read_snapshot(pages)


def test_endless_list_is_an_error() -> None:
    """A list whose pages never end is an error."""
    link = f"{ARM}{REF.resource_group_id}{VMS_PATH}?p=2"
    arm = arm_with()

    def answer(sent: SentRequest) -> Reply:
        endless = Reply(200, {"value": [], "nextLink": link})
        return endless if sent.path.endswith(VMS_PATH) else arm(sent)

    with pytest.raises(Transient, match="did not end"):
        read_snapshot(answer)


def test_instance_views_are_merged() -> None:
    """If the expanded list contains only instance views, it is merged with a second list."""
    snapshot = read_snapshot(
        arm_with_pages(
            {"value": [a_view_row("WEB-000001")]},
            {"value": [a_vm("web-000001", view=False)]},
        )
    )
    (instance,) = snapshot.instances
    assert (instance.size, instance.power_state) == ("Standard_D2s_v5", PowerState.RUNNING)


def test_unmatched_vms_are_read_by_name() -> None:
    """VMs that are in only one of two lists are read by name."""
    arm = arm_with(a_vm("web-000002"))
    lists = arm_with_pages(
        {"value": [a_view_row("web-000001"), a_view_row("web-000002")]},
        {"value": [a_vm("web-000001", view=False), a_vm("web-000003", view=False)]},
    )
    snapshot = read_snapshot(lambda sent: (lists if sent.path.endswith(VMS_PATH) else arm)(sent))
    assert [each.name for each in snapshot.instances] == ["web-000001", "web-000002"]


def test_very_different_lists_are_an_error() -> None:
    """If two lists differ in many rows, they are incomplete."""
    views = [a_view_row(f"web-{number:06d}") for number in range(60)]
    with pytest.raises(Transient, match="one of two lists"):
        read_snapshot(arm_with_pages({"value": views}, {"value": []}))


def test_named_instances_are_read_once() -> None:
    """Each named instance is read once; those that do not exist are left out."""
    setup = azure_setup(arm_with(a_vm()))
    snapshot = run(setup.provider.observe(REF, ["web-000001", "WEB-000001", "web-000009"]))
    reads = [sent for sent in setup.transport.sent if f"{VMS_PATH}/" in sent.path]
    assert {sent.query["$expand"] for sent in reads} == {"instanceView"}
    assert len(reads) == 2
    assert [each.name for each in snapshot.instances] == ["web-000001"]
    assert not snapshot.complete


def test_detached_vm_is_no_instance() -> None:
    """A VM with that name outside the scale set is not an instance."""
    assert (
        read_snapshot(arm_with(a_vm(virtualMachineScaleSet=None)), ["web-000001"]).instances == ()
    )


def test_locks_keep_their_scope() -> None:
    """Locks on subscription, resource group and VM are returned with their scope."""
    member = REF.instance_id("web-000001")
    scopes = (f"/subscriptions/{REF.subscription}", REF.resource_group_id, member)
    snapshot = read_snapshot(arm_with(locks=tuple(a_lock(scope) for scope in scopes)))
    assert snapshot.locks == tuple(Lock(LockLevel.CAN_NOT_DELETE, scope) for scope in scopes)


@pytest.mark.parametrize(
    ("level", "levels"),
    [
        ("ReadOnly", [LockLevel.READ_ONLY]),
        ("canNotDelete", [LockLevel.CAN_NOT_DELETE]),
        ("NotSpecified", []),
        ("CanNotBreathe", [LockLevel.CAN_NOT_DELETE]),
    ],
)
def test_lock_levels_are_read(level: str, levels: list[LockLevel]) -> None:
    """An unknown lock level prevents deletion; NotSpecified locks nothing."""
    assert [
        lock.level for lock in read_snapshot(arm_with(locks=(a_lock(level=level),))).locks
    ] == levels


def test_unreadable_locks_are_none() -> None:
    """Without permission to read locks they are None; the rest is returned."""
    arm = arm_with(a_vm())
    refused = an_error(403, "AuthorizationFailed", "No.")
    snapshot = read_snapshot(lambda sent: refused if sent.path.endswith(LOCKS_PATH) else arm(sent))
    assert snapshot.locks is None
    assert len(snapshot.instances) == 1


def test_other_lock_failures_are_errors() -> None:
    """Any other failure to read the locks is an error."""
    arm = arm_with()
    busy = an_error(503, "ServiceUnavailable")
    with pytest.raises(Transient):
        read_snapshot(lambda sent: busy if sent.path.endswith(LOCKS_PATH) else arm(sent))


def test_operation_links_keep_the_host() -> None:
    """The status of an operation is read only from the configured host."""
    assert OPERATION.startswith(ARM)
    failed = a_vm(
        provisioningState="Failed", instanceView=an_instance_view("ProvisioningState/failed")
    )
    arm = arm_with(failed)

    def answer(sent: SentRequest) -> Reply:
        if sent.method == "PUT":
            return Reply(201, a_vm(), {"Azure-AsyncOperation": "https://evil.example/operations/1"})
        return arm(sent)

    setup = azure_setup(answer)
    run(setup.provider.create(REF, a_request()))
    (instance,) = run(setup.provider.observe(REF)).instances
    assert instance.failure is not None
    assert instance.failure.code == "ProvisioningFailed"
    assert all("evil" not in sent.path for sent in setup.transport.sent)


def test_instance_protection_is_read() -> None:
    """Both kinds of protection count; without the permission to read them the answer is unknown."""
    policies = {"web-000001": "protectFromScaleIn", "web-000002": "protectFromScaleSetActions"}

    def answer(sent: SentRequest) -> Reply | Exception:
        name = sent.path.rpartition("/")[2]
        policy = {policies[name]: True} if name in policies else {}
        return Reply(200, {"name": name, "properties": {"protectionPolicy": policy}})

    asked = [f"web-00000{number}" for number in (1, 2, 3)]
    setup = azure_setup(answer)
    assert run(setup.provider.protected_instances(REF, asked)) == frozenset(policies)
    refused = azure_setup(lambda _: an_error(403, "AuthorizationFailed"))
    assert run(refused.provider.protected_instances(REF, asked)) is None
