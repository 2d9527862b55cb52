"""Produces the JSON text of a list from the texts of its items."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

from controller.formats.redact import redact
from controller.web.list_query import token_of

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable

    from controller.engine.daemon.state_store import StateStore
    from controller.web.gathering import Gathering, Topic
    from controller.web.list_query import ListQuery, Position
    from providers.base import Document

Items = list[tuple[str, bytes]]
"""The items of a fleet as JSON, each with the name of its VM or an empty text, sorted by name."""

_ENCODER = json.JSONEncoder(ensure_ascii=False, allow_nan=False, check_circular=False)


def encoded(document: Document) -> bytes:
    """Return a document as one line of JSON, with secrets redacted."""
    return _ENCODER.encode(redact(document)).encode()


async def selected_items(
    store: StateStore, query: ListQuery, gathering: Gathering, topic: Topic[Items]
) -> AsyncIterator[list[tuple[Position, bytes]]]:
    """Yield the items that a query selects, fleet by fleet."""
    # Only keys are kept, so that a slow client does not keep old observations in memory.
    keys = [state.key for state in store.view().fleets if query.selects_fleet(state)]
    async for state, texts in gathering.each(topic, keys):
        name, key = state.name, state.key
        items = [((name, key, instance), text) for instance, text in texts]
        yield [item for item in items if query.selects_item(*item)]


async def list_text(
    head: Document,
    groups: AsyncIterator[list[tuple[Position, bytes]]],
    limit: int,
    tail: Callable[[], Document],
) -> AsyncIterator[bytes]:
    """Yield the pieces of a list with the keys of ``head`` and at most ``limit`` items; 0 means all.

    ``tail`` returns the keys that are known only after the items.
    """
    yield encoded(head).removesuffix(b"}") + b', "items": ['
    count, last, metadata = 0, tuple[str, ...](), {}
    async for group in groups:
        taken = group[: limit - count] if limit else group
        if taken:
            yield (b", " if count else b"") + b", ".join([text for _, text in taken])
            count, last = count + len(taken), taken[-1][0]
        if len(taken) < len(group):
            metadata["continue"] = token_of(last)
            break
    more = tail()
    yield b"], " + encoded(more)[1:-1] if more else b"]"
    # The token is not redacted: it contains only names, and may look like a secret.
    yield f', "metadata": {json.dumps(metadata)}}}\n'.encode() if limit else b"}\n"
