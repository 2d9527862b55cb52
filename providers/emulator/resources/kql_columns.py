"""Columns, which compute their value from a row only when it is needed.

``project`` and ``extend`` make new columns and leave the rows as they are. So a query reads only what its conditions
and its one page of results need.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Callable

_MAX_COST = 2000


class QueryError(Exception):
    """A query is invalid or not supported. The text says why."""


@dataclass(frozen=True, slots=True)
class Column:
    """A value for each row.

    Attributes:
        name: Its name in a result, if the query gives it none.
        child: Makes the column of a property, if there is a faster way than to read all of this one.
        uses: The columns of the source table that it reads.
        conjuncts: The two sides, if it is an ``and``.
        cost: The number of its operations.
    """

    read: Callable[[Any], Any]
    name: str = ""
    child: Callable[[str | int], Column] | None = None
    uses: frozenset[str] = frozenset()
    conjuncts: tuple[Column, ...] = ()
    cost: int = 1

    def at(self, key: str | int) -> Column:
        """The column of a property or element."""
        if self.child is not None:
            return self.child(key)
        return computed(lambda value: part_of(value, key), self, name=f"{self.name}_{key}")

    def through(self, pick: Callable[[Any], Any]) -> Column:
        """This column for rows that contain the former ones; ``pick`` returns the former row, or None."""
        read = self.read
        return Column(
            lambda row: None if (inner := pick(row)) is None else read(inner),
            self.name,
            lambda key: self.at(key).through(pick),
            cost=self.cost + 1,
        )


def constant(value: object) -> Column:
    """A column with the same value in each row."""
    return Column(lambda _: value)


def computed(function: Callable[..., object], *arguments: Column, name: str = "") -> Column:
    """A column that applies a function to the values of others."""
    reads = [one.read for one in arguments]
    if len(reads) == 1:
        first = reads[0]
        return combined(lambda row: function(first(row)), *arguments, name=name)
    return combined(lambda row: function(*[read(row) for read in reads]), *arguments, name=name)


def combined(read: Callable[[Any], Any], *arguments: Column, name: str = "") -> Column:
    """A column that reads others. Raises ``QueryError`` if it would take too long."""
    cost = 1 + sum(one.cost for one in arguments)
    if cost > _MAX_COST:
        raise QueryError(f"a column needs more than {_MAX_COST} operations")
    return Column(read, name, uses=frozenset().union(*(one.uses for one in arguments)), cost=cost)


def part_of(value: object, key: object) -> object:
    """A property, whose name is case-sensitive, or an element; None if there is none."""
    if isinstance(value, dict):
        return value.get(key) if isinstance(key, str) else None
    if isinstance(value, list) and isinstance(key, int) and -len(value) <= key < len(value):
        return value[key]
    return None
