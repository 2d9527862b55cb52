"""Recognize text that is not the final spec yet: merge conflicts, unrendered templates, Markdown, encrypted values."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from controller.spec.diagnostic import Span
from controller.spec.error_codes import Code
from controller.spec.yaml.nodes import ScalarNode, format_path, walk
from controller.spec.yaml.source import Problem

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.spec.yaml.nodes import Node, Path

_CONFLICT = re.compile(r"(?:<{7}|\|{7}|>{7})(?: .*)?")
_TEMPLATE = re.compile(
    r"\{\{[^{}]{0,200}\}\}|\{%[^%]{0,200}%\}|<%[^%]{0,200}%>"  # Helm, Jinja, Go templates, ERB
    r"|\$\{[^{}]{0,200}\}|\$\([A-Za-z_][\w.]{0,200}\)|#\{[^{}]{1,200}\}#"  # envsubst, Terraform, Azure Pipelines
    r"|<no value>|%!s\(<nil>\)"  # what Go templates print for a missing value
    r"|ENC\[AES256_GCM,"  # sops
)
"""Lengths are limited, because the time for a long line would otherwise grow with its square."""

_VARIABLE = re.compile(
    r"\$[A-Z_][A-Z0-9_]+|%[A-Z_][A-Z0-9_]+%|@@?[A-Z_][A-Z0-9_]+@@?|__[A-Z][A-Z0-9_]*__",
)
"""Variables that are only recognized as the whole value, because they may occur in a sentence."""
_NEAR = 200
"""Number of characters around a YAML error in which its cause is searched."""
_PASSED_ON = frozenset({"inline", "settings", "overlay"})
"""Fields whose text may be a template that the VM or Azure fills in."""


def conflict_markers(lines: Sequence[str]) -> Iterator[Problem]:
    """Yield a problem for each merge conflict that git has left in the text."""
    end = 0
    for number, line in enumerate(lines, start=1):
        if (
            number > end
            and line.startswith(("<<<<<<<", "|||||||", ">>>>>>>"))
            and _CONFLICT.fullmatch(line)
        ):
            following = enumerate(lines[number:], start=number + 1)
            end = next((last for last, one in following if one.startswith(">>>>>>>")), number)
            yield Problem(
                Code.UNFINISHED,
                "the file contains an unresolved merge conflict",
                Span(number, 1, len(line) + 1),
                help=f"edit lines {number} to {end}: keep the right version, and delete the markers",
            )


def name_cause(problems: Sequence[Problem], lines: Sequence[str]) -> list[Problem]:
    """Replace YAML problems that are only the consequence of unfinished text by a problem that says so."""
    conflicts = list(conflict_markers(lines))
    if conflicts:
        first = conflicts[0].span.line
        return [*(one for one in problems if one.span.line < first), *conflicts]
    return [_named(problem, lines) for problem in problems]


def _named(problem: Problem, lines: Sequence[str]) -> Problem:
    number, column = problem.span.line, problem.span.column
    line = lines[number - 1] if 0 < number <= len(lines) else ""
    if line[:_NEAR].lstrip().startswith("```"):
        return Problem(
            Code.UNFINISHED,
            "the file contains a Markdown fence",
            Span(number, 1, len(line) + 1),
            help="delete the lines that start with ```",
        )
    for found in _TEMPLATE.finditer(line, max(0, column - _NEAR), column + _NEAR):
        if found.start() < column <= found.end() + 1:
            return _unrendered(found, Span(number, found.start() + 1, found.end() + 1))
    return problem


def may_be_template(text: str) -> bool:
    """Whether a spec file has anything that looks like a template expression."""
    return _TEMPLATE.search(text) is not None or _VARIABLE.search(text) is not None


def template_values(root: Node) -> Iterator[tuple[Path, Problem]]:
    """Yield the values of a valid document that still have a template expression."""
    for path, node in walk(root):
        if isinstance(node, ScalarNode) and _PASSED_ON.isdisjoint(path):
            found = _TEMPLATE.search(node.text) or _VARIABLE.fullmatch(node.text)
            if found is not None:
                yield path, _unrendered(found, node.span, f"at {format_path(path)}")


def _unrendered(found: re.Match[str], span: Span, label: str = "") -> Problem:
    if found[0].startswith("ENC["):
        return Problem(
            Code.UNFINISHED,
            "the value is encrypted by sops",
            span,
            label,
            "decrypt the file, for example with `sops --decrypt`, and use the result",
        )
    shown = found[0] if len(found[0]) <= 60 else f"{found[0][:56]}…"
    return Problem(
        Code.UNFINISHED,
        f"the template expression `{shown}` was not replaced by a value",
        span,
        label,
        "render the template first, for example with `helm template` or `envsubst`, and use the result",
    )
