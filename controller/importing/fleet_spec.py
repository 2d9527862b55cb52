"""Describes an existing scale set as a spec that adopts its VMs and changes nothing else."""

from __future__ import annotations

import re
from collections import defaultdict
from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.core.model import tags
from controller.core.model.phrases import counted, some
from controller.core.model.suggestions import suggest
from controller.importing.associations import add_associations
from controller.importing.commented_yaml import quoted
from controller.importing.differences import most_typical
from controller.importing.inventory import (
    CannotImportError,
    UnsuitableError,
    at,
    mapping,
    number,
    present,
    text,
    unless,
)
from controller.importing.left_over import remarks_on
from controller.importing.old_sets import add_migration, is_old, successor
from controller.importing.pool_remarks import add_missing, add_remarks, sentences
from controller.importing.pools import describe_pool, divide, share_sizes
from controller.importing.scale_set_fields import (
    add_placement,
    add_scale_in,
    open_account,
    other_managers,
)
from controller.importing.secrets import is_secret
from controller.importing.source import Source
from controller.importing.supplied_values import set_options
from controller.importing.valid_spec import Draft
from controller.importing.vm_template import template_of, template_of_profile
from controller.spec.model.fleet import API_VERSION, KIND
from providers.migration import is_availability_set

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from controller.importing.commented_yaml import Path
    from controller.importing.inventory import Fields, Inventory, Resource
    from controller.importing.vm_template import VmTemplate
    from providers.arm_templates.values import Unknown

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
    scale_set = open_account(inventory)
    add_placement(draft, scale_set, vms)
    pools = _add_pools(draft, inventory, scale_set, vms, found)
    add_scale_in(draft, scale_set)
    add_associations(draft, inventory)
    spec |= present(tags=_tags(draft, [one.vm for one in vms] or [inventory.scale_set], inventory))
    _add_rest(draft, scale_set, pools)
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
        *other_managers(inventory, scale_set),
        *_other_fleet(inventory),
        *_full_of_tags(vms),
    ]
    _add_limits_of_file(draft, inventory)
    return draft


def _check_file(inventory: Inventory) -> None:
    """Raise ``CannotImportError`` if a file does not show where a set is, or of which kind."""
    scale_set, name = Source.of(inventory.scale_set), inventory.ref.name
    if inventory.file and not scale_set:
        raise _incomplete(inventory, f"more than VMs of the scale set {name}", {})
    if inventory.file and not inventory.ref.location:
        scale_set.text("location")
        what = f"the location of the scale set {name}"
        raise _incomplete(inventory, what, scale_set.account.unknown, "--location NAME, ")
    scale_set.text("properties.orchestrationMode")
    if unknown := scale_set.account.unknown:
        raise _incomplete(inventory, f"the orchestration mode of the scale set {name}", unknown)


def _incomplete(
    inventory: Inventory, what: str, unknown: Mapping[str, Unknown], option: str = ""
) -> CannotImportError:
    places = [*map(quoted, unknown), *inventory.unknown]
    names = f"; these values are unknown: {', '.join(places)}" if places else ""
    parameters = " or --parameters FILE" if inventory.is_declaration else ""
    options = f"add {option}{set_options(unknown.values())}{parameters}, or " if unknown else ""
    return CannotImportError(
        f"{inventory.file} does not show {what}{names}",
        f"{options}add --provider azure to read Azure",
    )


def _unmanaged(inventory: Inventory) -> dict[str, str]:
    released = {
        text(vm, "name"): f"the tag {tags.OWNER} is {tags.RELEASED}"
        for vm in inventory.vms
        if text(vm, f"tags.{tags.OWNER}").lower() == tags.RELEASED
    }
    return {**inventory.not_adopted, **released}


@dataclass(frozen=True, slots=True)
class _Pool:
    """A pool in a draft: where it is, its fields, and what its template lacks."""

    path: Path
    fields: Fields
    missing: list[str]


def _add_pools(
    draft: Draft,
    inventory: Inventory,
    scale_set: Source,
    vms: Sequence[VmTemplate],
    found: Sequence[VmTemplate],
) -> list[_Pool]:
    profile, groups = template_of_profile(inventory), divide(vms)
    pools: list[_Pool] = []
    for name, group in groups.items():
        typical = most_typical(group) or profile or most_typical(found) or next(iter(found), None)
        if typical is None:
            raise _no_template(inventory, None, has_size=False)
        above: Path = ("spec", "pools", len(pools)) if name else ("spec",)
        # The sizes and the Spot mix of the scale set cannot be divided among pools.
        shared = (Source.of({}), None) if name else (scale_set, profile)
        fields = present(name=name) | describe_pool(draft, above, group, typical, *shared)
        if not typical.is_complete or "sizes" not in fields:
            raise _no_template(inventory, typical, has_size="sizes" in fields)
        if name:
            draft.comments.append((above, f"VMs: {some([one.name for one in group])}"))
        # A spec with other names than the recorded ones would be refused.
        vm, _, host = text(inventory.scale_set, f"tags.{tags.NAMING}").partition(" ")
        fields["template"] |= present(naming=present(vm=vm, host=host))
        missing = add_remarks(draft, above, inventory, typical, group)
        pools.append(_Pool(above, fields if name else draft.spec, missing))
        draft.spec.update({"pools": [pool.fields for pool in pools]} if name else fields)
    if share_sizes(groups.values()):
        draft.warnings.append(
            "Adopted VMs are assigned to pools by their size, and these pools share one. "
            f"After the adoption, check the tag {tags.POOL} of each VM, and correct it if needed"
        )
    return pools


def _add_rest(draft: Draft, scale_set: Source, pools: Sequence[_Pool]) -> None:
    """Report what no part of the spec has taken from the scale set, and keep incomplete pools from creating VMs."""
    remarks = remarks_on(scale_set, "azure")
    for field, words in sentences(dict.fromkeys(remarks, ())):
        draft.remarks.append((("spec", field), f"Scale set: {words[0].lower()}{words[1:]}"))
    of_all = [remark.missing for remark in remarks if remark.missing]
    for pool in pools:
        add_missing(draft, pool.path, pool.fields, (*pool.missing, *of_all))


def _no_template(
    inventory: Inventory, model: VmTemplate | None, *, has_size: bool
) -> CannotImportError:
    name = inventory.migrate_from.rpartition("/")[2] or inventory.ref.name
    if not inventory.file:
        return UnsuitableError(
            f"the scale set {name} has neither a VM profile nor a VM that was created from an image",
            f"write its spec with {suggest('init')}, and list its VMs in spec.adopt",
        )
    fields = model.fields if model else {}
    known = {"size": has_size, "image": "image" in fields, "subnet": at(fields, "network.subnet")}
    *first, last = (part for part, is_known in known.items() if not is_known)
    lacking = f"{', '.join(first)} and {last}" if first else last
    whose = "for a migration from" if inventory.migrate_from else "of the VMs of"
    return _incomplete(inventory, f"the {lacking} {whose} {name}", model.unknown if model else {})


def _tags(draft: Draft, resources: Sequence[Resource], inventory: Inventory) -> Fields:
    """Return the tags that all resources have."""
    place = ("spec", "tags")
    found: defaultdict[str, dict[str, str]] = defaultdict(dict)
    spelling: dict[str, str] = {}
    unknown: list[Unknown] = []
    for one in resources:
        source = Source.of(one)
        for name, value in mapping({"tags": source.whole("tags")}, "tags").items():
            if value is not None and not name.lower().startswith(_NOT_OF_USERS):
                found[spelling.setdefault(name.lower(), name)][text(one, "name")] = str(value)
        unknown += source.account.unknown.values()
    common = {
        name: next(iter(values.values()))
        for name, values in found.items()
        if len(values) == len(resources) and len(set(values.values())) == 1
    }
    if unknown:
        words = f"Tags are unknown and left out; give them with `{set_options(unknown)}`"
        draft.remarks.append((place, words))
    if others := ", ".join(quoted(name) for name in found if name not in common):
        words = f"VMs differ in these tags, which they keep and new VMs do not get: {others}"
        draft.remarks.append((place, words))
    for name in [name for name, value in common.items() if is_secret([name], value, inventory.secrets)]:  # fmt: skip
        del common[name]
        draft.remarks.append((place, f"The tag {quoted(name)} looks like a secret and is left out"))
    return common


def _not_adopted(unmanaged: dict[str, str]) -> Iterator[str]:
    for why in dict.fromkeys(unmanaged.values()):
        names = sorted(name for name, one in unmanaged.items() if one == why)
        yield f"Not adopted and not counted in `replicas`: {some(names)}, because {why}"


def _other_fleet(inventory: Inventory) -> Iterator[str]:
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
