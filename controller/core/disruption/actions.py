"""The requests for VMs that stay: restarts and other operations, and changes in place."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.context.memory_updates import unanswered_update
from controller.core.disruption import reimage
from controller.core.disruption.candidate import Effect
from controller.core.disruption.disruption_records import SETTLE_TIME, is_busy
from controller.core.gate.proposal import Kind
from controller.core.gate.steps import add_operation
from controller.core.lifecycle.extensions import ExtensionState, extension_progress
from controller.core.model import tag_values
from controller.core.model.disruptions import Stage
from controller.core.model.reasons import OUTAGES, Blocked, Prevented, Reason
from controller.core.model.steps import Operate, Tag
from controller.core.model.tags import TEMPLATE
from controller.core.rollout import advance, in_place, members
from controller.core.rollout.failures import progress_deadline
from controller.core.rollout.versions import CHANGING
from controller.spec.values import Action
from providers.base import InstallPatches, PowerOperation, PowerState, ProvisioningState

if TYPE_CHECKING:
    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.candidate import Candidate
    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.disruption.outcome import Outcomes
    from controller.core.model.observed import Member
    from providers.base import Operation

POWER_OPERATIONS = {
    Action.RESTART: PowerOperation.RESTART,
    Action.REDEPLOY: PowerOperation.REDEPLOY,
    Action.PERFORM_MAINTENANCE: PowerOperation.PERFORM_MAINTENANCE,
    Action.START: PowerOperation.START,
    Action.STOP: PowerOperation.POWER_OFF,
    Action.DEALLOCATE: PowerOperation.DEALLOCATE,
}
_WHAT = {
    Action.PERFORM_MAINTENANCE: "perform the maintenance",
    Action.INSTALL_PATCHES: "install patches",
}
_BUSY = Blocked(Prevented.IN_PROGRESS, "Azure is still changing it")
_NOT_RUNNING = Blocked(Prevented.IN_PROGRESS, "it must be running")
_CHANGING = frozenset({ProvisioningState.CREATING, ProvisioningState.UPDATING})


def request_for(context: PlanningContext, member: Member, action: Action) -> Operation:
    """Return the request for an action that nothing forbids."""
    if action is Action.INSTALL_PATCHES:
        return InstallPatches((member.template or context.pools[member.name].template).os)
    if action is not Action.REIMAGE:
        return POWER_OPERATIONS[action]
    if request := reimage.request_for(context, member):
        return request
    raise LookupError(f"{member.name} would be reimaged, but its template is not known")


def operate(outcomes: Outcomes, one: Candidate, record: DisruptionRecord) -> None:
    """Request the action of a record. The record gets the time first, so that the request is never repeated."""
    context, member = outcomes.context, one.member
    if record.action is Action.DRAIN:
        outcomes.add(one, record, Stage.RESTING)
        return
    request = request_for(context, member, record.action)
    what = _WHAT.get(record.action, record.action.lower())
    add_operation(
        outcomes.draft, replace(one.proposal(Kind.DECIDED), action=record.action), what, request
    )
    outcomes.add(
        one, replace(record, acted_at=tag_values.next_minute(context.now)), Stage.IN_PROGRESS
    )


def after_request(outcomes: Outcomes, one: Candidate, record: DisruptionRecord) -> None:
    """Wait until a VM serves again. Its drain is undone before that, because a hook may have made its probe fail."""
    context, found = outcomes.context, one.member.instance
    waits = waits_after(context, one, record)
    is_back = found.power_state is PowerState.RUNNING and not record.is_in_progress(
        found, context.now
    )
    if is_back and not record.is_by_person:
        outcomes.restore(one, record, Stage.IN_PROGRESS, waits)
    else:
        outcomes.add(one, record, Stage.IN_PROGRESS, waits)


def waits_after(context: PlanningContext, one: Candidate, record: DisruptionRecord) -> Blocked:
    """Return what a VM waits for after its request."""
    # An outage stops only the next request. The last one may still end it.
    if one.obstacle and one.obstacle.reason not in OUTAGES:
        return one.obstacle
    started = record.acted_at or context.now
    if record.is_in_progress(one.member.instance, context.now):
        until = None if is_busy(one.member.instance) else started + SETTLE_TIME
        return Blocked(Prevented.IN_PROGRESS, "Azure may not have finished yet", until=until)
    unhealthy = Blocked(Prevented.IN_PROGRESS, "it must serve again")
    until = started + progress_deadline(context.fleet)
    return replace(unhealthy, until=until) if until > context.now else one.obstacle or unhealthy


def update(outcomes: Outcomes, one: Candidate, record: DisruptionRecord) -> None:
    """Send the next request of a change in place, when the previous one is complete."""
    context, member = outcomes.context, one.member
    pool = context.pools[member.name]
    progress = advance.advance(context).get(pool.name)
    wanted = members.wanted_version(context, pool, progress) if progress else None
    stage = Stage.IN_PROGRESS if record.acted_at else Stage.MARKED
    if record.has_no_traffic:
        outcomes.restore(one, record, stage, None)
    elif wanted is None or not members.is_outdated(wanted, member):
        outcomes.add(one, record, stage, waits_after(context, one, record))
    elif obstacle := _update_obstacle(context, one, record, member):
        outcomes.add(one, record, stage, obstacle)
    else:
        request = in_place.next_request(context, member, wanted.template, record.sent)
        late = unanswered_update(context.memory, member.name) if request.is_first else None
        if late and context.now < late.until:
            words = (
                "a request for the earlier template had no answer, and could still undo this change"
            )
            outcomes.add(
                one, record, stage, Blocked(Prevented.IN_PROGRESS, words, until=late.until)
            )
            return
        if request.is_first and record.sent:
            # The count belongs to another template. It must be gone before the VM shows the new one.
            # If that change is complete, the next one is new work, and needs its turn.
            acted_at = record.acted_at if members.is_half_changed(member) else None
            outcomes.add(one, replace(record, sent=0, acted_at=acted_at), stage)
            return
        add_operation(outcomes.draft, one.proposal(Kind.DECIDED), request.what, request.operation)
        outcomes.add(
            one, replace(record, acted_at=tag_values.next_minute(context.now)), Stage.IN_PROGRESS
        )


def _update_obstacle(
    context: PlanningContext, one: Candidate, record: DisruptionRecord, member: Member
) -> Blocked | None:
    is_unknown = one.obstacle is not None and one.obstacle.reason is Prevented.TEMPLATE_UNKNOWN
    if one.effect is Effect.HALTS and (record.acted_at is None or is_unknown):
        return one.obstacle
    found = member.instance
    state = extension_progress(context.pools[member.name], member).state
    is_installing = any(extension.state in _CHANGING for extension in found.extensions or ())
    if (
        is_busy(found)
        or is_installing
        or found.provisioning_state in _CHANGING
        or state is ExtensionState.DUE
    ):
        return _BUSY
    return None if found.power_state is PowerState.RUNNING else _NOT_RUNNING


def undo_refused_updates(outcomes: Outcomes) -> None:
    """If Azure has refused the first change of a VM, nothing was changed, so the VM gets its fingerprint back."""
    context = outcomes.context
    refusals = (
        advance.refused_update(context, pool)
        for pool in context.fleet.pools
        if context.disruption_records
    )
    names = {
        one.subject for one in refusals if one and not context.disruption_records[one.subject].sent
    }
    for member in (one for one in context.by_phase.active if one.name in names):
        before = (member.fingerprint or "").rpartition(CHANGING)[0]
        if before and member.name not in {
            step.instance for step in outcomes.draft.steps if isinstance(step, Operate)
        }:
            why = "Azure refused its update, so it still has the earlier template"
            outcomes.draft.add_step(Tag(member.name, {TEMPLATE: before}, Reason.FAILED, why))
