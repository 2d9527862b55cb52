"""Nodes of a YAML document, with their positions in the text."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.diagnostic import Span
    from providers.base import Json

type Path = tuple[str | int, ...]
"""Path from the root of a document to a value: keys, and list indexes from 0."""


@dataclass(slots=True)
class ScalarNode:
    """A single value. ``text`` is its text without quotes; ``plain`` means that it is not quoted."""

    value: bool | int | float | str | None
    text: str
    plain: bool
    span: Span


@dataclass(slots=True)
class SequenceNode:
    """A YAML sequence."""

    span: Span
    items: list[Node] = field(default_factory=list)


@dataclass(slots=True)
class MappingNode:
    """A YAML mapping. ``keys`` has the position of each key."""

    span: Span
    entries: dict[str, Node] = field(default_factory=dict)
    keys: dict[str, Span] = field(default_factory=dict)


Node = ScalarNode | SequenceNode | MappingNode


def to_python(node: Node) -> Json:
    """Convert to dicts, lists and scalars. Keys without a value are omitted."""
    if isinstance(node, ScalarNode):
        return node.value
    if isinstance(node, SequenceNode):
        return [to_python(item) for item in node.items]
    return {key: to_python(value) for key, value in node.entries.items() if not is_null(value)}


def is_null(node: Node) -> bool:
    """Whether the value is empty, ``null`` or ``~``."""
    return isinstance(node, ScalarNode) and node.value is None


def child(node: Node, step: str | int) -> Node | None:
    """Return the child at ``step``; None if there is none."""
    if isinstance(node, MappingNode) and isinstance(step, str):
        return node.entries.get(step)
    if isinstance(node, SequenceNode) and isinstance(step, int) and step < len(node.items):
        return node.items[step]
    return None


def find(root: Node, path: Path) -> Node | None:
    """Return the node at ``path``; None if there is none."""
    node: Node | None = root
    for step in path:
        if node is None:
            return None
        node = child(node, step)
    return node


def text_at(root: Node | None, path: Path) -> str | None:
    """Return the string at ``path`` of a document that may be invalid; None if there is none."""
    node = find(root, path) if root is not None else None
    return node.value if isinstance(node, ScalarNode) and isinstance(node.value, str) else None


def key_span(root: Node, path: Path) -> Span | None:
    """Return the position of the key at ``path``; None for list entries and missing keys."""
    if not path or not isinstance(path[-1], str):
        return None
    parent = find(root, path[:-1])
    return parent.keys.get(path[-1]) if isinstance(parent, MappingNode) else None


def value_span(root: Node, path: Path) -> Span:
    """Return where to report an error in the value at ``path``: at the scalar, otherwise at its key.

    If there is nothing at ``path``, the nearest existing parent is used.
    """
    node = find(root, path)
    if isinstance(node, ScalarNode) and not is_null(node):
        return node.span
    own_key = key_span(root, path)
    if own_key is not None:
        return own_key
    if node is None:
        return value_span(root, path[:-1]) if path else root.span
    if isinstance(node, MappingNode) and node.keys:
        return next(iter(node.keys.values()))
    return node.span


def walk(node: Node, path: Path = ()) -> Iterator[tuple[Path, Node]]:
    """Yield ``node`` and everything below it in text order, parents first."""
    yield path, node
    if isinstance(node, SequenceNode):
        for index, item in enumerate(node.items):
            yield from walk(item, (*path, index))
    elif isinstance(node, MappingNode):
        for key, value in node.entries.items():
            yield from walk(value, (*path, key))


def format_path(path: Path) -> str:
    """Format a path as in ``spec.pools[0].name``."""
    text = ""
    for step in path:
        if isinstance(step, int):
            text += f"[{step}]"
        else:
            text += f".{step}" if text else step
    return text
