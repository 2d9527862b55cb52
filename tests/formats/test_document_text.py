"""Documents as JSON and YAML text."""

from __future__ import annotations

import json
import math
from datetime import UTC, datetime, timedelta, timezone

import pytest

from controller.cli.handlers.print_items import tsv_lines
from controller.formats.jsonpath import parse_template
from controller.formats.text import json_text, time_text
from controller.formats.yaml_text import yaml_text
from providers.base import Json


def test_json_keeps_order() -> None:
    """JSON is indented by two spaces, keeps the order of keys and non-ASCII letters, and ends with a newline."""
    assert json_text({"b": [1], "a": "größer"}) == '{\n  "b": [\n    1\n  ],\n  "a": "größer"\n}\n'


@pytest.mark.parametrize("number", [math.nan, math.inf, -math.inf])
def test_json_has_no_nan(number: float) -> None:
    """NaN and infinity are errors."""
    with pytest.raises(ValueError, match="not JSON compliant"):
        json_text({"a": number})


@pytest.mark.parametrize(
    ("value", "line"),
    [
        ("1", "a: '1'"),
        ("no", "a: 'no'"),
        ("null", "a: 'null'"),
        ("0o17", "a: '0o17'"),
        ("1e3", "a: '1e3'"),
        ("010", "a: '010'"),
        ("2026-11-21", "a: '2026-11-21'"),
        ("12:30:45", "a: '12:30:45'"),
        ("web-000001", "a: web-000001"),
        ("", "a: ''"),
        (1, "a: 1"),
        (True, "a: true"),
        (None, "a: null"),
        ([], "a: []"),
        ((), "a: []"),
    ],
)
def test_yaml_quotes_ambiguous_strings(value: Json, line: str) -> None:
    """A string that a YAML parser could read as another type is quoted; other strings are not."""
    assert yaml_text({"a": value}) == f"{line}\n"


def test_yaml_has_no_anchors() -> None:
    """A value that occurs twice is repeated."""
    shared: list[Json] = ["1"]
    assert yaml_text({"b": shared, "a": shared}) == "b:\n- '1'\na:\n- '1'\n"


def test_times_are_written_in_utc() -> None:
    """Times of any time zone are written in UTC."""
    berlin = timezone(timedelta(hours=1))
    assert time_text(datetime(2026, 11, 21, 13, tzinfo=berlin)) == "2026-11-21T12:00:00Z"
    fine = datetime(2026, 11, 21, 12, 0, 0, 5, tzinfo=UTC)
    assert time_text(fine) == "2026-11-21T12:00:00.000005Z"


def test_control_characters_are_visible() -> None:
    """No format passes on codes that a terminal obeys; the JSON still has the same value."""
    text = "red \x1b[31m \x9b31m\x7f"
    assert json.loads(json_text({"a": text})) == {"a": text}
    printed = [json_text(text), yaml_text(text), parse_template("{.a}").render({"a": text})]
    printed += tsv_lines({"items": [{"a": text}]})
    assert all(one.replace("\n", "").isprintable() for one in printed)
    assert printed[-1] == r"red \x1b[31m \x9b31m\x7f"
