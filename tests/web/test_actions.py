"""Actions on the status page: who may use them, what they show, and what they change."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING

import pytest

from controller.web.action_pages import TICKET_SECONDS
from controller.web.identity import Access, TokenFileError, read_tokens
from tests.cli.command_line import Shell
from tests.web.action_setup import ANA, BOB, Site, make_foreign, proxy, run_site, token_file

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.slow
VM = "web-000001"
HEX = "0123456789abcdef" * 2
USER = {"X-Forwarded-User": "ana@example.com"}


def test_actions_are_off_by_default(tmp_path: Path) -> None:
    """Without tokens or a proxy there are no routes for actions, and a To do has the command with its token."""

    async def story(site: Site) -> None:
        assert (await site.post("pause", token=ANA)).status == 404
        site.setup.spec("web", 1)
        await site.setup.host.sleep(10)
        plan = site.setup.state("web").last_plan_report.plan
        for path in ("/", "/fleets/web"):
            page = await site.get(path)
            assert (
                f"evenkeel approve web {plan.approval.token} --specs {site.spec.parent}"
                in page.text
            )
            assert "actions/web" not in page.page
        assert f"evenkeel hold web/{VM} " in (await site.get(f"/fleets/web/{VM}")).text

    run_site(tmp_path, story, None, replicas=12)


def test_all_actions_with_their_plans(tmp_path: Path) -> None:
    """Each action shows its plan, changes the spec or a tag only when confirmed, and is recorded with the person."""

    async def story(site: Site) -> None:
        before = site.spec.read_text()
        await site.post("scale", token=ANA, replicas="0")
        assert site.spec.read_text() == before
        await site.act("hold", BOB, instance=VM, reason="evidence")
        await site.act("pause", reason="outage")
        assert "The fleet is paused" in (await site.act("scale", replicas="0")).text
        assert "11 to destroy" in (await site.act("resume")).text
        assert len(site.vms()) == 12
        assert 'actions/web/approve"' in (await site.get("/")).page
        assert "This approves" in (await site.act("approve")).text
        await site.setup.until(lambda: site.vms() == [VM])
        release = await site.act("release", instance=VM)
        assert "held by Bob <b>Brown: evidence. This removes that hold" in release.text
        assert "1 to destroy" in release.text
        assert "<b>Brown" not in release.page
        await site.setup.until(lambda: not site.vms())
        token = site.setup.state("web").accepted_spec.fleet.approval
        assert site.recorded() == [
            ("Bob <b>Brown (token)", f"holds {VM}: evidence"),
            ("ana (token)", "pauses the fleet: outage"),
            ("ana (token)", "scales the fleet from 12 to 0 VMs"),
            ("ana (token)", "resumes the fleet"),
            ("ana (token)", f"approves the change {token}"),
            ("ana (token)", f"releases {VM}"),
        ]

    run_site(tmp_path, story, Access(token_file(tmp_path)), replicas=12)


def test_scaling_until_a_time(tmp_path: Path) -> None:
    """With an end, scale writes an override in place of the spec, and the fleet returns to its replicas after it."""

    async def story(site: Site) -> None:
        before, end = site.spec.read_text(), site.setup.host.now + timedelta(minutes=10)
        plan = await site.act("scale", replicas="3", until=f"{end:%Y-%m-%dT%H:%M}")
        assert "2 to add" in plan.text
        await site.setup.until(lambda: len(site.vms()) == 3)
        assert site.spec.read_text() == before
        assert site.recorded() == [
            ("ana (token)", f"sets an override: 3 VMs until {end:%Y-%m-%d %H:%M} UTC")
        ]
        await site.setup.until(lambda: len(site.vms()) == 2)

    run_site(tmp_path, story, Access(token_file(tmp_path)))


def test_what_the_state_forbids(tmp_path: Path) -> None:
    """An autoscaled fleet is scaled only with an end and within its bounds, and a frozen one is not edited."""

    async def story(site: Site) -> None:
        end = f"{site.setup.host.now + timedelta(hours=1):%Y-%m-%dT%H:%M}"
        block = "autoscale: {minReplicas: 1, maxReplicas: 3, metrics: [{name: cpu, targetPerMember: 60}]}"
        site.spec.write_text(site.spec.read_text().replace("replicas: 1", block))
        site.setup.service.rescan()
        await site.setup.host.sleep(10)
        assert "then autoscaling continues" in (await site.get("/actions/web/scale")).text
        assert (
            "fill in “Duration”, such as 2h" in (await site.post("scale", USER, replicas="2")).text
        )
        assert "maxReplicas is 3" in (await site.post("scale", USER, replicas="4", until=end)).text
        assert "1 to add" in (await site.post("scale", USER, replicas="2", until=end)).text
        site.spec.write_text(site.spec.read_text().replace("minReplicas", "minReplica"))
        site.setup.service.rescan()
        await site.setup.host.sleep(10)
        assert "the fleet is frozen" in (await site.post("scale", USER, replicas="2")).text

    run_site(tmp_path, story, proxy())


def test_changed_plan_is_refused(tmp_path: Path) -> None:
    """If a hold changes which VM a scale-in deletes, the confirmation shows the new plan and changes nothing."""

    async def story(site: Site) -> None:
        plan = await site.post("scale", token=ANA, replicas="1")
        victim, other = sorted(site.vms(), key=lambda name: f"<b>{name}</b>" not in plan.page)
        await site.act("hold", instance=victim)
        again = await site.post("scale", ticket=plan.ticket)
        assert (again.status, "the plan has changed" in again.text) == (409, True)
        assert "replicas: 2" in site.spec.read_text()
        assert f"<b>{other}</b>" in again.page
        assert (await site.post("scale", ticket=again.ticket)).status == 200

    run_site(tmp_path, story, Access(token_file(tmp_path)), replicas=2)


def test_only_valid_tokens_act(tmp_path: Path) -> None:
    """Wrong and removed tokens, and tickets that are used, old or for another action, change nothing."""
    file = token_file(tmp_path)

    async def story(site: Site) -> None:
        for token in ("", "c" * 32, "ä"):
            assert (await site.post("pause", USER, token=token)).status == 403
        plans = [await site.post("pause", token=one) for one in (ANA, ANA, BOB)]
        assert ANA not in plans[0].page
        assert (await site.post("resume", ticket=plans[0].ticket)).status == 403
        assert (await site.post("pause", ticket=plans[0].ticket)).status == 409
        file.write_text(f"ana {ANA}\n")
        assert (await site.post("pause", ticket=plans[2].ticket)).status == 403
        await site.setup.host.sleep(TICKET_SECONDS)
        assert (await site.post("pause", ticket=plans[1].ticket)).status == 409
        file.unlink()
        assert (await site.post("pause", token=ANA)).status == 503
        assert (site.recorded(), "suspend" in site.spec.read_text()) == ([], False)
        assert len(site.setup.lines.named("action")) == 6

    run_site(tmp_path, story, Access(file))


def test_other_sites_cannot_act(tmp_path: Path) -> None:
    """Behind a proxy that adds the user to each request, those that another site has caused are refused, and so are frames."""

    async def story(site: Site) -> None:
        ticket = (await site.post("pause", USER)).ticket
        for header in (
            {"Sec-Fetch-Site": "cross-site"},
            {"Sec-Fetch-Site": "same-site"},
            {"Origin": "null"},
            {"Origin": "http://127.0.0.1:1"},
        ):
            assert (await site.post("pause", USER | header, ticket=ticket)).status == 403
        async with site.client.get("/actions/web/pause", params={"ticket": ticket}) as page:
            assert "frame-ancestors 'none'" in page.headers["Content-Security-Policy"]
        assert site.recorded() == []
        own = {"Origin": str(site.client.make_url("").origin())}
        assert (await site.post("pause", USER | own, ticket=ticket)).status == 200
        assert site.recorded() == [
            ("ana@example.com (header X-Forwarded-User)", "pauses the fleet")
        ]

    run_site(tmp_path, story, proxy())


def test_header_counts_only_from_the_proxy(tmp_path: Path) -> None:
    """The user header is ignored on a connection from another address, whatever other headers claim."""

    async def story(site: Site) -> None:
        assert (await site.post("pause", USER | {"X-Forwarded-For": "127.0.0.2"})).status == 403

    run_site(tmp_path, story, proxy("127.0.0.2"))


def test_proxy_names_one_allowed_user(tmp_path: Path) -> None:
    """No user, two users, one who is not listed, and the ticket of another one are refused."""

    async def story(site: Site) -> None:
        for names in ((), ("",), ("ana", "bob"), ("ana, bob",), ("eve",)):
            headers = [("X-Forwarded-User", one) for one in names]
            assert (await site.post("pause", headers)).status == 403
        ticket = (await site.post("pause", {"X-Forwarded-User": "Ana"})).ticket
        assert (await site.post("pause", {"X-Forwarded-User": "bob"}, ticket=ticket)).status == 403

    run_site(tmp_path, story, proxy("127.0.0.0/8", "ana", "bob"))


def test_bad_forms_are_explained(tmp_path: Path) -> None:
    """Input that makes no sense is answered with the form and the reason."""

    async def story(site: Site) -> None:
        for action, form, words in (
            ("scale", {"replicas": "-1"}, "whole number"),
            ("scale", {"replicas": "99999"}, "“Number of VMs”: it must be a whole number from 0"),
            ("scale", {"replicas": "1"}, "nothing to do"),
            ("scale", {"replicas": "2", "pool": "x"}, "has no pool"),
            ("scale", {"replicas": "2", "until": "2001-01-01T00:00"}, "in the next 90 days"),
            ("hold", {"instance": "<i>x"}, "has no VM <i>x"),
            ("hold", {"instance": VM, "until": "2001-01-01T00:00"}, "in the past"),
            ("hold", {"instance": VM, "until": "2030-13-01T00:00"}, "not a date or time"),
            ("hold", {"instance": VM, "reason": "x;until=2001-01-01"}, "may contain"),
            ("release", {"instance": VM}, "nothing to do"),
            ("approve", {}, "no plan of this fleet waits"),
            ("pause", {"reason": "a\nb"}, "one line"),
        ):
            answer = await site.post(action, USER, **form)
            assert (answer.status, words in answer.text) == (409, True), answer.text
            assert "<i>" not in answer.page
        assert (await site.post("pause", USER, reason="x" * 9000)).status == 413
        assert (await site.post("delete", USER, reason="x")).status == 404

    run_site(tmp_path, story, proxy())


@pytest.mark.parametrize("kind", ["git", "link"])
def test_foreign_specs_show_the_edit(tmp_path: Path, kind: str) -> None:
    """For a spec from git or a ConfigMap the page shows the edit and its command, and offers no confirmation."""
    make_foreign(tmp_path / "specs", kind)

    async def story(site: Site) -> None:
        answer = await site.post("scale", USER, replicas="2", reason="a sale")
        for words in (
            "Make this edit",
            "+ replicas: 2",
            "1 to add",
            "Scale now, for a limited time",
            "evenkeel scale web --replicas 2 '--reason=a sale'",
        ):
            assert words in answer.text
        assert "ticket" not in answer.page
        assert "replicas: 1" in site.spec.read_text()
        await site.post("hold", USER, ticket=(await site.post("hold", USER, instance=VM)).ticket)
        assert [why for _, why in site.recorded()] == [f"holds {VM}"]

    run_site(tmp_path, story, proxy(), kind=kind)


@pytest.mark.parametrize(
    ("text", "mode", "words"),
    [
        (f"ana {ANA}", 0o644, "every user can read"),
        ("ana secret", 0o600, "at least 24 characters"),
        (ANA, 0o600, "write a name"),
        (f"ana {ANA} # {BOB}", 0o600, "comments need a line"),
        (f"{HEX} ana.lindqvist@example.com", 0o600, "looks like a name"),
        (f"{HEX} ana-lindqvist-of-the-payments-team", 0o600, "looks like a name"),
        (f"ana {HEX} team=payments-platform-europe", 0o600, "followed by a label selector"),
        (f"{HEX} 3f2a9c41-b7d0-4e1a-9c41-b7d04e1a9c41", 0o600, "looks like a name"),
        (f"ana {ANA} -lteam=payments,env=production", 0o600, "followed by a label selector"),
        (f"ana {ANA} team=payments,env=production", 0o600, "followed by a label selector"),
        (f"ana {ANA} -l team=a;b", 0o600, "followed by a label selector"),
        (f"ana {ANA} -l team=a\nana {ANA}", 0o600, "other rights"),
        (f"ana {ANA}\nbob {ANA}", 0o600, "the same token"),
    ],
)
def test_weak_token_files_are_refused(tmp_path: Path, text: str, mode: int, words: str) -> None:
    """A file that others can read, or whose tokens are short or name no single person, is refused without quoting it."""
    file = tmp_path / "tokens"
    file.write_text(text)
    file.chmod(mode)
    with pytest.raises(TokenFileError, match=words) as refusal:
        read_tokens(file)
    assert text.rsplit(maxsplit=1)[-1] not in str(refusal.value)


@pytest.mark.parametrize(
    "options",
    [
        "--user-header X-User",
        "--trusted-proxy 127.0.0.1",
        "--user-header X-User --trusted-proxy 0.0.0.0/0",
        "--user-header Cookie --trusted-proxy 127.0.0.1",
        "--action-users ana",
        "--user-header X-User --trusted-proxy 127.0.0.1 --action-users=-l",
        "--action-tokens missing",
    ],
)
def test_unsafe_options_are_refused(tmp_path: Path, options: str) -> None:
    """The daemon does not start with options that would believe everybody or nobody."""
    ran = Shell(tmp_path).run("run", "specs", *options.split())
    assert (ran.code, "No such option" in ran.err) == (64, False)


def test_plain_source_needs_no_commit(tmp_path: Path) -> None:
    """A daemon that reads a checkout as plain files does not say that an edit waits for a commit."""
    (tmp_path / ".git").mkdir()

    async def story(site: Site) -> None:
        plan = await site.post("pause", USER)
        done = await site.post("pause", USER, ticket=plan.ticket)
        assert (done.status, "commit" in plan.text + done.text) == (200, False)

    run_site(tmp_path, story, proxy(), kind="plain")
