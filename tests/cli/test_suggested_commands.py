"""Commands that the program prints work when they are copied into a shell, and find the same fleets."""

from __future__ import annotations

import ast
import re
import shutil
import subprocess
from contextlib import chdir
from dataclasses import replace
from typing import TYPE_CHECKING

import click
import pytest

from controller.cli.main import cli
from controller.cli.output.suggested_command import current_invocation, suggested_command
from controller.core.model.suggestions import SUGGESTION, suggest, with_names
from tests.cli.command_line import Shell
from tests.harness.source_files import sources
from tests.web.state_setup import StateSetup, named_fleet
from tests.web.test_server_option import BROKEN, serving

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from tests.cli.command_line import Ran

pytestmark = pytest.mark.slow

_COMMANDS = "|".join(cli.list_commands(None))  # type: ignore[attr-defined]  # the program is a group
_PRINTED = re.compile(rf"(`|)(?<![\w/.-])(evenkeel (?:--config.*? )?(?:{_COMMANDS}) .*)")

WILD = '-- it\'s a "$b";&|*?[c]{d,e}<f>(g)!\\h`=:%^@,+ 日本\t\udcf6'
"""A name with each character that a shell or Markdown treats specially, and what users of other languages type."""
PATHS = ("my specs", "~a", "#a", "x" * 230, WILD)


def printed_commands(text: str) -> list[str]:
    """Return the commands in an output. They end with the line, or with the quotation that contains them."""
    found = _PRINTED.findall(text)
    return [command.partition(quote)[0] if quote else command for quote, command in found]


def in_shell(command: str) -> list[str]:
    """Return the arguments that bash gives to the program."""
    script = f'evenkeel() {{ printf "%s\\0" "$@"; }}; {command}'
    ran = subprocess.run(  # noqa: S603 -- the commands of the program itself
        ["/bin/bash", "-c", script.encode(errors="surrogateescape")],
        capture_output=True,
        check=True,
    )
    assert ran.stderr == b""
    return ran.stdout.decode(errors="surrogateescape").split("\0")[:-1]


@pytest.fixture(scope="module")
def region(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A region with 40 VMs of the fleet ``web``."""
    shell = Shell(tmp_path_factory.mktemp("region"))
    shell.converged(replicas=40)
    return shell.folder / ".evenkeel/region.json"


@pytest.fixture
def smaller(shell: Shell, region: Path) -> Shell:
    """The spec asks for 10 of 40 VMs, so that the plan needs approval."""
    shell.spec(replicas=10)
    shutil.copy(region, shell.folder / "region.json")
    return shell


def check_copied(shell: Shell, first: Ran, *, count: int) -> None:
    """Run all commands that a command has printed. Each finds the fleet, and uses the same region."""
    commands = printed_commands(first.out + first.err)
    assert len(commands) == count, first
    for command in commands:
        words = in_shell(command)
        if "reconcile" in words and "--dry-run" not in words:
            words.append("--dry-run")
        ran = shell.run(*words)
        assert ran.code == 0, (command, ran)
        assert ran.err.splitlines()[:1] == first.err.splitlines()[:1]


def suggestions() -> Iterator[str]:
    """Yield the result of each call of ``suggest`` in the source, for the VM ``web/web-000001``."""
    for source in sources("controller"):
        for node in source.nodes if "suggest(" in source.text else ():
            if isinstance(node, ast.Call) and ast.unparse(node.func) == "suggest":
                command, *subject = node.args
                lists = (one for word in node.keywords for one in ast.walk(word))
                more = [
                    word.value if isinstance(word, ast.Constant) else "7"
                    for one in lists
                    if isinstance(one, ast.List)
                    for word in one.elts
                ]
                is_pair = any(isinstance(one, ast.Starred) for one in subject)
                names = ("web", "web-000001")[: 2 if is_pair else len(subject)]
                yield suggest(ast.literal_eval(command), *names, more=more)


def test_all_suggestions_run(shell: Shell) -> None:
    """Each command that a message can suggest runs, and finds specs, region and trail in unusual places."""
    path, state = WILD, shell.folder / "my region"
    shell.spec(replicas=3)
    (shell.folder / "specs").rename(shell.folder / path)
    options = [f"--specs={path}", f"--state={state}", "--audit=my trail"]
    assert shell.run("reconcile", "--until-converged", *options).code == 0
    before, found = state.read_bytes(), sorted(set(suggestions()))
    assert len(found) > 20
    program = click.Context(cli)
    explain = cli.get_command(program, "explain")
    with chdir(shell.folder), explain.make_context("explain", ["web", *options], program):
        invocation = current_invocation()
    for one in found:
        state.write_bytes(before)
        (command,) = SUGGESTION.findall(invocation.complete(one))
        ran = shell.run(*in_shell(f"evenkeel {command}"))
        shutil.rmtree(shell.folder / "specs", ignore_errors=True)
        # This fleet is not in the state for which each command is suggested, so some refuse for its sake.
        assert ran.code == 0 or (ran.code == 1 and "my region" in ran.err), (command, ran)
        assert not re.search(r"not found|does not exist|has no VM|region\.json", ran.err), command


def test_remedies_are_complete(shell: Shell) -> None:
    """A command within a sentence has the options, too, in a result, a table and an error."""
    shell.spec()
    (shell.folder / "specs").rename(shell.folder / "my specs")
    options = ("--specs=my specs", "--state=my region")
    shell.run("reconcile", "--until-converged", *options)
    held = shell.run("hold", "web-000001", *options)
    shell.run("stop", "web-000002", "--force", *options)
    shell.run("reconcile", "--until-converged", *options)
    texts = [shell.run(*words, *options).out for words in (["describe", "web"], ["plan"])]
    texts += [held.out, shell.run("quarantine", "web-000002", "--for=1h", *options).err]
    for text in texts:
        commands = printed_commands(text)
        assert commands, text
        assert all("--specs 'my specs' --state 'my region'" in one for one in commands), text


def test_names_fill_a_general_remedy() -> None:
    """A remedy for any fleet gets the names; without the VM, it shows no command that would fail."""
    remedy = f"use {suggest('drain --cancel', 'FLEET', 'VM')}"
    assert with_names(remedy, "a(1)/web", "x") == "use `evenkeel drain 'a(1)/web/x' --cancel`"
    assert with_names(remedy, "web") == "use `drain --cancel`"


@pytest.mark.parametrize("path", PATHS)
def test_copied_commands_have_the_same_paths(shell: Shell, path: str) -> None:
    """Whatever the paths of specs and region are, a printed command has them, too."""
    shell.spec()
    (shell.folder / "specs").rename(shell.folder / path)
    ran = shell.run("explain", "web/web-999999", f"--specs={path}", f"--state={path}.json")
    check_copied(shell, ran, count=1)


@pytest.mark.parametrize(("path", "shown"), [("-", "-"), ("-a", "./-a")])
def test_paths_that_begin_with_a_hyphen(path: str, shown: str) -> None:
    """Standard input stays as it is; a file needs its directory, because it would be an option."""
    assert suggested_command("reconcile", path) == f"evenkeel reconcile {shown}"


def test_copied_commands_of_plans(smaller: Shell) -> None:
    """The commands of plans and descriptions work, too."""
    path = WILD
    (smaller.folder / "specs").rename(smaller.folder / path)
    (smaller.folder / "region.json").rename(smaller.folder / f"{path}.json")
    source = (f"--specs={path}", f"--state={path}.json")
    check_copied(smaller, smaller.run("describe", "web", *source), count=2)
    reconcile = ("reconcile", f"./{path}", source[1], "--dry-run")
    check_copied(smaller, smaller.run(*reconcile, f"--out={path}.plan"), count=1)
    check_copied(smaller, smaller.run(*reconcile, "-o", "markdown"), count=1)


def test_copied_commands_keep_settings(smaller: Shell) -> None:
    """Settings from a config file and from the environment still apply, which may be set for one command only."""
    shell = smaller
    config = shell.write("my config.yaml", "state: region.json\n")
    (shell.folder / "specs").rename(shell.folder / "fleets")
    settings = {"EVENKEEL_SPECS": "fleets"}
    ran = shell.run("--config", config, "describe", "web", env=settings)
    check_copied(shell, ran, count=2)


def test_copied_command_makes_a_new_plan(smaller: Shell) -> None:
    """An outdated plan is rejected with the command that replaces it."""
    reconcile = ("reconcile", "specs", "--state=region.json")
    assert smaller.run(*reconcile, "--dry-run", "--out=my plan").code == 0
    smaller.spec(replicas=9)
    check_copied(smaller, smaller.run(*reconcile, "--apply", "my plan"), count=1)
    assert smaller.run(*reconcile, "--apply", "my plan").code == 0


def test_copied_commands_about_stalled_fleets(shell: Shell) -> None:
    """The command that shows the details of a stalled fleet works; an invalid spec has its errors above."""
    group = "/subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/web-rg"
    shell.scenario(f"{{locks: [{{level: CanNotDelete, scope: {group}}}]}}")
    settings = ("--state=my region", "--scenario=scenario.yaml")
    assert shell.run("reconcile", shell.spec(), "--until-converged", *settings).code == 0
    shell.spec(replicas=3)
    check_copied(shell, shell.run("wait", "web", *settings), count=1)
    shell.broken_spec("web")
    shell.spec("db")
    for words in (("wait",), ("describe", "web")):
        assert shell.run(*words).err.splitlines()[-1] == "  fix the errors above"


def test_copied_commands_query_the_same_daemon(shell: Shell) -> None:
    """What a daemon prints to be copied works with the address that the client used, also for fleets of one name."""
    setup = StateSetup()
    fleet = named_fleet("web", 25)
    setup.converge(fleet)
    setup.run_pass(named_fleet("web", 50), dry_run=False)
    setup.run_pass(replace(fleet, ref=replace(fleet.ref, resource_group="other-rg")), BROKEN)
    with serving(setup) as address:
        described = shell.run("describe", "web-rg/web", "--server", address)
        check_copied(shell, described, count=2)
        assert printed_commands(described.out)[0].endswith(f"web-rg/web --server {address}")


def test_advice_for_a_broken_config_file(shell: Shell) -> None:
    """The command that lists all settings works although the config file does not."""
    settings = {"EVENKEEL_CONFIG": shell.write("config.yaml", "nonsense: 1\n")}
    ran = shell.run("validate", "specs", env=settings)
    (command,) = printed_commands(ran.err)
    assert shell.run(*in_shell(command), env=settings).code == 0


@pytest.mark.parametrize(
    "name", ["web", "web-rg/web", "WEB-RG/Web", "fleet/web", "fleet/web-rg/web"]
)
def test_fleets_are_found_by_group(smaller: Shell, name: str) -> None:
    """A fleet is found by the name that a daemon prints for it, with or without a daemon."""
    state = "--state=region.json"
    described = smaller.run("describe", name, state).out
    assert described == smaller.run("describe", "web", state).out
    assert smaller.run("explain", name, state).out.startswith("web: 10 desired, 40 current")
    explained = smaller.run("explain", f"{name}/web-000001", state).out
    assert explained.startswith("web-000001: ")


def test_actions_keep_the_daemon(shell: Shell) -> None:
    """After an action through a daemon, a suggested command has its address, and an action also the token."""
    program, token = click.Context(cli), shell.write("my token", "secret")
    words = ["web/web-000001", "--server", "ek:8080", "--token-file", token, "--insecure-http"]
    with chdir(shell.folder), cli.get_command(program, "stop").make_context("stop", words, program):
        invocation = current_invocation()
    assert invocation.complete(f"{suggest('rollout resume', 'web')} {suggest('get vms')}") == (
        "`evenkeel rollout resume web --server http://ek:8080 --token-file 'my token' --insecure-http` "
        "`evenkeel get vms --server http://ek:8080`"
    )
