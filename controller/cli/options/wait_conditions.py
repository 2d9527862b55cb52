"""The conditions of ``wait --for``: parsing them, and checking the JSON of a fleet against them."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.core.model.conditions import (
    ACTIVE,
    LIMITED,
    OBSERVE_ONLY,
    ROLLED_BACK,
    TYPES,
    WARNING_TYPES,
)
from controller.formats.jsonpath import JsonPathError, parse_path, value_text

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.formats.jsonpath import Path
    from providers.base import Json

_JSONPATH = re.compile(r"jsonpath=\{([^{}]*)\}(?:=(.*))?", re.DOTALL)
_READY, _STALLED, _FROZEN = "Ready", "Stalled", "Frozen"
_ENDED_BY_USERS = frozenset({_STALLED, _FROZEN, "SpecValid", "Locked", *WARNING_TYPES})
"""Conditions that change only when a user does something."""
_STATUSES = {"true": "True", "false": "False", "unknown": "Unknown"}


@dataclass(frozen=True, slots=True)
class Condition:
    """A condition of a fleet has this status."""

    type: str
    status: str

    @property
    def text(self) -> str:
        """The condition for messages: ``Ready`` or ``Throttled=False``."""
        return self.type if self.status == "True" else f"{self.type}={self.status}"

    def met(self, fleet: Mapping[str, Json]) -> bool:
        """Whether the fleet meets the condition."""
        found = _condition(fleet, self.type)
        return found is not None and found.get("status") == self.status

    def now(self, fleet: Mapping[str, Json]) -> str:
        """Describe the current status."""
        return _current(_condition(fleet, self.type), self.type)


@dataclass(frozen=True, slots=True)
class Value:
    """A JSONPath has this value; ``wanted`` None: it has any value."""

    text: str
    path: Path
    wanted: str | None

    def met(self, fleet: Mapping[str, Json]) -> bool:
        """Whether the fleet meets the condition."""
        found = [value for value in self.path.find(dict(fleet)) if value is not None]
        if self.wanted is None:
            return bool(found)
        return any(value_text(value) == self.wanted for value in found)

    def now(self, fleet: Mapping[str, Json]) -> str:
        """Describe the current value."""
        found = self.path.find(dict(fleet))
        return (
            f"the value is {', '.join(map(value_text, found))}" if found else "it has no such value"
        )


@dataclass(frozen=True, slots=True)
class Existence:
    """The fleet's scale set exists, or does not exist; ``text`` is ``create`` or ``delete``, as in kubectl.

    A fleet that could not be observed meets neither.
    """

    text: str
    exists: bool

    def met(self, fleet: Mapping[str, Json]) -> bool:
        """Whether the fleet meets the condition."""
        return fleet.get("exists") is self.exists

    def now(self, fleet: Mapping[str, Json]) -> str:
        """Describe the current state."""
        if fleet.get("exists") is None:
            return "it is not known whether its scale set exists"
        return f"its scale set {'exists' if fleet.get('exists') else 'does not exist'}"


Goal = Condition | Value | Existence
EXISTENCES = {"create": True, "delete": False}


def parse_goal(text: str) -> Goal:
    """Parse ``create``, ``delete``, ``condition=TYPE[=STATUS]`` or ``jsonpath={PATH}[=VALUE]``.

    Raises ValueError with a message for the user.
    """
    if text in EXISTENCES:
        return Existence(text, EXISTENCES[text])
    found = _JSONPATH.fullmatch(text)
    if found is not None:
        try:
            return Value(text, parse_path(found[1]), found[2])
        except JsonPathError as error:
            raise ValueError(str(error)) from error
    kind, _, rest = text.partition("=")
    if kind != "condition" or not rest:
        raise ValueError(
            f"{text!r} is not one of condition=TYPE[=STATUS], jsonpath={{PATH}}=VALUE, create, delete"
        )
    name, _, status = rest.partition("=")
    known = {one.lower(): one for one in (*TYPES, ACTIVE, LIMITED, *WARNING_TYPES)}
    if name.lower() not in known:
        raise ValueError(f"unknown condition {name!r}; use one of {', '.join(known.values())}")
    if (status or "true").lower() not in _STATUSES:
        raise ValueError(f"the status of a condition is true, false or unknown, not {status!r}")
    return Condition(known[name.lower()], _STATUSES[(status or "true").lower()])


def stalled_reason(goal: Goal, fleet: Mapping[str, Json]) -> str:
    """Return why a fleet is stalled, so that waiting is useless; empty if it is not.

    Also empty if ``goal`` is a condition that a user has to change: the user may be about to do so.
    """
    if isinstance(goal, Condition) and goal.type in _ENDED_BY_USERS:
        return ""
    ready = _condition(fleet, _READY) or {}
    # A rollback is not stalled while it runs, but it leads away from the spec.
    if goal == Condition(_READY, "True") and ready.get("reason") == ROLLED_BACK:
        return f"{ROLLED_BACK}: {ready.get('message')}"
    stalled = _condition(fleet, _STALLED) or {}
    # A suspended fleet is not stalled, but Evenkeel does not make it ready either.
    if stalled.get("status") != "True" and stalled.get("reason") != OBSERVE_ONLY:
        return ""
    # The message of Frozen has the cause, that of Stalled refers to it.
    found = _condition(fleet, _FROZEN if _status(fleet, _FROZEN) == "True" else _STALLED) or {}
    return f"{found.get('reason')}: {found.get('message')}"


def _status(fleet: Mapping[str, Json], name: str) -> Json:
    return (_condition(fleet, name) or {}).get("status")


def _condition(fleet: Mapping[str, Json], name: str) -> Mapping[str, Json] | None:
    conditions = fleet.get("conditions")
    for one in conditions if isinstance(conditions, list | tuple) else ():
        if isinstance(one, dict) and one.get("type") == name:
            return one
    # A fleet has the conditions of early warnings only while they are not false. Its spread is known if it was observed.
    if name in WARNING_TYPES and _status(fleet, "SpreadSatisfied") in {"True", "False"}:
        return {"status": "False", "reason": "NoWarning", "message": "there is no such warning"}
    return None


def _current(condition: Mapping[str, Json] | None, name: str) -> str:
    if condition is None:
        return f"condition {name} is not reported yet"
    status, reason = condition.get("status"), condition.get("reason")
    return f"{name} is {status} ({reason}): {condition.get('message')}"
