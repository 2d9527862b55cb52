"""Operations on an existing instance: power operations, patches, tags, user data, extensions."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from providers.base import (
    InstallExtension,
    InstallPatches,
    LockChange,
    PowerOperation,
    RemoveExtension,
    SetUserData,
    SingleDelete,
    TagChange,
)
from providers.managed_locks import check_unchanged, managed_lock, observed_lock
from providers.operations import Reimage
from providers.simulated import deletions
from providers.simulated.creations import planned_failure
from providers.simulated.world import error_texts, extensions, locks, maintenance, scale_sets
from providers.simulated.world.events import with_tag_changes
from providers.simulated.world.faults import check_changeable
from providers.simulated.world.lifecycle import (
    AZURE_STATES,
    INSTALL_PATCHES,
    PATCH_RULE,
    POWER_RULES,
    TRANSITIONS,
    UNCHANGED_IN,
    Phase,
)
from providers.simulated.world.records import LockRecord
from providers.simulated.world.scenario import InPlace

if TYPE_CHECKING:
    from providers.base import Operation, ScaleSetRef
    from providers.simulated.world.lifecycle import PowerRule
    from providers.simulated.world.records import InstanceRecord
    from providers.simulated.world.world import World

_UPDATE = "Update VM"
# Reported: a PATCH of a VM takes ten seconds or more.
_UPDATE_SECONDS = 10.0


def operate(world: World, ref: ScaleSetRef, name: str, operation: Operation) -> None:
    """Start an operation on one instance. Tags change at once."""
    if isinstance(operation, SingleDelete):
        deletions.delete_one(world, ref, name)
    elif isinstance(operation, LockChange):
        _change_lock(world, ref, name, operation)
    else:
        _change_vm(world, ref, name, operation)


def _change_lock(world: World, ref: ScaleSetRef, name: str, change: LockChange) -> None:
    """Azure: no lock, not even ReadOnly, prevents changes of locks."""
    own = managed_lock(ref, name)
    place = own.scope.lower(), own.name
    found = [one for one in world.own_locks if (one.scope.lower(), one.name.lower()) == place]
    for one in found:
        check_unchanged(ref, observed_lock(one.level, one.scope, one.name, one.notes))
    if change is LockChange.REMOVE:
        world.own_locks = [one for one in world.own_locks if one not in found]
    elif world.vms.member(ref, name) is None:
        raise error_texts.resource_missing("virtualMachines", name, ref.resource_group)
    elif not found:
        world.own_locks.append(LockRecord(own.name, own.level, own.scope, own.notes))
    world.changes += 1


def _change_vm(world: World, ref: ScaleSetRef, name: str, operation: Operation) -> None:
    operation = PowerOperation.REIMAGE if isinstance(operation, Reimage) else operation
    record = world.vms.member(ref, name)
    if record is None:
        raise error_texts.resource_missing("virtualMachines", name, ref.resource_group)
    # Azure: ReadOnly blocks POST requests such as start and restart, too.
    locks.check_write(world.locks(), record.id)
    if record.life.phase is Phase.DELETING:
        verb = operation.value if isinstance(operation, PowerOperation) else _UPDATE
        raise error_texts.marked_for_deletion(verb, record.name)
    match operation:
        case InstallExtension():
            extensions.install(world, record, operation.name, operation.document)
        case RemoveExtension():
            extensions.uninstall(world, record, operation.name)
        case TagChange():
            tags = with_tag_changes(record.tags, operation.tags)
            scale_sets.check_tags(tags)
            world.store(replace(record, tags=tags, etag=record.etag + 1))
        case SetUserData():
            changed = with_user_data(world, record, operation.user_data)
            world.store(replace(changed, etag=record.etag + 1))
        case InstallPatches():
            _check_state(record, INSTALL_PATCHES, PATCH_RULE)
            world.begin_operation(record, INSTALL_PATCHES, PATCH_RULE.to, world.clock.elapsed)
        case PowerOperation():
            _power(world, record, operation)


def with_user_data(world: World, record: InstanceRecord, user_data: str) -> InstanceRecord:
    """The VM with other user data; an empty text removes it. Raises ``Conflict`` or ``Rejected``."""
    now = world.clock.elapsed
    if record.life.phase in TRANSITIONS:
        raise error_texts.another_operation(_UPDATE, record.name)
    check_changeable(world.scenario, record, InPlace.USER_DATA, now)
    document = {name: value for name, value in record.document.items() if name != "userData"}
    if user_data:
        document["userData"] = user_data
    return replace(record, document=document, updating_until=now + _UPDATE_SECONDS)


def _power(world: World, record: InstanceRecord, operation: PowerOperation) -> None:
    phase, rule, now = record.life.phase, POWER_RULES[operation], world.clock.elapsed
    if phase in UNCHANGED_IN.get(operation, ()):
        return
    _check_state(record, operation.value, rule)
    if rule.to is Phase.MAINTAINING and maintenance.offer(record, world.scenario, now) is None:
        raise error_texts.maintenance_not_offered(record.name)
    fate = None
    if rule.to is Phase.STARTING and phase is not Phase.STOPPED:
        fate = planned_failure(world, record, Phase.STARTING)
    world.begin_operation(replace(record, fate=fate), operation.value, rule.to, now)


def _check_state(record: InstanceRecord, operation: str, rule: PowerRule) -> None:
    phase = record.life.phase
    if phase in TRANSITIONS:
        raise error_texts.another_operation(operation, record.name)
    if phase not in rule.within:
        raise error_texts.not_in_state(operation, record.name, AZURE_STATES[phase][1].value)
