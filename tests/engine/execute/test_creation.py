"""How VMs are created, and how a refusal affects the rest of the pass."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from controller.core.model import tags
from controller.core.model.observed import Memory
from controller.core.model.serials import LATE_REQUEST
from controller.core.plan import plan
from controller.engine.execute.instance_requests import instance_request
from controller.engine.execute.outcome import ExecutionContext, Verb
from controller.engine.execute.steps import execute
from controller.engine.observe.fleet import observe_fleet
from controller.engine.pass_report import Verdict
from controller.engine.reconciler import run_pass
from controller.spec.values import ScaleIn, SizeChoice
from providers.base import LockLevel
from providers.errors import Conflict
from providers.middleware import Call as MiddlewareCall
from providers.middleware import Change, Middleware
from providers.simulated.world.scenario import (
    Call,
    CallFailure,
    CallFault,
    CreationFault,
    CreationOutcome,
    ForeignInstance,
)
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
from tests.harness.builders import D2AS, D2S, REF
from tests.harness.crash import live_members

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from controller.engine.execute.steps import Execution

pytestmark = pytest.mark.slow


def test_creation_without_answer_is_observed() -> None:
    """A creation without an answer is not repeated in its pass, and never creates a second VM."""
    lost = fail(Call.CREATE, CallFailure.OUTCOME_UNKNOWN, skip=1, applied=True)
    provider = converged_provider(web(2), lost)
    report = one_pass(web(5), provider)
    assert summarize(report.outcomes) == [
        "reserve +",
        "create web-000003 +",
        "create web-000004 - GatewayTimeout",
        "create web-000005 +",
    ]
    run(all_passes(web(5), provider))
    assert live_members(provider.region, REF) == tuple(f"web-00000{n}" for n in range(1, 6))


def test_lost_creation_is_retried_with_its_name() -> None:
    """A creation that never arrived is retried with the same name, after the retry was recorded in the tags."""
    provider = converged_provider(web(2), fail(Call.CREATE, CallFailure.OUTCOME_UNKNOWN))
    one_pass(web(3), provider)
    assert summarize(one_pass(web(3), provider).outcomes) == ["reserve +", "create web-000003 +"]
    assert tags.RETRIED_AT in set_tags(provider)


def test_retry_needs_its_record() -> None:
    """If a retry could not be recorded, it is not sent."""
    lost = fail(Call.CREATE, CallFailure.OUTCOME_UNKNOWN)
    provider = converged_provider(web(2), lost, fail(Call.PUT_GROUP, CallFailure.TRANSIENT, skip=1))
    one_pass(web(3), provider)
    assert summarize(one_pass(web(3), provider).outcomes) == [
        "reserve - ServiceUnavailable",
        "create web-000003 .",
    ]


def test_refused_creation_is_retried_at_once() -> None:
    """A refused creation is retried by the same process at once, and its number is resolved when the VM exists."""
    provider = converged_provider(web(2), fail(Call.CREATE, CallFailure.TRANSIENT))
    first = one_pass(web(3), provider)
    again = run(run_pass(web(3), provider, provider.region.clock, memory=first.memory))
    assert summarize(again.outcomes) == ["reserve +", "create web-000003 +"]
    run(all_passes(web(3), provider))
    assert set_tags(provider)[tags.SERIALS] == "4/4"


def test_late_request_creates_one_vm() -> None:
    """If the first of two requests arrives after the VM of the second was deleted, there is one VM, never two."""
    provider = converged_provider(web(2), fail(Call.CREATE, CallFailure.OUTCOME_UNKNOWN))
    region, clock = provider.region, provider.region.clock
    first = one_pass(web(3), provider)
    assert first.plan is not None
    (step,) = first.plan.creates
    memory = run(run_pass(web(3), provider, clock, memory=first.memory)).memory
    clock.advance(60)
    memory = run(run_pass(web(3), provider, clock, memory=memory)).memory
    region.delete_members(REF, [step.instance])
    memory = run(run_pass(web(3), provider, clock, memory=memory)).memory
    clock.advance(A_WHILE)
    region.create(REF, instance_request(web(3), step))
    report = run(run_pass(web(3), provider, clock, memory=memory))
    assert names(report.outcomes, Verb.CREATE) == []
    assert live_members(region, REF) == ("web-000001", "web-000002", "web-000003")


def test_retried_number_is_resolved_in_time() -> None:
    """Ten minutes after a retry its number is resolved, and its VM may be deleted."""
    provider = converged_provider(web(2), fail(Call.CREATE, CallFailure.OUTCOME_UNKNOWN))
    one_pass(web(3), provider)
    run(all_passes(web(3), provider))
    fleet = web(2, scale_in=ScaleIn(remove=("web-000003",)))
    early = one_pass(fleet, provider)
    assert names(early.outcomes, Verb.DELETE) != ["web-000003"]
    assert set_tags(provider)[tags.SERIALS] == "3/4"
    provider.region.clock.advance(LATE_REQUEST.total_seconds())
    one_pass(web(2), provider)
    written = set_tags(provider)
    assert (written[tags.SERIALS], tags.RETRIED_AT in written) == ("4/4", False)


def test_throttling_ends_the_pass() -> None:
    """After a throttled request nothing more is sent, and the next pass waits for ``Retry-After``."""
    slow = fail(Call.CREATE, CallFailure.THROTTLED, skip=2, retry_after=120.0)
    provider = converged_provider(web(2), slow)
    report = one_pass(web(7), provider)
    assert summarize(report.outcomes) == [
        "reserve +",
        "create web-000003 +",
        "create web-000004 +",
        "create web-000005 - TooManyRequests",
        "create web-000006 .",
        "create web-000007 .",
    ]
    assert (report.verdict, report.next_pass_seconds) == (Verdict.THROTTLED, 120)


def test_refused_size_is_not_requested_again() -> None:
    """After a refused size the same pass does not request it again, and the next pass selects again."""
    fleet = web(4, sizes=(SizeChoice(D2S, 0), SizeChoice(D2AS, 1)))
    provider = a_provider(quotas={"standardDSv5Family": 0})
    hidden = AlteredProvider(provider, quotas=False)
    report = run(run_pass(fleet, hidden, provider.region.clock))
    assert summarize(report.outcomes)[1:] == [
        "create web-000001 - OperationNotAllowed",
        "create web-000002 .",
        "create web-000003 .",
        "create web-000004 .",
        "settle +",
    ]
    assert report.verdict is Verdict.BLOCKED
    run(all_passes(fleet, provider))
    assert {found.size for found in provider.region.world.vms.members(REF)} == {D2AS}


def test_refused_numbers_are_never_used_again() -> None:
    """If all creations were certainly refused, their numbers are resolved and never used again."""
    provider = converged_provider(web(2), CallFault(Call.CREATE, CallFailure.FORBIDDEN, times=1))
    report = one_pass(web(3), provider)
    assert summarize(report.outcomes) == [
        "reserve +",
        "create web-000003 - AuthorizationFailed",
        "settle +",
    ]
    assert set_tags(provider)[tags.SERIALS] == "4/4"
    assert names(one_pass(web(3), provider).outcomes, Verb.CREATE) == ["web-000004"]


def test_wrong_template_costs_one_request() -> None:
    """A template that the platform has rejected is not sent for the other VMs of the pool."""
    report = one_pass(web(4, sizes=(SizeChoice("Standard_D2s_v99", 0),)), a_provider())
    assert summarize(report.outcomes)[1:] == [
        "create web-000001 - InvalidParameter",
        "create web-000002 .",
        "create web-000003 .",
        "create web-000004 .",
        "settle +",
    ]
    assert report.verdict is Verdict.FAILED
    assert "Standard_D2s_v99 is not available" in report.error_messages[0]


def test_failed_creation_excludes_its_zone() -> None:
    """A creation that fails after it was accepted is retried in its zone with a delay."""
    fault = CreationFault(CreationOutcome.ALLOCATION_FAILED, times=9, zone="2")
    provider = a_provider(creations=(fault,))
    done = run(all_passes(web(3), provider))
    zones = sorted(str(found.zone) for found in provider.region.world.vms.members(REF))
    assert zones in (["1", "1", "3"], ["1", "3", "3"])
    assert "2/D2s_v5/R/Z2+" in set_tags(provider)[tags.UNAVAILABLE_SIZES]
    assert done.reports[0].plan is not None


def test_existing_name_is_no_failure() -> None:
    """If the name already exists, an earlier request has arrived, which is not a failure."""
    provider = converged_provider(web(2))

    async def story() -> Execution:
        clock = provider.region.clock
        seen = await observe_fleet(web(3), provider, clock)
        made = plan(web(3), seen.observed, seen.memory, seen.observed.observed_at)
        work = ExecutionContext(web(3), seen.observed, made, provider, clock)
        await execute(work, Memory())
        group = (await provider.observe(REF)).scale_set
        late = replace(work, observed=replace(seen.observed, scale_set=group))
        return await execute(late, Memory())

    done = run(story())
    assert summarize(done.outcomes) == ["reserve +", "create web-000003 - PreconditionFailed"]
    assert done.outcomes[1].sentence == "web-000003 already exists; the next pass will show it"
    assert len(live_members(provider.region, REF)) == 3


def test_name_of_another_vm_is_given_up() -> None:
    """If a VM outside the scale set has the next name, the VM is created under another name."""
    provider = a_provider(foreign_instances=(ForeignInstance(0, "web-000002", scale_set="legacy"),))
    one_pass(web(0, ref=replace(REF, name="legacy")), provider)
    provider.region.clock.advance(1)
    done = run(all_passes(web(3), provider))
    assert done.end.value == "converged"
    assert live_members(provider.region, REF) == ("web-000001", "web-000003", "web-000004")


def test_other_conflicts_are_refusals() -> None:
    """A creation that is refused with 409 because of another operation is reported, and repeated with a delay."""

    class BusyGroup(Middleware):
        async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
            if change.call is MiddlewareCall.CREATE:
                raise Conflict("ResourceGroupBeingDeleted", "web-rg is in deprovisioning state")
            return await call_next()

    provider = converged_provider(web(2))
    report = run(run_pass(web(5), BusyGroup(provider), provider.region.clock))
    assert report.verdict is Verdict.FAILED
    assert report.error_messages[0].startswith("web-000003: ResourceGroupBeingDeleted")
    assert names(report.outcomes, Verb.CREATE) == []
    assert [one.code for one in report.memory.half_open] == ["ResourceGroupBeingDeleted"]


def test_read_only_lock_stops_creations() -> None:
    """A ReadOnly lock that appears after the observation costs one request."""
    provider = converged_provider(web(2))
    one_pass(web(2), provider)
    locked = AlteredProvider(provider, lambda snapshot, _: replace(snapshot, locks=()))
    provider.region.add_lock(LockLevel.READ_ONLY, f"{REF.resource_group_id}")
    report = run(run_pass(web(5), locked, provider.region.clock))
    assert summarize(report.outcomes)[0] == "reserve - ScopeLocked"
    assert names(report.outcomes, Verb.CREATE) == []
    assert report.verdict is Verdict.BLOCKED


def test_replacement_does_not_wait_for_deletion() -> None:
    """If the deletion of a VM whose creation failed is refused, it is replaced anyway, and deleted later."""
    broken = CreationFault(CreationOutcome.ALLOCATION_FAILED, times=2)
    refusal = CallFault(Call.DELETE, CallFailure.TRANSIENT)
    provider = a_provider(refusal, creations=(broken,))
    one_pass(web(3), provider)
    provider.region.clock.advance(A_WHILE)
    report = one_pass(web(3), provider)
    assert report.plan is not None
    assert (len(report.plan.victims), len(report.plan.creates)) == (2, 2)
    assert names(report.outcomes, Verb.DELETE) == []
    assert len(names(report.outcomes, Verb.CREATE)) == 2
    run(all_passes(web(3), provider, timeout_seconds=4 * 3600))
    assert len(live_members(provider.region, REF)) == 3


def test_refused_retry_stays_pending() -> None:
    """The number of a refused retry stays pending while the first request may still arrive."""
    lost = fail(Call.CREATE, CallFailure.OUTCOME_UNKNOWN)
    refusal = fail(Call.CREATE, CallFailure.FORBIDDEN, skip=1)
    provider = converged_provider(web(2), lost, refusal)
    one_pass(web(3), provider)
    report = one_pass(web(3), provider)
    assert summarize(report.outcomes) == ["reserve +", "create web-000003 - AuthorizationFailed"]
    assert set_tags(provider)[tags.SERIALS] == "3/4"


def test_throttling_postpones_tag_updates() -> None:
    """After throttling, the tags of the scale set are updated by a later pass."""
    slow = fail(Call.CREATE, CallFailure.THROTTLED, skip=2)
    provider = converged_provider(web(2), slow, quotas={"standardDSv5Family": 6})
    hidden = AlteredProvider(provider, quotas=False)
    report = run(run_pass(web(5), hidden, provider.region.clock))
    assert summarize(report.outcomes) == [
        "reserve +",
        "create web-000003 +",
        "create web-000004 - OperationNotAllowed",
        "create web-000005 - TooManyRequests",
    ]
