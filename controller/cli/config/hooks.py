"""The section ``hooks`` of the config file. Errors never quote a URL or an argument, which may be secret."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Annotated

from controller.cli.config.fields import (
    NAME,
    Command,
    ConfigModel,
    PrivateUrl,
    Text,
    Timeout,
    Variable,
    Variables,
    between,
    validate,
)
from controller.engine.hooks.hook_definition import MAX_SECONDS, HookDefinition
from controller.spec.error_codes import Code
from controller.spec.yaml.nodes import MappingNode, Node, is_null
from controller.spec.yaml.source import Problem

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from controller.spec.diagnostic import Span

KEY = "hooks"
MAX_QUIET_SECONDS = 3600

_SECTION = re.compile(r"[\"']?(?:hooks?|metrics?|notify|notifications?)[\"']?\s*:")
_URL_KEY = re.compile(r"\b(?:url|prometheus)[\"']?\s*:")
_URL = re.compile(r"(\b(?:url|prometheus)[\"']?\s*+:\s*+[\"']?+(?:\w++://)?+|://)([^\s\"']+)")
_EXCLUSIVE = (
    ("url", "command"),
    ("passEnv", "url"),
    ("tokenFile", "command"),
    ("tokenEnv", "command"),
    ("caFile", "command"),
    ("tokenEnv", "tokenFile"),
)


class HookSettings(ConfigModel):
    """A hook has either `command` or `url`."""

    command: Command = ()
    """Program and arguments. It runs without a shell, in the directory of the config file."""
    url: PrivateUrl = ""
    """Gets a POST request, without proxy and redirects. `http` is allowed for loopback only."""
    timeout_seconds: Timeout = MAX_SECONDS
    """Time for one call. Then a command is killed, with its process group."""
    quiet_seconds: Annotated[int, between(0, MAX_QUIET_SECONDS)] = 0
    """How long the hook must keep answering done before that counts."""
    pass_env: Variables = ()
    """Variables that the command gets besides `PATH`, `HOME`, `USER`, `LOGNAME`, `LANG`, `LC_ALL`, `TZ` and `TMPDIR`."""
    token_file: Text = ""
    """With `url`: file with a token, sent as `Authorization: Bearer`. It is read for each call."""
    token_env: Variable = ""
    """Variable with the token, in place of `tokenFile`."""
    ca_file: Text = ""
    """CA certificate of the server, in place of those of the system."""


def read_hooks(node: Node, directory: Path) -> tuple[dict[str, HookDefinition], list[Problem]]:
    """Return the valid hooks of the section, and the errors of the others. ``directory`` is that of the file."""
    if not isinstance(node, MappingNode):
        words = "`hooks` needs a mapping from names to hooks"
        return {}, [] if is_null(node) else [Problem(Code.WRONG_TYPE, words, node.span)]
    hooks: dict[str, HookDefinition] = {}
    problems: list[Problem] = []
    for name, table in node.entries.items():
        hook, found = _hook(name, table, node.keys[name])
        problems += found
        if hook and not found:
            # Both have the same fields.
            hooks[name] = HookDefinition(directory=directory, **hook.model_dump())
    return hooks, problems


def without_urls(lines: Sequence[str]) -> list[str]:
    """Mask the URLs of hooks and metrics in the lines that errors show, also if the file is not valid YAML."""
    masked, is_inside = [], False
    for line in lines:
        if line[:1] not in {"", " ", "\t", "#"}:
            is_inside = _SECTION.match(line) is not None
        is_secret = is_inside or _URL_KEY.search(line)
        masked.append(_URL.sub(_masked, line) if is_secret else line)
    return masked


def _masked(found: re.Match[str]) -> str:
    """Keep the length, so that positions remain right."""
    return found[1] + "*" * len(found[2])


def _hook(name: str, table: Node, span: Span) -> tuple[HookSettings | None, list[Problem]]:
    if not NAME.fullmatch(name):
        words = "the name of a hook must have 1 to 63 letters, digits, `-` or `_`"
        return None, [Problem(Code.HOOK, words, span)]
    needs = f"hook `{name}` needs `command` or `url`"
    if not isinstance(table, MappingNode):
        example = f"write `{name}: {{command: [/path/to/program]}}`"
        return None, [Problem(Code.WRONG_TYPE, needs, span, help=example)]
    allowed = f"a hook has {', '.join(HookSettings.allowed_keys())}"
    hook = validate(HookSettings, table, f"of hook `{name}`", allowed)
    problems = [*_conflicts(table), *hook.problems]
    if not problems and not {"command", "url"} & table.keys.keys():
        problems.append(Problem(Code.MISSING_FIELD, needs, span))
    return hook.model, problems


def _conflicts(table: MappingNode) -> list[Problem]:
    return [
        Problem(Code.FIELDS_EXCLUDE, f"`{key}` cannot be combined with `{other}`", table.keys[key])
        for key, other in _EXCLUSIVE
        if key in table.keys and other in table.keys
    ]
