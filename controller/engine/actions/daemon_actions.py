"""Plans and carries out the actions of the status page. They write the same tags and spec files as the commands."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from contextlib import asynccontextmanager
from dataclasses import replace
from datetime import timedelta
from functools import partial
from typing import TYPE_CHECKING

from controller.core.autoscale import overrides
from controller.core.autoscale.overrides import with_override
from controller.core.later_steps import with_later_steps
from controller.core.model.autoscale import Override
from controller.core.model.reasons import Reason
from controller.core.model.steps import MarkSet, Tag
from controller.core.model.tag_values import with_value
from controller.core.plan import observe_context, plan
from controller.core.protection.approval_tokens import is_token_of
from controller.core.protection.deletion_blockers import hold_of
from controller.engine.actions import spec_changes
from controller.engine.actions.hold_tag import held_by_other, hold_problem, hold_tags
from controller.engine.actions.proposals import ActionError, ActionName, PlanChangedError, Proposal
from controller.engine.audit.recorded_provider import context_of, with_audit
from controller.engine.execute.deletion import batch_may_run
from controller.engine.execute.outcome import ExecutionContext
from controller.engine.middleware.retry_after import RetryAfterMiddleware
from controller.engine.observe.fleet import observe_each_member
from controller.engine.reconciler import run_pass
from controller.formats.views.observed_fleet import ObservedFleet
from controller.formats.views.phrases import counted, moment
from controller.formats.views.plan_rows import PlanView
from controller.sources.base import referenced_file
from controller.sources.spec_edit import (
    check_writable,
    compiled_fleet,
    edit_source,
    edit_value,
    write_edit,
)
from controller.spec.values import DeletionMode, Hold
from controller.spec.yaml.edit import EditError
from controller.spec.yaml.source import SourceFile
from providers.base import ScaleSetRequest, TagChange
from providers.errors import OutcomeUnknown, ProviderError
from providers.shielding import shield

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Iterator, Mapping

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Observed
    from controller.engine.actions.proposals import ActionRequest
    from controller.engine.daemon.last_good_specs import SpecText
    from controller.engine.daemon.service import Service
    from controller.engine.daemon.state_store import FleetState
    from controller.engine.pass_report import PassReport
    from controller.sources.spec_edit import SpecEdit
    from controller.spec.values import Fleet, Pool
    from providers.base import Provider

PLAN_SECONDS = 60.0
"""How long a person waits for a plan at most."""

_ELSEWHERE = {
    "git": "The daemon reads this spec from git. Make this edit in your checkout, and commit it.",
    "link": "The daemon reads this spec from a ConfigMap or another link that is replaced on updates. "
    "Make this edit where the spec comes from.",
}

LONGEST = timedelta(days=90)


class DaemonActions:
    """The actions of one daemon."""

    def __init__(self, service: Service) -> None:
        self.deps = service.deps
        self._service = service
        self._turns: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)

    async def propose(self, request: ActionRequest) -> Proposal:
        """Observe the fleet, and return what an action would lead to. Raises ``ActionError``."""
        async with self._turn(request):
            return await self._proposal(request)

    async def carry_out(self, request: ActionRequest, confirmed: str) -> Proposal:
        """Act if the proposal still has the digest ``confirmed``. Raises ``ActionError`` and ``PlanChangedError``."""
        async with self._turn(request):
            proposal = await self._proposal(request)
            if proposal.by_hand or proposal.digest != confirmed:
                raise PlanChangedError(proposal)
            # A client that disconnects must not leave a change without its record.
            await shield(self._write(proposal))
            return proposal

    @asynccontextmanager
    async def _turn(self, request: ActionRequest) -> AsyncIterator[None]:
        """Let one action at a time work on a fleet, and turn errors into ``ActionError``."""
        try:
            async with self._turns[request.key]:
                yield
        except EditError as error:
            raise ActionError("; ".join(filter(None, (error.message, error.hint)))) from error
        except OutcomeUnknown as error:
            raise ActionError(
                f"Azure did not answer, so the change may have been made: {error}"
            ) from error
        except ProviderError as error:
            raise ActionError(f"the request to Azure failed: {error}") from error
        except TimeoutError as error:
            raise ActionError("the fleet could not be observed in time; try again") from error

    async def _proposal(self, request: ActionRequest) -> Proposal:
        state = self.deps.store.fleet(request.key)
        if state is None or state.accepted_spec.fleet is None:
            raise ActionError("the daemon has no valid spec of this fleet")
        if self.deps.dry_run:
            raise ActionError("the daemon runs with --dry-run, and changes nothing")
        if refusal := self.deps.change_refusal():
            raise ActionError(refusal)
        freeze, action = state.accepted_spec.freeze, request.action
        if freeze is not None and not (action.is_for_instance or action is ActionName.APPROVE):
            raise ActionError(f"the fleet is frozen: {freeze.detail}")
        fleet = self._as_in_pass(state, state.accepted_spec.fleet)
        async with asyncio.timeout(PLAN_SECONDS):
            if request.action.is_for_instance:
                return await self._hold(request, state, fleet)
            is_autoscaled = any(one.autoscale for one in fleet.pools if one.name == request.pool)
            if request.action is ActionName.SCALE and (request.until or is_autoscaled):
                return await self._override(request, state, fleet)
            return await self._edit(request, state, fleet)

    def _as_in_pass(self, state: FleetState, fleet: Fleet) -> Fleet:
        """Add what the daemon knows besides the spec."""
        spec, controller, now = state.accepted_spec, self.deps.controller, self.deps.clock.now
        is_edited = fleet.spec_digest != spec.digest
        given = (spec.fleet.approval if spec.fleet else None, fleet.approval)
        return replace(
            fleet,
            approval=" ".join(filter(None, given)) or None,
            revision=spec.revision,
            in_force_since=spec.in_force_since,
            label=state.label,
            controller=controller
            and replace(
                controller,
                edited_at=now if is_edited else state.changed_at,
                read_at=now if is_edited else state.read_at,
                previous_spec=(spec.digest or "") if is_edited else state.previous_spec,
            ),
        )

    async def _edit(self, request: ActionRequest, state: FleetState, fleet: Fleet) -> Proposal:
        text = self._service.text_of(state.accepted_spec)
        if text is None:
            raise ActionError("the spec of this fleet is being read; try again")
        edit, what, by_hand = await self._service.host.run_in_thread(
            lambda: _edit_of(request, state, fleet, text)
        )
        edited = self._as_in_pass(state, edit.fleet)
        proposal = Proposal(request=request, fleet=edited, what=what, edit=edit, by_hand=by_hand)
        if request.action is ActionName.PAUSE:
            return proposal  # it must work while Azure does not
        report, observed = await self._observe(state, edited)
        view = await self._view(edited, report, observed)
        if request.action is ActionName.APPROVE and view.plan.awaits_approval:
            raise ActionError(
                "the fleet now waits for another approval; try again after its next pass"
            )
        return replace(proposal, view=view)

    async def _hold(self, request: ActionRequest, state: FleetState, fleet: Fleet) -> Proposal:
        report, observed = await self._observe(state, fleet)
        # The list of VMs may not show a new hold yet.
        observed = await observe_each_member(
            fleet, self._provider(state), self.deps.clock, observed
        )
        member = next(
            (one for one in observed.owned if one.name.lower() == request.instance.lower()), None
        )
        if member is None:
            raise ActionError(f"fleet {fleet.title} manages no VM {request.instance}")
        now, hold = observed.observed_at, _hold_of(request, observed)
        if hold is None and member.hold is None:
            raise ActionError(f"{member.name} has no hold of its own")
        changed = replace(member, hold=hold)
        warnings = []
        if other := held_by_other(member, request.person.name, now):
            warnings.append(f"{other}. This {'replaces' if hold else 'removes'} that hold.")
        if hold is None and (remaining := hold_of(fleet, observed, changed, now)):
            warnings.append(
                f"The spec or the scale set still has a hold: it is {remaining.detail}."
            )
        end = f" until {moment(hold.until)}" if hold and hold.until else ""
        members = tuple(changed if one is member else one for one in observed.members)
        return Proposal(
            request=replace(request, instance=member.name),
            fleet=fleet,
            what=f"holds {member.name}{end}" if hold else f"releases {member.name}",
            view=await self._view(fleet, report, replace(observed, members=members)),
            tags=hold_tags(member, hold),
            warnings=tuple(warnings),
            report=report,
        )

    async def _override(self, request: ActionRequest, state: FleetState, fleet: Fleet) -> Proposal:
        report, observed = await self._observe(state, fleet)
        context = observe_context(fleet, observed, report.memory, observed.observed_at)
        pool, override = override_for(request, context)
        changed = with_tags(observed, with_override(context, pool, override))
        return Proposal(
            request=request,
            fleet=fleet,
            what=sentence(pool, override),
            view=await self._view(fleet, report, changed),
            scale_set=changed.scale_set,
            warnings=tuple(warnings(context, pool, override)),
            report=report,
        )

    def _provider(self, state: FleetState) -> Provider:
        return RetryAfterMiddleware(self.deps.provider, self.deps.retry_after, state.key)

    async def _observe(self, state: FleetState, fleet: Fleet) -> tuple[PassReport, Observed]:
        deps = self.deps
        costs = replace(deps.services.costs, reserves=False) if deps.services.costs else None
        report = await run_pass(
            fleet,
            self._provider(state),
            deps.clock,
            dry_run=True,
            memory=state.report.memory if state.report else None,
            others=deps.others,
            # Without the samples of metrics, the pass decides no new count.
            services=replace(deps.services, samples=None, costs=costs),
        )
        if report.plan is None or report.observed is None:
            why = next(iter(report.error_messages), "no answer")
            raise ActionError(f"the fleet cannot be observed, so the plan is not known: {why}")
        return report, report.observed

    async def _view(self, fleet: Fleet, report: PassReport, observed: Observed) -> PlanView:
        def whole() -> PlanView:
            first = report.plan if observed is report.observed else None
            first = first or plan(fleet, observed, report.memory, observed.observed_at)
            later = with_later_steps(fleet, observed, report.memory, first)
            return PlanView(later, ObservedFleet(fleet, observed))

        return await self._service.host.run_in_thread(whole)

    async def _write(self, proposal: Proposal) -> None:
        request, fleet, edit = proposal.request, proposal.fleet, proposal.edit
        actor = f"{request.person.name} ({request.person.proof}) on the status page of {self._service.actor}"
        why = f"{proposal.what}: {request.reason}" if request.reason else proposal.what
        if edit is not None:
            write = partial(self._service.host.run_until_done, partial(write_edit, edit))
            recorder = spec_changes.EditRecorder(self._service.trail, actor, fleet.revision)
            await recorder.record(edit, str(request.action), why, write)
        else:
            await self._send(proposal, actor, why)
        self._service.acted(request.key)

    async def _send(self, proposal: Proposal, actor: str, why: str) -> None:
        """Change the tags of the VM, or those of the scale set unless it has changed since the observation."""
        fleet, name, wanted = proposal.fleet, proposal.request.instance, proposal.scale_set
        report, deps = proposal.report, self.deps
        if report is None or report.plan is None or report.observed is None:
            raise ActionError("the fleet was not observed")
        step = (
            MarkSet(Reason.ASKED, why, marked=False)
            if wanted
            else Tag(name, proposal.tags, Reason.ASKED, why)
        )
        only = replace(report, plan=replace(report.plan, steps=(step,), approval=None))
        audited = with_audit(
            deps.provider,
            self._service.trail,
            context_of(fleet, only, actor),
            self._service.trail.now,
        )
        if wanted is None:
            await audited.operate(fleet.ref, name, TagChange(proposal.tags))
            return
        work = ExecutionContext(fleet, report.observed, report.plan, deps.provider, deps.clock)
        if fleet.deletion is DeletionMode.BATCH and batch_may_run(work):
            raise ActionError(
                "a deletion is running, and changing the scale set could interrupt it; try again later"
            )
        request = ScaleSetRequest(wanted.zones, wanted.fault_domain_count, wanted.tags)
        await audited.put_group(fleet.ref, request, etag=wanted.etag)


def waiting_token(state: FleetState) -> str | None:
    """Return the token for which a fleet waits; None if there is none that its spec can give."""
    fleet, freeze = state.accepted_spec.fleet, state.accepted_spec.freeze
    if freeze is not None:
        return freeze.token if fleet and freeze.token and is_token_of(fleet, freeze.token) else None
    planned = state.last_plan_report.plan if state.last_plan_report else None
    approval = planned.approval if planned and not state.has_new_spec else None
    return approval.token if approval and not approval.given else None


def _edit_of(
    request: ActionRequest, state: FleetState, fleet: Fleet, text: SpecText
) -> tuple[SpecEdit, str, str]:
    """Return the edit, its sentence, and why it has to be made by hand. Reads files."""
    source, read = SourceFile(text.path, text.content), partial(referenced_file, text.referenced)
    # Approvals that the daemon got in other ways must not get into the file.
    change = _change(request, state, compiled_fleet(source, fleet, read, "its spec is invalid"))
    if not change.is_needed:
        raise ActionError("the spec already has this value; there is nothing to do")
    by_hand = _ELSEWHERE.get(state.accepted_spec.revision.partition(":")[0], "")
    if not by_hand:
        try:
            check_writable(text.path)
        except EditError as error:
            by_hand = f"{error.message}. Make this edit where the spec comes from."
    if by_hand:
        return (
            edit_source(source, fleet, change.path, change.value, read, *change.more),
            change.what,
            by_hand,
        )
    return edit_value(fleet, change.path, change.value, *change.more), change.what, ""


def _change(request: ActionRequest, state: FleetState, fleet: Fleet) -> spec_changes.SpecChange:
    if request.action is ActionName.SCALE:
        return spec_changes.scaling(fleet, request.pool, request.replicas)
    if request.action is ActionName.PAUSE:
        return spec_changes.pausing(fleet, request.person.name, request.reason)
    if request.action is ActionName.RESUME:
        return spec_changes.resuming(fleet)
    token = waiting_token(state)
    if token is None:
        raise ActionError("no plan of this fleet waits for approval")
    return spec_changes.approving(fleet, token)


def _hold_of(request: ActionRequest, observed: Observed) -> Hold | None:
    if request.action is ActionName.RELEASE:
        return None
    hold = Hold(owner=request.person.name, reason=request.reason, until=request.until)
    if hold.until is not None and hold.until <= observed.observed_at:
        raise ActionError(f"the end is in the past: it is now {moment(observed.observed_at)}")
    if problem := hold_problem(hold, "your name", "the reason"):
        raise ActionError(problem)
    return hold


def override_for(request: ActionRequest, context: PlanningContext) -> tuple[Pool, Override]:
    """Return the override that a request asks for, and its pool. Raises ``ActionError``."""
    pool = next((one for one in context.fleet.pools if one.name == request.pool), None)
    if pool is None:
        raise ActionError(f"fleet {context.fleet.title} has no pool {request.pool!r}")
    if request.until is None:
        raise ActionError("the number of VMs is autoscaled, so an override needs an end time")
    if not context.now < request.until <= context.now + LONGEST:
        raise ActionError(
            f"the end must be in the next {LONGEST.days} days: it is now {moment(context.now)}"
        )
    until = request.until.replace(second=0)
    override = Override(request.replicas, until, request.person.name, request.reason)
    if why := overrides.refusal(context, pool, override):
        raise ActionError(f"it cannot be scaled to {request.replicas}: {why}")
    return pool, override


def sentence(pool: Pool, override: Override) -> str:
    """Return what the audit trail says about an override."""
    subject = f" of pool {pool.name}" if pool.name else ""
    count = counted(override.replicas, "VM")
    return f"sets an override{subject}: {count} until {moment(override.until)}"


def warnings(context: PlanningContext, pool: Pool, override: Override) -> Iterator[str]:
    """Yield what a person should know before confirming an override."""
    if consent := overrides.needed_consent(context, pool, override):
        yield f"{consent}. No further approval is asked for."
    if previous := overrides.override_of(context, pool):
        yield f"This replaces the override of {previous.owner}: {counted(previous.replicas, 'VM')} until {moment(previous.until)}."


def with_tags(observed: Observed, values: Mapping[str, str]) -> Observed:
    """Return an observation as it would be after the scale set has got these values. Raises ``ActionError``."""
    if observed.scale_set is None:
        raise ActionError("the scale set does not exist yet")
    tags = dict(observed.scale_set.tags)
    for name, text in values.items():
        tags = with_value(tags, name, text)
    # Counts that the pass has decided from the old tag would hide the new one.
    return replace(observed, scale_set=replace(observed.scale_set, tags=tags), decided_counts=None)
