"""Voting groups that shrink while one of their voters is broken."""

from __future__ import annotations

from typing import Any

import pytest

from tests.harness.running_fleet import NEW, OLD, RunningFleet, pools, quick, template, vm

pytestmark = pytest.mark.slow

DRAIN = {"timeoutMinutes": 5}


@pytest.mark.parametrize("drain", [DRAIN, None])
@pytest.mark.parametrize("is_begun", [False, True])
def test_broken_voter_before_replaced_one(drain: object, *, is_begun: bool) -> None:
    """If three voters shrink to one, the broken one is deleted before a healthy one that a person wants replaced."""
    web = RunningFleet(quorum={}, drain=drain)
    web.ask(vm(1))
    if is_begun:
        web.one_pass()
    web.region.make_unhealthy(vm(3))
    web.edit(replicas=1)
    web.until(lambda: web.sent("delete"))
    assert web.names("delete") == [vm(3)]


@pytest.mark.parametrize("broken", [0, 1])
def test_broken_voter_before_drained_one(broken: int) -> None:
    """If a voter breaks while another is drained for a scale-in, the broken one is deleted first."""
    web = RunningFleet(quorum={}, drain=DRAIN)
    web.edit(replicas=1)
    web.until(lambda: web.sent("drain"))
    name = sorted(web.serving)[broken]
    web.region.make_unhealthy(name)
    web.until(lambda: web.sent("delete"))
    assert web.names("delete") == [name]


def test_successor_elsewhere_stops_a_move() -> None:
    """No voter is moved in one pool while the successor of a voter in another pool has the surge."""

    def spec(image: str, a: int, b: int) -> dict[str, Any]:
        found = pools(a=a, b=b)
        found["pools"][0]["template"] = template(image)
        return found

    web = RunningFleet(quorum={}, update=quick(maxSurge=1, steps=[]), **spec(OLD, 1, 2))
    web.pass_seconds = 5
    web.edit(**spec(NEW, 1, 2))
    web.until(lambda: web.sent("create"))
    # The VM that pool b has too many of counts as a second surge in the check of each request.
    web.edit(update=quick(maxSurge=2, steps=[]), **spec(NEW, 2, 1))
    web.until(lambda: len(web.sent("install")) == 2)
    web.edit(update=quick(maxSurge=1, steps=[]), **spec("3.0.0", 2, 1))
    web.one_pass()
    web.edit(**spec("3.0.0", 1, 2))
    web.run(0.2)
    assert web.names("create") == [vm(4), vm(5)]
