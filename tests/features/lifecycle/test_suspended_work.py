"""Creations or deletions are suspended after a replacement or a restart has got its additional VM."""

from __future__ import annotations

from datetime import timedelta
from typing import Any

import pytest

from tests.features.lifecycle.test_protection_reads import CLOSED
from tests.harness.running_fleet import NEW, RunningFleet, quick, vm

pytestmark = pytest.mark.slow

WORK: dict[str, dict[str, Any]] = {
    "rollout": {"image": NEW},
    "restart": {"operations": [{"id": "once", "do": "Restart", "members": [vm(1)]}]},
}


def _suspend(web: RunningFleet, process: str) -> None:
    until = (web.region.clock.now + timedelta(minutes=30)).isoformat()
    web.edit(suspend=[{"process": process, "owner": "ops", "reason": "audit", "until": until}])


@pytest.mark.parametrize("process", ["create", "delete"])
@pytest.mark.parametrize("after", ["create", "drain"])
@pytest.mark.parametrize(("work", "needed"), [("rollout", 3), ("restart", 1)])
def test_additional_vm_is_kept(process: str, after: str, work: str, needed: int) -> None:
    """Both VMs serve during the suspension, and afterwards the work goes on with the VM that it has."""
    web = RunningFleet(update=quick(0), drain={"timeoutMinutes": 5} if after == "drain" else None)
    web.edit(**WORK[work])
    web.until(lambda: web.sent(after))
    _suspend(web, process)

    web.run(25)

    assert (len(web.serving), web.stalled) == (4, None)
    assert web.names("delete", "restart") == []
    web.converge()
    assert len(web.sent("create")) == needed


@pytest.mark.parametrize("process", ["create", "delete"])
@pytest.mark.parametrize("work", ["rollout", "request"])
def test_report_is_that_of_unbegun_work(process: str, work: str) -> None:
    """Suspended work has the same verdict and conditions whether or not it has its successor."""

    def reported(*, has_begun: bool) -> object:
        web = RunningFleet(update=quick(0))
        if work == "request":
            web.ask(vm(1))
        else:
            web.edit(NEW)
        if has_begun:
            web.until(lambda: web.sent("create"))
        _suspend(web, process)
        web.run(15)
        return web.last.verdict, {found.type: found.status for found in web.last.status.conditions}

    assert reported(has_begun=True) == reported(has_begun=False)


@pytest.mark.parametrize("wait", ["suspension", "window"])
def test_named_vm_goes_while_its_work_waits(wait: str) -> None:
    """A scale-in takes the VM of ``scaleIn.remove`` at once, although its replacement has begun and has to wait."""
    web = RunningFleet(update=quick(0))
    web.edit(NEW)
    web.until(lambda: web.sent("create"))
    if wait == "window":
        web.edit(update=quick(0, windows=CLOSED))
    else:
        _suspend(web, "create")
    web.run(5)

    web.edit(replicas=2, scaleIn={"remove": [vm(1)]})
    web.run(10)

    assert (vm(1) in web.vms, len(web.serving)) == (False, 2)


def test_rollout_names_the_last_suspension() -> None:
    """A rollout that two suspensions stop waits until the later one ends."""
    web = RunningFleet(update=quick(0))
    ends = {"create": "2098-01-01", "delete": "2099-01-01"}
    why = {"owner": "ops", "reason": "audit"}
    web.edit(NEW, suspend=[{"process": name, "until": end, **why} for name, end in ends.items()])
    web.run(3)
    assert (web.rollout.until.year, web.rollout.waits.split()[0]) == (2099, "deletions")
