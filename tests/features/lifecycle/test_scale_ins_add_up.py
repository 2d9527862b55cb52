"""Scale-ins that are large together need an approval, whatever successors come and go between them."""

from __future__ import annotations

import pytest

from controller.core.model import tags
from controller.core.protection import large_removal
from tests.harness.running_fleet import NEW, RunningFleet, quick

pytestmark = pytest.mark.slow


def test_kept_successors_hide_no_scale_in() -> None:
    """Two scale-ins are added up, although the first deletes successors that a higher count had just kept."""
    web = RunningFleet(
        replicas=12, update=quick(maxSurge="100%", steps=[]), drain={"timeoutMinutes": 1}
    )
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": "all"}])
    web.until(lambda: len(web.vms) == 24)
    web.edit(operations=None, replicas=24)
    web.one_pass()
    for replicas in (18, 12):
        web.edit(replicas=replicas)
        web.run(8)
    assert (len(web.vms), web.stalled) == (18, "ApprovalNeeded")


def test_successors_hide_no_scale_in_from_others() -> None:
    """Other fleets add a scale-in to their own, although the rollout has created successors since."""
    web = RunningFleet(replicas=12, update=quick(maxSurge=4, steps=[]), drain={"timeoutMinutes": 5})
    web.edit(NEW)
    web.until(lambda: len(web.vms) == 16)
    web.edit(replicas=8)
    web.until(lambda: len(web.vms) == 8)
    web.until(lambda: len(web.vms) == 12)
    seen = web.preview().observed
    assert large_removal.removal_of(web.fleet, seen, frozenset(), seen.observed_at).removed == 4


def test_unused_substitutes_hide_no_scale_in() -> None:
    """Two scale-ins are added up, although a withdrawn operation has left its substitutes between them."""
    web = RunningFleet(replicas=30, update=quick(maxSurge=4, steps=[]), drain={"timeoutMinutes": 5})
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": "all"}])
    web.until(lambda: len(web.vms) == 34)
    web.edit(replicas=20)
    web.until(lambda: tags.SCALED_IN in web.tags)
    web.run(1)
    web.until(lambda: len(web.vms) == 24)
    web.edit(operations=None)
    web.until(lambda: not web.disruption_records)
    web.edit(replicas=16, drain=None)
    web.forget()
    web.run(8)
    assert (web.names("drain", "delete"), web.stalled) == ([], "ApprovalNeeded")


def test_successors_enlarge_no_later_edit() -> None:
    """A scale-in during a rollout records the size of the fleet without its successors, whose VMs no edit removes."""
    drain = {"timeoutMinutes": 5}
    web = RunningFleet(replicas=12, update=quick(maxSurge=4, steps=[]), drain=drain)
    web.edit(NEW)
    web.until(lambda: len(web.vms) == 16)
    web.edit(replicas=8)
    web.until(lambda: tags.SCALED_IN in web.tags)
    assert web.tags[tags.SCALED_IN].startswith("12;")


def test_drained_originals_hide_no_scale_in() -> None:
    """Two scale-ins are added up, although the first drains VMs whose successors a higher count had just kept."""
    web = RunningFleet(replicas=20, update=quick(maxSurge=4, steps=[]), drain={"timeoutMinutes": 1})
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": "all"}])
    web.until(lambda: len(web.vms) == 24)
    originals = list(web.disruption_records)
    web.edit(operations=None, replicas=24)
    web.one_pass()
    for replicas in (16, 12):
        web.edit(replicas=replicas, scaleIn={"remove": originals})
        web.run(10)
    assert (len(web.vms), web.stalled) == (16, "ApprovalNeeded")


def test_drained_originals_are_recorded() -> None:
    """A scale-in of six VMs is recorded, although three of them have successors that a higher count had just kept."""
    web = RunningFleet(
        replicas=12, update=quick(maxSurge="100%", steps=[]), drain={"timeoutMinutes": 1}
    )
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": "all"}])
    web.until(lambda: len(web.vms) == 24)
    originals = sorted(web.disruption_records)[:3]
    web.edit(operations=None, replicas=24)
    web.one_pass()
    for replicas in (18, 12):
        web.edit(replicas=replicas, scaleIn={"remove": originals})
        web.run(8)
    assert (len(web.vms), web.stalled) == (18, "ApprovalNeeded")
