"""Which host names the server answers for.

A website can point its own name at 127.0.0.1 or a private address, and its scripts could then read the status of all
fleets through the browser of a visitor (DNS rebinding). Such requests have the name of that website as ``Host``.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from ipaddress import ip_address

ANY = "*"
_NAME = re.compile(r"(?:\*\.)?[a-z0-9_](?:[a-z0-9_.-]{0,251}[a-z0-9_])?")
_PRIVATE_SUFFIXES = (".localhost", ".svc", ".cluster.local")
"""Names that no public website can have: those of this machine, and of services in a Kubernetes cluster."""


@dataclass(frozen=True, slots=True)
class AllowedHosts:
    """Configured names besides those that are always accepted: ``HOST``, ``*.DOMAIN``, or ``*`` for all."""

    names: frozenset[str] = frozenset()

    def accept(self, header: str) -> bool:
        """Whether to answer a request with this ``Host`` header. Browsers always send one."""
        name = host_of(header)
        return (
            is_private(name)
            or ANY in self.names
            or name in self.names
            or any(f"*{name[dot:]}" in self.names for dot in _dots(name))
        )


def is_name(text: str) -> bool:
    """Whether this is a host name, ``*.DOMAIN`` or ``*``, in lower case and without a port."""
    return text == ANY or _NAME.fullmatch(text) is not None


def refusal(header: str) -> str:
    """Return the answer to a request with a ``Host`` that is not allowed. The remedy can be copied into a shell."""
    name = host_of(header)
    shown = name if is_name(name) and "*" not in name else "HOST"
    return (
        f"the daemon does not answer requests for the host name {shown}; if people or programs use this name for it, "
        f"start it with --allowed-hosts {shown} or EVENKEEL_ALLOWED_HOSTS={shown}"
    )


def host_of(header: str) -> str:
    """Return the name or address in a ``Host`` header in lower case, without port."""
    host = header.strip().lower()
    if host.startswith("["):
        return host[1:].partition("]")[0]
    return host.partition(":")[0].removesuffix(".")


def is_private(name: str) -> bool:
    """Whether this is an address, ``localhost``, or another name that no public website can have."""
    if "." not in name or name.endswith(_PRIVATE_SUFFIXES):
        return True
    try:
        ip_address(name)
    except ValueError:
        return False
    return True


def is_loopback(name: str) -> bool:
    """Whether a name or address means the machine that uses it."""
    try:
        return ip_address(name).is_loopback
    except ValueError:
        return name == "localhost"


def _dots(name: str) -> list[int]:
    return [place for place, letter in enumerate(name) if letter == "."]
