"""One pass over a fleet. Start at ``run_pass``; the functions follow in the order of the pass.

1. Observe: the VMs, then ``READERS``.
2. Plan, make the ``CONFIRMATIONS`` that the plan needs, and plan again after each new fact. A dry run continues at 5.
3. Call hooks. With their answers, plan and confirm again.
4. Execute, if the guard accepts the plan.
5. Add early warnings and prices to the report.

Errors of one fleet are part of its report and do not affect other fleets: ``attempt`` catches them.
"""

from __future__ import annotations

import asyncio
from collections import defaultdict
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.core.autoscale.counts import with_counts
from controller.core.context import hook_answers, memory_updates
from controller.core.guard.quorum import unconfirmed
from controller.core.model.existing_set import as_it_exists
from controller.core.model.observed import Memory
from controller.core.plan import plan
from controller.core.protection import limits
from controller.core.status import status
from controller.core.status.problems import with_problems
from controller.engine.execute.outcome import ExecutionContext
from controller.engine.execute.scale_set_writes import is_overtaken
from controller.engine.execute.steps import execute
from controller.engine.hooks.waiting import releasing
from controller.engine.observe import confirmations, kept_quota, protected_members, stateful
from controller.engine.observe.autoscale import seconds_to_next_change
from controller.engine.observe.cost import keeper_for
from controller.engine.observe.fleet import observe
from controller.engine.observe.observation import FleetObservation
from controller.engine.observe.other_fleets import OtherFleets, fleets_of_command
from controller.engine.observe.templates import save_templates
from controller.engine.pass_context import PassContext
from controller.engine.pass_errors import AFTER_FAILURE_SECONDS, attempt, throttled_waits
from controller.engine.pass_history import record_pass
from controller.engine.pass_notes import read_warnings, with_fallbacks, with_prices, with_warnings
from controller.engine.pass_report import PassReport
from controller.engine.pass_timing import with_due_answer
from controller.engine.services import NO_SERVICES, Services
from providers.moved import forward

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping, Sequence
    from datetime import datetime

    from controller.core.model.steps import Plan
    from controller.engine.middleware.earlier_reads import EarlierReads
    from controller.engine.system.clock import Clock
    from controller.spec.values import Fleet
    from providers.base import Provider

MAX_PARALLEL = 8
"""Number of fleets of a subscription and region that are reconciled at the same time.

Each region has its own number, so that one that does not answer delays no others. A pass that waits for hooks does
not count.
"""

type ProviderWrapper = Callable[[Fleet, PassReport, Provider], Provider]
"""Wraps the provider with which a plan is executed, for example to add an audit trail."""


@dataclass(frozen=True, slots=True)
class Confirmation:
    """A read that costs too many requests for every pass, and is made only if the plan depends on its result.

    A later confirmation can make an earlier one necessary. Each is made once, or with ``repeats`` as long as the new plan needs it.
    """

    is_needed: Callable[[PassContext, FleetObservation, Plan], bool]
    read: Callable[[PassContext, FleetObservation, Plan], Awaitable[FleetObservation]]
    repeats: bool = False


CONFIRMATIONS = (
    # First, because it changes which VMs are created and replaced.
    Confirmation(kept_quota.needs_kept_quota, kept_quota.read_kept_quota),
    # Deletions need an approval if they are large together with those of other fleets.
    Confirmation(confirmations.needs_removals, confirmations.read_removals),
    # A scale set that seems to be missing may exist in another resource group.
    Confirmation(confirmations.needs_same_name, confirmations.read_same_name),
    # The list may show the former pool of VMs after a renaming, and then others would be created in their place.
    Confirmation(confirmations.needs_removed_pools, confirmations.read_removed_pools),
    # The list may show VMs that no longer exist, and then too many others would be deleted (decision 0018).
    Confirmation(confirmations.needs_each_member, confirmations.read_each_member),
    # Late, because the reads above change which VMs are deleted. So does each protected VM that is found.
    Confirmation(
        protected_members.needs_protection, protected_members.read_protection, repeats=True
    ),
    # A rollout whose remaining VMs are all protected is held or done, also if it takes none now.
    Confirmation(protected_members.needs_awaited, protected_members.read_awaited),
    # A slot loses its VM before it gets the next one, which a missing or stray disk would prevent.
    Confirmation(stateful.needs_slots_to_vacate, stateful.read_slots_to_vacate, repeats=True),
)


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
    provider = earlier.wrap(provider, clock.now) if earlier else provider
    context = PassContext(provider, clock, services, others, earlier)

    async def plan_and_act(known: Memory) -> PassReport:
        empty = PassReport(
            fleet=fleet.title,
            number=number,
            ended_at=clock.now,
            next_pass_seconds=AFTER_FAILURE_SECONDS,
            dry_run=True,
            observe_only=limits.is_observe_only(fleet),
            memory=known,
        )
        planned = await attempt(_observe_and_plan(context, fleet, empty), empty, clock)
        if earlier and earlier.must_read_again(planned.plan):
            planned = await attempt(_observe_and_plan(context, fleet, empty), empty, clock)
        if dry_run:
            return planned
        return await apply_plan(
            fleet, planned, provider, clock, wrap_provider=wrap_provider, services=services
        )

    report = await repeat_if_overtaken(plan_and_act, memory or Memory())
    if others and report.observed and report.plan and not dry_run:
        others.add_plan(fleet, report.observed, report.plan)
    report = await attempt(read_warnings(context, fleet, report), report, clock)
    return with_prices(report, fleet, services.prices)


async def repeat_if_overtaken(
    plan_and_act: Callable[[Memory], Awaitable[PassReport]], memory: Memory
) -> PassReport:
    """Plan and act, and once more if that has done nothing but call for a person on an observation that is known to be outdated."""
    report = await plan_and_act(memory)
    has_other_error = any(one.error and not is_overtaken(one) for one in report.outcomes)
    has_result = report.changed or has_other_error or report.error_messages
    if report.blocked and not has_result and any(map(is_overtaken, report.outcomes)):
        return with_deletions_of(await plan_and_act(report.memory), [report])
    return report


def with_deletions_of(report: PassReport, dropped: Sequence[PassReport]) -> PassReport:
    """Add the deleted VMs of earlier reports that are not published. The latest event of each VM counts."""
    news = {one.subject: one for each in (*dropped, report) for one in each.new_deletions}
    return replace(report, new_deletions=tuple(news.values()))


async def _observe_and_plan(context: PassContext, fleet: Fleet, report: PassReport) -> PassReport:
    """Add an observation and its plan to an empty report. Nothing is changed in the cloud."""
    observation = await observe(context, fleet, report.memory)
    observation, planned = await _plan_and_confirm(context, observation)
    report = _with_plan(report, observation, planned, context.clock.now)
    # VMs may exist that the list does not show.
    if observation.unconfirmed and _depends_on_count(planned):
        raise observation.unconfirmed
    return report


async def _plan_and_confirm(
    context: PassContext, observation: FleetObservation
) -> tuple[FleetObservation, Plan]:
    """Return a plan that needs no further read, and the observation that it was made from."""
    if keeper := keeper_for(observation.fleet, context.services):
        others = context.others or fleets_of_command((), context.provider, context.clock)
        observation, planned = await keeper.plan_and_reserve(
            observation, _plan, context.services.prices, others
        )
    else:
        planned = _plan(observation)
    if context.others is not None:
        context.others.add(observation.fleet, observation.observed)
    return await _confirm(context, observation, planned)


async def _confirm(
    context: PassContext, observation: FleetObservation, planned: Plan
) -> tuple[FleetObservation, Plan]:
    """Make the ``CONFIRMATIONS`` that a plan needs, and plan again after each new fact."""
    left = list(CONFIRMATIONS)
    while needed := next(
        (one for one in left if one.is_needed(context, observation, planned)), None
    ):
        before = observation.observed
        observation = await needed.read(context, observation, planned)
        if observation.observed is not before:
            planned = _plan(observation)
        if not needed.repeats:
            left.remove(needed)
    return observation, planned


def _plan(observation: FleetObservation) -> Plan:
    """Plan for the time of the observation, so that a saved observation gives the same plan."""
    observed = observation.observed
    return plan(observation.fleet, observed, observation.memory, observed.observed_at)


def _with_plan(
    report: PassReport, observation: FleetObservation, planned: Plan, now: datetime
) -> PassReport:
    """Add a confirmed plan to a report, with the status and the time of the next pass."""
    fleet, observed, memory = observation.fleet, observation.observed, observation.memory
    found = status.compute_status(fleet, observed, planned)
    return replace(
        report,
        ended_at=now,
        next_pass_seconds=seconds_to_next_change(
            observation.decisions, now, planned.next_pass_seconds
        ),
        observed=observed,
        observe_only=limits.is_observe_only(fleet),
        decisions=observation.decisions,
        memory=memory_updates.after_plan(memory, planned, observed.observed_at),
        plan=planned,
        status=with_problems(found, fleet, observed, planned, memory.not_serving_since),
    )


def _depends_on_count(planned: Plan) -> bool:
    is_disrupting = planned.operations or any(step.stops for step in planned.traffic)
    return bool(planned.creates or planned.deletes or planned.hook_calls or is_disrupting)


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
    # Other fleets are not read again: what the dry run has found out about them is in its observation.
    context = PassContext(provider, clock, services, others=None)
    report = replace(planned, dry_run=False)
    report = await attempt(_call_hooks(context, fleet, report), report, clock)
    if _lacks_votes(report):
        report = await attempt(_call_hooks(context, fleet, report), report, clock)
    if report.plan is None or report.observed is None or report.error or report.incident:
        return report
    observed, confirmed = report.observed, report.plan
    existing = with_counts(as_it_exists(fleet, observed.scale_set), observed)

    async def change(report: PassReport) -> PassReport:
        through = provider if wrap_provider is None else wrap_provider(fleet, report, provider)
        work = ExecutionContext(
            existing, observed, confirmed, through, clock, services, report.matches_spec
        )
        return await attempt(_execute(work, report), report, clock)

    return await record_pass(fleet, report, provider, clock, wrap_provider, change)


def _lacks_votes(report: PassReport) -> bool:
    """Whether no voter was asked, as when only the read that confirms a deletion has shown that one runs."""
    if report.plan is None or report.observed is None or report.error or report.incident:
        return False
    return bool(unconfirmed(report.plan, report.memory, report.observed.observed_at))


async def _call_hooks(context: PassContext, fleet: Fleet, report: PassReport) -> PassReport:
    """Store the templates and call the hooks. If the plan depends on the result, plan and confirm again."""
    observed, planned, services = report.observed, report.plan, context.services
    if observed is None or planned is None:
        return report
    memory = await save_templates(fleet, services.templates, observed, planned, report.memory)
    if planned.hook_calls and services.hooks is not None:
        answers = await services.hooks.call(fleet, planned.hook_calls)
        memory = hook_answers.remember(memory, answers, observed)
    elif memory.store_error == report.memory.store_error:
        return replace(report, memory=memory)
    observation = FleetObservation(fleet, observed, memory, decisions=report.decisions)
    observation, planned = await _confirm(context, observation, _plan(observation))
    report = _with_plan(report, observation, planned, context.clock.now)
    return with_prices(with_warnings(report, report.warnings), fleet, services.prices)


async def _execute(work: ExecutionContext, report: PassReport) -> PassReport:
    """Have the guard check the plan, send its changes, and add their outcomes to the report."""
    executed = await execute(work, report.memory)
    waits = throttled_waits(executed.outcomes, work.clock)
    report = replace(
        report,
        ended_at=work.clock.now,
        next_pass_seconds=max((report.next_pass_seconds, *waits)),
        memory=executed.memory,
        outcomes=executed.outcomes,
        violations=executed.violations,
    )
    return with_due_answer(report, work.plan)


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

    async def run(fleet: Fleet) -> PassReport:
        gate = gates[fleet.ref.subscription.lower(), fleet.ref.location.lower()]
        async with gate:
            report = await run_pass(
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
        return with_fallbacks(report, services)

    return tuple(await asyncio.gather(*(run(fleet) for fleet in fleets)))


if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
