"""Requests of the Azure adapter to the emulator: for the fleets in ``specs``, and each call on its own."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from controller.engine.converge import converge
from controller.spec.compile import compile_specs
from controller.spec.values import DeletionMode
from controller.spec.yaml.source import SourceFile
from providers.base import (
    InstallExtension,
    LockLevel,
    OrphanQuery,
    SingleDelete,
    TagChange,
)
from providers.errors import ProviderError
from tests.harness.builders import a_fleet
from tests.harness.fakes.emulated_azure import EmulatedCloud
from tests.providers.region_setup import REF, ZONAL, a_request, a_spot_request

if TYPE_CHECKING:
    from collections.abc import Awaitable, Iterator

    from controller.spec.values import Fleet
    from tests.harness.fakes.fake_arm import Reply, SentRequest

SPECS = Path(__file__).parents[3] / "specs"
_TIMEOUT_SECONDS = 1800


@dataclass(frozen=True, slots=True)
class Exchanged:
    """A request of the adapter and the emulator's response."""

    sent: SentRequest
    reply: Reply


def exchanged() -> list[Exchanged]:
    """Return all requests and responses."""
    found: list[Exchanged] = []
    for fleet in (*_examples(), a_fleet(6), a_fleet(6, deletion=DeletionMode.SINGLE)):
        asyncio.run(_create_and_scale_in(fleet, _cloud(found)))
    asyncio.run(_each_call(_cloud(found)))
    return found


def _examples() -> Iterator[Fleet]:
    for path in sorted(SPECS.glob("*.yaml")):
        compiled = compile_specs([SourceFile(path.name, path.read_bytes())], _file)
        yield from compiled.fleets


def _file(_source: SourceFile, name: str) -> bytes:
    return (SPECS / name).read_bytes()


def _cloud(found: list[Exchanged]) -> EmulatedCloud:
    cloud = EmulatedCloud(throttle=False)
    answer = cloud.transport.answer

    def watched(sent: SentRequest) -> Reply | Exception:
        reply = answer(sent)
        if not isinstance(reply, Exception):
            found.append(Exchanged(sent, reply))
        return reply

    cloud.transport.answer = watched
    return cloud


async def _create_and_scale_in(fleet: Fleet, cloud: EmulatedCloud) -> None:
    """Create a fleet and scale it in to half."""
    pools = tuple(replace(pool, replicas=pool.replicas // 2) for pool in fleet.pools)
    for one in (fleet, replace(fleet, pools=pools)):
        await converge(
            [one],
            cloud.provider,
            cloud.region.clock,
            timeout_seconds=_TIMEOUT_SECONDS,
            on_pass=lambda _report: None,
        )


async def _each_call(cloud: EmulatedCloud) -> None:
    provider = cloud.provider
    await attempt(provider.catalog(REF.subscription, REF.location))
    group = await provider.put_group(REF, ZONAL, etag=None)
    await attempt(provider.put_group(REF, ZONAL, etag=None))
    await attempt(provider.put_group(REF, replace(ZONAL, tags={"a": "b"}), etag=group.etag))
    for request in (
        a_request(),
        a_request(),
        a_spot_request("web-000002"),
        a_request("web-000003", "2"),
    ):
        await attempt(provider.create(REF, request))
    await attempt(provider.observe(REF))
    cloud.advance(120)
    await attempt(provider.observe(REF, ["web-000001", "web-000009"]))
    operations: list[Any] = [
        TagChange({"a": "b"}),
        InstallExtension("agent", {"publisher": "P", "type": "T", "typeHandlerVersion": "1.0"}),
    ]
    for operation in operations:
        await attempt(provider.operate(REF, "web-000001", operation))
        cloud.advance(120)
    listing = await provider.observe(REF, (), OrphanQuery("web-"))
    for one in listing.orphans or ():
        await attempt(provider.observe(REF, (), OrphanQuery(named={one.id: "web-000001"})))
        await attempt(provider.sweep(REF, one.id, TagChange({"a": "b"})))
        await attempt(provider.sweep(REF, one.id, SingleDelete()))
    cloud.add_lock(LockLevel.CAN_NOT_DELETE, REF.instance_id("web-000001"))
    await attempt(provider.observe(REF))
    for name in ("web-000001", "web-000002"):
        await attempt(provider.operate(REF, name, SingleDelete()))
    await attempt(provider.delete_group(REF))
    await attempt(provider.delete(REF, ["web-000001", "web-000003"]))
    cloud.advance(120)
    await attempt(provider.delete_group(REF))


async def attempt(call: Awaitable[object]) -> None:
    """Ignore errors, because error responses are validated, too."""
    try:
        await call
    except ProviderError:
        return
