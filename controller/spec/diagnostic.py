"""Errors and warnings about specs, as values. ``controller.cli`` formats them."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Iterable

    from controller.spec.error_codes import Code


class Severity(StrEnum):
    """``ERROR`` freezes the fleet that the document describes; ``WARNING`` does not."""

    ERROR = "error"
    WARNING = "warning"


class Span(NamedTuple):
    """Part of a line. Line and columns count from 1, in code points; ``end_column`` is exclusive."""

    line: int
    column: int
    end_column: int


WHOLE_FILE = Span(0, 0, 0)


@dataclass(frozen=True, slots=True)
class Diagnostic:
    """An error or warning, with its position and how to fix it.

    ``line`` is 0 if it applies to the whole file; then ``source_line`` is empty. ``label`` is shown
    next to the caret, ``help`` says how to fix the problem, ``notes`` have reasons and related
    positions.
    """

    code: Code
    severity: Severity
    message: str
    file: str
    line: int
    column: int
    end_column: int
    source_line: str = ""
    label: str = ""
    help: str = ""
    notes: tuple[str, ...] = ()

    @property
    def is_error(self) -> bool:
        """Whether the document must not be applied."""
        return self.severity is Severity.ERROR


def sort_diagnostics(diagnostics: Iterable[Diagnostic]) -> tuple[Diagnostic, ...]:
    """Sort by file, line, column and code, so that the output is reproducible."""
    return tuple(sorted(diagnostics, key=lambda d: (d.file, d.line, d.column, d.code, d.message)))
