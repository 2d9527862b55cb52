"""Hooks in the config file: how they are shown, their errors, and warnings about those that are not defined."""

from __future__ import annotations

import pytest

from controller.cli.config.config_file import read_config
from controller.cli.main import cli
from tests.cli.command_line import Shell
from tests.harness.source_files import ROOT

FILE = """\
hooks:
  consul: {command: [/opt/leave, --acl, canary, 5], quietSeconds: 60, passEnv: [CONSUL_HTTP_ADDR]}
  smoke: {url: "https://smoke.example.com/canary?k=canary", timeoutSeconds: 5, tokenFile: t}
"""


def test_view_lists_hooks(shell: Shell) -> None:
    """The settings include the hooks, without arguments, paths and queries."""
    shell.write("c.yaml", FILE)
    text = shell.run("--config", "c.yaml", "config", "view")
    assert [line.split() for line in text.out.splitlines()[-3:]] == [
        ["HOOK", "TARGET", "TIMEOUT", "QUIET"],
        ["consul", "/opt/leave", "20s", "60s"],
        ["smoke", "https://smoke.example.com", "5s", "0s"],
    ]
    document = shell.run("--config", "c.yaml", "config", "view", "-o", "json")
    assert [one["name"] for one in document.document["hooks"]] == ["consul", "smoke"]
    assert "canary" not in text.out + document.out


@pytest.mark.parametrize(
    ("hook", "words"),
    [
        ("{}", "hook `h` needs `command` or `url`"),
        ("https://a.example/canary", "hook `h` needs `command` or `url`"),
        ("{command: leave now}", "no shell is used"),
        ("{command: []}", "`command` needs a list of texts"),
        ("{command: [a, [b]]}", "`command` needs a list of texts"),
        ("{comand: [a]}", "did you mean `command`?"),
        ("{command: [a], pass_env: [A]}", "did you mean `passEnv`?"),
        ("{command: [a], timeoutSeconds: null}", "needs a whole number from 1 to 20"),
        ("{command: [a], timeoutSeconds: five}", "needs a whole number from 1 to 20"),
        ("{command: [a], url: 'https://a.example/canary'}", "cannot be combined with `command`"),
        ("{command: [a], timeoutSeconds: 21}", "needs a whole number from 1 to 20"),
        ("{command: [a], quietSeconds: true}", "needs a whole number from 0 to 3600"),
        ("{command: [a], passEnv: [A=b]}", "without values"),
        ("{command: [a], tokenFile: t}", "cannot be combined with `command`"),
        ("{url: 'http://a.example/canary'}", "must use https"),
        ("{url: 'http://127.0.0.1.example/canary'}", "must use https"),
        ("{url: 'https://me:canary@a.example'}", "must not contain a user or password"),
        ("{url: 'https://a.example:port/canary'}", "needs a URL"),
        ("{url: a.example/canary}", "needs a URL"),
        ("{url:   'a.example/canary'}", "needs a URL"),
        ("{url: 'https://a.example/canary', tokenEnv: a-b}", "not its value"),
        ("{url: 'https://a.example/canary'", "EK01"),
    ],
)
def test_invalid_hook(shell: Shell, hook: str, words: str) -> None:
    """An invalid hook is an error with its position, and does not show the secrets of a URL."""
    shell.write("c.yaml", f"hooks:\n  h: {hook}\n")
    ran = shell.run("--config", "c.yaml", "config", "view")
    assert (ran.code, ran.out) == (64, "")
    assert words in ran.err
    assert "c.yaml:" in ran.err
    assert "canary" not in ran.err


@pytest.mark.parametrize("host", ["localhost", "127.0.0.1:8500", "[::1]"])
def test_loopback_needs_no_tls(shell: Shell, host: str) -> None:
    """A URL on loopback may use http."""
    shell.write("c.yaml", f"hooks: {{h: {{url: 'http://{host}/leave'}}}}\n")
    assert list(read_config(shell.folder / "c.yaml", cli).hooks) == ["h"]


def test_hooks_below_a_command(shell: Shell) -> None:
    """Hooks below the name of a command are an error that says where they belong."""
    shell.write("c.yaml", "run:\n  hooks: {}\n")
    assert "move them to the top level" in shell.run("--config", "c.yaml", "config", "view").err


def test_checkout_defines_no_hooks(shell: Shell) -> None:
    """Config files in the current directory are not read."""
    for name in ("config.yaml", "evenkeel.yaml", ".evenkeel/config.yaml", "specs/config.yaml"):
        shell.write(name, FILE)
    assert shell.run("config", "view", "-o", "json").document["hooks"] == []


def test_kubernetes_example_is_valid() -> None:
    """The config file of the Kubernetes component defines a hook."""
    config = read_config(ROOT / "deploy/kubernetes/components/hooks/config.yaml", cli)
    assert (config.diagnostics, list(config.hooks)) == ((), ["smoke"])


def test_name_that_no_spec_accepts(shell: Shell) -> None:
    """A hook whose name cannot be written in a spec is an error."""
    shell.write("c.yaml", "hooks: {my hook: {command: [a]}}\n")
    assert "1 to 63 letters" in shell.run("--config", "c.yaml", "config", "view").err


@pytest.mark.parametrize("words", [("validate",), ("reconcile", "--dry-run"), ("reconcile",)])
def test_undefined_hooks_are_warnings(shell: Shell, words: tuple[str, ...]) -> None:
    """Each hook of a drain or a gate that is not defined gets one warning, and the command succeeds."""
    shell.write("c.yaml", FILE)
    spec = shell.folder / shell.spec()
    spec.write_text(
        f"{spec.read_text()}  drain: {{timeoutMinutes: 5, hooks: [consul, nomad]}}\n"
        "  update: {steps: [{members: 1, gate: smok}, {members: 2, gate: smok}]}\n"
    )
    ran = shell.run("--config", "c.yaml", *words, "specs")
    assert ran.code == 0, ran.err
    assert [line.partition(";")[0] for line in ran.err.splitlines() if "hook" in line] == [
        "evenkeel: warning: fleet web: hook nomad is not defined",
        "evenkeel: warning: fleet web: hook smok is not defined",
    ]


def test_arguments_stay_as_written(shell: Shell) -> None:
    """Arguments that look like numbers, flags or null reach the program as they are written."""
    shell.write("c.yaml", "hooks: {h: {command: [a, 0x10, 1.50, True, ~]}}\n")
    hook = read_config(shell.folder / "c.yaml", cli).hooks["h"]
    assert hook.command == ("a", "0x10", "1.50", "True", "~")
