"""Says what the VMs of a pool have and new ones do not get, and lists what new ones need in ``template.missing``."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING

from controller.core.model.phrases import some
from controller.importing.commented_yaml import quoted
from controller.importing.differences import differences, only_in
from controller.importing.left_over import NOT_IMPORTED
from controller.importing.vm_extensions import PROTECTED
from controller.importing.vm_template import template_of, template_of_profile
from controller.spec.missing import still_missing

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping, Sequence

    from controller.importing.commented_yaml import Path
    from controller.importing.inventory import Fields, Inventory
    from controller.importing.source import Remark
    from controller.importing.valid_spec import Draft
    from controller.importing.vm_template import VmTemplate

_FIRST_BOOT = frozenset({"customData", "userData"})
_CUSTOM_DATA = (
    "Azure does not return custom data. If these VMs were created with it, such as a cloud-init file, "
    "name that file in `customData` before new VMs are created"
)
_EXTENSIONS = "Only new VMs get these. Check their settings for secrets before you commit this file"
_PROTECTED = (
    f"Azure does not return protected settings: if an extension has some, add `{PROTECTED}`"
)


def add_remarks(
    draft: Draft,
    above: Path,
    inventory: Inventory,
    typical: VmTemplate,
    vms: Sequence[VmTemplate],
) -> list[str]:
    """Report on the pool at the path ``above``, whose template is that of ``typical``. Return what it lacks."""
    models = vms or [typical]
    by_owner: defaultdict[Remark, list[str]] = defaultdict(list)
    for model in models:
        for remark in model.remarks:
            by_owner[remark].append(model.name)
    remarks = {one: [] if len(names) == len(models) else names for one, names in by_owner.items()}
    # The VM profile and a file mostly repeat what the VMs show.
    said = {one.words for one in remarks} - {NOT_IMPORTED}
    profile = template_of_profile(inventory) if typical.name else None
    others = [*(profile.remarks if profile else ()), *_write_only(inventory.declared, vms)]
    remarks |= {one: [] for one in others if one.words not in said}
    # Where other VMs differ from the template, new ones are not meant to be like them.
    needed = {*typical.remarks, *others}
    missing = [one.missing for one in remarks if one in needed or one.missing in _FIRST_BOOT]
    notes = [*differences(typical, vms), *sentences(remarks)]
    if profile:
        notes += only_in(profile, typical)
    if not (inventory.is_declaration or "customData" in missing):
        notes.append(("customData", _CUSTOM_DATA))
    if "extensions" in typical.fields:
        draft.comments.append(((*above, "template", "extensions"), _EXTENSIONS))
        notes += [] if inventory.is_declaration else [("extensions", _PROTECTED)]
    draft.remarks += [((*above, "template", field), words) for field, words in notes]
    return list(filter(None, missing))


def add_missing(draft: Draft, above: Path, pool: Fields, missing: Iterable[str]) -> None:
    """Keep a pool from creating VMs until a person has added or waived what it lacks."""
    named = dict.fromkeys(missing)
    unset = still_missing(named, pool["template"])
    # An entry would not count if its field is set already, although a part of that field is missing.
    entries = [one if one in unset else f"the rest of {one}" for one in named]
    if entries:
        pool["template"] = {"missing": entries, **pool["template"]}
        words = (
            f"No VM is created or replaced while the template lacks {some([quoted(one) for one in entries])}. "
            "Add what new VMs need, and remove the other entries from `missing`"
        )
        draft.remarks.append(((*above, "template", "missing"), words))


def sentences(remarks: Mapping[Remark, Sequence[str]]) -> Iterator[tuple[str, str]]:
    """Yield a field and a sentence with the paths for equal remarks. Each has the names of its VMs, unless it is for all."""
    found: defaultdict[tuple[str, str, tuple[str, ...]], list[str]] = defaultdict(list)
    for remark, names in remarks.items():
        found[remark.field, remark.words, tuple(names)] += filter(None, [remark.path])
    for (field, words, names), paths in found.items():
        listed = ", ".join(map(quoted, paths))
        text = f"{words}: {listed}" if words == NOT_IMPORTED else f"{words} ({listed})"
        text = text if paths else words
        yield field, f"On {some(names)}: {text}" if names else text[0].upper() + text[1:]


def _write_only(declared: Inventory | None, vms: Sequence[VmTemplate]) -> Iterator[Remark]:
    """Yield what a file shows about these VMs, and Azure does not return."""
    if declared is None:
        return
    names = {one.name.lower() for one in vms}
    in_file = [template_of(vm, declared) for vm in declared.vms]
    of_these = [one for one in in_file if one.name.lower() in names] or in_file
    for model in filter(None, (*of_these, template_of_profile(declared))):
        for remark in model.remarks:
            if remark.path.lower().endswith((".customdata", ".protectedsettings")):
                yield remark
