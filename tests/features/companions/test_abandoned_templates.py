"""VMs of an abandoned template that the load balancer cannot reach: they stand in for no other VM, but keep their votes and data."""

from __future__ import annotations

from dataclasses import replace
from itertools import product
from typing import Any

import pytest

from controller.core import guard
from controller.core.model.hooks import HookResult
from controller.core.model.reasons import Reason
from controller.core.model.steps import Delete, Victim
from providers.base import PowerOperation
from providers.simulated.world.companions import FailedProbe
from tests.harness.running_fleet import NEW, OLD, PASS_SECONDS, RunningFleet, quick, template, vm
from tests.harness.slot_fleet import SlotFleet, with_disks
from tests.harness.thorough import one_in

pytestmark = pytest.mark.slow

THIRD = "3.0.0"
KINDS: dict[str, dict[str, Any]] = {
    "plain": {},
    "quorum": {"quorum": {}},
    "admit": {"quorum": {"admit": "etcd"}},
    "identity": {"identity": {}},
    "both": {"identity": {}, "quorum": {"admit": "etcd"}},
}


class Abandoned:
    """Three VMs in a rollout whose ``count`` new VMs are healthy and fail the probe."""

    def __init__(
        self, kind: str, count: int, pass_seconds: int = PASS_SECONDS, **spec: Any
    ) -> None:
        has_slots = "identity" in KINDS[kind]
        self.kind, self.make = kind, with_disks if has_slots else template
        self.web = web = (SlotFleet if has_slots else RunningFleet)(
            {"etcd": HookResult.DONE},
            update=quick(progressDeadlineMinutes=30),
            **KINDS[kind],
            **spec,
        )
        web.pass_seconds = pass_seconds
        web.edit(template=self.make(NEW))
        web.until(lambda: web.images[NEW] == count)
        web.scenario(failed_probes=(FailedProbe(image=NEW),))
        web.run(6)
        if kind == "plain":
            web.missing = 3  # Without traffic, these VMs have no use.

    @property
    def reached(self) -> int:
        """The number of VMs that the load balancer sends connections to."""
        return sum(self.web.vms[name].image_version != NEW for name in self.web.serving)

    def finish(self, image: str, *, single_passes: bool = False) -> None:
        """Make passes until all VMs have this image. None may take a reachable VM that the floor needs."""
        web, floor = self.web, 2 if "identity" in KINDS[self.kind] else 3
        counts = [self.reached]

        def is_done() -> bool:
            counts.append(self.reached)
            assert counts[-1] >= min(counts[-2], floor), web.transcript()
            if single_passes:
                web.new_process()
            return web.images == {image: 3} and self.reached == 3

        web.until(is_done, 90)


@pytest.mark.parametrize(("kind", "count"), one_in(5, list(product(KINDS, (1, 2))), 2))
def test_second_edit_keeps_reachable_vms(kind: str, count: int) -> None:
    """E6: After a second edit, unreachable VMs are replaced first, voters and VMs with data one at a time."""
    fleet = Abandoned(kind, count)
    fleet.web.edit(template=fleet.make(THIRD))
    fleet.finish(THIRD)


def test_unused_successor_counts_as_surge() -> None:
    """No voter is moved for the quorum while the successor of a VM that has just lost its turn has the surge."""
    fleet = Abandoned("quorum", 2, pass_seconds=20)
    fleet.web.edit(template=fleet.make(THIRD))
    fleet.finish(THIRD)


def test_guard_lets_unreachable_vm_go() -> None:
    """The guard accepts the deletion of a VM that runs but gets no traffic, also if too few others run."""
    web = Abandoned("plain", 1).web
    web.by_hand(min(web.serving), PowerOperation.DEALLOCATE)
    web.command("undo")
    web.skip(2)
    report = web.one_pass()
    seen, step = report.observed, Delete(Reason.SCALE_IN, (Victim(vm(4), ""),), inferred=False)
    plan = replace(report.plan, steps=(step,))
    assert guard.check(web.fleet, seen, plan, seen.observed_at, report.memory) == ()
    assert "only 2 running VMs" in guard.check(web.fleet, seen, plan, seen.observed_at)[0]


@pytest.mark.parametrize(("kind", "count"), one_in(10, list(product(KINDS, (2, 1))), 4))
def test_undo_replaces_unreachable_vms(kind: str, count: int) -> None:
    """E6: `rollout undo` completes, also if the unreachable VMs are most of the voters."""
    fleet = Abandoned(kind, count)
    fleet.web.command("undo")
    fleet.finish(OLD)


@pytest.mark.parametrize(("single_passes", "kind"), one_in(10, list(product((True, False), KINDS))))
def test_unreachable_vm_stays_drained(kind: str, *, single_passes: bool) -> None:
    """E6: A drain hides the probe, and the VM is still deleted instead of being put back again and again."""
    fleet = Abandoned(kind, 2, drain={"timeoutMinutes": 2})
    fleet.web.edit(template=fleet.make(THIRD))
    fleet.finish(THIRD, single_passes=single_passes)


def test_held_unreachable_vm_is_reported() -> None:
    """E6: If a hold keeps an unreachable VM, so that no other can be spared, the rollout is stuck and names it."""
    fleet = Abandoned("identity", 1)
    (name,) = (name for name, one in fleet.web.vms.items() if one.image_version == NEW)
    fleet.web.hold(name)
    fleet.web.edit(template=fleet.make(THIRD))
    fleet.web.until(lambda: fleet.web.stalled, 20)
    assert f"{name} fails the probe of its backend pool, and cannot be replaced" in fleet.web.said


def test_recovered_vm_keeps_its_connections() -> None:
    """A VM that passes the probe again after its drain was only recorded is not drained below the floor."""
    web = Abandoned("plain", 1, drain={"timeoutMinutes": 2}).web
    web.by_hand(vm(2), PowerOperation.DEALLOCATE)
    web.edit(replicas=4)
    web.command("undo")
    web.until(lambda: (record := web.disruption_records.get(vm(4))) and record.drained_at, 10)
    web.scenario(failed_probes=())
    web.one_pass()
    assert vm(4) in web.serving
