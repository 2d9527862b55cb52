"""Reads scale sets, instances and locks. An incomplete list is an error.

Instances are listed with a filter on the id of the scale set, including instance views: one request for each page.
Azure may return only the instance views. Then the VMs are listed again without views, and both lists are merged.
VMs that are in only one of them are read individually.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

import msgspec
from msgspec.structs import replace

from providers.azure.http.rate_limits import MAX_WAIT_SECONDS
from providers.azure.paging import read_list, read_pages
from providers.azure.views import (
    InstanceView,
    ScaleSetBody,
    Vm,
    VmPage,
    VmProperties,
    decode,
    scale_set_of,
)
from providers.base import Lock, LockLevel
from providers.errors import Forbidden, NotFound, Throttled, Transient
from providers.managed_locks import observed_lock
from providers.moved import forward

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, Awaitable, Callable, Iterable, Mapping, Sequence

    from providers.azure.http.pipeline import Connection
    from providers.azure.http.rate_limits import Clock
    from providers.azure.http.responses import Answer
    from providers.base import ScaleSet, ScaleSetRef

COMPUTE_API = "2024-07-01"
LOCKS_API = "2020-05-01"

MAX_PARALLEL = 16
"""Maximum number of parallel requests for single resources."""

MAX_REPEATS = 3
"""How often a request for a single resource is repeated if most others succeed."""

MAX_UNMATCHED = 50
"""Maximum number of VMs in only one of two lists. If there are more, a list is considered incomplete."""

_REPEATED = (Transient, Throttled)
_LOCK = "/providers/microsoft.authorization/locks/"
_VIEW = {"api-version": COMPUTE_API, "$expand": "instanceView"}


class _Profile(msgspec.Struct, frozen=True, rename="camel"):
    virtual_machine_profile: dict[str, msgspec.Raw] | None = None


class _ProfileOwner(msgspec.Struct, frozen=True):
    properties: _Profile


class _SetRow(ScaleSetBody, frozen=True, gc=False):
    name: str = ""


class _SetPage(msgspec.Struct, frozen=True, rename="camel"):
    value: list[_SetRow]
    next_link: str | None = None


class _LockProperties(msgspec.Struct, frozen=True):
    level: str = ""
    notes: str | None = None


class _LockRow(msgspec.Struct, frozen=True):
    id: str
    properties: _LockProperties


class _LockPage(msgspec.Struct, frozen=True, rename="camel"):
    value: list[_LockRow]
    next_link: str | None = None


@dataclass(slots=True)
class Reader:
    """Reads one scale set. ``list_requests`` counts the pages of its lists of VMs."""

    connection: Connection
    ref: ScaleSetRef
    list_requests: int = field(default=0, init=False)

    async def scale_set(self) -> ScaleSet | None:
        """The scale set; None if it or its resource group does not exist."""
        try:
            answer = await self._get(self.ref.id, {"api-version": COMPUTE_API})
        except NotFound:
            return None
        return scale_set_of(decode(answer.body, ScaleSetBody), answer.headers.get("etag", ""))

    async def scale_sets_of_group(self) -> AsyncGenerator[Mapping[str, ScaleSet]]:
        """Yield the pages of the scale sets in the resource group, by name in lower case. They may be outdated."""
        path = f"{self.ref.resource_group_id}/providers/Microsoft.Compute/virtualMachineScaleSets"
        request, name = (path, {"api-version": COMPUTE_API}), "the list of scale sets"
        async for page in read_pages(
            self.connection, request, _SetPage, region=self.ref.location, name=name
        ):
            yield {row.name.lower(): scale_set_of(row) for row in page.value}

    async def instances(self) -> tuple[Vm, ...]:
        """All instances with their instance views. Raises ``Transient`` if the list is incomplete."""
        expanded = await self._list({"$expand": "instanceView"})
        if all(vm.has_model for vm in expanded):
            return self._validated(expanded)
        return self._validated(await self._merged(await self._list({}), expanded))

    async def has_instances(self) -> bool:
        """Whether the scale set has instances."""
        return bool(await self._list({}))

    async def instance(self, name: str) -> Vm | None:
        """The current state of one instance; None if there is no such VM or it is not in the scale set."""
        try:
            answer = await self._get(self.ref.instance_id(name), _VIEW)
        except NotFound:
            return None
        vm = decode(answer.body, Vm)
        if vm.name.lower() != name.lower():
            raise Transient("TornAnswer", f"Azure answered with {vm.name} when asked for {name}")
        return vm if self._owner(vm) == self.ref.id.lower() else None

    async def named(self, names: Sequence[str]) -> tuple[Vm, ...]:
        """The instances with these names, read individually. Those that do not exist are left out."""
        distinct = list({name.lower(): name for name in names}.values())
        found = await gather_limited(self.instance, distinct, self.connection.clock)
        return tuple(vm for vm in found if vm is not None)

    async def has_profile(self) -> bool:
        """Whether the scale set has a VM profile. Without one, Azure may refuse requests for its instances."""
        answer = await self._get(self.ref.id, {"api-version": COMPUTE_API})
        return decode(answer.body, _ProfileOwner).properties.virtual_machine_profile is not None

    async def locks(self) -> tuple[Lock, ...] | None:
        """All locks at, above and below the resource group; None without the permission to read them."""
        return await self._locks(self.ref.resource_group_id)

    async def locks_elsewhere(self, resources: Iterable[str]) -> tuple[Lock, ...]:
        """The locks of the other resource groups that contain these resources, such as disks of adopted VMs."""
        own = self.ref.resource_group_id.lower()
        inside = f"{own}/"
        # Most ids have the case of the spec, and need not be converted.
        as_written = f"{self.ref.resource_group_id}/"
        others = [one.lower() for one in resources if not one.startswith(as_written)]
        outside = [one for one in others if not one.startswith(inside)]
        groups = sorted(set(map(_group_of, outside)) - {own, ""})
        found = await gather_limited(self._locks, groups, self.connection.clock)
        return tuple(
            lock
            for group, locks in zip(groups, found, strict=True)
            for lock in (
                (Lock(LockLevel.CAN_NOT_DELETE, group, is_known=False),) if locks is None else locks
            )
        )

    async def _locks(self, group: str) -> tuple[Lock, ...] | None:
        path = f"{group}/providers/Microsoft.Authorization/locks"
        query = {"api-version": LOCKS_API}
        try:
            rows = await read_list(
                self.connection,
                path,
                query,
                _LockPage,
                region=self.ref.location,
                name="the list of locks",
            )
        except Forbidden:
            return None
        return tuple(lock for row in rows if (lock := _lock_of(row)) is not None)

    async def _list(self, query: dict[str, str]) -> tuple[Vm, ...]:
        path = f"{self.ref.resource_group_id}/providers/Microsoft.Compute/virtualMachines"
        chosen = {"$filter": f"'virtualMachineScaleSet/id' eq '{self.ref.id}'"}
        request = path, {"api-version": COMPUTE_API} | chosen | query
        rows: list[Vm] = []
        async for page in read_pages(
            self.connection, request, VmPage, region=self.ref.location, name="the instance list"
        ):
            self.list_requests += 1
            rows += page.value
        return tuple(rows)

    async def _merged(self, models: Iterable[Vm], expanded: Iterable[Vm]) -> list[Vm]:
        views = {vm.id.lower(): vm for vm in expanded}
        by_id = {vm.id.lower(): vm for vm in models}
        both = [_with_view(vm, views[key]) for key, vm in by_id.items() if key in views]
        alone = [
            vm.name for key, vm in (by_id | views).items() if not (key in by_id and key in views)
        ]
        if len(alone) > MAX_UNMATCHED:
            raise Transient("TornList", f"{len(alone)} instances are in only one of two lists")
        return [*both, *await self.named(alone)]

    def _validated(self, rows: Iterable[Vm]) -> tuple[Vm, ...]:
        """The VMs of this scale set. Those that name no scale set are kept, because the request had a filter."""
        owners = {"", self.ref.id.lower()}
        members = tuple([vm for vm in rows if self._owner(vm) in owners])
        if len({vm.name.lower() for vm in members}) < len(members):
            raise Transient("TornList", "the instance list contains a name twice")
        return members

    def _owner(self, vm: Vm) -> str:
        """Id of the VM's scale set in lower case; empty if it names none."""
        owner = vm.properties.virtual_machine_scale_set if vm.properties else None
        return (owner.id or "").lower() if owner else ""

    async def _get(self, path: str, query: dict[str, str]) -> Answer:
        return await self.connection.get(path, query, region=self.ref.location)


async def gather_limited[T](
    read: Callable[[str], Awaitable[T]], names: Sequence[str], clock: Clock | None = None
) -> list[T]:
    """Call ``read`` for each name, up to ``MAX_PARALLEL`` at the same time. Results are in the order of the names.

    If Azure fails few of the calls, only these are repeated: a thousand reads never succeed all together while one in a
    hundred fails. With a ``clock``, this includes throttled calls, when Azure allows them again. Waits for all calls before
    it raises the first error, so that none continues afterwards.
    """
    if not names:
        return []
    answers = await _attempt(read, names)
    for _ in range(MAX_REPEATS):
        failed = [at for at, answer in enumerate(answers) if isinstance(answer, _REPEATED)]
        if not failed or 2 * len(failed) > len(names):
            break
        if not await _wait_for_limits((answers[at] for at in failed), clock):
            break
        repeated = await _attempt(read, [names[at] for at in failed])
        for at, answer in zip(failed, repeated, strict=True):
            answers[at] = answer
        if len(repeated) > MAX_PARALLEL and all(isinstance(one, Transient) for one in repeated):
            break
    found: list[T] = []
    for answer in answers:
        if isinstance(answer, BaseException):
            raise answer
        found.append(answer)
    return found


async def _attempt[T](
    read: Callable[[str], Awaitable[T]], names: Sequence[str]
) -> list[T | BaseException]:
    """Call ``read`` once for each name. Return the results and errors.

    After more than ``MAX_PARALLEL`` failures in a row, the remaining names get the same error without a request: if Azure has
    stopped answering, each would wait for its timeout.
    """
    gate = asyncio.Semaphore(MAX_PARALLEL)
    in_a_row: list[Transient] = []

    async def one(name: str) -> T | BaseException:
        async with gate:
            if len(in_a_row) > MAX_PARALLEL:
                return in_a_row[-1]
            try:
                found = await read(name)
            except Transient as error:
                in_a_row.append(error)
                return error
            in_a_row.clear()
            return found

    return list(await asyncio.gather(*(one(name) for name in names), return_exceptions=True))


async def _wait_for_limits[T](failed: Iterable[T | BaseException], clock: Clock | None) -> bool:
    """Wait until Azure allows the throttled calls again. Return False if that would take too long."""
    until = [error.until for error in failed if isinstance(error, Throttled)]
    if not until:
        return True
    if clock is None or (seconds := (max(until) - clock.now).total_seconds()) > MAX_WAIT_SECONDS:
        return False
    await clock.sleep(seconds)
    return True


def _with_view(model: Vm, expanded: Vm) -> Vm:
    view = expanded.properties.instance_view if expanded.properties else None
    properties = model.properties or VmProperties()
    return replace(model, properties=replace(properties, instance_view=view or InstanceView()))


def _group_of(resource: str) -> str:
    """The ARM id of a resource's group in lower case; empty if the id has none."""
    group = "/".join(resource.lower().split("/")[:5])
    return group if "/resourcegroups/" in group else ""


def _lock_of(row: _LockRow) -> Lock | None:
    """Convert a lock; None for level ``NotSpecified``. An unknown level is treated as CanNotDelete."""
    level = row.properties.level.lower()
    at = row.id.lower().rfind(_LOCK)
    if level == "notspecified" or at < 0:
        return None
    levels = {each.value.lower(): each for each in LockLevel}
    scope, name, notes = row.id[:at], row.id[at + len(_LOCK) :], row.properties.notes or ""
    return observed_lock(levels.get(level, LockLevel.CAN_NOT_DELETE), scope, name, notes)


if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
