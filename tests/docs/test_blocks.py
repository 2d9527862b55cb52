"""Every fenced block of every page is run, or checked by the program that reads such text.

Marked blocks are run by ``test_transcripts.py``, ``test_guides.py`` and ``test_quickstart.py``.
"""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from controller.cli.config.config_file import read_config
from controller.cli.main import cli
from controller.spec.compile import compile_specs
from controller.spec.yaml.nodes import to_python
from controller.spec.yaml.source import SourceFile
from controller.spec.yaml.syntax import Composed, compose
from tests.cli.command_line import _SPEC
from tests.docs.commands import lines_of, mistakes
from tests.docs.guides import SAVED, STEPS
from tests.docs.pages import DOCS, PAGES, ROOT, Block, blocks, name_of
from tests.docs.test_quickstart import PASTED
from tests.docs.transcripts import RUNS, environment
from tests.features.shared_settings.examples import spec
from tests.harness.builders import SUBSCRIPTION
from tests.harness.preloaded_program import preloaded
from tests.harness.running_fleet import template

ALL = [block for page in PAGES for block in blocks(page)]
CLIENTS = "docs/emulator/clients.md"
"""``tests/deploy/test_wheel.py`` runs its Python, and ``make clients`` its JavaScript and Terraform. The page says
that the other two are untested."""
CLIENT_LANGUAGES = ["python", "python", "javascript", "hcl", "go", "csharp"]
RUN_ELSEWHERE = {RUNS, PASTED, SAVED, STEPS}
SHELLS = ("sh", "bash", "console")
READY = {"url", "caFile", "subscription", "tenant", "location"}
DIAGRAMS = ("docs/development/architecture.md",)
"""Pages with one diagram, which cannot be run. Another test compares it with the code."""


def title(block: Block) -> str:
    return f"{block.page}:{block.line}"


def those(language: str) -> list[Block]:
    return [one for one in ALL if one.language == language and one.mark not in RUN_ELSEWHERE]


def test_every_block_is_tried() -> None:
    """Each block is run, has a language that another test here checks, or is a known diagram."""
    read = {*SHELLS, "yaml", "json", "python"}
    rest = [one for one in ALL if one.mark not in RUN_ELSEWHERE and one.language not in read]
    others = [(one.page, one.language) for one in rest if one.page != CLIENTS]
    assert sorted(others) == sorted((page, "text") for page in DIAGRAMS)
    programs = [one.language for one in ALL if one.page == CLIENTS and one.language not in SHELLS]
    assert programs == CLIENT_LANGUAGES
    fences = sum(page.read_text().count("\n```") for page in PAGES)
    assert fences == 2 * len(ALL), "a fence that is not recognized"


@pytest.mark.parametrize("block", [one for kind in SHELLS for one in those(kind)], ids=title)
def test_commands_are_valid(block: Block) -> None:
    """The syntax is valid, and each command, option, make target and file of this project exists."""
    assert list(lines_of(block.text))
    assert mistakes(block.text) == []


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("evenkeel reconsile specs/\n", "no command reconsile"),
        ("X=1 evenkeel get fleets --watsh | cat\n", "No such option '--watsh'"),
        ("evenkeel get fleet\n", "kind is not fleet"),
        ("make dmeo\n", "no target dmeo"),
        ("if true\n", "syntax error"),
        ("kubectl apply -k deploy/kubernetes/overlays/nowhere\n", "there is no deploy/kubernetes"),
        ("$ evenkeel --nothing\nany output\n", "No such option '--nothing'"),
    ],
)
def test_invalid_commands_are_reported(text: str, message: str) -> None:
    """The check reports commands, options and files that do not exist."""
    assert message in " ".join(mistakes(text))


@pytest.mark.parametrize("block", those("yaml"), ids=title)
def test_yaml_is_valid(block: Block, tmp_path: Path) -> None:
    """Each YAML block is a valid spec, part of a spec, config file, hook or workflow."""
    assert _wrong_with(block.text, tmp_path) == []


@pytest.mark.parametrize(
    "text",
    [
        "  suspend:\n    - {process: fly, owner: a, reason: b, until: '2026-12-01T18:00:00Z'}\n",
        "provder: azure\n",
        "repos:\n  - repo: r\n    hooks: [{id: evenkeel-nothing}]\n",
        "jobs: {a: {steps: [{uses: OWNER/REPOSITORY/deploy/github@main, with: {path: x}}]}}\n",
    ],
)
def test_invalid_yaml_is_reported(text: str, tmp_path: Path) -> None:
    """The check reports invalid fields and names."""
    assert _wrong_with(text, tmp_path) != []


def _wrong_with(text: str, place: Path) -> list[str]:
    """Return the errors that the reader of such a document reports."""
    if text.startswith("  "):
        start = _SPEC.format(name="web", replicas=3)
        text = (start.replace("  replicas: 3\n", "") if "  autoscale:" in text else start) + text
    composed = compose(text)
    if composed.problems:
        return [str(one) for one in composed.problems]
    document = _first(composed)
    if document.keys() <= {"template", "sizes", "identity"}:
        fields = json.loads(json.dumps(document).replace("\\u2026", SUBSCRIPTION))
        fields["template"] = template(**fields.get("template", {}))
        return [one.message for one in compile_specs([spec(**fields)]).errors]
    if "apiVersion" in document:
        found = compile_specs([SourceFile("page.yaml", text.encode())], lambda *_: b"")
        return [one.message for one in found.diagnostics]
    if "repos" in document:
        hooks = (ROOT / ".pre-commit-hooks.yaml").read_text()
        named = [hook["id"] for repo in document["repos"] for hook in repo["hooks"]]
        return [f"no hook {one}" for one in named if f"id: {one}\n" not in hooks]
    if "jobs" in document:
        return _wrong_steps(document)
    file = place / "config.yaml"
    file.write_text(text)
    return [one.message for one in read_config(file, cli).diagnostics]


def _first(composed: Composed) -> Any:
    root = composed.documents[0].root
    assert root is not None
    return to_python(root)


def _wrong_steps(workflow: dict[str, Any]) -> list[str]:
    action = _first(compose((ROOT / "deploy" / "github" / "action.yml").read_text()))
    steps = [step for job in workflow["jobs"].values() for step in job["steps"]]
    ours = [one for one in steps if "/deploy/github@" in one.get("uses", "")]
    given = [name for one in ours for name in one.get("with", {})]
    return [f"no input {name}" for name in given if name not in action["inputs"]] or (
        [] if ours else ["the action is not used"]
    )


@pytest.mark.slow
def test_emulator_page_is_true(tmp_path: Path) -> None:
    """The emulator prints the documented keys when it is ready, and the page's program creates its scale set."""
    [shown] = [json.loads(one.text) for one in those("json")]
    [program] = [one for one in those("python") if one.page == name_of(DOCS / "emulator/README.md")]
    script = tmp_path / "page.py"
    script.write_text(program.text)
    words = ["emulator", "--port", "0", "--state", "none", "--speed", "10"]
    running = subprocess.Popen(  # noqa: S603 -- our own program
        [*preloaded(), *words],
        cwd=tmp_path,
        env=environment(tmp_path),
        stdout=subprocess.PIPE,
        text=True,
    )
    try:
        assert running.stdout is not None
        ready = running.stdout.readline()
        assert set(json.loads(ready)) == set(shown) == READY
        ran = subprocess.run(  # noqa: S603 -- a program from our own page
            [sys.executable, str(script), ready],
            cwd=tmp_path,
            capture_output=True,
            text=True,
            check=False,
            timeout=60,
        )
    finally:
        running.kill()
        running.communicate()
    assert (ran.stdout, ran.returncode) == ("web Succeeded\n", 0), ran.stderr


def test_pages_with_programs() -> None:
    """Only the pages about the emulator, hooks and workers have programs; one on another page needs its own test."""
    pages = [one.page for one in (*those("json"), *those("python")) if one.page != CLIENTS]
    assert sorted(pages) == [
        "docs/concepts/workers.md",
        "docs/emulator/README.md",
        "docs/emulator/README.md",
        "docs/reference/hooks.md",
    ]
