"""Receivers in the config file, and the requests that a local server gets from them."""

from __future__ import annotations

import json
from http.server import BaseHTTPRequestHandler
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.model.suggestions import Invocation, suggest
from controller.core.status.alerts import Kind
from controller.core.status.notifications import Notification, Sent, State
from controller.engine.notifications.bodies import Sender, batches, body_of
from controller.engine.notifications.receiver import Format
from tests.cli.command_line import Ran, Shell
from tests.docs.pages import DOCS, blocks
from tests.harness.builders import NOW
from tests.harness.loopback import serving

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

pytestmark = pytest.mark.slow

SECRET = "T0123456789abcdefSECRET"  # noqa: S105 -- stands for the path of a webhook
Server = tuple[str, list[tuple[str | None, Any]]]


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    """A server that answers with the status in the path, and repeats the path and the body."""
    requests: list[tuple[str | None, Any]] = []

    class Answers(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            body = self.rfile.read(int(self.headers["Content-Length"]))
            requests.append((self.headers["Authorization"], json.loads(body)))
            self.send_response(int(self.path[1:4]))
            self.end_headers()
            self.wfile.write(self.path.encode() + body if self.path > "/4" else b"")

        def log_message(self, *_: object) -> None:
            return

    with serving(Answers) as url:
        yield url, requests


def run(folder: Path, config: str, *words: str, **env: str) -> Ran:
    shell = Shell(folder)
    return shell.run("--config", shell.write("evenkeel.yaml", config), *words, env=env)


def test_example_of_the_page(server: Server, tmp_path: Path) -> None:
    """With the config file of the page, Slack gets two messages, and PagerDuty an event and its resolution."""
    url, requests = server
    requests.clear()
    example = next(iter(blocks(DOCS / "reference/notifications.md"))).text
    config = example.replace("https://events.pagerduty.com", f"{url}/202")
    for name in ("platform", "on-call"):
        variables = {"SLACK_WEBHOOK": f"{url}/200\n", "PAGERDUTY_KEY": SECRET}
        assert run(tmp_path, config, "config", "test-notification", name, **variables).code == 0
    first, _, trigger, resolve = (body for _, body in requests)
    assert first["text"] == "[simulated] Fleet test is stalled"
    assert {"summary", "source", "severity"} <= trigger["payload"].keys()
    assert (trigger["event_action"], trigger["routing_key"]) == ("trigger", SECRET)
    assert (resolve["event_action"], resolve["dedup_key"]) == ("resolve", trigger["dedup_key"])
    assert {token for token, _ in requests} == {None}


def test_json_body_is_documented(server: Server, tmp_path: Path) -> None:
    """A plain webhook gets the token and the keys of the page, and may answer 204."""
    url, requests = server
    config = f"notify: {{team: {{url: '{url}/204', tokenEnv: TOKEN}}}}"
    assert run(tmp_path, config, "config", "test-notification", "team", TOKEN=SECRET).code == 0
    token, body = requests[-1]
    page = (DOCS / "reference/notifications.md").read_text()
    assert token == f"Bearer {SECRET}"
    assert [key for key in (*body, *body["notifications"][0]) if f"`{key}`" not in page] == []


def test_refusal_shows_no_secret(server: Server, tmp_path: Path) -> None:
    """A refusal that repeats the URL and the key is shown without them, as is the config file."""
    config = f"notify: {{a: {{format: pagerduty, url: '{server[0]}/400/{SECRET}', tokenEnv: KEY}}}}"
    refused = run(tmp_path, config, "config", "test-notification", "a", KEY="the-routing-key")
    assert (refused.code, "HTTP 400" in refused.err) == (1, True)
    shown = refused.err + run(tmp_path, config, "config", "view").out
    assert "PagerDuty" in shown
    assert (SECRET in shown, "the-routing-key" in shown) == (False, False)


@pytest.mark.parametrize(
    ("section", "message"),
    [
        ("[a]", "needs a mapping from names to receivers"),
        (f"\n  url: https://example.com/{SECRET}", "needs a mapping of settings"),
        (f"\n  a: https://example.com/{SECRET}", "needs a mapping of settings"),
        (f"{{a: {{url: 'http://example.com/{SECRET}'}}}}", "must use https"),
        ("{a: {format: Slack}}", "needs `url` or `urlEnv`"),
        ("{a: {urlEnv: A, format: PagerDuty}}", "with the integration key"),
        ("{a: {urlEnv: A, events: [Staled]}}", "Stalled"),
        ("{a: {urlEnv: A, event: [Stalled]}}", "did you mean `events`?"),
        ("{a: {urlEnv: A, selector: 'a: b'}}", "is not a label selector"),
        ("{a: {urlEnv: MISSING}}", "the variable MISSING is not set"),
        ("{a: {urlEnv: A}}", "the variable A must use https"),
    ],
)
def test_mistakes_stop_the_daemon(tmp_path: Path, section: str, message: str) -> None:
    """The daemon does not start with a receiver that cannot work, and says why without its URL."""
    spec = Shell(tmp_path).spec()
    ran = run(tmp_path, f"notify: {section}", "run", spec, A=f"http://example.com/{SECRET}")
    assert (ran.code, message in ran.err, SECRET in ran.err) == (64, True, False), ran.err


def alert(message: str) -> Notification:
    return Notification(State.FIRING, Sent("key", Kind.STALLED, "web", (), NOW, NOW), message)


def test_text_stays_text() -> None:
    """Markup in a message is only put into elements that Slack and Teams show as plain text."""
    text = "<!channel> [click](https://example.com) **now**"
    (block,) = json.loads(json.dumps(body_of(Format.SLACK, [alert(text)], Sender())))["blocks"]
    assert (block["text"]["type"], block["text"]["text"].endswith(text)) == ("plain_text", True)
    card = json.loads(json.dumps(body_of(Format.TEAMS, [alert(text)], Sender())))
    (inline,) = card["attachments"][0]["content"]["body"][1]["inlines"]
    assert (inline["type"], inline["text"]) == ("TextRun", text)


@pytest.mark.parametrize("form", [Format.SLACK, Format.TEAMS])
def test_many_alerts_make_one_message(form: Format) -> None:
    """A thousand long alerts make one chat message within the size that Teams allows."""
    (batch,) = batches(form, [alert(f"{'long ' * 2000}TOKEN")] * 1000)
    body = json.dumps(body_of(form, batch, Sender()))
    assert ("990 more" in body, body.count("TOKEN"), len(body) < 28_000) == (True, 10, True)


def test_commands_are_not_cut() -> None:
    """Wherever a long message is cut, a command that names a config file is whole or absent."""
    sender = Sender(invocation=Invocation(config="host.yaml"))
    for before in range(290, 360, 10):
        message = f"{'a' * before} {suggest('drain --cancel', 'web', 'web-000001')} {'b' * 700}"
        body = json.dumps(body_of(Format.JSON, [alert(message)], sender))
        assert body.count("`") in {0, 2}
