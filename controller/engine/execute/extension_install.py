"""Installs extensions in waves of 1, 2, 4 …, so that an error that affects all VMs costs one request.

Each wave starts with reading its VMs by name, because a list may lag behind installations and may
omit their state. If a VM no longer needs the extension, the next pass decides. No request is
repeated.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from controller.core.lifecycle import extensions
from controller.core.model.pools import read_pools
from controller.core.model.snapshots import read_snapshot
from controller.core.rollout import versions
from controller.core.scaling import batches
from controller.engine.execute.outcome import Verb, accepted, not_sent, refused
from controller.engine.observe.fleet import observe_members
from providers.base import InstallExtension
from providers.errors import Forbidden, Locked, ProviderError, Rejected, Throttled

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from controller.core.model.observed import Member
    from controller.core.model.steps import Install
    from controller.engine.execute.outcome import ExecutionContext, Outcome, Progress

_STOPPED = "not sent: the pass was stopped earlier"
_STOPS_INSTALLATIONS = (Locked, Forbidden)


async def install_extensions(work: ExecutionContext, progress: Progress) -> Progress:
    """Start the installations of the plan."""
    waiting: Sequence[Install] = work.plan.installs
    refusals: dict[str, str] = {}
    for size in batches.create_waves(len(waiting)):
        wave, waiting = waiting[:size], waiting[size:]
        if progress.stopped:
            unsent = (not_sent(Verb.OPERATE, step.instance, _STOPPED) for step in wave)
            progress = progress.with_outcomes(*unsent)
            continue
        progress = await _send(work, progress, wave, refusals)
    return progress


async def _send(
    work: ExecutionContext, progress: Progress, wave: Sequence[Install], refusals: dict[str, str]
) -> Progress:
    """Observe the VMs of a wave, send the installations that are still due, and remember refusals."""
    wanted = [step for step in wave if not _refusal_of(step, refusals)]
    unsent = [
        not_sent(Verb.OPERATE, step.instance, _refusal_of(step, refusals))
        for step in wave
        if step not in wanted
    ]
    progress = progress.with_outcomes(*unsent)
    if not wanted:
        return progress
    try:
        members = await _observe(work, wanted)
    except ProviderError as error:
        return progress.stopped_with(*(refused(Verb.OPERATE, s.instance, error) for s in wanted))
    outcomes = await asyncio.gather(*(_install(work, step, members) for step in wanted))
    for outcome in outcomes:
        add = progress.with_failure if outcome.error else progress.with_outcomes
        progress = add(outcome)
    _remember_refusals(wanted, outcomes, refusals)
    if any(isinstance(outcome.error, Throttled) for outcome in outcomes):
        return progress.stopped_with()
    return progress


async def _observe(work: ExecutionContext, steps: Sequence[Install]) -> Mapping[str, Member]:
    names = [step.instance for step in steps]
    snapshot = await observe_members(work.fleet, work.provider, work.clock, names=names)
    fresh = read_snapshot(work.fleet.ref, snapshot, work.observed.catalog)
    fresh = versions.with_versions(
        extensions.as_owned_by(work.fleet, fresh), work.observed.versions
    )
    return {member.name.lower(): member for member in fresh.managed}


async def _install(work: ExecutionContext, step: Install, members: Mapping[str, Member]) -> Outcome:
    member = members.get(step.instance.lower())
    if member is None:
        return not_sent(
            Verb.OPERATE, step.instance, f"{step.instance} no longer exists or is no longer managed"
        )
    pools = read_pools(work.fleet, work.observed, work.observed.managed)
    pool = pools.get(member.name)
    if pool is None:
        return not_sent(Verb.OPERATE, step.instance, f"the pool of {step.instance} was removed")
    progress = extensions.extension_progress(pool, member)
    if progress.state is not extensions.ExtensionState.DUE or progress.extension != step.extension:
        sentence = f"{step.extension} is no longer due on {step.instance}; the next pass decides"
        return not_sent(Verb.OPERATE, step.instance, sentence)
    document = dict(extensions.extensions_of(pool, member))[step.extension]
    operation = InstallExtension(step.extension, document)
    try:
        await work.provider.operate(work.fleet.ref, step.instance, operation)
    except ProviderError as error:
        return refused(Verb.OPERATE, step.instance, error)
    sentence = f"{step.extension} is being installed on {step.instance}"
    return accepted(Verb.OPERATE, step.instance, sentence)


def _remember_refusals(
    steps: Sequence[Install], outcomes: Sequence[Outcome], refusals: dict[str, str]
) -> None:
    """Remember what would be refused again: one invalid extension, or all installations."""
    for step, outcome in zip(steps, outcomes, strict=True):
        sentence = f"a previous request was refused: {outcome.error.code}" if outcome.error else ""
        if isinstance(outcome.error, _STOPS_INSTALLATIONS):
            refusals[""] = sentence
        elif isinstance(outcome.error, Rejected):
            refusals[step.extension] = sentence


def _refusal_of(step: Install, refusals: Mapping[str, str]) -> str:
    return refusals.get("") or refusals.get(step.extension, "")
