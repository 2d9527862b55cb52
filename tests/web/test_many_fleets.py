"""The API, the metrics and the status page with many fleets: pages, filters, compression, and the work that each takes."""

from __future__ import annotations

import asyncio
import gzip
import json
import re
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import cache
from itertools import pairwise
from typing import TYPE_CHECKING, Any

import pytest
from aiohttp.test_utils import TestClient, TestServer
from prometheus_client.openmetrics.exposition import generate_latest

from controller.cli.handlers.daemon_client import PAGE_ITEMS
from controller.cli.handlers.run import INTERVAL_SECONDS, keep_rendered, render_changed
from controller.core.acceptance.accepted_specs import AcceptedSpecs, Freeze, FreezeReason
from controller.web.api import api_routes, fleet_item, instance_items
from controller.web.fleet_pages import PAGE_FLEETS
from controller.web.metrics import Metrics, MetricsSnapshot, metrics_routes
from controller.web.pages import Pages
from controller.web.server import application
from controller.web.status_pages import StatusPages
from tests.cli.command_line import Shell
from tests.harness.builders import NOW
from tests.harness.call_counts import count_calls, counting_calls
from tests.web.region_clock import SteppedClock
from tests.web.state_setup import StateSetup, mixed_fleets, named_fleet
from tests.web.test_metrics import all_metrics
from tests.web.test_server_option import serving

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable
    from pathlib import Path

    from controller.engine.daemon.state_store import FleetState

pytestmark = pytest.mark.slow

PAGES = Pages()
BROKEN = Freeze(FreezeReason.SPEC_BROKEN, "unknown field `replica`")


@cache
def observed_state(members: int) -> FleetState:
    """Return the state of a fleet that matches its spec."""
    setup, fleet = StateSetup(), named_fleet("model", members)
    setup.converge(fleet)
    setup.run_pass(fleet)
    return setup.store.view().fleets[0]


def many_fleets(count: int, members: int, frozen: int = 0) -> StateSetup:
    """Return fleets with copies of one observation. Every other one has the label team=a, and the last ones are frozen."""
    setup, model = StateSetup(), observed_state(members)
    specs = [
        replace(
            model.accepted_spec,
            key=f"{model.key}{number}",
            name=f"f{number:03d}",
            fleet=replace(model.accepted_spec.fleet, labels={"team": "ab"[number % 2]}),
            freeze=BROKEN if number >= count - frozen else None,
        )
        for number in range(count)
    ]
    setup.store.set_accepted_specs(AcceptedSpecs(tuple(specs)))
    for spec in specs:
        report, history = replace(model.report), model.condition_history
        setup.store.update_fleet(
            spec.key,
            report=report,
            last_plan_report=report,
            condition_history=history,
            next_pass_at=NOW,
        )
    return setup


def metrics_of(setup: StateSetup) -> Metrics:
    """Return metrics that have counted one pass of each fleet."""
    metrics = Metrics("1", lambda: MetricsSnapshot(setup.store.view(), 0, 0))
    for state in setup.store.view().fleets:
        metrics.pass_finished(state, state.report)
    return metrics


def with_client(setup: StateSetup, work: Callable[[TestClient], Awaitable[Any]]) -> Any:
    """Serve the API and the metrics, and return the result of ``work``."""

    async def run() -> Any:
        routes = (*api_routes(setup.store, SteppedClock(setup)), *metrics_routes(metrics_of(setup)))
        async with TestClient(TestServer(application(routes))) as client:
            return await work(client)

    return asyncio.run(run())


def get(setup: StateSetup, *paths: str) -> list[Any]:
    """Return the JSON documents at these paths."""

    async def work(client: TestClient) -> list[Any]:
        return [await (await client.get(path)).json() for path in paths]

    return with_client(setup, work)


@pytest.mark.parametrize(("kind", "limit"), [("fleets", 3), ("fleets", 7), ("instances", 17)])
def test_pages_add_up_to_the_list(kind: str, limit: int) -> None:
    """The pages of a list are full and contain what a request without a limit gets, which has no metadata."""
    setup = mixed_fleets()

    async def work(client: TestClient) -> list[Any]:
        pages, token = [], ""
        while token or not pages:
            answer = await client.get(f"/api/v1/{kind}?limit={limit}&continue={token}")
            pages.append(await answer.json())
            token = pages[-1]["metadata"].get("continue")
        return pages

    pages, (whole,) = with_client(setup, work), get(setup, f"/api/v1/{kind}")
    states = setup.store.view().fleets
    items = {
        "fleets": [fleet_item(one) for one in states],
        "instances": [item for one in states for item in instance_items(one)],
    }[kind]
    assert [one for page in pages for one in page["items"]] == whole["items"] == items
    assert len(pages) == -(-len(items) // limit)
    assert list(whole) == ["apiVersion", "kind", "at", "items"]


def test_removal_does_not_shift_pages() -> None:
    """If the last fleet of a page is removed, the next page still begins with the one after it."""
    setup = mixed_fleets()
    (first,) = get(setup, "/api/v1/fleets?limit=2")
    setup.remove("ledger")
    (second,) = get(setup, f"/api/v1/fleets?limit=2&continue={first['metadata']['continue']}")
    names = [one["name"] for page in (first, second) for one in page["items"]]
    assert names == ["gateway", "ledger", "mail", "queue"]


def test_filters() -> None:
    """Lists can be filtered by the names and labels of fleets, and by fields of their items."""
    found = get(
        many_fleets(5, 3, frozen=1),
        "/api/v1/fleets?fleet=F001&fleet=model-rg/f003&fleet=none",
        "/api/v1/fleets?labelSelector=team%3Da&fieldSelector=status!%3DFrozen",
        "/api/v1/instances?labelSelector=team%3Db&fieldSelector=zone%3D2,owned%3Dtrue",
    )
    assert [[one.get("fleet", one["name"]) for one in each["items"]] for each in found] == [
        ["f001", "f003"],
        ["f000", "f002"],
        ["f001", "f003"],
    ]


def test_bad_parameters_are_explained() -> None:
    """An invalid parameter gets the status 400 and an error that names it."""
    queries = ["limit=-1", "limit=x", "continue=%C3%A4", "continue=WzFd", "labelSelector=%3D"]
    queries += ["fieldSelector=colour%3Dred", "continue=Wz%2B/"]

    async def work(client: TestClient) -> list[tuple[int, str]]:
        answers = [await client.get(f"/api/v1/instances?{one}") for one in queries]
        return [(one.status, (await one.json())["error"].split()[0].strip(":")) for one in answers]

    assert with_client(StateSetup(), work) == [(400, one.partition("=")[0]) for one in queries]


@pytest.mark.parametrize("path", ["/api/v1/instances", "/api/v1/fleets/f001", "/api/v1/fleets"])
def test_compression_only_when_accepted(path: str) -> None:
    """Short and long answers are compressed only for clients that accept gzip, and all have the security headers."""

    async def work(client: TestClient) -> list[tuple[bool, bytes]]:
        found = []
        for accepted in ("br, gzip;q=0.5", "gzip;q=0", "identity"):
            headers = {"Accept-Encoding": accepted}
            answer = await client.get(path, headers=headers, auto_decompress=False)
            assert answer.headers["X-Content-Type-Options"] == "nosniff"
            found.append(("Content-Encoding" in answer.headers, await answer.read()))
        assert await (await client.head(path)).read() == b""
        return found

    (is_packed, packed), refused, plain = with_client(many_fleets(40, 30), work)
    assert is_packed
    assert refused == plain == (False, gzip.decompress(packed))
    assert len(packed) < len(plain[1]) / 3
    assert json.loads(plain[1])


def calls_of(setup: StateSetup, path: str, times: int) -> list[int]:
    """Return the function calls that each of several equal requests takes, with those of the client."""

    async def work(client: TestClient) -> list[int]:
        found = []
        await client.get("/api/v1/daemon")
        for _ in range(times):
            with counting_calls() as calls:
                await (await client.get(path)).read()
            found.append(calls[0])
        return found

    return with_client(setup, work)


@pytest.mark.parametrize("path", ["/api/v1/fleets", "/api/v1/instances", "/metrics"])
def test_rendering_is_shared(path: str) -> None:
    """A second request renders nothing again, so it takes less than a fifth of the calls."""
    first, second = calls_of(many_fleets(20, 30), path, 2)
    assert second < first / 5


def test_fleets_are_rendered_ahead() -> None:
    """After the fleets were rendered in the background, the first list takes little more work than a second one."""
    cold, warm = many_fleets(20, 20), many_fleets(20, 20)
    asyncio.run(render_changed(warm.store))
    first, second = calls_of(cold, "/api/v1/fleets", 2)
    assert calls_of(warm, "/api/v1/fleets", 1)[0] < second + (first - second) / 5


class CountingThreads(ThreadPoolExecutor):
    """Counts the calls that are made in its threads."""

    calls = 0

    def submit(self, work: Callable[[], object], /) -> Any:
        def counted() -> None:
            self.calls += count_calls(work)

        return super().submit(counted)


@pytest.mark.slow
def test_start_page_is_prepared_when_ready() -> None:
    """Templates are compiled in a thread once the daemon is ready, so that the first page takes little more than a later one."""
    setup, threads = many_fleets(20, 20), CountingThreads()
    clock = SteppedClock(setup)
    pages = StatusPages(setup.store, clock, clock)

    async def rounds(count: int) -> int:
        end = clock.elapsed + count * INTERVAL_SECONDS
        while clock.elapsed < end:  # noqa: ASYNC110 -- the clock does not wait
            await asyncio.sleep(0)
        return threads.calls

    async def request(client: TestClient) -> int:
        await clock.sleep(1)
        before = threads.calls
        with counting_calls() as calls:
            assert "All 20 fleets" in await (await client.get("/")).text()
        return calls[0] + threads.calls - before

    async def run() -> None:
        asyncio.get_running_loop().set_default_executor(threads)
        setup.store.set_readiness("no lease", waits_for_passes=False)
        rendering = asyncio.create_task(keep_rendered(setup.store, pages, clock))
        assert await rounds(3) == 0
        setup.store.set_readiness("", waits_for_passes=False)
        # No more can be asked for: other tests may have left the compiled templates in a cache.
        assert await rounds(3) > 0
        rendering.cancel()
        await render_changed(setup.store)
        async with TestClient(TestServer(application(pages.routes()))) as client:
            first, second = await request(client), await request(client)
        assert first < second * 1.5

    asyncio.run(run())


def test_reading_of_specs_renders_no_fleet_again() -> None:
    """While specs are being read, each fleet of a list has ``specPending``, and that takes next to no work."""
    setup = many_fleets(20, 20)
    first, _ = calls_of(setup, "/api/v1/fleets", 2)
    setup.store.is_behind = lambda: True
    assert calls_of(setup, "/api/v1/fleets", 1)[0] < first / 5
    (found,) = get(setup, "/api/v1/fleets")
    assert found["items"] == [fleet_item(one, is_behind=True) for one in setup.store.view().fleets]


def test_first_page_does_not_render_the_others() -> None:
    """The first page of VMs takes about as many calls with 50 fleets as with 5."""
    (few,), (many,) = (
        calls_of(many_fleets(n, 30), "/api/v1/instances?limit=50", 1) for n in (5, 50)
    )
    assert many < few * 1.2


@pytest.mark.parametrize("path", ["/api/v1/fleets", "/api/v1/instances", "/metrics"])
def test_other_tasks_run_during_a_long_answer(path: str) -> None:
    """While a list of 100 fleets is rendered, no other task waits for more than 15% of the work, so probes are answered."""

    async def work(client: TestClient) -> list[int]:
        loop, marks = asyncio.get_running_loop(), [0]

        def each_turn() -> None:
            marks.append(calls[0])
            loop.call_soon(each_turn)

        with counting_calls() as calls:
            each_turn()
            await (await client.get(path)).read()
        return marks[:]

    marks = with_client(many_fleets(100, 30), work)
    assert max(b - a for a, b in pairwise(marks)) < marks[-1] * 0.15


def without_process(text: bytes) -> list[bytes]:
    """Return the sorted lines of metrics, without those that change from call to call."""
    return sorted(one for one in text.splitlines() if not one.startswith(b"process_"))


def test_metrics_match_the_library() -> None:
    """The text of the metrics has the lines that prometheus_client writes, also after fleets have changed or left."""
    assert without_process(all_metrics().text()) == without_process(
        generate_latest(all_metrics().registry)
    )
    setup = mixed_fleets()
    metrics = metrics_of(setup)
    metrics.called('a"\\\n', "ok", 0.1)
    before = metrics.text()
    setup.run_pass(named_fleet("mail", 5), dry_run=False)
    state = setup.store.view().fleet("mail")
    metrics.pass_finished(state, state.report)
    setup.remove("web")
    metrics.forget(["web"])
    after = metrics.text()
    assert without_process(after) == without_process(generate_latest(metrics.registry))
    assert (b'fleet="web"' in before, b'fleet="web"' in after) == (True, False)


def cards_in(page: str) -> list[str]:
    """Return the names of the fleets on a start page."""
    return re.findall(r'<article [^>]* id="fleet-(\w+)"', page)


def test_problems_first_and_pages() -> None:
    """The start page shows fleets with problems first, counts all by status, and links to the other pages."""
    view = many_fleets(130, 3, frozen=2).store.view()
    pages = [PAGES.index(view, NOW, page=number) for number in (1, 2, 3, 99)]
    names = [name for page in pages[:3] for name in cards_in(page)]
    assert names == [f"f{number:03d}" for number in (128, 129, *range(128))]
    assert pages[3] == pages[2]
    assert '<h1 class="error" id="headline">2 of 130 fleets need attention' in pages[1]
    assert 'href="#fleet-f128"' in pages[0]
    assert 'href="./fleets/f128"' in pages[1]
    assert 'rel="next" href="./?page=2"' in pages[0]
    assert re.findall(r"</span> (\w+ \d+)</a>", pages[0]) == ["Frozen 2", "Ready 128"]


def test_search_and_status_cover_all_pages() -> None:
    """A search and a status select among all fleets, and the links to further pages keep both."""
    view = many_fleets(130, 3, frozen=2).store.view()
    assert cards_in(PAGES.index(view, NOW, "f127")) == ["f127"]
    assert cards_in(PAGES.index(view, NOW, "team=a", "frozen")) == ["f128"]
    page = PAGES.index(view, NOW, "team=a", "Ready")
    assert 'href="./?q=team%3Da&amp;status=Ready&amp;page=2"' in page
    assert "64 of 130" in page
    assert "<script>" not in PAGES.index(view, NOW, '"><script>', '"><script>')


def test_start_page_does_not_grow() -> None:
    """With 240 fleets, the start page has about the size and takes about the calls that it does with one full page."""
    few, many = (many_fleets(n, 30).store.view() for n in (PAGE_FLEETS, 240))
    PAGES.index(many_fleets(1, 30).store.view(), NOW)
    calls = [count_calls(lambda view=view: PAGES.index(view, NOW)) for view in (few, many)]
    assert calls[1] < calls[0] * 1.2
    assert len(PAGES.index(many, NOW)) < len(PAGES.index(few, NOW)) * 1.05


def test_get_reads_all_pages(tmp_path: Path) -> None:
    """``get instances`` prints one table from several pages, and JSON with all items and no metadata; a hint names 20 fleets."""
    fleets = PAGE_ITEMS // 30 + 2
    shell = Shell(tmp_path)
    with serving(many_fleets(fleets, 30)) as url:
        table = shell.run("get", "instances", "--server", url).out.splitlines()
        some = shell.run("get", "instances", "-l", "team=a", "-o", "json", "--server", url)
        unknown = shell.run("get", "fleets", "none", "--server", url)
    assert " ".join(unknown.err.split()).endswith(f"f019, and {fleets - 20} more")
    assert len(table) == 1 + fleets * 30
    assert len({line.index("Standard_") for line in table[1:]}) == 1
    document = json.loads(some.out)
    assert (list(document), len(document["items"])) == (
        ["apiVersion", "kind", "items"],
        fleets * 15,
    )
