"""Splits a query into tokens, and compiles its expressions to columns."""

from __future__ import annotations

import re
from dataclasses import replace
from datetime import timedelta
from functools import partial
from typing import TYPE_CHECKING

from providers.emulator.resources.kql_columns import (
    Column,
    QueryError,
    combined,
    computed,
    constant,
    part_of,
)
from providers.emulator.resources.kql_scalars import ARITHMETIC, COMPARISONS, FUNCTIONS

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping
    from datetime import datetime
    from typing import TypeVar

    T = TypeVar("T")

_TOKEN = re.compile(
    r"""//[^\n]*|@'[^']*'|@"[^"]*"|'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*"|datetime\([^)]*\)"""
    r"|project-[a-z]+|mv-expand|!?in~|[!$]?[A-Za-z_]\w*|[0-9]+(?:\.[0-9]+)?[a-z]*|[=!]~|[=!<>]=|\S"
)
_NUMBER = re.compile(r"([0-9]{1,18}(?:\.[0-9]+)?)(d|h|m|s|)")
_SECONDS = {"d": 86_400, "h": 3600, "m": 60, "s": 1}
_BOOLEANS = {"true": True, "false": False}
_ESCAPED = {"n": "\n", "t": "\t"}
_WITH_LIST = frozenset({"in", "!in", "in~", "!in~", "has_any"})


class Tokens:
    """Reads a query from left to right. Its methods raise ``QueryError``."""

    def __init__(self, text: str) -> None:
        self._tokens: list[str] = [one for one in _TOKEN.findall(text) if not one.startswith("//")]
        self._at = 0

    def peek(self, ahead: int = 0) -> str:
        """A following token; empty at the end."""
        return "".join(self._tokens[self._at + ahead : self._at + ahead + 1])

    def next(self) -> str:
        """Take the next token."""
        if not self.peek():
            raise QueryError("the query ends too early")
        self._at += 1
        return self._tokens[self._at - 1]

    def take(self, *wanted: str) -> str:
        """Take the next token if it is one of these; otherwise return an empty text."""
        return self.next() if self.peek() in wanted else ""

    def expect(self, wanted: str) -> None:
        """Take a token that must follow."""
        if (found := self.next()) != wanted:
            raise QueryError(f"'{wanted}' is expected instead of '{found}'")

    def name(self) -> str:
        """Take the name of a column, which can be quoted: ``['my name']``."""
        if self.take("["):
            found = _string(self.next())
            self.expect("]")
            return found
        if not (found := self.next()).isidentifier():
            raise QueryError(f"a name is expected instead of '{found}'")
        return found

    def assigned(self) -> str:
        """Take ``name =`` and return the name; an empty text if something else follows."""
        if self.peek(3 if self.peek() == "[" else 1) != "=":
            return ""
        found = self.name()
        self.next()
        return found

    def listed(self, one: Callable[[], T]) -> list[T]:
        """Read one or more things with commas between them."""
        found = [one()]
        while self.take(","):
            found.append(one())
        return found


def _string(token: str) -> str:
    if len(token) < 2 or token[-1] not in "'\"":
        raise QueryError(f"a string is expected instead of '{token}'")
    if token.startswith("@"):
        return token[2:-1]
    return re.sub(r"\\(.)", lambda found: _ESCAPED.get(found[1], found[1]), token[1:-1])


class Expressions:
    """Compiles expressions over these columns. Its methods raise ``QueryError``."""

    def __init__(self, tokens: Tokens, columns: Mapping[str, Column], now: datetime) -> None:
        self._tokens, self._columns, self._now = tokens, columns, now

    def column(self, name: str) -> Column:
        """A column by its name, which is case-sensitive."""
        if name not in self._columns:
            raise QueryError(
                f"there is no column '{name}'; the columns are {', '.join(self._columns)}"
            )
        return replace(self._columns[name], name=name)

    def expression(self) -> Column:
        """Read an expression."""
        found = self._conjunction()
        while self._tokens.take("or"):
            found = _either(found, self._conjunction())
        return found

    def _conjunction(self) -> Column:
        found = self._comparison()
        while self._tokens.take("and"):
            found = _both(found, self._comparison())
        return found

    def _comparison(self) -> Column:
        left = self._terms(("+", "-"), self._product)
        sign = self._tokens.take(*COMPARISONS)
        if not sign:
            return left
        if sign == "matches":
            self._tokens.expect("regex")
        if sign in _WITH_LIST:
            return computed(
                COMPARISONS[sign], left, computed(lambda *given: given, *self._arguments())
            )
        right, test = self._terms(("+", "-"), self._product), COMPARISONS[sign]
        first, second = left.read, right.read
        return combined(lambda row: test(first(row), second(row)), left, right)

    def _product(self) -> Column:
        return self._terms(("*", "/", "%"), self._member)

    def _terms(self, signs: tuple[str, ...], term: Callable[[], Column]) -> Column:
        found = term()
        while sign := self._tokens.take(*signs):
            found = computed(ARITHMETIC[sign], found, term())
        return found

    def _member(self) -> Column:
        if self._tokens.take("-"):
            return computed(ARITHMETIC["*"], constant(-1), self._member())
        found = self._primary()
        while mark := self._tokens.take(".", "["):
            if mark == ".":
                found = found.at(self._tokens.name())
                continue
            is_literal, key = (
                self._tokens.peek(1) == "]" and not self._tokens.peek().isidentifier(),
                self.expression(),
            )
            found = found.at(key.read(None)) if is_literal else computed(part_of, found, key)
            self._tokens.expect("]")
        return found

    def _primary(self) -> Column:
        following = self._tokens.peek()
        if self._tokens.take("("):
            found = self.expression()
            self._tokens.expect(")")
            return found
        if following != "[" and (not following.isidentifier() or following in _BOOLEANS):
            return constant(_literal(self._tokens.next()))
        name = self._tokens.name()
        return self._call(name) if self._tokens.peek() == "(" else self.column(name)

    def _arguments(self) -> list[Column]:
        self._tokens.expect("(")
        found = [] if self._tokens.peek() == ")" else self._tokens.listed(self.expression)
        self._tokens.expect(")")
        return found

    def _call(self, name: str) -> Column:
        with_time: dict[str, tuple[int, int, Callable[..., object]]] = {
            "now": (0, 0, lambda: self._now),
            "ago": (1, 1, partial(ARITHMETIC["-"], self._now)),
        }
        functions = FUNCTIONS | with_time
        if name not in functions:
            raise QueryError(f"the function '{name}' is not supported")
        (least, most, function), given = functions[name], self._arguments()
        if not least <= len(given) <= most:
            raise QueryError(f"the function '{name}' does not take {len(given)} arguments")
        # A conversion keeps the name of its column.
        return computed(function, *given, name=given[0].name if name.startswith("to") else "")


def _literal(token: str) -> object:
    if number := _NUMBER.fullmatch(token):
        if number[2]:
            return timedelta(seconds=min(float(number[1]) * _SECONDS[number[2]], 1e12))
        return float(number[1]) if "." in token else int(token)
    if token.startswith("datetime("):
        return FUNCTIONS["todatetime"][2](token[9:-1].strip(" '\""))
    if token in _BOOLEANS:
        return _BOOLEANS[token]
    if token[-1] not in "'\"":
        raise QueryError(f"a value is expected instead of '{token}'")
    return _string(token)


def _either(left: Column, right: Column) -> Column:
    first, second = left.read, right.read
    return combined(lambda row: bool(first(row) or second(row)), left, right)


def _both(left: Column, right: Column) -> Column:
    first, second = left.read, right.read
    found = combined(lambda row: bool(first(row) and second(row)), left, right)
    return replace(found, conjuncts=(left, right))
