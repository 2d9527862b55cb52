"""Looks up the deletion of a VM in an audit trail, also for a fleet whose spec no longer exists."""

from __future__ import annotations

import asyncio
from functools import partial
from typing import TYPE_CHECKING

from controller.core.acceptance.labels import forms_of
from controller.core.audit.deletions import NO_SIGHTING, RECENT, Presence, Sighting, find_deletion
from controller.core.model.availability import Phase, classify
from controller.engine.audit.trail_search import search_trail
from controller.engine.system.host import HOST

if TYPE_CHECKING:
    from pathlib import Path

    from controller.core.audit.deletions import Deletion
    from controller.core.model.observed import Observed
    from controller.engine.pass_report import PassReport
    from controller.engine.system.host import Host

_MAX_NAME = 80
"""Longer names are not searched for: no VM in Azure can have one."""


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
    trail: Path, fleet: str | None, name: str, sighting: Sighting = NO_SIGHTING
) -> tuple[Deletion, ...]:
    """Return the deletion of a VM in each scale set that fits ``fleet``.

    That is a name, ``GROUP/NAME`` or the id of a scale set; None fits all. Raises nothing.
    """
    if len(name) > _MAX_NAME:
        return ()
    wanted = (fleet or "").lower()
    is_listed = sighting.presence is Presence.LISTED
    excerpt = search_trail(
        trail,
        (name,),
        scale_set=wanted if wanted.startswith("/") else "",
        since=sighting.at - RECENT if is_listed and sighting.at else None,
    )
    keys = dict.fromkeys(
        one.text("scaleSet")
        for one in excerpt.entries
        if fleet is None or wanted in forms_of(one.text("fleet").lower(), one.text("scaleSet"))
    )
    return tuple(filter(None, (find_deletion(excerpt, key, name, sighting) for key in keys)))


class DeletionLookup:
    """Looks up deletions for the HTTP server: one at a time and in a thread, so that readers cannot slow down passes."""

    def __init__(self, trail: Path, host: Host = HOST) -> None:
        self._trail = trail
        self._host = host
        self._turn = asyncio.Lock()

    async def find(self, fleet: str, name: str, report: PassReport | None) -> tuple[Deletion, ...]:
        """As ``look_up``. ``report`` is that of the last observation of the fleet, if there is one."""
        sighting = sighting_in(report.observed if report else None, name)
        async with self._turn:
            return await self._host.run_in_thread(
                partial(look_up, self._trail, fleet, name, sighting)
            )
