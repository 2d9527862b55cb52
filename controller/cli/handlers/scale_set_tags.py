"""How commands observe a fleet, write single tags of its scale set, and send single requests. A daemon sees them in its next pass."""

from __future__ import annotations

from contextlib import contextmanager
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.cli.handlers.audit_recording import Recording, recorded, start_trail
from controller.cli.handlers.fleet_context import context_of, dry_pass, failure_code, observed_of
from controller.cli.handlers.load_specs import load_specs
from controller.cli.handlers.open_provider import open_provider
from controller.cli.output.exit_codes import CommandError
from controller.core.model.phrases import some
from controller.core.model.reasons import Reason
from controller.core.model.steps import MarkSet
from controller.core.model.tag_values import with_value
from controller.engine.execute.deletion import batch_may_run
from controller.engine.execute.outcome import ExecutionContext
from controller.engine.observe.fleet import observe_each_member
from controller.formats.views.error_explanations import explain_failure
from controller.spec.values import DeletionMode
from providers.base import ScaleSetRequest
from providers.errors import PRECONDITION_FAILED, Conflict, Forbidden, ProviderError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence

    from controller.cli.handlers.load_specs import Loaded
    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.options.recording import RecordingOptions
    from controller.cli.output.printer import Printer
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.steps import Step
    from controller.engine.pass_report import PassReport
    from controller.engine.reconciler import ProviderWrapper
    from controller.engine.setup.compose import Composition
    from controller.spec.used_groups import AllowedGroup
    from controller.spec.values import Fleet
    from providers.base import Provider

_ATTEMPTS = 5
"""How often a tag is written if another process changes the scale set at the same time."""

_POLL_SECONDS = 15
_POLLS = 40
"""How often a command checks whether a batch deletion has ended: for ten minutes."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CommandOptions:
    """The options of all commands that request a single change."""

    paths: tuple[str, ...]
    source: ProviderOptions
    printer: Printer
    recording: RecordingOptions
    allowed_groups: tuple[AllowedGroup, ...] = ()
    dry_run: bool = False

    def load_specs(self, *names: str) -> Loaded:
        """Say which provider is used, read the specs, and report those of the fleets with these names."""
        self.printer.message(f"evenkeel: {self.source.sentence}")
        return load_specs(self.paths, self.printer, self.allowed_groups, names=names)


@dataclass(frozen=True, slots=True)
class TagChange:
    """A change of the tags of scale sets.

    ``values`` returns the new values for a fleet; an empty one removes the tag. It is called again for each attempt, and raises
    ``CommandError`` if the change is not possible. ``why`` is the sentence in the audit trail. ``by_name``: it depends on the
    present state of each VM, which the list may not show yet. ``is_urgent``: it fails rather than wait for a deletion.
    """

    values: Callable[[PlanningContext], Mapping[str, str]]
    why: str
    by_name: bool = False
    is_urgent: bool = False


class NotWrittenError(CommandError):
    """The change was possible, but the scale set could not be written."""


@contextmanager
def open_access(
    options: CommandOptions, command: str, *, always_recorded: bool = False
) -> Iterator[FleetAccess]:
    """Open the provider and the audit trail for a command such as ``stop``; for a dry run, only the provider.

    ``always_recorded``: a trail is started if there is none.
    """
    with open_provider(options.source, read_only=options.dry_run) as composition:
        if options.dry_run:
            yield FleetAccess(options, composition, None)
            return
        where = options.recording
        recording = Recording(
            where.audit, where.state_directory, options.paths, command=f"evenkeel {command}"
        )
        if always_recorded:
            recording = start_trail(recording, options.printer)
        with recorded(recording, composition, options.printer) as wrap_provider:
            yield FleetAccess(options, composition, wrap_provider)


def refused(subject: str, error: ProviderError, permission: str) -> CommandError:
    """Return the error for a request that has failed. ``permission`` is what it needs in Azure's role."""
    lines = explain_failure(error.code, error.message)
    if not isinstance(error, Forbidden):
        return CommandError(
            "\n".join((f"{subject}: {lines[0]}", *lines[1:])), code=failure_code(error)
        )
    hint = (
        f"this needs the permission {permission} on the resource group. If the identity has an older role, deploy the "
        "templates in deploy/azure again"
    )
    return CommandError(f"{subject}: {lines[0]}", hint=hint, code=failure_code(error))


@dataclass(frozen=True, slots=True)
class FleetAccess:
    """The open provider of a command. All methods raise ``CommandError``."""

    options: CommandOptions
    composition: Composition
    wrap_provider: ProviderWrapper | None

    async def observe(self, fleet: Fleet, *, by_name: bool = False) -> PassReport:
        """Observe and plan a fleet whose scale set exists. ``by_name``: read each VM as well."""
        report = await dry_pass(fleet, self.composition)
        observed = observed_of(report)
        if observed.scale_set is None:
            raise CommandError(f"the scale set of fleet {fleet.title} does not exist")
        if not by_name:
            return report
        provider, clock = self.composition.provider, self.composition.clock
        try:
            return replace(
                report, observed=await observe_each_member(fleet, provider, clock, observed)
            )
        except ProviderError as error:
            raise CommandError(
                f"{fleet.title}: {error}; nothing was changed", code=failure_code(error)
            ) from error

    def provider_for(self, fleet: Fleet, report: PassReport, step: Step) -> Provider:
        """Return the provider for one request. The audit trail takes its reason from the step."""
        provider = self.composition.provider
        if self.wrap_provider is None or report.plan is None:
            return provider
        plan = replace(report.plan, steps=(step,), approval=None)
        return self.wrap_provider(fleet, replace(report, plan=plan), provider)

    async def change_all(self, fleets: Sequence[Fleet], change: TagChange) -> None:
        """Change the tags of several scale sets. If the change is not possible for one, none is written."""
        for fleet in fleets[1:]:
            change.values(context_of(fleet, await self.observe(fleet)))
        for fleet in fleets:
            await self.change_tags(fleet, change)

    async def change_tags(
        self, fleet: Fleet, change: TagChange, report: PassReport | None = None
    ) -> PassReport:
        """Change the tags of a scale set unless another process has just done so; then observe and decide again.

        ``report`` is an observation that was just made. Returns the one on which the change is based. A dry run only checks.
        """
        attempts, polls = 0, 0
        while True:
            report = report or await self.observe(fleet, by_name=change.by_name)
            wanted = _wanted(report, change.values(context_of(fleet, report)))
            if wanted is None or self.options.dry_run:
                return report
            if self._is_deleting(fleet, report):
                await self._wait_for_deletion(fleet, report, _POLLS if change.is_urgent else polls)
                polls += 1
            else:
                attempts += 1
                if await self._write(
                    fleet, report, wanted, change.why, is_last=attempts == _ATTEMPTS
                ):
                    return report
            report = None

    def _is_deleting(self, fleet: Fleet, report: PassReport) -> bool:
        """Whether VMs are being deleted by a batch, which an update of the scale set could stop."""
        if report.plan is None or fleet.deletion is not DeletionMode.BATCH:
            return False
        provider, clock = self.composition.provider, self.composition.clock
        return batch_may_run(
            ExecutionContext(fleet, observed_of(report), report.plan, provider, clock)
        )

    async def _wait_for_deletion(self, fleet: Fleet, report: PassReport, polls: int) -> None:
        if polls >= _POLLS:
            raise NotWrittenError(
                f"{fleet.title}: a deletion is still running, and changing the scale set could interrupt it",
                hint="try again later",
            )
        if polls == 0 and report.plan is not None:
            names = some(report.plan.deleting)
            self.options.printer.message(
                f"evenkeel: {fleet.title}: waiting for the deletion of {names}"
            )
        await self.composition.clock.sleep(_POLL_SECONDS)

    async def _write(
        self, fleet: Fleet, report: PassReport, wanted: ScaleSetRequest, why: str, *, is_last: bool
    ) -> bool:
        """Return False if the scale set was changed since the observation."""
        scale_set = observed_of(report).scale_set
        provider = self.provider_for(fleet, report, MarkSet(Reason.ASKED, why, marked=False))
        try:
            await provider.put_group(fleet.ref, wanted, etag=scale_set.etag if scale_set else None)
        except ProviderError as error:
            if isinstance(error, Conflict) and error.code == PRECONDITION_FAILED and not is_last:
                return False
            found = refused(fleet.title, error, "Microsoft.Compute/virtualMachineScaleSets/write")
            raise NotWrittenError(found.message, hint=found.hint, code=found.code) from error
        return True


def _wanted(report: PassReport, values: Mapping[str, str]) -> ScaleSetRequest | None:
    """Return the request that writes new values of tags; None if the scale set has them."""
    scale_set = observed_of(report).scale_set
    if scale_set is None:
        return None
    tags = dict(scale_set.tags)
    for name, text in values.items():
        tags = with_value(tags, name, text)
    return (
        None
        if tags == dict(scale_set.tags)
        else ScaleSetRequest(scale_set.zones, scale_set.fault_domain_count, tags)
    )
