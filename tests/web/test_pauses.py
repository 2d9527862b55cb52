"""A pause through a daemon holds until it is resumed, and a confirmation carries out only what was shown."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.model import manager
from controller.core.model.tags import PAUSE
from controller.core.protection.approval_tokens import deletion_token
from controller.engine.reconciler import apply_plan, run_pass
from controller.spec.values import Controller
from controller.web.identity import Access
from providers.base import ScaleSetRequest
from tests.web.action_setup import ANA, BOB, Site, make_foreign, run_site, token_file
from tests.web.test_action_api import VM, seen_by_another, set_tags

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping
    from pathlib import Path

pytestmark = pytest.mark.slow


def run_from_git(
    directory: Path, story: Callable[[Site], Awaitable[None]], replicas: int, **more: Any
) -> None:
    make_foreign(directory / "specs", "git", replicas)
    run_site(directory, story, Access(token_file(directory)), replicas, kind="git", **more)


async def write_tags(site: Site, tags: Mapping[str, str]) -> None:
    """Replace all tags of the scale set, as another tool does."""
    ref, provider = site.setup.state("web").accepted_spec.fleet.ref, site.setup.provider
    found = (await provider.observe(ref, ())).scale_set
    request = ScaleSetRequest(found.zones, found.fault_domain_count, tags)
    await provider.put_group(ref, request, etag=found.etag)


def test_pause_outlasts_lost_tags(tmp_path: Path) -> None:
    """A job that replaces the tags of the scale set each night ends no pause, and a resume still does."""

    async def story(site: Site) -> None:
        await site.call("pause", reason="audit")
        site.edit("replicas: 3", "replicas: 1")
        for _ in range(2):
            await write_tags(site, {"cost-center": "7"})
            await site.setup.host.sleep(600)
            assert len(site.vms()) == 3
            assert "the fleet is paused by ana: audit" in (await seen_by_another(site)).plan.notes
        await site.call("resume")
        await site.setup.until(lambda: len(site.vms()) == 1)

    run_from_git(tmp_path, story, 3)


def test_resume_right_after_lost_tags(tmp_path: Path) -> None:
    """A resume ends a pause that the daemon has not written again yet."""

    async def story(site: Site) -> None:
        await site.call("pause", reason="audit")
        site.edit("replicas: 3", "replicas: 1")
        await site.setup.host.sleep(600)
        await write_tags(site, {"cost-center": "7"})
        await site.call("resume")
        await site.setup.until(lambda: len(site.vms()) == 1)

    run_from_git(tmp_path, story, 3)


def test_pause_stops_a_planned_deletion(tmp_path: Path) -> None:
    """A pass that has planned a scale-in deletes nothing if the fleet was paused since."""

    async def story(site: Site) -> None:
        provider, clock = site.setup.provider, site.setup.host
        fleet = site.setup.state("web").accepted_spec.fleet
        smaller = replace(fleet, pools=(replace(fleet.pools[0], replicas=1),))
        planned = await run_pass(smaller, provider, clock, dry_run=True)
        assert len(planned.plan.victims) == 1
        await site.call("pause")
        await apply_plan(smaller, planned, provider, clock)
        assert not (await seen_by_another(site)).plan.deleting

    run_from_git(tmp_path, story, 2)


def test_pause_does_not_wait_for_deletions(tmp_path: Path) -> None:
    """A pause is carried out while a batch deletion runs, and the scale-in continues only after a resume."""

    async def story(site: Site) -> None:
        site.edit("replicas: 6", "replicas: 1")
        await site.setup.until(lambda: bool(site.setup.state("web").last_plan_report.plan.deleting))
        _, plan = await site.api("pause")
        assert (await site.api("pause", ticket=plan["ticket"]))[0] == 200
        await site.setup.host.sleep(1800)
        assert len(site.vms()) > 1
        await site.call("resume")
        await site.setup.until(lambda: len(site.vms()) == 1)

    run_from_git(tmp_path, story, 6)


def test_frozen_fleet_can_be_paused(tmp_path: Path) -> None:
    """A fleet with an invalid spec is paused and resumed in a tag, so that the repaired spec deletes nothing."""

    async def story(site: Site) -> None:
        site.edit("replicas: 2", "replica: 1")
        await site.setup.host.sleep(10)
        assert "Pause…" in (await site.get("/fleets/web")).text
        for action in ("pause", "resume", "pause"):
            assert (await site.call(action))["edit"] is None
        site.edit("replica: 1", "replicas: 1")
        await site.setup.host.sleep(600)
        assert len(site.vms()) == 2
        await site.call("resume")
        await site.setup.until(lambda: len(site.vms()) == 1)

    run_site(tmp_path, story, Access(token_file(tmp_path)), replicas=2)


def test_pause_reaches_another_controller(tmp_path: Path) -> None:
    """If another controller manages the fleet with its own specs, a pause is a tag, although this daemon could edit its file."""

    async def story(site: Site) -> None:
        other = replace(
            site.setup.state("web").accepted_spec.fleet,
            spec_digest="f" * 64,
            controller=Controller("b" * 12, "elsewhere", is_lasting=True),
        )
        await write_tags(site, set_tags(site) | manager.new_record(other, {}, site.setup.host.now))
        await site.setup.until(lambda: site.setup.state("web").report.plan.is_managed_elsewhere)
        await site.call("pause")
        assert (PAUSE in set_tags(site), "suspend" in site.spec.read_text()) == (True, False)

    own = Controller("a" * 12, "here", is_lasting=True)
    run_site(tmp_path, story, Access(token_file(tmp_path)), controller=own)


def test_promotion_is_for_one_step(tmp_path: Path) -> None:
    """If two people confirm the promotion of one step, the next step keeps its bake time."""

    async def story(site: Site) -> None:
        site.edit("version: latest", "version: 2.0.0")
        await site.setup.host.sleep(900)
        _, plan = await site.api("rollout-promote", BOB)
        await site.call("rollout-promote")
        await site.setup.host.sleep(480)
        status, answer = await site.api("rollout-promote", BOB, ticket=plan["ticket"])
        assert (status, answer["code"]) == (409, "PlanChanged")

    steps = "[{members: 1, bakeMinutes: 60}, {members: 2, bakeMinutes: 60}]"
    update = f"  update: {{steps: {steps}}}\n  template:\n    health: {{protocol: tcp, port: 80}}"
    run_site(tmp_path, story, Access(token_file(tmp_path)), 4, ("  template:", update))


def test_confirmation_is_checked_after_a_conflict(tmp_path: Path) -> None:
    """If another process sets an override just before a confirmed one is written, the new plan is shown and nothing replaced."""

    async def story(site: Site) -> None:
        before, provider = dict(set_tags(site)), site.setup.provider
        await site.call("scale", min=1, **{"for": "1h"})
        with_override = dict(set_tags(site))
        await write_tags(site, before)
        await site.setup.host.sleep(60)
        _, plan = await site.api("scale", BOB, min=1, **{"for": "2h"})
        put_group = provider.put_group

        async def after_another(*words: Any, **more: Any) -> Any:
            provider.put_group = put_group
            await write_tags(site, with_override)
            return await put_group(*words, **more)

        provider.put_group = after_another
        status, answer = await site.api("scale", BOB, ticket=plan["ticket"])
        assert (status, "replaces the override of ana" in answer["warnings"][0]) == (409, True)

    run_site(tmp_path, story, Access(token_file(tmp_path)))


def test_name_of_several_fleets_is_refused(tmp_path: Path) -> None:
    """An action needs GROUP/NAME if two fleets have the name, and then the right for that fleet."""
    file = token_file(tmp_path)
    file.write_text(f"ana {ANA}\nbob {BOB} -l team=pay\n")

    async def story(site: Site) -> None:
        text = site.spec.read_text().replace("name: web", "name: web, labels: {team: pay}")
        group = site.setup.state("web").accepted_spec.fleet.ref.resource_group
        (site.spec.parent / "pay.yaml").write_text(text.replace(group, "pay"))
        site.setup.service.rescan()
        await site.setup.host.sleep(600)
        status, answer = await site.api("hold", instance=VM)
        assert (status, answer["hint"].count("/web")) == (400, 2), answer
        assert (await site.post("pause", token=ANA)).status == 404
        for name, status in ((group, 403), ("pay", 200)):
            path = f"/api/v1/fleets/{name}%2Fweb/actions/pause"
            sent = {"Authorization": f"Bearer {BOB}"}
            async with site.client.post(path, json={}, headers=sent) as response:
                assert response.status == status

    run_site(tmp_path, story, Access(file))


def test_hold_asks_for_no_approval(tmp_path: Path) -> None:
    """The reason of a hold that looks like a request for approval is not offered as one."""

    async def story(site: Site) -> None:
        site.edit("replicas: 1", "replicas: 0\n  suspend: true")
        await site.setup.host.sleep(10)
        token = deletion_token(site.setup.state("web").accepted_spec.fleet)
        await site.call("hold", instance=VM, reason=f"evenkeel/approve: {token}")
        await site.call("resume")
        assert "no plan of this fleet waits" in (await site.api("approve"))[1]["error"]

    run_from_git(tmp_path, story, 1)
