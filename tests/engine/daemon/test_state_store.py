"""The state store: readers get complete, immutable snapshots, and are notified of each change."""

from __future__ import annotations

import asyncio
from typing import Any

from controller.core.acceptance.accepted_specs import AcceptedSpec, AcceptedSpecs, SourceStatus
from controller.core.model.events import Event, EventReason
from controller.core.requeue.read_budget import compute_resync
from controller.engine.daemon.state_store import StateStore
from tests.harness.builders import NOW, a_fleet


def accepted_spec(name: str, **more: Any) -> AcceptedSpec:
    """A fleet that may be changed."""
    fleet = a_fleet(name=name)
    key = more.pop("key", f"/sets/{name}")
    return AcceptedSpec(key, name, "specs", fleet, None, "git:1", NOW, **more)


def accepted(*names: str) -> AcceptedSpecs:
    source = SourceStatus("specs", "git:1", NOW)
    return AcceptedSpecs(tuple(accepted_spec(name) for name in names), (source,))


def test_snapshots_do_not_change() -> None:
    """A snapshot stays the same when the state changes afterwards."""
    store = StateStore(NOW)
    store.set_accepted_specs(accepted("web", "api"))
    before = store.view()
    store.update_fleet("/sets/web", failures=3)
    assert [one.failures for one in before.fleets] == [0, 0]
    assert [(one.name, one.failures) for one in store.view().fleets] == [("api", 0), ("web", 3)]
    assert store.view() is store.view()


def test_new_specs_keep_known_state() -> None:
    """When specs change, the state of a fleet is kept; a fleet without a spec is removed."""
    store = StateStore(NOW)
    store.set_accepted_specs(accepted("web", "api"))
    store.update_fleet("/sets/web", failures=3)
    store.update_fleet("/sets/api", failures=1)
    store.set_accepted_specs(accepted("web", "new"))
    store.update_fleet("/sets/api", failures=2)
    assert {one.name: one.failures for one in store.view().fleets} == {"web": 3, "new": 0}


def test_readers_are_notified() -> None:
    """Each waiting reader gets the snapshot with the change, at once if the change was before."""

    async def story() -> list[int]:
        store = StateStore(NOW)
        first = store.version
        waiting = [asyncio.create_task(store.changed(first)) for _ in range(3)]
        await asyncio.sleep(0)
        store.add_events([Event("web", "web-000001", EventReason.CREATED, "being created")], NOW)
        views = [await one for one in waiting]
        views.append(await store.changed(first))
        return [len(view.log.events) for view in views]

    assert asyncio.run(story()) == [1, 1, 1, 1]


def test_equal_values_are_no_change() -> None:
    """The version stays the same when equal problems or resync times are set again."""
    store = StateStore(NOW)
    store.set_problems("the disk is full")
    store.set_resync("sub/westeurope", compute_resync(60, [1] * 2000))
    version = store.version
    store.set_problems("the disk is full")
    store.set_resync("sub/westeurope", compute_resync(60, [1] * 2000))
    assert store.version == version
    store.set_problems()
    assert store.view().problems == ()


def test_fleets_are_found_by_name_and_id() -> None:
    """A fleet is found by its name and by the id of its scale set, in any case."""
    store = StateStore(NOW)
    store.set_accepted_specs(accepted("web"))
    view = store.view()
    assert view.fleet("WEB") is view.fleet("/SETS/web") is view.fleets[0]
    assert view.fleet("api") is None
