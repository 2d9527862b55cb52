"""Arguments and variables that would silently mean something else are rejected before anything is done."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click
import pytest

from controller.cli.config.settings import settings_of
from controller.cli.main import cli
from controller.cli.options.durations import Seconds
from controller.cli.options.strict_command import StrictCommand
from controller.cli.options.web_address import web_address

if TYPE_CHECKING:
    from tests.cli.command_line import Shell

LONG = "x" * 20_000
LONG_TEXT = "it's text " * 2_000 + "x"
EXAMPLE = "http://127.0.0.1:8080"


def test_all_commands_are_strict() -> None:
    """Every command checks its arguments and variables."""
    assert {type(one.command) for one in settings_of(cli)} == {StrictCommand}


@pytest.mark.parametrize(
    "words",
    [
        ("reconcile", ""),
        ("reconcile", "specs", ""),
        ("run", ""),
        ("validate", ""),
        ("simulate", ""),
        ("reconcile", "specs", "--audit", ""),
        ("reconcile", "specs", "--state="),
        ("reconcile", "specs", "--state-dir", ""),
        ("get", "fleets", "--specs", ""),
        ("get", "fleets", ""),
        ("wait", "--server", ""),
        ("audit", "verify", ""),
    ],
)
def test_empty_arguments(shell: Shell, words: tuple[str, ...]) -> None:
    """An empty path, name or address is an error. It would mean the current directory, or no choice at all."""
    shell.spec()
    ran = shell.run(*words)
    assert (ran.code, ran.out) == (64, "")
    assert "is empty. Is a variable in the command not set?" in " ".join(ran.err.split())
    assert not (shell.folder / ".evenkeel").exists()


@pytest.mark.parametrize(
    "words", [("reconcile", "/"), ("validate", "//"), ("get", "fleets", "--specs", "/")]
)
def test_whole_file_system(shell: Shell, words: tuple[str, ...]) -> None:
    """The path that is left of ``"$DIR/"`` if the variable is not set is an error."""
    ran = shell.run(*words)
    assert (ran.code, ran.out) == (64, "")
    assert "is the whole file system. Is a variable" in " ".join(ran.err.split())


@pytest.mark.slow
def test_printed_names_are_accepted(shell: Shell) -> None:
    """What ``get -o name`` prints selects the same fleet or VM in other commands."""
    assert shell.run("reconcile", shell.spec("fleet", replicas=1), "--until-converged").code == 0
    assert shell.run("get", "fleets", "-o", "name").out == "fleet/fleet\n"
    assert shell.run("get", "instances", "-o", "name").out == "instance/fleet-000001\n"
    for words in (("get", "fleets", "fleet/fleet"), ("wait", "fleets/fleet")):
        assert shell.run(*words).code == 0
    assert shell.run("describe", "fleet/fleet").out == shell.run("describe", "fleet").out
    assert shell.run("explain", "fleet/fleet").out == shell.run("explain", "fleet").out
    explained = {
        shell.run("explain", name).out
        for name in ("instance/fleet-000001", "fleet/fleet-000001", "fleet/fleet/fleet-000001")
    }
    assert len(explained) == 1


@pytest.mark.slow
def test_vms_of_equally_named_fleets(shell: Shell) -> None:
    """If fleets in two resource groups have one name, their VMs are printed with the fleet, and selected by that."""
    spec = (shell.folder / shell.spec(replicas=1)).read_text(encoding="utf-8")
    assert shell.run("reconcile", "specs", "--until-converged").code == 0
    assert shell.run("get", "instances").out.splitlines()[1].startswith("web-000001 ")
    shell.write("specs/other.yaml", spec.replace("web-rg", "other-rg"))
    assert shell.run("reconcile", "specs", "--until-converged").code == 0
    names = {"other-rg/web/web-000001", "web-rg/web/web-000001"}
    table = shell.run("get", "instances").out.splitlines()[1:]
    assert {line.split()[0] for line in table} == names
    printed = shell.run("get", "instances", "-o", "name").out.split()
    assert {one.removeprefix("instance/") for one in printed} == names
    for name in printed:
        assert (
            f"fleet {name.split('/', 1)[1].rpartition('/')[0]}." in shell.run("explain", name).out
        )
    unclear = shell.run("replace", "web/web-000001")
    assert (unclear.code, "several fleets are called web" in unclear.err) == (1, True)
    assert shell.run("replace", printed[0]).code == 0
    replaced = shell.run("reconcile", "specs", "--dry-run").out
    assert replaced.count("replaces web-000001") == 1


@pytest.mark.parametrize("kind", ["fleet", "fleets", "Fleet"])
def test_kinds_in_singular(shell: Shell, kind: str) -> None:
    """``get`` accepts a kind in singular, as kubectl does."""
    shell.spec()
    assert shell.run("get", kind).out == shell.run("get", "fleets").out != ""


def test_names_in_capitals(shell: Shell) -> None:
    """Names of fleets and VMs are found in any letter case."""
    shell.converged(replicas=1)
    assert shell.run("describe", "WEB").out == shell.run("describe", "web").out
    for name in ("Web/WEB-000001", "Instance/Web-000001"):
        assert shell.run("explain", name).out == shell.run("explain", "web/web-000001").out
    for words in (("get", "fleets", "Fleet/Web"), ("wait", "WEB")):
        assert shell.run(*words).code == 0


@pytest.mark.parametrize(
    ("given", "seconds"),
    [("90", 90), ("0.5", 0.5), ("90s", 90), ("10m", 600), ("1h30m", 5400), (" 2h ", 7200)],
)
def test_times_can_have_units(given: str, seconds: float) -> None:
    """Times are seconds, or have units as in kubectl."""
    assert Seconds(0).convert(given, None, None) == seconds


@pytest.mark.parametrize(
    "given", ["10 m", "m", "1m2h", "1d", "-5s", "2h3", "soon", "10 minutes", "", "."]
)
def test_other_times_are_refused(given: str) -> None:
    """Anything else is an error that shows how to write a time."""
    with pytest.raises(click.BadParameter, match="is not a time, such as"):
        Seconds(0).convert(given, None, None)


def test_empty_selection_selects_everything(shell: Shell) -> None:
    """An empty selector, query or approval is accepted, as in kubectl."""
    shell.spec()
    assert shell.run("get", "fleets", "-l", "", "--query=", "--sort-by", "").code == 0
    assert shell.run("reconcile", "specs", "--dry-run", "--approve", "").code == 0


@pytest.mark.parametrize(
    "name",
    [
        "EVENKEEL_DRYRUN",
        "evenkeel_dry_run",
        "EVENKEL_DRY_RUN",
        "EVENKEEL_DRY_RNU",
        "EVENKEEL_DRY-RUN",
        "EVENKEEL_DRY",
        "EVENKEEL_RECONCILE_DRY_RUN",
    ],
)
def test_misspelt_variables(shell: Shell, name: str) -> None:
    """A misspelt variable is an error that names the right one, and nothing is changed."""
    ran = shell.run("reconcile", shell.spec(), env={name: "1"})
    assert (ran.code, ran.out) == (64, "")
    assert f"unknown environment variable {name}; did you mean EVENKEEL_DRY_RUN?" in ran.err


@pytest.mark.parametrize(
    "name",
    [
        "EVENKEEL_VERSION",
        "EVENKEEL_RELEASE",
        "EVENKEEL_SERVICE_HOST",
        "EVENKEEL_DRY_RUN_SERVICE_HOST",
        "EVENKEEL_DRY_RUN_PORT_8080_TCP_ADDR",
        "EVENKEEL_PATHS",
        "EVENKEEL_SPECS",
    ],
)
def test_other_variables(shell: Shell, name: str) -> None:
    """Variables of other programs and of other commands are accepted."""
    assert shell.run("reconcile", shell.spec(), "--dry-run", env={name: "x"}).code == 0


@pytest.mark.parametrize(
    "given",
    [
        "http://44195",
        "http://44195/",
        "http://44195:80",
        "http://0x7f000001",
        "http://\uff14\uff14\uff11\uff19\uff15",
        "http://127.1:8080",
        "http://10.0x1",
        "http://localhost:",
        "http://http:/localhost:8080",
        "http://http//localhost:8080",
        "http://127.0.0.1,8080",
        "http://",
        "http://:8080",
        "http://localhost:808080",
        "http://[::1",
        "http://local host:8080",
        "ftp://localhost",
        "http://localhost?x=1",
    ],
)
def test_addresses_that_are_rejected(given: str) -> None:
    """A number is not accepted as a host, because it would be the IP address of another one."""
    with pytest.raises(click.BadParameter):
        web_address(given, EXAMPLE)


def test_port_alone_is_explained() -> None:
    """If only a port was given, the message has the whole URL."""
    with pytest.raises(click.BadParameter, match=r"write http://127\.0\.0\.1:44195"):
        web_address("http://44195", EXAMPLE)


@pytest.mark.parametrize(
    "given",
    [
        EXAMPLE,
        "https://evenkeel.example/status",
        "http://[::1]:8080",
        "http://[fe80::1]",
        "http://10.0.0.7",
    ],
)
def test_addresses_that_are_accepted(given: str) -> None:
    """Names and IP addresses are accepted, with a port or a path."""
    assert web_address(f"{given}/", EXAMPLE) == given


def test_defaults_that_do_not_apply(shell: Shell) -> None:
    """Values of the config file or environment for another mode of ``reconcile`` are ignored, except ``dryRun``."""
    path = shell.spec()
    shell.write(
        "c.yaml", "reconcile: {timeout: 1800, out: plan.json, untilConverged: true, audit: ''}"
    )
    config = ("--config", "c.yaml", "reconcile", path)
    assert shell.run(*config, "--dry-run").code == 0
    assert shell.run(*config, "--apply", "plan.json").code == 0
    shell.write("c.yaml", "reconcile: {dryRun: true}")
    assert shell.run(*config, "--until-converged").code == 64


@pytest.mark.parametrize(
    "words",
    [
        ("get", "fleets", LONG),
        ("get", "fleets", "-o", LONG),
        ("get", "fleets", "--server", f"http://{LONG}?x"),
        (LONG,),
        ("reconcile", "specs", "--dry-run", "--approve", LONG),
        ("reconcile", "specs", LONG, "--dry-run"),
        ("reconcile", LONG),
        ("reconcile", LONG_TEXT),
        ("get", LONG_TEXT),
        ("get", "fleets", LONG_TEXT.upper()),
        ("get", "fleets", "--sort-by", LONG_TEXT),
        ("get", "fleets", f"--state={LONG_TEXT}"),
        ("evidence", "specs", "--out", LONG_TEXT),
        ("simulate", "specs", "--scenario", LONG_TEXT),
        ("reconcile", "specs", "--dry-run", "--observed", LONG_TEXT),
    ],
)
def test_long_arguments_fill_no_pages(shell: Shell, words: tuple[str, ...]) -> None:
    """An error quotes at most 200 characters of an argument."""
    shell.spec()
    ran = shell.run(*words)
    assert ran.code != 0 or "--approve" in words
    assert len(ran.err) < 1_500
    assert "internal error" not in ran.err


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (("--approve", "--dry-run"), "--approve has no value before --dry-run"),
        (("--audit", "--dryrun"), "--audit has no value before --dryrun"),
        (("--state-dir", "--allow-group=x"), "--state-dir has no value before --allow-group"),
        (("--approve", "-h"), "--approve has no value before -h"),
        (("\N{EM DASH}dry-run",), "neither a path nor an option"),
        (("\N{EN DASH}allow-group=x",), "neither a path nor an option"),
        ((" --dry-run",), "neither a path nor an option"),
        (("dry-run",), "neither a path nor an option"),
        (("--", "--dry-run"), "neither a path nor an option"),
    ],
)
def test_lost_options(shell: Shell, words: tuple[str, ...], message: str) -> None:
    """An option that would be read as a value or a path stops the command before it changes anything."""
    ran = shell.run("reconcile", shell.spec(replicas=1), *words)
    assert (ran.code, ran.out) == (64, "")
    assert message in " ".join(ran.err.split())
    assert not (shell.folder / ".evenkeel").exists()


def test_all_changes_have_a_dry_run() -> None:
    """Each command that records changes in the audit trail reads ``EVENKEEL_DRY_RUN``."""
    settings = settings_of(cli)
    readers = {"audit", "evidence", "explain", "get", "describe"}
    recording = {one.path for one in settings if one.name == "audit" and one.path[0] not in readers}
    assert recording == {one.path for one in settings if one.option.envvar == "EVENKEEL_DRY_RUN"}


def test_dry_run_of_a_rollout(shell: Shell) -> None:
    """``rollout restart --dry-run`` leaves the region as it is."""
    path = shell.spec(replicas=1)
    shell.write(path, (shell.folder / path).read_text(encoding="utf-8") + "  update: {}\n")
    assert shell.run("reconcile", path).code == 0
    region = shell.folder / ".evenkeel/region.json"
    before = region.read_bytes()
    ran = shell.run("rollout", "restart", "web", "--dry-run")
    assert ran.out.startswith("rollout restart web: would be accepted\n")
    assert region.read_bytes() == before


def test_name_from_a_windows_file(shell: Shell) -> None:
    """A carriage return after a name is ignored."""
    shell.spec(replicas=1)
    assert shell.run("get", "fleets", "fleet/web\r", "-o", "name").out == "fleet/web\n"


def test_fractions_and_long_times() -> None:
    """A time can have a fraction, as in kubectl, and one with hundreds of digits is a usage error."""
    assert Seconds().convert("1.5h", None, None) == 5400
    with pytest.raises(click.BadParameter):
        Seconds().convert("9" * 400 + "h", None, None)
