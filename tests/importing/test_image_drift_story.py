"""Workers that were created by hand have three different images. They are imported, and end on one."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

import pytest

from tests.cli.commands.test_azure_commands import serving
from tests.importing.existing_sets import GROUP, MONITOR, UBUNTU, VMS, Shop, vm_model

if TYPE_CHECKING:
    from tests.cli.command_line import Ran, Shell

GALLERY = f"{GROUP}/providers/Microsoft.Compute/galleries/transit/images/worker/versions/1.0.0"
IMAGES = {
    "sim-1": {**UBUNTU, "version": "24.04.202601010"},
    "sim-2": {**UBUNTU, "version": "24.04.202601010"},
    "sim-3": {**UBUNTU, "version": "24.04.202601010"},
    "sim-4": {**UBUNTU, "offer": "0001-com-ubuntu-server-jammy", "sku": "22_04-lts"},
    "sim-5": {"id": GALLERY},
    "sim-6": {**UBUNTU, "version": "24.04.202601010"},
}
WITHOUT_MONITOR = "sim-6"
DIFFERING = ["sim-4", "sim-5", WITHOUT_MONITOR]


def create_drifted_vms(shop: Shop) -> None:
    """Create the scale set ``sim`` with six VMs: three images, and one missing extension."""
    shop.scale_set("sim")
    for number, (name, image) in enumerate(IMAGES.items()):
        storage = vm_model(imageReference=image)["storageProfile"]
        shop.vm(name, zone=number % 3 + 1, storageProfile=storage)
        if name != WITHOUT_MONITOR:
            shop.extension(name, "monitor", MONITOR)


def running_vms(shop: Shop) -> dict[str, str]:
    """Return the image of each VM that runs, as Azure shows it."""
    found = {}
    for vm in shop.send("GET", VMS)["value"]:
        statuses = shop.send("GET", f"{VMS}/{vm['name']}/instanceView")["statuses"]
        codes = {status["code"] for status in statuses}
        if "PowerState/running" in codes and "ProvisioningState/deleting" not in codes:
            found[vm["name"]] = json.dumps(vm["properties"]["storageProfile"]["imageReference"])
    return found


@pytest.mark.slow
def test_three_images_become_one(shell: Shell) -> None:
    """After ``import`` and two more lines in the spec, the VMs that the plan names are replaced, and six run at all times."""
    with serving() as arm:
        shop = Shop(arm.emulator)
        create_drifted_vms(shop)
        assert len(set(running_vms(shop).values())) == 3

        def run(*words: str) -> Ran:
            ran = shell.run(*words, env={"EVENKEEL_PROVIDER": "azure", "EVENKEEL_ARM_URL": arm.url})
            print(words, ran.out, ran.err)  # shown if the test fails
            return ran

        def said(*words: str) -> str:
            ran = run(*words)
            return " ".join((ran.out + ran.err).split())

        assert run("import", "shop-rg/sim", "--output-dir", "specs").code == 0
        spec = shell.folder / "specs/sim.yaml"
        spec.write_text(
            spec.read_text() + "  update: {maxSurge: 2, steps: [{members: 1, bakeMinutes: 0}]}\n"
        )
        plan = said("reconcile", "specs", "--dry-run")
        assert "sim-4, sim-5 differ from the template" in plan.replace(" and ", ", ")
        assert "sim-6: extension monitor is missing" in plan
        run("reconcile", "specs")
        assert "0001-com-ubuntu-server-jammy -> ubuntu-24_04-lts" in said("explain", "sim/sim-4")
        plan = said("reconcile", "specs", "--dry-run")
        assert "0 to destroy" in plan
        assert [name for name in IMAGES if name in plan] == DIFFERING
        assert "not possible: all its VMs are adopted" in said("rollout", "restart", "sim")

        spec.write_text(spec.read_text() + "  adoptionPolicy: Replace\n")
        plan = said("reconcile", "specs", "--dry-run")
        assert "Plan: 3 to add, 0 to change, 3 to destroy." in plan
        for difference in (
            "sku: 22_04-lts -> server",
            "versions/1.0.0 ->",
            "[monitor]: not installed",
        ):
            assert difference in plan
        for _ in range(20):
            passed = said("reconcile", "specs")
            assert len(running_vms(shop)) >= len(IMAGES)
            arm.emulator.region.clock.advance(120)
            if "The fleet matches its spec" in passed:
                break
        at_end = running_vms(shop)
        assert (len(at_end), len(set(at_end.values()))) == (6, 1)
        assert sorted(IMAGES.keys() - at_end.keys()) == DIFFERING
        status = said("rollout", "status", "sim")
        assert ("6 of 6 up to date" in status, "The fleet matches its spec" in status) == (
            True,
            True,
        )
