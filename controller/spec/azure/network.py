"""The network profile: interfaces that Azure creates and deletes together with the VM.

Such inline interfaces require a ``networkApiVersion`` and do not support inbound NAT rules; only the NICs of slots get those.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.spec.azure.properties import Properties, omit_empty, reference

if TYPE_CHECKING:
    from controller.spec.model.network import Interface, PublicIp
    from controller.spec.model.template import Template

NETWORK_API_VERSION = "2020-11-01"
"""The only version that the Compute REST API 2024-07-01 lists for inline interfaces."""


def network_profile(template: Template) -> Properties:
    """Build the network profile, with the primary interface first."""
    network = template.network
    # Only the first of several is in the document, so that adding another one changes no VM.
    subnet = network.subnets[0] if network.subnets else network.subnet
    primary = _interface(network, subnet, "{name}-nic", primary=True)
    others = [
        _interface(nic, nic.subnet, f"{{name}}-{nic.name}", primary=False) for nic in template.nics
    ]
    return {
        "networkApiVersion": NETWORK_API_VERSION,
        "networkInterfaceConfigurations": [primary, *others],
    }


def _interface(interface: Interface, subnet: str | None, name: str, *, primary: bool) -> Properties:
    addresses = [_address(interface, subnet, name)]
    if interface.ipv6:
        addresses.append(
            {
                "name": "ipv6",
                "properties": {
                    "primary": False,
                    "privateIPAddressVersion": "IPv6",
                    "subnet": {"id": subnet},
                },
            }
        )
    properties: Properties = {"primary": primary, "deleteOption": "Delete"}
    properties |= omit_empty(
        enableAcceleratedNetworking=interface.accelerated_networking,
        enableIPForwarding=interface.ip_forwarding or None,
        networkSecurityGroup=reference(interface.network_security_group),
        dnsSettings=omit_empty(dnsServers=list(interface.dns_servers)),
        ipConfigurations=addresses,
    )
    return {"name": name, "properties": properties}


def _address(interface: Interface, subnet: str | None, name: str) -> Properties:
    properties: Properties = {"primary": True, "privateIPAddressVersion": "IPv4"}
    properties |= omit_empty(
        subnet=reference(subnet),
        loadBalancerBackendAddressPools=_references(interface.load_balancer_backend_pools),
        applicationGatewayBackendAddressPools=_references(
            interface.application_gateway_backend_pools
        ),
        applicationSecurityGroups=_references(interface.application_security_groups),
        publicIPAddressConfiguration=_public_ip(interface.public_ip, name),
    )
    return {"name": "ipv4", "properties": properties}


def _references(arm_ids: tuple[str, ...]) -> list[Properties]:
    return [{"id": arm_id} for arm_id in arm_ids]


def _public_ip(public_ip: PublicIp | None, name: str) -> Properties | None:
    if public_ip is None:
        return None
    properties: Properties = {
        "deleteOption": "Delete",
        "publicIPAllocationMethod": "Static",
        "publicIPAddressVersion": "IPv4",
        "idleTimeoutInMinutes": public_ip.idle_timeout_minutes,
    }
    properties |= omit_empty(
        publicIPPrefix=reference(public_ip.prefix),
        dnsSettings=omit_empty(domainNameLabel=public_ip.domain_name_label),
    )
    sku = {"name": public_ip.sku, "tier": "Regional"}
    return {"name": f"{name}-ip", "sku": sku, "properties": properties}
