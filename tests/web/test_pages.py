"""The HTML pages: health of each fleet, search, escaping."""

from __future__ import annotations

import re
from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from controller.core.acceptance.accepted_specs import Freeze, FreezeReason, key_of
from controller.core.model.reasons import Prevented
from controller.engine.pass_report import Incident
from controller.formats.views.remedies import PREVENTED
from controller.spec.values import Update
from controller.web.fleet_cards import card_of, fleet_rows, headline
from controller.web.fleet_health import HealthLevel
from controller.web.pages import NoSuchPageError, Pages
from controller.web.zone_cells import CellKind
from providers.base import LockLevel
from providers.errors import Forbidden, Throttled
from tests.harness.builders import NOW
from tests.web.state_setup import StateSetup, mixed_fleets, named_fleet

if TYPE_CHECKING:
    from collections.abc import Callable

    from controller.web.fleet_health import FleetHealth

PAGES = Pages()


def ready_fleets(*names: str) -> StateSetup:
    setup = StateSetup()
    for name in names:
        fleet = named_fleet(name, 3)
        setup.converge(fleet)
        setup.run_pass(fleet)
    return setup


def health_by_name(setup: StateSetup) -> dict[str, FleetHealth]:
    return {row.state.name: row.health for row in fleet_rows(setup.store.view())}


@pytest.mark.slow
def test_each_fleet_has_a_status() -> None:
    """A freeze is shown first, then a missing approval, blocked changes, progress, and Ready."""
    statuses = {name: health.status for name, health in health_by_name(mixed_fleets()).items()}
    assert statuses == {
        "ledger": "Frozen",
        "web": "Needs approval",
        "queue": "Blocked",
        "search": "Reconciling",
        "workers": "Reconciling",
        "gateway": "Ready",
        "mail": "Ready",
    }


def test_equal_names_have_own_pages() -> None:
    """If two fleets have the same name, each links to a page of its own."""
    setup = ready_fleets("web")
    fleet = named_fleet("web", 3)
    setup.run_pass(replace(fleet, ref=replace(fleet.ref, resource_group="other-rg")))
    view = setup.store.view()
    start = PAGES.index(view, NOW)
    for group in ("web-rg", "other-rg"):
        assert f'href="./fleets/{group}%2Fweb">{group}/web</a>' in start
        assert f"resourceGroups/{group}/" in PAGES.fleet(view, NOW, f"{group}/web")


def test_warnings_of_sources_are_shown() -> None:
    """The start page shows warnings about the spec sources."""
    setup = ready_fleets("web")
    setup.store.set_warnings(("web.yaml differs from the commit: use `--source plain`",))
    page = PAGES.index(setup.store.view(), NOW)
    assert "web.yaml differs from the commit: use <code>--source plain</code></li>" in page


@pytest.mark.slow
def test_problems_have_remedies_and_next_steps() -> None:
    """A fleet with a problem shows what a person can do and what the daemon does next."""
    health = health_by_name(mixed_fleets())
    assert health["web"].next_step == "no VM is deleted until then"
    assert "`evenkeel approve web`" in health["web"].remedy
    assert health["queue"].next_step == "6 VMs to delete"
    assert health["queue"].remedy == PREVENTED[Prevented.LOCKED]
    assert (health["mail"].next_step, health["mail"].remedy) == ("", "")


@pytest.mark.slow
def test_freeze_is_explained_once() -> None:
    """A frozen fleet shows the detail of its freeze, which includes the remedy, only at the top of its page."""
    setup = mixed_fleets()
    page = PAGES.fleet(setup.store.view(), NOW, "ledger")
    top, conditions = page.partition("<h2>Events")[0], page.partition('id="conditions"')[2]
    assert top.count("The fleet is frozen until this is fixed") == 1
    assert "unknown field" not in conditions.partition("</table>")[0]


def test_stalled_fleet_shows_its_remedy() -> None:
    """A fleet whose VMs are all locked cannot be scaled in, and says how to resolve that."""
    setup = ready_fleets("web")
    for number in (1, 2, 3):
        scope = named_fleet("web").ref.instance_id(f"web-00000{number}")
        setup.provider.region.add_lock(LockLevel.CAN_NOT_DELETE, scope)
    setup.run_pass(named_fleet("web", 2))
    health = health_by_name(setup)["web"]
    assert (health.status, health.level) == ("Stalled", HealthLevel.ERROR)
    assert health.remedy == PREVENTED[Prevented.LOCKED]
    assert health.next_step == "no changes until this is resolved"


def test_card_shows_the_rollout() -> None:
    """The card of a fleet that rolls out says how far it is, also while nothing else is planned."""
    setup = StateSetup()
    fleet = replace(named_fleet("web", 3), update=Update(rolling=True))
    setup.converge(fleet)
    template = replace(fleet.pools[0].template, fingerprint="v1:" + "e" * 16)
    edited = replace(fleet, pools=(replace(fleet.pools[0], template=template),))
    setup.run_pass(edited, dry_run=False)
    health = health_by_name(setup)["web"]
    assert (health.status, health.level) == ("Rolling out", HealthLevel.PROGRESSING)
    assert health.message == "rollout: 0 of 3 VMs are up to date, step 1 of 1"
    page = PAGES.instance(setup.store.view(), NOW, "web", "web-000003")
    assert "<dd>a rollout will replace it" in page


def test_suspended_fleet_is_not_ready() -> None:
    """A suspended fleet is shown as suspended although it matches its spec."""
    setup = ready_fleets("web", "mail")
    setup.run_pass(replace(named_fleet("web", 3), suspended=True))
    assert health_by_name(setup)["web"].status == "Suspended"
    cards = fleet_rows(setup.store.view())
    assert headline(cards) == "1 of 2 fleets matches its spec, 1 is only observed"
    page = PAGES.fleet(setup.store.view(), NOW, "web").partition("<h2>Events")[0]
    assert page.count("the fleet is suspended by its spec") == 1


@pytest.mark.slow
def test_heading_links_to_problems() -> None:
    """Fleets with problems, and no others, are linked below the heading, the most severe first."""
    page = PAGES.index(mixed_fleets().store.view(), NOW)
    nav = page.partition('<nav class="problems"')[2].partition("</nav>")[0]
    assert re.findall(r'href="#fleet-(\w+)">(\w+: [\w ]+)<', nav) == [
        ("ledger", "ledger: Frozen"),
        ("web", "web: Needs approval"),
        ("queue", "queue: Blocked"),
    ]
    assert '<nav class="problems"' not in PAGES.index(ready_fleets("web").store.view(), NOW)


def test_many_problems_are_counted() -> None:
    """Of 100 frozen fleets 8 are linked and the others are counted."""
    setup = StateSetup()
    for number in range(100):
        freeze = Freeze(FreezeReason.SPEC_BROKEN, "invalid spec")
        setup.add(named_fleet(f"fleet{number:02d}"), freeze)
    page = PAGES.index(setup.store.view(), NOW)
    nav = page.partition('<nav class="problems"')[2].partition("</nav>")[0]
    assert nav.count("<a ") == 8
    assert "and 92 more" in nav


def test_dry_run_does_not_reconcile() -> None:
    """A daemon with --dry-run does not say that it reconciles the fleets that it only plans for."""
    setup = StateSetup()
    setup.run_pass(named_fleet("web", 3))
    assert health_by_name(setup)["web"].status == "Reconciling"
    setup.store.dry_run = True
    setup.run_pass(named_fleet("web", 3))
    health = health_by_name(setup)["web"]
    assert (health.level, health.status) == (HealthLevel.WARNING, "Not reconciled")
    assert "--dry-run" in health.next_step


def test_failed_observations_have_levels() -> None:
    """A refused observation and an internal error are errors; a throttled observation is a warning."""
    setup = ready_fleets("web")
    state = setup.store.view().fleets[0]
    assert state.report is not None
    failed = replace(state.report, plan=None, status=None, observed=None)
    refused = replace(failed, error=Forbidden("AuthorizationFailed", "no permission"))
    throttled = replace(failed, error=Throttled("TooManyRequests", "wait", until=NOW))
    internal = replace(failed, incident=Incident("4711", "internal error", ""))
    levels = [
        card_of(replace(state, report=report)).health.level
        for report in (refused, throttled, internal)
    ]
    assert levels == [HealthLevel.ERROR, HealthLevel.WARNING, HealthLevel.ERROR]
    new = card_of(replace(state, report=None)).health
    assert (new.level, new.status) == (HealthLevel.UNKNOWN, "Not observed")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("setup", "heading"),
    [
        (StateSetup, "No fleets yet"),
        (lambda: ready_fleets("web"), "The fleet matches its spec"),
        (lambda: ready_fleets("web", "mail"), "All 2 fleets match their specs"),
        (mixed_fleets, "2 of 7 fleets need attention, 1 is waiting"),
    ],
)
def test_heading_summarizes_all_fleets(setup: Callable[[], StateSetup], heading: str) -> None:
    """The heading says whether a person has to act."""
    assert headline(fleet_rows(setup().store.view())) == heading


def test_hostile_text_is_escaped() -> None:
    """Markup, quotes, control characters and direction marks have no effect on the page."""
    setup = ready_fleets("web")
    hostile = "<script>alert(1)</script>\"' onload=x \u202eevil\x1b[31m"
    fleet = named_fleet("web", 3)
    setup.run_pass(fleet, Freeze(FreezeReason.SPEC_BROKEN, hostile))
    view = setup.store.view()
    for text in (
        PAGES.index(view, NOW),
        PAGES.index(view, NOW, query=hostile),
        PAGES.fleet(view, NOW, "web"),
        PAGES.instance(view, NOW, "web", "web-000001"),
        PAGES.missing(view, NOW, hostile),
    ):
        assert text.count("<script") == 2
        assert "\u202e" not in text
        assert "\x1b" not in text
        assert not re.search(r"""=\s*["'][^"'<>]*["'] onload=""", text)


@pytest.mark.parametrize(
    ("detail", "html"),
    [
        ("held by 👩\u200d🔧\nuntil\tMonday", "held by 👩\u200d🔧\nuntil\tMonday</p>"),
        ("unknown field `replica`; fix it", "unknown field <code>replica</code>; fix it</p>"),
        ("a single ` is text", "a single ` is text</p>"),
        ("`<b>` & `i`", "<code>&lt;b&gt;</code> &amp; <code>i</code></p>"),
    ],
)
def test_backticks_are_code(detail: str, html: str) -> None:
    """Text between backticks is shown as code and is escaped."""
    setup = ready_fleets("web")
    setup.run_pass(named_fleet("web", 3), Freeze(FreezeReason.SPEC_BROKEN, detail))
    assert f'<p class="message">SpecBroken: {html}' in PAGES.index(setup.store.view(), NOW)


def test_accepted_creations_are_in_progress() -> None:
    """A creation that Azure has accepted is shown as being created, and not counted as ready."""
    setup = ready_fleets("web")
    setup.run_pass(named_fleet("web", 5), dry_run=False)
    card = card_of(setup.store.view().fleets[0])
    assert card.health.message == "2 VMs being created"
    kinds = [cell.kind for lane in card.lanes for cell in lane.cells]
    assert kinds.count(CellKind.NEW_REGULAR) == 2
    assert CellKind.TO_CREATE not in kinds
    page = PAGES.fleet(setup.store.view(), NOW, "web")
    assert "<b>3</b> of <b>5</b> ready" in page
    planned, _, accepted = page.partition("<h2>Changes in the last pass</h2>")
    assert '<ul class="plan">' not in planned
    assert accepted.count(">ScaleOut<") == 2


@pytest.mark.slow
def test_search_finds_names_statuses_and_labels() -> None:
    """A fleet is found if its card contains every word of the search."""
    view = mixed_fleets().store.view()
    assert "fleet-search" in PAGES.index(view, NOW, query="RECONCILING sear")
    assert "fleet-mail" not in PAGES.index(view, NOW, query="RECONCILING sear")
    assert "No fleet matches" in PAGES.index(view, NOW, query="nothing at all")


@pytest.mark.slow
def test_search_finds_vms() -> None:
    """On a fleet's page a VM is found if its row contains every word of the search."""
    view = mixed_fleets().store.view()
    page = PAGES.fleet(view, NOW, "queue", query="zone 2 locked")
    assert re.findall(r'<tr data-text="([\w-]+)', page) == [
        "queue-000002",
        "queue-000005",
        "queue-000008",
    ]
    assert "3 of 9" in page
    assert "No VM matches" in PAGES.fleet(view, NOW, "queue", query="spot")


@pytest.mark.slow
def test_vm_page_shows_blocker_and_plan() -> None:
    """The page of a VM shows whether it may be deleted, by which rule, and its planned change."""
    view = mixed_fleets().store.view()
    locked = PAGES.instance(view, NOW, "queue", "QUEUE-000002")
    assert "no: Locked: CanNotDelete lock on the VM" in locked
    victim = PAGES.instance(view, NOW, "queue", "queue-000003")
    assert "- ScaleIn: zones are equal (3 VMs each)" in victim
    planned = PAGES.instance(view, NOW, "search", "search-000013")
    assert "does not exist yet" in planned


@pytest.mark.slow
def test_fleet_page_has_two_addresses() -> None:
    """A fleet's page is found by name and by ARM id; an unknown fleet or VM is an error."""
    view = mixed_fleets().store.view()
    by_name = PAGES.fleet(view, NOW, "web")
    assert PAGES.fleet(view, NOW, key_of(named_fleet("web"))) == by_name
    with pytest.raises(NoSuchPageError, match="fleet other not found"):
        PAGES.fleet(view, NOW, "other")
    with pytest.raises(NoSuchPageError, match="fleet web has no VM web-999999"):
        PAGES.instance(view, NOW, "web", "web-999999")


@pytest.mark.slow
def test_page_of_5000_vms_is_small() -> None:
    """The start page of 50 fleets of 100 VMs has less than 200 kB."""
    setup = StateSetup()
    fleet = named_fleet("web", 100)
    setup.converge(fleet)
    setup.run_pass(fleet)
    report = setup.store.view().fleets[0].report
    for number in range(49):
        other = named_fleet(f"fleet{number:02d}", 100)
        setup.add(other)
        setup.store.update_fleet(key_of(other), report=report, last_plan_report=report)
    assert len(PAGES.index(setup.store.view(), NOW).encode()) < 200_000


@pytest.mark.slow
def test_lock_is_listed_once() -> None:
    """The page of a fleet does not repeat a blocked deletion as the condition Locked."""
    page = PAGES.fleet(mixed_fleets().store.view(), NOW, "queue")
    assert "CanNotDelete lock on the VM" in page
    assert "<li>Locked: " not in page
