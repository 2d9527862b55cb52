"""The tokens with which people approve changes of a fleet."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model.snapshots import parse_serials, read_member
from controller.core.model.tags import APPROVED, SERIALS
from controller.core.protection import approval_tokens
from controller.core.protection.limits import approval_token
from providers.simulated.world.instances import all_shown

if TYPE_CHECKING:
    from controller.core.model.observed import Member
    from controller.spec.values import Fleet
    from providers.simulated.region import SimulatedRegion


def tokens_for(region: SimulatedRegion, fleet: Fleet, *, every: bool = False) -> str:
    """Return the tokens that end a freeze of a fleet and approve its next large deletion.

    ``every``: also those for deletions that always need an approval.
    """
    shown = all_shown(region.world.vms.members(fleet.ref), region.clock, region.scenario)
    members = [read_member(fleet.ref, instance) for instance in shown]
    count = _counter(region, fleet, members)
    first = approval_tokens.deletion_token(fleet, count)
    others = approval_tokens.deletion_tokens(fleet, count, members) - {first} if every else ()
    return " ".join((approval_token(fleet), first, *sorted(others)))


def _counter(region: SimulatedRegion, fleet: Fleet, members: list[Member]) -> int:
    """Return the counter of approvals by which a plan would compute its token."""
    scale_set = region.world.sets.get(fleet.ref.id.lower())
    found = scale_set.tags if scale_set else {}
    if APPROVED in found or parse_serials(found.get(SERIALS)):
        return approval_tokens.parse(found.get(APPROVED)).count
    return approval_tokens.count_after_loss(vm for vm in members if vm.owned)
