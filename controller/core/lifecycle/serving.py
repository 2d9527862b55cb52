"""Whether the members of a fleet serve, so that they count for its availability."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.disruption import disruption_records
from controller.core.lifecycle import backend_health
from controller.core.lifecycle.extensions import ExtensionState, extension_progress, extensions_in
from controller.core.model.availability import Answer, serves
from controller.core.model.reasons import Reason
from controller.core.protection import admitted
from controller.core.rollout.versions import known_templates
from providers.base import Health, PowerState

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.spec.values import Pool

_NOT_INSTALLED = frozenset({ExtensionState.DUE, ExtensionState.IN_PROGRESS})


def member_serves(pool: Pool, member: Member, now: datetime) -> Answer:
    """Whether a member serves. While extensions of its template are not installed yet, this is unknown."""
    answer = serves(member.instance, now)
    if answer is Answer.YES and extension_progress(pool, member).state in _NOT_INSTALLED:
        return Answer.UNKNOWN
    return answer


def with_serving(context: PlanningContext) -> PlanningContext:
    """Return the context with answers that take extensions, drains and restarts into account."""
    health = _as_confirmed(context, _health(context))
    out = disruption_records.out_of_service(context.observed)
    if unreached := backend_health.unreached(context):
        context = replace(context, unreached=unreached)
    # Voters and VMs with data matter without traffic too.
    useless = () if context.fleet.quorum or context.fleet.identity else unreached
    doubtful = (*backend_health.unproven(context), *useless)
    if unproven := [name for name in doubtful if health.get(name) is Answer.YES]:
        health = {**health, **dict.fromkeys(unproven, Answer.UNKNOWN)}
    changing = dict.fromkeys(_being_changed(context, health), Answer.UNKNOWN)
    if health is context.health and not (out or changing):
        return context
    serving = {
        **health,
        **changing,
        **dict.fromkeys(useless, Answer.NO),
        **dict.fromkeys(out - _counted_by_scale_in(context), Answer.NO),
    }
    return replace(context, health=health, serving=serving)


def _as_confirmed(context: PlanningContext, health: Mapping[str, Answer]) -> Mapping[str, Answer]:
    """A voter serves only when it is admitted. In a zone that a person has given up, a VM without a power state is off."""
    fleet = context.fleet
    lost = fleet.identity.lost_zones if fleet.identity else frozenset()
    changed: dict[str, Answer] = {}
    for one in context.by_phase.live if lost or fleet.admit_hook else ():
        if one.instance.zone in lost and one.instance.power_state is PowerState.UNKNOWN:
            changed[one.name] = Answer.NO
        elif (
            fleet.admit_hook
            and health[one.name] is Answer.YES
            and not admitted.counts(context, one)
        ):
            changed[one.name] = Answer.UNKNOWN
    return {**health, **changed} if changed else health


def _being_changed(context: PlanningContext, health: Mapping[str, Answer]) -> Iterator[str]:
    """Yield the VMs that may not serve although they seem to. Only replacements and rollouts take that into account."""
    for one in (
        context.by_phase.active
        if context.fleet.update.is_given or context.disruption_records
        else ()
    ):
        if health[one.name] is Answer.YES and disruption_records.hides_health(one.instance):
            yield one.name


def _counted_by_scale_in(context: PlanningContext) -> set[str]:
    """Return drained VMs that count as serving, so that the scale-in decides again whether it can do without them.

    So do VMs that are being put back, or it would choose them again at once. No other VM is drained in their place meanwhile.
    """
    records = context.disruption_records if context.fleet.drain else {}
    chosen = {
        name
        for name, record in records.items()
        if record.reason is Reason.SCALE_IN and context.blockers.may_delete(name)
    }
    ending = {name for name, record in records.items() if record.reason is Reason.DRAIN_ENDED}
    return chosen | ending if ending and (context.surplus() or context.by_phase.outside) else chosen


def _health(context: PlanningContext) -> Mapping[str, Answer]:
    if not any(map(extensions_in, known_templates(context.fleet, context.observed))):
        return context.health
    members = (*context.by_phase.live, *context.by_phase.deleting, *context.by_phase.stuck_deleting)
    found = dict(context.health) | {
        member.name: member_serves(context.pools[member.name], member, context.now)
        for member in members
        if member.name in context.pools
    }
    unproven = (name for name in _without_probe(context) if found[name] is Answer.YES)
    return found | dict.fromkeys(unproven, Answer.UNKNOWN)


def _without_probe(context: PlanningContext) -> Iterator[str]:
    """Yield the VMs that probably never got their health extension: their template is unknown, and an older VM has one."""
    if not context.fleet.update.is_given:
        return
    probed: set[str] = set()
    for member in context.by_phase.active:
        pool = context.pools[member.name]
        if member.adopted:
            continue
        if member.instance.health is not Health.UNKNOWN:
            probed.add(pool.name)
        elif (
            pool.name in probed
            and not member.set_up
            and member.instance.extensions is not None
            and extension_progress(pool, member).state is ExtensionState.UNKNOWN
        ):
            yield member.name
