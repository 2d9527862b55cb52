"""Tags of VMs, plans rejected by the guard, and dry runs."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from controller.core.model.observed import Memory
from controller.core.model.reasons import Reason
from controller.core.model.steps import Create
from controller.core.plan import plan
from controller.engine.converge import EndReason
from controller.engine.execute.instance_requests import instance_request
from controller.engine.execute.outcome import ExecutionContext
from controller.engine.execute.steps import execute
from controller.engine.observe.fleet import observe_fleet
from controller.engine.pass_report import Verdict
from providers.base import Priority
from tests.engine.reconcile_setup import (
    A_WHILE,
    a_provider,
    all_passes,
    converged_provider,
    one_pass,
    run,
    summarize,
    web,
)
from tests.harness.builders import D2S, REF
from tests.harness.crash import live_members

if TYPE_CHECKING:
    from controller.engine.execute.steps import Execution
    from providers.base import InstanceRequest


def test_adoption_tags_are_written() -> None:
    """A VM named in ``adopt`` gets the tags of the fleet and is counted from the next observation on."""
    provider = converged_provider(web(2))
    provider.region.create(REF, _foreign("found-vm"))
    provider.region.clock.advance(A_WHILE)
    report = one_pass(web(3, adopt=("found-vm",)), provider)
    assert summarize(report.outcomes)[0] == "tag found-vm +"
    again = one_pass(web(3, adopt=("found-vm",)), provider)
    assert again.plan is not None
    assert again.plan.observed >= 3


def _foreign(name: str) -> InstanceRequest:
    step = Create(f"{name}-000001", "", "1", None, D2S, Priority.REGULAR, Reason.SCALE_OUT, "")
    return replace(instance_request(web(1), step), name=name, tags={})


def test_broken_rule_refuses_the_plan() -> None:
    """A plan that breaks a safety rule is rejected as a whole."""
    provider = converged_provider(web(3))

    async def story() -> Execution:
        clock = provider.region.clock
        seen = await observe_fleet(web(4), provider, clock)
        made = plan(web(4), seen.observed, seen.memory, seen.observed.observed_at)
        twice = replace(made, steps=made.steps * 2)
        return await execute(
            ExecutionContext(web(4), seen.observed, twice, provider, clock), Memory()
        )

    done = run(story())
    assert done.outcomes == ()
    assert "web-000004 would be created 2 times" in done.violations
    assert len(live_members(provider.region, REF)) == 3


def test_dry_run_sends_nothing() -> None:
    """A dry run plans and changes nothing."""
    provider = converged_provider(web(3))
    before = provider.region.world.changes
    report = one_pass(web(9), provider, dry_run=True)
    assert report.plan is not None
    assert len(report.plan.creates) == 6
    assert (report.outcomes, report.verdict) == ((), Verdict.CHANGES)
    assert provider.region.world.changes == before


@pytest.mark.parametrize("word", ["suspended", "absent"])
@pytest.mark.parametrize("replicas", [0, 3, 6])
def test_suspended_fleet_is_not_changed(word: str, replicas: int) -> None:
    """A fleet that is suspended or no longer managed is observed, and nothing is written. It may not match its spec."""
    provider = a_provider()
    one_pass(web(3), provider)
    provider.region.clock.advance(A_WHILE)
    before = dict(provider.region.world.sets)
    done = run(all_passes(web(replicas, **{word: True}), provider))
    matches = word == "absent" or replicas == 3
    end = EndReason.CONVERGED if matches else EndReason.BLOCKED
    assert (done.end, done.rounds, done.reports[0].outcomes) == (end, 1, ())
    assert provider.region.world.sets == before
    assert len(live_members(provider.region, REF)) == 3


def test_pool_tags_precede_adoptions() -> None:
    """The VMs of a renamed pool get its tag before an adopted VM does, so that a crash in between loses none of them."""
    fleet = web(2)
    provider = converged_provider(replace(fleet, pools=(replace(fleet.pools[0], name="old"),)))
    provider.region.create(REF, _foreign("found-vm"))
    provider.region.clock.advance(A_WHILE)
    renamed = replace(fleet.pools[0], name="new", replicas=3)
    report = one_pass(replace(fleet, pools=(renamed,), adopt=("found-vm",)), provider)
    expected = ["tag web-000001 +", "tag web-000002 +", "tag found-vm +"]
    assert summarize(report.outcomes)[:3] == expected
