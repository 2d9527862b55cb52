"""The exit code for the results of several passes."""

from __future__ import annotations

from dataclasses import replace

import pytest

from controller.cli.handlers.pass_results import end_code, error_lines, exit_code
from controller.cli.output.exit_codes import Exit
from controller.core.model.reasons import Blocked, Prevented
from controller.engine.converge import EndReason
from controller.engine.execute.outcome import Verb, accepted, refused
from controller.engine.pass_report import PassReport
from providers.errors import Locked, Rejected, Throttled, Transient
from tests.cli.output import example_plans

_QUIET = example_plans.plan(before={"1": 2}, after={"1": 2})
_BUSY = example_plans.plan(example_plans.create(7, "1"), before={"1": 1}, after={"1": 2})
_STUCK = replace(_QUIET, blocked=(Blocked(Prevented.LOCKED, "CanNotDelete", "web-000001"),))

_NOTHING = PassReport("web", 1, example_plans.NOON, 300, plan=_QUIET)
_CHANGES = replace(_NOTHING, plan=_BUSY)
_BLOCKED = replace(_NOTHING, plan=_STUCK)
_UNREACHABLE = PassReport(
    "web", 1, example_plans.NOON, 30, error=Transient("ServiceUnavailable", "later")
)
_THROTTLED = replace(
    _UNREACHABLE, error=Throttled("TooManyRequests", "later", until=example_plans.NOON)
)
_FAILED = replace(_UNREACHABLE, error=Rejected("InvalidParameter", "no"))
_BROKEN_RULE = replace(_NOTHING, violations=("a locked member would be deleted",))


@pytest.mark.parametrize(
    ("reports", "plain", "detailed"),
    [
        ((), Exit.DONE, Exit.DONE),
        ((_NOTHING,), Exit.DONE, Exit.DONE),
        ((_NOTHING, _CHANGES), Exit.DONE, Exit.CHANGES),
        ((_CHANGES, _BLOCKED), Exit.DONE, Exit.BLOCKED),
        ((_UNREACHABLE, _NOTHING), Exit.UNREACHABLE, Exit.UNREACHABLE),
        ((_THROTTLED, _BLOCKED), Exit.THROTTLED, Exit.THROTTLED),
        ((_THROTTLED, _UNREACHABLE), Exit.UNREACHABLE, Exit.UNREACHABLE),
        ((_FAILED, _UNREACHABLE), Exit.ERROR, Exit.ERROR),
        ((_BROKEN_RULE,), Exit.ERROR, Exit.ERROR),
    ],
)
def test_code_of_passes(reports: tuple[PassReport, ...], plain: Exit, detailed: Exit) -> None:
    """The worst failure decides; pending changes count only with --detailed-exitcode."""
    assert exit_code(reports, broken=False, detailed=False) is plain
    assert exit_code(reports, broken=False, detailed=True) is detailed


@pytest.mark.parametrize("reports", [(), (_NOTHING,), (_UNREACHABLE,), (_BLOCKED,)])
def test_invalid_spec_is_always_an_error(reports: tuple[PassReport, ...]) -> None:
    """An invalid spec is an error, whatever the result of the other fleets."""
    assert exit_code(reports, broken=True, detailed=True) is Exit.ERROR


@pytest.mark.parametrize(
    ("end", "plain", "detailed"),
    [
        (EndReason.CONVERGED, Exit.DONE, Exit.DONE),
        (EndReason.BLOCKED, Exit.ERROR, Exit.BLOCKED),
        (EndReason.TIMEOUT, Exit.ERROR, Exit.CHANGES),
    ],
)
def test_code_without_convergence(end: EndReason, plain: Exit, detailed: Exit) -> None:
    """Fleets that did not converge are an error, or pending changes with --detailed-exitcode."""
    assert end_code(end, Exit.DONE, detailed=False) is plain
    assert end_code(end, Exit.DONE, detailed=True) is detailed


def test_failures_take_precedence() -> None:
    """The code of a failed fleet takes precedence over that of a timeout."""
    assert end_code(EndReason.TIMEOUT, Exit.UNREACHABLE, detailed=True) is Exit.UNREACHABLE


def test_equal_errors_are_grouped() -> None:
    """The same error for several VMs is one line with their number."""
    error = Locked("ScopeLocked", "locked")
    outcomes = (
        accepted(Verb.CREATE, "web-000001", "started"),
        refused(Verb.CREATE, "web-000002", error),
        refused(Verb.CREATE, "web-000003", error),
    )
    lines = list(error_lines(replace(_CHANGES, outcomes=outcomes)))
    assert lines[0] == "web-000002 and 1 more: ScopeLocked: locked"
    assert lines[1].startswith("cause: an Azure resource lock")


def test_successful_pass_has_no_errors() -> None:
    """A successful pass has no error lines."""
    assert list(error_lines(_CHANGES)) == []
