"""Copies the history of fleets from a daemon's audit trail to the store beside the leases, and back after a takeover.

No change depends on it. What cannot be written is tried again after the next pass.
"""

from __future__ import annotations

import asyncio
from collections import defaultdict
from dataclasses import dataclass, field, replace
from datetime import timedelta
from functools import partial
from typing import TYPE_CHECKING

from controller.core.audit.known_vms import KnownFleet
from controller.core.audit.mentions import by_vm
from controller.core.audit.shared_records import MAX_VMS, records_to_share
from controller.engine.audit.trail_search import search_trail
from controller.engine.lease.fleet_lease import key_of
from providers.errors import ProviderError
from providers.middleware import Call, Middleware
from providers.operations import SingleDelete

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence

    from controller.core.audit.records import Entry
    from controller.engine.audit.history_store import HistoryStore
    from controller.engine.audit.trail import Trail
    from controller.spec.values import Fleet
    from providers.base import Provider
    from providers.middleware import Change


MAX_DELAY_SECONDS = 5.0
"""How long a deletion waits for the copy of its record. If that is not enough, the others of its pass do not wait."""

_RECENT = timedelta(days=1)
"""Files of the trail that were closed earlier are not searched: their records about a deletion were copied then."""


@dataclass(slots=True)
class _Shared:
    """One fleet. ``known`` is what the store has, and ``unshared`` are the VMs with records that it lacks."""

    tenure: int = 0
    known: KnownFleet | None = None
    unshared: set[str] = field(default_factory=set)
    turn: asyncio.Lock = field(default_factory=asyncio.Lock)
    problem: str = ""


class HistorySharing:
    """``tenure`` is that of the leases. Problems are added to the messages of the trail; nothing is raised."""

    def __init__(self, store: HistoryStore, trail: Trail, tenure: Callable[[str], int]) -> None:
        self._store = store
        self._trail = trail
        self._tenure = tenure
        self._fleets: defaultdict[str, _Shared] = defaultdict(_Shared)

    async def take_over(self, key: str, own: KnownFleet) -> KnownFleet | None:
        """Return the latest that is known of a fleet, if another process may have had it since the last call; else None."""
        shared, tenure = self._fleets[key], self._tenure(key)
        if tenure and tenure == shared.tenure:
            return None
        shared.tenure, shared.known = tenure, None
        try:
            found = await self._store.read_known(key)
        except ProviderError as error:
            self._report(shared, error)
            return own
        shared.known = _lasting(found)
        if found.seen_at is None or (own.seen_at is not None and own.seen_at >= found.seen_at):
            return own
        # These are about the records of the own trail.
        return replace(found, spec=own.spec, spec_after=own.spec_after, edits_after=own.edits_after)

    def before_deletions(self, fleet: Fleet, provider: Provider) -> Provider:
        """Return a provider that copies the record of a deletion before it is sent, in case this process ends with it."""
        return _BeforeDeletions(provider, partial(self._share_records, fleet))

    async def after_pass(self, fleet: Fleet, known: KnownFleet, names: Iterable[str]) -> None:
        """Copy what is known of a fleet, and the records about these VMs."""
        key = key_of(fleet.ref)
        shared, lasting = self._fleets[key], _lasting(known)
        await self._share_records(fleet, names)
        if lasting != shared.known and self._may_write(key):
            try:
                await self._store.write_known(key, known)
                shared.known = lasting
            except ProviderError as error:
                self._report(shared, error)
        if not shared.unshared and shared.known == lasting:
            shared.problem = ""

    async def read_records(self, key: str) -> Mapping[str, Sequence[Entry]]:
        """Return the records about the VMs of a fleet; none if they cannot be read."""
        try:
            return await self._store.read_records(key)
        except ProviderError as error:
            self._report(self._fleets[key], error)
            return {}

    async def _share_records(self, fleet: Fleet, names: Iterable[str]) -> None:
        """Deletions that are sent at the same time share one write."""
        key = key_of(fleet.ref)
        shared = self._fleets[key]
        shared.unshared |= {name.lower() for name in names}
        async with shared.turn:
            if not (shared.unshared and self._may_write(key)):
                return
            taken, shared.unshared = set(sorted(shared.unshared)[-MAX_VMS:]), set()
            try:
                records = await self._store.host.run_in_thread(partial(self._search, key, taken))
                await self._store.add_records(key, fleet.name, records, self._trail.now())
                taken = set()
            except ProviderError as error:
                self._report(shared, error)
            finally:
                shared.unshared |= taken

    def _search(self, key: str, names: set[str]) -> dict[str, list[Entry]]:
        since = self._trail.now() - _RECENT
        excerpt = search_trail(self._trail.path, names, scale_set=key, since=since)
        parts = by_vm(excerpt, sorted(names))
        return {name: records_to_share(part, key, name) for name, part in parts.items()}

    def _may_write(self, key: str) -> bool:
        return 0 < self._tenure(key) == self._fleets[key].tenure

    def _report(self, shared: _Shared, error: ProviderError) -> None:
        if shared.problem != error.code:
            self._trail.messages.append(
                f"the history beside the leases cannot be used ({error}); other daemons may not know why this one "
                "has deleted VMs"
            )
        shared.problem = error.code


def _lasting(known: KnownFleet) -> KnownFleet:
    """Return what is worth a write when it changes."""
    return KnownFleet(None, known.vms, known.vacancies, known.deletions, known.drift)


@dataclass(eq=False)
class _BeforeDeletions(Middleware):
    share: Callable[[Iterable[str]], Awaitable[None]]
    is_too_slow: bool = False

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        is_single = change.call is Call.OPERATE and isinstance(change.request, SingleDelete)
        if (change.call is Call.DELETE or is_single) and not self.is_too_slow:
            try:
                async with asyncio.timeout(MAX_DELAY_SECONDS):
                    await self.share(change.names)
            except TimeoutError:
                self.is_too_slow = True
        return await call_next()
