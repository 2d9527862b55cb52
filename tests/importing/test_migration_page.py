"""The example of docs/guides/migration.md through the Azure SDK and an emulator on the loopback interface, and the role that it needs."""

from __future__ import annotations

import json
import shlex
from typing import TYPE_CHECKING

import pytest

from tests.cli.commands.test_azure_commands import serving
from tests.docs.pages import DOCS, blocks
from tests.docs.transcripts import exchanges, matches
from tests.harness.migrating_fleet import AVAILABILITY_SET, UNIFORM, MigratingFleet, Owner
from tests.harness.source_files import ROOT
from tests.providers.azure.test_azure_role import ROLE, action_of

if TYPE_CHECKING:
    from tests.cli.command_line import Ran, Shell


@pytest.mark.slow
def test_example(shell: Shell) -> None:
    """The commands print what the page shows, and the only requests that change old VMs deallocate and start each once."""
    spec = (ROOT / "examples" / "migration.yaml").read_text()
    shell.write("specs/web.yaml", spec)
    shown = {block.language: block for block in blocks(DOCS / "guides/migration.md")}
    with serving() as arm:
        owner = Owner(arm.emulator)
        owner.network()
        owner.uniform(3, tags={})

        def run(*words: str) -> Ran:
            return shell.run(
                *words, env={"EVENKEEL_PROVIDER": "azure", "EVENKEEL_ARM_URL": arm.url}
            )

        assert f"migrateFrom: {UNIFORM}" in run("import", "web-rg/legacy").out
        for exchange in exchanges(shown["console"]):
            program, *words = shlex.split(exchange.command)
            if program == "az":
                owner.send(
                    "PATCH", UNIFORM, {"tags": dict([words[words.index("--tags") + 1].split("=")])}
                )
            elif program == "echo":
                shell.write("specs/web.yaml", f"{spec}{words[0]}\n")
            else:
                # Single passes, each by a new process, take the place of the waits of this command.
                for _ in range(16 if "--until-converged" in words else 0):
                    assert run("reconcile", "specs").code == 0
                    arm.emulator.region.clock.advance(120)
                ran = run(*words)
                assert matches(
                    " ".join((ran.err + ran.out).split()),
                    (" ".join(("…", *exchange.lines, "…")).replace(" …", "…").replace("… ", "…"),),
                ), ran.err + ran.out
    changes = [
        path.removeprefix(UNIFORM)
        for method, path in arm.requests
        if method != "GET" and "legacy" in path
    ]
    assert changes == [
        f"/virtualMachines/{number}/{what}"
        for what in ("deallocate", "start")
        for number in range(3)
    ]


@pytest.mark.slow
def test_role_allows_the_requests() -> None:
    """The role has exactly the actions of the requests for old sets, and those for the locks and NICs of their group."""
    sent = set()
    for source in (UNIFORM, AVAILABILITY_SET):
        fleet = MigratingFleet(1, source, through_sdk=True)
        fleet.converge()
        fleet.edit(migration="Back")
        fleet.converge()
        words = ("legacy", "autoscalesettings", "/locks")
        sent |= {
            action_of(one)
            for one in fleet.cloud.transport.sent
            if any(word in one.path.lower() for word in words)
        }
    assert sent == set(json.loads(ROLE.with_name("migration-role.json").read_text())["Actions"])
