"""Creations wait while deletions of the same plan are postponed."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from datetime import timedelta
from typing import Any

from controller.core.model.observed import Member, Memory
from controller.core.model.steps import Plan
from controller.core.plan import plan
from controller.core.scaling.creation_room import CreationBatch, missing_by_pool, split_creations
from controller.spec.values import Fleet
from providers.base import PowerState, Priority, ProvisioningState
from tests.harness.builders import NOW, a_fleet, a_lock, a_member, a_pool, observed

HUNG: dict[str, Any] = {
    "provisioning_state": ProvisioningState.CREATING,
    "power_state": PowerState.CREATING,
    "created_at": NOW - timedelta(minutes=31),
}
EVICTED: dict[str, Any] = {"priority": Priority.SPOT, "power_state": PowerState.DEALLOCATED}


def two_pools(
    linux: int, windows: int, *members: Member, postponed: int = 0, **over: Any
) -> tuple[Plan, CreationBatch]:
    """Plan for two pools of these sizes, and split its creations with the last deletions postponed."""
    fleet = a_fleet(pools=(a_pool(linux, name="linux"), a_pool(windows, name="windows")))
    return with_postponed(fleet, members, postponed, **over)


def with_postponed(
    fleet: Fleet, members: Sequence[Member], postponed: int, **over: Any
) -> tuple[Plan, CreationBatch]:
    """Plan for a fleet, and split its creations with the last deletions postponed."""
    seen = observed(members, **over)
    made = plan(fleet, seen, Memory(), NOW)
    deleted = made.victims[: len(made.victims) - postponed]
    missing = missing_by_pool(fleet, seen, deleted)
    return made, split_creations(made.creates, missing)


def of_pool(pool: str, *serials: int, **over: Any) -> list[Member]:
    return [replace(a_member(serial, "1", **over), pool=pool) for serial in serials]


def test_growing_pool_waits_for_no_shrinking_pool() -> None:
    """If one pool replaces another, its VMs are created first, and the old ones are deleted when they serve."""
    present = (*of_pool("linux", 1, 2, 3), *of_pool("windows", 4))
    made, creations = two_pools(1, 3, *present)
    assert (made.victims, len(made.creates)) == ((), 2)
    assert creations.ready == made.creates


def test_locked_surplus_does_not_block_other_pools() -> None:
    """A pool gets its missing VM although locks keep a surplus in another pool."""
    locks = [a_lock(f"web-{serial:06d}") for serial in (1, 2, 3)]
    present = (*of_pool("linux", 1, 2, 3), *of_pool("windows", 4))
    made, creations = two_pools(1, 2, *present, locks=locks)
    assert (made.victims, len(made.creates)) == ((), 1)
    assert creations.ready == made.creates


def test_replacement_of_a_hung_creation_waits() -> None:
    """While a VM that may still start is not deleted, one creation of its pool waits, and none of another pool."""
    made, creations = two_pools(2, 2, *of_pool("linux", 1, **HUNG), postponed=1)
    assert (made.victims, [one.pool for one in made.creates]) == (
        ("web-000001",),
        ["linux", "linux", "windows", "windows"],
    )
    assert [one.replaces for one in made.creates] == ["web-000001", None, None, None]
    assert [one.pool for one in creations.ready] == ["linux", "windows", "windows"]
    assert creations.waiting == (made.creates[1],)


def test_replacements_of_evicted_vms_do_not_wait() -> None:
    """Evicted VMs are certainly off, so they are replaced before their deletion."""
    evicted = [a_member(serial, str(serial), **EVICTED) for serial in (1, 2, 3)]
    made, creations = with_postponed(a_fleet(3), evicted, 0)
    assert (len(made.creates), creations.ready) == (3, made.creates)
