"""VMs that have been unhealthy for a while are replaced, if the spec has ``repair``."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from datetime import timedelta

import pytest

from controller.core import guard
from controller.core.context.memory_updates import after_observation
from controller.core.model import tags
from controller.core.model.observed import Member, Memory
from controller.core.model.steps import Plan
from controller.core.plan import plan
from controller.spec.values import Fleet, Limits, Process, Repair, Suspension
from providers.base import Health
from tests.harness.builders import NOW, a_fleet, a_member, a_pool, members_in, observed

TEN_MINUTES = timedelta(minutes=10)


def failing(member: Member, **over: object) -> Member:
    """The VM with an application that does not answer."""
    return replace(member, instance=replace(member.instance, health=Health.UNHEALTHY, **over))


def fleet_of(replicas: int, **over: object) -> Fleet:
    """A fleet with repair after ten minutes."""
    return replace(a_fleet(pools=(a_pool(replicas),)), repair=Repair(10), **over)


def plan_after(
    minutes: int, members: Sequence[Member], fleet: Fleet | None = None, disruption_tag: str = ""
) -> Plan:
    """Plan for VMs whose health has been the same for this time. The guard must accept the plan."""
    fleet = fleet or fleet_of(len(members))
    seen = observed(members)
    assert seen.scale_set is not None
    set_tags = {**seen.scale_set.tags, tags.LEAVING: disruption_tag}
    seen = replace(seen, scale_set=replace(seen.scale_set, tags=set_tags))
    memory = after_observation(Memory(), seen, NOW - timedelta(minutes=minutes))
    made = plan(fleet, seen, after_observation(memory, seen, NOW), NOW)
    assert guard.check(fleet, seen, made, NOW) == ()
    return made


NINE = members_in({"1": 3, "2": 3, "3": 3})
ONE_FAILING = (failing(NINE[0]), *NINE[1:])


def test_unhealthy_vm_is_replaced() -> None:
    """After ten minutes the VM is marked; then a new one is created and the old one deleted."""
    assert plan_after(9, ONE_FAILING).leaving is None
    assert plan_after(10, ONE_FAILING).leaving == "1u"
    made = plan_after(11, ONE_FAILING, disruption_tag="1u")
    assert (made.victims, len(made.creates)) == (("web-000001",), 1)
    assert made.deletes[0].inferred


def test_recovered_vm_is_kept() -> None:
    """If the VM answers again before it is deleted, it is kept."""
    made = plan_after(11, NINE, disruption_tag="1u")
    assert (made.steps, made.leaving) == ((), "")


def test_without_repair_it_is_reported() -> None:
    """L1: without the block, unhealthy VMs are only reported."""
    fleet = a_fleet(pools=(a_pool(9),))
    made = plan_after(60, ONE_FAILING, fleet)
    assert (made.steps, made.leaving) == ((), None)
    assert any("web-000001 is unhealthy" in note for note in made.notes)


def test_common_cause_stops_repair() -> None:
    """While more than a fifth of the VMs are unhealthy, none is replaced."""
    members = (*(failing(one) for one in NINE[:3]), *NINE[3:])
    assert plan_after(60, members).leaving is None


def test_suspect_zone_is_left_alone() -> None:
    """L26: if half of the VMs of a zone are unhealthy, none of them is replaced."""
    many = members_in({"1": 4, "2": 8, "3": 8})
    members = (failing(many[0]), failing(many[1]), *many[2:])
    assert plan_after(60, members).leaving is None
    spread = (failing(many[0]), *many[1:4], failing(many[4]), *many[5:])
    assert plan_after(60, spread).leaving is not None


def test_new_vm_is_not_replaced_again() -> None:
    """A successor that is unhealthy, too, is replaced after an hour: probably the VM is not the cause."""
    more = {tags.REPLACES: "web-000099"}
    again = failing(a_member(10, "1"), tags=more, created_at=NOW - timedelta(minutes=50))
    members = (again, *NINE[1:])
    assert plan_after(30, members).leaving is None
    older = failing(again, created_at=NOW - timedelta(minutes=70))
    assert plan_after(30, (older, *NINE[1:])).leaving == "10u"


@pytest.mark.parametrize("over", [{"limits": Limits(max_delete=0)}, {"suspensions": ()}])
def test_limits_apply(over: dict[str, object]) -> None:
    """``maxDelete: 0`` and a suspension of repair keep the VM."""
    pause = Suspension(Process.REPAIR, "ana", "audit", NOW + TEN_MINUTES)
    over = {"suspensions": (pause,)} if "suspensions" in over else over
    assert plan_after(60, ONE_FAILING, fleet_of(9, **over)).leaving is None


def test_adopted_vm_is_kept() -> None:
    """An adopted VM may hold data, so it is only reported."""
    own = replace(a_member(10, name="db1", tags={tags.ADOPTED: "db1"}), fingerprint=None)
    assert plan_after(60, (failing(own), *NINE[1:])).leaving is None
