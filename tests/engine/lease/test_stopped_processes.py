"""Real processes with leases in Azurite and an emulated ARM: paused, continued and killed.

Leases are as short as Azure allows, so each story takes half a minute. ``python -m
tests.engine.lease.long_stop`` runs the same stories with leases of 45 seconds and pauses of 90.
"""

from __future__ import annotations

import signal
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

import pytest
from click.testing import CliRunner

from controller.cli.main import cli
from tests.engine.lease.stopped_processes import (
    TAKEOVER_SHARE,
    check,
    lease_setup,
    pause_before_sending,
    pause_daemon_during_deletion,
    pause_during_deletion,
)
from tests.harness.thorough import one_in

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from pathlib import Path

    from tests.engine.lease.stopped_processes import LeaseSetup, Result
from tests.harness.fakes.azurite import Azurite

pytestmark = pytest.mark.slow

SECONDS = 15
STOP_SECONDS = 22
"""Longer than a takeover."""
HARMLESS = {("DELETE", 204), ("POST", 202), ("PUT", 409), ("PUT", 412), ("PATCH", 412)}
"""Late requests that change nothing: for deleted VMs, for names that exist, with an old etag."""


def in_parallel[T](folder: Path, names: Sequence[str], story: Callable[[str, Path], T]) -> list[T]:
    """Run a story for each name at the same time, because stories mostly wait for leases to expire."""
    folders = [folder / name for name in names]
    for one in folders:
        one.mkdir()
    with ThreadPoolExecutor(len(names)) as pool:
        return list(pool.map(story, names, folders))


@pytest.mark.slow
def test_process_paused_during_a_deletion(azurite: Azurite, tmp_path: Path) -> None:
    """When one of two or three processes is paused during a deletion, the others finish it, and no VM is deleted twice."""

    def story(count: str, folder: Path) -> Result:
        with lease_setup(azurite, folder, SECONDS) as setup:
            return pause_during_deletion(setup, int(count), STOP_SECONDS)

    for result in in_parallel(tmp_path, ["2", "3"], story):
        print(result)
        assert result.takeover < SECONDS * TAKEOVER_SHARE
        assert (result.deletions, result.creations) == (6, 11)


@pytest.mark.slow
def test_daemon_paused_during_a_deletion(azurite: Azurite, tmp_path: Path) -> None:
    """The same with two or three ``evenkeel run``: the paused one records no further intent in its audit trail."""

    def story(count: str, folder: Path) -> Result:
        with lease_setup(azurite, folder, SECONDS) as setup:
            result = pause_daemon_during_deletion(setup, int(count), STOP_SECONDS)
            shut_down(setup)
        return result

    for result in in_parallel(tmp_path, one_in(2, ["2", "3"]), story):
        print(result)
        assert result.takeover < SECONDS * TAKEOVER_SHARE
        assert (result.deletions, result.creations) == (6, 11)


def shut_down(setup: LeaseSetup) -> None:
    """Every daemon still runs, ends cleanly on SIGTERM, and has a valid audit trail."""
    assert {worker.process.exitcode for worker in setup.workers} == {None}
    for worker in setup.workers:
        worker.send(signal.SIGTERM)
    for worker in setup.workers:
        assert worker.wait(20) == 0
        ran = CliRunner().invoke(cli, ["audit", "verify", str(worker.log.with_name("audit.jsonl"))])
        assert ran.exit_code == 0, ran.output


@pytest.mark.slow
def test_process_paused_before_sending(azurite: Azurite, tmp_path: Path) -> None:
    """A process that was paused between the lease check and the request sends nothing, or a harmless request.

    Usually it sends nothing, because the time limit of the change has passed.
    """

    def story(call: str, folder: Path) -> list[tuple[str, int]]:
        with lease_setup(azurite, folder, SECONDS) as setup:
            return pause_before_sending(setup, call)

    calls = ["operate", "delete", "create", "putGroup"]
    for call, late in zip(calls, in_parallel(tmp_path, calls, story), strict=True):
        print(f"after {call}: {late}")
        assert set(late) <= HARMLESS


@pytest.mark.slow
def test_killed_process_is_replaced(azurite: Azurite, tmp_path: Path) -> None:
    """A process that was killed is replaced within the time limit, and one that ended on SIGTERM at once."""
    with lease_setup(azurite, tmp_path, SECONDS) as setup:
        setup.write_spec(3)
        first = setup.start()
        setup.until("the first has converged", lambda: setup.settled(3, [first]))
        second = setup.start()
        setup.until("the second has started", lambda: bool(second.lines("turn")))
        killed = first.send(signal.SIGKILL)
        first.process.join()
        setup.write_spec(4)
        limit = SECONDS * TAKEOVER_SHARE
        taken = setup.until("it is replaced", lambda: bool(second.lines("pass")), limit + 2)
        assert taken - killed < limit
        setup.until("the second has converged", lambda: setup.settled(4, [second]))
        third = setup.start()
        setup.until("the third has started", lambda: bool(third.lines("turn")))
        ended = second.send(signal.SIGTERM)
        assert second.wait(10) == 0
        taken = setup.until("it is replaced", lambda: bool(third.lines("pass")))
        assert taken - ended < SECONDS / 2
        check(setup)
