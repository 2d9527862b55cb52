"""Finds the handler of a request. Each service has a table of routes; ``services`` combines them.

In a pattern, each ``{name}`` matches one segment of the path; ``{+scope}`` at the start matches any number. As in
ARM, case is ignored and double slashes count as one.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from providers.emulator.http.errors import ArmError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Reply, Request
    from providers.simulated.world.scenario import Call

    type Handler = Callable[[Emulator, Request], Reply]

_SCOPE = "{+scope}"
_ANY = "/"
"""Stands for a ``{name}`` in the tree. No segment has this text."""


@dataclass(frozen=True, slots=True)
class Route:
    """A request that the emulator supports.

    Attributes:
        policies: The rate limits that it counts against.
        call: The call of the scenario's faults that it counts as.
        anonymous: Whether it needs neither a token nor an api-version.
    """

    method: str
    pattern: str
    handler: Handler
    policies: tuple[str, ...] = ()
    call: Call | None = None
    anonymous: bool = False


@dataclass(slots=True)
class _Node:
    """A node in a tree of patterns: what can follow a segment, and the routes that end with it, with their numbers."""

    following: dict[str, _Node] = field(default_factory=dict)
    routes: list[tuple[int, tuple[str, ...], Route]] = field(default_factory=list)


class Router:
    """Finds the route of a request."""

    def __init__(self, routes: Iterable[Route]) -> None:
        self._plain = _Node()
        self._scoped: list[tuple[tuple[str, ...], Route]] = []
        self.routes = tuple(routes)
        self.namespaces: set[str] = set()
        for number, route in enumerate(self.routes):
            parts = segments(route.pattern)
            self.namespaces |= {part.lower() for part in parts if part.startswith("Microsoft.")}
            pattern = tuple(part if part.startswith("{") else part.lower() for part in parts)
            if parts[0] == _SCOPE:
                self._scoped.append((pattern[1:], route))
                continue
            node = self._plain
            for part in pattern:
                node = node.following.setdefault(_ANY if part.startswith("{") else part, _Node())
            node.routes.append((number, pattern, route))

    def find(self, method: str, path: str) -> tuple[Route, dict[str, str]] | None:
        """The route and the named parts of the path; None if no route has this path.

        Raises ``ArmError`` (405) if the path exists only for other methods.
        """
        parts = segments(path)
        nodes = [self._plain]
        for part in segments(path.lower()):
            nodes = [
                node.following[key]
                for node in nodes
                for key in (part, _ANY)
                if key in node.following
            ]
        matching = sorted(one for node in nodes for one in node.routes)
        found = [(route, _named(pattern, parts)) for _, pattern, route in matching]
        found = found or list(self._found_in_scope(parts))
        for route, params in found:
            if route.method == method:
                return route, params
        if found:
            text = f"The requested resource does not support http method '{method}'."
            raise ArmError(405, "HttpMethodNotSupported", text, gateway=True)
        return None

    def _found_in_scope(self, parts: tuple[str, ...]) -> Iterable[tuple[Route, dict[str, str]]]:
        for pattern, route in self._scoped:
            head, tail = parts[: -len(pattern)], parts[-len(pattern) :]
            if _matches(pattern, tuple(part.lower() for part in tail)):
                params = _named(pattern, tail)
                yield route, params | {"scope": f"/{'/'.join(head)}" if head else ""}


def segments(path: str) -> tuple[str, ...]:
    """The segments of a path, without empty ones."""
    return tuple(part for part in path.split("/") if part)


def _matches(pattern: tuple[str, ...], lowered: tuple[str, ...]) -> bool:
    """Whether a path in lower case matches a pattern."""
    return len(pattern) == len(lowered) and all(
        wanted == part or wanted.startswith("{")
        for wanted, part in zip(pattern, lowered, strict=True)
    )


def _named(pattern: tuple[str, ...], parts: tuple[str, ...]) -> dict[str, str]:
    """The named parts of a path, in the client's case."""
    return {
        wanted[1:-1]: part
        for wanted, part in zip(pattern, parts, strict=True)
        if wanted.startswith("{")
    }
