"""How the user has called the running command, so that suggested commands find the same fleets."""

from __future__ import annotations

import os
from functools import partial
from typing import TYPE_CHECKING

import click
from click.core import ParameterSource

from controller.core.model.suggestions import Invocation

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

SPEC_ARGUMENTS = "path_arguments"
"""The parameter of a command that takes the paths of ``--specs`` as arguments, too."""

HIDDEN_VALUES = "evenkeel.hidden_values"
"""The key in ``Context.meta`` for the values of options that are not passed to the command."""

PROVIDER_OPTIONS = ("paths", "provider", "state", "scenario", "arm_url", "arm_ca")
"""Parameters that have no effect with a daemon. On the command line they override ``EVENKEEL_SERVER``."""

_ONLY_SIMULATED, _ONLY_AZURE = frozenset({"state", "scenario"}), frozenset({"arm_url", "arm_ca"})
_OF_CHANGES = ("lease", "lease_seconds", "state_dir", "audit", "allowed_groups", "prices")
_OF_DAEMON = ("server", "token_file", "insecure_http")


def suggested_command(name: str, *arguments: str, options: Sequence[str] = ()) -> str:
    """Return a whole command for a line of its own. An argument that begins with a hyphen must be a path."""
    words = [f"./{one}" if one.startswith("-") and one != "-" else one for one in arguments]
    return current_invocation().command(name, *words, options=options)


def current_invocation() -> Invocation:
    """Return the options of the running command, also those from variables: they may be set for one command only."""
    context = click.get_current_context(silent=True)
    if context is None:
        return Invocation()
    program = context.find_root()
    accepted, config = partial(accepted_options, program), program.params.get("config_file") or ""
    if daemon_in_use(context):
        return Invocation(accepted, config, server=_given(context, _OF_DAEMON))
    provider = context.params.get("provider") or os.environ.get("EVENKEEL_PROVIDER")
    without = _ONLY_SIMULATED if provider == "azure" else _ONLY_AZURE
    relevant = (one for one in (*PROVIDER_OPTIONS, *_OF_CHANGES) if one not in without)
    return Invocation(accepted, config, _given(context, relevant))


def daemon_in_use(context: click.Context) -> bool:
    """Whether the command queries a daemon: an address is given, and no option for the provider on the command line."""
    sources = {context.get_parameter_source(name) for name in PROVIDER_OPTIONS}
    return bool(context.params.get("server")) and ParameterSource.COMMANDLINE not in sources


def accepted_options(program: click.Context, words: Sequence[str]) -> set[str]:
    """Return the options that can be added to the command with these words."""
    command, rest = program.command, list(words)
    while isinstance(command, click.Group):
        found = command.get_command(program, rest.pop(0)) if rest else None
        if found is None:
            return set()
        command = found
    options = {name for one in command.params for name in one.opts}
    has_paths = SPEC_ARGUMENTS in options and rest and not rest[0].startswith("--")
    return options - {"--specs"} if has_paths else options


def _given(context: click.Context, parameters: Iterable[str]) -> dict[str, list[str]]:
    options = {one.name: one for one in context.command.params if isinstance(one, click.Option)}
    found = {}
    for name in parameters:
        value = context.params.get(name, context.meta.get(HIDDEN_VALUES, {}).get(name))
        if name in options and value not in (None, False) and _is_own(context, name):
            values = value if isinstance(value, (tuple, list)) else (value,)
            found[max(options[name].opts, key=len)] = [
                "" if one is True else str(one) for one in values
            ]
    return found


def _is_own(context: click.Context, parameter: str) -> bool:
    """Whether other commands may have another value of a parameter. The config file can have one for each command."""
    source = context.get_parameter_source(parameter)
    if source is not ParameterSource.DEFAULT_MAP:
        return source not in {None, ParameterSource.DEFAULT}
    tables = (context.find_root().default_map or {}).values()
    others = [one for one in tables if one is not context.default_map and parameter in one]
    value = (context.default_map or {})[parameter]
    return not others or any(one[parameter] != value for one in others)
