"""How VMs are deleted, and what prevents it."""

from __future__ import annotations

from dataclasses import replace
from itertools import count
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.model import tags
from controller.core.protection.approval_tokens import deletion_token
from controller.engine.execute.instance_requests import instance_request
from controller.engine.execute.outcome import Verb
from controller.engine.pass_report import Verdict
from controller.engine.reconciler import run_pass
from controller.spec.values import Controller, DeletionMode, SizeChoice
from providers.base import LockLevel, PowerOperation, ScaleSetRequest
from providers.operations import InstallExtension
from providers.simulated.world import events
from providers.simulated.world.scenario import (
    Call,
    CallFailure,
    CallFault,
    DeleteUnderLock,
    ExtensionFault,
    ForeignEdit,
)
from tests.engine.altered_provider import AlteredProvider
from tests.engine.reconcile_setup import (
    A_WHILE,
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
from tests.harness.builders import D2AS, REF
from tests.harness.crash import live_members

if TYPE_CHECKING:
    from collections.abc import Callable

    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet
    from providers.base import ScaleSetSnapshot
    from providers.simulated.provider import SimulatedProvider

pytestmark = pytest.mark.slow


def after_the_plan(
    provider: SimulatedProvider, action: Callable[[ScaleSetSnapshot], ScaleSetSnapshot]
) -> AlteredProvider:
    """A provider that alters the last observation by name before a deletion.

    A pass with deletions observes three times: the list, each VM by name, and the selected VMs.
    """
    observations = count(1)

    def alter(snapshot: ScaleSetSnapshot, _: bool) -> ScaleSetSnapshot:
        return action(snapshot) if next(observations) >= 3 else snapshot

    return AlteredProvider(provider, alter)


def before_the_request(provider: SimulatedProvider, action: Callable[[], None]) -> AlteredProvider:
    """A provider that runs ``action`` after the observations for the plan."""
    observations = count(1)

    def alter(snapshot: ScaleSetSnapshot, _: bool) -> ScaleSetSnapshot:
        if next(observations) == 2:
            action()
        return snapshot

    return AlteredProvider(provider, alter)


def plan_of(fleet: Fleet, provider: SimulatedProvider) -> Plan:
    """The present plan."""
    made = one_pass(fleet, provider, dry_run=True).plan
    assert made is not None
    return made


def selected_victims(fleet: Fleet, provider: SimulatedProvider) -> tuple[str, ...]:
    """The VMs that the present plan deletes."""
    return plan_of(fleet, provider).victims


def test_scale_in_is_one_batch() -> None:
    """All VMs of a small scale-in are deleted with one request."""
    provider = converged_provider(web(6))
    report = one_pass(web(3), provider)
    assert len(names(report.outcomes, Verb.DELETE)) == 3
    assert report.outcomes[0].sentence.endswith("is being deleted")
    assert len(live_members(provider.region, REF)) == 3


def test_due_update_precedes_the_batch() -> None:
    """The scale set is updated before a batch deletion, not during it, even if the deletion takes an hour."""
    provider = converged_provider(web(6))
    daemon = Controller("daemon", "web-admin-1", is_lasting=True)
    report = one_pass(web(5, controller=daemon), provider)
    assert [line.split()[0] for line in summarize(report.outcomes)] == ["settle", "delete"]
    assert all(one.accepted for one in report.outcomes)


def test_late_lock_keeps_its_vm() -> None:
    """A lock that appears between plan and request keeps its VM, and only that one."""
    provider = converged_provider(web(6))
    spared, *others = selected_victims(web(3), provider)

    def lock() -> None:
        provider.region.add_lock(LockLevel.CAN_NOT_DELETE, REF.instance_id(spared))

    report = run(run_pass(web(3), before_the_request(provider, lock), provider.region.clock))
    assert summarize(report.outcomes) == [f"delete {spared} ."] + [
        f"delete {name} +" for name in others
    ]
    assert spared in live_members(provider.region, REF)


def test_recovered_victim_is_kept() -> None:
    """A VM that was chosen because it did not serve stays if it starts between plan and request."""
    provider = converged_provider(web(3))
    for name in ("web-000001", "web-000002"):
        provider.region.operate(REF, name, PowerOperation.POWER_OFF)
    provider.region.clock.advance(A_WHILE)
    (victim,) = selected_victims(web(2), provider)
    starting = before_the_request(
        provider, lambda: provider.region.operate(REF, victim, PowerOperation.START)
    )
    report = run(run_pass(web(2), starting, provider.region.clock))
    assert f"delete {victim} ." in summarize(report.outcomes)


def test_withdrawn_replacement_keeps_its_vm() -> None:
    """If the request to replace a VM is withdrawn between plan and request, the VM stays."""
    provider, fleet = converged_provider(web(6)), web(6)

    def mark(value: str) -> None:
        record = provider.region.world.sets[REF.id.lower()]
        changed = {**record.tags, tags.LEAVING: value}
        request = ScaleSetRequest(record.zones, record.fault_domain_count, changed)
        provider.region.put_set(REF, request, etag=record.shown_etag)

    mark("3a")
    one_pass(fleet, provider)
    run(provider.region.clock.sleep(A_WHILE))
    assert selected_victims(fleet, provider) == ("web-000003",)
    withdrawing = before_the_request(provider, lambda: mark(""))
    report = run(run_pass(fleet, withdrawing, provider.region.clock))
    assert "delete web-000003 ." in summarize(report.outcomes)
    assert "web-000003" in live_members(provider.region, REF)


def test_deletion_by_others_stops_the_batch() -> None:
    """If a selected VM is already being deleted, nothing is deleted, because someone else deletes VMs too."""
    provider = converged_provider(web(6))
    first, *_ = selected_victims(web(3), provider)
    going = before_the_request(provider, lambda: provider.region.delete_one(REF, first))
    report = run(run_pass(web(3), going, provider.region.clock))
    assert names(report.outcomes, Verb.DELETE) == []
    assert report.outcomes[0].sentence.startswith(f"{first} is already being deleted")
    assert len(live_members(provider.region, REF)) == 5


def test_missing_vms_replace_no_removed_pool() -> None:
    """VMs of a removed pool stay if those in their place no longer exist, although the list still shows them."""
    (old,) = web(3).pools
    old, new = replace(old, name="old"), replace(old, name="new", sizes=(SizeChoice(D2AS, 0),))
    provider = converged_provider(replace(web(), pools=(old, new)))
    listed = run(provider.observe(REF)).instances
    edited = replace(web(), pools=(new,))
    approval = plan_of(edited, provider).approval
    assert approval is not None
    for name in ("web-000004", "web-000005", "web-000006"):
        provider.region.delete_one(REF, name)
    provider.region.clock.advance(A_WHILE)
    outdated = AlteredProvider(
        provider, lambda seen, by_name: seen if by_name else replace(seen, instances=listed)
    )
    approved = replace(edited, approval=approval.token)
    report = run(run_pass(approved, outdated, provider.region.clock))
    assert names(report.outcomes, Verb.DELETE) == []


@pytest.mark.slow
def test_missing_vm_stops_the_batch() -> None:
    """If a selected VM no longer exists, nothing is deleted, because the plan counted missing VMs."""
    provider = converged_provider(web(6))
    first, *_ = selected_victims(web(3), provider)
    without = after_the_plan(
        provider,
        lambda shot: replace(
            shot, instances=tuple(found for found in shot.instances if found.name != first)
        ),
    )
    report = run(run_pass(web(3), without, provider.region.clock))
    assert names(report.outcomes, Verb.DELETE) == []
    assert "which no longer exists" in report.outcomes[0].sentence


def test_unreadable_locks_stop_deleting() -> None:
    """If the locks cannot be read before the deletion, nothing is deleted."""
    provider = converged_provider(web(6))
    unreadable = after_the_plan(provider, lambda shot: replace(shot, locks=None))
    report = run(run_pass(web(3), unreadable, provider.region.clock))
    assert names(report.outcomes, Verb.DELETE) == []
    assert {one.sentence.partition(" is kept: ")[2] for one in report.outcomes} == {
        "the locks could not be read, so no VM is deleted"
    }
    assert len(live_members(provider.region, REF)) == 6


@pytest.mark.parametrize(
    ("error", "verdict"),
    [
        (CallFailure.FORBIDDEN, Verdict.FAILED),
        (CallFailure.TRANSIENT, Verdict.UNREACHABLE),
        (CallFailure.THROTTLED, Verdict.THROTTLED),
    ],
)
def test_failed_observation_stops_deleting(error: CallFailure, verdict: Verdict) -> None:
    """If the observation before the deletion fails, nothing is deleted."""
    unreadable = CallFault(Call.OBSERVE, error, skip=2, times=9, retry_after=100.0)
    provider = converged_provider(web(6), unreadable)
    report = one_pass(web(3), provider)
    assert [line.split()[2] for line in summarize(report.outcomes)] == ["-"] * 3
    assert report.verdict is verdict
    assert len(live_members(provider.region, REF)) == 6


@pytest.mark.parametrize("deletion", list(DeletionMode))
def test_locked_vm_is_kept(deletion: DeletionMode) -> None:
    """A locked VM is kept, whether or not Azure would refuse its deletion."""
    provider = converged_provider(web(6), delete_under_lock=DeleteUnderLock.ALLOW)
    for name in live_members(provider.region, REF)[:2]:
        provider.region.add_lock(LockLevel.CAN_NOT_DELETE, REF.instance_id(name))
    fleet = web(1, deletion=deletion)
    done = run(all_passes(fleet, provider))
    assert live_members(provider.region, REF) == ("web-000001", "web-000002")
    assert done.end.value == "blocked"


@pytest.mark.slow
def test_second_batch_waits() -> None:
    """A second batch is not sent while the first one is in progress, because it would stop it."""
    fleet = web(5, approval="x")
    provider = converged_provider(web(60))
    approved = replace(fleet, approval=_token(fleet, provider))
    first = one_pass(approved, provider)
    assert len(names(first.outcomes, Verb.DELETE)) == 50
    second = one_pass(approved, provider)
    assert names(second.outcomes, Verb.DELETE) == []
    run(all_passes(approved, provider))
    assert len(live_members(provider.region, REF)) == 5


def _token(fleet: Fleet, provider: SimulatedProvider) -> str:
    approval = plan_of(fleet, provider).approval
    assert approval is not None
    return approval.token


def test_large_deletion_waits_for_approval() -> None:
    """Without approval a large scale-in is planned, reported and recorded once, and not executed."""
    provider = converged_provider(web(40))
    assert summarize(one_pass(web(10), provider).outcomes) == ["settle +"]
    report = one_pass(web(10), provider)
    assert report.outcomes == ()
    assert report.awaits_approval
    assert report.verdict is Verdict.BLOCKED
    assert len(live_members(provider.region, REF)) == 40


def test_approval_is_recorded_before_the_deletion() -> None:
    """The scale set's tag records an approval before a VM is deleted; if that fails, none is deleted."""
    provider = converged_provider(web(14), fail(Call.PUT_GROUP, CallFailure.TRANSIENT))
    first = int(set_tags(provider)[tags.APPROVED].partition(";")[0])
    token = deletion_token(web(1), first)
    approved = replace(web(1), approval=token)
    assert not any(one.accepted for one in one_pass(approved, provider).outcomes)
    assert summarize(one_pass(approved, provider).outcomes)[0] == "approve +"
    count, _since, used = set_tags(provider)[tags.APPROVED].split(";")
    assert (int(count), used) == (first + 1, token)


def test_outdated_list_deletes_no_vm() -> None:
    """While the list still shows deleted VMs, no others are deleted in their place."""
    provider = converged_provider(web(6), list_lag=300.0)
    one_pass(web(3), provider)
    provider.region.clock.advance(A_WHILE)
    report = one_pass(web(3), provider)
    assert report.plan is not None
    assert (report.plan.observed, report.outcomes) == (3, ())


def test_lag_and_lock_together_are_harmless() -> None:
    """A lock that changes the selection while the list lags does not cause a deletion too many."""
    provider = converged_provider(web(6), list_lag=300.0)
    deleted = names(one_pass(web(3), provider).outcomes, Verb.DELETE)
    provider.region.clock.advance(A_WHILE)
    provider.region.add_lock(LockLevel.CAN_NOT_DELETE, REF.instance_id(deleted[0]))
    one_pass(web(3), provider)
    provider.region.clock.advance(A_WHILE)
    assert len(live_members(provider.region, REF)) == 3


def test_reservation_waits_for_a_batch() -> None:
    """Serial numbers are reserved after a batch deletion has ended, because an update would stop it."""
    provider = converged_provider(web(6))
    going = names(one_pass(web(3), provider).outcomes, Verb.DELETE)
    report = one_pass(web(8), provider)
    assert summarize(report.outcomes) == ["reserve ."] + [
        f"create web-{n:06d} ." for n in range(7, 12)
    ]
    provider.region.clock.advance(A_WHILE)
    assert not set(going) & set(live_members(provider.region, REF))
    run(all_passes(web(8), provider))
    assert len(live_members(provider.region, REF)) == 8


def test_stopped_batch_is_planned_again() -> None:
    """If another update stops a batch, its remaining VMs are planned and deleted again."""
    provider = converged_provider(web(6))
    one_pass(web(2), provider)
    record = provider.region.world.sets[REF.id.lower()]
    foreign = ScaleSetRequest(record.zones, record.fault_domain_count, {**record.tags, "team": "x"})
    provider.region.put_set(REF, foreign, etag=record.shown_etag)
    assert len(live_members(provider.region, REF)) == 6
    run(all_passes(web(2), provider))
    assert len(live_members(provider.region, REF)) == 2
    assert set_tags(provider)["team"] == "x"


@pytest.mark.parametrize("applied", [True, False])
def test_deletion_without_answer_is_observed(applied: bool) -> None:
    """A deletion without an answer is not repeated in its pass, and no other VM is deleted for it later."""
    lost = fail(Call.DELETE, CallFailure.OUTCOME_UNKNOWN, applied=applied)
    provider = converged_provider(web(6), lost)
    report = one_pass(web(4), provider)
    assert [line.split()[2:] for line in summarize(report.outcomes)] == [
        ["-", "GatewayTimeout"]
    ] * 2
    run(all_passes(web(4), provider))
    assert len(live_members(provider.region, REF)) == 4


@pytest.mark.parametrize("deletion", [DeletionMode.BATCH, DeletionMode.SINGLE])
def test_unanswered_deletion_keeps_its_vm_selected(deletion: DeletionMode) -> None:
    """A VM whose deletion may still arrive is selected again, even if another one would be better now."""
    call = Call.DELETE if deletion is DeletionMode.BATCH else Call.OPERATE
    provider = converged_provider(web(6), fail(call, CallFailure.OUTCOME_UNKNOWN))
    fleet = web(5, deletion=deletion)
    (asked,) = selected_victims(fleet, provider)
    lost = one_pass(fleet, provider)
    assert summarize(lost.outcomes) == [f"delete {asked} - GatewayTimeout"]
    idle = next(name for name in live_members(provider.region, REF) if name != asked)
    cheap = ForeignEdit(0, idle, {tags.DELETION_COST: "-100"})
    events.apply(provider.region.world, cheap, provider.region.clock.elapsed)
    assert selected_victims(fleet, provider) == (idle,)
    again = run(run_pass(fleet, provider, provider.region.clock, memory=lost.memory))
    assert summarize(again.outcomes) == [f"delete {asked} +"]


def test_single_deletion_sends_one_request_each() -> None:
    """With ``deletion: Single`` each VM has its own DELETE, and a refusal does not stop the others."""
    lost = fail(Call.OPERATE, CallFailure.TRANSIENT, skip=1)
    provider = converged_provider(web(6), lost)
    report = one_pass(web(3, deletion=DeletionMode.SINGLE), provider)
    assert [line.split()[2] for line in summarize(report.outcomes)] == ["+", "-", "+"]
    provider.region.clock.advance(A_WHILE)
    assert set(live_members(provider.region, REF)).isdisjoint(names(report.outcomes, Verb.DELETE))


def test_azure_refuses_locked_single_deletion() -> None:
    """With ``deletion: Single`` Azure refuses the deletion even for a lock set after the last observation."""
    provider = converged_provider(web(6))
    spared, *others = selected_victims(web(3), provider)

    def lock_at_last(snapshot: ScaleSetSnapshot) -> ScaleSetSnapshot:
        provider.region.add_lock(LockLevel.CAN_NOT_DELETE, REF.instance_id(spared))
        return snapshot

    late = after_the_plan(provider, lock_at_last)
    report = run(run_pass(web(3, deletion=DeletionMode.SINGLE), late, provider.region.clock))
    assert summarize(report.outcomes) == [f"delete {spared} - ScopeLocked"] + [
        f"delete {name} +" for name in others
    ]
    assert report.verdict is Verdict.BLOCKED


def test_single_deletions_observe_each_vm() -> None:
    """With ``deletion: Single`` a lock set before the first DELETE keeps all later VMs."""
    provider = converged_provider(web(6))
    first, *others = selected_victims(web(3), provider)

    def lock_the_others(snapshot: ScaleSetSnapshot) -> ScaleSetSnapshot:
        for name in others:
            provider.region.add_lock(LockLevel.CAN_NOT_DELETE, REF.instance_id(name))
        return snapshot

    late = after_the_plan(provider, lock_the_others)
    report = run(run_pass(web(3, deletion=DeletionMode.SINGLE), late, provider.region.clock))
    assert summarize(report.outcomes) == [f"delete {first} +"] + [
        f"delete {name} ." for name in others
    ]


@pytest.mark.parametrize("deletion", DeletionMode)
def test_vms_are_counted_again_after_a_delay(deletion: DeletionMode) -> None:
    """If a slow platform delays a deletion and another VM was deleted meanwhile, nothing is deleted."""
    provider = converged_provider(web(6))
    fleet = web(5, deletion=deletion)
    stays = min(set(live_members(provider.region, REF)) - set(selected_victims(fleet, provider)))

    def slow_and_taken() -> None:
        provider.region.clock.advance(40.0)
        provider.region.delete_one(REF, stays)

    slow = before_the_request(provider, slow_and_taken)
    report = run(run_pass(fleet, slow, provider.region.clock))
    assert names(report.outcomes, Verb.DELETE) == []
    assert report.outcomes[0].sentence.startswith(f"{stays} is already being deleted")
    assert len(live_members(provider.region, REF)) == 5


@pytest.mark.parametrize(
    "change",
    [{"tags": {tags.OWNER: None}}, {"operation": PowerOperation.POWER_OFF}],
    ids=["untagged", "stopped"],
)
def test_recount_needs_vms_that_serve(change: dict[str, Any]) -> None:
    """A delayed deletion is not sent if another VM still exists, but is no longer managed or has stopped serving."""
    provider = converged_provider(web(3))
    region = provider.region
    stays = min(set(live_members(region, REF)) - set(selected_victims(web(2), provider)))

    def slow_and_changed() -> None:
        events.apply(region.world, ForeignEdit(0, stays, **change), region.clock.elapsed)
        region.clock.advance(40.0)

    report = run(run_pass(web(2), before_the_request(provider, slow_and_changed), region.clock))
    assert names(report.outcomes, Verb.DELETE) == []
    assert report.outcomes[0].sentence.startswith(f"{stays} no longer counts")


def test_confirmed_count_allows_the_deletion() -> None:
    """If the VMs are counted again with the same result, the deletion is sent, also beside a failed extension of others."""
    provider = converged_provider(web(6))
    region, kind = provider.region, {"publisher": "a", "type": "b", "typeHandlerVersion": "1.0"}
    region.use(replace(region.scenario, extensions=(ExtensionFault(),)))
    stays = min(set(live_members(region, REF)) - set(selected_victims(web(3), provider)))
    region.operate(REF, stays, InstallExtension("policy", kind))
    region.clock.advance(600.0)
    slow = before_the_request(provider, lambda: provider.region.clock.advance(40.0))
    report = run(run_pass(web(3), slow, provider.region.clock))
    assert len(names(report.outcomes, Verb.DELETE)) == 3


def test_slow_single_deletions_continue_later() -> None:
    """Slow single deletions leave the rest to the next pass; each pass sends at least one."""
    provider = converged_provider(web(6))

    def slow(snapshot: ScaleSetSnapshot) -> ScaleSetSnapshot:
        provider.region.clock.advance(40.0)
        return snapshot

    fleet = web(3, deletion=DeletionMode.SINGLE)
    report = run(run_pass(fleet, after_the_plan(provider, slow), provider.region.clock))
    assert [line.split()[2] for line in summarize(report.outcomes)] == ["+", ".", "."]
    assert report.outcomes[1].sentence.startswith("the VMs were counted too long ago")


@pytest.mark.parametrize(
    ("deletion", "call"),
    [(DeletionMode.BATCH, Call.DELETE), (DeletionMode.SINGLE, Call.OPERATE)],
)
def test_throttled_deletion_ends_the_pass(deletion: DeletionMode, call: Call) -> None:
    """A throttled deletion is not repeated, and nothing is sent after it."""
    provider = converged_provider(web(6), fail(call, CallFailure.THROTTLED, retry_after=50.0))
    report = one_pass(web(3, deletion=deletion), provider)
    assert [line.split()[2:] for line in summarize(report.outcomes)] == [
        ["-", "TooManyRequests"]
    ] * 3
    assert (report.verdict, report.next_pass_seconds) == (Verdict.THROTTLED, 50)
    assert provider.region.world.faults.calls == [1]


def test_batch_waits_for_foreign_deletions() -> None:
    """While an unmanaged VM is being deleted, a batch waits, because that may be a batch too."""
    provider = converged_provider(web(4))
    foreign = instance_request(web(1), plan_of(web(5), provider).creates[0])
    provider.region.create(REF, replace(foreign, name="theirs", tags={}))
    provider.region.clock.advance(A_WHILE)
    provider.region.delete_members(REF, ["theirs"])
    report = one_pass(web(2), provider)
    assert [line.split()[2] for line in summarize(report.outcomes)] == [".", "."]
    run(all_passes(web(2), provider))
    assert len(live_members(provider.region, REF)) == 2
    assert "theirs" not in {found.name for found in provider.region.world.vms.members(REF)}
