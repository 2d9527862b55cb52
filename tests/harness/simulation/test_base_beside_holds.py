"""The simulation accepts the successor of a drained VM of the Regular base, whatever surplus its pool has to keep."""

from __future__ import annotations

from dataclasses import replace

import pytest

from controller.core.model import tags
from controller.spec.values import Action
from providers.simulated.world.scenario import ForeignEdit
from tests.harness.simulation.bugs.scripts import quiet_options, set_replicas
from tests.harness.simulation.event_loop import pass_time
from tests.harness.simulation.spec_traits import Traits
from tests.harness.simulation.world import World, failure_report, simulate

pytestmark = pytest.mark.slow


def test_base_successor_beside_held_surplus() -> None:
    """Two held Spot VMs in a pool that wants one VM do not make the Regular successor one too many."""
    regular: list[str] = []

    async def script(world: World) -> None:
        ref = world.refs[0]
        set_replicas(world, web=4)
        await pass_time(400)
        base, other, *spot = sorted(world.checker.members(ref), key=lambda vm: vm.priority)
        world.events.request(Action.DRAIN, ref, base.name)
        await pass_time(300)
        world.region.delete_one(ref, other.name)
        for vm in spot:
            world.actors.edit_vm(vm, ForeignEdit(0, vm.name, {tags.HOLD: "owner=ops"}))
        set_replicas(world, web=1)
        await pass_time(400)
        world.events.request(Action.REPLACE, ref, base.name)
        await pass_time(400)
        regular.extend(vm.name for vm in world.checker.members(ref) if vm.priority == "Regular")

    traits = Traits(spot="Delete", health=True, drain={"timeoutMinutes": 1})
    result = simulate(0, replace(quiet_options(1600.0), traits=traits), script)
    assert result.ok, failure_report(result)
    assert regular == ["web-000005"]
