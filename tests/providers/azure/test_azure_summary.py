"""Questions about many scale sets at once: Resource Graph, the states of all VMs, and the lists of large groups."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from providers.azure import group_lists
from providers.azure.http.pipeline import ConnectionOptions
from providers.azure.http.rate_limits import Rates
from providers.base import LockLevel, OrphanQuery, PowerOperation, PowerState, ProvisioningState
from providers.errors import Transient
from providers.simulated.provider import SimulatedProvider
from providers.summary import summary_of
from tests.harness.builders import REF
from tests.harness.fakes.emulated_azure import EmulatedCloud
from tests.harness.fakes.fake_arm import Reply
from tests.harness.virtual_time import LoopClock, run_in_time_of
from tests.providers.cloud_under_test import create_instance, create_scale_set, run
from tests.providers.region_setup import ZONAL, a_request, an_empty_region

if TYPE_CHECKING:
    from providers.base import ScaleSetRef

pytestmark = pytest.mark.slow

RUNNING = (ProvisioningState.SUCCEEDED, PowerState.RUNNING)


def a_cloud(*names: str, vms: int = 1, page_size: int = 0) -> EmulatedCloud:
    """An emulated Azure with a scale set of running VMs for each name, all in one resource group."""
    cloud = EmulatedCloud()
    for name in names:
        cloud.region.put_set(ref_of(name), ZONAL, etag=None)
    cloud.region.clock.advance(60)
    for name in names:
        for number in range(1, vms + 1):
            request = replace(a_request(f"{name}-{number:06d}"), tags={"owner": f"of {name}"})
            cloud.region.create(ref_of(name), request)
    cloud.region.clock.advance(600)
    cloud.region.use(replace(cloud.region.scenario, page_size=page_size))
    return cloud


def ref_of(name: str) -> ScaleSetRef:
    """The scale set with this name."""
    return replace(REF, name=name)


def search(cloud: EmulatedCloud, name: str, query: OrphanQuery | None = None) -> set[str]:
    """The VMs after which the resources are named that a fleet finds."""
    found = run(cloud.provider.observe(ref_of(name), (), query or OrphanQuery(f"{name}-"))).orphans
    return {one.name.partition("_")[0].removesuffix("-nic") for one in found or ()}


def pages_read(cloud: EmulatedCloud) -> int:
    """The number of requests for the resources of a group."""
    return sum(one.path.endswith("/resources") for one in cloud.transport.sent)


def test_summary_matches_observation() -> None:
    """Resource Graph, the simulated region and an observation give the same summary, also in a read-only run."""
    cloud = EmulatedCloud()
    create_scale_set(cloud)
    for name in ("web-000001", "web-000002", "web-000003"):
        create_instance(cloud, name)
    cloud.region.operate(REF, "web-000002", PowerOperation.DEALLOCATE)
    cloud.region.clock.advance(600)
    clock = cloud.region.clock
    reader = EmulatedCloud(
        cloud.region, options=ConnectionOptions(Rates(clock), clock, read_only=True)
    )
    vms = run(reader.provider.observe(REF)).instances
    expected = summary_of(
        ((one.provisioning_state, one.power_state) for one in vms), (one.created_at for one in vms)
    )
    assert expected.counts[RUNNING] == 2
    for provider in (reader.provider, SimulatedProvider(cloud.region)):
        assert run(provider.summarize([REF.subscription])) == {REF.id.lower(): expected}


def test_summary_pages() -> None:
    """All pages of Resource Graph are read."""
    cloud = a_cloud("a", "b", "c", "d", "e")
    answer = cloud.transport.answer
    cloud.transport.answer = lambda sent: answer(
        replace(sent, content=sent.content.replace(b"1000", b"2"))
    )
    assert len(run(cloud.provider.summarize([REF.subscription]))) == 5
    assert len(cloud.transport.sent) == 3


def test_truncated_summary() -> None:
    """An answer of Resource Graph that was cut off is an error."""
    cloud = a_cloud()
    cloud.transport.answer = lambda _: Reply(200, {"data": [], "resultTruncated": "true"})
    with pytest.raises(Transient, match="incomplete"):
        run(cloud.provider.summarize([REF.subscription]))


def test_states_of_all_vms() -> None:
    """The states of all VMs of a subscription come page by page."""
    cloud = a_cloud("a", "b", "c", page_size=2)

    async def read() -> list[list[object]]:
        pages = cloud.provider.vm_states(REF.subscription, REF.location)
        return [list(page.values()) async for page in pages]

    assert asyncio.run(read()) == [[RUNNING, RUNNING], [RUNNING]]


def test_list_requests_are_counted() -> None:
    """An observation says how many pages its list had."""
    assert run(a_cloud("web", vms=5, page_size=2).provider.observe(REF)).list_requests == 3


def test_large_group_is_listed_once() -> None:
    """Fleets share the list of a group with several pages, until one of them creates a VM or the list is old."""
    cloud = a_cloud("a", "a-b", "c", page_size=2)
    found = [search(cloud, name) for name in ("a", "a-b", "c")]
    assert found == [{"a-000001", "a-b-000001"}, {"a-b-000001"}, {"c-000001"}]
    assert pages_read(cloud) == 3
    run(cloud.provider.create(ref_of("c"), a_request("c-000002")))
    search(cloud, "a")
    assert pages_read(cloud) == 3
    cloud.region.clock.advance(10)
    search(cloud, "c")
    assert pages_read(cloud) > 3
    before = pages_read(cloud)
    cloud.region.clock.advance(group_lists.MAX_SECONDS)
    search(cloud, "a")
    assert pages_read(cloud) > before


def test_small_group_is_always_listed() -> None:
    """A group whose resources fit on one page is listed for each search."""
    cloud = a_cloud("a", "b")
    assert [search(cloud, name) for name in "aba"] == [{"a-000001"}, {"b-000001"}, {"a-000001"}]
    assert pages_read(cloud) == 3


def test_first_search_in_large_group() -> None:
    """The first search of a renamed fleet gets the resources of its earlier name, and not those of other fleets."""
    cloud = a_cloud("old", "new", "other", page_size=2)
    query = OrphanQuery(likely_prefixes=("new-",), owner="of old")
    assert search(cloud, "new", query) == {"old-000001", "new-000001"}


@pytest.mark.parametrize("pause", [600, 3600])
def test_slow_list_delays_no_pass(pause: int) -> None:
    """A search gives up on a list that takes minutes, and the next one finds its result, however late it is."""
    region = a_cloud("a", "b", "c", page_size=1).region
    clock = LoopClock(region.clock)
    cloud = EmulatedCloud(region, options=ConnectionOptions(Rates(clock), clock))
    send = cloud.transport.send

    async def slowly(request, **options):  # noqa: ANN001, ANN003, ANN202 -- as the transport's method
        await clock.sleep(10 if "/resources?" in request.url else 0)
        return await send(request, **options)

    cloud.transport.send = slowly  # type: ignore[method-assign]  # adds latency

    async def story() -> int:
        with pytest.raises(Transient, match="still being listed"):
            await cloud.provider.observe(ref_of("a"), (), OrphanQuery("a-"))
        await clock.sleep(pause)
        return len((await cloud.provider.observe(ref_of("a"), (), OrphanQuery("a-"))).orphans or ())

    assert (run_in_time_of(region.clock, story()), pages_read(cloud)) == (2, 6)


def test_processes_share_limits() -> None:
    """Four processes that each read as fast as they may get no 429 together."""
    region = an_empty_region()
    clock, azure, statuses = LoopClock(region.clock), EmulatedCloud(region), []

    def answer(sent):  # noqa: ANN001, ANN202 -- a responder
        reply = azure.transport.answer(sent)
        statuses.append(reply.status)
        return reply

    async def story() -> None:
        clouds = [
            EmulatedCloud(region, options=ConnectionOptions(Rates(clock), clock)) for _ in range(4)
        ]
        for cloud in clouds:
            cloud.transport.answer = answer
        await asyncio.gather(
            *(
                cloud.provider.observe(REF, [f"vm-{part}-{n}" for n in range(50)])
                for cloud in clouds
                for part in range(3)
            )
        )

    run_in_time_of(region.clock, story())
    assert len(statuses) > 600
    assert 429 not in statuses


def test_frequent_reads_are_shared() -> None:
    """Beyond thirty calls a minute, lists share locks and quotas for seconds; a read by name always gets new locks."""
    cloud = a_cloud("web")

    def sent(end: str) -> int:
        return sum(one.path.endswith(end) for one in cloud.transport.sent)

    async def story() -> None:
        for _ in range(35):
            await cloud.provider.observe(REF)
            await cloud.provider.catalog(REF.subscription, REF.location)
        assert (sent("/locks"), sent("/usages")) == (31, 31)
        cloud.region.add_lock(LockLevel.CAN_NOT_DELETE, REF.id)
        assert (await cloud.provider.observe(REF, ["web-000001"])).locks
        cloud.region.clock.advance(6)
        assert (await cloud.provider.observe(REF)).locks

    asyncio.run(story())
