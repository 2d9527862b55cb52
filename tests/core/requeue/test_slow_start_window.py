"""How many creations may be in progress at once."""

from __future__ import annotations

import pytest

from controller.core.requeue.slow_start import MOST_CREATIONS, SlowStartWindow


def test_window_grows_and_shrinks() -> None:
    """An accepted creation adds one to the window; a failed one halves it, down to one."""
    window = SlowStartWindow()
    assert window.size == 4.0
    assert window.accepted(7.0) == SlowStartWindow(5.0, 7.0)
    assert window.failed(8.0) == SlowStartWindow(2.0, 8.0)
    assert SlowStartWindow(1.5, 0.0).failed(1.0) == SlowStartWindow(1.0, 1.0)
    assert SlowStartWindow(MOST_CREATIONS - 0.5, 0.0).accepted(1.0).size == MOST_CREATIONS


@pytest.mark.parametrize(("elapsed", "size"), [(309.0, 32.0), (310.0, 4.0)])
def test_window_resets_after_five_minutes(elapsed: float, size: float) -> None:
    """Five minutes after the last creation the window has its first size again."""
    found = SlowStartWindow(32.0, 10.0).before(elapsed)
    assert (found.size, found.at) == (size, 10.0 if size == 32.0 else elapsed)
