"""What the pages of all fleets show of those that this process does not answer for."""

from __future__ import annotations

import asyncio
import math
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from controller.formats.redact import redact_text
from controller.web.event_rows import EventRow, event_reader
from controller.web.fleet_cards import health_in
from controller.web.fleet_health import FleetHealth  # noqa: TC001 -- for the decoder
from controller.web.gathering import Gathering, Topic, topic_routes
from controller.web.view_cache import MIN_INTERVAL_SECONDS
from controller.web.wave_changes import FleetChange, changes_in

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence

    from aiohttp import web

    from controller.engine.daemon.state_store import FleetState, StateStore
    from controller.engine.system.clock import MonotonicClock
    from controller.web.replicas import Replicas

_CARD_WORK = 15


@dataclass(frozen=True, slots=True)
class FleetSummary:
    """Enough of a fleet to count, sort and search it, and for the events and the rollouts of all fleets."""

    health: FleetHealth
    has_plan: bool
    changes: tuple[FleetChange, ...]
    events: list[EventRow]


@dataclass(frozen=True, slots=True)
class RenderedCard:
    """The card of a fleet on the start page, and the kinds of cells in it, for the legend."""

    html: str
    kinds: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Elsewhere:
    """The fleets for which this process does not answer, by key. Only those that a page shows have a card.

    ``gaps`` are the sentences about missing and outdated fleets.
    """

    summaries: Mapping[str, FleetSummary] = field(default_factory=dict)
    cards: Mapping[str, RenderedCard] = field(default_factory=dict)
    gaps: Sequence[str] = ()


NOWHERE = Elsewhere()


class OtherReplicas:
    """Asks the other daemons at most once a second for all readers. ``render`` returns the card of a fleet."""

    def __init__(
        self,
        replicas: Replicas,
        store: StateStore,
        clock: MonotonicClock,
        render: Callable[[FleetState], RenderedCard],
    ) -> None:
        self._replicas, self._store, self._clock = replicas, store, clock
        self._summaries = Topic("summaries", FleetSummary, self._summary_reader)
        self._cards = Topic("cards", RenderedCard, lambda: render, lambda _: _CARD_WORK)
        self._gathering = Gathering(replicas, store)
        self._found = NOWHERE
        self._valid_until = -math.inf
        self._turn = asyncio.Lock()

    def routes(self) -> Sequence[web.RouteDef]:
        """Return the routes at which the others ask this process."""
        return topic_routes(self._replicas, self._store, self._summaries, self._cards)

    async def read(self, shown: Callable[[Elsewhere], Iterable[str]] = lambda _: ()) -> Elsewhere:
        """Return what the others know. ``shown`` gets their summaries, and returns the keys of the fleets on a page."""
        if not self._replicas.are_shared:
            return NOWHERE
        async with self._turn:
            is_old = self._clock.elapsed >= self._valid_until
            if is_old:
                await self._read_summaries()
            found = self._found
            without_card = found.summaries.keys() - found.cards.keys()
            keys = [key for key in shown(found) if key in without_card]
            cards = {one.key: card async for one, card in self._gathering.each(self._cards, keys)}
            gaps = self._gathering.sentences()
            self._found = replace(found, cards={**found.cards, **cards}, gaps=gaps)
            if is_old:
                self._valid_until = self._clock.elapsed + MIN_INTERVAL_SECONDS
            return self._found

    async def _read_summaries(self) -> None:
        self._gathering = Gathering(self._replicas, self._store)
        keys = self._replicas.keys_elsewhere(self._store.view().fleets)
        found = self._gathering.each(self._summaries, keys)
        self._found = Elsewhere({state.key: summary async for state, summary in found})

    def _summary_reader(self) -> Callable[[FleetState], FleetSummary]:
        events_of = event_reader(self._store.view())

        def summary(state: FleetState) -> FleetSummary:
            health = health_in(state)
            health = replace(health, message=redact_text(health.message))
            has_plan = state.last_plan_report is not None
            return FleetSummary(health, has_plan, changes_in(state), events_of(state))

        return summary
