"""The daemon reads the metric of ``scaleIn.idleFirst`` for each pool."""

from __future__ import annotations

from dataclasses import replace

from providers.base import LockLevel
from tests.harness.simulation.bugs.scripts import quiet_options
from tests.harness.simulation.event_loop import pass_time
from tests.harness.simulation.spec_traits import Traits
from tests.harness.simulation.world import World, failure_report, simulate


def test_jobs_of_a_renamed_pool() -> None:
    """The jobs of VMs are known while locks keep them from getting the new name of their pool."""
    known: list[str] = []

    async def script(world: World) -> None:
        ref, desired = world.refs[0], replace(world.desired["web"], replicas=2, shares=(1, 1))
        world.actors.commit_spec(desired)
        await pass_time(900)
        for vm in world.checker.members(ref):
            world.region.add_lock(LockLevel.READ_ONLY, vm.id, vm.name)
        world.actors.commit_spec(replace(desired, has_renamed_pool=True))
        await pass_time(600)
        known.extend(world.controllers.last_reports(ref)[0].observed.jobs.members)

    traits = Traits(pools=2, health=True, workers=True, drain={"timeoutMinutes": 1})
    result = simulate(0, replace(quiet_options(1600.0), traits=traits), script)
    assert result.ok, failure_report(result)
    assert len(known) == 2
