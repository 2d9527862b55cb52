"""The guests of a simulated fleet as real etcd processes on the loopback interface.

A guest has only what its VM has: its name is the host name, its ports follow from the private address, and its data
directory is the one that a file on its data disk names. With another name, address or an empty disk, it cannot join.
"""

from __future__ import annotations

import base64
import http.client
import json
import os
import shutil
import socket
import subprocess
import sys
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.model.hooks import HookResult
from providers.simulated import slot_resources
from providers.simulated.world.capacity import zone_is_down
from providers.simulated.world.lifecycle import Phase
from tests.harness.slot_fleet import disks_of, host_name

if TYPE_CHECKING:
    from controller.core.model.hooks import HookCall
    from providers.simulated.world.records import InstanceRecord
    from tests.harness.slot_fleet import SlotFleet

START_MINUTES = 8
"""Simulated minutes from the creation of a VM until its etcd starts. Azure shows the VM as healthy long before."""
_ATTEMPTS = 600
"""At least 30 real seconds for an election or a start, which take one on an idle machine."""


def find_etcd() -> str:
    """Return the program, or skip the test."""
    unpacked = Path(sys.prefix) / "etcd" / "usr" / "bin" / "etcd"
    found = str(unpacked) if unpacked.exists() else shutil.which("etcd")
    if found is None:
        text = "etcd is not installed (make etcd): the quorum database is not tested"
        if os.environ.get("EVENKEEL_REQUIRE_ALL") == "1":
            pytest.fail(text)
        pytest.skip(text)
    return found


def _free_ports(count: int) -> list[int]:
    """Return ports below the range for outgoing connections, which could take one while its member is down."""
    found: list[int] = []
    for port in range(20_000 + os.getpid() % 500 * 20, 32_000):
        with suppress(OSError), closing(socket.socket()) as probe:
            probe.bind(("127.0.0.1", port))
            found.append(port)
        if len(found) == count:
            break
    return found


def _encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class EtcdGuests:
    """One etcd for each running VM. ``crashed`` are VMs whose etcd has died for good, ``written`` the acknowledged keys."""

    def __init__(self, web: SlotFleet, folder: Path, cleanup: ExitStack) -> None:
        self.running: dict[str, subprocess.Popen[bytes]] = {}
        self.crashed: set[str] = set()
        self.written: list[str] = []
        self._web, self._folder, self._program = web, folder, find_etcd()
        first = list(web.vms.values())
        ports = _free_ports(2 * len(first))
        self._ports = {web.address(one): ports[2 * n : 2 * n + 2] for n, one in enumerate(first)}
        self._peers = ",".join(f"{host_name(one)}={self._url(one, 1)}" for one in first)
        self.majority = len(first) // 2 + 1
        cleanup.callback(lambda: [self._kill(name) for name in list(self.running)])

    def follow_region(self) -> None:
        """Kill the etcd of each VM that no longer runs, and start those that are due."""
        web, now = self._web, self._web.region.clock.elapsed
        due = {
            name: one
            for name, one in web.vms.items()
            if one.life.phase is Phase.RUNNING
            and now >= one.created_at + 60 * START_MINUTES
            and name not in self.crashed
            and not zone_is_down(web.region.scenario, one.zone, now)
        }
        for name in self.running.keys() - due.keys():
            self._kill(name)
        for name in due.keys() - self.running.keys():
            self._start(due[name])

    def admit(self, call: HookCall) -> HookResult:
        """The hook: a member votes if it answers a linearizable read, which needs the leader and a log that has caught up."""
        if call.member not in self.running or len(self.running) < self.majority:
            return HookResult.PENDING
        self._ask(call.member, "range", {"key": _encoded("any")})
        return HookResult.DONE

    def write(self) -> None:
        """Write one more key. That fails the test unless a majority acknowledges it."""
        assert len(self.running) >= self.majority, f"only {sorted(self.running)} run"
        key = f"key-{len(self.written):04}"
        self._ask(min(self.running), "put", {"key": _encoded(key), "value": _encoded(key)})
        self.written.append(key)

    def keys_of(self, name: str) -> list[str]:
        """Return the keys that one member has."""
        found = self._ask(name, "range", {"key": _encoded("key-"), "range_end": _encoded("key.")})
        return [base64.b64decode(one["value"]).decode() for one in found.get("kvs", ())]

    def _url(self, record: InstanceRecord, index: int) -> str:
        return f"http://127.0.0.1:{self._ports[self._web.address(record)][index]}"

    def _start(self, record: InstanceRecord) -> None:
        world, (disk,) = self._web.region.world, disks_of(record)
        files = slot_resources.files_on(world, disk)
        if "volume" not in files:
            slot_resources.write_file(world, disk, "volume", record.name)
        self._web.files[record.tags["evenkeel-slot"]].setdefault("volume", record.name)
        options = {
            "name": host_name(record),
            "data-dir": self._folder / files.get("volume", record.name),
            "listen-client-urls": self._url(record, 0),
            "advertise-client-urls": self._url(record, 0),
            "listen-peer-urls": self._url(record, 1),
            "initial-advertise-peer-urls": self._url(record, 1),
            "initial-cluster": self._peers,
            "election-timeout": 600,
            "pre-vote": "true",
        }
        command = [self._program, *(f"--{name}={value}" for name, value in options.items())]
        with (self._folder / f"{record.name}.log").open("ab") as log:
            self.running[record.name] = subprocess.Popen(  # noqa: S603 -- etcd with our options
                command, stdout=log, stderr=log, env={"GOMAXPROCS": "1"}
            )

    def _kill(self, name: str) -> None:
        process = self.running.pop(name)
        process.kill()
        process.wait()

    def _ask(self, name: str, method: str, body: dict[str, str]) -> dict[str, Any]:
        port = self._ports[self._web.address(self._web.region.vm(name))][0]
        for _ in range(_ATTEMPTS):
            connection = http.client.HTTPConnection("127.0.0.1", port, timeout=1)
            with suppress(OSError, http.client.HTTPException), closing(connection):
                connection.request("POST", f"/v3/kv/{method}", json.dumps(body))
                answer = connection.getresponse()
                if answer.status == http.client.OK:
                    return json.load(answer)
            with suppress(subprocess.TimeoutExpired):
                self.running[name].wait(0.05)
                break
        log = (self._folder / f"{name}.log").read_text()[-2000:]
        raise AssertionError(f"the etcd of {name} does not answer:\n{log}")
