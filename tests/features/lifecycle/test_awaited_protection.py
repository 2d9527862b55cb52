"""The read of the instance protection of VMs that a rollout only waits for."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from math import inf
from typing import TYPE_CHECKING, Any

import pytest

from providers.errors import ProviderError, Rejected, Throttled, Transient
from providers.middleware import Middleware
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
    for found in web.vms.values():
        web.region.world.store(replace(found, protected=True))
    reads = _Reads(web)

    web.one_pass()

    assert web.images == {OLD: 60}
    assert reads.calls == [1, 2, 4, 8, 16, 29]


def test_failed_read_is_repeated() -> None:
    """One failed read does not hide from a pass that all old VMs are protected."""
    web = _waiting("window")
    for found in web.vms.values():
        web.region.world.store(replace(found, protected=True))
    _Reads(web, Transient("InternalServerError", "failed"), times=1)

    web.one_pass()

    assert web.rollout.held
