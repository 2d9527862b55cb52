"""Hints lead to what the author meant, and fields without effect are named."""

from __future__ import annotations

import re

import pytest

from controller.sources.rules import too_large
from controller.spec.compile import compile_specs
from controller.spec.yaml.source import SourceFile
from tests.spec.spec_texts import WEB, WITH_HEALTH, compiled, edited

WITH_FILE = [SourceFile("web.yaml", f"{WEB}    customData: {{file: boot}}\n".encode())]


@pytest.mark.parametrize(
    ("documented", "typed"),
    [
        ("update: {maxSurge: 2}", 'update: {maxSurge: "2"}'),
        ("update: {maxSurge: 2}", "update: {maxSurge: 2.0}"),
        ("update: {maxUnavailable: 0}", 'update: {maxUnavailable: "0"}'),
        ("update: {steps: [{members: 25%}]}", "update: {steps: [{members: 25 %}]}"),
        ("repair: {graceMinutes: 1440}", "repair: {graceMinutes: 1d}"),
        ("repair: {graceMinutes: 90}", "repair: {graceMinutes: 1.5h}"),
        ("  dataDisks: [{lun: 0, sizeGiB: 1024}]", "  dataDisks: [{lun: 0, sizeGiB: 1TiB}]"),
        ("  dataDisks: [{lun: 0, sizeGiB: 128}]", "  dataDisks: [{lun: 0, sizeGiB: 128Gi}]"),
    ],
)
def test_clear_values_need_no_hint(documented: str, typed: str) -> None:
    """A number in quotes or in another unit gives the same fleet."""
    (fleet,) = compiled(f"{WEB}  {documented}\n").fleets
    assert compiled(f"{WEB}  {typed}\n").fleets == (fleet,)


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("update: {maxSurge: -1}", "number -1 is less than"),
        ("update: {maxSurge: 0.25}", "found number 0.25"),
        ("repair: {graceMinutes: 90s}", "convert it to a whole number of minutes"),
        ("limits: {maxDelete: 20%}", "this field does not accept a percentage"),
        ("limits: {unhealthyPercent: 0.3}", "such as `30` for 30%"),
        ("repair: true", "`repair: {}`"),
        ("update: off", "remove `update`"),
        ("repair: {enabled: false}", "remove `repair`"),
        ("strategy: {type: RollingUpdate}", "did you mean `update`?"),
        ("automaticRepairsPolicy: {}", "did you mean `repair`?"),
        ("upgradePolicy: {mode: Rolling}", "`spec.update`"),
        ("update: {type: OnDelete, steps: [{members: 1}]}", "`steps` has no effect"),
        ("update: {steps: [{members: 2}, {members: 2}]}", "this step replaces no VM"),
        ("update: {steps: [{members: 50%}, {members: 10%}]}", "this step replaces no VM"),
        ("update: {steps: [{members: 0}]}", "the first step replaces one VM"),
        ("update: {maxSurge: 0, maxUnavailable: 10%}", "one additional VM is created"),
        ("update: {maxSurge: 0, type: OnDelete}", "one additional VM is created"),
        ("tags: {owner: <no value>}", "was not replaced by a value"),
    ],
)
def test_cause_is_named(line: str, words: str) -> None:
    """One diagnostic says what is wrong with the line, or what to write instead."""
    (found,) = compiled(f"{WITH_HEALTH}  {line}\n").diagnostics
    assert words in f"{found.message} {found.help}"


def test_effective_update_has_no_warning() -> None:
    """Growing steps, and a percentage that amounts to one VM, are accepted silently."""
    steps = "[{members: 2}, {members: 1%}, {members: 50%}]"
    spec = f"{WITH_HEALTH}  update: {{maxSurge: 0, maxUnavailable: 17%, steps: {steps}}}\n"
    assert compiled(spec.replace("replicas: 6", "replicas: 600")).diagnostics == ()


def test_hint_for_repair_starts_no_rollouts() -> None:
    """Allowing repair to delete data disks, as the hint says, does not turn on rollouts, which would delete all of them."""
    spec = f"{WEB}    dataDisks: [{{lun: 0, sizeGiB: 64}}]\n  repair: {{}}\n"
    (line,) = re.findall(r"`(update: [^`]*)`", compiled(spec).errors[0].help)
    assert not compiled(f"{spec}  {line}\n").fleets[0].update.rolling


def test_joined_ssh_keys() -> None:
    """A second key directly after the comment of the first is an error; a comment that begins with ``ssh-`` is none."""
    joined = compiled(edited(("AAAA ops", "AAAA opsssh-ed25519 AAAA ana")))
    assert [one.message for one in joined.errors] == ["the text contains 2 SSH keys"]
    assert not compiled(edited(("AAAA ops", "AAAA ssh-key of ops"))).errors


def test_merge_conflict_in_first_boot_file() -> None:
    """A first-boot file with git's conflict markers is an error."""
    content = b"#cloud-config\n<<<<<<< HEAD\na: 1\n=======\na: 2\n>>>>>>> other\n"
    (found,) = compile_specs(WITH_FILE, lambda _source, _name: content).errors
    assert found.message == "`boot` contains an unresolved merge conflict"


def test_large_first_boot_file() -> None:
    """The hint for a file that is too large is about its size, not its path."""

    def read(_source: SourceFile, _name: str) -> bytes:
        raise too_large()

    assert "gzip" in compile_specs(WITH_FILE, read).errors[0].help
