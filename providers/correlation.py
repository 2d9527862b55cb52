"""The correlation id of the change that is being sent, under which Azure's activity log shows it."""

from __future__ import annotations

from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator


@dataclass(slots=True)
class Correlation:
    """``sent`` is the id for the requests of one change. A provider sets ``answered`` to the id in the cloud's answer."""

    sent: str
    answered: str = ""


_CURRENT: ContextVar[Correlation | None] = ContextVar("correlation", default=None)


def current_correlation() -> Correlation | None:
    """Return the correlation of the change that this task is sending; None if it has none."""
    return _CURRENT.get()


@contextmanager
def correlated(correlation: Correlation | None) -> Iterator[None]:
    """Give all requests of this task a correlation id while the block runs."""
    token = _CURRENT.set(correlation)
    try:
        yield
    finally:
        _CURRENT.reset(token)
