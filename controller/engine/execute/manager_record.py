"""Ends the claim of this controller on a scale set when it stops, so that another one can manage the fleet at once.

A claim that cannot be ended in time expires.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.core.model import manager
from controller.core.model.existing_set import zones_to_write
from controller.engine.execute.outcome import Verb
from controller.engine.pass_report import Verdict
from controller.spec.values import DeletionMode
from providers.base import ScaleSetRequest
from providers.errors import OutcomeUnknown, ProviderError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.engine.pass_report import PassReport
    from controller.engine.reconciler import ProviderWrapper
    from controller.spec.values import Fleet
    from providers.base import Provider

_PARALLEL_FLEETS = 24
_COMMAND_SECONDS = 15.0


@dataclass(frozen=True, slots=True)
class LastPass:
    """The last pass of a controller over a fleet, and the provider through which it may still change the fleet."""

    fleet: Fleet
    report: PassReport
    provider: Provider


async def remove_records(passes: Sequence[LastPass], seconds: float) -> dict[str, str]:
    """Remove the records within this many seconds. Return the reason for each fleet whose record may remain."""
    kept = {one.fleet.title: "Azure did not answer in time" for one in passes}
    gate = asyncio.Semaphore(_PARALLEL_FLEETS)

    async def remove(one: LastPass) -> None:
        async with gate:
            try:
                kept[one.fleet.title] = await _remove_record(one) or ""
            except ProviderError as error:
                kept[one.fleet.title] = error.message

    with suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            await asyncio.gather(*map(remove, passes))
    return {title: why for title, why in kept.items() if why}


async def end_command(
    fleets: Sequence[Fleet],
    reports: Sequence[PassReport],
    provider: Provider,
    wrap_provider: ProviderWrapper | None,
) -> None:
    """Remove the records of a command after its last ``reports``. Those that remain expire within minutes."""
    passes = [
        LastPass(fleet, last, after_pass(fleet, last, provider, wrap_provider))
        for fleet, last in zip(fleets, reports, strict=True)
        if _has_record(fleet, last) and last.verdict is not Verdict.THROTTLED
    ]
    if passes:
        await remove_records(passes, _COMMAND_SECONDS)


def after_pass(
    fleet: Fleet, last: PassReport, provider: Provider, wrap_provider: ProviderWrapper | None
) -> Provider:
    """Return the provider for the removal. The audit trail must not take it for a step or reservation of the last plan."""
    if wrap_provider is None:
        return provider
    if plan := last.plan:
        reservation = replace(plan.reservation, next=plan.reservation.reserve_to)
        last = replace(last, plan=replace(plan, steps=(), reservation=reservation))
    return wrap_provider(fleet, last, provider)


def _has_record(fleet: Fleet, last: PassReport) -> bool:
    """Whether a pass has seen the record of this controller, or may have written it."""
    if fleet.controller is None or last.observed is None or last.plan is None:
        return False
    tags = last.observed.scale_set.tags if last.observed.scale_set else {}
    has_written = any(one.accepted for one in last.outcomes)
    return has_written or manager.without_record(fleet, tags) is not None


async def _remove_record(last: LastPass) -> str | None:
    """Remove the record, or return why it has to stay. Raises the errors of the provider."""
    fleet, provider = last.fleet, last.provider
    seen = await provider.observe(fleet.ref, _in_batch_deletion(last))
    scale_set = seen.scale_set
    tags = manager.without_record(fleet, scale_set.tags) if scale_set else None
    if scale_set is None or tags is None:
        return None
    if seen.instances:
        return "VMs are being deleted"
    request = ScaleSetRequest(zones_to_write(fleet, scale_set), scale_set.fault_domain_count, tags)
    await provider.put_group(fleet.ref, request, etag=scale_set.etag)
    return None


def _in_batch_deletion(last: LastPass) -> list[str]:
    """Return the VMs that a batch may have been deleting after the pass. An update of the scale set could stop it."""
    plan = last.report.plan
    if plan is None or last.fleet.deletion is not DeletionMode.BATCH:
        return []
    sent = {
        one.instance
        for one in last.report.outcomes
        if one.verb is Verb.DELETE and (one.accepted or isinstance(one.error, OutcomeUnknown))
    }
    return sorted(filter(None, sent | set(plan.deleting).difference(plan.stuck)))
