"""VMs that do not work: cause, duration, remedy, and whether a person is needed."""

from __future__ import annotations

import html
from dataclasses import replace
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest

from controller.core.disruption.pace import Pace
from controller.core.model.observed import Memory
from controller.core.model.tags import DISRUPTIONS
from controller.core.plan import plan
from controller.core.status.conditions import PassFacts, StopCause, conditions_after
from controller.core.status.problems import with_problems
from controller.core.status.status import Status, compute_status
from controller.formats.views.problem_facts import state_words
from controller.spec.values import Action, Fleet, Repair, Spot
from controller.web.pages import Pages
from providers.base import Failure, Health, PowerOperation, PowerState, Priority, ProvisioningState
from tests.cli.command_line import Shell
from tests.engine.audit.history_setup import Audited
from tests.harness.builders import (
    NOW,
    REF,
    a_fleet,
    a_lock,
    a_member,
    a_scale_set,
    members_in,
    observed,
)
from tests.web.state_setup import StateSetup, named_fleet

FAILURE = Failure("VMStartTimedOut", "It did not start.", NOW - timedelta(minutes=5))
UNHEALTHY = {"health": Health.UNHEALTHY}
STOPPED = {"power_state": PowerState.STOPPED}
DEALLOCATED = {"power_state": PowerState.DEALLOCATED}
FAILED = {"provisioning_state": ProvisioningState.FAILED, "failure": FAILURE, **STOPPED}
EVICTED = {"priority": Priority.SPOT, **DEALLOCATED}
REPAIRED = a_fleet(6, repair=Repair(grace_minutes=10, actions=(Action.RESTART, Action.REPLACE)))


def status_of(fleet: Fleet, state: dict[str, Any], **observation: Any) -> Status:
    """The status of a fleet of six VMs, a day old, of which the first is in this state."""
    members = (a_member(1, "1", **state), *members_in({"1": 1, "2": 2, "3": 2}, first=2))
    seen = observed(members, **observation)
    made = plan(fleet, seen, Memory(), NOW)
    return with_problems(compute_status(fleet, seen, made), fleet, seen, made)


def attention(facts: PassFacts) -> tuple[str, str]:
    """Status and reason of the condition NeedsAttention."""
    found = conditions_after(None, facts, NOW).condition("NeedsAttention")
    return found.status, found.reason


@pytest.mark.parametrize(
    ("fleet", "state", "reason", "remedy"),
    [
        (a_fleet(6), UNHEALTHY, "InstancesUnhealthy", "`evenkeel restart web/web-000001`"),
        (a_fleet(6), STOPPED, "InstancesStopped", "`evenkeel start web/web-000001`"),
        (a_fleet(6), FAILED, "InstancesFailed", "`evenkeel replace web/web-000001`"),
        (a_fleet(9), STOPPED, "InstancesStopped", "With `spec.repair`"),
        (REPAIRED, DEALLOCATED, "InstancesStopped", "`evenkeel start web/web-000001`"),
        (REPAIRED, UNHEALTHY, "Clear", "unless it recovers, it is restarted"),
        (REPAIRED, STOPPED, "Clear", "it is started"),
        (a_fleet(5), UNHEALTHY, "Clear", "Evenkeel deletes it"),
        (a_fleet(6, spot=Spot(5, 0)), EVICTED, "Clear", "Evenkeel deletes it"),
        (
            a_fleet(6, spot=Spot(5, 0), suspended=True),
            EVICTED,
            "Clear",
            "when the fleet is resumed",
        ),
        (a_fleet(6), UNHEALTHY | {"created_at": NOW}, "Clear", "may still be starting"),
        (a_fleet(6, suspended=True), STOPPED, "Clear", "`evenkeel start web/web-000001`"),
    ],
)
def test_person_is_needed_only_then(
    fleet: Fleet, state: dict[str, Any], reason: str, remedy: str
) -> None:
    """The condition is true if Evenkeel will do nothing about a VM, also while the fleet grows, and otherwise false."""
    status = status_of(fleet, state)
    [problem] = status.problems
    assert remedy in problem.remedy
    assert attention(PassFacts(status=status)) == (str(reason != "Clear"), reason)


def test_locked_evicted_vm_needs_person() -> None:
    """An evicted VM that a lock keeps from being deleted needs a person."""
    status = status_of(a_fleet(6, spot=Spot(5, 0)), EVICTED, locks=[a_lock("web-000001")])
    assert attention(PassFacts(status=status))[0] == "True"
    assert "CanNotDelete" in status.problems[0].remedy


def test_attention_without_an_observation() -> None:
    """Without an observation the condition is unknown, unless the cause itself needs a person."""
    passing, lasting = (StopCause("Cause", "", lasting=one) for one in (False, True))
    assert attention(PassFacts(not_observed=passing)) == ("Unknown", "Cause")
    assert attention(PassFacts(not_observed=lasting)) == ("True", "Cause")


@pytest.mark.parametrize(
    ("state", "wanted"), [(FAILED, "Failed for 5m"), (STOPPED, "Stopped for an unknown time")]
)
def test_duration_is_not_the_age(state: dict[str, Any], wanted: str) -> None:
    """The duration is that since Azure's time of the failure. A first observation knows none."""
    [problem] = status_of(a_fleet(6), state).problems
    assert state_words(problem, NOW) == wanted


@pytest.mark.slow
def test_duration_outlives_a_restart(tmp_path: Path) -> None:
    """A new process continues the duration of a state, unless nothing was observed for more than an hour."""
    setup = Audited(tmp_path).converge()
    setup.region.operate(REF, "web-000001", PowerOperation.POWER_OFF)
    setup.region.clock.advance(600)
    found = []
    for seconds in (1200, 7200, 0):
        setup.restart()
        report = setup.one_pass(seconds)
        assert report.status is not None
        found.append(state_words(report.status.problems[0], report.ended_at).partition(" for ")[2])
    assert found == ["an unknown time", "at least 20m", "an unknown time"]


@pytest.mark.slow
def test_stop_on_request_needs_nobody(tmp_path: Path) -> None:
    """A VM that a person has stopped with the command is named, and needs no attention."""
    shell = Shell(tmp_path)
    spec = shell.converged(replicas=3)
    shell.run("stop", "web/web-000001")
    shell.run("reconcile", spec, "--until-converged")
    status = shell.run("describe", "web", "-o", "json").document["status"]
    assert [one["cause"] for one in status["problems"]] == ["a person ran the command `stop`"]
    assert {one["type"]: one["status"] for one in status["conditions"]}["NeedsAttention"] == "False"


@pytest.mark.slow
def test_card_names_the_vm() -> None:
    """While its fleet grows, the card, the fleet's page and the VM's page name a stopped VM with cause and remedy."""
    setup, pages = StateSetup(), Pages()
    fleet = named_fleet("web", 3)
    setup.converge(fleet)
    setup.provider.region.operate(fleet.ref, "web-000002", PowerOperation.POWER_OFF)
    setup.provider.region.clock.advance(600)
    setup.run_pass(replace(fleet, pools=(replace(fleet.pools[0], replicas=4),)))
    view, now = setup.store.view(), setup.provider.region.clock.now
    index = pages.index(view, now)
    assert "The fleet needs attention" in index
    for page in (
        index,
        pages.fleet(view, now, "web"),
        pages.instance(view, now, "web", "web-000002"),
    ):
        text = html.unescape(page)
        assert "Stopped for an unknown time" in text
        assert "has shut down or was powered off" in text
        assert "evenkeel start web/web-000002" in text


@pytest.mark.parametrize(
    ("state", "needed"), [(UNHEALTHY, True), (STOPPED, True), (STOPPED, False)]
)
def test_failed_read_keeps_attention(state: dict[str, Any], needed: bool) -> None:
    """A failed observation neither ends the need for a person, nor starts it for a VM that was stopped on purpose."""
    status = status_of(a_fleet(6), state)
    status = replace(status, problems=(replace(status.problems[0], needs_person=needed),))
    history = conditions_after(None, PassFacts(status=status), NOW)
    failed = PassFacts(not_observed=StopCause("Throttled", "", lasting=False))
    for minutes in (1, 2):
        history = conditions_after(history, failed, NOW + timedelta(minutes=minutes))
        found = history.condition("NeedsAttention")
        assert (found.status == "True", found.since == NOW) == (needed, needed)


def test_new_state_has_a_new_duration() -> None:
    """A VM that has not served for hours, and is now found stopped, may have been unhealthy until now."""
    group, pace = a_scale_set(7), Pace(not_serving=((1, NOW - timedelta(hours=3)),))
    group = replace(group, tags={**group.tags, DISRUPTIONS: pace.text})
    [problem] = status_of(REPAIRED, STOPPED, scale_set=group).problems
    assert state_words(problem, NOW) == "Stopped for an unknown time"
