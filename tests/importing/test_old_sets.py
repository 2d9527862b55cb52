"""The specs that migrate from availability sets and Uniform scale sets."""

from __future__ import annotations

import shlex
from typing import TYPE_CHECKING

import pytest

from tests.cli.commands.test_azure_commands import serving
from tests.harness.migrating_fleet import AVAILABILITY_SET, COMPUTE, POOL, UNIFORM, Owner
from tests.importing.existing_sets import parsed
from tests.importing.test_az_output import from_az, said, saved
from tests.importing.test_takeover_story import run

if TYPE_CHECKING:
    from tests.cli.command_line import Shell

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("source", [UNIFORM, AVAILABILITY_SET])
def test_imported_spec_migrates(shell: Shell, source: str) -> None:
    """The spec creates no VM before the printed tag is set, and then takes the place of the old VMs."""
    with serving() as arm:
        owner = Owner(arm.emulator)
        owner.network()
        (owner.uniform if source == UNIFORM else owner.availability_set)(2, tags={})

        def new_vms() -> int:
            vms = owner.send("GET", f"{COMPUTE}/virtualMachines")["value"]
            return sum("virtualMachineScaleSet" in one["properties"] for one in vms)

        ran = run(shell, arm, "import", "--all", "web-rg", "--output-dir", "specs")
        spec = parsed((shell.folder / "specs/legacy.yaml").read_text())["spec"]
        assert (spec["migrateFrom"], spec["replicas"], "adopt" in spec) == (source, 2, False)
        assert spec["template"]["network"]["loadBalancerBackendPools"] == [POOL]
        for name in ("web-rg/legacy", source):
            assert parsed(run(shell, arm, "import", name).out)["spec"] == spec
        run(shell, arm, "reconcile", "specs")
        assert new_vms() == 0
        [command] = [shlex.split(one) for one in ran.err.splitlines() if "az tag update" in one]
        owner.send("PATCH", command[-1], {"tags": dict([command[-3].split("=")])})
        for _ in range(10):
            run(shell, arm, "reconcile", "specs")
            arm.emulator.region.clock.advance(300)
        assert "from legacy is complete" in " ".join(
            run(shell, arm, "describe", "legacy").out.split()
        )
        assert new_vms() == 2
        again = run(shell, arm, "import", source)
        assert (again.code, "legacy-flex, which exists already" in said(again)) == (1, True)


def test_uniform_set_of_a_file(shell: Shell) -> None:
    """A saved Uniform scale set gives its capacity, and fault domains that a Flexible one can have."""
    old = saved("az-vmss-show") | {"orchestrationMode": None, "platformFaultDomainCount": 5}
    ran = from_az(shell, old | {"zones": None})
    spec = parsed(ran.out)["spec"]
    assert (spec["migrateFrom"], spec["azure"]["scaleSet"]) == (old["id"], "web-flex")
    assert (spec["replicas"], spec["placement"]) == (2, {"faultDomains": "max"})
    assert "adopt" not in said(ran)


def test_availability_set_of_its_vms(shell: Shell) -> None:
    """The list of its VMs is enough for an availability set, and a warning says that their data is not copied."""
    vms = [
        one | {"virtualMachineScaleSet": None, "zones": None, "availabilitySet": {"id": AVAILABILITY_SET}}
        for one in saved("az-vm-list-details")
    ]  # fmt: skip
    ran = from_az(shell, vms, saved("az-nic-list"))
    spec = parsed(ran.out)["spec"]
    assert (spec["migrateFrom"], spec["replicas"]) == (AVAILABILITY_SET, 2)
    assert "copies no data" in said(ran)
