"""A minimal GitHub runner: it runs the steps of our action in order, with a fake GitHub API on loopback.

It supports only the conditions and expressions that the action uses; anything else is an error.
"""

from __future__ import annotations

import http.server
import json
import os
import re
import shutil
import subprocess
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any

from tests.deploy.yaml_files import documents
from tests.harness.loopback import serving as on_loopback
from tests.harness.preloaded_program import INSTALLED, program_directory
from tests.harness.source_files import ROOT

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.cli.command_line import Shell

ACTION = ROOT / "deploy" / "github"
COMMIT = "0a1b2c3d" * 5
TOKEN = "a-token-of-the-job"  # noqa: S105 -- not a real token
_EXPRESSION = re.compile(r"\$\{\{ ([\w.-]+) \}\}")
_NAMES = re.compile(r"\b(?:inputs|steps|github)(?:\.\w+)+")
_PAGE_SIZE = 100


@dataclass
class Api:
    """Fake API with the comments of pull request 7. ``forbidden``: the token has no write permission."""

    comments: list[dict[str, Any]]
    calls: list[str] = field(default_factory=list)
    forbidden: bool = False

    def respond(self, method: str, path: str, token: str, body: dict[str, str]) -> tuple[int, Any]:
        """Return status and body of the response."""
        self.calls.append(f"{method} {path}")
        if token != f"Bearer {TOKEN}" or (self.forbidden and method != "GET"):
            return 403, {"message": "Resource not accessible by integration"}
        comment = {"user": {"type": "Bot"}, **body}
        listed = re.fullmatch(
            r"/repos/ours/fleets/issues/7/comments\?per_page=100&page=(\d+)", path
        )
        if method == "GET" and listed:
            start = (int(listed[1]) - 1) * _PAGE_SIZE
            return 200, self.comments[start : start + _PAGE_SIZE]
        if method == "POST" and path == "/repos/ours/fleets/issues/7/comments":
            self.comments.append({"id": 1000 + len(self.comments), **comment})
            return 201, self.comments[-1]
        one = re.fullmatch(r"/repos/ours/fleets/issues/comments/(\d+)", path)
        if method == "PATCH" and one:
            [found] = [each for each in self.comments if each["id"] == int(one[1])]
            found.update(comment)
            return 200, found
        return 404, {"message": "Not Found"}


@contextmanager
def serving(api: Api) -> Iterator[str]:
    """Serve the API on a free loopback port and yield its URL."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def _respond(self) -> None:
            length = int(self.headers.get("Content-Length") or 0)
            body = json.loads(self.rfile.read(length)) if length else {}
            token = self.headers.get("Authorization", "")
            status, document = api.respond(self.command, self.path, token, body)
            text = json.dumps(document).encode()
            self.send_response(status)
            self.send_header("Content-Length", str(len(text)))
            self.end_headers()
            self.wfile.write(text)

        do_GET = do_POST = do_PATCH = _respond  # noqa: N815 -- names required by http.server

        def log_message(self, *_args: object) -> None:
            """Log nothing: ``Api.calls`` has all requests."""

    with on_loopback(Handler) as url:
        yield url


@dataclass(frozen=True)
class Runner:
    """Runs steps in a checkout, with the files and variables that GitHub provides."""

    shell: Shell
    home: Path
    url: str
    api: Api
    variables: dict[str, str] = field(default_factory=dict)
    program: Path = field(default_factory=program_directory)
    """The directory of the command ``evenkeel``."""
    outputs_of_actions: dict[str, str] = field(default_factory=dict)
    """The outputs of steps that use another action. These are not run."""

    def step(self, *command: str, **variables: str) -> subprocess.CompletedProcess[str]:
        """Run the command of a step."""
        paths = map(str, (self.home / "bin", self.program, INSTALLED, os.environ["PATH"]))
        env = {
            "PATH": os.pathsep.join(paths),
            "PYTHONPATH": str(ROOT),
            "LC_ALL": "C.UTF-8",
            "GITHUB_ACTION_PATH": str(ACTION),
            "GITHUB_API_URL": self.url,
            "GITHUB_OUTPUT": str(self.home / "output"),
            "GITHUB_PATH": str(self.home / "path"),
            "GITHUB_STEP_SUMMARY": str(self.home / "summary"),
            "GITHUB_EVENT_PATH": str(self.home / "event.json"),
            "RUNNER_TEMP": str(self.home),
        }
        return subprocess.run(  # noqa: S603 -- the steps of this project's own action
            command,
            cwd=self.shell.folder,
            env={**env, **self.variables, **variables},
            capture_output=True,
            check=False,
            text=True,
        )

    def run_action(self, **inputs: str) -> dict[str, subprocess.CompletedProcess[str]]:
        """Run the action, and return the result of each step that was not skipped, by its name."""
        (action,) = documents(ACTION / "action.yml")
        defaults = {name: one["default"] for name, one in action["inputs"].items()}
        context: dict[str, Any] = {"inputs": {**defaults, **inputs}, "github": {"token": TOKEN}}
        context["inputs"]["token"] = TOKEN
        context["steps"] = {}
        results: dict[str, subprocess.CompletedProcess[str]] = {}
        failed = False
        for step in action["runs"]["steps"]:
            condition = str(step.get("if", "true"))
            if (failed and "always()" not in condition) or not _is_true(condition, context):
                continue
            if "run" not in step:
                results[step["name"]] = subprocess.CompletedProcess([step["uses"]], 0)
                context["steps"][step.get("id", "")] = {"outputs": self.outputs_of_actions}
                continue
            results[step["name"]] = one = self._run(step, context)
            failed = failed or one.returncode != 0
            context["steps"][step.get("id", "")] = {"outputs": self.outputs}
        return results

    def _run(
        self, step: dict[str, Any], context: dict[str, Any]
    ) -> subprocess.CompletedProcess[str]:
        bash = shutil.which("bash")
        assert bash is not None
        assert step["shell"] == "bash"
        env = {
            name: _EXPRESSION.sub(lambda found: _value(found[1], context), text)
            for name, text in step.get("env", {}).items()
        }
        assert not any("${{" in text for text in env.values())
        # The same options as GitHub uses for `shell: bash`.
        return self.step(bash, "--noprofile", "--norc", "-eo", "pipefail", "-c", step["run"], **env)

    def event(self, *, fork: bool = False, none: bool = False) -> None:
        """Write the event file: pull request 7 from the repository or a fork, or an event without a pull request."""
        base = {"repo": {"full_name": "ours/fleets"}}
        head = {"repo": {"full_name": "theirs/fleets" if fork else "ours/fleets"}, "sha": COMMIT}
        pull = {"pull_request": {"number": 7, "head": head, "base": base}}
        (self.home / "event.json").write_text(json.dumps({} if none else pull))

    @property
    def outputs(self) -> dict[str, str]:
        """Outputs of the steps so far."""
        file = self.home / "output"
        lines = file.read_text().splitlines() if file.exists() else []
        return dict(line.split("=", 1) for line in lines)

    @property
    def summary(self) -> str:
        """The job summary."""
        file = self.home / "summary"
        return file.read_text() if file.exists() else ""


def _value(path: str, context: dict[str, Any]) -> str:
    found: Any = context
    for name in path.split("."):
        found = found.get(name, "") if isinstance(found, dict) else ""
    return str(found)


def _is_true(condition: str, context: dict[str, Any]) -> bool:
    """Evaluate the condition of a step. It may contain only comparisons, ``&&``, ``||`` and ``always()``."""
    python = _NAMES.sub(lambda found: repr(_value(found[0], context)), condition)
    for ours, theirs in (("&&", " and "), ("||", " or "), ("always()", "True"), ("true", "True")):
        python = python.replace(ours, theirs) if ours != "true" or python == "true" else python
    assert re.fullmatch(r"(True|'[^']*'|==|!=|and|or|[\s()])+", python), python
    return bool(eval(python))  # noqa: S307 -- checked above: only literals and comparisons
