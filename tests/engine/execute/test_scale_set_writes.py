"""Updates of the scale set: creation, reserved serial numbers, tags after a pass."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from controller.core.model import tags
from controller.engine.execute.outcome import Verb
from controller.engine.pass_report import Verdict
from controller.engine.reconciler import run_pass
from controller.spec.values import Controller
from providers.base import ProvisioningState
from providers.middleware import Middleware
from providers.simulated.provider import SimulatedProvider
from providers.simulated.world.scenario import Call, CallFailure, CallFault, CapacityLimit
from tests.engine.altered_provider import AlteredProvider
from tests.engine.reconcile_setup import (
    A_WHILE,
    a_provider,
    all_passes,
    converged_provider,
    fail,
    names,
    one_pass,
    run,
    set_tags,
    summarize,
    web,
)
from tests.harness.builders import REF
from tests.harness.crash import MemberCounter, live_members

if TYPE_CHECKING:
    from providers.base import ScaleSet, ScaleSetRef, ScaleSetRequest, ScaleSetSnapshot


def test_missing_scale_set_is_created_first() -> None:
    """One pass creates a missing scale set, waits for it, and creates the VMs."""
    provider = a_provider()
    report = one_pass(web(3), provider)
    assert summarize(report.outcomes) == [
        "ensureSet +",
        "create web-000001 +",
        "create web-000002 +",
        "create web-000003 +",
    ]
    assert set_tags(provider)[tags.SERIALS] == "1/4"
    assert provider.region.world.sets[REF.id.lower()].state is ProvisioningState.SUCCEEDED


def test_empty_fleet_gets_a_scale_set() -> None:
    """A fleet without VMs also has a scale set with the owner tag."""
    provider = a_provider()
    assert summarize(one_pass(web(0), provider).outcomes) == ["ensureSet +"]
    assert set_tags(provider)[tags.SERIALS] == "1/1"
    assert tags.is_owned(REF, set_tags(provider))


def test_numbers_are_reserved_first() -> None:
    """Serial numbers are reserved in the tags before the first creation is sent."""
    provider = converged_provider(web(2), CallFault(Call.CREATE, CallFailure.TRANSIENT, times=9))
    report = one_pass(web(5), provider)
    assert summarize(report.outcomes)[:2] == ["reserve +", "create web-000003 - ServiceUnavailable"]
    assert set_tags(provider)[tags.SERIALS] == "3/6"


def test_failed_scale_set_is_reported() -> None:
    """If Azure accepts a change of the scale set and then fails it, the pass does not wait, and reports it."""
    provider = converged_provider(web(2))

    class FailingSet(Middleware):
        async def put_group(
            self, ref: ScaleSetRef, request: ScaleSetRequest, *, etag: str | None
        ) -> ScaleSet:
            changed = await super().put_group(ref, request, etag=etag)
            return replace(changed, provisioning_state=ProvisioningState.FAILED)

    before = provider.region.clock.now
    report = run(run_pass(web(5), FailingSet(provider), provider.region.clock))
    assert report.verdict is Verdict.FAILED
    assert "ended in state Failed" in report.error_messages[0]
    assert (provider.region.clock.now - before).total_seconds() < 10


def test_refused_reservation_stops_creations() -> None:
    """If another process has updated the tags first, no VM is created in this pass."""
    provider = converged_provider(web(2))

    def update_first(snapshot: ScaleSetSnapshot, by_name: bool) -> ScaleSetSnapshot:
        if not by_name and snapshot.scale_set is not None:
            stale = replace(snapshot.scale_set, etag='"0"')
            return replace(snapshot, scale_set=stale)
        return snapshot

    wrap_provider = AlteredProvider(provider, update_first)
    report = run(run_pass(web(5), wrap_provider, provider.region.clock))
    assert summarize(report.outcomes) == ["reserve - PreconditionFailed"]
    assert len(live_members(provider.region, REF)) == 2
    assert report.verdict is Verdict.CHANGES


@pytest.mark.parametrize(
    ("error", "applied", "serials"),
    [
        (CallFailure.OUTCOME_UNKNOWN, True, "3/5"),
        (CallFailure.OUTCOME_UNKNOWN, False, "3/3"),
        (CallFailure.TRANSIENT, False, "3/3"),
        (CallFailure.FORBIDDEN, False, "3/3"),
    ],
)
def test_uncertain_reservation_stops_creations(
    error: CallFailure, applied: bool, serials: str
) -> None:
    """Without a certain reservation no creation is sent, and the next process makes a new one."""
    provider = converged_provider(web(2), fail(Call.PUT_GROUP, error, applied=applied))
    report = one_pass(web(4), provider)
    assert names(report.outcomes, Verb.CREATE) == []
    assert set_tags(provider)[tags.SERIALS] == serials
    run(all_passes(web(4), provider))
    assert live_members(provider.region, REF) == tuple(f"web-00000{n}" for n in (1, 2, 3, 4))


def test_numbers_of_existing_vms_are_resolved() -> None:
    """When all VMs exist, their numbers are resolved, and the next pass does nothing."""
    provider = converged_provider(web(3))
    assert set_tags(provider)[tags.SERIALS] == "4/4"
    assert one_pass(web(3), provider).outcomes == ()


def test_conflict_after_a_pass_is_harmless() -> None:
    """If another process has updated the tags first, the next pass resolves the numbers."""
    provider = a_provider()
    one_pass(web(2), provider)
    provider.region.clock.advance(A_WHILE)

    def update_first(snapshot: ScaleSetSnapshot, _: bool) -> ScaleSetSnapshot:
        group = snapshot.scale_set
        return replace(snapshot, scale_set=replace(group, etag='"0"')) if group else snapshot

    report = run(run_pass(web(2), AlteredProvider(provider, update_first), provider.region.clock))
    assert summarize(report.outcomes) == ["settle ."]
    assert report.verdict is Verdict.NOTHING
    assert summarize(one_pass(web(2), provider).outcomes) == ["settle +"]


@pytest.mark.slow
def test_deleted_name_is_never_used_again() -> None:
    """The number of a failed VM is resolved before its deletion, so no later VM gets its name.

    Here the numbers of the second creations are still pending when these VMs fail, because
    resolving them had to wait for the batch deletion of the first ones.
    """
    region = a_provider(capacity=(CapacityLimit(instances=0, until=1800.0),)).region
    watch = MemberCounter(REF)
    provider = SimulatedProvider(region, on_change=watch)
    run(all_passes(web(2), provider, timeout_seconds=3 * 3600))
    assert watch.reused == set()
    assert len(live_members(region, REF)) == 2


def test_pending_number_keeps_its_vm() -> None:
    """A VM whose number cannot be resolved first is not deleted."""
    provider = a_provider(capacity=(CapacityLimit(instances=0),))
    one_pass(web(2), provider)
    provider.region.clock.advance(A_WHILE)

    def update_first(snapshot: ScaleSetSnapshot, _: bool) -> ScaleSetSnapshot:
        group = snapshot.scale_set
        return replace(snapshot, scale_set=replace(group, etag='"0"')) if group else snapshot

    wrap_provider = AlteredProvider(provider, update_first)
    report = run(run_pass(web(0), wrap_provider, provider.region.clock))
    assert summarize(report.outcomes)[:3] == [
        "settle .",
        "delete web-000001 .",
        "delete web-000002 .",
    ]
    assert len(live_members(provider.region, REF)) == 2


def test_throttled_update_is_not_repeated() -> None:
    """An update of the tags that was throttled before a deletion is not repeated at the end of the pass."""
    throttled = fail(Call.PUT_GROUP, CallFailure.THROTTLED, skip=1, retry_after=100.0)
    provider = a_provider(throttled)
    one_pass(web(2), provider)
    provider.region.clock.advance(A_WHILE)
    report = one_pass(web(1), provider)
    assert [line.split()[0] for line in summarize(report.outcomes)] == ["settle", "delete"]
    assert provider.region.world.faults.calls == [2]
    assert (report.verdict, report.next_pass_seconds) == (Verdict.THROTTLED, 100)
    assert len(live_members(provider.region, REF)) == 2


def test_refused_update_is_not_repeated() -> None:
    """Without the permission to update the scale set, a daemon tries it once in each pass."""
    provider = converged_provider(web(2), fail(Call.PUT_GROUP, CallFailure.FORBIDDEN, times=9))
    daemon = Controller("daemon", "web-admin-1", is_lasting=True)
    report = one_pass(web(3, controller=daemon), provider)
    assert summarize(report.outcomes) == ["reserve - AuthorizationFailed", "create web-000003 ."]
    assert provider.region.world.faults.calls == [1]
