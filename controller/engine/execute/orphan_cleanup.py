"""Cleans up orphaned resources: new ones are marked, and due ones are deleted after observing them again.

This is the last step of a pass, because nothing depends on it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.cleanup import orphan_deletion
from controller.core.model import tags
from controller.engine.execute.outcome import PASS_ENDING_ERRORS, Verb, accepted, not_sent, refused
from controller.engine.observe.fleet import observe_orphans
from providers.base import SingleDelete, TagChange
from providers.errors import ProviderError

if TYPE_CHECKING:
    from controller.core.model.steps import Sweep
    from controller.engine.execute.outcome import ExecutionContext, Outcome, Progress


async def clean_up_orphans(work: ExecutionContext, progress: Progress) -> Progress:
    """Mark and delete orphaned resources one by one, until the provider throttles."""
    for step in work.plan.sweeps:
        if progress.stopped:
            sentence = "not sent: the pass was stopped earlier"
            progress = progress.with_outcomes(not_sent(Verb.SWEEP, step.name, sentence))
            continue
        try:
            outcome = await (_mark(work, step) if step.marks else _delete(work, step))
        except PASS_ENDING_ERRORS as error:
            progress = progress.stopped_with(refused(Verb.SWEEP, step.name, error))
        except ProviderError as error:
            progress = progress.with_failure(refused(Verb.SWEEP, step.name, error))
        else:
            progress = progress.with_outcomes(outcome)
    return progress


async def _mark(work: ExecutionContext, step: Sweep) -> Outcome:
    if step.unmarks:
        return await _unmark(work, step)
    marked = tags.orphan_tags(work.fleet.ref, step.instance, work.clock.now)
    await work.provider.sweep(work.fleet.ref, step.leftover, TagChange(marked))
    return accepted(Verb.SWEEP, step.name, f"marked {step.name} as orphaned")


async def _unmark(work: ExecutionContext, step: Sweep) -> Outcome:
    change = TagChange(tags.without_orphan_mark(step.leftover))
    await work.provider.sweep(work.fleet.ref, step.leftover, change)
    return accepted(Verb.SWEEP, step.name, f"removed the mark of {step.name}, which was used again")


async def _delete(work: ExecutionContext, step: Sweep) -> Outcome:
    """Observe the resource again, and delete it if that is still allowed. Raises ``ProviderError``."""
    confirmed = await observe_orphans(
        work.fleet, work.provider, work.clock, {step.leftover: step.instance}
    )
    if orphan_deletion.used_again(confirmed.orphans or ()):
        return await _unmark(work, step)
    why = orphan_deletion.recheck(work.fleet, confirmed, step, work.clock.now)
    if why:
        return not_sent(Verb.SWEEP, step.name, f"{step.name} is kept: {why}")
    await work.provider.sweep(work.fleet.ref, step.leftover, SingleDelete())
    return accepted(Verb.SWEEP, step.name, f"{step.name} is being deleted")
