"""Properties of the spec loader that must hold for any input."""

from __future__ import annotations

import json
import math
import time
from collections.abc import Iterator
from typing import Any

import yaml

from controller.cli.output.diagnostics import FORMATS
from controller.spec.compile import SpecSet, compile_specs
from controller.spec.diagnostic import Diagnostic
from controller.spec.error_codes import Code
from controller.spec.yaml.nodes import Node, ScalarNode, SequenceNode, is_null, to_python
from controller.spec.yaml.source import SourceFile
from controller.spec.yaml.syntax import Composed, compose
from controller.spec.yaml.text import MAX_BYTES, decode, split_lines

MAX_SECONDS = 2.0
"""Limit of CPU time for one input, including output in four formats."""
_CODES_WITHOUT_LINE = frozenset({Code.FILE_TOO_LARGE, Code.EMPTY_DOCUMENT, Code.IGNORED})
"""Codes of diagnostics that concern a whole file and have no line."""
_FILE = "any.yaml"


def compiled(content: bytes) -> SpecSet:
    return compile_specs([SourceFile(_FILE, content)])


def check_spec(content: bytes) -> SpecSet:
    """Check all properties that are cheap to check. Raises ``AssertionError``."""
    began = time.process_time()
    specs = compiled(content)
    shown = {name: render(specs.diagnostics) for name, render in FORMATS.items()}
    took = time.process_time() - began
    assert took <= MAX_SECONDS, f"takes too long: {took:.2f} s"
    assert bool(specs.broken) == bool(specs.errors), (
        "there must be errors exactly if a spec is broken"
    )
    _check_formats(specs, shown)
    decoded = decode(content)
    if isinstance(decoded, str):
        for diagnostic in specs.diagnostics:
            _check_position(diagnostic, split_lines(decoded))
    is_unknown = any(broken.scale_set_id is None for broken in specs.broken)
    if specs.errors and len(content) <= MAX_BYTES and (specs.fleets or not is_unknown):
        _check_no_fleet_with_errors(specs, content, is_unknown=is_unknown)
    if specs.fleets and not specs.errors:
        _check_same_after_rewriting(content, specs)
    return specs


def check_both_parsers(content: bytes) -> None:
    """Check that PyYAML's Python parser, which is thirty times slower, reads the same values."""
    text = _text(content)
    if text is not None and len(content) < MAX_BYTES / 8:
        _compare_parsers(text)


def _text(content: bytes) -> str | None:
    try:
        return content.decode("utf-8").removeprefix("\ufeff")
    except UnicodeDecodeError:
        return None


def _check_formats(specs: SpecSet, shown: dict[str, str]) -> None:
    count = len(specs.diagnostics)
    assert len(json.loads(shown["json"])["diagnostics"]) == count, "diagnostics are missing in JSON"
    results = json.loads(shown["sarif"])["runs"][0]["results"]
    assert len(results) == count, "diagnostics are missing in SARIF"
    github = shown["github"]
    assert github.count("\n") + 1 == count if count else github == "", (
        "a GitHub annotation is not on one line"
    )
    assert "\x1b" not in shown["text"], "the text contains escape sequences for the terminal"
    for region in _regions(results):
        assert 1 <= region["startColumn"] < region["endColumn"], f"invalid SARIF region {region}"


def _regions(results: list[Any]) -> Iterator[dict[str, int]]:
    for result in results:
        place = result["locations"][0]["physicalLocation"]
        if "region" in place:
            yield place["region"]


def _check_position(diagnostic: Diagnostic, lines: list[str]) -> None:
    """Check that the position is inside the text, or directly after the end of a line."""
    place = f"{diagnostic.code} at {diagnostic.line}:{diagnostic.column}-{diagnostic.end_column}"
    if diagnostic.line == 0:
        assert diagnostic.code in _CODES_WITHOUT_LINE, f"missing line: {place}"
        return
    assert 1 <= diagnostic.line <= len(lines), f"line outside the text: {place}"
    width = len(lines[diagnostic.line - 1])
    assert 1 <= diagnostic.column <= width + 1, f"column outside the line: {place}"
    assert diagnostic.column < diagnostic.end_column, f"empty range: {place}"
    assert diagnostic.end_column <= width + 2, f"end outside the line: {place}"


def _check_no_fleet_with_errors(specs: SpecSet, content: bytes, *, is_unknown: bool) -> None:
    text = _text(content)
    assert text is not None or not specs.fleets, "a fleet from a file that is not UTF-8"
    composed = compose(text or "")
    starts = [document.line for document in composed.documents]
    for fleet in specs.fleets:
        line = int(fleet.source.rpartition(":")[2])
        end = next((start for start in starts if start > line), math.inf)
        inside = [error for error in specs.errors if line <= error.line < end]
        assert not inside, f"a fleet from a document with an error: {inside[0].code}"
    is_reported = is_unknown or not composed.ended_early
    assert is_reported, "the text ended early, but no broken spec represents the rest"


def _check_same_after_rewriting(content: bytes, specs: SpecSet) -> None:
    composed = compose(content.decode("utf-8").removeprefix("\ufeff"))
    roots = [d.root for d in composed.documents if d.root is not None and not is_null(d.root)]
    text = "\n---\n".join(json.dumps(to_python(root), ensure_ascii=False) for root in roots)
    if len(text.encode()) > MAX_BYTES:
        return
    again = compiled(text.encode())
    assert not again.errors, f"rejected after rewriting: {again.errors[0].message}"
    if not any(_loses_spelling(root) for root in roots):
        digests = [[fleet.spec_digest for fleet in side.fleets] for side in (specs, again)]
        assert digests[0] == digests[1], "the digest changed after rewriting"


def _loses_spelling(node: Node) -> bool:
    """Whether a value such as `False` or `.5`, which may be used as text, is spelled differently in JSON."""
    if isinstance(node, ScalarNode):
        is_text = isinstance(node.value, str | None)
        return not is_text and node.text != json.dumps(node.value)
    children = node.items if isinstance(node, SequenceNode) else node.entries.values()
    return any(_loses_spelling(one) for one in children)


def _compare_parsers(text: str) -> None:
    fast, pure = (compose(text, loader=one) for one in (yaml.CSafeLoader, yaml.SafeLoader))
    if not fast.problems and not pure.problems:
        assert _values(fast) == _values(pure), "the parsers read different values"


def _values(composed: Composed) -> list[str]:
    roots = [document.root for document in composed.documents]
    return [json.dumps(None if root is None else to_python(root)) for root in roots]
