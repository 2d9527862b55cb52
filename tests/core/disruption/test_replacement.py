"""VMs are replaced a few at a time, and each is deleted when enough others serve."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core import guard
from controller.core.context.memory_updates import after_observation
from controller.core.model import tags
from controller.core.model.observed import Member, Memory, Observed
from controller.core.model.reasons import Prevented, Reason
from controller.core.model.steps import Delete, Plan, Victim
from controller.core.plan import plan
from controller.spec.values import (
    Fleet,
    Placement,
    Process,
    Quorum,
    Repair,
    Share,
    Suspension,
    Update,
)
from providers.base import Health, PowerState, Priority, ProvisioningState
from tests.harness.builders import (
    NOW,
    a_catalog,
    a_fleet,
    a_lock,
    a_member,
    a_pool,
    members_in,
    observed,
)

SIX = members_in({"1": 2, "2": 2, "3": 2})
CREATING: dict[str, Any] = {
    "provisioning_state": ProvisioningState.CREATING,
    "power_state": PowerState.CREATING,
    "created_at": NOW - timedelta(minutes=1),
}


def with_records(seen: Observed, value: str) -> Observed:
    """The observation of a scale set whose tag has these records."""
    assert seen.scale_set is not None
    marked = replace(seen.scale_set, tags={**seen.scale_set.tags, tags.LEAVING: value})
    return replace(seen, scale_set=marked)


def plan_with(
    value: str, members: Sequence[Member] = SIX, fleet: Fleet | None = None, **over: Any
) -> Plan:
    """Plan for a fleet of six with these records. The guard must accept the plan."""
    fleet = fleet or a_fleet(pools=(a_pool(6),))
    seen = with_records(observed(members, **over), value)
    made = plan(fleet, seen, Memory(), NOW)
    assert guard.check(fleet, seen, made, NOW) == ()
    return made


def test_request_only_marks_a_vm() -> None:
    """L4: in the pass that marks a VM, nothing is created or deleted."""
    made = plan_with("3A 4A")
    assert (made.steps, made.leaving) == ((), "3a 4A")


def test_new_vm_comes_first() -> None:
    """L7: a marked VM is deleted only when another one serves in its place."""
    made = plan_with("3a")
    assert [(one.replaces, one.reason) for one in made.creates] == [("web-000003", Reason.ASKED)]
    assert [one.reason for one in made.waiting] == [Prevented.AVAILABILITY]
    starting = plan_with("3a", (*SIX, a_member(7, "2", **CREATING)))
    assert (starting.creates, starting.victims) == ((), ())
    serving = plan_with("3a", (*SIX, a_member(7, "2")))
    assert (serving.creates, serving.victims) == ((), ("web-000003",))


def test_surplus_vm_is_not_scaled_in() -> None:
    """L2: the VM that was created in addition is not deleted as one too many."""
    made = plan_with("3a", (*SIX, a_member(7, "2")))
    assert [step.reason for step in made.deletes] == [Reason.ASKED]


def test_guard_wants_a_record() -> None:
    """L3: a seventh VM, and the deletion of one for replacement, need the record in the tag."""
    fleet = a_fleet(pools=(a_pool(6),))
    seen = with_records(observed(SIX), "3a")
    made = plan(fleet, seen, Memory(), NOW)
    unmarked = with_records(observed(SIX), "3A")
    assert "the fleet would have 7 VMs; the spec wants 6" in guard.check(fleet, unmarked, made, NOW)
    deletion = Delete(Reason.ASKED, (Victim("web-000003", "test"),), inferred=False)
    deleting = replace(made, steps=(deletion,))
    found = guard.check(fleet, unmarked, deleting, NOW)
    assert "web-000003 would be replaced, but the scale set does not name it yet" in found


def test_tenth_of_a_pool_at_a_time() -> None:
    """L5: the records are stored, so all controllers together replace one VM in ten at a time."""
    members = members_in({"1": 7, "2": 7, "3": 7})
    every = " ".join(f"{serial}A" for serial in range(1, 22))
    fleet = a_fleet(pools=(a_pool(21),))
    made = plan_with(every, members, fleet)
    assert made.leaving is not None
    marked = [one for one in made.leaving.split() if one.endswith("a")]
    assert len(marked) == 3
    assert plan_with(made.leaving, members, fleet).leaving is None
    # Even if a user marks all by hand, three are replaced.
    assert len(plan_with(every.lower(), members, fleet).creates) == 3


def test_records_end_with_their_vms() -> None:
    """When a marked VM no longer exists, the next one is replaced."""
    assert plan_with("3a 4A", (*SIX[:2], *SIX[3:], a_member(7, "2"))).leaving == "4a"


def test_locked_vm_waits() -> None:
    """L19: a marked VM that gets a lock stays and counts again, and another one is replaced."""
    made = plan_with("3a 4A", locks=[a_lock("web-000003")])
    assert (made.steps, made.leaving) == ((), "3A 4a")


def test_unhealthy_vm_has_its_own_place() -> None:
    """L20: a VM that does not serve is marked beside one that does, although the budget has one place."""
    failing = replace(SIX[3], instance=replace(SIX[3].instance, health=Health.UNHEALTHY))
    assert plan_with("3a 4A", (*SIX[:3], failing, *SIX[4:])).leaving == "3a 4a"


def test_unhealthy_vm_does_not_wait() -> None:
    """A marked VM that does not serve is deleted while its successor is created."""
    failing = replace(SIX[3], instance=replace(SIX[3].instance, health=Health.UNHEALTHY))
    made = plan_with("4a", (*SIX[:3], failing, *SIX[4:]))
    assert (made.victims, len(made.creates)) == (("web-000004",), 1)


def test_broken_vm_does_not_stop_replacements() -> None:
    """If an unhealthy VM is not repaired, the others are replaced nevertheless, after the grace period."""
    failing = replace(SIX[0], instance=replace(SIX[0].instance, health=Health.UNHEALTHY))
    seen = with_records(observed((failing, *SIX[1:], a_member(7, "2"))), "4a")
    for minutes, victims in ((9, ()), (10, ("web-000004",))):
        memory = after_observation(Memory(), seen, NOW - timedelta(minutes=minutes))
        assert plan(a_fleet(6), seen, memory, NOW).victims == victims


@pytest.mark.parametrize("process", [Process.CREATE, Process.DELETE])
def test_suspension_stops_replacements(process: Process) -> None:
    """While creations or deletions are suspended, no VM is replaced."""
    pause = Suspension(process, "ana", "audit", NOW + timedelta(hours=1))
    fleet = a_fleet(pools=(a_pool(6),), suspensions=(pause,))
    made = plan_with("3a", fleet=fleet)
    assert (made.steps, made.leaving) == ((), "3A")


def test_evicted_successor() -> None:
    """L48: if the new VM is evicted before the old one is deleted, the old one serves on."""
    evicted = a_member(7, "2", priority=Priority.SPOT, power_state=PowerState.DEALLOCATED)
    made = plan_with("3a", (*SIX, evicted))
    assert "web-000003" not in made.victims
    assert len(made.creates) == 1


def test_evicted_vm_is_replaced_once() -> None:
    """L48: if a marked VM is evicted, only it is deleted."""
    evicted = a_member(3, "2", priority=Priority.SPOT, power_state=PowerState.DEALLOCATED)
    made = plan_with("3a", (*SIX[:2], evicted, *SIX[3:], a_member(7, "2")))
    assert made.victims == ("web-000003",)


def test_scale_in_beside_a_replacement() -> None:
    """If the number is lowered meanwhile, it is reached without another new VM."""
    made = plan_with("3a", fleet=a_fleet(pools=(a_pool(5),)))
    assert (made.creates, made.victims) == ((), ("web-000003",))


def test_withdrawn_request() -> None:
    """If the request is withdrawn, the new VM is deleted and not the one that was to be replaced."""
    successor = a_member(7, "3", tags={tags.REPLACES: "web-000003"})
    made = plan_with("", (*SIX, successor))
    assert made.victims == ("web-000007",)
    assert (
        made.deletes[0].victims[0].why
        == "it was created to replace web-000003, and is no longer needed"
    )


def test_caps_and_quota_leave_room() -> None:
    """L34: a fleet that fills its zones or its quota can replace VMs."""
    nine = members_in({"1": 3, "2": 3, "3": 3})
    capped = Placement(zones=("1", "2", "3"), max_per_domain=3)
    made = plan_with("3a", nine, a_fleet(pools=(a_pool(9),), placement=capped))
    assert len(made.creates) == 1
    full = plan_with("3a", catalog=a_catalog({"cores": (12, 12)}))
    assert (full.creates, full.victims) == ((), ("web-000003",))


def test_surplus_vms_leave_without_quota() -> None:
    """If a pool has more VMs than it should, marked ones are deleted although no VM can be created."""
    members = members_in({"1": 3, "2": 3, "3": 2})
    update = Update(max_surge=Share(3), max_unavailable=Share(0))
    fleet = a_fleet(pools=(a_pool(6),), update=update)
    full = a_catalog({"cores": (16, 16)})
    assert len(plan_with("1a 2a 4a", members, fleet, catalog=full).victims) == 2


def test_repair_respects_max_delete() -> None:
    """If an evicted VM is deleted in the same pass, an unhealthy one waits for the next."""
    failing = replace(SIX[0], instance=replace(SIX[0].instance, health=Health.UNHEALTHY))
    evicted = a_member(6, "3", priority=Priority.SPOT, power_state=PowerState.DEALLOCATED)
    fleet = a_fleet(pools=(a_pool(6),), repair=Repair(10))
    made = plan_with("1u", (failing, *SIX[1:5], evicted), fleet)
    assert made.victims == ("web-000006",)
    assert [one.reason for one in made.waiting] == [Prevented.MAX_DELETE]


def test_last_vm_waits_for_quota() -> None:
    """L34: a single VM with a quota for one is not deleted."""
    made = plan_with(
        "1a", SIX[:1], a_fleet(pools=(a_pool(1),)), catalog=a_catalog({"cores": (2, 2)})
    )
    assert made.steps == ()


def test_voters_change_one_by_one() -> None:
    """In a quorum fleet, a voter is deleted only when the new one serves."""
    three = members_in({"1": 1, "2": 1, "3": 1})
    fleet = a_fleet(pools=(a_pool(3),), quorum=Quorum())
    starting = plan_with("1a", (*three, a_member(4, "1", **CREATING)), fleet)
    assert starting.victims == ()
    assert plan_with("1a", (*three, a_member(4, "1")), fleet).victims == ("web-000001",)


def test_adopted_vm_only_on_request() -> None:
    """L47: an adopted VM is replaced if a person asks for it."""
    own = a_member(9, "1", name="db1", tags={tags.ADOPTED: "db1"})
    members = (*SIX[:5], replace(own, fingerprint=None))
    assert plan_with("db1:a", members).creates[0].replaces == "db1"


def test_released_fleets_keep_their_plans() -> None:
    """L1: without the tag, a plan has no sign of replacements."""
    made = plan(a_fleet(pools=(a_pool(6),)), observed(SIX), Memory(), NOW)
    assert (made.steps, made.leaving, made.replacing) == ((), None, ())


def test_marked_successor_remains_one() -> None:
    """A successor that is marked itself makes no surplus, so it keeps its mark and gets a successor of its own."""
    successor = a_member(4, "2", tags={tags.REPLACES: "web-000001"})
    members = (
        a_member(1, "1", health=Health.UNHEALTHY),
        a_member(2, "1"),
        a_member(3, "3"),
        successor,
    )
    fleet = a_fleet(pools=(a_pool(3),), update=Update(max_surge=Share(2)))
    made = plan_with("1a 4a", members, fleet)
    assert (made.leaving, [step.zone for step in made.creates]) == (None, ["2"])


def test_shared_place_gets_no_third_vm() -> None:
    """Of two marked VMs, the new one is for that whose place has no other VM yet. Otherwise it would seem to have its own later."""
    same_place = {tags.REPLACES: "web-000001"}
    members = [
        a_member(2, "1", tags=same_place),
        a_member(3, "1"),
        a_member(4, "2", tags=same_place, **CREATING),
    ]
    update = Update(max_surge=Share(2))
    made = plan_with("2a 3a", members, a_fleet(pools=(a_pool(2),), update=update))
    assert [step.replaces for step in made.creates] == ["web-000003"]
