"""Turns the reports of passes into an exit code and error messages."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.cli.output.exit_codes import Exit
from controller.engine.converge import EndReason
from controller.engine.pass_report import Verdict
from controller.formats.views.error_explanations import explain_failure
from controller.formats.views.plan_rows import totals_of

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.engine.pass_report import PassReport

_FAILURES = (
    (Verdict.FAILED, Exit.ERROR),
    (Verdict.UNREACHABLE, Exit.UNREACHABLE),
    (Verdict.THROTTLED, Exit.THROTTLED),
)
_PENDING = ((Verdict.BLOCKED, Exit.BLOCKED), (Verdict.CHANGES, Exit.CHANGES))


def exit_code(reports: Sequence[PassReport], *, broken: bool, detailed: bool) -> Exit:
    """Return the exit code for a set of passes. ``broken``: a spec is invalid, which is always an error.

    The worst failure decides. Pending changes count only if ``detailed``; a change that was accepted is not pending.
    """
    if broken:
        return Exit.ERROR
    found = {report.verdict for report in reports}
    for verdict, code in _FAILURES:
        if verdict in found:
            return code
    # As in terraform plan, pending changes are success unless --detailed-exitcode is given.
    if not detailed:
        return Exit.DONE
    totals = totals_of([one.plan for one in reports if one.plan is not None])
    if totals.later or totals.released:
        found.add(Verdict.CHANGES)
    return next((code for verdict, code in _PENDING if verdict in found), Exit.DONE)


def end_code(end: EndReason, code: Exit, *, detailed: bool) -> Exit:
    """Return the exit code of ``--until-converged``. Fleets that did not converge are an error."""
    if end is EndReason.CONVERGED or code is not Exit.DONE:
        return code
    if detailed:
        return Exit.BLOCKED if end is EndReason.BLOCKED else Exit.CHANGES
    return Exit.ERROR


def error_lines(report: PassReport) -> Iterator[str]:
    """Describe the errors of a pass, each with its cause and remedy if they are known."""
    for rule in report.violations:
        yield f"the plan would break a safety rule and was not carried out: {rule}"
    if report.incident is not None:
        yield report.incident.sentence
    if report.error is not None:
        yield from explain_failure(report.error.code, report.error.message)
    refused: dict[tuple[str, ...], list[str]] = {}
    for outcome in report.outcomes:
        if outcome.error is not None:
            lines = explain_failure(outcome.error.code, outcome.error.message)
            refused.setdefault(lines, []).append(outcome.instance or "the scale set")
    for lines, names in refused.items():
        more = f" and {len(names) - 1} more" if len(names) > 1 else ""
        yield f"{names[0]}{more}: {lines[0]}"
        yield from lines[1:]
