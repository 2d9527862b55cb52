"""Explain syntax errors of libyaml and PyYAML."""

from __future__ import annotations

from typing import TYPE_CHECKING

import yaml

from controller.spec.diagnostic import Span
from controller.spec.error_codes import Code
from controller.spec.yaml.look_alikes import look_alike_near
from controller.spec.yaml.source import Problem
from controller.spec.yaml.text import split_lines

if TYPE_CHECKING:
    from collections.abc import Sequence

_REMEDIES: Sequence[tuple[str, str]] = (
    ("mapping values are not allowed", "quote values that contain `: `, or check the indentation"),
    ("did not find expected key", "check the indentation of this line and the one before it"),
    ("expected <block end>", "check the indentation of this line and the one before it"),
    ("did not find expected '-' indicator", "start each list entry with `- `"),
    (
        "did not find expected ',' or",
        "close the bracket or brace, or add a comma between the entries",
    ),
    ("expected ',' or", "close the bracket or brace, or add a comma between the entries"),
    ("<document start>", "remove it, or add a line with `---` before the next document"),
    ("found unexpected end of stream", "add the closing quote"),
    ("while scanning a quoted scalar", "add the closing quote"),
    ("could not find expected ':'", "add a colon and a space after the key"),
    ("found unknown escape character", "use single quotes, or double the backslash"),
    ("cannot start any token", "quote the value"),
)


def explain(error: yaml.YAMLError, text: str) -> Problem:
    """Convert a parser error to a problem at its position in ``text``."""
    lines = split_lines(text)
    if not isinstance(error, yaml.MarkedYAMLError):
        return Problem(Code.YAML_SYNTAX, "the text is not valid YAML", Span(1, 1, 2))
    unfinished_key = "could not find expected ':'" in (error.problem or "")
    mark = (unfinished_key and error.context_mark) or error.problem_mark or error.context_mark
    if mark is None:
        return Problem(Code.YAML_SYNTAX, "the text is not valid YAML", Span(1, 1, 2))
    line, column = mark.line + 1, mark.column + 1
    while line > 1 and (line > len(lines) or not lines[line - 1].strip()):
        line -= 1
        column = len(lines[line - 1].rstrip()) + 1 if line <= len(lines) else 1
    parser_message = " ".join(part for part in (error.problem, error.context) if part)
    on_line = lines[line - 1] if line <= len(lines) else ""
    return Problem(
        Code.YAML_SYNTAX,
        _sentence(error),
        Span(line, column, column + 1),
        help=look_alike_near(lines, line) or _remedy(parser_message, on_line),
    )


def _sentence(error: yaml.MarkedYAMLError) -> str:
    parser_message = error.problem or "unexpected text"
    first_line = error.context_mark.line if error.context_mark is not None else None
    last_line = error.problem_mark.line if error.problem_mark is not None else None
    unfinished_key = "simple key" in (error.context or "")
    if error.context and first_line is not None and first_line != last_line and not unfinished_key:
        return (
            f"invalid YAML: {parser_message} ({error.context} that starts at line {first_line + 1})"
        )
    return f"invalid YAML: {parser_message}"


def _remedy(parser_message: str, line: str) -> str:
    indentation = line[: len(line) - len(line.lstrip())]
    if "\t" in indentation or "'\\t'" in parser_message:
        return "indent with spaces; YAML does not allow tabs"
    for fragment, remedy in _REMEDIES:
        if fragment in parser_message:
            return remedy
    return "check the quotes, brackets and indentation around this position"
