"""Writes blocks of Terraform's language, laid out as ``terraform fmt`` does. No text can end its string or be evaluated."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from controller.importing.commented_yaml import quoted

if TYPE_CHECKING:
    from collections.abc import Iterator


@dataclass(frozen=True, slots=True)
class Code:
    """An expression, which is written as it is."""

    text: str


@dataclass(frozen=True, slots=True)
class Block:
    """A nested block. A tuple of them is a block that is repeated."""

    body: Mapping[str, Any]


def block(head: str, body: Mapping[str, Any]) -> str:
    """Return a block with its arguments, followed by its nested blocks."""
    return "".join(f"{line}\n" for line in _lines(head, body))


def _lines(head: str, body: Mapping[str, Any]) -> Iterator[str]:
    nested = {name: one for name, one in body.items() if isinstance(one, Block | tuple)}
    arguments = {name: one for name, one in body.items() if name not in nested}
    width = max(map(len, arguments), default=0)
    yield f"{head} {{"
    yield from (f"  {name:{width}} = {expression(one)}" for name, one in arguments.items())
    for name, blocks in nested.items():
        for one in blocks if isinstance(blocks, tuple) else (blocks,):
            yield from (f"  {line}" for line in _lines(name, one.body))
    yield "}"


def expression(value: object) -> str:
    """Return a value on one line."""
    if isinstance(value, Code):
        return value.text
    if isinstance(value, str):
        # HCL has the escapes of YAML, and would also evaluate these.
        return quoted(value).replace("${", "$${").replace("%{", "%%{")
    if isinstance(value, list):
        return f"[{', '.join(map(expression, value))}]"
    if isinstance(value, Mapping) and value:
        pairs = (f"{expression(name)} = {expression(one)}" for name, one in value.items())
        return f"{{ {', '.join(pairs)} }}"
    return json.dumps(value)
