"""Each acceptance criterion of cost, NAT ports, data collection rules, backups and backend health has a test.

The docstring of a test in this folder begins with the numbers that it proves. B6, C8, E6, F2 and F3 are rows of tests/docs/feature_proofs.tsv.
"""

from __future__ import annotations

import re
from pathlib import Path

CRITERIA = {
    "C": (1, 2, 3, 8),
    "N": (1, 2, 3),
    "D": (1, 2, 3, 4),
    "B": (1, 2, 3, 4, 5, 6),
    "E": (6,),
    "F": (2, 3),
}
NUMBERS = re.compile(r'^    """((?:[A-Z]\d+(?:, )?)+): ', re.MULTILINE)


def test_each_number_has_a_test() -> None:
    """The docstrings name exactly these criteria."""
    named = {
        number
        for file in Path(__file__).parent.glob("test_*.py")
        for numbers in NUMBERS.findall(file.read_text(encoding="utf-8"))
        for number in numbers.split(", ")
    }
    assert named == {f"{letter}{one}" for letter, numbers in CRITERIA.items() for one in numbers}
