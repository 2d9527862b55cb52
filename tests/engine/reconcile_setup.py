"""A simulated region, a provider, a fleet, and passes over it."""

from __future__ import annotations

import asyncio
from copy import deepcopy
from dataclasses import replace
from functools import cache
from typing import TYPE_CHECKING, Any

from controller.core.model.observed import Memory
from controller.core.plan import plan
from controller.engine.converge import Convergence, converge
from controller.engine.execute.outcome import ExecutionContext, Verb
from controller.engine.execute.steps import Execution, execute
from controller.engine.observe.fleet import observe_fleet
from controller.engine.reconciler import run_pass
from controller.spec.values import SizeChoice, Spot
from providers.simulated.provider import SimulatedProvider
from providers.simulated.region import SimulatedRegion
from providers.simulated.world.scenario import Call, CallFailure, CallFault, Scenario
from tests.harness.builders import D2S, NOW, REF, TEMPLATE, a_fleet, a_pool, with_extensions

if TYPE_CHECKING:
    from collections.abc import Coroutine

    from controller.engine.execute.outcome import Outcome
    from controller.engine.pass_report import PassReport
    from controller.spec.values import Fleet
    from providers.base import Document, Provider


A_WHILE = 90.0
"""Long enough for all successful creations and deletions."""

DOCUMENT: Document = {
    **TEMPLATE.document,
    "networkProfile": {
        "networkInterfaceConfigurations": [
            {"name": "{name}-nic", "properties": {"primary": True, "deleteOption": "Delete"}}
        ]
    },
}


def run[T](coroutine: Coroutine[Any, Any, T]) -> T:
    """Await a coroutine in a synchronous test."""
    return asyncio.run(coroutine)


def web(replicas: int = 6, **over: Any) -> Fleet:
    """The fleet ``web`` with a template that the region accepts."""
    template = replace(TEMPLATE, document=DOCUMENT)
    if extensions := over.pop("extensions", ()):
        template = with_extensions(template, *extensions)
    pool = a_pool(replicas, template=template, sizes=over.pop("sizes", (SizeChoice(D2S, 0),)))
    return a_fleet(pools=(replace(pool, spot=over.pop("spot", None)),), **over)


def half_spot(replicas: int = 6) -> Fleet:
    """The same fleet with half of its VMs on Spot."""
    return web(replicas, spot=Spot(0, 50))


def a_provider(*faults: CallFault, seed: int = 1, **scenario: Any) -> SimulatedProvider:
    """A provider with an empty region, in which these calls fail."""
    settings = Scenario(failures=faults, **scenario)
    return SimulatedProvider(SimulatedRegion.fresh(NOW, seed=seed, scenario=settings))


def converged_provider(fleet: Fleet, *faults: CallFault, **scenario: Any) -> SimulatedProvider:
    """A provider whose region has the converged fleet; the faults start afterwards."""
    provider = a_provider(**{"seed": 1, **scenario})
    done = run(all_passes(fleet, provider))
    assert done.end.value == "converged", done.reports
    with_faults = replace(provider.region.scenario, failures=faults)
    provider.region.world.scenario = with_faults
    provider.region.world.faults = type(provider.region.world.faults)(with_faults)
    return provider


def converged_copy(
    replicas: int, list_lag: float = 0.0, *, spot: Spot | None = None
) -> SimulatedProvider:
    """The same for ``web``, as a copy of a region that has converged once. Not for tests that plant a bug."""
    return SimulatedProvider(deepcopy(_converged_region(replicas, list_lag, spot)))


@cache
def _converged_region(replicas: int, list_lag: float, spot: Spot | None) -> SimulatedRegion:
    return converged_provider(web(replicas, spot=spot), list_lag=list_lag).region


async def all_passes(
    fleet: Fleet, provider: SimulatedProvider, *, timeout_seconds: float = 3600
) -> Convergence:
    """Make passes until the fleet is converged or stuck."""
    return await converge(
        [fleet],
        provider,
        provider.region.clock,
        timeout_seconds=timeout_seconds,
        on_pass=lambda _: None,
    )


def one_pass(
    fleet: Fleet,
    provider: SimulatedProvider,
    *,
    dry_run: bool = False,
    memory: Memory | None = None,
) -> PassReport:
    """Make one pass of a new process, or of one that remembers an earlier pass."""
    return run(run_pass(fleet, provider, provider.region.clock, dry_run=dry_run, memory=memory))


def execute_plan(
    fleet: Fleet, provider: SimulatedProvider, wrap_provider: Provider | None = None
) -> Execution:
    """Observe and plan with ``provider``, then execute with ``wrap_provider`` if given."""

    async def story() -> Execution:
        clock = provider.region.clock
        seen = await observe_fleet(fleet, provider, clock)
        made = plan(fleet, seen.observed, seen.memory, seen.observed.observed_at)
        work = ExecutionContext(fleet, seen.observed, made, wrap_provider or provider, clock)
        return await execute(work, Memory())

    return run(story())


def set_tags(provider: SimulatedProvider) -> dict[str, str]:
    """The present tags of the scale set."""
    return dict(provider.region.world.sets[REF.id.lower()].tags)


def fail(call: Call, error: CallFailure, **more: Any) -> CallFault:
    """A call that fails once."""
    return replace(CallFault(call, error), **more)


def summarize(outcomes: tuple[Outcome, ...]) -> list[str]:
    """Outcomes in short: ``create web-000001 +`` if accepted, ``-`` with an error code, ``.`` if not sent."""
    return [_short(outcome) for outcome in outcomes]


def names(outcomes: tuple[Outcome, ...], verb: Verb) -> list[str]:
    """The VMs for which the platform accepted an action."""
    return [str(one.instance) for one in outcomes if one.verb is verb and one.accepted]


def _short(outcome: Outcome) -> str:
    instance = f" {outcome.instance}" if outcome.instance else ""
    if outcome.accepted:
        return f"{outcome.verb}{instance} +"
    return f"{outcome.verb}{instance} " + (f"- {outcome.error.code}" if outcome.error else ".")
