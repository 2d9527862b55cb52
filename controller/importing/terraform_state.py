"""Reads the scale sets in a Terraform state, or in the output of ``terraform show -json`` for a state or a plan."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.model.phrases import some
from controller.importing.commented_yaml import quoted
from controller.importing.file_inventory import inventories_in
from controller.importing.hcl import expression
from controller.importing.inventory import CannotImportError, at, entries, mapping, text
from controller.importing.old_sets import is_old
from controller.importing.secrets import as_secrets, under_secret_names
from controller.importing.terraform_removal import addresses_of
from controller.importing.terraform_resources import arm_resources

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from controller.importing.inventory import Inventory, Resource
    from controller.importing.terraform_plan import Plan

_Found = tuple[str, str, "Resource", list[object]]
"""The address, the type and the attributes of a resource, and those of its values that are marked as sensitive."""


def inventories_in_state(state: Resource, file: str) -> list[Inventory]:
    """Return the scale sets of a state. Raises ``CannotImportError`` if the document is no state."""
    if at(state, "version") == 4 and isinstance(at(state, "resources"), list):
        found = list(_in_state(state))
    elif at(state, "format_version") and at(state, "values"):
        found = list(_in_module(mapping(state, "values.root_module")))
    else:
        raise CannotImportError(
            f"{file} is not a Terraform state of version 4",
            "write one with `terraform state pull`, or a state or plan with `terraform show -json`",
        )
    return _inventories(found, file)


def is_plan(document: Resource) -> bool:
    """Whether a document is a plan of Terraform."""
    return any(at(document, one) is not None for one in ("planned_values", "resource_changes"))


def inventories_in_plan(plan: Plan, file: str) -> list[Inventory]:
    """Return the scale sets as they are after a plan. Raises ``CannotImportError``."""
    if at(plan.document, "errored"):
        raise CannotImportError(
            f"{file} is a plan that has failed, and may lack resources",
            "mend the errors of `terraform plan`, or import the state",
        )
    if at(plan.document, "complete") is False:
        raise CannotImportError(
            f"{file} is a plan of only some resources",
            "plan without -target, or import the state",
        )
    unplaced, found = plan.unplaced(), []
    for address, change in plan.changes.items():
        attributes = plan.attributes[address]
        marked = list(_marked(attributes, at(change, "change.after_sensitive")))
        if address not in unplaced:
            found.append((address, text(change, "type"), attributes, marked))
    plan.supplied.check_all_used()
    unknown = tuple(
        f"the place of {quoted(one)} (`{options}`)" for one, options in unplaced.items()
    )
    inventories = _inventories(found, file)
    if unknown and not inventories:
        raise CannotImportError(
            f"no scale set was found in {file}, and these values are unknown: {', '.join(unknown)}",
            "add --set, or apply the plan and import the state",
        )
    secrets, pending = as_secrets(plan.sensitive_variables()), list(plan.pending())
    return [
        replace(
            one,
            unknown=unknown,
            secrets=one.secrets | secrets,
            warnings=(*one.warnings, *_not_applied(one, plan, pending)),
        )
        for one in inventories
    ]


def _not_applied(inventory: Inventory, plan: Plan, pending: Sequence[str]) -> Iterator[str]:
    parts = addresses_of(inventory, {one: plan.attributes[one] for one in pending})
    if names := [quoted(address) for address, is_part in parts.items() if is_part]:
        yield f"The plan has not been applied: it creates or changes {some(names)}"
    if assumed := sorted({quoted(name) for address, name in plan.assumed if parts.get(address)}):
        yield (
            f"The plan has no value yet for {', '.join(assumed)}. Each is taken for the id of the one resource that it "
            "refers to. If its expression does more, such as listing another id, give the value with --set"
        )


def _inventories(found: Sequence[_Found], file: str) -> list[Inventory]:
    by_type: defaultdict[str, list[Resource]] = defaultdict(list)
    for _, kind, attributes, _ in found:
        by_type[kind].append(attributes)
    by_address = {address: attributes for address, _, attributes, _ in found}
    # Older states do not mark what the provider declares as sensitive.
    secrets = as_secrets(
        one
        for _, _, attributes, marked in found
        for one in (*marked, *under_secret_names(attributes))
    ) | as_secrets(at(one, "result") for one in by_type["random_password"])
    inventories = inventories_in(arm_resources(by_type), file)
    return [replace(_with_advice(one, by_address), secrets=secrets) for one in inventories]


def _in_state(state: Resource) -> Iterator[_Found]:
    for resource in entries(state, "resources"):
        if text(resource, "mode") != "managed":
            continue
        address = ".".join(
            filter(None, (text(resource, one) for one in ("module", "type", "name")))
        )
        for instance in entries(resource, "instances"):
            key = at(instance, "index_key")
            index = "" if key is None else f"[{expression(key)}]"
            attributes = mapping(instance, "attributes")
            marked = [
                at(attributes, _dotted(one)) for one in entries(instance, "sensitive_attributes")
            ]
            if not at(instance, "deposed"):
                yield address + index, text(resource, "type"), attributes, marked


def _dotted(steps: object) -> str:
    """Each step has the name of an attribute, or an index with its type."""
    values = (at(one, "value") for one in (steps if isinstance(steps, list) else ()))
    return ".".join(str(at(one, "value") if isinstance(one, dict) else one) for one in values)


def _marked(values: object, marks: object) -> Iterator[object]:
    """``marks`` has the form of the values, with true for a sensitive one."""
    if marks is True:
        yield values
    elif isinstance(marks, dict) and isinstance(values, dict):
        for name, mark in marks.items():
            yield from _marked(values.get(name), mark)
    elif isinstance(marks, list) and isinstance(values, list):
        for value, mark in zip(values, marks, strict=False):
            yield from _marked(value, mark)


def _in_module(module: Resource) -> Iterator[_Found]:
    for resource in entries(module, "resources"):
        if text(resource, "mode") == "managed" and not at(resource, "deposed_key"):
            values = mapping(resource, "values")
            marked = list(_marked(values, at(resource, "sensitive_values")))
            yield text(resource, "address"), text(resource, "type"), values, marked
    for child in entries(module, "child_modules"):
        yield from _in_module(child)


def _with_advice(inventory: Inventory, resources: Mapping[str, Resource]) -> Inventory:
    if is_old(inventory.scale_set):
        return inventory
    addresses = addresses_of(inventory, resources)
    names = [quoted(address) for address, is_part in addresses.items() if is_part]
    advice = (
        f"Terraform manages {some(names)}, and would undo the adoption. Remove them from its configuration, and from "
        "its state with the `removed` blocks that `import` prints or with `terraform state rm`"
    )
    return replace(inventory, warnings=(advice, *inventory.warnings), addresses=addresses)
