"""Incomplete or outdated VM lists that look complete do not cause new VMs."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

import pytest

from controller.core.model import tags
from controller.core.model.steps import Tag
from controller.engine.execute.outcome import Verb
from controller.engine.reconciler import run_pass
from controller.spec.values import DeletionPolicy, Fleet
from providers.base import OrphanQuery, ScaleSetRef, ScaleSetSnapshot
from providers.errors import Forbidden, OutcomeUnknown, ProviderError, Rejected
from providers.operations import TagChange
from tests.engine.altered_provider import AlteredProvider
from tests.engine.reconcile_setup import all_passes, converged_provider, names, run, web
from tests.harness.builders import REF

if TYPE_CHECKING:
    from providers.simulated.provider import SimulatedProvider

pytestmark = pytest.mark.slow


def with_short_lists(provider: SimulatedProvider, kept: int) -> AlteredProvider:
    """A provider whose lists show only the first VMs."""

    def alter(snapshot: ScaleSetSnapshot, named: bool) -> ScaleSetSnapshot:
        return snapshot if named else replace(snapshot, instances=snapshot.instances[:kept])

    return AlteredProvider(provider, alter)


@pytest.mark.parametrize("kept", [0, 2, 5])
def test_known_vms_are_read_by_name(kept: int) -> None:
    """VMs that a process has seen before and that are missing in the list are read by name."""
    provider = converged_provider(web(6))
    clock = provider.region.clock
    first = run(run_pass(web(6), provider, clock))
    short = run(run_pass(web(6), with_short_lists(provider, kept), clock, memory=first.memory))
    assert short.plan is not None
    assert names(short.outcomes, Verb.CREATE) == []
    assert short.memory.members == first.memory.members


@pytest.mark.parametrize("kept", [0, 2, 5])
def test_new_process_finds_vms_by_disks(kept: int) -> None:
    """A new process finds the missing VMs by their network interfaces and disks."""
    provider = converged_provider(web(6))
    short = run(run_pass(web(6), with_short_lists(provider, kept), provider.region.clock))
    assert short.plan is not None
    assert (short.plan.creates, short.plan.deletes) == ((), ())


@pytest.mark.parametrize(("kept", "found"), [(0, 0), (2, 0), (2, 1), (5, 4)])
def test_short_searches_double_no_vms(kept: int, found: int) -> None:
    """If the lists of NICs and disks lack VMs that exist, a new process reads all VMs by name before it creates any."""
    provider = converged_provider(web(6))
    shown = {f"web-{number:06d}" for number in range(1, found + 1)}

    def alter(snapshot: ScaleSetSnapshot, named: bool) -> ScaleSetSnapshot:
        orphans = snapshot.orphans and tuple(
            one for one in snapshot.orphans if one.name[: len("web-000001")] in shown
        )
        instances = snapshot.instances if named else snapshot.instances[:kept]
        return replace(snapshot, instances=instances, orphans=orphans)

    report = run(run_pass(web(6), AlteredProvider(provider, alter), provider.region.clock))
    assert report.plan is not None
    assert (report.plan.creates, report.plan.deletes) == ((), ())


def test_copy_hides_no_missing_vm() -> None:
    """A list that lacks a VM is not taken for complete because it has another one whose name begins the same."""
    provider = converged_provider(web(2))

    def alter(snapshot: ScaleSetSnapshot, named: bool) -> ScaleSetSnapshot:
        if named:
            return snapshot
        first, second = snapshot.instances
        return replace(snapshot, instances=(first, replace(second, name=f"{second.name}-copy")))

    report = run(run_pass(web(2), AlteredProvider(provider, alter), provider.region.clock))
    assert report.plan is not None
    assert report.plan.creates == ()


def test_renamed_fleets_are_complete() -> None:
    """VMs of a renamed fleet keep their names and resources, so a search that shows none of its new name is complete."""
    provider = converged_provider(web(6))
    asked: list[int] = []

    def alter(snapshot: ScaleSetSnapshot, named: bool) -> ScaleSetSnapshot:
        asked.append(named)
        return snapshot

    renamed = replace(web(6), name="shop")
    run(run_pass(renamed, AlteredProvider(provider, alter), provider.region.clock, dry_run=True))
    assert asked == [False, True]


def test_lost_tags_hide_no_vms() -> None:
    """A new process finds a VM that the list lacks, even if the scale set has lost its tags with the serial numbers."""
    provider = converged_provider(web(6))
    sets, key = provider.region.world.sets, REF.id.lower()
    sets[key] = replace(sets[key], tags={})

    def alter(snapshot: ScaleSetSnapshot, named: bool) -> ScaleSetSnapshot:
        shown = (one for one in snapshot.instances if named or one.name != "web-000002")
        return replace(snapshot, instances=tuple(shown))

    report = run(run_pass(web(6), AlteredProvider(provider, alter), provider.region.clock))
    assert report.plan is not None
    assert (report.plan.creates, report.plan.deletes) == ((), ())


@dataclass(eq=False)
class NoSearchProvider(AlteredProvider):
    """Answers no search for network interfaces and disks."""

    error: ProviderError = field(default_factory=lambda: OutcomeUnknown("NoAnswer", "no answer"))

    async def observe(
        self,
        ref: ScaleSetRef,
        names: Sequence[str] | None = None,
        leftovers: OrphanQuery | None = None,
    ) -> ScaleSetSnapshot:
        """Refuse a search; pass on all other observations."""
        if leftovers is not None:
            raise self.error
        return await super().observe(ref, names)


def test_new_process_waits_without_a_search() -> None:
    """A new process whose search fails creates no VM and observes again."""
    provider = converged_provider(web(6))
    report = run(
        run_pass(web(6), NoSearchProvider(with_short_lists(provider, 2)), provider.region.clock)
    )
    assert (report.plan, report.outcomes) == (None, ())
    assert isinstance(report.error, OutcomeUnknown)


def test_other_pools_replace_no_search() -> None:
    """A new process whose search fails creates no VM for one pool, even if another pool has too many."""
    blue, green = (replace(web(3).pools[0], name=name) for name in ("blue", "green"))
    provider = converged_provider(replace(web(), pools=(blue, green)))
    smaller = replace(web(), pools=(replace(blue, replicas=1), green))
    failing = NoSearchProvider(with_short_lists(provider, 5))
    report = run(run_pass(smaller, failing, provider.region.clock))
    assert (report.plan, report.outcomes) == (None, ())


def test_deleted_vms_are_replaced() -> None:
    """VMs that do not exist any more are read by name once, and then replaced."""
    provider = converged_provider(web(6))
    clock = provider.region.clock
    first = run(run_pass(web(6), provider, clock))
    provider.region.delete_members(web(6).ref, ["web-000002", "web-000005"])
    clock.advance(90)
    after = run(run_pass(web(6), provider, clock, memory=first.memory))
    assert names(after.outcomes, Verb.CREATE) == ["web-000007", "web-000008"]
    assert "web-000002" not in (after.memory.members or ())


@pytest.mark.parametrize("refusal", [Forbidden, Rejected])
def test_creations_work_without_search(refusal: type[ProviderError]) -> None:
    """If Azure refuses to list network interfaces and disks, VMs are still created."""
    provider = converged_provider(web(6))
    provider.region.delete_members(web(6).ref, ["web-000002"])
    provider.region.clock.advance(90)
    unreadable = NoSearchProvider(provider, error=refusal("AuthorizationFailed", "no"))
    report = run(run_pass(web(6), unreadable, provider.region.clock))
    assert names(report.outcomes, Verb.CREATE) == ["web-000007"]


def test_vms_of_other_processes_are_read() -> None:
    """VMs that another process has created since the last observation are read before more are created."""
    provider = converged_provider(web(3))
    clock = provider.region.clock
    before = run(run_pass(web(3), provider, clock))
    run(all_passes(web(6), provider))
    unreadable = NoSearchProvider(with_short_lists(provider, 2))
    after = run(run_pass(web(6), unreadable, clock, memory=before.memory))
    assert after.plan is not None
    assert (after.error, after.plan.creates) == (None, ())
    assert after.memory.members == tuple(f"web-{number:06d}" for number in range(1, 7))


def test_missing_vms_cause_a_search() -> None:
    """If earlier observations needed no complete list and VMs are missing later, disks are searched."""
    provider = converged_provider(web(6))
    clock = provider.region.clock
    content = run(run_pass(web(2), NoSearchProvider(with_short_lists(provider, 2)), clock))
    assert (content.error, content.outcomes) == (None, ())
    waiting = run(
        run_pass(
            web(6), NoSearchProvider(with_short_lists(provider, 2)), clock, memory=content.memory
        )
    )
    assert (waiting.plan, waiting.outcomes) == (None, ())
    found = run(run_pass(web(6), with_short_lists(provider, 2), clock, memory=content.memory))
    assert found.plan is not None
    assert found.plan.creates == ()


def test_unreadable_locks_do_not_hide_vms() -> None:
    """A new process finds the missing VMs by their disks even if locks cannot be read."""
    provider = converged_provider(web(6))

    def alter(snapshot: ScaleSetSnapshot, named: bool) -> ScaleSetSnapshot:
        shown = snapshot.instances if named else snapshot.instances[:2]
        return replace(snapshot, instances=shown, locks=None)

    report = run(run_pass(web(6), AlteredProvider(provider, alter), provider.region.clock))
    assert report.plan is not None
    assert report.plan.creates == ()
    assert report.observed is not None
    assert report.observed.orphans is None


def test_all_names_are_read_without_search_permission() -> None:
    """Without permission to search, a new process reads every serial number by name."""
    provider = converged_provider(web(6))
    unreadable = NoSearchProvider(
        with_short_lists(provider, 2), error=Forbidden("AuthorizationFailed", "no")
    )
    report = run(run_pass(web(6), unreadable, provider.region.clock))
    assert report.plan is not None
    assert (report.plan.creates, report.memory.all_known_below) == ((), 7)


@dataclass(eq=False)
class NoNamesProvider(AlteredProvider):
    """Answers lists, but no observation of VMs by name."""

    async def observe(
        self,
        ref: ScaleSetRef,
        names: Sequence[str] | None = None,
        leftovers: OrphanQuery | None = None,
    ) -> ScaleSetSnapshot:
        """Refuse to observe VMs by name."""
        if names:
            raise Forbidden("AuthorizationFailed", "no")
        return await super().observe(ref, names, leftovers)


def test_unreadable_vms_are_not_missing() -> None:
    """VMs whose disks were found, but which cannot be read by name, do not count as deleted."""
    provider = converged_provider(web(6))
    report = run(
        run_pass(web(6), NoNamesProvider(with_short_lists(provider, 2)), provider.region.clock)
    )
    assert (report.plan, report.outcomes) == (None, ())
    assert isinstance(report.error, Forbidden)


def with_lagging_lists(provider: SimulatedProvider, kept: int) -> AlteredProvider:
    """A provider whose lists show only the first VMs, and no network interfaces or disks."""
    return AlteredProvider(
        with_short_lists(provider, kept),
        lambda snapshot, _: replace(snapshot, orphans=snapshot.orphans and ()),
    )


@pytest.mark.parametrize("search", ["fails", "is empty"])
@pytest.mark.parametrize(
    "smaller",
    [web(2), web(0), web(14, absent=True, deletion_policy=DeletionPolicy.DELETE)],
    ids=["two", "none", "absent"],
)
def test_short_lists_replace_no_approval(smaller: Fleet, search: str) -> None:
    """A deletion that waits for approval is not made by a new process whose list shows so few VMs that it looks small."""
    provider = converged_provider(web(14))
    assert run(all_passes(smaller, provider)).reports[0].awaits_approval
    provider.region.clock.advance(3600)
    short = with_lagging_lists(provider, 8)
    faulty = NoSearchProvider(short) if search == "fails" else short
    report = run(run_pass(smaller, faulty, provider.region.clock))
    assert names(report.outcomes, Verb.DELETE) == []
    assert report.awaits_approval or report.error


@pytest.mark.parametrize("lists", [with_short_lists, with_lagging_lists])
@pytest.mark.parametrize("kept", [0, 2])
def test_renamed_fleets_are_not_doubled(
    kept: int, lists: Callable[[SimulatedProvider, int], AlteredProvider]
) -> None:
    """A new process finds VMs that the list lacks although they have the earlier name of their fleet."""
    provider = converged_provider(web(6))
    renamed = replace(web(6), name="shop")
    run(all_passes(renamed, provider))
    report = run(run_pass(renamed, lists(provider, kept), provider.region.clock))
    assert report.plan is not None
    assert report.plan.creates == ()


def test_adopted_vms_are_read_by_name() -> None:
    """A new process finds the VMs in ``spec.adopt`` although the list lacks them."""
    provider = converged_provider(web(2, name="old"))
    sets, key = provider.region.world.sets, REF.id.lower()
    unused = {tags.SERIALS: "1/1", tags.FLEET: "web"}
    sets[key] = replace(sets[key], tags={**sets[key].tags, **unused})
    fleet = web(2, adopt=("old-000001", "old-000002"))
    report = run(run_pass(fleet, with_short_lists(provider, 0), provider.region.clock))
    assert report.plan is not None
    assert report.plan.creates == ()


@pytest.mark.parametrize("is_adopted", [False, True])
def test_adoption_outlasts_short_list(*, is_adopted: bool) -> None:
    """VMs that were just adopted or named in ``adopt`` are read by name if the list lacks them, so none is created in their place."""
    provider = converged_provider(web(2, name="old"))
    world, clock = provider.region.world, provider.region.clock
    key, unused = REF.id.lower(), {tags.SERIALS: "1/1", tags.FLEET: "web"}
    world.sets[key] = replace(world.sets[key], tags={**world.sets[key].tags, **unused})
    fleet = web(2, adopt=("old-000001", "old-000002"))
    for name in fleet.adopt:
        provider.region.operate(REF, name, TagChange({tags.OWNER: None, tags.FLEET: None}))
    first = run(run_pass(fleet if is_adopted else web(0), provider, clock))
    adoptions = [step.reason for step in first.plan.steps if isinstance(step, Tag)]
    assert adoptions == ["Adopt"] * 2 * is_adopted

    second = run(run_pass(fleet, with_short_lists(provider, 0), clock, memory=first.memory))

    assert second.plan.creates == ()


def test_disks_show_earlier_names() -> None:
    """If a renamed fleet has grown and its list is empty, the owner tags of disks lead to its older VMs."""
    provider = converged_provider(web(2))
    renamed = replace(web(4), name="shop")
    run(all_passes(renamed, provider))
    report = run(run_pass(renamed, with_short_lists(provider, 0), provider.region.clock))
    assert report.plan is not None
    assert report.plan.creates == ()
