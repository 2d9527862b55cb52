"""Signs that VMs are unhealthy because of their zone, or of something that they all depend on.

VMs with a template that is not proven are no such sign: their template may be the cause.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from controller.core.context.planning_context import once_per_context
from controller.core.disruption.pace import read_pace
from controller.core.model import tag_values
from controller.core.model.availability import Answer, Phase, classify
from controller.core.model.tags import SUBSTITUTE_FOR
from controller.core.placement.vacated import read_vacated
from controller.core.protection.disruption_blockers import is_off_on_purpose
from controller.core.rollout import edits, members
from controller.core.rollout.image_history import order
from controller.core.rollout.progress import State
from providers.base import PowerState

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.spec.values import Pool

OUTAGE_PERCENT = 20
LONGEST_OUTAGE_OF_ONE = timedelta(hours=1)
"""A single VM that is down for longer, beside others that serve, has a problem of its own."""
_DOWN = frozenset({Phase.UNHEALTHY, Phase.FAILED, Phase.STOPPED})


@once_per_context
def failing_domains(context: PlanningContext) -> frozenset[str]:
    """Return the zones or fault domains in which at least half of the VMs, and two, are down. Excluded ones do not count."""
    return half_down(context) - context.fleet.placement.excluded


@once_per_context
def half_down(context: PlanningContext) -> frozenset[str]:
    """Return the failing domains, including excluded ones. One VM is enough if it has no power state and no neighbour."""
    found = [
        one
        for one in down_members(context)
        if one.name not in _unproven(context) or _is_unseen(context, one)
    ]
    if not found:
        return frozenset()
    down, every = context.domains(found), context.domains(context.by_phase.active)
    # A VM that a new template has replaced remains a sign beside those that are left.
    down.update(read_vacated(context.observed).down.intersection(down))
    unseen = context.domains(one for one in found if _is_unseen(context, one))
    failing = (
        name
        for name, count in down.items()
        if (count > 1 and 2 * count >= every[name]) or unseen[name] == every[name]
    )
    return frozenset(failing) if len(every) > 1 else frozenset()


@once_per_context
def suspect_domain(context: PlanningContext) -> str | None:
    """Return the domain that fails while VMs with the same template serve in the others; None if there is none."""
    failing, domain_of = failing_domains(context), context.topology.domain_of
    if len(failing) != 1:
        return None
    # Otherwise a rollout that repairs a broken template zone by zone would make the last zone suspect.
    serving = {
        one.fingerprint
        for one in context.by_phase.active
        if context.health[one.name] is Answer.YES and domain_of(one) not in failing
    }
    is_zone = any(
        one.fingerprint in serving or (serving and _is_unseen(context, one))
        for one in down_members(context)
        if domain_of(one) in failing
    )
    return next(iter(failing)) if is_zone else None


def suspect_words(context: PlanningContext, domain: str) -> str:
    """Say that a domain fails, and what ends the wait."""
    return (
        f"at least half of the VMs in {context.topology.name(domain)} do not serve; "
        "to give it up, add it to spec.placement.exclude"
    )


def affects_old_vms(context: PlanningContext, pool: Pool) -> bool:
    """Whether more than a fifth of the VMs with a proven template seem down for a common cause, in a pool or in the fleet."""
    if not old_vms_down(context):
        return False
    groups = (members.active(context, pool), context.by_phase.active)
    return any(_has_outage(context, group) for group in groups)


def _has_outage(context: PlanningContext, group: Sequence[Member]) -> bool:
    unproven = _unproven(context)
    old = {vm.name for vm in group} - unproven
    down = [vm for vm in old_vms_down(context) if vm.name in old]
    proven = (vm for vm in context.by_phase.active if vm.name not in unproven)
    if any(context.health[vm.name] is Answer.YES for vm in proven):
        # Stopped VMs stay off when an outage is over, so they do not count while others serve.
        old = {name for name in old if context.availability[name].phase is not Phase.STOPPED}
        down = [vm for vm in down if vm.name in old]
    is_alone = len(down) == 1 and any(context.health[name] is Answer.YES for name in old)
    if is_alone and context.now >= context.since(down[0]) + LONGEST_OUTAGE_OF_ONE:
        return False
    return 100 * len(down) > OUTAGE_PERCENT * len(old)


@once_per_context
def unheard_new_vms(context: PlanningContext) -> frozenset[str]:
    """Return the VMs without a proven template about which a metric or hook says nothing, if its answer for old VMs is overdue."""
    names = frozenset(name for name, found in context.availability.items() if found.is_unheard)
    new = names and names & _unproven(context)
    overdue = [context.availability[name].is_overdue(context.now) for name in names - new]
    return new if overdue and all(overdue) else frozenset()


def old_vms_down(context: PlanningContext) -> Sequence[Member]:
    """Return the VMs with a proven template that should serve and certainly do not."""
    return [member for member in _down(context) if member.name not in _unproven(context)]


@once_per_context
def down_members(context: PlanningContext) -> Sequence[Member]:
    """Return the VMs that are a sign of an outage of their domain."""
    if not context.fleet.grows_after_zone_loss:
        return _down(context)
    names = {one.name for one in _down(context)}
    return [one for one in context.by_phase.active if one.name in names or _is_unseen(context, one)]


def _is_unseen(context: PlanningContext, member: Member) -> bool:
    """Whether Azure shows no power state for a VM that has run, and the spec wants substitutes for such VMs."""
    return (
        context.fleet.grows_after_zone_loss
        and member.instance.power_state is PowerState.UNKNOWN
        and classify(member.instance, context.now) is not Phase.CREATING
    )


@once_per_context
def _down(context: PlanningContext) -> Sequence[Member]:
    """Return the VMs that should serve and certainly do not."""
    return [
        one
        for one in context.by_phase.active
        if context.health[one.name] is Answer.NO
        and classify(one.instance, context.now) in _DOWN
        and not is_off_on_purpose(context, one)
    ]


@once_per_context
def _unproven(context: PlanningContext) -> frozenset[str]:
    found: list[Member] = []
    for pool in context.fleet.pools:
        progress = edits.after_edits(context).get(pool.name)
        if progress is None or progress.state in {State.IDLE, State.DONE}:
            continue
        good, present = members.good_version(context, progress), members.active(context, pool)
        if progress.good == progress.target:
            found += (one for one in present if members.was_created(one, progress))
        # All versions of ``latest`` have the same fingerprint.
        found += (one for one in present if _has_later_image(one, progress.good_image))
        if good is None:
            found += (one for one in present if members.is_updated(pool, one, progress.oldest))
        else:
            found += (one for one in present if members.is_outdated(good, one))
    return frozenset(one.name for one in found)


def _has_later_image(member: Member, proven: str) -> bool:
    version = member.instance.image_version
    return bool(proven and version and not member.adopted and order(version) > order(proven))


def last_seen(context: PlanningContext, member: Member, scope: str) -> datetime | None:
    """Return when an outage of the domain of a VM was last seen, or of ``scope``: ``fleet`` or ``pool NAME``.

    Only this process remembers that, unless the zone has substitutes.
    """
    domain = context.topology.domain_of(member)
    scopes = {scope, f"domain {domain}"}
    seen = (moment for where, moment in context.memory.outages if where in scopes)
    return max(filter(None, (*seen, recoveries(context).get(domain))), default=None)


@once_per_context
def recoveries(context: PlanningContext) -> Mapping[str, datetime]:
    """Return since when each zone works again whose VMs have substitutes. If nothing tells, that is now."""
    if not context.fleet.grows_after_zone_loss:
        return {}
    active = context.by_phase.active
    tagged = sorted(
        (one.name, name) for one in active if (name := one.instance.tags.get(SUBSTITUTE_FOR))
    )
    last = {old: new for new, old in tagged}
    # The substitute of a substitute names the same VM as that one.
    named = {*last, *(new for new, old in tagged if last[old] != new)}
    zones = context.domains(one for one in active if one.name in named).keys() - half_down(context)
    stored, seen = dict(read_pace(context.observed).recovered), dict(context.memory.outages)
    # The last pass that saw the outage does not tell when it ended. It counts only if the record is of an earlier one.
    return {
        zone: tag_values.next_minute(
            max(filter(None, (stored.get(zone, context.now), seen.get(f"domain {zone}"))))
        )
        for zone in zones
    }
