"""Build the field reference ``docs/reference/spec.md`` from the JSON Schema.

Types, limits and defaults come from the models, descriptions from the docstrings of their fields.
Fields that only validation uses are listed in this module; a test compares the list with the fields that the
code reads.
"""

from __future__ import annotations

import json
from dataclasses import dataclass
from typing import TYPE_CHECKING, TypeAlias, cast

from controller.spec.schema import complete_schema

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from providers.base import Json

_Schema: TypeAlias = "Mapping[str, Json]"

AT_VALIDATION: Mapping[str, str] = {
    "Quorum.voters": "the planner counts the existing VMs",
    "Quorum.zoneLossSafe": "with either value, replacements and scale-ins keep a majority outside each zone",
}
"""Fields that are used only when a spec is validated, and what the planner does instead."""

_SECOND_TEMPLATE = "spec.pools[].template."

_INTRODUCTION = """\
# Spec reference

Generated from the code by `make golden`; do not edit. `evenkeel schema` prints the same as JSON Schema, for editors.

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
    schema: _Schema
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
        for name in _properties(section.schema)
    )


def _sections() -> dict[str, _Section]:
    """Return all sections in the order in which their fields appear in a spec."""
    schema = complete_schema()
    definitions = cast("dict[str, _Schema]", schema["$defs"])
    found = {"": _Section("FleetDocument", schema, [""])}

    def visit(schema: _Schema, path: str) -> None:
        for field, named, suffix in _references(schema):
            place = f"{path}.{field}{suffix}".lstrip(".")
            found.setdefault(named, _Section(named, definitions[named], [])).paths.append(place)
            visit(definitions[named], place)

    visit(schema, "")
    return found


def _references(schema: _Schema) -> Iterator[tuple[str, str, str]]:
    """Yield each field that contains a mapping, the name of the mapping, and ``[]`` if it is a list."""
    for field, inner in _properties(schema).items():
        for text in map(json.dumps, _forms(inner)):
            if "#/$defs/" in text and "JsonValue" not in text:
                named = text.split("#/$defs/")[1].split('"')[0]
                yield field, named, "[]" if '"type": "array"' in text else ""


def _forms(schema: _Schema) -> list[_Schema]:
    """Return the alternatives of a field."""
    choices = cast("list[_Schema]", schema.get("anyOf") or schema.get("oneOf") or [])
    return [form for one in choices for form in _forms(one)] or [schema]


def _properties(schema: _Schema) -> dict[str, _Schema]:
    return cast("dict[str, _Schema]", schema.get("properties", {}))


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
    required = cast("list[str]", section.schema.get("required", []))
    for field, schema in _properties(section.schema).items():
        default = "*required*" if field in required else _default(schema)
        kind = _type(schema, sections).replace("|", "\\|")
        yield f"| `{field}` | {kind} | {default} | {_meaning(section.name, field, schema)} |"


def _meaning(section: str, field: str, schema: _Schema) -> str:
    text = str(schema.get("description", ""))
    key = f"{section}.{field}"
    if key in AT_VALIDATION:
        text += f" Used for validation only: {AT_VALIDATION[key]}."
    return text.replace("|", "\\|").replace("\n", " ")


def _default(schema: _Schema) -> str:
    if "default" not in schema:
        return "*absent*"
    value = schema["default"]
    return "empty" if value == [] else f"`{value if isinstance(value, str) else json.dumps(value)}`"


def _type(schema: _Schema, sections: Mapping[str, _Section]) -> str:
    """Describe the accepted values."""
    if "$ref" in schema:
        named = str(schema["$ref"]).rpartition("/")[2]
        return f"[mapping](#{_anchor(sections[named])})" if named in sections else "any value"
    for union in ("anyOf", "oneOf"):
        if union not in schema:
            continue
        choices = cast("list[_Schema]", schema[union])
        return " or ".join(_type(choice, sections) for choice in choices)
    values = [schema["const"]] if "const" in schema else cast("list[Json]", schema.get("enum", []))
    return ", ".join(f"`{_yaml_value(value)}`" for value in values) or _kind(schema, sections)


def _yaml_value(value: Json) -> str:
    """Format a value as it is written in YAML. Strings that look like numbers are quoted."""
    needs_no_quotes = isinstance(value, str) and not value.isdigit()
    return str(value) if needs_no_quotes else json.dumps(value)


def _kind(schema: _Schema, sections: Mapping[str, _Section]) -> str:
    match schema.get("type"):
        case "array":
            inner = _type(cast("_Schema", schema["items"]), sections)
            return f"list of {inner}" + (", not empty" if "minItems" in schema else "")
        case "object":
            inner = _type(cast("_Schema", schema["additionalProperties"]), sections)
            return f"mapping of string to {inner}"
        case "integer" | "number":
            return _number(schema)
        case "boolean":
            return "`true`, `false`"
        case _:
            return _text(schema)


def _number(schema: _Schema) -> str:
    kind = "integer" if schema["type"] == "integer" else "number"
    least, most = schema.get("minimum"), schema.get("maximum")
    if "exclusiveMinimum" in schema:
        return f"{kind} greater than {schema['exclusiveMinimum']}"
    if least is not None and most is not None:
        return f"{kind}, {least} to {most}"
    return kind if least is None else f"{kind}, {least} or more"


def _text(schema: _Schema) -> str:
    examples = cast("list[Json]", schema.get("examples", []))
    if schema.get("format") == "date-time":
        return f"RFC 3339 time, such as `{examples[0]}`"
    if examples:
        return f"ARM id, such as `{str(examples[0]).replace('...', '…')}`"
    pattern = str(schema.get("pattern", "")).removeprefix("^(?:").removesuffix(")$")
    return f"string matching `{pattern}`" if pattern else "string"


def _anchor(section: _Section) -> str:
    """Return the anchor that Markdown renderers create for the heading of a section."""
    letters = (letter for letter in section.paths[0].lower() or "document" if letter.isalnum())
    return "".join(letters)
