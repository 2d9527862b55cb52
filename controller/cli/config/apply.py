"""Applies the settings of a config file to the command that follows."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

import click

from controller.cli.config.config_file import NO_FILE, SYSTEM_FILE, read_config
from controller.cli.config.settings import SAME_SETTINGS
from controller.cli.output.diagnostics import render_text
from controller.cli.output.exit_codes import CommandError, Exit
from controller.formats.redact import redact_text

if TYPE_CHECKING:
    from controller.cli.config.config_file import Config


def configure(context: click.Context, named: str | None) -> None:
    """Use the settings of a config file as defaults of all commands. ``named`` None: the system's file.

    Raises ``CommandError`` if the file cannot be read or has any error. An unknown setting is an error too, because
    its author relies on it.
    """
    if named == NO_FILE:
        return
    path = Path(SYSTEM_FILE if named is None else named)
    config = _read(path, context)
    errors = [one for one in config.diagnostics if one.is_error]
    if errors:
        click.echo(redact_text(render_text(config.diagnostics)), err=True)
        raise CommandError(
            f"the config file {path} is invalid; nothing was done",
            hint="fix the errors above, or run without a config file: --config none",
            code=Exit.USAGE,
        )
    if named is None:
        click.echo(f"evenkeel: settings from {path}", err=True)
    borrowed = {name: config.defaults.get(other, {}) for name, other in SAME_SETTINGS.items()}
    context.default_map = config.defaults | borrowed
    context.meta["evenkeel.config"] = config
    context.meta["evenkeel.config_path"] = path


def _read(path: Path, context: click.Context) -> Config:
    program = context.command
    try:
        return read_config(path, program)  # type: ignore[arg-type]  # the program is a group
    except OSError as error:
        reason = error.strerror or "unknown reason"
        raise CommandError(
            f"the config file {path} cannot be read: {reason}",
            hint="choose another file with --config, or run without one: --config none",
            code=Exit.USAGE,
        ) from error
