"""The section ``hooks`` of the config file. Errors never quote a URL or an argument, which may be secret."""

from __future__ import annotations

import ipaddress
import re
from typing import TYPE_CHECKING, Any
from urllib.parse import urlsplit

import click

from controller.engine.services.hook_definition import MAX_SECONDS, HookDefinition
from controller.spec.diagnostics.codes import Code
from controller.spec.suggest import closest_field
from controller.spec.yaml.nodes import MappingNode, Node, ScalarNode, SequenceNode, is_null
from controller.spec.yaml.source import Problem

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from pathlib import Path

    from controller.spec.diagnostics.diagnostic import Span

KEY = "hooks"
MAX_QUIET_SECONDS = 3600

_NAME = re.compile(r"[A-Za-z0-9_-]{1,63}")
"""What specs accept as the name of a hook."""

_VARIABLE = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")
_SECTION = re.compile(rf"[\"']?{KEY}?[\"']?\s*:")
_URL_KEY = re.compile(r"\burl[\"']?\s*:")
_URL = re.compile(r"(\burl[\"']?\s*+:\s*+[\"']?+(?:\w++://)?+|://)([^\s\"']+)")


def configured_hooks() -> Mapping[str, HookDefinition]:
    """Return the hooks of the config file that the running command has read."""
    context = click.get_current_context(silent=True)
    config = context.meta.get("evenkeel.config") if context else None
    return {} if config is None else dict(config.hooks)


def read_hooks(node: Node, directory: Path) -> tuple[dict[str, HookDefinition], list[Problem]]:
    """Return the valid hooks of the section, and the errors of the others. ``directory`` is that of the file."""
    if not isinstance(node, MappingNode):
        words = "`hooks` needs a mapping from names to hooks"
        return {}, [] if is_null(node) else [Problem(Code.WRONG_TYPE, words, node.span)]
    hooks: dict[str, HookDefinition] = {}
    problems: list[Problem] = []
    for name, table in node.entries.items():
        values, found = _fields(name, table, node.keys[name])
        problems += found
        if not found:
            hooks[name] = HookDefinition(directory=directory, **values)
    return hooks, problems


def without_urls(lines: Sequence[str]) -> list[str]:
    """Mask the URLs of hooks in the lines that errors show, also if the file is not valid YAML."""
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


class _FieldError(Exception):
    """The value of a field is invalid. Its text is the message for the user."""

    def __init__(self, sentence: str, code: Code = Code.WRONG_TYPE, remedy: str = "") -> None:
        super().__init__(sentence)
        self.code = code
        self.remedy = remedy


def _fields(name: str, table: Node, span: Span) -> tuple[dict[str, Any], list[Problem]]:
    if not _NAME.fullmatch(name):
        words = "the name of a hook must have 1 to 63 letters, digits, `-` or `_`"
        return {}, [Problem(Code.HOOK, words, span)]
    needs = f"hook `{name}` needs `command` or `url`"
    if not isinstance(table, MappingNode):
        example = f"write `{name}: {{command: [/path/to/program]}}`"
        return {}, [Problem(Code.WRONG_TYPE, needs, span, help=example)]
    values: dict[str, Any] = {}
    problems = _conflicts(table)
    for key, node in table.entries.items():
        if key not in _FIELDS:
            meant = closest_field(key, tuple(_FIELDS))
            remedy = f"did you mean `{meant}`?" if meant else f"a hook has {', '.join(_FIELDS)}"
            words = f"unknown setting `{key}` of hook `{name}`"
            problems.append(Problem(Code.UNKNOWN_FIELD, words, table.keys[key], help=remedy))
            continue
        attribute, read = _FIELDS[key]
        try:
            values[attribute] = read(node)
        except _FieldError as error:
            problems.append(Problem(error.code, f"`{key}` {error}", node.span, help=error.remedy))
    if not problems and not {"command", "url"} & table.keys.keys():
        problems.append(Problem(Code.MISSING_FIELD, needs, span))
    return values, problems


def _conflicts(table: MappingNode) -> list[Problem]:
    return [
        Problem(Code.FIELDS_EXCLUDE, f"`{key}` cannot be combined with `{other}`", table.keys[key])
        for key, other in _EXCLUSIVE
        if key in table.keys and other in table.keys
    ]


def _text(node: Node) -> str:
    if not isinstance(node, ScalarNode) or not isinstance(node.value, str) or not node.value:
        raise _FieldError("needs a text")
    return node.value


def _words(node: Node, example: str) -> tuple[str, ...]:
    items = node.items if isinstance(node, SequenceNode) else []
    words = tuple(one.text for one in items if isinstance(one, ScalarNode) and "\0" not in one.text)
    if not words or not words[0] or len(words) < len(items):
        raise _FieldError("needs a list of texts", remedy=example)
    return words


def _command(node: Node) -> tuple[str, ...]:
    return _words(node, "no shell is used; write `[/path/to/program, argument]`")


def _variable(node: Node) -> str:
    if not _VARIABLE.fullmatch(_text(node)):
        raise _FieldError("needs the name of an environment variable, not its value")
    return _text(node)


def _variables(node: Node) -> tuple[str, ...]:
    names = _words(node, "write `[CONSUL_HTTP_ADDR]`")
    if not all(map(_VARIABLE.fullmatch, names)):
        raise _FieldError("needs the names of environment variables, without values")
    return names


def _seconds(least: int, most: int) -> Callable[[Node], int]:
    def read(node: Node) -> int:
        value = node.value if isinstance(node, ScalarNode) else None
        words = f"needs a whole number from {least} to {most}"
        if not isinstance(value, int) or isinstance(value, bool):
            raise _FieldError(words)
        if not least <= value <= most:
            raise _FieldError(words, Code.OUT_OF_RANGE)
        return value

    return read


def _url(node: Node) -> str:
    url = _text(node)
    invalid = _FieldError("needs a URL such as https://HOST/PATH", Code.UNKNOWN_VALUE)
    try:
        parts = urlsplit(url)
        is_valid = parts.scheme in {"http", "https"} and parts.hostname and parts.port != 0
    except ValueError:
        raise invalid from None
    if not is_valid or " " in url or not url.isprintable():
        raise invalid
    if "@" in parts.netloc:
        remedy = "send a token with `tokenFile` or `tokenEnv`"
        raise _FieldError("must not contain a user or password", Code.UNKNOWN_VALUE, remedy)
    if parts.scheme == "http" and not _is_loopback(parts.hostname or ""):
        remedy = "http is allowed only for localhost, 127.0.0.1 and [::1]"
        raise _FieldError("must use https", Code.UNKNOWN_VALUE, remedy)
    return url


def _is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


_FIELDS: dict[str, tuple[str, Callable[[Node], object]]] = {
    "command": ("command", _command),
    "url": ("url", _url),
    "timeoutSeconds": ("timeout_seconds", _seconds(1, MAX_SECONDS)),
    "quietSeconds": ("quiet_seconds", _seconds(0, MAX_QUIET_SECONDS)),
    "passEnv": ("pass_env", _variables),
    "tokenFile": ("token_file", _text),
    "tokenEnv": ("token_env", _variable),
    "caFile": ("ca_file", _text),
}
_EXCLUSIVE = (
    ("url", "command"),
    ("passEnv", "url"),
    ("tokenFile", "command"),
    ("tokenEnv", "command"),
    ("caFile", "command"),
    ("tokenEnv", "tokenFile"),
)
