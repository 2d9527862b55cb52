"""The specs that migrate from availability sets and Uniform scale sets."""

from __future__ import annotations

import shlex
from typing import TYPE_CHECKING

import pytest

from tests.cli.commands.test_azure_commands import serving
from tests.harness.fakes.json_server import json_server
from tests.harness.migrating_fleet import AVAILABILITY_SET, COMPUTE, POOL, UNIFORM, Owner
from tests.harness.thorough import one_in
from tests.importing.existing_sets import SUBSCRIPTION, parsed
from tests.importing.test_az_output import from_az, said, saved
from tests.importing.test_takeover_story import run

if TYPE_CHECKING:
    from tests.cli.command_line import Shell
    from tests.harness.fakes.json_server import Asked

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("source", one_in(2, [AVAILABILITY_SET, UNIFORM]))
def test_imported_spec_migrates(shell: Shell, source: str) -> None:
    """The spec creates no VM before the printed tag is set, and then takes the place of the old VMs."""
    with serving() as arm:
        owner = Owner(arm.emulator)
        owner.network()
        (owner.uniform if source == UNIFORM else owner.availability_set)(2, tags={})

        def new_vms() -> int:
            vms = owner.send("GET", f"{COMPUTE}/virtualMachines")["value"]
            return sum("virtualMachineScaleSet" in one["properties"] for one in vms)

        of_group = parsed(run(shell, arm, "import", "--all", "web-rg").out)["spec"]
        ran = run(shell, arm, "import", "web-rg/legacy", "--output-dir", "specs")
        spec = parsed((shell.folder / "specs/legacy.yaml").read_text())["spec"]
        assert (spec["migrateFrom"], spec["replicas"], "adopt" in spec) == (source, 2, False)
        assert spec["template"]["network"]["loadBalancerBackendPools"] == [POOL]
        assert of_group == spec | {"suspend": True}
        assert parsed(run(shell, arm, "import", source).out)["spec"] == spec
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
    listed = {
        "id": AVAILABILITY_SET,
        "location": "westeurope",
        "virtualMachines": [{"id": "/db-3"}],
    }
    assert 'The file lacks "db-3"' in said(from_az(shell, listed, vms, saved("az-nic-list")))


def test_availability_sets_may_be_forbidden(shell: Shell) -> None:
    """An identity that may not list availability sets still gets the answer about the scale sets."""

    def answer(asked: Asked) -> tuple[int, object]:
        if asked.path.endswith("/availabilitySets"):
            return 403, {"error": {"code": "AuthorizationFailed", "message": "no"}}
        return 200, {"value": []}

    with json_server(answer) as url:
        place = ("--subscription", SUBSCRIPTION, "--provider", "azure", "--arm-url", url)
        words = said(shell.run("import", "--all", "web-rg", *place))
    assert ("skipped: availability sets" in words, "has no scale set" in words) == (True, True)
