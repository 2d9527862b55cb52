"""A whole daemon with the actions of its status page on loopback, in virtual time."""

from __future__ import annotations

import html
import json
import re
from contextlib import asynccontextmanager
from dataclasses import dataclass
from ipaddress import ip_network
from typing import TYPE_CHECKING, Any

from aiohttp import ClientTimeout
from aiohttp.test_utils import TestClient, TestServer

from controller.engine.actions.daemon_actions import DaemonActions
from controller.web.action_offers import Offers
from controller.web.action_pages import ActionPages, ActionSetup
from controller.web.identity import Access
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

    def vms(self) -> list[str]:
        report = self.setup.state("web").last_plan_report
        assert report is not None
        assert report.observed is not None
        return sorted(one.name for one in report.observed.members)

    def recorded(self) -> list[tuple[str, str]]:
        """Return who has done what on the page, by the audit trail."""
        lines = (self.setup.directory / "state" / "audit.jsonl").read_text().splitlines()
        return [
            (one["actor"].partition(" on the")[0], one["because"][0]["why"])
            for one in map(json.loads, lines)
            if "status page" in one.get("actor", "")
        ]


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
    pages = StatusPages(service.store, setup.host, setup.host, offers=Offers(access is not None))
    routes = [*pages.routes()]
    if access is not None:
        actions = ActionSetup(DaemonActions(service), access, service.log_action)
        routes += ActionPages(actions, pages.render).routes()
    async with TestClient(TestServer(application(routes)), timeout=ClientTimeout()) as client:
        yield Site(setup, client)


def run_site(
    directory: Path,
    story: Callable[[Site], Awaitable[None]],
    access: Access | None,
    replicas: int = 1,
    **more: Any,
) -> None:
    """Run a story when the fleet matches its spec."""
    write_spec(directory / "specs", "web", replicas)

    async def script(setup: ServiceSetup) -> None:
        await setup.until(lambda: setup.converged("web"))
        async with _served(setup, access) as site:
            await story(site)

    run_service(directory, script, **more)
