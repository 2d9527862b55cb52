"""``evenkeel rollout``: shows and controls the rollouts of a fleet."""

from __future__ import annotations

from typing import Any

import click

from controller.cli.options.action_command import fleet_argument, run_action, with_options
from controller.cli.options.prices import prices_option
from controller.cli.options.server import READING_ACTIONS
from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.exit_codes import SHORT_EXIT_CODES
from controller.engine.actions.table import ACTIONS, ActionName
lazy from controller.cli.handlers.daemon_describe import history_at, rollout_at
lazy from controller.cli.handlers.load_specs import load_specs, select_one
lazy from controller.cli.handlers.rollout_status import show_history, show_rollout

_CHANGES = {name.words[1]: name for name in ACTIONS if name.words[0] == "rollout"}
_LINES = "\n".join(f"  {word:<10}{ACTIONS[name].summary}" for word, name in _CHANGES.items())
_HELP = f"""Show or control the rollout that follows an edit of a fleet's template.

\b
Actions:
  status    Show the progress, and the VMs that are replaced or restarted.
  history   List the templates that are stored, and to which undo returns.
{_LINES}

The actions that change something only write a tag of the scale set. The daemon,
or `evenkeel reconcile --until-converged`, does the work.

\b
Examples:
  evenkeel rollout status web
  evenkeel rollout pause web --reason "errors in the log"
  evenkeel rollout undo web --dry-run
  evenkeel rollout undo web --server http://127.0.0.1:8080
"""


def _run(action: str, **values: Any) -> int:
    """Show the rollout, or record the request."""
    if action in _CHANGES:
        return run_action(_CHANGES[action], values)
    if values["pool"]:
        raise click.UsageError(f"{action} shows all pools; leave out --pool")
    name, server, source, printer = (
        values[key] for key in ("fleet", "server", "source", "printer")
    )
    if server:
        return (rollout_at if action == "status" else history_at)(server, name, printer)
    printer.message(f"evenkeel: {source.sentence}")
    specs = load_specs(values["paths"], printer, values["allowed_groups"], names=(name,))
    show = show_rollout if action == "status" else show_history
    return show(select_one(specs, name), source, printer)


_action_argument = click.argument("action", type=click.Choice([*READING_ACTIONS, *_CHANGES]))
command = click.command("rollout", cls=StrictCommand, help=_HELP, epilog=SHORT_EXIT_CODES)(
    with_options(prices_option(_run), ActionName.ROLLOUT_UNDO, [_action_argument, fleet_argument])
)
