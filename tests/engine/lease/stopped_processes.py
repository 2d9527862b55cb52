"""Stories of several processes of which one is paused and continued, with leases of any length."""

from __future__ import annotations

import asyncio
import json
import multiprocessing
import os
import signal
import sys
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any

from controller.cli.main import main
from controller.engine.lease.claims import word_of
from controller.engine.lease.fleet_lease import key_of
from controller.engine.system.clock import WallClock
from tests.cli.command_line import Shell
from tests.engine.lease import lease_worker
from tests.engine.lease.test_lease_stores import leases_at
from tests.harness.fakes.arm_relay import ArmServer, RecordedRequest, serve_arm
from tests.harness.fakes.azurite import KEY
from tests.providers.region_setup import REF

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence
    from multiprocessing.process import BaseProcess

    from providers.leases import LeaseRecord
    from tests.harness.fakes.azurite import Azurite

TAKEOVER_SHARE = 60 / 45
"""A takeover needs at most a minute with leases of 45 seconds, and proportionally less with shorter ones."""

INTENT = b'"kind":"intent"'

CLOCK = WallClock()


_FORKS = multiprocessing.get_context("forkserver")
_FORKS.set_forkserver_preload([__name__, "controller.cli.handlers.run", "providers.azure.provider"])
"""Processes are forks of one that has imported the program, which takes a second and a half."""


def _forked(run: Callable[..., None], *words: str) -> BaseProcess:
    process = _FORKS.Process(target=run, args=words)
    process.start()
    return process


def run_worker(*words: str) -> None:
    """Run a small daemon in this process."""
    _prepare()
    lease_worker.main(words)


def run_daemon(log: str, *words: str) -> None:
    """Run ``evenkeel run`` in this process, with a file for its log."""
    _prepare()
    with Path(log).open("wb") as file:
        os.dup2(file.fileno(), sys.stderr.fileno())
    sys.argv = ["evenkeel", "run", *words]
    main()


def _prepare() -> None:
    # The kernel sends SIGHUP to a process group that loses its shell while one of its processes is stopped.
    os.setsid()
    os.environ["AZURE_STORAGE_KEY"] = KEY


@dataclass
class Worker:
    """A process that was started here, and its log."""

    process: BaseProcess
    log: Path

    @property
    def pid(self) -> int:
        assert self.process.pid is not None
        return self.process.pid

    def wait(self, seconds: float) -> int | None:
        """Wait for the end of the process. Return its exit code, or None if it still runs."""
        self.process.join(seconds)
        return self.process.exitcode

    def lines(self, what: str = "") -> list[dict[str, Any]]:
        """The lines of the log, or those of one kind."""
        if not self.log.exists():
            return []
        lines = [
            json.loads(line)
            for line in self.log.read_text().splitlines(keepends=True)
            if line.endswith("\n")
        ]
        return [line for line in lines if not what or line["what"] == what]

    def send(self, number: signal.Signals) -> float:
        """Send a signal to this process only. Return the time."""
        os.kill(self.pid, number)
        return CLOCK.elapsed


@dataclass
class LeaseSetup:
    """An ARM server, a lease store, specs and processes."""

    cloud: ArmServer
    lease: str
    folder: Path
    lease_seconds: int
    azurite: Azurite
    workers: list[Worker] = field(default_factory=list)

    def write_spec(self, replicas: int, deletion: str = "Single") -> None:
        """Replace the spec in one step, so that no process reads half of it."""
        draft = Shell(self.folder / "draft")
        path = draft.folder / draft.spec(replicas=replicas)
        path.write_text(f"{path.read_text()}  deletion: {deletion}\n")
        (self.folder / "specs").mkdir(exist_ok=True)
        path.replace(self.folder / "specs" / "web.yaml")

    def start(self) -> Worker:
        """Start another small daemon."""
        log = self.folder / f"log-{len(self.workers)}"
        words = [str(self.folder / "specs"), str(log), self.cloud.url, self.lease]
        process = _forked(run_worker, *words, str(self.lease_seconds))
        worker = Worker(process, log)
        self.workers.append(worker)
        return worker

    def start_daemon(self) -> Worker:
        """Start another ``evenkeel run`` with a state directory of its own."""
        state = self.folder / f"state-{len(self.workers)}"
        state.mkdir()
        where = ["--provider", "azure", "--arm-url", self.cloud.url, "--lease", self.lease]
        manner = ["--lease-seconds", str(self.lease_seconds), "--state-dir", str(state)]
        quiet = ["--listen", "127.0.0.1:0", "--resync", "10", "--log-format", "json"]
        words = [str(self.folder / "specs"), *where, *manner, *quiet]
        # The log exists before the process writes to it, so that it can be read at any time.
        (state / "log").touch()
        process = _forked(run_daemon, str(state / "log"), *words)
        worker = Worker(process, state / "log")
        self.workers.append(worker)
        return worker

    def leases(self) -> Sequence[LeaseRecord]:
        """Read the leases from the store, which must be running."""
        ended = self.azurite.process.poll()
        assert ended is None, f"Azurite ended with exit code {ended}"

        async def list_leases() -> Sequence[LeaseRecord]:
            store = leases_at(self.lease)
            try:
                return await store.list_leases()
            finally:
                await store.close()

        return asyncio.run(list_leases())

    def holder(self) -> int:
        """The process that claims the fleet; 0 if none does."""
        for record in self.leases():
            holder = record.holder
            if record.held and holder is not None and word_of(key_of(REF)) in holder.claims:
                return holder.pid
        return 0

    def until(self, what: str, condition: Callable[[], bool], seconds: float = 60.0) -> float:
        """Wait until a condition is true. Return the time. After a timeout the error says what was expected.

        The pauses are four times as long as the checks, which leaves the processor to the processes under test.
        """
        end = CLOCK.elapsed + seconds
        while True:
            started = CLOCK.elapsed
            if condition():
                return CLOCK.elapsed
            assert CLOCK.elapsed < end, f"timeout after {seconds:.0f} s: {what}\n{self.last()}"
            asyncio.run(CLOCK.sleep(max(0.05, 4 * (CLOCK.elapsed - started))))

    def last(self) -> str:
        """The last log lines and problems of each process."""
        lines = []
        for worker in self.workers:
            last = [
                *worker.lines("problem")[-3:],
                *worker.lines("held")[-1:],
                *worker.lines()[-3:],
            ]
            lines += [f"{worker.log.name}: {line}" for line in last]
        return "\n".join(lines)

    def settled(self, replicas: int, among: list[Worker]) -> bool:
        """Whether the last pass of one of these processes found the fleet converged, after the last creation."""
        last = [worker.lines("pass")[-1:] for worker in among]
        created_at = max((one.at for one in self.cloud.requests if one.status == 201), default=0)
        done = any(
            line["converged"] and line["at"] > created_at for lines in last for line in lines
        )
        return done and len(self.cloud.members) == replicas

    def close(self) -> None:
        """End the processes that still run."""
        for worker in self.workers:
            if worker.process.exitcode is None:
                worker.send(signal.SIGCONT)
                worker.send(signal.SIGTERM)
        for worker in self.workers:
            if worker.wait(15) is None:
                worker.process.kill()
                worker.process.join()


@contextmanager
def lease_setup(azurite: Azurite, folder: Path, lease_seconds: int) -> Iterator[LeaseSetup]:
    """An environment without processes."""
    name = f"setup-{abs(hash(str(folder))) % 10**9}"
    with serve_arm() as cloud:
        setup = LeaseSetup(cloud, azurite.container(name), folder, lease_seconds, azurite)
        try:
            yield setup
        finally:
            setup.close()


@dataclass(frozen=True, slots=True)
class Result:
    """What a story has measured."""

    takeover: float
    stopped_for: float
    deletions: int
    creations: int


def pause_during_deletion(setup: LeaseSetup, count: int, stop_seconds: float) -> Result:
    """Pause the process that deletes after its second DELETE, and continue it later."""
    setup.write_spec(8)
    first = setup.start()
    setup.until("the first has converged", lambda: setup.settled(8, [first]))
    others = [setup.start() for _ in range(count - 1)]
    setup.until("the others have started", lambda: all(one.lines("turn") for one in others))
    stopped: list[float] = []

    def stop_at_second(one: RecordedRequest) -> None:
        if one.method == "DELETE" and len(setup.cloud.members_with("DELETE", one.status)) == 2:
            stopped.append(first.send(signal.SIGSTOP))

    setup.cloud.on_change = stop_at_second
    setup.write_spec(2)
    setup.until("the process is paused", lambda: bool(stopped))
    before = first.lines("begin")[-1]
    limit = setup.lease_seconds * TAKEOVER_SHARE
    setup.until(
        "another process has taken over",
        lambda: any(not line["refusal"] for one in others for line in one.lines("turn")),
        limit + 5,
    )
    taken = min(line["at"] for one in others for line in one.lines("turn") if not line["refusal"])
    setup.until("the others have finished", lambda: setup.settled(2, others))
    changes_of_others = [line["at"] for one in others for line in one.lines("begin")]
    # No other process started a change while the paused one could still rely on its lease.
    assert min(changes_of_others) > before["at"] + before["left"]
    setup.until(
        "the pause is long enough", lambda: CLOCK.elapsed >= stopped[0] + stop_seconds, stop_seconds
    )
    continued = first.send(signal.SIGCONT)
    setup.until(
        "it has made a pass", lambda: any(line["at"] > continued for line in first.lines("turn"))
    )
    assert [line for line in first.lines("begin") if line["at"] > continued] == []
    later = next(line for line in first.lines("turn") if line["at"] > continued)
    assert later["refusal"] is not None
    setup.write_spec(5)
    setup.until("the fleet has grown again", lambda: setup.settled(5, [first, *others]))
    check(setup)
    return Result(
        takeover=taken - stopped[0],
        stopped_for=continued - stopped[0],
        deletions=len(setup.cloud.deletions),
        creations=len(setup.cloud.members_with("PUT", 201)),
    )


def pause_daemon_during_deletion(setup: LeaseSetup, count: int, stop_seconds: float) -> Result:
    """The same with ``evenkeel run``: holders are read from the lease store, changes from the audit trails."""
    setup.write_spec(8)
    first = setup.start_daemon()
    setup.until("the fleet exists", lambda: len(setup.cloud.members) == 8)
    for _ in range(count - 1):
        setup.start_daemon()
    setup.until(
        "all have started",
        lambda: all(b"started" in one.log.read_bytes() for one in setup.workers),
    )
    stopped: list[float] = []

    def stop_at_second(one: RecordedRequest) -> None:
        if one.method == "DELETE" and len(setup.cloud.members_with("DELETE", one.status)) == 2:
            stopped.append(first.send(signal.SIGSTOP))

    setup.cloud.on_change = stop_at_second
    assert setup.holder() == first.pid
    setup.write_spec(2)
    setup.until("the process is paused", lambda: bool(stopped))
    limit = setup.lease_seconds * TAKEOVER_SHARE
    taken = setup.until(
        "another has taken over", lambda: setup.holder() not in {0, first.pid}, limit + 5
    )
    setup.until("the others have finished", lambda: len(setup.cloud.members) == 2)
    setup.until(
        "the pause is long enough", lambda: CLOCK.elapsed >= stopped[0] + stop_seconds, stop_seconds
    )
    intents, lines = trail_of(first).count(INTENT), len(first.log.read_bytes())
    asked = len(setup.cloud.requests)
    continued = first.send(signal.SIGCONT)
    setup.until("it has written log lines", lambda: len(first.log.read_bytes()) > lines)
    checked = continued + setup.lease_seconds / 3
    setup.until("it has checked its leases", lambda: CLOCK.elapsed > checked)
    assert setup.holder() != first.pid
    assert trail_of(first).count(INTENT) == intents
    assert setup.cloud.requests[asked:] == []
    setup.write_spec(5)
    # The region shows a VM a moment before the server has recorded its request.
    setup.until(
        "the fleet has grown again",
        lambda: len({*setup.cloud.members} & {*setup.cloud.members_with("PUT", 201)}) == 5,
    )
    check_members(setup)
    return Result(
        takeover=taken - stopped[0],
        stopped_for=continued - stopped[0],
        deletions=len(setup.cloud.deletions),
        creations=len(setup.cloud.members_with("PUT", 201)),
    )


def trail_of(daemon: Worker) -> bytes:
    """The audit trail of a daemon. It has an intent before each change."""
    return daemon.log.with_name("audit.jsonl").read_bytes()


def check_members(setup: LeaseSetup) -> None:
    """No VM was created twice or deleted twice, and those that exist were created and not deleted."""
    created, deleted = setup.cloud.members_with("PUT", 201), setup.cloud.deletions
    assert sorted(set(created)) == sorted(created)
    assert sorted(set(deleted)) == sorted(deleted)
    assert sorted(set(created) - set(deleted)) == sorted(setup.cloud.members)


def check(setup: LeaseSetup) -> None:
    """The same, and each change was started with enough time left on the lease."""
    check_members(setup)
    begun = [line for worker in setup.workers for line in worker.lines("begin")]
    assert begun
    assert [line for line in begun if line["left"] <= line["need"]] == []


def pause_before_sending(setup: LeaseSetup, call: str) -> list[tuple[str, int]]:
    """Pause the holder between the lease check and the request. Return what it sends when it continues.

    Another process has reconciled the fleet in the meantime, so these requests are late.
    """
    deletion = "Batch" if call == "delete" else "Single"
    setup.write_spec(6, deletion)
    first = setup.start()
    setup.until("the first has converged", lambda: setup.settled(6, [first]))
    second = setup.start()
    setup.until("the second has started", lambda: bool(second.lines("turn")))
    (setup.folder / "stop").write_text(call)
    wanted = 3 if call in {"delete", "operate"} else 8
    setup.write_spec(wanted, deletion)
    setup.until("the first has paused itself", lambda: bool(first.lines("stopping")))
    setup.until("the second has finished", lambda: setup.settled(wanted, [second]), 90)
    asked = len(setup.cloud.requests)
    continued = first.send(signal.SIGCONT)
    setup.until(
        "it has made a pass", lambda: any(line["at"] > continued for line in first.lines("turn"))
    )
    assert setup.settled(wanted, [first, second])
    check(setup)
    assert first.lines("continued")
    return [(one.method, one.status) for one in setup.cloud.requests[asked:]]
