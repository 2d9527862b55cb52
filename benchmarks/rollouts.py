"""Measures rollouts, operations, scale-ins and repairs in the simulated region, and compares each with its bound.

    python -m benchmarks.rollouts                               10, 100 and 900 VMs
    python -m benchmarks.rollouts --vms 10 100 --case surge     a part of the table
    python -m benchmarks.rollouts --daemon                      with the pauses of the daemon

The time is virtual, so the results do not depend on the machine. Requests are counted as Azure would get them: one for each page
of a list, for each VM that is read by name, and for each change.
"""

from __future__ import annotations

import argparse
import asyncio
import json
import random
import sys
from collections import Counter
from dataclasses import dataclass, field
from itertools import product
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Any

from controller.cli.simulate.rollout_bound import average_seconds, region_times
from controller.cli.simulate.run_simulation import START
from controller.core.disruption import bound
from controller.core.requeue.read_budget import list_pages
from controller.core.requeue.schedule import Resync, next_pass
from controller.engine.converge import converge
from controller.engine.daemon.worker import summary_of
from controller.engine.reconciler import run_pass
from controller.engine.setup.services import simulation_services
from controller.sources.spec_files import read_sources
from controller.spec.compile import compile_specs
from providers.middleware import Call, Change, Middleware
from providers.simulated.provider import SimulatedProvider
from providers.simulated.region import SimulatedRegion
from providers.simulated.world.lifecycle import Phase

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping, Sequence

    from controller.engine.pass_report import PassReport
    from controller.engine.services import Services
    from controller.spec.values import Fleet
    from providers.base import OrphanQuery, ScaleSetRef, ScaleSetSnapshot


_DAY = 86400
_SUBSCRIPTION = "00000000-0000-0000-0000-000000000000"
_NETWORK = f"/subscriptions/{_SUBSCRIPTION}/resourceGroups/web-rg/providers/Microsoft.Network"
_KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGV2ZW5rZWVsLWV4YW1wbGUta2V5LW5vdC1yZWFs ops"
_DRAIN = {"drain": {"timeoutMinutes": 5}}


@dataclass(frozen=True, slots=True)
class Case:
    """A fleet with these ``fields`` in its spec, and what happens to it: ``rollout``, ``operation``, ``scale-in`` or ``repair``."""

    event: str
    fields: Mapping[str, Any] = field(default_factory=dict)


CASES = {
    "surge": Case("rollout"),
    "maxUnavailable": Case("rollout", {"update": {"maxSurge": 0, "maxUnavailable": "10%"}}),
    "drain": Case("rollout", _DRAIN),
    "slots": Case("rollout", {"identity": {}, "update": {"maxUnavailable": "10%"}}),
    "operation": Case("operation"),
    "scale-in": Case("scale-in", _DRAIN),
    "repair": Case("repair", {"repair": {"actions": ["Replace"], "graceMinutes": 10}}),
}


@dataclass(frozen=True, slots=True)
class Result:
    """How long the work on ``vms`` VMs took, its bound, and its requests by kind."""

    vms: int
    seconds: float
    bound: float
    requests: Counter[str]


class _Counting(Middleware):
    """Counts the requests that the Azure provider would send. It keeps the sizes and quotas between passes."""

    def __init__(self, region: SimulatedRegion) -> None:
        super().__init__(SimulatedProvider(region))
        self.requests: Counter[str] = Counter()

    async def observe(
        self,
        ref: ScaleSetRef,
        names: Sequence[str] | None = None,
        leftovers: OrphanQuery | None = None,
    ) -> ScaleSetSnapshot:
        found = await self.inner.observe(ref, names, leftovers)
        self.requests["scale set and locks"] += 2
        self.requests["lists"] += list_pages(len(found.instances)) if names is None else 0
        self.requests["by name"] += len(names or ())
        return found

    async def protected_instances(
        self, ref: ScaleSetRef, names: Sequence[str]
    ) -> frozenset[str] | None:
        self.requests["by name"] += len(names)
        return await super().protected_instances(ref, names)

    async def on_read[T](self, call: Call, call_next: Callable[[], Awaitable[T]]) -> T:
        self.requests["other reads"] += call is not Call.CATALOG
        return await call_next()

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        del change
        self.requests["changes"] += 1
        return await call_next()


def fleet_of(case: Case, vms: int, *, is_edited: bool, name: str = "web") -> Fleet:
    """Return the spec of a case before or after its event. The fleet has three zones, a load balancer and the health extension."""
    template = {
        "image": {"publisher": "Canonical", "offer": "ubuntu-24_04-lts", "sku": "server"}
        | {"version": "24.04.2" if is_edited and case.event == "rollout" else "24.04.1"},
        "sshPublicKeys": [_KEY],
        "network": {
            "subnet": f"{_NETWORK}/virtualNetworks/web/subnets/web",
            "outbound": "natGateway",
            "loadBalancerBackendPools": [f"{_NETWORK}/loadBalancers/web/backendAddressPools/web"],
        },
        "health": {"protocol": "http", "port": 8080, "path": "/healthz"},
    }
    spec = {
        "azure": {"subscription": _SUBSCRIPTION, "resourceGroup": "web-rg"}
        | {"location": "westeurope"},
        "replicas": vms - _fifth(vms) if is_edited and case.event == "scale-in" else vms,
        "placement": {"zones": ["1", "2", "3"]},
        "sizes": ["Standard_D2s_v5"],
        "template": template,
        "update": {},
        **case.fields,
    }
    if is_edited and case.event == "operation":
        spec["operations"] = [{"id": "once", "do": "Restart", "members": "all"}]
    head = {"apiVersion": "evenkeel/v1alpha1", "kind": "Fleet", "metadata": {"name": name}}
    with TemporaryDirectory() as folder:
        (Path(folder) / "web.yaml").write_text(json.dumps({**head, "spec": spec}), encoding="utf-8")
        compiled = compile_specs(read_sources([folder]).files)
    if not compiled.fleets:
        raise ValueError(compiled.diagnostics)
    return compiled.fleets[0]


def _fifth(vms: int) -> int:
    return vms // 5


def bound_of(case: Case, fleet: Fleet, zones: Sequence[int], vms: int) -> float:
    """Return the least seconds for the event of a case, which concerns ``vms`` of those in the ``zones``."""
    (pool,), times = fleet.pools, region_times()
    match case.event:
        case "rollout":
            return bound.rollout(fleet, pool, zones, times)
        case "operation":
            return bound.operation(fleet, pool, zones, times, average_seconds(Phase.RESTARTING))
        case "scale-in":
            return bound.scale_in(fleet, pool, times)
        case _:
            return bound.repair(fleet, pool, vms, times)


async def measure(
    case: Case,
    vms: int,
    *,
    seed: int = 0,
    as_daemon: bool = False,
    on_pass: Callable[[PassReport], None] = lambda _: None,
) -> Result:
    """Create a fleet, wait for two days, and measure the time from its event until it matches its spec again."""
    region = SimulatedRegion.fresh(START, seed=seed)
    provider, clock = _Counting(region), region.clock
    services = simulation_services(clock)
    before, after = (fleet_of(case, vms, is_edited=edited) for edited in (False, True))
    await _as_command(before, provider, region, services, lambda _: None)
    await clock.sleep(2 * _DAY)
    affected = vms if case.event in {"rollout", "operation"} else _fifth(vms)
    if case.event == "repair":
        for record in region.listed()[:affected]:
            region.make_unhealthy(record.name)
    provider.requests.clear()
    zones = Counter(record.zone for record in region.listed())
    least = bound_of(case, after, [count for _, count in sorted(zones.items())], affected)
    started, ends = clock.elapsed, []

    def note(report: PassReport) -> None:
        on_pass(report)
        if report.matches_spec:
            ends.append(clock.elapsed)

    await (_as_daemon if as_daemon else _as_command)(after, provider, region, services, note)
    return Result(affected, ends[0] - started, least, provider.requests)


async def _as_command(
    fleet: Fleet,
    provider: _Counting,
    region: SimulatedRegion,
    services: Services,
    on_pass: Callable[[PassReport], None],
) -> None:
    result = await converge(
        [fleet], provider, region.clock, timeout_seconds=_DAY, on_pass=on_pass, services=services
    )
    (report,) = result.reports
    if not report.converged:
        raise RuntimeError(f"{result.end}: {report.status and report.status.mismatch}")


async def _as_daemon(
    fleet: Fleet,
    provider: _Counting,
    region: SimulatedRegion,
    services: Services,
    on_pass: Callable[[PassReport], None],
) -> None:
    rng, clock, memory = random.Random(0), region.clock, None
    end = clock.elapsed + _DAY
    while clock.elapsed < end:
        report = await run_pass(fleet, provider, clock, memory=memory, services=services)
        on_pass(report)
        if report.converged:
            return
        memory, summary = report.memory, summary_of(report, 0)
        await clock.sleep(next_pass(summary, Resync(60, 60), rng.random()).seconds)
    raise RuntimeError("the fleet does not match its spec after a day")


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("--vms", type=int, nargs="+", default=[10, 100, 900])
    parser.add_argument("--case", choices=CASES, nargs="+", default=list(CASES))
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--daemon", action="store_true")
    options = parser.parse_args()
    sys.stdout.write("| case | VMs | minutes | bound | ratio | requests for each VM |\n")
    sys.stdout.write("|---|--:|--:|--:|--:|--:|\n")
    for name, vms in product(options.case, options.vms):
        found = asyncio.run(measure(CASES[name], vms, seed=options.seed, as_daemon=options.daemon))
        times = (
            f"{found.seconds / 60:.1f} | {found.bound / 60:.1f} | {found.seconds / found.bound:.2f}"
        )
        sys.stdout.write(
            f"| {name} | {vms} | {times} | {found.requests.total() / found.vms:.0f} |\n"
        )
        sys.stdout.flush()


if __name__ == "__main__":
    main()
