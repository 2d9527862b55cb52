"""Which VMs are associated with a data collection rule, and which associations are removed."""

from __future__ import annotations

import hashlib
import re
from typing import TYPE_CHECKING

from controller.core.companions import records
from controller.core.companions.work import name_of
from controller.core.model.companions import CompanionStep
from controller.core.protection.locks import deletion_lock
from providers.companions import RULES, Associate, Dissociate

if TYPE_CHECKING:
    from controller.core.companions.work import Work
    from controller.core.model.companions import Listing

_NOUN = "data collection rule"


def association_name(rule: str) -> str:
    """Return the name of Evenkeel's associations with a rule. The digest tells rules with the same name apart."""
    digest = hashlib.sha256(rule.lower().encode()).hexdigest()[:8]
    return f"evenkeel-{re.sub('[^a-z0-9]', '-', name_of(rule).lower())[:40]}-{digest}"


def plan_associations(work: Work) -> None:
    """Add the steps for all rules that the spec has or had."""
    wanted = records.wanted(work.fleet)
    for key, rule in records.known(work.fleet, work.observed, RULES).items():
        listing = work.listing(rule, _NOUN, is_wanted=key in wanted)
        if listing is None:
            continue
        if key not in wanted:
            _remove(work, rule, listing)
        elif key in work.usable:
            _add(work, rule, listing)


def _add(work: Work, rule: str, listing: Listing) -> None:
    # An association that others have made, for example by a policy, serves as well.
    present = {one.vm.lower() for one in listing.associations}
    why = f"associate with {_NOUN} {name_of(rule)}"
    for member in work.members:
        if work.vm_id(member.name) not in present:
            change = Associate(member.name, rule, association_name(rule))
            work.add(CompanionStep(change, "AssociationMissing", why), _NOUN)


def _remove(work: Work, rule: str, listing: Listing) -> None:
    name = association_name(rule)
    present = {one.vm.lower() for one in listing.associations if one.name.lower() == name}
    why = f"remove the association with {_NOUN} {name_of(rule)}, which the spec no longer has"
    own = [one for one in work.observed.managed if not one.adopted]
    for member in own:
        if work.vm_id(member.name) not in present or work.is_leaving(member):
            continue
        # A lock on a VM also forbids the deletion of its parts.
        if deletion_lock(work.vm_id(member.name), work.observed.locks or ()):
            work.notes.append(
                f"{member.name} keeps its association with {_NOUN} {name_of(rule)} while it is locked"
            )
        else:
            work.add(CompanionStep(Dissociate(member.name, rule, name), "RuleRemoved", why), _NOUN)
    if not any(work.vm_id(one.name) in present for one in own):
        work.finished.add(rule.lower())
