"""The command ``reconcile``: makes a plan, one pass, or passes until the fleets converge, or applies a saved plan."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.cli.handlers.audit_recording import Recording, recorded
from controller.cli.handlers.leases import FleetLeases, LeaseOptions
from controller.cli.handlers.load_specs import load_specs, warn_about_hooks
from controller.cli.handlers.observe_fleets import print_errors
from controller.cli.handlers.open_provider import open_provider
from controller.cli.handlers.pass_results import end_code, exit_code
from controller.cli.handlers.reconcile_output import Result, print_result
from controller.cli.handlers.removed_specs import removed_specs
from controller.cli.handlers.saved_plans import apply_saved, plan_from_observation, save_plan
from controller.cli.options.definitions import DEFAULT_TIMEOUT_SECONDS
from controller.cli.options.prices import configured_prices
from controller.cli.output.exit_codes import Exit
from controller.cli.output.progress import DrainAnswers, progress
from controller.cli.output.screen import shorten
from controller.cli.output.suggested_command import suggested_command
from controller.core.cost.estimate import with_cost
from controller.core.later_steps import with_later_steps
from controller.core.protection.approval_tokens import is_token_of
from controller.engine.converge import converge
from controller.engine.execute.manager_record import end_command
from controller.engine.observe.other_fleets import fleets_of_command
from controller.engine.reconciler import reconcile_once
from controller.engine.setup.leases import mutation_seconds, this_controller
from controller.sources.spec_files import STANDARD_INPUT
lazy from controller.engine.daemon.pass_log import PassLog  # structlog is slow to import

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from pathlib import Path

    from controller.cli.handlers.load_specs import Loaded
    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.output.printer import Printer
    from controller.engine.converge import Convergence
    from controller.engine.pass_report import PassReport
    from controller.engine.reconciler import ProviderWrapper
    from controller.engine.setup.compose import Composition
    from controller.formats.views.plan_rows import Unplanned
    from controller.spec.used_groups import AllowedGroup
    from controller.spec.values import Fleet


@dataclass(frozen=True, slots=True)
class ReconcileRequest:
    """The options of ``reconcile``, after their combinations were checked.

    ``beside`` are fleets that are not changed, but whose deletions count for the approval of a large one.
    """

    paths: tuple[str, ...]
    source: ProviderOptions
    printer: Printer
    leasing: LeaseOptions
    dry_run: bool = False
    until_converged: bool = False
    timeout: float | None = None
    observed: Path | None = None
    base: str | None = None
    out: Path | None = None
    saved: Path | None = None
    audit: Path | None = None
    tokens: tuple[str, ...] = ()
    detailed_exitcode: bool = False
    allowed_groups: tuple[AllowedGroup, ...] = ()
    program: str = "evenkeel reconcile"
    beside: tuple[Fleet, ...] = ()

    def recording(self, fleets: Sequence[Fleet]) -> Recording:
        """What the audit trail of this command says about itself."""
        in_specs = {token for one in fleets for token in (one.approval or "").split()}
        return Recording(
            audit=self.audit,
            state_directory=self.leasing.state_directory,
            paths=self.paths,
            tokens=self.tokens,
            spec_tokens=frozenset(in_specs),
            saved=self.saved,
            command=self.program,
        )


def reconcile(request: ReconcileRequest) -> int:
    """Run the command, print the result, and return the exit code."""
    printer = request.printer
    file = shorten(str(request.observed or ""))
    saved = f"planning from {file} without a provider" if file else ""
    printer.message(f"evenkeel: {saved or request.source.sentence}")
    specs = load_specs(request.paths, printer, request.allowed_groups)
    warn_about_hooks(specs.fleets, printer)
    fleets = approve(specs.fleets, request.tokens, printer)
    removed = _removed(request, specs)
    result, _ = reconcile_fleets(request, fleets)
    result = replace(result, errors={**_spec_errors(specs), **result.errors}, removed=removed)
    if request.out is not None:
        save_plan(request.out, result)
    command = suggested_command("reconcile", *request.paths)
    print_result(result, printer, command=command, paths=" ".join(request.paths))
    return _code(request, result, broken=specs.has_errors)


def reconcile_fleets(request: ReconcileRequest, fleets: Sequence[Fleet]) -> tuple[Result, int]:
    """Make the passes over valid fleets, and report their errors. Return the result and its exit code."""
    result = _run(request, fleets)
    print_errors(result.reports, request.printer)
    if result.ended is None:
        named = {fleet.title: fleet for fleet in fleets}
        reports = (with_later_passes(named[one.fleet], one) for one in result.reports)
        result = replace(result, reports=tuple(reports))
    result = replace(result, errors=_pass_errors(result.reports))
    return result, _code(request, result, broken=False)


def approve(fleets: Sequence[Fleet], tokens: Sequence[str], printer: Printer) -> tuple[Fleet, ...]:
    """Give each approval token to its fleet. Tokens that fit no fleet are reported."""
    given = {
        fleet.title: " ".join(token for token in tokens if is_token_of(fleet, token))
        for fleet in fleets
    }
    for token in tokens:
        if not any(token in one.split() for one in given.values()):
            printer.message(
                f"evenkeel: the token {token[:200]} does not match any fleet: "
                "it belongs to another fleet, or the spec has changed since"
            )
    # A fleet without a token on the command line keeps the one from its spec.
    return tuple(replace(fleet, approval=given[fleet.title] or fleet.approval) for fleet in fleets)


def with_later_passes(fleet: Fleet, report: PassReport, *, resumes: bool = True) -> PassReport:
    """Return the report with the steps of later passes in its plan."""
    if report.plan is None or report.observed is None:
        return report
    plan = with_later_steps(fleet, report.observed, report.memory, report.plan, resumes=resumes)
    if (prices := configured_prices()) is not None:
        plan = with_cost(prices, fleet, report.observed, plan)
    return replace(report, plan=plan)


def _removed(request: ReconcileRequest, specs: Loaded) -> tuple[Unplanned, ...]:
    if not request.base:
        return ()
    return removed_specs(request.base, request.paths, specs)


def _run(request: ReconcileRequest, fleets: Sequence[Fleet]) -> Result:
    if request.observed is not None:
        reports = plan_from_observation(request.observed, fleets)
        return Result(tuple(fleets), reports, dry_run=True)
    lease = request.leasing.settings(request.source, "reconcile")
    if request.dry_run:
        # A saved plan is compared with one from current scale sets, and an outdated list would get it rejected.
        is_only_shown = request.out is None
        with open_provider(
            request.source,
            read_only=True,
            lease=lease,
            fleets=fleets,
            is_dry_run=is_only_shown,
            is_single_pass=True,
        ) as composition:
            reports = composition.run(
                reconcile_once(
                    fleets,
                    composition.provider,
                    composition.clock,
                    dry_run=True,
                    services=composition.services,
                )
            )
            _log(request.printer, reports)
        return Result(tuple(fleets), reports, dry_run=True)
    if request.source.provider == "azure":
        own = replace(this_controller(lease), is_converging=request.until_converged)
        fleets = [replace(fleet, controller=own) for fleet in fleets]
    with (
        open_provider(
            request.source,
            mutation_seconds=mutation_seconds(lease),
            lease=lease,
            # A saved plan is applied as it was shown, and the answer of a hook could change it.
            hooks=request.saved is None,
            fleets=fleets,
            is_single_pass=not request.until_converged,
        ) as composition,
        recorded(request.recording(fleets), composition, request.printer) as wrap_provider,
    ):
        return _change(request, FleetLeases(composition, lease, fleets), wrap_provider)


def _change(
    request: ReconcileRequest, leases: FleetLeases, wrap_provider: ProviderWrapper | None
) -> Result:
    """Make passes that can change something, while holding the leases."""
    if request.until_converged:
        return _until_converged(request, leases, wrap_provider)
    saved, fleets = request.saved, leases.fleets
    file = "plan.json" if str(saved) == STANDARD_INPUT else saved
    plan_again = suggested_command(
        "reconcile", *request.paths, options=("--dry-run", f"--out={file}")
    )

    async def once(fenced: Composition) -> tuple[PassReport, ...]:
        if saved is not None:
            return await apply_saved(saved, fleets, fenced, wrap_provider, plan_again=plan_again)
        return await reconcile_once(
            fleets,
            fenced.provider,
            fenced.clock,
            wrap_provider=wrap_provider,
            others=fleets_of_command((*fleets, *request.beside), fenced.provider, fenced.clock),
            services=fenced.services,
        )

    reports = leases.run(once)
    _log(request.printer, reports)
    return Result(tuple(fleets), reports, dry_run=False)


def _until_converged(
    request: ReconcileRequest, leases: FleetLeases, wrap_provider: ProviderWrapper | None
) -> Result:
    printer, fleets = request.printer, leases.fleets
    timeout = DEFAULT_TIMEOUT_SECONDS if request.timeout is None else request.timeout
    named = {fleet.title: fleet for fleet in fleets}
    answers = DrainAnswers()
    with progress(named, printer.err, printer.message, leases.composition.clock.now) as note:

        async def all_passes(fenced: Composition) -> Convergence:
            found = await converge(
                fleets,
                fenced.provider,
                fenced.clock,
                timeout_seconds=timeout,
                on_pass=_with_log(printer, note, answers),
                wrap_provider=wrap_provider,
                services=fenced.services,
                beside=request.beside,
            )
            await end_command(fleets, found.reports, fenced.provider, wrap_provider)
            return found

        ended = leases.run(all_passes)
    for warning in answers.warnings():
        printer.message(printer.err.wrap(f"evenkeel: warning: {warning}", "  ", first=""))
    return Result(tuple(fleets), ended.reports, dry_run=False, ended=ended)


def _with_log(
    printer: Printer, note: Callable[[PassReport], None], answers: DrainAnswers
) -> Callable[[PassReport], None]:
    def both(report: PassReport) -> None:
        note(report)
        answers.note(report)
        _log(printer, [report])

    return both


def _log(printer: Printer, reports: Sequence[PassReport]) -> None:
    for words in (words for report in reports for words in report.fallbacks):
        printer.message(printer.err.wrap(f"evenkeel: note: {words}", "  ", first=""))
    if not printer.verbose and printer.log_format == "console":
        return
    log = PassLog(
        "json" if printer.log_format == "json" else "console", details=printer.verbose > 0
    )
    for report in reports:
        log.write(report)


def _spec_errors(specs: Loaded) -> dict[str, str]:
    """Return the reason for each fleet without a valid spec. The key is the file and line if its name is unknown."""
    errors = {
        one.name or f"{one.file}:{one.line}": f"its spec is invalid ({one.file}:{one.line})"
        for one in specs.broken
    }
    return errors | {d.file: d.message for d in specs.diagnostics if d.is_error and not d.line}


def _pass_errors(reports: Sequence[PassReport]) -> dict[str, str]:
    """Return the reason for each fleet without a valid plan."""
    errors = {}
    for report in reports:
        if report.plan is None:
            errors[report.fleet] = next(iter(report.error_messages), "could not be observed")
        elif report.violations:
            errors[report.fleet] = report.violations[0]
    return errors


def _code(request: ReconcileRequest, result: Result, *, broken: bool) -> int:
    detailed = request.detailed_exitcode
    if result.ended is None:
        code = exit_code(result.reports, broken=broken, detailed=detailed)
        is_pending = detailed and code in {Exit.DONE, Exit.CHANGES}
        return Exit.BLOCKED if result.removed and is_pending else code
    code = exit_code(result.reports, broken=broken, detailed=False)
    return end_code(result.ended.end, code, detailed=detailed)
