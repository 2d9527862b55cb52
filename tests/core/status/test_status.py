"""Conditions and summary of a fleet, and Azure's SLA for its placement."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core.model.conditions import Condition, ConditionStatus
from controller.core.model.observed import Member, Memory, UnavailableOffering
from controller.core.plan import plan
from controller.core.status.status import Sla, Status, compute_status
from controller.spec.values import DeletionPolicy, Fleet, Placement, Quorum, Spot
from providers.base import Health, Lock, LockLevel, PowerState, Priority, ProvisioningState
from tests.harness.builders import (
    D2S,
    NOW,
    REF,
    a_catalog,
    a_fleet,
    a_lock,
    a_member,
    a_pool,
    members_in,
    observed,
)

LATER = NOW + timedelta(hours=1)
EVEN = {"1": 2, "2": 2, "3": 2}


def status_of(
    fleet: Fleet,
    members: tuple[Member, ...] | list[Member],
    memory: Memory | None = None,
    **changes: Any,
) -> Status:
    seen = observed(members, **{"placement": fleet.placement, **changes})
    return compute_status(fleet, seen, plan(fleet, seen, memory or Memory(), NOW))


def condition(status: Status, name: str) -> Condition:
    return next(one for one in status.conditions if one.type == name)


def test_missing_power_states_make_ready_unknown() -> None:
    """With the desired number of VMs, of which two have no power state, Ready is Unknown."""
    there = members_in({"1": 2, "2": 2, "3": 2})
    without_power_state = [
        with_instance(one, power_state=PowerState.UNKNOWN) if one.instance.zone == "1" else one
        for one in there
    ]
    fleet = a_fleet(6)
    assert condition(status_of(fleet, there), "Ready").status is ConditionStatus.TRUE
    status = status_of(fleet, without_power_state)
    words = "4 VMs ready, 6 desired; Azure shows no power state for 2 VMs"
    expected = Condition("Ready", ConditionStatus.UNKNOWN, "PowerUnknown", words)
    assert condition(status, "Ready") == expected
    assert (status.ready, status.summary) == (4, "Unknown")


def with_instance(member: Member, **changes: Any) -> Member:
    """The member with these changes of its VM."""
    return replace(member, instance=replace(member.instance, **changes))


def test_ready_needs_every_pool() -> None:
    """A fleet is not Ready while one pool has too many VMs and another too few."""
    fleet = a_fleet(pools=(a_pool(1, name="linux"), a_pool(2, name="windows")))
    there = [replace(one, pool="linux") for one in members_in({"1": 1, "2": 1})]
    there.append(replace(a_member(9, "3"), pool="windows"))
    locks = [a_lock(one.name) for one in there]
    status = status_of(fleet, there, locks=locks, catalog=a_catalog({"cores": (6, 6)}))
    assert status.prevented == 2
    words = "3 VMs ready, 3 desired; pool windows: 1 of 2"
    assert condition(status, "Ready") == Condition(
        "Ready", ConditionStatus.FALSE, "NotAsDesired", words
    )
    assert status.summary == "Stalled"


def test_complete_pools_are_ready() -> None:
    """A fleet is Ready if each pool has its replicas, and a deleted fleet if it has no VMs."""
    fleet = a_fleet(pools=(a_pool(1, name="linux"), a_pool(2, name="windows")))
    there = [replace(one, pool="windows") for one in members_in({"1": 1, "2": 1})]
    there.append(replace(a_member(9, "3"), pool="linux"))
    assert condition(status_of(fleet, there), "Ready").status is ConditionStatus.TRUE
    ended = replace(fleet, absent=True, deletion_policy=DeletionPolicy.DELETE)
    status = status_of(ended, [], exists=False, scale_set=None)
    assert condition(status, "Ready").status is ConditionStatus.TRUE


@pytest.mark.parametrize(
    ("fleet", "stalled"),
    [
        (a_fleet(6), ConditionStatus.TRUE),
        (a_fleet(5), ConditionStatus.FALSE),
        (a_fleet(6, absent=True, deletion_policy=DeletionPolicy.DELETE), ConditionStatus.FALSE),
        (a_fleet(6, absent=True), ConditionStatus.FALSE),
        (a_fleet(6, suspended=True), ConditionStatus.FALSE),
    ],
)
def test_stopped_vm_stalls_its_fleet(fleet: Fleet, stalled: ConditionStatus) -> None:
    """A stopped VM stalls its fleet, unless it is to be deleted or the spec asks for no changes."""
    first, *others = members_in(EVEN)
    there = [with_instance(first, power_state=PowerState.STOPPED), *others]
    assert condition(status_of(fleet, there), "Stalled").status is stalled


def test_unhealthy_vm_is_named() -> None:
    """The condition Ready names an unhealthy VM, which may recover, so that the fleet is not stalled."""
    first, *others = members_in(EVEN)
    status = status_of(a_fleet(6), [with_instance(first, health=Health.UNHEALTHY), *others])
    assert condition(status, "Ready").message == (
        f"5 VMs ready, 6 desired; {first.name} is unhealthy"
    )
    assert condition(status, "Stalled").status is ConditionStatus.FALSE


def test_conditions_of_a_ready_fleet() -> None:
    """A fleet that matches its spec is Ready, and no other condition reports a problem."""
    status = status_of(a_fleet(6), members_in(EVEN))
    assert status.summary == "Ready"
    assert [(one.type, one.status, one.reason, one.message) for one in status.conditions] == [
        ("Ready", ConditionStatus.TRUE, "AsDesired", "6 VMs ready, 6 desired"),
        ("Reconciling", ConditionStatus.FALSE, "NothingToDo", "no changes planned or in progress"),
        ("Stalled", ConditionStatus.FALSE, "Moving", "no change waits for manual action"),
        ("SpreadSatisfied", ConditionStatus.TRUE, "WithinSkew", "skew 0, maximum 1"),
        ("QuotaBlocked", ConditionStatus.FALSE, "Clear", "quota blocks no change"),
        ("CapacityBlocked", ConditionStatus.FALSE, "Clear", "capacity blocks no change"),
        ("Locked", ConditionStatus.FALSE, "Clear", "no lock or hold blocks a change"),
        ("Frozen", ConditionStatus.FALSE, "Clear", "not frozen"),
    ]


@pytest.mark.parametrize(
    ("replicas", "change", "summary", "message"),
    [
        (2, {}, "Reconciling", "1 VM to create"),
        (3, {}, "Reconciling", "2 VMs to create"),
        (
            1,
            {"provisioning_state": ProvisioningState.CREATING, "created_at": NOW},
            "Reconciling",
            "changes to 1 VM in progress",
        ),
        (1, {"power_state": PowerState.STOPPED}, "Stalled", "no changes planned or in progress"),
        (1, {"health": Health.UNHEALTHY}, "NotReady", "no changes planned or in progress"),
        (1, {}, "Ready", "no changes planned or in progress"),
    ],
)
def test_summary(replicas: int, change: dict[str, Any], summary: str, message: str) -> None:
    """The summary depends on planned changes, changes in progress and VMs that are not running."""
    status = status_of(a_fleet(replicas), [a_member(1, **change)])
    assert (status.summary, condition(status, "Reconciling").message) == (summary, message)


@pytest.mark.parametrize(
    ("over", "ready", "reconciling", "message"),
    [
        ({}, "AsDesired", "NothingToDo", "no changes planned or in progress"),
        (
            {"installing": ("web-000001",)},
            "NotAsDesired",
            "UnderWay",
            "changes to 1 VM in progress",
        ),
        ({"creating": ("web-000001",)}, "NotAsDesired", "UnderWay", "changes to 1 VM in progress"),
        (
            {"deleting": ("web-000002",), "installing": ("web-000001",)},
            "NotAsDesired",
            "UnderWay",
            "changes to 2 VMs in progress",
        ),
        (
            {"scale_set_deleting": True},
            "NotAsDesired",
            "UnderWay",
            "the scale set is being deleted",
        ),
        ({"desired": 2}, "NotAsDesired", "NothingToDo", "no changes planned or in progress"),
        ({"observed": 2}, "NotAsDesired", "NothingToDo", "no changes planned or in progress"),
    ],
    ids=["no changes", "extensions", "creation", "deletion", "set", "too few", "too many"],
)
def test_reasons_of_ready_and_reconciling(
    over: dict[str, Any], ready: str, reconciling: str, message: str
) -> None:
    """A fleet is Ready only with the desired VMs and all extensions, and Reconciling says what is in progress."""
    fleet, seen = a_fleet(1), observed([a_member(1)])
    status = compute_status(fleet, seen, replace(plan(fleet, seen, Memory(), NOW), **over))
    found = condition(status, "Reconciling")
    assert condition(status, "Ready").reason == ready
    assert (found.reason, found.message) == (reconciling, message)


def test_planned_steps_are_reported_first() -> None:
    """Planned steps are reported before changes that are in progress."""
    status = status_of(
        a_fleet(3), [a_member(1), a_member(2, provisioning_state=ProvisioningState.CREATING)]
    )
    found = condition(status, "Reconciling")
    assert (found.reason, found.status) == ("StepsPlanned", ConditionStatus.TRUE)
    assert condition(status, "Ready").reason == "NotAsDesired"


def test_deletion_is_in_progress() -> None:
    """VMs that are being deleted count as changes in progress, not as VMs of the fleet."""
    leaving = a_member(2, provisioning_state=ProvisioningState.DELETING)
    status = status_of(a_fleet(1), [a_member(1), leaving])
    assert condition(status, "Reconciling").message == "changes to 1 VM in progress"
    assert status.observed == 1


def test_waiting_for_capacity_is_blocked() -> None:
    """A change that becomes possible without manual action is Blocked, not Stalled."""
    memory = Memory((UnavailableOffering(None, D2S, None, LATER, "RegionFull"),))
    status = status_of(a_fleet(3), members_in({"1": 1}), memory)
    found = condition(status, "CapacityBlocked")
    assert (status.summary, found.status, found.reason) == (
        "Blocked",
        ConditionStatus.TRUE,
        "NoCapacity",
    )
    words = "no Regular capacity for Standard_D2s_v5 (RegionFull) (and 1 more)"
    assert found.message == words


@pytest.mark.parametrize(
    ("fleet", "there", "changes", "name", "reason"),
    [
        (a_fleet(0), 1, {"locks": [a_lock("web-000001")]}, "Locked", "Locked"),
        (a_fleet(0), 1, {"locks": None}, "Locked", "LocksUnreadable"),
        (a_fleet(1), 0, {"locks": [Lock(LockLevel.READ_ONLY, REF.id)]}, "Locked", "Locked"),
        (
            a_fleet(1),
            0,
            {"catalog": a_catalog({"standardDSv5Family": (0, 0)})},
            "QuotaBlocked",
            "Quota",
        ),
    ],
)
def test_permanent_blocker_stalls(
    fleet: Fleet, there: int, changes: dict[str, Any], name: str, reason: str
) -> None:
    """A change that needs manual action is Stalled, with the message of the condition it belongs to."""
    status = status_of(fleet, members_in({"1": there}), **changes)
    stalled, found = condition(status, "Stalled"), condition(status, name)
    assert status.summary == "Stalled"
    assert (stalled.reason, stalled.message) == (reason, found.message)
    assert found.status is ConditionStatus.TRUE


def test_waiting_for_approval_stalls() -> None:
    """A deletion that waits for approval is Stalled, even if steps are planned."""
    status = status_of(a_fleet(1), members_in({"1": 20}))
    assert (status.summary, condition(status, "Stalled").reason) == ("Stalled", "ApprovalNeeded")


def test_quorum_is_a_frozen_reason() -> None:
    """A deletion that the quorum guard stops is shown in the condition Frozen."""
    members = [a_member(1), a_member(2), a_member(3, provisioning_state=ProvisioningState.CREATING)]
    found = condition(status_of(a_fleet(1, quorum=Quorum()), members), "Frozen")
    assert (found.status, found.reason) == (ConditionStatus.TRUE, "Quorum")


@pytest.mark.parametrize(
    ("there", "placement", "truth", "reason"),
    [
        ({"1": 2, "2": 1}, Placement(zones=("1", "2")), ConditionStatus.TRUE, "WithinSkew"),
        ({"1": 3, "2": 1}, Placement(zones=("1", "2")), ConditionStatus.FALSE, "SkewExceeded"),
        (
            {"1": 3, "2": 1},
            Placement(zones=("1", "2"), max_skew=2),
            ConditionStatus.TRUE,
            "WithinSkew",
        ),
        ({"1": 2}, Placement(zones=("1",)), ConditionStatus.TRUE, "WithinSkew"),
        ({"": 2}, Placement(fault_domains=1), ConditionStatus.UNKNOWN, "MaxSpreading"),
    ],
)
def test_spread_satisfied(
    there: dict[str, int], placement: Placement, truth: ConditionStatus, reason: str
) -> None:
    """The present skew is compared with the maximum; with max spreading it is Unknown."""
    fleet = a_fleet(sum(there.values()), placement=placement)
    found = condition(status_of(fleet, members_in(there)), "SpreadSatisfied")
    assert (found.status, found.reason) == (truth, reason)


@pytest.mark.parametrize(
    ("there", "placement", "sla"),
    [
        (
            EVEN,
            Placement(zones=("1", "2", "3")),
            Sla(99.99, "99.99 %; the failure of one zone affects at most 2 of 6 VMs", 2),
        ),
        (
            {"1": 3},
            Placement(zones=("1", "2")),
            Sla(None, "no SLA: it requires running VMs in at least two zones", 3),
        ),
        (
            {},
            Placement(zones=("1", "2")),
            Sla(None, "no SLA: no VM is ready", 0),
        ),
        (
            {"": 2},
            Placement(fault_domains=1),
            Sla(None, "SLA unknown: with max spreading Azure does not report where the VMs are", 2),
        ),
    ],
)
def test_sla_of_placement(there: dict[str, int], placement: Placement, sla: Sla) -> None:
    """The SLA depends on the zones that have VMs. There is none for an unknown placement."""
    fleet = a_fleet(sum(there.values()), placement=placement)
    assert status_of(fleet, members_in(there)).sla == sla


def test_sla_of_fault_domains() -> None:
    """With several fault domains the SLA is 99.95 %."""
    members = [a_member(n, None, fault_domain=n % 2) for n in range(1, 5)]
    fleet = a_fleet(4, placement=Placement(fault_domains=2))
    wanted = Sla(99.95, "99.95 %; the failure of one fault domain affects at most 2 of 4 VMs", 2)
    assert status_of(fleet, members).sla == wanted


def test_worst_pool_decides_about_the_sla() -> None:
    """A pool with one VM has no SLA, whatever the other pools have, and stopped VMs do not count."""
    pools = (a_pool(2, name="front"), a_pool(1, name="db"))
    members = [replace(one, pool="front") for one in members_in({"1": 1, "2": 1})]
    database = replace(a_member(9, "3"), pool="db")
    sla = status_of(a_fleet(pools=pools), [*members, database]).sla
    words = "no SLA: pool db: it requires running VMs in at least two zones"
    assert sla == Sla(None, words, 1)
    stopped = [
        with_instance(one, power_state=PowerState.STOPPED) if one.instance.zone != "1" else one
        for one in members_in(EVEN)
    ]
    words = "no SLA: it requires running VMs in at least two zones"
    assert status_of(a_fleet(6), stopped).sla == Sla(None, words, 2)


def test_spot_vms_have_no_sla() -> None:
    """Spot VMs have no SLA; in a mixed fleet the Regular VMs have one."""
    spot = [with_instance(one, priority=Priority.SPOT) for one in members_in(EVEN)]
    pool = a_pool(6, spot=Spot())
    assert (
        status_of(a_fleet(pools=(pool,)), spot).sla.words == "no SLA: Azure gives none for Spot VMs"
    )
    mixed = [*members_in({"1": 1, "2": 1}), *spot[-2:]]
    pool = a_pool(4, spot=Spot(base_regular=2))
    words = "99.99 % for the Regular VMs, none for Spot VMs; the failure of one zone affects at most 2 of 4 VMs"
    assert status_of(a_fleet(pools=(pool,)), mixed).sla == Sla(99.99, words, 2)


@pytest.mark.parametrize(
    ("over", "reason", "message"),
    [
        ({"tags": {"owner": "ana"}}, "Outdated", "web-000001 has another tag owner"),
        (
            {"placement": Placement(fault_domains=2)},
            "CannotBeChanged",
            (
                "the scale set has zones 1, 2, 3, which cannot be changed to 2 fault domains; correct "
                "spec.placement, or name another scale set in spec.azure.scaleSet"
            ),
        ),
    ],
)
def test_edits_that_do_not_reach_the_vms(over: dict[str, Any], reason: str, message: str) -> None:
    """A fleet does not match a spec whose new tags or placement its VMs do not have."""
    fleet, seen = a_fleet(1), observed([a_member(1)], placement=a_fleet(1).placement)
    edited = replace(fleet, **over)
    status = compute_status(edited, seen, plan(edited, seen, Memory(), NOW))
    words = f"1 VM ready, 1 desired; {message}"
    assert condition(status, "Ready") == Condition("Ready", ConditionStatus.FALSE, reason, words)
    assert (status.summary, condition(status, "Stalled").status) == ("Outdated", "False")


def test_suspended_fleet_is_compared_with_its_spec() -> None:
    """A suspended fleet is Ready if it matches its spec, and not if VMs are missing or were created from another template."""
    fleet = a_fleet(1, suspended=True)
    assert status_of(fleet, [a_member(1)]).summary == "Ready"
    assert status_of(fleet, []).summary == "NotReady"
    assert status_of(fleet, [replace(a_member(1), fingerprint="v1:older")]).summary == "Outdated"


def test_stopped_vms_stall() -> None:
    """VMs that only a person can start again make a fleet Stalled, and are named."""
    found = condition(
        status_of(a_fleet(1), [a_member(1, power_state=PowerState.STOPPED)]), "Stalled"
    )
    words = "web-000001 is stopped"
    assert (found.reason, found.message) == ("InstancesStopped", words)


def test_deletions_without_approval_are_not_in_progress() -> None:
    """A fleet that only waits for an approval is not Reconciling."""
    found = condition(status_of(a_fleet(1), members_in({"1": 20})), "Reconciling")
    words = "no changes are made before the plan is approved"
    assert (found.status, found.message) == (ConditionStatus.FALSE, words)


def test_unmanaged_vms_do_not_count() -> None:
    """Unmanaged VMs count neither as ready nor as observed."""
    foreign = a_member(9, owned=False, name="jumpbox")
    status = status_of(a_fleet(1), [a_member(1), foreign])
    assert (status.ready, status.observed, status.summary) == (1, 1, "Ready")


def test_max_spreading_is_explained() -> None:
    """With max spreading the condition says that the placement is unknown."""
    fleet = a_fleet(2, placement=Placement(fault_domains=1))
    found = condition(status_of(fleet, members_in({"": 2})), "SpreadSatisfied")
    assert found.message == "with max spreading Azure does not report where the VMs are"


def test_suspended_fleet_is_frozen() -> None:
    """A suspended fleet is Frozen, with an explanation."""
    found = condition(status_of(a_fleet(1, suspended=True), [a_member(1)]), "Frozen")
    words = "the fleet is suspended by its spec: it is observed but not changed"
    assert (found.status, found.reason, found.message) == (ConditionStatus.TRUE, "Suspended", words)


def test_missing_vms_are_counted_in_each_pool() -> None:
    """A pool that lacks VMs is not hidden by one with too many, and a suspended fleet misses none."""
    fleet = a_fleet(pools=(a_pool(3, name="front"), a_pool(1, name="db")))
    members = [replace(one, pool="front") for one in members_in({"1": 2, "2": 1, "3": 1})]
    assert status_of(fleet, members).missing == 1
    assert status_of(replace(fleet, suspended=True), members).missing == 0
