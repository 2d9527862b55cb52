"""The part of a plan that concerns warm pools, after all decisions about members, and its notes."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.autoscale import counts
from controller.core.protection.approvals import is_scale_in_unapproved
from controller.core.warm_pool import fitness, refilling, upkeep
from controller.core.warm_pool.record import WarmStage, is_deallocated, is_named

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.core.warm_pool.draft import WarmPoolDraft
    from controller.spec.values import Pool

_CHANGING = {WarmStage.NEW: "being installed", WarmStage.DEALLOCATING: "being deallocated"}


def finish(warm_draft: WarmPoolDraft) -> None:
    """Renew and refill the warm pools, and record them. A scale-in that waits for approval gives them no VM."""
    deleted = upkeep.keep_up(warm_draft)
    if not is_scale_in_unapproved(warm_draft.context):
        refilling.keep_victims(warm_draft, deleted)
    elif warm_draft.context.fleet.scale_in.deallocates:
        words = "after the approval, surplus VMs are deallocated; only those in scaleIn.remove are deleted"
        warm_draft.draft.notes.append(words)
    refilling.create_missing(warm_draft)
    warm_draft.record()
    warm_draft.draft.notes += _notes(warm_draft)


def _notes(warm_draft: WarmPoolDraft) -> Iterator[str]:
    context = warm_draft.context
    if recovered := sorted(context.observed.recovered_warm):
        yield f"the tag of the warm pool was lost; these deallocated VMs now count as warm: {', '.join(recovered)}"
    yield from _kept(warm_draft)
    for pool in context.fleet.pools:
        members = warm_draft.of_pool(pool)
        if counts.warm_members(pool) or not all(warm_draft.entry(one).is_kept for one in members):
            yield "; ".join(_describe(warm_draft, pool, members))


def _kept(warm_draft: WarmPoolDraft) -> Iterator[str]:
    """Name the VMs that keep their disks, by what prevents their start."""
    context = warm_draft.context
    groups: dict[str | None, list[str]] = {}
    for serial, one in sorted(warm_draft.members.items()):
        is_leaving = one.name in warm_draft.joining or is_named(context.fleet, one)
        if warm_draft.entries[serial].is_kept and not is_leaving:
            why = (
                fitness.defect(context, context.pool_of(one), one) if is_deallocated(one) else None
            )
            groups.setdefault(why, []).append(one.name)
    for why, names in groups.items():
        if why:
            yield f"{', '.join(names)}: deallocated, and not started because {why}; scaleIn.remove deletes such a VM"
        else:
            subject = f"{len(names)} VMs stay" if len(names) > 1 else f"{names[0]} stays"
            yield f"{subject} deallocated until a scale-out; disks and public IP addresses are kept and billed"


def _describe(warm_draft: WarmPoolDraft, pool: Pool, members: Sequence[Member]) -> Iterator[str]:
    context, wanted = warm_draft.context, fitness.wanted(pool)
    stages = [warm_draft.entry(one).stage for one in members if one.name not in warm_draft.broken]
    subject = f"the warm pool of pool {pool.name}" if pool.name else "the warm pool"
    yield f"{subject} has {stages.count(WarmStage.WARM)} of {wanted} VMs" + "".join(
        f", and {stages.count(stage)} {words}"
        for stage, words in _CHANGING.items()
        if stage in stages
    )
    if broken := [one.name for one in members if one.name in warm_draft.broken]:
        yield f"new VMs that do not serve are still billed: {', '.join(broken)}"
    if wanted < counts.warm_members(pool):
        yield "maxReplicas leaves no room for more"
    elif len(members) < wanted and not warm_draft.room:
        yield "the tags of the scale set have no room for more"
    elif len(members) < wanted and fitness.waits_for_rollout(context):
        yield "it is refilled after the rollout"
    if wanted or members:
        yield _cost(context, pool, members, max(wanted, len(members)))


def _cost(context: PlanningContext, pool: Pool, members: Sequence[Member], number: int) -> str:
    """Say what is paid for ``number`` deallocated VMs. Missing ones count with the preferred size."""
    catalog, preferred = context.observed.catalog, min(pool.sizes, key=lambda one: one.rank).name
    sizes = [*(one.instance.size for one in members), *[preferred] * (number - len(members))]
    facts = [catalog.sizes.get(size) if catalog else None for size in sizes]
    quota = f"{sum(one.vcpus for one in facts if one)} vCPUs of quota" if all(facts) else "quota"
    return f"deallocated VMs cost no compute, but their disks and public IP addresses are billed, and they use {quota}"
