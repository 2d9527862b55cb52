"""Rules for network interfaces and outbound internet access."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.spec.diagnostic import Severity
from controller.spec.error_codes import Code
from controller.spec.rules.view import Finding, duplicates, pools_of, templates_of
from controller.spec.values import SLOT
from controller.spec.yaml.nodes import format_path

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.model.fleet import FleetDocument
    from controller.spec.model.network import Interface, Network
    from controller.spec.model.template import Template
    from controller.spec.yaml.nodes import Path

_PLATFORM = (
    "Azure's error: OutboundConnectivityNotEnabledOnVM. No outbound connectivity configured for "
    "virtual machine."
)
_WAYS = (
    "set `outbound` to `natGateway` (on the subnet), `loadBalancer` (a backend pool), `publicIp` "
    "(an address for each VM) or `userDefinedRoute` (a firewall)"
)


def findings(document: FleetDocument) -> Iterator[Finding]:
    """Yield the findings for the network interfaces of each template."""
    for path, template in templates_of(document):
        place = (*path, "network")
        yield from _subnet(place, template.network)
        yield from _subnets(document, place, template)
        yield from _outbound(place, template.network)
        yield from _interface(place, template.network)
        yield from _nat_rules(document, place, template.network)
        for index, nic in enumerate(template.nics):
            yield from _interface((*path, "nics", index), nic)
            yield from _nat_rules(document, (*path, "nics", index), nic)
        for index, name in duplicates(nic.name for nic in template.nics):
            yield Finding(
                Code.DUPLICATE_ENTRY,
                (*path, "nics", index, "name"),
                f"duplicate interface name `{name}`",
                "give each interface a unique name",
            )


def _subnet(path: Path, network: Network) -> Iterator[Finding]:
    if network.subnet is None and network.subnets is None:
        yield Finding(
            Code.MISSING_FIELD,
            (*path, "subnet"),
            f"missing required field `subnet` in `{format_path(path)}`",
            "add `subnet:`",
            also=((*path, "subnets"),),
        )
    elif network.subnet and network.subnets:
        yield Finding(
            Code.FIELDS_EXCLUDE,
            (*path, "subnets"),
            "`subnets` cannot be combined with `subnet`",
            "make that subnet the first of the list and remove `subnet`; if it is inherited, write `subnet: null`",
            at_key=True,
        )


def _subnets(document: FleetDocument, place: Path, template: Template) -> Iterator[Finding]:
    path, subnets = (*place, "subnets"), template.network.subnets or ()
    if len(subnets) < 2:
        return
    for index, _ in duplicates(subnets):
        words = "duplicate entry in `subnets`"
        yield Finding(Code.DUPLICATE_ENTRY, (*path, index), words, "remove one of the entries")
    networks = [one.lower().rpartition("/subnets/")[0] for one in subnets]
    for index in (index for index, one in enumerate(networks) if one != networks[0]):
        words = "this subnet is in another virtual network than the first one"
        yield Finding(Code.RESOURCE_ID, (*path, index), words, "use subnets of one virtual network")
    identity = document.spec.identity
    others = {
        "`address` in `identity.keep`": identity is not None and "address" in identity.keep,
        "`networkProfile` in `overlay`": "networkProfile" in template.overlay,
    }
    for other in (name for name, is_given in others.items() if is_given):
        words = f"several `subnets` cannot be combined with {other}"
        yield Finding(Code.FIELDS_EXCLUDE, path, words, "use one subnet", at_key=True)


def _outbound(path: Path, network: Network) -> Iterator[Finding]:
    pools = bool(network.load_balancer_backend_pools)
    if network.outbound is None and not pools and network.public_ip is None:
        yield Finding(
            Code.NETWORK_OUTBOUND,
            path,
            "outbound internet access is not configured, and Flexible orchestration provides no "
            "default",
            _WAYS,
            (_PLATFORM,),
            severity=Severity.WARNING,
            at_key=True,
        )
    missing = {"loadBalancer": not pools, "publicIp": network.public_ip is None}
    needed = {"loadBalancer": "loadBalancerBackendPools", "publicIp": "publicIp"}
    if network.outbound is not None and missing.get(network.outbound, False):
        field = needed[network.outbound]
        yield Finding(
            Code.NETWORK_OUTBOUND,
            (*path, "outbound"),
            f"`outbound: {network.outbound}` requires `{field}`",
            f"add `{field}`, or use another value for `outbound`",
            (_PLATFORM,),
            also=((*path, field),),
        )


def _interface(path: Path, interface: Interface) -> Iterator[Finding]:
    lists = {
        "loadBalancerBackendPools": interface.load_balancer_backend_pools,
        "applicationGatewayBackendPools": interface.application_gateway_backend_pools,
        "applicationSecurityGroups": interface.application_security_groups,
        "dnsServers": interface.dns_servers,
    }
    for name, values in lists.items():
        for index, _value in duplicates(values):
            yield Finding(
                Code.DUPLICATE_ENTRY,
                (*path, name, index),
                f"duplicate entry in `{name}`",
                "remove one of the entries",
            )


def _nat_rules(document: FleetDocument, path: Path, interface: Interface) -> Iterator[Finding]:
    identity, place = document.spec.identity, (*path, "inboundNatRules")
    if interface.inbound_nat_rules and not (identity and "address" in identity.keep):
        yield Finding(
            Code.NO_EFFECT_YET,
            place,
            "`inboundNatRules` is not possible here: Azure does not support it for interfaces that are "
            "created with the VM",
            "create the rule for a backend pool, and list that pool; each VM then gets a port. "
            "Or use `identity`, whose slots keep their interfaces",
            severity=Severity.WARNING,
            at_key=True,
        )
        return
    for index, rule in enumerate(interface.inbound_nat_rules):
        if SLOT not in rule and sum(one.replicas for one in pools_of(document)) > 1:
            yield Finding(
                Code.NO_EFFECT_YET,
                (*place, index),
                "a NAT rule can have only one interface, so only the first slot gets this one",
                f"create a rule for each slot, and write `{SLOT}` in its name",
                severity=Severity.WARNING,
            )
