"""``evenkeel emulator``: serves the API of Azure Resource Manager for a simulated region."""

from __future__ import annotations

from typing import Any

import click

from controller.cli.options.definitions import DEFAULT_STATE
from controller.cli.options.durations import Number
from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.exit_codes import SHORT_EXIT_CODES
lazy from controller.cli.handlers.emulator import serve

DEFAULT_PORT = 8443
DEFAULT_CERTIFICATES = ".evenkeel/emulator"

_HELP = """Run a local emulator of Azure Resource Manager, backed by a simulated region.

The Azure SDKs, az and other clients can use it; it accepts any credential. When
it is ready, it prints a line of JSON: url, caFile, subscription, tenant,
location. SIGTERM ends it.

\b
Examples:
  evenkeel emulator --port 8443
  evenkeel emulator --http --port 8080 --state none --speed 60
  evenkeel emulator --scenario specs/scenarios/spot-evicted.yaml

It uses HTTPS with its own CA, whose certificate (caFile) clients must trust.

With --speed 0 the clock advances only by POST /evenkeel/clock {"advance": SECONDS}.
"""


class _Port(click.IntRange):
    """A port. In a pod, Kubernetes sets EVENKEEL_PORT to the address of a service called evenkeel; that is ignored."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        """Parse the port."""
        is_service = str(value).startswith("tcp://")
        return super().convert(DEFAULT_PORT if is_service else value, param, ctx)


@click.command("emulator", cls=StrictCommand, help=_HELP, epilog=SHORT_EXIT_CODES)
@click.option(
    "--host",
    default="127.0.0.1",
    envvar="EVENKEEL_HOST",
    help="Address to listen on. Default: 127.0.0.1 (only this machine)",
)
@click.option(
    "--port",
    type=_Port(0, 65535),
    default=DEFAULT_PORT,
    envvar="EVENKEEL_PORT",
    help=f"Port to listen on; 0: any free port. Default: {DEFAULT_PORT}",
)
@click.option("--http", "plain", is_flag=True, help="Use HTTP instead of HTTPS.")
@click.option(
    "--certificates",
    default=DEFAULT_CERTIFICATES,
    envvar="EVENKEEL_CERTIFICATES",
    metavar="DIR",
    help=f"Directory for the CA certificate. Default: {DEFAULT_CERTIFICATES}",
)
@click.option(
    "--state",
    default=DEFAULT_STATE,
    envvar="EVENKEEL_STATE",
    metavar="FILE",
    help=f"File for the simulated region; none: keep it in memory. Default: {DEFAULT_STATE}",
)
@click.option(
    "--scenario",
    envvar="EVENKEEL_SCENARIO",
    metavar="FILE",
    help="File with faults and limits for the simulated region.",
)
@click.option(
    "--speed",
    type=Number(0, 1_000_000),
    default=1.0,
    envvar="EVENKEEL_SPEED",
    help="Speed of the region's clock, relative to real time; 0: stopped. Default: 1",
)
@click.option(
    "--throttle",
    type=click.Choice(["azure", "off"]),
    default="azure",
    envvar="EVENKEEL_THROTTLE",
    help="Rate limits: like Azure's, or off.",
)
@click.option(
    "--seed", type=int, default=0, envvar="EVENKEEL_SEED", help="Seed for random delays and faults."
)
@click.option(
    "--traffic",
    envvar="EVENKEEL_TRAFFIC",
    metavar="DIR",
    help="Directory in which each request and response is saved.",
)
@click.option(
    "--strict",
    is_flag=True,
    help="Reject references to resources that were not created; by default they are assumed to exist.",
)
@click.option(
    "--unhelpful",
    is_flag=True,
    help="Give the least helpful answer wherever Azure's own is not known, such as lists without health.",
)
def command(**values: object) -> int:
    """Serve until a signal ends the emulator."""
    return serve(**values)
