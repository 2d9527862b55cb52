"""The audit trail on disk: durable, chained over files, continued after a crash, closed after a modification."""

from __future__ import annotations

import asyncio
import fcntl
import json
import os
import shutil
import subprocess
import sys
import tracemalloc
from collections.abc import Callable
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest

from controller.engine.audit.hash_chain import check_chain
from controller.engine.audit.trail import Trail, TrailError, TrailHeldError, Writer
from controller.engine.audit.trail_files import (
    closed_files,
    companion_file,
    incomplete_tail,
    read_head,
    read_lines,
)
from controller.engine.audit.trail_reader import verify_trail
from controller.engine.system.host import Host
from tests.engine.audit.trails import a_trail, an_intent, bodies, kinds, written
from tests.harness.thorough import one_in

ROOT = Path(__file__).resolve().parents[3]


def refusal(trail: Trail) -> str:
    """The reason why a trail accepts no record."""
    with pytest.raises(TrailError) as caught:
        trail.append(an_intent())
    return str(caught.value)


def test_header_names_the_writer(tmp_path: Path) -> None:
    """A trail starts with its writer and scope, and only its owner can read the files."""
    path = written(tmp_path / "audit.jsonl", count=1)
    header, intent = bodies(path)
    assert (header["kind"], header["controller"]) == ("header", "evenkeel on a test")
    assert (header["scope"], header["part"], header["seq"]) == (["specs/"], 1, 1)
    assert (intent["seq"], intent["prev"]) == (2, header["hash"])
    assert path.stat().st_mode & 0o077 == 0


def test_next_process_continues_the_trail(tmp_path: Path) -> None:
    """A second process continues the chain of the first, and the anchor names the last record."""
    path = written(tmp_path / "audit.jsonl", count=2)
    written(path, count=2)
    assert kinds(path) == ["header", *["intent"] * 4]
    found = check_chain(read_lines(path))
    assert (found.breaks, found.last) == ((), read_head(path))


def test_full_file_is_closed(tmp_path: Path) -> None:
    """A full file is closed, and the chain continues in the next one, which has its own header."""
    path = written(tmp_path / "audit.jsonl", count=9, part_bytes=700)
    parts = [*closed_files(path), path]
    assert [one.name for one in parts[:2]] == ["audit.jsonl.000001", "audit.jsonl.000002"]
    assert {kinds(one)[0] for one in parts} == {"header"}
    assert [bodies(one)[0]["part"] for one in parts] == list(range(1, len(parts) + 1))
    found = check_chain(line for one in parts for line in read_lines(one))
    assert (found.breaks, found.last) == ((), read_head(path))
    written(path, count=1, part_bytes=700)
    assert (
        check_chain(line for one in [*closed_files(path), path] for line in read_lines(one)).breaks
        == ()
    )


def test_closed_files_can_be_archived(tmp_path: Path) -> None:
    """After closed files were moved away, the trail continues, and later files get new names."""
    path = written(tmp_path / "audit.jsonl", count=9, part_bytes=700)
    names = {one.name for one in closed_files(path)}
    for one in closed_files(path):
        one.unlink()
    written(path, count=9, part_bytes=700)
    assert not names & {one.name for one in closed_files(path)}


@pytest.mark.parametrize("kept", [0, 1, 40, -1])
def test_incomplete_record_is_moved_away(tmp_path: Path, kept: int) -> None:
    """An incomplete last record after a crash is kept in another file, reported, and recorded."""
    path = written(tmp_path / "audit.jsonl", count=3)
    whole = path.read_bytes()
    torn = (b'{"kind":"intent","seq":5,' + b"x" * 60)[: kept or 1]
    path.write_bytes(whole + torn)
    trail = a_trail(path)
    assert trail.problem() == ""
    trail.append(an_intent())
    trail.close()
    assert len(trail.messages) == 1
    assert f"{len(torn)} bytes were an incomplete record" in trail.messages[0]
    note = bodies(path)[4]
    assert (note["what"], kinds(path)[4:]) == ("tornTail", ["note", "intent"])
    (aside,) = tmp_path.glob("audit.jsonl.torn-*")
    assert aside.read_bytes() == torn
    assert aside.stat().st_mode & 0o077 == 0
    assert check_chain(read_lines(path)).breaks == ()


def test_next_process_reports_an_incomplete_record(tmp_path: Path) -> None:
    """If a process crashes between moving an incomplete record away and reporting it, the next one does that."""
    path = written(tmp_path / "audit.jsonl", count=3)
    path.write_bytes(path.read_bytes() + b'{"kind":')

    def crash() -> datetime:
        raise KeyboardInterrupt

    first = Trail(path, Writer("the first"), crash)
    with pytest.raises(KeyboardInterrupt):
        first.open()
    first.close()  # as the kernel does
    assert kinds(path)[4:] == []
    written(path, count=1)
    assert kinds(path)[4:] == ["note", "intent"]
    assert [one.read_bytes() for one in tmp_path.glob("*.torn-*")] == [b'{"kind":']


def test_two_crashes_before_the_anchor(tmp_path: Path) -> None:
    """After two crashes in a row between a record and its anchor, the trail continues."""
    path = tmp_path / "audit.jsonl"
    head = companion_file(path, "head")
    first = a_trail(path)
    first.open()
    first.close()
    head.write_bytes(b"")
    second = a_trail(path)
    second.open()
    anchor = head.read_bytes()
    second.append(an_intent())
    second.close()
    head.write_bytes(anchor)
    assert kinds(written(path, count=1)) == ["header", "intent", "intent"]


def test_failed_opening_leaves_no_file_open(tmp_path: Path) -> None:
    """A trail that repeatedly cannot be opened leaves no open file descriptors."""
    path = written(tmp_path / "audit.jsonl", count=1)
    (tmp_path / "audit.jsonl.torn-of-another-kind.untold").mkdir()
    trail = a_trail(path)
    assert "cannot be written" in trail.problem()
    before = len(list(Path("/dev/fd").iterdir()))
    for _ in range(5):
        assert trail.problem() != ""
    assert len(list(Path("/dev/fd").iterdir())) == before
    trail.close()


@pytest.mark.parametrize("whole", [0, 1, 65_535, 65_536, 200_000])
@pytest.mark.parametrize("torn", [0, 1, 65_535, 65_536, 65_537, 200_000])
def test_incomplete_end_of_any_length_is_found(tmp_path: Path, whole: int, torn: int) -> None:
    """The bytes after the last line are found completely, whatever their length."""
    path = tmp_path / "audit.jsonl"
    lines = b"x" * (whole - 1) + b"\n" if whole else b""
    path.write_bytes(lines + b"y" * torn)
    assert incomplete_tail(path) == (whole, b"y" * torn)


def test_opening_reads_only_the_end(tmp_path: Path) -> None:
    """Opening a large trail does not read all of it to find its end."""
    path = tmp_path / "audit.jsonl"
    path.write_bytes((b"x" * 99 + b"\n") * 80_000)
    tracemalloc.start()
    try:
        assert incomplete_tail(path) == (8_000_000, b"")
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak < 1_000_000


@pytest.mark.slow
def test_missing_end_stops_the_trail(tmp_path: Path) -> None:
    """If its end is missing, a trail accepts no record, wherever it was cut off."""
    path = written(tmp_path / "audit.jsonl", count=3)
    whole = path.read_bytes()
    for cut in one_in(5, range(1, len(whole))):
        path.write_bytes(whole[:cut])
        trail = a_trail(path)
        problem = trail.problem()
        trail.close()
        assert "its end is missing" in problem, cut
        # Each start lists the directory, which would grow by a file for each cut.
        for torn in tmp_path.glob("*.torn-*"):
            torn.unlink()


@pytest.mark.parametrize("cut", [-1, -40, -300])
@pytest.mark.parametrize("count", [2, 9])
def test_copied_trail_continues(tmp_path: Path, count: int, cut: int) -> None:
    """A backup that was made while records were written can be used. The missing records are named, and later checks pass."""
    path = written(tmp_path / "audit.jsonl", count=count, part_bytes=1500)
    copy = shutil.copytree(tmp_path, tmp_path / "backup") / path.name
    copy.write_bytes(path.read_bytes()[:cut])
    for number in range(2):
        trail = a_trail(copy)
        trail.append(an_intent())
        trail.close()
        assert [" are missing" in one for one in trail.messages][:1] == [True][number:]
    last = read_head(path)
    assert last is not None
    header = bodies(copy)[0]
    assert (header["continues"], header["prev"]) == (last.seq, last.hash)
    (gap,) = verify_trail(copy).breaks
    assert "missing before record" in gap.sentence


@pytest.mark.parametrize(
    ("old", "new", "words"),
    [
        (b"web-000002", b"web-000009", "audit.jsonl:3: record 3 was modified"),
        (b'"kind":"header"', b'"kind":"intent"', "audit.jsonl:1: record 1 was modified"),
    ],
)
def test_modified_record_stops_the_trail(
    tmp_path: Path, old: bytes, new: bytes, words: str
) -> None:
    """A modified trail accepts no record; after it was moved away, a new one is created."""
    path = written(tmp_path / "audit.jsonl")
    path.write_bytes(path.read_bytes().replace(old, new))
    trail = a_trail(path)
    problem = refusal(trail)
    assert words in problem
    assert "move " in problem
    assert refusal(trail) == problem
    before = path.read_bytes()
    for one in tmp_path.glob("audit.jsonl*"):
        if one.suffix != ".lock":
            one.rename(tmp_path / f"old-{one.name}")
    trail.append(an_intent())
    trail.close()
    assert (tmp_path / "old-audit.jsonl").read_bytes() == before
    assert kinds(path) == ["header", "intent"]


def test_missing_anchor_stops_the_trail(tmp_path: Path) -> None:
    """A trail without its anchor does not count as a new trail."""
    path = written(tmp_path / "audit.jsonl")
    companion_file(path, "head").unlink()
    assert "was modified" in refusal(a_trail(path))


def _move(path: Path) -> None:
    path.rename(path.with_name("audit.jsonl.1"))


def _move_and_create(path: Path) -> None:
    _move(path)
    path.touch()


def _copy_and_truncate(path: Path) -> None:
    path.with_name("audit.jsonl.1").write_bytes(path.read_bytes())
    os.truncate(path, 0)


@pytest.mark.parametrize("running", [True, False])
@pytest.mark.parametrize("rotate", [_move, _move_and_create, _copy_and_truncate])
def test_rotated_trail_continues(
    tmp_path: Path, rotate: Callable[[Path], None], *, running: bool
) -> None:
    """After logrotate has moved or emptied the trail, no record is lost, and the chain continues in a new file."""
    path = tmp_path / "audit.jsonl"
    trail = a_trail(path)
    trail.append(an_intent(1))
    if not running:
        trail.close()
    rotate(path)
    if not running:
        trail = a_trail(path)
    trail.append(an_intent(2))
    trail.close()
    assert ["moved away after record 2" in one for one in trail.messages] == [True]
    records = (*bodies(tmp_path / "audit.jsonl.1"), *bodies(path))
    assert [one["seq"] for one in records] == [1, 2, 3, 4]
    assert bodies(path)[0]["continues"] == 2
    assert verify_trail(path, archived=True).intact
    (note,) = verify_trail(path).notes
    assert "--archived" in note


def test_crash_before_the_anchor_is_no_modification(tmp_path: Path) -> None:
    """A trail that is ahead of its anchor after a crash continues."""
    path = written(tmp_path / "audit.jsonl", count=1)
    old = companion_file(path, "head").read_bytes()
    written(path, count=1)
    companion_file(path, "head").write_bytes(old)
    written(path, count=1)
    assert kinds(path) == ["header", "intent", "intent", "intent"]
    fresh = tmp_path / "fresh.jsonl"
    fresh.touch()
    companion_file(fresh, "head").touch()
    written(fresh, count=1)
    assert kinds(fresh) == ["header", "intent"]


def test_two_processes_share_a_trail(tmp_path: Path) -> None:
    """Two processes that write in turn continue one chain, also after one of them has closed a full file."""
    path = tmp_path / "audit.jsonl"
    first, second = a_trail(path, part_bytes=700), a_trail(path, part_bytes=700)
    for _ in range(4):
        first.append(an_intent())
        second.append(an_intent())
    first.close()
    second.close()
    found = verify_trail(path)
    assert (found.breaks, len(found.changes)) == ((), 8)


def test_held_trail_is_refused(tmp_path: Path) -> None:
    """While another process does not release the trail, nothing is recorded, but the trail counts as writable."""
    path = written(tmp_path / "audit.jsonl", count=1)
    with companion_file(path, "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        trail = a_trail(path)
        with pytest.raises(TrailHeldError, match="another process does not release"):
            trail.open(timeout_seconds=0)
        assert trail.problem() == ""


def _edit(path: Path) -> None:
    path.write_bytes(path.read_bytes().replace(b"web-000002", b"web-2"))


def _cut(path: Path) -> None:
    """Remove the last record, and make the anchor match."""
    lines = path.read_bytes().splitlines(keepends=True)
    path.write_bytes(b"".join(lines[:-1]))
    last = json.loads(lines[-2])
    head = json.dumps({"seq": last["seq"], "hash": last["hash"]})
    companion_file(path, "head").write_text(head)


def _empty(path: Path) -> None:
    """Empty the file, as logrotate does, and make the anchor match the header."""
    header = json.loads(path.read_bytes().splitlines()[0])
    os.truncate(path, 0)
    companion_file(path, "head").write_text(json.dumps({"seq": 1, "hash": header["hash"]}))


@pytest.mark.parametrize("edit", [_edit, _cut, _empty])
def test_modification_stops_a_running_process(tmp_path: Path, edit: Callable[[Path], None]) -> None:
    """After the trail was modified, the process that writes it accepts no further record."""
    trail = a_trail(tmp_path / "audit.jsonl")
    trail.append(an_intent(1))
    trail.append(an_intent(2))
    edit(trail.path)
    assert "was modified" in refusal(trail)
    assert "was modified" in trail.problem()


def test_unwritable_directory_fails_closed(tmp_path: Path) -> None:
    """If nothing can be written, the error says so; as soon as it can, the trail continues."""
    directory = tmp_path / "state"
    directory.write_text("a file where the directory should be")
    trail = a_trail(directory / "audit.jsonl")
    assert "cannot be written (File exists); no changes are made until it can" in refusal(trail)
    assert trail.problem() != ""
    directory.unlink()
    trail.append(an_intent())
    trail.close()
    assert kinds(directory / "audit.jsonl") == ["header", "note", "intent"]


DISK_FULL = """
import resource, signal, sys
from pathlib import Path
from controller.engine.audit.trail import TrailError
from tests.engine.audit.trails import a_trail, an_intent
signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
path = Path(sys.argv[1])
trail = a_trail(path)
trail.append(an_intent(1))
full = path.stat().st_size + int(sys.argv[2])
resource.setrlimit(resource.RLIMIT_FSIZE, (full, resource.RLIM_INFINITY))
for _ in range(2):
    try:
        trail.append(an_intent(2))
        print("written")
    except TrailError as error:
        print(error)
trail.record_later({"kind": "result", "intent": 2})
resource.setrlimit(resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY, resource.RLIM_INFINITY))
trail.append(an_intent(3))
trail.close()
"""


@pytest.mark.slow
@pytest.mark.parametrize("room", [0, 8, 100])
def test_full_disk_fails_closed_and_recovers(tmp_path: Path, room: int) -> None:
    """On a full disk nothing counts as recorded; delayed records are written first when there is space."""
    path = tmp_path / "audit.jsonl"
    done = subprocess.run(  # noqa: S603 -- our own program
        [sys.executable, "-c", DISK_FULL, str(path), str(room)],
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        check=True,
    )
    assert done.stdout.count("File too large") == 2
    found = check_chain(read_lines(path))
    assert (found.breaks, found.last) == ((), read_head(path))
    assert kinds(path) == ["header", "intent", "note", "result", "intent"]
    assert bodies(path)[2]["what"] == "recovered"
    assert bodies(path)[3]["late"] is True


def test_simultaneous_records_share_a_write(tmp_path: Path) -> None:
    """Simultaneous records are written in the order of the calls."""
    path = tmp_path / "audit.jsonl"
    trail = a_trail(path)

    async def story() -> list[int]:
        found = await asyncio.gather(*(trail.record(an_intent(n)) for n in range(50)))
        return [one.seq for one in found]

    assert asyncio.run(story()) == list(range(2, 52))
    # Again in another event loop of the same process.
    assert asyncio.run(story()) == list(range(52, 102))
    trail.close()
    assert check_chain(read_lines(path)).breaks == ()


def test_host_without_free_threads_is_an_error(tmp_path: Path) -> None:
    """If no thread can be started, as at the process limit of a container, the record fails; it does not wait for ever."""

    async def refuse(_call: Callable[[], object], /) -> Any:
        raise RuntimeError("can't start new thread")

    trail = a_trail(tmp_path / "audit.jsonl", host=Host(run_until_done=refuse))
    with pytest.raises(TrailError, match="can't start new thread"):
        asyncio.run(asyncio.wait_for(trail.record(an_intent()), 5))


def test_delayed_results_are_written_at_the_end(tmp_path: Path) -> None:
    """Delayed records are written when the trail is closed, or reported if that fails."""
    trail = a_trail(tmp_path / "audit.jsonl")
    trail.append(an_intent())
    trail.record_later({"kind": "result", "intent": 2})
    trail.close()
    assert kinds(trail.path)[-1] == "result"
    missing = a_trail(tmp_path / "audit.jsonl" / "below")
    missing.record_later({"kind": "result", "intent": 2})
    missing.close()
    assert "1 results could not be recorded" in missing.messages[0]


def test_records_are_redacted(tmp_path: Path) -> None:
    """Secrets are removed from records before they are written."""
    trail = a_trail(tmp_path / "audit.jsonl")
    trail.append(
        {"kind": "result", "message": "see https://x/y?sig=abc123", "userData": "c2VjcmV0"}
    )
    trail.close()
    text = trail.path.read_text()
    assert "abc123" not in text
    assert "c2VjcmV0" not in text
