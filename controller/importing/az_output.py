"""Reads what ``az vmss show``, ``az vm list`` and the like have printed, as the ARM documents that az was given.

az lifts the content of ``properties`` into its parent and adds some names of its own. Older versions also print
null for each property that is not set.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from controller.core.model.phrases import some
from controller.importing.commented_yaml import quoted
from controller.importing.file_inventory import inventories_in
from controller.importing.inventory import EVICTED, CannotImportError, at, entries, present, text
from providers.arm_templates.values import UNKNOWN

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from controller.importing.inventory import Fields, Inventory, Resource
    from controller.importing.supplied_values import SuppliedValues

_OUTSIDE = frozenset(
    "etag extendedLocation id identity location managedBy name placement plan properties resources sku tags type zones".split()  # noqa: SIM905 -- one line instead of 14
)
"""What a resource has beside its ``properties``."""
_WITH_PROPERTIES = frozenset(
    """extensions frontendipconfigurations ipconfigurations loadbalancingrules networkinterfaceconfigurations
    networkinterfaces outboundrules publicipaddressconfiguration resources subnets""".split()  # noqa: SIM905 -- two lines instead of ten
)
"""The names below which objects have ``properties`` of their own."""
_OF_USERS = frozenset({"tags", "settings", "protectedSettings"})
_OF_AZ = frozenset(
    "additionalProperties fqdns macAddresses powerState privateIps publicIps resourceGroup".split()  # noqa: SIM905 -- one line instead of 7
)
_EXTENSION_TYPES = ("typePropertiesType", "virtualMachineExtensionType", "type1")
_BETWEEN_FILES = " \t\r\n\N{BYTE ORDER MARK}"


def inventories_in_output(
    saved: Mapping[str, bytes], file: str, supplied: SuppliedValues
) -> list[Inventory]:
    """Return the sets in files, which are given by name. Raises ``CannotImportError``."""
    printed = [one for name, content in saved.items() for one in _printed(content, name)]
    by_id: dict[str, Resource] = {}
    for resource in map(_resource, printed):
        # Extensions are resources of their own, unless only their ids are listed.
        for one in (resource, *entries(resource, "resources")):
            key = text(one, "id").lower()
            if key and (at(one, "properties") or key not in by_id):
                by_id[key] = {"type": _type_in(text(one, "id")), **one}
    evicted = {text(one, "id") for one in printed if _is_evicted(one)}
    read = [one for one in by_id.values() if at(one, "properties")]
    found = [
        _with_extensions(_with_interfaces(one, supplied), by_id)
        for one in inventories_in(read, file)
    ]
    supplied.check_all_used()
    return [replace(one, not_adopted=dict.fromkeys(_named(one, evicted), EVICTED)) for one in found]


def _printed(content: bytes, file: str) -> Iterator[Resource]:
    """Yield the resources in the output of one or more commands."""
    try:
        rest = content.decode(json.detect_encoding(content)).strip()
        documents: list[Any] = []
        while rest or not documents:
            document, end = json.JSONDecoder(parse_constant=str).raw_decode(rest)
            documents.append(document)
            rest = rest[end:].lstrip(_BETWEEN_FILES)
    except ValueError as error:
        raise CannotImportError(
            f"{file} is not JSON: {error}", "save the output of az with --output json"
        ) from error
    for document in documents:
        for one in document if isinstance(document, list) else [document]:
            if not _type_in(text(one, "id")):
                raise CannotImportError(
                    f"{file} has an entry that is not a resource with its id",
                    "save the whole output of `az vmss show` or `az vm list`, without --query",
                )
            yield one


def _type_in(arm_id: str) -> str:
    _, found, below = arm_id.rpartition("/providers/")
    namespace, *parts = below.split("/")
    return "/".join((namespace, *parts[::2])) if found and parts else ""


def _resource(printed: Resource) -> Fields:
    found = _restored(printed)
    outside = {name: one for name, one in found.items() if name in _OUTSIDE}
    inside = {name: one for name, one in found.items() if name not in _OUTSIDE}
    # `type` means both the type of the resource and that of an extension.
    kinds = [inside.pop(name, None) for name in _EXTENSION_TYPES]
    if "/" not in text(outside, "type"):
        kinds.append(outside.pop("type", None))
    inside |= present(type=next(filter(None, kinds), None))
    return outside | present(properties=inside)


def _restored(value: Any, name: str = "") -> Any:
    if name in _OF_USERS:
        return value
    if isinstance(value, list):
        return [_restored(one, name) for one in value]
    if not isinstance(value, Mapping):
        return value
    if name.lower() in _WITH_PROPERTIES:
        return _resource(value)
    return {
        key: _restored(one, key)
        for key, one in value.items()
        if one is not None and key not in _OF_AZ
    }


def _is_evicted(printed: Resource) -> bool:
    is_spot = text(printed, "priority").lower() in {"spot", "low"}
    return is_spot and text(printed, "powerState").lower().startswith("vm deallocat")


def _named(inventory: Inventory, ids: set[str]) -> list[str]:
    return [text(vm, "name") for vm in inventory.vms if text(vm, "id") in ids]


def _with_interfaces(inventory: Inventory, supplied: SuppliedValues) -> Inventory:
    """Interfaces that the files lack are taken to be those of the VM profile. Without one, their settings are unknown."""
    lacking = {
        text(nic, "id"): text(vm, "id")
        for vm in inventory.vms
        for nic in entries(vm, "properties.networkProfile.networkInterfaces")
        if not inventory.find(nic)
    }
    if not lacking:
        return inventory
    inventory = _with_unknown(inventory, lacking, "az network nic list")
    if network := at(inventory.scale_set, "properties.virtualMachineProfile.networkProfile"):
        vms = (
            {**vm, "properties": {**vm["properties"], "networkProfile": network}}
            if text(vm, "id") in lacking.values()
            else vm
            for vm in inventory.vms
        )
        return replace(inventory, vms=tuple(vms))
    subnet, group, pool = (
        {"id": supplied.complete(UNKNOWN, name)}
        for name in ("subnet", "networkSecurityGroup", "loadBalancerBackendPool")
    )
    address = {"properties": {"subnet": subnet, "loadBalancerBackendAddressPools": [pool]}}
    nic = {"properties": {"networkSecurityGroup": group, "ipConfigurations": [address]}}
    related = {**inventory.related, **{one.lower(): nic for one in lacking}}
    return replace(inventory, related=related)


def _with_extensions(inventory: Inventory, by_id: Mapping[str, Resource]) -> Inventory:
    """Add the extensions of which only the id was printed, so that they are reported as missing."""
    profile = at(inventory.scale_set, "properties.virtualMachineProfile.extensionProfile")
    known = {text(one, "name").lower() for one in entries(profile, "extensions")}
    vms: list[Resource] = []
    lacking: list[str] = []
    for vm in inventory.vms:
        stubs = [
            one
            for one in entries(by_id[text(vm, "id").lower()], "resources")
            if not inventory.find(one) and _name(text(one, "id")).lower() not in known
        ]
        vms.append({**vm, "resources": [*vm["resources"], *stubs]})
        lacking += (text(one, "id") for one in stubs)
    return _with_unknown(replace(inventory, vms=tuple(vms)), lacking, "az vm list --show-details")


def _with_unknown(inventory: Inventory, ids: Iterable[str], command: str) -> Inventory:
    names = sorted({quoted(_name(one)) for one in ids})
    unknown = [f"{some(names)} (add the output of `{command}`)"] if names else []
    return replace(inventory, unknown=(*inventory.unknown, *unknown))


def _name(arm_id: str) -> str:
    return arm_id.rpartition("/")[2]
