"""Who sends a request for an action, and whether it comes from the status page itself.

There are no cookies: a browser sends them to every port of a host, and adds them to requests of other sites.
"""

from __future__ import annotations

import hashlib
import hmac
import re
import stat
from contextlib import suppress
from dataclasses import dataclass, field
from ipaddress import IPv4Network, IPv6Address, IPv6Network, ip_address
from typing import TYPE_CHECKING

from controller.core.acceptance.selector import Selector, parse_selector
from controller.engine.actions.requests import Person

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from pathlib import Path

MIN_TOKEN_LENGTH = 24
"""Random tokens of this length cannot be guessed, so that failed attempts need not lock anybody out."""
MAX_NAME_LENGTH = 100
_MAX_FILE_BYTES = 1024 * 1024
BY_TOKEN = "token"  # noqa: S105 -- how a person is known
_LIMIT = re.compile(r"(?:^|\s)-l(?:\s|$)")
_EMAIL = re.compile(r"[\w.+'-]+@[\w-]+(?:\.[\w-]+)+")
_LIKE_LIMIT = re.compile(r"--?[a-z]{1,10}|-*[a-z][a-z0-9./_=-]*!?=\w[\w.,=!/-]*")
_UUID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}", re.IGNORECASE)
_ALTERNATION = re.compile(r"[0-9](?=[A-Za-z])|[A-Za-z](?=[0-9])|[a-z](?=[A-Z])")
_MIN_ALTERNATIONS = 3


class NotAllowedError(Exception):
    """The sender may not act. The message can be shown to the sender."""


class OtherTeamError(NotAllowedError):
    """The sender may act, but not on this fleet."""


class TokenFileError(Exception):
    """The file of tokens cannot be used. The message has no token."""


@dataclass(frozen=True, slots=True)
class Access:
    """Who may act: the people in ``token_file``, and those whom a proxy at one of ``proxies`` names in ``header``.

    ``users`` limits the latter; empty: all. ``selectors`` limits some of these users to certain fleets.
    """

    token_file: Path | None = None
    header: str = ""
    proxies: tuple[IPv4Network | IPv6Network, ...] = ()
    users: frozenset[str] = frozenset()
    selectors: Mapping[str, tuple[Selector, ...]] = field(default_factory=dict)

    def named_by_proxy(self, peer: str | None, values: Sequence[str]) -> Person | None:
        """Return the person in the ``values`` of the header; None unless the connection is from a trusted proxy.

        Raises ``NotAllowedError``.
        """
        if not (self.header and values and self.is_proxy(peer)):
            return None
        # A proxy that adds its header to that of the client sends two, or a list.
        name = values[0].strip()
        if len(values) > 1 or "," in name or not _is_name(name):
            raise NotAllowedError(f"the header {self.header} does not name exactly one user")
        if self.users and name.lower() not in self.users:
            raise NotAllowedError(f"{name} is not among the users who may act")
        return Person(name, f"header {self.header}", self.selectors.get(name.lower(), ()))

    def is_proxy(self, peer: str | None) -> bool:
        """Whether a connection from this address is that of a trusted proxy."""
        try:
            address = ip_address(peer or "")
        except ValueError:
            return False
        if isinstance(address, IPv6Address) and address.ipv4_mapped:
            address = address.ipv4_mapped
        return any(address in network for network in self.proxies)

    def owner_of(self, digest: bytes) -> Person:
        """Return the person whose token has this digest. Raises ``NotAllowedError`` and ``TokenFileError``.

        The file is read each time, so that a removed token is invalid at once.
        """
        if self.token_file is None:
            raise NotAllowedError("the request did not come through the proxy, or it named no user")
        people = [
            person
            for known, person in read_people(self.token_file).items()
            if hmac.compare_digest(known, digest)
        ]
        if not people:
            raise NotAllowedError("the token is not valid")
        return people[0]


def token_digest(token: str) -> bytes:
    """Return what is kept and compared in place of a token."""
    return hashlib.sha256(token.strip().encode(errors="replace")).digest()


def read_tokens(path: Path) -> dict[bytes, str]:
    """Return only the names of ``read_people``."""
    return {digest: person.name for digest, person in read_people(path).items()}


def read_people(path: Path) -> dict[bytes, Person]:
    """Return the people in a file with lines of ``NAME TOKEN [-l SELECTOR]``, by the digest of the token.

    Raises ``TokenFileError``.
    """
    try:
        mode = path.stat().st_mode
        if not stat.S_ISREG(mode):
            raise TokenFileError(f"{path} is not a file")
        if mode & (stat.S_IROTH | stat.S_IWOTH):
            raise TokenFileError(f"every user can read or write {path}; run `chmod o-rw` on it")
        with path.open("rb") as stream:
            text = stream.read(_MAX_FILE_BYTES).decode("utf-8-sig", "replace")
    except OSError as error:
        raise TokenFileError(f"{path} cannot be read: {error.strerror}") from error
    found: dict[bytes, Person] = {}
    for number, line in enumerate(text.splitlines(), start=1):
        if line.lstrip().startswith("#") or not line.strip():
            continue
        try:
            token, person = _read_line(line)
        except ValueError as error:
            raise TokenFileError(f"{path}:{number}: {error}") from None
        known = found.setdefault(token_digest(token), person)
        if known != person:
            raise TokenFileError(f"{path}:{number}: two people have the same token")
        if known.selectors != person.selectors:
            raise TokenFileError(
                f"{path}:{number}: the token has other rights in an earlier line; write one line, "
                "such as with -l team in (web,shop)"
            )
    return found


def _read_line(line: str) -> tuple[str, Person]:
    """Raises ``ValueError``, whose message has no part of the line: any word may be a token."""
    start, selectors = with_selector(line)
    *words, token = start.split() or [""]
    name = " ".join(words)
    # A name such as the id of a service principal may look random, too.
    may_be_name = not _looks_random(token) or (_UUID.fullmatch(token) and not _UUID.fullmatch(name))
    is_misplaced = any(map(_looks_random, words)) and (len(words) > 1 or may_be_name)
    if "#" not in words and (is_misplaced or _EMAIL.fullmatch(token)):
        raise ValueError(
            "the last word before any -l must be the token, but it looks like a name; write NAME TOKEN [-l SELECTOR]"
        )
    if not _is_name(name) or "#" in name or len(token) < MIN_TOKEN_LENGTH:
        raise ValueError(
            f"write a name and a token of at least {MIN_TOKEN_LENGTH} characters, "
            "such as one from `openssl rand -hex 16`; comments need a line of their own"
        )
    return token, Person(name, BY_TOKEN, selectors)


def with_selector(text: str) -> tuple[str, tuple[Selector, ...]]:
    """Return what precedes ``-l SELECTOR``, and that selector if there is one. Raises ``ValueError``."""
    start, *rest = _LIMIT.split(text, maxsplit=1)
    if not has_limit(text):
        return text, ()
    with suppress(ValueError):
        # An empty selector would select all fleets.
        if rest and (selector := parse_selector(rest[0].strip())).terms:
            return start, (selector,)
    raise ValueError(
        "-l must be a word of its own, followed by a label selector, such as -l team=payments,env!=prod"
    )


def has_limit(text: str) -> bool:
    """Whether a name is followed by ``-l``, or by a word that is meant as a selector and must not be taken for a name or token."""
    first, *others = text.split() or [""]
    is_meant = not _LIKE_LIMIT.fullmatch(first) and any(map(_LIKE_LIMIT.fullmatch, others))
    return is_meant or _LIMIT.search(text) is not None


def _looks_random(word: str) -> bool:
    """Whether a word is long, and changes between digits, capitals and small letters as often as a token."""
    is_long = len(word) >= MIN_TOKEN_LENGTH and not _EMAIL.fullmatch(word)
    return is_long and len(_ALTERNATION.findall(word)) >= _MIN_ALTERNATIONS


def _is_name(name: str) -> bool:
    return 0 < len(name) <= MAX_NAME_LENGTH and name.isprintable()


def from_other_site(headers: Mapping[str, str]) -> bool:
    """Whether a browser says that another site, or another port of this host, has caused a request."""
    site = headers.get("Sec-Fetch-Site")
    if site is not None:
        return site != "same-origin"
    # Browsers send that header only with HTTPS and to localhost, but always one of the two with a POST.
    origin = headers.get("Origin")
    return (
        origin is not None and origin.partition("://")[2].lower() != headers.get("Host", "").lower()
    )
