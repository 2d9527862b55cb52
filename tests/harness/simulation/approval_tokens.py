"""The tokens with which people approve changes of a fleet."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.migration.record import key_of
from controller.core.migration.state import is_on
from controller.core.model import tag_values
from controller.core.model.snapshots import parse_serials, read_member
from controller.core.model.tags import APPROVED, MIGRATION, SERIALS
from controller.core.protection import approval_tokens
from controller.core.protection.limits import approval_token
from providers.simulated.world.instances import all_shown
from tests.harness.simulation.old_set import old_ref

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
    counts = [count + number for number in _old_set_numbers(region, fleet)]
    return " ".join(
        (approval_token(fleet), *(_tokens(fleet, one, members, every=every) for one in counts))
    )


def _tokens(fleet: Fleet, count: int, members: list[Member], *, every: bool) -> str:
    first = approval_tokens.deletion_token(fleet, count)
    others = approval_tokens.deletion_tokens(fleet, count, members) - {first} if every else ()
    return " ".join((first, *sorted(others)))


def _old_set_numbers(region: SimulatedRegion, fleet: Fleet) -> list[int]:
    """Return what a migration adds to the counter. That is nothing before it can begin, and once it is complete."""
    if fleet.migration is None:
        return [0]
    scale_set = region.world.sets.get(fleet.ref.id.lower())
    recorded = tag_values.joined(scale_set.tags if scale_set else {}, MIGRATION).split("/")
    source = key_of(fleet.migration.source)
    old = region.world.vms.members(old_ref(fleet.ref))
    on = sum(map(is_on, all_shown(old, region.clock, region.scenario)))
    before = int(recorded[1]) if recorded[0] == source else 0
    return [approval_tokens.old_set_number(source, max(on, before)), 0]


def _counter(region: SimulatedRegion, fleet: Fleet, members: list[Member]) -> int:
    """Return the counter of approvals by which a plan would compute its token."""
    scale_set = region.world.sets.get(fleet.ref.id.lower())
    found = scale_set.tags if scale_set else {}
    if APPROVED in found or parse_serials(found.get(SERIALS)):
        return approval_tokens.parse(found.get(APPROVED)).count
    return approval_tokens.count_after_loss(vm for vm in members if vm.owned)
