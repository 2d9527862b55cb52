"""The open alerts of one receiver beside the leases, so that a daemon that takes over a fleet can resolve them."""

from __future__ import annotations

import hashlib
from collections import defaultdict
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.status.notifications import after_takeover
from controller.engine.notifications.sent_file import format_sent, parse_sent
from providers.errors import ProviderError
from providers.leases import TEMPLATES

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence
    from datetime import datetime

    from controller.core.status.notifications import Records
    from providers.leases import DocumentStore

_REQUESTS_PER_CHECK = 100


class SharedRecords:
    """One document for each fleet that has an open alert. Only the daemon with its lease writes it.

    A failure of the store delays no notification: ``problem`` has it, and the next call tries again.
    """

    def __init__(self, documents: DocumentStore, receiver: str, scope: str) -> None:
        self._documents = documents
        self._receiver = receiver
        self._scope = scope
        self._stored: dict[str, Records] = {}
        self._unread: dict[str, datetime] = {}
        self.problem = ""

    def is_awaited(self, key: str) -> bool:
        """Whether the records of a fleet will be read soon, so that its alerts wait for them."""
        return key in self._unread and not self.problem

    async def take_over(
        self, sent: Records, held: Sequence[str], elsewhere: Collection[str], now: datetime
    ) -> Records:
        """Return ``sent`` with what other daemons have sent about the fleets that this one has got. Earlier ones come first.

        The stored records of fleets that are ``elsewhere`` now are left out.
        """
        self.problem = ""
        handed_over = {name for key in elsewhere for name in self._stored.pop(key, {})}
        sent = {name: one for name, one in sent.items() if name not in handed_over}
        self._unread = {key: self._unread.get(key, now) for key in held if key not in self._stored}
        for key in list(self._unread)[:_REQUESTS_PER_CHECK]:
            try:
                self._stored[key] = await self._read(key)
            except ProviderError as error:
                self.problem = str(error)
                break
            sent = after_takeover(sent, key, self._stored[key], self._unread.pop(key))
        return sent

    async def store(self, sent: Records) -> None:
        """Write the records that have changed, of the fleets that were taken over."""
        own: defaultdict[str, Records] = defaultdict(dict)
        for name, one in sent.items():
            own[one.key][name] = replace(one, absent_since=None)
        changed = [key for key, stored in self._stored.items() if stored != own[key]]
        for key in changed[:_REQUESTS_PER_CHECK]:
            try:
                await self._write(key, own[key])
            except ProviderError as error:
                self.problem = str(error)
                break
            self._stored[key] = own[key]

    async def _read(self, key: str) -> Records:
        content = await self._documents.read_document(self._name(key))
        # A damaged document counts as none, so open alerts are sent again.
        with suppress(ValueError):
            return parse_sent(content).get(self._receiver, {}) if content else {}
        return {}

    async def _write(self, key: str, records: Records) -> None:
        if records:
            content = format_sent({self._receiver: records}).encode()
            await self._documents.write_document(self._name(key), content)
        else:
            await self._documents.delete_document(self._name(key))

    def _name(self, key: str) -> str:
        """Lists of leases end at the folder of the templates, so these documents are in it too."""
        digest = hashlib.sha256(f"{self._scope} {self._receiver} {key}".encode()).hexdigest()
        return f"{TEMPLATES}alerts/{digest[:32]}.json"
