"""Options of ``run`` that switch on eviction notices."""

from __future__ import annotations

from dataclasses import dataclass
from functools import wraps
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

lazy from controller.engine.spot_notices.attestation import read_authorities

if TYPE_CHECKING:
    from collections.abc import Callable

_SIGNERS = ("metadata.azure.com", "metadata.azure.us", "metadata.azure.cn")


@dataclass(frozen=True, slots=True)
class NoticeOptions:
    """Where notices are taken, whose signature counts, and what early ones may replace."""

    listen: tuple[str, int]
    authorities: Path
    signer: str
    early_percent: int


def host_and_port(given: str) -> tuple[str, int]:
    """Parse ``HOST:PORT``, with an IPv6 address in brackets. Raises ``click.BadParameter``."""
    host, _, port = given.rpartition(":")
    if host.startswith("[") and host.endswith("]"):
        host = host[1:-1]
    if not host or not port.isdecimal() or int(port) > 65_535:
        raise click.BadParameter(f"{given!r} is not HOST:PORT, such as 127.0.0.1:8080")
    return host, int(port)


_OPTIONS = (
    click.option(
        "--notice-listen",
        envvar="EVENKEEL_NOTICE_LISTEN",
        metavar="HOST:PORT",
        callback=lambda _context, _parameter, given: host_and_port(given) if given else None,
        help="Take eviction notices of Spot VMs at this address, which serves nothing else. Needs --notice-ca.",
    ),
    click.option(
        "--notice-ca",
        envvar="EVENKEEL_NOTICE_CA",
        type=click.Path(path_type=Path),
        metavar="FILE",
        help="PEM file with the authorities that issue the certificates of Azure's metadata service.",
    ),
    click.option(
        "--notice-signer",
        envvar="EVENKEEL_NOTICE_SIGNER",
        type=click.Choice(_SIGNERS),
        metavar="DOMAIN",
        default=_SIGNERS[0],
        help=f"Domain of these certificates: {', '.join(_SIGNERS)}. Default: the first",
    ),
    click.option(
        "--early-notice-percent",
        envvar="EVENKEEL_EARLY_NOTICE_PERCENT",
        type=click.IntRange(0, 100),
        metavar="PERCENT",
        default=10,
        help="Share of a fleet that early notices may replace in an hour, rounded up. Default: 10",
    ),
)


def notice_options(function: Callable[..., int]) -> Callable[..., int]:
    """Add the options; passed on as ``notices``, None if the daemon takes none."""

    @wraps(function)
    def collected(**values: Any) -> int:
        names = ("notice_listen", "notice_ca", "notice_signer", "early_notice_percent")
        listen, file, signer, percent = (values.pop(name) for name in names)
        if (listen is None) != (file is None):
            raise click.UsageError(
                "use --notice-listen together with --notice-ca: a notice counts only with Azure's signature"
            )
        if file is not None:
            _check(file)
        notices = NoticeOptions(listen, file, signer, percent) if listen else None
        return function(notices=notices, **values)

    for option in reversed(_OPTIONS):
        collected = option(collected)
    return collected


def _check(file: Path) -> None:
    try:
        read_authorities(file)
    except (OSError, ValueError) as error:
        why = error.strerror if isinstance(error, OSError) else error
        raise click.BadParameter(f"cannot use {file}: {why}", param_hint="--notice-ca") from error
