"""Turns requirements into a list of sizes.

The list comes from the bundled table, not from Azure's catalog: VMs of sizes that leave it are replaced, so only an edit of the spec
may change it. The catalog decides later which of these sizes a new VM can get.
"""

from __future__ import annotations

import re
from functools import lru_cache
from typing import TYPE_CHECKING

from controller.spec.error_codes import Code
from controller.spec.model.capacity import bounds
from controller.spec.rules.sizes import fits
from controller.spec.rules.view import Finding, pools_of
from providers.sizes import bundled_sizes, parse_size

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.model.capacity import SizeRequirements
    from controller.spec.model.fleet import FleetDocument
    from controller.spec.model.template import Template
    from controller.spec.rules.view import PoolView
    from providers.base import SizeFacts
    from providers.sizes import SizeName

_ARM = re.compile(r"arm64|aarch64", re.IGNORECASE)


def select(pool: PoolView) -> tuple[str, ...]:
    """Return the sizes that have the requirements of a pool and fit its template, the preferred one first."""
    wanted, template = pool.requirements, pool.template
    if wanted is None or template is None:
        return ()
    architecture = _architecture(wanted, template)
    return tuple(
        facts.name
        for facts, name in _matching(wanted)
        if facts.architecture == architecture
        and _boots(template, facts, name)
        and fits(pool, facts)
    )


def findings(document: FleetDocument) -> Iterator[Finding]:
    """Yield an error for each pool whose requirements no size meets."""
    for pool in pools_of(document):
        if pool.requirements and not (pool.requirements.v_cpu or pool.requirements.memory_gib):
            words, remedy = "`sizes` needs `vCpu` or `memoryGiB`", "add one, or list sizes by name"
            yield Finding(Code.MISSING_FIELD, pool.at("sizes"), words, remedy)
        if pool.requirements is None or pool.template is None or select(pool):
            continue
        architecture = _architecture(pool.requirements, pool.template)
        unfit = [one for one, _ in _matching(pool.requirements) if one.architecture == architecture]
        yield Finding(
            Code.SIZE_LACKS_FEATURE,
            pool.at("sizes"),
            f"no size with these requirements fits the template; {unfit[0].name} is one that does not"
            if unfit
            else f"no {architecture} size has these requirements",
            "list that size by name to see why, or change the requirements"
            if unfit
            else "allow more in `vCpu`, `memoryGiB`, `families` or `versions`, or list sizes by name",
            also=(pool.at("template"),),
        )


@lru_cache(maxsize=256)
def _matching(wanted: SizeRequirements) -> tuple[tuple[SizeFacts, SizeName], ...]:
    """Return the sizes with the requirements: the smallest first, then by family, the newest, and those without extras."""
    cpus = bounds(wanted.v_cpu) if wanted.v_cpu else (0, float("inf"))
    memory = bounds(wanted.memory_gib) if wanted.memory_gib else (0, float("inf"))
    families: tuple[str, ...] = wanted.families
    found = [
        (facts, name)
        for facts in bundled_sizes().values()
        if cpus[0] <= facts.vcpus <= cpus[1] and memory[0] <= facts.memory_gib <= memory[1]
        if (name := parse_size(facts.name)) and name.family in families
        # Some older sizes without premium storage boot only images of generation 1.
        if name.version in wanted.versions and (facts.premium_storage or name.version >= 5)
    ]

    def rank(one: tuple[SizeFacts, SizeName]) -> tuple[object, ...]:
        facts, name = one
        plain = not facts.premium_storage, len(name.features), name.features
        return facts.vcpus, facts.memory_gib, families.index(name.family), -name.version, *plain

    return tuple(sorted(found, key=rank))


def _architecture(wanted: SizeRequirements, template: Template) -> str:
    image = template.image
    ids = (image.id, image.shared_gallery_image_id, image.community_gallery_image_id)
    # The names of a resource group and a gallery say nothing about one image in them.
    names = (
        image.offer,
        image.sku,
        *((one or "").lower().rpartition("/images/")[2] for one in ids),
    )
    return wanted.architecture or (
        "Arm64" if any(_ARM.search(one or "") for one in names) else "x64"
    )


def _boots(template: Template, facts: SizeFacts, name: SizeName) -> bool:
    """Whether a size supports the security type and the disk controller of a template, and its Ultra disks."""
    security = template.security.type if template.security else None
    if security == "ConfidentialVM":
        return False  # These need the families DC and EC.
    if security == "TrustedLaunch" and facts.architecture == "Arm64" and name.version < 6:
        return False
    storage = template.overlay.get("storageProfile")
    controller = storage.get("diskControllerType") if isinstance(storage, dict) else None
    has_nvme = name.version >= 6 and facts.architecture == "x64"
    if controller and (str(controller).lower() == "nvme") != has_nvme:
        return False
    has_ultra = any(one.storage_account_type == "UltraSSD_LRS" for one in template.data_disks)
    return facts.premium_storage or not has_ultra
