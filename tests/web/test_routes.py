"""The routes of the status page: methods, headers, caching and the event stream."""

from __future__ import annotations

import asyncio
import re
from typing import TYPE_CHECKING
from urllib.parse import urljoin

import pytest
from aiohttp import ClientSession, ClientTimeout

from tests.engine.reconcile_setup import run
from tests.harness.fakes.browser import served
from tests.harness.thorough import one_in
from tests.web.region_clock import SteppedClock
from tests.web.state_setup import mixed_fleets, named_fleet

if TYPE_CHECKING:
    from collections.abc import Sequence

    from aiohttp import ClientResponse

pytestmark = pytest.mark.slow

OTHER_ROUTES = ("api/v1/fleets", "api/v1/events", "metrics", "readyz?verbose")
"""Linked routes that do not belong to the status page."""

PATHS = ("/", "/?q=web", "/fleets/web", "/fleets/web/web-000001", "/static/live.js")


def responses(paths: Sequence[str], method: str = "GET") -> list[tuple[int, dict[str, str], str]]:
    """Return status, headers and text of each path."""
    setup = mixed_fleets()

    async def ask() -> list[tuple[int, dict[str, str], str]]:
        found = []
        async with served(setup, SteppedClock(setup)) as address, ClientSession() as session:
            for path in paths:
                async with session.request(method, address + path) as one:
                    found.append((one.status, dict(one.headers), await one.text()))
        return found

    return run(ask())


async def line(stream: ClientResponse) -> str:
    return (await asyncio.wait_for(stream.content.readline(), 10)).decode().strip()


def test_pages_load_only_own_content() -> None:
    """Headers forbid foreign scripts, frames and sniffing; pages have no inline script or style."""
    for status, headers, text in responses(PATHS):
        assert status == 200
        assert "default-src 'none'" in headers["Content-Security-Policy"]
        assert headers["X-Content-Type-Options"] == "nosniff"
        if headers["Content-Type"].startswith("text/html"):
            assert "style=" not in text
            assert "<script>" not in text
            assert "http://" not in text.replace("http://www.w3.org", "")


@pytest.mark.parametrize("method", ["POST", "PUT", "PATCH", "DELETE"])
def test_pages_accept_only_get(method: str) -> None:
    """Other methods are answered with 405."""
    found = responses(("/", "/fleets/web", "/events"), method)
    assert [status for status, _, _ in found] == [405] * 3


@pytest.mark.parametrize(
    "path", one_in(2, ["/", "/fleets/web", "/fleets/web/web-000001", "/fleets/web/no"], 1)
)
def test_links_keep_a_path_prefix(path: str) -> None:
    """Behind a proxy that adds a prefix to all paths, each link, form and file of a page is found."""
    prefix = "http://ops.example/tools/evenkeel"
    ((_, _, text),) = responses([path])
    found = {
        urljoin(prefix + path, one) for one in re.findall(r'(?:href|src|action)="(.*?)"', text)
    }
    assert {f"{prefix}/", f"{prefix}/static/style.css", f"{prefix}/static/live.js"} <= found
    assert [one for one in found if not one.startswith(f"{prefix}/")] == []
    pages = sorted(found - {f"{prefix}/{name}" for name in OTHER_ROUTES} - {f"{prefix}{path}#main"})
    answers = responses([one.removeprefix(prefix).partition("#")[0] for one in pages])
    assert {status for status, _, _ in answers} == {200}


def test_unknown_pages_are_404() -> None:
    """Unknown fleets, VMs and files are answered with 404."""
    paths = ("/fleets/other", "/fleets/web/other", "/static/../pages.py", "/static/none.js")
    assert [status for status, _, _ in responses(paths)] == [404] * 4


def test_stream_announces_changes() -> None:
    """The event stream sends the current version, then each new one, and ends when the daemon shuts down."""
    setup = mixed_fleets()
    versions: list[int] = []

    async def read() -> list[str]:
        timeout = ClientTimeout(total=30)
        async with (
            served(setup, SteppedClock(setup)) as address,
            ClientSession(timeout=timeout) as session,
            session.get(f"{address}/events") as stream,
        ):
            versions.append(setup.store.version)
            received = [await line(stream) for _ in range(3)]
            await setup.observe_again(named_fleet("mail", 4))
            versions.append(setup.store.version)
            received += [await line(stream) for _ in range(2)]
            setup.store.set_stopping()
            await asyncio.wait_for(stream.content.read(), 10)
            return received

    changed = "event: changed"
    received = run(read())
    assert received == [changed, f"data: {versions[0]}", "", changed, f"data: {versions[1]}"]


def test_simultaneous_readers_share_a_page() -> None:
    """Readers who request a page in the same second get the same text."""
    setup = mixed_fleets()

    async def ask() -> set[str]:
        async with (
            served(setup, SteppedClock(setup)) as address,
            ClientSession() as session,
        ):

            async def one() -> str:
                async with session.get(address) as found:
                    return await found.text()

            return set(await asyncio.gather(*(one() for _ in range(10))))

    assert len(run(ask())) == 1


def test_page_is_rendered_once_a_second() -> None:
    """A state that changes with each request is rendered once a second."""
    setup = mixed_fleets()
    clock = SteppedClock(setup)

    async def ask() -> list[str]:
        async with served(setup, clock) as address, ClientSession() as session:
            found = []
            for _ in range(5):
                await setup.observe_again(named_fleet("mail", 4))
                async with session.get(address) as answer:
                    found.append(await answer.text())
            clock.elapsed += 1
            async with session.get(address) as answer:
                return [*found, await answer.text()]

    *same, later = run(ask())
    assert len(set(same)) == 1
    assert f'data-version="{setup.store.version - 1}"' in later
    assert later not in same


def test_page_is_served_with_and_without_gzip() -> None:
    """A client that does not accept gzip gets the same page uncompressed."""
    setup = mixed_fleets()

    async def ask() -> list[tuple[str | None, bytes]]:
        found = []
        async with served(setup, SteppedClock(setup)) as address:
            for coding in ("gzip", "identity"):
                async with (
                    ClientSession(headers={"Accept-Encoding": coding}) as session,
                    session.get(address) as answer,
                ):
                    found.append((answer.headers.get("Content-Encoding"), await answer.read()))
        return found

    (first, compressed), (second, uncompressed) = run(ask())
    assert (first, second) == ("gzip", None)
    assert compressed == uncompressed
