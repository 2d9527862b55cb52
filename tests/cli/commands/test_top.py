"""``evenkeel top``, and ``rollout status`` with a daemon."""

from __future__ import annotations

import socket
from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from controller.cli.handlers.fetch_items import ViewRequest
from controller.cli.handlers.top import changes, frame, samples
from controller.cli.options.definitions import ProviderOptions
from controller.cli.output.printer import Printer
from controller.cli.output.screen import Screen
from providers.simulated.region_file import open_region
from tests.web.lifecycle_setup import Lifecycle
from tests.web.state_setup import named_fleet
from tests.web.test_server_option import serving, small_setup

if TYPE_CHECKING:
    from tests.cli.command_line import Shell

pytestmark = pytest.mark.slow


def test_view_survives_a_restart() -> None:
    """Before the daemon starts and while it restarts the view says so; it keeps the last state, and then continues."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    request = ViewRequest("fleets", (), (), ProviderOptions(), f"http://127.0.0.1:{port}")
    found, setup = samples(request, Printer(), lambda: None), small_setup()
    seen = [next(found)]
    with serving(setup, port):
        seen += [next(found), next(found)]
    seen.append(next(found))
    setup.run_pass(named_fleet("web", 4))
    with serving(setup, port):
        seen.append(next(found))
    lines = [line.split("  ")[1:4] for line in changes(seen)]
    assert [one[0].split(" at ")[0] for one in lines] == [
        *("cannot connect to the daemon", "up to date again", "api", "ledger", "queue", "web"),
        *("cannot connect to the daemon", "up to date again", "web"),
    ]
    assert lines[-1] == ["web", "Reconciling", "3/4 ready"]
    live, stale = ("\n".join(frame(one, Screen())) for one in seen[2:4])
    assert (
        live.index("\nqueue ")
        < live.index("\nweb ")
        < live.index("\nqueue: ")
        < live.index("LAST SEEN")
    )
    assert ("NOT UP TO DATE" in live, "NOT UP TO DATE" in stale, "\nweb " in stale) == (
        False,
        True,
        True,
    )
    assert "\x1b" not in "".join(frame(replace(seen[2], notices=("\x1b[2J",)), Screen()))


def test_unknown_fleet_ends_the_command(shell: Shell) -> None:
    """A mistake in the command is an error at once."""
    with serving(small_setup()) as url:
        ran = shell.run("top", "wbe", "--server", url)
    assert (ran.code, "has no fleet wbe" in ran.err) == (1, True)


def test_region_of_a_daemon(shell: Shell) -> None:
    """While another process has the simulated region, the view names the option for a daemon."""
    spec, state = shell.folder / shell.spec(), shell.folder / "region.json"
    request = ViewRequest("fleets", (), (str(spec),), ProviderOptions(state=state), None)
    with open_region(state):
        assert next(samples(request, Printer(), lambda: None)).error.endswith("add --server")


def test_rollout_status_from_a_daemon(shell: Shell) -> None:
    """With --server, the status of a rollout needs no specs."""
    setup = Lifecycle(update={})
    setup.edit("2.0.0")
    setup.until(lambda plan: plan.creates)
    with serving(setup) as url:
        shown = shell.run("rollout", "status", "web", "--server", url)
        document = shell.run("rollout", "status", "web", "-o", "json", env={"EVENKEEL_SERVER": url})
        assert shell.run("rollout", "status", "wbe", "--server", url).code == 1
    assert "Rolling" in shown.out
    assert [one["state"] for one in document.document["pools"]] == ["Rolling"]
