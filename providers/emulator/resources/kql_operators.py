"""Runs a query: a table, and operators that each make a new one."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, replace
from functools import cache, partial
from operator import itemgetter
from typing import TYPE_CHECKING, Any

from providers.emulator.resources import kql_rows as sources
from providers.emulator.resources.kql_columns import Column, QueryError, constant
from providers.emulator.resources.kql_expressions import Expressions, Tokens
from providers.emulator.resources.kql_scalars import AGGREGATES, sort_key, text_of

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence

    from providers.emulator.http.emulator import Emulator

_TABLES = {"resources": sources.resources, "resourcecontainers": sources.containers}
_JOINS = ("innerunique", "inner", "leftouter", "fullouter")
# Azure allows three of each in a query, and mv-expand makes 128 rows of one unless a limit is given.
_MOST_JOINS = 3
_EXPANDED_ROWS = 128
_MAX_ROWS = 2_000_000


@dataclass(frozen=True, slots=True)
class Table:
    """Columns and rows.

    Attributes:
        load: Returns the rows. Takes conditions that read only ``type``, by which it may leave out rows.
    """

    columns: Mapping[str, Column]
    load: Callable[[Sequence[Column]], list[Any]]

    def rows(self) -> list[Any]:
        """Compute all rows."""
        return self.load(())


def _table(columns: Mapping[str, Column], rows: list[Any]) -> Table:
    if len(rows) > _MAX_ROWS:
        raise QueryError(f"a step makes more than {_MAX_ROWS} rows")
    return Table(columns, lambda _: rows)


def _of_tuples(names: Sequence[str], rows: list[Any]) -> Table:
    return _table(_by_name([(name, Column(itemgetter(at))) for at, name in enumerate(names)]), rows)


def _by_name(named: Sequence[tuple[str, Column]]) -> dict[str, Column]:
    """Give each column a name of its own, with a number where that is needed."""
    found: dict[str, Column] = {}
    for name, column in named:
        numbered = (f"{name or 'Column'}{number}" for number in range(1, len(named) + 1))
        found[
            name
            if name and name not in found
            else next(one for one in numbered if one not in found)
        ] = column
    return found


def _conjuncts(condition: Column) -> list[Column]:
    return [one for side in condition.conjuncts for one in _conjuncts(side)] or [condition]


class Query:
    """One query over some subscriptions. Its methods raise ``QueryError``."""

    def __init__(self, emulator: Emulator, subscriptions: Sequence[str], text: str) -> None:
        self._emulator, self._subscriptions = emulator, subscriptions
        self._tokens = Tokens(text)
        self._used: defaultdict[str, int] = defaultdict(int)

    def run(self) -> Table:
        """Read all of the query, and return its result."""
        table = self._pipeline()
        self._tokens.take(";")
        if self._tokens.peek():
            raise QueryError(f"'{self._tokens.peek()}' is not supported at this place")
        return table

    def _pipeline(self) -> Table:
        # Without a table, a query reads ``Resources``.
        if self._tokens.peek() in _OPERATORS:
            table = self._operator(self._source("resources"))
        else:
            table = self._source(self._tokens.next())
        while self._tokens.take("|"):
            table = self._operator(table)
        return table

    def _source(self, name: str) -> Table:
        if name.lower() not in _TABLES:
            raise QueryError(
                f"the table '{name}' is not supported, only Resources and ResourceContainers"
            )

        def load(conditions: Sequence[Column]) -> list[Any]:
            @cache
            def is_wanted(kind: str) -> bool:
                return all(one.read(sources.Row(self._emulator, "", kind)) for one in conditions)

            read = partial(_TABLES[name.lower()], self._emulator)
            return [
                row
                for one in self._subscriptions
                for row in read(one, is_wanted)
                if is_wanted(row.kind)
            ]

        return Table(sources.COLUMNS, load)

    def _operator(self, table: Table) -> Table:
        name = self._tokens.next()
        if name not in _OPERATORS:
            raise QueryError(f"the operator '{name}' is not supported")
        self._used[name] += 1
        if name in {"join", "union", "mv-expand"} and self._used[name] > _MOST_JOINS:
            raise QueryError(f"a query can have at most {_MOST_JOINS} of '{name}'")
        return _OPERATORS[name](self, table)

    def _reader(self, table: Table) -> Expressions:
        return Expressions(self._tokens, table.columns, self._emulator.region.clock.now)

    def _named(self, table: Table) -> tuple[str, Column]:
        name, column = self._tokens.assigned(), self._reader(table).expression()
        return name or column.name, column

    def _number(self) -> int:
        found = self._tokens.next()
        if not found.isdecimal() or len(found) > 18:
            raise QueryError(f"'{found}' is not a number of rows")
        return int(found)

    def where(self, table: Table) -> Table:
        """Keep the rows that fulfil a condition."""
        conditions = _conjuncts(self._reader(table).expression())
        on_type = [one for one in conditions if one.uses == {"type"}]

        def load(later: Sequence[Column]) -> list[Any]:
            rows = table.load([*on_type, *later])
            for condition in conditions:
                rows = list(filter(condition.read, rows))
            return rows

        return replace(table, load=load)

    def project(self, table: Table) -> Table:
        """Keep or compute columns."""
        return replace(table, columns=_by_name(self._tokens.listed(lambda: self._named(table))))

    def extend(self, table: Table) -> Table:
        """Add or replace columns."""
        while True:
            name, column = self._named(table)
            kept = {**table.columns, name: column}
            table = replace(table, columns=_by_name(list(kept.items())))
            if not self._tokens.take(","):
                return table

    def project_away(self, table: Table) -> Table:
        """Remove columns."""
        names = {
            self._reader(table).column(one).name for one in self._tokens.listed(self._tokens.name)
        }
        return replace(
            table, columns={name: one for name, one in table.columns.items() if name not in names}
        )

    def project_rename(self, table: Table) -> Table:
        """Rename columns."""
        new = {
            column.name: name for name, column in self._tokens.listed(lambda: self._named(table))
        }
        return replace(
            table,
            columns=_by_name([(new.get(name, name), one) for name, one in table.columns.items()]),
        )

    def order(self, table: Table) -> Table:
        """Sort the rows, by default in descending order."""
        self._tokens.expect("by")
        keys = self._tokens.listed(
            lambda: (self._reader(table).expression(), self._tokens.take("asc", "desc"))
        )
        rows = table.rows()
        for column, direction in reversed(keys):
            rows = sorted(rows, key=partial(_sort_key, column), reverse=direction != "asc")
        return _table(table.columns, rows)

    def top(self, table: Table) -> Table:
        """Sort the rows, and keep the first."""
        count = self._number()
        return _table(table.columns, self.order(table).rows()[:count])

    def limit(self, table: Table) -> Table:
        """Keep the first rows."""
        return _table(table.columns, table.rows()[: self._number()])

    def count(self, table: Table) -> Table:
        """Count the rows."""
        return _of_tuples(["Count"], [(len(table.rows()),)])

    def distinct(self, table: Table) -> Table:
        """Keep each combination of the values of some columns once."""
        return _summary(table, self._tokens.listed(lambda: self._named(table)), [])

    def summarize(self, table: Table) -> Table:
        """Compute values for each group of rows."""
        has_values = self._tokens.peek() != "by"
        aggregates = self._tokens.listed(lambda: self._aggregate(table)) if has_values else []
        keys = self._tokens.listed(lambda: self._named(table)) if self._tokens.take("by") else []
        return _summary(table, keys, aggregates)

    def _aggregate(self, table: Table) -> tuple[str, Callable[[list[Any]], object]]:
        name, function = self._tokens.assigned(), self._tokens.next()
        if function != "count" and function not in AGGREGATES:
            raise QueryError(f"the aggregation '{function}' is not supported")
        self._tokens.expect("(")
        column = (
            constant(1)
            if self._tokens.peek() == ")" and function == "count"
            else self._reader(table).expression()
        )
        self._tokens.expect(")")
        if function == "count":
            return name or f"count_{column.name}", lambda rows: sum(
                column.read(row) is not None for row in rows
            )
        prefix, compute = AGGREGATES[function]
        return name or f"{prefix}_{column.name}", lambda rows: compute(list(map(column.read, rows)))

    def expand(self, table: Table) -> Table:
        """Make a row for each element of an array, or each property of an object."""
        name, column = self._named(table)
        most = self._number() if self._tokens.take("limit") else _EXPANDED_ROWS
        rows = [(row, one) for row in table.rows() for one in _elements(column.read(row))[:most]]
        kept = {key: one.through(itemgetter(0)) for key, one in table.columns.items()}
        return _table(_by_name(list((kept | {name: Column(itemgetter(1))}).items())), rows)

    def _other(self) -> Table:
        if not self._tokens.take("("):
            return self._source(self._tokens.next())
        found = self._pipeline()
        self._tokens.expect(")")
        return found

    def union(self, table: Table) -> Table:
        """Add the rows of another table."""
        other = self._other()
        names = list({**table.columns, **other.columns})
        rows = [(one.columns, row) for one in (table, other) for row in one.rows()]
        return _table({name: Column(partial(_of_either, name)) for name in names}, rows)

    def join(self, table: Table) -> Table:
        """Combine each row with the rows of another table that have the same keys."""
        kind = self._tokens.next() if self._tokens.assigned() == "kind" else _JOINS[0]
        if kind not in _JOINS:
            raise QueryError(f"the join '{kind}' is not supported, only {', '.join(_JOINS)}")
        other = self._other()
        self._tokens.expect("on")
        keys = self._tokens.listed(lambda: self._join_key(table, other))
        left = _groups(table.rows(), [one for one, _ in keys])
        right = _groups(other.rows(), [one for _, one in keys])
        if sum(len(rows) * len(right.get(key, ())) for key, rows in left.items()) > _MAX_ROWS:
            raise QueryError(f"a join makes more than {_MAX_ROWS} rows")
        columns = [
            (name, one.through(itemgetter(side)))
            for side, each in enumerate((table, other))
            for name, one in each.columns.items()
        ]
        return _table(_by_name(columns), list(_pairs(left, right, kind)))

    def _join_key(self, table: Table, other: Table) -> tuple[Column, Column]:
        if self._tokens.peek() not in {"$left", "$right"}:
            name = self._tokens.name()
            return self._reader(table).column(name), self._reader(other).column(name)
        names = {}
        for following in ("==", ""):
            side = self._tokens.next()
            self._tokens.expect(".")
            names[side] = self._tokens.name()
            if following:
                self._tokens.expect(following)
        return self._reader(table).column(names.get("$left", "")), self._reader(other).column(
            names.get("$right", "")
        )


def _sort_key(column: Column, row: object) -> tuple[int, Any]:
    return sort_key(column.read(row))


def _of_either(name: str, row: tuple[Mapping[str, Column], object]) -> object:
    return row[0][name].read(row[1]) if name in row[0] else None


def _elements(value: object) -> list[object]:
    if isinstance(value, dict):
        return [{name: inner} for name, inner in value.items()]
    return value if isinstance(value, list) else [value]


def _groups(rows: list[Any], keys: Sequence[Column]) -> dict[tuple[str, ...], list[Any]]:
    found: dict[tuple[str, ...], list[Any]] = {} if keys else {(): []}
    reads = [one.read for one in keys]
    for row in rows:
        found.setdefault(tuple([text_of(read(row)) for read in reads]), []).append(row)
    return found


def _summary(
    table: Table,
    keys: Sequence[tuple[str, Column]],
    aggregates: Sequence[tuple[str, Callable[[list[Any]], object]]],
) -> Table:
    rows = [
        (*(one.read(group[0]) for _, one in keys), *(compute(group) for _, compute in aggregates))
        for group in _groups(table.rows(), [one for _, one in keys]).values()
    ]
    return _of_tuples([name for name, _ in (*keys, *aggregates)], rows)


def _pairs(
    left: Mapping[tuple[str, ...], list[Any]], right: Mapping[tuple[str, ...], list[Any]], kind: str
) -> Iterator[tuple[Any, Any]]:
    unmatched = [None] if kind.endswith("outer") else []
    for key, rows in left.items():
        for row in rows[:1] if kind == "innerunique" else rows:
            yield from ((row, other) for other in right.get(key, unmatched))
    if kind == "fullouter":
        yield from ((None, row) for key, rows in right.items() if key not in left for row in rows)


_OPERATORS: dict[str, Callable[[Query, Table], Table]] = {
    "count": Query.count,
    "distinct": Query.distinct,
    "extend": Query.extend,
    "join": Query.join,
    "limit": Query.limit,
    "mv-expand": Query.expand,
    "mvexpand": Query.expand,
    "order": Query.order,
    "project": Query.project,
    "project-away": Query.project_away,
    "project-rename": Query.project_rename,
    "sort": Query.order,
    "summarize": Query.summarize,
    "take": Query.limit,
    "top": Query.top,
    "union": Query.union,
    "where": Query.where,
}
