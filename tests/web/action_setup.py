"""A whole daemon with the actions of its status page on loopback, in virtual time."""

from __future__ import annotations

import html
import json
import re
import subprocess
from contextlib import asynccontextmanager
from dataclasses import dataclass
from functools import cache, partial
from ipaddress import ip_network
from typing import TYPE_CHECKING, Any

import click
from aiohttp import ClientTimeout
from aiohttp.test_utils import TestClient, TestServer
from jsonschema import Draft202012Validator

from controller.cli.main import cli
from controller.cli.output.suggested_command import accepted_options
from controller.core.model.suggestions import Invocation
from controller.engine.actions.daemon_actions import DaemonActions
from controller.web.action_api import action_routes
from controller.web.action_offers import Offers
from controller.web.action_pages import ActionPages, ActionSetup
from controller.web.identity import Access
from controller.web.openapi import openapi_text
from controller.web.server import application
from controller.web.status_pages import StatusPages
from tests.engine.daemon.service_setup import ServiceSetup, run_service
from tests.harness.fakes.daemon_process import write_spec

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable
    from pathlib import Path

ANA, BOB = "a" * 32, "b" * 32


@dataclass(frozen=True)
class Answer:
    """A page with its status."""

    status: int
    page: str

    @property
    def text(self) -> str:
        return " ".join(html.unescape(re.sub(r"<[^>]*>", "", self.page)).split())

    @property
    def ticket(self) -> str:
        found = re.search(r'name="ticket" value="([^"]+)"', self.page)
        assert found, self.text
        return html.unescape(found[1])


@dataclass(frozen=True)
class Site:
    """The status page of a daemon with the fleet ``web``."""

    setup: ServiceSetup
    client: TestClient[Any, Any]

    @property
    def spec(self) -> Path:
        return self.setup.directory / "specs" / "web.yaml"

    async def get(self, path: str) -> Answer:
        await self.setup.host.sleep(1)  # pages are kept for a second
        async with self.client.get(path) as response:
            return Answer(response.status, await response.text())

    async def post(self, action: str, headers: Any = None, **form: str) -> Answer:
        async with self.client.post(
            f"/actions/web/{action}", data=form, headers=headers
        ) as response:
            return Answer(response.status, await response.text())

    async def act(self, action: str, token: str = ANA, **form: str) -> Answer:
        """Confirm an action, wait for the pass after it, and return the plan that was shown."""
        plan = await self.post(action, token=token, **form)
        done = await self.post(action, ticket=plan.ticket)
        assert done.status == 200, done.text
        await self.setup.host.sleep(10)
        return plan

    async def api(
        self, action: str, token: str = ANA, headers: Any = None, **body: object
    ) -> tuple[int, Any]:
        """Return the status and the JSON of an answer, which must fit the OpenAPI document."""
        sent = {"Authorization": f"Bearer {token}", **(headers or {})}
        path = f"/api/v1/fleets/web/actions/{action}"
        async with self.client.post(path, json=body, headers=sent) as response:
            answer = await response.json()
        schema_of("Action" if response.ok else "Error").validate(answer)
        return response.status, answer

    async def call(self, action: str, **body: object) -> Any:
        """Confirm an action through the API, wait for the pass after it, and return the plan that was shown."""
        _, plan = await self.api(action, **body)
        assert "ticket" in plan, plan
        while (done := (await self.api(action, ticket=plan["ticket"]))[1]).get("code") == "Busy":
            await self.setup.host.sleep(3)
        assert done.get("done"), done
        await self.setup.host.sleep(10)
        return plan

    def edit(self, old: str, new: str) -> None:
        """Change the spec, also if it is not in a plain directory."""
        text = self.spec.read_text()
        assert old in text
        self.spec.write_text(text.replace(old, new))
        if (self.spec.parent / ".git").exists():
            commit(self.spec.parent)
        self.setup.service.rescan()

    def vms(self) -> list[str]:
        report = self.setup.state("web").last_plan_report
        assert report is not None
        assert report.observed is not None
        return sorted(one.name for one in report.observed.members)

    def recorded(self) -> list[tuple[str, str]]:
        """Return who has done what at the daemon, by the audit trail."""
        lines = (self.setup.directory / "state" / "audit.jsonl").read_text().splitlines()
        return [
            (re.split(" on the| through the", one["actor"])[0], one["because"][0]["why"])
            for one in map(json.loads, lines)
            if re.search("status page|the API", one.get("actor", ""))
        ]


@cache
def schema_of(name: str) -> Draft202012Validator:
    """Return the validator for a schema of the OpenAPI document."""
    return Draft202012Validator(json.loads(openapi_text())["components"]["schemas"][name])


def commit(specs: Path) -> None:
    who = ("-c", "user.name=ana", "-c", "user.email=ana@example.com")
    for words in (("init", "-q"), ("add", "."), (*who, "commit", "-qm", "edit")):
        subprocess.run(["git", "-C", str(specs), *words], check=True)  # noqa: S603, S607 -- fixed words


def make_foreign(specs: Path, kind: str, replicas: int = 1) -> None:
    """Write the spec of ``web`` where a daemon does not edit it: into ``git``, or behind a ``link`` as of a ConfigMap."""
    write_spec(specs, "web", replicas)
    if kind == "git":
        commit(specs)
    else:
        specs.symlink_to(specs.rename(specs.with_name("revision")))


def token_file(directory: Path) -> Path:
    file = directory / "tokens"
    file.touch(0o600)
    file.write_text(f"# on call\nana {ANA}\n\nBob <b>Brown {BOB}\n")
    return file


def proxy(address: str = "127.0.0.1", *users: str) -> Access:
    return Access(None, "X-Forwarded-User", (ip_network(address),), frozenset(users))


@asynccontextmanager
async def _served(setup: ServiceSetup, access: Access | None) -> AsyncIterator[Site]:
    service = setup.service
    offers = Offers(
        access is not None, invocation=Invocation(partial(accepted_options, click.Context(cli)))
    )
    pages = StatusPages(service.store, setup.host, setup.host, offers=offers)
    routes = [*pages.routes()]
    desk = None
    if access is not None:
        actions = ActionSetup(DaemonActions(service), access, service.log_action)
        action_pages = ActionPages(actions, pages.render)
        routes += action_pages.routes()
        desk = action_pages.desk
    routes += action_routes(desk)
    async with TestClient(TestServer(application(routes)), timeout=ClientTimeout()) as client:
        yield Site(setup, client)


def run_site(
    directory: Path,
    story: Callable[[Site], Awaitable[None]],
    access: Access | None,
    replicas: int = 1,
    edit: tuple[str, str] = ("", ""),
    **more: Any,
) -> None:
    """Run a story when the fleet matches its spec. ``edit`` replaces a text in that."""
    write_spec(directory / "specs", "web", replicas)
    spec = directory / "specs" / "web.yaml"
    spec.write_text(spec.read_text().replace(*edit))

    async def script(setup: ServiceSetup) -> None:
        await setup.until(lambda: setup.converged("web"))
        async with _served(setup, access) as site:
            await story(site)

    run_service(directory, script, **more)
