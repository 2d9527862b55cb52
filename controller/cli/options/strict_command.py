"""The class of all commands: rejects arguments and variables that would silently mean something else."""

from __future__ import annotations

import os
import re
import unicodedata
from contextlib import suppress
from itertools import chain, pairwise, takewhile
from pathlib import Path
from typing import TYPE_CHECKING

import click
from click.core import ParameterSource

from controller.cli.config.settings import settings_of
from controller.cli.options.definitions import DEFAULT_SPECS
from controller.cli.output.standard_output import HelpAsOutput
from controller.cli.output.suggested_command import SPEC_ARGUMENTS

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

_MAY_BE_EMPTY = frozenset({"query", "selector", "sort_by", "tokens", "types"})
"""Parameters whose empty value selects everything or approves nothing."""
_SPECS = "paths"
_ORIGINS: dict[ParameterSource | None, str] = {
    ParameterSource.ENVIRONMENT: "EVENKEEL_SPECS",
    ParameterSource.DEFAULT_MAP: "the config file",
}
_FLEET = re.compile(rb"""^kind:\s*["']?Fleet\b""", re.MULTILINE)

_LONG_OPTION = re.compile(r"--[a-z][a-z-]*")

_PREFIX, _DRY, _DRY_RUN = "EVENKEEL", "DRY", "EVENKEELDRYRUN"
"""However it is spelled, a variable such as ``EVENKEEL_DRY`` or ``EVENKEEL_RECONCILE_DRY_RUN`` asks for no changes."""

_OF_KUBERNETES = re.compile(
    r"\w+_(?:SERVICE_HOST|SERVICE_PORT(?:_\w+)?|PORT(?:_\d+_\w+)?)", re.ASCII
)
"""Variables that Kubernetes sets for a Service, here one whose name begins with ``evenkeel``."""


class StrictCommand(HelpAsOutput):
    """A command that accepts neither an empty path or name, nor a misspelt ``EVENKEEL_`` variable.

    An empty path is the current directory to the system, and a variable that is not known has no effect. ``"$DIR/"``
    with an empty variable is the whole file system. An option that is read as a value or a path has no effect either,
    and may be ``--dry-run``.
    """

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Parse the arguments. Raises ``click.UsageError``."""
        if not ctx.resilient_parsing:
            self._check_missing_values(ctx, args)
            self._check_empty(ctx, args)
        rest = super().parse_args(ctx, list(args))
        if not ctx.resilient_parsing:
            _check_variables(ctx)
            _check_swallowed_path(ctx, args)
            _join_paths(ctx)
            _check_paths(ctx)
        return rest

    def _check_missing_values(self, ctx: click.Context, args: list[str]) -> None:
        """Reject what is left of ``--approve $TOKEN --dry-run`` if the variable is not set."""
        takes_value = {
            name: not (one.is_flag or one.count)
            for one in self.get_params(ctx)
            if isinstance(one, click.Option)
            for name in one.opts
        }
        for option, value in pairwise(takewhile(lambda one: one != "--", args)):
            name = value.partition("=")[0]
            if takes_value.get(option) and (name in takes_value or _LONG_OPTION.fullmatch(name)):
                raise click.UsageError(
                    f"{option} has no value before {name}. Is a variable in the command not set?",
                    ctx,
                )

    def _check_empty(self, ctx: click.Context, args: list[str]) -> None:
        if not any(one.endswith("=") or not one for one in args):
            return
        # The converted values no longer show it: an empty path is converted to a dot.
        given, _, _ = self.make_parser(ctx).parse_args(args=list(args))
        for parameter in self.params:
            value = given.get(parameter.name or "")
            values = value if isinstance(value, (list, tuple)) else (value,)
            if "" in values and parameter.name not in _MAY_BE_EMPTY:
                raise click.UsageError(
                    f"{_name_of(parameter)} is empty. Is a variable in the command not set?", ctx
                )


def _check_swallowed_path(ctx: click.Context, args: list[str]) -> None:
    """Reject what is left of ``--approve $TOKEN staging/`` if the variable is not set: it would use other specs."""
    is_named = ctx.get_parameter_source(_SPECS) is ParameterSource.COMMANDLINE
    if ctx.params.get(SPEC_ARGUMENTS) != () or is_named:
        return
    for option, value in pairwise(args):
        if option.startswith("-") and _has_fleets(Path(value)):
            raise click.UsageError(
                f"{value} has specs, but is the value of {option}. Is a variable in the command not set? "
                "If that is meant, name your specs as PATH",
                ctx,
            )


def _has_fleets(path: Path) -> bool:
    """Whether a path is a spec, or a directory with one near its top."""
    with suppress(OSError, ValueError):
        below = chain(path.glob("*.y*ml"), path.glob("[!.]*/*.y*ml"))
        files = (one for one in chain([path], below) if one.suffix in {".yaml", ".yml"})
        return any(one.is_file() and _FLEET.search(one.read_bytes()) for one in files)
    return False


def _join_paths(ctx: click.Context) -> None:
    """Treat paths that are given as arguments like ``--specs`` on the command line."""
    if SPEC_ARGUMENTS not in ctx.params:
        return
    arguments, source = ctx.params.pop(SPEC_ARGUMENTS), ctx.get_parameter_source(_SPECS)
    if arguments:
        options = ctx.params[_SPECS] if source is ParameterSource.COMMANDLINE else ()
        ctx.params[_SPECS] = (*arguments, *options)
        ctx.set_parameter_source(_SPECS, ParameterSource.COMMANDLINE)
    elif source is ParameterSource.DEFAULT and not os.path.lexists(DEFAULT_SPECS.rstrip("/")):
        raise click.UsageError(
            f"there is no {DEFAULT_SPECS} here. Name your specs as PATH, with --specs or in EVENKEEL_SPECS",
            ctx,
        )


def _check_paths(ctx: click.Context) -> None:
    """Reject a path that is empty or a damaged option, also in a variable or the config file.

    A path that is only missing does not stop the fleets of the others.
    """
    if _SPECS not in ctx.params:
        return
    origin = _ORIGINS.get(ctx.get_parameter_source(_SPECS), "the command")
    # With a daemon, a command needs no specs.
    for path in map(str, ctx.params[_SPECS] or [""] * ("server" not in ctx.params)):
        word = path.strip()
        if not path.strip("/"):
            what = "the whole file system" if path else "empty"
            raise click.UsageError(
                f"a path of specs in {origin} is {what}. Is a variable not set?", ctx
            )
        has_dash = len(word) > 1 and (
            unicodedata.category(word[0]) == "Pd" or word[0] == "\N{MINUS SIGN}"
        )
        if (has_dash or _PREFIX + _letters(word) == _DRY_RUN) and not os.path.lexists(path):
            raise click.UsageError(
                f"{path!r} is neither a path nor an option. Type options with two plain hyphens, "
                "and before any --",
                ctx,
            )


def _name_of(parameter: click.Parameter) -> str:
    if isinstance(parameter, click.Option):
        return f"the value of {max(parameter.opts, key=len)}"
    return f"an argument ({parameter.human_readable_name.strip('[].')})"


def _check_variables(ctx: click.Context) -> None:
    """Raise a usage error if the name of an environment variable is almost that of a setting of this command."""
    root = ctx.find_root().command
    known = set(_variables([*root.params, *ctx.command.params]))
    by_letters = {_letters(name): name for name in known}
    for name in os.environ:
        if name in known or _OF_KUBERNETES.fullmatch(name):
            continue
        meant = _closest(_letters(name), by_letters)
        if not meant:
            continue
        # It may be the setting of another command. All are imported only here, because that takes a moment.
        if isinstance(root, click.Group) and name not in _variables(
            one.option for one in settings_of(root)
        ):
            raise click.UsageError(
                f"unknown environment variable {name}; did you mean {meant}?", ctx
            )


def _variables(parameters: Iterable[click.Parameter]) -> Iterator[str]:
    for one in parameters:
        yield from [one.envvar] if isinstance(one.envvar, str) else one.envvar or ()


def _letters(name: str) -> str:
    return "".join(filter(str.isalnum, name)).upper()


def _closest(letters: str, known: dict[str, str]) -> str:
    if letters in known:
        return known[letters]
    if letters.startswith(_PREFIX) and _DRY in letters and _DRY_RUN in known:
        return known[_DRY_RUN]
    near = (name for one, name in known.items() if _is_one_typo(letters, one))
    return next(near, "")


def _is_one_typo(one: str, other: str) -> bool:
    """Whether two words differ by one letter, or by two letters in the wrong order."""
    if abs(len(one) - len(other)) > 1:
        return False
    while one and other and one[0] == other[0]:
        one, other = one[1:], other[1:]
    while one and other and one[-1] == other[-1]:
        one, other = one[:-1], other[:-1]
    return max(len(one), len(other)) <= 1 or (len(one) == 2 and one == other[::-1])
