"""Events of passes: from VMs, plans, answers and conditions."""

from __future__ import annotations

import re
from dataclasses import replace
from datetime import timedelta
from itertools import pairwise
from typing import Any

import pytest

from controller.core.model.conditions import ConditionStatus
from controller.core.model.events import Event
from controller.core.status.conditions import ConditionHistory, StopCause, conditions_after
from controller.engine.daemon.pass_events import events_of, events_of_conditions
from controller.engine.daemon.pass_facts import facts_of, reason_of
from controller.engine.observe.retries import ATTEMPTS
from controller.engine.pass_report import Incident, PassReport
from controller.spec.values import Fleet
from providers import errors
from providers.base import LockLevel, PowerState, ProvisioningState
from providers.simulated.provider import SimulatedProvider
from providers.simulated.world.scenario import Call, CallFailure
from tests.engine.reconcile_setup import (
    A_WHILE,
    a_provider,
    converged_provider,
    fail,
    one_pass,
    web,
)
from tests.harness.builders import NOW, REF

DIGEST = "d" * 64
LEAF: dict[str, dict[str, Any]] = {"Throttled": {"until": NOW}, "QuotaExceeded": {"quota": "cores"}}


def short(events: tuple[Event, ...]) -> list[str]:
    """``Normal Created web-000001`` for each event."""
    return [f"{one.type} {one.reason} {one.subject}" for one in events]


def passes(fleet: Fleet, provider: SimulatedProvider) -> tuple[PassReport, PassReport]:
    """Two passes with some time in between."""
    first = one_pass(fleet, provider)
    provider.region.clock.advance(A_WHILE)
    return first, one_pass(fleet, provider)


def conditions_of(
    report: PassReport, before: ConditionHistory | None = None, freeze: StopCause | None = None
) -> ConditionHistory:
    return conditions_after(before, facts_of(report, DIGEST, freeze=freeze), report.ended_at)


def test_new_fleet_has_events() -> None:
    """The first pass of a new fleet reports the scale set and each creation with its reason, the next that it is ready."""
    first, second = passes(web(2), a_provider())
    assert short(events_of(first)) == [
        "Normal SetCreated web",
        "Normal Created web-000001",
        "Normal Created web-000002",
    ]
    assert events_of(first)[0].message == "created the scale set web"
    words = events_of(first)[1].message
    assert re.match(r"Regular Standard_D2s_v5 in zone \d; ScaleOut: zones are equal", words)
    assert short(events_of(second, first)) == []
    before, after = conditions_of(first), conditions_of(second, conditions_of(first))
    assert short(events_of_conditions("web", before, after, second.ended_at)) == [
        "Normal Ready web"
    ]


def test_scale_in_has_events() -> None:
    """Deletions are reported with their reason when they are sent, and again when the VMs no longer exist."""
    provider = converged_provider(web(3))
    first = one_pass(web(2), provider)
    (asked,) = events_of(first)
    assert (asked.reason, asked.warning) == ("Deleting", False)
    assert asked.message.startswith("ScaleIn: ")
    provider.region.clock.advance(A_WHILE)
    second = one_pass(web(2), provider)
    assert short(events_of(second, first)) == [f"Normal Deleted {asked.subject}"]


def test_unexpected_deletion_is_a_warning() -> None:
    """A VM that was deleted outside Evenkeel is reported as such, and its replacement as a creation."""
    provider = converged_provider(web(2))
    first = one_pass(web(2), provider)
    provider.region.delete_one(REF, "web-000002")
    provider.region.clock.advance(A_WHILE)
    second = one_pass(web(2), provider)
    assert short(events_of(second, first)) == [
        "Warning Disappeared web-000002",
        "Normal Created web-000003",
    ]


def test_phase_is_reported_once() -> None:
    """A VM that stops or fails is reported once, and again when it recovers."""
    provider = converged_provider(web(2))
    first = one_pass(web(2), provider)
    assert first.observed is not None
    stopped = replace(first.observed.members[0].instance, power_state=PowerState.STOPPED)
    failed = replace(
        first.observed.members[0].instance, provisioning_state=ProvisioningState.FAILED
    )
    reports = [first]
    for instance in (stopped, stopped, failed):
        member = replace(first.observed.members[0], instance=instance)
        seen = replace(first.observed, members=(member, *first.observed.members[1:]))
        reports.append(replace(first, observed=seen))
    found = [short(events_of(after, before)) for before, after in pairwise(reports)]
    assert found == [["Warning Stopped web-000001"], [], ["Warning Degraded web-000001"]]
    assert events_of(reports[1], first)[0].message == "the VM is stopped"
    (recovered,) = events_of(first, reports[1])
    assert (recovered.reason, recovered.type) == ("Running", "Normal")
    assert recovered.message == "the VM is running"


def test_refusal_is_a_warning() -> None:
    """A refusal of the platform is a warning with its own reason; a conflict is not reported."""
    fault = fail(Call.CREATE, CallFailure.FORBIDDEN)
    report = one_pass(web(1), a_provider(fault))
    assert short(events_of(report))[-1] == "Warning Forbidden web-000001"
    assert conditions_of(report).condition("Stalled").reason == "Forbidden"
    sent = next(one for one in report.outcomes if one.verb == "create")
    locked = replace(sent, error=errors.Locked("ScopeLocked", "no"))
    report = replace(report, outcomes=(locked,))
    assert short(events_of(report)) == ["Warning Locked web-000001"]
    assert conditions_of(report).condition("Locked").status is ConditionStatus.TRUE
    conflict = replace(report.outcomes[-1], error=errors.Conflict("PreconditionFailed", "there"))
    assert short(events_of(replace(report, outcomes=(conflict,)))) == []


def test_blocked_changes_have_events() -> None:
    """Blocked changes and required approvals are reported as in the plan."""
    provider = converged_provider(web(20))
    report = one_pass(web(2), provider, dry_run=True)
    (asked,) = events_of(report)
    assert (asked.reason, "approve it with the token" in asked.message) == ("Approval", True)
    provider.region.add_lock(LockLevel.CAN_NOT_DELETE, REF.resource_group_id)
    report = one_pass(web(19), provider, dry_run=True)
    assert {one.reason for one in events_of(report)} == {"Locked"}


def test_failed_pass_has_events() -> None:
    """A failed observation, a rejected plan and an unexpected exception are reported for the fleet."""
    fault = fail(Call.OBSERVE, CallFailure.TRANSIENT, times=ATTEMPTS)
    report = one_pass(web(1), a_provider(fault))
    assert short(events_of(report)) == ["Warning Unreachable web"]
    assert conditions_of(report).condition("Ready").status is ConditionStatus.UNKNOWN
    assert conditions_of(report).condition("Stalled").status is ConditionStatus.FALSE
    wrong = replace(report, error=None, incident=Incident("1", "a mistake", ""), violations=("no",))
    assert short(events_of(wrong)) == ["Warning GuardRefused web", "Warning InternalError web"]
    assert conditions_of(wrong).condition("Stalled").reason == "GuardRefused"


def test_freeze_has_events() -> None:
    """The start and the end of a freeze are reported, and so is a newly accepted spec."""
    report = one_pass(web(1), converged_provider(web(1)), dry_run=True)
    ready = conditions_of(report)
    frozen = conditions_of(report, ready, StopCause("SpecVanished", "the spec was removed"))
    found = events_of_conditions("web", ready, frozen, NOW)
    assert short(found) == ["Warning Frozen web"]
    assert found[0].message == "SpecVanished: the spec was removed"
    again = conditions_after(frozen, facts_of(report, "e" * 64), NOW + timedelta(1))
    assert short(events_of_conditions("web", frozen, again, NOW)) == [
        "Normal Ready web",
        "Normal Thawed web",
        "Normal SpecAccepted web",
    ]


@pytest.mark.parametrize(
    "kind",
    [
        one
        for one in vars(errors).values()
        if isinstance(one, type)
        and issubclass(one, errors.ProviderError)
        and not one.__subclasses__()
    ],
)
def test_each_error_has_a_reason(kind: type[errors.ProviderError]) -> None:
    """Each error class has a reason of its own, except conflicts and general refusals."""
    error = kind("Code", "text", **LEAF.get(kind.__name__, {}))
    refused = kind.__name__ in {"Rejected", "Conflict"}
    assert (reason_of(error) == "Refused") is refused
