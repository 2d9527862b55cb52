"""The guard's rules about VMs in quarantine. It parses their list on its own, and hides them from the rules for members."""

from __future__ import annotations

import re
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.model.reasons import Reason
from controller.core.model.roles import read_list

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.guard.proposal import Proposal
    from controller.core.model.observed import Observed
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet

_ENTRY = re.compile(r"([1-9][0-9]{0,7})([@?])([0-9a-z]{5})f?")
_REMOVALS = {Reason.SCALE_IN: "by a scale-in", Reason.POOL_REMOVED: "with its pool"}


def for_members(fleet: Fleet, observed: Observed, plan: Plan) -> tuple[Observed, Plan]:
    """Return observation and plan without the VMs in quarantine and their deletions."""
    ends = {} if fleet.absent else _ends(observed)
    if not ends:
        return observed, plan
    members = tuple(one for one in observed.members if one.name not in ends)
    steps = tuple(step for step in plan.steps if step.reason is not Reason.QUARANTINE)
    return replace(observed, members=members), replace(plan, steps=steps)


def check(proposal: Proposal) -> Iterator[str]:
    """A VM in quarantine is deleted only when its time is over, or with its fleet. No other VM is deleted for that reason."""
    fleet, observed, plan, now = proposal.fleet, proposal.observed, proposal.plan, proposal.now
    ends = _ends(observed) if plan.deletes and not fleet.absent else {}
    for step in plan.deletes:
        for name in (victim.instance for victim in step.victims):
            if name in ends and ends[name] * 60 > now.timestamp():
                yield f"{name} would be deleted before its quarantine has ended"
            elif name not in ends and step.reason is Reason.QUARANTINE:
                yield f"{name} would be deleted after a quarantine, but the scale set records none"


def check_scale_in(proposal: Proposal) -> Iterator[str]:
    """Neither a scale-in nor the removal of a pool takes a VM that is in quarantine, or is being drained for it."""
    observed, plan = proposal.observed, proposal.for_members.plan
    taken = {
        victim.instance: _REMOVALS[step.reason]
        for step in plan.deletes
        if step.reason in _REMOVALS
        for victim in step.victims
    }
    listed = _ends(observed, "@?") if taken else {}
    for name, how in taken.items():
        if name in listed:
            yield f"{name} would be removed {how} although its quarantine was requested"


def _ends(observed: Observed, signs: str = "@") -> dict[str, int]:
    """Return when the quarantine of each VM ends, in minutes since 1970. With the sign ``?``, it has not begun."""
    text = read_list(observed, "evenkeel-quarantine")
    entries = filter(None, map(_ENTRY.fullmatch, text.split()))
    ends = {one[1]: int(one[3], 36) for one in entries if one[2] in signs}
    return {
        one.name: ends[key]
        for one in (observed.members if ends else ())
        if one.owned
        and not one.adopted
        and (key := one.name.rpartition("-")[2].lstrip("0")) in ends
    }
