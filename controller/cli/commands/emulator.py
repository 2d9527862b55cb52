"""``evenkeel emulator``: serves the API of Azure Resource Manager for a simulated region."""

from __future__ import annotations

import asyncio
import json
import signal
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from controller.cli.options.definitions import DEFAULT_STATE, IN_MEMORY
from controller.cli.options.durations import Number
from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.exit_codes import SHORT_EXIT_CODES, CommandError, Exit
from controller.cli.output.printer import write

if TYPE_CHECKING:
    import ssl

    from providers.emulator.hosting import LoadedRegion, RegionOptions
    from providers.emulator.http.emulator import Settings
    from providers.simulated.world.scenario import Scenario

_LOOPBACK = ("127.0.0.1", "::1", "localhost")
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


@dataclass(frozen=True, slots=True)
class _Location:
    """The address and files of the server. ``certificates`` None: HTTP instead of HTTPS."""

    host: str
    port: int
    certificates: Path | None
    traffic: Path | None


class _Port(click.IntRange):
    """A port. In a pod, Kubernetes sets EVENKEEL_PORT to the address of a service called evenkeel; that is ignored."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        """Parse the port."""
        is_service = str(value).startswith("tcp://")
        return super().convert(DEFAULT_PORT if is_service else value, param, ctx)


@click.command("emulator", cls=StrictCommand, help=_HELP, epilog=SHORT_EXIT_CODES)
@click.option(
    "--host",
    default=_LOOPBACK[0],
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
def command(**values: object) -> int:
    """Serve until a signal ends the emulator."""
    from controller.engine.system.clock import WallClock
    from providers.emulator.hosting import RegionOptions, loaded_region
    from providers.emulator.http.emulator import Settings
    from providers.simulated.region_file import RegionFileError

    state = str(values["state"])
    options = RegionOptions(
        start=WallClock().now.replace(microsecond=0),
        state=None if state == IN_MEMORY else Path(state),
        scenario=_scenario(values["scenario"]),
        seed=int(str(values["seed"])),
        strict=bool(values["strict"]),
    )
    settings = Settings(throttle=values["throttle"] == "azure", speed=float(str(values["speed"])))
    location = _Location(
        host=str(values["host"]),
        port=int(str(values["port"])),
        certificates=None if values["plain"] else Path(str(values["certificates"])),
        traffic=None if values["traffic"] is None else Path(str(values["traffic"])),
    )
    _report_region(options, location)
    try:
        with loaded_region(options) as region:
            asyncio.run(_serve(region, settings, location))
    except RegionFileError as error:
        # If another command uses the file, trying again later helps.
        busy = isinstance(error.__cause__, BlockingIOError)
        raise CommandError(str(error), code=Exit.THROTTLED if busy else Exit.ERROR) from error
    return Exit.DONE


async def _serve(region: LoadedRegion, settings: Settings, location: _Location) -> None:
    from providers.emulator.server import Saver, ScaledClock, Server
    from providers.emulator.services import make_emulator
    from providers.emulator.traffic import Traffic

    loop = asyncio.get_running_loop()
    emulator = make_emulator(region.region, settings)
    try:
        traffic = None if location.traffic is None else Traffic(location.traffic)
        ca_file, context = _certificates(location)
        server = Server(
            emulator,
            clock=ScaledClock(emulator, loop.time),
            saver=Saver(emulator, region.save),
            traffic=traffic,
        )
        runner, port = await server.start(location.host, location.port, context)
    except OSError as error:
        raise _startup_error(error, location) from error
    stop = asyncio.Event()
    for one in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(one, stop.set)
    try:
        _report_ready(settings, _url(location, port), ca_file)
        await stop.wait()
    finally:
        await runner.cleanup()


def _certificates(location: _Location) -> tuple[Path | None, ssl.SSLContext | None]:
    if location.certificates is None:
        return None, None
    from controller.engine.system.clock import WallClock
    from providers.emulator.certificate import make_certificates

    return make_certificates(location.certificates, location.host, WallClock().now)


def _report_region(options: RegionOptions, location: _Location) -> None:
    where = "in memory only" if options.state is None else f"kept in {options.state}"
    click.echo(f"evenkeel: simulated region {where}", err=True)
    if location.host not in _LOOPBACK:
        warning = f"evenkeel: warning: everyone who can reach {location.host} has full access; no token is checked"
        click.echo(warning, err=True)


def _report_ready(settings: Settings, url: str, ca_file: Path | None) -> None:
    ready = {
        "url": url,
        "caFile": None if ca_file is None else str(ca_file),
        "subscription": settings.subscription,
        "tenant": settings.tenant,
        "location": settings.location,
    }
    write(json.dumps(ready))


def _url(location: _Location, port: int) -> str:
    scheme = "http" if location.certificates is None else "https"
    # az and Terraform compare host names, and were tested with this one.
    host = "localhost" if location.host in _LOOPBACK else location.host
    return f"{scheme}://{f'[{host}]' if ':' in host else host}:{port}"


def _startup_error(error: OSError, location: _Location) -> CommandError:
    what = error.strerror or str(error)
    if error.filename is not None:
        hint = "choose writable directories with --certificates and --traffic"
        return CommandError(f"{error.filename}: {what}", hint=hint)
    hint = "choose another port with --port, or 0 for any free one"
    return CommandError(f"cannot listen on {location.host}:{location.port}: {what}", hint=hint)


def _scenario(path: object) -> Scenario | None:
    from providers.simulated.scenario_file import ScenarioError, read_scenario

    if path is None:
        return None
    try:
        return read_scenario(Path(str(path)))
    except ScenarioError as error:
        raise CommandError(str(error)) from error
