"""Who may act: each action on the page and in the API, by token and by the user that a proxy names."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any

import click
import pytest
from click.testing import CliRunner

from controller.cli.options.page_options import action_options
from controller.engine.actions.table import ActionName
from controller.web.identity import Access, read_people, with_selector
from tests.web.action_setup import ANA, BOB, Site, proxy, run_site, token_file

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.slow
OF_SHOP = ("name: web", "name: web, labels: {team: shop}")
VM = "web-000001"


def teams(directory: Path) -> Access:
    """Ana and Cem belong to the team shop, Bob and Dan to payments. A proxy names Cem, Dan and Eve."""
    file = token_file(directory)
    file.write_text(f"ana {ANA} -l team in (shop, web)\nbob {BOB} -l team=payments\n")
    selectors = {"cem": with_selector("-l team=shop")[1], "dan": with_selector("-l team=pay")[1]}
    return replace(proxy("127.0.0.1", "cem", "dan"), token_file=file, selectors=selectors)


@pytest.mark.parametrize("action", list(ActionName))
def test_action_needs_the_right(tmp_path: Path, action: ActionName) -> None:
    """An action is refused without a right, for another team's fleet and from another site's form, but not for its own team."""
    other_site = {"Origin": "https://example.com"}
    senders: list[tuple[str, dict[str, str], int, str]] = [
        ("", {}, 401, "the token is not valid"),
        ("c" * 32, {}, 401, "the token is not valid"),
        ("", {"X-Forwarded-User": "eve"}, 401, "eve is not among the users"),
        (BOB, {}, 403, "bob may act only on fleets with the labels team in (payments)"),
        ("", {"X-Forwarded-User": "Dan"}, 403, "Dan may act only on fleets"),
        (ANA, other_site, 403, "accepted"),
        ("", {"X-Forwarded-User": "cem", "Sec-Fetch-Site": "cross-site"}, 403, "accepted"),
    ]

    async def story(site: Site) -> None:
        before = site.spec.read_text()
        for token, headers, status, words in senders:
            page = await site.post(action, headers, token=token, instance=VM)
            assert (page.status, words in page.text) == (403, True), page.text
            found, answer = await site.api(action, token, headers)
            assert (found, words in answer["error"]) == (status, True), answer
        # A browser that says nothing about the origin of a form still cannot send it as JSON.
        path, user = f"/api/v1/fleets/web/actions/{action}", {"X-Forwarded-User": "cem"}
        async with site.client.post(path, data="{}", headers=user) as response:
            assert response.status == 415
        for token, headers in ((ANA, {}), ("", user)):
            assert (await site.api(action, token, headers, wrong=1))[1]["code"] == "BadRequest"
        assert (await site.get(f"/actions/web/{action}")).status == 200
        assert (site.recorded(), site.spec.read_text()) == ([], before)

    run_site(tmp_path, story, teams(tmp_path), edit=OF_SHOP)


def test_rights_follow_the_spec_in_force(tmp_path: Path) -> None:
    """A label in an invalid spec gives no right, and a plan is not confirmed after its fleet has moved to another team."""

    async def story(site: Site) -> None:
        _, plan = await site.api("hold", instance=VM)
        assert (await site.api("hold", "", ticket=plan["ticket"]))[0] == 401
        _, plan = await site.api("hold", instance=VM)
        site.edit("team: shop}", "team: payments}, wrong: 1")
        await site.setup.host.sleep(10)
        assert (await site.api("hold", BOB, instance=VM))[0] == 403
        site.edit(", wrong: 1", "")
        await site.setup.host.sleep(10)
        assert (await site.api("hold", ticket=plan["ticket"]))[0] == 403
        assert (await site.api("hold", BOB, instance=VM))[0] == 200
        assert site.recorded() == []

    run_site(tmp_path, story, teams(tmp_path), edit=OF_SHOP)


def test_api_is_off_by_default(tmp_path: Path) -> None:
    """A daemon without tokens or a proxy says how actions are switched on."""

    async def story(site: Site) -> None:
        status, answer = await site.api("pause")
        assert (status, answer["code"]) == (403, "ActionsOff")
        assert "--action-tokens" in answer["hint"]

    run_site(tmp_path, story, None)


@pytest.mark.parametrize(
    ("words", "variable"),
    [
        (["ana,Bob -l team in (a,b),!old", "bob -l team=c", "cem", "cem -l team=c"], None),
        ([], "ana,Bob -l team in (a,b),!old; bob -l team=c\ncem"),
    ],
)
def test_users_get_their_selectors(words: list[str], variable: str | None) -> None:
    """The rights of a user add up over all entries of --action-users, also in its variable."""
    found: list[Any] = []
    command = click.command()(action_options(lambda access: found.append(access) or 0))
    options = ["--user-header=X-User", "--trusted-proxy=::1"]
    options += [f"--action-users={one}" for one in words]
    CliRunner().invoke(command, options, env={"EVENKEEL_ACTION_USERS": variable})
    assert {name: [*map(str, own)] for name, own in found[0].selectors.items()} == {
        "ana": ["team in (a,b),!old"],
        "bob": ["team in (a,b),!old", "team in (c)"],
        "cem": [],
    }


@pytest.mark.parametrize(
    "name",
    ["ana.lindqvist2.x7@example.com", "Ana de Lindqvist", "3f2a9c41-b7d0-4e1a-9c41-b7d04e1a9c41"],
)
def test_long_names_are_no_tokens(tmp_path: Path, name: str) -> None:
    """An e-mail address, several words and the id of a service principal are accepted before a token."""
    file = token_file(tmp_path)
    file.write_text(f"{name} {'0a1b' * 8}\n")
    assert [one.name for one in read_people(file).values()] == [name]


@pytest.mark.parametrize("limit", ["-lteam=shop", "-l=team=shop", "--selector team", "team=shop"])
def test_misspelled_limit_is_refused(limit: str) -> None:
    """A selector without its -l is an error, and does not leave the user before it with all fleets."""
    command = click.command()(action_options(lambda access: access and 0))
    options = ["--user-header=X-User", "--trusted-proxy=::1"]
    ran = CliRunner().invoke(command, options, env={"EVENKEEL_ACTION_USERS": f"ana {limit}"})
    assert (ran.exit_code, "followed by a label selector" in ran.output) == (2, True)
