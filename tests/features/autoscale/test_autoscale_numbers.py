"""Each acceptance criterion (A1) and each story (Story 33) of autoscaling has a test.

The docstring of a test in this folder begins with the numbers that it proves.
"""

from __future__ import annotations

import re
from pathlib import Path

CRITERIA = range(1, 21)
STORIES = range(33, 37)
NUMBERS = re.compile(r'^    """((?:(?:A|Story )\d+(?:, )?)+): ', re.MULTILINE)


def test_each_number_has_a_test() -> None:
    """The docstrings name exactly the criteria and stories of autoscaling."""
    named = {
        number
        for file in Path(__file__).parent.glob("test_*.py")
        for numbers in NUMBERS.findall(file.read_text(encoding="utf-8"))
        for number in numbers.split(", ")
    }
    assert named == {*(f"A{one}" for one in CRITERIA), *(f"Story {one}" for one in STORIES)}
