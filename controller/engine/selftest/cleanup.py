"""Deletes what a run has created, and nothing else.

The names and tags of a run's resources have its random id. A name alone is not enough: the portal names new disks after their VM.
The public IP address is created first and deleted last, so Azure alone shows what a killed run has left.
"""

from __future__ import annotations

import asyncio
import re
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from controller.core.model import tags
from controller.engine.observe.retries import read_with_retries
from controller.engine.selftest import scratch as types
from controller.engine.selftest.resources import name_of
from controller.engine.selftest.scratch import FLEETS, RUN_TAG
from providers.base import LockChange, SingleDelete
from providers.documents import mapping_in
from providers.errors import Forbidden

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence

    from controller.engine.selftest.resources import Resources
    from controller.engine.selftest.scratch import Scratch
    from providers.base import Document, Provider, ScaleSetRef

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
    """Whether a resource, or its parent, is named like those of a run."""
    pattern = f"{re.escape(scratch.group_id)}/providers/[^/]+/[^/]+/{scratch.prefix}"
    return re.match(pattern, resource, re.IGNORECASE) is not None


def created_by(scratch: Scratch, listed: Iterable[Document]) -> list[str]:
    """Return the ids of what a run has created, from the list of a resource group."""
    rows = ((str(row.get("id")), mapping_in(row, "tags")) for row in listed)
    return [resource for resource, its_tags in rows if _is_created(scratch, resource, its_tags)]


def _is_created(scratch: Scratch, resource: str, its_tags: Mapping[str, object]) -> bool:
    is_of_fleet = str(its_tags.get(tags.FLEET)).startswith(scratch.prefix)
    # Azure creates the NIC of a VM without tags.
    is_nic = re.search(r"/networkInterfaces/[^/]+-\d{6}-nic(-[0-9a-f]+)?$", resource, re.IGNORECASE)
    is_marked = is_of_fleet or is_nic is not None or its_tags.get(RUN_TAG) == scratch.run
    return is_marked and is_of(scratch, resource)


async def clean_up(
    scratch: Scratch, provider: Provider, resources: Resources, say: Callable[[str], None]
) -> None:
    """Delete the resources of a run. Raises ``ProviderError`` or ``SelftestError`` if something stays."""

    async def unlock_and_delete(ref: ScaleSetRef, name: str) -> None:
        # An identity that may not touch locks has created none.
        with suppress(Forbidden):
            await provider.operate(ref, name, LockChange.REMOVE)
        await provider.operate(ref, name, SingleDelete())

    known = scratch.fixed_ids
    requests: dict[str, Callable[[], Awaitable[None]]] = {}
    for ref in map(scratch.ref, FLEETS):
        # The provider refuses to delete a scale set to which someone has added a VM.
        requests[ref.id.lower()] = partial(provider.delete_group, ref)
        snapshot = await read_with_retries(partial(provider.observe, ref), resources.clock)
        for vm in snapshot.instances:
            if _is_created(scratch, vm_id := ref.instance_id(vm.name), vm.tags):
                known += [vm_id, *(one for one in vm.owned_resources if is_of(scratch, one))]
                requests[vm_id.lower()] = partial(unlock_and_delete, ref, vm.name)
    gone: set[str] = set()
    while True:
        # The list may lag behind, and a request that was sent before an interruption may arrive late.
        listed = created_by(scratch, await resources.read_list(f"{scratch.group_id}/resources"))
        left = {one.lower(): one for one in (*listed, *known)}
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


def _first_to_delete(ids: Sequence[str]) -> list[str]:
    for kinds in _ORDER:
        wanted = set(map(str.lower, kinds))
        if due := sorted(one for one in ids if _type_of(one) in wanted):
            return due
    return []


def _type_of(resource: str) -> str:
    namespace, *parts = resource.lower().rpartition("/providers/")[2].split("/")
    return "/".join((namespace, *parts[::2]))
