"""What ``repair.zoneLoss: Grow`` means for a plan: where VMs are created, which are substitutes, and which are kept."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from datetime import UTC
from typing import TYPE_CHECKING

from controller.core.model.availability import Answer
from controller.core.model.phrases import counted, some
from controller.core.model.reasons import REPLACEMENTS, Prevented, Reason
from controller.core.model.steps import Create
from controller.core.protection.deletion_blockers import DeletionBlocker, DeletionBlockers
from controller.core.rollout import outage
from controller.core.scaling.substitutes import find_doubles
from controller.core.zone_loss import lost, tagging

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from datetime import datetime

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member


def applies(context: PlanningContext) -> bool:
    """Whether the VMs of a failed zone get substitutes. A slot has only one VM, so those in slots do not."""
    return context.fleet.grows_after_zone_loss and not context.fleet.identity


def without_suspect_zone(context: PlanningContext) -> PlanningContext:
    """Return the context for scaling: a suspect zone gets no VM, and loses none unless the spec names it or wants none."""
    if not context.fleet.grows_after_zone_loss:
        return context
    suspect, topology = outage.suspect_domain(context), context.topology
    if suspect is None:
        return context
    blocker = DeletionBlocker(Prevented.ZONE_SUSPECT, outage.suspect_words(context, suspect))
    kept = {
        member.name: blocker
        for member in context.by_phase.active
        if member.instance.zone == suspect and context.pools[member.name].count
        if not context.fleet.scale_in.names(member.name)
    }
    eligible = tuple(zone for zone in topology.eligible if zone != suspect)
    return replace(
        context,
        topology=replace(topology, eligible=eligible),
        blockers=DeletionBlockers({**kept, **context.blockers.by_name}),
    )


def finish(context: PlanningContext, draft: PlanDraft) -> None:
    """Add what concerns lost VMs to a plan whose pools are scaled."""
    _name_substitutes(context, draft)
    tagging.pass_on(context, draft)
    draft.substituted += tuple(sorted(context.lost - set(draft.substituted)))
    draft.grace_ends = _times(context)
    draft.notes += _notes(context)


def _name_substitutes(context: PlanningContext, draft: PlanDraft) -> None:
    """Assign the new VMs of the plan to the lost ones that have no substitute."""
    covered = lost.substitutes(context)
    waiting = [
        one
        for one in context.by_phase.active
        if one.name in context.lost and one.name not in covered
    ]
    creates = [(n, one) for n, one in enumerate(draft.steps) if waiting and isinstance(one, Create)]
    pairs = [
        (index, step, member)
        for index, step in creates
        for member in waiting
        if context.pools[member.name].name == step.pool
        if step.reason not in REPLACEMENTS or step.replaces == member.name
    ]
    named: set[str] = set()
    beyond = _beyond_count(context, [step for _, step in creates], waiting)
    for index, step, member in sorted(pairs, key=lambda pair: _mismatch(*pair[1:])):
        # A VM of another priority stays an ordinary member if its pool lacks one.
        fits = step.priority is member.instance.priority or beyond[step.pool] > 0
        if fits and named.isdisjoint((step.instance, member.name)):
            named.update((step.instance, member.name))
            beyond[step.pool] -= 1
            why = f"zone {member.instance.zone} has failed; {step.why}"
            substitute = replace(
                step,
                reason=Reason.ZONE_LOSS,
                why=why,
                replaces=None if step.reason in REPLACEMENTS else step.replaces,
                is_temporary=False,
                substitute_for=lost.original_of(context, member),
            )
            draft.replace_step(index, substitute)


def _beyond_count(
    context: PlanningContext, creates: Sequence[Create], waiting: Sequence[Member]
) -> Counter[str]:
    """Count the new VMs that each pool would have too many if the lost VMs without a substitute came back.

    The second VM in a place would go then, so it does not count.
    """
    apart = {*context.lost, *context.decisions.replacing}
    counted = [vm for vm in context.by_phase.active if creates and vm.name not in apart]
    counted += waiting
    doubles = find_doubles(context, counted)
    sizes = Counter(context.pools[vm.name].name for vm in counted if vm.name not in doubles)
    sizes.update(step.pool for step in creates)
    return sizes - Counter({pool.name: pool.count for pool in context.fleet.pools})


def _mismatch(step: Create, lost_member: Member) -> tuple[bool, bool]:
    """Rank a new VM as a substitute: one that replaces a failed VM comes last, and one of another priority would shift the mix."""
    return step.replaces is not None, step.priority is not lost_member.instance.priority


def _times(context: PlanningContext) -> tuple[datetime, ...]:
    """Return when substitutes will be created or deleted, if nothing else changes."""
    begins = (lost.growth_begins(context, down) for down in lost.failed_zones(context).values())
    ends = (
        lost.trusted_at(context, one)
        for one in context.by_phase.active
        if one.name in context.lost and context.health[one.name] is Answer.YES
    )
    return tuple(sorted({one for one in (*begins, *ends) if one and one > context.now}))


def _notes(context: PlanningContext) -> Iterator[str]:
    """Say when substitutes are created, and when they are deleted."""
    for zone, down in lost.failed_zones(context).items():
        begins = lost.growth_begins(context, down)
        if begins > context.now:
            yield (
                f"zone {zone} seems to have failed; unless it recovers, {counted(len(down), 'VM')} "
                f"will be created in the other zones at {_clock(begins)}"
            )
    members = [one for one in context.by_phase.active if one.name in context.lost]
    back = [one for one in members if context.health[one.name] is Answer.YES]
    if names := [one.name for one in members if context.health[one.name] is not Answer.YES]:
        words = "is kept and does" if len(names) == 1 else "are kept and do"
        covered = lost.substitutes(context)
        others = "the other zones get substitutes"
        if covered.keys() >= set(names):
            others = f"substituted by {some([covered[name].name for name in names])}"
        yield f"{some(names)} {words} not count after the failure of a zone; {others}"
    ends = [end for one in back if (end := lost.trusted_at(context, one)) and end > context.now]
    if ends:
        words = (
            "serves again; its substitute is"
            if len(back) == 1
            else "serve again; their substitutes are"
        )
        yield f"{some([one.name for one in back])} {words} kept until {_clock(max(ends))}"


def _clock(moment: datetime) -> str:
    return f"{moment.astimezone(UTC):%H:%M} UTC"
