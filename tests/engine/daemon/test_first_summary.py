"""The first summary after a start keeps neither edited specs nor probes waiting."""

from __future__ import annotations

import asyncio
from functools import partial
from itertools import pairwise
from typing import TYPE_CHECKING

import pytest

from controller.core.acceptance.accepted_specs import Freeze, FreezeReason
from controller.engine.daemon.summary_watch import LOCKS_AT_ONCE, ProviderWatch
from controller.engine.lease.fleet_lease import NoLease
from tests.engine.daemon.daemon_setup import accepted_spec, accepted_specs, fleet_named, run_daemon
from tests.engine.daemon.test_daemon import with_empty_sets
from tests.engine.daemon.test_summary_watch import RESYNC, Counter

if TYPE_CHECKING:
    from tests.engine.daemon.daemon_setup import DaemonSetup

pytestmark = pytest.mark.slow

FLEETS = [fleet_named(f"fleet-{number}", 0) for number in range(150)]
UNREAD = Freeze(FreezeReason.NOT_READ_YET, "specs has not been read")


class NotedLease(NoLease):
    """Notes the fleets whose lock would have been taken."""

    def __init__(self) -> None:
        super().__init__()
        self.taken: set[str] = set()

    def pass_refusal(self, key: str) -> None:
        self.taken.add(key)


def start_watch(setup: DaemonSetup, counter: Counter) -> None:
    """Let the daemon read summaries."""
    run = ProviderWatch(counter).run
    setup.daemon.parts["summaries"] = partial(run, setup.deps, setup.daemon.queue, pytest.fail)


def test_edits_come_before_the_first_summary() -> None:
    """After a restart, VMs are counted only when the specs are read, and after the VM of an edited one was requested."""
    counter = Counter(with_empty_sets(FLEETS))

    async def script(setup: DaemonSetup) -> list[int]:
        start_watch(setup, counter)
        setup.daemon.accept(accepted_specs(*(accepted_spec(one, UNREAD) for one in FLEETS)))
        await setup.clock.sleep(5)
        setup.daemon.accept(accepted_specs(fleet_named("fleet-0", 1), *FLEETS[1:]))
        await setup.until(lambda: any(call == "create" for _, _, call in setup.provider.writes))
        before = counter.calls
        await setup.clock.sleep(3)
        return [before, counter.calls]

    assert run_daemon(script, counter.provider, resync=RESYNC)[1] == [0, 1]


def test_locks_are_taken_in_slices() -> None:
    """Other tasks run while the first summary takes the locks of all fleets."""
    counter, lease = Counter(with_empty_sets(FLEETS)), NotedLease()

    async def script(setup: DaemonSetup) -> list[int]:
        start_watch(setup, counter)
        # Without passes, only the summary takes locks.
        setup.daemon.queue.close()
        setup.daemon.accept(accepted_specs(*FLEETS))
        await setup.clock.sleep(2)
        marks = [0]
        for _ in range(50):
            marks.append(len(lease.taken))
            await asyncio.sleep(0)
        return marks

    marks = run_daemon(script, counter.provider, resync=RESYNC, fleet_lease=lease)[1]
    assert marks[-1] == len(FLEETS)
    assert max(after - before for before, after in pairwise(marks)) == LOCKS_AT_ONCE


def test_unread_source_does_not_delay_the_summary() -> None:
    """While one source is still being written after a restart, the VMs of the fleets of the others are counted."""
    counter = Counter(with_empty_sets(FLEETS))

    async def script(setup: DaemonSetup) -> int:
        start_watch(setup, counter)
        setup.daemon.accept(accepted_specs(accepted_spec(FLEETS[0], UNREAD), *FLEETS[1:]))
        await setup.clock.sleep(3)
        return counter.calls

    assert run_daemon(script, counter.provider, resync=RESYNC)[1] == 1
