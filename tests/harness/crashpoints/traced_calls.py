"""The connections of a process to Azure, the lease store, its disk and the specs, with a crash point at each operation.

A request is delivered by a task of its own, so that it arrives even if its process is killed. Of several concurrent
requests, some may have arrived at a crash and others not.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from controller.engine.system.file_locks import HostLocks
from controller.engine.system.host import Host
from controller.sources.base import Revision, Snapshot, SourceReadError
from controller.sources.snapshots import compile_revision, to_snapshot
from controller.spec.compile import CompileCache, SpecSet
from controller.spec.yaml.source import FileRefusedError, SourceFile
from providers.middleware import Call, Change, Middleware
from providers.shielding import shield
from tests.harness.crashpoints.files import Disk
from tests.harness.crashpoints.points import CrashInjector, Kind, Mode
from tests.harness.simulation.event_loop import pass_time
from tests.harness.simulation.process import Process, start_task

if TYPE_CHECKING:
    from controller.spec.values import Fleet
    from providers.base import OrphanQuery, Provider, ScaleSetRef, ScaleSetSnapshot
    from providers.leases import Holder, LeaseRecord, LeaseStore
    from tests.harness.crashpoints.checks import StoryChecks
    from tests.harness.simulation.change import Change as CheckedChange
    from tests.harness.stories.story_setup import Environment


_TRANSFER_SECONDS = 0.05
_FREE_BYTES = 1 << 40


@dataclass(frozen=True, slots=True)
class RequestTracer:
    """Sends the requests of one process."""

    process: Process
    injector: CrashInjector

    async def send[T](
        self,
        kind: Kind,
        action: Callable[[], Awaitable[T]],
        sending: Callable[[], None] = lambda: None,
    ) -> T:
        """Send a request, with crash points before it, after it was applied, and after the response."""
        process, point = self.process, self.injector.point(kind)
        await process.checkpoint()
        self.injector.crash_if_due(process, point, Mode.BEFORE)
        sending()
        self.injector.external_changes += 1

        async def travel() -> T:
            await pass_time(_TRANSFER_SECONDS)
            try:
                return await action()
            finally:
                self.injector.external_changes += 1
                self.injector.kill(process, point, Mode.APPLIED)
                await pass_time(_TRANSFER_SECONDS)

        on_its_way = start_task(None, travel())
        on_its_way.add_done_callback(_retrieve_exception)
        found = await shield(on_its_way)
        self.injector.crash_if_due(process, point, Mode.AFTER)
        return found


class TracedProvider(Middleware):
    """The provider of one process. All observations and changes are checked."""

    def __init__(self, inner: Provider, requests: RequestTracer, checks: StoryChecks) -> None:
        super().__init__(inner)
        self._requests = requests
        self._checks = checks

    async def observe(
        self,
        ref: ScaleSetRef,
        names: Sequence[str] | None = None,
        leftovers: OrphanQuery | None = None,
    ) -> ScaleSetSnapshot:
        """Observe the scale set, and tell the checks."""
        at = asyncio.get_running_loop().time()
        found = await super().observe(ref, names, leftovers)
        self._checks.observation_received(self._requests.process, ref, names, found, at)
        return found

    async def on_read[T](self, call: Call, call_next: Callable[[], Awaitable[T]]) -> T:
        """Read."""
        return await self._requests.send(Kind("cloud", call), call_next)

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        """Send a change."""
        checks, process = self._checks, self._requests.process
        checked: list[CheckedChange] = []

        async def arrive() -> T:
            return await checks.applying(process, checked[0], call_next)

        kind = Kind("cloud", change.call)
        return await self._requests.send(
            kind, arrive, lambda: checked.append(checks.sending(process, change))
        )


@dataclass(slots=True)
class TracedLeases:
    """The lease store of one process."""

    inner: LeaseStore
    requests: RequestTracer

    async def acquire(self, name: str, holder: Holder, *, token: str, seconds: int) -> None:
        await self._send(
            "acquire", lambda: self.inner.acquire(name, holder, token=token, seconds=seconds)
        )

    async def renew(self, name: str, *, token: str) -> None:
        await self._send("renew", lambda: self.inner.renew(name, token=token))

    async def release(self, name: str, *, token: str) -> None:
        await self._send("release", lambda: self.inner.release(name, token=token))

    async def list_leases(self) -> Sequence[LeaseRecord]:
        return await self._send("list", self.inner.list_leases)

    async def forget(self, name: str) -> None:
        await self._send("forget", lambda: self.inner.forget(name))

    async def close(self) -> None:
        await self.requests.process.checkpoint()

    async def _send[T](self, verb: str, action: Callable[[], Awaitable[T]]) -> T:
        return await self.requests.send(Kind("lease", verb), action)


class TracedLocks(HostLocks):
    """The file locks of one process on its host."""

    def __init__(self, disk: Disk, process: Process, holder: Holder) -> None:
        super().__init__(disk.directory / "locks", holder)
        self._disk = disk
        self._process = process

    def take(self, key: str) -> str | None:
        """Lock a fleet."""
        return self._disk.run(self._process, "lock", lambda: HostLocks.take(self, key))


class SilentWatcher:
    """A watcher without notifications, because specs are read in every round."""

    problem = ""

    async def run(self) -> None:
        """Wait until cancelled."""
        await asyncio.Event().wait()


def host_of(process: Process, disk: Disk) -> Host:
    """Return the host of a process, whose file operations are crash points."""

    async def run_in_thread[T](call: Callable[[], T], /) -> T:
        await process.checkpoint()
        found = disk.run(process, _what(call), call)
        await process.checkpoint()
        return found

    return Host(
        run_in_thread=run_in_thread,
        run_until_done=run_in_thread,
        watch=lambda *_: SilentWatcher(),
        free_bytes=lambda _: _FREE_BYTES,
    )


def _what(call: Callable[[], object]) -> str:
    """Return the target of a file operation, from the name of the method that contains it."""
    name = getattr(call, "__qualname__", "")
    if "_remember" in name:
        return "last good"
    if "_save" in name:
        return "last good"
    return "specs" if "_read" in name else "audit"


class StorySpecSource:
    """The specs of a story: its files, or the fleets if it has no files.

    Each change of them is a new revision.
    """

    def __init__(self, env: Environment, requests: RequestTracer, revisions: list[object]) -> None:
        self._env = env
        self._requests = requests
        self._revisions = revisions
        self._cache = CompileCache()
        self.readings = 0

    @property
    def root(self) -> str:
        """The path of the source."""
        return "specs"

    def read(self) -> Snapshot | SourceReadError:
        """Read all specs, with crash points before and after it."""
        process, injector = self._requests.process, self._requests.injector
        point = injector.point(Kind("specs", "read"))
        injector.crash_if_due(process, point, Mode.BEFORE)
        found = self._read()
        injector.crash_if_due(process, point, Mode.AFTER)
        self.readings += 1
        return found

    def _read(self) -> Snapshot | SourceReadError:
        files = tuple(
            SourceFile(f"specs/{name}.yaml", text.encode())
            for name, text in sorted(self._env.files.items())
        )
        fleets: tuple[Fleet, ...] = () if files else tuple(self._env.fleets.values())
        state: object = files or fleets
        if not self._revisions or self._revisions[-1] != state:
            self._revisions.append(state)
        revision = Revision("git", f"{len(self._revisions):040x}")
        specs = SpecSet(fleets, (), ())
        if files:
            specs = compile_revision(files, (), _no_other_files, self._cache)
        return to_snapshot(self.root, revision, files, specs, {})

    def watched(self) -> tuple[Path, ...]:
        """Return no paths."""
        return ()

    def descends(self, older: Revision, newer: Revision) -> bool | None:
        """Whether one revision descends from another."""
        return int(older.id, 16) <= int(newer.id, 16)


def _no_other_files(_source: SourceFile, _relative: str) -> bytes:
    raise FileRefusedError("there are no other files")


def _retrieve_exception[T](answer: asyncio.Task[T]) -> None:
    if not answer.cancelled():
        answer.exception()
