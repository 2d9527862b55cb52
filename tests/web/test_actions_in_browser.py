"""A real daemon in Chromium: an operator acts on a phone and at a desk, and every kind of page is accessible."""

from __future__ import annotations

import os
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from tests.harness.fakes.browser import Chromium, running_chromium, served, violations
from tests.harness.fakes.daemon_process import Process, daemon, run_command, write_spec
from tests.harness.thorough import THOROUGH, one_in
from tests.web.action_setup import ANA, token_file
from tests.web.region_clock import SteppedClock
from tests.web.state_setup import StateSetup, named_fleet
from tests.web.test_in_browser import overflow

if TYPE_CHECKING:
    from collections.abc import Iterator

    from playwright.async_api import Page

pytestmark = pytest.mark.slow
Seen = dict[str, str]
"""The HTML of pages by their names. They are examined in one document, because axe-core loads slowly."""
VM, LONG = "web-000001", "payments-frontend-europe-west-production-blue"
_SHOW = """text => { const page = new DOMParser().parseFromString(text, 'text/html');
    document.title = page.title; document.documentElement.lang = page.documentElement.lang;
    document.body.replaceWith(page.body) }"""
_EXAMINED_ELSEWHERE = {"index", "instance", "fleet"}
"""Pages on which ``make test`` runs axe-core in ``test_in_browser.py``."""
_CUT_OFF = """table => [...table.querySelectorAll('tbody th, tbody td:not(.blank)')].filter(cell =>
    cell.getBoundingClientRect().right > table.parentElement.getBoundingClientRect().right + 1
    || cell.scrollWidth > cell.clientWidth + 1 || !cell.checkVisibility()).map(cell => cell.textContent)"""


@pytest.fixture(scope="module")
def chromium() -> Iterator[Chromium]:
    with running_chromium() as running:
        yield running


async def examine(page: Page, name: str, seen: Seen) -> None:
    """Check a page or keep it for axe-core, and save a picture of it if EVENKEEL_PICTURES names a directory."""
    await page.wait_for_load_state()
    if THOROUGH:
        assert await violations(page) == [], name
    elif name not in _EXAMINED_ELSEWHERE:
        seen[name] = await page.evaluate("document.documentElement.outerHTML")
    assert await overflow(page) == 0, name
    if (folder := os.environ.get("EVENKEEL_PICTURES")) and page.viewport_size:
        path = Path(folder, f"{name}-{page.viewport_size['width']}.png")
        await page.screenshot(path=path, full_page=True)


async def show_plan(page: Page, token: str = ANA) -> None:
    await page.get_by_label("Your token").fill(token)
    async with page.expect_navigation():
        await page.get_by_role("button", name="Show the plan").click()


async def confirm(page: Page) -> None:
    await page.get_by_role("button", name="Confirm").click()
    await page.get_by_text("Done: ana").wait_for()


async def hold_and_scale(page: Page, url: str, seen: Seen) -> None:
    await page.goto(f"{url}/fleets/web/{VM}")
    await examine(page, "instance", seen)
    await page.get_by_role("link", name=f"Hold {VM}").click()
    await show_plan(page, "wrong")
    await page.get_by_text("the token is not valid").wait_for()
    await examine(page, "form", seen)
    await show_plan(page)
    await confirm(page)
    await examine(page, "done", seen)
    await page.get_by_role("link", name="Back to web").click()
    await page.get_by_role("link", name="Scale").click()
    await page.get_by_label("Number of VMs").fill("1")
    await page.get_by_label("Reason").fill("the sale is over")
    await show_plan(page)
    await examine(page, "plan", seen)
    await confirm(page)


async def read_and_copy(page: Page, url: str, seen: Seen) -> None:
    """At any width each cell of a VM with a long name is in sight, and a command can be copied."""
    await page.goto(f"{url}/fleets/{LONG}")
    await page.locator("summary:text-is('Commands')").click()
    own = page.viewport_size
    assert own is not None
    for width in (1400, 900, 660, 320, 400):
        await page.set_viewport_size({"width": width, "height": 800})
        assert await page.locator("table.instances").evaluate(_CUT_OFF) == [], width
    await page.set_viewport_size(own)
    assert await page.locator(".instances td:text-is('Running')").count() == 2
    await examine(page, "commands", seen)
    await page.get_by_role("button", name="Copy: evenkeel pause").click()
    await page.locator("button:text-is('Copied')").wait_for()
    copied = await page.evaluate("navigator.clipboard.readText()")
    assert copied.startswith(f"evenkeel pause {LONG}")


async def visit_without_actions(page: Page, setup: StateSetup, seen: Seen) -> None:
    errors: list[str] = []
    page.on("console", lambda entry: errors.extend([entry.text] * (entry.type == "error")))
    page.on("pageerror", lambda error: errors.append(str(error)))
    async with served(setup, SteppedClock(setup)) as address:
        await read_and_copy(page, address, seen)
        assert errors == []


async def visit_all(page: Page, url: str, seen: Seen) -> None:
    await page.goto(url)
    await page.locator("h1", has_text="matches its spec").wait_for()
    await examine(page, "index", seen)
    await hold_and_scale(page, url, seen)
    await page.goto(f"{url}/fleets/web")
    await page.locator("#deleted summary").wait_for()
    await page.locator("tr[data-text^='web-000002']").wait_for(state="detached")
    await examine(page, "fleet", seen)
    for name, path in (("deleted", "web/web-000002"), ("missing", "wbe")):
        await page.goto(f"{url}/fleets/{path}")
        await examine(page, name, seen)


@pytest.mark.parametrize("width", one_in(2, [400, 1400]))
def test_operator_acts_on_the_page(chromium: Chromium, tmp_path: Path, width: int) -> None:
    """A command is copied, a VM held and the other one scaled away; axe-core reports nothing on any page on the way."""
    setup, fleet = StateSetup(), named_fleet(LONG, 2)
    setup.converge(fleet)
    setup.run_pass(fleet)
    write_spec(tmp_path / "specs", "web", 2)
    assert run_command(tmp_path, "reconcile", "specs", "--until-converged").returncode == 0

    async def story(running: Process) -> None:
        async with await chromium.browser.new_page(
            viewport={"width": width, "height": 800},
            reduced_motion="reduce",
            permissions=["clipboard-read", "clipboard-write"],
        ) as page:
            seen: Seen = {}
            url = running.url()
            await visit_without_actions(page, setup, seen)
            await visit_all(page, url, seen)
            # This page has the style, but no live updates.
            await page.goto(f"{url}/actions/web/pause")
            for name, text in seen.items():
                await page.evaluate(_SHOW, text)
                assert await violations(page) == [], name

    tokens = ("--action-tokens", str(token_file(tmp_path)))
    with daemon(tmp_path, "specs", "--speed", "60", "--resync", "3600", *tokens) as running:
        chromium.run(story(running))
    assert "replicas: 1" in (tmp_path / "specs" / "web.yaml").read_text()
    assert ANA not in running.output + (tmp_path / ".evenkeel" / "audit.jsonl").read_text()
