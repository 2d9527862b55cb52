"""Executes a plan. It makes no decisions: what cannot be sent now is left to the next pass.

The order of the steps makes a crash at any point harmless:

1. The guard checks the plan. A plan that breaks a safety rule is rejected as a whole.
2. Create the scale set if necessary, with the serial numbers of the new VMs reserved in its tags.
3. Add or remove the mark of a fleet that is being deleted. No VM is deleted in the same pass.
4. Reserve serial numbers if the plan needs more. A name is used only after it was reserved, and a
   changed count only after it was recorded.
5. Create and remove locks. Change tags of VMs, change VMs in place, and take VMs out of load balancers or put them back.
6. Record restarts and other operations on the scale set, and send them. Change old VMs that an earlier pass has recorded.
7. Delete VMs, after observing them and their locks again.
8. Prepare the disks and NICs of slots. Create VMs under their reserved names. A creation never changes an existing VM.
9. Delete an empty scale set if the fleet is deleted, or else update its tags.
10. Copy records to the tags of VMs, and install extensions on running VMs. A crash before that only delays them.
11. Delete orphaned resources of deleted VMs, after observing each again.
12. Change associations and backups. The backups of a deleted fleet are stopped before step 7.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from itertools import chain
from typing import TYPE_CHECKING

from controller.core import guard
from controller.core.companions import records as companion_records
from controller.core.context import exact_times, memory_updates
from controller.core.context.failed_requests import with_inherited_drains
from controller.core.model import tag_values, tags
from controller.core.model.reasons import Reason
from controller.core.model.steps import Tag
from controller.engine.execute.companions import CompanionWriter
from controller.engine.execute.creation import create_members, prepare_slots
from controller.engine.execute.deletion import batch_may_run, delete_members
from controller.engine.execute.extension_install import install_extensions
from controller.engine.execute.locks import change_locks
from controller.engine.execute.operations import (
    change_old_vms,
    change_traffic,
    operate_members,
    update_in_place,
)
from controller.engine.execute.orphan_cleanup import clean_up_orphans
from controller.engine.execute.outcome import (
    PASS_ENDING_ERRORS,
    Progress,
    Verb,
    accepted,
    not_sent,
    refused,
)
from controller.engine.execute.scale_set_writes import (
    delete_set,
    ensure_set,
    mark_set,
    record_before_tags,
    record_counts,
    reserve,
    write_settled,
)
from controller.spec.values import DeletionMode
from providers.base import TagChange
from providers.errors import Forbidden, ProviderError, Rejected

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.core.model.observed import Memory
    from controller.core.model.steps import Plan
    from controller.engine.execute.outcome import ExecutionContext, Outcome


@dataclass(frozen=True, slots=True)
class Execution:
    """The result of executing a plan. With ``violations`` nothing was sent."""

    outcomes: tuple[Outcome, ...]
    memory: Memory
    violations: tuple[str, ...] = ()


async def execute(work: ExecutionContext, memory: Memory) -> Execution:
    """Execute the plan of ``work``. Raises no ``ProviderError``; each one is part of an outcome."""
    violations = guard.check(
        work.fleet, work.observed, work.plan, work.observed.observed_at, memory
    )
    if violations:
        return Execution((), memory, violations)
    batch = work.fleet.deletion is DeletionMode.BATCH
    progress = Progress(
        memory=memory, scale_set=work.observed.scale_set, deleting=batch and batch_may_run(work)
    )
    # This order is required for safety. Updating the scale set would stop a batch deletion (decision 0005), so
    # it happens before one or in a later pass. Serial numbers are reserved before they are used, and deletions
    # make room for creations. Extensions and orphaned resources are the least urgent.
    progress = await ensure_set(work, progress)
    progress = await mark_set(work, progress)
    progress = await reserve(work, progress)
    work, progress = await record_counts(work, progress)
    work, progress = await record_before_tags(work, progress)
    progress = await change_locks(work, progress)
    urgent_tags, copies = _tag_steps(work.plan)
    progress = await change_tags(work, progress, _of_stored_records(work, progress, urgent_tags))
    work, progress = await update_in_place(work, progress)
    progress = await change_traffic(work, progress)
    work, progress = await operate_members(work, progress)
    progress = await change_old_vms(work, progress)
    if work.fleet.absent:
        progress = await change_companions(work, progress)
    progress = await delete_members(work, progress)
    progress = await prepare_slots(work, progress)
    progress = await create_members(work, progress)
    work = replace(work, plan=with_inherited_drains(work.plan, work.observed, progress.memory))
    progress = await delete_set(work, progress)
    progress = await write_settled(work, progress)
    progress = await change_tags(work, progress, _of_stored_records(work, progress, copies))
    progress = await install_extensions(work, progress)
    progress = await clean_up_orphans(work, progress)
    if not work.fleet.absent:
        progress = await change_companions(work, progress)
    stored = progress.scale_set.tags if progress.scale_set else {}
    memory = exact_times.after_pass(
        progress.memory, work.fleet, work.observed, stored, work.clock.now
    )
    memory = memory_updates.without_displaced_marks(memory, work.observed, stored)
    return Execution(progress.outcomes, memory)


def _tag_steps(plan: Plan) -> tuple[list[Tag], list[Tag]]:
    """Split the changes of tags into those that come before other requests, and copies of records that no request waits for."""
    operated = {step.instance for step in plan.operations}
    urgent: list[Tag] = []
    copies: list[Tag] = []
    for step in plan.steps:
        if isinstance(step, Tag):
            can_wait = step.reason is Reason.RECORD_COPIED and step.instance not in operated
            (copies if can_wait else urgent).append(step)
    # A renamed pool takes over its VMs only while it is new. After a crash, an adopted VM would be the only one with its tag.
    return sorted(urgent, key=lambda step: step.reason is Reason.ADOPT), copies


def _of_stored_records(work: ExecutionContext, progress: Progress, steps: list[Tag]) -> list[Tag]:
    """Leave out the copies of roles if the scale set has not got its lists. A VM would keep a role that it never had."""
    stored = progress.scale_set.tags if progress.scale_set else {}
    lists = (record for record in work.plan.records if record[0] in {tags.WARM, tags.QUARANTINE})
    is_stored = all(tag_values.joined(stored, name) == value for name, value in lists)
    return [step for step in steps if is_stored or tags.ROLE not in step.tags]


async def change_tags(
    work: ExecutionContext, progress: Progress, steps: Sequence[Tag] | None = None
) -> Progress:
    """Change tags of VMs, by default all of the plan. Tags of the scale set are changed in ``scale_set_writes``."""
    for step in chain(*_tag_steps(work.plan)) if steps is None else steps:
        if progress.stopped:
            sentence = "not sent: the pass was stopped earlier"
            progress = progress.with_outcomes(not_sent(Verb.TAG, step.instance, sentence))
            continue
        try:
            await work.provider.operate(work.fleet.ref, step.instance, TagChange(step.tags))
        except PASS_ENDING_ERRORS as error:
            progress = progress.stopped_with(refused(Verb.TAG, step.instance, error))
        except ProviderError as error:
            progress = progress.with_failure(refused(Verb.TAG, step.instance, error))
            if isinstance(error, Rejected | Forbidden):
                memory = memory_updates.after_refused_tags(
                    progress.memory, step.instance, work.clock.now
                )
                progress = _tried(work, replace(progress, memory=memory), step, is_refused=True)
        else:
            progress = _tried(
                work, progress.with_outcomes(accepted(Verb.TAG, step.instance, step.why)), step
            )
    return progress


async def change_companions(work: ExecutionContext, progress: Progress) -> Progress:
    """Change associations and backups. A failure of a rule or vault stops no other step."""
    if progress.memory.companions is None or not work.plan.companions.steps:
        return progress
    writer = CompanionWriter(work.fleet, work.provider, work.clock, progress.memory.companions)
    for step in work.plan.companions.steps:
        name = step.change.instance
        if not companion_records.may_send(work.fleet, progress.scale_set, step.change):
            continue
        try:
            if not progress.stopped and await writer.send(step):
                progress = progress.with_outcomes(accepted(Verb.COMPANION, name, step.why))
        except PASS_ENDING_ERRORS as error:
            progress = progress.stopped_with(refused(Verb.COMPANION, name, error))
        except ProviderError as error:
            progress = progress.with_outcomes(refused(Verb.COMPANION, name, error))
    return replace(progress, memory=replace(progress.memory, companions=writer.memory))


def _tried(
    work: ExecutionContext, progress: Progress, step: Tag, *, is_refused: bool = False
) -> Progress:
    """Remember that a VM got the tags of the spec, or that Azure does not allow them."""
    if step.reason is not Reason.DRIFTED:
        return progress
    return replace(
        progress,
        memory=memory_updates.after_tagging(
            progress.memory, work.fleet, step.instance, work.clock.now, is_refused=is_refused
        ),
    )
