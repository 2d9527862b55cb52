"""Fills a simulated region with many converged fleets in seconds, and serves it as an emulator.

One fleet is created by real passes. The others are copies of it with other names, so that a pass finds nothing to do.

    python -m benchmarks.large_region FLEETS MEMBERS SPEC_DIRECTORY [--throttle off] [--speed 1]

The fleets belong to a daemon on this host whose state directory is ``state``, beside SPEC_DIRECTORY.
"""

from __future__ import annotations

import argparse
import asyncio
import gc
import json
import signal
import subprocess
import sys
from contextlib import contextmanager
from dataclasses import replace
from datetime import datetime, timedelta
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Any

from benchmarks.running_daemon import ROOT, SPEC, SUBSCRIPTION, environment
from controller.core.model import tags
from controller.core.model.manager import new_record
from controller.engine.converge import converge
from controller.engine.setup.leases import LeaseSettings, this_controller
from controller.engine.system.clock import WallClock
from controller.sources.spec_files import read_sources
from controller.spec.compile import compile_specs
from providers.emulator.http.emulator import Settings
from providers.emulator.network.nics import external_references
from providers.emulator.network.references import create_missing
from providers.emulator.server import ScaledClock, Server
from providers.emulator.services import make_emulator
from providers.simulated.provider import SimulatedProvider
from providers.simulated.region import SimulatedRegion
from providers.simulated.world.records import Resource
from providers.simulated.world.scenario import Scenario

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.values import Controller, Fleet
    from providers.base import ScaleSetRef
    from providers.emulator.http.emulator import Emulator
    from providers.simulated.world.records import InstanceRecord

AGE = timedelta(days=1)
_MODEL = "modelfleet"


def fleet_name(number: int) -> str:
    """Return the name of a fleet; the first has number 0."""
    return f"f{number:04d}"


def spec_text(name: str, members: int) -> str:
    """Return the spec of a fleet. All fleets share a resource group, and each has its own subnet."""
    text = SPEC.format(name=name, replicas=members, subscription=SUBSCRIPTION)
    return text.replace("/virtualNetworks/v/", f"/virtualNetworks/{name}-net/")


def write_specs(directory: Path, fleets: int, members: int) -> None:
    """Write the specs of ``filled_region``, one file for each fleet."""
    directory.mkdir(parents=True, exist_ok=True)
    for name in map(fleet_name, range(fleets)):
        (directory / f"{name}.yaml").write_text(spec_text(name, members), encoding="utf-8")


def compiled(directory: Path) -> tuple[Fleet, ...]:
    """Return the fleets of the specs in a directory."""
    return tuple(compile_specs(read_sources([str(directory)]).files).fleets)


def filled_region(
    fleets: int, members: int, now: datetime | None = None, manager: Controller | None = None
) -> SimulatedRegion:
    """Return a region at the time ``now`` with fleets that converged a day ago. Call it outside of an event loop.

    The scale sets name ``manager`` as their daemon, so that it need not write to each of them first.
    """
    now = now or WallClock().now.replace(microsecond=0)
    region = SimulatedRegion.fresh(now - AGE, scenario=Scenario(default_quota=10_000_000))
    with TemporaryDirectory() as folder:
        write_specs(Path(folder), fleets, members)
        (Path(folder) / "model.yaml").write_text(spec_text(_MODEL, members), encoding="utf-8")
        *copies, model = sorted(compiled(Path(folder)), key=lambda fleet: fleet.name)
    provider = SimulatedProvider(region)
    asyncio.run(
        converge([model], provider, region.clock, timeout_seconds=3600, on_pass=lambda _: None)
    )
    region.clock.advance_to(now)
    world = region.world
    world.run_due_events()
    scale_set, vms = world.sets.pop(model.ref.id.lower()), world.vms.members(model.ref)
    if len(vms) != members:
        raise RuntimeError(f"the first fleet has {len(vms)} VMs instead of {members}")
    for vm in vms:
        world.vms.drop(vm)
    for fleet in copies:
        own = {tags.OWNER: tags.owner_mark(fleet.ref), tags.FLEET: fleet.name}
        record = new_record(replace(fleet, controller=manager), {}, now)
        copy = replace(scale_set, ref=fleet.ref, tags={**scale_set.tags, **own, **record})
        world.sets[copy.key] = copy
        own[tags.TEMPLATE] = fleet.pools[0].template.fingerprint
        for vm in vms:
            world.vms.put(_copy(vm, fleet.ref, own))
    world.changes += 1
    return region


def _copy(vm: InstanceRecord, ref: ScaleSetRef, own_tags: dict[str, str]) -> InstanceRecord:
    name = vm.name.replace(_MODEL, ref.name)
    document: dict[str, Any] = dict(vm.document)
    document["osProfile"] = {**document["osProfile"], "computerName": name}
    network = document["networkProfile"]
    (nic,) = network["networkInterfaceConfigurations"]
    properties = _nic_properties(nic["properties"], ref.name)
    nics = [{"name": f"{name}-nic", "properties": properties}]
    document["networkProfile"] = {**network, "networkInterfaceConfigurations": nics}
    parts = tuple(Resource(one.id.replace(_MODEL, ref.name), one.kept) for one in vm.resources)
    return replace(
        vm, ref=ref, name=name, document=document, tags={**vm.tags, **own_tags}, resources=parts
    )


_NIC_PROPERTIES: dict[str, object] = {}


def _nic_properties(properties: object, fleet: str) -> object:
    # The VMs of a fleet share them, which saves memory.
    if fleet not in _NIC_PROPERTIES:
        _NIC_PROPERTIES[fleet] = json.loads(json.dumps(properties).replace(_MODEL, fleet))
    return _NIC_PROPERTIES[fleet]


def filled_emulator(region: SimulatedRegion, settings: Settings | None = None) -> Emulator:
    """Return an emulator for a filled region, with the networks that its VMs refer to."""
    emulator = make_emulator(region, settings)
    for scale_set in region.world.sets.values():
        for vm in region.world.vms.members(scale_set.ref)[:1]:
            create_missing(emulator, external_references(vm), vm.ref.location)
    # Build the indexes now, so that no measured request waits for them.
    emulator.network.owner_of("/networkInterfaces/none")
    emulator.network.users_of("/none")
    return emulator


@contextmanager
def serving(fleets: int, members: int, specs: Path, *options: str) -> Iterator[str]:
    """Run this module in a process, and yield the URL of its emulator."""
    command = [sys.executable, "-m", __name__, str(fleets), str(members), str(specs), *options]
    with subprocess.Popen(command, stdout=subprocess.PIPE, cwd=ROOT, env=environment()) as process:
        try:
            yield json.loads(process.stdout.readline() if process.stdout else "")["url"]
        finally:
            process.terminate()


async def _serve(emulator: Emulator) -> None:
    loop, stop = asyncio.get_running_loop(), asyncio.Event()
    server = Server(emulator, clock=ScaledClock(emulator, loop.time))
    runner, port = await server.start("127.0.0.1", 0, None)
    for one in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(one, stop.set)
    print(json.dumps({"url": f"http://localhost:{port}"}), flush=True)
    await stop.wait()
    await runner.cleanup()


def main() -> None:
    """Write the specs, fill a region, and serve it on a free port until a signal ends the process."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("fleets", type=int)
    parser.add_argument("members", type=int)
    parser.add_argument("specs", type=Path)
    parser.add_argument("--throttle", choices=["azure", "off"], default="azure")
    parser.add_argument("--speed", type=float, default=1.0)
    asked = parser.parse_args()
    gc.disable()
    write_specs(asked.specs, asked.fleets, asked.members)
    leases = LeaseSettings("file", "run", asked.specs.parent / "state")
    region = filled_region(asked.fleets, asked.members, manager=this_controller(leases))
    settings = Settings(throttle=asked.throttle == "azure", speed=asked.speed)
    emulator = filled_emulator(region, settings)
    gc.freeze()
    gc.enable()
    region.clock.advance_to(WallClock().now)
    asyncio.run(_serve(emulator))


if __name__ == "__main__":
    main()
