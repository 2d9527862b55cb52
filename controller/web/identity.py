"""Who sends a request for an action, and whether it comes from the status page itself.

There are no cookies: a browser sends them to every port of a host, and adds them to requests of other sites.
"""

from __future__ import annotations

import hashlib
import hmac
import stat
from dataclasses import dataclass
from ipaddress import IPv4Network, IPv6Address, IPv6Network, ip_address
from typing import TYPE_CHECKING

from controller.engine.actions.proposals import Person

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from pathlib import Path

MIN_TOKEN_LENGTH = 24
"""Random tokens of this length cannot be guessed, so that failed attempts need not lock anybody out."""
MAX_NAME_LENGTH = 100
_MAX_FILE_BYTES = 1024 * 1024
BY_TOKEN = "token"  # noqa: S105 -- how a person is known


class NotAllowedError(Exception):
    """The sender may not act. The message can be shown to the sender."""


class TokenFileError(Exception):
    """The file of tokens cannot be used. The message has no token."""


@dataclass(frozen=True, slots=True)
class Access:
    """Who may act: the people in ``token_file``, and those whom a proxy at one of ``proxies`` names in ``header``.

    ``users`` limits the latter; empty: all.
    """

    token_file: Path | None = None
    header: str = ""
    proxies: tuple[IPv4Network | IPv6Network, ...] = ()
    users: frozenset[str] = frozenset()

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
        return Person(name, f"header {self.header}")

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
        names = [
            name
            for known, name in read_tokens(self.token_file).items()
            if hmac.compare_digest(known, digest)
        ]
        if not names:
            raise NotAllowedError("the token is not valid")
        return Person(names[0], BY_TOKEN)


def token_digest(token: str) -> bytes:
    """Return what is kept and compared in place of a token."""
    return hashlib.sha256(token.strip().encode(errors="replace")).digest()


def read_tokens(path: Path) -> dict[bytes, str]:
    """Return the names in a file with lines of ``NAME TOKEN``, by the digest of the token. Raises ``TokenFileError``."""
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
    found: dict[bytes, str] = {}
    for number, line in enumerate(text.splitlines(), start=1):
        *words, token = line.split() or ["#"]
        if line.lstrip().startswith("#") or not line.strip():
            continue
        name = " ".join(words)
        if not _is_name(name) or "#" in name or len(token) < MIN_TOKEN_LENGTH:
            raise TokenFileError(
                f"{path}:{number}: write a name and a token of at least {MIN_TOKEN_LENGTH} characters, "
                "such as one from `openssl rand -hex 16`; comments need a line of their own"
            )
        if found.setdefault(token_digest(token), name) != name:
            raise TokenFileError(f"{path}:{number}: two people have the same token")
    return found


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
