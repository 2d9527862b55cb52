"""Adoption of VMs that were created outside Evenkeel."""

from __future__ import annotations

from dataclasses import replace

import pytest

from controller.core import guard
from controller.core.model import tags
from controller.core.model.observed import Member, Memory
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.snapshots import read_member
from controller.core.model.steps import Plan, Tag
from controller.core.plan import plan
from controller.core.scaling import batches
from controller.spec.values import SizeChoice
from providers.base import PowerState, Priority, ProvisioningState
from tests.harness.builders import (
    D2AS,
    NOW,
    REF,
    a_fleet,
    a_member,
    a_pool,
    a_scale_set,
    an_instance,
    members_in,
    observed,
)

UNMANAGED = a_member(9, name="legacy-1", owned=False)


@pytest.mark.parametrize("named", ["legacy-1", "LEGACY-1"])
def test_adopted_vm_gets_tags(named: str) -> None:
    """An adopted VM gets tags, but no template fingerprint."""
    made = plan(a_fleet(1, adopt=(named,)), observed([UNMANAGED]), Memory(), NOW)
    wanted = {
        tags.OWNER: tags.owner_mark(REF),
        tags.FLEET: "web",
        tags.POOL: None,
        tags.ADOPTED: "legacy-1",
    }
    why = "named in spec.adopt; this fleet manages it from now on"
    assert made.steps == (Tag("legacy-1", wanted, Reason.ADOPT, why),)
    assert (made.observed, made.unchanged) == (1, 0)


def test_adopted_vm_gets_pool_tag() -> None:
    """In a fleet with pools an adopted VM gets the tag of the pool with its size or template."""
    sizes = (SizeChoice(D2AS, 0),)
    pools = (a_pool(0, name="linux", sizes=sizes), a_pool(1, name="windows"))
    found = observed([replace(UNMANAGED, fingerprint=None)])
    made = plan(a_fleet(pools=pools, adopt=("legacy-1",)), found, Memory(), NOW)
    (step,) = made.steps
    assert isinstance(step, Tag)
    assert step.tags[tags.POOL] == "windows"


def test_unknown_name_is_reported() -> None:
    """A name in ``adopt`` that no VM has is reported if the scale set exists, and blocks nothing."""
    fleet = a_fleet(0, adopt=("legacy-7",))
    made = plan(fleet, observed(), Memory(), NOW)
    words = (
        "spec.adopt names legacy-7, but the scale set has no such VM; correct or remove the name"
    )
    assert (made.blocked, words in made.notes) == ((), True)
    assert plan(fleet, observed(exists=False, scale_set=None), Memory(), NOW).notes == ()


def test_adoption_happens_once() -> None:
    """If a VM is already managed, its name in ``adopt`` has no effect."""
    fleet = a_fleet(1, adopt=("legacy-1",))
    made = plan(fleet, observed([replace(UNMANAGED, owned=True)]), Memory(), NOW)
    assert (made.steps, made.blocked) == ((), ())


def test_deleting_vm_is_not_adopted() -> None:
    """A VM that is being deleted is not adopted."""
    deleting = a_member(
        9, name="legacy-1", owned=False, provisioning_state=ProvisioningState.DELETING
    )
    made = plan(a_fleet(0, adopt=("legacy-1",)), observed([deleting]), Memory(), NOW)
    assert made.steps == ()


def test_adoption_deletes_no_vm_without_approval() -> None:
    """If ``replicas`` has no room for an adopted VM, another one is deleted only after an approval and the adoption."""
    fleet = a_fleet(3, adopt=("legacy-1",))
    for is_owned in (False, True):
        joining = replace(UNMANAGED, owned=is_owned)
        seen = observed([*members_in({"1": 1, "2": 1, "3": 1}), joining])
        made = plan(fleet, seen, Memory(), NOW)
        assert made.approval is not None
        assert made.approval.why == (
            "1 of 4 VMs would be deleted, 1 of them because spec.adopt adds VMs; set spec.replicas to 4 to keep all"
        )
        assert batches.delete_batch(fleet, made) == ()
        assert guard.check(fleet, seen, made, NOW) == ()
        approved = replace(fleet, approval=made.approval.token)
        batch = batches.delete_batch(approved, plan(approved, seen, Memory(), NOW))
        assert len(batch) == (1 if is_owned else 0)


def test_scale_in_after_adoption_needs_no_approval() -> None:
    """When the name is removed from ``adopt``, a lower number of replicas is an ordinary scale-in."""
    seen = observed([*members_in({"1": 1, "2": 1, "3": 1}), replace(UNMANAGED, owned=True)])
    made = plan(a_fleet(3), seen, Memory(), NOW)
    assert (len(made.victims), made.approval) == (1, None)


def test_guard_checks_adoption() -> None:
    """The guard refuses to delete a VM for an adopted one without approval."""
    fleet = a_fleet(3, adopt=("legacy-1",))
    seen = observed([*members_in({"1": 1, "2": 1, "3": 1}), UNMANAGED])
    made = replace(plan(fleet, seen, Memory(), NOW), approval=None)
    words = ("1 VMs would be deleted for adopted ones without approval",)
    assert guard.check(fleet, seen, made, NOW) == words


def test_adopted_vm_counts() -> None:
    """An adopted VM counts towards the replicas, so no other is created."""
    fleet = a_fleet(3, adopt=("legacy-1",))
    seen = observed([*members_in({"2": 1, "3": 1}), UNMANAGED])
    made = plan(fleet, seen, Memory(), NOW)
    assert [type(step) for step in made.steps] == [Tag]


def test_scale_in_of_adopted_vm_is_blocked() -> None:
    """If no other VM can be deleted, the scale-in is blocked because the VM is being adopted."""
    made = plan(a_fleet(0, adopt=("legacy-1",)), observed([UNMANAGED]), Memory(), NOW)
    words = "it is being adopted in this pass"
    assert made.blocked == (Blocked(Prevented.NOT_OURS, words, "legacy-1"),)


def test_former_member_is_adopted_as_before() -> None:
    """A VM that Evenkeel created, and that lost its owner in a move of its scale set, is no adopted VM afterwards."""
    moved = a_member(3, owned=False, tags={tags.OWNER: "ek-old", tags.SERIAL: "3"})
    (step,) = plan(a_fleet(1, adopt=("web-000003",)), observed([moved]), Memory(), NOW).steps
    assert isinstance(step, Tag)
    assert tags.ADOPTED not in step.tags
    assert step.tags[tags.OWNER] == tags.owner_mark(REF)


@pytest.mark.parametrize(
    ("name", "more", "managed"),
    [
        ("web-000002", {tags.SERIAL: "2"}, True),
        ("web-000002-copy", {tags.SERIAL: "2"}, False),
        ("web-000007", {tags.SERIAL: "2"}, False),
        ("legacy-1", {tags.ADOPTED: "Legacy-1"}, True),
        ("legacy-2", {tags.ADOPTED: "legacy-1"}, False),
        ("web-000002-copy", {tags.SERIAL: "2", tags.ADOPTED: "web-000002-copy"}, True),
        ("legacy-1", {}, True),
    ],
)
def test_copied_vm_is_no_member(name: str, more: dict[str, str], *, managed: bool) -> None:
    """A VM that was copied with its tags is not managed until it is adopted under its own name."""
    found = {tags.OWNER: tags.owner_mark(REF), **more}
    assert read_member(REF, an_instance(name=name, tags=found)).owned is managed


def test_copy_costs_no_member() -> None:
    """A copied VM does not count, so no member is deleted for it."""
    marks = {tags.OWNER: tags.owner_mark(REF), tags.SERIAL: "2"}
    copy = read_member(REF, an_instance(name="web-000002-copy", tags=marks))
    made = plan(a_fleet(3), observed([*members_in({"1": 1, "2": 1, "3": 1}), copy]), Memory(), NOW)
    assert (made.steps, made.observed) == ((), 3)


@pytest.mark.parametrize(
    ("found", "managed"),
    [
        ({}, False),
        ({"Evenkeel-Owner": tags.owner_mark(REF)}, True),
        ({tags.OWNER: "ek-0000000000000000"}, False),
        ({tags.FLEET: "web"}, False),
        ({tags.OWNER: tags.owner_mark(REF)}, True),
        ({tags.OWNER: tags.owner_mark(replace(REF, name="WEB"))}, True),
        ({tags.OWNER: tags.owner_mark(replace(REF, name="other"))}, False),
    ],
)
def test_owner_tag_decides(found: dict[str, str], managed: bool) -> None:
    """Only the owner tag decides whether a VM is managed. It does not depend on the case of names."""
    assert read_member(REF, an_instance(tags=found)).owned == managed


def after_tags(member: Member, made: Plan) -> Member:
    (step,) = [one for one in made.steps if isinstance(one, Tag)]
    found = {name: value for name, value in {**member.instance.tags, **step.tags}.items() if value}
    return read_member(REF, replace(member.instance, tags=found))


def test_undone_adoption_deletes_nothing_without_approval() -> None:
    """If ``replicas`` had no room for an adopted VM, removing its name from ``adopt`` does not approve a deletion."""
    own = members_in({"1": 1, "2": 1, "3": 1})
    first = plan(a_fleet(3, adopt=("legacy-1",)), observed([*own, UNMANAGED]), Memory(), NOW)
    undone = plan(a_fleet(3), observed([*own, after_tags(UNMANAGED, first)]), Memory(), NOW)
    assert batches.delete_batch(a_fleet(3), undone) == ()
    assert (undone.awaits_approval, undone.approval.why) == (True, first.approval.why)


def test_adopted_vm_with_room_is_ordinary() -> None:
    """After ``replicas`` was raised for an adopted VM, a later scale-in needs no approval."""
    own, adopted = members_in({"1": 1, "2": 1, "3": 1}), UNMANAGED
    for fleet in (a_fleet(3, adopt=("legacy-1",)), a_fleet(4)):
        adopted = after_tags(adopted, plan(fleet, observed([*own, adopted]), Memory(), NOW))
    made = plan(a_fleet(3), observed([*own, adopted]), Memory(), NOW)
    assert (len(made.victims), made.approval) == (1, None)


def test_vm_of_another_fleet_counts_as_adopted() -> None:
    """A VM that Evenkeel created for another fleet is protected like any adopted VM."""
    found = {tags.OWNER: "ek-db", tags.FLEET: "db", tags.SERIAL: "3", tags.TEMPLATE: "v1:db"}
    other = read_member(REF, an_instance(name="db-000003", tags=found))
    made = plan(a_fleet(1, adopt=("db-000003",)), observed([other]), Memory(), NOW)
    assert after_tags(other, made).adopted


SURPLUS_TAGS = {tags.ADOPTED: "legacy-1", tags.SURPLUS: "true"}


@pytest.mark.parametrize(("known_below", "steps"), [(None, 0), (4, 1)])
def test_short_list_removes_no_surplus_tag(known_below: int | None, steps: int) -> None:
    """A VM that is missing in the list makes room for an adopted one only if it is known to be deleted."""
    adopted = a_member(2, "2", name="legacy-1", tags=SURPLUS_TAGS)
    seen = observed([a_member(1, "1"), a_member(3, "3"), adopted])
    assert len(plan(a_fleet(3), seen, Memory(all_known_below=known_below), NOW).steps) == steps


@pytest.mark.parametrize(("replicas", "waits"), [(2, False), (0, True)])
def test_evicted_adopted_vm_is_no_surplus(replicas: int, *, waits: bool) -> None:
    """An adopted VM that was evicted makes a scale-in wait for approval only if that deletes it."""
    adopted = a_member(
        4,
        name="legacy-1",
        tags=SURPLUS_TAGS,
        priority=Priority.SPOT,
        power_state=PowerState.DEALLOCATED,
    )
    seen = observed([*members_in({"1": 1, "2": 1, "3": 1}), adopted])
    made = plan(a_fleet(replicas), seen, Memory(), NOW)
    assert (made.awaits_approval, adopted.name in made.victims) == (waits, waits)


def test_second_adoption_needs_its_own_approval() -> None:
    """The approval of one adoption covers no later one, although no pass has seen the end of its deletion."""
    own, fleet = members_in({"1": 1, "2": 1, "3": 1}), a_fleet(3, adopt=("legacy-1",))
    seen = observed([*own, UNMANAGED])
    fleet = replace(fleet, approval=plan(fleet, seen, Memory(), NOW).approval.token)
    adopted = [*own, after_tags(UNMANAGED, plan(fleet, seen, Memory(), NOW))]
    first = plan(fleet, observed(adopted), Memory(), NOW)
    left = [one for one in adopted if one.name not in first.victims]

    def plan_with(member: Member, approved: str) -> Plan:
        scale_set = replace(a_scale_set(), tags={tags.APPROVED: approved})
        later = replace(observed([*left, member]), scale_set=scale_set)
        return plan(replace(fleet, adopt=("legacy-2",)), later, Memory(), NOW)

    other = a_member(8, name="legacy-2", owned=False)
    second = plan_with(other, first.approved)
    third = plan_with(after_tags(other, second), second.approved or first.approved)
    assert second.awaits_approval
    assert third.approval == second.approval
