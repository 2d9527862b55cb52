"""The program ``evenkeel``: runs a subcommand and turns its result or error into an exit code.

The module of a subcommand is imported only when it is used, so that ``--help`` and ``validate`` start fast. All
exceptions end here: users never see a traceback.
"""

from __future__ import annotations

import atexit
import contextlib
import gc
import io
import os
import signal
import sys
import traceback
from importlib import import_module
from importlib.metadata import version
from typing import TYPE_CHECKING, Any

import click

from controller.cli.command_table import COMMANDS, GROUPS
from controller.cli.output.exit_codes import EXIT_CODES, CommandError, Exit
from controller.cli.output.screen import shorten, shorten_words
from controller.cli.output.standard_output import (
    CommandGroup,
    flush_messages,
    flush_output,
    replace_closed_streams,
    write,
)
from controller.formats.redact import redact_text
lazy from controller.cli.config.apply import configure  # only with a config file

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from types import FrameType
    from typing import NoReturn


class Terminated(BaseException):
    """Raised on SIGTERM. Derives from BaseException like KeyboardInterrupt, so that no handler swallows it."""


class Program(CommandGroup):
    """A click group that imports its commands on use and turns errors into exit codes."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        """Return the names of the commands in the order of the help text."""
        del ctx
        return list(COMMANDS)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        """Import the module of a command; None for an unknown name."""
        del ctx
        if cmd_name not in COMMANDS:
            return None
        module = import_module(COMMANDS[cmd_name].module_name)
        found = module.commands[cmd_name] if hasattr(module, "commands") else module.command
        return found if isinstance(found, click.Command) else None

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the commands by group, without importing them."""
        del ctx
        width = max(map(len, COMMANDS))
        for title, entries in GROUPS.items():
            with formatter.section(title):
                formatter.write_dl([(one.name.ljust(width), one.summary) for one in entries])

    def main(self, *args: Any, **kwargs: Any) -> NoReturn:
        """Run the program and exit with its code. Takes the arguments of ``click.Group.main``."""
        kwargs.update(standalone_mode=False)
        kwargs.setdefault("prog_name", "evenkeel")
        run = super().main
        given = next(iter(args), None) or kwargs.get("args") or sys.argv[1:]
        code = exit_code_of(lambda: run(*args, **kwargs), given)
        flush_messages()
        sys.exit(code)


def exit_code_of(run: Callable[[], object], arguments: Sequence[str] = ()) -> int:
    """Run a command and return its exit code; an error is reported on stderr. It quotes the arguments in part."""
    try:
        returned = run()
        flush_output()
    except click.exceptions.Exit as ended:
        return ended.exit_code
    except click.ClickException as error:
        with contextlib.suppress(OSError):
            _show(error, arguments)
        return _code_of(error)
    except (click.Abort, KeyboardInterrupt, Terminated) as reason:
        return _stopped(reason)
    except Exception as error:  # noqa: BLE001 - users must never see a traceback
        _report(_shortened(_words_of(error), arguments))
        return Exit.ERROR
    return returned if isinstance(returned, int) else Exit.DONE


_SYSTEM_FILE = "/etc/evenkeel/config.yaml"
"""The same as in ``config_file``, which is imported only if there is a config file."""

_YOUNG_OBJECTS = 200_000
"""New objects between two garbage collections. With Python's 700, a short command collects hundreds of times and finds nothing."""

_HELP_COLUMNS = 80

_HELP = """Keep fleets of Azure VMs in the state that their YAML specs describe.

\b
Start in an empty directory, without an Azure account:
  evenkeel demo             # watch three simulated fleets
  evenkeel init             # write a first spec
  evenkeel explain EK0605   # look up the code of an error
"""


@click.command(
    "evenkeel",
    cls=Program,
    help=_HELP,
    epilog=f"\b\n{EXIT_CODES}",
    context_settings={"help_option_names": ["-h", "--help"], "max_content_width": _HELP_COLUMNS},
)
@click.option(
    "--version",
    is_flag=True,
    is_eager=True,
    expose_value=False,
    callback=lambda context, _, value: _version(context, requested=value),
    help="Show the version and exit.",
)
@click.option(
    "--config",
    "config_file",
    envvar="EVENKEEL_CONFIG",
    metavar="FILE",
    help="Config file with defaults for options; none: read no file. Default: /etc/evenkeel/config.yaml, if it exists.",
)
@click.pass_context
def cli(context: click.Context, config_file: str | None) -> None:
    """Read the config file before the command reads its options."""
    # Unlike the method of ``Path``, this is no error if the directory is closed to the user, as for a service.
    if config_file is not None or os.path.exists(_SYSTEM_FILE):  # noqa: PTH110
        configure(context, config_file)


def main() -> None:
    """Run the installed program."""
    gc.set_threshold(_YOUNG_OBJECTS)
    # Otherwise Python searches all objects for cycles several times while it exits.
    atexit.register(gc.freeze)
    # Otherwise pydantic reads the metadata of all installed packages, and shows specs to any plugin among them.
    os.environ.setdefault("PYDANTIC_DISABLE_PLUGINS", "__all__")
    signal.signal(signal.SIGTERM, _terminate)
    replace_closed_streams()
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(errors="backslashreplace")
    cli.main()


def _show(error: click.ClickException, arguments: Sequence[str]) -> None:
    if isinstance(error, CommandError):
        short = CommandError(
            _shortened(redact_text(error.message), arguments),
            hint=error.hint,
            command=error.command,
        )
        short.invocation = error.invocation
        short.show()
        return
    # Click repeats the arguments, which may contain a secret or fill pages.
    text = io.StringIO()
    error.show(text)
    shown = _shortened(redact_text(text.getvalue().rstrip("\n")), arguments)
    click.echo(shorten_words(shown), err=True)


def _shortened(message: str, arguments: Sequence[str]) -> str:
    """Shorten the arguments in a message. The value of an option can be a part of its argument."""
    for one in arguments:
        for value in (one, one.partition("=")[2]):
            for form in (value.strip(), value.strip().lower(), repr(value.strip())[1:-1]):
                message = message.replace(form, shorten(form)) if form else message
    return message


def _code_of(error: click.ClickException) -> int:
    if isinstance(error, CommandError):
        return error.code
    return Exit.USAGE if isinstance(error, click.UsageError) else Exit.ERROR


def _stopped(reason: BaseException) -> Exit:
    terminated = isinstance(reason, Terminated)
    _report(
        f"{'terminated' if terminated else 'interrupted'}. "
        "Changes that were already accepted continue; run the command again to see them."
    )
    return Exit.TERMINATED if terminated else Exit.INTERRUPTED


def _version(context: click.Context, *, requested: bool) -> None:
    if not requested:
        return
    write(f"evenkeel {version('evenkeel')}")
    context.exit()


def _terminate(_signal: int, _frame: FrameType | None) -> NoReturn:
    raise Terminated


def _report(sentence: str) -> None:
    with contextlib.suppress(OSError):
        click.echo(redact_text(f"evenkeel: {sentence}"), err=True)


def _words_of(error: Exception) -> str:
    """Describe an exception: a file that cannot be used, or else a bug, with its type and the line that raised it."""
    if isinstance(error, OSError) and error.filename is not None:
        return f"{os.fsdecode(error.filename)}: {error.strerror}"
    frames = traceback.extract_tb(error.__traceback__)
    place = f"{frames[-1].filename}:{frames[-1].lineno}" if frames else "an unknown place"
    where = place[place.rfind("controller/") :] if "controller/" in place else place
    return (
        f"internal error: {type(error).__name__} at {where}: {error}. "
        "Please report this line together with the command."
    )
