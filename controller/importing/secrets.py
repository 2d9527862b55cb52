"""Finds what must not be copied to a spec.

A value is a secret if a file marks it as one, if it has the form of one, or if its key names a credential and the value
can be one. The URL of a secret, the id of a vault or a number of seconds is none, whatever its key is.
"""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Mapping
from contextlib import suppress
from itertools import pairwise
from typing import TYPE_CHECKING

from controller.formats.redact import redact_text
from controller.importing.inventory import at
from controller.spec.yaml.secrets import is_secret_key

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator, Sequence

_SHORTEST = 6
"""Shorter texts occur in other values by chance."""
_VENDORS_NAME = re.compile(r"(?i:(?<!public)(?<!public_)keys?)\d*$")
"""Many vendors of extensions call a credential only a key, as they call other things."""
_SHORT_NAMES = frozenset({"pat", "pass", "pw", "sas"})
_ABOUT_A_SECRET = re.compile(
    r"\b(?:name|user|username|(?<!secret )id|type|kind|mode|method|path|file|location|store|version|algorithm|format|policy|provider|source|scope"
    r"|audience|issuer|thumbprint|length|lifetime|expiry|expiration|timeout|interval|seconds|minutes|hours|days|ttl"
    r"|in s|enabled|required|management settings)s?$"
)
"""The last words of keys such as ``secretName``. The id of a secret is itself one in HashiCorp Vault."""
_IN_A_VAULT = re.compile(r"(?i)/subscriptions/\S+|https://[\w-]+\.(?:vault|managedhsm)\.[\w.:/-]+")
_REFERENCE = re.compile(
    r"(?i)https?://(?!.*[a-z0-9]{24})[\w.:/-]+|/(?:etc|home|mnt|opt|run|usr|var)/[\w./-]+|true|false|PrivateSettingsRef:\w+"
)
"""A URL with a long word can contain a key. The last form names a protected setting of the DSC extension."""
_WORDS = re.compile(r"(?!.*[a-z]{16})(?![a-f]{12})[A-Za-z][a-z]*(?:[ _.-]?[A-Za-z][a-z]+)*+")
_WORD_OF_A_KEY = re.compile(r"[A-Z]?[a-z]+|[A-Z]+(?![a-z])")
_BASE64 = re.compile(r"[A-Za-z0-9+/]{12,}={0,2}")
_LONG_WORD = re.compile(r"[A-Za-z0-9+]{24,}|(?<![\w/.])[A-Za-z0-9+/]{43}=")
_PUBLIC = re.compile(r"(?:ssh-|ecdsa-)[\w@.-]+ AAAA|-----BEGIN (?:CERTIFICATE|PUBLIC KEY)-----")
_CHANGES_OF_RANDOM_TEXT = 0.45
"""The kind of character changes at 62% of the places of a random text, and at about 30% of those of a long name."""


def is_secret(keys: Sequence[str], value: object, known: Collection[str]) -> bool:
    """Whether a value contains a secret, also in base64. ``keys`` lead to it; ``known`` are the secrets of a file."""
    for path, found in _named_values(value, tuple(keys)):
        decoded = list(_decoded(found))
        forms = (found, *decoded)
        if any(secret in form for secret in known for form in forms):
            return True
        if _is_credential(path, found) or any(redact_text(form) != form for form in forms):
            return True
        if not decoded and _is_random(found):
            return True
    return False


def is_named_secret(entry: object) -> bool:
    """Whether an entry such as ``{"name": "PASSWORD", "value": ...}`` has a secret, with its name taken for the key."""
    name, value = at(entry, "name") or at(entry, "key"), at(entry, "value")
    return isinstance(name, str) and is_secret([name], value, ())


def as_secrets(values: Iterable[object]) -> frozenset[str]:
    """Return the texts in values that are marked as secret. An ARM id or an address in a key vault is none."""
    found = (text for value in values for _, text in _named_values(value))
    return frozenset(
        text for text in found if len(text) >= _SHORTEST and not _IN_A_VAULT.fullmatch(text)
    )


def under_secret_names(value: object) -> Iterator[str]:
    """Yield the texts that are credentials by their own keys."""
    found = _named_values(value)
    return (text for keys, text in found if keys and _names_one(keys[-1], text))


def _is_credential(keys: Sequence[str], text: str) -> bool:
    if not keys or _is_reference(text) or _is_about_a_secret(keys[-1]):
        return False
    # Other keys, and those above the value, also have ordinary words and numbers below them.
    is_opaque = len(text) >= _SHORTEST and not _WORDS.fullmatch(text)
    hints = (key for key in keys if is_secret_key(key) and not _is_about_a_secret(key))
    is_suspect = bool(_VENDORS_NAME.search(keys[-1])) or any(hints)
    is_below_one = len(text) >= _SHORTEST and any(_names_one(key, text) for key in keys)
    return _names_one(keys[-1], text) or is_below_one or (is_opaque and is_suspect)


def _names_one(key: str, text: str) -> bool:
    """Whether a key ends with the name of a credential, as ``dbPassword`` and ``api_key`` do, and the text can be one."""
    before, last = ["", "", *(word for word in _words_of(key) if word != "value")][-2:]
    is_named = (
        is_secret_key(last)
        or (is_secret_key(before + last) and not is_secret_key(before))
        or (last in _SHORT_NAMES and len(text) >= _SHORTEST)
    )
    return is_named and bool(text) and not _is_reference(text) and not _is_about_a_secret(key)


def _is_about_a_secret(key: str) -> bool:
    return _ABOUT_A_SECRET.search(" ".join(_words_of(key))) is not None


def _words_of(key: str) -> list[str]:
    return [word.lower() for word in _WORD_OF_A_KEY.findall(key)]


def _is_reference(text: str) -> bool:
    return bool(_IN_A_VAULT.fullmatch(text) or _REFERENCE.fullmatch(text) or _PUBLIC.match(text))


def _is_random(text: str) -> bool:
    """Whether a text has a long word that a machine has drawn. Checksums and GUIDs have letters of only one case."""
    if _PUBLIC.search(text) or _IN_A_VAULT.fullmatch(text):
        return False
    for word in _LONG_WORD.findall(text):
        kinds = [(letter.isupper(), letter.islower()) for letter in word]
        changes = sum(left != right for left, right in pairwise(kinds))
        if len(set(kinds)) == 3 and changes >= _CHANGES_OF_RANDOM_TEXT * len(word):
            return True
    return False


def _named_values(
    value: object, keys: tuple[str, ...] = ()
) -> Iterator[tuple[tuple[str, ...], str]]:
    """Yield each text and whole number in a value with its keys, also those within a text that is a JSON object."""
    if isinstance(value, Mapping):
        for key, inner in value.items():
            yield from _named_values(inner, (*keys, str(key)))
    elif isinstance(value, list):
        for inner in value:
            yield from _named_values(inner, keys)
    elif isinstance(value, str | int):
        yield keys, str(value)
        with suppress(ValueError):
            is_object = str(value).lstrip()[:1] == "{"
            yield from _named_values(json.loads(str(value)) if is_object else None)


def _decoded(value: str) -> Iterator[str]:
    for found in _BASE64.findall(value):
        with suppress(ValueError):
            # PowerShell encodes commands in UTF-16.
            yield base64.b64decode(found).replace(b"\0", b"").decode()
