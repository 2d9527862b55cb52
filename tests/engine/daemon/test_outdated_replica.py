"""A replica whose copy of the specs is no longer updated does not undo an edit when it gets the lease."""

from __future__ import annotations

import asyncio
import re
from dataclasses import replace

import pytest

from controller.core.model import manager
from controller.engine.lease.fleet_lease import NoLease
from tests.engine.daemon.daemon_setup import (
    DaemonSetup,
    IdleSource,
    accepted_spec,
    accepted_specs,
    run_daemon,
)
from tests.engine.daemon.test_other_controllers import (
    NEW,
    crashed,
    fleet_with,
    record,
    run_for,
    size,
)
from tests.engine.reconcile_setup import a_provider

pytestmark = pytest.mark.slow

SHARED = replace(NEW, is_shared=True)


class LaterLease(NoLease):
    """Another process has the lease until ``refusal`` is None."""

    refusal: str | None = "another process has the lease"

    def pass_refusal(self, key: str) -> str | None:
        del key
        return self.refusal


@pytest.mark.parametrize("has_crashed", [False, True])
def test_replica_that_missed_an_edit_waits(has_crashed: bool) -> None:
    """Ten minutes after an edit that it has not seen, a replica deletes the new VM only with an approval."""
    provider, lease = a_provider(), LaterLease()

    async def script(setup: DaemonSetup) -> None:
        setup.daemon.accept(accepted_specs(fleet_with(1)))
        holder = DaemonSetup(provider, controller=SHARED)
        running = asyncio.create_task(holder.daemon.run(IdleSource(), holder.stop))
        for replicas in (1, 2):
            holder.daemon.accept(accepted_specs(fleet_with(replicas)))
            await setup.clock.sleep(600)
        last = record(provider)
        holder.stop.set()
        await running
        if has_crashed:
            crashed(provider, last)
        lease.refusal = None
        await setup.clock.sleep(300)
        assert size(provider) == 2
        (stalled,) = (one for one in setup.state("web").conditions if one.type == "Stalled")
        (token,) = re.findall(r"evenkeel/approve: (\w+)", stalled.message)
        setup.daemon.accept(accepted_specs(replace(fleet_with(1), approval=token)))
        await setup.clock.sleep(300)
        assert size(provider) == 1

    run_daemon(script, provider, controller=SHARED, fleet_lease=lease)


@pytest.mark.parametrize(("is_restored", "left"), [(True, 2), (False, 1)])
def test_start_with_an_unrecorded_spec(is_restored: bool, left: int) -> None:
    """A restored host, which has saved its spec before an edit, waits; a new process applies a spec that was never used."""
    provider = a_provider()
    saved_at = provider.region.clock.now if is_restored else None
    run_for(provider, SHARED, 3, 2)

    async def script(setup: DaemonSetup) -> None:
        spec = replace(accepted_spec(fleet_with(1)), in_force_since=saved_at)
        setup.daemon.accept(accepted_specs(spec))
        await setup.clock.sleep(300)

    run_daemon(script, provider, controller=SHARED)
    assert size(provider) == left


def test_handover_makes_no_spec_newer() -> None:
    """The next holder with the same spec keeps its time, or a replica with a newer spec would count as outdated."""
    provider = a_provider()
    first, second = (manager.parse(run_for(provider, SHARED, 1)[1]) for _ in range(2))
    assert first is not None
    assert second is not None
    assert (second.since, second.until > first.until) == (first.since, True)
