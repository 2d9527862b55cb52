"""Fifty marked secrets are passed to the program in every possible way, and no output contains any of them.

Not searched are the specs, the state file of the simulated region, and the emulator's record of traffic, which must
contain them.
"""

from __future__ import annotations

import pytest

from tests.cli.command_line import Ran, Shell
from tests.harness.canaries import (
    ANSWERS,
    BROKEN,
    CONFIGS,
    ENVIRONMENT,
    MARKS,
    in_files,
    leaks,
    mark,
    rejecting_arm,
    with_error,
    write_spec_with_secrets,
)

pytestmark = pytest.mark.slow

TYPED = (
    ("reconcile", f"https://h/specs?sig={mark()}"),
    ("observe", "specs/web.yaml", "--provider", "azure", "--arm-url", f"https://h/p?sig={mark()}"),
    (
        "observe",
        "specs/web.yaml",
        "--provider",
        "azure",
        "--arm-url",
        f"https://me:{mark()}@127.0.0.1:9",
    ),
    ("observe", "specs/web.yaml", "--state", f"/proc/x?sig={mark()}"),
    ("get", "fleets", f"--password={mark()}"),
    ("--config", f"c.yaml?sig={mark()}", "config", "view"),
)

READ = (
    *(("validate", "specs", "--format", form) for form in ("text", "json", "github", "sarif")),
    *(
        ("reconcile", "specs", "--dry-run", "-v", "-o", o)
        for o in ("text", "json", "yaml", "markdown")
    ),
    ("reconcile", "specs", "--dry-run", "--out", "plan.json", "--log-format", "json"),
    *(("observe", "specs", "-o", o) for o in ("text", "json", "yaml")),
    *(
        ("get", kind, "-o", o)
        for kind in ("fleets", "instances", "events")
        for o in ("text", "json")
    ),
    *(("describe", "web", "-o", o) for o in ("text", "json", "yaml")),
    *(("explain", "web/web-000001", "-o", o) for o in ("text", "json")),
    ("config", "view", "--origins"),
    ("config", "view", "-o", "json"),
    ("audit", "show", "state/audit.jsonl"),
    ("audit", "show", "state/audit.jsonl", "-o", "json"),
    ("evidence", "specs", "--out", "bundle", "--audit", "state/audit.jsonl"),
)


@pytest.fixture
def secrets_shell(shell: Shell) -> Shell:
    """A shell with one valid spec that contains secrets."""
    write_spec_with_secrets(shell)
    return shell


def in_output(ran: Ran, words: tuple[str, ...]) -> list[str]:
    """Return the secrets in the output of a command."""
    return leaks(f"{ran.out}\n{ran.err}", " ".join(words)[:60])


def test_number_of_secrets() -> None:
    """There are at least fifty marked secrets."""
    assert len(set(MARKS)) >= 50


@pytest.mark.slow
def test_secrets_in_valid_specs(secrets_shell: Shell) -> None:
    """No output, log, plan, trail or observation contains a secret of a valid spec."""
    converged = ("reconcile", "specs", "--until-converged", "--audit", "state/audit.jsonl", "-v")
    ran = secrets_shell.run(*converged, "--log-format", "json", env=ENVIRONMENT)
    assert ran.code == 0, ran.err
    found = in_output(ran, converged)
    for words in READ:
        ran = secrets_shell.run(*words, env=ENVIRONMENT)
        assert ran.code == 0, (words, ran.err)
        found += in_output(ran, words)
    assert found + in_files(secrets_shell.folder) == []
    # This proves that the search works: the state file contains what was sent.
    region = (secrets_shell.folder / ".evenkeel/region.json").read_text()
    assert len(leaks(region, "region")) >= 5


@pytest.mark.parametrize("name", sorted(BROKEN))
def test_secrets_in_invalid_specs(secrets_shell: Shell, name: str) -> None:
    """An error in or beside a secret is reported without the secret."""
    text = (secrets_shell.folder / "specs/web.yaml").read_text()
    secrets_shell.write("broken/web.yaml", with_error(text, name))
    found: list[str] = []
    for form in ("text", "json", "github", "sarif"):
        ran = secrets_shell.run("validate", "broken", "--format", form, env=ENVIRONMENT)
        assert ran.code == 1, ran.out
        found += in_output(ran, ("validate", name, form))
    for words in (("reconcile", "broken", "-v"), ("get", "fleets", "--specs", "broken")):
        found += in_output(secrets_shell.run(*words, env=ENVIRONMENT), words)
    secrets_shell.run("evidence", "broken", "--out", "bundle", env=ENVIRONMENT)
    assert found + in_files(secrets_shell.folder) == []
    assert (secrets_shell.folder / "bundle/diagnostics.json").exists()


@pytest.mark.parametrize("name", sorted(CONFIGS))
def test_secrets_in_config_files(secrets_shell: Shell, name: str) -> None:
    """Neither ``config view`` nor errors in a config file show a secret."""
    secrets_shell.write("c.yaml", CONFIGS[name])
    found: list[str] = []
    for words in (
        ("config", "view", "--origins"),
        ("config", "view", "-o", "json"),
        ("validate", "specs"),
    ):
        found += in_output(secrets_shell.run("--config", "c.yaml", *words, env=ENVIRONMENT), words)
    assert found == []


@pytest.mark.slow
def test_secrets_in_arguments(secrets_shell: Shell) -> None:
    """An error message does not repeat a secret from the command line."""
    found: list[str] = []
    for words in TYPED:
        ran = secrets_shell.run(*words, env={**ENVIRONMENT, "EVENKEEL_PROVIDER": ""})
        assert ran.code != 0, (words, ran.out)
        found += in_output(ran, words)
    assert found == []


@pytest.mark.slow
def test_secrets_in_azure_errors(secrets_shell: Shell) -> None:
    """Secrets in error messages of Azure are masked in all commands and formats."""
    found: list[str] = []
    with rejecting_arm(ANSWERS) as url:
        source = ("--provider", "azure", "--arm-url", url)
        for words in (
            ("observe", "specs", "-o", "json"),
            ("reconcile", "specs", "-v", "--log-format", "json", "--audit", "state/audit.jsonl"),
            ("reconcile", "specs", "--dry-run", "-o", "json"),
            ("reconcile", "specs", "--dry-run", "-o", "markdown", "--out", "plan.json"),
            ("get", "fleets", "-o", "json"),
            ("evidence", "specs", "--out", "bundle"),
        ):
            ran = secrets_shell.run(*words, *source, env=ENVIRONMENT)
            assert "AuthorizationFailed" in ran.out + ran.err, (words, ran.err)
            found += in_output(ran, words)
    assert found + in_files(secrets_shell.folder) == []
