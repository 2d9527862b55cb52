"""The rehearsal in examples/on-call, with a real daemon that reads its specs from git: on a phone, and with only a token."""

from __future__ import annotations

import json
import shutil
from contextlib import contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import pytest

from controller.engine.system.clock import WallClock
from tests.cli.command_line import Shell
from tests.cli.commands.running_fleet import words
from tests.harness.fakes.browser import running_chromium
from tests.harness.fakes.daemon_process import daemon, get_json
from tests.harness.source_files import ROOT
from tests.web.action_setup import ANA, commit, token_file
from tests.web.test_actions_in_browser import examine, show_plan

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from playwright.async_api import Page

pytestmark = pytest.mark.slow
EXAMPLE = ROOT / "examples" / "on-call"
SICK, DELETED = "shop-000002", "shop-000003"
SPEED = "120"


@dataclass(frozen=True)
class Night:
    """A daemon whose fleet has lost a VM, and has a sick one."""

    url: str
    directory: Path

    def until(self, condition: Callable[[], object]) -> None:
        clock = WallClock()
        end = clock.elapsed + 120
        while not condition():
            assert clock.elapsed < end, self.get("fleets/shop/rollout/history")
            clock.wait(0.2)

    def get(self, path: str) -> Any:
        return get_json(f"{self.url}/api/v1/{path}")

    def health(self) -> dict[str, str]:
        return {one["name"]: one["health"] for one in self.get("instances")["items"]}

    def vms_by_version(self) -> dict[str, int]:
        templates = self.get("fleets/shop/rollout/history")["templates"]
        return {one["image"].rpartition(":")[2]: one["vms"] for one in templates if one["vms"]}

    def begin_bad_rollout(self) -> None:
        """Commit the bad image when the sick VM is gone, and wait until the first VM has taken the place of a good one."""
        self.until(lambda: list(self.health().values()) == ["Healthy"] * 4)
        spec = self.directory / "specs" / "shop.yaml"
        spec.write_text(spec.read_text().replace("1.0.0", "2.0.0"))
        commit(spec.parent)
        self.until(lambda: self.vms_by_version() == {"1.0.0": 3, "2.0.0": 1})

    def wait_for_undo(self) -> None:
        self.until(lambda: self.vms_by_version() == {"1.0.0": 4})

    def check_morning(self) -> None:
        """The fleet has six healthy VMs of the good version, and the trail has each action with the person."""
        self.until(lambda: list(self.health().values()) == ["Healthy"] * 6)
        assert self.vms_by_version() == {"1.0.0": 6}
        lines = (self.directory / ".evenkeel" / "audit.jsonl").read_text().splitlines()
        by_ana = [one for one in map(json.loads, lines) if "ana (token)" in one.get("actor", "")]
        assert list(dict.fromkeys(one["because"][0]["why"].split(":")[0] for one in by_ana)) == [
            f"requests to replace {SICK}",
            "pauses the rollout",
            "undoes the rollout",
            "sets an override",
        ]


@contextmanager
def bad_night(directory: Path) -> Iterator[Night]:
    specs = directory / "specs"
    specs.mkdir(parents=True)
    spec = specs / "shop.yaml"
    shutil.copy(EXAMPLE / "shop.yaml", spec)
    commit(specs)
    tokens = token_file(directory)
    tokens.write_text(f"ana {ANA} -l team=shop\n")
    options = ("--scenario", str(EXAMPLE / "bad-night.yaml"), "--action-tokens", str(tokens))
    with daemon(directory, "specs", "--speed", SPEED, *options) as running:
        night = Night(running.url(), directory)
        night.until(lambda: night.health().get(SICK) == "Unhealthy")
        night.until(lambda: night.health().get("shop-000005") == "Healthy")
        yield night


def test_night_with_only_a_token(tmp_path: Path) -> None:
    """In an empty directory, a person replaces a VM, stops and undoes a rollout, raises the minimum and explains a deletion."""
    laptop = Shell(tmp_path / "laptop")
    laptop.folder.mkdir()
    with bad_night(tmp_path / "daemon") as night:

        def run(command: str) -> str:
            ran = laptop.run(*command.split(), "--server", night.url, env={"EVENKEEL_TOKEN": ANA})
            assert ran.code == 0, ran.err
            return words(ran.out)

        assert "1 to add, 0 to change, 1 to destroy" in run(f"replace {SICK} --yes")
        night.begin_bad_rollout()
        assert "Paused: no other VM" in run("rollout pause shop --yes --reason errors")
        night.until(lambda: "(spec) Paused 1" in run("rollout history shop"))
        assert "1 to add, 0 to change, 1 to destroy" in run("rollout undo shop --dry-run")
        assert "Undone" in run("rollout undo shop --yes")
        night.wait_for_undo()
        assert "at least 6 VMs" in run("scale shop --min 6 --for 2h --yes")
        night.check_morning()
        assert "deleted outside Evenkeel" in run(f"explain {DELETED}")
    assert list(laptop.folder.iterdir()) == []


async def act(page: Page, link: str, fields: dict[str, str], plan: str) -> None:
    """Follow a link to the form of an action, fill it in, read the plan and confirm it."""
    await page.get_by_role("link", name=link).first.click()
    for label, text in fields.items():
        await page.get_by_label(label, exact=True).fill(text)
    name = link.replace(" ", "-").lower()
    await examine(page, f"{name}-form", {})
    await show_plan(page)
    await page.get_by_text(plan).first.wait_for()
    await examine(page, f"{name}-plan", {})
    # A deletion may be running, or the plan may have grown.
    while not await page.get_by_text("Done: ana").count():
        async with page.expect_navigation():
            await page.get_by_role("button", name="Confirm").click()
    await examine(page, f"{name}-done", {})
    await page.get_by_role("link", name="Back to shop").click()


def test_night_on_a_phone(tmp_path: Path) -> None:
    """The same at 400 px, by following links from the start page; axe-core reports nothing on the way."""

    async def story(page: Page, night: Night) -> None:
        await page.goto(night.url)
        await page.get_by_role("link", name=SICK).first.click()
        await examine(page, "sick", {})
        await act(page, "Replace", {"Reason": "sick"}, "1 to add, 0 to change, 1 to destroy")
        night.begin_bad_rollout()
        await page.reload()
        await act(page, "Pause rollout", {"Reason": "errors"}, "pauses the rollout")
        await examine(page, "paused", {})
        await act(page, "Undo rollout", {}, "1 to add, 0 to change, 1 to destroy")
        night.wait_for_undo()
        await act(page, "Scale", {"Minimum": "6", "Duration": "2h"}, "2 to add")
        night.check_morning()
        await page.reload()
        await page.locator("summary", has_text="Deleted VMs").click()
        await page.get_by_role("link", name=DELETED).locator("visible=true").first.click()
        await page.get_by_text("deleted outside Evenkeel").first.wait_for()
        await examine(page, "deleted", {})

    with running_chromium() as chromium, bad_night(tmp_path) as night:
        page = chromium.run(chromium.browser.new_page(viewport={"width": 400, "height": 800}))
        chromium.run(story(page, night))
