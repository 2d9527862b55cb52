"""The recipes of docs/guides/recipes.md, each against a stand-in of its service on loopback."""

from __future__ import annotations

import base64
import json
import subprocess
import sys
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import pytest

from controller.spec.yaml.nodes import to_python
from controller.spec.yaml.syntax import compose
from tests.docs.pages import DOCS, blocks
from tests.harness.fakes.json_server import Asked, json_server, script
from tests.harness.running_fleet import vm
from tests.harness.source_files import ROOT

pytestmark = pytest.mark.slow
WORKERS = script("workers/workers.py")
CONFIGS = [
    to_python(compose(one.text).documents[0].root)
    for one in blocks(DOCS / "guides/recipes.md")
    if one.text.startswith("hooks:")
]


@dataclass
class Service:
    """The jobs of each worker by its number, and those that get none. With ``is_racing``, a job comes during the closing."""

    jobs: dict[int, int] = field(default_factory=lambda: {1: 1, 2: 0, 3: 0})
    closed: set[int] = field(default_factory=set)
    is_racing: bool = False
    domain: str = ""

    def change(self, number: int, *, is_open: bool) -> tuple[int, Any]:
        (self.closed.discard if is_open else self.closed.add)(number)
        self.jobs[number] += self.is_racing
        return 200, {}

    def remove(self, number: int) -> tuple[int, Any]:
        del self.jobs[number]
        return 204, None

    def named(self, name: str | None) -> list[int]:
        return [one for one in self.jobs if name in {None, vm(one) + self.domain}]


class Pipelines(Service):
    """One agent pool. Like Azure DevOps, it answers a bad token with 203."""

    def __call__(self, asked: Asked) -> tuple[int, Any]:
        if asked.headers["Authorization"] != f"Basic {base64.b64encode(b':secret').decode()}":
            return 203, {"value": []}
        rest = asked.path.removeprefix("/contoso/_apis/distributedtask/pools/12/agents")
        if asked.method == "PATCH":
            return self.change(int(rest[1:]), is_open=asked.body["enabled"])
        if asked.method == "DELETE":
            return self.remove(int(rest[1:]))
        shows_jobs = asked.query["includeAssignedRequest"] == "true"
        agents = [
            {"id": at, "name": vm(at) + self.domain, "enabled": at not in self.closed}
            | ({"assignedRequest": {"requestId": 7}} if self.jobs[at] and shows_jobs else {})
            for at in self.named(asked.query.get("agentName"))
        ]
        return 200, {"count": len(agents), "value": agents}


class GitHub(Service):
    """The runners of an organization, two on a page."""

    labels = ({"name": "build", "type": "custom"},)

    def __call__(self, asked: Asked) -> tuple[int, Any]:
        if asked.headers["Authorization"] != "Bearer secret":
            return 401, {}
        rest = asked.path.removeprefix("/orgs/contoso/actions/runners").split("/")[1:]
        if rest[1:] == ["labels"]:
            return self.change(int(rest[0]), is_open=asked.body == {"labels": ["build"]})
        if asked.method == "DELETE":
            return self.remove(int(rest[0]))
        runners = [
            {"id": at, "name": vm(at) + self.domain, "busy": self.jobs[at] > 0}
            | {"labels": () if at in self.closed else self.labels}
            for at in self.named(asked.query.get("name"))
        ]
        start = 2 * (int(asked.query["page"]) - 1)
        return 200, {"total_count": len(runners), "runners": runners[start : start + 2]}


class Nomad(Service):
    """Clients that also run a system job. All allocations have one status."""

    status = "running"

    def __call__(self, asked: Asked) -> tuple[int, Any]:
        if asked.headers["X-Nomad-Token"] != "secret":
            return 403, None
        if asked.path == "/v1/allocations":
            if f'ClientStatus == "{self.status}"' not in asked.query["filter"]:
                return 200, []
            kinds = {at: ["system", *["batch"] * jobs] for at, jobs in self.jobs.items()}
            return 200, [{"NodeID": str(at), "JobType": one} for at in kinds for one in kinds[at]]
        if asked.path == "/v1/nodes":
            return 200, [
                {"ID": str(at), "Name": vm(at) + self.domain}
                | {"Drain": at in self.closed and jobs > 0}
                | {"SchedulingEligibility": "ineligible" if at in self.closed else "eligible"}
                for at, jobs in self.jobs.items()
            ]
        number, action = asked.path.removeprefix("/v1/node/").split("/")
        if action == "purge":
            return self.remove(int(number))
        return self.change(int(number), is_open=asked.body.get("MarkEligible", False))


@dataclass
class Recipe:
    """A config file of the page, with the address of a stand-in."""

    config: dict[str, Any]
    url: str
    token_file: Path

    def words(self, section: str) -> list[str]:
        [entry] = self.config[section].values()
        _, role, system, url, _, *rest = entry.get("command") or entry["exec"]
        return [role, system, self.url + urlsplit(url).path, str(self.token_file), *rest]

    def hook(self, phase: str, number: int, *, simulated: bool = False) -> tuple[int, str]:
        request = json.dumps({"phase": phase, "member": vm(number), "simulated": simulated})
        return WORKERS.run(WORKERS.parse(self.words("hooks")), lambda: request)

    def metric(self) -> subprocess.CompletedProcess[str]:
        command = [sys.executable, "-IS", str(ROOT / "deploy/workers/workers.py")]
        return subprocess.run(  # noqa: S603 -- our own program
            command + self.words("metrics"), capture_output=True, text=True, check=False
        )


@pytest.fixture
def token_file(tmp_path: Path) -> Path:
    (tmp_path / "token").write_text("secret\n")
    return tmp_path / "token"


@pytest.mark.parametrize(
    ("kind", "config"), list(zip((Pipelines, GitHub, Nomad), CONFIGS, strict=True))
)
def test_recipe(kind: type[Pipelines], config: dict[str, Any], token_file: Path) -> None:
    """A worker is closed, ends the job that came meanwhile, is opened again and removed; a bad token fails all calls."""
    service = kind()
    with json_server(service) as url:
        recipe = Recipe(config, url, token_file)
        assert json.loads(recipe.metric().stdout) == {"members": {vm(1): 1, vm(2): 0, vm(3): 0}}
        assert (recipe.hook("Drain", 2, simulated=True)[0], service.closed) == (0, set())
        service.is_racing = True
        assert [recipe.hook("Drain", 2) for _ in range(2)] == [(75, "jobs left: 1")] * 2
        service.is_racing, service.jobs[2] = False, 0
        assert (recipe.hook("Drain", 2), service.closed) == ((0, ""), {2})
        assert (recipe.hook("Cancel", 2), service.closed) == ((0, ""), set())
        assert [recipe.hook("Gone", 3) for _ in range(2)] == [(0, "")] * 2
        assert list(service.jobs) == [1, 2]
        token_file.write_text("expired")
        assert [recipe.hook(one, 2)[0] for one in ("Drain", "Cancel", "Gone")] == [1, 1, 1]
        failed = recipe.metric()
        assert (failed.returncode, failed.stdout, "answered" in failed.stderr) == (1, "", True)


@pytest.mark.parametrize(
    ("label", "words"),
    [
        ({"name": "self-hosted", "type": "read-only"}, "--no-default-labels"),
        ({"name": "gpu", "type": "custom"}, "gpu would be lost"),
    ],
)
def test_other_labels(label: dict[str, str], words: str, token_file: Path) -> None:
    """A GitHub runner with a label that cannot be removed or restored fails the drain, and keeps its labels."""
    service = GitHub()
    service.labels += (label,)
    with json_server(service) as url:
        code, message = Recipe(CONFIGS[1], url, token_file).hook("Drain", 2)
    assert (code, words in message, service.closed) == (1, True, set())


def test_fewer_labels(token_file: Path) -> None:
    """A GitHub runner to which a cancelled drain would add a label fails the drain, and keeps its labels."""
    service = GitHub()
    with json_server(service) as url:
        words = [*Recipe(CONFIGS[1], url, token_file).words("hooks"), "--label", "gpu"]
        request = json.dumps({"phase": "Drain", "member": vm(2), "simulated": False})
        code, message = WORKERS.run(WORKERS.parse(words), lambda: request)
    assert (code, "gpu would be added" in message, service.closed) == (1, True, set())


@pytest.mark.parametrize(
    ("kind", "config"), list(zip((Pipelines, GitHub, Nomad), CONFIGS, strict=True))
)
def test_name_with_domain(kind: type[Pipelines], config: dict[str, Any], token_file: Path) -> None:
    """A busy worker whose name has a domain, which the metric accepts, does not pass as a VM that is not registered."""
    with json_server(kind(domain=".example.com")) as url:
        recipe = Recipe(config, url, token_file)
        code, message = recipe.hook("Drain", 1)
        assert (code, f"registered as {vm(1)}.example.com" in message) == (1, True)
        assert recipe.hook("Drain", 4) == (0, "it is not registered")


def test_agent_under_its_host_name(token_file: Path) -> None:
    """A busy worker that is registered under the host name of its VM does not pass as a VM that is not registered."""
    with json_server(Pipelines()) as url:
        words = Recipe(CONFIGS[0], url, token_file).words("hooks")
        request = {"phase": "Drain", "member": "vm-000009", "hostName": vm(1), "simulated": False}
        code, message = WORKERS.run(WORKERS.parse(words), lambda: json.dumps(request))
    assert (code, "register it as vm-000009" in message) == (1, True)


def test_disconnected_client(token_file: Path) -> None:
    """The jobs of a Nomad client that has lost its connection still run, so its drain waits for them."""
    service = Nomad()
    service.status = "unknown"
    with json_server(service) as url:
        assert Recipe(CONFIGS[2], url, token_file).hook("Drain", 1) == (75, "jobs left: 1")
