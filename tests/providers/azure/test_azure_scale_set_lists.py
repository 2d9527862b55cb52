"""A dry run over many fleets lists their scale sets, and sees what it would see by reading each."""

from __future__ import annotations

import asyncio
import json
from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from providers.azure.http.pipeline import ConnectionOptions
from providers.azure.http.rate_limits import Rates
from providers.azure.scale_set_lists import MIN_CALLS
from providers.base import ScaleSetRequest
from tests.harness.fakes.emulated_azure import EmulatedCloud
from tests.harness.fakes.fake_arm import Reply
from tests.providers.region_setup import REF, an_empty_region

if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

    from providers.base import ScaleSet
    from tests.harness.fakes.fake_arm import SentRequest

NAMES = [f"Web{number}" for number in range(MIN_CALLS + 10)]
LIST = "GET virtualMachineScaleSets"


def a_cloud(*, lists: bool = True) -> EmulatedCloud:
    """Return a cloud with a scale set for each of the names, each with its own tag."""
    region = an_empty_region()
    rates = Rates(region.clock, published_limits=False)
    options = ConnectionOptions(rates, region.clock, lists_scale_sets=lists)
    cloud = EmulatedCloud(region, throttle=False, options=options)

    async def create() -> None:
        for name in NAMES:
            request = ScaleSetRequest(("1", "2"), 1, {"name": name})
            await cloud.provider.put_group(replace(REF, name=name), request, etag=None)

    asyncio.run(create())
    region.clock.advance(600)
    cloud.transport.sent.clear()
    return cloud


def observe(cloud: EmulatedCloud, names: list[str], pause: float = 0) -> list[ScaleSet | None]:
    """Observe these scale sets one after the other."""

    async def story() -> list[ScaleSet | None]:
        found = []
        for name in names:
            found.append((await cloud.provider.observe(replace(REF, name=name))).scale_set)
            cloud.region.clock.advance(pause)
        return found

    return asyncio.run(story())


def requests(cloud: EmulatedCloud) -> tuple[int, int]:
    """Count the lists of scale sets, and the reads of single ones."""
    lines = [one.request_line for one in cloud.transport.sent]
    return lines.count(LIST), sum(one.startswith(f"{LIST}/") for one in lines)


def change_lists(cloud: EmulatedCloud, change: Callable[[Any], Reply]) -> None:
    """Let ``change`` make the answer to each list of scale sets from the true body."""
    answer = cloud.transport.answer

    def changed(sent: SentRequest) -> Reply | Exception:
        reply = answer(sent)
        assert isinstance(reply, Reply)
        return change(json.loads(reply.content)) if sent.request_line == LIST else reply

    cloud.transport.answer = changed


def test_list_replaces_single_reads() -> None:
    """After the first reads, one list gives the same scale sets as reads by name; one that it lacks is read by name."""
    listing, plain, names = a_cloud(), a_cloud(lists=False), [*NAMES, "WEB3", "missing"]
    assert observe(listing, names) == observe(plain, names)
    assert (requests(listing), requests(plain)) == ((1, MIN_CALLS + 1), (0, len(names)))


def test_rare_reads_need_no_list() -> None:
    """Scale sets that are asked for once a second are read by name."""
    cloud = a_cloud()
    observe(cloud, NAMES, pause=1)
    assert requests(cloud) == (0, len(NAMES))


def test_changes_are_seen() -> None:
    """A read of named VMs sees a changed scale set at once, and any other read after five seconds."""
    cloud, ref = a_cloud(), replace(REF, name=NAMES[0])
    old = observe(cloud, NAMES)[0]
    assert old is not None
    request = ScaleSetRequest(old.zones, 1, {"name": "changed"})
    asyncio.run(cloud.provider.put_group(ref, request, etag=old.etag))
    assert observe(cloud, NAMES[:1]) == [old]
    named = asyncio.run(cloud.provider.observe(ref, ())).scale_set
    cloud.region.clock.advance(5.1)
    assert [one and one.tags for one in (named, *observe(cloud, NAMES[:1]))] == [request.tags] * 2


def with_rows(**changes: object) -> Callable[[Any], Reply]:
    """Return a change of all rows of a list."""
    return lambda body: Reply(200, {"value": [row | changes for row in body["value"]]})


@pytest.mark.parametrize(
    "change",
    [
        lambda _: Reply(403, {"error": {"code": "AuthorizationFailed", "message": "no"}}),
        lambda _: Reply(200, b'{"value": ['),
        with_rows(etag=None),
        with_rows(properties={"provisioningState": "Creating"}),
    ],
    ids=["refused", "incomplete", "without etags", "changing"],
)
def test_doubtful_list_is_not_used(change: Callable[[Any], Reply]) -> None:
    """After a list that fails, or whose rows lack etags or are changing, scale sets are read by name."""
    cloud = a_cloud()
    change_lists(cloud, change)
    assert observe(cloud, NAMES) == observe(a_cloud(lists=False), NAMES)
    assert requests(cloud) == (1, len(NAMES))


def test_slow_list_is_not_repeated() -> None:
    """A list that is too old when it arrives is neither used nor read again."""
    cloud = a_cloud()

    def slowly(body: object) -> Reply:
        cloud.region.clock.advance(6)
        return Reply(200, body)

    change_lists(cloud, slowly)
    observe(cloud, NAMES * 2)
    assert requests(cloud) == (1, 2 * len(NAMES))
