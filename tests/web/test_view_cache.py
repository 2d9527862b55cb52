"""The shared view of the state store: at most one update a second."""

from __future__ import annotations

import asyncio
from datetime import timedelta

from controller.core.acceptance.accepted_specs import AcceptedSpecs
from controller.engine.daemon.state_store import StateStore
from controller.web.view_cache import MIN_INTERVAL_SECONDS, SharedView
from tests.harness.builders import NOW


class ManualClock:
    """A clock that advances only by its sleeps."""

    def __init__(self) -> None:
        self.elapsed = 100.0

    async def sleep(self, seconds: float) -> None:
        """Advance the clock."""
        self.elapsed += max(0.0, seconds)


def change(store: StateStore) -> None:
    """Change something in the state store."""
    store.set_problems(f"{store.version}")


def test_view_changes_once_a_second() -> None:
    """Of 100 changes within a second none is visible before the second is over."""
    store, clock = StateStore(NOW - timedelta(hours=1)), ManualClock()
    shared = SharedView(store, clock)
    first = shared.view
    for _ in range(100):
        change(store)
        assert shared.view is first
    clock.elapsed += MIN_INTERVAL_SECONDS
    assert shared.view.version == store.version


def test_first_change_is_visible_at_once() -> None:
    """After a quiet period a change is visible without delay."""
    store, clock = StateStore(NOW), ManualClock()
    shared = SharedView(store, clock)
    clock.elapsed += 60
    change(store)
    assert shared.view.version == store.version


def test_waiter_gets_the_latest_view() -> None:
    """A waiting page wakes up once, after a second, with all changes until then."""
    store, clock = StateStore(NOW), ManualClock()
    shared = SharedView(store, clock)

    async def wait() -> tuple[int, float]:
        waiting = asyncio.ensure_future(shared.changed(shared.view.version))
        await asyncio.sleep(0)
        change(store)
        change(store)
        return (await waiting).version, clock.elapsed

    assert asyncio.run(wait()) == (store.version, 100.0 + MIN_INTERVAL_SECONDS)


def test_shutdown_is_visible_at_once() -> None:
    """A waiting page wakes up without delay when the daemon shuts down."""
    store, clock = StateStore(NOW), ManualClock()
    shared = SharedView(store, clock)

    async def wait() -> float:
        waiting = asyncio.ensure_future(shared.changed(shared.view.version))
        await asyncio.sleep(0)
        store.set_stopping()
        await waiting
        return clock.elapsed

    assert asyncio.run(wait()) == 100.0
    assert shared.stopping


def test_readiness_is_visible_at_once() -> None:
    """When the daemon becomes ready, pages do not say for another second that its fleets are unknown."""
    store = StateStore(NOW)
    shared = SharedView(store, ManualClock())
    store.set_accepted_specs(AcceptedSpecs((), ()))
    assert shared.view.synced
