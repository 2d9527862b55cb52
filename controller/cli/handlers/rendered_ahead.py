"""Renders what lists and pages show of each fleet before anybody asks. For a thousand fleets that takes most of a second."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.web.api import fleet_text, fleet_work
from controller.web.fleet_cards import card_of, fleet_rows, health_in
from controller.web.fleet_pages import PAGE_FLEETS
from controller.web.slices import SLICE_VMS, in_slices

if TYPE_CHECKING:
    from controller.engine.daemon.state_store import StateStore
    from controller.engine.system.clock import MonotonicClock
    from controller.web.status_pages import StatusPages

INTERVAL_SECONDS = 10.0
MANY_FLEETS = 100
"""Fewer fleets are rendered quickly enough at the first request."""


async def keep_rendered(store: StateStore, pages: StatusPages, clock: MonotonicClock) -> None:
    """Prepare the start page once the daemon is ready, and render the fleets that have changed, until cancelled."""
    while True:
        await clock.sleep(INTERVAL_SECONDS)
        if store.view().ready:
            await pages.prepare()
        if len(store.view().fleets) >= MANY_FLEETS:
            await render_changed(store)


async def render_changed(store: StateStore) -> None:
    """Render each fleet that has changed since it was last rendered, and the pictures of the first page."""
    keys = [state.key for state in store.view().fleets]
    async for state in in_slices(filter(None, map(store.fleet, keys)), fleet_work):
        fleet_text(state, is_behind=False)
        health_in(state)
    first_page = [row.state for row in fleet_rows(store.view())[:PAGE_FLEETS]]
    async for state in in_slices(first_page, lambda _: SLICE_VMS // 5):
        card_of(state)
