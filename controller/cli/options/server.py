"""``--server``: query a running daemon instead of the provider."""

from __future__ import annotations

from functools import wraps
from typing import TYPE_CHECKING

import click

from controller.cli.handlers.daemon_client import is_simulated
from controller.cli.options.definitions import is_on_command_line
from controller.cli.options.web_address import web_address
from controller.cli.output.suggested_command import PROVIDER_OPTIONS

if TYPE_CHECKING:
    from collections.abc import Callable


def server_option(function: Callable[..., int]) -> Callable[..., int]:
    """Add ``--server``; passed on as ``server``, None to query the provider.

    An option for the provider on the command line overrides EVENKEEL_SERVER.
    """

    @wraps(function)
    def collected(**values: object) -> int:
        others = [name for name in PROVIDER_OPTIONS if is_on_command_line(name)]
        if others and is_on_command_line("server"):
            other = "--specs" if others[0] == "paths" else f"--{others[0].replace('_', '-')}"
            raise click.UsageError(f"--server cannot be combined with {other}")
        # Actions that change something ignore EVENKEEL_SERVER.
        if others or values.get("action", "status") != "status":
            values["server"] = None
        code = function(**values)
        if values["server"]:
            _name_simulated_region(str(values["server"]))
        return code

    option = click.option(
        "--server",
        envvar="EVENKEEL_SERVER",
        metavar="URL",
        callback=_server_address,
        help="Query the daemon at this URL instead of the provider.",
    )
    return option(collected)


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
