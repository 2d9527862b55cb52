"""Daemons that share leases are one service: each answers for all fleets, or says which it cannot know."""

from __future__ import annotations

import asyncio
import json
import re
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import pytest
from aiohttp import ClientSession, web

from controller.web.replicas import READ_SECONDS, SECRET
from tests.harness.fakes.daemon_process import write_spec
from tests.web.action_setup import ANA, BOB, proxy, token_file
from tests.web.replica_setup import REBALANCED_SECONDS, TAKEOVER_SECONDS, run_cluster

if TYPE_CHECKING:
    from pathlib import Path

    from tests.web.replica_setup import Cluster, Replica

pytestmark = pytest.mark.slow

FLEETS = {"api": 2, "db": 1, "queue": 1, "web": 3}
LISTS = ("/api/v1/fleets", "/api/v1/instances", "/api/v1/events")


async def pair(cluster: Cluster, **options: Any) -> tuple[Replica, Replica]:
    """Return a daemon with the ready fleet ``web``, and a new one without fleets."""
    holder = await cluster.start("ann", **options)
    await holder.setup.until(lambda: holder.setup.converged("web"))
    return holder, await cluster.start("ben", **options)


async def spread(cluster: Cluster) -> tuple[Replica, Replica]:
    """Return two daemons that each have some of the fleets."""
    ann, ben = await pair(cluster)
    await cluster.host.sleep(REBALANCED_SECONDS)
    assert ann.fleets
    assert ben.fleets
    return ann, ben


async def facts(one: Replica, path: str) -> tuple[int, str]:
    """Return an answer without what is about the process that was asked."""
    answer = await one.get(path)
    main = re.search(r"(?s)<main.*</main>", answer.page)
    return answer.status, re.sub(
        r'(?s)<ul class="sources".*?</ul>', "", main[0] if main else answer.page
    )


def test_all_answers_are_the_same(tmp_path: Path) -> None:
    """During a rollout, every page and document is the same at each daemon, also at one without fleets."""

    async def story(cluster: Cluster) -> None:
        specs = list((tmp_path / "specs").iterdir())
        for spec in specs:
            spec.write_text(spec.read_text() + "  update: {}\n")
        ann, ben = await spread(cluster)
        for spec in specs:
            spec.write_text(spec.read_text().replace("sku: server", "sku: minimal"))
        cluster.rescan()
        await cluster.host.sleep(20)
        new = await cluster.start("cid")
        paths = [*LISTS, "/", "/?q=rolling", "/rollouts", "/api/v1/instances?fieldSelector=zone=1"]
        for name in (ann.fleets[0], ben.fleets[0]):
            paths += [f"/fleets/{name}", f"/fleets/{name}/{name}-000001", f"/fleets/{name}/none"]
            paths += [f"/api/v1/fleets/rg%2F{name}", f"/api/v1/events?fleet={name}"]
            paths += [
                f"/api/v1/fleets/{name}/{one}"
                for one in ("describe?server=x", "explain", "rollout")
            ]
        for path in paths:
            assert await facts(ann, path) == await facts(ben, path) == await facts(new, path), path
        assert "0 of 4 fleets done" in (await new.get("/rollouts")).text
        assert (await new.get("/")).page.count("<article") == len(FLEETS)
        for path in LISTS:
            found = await new.json(path)
            assert "missing" not in found
            assert {one.get("fleet", one.get("name")) for one in found["items"]} == {*FLEETS}

    run_cluster(tmp_path, story, **FLEETS)


def test_equal_names_mean_the_same_fleet(tmp_path: Path) -> None:
    """A name that fits two fleets means the same one at each daemon, whichever of them it holds."""

    async def story(cluster: Cluster) -> None:
        spec = tmp_path / "specs" / "web.yaml"
        write_spec(tmp_path / "team", "web", 1)
        (tmp_path / "specs" / "other.yaml").write_text(
            spec.read_text().replace("Group: rg", "Group: z")
        )
        await cluster.start("ann", specs="team")
        daemons = [await cluster.start(name) for name in ("ben", "cid")]
        assert [one.fleets for one in cluster.replicas] == [["web"], ["web"], []]
        found = [(await one.json("/api/v1/fleets/web"))["scaleSet"] for one in daemons]
        assert found[0] == found[1]
        assert "/rg/" in (await daemons[0].json("/api/v1/fleets/rg%2Fweb"))["scaleSet"]

    run_cluster(tmp_path, story, web=1)


def test_pages_of_a_list_change_replicas(tmp_path: Path) -> None:
    """The token of one daemon continues a list at another."""

    async def story(cluster: Cluster) -> None:
        ann, ben = await spread(cluster)
        items, token = [], ""
        for one in (ann, ben, ann, ben):
            page = await one.json(f"/api/v1/instances?limit=2&continue={token}")
            items, token = items + page["items"], page["metadata"].get("continue")
        assert (items, token) == ((await ben.json("/api/v1/instances"))["items"], None)
        assert len(items) == sum(FLEETS.values())

    run_cluster(tmp_path, story, **FLEETS)


def test_fleets_of_a_lost_replica_are_named(tmp_path: Path) -> None:
    """Until the takeover, answers name the fleets of a crashed daemon, and show nothing that was once observed of them."""

    async def story(cluster: Cluster) -> None:
        ann, ben = await spread(cluster)
        lost = ben.fleets
        await ben.disconnect()
        for path in LISTS:
            found = await ann.json(path)
            assert [one["fleet"] for one in found["missing"]] == lost
            assert f"cannot be reached at {ben.server.url}" in found["error"]
        vms = (await ann.json("/api/v1/instances"))["items"]
        assert {one["fleet"] for one in vms} == {*ann.fleets}
        fleets = (await ann.json("/api/v1/fleets"))["items"]
        assert [one["name"] for one in fleets if one["status"] == "NotSeen"] == lost
        assert "missing" not in await ann.json(f"/api/v1/instances?fleet={ann.fleets[0]}")
        for path in ("/", "/rollouts"):
            assert f" {', '.join(lost)}: evenkeel run" in (await ann.get(path)).text
        for path in (f"/fleets/{lost[0]}", f"/api/v1/fleets/{lost[0]}/describe"):
            answer = await ann.get(path)
            assert (answer.status, f"no answer for fleet {lost[0]}" in answer.text) == (503, True)
        assert "nothing was done" in (await ann.post(f"/actions/{lost[0]}/pause", token=ANA)).text
        await cluster.host.sleep(TAKEOVER_SECONDS)
        assert len((await ann.json("/api/v1/instances"))["items"]) == sum(FLEETS.values())

    run_cluster(tmp_path, story, **FLEETS)


def test_confirmation_at_any_replica(tmp_path: Path) -> None:
    """An approval that one daemon has shown is confirmed at another, once, and the holder records it."""

    async def story(cluster: Cluster) -> None:
        holder, other = await pair(cluster)
        third = await cluster.start("cid")
        cluster.spec("web", 1)
        await cluster.host.sleep(20)
        plan = await other.post("/actions/web/approve", token=ANA)
        assert "This approves" in plan.text
        assert (await third.post("/actions/web/approve", ticket=plan.ticket)).status == 200
        assert (await other.post("/actions/web/approve", ticket=plan.ticket)).status == 409
        assert [one["by"] for one in holder.setup.lines.named("action")] == ["ana"]

    run_cluster(tmp_path, story, web=14)


def test_pause_outlasts_its_holder(tmp_path: Path) -> None:
    """A pause of a read-only spec through another replica's API is carried out by the holder, and the next holder keeps it."""

    async def story(cluster: Cluster) -> None:
        holder, other = await cluster.start("ann"), await cluster.start("ben")
        spec = tmp_path / "specs" / "web.yaml"
        spec.chmod(0o444)
        path, token = "/api/v1/fleets/web/actions/pause", {"Authorization": f"Bearer {ANA}"}
        assert (await other.request("POST", path, json={})).status == 401
        plan = await other.request("POST", path, json={"reason": "night"}, headers=token)
        ticket = {"ticket": json.loads(plan.page)["ticket"]}
        assert (await other.request("POST", path, json=ticket, headers=token)).status == 200
        assert [one.get("by") for one in holder.setup.lines.named("action")] == [None, "ana"]
        await holder.stop()
        cluster.spec("web", 2)
        await cluster.host.sleep(REBALANCED_SECONDS)
        report = other.setup.state("web").last_plan_report
        assert (other.fleets, len(report.observed.members)) == (["web"], 1)
        assert "the fleet is paused by ana: night" in report.plan.notes

    run_cluster(tmp_path, story, web=1)


def test_holder_authorizes_actions(tmp_path: Path) -> None:
    """The tokens of the holder count, not those of the daemon that was asked, and it refuses other sites."""

    async def story(cluster: Cluster) -> None:
        own = token_file(tmp_path).rename(tmp_path / "own")
        own.write_text(f"ana {ANA}\n")
        await cluster.start("ann", replace(proxy(), token_file=own, header=""))
        other = await cluster.start("ben")
        path, site = "/actions/web/pause", {"Origin": other.server.url}
        assert (await other.post(path, site, token=ANA)).status == 200
        assert (await other.post(path, site, token=BOB)).status == 403
        assert (await other.post(path, {"Origin": "http://a.example"}, token=ANA)).status == 403

    run_cluster(tmp_path, story, web=1)


@pytest.mark.parametrize(
    ("at_holder", "at_other", "status"),
    [
        ("127.0.0.1", "127.0.0.1", 200),
        ("127.0.0.1", "10.0.0.1", 403),
        ("10.0.0.1", "127.0.0.1", 403),
    ],
)
def test_proxy_needs_the_trust_of_both(
    tmp_path: Path, at_holder: str, at_other: str, status: int
) -> None:
    """A user in a header counts only if both daemons trust the client, whatever that says about its address."""

    async def story(cluster: Cluster) -> None:
        await cluster.start("ann", proxy(at_holder))
        other = await cluster.start("ben", proxy(at_other))
        headers = {"X-Forwarded-User": "ana", "Evenkeel-Client": at_holder}
        assert (await other.post("/actions/web/pause", headers, reason="test")).status == status

    run_cluster(tmp_path, story, web=1)


def test_secret_alone_names_no_user(tmp_path: Path) -> None:
    """What can be read in the lease container is not enough to name a user, and a daemon leaves no voucher there."""

    async def story(cluster: Cluster) -> None:
        holder, other = await pair(cluster, access=proxy())
        path, user = "/actions/web/pause", {"X-Forwarded-User": "ana"}
        key = holder.setup.state("web").key
        read = {SECRET: "secret of ann", "Evenkeel-Fleet": key, "Evenkeel-Client": "127.0.0.1"}
        for voucher in ({}, {"Evenkeel-Voucher": "guessed"}):
            assert (await holder.post(path, user | read | voucher, reason="test")).status == 403
        assert (await other.post(path, user, reason="test")).status == 200
        vouchers = tmp_path / "blobs/templates/vouchers"
        assert not list(vouchers.glob("*.json"))
        vouchers.rename(tmp_path / "away")
        vouchers.touch()
        failed = await other.post(path, user, reason="test")
        assert (failed.status, "nothing was done" in failed.text) == (503, True)

    run_cluster(tmp_path, story, web=1)


def test_last_observation_during_an_outage(tmp_path: Path) -> None:
    """While the lease store fails, each daemon shows the last observation as outdated, and actions work."""

    async def story(cluster: Cluster) -> None:
        daemons = await pair(cluster)
        for one in daemons:
            one.is_cut = True
        await cluster.host.sleep(REBALANCED_SECONDS)
        for one in daemons:
            for path in LISTS:
                found = await one.json(path)
                assert (bool(found["items"]), "error" in found) == (True, False)
                assert "the store is busy" in found["outdated"][0]["why"]
            for path in ("/", "/rollouts"):
                assert "No current observation of fleet web" in (await one.get(path)).text
            for path in ("/fleets/web", "/fleets/web/web-000001"):
                answer = await one.get(path)
                assert (answer.status, "Last observed" in answer.text) == (200, True)
            assert (await one.post("/actions/web/pause", token=ANA)).status == 200

    run_cluster(tmp_path, story, web=1)


def test_no_observation_from_before_another_holder(tmp_path: Path) -> None:
    """A daemon does not show its last observation once it knows that another has had the fleet since."""

    async def story(cluster: Cluster) -> None:
        first, second = await pair(cluster)
        first.is_cut = True
        await cluster.host.sleep(TAKEOVER_SECONDS)
        first.is_cut = False
        await cluster.host.sleep(10)
        # It keeps reading the leases, but does not take the fleet back.
        first.lease.set_fleets({"another"})
        assert (first.fleets, second.fleets) == ([], ["web"])
        await second.stop()
        await cluster.host.sleep(10)
        assert first.lease.other_holder(first.setup.state("web").key) is None
        assert (await first.get("/api/v1/fleets/web")).status == 503

    run_cluster(tmp_path, story, web=1)


def test_start_without_the_lease_store(tmp_path: Path) -> None:
    """A daemon that has never had a lease lists and shows its fleets, but does not say that they have no VMs."""

    async def story(cluster: Cluster) -> None:
        one = await cluster.start("ann", is_cut=True)
        for path in ("/fleets/web", "/api/v1/fleets/web", "/api/v1/fleets/web/describe"):
            assert (await one.get(path)).status == 200
        assert "error" not in await one.json("/api/v1/fleets")
        assert "no answer for fleet web" in (await one.json("/api/v1/instances"))["error"]

    run_cluster(tmp_path, story, web=1)


@pytest.mark.parametrize(("asked", "is_polled"), [(0, False), (1, True)])
def test_pages_poll_only_for_fleets_elsewhere(
    tmp_path: Path, asked: int, *, is_polled: bool
) -> None:
    """Open pages of a daemon that holds all fleets are loaded again only after a change."""

    async def story(cluster: Cluster) -> None:
        url = (await pair(cluster))[asked].server.url
        async with ClientSession() as session, session.get(f"{url}/events") as stream:
            await cluster.host.sleep(10)
            assert (b"elsewhere" in stream.content.read_nowait()) == is_polled

    run_cluster(tmp_path, story, web=1)


def test_new_routes_are_forwarded(tmp_path: Path) -> None:
    """Any route with a fleet in its path runs at the holder, and one that hangs there is given up in time."""

    async def echo(request: web.Request) -> web.Response:
        if "hang" in request.query:
            await asyncio.Event().wait()
        port = request.transport and request.transport.get_extra_info("sockname")[1]
        seen = [port, request.headers["Authorization"], request.query["a"], await request.text()]
        return web.json_response(seen, status=201)

    async def story(cluster: Cluster) -> None:
        holder, other = await pair(cluster, routes=[web.route("*", "/api/v1/new/{fleet}", echo)])
        path, headers = "/api/v1/new/web?a=%26%2F", {"Authorization": "Bearer x"}
        answer = await other.request("PUT", path, data="body", headers=headers)
        assert (answer.status, answer.page) == (
            201,
            f'[{holder.server.port}, "Bearer x", "&/", "body"]',
        )
        started = cluster.host.elapsed
        assert "has not answered" in (await other.json(f"{path}&hang"))["error"]
        assert cluster.host.elapsed - started == pytest.approx(READ_SECONDS, abs=1)
        assert "may have been carried out" in (await other.post(f"{path}&hang")).page

    run_cluster(tmp_path, story, web=1)


def test_requests_are_forwarded_once(tmp_path: Path) -> None:
    """A daemon does not pass on the request of another one, and answers none that lacks its secret."""

    async def story(cluster: Cluster) -> None:
        holder, other = await pair(cluster)
        key = holder.setup.state("web").key
        headers = {SECRET: "secret of ben", "Evenkeel-Fleet": key}
        assert (await other.request("GET", "/api/v1/fleets/web", headers=headers)).status == 503
        assert (await holder.request("GET", "/api/v1/fleets/web", headers=headers)).status == 421
        assert (await holder.post("/replicas/v1/instances")).status == 403

    run_cluster(tmp_path, story, web=1)


def test_address_of_an_ended_process(tmp_path: Path) -> None:
    """The answer of a process that has got the address of the holder is not taken for that of the holder."""

    async def story(cluster: Cluster) -> None:
        holder, other = await pair(cluster)
        holder.lease.advertise(holder.server.url, "of the next process")
        for path in ("/api/v1/fleets/web", "/api/v1/instances"):
            assert "another program answers" in (await other.json(path))["error"]

    run_cluster(tmp_path, story, web=1)


def test_holder_without_an_address(tmp_path: Path) -> None:
    """The fleets of a daemon of version 0.2 are reported as missing."""

    async def story(cluster: Cluster) -> None:
        await cluster.start("ann", is_old=True)
        other = await cluster.start("ben")
        assert "publishes no address" in (await other.json("/api/v1/instances"))["error"]

    run_cluster(tmp_path, story, web=1)


def test_fleets_of_other_teams_stay_hidden(tmp_path: Path) -> None:
    """A daemon answers only for the fleets whose specs it has."""

    async def story(cluster: Cluster) -> None:
        write_spec(tmp_path / "team", "web", 1)
        await cluster.start("ann")
        other = await cluster.start("ben", specs="team")
        assert [one["name"] for one in (await other.json("/api/v1/fleets"))["items"]] == ["web"]
        assert (await other.get("/api/v1/fleets/db")).status == 404

    run_cluster(tmp_path, story, web=1, db=1)
