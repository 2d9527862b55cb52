"""The retention of a trail removes its oldest files, and nothing else passes for that."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING

import pytest

from controller.engine.audit.retention import LARGE_BYTES, space_warning
from controller.engine.audit.trail import Trail
from controller.engine.audit.trail_files import closed_files
from controller.engine.audit.trail_reader import verify_trail
from tests.engine.audit.trails import WRITER, an_intent
from tests.engine.daemon.service_setup import ServiceSetup, run_service
from tests.features.notifications.test_notified_daemon import MINUTE, Inbox
from tests.harness.builders import NOW

if TYPE_CHECKING:
    from pathlib import Path

DAY = timedelta(days=1)


def daily(path: Path, days: int, retention: timedelta, part_bytes: int = 1) -> Path:
    """A trail with a change on each day, after which the retention is applied."""
    for day in range(days):
        trail = Trail(path, WRITER, lambda day=day: NOW + day * DAY, part_bytes=part_bytes)
        trail.append(an_intent(day))
        trail.expire(retention)
        trail.close()
    return path


def kept_days(path: Path) -> list[int]:
    return [int(one.intent["targets"][0][-6:]) for one in verify_trail(path).changes]


def test_old_files_are_removed(tmp_path: Path) -> None:
    """The changes within the retention are kept, and the trail is intact without the others."""
    path = daily(tmp_path / "audit.jsonl", 10, 3 * DAY)
    found = verify_trail(path)
    assert (found.breaks, kept_days(path)) == ((), [6, 7, 8, 9])
    assert found.notes == (f"records 1 to {found.first - 1} were removed after their retention",)


def test_slow_trail_expires_too(tmp_path: Path) -> None:
    """A trail that never fills a file keeps its records for at least the retention and about twice as long at most."""
    path = daily(tmp_path / "audit.jsonl", 30, 5 * DAY, part_bytes=2**20)
    assert verify_trail(path).intact
    assert 6 <= len(kept_days(path)) <= 12


def test_further_removal_is_noticed(tmp_path: Path) -> None:
    """A file that a person removes after those of the retention is still missed."""
    path = daily(tmp_path / "audit.jsonl", 10, 3 * DAY)
    closed_files(path)[0].unlink()
    assert not verify_trail(path).intact
    assert verify_trail(path, archived=True).intact


def test_crash_before_the_removal(tmp_path: Path) -> None:
    """If the note is written and the file is still there, the trail is intact, and the file is removed later."""
    path = daily(tmp_path / "audit.jsonl", 4, 9 * DAY)
    oldest = closed_files(path)[0]
    content = oldest.read_bytes()
    trail = Trail(path, WRITER, lambda: NOW + 3 * DAY)
    trail.expire(2 * DAY)
    oldest.write_bytes(content)
    assert (verify_trail(path).intact, kept_days(path)) == (True, [0, 1, 2, 3])
    trail.expire(2 * DAY)
    trail.close()
    assert (verify_trail(path).intact, kept_days(path)) == (True, [1, 2, 3])


@pytest.mark.slow
@pytest.mark.parametrize("retention", [None, timedelta(minutes=5)])
def test_daemon_applies_the_retention(tmp_path: Path, retention: timedelta | None) -> None:
    """A daemon removes old changes only with a retention."""

    async def script(setup: ServiceSetup) -> None:
        setup.spec("web", 1)
        await setup.host.sleep(21 * MINUTE)

    run_service(tmp_path, script, audit_retention=retention, resync_seconds=600)
    found = verify_trail(tmp_path / "state" / "audit.jsonl")
    assert (found.intact, bool(found.changes)) == (True, retention is None)


@pytest.mark.slow
def test_warning_before_the_volume_is_full(tmp_path: Path) -> None:
    """With 200 MiB left, changes continue, and the log, the page and a receiver are warned once."""

    async def script(setup: ServiceSetup) -> None:
        setup.host.free = 200 * 2**20
        setup.spec("web", 1)
        inbox = Inbox(setup)
        with inbox.running():
            await inbox.sleep(27 * MINUTE)
        (warning,) = setup.service.store.view().warnings
        assert [one["told"] for one in setup.lines.named("audit") if one["warning"]] == [warning]
        assert (inbox.states(), setup.converged("web")) == (["Firing DaemonImpaired"], True)

    run_service(tmp_path, script, resync_seconds=600)


def test_warning_for_an_invisible_limit(tmp_path: Path) -> None:
    """A trail without a retention is warned of at half a gigabyte, however much space its volume seems to have."""
    trail = tmp_path / "audit.jsonl"
    with trail.with_suffix(".jsonl.000001").open("wb") as file:
        file.truncate(LARGE_BYTES)
    assert "--audit-retention" in space_warning(trail, lambda _: 2**40, has_retention=False)
    assert not space_warning(trail, lambda _: 2**40, has_retention=True)
