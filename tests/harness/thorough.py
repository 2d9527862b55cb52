"""A sample of many test cases for ``make test``, and all of them for ``make thorough``.

The sample is chosen by position, so that every run tests the same cases.
"""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence


THOROUGH = os.environ.get("EVENKEEL_THOROUGH") == "1"


def one_in[T](count: int, cases: Sequence[T], first: int = 0) -> Sequence[T]:
    """Return every ``count``-th case, beginning with the one at index ``first``; all cases in a thorough run."""
    return cases if THOROUGH else cases[first::count]
