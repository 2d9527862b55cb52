"""While a new template has not passed its steps, a scale-in keeps one serving VM with the earlier template."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.core.model.reasons import Prevented
from controller.core.protection.deletion_blockers import DeletionBlocker

if TYPE_CHECKING:
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member

LAST_PROVEN = DeletionBlocker(
    Prevented.AVAILABILITY,
    "it is the last VM with the earlier template, and the new one is not proven yet",
)


@dataclass(frozen=True, slots=True)
class LastProven:
    """Keeps the last of these VMs."""

    names: frozenset[str]

    def blocker(self, member: Member) -> DeletionBlocker | None:
        """Why a VM is kept; None if it may be deleted."""
        return LAST_PROVEN if len(self.names) == 1 and member.name in self.names else None

    def without(self, member: Member) -> LastProven:
        """Return the rule after the deletion of a VM."""
        return LastProven(self.names - {member.name}) if member.name in self.names else self


def guards(context: PlanningContext) -> list[LastProven]:
    """Return the rule of each pool with a rollout in its steps. VMs that the spec names will not stay."""
    return [
        LastProven(
            frozenset(name for name in source.proven if not context.fleet.scale_in.names(name))
        )
        for pool in context.fleet.pools
        if pool.count and (source := context.decisions.sources.get(pool.name)) and source.proven
    ]
