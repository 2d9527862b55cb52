"""Commands use the VM sizes in the state directory only if these refuse none of their sizes."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from providers.simulated.world.scenario import NotOffered
from tests.cli.commands.test_azure_commands import serving

if TYPE_CHECKING:
    from tests.cli.command_line import Shell

pytestmark = pytest.mark.slow


def test_lifted_restriction_counts_at_once(shell: Shell) -> None:
    """After Azure has allowed a size, the next command creates the VMs, and later ones need not read the sizes again."""
    with serving() as arm:
        region, spec = arm.emulator.region, shell.spec()
        allowed = region.scenario
        region.use(replace(allowed, not_offered=(NotOffered("Standard_D2s_v5"),)))
        assert "not offered" in shell.run("reconcile", spec, *arm.options()).out
        region.use(allowed)
        assert "not offered" not in shell.run("reconcile", spec, *arm.options()).out
        assert any(method == "PUT" and "/virtualMachines/" in path for method, path in arm.requests)
        arm.requests.clear()
        shell.run("reconcile", spec, "--dry-run", *arm.options())
        shell.run("get", "instances", "web", *arm.options())
        assert [path for _, path in arm.requests if path.endswith("/usages")][1:]
        assert not [path for _, path in arm.requests if path.endswith("/skus")]
