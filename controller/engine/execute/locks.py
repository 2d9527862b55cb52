"""Creates and removes Evenkeel's locks."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.context import memory_updates
from controller.engine.execute.outcome import PASS_ENDING_ERRORS, Verb, accepted, not_sent, refused
from providers.base import LockChange
from providers.errors import CallError, Forbidden, ProviderError

if TYPE_CHECKING:
    from controller.core.model.steps import SetLock
    from controller.engine.execute.outcome import ExecutionContext, Progress


async def change_locks(work: ExecutionContext, progress: Progress) -> Progress:
    """Send the changes of locks. A refusal stops no other step: deletions read the locks again."""
    for step in work.plan.lock_changes:
        if progress.stopped:
            sentence = "not sent: the pass was stopped earlier"
            progress = progress.with_outcomes(not_sent(Verb.LOCK, step.instance, sentence))
        else:
            progress = await _send(work, progress, step)
    return progress


async def _send(work: ExecutionContext, progress: Progress, step: SetLock) -> Progress:
    refusal = ""
    try:
        await work.provider.operate(work.fleet.ref, step.instance, step.request)
    except PASS_ENDING_ERRORS as error:
        return progress.stopped_with(refused(Verb.LOCK, step.instance, error))
    except CallError as error:
        return progress.with_failure(refused(Verb.LOCK, step.instance, error))
    except ProviderError as error:
        refusal = _refusal(step, error)
        outcome = replace(refused(Verb.LOCK, step.instance, error), sentence=refusal)
    else:
        outcome = accepted(Verb.LOCK, step.instance, step.why)
    memory = memory_updates.after_lock(progress.memory, step.instance, refusal, work.clock.now)
    return replace(progress.with_outcomes(outcome), memory=memory)


def _refusal(step: SetLock, error: ProviderError) -> str:
    verb = "created" if step.request is LockChange.ADD else "removed"
    words = f"its lock could not be {verb}: {str(error).rstrip('.')}"
    if isinstance(error, Forbidden):
        return f"{words}; assign lock-role.json by deploying deploy/azure with manageLocks=true"
    return words
