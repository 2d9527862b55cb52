"""The check of large edits during a migration that is approved."""

from __future__ import annotations

from dataclasses import replace
from functools import partial

import pytest

from controller.core.protection import approvals
from tests.harness.simulation.bugs.bug import Bug, apply_bug
from tests.harness.simulation.bugs.scripts import commit, count_members, quiet_options, set_replicas
from tests.harness.simulation.bugs.serving_vms import NO_GUARD
from tests.harness.simulation.event_loop import pass_time
from tests.harness.simulation.people import People
from tests.harness.simulation.spec_traits import Traits
from tests.harness.simulation.world import World, failure_report, simulate

pytestmark = pytest.mark.slow

_TRAITS = Traits(health=True, migration=True, update={"maxSurge": "100%", "perHour": 1})
_OPTIONS = quiet_options(800.0, replicas=16, traits=_TRAITS)
_NO_APPROVAL = Bug("no edit is large", ((approvals, "judged_removal", lambda _: 0), NO_GUARD))


async def _edits(world: World, between: int, *, is_broken: bool = False) -> None:
    """Approve a migration from 16 VMs to 3, and then ask for ``between`` and for 2 without an approval."""
    set_replicas(world, web=3)
    await pass_time(30)
    People(world).approve_specs()
    await pass_time(200)
    assert count_members(world, "web") == 3
    world.desired["web"] = replace(world.desired["web"], approval="")
    set_replicas(world, web=between)
    await pass_time(250)
    assert count_members(world, "web") == between
    with apply_bug(_NO_APPROVAL if is_broken else Bug("none", ())):
        set_replicas(world, web=2)
        await pass_time(200)
    desired = world.desired["web"]
    world.desired["web"] = replace(desired, traits=replace(desired.traits, update={"maxSurge": 4}))
    commit(world)


@pytest.mark.parametrize("between", [3, 15])
def test_edits_during_an_approved_migration(between: int) -> None:
    """A small edit needs no further approval, and a large one waits for it."""
    result = simulate(0, _OPTIONS, partial(_edits, between=between))
    assert result.ok, failure_report(result)


def test_large_edit_of_new_vms_is_found() -> None:
    """The approval of a migration does not cover the deletion of 13 of the fleet's 15 VMs."""
    result = simulate(0, _OPTIONS, partial(_edits, between=15, is_broken=True))
    assert "for an edit from 15 VMs to 2" in str(result.record.violations)
