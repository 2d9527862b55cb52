"""The operator says which resource groups the specs in a path may use."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from controller.engine.setup.sources import open_source
from controller.sources.allowed_groups import RestrictedSource
from controller.sources.base import Snapshot
from controller.spec.used_groups import AllowedGroup
from tests.sources.source_setup import ScriptedClock

if TYPE_CHECKING:
    from tests.cli.command_line import Shell


@pytest.mark.parametrize(
    ("rules", "valid"),
    [
        ((), True),
        (("web-rg", "net"), True),
        (("WEB-*", "00000000-0000-0000-0000-000000000000/net"), True),
        (("web-rg",), False),
        (("*", "specs/payroll=web-rg"), True),
        (("specs/payroll=*",), False),
        (("specs=web-rg", "specs/web.yaml=net"), True),
        (("99999999-0000-0000-0000-000000000000/*",), False),
    ],
)
def test_spec_uses_only_allowed_groups(
    shell: Shell, rules: tuple[str, ...], *, valid: bool
) -> None:
    """A spec is invalid if its own group, or that of its network, is not allowed for its path."""
    shell.spec("web", replicas=1)
    options = [f"--allow-group={rule}" for rule in rules]
    ran = shell.run("validate", "specs", *options)
    assert (ran.code == 0, "EK0313" not in ran.out) == (valid, valid)


def test_source_is_restricted(shell: Shell) -> None:
    """The daemon freezes a fleet whose spec uses another group, and no others."""
    shell.spec("web")
    shell.spec("db")
    source = open_source(str(shell.folder / "specs"), ScriptedClock(), kind="plain")
    allowed = tuple(map(AllowedGroup.parse, ("web-rg", "net")))
    found = RestrictedSource(source, allowed).read()
    assert isinstance(found, Snapshot)
    assert [fleet.name for fleet in found.specs.fleets] == ["web"]
    assert [broken.name for broken in found.specs.broken] == ["db"]
    assert "may not use the resource group db-rg" in found.specs.errors[0].message


def test_shared_name_lifts_no_restriction(shell: Shell) -> None:
    """A spec that uses another group stays invalid if a second one has its name."""
    text = (shell.folder / shell.spec("web")).read_text()
    shell.write("specs/other.yaml", text.replace("resourceGroup: web-rg", "resourceGroup: pay-rg"))
    source = open_source(str(shell.folder / "specs"), ScriptedClock(), kind="plain")
    allowed = tuple(map(AllowedGroup.parse, ("web-rg", "net")))
    found = RestrictedSource(source, allowed).read()
    assert isinstance(found, Snapshot)
    groups = [fleet.ref.resource_group for fleet in found.specs.fleets_by_scale_set]
    assert (groups, len(found.specs.broken)) == (["web-rg"], 1)


def test_command_refuses_other_groups(shell: Shell) -> None:
    """``reconcile`` changes no fleet whose spec uses a group that is not allowed."""
    shell.spec("web", replicas=1)
    ran = shell.run("reconcile", "specs", env={"EVENKEEL_ALLOW_GROUP": "web-rg"})
    assert ran.code == 1
    assert "may not use the resource group net" in ran.err


@pytest.mark.parametrize(
    "command", ["replace web/web-000001", "rollout restart web", "stop web/web-000001"]
)
def test_all_changes_respect_allowed_groups(shell: Shell, command: str) -> None:
    """Commands for single VMs and rollouts refuse a spec that uses another group."""
    shell.spec("web")
    ran = shell.run(*command.split(), env={"EVENKEEL_ALLOW_GROUP": "net"})
    assert (ran.code, "the spec of fleet web is invalid" in ran.err) == (1, True)
