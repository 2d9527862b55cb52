"""An installation of patches that fails stops its operation, until a person has acted."""

from __future__ import annotations

import pytest

from providers.base import InstallPatches
from providers.simulated.world.scenario import PatchFault
from tests.harness.running_fleet import RunningFleet, quick, vm

pytestmark = pytest.mark.slow

PATCHES = {"id": "kernel-12", "do": "InstallPatches", "members": "all"}


@pytest.mark.parametrize(
    ("remedy", "patched"),
    [("new id", [1, 1, 2]), ("by hand", [1, 2]), ("replace", [1, 2]), ("remove", [1])],
)
def test_failed_patches_stop_the_operation(remedy: str, patched: list[int]) -> None:
    """No VM follows one whose patches have failed, also in a new process; it serves meanwhile, and each remedy ends the stop."""
    web = RunningFleet(replicas=2, update=quick(), drain={"timeoutMinutes": 1})
    web.scenario(failed_patches=(PatchFault(until=web.region.clock.elapsed + 900),))
    web.edit(operations=[PATCHES])
    web.run(20)
    web.new_process()
    web.run(2)
    assert (web.names("installPatches"), web.stalled) == ([vm(1)], "PatchesFailed")
    assert web.serving == set(web.vms) == {vm(1), vm(2)}
    assert "web-000001 was not fully patched" in web.said
    assert "Failed; 0 installed, 1 failed" in web.said
    if remedy == "by hand":
        web.by_hand(vm(1), InstallPatches("Linux"))
    elif remedy == "replace":
        web.ask(vm(1))
    else:
        web.edit(operations=[{**PATCHES, "id": "kernel-12b"}] if remedy == "new id" else None)
    web.converge()
    assert web.names("installPatches") == [vm(serial) for serial in patched]
