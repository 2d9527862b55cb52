"""Rules for features that must be allowed by name in ``spec.azure.allow``. VM sizes are checked in ``sizes``."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.spec.azure.unsupported import FEATURES
from controller.spec.error_codes import Code
from controller.spec.rules.view import Finding, pools_of

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.model.fleet import FleetDocument
    from controller.spec.model.template import Template
    from controller.spec.yaml.nodes import Path

_ALLOW: Path = ("spec", "azure", "allow")
_NAMES = {
    Code.DEDICATED_HOST: "dedicated hosts are",
    Code.ULTRA_DISK: "Ultra disks are",
    Code.WRITE_ACCELERATOR: "Write Accelerator is",
}


def findings(document: FleetDocument) -> Iterator[Finding]:
    """Yield the features that are used and not allowed, and what Azure does not support together with them."""
    allowed = document.spec.azure.allow
    for pool in pools_of(document):
        if pool.template is None:
            continue
        for code, steps in _used(pool.template):
            if FEATURES[code] not in allowed:
                yield Finding(
                    code,
                    pool.at("template", *steps),
                    f"{_NAMES[code]} not allowed by default",
                    f"remove it, or add `{FEATURES[code]}` to `spec.azure.allow`",
                    also=(_ALLOW,),
                )
        if pool.template.dedicated_host_group is not None and pool.spot is not None:
            yield Finding(
                Code.SPOT_REFUSES,
                pool.at("template", "dedicatedHostGroup"),
                "dedicated hosts do not support Spot VMs",
                "remove it, or put the Regular VMs into a separate pool",
                also=(pool.at("spot"),),
                at_key=True,
            )


def _used(template: Template) -> Iterator[tuple[Code, Path]]:
    if template.dedicated_host_group is not None:
        yield Code.DEDICATED_HOST, ("dedicatedHostGroup",)
    disks = {("osDisk",): template.os_disk} | {
        ("dataDisks", index): disk for index, disk in enumerate(template.data_disks)
    }
    for path, disk in disks.items():
        if disk.write_accelerator:
            yield Code.WRITE_ACCELERATOR, (*path, "writeAccelerator")
        if disk.storage_account_type == "UltraSSD_LRS":
            yield Code.ULTRA_DISK, (*path, "storageAccountType")
