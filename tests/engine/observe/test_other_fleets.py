"""Deletions of several fleets are added up, by every process in the same way."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from datetime import timedelta

import pytest

from controller.engine.converge import converge
from controller.engine.observe.other_fleets import OtherFleets, SourcedFleet
from controller.engine.reconciler import reconcile_once
from controller.spec.values import DeletionPolicy, Fleet
from providers.base import OrphanQuery, ScaleSetRef, ScaleSetSnapshot
from providers.errors import Forbidden, Throttled
from providers.middleware import Middleware
from providers.simulated.provider import SimulatedProvider
from tests.engine.reconcile_setup import A_WHILE, a_provider, run, web
from tests.harness.builders import SUBSCRIPTION
from tests.harness.crash import live_members

pytestmark = pytest.mark.slow

NAMES = ("api", "bot", "job", "web")


def fleet_of(name: str, replicas: int) -> Fleet:
    ref = ScaleSetRef(SUBSCRIPTION, f"{name}-rg", name, "westeurope")
    return web(replicas, name=name, ref=ref, spec_digest=f"{name} {replicas}")


def fleets_with(replicas: int) -> list[Fleet]:
    return [fleet_of(name, replicas) for name in NAMES]


def region_with(fleets: Sequence[Fleet]) -> SimulatedProvider:
    provider = a_provider()
    passes = converge(
        fleets, provider, provider.region.clock, timeout_seconds=3600, on_pass=lambda _: None
    )
    assert run(passes).end.value == "converged"
    return provider


def one_command(provider: SimulatedProvider, fleets: Sequence[Fleet]) -> dict[str, str]:
    """Make one pass over each fleet in a new process. Return the tokens that it asks for."""
    clock = provider.region.clock
    reports = run(reconcile_once(fleets, provider, clock))
    clock.advance(A_WHILE)
    return {
        one.fleet: one.plan.approval.token
        for one in reports
        if one.plan and one.plan.approval and not one.plan.approval.given
    }


def sizes(provider: SimulatedProvider, fleets: Sequence[Fleet]) -> list[int]:
    return [len(live_members(provider.region, fleet.ref)) for fleet in fleets]


@pytest.mark.slow
def test_fleets_that_shrink_together_wait() -> None:
    """Four fleets that lose 9 of 10 VMs each wait, in every new process, until each has its own approval."""
    provider = region_with(fleets_with(10))
    small = fleets_with(1)
    tokens = one_command(provider, small)
    assert set(tokens) == set(NAMES)
    assert one_command(provider, small) == tokens
    approved = [replace(small[0], approval=tokens["api"]), *small[1:]]
    for _pass in range(3):
        assert set(one_command(provider, approved)) == {"bot", "job", "web"}
    provider.region.clock.advance(timedelta(days=1).total_seconds())
    assert set(one_command(provider, [approved[0], small[1]])) == {"bot"}
    assert sizes(provider, small) == [1, 10, 10, 10]


@pytest.mark.slow
def test_fleets_that_shrink_in_turn_wait() -> None:
    """Deletions of the last half hour count, although each command has only seen one edited spec."""
    provider = region_with(fleets_with(10))
    fleets = fleets_with(10)
    waiting: list[set[str]] = []
    for place, name in enumerate(NAMES):
        fleets[place] = fleet_of(name, 1)
        waiting.append(set(one_command(provider, fleets)))
    assert waiting == [set(), {"bot"}, {"bot", "job"}, {"bot", "job", "web"}]
    assert sizes(provider, fleets) == [1, 10, 10, 10]


@pytest.mark.slow
def test_steps_of_one_fleet_are_added_up() -> None:
    """A fleet that shrinks by 9 VMs twice within half an hour needs an approval; a day later it does not."""
    provider = region_with([fleet_of("web", 40)])
    assert one_command(provider, [fleet_of("web", 31)]) == {}
    assert set(one_command(provider, [fleet_of("web", 22)])) == {"web"}
    assert one_command(provider, [fleet_of("web", 31)]) == {}
    provider.region.clock.advance(timedelta(days=1).total_seconds())
    assert one_command(provider, [fleet_of("web", 22)]) == {}


def test_small_change_of_fleets_is_free() -> None:
    """Fleets that lose a fifth of their VMs together are not a large removal."""
    provider = region_with(fleets_with(10))
    assert one_command(provider, fleets_with(8)) == {}
    assert sizes(provider, fleets_with(8)) == [8] * 4


@pytest.mark.slow
def test_large_fleet_of_another_team_hides_nothing() -> None:
    """A hundred VMs of another source do not make a removal small that is large in its own."""
    fleets = [fleet_of("api", 10), fleet_of("bot", 10)]
    big = fleet_of("big", 100)
    provider = region_with([*fleets, big])
    small = [fleet_of("api", 2), fleet_of("bot", 2)]
    roots = {"api": "/team-a", "bot": "/team-a", "big": "/team-b"}
    known = [SourcedFleet(roots[one.name], one) for one in (*small, big)]
    others = OtherFleets(provider, provider.region.clock, lambda: known)
    reports = run(
        reconcile_once(small, provider, provider.region.clock, dry_run=True, others=others)
    )
    assert all(one.awaits_approval for one in reports)


def test_deleted_fleets_count_with_all_vms() -> None:
    """Specs that end several small fleets are a large removal, too."""
    provider = region_with(fleets_with(3))
    ended = [
        replace(one, absent=True, deletion_policy=DeletionPolicy.DELETE) for one in fleets_with(3)
    ]
    one_command(provider, ended)
    assert set(one_command(provider, ended)) == set(NAMES)
    assert sizes(provider, ended) == [3] * 4


def test_old_request_holds_no_other_fleet() -> None:
    """After half an hour, a large deletion without approval no longer delays the small scale-in of another fleet."""
    fleets = [fleet_of("big", 20), fleet_of("web", 3)]
    provider = region_with(fleets)
    waiting = [fleet_of("big", 2), fleets[1]]
    assert set(one_command(provider, waiting)) == {"big"}
    provider.region.clock.advance(timedelta(hours=1).total_seconds())
    smaller = [waiting[0], fleet_of("web", 2)]
    assert set(one_command(provider, smaller)) == {"big"}
    assert sizes(provider, fleets) == [20, 2]


def test_approved_deletion_holds_no_other_fleet() -> None:
    """After the approved deletion of a test fleet, another fleet is scaled in without a question."""
    fleets = [fleet_of("test", 20), fleet_of("web", 3)]
    provider = region_with(fleets)
    ended = replace(fleets[0], absent=True, deletion_policy=DeletionPolicy.DELETE)
    token = one_command(provider, [ended, fleets[1]])["test"]
    ended = replace(ended, approval=token)
    for _pass in range(3):
        assert one_command(provider, [ended, fleet_of("web", 2)]) == {}
        provider.region.clock.advance(timedelta(minutes=10).total_seconds())
    assert sizes(provider, fleets) == [0, 2]


@pytest.mark.slow
def test_replacing_one_vm_after_another_is_free() -> None:
    """Replacing all 12 VMs one by one by name within half an hour is no large removal."""
    provider = region_with([fleet_of("web", 12)])
    for name in sorted(live_members(provider.region, fleet_of("web", 12).ref)):
        smaller = replace(fleet_of("web", 11), scale_in=replace(web(1).scale_in, remove=(name,)))
        assert one_command(provider, [smaller]) == {}, name
        assert one_command(provider, [fleet_of("web", 12)]) == {}


@pytest.mark.slow
def test_denied_fleet_is_rarely_read() -> None:
    """While a fleet cannot be read, the plans of another one that shrinks read it a few times an hour."""
    fleets = [fleet_of("api", 10), fleet_of("bot", 10)]
    provider = region_with(fleets)
    clock, reads = provider.region.clock, []

    class Denied(Middleware):
        async def observe(
            self,
            ref: ScaleSetRef,
            names: Sequence[str] | None = None,
            leftovers: OrphanQuery | None = None,
        ) -> ScaleSetSnapshot:
            if ref.name != "api":
                return await super().observe(ref, names, leftovers)
            reads.append(clock.now)
            raise Forbidden("AuthorizationFailed", "no permission")

    denied = Denied(provider)
    smaller = fleet_of("bot", 8)
    others = OtherFleets(
        denied, clock, lambda: [SourcedFleet("", one) for one in (fleets[0], smaller)]
    )
    for _plan in range(360):
        run(reconcile_once([smaller], denied, clock, dry_run=True, others=others))
        clock.advance(10)
    assert 10 <= len(reads) <= 20


@pytest.mark.parametrize("order", [1, -1])
def test_command_respects_retry_after(order: int) -> None:
    """A throttled fleet is not listed before its time, neither for the plan nor with the passes of another fleet."""
    provider = region_with([fleet_of("api", 2), fleet_of("bot", 4)])
    clock, reads = provider.region.clock, []
    until = clock.now + timedelta(seconds=200)

    class Limited(Middleware):
        async def observe(
            self,
            ref: ScaleSetRef,
            names: Sequence[str] | None = None,
            leftovers: OrphanQuery | None = None,
        ) -> ScaleSetSnapshot:
            if ref.name == "api" and clock.now < until:
                reads.append(clock.now)
                raise Throttled("TooManyRequests", "too many requests", until=until)
            return await super().observe(ref, names, leftovers)

    fleets = [fleet_of("api", 2), fleet_of("bot", 3)][::order]
    passes = converge(fleets, Limited(provider), clock, timeout_seconds=900, on_pass=lambda _: None)
    assert run(passes).end.value == "converged"
    assert len(reads) == 1
