"""Describes the fields of a JSON Schema in words, for ``explain`` and for the references in the manual."""

from __future__ import annotations

import json
from dataclasses import dataclass
from typing import TYPE_CHECKING, cast

from controller.spec.schema import complete_schema
from controller.spec.suggest import closest_field

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from providers.base import Json

type Schema = Mapping[str, Json]


@dataclass(frozen=True, slots=True)
class FieldFacts:
    """A field of a spec. ``fields`` are those directly below it, without their own."""

    path: str
    type: str
    default: str
    meaning: str
    fields: tuple[FieldFacts, ...] = ()


class UnknownFieldError(LookupError):
    """A path names no field. ``known`` are the paths that it could have had instead."""

    def __init__(self, path: str, known: Sequence[str]) -> None:
        super().__init__(f"a spec has no field {path}")
        self.known = known


def find_field(steps: Sequence[str]) -> FieldFacts:
    """Return the field at a path, whose case does not matter. Raises ``UnknownFieldError``."""
    inner: Schema = complete_schema()
    definitions = cast("dict[str, Schema]", inner["$defs"])
    mappings = {name: "mapping" for name, one in definitions.items() if properties(one)}

    def facts(mapping: Schema, above: str, name: str, below: Schema) -> FieldFacts:
        schema, path = properties(mapping)[name], f"{above}{name}"
        return FieldFacts(
            path,
            type_words(schema, mappings),
            default_words(mapping, name).strip("*"),
            str(schema.get("description") or below.get("description", "")),
            tuple(facts(below, f"{path}.", one, {}) for one in properties(below)),
        )

    found, above = FieldFacts("", "", "", ""), ""
    for step in steps:
        names = tuple(properties(inner))
        name = next((one for one in names if one.lower() == step.lower()), None)
        if name is None:
            meant = closest_field(step, names)
            known = [f"{above}{one}" for one in ([meant] if meant else names)]
            raise UnknownFieldError(f"{above}{step}", known or [found.path])
        named = (definitions[one] for field, one, _ in references(inner) if field == name)
        below = next(named, {})
        found, inner, above = facts(inner, above, name, below), below, f"{above}{name}."
    return found


def references(schema: Schema) -> Iterator[tuple[str, str, str]]:
    """Yield each field that contains a mapping, the name of the mapping, and ``[]`` if it is a list."""
    for field, inner in properties(schema).items():
        for text in map(json.dumps, _forms(inner)):
            if "#/$defs/" in text and "JsonValue" not in text:
                named = text.split("#/$defs/")[1].split('"')[0]
                yield field, named, "[]" if '"type": "array"' in text else ""


def _forms(schema: Schema) -> list[Schema]:
    """Return the alternatives of a field."""
    choices = cast("list[Schema]", schema.get("anyOf") or schema.get("oneOf") or [])
    return [form for one in choices for form in _forms(one)] or [schema]


def properties(schema: Schema) -> dict[str, Schema]:
    """Return the fields of a mapping."""
    return cast("dict[str, Schema]", schema.get("properties", {}))


def default_words(mapping: Schema, field: str) -> str:
    """Return the default of a field, or that it is required or absent."""
    schema = properties(mapping)[field]
    if field in cast("list[str]", mapping.get("required", [])):
        return "*required*"
    if "default" not in schema:
        return "*absent*"
    value = schema["default"]
    return "empty" if value == [] else f"`{value if isinstance(value, str) else json.dumps(value)}`"


def type_words(schema: Schema, mappings: Mapping[str, str]) -> str:
    """Describe the accepted values. ``mappings`` has the words for each named mapping."""
    if "$ref" in schema:
        named = str(schema["$ref"]).rpartition("/")[2]
        return mappings.get(named, "any value")
    for union in ("anyOf", "oneOf"):
        if union not in schema:
            continue
        choices = cast("list[Schema]", schema[union])
        return " or ".join(type_words(choice, mappings) for choice in choices)
    values = [schema["const"]] if "const" in schema else cast("list[Json]", schema.get("enum", []))
    return ", ".join(f"`{_yaml_value(value)}`" for value in values) or _kind(schema, mappings)


def _yaml_value(value: Json) -> str:
    """Format a value as it is written in YAML. Strings that look like numbers are quoted."""
    needs_no_quotes = isinstance(value, str) and not value.isdigit()
    return str(value) if needs_no_quotes else json.dumps(value)


def _kind(schema: Schema, mappings: Mapping[str, str]) -> str:
    match schema.get("type"):
        case "array":
            inner = type_words(cast("Schema", schema["items"]), mappings)
            return f"list of {inner}" + (", not empty" if "minItems" in schema else "")
        case "object":
            inner = type_words(cast("Schema", schema["additionalProperties"]), mappings)
            return f"mapping of string to {inner}"
        case "integer" | "number":
            return _number(schema)
        case "boolean":
            return "`true`, `false`"
        case _:
            return _text(schema)


def _number(schema: Schema) -> str:
    kind = "integer" if schema["type"] == "integer" else "number"
    least, most = schema.get("minimum"), schema.get("maximum")
    if "exclusiveMinimum" in schema:
        return f"{kind} greater than {schema['exclusiveMinimum']}"
    if least is not None and most is not None:
        return f"{kind}, {least} to {most}"
    return kind if least is None else f"{kind}, {least} or more"


def _text(schema: Schema) -> str:
    examples = cast("list[Json]", schema.get("examples", []))
    if schema.get("format") == "date-time":
        return f"RFC 3339 time, such as `{examples[0]}`"
    if examples:
        return f"ARM id, such as `{str(examples[0]).replace('...', '…')}`"
    pattern = str(schema.get("pattern", "")).removeprefix("^(?:").removesuffix(")$")
    if pattern.endswith("%"):
        return "percentage, such as `10%`"
    return f"string matching `{pattern}`" if pattern else "string"
