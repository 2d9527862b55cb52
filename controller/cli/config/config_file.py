"""The config file: defaults for command-line options, parsed as strictly as specs.

Keys are the long options in camelCase. A key at the top level applies to all commands that have the option; a key below
the name of a command applies to that command and overrides the top level. Unknown keys and wrong types are errors.
The keys ``hooks`` and ``metrics`` are no options: they define what specs can name. ``notify`` defines receivers.
``waves`` and ``maxFleetsRolling`` order the rollouts of fleets. ``budgets`` and ``paid`` concern their cost.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

import click

from controller.cli.config import hooks as config_hooks
from controller.cli.config.costs import read_costs
from controller.cli.config.fields import FieldError
from controller.cli.config.metrics import read_metrics
from controller.cli.config.notify import read_receivers
from controller.cli.config.settings import COMMAND_LINE_ONLY, Setting, key_of, settings_of
from controller.cli.config.waves import read_policy
from controller.cli.options.durations import Seconds, has_unit
from controller.core.model.suggestions import shell_command
from controller.spec.diagnostic import Diagnostic, Span, sort_diagnostics
from controller.spec.error_codes import Code
from controller.spec.suggest import closest_field, describe_value, suggest_value
from controller.spec.yaml.nodes import MappingNode, Node, ScalarNode, SequenceNode
from controller.spec.yaml.secrets import SpecLines
from controller.spec.yaml.source import Problem, to_diagnostic
from controller.spec.yaml.spelling import spelled_as
from controller.spec.yaml.syntax import compose
from controller.spec.yaml.text import MAX_BYTES, decode, forbidden_characters, split_lines
from providers.encodings import read_limited

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from controller.core.cost.policy import CostPolicy
    from controller.core.model.waves import Policy
    from controller.engine.hooks.hook_definition import HookDefinition
    from controller.engine.metric_sources.definition import MetricDefinition
    from controller.engine.notifications.receiver import Receiver

SYSTEM_FILE = "/etc/evenkeel/config.yaml"
"""The only config file that is read by default. Only root can write it.

A file in the current directory is never read by default: it may come from a repository of specs that others can write
to, and must not choose the provider or the identity, or define hooks and metrics.
"""

NO_FILE = "none"
METRICS, NOTIFY = "metrics", "notify"
_WAVES = ("waves", "maxFleetsRolling")
_COSTS = ("budgets", "paid")
DEFINITIONS = (*_WAVES, *_COSTS, config_hooks.KEY, METRICS, NOTIFY)


@dataclass(slots=True)
class Config:
    """The content of a config file.

    ``defaults`` has the values by command and option, in click's format. ``places`` has their positions in the file.
    ``metrics`` is None if the file has no such section.
    """

    defaults: dict[str, Any] = field(default_factory=dict)
    places: dict[tuple[str, ...], str] = field(default_factory=dict)
    diagnostics: tuple[Diagnostic, ...] = ()
    hooks: dict[str, HookDefinition] = field(default_factory=dict)
    metrics: dict[str, MetricDefinition] | None = None
    receivers: dict[str, Receiver] = field(default_factory=dict)
    waves: Policy | None = None
    costs: CostPolicy | None = None


def read_config(path: Path, program: click.Group) -> Config:
    """Read a config file. Raises OSError; errors in its content are in ``diagnostics``."""
    text = decode(read_limited(path, MAX_BYTES))
    if isinstance(text, Problem):
        return Config(diagnostics=(to_diagnostic(text, str(path), SpecLines()),))
    lines = split_lines(text)
    composed = compose(text)
    reader = _Reader(path, settings_of(program))
    reader.problems += [*forbidden_characters(lines), *composed.problems]
    if len(composed.documents) > 1:
        line = composed.documents[1].line
        words = "a config file must have exactly one document"
        reader.problems.append(Problem(Code.TOO_MANY_DOCUMENTS, words, Span(line, 1, 2)))
    elif composed.documents and composed.documents[0].root is not None:
        reader.read(composed.documents[0].root)
    spec_lines = SpecLines(config_hooks.without_urls(lines))
    diagnostics = sort_diagnostics(
        to_diagnostic(one, str(path), spec_lines) for one in reader.problems
    )
    return Config(
        reader.defaults,
        reader.places,
        diagnostics,
        reader.hooks,
        reader.metrics,
        reader.receivers,
        reader.waves,
        reader.costs,
    )


class _Reader:
    """Reads the mapping of a config file."""

    def __init__(self, file: Path, settings: Sequence[Setting]) -> None:
        self.defaults: dict[str, Any] = {}
        self.places: dict[tuple[str, ...], str] = {}
        self.problems: list[Problem] = []
        self.hooks: dict[str, HookDefinition] = {}
        self.metrics: dict[str, MetricDefinition] | None = None
        self.receivers: dict[str, Receiver] = {}
        self.waves: Policy | None = None
        self.costs: CostPolicy | None = None
        self._file = file
        self._settings = settings
        self._commands = {one.path for one in settings}

    def read(self, root: Node) -> None:
        """Read the whole mapping. Sections of commands come last, so that they override the top level."""
        if isinstance(root, ScalarNode) and root.value is None:
            return
        if not isinstance(root, MappingNode):
            self._report(Code.WRONG_TYPE, root, f"expected a mapping, found {describe_value(root)}")
            return
        own: list[tuple[tuple[str, ...], MappingNode]] = []
        for key, node in root.entries.items():
            known = [one for one in self._settings if one.key == key]
            if key in DEFINITIONS:
                self._definitions(key, node)
            elif known and not isinstance(node, MappingNode):
                self._take(known, node)
            elif any(path[0] == key for path in self._commands):
                own += self._sections((key,), node)
            else:
                self._unknown(root, key, ())
        for path, table in own:
            self._section(path, table)

    def _definitions(self, key: str, node: Node) -> None:
        directory = self._file.absolute().parent
        if key == METRICS:
            self.metrics, problems = read_metrics(node, directory)
        elif key in _WAVES:
            self.waves, problems = read_policy(key, node, self.waves)
        elif key in _COSTS:
            self.costs, problems = read_costs(key, node, self.costs)
        elif key == NOTIFY:
            self.receivers, problems = read_receivers(node, directory)
        else:
            self.hooks, problems = config_hooks.read_hooks(node, directory)
        self.problems += problems

    def _sections(
        self, path: tuple[str, ...], node: Node
    ) -> list[tuple[tuple[str, ...], MappingNode]]:
        if not isinstance(node, MappingNode):
            words = f"`{' '.join(path)}` is a command and needs a mapping of settings"
            self._report(Code.WRONG_TYPE, node, words)
            return []
        if path in self._commands:
            return [(path, node)]
        return [
            section
            for key, inner in node.entries.items()
            for section in self._subsections(path, node, key, inner)
        ]

    def _subsections(
        self, path: tuple[str, ...], table: MappingNode, key: str, node: Node
    ) -> list[tuple[tuple[str, ...], MappingNode]]:
        if any(one[: len(path) + 1] == (*path, key) for one in self._commands):
            return self._sections((*path, key), node)
        self._unknown(table, key, path)
        return []

    def _section(self, path: tuple[str, ...], table: MappingNode) -> None:
        for key, node in table.entries.items():
            known = [one for one in self._settings if one.path == path and one.key == key]
            if known:
                self._take(known, node)
            else:
                self._unknown(table, key, path)

    def _take(self, settings: Sequence[Setting], node: Node) -> None:
        """Set a value for every command with this option. Each error is reported once."""
        reported: set[str] = set()
        for setting in settings:
            try:
                value = _value(setting.option, node)
            except FieldError as error:
                if str(error) not in reported:
                    self._report(error.code, node, str(error), help_line=error.remedy)
                reported.add(str(error))
                continue
            if value == "":  # like an empty environment variable, it is not set
                continue
            table = self.defaults
            for word in setting.path:
                table = table.setdefault(word, {})
            table[setting.name] = value
            place = f"{self._file}:{node.span.line}:{node.span.column}"
            self.places[*setting.path, setting.name] = place

    def _unknown(self, table: MappingNode, key: str, path: tuple[str, ...]) -> None:
        if path:
            known = [one.key for one in self._settings if one.path == path]
            known += [one[len(path)] for one in self._commands if one[: len(path)] == path != one]
        else:
            known = [one.key for one in self._settings] + [one[0] for one in self._commands]
            known += DEFINITIONS
        names = tuple(dict.fromkeys(known))
        meant = closest_field(key, names)
        remedy = (
            f"did you mean `{meant}`?"
            if meant
            else f"`{shell_command('--config', NO_FILE, 'config', 'view')}` lists all settings"
        )
        if key in DEFINITIONS:
            remedy = f"{key} apply to all commands: move them to the top level"
        if key in {NOTIFY, *_WAVES, *_COSTS}:
            remedy = f"move `{key}` to the top level"
        if key in COMMAND_LINE_ONLY:
            remedy = f"pass {COMMAND_LINE_ONLY[key]} on the command line"
        of = f" of `{' '.join(path)}`" if path else ""
        self.problems.append(
            Problem(
                Code.UNKNOWN_FIELD, f"unknown setting `{key}`{of}", table.keys[key], help=remedy
            )
        )

    def _report(self, code: Code, node: Node, message: str, *, help_line: str = "") -> None:
        self.problems.append(Problem(code, message, node.span, help=help_line))


def _value(option: click.Option, node: Node) -> object:
    """Return the value in click's format. Raises ``FieldError``."""
    if option.multiple:
        if not isinstance(node, SequenceNode):
            raise FieldError(f"expected a list, found {describe_value(node)}")
        return [_single(option, item) for item in node.items]
    return _single(option, node)


def _single(option: click.Option, node: Node) -> object:
    if not isinstance(node, ScalarNode) or node.value is None:
        raise FieldError(f"expected one value, found {describe_value(node)}")
    is_duration = isinstance(option.type, Seconds) and has_unit(node.text)
    wanted, words = type_of(option)
    value = node.value if is_duration else spelled_as(wanted, node, key_of(option))
    if value is None:
        quote = f'quote it: `"{node.text}"`' if wanted is str else ""
        raise FieldError(f"expected {words}, found {describe_value(node)}", remedy=quote)
    if isinstance(option.type, click.Choice):
        allowed = [str(one) for one in option.type.choices]
        if value not in allowed:
            remedy = suggest_value(node.text, allowed)
            raise FieldError(f"`{node.text}` is not an allowed value", Code.UNKNOWN_VALUE, remedy)
    try:
        option.type.convert(value, option, None)
    except click.BadParameter as error:
        raise FieldError(error.message, Code.OUT_OF_RANGE) from error
    return value


def type_of(option: click.Option) -> tuple[type, str]:
    """Return the type that the values of an option have in the file, and its name for people."""
    if option.is_flag:
        return bool, "`true` or `false`"
    if option.count or isinstance(option.type, click.types.IntParamType):
        return int, "a whole number"
    if isinstance(option.type, click.types.FloatParamType):
        return float, "a number"
    return str, "text"
