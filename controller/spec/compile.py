"""Compile spec files to fleets, broken specs and diagnostics.

An error freezes only the fleet that its document describes. That fleet is identified from the parts
of the document that can be read. If two documents use the same scale set or fleet name, both are
broken, because it is unknown which one is intended. The daemon knows which fleet had the name before.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from posixpath import normpath
from typing import TYPE_CHECKING, cast

from controller.spec.defaults_merge import inherited_fields
from controller.spec.diagnostic import sort_diagnostics
from controller.spec.drafts import validate_file, validate_files
from controller.spec.duplicates import check_duplicates
from controller.spec.resolve import Origin, resolve
from controller.spec.yaml.source import FileRefusedError, to_diagnostic
from providers.documents import without_gc

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from controller.spec.diagnostic import Diagnostic
    from controller.spec.drafts import Draft
    from controller.spec.model.fleet import FleetDocument
    from controller.spec.values import Fleet
    from controller.spec.yaml.source import Problem, ReadFile, SourceFile

MAX_REPORTED = 100
"""Maximum number of problems reported for one document: formatting thousands takes seconds."""


@dataclass(frozen=True, slots=True)
class BrokenSpec:
    """A document with errors, which must not be applied. Parts that could not be read are None.

    ``scale_set_id`` is the ARM id of the scale set in lower case. A broken spec without it can be
    the spec of any fleet: while there is one, a missing spec does not mean that its fleet was
    removed. ``fleet`` is set if the only error is that another document has the same fleet name.
    ``labels`` is None if an error may hide one.
    """

    name: str | None
    scale_set_id: str | None
    file: str
    line: int
    fleet: Fleet | None = None
    labels: Mapping[str, str] | None = field(default=None, compare=False)

    @property
    def source(self) -> str:
        """Where the document begins, like ``Fleet.source``."""
        return f"{self.file}:{self.line}"


@dataclass(frozen=True, slots=True)
class SpecSet:
    """Result of compiling a set of files. ``fleets`` and ``broken`` are sorted by file and line."""

    fleets: tuple[Fleet, ...]
    broken: tuple[BrokenSpec, ...]
    diagnostics: tuple[Diagnostic, ...]

    @property
    def fleets_by_scale_set(self) -> tuple[Fleet, ...]:
        """The valid fleets, and those that only share their name. Scale sets tell them apart."""
        return (*self.fleets, *(one.fleet for one in self.broken if one.fleet is not None))

    @property
    def errors(self) -> tuple[Diagnostic, ...]:
        """Diagnostics that are errors."""
        return tuple(diagnostic for diagnostic in self.diagnostics if diagnostic.is_error)


@dataclass(frozen=True, slots=True)
class _CachedFile:
    """Validation result of one file. ``references`` has the referenced files, or why they were refused."""

    source: SourceFile
    references: Mapping[str, bytes | str]
    drafts: tuple[Draft, ...]
    file_diagnostics: tuple[Diagnostic, ...]
    fleets: dict[int, Fleet] = field(default_factory=dict)


class CompileCache:
    """Cache of validated files: a file is validated again only if it, or a file that it refers to, has changed.

    This saves most of the time when one of many specs is edited. The result is the same as without
    a cache. A file that this cache lacks is taken out of ``earlier``, if that has it.
    """

    def __init__(self, earlier: CompileCache | None = None) -> None:
        self._known: dict[str, _CachedFile] = {}
        self._earlier = {} if earlier is None else earlier._known  # noqa: SLF001 -- the same class

    def add(self, other: CompileCache) -> None:
        """Add the files of another cache."""
        self._known.update(other._known)

    def drafts(
        self, source: SourceFile, read: ReadFile | None
    ) -> tuple[list[Draft], list[Diagnostic]]:
        """Return the drafts and file-level diagnostics of a file. The caller may modify the drafts."""
        known = self._known.get(source.path) or self._earlier.pop(source.path, None)
        if known is None or known.source != source or not _references_unchanged(known, read):
            results: dict[str, bytes | str] = {}
            drafts, file_diagnostics = validate_file(
                source, _recorded(read, results) if read else None
            )
            known = _CachedFile(source, results, tuple(drafts), tuple(file_diagnostics))
        self._known[source.path] = known
        own = [replace(draft, problems=list(draft.problems)) for draft in known.drafts]
        return own, list(known.file_diagnostics)

    def fleet(self, draft: Draft) -> Fleet:
        """Return the fleet of a valid draft from ``drafts``: the same object as long as its file is unchanged."""
        known = self._known[draft.file]
        # With the same path twice, the cache has only the last file.
        if not any(one.model is draft.model for one in known.drafts):
            return _fleet(draft)
        if id(draft.model) not in known.fleets:
            known.fleets[id(draft.model)] = _fleet(draft)
        return known.fleets[id(draft.model)]

    def keep_only(self, paths: Iterable[str]) -> None:
        """Remove all other files from the cache."""
        self._known = {path: self._known[path] for path in paths if path in self._known}


def _references_unchanged(known: _CachedFile, read: ReadFile | None) -> bool:
    if read is None:
        return not known.references
    return all(
        _read_result(read, known.source, name) == result
        for name, result in known.references.items()
    )


def _recorded(read: ReadFile, results: dict[str, bytes | str]) -> ReadFile:
    def recorded(source: SourceFile, relative: str) -> bytes:
        result = results[relative] = _read_result(read, source, relative)
        if isinstance(result, str):
            raise FileRefusedError(result)
        return result

    return recorded


def _read_result(read: ReadFile, source: SourceFile, relative: str) -> bytes | str:
    try:
        return read(source, relative)
    except FileRefusedError as error:
        return str(error)


def compile_specs(
    files: Sequence[SourceFile],
    read_file: ReadFile | None = None,
    *,
    cache: CompileCache | None = None,
) -> SpecSet:
    """Compile all documents in ``files``. Never raises, whatever the content.

    ``read_file`` reads a file that a spec refers to, or raises ``FileRefusedError``; without it,
    such references are errors. Repeated calls are faster with the same ``cache``.
    """
    with without_gc():
        return _compile(files, read_file, cache)


def _compile(
    files: Sequence[SourceFile], read_file: ReadFile | None, cache: CompileCache | None
) -> SpecSet:
    drafts: list[Draft] = []
    diagnostics: list[Diagnostic] = []
    results = (
        validate_files(files, read_file)
        if cache is None
        else [cache.drafts(source, read_file) for source in files]
    )
    for found, file_diagnostics in results:
        drafts += found
        diagnostics += file_diagnostics
    if cache is not None:
        cache.keep_only(source.path for source in files)
    # Errors in defaults are those of the specs that name them. First-boot files may be YAML, too.
    named = {name for draft in drafts for name in draft.referenced_files}
    if named:
        drafts = [one for one in drafts if one.is_fleet or normpath(one.file) not in named]
        diagnostics = [one for one in diagnostics if normpath(one.file) not in named]
    check_duplicates(drafts)
    for draft in drafts:
        diagnostics += (
            to_diagnostic(problem, draft.file, draft.text)
            for problem in _limit_problems(draft.problems)
        )
    fleet_of = _fleet if cache is None else cache.fleet
    return SpecSet(
        fleets=tuple(fleet_of(draft) for draft in drafts if not draft.broken),
        broken=tuple(
            BrokenSpec(
                draft.name,
                draft.scale_set_id,
                draft.file,
                draft.line,
                _fleet(draft) if draft.only_shares_name else None,
                draft.labels,
            )
            for draft in drafts
            if draft.broken
        ),
        diagnostics=sort_diagnostics(diagnostics),
    )


def _limit_problems(problems: list[Problem]) -> list[Problem]:
    """Keep the first problems of a document, in text order, and note how many others there are."""
    if len(problems) <= MAX_REPORTED:
        return problems
    ordered = sorted(problems, key=lambda one: (one.severity, one.span.line, one.span.column))
    last = ordered[MAX_REPORTED - 1]
    more = f"and {len(problems) - MAX_REPORTED:,} more in this document"
    return [*ordered[: MAX_REPORTED - 1], replace(last, notes=(*last.notes, more))]


def _fleet(draft: Draft) -> Fleet:
    origin = Origin(f"{draft.file}:{draft.line}", draft.document)
    fleet = resolve(cast("FleetDocument", draft.model), origin, draft.payloads)
    if draft.merged is None:
        return fleet
    return replace(fleet, inherited=tuple(inherited_fields(draft.merged)))
