"""The finished plan: spread before and after, and the time of the next observation."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core.context.pending_deletions import STUCK_AFTER
from controller.core.model.observed import Memory, Serials, UnavailableOffering
from controller.core.model.steps import Plan
from controller.core.plan import plan
from controller.core.requeue.next_observation import (
    ACTING_SECONDS,
    LONGEST_WAIT_SECONDS,
    SETTLING_SECONDS,
)
from controller.spec.values import Placement
from providers.base import ProvisioningState
from tests.harness.builders import D2S, NOW, a_fleet, a_member, members_in, observed

CREATING, DELETING = ProvisioningState.CREATING, ProvisioningState.DELETING


def planned(replicas: int, *members: Any, memory: Memory | None = None, **rules: Any) -> Plan:
    """The plan for these VMs in zones 1 to 3, with these placement rules."""
    placement = Placement(**{"zones": ("1", "2", "3"), **rules})
    fleet = a_fleet(replicas, placement=placement)
    return plan(fleet, observed(members, placement=placement), memory or Memory(), NOW)


def without_capacity(seconds: int) -> Memory:
    """A memory in which the region has no capacity for this many seconds."""
    return Memory(
        (UnavailableOffering(None, D2S, None, NOW + timedelta(seconds=seconds), "RegionFull"),)
    )


@pytest.mark.parametrize(
    "under_way",
    [
        a_member(2, "2", provisioning_state=CREATING, created_at=NOW),
        a_member(2, "2", provisioning_state=DELETING),
    ],
    ids=["a creation", "a deletion"],
)
def test_changes_in_progress_are_observed_soon(under_way: Any) -> None:
    """While a VM is being created or deleted, the next observation is soon."""
    replicas = 1 + (under_way.instance.provisioning_state is CREATING)
    made = planned(replicas, a_member(1), under_way)
    assert (made.steps, made.next_pass_seconds) == ((), SETTLING_SECONDS)
    assert made.creating + made.deleting == ("web-000002",)


def test_stuck_deletion_does_not_shorten_the_wait() -> None:
    """A stuck deletion is named in the plan and does not shorten the wait."""
    memory = Memory(deleting_since=(("web-000002", NOW - STUCK_AFTER),))
    made = planned(1, a_member(1), a_member(2, "2", provisioning_state=DELETING), memory=memory)
    assert (made.deleting, made.stuck) == ((), ("web-000002",))
    assert made.next_pass_seconds == LONGEST_WAIT_SECONDS


def test_plan_with_steps_waits_for_results() -> None:
    """After a plan with steps the next observation waits until Azure shows the results."""
    assert planned(1).next_pass_seconds == ACTING_SECONDS


@pytest.mark.parametrize(
    ("ends_in", "seconds"),
    [
        (1, SETTLING_SECONDS),
        (SETTLING_SECONDS, SETTLING_SECONDS),
        (120, 120),
        (3600, LONGEST_WAIT_SECONDS),
    ],
)
def test_end_of_blocker_sets_the_wait(ends_in: int, seconds: int) -> None:
    """The next observation takes place when a blocked change becomes possible, within limits."""
    made = planned(1, memory=without_capacity(ends_in))
    assert (made.steps, len(made.blocked)) == ((), 1)
    assert made.next_pass_seconds == seconds


def test_open_serial_is_observed_soon() -> None:
    """A reserved serial number without a VM is checked soon."""
    seen = replace(observed([a_member(1)]), serials=Serials(1, 3))
    assert plan(a_fleet(1), seen, Memory(), NOW).next_pass_seconds == SETTLING_SECONDS


def test_idle_fleet_has_the_longest_wait() -> None:
    """A fleet that matches its spec has the longest wait."""
    assert planned(1, a_member(1)).next_pass_seconds == LONGEST_WAIT_SECONDS


def test_too_few_domains_count_as_skew() -> None:
    """If there are fewer zones than ``minDomains``, the skew is measured from an empty zone."""
    report = planned(4, *members_in({"1": 2, "2": 2}), zones=("1", "2"), min_domains=3).spread
    assert (report.skew_before, report.skew_after, report.reachable_skew) == (2, 2, 2)


def test_weights_count_in_the_skew() -> None:
    """A zone with double weight and twice as many VMs causes no skew."""
    report = planned(3, *members_in({"1": 2, "2": 1}), zones=("1", "2"), weights={"1": 2}).spread
    assert (report.skew_before, report.skew_after) == (0, 0)


def test_vms_in_excluded_zones_are_separate() -> None:
    """VMs in an excluded zone are reported separately from the spread."""
    members = members_in({"1": 1, "2": 1, "3": 1})
    report = planned(3, *members, excluded=frozenset({"3"})).spread
    assert (report.before, report.after, report.outside) == (
        {"1": 1, "2": 1},
        {"1": 1, "2": 1},
        {"3": 1},
    )


@pytest.mark.parametrize(
    ("rules", "after"),
    [
        ({"zones": ("1", "2")}, {"1": 1, "2": 1}),
        ({"zones": (), "fault_domains": 2}, {"0": 1, "1": 1}),
        ({"zones": (), "fault_domains": 1}, {"region": 2}),
    ],
    ids=["zones", "fault domains", "max spreading"],
)
def test_spread_includes_new_vms(rules: dict[str, Any], after: dict[str, int]) -> None:
    """New VMs are counted in their zone or fault domain, or in the region with max spreading."""
    report = planned(2, **rules).spread
    assert (dict.fromkeys(after, 0), after) == (report.before, report.after)
