"""Fleets that have the same name in different resource groups are not taken for each other."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from controller.cli.handlers.fetch_items import ViewRequest, ViewResult
from controller.cli.handlers.wait import _Waiting
from controller.cli.options.definitions import ProviderOptions
from controller.cli.options.wait_conditions import parse_goal
from controller.cli.output.daemon_text import DaemonDescriptions
from controller.cli.output.printer import Printer
from controller.core.acceptance.accepted_specs import AcceptedSpec, key_of
from controller.core.model.events import Event, EventReason
from controller.core.status.conditions import conditions_after
from controller.core.status.event_log import EventLog, record
from controller.engine.daemon.pass_facts import facts_of
from controller.engine.daemon.state_store import FleetState, StateSnapshot
from controller.web.api import fleet_item
from controller.web.pages import Pages
from tests.harness.builders import NOW
from tests.harness.recount.raw_states import RawPool, RawState, RawVm
from tests.harness.recount.surfaces import one_pass

if TYPE_CHECKING:
    from tests.cli.command_line import Shell


def state_of(group: str, replicas: int) -> FleetState:
    """Return what a daemon knows of a fleet ``web`` with one VM."""
    fleet, report = one_pass(RawState((RawPool("", replicas),), (RawVm(1, "", "1"),)))
    fleet = replace(fleet, ref=replace(fleet.ref, resource_group=group))
    accepted = AcceptedSpec(key_of(fleet), "web", "/specs", fleet, None, "git:1", NOW)
    history = conditions_after(None, facts_of(report, fleet.spec_digest), NOW)
    return FleetState(accepted, f"{group}/web", report, report, history)


def write_both(shell: Shell) -> None:
    """Write the specs of two fleets ``web``."""
    spec = (shell.folder / shell.spec(replicas=1)).read_text(encoding="utf-8")
    shell.write("specs/other.yaml", spec.replace("web-rg", "other-rg"))


def test_wait_is_for_both() -> None:
    """A ready fleet does not end the wait for the other one."""
    request = ViewRequest("fleets", (), (), ProviderOptions(), server="http://127.0.0.1:8080")
    waiting = _Waiting(request, parse_goal("condition=Ready"), Printer())
    items = (fleet_item(state_of("a", 2)), fleet_item(state_of("b", 1)))
    assert list(waiting.evaluate(ViewResult(items, NOW), NOW)) == ["a/web"]


def test_each_has_its_events() -> None:
    """``describe`` and the pages show the events of this fleet, and none of the other one."""
    states = (state_of("a", 1), state_of("b", 1))
    log = record(EventLog(), [Event("a/web", "web-000001", EventReason.CREATED, "only-in-a")], NOW)
    view, pages = StateSnapshot(1, NOW, accepted=True, fleets=states, log=log), Pages()
    for state in states:
        for text in (
            DaemonDescriptions().describe(state, view, NOW, 200, ""),
            pages.fleet(view, NOW, state.label),
            pages.instance(view, NOW, state.label, "web-000001"),
        ):
            assert ("only-in-a" in text) is (state.label == "a/web")


@pytest.mark.slow
def test_simulation_names_the_group(shell: Shell) -> None:
    """The events and the result of ``simulate`` name the resource group."""
    write_both(shell)
    printed = shell.run("simulate", "specs", "--hours", "0.1").out
    assert "other-rg/web: 1 of 1 VM" in printed
    assert " web " not in "".join(line[:16] for line in printed.splitlines())
