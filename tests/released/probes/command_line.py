"""Commands, options, environment variables and the config file."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any

import click

from controller.cli.main import cli
from tests.cli.command_line import Shell
from tests.released.json_types import types_of
from tests.released.running import read_json

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path


def commands(_release: Path) -> dict[str, Any]:
    """Every command with its arguments, options and choices."""
    return {context.command_path: _command(context) for context in command_tree()}


def command_tree(parent: click.Context | None = None) -> Iterator[click.Context]:
    """Yield each command of the program in a context of its own, groups before their commands."""
    context = parent or click.Context(cli, info_name="evenkeel", **cli.context_settings)
    yield context
    if isinstance(context.command, click.Group):
        for name in context.command.list_commands(context):
            command = context.command.get_command(context, name)
            assert command is not None
            yield from command_tree(click.Context(command, context, name))


def _command(context: click.Context) -> dict[str, Any]:
    parameters = context.command.get_params(context)
    arguments = [one for one in parameters if isinstance(one, click.Argument)]
    options = [one for one in parameters if isinstance(one, click.Option)]
    return {
        "arguments": {
            f"{place}": {"value": _value(one), "several": one.nargs == -1}
            for place, one in enumerate(arguments, start=1)
        },
        "options": {
            name: {"value": _value(one), "several": one.multiple or one.count}
            for one in options
            for name in one.opts
        },
        "required": {"at most": sorted(one.opts[-1] for one in parameters if one.required)},
    }


def _value(parameter: click.Parameter) -> str | dict[str, list[str]]:
    if isinstance(parameter, click.Option) and (parameter.is_flag or parameter.count):
        return "none"
    if isinstance(parameter.type, click.Choice):
        return {"at least": sorted(map(str, parameter.type.choices))}
    return "any"


def default_settings(release: Path) -> dict[str, Any]:
    """Every setting and its default."""
    settings = read_json(Shell(release), "config", "view")["settings"]
    return {f"{one['command']}.{one['setting']}": one["value"] for one in settings}


def config_file(release: Path) -> dict[str, Any]:
    """Read a config file that has every key."""
    viewed = read_json(Shell(release / "stored"), "--config", "config.yaml", "config", "view")
    return {
        "settings": {
            f"{row['command']}.{row['setting']}": [row["value"], row["origin"].partition(":")[0]]
            for row in viewed["settings"]
        },
        "definitions": {
            section: {entry[key]: entry for entry in viewed.get(section, [])}
            for section, key in _DEFINITIONS.items()
        },
        "order of waves": [wave["match"] for wave in viewed.get("waves", [])],
        "maxFleetsRolling": viewed.get("maxFleetsRolling"),
        "document": types_of(viewed),
    }


_DEFINITIONS = {
    "hooks": "name",
    "metrics": "name",
    "notify": "name",
    "waves": "match",
    "budgets": "match",
    "paid": "size",
}
"""The lists of a config file that are not options, and the key that tells their entries apart."""


def environment_variables(release: Path) -> dict[str, Any]:
    """Set every variable, and see which of them settings come from."""
    variables = json.loads((release / "surface.json").read_text())["variables"]
    ran = Shell(release).run("config", "view", "-o", "json", env=variables)
    origins = {one["origin"] for one in ran.document["settings"]}
    return {"used": {"at least": sorted(one for one in origins if one.startswith("environment"))}}
