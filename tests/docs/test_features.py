"""Every feature on the checklist ``feature_proofs.tsv`` has a test."""

from __future__ import annotations

import re
from dataclasses import dataclass
from functools import cache

import click
import pytest

from controller.cli.main import cli
from controller.spec.error_codes import Code
from tests.docs.pages import ROOT
from tests.docs.proofs import names_in
from tests.docs.spec_reference import field_paths

LETTERS = {"A": 11, "B": 18, "C": 14, "D": 6, "E": 7, "F": 5, "G": 13, "H": 5, "I": 36}
"""How many rows each section has."""


@dataclass(frozen=True, slots=True)
class Row:
    """One feature: its description, fields and commands, and the tests that prove it."""

    id: str
    words: str
    asked: tuple[str, ...]
    proofs: tuple[str, ...]

    @property
    def fields(self) -> tuple[str, ...]:
        """The spec fields among fields and commands."""
        return tuple(one for one in self.asked if one.startswith(("spec.", "metadata.")))


def read_row(line: str) -> Row:
    name, words, asked, tests = line.split("\t")
    return Row(name, words, tuple(filter(None, asked.split(", "))), tuple(tests.split()))


_, *_LINES = (ROOT / "tests/docs/feature_proofs.tsv").read_text().splitlines()
ROWS = [read_row(line) for line in _LINES]


def of_row(row: object) -> str:
    assert isinstance(row, Row)
    return row.id


@cache
def known_fields() -> frozenset[str]:
    """Paths of all fields that a spec may have."""
    return field_paths()


@cache
def text_of_tests() -> str:
    """The text of all tests."""
    return "\n".join(file.read_text() for file in sorted((ROOT / "tests").rglob("*.py")))


def is_command(words: str) -> bool:
    """Whether ``evenkeel COMMAND [WORD|--option]…`` is valid."""
    program, name, *rest = words.split()
    context = click.Context(cli, **cli.context_settings)
    command = cli.get_command(context, name)
    if program != "evenkeel" or command is None:
        return False
    known = {option for one in command.params for option in one.opts}
    kinds = {str(word) for one in command.params for word in getattr(one.type, "choices", ())}
    return all(word in known | kinds for word in rest)


def test_rows_are_complete() -> None:
    """All rows of all sections exist once, in order."""
    expected = [f"{letter}{at + 1}" for letter in LETTERS for at in range(LETTERS[letter])]
    assert [row.id for row in ROWS] == expected


@pytest.mark.parametrize("row", ROWS, ids=of_row)
def test_supported_features_have_tests(row: Row) -> None:
    """Each feature has a field or command and a test."""
    assert row.asked
    assert row.proofs


@pytest.mark.parametrize("row", ROWS, ids=of_row)
def test_fields_exist(row: Row) -> None:
    """Each field and command that a row names exists."""
    assert set(row.fields) <= known_fields()
    assert all(is_command(one) for one in row.asked if one not in row.fields)


@pytest.mark.parametrize("row", ROWS, ids=of_row)
def test_proofs_exist(row: Row) -> None:
    """Each test that a row names exists, under its path and name."""
    for proof in row.proofs:
        path, _, name = proof.partition("::")
        assert name.startswith("test_"), proof
        assert name in names_in(path), proof


@pytest.mark.parametrize("row", ROWS, ids=of_row)
def test_codes_are_tested(row: Row) -> None:
    """Each error code that a row names exists and occurs in a test."""
    for code in re.findall(r"EK\d{4}", row.words):
        assert code in {one.value for one in Code}
        assert code in text_of_tests(), code
