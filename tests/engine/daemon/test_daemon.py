"""The daemon reacts to specs, keeps idle fleets observed, survives failures, and shuts down cleanly."""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter
from dataclasses import replace
from datetime import timedelta
from itertools import pairwise
from typing import TYPE_CHECKING

import pytest

from controller.core.acceptance.accepted_specs import Freeze, FreezeReason
from controller.core.model.tags import FLEET, OWNER, owner_mark
from controller.spec.values import DeletionPolicy
from providers.errors import Throttled
from providers.simulated.world.scenario import Call, CallFailure, CallFault
from tests.engine.daemon.daemon_setup import (
    DaemonSetup,
    RecordingProvider,
    accepted_spec,
    accepted_specs,
    fleet_named,
    run_daemon,
)
from tests.engine.reconcile_setup import a_provider, converged_provider

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.spec.values import Fleet
    from providers.base import InstanceRequest, OrphanQuery, ScaleSetRef, ScaleSetSnapshot
    from providers.simulated.provider import SimulatedProvider

pytestmark = pytest.mark.slow


def test_new_fleets_converge() -> None:
    """New fleets are created, converge, and are then only observed."""

    async def script(setup: DaemonSetup) -> None:
        setup.daemon.accept(accepted_specs(fleet_named("web"), fleet_named("api", 5)))
        await setup.until(lambda: setup.converged("web", "api"))
        setup.provider.writes.clear()
        setup.provider.lists.clear()
        await setup.clock.sleep(600)

    setup, _ = run_daemon(script)
    assert setup.provider.writes == []
    observations = Counter(name for _, name in setup.provider.lists)
    assert observations.keys() == {"web", "api"}
    # Every 60 to 72 seconds.
    assert all(8 <= count <= 10 for count in observations.values())
    assert setup.clean is True
    assert setup.diary.failures == []


def test_edited_spec_starts_a_pass() -> None:
    """The first change after an edited spec was accepted is sent within a tenth of a second."""

    async def script(setup: DaemonSetup) -> float:
        setup.daemon.accept(accepted_specs(fleet_named("web")))
        await setup.until(lambda: setup.converged("web"))
        await setup.clock.sleep(30)
        setup.provider.writes.clear()
        started = setup.clock.elapsed
        setup.daemon.accept(accepted_specs(fleet_named("web", 6)))
        await setup.until(lambda: bool(setup.provider.writes))
        await setup.until(lambda: setup.converged("web"))
        return setup.provider.writes[0][0] - started

    setup, reaction = run_daemon(script)
    assert reaction < 0.1
    assert setup.state("web").accepted_spec.fleet is not None
    assert [verb for _, _, verb in setup.provider.writes].count("create") == 3


def test_unchanged_spec_starts_no_pass() -> None:
    """A revision that changed only other files starts no pass."""

    async def script(setup: DaemonSetup) -> int:
        setup.daemon.accept(accepted_specs(fleet_named("web")))
        await setup.until(lambda: setup.converged("web"))
        before = len(setup.provider.lists)
        setup.daemon.accept(accepted_specs(accepted_spec(fleet_named("web"), revision="content:2")))
        await setup.clock.sleep(10)
        return len(setup.provider.lists) - before

    setup, observations = run_daemon(script)
    assert observations == 0
    assert setup.state("web").accepted_spec.revision == "content:2"


def test_frozen_fleet_is_only_observed() -> None:
    """A frozen fleet is observed and planned, and not changed."""
    freeze = Freeze(FreezeReason.SPEC_BROKEN, "web.yaml:3: not a number")

    async def script(setup: DaemonSetup) -> None:
        setup.daemon.accept(
            accepted_specs(accepted_spec(fleet_named("web"), freeze), fleet_named("api"))
        )
        await setup.until(lambda: setup.converged("api"))
        setup.provider.writes = [one for one in setup.provider.writes if one[1] == "web"]

    setup, _ = run_daemon(script)
    assert setup.provider.writes == []
    report = setup.state("web").report
    assert report is not None
    assert report.plan is not None
    assert len(report.plan.creates) == 3


@pytest.mark.parametrize("freeze", [None, Freeze(FreezeReason.SPEC_VANISHED, "spec removed")])
def test_reverted_spec_stops_its_pass(freeze: Freeze | None) -> None:
    """A scale-in deletes no VM if its spec is reverted or removed while the pass waits for a throttled list."""
    slow = CallFault(Call.OBSERVE, CallFailure.THROTTLED, retry_after=30.0)

    async def script(setup: DaemonSetup) -> None:
        setup.daemon.accept(accepted_specs(fleet_named("web", 3)))
        await setup.clock.sleep(5)
        assert len(setup.provider.lists) == 1
        back = accepted_spec(fleet_named("web", 3), freeze) if freeze else fleet_named("web", 6)
        setup.daemon.accept(accepted_specs(back))
        await setup.clock.sleep(300)

    setup, _ = run_daemon(script, converged_provider(fleet_named("web", 6), slow))
    assert len(setup.provider.lists) > 2
    assert setup.provider.writes == []
    assert len(list(setup.region.world.vms)) == 6


def test_fleet_without_spec_is_not_changed() -> None:
    """A scale set that no spec names any more is neither deleted nor observed."""

    async def script(setup: DaemonSetup) -> None:
        setup.daemon.accept(accepted_specs(fleet_named("web"), fleet_named("api")))
        await setup.until(lambda: setup.converged("web", "api"))
        setup.daemon.accept(accepted_specs(fleet_named("api")))
        await setup.clock.sleep(1)
        setup.provider.lists.clear()
        setup.provider.writes.clear()
        await setup.clock.sleep(600)

    setup, _ = run_daemon(script)
    assert {name for _, name in setup.provider.lists} == {"api"}
    assert setup.provider.writes == []
    assert len(list(setup.region.world.vms)) == 6


@pytest.mark.slow
def test_failing_fleet_backs_off() -> None:
    """While every observation fails, passes become less frequent, at most one in five minutes."""
    fault = CallFault(Call.OBSERVE, CallFailure.TRANSIENT, times=10_000)

    async def script(setup: DaemonSetup) -> list[float]:
        setup.daemon.accept(accepted_specs(fleet_named("web")))
        await setup.clock.sleep(4 * 3600)
        return [at for at, _ in setup.provider.lists if at > 3600]

    setup, late = run_daemon(script, a_provider(fault))
    assert setup.state("web").failures > 10
    assert setup.state("web").next_pass_reason.startswith("the last ")
    passes = len(late) / 4  # a pass tries its list four times
    assert passes <= 3 * 3600 / 300


def test_edit_during_a_pass_resets_backoff() -> None:
    """After many failures, a fleet whose spec is edited during a failing pass is tried again several times in two minutes."""
    fault = CallFault(Call.OBSERVE, CallFailure.TRANSIENT, times=10_000)

    async def script(setup: DaemonSetup) -> int:
        setup.daemon.accept(accepted_specs(fleet_named("web")))
        await setup.until(lambda: setup.state("web").failures > 8)
        await setup.until(lambda: setup.state("web").working)
        before = setup.state("web").passes
        setup.daemon.accept(accepted_specs(fleet_named("web", 4)))
        await setup.clock.sleep(120)
        return setup.state("web").passes - before

    _, passes = run_daemon(script, a_provider(fault))
    assert passes > 3


def test_problem_stops_changes() -> None:
    """While the disk or the clock has a problem, fleets are only observed; afterwards the changes are made."""

    async def script(setup: DaemonSetup) -> tuple[int, tuple[str, ...]]:
        setup.problem = "the disk is full"
        setup.daemon.accept(accepted_specs(fleet_named("web")))
        await setup.clock.sleep(120)
        during, problems = len(setup.provider.writes), setup.store.view().problems
        setup.problem = None
        took = await setup.until(lambda: bool(setup.provider.writes))
        assert took < 5
        await setup.until(lambda: setup.converged("web"))
        return during, problems

    setup, found = run_daemon(script)
    assert found == (0, ("the disk is full",))
    assert setup.store.view().problems == ()


def test_dry_run_changes_nothing() -> None:
    """With ``--dry-run`` the daemon observes and plans, and sends no change."""

    async def script(setup: DaemonSetup) -> None:
        setup.daemon.accept(accepted_specs(fleet_named("web")))
        await setup.clock.sleep(900)

    setup, _ = run_daemon(script, dry_run=True)
    assert setup.provider.writes == []
    assert len(setup.provider.lists) > 10


class ThrottlingProvider(RecordingProvider):
    """Throttles observations of fleets whose names begin with ``slow`` for half a minute."""

    async def observe(
        self,
        ref: ScaleSetRef,
        names: Sequence[str] | None = None,
        leftovers: OrphanQuery | None = None,
    ) -> ScaleSetSnapshot:
        if ref.name.startswith("slow"):
            until = self.clock.now + timedelta(seconds=30)
            raise Throttled("TooManyRequests", "too many requests", until=until)
        return await super().observe(ref, names, leftovers)


@pytest.mark.slow
@pytest.mark.parametrize(
    "seed", [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, 3))]
)
def test_throttled_fleets_do_not_delay_others(seed: int) -> None:
    """Twenty fleets that are always throttled do not delay the observation of a healthy one."""
    print(f"seed {seed}")
    slow = [fleet_named(f"slow-{number}") for number in range(20)]

    async def script(setup: DaemonSetup) -> None:
        setup.daemon.accept(accepted_specs(fleet_named("web"), *slow))
        await setup.until(lambda: setup.converged("web"))
        setup.provider.lists.clear()
        await setup.clock.sleep(1800)

    setup, _ = run_daemon(script, seed=seed, around=ThrottlingProvider)
    observations = [at for at, name in setup.provider.lists if name == "web"]
    # A resync starts 60 to 72 seconds after the previous observation; the other fleets add nothing.
    assert max(later - earlier for earlier, later in pairwise(observations)) < 73
    assert max(one.passes for one in setup.store.view().fleets if one.name != "web") < 30


@pytest.mark.slow
def test_shutdown_lets_passes_finish() -> None:
    """A daemon that is stopped during mass creations ends cleanly and in time, without creating the rest."""

    async def script(setup: DaemonSetup) -> None:
        fleets = [fleet_named(f"web-{number}", 20) for number in range(10)]
        setup.daemon.accept(accepted_specs(*fleets))
        await setup.until(lambda: len(setup.provider.writes) > 30)
        setup.stop.set()

    started = a_provider()
    setup, _ = run_daemon(script, started, around=SlowProvider)
    assert setup.clean is True
    assert setup.store.view().stopping
    created = [name for _, name, verb in setup.provider.writes if verb == "create"]
    assert 20 < len(created) < 200
    assert setup.ended_at - setup.stopped_at < 20


class SlowProvider(RecordingProvider):
    """A platform that takes a second to answer each change."""

    async def create(self, ref: ScaleSetRef, request: InstanceRequest) -> None:
        await self.clock.sleep(1.0)
        await super().create(ref, request)


def test_shutdown_cancels_a_hanging_pass() -> None:
    """A pass that does not end during the shutdown is cancelled, and the daemon reports that."""

    async def script(setup: DaemonSetup) -> None:
        setup.daemon.accept(accepted_specs(fleet_named("web")))
        await setup.until(lambda: setup.state("web").working)
        await setup.clock.sleep(1)
        setup.stop.set()

    setup, _ = run_daemon(script, around=HangingProvider)
    assert setup.clean is False
    assert setup.ended_at - setup.stopped_at < 20


class HangingProvider(RecordingProvider):
    """A platform that never answers."""

    async def observe(
        self,
        ref: ScaleSetRef,
        names: Sequence[str] | None = None,
        leftovers: OrphanQuery | None = None,
    ) -> ScaleSetSnapshot:
        await self.clock.sleep(1e6)
        return await super().observe(ref, names, leftovers)


def test_hanging_pass_times_out() -> None:
    """A pass that takes a quarter of an hour is cancelled, reported as a timeout, and tried again later."""

    async def script(setup: DaemonSetup) -> None:
        setup.daemon.accept(accepted_specs(fleet_named("web")))
        await setup.until(lambda: setup.state("web").failures > 0)

    setup, _ = run_daemon(script, around=HangingProvider)
    report = setup.state("web").report
    assert report is not None
    assert (report.incident, report.verdict) == (None, "provider unreachable")
    assert "cancelled after 15 minutes" in report.error_messages[0]


@pytest.mark.slow
def test_many_fleets_are_observed_less_often() -> None:
    """With a thousand idle fleets, resyncs stay below a fifth of Azure's limit, first passes below four fifths, and the state says why.

    Each observation costs one list request, and nothing is written.
    """
    fleets = [fleet_named(f"web-{number}", 0) for number in range(1000)]

    async def script(setup: DaemonSetup) -> None:
        setup.daemon.accept(accepted_specs(*fleets))
        await setup.clock.sleep(600)

    setup, _ = run_daemon(script, with_empty_sets(fleets))
    assert setup.store.view().synced
    assert setup.provider.writes == []
    moments = [at for at, _ in setup.provider.lists]
    assert len(moments) == sum(one.passes for one in setup.store.view().fleets)
    first = {name: at for at, name in reversed(setup.provider.lists)}
    later = [at for at, name in setup.provider.lists if at > first[name]]
    assert max(first.values()) < moments[0] + 120
    # Shares of what Azure's bucket holds (900), and of what it gains (300 a minute).
    for length in (10, 60, 600):
        starts = range(0, 600, 5)
        assert max(_within(moments, start, length) for start in starts) <= 720 + 4 * length
        assert max(_within(later, start, length) for start in starts) <= 180 + length
    assert "resync every 1250 s instead of 60 s" in setup.state("web-7").next_pass_reason


def with_empty_sets(fleets: Sequence[Fleet]) -> SimulatedProvider:
    """A region with an empty scale set for each of these fleets."""
    provider = converged_provider(fleets[0])
    sets = provider.region.world.sets
    one = sets.pop(fleets[0].ref.id.lower())
    for fleet in fleets:
        tags = {**one.tags, OWNER: owner_mark(fleet.ref), FLEET: fleet.name}
        sets[fleet.ref.id.lower()] = replace(one, ref=fleet.ref, tags=tags)
    return provider


def _within(moments: Sequence[float], start: float, seconds: float) -> int:
    return bisect_left(moments, start + seconds) - bisect_left(moments, start)


def test_deletion_delay_restarts_after_a_freeze() -> None:
    """When a fleet to be deleted was frozen in between, its VMs are kept for another full delay."""

    async def script(setup: DaemonSetup) -> float:
        setup.daemon.accept(accepted_specs(fleet_named("web")))
        await setup.until(lambda: setup.converged("web"))
        ended = fleet_named("web", absent=True, deletion_policy=DeletionPolicy.DELETE)
        setup.daemon.accept(accepted_specs(ended))
        await setup.clock.sleep(540)
        setup.daemon.accept(
            accepted_specs(accepted_spec(ended, Freeze(FreezeReason.SPEC_BROKEN, "torn")))
        )
        await setup.clock.sleep(30)
        repaired = replace(accepted_spec(ended), in_force_since=setup.clock.now)
        started = setup.clock.elapsed
        setup.provider.writes.clear()
        setup.daemon.accept(accepted_specs(repaired))
        await setup.until(lambda: any(verb == "delete" for _, _, verb in setup.provider.writes))
        return setup.provider.writes[-1][0] - started

    _, held = run_daemon(script)
    assert 600 <= held < 700
