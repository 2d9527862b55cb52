"""Checks a finished plan against the safety rules before any of it is carried out.

One broken rule stops the whole plan. ``RULES``, at the end of this module, lists them.

The rules are written again here and use only the observation and the answers of hooks: except for the reading of locks
and tags no code is shared with the planner, so that one mistake cannot get past both.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.autoscale.counts import with_counts
from controller.core.disruption.closed_vms import as_before_drains
from controller.core.guard import (
    autoscale,
    cleanup,
    disruption,
    locks,
    migration,
    numbers,
    promises,
    quorum,
    stateful,
    warm_pool,
)
from controller.core.guard import companions as guard_companions
from controller.core.guard import quarantine as guard_quarantine
from controller.core.guard import workers as guard_workers
from controller.core.guard import zone_loss as guard_zone_loss
from controller.core.guard.proposal import Proposal
from controller.core.model.availability import is_provisioned
from controller.core.model.existing_set import as_it_exists
from controller.core.model.observed import Memory
from controller.core.model.reasons import REPLACEMENTS, Reason
from controller.core.model.serials import OpenSerials, read_open_serials, serial_of
from controller.core.model.steps import DeleteSet
from controller.core.model.tags import HOLD, PLACE, TOMBSTONE, parse_hold, parse_tombstone
from controller.core.rollout.versions import known_templates
from controller.spec.values import DeletionPolicy, Process
from providers.azure_errors import AllocationFailure, allocation_failure
from providers.base import PowerState, ProvisioningState

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence
    from datetime import datetime

    from controller.core.model.observed import Member, Observed
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet
    from providers.base import Instance, Lock

_NEED_SUCCESSOR = REPLACEMENTS | {Reason.STOPPED, Reason.EVICTED, Reason.FAILED_CREATE}


def check(
    fleet: Fleet, observed: Observed, plan: Plan, now: datetime, memory: Memory | None = None
) -> tuple[str, ...]:
    """Describe each safety rule that the plan breaks. Empty if the plan may be carried out.

    ``memory`` has the answers of hooks, and since when VMs are down. Without it, no hook has confirmed anything.
    """
    fleet = with_counts(as_it_exists(fleet, observed.scale_set), observed)
    # Deletions that wait for an approval are only shown. They are judged when they are sent, and must not stop other steps before.
    if held := plan.held:
        plan = replace(plan, steps=tuple(step for step in plan.steps if step not in held))
    proposal = Proposal(fleet, as_before_drains(observed, now), plan, now, memory or Memory())
    return tuple(violation for rule in RULES for violation in rule(proposal))


def _victims(proposal: Proposal) -> Iterator[str]:
    """Each VM to be deleted was observed, belongs to the fleet, is not protected, and is surely created."""
    fleet, observed = proposal.fleet, proposal.observed
    serials = read_open_serials(fleet, observed)
    by_name = {member.name: member for member in observed.members}
    for name in dict.fromkeys((*proposal.plan.victims, *proposal.for_members.plan.victims)):
        member = by_name.get(name)
        if member is None:
            yield f"{name} would be deleted but was not observed"
        elif not member.owned:
            yield f"{name} would be deleted but is not managed by this fleet"
        else:
            yield from _protection(proposal, member)
            if _may_still_be_created(name, serials):
                yield f"{name} would be deleted while its creation may still be in progress"


def _protection(proposal: Proposal, member: Member) -> Iterator[str]:
    """No hold, protection policy or lock applies to a VM that is deleted."""
    fleet, observed, now, name = proposal.fleet, proposal.observed, proposal.now, member.name
    by_spec = {held.lower(): hold for held, hold in fleet.holds.items()}
    on_all = parse_hold(observed.scale_set.tags.get(HOLD)) if observed.scale_set else None
    for hold in (member.hold, by_spec.get(name.lower()), on_all):
        if hold and (hold.until is None or hold.until > now):
            yield f"{name} would be deleted but is held by {hold.owner}"
    if member.instance.protected:
        yield f"{name} would be deleted but is protected from scale-in"
    # Azure itself does not stop every such deletion: a batch deletion is a POST, which CanNotDelete does not cover.
    resources = [fleet.ref.instance_id(name), fleet.ref.id, *member.instance.resources]
    if _is_locked(locks.remaining(proposal), resources):
        yield f"{name} would be deleted but is locked"


def _may_still_be_created(name: str, serials: OpenSerials) -> bool:
    # A creation request that arrives late would create the VM again after its deletion.
    serial = serial_of(name)
    is_open = serial is not None and serials.serials.floor <= serial < serials.serials.next
    return is_open and not serials.can_close


def _is_locked(found: Sequence[Lock], resources: Sequence[str]) -> bool:
    """Whether a lock is on one of the resources, above it or below it."""
    ids = [one.strip("/").lower() + "/" for one in resources]
    scopes = [lock.scope.strip("/").lower() + "/" for lock in found]
    return any(one.startswith(scope) or scope.startswith(one) for scope in scopes for one in ids)


def _deletions(proposal: Proposal) -> Iterator[str]:
    """VMs are deleted only if the locks are known, by name, and once."""
    observed, plan = proposal.observed, proposal.plan
    if plan.victims and observed.locks is None:
        yield "VMs would be deleted although the locks could not be read"
    for name, times in Counter(plan.victims).items():
        if times > 1:
            yield f"{name} would be deleted {times} times"
    # Azure could take an empty list of names for all VMs.
    if any(not step.victims for step in plan.deletes):
        yield "a deletion has no VM names"


def _unknown_power_states(proposal: Proposal) -> Iterator[str]:
    """A missing power state does not count as "never started" where Azure shows none for running VMs either."""
    observed, plan = proposal.observed, proposal.plan
    inferred = {
        victim.instance for step in plan.deletes if step.inferred for victim in step.victims
    }
    places_without_power = {
        _place(member.instance)
        for member in observed.owned
        if member.instance.provisioning_state is ProvisioningState.SUCCEEDED
        and member.instance.power_state is PowerState.UNKNOWN
    }
    for member in observed.owned:
        is_doubtful = _place(member.instance) in places_without_power and _may_run(member.instance)
        if member.name in inferred and is_doubtful:
            yield (
                f"{member.name} would be deleted as never started, but provisioned VMs in the same place "
                "show no power state either"
            )


def _may_run(found: Instance) -> bool:
    """Whether a VM may be running unseen. One that Azure refused for lack of capacity or quota never started."""
    refused = (
        found.failure is not None
        and allocation_failure(found.failure.code) is not AllocationFailure.OTHER
    )
    return found.power_state is PowerState.UNKNOWN and not refused


def _place(found: Instance) -> str | None:
    fault_domain = found.tags.get(PLACE) if found.fault_domain is None else str(found.fault_domain)
    return found.zone or fault_domain


def _names(proposal: Proposal) -> Iterator[str]:
    """The name of each new VM is unused, and its serial number is open or reserved by this plan."""
    observed, plan = proposal.observed, proposal.plan
    serials = read_open_serials(proposal.fleet, observed)
    known = {member.name.lower() for member in observed.members}
    for name, times in Counter(create.instance.lower() for create in plan.creates).items():
        if times > 1:
            yield f"{name} would be created {times} times"
        if name in known:
            yield f"{name} would be created but exists"
    for create in plan.creates:
        serial = serial_of(create.instance)
        if serial is None or not serials.serials.floor <= serial < plan.reservation.reserve_to:
            yield f"{create.instance} would be created but its serial number is not reserved"


def _places(proposal: Proposal) -> Iterator[str]:
    """Each new VM is created in a zone or fault domain that the spec allows."""
    where = proposal.fleet.placement
    for create in proposal.plan.creates:
        place = create.zone if where.zones else str(create.fault_domain)
        kind = "zone" if where.zones else "fault domain"
        if where.zones and create.zone not in where.zones:
            yield f"{create.instance} would be created in zone {create.zone}, which is not in the spec"
        if place in where.excluded:
            yield f"{create.instance} would be created in {kind} {place}, which the spec excludes"


def _fleet_deletion(proposal: Proposal) -> Iterator[str]:
    """A fleet and its scale set are deleted only if the spec asks for it and nothing forbids it."""
    fleet, observed, plan = proposal.fleet, proposal.observed, proposal.plan
    deletes_set = any(isinstance(step, DeleteSet) for step in plan.steps)
    deletes_members = any(step.reason is Reason.TOMBSTONE for step in plan.deletes)
    if fleet.absent and plan.creates:
        yield "VMs would be created although the spec says `state: Absent`"
    if deletes_set:
        yield from _set_deletion(fleet, observed)
    if deletes_set or deletes_members:
        yield from _deletion_request(fleet, observed, proposal.now)


def _set_deletion(fleet: Fleet, observed: Observed) -> Iterator[str]:
    """A scale set is deleted only when it is empty and not locked."""
    # Azure deletes a scale set with all VMs in it, including those that the fleet does not manage.
    if observed.members:
        yield f"the scale set would be deleted with {len(observed.members)} VMs in it"
    if observed.locks is None:
        yield "the scale set would be deleted although the locks could not be read"
    if _is_locked(observed.locks or (), [fleet.ref.id]):
        yield "the scale set would be deleted but is locked"


def _deletion_request(fleet: Fleet, observed: Observed, now: datetime) -> Iterator[str]:
    """The spec asks for the deletion, and has done so without interruption for the whole hold time."""
    if fleet.suspended or not fleet.absent or fleet.deletion_policy is not DeletionPolicy.DELETE:
        yield "the fleet would be deleted although its spec does not ask for it"
    value = observed.scale_set.tags.get(TOMBSTONE) if observed.scale_set else None
    mark = parse_tombstone(value)
    if mark is None or not mark.is_for(fleet):
        yield "the fleet would be deleted but its scale set is not marked for deletion with this spec"
    elif fleet.in_force_since is not None and fleet.in_force_since > mark.since:
        yield "the fleet would be deleted but its spec was not in force all the time since it was marked"
    elif (now - mark.since).total_seconds() < 60 * fleet.deletion_hold_minutes:
        yield f"the fleet would be deleted but has been marked for deletion only since {mark.since}"


def _suspensions(proposal: Proposal) -> Iterator[str]:
    """Suspended processes do nothing."""
    fleet, plan, now = proposal.fleet, proposal.plan, proposal.now
    suspended = {suspension.process for suspension in fleet.suspensions if suspension.until > now}
    if Process.CREATE in suspended and plan.creates:
        yield "VMs would be created while creations are suspended"
    deletes = plan.victims or any(isinstance(step, DeleteSet) for step in plan.steps)
    if Process.DELETE in suspended and deletes:
        yield "VMs or the scale set would be deleted while deletions are suspended"


def _incomplete_templates(proposal: Proposal) -> Iterator[str]:
    """No VM is created from a template that lacks something, and none is deleted to make way for such a VM."""
    incomplete = {pool.name for pool in proposal.fleet.pools if pool.missing}
    for step in proposal.plan.creates:
        if step.pool in incomplete:
            yield f"{step.instance} would be created from an incomplete template"
    deletes = (step for step in proposal.plan.deletes if step.reason in _NEED_SUCCESSOR)
    replaced = {victim.instance for step in deletes for victim in step.victims}
    for member in proposal.observed.owned:
        if member.name in replaced and (member.pool or "") in incomplete:
            yield f"{member.name} would be deleted, but its template is too incomplete for a successor"


def _extensions(proposal: Proposal) -> Iterator[str]:
    """An extension is in the spec, and is installed on a VM of the fleet that stays and does not have it."""
    fleet, observed, plan = proposal.fleet, proposal.observed, proposal.plan
    by_name = {member.name: member for member in observed.managed}
    in_spec = _extensions_in_spec(fleet, observed)
    victims = set(plan.victims)
    for name, times in Counter(step.instance for step in plan.installs).items():
        if times > 1:
            yield f"{times} extensions would be installed on {name} at once"
    for step in plan.installs:
        what = f"extension {step.extension} would be installed on {step.instance}"
        member = by_name.get(step.instance)
        if step.extension not in in_spec:
            yield f"{what} but is not in the spec"
        if member is None:
            yield f"{what}, which was not observed or is not managed by this fleet"
            continue
        if step.instance in victims:
            yield f"{what}, which is about to be deleted"
        if member.adopted or member.set_up:
            yield f"{what}, which was adopted or has had all extensions"
        yield from (f"{what}, {why}" for why in _install_obstacles(member.instance, step.extension))


def _install_obstacles(found: Instance, extension: str) -> Iterator[str]:
    """Why an extension cannot be installed: the VM must be provisioned, and must not have the extension.

    Installing an extension a second time runs its script again.
    """
    if not is_provisioned(found):
        yield f"which is {found.provisioning_state}"
    if found.extensions is None:
        yield "whose extensions are unknown"
    elif any(one.name.lower() == extension.lower() for one in found.extensions):
        yield "which already has it"


def _extensions_in_spec(fleet: Fleet, observed: Observed) -> set[str]:
    """Return the extensions of the templates in the spec, and of those that a rollout has replaced."""
    rows = [
        row
        for template in known_templates(fleet, observed)
        if isinstance(listed := template.document.get("extensions"), list | tuple)
        for row in listed
    ]
    return {str(row.get("name")) for row in rows if isinstance(row, dict)}


RULES: tuple[Callable[[Proposal], Iterator[str]], ...] = (
    _victims,
    _deletions,
    _unknown_power_states,
    _names,
    _places,
    autoscale.check,
    numbers.check,
    warm_pool.check,
    guard_quarantine.check,
    guard_quarantine.check_scale_in,
    _fleet_deletion,
    _suspensions,
    _incomplete_templates,
    _extensions,
    disruption.check,
    disruption.check_adopted,
    guard_workers.deleted_disks,
    guard_workers.lost_jobs,
    guard_zone_loss.check,
    quorum.check,
    promises.check,
    stateful.check,
    migration.check,
    cleanup.check,
    locks.check,
    quorum.check_confirmed,
    guard_companions.violations,
)
"""Each rule yields a sentence for each violation. All rules run, and users see the sentences in this order."""
