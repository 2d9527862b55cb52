"""Forecasts what a plan leads to in later passes, such as deletions after a hold time.

Reviewers decide about a change of the spec, not about one pass. So the plan is made again and again, each time for the
state after the previous one, as if Azure carried out every step at once, until nothing is left to do.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.autoscale.counts import with_counts
from controller.core.cleanup.orphan_deletion import DELETION_DELAY, marked_since
from controller.core.context import memory_updates, scale_set_tags
from controller.core.disruption.remaining import is_replaced, plan_remaining
from controller.core.lifecycle.extensions import has_health_extension, template_extensions
from controller.core.model import tag_values, tags
from controller.core.model.interventions import with_interventions
from controller.core.model.observed import BackendPool, Serials, Waves
from controller.core.model.pools import read_pools
from controller.core.model.reasons import REPLACEMENTS, Prevented
from controller.core.model.serials import serial_of
from controller.core.model.snapshots import read_member
from controller.core.model.steps import (
    Create,
    Delete,
    DeleteSet,
    EnsureSet,
    Install,
    MarkSet,
    Operate,
    Sweep,
    Tag,
)
from controller.core.model.waves import Policy
from controller.core.placement.network_preflight import backend_pools_in
from controller.core.plan import observe_context
from controller.core.plan import plan as make_plan
from controller.core.rollout import versions
from controller.core.scaling.catalog_changes import catalog_after
from controller.core.stateful import forecast as slot_forecast
from controller.core.status.status import CAPACITY
from controller.core.warm_pool import record
from controller.core.warm_pool.record import WarmStage
from controller.spec.values import Action, Fleet, Pool
from providers.base import (
    Extension,
    Health,
    Instance,
    LockChange,
    PowerState,
    ProvisioningState,
    ScaleSet,
    TagChange,
)
from providers.managed_locks import locked_instance, managed_lock

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from datetime import datetime

    from controller.core.model.observed import Member, Memory, Observed
    from controller.core.model.steps import Plan, Step
    from providers.base import Catalog, Lock, OrphanedResource

EXACT_WORK = 3_000
"""Passes times VMs after which the remaining replacements are forecast at once: each takes several passes."""

_SPARE_PASSES, _PASSES_PER_VM = 50, 5
"""No change needs more passes, even one VM at a time. They only keep a planner that never settles from running forever."""

_PASS = timedelta(minutes=1)
_ENDING = frozenset({Prevented.TOMBSTONE_HOLD, Prevented.HELD, Prevented.SUSPENDED})
"""Obstacles of deletions that end at a known time. Whether capacity returns is unknown."""

_WITHOUT_EFFECT = ("labels", "tags", "source", "revision", "deletion_policy", "managed_image")
"""Fields of a fleet that lead to no creation or deletion once it has all its VMs."""


def with_later_steps(
    fleet: Fleet, observed: Observed, memory: Memory, plan: Plan, *, resumes: bool = True
) -> Plan:
    """Return the plan with the creations and deletions of later passes in ``later``.

    ``resumes``: paused rollouts count as resumed, because the spec leads to their replacements. An action does not.
    """
    if is_complete(fleet, observed, plan):
        return plan
    steps = tuple(later_steps(fleet, observed, memory, plan, resumes=resumes))
    return replace(plan, later=steps) if steps else plan


def is_complete(fleet: Fleet, observed: Observed, plan: Plan) -> bool:
    """Whether a plan creates a whole new fleet whose spec only says which VMs it has, so that nothing can follow.

    A spec with any other setting gets a forecast, also with one that is added to ``Fleet`` or ``Pool`` in future.
    """
    if observed.exists or plan.blocked or not len(plan.creates) == plan.desired == fleet.count:
        return False
    pools = (
        Pool(one.name, one.replicas, one.sizes, one.template, one.spot, one.size_allocation)
        for one in fleet.pools
    )
    plain = Fleet(fleet.name, fleet.ref, fleet.placement, tuple(pools), fleet.spec_digest)
    return fleet == replace(plain, **{name: getattr(fleet, name) for name in _WITHOUT_EFFECT})


def later_steps(
    fleet: Fleet, observed: Observed, memory: Memory, plan: Plan, *, resumes: bool = True
) -> Iterator[Step]:
    """Yield the creations and deletions of the passes that follow a plan."""
    fleet = with_interventions(fleet, observed.scale_set)
    if _next_pass_at(fleet, observed, plan, is_long=False) is None and not _has_replacements(plan):
        # The usual case, in which nothing below is needed.
        return
    # What this process remembers of requests on their way is settled in later passes.
    memory = replace(memory, deleting_since=(), unanswered_deletes=(), half_open=())
    memory = replace(
        memory_updates.after_observation(memory, observed, observed.observed_at),
        is_first_pass=False,
    )
    fleet, observed = _without_waits(fleet), _without_load_balancers(fleet, observed)
    observed = _without_waves(observed)
    lacks_capacity = False
    for following in _plans(fleet, observed, memory, plan, resumes=resumes):
        lacks_capacity |= not plan.steps and any(one.reason in CAPACITY for one in plan.blocked)
        plan = following
        for step in plan.steps:
            is_deletion = isinstance(step, Delete | DeleteSet) or _deletes_orphan(step)
            # Whether capacity returns is unknown, but a VM is not replaced without a new one.
            is_creation = isinstance(step, Create) and (
                not lacks_capacity or step.reason in REPLACEMENTS
            )
            if is_deletion or is_creation:
                yield step


def _without_waits(fleet: Fleet) -> Fleet:
    """Return the fleet without what only delays creations and deletions, and without work on VMs that stay."""
    steps = tuple(replace(step, gate="") for step in fleet.update.steps)
    update = replace(fleet.update, windows=None, per_hour=None, steps=steps, is_given=False)
    replaces = fleet.repair is not None and Action.REPLACE in fleet.repair.actions
    repair = replace(fleet.repair, actions=(Action.REPLACE,)) if fleet.repair and replaces else None
    if fleet.repair and fleet.repair.grows and not replaces:
        repair = replace(fleet.repair, actions=())
    quorum = replace(fleet.quorum, admit="") if fleet.quorum else None
    return replace(fleet, quorum=quorum, update=update, drain=None, repair=repair, operations=())


def _without_waves(observed: Observed) -> Observed:
    if observed.waves is None and not tag_values.read(observed, tags.WAVE):
        return observed
    return replace(observed, waves=Waves(Policy()))


def _without_load_balancers(fleet: Fleet, observed: Observed) -> Observed:
    templates = versions.known_templates(fleet, observed)
    ids = (one.lower() for template in templates for one in backend_pools_in(template))
    return replace(observed, backend_pools=dict.fromkeys(ids, BackendPool({})))


def _plans(
    fleet: Fleet, observed: Observed, memory: Memory, plan: Plan, *, resumes: bool = True
) -> Iterator[Plan]:
    """Yield the plan of each later pass. Times in which nothing happens are skipped."""
    size = max(len(observed.members), plan.desired)
    forecast: set[str] = set()
    for number in range(_SPARE_PASSES + _PASSES_PER_VM * size):
        is_long = number * size > EXACT_WORK
        when = _next_pass_at(fleet, observed, plan, is_long=is_long)
        if when is None and not _has_replacements(plan):
            return
        observed = _carried_out(fleet, observed, plan, when or observed.observed_at)
        following = make_plan(fleet, observed, memory, observed.observed_at)
        is_repeated = bool(plan.steps) and following.steps == plan.steps and not plan.operations
        is_stopped = is_repeated or (when is None and not _is_moving(observed, following))
        remaining = None
        is_paused = not resumes and any(one.state == "Paused" for one in following.rollouts)
        if _has_replacements(following) and (is_stopped or is_long) and not is_paused:
            context = observe_context(fleet, observed, memory, observed.observed_at)
            remaining = plan_remaining(context, following, forecast)
            forecast.update(step.instance for step in (remaining.creates if remaining else ()))
        if is_stopped and remaining is None:
            return
        plan = remaining or following
        yield plan


def _has_replacements(plan: Plan) -> bool:
    return bool(plan.draining_for_scale_in) or any(map(is_replaced, plan.disruptions))


def _is_moving(observed: Observed, plan: Plan) -> bool:
    """Whether the next pass observes something else than this one."""
    in_progress = (
        plan.creating or plan.deleting or plan.installing or plan.reservation.open or plan.warming
    )
    writes_tags = observed.scale_set and (plan.leaving is not None or plan.rollout is not None)
    return bool(plan.steps or in_progress or writes_tags)


def _next_pass_at(
    fleet: Fleet, observed: Observed, plan: Plan, *, is_long: bool
) -> datetime | None:
    """Return when the next pass can have another plan; None if that is unknown."""
    if _is_moving(observed, plan):
        return observed.observed_at + _PASS
    if is_long and plan.rolling and not plan.obstacles:
        # A rollout replaces the same VMs in whichever order their holds end. A scale-in does not delete the same ones.
        return max(_ends(fleet, plan, observed), default=None)
    return min(_ends(fleet, plan, observed), default=None)


def _deletes_orphan(step: Step) -> bool:
    return isinstance(step, Sweep) and not step.marks


def _ends(fleet: Fleet, plan: Plan, observed: Observed) -> Iterator[datetime]:
    """Return the later times at which a change becomes possible."""
    now = observed.observed_at
    ends = [one.until for one in plan.blocked if one.until and one.reason in _ENDING]
    ends += [*plan.continues_at, *(one.until for one in fleet.suspensions)]
    marks = [marked_since(one, now) for one in observed.orphans or ()]
    ends += [since + DELETION_DELAY for since in marks if since is not None]
    return (end for end in ends if end > now)


def _carried_out(fleet: Fleet, observed: Observed, plan: Plan, when: datetime) -> Observed:
    """Return the observation after all steps of a plan have succeeded."""
    gone = {*plan.victims, *plan.deleting}
    scale_set = _scale_set(fleet, observed, plan)
    changed = {step.instance: step.tags for step in plan.steps if isinstance(step, Tag)}
    changed |= {step.instance: _updated(step) for step in plan.operations}
    members = [
        _tagged(fleet, one, changed.get(one.name))
        for one in _started(fleet, observed, plan)
        if one.name not in gone
    ]
    created = [
        _created(fleet, versions.pool_for(fleet, observed, step), step, observed)
        for step in plan.creates
    ]
    following = plan.reservation.reserve_to
    return replace(
        observed,
        observed_at=when,
        exists=scale_set is not None,
        scale_set=scale_set,
        members=(*members, *created),
        locks=_locks(fleet, observed, plan),
        catalog=_catalog(fleet, observed, gone, created),
        serials=Serials(following, following),
        reserved_at=None,
        retried_at=None,
        orphans=_orphans(fleet, observed, plan),
        slots=slot_forecast.carried_out(with_counts(fleet, observed), observed, plan),
    )


def _locks(fleet: Fleet, observed: Observed, plan: Plan) -> tuple[Lock, ...] | None:
    if observed.locks is None or not plan.lock_changes:
        return observed.locks
    changes = {step.instance: step.request for step in plan.lock_changes}
    kept = (one for one in observed.locks if locked_instance(fleet.ref, one) not in changes)
    added = (name for name, change in changes.items() if change is LockChange.ADD)
    return (*kept, *(managed_lock(fleet.ref, name) for name in added))


def _catalog(
    fleet: Fleet, observed: Observed, gone: set[str], created: Sequence[Member]
) -> Catalog | None:
    """Return the catalog with what the VMs of a plan use and free, so that no pass exceeds a quota."""
    if observed.catalog is None:
        return None
    pools = read_pools(fleet, observed)
    named = {pool.name: pool for pool in fleet.pools}
    return catalog_after(
        observed.catalog,
        deleted=[
            (one, pools.get(one.name, fleet.pools[0]))
            for one in observed.managed
            if one.name in gone
        ],
        created=[(one, named[one.pool or ""]) for one in created],
    )


def _scale_set(fleet: Fleet, observed: Observed, plan: Plan) -> ScaleSet | None:
    found = observed.scale_set
    for step in plan.steps:
        match step:
            case EnsureSet():
                found = ScaleSet(
                    "",
                    ProvisioningState.SUCCEEDED,
                    step.zones,
                    step.fault_domain_count,
                    {},
                    location=fleet.ref.location,
                )
            case MarkSet() if found is not None:
                mark = tags.tombstone_mark(fleet, observed.observed_at) if step.marked else ""
                found = replace(found, tags={**found.tags, tags.TOMBSTONE: mark})
            case DeleteSet():
                return None
            case _:
                pass
    return replace(found, tags=scale_set_tags.with_records(found.tags, plan)) if found else None


def _started(fleet: Fleet, observed: Observed, plan: Plan) -> Iterator[Member]:
    """Yield all members, after their creation and the installation of their extensions have succeeded."""
    installed = (step.instance for step in plan.steps if isinstance(step, Install))
    starting = {*plan.creating, *plan.installing, *installed}
    starting.update(plan.warming)
    pools = read_pools(fleet, observed, observed.managed) if starting else {}
    warm = record.read_entries(observed, dict(plan.records))
    stopping = {serial for serial, one in warm.items() if one.stage is WarmStage.DEALLOCATING}
    for member in observed.members:
        # Otherwise a rollout would count it as failed when time passes.
        is_initializing = member.instance.health is Health.INITIALIZING
        if member.name not in starting:
            healthy = is_initializing and replace(member.instance, health=Health.HEALTHY)
            yield replace(member, instance=healthy) if healthy else member
            continue
        reports_health = member.name in pools and has_health_extension(pools[member.name].template)
        instance = replace(
            member.instance,
            health=Health.HEALTHY if reports_health else member.instance.health,
            provisioning_state=ProvisioningState.SUCCEEDED,
            power_state=PowerState.DEALLOCATED
            if serial_of(member.name) in stopping
            else PowerState.RUNNING,
            extensions=_extensions(pools[member.name]) if member.name in pools else (),
        )
        yield replace(member, instance=instance)


def _extensions(pool: Pool) -> tuple[Extension, ...]:
    return tuple(
        Extension(name, ProvisioningState.SUCCEEDED) for name, _ in template_extensions(pool)
    )


def _updated(step: Operate) -> Mapping[str, str | None]:
    """Return the tags of a VM after a whole change in place, or none for other operations."""
    found = step.request.tags if isinstance(step.request, TagChange) else {}
    return {name: (value or "").rpartition(versions.CHANGING)[2] for name, value in found.items()}


def _tagged(fleet: Fleet, member: Member, change: Mapping[str, str | None] | None) -> Member:
    """Return a member after the change of its tags, for example adopted."""
    found = member.instance
    if change is None:
        return member
    new_tags = {
        name: value for name, value in {**found.tags, **change}.items() if value is not None
    }
    return read_member(fleet.ref, replace(found, tags=new_tags), set_up=True)


def _created(fleet: Fleet, pool: Pool, step: Create, observed: Observed) -> Member:
    instance = Instance(
        name=step.instance,
        zone=step.zone,
        fault_domain=step.fault_domain,
        size=step.size,
        priority=step.priority,
        provisioning_state=ProvisioningState.SUCCEEDED,
        power_state=PowerState.RUNNING,
        health=Health.HEALTHY if has_health_extension(pool.template) else Health.UNKNOWN,
        created_at=observed.observed_at,
        tags=tags.member_tags(fleet, pool, step),
        resources=step.attached,
        extensions=_extensions(pool),
    )
    return read_member(fleet.ref, instance, set_up=True)


def _orphans(fleet: Fleet, observed: Observed, plan: Plan) -> tuple[OrphanedResource, ...] | None:
    if observed.orphans is None:
        return None
    steps = {step.leftover: step for step in plan.sweeps}
    found: list[OrphanedResource] = []
    for one in observed.orphans:
        step = steps.get(one.id)
        if step is None:
            found.append(one)
        elif step.marks and not step.unmarks:
            mark = tags.orphan_tags(fleet.ref, step.instance, observed.observed_at)
            found.append(replace(one, tags={**one.tags, **mark}))
    return tuple(found)
