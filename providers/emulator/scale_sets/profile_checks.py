"""Rules for the VM profile of a scale set."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.emulator.compute.machine_rules import check_fits_size, check_new_machine
from providers.emulator.compute.marketplace_rules import check_image
from providers.emulator.compute.vm_disks import is_windows
from providers.simulated.world.images import image_of

if TYPE_CHECKING:
    from providers.emulator.scale_sets.set_bodies import SetModel
    from providers.simulated.world.scenario import Scenario


def check_profile(scenario: Scenario, model: SetModel, before: SetModel) -> None:
    """Raise ``ArmError`` if Azure would not create VMs from a new profile, or from what has changed in it."""
    if model.profile and not before.profile:
        check_new_machine(
            scenario,
            model.size,
            model.profile,
            has_plan=bool(model.plan),
            windows=is_windows(model.profile),
        )
    elif (model.size, model.profile) != (before.size, before.profile):
        if image_of(model.profile) != image_of(before.profile):
            check_image(scenario, model.profile, has_plan=bool(model.plan))
        check_fits_size(model.size, model.profile)
