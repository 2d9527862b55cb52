"""Requests that were sent in time and arrive after another process has taken over and finished.

No lease can prevent them. A relay in front of the emulated ARM delays one request, a second process
reconciles the fleet, and then the first request arrives.
"""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

import pytest

from controller.engine.lease.fleet_lease import NoLease
from controller.engine.middleware.lease_fence import LeaseMiddleware
from controller.engine.reconciler import run_pass
from controller.engine.setup.compose import Settings, compose
from controller.spec.values import DeletionMode
from tests.engine.reconcile_setup import web
from tests.harness.fakes.arm_relay import ArmServer, Relay, serve_arm

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Iterator

    from controller.engine.setup.compose import Composition
    from controller.spec.values import Fleet

pytestmark = pytest.mark.slow

MAX_PASSES = 400


@pytest.fixture
def cloud() -> Iterator[ArmServer]:
    """An ARM server without resources."""
    with serve_arm() as running:
        yield running


def connect(url: str) -> Composition:
    """Open the provider of a process at this address."""
    with compose(Settings(provider="azure", arm_url=url)) as place:
        return place


async def reconcile(fleet: Fleet, place: Composition) -> int:
    """Run passes until the fleet is converged. Return their number."""
    memory, report = None, None
    for number in range(1, MAX_PASSES):
        report = await run_pass(fleet, place.provider, place.clock, memory=memory)
        memory = report.memory
        if report.converged:
            return number
        await place.clock.sleep(0.05)
    raise AssertionError(f"{fleet.name} did not converge: {report}")


@dataclass
class Finished:
    """The state when the second process has finished and the first request is still delayed."""

    members: list[str]
    asked: int


class LeaseUntilDelayed(NoLease):
    """A lease that ends when the relay delays a request."""

    def __init__(self, relay: Relay) -> None:
        super().__init__()
        self._relay = relay

    def write_refusal(self, key: str, need_seconds: float) -> str | None:
        del key, need_seconds
        return "the lease expired" if self._relay.delaying.is_set() else None


@asynccontextmanager
async def delayed(
    cloud: ArmServer,
    fleet: Fleet,
    hold: Callable[[bytes], bool],
    after: Fleet | None = None,
    tried: Fleet | None = None,
) -> AsyncIterator[Finished]:
    """Delay the first process, and let a second one reconcile ``fleet``, then ``after`` if given.

    The second process makes only one pass over ``tried``, because that may not converge. When the
    block starts, the delayed request has arrived and has been answered.
    """
    relay = Relay(cloud.url, hold)
    server = await relay.start()
    first, second = connect(relay.url), connect(cloud.url)
    fenced = LeaseMiddleware(first.provider, LeaseUntilDelayed(relay))
    late = asyncio.create_task(run_pass(fleet, fenced, first.clock))
    while not relay.delaying.is_set():
        assert not late.done(), "no request was delayed"
        await asyncio.sleep(0)
    await reconcile(fleet, second)
    if after is not None:
        await reconcile(after, second)
    if tried is not None:
        await run_pass(tried, second.provider, second.clock)
    finished = Finished(cloud.members, len(cloud.requests))
    relay.release.set()
    await late
    yield finished
    for place in (first, second):
        assert place.close is not None
        await place.close()
    server.close()


def answers(cloud: ArmServer, since: int) -> list[tuple[str, int]]:
    return [(one.method, one.status) for one in cloud.requests[since:]]


async def scale_to(cloud: ArmServer, replicas: int) -> None:
    place = connect(cloud.url)
    await reconcile(web(replicas), place)
    assert place.close is not None
    await place.close()


@pytest.mark.parametrize("deletion", [DeletionMode.SINGLE, DeletionMode.BATCH])
def test_late_deletion_deletes_no_new_vm(cloud: ArmServer, deletion: DeletionMode) -> None:
    """A deletion that arrives after its VMs were deleted and replaced does not delete the new ones."""
    words = b"DELETE " if deletion is DeletionMode.SINGLE else b"POST "

    async def story() -> None:
        await scale_to(cloud, 6)
        fewer = replace(web(3), deletion=deletion)
        more = replace(web(6), deletion=deletion)
        async with delayed(cloud, fewer, lambda sent: sent.startswith(words), more) as finished:
            assert len(finished.members) == 6
            assert answers(cloud, finished.asked) in ([("DELETE", 204)], [("POST", 202)])
            await scale_to(cloud, 6)
            assert cloud.members == finished.members

    asyncio.run(story())


def test_late_creation_is_refused(cloud: ArmServer) -> None:
    """A creation that arrives after another process has created the same VM is refused."""

    async def story() -> None:
        await scale_to(cloud, 2)
        is_creation = lambda sent: sent.startswith(b"PUT ") and b"/virtualMachines/" in sent  # noqa: E731 -- one line
        async with delayed(cloud, web(6), is_creation) as finished:
            assert len(finished.members) == 6
            assert answers(cloud, finished.asked) == [("PUT", 412)]
            assert cloud.members == finished.members

    asyncio.run(story())


def test_late_reservation_is_refused(cloud: ArmServer) -> None:
    """A reservation that arrives after another one is refused by its etag, so no serial number is used twice."""

    async def story() -> None:
        await scale_to(cloud, 2)
        is_update = lambda sent: sent.startswith(b"PATCH ")  # noqa: E731 -- one line
        async with delayed(cloud, web(6), is_update) as finished:
            assert answers(cloud, finished.asked) == [("PATCH", 412)]
            assert (
                len(cloud.members_with("PUT", 201)) == len(set(cloud.members_with("PUT", 201))) == 6
            )
            assert cloud.members == finished.members

    asyncio.run(story())


def test_pending_creation_prevents_scale_in(cloud: ArmServer) -> None:
    """While a creation may still arrive, no VM of its batch is deleted, so the late request finds its name taken."""

    async def story() -> None:
        await scale_to(cloud, 2)
        is_creation = lambda sent: sent.startswith(b"PUT ") and b"/virtualMachines/" in sent  # noqa: E731 -- one line
        async with delayed(cloud, web(6), is_creation, tried=web(2)) as finished:
            assert {f"web-{number:06}" for number in range(3, 7)} <= set(finished.members)
            assert answers(cloud, finished.asked) == [("PUT", 412)]
            assert cloud.members == finished.members

    asyncio.run(story())
