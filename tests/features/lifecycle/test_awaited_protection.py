"""The read of the instance protection of VMs that a rollout only waits for."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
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
    """Records the reads of the protection, and fails them with ``error``."""

    def __init__(self, web: RunningFleet, error: ProviderError | None = None) -> None:
        super().__init__(web.provider)
        self.error, self.calls = error, list[int]()
        web.provider = self

    async def protected_instances(
        self, ref: ScaleSetRef, names: Sequence[str]
    ) -> frozenset[str] | None:
        self.calls.append(len(names))
        if self.error:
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
