"""The guard's rules for a quorum with an ``admit`` hook. It reads the tag with the admitted voters on its own."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.guard import disruption
from controller.core.model.reasons import Reason
from controller.spec.values import Action
from providers.base import Health, PowerState, ProvisioningState

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.model.observed import Member, Observed
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet

_TAGS = ("evenkeel-admitted", *(f"evenkeel-admitted-{part}" for part in (2, 3, 4)))
_WITHOUT_VOTE = frozenset({Reason.TOMBSTONE, Reason.FAILED_CREATE, Reason.EVICTED})
_CHANGING = frozenset({ProvisioningState.CREATING, ProvisioningState.DELETING})


def check(fleet: Fleet, observed: Observed, plan: Plan) -> Iterator[str]:
    """One voter is replaced or restarted at a time, and a majority of admitted voters runs without those that are taken."""
    if not fleet.admit_hook or not fleet.replicas:
        return
    restarted = {
        one.instance for one in plan.operations if one.action not in {Action.UPDATE, Action.START}
    }
    deletes = (step for step in plan.deletes if step.reason not in _WITHOUT_VOTE)
    taken = restarted | {one.instance for step in deletes for one in step.victims}
    running = [one for one in observed.owned if _runs(one)]
    voters = _admitted(observed) & {one.name for one in running}
    may_vote = voters | {one.name for one in running if one.instance.health is not Health.UNHEALTHY}
    left, needed = len(voters - taken), fleet.replicas // 2 + 1
    if taken & may_vote and left < needed:
        yield f"only {left} admitted voters would be left; a majority is {needed}"
    marks = disruption.read_marks(observed)
    changed = (restarted | disruption.replaced_names(plan)) & voters
    # A voter whose drain has begun is already out of service.
    begun = sorted(name for name in changed if "@" not in marks.get(name, ""))
    if len(begun) > 1:
        yield f"the voters {' and '.join(begun)} would be changed at the same time"
    for one in observed.owned if begun else ():
        if one.instance.provisioning_state is ProvisioningState.DELETING:
            yield f"the voter {begun[0]} would be changed while {one.name} is being deleted"


def _runs(member: Member) -> bool:
    found = member.instance
    return found.power_state is PowerState.RUNNING and found.provisioning_state not in _CHANGING


def _admitted(observed: Observed) -> set[str]:
    found = observed.scale_set.tags if observed.scale_set else {}
    keys = {key.lstrip("0") for name in _TAGS for key in found.get(name, "").split()}
    return {one.name for one in observed.owned if disruption.key_of(one) in keys}
