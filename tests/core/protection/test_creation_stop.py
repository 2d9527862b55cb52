"""Too many failed creations that cannot be deleted stop all creations."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core.model.observed import Memory
from controller.core.model.reasons import Blocked, Prevented
from controller.core.model.steps import Plan
from controller.core.plan import plan
from controller.spec.values import Limits, Override
from providers.base import PowerState, Priority, ProvisioningState
from tests.harness.builders import NOW, a_fleet, a_lock, a_member, a_pool, members_in, observed

WORDS = "the creation of {} VMs failed, and they cannot be deleted; no VM is created until they are deleted"
FAILED: dict[str, Any] = {
    "provisioning_state": ProvisioningState.FAILED,
    "power_state": PowerState.STOPPED,
    "created_at": NOW - timedelta(minutes=5),
}


def planned(
    failed: int, *, frozen: bool = False, state: dict[str, Any] = FAILED, **over: Any
) -> Plan:
    """The plan for a fleet that lacks one of three VMs, with locked VMs in a state."""
    members = [*members_in({"1": 1, "2": 1}), *(a_member(10 + n, **state) for n in range(failed))]
    locks = [a_lock(member.name) for member in members]
    return plan(a_fleet(3, **over), observed(members, locks=locks), Memory((), frozen), NOW)


@pytest.mark.parametrize(
    ("failed", "frozen", "stops"),
    [
        (0, False, False),
        (3, False, False),
        (4, False, True),
        (0, True, False),
        (2, True, False),
        (3, True, True),
    ],
)
def test_creations_stop_and_resume(failed: int, frozen: bool, stops: bool) -> None:
    """Creations stop if more of them failed than VMs are desired, and resume when one less is left."""
    made = planned(failed, frozen=frozen)
    assert (len(made.creates), made.overshoot_frozen) == (0 if stops else 1, stops)


def test_limit_of_the_spec_can_be_higher() -> None:
    """The number of failed creations also has to exceed ``limits.overshoot``."""
    assert len(planned(9, limits=Limits(overshoot=9)).creates) == 1
    assert planned(10, limits=Limits(overshoot=9)).creates == ()


def test_stopped_creation_is_reported() -> None:
    """The missing VM is reported as blocked, and a note has the same text."""
    made = planned(4)
    assert Blocked(Prevented.OVERSHOOT, WORDS.format(4)) in made.blocked
    assert made.notes[0] == WORDS.format(4)


@pytest.mark.parametrize(
    "state", [{}, {"priority": Priority.SPOT, "power_state": PowerState.DEALLOCATED}]
)
def test_other_vms_stop_no_creation(state: dict[str, Any]) -> None:
    """Neither evicted VMs nor a surplus of running VMs in another pool stop creations."""
    pools = (a_pool(0, name="old"), a_pool(1, name="new"))
    members = [replace(a_member(n, **state), pool="old") for n in range(1, 9)]
    locks = [a_lock(member.name) for member in members]
    made = plan(a_fleet(pools=pools), observed(members, locks=locks), Memory(), NOW)
    assert len(made.creates) == 1


@pytest.mark.parametrize(
    ("guard", "hours", "creates"),
    [("overshoot", 1, 1), ("overshoot", 0, 0), ("meltdown", 1, 0)],
)
def test_overshoot_guard_can_be_overridden(guard: str, hours: int, creates: int) -> None:
    """An override in the spec allows creations until it ends, and a note says so."""
    override = Override(guard, "ops", NOW + timedelta(hours=hours))
    made = planned(4, limits=Limits(overrides=(override,)))
    assert len(made.creates) == creates
    words = f"{WORDS.format(4).partition(';')[0]}; the overshoot guard is overridden in the spec"
    assert (words in made.notes) == bool(creates)
