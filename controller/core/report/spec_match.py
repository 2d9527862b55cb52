"""Whether a fleet matches its spec: the wanted number of VMs is ready, made as the spec wants, and nothing needs manual action.

Commands, conditions, metrics and the status page all use this definition, and name what is missing.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.core.members.serving import member_serves
from controller.core.model.existing_set import as_it_exists, unchangeable
from controller.core.model.phase import (
    LEAVING,
    Answer,
    Phase,
    classify,
    is_being_stopped,
    serves,
)
from controller.core.model.pools import assign_pools
from controller.core.model.steps import Prevented, Sweep
from controller.core.report import rollout_notes
from controller.core.report.phrases import counted, some
from controller.spec.values import DeletionPolicy
from providers.base import PowerState

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping
    from datetime import datetime

    from controller.core.model.observed import Member, Observed
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet, Pool

NOT_AS_DESIRED = "NotAsDesired"
OUTDATED = "Outdated"
CANNOT_BE_CHANGED = "CannotBeChanged"
APPROVAL_NEEDED = "ApprovalNeeded"

_NEEDS_PERSON = {
    Phase.STOPPED: ("InstancesStopped", "is stopped", "are stopped"),
    Phase.FAILED: ("InstancesFailed", "has failed", "have failed"),
    Phase.DEGRADED: (
        "InstancesFailed",
        "has a failed operation or extension",
        "have a failed operation or extension",
    ),
}
"""Phases that Evenkeel does not end, because a VM may hold data: their reason, and the words for one VM and for several."""

INSTANCES_NEED_PERSON = frozenset(reason for reason, *_ in _NEEDS_PERSON.values())


@dataclass(frozen=True, slots=True)
class Mismatch:
    """One reason why a fleet does not match its spec.

    ``message`` names what is missing; it is empty if the number of running VMs says it all. ``lasting``: only a person can
    end it. ``unknown``: the fleet may match, but Azure does not show it.
    """

    reason: str
    message: str = ""
    lasting: bool = False
    unknown: bool = False


@dataclass(frozen=True, slots=True)
class Running:
    """The VMs that certainly serve, and those of which it is unknown because Azure shows no power state.

    ``pools`` has the pool of each managed VM by its name. VMs of a removed pool have none.
    """

    certain: tuple[Member, ...]
    without_power_state: tuple[Member, ...]
    pools: Mapping[str, Pool]

    @property
    def by_pool(self) -> Counter[str]:
        """The number of both by pool. VMs of one pool cannot replace those of another."""
        members = (*self.certain, *self.without_power_state)
        return Counter(self.pools[one.name].name for one in members if one.name in self.pools)


def running_vms(fleet: Fleet, observed: Observed) -> Running:
    """Find the managed VMs that run."""
    now = observed.observed_at
    pools = assign_pools(fleet, observed.owned, now)
    certain: list[Member] = []
    without_power_state: list[Member] = []
    for member in observed.owned:
        pool = pools.get(member.name)
        answer = member_serves(pool, member, now) if pool else serves(member.instance, now)
        if answer is Answer.YES:
            certain.append(member)
        elif member.instance.power_state is PowerState.UNKNOWN and (
            classify(member.instance, now) is Phase.RUNNING
        ):
            without_power_state.append(member)
    return Running(tuple(certain), tuple(without_power_state), pools)


def find_mismatches(fleet: Fleet, observed: Observed, plan: Plan) -> tuple[Mismatch, ...]:
    """Return why a fleet does not match its spec, the most important reason first; empty if it matches.

    A released fleet always matches.
    """
    if is_released(fleet):
        return ()
    existing = as_it_exists(fleet, observed.scale_set)
    running = running_vms(existing, observed)
    found = (
        *_numbers(existing, observed, running, plan),
        *_needing_person(observed, plan),
        *_unhealthy(observed, plan),
        *_fixed(fleet, observed),
        *_outdated(fleet, observed, plan),
        *_outside(existing, observed),
        *_without_power_state(running),
    )
    return (*found, *_blocked(plan, is_explained=bool(found)))


def is_released(fleet: Fleet) -> bool:
    """Whether the spec releases the fleet: its VMs are kept and no longer managed."""
    return fleet.absent and fleet.deletion_policy is DeletionPolicy.RETAIN


def tag_differences(fleet: Fleet, observed: Observed) -> dict[str, tuple[str, ...]]:
    """Return the VMs whose tags differ from ``spec.tags``, by the name of the tag.

    Adopted VMs keep their own. Those of VMs that are being deleted or replaced do not matter.
    """
    found: dict[str, list[str]] = {}
    for member in observed.owned:
        if member.adopted or classify(member.instance, observed.observed_at) in LEAVING:
            continue
        present = {name.lower(): value for name, value in member.instance.tags.items()}
        for name, value in fleet.tags.items():
            if present.get(name.lower()) != value:
                found.setdefault(name, []).append(member.name)
    return {name: tuple(vms) for name, vms in found.items()}


def needing_person(observed: Observed, plan: Plan) -> dict[Phase, tuple[str, ...]]:
    """Return the stopped and failed VMs that only a person can bring back, by phase.

    VMs that are replaced or deleted need no manual action.
    """
    if not plan.desired:
        return {}
    now: datetime = observed.observed_at
    leaving = {*plan.remains, *plan.victims}
    found: dict[Phase, list[str]] = {}
    for member in observed.owned:
        phase = classify(member.instance, now)
        is_kept = member.name not in leaving and not is_being_stopped(member.instance)
        if phase in _NEEDS_PERSON and is_kept:
            found.setdefault(phase, []).append(member.name)
    return {phase: tuple(names) for phase, names in found.items()}


def _numbers(fleet: Fleet, observed: Observed, running: Running, plan: Plan) -> Iterator[Mismatch]:
    by_pool = running.by_pool
    short = [pool for pool in fleet.pools if by_pool[pool.name] < pool.replicas]
    if (plan.desired and short) or plan.observed != plan.desired:
        lasting = fleet.suspended or _needs_only_persons(observed, running, plan)
        lasting = lasting or not will_change(plan)
        words = ["the fleet is suspended"] if fleet.suspended else []
        if short and len(fleet.pools) > 1:
            # The fleet's numbers can be right while one pool has too many VMs and another too few.
            pools = [f"pool {one.name}: {by_pool[one.name]} of {one.replicas}" for one in short]
            words.append(some(pools))
        words += filter(None, ["" if fleet.suspended else rollout_notes.describe_all(plan)])
        yield Mismatch(NOT_AS_DESIRED, "; ".join(words), lasting)
    elif is_changing(plan):
        rollout = rollout_notes.describe_all(plan) or "changes are planned or in progress"
        continues = will_change(plan)
        yield Mismatch(NOT_AS_DESIRED if continues else OUTDATED, rollout, lasting=not continues)


def is_changing(plan: Plan) -> bool:
    """Whether changes are planned or in progress. The cleanup of orphaned resources does not count."""
    steps = any(not isinstance(one, Sweep) for one in plan.steps)
    is_replacing = plan.replacing or plan.to_replace or plan.leaving is not None or plan.rolling
    in_progress = plan.creating or plan.deleting or plan.installing or plan.scale_set_deleting
    return bool(steps or is_replacing or in_progress)


def will_change(plan: Plan) -> bool:
    """Whether changes continue without a person. A rollout can be paused, or new VMs do not serve."""
    rollouts = [one for one in plan.rollouts if rollout_notes.describe(one)]
    if not (rollouts or plan.broken_successors):
        return True
    if not all(one.held or one.stuck for one in rollouts):
        return True
    # A paused rollout completes the replacements that have begun. One that is stuck does not.
    if plan.broken_successors or any(one.stuck for one in rollouts):
        plan = replace(plan, replacing=(), to_replace=())
    return is_changing(replace(plan, rolling=()))


def _needs_only_persons(observed: Observed, running: Running, plan: Plan) -> bool:
    """Whether all VMs exist, and only a person can bring back those that do not run."""
    stopped = sum(len(names) for names in needing_person(observed, plan).values())
    present = len(running.certain) + len(running.without_power_state) + stopped
    return plan.observed == plan.desired <= present


def _needing_person(observed: Observed, plan: Plan) -> Iterator[Mismatch]:
    for phase, names in needing_person(observed, plan).items():
        reason, for_one, for_several = _NEEDS_PERSON[phase]
        words = for_one if len(names) == 1 else for_several
        yield Mismatch(reason, f"{some(names)} {words}", lasting=True)


def _unhealthy(observed: Observed, plan: Plan) -> Iterator[Mismatch]:
    """Unhealthy VMs that are kept. They may recover without a person."""
    names = [
        one.name
        for one in observed.owned
        if classify(one.instance, observed.observed_at) is Phase.UNHEALTHY
        and one.name not in plan.victims
    ]
    if plan.desired and names:
        words = f"{some(names)} {'is' if len(names) == 1 else 'are'} unhealthy"
        yield Mismatch("InstancesUnhealthy", words)


def _fixed(fleet: Fleet, observed: Observed) -> Iterator[Mismatch]:
    for sentence in unchangeable(fleet, observed.scale_set):
        yield Mismatch(CANNOT_BE_CHANGED, sentence, lasting=True)


def _outdated(fleet: Fleet, observed: Observed, plan: Plan) -> Iterator[Mismatch]:
    # The VMs that a rollout replaces are part of its own message.
    older = [one.instance for one in plan.drift if one.instance not in plan.rolling]
    if older:
        verb = "differs" if len(older) == 1 else "differ"
        yield Mismatch(OUTDATED, f"{some(older)} {verb} from the template", lasting=True)
    for name, vms in tag_differences(fleet, observed).items():
        verb = "has" if len(vms) == 1 else "have"
        yield Mismatch(OUTDATED, f"{some(vms)} {verb} another tag {name}", lasting=True)


def _outside(fleet: Fleet, observed: Observed) -> Iterator[Mismatch]:
    """VMs in zones that were removed from the spec. Evenkeel moves no VM, but a scale-in deletes these first."""
    found: dict[str, list[str]] = {}
    for member in observed.owned:
        zone, zones = member.instance.zone, fleet.placement.zones
        is_staying = classify(member.instance, observed.observed_at) not in LEAVING
        if zone and zones and zone not in zones and is_staying and not member.adopted:
            found.setdefault(zone, []).append(member.name)
    for zone, names in sorted(found.items()):
        verb = "is" if len(names) == 1 else "are"
        words = f"{some(names)} {verb} in zone {zone}, which is not in spec.placement.zones"
        yield Mismatch(OUTDATED, words, lasting=True)


def _without_power_state(running: Running) -> Iterator[Mismatch]:
    count = len(running.without_power_state)
    if count:
        words = f"Azure shows no power state for {counted(count, 'VM')}"
        yield Mismatch(Prevented.POWER_UNKNOWN.value, words, unknown=True)


def _blocked(plan: Plan, *, is_explained: bool) -> Iterator[Mismatch]:
    """Changes that are blocked or wait for approval. Their own conditions have the details."""
    if plan.awaits_approval:
        yield Mismatch(APPROVAL_NEEDED, "waiting for approval", lasting=True)
    if plan.obstacles:
        first, count = plan.obstacles[0], len(plan.obstacles)
        words = "" if is_explained else f"{counted(count, 'change')} blocked"
        yield Mismatch(
            first.reason.value, words, lasting=all(one.until is None for one in plan.obstacles)
        )
