"""The spec watcher: it combines several sources, reads them in threads and remembers accepted specs."""

from __future__ import annotations

import asyncio
import shutil
import stat
import threading
from collections.abc import Callable, Coroutine
from datetime import datetime
from functools import partial
from pathlib import Path

import pytest

from controller.core.acceptance.acceptance import AcceptedSpecs
from controller.engine.daemon.approvals import Approvals
from controller.engine.daemon.last_good_specs import FILE_NAME, LastGoodSpecs
from controller.engine.daemon.spec_watcher import SpecWatcher
from controller.engine.setup.sources import open_source
from controller.engine.system.clock import WallClock
from controller.engine.system.host import Host
from controller.sources.base import Revision, Snapshot, SourceReadError, SpecSource
from controller.sources.git_source import GitSource
from controller.sources.plain_source import PlainSource
from controller.sources.spec_files import load_specs
from controller.spec.compile import CompileCache
from providers.shielding import shield
from tests.sources.source_setup import Repository, ScriptedClock, replace_link, spec, write
from tests.sources.spec_recorder import (
    SpecRecorder,
    active_replicas,
    freeze_reasons,
    watching_specs,
)
from tests.spec.spec_texts import WEB


def run_test[T](scenario: Coroutine[object, object, T]) -> T:
    """Run a test that takes less than a minute."""
    return asyncio.run(asyncio.wait_for(scenario, 60))


def has_active(now: AcceptedSpecs, **fleets: int) -> bool:
    """Whether exactly these fleets are active, with the given replicas."""
    return active_replicas(now) == fleets


class FakeSource:
    """A source that blocks or raises an exception."""

    def __init__(self, root: str, reads: threading.Event | Exception) -> None:
        self.root = root
        self._reads = reads

    def read(self) -> Snapshot | SourceReadError:
        if isinstance(self._reads, Exception):
            raise self._reads
        self._reads.wait()
        raise OSError("released")

    def watched(self) -> tuple[Path, ...]:
        return (Path("/"),)

    def descends(self, older: Revision, newer: Revision) -> bool | None:
        return older == newer


@pytest.mark.slow
def test_changes_are_seen_without_rescan(tmp_path: Path) -> None:
    """A commit, a replaced link and an edit are noticed without a rescan."""
    repository = Repository(tmp_path / "repository")
    repository.commit(a=1)
    write(tmp_path / "one" / "b.yaml", spec("b", 1))
    write(tmp_path / "two" / "b.yaml", spec("b", 2))
    replace_link(tmp_path / "current", "one")
    plain = write(tmp_path / "plain" / "c.yaml", spec("c", 1))
    paths = [repository.path / "specs", tmp_path / "current", plain.parent]

    async def scenario() -> None:
        sources = [open_source(str(path), ScriptedClock()) for path in paths]
        async with watching_specs(sources, rescan_seconds=3_600.0) as (_watcher, recorder):
            await recorder.until(lambda now: active_replicas(now) == {"a": 1, "b": 1, "c": 1})
            repository.commit(a=2)
            await recorder.until(lambda now: active_replicas(now)["a"] == 2)
            replace_link(tmp_path / "current", "two")
            await recorder.until(lambda now: active_replicas(now)["b"] == 2)
            write(plain, spec("c", 2))
            await recorder.until(lambda now: active_replicas(now) == {"a": 2, "b": 2, "c": 2})

    run_test(scenario())


def test_edit_without_commit_is_reported(tmp_path: Path) -> None:
    """The commit is used, and a warning names the edited file and the option that reads it."""
    repository = Repository(tmp_path)
    repository.commit(a=1)
    edited = write(tmp_path / "specs" / "a.yaml", spec("a", 2))

    async def scenario() -> tuple[str, ...]:
        source = GitSource(str(tmp_path / "specs"))
        async with watching_specs([source]) as (watcher, recorder):
            await recorder.until(lambda now: has_active(now, a=1))
            return watcher.problems

    (problem,) = run_test(scenario())
    assert problem.startswith(f"{edited} differs from the commit that is used")
    assert "`--source plain`" in problem


@pytest.mark.slow
def test_recreated_directory_is_watched(tmp_path: Path) -> None:
    """If a directory is deleted, its fleets are frozen; when it is created again, it is still watched."""
    specs = write(tmp_path / "specs" / "a.yaml", spec("a", 1)).parent

    async def scenario() -> None:
        source = PlainSource(str(specs), ScriptedClock())
        async with watching_specs([source], rescan_seconds=3_600.0) as (_watcher, recorder):
            await recorder.until(lambda now: active_replicas(now) == {"a": 1})
            for number in (2, 3):
                shutil.rmtree(specs)
                await recorder.until(lambda now: freeze_reasons(now) == {"a": "SourceUnreadable"})
                write(specs / "a.yaml", spec("a", number))
                await recorder.until(partial(has_active, a=number))
            write(specs / "below" / "b.yaml", spec("b", 1))
            await recorder.until(lambda now: active_replicas(now) == {"a": 3, "b": 1})
            write(specs / "below" / "b.yaml", spec("b", 2))
            await recorder.until(lambda now: active_replicas(now) == {"a": 3, "b": 2})

    run_test(scenario())


def test_path_created_later_is_read(tmp_path: Path) -> None:
    """A missing path is reported, and read as soon as it exists."""
    specs = tmp_path / "volume" / "specs"

    async def scenario() -> None:
        source = open_source(str(specs), ScriptedClock())
        # A source that is given twice counts once. Otherwise each of its fleets would be defined twice.
        async with watching_specs([source, source], rescan_seconds=3_600.0) as (_watcher, recorder):
            now = await recorder.until(lambda now: now.sources[0].error is not None)
            assert len(now.sources) == 1
            write(specs / "a.yaml", spec("a", 1))
            await recorder.until(partial(has_active, a=1))

    run_test(scenario())


def test_rescan_finds_unnoticed_changes(tmp_path: Path) -> None:
    """A change without a notification is found at the next rescan."""
    hidden = write(tmp_path / "specs" / ".elsewhere" / "a.yaml", spec("a", 1))
    (tmp_path / "specs" / "a.yaml").symlink_to(hidden)

    async def scenario() -> None:
        source = PlainSource(str(tmp_path / "specs"), ScriptedClock())
        async with watching_specs([source], rescan_seconds=0.2) as (_watcher, recorder):
            await recorder.until(lambda now: active_replicas(now) == {"a": 1})
            write(hidden, spec("a", 2))
            await recorder.until(lambda now: active_replicas(now) == {"a": 2})

    run_test(scenario())


def test_failing_source_affects_no_other(tmp_path: Path) -> None:
    """An exception in one source is reported, and does not affect the fleets of others."""
    write(tmp_path / "a.yaml", spec("a", 1))

    async def scenario() -> None:
        sources: list[SpecSource] = [PlainSource(str(tmp_path), ScriptedClock())]
        sources.append(FakeSource("/strange", ValueError("odd")))
        async with watching_specs(sources) as (_watcher, recorder):
            now = await recorder.until(lambda now: active_replicas(now) == {"a": 1})
            error = now.sources[1].error
            assert error is not None
            assert "internal error (ValueError: odd)" in error.message

    run_test(scenario())


@pytest.mark.slow
def test_hanging_source_delays_no_other(tmp_path: Path) -> None:
    """A source that hangs is reported, and does not delay the others or the end of the watcher."""
    write(tmp_path / "a.yaml", spec("a", 1))
    released = threading.Event()

    async def scenario() -> None:
        sources: list[SpecSource] = [PlainSource(str(tmp_path), ScriptedClock())]
        sources.append(FakeSource("/strange", released))
        async with watching_specs(sources, read_limit_seconds=0.2) as (_watcher, recorder):
            now = await recorder.until(lambda now: active_replicas(now) == {"a": 1})
            error = now.sources[1].error
            assert error is not None
            assert error.code == "SourceSlow"

    run_test(scenario())
    released.set()


def test_last_good_specs_survive_restart(tmp_path: Path) -> None:
    """After a restart, the last valid form of broken and removed specs is known, including user data."""
    specs = tmp_path / "specs"
    write(specs / "a.yaml", spec("a", 1) + "---\n" + spec("c", 1))
    write(specs / "b.yaml", spec("b", 2))
    text = WEB.replace("    os: Linux", "    os: Linux\n    userData: {file: first.sh}")
    write(specs / "web.yaml", text)
    write(specs / "first.sh", "echo\n")
    state = tmp_path / "state"
    source = PlainSource(str(specs), ScriptedClock())

    async def before() -> None:
        async with watching_specs([source], last_good=LastGoodSpecs(state)) as (_watcher, recorder):
            await recorder.until(lambda now: len(active_replicas(now)) == 4)

    async def after() -> None:
        async with watching_specs([source], last_good=LastGoodSpecs(state)) as (watcher, recorder):
            now = await recorder.until(lambda now: "NotReadYet" not in freeze_reasons(now).values())
            assert freeze_reasons(recorder.accepted[0]) == dict.fromkeys(
                ("a", "b", "c", "web"), "NotReadYet"
            )
            assert freeze_reasons(now) == {
                "a": "SpecBroken",
                "b": "SpecVanished",
                "web": "SpecBroken",
            }
            fleets = {one.name: one.fleet for one in now.specs}
            assert {name: fleet and fleet.replicas for name, fleet in fleets.items()} == {
                "a": 1,
                "b": 2,
                "c": 1,
                "web": 6,
            }
            assert watcher.problems == ()

    run_test(before())
    write(specs / "a.yaml", spec("a", 1).replace("replicas", "replica") + "---\n" + spec("c", 1))
    (specs / "b.yaml").unlink()
    (specs / "first.sh").unlink()
    run_test(after())


def test_used_name_freezes_only_the_new_fleet(tmp_path: Path) -> None:
    """If a new spec in the same file has the name of a running fleet, that fleet is still reconciled, also after a restart."""
    file, state = write(tmp_path / "specs" / "a.yaml", spec("a", 1)), tmp_path / "state"
    source = PlainSource(str(file.parent), ScriptedClock())
    other = spec("a", 5).replace("  azure:\n", "  azure:\n    scaleSet: other\n")

    async def until(replicas: int) -> AcceptedSpecs:
        async with watching_specs([source], last_good=LastGoodSpecs(state)) as (_watcher, recorder):
            return await recorder.until(lambda now: active_replicas(now) == {"a": replicas})

    run_test(until(1))
    for replicas in (2, 3):
        write(file, other + "---\n" + spec("a", replicas))
        now = run_test(until(replicas))
        assert freeze_reasons(now) == {"a": "ClaimedTwice"}


def test_stop_waits_for_running_save(tmp_path: Path) -> None:
    """If the watcher stops while it saves, its last save begins only when that one has ended."""
    source = PlainSource(
        str(write(tmp_path / "specs" / "a.yaml", spec("a", 1)).parent), ScriptedClock()
    )
    events: list[str] = []

    class RecordedSaves(LastGoodSpecs):
        def save(self, *_arguments: object) -> None:
            events.append("begins")

    async def scenario() -> None:
        stop, threads = asyncio.Event(), []

        async def slow_disk() -> None:
            for _ in range(50):
                await asyncio.sleep(0)
            events.append("ends")

        async def run_in_thread[T](call: Callable[[], T]) -> T:
            before, result = len(events), call()
            if len(events) > before:
                stop.set()
                threads.append(asyncio.ensure_future(slow_disk()))
                await shield(threads[-1])
            return result

        host, saves = Host(run_in_thread=run_in_thread), RecordedSaves(tmp_path)
        clock = WallClock()
        await SpecWatcher([source], SpecRecorder(), clock, clock, last_good=saves, host=host).run(
            stop
        )

    run_test(scenario())
    assert events == ["begins", "ends", "begins", "ends"]


def test_interruption_survives_restart(tmp_path: Path) -> None:
    """If a spec is broken before a restart and fixed afterwards, the interruption is remembered."""
    specs = tmp_path / "specs"
    write(specs / "a.yaml", spec("a", 1))
    state = tmp_path / "state"
    source = PlainSource(str(specs), ScriptedClock())

    async def interrupted_since(ready: Callable[[AcceptedSpecs], bool]) -> datetime | None:
        async with watching_specs([source], last_good=LastGoodSpecs(state)) as (_watcher, recorder):
            (one,) = (await recorder.until(ready)).specs
            return one.in_force_since

    assert run_test(interrupted_since(lambda now: active_replicas(now) == {"a": 1})) is None
    write(specs / "a.yaml", spec("a", 1).replace("replicas", "replica"))
    since = run_test(interrupted_since(lambda now: freeze_reasons(now) == {"a": "SpecBroken"}))
    assert since is not None
    write(specs / "a.yaml", spec("a", 1))
    assert run_test(interrupted_since(lambda now: active_replicas(now) == {"a": 1})) == since


def test_revision_survives_restart(tmp_path: Path) -> None:
    """A reset to an older commit while the daemon is stopped requires an approval, which a file can give."""
    repository = Repository(tmp_path / "repository")
    first = repository.commit(a=1)
    repository.commit(a=2)
    state = tmp_path / "state"

    async def before() -> None:
        async with watching_specs(
            [GitSource(str(repository.path))], last_good=LastGoodSpecs(state)
        ) as (
            _watcher,
            recorder,
        ):
            await recorder.until(lambda now: active_replicas(now) == {"a": 2})

    async def after() -> None:
        async with watching_specs(
            [GitSource(str(repository.path))],
            last_good=LastGoodSpecs(state),
            approvals=Approvals([], state),
        ) as (watcher, recorder):
            now = await recorder.until(
                lambda now: freeze_reasons(now) == {"a": "RevisionNotDescendant"}
            )
            freeze = now.specs[0].freeze
            assert freeze is not None
            write(
                state / "approvals", f"not a token\n{freeze.token}  # the release was taken back\n"
            )
            watcher.rescan()
            await recorder.until(lambda now: active_replicas(now) == {"a": 1})

    run_test(before())
    repository.git("reset", "--quiet", "--hard", first)
    run_test(after())


@pytest.mark.parametrize(
    ("damage", "words"),
    [
        (lambda text: text[: len(text) // 2], "it is incomplete"),
        (lambda text: text.replace('"name": "a"', '"name": "z"'), "its checksum is wrong"),
        (
            lambda text: text.replace('"formatVersion": 1', '"formatVersion": 9'),
            "written by a newer version of Evenkeel, in format 9; this version reads format 1",
        ),
        (lambda _text: "[]", "it is incomplete"),
    ],
)
def test_damaged_state_file_is_reported(tmp_path: Path, damage: object, words: str) -> None:
    """A state file that is truncated, edited or from another version is reported and ignored."""
    assert callable(damage)
    specs = write(tmp_path / "specs" / "a.yaml", spec("a", 1)).parent
    source = PlainSource(str(specs), ScriptedClock())

    async def scenario(expected: str) -> None:
        async with watching_specs([source], last_good=LastGoodSpecs(tmp_path)) as (
            watcher,
            recorder,
        ):
            await recorder.until(lambda now: active_replicas(now) == {"a": 1})
            assert [expected in one for one in watcher.problems] == ([True] if expected else [])

    run_test(scenario(""))
    memory = tmp_path / FILE_NAME
    assert stat.S_IMODE(memory.stat().st_mode) == 0o600
    write(memory, damage(memory.read_text()))
    run_test(scenario(words))
    assert LastGoodSpecs(tmp_path).load([source.root], WallClock().now).problem == ""


def test_unwritable_state_directory_is_reported(tmp_path: Path) -> None:
    """If the state directory cannot be written, this is reported and the fleets stay active."""
    specs = write(tmp_path / "specs" / "a.yaml", spec("a", 1)).parent
    write(tmp_path / "state", "a file where the directory should be")

    async def scenario() -> None:
        last_good = LastGoodSpecs(tmp_path / "state" / "below")
        source = PlainSource(str(specs), ScriptedClock())
        async with watching_specs([source], last_good=last_good) as (watcher, recorder):
            await recorder.until(lambda now: active_replicas(now) == {"a": 1})
            await watcher._save()
            assert any("cannot be saved" in one for one in watcher.problems)

    run_test(scenario())


@pytest.mark.parametrize("lost", ["a", "b"])
def test_saved_fleets_keep_own_first_boot_files(tmp_path: Path, lost: str) -> None:
    """If one of two fleets in a file has lost its first-boot file, both still have their last valid spec after a restart."""
    specs, state = tmp_path / "specs", tmp_path / "state"
    texts = [spec(name) + f"    userData: {{file: {name}.sh}}\n" for name in "ab"]
    write(specs / "both.yaml", "---\n".join(texts))
    for name in "ab":
        write(specs / f"{name}.sh", f"echo {name}\n")

    async def digests(frozen: dict[str, str]) -> tuple[list[str | None], tuple[str, ...]]:
        source = PlainSource(str(specs), ScriptedClock())
        async with watching_specs([source], last_good=LastGoodSpecs(state)) as (watcher, recorder):
            now = await recorder.until(lambda now: freeze_reasons(now) == frozen)
            return [one.digest for one in now.specs], watcher.problems

    before = run_test(digests({}))
    (specs / f"{lost}.sh").unlink()
    assert [run_test(digests({lost: "SpecBroken"})) for _ in range(2)] == [before, before]


def test_restart_reads_edited_first_boot_file(tmp_path: Path) -> None:
    """A saved spec is not taken over if only its first-boot file was edited while no daemon ran."""
    text = spec("a") + "    userData: {file: a.sh}\n"
    specs = write(tmp_path / "specs" / "a.yaml", text).parent

    async def check() -> None:
        saved = CompileCache()
        source = PlainSource(str(specs), ScriptedClock(), saved=saved)
        async with watching_specs([source], last_good=LastGoodSpecs(tmp_path, saved)) as (_, found):
            (one,) = (await found.until(lambda now: not freeze_reasons(now))).specs
        assert one.digest == load_specs([str(specs)]).fleets[0].spec_digest

    for word in ("old", "new"):
        write(specs / "a.sh", f"echo {word}\n")
        run_test(check())


@pytest.mark.parametrize("is_confirmed", [False, True])
def test_unconfirmed_time_ends_with_restart(tmp_path: Path, *, is_confirmed: bool) -> None:
    """After a restart, a request for a deletion keeps its time only if the cloud had agreed with the clock that dated it."""
    specs, saved = tmp_path / "specs", tmp_path / "state"
    source = PlainSource(str(specs), ScriptedClock())

    async def in_force_since() -> datetime | None:
        watching = watching_specs(
            [source], last_good=LastGoodSpecs(saved), is_clock_confirmed=lambda: is_confirmed
        )
        async with watching as (_watcher, recorder):
            (one,) = (await recorder.until(lambda now: bool(active_replicas(now)))).specs
            return one.in_force_since

    write(specs / "a.yaml", spec("a", 1))
    run_test(in_force_since())
    write(specs / "a.yaml", spec("a", 1) + "  state: Absent\n  deletionPolicy: Delete\n")
    requested, after_restart = run_test(in_force_since()), run_test(in_force_since())
    assert requested <= after_restart <= WallClock().now
    assert (after_restart == requested) is is_confirmed
