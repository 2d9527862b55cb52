"""The tokens with which people approve changes of a fleet."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model.tags import APPROVED
from controller.core.protection import approval_tokens
from controller.core.protection.limits import approval_token

if TYPE_CHECKING:
    from controller.spec.values import Fleet
    from providers.simulated.region import SimulatedRegion


def tokens_for(region: SimulatedRegion, fleet: Fleet, *, every: bool = False) -> str:
    """Return the tokens that end a freeze of a fleet and approve its next large deletion.

    ``every``: also those for deletions that always need an approval.
    """
    scale_set = region.world.sets.get(fleet.ref.id.lower())
    used = approval_tokens.parse(scale_set.tags.get(APPROVED) if scale_set else None)
    first = approval_tokens.deletion_token(fleet, used.count)
    others = approval_tokens.deletion_tokens(fleet, used.count) - {first} if every else ()
    return " ".join((approval_token(fleet), first, *sorted(others)))
