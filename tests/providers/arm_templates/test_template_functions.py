"""The functions of templates, and the JSON that az sends."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest

from providers.arm_templates.errors import TemplateError
from providers.arm_templates.evaluation import FUNCTION_NAMES, UNKNOWN, Scope, evaluate
from providers.arm_templates.relaxed_json import parse_relaxed
from providers.arm_templates.scope import Budget

pytestmark = pytest.mark.slow

LINES = Path(__file__).with_name("function_examples.txt").read_text().splitlines()


def a_scope(steps: int = 1000) -> Scope:
    return Scope("sub", "rg", "westeurope", lambda *_: UNKNOWN, lambda *_: [], budget=Budget(steps))


def outcome(expression: str) -> str:
    try:
        return json.dumps(evaluate(f"[{expression}]", a_scope()))
    except TemplateError as error:
        return f"! {error.message}"


def test_examples() -> None:
    """Each example has its result, or is refused for its reason."""
    examples = [line.split(" => ") for line in LINES if not line.startswith("#")]
    wrong = [
        (expression, found)
        for expression, expected in examples
        if (found := outcome(expression)) != expected
        and not (expected[0] == found[0] == "!" and expected[2:] in found)
    ]
    assert wrong == []


def test_wrong_arguments_are_refused() -> None:
    """Whatever the arguments are, a function returns JSON or is refused as an invalid template."""
    values = ["'a/b'", "-1", "null()", "createArray(createArray(1))", "createObject('a', 1)"]
    lists = [
        "",
        *values,
        *(f"{one}, {one}" for one in values),
        *(f"'a/b', {one}, 1" for one in values),
    ]
    for name in set(FUNCTION_NAMES) - {"reference", "references"}:
        for arguments in lists:
            if not re.fullmatch("deploy(er|ment)|environment|tenant", name) or arguments:
                assert outcome(f"{name}({arguments})")


@pytest.mark.parametrize(
    "expression",
    [
        "filter(range(0, 2), lambda('x', reference('a').b))",
        "string(createArray(1, 2)[reference('a').b])",
        "and(true(), reference('a').b)",
        "coalesce(reference('a').b, 1)",
        "listKeys('a', '2020-01-01').keys[0]",
    ],
)
def test_unknown_arguments(expression: str) -> None:
    """A result that depends on a resource is unknown during validation."""
    assert evaluate(f"[{expression}]", a_scope()) is UNKNOWN


def test_loops_are_limited() -> None:
    """Nested loops end with an error, and do not occupy the emulator."""
    with pytest.raises(TemplateError, match="iterations"):
        evaluate("[map(range(0, 99), lambda('x', map(range(0, 99), lambda('y', 1))))]", a_scope())


def test_relaxed_json() -> None:
    """Comments, bare keys, last commas and line breaks are accepted, and strings stay as they are."""
    text = '{"a": "x: //y /*z*/,]", template:\ufeff{ // it\'s\n "b": [1, /* " */], \'c\': "1\n2",}}'
    assert parse_relaxed(text) == {"a": "x: //y /*z*/,]", "template": {"b": [1], "c": "1\n2"}}


@pytest.mark.parametrize("text", ['{"a": b}', '{"a": "\\ud83d"}', "[1e999]", "[NaN]", "[" * 5000])
def test_invalid_json(text: str) -> None:
    """Other mistakes, and values that cannot be written into an answer, are refused."""
    with pytest.raises(ValueError, match=r"."):
        parse_relaxed(text)
