"""Recorded loads, as monitoring systems and spreadsheets save them."""

from __future__ import annotations

from datetime import UTC, datetime
from pathlib import Path
from zoneinfo import ZoneInfo

import pytest

from controller.cli.output.exit_codes import CommandError
from controller.cli.simulate.load_file import read_load
from controller.core.autoscale.score import Load

BERLIN = ZoneInfo("Europe/Berlin")
PLAIN = "time,cpu\n2026-01-13T12:00:00Z,388.5\n2026-01-13T12:01:00Z,1190\n"
EXPECTED = Load(datetime(2026, 1, 13, 12, tzinfo=UTC), {"cpu": [388.5, 1190]})


def read(folder: Path, content: str | bytes) -> tuple[Load, list[str]]:
    path = folder / "load.csv"
    path.write_bytes(content.encode() if isinstance(content, str) else content)
    return read_load(path, ["cpu"], BERLIN)


@pytest.mark.parametrize(
    "content",
    [
        PLAIN,
        PLAIN.replace("\n", "\r\n").encode("utf-8-sig"),
        PLAIN.replace(",", "\t").encode("utf-16"),
        f"Auslastung für Januar\n\n{PLAIN},\nTotal,1578.5\n".encode("cp1252"),
        "sep=;\nTime;CPU (%);\n13.01.2026 13:00;388,5;\n13.01.2026 13:01;1.190;\n",
        '"Time","sum(cpu)"\n"1/13/2026 1:00 PM","388.5"\n"1/13/2026 1:01 PM","1,190"\n',
        "date,time,cpu\n13/01/26,13:00,388.5 %\n13/01/26,13:01,1 190 %\n",
        "cpu, timestamp, note\n1.19E+03, 1768305660000, peak\n388.5, 1768305600000,\n",
        "time,cpu\n46035.5416666667,388.5\n46035.5423611111,1190\n",
        "time,cpu\n1768305600,388\n1768305630,389\n1768305660,1190\n1768305660,1190\n",
        "time,cpu\n2026-01-13 07:00:00 -0500,388.5\n2026-01-13 12:01:00.000 UTC,1190\n",
    ],
)
def test_same_load_in_other_forms(content: str | bytes, tmp_path: Path) -> None:
    """Encodings, separators, titles, and the ways to write times and numbers do not change the load."""
    assert read(tmp_path, content)[0] == EXPECTED


def test_gaps_are_filled_and_reported(tmp_path: Path) -> None:
    """Minutes without a value are interpolated, and notes say what was assumed."""
    load, notes = read(
        tmp_path, "time,cpu\n2026-01-13 9:00,10\n2026-01-13 9:02,NaN\n2026-01-13 9:04,30\n"
    )
    assert load.totals == {"cpu": [10, 15, 20, 25, 30]}
    assert notes == [
        "times without an offset are read as Europe/Berlin",
        "`cpu` has no value in 1 of the rows",
        "`cpu` has values up to 4 minutes apart; the minutes between are interpolated",
    ]


def test_repeated_hour(tmp_path: Path) -> None:
    """Local times that occur twice when the clock is set back are an hour apart."""
    load, _ = read(tmp_path, "time,cpu\n2026-10-25 02:30,0\n2026-10-25 02:30,60\n")
    assert load.totals["cpu"] == pytest.approx(list(range(61)))


@pytest.mark.parametrize(
    ("content", "words"),
    [
        ("", "first line should be: time,cpu"),
        ("time,cpu\n", "at least two rows"),
        (b"PK\x03\x04", "Save the table as CSV"),
        (PLAIN.replace("cpu", "a,b"), "line 1: there is no column `cpu`"),
        (PLAIN.replace("cpu", "cpu,cpu"), "more than one column `cpu`"),
        (PLAIN.replace("388.5", "388,5"), "line 2: `2026-01-13T12:00:00Z,388,5` has 3 cells"),
        (PLAIN.replace("388.5", '"1,388"'), "line 2: `1,388` can mean a fraction or thousands"),
        (PLAIN.replace("1190", "1.2k"), "line 3: `1.2k` is not a number"),
        (PLAIN.replace("1190", "1e999"), "is not a number"),
        (PLAIN.replace("1190", "-1"), "is negative"),
        (f"{PLAIN}2026-01-13T12:00:00Z,5", "is also the time of line 2"),
        (PLAIN.replace("2026-01-13T12:01", "2062-01-13T12:01"), "to 366 days"),
        ("time,cpu\n09:00,1\n09:01,2\n", "line 2: `09:00` is not a date with a time"),
        ("time,cpu\n0,1\n60,2\n", "is not a date with a time"),
        ("time,cpu\n01/02/2026 09:00,1\n01/02/2026 09:01,2\n", "which number is the month"),
    ],
)
def test_error_names_the_cause(content: str | bytes, words: str, tmp_path: Path) -> None:
    """A file that is wrong or ambiguous is refused with the line, the value and what to do."""
    with pytest.raises(CommandError) as raised:
        read(tmp_path, content)
    assert words in f"{raised.value.message} {raised.value.hint}"
