"""The parameters of a list: filters, and pages with ``limit`` and ``continue`` as in Kubernetes."""

from __future__ import annotations

import base64
import json
import re
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from controller.core.acceptance.labels import forms_of
from controller.core.acceptance.selector import Selector, parse_selector
from providers.url_base64 import decode_url_base64

if TYPE_CHECKING:
    from collections.abc import Collection

    from aiohttp import web

    from controller.engine.daemon.state_store import FleetState

Position = tuple[str, ...]
"""The place of an item in its list: the name and key of its fleet, and the name of the VM or an empty text.

A page continues after a position, so items that appear or disappear between two requests do not shift others.
"""

_LIMIT = re.compile(r"[0-9]{1,9}")


class BadQueryError(ValueError):
    """A parameter is invalid. The message is for the client."""


@dataclass(frozen=True, slots=True)
class ListQuery:
    """What a client asks for. ``limit`` 0: all items. Empty ``names``: all fleets."""

    limit: int = 0
    after: Position = ()
    names: frozenset[str] = frozenset()
    labels: Selector = field(default_factory=Selector)
    fields: Selector = field(default_factory=Selector)

    def selects_fleet(self, state: FleetState) -> bool:
        """Whether a fleet has the names and labels, and is not before the page."""
        if (state.name, state.key) < self.after[:2]:
            return False
        if self.names and self.names.isdisjoint(forms_of(state.name.lower(), state.key)):
            return False
        fleet = state.accepted_spec.fleet
        return self.labels.may_match(fleet.labels if fleet else None)

    def selects_item(self, position: Position, item: bytes) -> bool:
        """Whether an item, given as JSON, is on or after the page and has the values of the field selector."""
        if position <= self.after:
            return False
        if not self.fields.terms:
            return True
        document = json.loads(item)
        values = {term.key: document.get(term.key) for term in self.fields.terms}
        return self.fields.matches(
            {key: _text(value) for key, value in values.items() if value is not None}
        )


def read_query(request: web.Request, fields: Collection[str]) -> ListQuery:
    """Read the parameters of a list whose items can be selected by ``fields``. Raises ``BadQueryError``."""
    query = request.query
    limit = query.get("limit") or "0"
    if not _LIMIT.fullmatch(limit):
        raise BadQueryError("limit must be a number from 0 to 999999999; 0 means all items")
    by_field = _selector(request, "fieldSelector")
    for term in by_field.terms:
        if term.key not in fields:
            known = ", ".join(fields)
            raise BadQueryError(f"fieldSelector: {term.key} is not supported; use {known}")
    names = frozenset(name.lower() for name in query.getall("fleet", []))
    after = _position(query.get("continue", ""))
    return ListQuery(int(limit), after, names, _selector(request, "labelSelector"), by_field)


def token_of(position: Position) -> str:
    """Return the value of ``continue`` for the items after a position. It needs no escaping in an address."""
    return base64.urlsafe_b64encode(json.dumps(position).encode()).decode().rstrip("=")


def _position(token: str) -> Position:
    if not token:
        return ()
    try:
        found = json.loads(decode_url_base64(token))
    except ValueError, RecursionError:
        found = None
    match found:
        case [str(name), str(key), str(instance)]:
            return name, key, instance
    raise BadQueryError("continue is invalid; pass metadata.continue of the previous page")


def _selector(request: web.Request, name: str) -> Selector:
    try:
        return parse_selector(request.query.get(name, ""))
    except ValueError as error:
        raise BadQueryError(f"{name}: {error}") from error


def _text(value: object) -> str:
    return value if isinstance(value, str) else json.dumps(value)
