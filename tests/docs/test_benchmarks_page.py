"""The benchmarks can write their tables to their page."""

from __future__ import annotations

import pytest

from benchmarks.clients import EVENKEEL, PYTHON_SDK
from benchmarks.comparison import task_rows
from benchmarks.page import PAGE, with_block
from benchmarks.running_emulator import Figure
from benchmarks.scale.parts import PARTS


@pytest.mark.parametrize("name", ["clients", "cpu", *PARTS])
def test_block_is_replaced(name: str) -> None:
    """The page has a table for each benchmark, and a run replaces only that."""
    page, marker = PAGE.read_text(encoding="utf-8"), f"<!-- {name} -->"
    before, old, after = page.split(marker)
    assert "---:|" in old
    assert with_block(page, name, "new").split(marker) == [before, "\nnew\n", after]


def test_rows_have_medians() -> None:
    """Each column of the comparison has the median of a client's own runs."""
    results = [
        (EVENKEEL, Figure(70, 2.04, 90, 69)),
        (PYTHON_SDK, Figure(132, 1.75, 60, 1254)),
        (EVENKEEL, Figure(66, 9.0, 80, 61)),
        (EVENKEEL, Figure(300, 1.0, 85, 60)),
    ]
    assert list(task_rows("create", results)) == [
        ["create", "Evenkeel", "70", "2", "85", "61"],
        ["", "Python SDK", "132", "1.8", "60", "1,254"],
    ]
