"""The spec watcher: reads all spec sources repeatedly, and updates the accepted specs after each reading.

Each source is read in a thread of its own, so that a file system that hangs does not block the
others. File notifications start a reading earlier, but sources are also read without them.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from typing import TYPE_CHECKING

from controller.core.acceptance.acceptance import (
    AcceptedSpec,
    AcceptedSpecs,
    BrokenClaim,
    SourceContent,
    SourceContents,
    SourceError,
    accept,
    key_of,
)
from controller.core.acceptance.accepted_specs import unknown_specs
from controller.core.model.fleet_intent import is_deletion_requested
from controller.engine.daemon.last_good_specs import texts_of
from controller.engine.system.clock import sleep_unless
from controller.engine.system.host import HOST
from controller.sources.base import SourceErrorCode, SourceReadError, parse_revision
from providers.shielding import shield

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.engine.daemon.last_good_specs import LastGoodSpecs, SpecText, TextKey
    from controller.engine.system.clock import DaemonClock, MonotonicClock
    from controller.engine.system.host import FileWatcher, Host
    from controller.sources.base import Snapshot, SpecSource
    from controller.spec.compile import BrokenSpec
    from controller.spec.diagnostic import Diagnostic

RESCAN_SECONDS = 30.0
"""The longest time until a change is noticed without a file notification."""
RETRY_SECONDS = 2.0
"""How soon a source is read again that was being written."""
READ_LIMIT_SECONDS = 30.0
"""A source whose reading takes longer counts as unreadable."""
_MIN_PAUSE_SECONDS = 0.01
"""A timer may end a little early, and the time that is then left can be too short for another one."""
_UNKNOWN_TIME = datetime(9000, 1, 1, tzinfo=UTC)
"""Saved in place of a time that may be wrong. The next process replaces a time in the future by its present one."""

type OnChange = Callable[[AcceptedSpecs], None]


@dataclass(frozen=True, slots=True)
class _Reading:
    """The result of reading one source once."""

    content: SourceContent
    diagnostics: tuple[Diagnostic, ...] = ()
    texts: dict[TextKey, SpecText] = field(default_factory=dict)
    warning: str = ""
    unsettled_seconds: float = 0.0


@dataclass(slots=True)
class _WatchedSource:
    """One source with its last content. ``is_changing``: it is being read because its files have changed.

    Edits accepted from ``unsettled_since`` on may be incomplete, until a reading from ``settles_at`` on finds no further one.
    """

    source: SpecSource
    host: Host
    wake_up: asyncio.Event = field(default_factory=asyncio.Event)
    watch: FileWatcher = field(init=False)
    reading: SourceContent | None = None
    diagnostics: tuple[Diagnostic, ...] = ()
    warning: str = ""
    is_changing: bool = False
    unsettled_since: float = math.inf
    settles_at: float = math.inf

    def __post_init__(self) -> None:
        self.watch = self.host.watch(self.source.watched, self.wake_up.set)

    def note(self, found: _Reading, began: float, now: float) -> None:
        """Keep the result of a reading that began at ``began``."""
        is_same = self.reading is not None and self.reading.revision == found.content.revision
        self.reading = found.content
        self.diagnostics, self.warning = found.diagnostics, found.warning
        if found.content.error is not None:
            self.settles_at = math.inf
        elif not found.unsettled_seconds or (is_same and began >= self.settles_at):
            self.unsettled_since = self.settles_at = math.inf
        elif not is_same:
            self.unsettled_since = min(self.unsettled_since, now)
            self.settles_at = now + found.unsettled_seconds


class SpecWatcher:
    """Reads several sources. ``on_change`` is called in the event loop when the accepted specs change.

    Nothing is accepted before every source has been read once or has failed, because two sources
    may have specs for the same fleet. ``clock`` dates the accepted specs; pauses are measured by
    ``monotonic_clock``. ``clock_epoch`` changes when ``clock`` is set, and ``is_clock_confirmed`` says
    whether the cloud has agreed with it since.
    """

    def __init__(  # noqa: PLR0913 -- optional parameters are keywords
        self,
        sources: Sequence[SpecSource],
        on_change: OnChange,
        clock: DaemonClock,
        monotonic_clock: MonotonicClock,
        *,
        last_good: LastGoodSpecs | None = None,
        approvals: Callable[[], frozenset[str]] = frozenset,
        empty_fleets: Callable[[], frozenset[str]] = frozenset,
        unapproved_fleets: Callable[[], frozenset[str]] = frozenset,
        clock_epoch: Callable[[], int] = int,
        is_clock_confirmed: Callable[[], bool] = lambda: True,
        rescan_seconds: float = RESCAN_SECONDS,
        read_limit_seconds: float = READ_LIMIT_SECONDS,
        host: Host = HOST,
    ) -> None:
        # A path that is given twice is one source.
        self._watched = tuple(
            _WatchedSource(one, host) for one in {one.root: one for one in sources}.values()
        )
        self._run_in_thread = host.run_in_thread
        self._on_change = on_change
        self._clock = clock
        self._monotonic_clock = monotonic_clock
        self._approvals = approvals
        self._empty_fleets = empty_fleets
        self._unapproved_fleets = unapproved_fleets
        self._clock_epoch = clock_epoch
        self._is_clock_confirmed = is_clock_confirmed
        self._doubtful_epochs: dict[str, int] = {}
        self._rescan_seconds = rescan_seconds
        self._read_limit_seconds = read_limit_seconds
        self._last_good = last_good
        self._unsaved = asyncio.Event()
        self._saving: asyncio.Future[None] | None = None
        self._texts: dict[TextKey, SpecText] = {}
        self.accepted = AcceptedSpecs()
        self._load_problem = ""
        self._save_problem = ""

    @property
    def diagnostics(self) -> tuple[Diagnostic, ...]:
        """All errors and warnings in the specs as last read."""
        return tuple(one for watched in self._watched for one in watched.diagnostics)

    @property
    def problems(self) -> tuple[str, ...]:
        """Problems with reading specs that are no errors: edits without a commit, missing file notifications and so on."""
        found = [self._load_problem, self._save_problem]
        for watched in self._watched:
            found += (watched.warning, watched.watch.problem)
        return tuple(one for one in found if one)

    @property
    def unknown_specs(self) -> tuple[str, ...]:
        """The sources, files and fleets that may have a spec of which no valid version is known."""
        readings = (watched.reading for watched in self._watched if watched.reading is not None)
        return tuple(unknown_specs(self.accepted, readings))

    @property
    def is_behind(self) -> bool:
        """Whether files have changed that have not been read completely."""
        return any(one.is_changing or one.wake_up.is_set() for one in self._watched)

    def is_unsettled(self, root: str, edited_at: float) -> bool:
        """Whether an edit of this source that was accepted at this time may still be the first part of a larger one."""
        return any(
            one.source.root == root and one.unsettled_since <= edited_at for one in self._watched
        )

    def text_of(self, spec: AcceptedSpec) -> SpecText | None:
        """Return the file from which an accepted spec was read; None if it is not known."""
        return self._texts.get((spec.key, spec.digest or ""))

    def rescan(self) -> None:
        """Read all sources now. It may be called from a signal handler of the event loop."""
        for watched in self._watched:
            watched.wake_up.set()

    async def descends(self, spec: AcceptedSpec, older: str) -> bool:
        """Whether the revision of an accepted spec certainly descends from ``older``, which another process may have used."""
        revisions = parse_revision(older), parse_revision(spec.revision)
        source = next((one.source for one in self._watched if one.source.root == spec.root), None)
        before, after = revisions
        if source is None or before is None or after is None:
            return False
        return await self._run_in_thread(lambda: source.descends(before, after)) is True

    async def run(self, stop: asyncio.Event) -> None:
        """Follow all sources until ``stop`` is set."""
        await self._load()
        async with asyncio.TaskGroup() as group:
            tasks = [group.create_task(self._follow(watched)) for watched in self._watched]
            tasks += [group.create_task(watched.watch.run()) for watched in self._watched]
            tasks.append(group.create_task(self._save_changes()))
            await stop.wait()
            for task in tasks:
                task.cancel()
        if self._saving is not None:
            await self._saving
        await self._save()

    async def _load(self) -> None:
        """Load the specs that an earlier process accepted. Their fleets are frozen until the source has been read."""
        if self._last_good is None:
            return
        roots, now, last_good = (
            [watched.source.root for watched in self._watched],
            self._clock.now,
            self._last_good,
        )
        recalled = await self._run_in_thread(lambda: last_good.load(roots, now))
        self.accepted, self._texts = recalled.accepted, dict(recalled.texts)
        self._load_problem = recalled.problem
        if self.accepted.specs:
            self._on_change(self.accepted)

    async def _save_changes(self) -> None:
        while True:
            if self._save_problem:
                await sleep_unless(self._unsaved, self._rescan_seconds, self._monotonic_clock)
            else:
                await self._unsaved.wait()
            self._unsaved.clear()
            # Cancelling does not stop the thread, and two threads must not write the file at the same time.
            self._saving = asyncio.ensure_future(self._save())
            await shield(self._saving)

    async def _save(self) -> None:
        """Save the accepted specs for the next process. After an error ``_save_changes`` tries again."""
        if self._last_good is None:
            return
        self._confirm_times()
        specs = tuple(map(self._without_doubtful_time, self.accepted.specs))
        accepted = replace(self.accepted, specs=specs)
        texts, last_good = dict(self._texts), self._last_good
        try:
            await self._run_in_thread(lambda: last_good.save(accepted, texts))
        except OSError as error:
            self._save_problem = (
                f"the accepted specs cannot be saved ({error}): after a restart, a fleet with a broken spec would have "
                "no last valid spec. Free disk space, or make the state directory writable"
            )
        else:
            self._save_problem = ""

    def _without_doubtful_time(self, spec: AcceptedSpec) -> AcceptedSpec:
        """A clock that is behind dates a new request for a deletion before the mark of an earlier one, which would count again."""
        is_deleting = spec.fleet is not None and is_deletion_requested(spec.fleet)
        is_doubtful = is_deleting and spec.key in self._doubtful_epochs
        return replace(spec, in_force_since=_UNKNOWN_TIME) if is_doubtful else spec

    def _doubt_new_times(self, accepted: AcceptedSpecs) -> None:
        """Note which clock has dated the specs that have just come into force."""
        before = {spec.key: spec.in_force_since for spec in self.accepted.specs}
        dated = (spec.key for spec in accepted.specs if spec.in_force_since != before.get(spec.key))
        self._doubtful_epochs |= dict.fromkeys(dated, self._clock_epoch())

    def _confirm_times(self) -> bool:
        """Trust the times of the present clock once the cloud has agreed with it. Return whether there were any."""
        present = self._clock_epoch()
        keys = [key for key, epoch in self._doubtful_epochs.items() if epoch == present]
        if not (keys and self._is_clock_confirmed()):
            return False
        for key in keys:
            del self._doubtful_epochs[key]
        return True

    async def _follow(self, watched: _WatchedSource) -> None:
        while True:
            # Cleared before the reading, so that a change during the reading starts another one.
            watched.is_changing = watched.wake_up.is_set()
            watched.wake_up.clear()
            await self._read(watched)
            self._update()
            watched.is_changing = False
            left = watched.settles_at - self._monotonic_clock.elapsed
            wait = min(self._rescan_seconds, max(left, _MIN_PAUSE_SECONDS))
            if (
                watched.reading is not None
                and watched.reading.error
                and watched.reading.error.transient
            ):
                wait = min(wait, RETRY_SECONDS)
            await sleep_unless(watched.wake_up, wait, self._monotonic_clock)

    async def _read(self, watched: _WatchedSource) -> None:
        began = self._monotonic_clock.elapsed
        task = asyncio.ensure_future(self._run_in_thread(lambda: self._read_source(watched.source)))
        try:
            done, _ = await asyncio.wait({task}, timeout=self._read_limit_seconds)
            if not done:
                watched.reading = _timed_out(watched.source.root, self._read_limit_seconds)
                self._update()
            found = await task
            watched.note(found, began, self._monotonic_clock.elapsed)
            texts = found.texts
            # Known texts are kept, because each reading creates equal copies.
            self._texts |= {key: one for key, one in texts.items() if self._texts.get(key) != one}
        finally:
            task.cancel()

    def _read_source(self, source: SpecSource) -> _Reading:
        """Read one source, in a thread. An unexpected exception counts as an error of this source only."""
        try:
            snapshot = source.read()
            if isinstance(snapshot, SourceReadError):
                error = SourceError(
                    str(snapshot.code), snapshot.message, transient=snapshot.is_transient
                )
                return _Reading(SourceContent(source.root, error=error))
            was = self.accepted.source(source.root)
            older = parse_revision(was.revision) if was else None
            descends = source.descends(older, snapshot.revision) if older else None
            return _Reading(
                source_content(snapshot, descends),
                snapshot.specs.diagnostics,
                texts_of(snapshot),
                _uncommitted(snapshot),
                snapshot.unsettled_seconds,
            )
        except Exception as error:  # noqa: BLE001 -- no input may end the daemon
            return _Reading(_internal_error(source.root, error))

    def _update(self) -> None:
        readings = [watched.reading for watched in self._watched if watched.reading is not None]
        if len(readings) < len(self._watched):
            return
        reading = SourceContents(
            tuple(readings), self._approvals(), self._empty_fleets(), self._unapproved_fleets()
        )
        accepted = accept(self.accepted, reading, self._clock.now)
        if self._confirm_times():
            self._unsaved.set()
        if accepted != self.accepted:
            self._doubt_new_times(accepted)
            self.accepted = accepted
            self._texts = {
                key: self._texts[key] for key in _needed_texts(accepted, readings) & {*self._texts}
            }
            self._unsaved.set()
            self._on_change(accepted)


def _needed_texts(accepted: AcceptedSpecs, readings: Sequence[SourceContent]) -> set[TextKey]:
    """Return the specs whose texts may be saved: the accepted ones, and those that may be accepted next."""
    fleets = [one.fleet for one in accepted.specs if one.fleet is not None]
    fleets += [fleet for reading in readings for fleet in reading.fleets]
    return {(key_of(fleet), fleet.spec_digest) for fleet in fleets}


def _uncommitted(snapshot: Snapshot) -> str:
    """Return the warning for edits that have no effect, because the daemon uses the commit; empty without any."""
    if not snapshot.uncommitted:
        return ""
    first, *others = snapshot.uncommitted
    files = f"{first} and {len(others)} more differ" if others else f"{first} differs"
    return (
        f"{files} from the commit that is used ({snapshot.revision.id[:12]}): commit the changes, or start the daemon "
        "with `--source plain` to use the files as they are"
    )


def _internal_error(root: str, error: Exception) -> SourceContent:
    sentence = (
        f"reading {root} failed with an internal error ({type(error).__name__}: {error}). Its fleets are not "
        "changed. Please report this, and check the directory for unusual files"
    )
    return SourceContent(root, error=SourceError("InternalError", sentence))


def source_content(snapshot: Snapshot, descends: bool | None) -> SourceContent:
    """Convert a snapshot to the values from which ``controller.core`` accepts specs."""
    return SourceContent(
        root=snapshot.root,
        revision=str(snapshot.revision),
        fleets=snapshot.specs.fleets_by_scale_set,
        broken=tuple(_claim(one, snapshot) for one in snapshot.specs.broken if one.fleet is None),
        descends=descends,
        work_tree=snapshot.work_tree,
    )


def _claim(one: BrokenSpec, snapshot: Snapshot) -> BrokenClaim:
    errors = [error for error in snapshot.specs.errors if error.file == one.file]
    after = [error for error in errors if error.line >= one.line] or errors
    detail = f"{after[0].message} ({after[0].code})" if after else "it could not be read"
    where = f"{one.file}:{one.line}" if one.line else one.file
    return BrokenClaim(one.scale_set_id, one.name, where, detail)


def _timed_out(root: str, seconds: float) -> SourceContent:
    error = SourceError(
        str(SourceErrorCode.SLOW),
        f"{root} could not be read within {seconds:g} s; its disk or network file system does not respond. "
        "Reading continues as soon as it does",
    )
    return SourceContent(root, error=error)
