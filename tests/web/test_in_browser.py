"""The status page in Chromium: accessibility, live updates and search."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.acceptance.accepted_specs import Freeze, FreezeReason
from controller.spec.values import Spot
from tests.features.autoscale.sampled_daemon import autoscaled, publish_for, run_sampled
from tests.harness.fakes.browser import Chromium, running_chromium, served, violations
from tests.harness.thorough import one_in
from tests.web.lifecycle_setup import Lifecycle
from tests.web.region_clock import SteppedClock
from tests.web.state_setup import StateSetup, mixed_fleets, named_fleet
from tests.web.test_many_fleets import many_fleets

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from playwright.async_api import Page

    from tests.engine.daemon.service_setup import ServiceSetup

pytestmark = pytest.mark.slow
SIZES: dict[str, dict[str, Any]] = {
    "phone": {"viewport": {"width": 400, "height": 800}},
    "desk": {"viewport": {"width": 1280, "height": 900}},
    "dark": {"viewport": {"width": 1280, "height": 900}, "color_scheme": "dark"},
    "wall": {"viewport": {"width": 3840, "height": 2160}},
}


@pytest.fixture(scope="module")
def chromium() -> Iterator[Chromium]:
    with running_chromium() as running:
        yield running


async def overflow(page: Page) -> int:
    return int(
        await page.evaluate(
            "document.documentElement.scrollWidth - document.documentElement.clientWidth"
        )
    )


@pytest.mark.parametrize("size", one_in(2, list(SIZES)))
def test_pages_are_accessible(chromium: Chromium, size: str) -> None:
    """On all screen sizes and colour schemes axe-core reports nothing, and no page scrolls sideways.

    ``make test`` tries half of the sizes.
    """
    setup = mixed_fleets()

    async def check() -> None:
        async with served(setup, SteppedClock(setup)) as address:
            for path in ("/", "/fleets/queue", "/fleets/queue/queue-000002"):
                async with chromium.opened(address + path, **SIZES[size]) as page:
                    await page.evaluate(
                        "document.querySelectorAll('details').forEach(e => e.open = true)"
                    )
                    assert await violations(page) == [], path
                    assert await overflow(page) == 0, path

    chromium.run(check())


@pytest.mark.parametrize("size", one_in(4, list(SIZES)))
def test_scaling_is_accessible(chromium: Chromium, tmp_path: Path, size: str) -> None:
    """The page of a fleet with `autoscale` has a picture with a time axis and no finding of axe-core, and does not scroll sideways."""
    autoscaled(tmp_path, cpu=60, requests=250)
    setup = StateSetup()

    async def script(running: ServiceSetup) -> None:
        await publish_for(running, 5, cpu=230)

    setup.store = run_sampled(tmp_path, script)[0].service.store
    setup.provider.region.clock.advance(300)

    async def check() -> None:
        async with (
            served(setup, SteppedClock(setup)) as address,
            chromium.opened(f"{address}/fleets/web", **SIZES[size]) as page,
        ):
            assert "12:00" in await page.locator(".chart .time").all_text_contents()
            assert await page.locator(".plot .load").count() == 1
            assert await violations(page) == []
            assert await overflow(page) == 0

    chromium.run(check())


@pytest.mark.parametrize("size", one_in(4, list(SIZES)))
def test_rollout_is_accessible(chromium: Chromium, size: str) -> None:
    """On the page of a fleet that rolls out, axe-core reports nothing, and nothing scrolls sideways."""
    setup = Lifecycle(update={}, drain={"timeoutMinutes": 5})
    setup.edit("2.0.0")
    setup.until(lambda plan: plan.traffic)

    async def check() -> None:
        async with (
            served(setup, SteppedClock(setup)) as address,
            chromium.opened(f"{address}/fleets/web", **SIZES[size]) as page,
        ):
            assert await page.locator("a.tile").count() == 4
            assert await violations(page) == []
            assert await overflow(page) == 0

    chromium.run(check())


def test_page_works_below_a_path_prefix(chromium: Chromium) -> None:
    """Behind a proxy with a path prefix, the page has its style, is updated live, and links to the fleets."""
    setup = mixed_fleets()

    async def check() -> None:
        async with (
            served(setup, SteppedClock(setup), prefix="/tools/evenkeel") as address,
            chromium.opened(f"{address}/") as page,
        ):
            await page.locator("#live").wait_for(state="visible")
            await page.get_by_role("link", name="queue", exact=True).click()
            assert page.url == f"{address}/fleets/queue"
            await page.locator("#live").wait_for(state="visible")
            assert (
                await page.locator(".cells a").first.evaluate(
                    "one => getComputedStyle(one).display"
                )
                != "inline"
            )

    chromium.run(check())


def test_long_words_are_broken(chromium: Chromium) -> None:
    """A long word in a message makes no page wider than the screen."""
    setup = mixed_fleets()
    setup.run_pass(named_fleet("mail", 3), Freeze(FreezeReason.SPEC_BROKEN, "x" * 400))
    setup.store.set_warnings((f"{'y' * 400}.yaml differs",))

    async def check() -> None:
        async with served(setup, SteppedClock(setup)) as address:
            for path in ("/", "/fleets/mail"):
                async with chromium.opened(address + path, **SIZES["phone"]) as page:
                    assert await overflow(page) == 0, path

    chromium.run(check())


def test_missing_image_text_is_found(chromium: Chromium) -> None:
    """The accessibility check reports an image without alternative text."""
    setup = mixed_fleets()

    async def check() -> None:
        async with served(setup, SteppedClock(setup)) as address, chromium.opened(address) as page:
            await page.evaluate(
                "document.getElementById('main').append(document.createElement('img'))"
            )
            assert any(one.startswith("image-alt") for one in await violations(page))

    chromium.run(check())


def test_problems_come_first(chromium: Chromium) -> None:
    """Cards are sorted by severity, and the heading counts the fleets with problems."""
    setup = mixed_fleets()

    async def check() -> None:
        async with served(setup, SteppedClock(setup)) as address, chromium.opened(address) as page:
            names = await page.locator(".card h2").all_inner_texts()
            assert names[:3] == ["ledger", "web", "queue"]
            heading = await page.locator("h1").inner_text()
            assert heading == "2 of 7 fleets need attention, 1 is waiting"

    chromium.run(check())


def test_page_works_without_javascript(chromium: Chromium) -> None:
    """Without JavaScript the page shows all fleets, and the search works."""
    setup = mixed_fleets()

    async def check() -> None:
        async with (
            served(setup, SteppedClock(setup)) as address,
            chromium.opened(address, java_script_enabled=False) as page,
        ):
            assert await page.locator(".card").count() == 7
            await page.fill("#q", "reconciling")
            await page.click("text=Find >> nth=-1")
            assert sorted(await page.locator(".card h2").all_inner_texts()) == ["search", "workers"]

    chromium.run(check())


def test_changes_appear_without_reload(chromium: Chromium) -> None:
    """A change updates the open page, and keeps the search text and the keyboard focus."""
    setup = StateSetup()
    fleet = named_fleet("web", 3)
    setup.converge(fleet)
    setup.run_pass(fleet)

    async def check() -> None:
        async with served(setup, SteppedClock(setup)) as address, chromium.opened(address) as page:
            await page.wait_for_selector("#live:not([hidden])")
            await page.fill("#q", "we")
            await setup.observe_again(named_fleet("web", 5))
            await page.wait_for_selector("h1:has-text('being reconciled')")
            assert await page.input_value("#q") == "we"
            assert await page.evaluate("document.activeElement.id") == "q"
            announced = await page.locator("#announcement").inner_text()
            assert announced == "The fleet is being reconciled"

    chromium.run(check())


def test_approval_opens_the_changes(chromium: Chromium) -> None:
    """An open page unfolds its changes when they begin to wait for approval, and keeps what the reader has unfolded."""
    setup = StateSetup()
    setup.converge(named_fleet("web", 12))
    setup.run_pass(named_fleet("web", 13))

    async def check() -> None:
        async with (
            served(setup, SteppedClock(setup)) as address,
            chromium.opened(f"{address}/fleets/web") as page,
        ):
            await page.wait_for_selector("#live:not([hidden])")
            await page.click("#details summary")
            await setup.observe_again(named_fleet("web", 1))
            await page.wait_for_selector(".badge.approval")
            assert await page.locator("#changes[open], #details[open]").count() == 2

    chromium.run(check())


def test_typing_filters_fleets(chromium: Chromium) -> None:
    """Typing in the search field hides fleets that do not match, and updates the count."""
    setup = mixed_fleets()

    async def check() -> None:
        async with served(setup, SteppedClock(setup)) as address, chromium.opened(address) as page:
            await page.fill("#q", "ready")
            assert await page.locator(".card:visible").count() == 2
            assert await page.locator("#found").inner_text() == "2 of 7"

    chromium.run(check())


@pytest.mark.parametrize(("pace", "shown"), [(1.0, "in 5m"), (60.0, "in 5s")])
def test_countdown_shows_real_time(chromium: Chromium, pace: float, shown: str) -> None:
    """The time until the next pass is in real seconds, also if the region's time runs faster."""
    setup = StateSetup()
    fleet = named_fleet("web", 3)
    setup.converge(fleet)
    setup.run_pass(fleet)

    async def check() -> None:
        async with (
            served(setup, SteppedClock(setup), pace) as address,
            chromium.opened(address) as page,
        ):
            due = page.locator("time.due")
            # In this test the region's clock differs from the browser's by days, and does not advance.
            first = await due.inner_text()
            assert first in {shown, "in 4m59s", "in 4s"}
            await page.wait_for_selector(f"time.due:not(:text-is('{first}'))")
            assert await due.inner_text() != first
            assert ("60 times as fast" in await page.inner_text("header")) is (pace != 1)

    chromium.run(check())


def test_typing_filters_vms(chromium: Chromium) -> None:
    """On a fleet's page, typing in the search field hides VMs that do not match."""
    setup = mixed_fleets()

    async def check() -> None:
        async with (
            served(setup, SteppedClock(setup)) as address,
            chromium.opened(f"{address}/fleets/queue") as page,
        ):
            await page.fill("#q", "no: locked")
            assert await page.locator("tr[data-text]:visible").count() == 3
            assert await page.locator("#found").inner_text() == "3 of 9"

    chromium.run(check())


def test_keyboard_reaches_a_fleet(chromium: Chromium) -> None:
    """The keyboard alone leads past the header to the first fleet and to its page."""
    setup = mixed_fleets()

    async def check() -> None:
        async with served(setup, SteppedClock(setup)) as address, chromium.opened(address) as page:
            await page.keyboard.press("Tab")
            assert await page.evaluate("document.activeElement.className") == "skip"
            await page.keyboard.press("Enter")
            # The first link leads to the card of the most severe problem, the next one to its page.
            await page.keyboard.press("Tab")
            await page.keyboard.press("Enter")
            await page.wait_for_url("**#fleet-ledger")
            await page.keyboard.press("Tab")
            await page.keyboard.press("Enter")
            await page.wait_for_url("**/fleets/ledger")

    chromium.run(check())


def test_large_fleet_fits_the_screen(chromium: Chromium) -> None:
    """The picture of a fleet of 1,000 VMs fits on the screen, and its page links to each VM."""
    setup = StateSetup()
    fleet = named_fleet("huge", 1000, spot=Spot(100, 60))
    setup.converge(fleet)
    setup.run_pass(fleet)

    async def check() -> None:
        async with served(setup, SteppedClock(setup)) as address, chromium.opened(address) as page:
            boxes = [await lane.bounding_box() for lane in await page.locator(".lane svg").all()]
            assert len(boxes) == 3
            assert all(box and box["height"] < 400 for box in boxes)
            assert await page.locator(".lane svg").first.get_attribute("aria-label") == (
                "zone 1: 214 Regular; 120 Spot"
            )
            await page.goto(f"{address}/fleets/huge")
            assert await page.locator(".cells").first.is_hidden()
            await page.click("#each summary")
            assert await page.locator(".cells a").count() == 1000

    chromium.run(check())


def test_open_page_does_not_delay_shutdown(chromium: Chromium) -> None:
    """The server shuts down at once although a page listens to its event stream."""
    setup = mixed_fleets()

    async def check() -> float:
        loop = asyncio.get_running_loop()
        async with served(setup, SteppedClock(setup)) as address, chromium.opened(address) as page:
            await page.wait_for_selector("#live:not([hidden])")
            started = loop.time()
            setup.store.set_stopping()
            await page.wait_for_selector("#live", state="hidden")
            return loop.time() - started

    assert chromium.run(check()) < 10


def test_search_covers_all_pages(chromium: Chromium) -> None:
    """With several pages of fleets, typing searches all of them, and the page is accessible and fits a phone."""
    setup = many_fleets(130, 3, frozen=2)

    async def check() -> None:
        async with (
            served(setup, SteppedClock(setup)) as address,
            chromium.opened(f"{address}/?page=3", **SIZES["phone"]) as page,
        ):
            assert await overflow(page) == 0
            assert await violations(page) == []
            await page.fill("#q", "f12")
            await page.wait_for_selector("#fleet-f129")
            assert await page.inner_text("#found") == "10 of 130"
            await page.click(".statuses .error")
            await page.wait_for_url("**/?q=f12&status=Frozen")
            assert await page.locator("article").count() == 2

    chromium.run(check())
