"""After a crash at any crash point, the next process brings the story to its normal end."""

from __future__ import annotations

import asyncio
import os
import shutil
import sys
from pathlib import Path

import pytest

from tests.harness.crashpoints.files import Disk, copy_of, half_written, restore_files
from tests.harness.crashpoints.points import CrashInjector, Mode, Point
from tests.harness.crashpoints.process import ControllerProcess, LockMode
from tests.harness.crashpoints.stable_paths import stable_directory
from tests.harness.crashpoints.story_run import explore
from tests.harness.crashpoints.sweep import (
    PAIRED,
    CaseResult,
    OneOfEachKind,
    all_cases,
    carry_out,
    cases_of,
    run_case,
    run_without_crash,
    select_spread,
    story_of,
)
from tests.harness.simulation.bugs.bug import Bug, apply_bug
from tests.harness.simulation.process import Process, ProcessKilledError
from tests.harness.stories.all_stories import ALL_STORIES
from tests.harness.thorough import one_in

pytestmark = [
    # A process that is killed directly after opening a file does not close it.
    pytest.mark.filterwarnings("ignore:unclosed file:ResourceWarning"),
    # Workers of pytest have another thread, which is not needed after a fork.
    pytest.mark.filterwarnings("ignore:.*multi-threaded:DeprecationWarning"),
]

SLUGS = tuple(one.slug for one in ALL_STORIES)
SHORT = (
    "a-fleet-is-created",
    "a-fleet-shrinks",
    "a-fleet-deletion-is-cancelled-during-its-hold-time",
)
KINDS = (
    *SHORT,
    "a-fleet-shrinks-by-single-deletions",
    "a-fleet-is-deleted-while-it-grows",
    "deletions-leave-orphaned-resources",
)
"""Stories that have every kind of crash point."""
MISSING = {LockMode.FILE: set[Mode](), LockMode.LEASED: {Mode.TORN}}
"""With leases, crash points in files are excluded."""
GROUPS = 6


def points_of(slug: str, lock_mode: LockMode) -> list[tuple[str, tuple[Mode, ...]]]:
    """Return the crash points of a run, with their modes."""
    return [(str(one.kind), tuple(one.states)) for one in run_without_crash(slug, lock_mode).points]


def errors_of(results: list[CaseResult]) -> list[str]:
    """Return the errors of the cases."""
    print(f"{len(results)} cases, {sum(len(one.case.equivalent) for one in results)} crashes")
    return [str(one.verdict) for one in results if one.verdict.errors]


@pytest.mark.slow
@pytest.mark.parametrize("lock_mode", LockMode)
def test_all_kinds_of_crash_points(lock_mode: LockMode) -> None:
    """A crash at every kind of crash point, in every mode, causes no error."""
    selection = OneOfEachKind()
    results = [one for slug in KINDS for one in carry_out(slug, lock_mode, selection)]
    crashed = {(str(kind), mode) for one in results for kind, mode in one.case.equivalent}
    assert errors_of(results) == []
    assert crashed == selection.met
    assert {mode for _, mode in crashed} == set(Mode) - MISSING[lock_mode]


@pytest.mark.slow
@pytest.mark.parametrize("group", one_in(3, range(GROUPS)))
def test_crashes_in_all_stories(group: int) -> None:
    """Some crashes in a few stories cause no error, alternating the lock mode; ``make thorough`` runs all stories and modes."""
    slugs = one_in(10, SLUGS[group::GROUPS], group % 2)
    results = [
        one
        for number, slug in enumerate(slugs)
        for lock_mode in one_in(len(LockMode), list(LockMode), number % len(LockMode))
        for one in carry_out(slug, lock_mode, select_spread(number % 16))
    ]
    assert errors_of(results) == []
    assert {one.verdict.slug for one in results} == set(slugs)


def test_chosen_stories_exist() -> None:
    """The stories that are used for all kinds of crash points and for pairs exist."""
    assert set(KINDS) <= set(SLUGS)
    assert set(PAIRED) <= set(SLUGS)


@pytest.mark.parametrize("lock_mode", one_in(2, list(LockMode)))
def test_forked_crash_has_the_same_result(lock_mode: LockMode) -> None:
    """A crash in a forked process has the same result as one in a run from the beginning."""
    (slug, *_) = SHORT
    results = carry_out(slug, lock_mode, lambda number, *_: number % 12 == 3)
    assert len(results) > 2
    assert [run_case(slug, one.case.plan) for one in results] == [one.verdict for one in results]


def test_forked_runs_find_all_crashes() -> None:
    """Forked runs find all crashes, and group those that leave the same state."""
    (slug, *_) = SHORT
    _, found = explore(story_of(slug), LockMode.LEASED, lambda *_: False)
    wanted = [set(case.equivalent) for case in cases_of(slug, LockMode.LEASED)]
    assert sorted(sorted(map(str, set(one.equivalent))) for one in found) == sorted(
        sorted(map(str, one)) for one in wanted
    )
    assert [one.number for one in found] == list(range(len(wanted)))


def test_second_crash_has_the_same_result() -> None:
    """A second crash, forked from the first, has the same result as in a run from the beginning."""
    (slug, *_) = SHORT
    results = carry_out(slug, LockMode.LEASED, lambda number, *_: number == 0, pairs=True)
    crashes = [one.case.plan.crashes for one in results]
    assert len(crashes) > 9
    assert len({first for first, _ in crashes}) == 1
    assert all(first[0] < second[0] for first, second in crashes)
    assert run_case(slug, results[-1].case.plan) == results[-1].verdict
    assert errors_of(results) == []


def test_failed_process_is_an_error() -> None:
    """An exception after a crash, or the end of the forked process, is reported as an error."""
    (slug, *_) = SHORT
    mine = os.getpid()
    clean_up = ControllerProcess.clean_up

    def fail(self: ControllerProcess) -> None:
        if self.process.dead and os.getpid() != mine:
            raise KeyError("test error")
        clean_up(self)

    def end_process(_: ControllerProcess) -> None:
        if os.getpid() != mine:
            os._exit(3)

    with apply_bug(Bug("an error after a crash", ((ControllerProcess, "clean_up", fail),))):
        (one,) = carry_out(slug, LockMode.FILE, lambda number, *_: number == 0)
    assert one.verdict.errors[0] == "KeyError: 'test error'"
    with apply_bug(
        Bug("the process ends at a crash", ((ControllerProcess, "clean_up", end_process),))
    ):
        (one,) = carry_out(slug, LockMode.LEASED, lambda number, *_: number == 0)
    assert one.verdict.errors[0] == "the forked process ended with status 768"


def test_directory_is_copied_with_open_files() -> None:
    """After a fork, the path and open files refer to a copy; the original files are unchanged."""
    with stable_directory() as directory:
        file = directory.path / "f"
        before = directory.path.readlink()
        file.write_bytes(b"012")
        with file.open("ab", buffering=0) as stream:
            directory.move()
            stream.write(b"345")
        assert file.read_bytes() == b"012345"
        assert (before / "f").read_bytes() == b"012"
        assert directory.path.readlink() != before
        shutil.rmtree(before)


@pytest.mark.parametrize("lock_mode", LockMode)
def test_crash_points_are_reproducible(lock_mode: LockMode) -> None:
    """The same plan meets the same crash points, and the process is killed at the right one."""
    (slug, *_) = SHORT
    run_without_crash.cache_clear()
    before = points_of(slug, lock_mode)
    run_without_crash.cache_clear()
    assert points_of(slug, lock_mode) == before
    cases = [case for case in all_cases(slug) if case.plan.lock_mode is lock_mode]
    ((number, _),) = cases[-1].plan.crashes
    assert run_case(slug, cases[-1].plan).places == (before[number - 1][0],)


@pytest.mark.parametrize("slug", ["the-hold-time-of-a-fleet-deletion-is-extended", "holds-expire"])
def test_stories_violate_no_invariant(slug: str) -> None:
    """The invariants of the simulation report nothing for a story without a crash."""
    for lock_mode in LockMode:
        reference = run_without_crash(slug, lock_mode)
        assert (reference.errors, reference.violations, reference.crashed) == ((), (), ())


def test_every_kind_of_operation_is_traced() -> None:
    """There are crash points for Azure, leases, locks, the audit trail, saved specs, approvals and specs."""
    touched = {
        point.kind.what for slug in SHORT for point in run_without_crash(slug, LockMode.FILE).points
    }
    leased = {str(point.kind) for point in run_without_crash(SHORT[0], LockMode.LEASED).points}
    assert touched == {
        "approvals",
        "audit",
        "cloud",
        "last good",
        "lock",
        "specs",
        "state directory",
    }
    assert {"lease acquire", "lease release"} <= leased


def write_twice(path: Path) -> None:
    """Write to a file twice: directly, and through a buffer."""
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT)
    os.write(descriptor, b"0123456789")
    os.close(descriptor)
    with path.open("ab") as file:
        file.write(b"abcdef")
        file.flush()


def modes_of(points: list[Point]) -> list[tuple[str, tuple[Mode, ...]]]:
    return [(one.kind.operation, tuple(one.states)) for one in points]


def test_system_calls_are_crash_points(tmp_path: Path) -> None:
    """Each system call on a file is a crash point, with a torn mode if half of its data can be on the disk."""
    injector = CrashInjector()
    Disk(tmp_path, injector).run(Process("p", "h"), "file", lambda: write_twice(tmp_path / "f"))
    both, all_three = (Mode.BEFORE, Mode.AFTER), (Mode.BEFORE, Mode.TORN, Mode.AFTER)
    assert modes_of(injector.points) == [
        ("open", both),
        ("write", all_three),
        ("open", both),
        ("write", both),
        ("flush", all_three),
    ]
    assert sys.getprofile() is None


@pytest.mark.parametrize(
    ("number", "mode", "left"),
    [
        (1, Mode.BEFORE, {}),
        (1, Mode.AFTER, {"f": b""}),
        (2, Mode.TORN, {"f": b"01234"}),
        (2, Mode.AFTER, {"f": b"0123456789"}),
        (4, Mode.AFTER, {"f": b"0123456789"}),
        (5, Mode.TORN, {"f": b"0123456789abc"}),
        (5, Mode.AFTER, {"f": b"0123456789abcdef"}),
    ],
)
def test_crash_leaves_written_data(
    number: int, mode: Mode, left: dict[str, bytes], tmp_path: Path
) -> None:
    """A crash leaves what had been written by then, but not buffered data."""
    disk = Disk(tmp_path, CrashInjector({number: mode}))

    async def write() -> None:
        disk.run(Process("p", "h"), "file", lambda: write_twice(tmp_path / "f"))

    with pytest.raises(ProcessKilledError):
        asyncio.run(write())
    disk.clean_up()
    assert copy_of(tmp_path) == left


def test_directory_is_restored(tmp_path: Path) -> None:
    """Changed, deleted and new files are restored."""
    (tmp_path / "kept").write_bytes(b"1")
    (tmp_path / "gone").write_bytes(b"2")
    before = copy_of(tmp_path)
    (tmp_path / "kept").write_bytes(b"3")
    (tmp_path / "gone").unlink()
    (tmp_path / "new").write_bytes(b"4")
    restore_files(tmp_path, before)
    assert copy_of(tmp_path) == before


def test_write_within_a_sector_is_atomic() -> None:
    """Data that is overwritten within a sector is written completely or not at all; appended data can be cut off."""
    assert half_written({"a": b"old"}, {"a": b"new"}) is None
    assert half_written({"a": b"old"}, {"a": b"old and"}) == {"a": b"old a"}
