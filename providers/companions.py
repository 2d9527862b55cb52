"""Data collection rules, backup vaults, backend health and NAT ports.

The ids in these calls come from specs and tags. A provider checks them with ``is_id_of`` before it sends a request.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from enum import StrEnum
from functools import cache
from typing import TYPE_CHECKING, Protocol, runtime_checkable

from providers.moved import forward

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from providers.base import Instance, ScaleSetRef

NAME = r"[\w().-]*[\w()-]"
"""One segment of a path, which cannot be ``..``."""

RULES = "Microsoft.Insights/dataCollectionRules"
VAULTS = "Microsoft.RecoveryServices/vaults"
POLICIES = f"{VAULTS}/backupPolicies"
BALANCER_POOLS = "Microsoft.Network/loadBalancers/backendAddressPools"
GATEWAY_POOLS = "Microsoft.Network/applicationGateways/backendAddressPools"


def is_id_of(kind: str, text: str) -> bool:
    """Whether a text is the ARM id of one resource of this type, and nothing else."""
    return _id_pattern(kind).fullmatch(text) is not None


@cache
def _id_pattern(kind: str) -> re.Pattern[str]:
    namespace, *types = kind.split("/")
    group = f"/subscriptions/{NAME}/resourceGroups/{NAME}/providers/{re.escape(namespace)}"
    return re.compile(group + "".join(f"/{one}/{NAME}" for one in types), re.IGNORECASE)


def parent_of(resource: str) -> str:
    """Return the id of the vault of a policy, or of the load balancer or gateway of a pool."""
    return resource.rsplit("/", 2)[0]


@dataclass(frozen=True, slots=True)
class Association:
    """Sends the data of the VM with the ARM id ``vm`` to a data collection rule."""

    vm: str
    name: str


class Protection(StrEnum):
    """Whether backups of a VM are made.

    Without them, recovery points expire by their policy (``SUSPENDED``), or are all kept (``STOPPED``).
    """

    ACTIVE = "Protected"
    SUSPENDED = "BackupsSuspended"
    STOPPED = "ProtectionStopped"


@dataclass(frozen=True, slots=True)
class BackupItem:
    """The backups of the VM with the ARM id ``vm``, which may be deleted. ``policy`` is an ARM id, or empty."""

    vm: str
    protection: Protection
    policy: str = ""


@dataclass(frozen=True, slots=True)
class Vault:
    """The VMs in a Recovery Services vault. ``is_immutable`` is None if that cannot be read.

    ``failures`` says why requests of this process failed after they were accepted, by VM name in lower case. Each is reported once.
    ``failed_jobs`` says the same for the last request of any process that has ended, as far as the vault shows it.
    """

    items: tuple[BackupItem, ...]
    is_immutable: bool | None = None
    failures: Mapping[str, str] = field(default_factory=dict)
    failed_jobs: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class NatPort:
    """The port at which an inbound NAT rule reaches a VM. ``address`` is empty if it cannot be read."""

    rule: str
    address: str
    port: int


@dataclass(frozen=True, slots=True)
class Associate:
    """Associate a VM with the data collection rule ``resource``, under a name."""

    instance: str
    resource: str
    name: str


@dataclass(frozen=True, slots=True)
class Dissociate:
    """Remove the association of this name, which is with the rule ``resource``. Removing a missing one succeeds."""

    instance: str
    resource: str
    name: str


@dataclass(frozen=True, slots=True)
class Protect:
    """Start backups of a VM in the vault ``resource``, or change their policy, which is an ARM id."""

    instance: str
    resource: str
    policy: str


@dataclass(frozen=True, slots=True)
class StopProtection:
    """End the backups of a VM in the vault ``resource``, and keep its recovery points."""

    instance: str
    resource: str
    protection: Protection


CompanionChange = Associate | Dissociate | Protect | StopProtection


@runtime_checkable
class CompanionProvider(Protocol):
    """A provider that knows the services beside a scale set. Providers need not have these methods.

    Lists are whole, or an error; a missing resource is ``NotFound``.
    These services have rate limits of their own. They raise ``Transient``, because ``Throttled`` stops all work on a fleet.
    """

    async def associations(self, ref: ScaleSetRef, rule: str) -> Sequence[Association]:
        """List the associations of a data collection rule."""
        ...

    async def vault(self, ref: ScaleSetRef, vault: str) -> Vault:
        """List the VMs in a vault."""
        ...

    async def vm_exists(self, ref: ScaleSetRef, name: str) -> bool:
        """Whether the resource group has a VM of this name now, in the scale set or not."""
        ...

    async def change_companion(self, ref: ScaleSetRef, change: CompanionChange) -> None:
        """Send one change. Those of a vault complete later."""
        ...

    async def backend_health(
        self, ref: ScaleSetRef, pool: str, instances: Sequence[Instance]
    ) -> frozenset[str] | None:
        """Return which of these instances are in a backend pool and pass all its probes; None if it has no probe."""
        ...

    async def nat_ports(
        self, ref: ScaleSetRef, pool: str, instances: Sequence[Instance]
    ) -> Mapping[str, Sequence[NatPort]]:
        """Return the ports that the NAT rules of a load balancer's backend pool give these instances, by name."""
        ...


if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
