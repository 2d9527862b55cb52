"""Results of deletions that Azure accepted. If one fails, only its operation says why; the VM looks as before.

If a batch has succeeded and the list no longer shows its VMs, they need not be read one by one to confirm that.

The URLs of the operations are kept in memory until they have ended, or newer ones replace them. Other processes do not
know them.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

import msgspec

from providers.azure.failure_details import drop_oldest
from providers.azure.http.responses import fault_of
from providers.azure.reading import gather_limited
from providers.azure.states import provisioning_state
from providers.azure.views import decode
from providers.base import Failure, ProvisioningState
from providers.errors import CallError, ProviderError

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from providers.azure.http.pipeline import Connection
    from providers.azure.views import Vm
    from providers.base import ScaleSetRef

_FAILED = frozenset({"failed", "canceled"})
_SUCCEEDED = "succeeded"
_ENDED = _FAILED | {_SUCCEEDED}

MIN_CONFIRMED = 5
"""Fewer VMs of a batch are read by name, because reading its operation would save little."""


class _Operation(msgspec.Struct, frozen=True):
    status: str = ""


@dataclass(slots=True)
class _Batch:
    """A batch deletion, with its VMs in lower case. ``is_unlisted``: the last list showed none of them."""

    operation: str
    names: frozenset[str]
    is_unlisted: bool = False


class DeletionResults:
    """Operations of deletions, and failed deletions of VMs that still exist, by the VM's id."""

    def __init__(self) -> None:
        self._operations: dict[str, str] = {}
        self._failures: dict[str, Failure] = {}
        self._batches: dict[str, _Batch] = {}

    def remember_batch(self, ref: ScaleSetRef, names: Sequence[str], operation: str | None) -> None:
        """Remember the operation of the latest batch of a scale set."""
        self.remember(ref, names, operation)
        self._batches.pop(ref.id.lower(), None)
        if operation and len(names) >= MIN_CONFIRMED:
            self._batches[ref.id.lower()] = _Batch(operation, frozenset(map(str.lower, names)))

    def remember(self, ref: ScaleSetRef, names: Sequence[str], operation: str | None) -> None:
        """Remember the operation that deletes these VMs. Earlier results no longer count."""
        for name in names:
            key = ref.instance_id(name).lower()
            self._operations.pop(key, None)
            self._failures.pop(key, None)
            if operation:
                self._operations[key] = operation
        drop_oldest(self._operations)
        drop_oldest(self._failures)

    def note_list(self, ref: ScaleSetRef, vms: Sequence[Vm]) -> None:
        """Note whether a list of the scale set still shows VMs of the latest batch."""
        if batch := self._batches.get(ref.id.lower()):
            batch.is_unlisted = batch.names.isdisjoint(vm.name.lower() for vm in vms)

    async def without_deleted(
        self, connection: Connection, ref: ScaleSetRef, names: Sequence[str]
    ) -> Sequence[str]:
        """Leave out the VMs of the latest batch if it has succeeded and the last list showed none of them.

        This is done only for the first read after that list, because a name can be used again.
        """
        batch = self._batches.get(ref.id.lower())
        if batch is None or not batch.is_unlisted:
            return names
        del self._batches[ref.id.lower()]
        others = [name for name in names if name.lower() not in batch.names]
        if len(names) - len(others) < MIN_CONFIRMED:
            return names
        return others if await self._read(connection, ref, batch.operation) == _SUCCEEDED else names

    def note_creation(self, ref: ScaleSetRef, name: str) -> None:
        """Forget the latest batch if one of its names is used again."""
        batch = self._batches.get(ref.id.lower())
        if batch is not None and name.lower() in batch.names:
            del self._batches[ref.id.lower()]

    async def find(
        self, connection: Connection, ref: ScaleSetRef, vms: Sequence[Vm]
    ) -> Mapping[str, Failure]:
        """The failed deletions of these VMs, by name. A result that cannot be read is read again later."""
        if not (self._operations or self._failures):
            return {}
        staying = {ref.instance_id(vm.name).lower(): vm.name for vm in vms if not _is_deleting(vm)}
        ended = {self._operations[key] for key in staying if key in self._operations}

        async def read(operation: str) -> None:
            await self._read(connection, ref, operation)

        await gather_limited(read, sorted(ended))
        return {name: self._failures[key] for key, name in staying.items() if key in self._failures}

    async def _read(self, connection: Connection, ref: ScaleSetRef, operation: str) -> str:
        """Read an operation, and note its result. Return its status; empty if it cannot be read."""
        try:
            answer = await connection.get(operation, region=ref.location)
            status = decode(answer.body, _Operation).status.lower()
        except CallError:
            return ""
        except ProviderError:
            # Azure deletes finished operations after some time.
            self._forget(operation)
            return ""
        if status not in _ENDED:
            return status
        keys = self._forget(operation)
        if status in _FAILED:
            error = fault_of(answer)
            failure = Failure(error.code, error.message, connection.clock.now)
            self._failures |= dict.fromkeys(keys, failure)
        return status

    def _forget(self, operation: str) -> list[str]:
        """Forget an operation that has ended, and return the VMs that it deletes."""
        keys = [key for key, url in self._operations.items() if url == operation]
        for key in keys:
            del self._operations[key]
        return keys


def _is_deleting(vm: Vm) -> bool:
    state = vm.properties.provisioning_state if vm.properties else ""
    return provisioning_state(state) is ProvisioningState.DELETING
