"""Rules for the IP configurations of NICs and the frontends of load balancers. The codes are from memory."""

from __future__ import annotations

from ipaddress import ip_address
from typing import TYPE_CHECKING

from providers.documents import mapping_in
from providers.emulator.http.errors import ArmError
from providers.emulator.http.resource_rules import changed_children
from providers.emulator.network.addresses import holder_of, is_usable, subnet_prefixes
from providers.emulator.network.nics import configurations_of
from providers.emulator.network.references import is_implied

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.http.emulator import Emulator


def check_nic(
    _emulator: Emulator, document: Mapping[str, object], _before: Mapping[str, object]
) -> None:
    """Raise ``ArmError`` (400) unless a NIC has IP configurations, at most one of them primary."""
    configurations = changed_children(document, {}, "ipConfigurations")
    if not configurations:
        text = f"Network interface {document['id']} must have one or more IP configurations."
        raise ArmError(400, "NetworkInterfaceMustHaveAtLeastOneIpConfiguration", text)
    if sum(bool(properties.get("primary")) for _, properties in configurations) > 1:
        # Assumed.
        text = f"Network interface {document['id']} must have exactly one primary IP configuration."
        raise ArmError(400, "NetworkInterfaceMustHaveOnePrimaryIpConfiguration", text)


def check_configurations(
    emulator: Emulator, document: Mapping[str, object], before: Mapping[str, object]
) -> None:
    """Raise ``ArmError`` (400) if a new or changed configuration cannot have its private or public address."""
    former, wanted = configurations_of(before), configurations_of(document)
    for holder, properties in wanted.items():
        if properties == former.get(holder):
            continue
        others = {other: inner for other, inner in wanted.items() if other != holder}
        if _static(properties):
            _check_static(emulator, holder, properties, others)
        if (
            _public(properties)
            and _public(properties).lower() != _public(former.get(holder, {})).lower()
        ):
            _check_public(emulator, document, holder, others)


def _check_static(
    emulator: Emulator,
    holder: str,
    properties: Mapping[str, object],
    others: Mapping[str, Mapping[str, object]],
) -> None:
    subnet_id, text = str(mapping_in(properties, "subnet").get("id")), _static(properties)
    try:
        address = ip_address(text)
    except ValueError as error:
        why = f"The private IP address {text} of {holder} is not formatted correctly."
        raise ArmError(400, "InvalidIPAddressFormat", why) from error
    prefixes = subnet_prefixes(emulator, subnet_id)
    listed = ", ".join(map(str, prefixes))
    if prefixes and not any(address in prefix for prefix in prefixes):
        why = f"Private static IP address {text} does not belong to the range of subnet prefix {listed}."
        raise ArmError(400, "PrivateIPAddressNotInSubnet", why)
    if prefixes and not any(is_usable(prefix, address) for prefix in prefixes):
        why = f"Private static IP address {text} falls within reserved IP range of subnet prefix {listed}."
        raise ArmError(400, "PrivateIPAddressInReservedRange", why)
    twins = (other for other, inner in others.items() if _static(inner) == text)
    user = next(twins, None) or holder_of(emulator, subnet_id, text)
    if user is not None and user.lower() != holder.lower():
        why = f"IP configuration {holder} is using the private IP address {text} which is already allocated to resource {user}."
        raise ArmError(400, "PrivateIPAddressInUse", why)


def _check_public(
    emulator: Emulator,
    document: Mapping[str, object],
    holder: str,
    others: Mapping[str, Mapping[str, object]],
) -> None:
    address_id, inside = _public(configurations_of(document)[holder]), f"{document['id']}/".lower()
    users = [
        user
        for user in emulator.network.users_of(address_id)
        if not user.lower().startswith(inside)
    ]
    users += [
        other for other, inner in others.items() if _public(inner).lower() == address_id.lower()
    ]
    if users:
        text = f"Resource {holder} is referencing public IP address {address_id} that is already allocated to resource {users[0]}."
        raise ArmError(400, "PublicIPAddressInUse", text)
    skus = [
        mapping_in(one, "sku").get("name")
        for one in (document, emulator.network.get(address_id) or {})
    ]
    if not is_implied(emulator, address_id) and all(skus) and skus.count("Basic") == 1:
        text = f"{skus[0]} sku load balancer {document['id']} cannot reference {skus[1]} sku publicIP {address_id}."
        raise ArmError(400, "PublicIPAndLBSkuDoNotMatch", text)


def _static(properties: Mapping[str, object]) -> str:
    is_static = properties.get("privateIPAllocationMethod") == "Static"
    return str(properties.get("privateIPAddress") or "") if is_static else ""


def _public(properties: Mapping[str, object]) -> str:
    return str(mapping_in(properties, "publicIPAddress").get("id") or "")
