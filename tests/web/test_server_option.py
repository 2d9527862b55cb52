"""Commands with ``--server``: they show the state of a running daemon."""

from __future__ import annotations

import asyncio
import contextlib
import json
import socket
import threading
from contextlib import contextmanager
from dataclasses import replace
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import TYPE_CHECKING

import pytest
from aiohttp.test_utils import TestServer

from controller.cli.handlers.run import ServedDescriptions
from controller.core.acceptance.accepted_specs import Freeze, FreezeReason
from controller.web.api import api_routes
from controller.web.descriptions import description_routes
from controller.web.forwarding import Forwarding
from controller.web.replicas import ALONE, Replicas
from controller.web.server import application
from controller.web.status_pages import StatusPages
from providers.base import LockLevel
from tests.cli.command_line import Shell
from tests.cli.golden_transcripts import check_transcript, longest_line
from tests.web.region_clock import SteppedClock
from tests.web.state_setup import StateSetup, named_fleet

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from pathlib import Path

pytestmark = pytest.mark.slow

BROKEN = Freeze(
    FreezeReason.SPEC_BROKEN,
    "fleets/ledger.yaml:9:3: unknown field `replica`. The fleet is frozen until this is fixed",
    token="0123456789ab",  # noqa: S106 -- an approval
)


def small_setup() -> StateSetup:
    """Return a ready fleet, a stalled one, one with an invalid spec, and one that was never observed."""
    setup = StateSetup()
    web, queue, ledger = named_fleet("web", 3), named_fleet("queue", 3), named_fleet("ledger", 2)
    for fleet in (web, queue, ledger):
        setup.converge(fleet)
    for number in (1, 2, 3):
        scope = queue.ref.instance_id(f"queue-00000{number}")
        setup.provider.region.add_lock(LockLevel.CAN_NOT_DELETE, scope)
    setup.run_pass(web)
    setup.run_pass(named_fleet("queue", 1))
    setup.run_pass(ledger, BROKEN)
    setup.add(named_fleet("api", 1))
    return setup


@contextmanager
def serving(
    setup: StateSetup, port: int | None = None, replicas: Replicas = ALONE
) -> Iterator[str]:
    """Serve the API in another thread and yield its URL."""
    loop = asyncio.new_event_loop()
    thread = threading.Thread(target=loop.run_forever)
    thread.start()
    clock = SteppedClock(setup)
    routes = (
        *api_routes(setup.store, clock, replicas),
        *description_routes(setup.store, clock, ServedDescriptions()),
    )
    pages = StatusPages(setup.store, clock, clock)
    forwarding = Forwarding(replicas, setup.store, pages.no_answer).middleware()
    server = TestServer(application(routes, middlewares=[forwarding]), port=port)
    asyncio.run_coroutine_threadsafe(server.start_server(), loop).result(30)
    try:
        yield str(server.make_url("")).rstrip("/")
    finally:
        asyncio.run_coroutine_threadsafe(server.close(), loop).result(30)
        loop.call_soon_threadsafe(loop.stop)
        thread.join()
        loop.close()


@contextmanager
def scripted_daemon(lists: Sequence[Sequence[object] | None]) -> Iterator[str]:
    """Answer each request for fleets with the next list, and then with the last one. None closes the connection."""
    left = list(lists)

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            items = left.pop(0) if len(left) > 1 else left[0]
            if items is None:
                return
            body = json.dumps({"items": items}).encode()
            self.send_response(200)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_: object) -> None:
            """Write no log."""

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        thread = threading.Thread(target=server.serve_forever)
        thread.start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
            thread.join()


def test_equal_names_are_distinguished(tmp_path: Path) -> None:
    """Two fleets with the same name are listed, and can be requested, with their resource groups."""
    setup = StateSetup()
    fleet = named_fleet("web", 3)
    setup.run_pass(fleet)
    setup.run_pass(replace(fleet, ref=replace(fleet.ref, resource_group="other-rg")), BROKEN)
    with serving(setup) as address:
        shell = Shell(tmp_path)
        rows = shell.run("get", "fleets", "--server", address).out.splitlines()[1:]
        one = shell.run("get", "fleets", "other-rg/web", "--server", address).out.splitlines()[1:]
        described = shell.run("describe", "other-rg/web", "--server", address).out
    assert [row.split()[0] for row in rows] == ["other-rg/web", "web-rg/web"]
    assert [row.split() for row in one] == [rows[0].split()]
    assert "other-rg/web in" in described


@pytest.fixture(name="daemon", scope="module")
def _daemon() -> Iterator[str]:
    with serving(small_setup()) as address:
        yield address


@pytest.fixture(name="shell")
def _shell(tmp_path_factory: pytest.TempPathFactory) -> Shell:
    return Shell(tmp_path_factory.mktemp("empty"))


def test_vms_and_events_of_equal_names(shell: Shell) -> None:
    """VMs and events of fleets with one name are listed with the fleet, and found by it."""
    setup = StateSetup()
    fleet = named_fleet("web", 1)
    for group in ("web-rg", "other-rg"):
        setup.converge(own := replace(fleet, ref=replace(fleet.ref, resource_group=group)))
        setup.add(own)
    for state in setup.store.view().fleets:
        assert state.accepted_spec.fleet is not None
        setup.run_pass(state.accepted_spec.fleet)
    with serving(setup) as address:
        for kind in ("instances", "events"):
            words = ("get", kind, "other-rg/web", "-o", "name", "--server", address)
            printed = set(shell.run(*words).out.split())
            assert printed, kind
            assert all(one.startswith(f"{kind[:-1]}/other-rg/web") for one in printed), printed


def test_get_shows_daemon_state(shell: Shell, daemon: str) -> None:
    """``get`` needs only the daemon: no specs, no provider, and no note on missing event history."""
    tables = []
    for kind in ("fleets", "instances", "events"):
        ran = shell.run("get", kind, "--server", daemon)
        assert (ran.code, ran.err) == (0, "")
        assert longest_line(ran.out) <= 80 or kind == "events"
        tables.append(ran.out)
    check_transcript("server-get", "\n".join(tables))


@pytest.mark.parametrize("name", ["web", "ledger", "api"])
def test_describe_shows_daemon_state(shell: Shell, daemon: str, name: str) -> None:
    """``describe`` adds spec source, freeze, last pass, next pass and event history."""
    ran = shell.run("describe", name, env={"EVENKEEL_SERVER": daemon})
    assert ran.code == 0
    check_transcript(f"server-describe-{name}", ran.out)
    assert longest_line(ran.out) <= 80


@pytest.mark.parametrize("subject", ["queue", "queue/queue-000001", "ledger", "api"])
def test_explain_shows_daemon_state(shell: Shell, daemon: str, subject: str) -> None:
    """``explain`` works for fleets and VMs, and for frozen and unobserved fleets."""
    ran = shell.run("explain", subject, "--server", daemon)
    assert ran.code == 0
    check_transcript(f"server-explain-{subject.replace('/', '-')}", ran.out)


def test_json_comes_from_daemon(shell: Shell, daemon: str) -> None:
    """``-o json`` prints the documents of the daemon's API."""
    description = shell.run("describe", "ledger", "--server", daemon, "-o", "json").document
    assert description["daemon"]["freeze"]["reason"] == "SpecBroken"
    explanation = shell.run("explain", "web/web-000001", "--server", daemon, "-o", "json").document
    assert (explanation["fleet"], explanation["mayBeDeleted"]) == ("web", True)
    assert shell.run("explain", "api", "--server", daemon, "-o", "json").document["fleet"] == "api"


def test_fleets_can_be_selected(shell: Shell, daemon: str) -> None:
    """Names and labels select fleets for each kind of list."""
    words = ("--server", daemon, "-o", "name")
    assert shell.run("get", "fleets", "web", *words).out == "fleet/web\n"
    assert len(shell.run("get", "instances", "web", "queue", *words).out.splitlines()) == 6
    assert shell.run("get", "instances", "-l", "team", *words).out == ""


def test_events_can_be_filtered_by_type(shell: Shell, daemon: str) -> None:
    """``--types`` filters events without regard to case, and is refused for other lists."""
    every = shell.run("get", "events", "--server", daemon, "--no-headers").out.splitlines()
    bad = shell.run("get", "events", "--server", daemon, "--no-headers", "--types", "warning").out
    wanted = [line.split() for line in every if " Warning " in line]
    assert [line.split() for line in bad.splitlines()] == wanted
    assert 0 < len(wanted) < len(every)
    for words in (("fleets", "--types", "Warning"), ("events", "--types", "Loud")):
        ran = shell.run("get", *words, "--server", daemon)
        assert (ran.code, ran.out) == (64, "")


@pytest.mark.parametrize(
    "words",
    [
        ("get", "fleets", "nosuch"),
        ("describe", "nosuch"),
        ("explain", "nosuch"),
        ("wait", "nosuch"),
    ],
)
def test_unknown_fleet_is_an_error(shell: Shell, daemon: str, words: tuple[str, ...]) -> None:
    """The error for an unknown fleet lists the known fleets."""
    ran = shell.run(*words, "--server", daemon)
    assert (ran.code, ran.out) == (1, "")
    assert "known fleets: api, ledger, queue, web" in ran.err


def test_daemon_without_read_specs(shell: Shell) -> None:
    """While a new daemon still reads its specs, commands say so and end with the code for trying again."""
    with serving(StateSetup()) as address:
        for words in ("get fleets", "get instances", "describe web", "explain web"):
            ran = shell.run(*words.split(), "--server", address)
            assert (ran.code, ran.out) == (75, "")
            assert "the specs have not been read yet" in " ".join(ran.err.split())
        ran = shell.run("wait", "web", "--timeout", "0", "--server", address)
    assert ran.code == 75
    assert "the specs have not been read yet" in " ".join(ran.err.split())


def test_wait_outlasts_the_start_of_a_daemon(shell: Shell) -> None:
    """``wait`` tries again if it gets no answer, and names the cause when its time is up."""
    words = ("wait", "--for=create", "--timeout", "0.2", "--server")
    with scripted_daemon([None, [{"name": "web", "exists": True}]]) as address:
        assert shell.run(*words, address).code == 0
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        ran = shell.run(*words, f"http://127.0.0.1:{reserved.getsockname()[1]}")
    assert ran.code == 69
    assert "waiting for create: cannot connect to the daemon" in " ".join(ran.err.split())


def test_unknown_vm_is_an_error(shell: Shell, daemon: str) -> None:
    """``explain`` fails for a VM that neither exists nor is planned."""
    ran = shell.run("explain", "web/web-000099", "--server", daemon)
    assert (ran.code, ran.out) == (1, "")
    assert "fleet web has no VM web-000099" in ran.err


def test_wait_uses_daemon_conditions(shell: Shell, daemon: str) -> None:
    """``wait`` returns at once if the condition is met, and fails for an unobserved fleet."""
    assert shell.run("wait", "web", "--server", daemon).code == 0
    assert shell.run("wait", "ledger", "--for=condition=Frozen", "--server", daemon).code == 0
    unseen = shell.run("wait", "api", "--timeout", "0", "--server", daemon)
    assert unseen.code == 1
    assert "condition Ready is not reported yet" in unseen.err


def test_wait_ignores_state_before_an_edit(shell: Shell) -> None:
    """After an edit, ``wait`` does not accept that the fleet matched its spec before."""
    setup, web = StateSetup(), named_fleet("web", 3)
    setup.converge(web)
    setup.run_pass(web)
    with serving(setup) as address:
        words = ("wait", "web", "--timeout", "0", "--server", address)
        assert shell.run(*words).code == 0
        setup.add(replace(named_fleet("web", 6), spec_digest="after the edit"))
        ran = shell.run(*words)
    assert (ran.code, ran.out) == (1, "")
    assert "fleet web: its spec has just changed" in ran.err


@pytest.mark.slow
def test_wait_remembers_fleets_across_restart(shell: Shell) -> None:
    """``wait`` does not succeed because a restarted daemon does not list an unfinished fleet yet."""
    web, api = ({"name": "web", "exists": True}, {"name": "api", "exists": False})
    with scripted_daemon([[web, api], [web]]) as address:
        ran = shell.run("wait", "--for=create", "--timeout", "1", "--server", address)
    assert ran.code == 1
    assert "fleet api: it is not known whether its scale set exists" in ran.err


@pytest.mark.slow
def test_wait_gives_up_on_stalled_fleet(shell: Shell, daemon: str) -> None:
    """``wait`` fails before its timeout if the fleet stays stalled."""
    stalled = shell.run("wait", "ledger", "--for=condition=Reconciling", "--server", daemon)
    assert stalled.code == 1
    assert "fleet ledger is stalled" in stalled.err
    unfrozen = ("wait", "ledger", "--for=condition=Frozen=false", "--timeout", "6")
    assert (
        "timed out after 6s waiting for Frozen=False"
        in shell.run(*unfrozen, "--server", daemon).err
    )


def test_options_override_server_variable(shell: Shell, daemon: str) -> None:
    """``--specs`` takes precedence over ``EVENKEEL_SERVER``."""
    shell.converged()
    ran = shell.run(
        "get", "fleets", "--specs", "specs", "-o", "name", env={"EVENKEEL_SERVER": daemon}
    )
    assert ran.out == "fleet/web\n"


def test_unreachable_daemon_is_exit_69(shell: Shell) -> None:
    """If no daemon listens at the address, the exit code is 69."""
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        ran = shell.run("get", "fleets", "--server", f"127.0.0.1:{taken.getsockname()[1]}")
    assert (ran.code, ran.out) == (69, "")
    assert "cannot connect to the daemon at" in ran.err


@pytest.mark.parametrize(
    ("answer", "reason"),
    [
        (b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nhi", "is not JSON"),
        (b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n[]", "is not a JSON object"),
        (b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}", ""),
        (b"HTTP/1.1 200 OK\r\nContent-Length: 268435457\r\n\r\n{}", "has more than 256 MiB"),
        (b"HTTP/1.1 404 Not Found\r\nContent-Length: 2\r\n\r\nno", "HTTP status 404"),
        (b"HTTP/1.1 500 Oops\r\nContent-Length: 0\r\n\r\n", "HTTP status 500"),
        (b"SSH-2.0-OpenSSH_9.2\r\n", ""),
        (b"", ""),
    ],
)
def test_other_servers_are_rejected(shell: Shell, answer: bytes, reason: str) -> None:
    """A response that is not a daemon's is an error that names the address."""
    with socket.create_server(("127.0.0.1", 0)) as server:

        def respond() -> None:
            connection, _ = server.accept()
            with connection:
                connection.recv(65_536)
                connection.sendall(answer)

        thread = threading.Thread(target=respond)
        thread.start()
        ran = shell.run("get", "fleets", "--server", f"127.0.0.1:{server.getsockname()[1]}")
        thread.join()
    assert (ran.code, ran.out) == (69, "")
    assert "127.0.0.1" in ran.err
    assert reason in " ".join(ran.err.split())


def test_control_characters_are_escaped(shell: Shell) -> None:
    """Control characters in a response do not reach the terminal."""
    body = "red \x1b[31m\x07 words"
    with socket.create_server(("127.0.0.1", 0)) as server:

        def respond() -> None:
            with contextlib.suppress(OSError):  # the test closes the server
                while True:
                    connection, _ = server.accept()
                    with connection:
                        is_list = b"/fleets?" in connection.recv(65_536)
                        text = '{"items": [{"name": "web"}]}' if is_list else body
                        head = f"HTTP/1.1 200 OK\r\nContent-Length: {len(text)}\r\n\r\n"
                        connection.sendall((head + text).encode())

        thread = threading.Thread(target=respond)
        thread.start()
        ran = shell.run("describe", "web", "--server", f"127.0.0.1:{server.getsockname()[1]}")
        server.shutdown(socket.SHUT_RDWR)
        thread.join()
    assert ran.out == "red \\x1b[31m\\x07 words\n"
