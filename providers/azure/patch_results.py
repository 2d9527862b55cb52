"""The results of the installations of patches that this process has started.

The instance view of a VM has the result of the last one, also for other processes. But if an installation fails before it reaches the guest,
only its operation says so.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime  # noqa: TC003 -- msgspec looks for it when it decodes
from typing import TYPE_CHECKING

import msgspec

from providers.azure.companion_requests import remember
from providers.azure.states import in_utc
from providers.azure.views import PatchError, PatchInstallation, decode, patch_result
from providers.errors import CallError, ProviderError

if TYPE_CHECKING:
    from providers.azure.http.pipeline import Connection
    from providers.base import Instance, ScaleSetRef
    from providers.patches import PatchResult


class _Properties(msgspec.Struct, frozen=True):
    output: PatchInstallation | None = None


class _Operation(msgspec.Struct, frozen=True, rename="camel"):
    status: str
    start_time: datetime | None = None
    error: PatchError | None = None
    properties: _Properties = _Properties()


class PatchResults:
    """Operations and their results, by the VM's id in lower case."""

    def __init__(self) -> None:
        self._operations: dict[str, str] = {}
        self._ended: dict[str, PatchResult] = {}

    def remember(self, ref: ScaleSetRef, name: str, operation: str | None) -> None:
        """Remember the operation of an installation that was just started."""
        if operation:
            remember(self._operations, ref.instance_id(name).lower(), operation)

    async def with_results(
        self, connection: Connection, ref: ScaleSetRef, instances: tuple[Instance, ...]
    ) -> tuple[Instance, ...]:
        """Return the instances with the results of their operations, unless they show a later one."""
        if not (self._operations or self._ended):
            return instances
        return tuple([await self._with_result(connection, ref, one) for one in instances])

    async def _with_result(
        self, connection: Connection, ref: ScaleSetRef, instance: Instance
    ) -> Instance:
        key = ref.instance_id(instance.name).lower()
        may_have_ended = key in self._operations and not instance.is_patching
        if may_have_ended and await self._may_be_running(connection, ref, key):
            return replace(instance, is_patching=True)
        own, shown = self._ended.get(key), instance.last_patches
        if own is None or instance.is_patching or (shown and not _is_before(shown, own)):
            return instance
        return replace(instance, last_patches=own)

    async def _may_be_running(self, connection: Connection, ref: ScaleSetRef, key: str) -> bool:
        """Whether an operation is not known to have ended. If it has, its result is kept."""
        try:
            answer = await connection.get(self._operations[key], region=ref.location)
            operation = decode(answer.body, _Operation)
        except CallError:
            # Otherwise the next VM would get the patches although they may have failed here.
            return True
        except ProviderError:
            # Azure deletes finished operations after some time.
            self._operations.pop(key, None)
            return False
        if operation.status.lower() == "inprogress":
            return True
        self._operations.pop(key, None)
        reported = operation.properties.output
        if reported is None and operation.status.lower() != "succeeded":
            reported = PatchInstallation(status="Failed", error=operation.error)
        if result := patch_result(reported):
            remember(self._ended, key, replace(result, started_at=in_utc(operation.start_time)))
        return False


def _is_before(shown: PatchResult, own: PatchResult) -> bool:
    return bool(shown.started_at and own.started_at and shown.started_at < own.started_at)
