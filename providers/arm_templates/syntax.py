"""Parses expressions of ARM templates, such as ``[concat('web', copyIndex())]``.

Grammar: a string in single quotes (quotes inside are doubled), a number, or a function call, followed by any number
of ``.name`` and ``[index]``. The template's own functions have a namespace: ``contoso.uniqueName('a')``. A text
that begins with ``[[`` is not an expression; one bracket is removed.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from functools import lru_cache

from providers.arm_templates.errors import TemplateError

_TOKEN = re.compile(
    r"\s*(?:(?P<text>'(?:[^']|'')*')|(?P<number>-?[0-9]{1,19})|(?P<name>[A-Za-z_$][\w$]*)|(?P<mark>[()\[\],.]))"
)
# More than templates need, and far below the interpreter's recursion limit.
_MAX_DEPTH = 100
# Azure's limit.
_MAX_LENGTH = 24_576


@dataclass(frozen=True, slots=True)
class Literal:
    """A string or number."""

    value: str | int


@dataclass(frozen=True, slots=True)
class Call:
    """A function call, with the name as in the template."""

    name: str
    arguments: tuple[Node, ...]


@dataclass(frozen=True, slots=True)
class Member:
    """A property (after a dot) or an element (in brackets)."""

    base: Node
    key: Node


Node = Literal | Call | Member


def parse_expression(text: object) -> Node | None:
    """Parse an expression; None if the text is not an expression. Raises ``TemplateError`` if it is invalid."""
    if not isinstance(text, str) or not text.startswith("[") or not text.endswith("]"):
        return None
    if text.startswith("[["):
        return Literal(text[1:])
    return _parsed(text)


@lru_cache(maxsize=1024)
def _parsed(text: str) -> Node:
    if len(text) > _MAX_LENGTH:
        raise invalid_expression(text[1:80], f"it has more than {_MAX_LENGTH} characters")
    reader = _Reader(text[1:-1])
    node = reader.value(0)
    if not reader.at_end():
        raise invalid_expression(text[1:-1], "there is text after its end")
    return node


def invalid_expression(text: str, why: str) -> TemplateError:
    """The expression or template is invalid."""
    return TemplateError(
        f"Unable to process template language expressions in '{text}': '{why}.'. Please see "
        "https://aka.ms/arm-functions for usage details."
    )


class _Reader:
    """Parses one expression from left to right."""

    def __init__(self, text: str) -> None:
        self._text = text
        self._tokens = self._split(text)
        self._at = 0

    def value(self, depth: int) -> Node:
        if depth > _MAX_DEPTH:
            raise invalid_expression(self._text[:80], f"it has more than {_MAX_DEPTH} levels")
        kind, text_token = self._next()
        if kind == "text":
            node: Node = Literal(text_token[1:-1].replace("''", "'"))
        elif kind == "number":
            node = Literal(int(text_token))
        elif kind == "name":
            node = self._call(text_token, depth)
        else:
            raise invalid_expression(self._text, f"a value is expected instead of '{text_token}'")
        return self._members(node, depth)

    def at_end(self) -> bool:
        return self._at >= len(self._tokens)

    def _call(self, name: str, depth: int) -> Call:
        while self._peek() == ".":
            name += self._next()[1] + self._next()[1]
        self._expect("(")
        arguments: list[Node] = []
        while self._peek() != ")":
            if arguments:
                self._expect(",")
            arguments.append(self.value(depth + 1))
        self._expect(")")
        return Call(name, tuple(arguments))

    def _members(self, node: Node, depth: int) -> Node:
        while self._peek() in {".", "["}:
            if self._next()[1] == ".":
                kind, text_token = self._next()
                if kind != "name":
                    raise invalid_expression(
                        self._text, f"a name is expected instead of '{text_token}'"
                    )
                node = Member(node, Literal(text_token))
            else:
                node = Member(node, self.value(depth + 1))
                self._expect("]")
        return node

    def _expect(self, mark: str) -> None:
        actual = self._next()[1]
        if actual != mark:
            raise invalid_expression(self._text, f"'{mark}' is expected instead of '{actual}'")

    def _peek(self) -> str:
        return "" if self.at_end() else self._tokens[self._at][1]

    def _next(self) -> tuple[str, str]:
        if self.at_end():
            raise invalid_expression(self._text, "it ends too early")
        self._at += 1
        return self._tokens[self._at - 1]

    @staticmethod
    def _split(text: str) -> list[tuple[str, str]]:
        tokens: list[tuple[str, str]] = []
        at, end = 0, len(text.rstrip())
        while at < end:
            found = _TOKEN.match(text, at)
            if found is None or found.lastgroup is None:
                raise invalid_expression(text, f"'{text[at]}' is not allowed here")
            tokens.append((found.lastgroup, found[found.lastgroup]))
            at = found.end()
        return tokens
