"""Rules for the rules of a network security group. The codes are from memory."""

from __future__ import annotations

import re
from ipaddress import ip_network
from typing import TYPE_CHECKING

from providers.emulator.http.errors import ArmError
from providers.emulator.http.resource_rules import changed_children

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.http.emulator import Emulator

_PORTS = re.compile(r"\s*([0-9]{1,5})(?:\s*-\s*([0-9]{1,5}))?\s*")
_SERVICE_TAG = re.compile(r"[A-Za-z][\w.]*")


def check_security_group(
    _emulator: Emulator, document: Mapping[str, object], before: Mapping[str, object]
) -> None:
    """Raise ``ArmError`` (400) if a new or changed rule is invalid or conflicts with another."""
    rules = changed_children(document, {}, "securityRules")
    for name, rule in changed_children(document, before, "securityRules"):
        rule_id = f"{document['id']}/securityRules/{name}"
        _check_rule(rule_id, rule)
        for other, properties in rules:
            if other != name and all(
                rule[key] == properties.get(key) for key in ("priority", "direction")
            ):
                raise ArmError(
                    400,
                    "SecurityRuleConflict",
                    f"Security rule {other} conflicts with rule {name}. Rules cannot have the same Priority and "
                    "Direction. To learn more, see aka.ms/nsgrules.",
                )


def _check_rule(rule_id: str, rule: Mapping[str, object]) -> None:
    if rule.get("priority") not in range(100, 4097):
        text = f"Security rule has invalid Priority. Value provided: {rule.get('priority')} Allowed range 100-4096."
        raise ArmError(400, "SecurityRuleInvalidPriority", text)
    for name in ("access", "direction", "protocol"):
        if not rule.get(name):
            raise _missing(rule_id, name)
    for side in ("source", "destination"):
        ports = _values(rule, f"{side}PortRange", f"{side}PortRanges")
        addresses = _values(rule, f"{side}AddressPrefix", f"{side}AddressPrefixes")
        if not ports:
            raise _missing(rule_id, f"{side}PortRange")
        if not addresses and not rule.get(f"{side}ApplicationSecurityGroups"):
            raise _missing(rule_id, f"{side}AddressPrefix")
        _check_values(rule_id, ports, addresses)


def _check_values(rule_id: str, ports: list[str], addresses: list[str]) -> None:
    for port in ports:
        found = _PORTS.fullmatch(port)
        if port != "*" and not (found and int(found[1]) <= int(found[2] or found[1]) <= 65_535):
            raise ArmError(
                400,
                "SecurityRuleInvalidPortRange",
                f"Security rule has invalid Port range. Value provided: {port}. Value should be an integer OR integer "
                "range with '-' delimiter. Valid range 0-65535.",
            )
    for address in addresses:
        if address != "*" and not _SERVICE_TAG.fullmatch(address) and not _is_prefix(address):
            text = f"Security rule {rule_id} has invalid Address prefix. Value provided: {address}"
            raise ArmError(400, "SecurityRuleInvalidAddressPrefix", text)


def _is_prefix(text: str) -> bool:
    try:
        ip_network(text.strip(), strict=False)
    except ValueError:
        return False
    return True


def _values(rule: Mapping[str, object], single: str, several: str) -> list[str]:
    listed = rule.get(several)
    values = (rule.get(single), *(listed if isinstance(listed, list) else ()))
    return [str(one) for one in values if one not in (None, "")]


def _missing(rule_id: str, name: str) -> ArmError:
    text = f"Required security rule parameters are missing for security rule with Id: {rule_id}. Security rule must specify {name}."
    return ArmError(400, "SecurityRuleParametersMissing", text)
