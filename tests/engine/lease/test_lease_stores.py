"""The simulated lease store and that of Azure, on Azurite, keep the contract of lease stores."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass

import pytest

from controller.engine.system.clock import WallClock
from providers.azure.leases import AzureLeases, LeaseAccess, _make
from providers.errors import Forbidden, LeaseHeld, NotFound, OutcomeUnknown, Transient
from providers.leases import LeaseAddress, LeaseAddressError, LeaseStore
from providers.simulated.leases import LeaseFault, LeaseTable, SimulatedLeases
from providers.simulated.world.clock import VirtualClock
from tests.engine.lease.lease_contract import ANN, BEN, NAME, SECONDS, A, B, LeaseContract
from tests.harness.builders import NOW
from tests.harness.fakes.azurite import KEY, Azurite


@dataclass(frozen=True, slots=True)
class InMemory:
    """The simulated store with a virtual clock."""

    store: LeaseStore
    clock: VirtualClock

    async def advance(self, seconds: float) -> None:
        self.clock.advance(seconds)


@dataclass(frozen=True, slots=True)
class OnLoopback:
    """Azure's store on Azurite, in real time."""

    store: LeaseStore

    async def advance(self, seconds: float) -> None:
        await WallClock().sleep(seconds)


class TestSimulatedLeases(LeaseContract):
    """The contract, with the simulated store."""

    @pytest.fixture
    def place(self) -> InMemory:
        """An empty store."""
        clock = VirtualClock(NOW)
        return InMemory(SimulatedLeases(LeaseTable(clock)), clock)


def leases_at(address: str, key: str = KEY, seconds: float = 5.0) -> AzureLeases:
    return AzureLeases(LeaseAddress.parse(address), LeaseAccess(key=key), call_seconds=seconds)


def container_of(request: pytest.FixtureRequest) -> str:
    """The name of a container for one test."""
    name: str = request.node.name
    return name.replace("_", "-").lower()[:60]


@pytest.mark.slow
class TestAzureLeases(LeaseContract):
    """The contract, with blobs in Azurite."""

    @pytest.fixture
    def place(self, azurite: Azurite, request: pytest.FixtureRequest) -> OnLoopback:
        """An empty folder in a new container."""
        address = azurite.container(container_of(request))
        return OnLoopback(leases_at(f"{address}/some/folder"))

    def test_blob_is_leased_before_its_creation(self, place: OnLoopback) -> None:
        """A process that creates the blob after another has leased it is told that the lease is held, not that it has lost one."""

        async def story() -> None:
            await place.store.acquire(NAME, ANN, token=A, seconds=SECONDS)
            await _make(place.store._blob(NAME))
            with pytest.raises(LeaseHeld):
                await place.store.acquire(NAME, BEN, token=B, seconds=SECONDS)

        self.run(place, story())


def error_of(store: AzureLeases) -> Exception:
    """The error of an attempt to acquire a lease."""

    async def story() -> None:
        try:
            await store.acquire(NAME, ANN, token=A, seconds=SECONDS)
        finally:
            await store.close()

    with pytest.raises(Exception, match=r".") as caught:
        asyncio.run(story())
    return caught.value


@pytest.mark.slow
def test_missing_container_is_reported(azurite: Azurite) -> None:
    """A missing container is not created; the error gives the command that creates it."""
    error = error_of(leases_at(f"{azurite.url}/devstoreaccount1/nowhere"))
    assert isinstance(error, NotFound)
    assert "az storage container create" in error.message


@pytest.mark.slow
def test_wrong_key_is_reported(azurite: Azurite) -> None:
    """A wrong key is an error that does not show the key."""
    error = error_of(leases_at(azurite.container("wrong-key"), key="c2VjcmV0"))
    assert isinstance(error, Forbidden)
    assert "c2VjcmV0" not in str(error)


def test_unreachable_store_is_transient() -> None:
    """If no connection is possible, the request was certainly not received."""
    error = error_of(leases_at("http://127.0.0.1:1/devstoreaccount1/leases"))
    assert isinstance(error, Transient)
    assert "no connection to the lease store" in error.message


@pytest.mark.slow
def test_silent_store_times_out() -> None:
    """A store that accepts the connection and never answers is a timeout with an unknown outcome."""

    async def story() -> None:
        writers: list[asyncio.StreamWriter] = []
        server = await asyncio.start_server(
            lambda _, writer: writers.append(writer), "127.0.0.1", 0
        )
        port = server.sockets[0].getsockname()[1]
        store = leases_at(f"http://127.0.0.1:{port}/devstoreaccount1/leases", seconds=0.2)
        with pytest.raises(OutcomeUnknown):
            await store.renew(NAME, token=A)
        await store.close()
        server.close()
        for writer in writers:
            writer.close()
            await writer.wait_closed()

    asyncio.run(story())


@pytest.mark.parametrize(
    ("url", "account", "container", "prefix"),
    [
        ("https://acc.blob.core.windows.net/c", "https://acc.blob.core.windows.net", "c", ""),
        (
            "https://acc.blob.core.windows.net/c/a/b/",
            "https://acc.blob.core.windows.net",
            "c",
            "a/b",
        ),
        ("http://127.0.0.1:10000/acc/c", "http://127.0.0.1:10000/acc", "c", ""),
        ("http://azurite:10000/acc/c/a", "http://azurite:10000/acc", "c", "a"),
    ],
)
def test_address_is_parsed(url: str, account: str, container: str, prefix: str) -> None:
    """An address names account, container and folder, in both URL styles of Azure Storage."""
    assert LeaseAddress.parse(url) == LeaseAddress(account, container, prefix)


@pytest.mark.parametrize(
    "url",
    [
        "leases",
        "ftp://acc.blob.core.windows.net/c",
        "https://acc.blob.core.windows.net",
        "http://127.0.0.1:10000/acc",
        "https://acc.blob.core.windows.net/c?sig=secret",
        "https://acc.blob.core.windows.net/?sig=secret",
        "http://[",
        "https://me:secret@acc.blob.core.windows.net/c",
    ],
)
def test_bad_address_is_refused(url: str) -> None:
    """Other addresses are refused with an example, and a signature or password in them is not repeated."""
    with pytest.raises(LeaseAddressError) as caught:
        LeaseAddress.parse(url)
    assert "secret" not in str(caught.value)


def test_key_is_not_shown() -> None:
    """The account key does not appear in the text of the object."""
    assert KEY not in repr(LeaseAccess(key=KEY))


def test_request_without_answer_is_repeated() -> None:
    """After a lost answer, a second request with the same token gets the lease, whatever the first one did."""
    for refused in (False, True):
        fault = LeaseFault(lost=True, refused=refused)
        clock = VirtualClock(NOW)
        table = LeaseTable(clock)
        first = SimulatedLeases(table, {"acquire": fault}.__getitem__)
        expected = Transient if refused else OutcomeUnknown
        with pytest.raises(expected):
            asyncio.run(first.acquire(NAME, ANN, token=A, seconds=SECONDS))
        assert (table.holder(NAME) is None) is refused
        asyncio.run(SimulatedLeases(table).acquire(NAME, ANN, token=A, seconds=SECONDS))
        assert table.holder(NAME) == "ann"
        with pytest.raises(LeaseHeld):
            asyncio.run(SimulatedLeases(table).acquire(NAME, BEN, token=B, seconds=SECONDS))
