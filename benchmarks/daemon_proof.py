"""Tests of the daemon in real time. ``make daemon-proof`` runs both; they take an hour.

    python -m benchmarks.daemon_proof soak [MIN]    memory and open files during MIN minutes of edits
    python -m benchmarks.daemon_proof kills [N]     kills the daemon N times while it scales fleets

Each prints its measurements, and exits with 1 if it fails.
"""

from __future__ import annotations

import sys
import tempfile
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable

from benchmarks.daemon_kills import kills
from benchmarks.daemon_soak import soak
from benchmarks.running_daemon import evenkeel

TESTS: dict[str, tuple[Callable[[Path, int], bool], int]] = {
    "soak": (soak, 30),
    "kills": (partial(kills, program=evenkeel()), 200),
}


def main() -> None:
    """Run one of the tests, with the given or the default number."""
    name = sys.argv[1] if len(sys.argv) > 1 else ""
    if name not in TESTS:
        sys.exit(__doc__)
    test, default = TESTS[name]
    number = int(sys.argv[2]) if len(sys.argv) > 2 else default
    with tempfile.TemporaryDirectory(prefix="evenkeel-proof-") as directory:
        if not test(Path(directory), number):
            sys.exit(f"{name}: failed")
    print(f"{name}: passed")


if __name__ == "__main__":
    main()
