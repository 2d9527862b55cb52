"""Voting groups that shrink while one of their voters is broken."""

from __future__ import annotations

import pytest

from tests.harness.running_fleet import RunningFleet, vm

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
