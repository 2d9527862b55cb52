"""Changes scale sets and instances with azure-mgmt-compute. Each call is one request that returns when Azure has accepted it.

Nothing is sent twice, and no call waits for completion (``polling=False``). Requests that create something have the
header ``If-None-Match: *``, so they never change an existing resource; other changes send the etag that was read.
``forceDeletion`` is always sent, because Azure once treated a missing value as true for VMs whose disks are deleted
with them.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING

from azure.core import MatchConditions

from providers.azure.fallbacks import Fallback, is_unsupported
from providers.azure.http.pipeline import CALL_SECONDS
from providers.azure.http.policies import REGION
from providers.azure.http.transport_errors import answer_of, arm_errors
from providers.azure.reading import COMPUTE_API, Reader
from providers.azure.request_bodies import (
    extension_body,
    patches_body,
    reimage_body,
    set_body,
    set_change,
    tags_body,
    vm_body,
)
from providers.azure.views import ScaleSetBody, decode, scale_set_of
from providers.base import PowerOperation
from providers.errors import (
    BATCH_REFUSED,
    NotFound,
    OutcomeUnknown,
    ProviderError,
    Rejected,
    Transient,
    need_etag,
)
from providers.migration import OldVmAction, is_availability_set

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping, Sequence

    from azure.core.pipeline import PipelineResponse
    from azure.core.rest import AsyncHttpResponse, HttpRequest
    from azure.mgmt.compute.aio.operations import (
        VirtualMachineExtensionsOperations,
        VirtualMachineScaleSetsOperations,
        VirtualMachinesOperations,
    )

    from providers.azure.http.pipeline import Connection
    from providers.azure.http.responses import Answer
    from providers.azure.views import Vm
    from providers.base import (
        InstallExtension,
        InstallPatches,
        InstanceRequest,
        ScaleSet,
        ScaleSetRef,
        ScaleSetRequest,
        SetUserData,
    )
    from providers.migration import OldVmChange
    from providers.operations import Reimage

_OPERATION = "azure-asyncoperation"


class _ResponseHook:
    """Keeps the HTTP response of one SDK call, which the SDK does not return."""

    def __init__(self) -> None:
        self.response: AsyncHttpResponse | None = None

    def __call__(self, response: PipelineResponse[HttpRequest, AsyncHttpResponse]) -> None:
        self.response = response.http_response


@dataclass(frozen=True, slots=True)
class Writer:
    """Changes one scale set and its instances."""

    connection: Connection
    ref: ScaleSetRef

    async def create_scale_set(self, request: ScaleSetRequest) -> ScaleSet:
        """Create the scale set. Raises ``Conflict`` if it exists."""
        answer = await self._send(
            self._scale_sets.begin_create_or_update,
            self.ref.name,
            set_body(self.ref, request),
            match_condition=MatchConditions.IfMissing,
        )
        return await self._changed_scale_set(answer, request)

    async def change_scale_set(self, request: ScaleSetRequest, etag: str) -> ScaleSet:
        """Change tags and zones of the scale set. Raises ``Conflict`` if its etag is no longer ``etag``."""
        need_etag(etag, f"the scale set {self.ref.name}")
        # The SDK adds the quotes that If-Match needs, which some answers leave out.
        answer = await self._send(
            self._scale_sets.begin_update,
            self.ref.name,
            set_change(request),
            etag=etag,
            match_condition=MatchConditions.IfNotModified,
        )
        return await self._changed_scale_set(answer, request)

    async def create(self, request: InstanceRequest) -> str | None:
        """Start to create an instance. Raises ``Conflict`` if the name exists.

        Returns the URL of the operation, where the error can be read if it fails.
        """
        answer = await self._send(
            self._vms.begin_create_or_update,
            request.name,
            vm_body(self.ref, request),
            match_condition=MatchConditions.IfMissing,
        )
        return answer.headers.get(_OPERATION)

    async def delete(self, names: Sequence[str]) -> str | None:
        """Start to delete these instances as one batch. Names that do not exist are ignored.

        Returns the URL of the operation, where the error can be read if it fails.

        Raises ``Rejected`` for an empty list or a name that could match several VMs.
        """
        chosen = [name.strip() for name in names]
        if not chosen or not all(chosen) or any("*" in name for name in chosen):
            # Azure might treat an empty list or "*" as all instances.
            raise Rejected("InvalidParameter", "a deletion needs the full names of the instances")
        try:
            answer = await self._send(
                self._scale_sets.begin_delete_instances,
                self.ref.name,
                {"instanceIds": chosen},
                force_deletion=False,
            )
        except Rejected as error:
            if not is_unsupported(error) or await Reader(self.connection, self.ref).has_profile():
                raise
            self.connection.fallbacks.note(Fallback.SINGLE_DELETIONS)
            raise Rejected(BATCH_REFUSED, str(error)) from error
        return answer.headers.get(_OPERATION)

    async def delete_one(self, name: str) -> str | None:
        """Start to delete one instance with a DELETE. Does nothing if it does not exist.

        Returns the URL of the operation.
        """
        try:
            answer = await self._send(self._vms.begin_delete, name, force_deletion=False)
        except NotFound:
            return None
        return answer.headers.get(_OPERATION)

    async def delete_group(self) -> None:
        """Delete the scale set. Raises ``Rejected`` while it has instances; does nothing if it does not exist.

        Instances are checked here, because not every kind of scale set is protected by Azure.
        """
        if await Reader(self.connection, self.ref).has_instances():
            raise Rejected(
                "OperationNotAllowed", f"the scale set {self.ref.name} still has instances"
            )
        with suppress(NotFound):
            await self._send(self._scale_sets.begin_delete, self.ref.name, force_deletion=False)

    async def install(self, name: str, extension: InstallExtension) -> str | None:
        """Start to install an extension on an instance. Returns the URL of the operation."""
        body = extension_body(self.ref, extension)
        answer = await self._send(
            self._extensions.begin_create_or_update, name, extension.name, body
        )
        return answer.headers.get(_OPERATION)

    async def power(self, name: str, operation: PowerOperation) -> str | None:
        """Start a power operation on an instance. Returns the URL of the operation."""
        begin: Mapping[str, Callable[..., Awaitable[object]]] = {
            PowerOperation.START: self._vms.begin_start,
            PowerOperation.POWER_OFF: self._vms.begin_power_off,
            PowerOperation.DEALLOCATE: self._vms.begin_deallocate,
            PowerOperation.RESTART: self._vms.begin_restart,
            PowerOperation.REDEPLOY: self._vms.begin_redeploy,
            PowerOperation.REIMAGE: self._vms.begin_reimage,
            PowerOperation.PERFORM_MAINTENANCE: self._vms.begin_perform_maintenance,
        }
        answer = await self._send(begin[operation], name)
        return answer.headers.get(_OPERATION)

    async def reimage(self, name: str, reimage: Reimage) -> str | None:
        """Start to give an instance a new OS disk. Returns the URL of the operation."""
        answer = await self._send(self._vms.begin_reimage, name, reimage_body(reimage) or None)
        return answer.headers.get(_OPERATION)

    async def remove_extension(self, name: str, extension: str) -> None:
        """Start to remove an extension. Azure answers 204 if the instance does not have it."""
        await self._send(self._extensions.begin_delete, name, extension)

    async def install_patches(self, name: str, patches: InstallPatches) -> str | None:
        """Start to install updates of the guest. Returns the URL of the operation."""
        answer = await self._send(self._vms.begin_install_patches, name, patches_body(patches))
        return answer.headers.get(_OPERATION)

    async def set_user_data(self, name: str, change: SetUserData) -> str | None:
        """Start to replace the user data. The request has no other property, so it needs no etag.

        Returns the URL of the operation.
        """
        body = {"properties": {"userData": change.user_data}}
        answer = await self._send(self._vms.begin_update, name, body)
        return answer.headers.get(_OPERATION)

    async def tag(self, vm: Vm, change: Mapping[str, str | None]) -> None:
        """Change tags of an instance that was just read. Raises ``Conflict`` if it was changed since."""
        need_etag(vm.etag, vm.name)
        await self._send(
            self._vms.begin_update,
            vm.name,
            tags_body(vm.tags or {}, change),
            etag=vm.etag,
            match_condition=MatchConditions.IfNotModified,
        )

    async def power_old_vm(self, change: OldVmChange) -> None:
        """Start or deallocate a VM of an old set, which is this writer's ``ref``."""
        # For a VM of a Uniform scale set, this is its instance id and not its name.
        vm = change.vm.id.rpartition("/")[2]
        starts = change.action is OldVmAction.START
        if is_availability_set(change.set_id):
            await self.power(vm, PowerOperation.START if starts else PowerOperation.DEALLOCATE)
            return
        vms = self.connection.compute(self.ref.subscription).virtual_machine_scale_set_vms
        await self._send(vms.begin_start if starts else vms.begin_deallocate, self.ref.name, vm)

    async def _send(
        self, begin: Callable[..., Awaitable[object]], *arguments: object, **options: object
    ) -> Answer:
        """Call a method of the SDK for the scale set's resource group, and return Azure's answer. Raises ``ProviderError``.

        If the connection is lost while the body of a 2xx answer is read, the request was accepted.
        """
        hook = _ResponseHook()
        call = begin(
            self.ref.resource_group,
            *arguments,
            polling=False,
            api_version=COMPUTE_API,
            raw_response_hook=hook,
            **{REGION: self.ref.location},
            **options,
        )
        try:
            with arm_errors(mutation=True, now=lambda: self.connection.clock.now):
                async with asyncio.timeout(CALL_SECONDS):
                    await _with_body(call, hook)
        except OutcomeUnknown:
            if hook.response is None or not answer_of(hook.response).is_success:
                raise
        if hook.response is None:
            raise OutcomeUnknown("NoAnswer", "the request was sent, but no answer was recorded")
        return answer_of(hook.response)

    async def _changed_scale_set(self, answer: Answer, request: ScaleSetRequest) -> ScaleSet:
        """The scale set after an accepted change. If the answer does not show it, it is read."""
        with suppress(Transient):
            changed = scale_set_of(
                decode(answer.body, ScaleSetBody), answer.headers.get("etag", "")
            )
            if changed.etag:
                return changed
        try:
            found = await Reader(self.connection, self.ref).scale_set()
        except ProviderError as error:
            raise OutcomeUnknown(error.code, error.message) from error
        if found is None or not request.tags.items() <= found.tags.items():
            raise OutcomeUnknown(
                "NotShown", f"the scale set {self.ref.name} does not show the accepted change yet"
            )
        return found

    @property
    def _scale_sets(self) -> VirtualMachineScaleSetsOperations:
        return self.connection.compute(self.ref.subscription).virtual_machine_scale_sets

    @property
    def _vms(self) -> VirtualMachinesOperations:
        return self.connection.compute(self.ref.subscription).virtual_machines

    @property
    def _extensions(self) -> VirtualMachineExtensionsOperations:
        return self.connection.compute(self.ref.subscription).virtual_machine_extensions


async def _with_body(call: Awaitable[object], hook: _ResponseHook) -> None:
    """Await a call of the SDK, and read the body of its answer in any case, which frees the connection."""
    try:
        await call
    except ValueError:
        # The SDK gives up before the body if Retry-After is not a whole number, such as a date.
        if hook.response is None or not answer_of(hook.response).is_success:
            raise
        await hook.response.read()
