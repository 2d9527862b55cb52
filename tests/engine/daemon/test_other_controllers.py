"""Two controllers that do not know each other never fight over a fleet."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from controller.core.acceptance.accepted_specs import AcceptedSpec, Freeze, FreezeReason
from controller.core.model import manager
from controller.core.model.tags import MANAGER
from controller.spec.values import Controller, DeletionMode, Fleet
from providers.simulated.provider import SimulatedProvider
from providers.simulated.world.scenario import Call, CallFailure
from tests.engine.daemon.daemon_setup import (
    DaemonSetup,
    RecordingProvider,
    accepted_spec,
    accepted_specs,
    fleet_named,
    run_daemon,
)
from tests.engine.reconcile_setup import a_provider, fail
from tests.harness.crash import live_members

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from providers.middleware import Change

pytestmark = pytest.mark.slow


OLD, NEW = (
    Controller("old", "old-host", is_lasting=True),
    Controller("new", "new-host", is_lasting=True),
)


def fleet_with(replicas: int) -> Fleet:
    return replace(fleet_named("web", replicas), spec_digest=str(replicas) * 64)


def size(provider: SimulatedProvider) -> int:
    return len(live_members(provider.region, fleet_with(3).ref))


def record(provider: SimulatedProvider) -> str | None:
    return provider.region.world.sets[fleet_with(3).ref.id.lower()].tags.get(MANAGER)


def is_claimed(provider: SimulatedProvider) -> bool:
    found = manager.parse(record(provider))
    return found is not None and found.is_valid(provider.region.clock.now)


def run_for(
    provider: SimulatedProvider, controller: Controller, *replicas: int
) -> tuple[DaemonSetup, str | None]:
    """Run a daemon with these specs, ten minutes each. Return the record on the scale set before it stopped."""

    async def script(setup: DaemonSetup) -> str | None:
        for number in replicas:
            setup.daemon.accept(accepted_specs(fleet_with(number)))
            await setup.clock.sleep(600)
        return record(provider)

    return run_daemon(script, provider, controller=controller)


def crashed(provider: SimulatedProvider, value: str | None) -> None:
    """Restore the record, as if the controller had not stopped in order."""
    assert value is not None
    sets, key = provider.region.world.sets, fleet_with(3).ref.id.lower()
    sets[key] = replace(sets[key], tags={**sets[key].tags, MANAGER: value})


@pytest.mark.slow
def test_old_host_changes_nothing() -> None:
    """A controller that is started again with an old spec leaves the VMs of the one that has taken over."""
    provider = a_provider()
    run_for(provider, OLD, 3)
    _, running = run_for(provider, NEW, 6)
    crashed(provider, running)
    setup, _ = run_for(provider, OLD, 3)
    assert (size(provider), record(provider)) == (6, running)
    report = setup.state("web").report
    assert report is not None
    assert report.plan is not None
    assert "new-host" in report.plan.blocked[0].detail


@pytest.mark.slow
def test_saved_specs_are_no_edit() -> None:
    """The old controller also changes nothing if it has saved its specs, and reads them again after the start."""
    provider = a_provider()
    _, running = run_for(provider, NEW, 6)
    crashed(provider, running)

    async def script(setup: DaemonSetup) -> None:
        read = accepted_specs(fleet_with(3))
        unread = Freeze(FreezeReason.NOT_READ_YET, "not read yet")
        (one,) = read.specs
        saved = replace(one, fleet=replace(fleet_with(3), source="saved"), freeze=unread)
        for specs in (replace(read, specs=(saved,)), read):
            setup.daemon.accept(specs)
            await setup.clock.sleep(600)

    run_daemon(script, provider, controller=OLD)
    assert (size(provider), record(provider)) == (6, running)


def test_record_ends_with_the_controller() -> None:
    """After an orderly stop another controller manages the fleet with its own spec at once."""
    provider = a_provider()
    _, running = run_for(provider, NEW, 6)
    assert running is not None
    assert not is_claimed(provider)
    run_for(provider, OLD, 3)
    assert size(provider) == 3


@pytest.mark.parametrize(
    ("runs", "has_state"),
    [
        pytest.param([(3, 5)], False, id="edit while it ran"),
        pytest.param([(3,), (5,), (5,)], False, id="edit between restarts"),
        pytest.param([(4, 5)], True, id="older than the history"),
    ],
)
def test_restored_backup_deletes_nothing(runs: list[tuple[int, ...]], has_state: bool) -> None:
    """After an orderly stop, a host with the spec from before a scale-out is stalled, also days later."""
    provider = a_provider()
    saved_at = provider.region.clock.now if has_state else None
    for replicas in runs:
        run_for(provider, OLD, *replicas)
    provider.region.clock.advance(3 * 24 * 3600)

    async def script(setup: DaemonSetup) -> None:
        restored = replace(accepted_spec(fleet_with(3)), in_force_since=saved_at)
        setup.daemon.accept(accepted_specs(restored))
        await setup.clock.sleep(300)

    setup, _ = run_daemon(script, provider, controller=NEW)
    (stalled,) = (one for one in setup.state("web").conditions if one.type == "Stalled")
    assert (size(provider), stalled.reason) == (5, "OtherController")


def test_outdated_specs_after_an_orderly_handover() -> None:
    """If a process stops soon after an edit, the next one does not undo it with its older copy of the specs."""
    provider = a_provider()
    shared = replace(NEW, is_shared=True)

    async def edited(setup: DaemonSetup) -> None:
        for number, seconds in ((3, 600), (6, 120)):
            setup.daemon.accept(accepted_specs(fleet_with(number)))
            await setup.clock.sleep(seconds)

    async def outdated(setup: DaemonSetup) -> None:
        setup.daemon.accept(accepted_specs(fleet_with(3)))
        await setup.clock.sleep(90)

    run_daemon(edited, provider, controller=shared)
    run_daemon(outdated, provider, controller=shared)
    assert size(provider) == 6
    run_for(provider, OLD, 4)
    assert size(provider) == 4, "another controller waits no longer than that"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("specs", "wanted"),
    [
        pytest.param((3,), 6, id="outdated"),
        pytest.param((4,), 4, id="edited meanwhile"),
        pytest.param((6, 3), 3, id="edit is undone"),
    ],
)
def test_new_process_without_state(specs: tuple[int, ...], wanted: int) -> None:
    """A process that starts with a spec that was replaced deletes nothing; new specs and undone edits are applied."""
    provider, shared = a_provider(), replace(NEW, is_shared=True)
    run_for(provider, shared, 3, 6)
    run_for(provider, shared, *specs)
    assert size(provider) == wanted


@pytest.mark.slow
def test_edit_is_undone_during_a_restart() -> None:
    """A process that has saved the recorded spec knows that the one that it reads after its start is newer."""
    provider, shared = a_provider(), replace(NEW, is_shared=True)
    run_for(provider, shared, 3, 6)

    async def script(setup: DaemonSetup) -> None:
        saved = accepted_spec(fleet_with(6), Freeze(FreezeReason.NOT_READ_YET, "not read yet"))
        for one in (saved, fleet_with(3)):
            setup.daemon.accept(accepted_specs(one))
        await setup.clock.sleep(600)

    run_daemon(script, provider, controller=shared)
    assert size(provider) == 3


def test_record_stays_while_azure_throttles() -> None:
    """A daemon that stops before a Retry-After time sends no update of the scale set."""
    throttled = fail(Call.PUT_GROUP, CallFailure.THROTTLED, skip=1, times=9, retry_after=900.0)
    provider = a_provider(throttled)

    async def script(setup: DaemonSetup) -> None:
        setup.daemon.accept(accepted_specs(fleet_with(3)))
        await setup.clock.sleep(60)

    run_daemon(script, provider, controller=OLD)
    assert provider.region.world.faults.calls == [2]
    assert is_claimed(provider)


@pytest.mark.slow
def test_edit_takes_the_fleet_over() -> None:
    """A spec that is edited while its controller runs is newer than the record, so it is used."""
    provider = a_provider()
    _, running = run_for(provider, NEW, 6)
    crashed(provider, running)
    run_for(provider, OLD, 3, 4)
    assert size(provider) == 4


@pytest.mark.slow
def test_crashed_controller_continues() -> None:
    """A restarted controller finds its own record, and uses the present spec."""
    provider = a_provider()
    _, running = run_for(provider, NEW, 6)
    crashed(provider, running)
    run_for(provider, NEW, 4)
    assert size(provider) == 4


def test_record_of_a_lost_host_expires() -> None:
    """A day after a host was lost, another controller manages its fleets."""
    provider = a_provider()
    _, running = run_for(provider, NEW, 6)
    crashed(provider, running)
    provider.region.clock.advance(24 * 3600)
    run_for(provider, OLD, 3)
    assert size(provider) == 3


UNREADABLE = Freeze(FreezeReason.SOURCE_UNREADABLE, "not mounted yet")


@pytest.mark.parametrize(
    "first",
    [
        pytest.param(accepted_spec(replace(fleet_with(3), source="web.yaml:2")), id="other line"),
        pytest.param(accepted_spec(replace(fleet_with(3), approval="a1b2")), id="other token"),
        pytest.param(accepted_spec(fleet_with(2), UNREADABLE), id="first reading is late"),
    ],
)
def test_only_an_edit_makes_a_spec_newer(first: AcceptedSpec) -> None:
    """An old spec stays old if it moves in its file, loses a token, or cannot be read right after the start."""
    provider = a_provider()
    _, running = run_for(provider, NEW, 6)
    crashed(provider, running)

    async def script(setup: DaemonSetup) -> None:
        for one in (first, fleet_with(3)):
            setup.daemon.accept(accepted_specs(one))
            await setup.clock.sleep(60)

    run_daemon(script, provider, controller=OLD)
    assert (size(provider), record(provider)) == (6, running)


@pytest.mark.parametrize(
    ("mode", "has_ended", "is_kept"),
    [
        (DeletionMode.BATCH, True, False),
        (DeletionMode.SINGLE, False, False),
        (DeletionMode.BATCH, False, True),
    ],
)
def test_record_after_a_scale_in(mode: DeletionMode, has_ended: bool, is_kept: bool) -> None:
    """Only a batch deletion that still runs keeps the record of a daemon that stops, and that is reported."""
    provider = a_provider()
    run_for(provider, OLD, 6)
    smaller = replace(fleet_with(4), deletion=mode)

    async def script(setup: DaemonSetup) -> None:
        setup.daemon.accept(accepted_specs(smaller))
        await setup.until(lambda: setup.state("web").passes == 1)
        setup.daemon.queue.remove(setup.state("web").key)
        await setup.clock.sleep(600 if has_ended else 0)

    setup, _ = run_daemon(script, provider, controller=OLD)
    assert is_claimed(provider) is is_kept
    assert setup.daemon.kept_records == ({"web": "VMs are being deleted"} if is_kept else {})


class SlowUpdates(RecordingProvider):
    """Each change takes four seconds."""

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        await self.clock.sleep(4)
        return await super().on_change(change, call_next)


def test_record_ends_although_azure_is_slow() -> None:
    """The time that passes did not need for the shutdown is used for removing the records."""
    provider = a_provider()

    async def script(setup: DaemonSetup) -> None:
        setup.daemon.accept(accepted_specs(fleet_with(1)))
        await setup.until(lambda: setup.converged("web"))

    run_daemon(script, provider, controller=OLD, around=SlowUpdates)
    assert not is_claimed(provider)
