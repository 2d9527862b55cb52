"""Which deletions of other fleets count towards a large removal."""

from __future__ import annotations

from dataclasses import replace

import pytest

from controller.core.model.observed import Memory, Removal
from controller.core.model.tags import LEAVING, REPLACES, SCALED_IN
from controller.core.plan import plan
from controller.core.protection.large_removal import removal_of
from controller.spec.values import DeletionPolicy
from tests.harness.builders import NOW, a_fleet, a_lock, a_member, a_pool, observed

GROUPS = frozenset({"subscription"})


@pytest.mark.parametrize(("locked", "removed"), [(0, 12), (4, 12), (12, 8), (20, 0)])
def test_locked_vms_are_not_removed(locked: int, removed: int) -> None:
    """A fleet of 20 VMs that should have 8 loses at most those without a lock."""
    members = [a_member(n) for n in range(1, 21)]
    seen = observed(members, locks=[a_lock(one.name) for one in members[:locked]])
    assert removal_of(a_fleet(8), seen, GROUPS, NOW).removed == removed


def test_replaced_vms_are_not_removed() -> None:
    """A fleet with an additional VM while another is replaced loses none, so other fleets need no approval."""
    seen = observed([a_member(n) for n in range(1, 4)])
    assert seen.scale_set is not None
    marked = replace(seen.scale_set, tags={**seen.scale_set.tags, LEAVING: "1a"})
    replacing = replace(seen, scale_set=marked)
    assert removal_of(a_fleet(2), replacing, GROUPS, NOW).removed == 0
    assert removal_of(a_fleet(1), replacing, GROUPS, NOW).removed == 1
    made = plan(a_fleet(2), replacing, Memory(), NOW)
    assert (len(made.victims), made.requested_deletions, made.scaled_in) == (1, 0, "")


@pytest.mark.parametrize(("replicas", "waits"), [(2, False), (1, True)])
def test_unused_successor_is_no_removal(replicas: int, *, waits: bool) -> None:
    """While another fleet loses many VMs, the successor of a VM that stays goes without an approval, but no VM of an edit."""
    members = [a_member(1), a_member(2), a_member(3, tags={REPLACES: "web-000001"})]
    seen = replace(observed(members), others=(Removal(GROUPS, 16, 15),))
    assert plan(a_fleet(replicas), seen, Memory(), NOW).awaits_approval is waits


def test_old_successor_hides_no_edit() -> None:
    """A replacement in one pool does not make up for a VM that an edit takes from another, whatever older tags say."""
    tagged = {2: {REPLACES: "web-000001"}, 3: {REPLACES: "web-000002"}}
    front = [replace(a_member(n, tags=tagged.get(n, {})), pool="front") for n in (1, 2, 3)]
    back = [replace(a_member(n), pool="back") for n in (4, 5)]
    seen = observed([*front, *back])
    assert seen.scale_set is not None
    marked = replace(seen.scale_set, tags={**seen.scale_set.tags, LEAVING: "2a"})
    seen = replace(seen, scale_set=marked, others=(Removal(GROUPS, 16, 15),))
    fleet = a_fleet(pools=(a_pool(2, name="front"), a_pool(1, name="back")))
    assert plan(fleet, seen, Memory(), NOW).awaits_approval


def test_removed_pool_holds_no_other_fleet() -> None:
    """VMs whose pool is missing in the spec are kept, so they do not count, unless the fleet is deleted."""
    front = [replace(a_member(n), pool="front") for n in range(1, 9)]
    old = [replace(a_member(n), pool="db", fingerprint="v1:db") for n in range(9, 21)]
    fleet, seen = a_fleet(pools=(a_pool(8, name="front"),)), observed([*front, *old])
    assert removal_of(fleet, seen, GROUPS, NOW).removed == 0
    deleted = replace(fleet, absent=True, deletion_policy=DeletionPolicy.DELETE)
    assert removal_of(deleted, seen, GROUPS, NOW).removed == 20


@pytest.mark.parametrize("state", ["is_frozen", "suspended"])
def test_pause_approves_nothing(state: str) -> None:
    """A deletion that waits as part of a large removal still waits after a freeze or a suspension, when the other fleets are done."""
    fleet, seen = a_fleet(2), observed([a_member(n) for n in range(1, 7)])
    assert seen.scale_set is not None
    waiting = plan(fleet, replace(seen, others=(Removal(GROUPS, 12, 10),)), Memory(), NOW)
    written = {**seen.scale_set.tags, SCALED_IN: waiting.scaled_in}
    seen = replace(seen, scale_set=replace(seen.scale_set, tags=written))
    assert plan(fleet, seen, Memory(), NOW).awaits_approval
    assert plan(replace(fleet, **{state: True}), seen, Memory(), NOW).scaled_in == ""


@pytest.mark.parametrize(("replicas", "removed"), [(2, 0), (1, 1)])
def test_unused_successor_holds_no_other_fleet(replicas: int, removed: int) -> None:
    """The successor of a VM that stays is not among the deletions that other fleets add to their own, but a VM of an edit is."""
    seen = observed([a_member(1), a_member(2), a_member(3, tags={REPLACES: "web-000001"})])
    assert removal_of(a_fleet(replicas), seen, GROUPS, NOW).removed == removed
