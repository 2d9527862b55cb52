"""Divides existing VMs into pools, and describes each: replicas, sizes, Spot mix and template."""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from copy import deepcopy
from typing import TYPE_CHECKING

from controller.core.model.phrases import some
from controller.importing.commented_yaml import quoted
from controller.importing.differences import differences, most_typical, remarks_of
from controller.importing.inventory import at, entries, number, present, text, unless

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from controller.importing.commented_yaml import Comment
    from controller.importing.inventory import Fields, Resource
    from controller.importing.vm_template import VmTemplate

_CUSTOM_DATA = (
    "Azure does not return custom data. If these VMs were created with it, such as a cloud-init file, "
    "name that file in `customData` before new VMs are created"
)
_PROTECTED = (
    "Only new VMs get these. Check their settings for secrets before you commit this file. Azure does not return protected settings: "
    "if an extension has some, add `protectedSettingsFromKeyVault`"
)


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
    vms: Sequence[VmTemplate], fallback: VmTemplate | None, scale_set: Resource
) -> tuple[Fields, list[Comment]] | None:
    """Return the fields of a pool and their comments; None if neither a VM nor ``fallback`` can be its template.

    ``scale_set`` adds its sizes and its Spot mix.
    """
    typical = most_typical(vms) or fallback
    if typical is None or not typical.is_complete:
        return None
    models = vms or [typical]
    comments: list[Comment] = []
    fields = {"replicas": len(vms)} | present(
        sizes=_sizes(models, scale_set, comments),
        spot=_spot(vms, typical, scale_set, comments),
        template=deepcopy(typical.fields),
    )
    notes = [*differences(typical, vms), *remarks_of(models), ("customData", _CUSTOM_DATA)]
    if "extensions" in typical.fields:
        notes.append(("extensions", _PROTECTED))
    if typical not in vms:
        origin = f"the VM {typical.name}" if typical.name else "the VM profile of the scale set"
        comments.append((("template",), f"The template is taken from {origin}"))
    elif any(words.startswith("VMs differ") for _, words in notes):
        words = f"The template is taken from {typical.name}, the most typical VM. VMs that differ are not changed; plans may list them as drift"
        comments.append((("template",), words))
    return fields, [*comments, *((("template", field), words) for field, words in notes)]


def _sizes(vms: Sequence[VmTemplate], scale_set: Resource, comments: list[Comment]) -> list[str]:
    counts = Counter(one.size for one in vms if one.size)
    if len(counts) > 1:
        used = ", ".join(f"{count} of {quoted(size)}" for size, count in counts.most_common())
        comments.append(
            (("sizes",), f"VMs differ: {used}. New VMs get the first size that is available")
        )
    mix = (text(one, "name") for one in entries(scale_set, "properties.skuProfile.vmSizes"))
    names: dict[str, str] = {}
    for size in (*(size for size, _ in counts.most_common()), *mix):
        names.setdefault(size.lower(), size)
    return list(names.values())


def _spot(
    vms: Sequence[VmTemplate], typical: VmTemplate, scale_set: Resource, comments: list[Comment]
) -> Fields:
    spot = [one for one in vms if one.is_spot]
    profile = at(scale_set, "properties.virtualMachineProfile")
    models = [at(one.vm, "properties") for one in spot] or [profile or at(typical.vm, "properties")]
    if text(models[0], "priority").lower() not in {"spot", "low"}:
        return {}
    mix = at(scale_set, "properties.priorityMixPolicy")
    regular = len(vms) - len(spot)
    if vms:
        origin = "that of the scale set" if mix else "derived from these numbers"
        comments.append(
            (("spot",), f"{regular} Regular and {len(spot)} Spot VMs exist. The mix is {origin}")
        )
    terms = Counter(
        (text(one, "evictionPolicy") or "Deallocate", at(one, "billingProfile.maxPrice") or -1)
        for one in models
    )
    (policy, price), _ = terms.most_common(1)[0]
    comments += _other_terms(spot, policy, price)
    return present(
        baseRegular=(number(mix, "baseRegularPriorityCount") or 0) if mix else regular,
        regularPercentageAboveBase=number(mix, "regularPriorityPercentageAboveBase") or 0,
        evictionPolicy=policy,
        maxPrice=unless(price, -1),
    )


def _other_terms(spot: Sequence[VmTemplate], policy: str, price: object) -> Iterator[Comment]:
    for path, wanted, default in (
        ("evictionPolicy", policy, "Deallocate"),
        ("billingProfile.maxPrice", price, -1),
    ):
        names = [
            one.name for one in spot if (at(one.vm, f"properties.{path}") or default) != wanted
        ]
        if names:
            yield ("spot",), f"VMs differ: {path.rpartition('.')[2]} is different on {some(names)}"
