"""The formats of ``-o``: simple ones such as ``json``, and kubectl's ``jsonpath=`` and ``custom-columns=``."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

import click

from controller.formats.jsonpath import parse_path, parse_template

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.formats.jsonpath import Path, Template

JSONPATH = "jsonpath"
COLUMNS = "custom-columns"
_ALIASES = {"table": "text"}


@dataclass(frozen=True, slots=True)
class Form:
    """A parsed format. ``template`` belongs to ``jsonpath=``, ``columns`` to ``custom-columns=``."""

    word: str
    template: Template | None = None
    columns: tuple[tuple[str, Path], ...] = ()


if TYPE_CHECKING:
    _FormParameter = click.ParamType[Form]
else:
    # Generic only for the type checker: click 8.2 does not support it at run time.
    _FormParameter = click.ParamType


class FormType(_FormParameter):
    """Parses the value of ``-o`` with its template, so that an error in a template is a usage error."""

    name = "form"

    def __init__(self, words: Sequence[str], *, columns: bool = False) -> None:
        self._words = tuple(words)
        self._columns = columns

    @property
    def words(self) -> str:
        """All formats, for the help text."""
        *most, last = self._names()
        return f"{', '.join(most)} or {last}"

    def convert(
        self, value: object, param: click.Parameter | None, ctx: click.Context | None
    ) -> Form:
        """Parse one value."""
        if isinstance(value, Form):
            return value
        word, _, argument = str(value).partition("=")
        try:
            if word == JSONPATH:
                return Form(word, template=_template(argument))
            if word == COLUMNS and self._columns:
                return Form(word, columns=_columns(argument))
        except ValueError as error:
            self.fail(str(error), param, ctx)
        word = _ALIASES.get(word, word)
        if word not in self._words or argument:
            self.fail(f"{str(value)!r} is not one of {self.words}", param, ctx)
        return Form(word)

    def _names(self) -> list[str]:
        more = [f"{JSONPATH}=TEMPLATE", *([f"{COLUMNS}=SPEC"] if self._columns else [])]
        return [*self._words, *more]


def _template(text: str) -> Template:
    return parse_template(text)


def _columns(text: str) -> tuple[tuple[str, Path], ...]:
    columns = []
    for one in text.split(","):
        header, _, path = one.partition(":")
        if not header or not path:
            raise ValueError(f"`{one}` is not a column such as NAME:.name")
        columns.append((header, parse_path(path.strip().strip("{}"))))
    return tuple(columns)
