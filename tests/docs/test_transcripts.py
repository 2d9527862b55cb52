"""Commands print what the pages show."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.docs.pages import Block
from tests.docs.transcripts import (
    RUNS,
    copy_specs,
    exchanges,
    marked,
    matches,
    run,
)


def name_of(block: object) -> str:
    assert isinstance(block, Block)
    return f"{block.page}:{block.line}"


@pytest.mark.slow
@pytest.mark.parametrize("block", marked(RUNS), ids=name_of)
def test_transcript_is_real(block: Block, tmp_path: Path) -> None:
    """Run in order in a new directory, the commands print the documented output."""
    place = copy_specs(tmp_path)
    for exchange in exchanges(block):
        printed = run(exchange.command, place)
        assert matches(printed, exchange.lines), f"$ {exchange.command}\n{printed}"


@pytest.mark.parametrize(
    ("printed", "lines", "equal"),
    [
        ("one\ntwo\n", ("one", "two"), True),
        ("one\ntwo\n", ("one",), False),
        ("one\ntwo\nthree\n", ("…", "three"), True),
        ("one\ntwo\nthree\n", ("one", "…"), True),
        ("after 7 rounds\n", ("after … rounds",), True),
        ("after 7 rounds\n", ("after … laps",), False),
        ("a.c\n", ("abc",), False),
        ("", (), True),
        ("", ("one",), False),
    ],
)
def test_matching(printed: str, lines: tuple[str, ...], equal: bool) -> None:
    """An ellipsis matches any lines or text; everything else must be equal."""
    assert matches(printed, lines) is equal


def test_blocks_are_found() -> None:
    """The pages have transcripts, so that a lost mark does not go unnoticed."""
    commands = [one for block in marked(RUNS) for one in exchanges(block)]
    assert len(commands) >= 5
    assert all(one.command for one in commands)
