"""Rules for the probes and rules of a load balancer. The codes and texts are from memory."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.documents import mapping_in
from providers.emulator.http.errors import ArmError
from providers.emulator.http.resource_rules import changed_children, reference_missing
from providers.simulated.world.documents import references

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.http.emulator import Emulator

_RULES = ("loadBalancingRules", "inboundNatRules")
_CHILDREN = (
    *_RULES,
    "frontendIPConfigurations",
    "backendAddressPools",
    "probes",
    "outboundRules",
    "inboundNatPools",
)


def check_balancer(
    _emulator: Emulator, document: Mapping[str, object], before: Mapping[str, object]
) -> None:
    """Raise ``ArmError`` (400) if a child is invalid, conflicts with another, or refers to a missing one."""
    children, inside = _children(document, {}), f"{document['id']}/".lower()
    existing = {child_id.lower() for child_id in children}
    for child_id, properties in children.items():
        for target in references(properties):
            if target.lower().startswith(inside) and target.lower() not in existing:
                raise reference_missing(target, child_id)
    rules = {one: inner for one, inner in children.items() if one.split("/")[-2] in _RULES}
    for child_id, properties in _children(document, before).items():
        if child_id in rules:
            _check_rule(child_id, rules)
        elif child_id.split("/")[-2] == "probes":
            _check_probe(child_id, properties)
    # Older state files can have this conflict already.
    if shared := _with_shared_snat(children) - _with_shared_snat(_children(before, {})):
        raise ArmError(
            400,
            "LoadBalancingRuleMustDisableSNATSinceSameFrontendIPConfigurationIsReferencedByOutboundRule",
            f"Load balancing rule {min(shared)} must disable SNAT since the same frontend IP configuration is "
            "referenced by an outbound rule.",
        )


def _with_shared_snat(children: Mapping[str, Mapping[str, object]]) -> set[str]:
    """Ids of the load balancing rules that do SNAT on the frontend of an outbound rule."""
    outbound = {
        target.lower()
        for child_id, properties in children.items()
        if child_id.split("/")[-2] == "outboundRules"
        for target in references(properties)
    }
    return {
        child_id
        for child_id, rule in children.items()
        if child_id.split("/")[-2] == "loadBalancingRules" and not rule.get("disableOutboundSnat")
        if str(mapping_in(rule, "frontendIPConfiguration").get("id")).lower() in outbound
    }


def _children(
    document: Mapping[str, object], before: Mapping[str, object]
) -> dict[str, Mapping[str, object]]:
    return {
        f"{document['id']}/{collection}/{name}": properties
        for collection in _CHILDREN
        for name, properties in changed_children(document, before, collection)
    }


def _check_probe(probe_id: str, probe: Mapping[str, object]) -> None:
    _check_port(probe_id, probe.get("port"), range(1, 65_536))
    is_http = probe.get("protocol") in ("Http", "Https")
    if is_http and not probe.get("requestPath"):
        text = f"Probe {probe_id} must have a request path when its protocol is Http or Https."
        raise ArmError(400, "ProbeRequestPathIsRequired", text)
    if probe.get("requestPath") and not is_http:
        text = f"Probe {probe_id} must not have a request path when its protocol is Tcp."
        raise ArmError(400, "ProbeRequestPathMustBeNull", text)


def _check_rule(rule_id: str, rules: Mapping[str, Mapping[str, object]]) -> None:
    rule = rules[rule_id]
    _check_port(rule_id, rule.get("frontendPort", 0), range(65_535))
    _check_port(rule_id, rule.get("backendPort", 0), range(65_536))
    for other_id, other in rules.items():
        if other_id == rule_id or other.get("protocol") != rule.get("protocol"):
            continue
        both = f"Load balancer rules {other_id} and {rule_id} use the same protocol {rule.get('protocol')} and"
        if _share(rule, other, "frontendIPConfiguration", "frontendPort"):
            text = f"{both} frontend port {rule['frontendPort']}, and must not reference the same frontend IP configuration."
            raise ArmError(400, "RulesUseSameFrontendPortAndProtocol", text)
        is_floating = rule.get("enableFloatingIP") or other.get("enableFloatingIP")
        if not is_floating and _share(rule, other, "backendAddressPool", "backendPort"):
            text = f"{both} backend port {rule['backendPort']} with floating IP disabled, and must not be used with the same backend address pool."
            raise ArmError(400, "RulesUseSameBackendPortProtocolAndPool", text)


def _share(
    rule: Mapping[str, object], other: Mapping[str, object], reference: str, port: str
) -> bool:
    targets = [str(mapping_in(one, reference).get("id", "")).lower() for one in (rule, other)]
    return (
        bool(targets[0] and rule.get(port))
        and targets[0] == targets[1]
        and rule[port] == other.get(port)
    )


def _check_port(child_id: str, port: object, allowed: range) -> None:
    if port not in allowed:
        text = f"Port value {port} of {child_id} is invalid. It must be between {allowed[0]} and {allowed[-1]}."
        raise ArmError(400, "PortValueIsOutOfRange", text)
