"""A template that lacks something creates no VM, and loses none that it would have to replace."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from controller.core import guard
from controller.core.model.observed import Memory
from controller.core.model.reasons import Reason
from controller.core.model.steps import Delete, Victim
from controller.core.plan import plan
from tests.harness.builders import NOW, a_fleet, a_member, observed
from tests.harness.running_fleet import NEW, RunningFleet, pools, quick, template, vm

LACKING = template(missing=["customData"])
DELETE_FIRST = quick(maxSurge=0, maxUnavailable=1)


@pytest.mark.parametrize("mended", [LACKING | {"customData": {"inline": "#!/bin/sh"}}, template()])
def test_creations_wait_for_a_person(mended: dict[str, Any]) -> None:
    """A scale-out waits until the field is added or its entry is removed."""
    fleet = RunningFleet()
    fleet.edit(replicas=4, template=LACKING)
    fleet.run(10)
    assert fleet.sent("create") == []
    assert {str(one.reason) for one in fleet.plan.blocked} == {"TemplateIncomplete"}
    assert "customData" in fleet.plan.blocked[0].detail
    fleet.edit(template=mended)
    fleet.until(lambda: len(fleet.serving) == 4)


@pytest.mark.parametrize(
    "more", [{"update": DELETE_FIRST}, {"update": quick(), "identity": {"keep": ["address"]}}]
)
def test_no_vm_is_given_up(more: dict[str, Any]) -> None:
    """Neither a request nor a rollout that deletes first takes a VM out of service."""
    fleet = RunningFleet(**more)
    fleet.edit(template=template(NEW, missing=["customData"]))
    fleet.ask(min(fleet.vms))
    fleet.run(30)
    assert fleet.sent("create", "delete", "drain") == []
    assert "the template lacks customData" in fleet.said


def test_evicted_vm_keeps_its_disks() -> None:
    """A deallocated Spot VM is not deleted while no other can take its place."""
    fleet = RunningFleet(spot={"evictionPolicy": "Deallocate"})
    fleet.edit(template=LACKING)
    fleet.evict(vm(1))
    fleet.run(30)
    assert fleet.sent("create", "delete") == []
    fleet.edit(template=template())
    fleet.until(lambda: fleet.names("delete") == [vm(1)])


def test_other_work_goes_on() -> None:
    """The incomplete pool gets a note and shrinks, and another pool grows."""
    fleet = RunningFleet(**pools(a=3, b=1))
    edited = pools(a=2, b=2)
    edited["pools"][0]["template"] = LACKING
    fleet.edit(**edited)
    assert "pool a: the template lacks customData" in " ".join(fleet.preview().plan.notes)
    fleet.until(lambda: [fleet.serving_by_pool()[name] for name in "ab"] == [2, 2])


def test_guard_refuses_creations() -> None:
    """The guard stops a plan that creates VMs from an incomplete template."""
    fleet, seen = a_fleet(1), observed()
    made = plan(fleet, seen, Memory(), NOW)
    lacking = replace(fleet, pools=(replace(fleet.pools[0], missing=("customData",)),))
    assert [one for one in guard.check(lacking, seen, made, NOW) if "incomplete" in one]


def test_guard_refuses_deletions() -> None:
    """The guard stops a plan that deletes an evicted VM for which the template can create no successor."""
    fleet, seen = a_fleet(1), observed([a_member(1, "1")])
    made = plan(fleet, seen, Memory(), NOW)
    lacking = replace(fleet, pools=(replace(fleet.pools[0], missing=("customData",)),))
    for reason in (Reason.EVICTED, Reason.SCALE_IN):
        step = Delete(reason, (Victim("web-000001", "why"),), inferred=False)
        said = " ".join(guard.check(lacking, seen, replace(made, steps=(step,)), NOW))
        assert ("incomplete" in said) is (reason is Reason.EVICTED)
