"""Microsoft's OpenAPI documents: find operations, and validate bodies.

References are resolved and ``allOf`` is merged. Objects must not have undescribed properties. Enumerations that
Microsoft marks as extensible (``modelAsString``) accept any string, unless ``is_strict``.
"""

from __future__ import annotations

import json
import posixpath
import re
from dataclasses import dataclass, field
from functools import cached_property
from typing import TYPE_CHECKING, Any

from jsonschema import Draft202012Validator

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping
    from pathlib import Path

_COMMON = {
    "common-types/v1/common.json": "compute-common-types-v1/common.json",
    "common-types/resource-management/": "arm-common-types-v3/types.json",
}
_SERVICES = ("compute-2024-07-01", "skus-2021-07-01", "locks-2020-05-01")
# Parts of a path template that match any number of segments.
_WIDE = {"{scope}", "{parentResourcePath}", "{resourceType}", "{resourceUri}"}
_CHECKED_OUT = (
    "authorization",
    "compute",
    "monitor",
    "network",
    "recoveryservices",
    "recoveryservicesbackup",
    "resourcegraph",
    "resources",
)
_GENERIC = r"^/\{resourceId\}$|\{resourceName\}$"
_KEPT = ("type", "required", "minItems", "maxItems", "uniqueItems", "minimum", "maximum")


@dataclass(frozen=True)
class Described:
    """A described operation. ``file`` is its document."""

    file: str
    method: str
    template: str
    raw: Mapping[str, Any]

    @cached_property
    def pattern(self) -> re.Pattern[str]:
        """Regular expression for the paths of the operation."""
        parts = [part for part in self.template.split("/") if part]
        words = [
            ".+" if part in _WIDE else "[^/]+" if part.startswith("{") else re.escape(part)
            for part in parts
        ]
        return re.compile("/" + "/".join(words), re.IGNORECASE)


@dataclass
class OpenApi:
    """The OpenAPI documents in a directory."""

    folder: Path
    is_strict: bool = False
    _documents: dict[str, Any] = field(default_factory=dict)
    _definitions: dict[str, Any] = field(default_factory=dict)
    _errors: dict[str, set[str]] = field(default_factory=dict)

    @cached_property
    def operations(self) -> list[Described]:
        """All operations, those with the most specific paths first."""
        found = [
            Described(file, method.upper(), template, raw)
            for service in _SERVICES
            for path in sorted((self.folder / "openapi" / service).glob("*.json"))
            for file in [f"{service}/{path.name}"]
            for template, methods in self._document(file).get("paths", {}).items()
            for method, raw in methods.items()
        ]
        return sorted(found, key=lambda each: sum(each.template.count(word) for word in _WIDE))

    def find(self, method: str, path: str) -> Described | None:
        """Return the operation of a request; None if it is not described."""
        fitting = (each for each in self.operations if each.method == method)
        return next((each for each in fitting if each.pattern.fullmatch(path)), None)

    def parameters(self, described: Described, where: str) -> dict[str, Any]:
        """Return the parameters of an operation in its path, query, header or body, by name."""
        found = {}
        for entry in described.raw.get("parameters", []):
            parameter = self._pointed(described.file, entry)
            if parameter.get("in") == where:
                found[str(parameter["name"])] = parameter
        return found

    def body_errors(self, described: Described, schema: Mapping[str, Any], body: Any) -> set[str]:
        """Return all errors of a body, each with its path."""
        key = json.dumps([described.file, schema, body])
        if key not in self._errors:
            errors = Draft202012Validator(self._schema(described.file, schema)).iter_errors(body)
            self._errors[key] = {text for error in errors for text in _messages(error)}
        return set(self._errors[key])

    def request_schema(self, described: Described) -> dict[str, Any]:
        """Return the schema of the body of a request, with all references resolved."""
        [body] = self.parameters(described, "body").values()
        return self._schema(described.file, body["schema"])

    def examples(self, described: Described) -> Iterator[tuple[str, dict[str, Any]]]:
        """Yield the official examples of an operation, with their names."""
        for entry in described.raw.get("x-ms-examples", {}).values():
            tail = str(entry["$ref"]).removeprefix("./examples/")
            path = self.folder / "examples" / described.file.partition("/")[0] / tail
            if path.is_file():
                yield path.stem, json.loads(path.read_text())

    def _document(self, file: str) -> Any:
        if file not in self._documents:
            path = self._path(file)
            self._documents[file] = (
                json.loads(path.read_text("utf-8-sig")) if path.is_file() else {}
            )
        return self._documents[file]

    def _path(self, file: str) -> Path:
        return self.folder / "openapi" / file

    def _target(self, file: str, reference: str) -> tuple[str, str]:
        document, _, pointer = reference.partition("#")
        if not document:
            return file, pointer
        for part, known in _COMMON.items():
            if part in document:
                return known, pointer
        return f"{file.partition('/')[0]}/{document.rpartition('/')[2]}", pointer

    def _pointed(self, file: str, entry: Mapping[str, Any]) -> Any:
        if "$ref" not in entry:
            return entry
        target, pointer = self._target(file, str(entry["$ref"]))
        found: Any = self._document(target)
        for part in pointer.strip("/").split("/"):
            found = found.get(part, {})
        return found

    def _schema(self, file: str, raw: Mapping[str, Any]) -> dict[str, Any]:
        if "$ref" in raw:
            target, pointer = self._target(file, str(raw["$ref"]))
            name = f"{target}{pointer}".replace("/", ":")
            if name not in self._definitions:
                self._definitions[name] = {}
                self._definitions[name].update(self._schema(target, self._pointed(file, raw)))
            # The schema itself, which can contain itself: jsonschema is slow in following references.
            return self._definitions[name]
        made = {name: raw[name] for name in _KEPT if name in raw}
        if "enum" in raw and (self.is_strict or not raw.get("x-ms-enum", {}).get("modelAsString")):
            made["enum"] = raw["enum"]
        if "items" in raw:
            made["items"] = self._schema(file, raw["items"])
        properties, required = self._members(file, raw)
        made |= {"required": required} if required else {}
        open_end = raw.get("additionalProperties")
        if isinstance(open_end, dict):
            made["additionalProperties"] = self._schema(file, open_end)
        elif properties:
            made["additionalProperties"] = False
        return made | ({"properties": properties} if properties else {})

    def _members(self, file: str, raw: Mapping[str, Any]) -> tuple[dict[str, Any], list[str]]:
        """Return the properties and the names of required ones, including those from ``allOf``."""
        found: dict[str, Any] = {}
        required = list(raw.get("required", []))
        for entry in raw.get("allOf", []):
            target = self._target(file, str(entry["$ref"]))[0] if "$ref" in entry else file
            more, needed = self._members(target, self._pointed(file, entry))
            found |= more
            required += needed
        for name, schema in raw.get("properties", {}).items():
            found[name] = self._schema(file, schema)
        return found, required


class Checkout(OpenApi):
    """The documents of all versions, in a checkout of Azure/azure-rest-api-specs. It may lack those that are not needed."""

    def find_version(self, method: str, path: str, version: str) -> Described | None:
        """Return the operation of a request in the documents of its api-version; None if it is not described."""
        found = [
            Described(file, method, template, methods[method.lower()])
            for file in self._files.get(version, ())
            for template, methods in self._document(file).get("paths", {}).items()
            if method.lower() in methods
        ]
        # The generic operations of Microsoft.Resources fit every path, but only in their own api-version.
        specific = (one for one in found if not re.search(_GENERIC, one.template))
        fitting = (one for one in specific if one.pattern.fullmatch(path))
        return min(fitting, key=lambda one: one.template.count("{scope}"), default=None)

    @cached_property
    def _files(self) -> dict[str, list[str]]:
        found: dict[str, list[str]] = {}
        for service in _CHECKED_OUT:
            for path in sorted(
                self.folder.glob(f"specification/{service}/resource-manager/**/stable/*/*.json")
            ):
                found.setdefault(path.parent.name, []).append(
                    path.relative_to(self.folder).as_posix()
                )
        return found

    def _path(self, file: str) -> Path:
        return self.folder / file

    def _target(self, file: str, reference: str) -> tuple[str, str]:
        document, _, pointer = reference.partition("#")
        target = posixpath.normpath(f"{posixpath.dirname(file)}/{document}") if document else file
        assert self._path(target).is_file(), f"{file} refers to {target}, which is missing"
        return target, pointer

    def _members(self, file: str, raw: Mapping[str, Any]) -> tuple[dict[str, Any], list[str]]:
        """A type with a discriminator has the properties of the subtype for VMs, which is the only one that is sent."""
        found, required = super()._members(file, raw)
        if raw.get("discriminator") == "protectedItemType":
            subtype = self._document(file)["definitions"]["AzureIaaSVMProtectedItem"]
            found |= {name: self._schema(file, one) for name, one in subtype["properties"].items()}
        return found, required


def _messages(error: Any) -> Iterator[str]:
    path = ""
    for part in error.absolute_path:
        path += "[]" if isinstance(part, int) else f".{part}" if path else str(part)
    if error.validator == "additionalProperties":
        known = set(error.schema.get("properties", {}))
        for name in sorted(set(error.instance) - known):
            yield f"`{path + '.' if path else ''}{name}` is not described"
    elif error.validator == "required":
        name = error.message.split("'")[1]
        yield f"`{path + '.' if path else ''}{name}` is required"
    elif error.validator == "type":
        yield f"`{path or 'the body'}` is not of type {error.validator_value}"
    else:
        yield f"`{path or 'the body'}` breaks {error.validator}"
