"""A migration in documents: its old set in an observation, its steps and its progress in a plan."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.model.disruptions import Migrate, MigrationProgress
    from providers.base import Json
    from providers.migration import OldSet, OldVm


def old_set_entry(old: OldSet) -> dict[str, Json]:
    """Return an old set. Of its tags only those of Evenkeel are kept, because the others are not the fleet's to show."""
    locks: list[Json] = [{"level": str(one.level), "scope": one.scope} for one in old.locks or ()]
    return {
        "tags": _own(old.tags),
        "vms": [_vm_entry(one) for one in old.vms],
        "locks": None if old.locks is None else locks,
        "autoscale": None if old.autoscale is None else list(old.autoscale),
        "repairsItself": old.repairs_itself,
        "isFlexible": old.is_flexible,
        "trafficError": old.traffic_error,
    }


def _vm_entry(vm: OldVm) -> dict[str, Json]:
    return {
        "name": vm.name,
        "id": vm.id,
        "powerState": str(vm.power_state),
        "provisioningState": str(vm.provisioning_state),
        "health": str(vm.health),
        "size": vm.size,
        "domain": vm.domain,
        "isProtected": vm.is_protected,
        "isEphemeral": vm.is_ephemeral,
        "tags": _own(vm.tags),
        "nics": list(vm.nics),
        "pools": list(vm.pools),
        "traffic": dict(vm.traffic),
    }


def _own(tags: Mapping[str, str]) -> dict[str, Json]:
    return {name: value for name, value in tags.items() if name.lower().startswith("evenkeel-")}


def progress_entry(progress: MigrationProgress) -> dict[str, Json]:
    """Return the progress of a migration."""
    return {
        "from": progress.source,
        "state": progress.state,
        "message": progress.message,
        "old": {"on": progress.old_on, "total": progress.old_total},
        "new": {"serving": progress.new_serving, "total": progress.new_total},
    }


def migrate_entry(step: Migrate) -> dict[str, Json]:
    """Return a step for an old VM."""
    return {
        "verb": "migrate",
        "action": str(step.action),
        "instance": step.instance,
        "resource": step.request.vm.id,
        "reason": str(step.reason),
        "why": step.why,
    }
