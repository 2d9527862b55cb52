"""How the daemon and the commands read the addresses of VMs."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta

from controller.cli.output.explain_text import explain_instance_text
from controller.cli.output.screen import Screen
from controller.engine.daemon.address_watch import FOR_KNOWN, FOR_MISSING, FOR_NEW_VMS, AddressWatch
from controller.engine.observe.addresses import read_groups
from controller.web.api import instance_items
from controller.web.pages import Pages
from providers.errors import Forbidden, ProviderError, Throttled
from providers.simulated.provider import SimulatedProvider
from tests.engine.reconcile_setup import run
from tests.web.lifecycle_setup import Lifecycle
from tests.web.state_setup import StateSetup, named_fleet

FORBIDDEN = Forbidden("AuthorizationFailed", "no permission")


class Network(SimulatedProvider):
    """Counts the lists of NICs, which take a second each, or fail with ``error``."""

    reads = 0
    error: ProviderError | None = None
    subnet = "10."

    async def addresses(self, group_id: str, location: str) -> dict[str, str]:
        self.reads += 1
        await self.region.clock.sleep(1)
        if self.error:
            raise self.error
        found = await super().addresses(group_id, location)
        return {address.replace("10.", self.subnet, 1): name for address, name in found.items()}


class Watched:
    """The address watch of a daemon with these fleets."""

    def __init__(self, setup: StateSetup) -> None:
        self.network, self.store = Network(setup.provider.region), setup.store
        self.clock = setup.provider.region.clock
        self.warnings: list[str] = []
        self._watch = AddressWatch(self.store, self.network, self.clock, self.warnings.append)

    def after(self, wait: timedelta) -> list[str]:
        """Return the addresses that the daemon shows after this time."""
        run(self.clock.sleep(wait.total_seconds()))
        run(self._watch.read_due())
        items = (item for state in self.store.view().fleets for item in instance_items(state))
        return [str(item["address"]) for item in items if item["address"]]


def test_new_vm_gets_its_address() -> None:
    """Addresses are read again for a new VM, and the page and ``explain`` show them."""
    life = Lifecycle()
    watched = Watched(life)
    assert [len(watched.after(FOR_MISSING)) for _ in range(2)] == [3, 3]
    life.edit(replicas=4)
    life.until(lambda _: life.reports[-1].converged)
    address = watched.after(timedelta(0))[3]
    assert watched.network.reads == 2
    assert address in Pages().fleet(life.store.view(), watched.clock.now, "web")
    assert address in explain_instance_text(life.view, "web-000004", Screen(width=400))


def test_changed_address_is_noticed() -> None:
    """After NICs have moved to another subnet, their old addresses are shown for at most an hour."""
    watched = Watched(Lifecycle())
    watched.after(timedelta(0))
    watched.network.subnet = "172."
    assert [address[:4] for address in watched.after(FOR_KNOWN)] == ["172."] * 3


def test_failed_read_is_reported_once() -> None:
    """Without the permission, the daemon warns once, keeps what it knew, and waits although there are new VMs."""
    life = Lifecycle()
    watched = Watched(life)
    known = watched.after(timedelta(0))
    watched.network.error = FORBIDDEN
    assert [watched.after(FOR_KNOWN) for _ in range(2)] == [known, known]
    life.edit(replicas=4)
    life.until(lambda _: life.reports[-1].converged)
    assert (watched.after(FOR_NEW_VMS), watched.network.reads) == (known, 3)
    (warning,) = watched.warnings
    assert "no permission" in warning
    watched.network.error = None
    assert len(watched.after(FOR_MISSING)) == 4


def test_fleets_of_a_group_share_reads() -> None:
    """Fleets of one resource group whose first passes end one after another do not each list its NICs."""
    setup = StateSetup()
    fleets = [named_fleet(name, 1) for name in "abcd"]
    fleets = [replace(one, ref=replace(one.ref, resource_group="shared")) for one in fleets]
    for fleet in fleets:
        setup.converge(fleet)
    watched = Watched(setup)
    for fleet in fleets:
        setup.run_pass(fleet)
        watched.after(timedelta(seconds=2))
    assert (len(watched.after(FOR_NEW_VMS)), watched.network.reads) == (4, 2)


def test_throttled_daemon_waits() -> None:
    """After a throttled list, the next resource group is not read before the time that Azure names."""
    watched = Watched(Lifecycle())
    until = watched.clock.now + timedelta(minutes=1)
    watched.network.error = Throttled("TooManyRequests", "slow down", until=until)
    watched.after(timedelta(0))
    assert watched.clock.now >= until


def test_command_warns_once() -> None:
    """A command reads many resource groups side by side, and has one warning if it may read none."""
    network = Network(StateSetup().provider.region)
    network.error = FORBIDDEN
    refs = [named_fleet(f"fleet{number}").ref for number in range(40)]
    found, (warning,) = run(read_groups(network, refs * 2))
    assert (found, network.reads) == ({}, 40)
    assert "fleet0-rg" in warning
