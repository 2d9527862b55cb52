"""``evenkeel demo``: its output is correct, short and always the same."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from controller.cli.simulate.run_demo import demo_fleets
from tests.cli.golden_transcripts import check_transcript, longest_line

if TYPE_CHECKING:
    from tests.cli.command_line import Shell

pytestmark = pytest.mark.slow


def test_output_of_the_demo(shell: Shell) -> None:
    """The demo succeeds with the output in the golden file."""
    ran = shell.run("demo")
    assert (ran.code, ran.err) == (0, "")
    check_transcript("demo", ran.out)


def test_demo_is_short(shell: Shell) -> None:
    """The output has at most 165 lines of 80 columns."""
    out = shell.run("demo").out
    assert len(out.splitlines()) <= 165
    assert longest_line(out) <= 80


def test_demo_is_reproducible(shell: Shell) -> None:
    """Two runs print the same and write no files."""
    assert shell.run("demo").out == shell.run("demo").out
    assert list(shell.folder.iterdir()) == []


def test_demo_keeps_the_locked_vm(shell: Shell) -> None:
    """The VM that would be deleted first is locked and kept, and another one in its zone is deleted."""
    out = shell.run("demo").out
    before, _, after = out.partition(" would be deleted")
    locked = before.split()[-1]
    assert f"  -   {locked} " not in after
    assert f"{locked} is locked (CanNotDelete)" in after
    assert "    zone 3  L  1\n" in after


def test_demo_ends_with_a_rollout(shell: Shell) -> None:
    """The last part replaces all VMs of a fleet, and all of them serve meanwhile."""
    end = shell.run("demo").out.partition("Finally")[2]
    assert "3 VMs created, 3 VMs deleted" in end
    assert "Lowest number of serving VMs: 3 of 3." in end
    assert end.endswith("The fleet matches its spec.\n")


def test_demo_uses_the_examples() -> None:
    """The demo uses the example specs in specs/."""
    assert [fleet.name for fleet in demo_fleets()] == ["web", "ledger", "workers"]
