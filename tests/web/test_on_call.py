"""What a person on call finds on the status page, and that the commands say the same."""

from __future__ import annotations

import re
from dataclasses import replace
from datetime import timedelta
from functools import cache
from urllib.parse import unquote

import pytest

from controller.cli.output.describe_text import describe_text
from controller.cli.output.explain_text import explain_instance_text
from controller.cli.output.screen import Screen
from controller.core.acceptance.accepted_specs import Freeze, FreezeReason
from controller.core.autoscale.overrides import with_override
from controller.core.model.autoscale import Override
from controller.core.model.tags import ROLLOUT, ROLLOUT_PAUSE, TAG_LIMIT
from controller.core.plan import observe_context
from controller.core.rollout.control import Command
from controller.engine.actions import rollout
from controller.engine.actions.changes import Situation
from controller.engine.actions.requests import ActionRequest, Person
from controller.engine.actions.table import ActionName
from controller.web.api import fleet_item
from controller.web.pages import Pages
from providers.simulated.world.scenario import BadTemplate
from tests.harness.builders import NOW
from tests.web.lifecycle_setup import Lifecycle
from tests.web.state_setup import StateSetup, named_fleet

PAGES, WIDE = Pages(), Screen(width=400)


@cache
def bad_rollout() -> Lifecycle:
    """Return a fleet of three VMs whose rollout has paused at an unhealthy canary. Do not change it."""
    life = Lifecycle(update={"onFailure": "Pause"})
    life.region.add(BadTemplate(image="2.0.0"))
    life.edit("2.0.0")
    life.until(lambda plan: plan.rollouts[0].stuck)
    return life


def page_of(setup: StateSetup) -> str:
    return PAGES.fleet(setup.store.view(), setup.provider.region.clock.now, "web")


def visible(html: str) -> str:
    """Return the text of a page without what is folded."""
    unfolded = re.sub(r"(?s)</summary>(?:(?!<details).)*?</details>", " ", html)
    return " ".join(re.sub(r"<[^>]+>", "", unfolded).split())


def test_page_begins_with_the_problem() -> None:
    """The remedy comes first, then the rollout, the VMs with the broken one on top, and the events; the rest is folded."""
    text = visible(page_of(bad_rollout()))
    places = [text.index(one) for one in ("To do:", "Rollout is stuck", "Find VMs", "Events")]
    assert places == sorted(places)
    assert re.search(r"Age web-\d+Unhealthy", text)
    assert "Clear" not in text
    assert "/subscriptions/" not in text


def test_canary_has_one_number() -> None:
    """An unhealthy canary is up to date in ``get``, ``describe`` and on the page, and ready in none."""
    life = bad_rollout()
    assert (fleet_item(life.state)["updated"], fleet_item(life.state)["ready"]) == (1, 3)
    assert "4 current, 3 ready, 1 up to date" in describe_text(life.view, WIDE)
    assert "1 of 3 up to date" in visible(page_of(life))
    assert "3 of 3 ready" in visible(page_of(life))


def test_bad_rollout_has_one_remedy() -> None:
    """Page, ``describe`` and ``explain`` each advise once to undo the rollout, and not to restart its canary."""
    life = bad_rollout()
    canary = explain_instance_text(life.view, "web-000005", WIDE)
    for text in (visible(page_of(life)), describe_text(life.view, WIDE), canary):
        assert text.lower().count("to do:") == text.count("undo the rollout with") == 1
        assert "restart it" not in text


def test_failed_repair_has_one_remedy() -> None:
    """If a VM is what stalls the fleet, page and ``describe`` have only the remedy for that VM."""
    life = Lifecycle(repair={"actions": ["Restart"]})
    life.region.make_unhealthy("web-000001")
    life.until(lambda _: life.view.summary == "Stalled")
    for text in (visible(page_of(life)), describe_text(life.view, WIDE)):
        assert text.lower().count("to do:") == 1


def test_event_is_a_short_line() -> None:
    """Each event has a line of at most 100 characters, and its whole message behind it."""
    page = page_of(bad_rollout())
    lines = re.findall(r"<summary>(<time.*?)</summary>", page)
    assert len(lines) == len(bad_rollout().store.view().log.events)
    assert max(len(visible(line)) for line in lines) <= 100
    assert "ScaleOut: zones are equal" in page
    assert "ScaleOut: zones are equal" not in visible(page)


def test_links_reach_every_page() -> None:
    """Links lead from the start page to the rollouts, the fleet, its VMs and a deleted VM, and none is dead."""
    life = bad_rollout()
    view, now = life.store.view(), life.region.clock.now
    links = set(re.findall(r'href="[./]*((?:fleets/|rollouts)[^"]*)"', PAGES.index(view, now)))
    assert {"rollouts", "fleets/web"} <= links
    names = set(re.findall(r'href="[./]*fleets/web/([^"]+)"', page_of(life)))
    assert names == {f"web-00000{serial}" for serial in range(1, 6)}
    pages = {name: PAGES.instance(view, now, "web", unquote(name)) for name in names}
    assert "it is new and has not served in time" in pages["web-000004"]


def test_card_shows_an_override() -> None:
    """A card names an override with its owner and reason until it ends."""
    life = Lifecycle()
    observed = life.view.observed_fleet.observed
    context = observe_context(life.fleet, observed, life.reports[-1].memory, observed.observed_at)
    override = Override(4, observed.observed_at + timedelta(hours=2), "ana", "load test")
    life.set_tags(with_override(context, context.fleet.pools[0], override))
    life.until(lambda _: True)
    assert "set by ana: load test" in PAGES.card(life.state, life.region.clock.now).html
    assert "load test" not in PAGES.card(life.state, override.until + timedelta(minutes=1)).html


@pytest.mark.parametrize("freeze", [None, Freeze(FreezeReason.SPEC_BROKEN, "invalid")])
def test_card_says_who_paused(freeze: Freeze | None) -> None:
    """A card says once who has paused the fleet and why, as text, also if the fleet has another problem."""
    setup = StateSetup()
    fleet = replace(named_fleet("web", 1), suspended=True, paused_by="ana", pause_reason="<b>power")
    setup.run_pass(fleet, freeze)
    (state,) = setup.store.view().fleets
    assert visible(PAGES.card(state, NOW).html).count("paused by ana: &lt;b&gt;power") == 1
    assert fleet_item(state)["pause"] == {"by": "ana", "reason": "<b>power"}


def test_reason_of_a_pause_stays_text() -> None:
    """A reason with line breaks and backticks is one line, and is not offered as a command."""
    setup = StateSetup()
    reason = "do not run\n`evenkeel resume web`"
    setup.run_pass(replace(named_fleet("web", 1), suspended=True, pause_reason=reason))
    assert "paused: do not run &#39;evenkeel resume web&#39;" in page_of(setup)


def rollout_tags(life: Lifecycle, command: Command, person: str) -> dict[str, str]:
    """Return the tags that a person's command writes."""
    observed = life.view.observed_fleet.observed
    context = observe_context(life.fleet, observed, life.reports[-1].memory, observed.observed_at)
    request = ActionRequest(
        action=ActionName(f"rollout-{command}"), person=Person(person, "token"), reason="5xx; <b>"
    )
    return dict(rollout.decide(request, Situation(life.fleet, context, life.view.plan)).tags)


def write(life: Lifecycle, tags: dict[str, str]) -> None:
    life.set_tags(tags)
    life.until(lambda _: True)


def test_page_says_who_paused_a_rollout() -> None:
    """Page, card, event and ``describe`` name who paused a rollout first, and nobody for a later pause by an earlier version."""
    life = Lifecycle(update={})
    life.edit("2.0.0")
    life.until(lambda plan: plan.rollouts[0].updated)
    write(life, rollout_tags(life, Command.PAUSE, "ana"))
    assert "Rolling out" not in page_of(life)
    write(life, rollout_tags(life, Command.PAUSE, "bob"))
    for html in (page_of(life), PAGES.card(life.state, life.region.clock.now).html):
        assert "paused by ana: 5xx; &lt;b&gt;" in visible(html)
    assert "paused by ana: 5xx; <b>" in describe_text(life.view, WIDE)
    assert any("paused by ana" in message for _, _, message in life.events)
    assert rollout_tags(life, Command.RESUME, "bob")[ROLLOUT_PAUSE] == ""
    for command in (Command.RESUME, Command.PAUSE):
        write(life, {ROLLOUT: rollout_tags(life, command, "bob")[ROLLOUT]})
    assert life.view.plan.rollouts[0].state == "Paused"
    assert "paused by ana" not in describe_text(life.view, WIDE)


def test_rollout_pauses_with_full_tags() -> None:
    """If the scale set has no room for the name of the person, the pause is written without it."""
    life = Lifecycle(update={})
    life.edit("2.0.0")
    life.until(lambda _: True)
    life.until(lambda _: True)
    scale_set = life.view.observed_fleet.observed.scale_set
    assert scale_set is not None
    write(life, {f"other-{number}": "x" for number in range(TAG_LIMIT - len(scale_set.tags))})
    assert list(rollout_tags(life, Command.PAUSE, "ana")) == [ROLLOUT]
