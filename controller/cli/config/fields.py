"""The base of the config file's models, their common fields, and the positions of their errors.

Errors never quote a URL or an argument, which may be secret.
"""

from __future__ import annotations

import ipaddress
import re
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Annotated
from urllib.parse import urlsplit

from pydantic import (
    AfterValidator,
    BaseModel,
    ConfigDict,
    Field,
    GetPydanticSchema,
    ValidationError,
    WrapValidator,
)
from pydantic.alias_generators import to_camel

from controller.core.acceptance.selector import parse_selector
from controller.engine.hooks.hook_definition import MAX_SECONDS
from controller.spec.error_codes import Code
from controller.spec.suggest import closest_field
from controller.spec.yaml.nodes import MappingNode, Node, ScalarNode, SequenceNode
from controller.spec.yaml.source import Problem
from controller.spec.yaml.spelling import spelled_as

if TYPE_CHECKING:
    from pydantic import ValidatorFunctionWrapHandler

NAME = re.compile(r"[A-Za-z0-9_-]{1,63}")
"""The name of a hook, a metric or a receiver."""

_VARIABLE = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")
_RANGE_ERRORS = frozenset({"greater_than", "greater_than_equal", "less_than_equal"})


class ConfigModel(BaseModel):
    """A mapping in the config file. A key without a value is an error, unlike in a spec.

    The type of each field must have a ``needs``, which gives its errors their words.
    """

    model_config = ConfigDict(
        frozen=True,
        strict=True,
        extra="forbid",
        alias_generator=to_camel,
        defer_build=True,
        hide_input_in_errors=True,
    )

    @classmethod
    def allowed_keys(cls) -> tuple[str, ...]:
        """Return the keys as they are written in the file."""
        return tuple(map(to_camel, cls.model_fields))


class FieldError(ValueError):
    """The value of a field is invalid. Its text is the message for the user."""

    def __init__(self, sentence: str, code: Code = Code.WRONG_TYPE, remedy: str = "") -> None:
        # pydantic encodes the message, which may quote a surrogate.
        super().__init__(sentence.encode(errors="backslashreplace").decode())
        self.code = code
        self.remedy = remedy


class ConflictError(FieldError):
    """Two valid fields exclude each other. The error is shown at ``key``."""

    def __init__(self, key: str, sentence: str, remedy: str = "") -> None:
        super().__init__(sentence, Code.FIELDS_EXCLUDE, remedy)
        self.key = key


@dataclass(frozen=True, slots=True)
class Validated[ModelT: ConfigModel]:
    """A model, or else the errors of its mapping and the required keys that are ``missing``."""

    model: ModelT | None = None
    problems: list[Problem] = field(default_factory=list)
    missing: list[str] = field(default_factory=list)


def validate[ModelT: ConfigModel](
    model: type[ModelT], table: MappingNode, owner: str = "", allowed: str = ""
) -> Validated[ModelT]:
    """Validate a mapping, and give each error its position.

    ``owner`` follows an unknown key in its error, as in ``of a wave``. ``allowed`` is the help if no key is similar.
    """
    types = {to_camel(name): one.annotation for name, one in model.model_fields.items()}
    values = {key: _plain(node, key, types.get(key)) for key, node in table.entries.items()}
    try:
        return Validated(model.model_validate(values))
    except ValidationError as invalid:
        errors = invalid.errors()
    problems: list[Problem] = []
    missing: list[str] = []
    for error in errors:
        if error["type"] == "string_unicode":  # a key with a surrogate, which the parser reports
            continue
        key = str(error["loc"][0])
        if error["type"] == "missing":
            missing.append(key)
        elif error["type"] == "extra_forbidden":
            meant = closest_field(key, model.allowed_keys())
            remedy = f"did you mean `{meant}`?" if meant else allowed
            words = f"unknown setting `{key}` {owner}"
            problems.append(Problem(Code.UNKNOWN_FIELD, words, table.keys[key], help=remedy))
        else:
            problems.append(_to_problem(error["ctx"]["error"], key, table))
    # A key that seems to be missing is often only misspelled.
    has_invalid_field = any(problem.code is not Code.FIELDS_EXCLUDE for problem in problems)
    return Validated(None, problems, [] if has_invalid_field else missing)


def _plain(node: Node, key: str, kind: object) -> object:
    """Return the value of a field, read as in a spec. Lists have their items as written: the argument ``0x10`` is not 16."""
    if isinstance(kind, type) and kind in {bool, int, float}:
        found = spelled_as(kind, node, key)
        if found is not None:
            return found
    if isinstance(node, SequenceNode):
        return tuple(item.text if isinstance(item, ScalarNode) else None for item in node.items)
    return node.value if isinstance(node, ScalarNode) else {}


def _to_problem(error: FieldError, key: str, table: MappingNode) -> Problem:
    if isinstance(error, ConflictError):
        return Problem(error.code, str(error), table.keys[error.key], help=error.remedy)
    return Problem(error.code, f"`{key}` {error}", table.entries[key].span, help=error.remedy)


def needs(what: str, remedy: str = "") -> WrapValidator:
    """Return an annotation that reports every error of the annotations before it as "needs ``what``"."""

    def check(value: object, handler: ValidatorFunctionWrapHandler) -> object:
        try:
            return handler(value)
        except ValidationError as invalid:
            if any(error["type"] in _RANGE_ERRORS for error in invalid.errors()):
                raise FieldError(f"needs {what}", Code.OUT_OF_RANGE) from None
            raise FieldError(f"needs {what}", remedy=remedy) from None

    return WrapValidator(check)


def between(least: int, most: int) -> GetPydanticSchema:
    """Return the annotation of a whole number within these limits."""
    explained = needs(f"a whole number from {least} to {most}")
    number = Annotated[int, Field(ge=least, le=most), explained]
    return GetPydanticSchema(lambda _, handler: handler(number))


def check_selector(text: str) -> str:
    """Return a text if it is a label selector."""
    try:
        parse_selector(text)
    except ValueError as error:
        raise FieldError(f"is invalid: {error}", Code.UNKNOWN_VALUE) from None
    return text


def _check_words(words: tuple[str, ...]) -> tuple[str, ...]:
    if not words or not words[0] or any("\0" in word for word in words):
        raise ValueError("no first word, or a null character")
    return words


def _check_variable(name: str) -> str:
    if not _VARIABLE.fullmatch(name):
        raise FieldError("needs the name of an environment variable, not its value")
    return name


def _check_variables(names: tuple[str, ...]) -> tuple[str, ...]:
    if not all(map(_VARIABLE.fullmatch, names)):
        raise FieldError("needs the names of environment variables, without values")
    return names


def check_private_url(url: str) -> str:
    """Return a text if it is a URL whose requests others cannot read."""
    check_url(url)
    parts = urlsplit(url)
    if parts.scheme == "http" and not _is_loopback(parts.hostname or ""):
        remedy = "http is allowed only for localhost, 127.0.0.1 and [::1]"
        raise FieldError("must use https", Code.UNKNOWN_VALUE, remedy)
    return url


def check_url(url: str) -> str:
    """Return a text if it is an HTTP or HTTPS URL without a user."""
    invalid = FieldError("needs a URL such as https://HOST/PATH", Code.UNKNOWN_VALUE)
    try:
        parts = urlsplit(url)
        is_valid = parts.scheme in {"http", "https"} and parts.hostname and parts.port != 0
    except ValueError:
        raise invalid from None
    if not is_valid or " " in url or not url.isprintable():
        raise invalid
    if "@" in parts.netloc:
        remedy = "send a token with `tokenFile` or `tokenEnv`"
        raise FieldError("must not contain a user or password", Code.UNKNOWN_VALUE, remedy)
    return url


def _is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


Text = Annotated[str, Field(min_length=1), needs("a text")]
Words = Annotated[tuple[str, ...], AfterValidator(_check_words)]
Command = Annotated[
    Words, needs("a list of texts", "no shell is used; write `[/path/to/program, argument]`")
]
Variable = Annotated[Text, AfterValidator(_check_variable)]
Variables = Annotated[
    Words, needs("a list of texts", "write `[CONSUL_HTTP_ADDR]`"), AfterValidator(_check_variables)
]
PrivateUrl = Annotated[Text, AfterValidator(check_private_url)]
Timeout = Annotated[int, between(1, MAX_SECONDS)]
