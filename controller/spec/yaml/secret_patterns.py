"""Finds secrets within a text: values of secret names, and texts that have the form of a known kind of secret.

All patterns take linear time: repetitions are bounded, or cannot start again within what they have read.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator

_NAMES = (
    r"(?:passw(?:or)?d|passphrase|pwd|secret|token|connection[_-]?string|sas[_-]?ur[il]"
    r"|(?<!token)(?<!token_)credentials?"
    r"|(?<=[_.])pass"
    r"|(?:account|access|api|client|cosmos(?:db)?|encryption|functions?|host|instrumentation|master|primary|private"
    r"|secondary|shared|signing|storage|subscription|workspace)"
    r"[_-]?(?:access[_-]?)?(?:key|signature)"
    r"|protected[_-]?settings|(?:custom|user)[_-]?data)"
)
"""The ends of names whose values are secret, such as ``clientSecret`` or ``AZURE_STORAGE_KEY``."""

_NAME_PARTS = (
    *("pass", "pwd", "secret", "token", "string", "sas", "credential", "key"),
    *("signature", "settings", "data"),
)
"""A text without any of these contains none of the names."""

_FORMS: tuple[tuple[tuple[str, ...], re.Pattern[str]], ...] = (
    # A private key of any kind, also with changed line breaks.
    (
        ("-----begin",),
        re.compile(
            r"(?s)-----BEGIN\s[A-Z\s]{0,30}PRIVATE\s+KEY-----.*?(?:-----END\s[A-Z\s]{0,30}PRIVATE\s+KEY-----|\Z)"
        ),
    ),
    # JSON web tokens: three base64url parts, of which the first two encode JSON objects.
    (("eyj",), re.compile(r"(?<![\w-])eyJ[\w-]{8,2000}\.eyJ[\w-]{8,4000}\.[\w-]*")),
    # The signature in a URL with a shared access signature.
    (("sig=",), re.compile(r"(?i)(?<![\w-])sig=([^\s&\"'<>;#,\\]+)")),
    # Tokens and keys in headers.
    (
        ("bearer", "basic", "shared"),
        re.compile(
            r"(?i)\b(?:bearer|basic|sharedaccesssignature|sharedkey(?:lite)?)\s+(?=\S*[\d=])([\w.~+/=:%&-]{8,})"
        ),
    ),
    (
        ("authorization",),
        re.compile(
            r"(?i)\bauthorization[\"']?[ \t]{0,9}[:=][ \t]{0,9}[\"']?[a-z]{1,20}[ \t]{1,9}(?=\S*\d)([\w.~+/=-]{8,})"
        ),
    ),
    # User information in a URL: a password, or a token in the place of the user.
    (("://",), re.compile(r"://[^\s/:@\"'<>]{0,200}:([^\s/\"'<>]+)(?=@)")),
    (("://",), re.compile(r"(?i)https?://([^\s/:@\"'<>]{9,300})(?=@)")),
    # <password>x</password>
    (("</",), re.compile(rf"(?i){_NAMES}>([^<>]+)(?=</)")),
    # Keys of Azure Storage with 64 bytes, secrets of Entra applications, and tokens of GitHub.
    (("==",), re.compile(r"(?<![A-Za-z0-9+/])[A-Za-z0-9+/]{86}==")),
    (("q~",), re.compile(r"(?<![\w.~-])[\w.~-]{3}\dQ~[\w.~-]{31,34}")),
    (("gh", "github_pat_"), re.compile(r"\b(?:gh[opsru]|github_pat)_\w{20,255}")),
)
"""Words, one of which a text with such a secret contains in lower case, and the pattern. A group is the secret part."""

_NAMED = re.compile(
    rf"""(?ix) {_NAMES} (?:[_-]?\d{{1,3}})? (?:
      (?P<colon>:[ \t]{{1,9}})                                               # password: x
    | ["'][ \t]{{0,9}}:\s{{0,99}}(?=["'{{[])                                  # also on the next line
    | ["']?[ \t]{{0,9}}(?:=>|[=:])[ \t]{{0,9}}                                # password=x, "password": "x"
    | ["'][ \t]{{0,9}},[ \t]{{0,9}}["']value["'][ \t]{{0,9}}:[ \t]{{0,9}}     # "name": "password", "value": "x"
    | ["'][ \t]{{1,9}}value=                                                  # key="password" value="x"
    )"""
)
_OPTION = re.compile(rf"(?i)(?<![\w-])--?[\w-]{{0,40}}{_NAMES}(?P<colon>\Z)?[ \t]{{1,9}}(?!-)")
_COMMAND = re.compile(
    r"""(?ix) (?P<colon>\Z)? (?:
      \b (?:login|sshpass) \b [^\n;|]{0,300}? [ \t]-p[ \t]{0,9}
    | \b curl \b [^\n;|]{0,300}? [ \t](?:-[a-z]{0,9}u|--user)[ \t=]{0,9} [^\s:]{1,100}:
    | ConvertTo-SecureString [ \t]{1,9} (?:-(?:String|AsPlainText|Force)[ \t]{1,9}){0,3}
    )"""
)
"""Commands before a password, as ``set -x`` and PowerShell print them."""

_QUOTED = re.compile(r"""(?s)"((?:[^"\\\n]|\\.)*+)(?:"|\\?\Z)|'((?:[^'\\\n]|\\.)*+)(?:'|\\?\Z)""")
"""A text in quotes. The last one can be cut off, as Azure limits the length of messages."""

_WORD = re.compile(r"""[^\s,;&"'<>]++""")
_BRACKET = re.compile(r"""(?s)"(?:[^"\\]|\\.)*+"|[][{}]""")

_NAME_OF_FLEET = re.compile(r"[a-z0-9-]+")
_SURE_NAMES = frozenset({"password", "passwd", "passphrase", "pwd"})
_RANDOM = re.compile(r"(?=\D*\d)(?=[^a-zA-Z]*[a-zA-Z])(?!.*-\d{6}\b).{6,}")
"""Has letters and digits, and is not the name of a VM."""

_APPROVAL = re.compile(r"[0-9a-f]{12}")
"""An approval token. It is not a secret and must be shown."""

_LONG_TEXT = 10_000


def find_secrets(text: str) -> Iterator[tuple[int, int]]:
    """Yield the start and end of each secret. They can overlap."""
    lower = _words_of(text) if len(text) > _LONG_TEXT else text.lower()
    for words, pattern in _FORMS:
        if any(word in lower for word in words):
            yield from (found.span(pattern.groups) for found in pattern.finditer(text))
    if any(part in lower for part in _NAME_PARTS):
        yield from _named_values(text, _NAMED)
        if "-" in text:
            yield from _named_values(text, _OPTION)
    if any(part in lower for part in ("login", "sshpass", "curl", "securestring")):
        yield from _named_values(text, _COMMAND)


def _words_of(text: str) -> str:
    """Return a shorter text that has each word for which ``find_secrets`` looks, if ``text.lower()`` has it.

    The words are ASCII, without digits and blanks. Most lines of a long plan differ only in these.
    """
    # No other letters become ASCII in lower case.
    plain = text.replace("\N{KELVIN SIGN}", "k").replace("\u0130", "i").encode("ascii", "ignore")
    lines = plain.translate(None, b" 0123456789").split(b"\n")
    return b"\n".join(set(lines)).lower().decode()


def _named_values(text: str, pattern: re.Pattern[str]) -> Iterator[tuple[int, int]]:
    """Yield the values that follow secret names."""
    at = 0
    while (found := pattern.search(text, at)) is not None:
        at = found.end()
        quoted, word = _QUOTED.match(text, at), _WORD.match(text, at)
        if quoted is not None:
            at = quoted.end()
            if not _APPROVAL.fullmatch(quoted[quoted.lastindex or 0]):
                yield quoted.span(quoted.lastindex or 0)
        elif word is not None and not _is_harmless(text, found, word[0]):
            at = _closing_bracket(text, at) if word[0][0] in "{[" else word.end()
            yield word.start(), at


def _is_harmless(text: str, found: re.Match[str], value: str) -> bool:
    """Whether the value is an approval token, or a word after the name of a fleet, such as ``web-token: 3 VMs``."""
    if _APPROVAL.fullmatch(value):
        return True
    if found["colon"] is None:
        return False
    before = re.search(r"[\w-]{0,63}\Z", text[max(0, found.start() - 63) : found.start("colon")])
    name = before[0] if before else ""
    is_name = name not in _SURE_NAMES and _NAME_OF_FLEET.fullmatch(name) is not None
    return is_name and _RANDOM.fullmatch(value) is None


def _closing_bracket(text: str, start: int) -> int:
    """Return the position after the bracket that closes the one at ``start``; the end of the text without one."""
    depth = 0
    for found in _BRACKET.finditer(text, start):
        depth += {"{": 1, "[": 1, "}": -1, "]": -1}.get(found[0], 0)
        if depth == 0:
            return found.end()
    return len(text)
