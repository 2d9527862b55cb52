"""Orphaned resources of the fleet ``web``, and the plans for them, for tests of the planner and the guard."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from datetime import timedelta
from typing import Any

from controller.core.model import tags
from controller.core.model.observed import Memory, Observed
from controller.core.model.steps import Plan
from controller.core.plan import plan
from controller.spec.values import Fleet
from providers.base import Document, OrphanedResource, OrphanKind
from tests.harness.builders import NOW, REF, TEMPLATE, a_fleet, a_pool, members_in, observed

DELETE_WITH_VM: Document = {
    "storageProfile": {
        "osDisk": {"deleteOption": "Delete"},
        "dataDisks": [{"lun": 0, "deleteOption": "Delete"}],
    },
    "networkProfile": {
        "networkInterfaceConfigurations": [
            {
                "properties": {
                    "deleteOption": "Delete",
                    "ipConfigurations": [
                        {
                            "properties": {
                                "publicIPAddressConfiguration": {
                                    "properties": {"deleteOption": "Delete"}
                                }
                            }
                        }
                    ],
                }
            }
        ]
    },
}
DIGITS = "0123456789abcdef" * 2
OURS = {tags.OWNER: tags.owner_mark(REF), tags.TEMPLATE: TEMPLATE.fingerprint}
PATHS = {
    OrphanKind.INTERFACE: "Microsoft.Network/networkInterfaces",
    OrphanKind.ADDRESS: "Microsoft.Network/publicIPAddresses",
    OrphanKind.DISK: "Microsoft.Compute/disks",
}


def cleaning_fleet(replicas: int = 6, document: Document = DELETE_WITH_VM, **over: Any) -> Fleet:
    """The fleet ``web`` with a template that deletes all NICs, addresses and disks with their VM."""
    template = replace(TEMPLATE, document=document)
    return a_fleet(pools=(a_pool(replicas, template=template),), **over)


def an_orphan(
    name: str,
    minutes: float | None = None,
    kind: OrphanKind = OrphanKind.INTERFACE,
    **over: Any,
) -> OrphanedResource:
    """An unused resource that Azure should have deleted with its VM, marked this many minutes ago (None: not marked)."""
    vm = name[: len("web-000001")].lower()
    marked = {} if minutes is None else marked_at(minutes, vm)
    own = OURS if kind is OrphanKind.DISK else {}
    arm_id = f"{REF.resource_group_id}/providers/{PATHS[kind]}/{name}"
    orphan = OrphanedResource(
        arm_id, kind, {**own, **marked}, confirmed=True, owner_exists=False, deleted_vm=vm
    )
    more: Mapping[str, str] = over.pop("more_tags", {})
    return replace(orphan, tags={**orphan.tags, **more}, **over)


def a_disk(
    rest: str = f"_OsDisk_1_{DIGITS}", minutes: float | None = 31, **over: Any
) -> OrphanedResource:
    """An orphaned disk of web-000002."""
    return an_orphan(f"web-000002{rest}", minutes, OrphanKind.DISK, **over)


def marked_at(minutes: float, vm: str) -> dict[str, str]:
    """The tags of a resource that was marked this many minutes ago as left behind by a VM."""
    return tags.orphan_tags(REF, vm, NOW - timedelta(minutes=minutes))


def observed_with(*orphans: OrphanedResource, **over: Any) -> Observed:
    """An observation with these orphaned resources. VMs 5 to 10 exist, 1 to 4 are deleted, all numbers are settled."""
    seen = observed(members_in({"1": 2, "2": 2, "3": 2}, first=5), orphans=orphans)
    return replace(seen, **over)


def planned(seen: Observed, fleet: Fleet | None = None) -> Plan:
    """The plan for the fleet after this observation."""
    return plan(fleet or cleaning_fleet(), seen, Memory(), NOW)


def steps_of(made: Plan) -> list[str]:
    """The steps for orphaned resources in a plan, such as ``mark web-000001-nic`` or ``delete web-000001-nic``."""
    return [
        f"{'unmark' if step.unmarks else 'mark' if step.marks else 'delete'} {step.name}"
        for step in made.sweeps
    ]
