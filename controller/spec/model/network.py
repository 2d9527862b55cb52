"""Network interfaces. Azure creates and deletes them together with the VM."""

from typing import Annotated, Literal

from pydantic import ConfigDict, Field

from controller.spec.model.base import (
    ApplicationGroupId,
    BackendPoolId,
    ListOf,
    NatRuleId,
    NonEmpty,
    NonEmptyListOf,
    PrefixId,
    SecurityGroupId,
    SpecModel,
    SubnetId,
)
from controller.spec.model.names import ChildName


class PublicIp(SpecModel):
    """A public IP address for each VM, with the SKU Standard."""

    sku: Literal["Standard"] = "Standard"
    """SKU of the address. Azure has retired Basic, and Flexible orchestration does not support it."""
    idle_timeout_minutes: Annotated[int, Field(ge=4, le=30)] = 4
    """Minutes after which an idle TCP connection is closed."""
    prefix: PrefixId | None = None
    """ARM id of the public IP prefix that contains the address."""
    domain_name_label: NonEmpty | None = None
    """DNS label. `{name}` is replaced by the name of the VM."""


class Interface(SpecModel):
    """Fields of all network interfaces."""

    network_security_group: SecurityGroupId | None = None
    """ARM id of a network security group."""
    application_security_groups: ListOf[ApplicationGroupId] = ()
    """ARM ids of application security groups."""
    load_balancer_backend_pools: ListOf[BackendPoolId] = ()
    """ARM ids of backend pools of Standard load balancers."""
    application_gateway_backend_pools: ListOf[BackendPoolId] = ()
    """ARM ids of backend pools of application gateways."""
    inbound_nat_rules: ListOf[NatRuleId] = ()
    """ARM ids of inbound NAT rules for single VMs, with `{slot}` for the slot. Azure allows them only with `address` in `identity.keep`."""
    accelerated_networking: bool | None = None
    """Accelerated networking (SR-IOV). Absent: Azure's default for the size."""
    ip_forwarding: bool = False
    """Allow the VM to forward traffic that is not addressed to it."""
    dns_servers: ListOf[NonEmpty] = ()
    """IP addresses of DNS servers. Empty: those of the virtual network."""
    public_ip: PublicIp | None = None
    """If set, each VM gets its own public IP address."""
    ipv6: bool = False
    """Add an IPv6 address."""


class Network(Interface):
    """The primary network interface. Set either `subnet` or `subnets`."""

    model_config = ConfigDict(
        json_schema_extra={
            "if": {"required": ["subnets"]},
            "then": {"not": {"required": ["subnet"]}},
            "else": {"required": ["subnet"]},
        }
    )

    subnet: SubnetId | None = None
    """ARM id of the subnet."""
    subnets: NonEmptyListOf[SubnetId] | None = None
    """ARM ids of subnets of one virtual network. A new VM gets the first one with free addresses."""
    outbound: Literal["natGateway", "loadBalancer", "publicIp", "userDefinedRoute"] | None = None
    """How VMs reach the internet. Flexible orchestration provides no default outbound access."""


class Nic(Interface):
    """An additional network interface."""

    subnet: SubnetId
    """ARM id of the subnet."""
    name: ChildName
    """Suffix of the interface's name: `<vm>-<name>`."""
