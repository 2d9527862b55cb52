"""Explains the code of an error in a spec. Needs no spec, no provider and no network."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.cli.output.exit_codes import CommandError, Exit
from controller.core.model.suggestions import suggest
from controller.spec.error_codes import MEANINGS, Code
from controller.spec.error_remedies import REMEDIES

if TYPE_CHECKING:
    from controller.cli.output.printer import Printer

_EFFECT = (
    "An error freezes the fleet of its spec and no other; a warning stops nothing. "
    f"{suggest('validate')} shows the line, and the remedy for that case."
)


def is_code(name: str) -> bool:
    """Whether an error has this code, in any case."""
    return name.upper() in MEANINGS


def explain_code(name: str, printer: Printer) -> int:
    """Print the meaning and the remedy of a code such as ``EK0605``. Raises ``CommandError`` if there is none."""
    if not is_code(name):
        raise CommandError(
            f"there is no error code {name}, and no fleet of this name",
            hint=f"a newer version of Evenkeel may have it; {suggest('man')} lists the codes of this one",
        )
    code = Code(name)
    remedy = REMEDIES[code]
    if printer.output != "text":
        printer.document({"code": code.value, "meaning": MEANINGS[code], "remedy": remedy})
        return Exit.DONE
    paragraphs = (f"{code}: {MEANINGS[code]}", f"To do: {remedy}", _EFFECT)
    printer.data("\n\n".join(map(printer.out.wrap, paragraphs)))
    return Exit.DONE
