"""The middleware passes the optional calls of a provider through its hooks."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, cast

import pytest

from providers.base import TrafficChange
from providers.errors import Rejected
from providers.middleware import Call, Middleware
from providers.simulated.provider import SimulatedProvider
from tests.providers.region_setup import IMAGES, POOL, REF, a_region, run

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from providers.middleware import Change


CHANGE = TrafficChange(POOL, {"web-000002": ()}, {"web-000001": ()})


@dataclass(eq=False)
class Listener(Middleware):
    """Notes the calls that pass."""

    calls: list[object] = field(default_factory=list)

    async def on_read[T](self, call: Call, call_next: Callable[[], Awaitable[T]]) -> T:
        self.calls.append(call)
        return await call_next()

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        self.calls.append((change.call, change.names))
        return await call_next()


def test_optional_calls_pass_the_hooks() -> None:
    """Reads of pools and images pass `on_read`, and a change of traffic passes `on_change`."""
    provider = Listener(SimulatedProvider(a_region()))
    run(provider.traffic(REF, POOL, ()))
    run(provider.change_traffic(REF, CHANGE))
    assert run(provider.image_exists(REF, IMAGES["gallery"])) is True
    changed = (Call.TRAFFIC, ("web-000002", "web-000001"))
    assert provider.calls == [Call.READ_TRAFFIC, changed, Call.READ_IMAGE]


def test_provider_without_optional_calls() -> None:
    """With a provider that lacks them, traffic is rejected and images are unknown."""
    provider = Middleware(Middleware(cast("Any", object())))
    for call in (provider.traffic(REF, POOL, ()), provider.change_traffic(REF, CHANGE)):
        with pytest.raises(Rejected, match="cannot take VMs out of a load balancer"):
            run(call)
    assert run(provider.image_exists(REF, IMAGES["gallery"])) is None
