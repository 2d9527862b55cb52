"""Build the field reference ``docs/reference/spec.md`` from the JSON Schema.

Types, limits and defaults come from the models, descriptions from the docstrings of their fields.
Fields that only validation uses are listed in this module; a test compares the list with the fields that the
code reads.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, cast

from controller.spec.field_reference import (
    Schema,
    default_words,
    properties,
    references,
    type_words,
)
from controller.spec.schema import complete_schema

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping


AT_VALIDATION: Mapping[str, str] = {
    "Quorum.voters": "the planner counts the existing VMs",
    "Quorum.zoneLossSafe": "with either value, replacements and scale-ins keep a majority outside each zone",
}
"""Fields that are used only when a spec is validated, and what the planner does instead."""

_SECOND_TEMPLATE = "spec.pools[].template."

_INTRODUCTION = """\
# Spec reference

Generated from the code by `make golden`; do not edit. `evenkeel explain spec.update` shows one field, and `evenkeel schema`
prints all as JSON Schema, for editors.

All fields are listed here; any other field is an error. [Writing specs](../getting-started/specs.md) explains how specs are read, and
[errors](errors.md) lists the error codes.

- *required*: the field must be set.
- *absent*: the field is optional and has no default value. Its description says what applies without it.

## Sections
"""


@dataclass(frozen=True, slots=True)
class _Section:
    """A mapping in a spec: its schema, and all paths where it is used."""

    name: str
    schema: Schema
    paths: list[str]


def spec_reference() -> str:
    """Build the page: an introduction, a list of sections, and a table of fields for each section."""
    sections = _sections()
    lines = [_INTRODUCTION]
    lines += [
        f"- [`{section.paths[0] or 'document'}`](#{_anchor(section)})"
        for section in sections.values()
    ]
    for section in sections.values():
        lines += ["", *_section_lines(section, sections)]
    return "\n".join(lines) + "\n"


def field_paths() -> frozenset[str]:
    """Return the dotted paths of all fields, such as ``spec.template.dataDisks[].lun``."""
    return frozenset(
        f"{path}.{name}".lstrip(".")
        for section in _sections().values()
        for path in section.paths
        for name in properties(section.schema)
    )


def _sections() -> dict[str, _Section]:
    """Return all sections in the order in which their fields appear in a spec."""
    schema = complete_schema()
    definitions = cast("dict[str, Schema]", schema["$defs"])
    found = {"": _Section("FleetDocument", schema, [""])}

    def visit(schema: Schema, path: str) -> None:
        for field, named, suffix in references(schema):
            place = f"{path}.{field}{suffix}".lstrip(".")
            found.setdefault(named, _Section(named, definitions[named], [])).paths.append(place)
            visit(definitions[named], place)

    visit(schema, "")
    return found


def _section_lines(section: _Section, sections: Mapping[str, _Section]) -> Iterator[str]:
    yield f"## `{section.paths[0] or 'document'}`"
    yield ""
    yield str(section.schema.get("description", ""))
    others = [path for path in section.paths[1:] if not path.startswith(_SECOND_TEMPLATE)]
    if others:
        yield ""
        yield "Also used in " + ", ".join(f"`{path}`" for path in others) + "."
    yield ""
    yield "| field | type | default | meaning |"
    yield "|---|---|---|---|"
    links = {name: f"[mapping](#{_anchor(one)})" for name, one in sections.items()}
    for field, schema in properties(section.schema).items():
        default = default_words(section.schema, field)
        kind = type_words(schema, links).replace("|", "\\|")
        yield f"| `{field}` | {kind} | {default} | {_meaning(section.name, field, schema)} |"


def _meaning(section: str, field: str, schema: Schema) -> str:
    text = str(schema.get("description", ""))
    key = f"{section}.{field}"
    if key in AT_VALIDATION:
        text += f" Used for validation only: {AT_VALIDATION[key]}."
    return text.replace("|", "\\|").replace("\n", " ")


def _anchor(section: _Section) -> str:
    """Return the anchor that Markdown renderers create for the heading of a section."""
    letters = (letter for letter in section.paths[0].lower() or "document" if letter.isalnum())
    return "".join(letters)
