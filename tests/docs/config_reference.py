"""Builds ``docs/reference/config.md`` from the options and the models that read the config file."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from controller.cli.config.config_file import DEFINITIONS, type_of
from controller.cli.config.costs import BudgetSettings, PaidSettings
from controller.cli.config.hooks import HookSettings
from controller.cli.config.metrics import SOURCES, MetricSettings
from controller.cli.config.notify import ReceiverSettings
from controller.cli.config.settings import COMMAND_LINE_ONLY, settings_of
from controller.cli.config.waves import RollingLimit, WaveSettings
from controller.cli.main import cli
from controller.cli.options.durations import Seconds
from controller.spec.field_reference import default_words, properties, type_words
from controller.spec.schema import field_descriptions
from tests.docs.generated import table

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

    from controller.cli.config.fields import ConfigModel

_INTRODUCTION = """\
# Config file

Generated from the code by `make golden`; do not edit.

The config file has the operator's settings: defaults for the options of commands, and what specs may name but must not define. It is
`/etc/evenkeel/config.yaml`, or the file in `evenkeel --config FILE COMMAND` or `EVENKEEL_CONFIG`; `none` reads no file. Keep it where
authors of specs cannot write. For this reason, a file in the current directory is never read by default.

```yaml
provider: azure
specs: [/etc/evenkeel/specs]
reconcile: {timeout: 30m}
hooks:
  drain-jobs: {command: [/usr/local/bin/drain-jobs]}
metrics:
  queue: {file: /var/lib/metrics/queue.json}
notify:
  team: {format: Slack, urlEnv: SLACK_WEBHOOK}
waves:
  - {match: env=dev, bakeHours: 24}
  - {match: ""}
```

- Unknown keys and wrong types are errors. Numbers and flags are read as in a spec, so they can be quoted.
- The daemon reads the file when it starts. `evenkeel config view --origins` prints all settings and where they come from.
- Relative paths of hooks, metrics and receivers start in the directory of the file, those of options in the current directory.
- The name of a hook, metric or receiver has 1 to 63 letters, digits, `-` or `_`.
"""

_SECTIONS: dict[str, tuple[str, type[ConfigModel], str]] = {
    "hooks": (".NAME", HookSettings, "[Hooks](hooks.md)"),
    "metrics": (".NAME", MetricSettings, "[Metric sources](metric-sources.md)"),
    "notify": (".NAME", ReceiverSettings, "[Notifications](notifications.md)"),
    "waves": ("[]", WaveSettings, "[Rollouts](../concepts/rollouts.md)"),
    "maxFleetsRolling": ("", RollingLimit, "[Rollouts](../concepts/rollouts.md)"),
    "budgets": ("[]", BudgetSettings, "[Cost](../concepts/cost.md)"),
    "paid": ("[]", PaidSettings, "[Cost](../concepts/cost.md)"),
}
"""For each key that is no option: what follows it in a path, its model, and the page that explains it."""

_OPTIONS = """\
## Options

Each key is a long option of [commands](commands.md) in camelCase. At the top level it applies to all commands that have the option;
below the name of a command, such as `run:` or `audit: {{show: ...}}`, only to that one; `plan` has those of `reconcile`.
The command line overrides the option's variable, which overrides this file.
Options that decide about single VMs or edits have no key, among them
{only}.
"""

_HEAD = ("key", "type", "default", "meaning")
_MOST_COMMANDS = 6
"""More commands of one key are only counted."""


def config_reference() -> str:
    """Return the page: a table for each section, and one of all options."""
    assert _SECTIONS.keys() == set(DEFINITIONS)
    parts = [_INTRODUCTION.strip()]
    for key, (suffix, model, page) in _SECTIONS.items():
        parts += [f"## `{key}{suffix}`", f"{model.__doc__} See {page}.", _keys(model)]
        for source, own in SOURCES.items() if model is MetricSettings else ():
            parts += [f"### With `{source}`", str(own.__doc__), _keys(own, model.allowed_keys())]
    only = ", ".join(f"`{one}`" for one in COMMAND_LINE_ONLY.values())
    parts += [_OPTIONS.format(only=only).strip(), table((*_HEAD, "commands"), _option_rows())]
    return "\n\n".join(parts) + "\n"


def _keys(model: type[ConfigModel], without: Collection[str] = ()) -> str:
    schema, meanings = model.model_json_schema(), field_descriptions(model)
    rows = []
    for key, one in properties(schema).items():
        is_absent = key in DEFINITIONS or one.get("default") in ("", [])
        default = "*absent*" if is_absent else default_words(schema, key)
        if key not in without:
            rows.append((f"`{key}`", type_words(one, {}), default, meanings[key]))
    return table(_HEAD, rows)


def _option_rows() -> Iterator[tuple[str, ...]]:
    rows: dict[tuple[str, ...], list[str]] = {}
    for one in settings_of(cli):
        meaning, _, said = (one.option.help or "").partition(" Default: ")
        default = said.removesuffix(".") or _default(one.option)
        row = (f"`{one.key}`", _type(one.option), default, meaning)
        rows.setdefault(row, []).append(" ".join(one.path))
    for row, commands in sorted(rows.items()):
        named = ", ".join(commands[:_MOST_COMMANDS])
        yield (
            *row,
            named
            + f" and {len(commands) - _MOST_COMMANDS} more" * (len(commands) > _MOST_COMMANDS),
        )


def _type(option: click.Option) -> str:
    words = {bool: "`true`, `false`", int: "integer", float: "number", str: "string"}
    kind = words[type_of(option)[0]]
    if isinstance(option.type, click.Choice):
        kind = ", ".join(f"`{one}`" for one in option.type.choices)
    elif isinstance(option.type, Seconds):
        kind = "seconds, or a time such as `10m`"
    return f"list of {kind}" if option.multiple else kind


def _default(option: click.Option) -> str:
    value = option.to_info_dict()["default"]
    if option.is_flag:
        return f"`{str(bool(value)).lower()}`"
    return "*absent*" if value in (None, "", ()) else f"`{value}`"
