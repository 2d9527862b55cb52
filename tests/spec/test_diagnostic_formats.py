"""The four output formats of diagnostics."""

from __future__ import annotations

import json
import re
from dataclasses import replace

import pytest

from controller.cli.output.diagnostics import (
    FORMATS,
    render_github,
    render_json,
    render_sarif,
    render_text,
    summary,
    utf16_column,
)
from controller.spec.diagnostic import Diagnostic, Severity
from controller.spec.error_codes import Code
from tests.spec.spec_texts import compiled, edited

LONG = "x" * 20_000
MISSPELLED = Diagnostic(
    code=Code.UNKNOWN_FIELD,
    severity=Severity.ERROR,
    message="unknown field `replica`",
    file="web.yaml",
    line=7,
    column=3,
    end_column=10,
    source_line="  replica: 12",
    label="at spec.replica",
    help="did you mean `replicas`?",
)
WIDE = Diagnostic(
    code=Code.WRONG_TYPE,
    severity=Severity.WARNING,
    message="100% wrong",
    file="a,b:c.yaml",
    line=12,
    column=8,
    end_column=9,
    source_line="日本: [🎉, 1]",
    notes=("one", "two"),
)
MISSING_PATH = Diagnostic(
    Code.PATH_MISSING, Severity.ERROR, "`x` does not exist", "x", 0, 0, 0, help="check it"
)


def test_text_of_error() -> None:
    """An error shows its code, position, line, caret, label and help."""
    assert render_text([MISSPELLED]).splitlines() == [
        "error[EK0201]: unknown field `replica`",
        " --> web.yaml:7:3",
        "  |",
        "7 |   replica: 12",
        "  |   ^^^^^^^ at spec.replica",
        "  = help: did you mean `replicas`?",
        "",
        "1 error",
    ]


def test_caret_under_wide_characters() -> None:
    """The caret is in the right column, even after characters that are two columns wide."""
    lines = render_text([WIDE]).splitlines()
    assert lines[3:7] == [
        "12 | 日本: [🎉, 1]",
        "   |           ^",
        "   = note: one",
        "   = note: two",
    ]


def test_text_without_position() -> None:
    """An error about a whole file shows only the file."""
    assert render_text([MISSING_PATH]).splitlines()[:3] == [
        "error[EK0001]: `x` does not exist",
        " --> x",
        "  = help: check it",
    ]


def test_no_diagnostics() -> None:
    """Without diagnostics the output is empty, and the summary says that there are no errors."""
    assert (render_text([]), render_github([]), summary([])) == ("", "", "no errors")


def test_color_does_not_change_text() -> None:
    """Colors are used only on request, and do not change the text."""
    coloured = render_text([MISSPELLED, WIDE], color=True)
    for code in ("\x1b[0m", "\x1b[1m", "\x1b[1;31m", "\x1b[1;33m", "\x1b[1;34m"):
        coloured = coloured.replace(code, "")
    assert coloured == render_text([MISSPELLED, WIDE])
    assert "\x1b" not in coloured


def test_control_characters_are_not_printed() -> None:
    """Control characters in a spec are not written to the terminal."""
    specs = compiled(edited(("team: payments", "team: \x1b[31mred\u202e")), "a: \u2028b")
    shown = render_text(specs.diagnostics)
    assert not {"\x1b", "\u202e", "\u2028"} & set(shown)


def test_long_value_is_shortened() -> None:
    """Of a very long value, only the start is shown and marked."""
    line = f"  replica: {'9' * 200_000}"
    text = render_text([replace(MISSPELLED, source_line=line, column=12, end_column=len(line) + 1)])
    assert max(map(len, text.splitlines())) < 240
    assert f"7 |   replica: {'9' * 200}…" in text.splitlines()


def test_long_line_is_shortened() -> None:
    """Of a very long line, only the part around the error is shown."""
    specs = compiled(edited(("team: payments", f"team: {'x' * 3000}, more: [1]")))
    lines = render_text(specs.diagnostics).splitlines()
    assert max(map(len, lines)) < 200
    assert lines[3][lines[4].index("^")] == "m"


def test_json_of_diagnostics() -> None:
    """JSON contains all fields of all diagnostics, and their counts."""
    shown = json.loads(render_json([MISSPELLED, WIDE]))
    assert shown["formatVersion"] == "1.0"
    assert shown["summary"] == {"errors": 1, "warnings": 1}
    assert shown["diagnostics"][0] == {
        "code": "EK0201",
        "severity": "error",
        "message": "unknown field `replica`",
        "file": "web.yaml",
        "line": 7,
        "column": 3,
        "endColumn": 10,
        "sourceLine": "  replica: 12",
        "label": "at spec.replica",
        "help": "did you mean `replicas`?",
        "notes": [],
    }


def test_github_annotations() -> None:
    """Special characters are escaped, and each diagnostic is one line."""
    heads = (
        "::error file=web.yaml,line=7,col=3,endColumn=10,title=EK0201::",
        "::warning file=a%2Cb%3Ac.yaml,line=12,col=8,endColumn=9,title=EK0203::",
        "::error file=x,line=1,col=1,endColumn=2,title=EK0001::",
    )
    bodies = (
        "unknown field `replica`%0Ahelp: did you mean `replicas`?",
        "100%25 wrong%0Anote: one%0Anote: two",
        "`x` does not exist%0Ahelp: check it",
    )
    expected = [head + body for head, body in zip(heads, bodies, strict=True)]
    assert render_github([MISSPELLED, WIDE, MISSING_PATH]).splitlines() == expected


def test_sarif_log() -> None:
    """The SARIF log has its version, the rules, and regions in UTF-16 units."""
    log = json.loads(render_sarif([MISSPELLED, WIDE, MISSING_PATH], version="0.1.0"))
    (run,) = log["runs"]
    assert (log["version"], run["columnKind"]) == ("2.1.0", "utf16CodeUnits")
    assert [rule["id"] for rule in run["tool"]["driver"]["rules"]] == ["EK0001", "EK0201", "EK0203"]
    places = [result["locations"][0]["physicalLocation"] for result in run["results"]]
    assert [place.get("region") for place in places] == [
        {"startLine": 7, "startColumn": 3, "endColumn": 10},
        {"startLine": 12, "startColumn": 9, "endColumn": 10},
        None,
    ]
    assert [result["ruleIndex"] for result in run["results"]] == [1, 2, 0]
    assert places[1]["artifactLocation"]["uri"] == "a%2Cb%3Ac.yaml"


@pytest.mark.parametrize(("column", "units"), [(1, 1), (2, 3), (3, 4)])
def test_utf16_columns(column: int, units: int) -> None:
    """A character outside the Basic Multilingual Plane counts as two UTF-16 units."""
    assert utf16_column("🎉ab", column) == units


@pytest.mark.parametrize("form", FORMATS)
@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("  replicas: 6", f"  replicas: {LONG}"),
        ("  replicas: 6", f"  replicas: {'9' * len(LONG)}"),
        ("  replicas: 6", f"  {LONG}: 6"),
        ("name: web", f"name: {LONG}"),
        ("name: web", f"name: {'x`' * len(LONG)}"),
        ("subnets/web", LONG),
        ("{team: payments}", f"{{{LONG}: a, {LONG}: b}}"),
        ("{team: payments}", f"{{team: {LONG}, {LONG}: []}}"),
    ],
)
def test_long_values_fill_no_pages(old: str, new: str, form: str) -> None:
    """An error quotes at most 200 characters of a value in each format."""
    specs = compiled(edited((old, new)))
    assert specs.errors
    text = FORMATS[form](specs.diagnostics)
    assert re.search("x{201}|9{201}|(?:x`){101}", text) is None
    assert len(text) < 2_000 * len(specs.diagnostics)


@pytest.mark.parametrize("form", FORMATS)
def test_file_name_in_latin_1(form: str) -> None:
    """A file name that cannot be decoded is shown in each format; in SARIF it has the bytes of the URI."""
    text = FORMATS[form]([replace(MISSPELLED, file="b\udcfcro.yaml")])
    assert "ro.yaml" in text
    assert form != "sarif" or '"uri": "b%FCro.yaml"' in text
