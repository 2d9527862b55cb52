"""Verification of a trail: an unmodified one is intact, and each modification is found."""

from __future__ import annotations

from pathlib import Path

import pytest

from controller.engine.audit.hash_chain import Anchor
from controller.engine.audit.recorded_provider import context_of, with_audit
from controller.engine.audit.trail import Trail
from controller.engine.audit.trail_files import closed_files, companion_file, read_head
from controller.engine.audit.trail_reader import TrailVerification, verify_trail
from controller.engine.reconciler import run_pass
from tests.engine.audit.trails import a_trail, an_intent
from tests.engine.reconcile_setup import a_provider, run, web


def a_real_trail(path: Path) -> Path:
    """The trail of a fleet that was created with four VMs and scaled to two, in several files."""
    provider = a_provider()
    clock = provider.region.clock

    def passes(trail: Trail) -> None:
        for replicas in (4, 4, 2, 2):
            run(
                run_pass(
                    web(replicas),
                    provider,
                    clock,
                    wrap_provider=lambda fleet, planned, inner: with_audit(
                        inner, trail, context_of(fleet, planned, "a test"), trail.now
                    ),
                )
            )
            clock.advance(90)

    trail = a_trail(path, part_bytes=3000)
    passes(trail)
    trail.close()
    return path


@pytest.fixture(scope="module")
def real(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """One trail for all tests, which use copies."""
    return a_real_trail(tmp_path_factory.mktemp("real") / "audit.jsonl")


def copy(real: Path, to: Path) -> Path:
    for one in (real, companion_file(real, "head"), *closed_files(real)):
        (to / one.name).write_bytes(one.read_bytes())
    return to / real.name


def files_of(path: Path) -> list[Path]:
    return [*closed_files(path), path]


def lines_of(file: Path) -> list[bytes]:
    return file.read_bytes().splitlines(keepends=True)


def messages(found: TrailVerification) -> str:
    return "\n".join(f"{one.place}: {one.sentence}" for one in found.breaks)


def test_unmodified_trail_is_intact(real: Path) -> None:
    """A trail in several files is intact, and has the result of each change."""
    found = verify_trail(real)
    assert (found.intact, found.first, found.without_result) == (True, 1, 0)
    assert len(found.files) >= 3
    assert found.last == read_head(real)
    calls = [str(one.intent["call"]) for one in found.changes]
    assert (calls.count("create"), calls.count("delete")) == (4, 1)
    assert {one.outcome for one in found.changes} == {"accepted"}


@pytest.mark.slow
def test_each_modification_is_found(real: Path, tmp_path: Path) -> None:
    """Each record that is changed, removed, repeated, moved or cut off is found, in every file."""
    path = copy(real, tmp_path)
    modifications = 0
    for file in files_of(path):
        before = file.read_bytes()
        lines = lines_of(file)
        for number, line in enumerate(lines):
            rest = [*lines[:number], *lines[number + 1 :]]
            tampered_files = {
                "deleted": rest,
                "doubled": [*lines[:number], line, *lines[number:]],
                "cut off here": lines[:number],
                "cut in two": [*lines[:number], line[: len(line) // 2]],
                "first": [line, *rest] if number else rest,
                "last": [*rest, line] if number + 1 < len(lines) else rest,
            }
            for place in range(0, len(line), 7):
                changed = line[:place] + bytes([line[place] ^ 1]) + line[place + 1 :]
                tampered_files[f"byte {place}"] = [*lines[:number], changed, *lines[number + 1 :]]
            for what, tampered in tampered_files.items():
                file.write_bytes(b"".join(tampered))
                assert not verify_trail(path).intact, (file.name, number, what)
                modifications += 1
        file.write_bytes(before)
    assert verify_trail(path).intact
    assert modifications > 500


def test_missing_and_swapped_files_are_found(real: Path, tmp_path: Path) -> None:
    """Missing, empty and swapped files are found. Missing older files can be allowed."""
    path = copy(real, tmp_path)
    first, second = closed_files(path)[:2]
    kept = {one: one.read_bytes() for one in (first, second)}
    first.write_bytes(kept[second])
    second.write_bytes(kept[first])
    assert not verify_trail(path).intact
    second.write_bytes(b"")
    first.write_bytes(kept[first])
    assert not verify_trail(path).intact
    second.write_bytes(kept[second])
    first.unlink()
    assert "are missing before record" in messages(verify_trail(path))
    assert verify_trail(path, archived=True).intact
    second.unlink()
    first.write_bytes(kept[first])
    assert not verify_trail(path, archived=True).intact


def test_anchor_shows_a_missing_end(real: Path, tmp_path: Path) -> None:
    """The anchor shows missing records at the end; if it was changed too, a copy elsewhere shows them."""
    path = copy(real, tmp_path)
    last = verify_trail(path).last
    lines = lines_of(path)
    path.write_bytes(b"".join(lines[:-2]))
    assert "the end is missing or was replaced" in messages(verify_trail(path))
    companion_file(path, "head").unlink()
    assert "the anchor is missing" in messages(verify_trail(path))
    # With write access to both files the missing end can be hidden, except from a copy of the anchor.
    short = verify_trail(path).last
    companion_file(path, "head").write_text(f'{{"seq": {short.seq}, "hash": "{short.hash}"}}')
    assert verify_trail(path).intact
    assert f"{last}: no record has this number" in messages(verify_trail(path, heads=[last]))
    assert not verify_trail(path, heads=[Anchor(3, "0" * 64)]).intact


def test_incomplete_record_is_a_note(real: Path, tmp_path: Path) -> None:
    """An incomplete record after the anchor is being written or was left by a crash; nothing is missing."""
    path = copy(real, tmp_path)
    with path.open("ab") as file:
        file.write(b'{"kind":"inte')
    found = verify_trail(path)
    assert (found.intact, len(found.notes)) == (True, 1)


def test_intents_without_result_are_counted(tmp_path: Path) -> None:
    """An intent without a result is counted and is not a break; a result without an intent is a break."""
    trail = a_trail(tmp_path / "audit.jsonl")
    intent, other = trail.append(an_intent(), an_intent())
    trail.append({"kind": "result", "intent": intent.seq, "outcome": "refused", "code": "No"})
    found = verify_trail(trail.path)
    assert (found.intact, found.without_result) == (True, 1)
    assert [(one.outcome, one.code) for one in found.changes] == [("refused", "No"), (None, "")]
    trail.append({"kind": "result", "intent": intent.seq}, {"kind": "header"})
    trail.close()
    found_messages = messages(verify_trail(trail.path))
    assert f"a result of record {intent.seq}, which expects none" in found_messages
    assert "begin with a header" in found_messages
    assert other.seq == intent.seq + 1
