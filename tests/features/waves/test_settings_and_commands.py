"""What people type for waves, followed images and quarantine, and the errors that they get."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.cli.command_line import Shell
from tests.harness.fakes.fake_arm import Reply, azure_setup
from tests.providers.region_setup import IMAGES, REF, run

pytestmark = pytest.mark.slow

FOLLOW = "image: {follow: true}"


@pytest.fixture
def shell(tmp_path: Path) -> Shell:
    return Shell(tmp_path)


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("maxFleetsRolling: 0", "needs a whole number from 1"),
        ("waves: {match: a}", "needs a list of waves"),
        ("waves: [{bakeHours: 1}]", "a wave needs `match`"),
        ("waves: [{match: a, bakeHour: 1}]", "did you mean `bakeHours`?"),
        ("waves: [{match: '=dev'}]", "is not a label selector"),
        ("waves: [{match: ''}, {match: env=dev}]", "an earlier wave selects them all"),
        ("run: {waves: []}", "move `waves` to the top level"),
    ],
)
def test_invalid_config(shell: Shell, text: str, message: str) -> None:
    """A config file with invalid waves stops each command, and the error says what is wrong."""
    ran = shell.run("--config", shell.write("c.yaml", text), "config", "view")
    assert (ran.code != 0, message in ran.err) == (True, True), ran.err


def test_config_view(shell: Shell) -> None:
    """`config view` shows the waves and the limit."""
    file = shell.write("c.yaml", "maxFleetsRolling: 5\nwaves: [{match: env=dev, bakeHours: 24}]")
    shown = shell.run("--config", file, "config", "view", "-o", "json").document
    assert (shown["waves"], shown["maxFleetsRolling"]) == (
        [{"match": "env=dev", "bakeHours": 24}],
        5,
    )


@pytest.mark.parametrize(
    ("block", "version", "message"),
    [
        (f"update: {{{FOLLOW}, type: OnDelete}}", "latest", "which `type: OnDelete` forbids"),
        (f"update: {{{FOLLOW}, replace: Never}}", "latest", "which `replace: Never` forbids"),
        (f"update: {{{FOLLOW}}}", "1.0.0", "no template asks for the latest version"),
        ("update: {image: {follow: true, skip: [v2]}}", "latest", "such as `1.2.9`"),
        ("repair: {keepFailed: {}}", "latest", "`keepFailed` requires `drain`"),
        ("repair: {keepFailed: {}}\n  quorum: {}", "latest", "a kept VM could still vote"),
    ],
)
def test_invalid_spec(shell: Shell, block: str, version: str, message: str) -> None:
    """`validate` names the combinations that are not supported or have no effect."""
    file = shell.folder / shell.spec(replicas=3)
    file.write_text(file.read_text().replace("latest", version) + f"  {block}\n")
    ran = shell.run("validate", "specs")
    assert message in " ".join((ran.out + ran.err).split())


def test_quarantine_command(shell: Shell) -> None:
    """The command needs a time, keeps enough VMs serving, and other commands leave a VM in quarantine alone."""
    shell.converged(replicas=2)
    first, second = "web/web-000001", "web/web-000002"
    assert "use either --for" in shell.run("quarantine", first).err
    assert "is not in quarantine" in shell.run("quarantine", first, "--cancel").err
    assert shell.run("quarantine", first, "--for", "2d").code == 0
    assert "no other VM would serve" in shell.run("quarantine", second, "--for", "2d").err
    assert shell.run("reconcile", "specs", "--until-converged").code == 0
    assert "is in quarantine" in shell.run("replace", first).err
    assert "It is now deleted at" in shell.run("quarantine", first, "--for", "1h").out


def test_quarantine_command_tags_the_vm(shell: Shell) -> None:
    """The command writes the role into the tags of the VM without waiting for a pass, and `--cancel` removes it."""
    shell.converged(replicas=2)
    assert shell.run("quarantine", "web/web-000001", "--for", "2d").code == 0
    assert ";requested" in shell.run("observe", "specs", "-o", "json").out
    assert shell.run("quarantine", "web/web-000001", "--cancel").code == 0
    assert "evenkeel-role" not in shell.run("observe", "specs", "-o", "json").out


def test_versions_in_azure() -> None:
    """Of a gallery's versions, only those count that `latest` can choose in the region and that are complete."""
    versions = {
        "1.0.0": {},
        "1.1.0": {"publishingProfile": {"excludeFromLatest": True}},
        "1.2.0": {"publishingProfile": {"targetRegions": [{"name": "East US"}]}},
        "1.3.0": {"provisioningState": "Creating"},
    }
    rows = [{"name": name, "properties": properties} for name, properties in versions.items()]
    gallery = azure_setup(lambda _sent: Reply(200, {"value": rows})).provider
    assert run(gallery.image_versions(REF, IMAGES["gallery"])) == ["1.0.0"]
    market = azure_setup(
        lambda _sent: Reply(200, b'[{"name": "1.0.0"}, {"name": "1.1.0"}]')
    ).provider
    assert run(market.image_versions(REF, IMAGES["marketplace"])) == ["1.0.0", "1.1.0"]
