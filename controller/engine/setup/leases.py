"""Creates the lease that the settings describe: none, locks on this host, or leases in a blob container.

The lease store is imported only when it is used, because that takes a third of a second.
"""

from __future__ import annotations

import asyncio
import hashlib
import os
import socket
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any

from controller.engine.lease.command_lease import CommandShardLease
from controller.engine.lease.fleet_lease import NoLease
from controller.engine.lease.held_leases import LEASE_SECONDS, HeldLeases, LeaseTimes
from controller.engine.lease.sharded_lease import DaemonShardLease
from controller.engine.pass_report import Verdict
from controller.engine.setup.compose import CompositionError
from controller.engine.system.clock import WallClock
from controller.engine.system.file_locks import HostLocks
from controller.formats.text import whole_seconds
from controller.spec.values import Controller
from providers.errors import LeaseHeld, Rejected
from providers.leases import Holder, LeaseAddress, LeaseAddressError
lazy from providers.azure.http.identity import (
    IdentityError,
    cloud_of,
    credential_kind,
    credential_of,
)
lazy from providers.azure.leases import AzureLeases, LeaseAccess

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine, Mapping, Sequence

    from controller.engine.lease.fleet_lease import CommandLease, FleetLease
    from providers.leases import DocumentStore, LeaseRecord


BY_FILE = "file"
NONE = "none"
STORAGE_KEY = "AZURE_STORAGE_KEY"
"""The usual variable for the key of a storage account. Without it, the identity of the provider is used."""


@dataclass(frozen=True, slots=True)
class LeaseSettings:
    """How this process gets the right to change fleets.

    ``lease`` is ``none``, ``file`` (locks in ``state_directory``) or the address of a blob
    container. ``scope`` distinguishes clouds with the same ids, such as emulators. ``role`` is the
    command. ``environment`` has the usual variables of Azure tools.
    """

    lease: str
    role: str
    state_directory: Path = Path(".evenkeel")
    scope: str = ""
    lease_seconds: int = LEASE_SECONDS
    environment: Mapping[str, str] = field(default_factory=dict)

    @property
    def is_leased(self) -> bool:
        """Whether the right expires unless it is renewed."""
        return self.lease not in {NONE, BY_FILE}


def command_lease(settings: LeaseSettings) -> CommandLease:
    """Return the lease for a command. Raises ``CompositionError``."""
    if settings.is_leased:
        return CommandShardLease(_held_leases(settings))
    return _without_store(settings)


def daemon_lease(settings: LeaseSettings, on_problem: Callable[[str], None]) -> FleetLease:
    """Return the lease for a daemon. ``on_problem`` gets errors of the lease store. Raises ``CompositionError``."""
    if settings.is_leased:
        return DaemonShardLease(_held_leases(settings), on_problem)
    return _without_store(settings)


async def read_leases(settings: LeaseSettings) -> Sequence[LeaseRecord]:
    """List the leases in the blob container. Raises ``CompositionError`` and ``ProviderError``."""
    store = _store(settings, LeaseTimes(settings.lease_seconds).call_seconds)
    try:
        return await store.list_leases()
    finally:
        await store.close()


def documents_beside_leases(settings: LeaseSettings) -> DocumentStore:
    """Return the documents in the blob container of the leases."""
    return _BlobDocuments(settings)


class _BlobDocuments:
    """Opens the container when it is first used. Most commands never do, and must not fail because of its settings."""

    def __init__(self, settings: LeaseSettings) -> None:
        self._settings = settings
        self._opened: DocumentStore | None = None

    def place_of(self, name: str) -> str:
        return self._open().place_of(name)

    async def read_document(self, name: str) -> bytes | None:
        return await self._open().read_document(name)

    async def write_document(self, name: str, content: bytes) -> None:
        await self._open().write_document(name, content)

    async def delete_document(self, name: str) -> None:
        await self._open().delete_document(name)

    async def close(self) -> None:
        if self._opened is not None:
            await self._opened.close()

    def _open(self) -> DocumentStore:
        if self._opened is None:
            # A write is a read and an upload, which together count as one change.
            seconds = LeaseTimes(self._settings.lease_seconds).mutation_seconds / 2
            try:
                self._opened = _store(self._settings, seconds)
            except CompositionError as error:
                raise Rejected("LeaseStoreUnusable", str(error)) from error
        return self._opened


async def while_holding[T](
    fleet_lease: CommandLease, keys: Sequence[str], work: Callable[[], Coroutine[Any, Any, T]]
) -> T:
    """Run ``work`` while holding the leases of all these fleets, and release them afterwards.

    Raises ``LeaseHeld`` if another process has one of them, and the errors of the lease store.
    """
    try:
        refusal = await fleet_lease.claim(keys)
        if refusal is not None:
            raise LeaseHeld("LeaseHeld", refusal)
        stop = asyncio.Event()
        keeper = asyncio.create_task(fleet_lease.maintain(stop))
        try:
            return await work()
        finally:
            stop.set()
            await keeper
    finally:
        await fleet_lease.release()


def mutation_seconds(settings: LeaseSettings) -> float | None:
    """Return the time limit for one change under these settings; None if there is none."""
    return LeaseTimes(settings.lease_seconds).mutation_seconds if settings.is_leased else None


def this_process(role: str) -> Holder:
    """Return a description of this process with a unique id."""
    clock = WallClock()
    host, pid = socket.gethostname(), os.getpid()
    identity = f"{host} {pid} {clock.now.isoformat()} {clock.elapsed!r}"
    return Holder(
        id=hashlib.sha256(identity.encode()).hexdigest()[:16],
        host=host,
        pid=pid,
        role=role,
        since=whole_seconds(clock.now),
    )


def this_controller(settings: LeaseSettings) -> Controller:
    """Return the controller to which this process belongs.

    Processes with the same leases are one controller, and so are those with the same locks on a host.
    """
    host = socket.gethostname()
    where = settings.lease if settings.is_leased else f"{host} {settings.state_directory.resolve()}"
    return Controller(
        id=hashlib.sha256(where.encode()).hexdigest()[:12],
        host=host,
        is_shared=settings.is_leased,
        is_lasting=settings.role == "run",
    )


def _without_store(settings: LeaseSettings) -> NoLease:
    if settings.lease == NONE:
        return NoLease()

    locks = HostLocks(
        settings.state_directory / "locks", this_process(settings.role), scope=settings.scope
    )
    problem = locks.problem()
    if problem is not None:
        sentence = (
            f"{problem}; set EVENKEEL_STATE_DIR to a writable directory, or use --lease none if no other "
            "process changes these fleets"
        )
        raise CompositionError(sentence, Verdict.FAILED)
    return NoLease(locks)


def _held_leases(settings: LeaseSettings) -> HeldLeases:
    times = LeaseTimes(settings.lease_seconds)
    store = _store(settings, times.call_seconds)
    return HeldLeases(store, this_process(settings.role), WallClock(), times)


def _store(settings: LeaseSettings, call_seconds: float) -> AzureLeases:
    try:
        address = LeaseAddress.parse(settings.lease)
    except LeaseAddressError as error:
        raise CompositionError(str(error), Verdict.FAILED) from error
    return AzureLeases(address, _access(settings.environment), call_seconds=call_seconds)


def _access(environment: Mapping[str, str]) -> LeaseAccess:
    key = environment.get(STORAGE_KEY)
    if key:
        return LeaseAccess(key=key)
    try:
        cloud = cloud_of(environment)
        credential_kind(environment)
    except IdentityError as error:
        raise CompositionError(f"for the lease store: {error}", Verdict.UNREACHABLE) from error
    return LeaseAccess(credential=lambda: credential_of(environment, cloud))
