"""Change one value in the text of a spec file. All other bytes stay as they are."""

from __future__ import annotations

import json
import re
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

import yaml

from controller.spec.yaml.nodes import format_path, to_python
from controller.spec.yaml.source import LINE_BREAK, Problem
from controller.spec.yaml.spaces import with_plain_spaces
from controller.spec.yaml.syntax import best_loader, compose
from controller.spec.yaml.text import decode
from providers.encodings import encoding_of

if TYPE_CHECKING:
    from controller.spec.yaml.nodes import Path

type Value = bool | int | str | None
"""The new value; None removes the field."""

_LINE_START = re.compile("(?:^|\r\n|\r|\n)\ufeff*")
_SURROGATE = re.compile(r"\\u[dD][89a-fA-F][0-9a-fA-F]{2}")
_PLAIN = re.compile(r"(?!(?i:true|false|null|yes|no|on|off|y|n)$)[A-Za-z][\w./-]*", re.ASCII)
"""Text that needs no quotes, also for tools that use YAML 1.1."""
_BY_HAND = "edit the file by hand"


class EditError(Exception):
    """A spec file cannot be edited, and was not changed. ``hint`` says what to do."""

    def __init__(self, message: str, hint: str = "") -> None:
        super().__init__(message)
        self.message = message
        self.hint = hint


@dataclass(slots=True)
class _Node:
    """A value between two offsets in the text. The children of a mapping are its keys and values in turn."""

    event: yaml.Event
    start: int
    end: int
    children: list[_Node] = field(default_factory=list)

    @property
    def is_flow(self) -> bool:
        return bool(getattr(self.event, "flow_style", False))

    @property
    def style(self) -> str:
        return getattr(self.event, "style", None) or ""

    def index_of(self, step: str | int) -> int | None:
        """Return which child is the value at ``step``; None if there is none."""
        if isinstance(self.event, yaml.SequenceStartEvent):
            return step if isinstance(step, int) and 0 <= step < len(self.children) else None
        names = [getattr(key.event, "value", None) for key in self.children[::2]]
        return 2 * names.index(step) + 1 if step in names else None


def set_value(content: bytes, line: int, path: Path, value: Value) -> bytes:
    """Return a spec file in which the document at ``line`` has ``value`` at ``path``. Raises ``EditError``.

    Mappings that are missing on the path are added, and one that loses its last field is removed.
    The result is parsed again to prove that nothing else has changed.
    """
    wanted = _documents(content)
    number = max((at for at, (start, _) in enumerate(wanted) if start <= line), default=0)
    encoding, mark = encoding_of(content)
    text = content[mark:].decode(encoding)
    roots = _parse(with_plain_spaces(text))
    if not roots:
        raise EditError("the file contains no document", _BY_HAND)
    edited = content[:mark] + _edited(text, roots[number], path, value).encode(encoding)
    if edited != content and not _has_only_this_change(edited, wanted, number, path, value):
        raise EditError(f"{format_path(path)} cannot be changed in this layout", _BY_HAND)
    return edited


def _documents(content: bytes) -> list[tuple[int, Any]]:
    """Return the first line and the values of each document."""
    text = decode(content)
    if isinstance(text, Problem):
        raise EditError(text.message, text.help)
    composed = compose(text)
    if not all(one.complete for one in composed.documents):
        problem = composed.problems[-1]
        raise EditError(f"line {problem.span.line}: {problem.message}", problem.help or _BY_HAND)
    return [(one.line, one.root and to_python(one.root)) for one in composed.documents]


def _has_only_this_change(
    edited: bytes, before: list[tuple[int, Any]], number: int, path: Path, value: Value
) -> bool:
    parent = before[number][1]
    for step in path[:-1]:
        parent = parent[step] if isinstance(step, int) else parent.setdefault(step, {})
    if value is None:
        parent.pop(path[-1], None)
        if not parent and len(path) > 1:
            return _has_only_this_change(edited, before, number, path[:-1], None)
    else:
        parent[path[-1]] = value
    try:
        return [values for _, values in _documents(edited)] == [values for _, values in before]
    except EditError:
        return False


def _parse(text: str) -> list[_Node]:
    """Return the root of each document."""
    starts = [found.end() for found in _LINE_START.finditer(text)] + [len(text)]
    # Neither replacement moves a character within its line.
    readable = _SURROGATE.sub(r"\\u0041", text).replace("\ufeff", "")
    stack = [_Node(yaml.StreamStartEvent(), 0, 0)]
    for event in yaml.parse(readable, Loader=best_loader()):
        marks = (event.start_mark, event.end_mark)
        start, end = (starts[one.line] + one.column if one else 0 for one in marks)
        if isinstance(event, yaml.CollectionEndEvent):
            node = stack.pop()
            node.end = end if node.is_flow else node.children[-1].end
        elif isinstance(event, yaml.NodeEvent):
            node = _Node(event, start, end)
            stack[-1].children.append(node)
            if isinstance(event, yaml.CollectionStartEvent):
                stack.append(node)
    return stack[0].children


def _edited(text: str, root: _Node, path: Path, value: Value) -> str:
    is_json = root.is_flow and any(key.style == '"' for key in root.children[:1])
    node, entries = root, []
    for depth, step in enumerate(path):
        found = node.index_of(step)
        if found is None and value is None:
            return text
        if found is None:
            names = [one for one in path[depth:] if isinstance(one, str)]
            if not isinstance(node.event, yaml.MappingStartEvent) or depth + len(names) < len(path):
                raise EditError(f"there is no {format_path(path[: depth + 1])}", _BY_HAND)
            return _added(text, node, names, value, is_json=is_json)
        entries.append((node, found))
        node = node.children[found]
    if not isinstance(node.event, yaml.ScalarEvent) or node.style in {"|", ">"}:
        raise EditError(f"{format_path(path)} is not a single value on one line", _BY_HAND)
    if value is None:
        # An empty mapping would be read as null.
        while len(entries) > 1 and entries[-1][1] == len(entries[-1][0].children) - 1 == 1:
            entries.pop()
        return _removed(text, *entries[-1])
    quote = '"' if is_json else node.style
    return text[: node.start] + _written(value, quote) + text[node.end :]


def _written(value: Value, quote: str) -> str:
    if isinstance(value, str) and quote == "'" and value.isprintable():
        return "'" + value.replace("'", "''") + "'"
    if isinstance(value, str) and not quote and _PLAIN.fullmatch(value):
        return value
    return json.dumps(value, ensure_ascii=False)


def _added(text: str, mapping: _Node, names: list[str], value: Value, *, is_json: bool) -> str:
    """Add a field after the last one of a mapping, in its style."""
    quote = '"' if is_json else ""
    keys, written = [_written(name, quote) for name in names], _written(value, quote)
    line_break = found[0] if (found := LINE_BREAK.search(text)) else "\n"
    last_key = mapping.children[-2].start if mapping.children else mapping.start
    indent = text[_line_start(text, last_key) : last_key]
    if mapping.is_flow:
        entry = ": {".join(keys) + f": {written}" + "}" * (len(keys) - 1)
        if not mapping.children:
            return text[: mapping.start + 1] + entry + text[mapping.start + 1 :]
        at = mapping.children[-1].end
        return f"{text[:at]},{' ' if indent.strip() else line_break + indent}{entry}{text[at:]}"
    lines = [f"{' ' * (len(indent) + 2 * depth)}{key}:" for depth, key in enumerate(keys)]
    entry = f"{line_break.join(lines)} {written}"
    if _line_start(text, mapping.end) == mapping.end:  # a text of several lines ends with its break
        return text[: mapping.end] + entry + line_break + text[mapping.end :]
    at = _line_end(text, mapping.end)
    return text[:at] + line_break + entry + text[at:]


def _removed(text: str, mapping: _Node, index: int) -> str:
    """Remove a field. A comment in its line is kept."""
    if not isinstance(mapping.event, yaml.MappingStartEvent):
        raise EditError("an entry of a list cannot be removed", _BY_HAND)
    key, value = mapping.children[index - 1], mapping.children[index]
    following = mapping.children[index + 1 : index + 2]
    start, end = _line_start(text, key.start), _line_end(text, value.end)
    if mapping.is_flow and following and "#" not in text[value.end : following[0].start]:
        return text[: key.start] + text[following[0].start :]
    if mapping.is_flow:
        previous = mapping.children[index - 2].end if index > 1 else key.start
        if "#" not in text[previous : key.start]:
            return text[:previous] + text[value.end :]
        return text[: key.start] + text[value.end :].lstrip(" ").removeprefix(",")
    if text[start : key.start].strip() or text[value.end : end].strip():
        return text[: key.start] + text[value.end :].lstrip(" ")
    line_break = LINE_BREAK.match(text, end)
    if line_break is None:
        return text[:start].removesuffix("\n").removesuffix("\r")
    return text[:start] + text[line_break.end() :]


def _line_start(text: str, at: int) -> int:
    return max(text.rfind(one, 0, at) for one in "\r\n\ufeff") + 1


def _line_end(text: str, at: int) -> int:
    found = LINE_BREAK.search(text, at)
    return found.start() if found else len(text)
