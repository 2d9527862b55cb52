"""Deletes what a run has created, and nothing else.

The names of a run's resources begin with its random id. The tag of its public IP address has that id, and this address is
created first and deleted last. So Azure alone shows what a killed run has left.
"""

from __future__ import annotations

import asyncio
import re
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from controller.engine.observe.retries import read_with_retries
from controller.engine.selftest import scratch as types
from controller.engine.selftest.resources import name_of
from controller.engine.selftest.scratch import FLEETS, RUN_TAG
from providers.base import LockChange
from providers.documents import mapping_in
from providers.managed_locks import locked_instance

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from controller.engine.selftest.resources import Resources
    from controller.engine.selftest.scratch import Scratch
    from providers.base import Document, Provider

_ORDER = (
    ("Microsoft.Compute/virtualMachines",),
    (
        "Microsoft.Compute/virtualMachineScaleSets",
        "Microsoft.Compute/disks",
        "Microsoft.Network/networkInterfaces",
        f"{types.RESERVATION_GROUP}/capacityReservations",
    ),
    (types.BALANCER, types.PROXIMITY_GROUP, types.RESERVATION_GROUP),
    (types.NETWORK,),
    (types.NAT_GATEWAY,),
    (types.ADDRESS,),
)
"""Nothing in a later row needs what an earlier one has."""


def runs_in(group: Scratch, listed: Iterable[Document]) -> list[Scratch]:
    """Return the runs that have left something in the list of a resource group."""
    tagged = ((str(mapping_in(row, "tags").get(RUN_TAG)), str(row.get("id"))) for row in listed)
    runs = {
        run
        for run, resource in tagged
        if re.fullmatch("[0-9a-f]{8}", run) and is_of(replace(group, run=run), resource)
    }
    return [replace(group, run=run) for run in sorted(runs)]


def is_of(scratch: Scratch, resource: str) -> bool:
    """Whether a resource, or its parent, belongs to a run."""
    pattern = f"{re.escape(scratch.group_id)}/providers/[^/]+/[^/]+/{scratch.prefix}"
    return re.match(pattern, resource, re.IGNORECASE) is not None


async def clean_up(
    scratch: Scratch, provider: Provider, resources: Resources, say: Callable[[str], None]
) -> None:
    """Delete the resources of a run. Raises ``ProviderError`` or ``SelftestError`` if something stays."""
    known = [*scratch.fixed_ids, *await _unlocked_vms(scratch, provider, resources)]
    # The provider refuses to delete a scale set to which someone has added a VM.
    requests = {
        ref.id.lower(): partial(provider.delete_group, ref) for ref in map(scratch.ref, FLEETS)
    }
    gone: set[str] = set()
    while True:
        # The list may lag behind, and a request that was sent before an interruption may arrive late.
        listed = [
            str(row.get("id")) for row in await resources.read_list(f"{scratch.group_id}/resources")
        ]
        left = {one.lower(): one for one in (*listed, *known) if is_of(scratch, one)}
        due = _first_to_delete([one for key, one in left.items() if key not in gone])
        if not due:
            return
        existing = [one for one in due if await resources.read(one) is not None]
        if existing:
            say(f"deleting {', '.join(map(name_of, existing))}")
        deletions = (resources.delete(one, requests.get(one.lower())) for one in existing)
        for result in await asyncio.gather(*deletions, return_exceptions=True):
            if isinstance(result, BaseException):
                raise result
        gone.update(map(str.lower, due))


async def _unlocked_vms(scratch: Scratch, provider: Provider, resources: Resources) -> list[str]:
    """Remove the locks of the run's fleets. Return the ids of their VMs, NICs and disks."""
    found: list[str] = []
    for ref in map(scratch.ref, FLEETS):
        snapshot = await read_with_retries(partial(provider.observe, ref), resources.clock)
        for name in filter(None, (locked_instance(ref, lock) for lock in snapshot.locks or ())):
            await provider.operate(ref, name, LockChange.REMOVE)
        for instance in snapshot.instances:
            found += [ref.instance_id(instance.name), *instance.resources]
    return found


def _first_to_delete(ids: Sequence[str]) -> list[str]:
    for kinds in _ORDER:
        wanted = set(map(str.lower, kinds))
        if due := sorted(one for one in ids if _type_of(one) in wanted):
            return due
    return []


def _type_of(resource: str) -> str:
    namespace, *parts = resource.lower().rpartition("/providers/")[2].split("/")
    return "/".join((namespace, *parts[::2]))
