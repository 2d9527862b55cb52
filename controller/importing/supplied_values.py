"""The values of ``--set``, and the names by which they reach the unknown values of a template."""

from __future__ import annotations

import json
import shlex
from collections.abc import Mapping
from typing import TYPE_CHECKING

from controller.core.model.phrases import some
from controller.importing.commented_yaml import quoted
from controller.importing.inventory import CannotImportError
from providers.arm_templates.values import Unknown, unknown_among

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable

_JSON_TYPES = frozenset({"int", "bool", "array", "object", "secureobject"})


def set_options(values: Iterable[Unknown]) -> str:
    """Return the options that supply unknown values."""
    names = dict.fromkeys(name for value in values for name in value.names)
    return " ".join(f"--set {shlex.quote(f'{name}=VALUE')}" for name in names)


class SuppliedValues:
    """Texts by name. Unless a name is one of ``exact``, it also stands for all that end with it, and for their ``id``."""

    def __init__(self, texts: Mapping[str, str], exact: Collection[str] = ()) -> None:
        self._texts, self._exact = texts, exact
        self._used: set[str] = set()

    def _means(self, name: str, label: str) -> bool:
        if name in self._exact:
            return name == label
        return f".{label}".endswith((f".{name}", f".{name}.id"))

    def find(self, label: str, kind: str = "") -> object:
        """Return the value for a name; None if there is none. ``kind`` is the type of a parameter."""
        names = [name for name in self._texts if self._means(name.lower(), label.lower())]
        if not names:
            return None
        name = max(names, key=len)
        self._used.add(name)
        return _parsed(name, self._texts[name], kind.lower())

    def complete(self, value: object, label: str, kind: str = "") -> object:
        """Return a value whose unknown parts are supplied, or have names."""
        unknown = unknown_among(value if isinstance(value, Mapping) else [value])
        if unknown:
            found = self.find(label, kind)
            return Unknown(unknown.names or (label,)) if found is None else found
        if isinstance(value, Mapping):
            return {key: self.complete(one, f"{label}.{key}") for key, one in value.items()}
        if isinstance(value, list):
            return [self.complete(one, f"{label}.{index}") for index, one in enumerate(value)]
        return value

    def check_all_used(self) -> None:
        """Raise ``CannotImportError`` if a value went nowhere."""
        if unused := [quoted(name) for name in self._texts if name not in self._used]:
            raise CannotImportError(
                f"--set names neither a parameter nor an unknown value of the file: {some(unused)}",
                "without it, `import` prints the name of each unknown value that it needs",
            )


def _parsed(name: str, text: str, kind: str) -> object:
    looks_like_json = text in {"true", "false"} or text.startswith(("[", "{"))
    if kind not in _JSON_TYPES and ("string" in kind or not looks_like_json):
        return text
    try:
        return json.loads(text, parse_constant=str)
    except ValueError:
        raise CannotImportError(
            f"the value of --set {name} is not JSON",
            'write numbers, truth values, lists and objects as in 3, true, ["1"] and {"a": "b"}',
        ) from None
