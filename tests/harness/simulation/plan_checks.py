"""Checks of each plan against the observation that it was made from.

They are simple and share no code with the planner except the parsing of phases and serial numbers.
``tests/harness/invariants.py`` has more checks, which are too slow for every pass of every run.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.disruption.disruption_records import key_of, read_records, records_by_name
from controller.core.disruption.pace import read_pace
from controller.core.disruption.quarantine_record import read_entries
from controller.core.model.availability import NOT_SERVING, Phase, classify
from controller.core.model.disruptions import Stage
from controller.core.model.reasons import Prevented, Reason
from controller.core.model.serials import serial_of
from controller.core.model.steps import Delete, DeleteSet, Tag
from controller.core.model.tags import OWNER, POOL, REPLACES
from controller.core.placement.vacated import read_vacated
from controller.core.rollout.progress import read_progress
from controller.core.scaling.victim_reasons import UNANSWERED
from controller.spec.values import Action
from providers.base import Health, LockLevel, PowerState, ProvisioningState
from tests.harness.simulation.moments import domain_of
from tests.harness.simulation.spec_traits import Traits

if TYPE_CHECKING:
    from controller.core.model.observed import Member, Observed
    from controller.core.model.steps import Plan
    from controller.engine.pass_report import PassReport
    from controller.spec.values import Fleet

Check = Callable[["Observed", "Plan"], Iterator[str]]

_CAP_PERCENT = 10


def violations(
    report: PassReport,
    scale_set: str,
    traits: Traits,
    fleet: Fleet | None,
) -> list[tuple[str, str]]:
    """Return the invariants that the plan of a report violates, with a description.

    ``scale_set`` is the ARM id of the scale set, ``traits`` are those of its spec, ``fleet`` is the spec if it is
    known.
    """
    plan, observed = report.plan, report.observed
    if plan is None or observed is None or not plan.steps:
        return []
    found = [
        ("I14", words) for words in no_creation_under_read_only_lock(observed, plan, scale_set)
    ]
    lifted = fleet.limits.overrides if fleet else ()
    if not any(one.guard == "maxDelete" and one.until > observed.observed_at for one in lifted):
        excess = inferred_deletions_are_limited(observed, plan, traits.max_delete)
        found += [("I9", words) for words in excess]
    if traits.quorum:
        found += [("I10", words) for words in quorum_is_kept(observed, plan, traits, fleet)]
    found += [(invariant, words) for invariant, check in CHECKS for words in check(observed, plan)]
    listed = _all_open_serials_listed(observed)
    for seen, part in () if _has_own_order(traits) else _pools(observed, plan, traits, fleet):
        if not listed:
            found += [("I10", words) for words in running_stay_during_scale_out(seen, part)]
        if report.memory.unanswered_deletes:
            # VMs whose deletion may still arrive are deleted first, whatever their state and zone.
            continue
        if not _spread_decides(seen, part, traits):
            found += [("I10", words) for words in not_running_deleted_first(seen, part, fleet)]
        if (
            not report.memory.unavailable
            and not report.memory.half_open
            and traits.is_plainly_spread
            and not (fleet and fleet.placement.excluded)
            and not (fleet and part.victims and _is_any_protected(seen, fleet))
            and not _records_decide(seen, part)
            and not _all_serving_are_needed(seen, part, traits)
        ):
            crowded = _crowded_zones(observed, plan, part, fleet) if fleet else set()
            found += [("spread", words) for words in spread_is_even(seen, part, crowded)]
    return [(invariant, f"{plan.fleet}: {words}") for invariant, words in found]


def _has_own_order(traits: Traits) -> bool:
    """Whether a feature chooses the VMs of a scale-in or their zones, or the plan does not say what each pool wants."""
    chooses = traits.slots or traits.workers or traits.warm or traits.keeps_disks
    has_own_count = (
        traits.autoscale or traits.overrides or traits.migration or traits.cost is not None
    )
    return bool(chooses or traits.zone_substitutes or (has_own_count and traits.pools))


def _spread_decides(observed: Observed, plan: Plan, traits: Traits) -> bool:
    """Whether ``SpreadFirst`` may choose a VM that runs: as many as are wanted run without it."""
    staying = (vm for vm in observed.owned if vm.name not in plan.victims)
    running = {vm.name: vm for vm in staying if _phase(observed, vm) is Phase.RUNNING}
    # A replaced VM and its successor count once.
    places = sum(vm.instance.tags.get(REPLACES) not in running for vm in running.values())
    return (traits.victim_order or {}).get("order") == "SpreadFirst" and places >= plan.desired


def _records_decide(observed: Observed, plan: Plan) -> bool:
    """Whether other disruption records than those of VMs with a substitute affect the spread, or a substitute is deleted."""
    if (
        plan.replacing
        and len(plan.replacing) > len(observed.owned) + len(plan.creates) - plan.desired
    ):
        return True
    marked = (one for one in plan.disruptions if one.stage is not Stage.PENDING)
    return any(
        one.instance not in plan.replacing or one.action is not Action.REPLACE for one in marked
    ) or any(_is_substitute(observed, plan, one) for one in _victims(observed, plan))


def _is_substitute(observed: Observed, plan: Plan, member: Member) -> bool:
    """Whether a scale-in deletes a VM first: its original has stayed, or an earlier successor has and such VMs are the whole surplus."""
    originals = {vm.name: vm.instance.tags.get(REPLACES) for vm in observed.owned}
    if originals.get(member.name) in originals:
        return True
    places = _places(observed, plan)
    is_second = any(
        name < member.name and place == places.get(member.name) for name, place in places.items()
    )
    return is_second and not _is_shrinking(places, plan)


def _places(observed: Observed, plan: Plan) -> dict[str, str]:
    """Return the place of each VM that counts: the name of the VM that it was created for, or else its own."""
    return {
        vm.name: vm.instance.tags.get(REPLACES) or vm.name
        for vm in observed.owned
        if _phase(observed, vm) is not Phase.DELETING and vm.name not in plan.replacing
    }


def _is_shrinking(places: dict[str, str], plan: Plan) -> bool:
    """Whether there are more places than are wanted. A successor that counts has no further place for its own substitute."""
    successors = {name for name, place in places.items() if place != name}
    return len(set(places.values()) - successors) > plan.desired


def _all_serving_are_needed(observed: Observed, plan: Plan, traits: Traits) -> bool:
    """Whether a scale-in has to keep every VM that serves, which comes before an even spread."""

    def serves(one: Member) -> bool:
        states = [extension.state for extension in one.instance.extensions or ()]
        is_set_up = (
            not (traits.extension or traits.health)
            or one.adopted
            or ProvisioningState.SUCCEEDED in states
        )
        is_on = one.instance.power_state is PowerState.RUNNING
        return is_on and is_set_up and _phase(observed, one) is Phase.RUNNING

    serving, lost = {one.name for one in observed.owned if serves(one)}, _scale_in_victims(plan)
    return bool(lost) and not lost & serving and 0 < len(serving) <= plan.desired


def _adopted_by(plan: Plan) -> dict[str, str]:
    """Return the pool of each VM that a plan adopts."""
    tagged = (step for step in plan.steps if isinstance(step, Tag) and step.tags.get(OWNER))
    return {
        step.instance: step.tags.get(POOL) or "" for step in tagged if step.reason is Reason.ADOPT
    }


def _pools(
    observed: Observed, plan: Plan, traits: Traits, fleet: Fleet | None
) -> Iterator[tuple[Observed, Plan]]:
    """Return the observation and the plan of each pool."""
    if not traits.pools:
        yield observed, plan
        return
    wanted = {} if fleet is None else {pool.name: pool.replicas for pool in fleet.pools}
    joining = _adopted_by(plan)
    for name in sorted({one.pool or "" for one in observed.owned} | {c.pool for c in plan.creates}):
        members = tuple(
            one for one in observed.members if joining.get(one.name, one.pool or "") == name
        )
        own = {one.name for one in members}
        steps = tuple(
            step
            for step in plan.steps
            if getattr(step, "pool", name) == name
            and not (isinstance(step, Delete) and own.isdisjoint(v.instance for v in step.victims))
        )
        yield (
            replace(observed, members=members),
            replace(plan, steps=steps, desired=wanted.get(name, 0)),
        )


def quorum_is_kept(
    observed: Observed, plan: Plan, traits: Traits, fleet: Fleet | None
) -> Iterator[str]:
    """I10: a scale-in leaves a majority of healthy voters, and does not start while a voter joins or leaves."""
    lost, gone = _scale_in_victims(plan), set(plan.victims)
    if not lost:
        return
    phases = {one.name: _phase(observed, one) for one in observed.owned}
    # In a zone that is given up, a VM without a power state counts as off: docs/concepts/stateful.md.
    phases |= {
        vm.name: Phase.STOPPED
        for vm in observed.owned
        if fleet and vm.instance.zone in fleet.lost_zones
        if phases[vm.name] is Phase.RUNNING and vm.instance.power_state is PowerState.UNKNOWN
    }
    if plan.held:
        # An approval leads to a new plan, so this scale-in is never sent together with the replacement of a voter.
        gone = {one for one in gone if one in lost or phases[one] is not Phase.RUNNING}
    moving = [one for one, phase in phases.items() if phase in {Phase.CREATING, Phase.DELETING}]
    # A VM whose creation failed has never voted, and for an evicted one its replacement votes.
    silent = {Phase.FAILED_CREATE, Phase.EVICTED}
    none = {*gone, *moving, *(one for one, phase in phases.items() if phase in silent)}
    left = [phase for one, phase in phases.items() if one not in none]
    if moving:
        yield f"{sorted(lost)} are deleted while {moving[0]} joins or leaves"
    # The deletion of a VM that does not serve costs no vote.
    is_vote_lost = any(phases[one] not in NOT_SERVING for one in lost)
    is_majority = left.count(Phase.RUNNING) * 2 > len(left)
    # The last voters of a spec without replicas cannot be confirmed by the hook.
    needs_majority = plan.desired or (left and not traits.admit)
    if is_vote_lost and not is_majority and needs_majority:
        yield f"{sorted(lost)} are deleted: {left.count(Phase.RUNNING)} of {len(left)} voters are left healthy"


def no_creation_under_read_only_lock(
    observed: Observed, plan: Plan, scale_set: str
) -> Iterator[str]:
    """I14: no VM is created while the observation shows a ReadOnly lock on the scale set."""
    whole = _parts(scale_set)
    scopes = [_parts(one.scope) for one in observed.locks or () if one.level is LockLevel.READ_ONLY]
    if plan.creates and any(whole[: len(scope)] == scope for scope in scopes):
        yield f"{len(plan.creates)} are created under a ReadOnly lock"


def held_vms_stay(observed: Observed, plan: Plan) -> Iterator[str]:
    """I4: no VM is deleted during a hold."""
    for member in _victims(observed, plan):
        hold = member.hold
        if hold and (hold.until is None or hold.until > observed.observed_at):
            yield f"{member.name} is deleted and is held by {hold.owner}"


def running_stay_during_scale_out(observed: Observed, plan: Plan) -> Iterator[str]:
    """I10: during a scale-out in which not all VMs are listed yet, a scale-in leaves enough running VMs."""
    serials = observed.serials
    if serials is None or not _scale_in_victims(plan):
        return
    members = (*observed.owned, *(vm for vm in observed.members if vm.name in _adopted_by(plan)))
    running = {one.name for one in members if _phase(observed, one) is Phase.RUNNING}
    creating = [
        one.name
        for one in observed.owned
        if _phase(observed, one) is Phase.CREATING
        and serials.floor <= (serial_of(one.name) or 0) < serials.next
    ]
    lost = running & _scale_in_victims(plan)
    left = len(running - set(plan.victims))
    if creating and lost and left < plan.desired:
        yield f"{sorted(lost)} are deleted while {creating[0]} is being created: {left} run, {plan.desired} are wanted"


def _all_open_serials_listed(observed: Observed) -> bool:
    """Whether the list shows a VM for every pending serial number, in any pool."""
    serials = observed.serials
    listed = {serial_of(one.name) for one in observed.members if one.listed}
    return serials is None or listed.issuperset(range(serials.floor, serials.next))


def not_running_deleted_first(observed: Observed, plan: Plan, fleet: Fleet | None) -> Iterator[str]:
    """I10: a scale-in deletes VMs that do not run before VMs that run.

    If substitutes are the whole surplus, no lower count allows that. Then these go, or VMs of excluded zones in their place.
    """
    excluded = fleet.placement.excluded if fleet else frozenset()
    places = _places(observed, plan)
    in_place, is_shrinking = Counter(places.values()), _is_shrinking(places, plan)
    given_up = {
        vm.name
        for vm in observed.owned
        if vm.instance.zone in excluded and not vm.adopted and in_place[vm.name] <= 1
    }
    gone, scaled = set(plan.victims), _scale_in_victims(plan)
    serving = [
        one.name
        for one in observed.owned
        if one.name in scaled and _phase(observed, one) is Phase.RUNNING
        if not _is_substitute(observed, plan, one)
        if is_shrinking or one.name not in given_up
    ]
    holds = fleet.holds.items() if fleet else ()
    kept = {
        *(one.instance for one in plan.blocked),
        *plan.replacing,
        *(name for name, hold in holds if hold.until is None or hold.until > observed.observed_at),
    }
    # A failed VM that goes into quarantine leaves its pool with this plan, too.
    entries = read_entries(observed, dict(plan.records))
    quarantined = {key for key, entry in entries.items() if entry.has_failed}
    gone |= {one.name for one in observed.owned if key_of(one) in quarantined}
    # Another VM has the place of one that is marked for a replacement or an operation. It counts again when that work has ended.
    kept |= {
        one.instance
        for one in plan.disruptions
        if one.stage not in {Stage.PENDING, Stage.RESTING}
        if one.action is Action.REPLACE or one.reason in {Reason.OPERATION, Reason.MAINTENANCE}
    }
    # A scale-in that waits for approval is only shown, and leaves drained VMs to their work: docs/concepts/reliability.md.
    records = records_by_name(observed)
    kept |= {name for name, record in records.items() if plan.held and record.has_no_traffic}
    kept |= _closed_and_needed(observed, plan, serving)
    idle = [
        one.name
        for one in observed.owned
        if one.name not in gone | kept
        and _phase(observed, one) in NOT_SERVING
        and _is_deletable(observed, one)
    ]
    # In a large scale-in, some VMs wait until the tag has room for their drain. Those drained earlier are surplus anyway.
    running = [one for one in observed.owned if _phase(observed, one) is Phase.RUNNING]
    waits = (one.waits for one in plan.disruptions if one.reason is Reason.SCALE_IN)
    lacks_room = any(one and one.reason is Prevented.BUDGET for one in waits)
    if lacks_room and sum(one.name not in gone for one in running) >= plan.desired:
        serving = [name for name in serving if not (name in records and records[name].drained_at)]
    if serving and idle:
        yield f"{serving[0]} runs and is deleted; {idle[0]} does not run and stays"


def _closed_and_needed(observed: Observed, plan: Plan, victims: list[str]) -> set[str]:
    """Return the VMs whose probe may fail only by their drain hooks, if too few others and no victim pass theirs.

    Or if the victims are drained, and surplus even if these are dead: enough VMs serve that stay and are not being replaced.
    """
    passing = {vm.name for vm in observed.owned if vm.instance.health is Health.HEALTHY}
    drained = {name for name, record in records_by_name(observed).items() if record.has_no_traffic}
    running = {vm.name for vm in observed.owned if _phase(observed, vm) is Phase.RUNNING}
    staying = (passing & running) - drained - {*plan.victims, *plan.replacing}
    are_surplus = drained.issuperset(victims) and len(staying) >= plan.desired > 0
    if not are_surplus and (len(passing) >= plan.desired or not passing.isdisjoint(victims)):
        return set()
    now, cancelled_at = observed.observed_at, dict(read_pace(observed).closing)
    unhealthy = {vm.name for vm in observed.owned if _phase(observed, vm) is Phase.UNHEALTHY}
    # The rule is that of docs/concepts/disruptions.md, "Drain".
    return {
        name
        for name, record in records_by_name(observed).items()
        if name in unhealthy and (serial := serial_of(name) or 0) in cancelled_at
        if record.has_no_traffic and not (record.acted_at or record.is_drain_wanted)
        if now < (cancelled_at[serial] or now) + timedelta(minutes=10)
    }


def inferred_deletions_are_limited(
    observed: Observed, plan: Plan, most: int | None = None
) -> Iterator[str]:
    """I9: at most one in ten VMs is deleted by inference, but at least one is allowed; or as many as the spec says."""
    unasked = {
        one.instance
        for step in plan.deletes
        if step.reason is Reason.FAILED_CREATE
        for one in step.victims
    }
    inferred = [
        one.name
        for one in _victims(observed, plan)
        if one.name in unasked and _phase(observed, one) is Phase.HUNG
    ]
    active = [one for one in observed.owned if _phase(observed, one) is not Phase.DELETING]
    if len(inferred) > (max(1, len(active) * _CAP_PERCENT // 100) if most is None else most):
        yield f"{inferred} of {len(active)} are deleted by inference"


def only_empty_sets_deleted(observed: Observed, plan: Plan) -> Iterator[str]:
    """I4: a scale set is not deleted while the observation shows VMs in it."""
    if observed.members and any(isinstance(step, DeleteSet) for step in plan.steps):
        yield f"its scale set is deleted with {len(observed.members)} VMs in it"


def _crowded_zones(observed: Observed, whole: Plan, part: Plan, fleet: Fleet) -> set[str]:
    """Return the zones in which each successor of a pool would take the whole fleet further beyond ``maxSkew``."""
    live = [vm for vm in observed.owned if _phase(observed, vm) is not Phase.DELETING]
    succeeded = {vm.instance.tags.get(REPLACES) for vm in live}.intersection(whole.replacing)
    places = {vm.name: domain_of(vm.instance) for vm in live if vm.name not in succeeded}
    origins = [places[step.replaces] for step in part.creates if step.replaces in places]
    if not origins or len(origins) < len(part.creates):
        return set()
    zones, counts = whole.spread.before, Counter(places.values())

    def skew(origin: str | None = None, target: str | None = None) -> int:
        after = [counts[zone] - (zone == origin) + (zone == target) for zone in zones]
        return max(after) - min(after)

    limit = max(skew(), fleet.placement.max_skew)
    crowded = {zone for zone in zones if all(skew(origin, zone) > limit for origin in origins)}
    # They excuse no plan that uses one of them.
    return crowded if crowded.isdisjoint(map(domain_of, part.creates)) else set()


def spread_is_even(observed: Observed, plan: Plan, crowded: set[str]) -> Iterator[str]:
    """New VMs go to the zones with the fewest VMs, and a scale-in deletes from the zones with the most.

    This is checked only if nothing else decides: all VMs run and have the same priority, none is protected, and no
    change was blocked. VMs that are being replaced do not count, and no successor needs to go to a ``crowded`` zone.
    """
    owned = [one for one in observed.owned if _phase(observed, one) is not Phase.DELETING]
    owned = [one for one in owned if one.name not in plan.replacing]
    plain = all(_phase(observed, one) in {Phase.RUNNING, Phase.CREATING} for one in owned)
    classes = {one.instance.priority for one in owned} | {one.priority for one in plan.creates}
    # Marked VMs beyond the surge still count for their zones, and the plan does not say which these are.
    plain = plain and not (plan.replacing and len(owned) + len(plan.creates) < plan.desired)
    places = [*map(domain_of, plan.creates), *(domain_of(one.instance) for one in owned)]
    if not plain or plan.blocked or len(classes) > 1 or not places or not all(places):
        return
    # VMs with a hold, a lock or a pending serial number stay. The plan names them only if it would have deleted them.
    if not all(_is_deletable(observed, one) for one in owned):
        return
    # A pending serial number may belong to a VM whose creation has not arrived yet.
    if observed.serials is not None and observed.serials.floor < observed.serials.next:
        return
    # VMs that the plan adopts take part in the spread, but are not members yet.
    if any(isinstance(step, Tag) for step in plan.steps):
        return
    # VMs that are drained, or have an unanswered deletion, are deleted first, whatever the spread.
    if any(record.has_no_traffic for record in read_records(observed)):
        return
    is_unanswered = any(one.why == UNANSWERED for step in plan.deletes for one in step.victims)
    if is_unanswered or _floor_decides(owned, plan):
        return
    zones = _open_zones(observed, plan)
    counts = Counter(dict.fromkeys(zones, 0))
    counts.update(domain_of(one.instance) for one in owned if domain_of(one.instance) in zones)
    best, gone = dict(counts), set(plan.victims)
    for _ in range(sum(one.name in gone for one in owned)):
        best[max(best, key=lambda zone: best[zone])] -= 1
    for _ in plan.creates:
        best[min(best, key=lambda zone: (zone in crowded, best[zone]))] += 1
    found = Counter(counts)
    found.subtract(domain_of(one.instance) for one in owned if one.name in gone)
    found.update(map(domain_of, plan.creates))
    skew = max(found.values()) - min(found.values())
    if skew > max(best.values()) - min(best.values()):
        yield f"{dict(found)} after the plan, but {best} is possible"


def _floor_decides(owned: list[Member], plan: Plan) -> bool:
    """Whether VMs that do not serve yet have to go, because too few would serve without others."""
    available = sum(member.name not in plan.not_available for member in owned)
    takes_unavailable = not plan.not_available.keys().isdisjoint(plan.victims)
    return takes_unavailable and available - len(plan.victims) < plan.desired


def _open_zones(observed: Observed, plan: Plan) -> list[str]:
    """Return the zones to spread over. After a failure, a template is not tried where an old VM was down: docs/concepts/rollouts.md."""
    has_failed = any(rollout.failed for rollout in read_progress(observed).values())
    down = read_vacated(observed).down if has_failed else frozenset()
    working = {domain_of(vm.instance) for vm in observed.owned if vm.name not in plan.not_available}
    closed = down - working - set(map(domain_of, plan.creates))
    return [zone for zone in plan.spread.before if zone not in closed]


CHECKS: tuple[tuple[str, Check], ...] = (
    ("I4", held_vms_stay),
    ("I4", only_empty_sets_deleted),
)


def _parts(scope: str) -> list[str]:
    return scope.strip("/").lower().split("/")


def _phase(observed: Observed, member: Member) -> Phase:
    return classify(member.instance, observed.observed_at)


def _victims(observed: Observed, plan: Plan) -> list[Member]:
    names = set(plan.victims)
    return [one for one in observed.members if one.name in names]


def _scale_in_victims(plan: Plan) -> set[str]:
    return {
        one.instance
        for step in plan.deletes
        if step.reason is Reason.SCALE_IN
        for one in step.victims
    }


def _is_any_protected(observed: Observed, fleet: Fleet) -> bool:
    """Whether ``protection.instances`` holds one of the VMs. That begins before its lock exists."""
    holds = filter(None, (fleet.holds.get(vm.name) for vm in observed.owned))
    return any(hold.until is None or hold.until > observed.observed_at for hold in holds)


def _is_deletable(observed: Observed, member: Member) -> bool:
    """Whether nothing could protect a VM: no locks anywhere, no hold, no pending serial number."""
    serials = observed.serials
    settled = serials is None or (serial_of(member.name) or 0) < serials.floor
    return observed.locks == () and not (member.hold or member.instance.protected) and settled
