"""Observes a fleet for an action, has it decided, plans what it leads to, and writes it. Commands and the daemon share this.

The tags of the scale set are written before a request for a VM is sent. So a daemon, or a second command, counts the VM as out
of service before Azure shows that.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.core.model.phrases import some
from controller.core.model.reasons import Reason
from controller.core.model.steps import MarkSet, Operate, Tag
from controller.core.model.suggestions import suggest
from controller.core.model.tag_values import with_value
from controller.core.model.tags import TAG_LIMIT
from controller.core.plan import observe_context
from controller.engine.actions import hold, interventions, power, quarantine, rollout, scale
from controller.engine.actions import replace as replacement
from controller.engine.actions.changes import Change, Situation
from controller.engine.actions.requests import ActionError, BusyError, NotWrittenError
from controller.engine.actions.table import ActionName
from controller.engine.execute.deletion import batch_may_run
from controller.engine.execute.instance_requests import add_password
from controller.engine.execute.outcome import ExecutionContext
from controller.engine.observe.fleet import observe_each_member
from controller.formats.views.error_explanations import explain_failure
from controller.spec.values import DeletionMode
from providers.base import ScaleSetRequest, ScaleSetSnapshot, TagChange
from providers.errors import (
    PRECONDITION_FAILED,
    Conflict,
    Forbidden,
    OutcomeUnknown,
    ProviderError,
)
from providers.middleware import Middleware

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping, Sequence

    from controller.core.model.steps import Step
    from controller.engine.actions.requests import ActionRequest
    from controller.engine.pass_report import PassReport
    from controller.engine.reconciler import ProviderWrapper
    from controller.engine.system.clock import Clock
    from controller.spec.values import Fleet
    from providers.base import Instance, OrphanQuery, Provider, ScaleSet, ScaleSetRef


_ATTEMPTS = 5
"""How often a tag is written if another process changes the scale set at the same time."""
_POLL_SECONDS = 15
DELETION_POLLS = 40
"""How often a command checks whether a batch deletion has ended: for ten minutes."""

_POWER = ("start", "stop", "deallocate", "restart", "redeploy", "reimage", "drain")
DECISIONS: Mapping[ActionName, Callable[[ActionRequest, Situation], Change]] = {
    ActionName.SCALE: scale.decide,
    ActionName.PAUSE: interventions.pause,
    ActionName.RESUME: interventions.resume,
    ActionName.APPROVE: interventions.approve,
    ActionName.HOLD: hold.decide,
    ActionName.RELEASE: hold.decide,
    ActionName.REPLACE: replacement.decide,
    ActionName.QUARANTINE: quarantine.decide,
    **{ActionName(name): power.decide for name in _POWER},
    **{name: rollout.decide for name in ActionName if name.words[0] == "rollout"},
}


@dataclass(frozen=True, slots=True)
class Decided:
    """A change, and the observation that it is based on."""

    request: ActionRequest
    report: PassReport
    situation: Situation
    change: Change

    @property
    def scale_set(self) -> ScaleSet | None:
        """The scale set with its new tags; None if it has them already. Raises ``ActionError``."""
        found, title = self.situation.context.observed.scale_set, self.situation.spec.title
        if found is None:
            if self.change.tags:
                raise ActionError(
                    f"the scale set of fleet {title} does not exist",
                    hint=f"until it does, only an edit of the spec can {self.request.action} it",
                )
            return None
        tags = dict(found.tags)
        for name, text in self.change.tags.items():
            tags = with_value(tags, name, text)
        if len(tags) > max(TAG_LIMIT, len(found.tags)):
            raise ActionError(
                f"the scale set of fleet {title} has no room for another tag",
                hint=f"Azure allows {TAG_LIMIT}; remove one",
            )
        return None if tags == dict(found.tags) else replace(found, tags=tags)

    @property
    def is_needed(self) -> bool:
        """Whether anything is written."""
        return self.scale_set is not None or self.change.step is not None


@dataclass(frozen=True, slots=True)
class Writer:
    """All methods raise ``ActionError``.

    ``dry_pass`` observes and plans a fleet through a provider. ``wrap_provider`` adds the audit trail. ``warn`` gets sentences
    for the person who waits. A running deletion is waited for ``polls`` times.
    """

    provider: Provider
    clock: Clock
    dry_pass: Callable[[Fleet, Provider], Awaitable[PassReport]]
    wrap_provider: ProviderWrapper | None
    warn: Callable[[str], None]
    polls: int = DELETION_POLLS

    async def decide(
        self, fleet: Fleet, request: ActionRequest, *, dry_run: bool = False
    ) -> Decided:
        """Observe a fleet, and return what an action changes. A lasting number of VMs changes only the spec."""
        if request.action is ActionName.SCALE:
            scale.chosen_pool(fleet, request.pool)  # a wrong name needs no observation
        # The list of VMs may not show the latest change of one yet.
        is_hold = request.action is ActionName.HOLD
        by_name = bool(request.instance) and (is_hold or not request.cancel)
        report, situation = await self._observe(fleet, self.provider, by_name=by_name)
        situation = replace(situation, is_dry_run=dry_run)
        if request.edits_replicas:
            return Decided(request, report, situation, Change(what="", headline=""))
        if situation.context.observed.scale_set is None and not request.is_about_spec:
            raise ActionError(f"the scale set of fleet {fleet.title} does not exist")
        return Decided(request, report, situation, DECISIONS[request.action](request, situation))

    async def foresee(self, decided: Decided) -> PassReport:
        """Return the pass that would follow a change, with all its reads, and with the request for the VM as first step."""
        if not decided.is_needed:
            return decided.report
        fleet, step = decided.situation.spec, decided.change.step
        provider = _AfterChange(self.provider, fleet.ref, decided.scale_set, step)
        report, situation = await self._observe(fleet, provider)
        if not isinstance(step, Operate):
            return report
        return replace(report, plan=replace(situation.plan, steps=(step, *situation.plan.steps)))

    async def write(
        self, decided: Decided, again: Callable[[], Awaitable[Decided]] | None = None
    ) -> Decided:
        """Carry out a change. If the scale set has changed meanwhile, decide ``again``; return the change that was made."""
        request, fleet = decided.request, decided.situation.spec
        # Starting a VM takes nothing out of service, and may be what ends an outage.
        is_start = request.action is ActionName.START
        try:
            decided = await self._write_tags(
                decided, again or (lambda: self.decide(fleet, request)), is_urgent=is_start
            )
        except NotWrittenError as error:
            if not is_start:
                raise
            self.warn(f"warning: the start is not recorded on the scale set: {error.message}")
        step = decided.change.step
        if isinstance(step, Operate):
            await self._operate(decided, step)
        elif step is not None:
            await self._tag(decided, step)
        return decided

    async def _observe(
        self, fleet: Fleet, provider: Provider, *, by_name: bool = False
    ) -> tuple[PassReport, Situation]:
        report = await self.dry_pass(fleet, provider)
        observed, plan = report.observed, report.plan
        if observed is None or plan is None:
            why = next(iter(report.error_messages), "it could not be observed")
            raise ActionError(f"{fleet.title}: {why}; nothing was changed", cause=report.error)
        try:
            if by_name and observed.scale_set is not None:
                observed = await observe_each_member(fleet, provider, self.clock, observed)
        except ProviderError as error:
            words = f"{fleet.title}: {error}; nothing was changed"
            raise ActionError(words, cause=error) from error
        context = observe_context(fleet, observed, report.memory, observed.observed_at)
        return replace(report, observed=observed), Situation(fleet, context, plan)

    async def _write_tags(
        self, decided: Decided, again: Callable[[], Awaitable[Decided]], *, is_urgent: bool
    ) -> Decided:
        """``is_urgent``: fail rather than wait for a deletion."""
        attempts, polls = 0, 0
        # The write may cancel a batch deletion. A pause is meant to, and the next batch would begin while it waits.
        waits = decided.request.action is not ActionName.PAUSE
        while (wanted := decided.scale_set) is not None:
            if waits and self._is_deleting(decided.situation):
                await self._wait_for_deletion(decided.situation, self.polls if is_urgent else polls)
                polls += 1
            else:
                attempts += 1
                if await self._put(decided, wanted, is_last=attempts == _ATTEMPTS):
                    break
            decided = await again()
        return decided

    def _is_deleting(self, situation: Situation) -> bool:
        """Whether VMs are being deleted by a batch, which an update of the scale set could stop."""
        fleet, observed = situation.spec, situation.context.observed
        work = ExecutionContext(fleet, observed, situation.plan, self.provider, self.clock)
        return fleet.deletion is DeletionMode.BATCH and batch_may_run(work)

    async def _wait_for_deletion(self, situation: Situation, polls: int) -> None:
        title = situation.spec.title
        if polls >= self.polls:
            raise BusyError(
                f"{title}: a deletion is still running, and changing the scale set could interrupt it",
                hint="try again later",
            )
        if polls == 0:
            self.warn(f"{title}: waiting for the deletion of {some(situation.plan.deleting)}")
        await self.clock.sleep(_POLL_SECONDS)

    async def _put(self, decided: Decided, wanted: ScaleSet, *, is_last: bool) -> bool:
        """Return False if the scale set was changed since the observation."""
        fleet, why = decided.situation.spec, decided.request.sentence(decided.change.what)
        provider = self._recording(decided, MarkSet(Reason.ASKED, why, marked=False))
        request = ScaleSetRequest(wanted.zones, wanted.fault_domain_count, wanted.tags)
        try:
            await provider.put_group(fleet.ref, request, etag=wanted.etag)
        except ProviderError as error:
            if isinstance(error, Conflict) and error.code == PRECONDITION_FAILED and not is_last:
                return False
            found = refused(fleet.title, error, "Microsoft.Compute/virtualMachineScaleSets/write")
            raise NotWrittenError(found.message, hint=found.hint, cause=error) from error
        return True

    def _recording(self, decided: Decided, step: Step) -> Provider:
        """Return the provider for one request. The audit trail takes its reason from the step."""
        if self.wrap_provider is None:
            return self.provider
        plan = replace(decided.situation.plan, steps=(step,), approval=None)
        report = replace(decided.report, plan=plan)
        return self.wrap_provider(decided.situation.spec, report, self.provider)

    async def _tag(self, decided: Decided, step: Tag) -> None:
        ref = decided.situation.spec.ref
        try:
            await self._recording(decided, step).operate(ref, step.instance, TagChange(step.tags))
        except ProviderError as error:
            if not decided.change.is_step_optional:
                raise refused(step.instance, error, "Microsoft.Resources/tags/write") from error

    async def _operate(self, decided: Decided, step: Operate) -> None:
        fleet, operation = decided.situation.spec, add_password(step.request)
        provider = self._recording(decided, replace(step, request=operation))
        try:
            await provider.operate(fleet.ref, step.instance, operation)
        except OutcomeUnknown as error:
            raise ActionError(
                f"{step.instance}: it is unknown whether Azure has accepted the request: {error}",
                hint=f"check the VM with {suggest('get vms', fleet.title)} before you repeat the command",
            ) from error
        except ProviderError as error:
            await self._take_back(decided, step)
            permission = f"Microsoft.Compute/virtualMachines/{operation}/action"
            raise refused(step.instance, error, permission) from error

    async def _take_back(self, decided: Decided, step: Operate) -> None:
        """Remove the disruption record of a request that Azure has refused."""
        request, before = replace(decided.request, reason=""), decided.situation
        what = f"takes back the request to {request.action} {step.instance}, which has failed"

        async def decide() -> Decided:
            report, situation = await self._observe(before.spec, self.provider)
            tags = power.taken_back(before.context, step, situation.context)
            return Decided(request, report, situation, Change(what=what, headline="", tags=tags))

        try:
            await self._write_tags(await decide(), decide, is_urgent=True)
        except ActionError as error:
            self.warn(
                f"warning: {step.instance} counts as out of service for a few minutes, because its mark could not be "
                f"removed: {error.message}"
            )


def refused(subject: str, error: ProviderError, permission: str) -> ActionError:
    """Return the error for a request that has failed. ``permission`` is what it needs in Azure's role."""
    first, *more = explain_failure(error.code, error.message)
    if not isinstance(error, Forbidden):
        return ActionError("\n".join((f"{subject}: {first}", *more)), cause=error)
    hint = (
        f"this needs the permission {permission} on the resource group. If the identity has an older role, deploy the "
        "templates in deploy/azure again"
    )
    return ActionError(f"{subject}: {first}", hint=hint, cause=error)


@dataclass(eq=False)
class _AfterChange(Middleware):
    """Shows a scale set and a VM with the tags that an action would give them."""

    ref: ScaleSetRef
    scale_set: ScaleSet | None
    step: Step | None

    async def observe(
        self,
        ref: ScaleSetRef,
        names: Sequence[str] | None = None,
        leftovers: OrphanQuery | None = None,
    ) -> ScaleSetSnapshot:
        found = await super().observe(ref, names, leftovers)
        if ref.id != self.ref.id:
            return found
        instances = tuple(map(self._tagged, found.instances))
        return replace(found, scale_set=self.scale_set or found.scale_set, instances=instances)

    def _tagged(self, instance: Instance) -> Instance:
        if not isinstance(self.step, Tag) or self.step.instance != instance.name:
            return instance
        tags = {**instance.tags, **self.step.tags}
        return replace(instance, tags={key: text for key, text in tags.items() if text is not None})
