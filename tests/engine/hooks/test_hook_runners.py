"""Hooks that are real commands, and URLs of a server on loopback."""

from __future__ import annotations

import asyncio
import json
import os
import re
import socket
from contextlib import contextmanager
from dataclasses import replace
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

from controller.cli.config.config_file import read_config
from controller.cli.main import cli
from controller.core.model.hooks import HookAnswer, HookCall, HookPhase, HookResult
from controller.engine.hooks.hook_definition import HookDefinition
from controller.engine.hooks.hook_runners import ConfiguredHooks, DoneHooks
from controller.engine.system.clock import WallClock
from providers.emulator.certificate import make_certificates
from providers.simulated.world.clock import VirtualClock
from tests.engine.reconcile_setup import web
from tests.harness.builders import NOW
from tests.harness.loopback import serving
from tests.harness.source_files import ROOT
from tests.harness.virtual_time import run_in_time_of

if TYPE_CHECKING:
    from collections.abc import Iterator

pytestmark = pytest.mark.slow

FLEET = web()
DRAIN = HookCall("h", HookPhase.DRAIN, "d-4", member="web-000004", pool="spot", deadline=NOW)
DONE, PENDING, FAILED = HookResult.DONE, HookResult.PENDING, HookResult.FAILED
PAGE = (ROOT / "docs" / "reference/hooks.md").read_text(encoding="utf-8")


def runner(hook: HookDefinition, **environment: str) -> ConfiguredHooks:
    variables = {"PATH": os.environ["PATH"], **environment}
    return ConfiguredHooks({"h": hook}, VirtualClock(NOW), variables, simulated=True)


def ask(hook: HookDefinition, call: HookCall = DRAIN, **environment: str) -> HookAnswer:
    (answer,) = asyncio.run(runner(hook, **environment).call(FLEET, [call]))
    return answer


def script(text: str, **more: Any) -> HookDefinition:
    return HookDefinition(command=("sh", "-c", text), **more)


@pytest.mark.parametrize(
    ("text", "result", "message"),
    [
        ("exit 0", DONE, ""),
        ("echo; echo 3 left; echo more; exit 75", PENDING, "3 left"),
        ("echo no agent >&2; exit 3", FAILED, "exit code 3: no agent"),
        ("kill -9 $$", FAILED, "ended by signal 9"),
        (r"printf '\033[31mred\033[0m\a \342\200\256\377\r\n'", DONE, "red \ufffd"),
        ("echo login with password=hunter2hunter2", DONE, "login with password=***"),
        ("head -c 1000000 /dev/zero | tr '\\0' x", DONE, f"{'x' * 197}..."),
    ],
)
def test_answer_of_a_command(text: str, result: HookResult, message: str) -> None:
    """The exit code is the result, and the first line is the message, short and without secrets or control characters."""
    assert ask(script(text, quiet_seconds=60)) == HookAnswer(DRAIN, result, NOW, message, 60)


def test_command_gets_the_request(tmp_path: Path) -> None:
    """A command runs in the directory of the config file and gets JSON with the keys that the docs list."""
    ask(script("cat > got", directory=tmp_path))
    got = json.loads((tmp_path / "got").read_text())
    assert got == {
        "formatVersion": "1.0",
        "hook": "h",
        "phase": "Drain",
        "id": "d-4",
        "fleet": FLEET.name,
        "scaleSetId": FLEET.ref.id,
        "member": "web-000004",
        "memberId": FLEET.ref.instance_id("web-000004"),
        "hostName": "web-000004",
        "pool": "spot",
        "slot": None,
        "step": None,
        "deadline": f"{NOW:%Y-%m-%dT%H:%M:%SZ}",
        "simulated": True,
    }
    rows = re.findall(r"^\| (`.*?) \|", PAGE.split("## Request")[1], re.MULTILINE)
    assert set(re.findall(r"\w+", " ".join(rows))) == set(got)


def test_arguments_are_not_interpreted() -> None:
    """No shell sees the arguments of a command."""
    assert ask(HookDefinition(command=("echo", "$PATH; *"))).message == "$PATH; *"


def test_credentials_are_not_inherited(tmp_path: Path) -> None:
    """A command gets only basic variables and those that it asks for, whose values are masked in its message."""
    hook = script("env > got; echo using $ACL", directory=tmp_path, pass_env=("ACL",))
    answer = ask(hook, AZURE_CLIENT_SECRET="a", IDENTITY_HEADER="b", ACL="abcd-1234")  # noqa: S106 -- made up
    names = {line.partition("=")[0] for line in (tmp_path / "got").read_text().splitlines()}
    assert names - {"PWD", "SHLVL", "_"} == {"PATH", "ACL"}
    assert answer.message == "using ***"


def test_one_failure_affects_no_other_call() -> None:
    """A missing program and an undefined name have answers that say what is wrong, in the order of the calls."""
    hooks = {"h": script("exit 0"), "gone": HookDefinition(command=("/no/such/program", "x"))}
    calls = [replace(DRAIN, hook=name) for name in ("gone", "typo", "h")]
    gone, typo, done = asyncio.run(ConfiguredHooks(hooks, VirtualClock(NOW)).call(FLEET, calls))
    assert (gone.result, typo.result, done.result) == (FAILED, HookResult.UNDEFINED, DONE)
    assert gone.message == "cannot run /no/such/program: No such file or directory"
    assert "add it below `hooks` in the config file" in typo.message


@pytest.mark.slow
# In virtual time, the wait for a killed process can end before the kernel has removed it.
@pytest.mark.filterwarnings("ignore:subprocess .* is still running:ResourceWarning")
def test_hundred_hanging_commands() -> None:
    """Of a hundred commands that hang, two rounds get their whole timeout, and the pass goes on within a minute."""
    clock = VirtualClock(NOW)
    calls = [replace(DRAIN, id=str(number)) for number in range(100)]
    hooks = runner(HookDefinition(command=("sleep", "60")))
    answers = run_in_time_of(clock, hooks.call(FLEET, calls))
    assert [one.call for one in answers] == calls[:48]
    assert {one.message for one in answers} == {"no answer from sleep within 20 s"}
    assert 40 <= clock.elapsed <= 60


@pytest.mark.parametrize("timeout", [0.5, 20])
def test_children_are_killed(tmp_path: Path, timeout: float) -> None:
    """A command is killed with its child, at its timeout or when the call is cancelled."""
    os.mkfifo(tmp_path / "alive")
    pipe = os.open(tmp_path / "alive", os.O_RDONLY | os.O_NONBLOCK)
    hook = script("exec 3> alive; sleep 60 & touch ready; wait", directory=tmp_path)

    async def story() -> None:
        hooks = runner(replace(hook, timeout_seconds=timeout))
        calling = asyncio.create_task(hooks.call(FLEET, [DRAIN]))
        while not (tmp_path / "ready").exists() and not calling.done():
            await WallClock().sleep(0.005)
        if timeout == 20:
            calling.cancel()
        await asyncio.wait([calling])
        # The pipe can be read when no process has it open any more.
        closed = asyncio.Event()
        asyncio.get_running_loop().add_reader(pipe, closed.set)
        await asyncio.wait_for(closed.wait(), 10)

    asyncio.run(story())
    assert os.read(pipe, 1) == b""
    os.close(pipe)


def test_child_does_not_delay_the_answer(tmp_path: Path) -> None:
    """A command has answered when it ends, even if a child keeps its output open."""
    os.mkfifo(tmp_path / "wait")
    answer = ask(script("cat wait & echo started; exit 75", directory=tmp_path))
    (tmp_path / "wait").write_text("")
    assert (answer.result, answer.message) == (PENDING, "started")


def test_example_of_the_docs(tmp_path: Path) -> None:
    """The config file and the script of the docs drain a VM, wait for its sessions, and cancel the drain."""
    config, program = re.findall(r"```\w+\n(.*?)```", PAGE, re.DOTALL)
    (tmp_path / "config.yaml").write_text(config)
    (tmp_path / "sessions.py").write_text(program)
    (tmp_path / "sessions.py").chmod(0o755)
    read = read_config(tmp_path / "config.yaml", cli)
    assert (read.diagnostics, list(read.hooks)) == ((), ["sessions", "smoke"])
    hook, folder = read.hooks["sessions"], tmp_path / "trial"
    folder.mkdir()
    (folder / "web-000004.sessions").write_text("3")
    assert ask(hook) == HookAnswer(DRAIN, PENDING, NOW, "3 sessions left", 60)
    (folder / "web-000004.sessions").write_text("0")
    assert ask(hook).result is DONE
    assert (folder / "web-000004.draining").exists()
    assert ask(hook, replace(DRAIN, phase=HookPhase.CANCEL)).result is DONE
    assert not (folder / "web-000004.draining").exists()


def test_simulations_answer_done() -> None:
    """The runner of simulations answers done for any name."""
    answers = asyncio.run(DoneHooks(VirtualClock(NOW)).call(FLEET, [DRAIN]))
    assert answers == (HookAnswer(DRAIN, DONE, NOW),)


Requests = list[tuple[str, str | None, Any]]


@pytest.fixture(scope="module")
def server() -> Iterator[tuple[str, Requests]]:
    """A server that answers with the status in the path, and repeats the path and the token."""
    requests: Requests = []

    class Answers(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            token = self.headers["Authorization"]
            requests.append((self.path, token, body))
            self.send_response(int(self.path[1:4]))
            self.send_header("Location", "/200")
            self.end_headers()
            self.wfile.write(f"{self.path} {(token or '')[7:]}\n{'x' * 10000}".encode())

        def log_message(self, *_: object) -> None:
            return

    with serving(Answers) as url:
        yield url, requests


@pytest.mark.parametrize(
    ("status", "result", "message"),
    [
        (200, DONE, "/200"),
        (202, PENDING, "/202"),
        (201, FAILED, "HTTP 201 from {}: /201"),
        (503, FAILED, "HTTP 503 from {}: /503"),
        (307, FAILED, "HTTP 307 from {}; redirects are not followed"),
    ],
)
def test_answer_of_a_url(
    server: tuple[str, Requests], status: int, result: HookResult, message: str
) -> None:
    """The status of one POST request is the result, and the first line of the body is the message."""
    url, requests = server
    requests.clear()
    answer = ask(HookDefinition(url=f"{url}/{status}"), HookCall("h", HookPhase.GATE, "g", step=2))
    assert (answer.result, answer.message) == (result, message.format(url))
    ((_, token, body),) = requests
    assert (token, body["phase"], body["step"], body["memberId"]) == (None, "Gate", 2, None)


def test_secrets_are_sent_but_not_shown(server: tuple[str, Requests], tmp_path: Path) -> None:
    """The token of a file or variable is sent, and neither it nor the secrets of the URL are in the message."""
    url, requests = server
    (tmp_path / "t").write_text("from-the-file\n")
    hook = HookDefinition(url=f"{url}/404/T0aaaabbbbccccdddd?k=eeeeffff", directory=tmp_path)
    for more, token in (({"token_file": "t"}, "from-the-file"), ({"token_env": "T"}, "from-env")):
        answer = ask(replace(hook, **more), T="from-env")
        assert requests[-1][:2] == ("/404/T0aaaabbbbccccdddd?k=eeeeffff", f"Bearer {token}")
        assert answer.message == f"HTTP 404 from {url}: /404/***?k=*** ***"
    assert "eeeeffff" not in repr(hook)


@pytest.mark.parametrize(
    ("setting", "message"),
    [
        ("token_file", "cannot read the token in {}/X: No such file or directory"),
        ("token_env", "the variable X must contain the token, as one line of ASCII"),
        ("ca_file", "cannot use the CA certificate {}/X: No such file or directory"),
    ],
)
def test_nothing_is_sent_without_the_token(
    server: tuple[str, Requests], tmp_path: Path, setting: str, message: str
) -> None:
    """If the token or the CA certificate is missing, the hook fails without a request."""
    url, requests = server
    requests.clear()
    answer = ask(replace(HookDefinition(url=f"{url}/200", directory=tmp_path), **{setting: "X"}))
    assert (answer.result, answer.message, requests) == (FAILED, message.format(tmp_path), [])


def test_certificate_is_checked(tmp_path: Path) -> None:
    """A server with a private CA gets the request only if the hook names that CA."""
    paths = []

    class Answers(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            self.rfile.read(int(self.headers["Content-Length"]))
            paths.append(self.path)
            self.send_response_only(200)
            self.send_header("Content-Length", "0")
            self.end_headers()

    ca_file, context = make_certificates(tmp_path, "127.0.0.1", WallClock().now)
    with serving(Answers, context) as url:
        refused = ask(HookDefinition(url=f"{url}/first"))
        trusted = ask(HookDefinition(url=f"{url}/second", ca_file=str(ca_file)))
    assert (refused.result, trusted.result, paths) == (FAILED, DONE, ["/second"])
    assert "its certificate is not trusted" in refused.message


@contextmanager
def silent_server() -> Iterator[str]:
    """Accept connections and never answer."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        yield f"http://127.0.0.1:{listener.getsockname()[1]}"


def test_url_without_an_answer() -> None:
    """A server that is silent or has stopped is named without the path of its URL."""
    with silent_server() as url:
        hook = HookDefinition(url=f"{url}/secret?k=secret", timeout_seconds=0.05)
        assert ask(hook).message == f"no answer from {url} within 0.05 s"
    answer = ask(replace(hook, timeout_seconds=20))
    assert (answer.result, answer.message) == (FAILED, f"no answer from {url}: Connection refused")
