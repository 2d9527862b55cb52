"""Lists in pages, in ARM's format: ``nextLink`` is an absolute URL while there are more pages."""

from __future__ import annotations

import base64
import re
from bisect import bisect_right
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING
from urllib.parse import quote, urlencode

from providers.emulator.http.errors import invalid_query_value
from providers.emulator.http.messages import Reply
from providers.url_base64 import decode_url_base64

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request

    type Row = tuple[str, Callable[[], object]]
    """The key of a row, and the function that creates it."""

_TOKEN = re.compile(r"[0-9a-f-]{36}!(?P<empty>\d+)!(?P<after>.*)", re.DOTALL)
_NAMES = {"$filter", "$expand", "$top", "statusonly", "api-version", "$orderby"}


def paged(
    emulator: Emulator,
    request: Request,
    keys: Sequence[str],
    build: Callable[[str], object],
    *,
    usual: int = 0,
) -> Reply:
    """One page of the rows with these ``keys``, sorted by key. ``build`` creates a row.

    The scenario's page size replaces ``usual``; 0 means one page for all rows. Empty pages of the scenario come
    first, each with a link to the next. A link contains the last key, so rows that are added or deleted between two
    requests do not shift others.
    """
    ordered = sorted(keys)

    def rows_after(after: str) -> Iterator[Row]:
        return ((key, partial(build, key)) for key in ordered[bisect_right(ordered, after) :])

    return paged_rows(emulator, request, rows_after, usual=usual)


def paged_rows(
    emulator: Emulator, request: Request, rows_after: Callable[[str], Iterable[Row]], *, usual: int
) -> Reply:
    """Like ``paged``, for long lists: ``rows_after`` yields the rows after a key, sorted, and is read only for one page."""
    scenario = emulator.region.scenario
    empty, after = _position(request)
    if empty < scenario.empty_pages and any(rows_after("")):
        link = _link(emulator, request, empty + 1, after)
        return Reply(200, {"value": [], "nextLink": link}, indented=True)
    remaining = iter(rows_after(after))
    page = list(islice(remaining, scenario.page_size or usual or None))
    body: dict[str, object] = {"value": [build() for _, build in page]}
    if any(remaining):
        body["nextLink"] = _link(emulator, request, scenario.empty_pages, page[-1][0])
    # Compute also indents lists. For long ones that takes too much time.
    return Reply(200, body, indented=len(page) <= 20)


def _position(request: Request) -> tuple[int, str]:
    token = request.query.get("$skiptoken")
    if token is None:
        return 0, ""
    try:
        text = decode_url_base64(token).decode()
    except ValueError as error:
        raise invalid_query_value("$skiptoken", token) from error
    found = _TOKEN.fullmatch(text)
    if found is None:
        raise invalid_query_value("$skiptoken", token)
    return int(found["empty"]), found["after"]


def _link(emulator: Emulator, request: Request, empty: int, after: str) -> str:
    text = f"{emulator.request_guid()}!{empty}!{after}"
    token = base64.urlsafe_b64encode(text.encode()).decode()
    query = [(name, value) for name, value in request.query.items() if name in _NAMES]
    return f"{request.origin}{quote(request.path)}?{urlencode([*query, ('$skiptoken', token)])}"
