"""Errors of failed VMs and extensions for which the instance view shows none: those of their operations.

The URLs of the operations that create VMs and install extensions are kept in memory until they have been read once.
Other processes do not know them and report only the state.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.azure.extension_views import extensions_of
from providers.azure.http.responses import fault_of
from providers.azure.reading import gather_limited
from providers.azure.states import provisioning_state
from providers.azure.views import failure_of
from providers.base import Failure, ProvisioningState
from providers.errors import CallError, FleetError, Forbidden

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from providers.azure.http.pipeline import Connection
    from providers.azure.views import Vm
    from providers.base import ScaleSetRef

MAX_OPERATIONS = 4096
"""Maximum number of remembered operations. The oldest ones are dropped first."""

_FAILED = ProvisioningState.FAILED
_NO_REASON = Failure("ProvisioningFailed", "Azure reports the state Failed without a reason.")


class FailureDetails:
    """Errors of failed VMs and extensions, by the VM's id."""

    def __init__(self) -> None:
        self._operations: dict[str, str] = {}
        self._known: dict[str, Failure] = {}

    def remember(self, ref: ScaleSetRef, name: str, operation: str | None) -> None:
        """Remember the operation that creates a VM or installs an extension (``<vm>/<extension>``)."""
        key = ref.instance_id(name).lower()
        self._known.pop(key, None)
        if operation:
            self._operations[key] = operation
        drop_oldest(self._operations)
        drop_oldest(self._known)

    async def find(
        self, connection: Connection, ref: ScaleSetRef, vms: Sequence[Vm]
    ) -> Mapping[str, Failure]:
        """Errors of failed VMs and extensions for which the instance view shows none, by name in lower case.

        Extensions that another process installed are left out.
        """
        unexplained = [vm.name for vm in vms if _is_failed(vm) and failure_of(vm) is None]
        if self._operations or self._known:
            extensions = (name for vm in vms for name in _unexplained_extensions(vm))
            unexplained += [name for name in extensions if self._is_known(ref, name)]

        async def read_failure(name: str) -> Failure:
            return await self._ask(connection, ref, name)

        reasons = await gather_limited(read_failure, unexplained)
        return dict(zip((name.lower() for name in unexplained), reasons, strict=True))

    def _is_known(self, ref: ScaleSetRef, name: str) -> bool:
        key = ref.instance_id(name).lower()
        return key in self._operations or key in self._known

    async def _ask(self, connection: Connection, ref: ScaleSetRef, name: str) -> Failure:
        key = ref.instance_id(name).lower()
        operation = self._operations.pop(key, None)
        if operation is not None:
            try:
                answer = await connection.get(operation, region=ref.location)
            except FleetError:
                # Azure deletes finished operations after some time.
                return _NO_REASON
            except CallError, Forbidden:
                # The other VMs do not need this reason, and the next observation asks again.
                self._operations[key] = operation
                return _NO_REASON
            error = fault_of(answer)
            if error.levels:
                self._known[key] = Failure(error.code, error.message)
        return self._known.get(key, _NO_REASON)


def _unexplained_extensions(vm: Vm) -> list[str]:
    view = vm.properties.instance_view if vm.properties else None
    reports = view.extensions if view else None
    if not (reports or vm.resources):
        return []
    return [
        f"{vm.name}/{one.name}"
        for one in extensions_of(vm.name, vm.resources, reports, {})
        if one.state is ProvisioningState.FAILED and one.failure is None
    ]


def _is_failed(vm: Vm) -> bool:
    state = vm.properties.provisioning_state if vm.properties else ""
    return provisioning_state(state) is _FAILED


def drop_oldest(kept: dict[str, str] | dict[str, Failure]) -> None:
    """Leave at most ``MAX_OPERATIONS`` entries. Those of operations that succeeded are never asked for."""
    while len(kept) > MAX_OPERATIONS:
        kept.pop(next(iter(kept)))
