"""The invariants of each request that takes a VM out of service."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, replace
from functools import partial
from math import inf
from typing import TYPE_CHECKING

from controller.core.lifecycle.extensions import has_health_extension
from controller.core.model import tags
from controller.core.model.reasons import Reason
from controller.core.model.spot_notices import NoticeType
from controller.core.protection.locks import deletion_lock
from controller.core.rollout.progress import State
from controller.spec.values import Action, ReplacePolicy
from providers.base import Priority
from providers.documents import mapping_in
from providers.simulated.world.backend_pools import pools_of
from providers.simulated.world.capacity import zone_is_down
from providers.simulated.world.lifecycle import Phase
from tests.harness.simulation.invariants import features
from tests.harness.simulation.moments import (
    domain_of,
    image_in,
    is_being_updated,
    is_in_lost_zone,
    limits_of,
    pool_of,
    version_in,
    version_of,
    with_most_vms,
)
from tests.harness.simulation.process import PROCESS
from tests.harness.simulation.spec_text import SCARCE_FAMILY

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.spec.values import Fleet, Pool
    from providers.simulated.world.records import InstanceRecord
    from tests.harness.simulation.disruption_checks import DisruptionChecker
    from tests.harness.simulation.moments import Moment

SCHEDULED = frozenset({"Drifted", "Expired", "Operation", "Maintenance", "Misplaced", "SpotReturn"})
"""Reasons that wait for a window."""
REPLACED = SCHEDULED | {"Asked", "Unhealthy", "Failed", "EvictionNotice"}
"""Reasons that need a disruption record."""
_DAY = 86_400.0
_OFF = frozenset({Phase.STOPPING, Phase.STOPPED, Phase.DEALLOCATING, Phase.DEALLOCATED})


@dataclass(frozen=True, slots=True)
class Disruption:
    """A request for one VM, when it is sent. ``action`` is Replace for every deletion.

    The ``replicas`` of ``fleet`` are the fewest VMs that its pools may have wanted during the pass.

    ``moments`` are the true states at each observation of its pass, and now. The process cannot know what others did
    between them, so the most favourable one counts. ``taken`` are the VMs that this pass has taken out of service
    before, and those that any controller has since the pass began.
    """

    vm: InstanceRecord
    action: Action
    reason: str
    fleet: Fleet
    moments: Sequence[Moment]
    taken: frozenset[str]

    @property
    def pool(self) -> Pool:
        """The pool of the VM."""
        pool = pool_of(self.fleet, self.vm)
        assert pool is not None
        return pool

    @property
    def was_healthy(self) -> bool:
        """Whether the VM was certainly a healthy member during the whole pass."""
        name = self.vm.name
        return all(name in at.proven and not at.is_set_aside(name) for at in self.moments)

    @property
    def disruption_records(self) -> list[DisruptionRecord]:
        """The disruption records that the VM had at the observations of the pass."""
        name = self.vm.name
        return [
            one.disruption_records[name]
            for one in self.moments[:-1]
            if name in one.disruption_records
        ]

    def is_preempted(self, truth: DisruptionChecker) -> bool:
        """Whether the VM is disrupted because Azure has announced its eviction. A requested replacement keeps its reason then."""
        is_announced = (self.vm.name, NoticeType.PREEMPT) in truth.world.notices.sent
        is_replaced = any(record.action is Action.REPLACE for record in self.disruption_records)
        if self.reason == "Asked" and is_replaced:
            return truth.world.notices.is_preempted(self.vm.name, self.moments[0].at)
        return is_announced and self.reason == "EvictionNotice"

    def others(self, pool: Pool | None, names: Callable[[Moment], frozenset[str]]) -> set[str]:
        """Return the other VMs of a pool, or of the fleet, that had a property at any time of the pass."""
        found = {
            name
            for one in self.moments
            for name in names(one)
            if pool is None or pool_of(self.fleet, one.vms[name]) is pool
        }
        return found - self.taken - {self.vm.name}

    def __str__(self) -> str:
        return f"{self.action} of {self.vm.name} as {self.reason}"


def floor_is_kept(truth: DisruptionChecker, one: Disruption) -> Iterator[str]:
    """I27: a healthy VM is taken out of service only if enough others serve, in its pool and in the fleet."""
    if not one.was_healthy or one.action in {Action.UPDATE, Action.START}:
        return
    is_drained = any(one.vm.name in moment.drained for moment in one.moments)
    by_person = any(
        record.stays_drained or record.action is Action.DRAIN for record in one.disruption_records
    )
    # A person's later request takes over their drain, also before its first step.
    is_drained |= any(record.stays_drained for record in one.disruption_records)
    # A VM that was off when a person drained it stays out of service when it starts.
    is_drained |= any(
        record.action is Action.DRAIN and record.drained_at and not record.is_provisional
        for record in one.disruption_records
    )
    if is_drained and (by_person or one.reason not in REPLACED):
        yield from _drained_voter_is_spare(one)
        return
    # For all that anyone can see, a person has asked for the replacement of a broken VM.
    is_asked_to_go = one.reason == "Asked" and one.action is Action.REPLACE
    if is_asked_to_go and is_drained and truth.world.hooks.hides_recovery(one.vm.name):
        return
    # Or for the restart of one that was unhealthy before its drain.
    is_asked_to_restart = one.reason == "Asked" and one.action is Action.RESTART
    if is_asked_to_restart and is_drained and truth.world.hooks.prolongs_failed_probe(one.vm.name):
        return
    # A person may drain one VM of each pool: docs/concepts/disruptions.md, "Commands for single VMs".
    is_asked = one.action is Action.DRAIN and any(
        record.action is Action.DRAIN for record in one.disruption_records
    )
    for pool in (one.pool, None):
        serving = one.others(pool, partial(_counted_as_serving, truth, one.fleet))
        least = _floor(truth, one, pool)
        if len(serving) < least and not (is_asked and pool is None):
            yield f"{one}: only {sorted(serving)} serve, and the floor is {least}"
    if one.fleet.quorum and one.reason in REPLACED and _lack_majority(one, serving):
        yield f"{one}: only {sorted(serving)} of {one.fleet.replicas} voters serve"


def _counted_as_serving(truth: DisruptionChecker, fleet: Fleet, at: Moment) -> frozenset[str]:
    """A pool that has lost its probe ignores health reports: docs/concepts/overview.md, "Availability"."""
    scenario = truth.world.region.scenario
    unasked = {
        vm.name
        for vm in at.vms.values()
        if vm.life.phase is Phase.RUNNING and not zone_is_down(scenario, vm.zone, at.at)
        if truth.is_set_up(vm) or truth.world.lasting.is_silent(vm)
        if (pool := pool_of(fleet, vm)) and not has_health_extension(pool.template)
    }
    return at.serving | (unasked - at.drained)


def _lack_majority(one: Disruption, voters: set[str]) -> bool:
    """A spec without replicas has no majority to keep."""
    return one.fleet.replicas > 0 and 2 * len(voters) <= one.fleet.replicas


def _drained_voter_is_spare(one: Disruption) -> Iterator[str]:
    """A drain may leave a voter its vote, so a majority must be healthy without it."""
    is_lost = one.fleet.quorum and one.reason in REPLACED and one.action is not Action.DRAIN
    healthy = one.others(None, lambda moment: moment.healthy)
    if is_lost and _lack_majority(one, healthy):
        yield f"{one}: only {sorted(healthy)} of {one.fleet.replicas} voters are healthy"


def _floor(truth: DisruptionChecker, one: Disruption, pool: Pool | None) -> int:
    limits = limits_of(one.fleet, pool)
    if one.action is Action.DRAIN and one.is_preempted(truth):
        return min(1, limits.wanted - limits.missing * (one.reason == "Asked"))
    if one.reason == "EvictionNotice":
        # It uses none of ``maxUnavailable``, but other work that goes on beside it may.
        records = one.moments[0].disruption_records
        out = (records.get(name) for name in one.taken | one.moments[-1].drained)
        others = sum(bool(record and record.reason != one.reason) for record in out)
        limits = replace(limits, missing=min(limits.missing, others))
    excused = replace(one, taken=frozenset()).others(pool, partial(_not_waited_for, one.fleet))
    if one.reason in REPLACED:
        excused -= {name for name in excused if all(_is_substitute(at, name) for at in one.moments)}
    by_person = any(record.stays_drained for record in one.disruption_records)
    vms = one.moments[0].vms
    taken = {
        name for name in one.taken & vms.keys() if pool in (None, pool_of(one.fleet, vms[name]))
    }
    if one.reason not in REPLACED and not by_person:
        # As in I10, a pool that needs the room of another gets it early.
        is_shared = pool is None and len(one.fleet.pools) > 1
        least = limits.wanted - (truth.deleted_early(limits.wanted) if is_shared else 0)
        # Work on other VMs in the same pass is planned after the scale-in, with its own floor.
        start, missing = one.moments[0], max(1, limits.missing)
        worked_on = sum(_is_working(start.disruption_records.get(name)) for name in taken)
        by_people = sum(_is_taken_for_person(start, name) for name in taken)
        least -= max(min(worked_on, len(excused) + missing), min(worked_on + by_people, missing))
        # A substitute that is no longer needed is deleted rather than a VM that a person has stopped.
        return least - len(excused) * (tags.REPLACES in one.vm.tags)
    actions = (
        {record.action for record in one.disruption_records}
        if one.action is Action.DRAIN
        else {one.action}
    )
    storage = (mapping_in(part.template.document, "storageProfile") for part in one.fleet.pools)
    is_stateful = one.fleet.quorum or any(profile.get("dataDisks") for profile in storage)
    # A lock would keep a substitute for good, so VMs are restarted without one: docs/concepts/disruptions.md.
    is_locked = deletion_lock(one.fleet.ref.id, truth.world.region.world.own_locks) is not None
    is_alone = (is_stateful or is_locked) and one.fleet.update.max_unavailable is None
    has_substitute = actions == {Action.REPLACE} or (one.reason in SCHEDULED and not is_alone)
    if by_person or not has_substitute:
        return min(limits.wanted, max(1, limits.wanted - max(1, limits.missing)))
    # VMs that are missing for good use up ``maxUnavailable``.
    excused |= _waiting_for_its_surge(one) if actions == {Action.REPLACE} else set()
    for_good = len(excused) + _lacking_elsewhere(one, pool)
    least = limits.wanted - max(limits.missing, for_good + _early(truth, one))
    # A restart without a substitute in the same pass has a lower floor, whichever of the two requests is sent first.
    # So has one that is drained beside this VM, whose own drain has been checked already.
    is_drained = one.vm.name in one.moments[0].drained
    beside = one.others(pool, lambda at: at.drained) if is_drained else set()
    others = filter(None, map(one.moments[0].disruption_records.get, taken | beside))
    alone = {Reason.ASKED, Reason.OPERATION, Reason.MAINTENANCE} if is_alone else {Reason.ASKED}
    restarts = (record for record in others if record.action is not Action.REPLACE)
    if any(record.reason in alone for record in restarts):
        least = min(least, limits.wanted - 1)
    return max(least, min(1, limits.wanted - limits.missing))


def _not_waited_for(fleet: Fleet, moment: Moment) -> frozenset[str]:
    """Return the VMs whose absence lowers the floor: they are off or drained by a person, or they broke after a day or more.

    A younger one counts if it is protected and the spec has another template now: nothing replaces it, and no new VM is like it.
    Without repair, ``replace: Never`` keeps a VM with another image in the same way.
    """
    # With a followed image or after a rollback, the spec does not name the image of new VMs.
    is_rolled_back = any(found.state is State.ROLLED_BACK for found in moment.progress.values())
    is_named = not (fleet.update.image or is_rolled_back)
    keeps_images = fleet.update.replace is ReplacePolicy.NEVER and not fleet.repair and is_named
    kept = {
        name
        for name, vm in moment.vms.items()
        if fleet.update.rolling and (pool := pool_of(fleet, vm))
        if ((name in fleet.holds or vm.protected) and version_of(vm) != version_in(pool))
        or (keeps_images and version_of(vm).image != version_in(pool).image)
        or _is_left_by_rollback(fleet, pool, moment, vm)
    }
    return frozenset(
        name
        for name, vm in moment.vms.items()
        if (name in moment.disruption_records and moment.disruption_records[name].is_wanted_out)
        or vm.life.phase in {Phase.STOPPED, Phase.DEALLOCATED}
        or (name not in moment.serving and (name in kept or moment.at - vm.created_at > _DAY))
    )


def _is_left_by_rollback(fleet: Fleet, pool: Pool, moment: Moment, vm: InstanceRecord) -> bool:
    """Whether ``replace: Never`` keeps a degraded VM whose template was rolled back. Repair does not take it either."""
    progress = moment.rollout(pool)
    return (
        fleet.update.replace is ReplacePolicy.NEVER
        and bool(progress and progress.state is State.ROLLED_BACK)
        and version_of(vm) == version_in(pool)
        and vm.life.phase is Phase.DEGRADED
    )


def _is_taken_for_person(start: Moment, name: str) -> bool:
    """Whether a pass takes a VM that a person wants out of service. One that was out before is just missing."""
    record = start.disruption_records.get(name)
    is_asked = record is not None and record.reason is Reason.ASKED and not record.waits
    return is_asked and not _is_working(record) and name in start.serving


def _is_substitute(moment: Moment, name: str) -> bool:
    """Whether a VM exists in addition to the wanted ones, for a VM that is still to be replaced."""
    predecessor = moment.vms[name].tags.get(tags.REPLACES, "") if name in moment.vms else ""
    record = moment.disruption_records.get(predecessor)
    return bool(record and record.action is Action.REPLACE and record.reason in REPLACED)


def _waiting_for_its_surge(one: Disruption) -> set[str]:
    """Return the degraded, outdated VMs of the pool that can get no successor, because that of this VM serves and uses the last surge.

    They may work, so they are not deleted first. If this VM waited for them too, neither work would end.
    """
    limits, moment = limits_of(one.fleet, one.pool), one.moments[-1]
    own = {name: vm for name, vm in moment.members.items() if pool_of(one.fleet, vm) is one.pool}
    serving = (own[name] for name in own.keys() & moment.serving)
    successors = [vm for vm in serving if vm.tags.get(tags.REPLACES) == one.vm.name]
    is_proven = any(version_of(vm) == version_in(one.pool) for vm in successors)
    # ``maxSkew`` can tie the last VM of a pool to its zone, too. That is accepted only if the successor is up to date.
    has_promise = one.fleet.quorum or one.pool.spare_in_force
    in_zone = Counter(vm.zone for vm in own.values())
    if limits.missing or one.fleet.identity or not successors:
        return set()
    if len(own) < limits.wanted + limits.surge:
        return set()
    replaced = {vm.tags.get(tags.REPLACES) for vm in own.values()}
    return {
        name
        for name, vm in own.items()
        if vm.life.phase is Phase.DEGRADED and name not in moment.serving
        if name not in replaced and vm.zone != one.vm.zone
        if has_promise or (is_proven and in_zone[vm.zone] == 1)
        if one.fleet.update.rolling and version_of(vm) != version_in(one.pool)
    }


def _lacking_elsewhere(one: Disruption, pool: Pool | None) -> int:
    """For the fleet (None), count the VMs that other pools lack. They keep no VM whose own pool has a substitute and loses nothing by it.

    If that pool has the fleet's whole surge, the others also lack their VMs that do not serve, unless these are still being created:
    they can get no successor meanwhile.
    The VM that frees this surge can also be the substitute itself, if the one that it was created for serves.
    """
    own = one.others(one.pool, lambda at: at.serving)
    excused = one.others(one.pool, partial(_not_waited_for, one.fleet))
    if pool is not None or len(own | excused) < one.pool.replicas:
        return 0
    had = {name: vm for moment in one.moments for name, vm in moment.members.items()}
    # The pass that takes a VM out may first remove the tag of the substitute that stays in its place.
    seen = (vm for moment in one.moments for name, vm in moment.members.items() if name in own)
    limits = limits_of(one.fleet, None)
    has_whole_surge = not limits.missing and len(had) >= limits.wanted + limits.surge
    is_deleted = {record.action for record in one.disruption_records} == {Action.REPLACE}
    frees_surge = has_whole_surge and is_deleted and one.vm.tags.get(tags.REPLACES) in own
    if not (frees_surge or any(vm.tags.get(tags.REPLACES) in had for vm in seen)):
        return 0
    if has_whole_surge:
        had = {
            name: vm
            for name, vm in had.items()
            if all(name in at.serving or _is_being_created(at, name) for at in one.moments)
        }
    created = [vm for vm in had.values() if vm.life.phase is not Phase.CREATE_FAILED]
    return sum(
        max(0, other.replicas - sum(pool_of(one.fleet, vm) is other for vm in created))
        for other in one.fleet.pools
        if other is not one.pool
    )


def _is_being_created(moment: Moment, name: str) -> bool:
    vm = moment.members.get(name)
    return vm is not None and vm.life.phase in {Phase.CREATING, Phase.PROVISIONING_OS}


def _early(truth: DisruptionChecker, one: Disruption) -> int:
    """Return how many VMs may be deleted before they are replaced, because quota or a cap leaves no room for more."""
    fleet = one.fleet
    is_allowed = fleet.update.max_unavailable is None and fleet.quorum is None
    return truth.deleted_early(fleet.replicas) if is_allowed else 0


def one_victim_for_one_reason(truth: DisruptionChecker, one: Disruption) -> Iterator[str]:
    """I28: a VM is disrupted only after its disruption record was observed, for a reason that is true of it; a new VM replaces one."""
    if one.reason not in REPLACED:
        return
    if not any(not record.waits or record.drained_at for record in one.disruption_records):
        yield f"{one}: no observation of the pass showed its mark"
    if one.action is not Action.DRAIN and not _is_true(truth, one):
        yield f"{one}: this is not true of it"
    is_kept = {record.stays_drained for record in one.disruption_records} == {True}
    if is_kept and one.reason != "Asked" and one.action is not Action.DRAIN:
        yield f"{one}: a person has drained it"
    for pool in (one.pool, None) if one.action is Action.REPLACE else ():
        limits, left = limits_of(one.fleet, pool), one.others(pool, lambda m: frozenset(m.vms))
        left |= {name for name in one.taken & one.moments[-1].vms.keys() if _stays(truth, name)}
        early = _early(truth, one) + _lacking_elsewhere(one, pool)
        least = limits.wanted - max(limits.missing, early)
        if (
            one.was_healthy
            and len(left) < least
            and not any(m.drained_at for m in one.disruption_records)
        ):
            yield f"{one}: only {sorted(left)} are left of {limits.wanted}"


def successor_has_quota(truth: DisruptionChecker, one: Disruption) -> Iterator[str]:
    """I38: no VM that works is deleted for a size without quota. Its place would stay empty, or get the old size again."""
    world, rollouts = truth.world, [moment.rollout(one.pool) for moment in one.moments]
    is_rolling = all(found and found.state is State.ROLLING for found in rollouts)
    # Spot VMs have a quota of their own.
    lacks_quota = SCARCE_FAMILY in world.lasting.quotas and not world.options.traits.spot
    is_for_size = is_rolling and lacks_quota and version_in(one.pool).has_scarce_size
    if is_for_size and one.action is Action.REPLACE and one.reason == "Drifted" and one.was_healthy:
        others = one.others(one.pool, lambda moment: frozenset(moment.vms))
        # A VM that this pass only restarts keeps its place.
        own = replace(one, taken=frozenset()).others(one.pool, lambda moment: frozenset(moment.vms))
        others |= {name for name in own & one.moments[-1].vms.keys() if _stays(truth, name)}
        if len(others) < one.pool.replicas:
            yield f"{one}: its successor has no quota, and only {sorted(others)} are left"


def _stays(truth: DisruptionChecker, name: str) -> bool:
    return name not in truth.deletions_requested


def _is_true(truth: DisruptionChecker, one: Disruption) -> bool:
    vm, fleet = one.vm, one.fleet
    match one.reason:
        case "Asked":
            is_given_up = one.action is Action.REPLACE and is_in_lost_zone(fleet, vm)
            return is_given_up or (vm.name, one.action) in truth.asked
        case "Unhealthy" | "Failed":
            return vm.name in truth.seen_unhealthy
        case "Expired":
            days = fleet.update.expire_after_days
            return days is not None and truth.world.now - vm.created_at >= 0.8 * days * _DAY
        case "Misplaced" | "SpotReturn":
            is_possible = one.reason == "Misplaced" or vm.priority is not Priority.SPOT
            return fleet.rebalance is not None and is_possible
        case "Drifted":
            rollouts = filter(None, (moment.rollout(one.pool) for moment in one.moments))
            return (
                is_being_updated(vm)
                # A VM that has joined from another pool may differ only in its size, or in its operating system.
                or vm.size not in {size.name for size in one.pool.sizes}
                or image_in(vm.document)[0] != image_in(one.pool.template.document)[0]
                # A rollback may begin in the pass that deletes a VM which has failed.
                or (vm.name in truth.seen_unhealthy and not one.was_healthy)
                or any(
                    version_of(m.vms.get(vm.name, vm)) != version_in(one.pool) for m in one.moments
                )
                or any(found.state is State.ROLLED_BACK or found.oldest for found in rollouts)
            )
    has_notice = any(name == vm.name for name, _ in truth.world.notices.sent)
    return has_notice or one.reason != "EvictionNotice"


def _in_progress(truth: DisruptionChecker, one: Disruption) -> list[InstanceRecord]:
    """Return the other VMs that were serving and are out of service for work that counts against the budget."""
    found = []
    passes_jobs = one.is_preempted(truth) and one.fleet.scale_in.idle_metric
    for name, vm in one.moments[-1].vms.items():
        record = one.moments[0].disruption_records.get(name)
        # An eviction does not wait for the last job of another VM: docs/reference/spot-notices.md.
        if passes_jobs and record and record.acted_at is None and record.reason != "EvictionNotice":
            continue
        # A person's drain holds up no other work, also not in the pass after it is cancelled beside their replacement.
        is_replaced = record and record.reason == "Asked" and record.action is Action.REPLACE
        is_cancelled = record and (name, record.drained_at) in truth.cancelled_drains
        if is_replaced and is_cancelled and name not in one.taken:
            continue
        is_out = name in one.taken or all(
            name in moment.drained or truth.is_operated(moment.vms.get(name, vm))
            for moment in one.moments
        )
        is_working = all(
            _is_working(moment.disruption_records.get(name))
            and (name in moment.proven or truth.is_operated(moment.vms.get(name, vm)))
            for moment in one.moments
        )
        # An eviction does not wait for a drain that has begun, nor does it undo one.
        began_later = truth.drains_begun.get(name, 0) > truth.drains_begun.get(one.vm.name, inf)
        if began_later and (name, NoticeType.PREEMPT) in truth.world.notices.sent:
            continue
        if name != one.vm.name and name in truth.disrupted and is_out and is_working:
            found.append(vm)
    return found


def _being_updated(truth: DisruptionChecker, one: Disruption) -> set[str]:
    """Return the other VMs whose change in place goes on: Azure is working on it, or this pass has sent one of its requests."""
    return {
        name
        for name, vm in one.moments[-1].vms.items()
        if name != one.vm.name and is_being_updated(vm)
        if vm.life.due is not None or truth.updated_at.get(name, -inf) >= one.moments[0].at
        if all(_is_updating(moment.disruption_records.get(name)) for moment in one.moments)
    }


def _is_updating(record: DisruptionRecord | None) -> bool:
    """A change in place is given up when the VM is marked for something else."""
    return record is not None and record.action is Action.UPDATE and _is_working(record)


def _is_working(record: DisruptionRecord | None) -> bool:
    if (
        record is None
        or record.waits
        or record.restoring
        or record.is_by_person
        or record.stays_drained
    ):
        return False
    return record.reason not in {Reason.SCALE_IN, Reason.DRAIN_ENDED}


def _begins(one: Disruption) -> bool:
    """Whether the request takes a serving VM out of service or changes it, for work that counts against the budget."""
    is_serving = all(one.vm.name in moment.serving for moment in one.moments)
    is_work = one.reason in REPLACED and all(map(_is_working, one.disruption_records))
    return is_work and one.was_healthy and is_serving


def _is_restarted(truth: DisruptionChecker, one: Disruption, vm: InstanceRecord) -> bool:
    """Whether a VM is out of service only by a drain that the spec has lost. The floor counts it as missing."""
    record = one.moments[0].disruption_records.get(vm.name)
    is_busy = vm.name in one.taken or any(
        truth.is_operated(moment.vms.get(vm.name, vm)) for moment in one.moments
    )
    return bool(not one.fleet.drain and record and record.acted_at and not is_busy)


def budget_is_kept(truth: DisruptionChecker, one: Disruption) -> Iterator[str]:
    """I29: at most ``maxSurge`` plus ``maxUnavailable`` VMs are disrupted at a time, for all reasons together."""
    updated = _being_updated(truth, one) - truth.updated_while_down
    out = {vm.name for vm in _in_progress(truth, one) if not _is_restarted(truth, one, vm)}
    others = sorted(out | updated)
    # A change that began while its VM was down has a place of its own until it is complete.
    is_continued = one.action is Action.UPDATE and is_being_updated(one.vm)
    if not (others and _begins(one)) or (is_continued and one.vm.name in truth.updated_while_down):
        return
    # A drain or a change in place that began under an earlier spec is completed.
    has_begun = any(record.drained_at or record.acted_at for record in one.disruption_records)
    has_begun |= is_being_updated(one.vm)
    takes_passes = one.fleet.drain or one.action is Action.UPDATE
    specs = truth.world.specs_of(one.fleet.ref) if takes_passes and has_begun else [one.fleet]
    specs = [truth.world.repository.known[spec.spec_digest] for spec in specs]
    # So is a change in place that began under a higher count of the autoscaler or of an override.
    before = truth.before_update.get(one.vm.name) if is_being_updated(one.vm) else None
    moments = [before, *one.moments] if before else one.moments
    limits = [limits_of(with_most_vms(spec, moments), None) for spec in specs]
    budget = 1 if one.fleet.quorum else max(found.surge + found.missing for found in limits)
    if len(others) >= budget:
        yield f"{one}: {others} are disrupted, and the budget is {budget}"


def one_zone_at_a_time(truth: DisruptionChecker, one: Disruption) -> Iterator[str]:
    """I11: no serving VM is taken out of service while one in another zone is, unless Azure is about to evict it."""
    is_lost = one.action is Action.DRAIN and one.is_preempted(truth)
    is_judged = _begins(one) and one.action is not Action.UPDATE and not is_lost
    others = _in_progress(truth, one) if is_judged else []
    elsewhere = [vm.name for vm in others if domain_of(vm) != domain_of(one.vm)]
    if elsewhere and one.vm.name in truth.disrupted:
        yield f"{one}: {elsewhere} in another zone are out of service"


def drained_first(truth: DisruptionChecker, one: Disruption) -> Iterator[str]:
    """I30: with ``drain``, a healthy VM is deleted or restarted only without traffic, after its hooks or its timeout.

    With ``onFailure: Continue`` the timeout is enough if Azure has refused to read or change the backend pool.
    """
    drain, name = one.fleet.drain, one.vm.name
    if not (drain and one.was_healthy) or one.action in {Action.DRAIN, Action.UPDATE, Action.START}:
        return
    waited = truth.world.now - truth.drains_begun.get(name, truth.world.now)
    is_over = waited >= 60 * drain.timeout_minutes
    is_down = any(moment.vms[name].down_in for moment in one.moments)
    # A VM that is adopted, or from a truncated spec, is behind no load balancer: it has no connections to stop or to wait for.
    is_unbalanced = not pools_of(truth.world.region.world, one.vm)
    is_down |= is_unbalanced
    is_over |= is_unbalanced and not drain.hooks
    may_skip = truth.world.pool_was_refused and (bool(drain.hooks) or (is_over and not drain.waits))
    answers = truth.world.hooks.drained.get(name, {})
    # Once a deallocation is recorded, the drain is over, and any process may repeat the request.
    is_repeated = all("-" in moment.roles.get(name, "") for moment in one.moments)
    is_done = any(answers.values()) if is_repeated else answers.get(PROCESS.get())
    # The drain of an unhealthy VM waits for no answer, and the hook may hide that it has recovered since.
    is_done = is_done or (
        PROCESS.get() in answers and truth.world.hooks.prolongs_failed_probe(name)
    )
    # If Cancel fails after a restart, the probe counts again: docs/concepts/disruptions.md. The earlier drain is still in effect.
    is_done = is_done or truth.world.hooks.has_left_closed(name)
    if not (is_down or may_skip):
        yield f"{one}: it still gets new connections"
    elif not drain.hooks and not is_over:
        yield f"{one}: its connections had {waited:.0f} s to end"
    elif drain.hooks and not is_done and (drain.waits or not is_over):
        yield f"{one}: its hook is not done after {waited:.0f} s"


def stopped_vms_are_left_alone(truth: DisruptionChecker, one: Disruption) -> Iterator[str]:
    """I33: a VM that a person has stopped is not started, changed or replaced, unless a person asks for it or Azure evicts it."""
    is_known = truth.stopped.get(one.vm.name, float("inf")) < one.moments[0].at
    is_off = one.vm.life.phase in _OFF
    if is_known and is_off and one.reason not in {"Asked", "ScaleIn", "PoolRemoved", "Evicted"}:
        yield f"{one}: a person has stopped it"


def begins_in_window(truth: DisruptionChecker, one: Disruption) -> Iterator[str]:
    """I34: a healthy VM is drained, restarted, changed or deleted only in a window, except by a rollback or a command."""
    is_closed = all(truth.world.options.is_closed(moment.at) for moment in one.moments)
    if not (one.fleet.update.windows and is_closed and one.was_healthy and one.reason in SCHEDULED):
        return
    rollouts = filter(None, (moment.rollout(one.pool) for moment in one.moments))
    is_rollback = one.reason == "Drifted" and any(r.state is State.ROLLED_BACK for r in rollouts)
    if not is_rollback and not any(
        record.drained_at or record.acted_at for record in one.disruption_records
    ):
        yield f"{one}: the windows are closed"


CHECKS = (
    ("I33", stopped_vms_are_left_alone),
    ("I28", one_victim_for_one_reason),
    ("I27", floor_is_kept),
    ("I38", successor_has_quota),
    ("I29", budget_is_kept),
    ("I11", one_zone_at_a_time),
    ("I30", drained_first),
    ("I34", begins_in_window),
    ("I40", features.jobs_are_not_ended),
    ("I10", features.highest_slots_are_emptied),
    ("I4", features.kept_vms_stay),
    ("I28", features.adopted_vms_stay),
    ("I28", features.replacements_are_allowed),
    ("I14", features.protected_vms_stay),
)
