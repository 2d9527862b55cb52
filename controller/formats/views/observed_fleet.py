"""A fleet's spec together with one observation of the fleet. Everything that is shown derives from both."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.core.autoscale.counts import with_counts
from controller.core.model.interventions import with_interventions
from controller.core.model.serials import read_open_serials
from controller.core.model.topology import Topology, read_topology
from controller.core.protection.deletion_blockers import DeletionBlockers, find_deletion_blockers

if TYPE_CHECKING:
    from controller.core.model.observed import Observed
    from controller.spec.values import Fleet


@dataclass(frozen=True, slots=True)
class ObservedFleet:
    """A fleet's spec with one observation of the fleet. Its pools get the counts in force."""

    fleet: Fleet
    observed: Observed

    def __post_init__(self) -> None:
        fleet = with_interventions(self.fleet, self.observed.scale_set)
        object.__setattr__(self, "fleet", with_counts(fleet, self.observed))

    def blockers(self) -> DeletionBlockers:
        """Return the VMs that cannot be deleted now, with reasons."""
        window = read_open_serials(self.fleet, self.observed)
        return find_deletion_blockers(self.fleet, self.observed, window, self.observed.observed_at)

    def topology(self) -> Topology:
        """Return the zones or fault domains of the fleet."""
        return read_topology(self.fleet, self.observed.catalog)
