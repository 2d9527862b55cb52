"""Each invalid spec gives exactly one error, with its position and a helpful message."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from controller.sources.spec_files import load_specs
from tests.spec.invalid_specs import INVALID_SPECS, InvalidSpec
from tests.spec.spec_texts import compiled, edited

if TYPE_CHECKING:
    from pathlib import Path

EACH_INVALID_SPEC = pytest.mark.parametrize(
    "invalid", INVALID_SPECS, ids=lambda invalid: invalid.name
)


@EACH_INVALID_SPEC
def test_one_error_each(invalid: InvalidSpec) -> None:
    """Each invalid spec gives one error with the expected code, line and column."""
    specs = compiled(edited((invalid.old, invalid.new)))
    reported = [(error.code.value, (error.line, error.column)) for error in specs.errors]
    assert reported == [(invalid.code, invalid.at)]


@EACH_INVALID_SPEC
def test_message_has_expected_text(invalid: InvalidSpec) -> None:
    """The message, the help or a note contains the expected text."""
    error = compiled(edited((invalid.old, invalid.new))).errors[0]
    assert invalid.message in " ".join((error.message, error.help, *error.notes))


@EACH_INVALID_SPEC
def test_error_freezes_fleet(invalid: InvalidSpec) -> None:
    """A document with an error gives no fleet and one broken spec."""
    specs = compiled(edited((invalid.old, invalid.new)))
    assert specs.fleets == ()
    assert specs.broken[0].file == "0.yaml"


@pytest.mark.slow
def test_all_errors_in_one_run(tmp_path: Path) -> None:
    """One run over a directory reports the errors of all its files."""
    for number, invalid in enumerate(INVALID_SPECS):
        text = edited((invalid.old, invalid.new))
        (tmp_path / f"{number:03}.yaml").write_bytes(text.encode())
    reported = {
        (error.file, error.code.value, (error.line, error.column))
        for error in load_specs([str(tmp_path)]).errors
    }
    expected = {
        (str(tmp_path / f"{number:03}.yaml"), invalid.code, invalid.at)
        for number, invalid in enumerate(INVALID_SPECS)
    }
    assert expected <= reported
    assert {code for _, code, _ in reported - expected} <= {"EK0306", "EK0307"}


def test_table_is_large() -> None:
    """The table has at least 100 invalid specs with at least 40 different codes."""
    assert len({(invalid.old, invalid.new) for invalid in INVALID_SPECS}) >= 100
    assert len({invalid.code for invalid in INVALID_SPECS}) >= 40


def test_several_errors_in_one_document() -> None:
    """All errors of a document are reported, in the order of the text."""
    text = edited(
        ("name: web", "name: Web"),
        ("replicas: 6", "replicas: 1001"),
        ("maxSkew: 1", "maxSkew: 0"),
        ("os: Linux", "os: Linus"),
    )
    reported = [(error.code.value, error.line) for error in compiled(text).errors]
    assert reported == [("EK0301", 4), ("EK0404", 11), ("EK0205", 14), ("EK0204", 22)]


def test_rules_skip_invalid_fields() -> None:
    """A rule that depends on an invalid field reports nothing."""
    text = edited(('zones: ["1", "2", "3"]', "zones: [7, 2]\n    exclude: ['7']"))
    assert [error.code.value for error in compiled(text).errors] == ["EK0204"]
