"""The settings of all commands under their names in the config file, with values and origins."""

from __future__ import annotations

import os
import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import click
from click.core import ParameterSource

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

COMMAND_LINE_ONLY = {
    "force": "--force",
    "deleteDataDisks": "--delete-data-disks",
    "eraseOsDisk": "--erase-os-disk",
    "cancel": "--cancel",
    "until": "--until",
    "pool": "--pool",
    "from": "--from",
    "failing": "--failing",
    "filename": "--filename",
}
"""Options that are no settings, by key. They decide about single VMs or edits, and no flag could switch such a default off."""

_NO_SETTINGS = frozenset(
    {("hold", "for"), ("quarantine", "for"), ("simulate", "base"), ("simulate", "rollout")}
)
"""The same, by command, where the key has another meaning in a config file."""

SAME_SETTINGS = {"plan": "reconcile"}
"""Commands that have the settings of another one. Otherwise a plan could be for other fleets than the change."""

_WITH_YES = frozenset({"scale", "selftest"})

_OF_ONE_FLEET = {
    "import": {
        "all",
        "name",
        "fromTerraform",
        "fromTemplate",
        "parameters",
        "location",
        "ignoreCapacity",
    },
    "init": {"name", "replicas", "location", "resourceGroup"},
}
"""The same, for options that say which fleet a command writes."""


@dataclass(frozen=True, slots=True)
class Setting:
    """One option of one command. ``path`` is the command, such as ``("audit", "show")``, ``key`` the name in a config file."""

    path: tuple[str, ...]
    key: str
    option: click.Option
    command: click.Command

    @property
    def name(self) -> str:
        """The name of the option's parameter in click."""
        return self.option.name or ""


@dataclass(frozen=True, slots=True)
class SettingValue:
    """The value of a setting and its origin: an environment variable, a line of the config file, or the default."""

    setting: Setting
    value: object
    origin: str


def settings_of(program: click.Group) -> tuple[Setting, ...]:
    """Return all settings in the order of the help texts."""
    return tuple(_below(program, click.Context(program), ()))


def setting_values(
    program: click.Group, defaults: Mapping[str, Any], places: Mapping[tuple[str, ...], str]
) -> tuple[SettingValue, ...]:
    """Return the value that each setting has if its command is run without options.

    ``defaults`` are the values of the config file in click's format, ``places`` their positions in the file.
    """
    return tuple(_value_of(one, defaults, places) for one in settings_of(program))


def key_of(option: click.Option) -> str:
    """Return the name of an option in a config file: ``logFormat`` for ``--log-format``."""
    long = max(option.opts, key=len).lstrip("-")
    return re.sub(r"-(\w)", lambda found: found[1].upper(), long)


def _below(group: click.Group, context: click.Context, path: tuple[str, ...]) -> Iterator[Setting]:
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        if isinstance(command, click.Group):
            yield from _below(command, context, (*path, name))
        elif command is not None and name not in SAME_SETTINGS:
            for option in command.params:
                if isinstance(option, click.Option) and _is_setting(name, key_of(option)):
                    yield Setting((*path, name), key_of(option), option, command)


def _is_setting(command: str, key: str) -> bool:
    # A confirmation is given for one action. Two commands had it as a setting in version 0.2.0.
    if key in _OF_ONE_FLEET.get(command, ()) or (key == "yes" and command not in _WITH_YES):
        return False
    return key not in COMMAND_LINE_ONLY and (command, key) not in _NO_SETTINGS


def _value_of(
    setting: Setting, defaults: Mapping[str, Any], places: Mapping[tuple[str, ...], str]
) -> SettingValue:
    found: Any = defaults
    for word in setting.path:
        found = found.get(word, {})
    context = click.Context(setting.command, default_map=found)
    value, source = setting.option.consume_value(context, {})
    if source is ParameterSource.ENVIRONMENT:
        return SettingValue(setting, value, f"environment {_variable(setting.option)}")
    if source is ParameterSource.DEFAULT_MAP:
        return SettingValue(
            setting, value, places.get((*setting.path, setting.name), "config file")
        )
    return SettingValue(setting, setting.option.get_default(context), "default")


def _variable(option: click.Option) -> str:
    names = [option.envvar] if isinstance(option.envvar, str) else list(option.envvar or ())
    return next((name for name in names if os.environ.get(name)), "")
