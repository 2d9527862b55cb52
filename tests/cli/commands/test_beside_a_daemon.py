"""The commands that act, beside a real daemon that manages a fleet in the emulator."""

from __future__ import annotations

import json
import select
import signal
import socket
import subprocess
from typing import TYPE_CHECKING
from urllib.request import Request, urlopen

import pytest

from benchmarks.running_daemon import wait_for
from tests.cli.commands.test_azure_commands import serving
from tests.harness.builders import SUBSCRIPTION
from tests.harness.fakes.daemon_process import daemon
from tests.harness.preloaded_program import preloaded

if TYPE_CHECKING:
    from tests.cli.command_line import Shell


def wait_until_idle(url: str) -> None:
    """Wait until the first VM has no operation in progress, during which Azure refuses to change its tags."""
    group = f"{url}/subscriptions/{SUBSCRIPTION}/resourceGroups/web-rg"
    address = (
        f"{group}/providers/Microsoft.Compute/virtualMachines/web-000001?api-version=2024-07-01"
    )

    def is_idle() -> bool:
        request = Request(address, headers={"Authorization": "Bearer test"})  # noqa: S310 -- loopback
        with urlopen(request, timeout=20) as answer:  # noqa: S310 -- loopback
            return json.load(answer)["properties"]["provisioningState"] == "Succeeded"

    wait_for(is_idle, 60)


@pytest.mark.slow
def test_commands_share_the_trail_of_a_daemon(shell: Shell) -> None:
    """The daemon carries out what apply writes, another host cannot apply past it, and all records are in one intact trail."""
    spec = (shell.folder / shell.spec(replicas=1)).read_text()
    new = shell.write("new.yaml", spec.replace("replicas: 1", "replicas: 2"))
    elsewhere = type(shell)(shell.folder / "elsewhere")
    elsewhere.write("new.yaml", spec.replace("replicas: 1", "replicas: 3"))
    (shell.folder / ".git").mkdir()
    with (
        serving() as arm,
        daemon(shell.folder, "specs", "--source", "plain", *arm.options()) as running,
    ):
        running.until('"call": "create"')
        running.event("pass")
        wait_until_idle(arm.url)
        assert "manages fleet web" in elsewhere.run("apply", "-f", new, *arm.options()).err
        assert shell.run("hold", "web/web-000001", *arm.options()).code == 0
        applied = shell.run("apply", "-f", new, *arm.options()).out
        assert "The daemon reads this file" in applied
        assert "commit" not in applied
        running.until('"call": "create"')
        running.event("pass")
        wait_until_idle(arm.url)
        for words in (("release", "web/web-000001"), ("pause", "web")):
            assert shell.run(*words, *arm.options()).code == 0
        assert running.end(signal.SIGTERM) == 0
    assert shell.run("audit", "verify", ".evenkeel/audit.jsonl").code == 0
    changes = shell.run("audit", "show", ".evenkeel/audit.jsonl", "-o", "json").document["changes"]
    found = [(one["call"], one["actor"].split()[-1]) for one in changes]
    assert [one for one in found if one[1] != "run" or one[0] == "create"] == [
        *(("create", "run"), ("operate", "hold"), ("editSpec", "apply")),
        *(("create", "run"), ("operate", "release"), ("editSpec", "pause")),
    ]


@pytest.mark.slow
def test_pause_is_reported_at_once(shell: Shell) -> None:
    """While Azure has not answered yet, the command has already said that the fleet is paused."""
    shell.spec()
    with socket.create_server(("127.0.0.1", 0)) as silent:
        silent.settimeout(60)
        url = f"http://127.0.0.1:{silent.getsockname()[1]}"
        command = [*preloaded(), "pause", "web", "--provider", "azure", "--arm-url", url]
        with subprocess.Popen(command, cwd=shell.folder, stdout=subprocess.PIPE) as running:  # noqa: S603 -- runs Evenkeel
            try:
                assert running.stdout is not None
                with silent.accept()[0]:
                    assert select.select([running.stdout], [], [], 0)[0]
                    assert running.stdout.readline() == b"pause web: specs/web.yaml edited\n"
            finally:
                running.kill()
