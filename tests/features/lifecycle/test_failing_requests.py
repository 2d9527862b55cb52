"""Azure fails one kind of request at every attempt."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from controller.core.model.steps import Create
from controller.spec.values import Action
from providers.base import Priority
from providers.middleware import Call
from providers.operations import SingleDelete
from providers.simulated.world.scenario import CapacityLimit, CreationFault, CreationOutcome
from tests.features.lifecycle.test_adopted_vms import create_by_hand
from tests.harness.running_fleet import NEW, RunningFleet, pools, quick, vm
from tests.harness.scaling_fleet import ScalingFleet, autoscale
from tests.harness.watched_fleet import BUSY, DENIED, SERVER_ERROR, SILENCE, WatchedFleet

if TYPE_CHECKING:
    from collections.abc import Callable

    from controller.core.model.conditions import Condition
    from providers.errors import ProviderError


class _WatchedScalingFleet(WatchedFleet, ScalingFleet):
    """The same with ``autoscale``."""


def _reasons(stalls: list[Condition | None]) -> set[str | None]:
    return {stalled and stalled.reason for stalled in stalls}


def _scale_out(web: RunningFleet) -> None:
    web.edit(replicas=4)


def _scale_in(web: RunningFleet) -> None:
    web.edit(replicas=2)


def _restart(web: RunningFleet) -> None:
    web.missing = 1
    web.ask(vm(1), action=Action.RESTART)


def _adopt(web: RunningFleet) -> None:
    create_by_hand(web, "anna", "1", {})
    web.edit(replicas=4, adopt=["anna"])


@pytest.mark.parametrize(
    ("change", "kind", "error", "reason"),
    [
        (_scale_out, "create", DENIED, "Refused"),
        (_scale_out, "putGroup", SERVER_ERROR, "Unreachable"),
        (_scale_in, "delete", DENIED, "Refused"),
        (_scale_in, "drain", SILENCE, "OutcomeUnknown"),
        (_scale_in, Call.READ_TRAFFIC, SERVER_ERROR, "DrainStuck"),
        (_restart, Call.READ_TRAFFIC, SERVER_ERROR, "DrainStuck"),
        (_restart, "restart", BUSY, "Refused"),
        (_restart, "restore", SERVER_ERROR, "Unreachable"),
        (_restart, "restore", DENIED, "Refused"),
        (_adopt, "tag", DENIED, "Refused"),
    ],
)
def test_lasting_failure_stalls_the_fleet(
    change: Callable[[RunningFleet], None], kind: str, error: ProviderError, reason: str
) -> None:
    """After ten minutes the fleet is stalled with Azure's error, also between attempts, until Azure accepts the request."""
    web = WatchedFleet(kind, error)
    change(web)
    assert not any(stalled and "each attempt" in stalled.message for stalled in web.watch(9))
    web.watch(21)

    stalls = web.watch(30)
    assert _reasons(stalls) == {reason}
    assert error.code in stalls[-1].message

    web.azure.kind = ""
    web.watch(60)
    assert web.last.matches_spec
    assert _reasons(web.watch(1)) == {None}


@pytest.mark.parametrize(
    ("change", "kind"),
    [
        (_scale_out, "create"),
        (_scale_out, "install"),
        (_scale_in, "delete"),
        (_scale_in, "drain"),
        (_restart, "restore"),
        (_adopt, "tag"),
    ],
)
def test_request_without_effect_stalls(change: Callable[[RunningFleet], None], kind: str) -> None:
    """A request that Azure accepts and ignores stalls the fleet after ten minutes, until it is carried out."""
    web = WatchedFleet(kind, None)
    change(web)
    assert _reasons(web.watch(9)) == {None}
    web.watch(12)

    stalls = web.watch(5)
    assert _reasons(stalls) == {"Stuck"}
    assert "does not carry it out" in stalls[-1].message

    web.azure.kind = ""
    assert _reasons(web.watch(15)[1:]) == {None}
    assert web.last.matches_spec


def test_short_failures_do_not_add_up() -> None:
    """An accepted request ends the count, so that a later failure of its kind gets its own ten minutes."""
    web = WatchedFleet("", SERVER_ERROR, update=quick(bake=30))
    web.edit(NEW)
    stalls = []
    for kind in ("putGroup", "", "putGroup", "", "putGroup"):
        web.azure.kind = kind
        stalls += web.watch(8)

    assert sum(bool(made.report.error_messages) for made in web.passes) > 10
    assert _reasons(stalls) == {None}


def test_edit_ends_the_stall() -> None:
    """The edit may be the remedy, so the requests for the new spec get ten minutes again."""
    web = WatchedFleet("delete", DENIED)
    web.edit(replicas=2)
    assert web.watch(20)[-1]

    web.edit(replicas=1)

    assert _reasons(web.watch(9)) == {None}
    assert web.watch(5)[-1]


def test_rollback_ends_the_failing_request() -> None:
    """When a denied template is rolled back, nothing is tried again, and the stall is about the rollback."""
    web = WatchedFleet("create", DENIED, update=quick())
    web.pass_seconds = 240
    web.edit(NEW)
    web.watch(60)

    assert _reasons(web.watch(30)) == {"RolledBack"}


def test_deletion_that_always_fails_later() -> None:
    """Azure accepts each deletion and then fails it, and the fleet is stalled until one succeeds."""
    web = WatchedFleet("delete", SERVER_ERROR)
    web.azure.fails_later, web.pass_seconds = True, 120
    web.edit(replicas=2)
    web.watch(40)
    assert _reasons(web.watch(80)) == {"Stuck"}

    web.azure.kind = ""
    assert not web.watch(80)[-1]
    assert len(web.vms) == 2


@pytest.mark.parametrize(("times", "reasons"), [(1, {None}), (4, {None, "FailedCreate"})])
def test_creations_that_keep_hanging(times: int, reasons: set[str | None]) -> None:
    """One creation that hangs is replaced without a stall. Several in a row are one stall, which ends when a VM serves."""
    web = WatchedFleet("", DENIED)
    web.pass_seconds = 180
    web.scenario(creations=(CreationFault(CreationOutcome.STUCK, times=times),))
    web.edit(replicas=4)

    stalls = web.watch(40 * times + 20)

    assert _reasons(stalls) == reasons
    assert len({stalled.since for stalled in stalls if stalled}) <= 1
    assert web.last.matches_spec
    assert not stalls[-1]


def test_hanging_successors_are_one_stall() -> None:
    """A replacement that is marked again after each hanging creation stays stalled in between."""
    web = WatchedFleet("", DENIED)
    web.pass_seconds = 180
    web.scenario(creations=(CreationFault(CreationOutcome.STUCK, times=9),))
    web.ask(vm(1))
    web.watch(80)

    assert _reasons(web.watch(120)) == {"FailedCreate"}


def test_refused_drain_that_continues_never_stalls() -> None:
    """With ``onFailure: Continue``, a scale-in ends by itself at the timeout although the backend pool cannot be changed."""
    web = WatchedFleet("drain", DENIED)
    web.pass_seconds = 120
    web.edit(replicas=2, drain={"timeoutMinutes": 30})

    stalls = web.watch(44)

    assert web.last.matches_spec
    assert _reasons(stalls) == {None}


def test_denied_warm_vm_stalls_nothing() -> None:
    """A fleet that is ready is not stalled because its warm pool cannot be filled."""
    web = _WatchedScalingFleet("create", DENIED, needs=3, autoscale=autoscale(least=3))
    web.pass_seconds = 180
    web.edit(autoscale=autoscale(least=3, warm={"members": 1}))

    stalls = web.watch(20)

    assert web.last.status.summary == "Ready"
    assert _reasons(stalls) == {None}


def test_withdrawn_request_ends_the_stall() -> None:
    """When a person withdraws the failing restart, the fleet is only stalled by the VM that was drained on purpose."""
    web = WatchedFleet("restart", BUSY)
    web.missing, web.pass_seconds = 2, 120
    web.ask(vm(3), action=Action.DRAIN)
    web.ask(vm(1), action=Action.RESTART)
    assert _reasons(web.watch(30)[-1:]) == {"Refused"}

    web.withdraw(vm(1))

    assert _reasons(web.watch(60)[-1:]) == {"InstancesDrained"}


def test_two_lost_answers_are_no_stall() -> None:
    """Azure carries out the drains of two VMs a quarter of an hour apart, and only their answers are lost."""
    web = WatchedFleet("", DENIED, update={"maxUnavailable": 2})
    web.edit(drain={"timeoutMinutes": 60})
    stalls = []
    for name in (vm(1), vm(2)):
        web.ask(name, action=Action.DRAIN)
        web.azure.loses_next_answer = True
        stalls += web.watch(15)
        assert name not in web.serving

    assert "OutcomeUnknown" not in _reasons(stalls)


def test_failed_creations_never_hide_the_rollback() -> None:
    """The pass that rolls a template back reports the rollback, and not the creations that have caused it."""
    web = WatchedFleet("", DENIED, update=quick(progressDeadlineMinutes=120))
    web.pass_seconds = 180
    web.scenario(creations=(CreationFault(CreationOutcome.STUCK, times=2),))
    web.edit(NEW)

    assert _reasons(web.watch(80)) == {None, "RolledBack"}


def test_denied_move_is_one_stall() -> None:
    """A lone VM that can neither be restarted nor moved keeps its fleet stalled, also in the passes that try the move again."""
    web = WatchedFleet("create", DENIED, quorum={}, update=quick(), **pools(a=1, b=1, c=2))
    web.missing, web.pass_seconds = 2, 120
    web.edit(operations=[{"id": "boot", "do": "Restart", "members": "all"}], **pools(a=1, b=0, c=2))
    assert web.watch(16)[-1]

    assert None not in _reasons(web.watch(24))


@pytest.mark.parametrize(
    ("change", "kind"), [(_scale_out, "create"), (_scale_in, "delete"), (_scale_in, "drain")]
)
def test_error_ends_no_stall(change: Callable[[RunningFleet], None], kind: str) -> None:
    """A request without effect keeps the fleet stalled when one attempt gets an error."""
    web = WatchedFleet(kind, None)
    change(web)
    stalls = web.watch(20)[-1:]
    for error, minutes in ((SERVER_ERROR, 1), (None, 5)):
        web.azure.error = error
        stalls += web.watch(minutes)
    assert _reasons(stalls) == {"Stuck"}

    web.azure.kind = ""
    assert _reasons(web.watch(15)[1:]) == {None}


@pytest.mark.parametrize("minutes", [15, 60])
@pytest.mark.parametrize("outcome", [CreationOutcome.STUCK, CreationOutcome.ALLOCATION_FAILED])
def test_rare_passes_try_the_next_size(outcome: CreationOutcome, minutes: int) -> None:
    """The third attempt has the second size, although the delay of the first is over before each pass."""
    first, second = "Standard_D2s_v5", "Standard_D2as_v5"
    web = RunningFleet(sizes=[first, second])
    web.scenario(creations=(CreationFault(outcome, 99, size=first, at=web.region.clock.elapsed),))
    web.edit(replicas=4)
    attempts = _single_passes(web, 8, minutes)
    assert [step.size for step in attempts] == [first, first, second]
    assert f"{first} in zone {attempts[0].zone}" in attempts[-1].why


def test_successor_gets_the_next_size() -> None:
    """With rare passes, the plan of a replacement says why it passes over a size whose delay has ended."""
    first, second = "Standard_D2s_v5", "Standard_D2as_v5"
    web = RunningFleet(sizes=[first, second])
    web.scenario(capacity=(CapacityLimit(instances=0, size=first),))
    web.ask(vm(1))
    last = _single_passes(web, 10, 15)[-1]
    assert last.size == second
    assert f"creations of {first} keep failing" in last.why


def _single_passes(web: RunningFleet, number: int, minutes: int) -> list[Create]:
    """Return the creations of passes that are this far apart, each by a new process."""
    attempts = []
    for _ in range(number):
        web.new_process()
        web.one_pass()
        attempts += web.plan.creates
        web.skip(minutes)
    return attempts


@pytest.mark.parametrize("minutes", [15, 60, 180])
def test_rare_passes_try_another_zone(minutes: int) -> None:
    """The third attempt is in another zone, although the delay of the full one is over before each pass."""
    web = RunningFleet()
    full = web.vms[vm(1)].zone
    web.scenario(capacity=(CapacityLimit(instances=0, zone=full),))
    web.by_hand(vm(1), SingleDelete())
    web.skip(15)
    attempts = _single_passes(web, 8, minutes)
    assert [step.zone == full for step in attempts] == [True, True, False]
    assert len(web.serving) == 3


@pytest.mark.parametrize("minutes", [15, 60])
def test_rare_passes_fall_back_to_regular(minutes: int) -> None:
    """A pool gets a Regular VM after Spot has failed twice in each zone."""
    web = RunningFleet(spot={"evictionPolicy": "Delete", "fallbackToRegular": True})
    web.scenario(capacity=(CapacityLimit(instances=0, priority=Priority.SPOT),))
    web.edit(replicas=4)
    _single_passes(web, 9, minutes)
    assert len(web.serving) == 4


def test_fallback_is_tried_again() -> None:
    """If Regular capacity is short for three minutes too, the fallback follows soon afterwards."""
    web = RunningFleet(
        spot={"evictionPolicy": "Delete", "fallbackToRegular": True}, placement={"zones": ["1"]}
    )
    web.scenario(capacity=(CapacityLimit(instances=0),))
    web.edit(replicas=6)
    web.until(lambda: any(step.priority is Priority.REGULAR for step in web.plan.creates))
    web.run(3)
    web.scenario(capacity=(CapacityLimit(instances=0, priority=Priority.SPOT),))
    web.until(lambda: len(web.serving) == 6, 25)
