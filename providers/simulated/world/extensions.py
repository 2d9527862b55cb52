"""Extensions of VMs. Nothing is executed: the state of an extension depends only on the time."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from providers.base import Extension, Failure, PowerState, ProvisioningState
from providers.simulated.world import error_texts, locks
from providers.simulated.world.documents import copy_document
from providers.simulated.world.faults import check_changeable
from providers.simulated.world.lifecycle import AZURE_STATES, Phase
from providers.simulated.world.records import ExtensionRecord
from providers.simulated.world.scenario import InPlace

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.simulated.world.clock import VirtualClock
    from providers.simulated.world.records import InstanceRecord
    from providers.simulated.world.world import World

# Assumed: seconds that it takes to install and to remove an extension.
INSTALL_SECONDS = (10.0, 20.0)
_REMOVE_SECONDS = (5.0, 10.0)

# Azure never returns it, so it is not stored.
_SECRET = "protectedSettings"  # noqa: S105 -- the name of a field, not a secret

_HEALTH = "applicationhealth"


def present(record: InstanceRecord, now: float) -> tuple[ExtensionRecord, ...]:
    """The extensions that a VM has at a given time, oldest first."""
    return tuple(one for one in record.extensions if one.gone is None or one.gone > now)


def find(record: InstanceRecord, name: str, now: float) -> ExtensionRecord | None:
    """The extension with this name, compared without regard to case; None if there is none."""
    wanted = name.casefold()
    return next((one for one in present(record, now) if one.name.casefold() == wanted), None)


def state_of(extension: ExtensionRecord, now: float) -> ProvisioningState:
    """The provisioning state of an extension at a given time."""
    if extension.gone is not None:
        return ProvisioningState.DELETING
    if extension.due > now:
        return ProvisioningState.UPDATING if extension.again else ProvisioningState.CREATING
    failed = extension.problem is not None
    return ProvisioningState.FAILED if failed else ProvisioningState.SUCCEEDED


def install(
    world: World,
    record: InstanceRecord,
    name: str,
    properties: Mapping[str, object],
    *,
    tags: Mapping[str, str] | None = None,
) -> ExtensionRecord:
    """Start to install an extension, or to replace the existing one of that name. Raises ``Conflict`` or ``Rejected``."""
    _check_change(world, record, name)
    return begin(world, record, name, properties, tags=tags)


def uninstall(world: World, record: InstanceRecord, name: str) -> float:
    """Like ``remove``, but raises the errors with which Azure refuses it."""
    locks.check_delete(world.locks(), f"{record.id}/extensions/{name}")
    if find(record, name, world.clock.elapsed) is not None:
        _check_change(world, record, name)
    return remove(world, record, name)


def _check_change(world: World, record: InstanceRecord, name: str) -> None:
    now = world.clock.elapsed
    if record.life.phase is Phase.DELETING:
        raise error_texts.marked_for_deletion("Update VM", record.name)
    if AZURE_STATES[record.life.phase][1] is not PowerState.RUNNING:
        raise error_texts.extensions_need_power()
    before = find(record, name, now)
    if before is not None and before.problem is None:
        check_changeable(world.scenario, record, InPlace.EXTENSIONS, now)


def begin(
    world: World,
    record: InstanceRecord,
    name: str,
    properties: Mapping[str, object],
    *,
    tags: Mapping[str, str] | None = None,
    after: float = 0.0,
) -> ExtensionRecord:
    """Start to install an extension in ``after`` seconds, whatever state the VM is in.

    Azure installs the extensions of a scale set profile on new VMs this way.
    """
    now = world.clock.elapsed
    before = find(record, name, now)
    public_properties = copy_document(
        {key: value for key, value in properties.items() if key != _SECRET}
    )
    problem = world.faults.installation(record, name, now)
    due = now + after + world.rng.uniform(*INSTALL_SECONDS)
    extension = ExtensionRecord(
        name=name if before is None else before.name,
        properties=public_properties,
        due=due,
        again=before is not None,
        problem=None if problem is None else replace(problem, at=due),
        tags=tags if tags is not None or before is None else before.tags,
    )
    _store(world, record, extension)
    return extension


def remove(world: World, record: InstanceRecord, name: str) -> float:
    """Start to remove an extension. Returns the seconds that it takes, or 0 if there is none."""
    now = world.clock.elapsed
    extension = find(record, name, now)
    if extension is None:
        return 0.0
    seconds = world.rng.uniform(*_REMOVE_SECONDS)
    _store(world, record, replace(extension, gone=now + seconds))
    return seconds


def is_busy(record: InstanceRecord, now: float) -> bool:
    """Whether an extension is being installed or removed; Azure then shows the VM as Updating."""
    return any(one.due > now or one.gone is not None for one in present(record, now))


def reports_health(record: InstanceRecord, now: float) -> bool:
    """Whether the Application Health extension is installed. Without it Azure shows no health."""
    return any(
        str(one.properties.get("type", "")).lower().startswith(_HEALTH)
        and state_of(one, now) is ProvisioningState.SUCCEEDED
        for one in present(record, now)
    )


def shown(record: InstanceRecord, clock: VirtualClock) -> tuple[Extension, ...]:
    """The extensions as the provider interface shows them."""
    now = clock.elapsed
    return tuple(
        Extension(one.name, state_of(one, now), _failure(one, clock))
        for one in present(record, now)
    )


def _failure(extension: ExtensionRecord, clock: VirtualClock) -> Failure | None:
    problem = extension.problem
    if problem is None or extension.due > clock.elapsed:
        return None
    return Failure(problem.code, problem.message, clock.at(problem.at))


def _store(world: World, record: InstanceRecord, extension: ExtensionRecord) -> None:
    now = world.clock.elapsed
    others = [
        one for one in present(record, now) if one.name.casefold() != extension.name.casefold()
    ]
    world.store(replace(record, extensions=(*others, extension)))
