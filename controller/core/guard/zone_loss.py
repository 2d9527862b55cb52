"""The guard's rules about the substitutes for VMs of a failed zone. It reads their tag on its own."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from controller.core.model.availability import LEAVING, Answer, Phase, classify, serves
from controller.core.model.reasons import Reason

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.guard.proposal import Proposal
    from controller.core.model.observed import Member, Observed
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet

_TAG = "evenkeel-substitute-for"


def check(proposal: Proposal) -> Iterator[str]:
    """A substitute is created only if the spec asks for that, in another zone, and for a VM that may not serve and has none that works."""
    fleet, observed, plan = proposal.fleet, proposal.for_members.observed, proposal.for_members.plan
    creates = [step for step in plan.creates if step.reason is Reason.ZONE_LOSS]
    if not creates:
        return
    members = _active(observed)
    latest = {old: members[new] for new, old in sorted(_substitutes(members).items())}
    covered = {old for old, substitute in latest.items() if not _is_down(substitute, observed)}
    for step in creates:
        original = members.get(step.substitute_for)
        what = f"{step.instance} would be created as a substitute for {step.substitute_for}"
        if not fleet.grows_after_zone_loss:
            yield f"{what}, but the spec does not ask for that"
        elif original is None or _serves(original, observed):
            yield f"{what}, which serves or was not observed"
        elif original.name in covered:
            yield f"{what}, which has one"
        elif latest.get(original.name, original).instance.zone == step.zone:
            yield f"{what} in the same zone"
        covered.add(step.substitute_for)


def surplus(fleet: Fleet, observed: Observed, plan: Plan) -> Counter[str]:
    """Return by how many VMs each pool may exceed its replicas: by those that have a substitute, or have run and may not serve."""
    if not (fleet.grows_after_zone_loss and plan.creates):
        return Counter()
    members = _active(observed)
    names = set(_substitutes(members).values())
    names.update(name for name, one in members.items() if _is_down(one, observed))
    # Of several substitutes for one VM, the later ones were created for the earlier ones.
    named = {name: one.instance.tags.get(_TAG) for name, one in sorted(members.items())}
    last = {old: new for new, old in named.items()}
    names.update(new for new, old in named.items() if old and last[old] != new)
    # A VM whose ``evenkeel-pool`` names no pool of the spec is not counted for any, unless there is only one.
    only = fleet.pools[0].name if len(fleet.pools) == 1 else None
    found = (members[name] for name in names)
    return Counter((one.pool or "") if only is None else only for one in found)


def _active(observed: Observed) -> dict[str, Member]:
    now = observed.observed_at
    return {one.name: one for one in observed.owned if classify(one.instance, now) not in LEAVING}


def _substitutes(members: dict[str, Member]) -> dict[str, str]:
    named = {name: one.instance.tags.get(_TAG, "") for name, one in members.items()}
    return {new: old for new, old in named.items() if old in members}


def _is_down(member: Member, observed: Observed) -> bool:
    is_new = classify(member.instance, observed.observed_at) is Phase.CREATING
    return not (is_new or _serves(member, observed))


def _serves(member: Member, observed: Observed) -> bool:
    return serves(member.instance, observed.observed_at) is Answer.YES
