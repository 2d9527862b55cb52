"""Commands, the API, the page and the events give the same answer about a deleted VM."""

from __future__ import annotations

import html
import json
from pathlib import Path
from typing import Any

import pytest
from aiohttp import ClientSession
from aiohttp.test_utils import TestServer

from controller.cli.output.daemon_text import DaemonDescriptions
from controller.engine.audit.deletion_lookup import DeletionLookup
from controller.engine.daemon.state_store import StateStore
from controller.web.descriptions import description_routes
from controller.web.server import application
from controller.web.status_pages import StatusPages
from tests.cli.command_line import Shell
from tests.engine.audit.history_setup import HOST
from tests.engine.daemon.service_setup import ServiceSetup, run_service
from tests.engine.reconcile_setup import run
from tests.harness.builders import NOW
from tests.harness.fakes.daemon_process import write_spec
from tests.web.region_clock import SteppedClock
from tests.web.state_setup import StateSetup

pytestmark = pytest.mark.slow


def words(text: str) -> str:
    """A text on one line."""
    return " ".join(text.split())


async def shrink(setup: ServiceSetup) -> None:
    """Delete one VM of a fleet of three."""
    await setup.until(lambda: setup.converged("web"))
    setup.spec("web", 2)
    await setup.until(lambda: any(one.event.reason == "Deleted" for one in setup.events("web")))


async def fetch(store: StateStore, trail: Path, *paths: str) -> list[tuple[int, str]]:
    """Return status and text of each path, from a server with this state."""
    clock, lookup = SteppedClock(StateSetup()), DeletionLookup(trail, HOST)
    routes = (
        *description_routes(store, clock, DaemonDescriptions(), lookup),
        *StatusPages(store, clock, clock, deletions=lookup).routes(),
    )
    async with TestServer(application(routes)) as server, ClientSession() as session:
        answers = [await session.get(server.make_url(path)) for path in paths]
        return [(one.status, await one.text()) for one in answers]


@pytest.mark.parametrize("has_spec", [True, False])
def test_all_outputs_agree(tmp_path: Path, has_spec: bool) -> None:
    """After a daemon has deleted a VM, all outputs have the same facts, also without the spec of the fleet."""
    write_spec(tmp_path / "specs", "web", 3)
    setup, _ = run_service(tmp_path, shrink)
    [event] = (one.event for one in setup.events("web") if one.event.reason == "Deleted")
    name, trail, shell = event.subject, tmp_path / "state/audit.jsonl", Shell(tmp_path)
    store = setup.service.store if has_spec else StateStore(NOW)
    if not has_spec:
        (tmp_path / "specs/web.yaml").unlink()
    explain = f"/api/v1/fleets/web/explain?instance={name}"
    paths = (explain, f"{explain}&form=text", f"/fleets/web/{name}", "/fleets/web/web-000099")
    (_, served), (_, text), (status, page), (missing, _) = run(fetch(store, trail, *paths))
    assert (status, missing) == (200, 404)
    commands = (
        ("explain", f"web/{name}", "--state-dir", "state"),
        ("audit", "show", str(trail), "--instance", name),
    )
    [found] = json.loads(served)["deletions"]
    assert (found["state"], found["reason"]) == ("Deleted", "ScaleIn")
    for command in commands:
        assert shell.run(*command, "-o", "json").document["deletions"] == [found]
    request: dict[str, Any] = found["request"]
    facts = (found["why"], request["revision"], request["plan"][:19], f"pid {request['pid']}")
    texts = (text, html.unescape(page), event.message, *(shell.run(*one).out for one in commands))
    for one in texts:
        assert [fact for fact in facts if fact not in words(one)] == [], one


def test_commands_name_the_person(tmp_path: Path) -> None:
    """A VM that was replaced on request names who asked and why, and its successor; ``get events`` has it too."""
    shell, env = Shell(tmp_path), {"EVENKEEL_AUDIT": "audit.jsonl", "SUDO_USER": "ana"}
    spec = shell.converged(replicas=2)
    shell.run("replace", "web/web-000001", "--reason", "bad disk", env=env)
    shell.run("reconcile", spec, "--until-converged", env=env | {"SUDO_USER": "bo"})
    for command in (("explain", "web/web-000001"), ("get", "events")):
        text = words(shell.run(*command, env=env).out).lower()
        assert "requested by: ana as " in text
        assert "requests to replace web-000001: bad disk" in text
        assert "process: bo as " in text
        assert "replaced by: web-000003" in text


def test_explain_confirms_by_name(tmp_path: Path) -> None:
    """``explain`` finds a VM deleted that no recorded pass has missed yet. Without a trail it says how to name one."""
    shell = Shell(tmp_path)
    shell.run("reconcile", shell.spec(replicas=1), "--until-converged", "--audit", "audit.jsonl")
    shell.run("reconcile", shell.spec(replicas=0), "--until-converged")
    ran = shell.run("explain", "web/web-000001", "--audit", "audit.jsonl", "-o", "json")
    assert [(one["state"], one["cause"]) for one in ran.document["deletions"]] == [
        ("Deleted", "Outside")
    ]
    for options, hint in (
        ((), "name the audit trail with --audit"),
        (("--audit", "no"), "cannot be read"),
    ):
        ran = shell.run("explain", "web/web-000001", *options)
        assert (ran.code, hint in words(ran.err)) == (1, True)


def test_scale_command_is_the_edit(tmp_path: Path) -> None:
    """Without git, a deletion names the person who has changed the spec with a command."""
    shell, env = Shell(tmp_path), {"EVENKEEL_AUDIT": "audit.jsonl"}
    spec = shell.converged(replicas=2)
    shell.write("new.yaml", (tmp_path / spec).read_text().replace("replicas: 2", "replicas: 1"))
    applied = shell.run(
        "apply", "-f", "new.yaml", "--reason", "quiet week", env=env | {"SUDO_USER": "ana"}
    )
    assert applied.code == 0, applied.err
    shell.run("reconcile", spec, "--until-converged", env=env)
    text = words("".join(shell.run("explain", f"web/web-00000{n}", env=env).out for n in "12"))
    assert "edited by: ana as " in text
    assert "quiet week" in text
