"""Answers that are kept for an hour and shared by all fleets of a process."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import timedelta
from typing import TYPE_CHECKING, Any, cast

from providers.errors import ProviderError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Hashable, Mapping
    from datetime import datetime

    from controller.engine.hooks.hook_definition import HookDefinition


VALID_FOR = timedelta(hours=1)
RETRY_AFTER = timedelta(minutes=10)
"""For a failed read, and for an answer that is a warning, so that it ends soon after the cause."""
FORGOTTEN_AFTER = timedelta(days=1)
READ_SECONDS = 5.0
"""The longest time by which one lookup delays the next pass."""


@dataclass(frozen=True, slots=True)
class _Answer:
    value: Any
    asked_at: datetime
    has_failed: bool


@dataclass(slots=True)
class Lookups:
    """The latest answers by key. ``environment`` and ``hooks`` name the certificates of the process."""

    environment: Mapping[str, str] = field(default_factory=dict, repr=False)
    hooks: Mapping[str, HookDefinition] = field(default_factory=dict)
    _answers: dict[Hashable, _Answer] = field(default_factory=dict)
    _reading: dict[Hashable, asyncio.Event] = field(default_factory=dict)

    async def get[T](
        self,
        key: Hashable,
        now: datetime,
        read: Callable[[], Awaitable[T | None]],
        is_urgent: Callable[[T], bool] = lambda _: False,
    ) -> T | None:
        """Return a recent answer, or read one. If that fails or gives None, return the earlier answer, or None."""
        while running := self._reading.get(key):
            await running.wait()
        known = self._answers.get(key)
        earlier = cast("T | None", known.value if known else None)
        if known is not None:
            is_short = known.has_failed or (earlier is not None and is_urgent(earlier))
            if abs(now - known.asked_at) < (RETRY_AFTER if is_short else VALID_FOR):
                return earlier
        found = await self._read(key, read)
        if known is None:
            self._forget(now)
        value = earlier if found is None else found
        self._answers[key] = _Answer(value, now, has_failed=found is None)
        return value

    def latest[T](self, key: Hashable, now: datetime, result: T | None) -> T | None:
        """Keep and return the result of a check. If it is None, return the last one, or None."""
        known = self._answers.get(key)
        if known is None:
            self._forget(now)
        value = cast("T | None", known.value) if known and result is None else result
        self._answers[key] = _Answer(value, now, has_failed=result is None)
        return value

    async def _read[T](self, key: Hashable, read: Callable[[], Awaitable[T | None]]) -> T | None:
        self._reading[key] = asyncio.Event()
        try:
            with suppress(ProviderError, TimeoutError):
                async with asyncio.timeout(READ_SECONDS):
                    return await read()
            return None
        finally:
            self._reading.pop(key).set()

    def _forget(self, now: datetime) -> None:
        self._answers = {
            key: one for key, one in self._answers.items() if now - one.asked_at < FORGOTTEN_AFTER
        }
