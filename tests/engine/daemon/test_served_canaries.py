"""A daemon whose inputs contain marked secrets: none of them appears in any of its outputs."""

from __future__ import annotations

import signal
import stat
import urllib.error
import urllib.request
from typing import TYPE_CHECKING

import pytest

from controller.cli.handlers.run import ServedDescriptions
from controller.engine.daemon.liveness import Liveness
from controller.engine.daemon.state_store import StateStore
from controller.engine.system.clock import WallClock
from controller.web.metrics import Metrics, MetricsSnapshot
from controller.web.routes import ServerContext, routes_of
from tests.cli.command_line import Shell
from tests.harness.builders import NOW
from tests.harness.canaries import (
    ANSWERS,
    BROKEN,
    CONFIGS,
    ENVIRONMENT,
    in_files,
    leaks,
    rejecting_arm,
    with_error,
    write_spec_with_secrets,
)
from tests.harness.fakes.daemon_process import daemon, get_json

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from tests.harness.fakes.daemon_process import Process

pytestmark = pytest.mark.slow
MEMBER = "web-000001"
QUIET = ("--speed", "30", "--resync", "3600")
"""Nothing reads the log while pages are requested, and a full pipe would block the daemon."""
VARIABLES = {**ENVIRONMENT, "EVENKEEL_CONFIG": "c.yaml"}


@pytest.fixture
def shell(tmp_path: Path) -> Shell:
    """A shell with a valid spec, an invalid one for each kind of error, and a config file, all with secrets."""
    shell = Shell(tmp_path)
    good = write_spec_with_secrets(shell).read_text()
    for name in BROKEN:
        path = tmp_path / shell.spec(f"b-{name}", replicas=1)
        path.write_text(with_error(path.read_text(), name))
    assert (tmp_path / "specs/web.yaml").read_text() == good
    shell.write("c.yaml", CONFIGS["url"])
    return shell


def templates() -> set[str]:
    """The paths of all routes."""
    store, clock = StateStore(NOW), WallClock()
    metrics = Metrics("1", lambda: MetricsSnapshot(store.view(), 0, 0))
    return {
        one.path
        for one in routes_of(
            ServerContext(store, Liveness(clock), clock, clock), ServedDescriptions(), metrics
        )
    }


def paths(template: str, fleets: list[str]) -> Iterator[str]:
    """The requests for one route: for each fleet, and with each query."""
    of_fleets = fleets if "{fleet}" in template else [""]
    for fleet in of_fleets:
        path = template.format(fleet=fleet, name="style.css", instance=MEMBER, action="pause")
        yield path
        if path.endswith("/explain"):
            yield from (f"{path}?form=text", f"{path}?form=text&instance={MEMBER}")
            yield f"{path}?instance={MEMBER}"
    if template in {"/", "/readyz", "/livez", "/healthz", "/api/v1/events"}:
        yield from (f"{template}?verbose", f"{template}?q=web", f"{template}?fleet=web")


def answer(url: str) -> str:
    """Status line, headers and body of an answer; of the endless stream only the first line."""
    try:
        with urllib.request.urlopen(url, timeout=20) as got:  # noqa: S310 -- loopback
            text = got.readline() if url.endswith("/events") else got.read()
            return f"{got.status}\n{got.headers}\n{text.decode()}"
    except urllib.error.HTTPError as error:
        with error:
            return f"{error.code}\n{error.headers}\n{error.read().decode()}"


def all_answers(url: str) -> dict[str, str]:
    """The answers to all requests."""
    fleets = [one["name"] for one in get_json(f"{url}/api/v1/fleets")["items"]]
    assert {"web", "b-password"} <= {*fleets}
    asked = [path for template in sorted(templates()) for path in paths(template, fleets)]
    return {path: answer(url + path) for path in asked}


def leaks_in(answers: dict[str, str]) -> list[str]:
    return [leak for path, text in answers.items() for leak in leaks(text, path)]


def wait_until_ready(process: Process) -> str:
    """Wait until the fleet with the valid spec has converged. Return the address."""
    url = process.url()
    process.event("pass", fleet="web", observed=2, notes=[])
    return url


@pytest.mark.slow
def test_daemon_shows_no_secrets(shell: Shell) -> None:
    """Routes, log, audit trail, state directory and evidence bundle have no secrets, with valid and with broken specs."""
    with daemon(shell.folder, "specs", *QUIET, **VARIABLES) as process:
        url = wait_until_ready(process)
        answers = all_answers(url)
        assert answers["/livez"].startswith("200")
        assert answers["/"].startswith("200")
        assert answers[f"/fleets/web/{MEMBER}"].startswith("200")
        assert answers["/metrics"].count("\nevenkeel_") > 100
        leaked = leaks_in(answers)
        spec = shell.folder / "specs/web.yaml"
        spec.write_text(spec.read_text() + BROKEN["password"])
        process.event("standing", fleet="web", freeze="SpecBroken")
        leaked += leaks_in(all_answers(url))
        assert process.end(signal.SIGTERM) == 0
    leaked += leaks(process.output, "log")
    assert '"event": "spec"' in process.output
    ran = shell.run(
        "evidence", "specs", "--out", "bundle", "--audit", ".evenkeel/audit.jsonl", env=ENVIRONMENT
    )
    leaked += leaks(f"{ran.out}\n{ran.err}", "evidence")
    assert (shell.folder / "bundle/diagnostics.json").exists()
    assert "create" in (shell.folder / ".evenkeel/audit.jsonl").read_text()
    assert leaked + in_files(shell.folder) == []
    # The search does find secrets in the region's file, and the file with unredacted specs is private.
    kept = shell.folder / ".evenkeel/sources.json"
    assert len(leaks((shell.folder / ".evenkeel/region.json").read_text(), "region")) >= 5
    assert stat.S_IMODE(kept.stat().st_mode) == 0o600


@pytest.mark.slow
def test_azure_errors_show_no_secrets(shell: Shell) -> None:
    """Secrets in error messages of Azure appear in no page, API, metric, log or audit trail."""
    with (
        rejecting_arm(ANSWERS) as arm,
        daemon(
            shell.folder, "specs", "--provider", "azure", "--arm-url", arm, **VARIABLES
        ) as process,
    ):
        url = process.url()
        process.event("pass", fleet="web")
        answers = all_answers(url)
        assert "AuthorizationFailed" in answers["/api/v1/fleets/web"]
        assert "AuthorizationFailed" in answers["/fleets/web"]
        assert process.end(signal.SIGTERM) == 0
    assert "AuthorizationFailed" in process.output
    assert leaks_in(answers) + leaks(process.output, "log") + in_files(shell.folder) == []


@pytest.mark.parametrize("name", sorted(CONFIGS.keys() - {"url"}))
def test_invalid_config_shows_no_secrets(shell: Shell, name: str) -> None:
    """A daemon with an invalid config file ends with an error that shows no secret."""
    shell.write("c.yaml", CONFIGS[name])
    with daemon(shell.folder, "specs", **VARIABLES) as process:
        assert process.wait() not in {0, -signal.SIGKILL}
    assert "evenkeel" in process.output
    assert leaks(process.output, name) == []
