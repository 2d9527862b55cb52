"""Whether a VM is available. ``availability_of`` is the only place where the planner and the status decide that.

A VM is available if each source in ``_SOURCES`` confirms it or does not apply to it. Otherwise the first one that does not
confirm it gives the state and the cause. Only Azure's own state and the health extension can make a VM unavailable, so that
a wrong probe, hook or metric leads to no repair.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from enum import Enum, auto
from typing import TYPE_CHECKING

from controller.core.context import hook_answers
from controller.core.context.planning_context import once_per_context
from controller.core.disruption.disruption_records import is_busy
from controller.core.disruption.pace import read_pace
from controller.core.lifecycle import backend_health, extensions
from controller.core.lifecycle.extensions import ExtensionState
from controller.core.model import tag_values, tags
from controller.core.model.availability import (
    AVAILABLE,
    Availability,
    AvailabilitySource,
    AvailabilityState,
    Phase,
    classify,
)
from controller.core.model.hooks import HookResult
from controller.core.model.serials import number_of
from controller.core.protection import admitted
from controller.core.rollout.failures import grace_period, must_serve_by, progress_deadline
from controller.core.rollout.versions import known_templates
from providers.base import Health, PowerState
from providers.documents import mapping_in

if TYPE_CHECKING:
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.spec.values import Pool

_PHASES = {
    Phase.CREATING: "Azure is creating it",
    Phase.DEGRADED: "Azure shows that its last operation or an extension of the template has failed",
    Phase.UNHEALTHY: "the Application Health extension reports it as unhealthy",
    Phase.STOPPED: "Azure shows it as stopped",
    Phase.EVICTED: "Azure evicted this Spot VM",
    Phase.FAILED_CREATE: "its creation has failed",
    Phase.HUNG: "its creation has not completed in time",
    Phase.FAILED: "it is off after a failed operation",
    Phase.DELETING: "it is being deleted",
}


class _Kind(Enum):
    """How a source does not confirm a VM."""

    DOWN = auto()
    """Unavailable."""
    DOUBTFUL = auto()
    """Unknown at once."""
    SILENT = auto()
    """Starting until the progress deadline after its creation or restart, and unknown after that."""
    BUSY = auto()
    """As ``SILENT``, but Azure shows that it is starting now, so the deadline counts from when that was first seen."""
    AWAITED = auto()
    """Starting, and no time counts against it: it waits for a step that has an end of its own."""


@dataclass(frozen=True, slots=True)
class _Finding:
    """Why a source does not confirm a VM. ``is_unheard``: it seems that the source is broken, and not the VM."""

    kind: _Kind
    source: AvailabilitySource
    cause: str
    is_unheard: bool = False


def availability_of(context: PlanningContext, pool: Pool | None, member: Member) -> Availability:
    """Judge a member, or a VM of the warm pool. ``pool`` is None if the spec no longer has its pool."""
    for source in _SOURCES:
        if finding := source(context, pool, member):
            return _with_times(context, member, finding)
    return AVAILABLE


def of_members(context: PlanningContext) -> dict[str, Availability]:
    """Judge all members, by name."""
    by_phase, fleet = context.by_phase, context.fleet
    # Large fleets are planned often, and most have no source but Azure's own state.
    has_more_sources = (
        any(map(extensions.extensions_in, known_templates(fleet, context.observed)))
        or fleet.admit_hook
        or context.observed.jobs
        or context.memory.companions
    )
    return {
        member.name: availability_of(context, context.pools.get(member.name), member)
        if has_more_sources or not member.is_normal
        else AVAILABLE
        for member in (*by_phase.live, *by_phase.deleting, *by_phase.stuck_deleting)
    }


def is_ordinary_start(context: PlanningContext, member: Member) -> bool:
    """Whether a VM is starting within the progress deadline after its creation or restart."""
    return start_deadline(context, member) is not None


def start_deadline(context: PlanningContext, member: Member) -> datetime | None:
    """Return when the ordinary start of a VM has to end; None if it is not starting, or is late."""
    found = context.availability[member.name]
    starts = _starts(context, member, found.source) if found.is_starting else ()
    deadline = max(starts) + progress_deadline(context.fleet) if starts else None
    return deadline if deadline and context.now < deadline else None


def first_boot_ends(context: PlanningContext, pool: Pool, member: Member) -> datetime | None:
    """Return until when a VM counts as starting for the warm pool, because nothing reports the end of its first boot.

    First-boot data never runs again, so a VM that is switched off in the middle of it stays broken.
    """
    template, created = member.template or pool.template, member.instance.created_at
    custom_data = mapping_in(template.document, "osProfile").get("customData")
    has_data = bool(custom_data or template.document.get("userData")) and not member.adopted
    if not has_data or created is None or extensions.has_health_extension(template):
        return None
    end = created + progress_deadline(context.fleet)
    return end if context.now < end else None


# The sources. Each returns None if it confirms the VM or does not apply to it.


def _phase(context: PlanningContext, _pool: Pool | None, member: Member) -> _Finding | None:
    """The provisioning state, and the failures that Azure and the health extension show."""
    phase = classify(member.instance, context.now)
    if phase is Phase.RUNNING:
        return None
    kind = {Phase.CREATING: _Kind.AWAITED, Phase.DEGRADED: _Kind.DOUBTFUL}.get(phase, _Kind.DOWN)
    source = AvailabilitySource.HEALTH if phase is Phase.UNHEALTHY else AvailabilitySource.AZURE
    return _Finding(kind, source, _PHASES[phase])


def _power(_context: PlanningContext, _pool: Pool | None, member: Member) -> _Finding | None:
    """The power state of a VM that is not known to be off."""
    power, source = member.instance.power_state, AvailabilitySource.AZURE
    if power is PowerState.RUNNING:
        return None
    if power is PowerState.UNKNOWN:
        return _Finding(_Kind.DOUBTFUL, source, "Azure shows no power state for it")
    return _Finding(_Kind.BUSY, source, "Azure is starting it")


def _lost_zone(context: PlanningContext, _pool: Pool | None, member: Member) -> _Finding | None:
    """In a zone that a person has given up, a VM without a power state is off."""
    instance = member.instance
    if instance.zone in context.fleet.lost_zones and instance.power_state is PowerState.UNKNOWN:
        words = "Azure shows no power state for it, and its zone is in identity.lostZones"
        return _Finding(_Kind.DOWN, AvailabilitySource.AZURE, words)
    return None


def _extensions(_context: PlanningContext, pool: Pool | None, member: Member) -> _Finding | None:
    """The extensions of the template that the VM was created from."""
    progress = extensions.extension_progress(pool, member) if pool else None
    if progress is None or progress.state in {ExtensionState.COMPLETE, ExtensionState.UNKNOWN}:
        return None
    kind = {ExtensionState.DUE: _Kind.AWAITED, ExtensionState.IN_PROGRESS: _Kind.BUSY}
    words = f"extension {progress.extension} is not installed"
    return _Finding(kind.get(progress.state, _Kind.DOUBTFUL), AvailabilitySource.EXTENSIONS, words)


def _health(context: PlanningContext, pool: Pool | None, member: Member) -> _Finding | None:
    """The health extension. ``_phase`` has seen it if it reports a failure."""
    instance, source = member.instance, AvailabilitySource.HEALTH
    if instance.health is Health.INITIALIZING:
        words = "the Application Health extension reports it as initializing"
        return _Finding(_Kind.BUSY, source, words)
    if instance.health is Health.HEALTHY or not (pool and _must_report(context, pool, member)):
        return None
    template = extensions.built_from(pool, member)
    is_shown = extensions.shows_health_extension(template or pool.template, instance)
    is_missing = instance.extensions is not None and not is_shown
    state = "is not installed" if is_missing else "has no report for it"
    words = f"the Application Health extension {state}"
    if is_missing and template is None:
        return _Finding(_Kind.SILENT, AvailabilitySource.EXTENSIONS, words)
    if instance.is_patching:
        return _Finding(_Kind.AWAITED, source, words)
    return _Finding(_Kind.BUSY if is_busy(instance) else _Kind.SILENT, source, words)


def _admit_hook(context: PlanningContext, _pool: Pool | None, member: Member) -> _Finding | None:
    """The ``admit`` hook; for commands that call no hooks, its answers in the last pass."""
    if not context.fleet.admit_hook or _is_warm(context, member):
        return None
    if admitted.counts(context, member):
        return None
    call = admitted.call_for(context, member)
    answer = hook_answers.last_answer(context.memory, call)
    is_in_quiet_time = answer is not None and answer.result is HookResult.DONE
    return _Finding(
        _Kind.AWAITED if is_in_quiet_time else _Kind.SILENT,
        AvailabilitySource.ADMIT_HOOK,
        f"it is not admitted: {hook_answers.describe(call, answer)}",
        is_unheard=admitted.lacks_majority(context),
    )


def _backend_health(
    context: PlanningContext, _pool: Pool | None, member: Member
) -> _Finding | None:
    """The probes of load balancers and gateways, only for VMs whose template is not proven."""
    if member.name not in _not_in_backend_pools(context):
        return None
    kind = _Kind.DOUBTFUL if member.name in context.unreached else _Kind.SILENT
    words = "its backend pool does not show it as healthy"
    return _Finding(kind, AvailabilitySource.BACKEND_HEALTH, words)


def _idle_metric(context: PlanningContext, _pool: Pool | None, member: Member) -> _Finding | None:
    """The presence of a worker in the metric of ``scaleIn.idleFirst``. Only the daemon reads it."""
    series, metric = context.observed.jobs, context.fleet.scale_in.idle_metric
    if series is None or not metric or (member.name in series.members and not series.problem):
        return None
    # A drain hook may have unregistered it. One that was in doubt before stays so: a drain makes no VM available.
    record, (_, unconfirmed) = context.disruption_records.get(member.name), _known_times(context)
    is_unregistered = record and record.has_no_traffic and member.name not in unconfirmed
    if is_unregistered or _is_warm(context, member):
        return None
    # Values that are too old, and from before the VM had to be among them, say nothing about it.
    started = max(_starts(context, member, AvailabilitySource.IDLE_METRIC), default=context.now)
    needed_at = must_serve_by(context.fleet, started, unconfirmed.get(member.name, context.now))
    oldest = min(needed_at, context.now - series.max_age)
    is_unheard = all(value.at < oldest for value in series.members.values())
    lack = "has no current values" if is_unheard and series.members else "has no value for it"
    words = f"cannot be read: {series.problem}" if series.problem else lack
    return _Finding(
        _Kind.DOUBTFUL if series.problem else _Kind.SILENT,
        AvailabilitySource.IDLE_METRIC,
        f"metric {metric} {words}",
        is_unheard=bool(series.problem) or is_unheard,
    )


_SOURCES = (
    _lost_zone,
    _phase,
    _power,
    _extensions,
    _health,
    _admit_hook,
    _backend_health,
    _idle_metric,
)
"""In the order in which a new VM satisfies them, so that the cause is not the result of an earlier one."""


# Which VMs a source applies to.


def _must_report(context: PlanningContext, pool: Pool, member: Member) -> bool:
    """Whether the spec asks for the health extension, and the VM was built with it."""
    if not extensions.has_health_extension(pool.template):
        return False
    if template := extensions.built_from(pool, member):
        return extensions.has_health_extension(template)
    # Its template is unknown. Until the scale set records which VMs are set up, no template had extensions.
    is_unfinished = not (member.adopted or member.set_up) and member.instance.extensions is not None
    is_recorded = bool(tag_values.read(context.observed, tags.SET_UP))
    lacks_it = context.fleet.update.is_given and is_unfinished and is_recorded
    return lacks_it or extensions.shows_health_extension(pool.template, member.instance)


@once_per_context
def _not_in_backend_pools(context: PlanningContext) -> frozenset[str]:
    # Voters and VMs with data matter without traffic too.
    needs_traffic = not (context.fleet.quorum or context.fleet.identity)
    unreached = context.unreached if needs_traffic else frozenset()
    return unreached.union(backend_health.unproven(context))


def _is_warm(context: PlanningContext, member: Member) -> bool:
    """Whether a VM is in the warm pool, about which no hook or metric is asked, and is not judged as a member."""
    return member.name not in context.pools and member in context.observed.warm


# Times.


def _with_times(context: PlanningContext, member: Member, finding: _Finding) -> Availability:
    since = _first_seen(context, member, finding)
    starts = _starts(context, member, finding.source)
    if finding.kind is _Kind.BUSY or member.name in context.memory.seen_starting:
        starts.append(since or context.now)
    deadline = max(starts) + progress_deadline(context.fleet) if starts else None
    found = Availability(
        AvailabilityState.STARTING,
        classify(member.instance, context.now),
        finding.source,
        finding.cause,
        since,
        finding.is_unheard,
    )
    if finding.kind is _Kind.DOWN:
        return replace(found, state=AvailabilityState.UNAVAILABLE)
    is_in_time = deadline is not None and context.now < deadline
    if finding.kind is _Kind.AWAITED or (is_in_time and finding.kind is not _Kind.DOUBTFUL):
        return found
    unknown_since = since or context.now
    if deadline and finding.kind is not _Kind.DOUBTFUL:
        unknown_since = max(unknown_since, deadline)
    overdue_at = unknown_since + grace_period(context.fleet)
    return replace(found, state=AvailabilityState.UNKNOWN, overdue_at=overdue_at)


def _starts(
    context: PlanningContext, member: Member, source: AvailabilitySource | None
) -> list[datetime]:
    """Return when a VM was created, last restarted or changed by Evenkeel, and taken from the warm pool."""
    record = context.disruption_records.get(member.name)
    taken_at = dict(context.memory.scaling.starting).get(member.name)
    moments = [member.instance.created_at, record.acted_at if record else None, taken_at]
    if source is AvailabilitySource.IDLE_METRIC:
        # A worker registers again only after its drain is undone, so the record of a restart ends before that.
        moments.append(dict(context.memory.requested_at).get(member.name))
    return [moment for moment in moments if moment]


def _first_seen(context: PlanningContext, member: Member, finding: _Finding) -> datetime | None:
    """Return since when a VM is known not to be available; None if no time counts against it."""
    down, unconfirmed = _known_times(context)
    # For a backend pool, time counts only while the probe fails and others pass it, which the reading of the pool has noted.
    if finding.source is AvailabilitySource.BACKEND_HEALTH:
        failing = backend_health.at_fault(context) | context.unreached
        return down.get(member.name) if member.name in failing else None
    if finding.kind is _Kind.AWAITED:
        return down.get(member.name)
    if finding.kind is _Kind.BUSY and finding.source is AvailabilitySource.AZURE:
        return unconfirmed.get(member.name, context.now)  # It may have been off until now.
    # The time in which a source had doubts does not shorten the grace period of a repair.
    known = (down,) if finding.kind is _Kind.DOWN else (down, unconfirmed)
    return min(times.get(member.name, context.now) for times in known)


@once_per_context
def _known_times(context: PlanningContext) -> tuple[dict[str, datetime], dict[str, datetime]]:
    """Return since when VMs are down, and since when they are unconfirmed, by this process or by the scale set's tag."""
    memory, pace = context.memory, read_pace(context.observed)
    down = {name: moment for name, _, moment in memory.not_serving_since}
    unconfirmed = dict(memory.unconfirmed_since)
    unknown = dict(pace.unknown)
    for member in context.by_phase.active if pace.not_serving or pace.unhealthy or unknown else ():
        for known, moment in (
            (down, pace.down_since(member, context.now)),
            (unconfirmed, unknown.get(number_of(member))),
        ):
            if moment:
                known[member.name] = min(moment, known.get(member.name, context.now))
    return down, unconfirmed
