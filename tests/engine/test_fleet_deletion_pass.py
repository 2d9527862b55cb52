"""How a fleet is deleted: mark, delay, last checks, scale set."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.model import tags
from controller.engine.converge import EndReason
from controller.engine.pass_report import Verdict
from controller.engine.reconciler import run_pass
from controller.spec.values import DeletionPolicy
from providers.base import Lock, LockLevel
from providers.simulated.world.scenario import Call, CallFailure
from tests.engine.altered_provider import AlteredProvider
from tests.engine.reconcile_setup import (
    all_passes,
    converged_provider,
    fail,
    one_pass,
    run,
    set_tags,
    summarize,
    web,
)
from tests.harness.builders import REF
from tests.harness.crash import live_members
from tests.harness.simulation.approval_tokens import tokens_for

if TYPE_CHECKING:
    from collections.abc import Callable

    from controller.engine.pass_report import PassReport
    from controller.spec.values import Fleet
    from providers.base import Provider, ScaleSetSnapshot
    from providers.simulated.provider import SimulatedProvider


def absent_fleet(replicas: int = 3, **over: Any) -> Fleet:
    """The fleet ``web`` with a spec that deletes it."""
    fleet = web(replicas, absent=True, deletion_policy=DeletionPolicy.DELETE, **over)
    return replace(fleet, spec_digest="e" * 64)


def remove_mark(snapshot: ScaleSetSnapshot, by_name: bool) -> ScaleSetSnapshot:
    """The last observation shows the scale set without its deletion mark."""
    if not by_name or snapshot.scale_set is None:
        return snapshot
    kept = {
        name: value for name, value in snapshot.scale_set.tags.items() if name != tags.TOMBSTONE
    }
    return replace(snapshot, scale_set=replace(snapshot.scale_set, tags=kept))


def add_lock(snapshot: ScaleSetSnapshot, by_name: bool) -> ScaleSetSnapshot:
    """The last observation shows a lock on the resource group."""
    lock = Lock(LockLevel.CAN_NOT_DELETE, REF.resource_group_id)
    return replace(snapshot, locks=(lock,)) if by_name else snapshot


def exists(provider: SimulatedProvider) -> bool:
    return provider.region.observe(REF).scale_set is not None


def test_fleet_is_deleted() -> None:
    """One command marks the scale set, waits for the delay, deletes the VMs and then the scale set."""
    provider = converged_provider(web(3))
    began = provider.region.clock.now
    done = run(all_passes(absent_fleet(), provider))
    assert (done.end, done.reports[0].verdict) == (EndReason.CONVERGED, Verdict.NOTHING)
    assert (live_members(provider.region, REF), exists(provider)) == ((), False)
    assert (provider.region.clock.now - began).total_seconds() >= 600


def test_short_timeout_ends_blocked() -> None:
    """With a timeout shorter than the delay the command ends as blocked at once, and all VMs are kept."""
    provider = converged_provider(web(3))
    done = run(all_passes(absent_fleet(), provider, timeout_seconds=300))
    assert (done.end, done.reports[0].verdict) == (EndReason.BLOCKED, Verdict.BLOCKED)
    assert len(live_members(provider.region, REF)) == 3
    assert tags.TOMBSTONE in set_tags(provider)


def test_mark_is_written_once() -> None:
    """A second pass during the delay writes nothing, and the mark keeps its time."""
    provider = converged_provider(web(3))
    assert summarize(one_pass(absent_fleet(), provider).outcomes) == ["mark +"]
    first = set_tags(provider)[tags.TOMBSTONE]
    provider.region.clock.advance(60)
    assert one_pass(absent_fleet(), provider).outcomes == ()
    assert set_tags(provider)[tags.TOMBSTONE] == first
    mark = tags.parse_tombstone(first)
    assert mark is not None
    assert mark.is_for(absent_fleet())


def test_present_removes_the_mark() -> None:
    """``state: Present`` removes the mark; a later deletion waits for its full delay."""
    provider = converged_provider(web(3))
    one_pass(absent_fleet(), provider)
    provider.region.clock.advance(300)
    assert summarize(one_pass(web(3), provider).outcomes) == ["mark +"]
    assert tags.TOMBSTONE not in set_tags(provider)
    provider.region.clock.advance(600)
    one_pass(absent_fleet(), provider)
    assert len(live_members(provider.region, REF)) == 3


def test_creations_bring_no_mark_back() -> None:
    """A pass that removes the mark and reserves numbers for new VMs leaves no mark."""
    provider = converged_provider(web(3))
    one_pass(absent_fleet(), provider)
    assert summarize(one_pass(web(4), provider).outcomes)[:2] == ["mark +", "reserve +"]
    assert tags.TOMBSTONE not in set_tags(provider)


def test_refused_mark_starts_no_delay() -> None:
    """If the mark could not be written, the delay starts with the next successful one."""
    provider = converged_provider(web(3), fail(Call.PUT_GROUP, CallFailure.FORBIDDEN))
    report = one_pass(absent_fleet(), provider)
    assert summarize(report.outcomes) == ["mark - AuthorizationFailed"]
    assert tags.TOMBSTONE not in set_tags(provider)


def a_pass(fleet: Fleet, provider: Provider, region: SimulatedProvider) -> PassReport:
    """One pass with another provider, on the region's clock."""
    return run(run_pass(fleet, provider, region.region.clock))


def marked_and_due(provider: SimulatedProvider, fleet: Fleet) -> None:
    """Mark the scale set and wait for the delay."""
    one_pass(fleet, provider)
    provider.region.clock.advance(601)


@pytest.mark.parametrize("alter", [remove_mark, add_lock])
def test_last_check_keeps_vms(
    alter: Callable[[ScaleSetSnapshot, bool], ScaleSetSnapshot],
) -> None:
    """If the mark was removed or a lock was set between plan and deletion, all VMs are kept."""
    provider = converged_provider(web(3))
    marked_and_due(provider, absent_fleet())
    report = a_pass(absent_fleet(), AlteredProvider(provider, alter), provider)
    assert not any(one.accepted for one in report.outcomes)
    assert len(live_members(provider.region, REF)) == 3


@pytest.mark.parametrize("alter", [remove_mark, add_lock])
def test_last_check_keeps_the_scale_set(
    alter: Callable[[ScaleSetSnapshot, bool], ScaleSetSnapshot],
) -> None:
    """If the mark was removed or a lock was set between plan and deletion, the empty scale set is kept."""
    provider = converged_provider(web(0))
    marked_and_due(provider, absent_fleet(0))
    report = a_pass(absent_fleet(0), AlteredProvider(provider, alter), provider)
    assert summarize(report.outcomes) == ["deleteSet ."]
    assert exists(provider)


def test_new_fleet_of_the_name_needs_approval() -> None:
    """A fleet that was deleted with approval and created again is not deleted with the same spec, but asks again."""
    provider = converged_provider(web(14))
    first = absent_fleet(14)
    first = replace(first, approval=tokens_for(provider.region, first))
    assert run(all_passes(first, provider)).end is EndReason.CONVERGED
    assert not exists(provider)
    assert run(all_passes(web(14), provider)).end is EndReason.CONVERGED
    again = run(all_passes(first, provider))
    assert (again.end, again.reports[0].awaits_approval) == (EndReason.BLOCKED, True)
    assert len(live_members(provider.region, REF)) == 14
