"""Writing to stdout, with exit codes for a closed pipe and a full disk."""

from __future__ import annotations

import os
import sys
from contextlib import contextmanager
from typing import TYPE_CHECKING

import click

from controller.cli.output.exit_codes import CommandError, Exit

if TYPE_CHECKING:
    from collections.abc import Iterator


def write(text: str) -> None:
    """Write a line to stdout as it is. Raises ``CommandError`` if that fails, for example because the disk is full.

    If the reader has closed the pipe, the command ends as by ``SIGPIPE``.
    """
    with _reporting_errors():
        click.echo(text, color=True)


def flush_output() -> None:
    """Write what is left in the buffer of stdout. Raises like ``write``."""
    with _reporting_errors():
        sys.stdout.flush()


def replace_closed_streams() -> None:
    """Discard the output to a stream that was closed at the start (``>&-``). Python has no object for it then."""
    if sys.stdout is None:
        sys.stdout = open(os.devnull, "w", encoding="utf-8")  # noqa: PTH123, SIM115 -- open until the end
    if sys.stderr is None:
        sys.stderr = open(os.devnull, "w", encoding="utf-8")  # noqa: PTH123, SIM115 -- as above


def flush_messages() -> None:
    """Write what is left for stderr, or else discard it: Python would replace the exit code with 120."""
    try:
        sys.stderr.flush()
    except OSError:
        _discard_output(2)


class HelpAsOutput(click.Command):
    """A command whose ``--help`` is written like all other output."""

    def get_help_option(self, ctx: click.Context) -> click.Option | None:
        """Return click's option."""
        option = super().get_help_option(ctx)
        if option is not None:
            option.callback = _write_help
        return option


class CommandGroup(HelpAsOutput, click.Group):
    """A group whose ``--help`` is written like all other output."""


def _write_help(context: click.Context, _option: click.Parameter, requested: bool) -> None:
    if requested and not context.resilient_parsing:
        write(context.get_help())
        context.exit()


@contextmanager
def _reporting_errors() -> Iterator[None]:
    try:
        yield
    except BrokenPipeError:
        # click would report an error, but a closed pipe is normal (`evenkeel get ... | head`).
        _discard_output()
        raise click.exceptions.Exit(Exit.BROKEN_PIPE) from None
    except OSError as error:
        _discard_output()
        reason = error.strerror or "unknown reason"
        raise CommandError(f"the output could not be written: {reason}") from error


def _discard_output(descriptor: int = 1) -> None:
    """Discard all further output. Otherwise the interpreter reports the same error again while shutting down."""
    os.dup2(os.open(os.devnull, os.O_WRONLY), descriptor)
