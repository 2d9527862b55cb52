"""Find the parts of a spec that must not be displayed: secrets, user data and custom data."""

from __future__ import annotations

import re
from functools import cached_property, lru_cache
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence

MASK = "***"
MAX_QUOTED = 200
"""Maximum number of characters that a message quotes of one value."""

_WORDS = (
    "password",
    "passwd",
    "passphrase",
    "pwd",
    "secret",
    "token",
    "credential",
    "accountkey",
    "accesskey",
    "sharedkey",
    "storagekey",
    "primarykey",
    "secondarykey",
    "masterkey",
    "encryptionkey",
    "signingkey",
    "subscriptionkey",
    "workspacekey",
    "cosmoskey",
    "functionskey",
    "instrumentationkey",
    "privatekey",
    "apikey",
    "connectionstring",
    "authorization",
    "userdata",
    "customdata",
    "protectedsettings",
    "sasuri",
    "sasurl",
    "certificatedata",
    "unattendcontent",
)
"""Parts of keys whose values are secret. Case, hyphens and underscores are ignored."""

_WORD = re.compile("|".join(_WORDS))

_HARMLESS = frozenset(
    {"secretname", "secreturl", "azuretokencredentials", "protectedsettingsfromkeyvault"}
)
"""Keys whose values only refer to a secret."""

# Matches start at word boundaries and never backtrack; otherwise a line of 20,000 letters takes 4 seconds.
_KEY = re.compile(r"(?<![\w.-])([\w.-]++)[\"']?\s*+[:=](?:\s|$|[\"'])")
_UNFINISHED_KEY = re.compile(r"(?<![\w.-])([\w.-]++)[\"']?\s*+[:=]")
_KEY_START = re.compile(
    r"-----BEGIN [A-Z0-9 ]*PRIVATE KEY|-----BEGIN PGP|PuTTY-User-Key-File|Private-Lines:"
)
_KEY_END = re.compile(r"-----END [A-Z0-9 ]+-----|Private-MAC:")
_KEY_LINE = re.compile(r"[\s-]*+[\"']?([A-Za-z0-9+/]++)={0,2}(?:[\"',:\s].*)?")
"""A line of a private key that was copied without its BEGIN line, also as an item or key."""
_KEY_LINE_LENGTH, _LAST_KEY_LINE_LENGTH = 60, 20
"""Private keys have 64 or 70 characters in each line but the last, which must be longer than most names."""

_FIRST_BOOT_KEY = r"[\s-]*+(?:customData|userData):\s*+"
_NAMED_FILE = re.compile(rf"{_FIRST_BOOT_KEY}\{{\s*+file:[^{{}},]*+\}}\s*+(?:#.*)?")
_FIRST_BOOT_START = re.compile(rf"{_FIRST_BOOT_KEY}(?:#.*)?")
_FILE_LINE = re.compile(r"\s++file:\s.*")
"""First-boot data in a file of its own, on one line or on two. The name of that file is no secret."""

_INDENT = re.compile(r"^[\s-]*")
_QUOTED = re.compile(r"`[^`]*`")


@lru_cache(maxsize=1024)  # documents repeat their keys
def is_secret_key(key: str) -> bool:
    """Whether the value of a key must not be displayed."""
    folded = re.sub(r"[^a-z0-9]", "", key.lower())
    return _WORD.search(folded) is not None and folded not in _HARMLESS


class SpecLines:
    """Lines of a spec file, and which part of each must not be displayed.

    Only the text is used, so that secrets are also hidden if it is not valid YAML: everything after
    a secret key on the same line, all lines that are indented below it, and the lines of a private
    key. Results are kept, because a file can have 250,000 lines and
    thousands of errors.
    """

    def __init__(self, lines: Sequence[str] = ()) -> None:
        self.lines = lines
        self._results: dict[int, int | None] = {}

    def hidden_from(self, number: int) -> int | None:
        """Return the first column of line ``number`` that must be hidden (both from 1); None if there is none."""
        if number not in self._results:
            self._results[number] = self._first_hidden_column(number)
        return self._results[number]

    def _first_hidden_column(self, number: int) -> int | None:
        if self._names_file(number - 1):
            return None
        if self._below_secret[number - 1]:
            return 1
        if self._in_private_key[number - 1]:
            return 1
        line = self.lines[number - 1]
        start = _KEY_START.search(line)
        keys = _UNFINISHED_KEY.finditer(line)
        found = next((one.end() for one in keys if is_secret_key(one[1])), None)
        if start is not None:
            found = min(start.end(), len(line) if found is None else found)
        return None if found is None else found + 1

    def _names_file(self, at: int) -> bool:
        """Whether a line only names the file with the first-boot data."""
        if _NAMED_FILE.fullmatch(self.lines[at]):
            return not self._below_secret[at]
        is_second = at > 0 and _FILE_LINE.fullmatch(self.lines[at]) is not None
        starts = is_second and _FIRST_BOOT_START.fullmatch(self.lines[at - 1]) is not None
        return starts and not self._below_secret[at - 1]

    @cached_property
    def _in_private_key(self) -> bytearray:
        """For each line, whether it is within a private key: after its BEGIN line, or with the form of its lines."""
        inside = bytearray(len(self.lines))
        is_open = was_key = False
        for at, line in enumerate(self.lines):
            found = _KEY_LINE.fullmatch(line)
            least = _LAST_KEY_LINE_LENGTH if was_key else _KEY_LINE_LENGTH
            was_key = found is not None and len(found[1]) >= least
            inside[at] = is_open or was_key
            start, end = _KEY_START.search(line), _KEY_END.search(line)
            if start is not None:
                is_open = end is None or end.start() < start.start()
            elif end is not None:
                is_open = False
        return inside

    @cached_property
    def _below_secret(self) -> bytearray:
        """For each line, whether its indentation puts it below a secret key."""
        below = bytearray(len(self.lines))
        above: list[
            tuple[int, bool]
        ] = []  # indentation of each open key, and whether it is secret or below a secret one
        for at, line in enumerate(self.lines):
            is_blank = not line.strip()
            depth = _depth(line)
            if not is_blank:
                while above and above[-1][0] >= depth:
                    above.pop()
            below[at] = _is_secret_above(above, depth)
            if not is_blank:
                key = _KEY.search(line)
                is_secret = key is not None and is_secret_key(key[1])
                above.append((depth, is_secret or bool(below[at])))
        return below


def mask_quoted(text: str) -> str:
    """Mask the quoted parts of a message about a hidden position."""
    return _QUOTED.sub(f"`{MASK}`", text)


def shorten_quoted(text: str, value: str = "") -> str:
    """Shorten the quoted parts of a message, so that a long value does not fill pages.

    ``value`` is the text that the message is about. It can contain the sign that ends a quotation.
    """
    if len(text) <= MAX_QUOTED:
        return text
    if len(value) > MAX_QUOTED and "`" in value:
        text = text.replace(value, value[:MAX_QUOTED].replace("`", "'"))
    return _QUOTED.sub(
        lambda found: found[0] if len(found[0]) <= MAX_QUOTED else f"{found[0][:MAX_QUOTED]}…`",
        text,
    )


def _is_secret_above(above: Sequence[tuple[int, bool]], depth: int) -> bool:
    return next((is_secret for open_at, is_secret in reversed(above) if open_at < depth), False)


def _depth(line: str) -> int:
    """Return the indentation. Empty lines belong to the lines around them."""
    found = _INDENT.match(line)
    return found.end() if found and line.strip() else len(line) or 1
