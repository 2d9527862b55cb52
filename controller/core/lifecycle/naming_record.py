"""Keeps `template.naming` fixed. VMs, disks and backups are found by their names, so other names would lose them."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model import tags
from controller.core.model.reasons import Blocked, Prevented
from controller.core.model.serials import serial_of
from controller.spec.values import Naming

if TYPE_CHECKING:
    from controller.core.model.observed import Observed
    from controller.spec.values import Fleet


def tag(fleet: Fleet) -> dict[str, str]:
    """Return the tag ``evenkeel-naming``, which records the names. A fleet with the usual ones has none."""
    return {tags.NAMING: fleet.naming.record} if fleet.naming else {}


def refusal(fleet: Fleet, observed: Observed) -> Blocked | None:
    """Return why the names of the spec are not those of the scale set; None if they are."""
    if observed.scale_set is None:
        return None
    recorded = observed.scale_set.tags.get(tags.NAMING)
    if recorded is None and (fleet.naming is None or _fits_without_record(fleet, observed)):
        return None
    wanted = (fleet.naming or Naming(fleet.name)).record
    if recorded == wanted:
        return None
    before = f"the names `{recorded}`" if recorded else f"other names (it has no tag {tags.NAMING})"
    detail = (
        f"scale set {fleet.ref.name} was created with {before}, and the spec has `{wanted}`; "
        "template.naming cannot be changed: undo the edit, or create a new fleet"
    )
    return Blocked(Prevented.NAMING, detail)


def _fits_without_record(fleet: Fleet, observed: Observed) -> bool:
    """Whether the scale set has not named any VM yet, or has lost its tag and the VMs have the names of the spec."""
    has_named = observed.serials is not None and observed.serials.next > 1
    prefixes = {
        one.name.lower().rpartition("-")[0]
        for one in observed.members
        if one.owned and not one.adopted and serial_of(one.name)
    }
    if prefixes - {fleet.vm_prefix}:
        return False
    return not has_named or (bool(prefixes) and fleet.vm_prefix != fleet.name)
