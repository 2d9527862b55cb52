"""Commands that users can copy from messages: they find the same fleets as the command that prints them."""

from __future__ import annotations

import os
import shlex
from typing import TYPE_CHECKING, Any

import click
from click.core import ParameterSource

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

PROVIDER_OPTIONS = ("paths", "provider", "state", "scenario", "arm_url", "arm_ca")
"""Parameters that have no effect with a daemon. On the command line they override ``EVENKEEL_SERVER``."""

_ONLY_SIMULATED, _ONLY_AZURE = frozenset({"state", "scenario"}), frozenset({"arm_url", "arm_ca"})
_OF_CHANGES = ("lease", "lease_seconds", "state_dir", "audit", "allowed_groups")


def suggested_command(name: str, *arguments: str, options: Sequence[str] = ()) -> str:
    """Return a command that works in the user's shell, with the options that lead to the same fleets.

    These are the ones given to the running command, also by environment variables: they may be set for one command only.
    An argument that begins with a hyphen must be a path. ``options`` are those that the user should add.
    """
    words = [f"./{one}" if one.startswith("-") and one != "-" else one for one in arguments]
    context = click.get_current_context(silent=True)
    if context is None:
        return shell_command(name, *words, *options)
    file = context.find_root().params.get("config_file")
    config = _words("--config", file) if file else ()
    return shell_command(*config, name, *words, *_options(context, name), *options)


def shell_command(*words: str) -> str:
    """Return a command with the program's name, quoted for a shell."""
    return " ".join(["evenkeel", *map(_quoted, words)])


def daemon_in_use(context: click.Context) -> bool:
    """Whether the command queries a daemon: an address is given, and no option for the provider on the command line."""
    sources = {context.get_parameter_source(name) for name in PROVIDER_OPTIONS}
    return bool(context.params.get("server")) and ParameterSource.COMMANDLINE not in sources


def _options(context: click.Context, name: str) -> Iterator[str]:
    program = context.find_root()
    group = program.command
    command = group.get_command(program, name) if isinstance(group, click.Group) else None
    options = [one for one in command.params if isinstance(one, click.Option)] if command else []
    known = {one.name: max(one.opts, key=len) for one in options}
    for parameter in _relevant(context):
        if parameter in known and _is_given(context, name, parameter):
            yield from _words(known[parameter], context.params.get(parameter))


def _is_given(context: click.Context, name: str, parameter: str) -> bool:
    """Whether the command ``name`` would otherwise have another value of this parameter."""
    source = context.get_parameter_source(parameter)
    if source is not ParameterSource.DEFAULT_MAP:
        return source not in {None, ParameterSource.DEFAULT}
    of_both = (context.find_root().default_map or {}).get(name, {}), context.default_map or {}
    return len({repr(one.get(parameter)) for one in of_both}) > 1


def _relevant(context: click.Context) -> tuple[str, ...]:
    if daemon_in_use(context):
        return ("server",)
    provider = context.params.get("provider") or os.environ.get("EVENKEEL_PROVIDER")
    without = _ONLY_SIMULATED if provider == "azure" else _ONLY_AZURE
    return tuple(one for one in (*PROVIDER_OPTIONS, *_OF_CHANGES) if one not in without)


def _words(option: str, value: Any) -> Iterator[str]:
    for one in value if isinstance(value, (tuple, list)) else (value,):
        text = str(one)
        yield from [f"{option}={text}"] if text.startswith("-") else [option, text]


def _quoted(word: str) -> str:
    """Quote a word for a shell. Bytes that are not UTF-8 and control characters are escaped, as bash and zsh read them."""
    if word.isprintable():
        return shlex.quote(word)
    escaped = (
        one
        if one.isprintable() and one not in "'\\"
        else "".join(f"\\x{byte:02x}" for byte in os.fsencode(one))
        for one in word
    )
    return f"$'{''.join(escaped)}'"
