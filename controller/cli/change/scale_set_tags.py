"""Writes single tags of scale sets for commands. A running daemon reads them in its next pass."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.cli.change.audit_recording import Recording, recorded
from controller.cli.inspect.open_provider import FAILURE_CODES, open_provider
from controller.cli.terminal.exit_codes import CommandError, Exit
from controller.core.model.reasons import Reason
from controller.core.model.steps import MarkSet
from controller.core.records.values import with_value
from controller.core.report.phrases import some
from controller.engine.reconcile.deletion import batch_may_run
from controller.engine.reconcile.outcome import ExecutionContext
from controller.engine.reconcile.pass_report import failure_verdict
from controller.engine.reconcile.reconciler import run_pass
from controller.spec.values import DeletionMode
from providers.base import ScaleSetRequest
from providers.errors import PRECONDITION_FAILED, Conflict, ProviderError

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.terminal.printer import Printer
    from controller.core.model.observed import Observed
    from controller.engine.reconcile.pass_report import PassReport
    from controller.engine.reconcile.reconciler import ProviderWrapper
    from controller.engine.setup.compose import Composition
    from controller.spec.values import Fleet

_ATTEMPTS = 5
"""How often a tag is written if another process changes the scale set at the same time."""

_POLL_SECONDS = 15
_POLLS = 40
"""How often a command checks whether a batch deletion has ended: for ten minutes."""


@dataclass(frozen=True, slots=True)
class TagChange:
    """A change of the tags of scale sets.

    ``values`` returns the new values for a fleet; an empty one removes the tag. It raises ``CommandError`` if the change is not
    possible. ``why`` is the sentence in the audit trail.
    """

    values: Callable[[Fleet, Observed], Mapping[str, str]]
    why: str


def change_tags(
    fleets: Sequence[Fleet],
    change: TagChange,
    recording: Recording,
    source: ProviderOptions,
    printer: Printer,
) -> None:
    """Change the tags of the scale set of each fleet. If the change is not possible for one, none is written."""
    with (
        open_provider(source) as composition,
        recorded(recording, composition, printer) as wrap_provider,
    ):
        composition.run(_change(fleets, change, composition, wrap_provider, printer))


def failure_code(error: ProviderError | None) -> Exit:
    """Return the exit code of a command whose request has failed."""
    return FAILURE_CODES.get(failure_verdict(error), Exit.ERROR) if error else Exit.ERROR


def observed_of(report: PassReport) -> Observed:
    """Return the observation of a pass. Raises ``CommandError`` if it failed."""
    if report.observed is None:
        reason = next(iter(report.error_messages), "it could not be observed")
        raise CommandError(
            f"{report.fleet}: {reason}; nothing was changed", code=failure_code(report.error)
        )
    return report.observed


async def _change(
    fleets: Sequence[Fleet],
    change: TagChange,
    composition: Composition,
    wrap_provider: ProviderWrapper | None,
    printer: Printer,
) -> None:
    reports = [await _dry_pass(fleet, composition) for fleet in fleets]
    for fleet, report in zip(fleets, reports, strict=True):
        change.values(fleet, observed_of(report))
    for fleet, first in zip(fleets, reports, strict=True):
        # The other fleets were observed before the change of the first, which may have taken minutes.
        report = first if fleet is fleets[0] else await _dry_pass(fleet, composition)
        for attempt in range(1, _ATTEMPTS + 1):
            report = await _after_deletions(fleet, report, composition, printer)
            try:
                await _write(fleet, report, change, composition, wrap_provider)
                break
            except ProviderError as error:
                is_changed = isinstance(error, Conflict) and error.code == PRECONDITION_FAILED
                if not is_changed or attempt == _ATTEMPTS:
                    raise CommandError(
                        f"{fleet.title}: {error}", code=failure_code(error)
                    ) from error
            report = await _dry_pass(fleet, composition)


async def _dry_pass(fleet: Fleet, composition: Composition) -> PassReport:
    return await run_pass(
        fleet, composition.provider, composition.clock, dry_run=True, services=composition.services
    )


async def _after_deletions(
    fleet: Fleet, report: PassReport, composition: Composition, printer: Printer
) -> PassReport:
    """Wait while VMs are being deleted by a batch, which an update of the scale set could stop. Return the last observation."""
    provider, clock = composition.provider, composition.clock
    for number in range(_POLLS):
        observed = observed_of(report)
        if report.plan is None or fleet.deletion is not DeletionMode.BATCH:
            return report
        if not batch_may_run(ExecutionContext(fleet, observed, report.plan, provider, clock)):
            return report
        if number == 0:
            names = some(report.plan.deleting)
            printer.message(f"evenkeel: {fleet.title}: waiting for the deletion of {names}")
        await clock.sleep(_POLL_SECONDS)
        report = await _dry_pass(fleet, composition)
    raise CommandError(
        f"{fleet.title}: a deletion is still running after ten minutes, and changing the scale set could interrupt it",
        hint="try again later",
    )


async def _write(
    fleet: Fleet,
    report: PassReport,
    change: TagChange,
    composition: Composition,
    wrap_provider: ProviderWrapper | None,
) -> None:
    observed = observed_of(report)
    scale_set, new = observed.scale_set, change.values(fleet, observed)
    if scale_set is None or report.plan is None:
        raise CommandError(f"the scale set of fleet {fleet.title} does not exist")
    tags = dict(scale_set.tags)
    for name, text in new.items():
        tags = with_value(tags, name, text)
    if tags == dict(scale_set.tags):
        return
    provider = composition.provider
    if wrap_provider is not None:
        # The audit trail takes the reason for a change of the scale set from the plan.
        step = MarkSet(Reason.ASKED, change.why, marked=False)
        recorded_plan = replace(report.plan, steps=(step,), approval=None)
        provider = wrap_provider(fleet, replace(report, plan=recorded_plan), provider)
    wanted = ScaleSetRequest(scale_set.zones, scale_set.fault_domain_count, tags)
    await provider.put_group(fleet.ref, wanted, etag=scale_set.etag)
