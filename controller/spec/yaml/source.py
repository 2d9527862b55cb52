"""Content of spec files, and the conversion of problems to diagnostics."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.spec.diagnostic import WHOLE_FILE, Diagnostic, Severity, Span
from controller.spec.yaml.escaped_secrets import find_escaped_secrets
from controller.spec.yaml.secrets import MASK, MAX_QUOTED, SpecLines, mask_quoted, shorten_quoted

if TYPE_CHECKING:
    from controller.spec.error_codes import Code

LINE_BREAK = re.compile(r"\r\n|\r|\n")


@dataclass(frozen=True, slots=True)
class SourceFile:
    """Content of one spec file. ``path`` is shown to users."""

    path: str
    content: bytes


class FileRefusedError(Exception):
    """A referenced file must not be read. The message completes a sentence that starts with the file name."""


type ReadFile = Callable[[SourceFile, str], bytes]


@dataclass(frozen=True, slots=True)
class Problem:
    """An error or warning without its file."""

    code: Code
    message: str
    span: Span = WHOLE_FILE
    label: str = ""
    help: str = ""
    notes: tuple[str, ...] = ()
    severity: Severity = Severity.ERROR


def to_diagnostic(problem: Problem, path: str, text: SpecLines) -> Diagnostic:
    """Create the diagnostic for a problem in the file ``path`` with this ``text``. Secrets are masked."""
    span = problem.span
    source_line, value, hidden = "", "", None
    if 0 < span.line <= len(text.lines):
        line, most = text.lines[span.line - 1], span.column - 1 + MAX_QUOTED
        source_line = line if len(line) <= most else f"{line[:most]}…"
        value = line[span.column - 1 : span.end_column - 1].strip("\"'")
        hidden = text.hidden_from(span.line)
    if hidden is not None:
        source_line = source_line[: hidden - 1] + f" {MASK}"

    # The message may quote the hidden text, or if the whole line is hidden, anything in it. A value
    # of several lines ends after its span.
    inside = hidden is not None and (span.end_column > hidden or hidden == 1)
    # Messages cut and split the value. Afterwards, no pattern would find a secret in it.
    has_secret = any(find_escaped_secrets(value[: 2 * MAX_QUOTED]))
    inside = inside or has_secret or "PRIVATE KEY" in problem.message

    def masked(sentence: str) -> str:
        return mask_quoted(sentence) if inside else shorten_quoted(sentence, value)

    return Diagnostic(
        code=problem.code,
        severity=problem.severity,
        message=masked(problem.message),
        file=path,
        line=span.line,
        column=span.column,
        end_column=span.end_column,
        source_line=source_line,
        # The label may contain the path and with it a key from the hidden text.
        label="" if inside else problem.label[:MAX_QUOTED],
        help=masked(problem.help),
        notes=tuple(masked(note) for note in problem.notes),
    )
