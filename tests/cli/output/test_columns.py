"""Tables are aligned, without control characters and trailing spaces."""

from __future__ import annotations

import pytest

from controller.cli.output.columns import display_width, print_columns


def test_columns_are_aligned() -> None:
    """Columns are as wide as their widest cell, and lines have no trailing spaces."""
    lines = print_columns([("NAME", "READY"), ("web", "6/6"), ("workers", "12/12")])
    assert lines == ["NAME      READY", "web       6/6", "workers   12/12"]


def test_control_characters_in_tables() -> None:
    """Control characters in a cell are made visible."""
    assert print_columns([("a\x1b[2Jb",)]) == ["a\\x1b[2Jb"]


@pytest.mark.parametrize(
    ("text", "width"),
    [("abc", 3), ("艦隊", 4), ("e\N{COMBINING ACUTE ACCENT}", 1), ("🎉", 2), ("a\u200bb", 2)],
)
def test_display_width(text: str, width: int) -> None:
    """Wide characters take two columns of a terminal, combining and invisible ones none."""
    assert display_width(text) == width
