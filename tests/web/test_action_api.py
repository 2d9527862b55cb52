"""Actions through the JSON API: what their plans show, and that they work when the daemon cannot write the specs."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.model import manager
from controller.core.model.tags import APPROVAL, PAUSE
from controller.engine.reconciler import run_pass
from controller.spec.values import Controller
from controller.web.identity import Access
from providers.base import ScaleSetRequest
from tests.web.action_setup import ANA, Site, make_foreign, run_site, token_file

if TYPE_CHECKING:
    from pathlib import Path

    from controller.engine.pass_report import PassReport

pytestmark = pytest.mark.slow
VM = "web-000001"


def set_tags(site: Site) -> Any:
    return site.setup.state("web").last_plan_report.observed.scale_set.tags


async def seen_by_another(site: Site) -> PassReport:
    """Return the plan of a process that has only the spec, such as another replica or a restarted daemon."""
    fleet = site.setup.state("web").accepted_spec.fleet
    return await run_pass(fleet, site.setup.provider, site.setup.host, dry_run=True)


def symbols(answer: Any) -> list[tuple[str, str]]:
    return [(one["symbol"], one["name"]) for one in answer["plan"]["changes"]]


@pytest.mark.parametrize("kind", ["git", "link"])
def test_pause_without_writing_the_spec(tmp_path: Path, kind: str) -> None:
    """A pause outlasts an edit of a spec from git or a ConfigMap, every process sees who set it, and a resume ends it."""
    make_foreign(tmp_path / "specs", kind)

    async def story(site: Site) -> None:
        await site.call("pause", reason="bad night; 100%")
        site.edit("replicas: 1", "replicas: 2")
        await site.setup.host.sleep(600)
        assert (site.vms(), "suspend" in site.spec.read_text()) == ([VM], False)
        other = await seen_by_another(site)
        assert (other.observe_only, other.plan.steps) == (True, ())
        assert "the fleet is paused by ana: bad night; 100%" in other.plan.notes
        page = (await site.get("/fleets/web")).text
        for words in ("paused by ana: bad night", "until evenkeel resume web", "Resume…"):
            assert words in page
        assert (await site.api("pause"))[1]["changed"] is False
        assert symbols(await site.call("resume")) == [("+", "web-000002")]
        await site.setup.until(lambda: len(site.vms()) == 2)
        assert PAUSE not in set_tags(site)
        assert site.recorded() == [
            ("ana (token)", "pauses the fleet: bad night; 100%"),
            ("ana (token)", "resumes the fleet"),
        ]

    run_site(tmp_path, story, Access(token_file(tmp_path)), kind=kind)


def test_resume_overrules_one_spec(tmp_path: Path) -> None:
    """A fleet that its commit pauses is resumed until the next edit, and a later commit with the same text pauses it again."""
    make_foreign(tmp_path / "specs", "git")

    async def story(site: Site) -> None:
        paused = "replicas: 2\n  suspend: true"
        site.edit("replicas: 1", paused)
        await site.setup.host.sleep(10)
        assert "next edit of the spec ends this" in (await site.call("resume"))["notes"][0]
        await site.setup.until(lambda: len(site.vms()) == 2)
        assert "ana resumed the fleet" in " ".join((await seen_by_another(site)).plan.notes)
        site.edit(paused, "replicas: 2")
        await site.setup.until(lambda: PAUSE not in set_tags(site))
        site.edit("replicas: 2", paused)
        await site.setup.host.sleep(10)
        assert (await seen_by_another(site)).observe_only

    run_site(tmp_path, story, Access(token_file(tmp_path)), kind="git")


def test_approval_without_writing_the_spec(tmp_path: Path) -> None:
    """A large deletion from git is approved in a tag, only with its own token, and its records name the person."""
    make_foreign(tmp_path / "specs", "git", 12)

    async def story(site: Site) -> None:
        site.edit("replicas: 12", "replicas: 1")
        await site.setup.host.sleep(10)
        assert "does not match" in (await site.api("approve", approval="0" * 12))[1]["error"]
        plan = (await site.call("approve"))["plan"]
        assert (plan["destroy"], plan["approval"]["given"]) == (11, True)
        await site.setup.until(lambda: len(site.vms()) == 1)
        trail = (tmp_path / "state" / "audit.jsonl").read_text()
        assert '"by":"ana","from":"an action of the daemon"' in trail
        site.edit("replicas: 1", "replicas: 2")
        await site.setup.until(lambda: APPROVAL not in set_tags(site))

    run_site(tmp_path, story, Access(token_file(tmp_path)), replicas=12, kind="git")


def test_takeover_is_approved_in_a_file(tmp_path: Path) -> None:
    """The takeover of a fleet from git is approved in the state directory, because the tags are another controller's."""
    make_foreign(tmp_path / "specs", "git")

    async def story(site: Site) -> None:
        state, provider = site.setup.state("web"), site.setup.provider
        fleet, found = state.accepted_spec.fleet, state.last_plan_report.observed.scale_set
        other = replace(
            fleet,
            spec_digest="f" * 64,
            controller=Controller("b" * 12, "elsewhere", is_lasting=True),
        )
        tags = {**found.tags, **manager.new_record(other, {}, site.setup.host.now)}
        request = ScaleSetRequest(found.zones, found.fault_domain_count, tags)
        await provider.put_group(fleet.ref, request, etag=found.etag)
        await site.setup.until(lambda: site.setup.state("web").report.plan.is_managed_elsewhere)
        await site.call("approve", reason="it is retired")
        assert (tmp_path / "state" / "approvals").read_text().endswith("  # ana: it is retired\n")
        await site.setup.until(lambda: site.setup.converged("web"))
        assert [by for by, _ in site.recorded()] == ["ana (token)"]

    own = Controller("a" * 12, "here", is_lasting=True)
    run_site(tmp_path, story, Access(token_file(tmp_path)), kind="git", controller=own)


def test_lasting_count_offers_a_timed_one(tmp_path: Path) -> None:
    """A lasting number of VMs for a spec from git is answered with the edit, and a minimum for two hours is carried out."""
    make_foreign(tmp_path / "specs", "git")

    async def story(site: Site) -> None:
        status, answer = await site.api("scale", replicas=2)
        assert (status, answer["code"], "ticket" in answer) == (409, "EditByHand", False)
        assert "+  replicas: 2" in answer["edit"]["diff"]
        plan = await site.call("scale", min=3, **{"for": "2h"})
        assert (plan["plan"]["add"], plan["details"]["override"]["owner"]) == (2, "ana")
        await site.setup.until(lambda: len(site.vms()) == 3)
        await site.call("scale", cancel=True)
        await site.setup.until(lambda: len(site.vms()) == 1)

    run_site(tmp_path, story, Access(token_file(tmp_path)), kind="git")


def test_plan_has_new_slots(tmp_path: Path) -> None:
    """The plan of a timed scale-out of a fleet with slots has the VM, the disk and the NIC that the confirmation creates."""
    disks = "  template:\n    dataDisks: [{lun: 0, sizeGiB: 64, storageAccountType: Premium_LRS}]"

    async def story(site: Site) -> None:
        plan = await site.call("scale", replicas=2, **{"for": "2h"})
        added = [name for symbol, name in symbols(plan) if symbol == "+"]
        assert (len(added), added[-1]) == (3, "web-000002"), added
        await site.setup.until(lambda: len(site.vms()) == 2)

    edit = ("  template:", f"  identity: {{}}\n{disks}")
    run_site(tmp_path, story, Access(token_file(tmp_path)), edit=edit)


def test_actions_on_single_vms(tmp_path: Path) -> None:
    """Each action on a VM has its step in the plan, is refused like the command, and is recorded with the person."""

    async def story(site: Site) -> None:
        assert symbols(await site.call("stop", instance=VM)) == [("~", VM)]
        status, refusal = await site.api("restart", instance="web-000002")
        assert (status, refusal["hint"]) == (409, "to proceed anyway, add --force")
        page = await site.post("restart", token=ANA, instance="web-000002")
        assert "tick “Force”" in page.text
        assert "--erase-os-disk" in (await site.api("reimage", instance=VM))[1]["hint"]
        for action, more in (
            ("start", {}),
            ("restart", {}),
            ("redeploy", {}),
            ("reimage", {"eraseOsDisk": True}),
            ("deallocate", {}),
            ("start", {}),
            ("drain", {}),
            ("drain", {"cancel": True}),
            ("quarantine", {"for": "2d"}),
        ):
            await site.setup.host.sleep(600)
            await site.call(action, instance=VM, reason="test", **more)
            assert site.recorded()[-1][0] == "ana (token)"
            assert action in site.recorded()[-1][1]
        await site.setup.host.sleep(600)
        plan = await site.call("replace", instances=["web-000002"])
        assert symbols(plan) == [("-/+", "web-000005"), ("-", "web-000002")]
        await site.setup.until(lambda: "web-000002" not in site.vms())
        events = [one.event.message for one in site.setup.events("web")]
        assert "ana requests to replace web-000002" in events

    run_site(tmp_path, story, Access(token_file(tmp_path)), replicas=3)


def test_plans_during_a_rollout(tmp_path: Path) -> None:
    """A paused rollout adds nothing to the plans of actions, and a VM that is still starting is not shown as failing."""

    async def story(site: Site) -> None:
        site.edit("version: latest", "version: 2.0.0")
        await site.setup.until(lambda: len(site.vms()) == 4)
        await site.setup.until(lambda: len(site.vms()) == 3)
        await site.setup.host.sleep(120)
        assert symbols(await site.call("rollout-pause")) == []
        assert (await site.api("rollout-resume"))[1]["plan"]["destroy"] == 2
        assert (await site.api("scale", min=4, **{"for": "1h"}))[1]["plan"]["destroy"] == 0
        await site.call("rollout-undo")
        await site.setup.until(lambda: len(site.vms()) == 4)
        plan = (await site.api("scale", min=4, **{"for": "1h"}))[1]["plan"]
        assert (plan["add"], plan["destroy"]) == (1, 1), plan
        await site.setup.host.sleep(600)
        await site.call("rollout-restart")
        assert (await site.call("rollout-promote"))["plan"]["destroy"] == 3

    update = "  update: {steps: [{members: 1, bakeMinutes: 60}]}\n"
    edit = ("  template:", f"{update}  template:\n    health: {{protocol: tcp, port: 80}}")
    run_site(tmp_path, story, Access(token_file(tmp_path)), replicas=3, edit=edit)


def test_confirmation_waits_for_a_deletion(tmp_path: Path) -> None:
    """While a batch deletion runs, the scale set is not written, and the same ticket works afterwards."""

    async def story(site: Site) -> None:
        site.edit("replicas: 2", "replicas: 1")
        await site.setup.until(lambda: bool(site.setup.state("web").last_plan_report.plan.deleting))
        plan = await site.post("scale", token=ANA, min="1", **{"for": "1h"})
        busy = await site.post("scale", ticket=plan.ticket)
        assert (busy.status, busy.ticket, site.recorded()) == (409, plan.ticket, [])
        await site.setup.until(lambda: len(site.vms()) == 1)
        assert (await site.post("scale", ticket=plan.ticket)).status == 200

    run_site(tmp_path, story, Access(token_file(tmp_path)), replicas=2)


def test_pause_right_after_a_resume(tmp_path: Path) -> None:
    """An action edits the file as it is, also if the daemon has not read the edit before it."""

    async def story(site: Site) -> None:
        await site.call("pause")
        site.spec.write_text(site.spec.read_text().replace("  suspend: true\n", ""))
        await site.call("pause")
        assert "suspend: true" in site.spec.read_text()

    run_site(tmp_path, story, Access(token_file(tmp_path)))


def test_bad_bodies_are_explained(tmp_path: Path) -> None:
    """A parameter that is unknown, missing or of another type is named, and nothing is done."""

    async def story(site: Site) -> None:
        for action, body, words in (
            ("pause", {"dryRun": True}, "no parameter 'dryRun'"),
            ("hold", {}, "needs the parameter instance"),
            ("replace", {"instances": VM}, "a list of names"),
            ("stop", {"instance": VM, "force": "false"}, "true or false"),
            ("scale", {"replicas": True}, "whole number"),
            ("scale", {"min": 2}, "--min needs --for"),
            ("scale", {"min": 2, "for": "2"}, "not a duration"),
            ("pause", {"ticket": "x", "reason": "y"}, "only the ticket"),
        ):
            status, answer = await site.api(action, **body)
            assert (status, words in answer["error"]) == (400, True), answer
        assert (await site.api("delete"))[1]["code"] == "UnknownAction"
        assert site.recorded() == []

    run_site(tmp_path, story, Access(token_file(tmp_path)))
