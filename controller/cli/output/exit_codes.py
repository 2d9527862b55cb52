"""All exit codes, and the error that ends a command with one."""

from __future__ import annotations

from enum import IntEnum
from typing import IO, Any

import click

from controller.cli.output.screen import Screen, shorten_words
from controller.cli.output.suggested_command import current_invocation
from controller.formats.redact import redact_text


class Exit(IntEnum):
    """The exit codes of the program. 64, 65, 69 and 75 are those of BSD's ``sysexits.h``."""

    DONE = 0
    ERROR = 1
    CHANGES = 2
    BLOCKED = 3
    USAGE = 64
    NOT_COMPARED = 65
    UNREACHABLE = 69
    THROTTLED = 75
    INTERRUPTED = 130
    BROKEN_PIPE = 141
    TERMINATED = 143


EXIT_CODES = """\
Exit codes:
  0    success; with --dry-run: the plan was made
  1    a spec is invalid, or a fleet failed
  2    changes are pending (with --detailed-exitcode)
  3    pending changes are blocked by a lock, hold, guard or limit
       (with --detailed-exitcode)
  64   invalid usage
  69   the provider cannot be reached, or there is no credential
  75   throttled, or another process holds the lease: try again later
  130  interrupted (143 by SIGTERM)"""

SHORT_EXIT_CODES = "Exit codes: 0 success, 1 error, 64 usage, 69 unreachable, 75 try later."


class CommandError(click.ClickException):
    """Ends a command with a message, an optional hint, a command that helps, and an exit code."""

    def __init__(
        self, message: str, *, hint: str = "", command: str = "", code: Exit = Exit.ERROR
    ) -> None:
        super().__init__(message)
        self.hint = hint
        self.command = command
        self.code = code
        # The command has ended when the error is shown.
        self.invocation = current_invocation()

    def show(self, file: IO[Any] | None = None) -> None:
        """Print the message and the hint below it, wrapped at 80 columns. The command stays whole, so that it can be copied."""
        screen = Screen(invocation=self.invocation)
        first, *more = shorten_words(redact_text(self.message)).splitlines()
        lines = [screen.wrap(f"evenkeel: {first}", "  ", first="")]
        lines += [screen.wrap(line.strip(), "    ", first="  ") for line in more]
        if self.hint:
            lines.append(screen.wrap(shorten_words(redact_text(self.hint)), "  ", first="  "))
        if self.command:
            lines.append(f"    {redact_text(self.command)}")
        click.echo("\n".join(lines), err=file is None, file=file)
