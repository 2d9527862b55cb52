"""``--advertise-address``: where the daemons that share leases reach this one."""

from __future__ import annotations

import socket
from contextlib import suppress
from ipaddress import IPv6Address
from urllib.parse import urlsplit

import click

from controller.cli.options.web_address import web_address
from controller.web.allowed_hosts import is_loopback

_FAMILIES = {"0.0.0.0": socket.AF_INET, "::": socket.AF_INET6}  # noqa: S104 -- only recognized
"""The addresses that stand for all those of a machine."""

_MAX_LENGTH = 260
"""It is stored beside the claims, which leave little room."""


def _parse(_context: click.Context, _parameter: click.Parameter, given: str | None) -> str:
    """Return ``HOST`` or ``HOST:PORT`` as in a URL. Kubernetes gives an IPv6 address without brackets."""
    if not given:
        return ""
    with suppress(ValueError):
        given = f"[{IPv6Address(given)}]"
    with suppress(click.BadParameter):
        parts = urlsplit(web_address(f"http://{given}", "http://10.0.0.4:8080"))
        is_plain = parts.netloc == given and given.isascii() and len(given) <= _MAX_LENGTH
        if is_plain and "@" not in given and parts.hostname not in _FAMILIES and parts.port != 0:
            return given.lower()
    raise click.BadParameter(f"{given!r} is not HOST or HOST:PORT, such as 10.0.0.4:8080")


advertise_option = click.option(
    "--advertise-address",
    envvar="EVENKEEL_ADVERTISE_ADDRESS",
    metavar="HOST[:PORT]",
    callback=_parse,
    help="Address at which daemons with the same leases reach this one, to answer for its fleets. Commands in "
    "notifications have it too. Default: that of --listen; for 0.0.0.0, the address of this host",
)


def advertised_url(given: str, host: str, port: int) -> str:
    """Return the URL to publish. ``host`` and ``port`` are those on which the server listens."""
    if not given:
        own = _own_address(_FAMILIES[host]) if host in _FAMILIES else host
        given = f"[{own}]" if ":" in own else own
    return f"http://{given}" if urlsplit(f"//{given}").port else f"http://{given}:{port}"


def _own_address(family: socket.AddressFamily) -> str:
    """Return the address that the name of this machine has; the name itself if that is no use to others."""
    name = socket.gethostname()
    try:
        found = [str(one[4][0]) for one in socket.getaddrinfo(name, None, family)]
    except OSError, UnicodeError:
        return name
    return next(
        (one for one in found if not is_loopback(one) and not one.startswith("fe80:")), name
    )
