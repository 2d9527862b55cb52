"""Writes a spec as YAML with comments. No value can end its string, and no comment can end its line."""

from __future__ import annotations

import json
import re
from collections import defaultdict
from collections.abc import Mapping
from decimal import Decimal
from typing import TYPE_CHECKING

from controller.formats.redact import redact_text
from controller.spec.yaml.text import INVISIBLE

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

type Path = tuple[str | int, ...]
type Comment = tuple[Path, str]
type Line = tuple[str, Path]
"""A line of text, and the field that it belongs to."""

_WIDTH = 110
_PLAIN = re.compile(r"[A-Za-z/][A-Za-z0-9_./-]*")
_NO_TEXT = frozenset({"true", "false", "null", "yes", "no", "on", "off", "y", "n"})
_WORD = re.compile(r'(?:"(?:[^"\\]|\\.)*"|`[^`]*`|\S)+')
"""Quoted values and commands stay on one line. So no text from Azure begins a comment, where editors read directives."""
_END = -1
"""In a path: after the last field of a mapping."""


def yaml_lines(document: Mapping[str, object], comments: Iterable[Comment]) -> list[Line]:
    """Return the lines of a document. A comment is above its field, or last in the mapping that lacks the field."""
    placed: defaultdict[Path, list[str]] = defaultdict(list)
    for path, comment in comments:
        placed[_place(document, path)].append(comment)
    return [*_comments(placed, (), ""), *_mapping(document, (), "", placed)]


def scalar(value: object) -> str:
    """Return a value on one line, so that YAML 1.1 and 1.2 read the same."""
    if isinstance(value, float):
        # YAML 1.1 reads 1e-05 as text.
        return format(Decimal(repr(value)), "f")
    if not isinstance(value, str):
        return json.dumps(value)
    is_plain = _PLAIN.fullmatch(value) and value.lower() not in _NO_TEXT
    return value if is_plain else quoted(value)


def quoted(value: str) -> str:
    """Return a text in double quotes, with escapes for all that cannot be seen."""
    return '"' + visible(value.replace("\\", "\\\\").replace('"', '\\"')) + '"'


def visible(value: str) -> str:
    """Replace line ends and characters that cannot be seen by escapes."""
    return "".join(
        one if one.isprintable() and not INVISIBLE.match(one) else _escape(one) for one in value
    )


def _escape(character: str) -> str:
    code = ord(character)
    named = {"\n": "\\n", "\t": "\\t", "\r": "\\r"}
    return named.get(character) or (f"\\u{code:04x}" if code <= 0xFFFF else f"\\U{code:08x}")


def _place(document: object, path: Path) -> Path:
    for depth, step in enumerate(path):
        if isinstance(document, Mapping) and step in document:  # noqa: SIM114 -- two types
            document = document[step]
        elif isinstance(document, list) and isinstance(step, int) and step < len(document):
            document = document[step]
        else:
            is_open = isinstance(document, Mapping) and bool(document)
            return (*path[:depth], _END) if is_open else path[:depth]
    return path


def _comments(placed: Mapping[Path, list[str]], path: Path, indent: str) -> Iterator[Line]:
    for comment in placed.get(path, ()):
        line = f"{indent}#"
        for count, word in enumerate(_WORD.findall(visible(redact_text(comment)))):
            if count and len(line) + len(word) >= _WIDTH:
                yield line, path
                line = f"{indent}#  "
            line += f" {word}"
        yield line, path


def _mapping(
    fields: Mapping[str, object], path: Path, indent: str, placed: Mapping[Path, list[str]]
) -> Iterator[Line]:
    for name, value in fields.items():
        here, start = (*path, name), f"{indent}{scalar(name)}:"
        yield from _comments(placed, here, indent)
        short = _one_line(value, _WIDTH - len(start))
        if short is not None:
            yield f"{start} {short}", here
        else:
            yield start, here
            yield from _block(value, here, f"{indent}  ", placed)
    yield from _comments(placed, (*path, _END), indent)


def _block(
    value: object, path: Path, indent: str, placed: Mapping[Path, list[str]]
) -> Iterator[Line]:
    if isinstance(value, Mapping):
        yield from _mapping(value, path, indent, placed)
        return
    for index, entry in enumerate(value if isinstance(value, list) else ()):
        here = (*path, index)
        yield from _comments(placed, here, indent)
        short = _one_line(entry, _WIDTH - len(indent))
        if short is not None:
            yield f"{indent}- {short}", here
            continue
        lines = list(_block(entry, here, f"{indent}  ", placed))
        first = next(at for at, (line, _) in enumerate(lines) if line.lstrip()[0] != "#")
        lines[first] = f"{indent}- {lines[first][0][len(indent) + 2 :]}", lines[first][1]
        yield from lines


def _one_line(value: object, room: int) -> str | None:
    """Return a scalar, an empty mapping or a short list of names; None for what needs a block."""
    if isinstance(value, Mapping):
        return None if value else "{}"
    if not isinstance(value, list):
        return scalar(value)
    if any(isinstance(one, Mapping | list) for one in value):
        return None
    line = f"[{', '.join(map(scalar, value))}]"
    return line if len(line) < room or not value else None
