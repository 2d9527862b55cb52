"""Converts the resources that are associated with a scale set or its VMs, such as data collection rules."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING

from controller.core.model.phrases import some
from controller.importing.commented_yaml import quoted
from controller.importing.inventory import RULE_ASSOCIATIONS, at, text
from controller.importing.supplied_values import set_options
from providers.arm_templates.values import Unknown

if TYPE_CHECKING:
    from controller.importing.inventory import Inventory
    from controller.importing.valid_spec import Draft

_FIELD = ("spec", "dataCollectionRules")


def add_associations(draft: Draft, inventory: Inventory) -> None:
    """Add the data collection rules that all VMs have, and report all other associations."""
    owners: defaultdict[str, set[str]] = defaultdict(set)
    spelling: dict[str, str] = {}
    others: defaultdict[str, list[str]] = defaultdict(list)
    declared = inventory.declared.associated if inventory.declared else ()
    # Azure has shown the rules itself.
    more = [one for one in declared if not at(one, "properties.dataCollectionRuleId")]
    for resource in (*inventory.associated, *more):
        owner, is_of_rule, _ = text(resource, "id").lower().partition(RULE_ASSOCIATIONS.lower())
        rule = at(resource, "properties.dataCollectionRuleId") if is_of_rule else None
        if isinstance(rule, str) and rule:
            owners[spelling.setdefault(rule.lower(), rule)].add(owner)
        elif isinstance(rule, Unknown):
            words = f"The id of a data collection rule is unknown, so new VMs send it no logs; give it with `{set_options([rule])}`"
            draft.remarks.append((_FIELD, words))
        else:
            others[text(resource, "type")].append(quoted(text(resource, "name")))
    for rule, found in owners.items():
        _add_rule(draft, inventory, rule, found)
    for kind, names in others.items():
        draft.warnings.append(
            f"Not imported: the resources of the type {quoted(kind)} that refer to the scale set or its VMs "
            f"({some(list(dict.fromkeys(names)))}). Check whether new VMs need them"
        )


def _add_rule(draft: Draft, inventory: Inventory, rule: str, owners: set[str]) -> None:
    lacking = [text(vm, "name") for vm in inventory.vms if text(vm, "id").lower() not in owners]
    name = f"the data collection rule {quoted(rule.rpartition('/')[2])}"
    if inventory.ref.id.lower() in owners:
        words = f"The scale set is associated with {name}. Evenkeel also associates each VM with it, including adopted ones"
        draft.remarks.append((_FIELD, words))
    elif lacking:
        words = f"New VMs send no logs to {name}, which is left out because it is not that of {some(lacking)}"
        draft.remarks.append((_FIELD, words))
        return
    draft.spec.setdefault("dataCollectionRules", []).append(rule)
