"""Reads one file with ``kind: FleetDefaults``. Its values are validated with each fleet that uses them."""

from __future__ import annotations

import posixpath
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import TYPE_CHECKING

from controller.spec.diagnostic import Severity, Span
from controller.spec.error_codes import Code
from controller.spec.model.fleet import API_VERSION, DEFAULTS_KIND
from controller.spec.other_documents import is_empty
from controller.spec.yaml import nodes
from controller.spec.yaml.nodes import MappingNode, ScalarNode, SequenceNode
from controller.spec.yaml.secrets import SpecLines
from controller.spec.yaml.source import Problem
from controller.spec.yaml.spelling import NUMBER_PROBLEMS, numbers_read_as_text
from controller.spec.yaml.stand_ins import stand_in
from controller.spec.yaml.syntax import compose
from controller.spec.yaml.text import decode, forbidden_characters, split_lines
from controller.spec.yaml.unfinished import name_cause

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.yaml.nodes import Node, Path

NOT_SHARED: tuple[Path, ...] = (
    ("metadata", "annotations"),
    ("spec", "azure", "scaleSet"),
    ("spec", "adopt"),
    ("spec", "defaults"),
    ("spec", "deletionPolicy"),
    ("spec", "migrateFrom"),
    ("spec", "migration"),
    ("spec", "pools"),
    ("spec", "replicas"),
    ("spec", "state"),
    ("spec", "suspend"),
)
"""Fields that name one fleet's resources, end it, or that commands edit in its own file."""

_TOP_LEVEL = ("apiVersion", "kind", "metadata", "spec")
_OF_THE_FILE = {("apiVersion",), ("kind",), ("metadata", "name")}


class InheritedSpan(Span):
    """A position in a file of defaults. ``file`` is its name as the spec gives it."""

    file: str
    text: SpecLines


@dataclass(frozen=True, slots=True)
class Defaults:
    """The labels and the spec of a file, in the shape of a fleet; None with errors. All positions are inherited ones."""

    root: MappingNode | None
    problems: tuple[Problem, ...]


@lru_cache(maxsize=64)
def read_defaults(name: str, content: bytes) -> Defaults:
    """Parse a file once for all fleets that name it. The nodes must not be changed."""
    text = decode(content)
    lines = SpecLines() if isinstance(text, Problem) else SpecLines(split_lines(text))
    root: Node | None = None
    if found := stand_in(name, content):
        problems = [Problem(Code.STAND_IN, f"the file is {found.what}", help=found.remedy)]
    elif isinstance(text, Problem):
        problems = [text]
    else:
        root, problems = _parse(text, lines)
    located = tuple(replace(one, span=_inherited(one.span, name, lines)) for one in problems)
    if root is None or any(one.severity is Severity.ERROR for one in problems):
        return Defaults(None, located)
    copy = _copy(root, (), name, lines)
    return Defaults(copy if isinstance(copy, MappingNode) else None, located)


def _parse(text: str, lines: SpecLines) -> tuple[Node | None, list[Problem]]:
    composed = compose(text)
    documents = [one for one in composed.documents if not is_empty(one)]
    root = documents[0].root if len(documents) == 1 and documents[0].complete else None
    texts = numbers_read_as_text(root, ()) if root else set()
    # Whether a field wants a number or a text is found out when the fleet is validated.
    syntax = [
        one
        for one in composed.problems
        if one.code not in NUMBER_PROBLEMS or (one.span.line, one.span.column) not in texts
    ]
    problems = [*forbidden_characters(lines.lines), *name_cause(syntax, lines.lines)]
    if any(one.severity is Severity.ERROR for one in problems):
        return None, problems
    return root, [*problems, *_mistakes(root)]


def _mistakes(root: Node | None) -> Iterator[Problem]:
    header = nodes.text_at(root, ("apiVersion",)), nodes.text_at(root, ("kind",))
    if not isinstance(root, MappingNode) or header != (API_VERSION, DEFAULTS_KIND):
        words = f"the file must have exactly one document, of the kind `{DEFAULTS_KIND}`"
        remedy = f"start it with `apiVersion: {API_VERSION}` and `kind: {DEFAULTS_KIND}`"
        yield Problem(Code.DEFAULTS, words, help=remedy)
        return
    for key in root.entries:
        if key not in _TOP_LEVEL:
            remedy = "indent it below `spec`"
            yield Problem(Code.UNKNOWN_FIELD, f"unknown field `{key}`", root.keys[key], help=remedy)
    # A file that was cut off while it was written must not remove settings from all fleets.
    if not any(isinstance(root.entries.get(one), MappingNode) for one in ("metadata", "spec")):
        yield Problem(Code.DEFAULTS, "the file has no settings", help="add `spec`")
    for path in NOT_SHARED:
        if span := nodes.key_span(root, path):
            words = f"`{nodes.format_path(path)}` cannot be shared"
            yield Problem(Code.DEFAULTS, words, span, help="set it in the spec of each fleet")


def _inherited(span: Span, name: str, lines: SpecLines) -> InheritedSpan:
    found = InheritedSpan(*span)
    found.file, found.text = name, lines
    return found


def _copy(node: Node, path: Path, name: str, lines: SpecLines) -> Node:
    """Return a node with inherited positions, without what describes the file itself."""
    span = _inherited(node.span, name, lines)
    if isinstance(node, SequenceNode):
        items = [_copy(one, (*path, at), name, lines) for at, one in enumerate(node.items)]
        return SequenceNode(span, items)
    if isinstance(node, ScalarNode):
        return _beside(replace(node, span=span), path, name)
    shared = (key for key in node.keys if (*path, key) not in _OF_THE_FILE)
    keys: dict[str, Span] = {key: _inherited(node.keys[key], name, lines) for key in shared}
    entries = {key: _copy(node.entries[key], (*path, key), name, lines) for key in keys}
    return MappingNode(span, entries, keys)


def _beside(node: ScalarNode, path: Path, name: str) -> ScalarNode:
    """First-boot files are named relative to the file that names them."""
    is_file = path in {("spec", "template", one, "file") for one in ("userData", "customData")}
    if not (is_file and isinstance(node.value, str)):
        return node
    value = posixpath.join(posixpath.dirname(name), node.value)
    return replace(node, value=value, text=value)
