"""The tag ``evenkeel-vacated``: what VMs that were deleted for a replacement can no longer show about their domains.

``web:2=3`` says that pool ``web`` had three VMs in domain 2 when one was deleted before its successor ran. ``2!7`` says that VM 7 of
domain 2 did not serve when a rollout deleted it; the entry precedes the request, and counts once that VM is gone. ``web>4`` says that
pool ``web``, or with ``quorum`` the fleet, had four VMs with the deleted one: if fewer are wanted, that scale-in is not over until it
keeps its promise.
"""

from __future__ import annotations

import re
from collections import Counter
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from controller.core.model import tag_values, tags
from controller.core.model.availability import Phase, classify
from controller.core.model.serials import number_of

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.gate.promises import Counts
    from controller.core.model.observed import Observed

_HAD = re.compile(r"([^:]*):(\w+)=([0-9]{1,4})")
_DOWN = re.compile(r"(\w+)!([0-9]{0,9})")
_SIZE = re.compile(r"([^:>]*)>([0-9]{1,4})")


@dataclass(frozen=True, slots=True)
class Vacated:
    """The value of the tag: how many VMs pools ``had`` in domains, the domains in which a VM was ``down``, and earlier ``sizes``.

    ``signs`` has the number of that VM by domain, also while it still exists. Earlier versions have recorded none.
    """

    had: Counts
    down: frozenset[str]
    sizes: Counter[str] = field(default_factory=Counter)
    signs: Mapping[str, str] = field(default_factory=dict)

    @property
    def text(self) -> str:
        """The value as it is stored."""
        had = (f"{pool}:{domain}={number}" for (pool, domain), number in sorted(self.had.items()))
        sizes = (f"{pool}>{number}" for pool, number in sorted(self.sizes.items()))
        signs = (f"{domain}!{number}" for domain, number in sorted(self.signs.items()))
        return " ".join((*had, *signs, *sizes))


def read_vacated(observed: Observed) -> Vacated:
    """Parse the tag. Entries that cannot be read are left out."""
    entries = tag_values.read(observed, tags.VACATED).split()
    had = filter(None, map(_HAD.fullmatch, entries))
    signs = {found[1]: found[2] for found in filter(None, map(_DOWN.fullmatch, entries))}
    present = {
        str(number_of(vm))
        for vm in (observed.owned if signs else ())
        if classify(vm.instance, observed.observed_at) is not Phase.DELETING
    }
    sizes = filter(None, map(_SIZE.fullmatch, entries))
    return Vacated(
        Counter({(found[1], found[2]): int(found[3]) for found in had}),
        frozenset(domain for domain, number in signs.items() if number not in present),
        Counter({found[1]: int(found[2]) for found in sizes}),
        signs,
    )
