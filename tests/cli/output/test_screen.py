"""Detecting the capabilities of a stream."""

from __future__ import annotations

import io

import pytest

from controller.cli.output.screen import Paint, Screen, legible, screen_of


class _Terminal(io.StringIO):
    """A stream that claims to be a terminal."""

    def isatty(self) -> bool:
        return True


@pytest.mark.parametrize(
    ("terminal", "color", "environ", "coloured"),
    [
        (True, "auto", {}, True),
        (False, "auto", {}, False),
        (True, "auto", {"NO_COLOR": "1"}, False),
        (True, "auto", {"NO_COLOR": ""}, True),
        (True, "auto", {"TERM": "dumb"}, False),
        (False, "auto", {"FORCE_COLOR": "1"}, True),
        (False, "auto", {"CLICOLOR_FORCE": "1"}, True),
        (False, "auto", {"FORCE_COLOR": "0"}, False),
        (False, "auto", {"FORCE_COLOR": "1", "NO_COLOR": "1"}, False),
        (True, "never", {"FORCE_COLOR": "1"}, False),
        (True, "never", {}, False),
        (False, "always", {}, True),
        (False, "always", {"NO_COLOR": "1"}, True),
    ],
)
def test_colour(color: str, environ: dict[str, str], *, terminal: bool, coloured: bool) -> None:
    """Colour is used on terminals or if forced, unless NO_COLOR is set; the option overrides all variables."""
    stream = _Terminal() if terminal else io.StringIO()
    assert screen_of(stream, color, environ).colour is coloured


@pytest.mark.parametrize(
    ("terminal", "environ", "live"),
    [
        (True, {}, True),
        (True, {"CI": "true"}, False),
        (True, {"TERM": "dumb"}, False),
        (False, {}, False),
    ],
)
def test_live_only_on_terminals(environ: dict[str, str], *, terminal: bool, live: bool) -> None:
    """Lines are redrawn only on a capable terminal, and not in CI."""
    stream = _Terminal() if terminal else io.StringIO()
    assert screen_of(stream, "auto", environ).live is live


def test_ascii_stream() -> None:
    """A stream with ASCII encoding gets ASCII characters."""
    ascii_stream = io.TextIOWrapper(io.BytesIO(), encoding="ascii")
    assert screen_of(ascii_stream, "auto", {}).glyph("■", "#") == "#"


def test_pipe_is_80_wide() -> None:
    """A stream that is not a terminal has 80 columns."""
    assert screen_of(io.StringIO(), "auto", {}).width == 80


def test_control_characters_are_visible() -> None:
    """Escape sequences are made visible."""
    assert legible("a\x1b[31mb\u202e") == "a\\x1b[31mb\\x202e"


def test_paint_only_with_colour() -> None:
    """Without colour, painted text is unchanged."""
    painted = [Screen(colour=colour).paint("x", Paint.ADDED) for colour in (False, True)]
    assert painted == ["x", "\x1b[32mx\x1b[0m"]


def test_flow_breaks_between_parts() -> None:
    """A line is broken only between short texts."""
    flowed = Screen(width=20).flow(["one two", "three", "four five"], "    ", first="Say: ")
    assert flowed == "Say: one two   three\n    four five"


@pytest.mark.parametrize(
    ("columns", "width", "table_width"), [(40, 60, 60), (90, 90, 90), (160, 100, 160)]
)
def test_text_is_narrower_than_tables(columns: int, width: int, table_width: int) -> None:
    """Text is wrapped at 100 columns, while tables use the whole terminal."""
    screen = Screen().with_columns(columns)
    assert (screen.width, screen.table_width) == (width, table_width)
