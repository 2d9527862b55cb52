"""Crashes, new processes, two controllers, upgrades, and tags that others remove."""

from __future__ import annotations

import asyncio
from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from controller.core.model import tags
from controller.core.model.hooks import HookResult
from controller.engine.reconciler import apply_plan, run_pass
from controller.spec.digest import FINGERPRINT_VERSIONS, fingerprints
from controller.spec.values import Controller
from providers.base import PowerOperation
from tests.harness.crash import Crash, CrashingProvider, When
from tests.harness.running_fleet import (
    DISRUPTIVE,
    NEW,
    PASS_SECONDS,
    RunningFleet,
    pools,
    quick,
    template,
    vm,
)
from tests.harness.thorough import one_in

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from controller.spec.values import Fleet

LIFECYCLE_TAGS = {tags.LEAVING, tags.ROLLOUT, tags.OPERATIONS, tags.DISRUPTIONS}
RESTART = {"id": "restart-1", "do": "Restart", "members": "all"}
REDEPLOY = {"id": "redeploy-1", "do": "Redeploy", "members": "all"}


def after_crashes(prepare: Callable[[], RunningFleet], sample: int) -> Iterator[RunningFleet]:
    """Yield a converged fleet for each request, before or after which its first process was killed."""
    web = prepare()
    web.provider = counting = CrashingProvider(web.provider)
    web.converge()
    points = [(at, when) for at in range(1, counting.mutations + 1) for when in When]
    for at, when in one_in(sample, points):
        print(f"killed {when} request {at}")  # shown if the test fails
        web = prepare()
        provider = web.provider
        web.provider = CrashingProvider(provider, at, when)
        with pytest.raises(Crash):
            web.converge()
        web.provider = provider
        web.new_process()
        web.converge()
        yield web


@pytest.mark.slow
def test_crash_during_rollout() -> None:
    """L6: after a crash at any request, a rollout creates no extra VM and deletes none twice."""

    def prepare() -> RunningFleet:
        drain = {"hooks": ["consul"], "timeoutMinutes": 5}
        web = RunningFleet({"consul": HookResult.DONE}, replicas=2, update=quick(0), drain=drain)
        web.edit(NEW)
        return web

    for web in after_crashes(prepare, sample=7):
        assert (len(web.sent("create")), sorted(web.names("delete"))) == (2, [vm(1), vm(2)])
        assert (web.images, len(web.serving), web.disruption_records) == ({NEW: 2}, 2, {})


@pytest.mark.slow
def test_crash_during_operations() -> None:
    """L31: each of two operations runs at most once on each VM, and a crash loses no more than one request."""

    def prepare() -> RunningFleet:
        web = RunningFleet(replicas=2, update=quick(maxSurge=0, maxUnavailable=1))
        web.edit(operations=[RESTART, REDEPLOY])
        return web

    counts = set()
    for web in after_crashes(prepare, sample=7):
        done = Counter((name, one) for name in web.vms for one in web.region.operations_of(name))
        assert set(done.values()) == {1}
        counts.add(len(done))
    assert 4 in counts
    assert counts <= {3, 4}


@pytest.mark.slow
def test_new_process_in_every_pass() -> None:
    """A rollout with drains ends as usual if every pass is made by a new process."""
    web = RunningFleet(update=quick(), drain={"timeoutMinutes": 1})
    web.edit(NEW)
    web.until(lambda: web.new_process() or web.last.converged)
    assert (web.images, len(web.sent("create")), len(web.sent("drain"))) == ({NEW: 3}, 3, 3)


@pytest.mark.slow
def test_two_controllers_share_the_budget() -> None:
    """L5, Story 18: two controllers plan from the same state in each pass; one write is refused, and the budget holds."""
    web = RunningFleet(replicas=4, update=quick(0, maxSurge=1))
    web.edit(NEW)
    clock, codes = web.region.clock, set()
    options = {"services": web.services}

    async def both() -> None:
        memories = [web.memory, None]
        for _ in range(3600 // PASS_SECONDS):
            planned = [
                await run_pass(web.fleet, web.provider, clock, dry_run=True, memory=one, **options)
                for one in memories
            ]
            done = [
                await apply_plan(web.fleet, one, web.provider, clock, **options) for one in planned
            ]
            assert not any(one.incident or one.violations for one in done)
            assert len(web.disruption_records) <= 1
            codes.update(one.error.code for report in done for one in report.outcomes if one.error)
            if all(one.converged for one in done):
                return
            memories = [one.memory for one in reversed(done)]
            clock.advance(PASS_SECONDS)

    asyncio.run(both())
    assert "PreconditionFailed" in codes
    assert (web.images, len(web.sent("create")), len(set(web.names("delete")))) == ({NEW: 4}, 4, 4)


@pytest.mark.slow
def test_older_commit_starts_nothing() -> None:
    """L5: a second daemon with the commit before the edit sends no request, neither during the rollout nor after it."""
    web = RunningFleet(update=quick())
    older = replace(web.fleet, revision="a1", controller=Controller("b", "pod-b", is_lasting=True))
    web.edit(NEW)
    own = Controller("a", "pod-a", is_lasting=True, older_revisions=frozenset({"a1"}))
    web.fleet = replace(web.fleet, revision="b2", controller=own)
    reports = []
    while not web.passes[1:] or not web.last.converged:
        assert web.minute < 120
        web.run(1)
        memory = reports[-1].memory if reports else None
        other = run_pass(
            older, web.provider, web.region.clock, memory=memory, services=web.services
        )
        reports.append(asyncio.run(other))
    assert not any(one.changed or one.incident or one.violations for one in reports)
    assert "OtherController" in {one.reason for one in reports[-1].plan.blocked}
    assert (web.images, len(web.sent("create"))) == ({NEW: 3}, 3)


@pytest.mark.parametrize("minutes", [0, 2])
def test_controller_without_marks_loses_nothing(minutes: int) -> None:
    """Story 19: a controller that knows no disruption records deletes one VM of seven, never loses capacity, and keeps unknown tags."""
    web = RunningFleet(replicas=6, update=quick(), template=template(health=None))
    web.edit(template=template(NEW, health=None))
    web.until(lambda: web.sent("create"))
    web.skip(minutes)
    # Under other names, the tags mean as little to this version as they do to the first one.
    unknown = {f"{name}-x": value for name, value in web.tags.items() if name in LIFECYCLE_TAGS}
    known = {name: value for name, value in web.tags.items() if name not in LIFECYCLE_TAGS}
    web.write_tags(known | unknown)
    web.new_process()
    web.edit(update=None)
    web.one_pass()
    web.run(10)
    assert [one.serving for one in web.sent("delete")] == [6]
    assert unknown.items() < web.tags.items()


def upgraded(fleet: Fleet) -> Fleet:
    """Return a fleet as a version with other fingerprints compiles it."""
    (pool,) = fleet.pools
    versions = [*FINGERPRINT_VERSIONS, ("v2", lambda document: repr(document).encode())]
    found = fingerprints(pool.template.document, versions)
    assert pool.template.fingerprint in found.earlier
    new = replace(pool.template, fingerprint=found.current, earlier_fingerprints=found.earlier)
    return replace(fleet, pools=(replace(pool, template=new),))


def test_new_fingerprints_start_nothing() -> None:
    """L12: a new process with another version of fingerprints starts no rollout."""
    web = RunningFleet(update=quick())
    web.fleet = upgraded(web.fleet)
    web.new_process()
    web.run(20)
    assert (web.requests, web.states, web.last.converged) == ([], {"Idle"}, True)


@pytest.mark.slow
def test_new_fingerprints_end_nothing() -> None:
    """L12, Story 16: after an upgrade in the middle of a rollout, exactly the other half of the VMs is replaced."""
    web = RunningFleet(replicas=4, update=quick())
    web.edit(NEW)
    web.until(lambda: len(web.sent("delete")) == 2)
    before = web.rollout
    web.fleet = upgraded(web.fleet)
    web.new_process()
    web.run(1)
    assert (web.rollout.state, web.rollout.step, web.rollout.source) == (
        "Rolling",
        2,
        before.source,
    )
    web.converge()
    assert (web.images, len(web.sent("create"))) == ({NEW: 4}, 4)


def test_spec_without_blocks_only_scales() -> None:
    """L1: without the new blocks, a fleet with 40 tags replaces, restarts and drains nothing, and gets no new tags."""
    web = RunningFleet(replicas=6, tags={f"tag-{number}": "x" for number in range(40)})
    web.region.make_unhealthy(vm(1))
    web.region.offer_maintenance()
    web.by_hand(vm(2), PowerOperation.POWER_OFF)
    web.edit(NEW, placement={"zones": ["1", "2", "3"], "exclude": ["3"]})
    web.skip(400 * 24 * 60)
    web.run(30)
    assert web.requests == []
    for replicas in (7, 6):
        web.edit(replicas=replicas)
        web.run(5)
    assert [one.kind for one in web.requests] == ["create", "install", "delete"]
    plans = [one.report.plan for one in web.passes]
    assert not any(one.disruptions or one.rollouts or one.leaving or one.records for one in plans)
    assert LIFECYCLE_TAGS.isdisjoint(web.tags)


@pytest.mark.slow
def test_removed_tags_replace_nothing() -> None:
    """L49, Story 31: after another tool has removed all tags in a rollout, no VM is deleted until ``rollout restart``."""
    web = RunningFleet(replicas=4, update=quick())
    web.edit(NEW)
    web.until(lambda: len(web.sent("delete")) == 2)
    web.skip(2)
    web.write_tags({})
    web.forget()
    web.run(30)
    assert (web.requests, web.rollout.state) == ([], "Idle")
    assert "evenkeel rollout restart web" in web.said
    web.command("restart")
    web.converge()
    assert web.images == {NEW: 4}


def test_removed_tags_repeat_no_operation() -> None:
    """L49: after another tool has removed all tags, an operation of the spec counts as done."""
    web = RunningFleet(replicas=2, update=quick(maxSurge=0, maxUnavailable=1))
    web.edit(operations=[RESTART])
    web.converge()
    web.write_tags({})
    web.new_process()
    web.run(30)
    assert web.names("create", *DISRUPTIVE) == [vm(1), vm(2)]


@pytest.mark.slow
def test_tags_of_ten_pools_fit() -> None:
    """L49: ten pools roll out together, with drains and ``latest``, within Azure's limits for the tags of a scale set."""
    sizes = {f"pool-{number}": 1 for number in range(10)}
    web = RunningFleet(update=quick(0, perHour=20), drain={"timeoutMinutes": 1}, **pools(**sizes))
    web.region.publish_image("24.04.202611210")
    web.edit(**pools("latest", **sizes))
    web.converge()
    assert [one.state for one in web.plan.rollouts] == ["Done"] * 10
    assert web.images == {"24.04.202611210": 10}
    assert f"{tags.ROLLOUT}-2" in web.tags
    for found in (one.report.observed.scale_set.tags for one in web.passes):
        assert max(map(len, found.values())) <= 256
        assert sum(map(len, (*found, *found.values()))) <= 2048
