"""Commands that change something with ``--server``: their three steps, and what they do with the token."""

from __future__ import annotations

import json
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import TYPE_CHECKING

import pytest

from controller.cli.handlers.remote_actions import RemoteOptions, read_token
from controller.cli.output.exit_codes import CommandError
from controller.cli.output.printer import Printer
from tests.cli.command_line import Shell
from tests.cli.commands.running_fleet import words
from tests.harness.fakes.daemon_process import daemon, write_spec
from tests.web.action_setup import ANA, commit, token_file

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.slow


def test_three_steps_through_a_daemon(tmp_path: Path) -> None:
    """A command shows the daemon's plan and acts only with --yes; a resume without a daemon ends the pause that it has set."""
    host, laptop = Shell(tmp_path), Shell(tmp_path / "laptop")
    write_spec(tmp_path / "specs", "web", 1)
    commit(tmp_path / "specs")
    assert host.run("reconcile", "specs", "--until-converged").code == 0
    laptop.write("token", f"{ANA}\r\n")
    with daemon(tmp_path, "specs", "--action-tokens", str(token_file(tmp_path))) as running:
        url = running.url()
        assert laptop.run("wait", "web", "--server", url).code == 0
        server = ("--server", url, "--token-file", "token")
        scale = ("scale", "web", "--replicas", "2")
        assert "set EVENKEEL_TOKEN" in words(laptop.run(*scale, "--server", url).err)
        by_hand = laptop.run(*scale, *server, "--yes")
        assert (by_hand.code, "+  replicas: 2" in by_hand.err) == (1, True)
        assert f"evenkeel scale web {' '.join(server)} --replicas 2 --for 12h" in by_hand.err
        for more, code in ((["--dry-run"], 0), ([], 1)):
            shown = laptop.run(*scale, "--for", "12h", *server, *more)
            assert (shown.code, "Plan: 1 to add" in shown.out) == (code, True)
        assert "there is no override" in laptop.run("scale", "web", "--cancel", *server).out
        # Without a token, the variable is only for commands that read.
        variables = {"EVENKEEL_SERVER": url}
        assert "specs" in laptop.run("hold", "web/web-000001", env=variables).err
        variables["EVENKEEL_TOKEN"] = ANA
        ran = laptop.run("hold", "web-000001", "--yes", "-o", "json", env=variables)
        assert ran.code == 0, ran.err
        held = json.loads(ran.out)
        assert (held["done"], held["result"], held["hold"]["owner"]) == (True, "set", "ana")
        assert laptop.run("pause", "web", "--reason", "night", "--yes", *server).code == 0
        assert "unchanged" in laptop.run("pause", "web", "--yes", *server).out
        running.end(15)
    assert "paused by ana: night" in words(host.run("describe", "web").out)
    assert host.run("resume", "web").out.startswith("resume web: recorded")
    assert "paused" not in host.run("describe", "web").out


def test_token_follows_no_redirect(tmp_path: Path) -> None:
    """A redirect is an error, and the token goes to no other path."""
    paths: list[str] = []

    class Redirect(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            paths.append(self.path)
            self.rfile.read(int(self.headers["Content-Length"]))
            self.send_response(307)
            self.send_header("Location", "/elsewhere")
            self.end_headers()

    with HTTPServer(("127.0.0.1", 0), Redirect) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        url = f"http://127.0.0.1:{server.server_port}"
        ran = Shell(tmp_path).run("pause", "web", "--server", url, env={"EVENKEEL_TOKEN": ANA})
        server.shutdown()
    assert (ran.code, paths) == (69, ["/api/v1/fleets/web/actions/pause"])


def test_token_is_not_sent_in_clear(tmp_path: Path) -> None:
    """The token is given out for https, for this machine and with --insecure-http, and a file with more words is refused."""
    file = tmp_path / "token"
    file.write_text(ANA)

    def token_for(url: str, *, insecure: bool = False) -> str:
        options = RemoteOptions(url=url, printer=Printer(), token_file=file, insecure_http=insecure)
        return read_token(options)

    for url in ("https://a.invalid", "http://localhost:1", "http://127.0.0.2", "http://[::1]:1"):
        assert token_for(url) == ANA
    for url in ("http://a.invalid", "http://127.0.0.1.invalid", "http://192.0.2.1"):
        with pytest.raises(CommandError, match="unencrypted"):
            token_for(url)
        assert token_for(url, insecure=True) == ANA
    file.write_text(f"ana {ANA}\n")
    with pytest.raises(CommandError, match="only your token") as refusal:
        token_for("https://a.invalid")
    assert ANA not in refusal.value.message
