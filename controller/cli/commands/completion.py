"""``evenkeel completion``: prints a script for shell completion."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click
from click.shell_completion import get_completion_class

from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.exit_codes import SHORT_EXIT_CODES
from controller.cli.output.printer import write

if TYPE_CHECKING:
    from click.shell_completion import ShellComplete

SHELLS = ("bash", "zsh", "fish")
VARIABLE = "_EVENKEEL_COMPLETE"

_HELP = """Print a script with which a shell completes commands, options and fleet names.

Fleet names are read from the specs in --specs, EVENKEEL_SPECS or specs/.
Completion never queries the provider or a daemon.

\b
Examples:
  source <(evenkeel completion bash)
  evenkeel completion zsh > "${fpath[1]}/_evenkeel"
  evenkeel completion fish > ~/.config/fish/completions/evenkeel.fish
"""


@click.command("completion", cls=StrictCommand, help=_HELP, epilog=SHORT_EXIT_CODES)
@click.argument("shell", type=click.Choice(SHELLS))
@click.pass_context
def command(context: click.Context, shell: str) -> int:
    """Print click's completion script for a shell."""
    program = context.find_root().command
    write(script_of(shell, program).rstrip("\n"))
    return 0


def script_of(shell: str, program: click.Command) -> str:
    """Return the script for one of ``SHELLS``."""
    found = get_completion_class(shell)
    if found is None:  # pragma: no cover -- click supports all of SHELLS
        raise click.UsageError(f"no completion for {shell}")
    made: ShellComplete = found(program, {}, "evenkeel", VARIABLE)
    # .source() would start bash to get its version.
    return made.source_template % made.source_vars()
