"""A voting group keeps its majority when several kinds of work meet."""

from __future__ import annotations

import pytest

from controller.core.disruption import power
from controller.core.model import tag_values, tags
from controller.core.plan import observe_context
from controller.spec.values import Action
from tests.harness.running_fleet import RunningFleet, pools, vm

pytestmark = pytest.mark.slow

QUORUM = {"zoneLossSafe": "Warn"}


def voters(**spec: object) -> RunningFleet:
    """A voting group whose floor is left to the test."""
    web = RunningFleet(quorum=QUORUM, **spec)
    web.missing = 9
    return web


def refusal(web: RunningFleet, name: str, action: Action) -> str:
    """Return why a command refuses an action."""
    seen = web.preview()
    context = observe_context(web.fleet, seen.observed, seen.memory, web.region.clock.now)
    member = next(one for one in seen.observed.members if one.name == name)
    return power.refusal(context, member, action)


def test_no_restart_beside_a_deletion() -> None:
    """A scale-in from four voters to three and a restart are not sent together, which would leave two of four."""
    web = voters(replicas=4)
    web.ask(vm(2), action=Action.RESTART)
    web.one_pass()
    web.edit(replicas=3)
    web.converge(30)
    (deletion,), (restart,) = web.sent("delete"), web.sent("restart")
    assert abs(deletion.minute - restart.minute) >= 0.5, web.transcript()


@pytest.mark.parametrize("quorum", [QUORUM, None])
def test_request_outlasts_a_scale_in(quorum: object) -> None:
    """A restart that is requested during the drain of a scale-in is not forgotten, and interrupts no drain of a voter."""
    web = RunningFleet(
        replicas=6, quorum=quorum, placement={"zones": ["1"]}, drain={"timeoutMinutes": 5}
    )
    web.missing = 9
    web.edit(replicas=5)
    web.until(lambda: web.sent("drain"))
    leaving, name = web.names("drain")[0], min(web.serving)
    web.ask(name, action=Action.RESTART)
    web.converge(60)
    assert {"restart", "delete"} & set(web.kinds(name)), web.transcript()
    assert quorum is None or web.kinds(leaving) == ["drain", "delete"]


def test_voters_of_a_removed_pool_count() -> None:
    """No voter is restarted if, with the unhealthy ones of a removed pool, only two of five would be left."""
    spec = pools(a=3, b=2)
    spec["pools"][1]["sizes"] = ["Standard_D4s_v5"]
    web = voters(**spec)
    web.edit(pools=spec["pools"][:1])
    for serial in (4, 5):
        web.region.make_unhealthy(vm(serial))
    web.run(2)
    said = refusal(web, vm(1), Action.RESTART)
    web.ask(vm(1), action=Action.RESTART)
    web.run(5)
    assert (web.requests, "majority" in said) == ([], True)


def test_drained_voter_may_still_vote() -> None:
    """A voter that a person has drained is not restarted while another one is unhealthy."""
    web = voters()
    web.ask(vm(1), action=Action.DRAIN)
    web.run(4)
    web.region.make_unhealthy(vm(2))
    web.run(2)
    said = refusal(web, vm(1), Action.RESTART)
    web.ask(vm(1), action=Action.RESTART)
    web.run(5)
    assert (web.kinds(vm(1)), "majority" in said) == (["drain"], True)


def test_no_restart_beside_a_removed_pool() -> None:
    """The last voter of a removed pool is not deleted in the pass that restarts one of the three others."""
    spec = pools(a=3, b=1)
    spec["pools"][1]["sizes"] = ["Standard_D4s_v5"]
    web = voters(**spec)
    web.edit(pools=spec["pools"][:1])
    web.ask(vm(2), action=Action.RESTART)
    web.one_pass()
    web.approve()
    web.converge(30)
    (deletion,), (restart,) = web.sent("delete"), web.sent("restart")
    assert abs(deletion.minute - restart.minute) >= 0.5, web.transcript()


def test_drained_voters_are_scaled_in() -> None:
    """Two of three voters that a person has drained with ``--force`` are deleted by a scale-in to one."""
    web = voters()
    web.write_tags(
        web.tags
        | {
            tags.LEAVING: " ".join(
                f"{one}a/x@{tag_values.format_time(web.region.clock.now)}" for one in (1, 2)
            )
        }
    )
    web.run(3)
    assert web.serving == {vm(3)}
    web.edit(replicas=1)
    web.run(1)
    if web.plan.awaits_approval:
        web.approve()
    web.converge(30)
    assert list(web.vms) == [vm(3)]
