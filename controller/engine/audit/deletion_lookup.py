"""Looks up the deletion of a VM in an audit trail and in the history beside the leases, also for a fleet whose spec no longer exists."""

from __future__ import annotations

import asyncio
from functools import partial
from typing import TYPE_CHECKING

from controller.core.acceptance.labels import forms_of
from controller.core.audit.deletions import NO_SIGHTING, RECENT, Presence, Sighting, find_deletion
from controller.core.audit.records import Excerpt
from controller.core.audit.shared_records import merged
from controller.core.model.availability import Phase, classify
from controller.engine.audit.trail_search import search_trail
from controller.engine.system.host import HOST
from providers.errors import ProviderError

if TYPE_CHECKING:
    from pathlib import Path

    from controller.core.audit.deletions import Deletion
    from controller.core.model.observed import Observed
    from controller.engine.audit.history_store import HistoryStore
    from controller.engine.pass_report import PassReport
    from controller.engine.system.host import Host

_MAX_NAME = 80
"""Longer names are not searched for: no VM in Azure can have one."""


_READ_SECONDS = 3.0
"""Less than other daemons wait for an answer of this one."""

NOTHING_SHARED = Excerpt()


class HistoryUnknownError(Exception):
    """It is unknown whether a VM was deleted, because the history cannot be read. The message says why."""


async def read_shared(history: HistoryStore | None, fleet: str, name: str) -> Excerpt:
    """Return the records about a VM beside the leases, or a gap. Raises nothing."""
    if history is None:
        return NOTHING_SHARED
    try:
        async with asyncio.timeout(_READ_SECONDS):
            return Excerpt(tuple(await history.read_records_of(fleet, name)))
    except (ProviderError, TimeoutError) as error:
        why = str(error) or "no answer in time"
        return Excerpt(gaps=(f"the history beside the leases cannot be read: {why}",))


def sighting_in(observed: Observed | None, name: str) -> Sighting:
    """Return what an observation says about a VM."""
    if observed is None:
        return NO_SIGHTING
    found = next((one for one in observed.members if one.name.lower() == name.lower()), None)
    if found is None:
        return Sighting(Presence.NOT_LISTED, observed.observed_at)
    is_deleting = classify(found.instance, observed.observed_at) is Phase.DELETING
    return Sighting(Presence.LISTED, observed.observed_at, found.instance.created_at, is_deleting)


def look_up(
    trail: Path | None,
    fleet: str | None,
    name: str,
    sighting: Sighting = NO_SIGHTING,
    shared: Excerpt = NOTHING_SHARED,
) -> tuple[Deletion, ...]:
    """Return the deletion of a VM in each scale set that fits ``fleet``.

    That is a name, ``GROUP/NAME`` or the id of a scale set; None fits all. ``shared`` is the result of
    ``read_shared``. Raises nothing.
    """
    if len(name) > _MAX_NAME:
        return ()
    wanted = (fleet or "").lower()
    is_listed = sighting.presence is Presence.LISTED
    own = (
        Excerpt()
        if trail is None
        else search_trail(
            trail,
            (name,),
            scale_set=wanted if wanted.startswith("/") else "",
            since=sighting.at - RECENT if is_listed and sighting.at else None,
        )
    )
    excerpt = Excerpt(merged(own.entries, shared.entries), own.gaps + shared.gaps)
    keys = dict.fromkeys(
        one.text("scaleSet")
        for one in excerpt.entries
        if fleet is None or wanted in forms_of(one.text("fleet").lower(), one.text("scaleSet"))
    )
    return tuple(filter(None, (find_deletion(excerpt, key, name, sighting) for key in keys)))


class DeletionLookup:
    """Looks up deletions for the HTTP server: one at a time and in a thread, so that readers cannot slow down passes."""

    def __init__(self, trail: Path, host: Host = HOST, history: HistoryStore | None = None) -> None:
        self._history = history
        self._trail = trail
        self._host = host
        self._turn = asyncio.Lock()

    async def find(self, fleet: str, name: str, report: PassReport | None) -> tuple[Deletion, ...]:
        """As ``look_up``. ``report`` is that of the last observation of the fleet, if there is one.

        Raises ``HistoryUnknownError``.
        """
        sighting = sighting_in(report.observed if report else None, name)
        shared = await read_shared(self._history, fleet, name)
        async with self._turn:
            found = await self._host.run_in_thread(
                partial(look_up, self._trail, fleet, name, sighting, shared)
            )
        if shared.gaps and not found and sighting.presence is not Presence.LISTED:
            raise HistoryUnknownError(f"whether {name} was deleted is unknown: {shared.gaps[0]}")
        return found
