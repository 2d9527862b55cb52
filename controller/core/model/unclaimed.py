"""VMs that probably belong to the fleet, but have lost the tags that say so.

Tags get lost when a policy or a script replaces them, and the owner tag no longer matches when the scale set was moved to
another resource group. Creating the fleet a second time beside such VMs would be wrong and expensive. So they count against
creations until a person adopts or releases them. They are not deleted either, so the plan always names them.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from controller.core.model import tags
from controller.core.model.availability import Phase, classify
from controller.core.model.reasons import Blocked, Prevented
from controller.core.model.snapshots import is_copy

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from controller.core.model.observed import Member, Observed
    from controller.core.model.serials import OpenSerials
    from controller.spec.values import Fleet

_SHOWN = 3


def find_unclaimed(
    fleet: Fleet, observed: Observed, serials: OpenSerials, now: datetime
) -> tuple[Member, ...]:
    """Return the VMs without our owner tag that the fleet once adopted, or whose serial number it has given out."""
    if len(observed.managed) == len(observed.members):
        return ()
    set_tags = observed.scale_set.tags if observed.scale_set else {}
    fleet_names = {fleet.name, set_tags.get(tags.FLEET, fleet.name)}
    names = "|".join(re.escape(name) for name in {fleet.vm_prefix, tags.vm_prefix(fleet, set_tags)})
    pattern = re.compile(rf"(?:{names})-(\d{{6,9}})", re.IGNORECASE)
    adopted = {name.lower() for name in fleet.adopt}

    def was_member(member: Member) -> bool:
        own = member.instance.tags
        if tags.ADOPTED in own and own.get(tags.FLEET) in fleet_names:
            return True
        found = pattern.fullmatch(member.name)
        return found is not None and int(found[1]) < serials.serials.next

    return tuple(
        member
        for member in observed.members
        if not member.owned
        and member.name.lower() not in adopted
        and was_member(member)
        and not is_copy(member.instance)
        and not tags.is_released(member.instance.tags)
        and classify(member.instance, now) is not Phase.DELETING
    )


def block(unclaimed: Sequence[Member], count: int) -> Blocked:
    """Return the plan's entry for these VMs, and for ``count`` creations that wait because of them."""
    names = ", ".join(member.name for member in unclaimed[:_SHOWN])
    if len(unclaimed) > _SHOWN:
        names += f" and {len(unclaimed) - _SHOWN} more"
    is_one = len(unclaimed) == 1
    if count:
        result = f"{'1 VM is' if count == 1 else f'{count} VMs are'} not created in addition"
    else:
        result = f"{'it is' if is_one else 'they are'} neither changed nor deleted"
    detail = (
        f"{names} probably {'belongs' if is_one else 'belong'} to this fleet, but without its tags, so {result}. "
        f"Add {'it' if is_one else 'them'} to spec.adopt, or set the tag {tags.OWNER} to {tags.RELEASED} on VMs "
        "that should not be managed"
    )
    return Blocked(Prevented.UNKNOWN_MEMBER, detail)
