"""Creations or deletions are suspended after a replacement or a restart has got its additional VM."""

from __future__ import annotations

from datetime import timedelta
from typing import Any

import pytest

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
