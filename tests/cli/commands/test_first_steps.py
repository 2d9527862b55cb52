"""What a new user does in an empty directory: help, ``init``, error codes and the manual page."""

from __future__ import annotations

import json
import os
import pty
import re
import shlex
import subprocess
from typing import TYPE_CHECKING

import jsonschema
import pytest

from controller.cli.command_table import COMMANDS
from controller.spec.error_codes import MEANINGS, Code
from controller.spec.error_remedies import REMEDIES
from tests.cli.command_line import Shell
from tests.cli.golden_transcripts import check_transcript
from tests.docs.pages import DOCS, blocks
from tests.docs.transcripts import environment, exchanges, matches
from tests.harness.preloaded_program import preloaded
from tests.harness.thorough import one_in
from tests.importing.existing_sets import KEY, parsed

if TYPE_CHECKING:
    from pathlib import Path

SUBSCRIPTION = "12345678-0000-0000-0000-000000000000"
SUBNET = f"/subscriptions/{SUBSCRIPTION}/resourceGroups/net/providers/Microsoft.Network/virtualNetworks/v/subnets/s"


@pytest.mark.slow
def test_install_page_is_true(shell: Shell) -> None:
    """In an empty directory, the commands of the page print what it shows."""
    shown = [
        one
        for block in blocks(DOCS / "getting-started/install.md")
        if block.language == "console"
        for one in exchanges(block)
    ]
    assert len(shown) == 3
    for exchange in shown:
        ran = shell.run(*shlex.split(exchange.command)[1:])
        assert ran.code == 0, ran
        assert matches(ran.err + ran.out, exchange.lines), ran.err + ran.out
    check_transcript("first-spec", (shell.folder / "specs/web.yaml").read_text())


@pytest.mark.slow
def test_examples_of_the_help_work(shell: Shell, tmp_path: Path) -> None:
    """Each command that the help suggests works in an empty directory of its own."""
    examples = re.findall(r"^ +evenkeel (.*)$", shell.run("--help").out, re.MULTILINE)
    assert len(examples) >= 3
    for number, example in enumerate(examples):
        folder = tmp_path / str(number)
        folder.mkdir()
        assert Shell(folder).run(*shlex.split(example, comments=True)).code == 0, example


@pytest.mark.slow
def test_defaults_give_a_valid_spec(shell: Shell) -> None:
    """Without a terminal the defaults are named and used. The spec fits its schema, also with its optional lines."""
    assert "using --name web --replicas 3 --location westeurope" in shell.run("init").err
    assert "1 valid fleet: no errors" in shell.run("validate", "specs").err
    text = (shell.folder / "specs/web.yaml").read_text()
    schema = json.loads(
        (shell.folder / "specs" / text.splitlines()[0].partition("$schema=")[2]).read_text()
    )
    full, count = re.subn(r"# (spot|health|update):", r"\1:", text)
    for one in (text, full):
        jsonschema.Draft202012Validator(schema).validate(parsed(one))
    assert (count, shell.run("validate", shell.write("full.yaml", full)).out) == (3, "")


@pytest.mark.slow
def test_options_leave_no_placeholder(shell: Shell) -> None:
    """With a subnet and a key the spec is complete. A region without zones gets fault domains."""
    key = shell.write("id.pub", f"{KEY} #1: x\n")
    words = (
        "--name",
        "no",
        "--location",
        "West US",
        "--subnet",
        SUBNET,
        "--ssh-key",
        key,
        "--resource-group",
        "1",
    )
    assert shell.run("init", "a/b", *words).code == 0
    text = (shell.folder / "a/b/no.yaml").read_text()
    spec = parsed(text)["spec"]
    assert spec["azure"] == {
        "subscription": SUBSCRIPTION,
        "resourceGroup": "1",
        "location": "westus",
    }
    assert (spec["placement"], spec["template"]["sshPublicKeys"]) == (
        {"faultDomains": "max"},
        [f"{KEY} #1: x"],
    )
    assert "placeholder" not in text


@pytest.mark.slow
def test_init_overwrites_nothing(shell: Shell) -> None:
    """An existing spec or link is an error, and an existing schema is kept."""
    shell.write("specs/web.yaml", "mine")
    shell.write("specs/fleet.schema.json", "mine")
    (shell.folder / "specs/db.yaml").symlink_to("../elsewhere")
    assert [shell.run("init", "--name", one).code for one in ("web", "db", "api")] == [1, 1, 0]
    assert sorted(one.name for one in shell.folder.rglob("*")) == [
        "api.yaml",
        "db.yaml",
        "fleet.schema.json",
        "specs",
        "web.yaml",
    ]
    assert [
        (shell.folder / "specs" / one).read_text() for one in ("web.yaml", "fleet.schema.json")
    ] == ["mine"] * 2


@pytest.mark.parametrize(
    ("option", "value"),
    [
        ("--name", "../web"),
        ("--name", "Web"),
        ("--replicas", "three"),
        ("--replicas", "1001"),
        ("--location", "a\nb: c"),
        ("--subnet", "default"),
        ("--ssh-key", "missing"),
        ("--ssh-key", "private"),
    ],
)
def test_invalid_option_writes_nothing(shell: Shell, option: str, value: str) -> None:
    """The error names the option. A private key is not shown."""
    shell.write("private", "-----BEGIN OPENSSH PRIVATE KEY-----\nhunter2x\n")
    ran = shell.run("init", option, value)
    assert (ran.code, option in ran.err, "hunter2x" in ran.err) == (64, True, False)
    assert not (shell.folder / "specs").exists()


@pytest.mark.slow
@pytest.mark.parametrize(("typed", "code"), [("My DB\ndb\n5\n\n", 0), ("db\n\x04", 130)])
def test_questions_on_a_terminal(tmp_path: Path, typed: str, code: int) -> None:
    """An invalid answer is asked for again, an empty one is the default, and Ctrl-D writes nothing."""
    keyboard, terminal = pty.openpty()
    try:
        os.write(keyboard, typed.encode())
        ran = subprocess.run(  # noqa: S603 -- our own program
            [*preloaded(), "init"], cwd=tmp_path, env=environment(tmp_path), stdin=terminal, capture_output=True, text=True, check=False, timeout=60
        )  # fmt: skip
    finally:
        os.close(keyboard)
        os.close(terminal)
    assert (ran.returncode, (tmp_path / "specs").exists()) == (code, code == 0), ran.stderr
    if code == 0:
        spec = parsed((tmp_path / "specs/db.yaml").read_text())["spec"]
        assert (spec["replicas"], spec["azure"]["location"]) == (5, "westeurope")
        assert ran.stderr.count("Name of the fleet") == 2


def test_every_code_has_a_remedy() -> None:
    """``explain`` has a remedy for each code, and for nothing else."""
    assert sorted(REMEDIES) == sorted(Code)


def test_code_is_explained_as_json(shell: Shell) -> None:
    """A code in any case is explained without specs and without asking a daemon. An unknown one is an error."""
    ran = shell.run("explain", "ek0605", "-o", "json", env={"EVENKEEL_SERVER": "127.0.0.1:1"})
    assert ran.document == {
        "code": "EK0605",
        "meaning": MEANINGS[Code.DISK],
        "remedy": REMEDIES[Code.DISK],
    }
    unknown = shell.run("explain", "EK9999")
    assert (unknown.code, "no error code EK9999" in unknown.err) == (1, True)
    assert list(shell.folder.iterdir()) == []


@pytest.mark.slow
def test_remedies_are_printed_whole(shell: Shell) -> None:
    """No part of a remedy is mistaken for a secret."""
    for code in one_in(8, list(Code)):
        assert REMEDIES[code] in " ".join(shell.run("explain", code).out.split()), code


@pytest.mark.slow
def test_fleet_named_like_a_code(shell: Shell) -> None:
    """A fleet called ``ek0605`` is still explained."""
    shell.spec("ek0605")
    assert "ek0605-000001" in shell.run("explain", "ek0605").out


@pytest.mark.slow
def test_manual_page_is_complete(shell: Shell) -> None:
    """The page has each command and code, uses only known requests, and has no hyphen that man would change."""
    page = shell.run("man").out
    assert set(re.findall(r"^\.SS evenkeel (\w+)", page, re.MULTILINE)) == set(COMMANDS)
    assert [code for code in Code if code not in page] == []
    requests = set(re.findall(r"^[.'](\S*)", page, re.MULTILINE))
    assert requests == {"TH", "nh", "ad", "SH", "SS", "PP", "TP", "RS", "RE", "nf", "fi"}
    assert r"\fB\-\-dry\-run" in page
    assert re.findall(r"(?<!\\)-|[^\n -~]", page) == []
