"""The lease check in front of a provider, and locks between processes on one host."""

from __future__ import annotations

import asyncio
import os
import sys
from collections.abc import Awaitable, Callable
from dataclasses import replace
from pathlib import Path
from subprocess import PIPE, Popen

import pytest

from controller.engine.lease.fleet_lease import NoLease, key_of
from controller.engine.middleware import lease_fence
from controller.engine.middleware.lease_fence import LeaseMiddleware
from controller.engine.pass_report import Verdict
from controller.engine.reconciler import run_pass
from controller.engine.system.file_locks import HostLocks
from controller.spec.values import DeletionMode
from providers.errors import LeaseLost, OutcomeUnknown
from providers.leases import Holder
from providers.middleware import Call, Change, Middleware
from providers.simulated.provider import SimulatedProvider
from tests.engine.reconcile_setup import (
    A_WHILE,
    a_provider,
    converged_provider,
    execute_plan,
    one_pass,
    run,
    summarize,
    web,
)
from tests.harness.builders import REF

KEY = key_of(REF)
THIS_PROCESS = Holder("us", "here", os.getpid(), "test", "2026-11-21T12:00:00Z")


class LimitedLease(NoLease):
    """A lease that allows a number of changes."""

    def __init__(self, allowed: int, seconds: float = 20.0) -> None:
        super().__init__()
        self.mutation_seconds = seconds
        self.checks: list[tuple[str, float]] = []
        self._allowed = allowed

    def write_refusal(self, key: str, need_seconds: float) -> str | None:
        self.checks.append((key, need_seconds))
        return None if len(self.checks) <= self._allowed else "the lease expired"


def with_lease_check(provider: SimulatedProvider, fleet_lease: NoLease) -> LeaseMiddleware:
    return LeaseMiddleware(provider, fleet_lease)


def test_each_change_checks_the_lease() -> None:
    """Each change of a pass checks the lease for its own fleet and duration; reads do not."""
    provider, fleet_lease = a_provider(), LimitedLease(100)
    execution = execute_plan(web(2), provider, with_lease_check(provider, fleet_lease))
    assert summarize(execution.outcomes)[:1] == ["ensureSet +"]
    assert fleet_lease.checks == [(KEY, 20.0)] * sum(one.accepted for one in execution.outcomes)


@pytest.mark.parametrize("allowed", range(5))
def test_no_change_after_the_lease(allowed: int) -> None:
    """When the lease expires during a pass, no later change is sent and the pass ends."""
    provider, fleet_lease = a_provider(), LimitedLease(allowed)
    execution = execute_plan(web(6), provider, with_lease_check(provider, fleet_lease))
    accepted = [one for one in execution.outcomes if one.accepted]
    assert len(accepted) == allowed
    assert any(isinstance(one.error, LeaseLost) for one in execution.outcomes)
    assert len(fleet_lease.checks) <= allowed + 4


@pytest.mark.parametrize("deletion", ["batch", "single"])
def test_no_deletion_after_the_lease(deletion: str) -> None:
    """A scale-in without a lease deletes no VM, neither in a batch nor one by one."""
    provider = converged_provider(web(6))
    mode = DeletionMode.SINGLE if deletion == "single" else DeletionMode.BATCH
    fleet_lease = LimitedLease(0)
    execute_plan(replace(web(3), deletion=mode), provider, with_lease_check(provider, fleet_lease))
    assert len(fleet_lease.checks) == 1
    assert len(run(provider.observe(REF)).instances) == 6


def test_lost_lease_counts_as_throttled() -> None:
    """A pass that was stopped by its lease has the verdict ``throttled``."""
    provider = a_provider()
    report = run(
        run_pass(web(2), with_lease_check(provider, LimitedLease(1)), provider.region.clock)
    )
    assert report.verdict is Verdict.THROTTLED
    assert "the lease expired" in "\n".join(report.error_messages)


def test_reads_need_no_lease() -> None:
    """A dry run observes and plans without checking the lease."""
    provider, fleet_lease = converged_provider(web(6)), LimitedLease(0)
    assert one_pass(web(7), provider, dry_run=True).plan is not None
    run(with_lease_check(provider, fleet_lease).observe(REF))
    run(with_lease_check(provider, fleet_lease).catalog(REF.subscription, REF.location))
    assert fleet_lease.checks == []


class SilentProvider(Middleware):
    """A provider that never answers a change."""

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        del change
        await asyncio.Event().wait()
        return await call_next()


def test_slow_change_has_unknown_outcome() -> None:
    """A change that takes longer than the lease allows is cancelled with an unknown outcome."""
    provider = LeaseMiddleware(
        SilentProvider(converged_provider(web(6))), LimitedLease(9, seconds=0.01)
    )
    with pytest.raises(OutcomeUnknown, match="under a lease"):
        run(provider.delete(REF, ["web-000001"]))


class PausingProvider(Middleware):
    """A provider whose process is paused after each observation of VMs by name."""

    def __init__(self, provider: SimulatedProvider, seconds: float) -> None:
        super().__init__(provider)
        self._clock = provider.region.clock
        self._seconds = seconds

    async def on_read[T](self, call: Call, call_next: Callable[[], Awaitable[T]]) -> T:
        found = await call_next()
        if call is Call.NAMED:
            await self._clock.sleep(self._seconds)
        return found


@pytest.mark.parametrize("mode", list(DeletionMode))
def test_old_observation_prevents_deletion(mode: DeletionMode) -> None:
    """A process that was paused between observing a VM and deleting it observes the VM again."""
    provider, fleet = converged_provider(web(6)), replace(web(5), deletion=mode)

    def members_after(seconds: float) -> int:
        behind = lease_fence.with_lease(
            PausingProvider(provider, seconds), NoLease(), provider.region.clock
        )
        report = run(run_pass(fleet, behind, provider.region.clock))
        assert bool(report.changed) is (seconds < lease_fence.MAX_OBSERVATION_AGE_SECONDS)
        run(provider.region.clock.sleep(A_WHILE))
        return len(run(provider.observe(REF)).instances)

    assert members_after(90) == 6
    assert members_after(5) == 5


HOLD_LOCK = """
import sys
from pathlib import Path
from controller.engine.system.file_locks import HostLocks
from providers.leases import Holder
locks = HostLocks(Path(sys.argv[1]), Holder("them", "here", 4711, "run", "2026-11-21T12:00:00Z"))
print(locks.take(sys.argv[2]), flush=True)
sys.stdin.read()
"""


def another_process(directory: Path, key: str) -> Popen[str]:
    """Start a process that acquires a lock and keeps it."""
    child = Popen(  # noqa: S603 -- our own interpreter and program
        [sys.executable, "-c", HOLD_LOCK, str(directory), key], stdin=PIPE, stdout=PIPE, text=True
    )
    assert child.stdout is not None
    assert child.stdout.readline() == "None\n"
    return child


def test_host_lock_names_its_holder(tmp_path: Path) -> None:
    """A refused process gets the name of the one that holds the fleet, and the lock once that one is killed."""
    fleet_lease = NoLease(HostLocks(tmp_path, THIS_PROCESS))
    child = another_process(tmp_path, KEY)
    try:
        refusal = fleet_lease.pass_refusal(KEY)
        assert refusal is not None
        assert "evenkeel run, process 4711 on here" in refusal
        assert (
            fleet_lease.holder_of(KEY)
            == "evenkeel run, process 4711 on here, since 2026-11-21T12:00:00Z"
        )
        assert fleet_lease.pass_refusal("another fleet") is None
    finally:
        child.kill()
        child.communicate()
    assert fleet_lease.write_refusal(KEY, 20.0) is None
    assert fleet_lease.holder_of(KEY) == THIS_PROCESS.words


def test_released_host_lock_is_free(tmp_path: Path) -> None:
    """A released lock can be acquired by another process; fleets of another cloud have other locks."""
    first, second = HostLocks(tmp_path, THIS_PROCESS), HostLocks(tmp_path, THIS_PROCESS)
    assert first.take(KEY) is None
    assert second.take(KEY) is not None
    assert HostLocks(tmp_path, THIS_PROCESS, scope="http://127.0.0.1:9").take(KEY) is None
    first.release()
    assert second.take(KEY) is None


def test_lock_file_names_only_its_last_holder(tmp_path: Path) -> None:
    """Nothing of an earlier holder with a longer description remains in a lock file."""
    earlier = HostLocks(tmp_path, Holder("them", "long" * 50, 4711, "run", "2026-11-21T12:00:00Z"))
    assert earlier.take(KEY) is None
    earlier.release()
    assert HostLocks(tmp_path, THIS_PROCESS).take(KEY) is None
    assert THIS_PROCESS.words in str(HostLocks(tmp_path, THIS_PROCESS).take(KEY))


def test_deleted_lock_file_ends_the_pass(tmp_path: Path) -> None:
    """After its lock file was deleted, a process sends no more changes in this pass, and locks the fleet again for the next."""
    first, second = (NoLease(HostLocks(tmp_path, THIS_PROCESS)) for _ in range(2))
    assert first.pass_refusal(KEY) is None
    for file in tmp_path.iterdir():
        file.unlink()
    assert "was deleted" in str(first.write_refusal(KEY, 20.0))
    assert "was deleted" in str(first.write_refusal(KEY, 20.0))
    assert first.pass_refusal(KEY) is None
    assert first.write_refusal(KEY, 20.0) is None
    assert second.pass_refusal(KEY) is not None


def test_new_lock_file_belongs_to_its_holder(tmp_path: Path) -> None:
    """A process whose lock file was deleted does not change the fleet while another one has the new file."""
    first, second = (NoLease(HostLocks(tmp_path, THIS_PROCESS)) for _ in range(2))
    assert first.pass_refusal(KEY) is None
    for file in tmp_path.iterdir():
        file.unlink()
    assert second.pass_refusal(KEY) is None
    assert first.write_refusal(KEY, 20.0) is not None
    assert first.pass_refusal(KEY) is not None
    assert second.write_refusal(KEY, 20.0) is None


def test_other_users_cannot_hold_locks(tmp_path: Path) -> None:
    """The directory of the locks is closed to other users, also if an earlier version created it."""
    (tmp_path / "locks").mkdir(mode=0o755)
    assert HostLocks(tmp_path / "locks", THIS_PROCESS).take(KEY) is None
    assert (tmp_path / "locks").stat().st_mode & 0o007 == 0


def test_read_only_lock_file_can_be_locked(tmp_path: Path) -> None:
    """A lock file that this process may only read can be locked, and locks the fleet for others."""
    first, second = HostLocks(tmp_path, THIS_PROCESS), HostLocks(tmp_path, THIS_PROCESS)
    first.take(KEY)
    first.release()
    for file in tmp_path.iterdir():
        file.chmod(0o444)
    assert first.take(KEY) is None
    assert second.take(KEY) is not None


def test_host_lock_fails_closed(tmp_path: Path) -> None:
    """If no lock file can be created, nothing is changed, and the refusal says what to do."""
    (tmp_path / "file").write_text("not a directory")
    refusal = NoLease(HostLocks(tmp_path / "file", THIS_PROCESS)).write_refusal(KEY, 1.0)
    assert refusal is not None
    assert str(tmp_path / "file") in refusal
    assert "state directory" in refusal


def test_damaged_lock_file_still_locks(tmp_path: Path) -> None:
    """A lock file with invalid content still locks; only the name of the holder is missing."""
    first = HostLocks(tmp_path, THIS_PROCESS)
    assert first.take(KEY) is None
    (found,) = tmp_path.iterdir()
    found.write_bytes(b"\xff{")
    refusal = HostLocks(tmp_path, THIS_PROCESS).take(KEY)
    assert refusal == "another process on this host is working on this fleet"


def test_process_without_locks_is_never_refused() -> None:
    """Without locks nothing is refused, and no holder is named."""
    fleet_lease = NoLease()
    assert (
        fleet_lease.pass_refusal(KEY),
        fleet_lease.write_refusal(KEY, 1e9),
        fleet_lease.holder_of(KEY),
    ) == (
        None,
        None,
        None,
    )

    async def use_and_release() -> None:
        stop = asyncio.Event()
        stop.set()
        with fleet_lease.working_on(KEY):
            await fleet_lease.maintain(stop)
        await fleet_lease.release()

    run(use_and_release())
