"""The process crashes at each change and is restarted without memory: there is never a VM too many."""

from __future__ import annotations

import asyncio
import contextlib
from itertools import product
from random import Random
from typing import TYPE_CHECKING

import pytest

from controller.engine.converge import EndReason
from controller.engine.execute.outcome import Verb
from controller.engine.reconciler import run_pass
from controller.spec.values import DeletionMode, Spot
from providers.simulated.provider import SimulatedProvider
from providers.simulated.world.scenario import CreationFault, CreationOutcome
from tests.engine.altered_provider import TurnTakingProvider
from tests.engine.reconcile_setup import (
    A_WHILE,
    a_provider,
    all_passes,
    converged_copy,
    half_spot,
    names,
    one_pass,
    run,
    web,
)
from tests.harness.builders import REF
from tests.harness.crash import Crash, CrashingProvider, MemberCounter, When, live_members
from tests.harness.thorough import one_in

if TYPE_CHECKING:
    from controller.spec.values import Fleet

pytestmark = pytest.mark.slow

LAG = 40.0
"""Longer than a pass and its restart, so that every second observation is outdated."""
LAGS = one_in(2, [LAG, 0.0])
"""A list that lags is the harder case; the other one is part of ``make thorough``."""


def run_until_crash(fleet: Fleet, provider: SimulatedProvider, at: int, when: When) -> bool:
    """Make passes until the ``at``-th change crashes the process. Return False if there were fewer changes."""
    mortal = CrashingProvider(provider, at, when)

    async def story() -> None:
        converged = 0
        for _ in range(30):
            report = await run_pass(fleet, mortal, provider.region.clock)
            converged = converged + 1 if report.converged and not report.outcomes else 0
            if converged * 15 > 2 * LAG:
                return  # the list has caught up, so that further passes would see the same
            await provider.region.clock.sleep(15)

    with contextlib.suppress(Crash):
        run(story())
    return mortal.dead


def watched_provider(provider: SimulatedProvider) -> tuple[SimulatedProvider, MemberCounter]:
    """A provider for the same region that checks each change."""
    watch = MemberCounter(REF)
    watch(provider.region)
    return SimulatedProvider(provider.region, on_change=watch), watch


def check_aftermath(fleet: Fleet, provider: SimulatedProvider) -> None:
    """A new process converges the fleet and then has nothing to do."""
    done = run(all_passes(fleet, provider, timeout_seconds=4 * 3600))
    assert done.end is EndReason.CONVERGED
    assert len(live_members(provider.region, REF)) == fleet.replicas
    provider.region.clock.advance(A_WHILE)
    last = one_pass(fleet, provider).outcomes
    assert names(last, Verb.CREATE) + names(last, Verb.DELETE) == []


SIZES = [(0, 5), (3, 6), (6, 3), (5, 0)]
WHENS = list(When)


@pytest.mark.parametrize(("before", "after"), SIZES)
@pytest.mark.parametrize("when", WHENS)
@pytest.mark.parametrize("lag", LAGS)
def test_crash_at_each_change(before: int, after: int, when: When, lag: float) -> None:
    """After a crash at any change, the number of VMs stays between the old and the new number."""
    at = 0
    died = True
    while died:
        at += 1
        start = converged_copy(before, lag) if before else a_provider(list_lag=lag)
        provider, watch = watched_provider(start)
        died = run_until_crash(web(after), provider, at, when)
        check_aftermath(web(after), provider)
        assert (watch.lowest, watch.highest, watch.reused) == (
            min(before, after),
            max(before, after),
            set(),
        ), at
    assert at >= 2


@pytest.mark.parametrize("when", WHENS)
@pytest.mark.parametrize("lag", LAGS)
def test_crash_between_single_deletions(when: When, lag: float) -> None:
    """With ``deletion: Single`` a crash between two deletions deletes no other VM."""
    fleet = web(2, deletion=DeletionMode.SINGLE)
    for at in range(1, 5):
        provider, watch = watched_provider(converged_copy(6, lag))
        run_until_crash(fleet, provider, at, when)
        check_aftermath(fleet, provider)
        assert (watch.lowest, watch.highest, watch.reused) == (2, 6, set()), at


@pytest.mark.parametrize("when", WHENS)
@pytest.mark.parametrize("lag", LAGS)
def test_crash_while_replacing_failed_vms(when: When, lag: float) -> None:
    """Failed VMs are replaced after a crash at any step, without a VM too many."""
    fault = CreationFault(CreationOutcome.ALLOCATION_FAILED, times=4, skip=1)
    at = 0
    died = True
    while died:
        at += 1
        provider, watch = watched_provider(a_provider(list_lag=lag, creations=(fault,)))
        died = run_until_crash(web(4), provider, at, when)
        check_aftermath(web(4), provider)
        assert (watch.highest <= 4, watch.reused) == (True, set()), at
    assert at > 5


@pytest.mark.parametrize("when", WHENS)
@pytest.mark.parametrize("lag", LAGS)
def test_crash_between_installations(when: When, lag: float) -> None:
    """After a crash before or after any installation, each extension is still installed exactly once."""
    fleet = web(3, extensions=("agent", "probe"))
    at = 0
    died = True
    while died:
        at += 1
        provider, watch = watched_provider(a_provider(list_lag=lag))
        died = run_until_crash(fleet, provider, at, when)
        check_aftermath(fleet, provider)
        assert (watch.highest, watch.reused) == (3, set()), at
        for record in provider.region.world.vms.members(REF):
            names_in_order = [one.name for one in record.extensions]
            assert names_in_order == ["agent", "probe"], at
            assert not any(one.again for one in record.extensions), at
    assert at > 6


PAIRS = [(one, two) for one in range(1, 7) for two in (range(1, 7) if one % 2 else range(6, 0, -1))]
"""Any two of six mutations, in an order in which every eleventh pair is another kind of pair."""


@pytest.mark.slow
@pytest.mark.parametrize(("before", "after"), [(0, 4), (5, 2)])
@pytest.mark.parametrize(("first", "second"), list(product(WHENS, WHENS)))
@pytest.mark.parametrize("lag", LAGS)
def test_two_crashes_in_a_row(
    before: int, after: int, first: When, second: When, lag: float
) -> None:
    """Two crashes in a row, at any two changes, have no other effect than one.

    ``make test`` tries every eleventh pair.
    """
    for one, two in one_in(11, PAIRS, 1):
        start = converged_copy(before, lag) if before else a_provider(list_lag=lag)
        provider, watch = watched_provider(start)
        run_until_crash(web(after), provider, one, first)
        run_until_crash(web(after), provider, two, second)
        check_aftermath(web(after), provider)
        assert (watch.lowest, watch.highest, watch.reused) == (
            min(before, after),
            max(before, after),
            set(),
        ), (one, two)


@pytest.mark.parametrize("when", WHENS)
def test_spec_changes_after_a_crash(when: When) -> None:
    """If the spec was edited after the crash, the new number is reached directly."""
    for at in one_in(3, range(1, 9)):
        provider, watch = watched_provider(converged_copy(4, LAG, spot=Spot(0, 50)))
        run_until_crash(half_spot(8), provider, at, when)
        check_aftermath(half_spot(2), provider)
        assert watch.highest <= 8
        assert watch.lowest == 2


@pytest.mark.parametrize(("before", "after"), SIZES)
@pytest.mark.parametrize("lag", LAGS)
@pytest.mark.parametrize("seed", one_in(4, range(8)))
def test_two_controllers_at_once(before: int, after: int, lag: float, seed: int) -> None:
    """Two processes that change the fleet at the same time, in any order, create and delete no VM too many."""
    start = converged_copy(before, lag) if before else a_provider(list_lag=lag)
    provider, watch = watched_provider(start)
    turns = Random(seed)

    async def controller() -> None:
        mine = TurnTakingProvider(provider, turns=turns)
        for _ in range(12):
            await run_pass(web(after), mine, provider.region.clock)
            await provider.region.clock.sleep(turns.choice([0, 5, 20]))

    async def story() -> None:
        await asyncio.gather(controller(), controller())

    run(story())
    check_aftermath(web(after), provider)
    assert (watch.lowest, watch.highest, watch.reused) == (
        min(before, after),
        max(before, after),
        set(),
    )


def test_harness_crashes_where_requested() -> None:
    """The test harness crashes before or after the requested change, and sends nothing afterwards."""
    made = {}
    for when in WHENS:
        provider = SimulatedProvider(a_provider().region)
        assert run_until_crash(web(3), provider, 2, when)
        made[when] = len(live_members(provider.region, REF))
    assert made == {When.BEFORE: 0, When.AFTER: 1}
