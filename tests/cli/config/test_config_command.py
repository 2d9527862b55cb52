"""The config file and ``config view``: precedence of settings, and errors in the file."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from controller.cli import main
from controller.cli.config import config_file
from tests.cli.command_line import Shell
from tests.harness.fakes.daemon_process import AS_SERVICE

pytestmark = pytest.mark.slow

FILE = """\
provider: simulated
logFormat: json
output: yaml
specs: [specs/]
reconcile:
  timeout: 100
  output: json
  audit: state/audit.jsonl
audit:
  verify: {archived: true}
"""


def origins(
    shell: Shell, *words: str, env: dict[str, str] | None = None
) -> dict[str, list[object]]:
    """Return the value and origin of each setting, by command and name."""
    ran = shell.run(*words, "config", "view", "-o", "json", env=env)
    assert ran.code == 0, ran.err
    rows = ran.document["settings"]
    return {f"{one['command']} {one['setting']}": [one["value"], one["origin"]] for one in rows}


def test_file_gives_defaults(shell: Shell) -> None:
    """A top-level key applies to all commands that have it; a key below a command overrides it."""
    shell.write("c.yaml", FILE)
    found = origins(shell, "--config", "c.yaml")
    assert found["get output"] == ["yaml", "c.yaml:3:9"]
    assert found["reconcile output"] == ["json", "c.yaml:7:11"]
    assert found["reconcile audit"] == ["state/audit.jsonl", "c.yaml:8:10"]
    assert found["audit verify archived"] == [True, "c.yaml:10:22"]
    assert found["get specs"] == [["specs/"], "c.yaml:4:8"]
    assert found["observe armUrl"] == [None, "default"]
    assert found["get state"] == [".evenkeel/region.json", "default"]


@pytest.mark.slow
def test_precedence_of_settings(shell: Shell) -> None:
    """An option overrides its variable, which overrides the config file, which overrides the default."""
    shell.converged(replicas=1)
    shell.write("c.yaml", "output: json\n")
    env = {"EVENKEEL_OUTPUT": "yaml"}
    default, by_file, by_variable, by_flag = (
        shell.run("get", "fleets"),
        shell.run("--config", "c.yaml", "get", "fleets"),
        shell.run("--config", "c.yaml", "get", "fleets", env=env),
        shell.run("--config", "c.yaml", "get", "fleets", "-o", "text", env=env),
    )
    firsts = [one.out.split()[0] for one in (default, by_file, by_variable, by_flag)]
    assert firsts == ["NAME", "{", "apiVersion:", "NAME"]
    found = origins(shell, "--config", "c.yaml", env=env)
    assert found["get output"] == ["yaml", "environment EVENKEEL_OUTPUT"]


def test_file_is_never_read_by_default(shell: Shell) -> None:
    """The file can be set by a variable; a file in the current directory is not read by default."""
    shell.write("evenkeel.yaml", "output: yaml\n")
    shell.write("c.yaml", "output: yaml\n")
    env = {"EVENKEEL_CONFIG": "c.yaml"}
    assert origins(shell, env=env)["get output"][0] == "yaml"
    assert origins(shell)["get output"] == ["text", "default"]
    assert origins(shell, "--config", "none", env=env)["get output"] == ["text", "default"]
    assert main._SYSTEM_FILE == config_file.SYSTEM_FILE


@pytest.mark.slow
def test_closed_system_directory_is_no_error(tmp_path: Path) -> None:
    """Users who must not read /etc/evenkeel, which contains the specs of the service, can run all commands."""
    (tmp_path / "etc").mkdir(mode=0)
    program = "import sys; from controller.cli import main; main._SYSTEM_FILE = sys.argv.pop(1); main.main()"
    ran = subprocess.run(  # noqa: S603 -- our own program
        [*AS_SERVICE, sys.executable, "-c", program, tmp_path / "etc" / "config.yaml", "schema"],
        capture_output=True,
        text=True,
        check=False,
    )
    assert (ran.returncode, ran.stderr) == (0, "")


@pytest.mark.parametrize(
    ("text", "place", "words"),
    [
        ("providr: azure", "1:1", "did you mean `provider`?"),
        ("provider: azur", "1:11", "did you mean `azure`?"),
        ("reconcile: {timeout: soon}", "1:22", "expected a number, found string `soon`"),
        ("reconcile: {timeout: -1}", "1:22", "is not in the range x>=0"),
        ("reconcile: {listen: x}", "1:13", "unknown setting `listen` of `reconcile`"),
        ("force: true", "1:1", "pass --force on the command line"),
        ("stop: {force: true}", "1:8", "pass --force on the command line"),
        ("deleteDataDisks: true", "1:1", "pass --delete-data-disks on the command line"),
        ("eraseOsDisk: true", "1:1", "pass --erase-os-disk on the command line"),
        ("pool: a", "1:1", "pass --pool on the command line"),
        ("replace: {cancel: true}", "1:11", "pass --cancel on the command line"),
        ("verbose: true", "1:10", "expected a whole number, found `true`"),
        ("reconcile: {dryRun: ja}", "1:21", "expected `true` or `false`, found string `ja`"),
        ("state: true", "1:8", 'quote it: `"true"`'),
        ("specs: specs/", "1:8", "expected a list"),
        ("reconcile: 3", "1:12", "`reconcile` is a command and needs a mapping of settings"),
        ("audit: {archived: true}", "1:9", "unknown setting `archived` of `audit`"),
        ("- provider", "1:1", "expected a mapping, found a list"),
        ("output: json\noutput: yaml", "2:1", "duplicate key `output`"),
        ("output: &a json", "1:9", "anchor `&a` is not supported"),
        ("output:", "1:8", "expected one value, found nothing"),
        ("a: 1\n---\nb: 2", "2:1", "a config file must have exactly one document"),
        ("output: [", "", "error[EK0103]"),
        ("output: \u202ejson", "1:9", "error[EK0102]"),
    ],
)
def test_errors_have_positions(shell: Shell, text: str, place: str, words: str) -> None:
    """An invalid config file stops the command before it does anything."""
    shell.write("c.yaml", text)
    shell.spec("web")
    ran = shell.run("--config", "c.yaml", "reconcile", "specs/web.yaml")
    assert ran.code == 64
    assert f"c.yaml:{place}" in ran.err
    assert words in ran.err
    assert "nothing was done" in ran.err
    assert not (shell.folder / ".evenkeel").exists()


def test_empty_and_absent_files(shell: Shell) -> None:
    """An empty file is allowed; a missing or binary one is an error."""
    shell.write("c.yaml", "# nothing\n")
    assert origins(shell, "--config", "c.yaml")["get output"] == ["text", "default"]
    absent = shell.run("--config", "d.yaml", "config", "view")
    assert (absent.code, "d.yaml cannot be read: No such file" in absent.err) == (64, True)
    (shell.folder / "c.yaml").write_bytes(b"\xff")
    assert "EK0101" in shell.run("--config", "c.yaml", "config", "view").err


def test_view_is_a_table(shell: Shell) -> None:
    """The table has one row for each setting and value, with the commands that share it."""
    shell.write("c.yaml", FILE)
    ran = shell.run("--config", "c.yaml", "config", "view", "--origins", "-o", "text")
    rows = [line.split() for line in ran.out.splitlines()]
    assert rows[0] == ["SETTING", "VALUE", "ORIGIN", "COMMANDS"]
    assert ["timeout", "100", "c.yaml:6:12", "reconcile"] in rows
    shared = next(row for row in rows if row[0] == "dryRun")
    assert shared[1:5] == ["false", "default", "reconcile,", "run,"]
    plain = shell.run("config", "view").out.splitlines()[0]
    assert plain.split() == ["SETTING", "VALUE", "COMMANDS"]


def test_view_shows_no_secrets(shell: Shell) -> None:
    """Secrets in values are masked."""
    env = {"EVENKEEL_ARM_URL": "https://me:hunter2@localhost:1"}
    for words in (("-o", "json"), ("-o", "yaml"), ("--origins",)):
        ran = shell.run("config", "view", *words, env=env)
        assert "hunter2" not in ran.out
        assert "https://me:***@localhost:1" in ran.out


def test_settings_of_other_commands(shell: Shell) -> None:
    """The settings ``for`` of ``wait`` and ``base`` of ``reconcile`` do not apply to options with that name and another meaning."""
    path = shell.converged(replicas=2)
    shell.write("c.yaml", "{for: condition=Ready, base: origin/main}")
    for words in (("hold", "web/web-000001"), ("simulate", path, "--hours", "0.1")):
        assert shell.run("--config", "c.yaml", *words).code == 0


def test_values_are_read_as_in_specs(shell: Shell) -> None:
    """Quoted numbers and flags, as a template writes them, give the same settings as plain ones."""
    text = """\
run: {{resync: {0}45{0}, dryRun: {0}true{0}}}
verbose: {0}1{0}
maxFleetsRolling: {0}2{0}
waves: [{{match: "", bakeHours: {0}24{0}}}]
budgets: [{{match: "", maxHourlyCost: {0}40.5{0}}}]
paid: [{{size: Standard_D2s_v5, region: West{1}Europe, count: {0}20{0}}}]
hooks: {{drain: {{command: [a], timeoutSeconds:{1}{0}5{0}}}}}
metrics: {{load: {{file: a.json, average: {0}true{0}, timeoutSeconds: {0}7{0}}}}}
"""
    plain, quoted = (
        shell.run("--config", shell.write("c.yaml", text.format(*marks)), "config", "view")
        for marks in (("", " "), ('"', "\u00a0"))
    )
    assert (plain.code, quoted.code, quoted.out) == (0, 0, plain.out), quoted.err
