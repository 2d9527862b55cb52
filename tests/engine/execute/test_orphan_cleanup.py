"""Orphaned resources are searched rarely, marked, observed again, and deleted."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

import pytest

from controller.core.model import tags
from controller.core.model.observed import Memory
from controller.engine.execute.outcome import Verb
from controller.engine.reconciler import run_pass
from controller.spec.values import DeletionMode
from providers.base import LockLevel, TagChange
from providers.errors import Transient
from providers.simulated.world.scenario import Call, CallFailure, DeletionFault
from tests.engine.altered_provider import AlteredProvider
from tests.engine.reconcile_setup import (
    A_WHILE,
    converged_provider,
    execute_plan,
    fail,
    names,
    one_pass,
    run,
    summarize,
    web,
)
from tests.harness.builders import REF
from tests.providers.region_setup import a_request

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from controller.engine.pass_report import PassReport
    from providers.base import OrphanedResource, OrphanQuery, ScaleSetRef, ScaleSetSnapshot
    from providers.simulated.provider import SimulatedProvider

pytestmark = pytest.mark.slow

HALF_AN_HOUR = 1800.0
NIC = f"{REF.resource_group_id}/providers/Microsoft.Network/networkInterfaces/web-000001-nic"


@dataclass(eq=False, kw_only=True)
class SearchingProvider(AlteredProvider):
    """Records each search for orphaned resources; with ``failing`` none is answered."""

    searches: list[OrphanQuery] = field(default_factory=list)
    failing: bool = False

    async def observe(
        self,
        ref: ScaleSetRef,
        names: Sequence[str] | None = None,
        leftovers: OrphanQuery | None = None,
    ) -> ScaleSetSnapshot:
        """Record the search, then observe."""
        if leftovers is not None:
            self.searches.append(leftovers)
            if self.failing:
                raise Transient("ServerError", "not now")
        return await super().observe(ref, names, leftovers)


def after_deletion() -> tuple[SimulatedProvider, Memory]:
    """A fleet of two, and what the process remembers that deleted two others, whose NICs and disks still exist."""
    provider = converged_provider(web(4), deletions=(DeletionFault(times=2),))
    report = one_pass(web(2), provider)
    assert len(names(report.outcomes, Verb.DELETE)) == 2
    provider.region.clock.advance(A_WHILE)
    return provider, report.memory


def orphans_in(provider: SimulatedProvider) -> list[str]:
    """The orphaned resources in the region, by the beginnings of their names."""
    found = provider.region.orphans(REF)
    return sorted(one.id.rpartition("/")[2].partition("_OsDisk")[0] for one in found)


def marked_count(provider: SimulatedProvider) -> int:
    """How many of them are marked."""
    return sum(tags.LEFT_OVER in one.tags for one in provider.region.orphans(REF))


def marked_and_due() -> SimulatedProvider:
    """The same, marked half an hour ago."""
    provider, memory = after_deletion()
    one_pass(web(2), provider, memory=memory)
    assert marked_count(provider) == 4
    provider.region.clock.advance(HALF_AN_HOUR)
    return provider


def passes(provider: SimulatedProvider, count: int) -> list[PassReport]:
    """Make this many passes, each of a new process."""
    return [one_pass(web(2), provider) for _ in range(count)]


def test_orphans_are_marked_then_deleted() -> None:
    """All network interfaces and disks are marked at once, and deleted after half an hour."""
    provider, memory = after_deletion()
    assert orphans_in(provider) == ["web-000001", "web-000001-nic", "web-000003", "web-000003-nic"]
    one_pass(web(2), provider, memory=memory)
    assert (marked_count(provider), len(orphans_in(provider))) == (4, 4)
    assert passes(provider, 1)[0].converged
    provider.region.clock.advance(HALF_AN_HOUR)
    counts = []
    for _ in range(4):
        one_pass(web(2), provider)
        counts.append(len(orphans_in(provider)))
    assert counts == [3, 2, 1, 0]
    assert passes(provider, 1)[0].converged


def test_dry_run_changes_no_orphan() -> None:
    """A dry run shows the cleanup and sends nothing."""
    provider, memory = after_deletion()
    report = one_pass(web(2), provider, dry_run=True, memory=memory)
    assert report.plan is not None
    assert (len(report.plan.sweeps), marked_count(provider)) == (4, 0)


def _used(one: OrphanedResource) -> OrphanedResource:
    return replace(one, used_by="/subscriptions/s/vm")


def _reattached(one: OrphanedResource) -> OrphanedResource:
    return replace(one, owner_exists=True)


def _with_hold(one: OrphanedResource) -> OrphanedResource:
    return replace(one, tags={**one.tags, tags.HOLD: "owner=ana"})


def _unmarked(one: OrphanedResource) -> OrphanedResource:
    return replace(one, tags={})


@pytest.mark.parametrize(
    ("change", "words"),
    [
        (_reattached, "web-000001 exists"),
        (_with_hold, "held by ana"),
        (_unmarked, "for 30 minutes"),
    ],
)
def test_last_check_keeps_a_resource(
    change: Callable[[OrphanedResource], OrphanedResource], words: str
) -> None:
    """A resource whose VM exists, or that is held or unmarked right before its deletion is kept, with a reason."""

    def alter(snapshot: ScaleSetSnapshot, _named: bool) -> ScaleSetSnapshot:
        shown = snapshot.orphans
        return replace(snapshot, orphans=None if shown is None else tuple(map(change, shown)))

    provider = marked_and_due()
    done = execute_plan(web(2), provider, AlteredProvider(provider, alter))
    assert [one.accepted for one in done.outcomes] == [False]
    assert words in done.outcomes[0].sentence
    assert len(orphans_in(provider)) == 4


def test_last_check_unmarks_a_used_resource() -> None:
    """A resource that is in use right before its deletion is kept, and loses its mark."""

    def use(snapshot: ScaleSetSnapshot, _named: bool) -> ScaleSetSnapshot:
        shown = snapshot.orphans
        return replace(snapshot, orphans=None if shown is None else tuple(map(_used, shown)))

    provider = marked_and_due()
    [outcome] = execute_plan(web(2), provider, AlteredProvider(provider, use)).outcomes
    assert "was used again" in outcome.sentence
    assert (len(orphans_in(provider)), marked_count(provider)) == (4, 3)


def test_late_lock_keeps_a_resource() -> None:
    """A lock that was set after the plan, or locks that cannot be read, keep the resource."""
    provider = marked_and_due()

    def lock(snapshot: ScaleSetSnapshot, _named: bool) -> ScaleSetSnapshot:
        provider.region.add_lock(LockLevel.CAN_NOT_DELETE, REF.resource_group_id)
        return replace(snapshot, locks=provider.region.observe(REF).locks)

    def hide_locks(snapshot: ScaleSetSnapshot, _named: bool) -> ScaleSetSnapshot:
        return replace(snapshot, locks=None)

    for alter, words in ((hide_locks, "locks could not be read"), (lock, "locked (CanNotDelete)")):
        done = execute_plan(web(2), provider, AlteredProvider(provider, alter))
        assert words in done.outcomes[0].sentence
    assert len(orphans_in(provider)) == 4


def test_missing_resource_is_no_error() -> None:
    """A resource that was deleted by someone else is skipped without an error."""
    provider = marked_and_due()

    def empty(snapshot: ScaleSetSnapshot, _named: bool) -> ScaleSetSnapshot:
        return replace(snapshot, orphans=() if snapshot.orphans is not None else None)

    done = execute_plan(web(2), provider, AlteredProvider(provider, empty))
    assert "no longer exists" in done.outcomes[0].sentence


def test_refused_cleanup_does_not_stop_others() -> None:
    """A refused deletion is its own outcome; the others are sent."""
    provider, memory = after_deletion()
    fault = fail(Call.SWEEP, CallFailure.TRANSIENT, instance="web-000001-nic")
    provider.region.use(replace(provider.region.scenario, failures=(fault,)))
    report = one_pass(web(2), provider, memory=memory)
    assert len([one for one in report.outcomes if one.error is not None]) == 1
    assert len(names(report.outcomes, Verb.SWEEP)) == 3
    assert marked_count(provider) == 3


def test_throttled_cleanup_ends_the_pass() -> None:
    """After a throttled deletion nothing more is sent in the pass."""
    provider, memory = after_deletion()
    fault = fail(Call.SWEEP, CallFailure.THROTTLED)
    provider.region.use(replace(provider.region.scenario, failures=(fault,)))
    report = one_pass(web(2), provider, memory=memory)
    assert summarize(report.outcomes)[0].endswith("TooManyRequests")
    assert (names(report.outcomes, Verb.SWEEP), marked_count(provider)) == ([], 0)
    assert len(report.outcomes) == 4


def test_process_searches_every_ten_minutes() -> None:
    """A process searches for orphaned resources once in ten minutes."""
    provider, _ = after_deletion()
    searching, clock = SearchingProvider(provider), provider.region.clock
    memory = Memory()
    counts = []
    for seconds in (0, 300, 299, 1):
        clock.advance(seconds)
        report = run(run_pass(web(2), searching, clock, memory=memory))
        memory = report.memory
        counts.append(sum(not one.named for one in searching.searches))
    assert counts == [1, 1, 1, 2]


def test_complete_fleet_needs_no_search() -> None:
    """For a fleet that has lost no VM, a pass without changes costs no search."""
    provider = converged_provider(web(4))
    searching = SearchingProvider(provider)
    assert run(run_pass(web(4), searching, provider.region.clock)).converged
    assert searching.searches == []


def test_complete_fleet_is_searched_within_an_hour() -> None:
    """An old disk of a name that is in use again is found within an hour, and only reported."""
    provider = converged_provider(web(4), deletions=(DeletionFault(),))
    (gone,) = sorted(one.name for one in provider.region.observe(REF).instances)[:1]
    run(provider.delete(REF, [gone]))
    provider.region.clock.advance(A_WHILE)
    again = replace(a_request(gone), tags={tags.OWNER: tags.owner_mark(REF)})
    run(provider.create(REF, again))
    provider.region.clock.advance(A_WHILE)
    searching, clock, memory = SearchingProvider(provider), provider.region.clock, Memory()
    counts = []
    for seconds in (0, 2999, 1, 3600):
        clock.advance(seconds)
        report = run(run_pass(web(4), searching, clock, memory=memory))
        memory = report.memory
        counts.append(sum(not one.named for one in searching.searches))
    assert counts == [0, 0, 1, 2]
    assert report.plan is not None
    assert any(f"{gone}_OsDisk" in note for note in report.plan.notes)
    assert len(orphans_in(provider)) == 1


def test_another_process_only_reports() -> None:
    """A process that did not delete the VMs cannot know what belonged to them: it marks nothing and names it."""
    provider, _ = after_deletion()
    report = one_pass(web(2), provider)
    assert (report.plan is not None, marked_count(provider)) == (True, 0)
    assert any("web-000001-nic" in note for note in report.plan.notes) if report.plan else False


def test_single_deletions_are_remembered_too() -> None:
    """With ``deletion: Single``, what remains of each VM is marked as well."""
    provider = converged_provider(web(4), deletions=(DeletionFault(times=2),))
    fleet = replace(web(2), deletion=DeletionMode.SINGLE)
    memory = one_pass(fleet, provider).memory
    provider.region.clock.advance(A_WHILE)
    one_pass(fleet, provider, memory=memory)
    assert marked_count(provider) == 4


def test_failed_search_does_not_stop_the_pass() -> None:
    """After a failed search nothing is cleaned up, and the pass continues."""
    provider, _ = after_deletion()
    searching, clock = SearchingProvider(provider, failing=True), provider.region.clock
    report = run(run_pass(web(3), searching, clock, memory=Memory(members=(), all_known_below=1)))
    assert len(names(report.outcomes, Verb.CREATE)) == 1
    assert report.observed is not None
    assert (report.observed.orphans, marked_count(provider)) == (None, 0)


@pytest.mark.slow
def test_removed_mark_keeps_a_resource() -> None:
    """New processes delete what is marked; a resource whose mark was removed is kept."""
    provider = marked_and_due()
    provider.region.sweep(NIC, TagChange({tags.LEFT_OVER: None}))
    passes(provider, 4)
    assert orphans_in(provider) == ["web-000001-nic"]
    assert marked_count(provider) == 0
