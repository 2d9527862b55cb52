"""Each safety rule detects a plan that breaks it."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core.model import tags
from controller.core.model.observed import Memory, Observed, Serials
from controller.core.model.reasons import Reason
from controller.core.model.steps import Create, Delete, DeleteSet, Plan, Tag, Victim
from controller.core.plan import plan
from controller.spec.values import (
    DeletionPolicy,
    Fleet,
    Hold,
    Placement,
    Process,
    Suspension,
)
from providers.base import LockLevel, Priority, ProvisioningState
from tests.harness import invariants
from tests.harness.builders import (
    D2S,
    NOW,
    a_fleet,
    a_lock,
    a_member,
    a_pool,
    a_scale_set,
    members_in,
    observed,
)

SIX = members_in({"1": 3, "2": 2, "3": 1})
SMALL, LARGE = a_fleet(5), a_fleet(7)
GONE = ("web-000001",)


def a_plan(fleet: Fleet, **changes: Any) -> tuple[Fleet, Observed, Plan]:
    seen = observed(SIX)
    return fleet, replace(seen, **changes), plan(fleet, seen, Memory(), NOW)


def first(**fields: Any) -> dict[str, Any]:
    """Return an observation in which the first VM is changed; ``fields`` are those of the member or the instance."""
    member = SIX[0]
    own = {name: value for name, value in fields.items() if hasattr(member, name)}
    rest = {name: value for name, value in fields.items() if name not in own}
    other = replace(member, instance=replace(member.instance, **rest), **own)
    return {"members": (other, *SIX[1:])}


def a_create(name: str = "web-000007", zone: str | None = "3", **over: Any) -> Create:
    return replace(
        Create(name, "", zone, None, D2S, Priority.REGULAR, Reason.SCALE_OUT, "because"), **over
    )


def broken_by(fleet: Fleet, seen: Observed, made: Plan) -> list[str]:
    """Return the names of the rules that a plan breaks."""
    found = invariants.violations(fleet, seen, made)
    return sorted({words.partition(":")[0] for words in found})


@pytest.mark.parametrize("fleet", [SMALL, LARGE, a_fleet(6), a_fleet(0)])
def test_plans_break_no_rule(fleet: Fleet) -> None:
    """Plans of the planner break no rule."""
    assert broken_by(*a_plan(fleet)) == []


@pytest.mark.parametrize(
    ("check", "fleet", "changes"),
    [
        (
            "only_managed_vms_deleted foreign_vms_unchanged scale_in_keeps_replicas",
            SMALL,
            first(owned=False),
        ),
        ("locked_vms_stay", SMALL, {"locks": (a_lock("WEB-000001"),)}),
        ("locked_vms_stay", SMALL, {"locks": (a_lock("web-000001", LockLevel.READ_ONLY),)}),
        ("unknown_locks_block_deletions", SMALL, {"locks": None}),
        ("held_vms_stay", SMALL, first(hold=Hold("ops", ""))),
        ("held_vms_stay", replace(SMALL, holds={"WEB-000001": Hold("ops", "")}), {}),
        ("protected_vms_stay", SMALL, first(protected=True)),
        (
            "pending_serials_stay",
            SMALL,
            {"serials": Serials(1, 9), "scale_set": a_scale_set(9, 1)},
        ),
        (
            "victims_are_unique scale_in_keeps_replicas",
            SMALL,
            first(provisioning_state=ProvisioningState.DELETING),
        ),
        ("names_are_new", LARGE, {"serials": Serials(8, 8)}),
    ],
)
def test_changed_observation(check: str, fleet: Fleet, changes: dict[str, Any]) -> None:
    """A plan made from another observation breaks the rules about the difference."""
    made = plan(replace(fleet, holds={}), observed(SIX), Memory(), NOW)
    seen = replace(observed(SIX), **changes)
    assert broken_by(fleet, seen, made) == sorted(check.split())


@pytest.mark.parametrize(
    ("check", "fleet", "steps"),
    [
        ("no_surplus_vms skew_is_reachable", a_fleet(6), (a_create(),)),
        ("names_are_new", LARGE, (a_create("WEB-000001"),)),
        ("names_are_new", a_fleet(8), (a_create(), a_create())),
        ("domains_are_allowed", LARGE, (a_create(zone="4"),)),
        ("domains_are_allowed", LARGE, (a_create(zone=None),)),
        (
            "domains_are_allowed",
            replace(LARGE, placement=Placement(zones=("1", "2", "3"), excluded=frozenset({"3"}))),
            (a_create(),),
        ),
        (
            "scale_in_keeps_replicas skew_is_reachable",
            a_fleet(6),
            (Delete(Reason.SCALE_IN, (Victim("web-000001", "because"),), inferred=False),),
        ),
        (
            "only_managed_vms_deleted",
            SMALL,
            (Delete(Reason.SCALE_IN, (Victim("web-000099", "because"),), inferred=False),),
        ),
        ("foreign_vms_unchanged", a_fleet(6), (Tag("legacy", {}, Reason.ADOPT, "because"),)),
    ],
)
def test_changed_steps(check: str, fleet: Fleet, steps: tuple[Any, ...]) -> None:
    """A plan with changed steps breaks the rules about them."""
    _, seen, made = a_plan(fleet)
    assert broken_by(fleet, seen, replace(made, steps=steps)) == sorted(check.split())


DELETE_VM = Delete(Reason.TOMBSTONE, (Victim("web-000001", "because"),), inferred=False)
DELETE_SET = DeleteSet(Reason.TOMBSTONE, "because")
ABSENT = a_fleet(6, absent=True, deletion_policy=DeletionPolicy.DELETE)
SUSPENDED = (Suspension(Process.DELETE, "ana", "audit", NOW + timedelta(hours=1)),)


@pytest.mark.parametrize(
    ("check", "fleet", "minutes", "steps"),
    [
        ("", ABSENT, 11, (DELETE_VM,)),
        ("fleet_deletion_needs_tombstone", ABSENT, 9, (DELETE_VM,)),
        ("fleet_deletion_needs_tombstone", replace(ABSENT, spec_digest="1" * 64), 11, (DELETE_VM,)),
        ("fleet_deletion_needs_tombstone", replace(ABSENT, absent=False), 11, (DELETE_VM,)),
        ("fleet_deletion_needs_tombstone", ABSENT, 11, (DELETE_SET,)),
        (
            "fleet_deletion_needs_tombstone suspensions_are_respected",
            replace(ABSENT, suspended=True),
            11,
            (DELETE_VM,),
        ),
        ("suspensions_are_respected", replace(ABSENT, suspensions=SUSPENDED), 11, (DELETE_VM,)),
        ("suspensions_are_respected", replace(ABSENT, pools=LARGE.pools), 11, (a_create(),)),
    ],
)
def test_fleet_deletion(check: str, fleet: Fleet, minutes: int, steps: tuple[Any, ...]) -> None:
    """Deleting a fleet too early, without a tombstone or during a suspension breaks a rule."""
    mark = f"{(NOW - timedelta(minutes=minutes)).isoformat()};{'0' * 16}"
    group = replace(a_scale_set(7), tags={tags.TOMBSTONE: mark})
    _, seen, made = a_plan(LARGE, scale_set=group)
    broken = broken_by(fleet, seen, replace(made, steps=steps))
    assert [one for one in broken if one != "skew_is_reachable"] == check.split()


def test_duplicate_victim() -> None:
    """Deleting a VM twice breaks a rule."""
    fleet, seen, made = a_plan(SMALL)
    assert made.victims == GONE
    assert broken_by(fleet, seen, replace(made, steps=made.steps * 2)) == ["victims_are_unique"]


def test_worse_skew() -> None:
    """Deleting a VM from the zone with the fewest VMs breaks the rule about the skew."""
    fleet, seen, made = a_plan(SMALL)
    spread = replace(made.spread, after={"1": 3, "2": 2, "3": 0}, skew_after=3)
    step = Delete(Reason.SCALE_IN, (Victim("web-000006", "because"),), inferred=False)
    assert broken_by(fleet, seen, replace(made, steps=(step,), spread=spread)) == [
        "skew_is_reachable"
    ]


def test_full_scale_set() -> None:
    """Adding a VM to a scale set with a thousand VMs breaks a rule."""
    foreign = [a_member(n, owned=False, name=f"other-{n}") for n in range(1000)]
    fleet = a_fleet(1)
    made = plan(fleet, observed(), Memory(), NOW)
    assert broken_by(fleet, observed(foreign, serials=Serials(1, 1)), made) == ["no_surplus_vms"]


def test_too_many_vms_in_pool() -> None:
    """Creating more VMs in a pool than it wants breaks a rule."""
    fleet = a_fleet(pools=(a_pool(1, name="linux"), a_pool(9, name="windows")))
    made = plan(fleet, observed(), Memory(), NOW)
    steps = tuple(replace(step, pool="linux") for step in made.creates)
    changed = replace(made, steps=steps)
    assert broken_by(fleet, observed(), changed) == ["no_surplus_vms"]
