"""One pass and its report. No exception leaves a pass."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from controller.core.model.observed import Memory
from controller.core.model.reasons import Blocked, Prevented
from controller.core.model.steps import Approval
from controller.core.status.spec_match import Mismatch
from controller.engine.execute.outcome import Verb, accepted, not_sent, refused
from controller.engine.pass_report import Incident, PassReport, Verdict
from controller.engine.reconciler import apply_plan, reconcile_once, run_pass
from providers.base import ScaleSetRef
from providers.errors import (
    Conflict,
    Forbidden,
    Locked,
    NoCapacity,
    NotFound,
    NotOffered,
    OutcomeUnknown,
    QuotaExceeded,
    Rejected,
    Throttled,
    Transient,
)
from providers.simulated.world.scenario import Call, CallFailure, CallFault
from tests.engine.altered_provider import AlteredProvider
from tests.engine.reconcile_setup import (
    a_provider,
    converged_provider,
    one_pass,
    run,
    summarize,
    web,
)
from tests.harness.builders import NOW, REF, SUBSCRIPTION
from tests.harness.crash import live_members

if TYPE_CHECKING:
    from controller.spec.values import Fleet
    from providers.base import ScaleSetSnapshot
    from providers.errors import ProviderError

QUIET = one_pass(web(2), converged_provider(web(2)))
BUSY = one_pass(web(5), converged_provider(web(2)), dry_run=True)


def failed_observation(error: ProviderError) -> PassReport:
    """The report of a pass whose observation failed."""
    return PassReport("web", 1, NOW, 30, error=error)


def with_errors(*errors: ProviderError) -> PassReport:
    """The report of a pass in which one creation failed with each of these errors."""
    return replace(QUIET, outcomes=tuple(refused(Verb.CREATE, "web-000003", e) for e in errors))


BLOCK = Blocked(Prevented.LOCKED, "CanNotDelete lock on the VM", "web-000001")
QUIET_PLAN, BUSY_PLAN = QUIET.plan, BUSY.plan
assert QUIET_PLAN is not None
assert QUIET.status is not None
LOCKED = replace(QUIET.status, mismatches=(Mismatch("Locked"),))
assert BUSY_PLAN is not None
ASKED = Approval("abc", "40 of 50", given=False)
VERDICTS = [
    (QUIET, Verdict.NOTHING),
    (BUSY, Verdict.CHANGES),
    (replace(QUIET, outcomes=(accepted(Verb.SETTLE, None, ""),)), Verdict.CHANGES),
    (replace(QUIET, outcomes=(not_sent(Verb.SETTLE, None, ""),)), Verdict.NOTHING),
    (replace(QUIET, plan=replace(QUIET_PLAN, blocked=(BLOCK,))), Verdict.BLOCKED),
    (replace(BUSY, plan=replace(BUSY_PLAN, blocked=(BLOCK,))), Verdict.BLOCKED),
    (replace(BUSY, plan=replace(BUSY_PLAN, approval=ASKED)), Verdict.BLOCKED),
    (replace(BUSY, plan=replace(BUSY_PLAN, approval=replace(ASKED, given=True))), Verdict.CHANGES),
    (replace(QUIET, violations=("a rule",)), Verdict.FAILED),
    (replace(QUIET, incident=Incident("1", "a mistake", "")), Verdict.FAILED),
    (failed_observation(Transient("a", "b")), Verdict.UNREACHABLE),
    (failed_observation(OutcomeUnknown("a", "b")), Verdict.UNREACHABLE),
    (failed_observation(Forbidden("a", "b")), Verdict.UNREACHABLE),
    (failed_observation(Throttled("a", "b", until=NOW)), Verdict.THROTTLED),
    (failed_observation(NotFound("a", "b")), Verdict.FAILED),
    (failed_observation(Rejected("a", "b")), Verdict.FAILED),
    (failed_observation(Locked("a", "b")), Verdict.FAILED),
    (with_errors(Conflict("PreconditionFailed", "b")), Verdict.CHANGES),
    (with_errors(Conflict("a", "b")), Verdict.FAILED),
    (with_errors(NoCapacity("a", "b")), Verdict.BLOCKED),
    (with_errors(NotOffered("a", "b")), Verdict.BLOCKED),
    (with_errors(QuotaExceeded("a", "b", quota="q")), Verdict.BLOCKED),
    (with_errors(Locked("a", "b")), Verdict.BLOCKED),
    (with_errors(Transient("a", "b")), Verdict.UNREACHABLE),
    (with_errors(OutcomeUnknown("a", "b")), Verdict.UNREACHABLE),
    (with_errors(Throttled("a", "b", until=NOW)), Verdict.THROTTLED),
    (with_errors(Rejected("a", "b")), Verdict.FAILED),
    (with_errors(NotFound("a", "b")), Verdict.FAILED),
    (with_errors(Forbidden("a", "b")), Verdict.FAILED),
    (with_errors(NoCapacity("a", "b"), Throttled("a", "b", until=NOW)), Verdict.THROTTLED),
    (with_errors(Throttled("a", "b", until=NOW), Rejected("a", "b")), Verdict.FAILED),
]


@pytest.mark.parametrize(("report", "verdict"), VERDICTS)
def test_verdict_is_the_worst(report: PassReport, verdict: Verdict) -> None:
    """The verdict of a pass is the worst result in it."""
    assert report.verdict is verdict


@pytest.mark.parametrize(
    ("report", "settled_now", "converged"),
    [
        (QUIET, True, True),
        (BUSY, False, False),
        (replace(QUIET, status=LOCKED), True, False),
        (replace(QUIET, plan=replace(QUIET_PLAN, creating=("web-000001",))), False, False),
        (replace(QUIET, plan=replace(QUIET_PLAN, deleting=("web-000001",))), False, False),
        (replace(QUIET, outcomes=(accepted(Verb.SETTLE, None, ""),)), False, False),
        (replace(QUIET, violations=("a rule",)), False, False),
        (failed_observation(Transient("a", "b")), False, False),
    ],
)
def test_converged_fleet_has_nothing_left(
    report: PassReport, settled_now: bool, converged: bool
) -> None:
    """A fleet is converged if it matches its spec, without steps or anything in progress."""
    assert (report.settled, report.converged) == (settled_now, converged)


def test_errors_are_reported_as_sentences() -> None:
    """Refusals, broken rules and a failed observation are reported; a conflict is not an error."""
    report = replace(
        with_errors(Rejected("Bad", "no such size"), Conflict("PreconditionFailed", "it exists")),
        violations=("two at once",),
    )
    assert report.error_messages == (
        "the plan would break a safety rule: two at once",
        "web-000003: Bad: no such size",
    )
    assert failed_observation(NotFound("Gone", "no group")).error_messages == ("Gone: no group",)


def raise_error(_: ScaleSetSnapshot, by_name: bool) -> ScaleSetSnapshot:
    """Raise an unexpected exception from a provider."""
    raise AttributeError(f"'NoneType' object has no attribute 'x' {by_name}")


def test_unexpected_exception_is_an_incident() -> None:
    """An unexpected exception is part of the report, with an id and without a stack trace in the message."""
    provider = converged_provider(web(2))
    report = run(run_pass(web(3), AlteredProvider(provider, raise_error), provider.region.clock))
    again = run(run_pass(web(3), AlteredProvider(provider, raise_error), provider.region.clock))
    assert report.incident is not None
    assert report.incident.id in report.incident.sentence
    assert "Traceback" not in report.incident.sentence
    assert "AttributeError" in report.incident.trace
    assert again.incident == report.incident


def test_throttled_observation_sets_the_next_pass() -> None:
    """A throttled observation determines the time of the next pass."""
    provider = converged_provider(
        web(2), CallFault(Call.OBSERVE, CallFailure.THROTTLED, retry_after=900)
    )
    report = one_pass(web(2), provider)
    assert (report.verdict, report.next_pass_seconds) == (Verdict.THROTTLED, 900)


def named(name: str, replicas: int = 2) -> Fleet:
    """A fleet in a resource group of its own."""
    return web(replicas, name=name, ref=ScaleSetRef(SUBSCRIPTION, f"{name}-rg", name, "westeurope"))


def test_failed_fleet_does_not_affect_others() -> None:
    """A failure of one fleet is in its own report, and reports are in the order of the fleets."""
    fleets = [named(f"fleet{index}") for index in range(20)]
    provider = a_provider()

    def alter(snapshot: ScaleSetSnapshot, _: bool) -> ScaleSetSnapshot:
        turns.append(1)
        if len(turns) == 5:
            raise ValueError("an internal error")
        return snapshot

    turns: list[int] = []
    reports = run(reconcile_once(fleets, AlteredProvider(provider, alter), provider.region.clock))
    assert [report.fleet for report in reports] == [fleet.name for fleet in fleets]
    assert sum(report.incident is not None for report in reports) == 1
    assert sum(len(live_members(provider.region, fleet.ref)) for fleet in fleets) == 38


def test_dry_run_plan_can_be_executed() -> None:
    """The plan of a dry run can be executed exactly as planned."""
    provider = converged_provider(web(2))
    planned = one_pass(web(4), provider, dry_run=True)
    done = run(apply_plan(web(4), planned, provider, provider.region.clock))
    assert summarize(done.outcomes) == ["reserve +", "create web-000003 +", "create web-000004 +"]
    assert (done.plan, done.dry_run) == (planned.plan, False)
    assert len(live_members(provider.region, REF)) == 4


def test_report_without_plan_is_unchanged() -> None:
    """Without a plan nothing is executed."""
    provider = converged_provider(web(2))
    before = provider.region.world.changes
    done = run(
        apply_plan(web(4), failed_observation(Transient("a", "b")), provider, provider.region.clock)
    )
    assert done.outcomes == ()
    assert provider.region.world.changes == before


def test_memory_is_passed_on() -> None:
    """The report remembers for the next pass which VMs it has seen."""
    provider = converged_provider(web(3))
    first = one_pass(web(3), provider)
    assert first.memory.members == ("web-000001", "web-000002", "web-000003")
    assert not QUIET.memory.overshoot_frozen
    remembered = Memory(members=("web-000001", "web-000002"), all_known_below=3)
    assert replace(QUIET.memory, orphans_searched_at=None, is_first_pass=None) == remembered
