"""Finds what must not be copied to a spec: values that look like secrets, and those that a file marks as secret."""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Mapping
from contextlib import suppress
from typing import TYPE_CHECKING

from controller.formats.redact import redact
from controller.spec.yaml.secrets import is_secret_key

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator

    from providers.base import Json

_SHORTEST = 6
"""Shorter texts occur in other values by chance."""
_SECRET_NAME = re.compile(
    r"(?i:(?<!public)(?<!public_)key|(?<![a-z])(?:pat|pass|pw|sas))\d*$|[a-z](?:Pat|PAT|Pass|Pw|Sas|SAS)$"
)
"""Vendors of extensions have many names for a key."""
_BASE64 = re.compile(r"[A-Za-z0-9+/]{12,}={0,2}")


def is_secret(name: str, value: Json, known: Collection[str]) -> bool:
    """Whether a value contains a secret, also in base64. ``known`` are the secrets of a state or template."""
    if redact({name: value}) != {name: value}:
        return True
    for key, found in named_texts(value, name):
        forms = [found, *_decoded(found)]
        if len(found) >= _SHORTEST and _SECRET_NAME.search(key):
            return True
        if redact(forms) != forms or any(one in form for one in known for form in forms):
            return True
    return False


def as_secrets(values: Iterable[object]) -> frozenset[str]:
    """Return the texts in values that are marked as secret. An ARM id is none."""
    found = (one for value in values for _, one in named_texts(value))
    return frozenset(
        one for one in found if len(one) >= _SHORTEST and not one.startswith("/subscriptions/")
    )


def under_secret_names(value: object) -> Iterator[str]:
    """Yield the texts whose names say that they are secret."""
    return (one for name, one in named_texts(value) if is_secret_key(name))


def named_texts(value: object, name: str = "") -> Iterator[tuple[str, str]]:
    """Yield each text in a value with its name, also those within a text that is a JSON object."""
    if isinstance(value, Mapping):
        for key, one in value.items():
            yield from named_texts(one, str(key))
    elif isinstance(value, list):
        for one in value:
            yield from named_texts(one, name)
    elif isinstance(value, str):
        yield name, value
        with suppress(ValueError):
            yield from named_texts(json.loads(value) if value.lstrip()[:1] == "{" else None)


def _decoded(value: str) -> Iterator[str]:
    for found in _BASE64.findall(value):
        with suppress(ValueError):
            # PowerShell encodes commands in UTF-16.
            yield base64.b64decode(found).replace(b"\0", b"").decode()
