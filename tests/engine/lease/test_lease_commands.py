"""Commands that change fleets, with locks on one host and with leases in Azurite."""

from __future__ import annotations

import asyncio
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from controller.cli.handlers.leases import FleetLeases, LeaseOptions
from controller.cli.options.definitions import ProviderOptions
from controller.engine.lease.command_lease import CommandShardLease
from controller.engine.lease.fleet_lease import key_of
from controller.engine.lease.held_leases import HeldLeases, LeaseTimes
from controller.engine.setup.compose import Composition
from controller.engine.setup.leases import LeaseSettings, this_process
from controller.engine.system.clock import WallClock
from controller.engine.system.file_locks import HostLocks
from providers.leases import Holder
from providers.simulated.provider import SimulatedProvider
from tests.cli.command_line import Shell
from tests.cli.commands.test_azure_commands import Arm, serving
from tests.engine.lease.test_lease_stores import leases_at
from tests.harness.fakes.azurite import KEY, Azurite
from tests.providers.region_setup import REF, a_region

if TYPE_CHECKING:
    from collections.abc import Iterator

pytestmark = pytest.mark.slow

OTHER_PROCESS = Holder("them", "elsewhere", 4711, "run", "2026-11-21T12:00:00Z")
KEY_OF_WEB = key_of(REF)


@pytest.fixture
def arm() -> Iterator[Arm]:
    """An ARM server without resources."""
    with serving() as emulated:
        yield emulated


@pytest.fixture
def shell(tmp_path: Path) -> Shell:
    """A shell in an empty directory."""
    return Shell(tmp_path)


def changes(arm: Arm) -> set[str]:
    """HTTP methods of the requests that were not reads."""
    return {method for method, _path in arm.requests} - {"GET"}


@contextmanager
def held_by_another_process(address: str) -> Iterator[None]:
    """Let another process hold the lease on the fleet ``web`` while the block runs."""

    async def change(*, take: bool) -> None:
        fleet_lease = CommandShardLease(
            HeldLeases(leases_at(address), OTHER_PROCESS, WallClock(), LeaseTimes())
        )
        assert await fleet_lease.claim([KEY_OF_WEB]) is None
        if take:
            # Keep the lease and close only the connection.
            await fleet_lease.leases.store.close()
        else:
            await fleet_lease.release()

    asyncio.run(change(take=True))
    yield


def test_lock_names_the_process(shell: Shell, arm: Arm) -> None:
    """A fleet that another process has locked is not changed: exit code 75, and the error names the process."""
    locks = HostLocks(shell.folder / ".evenkeel" / "locks", OTHER_PROCESS, scope=arm.url)
    assert locks.take(KEY_OF_WEB) is None
    ran = shell.run("reconcile", shell.spec(), *arm.options())
    assert ran.code == 75
    assert "nothing was done: evenkeel run, process 4711 on elsewhere" in ran.err
    assert changes(arm) == set()
    locks.release()
    assert shell.run("reconcile", shell.spec(), *arm.options()).code == 0
    assert len(arm.members) == 6


def test_locks_are_for_single_fleets(shell: Shell, arm: Arm) -> None:
    """A lock is for one fleet: others can be changed, and so can the same one with ``--lease none``."""
    locks = HostLocks(shell.folder / ".evenkeel" / "locks", OTHER_PROCESS, scope=arm.url)
    assert locks.take(KEY_OF_WEB) is None
    assert shell.run("reconcile", shell.spec("db"), *arm.options()).code == 0
    assert shell.run("reconcile", shell.spec(), "--lease", "none", *arm.options()).code == 0


@pytest.mark.slow
def test_dry_run_takes_no_lease(shell: Shell, arm: Arm, azurite: Azurite) -> None:
    """A dry run plans while another process has the fleet, creates no lock and sends no write."""
    address = azurite.container("dry-run")
    with held_by_another_process(address):
        where = ("--lease", address)
        ran = shell.run("reconcile", shell.spec(), "--dry-run", *where, *arm.options())
    assert ran.code == 0
    assert "Plan: 6 to add" in ran.out
    assert changes(arm) == set()
    assert not (shell.folder / ".evenkeel").exists()


def test_dry_run_daemon_takes_no_lease(shell: Shell) -> None:
    """A daemon with ``--dry-run`` takes neither leases nor locks, so other processes can change its fleets."""
    source = ProviderOptions(provider="azure")
    for lease in (None, "file", "https://acc.blob.core.windows.net/c"):
        leasing = LeaseOptions(where=lease, state_directory=shell.folder)
        assert leasing.settings(source, "run", dry_run=True).lease == "none"
        assert leasing.settings(source, "run").lease == (lease or "file")


def test_missing_lock_directory_stops(shell: Shell, arm: Arm) -> None:
    """If no lock can be created, nothing is changed, and the error says what to do."""
    shell.write("blocked", "a file in the way")
    ran = shell.run("reconcile", shell.spec(), "--state-dir", "blocked", *arm.options())
    assert ran.code == 1
    assert "EVENKEEL_STATE_DIR" in ran.err
    assert changes(arm) == set()


@pytest.mark.slow
def test_lease_is_released_at_the_end(shell: Shell, arm: Arm, azurite: Azurite) -> None:
    """A command with a lease changes the fleet, and another one gets it as soon as the command has ended."""
    address = azurite.container("given-back")
    options = (*arm.options(), "--lease", f"{address}/folder")
    env = {"AZURE_STORAGE_KEY": KEY}
    spec = shell.spec()
    assert shell.run("reconcile", spec, "--until-converged", *options, env=env).code == 0
    assert len(arm.members) == 6

    async def seen() -> None:
        store = leases_at(f"{address}/folder")
        (record,) = await store.list_leases()
        await store.close()
        # The lease on the shard keeps processes of version 0.1 away until it ends. The claim on the fleet is gone.
        assert (record.name[:7], record.holder is not None) == ("shards/", True)
        assert record.holder is not None
        assert (record.holder.role, record.holder.pid) == ("reconcile", this_process("x").pid)

    asyncio.run(seen())
    assert shell.run("reconcile", spec, *options, env=env).code == 0


def test_sdk_is_imported_before_the_lease(azurite: Azurite) -> None:
    """A command with a lease imports the SDK before its work, so that no import delays a change after the lease was checked."""
    steps: list[str] = []

    async def work(_composition: Composition) -> None:
        steps.append("work")

    provider = SimulatedProvider(a_region())
    composition = Composition(provider, WallClock(), preload=lambda: steps.append("import"))
    environment = {"AZURE_STORAGE_KEY": KEY}
    settings = LeaseSettings(azurite.container("import"), "reconcile", environment=environment)
    FleetLeases(composition, settings, fleets=()).run(work)
    assert steps == ["import", "work"]


def test_held_lease_stops_a_command(shell: Shell, arm: Arm, azurite: Azurite) -> None:
    """While another process has the lease, a command does nothing: exit code 75, with the name of the holder."""
    address = azurite.container("held")
    env = {"AZURE_STORAGE_KEY": KEY, "EVENKEEL_LEASE": address}
    with held_by_another_process(address):
        ran = shell.run("reconcile", shell.spec(), *arm.options(), env=env)
    assert ran.code == 75
    assert "evenkeel run, process 4711 on elsewhere, since 2026-11-21T12:00:00Z" in " ".join(
        ran.err.split()
    )
    assert changes(arm) == set()


@pytest.mark.parametrize(
    ("where", "env", "code", "words"),
    [
        ("http://127.0.0.1:1/acc/leases", {"AZURE_STORAGE_KEY": KEY}, 69, "lease store"),
        (
            "https://acc.blob.core.windows.net/c",
            {},
            69,
            "for the lease store: no Azure credential is configured",
        ),
        ("https://acc.blob.core.windows.net/c?sig=s3cret", {}, 64, "must not contain a signature"),
        ("somewhere", {}, 64, "address of a blob container"),
    ],
)
def test_unusable_lease_store_stops(
    shell: Shell, arm: Arm, where: str, env: dict[str, str], code: int, words: str
) -> None:
    """A lease store that cannot be used stops the command before any change."""
    cleared = dict.fromkeys(("AZURE_TENANT_ID", "AZURE_CLIENT_ID", "AZURE_TOKEN_CREDENTIALS"), "")
    ran = shell.run(
        "reconcile", shell.spec(), "--lease", where, *arm.options(), env={**cleared, **env}
    )
    assert ran.code == code
    assert words in " ".join(ran.err.split())
    assert "s3cret" not in ran.err
    assert changes(arm) == set()


def test_missing_container_stops(shell: Shell, arm: Arm, azurite: Azurite) -> None:
    """If the container does not exist, the error gives the command that creates it."""
    where = f"{azurite.url}/devstoreaccount1/nowhere"
    ran = shell.run(
        "reconcile",
        shell.spec(),
        "--lease",
        where,
        *arm.options(),
        env={"AZURE_STORAGE_KEY": KEY},
    )
    assert ran.code == 1
    assert "az storage container create" in ran.err
    assert changes(arm) == set()
