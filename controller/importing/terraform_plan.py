"""Reads the resources of a Terraform plan as they will be. What the plan does not know yet becomes ``Unknown``.

The plan lacks the id of each resource that is to be created, and so all links between them. An id follows from its
names, and the plan's copy of the configuration says to which resource an argument refers.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cached_property
from typing import TYPE_CHECKING, Any

from controller.importing import hcl
from controller.importing.inventory import (
    AVAILABILITY_SETS,
    RULE_ASSOCIATIONS,
    SETS,
    VMS,
    CannotImportError,
    at,
    entries,
    mapping,
    text,
)
from controller.importing.supplied_values import set_options
from controller.importing.terraform_removal import INSTANCE_KEY
from providers.arm_templates.values import Unknown

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.importing.inventory import Resource
    from controller.importing.supplied_values import SuppliedValues

_GROUP = "/subscriptions/{subscription}/resourceGroups/{resource_group_name}/providers/"
_NETWORK = f"{_GROUP}Microsoft.Network"
_IDS = {
    "virtual_machine_scale_set": f"{_GROUP}{SETS}/{{name}}",
    "virtual_machine_scale_set_extension": "{virtual_machine_scale_set_id}/extensions/{name}",
    "virtual_machine": f"{_GROUP}{VMS}/{{name}}",
    "virtual_machine_extension": "{virtual_machine_id}/extensions/{name}",
    "availability_set": f"{_GROUP}{AVAILABILITY_SETS}/{{name}}",
    "managed_disk": _GROUP + "Microsoft.Compute/disks/{name}",
    "disk_encryption_set": _GROUP + "Microsoft.Compute/diskEncryptionSets/{name}",
    "proximity_placement_group": _GROUP + "Microsoft.Compute/proximityPlacementGroups/{name}",
    "network_interface": _NETWORK + "/networkInterfaces/{name}",
    "subnet": _NETWORK + "/virtualNetworks/{virtual_network_name}/subnets/{name}",
    "public_ip": _NETWORK + "/publicIPAddresses/{name}",
    "nat_gateway": _NETWORK + "/natGateways/{name}",
    "network_security_group": _NETWORK + "/networkSecurityGroups/{name}",
    "application_security_group": _NETWORK + "/applicationSecurityGroups/{name}",
    "lb": _NETWORK + "/loadBalancers/{name}",
    "lb_backend_address_pool": "{loadbalancer_id}/backendAddressPools/{name}",
    "user_assigned_identity": _GROUP + "Microsoft.ManagedIdentity/userAssignedIdentities/{name}",
    "monitor_data_collection_rule": _GROUP + "Microsoft.Insights/dataCollectionRules/{name}",
    "monitor_data_collection_rule_association": "{target_resource_id}"
    + RULE_ASSOCIATIONS
    + "/{name}",
    "monitor_autoscale_setting": _GROUP + "Microsoft.Insights/autoscalesettings/{name}",
}
"""The form of the id, by the type of the resource without its provider and its operating system."""
_KINDS_OF_ARGUMENTS = {
    "public_ip_address": "public_ip",
    "loadbalancer": "lb",
    "backend_address_pool": "lb_backend_address_pool",
    "load_balancer_backend_address_pool": "lb_backend_address_pool",
    "identity": "user_assigned_identity",
    "data_collection_rule": "monitor_data_collection_rule",
    "target_resource": "virtual_machine virtual_machine_scale_set",
}
"""The types to which an argument ``NAME_id`` refers, unless ``NAME`` is the type."""
_LINK = re.compile(
    r"(?:virtual_machine(?:_scale_set)?|availability_set|network_interface|target_resource|source_vm)_id"
)
"""Arguments that say to which set, VM or interface a resource belongs."""
_LATE_DEFAULTS = {"disable_password_authentication": True}
"""Defaults of the provider that differ from Azure's, and that it applies only when it creates the resource."""
_BLOCKS = re.compile(
    r".+\.public_ip_address|(?:.+\.)?(?:extension|data_disk|network_interface|ip_configuration|identity|plan|secret"
    r"|admin_ssh_key|boot_diagnostics|additional_capabilities|diff_disk_settings|gallery_application|priority_mix)"
)
"""Paths of blocks that are unknown if they are dynamic, although the plan's copy of the configuration lacks them."""
_PREFIX = re.compile(r"azurerm_(?:linux_|windows_|orchestrated_)?")
_CALL = re.compile(rf"module\.([\w-]+)(?:{INSTANCE_KEY})?")
_OUTPUT = re.compile(rf"({_CALL.pattern})\.([\w-]+)")
_OWN_KEY = frozenset({"count.index", "each.key"})


@dataclass(frozen=True)
class Plan:
    """The output of ``terraform show -json`` for a plan. ``subscription`` may be empty.

    While ``attributes`` are read, ``assumed`` gets the address and the argument of each value that a reference gave.
    """

    document: Resource
    subscription: str
    supplied: SuppliedValues
    assumed: set[tuple[str, str]] = field(default_factory=set)

    @cached_property
    def changes(self) -> dict[str, Resource]:
        """The entries of the resources that will exist, by their addresses."""
        return {
            text(one, "address"): one
            for one in entries(self.document, "resource_changes")
            if text(one, "mode") == "managed" and not at(one, "deposed") and _values(one)
        }

    def pending(self) -> Iterator[str]:
        """Yield the addresses of the resources that the plan creates or changes."""
        for address, one in self.changes.items():
            if {"create", "update"} & set(map(str, entries(one, "change.actions"))):
                yield address

    @cached_property
    def attributes(self) -> dict[str, Resource]:
        """The attributes of these resources. Raises ``CannotImportError``."""
        return {
            address: self._merged(_values(one), at(one, "change.after_unknown"), one, ())
            for address, one in self.changes.items()
        }

    def unplaced(self) -> dict[str, str]:
        """Return the resources that may be a part of any set, with the options that would say of which."""
        found = {}
        for address, attributes in self.attributes.items():
            has_id = _kind(self.changes[address]) in _IDS
            links = [
                value
                for name, value in attributes.items()
                if isinstance(value, Unknown)
                and (_LINK.fullmatch(name) or (has_id and name in {"name", "resource_group_name"}))
            ]
            if links:
                found[address] = set_options(links)
        return found

    def sensitive_variables(self) -> Iterator[object]:
        """Yield the values of the variables that are declared as sensitive."""
        declared = mapping(self.document, "configuration.root_module.variables")
        for name, variable in mapping(self.document, "variables").items():
            if at(declared.get(name), "sensitive"):
                yield at(variable, "value")

    def _merged(self, value: Any, marks: object, change: Resource, path: tuple[str, ...]) -> Any:
        if marks is True and path:
            return self._not_yet_known(change, path)
        if isinstance(marks, Mapping) and isinstance(value, Mapping):
            return {
                name: self._merged(value.get(name), marks.get(name), change, (*path, name))
                for name in {**value, **marks}
                if name in value or marks[name] is True
            }
        if isinstance(marks, list) and isinstance(value, list):
            return [
                self._merged(one, at(marks, str(index)), change, (*path, str(index)))
                for index, one in enumerate(value)
            ]
        return value

    def _not_yet_known(self, change: Resource, path: tuple[str, ...]) -> object:
        """Return what ``--set`` or a reference gives, or else ``Unknown``."""
        if path == ("id",):
            return self._id(change)
        block, name = self._written_block(change, path[:-1]), path[-1]
        # What the configuration does not set is left to Azure, as in a template.
        if block and name not in block and not _BLOCKS.fullmatch(".".join(path)):
            return _LATE_DEFAULTS.get(name)
        label = ".".join((text(change, "address"), *path))
        given = self.supplied.find(label, "string" if name.endswith("settings") else "")
        if given is not None:
            return given
        if found := self._referred_to(change, name, block.get(name)):
            self.assumed.add((text(change, "address"), name))
        return found or Unknown((label,))

    def _written_block(self, change: Resource, path: tuple[str, ...]) -> Resource:
        """Return the expressions of the block at a path of the values; empty if it is not certain which block that is."""
        if len(path) % 2:
            return {}
        block, values = mapping(self._configuration(change), "expressions"), _values(change)
        for kind, index in zip(path[::2], path[1::2], strict=True):
            count = len(entries(block, kind))
            # Dynamic blocks shift the others, and Terraform sorts extensions.
            if count != len(entries(values, kind)) or (kind == "extension" and count > 1):
                return {}
            block, values = mapping(block, f"{kind}.{index}"), mapping(values, f"{kind}.{index}")
        return block

    def _referred_to(
        self, change: Resource, argument: str, expression: object
    ) -> str | list[str] | None:
        """Return the id of the resource that an argument refers to; in a list if the argument is one."""
        name, _, ending = argument.rpartition("_")
        if ending not in {"id", "ids"}:
            return None
        target = self._target(expression, text(change, "module_address"), change)
        # With a resource of another type, the expression does more than name its id.
        fits = _kind(target) in _KINDS_OF_ARGUMENTS.get(name, name).split()
        found = self._id(target) if fits else None
        return [found] if found and ending == "ids" else found

    def _id(self, change: Resource) -> str | None:
        values, form = _values(change), _IDS.get(_kind(change), "")
        if text(values, "id") or not form:
            return text(values, "id") or None
        parts = {}
        for name in re.findall(r"\{(\w+)\}", form):
            is_scope = name == "subscription"
            part = self._subscription(change) if is_scope else text(values, name)
            parts[name] = part or self._not_yet_known(change, (name,))
        is_known = all(isinstance(part, str) for part in parts.values())
        return form.format_map(parts) if is_known else None

    def _subscription(self, change: Resource) -> str:
        key = text(self._configuration(change), "provider_config_key")
        providers = mapping(self.document, "configuration.provider_config")
        setting = at(providers.get(key), "expressions.subscription_id")
        variable = text(setting, "references.0").removeprefix("var.")
        existing = {
            text(one, "change.before.id").removeprefix("/subscriptions/").partition("/")[0]
            for one in self.changes.values()
        } - {""}
        found = (
            text(setting, "constant_value")
            or text(self.document, f"variables.{variable}.value")
            or self.subscription
            or (existing.pop() if len(existing) == 1 else "")
        )
        if not found:
            raise CannotImportError(
                f"the plan does not show in which subscription {text(change, 'address')} will be",
                "add --subscription",
            )
        return found

    def _module(self, address: str) -> Resource:
        """Return the call of a module, with its arguments in ``expressions`` and its content in ``module``."""
        call: Resource = {"module": mapping(self.document, "configuration.root_module")}
        for name in _CALL.findall(address):
            call = mapping(call, f"module.module_calls.{name}")
        return call

    def _configuration(self, change: Resource) -> Resource:
        blocks = entries(self._module(text(change, "module_address")), "module.resources")
        address = f"{text(change, 'type')}.{text(change, 'name')}"
        return next((one for one in blocks if text(one, "address") == address), {})

    def _target(self, expression: object, module: str, owner: Resource) -> Resource:
        """Return the instance to which an expression of ``owner`` refers; empty unless there is exactly one."""
        listed = [str(one) for one in entries(expression, "references")]
        named = [one for one in listed if one not in _OWN_KEY]
        # Terraform lists each reference with all its shorter forms, the longest first.
        if not named or not all(_is_within(named[0], one) for one in named):
            return {}
        reference, prefix = named[0].removesuffix(".id"), f"{module}." if module else ""
        if reference.startswith("var.") and (calls := list(_CALL.finditer(module))):
            given = mapping(self._module(module), "expressions").get(reference.removeprefix("var."))
            return self._target(given, module[: max(calls[-1].start() - 1, 0)], {})
        if output := _OUTPUT.fullmatch(reference):
            inner = prefix + output[1]
            value = at(self._module(inner), f"module.outputs.{output[3]}.expression")
            return self._target(value, inner, {})
        address = prefix + reference
        if address in self.changes or _OWN_KEY.isdisjoint(listed):
            return self.changes.get(address, {})
        # If the counts differ, the index is probably computed, as in `floor(count.index / 2)`.
        own_count = self._counts[_without_index(text(owner, "address"))]
        if "count.index" in listed and self._counts[address] != own_count:
            return {}
        return self.changes.get(f"{address}[{hcl.expression(at(owner, 'index'))}]", {})

    @cached_property
    def _counts(self) -> Counter[str]:
        addresses = {text(one, "address") for one in entries(self.document, "resource_changes")}
        return Counter(map(_without_index, addresses))


def _without_index(address: str) -> str:
    return re.sub(r"\[[0-9]+\]$", "", address)


def _is_within(reference: str, shorter: str) -> bool:
    return f"{reference}.".startswith((f"{shorter}.", f"{shorter}["))


def _values(change: Resource) -> Resource:
    """A resource that Terraform forgets still exists."""
    is_forgotten = entries(change, "change.actions") == ["forget"]
    return mapping(change, "change.before" if is_forgotten else "change.after")


def _kind(change: Resource) -> str:
    return _PREFIX.sub("", text(change, "type"), count=1)
