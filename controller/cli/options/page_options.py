"""Options of ``run`` that switch on the actions of the status page and of the API."""

from __future__ import annotations

import re
from functools import wraps
from ipaddress import IPv4Network, IPv6Network, ip_network
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from controller.web.identity import Access, TokenFileError, has_limit, read_people, with_selector

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from controller.core.acceptance.selector import Selector


_OF_BROWSERS = re.compile(
    r"host|origin|referer|cookie|authorization|user-agent|connection|(accept|content|sec)(-.*)?"
)


class _Users(click.types.StringParamType):
    """Users with an optional selector."""

    def split_envvar_value(self, rv: str) -> Sequence[str]:
        """Split at semicolons and line ends if there is a selector, which has spaces and commas."""
        is_limited = has_limit(rv.replace(";", " "))
        return re.findall(r"[^;\n]*[^;\s][^;\n]*", rv) if is_limited else rv.split()


def _split(given: tuple[str, ...]) -> Iterator[str]:
    return (word.strip() for one in given for word in one.split(",") if word.strip())


def _header(_context: click.Context, _parameter: click.Parameter, given: str | None) -> str:
    if given and (
        not re.fullmatch(r"[\w-]+", given, re.ASCII) or _OF_BROWSERS.fullmatch(given.lower())
    ):
        raise click.BadParameter(
            f"{given!r} cannot name the user; use a header such as X-Forwarded-User"
        )
    return given or ""


def _networks(
    _context: click.Context, _parameter: click.Parameter, given: tuple[str, ...]
) -> tuple[IPv4Network | IPv6Network, ...]:
    try:
        networks = tuple(map(ip_network, _split(given)))
    except ValueError as error:
        raise click.BadParameter(f"{error}; write 127.0.0.1 or 10.1.2.0/24") from error
    if any(one.prefixlen == 0 for one in networks):
        raise click.BadParameter("with all addresses, everybody could claim to be any user")
    return networks


_OPTIONS = (
    click.option(
        "--action-tokens",
        envvar="EVENKEEL_ACTION_TOKENS",
        type=click.Path(path_type=Path),
        metavar="FILE",
        help="Allow actions with the tokens in this file, which has a line NAME TOKEN [-l SELECTOR] for each person.",
    ),
    click.option(
        "--user-header",
        envvar="EVENKEEL_USER_HEADER",
        metavar="HEADER",
        callback=_header,
        help="Allow actions for the user that a proxy names in this header. Needs --trusted-proxy.",
    ),
    click.option(
        "--trusted-proxy",
        multiple=True,
        envvar="EVENKEEL_TRUSTED_PROXY",
        metavar="ADDRESS",
        callback=_networks,
        help="Address or network of the proxy that may set --user-header; can be repeated.",
    ),
    click.option(
        "--action-users",
        multiple=True,
        envvar="EVENKEEL_ACTION_USERS",
        type=_Users(),
        metavar="NAME",
        help="With --user-header: only these users may act, and with 'NAME -l SELECTOR' only on fleets with these labels; can be repeated. Default: all",
    ),
)


def action_options(function: Callable[..., int]) -> Callable[..., int]:
    """Add the options; passed on as ``access``, None if the page has no actions."""

    @wraps(function)
    def collected(**values: Any) -> int:
        names = ("action_tokens", "user_header", "trusted_proxy", "action_users")
        access = _access(*(values.pop(name) for name in names))
        return function(access=access, **values)

    for option in reversed(_OPTIONS):
        collected = option(collected)
    return collected


def _access(
    file: Path | None,
    header: str,
    proxies: tuple[IPv4Network | IPv6Network, ...],
    users: tuple[str, ...],
) -> Access | None:
    if bool(header) != bool(proxies):
        raise click.UsageError(
            "use --user-header together with --trusted-proxy: any client can send a header"
        )
    selectors = _selectors(users)
    names = frozenset(selectors)
    if users and not (header and names):
        raise click.UsageError("--action-users needs names, and --user-header")
    if file is None and not header:
        return None
    try:
        if file is not None:
            read_people(file)
    except TokenFileError as error:
        raise click.BadParameter(str(error), param_hint="--action-tokens") from error
    return Access(file, header, proxies, names, selectors)


def _selectors(users: tuple[str, ...]) -> dict[str, tuple[Selector, ...]]:
    """Return the users with their selectors. The rights of a user who is named several times add up."""
    found: dict[str, tuple[Selector, ...]] = {}
    for entry in users:
        try:
            names, selectors = with_selector(entry)
        except ValueError as error:
            raise click.BadParameter(str(error), param_hint="--action-users") from error
        for name in map(str.lower, _split((names,))):
            is_unlimited = not selectors or found.get(name) == ()
            found[name] = () if is_unlimited else (*found.get(name, ()), *selectors)
    return found
