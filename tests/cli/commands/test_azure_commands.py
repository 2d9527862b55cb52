"""Commands with ``--provider azure`` against an ARM emulator on the loopback interface."""

from __future__ import annotations

import asyncio
import json
import time
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from threading import Thread
from typing import Any

import pytest

from providers.base import LockLevel
from providers.emulator.http.emulator import Emulator, Settings
from providers.emulator.http.messages import Reply, Request
from providers.emulator.server import ScaledClock, Server
from providers.emulator.services import make_emulator
from providers.simulated.world.scenario import KnownSubnet, Scenario
from tests.cli.command_line import Shell
from tests.harness.fakes.arm_relay import a_current_region
from tests.providers.region_setup import REF, instance_names

pytestmark = pytest.mark.slow

_WINDOWS = """{os: Windows, image: {publisher: MicrosoftWindowsServer, offer: WindowsServer, sku: 2022-datacenter-g2},
    network: {subnet: /subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/net/providers/\
Microsoft.Network/virtualNetworks/v/subnets/s, outbound: natGateway}}"""
SPEED = 200.0
"""Speed of the region's clock, so that a command does not wait long for a VM."""


@dataclass
class Arm:
    """An ARM emulator: its URL, its region, and the methods and paths of all requests."""

    url: str
    emulator: Emulator
    requests: list[tuple[str, str]]

    def options(self) -> tuple[str, ...]:
        """The options that select this emulator."""
        return ("--provider", "azure", "--arm-url", self.url)

    def resource(self, path: str, changes: dict[str, Any] | None = None) -> dict[str, Any]:
        """Read a resource of the group ``payments-frontend-europe-rg``, or change it as a person does with az."""
        group = f"/subscriptions/{REF.subscription}/resourceGroups/payments-frontend-europe-rg"
        request = urllib.request.Request(  # noqa: S310 -- the emulator
            f"{self.url}{group}/providers/Microsoft.Compute/{path}?api-version=2024-07-01",
            data=None if changes is None else json.dumps(changes).encode(),
            headers={"Authorization": "Bearer any", "Content-Type": "application/json"},
            method="GET" if changes is None else "PATCH",
        )
        with urllib.request.urlopen(request) as answer:  # noqa: S310
            found: dict[str, Any] = json.load(answer)
        return found

    @property
    def members(self) -> list[str]:
        """Names of the VMs in the region."""
        return instance_names(self.emulator.region)


class Recorder:
    """Records requests in memory."""

    def __init__(self) -> None:
        self.requests: list[tuple[str, str]] = []

    def record(self, request: Request, _url: str, _reply: Reply) -> None:
        self.requests.append((request.method, request.path))


@contextmanager
def serving(kind: type[Recorder] = Recorder) -> Iterator[Arm]:
    """Serve in a thread, because commands run their own event loop."""
    emulator, recorder = (
        make_emulator(a_current_region(), Settings(throttle=False, speed=SPEED)),
        kind(),
    )
    loop = asyncio.new_event_loop()
    thread = Thread(target=loop.run_forever, daemon=True)
    thread.start()
    server = Server(emulator, clock=ScaledClock(emulator, time.monotonic), traffic=recorder)  # type: ignore[arg-type]  # records in memory
    runner, port = asyncio.run_coroutine_threadsafe(
        server.start("127.0.0.1", 0, None), loop
    ).result()
    try:
        yield Arm(f"http://127.0.0.1:{port}", emulator, recorder.requests)
    finally:
        asyncio.run_coroutine_threadsafe(runner.cleanup(), loop).result()
        loop.call_soon_threadsafe(loop.stop)
        thread.join()
        loop.close()


@pytest.fixture
def arm() -> Iterator[Arm]:
    """An ARM emulator with an empty region."""
    with serving() as emulated:
        yield emulated


def test_dry_run_only_reads(shell: Shell, arm: Arm) -> None:
    """A dry run prints the plan and sends only GET requests; the first line on stderr has the URL."""
    ran = shell.run("reconcile", shell.spec(), "--dry-run", *arm.options())
    assert ran.code == 0
    assert ran.err.startswith(f"evenkeel: provider azure at {arm.url}\n")
    assert "Plan: 6 to add, 0 to change, 0 to destroy." in ran.out
    assert {method for method, _path in arm.requests} == {"GET"}


def test_pass_creates_the_fleet(shell: Shell, arm: Arm) -> None:
    """A pass creates the scale set and its VMs with one PUT each, and the next pass has no changes."""
    spec = shell.spec()
    assert shell.run("reconcile", spec, *arm.options()).code == 0
    assert arm.members == [f"web-{number:06d}" for number in range(1, 7)]
    puts = [path for method, path in arm.requests if method == "PUT"]
    assert len(puts) == len(set(puts)) == 7
    arm.emulator.region.clock.advance(120)
    shell.run("reconcile", spec, *arm.options())
    again = shell.run("reconcile", spec, "--dry-run", "--detailed-exitcode", *arm.options())
    assert (again.code, "no changes" in again.out) == (0, True)


def test_vms_have_addresses_and_hosts(shell: Shell, arm: Arm) -> None:
    """``get`` shows the address, host name and image version that Azure has, and lists NICs only for that."""
    shell.run("reconcile", shell.spec(replicas=2), "--until-converged", *arm.options())
    del arm.requests[:]
    shell.run("get", "instances", *arm.options())
    assert not [path for _, path in arm.requests if path.lower().endswith("/networkinterfaces")]
    items = json.loads(shell.run("get", "instances", "-o", "json", *arm.options()).out)["items"]
    assert [one["hostName"] for one in items] == arm.members
    assert len({one["address"] for one in items} - {None}) == 2
    assert all(one["imageVersion"] for one in items)


def test_missing_outbound_access(shell: Shell, arm: Arm) -> None:
    """Without outbound access the plan blocks all creations, and a pass sends only GET requests."""
    group = f"/subscriptions/{REF.subscription}/resourceGroups/net"
    own = f"{group}/providers/Microsoft.Network/virtualNetworks/v/subnets/s"
    subnet = KnownSubnet(own, nat_gateway=False)
    region = arm.emulator.region
    region.use(Scenario(strict=True, resources=(REF.resource_group_id,), subnets=(subnet,)))
    for words in (("--dry-run",), ()):
        ran = shell.run("reconcile", shell.spec(), "--detailed-exitcode", *words, *arm.options())
        assert ran.code == 3
    planned = shell.run("reconcile", shell.spec(), "--dry-run", "-o", "json", *arm.options())
    (fleet,) = planned.document["fleets"]
    assert (fleet["steps"], {one["reason"] for one in fleet["blocked"]}) == ([], {"NoOutbound"})
    assert {method for method, _path in arm.requests} == {"GET"}


def test_passes_install_extensions(shell: Shell, arm: Arm) -> None:
    """Extensions are installed in order, which the scale set then records; after that a pass sends only GET requests."""
    wanted = (
        "    health: {protocol: tcp, port: 22}\n"
        "    extensions:\n"
        "    - {name: a, publisher: P, type: T, typeHandlerVersion: '1.0'}\n"
        "    - {name: b, publisher: P, type: U, typeHandlerVersion: '1.0'}\n"
    )
    text = (shell.folder / shell.spec(replicas=2)).read_text() + wanted
    spec = shell.write("specs/wishing.yaml", text)
    for _ in range(20):
        assert shell.run("reconcile", spec, *arm.options()).code == 0
        arm.emulator.region.clock.advance(30)
        found = arm.emulator.region.observe(REF).instances
        states = [str(one.state) for each in found for one in each.extensions or ()]
        if states == ["Succeeded"] * 6:
            break
    assert shell.run("reconcile", spec, *arm.options()).code == 0  # records it on the scale set
    asked = len(arm.requests)
    assert shell.run("reconcile", spec, *arm.options()).code == 0
    assert {method for method, _path in arm.requests[asked:]} == {"GET"}
    planned = shell.run("reconcile", spec, "--dry-run", "--detailed-exitcode", *arm.options())
    assert (planned.code, "no changes" in planned.out) == (0, True)
    for member in arm.members:
        own = f"/virtualMachines/{member}/extensions/"
        puts = [path.partition(own)[2] for _method, path in arm.requests if own in path]
        assert puts == ["a", "b", "HealthExtension"]


def test_locked_vms_are_kept(shell: Shell, arm: Arm) -> None:
    """A scale-in deletes other VMs than the locked ones, in one batch."""
    assert shell.run("reconcile", shell.spec(), *arm.options()).code == 0
    arm.emulator.region.clock.advance(120)
    for name in ("web-000001", "web-000002", "web-000003"):
        arm.emulator.region.add_lock(LockLevel.CAN_NOT_DELETE, REF.instance_id(name))
    assert shell.run("reconcile", shell.spec(replicas=3), *arm.options()).code == 0
    posts = [path for method, path in arm.requests if method == "POST"]
    assert posts == [f"{REF.id}/delete"]
    assert {"web-000001", "web-000002", "web-000003"} <= set(arm.members)


def test_plan_from_an_observation(shell: Shell, arm: Arm) -> None:
    """A plan can be made from the output of ``observe``."""
    spec = shell.spec()
    assert shell.run("reconcile", spec, *arm.options()).code == 0
    saved = shell.run("observe", spec, "-o", "json", *arm.options())
    shell.write("seen.json", saved.out)
    planned = shell.run("reconcile", spec, "--dry-run", "--observed", "seen.json", "-o", "json")
    assert len(saved.document["fleets"]["web"]["instances"]) == 6
    assert planned.document["summary"]["create"] == 0


@pytest.mark.parametrize(
    "words",
    [
        ("--arm-url", "https://localhost:1"),
        ("--provider", "azure", "--arm-url", "localhost:8443"),
        ("--provider", "azure", "--arm-url", "https://localhost/subscriptions"),
        ("--provider", "azure", "--arm-url", "ftp://localhost"),
        ("--provider", "azure", "--arm-url", "https://localhost", "--arm-ca", "no-such-file"),
    ],
)
def test_invalid_urls_are_usage_errors(shell: Shell, words: tuple[str, ...]) -> None:
    """A URL without provider, scheme or host, or a missing CA file, is a usage error."""
    assert shell.run("reconcile", shell.spec(), "--dry-run", *words).code == 64


def test_approval_command_has_the_url(shell: Shell, arm: Arm) -> None:
    """The command that approves a large deletion has the options of the same ARM."""
    assert shell.run("reconcile", shell.spec(replicas=30), *arm.options()).code == 0
    ran = shell.run("reconcile", shell.spec(replicas=2), "--dry-run", *arm.options())
    assert f"--provider azure --arm-url {arm.url} --approve" in ran.out


def test_windows_computers_have_different_names(shell: Shell, arm: Arm) -> None:
    """Computer names differ in a set, also between pools and above serial number 999,999; Windows allows 15 characters."""
    pools = "\n".join(
        f"  - {{name: {name}, replicas: 3, sizes: [Standard_D2s_v5], template: {_WINDOWS}}}"
        for name in ("checkout-one", "checkout-two")
    )
    text = (shell.folder / shell.spec("payments-frontend-europe")).read_text(encoding="utf-8")
    head = text.partition("  sizes:")[0].replace("  replicas: 6\n", "")
    spec = shell.write("windows.yaml", f"{head}  pools:\n{pools}\n")
    assert shell.run("reconcile", spec, *arm.options()).code == 0
    scale_set = arm.resource("virtualMachineScaleSets/payments-frontend-europe")
    arm.resource(
        "virtualMachineScaleSets/payments-frontend-europe",
        {"tags": {**scale_set["tags"], "evenkeel-serials": "999998/999998"}},
    )
    shell.write(spec, f"{head}  pools:\n{pools}\n".replace("replicas: 3", "replicas: 6"))
    assert shell.run("reconcile", spec, *arm.options()).code == 0
    members = arm.resource("virtualMachines")["value"]
    serials = {one["name"].rpartition("-")[2] for one in members}
    assert {"000006", "999999", "1000000"} <= serials
    computers = [one["properties"]["osProfile"]["computerName"].lower() for one in members]
    assert len(set(computers)) == 12
    assert max(map(len, computers)) <= 15
