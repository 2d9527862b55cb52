"""Azure's documents of VMs and scale sets. Only the fields that are needed are decoded.

A list of 1,000 VMs has five megabytes. Decoding these fields takes milliseconds; the SDK's models take a second.
Shapes: Compute REST API 2024-07-01. Fields that Azure may omit have defaults.
"""

from __future__ import annotations

from datetime import datetime  # noqa: TC003 -- msgspec looks for it when it decodes
from functools import lru_cache
from operator import attrgetter
from typing import TYPE_CHECKING

import msgspec

from providers.azure.extension_views import ExtensionRow, ExtensionView, extensions_of
from providers.azure.states import in_utc, provisioning_state
from providers.azure.vm_model import Hardware, Model, Network, Reference, document_and_image_version
from providers.base import (
    Failure,
    Health,
    Instance,
    PowerState,
    Priority,
    ScaleSet,
)
from providers.documents import without_gc
from providers.errors import Transient
from providers.patches import PatchResult

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from providers.base import ProvisioningState


_POWERS = {state.value: state for state in PowerState}
_HEALTH = {health.value.lower(): health for health in Health} | {"unknown": Health.UNHEALTHY}
"""With rich states, Azure's Unknown is a report: the application does not answer the probe. Azure repairs such VMs, too."""
_FAILED = "provisioningstate/failed"
_POWER = "powerstate/"
_SPOT = Priority.SPOT
_CODE = attrgetter("code")


class Status(msgspec.Struct, frozen=True, gc=False):
    """A status in an instance view: ``PowerState/running``, ``ProvisioningState/failed/<code>``."""

    code: str = ""
    message: str | None = None
    time: datetime | None = None


class VmHealth(msgspec.Struct, frozen=True, gc=False):
    """What the Application Health extension reports."""

    status: Status | None = None


class MaintenanceStatus(msgspec.Struct, frozen=True, gc=False, rename="camel"):
    """``maintenanceRedeployStatus``. The pre-maintenance window is the time in which the owner may start it."""

    is_customer_initiated_maintenance_allowed: bool | None = None
    pre_maintenance_window_end_time: datetime | None = None


class PatchError(msgspec.Struct, frozen=True, gc=False):
    """``error`` of an installation of patches. One that has succeeded may have it, too."""

    message: str | None = None


class PatchInstallation(msgspec.Struct, frozen=True, gc=False, rename="camel"):
    """``lastPatchInstallationSummary``, or the output of the operation."""

    status: str | None = None
    start_time: datetime | None = None
    installed_patch_count: int | None = None
    failed_patch_count: int | None = None
    pending_patch_count: int | None = None
    excluded_patch_count: int | None = None
    not_selected_patch_count: int | None = None
    error: PatchError | None = None


class PatchStatus(msgspec.Struct, frozen=True, gc=False, rename="camel"):
    """``patchStatus``."""

    last_patch_installation_summary: PatchInstallation | None = None


class _Ignored(msgspec.Struct, frozen=True, gc=False):
    """A part of which it only matters that it is there."""


class InstanceView(msgspec.Struct, frozen=True, gc=False, rename="camel"):
    """``instanceView``: the runtime state of a VM."""

    statuses: list[Status] = []
    platform_fault_domain: int | None = None
    vm_health: VmHealth | None = None
    extensions: list[ExtensionView] | None = None
    maintenance_redeploy_status: MaintenanceStatus | None = None
    patch_status: PatchStatus | None = None
    disks: tuple[_Ignored, ...] | None = None
    vm_agent: _Ignored | None = None

    @property
    def is_brief(self) -> bool:
        """Whether it has only the states of the VM. A whole view also has the disks or the guest agent."""
        return bool(self.statuses) and self.disks is None and self.vm_agent is None


class VmProperties(Model, frozen=True, gc=False, rename="camel"):
    """``properties`` of a VM. Azure may return only ``instance_view`` in a list with expanded views."""

    hardware_profile: Hardware | None = None
    provisioning_state: str = ""
    priority: str | None = None
    platform_fault_domain: int | None = None
    time_created: datetime | None = None
    vm_id: str | None = None
    virtual_machine_scale_set: Reference | None = None
    network_profile: Network | None = None
    instance_view: InstanceView | None = None


class VmIdentity(msgspec.Struct, frozen=True, gc=False, rename="camel"):
    """``identity`` of a VM. The keys are ARM ids."""

    user_assigned_identities: dict[str, msgspec.Raw] | None = None


class Vm(msgspec.Struct, frozen=True, gc=False):
    """A VM. Azure may change the case of ``id``."""

    id: str
    name: str
    properties: VmProperties | None = None
    zones: list[str] | None = None
    tags: dict[str, str] | None = None
    etag: str | None = None
    resources: list[ExtensionRow] | None = None
    identity: VmIdentity | None = None

    @property
    def has_model(self) -> bool:
        """Whether the VM has more than an instance view."""
        return self.properties is not None and self.properties.hardware_profile is not None


class VmPage(msgspec.Struct, frozen=True, gc=False, rename="camel"):
    """One page of a list. ``value`` is required: an answer without it is not a list, whatever its status."""

    value: list[Vm]
    next_link: str | None = None


class SetProperties(msgspec.Struct, frozen=True, gc=False, rename="camel"):
    """``properties`` of a scale set."""

    provisioning_state: str = ""
    orchestration_mode: str = "Uniform"
    platform_fault_domain_count: int = 1
    single_placement_group: bool | None = None


class ScaleSetBody(msgspec.Struct, frozen=True, gc=False):
    """A scale set."""

    properties: SetProperties
    etag: str | None = None
    zones: list[str] | None = None
    tags: dict[str, str] | None = None
    location: str = ""


def decode[T](body: bytes, shape: type[T]) -> T:
    """Decode a body. Raises ``Transient`` if it is incomplete or has another shape."""
    try:
        with without_gc():
            return msgspec.json.decode(body, type=shape)
    except (msgspec.MsgspecError, UnicodeDecodeError, RecursionError) as error:
        raise Transient(
            "TornAnswer", f"Azure's answer is incomplete or has an unexpected format: {error}"
        ) from error


def scale_set_of(scale_set: ScaleSetBody, etag_header: str = "") -> ScaleSet:
    """Convert a scale set to the type of the provider interface."""
    properties = scale_set.properties
    return ScaleSet(
        etag=scale_set.etag or etag_header,
        provisioning_state=provisioning_state(properties.provisioning_state),
        zones=tuple(scale_set.zones or ()),
        fault_domain_count=properties.platform_fault_domain_count,
        tags=scale_set.tags or {},
        flexible=properties.orchestration_mode.lower() == "flexible",
        single_placement_group=bool(properties.single_placement_group),
        location=scale_set.location,
    )


def instances_of(vms: Iterable[Vm], reasons: Mapping[str, Failure]) -> tuple[Instance, ...]:
    """Convert VMs to instances; see ``instance_of``."""
    with without_gc():
        return tuple([instance_of(vm, reasons) for vm in vms])


def instance_of(vm: Vm, reasons: Mapping[str, Failure] | None = None) -> Instance:
    """Convert a VM to an instance. Its instance view may be missing.

    ``reasons`` has the errors of failed VMs and extensions for which the instance view shows none, by ``<vm>`` or
    ``<vm>/<extension>`` in lower case.
    """
    model = vm.properties or VmProperties()
    view = model.instance_view or InstanceView()
    health = view.vm_health and view.vm_health.status
    priority, state, power, health_state, shows_error = _states(
        model.priority, model.provisioning_state, health and health.code, *map(_CODE, view.statuses)
    )
    failure = failure_of(vm) if shows_error else None
    if reasons and failure is None:
        failure = reasons.get(vm.name.lower())
    has_extensions = vm.resources or view.extensions
    fault_domain, tags = view.platform_fault_domain, vm.tags or {}
    all_ids, owned_ids = _resources(model)
    document, image_version = document_and_image_version(model)
    host_name = model.os_profile.computer_name if model.os_profile else None
    maintenance, patches = view.maintenance_redeploy_status, view.patch_status
    installation = patches.last_patch_installation_summary if patches else None
    # In the order of the fields: with keywords, this call takes twice as long.
    return Instance(
        vm.name,
        _shared(vm.zones[0]) if vm.zones else None,
        model.platform_fault_domain if fault_domain is None else fault_domain,
        _shared(model.hardware_profile.vm_size) if model.hardware_profile else "",
        priority,
        state,
        power,
        health_state,
        in_utc(model.time_created),
        {name: _shared(value) for name, value in tags.items()},
        all_ids,
        failure,
        False,  # noqa: FBT003 -- protected: only a request of its own shows that
        document,
        extensions_of(vm.name, vm.resources, view.extensions, reasons or {})
        if has_extensions
        else (),
        owned_ids,
        None,  # deletion_failure
        image_version,
        _maintenance_until(maintenance) if maintenance else None,
        installation is not None and _is_in_progress(installation),
        () if vm.identity is None and model.hardware_profile else _identity_ids(vm),
        model.vm_id.lower() if priority is _SPOT and model.vm_id else None,
        view.is_brief,
        patch_result(installation) if installation else None,
        vm.name if host_name == vm.name else host_name,  # one object for both
    )


@lru_cache(maxsize=8192)
def _shared(text: str) -> str:
    """One object for equal texts. Most VMs have the same size and tag values, which are a fifth of their memory."""
    return text


def _identity_ids(vm: Vm) -> tuple[str, ...] | None:
    """None without ``identity``: a list with only instance views does not show it."""
    return None if vm.identity is None else tuple(vm.identity.user_assigned_identities or ())


def _maintenance_until(status: MaintenanceStatus) -> datetime | None:
    if not status.is_customer_initiated_maintenance_allowed:
        return None
    return in_utc(status.pre_maintenance_window_end_time)


def _is_in_progress(installation: PatchInstallation) -> bool:
    return (installation.status or "").lower() == "inprogress"


def patch_result(installation: PatchInstallation | None) -> PatchResult | None:
    """The result of an installation; None unless it has ended."""
    if installation is None or not installation.status or _is_in_progress(installation):
        return None
    return PatchResult(
        status=installation.status,
        started_at=in_utc(installation.start_time),
        installed=installation.installed_patch_count,
        failed=installation.failed_patch_count,
        pending=installation.pending_patch_count,
        excluded=installation.excluded_patch_count,
        not_selected=installation.not_selected_patch_count,
        error=(installation.error.message or "") if installation.error else "",
    )


@lru_cache(maxsize=256)  # all VMs share a few combinations
def _states(
    priority: str | None, provisioning: str, health: str | None, *codes: str
) -> tuple[Priority, ProvisioningState, PowerState, Health, bool]:
    """Convert the states of a VM. The last value says whether one of the status ``codes`` is an error."""
    powers = [
        code.removeprefix(_POWER) for code in map(str.lower, codes) if code.startswith(_POWER)
    ]
    return (
        # Spot was called "Low" before 2019.
        Priority.SPOT if (priority or "").lower() in {"spot", "low"} else Priority.REGULAR,
        provisioning_state(provisioning),
        _POWERS.get(powers[0], PowerState.UNKNOWN) if powers else PowerState.UNKNOWN,
        _HEALTH.get((health or "").rpartition("/")[2].lower(), Health.UNKNOWN),
        any(map(_error_in, codes)),
    )


def failure_of(vm: Vm) -> Failure | None:
    """The error in the instance view (``ProvisioningState/failed/<code>``); None if it shows none."""
    view = vm.properties.instance_view if vm.properties else None
    for status in view.statuses if view else ():
        if code := _error_in(status.code):
            return Failure(code, status.message or "", in_utc(status.time))
    return None


def _error_in(code: str) -> str:
    head, _, error = code.rpartition("/")
    return error if head.lower() == _FAILED else ""


def _resources(model: VmProperties) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """The ids of all NICs and disks, and of those that are deleted with the VM: one object if they are the same."""
    network, storage = model.network_profile, model.storage_profile
    every: list[str] = []
    owned: list[str] = []
    for interface in (network.network_interfaces or ()) if network else ():
        if interface.id:
            every.append(interface.id)
            if interface.properties and interface.properties.delete_option == "Delete":
                owned.append(interface.id)
    for disk in (storage.os_disk, *(storage.data_disks or ())) if storage else ():
        if disk is not None and disk.managed_disk is not None and disk.managed_disk.id:
            every.append(disk.managed_disk.id)
            if disk.delete_option == "Delete":
                owned.append(disk.managed_disk.id)
    ids = tuple(every)
    return ids, ids if owned == every else tuple(owned)
