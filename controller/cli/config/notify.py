"""The section ``notify`` of the config file. Errors never quote a URL, which may be secret."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated

from pydantic import AfterValidator

from controller.cli.config.fields import (
    NAME,
    ConfigModel,
    FieldError,
    PrivateUrl,
    Text,
    Timeout,
    Variable,
    Words,
    check_selector,
    needs,
    validate,
)
from controller.core.acceptance.selector import parse_selector
from controller.core.status.alerts import Kind
from controller.engine.hooks.hook_definition import MAX_SECONDS, HookDefinition
from controller.engine.notifications.receiver import Format, Receiver
from controller.spec.error_codes import Code
from controller.spec.suggest import suggest_value
from controller.spec.yaml.nodes import MappingNode, Node, is_null
from controller.spec.yaml.source import Problem

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from controller.spec.diagnostic import Span

_EXAMPLE = "write `notify: {team: {format: Slack, urlEnv: SLACK_WEBHOOK}}`"


def _choice(text: str, allowed: list[str]) -> str:
    for choice in allowed:
        if choice.lower() == text.lower():
            return choice
    raise FieldError(f"cannot be `{text}`", Code.UNKNOWN_VALUE, suggest_value(text, allowed))


def _format(text: str) -> str:
    return _choice(text, [form.value for form in Format])


def _events(words: tuple[str, ...]) -> tuple[str, ...]:
    return tuple(_choice(word, [kind.value for kind in Kind]) for word in words)


class ReceiverSettings(ConfigModel):
    """A receiver has either `url` or `urlEnv`."""

    url: PrivateUrl = ""
    """Gets POST requests, without proxy and redirects. `http` is allowed for loopback only."""
    url_env: Variable = ""
    """Variable with the URL, which is often a secret."""
    format: Annotated[Text, AfterValidator(_format)] = Format.JSON
    """`Json`, `Slack` (incoming webhook), `Teams` (webhook of a workflow) or `PagerDuty` (Events API v2)."""
    events: Annotated[
        Words, needs("a list of texts", "write `[RolledBack, Stalled]`"), AfterValidator(_events)
    ] = ()
    """The events that it gets, such as `RolledBack` and `Stalled`. Absent: all."""
    selector: Annotated[Text, AfterValidator(check_selector)] = ""
    """Only fleets with these labels, as in `get -l`, and those whose labels are unknown because their spec was never valid."""
    timeout_seconds: Timeout = MAX_SECONDS
    """Time for one request."""
    token_file: Text = ""
    """File with a token: the integration key, which `PagerDuty` needs, or else sent as `Authorization: Bearer`."""
    token_env: Variable = ""
    """Variable with the token, in place of `tokenFile`."""
    ca_file: Text = ""
    """CA certificate of the server, in place of those of the system."""

    def to_receiver(self, directory: Path) -> Receiver:
        """Return the receiver. ``directory`` is that of the config file."""
        access = HookDefinition(
            url=self.url,
            timeout_seconds=self.timeout_seconds,
            directory=directory,
            token_file=self.token_file,
            token_env=self.token_env,
            ca_file=self.ca_file,
        )
        return Receiver(
            access,
            format=Format(self.format),
            url_env=self.url_env,
            events=frozenset(self.events) or None,
            selects=parse_selector(self.selector).matches if self.selector else None,
        )


def read_receivers(node: Node, directory: Path) -> tuple[dict[str, Receiver], list[Problem]]:
    """Return the valid receivers of the section, and the errors of the others. ``directory`` is that of the file."""
    if not isinstance(node, MappingNode):
        words = "`notify` needs a mapping from names to receivers"
        problem = Problem(Code.WRONG_TYPE, words, node.span, help=_EXAMPLE)
        return {}, [] if is_null(node) else [problem]
    receivers: dict[str, Receiver] = {}
    problems: list[Problem] = []
    for name, table in node.entries.items():
        receiver, found = _receiver(name, table, node.keys[name])
        problems += found
        if receiver and not found:
            receivers[name] = receiver.to_receiver(directory)
    return receivers, problems


def _receiver(name: str, table: Node, span: Span) -> tuple[ReceiverSettings | None, list[Problem]]:
    if not NAME.fullmatch(name):
        words = "the name of a receiver must have 1 to 63 letters, digits, `-` or `_`"
        return None, [Problem(Code.UNKNOWN_VALUE, words, span)]
    if not isinstance(table, MappingNode):
        words = f"receiver `{name}` needs a mapping of settings"
        return None, [Problem(Code.WRONG_TYPE, words, span, help=_EXAMPLE)]
    allowed = f"a receiver has {', '.join(ReceiverSettings.allowed_keys())}"
    receiver = validate(ReceiverSettings, table, f"of receiver `{name}`", allowed)
    if receiver.model is None:
        return None, receiver.problems
    return receiver.model, list(_incomplete(name, table, span, Format(receiver.model.format)))


def _incomplete(name: str, table: MappingNode, span: Span, form: Format) -> Iterator[Problem]:
    needed = {("url", "urlEnv"): True, ("tokenFile", "tokenEnv"): form is Format.PAGER_DUTY}
    for (key, other), is_needed in needed.items():
        if key in table.keys and other in table.keys:
            words = f"`{other}` cannot be combined with `{key}`"
            yield Problem(Code.FIELDS_EXCLUDE, words, table.keys[other])
        elif is_needed and not {key, other} & table.keys.keys():
            what = "" if key == "url" else " with the integration key"
            words = f"receiver `{name}` needs `{key}` or `{other}`{what}"
            yield Problem(Code.MISSING_FIELD, words, span)
