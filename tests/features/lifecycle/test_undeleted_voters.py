"""What else happens in a voting group while the first victim of a scale-in is still there."""

from __future__ import annotations

import pytest

from controller.core.model import tags
from controller.spec.values import Action
from providers.base import Health
from providers.operations import PowerOperation
from tests.harness.running_fleet import RunningFleet, pools, vm
from tests.harness.tangled_fleet import set_health
from tests.harness.watched_fleet import DENIED, SERVER_ERROR, WatchedFleet

pytestmark = pytest.mark.slow


def _with_undeletable_voter(replicas: int) -> WatchedFleet:
    web = WatchedFleet("delete", SERVER_ERROR, quorum={}, replicas=replicas)
    web.azure.fails_later, web.missing = True, replicas
    web.by_hand(vm(2), PowerOperation.DEALLOCATE)
    web.skip(3)
    return web


def test_failed_deletion_blocks_no_repair() -> None:
    """While Azure fails the deletion of a deallocated voter, the restart that would bring the majority back is made."""
    web = _with_undeletable_voter(4)
    web.edit(replicas=3, repair={"graceMinutes": 1, "actions": ["Restart"]})
    web.run(3)
    set_health(web, vm(1), Health.UNHEALTHY)

    web.run(30)

    assert "restart" in web.kinds(vm(1)), web.transcript()


def test_empty_group_needs_no_majority() -> None:
    """With ``replicas: 0``, a voter that Azure fails to delete does not delay the deletion of the others."""
    web = _with_undeletable_voter(3)
    web.edit(replicas=0)
    if web.preview().plan.awaits_approval:
        web.one_pass()
        web.approve()

    web.run(25)

    assert set(web.names("delete")) > {vm(2)}, web.transcript()


def test_waiting_victim_keeps_requested_drain() -> None:
    """A VM that a person is draining gets no connections back because the deletion of a deallocated voter is denied."""
    web = WatchedFleet("delete", DENIED, quorum={}, replicas=5)
    web.missing = 2
    web.edit(drain={"timeoutMinutes": 10})
    web.ask(vm(1), action=Action.DRAIN)
    web.run(3)
    web.by_hand(vm(2), PowerOperation.DEALLOCATE)
    web.skip(3)
    web.edit(replicas=3)

    web.run(6)

    assert web.kinds(vm(1)) == ["drain"]


def test_stopped_voter_restarts_no_drain() -> None:
    """A victim's drain keeps its time when another voter is deallocated and deleted before it."""
    web = RunningFleet(quorum={}, replicas=5, drain={"timeoutMinutes": 10})
    web.missing = 2
    web.edit(replicas=3)
    web.run(3)
    (drain,) = web.sent("drain")
    web.by_hand(vm(1), PowerOperation.DEALLOCATE)
    web.skip(3)

    web.until(lambda: drain.name in web.names("delete"))

    assert web.minute <= drain.minute + 13, web.transcript()


@pytest.mark.parametrize("drain", [None, {"timeoutMinutes": 2}], ids=["plain", "drain"])
@pytest.mark.parametrize("left", [{"a": 1, "b": 0}, {"a": 1}], ids=["scale-in", "removed pool"])
def test_failed_deletion_keeps_the_majority(
    left: dict[str, int], drain: dict[str, int] | None
) -> None:
    """While Azure fails the deletion of a deallocated voter, it is still a member, so both healthy voters are needed."""
    web = WatchedFleet("delete", SERVER_ERROR, quorum={}, **pools(a=1, b=2))
    web.azure.fails_later, web.missing = True, 2
    broken = min(name for name, found in web.vms.items() if found.tags[tags.POOL] == "b")
    web.by_hand(broken, PowerOperation.DEALLOCATE)
    web.skip(3)
    web.edit(drain=drain, **pools(**left))
    if web.preview().plan.awaits_approval:
        web.one_pass()
        web.approve()

    web.run(20)

    assert set(web.names("drain", "delete")) == {broken}


def test_undeleted_voter_keeps_its_turn() -> None:
    """While the deletion of a deallocated voter is denied, no healthy one is drained: a hook may take its vote."""
    web = WatchedFleet("delete", DENIED, quorum={})
    web.missing = 2
    web.by_hand(vm(2), PowerOperation.DEALLOCATE)
    web.skip(3)
    web.edit(replicas=1)

    web.run(8)

    assert not web.sent("drain")


def test_drained_voter_waits_for_unhealthy() -> None:
    """A drained voter stays while the majority needs it: one victim cannot be deleted, and an unhealthy one is still there."""
    web = WatchedFleet("delete", SERVER_ERROR, quorum={}, replicas=5)
    web.azure.fails_later, web.missing = True, 5
    web.edit(replicas=2, drain={"timeoutMinutes": 10})
    if web.preview().plan.awaits_approval:
        web.one_pass()
        web.approve()
    web.run(3)
    (drained,) = web.names("drain")
    off, unhealthy, *_ = sorted(web.vms.keys() - {drained})
    web.by_hand(off, PowerOperation.DEALLOCATE)
    set_health(web, unhealthy, Health.UNHEALTHY)
    web.skip(3)

    web.run(20)

    assert unhealthy in web.vms
    assert drained not in web.names("delete"), web.transcript()
