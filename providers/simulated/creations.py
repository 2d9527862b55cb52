"""Requests that create or change scale sets and create VMs."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from providers.base import ProvisioningState
from providers.simulated.world import (
    attachments,
    error_texts,
    health,
    images,
    instances,
    locks,
    resources,
    scale_sets,
)
from providers.simulated.world.capacity import capacity_error
from providers.simulated.world.faults import failed_allocation
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.records import ScaleSetRecord
from providers.simulated.world.scenario import Allocation

if TYPE_CHECKING:
    from providers.base import InstanceRequest, ScaleSetRef, ScaleSetRequest, SizeFacts
    from providers.simulated.world.records import InstanceRecord, PlannedFailure
    from providers.simulated.world.world import World


def put_set(
    world: World, ref: ScaleSetRef, request: ScaleSetRequest, etag: str | None
) -> ScaleSetRecord:
    """Create a scale set (``etag`` None), or change it if its etag is ``etag``."""
    resources.check_resource_group(ref, world)
    locks.check_write(world.locks(), ref.id)
    scale_sets.check_request(ref, request)
    record = world.sets.get(ref.id.lower())
    if record is not None:
        scale_sets.check_location(record, ref)
        _write_set(world, record, request, etag)
        return world.sets[record.key]
    if etag is not None:
        raise error_texts.resource_missing("virtualMachineScaleSets", ref.name, ref.resource_group)
    record = ScaleSetRecord(
        ref=ref,
        zones=request.zones,
        fault_domain_count=request.fault_domain_count,
        tags=dict(request.tags),
        state=ProvisioningState.CREATING,
        created_at=world.clock.elapsed,
    )
    world.store_set(record, scale_sets.CREATE_SECONDS)
    return world.sets[record.key]


def _write_set(
    world: World, record: ScaleSetRecord, request: ScaleSetRequest, etag: str | None
) -> None:
    if etag is None:
        raise error_texts.exists(record.ref.id)
    if record.state is ProvisioningState.DELETING:
        raise error_texts.concurrent_request()
    if etag != record.shown_etag:
        raise error_texts.etag_mismatch(etag, record.shown_etag)
    changed = scale_sets.changed(record, request)
    # A change of the scale set cancels a batch deletion that is running on it.
    world.preempt(record.ref)
    seconds = scale_sets.CREATE_SECONDS
    world.store_set(changed, None if scale_sets.is_settled(record) else seconds)


def create(world: World, ref: ScaleSetRef, request: InstanceRequest) -> None:
    """Start to create an instance. Raises the errors that Azure returns at once; others appear later on the VM."""
    scale_set = _set_for(world, ref)
    _check_new(world, ref, request)
    facts = instances.check_request(scale_set, request)
    resources.check_references(ref, request, world)
    instances.check_member_limit(scale_set, request, world.vms.count(ref))
    _begin(world, scale_set.ref, request, facts)


def create_standalone(world: World, ref: ScaleSetRef, request: InstanceRequest) -> None:
    """Start to create a VM outside of any scale set. ``ref`` has an empty name."""
    resources.check_resource_group(ref, world)
    _check_new(world, ref, request)
    facts = instances.check_standalone(request)
    resources.check_references(ref, request, world)
    _begin(world, ref, request, facts)


def _check_new(world: World, ref: ScaleSetRef, request: InstanceRequest) -> None:
    if world.vms.find(ref, request.name) is not None:
        raise error_texts.exists(ref.instance_id(request.name))
    locks.check_write(world.locks(), ref.instance_id(request.name))


def _begin(world: World, ref: ScaleSetRef, request: InstanceRequest, facts: SizeFacts) -> None:
    instances.check_offered(ref, request, world.scenario)
    attachments.check_attachable(
        world, ref.instance_id(request.name), request.document, request.zone
    )
    shortage = world.vms.usage.check(ref, facts, request.priority, world.scenario)
    if shortage is not None:
        raise error_texts.quota_exceeded(shortage, ref.location)
    now = world.clock.elapsed
    version = images.resolve(world.scenario, request.document, ref.location, now)
    record = instances.accepted(ref, request, at=now, lag=world.scenario.list_lag, rng=world.rng)
    record = replace(record, down_in=attachments.down_in(world, request.document))
    record = replace(record, document=attachments.with_disk_facts(world, record.document))
    record = health.with_custom_data(
        replace(record, image_version=version), request.document, world.scenario
    )
    for part in record.resources:
        # A NIC that remained from an earlier VM of this name has the same ARM id and now belongs to the new VM.
        world.orphans.pop(part.id.lower(), None)
    fate = (
        planned_failure(world, record, Phase.CREATING)
        or world.faults.creation(record, now)
        or health.provisioning_failure(record, world.scenario, now)
    )
    world.begin(replace(record, fate=fate), Phase.CREATING, now)


def planned_failure(world: World, record: InstanceRecord, phase: Phase) -> PlannedFailure | None:
    """How a VM will fail for lack of capacity, or None. Raises ``NotOffered`` if Azure refuses it at once."""
    code = capacity_error(world.scenario, record, world.vms, world.clock.elapsed)
    if code is Allocation.SKU_NOT_AVAILABLE:
        raise error_texts.sku_not_available(record.size, record.ref.location)
    return None if code is None else failed_allocation(code, phase)


def _set_for(world: World, ref: ScaleSetRef) -> ScaleSetRecord:
    resources.check_resource_group(ref, world)
    scale_set = world.sets.get(ref.id.lower())
    if scale_set is None:
        raise error_texts.set_missing(ref.id)
    if scale_set.state is ProvisioningState.DELETING:
        raise error_texts.concurrent_request()
    return scale_set
