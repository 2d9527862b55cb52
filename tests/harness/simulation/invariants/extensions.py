"""Where extensions are installed."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.base import InstallExtension

if TYPE_CHECKING:
    from tests.harness.simulation.change import Change
    from tests.harness.simulation.ground_truth import GroundTruth
    from tests.harness.simulation.process import Process


def only_on_new_vms(truth: GroundTruth, process: Process, change: Change) -> None:
    """I26: no extension is installed on an adopted VM, or again on a VM from which people have removed it."""
    if not isinstance(change.request, InstallExtension):
        return
    name = change.names[0].lower()
    if name in truth.adopted:
        truth.world.report("I26", f"an extension is installed on the adopted VM {name}")
    if name in truth.without_extensions and truth.remembered_by.get(name, process) is process:
        truth.world.report("I26", f"an extension that was removed from {name} is installed again")
