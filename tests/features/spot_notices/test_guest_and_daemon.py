"""The guest service and a daemon process, with a stand-in for the metadata service on loopback."""

from __future__ import annotations

import json
import shlex
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from providers.simulated.region_file import decode
from tests.cli.command_line import Shell
from tests.docs.pages import DOCS, blocks
from tests.features.spot_notices.stand_ins import MetadataService, attested, authority_file
from tests.harness.fakes.daemon_process import Process, daemon, run_command, write_spec
from tests.harness.fakes.json_server import Asked, json_server, script
from tests.harness.running_fleet import vm
from tests.harness.source_files import ROOT

pytestmark = pytest.mark.slow
GUEST = script("guest/evenkeel-notices.py")
PREEMPT, EARLY = GUEST.TYPES
FOLDER = ROOT / "deploy" / "guest"


def unit_command(metadata: str, daemons: str) -> list[str]:
    """The command of the unit, with these values of its variables."""
    unit = (FOLDER / "evenkeel-notices.service").read_text()
    line = unit.partition("ExecStart=")[2].splitlines()[0]
    words = shlex.split(line.replace("${METADATA}", f"'{metadata}'").replace("$DAEMONS", daemons))
    return [sys.executable, *(one.replace("/usr/local/bin", str(FOLDER)) for one in words[1:])]


def check_refusals(url: str, vm_id: str) -> None:
    nonce = GUEST.request(f"{url}/notices/v1/nonce", {"type": PREEMPT})["nonce"]
    refused: list[tuple[Any, str]] = [
        ({"type": PREEMPT}, "403.*not signed"),
        ({"type": PREEMPT, "signature": attested(vm_id, "0000000000")}, "403.*nonce.*cached"),
        ({"type": EARLY, "signature": attested(vm_id, nonce)}, "403.*nonce"),
        ({"type": PREEMPT, "signature": attested(vm_id, nonce, issuer="another")}, "403.*issuer"),
        ({"type": PREEMPT, "signature": attested("other", nonce)}, "404.*no Spot VM"),
        ({"type": PREEMPT, "signature": attested(vm_id, nonce, subscriptionId="other")}, "404"),
        ({"type": "Reboot"}, "400"),
        ([], "400"),
        ({"type": PREEMPT, "signature": "A" * 20_000}, "413"),
    ]
    for body, words in refused:
        with pytest.raises(OSError, match=words):
            GUEST.request(f"{url}/notices/v1/notice", body)
    for path in ("/", "/metrics"):
        with pytest.raises(OSError, match="404"):
            GUEST.request(url + path)


@pytest.mark.slow
def test_notice_reaches_the_fleet(tmp_path: Path) -> None:
    """The daemon of the page refuses notices without proof, and replaces the VM whose guest service posts one."""
    write_spec(tmp_path / "specs", "web", 2)
    fields, command = [one.text for one in blocks(DOCS / "reference/spot-notices.md")][:2]
    with (tmp_path / "specs" / "web.yaml").open("a") as file:
        file.write(f"  spot: {{evictionPolicy: Delete}}\n{fields}")
    authority_file(tmp_path)
    common = ("--state", "region.json")
    assert run_command(tmp_path, "reconcile", "specs", "--until-converged", *common).returncode == 0
    vm_id = decode((tmp_path / "region.json").read_text()).vm(vm(2)).unique_id
    words = shlex.split(command.replace("10.0.0.4:8081", "127.0.0.1:0"))[2:]
    with ExitStack() as stack:
        process = stack.enter_context(daemon(tmp_path, *words, *common, "--speed", "100"))
        url = process.until("eviction notices at ").split()[-1]
        process.event("pass")
        check_refusals(url, vm_id)
        metadata = stack.enter_context(
            json_server(MetadataService(vm(2), vm_id, [(PREEMPT, vm(2))]))
        )
        guest = stack.enter_context(
            subprocess.Popen(unit_command(metadata, url), stderr=subprocess.PIPE, text=True)  # noqa: S603 -- our own program
        )
        stack.callback(guest.kill)
        assert Process(guest).until(url) == f"Preempt to {url}: accepted\n"
        assert process.event("notice", type=PREEMPT)["instance"] == vm(2)
        assert "EvictionNotice" in process.event("lifecycle", reason="Marked")["message"]
        process.until(vm(3))
    refusals = [json.loads(one) for one in process.lines if '"refused"' in one]
    assert len(refusals) == 4


def test_guest_posts_own_notices() -> None:
    """Only the VM's own evictions are posted, the more urgent one first, again after a failure, and every 30 seconds."""
    service, posted, status = MetadataService(vm(1), "abc"), [], 202

    def take(asked: Asked) -> tuple[int, Any]:
        if asked.path.endswith("/nonce"):
            return 200, {"nonce": "0123456789"}
        posted.append((now, asked.body["type"]))
        return status, {}

    with json_server(service) as address, json_server(take) as url:
        metadata = GUEST.Metadata(address)
        daemons = [GUEST.Daemon(url, metadata)]
        events = {0: (PREEMPT, vm(2)), 1: ("Reboot", vm(1)), 2: (EARLY, vm(1)), 4: (PREEMPT, vm(1))}
        for now in (0, 1, 2, 3, 4, 5, 6, 35, 36):
            service.events += [events[now]] if now in events else []
            status = 503 if now == 4 else 202
            assert GUEST.poll(metadata, daemons, now) is None
    assert posted == [(2, EARLY), (4, PREEMPT), (6, PREEMPT), (36, PREEMPT)]


@pytest.mark.parametrize("words", [[], ["--metadata", ""]])
def test_guest_needs_the_address(words: list[str], capsys: pytest.CaptureFixture[str]) -> None:
    """The guest service has no address of its own, and does not start without one."""
    assert "169.254" not in "".join(one.read_text() for one in FOLDER.glob("evenkeel-*"))
    with pytest.raises(SystemExit, match="2"):
        GUEST.main([*words, "--daemon", "http://127.0.0.1:1"])
    assert "--metadata" in capsys.readouterr().err.splitlines()[-1]


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ("--notice-listen 127.0.0.1:0", "together with --notice-ca"),
        ("--notice-listen 127.0.0.1:0 --notice-ca none.pem", "No such file"),
        ("--notice-listen 127.0.0.1:0 --notice-ca text.pem", "in PEM format"),
    ],
)
def test_daemon_needs_authorities(words: str, message: str, tmp_path: Path) -> None:
    """The daemon does not start if it is to take notices that it cannot check."""
    shell = Shell(tmp_path)
    shell.write("text.pem", "text")
    result = shell.run("run", "specs", *words.split())
    assert (result.code, message in result.err) == (64, True), result.err
