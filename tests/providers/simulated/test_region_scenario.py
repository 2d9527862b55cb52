"""Effects of a scenario: outdated lists, quotas, locks, evictions, manual changes and failed calls."""

from __future__ import annotations

from datetime import timedelta
from typing import Any

import pytest

from providers.base import Health, InstallExtension, LockLevel, PowerOperation
from providers.errors import (
    Forbidden,
    OutcomeUnknown,
    ProviderError,
    QuotaExceeded,
    Throttled,
    Transient,
)
from providers.simulated.provider import SimulatedProvider
from providers.simulated.world.scenario import (
    Call,
    CallFailure,
    CallFault,
    CreationFault,
    CreationOutcome,
    DeletionFault,
    Eviction,
    ForeignEdit,
    ForeignInstance,
    LockFault,
    NotOffered,
    Window,
)
from tests.providers.region_setup import (
    REF,
    SETTLE_SECONDS,
    START,
    a_region,
    a_request,
    a_spot_request,
    an_empty_region,
    instance_names,
    read_instance,
    run,
    states_of,
)


def test_list_is_delayed() -> None:
    """New and deleted VMs appear in and disappear from the list after the delay."""
    region = a_region(list_lag=100)
    region.create(REF, a_request())
    observed = []
    for seconds in (99.0, 1.0):
        region.clock.advance(seconds)
        observed.append(instance_names(region))
    region.delete_members(REF, ["web-000001"])
    for seconds in (SETTLE_SECONDS, 100.0):
        region.clock.advance(seconds)
        observed.append(instance_names(region))
    assert observed == [[], ["web-000001"], ["web-000001"], []]


def test_new_vm_replaces_deleted_in_list() -> None:
    """A deleted VM is no longer listed once a new VM has its name."""
    region = a_region(instances=1)
    region.use(type(region.scenario)(list_lag=600))
    region.delete_members(REF, ["web-000001"])
    region.clock.advance(SETTLE_SECONDS)
    region.create(REF, a_request())
    region.clock.advance(300)
    assert instance_names(region) == []


def test_deallocated_vm_uses_quota() -> None:
    """Deallocated VMs count toward the quota; deleted ones do not."""
    region = a_region(instances=1, quotas={"standardDSv5Family": 2})
    region.operate(REF, "web-000001", PowerOperation.DEALLOCATE)
    region.clock.advance(SETTLE_SECONDS)
    with pytest.raises(QuotaExceeded):
        region.create(REF, a_request("web-000002"))
    region.delete_members(REF, ["web-000001"])
    region.clock.advance(SETTLE_SECONDS)
    region.create(REF, a_request("web-000002"))
    assert instance_names(region) == ["web-000002"]


def test_spot_has_its_own_quota() -> None:
    """A Spot VM counts only toward lowPriorityCores."""
    region = a_region()
    region.create(REF, a_spot_request())
    quotas = region.catalog(REF.subscription, REF.location).quotas
    used = {name: quota.used for name, quota in quotas.items() if quota.used}
    assert used == {"lowPriorityCores": 2}


def test_catalog_shows_restrictions() -> None:
    """Sizes that are not available are restricted in the catalog."""
    region = a_region(
        not_offered=(NotOffered("Standard_D2s_v5", ("3",)), NotOffered("standard_d4s_v5"))
    )
    sizes = region.catalog(REF.subscription, REF.location).sizes
    assert sizes["Standard_D2s_v5"].restricted_zones == {"3"}
    assert sizes["Standard_D4s_v5"].unavailable == "NotAvailableForSubscription"


def test_region_without_zones() -> None:
    """In a region without zones, sizes have none."""
    catalog = an_empty_region().catalog(REF.subscription, "West US")
    assert {facts.zones for facts in catalog.sizes.values()} == {frozenset()}


@pytest.mark.parametrize(
    ("policy", "remaining"),
    [("Delete", []), ("Deallocate", ["web-000002"]), (None, ["web-000002"])],
)
def test_eviction_policy(policy: str | None, remaining: list[str]) -> None:
    """Evicted Spot VMs are deleted or deallocated according to their policy; Regular VMs are not evicted."""
    region = a_region(instances=1, evictions=(Eviction(at=200, zone="1"),))
    region.create(REF, a_spot_request("web-000002", eviction_policy=policy))
    region.create(REF, a_spot_request("web-000003", zone="2", eviction_policy=policy))
    region.clock.advance(200)
    assert instance_names(region) == ["web-000001", *remaining, "web-000003"]
    assert [states_of(region, name)[1] for name in remaining] == ["deallocated"] * len(remaining)
    assert states_of(region, "web-000003") == ("Succeeded", "running")


def test_eviction_count() -> None:
    """An eviction of one VM selects the oldest."""
    region = a_region(evictions=(Eviction(at=200, count=1),))
    for name in ("web-000001", "web-000002"):
        region.create(REF, a_spot_request(name, eviction_policy="Delete"))
    region.clock.advance(200)
    assert instance_names(region) == ["web-000002"]


def test_lock_has_start_and_end() -> None:
    """A lock of the scenario exists from its start to its end."""
    scope = REF.resource_group_id
    region = an_empty_region(
        locks=(LockFault(LockLevel.CAN_NOT_DELETE, scope=scope, at=100, until=200),)
    )
    observed = []
    for _ in range(3):
        observed.append(region.observe(REF).locks)
        region.clock.advance(100)
    assert [locks and [lock.scope for lock in locks] for locks in observed] == [(), [scope], ()]


def test_lock_on_instance_name() -> None:
    """A lock on an instance's name applies as soon as the instance exists."""
    region = a_region(locks=(LockFault(LockLevel.CAN_NOT_DELETE, instance="web-000001"),))
    before = region.observe(REF).locks
    region.create(REF, a_request())
    after = region.observe(REF).locks
    assert before == ()
    assert after is not None
    assert [lock.scope for lock in after] == [REF.instance_id("web-000001")]


def test_locks_of_other_groups() -> None:
    """Locks in another resource group are not returned."""
    region = a_region()
    region.add_lock(LockLevel.READ_ONLY, f"{REF.resource_group_id}-2")
    assert region.observe(REF).locks == ()


def test_locks_unreadable() -> None:
    """Locks that cannot be read are None, not an empty list."""
    region = an_empty_region(locks_unreadable=(Window(since=10, until=20),))
    observed = []
    for _ in range(3):
        observed.append(region.observe(REF).locks)
        region.clock.advance(10)
    assert observed == [(), None, ()]


def test_foreign_vm_joins_scale_set() -> None:
    """A VM of the scenario joins the scale set as soon as that exists, with its own tags."""
    foreign = ForeignInstance(at=10, name="guest", zone="2", tags={"owner": "other-team"})
    region = a_region(foreign_instances=(foreign,))
    instance = read_instance(region, "guest")
    assert (instance.zone, instance.tags, instance.power_state.value) == (
        "2",
        {"owner": "other-team"},
        "running",
    )


def test_no_vm_joins_a_deleted_set() -> None:
    """A VM of the scenario does not join a scale set that is being deleted, which refuses every other creation too."""
    region = a_region(foreign_instances=(ForeignInstance(at=1001, name="guest"),))
    region.clock.advance(1000 - region.clock.elapsed)
    region.delete_set(REF)
    region.clock.advance(SETTLE_SECONDS)
    found = region.observe(REF)
    assert (found.scale_set, found.instances) == (None, ())


def test_manual_changes() -> None:
    """Manual changes of the scenario affect tags, power state and health, or delete the VM."""
    edits = (
        ForeignEdit(at=10, instance="web-000001", tags={"new": "1", "Old": None}),
        ForeignEdit(at=200, instance="web-000001", operation=PowerOperation.POWER_OFF),
        ForeignEdit(at=200, instance="web-000002", health=Health.UNHEALTHY),
        ForeignEdit(at=200, instance="web-000003", delete=True),
    )
    region = a_region(foreign_edits=edits)
    for number in (1, 2, 3):
        region.create(REF, a_request(f"web-00000{number}", tags={"old": "0"}))
    region.clock.advance(100)
    region.operate(REF, "web-000002", InstallExtension("p", {"type": "ApplicationHealthLinux"}))
    region.clock.advance(100)
    assert read_instance(region).tags == {"new": "1"}
    assert states_of(region) == ("Succeeded", "stopped")
    assert read_instance(region, "web-000002").health is Health.UNHEALTHY
    assert instance_names(region) == ["web-000001", "web-000002"]


FAILURES: list[tuple[CallFailure, type[ProviderError], str]] = [
    (CallFailure.THROTTLED, Throttled, "TooManyRequests"),
    (CallFailure.TRANSIENT, Transient, "ServiceUnavailable"),
    (CallFailure.SERVER_ERROR, Transient, "InternalServerError"),
    (CallFailure.OUTCOME_UNKNOWN, OutcomeUnknown, "GatewayTimeout"),
    (CallFailure.FORBIDDEN, Forbidden, "AuthorizationFailed"),
]


@pytest.mark.parametrize(("failure", "error", "code"), FAILURES)
def test_simulated_failure(failure: CallFailure, error: type[ProviderError], code: str) -> None:
    """A simulated failure affects one call, which changes nothing and succeeds when repeated."""
    region = a_region(failures=(CallFault(Call.CREATE, failure),))
    provider = SimulatedProvider(region)
    with pytest.raises(error) as refusal:
        run(provider.create(REF, a_request()))
    assert refusal.value.code == code
    assert instance_names(region) == []
    run(provider.create(REF, a_request()))
    assert instance_names(region) == ["web-000001"]


def test_throttled_until() -> None:
    """A throttled call has the time when it may be repeated."""
    fault = CallFault(Call.OBSERVE, CallFailure.THROTTLED, retry_after=45)
    provider = SimulatedProvider(an_empty_region(failures=(fault,)))
    with pytest.raises(Throttled) as refusal:
        run(provider.observe(REF))
    assert refusal.value.until == START + timedelta(seconds=45)


@pytest.mark.parametrize(
    ("settings", "failed"),
    [
        ({"skip": 1, "times": 2}, [False, True, True, False]),
        ({"instance": "WEB-000003"}, [False, False, True, False]),
        ({"at": 1000}, [False, False, False, False]),
    ],
)
def test_fault_selects_calls(settings: dict[str, Any], *, failed: list[bool]) -> None:
    """A failure affects only the calls that its count, instance and time select."""
    region = a_region(failures=(CallFault(Call.CREATE, CallFailure.TRANSIENT, **settings),))
    provider, observed = SimulatedProvider(region), []
    for number in range(1, 5):
        try:
            run(provider.create(REF, a_request(f"web-{number:06d}")))
            observed.append(False)
        except Transient:
            observed.append(True)
    assert observed == failed


def test_faults_count_all_creations() -> None:
    """Each fault counts all creations, also those that another fault affects."""
    region = a_region(
        creations=(
            CreationFault(CreationOutcome.STUCK, skip=1),
            CreationFault(CreationOutcome.ALLOCATION_FAILED, skip=2),
        )
    )
    for number in (1, 2, 3):
        region.create(REF, a_request(f"web-00000{number}"))
    region.clock.advance(SETTLE_SECONDS)
    observed = [each.provisioning_state.value for each in region.observe(REF).instances]
    assert observed == ["Succeeded", "Creating", "Failed"]


def test_lost_response_hides_conflict() -> None:
    """If the response is lost, a refusal is unknown as well."""
    fault = CallFault(Call.CREATE, CallFailure.OUTCOME_UNKNOWN, applied=True)
    provider = SimulatedProvider(a_region(instances=1, failures=(fault,)))
    with pytest.raises(OutcomeUnknown):
        run(provider.create(REF, a_request()))


def test_change_is_reported() -> None:
    """The callback is called for each call that changes the region, and not for reads."""
    reported: list[int] = []
    region = a_region()
    region.observe(REF)
    provider = SimulatedProvider(region, lambda changed: reported.append(changed.world.changes))
    run(provider.observe(REF))
    assert reported == []
    run(provider.create(REF, a_request()))
    assert reported == [region.world.changes]


def test_past_events_are_not_repeated() -> None:
    """Past events do not happen again with a new scenario."""
    eviction = Eviction(at=100)
    region = a_region(evictions=(eviction,))
    region.clock.advance(100)
    region.create(REF, a_spot_request(eviction_policy="Delete"))
    region.use(type(region.scenario)(evictions=(eviction,), list_lag=1))
    region.clock.advance(SETTLE_SECONDS)
    assert states_of(region) == ("Succeeded", "running")


def test_new_vm_takes_over_orphaned_nic() -> None:
    """A new VM takes over an orphaned NIC that has its name."""
    region = a_region(evictions=(Eviction(at=400),), deletions=(DeletionFault(times=1),))
    region.create(REF, a_spot_request("web-000001", eviction_policy="Delete"))
    region.clock.advance(400 + SETTLE_SECONDS)
    before = {orphan.id.rpartition("/")[2].partition("_")[0] for orphan in region.orphans(REF)}
    region.create(REF, a_spot_request("web-000001", eviction_policy="Delete"))
    after = {orphan.id.rpartition("/")[2].partition("_")[0] for orphan in region.orphans(REF)}
    assert (before, after) == ({"web-000001-nic", "web-000001"}, {"web-000001"})
