"""Check that a text is one complete SSH public key of a type that Azure supports."""

from __future__ import annotations

import base64
import re

from controller.spec.error_codes import Code
from controller.spec.model.base import field_error
from providers.limits import MIN_RSA_BITS

_SUPPORTED = frozenset({"ssh-ed25519", "ssh-rsa"})
_TYPE_STARTS = ("ssh-", "ecdsa-sha2-", "sk-ssh-", "sk-ecdsa-")
_KEY_START = re.compile(r"(?:ssh|ecdsa-sha2)-\S{1,40} AAAA")
"""Also matches within a word: `cat` joins two keys if the first file does not end with a line break."""
_FOREIGN_SPACE = re.compile(r"[^\S \t\r\n]")
_SOURCE = "use a line from a `.pub` file, such as `ssh-ed25519 AAAA… you@host`"
_NEW_KEY = "create a key with `ssh-keygen -t ed25519`, and use the line from its `.pub` file"
_EXAMPLES = frozenset({"AAAA", "AAAAC3NzaC1lZDI1NTE5AAAAIGV2ZW5rZWVsLWV4YW1wbGUta2V5LW5vdC1yZWFs"})
"""Keys of the examples. They are incomplete on purpose, so that no VM can be opened with them."""


def check_ssh_key(text: str) -> str:
    """Return the text unchanged, or raise the error for a text that Azure would reject."""
    if "PRIVATE KEY" in text:
        raise field_error(
            Code.CREDENTIAL_INLINE, "this is a private key, which must not be in a spec", _SOURCE
        )
    words = text.split()
    problem = _format_problem(words) or _data_problem(words[0], words[1])
    if problem is None and _FOREIGN_SPACE.search(text.strip(), 0, len(words[0] + words[1]) + 2):
        problem = "the parts of the SSH key are not separated by spaces", _SOURCE
    if problem is not None:
        raise field_error(Code.SSH_KEY, *problem)
    return text


def _format_problem(words: list[str]) -> tuple[str, str] | None:
    types = [index for index, word in enumerate(words) if word.startswith(_TYPE_STARTS)]
    if words[:3] == ["----", "BEGIN", "SSH2"]:
        return "this SSH key is in the format of PuTTY", "convert it with `ssh-keygen -i -f FILE`"
    if not types or len(words) < 2:
        return "this is not an SSH public key", _SOURCE
    count = len(_KEY_START.findall(" ".join(words)))
    if count > 1 and types[0] == 0:
        return (
            f"the text contains {count} SSH keys",
            "write a separate list entry for each key",
        )
    if types[0] != 0:
        return "there is text before the SSH key", f"start the entry with `{words[types[0]]}`"
    if words[0] not in _SUPPORTED:
        return f"Azure does not support SSH keys of type `{words[0]}`", _NEW_KEY
    return None


def _data_problem(kind: str, data: str) -> tuple[str, str] | None:
    if data.removesuffix("…") in _EXAMPLES:
        return None
    fields = _fields(data)
    if fields is None:
        return (
            "the SSH key is incomplete: a part is missing, or a line break splits it",
            "copy the whole line from the `.pub` file, and keep it on one line",
        )
    if fields[0] != kind.encode():
        return f"the data of the SSH key are not of type `{kind}`", _SOURCE
    bits = int.from_bytes(fields[-1]).bit_length()
    if kind == "ssh-rsa" and bits < MIN_RSA_BITS:
        return f"the RSA key has {bits:,} bits, and Azure requires {MIN_RSA_BITS:,}", _NEW_KEY
    return None


def _fields(data: str) -> list[bytes] | None:
    """Split the data of a key into its fields, each of which follows its length; None if they are incomplete."""
    try:
        rest = base64.b64decode(data, validate=True)
    except ValueError:
        return None
    fields: list[bytes] = []
    while rest:
        size = int.from_bytes(rest[:4])
        if len(rest) < 4 + size:
            return None
        fields.append(rest[4 : 4 + size])
        rest = rest[4 + size :]
    return fields if len(fields) >= 2 else None
