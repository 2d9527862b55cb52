"""The command ``emulator``: loads the simulated region, and serves it until a signal arrives."""

from __future__ import annotations

import asyncio
import json
import signal
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

import click

from controller.cli.options.definitions import IN_MEMORY
from controller.cli.output.exit_codes import CommandError, Exit
from controller.cli.output.printer import write
from controller.engine.system.clock import WallClock
from providers.emulator.certificate import make_certificates
from providers.emulator.hosting import LoadedRegion, RegionOptions, loaded_region
from providers.emulator.http.emulator import Settings
from providers.emulator.server import Saver, ScaledClock, Server
from providers.emulator.services import make_emulator
from providers.emulator.traffic import Traffic
from providers.simulated.region_file import RegionFileError
from providers.simulated.scenario_file import ScenarioError, read_scenario

if TYPE_CHECKING:
    import ssl

    from providers.simulated.world.scenario import Scenario

_LOOPBACK = ("127.0.0.1", "::1", "localhost")


@dataclass(frozen=True, slots=True)
class _Location:
    """The address and files of the server. ``certificates`` None: HTTP instead of HTTPS."""

    host: str
    port: int
    certificates: Path | None
    traffic: Path | None


def serve(**values: object) -> int:
    """Serve until a signal ends the emulator."""
    state = str(values["state"])
    options = RegionOptions(
        start=WallClock().now.replace(microsecond=0),
        state=None if state == IN_MEMORY else Path(state),
        scenario=_scenario(values["scenario"]),
        seed=int(str(values["seed"])),
        strict=bool(values["strict"]),
    )
    settings = Settings(
        throttle=values["throttle"] == "azure",
        speed=float(str(values["speed"])),
        unhelpful=bool(values["unhelpful"]),
    )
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
    for number in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(number, stop.set)
    try:
        _report_ready(settings, _url(location, port), ca_file)
        await stop.wait()
    finally:
        await runner.cleanup()


def _certificates(location: _Location) -> tuple[Path | None, ssl.SSLContext | None]:
    if location.certificates is None:
        return None, None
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
    if path is None:
        return None
    try:
        return read_scenario(Path(str(path)))
    except ScenarioError as error:
        raise CommandError(str(error)) from error
