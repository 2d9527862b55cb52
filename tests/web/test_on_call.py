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
from controller.core.plan import observe_context
from controller.engine.daemon.address_watch import FOR_MISSING, FOR_NEW_VMS, AddressWatch
from controller.web.api import fleet_item, instance_items
from controller.web.pages import Pages
from providers.errors import Forbidden
from providers.simulated.provider import SimulatedProvider
from providers.simulated.world.scenario import BadTemplate
from tests.engine.reconcile_setup import run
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


class CountedAddresses(SimulatedProvider):
    """Counts the lists of NICs, and refuses the first."""

    reads = 0

    async def addresses(self, group_id: str, location: str) -> dict[str, str]:
        self.reads += 1
        if self.reads == 1:
            raise Forbidden("AuthorizationFailed", "no permission")
        return dict(await super().addresses(group_id, location))


def test_daemon_reads_addresses_rarely() -> None:
    """Addresses are unknown until they are read, which happens again only after an error and for new VMs."""
    life = Lifecycle()
    provider, clock = CountedAddresses(life.region), life.region.clock
    watch = AddressWatch(life.store, provider, clock)

    def known_after(wait: timedelta) -> tuple[int, int]:
        run(clock.sleep(wait.total_seconds()))
        run(watch.read_missing())
        return len(
            {item["address"] for item in instance_items(life.state)} - {None}
        ), provider.reads

    assert [known_after(FOR_NEW_VMS) for _ in range(2)] == [(0, 1), (0, 1)]
    assert [known_after(FOR_MISSING) for _ in range(2)] == [(3, 2), (3, 2)]
    life.edit(replicas=4)
    life.until(lambda _: life.reports[-1].converged)
    assert known_after(timedelta(0)) == (4, 3)
    address = str(instance_items(life.state)[3]["address"])
    assert address in page_of(life)
    assert address in explain_instance_text(life.view, "web-000004", WIDE)
