"""Changes of instances that exist, and queries for what they leave behind. Part of the interface in ``providers.base``."""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import StrEnum
from typing import TYPE_CHECKING, Any

from providers.moved import forward

if TYPE_CHECKING:
    from collections.abc import Mapping


@dataclass(frozen=True, slots=True)
class TagChange:
    """Set these tags on one resource and keep all others. The value None removes a tag."""

    tags: Mapping[str, str | None]


@dataclass(frozen=True, slots=True)
class SingleDelete:
    """Delete one instance or orphaned resource with a request of its own.

    Azure refuses it if there is a lock (``Locked``), which it may not do for a batch deletion. Other changes of the
    scale set do not cancel it. Deleting what does not exist or is being deleted succeeds.
    """


@dataclass(frozen=True, slots=True)
class InstallExtension:
    """Install an extension on a running instance, or install it again.

    ``document`` is the ARM ``properties`` of the extension. It may contain secrets, so ``repr`` leaves it out. If the
    installation fails, the instance keeps running.
    """

    name: str
    document: Mapping[str, Any] = field(repr=False)


class PowerOperation(StrEnum):
    """Power operations on an instance that continues to exist."""

    START = "start"
    POWER_OFF = "powerOff"
    DEALLOCATE = "deallocate"
    RESTART = "restart"
    REDEPLOY = "redeploy"
    REIMAGE = "reimage"
    PERFORM_MAINTENANCE = "performMaintenance"


@dataclass(frozen=True, slots=True)
class RemoveExtension:
    """Remove an extension from an instance. Removing one that does not exist succeeds."""

    name: str


@dataclass(frozen=True, slots=True)
class SetUserData:
    """Replace the user data of an instance, in base64; an empty text removes it. The instance keeps running."""

    user_data: str = field(repr=False)


@dataclass(frozen=True, slots=True)
class InstallPatches:
    """Install the critical and security updates of the guest ``os`` (Linux or Windows), and reboot if they require it."""

    os: str


class LockChange(StrEnum):
    """Create or remove the lock of ``providers.managed_locks`` on an instance. No other lock can be changed.

    Both succeed if there is nothing to do, and raise ``Conflict`` if someone has edited the lock. A lock can be removed after
    its instance is gone.
    """

    ADD = "lock"
    REMOVE = "unlock"


@dataclass(frozen=True, slots=True)
class Reimage:
    """Give an instance a new OS disk, which is set up with ``custom_data`` in base64. An ephemeral one needs no data.

    A request that ``needs_password`` gets it directly before it is sent.
    """

    custom_data: str = field(default="", repr=False)
    password: str = field(default="", repr=False)
    needs_password: bool = False
    is_ephemeral: bool = False

    def __str__(self) -> str:
        return PowerOperation.REIMAGE.value


Operation = (
    TagChange
    | SingleDelete
    | InstallExtension
    | RemoveExtension
    | SetUserData
    | InstallPatches
    | Reimage
    | PowerOperation
    | LockChange
)
SweepOperation = TagChange | SingleDelete


@dataclass(frozen=True, slots=True)
class OrphanQuery:
    """Which orphaned resources to observe. Set ``prefix`` or ``named``.

    Attributes:
        prefix: List all NICs, disks and public IP addresses in the resource group whose names begin with this, in use
            or not. The list may be outdated.
        named: Read these resources by ARM id. The value is the name of the VM that each may belong to, which is read,
            too. Both are current; resources that do not exist are left out.
        likely_prefixes: If set, a provider may leave out the resources of a large group that have none of these prefixes,
        owner: unless they are named like a resource that has this value in a tag.
    """

    prefix: str = ""
    named: Mapping[str, str] = field(default_factory=dict)
    likely_prefixes: tuple[str, ...] = ()
    owner: str = ""


if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
