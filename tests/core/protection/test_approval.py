"""Approval of large deletions by a token that fits one scale set and one spec."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core import guard
from controller.core.model import tags
from controller.core.model.observed import Memory
from controller.core.model.steps import Plan
from controller.core.plan import plan
from controller.core.protection import approval_tokens, approvals, limits
from controller.core.protection.approval_tokens import UsedApprovals
from controller.core.scaling import batches
from controller.spec.values import DeletionPolicy, Fleet, Limits
from providers.base import PowerState, Priority, ProvisioningState
from tests.harness.builders import NOW, REF, a_fleet, a_member, a_pool, members_in, observed


def shrunk(fleet: Fleet, there: int) -> Plan:
    """The plan for a fleet with ``there`` VMs."""
    return plan(fleet, observed(members_in({"1": there})), Memory(), NOW)


def test_scale_in_is_no_automatic_deletion() -> None:
    """VMs that are deleted because the spec wants fewer do not count against the limit of automatic deletions."""
    fleet = a_fleet(2, limits=Limits(max_delete=0))
    seen = observed(members_in({"1": 2, "2": 2, "3": 2}))
    made = plan(fleet, seen, Memory(), NOW)
    assert len(made.victims) == 4
    assert guard.check(fleet, seen, made, NOW) == ()


@pytest.mark.parametrize(
    ("there", "left", "asked"),
    [
        (10, 0, False),
        (11, 0, True),
        (36, 26, False),
        (37, 26, False),
        (36, 25, True),
        (100, 71, False),
        (100, 70, False),
        (100, 69, True),
        (1000, 699, True),
        (6, 6, False),
    ],
)
def test_large_deletion_asks_for_approval(there: int, left: int, asked: bool) -> None:
    """Deleting more than 30 % and more than 10 VMs needs an approval. The deletions are planned all the same."""
    made = shrunk(a_fleet(left), there)
    assert (made.approval is not None) == asked
    assert len(made.victims) == there - left


def test_approval_reason_has_numbers() -> None:
    """The reason has the number of VMs and the limits that it exceeds."""
    made = shrunk(a_fleet(5), 20)
    assert made.approval is not None
    words = "15 of 20 VMs would be deleted, which is more than 30 % and more than 10"
    assert (made.approval.why, made.approval.given) == (words, False)


@pytest.mark.parametrize(
    ("change", "of_text", "of_numbers"),
    [
        ({}, True, True),
        ({"source": "specs/web.yaml:3"}, True, True),
        ({"ref": replace(REF, name="WEB")}, True, True),
        ({"spec_digest": "1" * 64}, False, True),
        ({"pools": (a_pool(1),)}, True, False),
        ({"absent": True}, True, False),
        ({"ref": replace(REF, name="web2")}, False, False),
    ],
)
def test_token_fits_scale_set_and_numbers(
    change: dict[str, Any], of_text: bool, of_numbers: bool
) -> None:
    """A token is for one scale set and the numbers of VMs to be left; one of version 0.1.0 is for the spec's text."""
    fleet = a_fleet(0)
    for token, good in (
        (limits.approval_token(fleet), of_text),
        (approval_tokens.deletion_token(fleet), of_numbers),
    ):
        edited = replace(fleet, approval=f"other {token}", **change)
        approval = approvals.approval(edited, 11, 11, UsedApprovals(), NOW)
        assert approval is not None
        assert approval.given == good
        assert approval_tokens.is_token_of(edited, token) == good


@pytest.mark.slow
@pytest.mark.parametrize("token_of", [limits.approval_token, approval_tokens.deletion_token])
def test_approval_is_valid_once(token_of: Callable[[Fleet], str]) -> None:
    """A deletion may continue for a day under its approval. The same deletion later needs a new one."""
    fleet = a_fleet(0)
    fleet = replace(fleet, approval=token_of(fleet))

    def planned(there: int, tag: str, later: timedelta = timedelta(0)) -> Plan:
        seen = observed(members_in({"1": there}))
        assert seen.scale_set is not None
        scale_set = replace(seen.scale_set, tags={tags.APPROVED: tag})
        return plan(fleet, replace(seen, scale_set=scale_set), Memory(), NOW + later)

    def is_given(made: Plan) -> bool:
        return made.approval is not None and made.approval.given

    used = planned(60, "").approved
    assert is_given(planned(60, ""))
    assert is_given(planned(20, used, timedelta(hours=23)))
    assert planned(20, used).approved == ""
    assert not is_given(planned(20, used, timedelta(hours=25)))
    complete = planned(0, used).approved
    again = planned(60, complete)
    assert not is_given(again)
    assert again.approval is not None
    fleet = replace(fleet, approval=again.approval.token)
    assert is_given(planned(60, complete))


def test_completed_approval_ends_while_another_waits() -> None:
    """After a large deletion its approval ends, even if the VMs of a removed pool still wait for theirs."""
    used = {tags.APPROVED: approval_tokens.format_used(UsedApprovals(1, ("0" * 12,), NOW))}
    needed = approvals.approval(
        a_fleet(20), 0, 22, approval_tokens.parse(used[tags.APPROVED]), NOW, outside=2
    )
    value = approvals.new_tag_value(needed, used, NOW, complete=True)
    assert approval_tokens.parse(value).since is None
    assert approvals.new_tag_value(needed, used, NOW, complete=False) == ""


@pytest.mark.parametrize("cause", approval_tokens.Cause)
def test_token_is_recognized_after_many_approvals(cause: approval_tokens.Cause) -> None:
    """Each approval has another token, and the spec alone shows that it is for this fleet."""
    fleet, other = a_fleet(0), a_fleet(1)
    tokens = {approval_tokens.deletion_token(fleet, earlier, cause) for earlier in range(1000)}
    assert len(tokens) == 1000
    assert all(approval_tokens.is_token_of(fleet, token) for token in tokens)
    assert not any(approval_tokens.is_token_of(other, token) for token in tokens)


def test_tokens_are_recognized_quickly() -> None:
    """The daemon compares all tokens with all fleets in its event loop, so 3,000 comparisons take less than a second."""
    fleet = a_fleet(0)
    start = time.process_time()
    assert not any(approval_tokens.is_token_of(fleet, f"{number:012x}") for number in range(3000))
    assert time.process_time() - start < 1


@pytest.mark.parametrize("value", [None, "", "x", "x;y;z", "²;;"])
def test_invalid_record_is_no_approval(value: str | None) -> None:
    """An unreadable tag approves nothing."""
    assert approval_tokens.parse(value) == UsedApprovals()


def test_record_is_read_back() -> None:
    """The tag has the number of used approvals, the time and the last tokens."""
    used = UsedApprovals(14, tuple(f"{number:012x}" for number in range(12)), NOW)
    assert approval_tokens.parse(approval_tokens.format_used(used)) == used
    assert len(approval_tokens.format_used(used)) <= tags.VALUE_LIMIT


def test_token_stays_the_same_between_versions() -> None:
    """Users store tokens in specs, so the token of a spec must never change."""
    ref = replace(a_fleet(0).ref, name="WEB")
    assert limits.approval_token(a_fleet(0)) == "5ef14bdd5f0f"
    assert limits.approval_token(a_fleet(0, ref=ref)) == "5ef14bdd5f0f"


@pytest.mark.parametrize("token", [None, "", "yes", "0" * 12])
def test_wrong_token_deletes_nothing(token: str | None) -> None:
    """Without the right token no VM is deleted."""
    fleet = a_fleet(0, approval=token)
    assert batches.delete_batch(fleet, shrunk(fleet, 20)) == ()


def test_right_token_allows_deletion() -> None:
    """With the token from the plan the VMs are deleted in batches."""
    fleet = a_fleet(0)
    approved = replace(fleet, approval=limits.approval_token(fleet))
    assert len(batches.delete_batch(approved, shrunk(approved, 60))) == 50


def test_evicted_vms_need_no_approval() -> None:
    """Evicted VMs are deleted, as many as the limit allows, while the large deletion waits for its approval."""
    failed = [
        a_member(n, priority=Priority.SPOT, power_state=PowerState.DEALLOCATED)
        for n in range(100, 120)
    ]
    fleet = a_fleet(10)
    seen = observed([*members_in({"1": 30}), *failed])
    made = plan(fleet, seen, Memory(), NOW)
    assert made.approval is not None
    assert batches.delete_batch(fleet, made) == tuple(one.name for one in failed[:3])


def test_failed_creations_need_no_approval() -> None:
    """Failed creations that are certainly off do not make a scale-in to 0 a large one."""
    state = {"provisioning_state": ProvisioningState.FAILED, "power_state": PowerState.DEALLOCATED}
    failed = members_in({"1": 2}, first=100, created_at=NOW, **state)
    seen = observed([*members_in({"1": 9}), *failed])
    assert plan(a_fleet(0), seen, Memory(), NOW).approval is None


@pytest.mark.parametrize(
    "fleet", [a_fleet(0), a_fleet(9, absent=True, deletion_policy=DeletionPolicy.DELETE)]
)
def test_evicted_vms_count_in_the_total(fleet: Fleet) -> None:
    """The evicted VMs that a scale-in to 0 or a tombstone deletes are among the VMs that the approval measures it against."""
    evicted = members_in(
        {"1": 2}, first=100, priority=Priority.SPOT, power_state=PowerState.DEALLOCATED
    )
    made = plan(fleet, observed([*members_in({"1": 9}), *evicted]), Memory(), NOW)
    assert made.approval is not None
    assert made.approval.why.startswith("11 of 11 VMs")


def test_evicted_pool_is_a_small_share() -> None:
    """Emptying a pool of 11 evicted VMs beside 30 others needs no approval."""
    pools = (a_pool(30, name="steady"), a_pool(0, name="burst"))
    state = {"priority": Priority.SPOT, "power_state": PowerState.DEALLOCATED}
    steady = (replace(member, pool="steady") for member in members_in({"1": 30}))
    burst = (replace(member, pool="burst") for member in members_in({"1": 11}, first=100, **state))
    made = plan(a_fleet(pools=pools), observed([*steady, *burst]), Memory(), NOW)
    assert made.approval is None


def test_evicted_vms_add_to_earlier_deletions() -> None:
    """Deleting 11 evicted VMs five minutes after 10 others, of 47 in all, needs approval."""
    pools = (a_pool(26, name="steady"), a_pool(0, name="burst"))
    state = {"priority": Priority.SPOT, "power_state": PowerState.DEALLOCATED}
    steady = (replace(member, pool="steady") for member in members_in({"1": 26}))
    burst = (replace(member, pool="burst") for member in members_in({"1": 11}, first=100, **state))
    seen = observed([*steady, *burst])
    record = {tags.SCALED_IN: f"36;{(NOW - timedelta(minutes=5)).isoformat()};;"}
    seen = replace(seen, scale_set=replace(seen.scale_set, tags={**seen.scale_set.tags, **record}))
    assert plan(a_fleet(pools=pools), seen, Memory(), NOW).awaits_approval


def test_pools_count_together() -> None:
    """The deletions of all pools together decide whether an approval is needed."""
    pools = (a_pool(1, name="linux"), a_pool(1, name="windows"))
    members = [
        replace(member, pool=pool.name)
        for first, pool in zip((1, 8), pools, strict=True)
        for member in members_in({"1": 7}, first=first)
    ]
    made = plan(a_fleet(pools=pools), observed(members), Memory(), NOW)
    assert made.approval is not None
    assert made.approval.why.startswith("12 of 14 VMs")


@pytest.mark.parametrize(("replicas", "ends"), [(5, False), (6, True)])
def test_approval_continues_while_its_deletion_waits(replicas: int, *, ends: bool) -> None:
    """A pass in which no VM can be deleted ends an approval only if the spec has other numbers by then."""
    used = UsedApprovals(1, (approval_tokens.deletion_token(a_fleet(5)),), NOW)
    seen = observed(members_in({"1": 30}), locks=None)
    assert seen.scale_set is not None
    scale_set = replace(seen.scale_set, tags={tags.APPROVED: approval_tokens.format_used(used)})
    made = plan(a_fleet(replicas), replace(seen, scale_set=scale_set), Memory(), NOW)
    assert bool(made.approved) is ends
