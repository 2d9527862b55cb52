"""Creates each fleet, lets one of its zones fail, and brings the zone back."""

from __future__ import annotations

import random
from collections import Counter
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING

from controller.cli.handlers.load_specs import load_specs, select_fleets
from controller.cli.output.exit_codes import CommandError, Exit
from controller.cli.simulate.run_simulation import SECONDS_PER_HOUR, services_of, settings_of
from controller.cli.simulate.running_fleets import (
    as_simulated,
    create_fleet,
    in_own_regions,
    print_records,
)
from controller.cli.simulate.zone_loss_record import Counts, ZoneLossRecord
from controller.core.autoscale.counts import with_counts
from controller.core.model.tags import POOL
from controller.engine.daemon.simulation import simulate_passes
from providers.simulated.world.backend_pools import gets_connections
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.scenario import ZoneOutage

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence
    from datetime import datetime

    from controller.cli.simulate.run_simulation import SimulateRequest
    from controller.engine.setup.compose import Composition
    from controller.engine.system.clock import DaemonClock
    from controller.spec.values import Fleet
    from providers.simulated.region import SimulatedRegion

_BEFORE_SECONDS = 120
"""The controller already runs when the zone fails."""
_AFTER_MINUTES = 30
"""Time for the way back, besides the grace period and the drain."""
_SAMPLE_SECONDS = 10


@dataclass(slots=True)
class _SamplingClock:
    """Calls ``sample`` every few seconds, because VMs also start and stop to serve between passes."""

    inner: DaemonClock
    sample: Callable[[], None]

    @property
    def now(self) -> datetime:
        """The time of the region."""
        return self.inner.now

    @property
    def elapsed(self) -> float:
        """The seconds since the start."""
        return self.inner.elapsed

    async def sleep(self, seconds: float) -> None:
        """Let time pass."""
        while seconds > 0:
            await self.inner.sleep(min(seconds, _SAMPLE_SECONDS))
            self.sample()
            seconds -= _SAMPLE_SECONDS


def simulate_zone_loss(request: SimulateRequest, zone: str) -> int:
    """Run the simulation, print the result, and return the exit code. Raises ``CommandError``."""
    printer, settings = request.printer, settings_of(request)
    specs = load_specs(request.paths, printer)
    fleets = list(_affected(request, select_fleets(specs, ()), zone))
    if not fleets:
        raise CommandError(f"no fleet has VMs in zone {zone}")
    records = in_own_regions(settings, (partial(_lose_zone, request, one, zone) for one in fleets))
    print_records(
        request, records, lambda one: one.lines(printer.out), "ZoneLossSimulation", {"zone": zone}
    )
    is_done = all(one.has_recovered for one in records) and not specs.has_errors
    return Exit.DONE if is_done else Exit.ERROR


def _affected(request: SimulateRequest, fleets: Sequence[Fleet], zone: str) -> Iterator[Fleet]:
    for fleet in fleets:
        if fleet.absent or fleet.suspended:
            why = "its spec suspends or removes it"
        elif not fleet.placement.zones:
            why = "it has no placement.zones, so any of its VMs may be in that zone"
        elif zone not in set(fleet.placement.zones) - fleet.placement.excluded:
            why = f"it does not use zone {zone}"
        else:
            yield as_simulated(request, fleet)
            continue
        request.printer.message(f"evenkeel: {fleet.title} is not simulated: {why}")


async def _lose_zone(
    request: SimulateRequest, fleet: Fleet, zone: str, composition: Composition
) -> ZoneLossRecord:
    clock, region = composition.clock, composition.region
    services = services_of(composition)
    created = await create_fleet(
        fleet, composition, services, before="the failure", without="--lose-zone"
    )
    observed = created.observed
    if region is None or observed is None:
        raise CommandError("a zone can be lost only in the simulated region")
    start, seconds = clock.elapsed + _BEFORE_SECONDS, request.hours * SECONDS_PER_HOUR
    region.add(ZoneOutage(zone, start, start + seconds))
    record = ZoneLossRecord(with_counts(fleet, observed), zone, seconds)
    after = _AFTER_MINUTES + (fleet.drain.timeout_minutes if fleet.drain else 0)
    after += fleet.repair.grace_minutes if fleet.repair else 0
    (history,) = await simulate_passes(
        [fleet],
        composition.provider,
        _SamplingClock(clock, lambda: record.add(_count(region, record, clock.elapsed - start))),
        random.Random(request.seed),  # noqa: S311 -- jitter, not secrets
        seconds=_BEFORE_SECONDS + seconds + 60 * after,
        resync_seconds=request.resync_seconds,
        services=services,
    )
    obstacles = (one for one in history.events if one.reason in record.OBSTACLES)
    return replace(record, last=history.last_report, obstacle=next(obstacles, None))


def _count(region: SimulatedRegion, record: ZoneLossRecord, seconds: float) -> Counts:
    """Count the VMs as they are, not as the controller sees them."""
    region.world.run_due_events()
    found = region.world.vms.members(record.fleet.ref)
    members = [one for one in found if one.life.phase is not Phase.DELETING]
    serving = [one for one in members if gets_connections(region.world, one, None)]
    pools = Counter(one.tags.get(POOL, "") for one in serving)
    return record.counts(seconds, Counter(one.zone for one in members), pools)
