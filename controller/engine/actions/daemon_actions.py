"""Plans and carries out actions in a daemon. They write the same tags and spec files as the commands."""

from __future__ import annotations

import asyncio
import re
from collections import defaultdict
from contextlib import asynccontextmanager
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from controller.core.later_steps import with_later_steps
from controller.core.model.events import Event
from controller.core.model.reasons import Prevented, Reason
from controller.core.protection.approval_tokens import is_token_of
from controller.engine.actions.changes import Change
from controller.engine.actions.instance_checks import WHO_ACTS
from controller.engine.actions.proposals import PlanChangedError, Proposal
from controller.engine.actions.requests import ActionError
from controller.engine.actions.spec_changes import EditRecorder, spec_change
from controller.engine.actions.table import ACTIONS, ActionName
from controller.engine.actions.writer import Writer
from controller.engine.audit.recorded_provider import context_of, with_audit
from controller.engine.daemon.approvals import FILE_NAME
from controller.engine.middleware.retry_after import RetryAfterMiddleware
from controller.engine.reconciler import run_pass
from controller.formats.views.observed_fleet import ObservedFleet
from controller.formats.views.plan_rows import PlanView
from controller.sources.base import referenced_file
from controller.sources.first_boot_files import read_referenced_file
from controller.sources.spec_edit import (
    check_writable,
    compiled_fleet,
    edit_source,
    read_spec_file,
    write_edit,
)
from controller.spec.yaml.edit import EditError
from controller.spec.yaml.source import SourceFile
from providers.shielding import shield

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from controller.engine.actions.proposals import Confirmed
    from controller.engine.actions.requests import ActionRequest
    from controller.engine.actions.writer import Decided
    from controller.engine.daemon.last_good_specs import SpecText
    from controller.engine.daemon.service import Service
    from controller.engine.daemon.state_store import FleetState
    from controller.engine.pass_report import PassReport
    from controller.spec.values import Fleet
    from providers.base import Provider

PLAN_SECONDS = 60.0
"""How long a person waits for a plan at most."""

_ELSEWHERE = {
    "git": "The daemon reads this spec from git. Make this edit in your checkout, and commit it.",
    "link": "The daemon reads this spec from a ConfigMap or another link that is replaced on updates. "
    "Make this edit where the spec comes from.",
}
_IN_FILE = "The approval is stored in the state directory of this daemon. Another replica that gets the fleet first asks again."
_TOKEN = re.compile(r"evenkeel/approve: ([0-9a-f]{12})")
_NAMING_A_TOKEN = frozenset({Prevented.OTHER_CONTROLLER, Prevented.APPROVAL})
_SUSPENDING = frozenset({ActionName.PAUSE, ActionName.RESUME})


class DaemonActions:
    """The actions of one daemon."""

    def __init__(self, service: Service) -> None:
        self.deps = service.deps
        self._service = service
        self._turns: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)

    async def propose(self, request: ActionRequest) -> Proposal:
        """Observe the fleet, and return what an action would lead to. Raises ``ActionError``."""
        # The confirmation is for the end that was shown.
        request = replace(request, seconds=None, until=request.end(self.deps.clock.now))
        async with self._turn(request):
            return await self._proposal(request, dry_run=True)

    async def carry_out(self, request: ActionRequest, confirmed: Confirmed) -> Proposal:
        """Act if that still leads to what was confirmed. Raises ``ActionError`` and ``PlanChangedError``."""
        async with self._turn(request):
            proposal = await self._covered(request, confirmed)
            # A client that disconnects must not leave a change without its record.
            return (
                await shield(self._write(proposal, confirmed)) if proposal.is_needed else proposal
            )

    async def _covered(self, request: ActionRequest, confirmed: Confirmed) -> Proposal:
        """Return what an action leads to now. Raises ``PlanChangedError`` if that is more than was confirmed."""
        proposal = await self._proposal(request, dry_run=False)
        if proposal.by_hand or not confirmed.covers(proposal.confirmed):
            raise PlanChangedError(await self._proposal(request, dry_run=True))
        return proposal

    @asynccontextmanager
    async def _turn(self, request: ActionRequest) -> AsyncIterator[None]:
        """Let one action at a time work on a fleet, and turn errors into ``ActionError``."""
        try:
            async with self._turns[request.key]:
                yield
        except EditError as error:
            raise ActionError(error.message, hint=error.hint) from error
        except TimeoutError as error:
            raise ActionError(
                "the fleet could not be observed in time", hint="try again"
            ) from error

    def _in_force(self, request: ActionRequest) -> tuple[FleetState, Fleet]:
        state = self.deps.store.fleet(request.key)
        if state is None or state.accepted_spec.fleet is None:
            raise ActionError("the daemon has no valid spec of this fleet")
        if self.deps.dry_run:
            raise ActionError("the daemon runs with --dry-run, and changes nothing")
        if refusal := self.deps.change_refusal():
            raise ActionError(refusal)
        freeze = state.accepted_spec.freeze
        if freeze is not None and not ACTIONS[request.action].when_frozen:
            raise ActionError(f"the fleet is frozen: {freeze.detail}")
        return state, self._as_in_pass(state, state.accepted_spec.fleet)

    async def _proposal(self, request: ActionRequest, *, dry_run: bool) -> Proposal:
        state, fleet = self._in_force(request)
        if request.action is ActionName.APPROVE:
            request = replace(request, approval=_token_to_approve(request, state))
        async with asyncio.timeout(PLAN_SECONDS):
            proposal = await self._in_spec(request, state, fleet, dry_run=dry_run)
            if request.action is ActionName.PAUSE and proposal.edit:
                return proposal  # it must work while Azure does not
            writer = self._writer(request, state)
            decided = await writer.decide(proposal.fleet, request, dry_run=dry_run)
            proposal = _with_change(proposal, decided)
            if request.action is ActionName.PAUSE:
                return proposal
            view = await self._view(proposal.fleet, await writer.foresee(decided))
        if request.action is ActionName.APPROVE and view.plan.awaits_approval:
            raise ActionError(
                "the fleet now waits for another approval", hint="try again after its next pass"
            )
        return replace(proposal, view=view)

    async def _in_spec(
        self, request: ActionRequest, state: FleetState, fleet: Fleet, *, dry_run: bool
    ) -> Proposal:
        """Return the part of an action that is written to a file, with the fleet as it is afterwards."""
        proposal = Proposal(request=request, fleet=fleet, what="", headline="")
        is_approval = request.action is ActionName.APPROVE
        if not request.is_about_spec or _needs_tag(request, state):
            return proposal
        text = self._service.text_of(state.accepted_spec)
        if text is None:
            raise ActionError("the spec of this fleet is being read", hint="try again")
        with_edit = partial(_with_edit, proposal, state, text, dry_run=dry_run)
        proposal = await self._service.host.run_in_thread(with_edit)
        if is_approval and proposal.edit is None and not _is_deletion(state):
            return _with_approvals_file(proposal, dry_run=dry_run)
        if proposal.fleet is fleet:
            return proposal
        return replace(proposal, fleet=self._as_in_pass(state, proposal.fleet))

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

    def _writer(self, request: ActionRequest, state: FleetState) -> Writer:
        deps, trail = self.deps, self._service.trail
        costs = replace(deps.services.costs, reserves=False) if deps.services.costs else None

        async def dry_pass(fleet: Fleet, provider: Provider) -> PassReport:
            latest = deps.store.fleet(state.key) or state
            return await run_pass(
                fleet,
                provider,
                deps.clock,
                dry_run=True,
                memory=latest.report.memory if latest.report else None,
                others=deps.others and deps.others.for_preview(),
                # Without the samples of metrics, the pass decides no new count.
                services=replace(deps.services, samples=None, costs=costs),
            )

        def recording(fleet: Fleet, report: PassReport, provider: Provider) -> Provider:
            context = context_of(fleet, report, self._actor(request))
            return with_audit(provider, trail, context, trail.now)

        def warn(sentence: str) -> None:
            self._service.log_action(warning=True, fleet=state.label, trouble=sentence)

        provider = RetryAfterMiddleware(deps.provider, deps.retry_after, state.key)
        # The client waits for a deletion, because a request that is passed on must be answered soon.
        return Writer(provider, deps.clock, dry_pass, recording, warn, polls=0)

    def _actor(self, request: ActionRequest) -> str:
        person = request.person
        return f"{person.name} ({person.proof}) {request.channel} of {self._service.actor}"

    async def _view(self, fleet: Fleet, report: PassReport) -> PlanView:
        observed, plan = report.observed, report.plan
        if observed is None or plan is None:
            raise ActionError("the fleet was not observed")
        whole = partial(with_later_steps, fleet, observed, report.memory, plan, resumes=False)
        return PlanView(
            await self._service.host.run_in_thread(whole), ObservedFleet(fleet, observed)
        )

    async def _write(self, proposal: Proposal, confirmed: Confirmed) -> Proposal:
        service, request, fleet = self._service, proposal.request, proposal.fleet
        if (decided := proposal.decided) is not None:

            async def again() -> Decided:
                found = await self._covered(request, confirmed)
                return found.decided or replace(decided, change=Change(what="", headline=""))

            writer = self._writer(request, self._in_force(request)[0])
            proposal = _with_change(proposal, await writer.write(decided, again))
        recorder = EditRecorder(service.trail, self._actor(request), fleet.revision)
        action, why = str(request.action), request.sentence(proposal.what)
        if proposal.edit is not None:
            write = partial(service.host.run_until_done, partial(write_edit, proposal.edit))
            await recorder.record(proposal.edit, action, why, write)
        if proposal.uses_approvals_file:
            write = partial(service.host.run_until_done, partial(self._add_approval, request))
            await recorder.record_file(fleet, ("approve", FILE_NAME), action, why, write)
        now, message = self.deps.clock.now, f"{request.person.name} {why}"
        event = Event(fleet.title, fleet.title, Reason.ASKED, message, at=now)
        self.deps.store.add_events([event], now)
        service.acted(request.key)
        return proposal

    def _add_approval(self, request: ActionRequest) -> None:
        try:
            self._service.approvals.add(request.approval, request.sentence(request.person.name))
        except OSError as error:
            raise EditError(f"the approval cannot be stored: {error.strerror or error}") from error


def waiting_token(state: FleetState) -> str | None:
    """Return the token for which a fleet waits; None if there is none that its spec can give."""
    fleet, freeze = state.accepted_spec.fleet, state.accepted_spec.freeze
    if freeze is not None:
        return freeze.token if fleet and freeze.token and is_token_of(fleet, freeze.token) else None
    planned = state.last_plan_report.plan if state.last_plan_report else None
    if fleet is None or planned is None or state.has_new_spec:
        return None
    if planned.approval:
        return None if planned.approval.given else planned.approval.token
    # A takeover and a second fleet block the whole plan, and name their token.
    causes = (one for one in planned.blocked if one.reason in _NAMING_A_TOKEN)
    named = (token for one in causes for token in _TOKEN.findall(one.detail))
    return next((token for token in named if is_token_of(fleet, token)), None)


def _token_to_approve(request: ActionRequest, state: FleetState) -> str:
    token = waiting_token(state)
    if token is None and (freeze := state.accepted_spec.freeze):
        raise ActionError(f"the fleet is frozen, and no action can approve that: {freeze.detail}")
    if token is None:
        raise ActionError("no plan of this fleet waits for approval")
    if request.approval not in {"", token}:
        raise ActionError(
            f"the token {request.approval} does not match the pending approval of fleet {state.label}",
            hint="it belongs to another fleet, or the spec has changed since",
        )
    return token


def _needs_tag(request: ActionRequest, state: FleetState) -> bool:
    """Whether an edit would have no effect: the fleet is frozen, or another controller has it with its own specs."""
    planned = state.last_plan_report.plan if state.last_plan_report else None
    if request.action is ActionName.PAUSE and planned and planned.is_managed_elsewhere:
        return True
    return request.action in _SUSPENDING and state.accepted_spec.freeze is not None


def _is_deletion(state: FleetState) -> bool:
    """Whether the approval is for a deletion. For other causes, the scale set is missing or is another controller's."""
    planned = state.last_plan_report.plan if state.last_plan_report else None
    return state.accepted_spec.freeze is None and bool(planned and planned.approval)


def _with_change(proposal: Proposal, decided: Decided) -> Proposal:
    """Add what is written to Azure. A file that is written as well names the action."""
    change, has_file = decided.change, proposal.edit or proposal.uses_approvals_file
    if has_file and not decided.is_needed:
        return proposal
    return replace(
        proposal,
        decided=decided,
        what=proposal.what or change.what,
        headline=proposal.headline if has_file else change.headline or proposal.headline,
        warnings=change.warnings,
        notes=tuple(one for one in change.notes if one != WHO_ACTS),
    )


def _with_approvals_file(proposal: Proposal, *, dry_run: bool) -> Proposal:
    fleet, token = proposal.fleet, proposal.request.approval
    return replace(
        proposal,
        fleet=replace(fleet, approval=f"{fleet.approval or ''} {token}".strip()),
        what=f"approves the change {token}",
        headline=f"approve {fleet.title}: {'would be ' * dry_run}recorded",
        uses_approvals_file=True,
        notes=(_IN_FILE,),
    )


def _with_edit(proposal: Proposal, state: FleetState, text: SpecText, *, dry_run: bool) -> Proposal:
    """Add the edit of the spec, unless a tag has to take its place. Reads files."""
    request, by_hand = proposal.request, _why_not_writable(state, text)
    if by_hand and not request.edits_replicas:
        return proposal
    # The file may have an edit that the daemon has not read yet, such as that of the action before.
    source = SourceFile(text.path, text.content) if by_hand else read_spec_file(text.path)
    read = partial(referenced_file, text.referenced) if by_hand else read_referenced_file
    # Approvals that the daemon got in other ways must not get into the file.
    fleet = compiled_fleet(source, proposal.fleet, read, "its spec is invalid")
    if fleet.suspensions and request.action in _SUSPENDING:
        return proposal  # an edit would overwrite the list in ``suspend``
    change = spec_change(request, fleet)
    subject = f"{request.action} {fleet.title}: {text.path}"
    if not change.is_needed:
        return replace(proposal, fleet=fleet, what=change.what, headline=f"{subject} is unchanged")
    edit = edit_source(source, fleet, change.path, change.value, read, *change.more)
    return replace(
        proposal,
        fleet=edit.fleet,
        what=change.what,
        headline=f"{subject} {'would be ' * dry_run}edited",
        edit=edit,
        by_hand=by_hand,
    )


def _why_not_writable(state: FleetState, text: SpecText) -> str:
    """Return why the daemon cannot edit a spec, and what to do; empty if it can."""
    if elsewhere := _ELSEWHERE.get(state.accepted_spec.revision.partition(":")[0]):
        return elsewhere
    try:
        check_writable(text.path)
    except EditError as error:
        return f"{error.message}. Make this edit where the spec comes from."
    return ""
