"""``evenkeel run`` as a process: it works, runs only once per state directory, handles signals, and reports problems."""

from __future__ import annotations

import contextlib
import shutil
import signal
import socket
import urllib.request
from contextlib import ExitStack
from typing import TYPE_CHECKING

import pytest

from controller.engine.system.clock import WallClock
from tests.harness.fakes.daemon_process import (
    EVENKEEL,
    daemon,
    get_json,
    run_command,
    write_spec,
)

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.slow
FAST = ("specs", "--speed", "30")


@pytest.mark.slow
def test_daemon_from_start_to_end(tmp_path: Path) -> None:
    """The daemon creates a fleet, serves its state, applies an edit, and ends cleanly with a valid audit trail."""
    write_spec(tmp_path / "specs", "web", 3)
    with daemon(tmp_path, *FAST) as process:
        url = process.url()
        assert process.event("started")["workers"] == 24
        process.event("pass", fleet="web", outcome="nothing to do")
        while (fleet := get_json(f"{url}/api/v1/fleets")["items"][0])["status"] != "Ready":
            process.event("pass", fleet="web")
        assert (fleet["name"], fleet["ready"]) == ("web", 3)
        assert get_json(f"{url}/api/v1/daemon")["ready"] is True
        asked = run_command(tmp_path, "get", "fleets", "--server", url)
        assert asked.stdout.splitlines()[1].split()[:3] == ["web", "3", "3"]
        assert (
            "web-000001" in run_command(tmp_path, "get", "instances", "web", "--server", url).stdout
        )
        assert "Created" in run_command(tmp_path, "get", "events", "--server", url).stdout
        assert run_command(tmp_path, "describe", "web", "--server", url).returncode == 0
        assert run_command(tmp_path, "describe", "api", "--server", url).returncode == 1
        write_spec(tmp_path / "specs", "web", 5)
        assert process.event("pass", fleet="web", desired=5)["creates"] == 2
        assert process.end(signal.SIGTERM) == 0
    assert '"event": "stopped"' in process.output
    # The anchor in the log can verify the trail independently of the anchor file.
    anchor = process.output.rpartition('"head": "')[2].partition('"')[0]
    trail = ".evenkeel/audit.jsonl"
    verified = run_command(tmp_path, "audit", "verify", trail, "--head", anchor)
    assert verified.returncode == 0, verified.stderr


def test_second_daemon_is_refused(tmp_path: Path) -> None:
    """A second daemon on the same state directory ends with exit code 75 and names the process of the first."""
    write_spec(tmp_path / "specs", "web", 1)
    with daemon(tmp_path, *FAST, program=EVENKEEL) as first:
        first.url()
        with daemon(tmp_path, "specs", "--state", "none") as second:
            assert second.wait() == 75
        assert f"process {first.running.pid} " in second.output
        assert first.end(signal.SIGINT) == 0


def test_sighup_reads_specs_again(tmp_path: Path) -> None:
    """SIGHUP reads all specs again, and systemd gets messages about reload, readiness and shutdown."""
    write_spec(tmp_path / "specs", "web", 1)
    path = str(tmp_path / "notify")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(path)
        systemd.settimeout(30)
        with daemon(tmp_path, *FAST, NOTIFY_SOCKET=path, WATCHDOG_USEC="6000000") as process:
            process.event("pass", fleet="web")
            assert _receive(systemd, "READY=1")
            assert _receive(systemd, "WATCHDOG=1")
            process.running.send_signal(signal.SIGHUP)
            process.event("rescan")
            assert "MONOTONIC_USEC=" in _receive(systemd, "RELOADING=1")
            assert _receive(systemd, "READY=1")
            assert process.end(signal.SIGTERM) == 0
            assert _receive(systemd, "STOPPING=1")


def _receive(systemd: socket.socket, first: str) -> str:
    """Wait for a message that begins with this line."""
    while True:
        received = systemd.recv(4096).decode()
        if received.startswith(first):
            return received


def test_open_pages_do_not_delay_shutdown(tmp_path: Path) -> None:
    """SIGTERM ends a daemon with three open status pages cleanly, well within 20 seconds."""
    write_spec(tmp_path / "specs", "web", 1)
    with daemon(tmp_path, *FAST) as process, ExitStack() as pages:
        url = process.url()
        process.event("pass", fleet="web")
        streams = [
            pages.enter_context(urllib.request.urlopen(f"{url}/events", timeout=30))  # noqa: S310 -- loopback
            for _ in range(3)
        ]
        assert [one.readline() for one in streams] == [b"event: changed\n"] * 3
        started = WallClock().elapsed
        process.running.send_signal(signal.SIGTERM)
        rest = [one.read() for one in streams]
        assert process.wait() == 0
        assert WallClock().elapsed - started < 20
    assert all(one.startswith(b"data: ") for one in rest)
    assert '"event": "stopped"' in process.output


@pytest.mark.slow
def test_daemon_is_ready_without_azure(tmp_path: Path) -> None:
    """While Azure cannot be reached, the daemon is alive and ready, and readiness check and page say why."""
    write_spec(tmp_path / "specs", "web", 3)
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        away = f"http://127.0.0.1:{unused.getsockname()[1]}"
        with daemon(tmp_path, "specs", "--provider", "azure", "--arm-url", away) as process:
            url = process.url()
            first_pass = process.event("pass", fleet="web")
            assert first_pass["outcome"] == "provider unreachable"
            texts = {
                path: urllib.request.urlopen(url + path, timeout=30).read().decode()  # noqa: S310 -- loopback
                for path in ("/livez", "/readyz?verbose", "/")
            }
            assert process.end(signal.SIGTERM) == 0
    assert texts["/livez"] == "ok"
    note = "1 of 1 fleet cannot be observed; a restart does not help"
    assert f"[+]provider ok: {note}\n" in texts["/readyz?verbose"]
    assert texts["/readyz?verbose"].endswith("readyz check passed\n")
    assert "no connection to Azure" in texts["/"]
    assert "No changes until the fleet can be observed" in texts["/"]


def put_back(kept: Path, place: Path) -> None:
    """Move a directory back to its old place. The daemon may create files there meanwhile, so repeat it."""
    while kept.exists():
        shutil.rmtree(place, ignore_errors=True)
        with contextlib.suppress(OSError):
            kept.rename(place)


@pytest.mark.slow
def test_missing_state_directory_stops_changes(tmp_path: Path) -> None:
    """While its state directory is missing, the daemon reports that and changes nothing; then it continues."""
    write_spec(tmp_path / "specs", "web", 1)
    with daemon(tmp_path, *FAST, "--state", "none", "--state-dir", "state") as process:
        url = process.url()
        process.event("pass", fleet="web", outcome="nothing to do")
        # The test may run as root, which can write to read-only directories, so the directory is moved away.
        (tmp_path / "state").rename(tmp_path / "away")
        process.event("trouble")
        assert "cannot be written" in get_json(f"{url}/api/v1/daemon")["trouble"][0]
        write_spec(tmp_path / "specs", "web", 3)
        blocked_pass = process.event("pass", fleet="web", desired=3)
        assert blocked_pass["creates"] == 0
        # Another directory with the same name does not have the lock of this daemon.
        put_back(tmp_path / "away", tmp_path / "state")
        process.event("recovered")
        while process.event("pass", fleet="web", desired=3)["creates"] != 2:
            pass
        assert process.end(signal.SIGTERM) == 0


def test_unusable_state_directory_is_an_error(tmp_path: Path) -> None:
    """If the state directory cannot be created, the error says what to do."""
    write_spec(tmp_path / "specs", "web", 1)
    (tmp_path / "file").write_text("")
    ran = run_command(tmp_path, "run", "specs", "--state", "none", "--state-dir", "file/state")
    assert ran.returncode == 1
    assert "--state-dir" in ran.stderr
    assert "Traceback" not in ran.stderr


def test_missing_daemon_is_an_error(tmp_path: Path) -> None:
    """If no daemon answers, ``--server`` is an error with its own exit code, and nothing else is read."""
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        ran = run_command(
            tmp_path, "get", "fleets", "--server", f"http://127.0.0.1:{unused.getsockname()[1]}"
        )
    assert ran.returncode == 69
    assert "cannot connect to the daemon" in ran.stderr
    assert list(tmp_path.iterdir()) == []


def test_port_in_use_is_an_error(tmp_path: Path) -> None:
    """If the address is in use, the error names it."""
    write_spec(tmp_path / "specs", "web", 1)
    with socket.socket() as other:
        other.bind(("127.0.0.1", 0))
        other.listen()
        address = f"127.0.0.1:{other.getsockname()[1]}"
        ran = run_command(tmp_path, "run", "specs", "--state", "none", "--listen", address)
    assert ran.returncode == 1
    assert f"cannot listen on {address}" in ran.stderr


@pytest.mark.parametrize(
    "address", ["8080", "localhost", "localhost:http", ":1", "127.0.0.1:70000"]
)
def test_invalid_address_is_a_usage_error(tmp_path: Path, address: str) -> None:
    """An address that is not HOST:PORT is a usage error before anything is opened."""
    ran = run_command(tmp_path, "run", "specs", "--listen", address)
    assert ran.returncode == 64
    assert list(tmp_path.iterdir()) == []
