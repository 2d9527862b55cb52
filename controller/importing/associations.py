"""Converts the resources that are associated with a scale set or its VMs: data collection rules and backups."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING

from controller.core.model.phrases import some
from controller.importing.commented_yaml import quoted
from controller.importing.inventory import RULE_ASSOCIATIONS, at, text
from controller.importing.supplied_values import set_options
from providers.arm_templates.values import Unknown
from providers.companions import POLICIES, is_id_of, parent_of

if TYPE_CHECKING:
    from collections.abc import Collection

    from controller.importing.inventory import Inventory, Resource
    from controller.importing.valid_spec import Draft

type _Owners = defaultdict[str, set[str]]
"""The ids of the resources that use a rule or policy, in lower case, by its id."""

_RULES, _BACKUP = ("spec", "dataCollectionRules"), ("spec", "backup")
_NOT_READ = (
    "Azure was asked only for data collection rules, and for backups in the vaults that this identity may read. "
    "New VMs get no other association, such as an alert, a shutdown schedule or a maintenance configuration"
)


def add_associations(draft: Draft, inventory: Inventory) -> None:
    """Add the data collection rules and the backup that all VMs have, and report all other associations."""
    rules: _Owners = defaultdict(set)
    policies: _Owners = defaultdict(set)
    spelling: dict[str, str] = {}
    others: defaultdict[str, list[str]] = defaultdict(list)
    declared = inventory.declared.associated if inventory.declared else ()
    # Azure has shown the rules itself.
    more = [one for one in declared if not at(one, "properties.dataCollectionRuleId")]
    for resource in (*inventory.associated, *more):
        owner, is_of_rule, _ = text(resource, "id").lower().partition(RULE_ASSOCIATIONS.lower())
        rule = at(resource, "properties.dataCollectionRuleId") if is_of_rule else None
        vm, policy = _backup_in(resource)
        if isinstance(rule, str) and rule:
            rules[spelling.setdefault(rule.lower(), rule)].add(owner)
        elif isinstance(rule, Unknown):
            words = f"The id of a data collection rule is unknown, so new VMs send it no logs; give it with `{set_options([rule])}`"
            draft.remarks.append((_RULES, words))
        elif is_id_of(POLICIES, policy):
            policies[spelling.setdefault(policy.lower(), policy)].add(vm.lower())
        else:
            others[text(resource, "type")].append(quoted(text(resource, "name")))
    for rule, owners in rules.items():
        _add_rule(draft, inventory, rule, owners)
    for policy, owners in policies.items():
        _add_backup(draft, inventory, policy, owners)
    for kind, names in others.items():
        draft.warnings.append(
            f"Not imported: the resources of the type {quoted(kind)} that refer to the scale set or its VMs "
            f"({some(list(dict.fromkeys(names)))}). Check whether new VMs need them"
        )
    if not inventory.file:
        draft.remarks.append((("spec",), _NOT_READ))


def _backup_in(resource: Resource) -> tuple[str, str]:
    """Return the VM and the policy of a protected item, which has the names of ARM or of Terraform."""
    model = at(resource, "properties")
    return (
        text(model, "sourceResourceId") or text(model, "source_vm_id"),
        text(model, "policyId") or text(model, "backup_policy_id"),
    )


def _add_rule(draft: Draft, inventory: Inventory, rule: str, owners: Collection[str]) -> None:
    name = f"the data collection rule {quoted(rule.rpartition('/')[2])}"
    if inventory.ref.id.lower() in owners:
        words = (
            f"The scale set is associated with {name}. Evenkeel also associates each new VM with it"
        )
        draft.remarks.append((_RULES, words))
    elif lacking := _vms_outside(inventory, owners):
        words = f"New VMs send no logs to {name}, which is left out because it is not that of {some(lacking)}"
        draft.remarks.append((_RULES, words))
        return
    draft.spec.setdefault("dataCollectionRules", []).append(rule)


def _add_backup(draft: Draft, inventory: Inventory, policy: str, owners: Collection[str]) -> None:
    backup = {"vault": parent_of(policy), "policy": policy.rpartition("/")[2]}
    if lacking := _vms_outside(inventory, owners):
        words = (
            f"New VMs are not backed up with the policy {quoted(backup['policy'])}, because it is not that of "
            f"{some(lacking)}. To use it, add `backup` with this policy and the vault {quoted(backup['vault'])}"
        )
    else:
        # Azure comes first. A file can be outdated.
        draft.spec.setdefault("backup", backup)
        words = "New VMs are backed up with all their disks, for which Evenkeel needs a role on the vault. The backups of existing VMs stay as they are"
    draft.remarks.append((_BACKUP, words))


def _vms_outside(inventory: Inventory, ids: Collection[str]) -> list[str]:
    return [text(vm, "name") for vm in inventory.vms if text(vm, "id").lower() not in ids]
