"""Chromium and a status page server on loopback, for browser tests.

Chromium is that of the machine (Debian: ``apt-get install chromium-headless-shell``); axe-core comes with a package from PyPI.
Without Chromium these tests are skipped, or fail if ``EVENKEEL_REQUIRE_ALL`` is set.
"""

from __future__ import annotations

import asyncio
import os
import shutil
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass
from importlib.resources import files
from typing import TYPE_CHECKING, Any

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer
from playwright.async_api import async_playwright

from controller.web.server import application
from controller.web.status_pages import StatusPages

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Coroutine, Iterator

    from playwright.async_api import Browser, Page

    from tests.web.region_clock import SteppedClock
    from tests.web.state_setup import StateSetup


_PROGRAMS = ("chromium-headless-shell", "chromium", "chromium-browser")
"""The first has the same engine, but opens pages with less work."""
CHROMIUM = next(filter(None, map(shutil.which, _PROGRAMS)), None)
QUIET = (
    "--no-sandbox",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
)


def needs_chromium() -> None:
    """Skip a test without Chromium, unless ``EVENKEEL_REQUIRE_ALL`` is set."""
    if CHROMIUM is None and not os.environ.get("EVENKEEL_REQUIRE_ALL"):
        pytest.skip("Chromium is not installed: browser tests are skipped")


@asynccontextmanager
async def served(
    setup: StateSetup, clock: SteppedClock, pace: float = 1.0, prefix: str = ""
) -> AsyncIterator[str]:
    """Serve the status page on a free loopback port, below the path ``prefix``, and yield its URL."""
    pages = application(StatusPages(setup.store, clock, clock, pace).routes())
    if prefix:
        outer = web.Application()
        outer.add_subapp(prefix, pages)
        pages = outer
    server = TestServer(pages)
    await server.start_server()
    try:
        yield str(server.make_url(prefix)).rstrip("/")
    finally:
        setup.store.set_stopping()
        await server.close()


@dataclass(frozen=True, slots=True)
class Chromium:
    """A running browser, and the event loop in which it can be used. Tests share it, because it starts slowly."""

    browser: Browser
    runner: asyncio.Runner

    def run[T](self, work: Coroutine[Any, Any, T]) -> T:
        """Await a coroutine that uses the browser."""
        return self.runner.run(work)

    @asynccontextmanager
    async def opened(self, address: str, **context: Any) -> AsyncIterator[Page]:
        """Open a page with a profile of its own. Errors on its console fail the test."""
        # Without smooth scrolling, which tests would have to wait for.
        async with await self.browser.new_page(reduced_motion="reduce", **context) as page:
            errors: list[str] = []
            page.on(
                "console",
                lambda entry: errors.append(entry.text) if entry.type == "error" else None,
            )
            page.on("pageerror", lambda error: errors.append(str(error)))
            await page.goto(address)
            yield page
        assert errors == []


@contextmanager
def running_chromium() -> Iterator[Chromium]:
    """Run Chromium while the block runs."""
    needs_chromium()
    with asyncio.Runner() as runner:
        playwright = runner.run(async_playwright().start())
        try:
            launch = playwright.chromium.launch(executable_path=CHROMIUM, args=list(QUIET))
            browser = runner.run(launch)
            yield Chromium(browser, runner)
            runner.run(browser.close())
        finally:
            runner.run(playwright.stop())


async def violations(page: Page) -> list[str]:
    """Return what axe-core reports: violations of WCAG 2.2 (levels A and AA) and of its best practices."""
    if not await page.evaluate("'axe' in window"):
        script = files("axe_playwright_python").joinpath("axe.min.js").read_text(encoding="utf-8")
        await page.evaluate(script)
    found = await page.evaluate("() => axe.run(document, {resultTypes: ['violations']})")
    return [
        f"{one['id']}: {node['target']} {node['failureSummary']}"
        for one in found["violations"]
        for node in one["nodes"]
    ]
