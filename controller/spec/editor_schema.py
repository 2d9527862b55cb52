"""Makes the JSON Schema fit for files of defaults, and for specs that name some.

A schema cannot read other files. So the mappings that are merged with defaults lose their required fields and accept ``null``,
and a second definition, such as ``CompleteTemplate``, has these rules for wherever nothing is inherited: in specs without
``defaults``, and in lists, which are replaced as a whole.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from controller.spec.model.fleet import DEFAULTS_KIND, KIND

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.spec.yaml.nodes import Path

type _Schema = dict[str, Any]

_DEFINITIONS = "#/$defs/"
_RULES = ("required", "if", "then", "else", "not", "oneOf")
"""The keywords that say which fields a mapping must have, or must not have together."""
_NOT_NULL = {"$ref": f"{_DEFINITIONS}NotNull"}


def with_inheritance(schema: _Schema, not_shared: Sequence[Path]) -> _Schema:
    """Return the published schema for that of a complete spec, which is changed. Defaults cannot have the fields ``not_shared``."""
    definitions = schema["$defs"]
    merged = {*_merged("Spec", definitions), "Metadata"}
    for name, definition in list(definitions.items()):
        if name in merged:
            definitions[f"Complete{name}"] = _split(definition, merged)
        _complete_in_lists(definition, merged, is_listed=name not in merged)
    definitions["NotNull"] = {"type": ["array", "boolean", "number", "object", "string"]}
    words = f"`{KIND}`, or `{DEFAULTS_KIND}` for settings that several fleets share."
    kind = {"enum": [KIND, DEFAULTS_KIND], "type": "string", "description": words}
    schema["properties"]["kind"] = {**kind, "markdownDescription": words}
    return {
        **{key: value for key, value in schema.items() if key != "$defs"},
        "required": ["apiVersion", "kind"],
        "if": {"properties": {"kind": {"const": DEFAULTS_KIND}}, "required": ["kind"]},
        "then": _without(not_shared),
        "else": _fleet(),
        "$defs": dict(sorted(definitions.items())),
    }


def _fleet() -> _Schema:
    inherits = {"spec": {"type": "object", "required": ["defaults"]}}
    return {
        "required": ["metadata", "spec"],
        "if": {"properties": inherits, "required": ["spec"]},
        "then": {"properties": {"metadata": {**_NOT_NULL, "required": ["name"]}}},
        "else": {"properties": {"metadata": _complete("Metadata"), "spec": _complete("Spec")}},
    }


def _without(paths: Sequence[Path]) -> _Schema:
    found: _Schema = {}
    for *parents, last in paths:
        inner = found
        for key in parents:
            inner = inner.setdefault("properties", {}).setdefault(key, {})
        inner.setdefault("properties", {})[last] = False
    return found


def _complete(name: str) -> _Schema:
    return {"$ref": f"{_DEFINITIONS}Complete{name}"}


def _forms(field: _Schema) -> list[_Schema]:
    return list(field.get("anyOf") or field.get("oneOf") or [field])


def _name(form: _Schema) -> str:
    return str(form.get("$ref", "")).removeprefix(_DEFINITIONS)


def _merged(name: str, definitions: _Schema) -> Iterator[str]:
    """Yield a mapping and those below it, without the entries of lists."""
    if "properties" in definitions.get(name, {}):
        yield name
        for field in definitions[name]["properties"].values():
            for form in _forms(field):
                yield from _merged(_name(form), definitions)


def _split(definition: _Schema, merged: set[str]) -> _Schema:
    """Take the rules for a complete mapping out of its definition, and return them."""
    rules = {key: definition.pop(key) for key in _RULES if key in definition}
    below = {}
    for key, field in definition["properties"].items():
        inner = next((name for form in _forms(field) if (name := _name(form)) in merged), "")
        values = field.get("additionalProperties")
        if inner:
            below[key] = _complete(inner)
            continue
        if isinstance(values, dict) and "type" in values:
            _allow_null(values)
            below[key] = {**_NOT_NULL, "additionalProperties": _NOT_NULL}
        _allow_null(field)
    definition["type"] = ["object", "null"]
    return {**_NOT_NULL, **rules, "properties": below, "additionalProperties": _NOT_NULL}


def _allow_null(field: _Schema) -> None:
    if "const" in field:
        field["enum"] = [field.pop("const")]
    if "enum" in field:
        field["enum"] = [*field["enum"], None]
    if "type" in field:
        field["type"] = [field["type"], "null"]
    for key in {"anyOf", "oneOf"} & field.keys():
        field[key] = [*field[key], {"type": "null"}]


def _complete_in_lists(node: object, merged: set[str], *, is_listed: bool) -> None:
    """Add the rules for complete mappings to the references within lists."""
    if isinstance(node, list):
        for one in node:
            _complete_in_lists(one, merged, is_listed=is_listed)
    elif isinstance(node, dict):
        for key, inner in node.items():
            _complete_in_lists(inner, merged, is_listed=is_listed or key == "items")
        if is_listed and _name(node) in merged:
            node["allOf"] = [_complete(_name(node))]
