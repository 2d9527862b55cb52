"""Three daemon processes on Azurite and the emulator give the same facts, while VMs are replaced and daemons are killed.

It takes minutes of real time, so only ``make thorough`` runs it.
"""

from __future__ import annotations

import html
import json
import re
import signal
import urllib.error
import urllib.request
from contextlib import ExitStack
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

import pytest

from benchmarks.large_region import fleet_name, serving
from benchmarks.running_daemon import RunningDaemon, wait_for
from controller.cli.output.exit_codes import Exit
from controller.engine.system.clock import WallClock
from tests.cli.command_line import Shell
from tests.harness.fakes.azurite import KEY
from tests.harness.thorough import THOROUGH

if TYPE_CHECKING:
    from pathlib import Path

    from tests.harness.fakes.azurite import Azurite

__test__ = THOROUGH

FLEETS, MEMBERS = [fleet_name(number) for number in range(6)], 2
PATIENCE_SECONDS = 15
"""Fleets change between two requests, and pages are kept for a moment. So answers have this long to agree."""

UPDATE = "  update: {steps: [{members: 1, bakeMinutes: 1}]}\n"
UNKNOWN = "says what it cannot know"
_NOT_KNOWN = re.compile(r"(?i)no (answer for|current observation of) fleet")
_CLOCK = re.compile(
    r"\d{4}-\d\d-\d\dT[\d:.]+Z|\d\d:\d\d:\d\d|\b\d+[smh](\d+[sm])?\b|127\.0\.0\.1:\d+"
)


def questions(fleet: str) -> list[str]:
    """Return each read command and each page."""
    vm = f"{fleet}/{fleet}-000001"
    lists = [f"get {kind}" for kind in ("fleets", "instances", "events")]
    commands = [f"describe {fleet}", f"explain {fleet}", f"explain {vm}", f"rollout status {fleet}"]
    return [*lists, *commands, "/", "/rollouts", f"/fleets/{fleet}", f"/fleets/{vm}"]


@dataclass
class Service:
    """The daemons that run."""

    directory: Path
    args: list[str]
    running: ExitStack
    daemons: list[RunningDaemon] = field(default_factory=list)

    def start(self, name: str) -> None:
        args, log = [*self.args, "--state-dir", name], self.directory / f"{name}.log"
        daemon = RunningDaemon(args, self.directory, log, {"AZURE_STORAGE_KEY": KEY})
        self.running.callback(daemon.stop, signal.SIGKILL)
        daemon.start()
        wait_for(daemon.readiness, 120, daemon.output)
        self.daemons.append(daemon)

    def fleets(self) -> list[dict[str, Any]]:
        """Return all fleets; none while some are missing or outdated."""
        WallClock().wait(1)
        found = self.daemons[-1].get("/api/v1/fleets")
        return [] if "error" in found or "outdated" in found else found["items"]

    def edit(self, old: str, new: str) -> None:
        """Edit all specs, and wait for a pass with each."""
        before = wait_for(self.fleets, 120)[0]["daemon"]["revision"]
        for spec in list((self.directory / "specs").iterdir()):
            spec.write_text(spec.read_text().replace(old, new))

        def are_in_force() -> bool:
            found = [one["daemon"] for one in self.fleets()]
            return {one["revision"] == before or one["specPending"] for one in found} == {False}

        wait_for(are_in_force, 120)

    def kill_holder(self, fleet: str) -> None:
        [holder] = [
            one["daemon"]["holder"] for one in wait_for(self.fleets, 120) if one["name"] == fleet
        ]
        [victim] = [one for one in self.daemons if f"process {one.pid} " in holder]
        victim.stop(signal.SIGKILL)
        self.daemons.remove(victim)

    def answer(self, daemon: RunningDaemon, question: str) -> str:
        if question.startswith("/"):
            text = page_text(daemon.url + question)
        else:
            ran = Shell(self.directory).run(*question.split(), "--server", daemon.url)
            text = f"{ran.code:d} {ran.out} {ran.err}"
            assert (ran.code == Exit.THROTTLED) == ("no answer for" in ran.err), text
        text = " ".join(_CLOCK.sub("", text).split())
        return UNKNOWN if _NOT_KNOWN.search(text) else text

    def compare(self, fleet: str) -> list[str]:
        """Check that all daemons agree, and return the questions for which one has named missing fleets instead."""
        clock, unanswered = WallClock(), []
        for question in questions(fleet):
            end = clock.elapsed + PATIENCE_SECONDS
            while (
                len(
                    {*(answers := [self.answer(one, question) for one in self.daemons])} - {UNKNOWN}
                )
                > 1
            ):
                assert clock.elapsed < end, (question, answers)
                clock.wait(0.5)
            if UNKNOWN in answers:
                unanswered.append(question)
        return unanswered

    def causes(self, daemon: RunningDaemon) -> list[str]:
        """Return why each of the first VMs was deleted."""
        paths = (
            f"/api/v1/fleets/{fleet}/explain?instance={fleet}-{number:06d}"
            for fleet in FLEETS
            for number in range(1, MEMBERS + 1)
        )
        rows = [row for path in paths for row in (daemon.get(path) or {}).get("deletions", ())]
        return [row["cause"] for row in rows if row["state"] == "Deleted"]


def page_text(url: str) -> str:
    """Return the text of a page without what is about the process that was asked."""
    try:
        response = urllib.request.urlopen(url, timeout=20)  # noqa: S310 -- loopback
    except urllib.error.HTTPError as error:
        response = error
    with response:
        main = response.read().decode().partition("<main")[2]
    return html.unescape(re.sub(r'(?s)<ul class="sources".*?</ul>|<[^>]*>', " ", main))


@pytest.mark.timeout(1500)
def test_same_facts_at_three_daemons(tmp_path: Path, azurite: Azurite) -> None:
    """Each command and page agrees at all daemons or names missing fleets, and each knows why all old VMs were deleted."""
    with ExitStack() as running:
        region = serving(
            len(FLEETS), MEMBERS, tmp_path / "specs", "--throttle", "off", "--speed", "20"
        )
        args = ["specs", "--provider", "azure", "--arm-url", running.enter_context(region)]
        args += ["--lease", azurite.container("three"), "--lease-seconds", "15", "--resync", "10"]
        service = Service(tmp_path, args, running)
        for name in ("a", "b", "c"):
            service.start(name)
        wait_for(lambda: len({one["daemon"]["holder"] for one in service.fleets()}) > 1, 120)
        service.compare(FLEETS[0])
        service.edit("  template:\n", f"{UPDATE}  template:\n")
        wait_for(
            lambda: (
                {one["daemon"]["lastPass"]["verdict"] for one in service.fleets()}
                == {"nothing to do"}
            ),
            120,
        )
        service.edit("sku: server", "sku: minimal")
        unanswered: list[str] = []
        for fleet, successor in ((FLEETS[0], "d"), (FLEETS[1], "e")):
            wait_for(lambda: any(one["status"] != "Ready" for one in service.fleets()), 120)
            service.compare(fleet)
            service.kill_holder(fleet)
            unanswered += service.compare(fleet)
            service.start(successor)
            service.compare(fleet)
        assert unanswered
        wait_for(lambda: {one["status"] for one in service.fleets()} == {"Ready"}, 900)
        assert not service.compare(FLEETS[0])
        for daemon in service.daemons:
            causes = wait_for(lambda one=daemon: service.fleets() and service.causes(one), 60)
            assert len(causes) == len(FLEETS) * MEMBERS
            assert set(causes) <= {"Evenkeel", "ProbablyEvenkeel"}
            assert "outside" not in json.dumps(daemon.get("/api/v1/events"))
