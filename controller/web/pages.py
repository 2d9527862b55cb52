"""Renders the HTML pages from a snapshot of the state store. Only this module imports Jinja.

Text that Evenkeel did not write is escaped and redacted.
"""

from __future__ import annotations

from functools import cached_property
from importlib.resources import files
from typing import TYPE_CHECKING
from urllib.parse import quote

from jinja2 import DictLoader, Environment, StrictUndefined

from controller.core.model.conditions import ACTIVE, ConditionStatus
from controller.core.model.disruptions import Stage
from controller.core.model.reasons import Reason
from controller.core.rollout import rollout_notes
from controller.engine.execute.outcome import Verb
from controller.formats.redact import redact_text
from controller.formats.text import whole_seconds
from controller.formats.views import deletion_facts, problem_facts
from controller.formats.views.age import UNKNOWN, age, human_duration
from controller.formats.views.disruption_rows import change_sentences
from controller.formats.views.error_explanations import explain_failure
from controller.formats.views.instance_facts import (
    deletable_words,
    replacement_words,
)
from controller.formats.views.phrases import NONE, UNMANAGED, place_of
from controller.formats.views.plan_rows import (
    PlanView,
    blocked_sentences,
    rows_of,
    spread_sentence,
)
from controller.formats.views.rollout_picture import LOOKS
from controller.formats.views.tables import cells
from controller.web import svg
from controller.web import wave_page as waves_page
from controller.web.action_offers import Offers
from controller.web.api import fleet_view_of
from controller.web.event_lines import event_lines
from controller.web.event_rows import with_rows
from controller.web.fleet_cards import card_of, fleet_rows, headline, observed_fleet_of
from controller.web.fleet_health import SYMBOLS
from controller.web.fleet_pages import matches, select_page
from controller.web.other_replicas import NOWHERE, RenderedCard
from controller.web.scaling_section import section_values
from controller.web.zone_cells import LABELS, CellKind, kinds_in
from providers.moved import forward

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from datetime import datetime

    from controller.core.audit.deletions import Deletion
    from controller.core.model.conditions import Condition
    from controller.core.model.steps import Plan
    from controller.core.model.waves import Policy
    from controller.engine.daemon.state_store import FleetState, StateSnapshot
    from controller.formats.views.disruption_rows import DisruptionRow
    from controller.formats.views.instance_facts import InstanceFacts
    from controller.formats.views.plan_rows import Row
    from controller.web.fleet_cards import FleetCard
    from controller.web.other_replicas import Elsewhere

MAX_EVENTS_ON_INDEX = 15

COLUMNS = {
    "STATE": "State",
    "ZONE/FD": "Zone/FD",
    "SIZE": "Size",
    "PRIORITY": "Priority",
    "ADDRESS": "Address",
    "IMAGE": "Image",
    "LOCK": "Lock",
    "AGE": "Age",
}
"""The columns of ``get vms -o wide`` that the page of a fleet has, with their labels there."""

MAX_PROBLEM_LINKS = 8
"""Fleets linked below the heading. More would push the cards off the screen."""

PIXELS_PER_REM = 16
"""Drawings are sized in rem, so that they grow with the text on large screens."""

_SET_VERBS = frozenset({Verb.ENSURE_SET, Verb.MARK, Verb.DELETE_SET})
_IN_HEALTH = frozenset({"Ready", "Reconciling", "Stalled", "SpecValid", "Frozen", "NeedsAttention"})
"""Conditions from which the status and the message of a fleet are made."""
_HARMLESS = "\n\t\N{ZERO WIDTH JOINER}\N{ZERO WIDTH NON-JOINER}"
"""Line ends are shown as blanks. Joiners are part of emoji and of Persian and Indian words."""
_DIRECTION_MARKS = "\u2066\u2067\u2068\u202a\u202b\u202d\u202e"


class NoSuchPageError(LookupError):
    """There is no such fleet or VM."""


_TEMPLATES = {
    file.name: file.read_text(encoding="utf-8")
    for file in files("controller.web").joinpath("templates").iterdir()
}
"""Read now: after an upgrade, the files no longer fit the code of a running daemon."""


class Pages:
    """Renders pages. ``pace`` is the number of seconds that pass in the region in one second of real time.

    ``waves`` are those of the config file, which a daemon without fleets of its own cannot tell from its passes.
    """

    def __init__(
        self, pace: float = 1.0, offers: Offers | None = None, waves: Policy | None = None
    ) -> None:
        self._waves = waves
        self._offers = offers or Offers()
        self._pace = pace

    @cached_property
    def _templates(self) -> Environment:
        environment = Environment(
            loader=DictLoader(_TEMPLATES),
            autoescape=True,
            undefined=StrictUndefined,
            trim_blocks=True,
            lstrip_blocks=True,
        )
        environment.filters.update(
            plain=plain,
            completed=self._offers.invocation.complete,
            stamp=whole_seconds,
            clock=lambda when: f"{when:%H:%M:%S}",
            symbol=lambda level: SYMBOLS[level],
            number=lambda value: f"{value:g}",
            rem=lambda units, scale: f"{units * scale / PIXELS_PER_REM:.4g}rem",
            sentence=lambda text: f"{text[0].upper()}{text[1:].removesuffix('.')}.",
        )
        environment.tests["blank"] = lambda cell: cell in {NONE, UNKNOWN}
        environment.globals.update(
            age=age,
            duration=human_duration,
            place_of=place_of,
            cell_path=svg.symbol,
            cell_labels=LABELS,
            pace=self._pace,
            offers=self._offers,
            state_words=problem_facts.state_words,
            cause_words=problem_facts.cause_words,
            deletion_summary=deletion_facts.summary,
            deletion_facts=deletion_facts.facts,
        )
        return environment

    def compile_templates(self) -> None:
        """Compile the templates of the start page, which takes longer than rendering it. It may be called in a thread."""
        for name in ("base", "index", "card", "parts", "actions", "history", "rollout"):
            self._templates.get_template(f"{name}.html")

    def index(
        self,
        view: StateSnapshot,
        now: datetime,
        query: str = "",
        status: str = "",
        page: int = 1,
        *,
        elsewhere: Elsewhere = NOWHERE,
    ) -> str:
        """Return a page of the fleets that match ``query`` and have this status; empty texts select all."""
        rows = fleet_rows(view, elsewhere)
        shown = select_page(rows, query, status, page)
        cards = [
            elsewhere.cards.get(row.state.key) or self.card(row.state, now) for row in shown.rows
        ]
        problems = [row for row in rows if row.health.level.is_problem]
        others = ((one.label, elsewhere.summaries.get(one.key)) for one in view.fleets)
        events = with_rows(view.log.events, {label: one.events for label, one in others if one})
        return self._render(
            "index.html",
            view,
            now,
            root="./",
            title="Fleets not known yet" if view.is_blank else headline(rows),
            level=rows[0].health.level.name.lower() if rows else "unknown",
            cards=cards,
            page=shown,
            kinds=[kind for kind in CellKind if any(kind in card.kinds for card in cards)],
            problems=problems[:MAX_PROBLEM_LINKS],
            more_problems=len(problems[MAX_PROBLEM_LINKS:]),
            events=event_lines(view, events, MAX_EVENTS_ON_INDEX),
            all_events=len(events),
            change=waves_page.summary(view, now, elsewhere),
            missing=elsewhere.gaps,
        )

    def card(self, state: FleetState, now: datetime) -> RenderedCard:
        """Return the card of a fleet for the start page, also for that of another daemon."""
        card = card_of(state)
        html = self._templates.get_template("card.html").render(card=card, now=now, root="./")
        return RenderedCard(html, kinds_in(card.lanes))

    def rollouts(self, view: StateSnapshot, now: datetime, elsewhere: Elsewhere = NOWHERE) -> str:
        """Return the page of the changes that are on their way through the fleets."""
        values = waves_page.page_values(view, now, elsewhere, self._waves)
        return self._render("waves.html", view, now, root="./", missing=elsewhere.gaps, **values)

    def fleet(self, view: StateSnapshot, now: datetime, name: str, query: str = "") -> str:
        """Return the page of a fleet; ``query`` filters its VMs. Raises ``NoSuchPageError``."""
        card = self._find(view, name)
        plan, observed_fleet = card.plan, observed_fleet_of(card.state)
        shown = PlanView(plan, observed_fleet) if plan else None
        rows = rows_of(shown) if shown else ()
        message, fleet_view = card.health.message, fleet_view_of(card.state)
        instances = _vm_rows(fleet_view.instances if fleet_view else (), now)
        planned = [row for row in rows if not _is_accepted(row, card)]
        accepted = [row for row in rows if _is_accepted(row, card)]
        work = _other_work(shown) if shown else []
        counts = {"planned": len(planned), "requested": len(accepted), "to work on": len(work)}
        return self._render(
            "fleet.html",
            view,
            now,
            root="../",
            title=f"{card.label}: {card.health.status}",
            card=card,
            kinds=kinds_in(card.lanes),
            planned=planned,
            accepted=accepted,
            changes=", ".join(f"{count} {words}" for words, count in counts.items() if count),
            troubles=_troubles(card),
            notes=_unless_shown(_notes(shown), message) if shown else [],
            work=work,
            looks=LOOKS,
            is_pictured=plan is not None and _is_pictured(plan, message),
            spread=spread_sentence(plan.spread) if plan else "",
            conditions=[(one, _is_shown(one, card)) for one in card.state.conditions],
            query=query,
            total=len(instances),
            columns=COLUMNS,
            instances=[row for row in instances if matches(query, [row[2]])],
            events=event_lines(view, view.log.of(card.state.label)),
            **section_values(fleet_view.scaling if fleet_view else (), card.state.scaling, now),
        )

    def instance(
        self,
        view: StateSnapshot,
        now: datetime,
        name: str,
        instance: str,
        deletions: Sequence[Deletion] = (),
    ) -> str:
        """Return the page of a VM, also of a deleted one. Raises ``NoSuchPageError``."""
        state = view.fleet(name)
        label = state.label if state else name
        own = (one for one in view.log.of(label) if one.event.subject.lower() == instance.lower())
        events = event_lines(view, own)
        try:
            return self._instance(view, now, name, instance, deletions=deletions, events=events)
        except NoSuchPageError:
            if not (deletions or events):
                raise
        return self._render(
            "deleted.html",
            view,
            now,
            root="../../",
            title=deletions[0].instance if deletions else events[0].logged.event.subject,
            events=events,
            label=label,
            path=quote(label, safe=""),
            has_spec=state is not None,
            deletions=deletions,
        )

    def _instance(
        self,
        view: StateSnapshot,
        now: datetime,
        name: str,
        instance: str,
        **history: object,
    ) -> str:
        card = self._find(view, name)
        observed_fleet = observed_fleet_of(card.state)
        wanted = instance.lower()
        fleet_view = fleet_view_of(card.state)
        known = fleet_view.instances if fleet_view else ()
        facts = next((one for one in known if one.name.lower() == wanted), None)
        rows = rows_of(PlanView(card.plan, observed_fleet)) if card.plan else ()
        row = next((one for one in rows if one.name.lower() == wanted), None)
        if facts is None and row is None:
            raise NoSuchPageError(f"fleet {card.label} has no VM {instance}")
        shown = facts.name if facts else instance
        problems = card.status.problems if card.status else ()
        return self._render(
            "instance.html",
            view,
            now,
            root="../../",
            title=shown,
            card=card,
            name=shown,
            facts=facts,
            cells=cells("instances", facts.document(), now) if facts else {},
            row=row,
            accepted=row is not None and _is_accepted(row, card),
            replacement=replacement_words(card.plan, facts) if card.plan else "",
            rule=deletable_words(facts) if facts else "",
            failure=_failure(facts),
            problem=next((one for one in problems if one.instance == shown), None),
            **history,
        )

    def missing(
        self, view: StateSnapshot, now: datetime, why: str, depth: int = 0, title: str = "Not found"
    ) -> str:
        """Return the page for an address without content, which is ``depth`` levels below the start page."""
        root = "../" * depth
        return self._render("missing.html", view, now, root=root, title=title, why=why)

    def action(self, template: str, view: StateSnapshot, now: datetime, **values: object) -> str:
        """Return a page of an action."""
        return self._render(template, view, now, root="../../", **values)

    def _find(self, view: StateSnapshot, name: str) -> FleetCard:
        state = view.fleet(name)
        if state is None:
            raise NoSuchPageError(f"fleet {name} not found")
        return card_of(state)

    def _render(
        self, template: str, view: StateSnapshot, now: datetime, *, root: str, **values: object
    ) -> str:
        """Render a page. ``root`` leads to the start page: links are relative, because a proxy may add a path prefix."""
        page = self._templates.get_template(template)
        return page.render(view=view, now=now, root=root, **values)


def plain(text: object) -> str:
    """Return text without secrets, control characters and marks that change the writing direction."""
    clean = redact_text(str(text))
    # Marks of the writing direction are not printable.
    if clean.isprintable():
        return clean
    return "".join(
        letter
        if letter in _HARMLESS or (letter.isprintable() and letter not in _DIRECTION_MARKS)
        else "\ufffd"
        for letter in clean.replace("\r\n", "\n")
    )


def deletable(instance: InstanceFacts) -> str:
    """Return whether a VM may be deleted: ``yes``, ``no: REASON`` or ``unmanaged``."""
    if not instance.owned:
        return UNMANAGED
    return f"no: {instance.obstacle.reason}" if instance.obstacle else "yes"


def _is_accepted(row: Row, card: FleetCard) -> bool:
    """Return whether the last pass has requested the change of a row, and Azure has accepted it."""
    outcomes = card.last_plan_report.outcomes if card.last_plan_report else ()
    return any(
        outcome.accepted
        and (outcome.instance == row.name or (outcome.verb in _SET_VERBS and not row.size))
        for outcome in outcomes
    )


def _is_pictured(plan: Plan, message: str) -> bool:
    """Return whether the pictures of the rollouts say all that the message at the top of the page does."""
    return bool(message) and message == rollout_notes.describe_all(plan)


def _notes(view: PlanView) -> list[str]:
    """Return the notes without those that the pictures of the rollouts show."""
    plan = view.plan
    starts = (rollout_notes.describe(one).partition("; ")[0] for one in plan.rollouts)
    pictured = (*filter(None, starts), *change_sentences(plan))
    return [note for note in view.notes if not note.startswith(pictured)]


def _other_work(view: PlanView) -> list[DisruptionRow]:
    """Return the work on VMs, without the old VMs that only wait for their turn in a rollout."""
    return [
        row
        for row in view.disruptions
        if row.stage is not Stage.PENDING or row.reason is not Reason.DRIFTED or row.is_own
    ]


def _unless_shown(sentences: Iterable[str], message: str) -> list[str]:
    """Return the sentences that the message at the top of the page does not already contain."""
    return [sentence for sentence in sentences if sentence not in message]


def _is_shown(condition: Condition, card: FleetCard) -> bool:
    """Return whether the top of the page already has the condition's message."""
    freeze = card.state.accepted_spec.freeze
    frozen = freeze is not None and condition.reason == str(freeze.reason)
    return frozen or condition.message in card.health.message


def _troubles(card: FleetCard) -> list[str]:
    """Return blocked changes, errors and conditions that are not fine, unless the top of the page has them already."""
    found = [
        *(blocked_sentences(card.plan) if card.plan else ()),
        *(card.report.error_messages if card.report else ()),
    ]
    # A condition words a blocked change differently from the list.
    listed = (blocked.message for blocked in (card.plan.blocked if card.plan else ()))
    said = " ".join([card.health.message, *found, *listed])
    for one in card.state.conditions:
        is_fine_if_true = one.type in {"SpreadSatisfied", ACTIVE}
        is_bad = one.status is (ConditionStatus.FALSE if is_fine_if_true else ConditionStatus.TRUE)
        if is_bad and one.type not in _IN_HEALTH and one.message.partition(" (and ")[0] not in said:
            found.append(f"{one.type}: {one.message}")
    return _unless_shown(found, card.health.message)


def _vm_rows(
    instances: Iterable[InstanceFacts], now: datetime
) -> list[tuple[InstanceFacts, dict[str, str], str]]:
    """Return each VM with its cells and the text that a search looks at, those that are not ready first."""
    rows = []
    for one in sorted(instances, key=lambda one: one.ready or one.warm or not one.owned):
        found = cells("instances", one.document(), now)
        place = place_of(one.zone, one.fault_domain)
        words = (one.name, place, one.size, one.priority, found["STATE"], deletable(one))
        known = filter(None, (*words, one.address, one.host_name, one.image_version))
        rows.append((one, found, " ".join(dict.fromkeys(known))))
    return rows


def _failure(facts: InstanceFacts | None) -> tuple[str, ...]:
    if facts is None or facts.failure is None:
        return ()
    return tuple(explain_failure(facts.failure.code, facts.failure.message))


if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
