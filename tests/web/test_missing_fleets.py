"""Commands with ``--server`` and the options of a daemon, if the holder of a fleet does not answer."""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING

import click
import pytest

from controller.cli.commands.run import command
from controller.cli.handlers.fetch_items import ViewRequest
from controller.cli.handlers.print_items import PrintOptions
from controller.cli.handlers.top import samples
from controller.cli.handlers.watch_fleets import watch_fleets
from controller.cli.options.advertised_address import advertised_url
from controller.cli.options.definitions import ProviderOptions
from controller.cli.output.exit_codes import Exit
from controller.cli.output.printer import Printer
from controller.web.replicas import NoAnswerError, Replicas
from tests.cli.command_line import Shell
from tests.web.state_setup import StateSetup, named_fleet
from tests.web.test_server_option import serving

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from pathlib import Path

    from controller.engine.daemon.state_store import FleetState


class LosesDb(Replicas):
    """The fleet ``db`` is missing after this many lists of VMs and fleets."""

    def __init__(self, answers: int = 0) -> None:
        super().__init__()
        self.answers = answers

    def keys_elsewhere(self, states: Iterable[FleetState]) -> list[str]:
        return [one.key for one in states if one.name == "db"]

    def holder(self, state: FleetState) -> None:
        if state.name == "db":
            self.answers -= 1
            if self.answers < 0:
                raise NoAnswerError(f"its holder is away, attempt {-self.answers}")


class CutOff(Replicas):
    """The lease store fails."""

    def why_outdated(self, state: FleetState) -> str:
        return "the store is down" if state.name == "db" else ""


@contextmanager
def daemon(replicas: Replicas) -> Iterator[str]:
    """Yield the URL of a daemon with the ready fleets ``web`` and ``db``."""
    setup = StateSetup()
    for fleet in (named_fleet("web", 1), named_fleet("db", 1)):
        setup.converge(fleet)
        setup.run_pass(fleet)
    with serving(setup, replicas=replicas) as url:
        yield url


@pytest.mark.slow
def test_incomplete_answers_are_failures(tmp_path: Path) -> None:
    """Commands print what is known, name the missing fleet and fail, unless they were asked about other fleets."""
    with daemon(LosesDb()) as url:

        def run(line: str) -> tuple[int, bool, bool]:
            ran = Shell(tmp_path).run(*line.split(), "--server", url)
            assert "found" not in ran.err
            return ran.code, "web" in ran.out, "db: its holder is away" in ran.err

        for line in ("get fleets", "get instances", "get instances -o json", "get events"):
            assert run(line) == (Exit.THROTTLED, True, True), line
        for line in (
            "get instances db",
            "describe db",
            "explain db/db-000001",
            "explain db-rg/db",
            "rollout status db",
        ):
            assert run(line) == (Exit.THROTTLED, False, True), line
        for line in ("get instances web", "get events web", "wait web"):
            assert run(line) == (Exit.DONE, True, False), line
        assert run("wait db --timeout 0") == (Exit.ERROR, False, True)
        request = ViewRequest("fleets", (), (), ProviderOptions(), url)
        notices = next(samples(request, Printer(), lambda: None)).notices
        assert notices[0].startswith("no answer for fleet db: its holder is away")


@pytest.mark.slow
def test_outdated_answers_have_a_warning(tmp_path: Path) -> None:
    """Commands print the last observation of a fleet that nobody holds with a warning, but it ends no wait."""
    warning = "warning: no current observation of fleet db: the store is down"
    with daemon(CutOff()) as url:
        shell = Shell(tmp_path)
        for line in ("get fleets", "get instances", "describe db", "explain db -o json"):
            ran = shell.run(*line.split(), "--server", url)
            assert (ran.code, "db" in ran.out, warning in ran.err) == (Exit.DONE, True, True), line
        assert not shell.run("get", "instances", "web", "--server", url).err
        ran = shell.run("wait", "db", "--timeout", "0", "--server", url)
        assert (ran.code, "the store is down" in ran.err) == (Exit.ERROR, True)


@pytest.mark.slow
def test_watch_keeps_missing_vms() -> None:
    """A watch says that a fleet is missing, and does not show its VMs as gone."""
    lines: list[str] = []

    class Reader(Printer):
        def data(self, text: str) -> None:
            lines.extend(text.splitlines())

        def message(self, text: str) -> None:
            if "attempt 2" in text:
                raise KeyboardInterrupt
            lines.append(text)

    with daemon(LosesDb(answers=1)) as url:
        request = ViewRequest("instances", (), (), ProviderOptions(), url)
        with pytest.raises(click.exceptions.Exit):
            watch_fleets(request, PrintOptions(), Reader(), 0.01)
    assert [line.split()[0] for line in lines] == ["NAME", "db-000001", "web-000001", "evenkeel:"]


@pytest.mark.parametrize(
    ("given", "listen", "url"),
    [
        ("", "10.0.0.4", "http://10.0.0.4:8080"),
        ("", "::1", "http://[::1]:8080"),
        ("fd00::4", "::", "http://[fd00::4]:8080"),
        ("A.example:80", "10.0.0.4", "http://a.example:80"),
    ],
)
def test_advertised_address(given: str, listen: str, url: str) -> None:
    """A daemon advertises the given address, or else the one on which it listens."""
    words = ["--advertise-address", given] if given else []
    parsed = command.make_context("run", ["specs", *words]).params
    assert advertised_url(parsed["advertise_address"], listen, 8080) == url


@pytest.mark.parametrize("given", ["::", "http://a", "a/b", "me@a", "8080", "a:", "a:0", "a b"])
def test_invalid_advertised_address(given: str) -> None:
    """Only a host with an optional port can be advertised."""
    with pytest.raises(click.UsageError, match="is not HOST or HOST:PORT"):
        command.make_context("run", ["specs", "--advertise-address", given])
