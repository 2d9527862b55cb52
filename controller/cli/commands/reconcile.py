"""``evenkeel reconcile`` and ``plan``: change fleets to match their specs, or show the plan."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from controller.cli.handlers.leases import lease_options
from controller.cli.options.allowed_groups import allow_group_option
from controller.cli.options.definitions import (
    DEFAULT_TIMEOUT_SECONDS,
    is_on_command_line,
    printer_options,
    source_options,
    specs_argument,
)
from controller.cli.options.durations import Seconds
from controller.cli.options.prices import prices_option
from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.exit_codes import EXIT_CODES
lazy from controller.cli.handlers.reconcile import ReconcileRequest, reconcile

if TYPE_CHECKING:
    from collections.abc import Callable

    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.output.printer import Printer

_HELP = """Change the fleets in PATH to match their specs.

Without options, one pass is made: changes are started, and the command does
not wait for them. A fleet with an invalid spec is not changed; the others are.

\b
Examples:
  evenkeel reconcile specs/ --dry-run
  evenkeel reconcile specs/ --until-converged --timeout 1800
  evenkeel reconcile specs/ --dry-run --out plan.json
  evenkeel reconcile specs/ --apply plan.json
"""

_PLAN = """Show what reconcile would change in the fleets in PATH; change nothing.

This is the same as `evenkeel reconcile --dry-run`.

\b
Examples:
  evenkeel plan
  evenkeel plan specs/web.yaml --detailed-exitcode
  evenkeel plan --base origin/main -o markdown
  evenkeel plan --out plan.json
"""

_OPTIONS = {
    "dry-run": click.option(
        "--dry-run",
        is_flag=True,
        envvar="EVENKEEL_DRY_RUN",
        help="Show the plan; change nothing.",
    ),
    "until-converged": click.option(
        "--until-converged",
        is_flag=True,
        envvar="EVENKEEL_UNTIL_CONVERGED",
        help="Repeat until all fleets match their specs.",
    ),
    "timeout": click.option(
        "--timeout",
        type=Seconds(min=0),
        envvar="EVENKEEL_TIMEOUT",
        metavar="SECONDS",
        help=f"With --until-converged: give up after this time. Default: {DEFAULT_TIMEOUT_SECONDS:.0f}",
    ),
    "observed": click.option(
        "--observed",
        envvar="EVENKEEL_OBSERVED",
        type=click.Path(path_type=Path),
        help="For a dry run: plan from a saved observation instead of the provider.",
    ),
    "base": click.option(
        "--base",
        envvar="EVENKEEL_BASE",
        metavar="COMMIT",
        help="For a dry run: also show fleets whose specs were removed since this git commit.",
    ),
    "out": click.option(
        "--out",
        envvar="EVENKEEL_OUT",
        type=click.Path(path_type=Path),
        help="For a dry run: save the plan to a file for reconcile --apply.",
    ),
    "apply": click.option(
        "--apply",
        "saved",
        envvar="EVENKEEL_APPLY",
        type=click.Path(path_type=Path),
        help="Apply a saved plan, unless the fleets or specs have changed since.",
    ),
    "audit": click.option(
        "--audit",
        envvar="EVENKEEL_AUDIT",
        type=click.Path(path_type=Path),
        help="Audit trail: record each change in this file before it is sent.",
    ),
    "approve": click.option(
        "--approve",
        "tokens",
        multiple=True,
        envvar="EVENKEEL_APPROVE",
        metavar="TOKEN",
        help="Approve changes that wait for approval; can be repeated.",
    ),
    "detailed-exitcode": click.option(
        "--detailed-exitcode",
        is_flag=True,
        envvar="EVENKEEL_DETAILED_EXITCODE",
        help="Exit with 2 if changes are pending, with 3 if they are blocked.",
    ),
    "allowed_groups": allow_group_option,
}


_ONLY_FOR_CHANGES = ("dry-run", "until-converged", "timeout", "apply")


def _command(name: str, text: str, *, only_plans: bool) -> click.Command:
    """Return ``reconcile``, or the same command with ``--dry-run`` always set."""

    def run(
        paths: tuple[str, ...], *, source: ProviderOptions, printer: Printer, **modes: Any
    ) -> int:
        modes |= {"dry_run": True} if only_plans else {}
        request = ReconcileRequest(paths=paths, source=source, printer=printer, **modes)
        _check(request := _applicable(request))
        return reconcile(request)

    left_out = _ONLY_FOR_CHANGES if only_plans else ()
    options: tuple[Callable[[Any], Any], ...] = (
        specs_argument,
        *(option for key, option in _OPTIONS.items() if key not in left_out),
        prices_option,
        source_options,
        lease_options,
        printer_options(["text", "json", "yaml", "markdown"]),
    )
    function: Callable[..., int] = run
    # Decorators apply from the last to the first; the help lists them in the order above.
    for option in reversed(options):
        function = option(function)
    return click.command(name, cls=StrictCommand, help=text, epilog=f"\b\n{EXIT_CODES}")(function)


commands = {
    "reconcile": _command("reconcile", _HELP, only_plans=False),
    "plan": _command("plan", _PLAN, only_plans=True),
}
command = commands["reconcile"]


def _applicable(request: ReconcileRequest) -> ReconcileRequest:
    """Drop values of the config file or the environment that do not apply to this mode of the command."""

    def applies(name: str, mode: bool) -> bool:
        return mode or is_on_command_line(name)

    is_other_mode = request.dry_run or request.saved is not None
    if is_other_mode and not is_on_command_line("until_converged"):
        request = replace(request, until_converged=False)
    return replace(
        request,
        timeout=request.timeout if applies("timeout", request.until_converged) else None,
        base=request.base if applies("base", request.dry_run) else None,
        out=request.out if applies("out", request.dry_run) else None,
    )


def _check(request: ReconcileRequest) -> None:
    """Raise a usage error for options that cannot be combined."""
    rules = (
        (request.observed and not request.dry_run, "--observed needs --dry-run"),
        (request.base and not request.dry_run, "--base needs --dry-run"),
        (request.out and not request.dry_run, "--out needs --dry-run"),
        (request.saved and request.dry_run, "--apply cannot be combined with --dry-run"),
        (
            request.saved and request.until_converged,
            "--apply cannot be combined with --until-converged",
        ),
        (
            request.dry_run and request.until_converged,
            "--dry-run cannot be combined with --until-converged",
        ),
        (
            request.timeout is not None and not request.until_converged,
            "--timeout needs --until-converged",
        ),
    )
    for broken, sentence in rules:
        if broken:
            raise click.UsageError(sentence)
