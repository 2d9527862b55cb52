"""While VMs exist that probably belong to the fleet, no others are created in their place."""

from __future__ import annotations

from dataclasses import replace

import pytest

from controller.core.model import tags
from controller.core.model.observed import Memory, Serials
from controller.core.model.reasons import Prevented
from controller.core.plan import plan
from providers.base import ProvisioningState
from tests.harness.builders import (
    NOW,
    a_fleet,
    a_member,
    a_pool,
    a_scale_set,
    members_in,
    observed,
)

THREE = {"1": 1, "2": 1, "3": 1}


def test_wiped_fleet_is_not_doubled() -> None:
    """If all VMs have lost their tags, nothing is created, and the plan names them."""
    lost = members_in(THREE, owned=False, tags={"cost-center": "4711"})
    made = plan(a_fleet(3), observed(lost), Memory(), NOW)
    assert made.steps == ()
    (blocked,) = made.blocked
    assert blocked.reason is Prevented.UNKNOWN_MEMBER
    assert blocked.detail == (
        "web-000001, web-000002, web-000003 probably belong to this fleet, but without its tags, so 3 VMs are not created "
        "in addition. Add them to spec.adopt, or set the tag evenkeel-owner to none on VMs that should not be managed"
    )


@pytest.mark.parametrize("replicas", [0, 1, 2])
def test_vms_without_tags_are_always_named(replicas: int) -> None:
    """If no VM is missing, the plan still names those that have lost their tags. It does not delete them."""
    seen = observed([*members_in({"1": 1, "2": 1}), a_member(3, "3", owned=False)])
    made = plan(a_fleet(replicas), seen, Memory(), NOW)
    assert "web-000003" not in made.victims
    (blocked,) = [one for one in made.blocked if one.reason is Prevented.UNKNOWN_MEMBER]
    assert blocked.detail.startswith(
        "web-000003 probably belongs to this fleet, but without its tags, so it is neither changed nor deleted. Add it"
    )


def test_other_missing_vms_are_created() -> None:
    """Only as many creations wait as VMs have lost their tags."""
    seen = observed([*members_in({"1": 1, "2": 1}), a_member(3, "3", owned=False)])
    made = plan(a_fleet(6), seen, Memory(), NOW)
    assert len(made.creates) == 3
    assert [one.reason for one in made.blocked] == [Prevented.UNKNOWN_MEMBER]


def test_moved_scale_set_is_not_doubled() -> None:
    """After a move to another resource group the owner tags no longer match; the VMs still count."""
    old = {tags.OWNER: "ek-0123456789abcdef", tags.SERIAL: "1"}
    made = plan(a_fleet(1), observed([a_member(1, owned=False, tags=old)]), Memory(), NOW)
    assert made.creates == ()


@pytest.mark.parametrize(
    "member",
    [
        a_member(1, owned=False, tags={tags.OWNER: "none"}),
        a_member(9, owned=False),
        a_member(1, name="jumpbox", owned=False),
        a_member(1, name="web-000001-copy", owned=False, tags={tags.SERIAL: "1"}),
        a_member(2, owned=False, tags={tags.SERIAL: "1"}),
        a_member(1, owned=False, provisioning_state=ProvisioningState.DELETING),
    ],
)
def test_other_vms_do_not_count(member: object) -> None:
    """Released VMs, copies, VMs with other names, and those that are being deleted block no creation."""
    seen = observed(scale_set=a_scale_set(5), serials=Serials(5, 5), members=(member,))
    made = plan(a_fleet(1), seen, Memory(), NOW)
    assert len(made.creates) == 1


def test_each_pool_counts_its_own() -> None:
    """A VM without tags blocks a creation only in the pool with its size or template."""
    pools = (a_pool(1, name="a"), a_pool(1, name="b"))
    lost = replace(a_member(1, owned=False), pool="b", fingerprint=None)
    made = plan(a_fleet(pools=pools), observed([lost]), Memory(), NOW)
    assert [one.pool for one in made.creates] == ["a"]


@pytest.mark.parametrize(("name", "created"), [("db1", 0), ("copy-of-db1", 1)])
def test_moved_adopted_vm_is_not_doubled(name: str, created: int) -> None:
    """After a move of the scale set, no VM is created in place of one that was adopted. A copy of it does not count."""
    found = {tags.OWNER: "ek-before-the-move", tags.FLEET: "web", tags.ADOPTED: "db1"}
    moved = a_member(name=name, owned=False, tags=found)
    assert len(plan(a_fleet(1), observed([moved]), Memory(), NOW).creates) == created


@pytest.mark.parametrize(("tagged", "waits"), [(8, True), (2, False)])
def test_lost_tags_make_no_edit_smaller(tagged: int, *, waits: bool) -> None:
    """An edit from 16 VMs to 2 needs its approval as soon as it deletes one, however many have lost their tags."""
    members = [a_member(serial, "1", owned=serial <= tagged) for serial in range(1, 17)]
    made = plan(a_fleet(2), observed(members), Memory(), NOW)
    assert made.awaits_approval is waits
