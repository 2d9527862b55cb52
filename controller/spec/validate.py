"""Validate one document: convert its nodes to a model and collect all errors.

Invalid fields are removed and the rest is validated again, so that one run reports every error
exactly once. Errors that are only a consequence of a removed field are not reported.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, cast

from pydantic import ValidationError

from controller.spec import size_selection
from controller.spec.error_codes import Code
from controller.spec.model.fleet import API_VERSION, DEFAULTS_KIND, KIND, FleetDocument
from controller.spec.model.lookup import fields_at
from controller.spec.pydantic_errors import path_of, to_problem
from controller.spec.rules import autoscale as autoscale_rules
from controller.spec.rules import companions as companion_rules
from controller.spec.rules import findings
from controller.spec.rules import migration as migration_rules
from controller.spec.rules import naming as naming_rules
from controller.spec.rules import stateful as identity_rules
from controller.spec.rules import workers as worker_rules
from controller.spec.rules import zone_loss as zone_loss_rules
from controller.spec.suggest import closest_field, describe_value
from controller.spec.yaml.nodes import (
    MappingNode,
    Node,
    Path,
    find,
    format_path,
    is_null,
    key_span,
    text_at,
    to_python,
    value_span,
    walk,
)
from controller.spec.yaml.source import Problem
from controller.spec.yaml.spelling import respell
from controller.spec.yaml.unfinished import template_values

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from pydantic_core import ErrorDetails

    from controller.spec.rules.view import Finding
    from providers.base import Json

_MAX_ROUNDS = 12
"""Each round removes at least one level of nesting; a document has about ten."""

_AZURE_PLACEHOLDERS = {
    "subscription": "00000000-0000-0000-0000-000000000000",
    "resourceGroup": "placeholder",
    "location": "westeurope",
}
_PLACEHOLDERS: dict[Path, Json] = {
    ("apiVersion",): API_VERSION,
    ("kind",): KIND,
    ("metadata",): {"name": "placeholder"},
    ("metadata", "name"): "placeholder",
    ("spec", "azure"): _AZURE_PLACEHOLDERS,
    **{("spec", "azure", name): value for name, value in _AZURE_PLACEHOLDERS.items()},
}
"""Valid values that replace invalid required fields, so that other rules can still be checked."""


@dataclass(slots=True)
class ValidationResult:
    """Result of validating one document. ``model`` is None if too little of the document is valid.

    ``document`` has the values that the model was built from. If there are problems, both lack the
    invalid fields and may contain placeholders.
    """

    model: FleetDocument | None
    problems: list[Problem] = field(default_factory=list)
    document: dict[str, Json] = field(default_factory=dict)


class _InvalidPaths:
    """Paths that have an error."""

    def __init__(self, paths: Iterable[Path]) -> None:
        self._paths: set[Path] = set()
        self._above: set[Path] = set()
        self.add(*paths)

    def add(self, *paths: Path) -> None:
        """Add paths."""
        self._paths.update(paths)
        self._above.update(path[:end] for path in paths for end in range(len(path) + 1))

    def touches(self, *paths: Path) -> bool:
        """Whether an error is at one of the paths, above it or below it."""
        return any(
            path in self._above or any(path[:end] in self._paths for end in range(len(path)))
            for path in paths
        )


def validate_document(
    root: Node, *, has_nulls: bool = True, may_be_template: bool = True
) -> ValidationResult:
    """Validate one document: first each field, then rules across fields.

    Empty values and template expressions are only searched if there may be some.
    """
    if not isinstance(root, MappingNode):
        message = f"a fleet must be a mapping, found {describe_value(root)}"
        remedy = f"start with `apiVersion: {API_VERSION}` and `kind: {KIND}`"
        return ValidationResult(
            None, [Problem(Code.WRONG_TYPE, message, value_span(root, ()), help=remedy)]
        )
    kind = text_at(root, ("kind",))
    if kind is not None and kind.lower() != KIND.lower():
        return ValidationResult(None, [_other_kind(root, kind)])
    found = list(_empty_values(root)) if has_nulls else []
    found += template_values(root) if may_be_template else ()
    problems = [problem for _path, problem in found]
    invalid = _InvalidPaths(path for path, _problem in found)
    document = cast("dict[str, Json]", to_python(root))
    model = _validate(root, document, problems, invalid)
    if model is not None:
        problems += [
            locate_finding(finding, root)
            for finding in (
                *findings(model),
                *autoscale_rules.findings(model),
                *companion_rules.findings(model),
                *identity_rules.findings(model),
                *migration_rules.findings(model),
                *naming_rules.findings(model),
                *size_selection.findings(model),
                *worker_rules.findings(model),
                *zone_loss_rules.findings(model),
            )
            if not invalid.touches(finding.path, *finding.also)
        ]
    return ValidationResult(model, problems, document)


def _other_kind(root: Node, kind: str) -> Problem:
    if kind == DEFAULTS_KIND:
        words = f"a `{kind}` document needs a file of its own"
        remedy = "move it, and name that file in `spec.defaults`"
        return Problem(Code.DEFAULTS, words, value_span(root, ("kind",)), help=remedy)
    return Problem(
        Code.UNKNOWN_VALUE,
        f"unknown kind `{kind}`",
        value_span(root, ("kind",)),
        label="at kind",
        help=f"write `{KIND}`, or move the document out of the spec directory",
    )


def _empty_values(root: Node) -> Iterator[tuple[Path, Problem]]:
    for path, node in walk(root):
        if is_null(node) and isinstance(path[-1], str):
            yield path, _missing_value(root, path)


def _missing_value(root: Node, path: Path) -> Problem:
    name = str(path[-1])
    has_colon = ":" in name
    return Problem(
        Code.NO_VALUE,
        f"`{name}` has no value",
        key_span(root, path) or value_span(root, path),
        label=f"at {format_path(path)}",
        help="add a space after the colon" if has_colon else "add a value, or remove the line",
    )


def _validate(
    root: MappingNode, remaining: dict[str, Json], problems: list[Problem], invalid: _InvalidPaths
) -> FleetDocument | None:

    respelled: set[Path] = set()
    for _round in range(_MAX_ROUNDS):
        try:
            return FleetDocument.model_validate(remaining)
        except ValidationError as error:
            details = error.errors(include_url=False, include_input=False)
            if _respell(root, remaining, details, respelled):
                continue
            details.sort(key=lambda detail: detail["type"] != "extra_forbidden")
            for detail in details:
                path = path_of(detail)
                if not invalid.touches(path):
                    problems.append(to_problem(detail, root))
                    invalid.add(*_affected_paths(detail, root, problems[-1].code))
                invalid.add(path)
                if not _remove(remaining, path, missing=detail["type"] == "missing"):
                    return None
    return None


def _respell(
    root: Node, remaining: dict[str, Json], details: Iterable[ErrorDetails], done: set[Path]
) -> bool:
    """Replace rejected values whose meaning is clear. Return whether there are any."""
    changed = False
    for detail in details:
        path = path_of(detail)
        value = None if path in done else respell(detail, path, find(root, path))
        if value is not None and _replace(remaining, path, value):
            done.add(path)
            changed = True
    return changed


def _replace(document: Json, path: Path, value: Json) -> bool:
    parent = _parent(document, path)
    if isinstance(parent, dict):
        parent[cast("str", path[-1])] = value
        return True
    if isinstance(parent, list):
        parent[cast("int", path[-1])] = value
        return True
    return False


def _parent(document: Json, path: Path) -> Json:
    """Return the mapping or list that contains the value at ``path``; None if there is none."""
    above = document
    for step in path[:-1]:
        if isinstance(above, dict) and isinstance(step, str):
            above = above.get(step)
        elif isinstance(above, list) and isinstance(step, int) and step < len(above):
            above = above[step]
        else:
            return None
    return above


def _affected_paths(detail: ErrorDetails, root: MappingNode, code: Code) -> list[Path]:
    """Return other paths that are affected by the same error and must not be reported again.

    These are the correct name of a misspelled field, and the other entries of a list with a wrong
    type.
    """
    path = path_of(detail)
    if detail["type"] == "extra_forbidden":
        intended = closest_field(str(path[-1]), fields_at(path[:-1]))
        correct_path = (*path[:-1], intended)
        return [correct_path] if intended and find(root, correct_path) is None else []
    in_list = code is Code.WRONG_TYPE and isinstance(path[-1], int)
    return [path[:-1]] if in_list else []


def _remove(remaining: dict[str, Json], path: Path, *, missing: bool) -> bool:
    """Remove an invalid field, or the mapping that lacks a field. Return False if nothing is left.

    If a list entry is invalid, the whole list is removed, so that indexes of other entries do not
    change.
    """
    wanted = path in _PLACEHOLDERS or not missing
    target = list(path if wanted else path[:-1])
    while target and isinstance(target[-1], int):
        target.pop()
    if not target:
        return False
    placeholder = _PLACEHOLDERS.get(tuple(target))
    above = _parent(remaining, tuple(target))
    if isinstance(above, dict):
        if placeholder is None or above.get(target[-1]) == placeholder:
            above.pop(target[-1], None)
        else:
            above[target[-1]] = placeholder
    return True


def locate_finding(finding: Finding, root: Node) -> Problem:
    """Convert a finding to a problem at its position in the text."""
    key = key_span(root, finding.path) if finding.at_key else None
    exists = find(root, finding.path) is not None
    other = key_span(root, finding.see) if finding.see else None
    file = f" of {name}" if (name := getattr(other, "file", "")) else ""
    lines = (f"`{finding.see[-1]}` is in line {other.line}{file}.",) if other else ()
    return Problem(
        finding.code,
        finding.message,
        key or value_span(root, finding.path),
        label=f"at {format_path(finding.path)}" if exists else "",
        help=finding.remedy,
        notes=(*finding.notes, *lines),
        severity=finding.severity,
    )
