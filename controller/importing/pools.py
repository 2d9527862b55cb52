"""Divides existing VMs into pools, and describes each: replicas, sizes, Spot mix and template."""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from copy import deepcopy
from typing import TYPE_CHECKING

from controller.core.model.phrases import some
from controller.importing.commented_yaml import quoted
from controller.importing.differences import differences
from controller.importing.inventory import present, text, unless

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from controller.importing.commented_yaml import Path
    from controller.importing.inventory import Fields
    from controller.importing.source import Source
    from controller.importing.valid_spec import Draft
    from controller.importing.vm_template import VmTemplate


def divide(vms: Sequence[VmTemplate]) -> dict[str, list[VmTemplate]]:
    """Return the VMs by the name of their pool; the only pool has no name.

    Adopted VMs are assigned to pools by their size, so VMs with different images get pools only if their sizes differ,
    too. Linux and Windows never share a template.
    """
    by_image: defaultdict[str, list[VmTemplate]] = defaultdict(list)
    by_system: defaultdict[str, list[VmTemplate]] = defaultdict(list)
    for vm in vms:
        image = {key: one for key, one in vm.fields.get("image", {}).items() if key != "version"}
        by_image[repr(image).lower().partition("/versions/")[0]].append(vm)
        by_system[vm.fields.get("os", "Linux").lower()].append(vm)
    if len(by_image) > 1 and not share_sizes(by_image.values()) and _can_create(by_image.values()):
        return {_pool_name(group[0].size): group for group in by_image.values()}
    if len(by_system) > 1 and _can_create(by_system.values()):
        return dict(by_system)
    return {"": list(vms)}


def share_sizes(groups: Iterable[Sequence[VmTemplate]]) -> bool:
    """Whether a size occurs in more than one group."""
    counts = Counter(size for group in groups for size in {one.size.lower() for one in group})
    return any(count > 1 for count in counts.values())


def _can_create(groups: Iterable[Sequence[VmTemplate]]) -> bool:
    return all(any(one.is_complete for one in group) for group in groups)


def _pool_name(size: str) -> str:
    name = re.sub(r"[^a-z0-9]+", "-", size.lower().removeprefix("standard_"))
    return name[:24].strip("-")


def describe_pool(
    draft: Draft,
    above: Path,
    vms: Sequence[VmTemplate],
    typical: VmTemplate,
    scale_set: Source,
    profile: VmTemplate | None,
) -> Fields:
    """Return the fields of the pool at the path ``above``. ``scale_set`` and its ``profile`` add sizes and a Spot mix."""
    if typical not in vms:
        origin = f"the VM {typical.name}" if typical.name else "the VM profile of the scale set"
        draft.comments.append(((*above, "template"), f"The template is taken from {origin}"))
    elif any(differences(typical, vms)):
        words = f"The template is taken from {typical.name}, the most typical VM. VMs that differ are not changed; plans may list them as drift"
        draft.comments.append(((*above, "template"), words))
    return {"replicas": len(vms)} | present(
        sizes=_sizes(draft, above, vms or [typical], scale_set),
        spot=_spot(draft, above, vms, profile or typical, scale_set),
        template=deepcopy(typical.fields),
    )


def _sizes(draft: Draft, above: Path, vms: Sequence[VmTemplate], scale_set: Source) -> list[str]:
    counts = Counter(one.size for one in vms if one.size)
    if len(counts) > 1:
        used = ", ".join(f"{count} of {quoted(size)}" for size, count in counts.most_common())
        words = f"VMs differ: {used}. New VMs get the first size that is available"
        draft.comments.append(((*above, "sizes"), words))
    mix = scale_set.entries("properties.skuProfile.vmSizes")
    ranked = (one.text("name") for one in sorted(mix, key=lambda one: one.number("rank") or 0))
    has_profile = bool(scale_set["properties.virtualMachineProfile"])
    of_profile = unless(text(scale_set.value, "sku.name"), "Mix") if has_profile else None
    names: dict[str, str] = {}
    for size in filter(None, (*(size for size, _ in counts.most_common()), *ranked, of_profile)):
        names.setdefault(size.lower(), size)
    return list(names.values())


def _spot(
    draft: Draft, above: Path, vms: Sequence[VmTemplate], model: VmTemplate, scale_set: Source
) -> Fields:
    """``model`` says whether new VMs are Spot VMs if none of the existing ones is."""
    spot = {one.name: one.spot for one in vms if one.spot}
    terms = Counter(spot.values()).most_common(1)[0][0] if spot else model.spot
    if terms is None:
        return {}
    mix, regular = scale_set["properties.priorityMixPolicy"], len(vms) - len(spot)
    if vms:
        origin = "that of the scale set" if mix else "derived from these numbers"
        words = f"{regular} Regular and {len(spot)} Spot VMs exist. The mix is {origin}"
        draft.comments.append(((*above, "spot"), words))
    if others := [name for name, own in spot.items() if own != terms]:
        words = (
            f"VMs differ: evictionPolicy or billingProfile.maxPrice is different on {some(others)}"
        )
        draft.remarks.append(((*above, "spot"), words))
    return present(
        baseRegular=(mix.number("baseRegularPriorityCount") or 0) if mix else regular,
        regularPercentageAboveBase=mix.number("regularPriorityPercentageAboveBase") or 0,
        evictionPolicy=terms.eviction_policy,
        maxPrice=unless(terms.max_price, -1),
    )
