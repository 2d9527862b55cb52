"""Merges the files of ``spec.defaults`` into a spec, and keeps where each value comes from.

A spec names its defaults. So it means the same alone and in its directory, and a file that is lost is an error that
freezes the fleet instead of changing it.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from controller.spec.defaults_file import InheritedSpan, read_defaults
from controller.spec.error_codes import Code
from controller.spec.model.fleet import MAX_DEFAULTS
from controller.spec.payload import TOO_LARGE
from controller.spec.yaml import nodes
from controller.spec.yaml.nodes import MappingNode, ScalarNode, SequenceNode
from controller.spec.yaml.source import FileRefusedError, Problem, to_diagnostic

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.diagnostic import Span
    from controller.spec.yaml.nodes import Node, Path
    from controller.spec.yaml.source import ReadFile, SourceFile

_FIELD: Path = ("spec", "defaults")


@dataclass(slots=True)
class Merged:
    """A spec with its defaults; ``root`` is None if one cannot be used. ``places`` says where the spec names each file."""

    root: Node | None = None
    places: dict[str, Span] = field(default_factory=dict)
    problems: list[Problem] = field(default_factory=list)

    def in_spec(self, problem: Problem) -> Problem:
        """Move a problem of an inherited value to where the spec names its file."""
        span = problem.span
        if not isinstance(span, InheritedSpan):
            return problem
        # This masks the secrets of that file.
        shown = to_diagnostic(problem, span.file, span.text)
        place = f"{span.file}:{span.line}" if span.line else span.file
        return replace(
            problem,
            message=f"{place}: {shown.message}",
            span=self.places[span.file],
            label=shown.label,
            help=shown.help,
            notes=shown.notes,
        )


def with_defaults(root: Node, source: SourceFile, read: ReadFile | None) -> Merged:
    """Return a spec over its defaults. Later files override earlier ones."""
    listed = nodes.find(root, _FIELD)
    items = listed.items if isinstance(listed, SequenceNode) else []
    names = [one for one in items if isinstance(one, ScalarNode) and isinstance(one.value, str)]
    merged = Merged(places={one.text: one.span for one in names})
    if not 0 < len(names) == len(items) <= MAX_DEFAULTS:
        words = f"`defaults` needs a list of 1 to {MAX_DEFAULTS} file names"
        span, remedy = nodes.value_span(root, _FIELD), "write `defaults: [defaults.yaml]`"
        merged.problems.append(Problem(Code.DEFAULTS, words, span, help=remedy))
        return merged
    layers = [_layer(one, source, read, merged) for one in names]
    if all(layers):
        for layer in [*(one for one in layers if one), root]:
            merged.root = _merge(merged.root, layer)
    return merged


def _layer(
    name: ScalarNode, source: SourceFile, read: ReadFile | None, merged: Merged
) -> Node | None:
    why = "cannot be read here"
    try:
        if read is not None:
            found = read_defaults(name.text, read(source, name.text))
            merged.problems += map(merged.in_spec, found.problems)
            return found.root
    except FileRefusedError as refused:
        why = "is larger than 64 KiB" if str(refused) == TOO_LARGE else str(refused)
    remedy = "name a file in the directory of the spec, or below it"
    problem = Problem(Code.FILE_REFUSED, f"file `{name.text}` {why}", name.span, help=remedy)
    merged.problems.append(problem)
    return None


def _merge(base: Node | None, over: Node) -> Node:
    """Merge mappings by key. Lists and single values are replaced, and ``null`` removes a key."""
    if not (isinstance(base, MappingNode) and isinstance(over, MappingNode)):
        return over
    entries, keys = dict(over.entries), dict(over.keys)
    for key, inherited in base.entries.items():
        own = over.entries.get(key)
        if own is None:
            entries[key], keys[key] = inherited, base.keys[key]
        elif isinstance(own, ScalarNode) and own.value is None and own.text:
            # A key without any value stays an error: its lines may have been lost.
            del entries[key], keys[key]
        else:
            entries[key] = _merge(inherited, own)
    return MappingNode(over.span, entries, keys)


def inherited_fields(node: Node, path: Path = ()) -> Iterator[tuple[str, str]]:
    """Yield the path and the file of each inherited value. A mapping that is all from one file is one value."""
    spans = [one.span for _, one in nodes.walk(node)]
    files = {one.file if isinstance(one, InheritedSpan) else "" for one in spans}
    if len(files) == 1:
        if file := files.pop():
            yield nodes.format_path(path).removeprefix("spec."), file
    elif isinstance(node, MappingNode):
        for key, inner in node.entries.items():
            yield from inherited_fields(inner, (*path, key))
