"""One pass over a fleet: observe, plan, check, execute, report.

Errors of one fleet are part of its report and do not affect other fleets.
"""

from __future__ import annotations

import asyncio
import hashlib
import math
import traceback
from collections import defaultdict
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Protocol, TypeAlias, runtime_checkable

from controller.core.autoscale.counts import with_counts
from controller.core.context import hook_answers, memory_updates
from controller.core.cost.estimate import with_cost
from controller.core.early_warnings.findings import conditions_of, notes_of
from controller.core.model.existing_set import as_it_exists
from controller.core.model.observed import Memory
from controller.core.plan import plan
from controller.core.protection import large_removal, limits
from controller.core.scaling import deletion_check
from controller.core.status import status
from controller.core.status.problems import with_problems
from controller.engine.execute.outcome import ExecutionContext
from controller.engine.execute.steps import execute
from controller.engine.hooks.waiting import releasing
from controller.engine.observe.autoscale import seconds_to_next_change
from controller.engine.observe.cost import CostKeeper
from controller.engine.observe.early_warnings import find_warnings
from controller.engine.observe.fleet import observe, observe_each_member
from controller.engine.observe.other_fleets import OtherFleets, fleets_of_command
from controller.engine.observe.protected_members import without_protected
from controller.engine.observe.templates import save_templates
from controller.engine.pass_context import PassContext
from controller.engine.pass_report import Incident, PassReport
from controller.engine.services import NO_SERVICES, Services
from providers.errors import ProviderError, Throttled

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence

    from controller.core.model.observed import Observed
    from controller.core.model.steps import Plan
    from controller.engine.execute.outcome import Outcome
    from controller.engine.middleware.earlier_reads import EarlierReads
    from controller.engine.observe.lookups import Lookups
    from controller.engine.system.clock import Clock
    from controller.spec.values import Fleet
    from providers.base import Provider

MAX_PARALLEL = 8
"""Number of fleets of a subscription and region that are reconciled at the same time.

Each region has its own number, so that one that does not answer delays no others. A pass that waits for hooks does
not count.
"""

AFTER_FAILURE_SECONDS = 30
"""When to make the next pass after a failed one."""

ProviderWrapper: TypeAlias = "Callable[[Fleet, PassReport, Provider], Provider]"
"""Wraps the provider with which a plan is executed, for example to add an audit trail."""


@runtime_checkable
class PassHistory(Protocol):
    """A ``ProviderWrapper`` that also records what passes have observed."""

    async def before_changes(
        self, fleet: Fleet, report: PassReport, provider: Provider
    ) -> PassReport:
        """Record the observation of a planned pass."""
        ...

    async def after_changes(self, fleet: Fleet, report: PassReport) -> PassReport:
        """Return the report of a pass that has ended, with what earlier passes have recorded."""
        ...


async def run_pass(  # noqa: PLR0913 -- optional parameters are keywords
    fleet: Fleet,
    provider: Provider,
    clock: Clock,
    *,
    dry_run: bool = False,
    memory: Memory | None = None,
    number: int = 1,
    wrap_provider: ProviderWrapper | None = None,
    others: OtherFleets | None = None,
    services: Services = NO_SERVICES,
    earlier: EarlierReads | None = None,
) -> PassReport:
    """Make one pass over one fleet. ``dry_run``: only observe and plan.

    ``memory`` is that of the previous report of this process, if any; ``number`` counts the passes.
    ``others`` are the other fleets of this process, whose removals are added to those of this one.
    ``wrap_provider`` returns the provider with which the plan is executed. ``earlier`` has what need not
    be read again. Errors are part of the report; nothing is raised.
    """
    initial = PassReport(
        fleet=fleet.title,
        number=number,
        ended_at=clock.now,
        next_pass_seconds=AFTER_FAILURE_SECONDS,
        dry_run=True,
        observe_only=limits.is_observe_only(fleet),
        memory=memory or Memory(),
    )
    provider = earlier.wrap(provider, clock.now) if earlier else provider
    make_plan = partial(_plan, fleet, provider, clock, initial, others, services)
    planned = await _with_errors(make_plan(), initial, clock)
    if earlier and earlier.must_read_again(planned.plan):
        planned = await _with_errors(make_plan(), initial, clock)
    if not dry_run:
        planned = await apply_plan(
            fleet, planned, provider, clock, wrap_provider=wrap_provider, services=services
        )
    if services.lookups is not None:
        warned = _with_warnings(fleet, provider, planned, services.lookups)
        planned = await _with_errors(warned, planned, clock)
    return _with_prices(fleet, planned, services)


def _with_prices(fleet: Fleet, report: PassReport, services: Services) -> PassReport:
    if services.prices is None or report.plan is None or report.observed is None:
        return report
    return replace(report, plan=with_cost(services.prices, fleet, report.observed, report.plan))


async def _with_warnings(
    fleet: Fleet, provider: Provider, report: PassReport, lookups: Lookups
) -> PassReport:
    """Add early warnings. This follows the plan, so it cannot alter its steps."""
    observed = report.observed
    if observed is None or report.plan is None or report.status is None:
        return report
    forecast, is_changed = report.memory.scaling.forecast, bool(report.outcomes)
    warnings = await find_warnings(
        fleet, provider, lookups, observed, forecast=forecast, is_changed=is_changed
    )
    return _showing_warnings(replace(report, warnings=tuple(warnings))) if warnings else report


def _showing_warnings(report: PassReport) -> PassReport:
    """Add the warnings of a report to a new plan and its status."""
    warnings, planned, found = report.warnings, report.plan, report.status
    if not warnings or planned is None or found is None:
        return report
    notes = (*planned.notes, *(one for one in notes_of(warnings) if one not in planned.notes))
    found = replace(found, conditions=(*found.conditions, *conditions_of(warnings)))
    return replace(report, plan=replace(planned, notes=notes), status=found)


async def apply_plan(
    fleet: Fleet,
    planned: PassReport,
    provider: Provider,
    clock: Clock,
    *,
    wrap_provider: ProviderWrapper | None = None,
    services: Services = NO_SERVICES,
) -> PassReport:
    """Execute the plan of a dry run. Nothing is raised.

    If ``services`` has hooks and the plan waits for some, they are called first, and the plan is made again with their answers.
    A report without a plan is returned unchanged.
    """
    started = replace(planned, dry_run=False)
    started = await _with_errors(
        _prepare(fleet, provider, clock, started, services), started, clock
    )
    if started.plan is None or started.observed is None or started.error or started.incident:
        return started
    observed, decided = started.observed, started.plan

    async def change(report: PassReport) -> PassReport:
        through = provider if wrap_provider is None else wrap_provider(fleet, report, provider)
        existing = with_counts(as_it_exists(fleet, observed.scale_set), observed)
        work = ExecutionContext(
            existing, observed, decided, through, clock, services, report.matches_spec
        )
        return await _with_errors(_execute(work, report), report, clock)

    return await with_history(fleet, started, provider, clock, wrap_provider, change)


async def with_history(
    fleet: Fleet,
    planned: PassReport,
    provider: Provider,
    clock: Clock,
    history: object,
    change: Callable[[PassReport], Awaitable[PassReport]] | None = None,
) -> PassReport:
    """Make the changes of a planned pass, if any, and record the pass if ``history`` is a ``PassHistory``. Nothing is raised."""
    if not isinstance(history, PassHistory):
        return await change(planned) if change else planned
    report = await _with_errors(history.before_changes(fleet, planned, provider), planned, clock)
    report = await change(report) if change else report
    return await _with_errors(history.after_changes(fleet, report), report, clock)


async def reconcile_once(  # noqa: PLR0913 -- optional parameters are keywords
    fleets: Sequence[Fleet],
    provider: Provider,
    clock: Clock,
    *,
    dry_run: bool = False,
    memories: Mapping[str, Memory] | None = None,
    number: int = 1,
    wrap_provider: ProviderWrapper | None = None,
    others: OtherFleets | None = None,
    services: Services = NO_SERVICES,
    earlier: Mapping[str, EarlierReads] | None = None,
) -> tuple[PassReport, ...]:
    """Make one pass over each fleet, up to ``MAX_PARALLEL`` of a region at a time. Reports are in the order of ``fleets``.

    ``memories`` and ``earlier`` are from the previous passes, by fleet name. ``others``: as in ``run_pass``, by default ``fleets``.
    """
    others = others or fleets_of_command(fleets, provider, clock)
    gates: defaultdict[tuple[str, str], asyncio.Semaphore] = defaultdict(
        lambda: asyncio.Semaphore(MAX_PARALLEL)
    )
    known = memories or {}

    async def one(fleet: Fleet) -> PassReport:
        gate = gates[fleet.ref.subscription.lower(), fleet.ref.location.lower()]
        async with gate:
            return await run_pass(
                fleet,
                others.limited(provider, fleet.ref.id.lower()),
                clock,
                dry_run=dry_run,
                memory=known.get(fleet.title),
                number=number,
                wrap_provider=wrap_provider,
                others=others,
                services=releasing(services, gate),
                earlier=earlier.get(fleet.title) if earlier else None,
            )

    return tuple(await asyncio.gather(*(one(fleet) for fleet in fleets)))


async def _plan(
    fleet: Fleet,
    provider: Provider,
    clock: Clock,
    initial: PassReport,
    others: OtherFleets | None,
    services: Services,
) -> PassReport:
    observation = await observe(
        PassContext(provider, clock, services, others), fleet, initial.memory
    )
    fleet, observed, memory = observation.fleet, observation.observed, observation.memory
    initial = replace(initial, decisions=observation.decisions)
    # The plan is made for the time of the observation, so that a saved observation gives the same plan.
    known = others or fleets_of_command((), provider, clock)
    observed, planned = await _within_costs(fleet, observed, memory, known, services)
    if others is not None:
        observed, planned = await _with_others(fleet, others, observed, memory, planned)
    report = await _confirmed(
        fleet, provider, clock, replace(initial, memory=memory), observed, planned
    )
    if observation.unconfirmed and report.plan and _depends_on_count(report.plan):
        raise observation.unconfirmed
    return report


async def _within_costs(
    fleet: Fleet, observed: Observed, memory: Memory, others: OtherFleets, services: Services
) -> tuple[Observed, Plan]:
    """Plan, with the cost limits and paid sizes of the fleet if it has any."""
    keeper = services.costs
    if keeper is None and fleet.limits.max_hourly_cost is not None:
        keeper = CostKeeper()
    if keeper and keeper.applies_to(fleet):
        return await keeper.plan(fleet, observed, memory, services.prices, others)
    return observed, plan(fleet, observed, memory, observed.observed_at)


def _depends_on_count(planned: Plan) -> bool:
    is_disrupting = planned.operations or any(step.stops for step in planned.traffic)
    return bool(planned.creates or planned.deletes or planned.hook_calls or is_disrupting)


async def _with_others(
    fleet: Fleet, others: OtherFleets, observed: Observed, memory: Memory, planned: Plan
) -> tuple[Observed, Plan]:
    """Plan again with what other fleets remove, and with scale sets of the same name, if the plan depends on them."""
    others.add(fleet, observed)
    if large_removal.is_requested(fleet, observed, planned):
        observed = replace(observed, others=await others.removals(fleet))
        planned = plan(fleet, observed, memory, observed.observed_at)
    if others.same_name is not None and planned.steps and not observed.exists:
        observed = replace(observed, same_name=await others.same_name(fleet))
        planned = plan(fleet, observed, memory, observed.observed_at)
    return observed, planned


async def _confirmed(
    fleet: Fleet,
    provider: Provider,
    clock: Clock,
    before: PassReport,
    observed: Observed,
    planned: Plan,
) -> PassReport:
    """Return the report with a plan that relies on no outdated list, and on no VM without its protection."""
    memory = before.memory
    # Reading every VM by name costs one request each, so it is done only if VMs are to be deleted or taken out of service now
    # (decision 0018). The plan is then made again from the start.
    if deletion_check.needs_fresh_observation(fleet, planned):
        observed = await observe_each_member(fleet, provider, clock, observed)
        planned = plan(fleet, observed, memory, observed.observed_at)
    observed, planned = await without_protected(fleet, provider, clock, observed, memory, planned)
    found = status.compute_status(fleet, observed, planned)
    return replace(
        before,
        ended_at=clock.now,
        next_pass_seconds=seconds_to_next_change(
            before.decisions, clock.now, planned.next_pass_seconds
        ),
        observed=observed,
        memory=memory_updates.after_plan(memory, planned, observed.observed_at),
        plan=planned,
        status=with_problems(found, fleet, observed, planned, memory.not_serving_since),
    )


async def _prepare(
    fleet: Fleet, provider: Provider, clock: Clock, started: PassReport, services: Services
) -> PassReport:
    """Store the templates and call the hooks. If the plan depends on the result, make it again."""
    observed, planned = started.observed, started.plan
    if observed is None or planned is None:
        return started
    memory = await save_templates(fleet, services.templates, observed, planned, started.memory)
    if planned.hook_calls and services.hooks is not None:
        answers = await services.hooks.call(fleet, planned.hook_calls)
        memory = hook_answers.remember(memory, answers, observed)
    elif memory.store_error == started.memory.store_error:
        return replace(started, memory=memory)
    planned = plan(fleet, observed, memory, observed.observed_at)
    again = await _confirmed(
        fleet, provider, clock, replace(started, memory=memory), observed, planned
    )
    return _with_prices(fleet, _showing_warnings(again), services)


async def _execute(work: ExecutionContext, started: PassReport) -> PassReport:
    executed = await execute(work, started.memory)
    return replace(
        started,
        ended_at=work.clock.now,
        next_pass_seconds=max(
            (started.next_pass_seconds, *_throttled_waits(executed.outcomes, work.clock))
        ),
        memory=executed.memory,
        outcomes=executed.outcomes,
        violations=executed.violations,
    )


async def _with_errors(step: Awaitable[PassReport], before: PassReport, clock: Clock) -> PassReport:
    """Await a step of a pass. An exception becomes part of the previous report."""
    try:
        return await step
    except ProviderError as error:
        wait = _wait_after(error, clock)
        return replace(before, ended_at=clock.now, error=error, next_pass_seconds=wait)
    except Exception as error:  # noqa: BLE001 -- an error of one fleet must not affect others
        return replace(
            before,
            ended_at=clock.now,
            incident=incident_of(before.fleet, error),
            next_pass_seconds=AFTER_FAILURE_SECONDS,
        )


def _throttled_waits(outcomes: Iterable[Outcome], clock: Clock) -> list[int]:
    errors = [outcome.error for outcome in outcomes]
    return [_wait_after(error, clock) for error in errors if isinstance(error, Throttled)]


def _wait_after(error: ProviderError, clock: Clock) -> int:
    if not isinstance(error, Throttled):
        return AFTER_FAILURE_SECONDS
    return max(1, math.ceil((error.until - clock.now).total_seconds()))


def incident_of(fleet: str, error: Exception) -> Incident:
    """Describe an unexpected exception. The same error has the same id."""
    trace = "".join(traceback.format_exception(error))
    identity = hashlib.sha256(f"{fleet}|{trace}".encode()).hexdigest()[:8]
    sentence = (
        f"internal error (incident {identity}, {type(error).__name__}): the pass over {fleet} was cancelled; "
        "other fleets are not affected. Please report it with the details that -v prints"
    )
    return Incident(identity, sentence, trace)
