"""``--server``: query a running daemon instead of the provider, or act through it."""

from __future__ import annotations

import os
from functools import wraps
from pathlib import Path
from typing import TYPE_CHECKING

import click

from controller.cli.handlers.daemon_client import is_simulated
from controller.cli.options.definitions import is_on_command_line
from controller.cli.options.web_address import web_address
from controller.cli.output.suggested_command import PROVIDER_OPTIONS

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

TOKEN_VARIABLE = "EVENKEEL_TOKEN"  # noqa: S105 -- the name of a variable
READING_ACTIONS = ("status", "history")
"""The actions of ``rollout`` that change nothing."""

_TOKEN_OPTIONS = (
    click.option(
        "--insecure-http",
        is_flag=True,
        envvar="EVENKEEL_INSECURE_HTTP",
        help="Send the token unencrypted to another host.",
    ),
    click.option(
        "--token-file",
        envvar="EVENKEEL_TOKEN_FILE",
        type=click.Path(path_type=Path),
        metavar="FILE",
        help=f"File with your token for --server. Default: the token in {TOKEN_VARIABLE}",
    ),
)


def acting_server_option(function: Callable[..., int]) -> Callable[..., int]:
    """Add ``--server`` to a command that changes something, with ``--token-file`` and ``--insecure-http``."""
    for option in _TOKEN_OPTIONS:
        function = option(function)
    return server_option(function, "Act through the daemon at this URL: show its plan, and ask.")


def server_option(
    function: Callable[..., int],
    words: str = "Query the daemon at this URL instead of the provider.",
) -> Callable[..., int]:
    """Add ``--server``; passed on as ``server``, None to query the provider.

    An option for the provider on the command line overrides EVENKEEL_SERVER.
    """

    @wraps(function)
    def collected(**values: object) -> int:
        others = [name for name in PROVIDER_OPTIONS if is_on_command_line(name)]
        if others and is_on_command_line("server"):
            other = "--specs" if others[0] == "paths" else f"--{others[0].replace('_', '-')}"
            raise click.UsageError(f"--server cannot be combined with {other}")
        if others or _is_only_for_reading(values):
            values["server"] = click.get_current_context().params["server"] = None
        if not values["server"] and is_on_command_line("token_file"):
            raise click.UsageError("--token-file needs --server")
        code = function(**values)
        if values["server"]:
            _name_simulated_region(str(values["server"]))
        return code

    option = click.option(
        "--server",
        envvar="EVENKEEL_SERVER",
        metavar="URL",
        callback=_server_address,
        help=words,
    )
    return option(collected)


def _is_only_for_reading(values: Mapping[str, object]) -> bool:
    """Whether a change goes to the provider. An address from a variable or the config file needs a token to be used for it."""
    is_change = "token_file" in values and values.get("action") not in READING_ACTIONS
    has_token = values.get("token_file") or os.environ.get(TOKEN_VARIABLE)
    return is_change and not (has_token or is_on_command_line("server"))


def _name_simulated_region(url: str) -> None:
    """Say if the VMs that the command has shown do not exist."""
    if is_simulated(url):
        click.echo(f"evenkeel: the daemon at {url} uses a simulated region", err=True)


def _server_address(
    _context: click.Context, _parameter: click.Parameter, given: str | None
) -> str | None:
    if not given:
        return None
    return web_address(given if "://" in given else f"http://{given}", "http://127.0.0.1:8080")
