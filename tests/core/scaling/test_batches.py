"""How many VMs one pass creates or deletes at a time."""

from __future__ import annotations

from dataclasses import replace

import pytest

from controller.core.model.observed import Memory
from controller.core.plan import plan
from controller.core.scaling.batches import create_waves, delete_batch
from providers.base import ProvisioningState
from tests.harness.builders import NOW, a_fleet, a_member, members_in, observed


@pytest.mark.parametrize(
    ("count", "waves"),
    [
        (0, ()),
        (1, (1,)),
        (2, (1, 1)),
        (10, (1, 2, 4, 3)),
        (150, (1, 2, 4, 8, 16, 32, 50, 37)),
        (-1, ()),
    ],
)
def test_waves_double(count: int, waves: tuple[int, ...]) -> None:
    """Creations are sent in waves that double up to 50."""
    assert create_waves(count) == waves


@pytest.mark.parametrize(("present", "batch"), [(3, 2), (51, 50), (200, 50)])
def test_batch_has_at_most_50_vms(present: int, batch: int) -> None:
    """One request deletes at most 50 VMs, in the order of the plan."""
    fleet = a_fleet(1, approval="")
    made = plan(fleet, observed(members_in({"1": present})), Memory(), NOW)
    approved = replace(made, approval=None)
    assert delete_batch(fleet, approved) == made.victims[:batch]


def test_one_batch_at_a_time() -> None:
    """No batch is sent while VMs are being deleted, because it could preempt the running one."""
    deleting = a_member(9, provisioning_state=ProvisioningState.DELETING)
    fleet = a_fleet(1)
    made = plan(fleet, observed([*members_in({"1": 3}), deleting]), Memory(), NOW)
    assert (len(made.victims), made.deleting) == (2, ("web-000009",))
    assert delete_batch(fleet, made) == ()


def test_rest_of_preempted_batch_is_planned_again() -> None:
    """The next plan deletes the victims that a preempted batch did not delete."""
    fleet, members = a_fleet(1), members_in({"1": 4})
    first = plan(fleet, observed(members), Memory(), NOW)
    deleted = first.victims[0]
    rest = [member for member in members if member.name != deleted]
    assert plan(fleet, observed(rest), Memory(), NOW).victims == first.victims[1:]
