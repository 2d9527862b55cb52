"""Checks values against the types and constraints of parameters, outputs and functions.

Source: Microsoft's "Parameters in ARM templates" and "Type definitions in ARM templates". The texts never contain a
value, which may be secret.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from providers.arm_templates.evaluation import invalid_template
from providers.arm_templates.values import (
    UNKNOWN,
    as_string,
    fingerprint,
    has_unknown,
    lowered,
    type_name,
)

if TYPE_CHECKING:
    from collections.abc import Iterator

# Each type as Azure spells it in answers, and the type of its values.
_TYPES = {
    "string": ("String", "String"),
    "securestring": ("SecureString", "String"),
    "int": ("Int", "Integer"),
    "bool": ("Bool", "Boolean"),
    "object": ("Object", "Object"),
    "secureobject": ("SecureObject", "Object"),
    "array": ("Array", "Array"),
}
_MAX_REFERENCES = 50


class Types:
    """The types of one template. Its methods raise ``TemplateError`` for an invalid declaration."""

    def __init__(self, template: Mapping[str, object]) -> None:
        self._template = template

    def resolved(self, declaration: object) -> dict[str, Any]:
        """A declaration together with the definition that it refers to, with names in lower case."""
        found = lowered(declaration)
        for _ in range(_MAX_REFERENCES):
            if "$ref" not in found:
                break
            pointer = str(found.pop("$ref"))
            target: object = self._template
            for part in pointer.lower().split("/")[1:]:
                table = dict(enumerate(target)) if isinstance(target, list) else {}
                target = lowered(table or target).get(part.replace("~1", "/").replace("~0", "~"))
            if not isinstance(target, Mapping):
                raise invalid_template(f"The type '{pointer}' is not defined in the template")
            found = lowered(target) | found
        if "$ref" in found:
            raise invalid_template(f"The type '{found['$ref']}' refers to itself")
        if "type" in found and str(found["type"]).lower() not in _TYPES:
            raise invalid_template(f"The type '{found['type']}' is not one of {', '.join(_TYPES)}")
        return found

    def shown(self, declaration: object, value: object) -> dict[str, object]:
        """A parameter or output as a deployment shows it: a secure one has no value."""
        kind = str(self.resolved(declaration).get("type", "object")).lower()
        hidden = self._has_secret(declaration, set())
        return {"type": _TYPES[kind][0]} | ({} if hidden else {"value": value})

    def _has_secret(self, declaration: object, seen: set[int]) -> bool:
        if id(declaration) in seen or not isinstance(declaration, Mapping):
            return False
        seen.add(id(declaration))
        rules = self.resolved(declaration)
        inner = [
            rules.get("items"),
            rules.get("additionalproperties"),
            *_listed(rules.get("prefixitems")),
            *lowered(rules.get("properties")).values(),
            *lowered(lowered(rules.get("discriminator")).get("mapping")).values(),
        ]
        is_secret = str(rules.get("type")).lower().startswith("secure")
        return is_secret or any(self._has_secret(one, seen) for one in inner)

    def check(self, declaration: object, value: object, what: str) -> None:
        """Raise ``TemplateError`` if a value does not fit. ``what`` is, for example, ``parameter 'size'``."""
        why = next(self._objections(declaration, value), None)
        if why is not None:
            raise invalid_template(
                f"The provided value for the template {what} is not valid. {why}"
            )

    def _objections(self, declaration: object, value: object) -> Iterator[str]:
        if declaration is False:
            yield "The type does not allow it"
        rules = self.resolved(declaration)
        if value is UNKNOWN or "type" not in rules or (value is None and rules.get("nullable")):
            return
        wanted = _TYPES[str(rules["type"]).lower()][1]
        if type_name(value) != wanted:
            yield f"Expected a value of type '{wanted}', but received a value of type '{type_name(value)}'"
        yield from _outside_limits(rules, value)
        if isinstance(value, list):
            yield from self._in_array(rules, value)
        if isinstance(value, Mapping):
            yield from self._in_object(rules, value)

    def _in_array(self, rules: Mapping[str, Any], value: list[object]) -> Iterator[str]:
        first = _listed(rules.get("prefixitems"))
        if len(value) < len(first):
            yield f"The array must have at least {len(first)} items"
        for index, entry in enumerate(value):
            declaration = first[index] if index < len(first) else rules.get("items")
            yield from (f"Item {index}: {why}" for why in self._objections(declaration, entry))

    def _in_object(self, rules: Mapping[str, Any], value: Mapping[str, object]) -> Iterator[str]:
        declared, given = lowered(rules.get("properties")), lowered(value)
        if discriminator := lowered(rules.get("discriminator")):
            key = str(discriminator.get("propertyname")).lower()
            variants = lowered(discriminator.get("mapping"))
            variant = variants.get(str(given.get(key)).lower())
            if variant is not None:
                inner = self.resolved(variant)
                properties: dict[str, Any] = {key: {}} | lowered(inner.get("properties"))
                yield from self._in_object(inner | {"properties": properties}, value)
            elif given.get(key) is not UNKNOWN:
                yield f"The property '{key}' must be one of '{','.join(variants)}'"
        for name in declared | given:
            declaration = declared.get(name, rules.get("additionalproperties"))
            for why in self._objections(declaration, given.get(name)):
                yield f"Property '{name}': {why if name in given else 'It is required'}"


def _listed(value: object) -> list[object]:
    return value if isinstance(value, list) else []


def _outside_limits(rules: Mapping[str, Any], value: object) -> Iterator[str]:
    allowed = _listed(rules.get("allowedvalues"))
    if allowed and not has_unknown(value) and not _is_allowed(value, allowed):
        listed = ",".join(map(as_string, allowed))
        yield f"The value is not part of the allowed value(s): '{listed}'"
    if isinstance(value, str | list):
        size, subject, rule = len(value), "Length of the value", "length"
    elif isinstance(value, int):
        size, subject, rule = value, "The value", "value"
    else:
        return
    least, most = rules.get(f"min{rule}"), rules.get(f"max{rule}")
    if isinstance(least, int) and size < least:
        yield f"{subject} should be greater than or equal to '{least}'"
    if isinstance(most, int) and size > most:
        yield f"{subject} should be less than or equal to '{most}'"


def _is_allowed(value: object, allowed: list[object]) -> bool:
    def key(one: object) -> object:
        return one.lower() if isinstance(one, str) else fingerprint(one)

    keys = set(map(key, allowed))
    # For an array, the allowed values can be those of its items.
    return key(value) in keys or (isinstance(value, list) and set(map(key, value)) <= keys)
