"""The reads of instance protection: how many a pass makes, and what happens if they fail."""

from __future__ import annotations

from datetime import timedelta
from math import inf
from typing import TYPE_CHECKING, Any

import pytest

from providers.errors import ProviderError, Rejected, Throttled, Transient
from providers.middleware import Middleware
from tests.features.lifecycle.test_instance_protection import protect
from tests.harness.running_fleet import NEW, OLD, RunningFleet, quick, vm

if TYPE_CHECKING:
    from collections.abc import Sequence

    from providers.base import ScaleSetRef

pytestmark = pytest.mark.slow

CLOSED = {"deny": [{"from": "2020-01-01", "until": "2040-01-01"}]}


class _Reads(Middleware):
    """Records the reads of the protection, and fails the first ``times`` of them with ``error``."""

    def __init__(
        self, web: RunningFleet, error: ProviderError | None = None, times: float = inf
    ) -> None:
        super().__init__(web.provider)
        self.error, self.times, self.calls = error, times, list[int]()
        web.provider = self

    async def protected_instances(
        self, ref: ScaleSetRef, names: Sequence[str]
    ) -> frozenset[str] | None:
        self.calls.append(len(names))
        if self.error and len(self.calls) <= self.times:
            raise self.error
        return await super().protected_instances(ref, names)


def _waiting(wait: str, **spec: Any) -> RunningFleet:
    web = RunningFleet(update=quick(600) if wait == "bake" else quick(0, windows=CLOSED), **spec)
    web.edit(NEW)
    web.run(15)
    assert web.rollout.state == "Rolling"
    assert not web.disruption_records
    return web


@pytest.mark.parametrize("wait", ["bake", "window"])
@pytest.mark.parametrize("kind", ["throttled", "transient", "rejected"])
def test_failed_read_stops_no_creation(wait: str, kind: str) -> None:
    """A fleet whose rollout takes no VM replaces a lost one and grows, although the protection cannot be read."""
    web = _waiting(wait)
    errors = {
        "throttled": Throttled("TooMany", "wait", until=web.region.clock.now + timedelta(hours=1)),
        "transient": Transient("InternalServerError", "failed"),
        "rejected": Rejected("BadRequest", "refused"),
    }
    _Reads(web, errors[kind])
    web.missing = 3
    web.region.delete_one(web.fleet.ref, vm(3))
    web.edit(replicas=5)

    web.run(20)

    assert len(web.serving) == 5, web.last.error_messages


def test_protected_pool_is_read_in_batches() -> None:
    """A pass reads the protection of a whole pool whose rollout waits for its window in a few batches."""
    web = _waiting("window", replicas=60)
    protect(web, *web.vms)
    reads = _Reads(web)

    web.one_pass()

    assert web.images == {OLD: 60}
    assert reads.calls == [1, 2, 4, 8, 16, 29]


def test_failed_read_is_repeated() -> None:
    """One failed read does not hide from a pass that all old VMs are protected."""
    web = _waiting("window")
    protect(web, *web.vms)
    _Reads(web, Transient("InternalServerError", "failed"), times=1)

    web.one_pass()

    assert web.rollout.held


@pytest.mark.parametrize("work", ["scale-in", "rollout", "request"])
def test_protected_pool_needs_few_plans(work: str) -> None:
    """A pass that finds one VM after the other protected reads twice as many each time, and takes none."""
    web = RunningFleet(replicas=60, update=quick(0))
    protect(web, *web.vms)
    if work == "request":
        web.ask(*web.vms)
    else:
        web.edit(**{"replicas": 59} if work == "scale-in" else {"image": NEW})
    reads = _Reads(web)

    web.one_pass()

    assert len(reads.calls) <= 6
    assert sum(reads.calls) == 60
    assert web.requests == []


def test_few_protected_vms_cost_few_reads() -> None:
    """A scale-in reads at most two VMs for each protected one that it passes over, and takes the same VM as beside holds."""
    kept = [vm(serial) for serial in range(52, 61)]
    web, held = RunningFleet(replicas=60), RunningFleet(replicas=60)
    protect(web, *kept)
    held.hold(*kept)
    reads = _Reads(web)

    for fleet in (web, held):
        fleet.edit(replicas=59)
        fleet.until(lambda fleet=fleet: fleet.sent("delete"))

    assert web.names("delete") == held.names("delete")
    assert sum(reads.calls) <= 2 * len(kept) + 1
