"""Validate one spec file: a draft for each document that describes a fleet."""

from __future__ import annotations

import posixpath
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from controller.spec.defaults_merge import with_defaults
from controller.spec.diagnostic import Severity
from controller.spec.error_codes import Code
from controller.spec.model.fleet import KIND
from controller.spec.model.lookup import fields_at
from controller.spec.other_documents import (
    ignored_file,
    is_empty,
    is_other_kind,
)
from controller.spec.payload import load_payloads
from controller.spec.resolve import scale_set_ref
from controller.spec.validate import locate_finding, validate_document
from controller.spec.yaml.nodes import MappingNode, find, text_at
from controller.spec.yaml.secrets import SpecLines
from controller.spec.yaml.source import Problem, to_diagnostic
from controller.spec.yaml.spelling import NUMBER_PROBLEMS, numbers_read_as_text
from controller.spec.yaml.stand_ins import stand_in
from controller.spec.yaml.syntax import compose
from controller.spec.yaml.text import decode, forbidden_characters, split_lines
from controller.spec.yaml.unfinished import may_be_template, name_cause
from providers.base import ScaleSetRef

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from controller.spec.diagnostic import Diagnostic
    from controller.spec.model.fleet import FleetDocument
    from controller.spec.validate import ValidationResult
    from controller.spec.yaml.nodes import Node, Path
    from controller.spec.yaml.source import ReadFile, SourceFile
    from controller.spec.yaml.syntax import Composed, Document
    from providers.base import Json

DEFAULTS: Path = ("spec", "defaults")
NAME: Path = ("metadata", "name")
SCALE_SET: Path = ("spec", "azure", "scaleSet")

FILES_AT_ONCE = 16
"""With more, the nodes of large files that are not specs would take much memory."""

_NO_DOCUMENT = Problem(
    Code.EMPTY_DOCUMENT,
    "the file contains no document",
    help="add a fleet to the file, or delete the file",
)


@dataclass(slots=True)
class Draft:
    """Intermediate result for one document."""

    file: str
    text: SpecLines
    line: int
    root: Node | None
    name: str | None
    scale_set_id: str | None
    problems: list[Problem] = field(default_factory=list)
    model: FleetDocument | None = None
    document: dict[str, Json] = field(default_factory=dict)
    payloads: dict[Path, str] = field(default_factory=dict)
    referenced_files: tuple[str, ...] = ()
    merged: Node | None = None
    """The document with its defaults; None if it names none."""
    is_complete: bool = False

    @property
    def is_fleet(self) -> bool:
        """Whether the document says that it is a fleet."""
        return text_at(self.root, ("kind",)) == KIND

    @property
    def broken(self) -> bool:
        """Whether the document must not be applied."""
        return self.model is None or any(
            problem.severity is Severity.ERROR for problem in self.problems
        )

    @property
    def labels(self) -> dict[str, str] | None:
        """The labels, also of a document with errors; None if one may be hidden by a typo, or was not read."""
        root = self.merged if self.root and find(self.root, DEFAULTS) else self.root
        if not (self.is_complete and isinstance(root, MappingNode)):
            return None
        metadata, labels = find(root, ("metadata",)), find(root, ("metadata", "labels"))
        if not isinstance(metadata, MappingNode) or find(root, ("spec", "labels")):
            return None
        if root.entries.keys() - fields_at(()) or metadata.entries.keys() - fields_at(
            ("metadata",)
        ):
            return None
        if not isinstance(labels, MappingNode):
            return {} if labels is None else None
        found = {key: text_at(labels, (key,)) for key in labels.entries}
        texts = {key: text for key, text in found.items() if text is not None}
        return texts if len(texts) == len(found) else None

    @property
    def only_shares_name(self) -> bool:
        """Whether the document is valid, except that another one has the same fleet name."""
        errors = {one.code for one in self.problems if one.severity is Severity.ERROR}
        return self.model is not None and errors == {Code.FLEET_NAME_TWICE}


type FileResult = tuple[list[Draft], list[Diagnostic]]


@dataclass(slots=True)
class _Parsed:
    source: SourceFile
    text: str
    composed: Composed


def validate_file(source: SourceFile, read: ReadFile | None) -> FileResult:
    """Return a draft for each document of a file that is a fleet or may be one, and diagnostics of the file itself."""
    return validate_files([source], read)[0]


def validate_files(sources: Sequence[SourceFile], read: ReadFile | None) -> list[FileResult]:
    """Validate each file. Parsing several first is faster, because the code of one step stays in the processor's cache."""
    results: list[FileResult] = []
    for start in range(0, len(sources), FILES_AT_ONCE):
        parsed = [_parse(source) for source in sources[start : start + FILES_AT_ONCE]]
        results += [_validate(one, read) if isinstance(one, _Parsed) else one for one in parsed]
    return results


def _parse(source: SourceFile) -> _Parsed | FileResult:
    """Parse a file, or return the result for one that has no text."""
    found = stand_in(source.path, source.content)
    if found is not None:
        problem = Problem(Code.STAND_IN, f"the file is {found.what}", help=found.remedy)
        return _unreadable(source, [problem], SpecLines())
    text = decode(source.content)
    if isinstance(text, Problem):
        shown = source.content.decode("utf-8", "replace").removeprefix("\ufeff")
        return _unreadable(source, [text], SpecLines(split_lines(shown)))
    return _Parsed(source, text, compose(text))


def _validate(parsed: _Parsed, read: ReadFile | None) -> FileResult:
    source, text, composed = parsed.source, parsed.text, parsed.composed
    lines = SpecLines(split_lines(text))
    ignored = ignored_file(source.path, text, composed)
    if ignored is not None:
        return [], [to_diagnostic(problem, source.path, lines) for problem in ignored]
    problems = list(forbidden_characters(lines.lines))
    if not problems and all(is_empty(document) for document in composed.documents):
        problems = [_NO_DOCUMENT]
    if problems:
        return _unreadable(source, problems, lines)
    return _drafts(source, lines, composed, read, template=may_be_template(text)), []


def _drafts(
    source: SourceFile,
    lines: SpecLines,
    composed: Composed,
    read: ReadFile | None,
    *,
    template: bool,
) -> list[Draft]:
    drafts = [
        _draft(source, lines, document, read, template=template)
        for document in composed.documents
        if not is_empty(document) and not (document.valid and is_other_kind(document.root))
    ]
    problems = _without_texts(composed.problems, drafts) if composed.problems else []
    _assign_problems(name_cause(problems, lines.lines), drafts)
    if composed.ended_early and (drafts[-1].name, drafts[-1].scale_set_id) != (None, None):
        drafts.append(Draft(source.path, lines, drafts[-1].line, None, None, None))
    return drafts


def _unreadable(source: SourceFile, problems: list[Problem], lines: SpecLines) -> FileResult:
    draft = Draft(source.path, lines, 1, None, None, None)
    return [draft], [to_diagnostic(problem, source.path, lines) for problem in problems]


def _without_texts(problems: list[Problem], drafts: list[Draft]) -> list[Problem]:
    """Remove the problems of numbers that the spec reads as text."""
    if not any(problem.code in NUMBER_PROBLEMS for problem in problems):
        return problems

    texts: set[tuple[int, int]] = set()
    for draft in drafts:
        if draft.model is not None and draft.root is not None:
            texts |= numbers_read_as_text(draft.root, draft.problems)
    return [
        problem
        for problem in problems
        if problem.code not in NUMBER_PROBLEMS
        or (problem.span.line, problem.span.column) not in texts
    ]


def _draft(
    source: SourceFile,
    lines: SpecLines,
    document: Document,
    read: ReadFile | None,
    *,
    template: bool,
) -> Draft:
    root = document.root
    draft = Draft(
        source.path, lines, document.line, root, text_at(root, NAME), _read_scale_set_id(root)
    )
    if root is None:
        return draft
    draft.is_complete = document.complete
    if find(root, DEFAULTS) is not None:
        _validate_with_defaults(draft, root, source, read, is_complete=document.complete)
    elif document.complete:
        validated = validate_document(root, has_nulls=document.has_nulls, may_be_template=template)
        _take(draft, root, validated, source, read)
    return draft


def _validate_with_defaults(
    draft: Draft, root: Node, source: SourceFile, read: ReadFile | None, *, is_complete: bool
) -> None:
    merged = with_defaults(root, source, read)
    draft.merged, draft.referenced_files = merged.root, _beside(source, merged.places)
    draft.scale_set_id = _read_scale_set_id(merged.root) or draft.scale_set_id
    if merged.root is not None and is_complete:
        _take(draft, merged.root, validate_document(merged.root), source, read)
    draft.problems = [*merged.problems, *map(merged.in_spec, draft.problems)]


def _take(
    draft: Draft, root: Node, validated: ValidationResult, source: SourceFile, read: ReadFile | None
) -> None:
    """Add the result of the validation and the first-boot files to a draft."""
    draft.problems += validated.problems
    draft.model, draft.document = validated.model, validated.document
    if validated.model is None:
        return
    if not validated.problems:
        azure = validated.model.spec.azure
        draft.scale_set_id = scale_set_ref(azure, validated.model.metadata.name).id.lower()
    payloads = load_payloads(validated.model, source, read)
    draft.payloads = payloads.texts
    draft.referenced_files += _beside(source, payloads.files)
    draft.problems += [locate_finding(finding, root) for finding in payloads.findings]


def _beside(source: SourceFile, names: Iterable[str]) -> tuple[str, ...]:
    folder = posixpath.dirname(source.path)
    return tuple(posixpath.normpath(posixpath.join(folder, name)) for name in names)


def _read_scale_set_id(root: Node | None) -> str | None:
    subscription = text_at(root, ("spec", "azure", "subscription"))
    group = text_at(root, ("spec", "azure", "resourceGroup"))
    name = text_at(root, SCALE_SET) or text_at(root, NAME)
    if subscription is None or group is None or name is None:
        return None
    return ScaleSetRef(subscription, group, name, "").id.lower()


def _assign_problems(problems: list[Problem], drafts: list[Draft]) -> None:
    """Assign each YAML problem to its document, where it replaces others at the same position.

    A warning that names the cause of an error becomes that error.
    """
    places = {(problem.span.line, problem.span.column) for problem in problems}
    invalid = {
        (other.span.line, other.span.column)
        for draft in drafts
        for other in draft.problems
        if problems and other.severity is Severity.ERROR
    }
    for draft in drafts:
        draft.problems = [
            other for other in draft.problems if (other.span.line, other.span.column) not in places
        ]
    for problem in problems:
        own = next((d for d in reversed(drafts) if d.line <= problem.span.line), drafts[0])
        is_error = (problem.span.line, problem.span.column) in invalid
        own.problems.append(replace(problem, severity=Severity.ERROR) if is_error else problem)
