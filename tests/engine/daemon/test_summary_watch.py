"""A daemon with more fleets than it can observe in a resync interval, on a simulated region."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.requeue.read_budget import compute_resyncs
from controller.engine.daemon.summary_watch import ProviderWatch
from controller.engine.observe.other_fleets import OtherFleets, SourcedFleet
from controller.spec.values import Repair
from providers.base import PowerOperation
from providers.errors import Forbidden, Transient
from tests.engine.daemon.daemon_setup import accepted_specs, fleet_named, run_daemon
from tests.engine.daemon.test_daemon import with_empty_sets
from tests.harness.thorough import one_in

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping, Sequence

    from providers.simulated.provider import SimulatedProvider
    from providers.summary import VmSummary
    from tests.engine.daemon.daemon_setup import DaemonSetup

pytestmark = pytest.mark.slow

RESYNC = 10.0
"""With this interval, nine fleets are too many."""
WEB = fleet_named("web", 2)


class Counter:
    """Counts the VMs of a region. It raises ``error``, or gives the answer ``fixed``, if one is set."""

    def __init__(self, provider: SimulatedProvider) -> None:
        self.provider = provider
        self.calls = 0
        self.error: Exception | None = None
        self.fixed: Mapping[str, VmSummary] | None = None
        self.warnings: list[str] = []

    async def summarize(self, subscriptions: Sequence[str]) -> Mapping[str, VmSummary]:
        self.calls += 1
        if self.error is not None:
            raise self.error
        return await self.provider.summarize(subscriptions) if self.fixed is None else self.fixed


def watch(
    story: Callable[[DaemonSetup, Counter], Awaitable[None]], others: int = 40, **fields: Any
) -> None:
    """Tell a story in which ``web`` has converged beside other fleets, and has just had a pass."""
    fleets = [fleet_named(f"other-{number}", 0) for number in range(others)]
    provider = with_empty_sets(fleets)
    counter, web = Counter(provider), replace(WEB, **fields)
    watcher = ProviderWatch(counter)

    async def script(setup: DaemonSetup) -> None:
        run = partial(watcher.run, setup.deps, setup.daemon.queue, counter.warnings.append)
        setup.daemon.parts["summaries"] = run
        setup.daemon.accept(accepted_specs(web, *fleets))
        await setup.until(lambda: setup.converged("web"))
        passes = setup.state("web").passes
        await setup.until(lambda: setup.state("web").passes > passes)
        await story(setup, counter)
        assert setup.diary.failures == []

    run_daemon(script, provider, resync=RESYNC, adjust=lambda deps: replace(deps, watch=watcher))


async def passes_within(setup: DaemonSetup, seconds: float) -> int:
    """The number of passes over ``web`` in the next seconds."""
    before = setup.state("web").passes
    await setup.clock.sleep(seconds)
    return setup.state("web").passes - before


def lose_vm(setup: DaemonSetup) -> None:
    """Let the first VM of ``web`` disappear."""
    setup.region.world.vms.drop(setup.region.world.vms.members(WEB.ref)[0])


def creations(setup: DaemonSetup) -> int:
    """The number of VMs that were requested."""
    return sum(call == "create" for _, _, call in setup.provider.writes)


def test_lost_vm_is_replaced_at_once() -> None:
    """An unchanged fleet has no pass, and a lost VM is replaced after the next summary."""

    async def story(setup: DaemonSetup, _: Counter) -> None:
        assert await passes_within(setup, 15) == 0
        lose_vm(setup)
        await setup.clock.sleep(RESYNC / 2 + 1)
        assert creations(setup) == 3

    watch(story)


def test_stopped_vm_is_noticed() -> None:
    """A VM that somebody deallocates causes a pass."""

    async def story(setup: DaemonSetup, _: Counter) -> None:
        setup.region.operate(WEB.ref, "web-000001", PowerOperation.DEALLOCATE)
        assert await passes_within(setup, RESYNC / 2 + 1) == 1

    watch(story)


def test_changes_that_cancel_out() -> None:
    """One VM deleted and another created between two summaries cause a pass."""

    async def story(setup: DaemonSetup, _: Counter) -> None:
        vms = setup.region.world.vms
        old = vms.members(WEB.ref)[0]
        vms.drop(old)
        vms.put(replace(old, name="stranger", created_at=setup.region.clock.elapsed))
        assert await passes_within(setup, RESYNC / 2 + 1) >= 1

    watch(story)


def test_wrong_summary_changes_nothing() -> None:
    """A summary that keeps showing no VMs causes no change; the fleet is observed at the resync interval instead."""

    async def story(setup: DaemonSetup, counter: Counter) -> None:
        found = await counter.summarize([WEB.ref.subscription])
        counter.fixed = {f"{key}-other": one for key, one in found.items()}
        writes = len(setup.provider.writes)
        assert 4 <= await passes_within(setup, 60) <= 7
        assert len(setup.provider.writes) == writes

    watch(story)


def test_fleet_with_repair_keeps_its_passes() -> None:
    """A fleet whose plans depend on health is observed at the resync interval, and the others less often."""

    async def story(setup: DaemonSetup, _: Counter) -> None:
        assert await passes_within(setup, 60) >= 5
        assert setup.deps.budgets.resync(setup.state("other-1").key).seconds > 5 * RESYNC

    watch(story, repair=Repair(grace_minutes=10))


@pytest.mark.parametrize(
    "error", one_in(2, [Forbidden("Denied", "no role"), Transient("Down", "no answer")])
)
def test_without_summaries(error: Exception) -> None:
    """If summaries fail, that is logged once, they are tried less often, and a resync finds the lost VM."""

    async def story(setup: DaemonSetup, counter: Counter) -> None:
        counter.error, counter.calls = error, 0
        lose_vm(setup)
        await setup.clock.sleep(90)
        assert (creations(setup), len(counter.warnings)) == (3, 1)
        assert counter.calls < 8
        assert not setup.deps.budgets.is_watched(setup.state("other-1").key)

    watch(story)


def test_few_fleets_need_no_summaries() -> None:
    """With few fleets no summary is read, and each is observed at the resync interval."""

    async def story(setup: DaemonSetup, counter: Counter) -> None:
        assert await passes_within(setup, 60) >= 5
        assert counter.calls == 0

    watch(story, others=3)


def test_unchanged_fleets_are_not_read_again() -> None:
    """Adding up the removals of other fleets reads only those that summaries have not shown unchanged."""

    async def story(setup: DaemonSetup, _: Counter) -> None:
        other = fleet_named("other-1", 0)
        fleets = [SourcedFleet("", one) for one in (WEB, other)]
        observed = setup.state("other-1").report.observed
        old = replace(observed, observed_at=observed.observed_at.replace(year=2000))
        for is_unchanged, reads in ((setup.deps.budgets.is_watched, 0), (lambda _: False, 1)):
            others = OtherFleets(
                setup.provider, setup.clock, lambda: fleets, is_unchanged=is_unchanged
            )
            others.add(other, old)
            before = len(setup.provider.lists)
            await others.removals(WEB)
            assert len(setup.provider.lists) - before == reads

    watch(story)


@pytest.mark.parametrize("pages", [49, 100, 3000])
@pytest.mark.parametrize("part", [0.01, 0.3, 0.9, 1.0])
@pytest.mark.parametrize("share", [1.0, 0.4])
def test_intervals_keep_to_the_budget(pages: int, part: float, share: float) -> None:
    """Both kinds of fleets together use no more requests than without summaries, and those that need passes lose none."""
    watched = round(pages * part)
    short, long = compute_resyncs(60, pages, watched, share)
    assert (pages - watched) / short.seconds + watched / long.seconds <= 0.803 * share
    assert 60 <= short.seconds <= compute_resyncs(60, pages, 0, share)[0].seconds
    assert long.seconds >= short.seconds * 0.99
