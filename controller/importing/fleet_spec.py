"""Describes an existing scale set as a spec that adopts its VMs and changes nothing else."""

from __future__ import annotations

import re
import shlex
from collections import Counter, defaultdict
from typing import TYPE_CHECKING

from controller.core.model import tags
from controller.core.model.phrases import counted, some
from controller.formats.redact import redact_text
from controller.importing.commented_yaml import quoted
from controller.importing.differences import most_typical
from controller.importing.inventory import (
    CannotImportError,
    UnsuitableError,
    at,
    entries,
    mapping,
    number,
    present,
    text,
    unless,
)
from controller.importing.old_sets import add_migration, is_old, successor
from controller.importing.pools import describe_pool, divide, share_sizes
from controller.importing.secrets import is_secret
from controller.importing.valid_spec import Draft
from controller.importing.vm_template import profile_as_vm, template_of
from controller.spec.model.fleet import API_VERSION, KIND
from providers.migration import is_availability_set

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.importing.commented_yaml import Comment
    from controller.importing.inventory import Fields, Inventory, Resource
    from controller.importing.vm_template import VmTemplate

_NOT_OF_USERS = ("evenkeel-", "virtualmachineprofiletimecreated")
_ADOPTION_TAGS = 4


def check_suitable(scale_set: Resource, name: str) -> None:
    """Raise ``UnsuitableError`` if another service manages the VMs of a scale set."""
    found = {key.lower(): str(value).lower() for key, value in mapping(scale_set, "tags").items()}
    is_aks = any(key.startswith("aks-managed-") for key in found)
    if is_aks or found.get("resourcetype") == "service fabric":
        owner = "Azure Kubernetes Service" if is_aks else "Service Fabric"
        raise UnsuitableError(
            f"the scale set {name} belongs to {owner}, which manages its VMs itself"
        )


def managing_fleet(inventory: Inventory) -> str:
    """Return the name of the fleet that manages VMs of the scale set already; empty if there is none."""
    own = (mapping(vm, "tags") for vm in inventory.vms)
    names = (text(one, tags.FLEET) for one in own if tags.is_owned(inventory.ref, one))
    return next(names, "") or text(inventory.scale_set, f"tags.{tags.FLEET}")


def fleet_name(inventory: Inventory) -> str:
    """Return the name of the scale set, as far as a fleet can have it."""
    name = re.sub(r"[^a-z0-9]+", "-", (managing_fleet(inventory) or inventory.ref.name).lower())
    return (name if name[:1].isalpha() else f"fleet-{name}")[:36].strip("-")


def describe(inventory: Inventory, name: str) -> Draft:
    """Describe a scale set as the fleet ``name``. Raises ``CannotImportError``."""
    _check_file(inventory)
    check_suitable(inventory.scale_set, inventory.ref.name)
    origin = f"{'availability' if is_availability_set(text(inventory.scale_set, 'id')) else 'scale'} set {quoted(inventory.ref.name)}"
    if is_old(inventory.scale_set):
        inventory = successor(inventory, name)
    ref = inventory.ref
    found = sorted((template_of(vm, inventory) for vm in inventory.vms), key=lambda one: one.name)
    unmanaged = _unmanaged(inventory)
    vms = [one for one in found if one.name not in unmanaged]
    azure = present(
        subscription=ref.subscription,
        resourceGroup=ref.resource_group,
        location=ref.location,
        scaleSet=unless(ref.name, name),
    )
    spec: Fields = {"azure": azure}
    draft = Draft(
        {"apiVersion": API_VERSION, "kind": KIND, "metadata": {"name": name}, "spec": spec}
    )
    draft.comments.append(
        (
            (),
            f"Imported from {quoted(inventory.file) if inventory.file else 'Azure'}: the {origin}",
        )
    )
    spec["placement"] = _placement(inventory.scale_set, vms, draft.comments)
    _add_pools(draft, inventory, vms, found)
    tagged = [one.vm for one in vms] or [inventory.scale_set]
    spec |= present(tags=_tags(tagged, inventory, draft.comments))
    if inventory.migrate_from:
        draft.warnings += inventory.warnings
        _add_limits_of_file(draft, inventory)
        add_migration(draft, inventory)
        return draft
    if vms:
        spec["adopt"] = [one.name for one in vms]
        words = "Adopting a VM changes its tags and nothing else. Lowering `replicas` deletes adopted VMs, too"
        draft.comments.append((("spec", "adopt"), words))
    draft.warnings += [
        *inventory.warnings,
        *_not_adopted(unmanaged),
        *_other_managers(inventory),
        *_full_of_tags(vms),
    ]
    _add_limits_of_file(draft, inventory)
    return draft


def _check_file(inventory: Inventory) -> None:
    if inventory.file and not inventory.ref.location:
        what = "the location of" if inventory.scale_set else "more than VMs of"
        raise _incomplete(inventory, f"{what} the scale set {inventory.ref.name}")


def _incomplete(inventory: Inventory, what: str) -> CannotImportError:
    unknown = f"; these values are unknown: {some(inventory.unknown)}" if inventory.unknown else ""
    options = ", or give them with --parameters and --location" if unknown else ""
    return CannotImportError(
        f"{inventory.file} does not show {what}{unknown}",
        f"add --provider azure to read Azure{options}",
    )


def _unmanaged(inventory: Inventory) -> dict[str, str]:
    released = {
        text(vm, "name"): f"the tag {tags.OWNER} is {tags.RELEASED}"
        for vm in inventory.vms
        if text(vm, f"tags.{tags.OWNER}").lower() == tags.RELEASED
    }
    return {**inventory.not_adopted, **released}


def _placement(scale_set: Resource, vms: Sequence[VmTemplate], comments: list[Comment]) -> Fields:
    zones = sorted(map(str, entries(scale_set, "zones")))
    domains = number(scale_set, "properties.platformFaultDomainCount") or 1
    used = Counter(str(next(iter(entries(one.vm, "zones")), "none")) for one in vms)
    counts = {zone: used[zone] for zone in sorted({*(zones or ["none"]), *used})}
    if max(counts.values()) - min(counts.values()) > 1 or used.keys() - set(zones or ["none"]):
        spread = ", ".join(f"{count} in zone {zone}" for zone, count in counts.items())
        words = f"VMs are spread unevenly: {spread.replace('in zone none', 'without a zone')}. None is moved"
        comments.append((("spec", "placement"), words))
    if zones and domains > 1:
        words = (
            f"The scale set also has {domains} fault domains, which a spec with zones cannot say"
        )
        comments.append((("spec", "placement"), words))
    return {"zones": zones} if zones else {"faultDomains": domains if domains > 1 else "max"}


def _add_pools(
    draft: Draft, inventory: Inventory, vms: Sequence[VmTemplate], found: Sequence[VmTemplate]
) -> None:
    profile = profile_as_vm(inventory.scale_set)
    fallback = template_of(profile, inventory) if profile else most_typical(found)
    groups = divide(vms)
    pools: list[Fields] = []
    for name, group in groups.items():
        described = describe_pool(group, fallback, {} if name else inventory.scale_set)
        if described is None or "sizes" not in described[0]:
            raise _no_template(inventory)
        above = ("spec", "pools", len(pools)) if name else ("spec",)
        draft.comments += [((*above, *path), words) for path, words in described[1]]
        if name:
            draft.comments.append((above, f"VMs: {some([one.name for one in group])}"))
        pools.append(present(name=name) | described[0])
        # A spec with other names than the recorded ones would be refused.
        vm, _, host = text(inventory.scale_set, f"tags.{tags.NAMING}").partition(" ")
        if vm:
            pools[-1]["template"] = pools[-1]["template"] | {"naming": present(vm=vm, host=host)}
    draft.spec.update(pools[0] if "" in groups else {"pools": pools})
    if share_sizes(groups.values()):
        draft.warnings.append(
            "Adopted VMs are assigned to pools by their size, and these pools share one. "
            f"After the adoption, check the tag {tags.POOL} of each VM, and correct it if needed"
        )
    image = fallback.fields.get("image") if profile and fallback else None
    if image and all(
        repr(one["template"]["image"]).lower() != repr(image).lower() for one in pools
    ):
        shown = quoted(":".join(image.values()))
        draft.warnings.append(
            f"The VM profile of the scale set has another image than the spec: {shown}"
        )


def _no_template(inventory: Inventory) -> CannotImportError:
    name = inventory.migrate_from.rpartition("/")[2] or inventory.ref.name
    if inventory.file and inventory.migrate_from:
        return _incomplete(inventory, f"the size, image and subnet for a migration from {name}")
    if inventory.file:
        return _incomplete(inventory, f"the size, image and subnet of the VMs of {name}")
    return UnsuitableError(
        f"the scale set {name} has neither a VM profile nor a VM that was created from an image",
        "write its spec with `evenkeel init`, and list its VMs in spec.adopt",
    )


def _tags(resources: Sequence[Resource], inventory: Inventory, comments: list[Comment]) -> Fields:
    """Return the tags that all resources have."""
    found: defaultdict[str, dict[str, str]] = defaultdict(dict)
    spelling: dict[str, str] = {}
    for one in resources:
        for name, value in mapping(one, "tags").items():
            if not name.lower().startswith(_NOT_OF_USERS):
                found[spelling.setdefault(name.lower(), name)][text(one, "name")] = str(value)
    common = {
        name: next(iter(values.values()))
        for name, values in found.items()
        if len(values) == len(resources) and len(set(values.values())) == 1
    }
    others = [quoted(name) for name in found if name not in common]
    if others:
        words = (
            f"VMs differ in these tags, which they keep and new VMs do not get: {', '.join(others)}"
        )
        comments.append((("spec", "tags"), words))
    for name in [name for name, value in common.items() if _is_secret(name, value, inventory)]:
        del common[name]
        comments.append(
            (("spec", "tags"), f"The tag {quoted(name)} looks like a secret and is left out")
        )
    return common


def _is_secret(name: str, value: str, inventory: Inventory) -> bool:
    setting = f"{name}={value}"
    return redact_text(setting) != setting or is_secret("", value, inventory.secrets)


def _not_adopted(unmanaged: dict[str, str]) -> Iterator[str]:
    for why in dict.fromkeys(unmanaged.values()):
        names = sorted(name for name, one in unmanaged.items() if one == why)
        yield f"Not adopted and not counted in `replicas`: {some(names)}, because {why}"


def _other_managers(inventory: Inventory) -> Iterator[str]:
    """Say what else changes the VMs, and how to stop it."""
    model, ids = mapping(inventory.scale_set, "properties"), shlex.quote(inventory.ref.id)
    for setting in inventory.autoscale:
        off = (
            f"az monitor autoscale update --enabled false --ids {shlex.quote(text(setting, 'id'))}"
        )
        yield (
            f"Azure's autoscale setting {quoted(text(setting, 'name'))} changes the number of VMs, and Evenkeel would "
            f"replace each VM that it deletes. Turn it off before you apply this spec: `{off}`"
        )
    if at(model, "automaticRepairsPolicy.enabled"):
        yield (
            "Azure repairs the VMs automatically, and Evenkeel does not manage those that it creates. Use `spec.repair` "
            f"instead: `az vmss update --enable-automatic-repairs false --ids {ids}`"
        )
    if text(model, "upgradePolicy.mode").lower() in {"automatic", "rolling"}:
        yield (
            "Azure upgrades the VMs when the scale set is edited. Turn that off: "
            f"`az vmss update --set upgradePolicy.mode=Manual --ids {ids}`"
        )
    if at(model, "virtualMachineProfile"):
        yield (
            "Evenkeel does not use the VM profile of the scale set. From now on change `replicas`, and not the "
            "capacity in Azure: VMs that Azure creates stay unmanaged"
        )
    if fleet := managing_fleet(inventory):
        yield f"Evenkeel manages this scale set already, as the fleet {quoted(fleet)}. Prefer its spec to this one"


def _full_of_tags(vms: Sequence[VmTemplate]) -> Iterator[str]:
    full = [
        one.name for one in vms if len(mapping(one.vm, "tags")) > tags.TAG_LIMIT - _ADOPTION_TAGS
    ]
    if full:
        yield f"Remove tags from {some(full)}: Azure allows {tags.TAG_LIMIT}, and the adoption adds up to {_ADOPTION_TAGS}"


def _add_limits_of_file(draft: Draft, inventory: Inventory) -> None:
    """Only Azure knows which VMs exist. For each that ``adopt`` lacks or names wrongly, one would be created."""
    if not inventory.file:
        return
    draft.suspend(
        "Azure was not read. If the file is outdated, or its parameters are not those of the deployment, Evenkeel "
        "would create VMs. Import again with --provider azure, or look at the dry run of a copy without `suspend`"
    )
    if inventory.unknown:
        draft.warnings.append(
            f"These values of the file are unknown and left out: {', '.join(inventory.unknown[:20])}"
            f"{' and more' if inventory.unknown[20:] else ''}. Import again with --provider azure, or complete the spec"
        )
    if inventory.migrate_from or not at(inventory.scale_set, "properties.virtualMachineProfile"):
        return
    capacity = number(inventory.scale_set, "sku.capacity")
    # Only a list of VMs that was saved from Azure has their ids.
    if capacity and sum(bool(at(one, "properties.vmId")) for one in inventory.vms) >= capacity:
        return
    if "replicas" in draft.spec:
        draft.spec["replicas"] = max(draft.spec["replicas"], capacity or 0)
    size = "an unknown number of VMs" if capacity is None else counted(capacity, "VM")
    draft.warnings.append(
        f"The file has {size} in the scale set, but not the names of those that Azure created. Import again with "
        "--provider azure, or list them in `adopt` and check `replicas`"
    )
