"""The rule that no replacement deletes data disks unless the spec allows it."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.spec.error_codes import Code
from controller.spec.rules.view import SPEC, Finding, pools_of

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.model.fleet import FleetDocument, Spec
    from controller.spec.model.template import Template
    from controller.spec.yaml.nodes import Path

_DECIDING = (
    (*SPEC, "update", "type"),
    (*SPEC, "update", "replace"),
    (*SPEC, "update", "dataDisks"),
    (*SPEC, "repair", "actions"),
    (*SPEC, "identity"),
)
"""If one of these fields is invalid, it is not known whether disks are at risk."""


def findings(document: FleetDocument) -> Iterator[Finding]:
    """Yield an error for each data disk that would be deleted with a replaced VM."""
    update = document.spec.update
    causes = _causes(document.spec)
    is_kept = document.spec.identity is not None and "dataDisks" in document.spec.identity.keep
    if not causes or is_kept or (update and update.data_disks == "Discard"):
        return
    cause = " or ".join(causes)
    # Without the type, a new `update` would also turn on rollouts, which delete the disks of healthy VMs.
    allowing = (
        "by adding `dataDisks: Discard` to `update`"
        if update
        else "with `update: {type: OnDelete, dataDisks: Discard}`"
    )
    for pool in pools_of(document):
        where = f" of pool `{pool.name}`" if pool.name else ""
        for path, lun, size_gib in _deleted_disks(pool.template) if pool.template else ():
            size = f" ({size_gib} GiB)" if size_gib else ""
            yield Finding(
                Code.UPDATE,
                pool.at("template", *path),
                f"{cause} would delete the data disk with LUN {lun}{size}{where} together with its VM",
                f"write `deleteOption: Detach`, or allow it {allowing}",
                also=_DECIDING,
            )


def _deleted_disks(template: Template) -> Iterator[tuple[Path, object, object]]:
    """Yield the path, LUN and size of each data disk that is deleted with its VM."""
    storage = template.overlay.get("storageProfile")
    overlaid = storage.get("dataDisks") if isinstance(storage, dict) else None
    if isinstance(overlaid, list):
        for index, one in enumerate(overlaid):
            if isinstance(one, dict) and str(one.get("deleteOption")).lower() == "delete":
                path = ("overlay", "storageProfile", "dataDisks", index)
                yield path, one.get("lun"), one.get("diskSizeGB")
        return
    for index, disk in enumerate(template.data_disks):
        if disk.delete_option == "Delete":
            yield ("dataDisks", index), disk.lun, disk.size_gib


def _causes(spec: Spec) -> list[str]:
    """Return what replaces VMs in this spec."""
    update, repair = spec.update, spec.repair
    replaces = {
        "a rollout": update and update.type == "RollingUpdate" and update.replace != "Never",
        "`expireAfterDays`": update and update.expire_after_days and update.replace != "Never",
        "`repair`": repair and (repair.actions is None or "Replace" in repair.actions),
        "`rebalance`": spec.rebalance,
        "the deletion of a substitute": repair and repair.zone_loss == "Grow",
    }
    return [cause for cause, applies in replaces.items() if applies]
