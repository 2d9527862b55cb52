"""The tag ``evenkeel-backend-pools``, with which a VM can be drained after its template has left the spec.

Entries are ``GROUP/LOAD_BALANCER/POOL``, after ``SUBSCRIPTION/`` if that is not the one of the fleet. The NICs cannot tell instead:
they also show load balancers that others have added, which drains leave alone. The tag only says which backend pools to read:
a person may have moved the VM since.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from controller.core.model.tags import BACKEND_POOLS, VALUE_LIMIT
from controller.core.placement.network_preflight import backend_pools_in

if TYPE_CHECKING:
    from controller.core.model.observed import Member
    from controller.spec.values import Fleet, Template

_MAX_SPEC_TAGS = 30
"""A spec with more has no ``drain``, and its VMs need their remaining tags for other records."""
_NAME = r"([\w().-]*[\w()-])"
_ENTRY = re.compile(rf"(?:([0-9a-fA-F-]{{36}})/)?{_NAME}/{_NAME}/{_NAME}")
_ID = "/subscriptions/{}/resourceGroups/{}/providers/Microsoft.Network/loadBalancers/{}/backendAddressPools/{}"
_ID_PARTS = re.compile(_ID.replace("{}", _NAME), re.IGNORECASE)


def new_tag(fleet: Fleet, template: Template) -> dict[str, str]:
    """Return the tag of a new VM; nothing if it is in no backend pool, or not all of them can be recorded."""
    ids = [_ID_PARTS.fullmatch(pool) for pool in backend_pools_in(template)]
    entries = ("/".join(parts.groups()) for parts in ids if parts)
    value = " ".join(entry.removeprefix(f"{fleet.ref.subscription}/") for entry in entries)
    has_room = len(value) <= VALUE_LIMIT and len(fleet.tags) <= _MAX_SPEC_TAGS
    return {BACKEND_POOLS: value} if ids and all(ids) and has_room else {}


def recorded_pools(fleet: Fleet, member: Member) -> tuple[str, ...]:
    """Return the ids of the backend pools that a VM was created in; none if its tag is missing, damaged or copied from another VM."""
    value = "" if member.adopted else member.instance.tags.get(BACKEND_POOLS, "")
    entries = [_ENTRY.fullmatch(entry) for entry in value.split()]
    ids = (_ID.format(*parts.groups(fleet.ref.subscription)) for parts in entries if parts)
    return tuple(ids) if all(entries) else ()
