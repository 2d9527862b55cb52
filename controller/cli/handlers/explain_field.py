"""Explains a field of specs, like ``kubectl explain``. Needs no spec, no provider and no network."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from controller.cli.output.exit_codes import CommandError, Exit
from controller.spec.field_reference import UnknownFieldError, find_field

if TYPE_CHECKING:
    from controller.cli.output.printer import Printer
    from controller.spec.field_reference import FieldFacts
    from providers.base import Json


def explain_field(path: str, printer: Printer) -> int:
    """Print the type, default and meaning of a field, and of those below it. Raises ``CommandError``.

    The path can have indexes, like those in errors: ``spec.pools[0].sizes``.
    """
    try:
        found = find_field(re.sub(r"\[\d*\]", "", path).strip(".").split("."))
    except UnknownFieldError as error:
        known = ", ".join(error.known)
        hint = f"did you mean {known}?" if len(error.known) == 1 else f"there are {known}"
        raise CommandError(str(error), hint=hint) from None
    if printer.output != "text":
        printer.document({**_entry(found), "fields": [_entry(one) for one in found.fields]})
        return Exit.DONE
    wrap = printer.out.wrap
    blocks = [f"{wrap(_head(found.path, found), '  ', first='')}\n{wrap(found.meaning, '  ')}"]
    for one in found.fields:
        head = wrap(_head(one.path.rpartition(".")[2], one), "      ", first="  ")
        blocks.append(f"{head}\n{wrap(one.meaning, '    ')}")
    if found.fields:
        blocks[1] = f"Fields:\n{blocks[1]}"
    printer.data("\n\n".join(blocks))
    return Exit.DONE


def _head(name: str, field: FieldFacts) -> str:
    default = {"required": "required", "absent": "optional"}.get(field.default)
    return f"{name}  <{field.type}>  {default or f'default: {field.default}'}".replace("`", "")


def _entry(field: FieldFacts) -> dict[str, Json]:
    return {
        "field": field.path,
        "type": field.type,
        "default": field.default,
        "meaning": field.meaning,
    }
